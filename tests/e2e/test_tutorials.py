#!/usr/bin/env python3
"""Follows the tutorials of docs/start and the API guide as a reader does: saves each file, types each command into one shell, and compares
the output with the page. Only the folder is another one. The shell has a network of its own, so the default ports are free.
The guides to production and routing are followed with docs/examples/site, and a mock in place of its services.

usage: test_tutorials.py DEBUG_BUILD     (in scripts/isolate)
"""
import os
import pathlib
import re
import shutil
import signal
import ssl
import subprocess
import sys
import tempfile
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import ROOT, Cluster, Failed, Member, requires, wait_for  # noqa: E402
from endpoint import Endpoint  # noqa: E402
from telegraf import Host  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
# A reader is slower than the server, so the test repeats commands that only read until they show the result.
READS = re.compile(r'grep |amtool |kapacitor.* (list|why|status)\b|curl .* \| grep ')
VARIES = re.compile(r'\d{4}-\d\d-\d\d[T ][\d:.]+(Z| UTC)|([0-9a-f]{4}-){7}[0-9a-f]{4}')  # times and fingerprints
SITE = ROOT / 'docs/examples/site'
END = 'the exit code was '


def words(text):
    return [VARIES.sub('*', line).split() for line in text.splitlines()]


@requires('namespaces')
class Tutorials(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory(prefix='kapacitor-tutorial-')
        self.addCleanup(folder.cleanup)
        self.folder = folder.name
        environment = {name: value for name, value in os.environ.items() if not name.lower().endswith('_proxy')}
        self.shell = subprocess.Popen(['unshare', '--net', 'bash'], env=environment | {'PATH': f'{BUILD}/cmd:{os.environ["PATH"]}'}, text=True,
                                      stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, start_new_session=True)
        self.addCleanup(self.end_shell)
        self.assertEqual(self.type('ip link set lo up'), (0, ''))

    def end_shell(self):
        os.killpg(self.shell.pid, signal.SIGKILL)
        self.shell.communicate()

    def type(self, command):
        """Returns the exit code and the output."""
        self.shell.stdin.write(f'{command}\necho "{END}$?"\n')
        self.shell.stdin.flush()
        output = ''
        while END not in output:
            line = self.shell.stdout.readline()
            self.assertTrue(line, f'the shell has ended: {command}\n{output}')
            output += line
        output, code = output.split(END)
        return int(code), output

    def expect(self, command, shown):
        last = None

        def is_as_shown():
            nonlocal last
            last = self.type(command)
            return last[0] == 0 and words(last[1]) == words(shown)

        try:
            if READS.match(command):
                wait_for('the output of the page', is_as_shown, 30, 0.2)
            elif not is_as_shown():
                raise Failed('the output is not that of the page')
        except Failed as failure:
            self.fail(f'{failure}\n$ {command}\n{last[1]}{END}{last[0]}; the page has:\n{shown}')

    def follow(self, name):
        page = (ROOT / 'docs/start' / name).read_text().replace('/tmp/', f'{self.folder}/')
        blocks = re.findall(r'(?s)(?:(append this to )?`([\w.]+)`:\n\n)?```(\w*)\n(.*?)```', page)
        self.assertGreater(len(blocks), 5)
        for appends, file, language, text in blocks:
            if language == 'console':
                for command, shown in re.findall(r'(?m)^\$ (.*)\n((?:[^$].*\n)*)', text):
                    self.expect(command, shown)
            else:
                self.assertTrue(file, f'a block is neither a file nor commands:\n{text}')
                with open(pathlib.Path(self.type('pwd')[1].strip(), file), 'a' if appends else 'w') as out:
                    out.write(text)
        wait_for('the servers have stopped', lambda: not list(pathlib.Path(self.folder).glob('*/*.pid')), 45)

    def test_first_alert(self):
        self.follow('first-alert.md')

    def test_cluster_of_three(self):
        self.follow('cluster.md')

    def test_coming_from_prometheus(self):
        self.follow('prometheus.md')

    def test_the_http_api(self):
        self.follow('../guides/api.md')


class ExampleSite(unittest.TestCase):
    def test_the_guides_quote_its_files(self):
        pages = ''.join(page.read_text() for page in (ROOT / 'docs/guides').glob('*.md'))
        quotes = re.findall(r'\(\.\./examples/site/(\S+\.(?:tick|yaml))\)(?:.+\n)+\n```\w+\n([^`]*)```', pages)
        for name, text in quotes:
            self.assertIn(' '.join(text.split()), ' '.join((SITE / name).read_text().split()), name)
        for script in SITE.glob('tasks/*.tick'):
            self.assertIn(f'tasks/{script.name}', dict(quotes))
            self.assertTrue(script.with_suffix('.test.yaml').exists(), script)

    def start_members(self, cluster, services):
        """Uses the files that `kapacitord init` has written, with the example's services, and with local paths and ports."""
        example = (SITE / 'kapacitor.conf').read_text()
        appended = re.sub(r'https://(\w+)\.example\.org', rf'{services.url}\1', example[example.index('[heartbeat]'):])
        self.assertNotIn('https://', appended)
        appended = appended.replace('[pagerduty2]\n', f'[pagerduty2]\nurl = "{services.url}pagerduty"\n')
        for member in cluster.members:
            files = cluster.folder / 'cluster' / member.hostname
            text = (files / 'kapacitor.conf').read_text().replace('/etc/kapacitor', str(files)).replace('/var/lib/kapacitor', f'{member.folder}/data')
            for other in cluster.members:
                text = text.replace(f'{other.hostname}:9091', other.rpc_address)
            for usual, port in (9092, member.http), (9090, member.gossip), (9091, member.rpc):
                text = text.replace(f'":{usual}"', f'"127.0.0.1:{port}"')
            member.config.write_text(text.replace(f'"{member.hostname}"', '"localhost"') + appended)
            member.tls = ssl.create_default_context(cafile=files / 'ca.pem')
        cluster.start()

    def start_balancer(self, cluster):
        """Runs nginx with HTTPS as the manual says. The result only serves to make requests."""
        balancer = Member(BUILD, cluster.folder, 'balancer')
        plain, https = re.findall(r'(?s)```nginx\n(.*?)```', (ROOT / 'docs/operation/balancer.md').read_text())
        https = https.replace('443', f'127.0.0.1:{balancer.http}').replace('/etc/nginx', f'{cluster.folder}/cluster/serverA')
        text = plain.replace('listen 9092;', https).replace('http://members', 'https://members')
        for member in cluster.members:
            text = text.replace(f'{member.hostname}:9092', f'127.0.0.1:{member.http}')
        folders = ''.join(f'{name}_temp_path tmp;' for name in ('client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'))
        balancer.config.write_text(f'daemon off; master_process off; user root; pid pid; events {{}} http {{ access_log off; {folders} {text} }}')
        balancer.command = lambda: ['nginx', '-p', balancer.folder, '-c', balancer.config, '-e', 'stderr']
        balancer.tls = cluster.members[0].tls
        self.addCleanup(balancer.stop)
        return balancer.start()

    def test_a_dead_host_pages_its_team(self):
        self.follow_production_guide(lambda cluster: cluster.members[0])

    def test_writes_pass_the_balancer_with_https(self):
        self.follow_production_guide(self.start_balancer)

    def follow_production_guide(self, get_write_target):
        received = []
        services = Endpoint(lambda request: received.append(request) or 200)
        self.addCleanup(services.close)
        cluster = self.enterContext(Cluster(BUILD))
        cluster.ends_by_kill = True
        member = cluster.members[0]
        repository = shutil.copytree(SITE, cluster.folder / 'site')
        pages = ''.join((ROOT / f'docs/guides/{name}.md').read_text() for name in ('production', 'routing'))
        init, login, status, *commands = re.findall(r'(?m)^\$ (.*)', pages.replace('serverA:9092', f'127.0.0.1:{member.http}'))
        printed = subprocess.check_output(f'{BUILD}/cmd/{init}', shell=True, cwd=repository, text=True)
        login = login.replace('PASSWORD', re.search(r'password: (\w+)', printed)[1])
        self.start_members(cluster, services)

        def run_command(command):
            if command.startswith('kapacitor apply'):  # CI runs these.
                command = f'KAPACITOR_URL={member.url} KAPACITOR_TOKEN=$(<../cluster/ci.token) {command}'
            return subprocess.run(['bash', '-c', f'PATH={BUILD}/cmd; {login}; {command}'], cwd=repository, input='PASSWORD\n', text=True,
                                  capture_output=True, timeout=60)

        wait_for('the cluster has formed', lambda: (done := run_command(status)).returncode == 0 and done.stdout.count(' alive ') == 3, 60, 0.5)
        quick = cluster.folder / 'quick.tick'
        quick.write_text((SITE / 'tasks/host_silent.tick').read_text().replace('2m)', '1s, lambda: isPresent("host"))'))
        for command in *commands, f'kapacitor define host_silent -tick {quick}':
            done = run_command(command)
            warnings = re.sub(r'The token is shown only now.*\n(\n\[\[outputs(.+\n)+\n)?', '', done.stderr)
            self.assertEqual((done.returncode, warnings), (0, ''), f'{command}\n{done.stdout}')

        expected = {'db1': {'hooks/db', 'ntfy'}, 'web1': {'hooks/web', 'pagerduty'}, 'stray1': {'pagerduty'}}
        lines = ''.join(host.collect(time.time()) for host in (Host('db1', team='db'), Host('web1', team='web'), Host('stray1')))
        token = {'Authorization': 'Token ' + (cluster.folder / 'cluster/telegraf.token').read_text().strip()}
        target = get_write_target(cluster)
        wait_for('the write is accepted', lambda: target.request('POST', '/api/v2/write?bucket=telegraf/autogen', lines, token)[0] == 204)

        def list_receivers(host):
            """The mock's paths name the services, except that ntfy posts to the root."""
            return {request.path.strip('/') or 'ntfy' for request in received if f'host_silent:{host}'.encode() in request.body}

        wait_for('the teams are notified', lambda: all(list_receivers(host) >= expected[host] for host in expected), 30)
        self.assertEqual({host: list_receivers(host) for host in expected}, expected)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
