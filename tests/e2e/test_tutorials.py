#!/usr/bin/env python3
"""Follows the tutorials of docs/start and the API guide as a reader does: saves each file, types each command into one shell, and compares
the output with the page. Only the folder is another one. The shell has a network of its own, so the default ports are free.
The guides to production and routing are followed with docs/examples/site, and a mock in place of its services.
The move from Prometheus goes through its tutorial and the guide to production in a row.

usage: test_tutorials.py DEBUG_BUILD     (in scripts/isolate)
"""
import json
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
from cluster import ROOT, Cluster, Failed, Member, requires, soak_only, wait_equal, wait_for  # noqa: E402
from endpoint import Endpoint  # noqa: E402
from prometheus_site import Prometheus  # noqa: E402
from telegraf import Host  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
# A reader is slower than the server, so the test repeats commands that only read until they show the result.
READS = re.compile(r'grep |amtool |kapacitor.* (list|why|status)\b|curl .* \| grep ')
VARIES = re.compile(r'\d{4}-\d\d-\d\d[T ][\d:.]+(Z| UTC)|([0-9a-f]{4}-){7}[0-9a-f]{4}')  # times and fingerprints
SITE = ROOT / 'docs/examples/site'
END = 'the exit code was '


def words(text):
    return [VARIES.sub('*', line).split() for line in text.splitlines()]


class TutorialReader(unittest.TestCase):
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

    def follow(self, name, after_command=lambda command: None):
        page = (ROOT / 'docs/start' / name).read_text().replace('/tmp/', f'{self.folder}/')
        blocks = re.findall(r'(?s)(?:(append this to )?`([\w.]+)`:\n\n)?```(\w*)\n(.*?)```', page)
        self.assertGreater(len(blocks), 5)
        for appends, file, language, text in blocks:
            if language == 'console':
                for command, shown in re.findall(r'(?m)^\$ (.*)\n((?:[^$].*\n)*)', text):
                    self.expect(command, shown)
                    after_command(command)
            else:
                self.assertTrue(file, f'a block is neither a file nor commands:\n{text}')
                with open(pathlib.Path(self.type('pwd')[1].strip(), file), 'a' if appends else 'w') as out:
                    out.write(text)
        wait_for('the servers have stopped', lambda: not list(pathlib.Path(self.folder).glob('*/*.pid')), 45)


@requires('namespaces')
class Tutorials(TutorialReader):
    def test_first_alert(self):
        self.follow('first-alert.md')

    def test_cluster_of_three(self):
        self.follow('cluster.md')

    @soak_only
    def test_coming_from_prometheus(self):
        """`Move` follows this page too, but needs its present steps, which the previous manual lacks."""
        self.follow('prometheus.md')

    def test_the_http_api(self):
        self.follow('../guides/api.md')


class GuideReader(unittest.TestCase):
    def start_members(self, cluster, services, sections):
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
            member.config.write_text(text.replace(f'"{member.hostname}"', '"localhost"') + appended + sections)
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

    def follow_production_guide(self, get_write_target, add_files=lambda repository, services: None, sections=''):
        """`sections` is appended to the members' configuration. Returns the growing list of the requests to all services."""
        received = []
        services = Endpoint(lambda request: received.append(request) or 200)
        self.addCleanup(services.close)
        cluster = self.enterContext(Cluster(BUILD))
        cluster.ends_by_kill = True
        member = cluster.members[0]
        repository = shutil.copytree(SITE, cluster.folder / 'site')
        add_files(repository, services)
        pages = ''.join((ROOT / f'docs/guides/{name}.md').read_text() for name in ('production', 'routing'))
        init, login, status, *commands = re.findall(r'(?m)^\$ (.*)', pages.replace('serverA:9092', f'127.0.0.1:{member.http}'))
        printed = subprocess.check_output(f'{BUILD}/cmd/{init}', shell=True, cwd=repository, text=True)
        login = login.replace('PASSWORD', re.search(r'password: (\w+)', printed)[1])
        self.start_members(cluster, services, sections)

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
            warnings = re.sub(r'note: check does not parse PromQL.*\n|The token is shown only now.*\n(\n\[\[outputs(.+\n)+\n)?', '', done.stderr)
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
        return received


class ExampleSite(GuideReader):
    def test_the_guides_quote_its_files(self):
        pages = ''.join(page.read_text() for page in (ROOT / 'docs/guides').glob('*.md'))
        quotes = re.findall(r'\(\.\./examples/site/(\S+\.(?:tick|yaml))\)(?:.+\n)+\n```\w+\n([^`]*)```', pages)
        for name, text in quotes:
            self.assertIn(' '.join(text.split()), ' '.join((SITE / name).read_text().split()), name)
        for script in SITE.glob('tasks/*.tick'):
            self.assertIn(f'tasks/{script.name}', dict(quotes))
            self.assertTrue(script.with_suffix('.test.yaml').exists(), script)

    def test_a_dead_host_pages_its_team(self):
        self.follow_production_guide(lambda cluster: cluster.members[0])

    def test_writes_pass_the_balancer_with_https(self):
        self.follow_production_guide(self.start_balancer)


@requires('namespaces')
class Move(TutorialReader, GuideReader):
    OLD, NEW = 'http://localhost:9093', 'http://localhost:9092'

    def run_commands(self, *commands):
        for command in commands:
            code, output = self.type(command)
            self.assertEqual(code, 0, f'{command}\n{output}')

    def wait_for_differences(self, *expected):
        """Waits until `server compare` gives exactly these names of alerts with their reasons."""
        def compare():
            code, output = self.type(f'kapacitor server compare -json -near 100ms {self.OLD} {self.NEW} 2>/dev/null')
            return code, [(d['labels']['alertname'], d['reason']) for d in json.loads(output)['differences']]
        wait_equal('the differences', compare, (3 if expected else 0, list(expected)), 60)

    def plant_differences(self, command):
        """Each difference is removed again, so that the next one is the only one."""
        if not command.startswith('kapacitor server compare'):
            return
        amtool, amtool_for_trial = (f'amtool --alertmanager.url={url}' for url in (self.OLD, self.NEW))
        rack, import_silences = 'alert add alertname=Rack job=rack --annotation=summary=rack', f'kapacitor silence import {self.OLD}'
        original = pathlib.Path(self.folder, 'move/alertmanager.yml').read_text()

        def write_site(name, text):
            pathlib.Path(self.folder, 'move', name).mkdir()
            pathlib.Path(self.folder, 'move', name, 'alertmanager.yml').write_text(text)
            return f'kapacitor apply {name}'

        for plant, difference, removals in (
                (write_site('rerouted', original.replace('route: {', 'route: {routes: [{matchers: [job=shop], receiver: other, continue: true}, {}], ')
                            .replace('receivers: [', 'receivers: [{name: other}, ')), ('Down', 'only Kapacitor routes it to other'), ['kapacitor apply site']),
                (f'silence=$({amtool} silence add job=shop -c c)', ('Down', 'only Alertmanager silences it'), [import_silences]),
                (f'{amtool} silence expire $silence', ('Down', 'only Kapacitor silences it'), [import_silences]),
                (f'{amtool} {rack}', ('Rack', 'only Alertmanager has it'), [f'{amtool_for_trial} {rack}']),
                (write_site('inhibited', original + 'inhibit_rules: [{source_matchers: [job=rack], target_matchers: [job=shop]}]'),
                 ('Down', 'only Kapacitor inhibits it'), ['kapacitor apply site'])):
            self.run_commands(plant)
            self.wait_for_differences(difference)
            self.run_commands(*removals)
            self.wait_for_differences()
            self.nplanted += 1

    def test_from_the_trial_to_production(self):
        self.nplanted = 0
        self.follow('prometheus.md', self.plant_differences)
        self.assertEqual(self.nplanted, 5)

        # The tutorial's programs have ended with their network, so another Prometheus scrapes a shop that fails.
        move, shop = pathlib.Path(self.folder, 'move'), Endpoint(lambda request: 500)
        self.addCleanup(shop.close)
        prometheus = Prometheus(move / 'production', shop).start()
        self.addCleanup(prometheus.kill)
        prometheus.wait_for_series('up == 0', 1)
        config = (move / 'kapacitor.conf').read_text()
        section = config[config.index('[[prometheus]]'):].replace('http://127.0.0.1:9090', prometheus.url)

        def add_moved_files(repository, services):
            shutil.copytree(move / 'site', repository, dirs_exist_ok=True)
            routes = repository / 'alertmanager.yml'
            routes.write_text(routes.read_text().replace('http://127.0.0.1:9094/', f'{services.url}team'))

        received = self.follow_production_guide(lambda cluster: cluster.members[0], add_moved_files, section)
        wait_for('the rule notifies the team', lambda: any(request.path == '/team' and b'test is down' in request.body for request in received), 60)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
