#!/usr/bin/env python3
"""`kapacitord init`: its files, and the cluster that they give.

usage: test_init.py BUILD
"""
import base64
import contextlib
import http.client
import json
import os
import pathlib
import re
import ssl
import subprocess
import sys
import tempfile
import tomllib
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import ROOT, requires, self_signed, wait_for  # noqa: E402
from netns import Net  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()


def run_init(folder, *args, code=0):
    done = subprocess.run([BUILD / 'cmd/kapacitord', 'init', *args], cwd=folder, capture_output=True, text=True, timeout=60)
    assert done.returncode == code, done
    return done.stderr if code else done.stdout


class Files(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def read_files(self):
        return {str(file.relative_to(self.folder)): file.read_text() for file in self.folder.rglob('*') if file.is_file()}

    def verify(self, member, *check):
        command = ['openssl', 'verify', '-x509_strict', '-purpose', 'sslserver', '-CAfile', 'kapacitor-cluster/ca.pem', *check, f'{member}/https.pem']
        return subprocess.run(command, cwd=self.folder, capture_output=True).returncode == 0

    def test_the_files_are_private_and_never_overwritten(self):
        output = run_init(self.folder, 'a.example.org., b', '[fd00::3]', '-console-url', 'https://alerts.example.org', '-data-dir', '/srv/"k"')
        files = self.read_files()
        self.assertEqual(output.count(files['kapacitor-cluster/b/admin-password']), 1)
        self.assertEqual({file.stat().st_mode & 0o077 for file in self.folder.rglob('*')}, {0})
        self.assertEqual([name for name in files if 'ca-key' in name], ['kapacitor-cluster/ca-key.pem'])
        config = tomllib.loads(files['kapacitor-cluster/b/kapacitor.conf'])
        self.assertEqual((config['data_dir'], config['cluster']['join']), ('/srv/"k"', ['a.example.org:9091', 'b:9091', '[fd00::3]:9091']))
        self.assertEqual(config['task'], tomllib.loads((ROOT / 'etc/kapacitor.conf').read_text())['task'])
        self.assertEqual([self.verify('kapacitor-cluster/b', '-verify_hostname', name) for name in ('b', 'alerts.example.org', 'a.example.org')],
                         [True, True, False])
        self.assertTrue(self.verify('kapacitor-cluster/fd00::3', '-verify_ip', 'fd00::3'))
        self.assertIn('nothing is overwritten', run_init(self.folder, 'b', code=1))
        self.assertEqual(self.read_files(), files)

    def test_a_later_run_keeps_the_secrets_only_with_from(self):
        run_init(self.folder, 'a')
        output = run_init(self.folder, '-from', 'kapacitor-cluster', '-dir', 'more', 'a', 'd')
        run_init(self.folder, '-dir', 'other', 'd')
        files = self.read_files()
        for name in 'admin-password', 'cluster-secret':
            self.assertEqual([files[f'{run}/d/{name}'] == files[f'kapacitor-cluster/a/{name}'] for run in ('more', 'other')], [True, False])
        self.assertNotIn(files['more/admin-password'], output)
        self.assertEqual([self.verify('more/d'), self.verify('other/d')], [True, False])

    def test_a_later_run_keeps_the_options_unless_they_are_given(self):
        run_init(self.folder, '-console-url', 'https://alerts.example.org', '-admin', 'ann', '-config-dir', '/opt/k', '-data-dir', '/srv/k', 'a', 'b')
        run_init(self.folder, '-from', 'kapacitor-cluster', '-dir', 'renewed', 'a', 'b')
        run_init(self.folder, '-from', 'renewed', '-dir', 'moved', '-data-dir', '/mnt/k', 'a', 'b')
        files = self.read_files()
        self.assertTrue(self.verify('renewed/b', '-verify_hostname', 'alerts.example.org'))
        self.assertEqual(files['renewed/b/kapacitor.conf'], files['kapacitor-cluster/b/kapacitor.conf'])
        self.assertEqual(files['moved/b/kapacitor.conf'], files['renewed/b/kapacitor.conf'].replace('/srv/k', '/mnt/k'))

    def test_a_later_run_replaces_no_configuration_of_a_running_member(self):
        self.assertNotRegex(run_init(self.folder, 'a'), r'\b9091\b')  # The random password may contain these digits.
        for members, installed in ('a', []), ('a,d', ['d/*']):
            output = run_init(self.folder, '-from', 'kapacitor-cluster', '-dir', members, members)
            self.assertEqual(re.findall('-g kapacitor (.*) /etc/kapacitor', output), ['a/https.pem a/https-key.pem', *installed])
        self.assertIn('console-url = "https://a:9092,https://d:9092"', self.read_files()['a,d/d/kapacitor.conf'])

    def test_a_later_run_says_what_it_lacks(self):
        run_init(self.folder, '-dir', 'first', 'a')
        self.assertIn('name the present members too, such as a', run_init(self.folder, '-from', 'first', 'd', code=1))
        self.assertIn('name the whole folder', run_init(self.folder, '-from', 'first/a', 'a', code=1))
        (self.folder / 'first/a').rename(self.folder / 'installed')
        self.assertIn('its options are unknown', run_init(self.folder, '-from', 'first', 'a'))

    def test_each_member_gets_the_given_certificate_with_its_name(self):
        certificate, key = self_signed(self.folder)
        run_init(self.folder, '-dir', 'first', 'a')
        own = ['-certificate', certificate, '-key', key]
        self.assertIn('no -certificate is valid for a', run_init(self.folder, *own, 'a', code=1))
        self.assertIn('does not belong', run_init(self.folder, *own[:3], 'first/ca-key.pem', 'a', code=1))
        self.assertIn('no private key', run_init(self.folder, *own[:2], 'a', code=1))
        run_init(self.folder, *own, '-certificate', 'first/a/https.pem', '-key', 'first/a/https-key.pem', '-dir', 'own', 'a', '127.0.0.1')
        files = self.read_files()
        self.assertEqual([files['own/a/https.pem'], files['own/127.0.0.1/https-key.pem']], [files['first/a/https.pem'], key.read_text()])
        self.assertNotIn('own/ca.pem', files)

    def test_a_mistake_leaves_no_files(self):
        for args, cause in (([], 'name the machines'), (['a', 'A'], 'named twice'), (['a:9091'], 'without a scheme or a port'), (['../a'], 'host name'),
                            (['a', 'ca.pem'], 'exists'), (['-admin', 'a b', 'a'], '-admin'), (['-console-url', 'http://a', 'a'], 'https://'),
                            (['10.0.0.300'], 'IP address'), (['localhost', 'b'], 'replace localhost'), (['-console-url', 'a', 'a'], 'form https://'),
                            (['-from', 'absent', 'a'], 'absent/cluster-secret'), ([f'h{i}' for i in range(129)], 'at most 128')):
            self.assertIn(cause, run_init(self.folder, *args, code=1))
            self.assertEqual(list(self.folder.iterdir()), [])


@requires('namespaces', 'virtual networks')
class ThreeMachines(unittest.TestCase):
    def install(self, host, net):
        """The host finds its files and its data at the same paths as the others, so that no file has to be changed."""
        mounts = f'mount --bind {net.folder}/kapacitor-cluster/{host.address} {net.folder}/etc; mount --bind {host.folder}/data {net.folder}/data'
        host.command = lambda: [*net.network.at(host.hostname), 'unshare', '--mount', 'sh', '-ec', f'{mounts}; exec "$@"', 'sh',
                                BUILD / 'cmd/kapacitord', '-config', net.folder / 'etc/kapacitor.conf']
        host.tls = ssl.create_default_context(cafile=net.folder / 'kapacitor-cluster/ca.pem')

    def check_routes(self, host):
        """Each route of the server must ask for credentials, unless the manual says that it needs none."""
        table = re.findall(r'(?m)^\| `(/\S*)` \| (.*) \| ([A-Z, ]+) \|$', (ROOT / 'docs/reference/permissions.md').read_text())
        rows = [(path, method, who) for path, who, methods in table for method in methods.split(', ')]
        self.assertGreater(len(rows), 150)
        connection = self.enterContext(contextlib.closing(host.connect(60)))
        for path, method, who in rows:
            if who in ('anybody', 'whoever has the link', 'any permission, or no login'):
                self.assertNotRegex(path, '^/api/|^/kapacitor/v1/(?!login$|logout$|me$)')
            else:
                connection.request(method, path + 'x' * path.endswith('/'))
                response = connection.getresponse()
                self.assertEqual(response.status, 401, (method, path, response.read()))
        self.assertEqual([host.request('GET', path)[0] for path in ('/ping', '/health')], [204, 200])

    def test_its_cluster_refuses_requests_without_credentials(self):
        net = Net(BUILD, ('serverA', 'serverB', 'serverC', 'stranger'), disk_mb=0)
        self.addCleanup(net.close)
        *members, stranger = net.hosts
        for name in 'etc', 'data':
            (net.folder / name).mkdir()
        output = run_init(net.folder, '-config-dir', net.folder / 'etc', '-data-dir', net.folder / 'data', *(m.address for m in members))
        for member in members:
            self.install(member, net)
        members[0].start()
        self.assertIn('shared-secret', stranger.start().client('kapacitor-ctl', 'member', 'add', members[0].rpc_address, check=False)[1])
        for member in members[1:]:
            member.start()

        def is_healthy():
            printed = '\n'.join(re.findall(r'(?m)^    (export .*|kapacitor .*)', output))
            done = subprocess.run(['sh', '-ec', printed], env=os.environ | {'PATH': f'{BUILD}/cmd:{os.environ["PATH"]}', 'no_proxy': '*'},
                                  capture_output=True, text=True, timeout=60)
            self.assertNotIn('permissions of the user anonymous', done.stdout)
            return done.returncode == 0 and done.stdout.count(' alive ') == 3
        wait_for('the printed commands show three members', is_healthy, 90, 0.5)

        login = {'Authorization': 'Basic ' + base64.b64encode(b'root:' + re.search(r'password: (\w+)', output)[1].encode()).decode()}
        for member in members:
            wait_for('the admin is known', lambda m=member: m.request('GET', '/kapacitor/v1/users/root', None, login)[0] == 200)
            self.assertEqual(len(json.loads(member.request('GET', '/kapacitor/v1/cluster', None, login)[1])['members']), 3)
            self.check_routes(member)
            self.assertNotRegex(member.tail(10000), 'lvl=warn.*service=config')
            member.tls = None
            self.assertRaises((OSError, http.client.HTTPException), member.request, 'GET', '/ping')


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
