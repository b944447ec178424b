#!/usr/bin/env python3
"""The guide in network namespaces: two hosts named serverA and serverB, the default ports, the exact output of
`member list`. Names resolve through a hosts file that only processes inside the namespace see; as on a new
Debian machine, a host's own name is 127.0.1.1 there.

usage: test_namespaces.py DEBUG_BUILD [RELEASE_BUILD]      (in scripts/isolate)
"""
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import requires, soak_only, wait_for  # noqa: E402
from network import enter_host  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
HOSTS = {'serverA': '10.99.7.1', 'serverB': '10.99.7.2'}
IPV6 = {'serverA': 'fd00:99::1', 'serverB': 'fd00:99::2'}
UUID = r'[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}'


def sh(*args):
    subprocess.run(args, check=True, stdout=subprocess.DEVNULL)


class Host:
    """A network namespace with one member in it."""

    def __init__(self, name, folder, hosts, hostname, own):
        self.name, self.netns = name, f'kap{os.getpid()}{name[-1]}'
        self.folder = pathlib.Path(folder) / name
        self.folder.mkdir()
        self.process = None
        self.account = []  # The words that make a command run as another account.
        etc = self.folder / 'etc'
        etc.mkdir(parents=True)
        known = hosts | {name: own}
        (etc / 'hosts').write_text('127.0.0.1 localhost\n' + ''.join(f'{ip} {n}\n' for n, ip in known.items()))
        sh('ip', 'netns', 'add', self.netns)
        sh('ip', '-n', self.netns, 'link', 'set', 'lo', 'up')
        (self.folder / 'kapacitor.conf').write_text(f'hostname = "{hostname}"\ndata_dir = "{self.folder}/data"\n'
                                                    f'[logging]\n  file = "{self.folder}/log"\n'
                                                    '[load]\n  enabled = false\n[[influxdb]]\n  enabled = false\n')

    def command(self, *args):
        return [*enter_host(self.netns, self.folder / 'etc'), *self.account, *map(str, args)]

    def start(self):
        self.process = subprocess.Popen(self.command(BUILD / 'cmd/kapacitord', '-config', self.folder / 'kapacitor.conf'),
                                        stdin=subprocess.DEVNULL)
        wait_for(f'{self.name} answers', lambda: self.ctl('member', 'list').returncode == 0)

    def ctl(self, *args):
        return subprocess.run(self.command(BUILD / 'cmd/kapacitor-ctl', *args), capture_output=True, text=True)

    def probes(self, counter='probes'):
        stats = json.loads(subprocess.run(self.command(BUILD / 'cmd/kapacitor', 'vars'), capture_output=True, check=True).stdout)
        return next(s['values'][counter] for s in stats['kapacitor'].values() if s['name'] == 'kapacitor_cluster')

    def stop(self):
        if self.process:
            self.process.kill()
            self.process.wait()
            self.process = None

    def remove(self):
        self.stop()
        subprocess.run(['ip', 'netns', 'del', self.netns], check=False)


@requires('namespaces', 'virtual networks')
class Hosts(unittest.TestCase):
    """Two hosts, connected."""
    addresses, hostname = HOSTS, None           # None: each its own name
    own = '127.0.1.1'                           # what a host takes its own name for, as Debian's installer writes it

    def setUp(self):
        self.folder = tempfile.mkdtemp(prefix='kapacitor-netns-')
        self.addCleanup(shutil.rmtree, self.folder, ignore_errors=True)
        self.hosts = []
        for name in self.addresses:
            host = Host(name, self.folder, self.addresses, self.hostname or name, self.own)
            self.hosts.append(host)
            self.addCleanup(host.remove)
        a, b = self.hosts
        sh('ip', 'link', 'add', 'veth0', 'netns', a.netns, 'type', 'veth', 'peer', 'name', 'veth0', 'netns', b.netns)
        for host in self.hosts:
            address = self.addresses[host.name]
            sh('ip', '-n', host.netns, 'addr', 'add', *([f'{address}/64', 'nodad'] if ':' in address else [f'{address}/24']),
               'dev', 'veth0')
            sh('ip', '-n', host.netns, 'link', 'set', 'veth0', 'up')

    def list(self, host):
        done = host.ctl('member', 'list')
        self.assertEqual((done.returncode, done.stderr), (0, ''))
        return done.stdout

    def find_each_other(self):
        for host in self.hosts:
            wait_for(f'{host.name} lists two', lambda h=host: self.list(h).count(' alive') == 2)
        for host, before in [(h, h.probes()) for h in self.hosts]:
            wait_for(f'{host.name} probes', lambda h=host, n=before: h.probes() >= n + 3)
        for host in self.hosts:                     # The probes reach the others, and not a process with that address here.
            self.assertEqual(host.probes('probes_failed'), 0)


class Localhost(Hosts):
    """The packaged configuration, on machines with IPv6 only."""
    addresses, hostname = IPV6, 'localhost'

    @soak_only
    def test_what_was_typed_is_listed_and_blocked_ports_are_named(self):
        a, b = self.hosts
        for host in self.hosts:
            host.start()
        for typed, told in (('serverB:9090', 'gossip: members are added by their RPC port, here serverB:9091'),
                            ('serverB:9092', 'the HTTP API: members are added by their RPC port, here serverB:9091'),
                            ('serverB:90911', 'not a port'), ('serverX:9091', 'cannot be resolved')):
            refused = a.ctl('member', 'add', typed)
            self.assertNotEqual(refused.returncode, 0)
            self.assertIn(told, refused.stderr)
        added = a.ctl('member', 'add', '[fd00:99::2]:9091')
        self.assertEqual((added.returncode, added.stderr), (0, ''))
        self.find_each_other()
        self.assertIn('[fd00:99::2]:9091', self.list(b))
        self.assertNotIn('localhost', self.list(b))
        self.assertEqual(a.ctl('status').returncode, 0)

        for port, protocols in ((9091, ('tcp',)), (9090, ('udp', 'tcp'))):
            rules = ''.join(f'add rule inet t in iifname veth0 {protocol} {end} {port} drop\n'
                            for protocol in protocols for end in ('dport', 'sport'))
            subprocess.run(b.command('nft', '-f', '-'), input='add table inet t\ndelete table inet t\nadd table inet t\n'
                           'add chain inet t in { type filter hook input priority 0; }\n' + rules, text=True, check=True)

            def named(text=f'port {port} blocked'):
                status = a.ctl('status')
                return status.returncode == 5 and text in status.stdout
            wait_for(f'the blocked port {port} is named', named, 25, 0.5)


class Interfaces(Hosts):
    """Each host has a bridge of its own for containers, with the same address on all, and takes its name for that one."""
    own = '172.17.0.1'

    def test_they_find_each_other(self):
        a, b = self.hosts
        for host in self.hosts:
            sh('ip', '-n', host.netns, 'link', 'add', 'docker0', 'type', 'bridge')
            sh('ip', '-n', host.netns, 'addr', 'add', f'{self.own}/16', 'dev', 'docker0')
            sh('ip', '-n', host.netns, 'link', 'set', 'docker0', 'up')
            host.start()
        added = a.ctl('member', 'add', 'serverB:9091')
        self.assertEqual((added.returncode, added.stderr), (0, ''))
        self.find_each_other()
        for host in self.hosts:
            self.assertEqual(host.ctl('status').returncode, 0, host.ctl('status').stdout)


class Guide(Hosts):
    def test_the_guide(self):
        a, b = self.hosts
        ids = {}
        for host in self.hosts:
            host.start()
            text = self.list(host)
            found = re.fullmatch(rf'State: uninitialized\nCluster ID: ({UUID})\nLocal Member ID: ({UUID})\n'
                                 r'Member ID                               Gossip Address RPC Address    API Address    '
                                 r'Roles  Status\n'
                                 rf'({UUID})    {host.name}:9090   {host.name}:9091   {host.name}:9092   worker alive\n',
                                 text)
            self.assertIsNotNone(found, text)
            self.assertEqual(found[2], found[3])
            ids[host.name] = (found[1], found[2])
        self.assertNotEqual(ids['serverA'][0], ids['serverB'][0])

        added = a.ctl('member', 'add', 'serverB:9091')
        self.assertEqual(added.returncode, 0, added.stdout + added.stderr)
        rows = {n: f'{ids[n][1]}    {n}:9090   {n}:9091   {n}:9092   worker alive' for n in HOSTS}
        for host in self.hosts:
            wait_for(f'{host.name} lists two', lambda h=host: self.list(h).count(' alive') == 2)
            lines = self.list(host).splitlines()
            self.assertEqual(lines[:3], ['State: initialized', f'Cluster ID: {ids["serverA"][0]}',
                                         f'Local Member ID: {ids[host.name][1]}'])
            self.assertEqual(lines[4:], list(rows.values()))

        self.find_each_other()
        self.restart_is_a_rejoin(a, b, ids)
        self.cut_and_heal(a, b)
        status = a.ctl('status')                    # at once: whom gossip sees is reached, or waited for
        self.assertEqual(status.returncode, 0, status.stdout)

        removed = a.ctl('member', 'remove', ids['serverB'][1])
        self.assertEqual((removed.returncode, removed.stderr), (0, ''))
        self.assertIn(f'removed serverB:9091 ({ids["serverB"][1]}): it is now a cluster of its own', removed.stdout)
        wait_for('serverB is alone', lambda: 'State: uninitialized' in self.list(b))
        self.assertNotIn(ids['serverA'][0], self.list(b))
        self.assertIn(f'Cluster ID: {ids["serverA"][0]}', self.list(a))
        self.assertIn('State: uninitialized', self.list(a))

    @requires('root')
    def test_the_guide_as_an_ordinary_user(self):
        for host in self.hosts:  # The capability lets the account use a build in a private folder. It does not make it root.
            host.account = ['setpriv', '--reuid=65534', '--regid=65534', '--clear-groups', '--inh-caps=+dac_override', '--ambient-caps=+dac_override']
            os.chown(host.folder, 65534, 65534)
        self.test_the_guide()

    def restart_is_a_rejoin(self, a, b, ids):
        b.stop()
        wait_for('serverB is failed', lambda: ' failed' in self.list(a), 20, 0.5)
        b.start()
        for host in (a, b):
            wait_for(f'{host.name} sees both', lambda h=host: self.list(h).count(' alive') == 2)
            self.assertIn(f'Cluster ID: {ids["serverA"][0]}', self.list(host))

    def cut_and_heal(self, a, b):
        """Both live, the link does not: each sees the other failed, then one cluster again without a command."""
        sh('ip', '-n', a.netns, 'link', 'set', 'veth0', 'down')
        for host in (a, b):
            wait_for(f'{host.name} sees the other failed', lambda h=host: ' failed' in self.list(h), 30, 0.5)
        sh('ip', '-n', a.netns, 'link', 'set', 'veth0', 'up')
        for host in (a, b):
            wait_for(f'{host.name} sees both again', lambda h=host: self.list(h).count(' alive') == 2, 40, 0.2)


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
