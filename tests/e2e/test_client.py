#!/usr/bin/env python3
"""Every command of `kapacitor` against a real server, as users and their scripts call it; and real answers of the API
against docs/openapi.yaml.

usage: test_client.py DEBUG_BUILD [RELEASE_BUILD] [unittest arguments]
"""
import json
import os
import pathlib
import pty
import re
import select
import shutil
import signal
import sqlite3
import subprocess
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import ROOT, Cluster, soak_only, wait_for  # noqa: E402

try:
    import yaml
except ImportError:
    yaml = None

BUILD = pathlib.Path(sys.argv[1]).resolve()
CPU = '''dbrp "telegraf"."autogen"
var limit = 90.0
stream
    |from()
        .measurement('cpu')
        .groupBy('host')
    |alert()
        .id('{{ index .Tags "host" }}')
        .message('{{ .ID }} is {{ .Level }}')
        .crit(lambda: "idle" > limit)
        .topic('cpu')
    |log()
    |httpOut('last')
'''
TEMPLATE = '''// What is watched.
var measurement string
var limit = 80.0
stream
    |from()
        .measurement(measurement)
    |where(lambda: "v" > limit)
    |httpOut('last')
'''
DATE = r'\d\d [A-Z][a-z]{2} \d\d \d\d:\d\d [A-Z+0-9]+'


class WithServer(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(BUILD, ('serverA',))
        cls.addClassCleanup(cls.cluster.__exit__, None, None, None)
        cls.server = cls.cluster.members[0]
        cls.server.start()
        cls.folder = cls.cluster.folder
        os.environ['KAPACITOR_URL'] = cls.server.url

    def file(self, name, text):
        path = self.folder / name
        path.write_text(text)
        return str(path)

    def run_client(self, *args):
        return subprocess.run([BUILD / 'cmd/kapacitor', *args], capture_output=True, text=True, timeout=60,
                              stdin=subprocess.DEVNULL)

    def ok(self, *args):
        """Standard output of a command that succeeds and complains of nothing."""
        got = self.run_client(*args)
        self.assertEqual((got.returncode, got.stderr), (0, ''), args)
        return got.stdout

    def end_recording(self):
        """A point later than its end; without one it waits for late data."""
        self.server.write(f'm v=1 {time.time_ns() + 3600 * 10**9}', db='d', rp='r')

    def silent(self, *args):
        self.assertEqual(self.ok(*args), '', args)

    def remarks(self, pattern, *args):
        """Standard output of a command that succeeds, and has just this on standard error."""
        got = self.run_client(*args)
        self.assertEqual(got.returncode, 0, (args, got.stderr))
        self.assertRegex(got.stderr, f'^{pattern}$')
        return got.stdout

    def fails(self, code, pattern, *args):
        got = self.run_client(*args)
        self.assertEqual(got.returncode, code, (args, got.stderr))
        self.assertRegex(got.stderr, pattern)
        return got.stderr

    def parsed(self, *args):
        return json.loads(self.ok(*args))


class Tasks(WithServer):
    def test_a_task_from_its_definition_to_its_end(self):
        tick = self.file('cpu.tick', CPU)
        unheard = 'warning: .* the topic cpu has no handler.*'
        self.remarks(unheard, 'define', 'cpu_alert', '-tick', tick)
        self.assertEqual(self.ok('list', 'tasks', 'cpu_*'),
                         'ID        Type      Status    Executing Databases and Retention Policies\n'
                         'cpu_alert stream    disabled  false     ["telegraf"."autogen"]\n')
        self.silent('enable', 'cpu_*')
        self.silent('enable', 'none_*')
        self.fails(3, 'there is no task "cpu_alrt", did you mean "cpu_alert"', 'enable', 'cpu_alrt')
        shown = self.ok('show', 'cpu_alert')
        for pattern in (r'^ID: cpu_alert$', r'^Error: $', r'^Template: $', r'^Type: stream$', r'^Status: enabled$',
                        r'^Executing: true$', f'^Created: {DATE}$', f'^Modified: {DATE}$', f'^LastEnabled: {DATE}$',
                        r'^Databases Retention Policies: \["telegraf"."autogen"\]$', r'^TICKscript:$', r'^DOT:$',
                        r'^digraph cpu_alert \{$'):
            self.assertRegex(shown, '(?m)' + pattern)
        self.assertEqual(self.parsed('show', 'cpu_alert', '-json')['id'], 'cpu_alert')
        self.assertEqual([t['id'] for t in self.parsed('list', '-json', 'tasks', 'cpu_*')], ['cpu_alert'])

        self.server.write('cpu,host=a idle=95 1600000000000000000\ncpu,host=b idle=5 1600000000000000000', db='telegraf')
        wait_for('the event is there', lambda: self.server.get('/alerts/topics/cpu/events/a'))
        topic = self.ok('show-topic', 'cpu')
        self.assertRegex(topic, r'^ID: cpu\nLevel: CRITICAL\nCollected: \d+\nHandlers: \[\]\nEvents:\n'
                                r'Event Level    Message       Date {19}\n')
        self.assertRegex(topic, f'(?m)^a     CRITICAL a is CRITICAL {DATE} *$')
        self.assertEqual(self.parsed('show-topic', 'cpu', '-json')['events'][0]['id'], 'a')
        self.assertRegex(self.ok('list', 'topics'), r'^ID +Level +Collected\n(.*\n)*cpu +CRITICAL +\d+\n')
        self.assertIn('cpu', [t['id'] for t in self.parsed('list', 'topics', '-json')])

        self.remarks(unheard, 'define', 'cpu_alert', '-tick', self.file('cpu.tick', CPU.replace('90.0', '91.0')))
        self.assertIn('91', self.ok('show', 'cpu_alert'))
        self.remarks(unheard, 'define', 'cpu_alert', '-tick', self.file('cpu.tick', CPU.replace('90.0', '92.0')), '-no-reload')
        self.silent('reload', 'cpu_alert')
        self.silent('disable', 'cpu_alert', 'no_such*')
        self.assertRegex(self.ok('list', 'tasks', 'cpu_alert'), '(?m)^cpu_alert stream +disabled +false')
        self.silent('delete', 'tasks', 'cpu_*')
        self.assertEqual(self.ok('list', 'tasks', 'cpu_*'), 'ID Type      Status    Executing Databases and Retention Policies\n')
        self.silent('delete', 'topics', 'cpu')
        self.fails(3, '^Error: no task exists\n$', 'show', 'cpu_alert')

    def test_type_and_dbrps_as_flags(self):
        tick = self.file('plain.tick', "stream|from()|log()")
        self.silent('define', 'plain', '-type', 'stream', '-tick', tick, '-dbrp', 'a.b', '-dbrp', '"x.y"."z"')
        self.assertEqual(self.parsed('show', 'plain', '-json')['dbrps'], [{'db': 'a', 'rp': 'b'}, {'db': 'x.y', 'rp': 'z'}])
        self.silent('define', 'plain', '-dbrp', 'c.d')
        self.assertEqual(self.parsed('show', 'plain', '-json')['dbrps'], [{'db': 'c', 'rp': 'd'}])
        self.fails(3, 'quotes are optional', 'define', 'plain', '-dbrp', 'nothing')
        self.fails(2, 'Must provide a task ID', 'define', '-tick', tick)
        self.fails(2, 'flag provided but not defined: -tock', 'define', 'plain', '-tock', tick)
        self.fails(3, 'No such file', 'define', 'plain', '-tick', '/nowhere.tick')
        self.silent('delete', 'tasks', 'plain')

    def test_a_mistake_shows_its_line_and_a_suggestion(self):
        said = self.fails(3, '^Error: ', 'define', 'wrong', '-dbrp', 'a.b', '-tick', self.file('wrong.tick', 'stream\n    |form()\n'))
        self.assertRegex(said, r'(?s)2 \|     \|form\(\).*\n +\| +\^.*did you mean \|from')
        self.assertRegex(self.fails(3, '^Error: ', 'define-template', 'wrong', '-tick', self.file('w.tick', 'var x float\nstream|frm()')),
                         r'did you mean \|from')

    def test_templates_with_vars_and_task_files(self):
        self.silent('define-template', 'over', '-type', 'stream', '-tick', self.file('over.tick', TEMPLATE))
        self.assertEqual(self.ok('list', 'templates'), 'ID   Type      Vars' + ' ' * 36 + '\nover stream    limit,measurement' + ' ' * 23 + '\n')
        shown = self.ok('show-template', 'over')
        self.assertRegex(shown, r'(?m)^Name {26}Type {6}Default Value {27}Description')
        self.assertRegex(shown, r'(?m)^measurement {19}string {4}<required> {30}What is watched\.')
        self.assertEqual(self.parsed('list', 'templates', '-json')[0]['id'], 'over')
        self.assertEqual(self.parsed('show-template', '-json', 'over')['type'], 'stream')
        values = {'measurement': {'type': 'string', 'value': 'disk'}}
        as_json = self.file('vars.json', json.dumps(values))
        as_yaml = self.file('vars.yaml', 'measurement:\n  type: string\n  value: mem\n')
        self.silent('define', 'disk', '-template', 'over', '-dbrp', 'd.r', '-vars', as_json)
        self.assertRegex(self.ok('show', 'disk'), '(?m)^measurement {19}string {4}disk *$')
        self.silent('define', 'disk', '-vars', as_yaml)
        self.assertRegex(self.ok('show', 'disk'), '(?m)^measurement {19}string {4}mem *$')
        for name, text in (('task.yaml', 'template-id: over\ndbrps: ["d.r"]\nvars:\n  measurement: {type: string, value: net}\n'),
                           ('task.json', json.dumps({'id': 'net', 'template-id': 'over', 'dbrps': [{'db': 'd', 'rp': 'r'}],
                                                     'vars': values}))):
            self.silent('define', 'net', '-file', self.file(name, text))
        self.assertEqual(self.parsed('show', 'net', '-json')['vars']['measurement']['value'], 'disk')
        self.fails(3, 'Task id given on command line does not match id in', 'define', 'other', '-file', self.folder / 'task.json')
        self.fails(3, 'bad file extension. Must be YAML or JSON', 'define', 'other', '-file', self.folder / 'over.tick')
        self.fails(3, 'invalid var measurement: type int expects an int as value', 'define', 'disk', '-vars',
                   self.file('wrong.yaml', 'measurement: {type: int, value: cpu}\n'))
        self.silent('enable', 'disk')
        self.silent('define-template', 'over', '-tick', self.file('over.tick', TEMPLATE.replace('80.0', '70.0')))
        self.assertTrue(self.parsed('show', 'disk', '-json')['executing'])
        self.silent('delete', 'tasks', 'disk', 'net')
        self.silent('delete', 'templates', 'ov*')
        self.fails(3, '^Error: no template exists\n$', 'show-template', 'over')


class Alerts(WithServer):
    def test_topic_handlers(self):
        log = self.folder / 'alerts.log'
        self.silent('define-topic-handler', self.file('h.yaml', f'id: file\ntopic: disk\nkind: log\nmatch: level() == CRITICAL\noptions:\n  path: {log}\n'))
        self.silent('define-topic-handler', self.file('h.json', json.dumps({'id': 'other', 'topic': 'disk', 'kind': 'tcp',
                                                                            'options': {'address': '127.0.0.1:1'}})))
        self.assertEqual(self.ok('list', 'topic-handlers', 'disk'),
                         'Topic      ID         Kind       \ndisk       file       log        \ndisk       other      tcp        \n')
        self.assertEqual(self.ok('list', 'topic-handlers', 'di*', 'f*').count('\n'), 2)
        self.assertEqual([h['id'] for h in self.parsed('list', 'topic-handlers', '-json')], ['file', 'other'])
        self.assertRegex(self.ok('show-topic-handler', 'disk', 'file'),
                         r'^ID: file\nTopic: disk\nKind: log\nMatch: level\(\) == CRITICAL\nOptions: \{.*"path":"[^"]*alerts.log".*\}\n$')
        self.assertEqual(self.parsed('show-topic-handler', '-json', 'disk', 'file')['kind'], 'log')
        self.fails(3, 'pth', 'define-topic-handler', self.file('bad.yaml', 'id: x\ntopic: disk\nkind: log\noptions:\n  pth: x\n'))
        self.fails(3, 'did you mean "smtp"', 'define-topic-handler', self.file('bad.yaml', 'id: x\ntopic: disk\nkind: email\n'))
        short = self.file('short.yaml', 'id: x\ntopic: disk\nkind: aggregate\noptions: {interval: 10, topic: y}\n')
        self.assertIn('interval: 10 is in nanoseconds', self.run_client('define-topic-handler', short).stderr)
        self.silent('delete', 'topic-handlers', 'disk', 'x')
        self.fails(2, 'Must provide a path', 'define-topic-handler')
        self.silent('delete', 'topic-handlers', 'disk', 'o*')
        self.assertEqual([h['id'] for h in self.parsed('list', 'topic-handlers', 'disk', '-json')], ['file'])
        self.fails(3, r'^Error: unknown handler: "other"', 'show-topic-handler', 'disk', 'other')
        self.silent('delete', 'topic-handlers', 'disk', 'file')

    def test_silences_and_dead_letters(self):
        name = self.remarks(r'From \S+ until \S+\nIt matches 0 of .*',
                            'silence', 'add', '-topic', 'cpu', '-tag', 'host=web*', '-comment', 'deploy', '2h').strip()
        self.assertRegex(self.ok('silence', 'list'), f'(?m)^{name} +.*topic=cpu host=web\\* deploy')
        self.assertEqual(self.parsed('silence', 'list', '-json')[0]['tags'], {'host': 'web*'})
        self.silent('silence', 'remove', name)
        self.assertEqual(self.parsed('dead-letters', 'list', '-json'), [])
        self.assertRegex(self.ok('dead-letters', 'list'), '^ID +Time +Topic')
        self.fails(2, 'for how long', 'silence', 'add', '-topic', 'cpu')
        self.fails(3, 'unknown silence', 'silence', 'remove', 'nothing')

    def test_service_tests(self):
        self.assertRegex(self.ok('list', 'service-tests', 'sl*'), '^Service Name\nslack\n$')
        self.assertEqual([s['name'] for s in self.parsed('list', 'service-tests', 'sm*', '-json')], ['smtp'])
        self.assertRegex(self.ok('service-tests', 'slack'), r'^Service {13}Success {3}Message\nslack {15}false {5}\S')
        self.assertEqual(self.parsed('service-tests', '-json', 'slack')[0]['service'], 'slack')
        self.fails(3, 'must provide at least one service name or pattern', 'service-tests')
        self.fails(3, 'there is no service "slcak"', 'service-tests', 'slcak')

    def test_addresses_as_people_copy_them(self):
        for url in (f' {self.server.url}/\n', f'{self.server.url}/kapacitor/v1/'):
            self.ok('-url', url, 'list', 'topics')


class Replays(WithServer):
    def test_a_stream_is_recorded_and_replayed(self):
        tick = self.file('r.tick', "dbrp \"d\".\"r\"\nstream|from().measurement('m')|httpOut('last')")
        self.silent('define', 'replayed', '-tick', tick)
        recording = subprocess.Popen([BUILD / 'cmd/kapacitor', 'record', 'stream', '-task', 'replayed', '-duration', '3s',
                                      '-recording-id', 'rec'], stdout=subprocess.PIPE, text=True)
        self.addCleanup(recording.kill)
        wait_for('it records', lambda: self.server.get('/recordings')['recordings'])
        for i in range(10):
            self.server.write(f'm v={i} {1600000000 + i}000000000', db='d', rp='r')
        self.end_recording()
        self.assertEqual(recording.communicate(timeout=30), ('rec\n', None))
        self.assertRegex(self.ok('list', 'recordings'), f'^ID  Type    Status    Size      Date {{19}}\nrec stream  finished  \\d+ B +{DATE} *\n$')
        self.assertEqual(self.ok('replay', '-recording', 'rec', '-task', 'replayed', '-rec-time', '-replay-id', 'rep'), 'rep\n')
        self.assertRegex(self.ok('list', 'replays'), 'ID  Task     Recording Status   Clock   Date {19}\nrep replayed rec       finished fast    ' + DATE)
        replay = self.parsed('list', 'replays', '-json')[0]
        self.assertEqual((replay['status'], replay['task']), ('finished', 'replayed'))
        self.assertEqual(self.ok('replay', '-recording', 'rec', '-task', 'replayed', '-real-clock', '-no-wait', '-replay-id', 'slow'), 'slow\n')
        running = wait_for('it runs', lambda: self.run_client('show', '-replay', 'slow', 'replayed').stdout)
        self.assertRegex(running, '(?m)^Executing: true$')
        self.assertRegex(running, r'throughput="[0-9.]+ points/s"')
        self.fails(3, 'no running replay with ID: rep', 'show', '-replay', 'rep', 'replayed')
        self.silent('delete', 'replays', 'rep', 'slow')
        self.silent('delete', 'recordings', 'rec')
        self.fails(3, 'no recording', 'replay', '-recording', 'rec', '-task', 'replayed')

    @soak_only
    def test_what_is_missing_is_named(self):
        for want, *args in (('both task and duration are required', 'record', 'stream', '-task', 'x'),
                            ('task is required', 'record', 'batch', '-past', '1h'),
                            ('must set one of start or past flags', 'record', 'batch', '-task', 'x'),
                            ('cannot set both start and past flags', 'record', 'batch', '-task', 'x', '-past', '1h', '-start',
                             '2020-01-01T00:00:00Z'),
                            ('both query and type are required', 'record', 'query', '-query', 'select 1'),
                            ('Unknown record type "all", expected', 'record', 'all'),
                            ('must pass recording ID', 'replay', '-task', 'x'), ('must pass task ID', 'replay', '-recording', 'x'),
                            ('task is required', 'replay-live', 'batch', '-past', '1h'),
                            ('both query and task are required', 'replay-live', 'query', '-task', 'x'),
                            ('Unknown replay-live type "all"', 'replay-live', 'all'),
                            ('invalid duration|duration', 'record', 'stream', '-task', 'x', '-duration', 'soon'),
                            ('no task exists', 'record', 'stream', '-task', 'nothing', '-duration', '1s'),
                            ('must provide a stats category', 'stats'), ('must provide task ID', 'watch'),
                            ('must provide file path for backup', 'backup'),
                            (r"cannot list 'x' did you mean 'tasks'", 'list', 'x'),
                            (r"cannot delete 'x' did you mean 'tasks'", 'delete', 'x', 'y')):
            self.fails(3, want, *args)
        for args in (('record',), ('replay-live',), ('list',), ('delete', 'tasks'), ('enable',), ('show',), ('show-topic',),
                     ('show-topic-handler', 'x'), ('level',)):
            self.fails(2, 'Usage: kapacitor ' + args[0], *args)
        self.fails(1, 'Must pass a command')
        self.fails(1, 'Unknown command lits, did you mean list', 'lits')
        self.fails(4, 'invalid URL', '-url', 'nonsense', 'list', 'tasks')
        self.fails(6, 'cannot reach the server at http://127.0.0.1:1', '-url', 'http://127.0.0.1:1', 'list', 'tasks')

    @soak_only
    def test_progress_is_shown_on_a_terminal(self):
        self.silent('define', 'watched', '-tick', self.file('p.tick', 'dbrp "d"."r"\nstream|from()'))
        master, slave = pty.openpty()
        self.addCleanup(os.close, master)
        done = subprocess.Popen([BUILD / 'cmd/kapacitor', 'record', 'stream', '-task', 'watched', '-duration', '2s', '-recording-id',
                                 'shown'], stdout=subprocess.PIPE, stderr=slave)
        os.close(slave)
        said = b''
        wait_for('it has been shown', lambda: select.select([master], [], [], 0)[0])
        self.end_recording()
        while done.poll() is None or b'\r\x1b[K' not in said[-8:]:
            try:
                said += os.read(master, 4096)
            except OSError:
                break
        self.assertEqual(done.stdout.read(), b'shown\n')
        done.stdout.close()
        self.assertRegex(said, rb'\rshown: 1s of 2s')
        self.silent('delete', 'recordings', 'shown')


class Server(WithServer):
    def test_statistics(self):
        self.server.write('m v=1 1600000000000000000', db='counted', rp='r')
        general = self.ok('stats', 'general')
        for label in ('ClusterID:', 'ServerID:', 'Host:', 'Tasks:', 'Enabled Tasks:', 'Subscriptions:', 'Platform:', 'Version:'):
            self.assertRegex(general, f'(?m)^{label} {{{30 - len(label)}}}\\S')
        ingress = self.ok('stats', 'ingress')
        self.assertRegex(ingress, r'^Database +Retention Policy +Measurement +Points Received\n')
        self.assertRegex(ingress, r'(?m)^counted +r +m +1$')
        self.assertIn({'database': 'counted', 'retention_policy': 'r', 'measurement': 'm', 'points_received': 1},
                      self.parsed('stats', 'ingress', '-json'))
        self.assertEqual(self.parsed('stats', '-json', 'general')['host'], 'serverA')
        self.assertEqual(self.parsed('vars')['product'], 'kapacitor')
        self.assertRegex(self.ok('version'), r'^Kapacitor \S+ \S+ \(git: \S+ \S+\)\n$')

    def follow(self, *args):
        log = open(self.folder / 'followed.log', 'w+b')
        self.addCleanup(log.close)
        process = subprocess.Popen([BUILD / 'cmd/kapacitor', *args], stdout=log, stderr=subprocess.PIPE, stdin=subprocess.DEVNULL)
        self.addCleanup(process.stderr.close)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)

        def text():
            log.flush()
            return pathlib.Path(log.name).read_text()
        return process, text

    def test_logs_are_followed_until_interrupted(self):
        process, text = self.follow('logs', 'lvl=info+')
        wait_for('a line comes', lambda: self.server.request('POST', '/kapacitor/v1/loglevel', {'level': 'info'}) and self.touch()
                 and 'lvl=info' in text())
        process.send_signal(signal.SIGINT)
        self.assertEqual(process.wait(timeout=10), 0)
        self.fails(3, "bad keyvalue pair: 'x'", 'logs', 'x')
        self.fails(3, 'invalid log level', 'logs', 'lvl=loud')

    def touch(self):
        """Something that is logged."""
        self.run_client('define', 'logged', '-tick', self.file('l.tick', 'dbrp "d"."r"\nstream|from()|log()'))
        self.run_client('enable', 'logged')
        self.server.write('m v=1 1600000000000000000', db='d', rp='r')
        return True

    def test_a_task_is_watched(self):
        self.touch()
        process, text = self.follow('watch', 'logged', 'node=log2')
        wait_for('a point is logged', lambda: self.touch() and 'task=logged' in text())
        process.terminate()
        self.assertEqual(process.wait(timeout=10), 0)
        self.silent('delete', 'tasks', 'logged')

    def test_level_and_backup(self):
        self.silent('level', 'error')
        self.silent('level', 'info')
        self.fails(3, 'invalid log level', 'level', 'loud')
        self.silent('define', 'saved', '-tick', self.file('s.tick', 'dbrp "d"."r"\nstream|from()'))
        target = self.folder / 'copy.db'
        self.silent('backup', str(target))
        db = sqlite3.connect(target)
        self.addCleanup(db.close)
        self.assertIn('saved', '\n'.join(db.iterdump()))
        self.fails(3, 'failed to create backup file', 'backup', '/nowhere/copy.db')
        pipe = self.folder / 'pipe'
        os.mkfifo(pipe)
        with subprocess.Popen(['cat', pipe], stdout=subprocess.PIPE) as reader:
            self.silent('backup', str(pipe))
            self.assertTrue(reader.communicate(timeout=30)[0].startswith(b'SQLite format 3'))
        self.fails(2, 'no options', 'backup', '-json')

    def test_help_and_completion(self):
        for program, *words in (('kapacitor', '-h'), ('kapacitor', 'define', '-help'), ('kapacitor', 'replay', 'x', '--help'),
                                ('kapacitor-ctl', 'member', '-h'), ('kapacitord', '-help')):
            done = subprocess.run([BUILD / 'cmd' / program, *words], capture_output=True, text=True)
            self.assertEqual((done.returncode, done.stderr), (0, ''), words)
            self.assertIn('sage: ' + program, done.stdout)
        queue = subprocess.run([BUILD / 'cmd/kapacitor-ctl', 'help', 'queue'], capture_output=True, text=True, check=True).stdout
        self.assertIn('an\noutage needs no command', queue)
        self.assertNotIn('member add', queue)
        usage = self.ok('help')
        commands = re.findall(r'(?m)^  ([a-z-]+)  +\S', usage)
        self.assertGreater(len(commands), 25)
        for command in commands:
            if command != 'help':
                self.assertRegex(self.ok('help', command), f'^Usage: kapacitor {command} ')
        self.fails(1, 'Unknown command nothing', 'help', 'nothing')
        self.silent('define', 'completed', '-tick', self.file('c.tick', 'dbrp "d"."r"\nstream|from()'))

        def complete(*words):
            line = ' '.join(f"'{w}'" for w in words)
            script = f'. {BUILD}/cmd/kapacitor.bash; COMP_WORDS=({line}); COMP_CWORD={len(words) - 1}; _kapacitor; echo ${{COMPREPLY[@]}}'
            env = {**os.environ, 'PATH': f'{BUILD}/cmd:{os.environ["PATH"]}'}
            return subprocess.run(['bash', '-c', script], capture_output=True, text=True, timeout=30, env=env, check=True).stdout.split()
        self.assertEqual(set(complete('kapacitor', '')), set(commands))
        self.assertEqual(complete('kapacitor', 'show-to'), ['show-topic', 'show-topic-handler'])
        self.assertEqual(complete('kapacitor', 'list', 'ta'), ['tasks'])
        self.assertEqual(complete('kapacitor', 'enable', 'comp'), ['completed'])
        self.assertEqual(complete('kapacitor', '-url', self.server.url, 'delete', 'tasks', 'comp'), ['completed'])
        self.assertEqual(complete('kapacitor', 'define', 'x', '-no-'), ['-no-reload'])
        self.assertEqual(complete('kapacitor', 'apply', '-prune-'), ['-prune-all'])
        self.assertEqual(complete('kapacitor', 'oncall', 'remove', 'person', '-fo'), ['-force'])
        self.assertEqual(complete('kapacitor', 'record', 'stream', '-task', 'comp'), ['completed'])
        self.assertEqual(complete('kapacitor', '-url', *re.split('(:)', self.server.url), 'enable', 'comp'), ['completed'])

    def test_completion_evaluates_nothing(self):
        """Names of topics come with data."""
        ran = self.folder / 'ran'
        names = [f'evil$(touch${{IFS}}{ran})', f'evil`touch${{IFS}}{ran}`', "evil'\\", 'evil;x', 'evil:a*']
        for name in names:
            alert = {'labels': {'alertname': 'Full', 'topic': name}}
            self.assertEqual(self.server.request('POST', '/api/v2/alerts', [alert])[0], 200)
            self.addCleanup(self.server.request, 'POST', '/api/v2/alerts', [alert | {'endsAt': '2020-01-01T00:00:00Z'}])
        wait_for('topics are there', lambda: set(names) <= {t['id'] for t in self.server.get('/alerts/topics')['topics']})
        env = {**os.environ, 'PATH': f'{BUILD}/cmd:{os.environ["PATH"]}', 'HOME': str(self.folder)}

        def shell(*command):
            return subprocess.run(command, capture_output=True, text=True, timeout=60, env=env, check=True).stdout

        with self.subTest('bash'):  # what is offered is evaluated when the line is run
            found = shell('bash', '-c', f'''. {BUILD}/cmd/kapacitor.bash; COMP_WORDBREAKS=
                COMP_WORDS=(kapacitor show-topic evil); COMP_CWORD=2; _kapacitor
                for word in "${{COMPREPLY[@]}}"; do eval "printf '%s\\n' $word"; done''')
            self.assertEqual(sorted(found.splitlines()), sorted(names))
        if shutil.which('zsh'):
            with self.subTest('zsh'):  # compadd quotes what it gets
                script = self.file('_kapacitor', self.ok('completion', 'zsh'))
                found = shell('zsh', '-f', '-c', 'compadd() { print -rl -- "${@:#--}" }; words=(kapacitor show-topic evil); '
                                                 f'CURRENT=3; . {script}')
                self.assertEqual(sorted(n for n in found.splitlines() if n.startswith('evil')), sorted(names))
        if shutil.which('fish'):
            with self.subTest('fish'):
                script = self.file('kapacitor.fish', self.ok('completion', 'fish'))
                found = shell('fish', '--no-config', '-c', f'source {script}; complete -C "kapacitor show-topic evil"')
                self.assertEqual(sorted(found.splitlines()), sorted(names))
        self.assertFalse(ran.exists())


@unittest.skipIf(yaml is None, 'needs python3-yaml')
class Description(WithServer):
    """What the server answers has the shape that docs/openapi.yaml describes."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.page = yaml.safe_load((ROOT / 'docs/openapi.yaml').read_text())

    def resolve(self, v):
        while '$ref' in v:
            at = self.page
            for key in v['$ref'].split('/')[1:]:
                at = at[key]
            v = at
        return v

    KINDS = {'object': dict, 'array': list, 'string': str, 'boolean': bool, 'integer': int, 'number': (int, float)}

    def check(self, value, schema, at):
        schema = self.resolve(schema)
        kind = schema.get('type')
        if value is None:
            self.assertTrue(schema.get('nullable'), at)
            return
        if kind:
            self.assertIsInstance(value, self.KINDS[kind], at)
        if 'enum' in schema:
            self.assertIn(value, schema['enum'], at)
        if kind == 'array' and 'items' in schema:
            for i, v in enumerate(value):
                self.check(v, schema['items'], f'{at}[{i}]')
        if kind != 'object' or not ('properties' in schema or 'additionalProperties' in schema):
            return
        for name in schema.get('required', ()):
            self.assertIn(name, value, at)
        more = schema.get('additionalProperties', False)
        for name, v in value.items():
            if name in schema.get('properties', {}):
                self.check(v, schema['properties'][name], f'{at}.{name}')
            else:
                self.assertIsNot(more, False, f'{at}: {name} is not described')
                if isinstance(more, dict):
                    self.check(v, more, f'{at}.{name}')

    def call(self, method, path, described, body=None, want=200):
        status, text = self.server.request(method, path, body)
        self.assertEqual(status, want, (path, text))
        answers = self.page['paths'][described][method.lower()]['responses']
        self.assertIn(str(status), answers, described)
        content = self.resolve(answers[str(status)]).get('content', {}).get('application/json')
        if content is None:
            return None
        value = json.loads(text)
        self.check(value, content['schema'], f'{method} {described}')
        return value

    def test_answers_are_as_described(self):
        b = '/kapacitor/v1'
        self.call('POST', b + '/tasks', b + '/tasks', {'id': 'cpu', 'script': CPU, 'status': 'enabled'})
        self.call('POST', b + '/templates', b + '/templates', {'id': 'over', 'type': 'stream', 'script': TEMPLATE})
        self.server.write('cpu,host=a idle=95 1600000000000000000', db='telegraf')
        wait_for('the event is there', lambda: self.server.request('GET', b + '/alerts/topics/cpu/events/a')[0] == 200)
        self.call('POST', b + '/alerts/topics/cpu/handlers', b + '/alerts/topics/{topic}/handlers',
                  {'id': 'h', 'kind': 'log', 'options': {'path': '/dev/null'}})
        self.call('PATCH', b + '/alerts/topics/cpu/handlers/h', b + '/alerts/topics/{topic}/handlers/{handler}',
                  [{'op': 'replace', 'path': '/match', 'value': 'changed() == TRUE'}])
        self.call('POST', b + '/alerts/silences', b + '/alerts/silences', {'topic': 'x', 'duration': '1h', 'tags': {'a': 'b'}})
        self.call('POST', b + '/recordings/stream', b + '/recordings/stream',
                  {'id': 'rec', 'task': 'cpu', 'stop': time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime(time.time() + 1))}, 201)
        # Without a later point of its task it waits for late data, for a minute if its end has passed already.
        self.server.write(f'cpu,host=a idle=95 {time.time_ns() + 60 * 10**9}', db='telegraf')
        wait_for('it is recorded', lambda: self.server.request('GET', b + '/recordings/rec')[0] == 200)
        self.call('POST', b + '/replays', b + '/replays', {'id': 'rep', 'task': 'cpu', 'recording': 'rec'}, 201)
        wait_for('it is replayed', lambda: self.server.request('GET', b + '/replays/rep')[0] == 200)
        self.call('POST', b + '/users', b + '/users', {'name': 'bob', 'password': 'password', 'permissions': ['api']})
        for kind, value in (('people', {'id': 'ann', 'contacts': [{'kind': 'log', 'options': {'path': '/dev/null'}}]}),
                            ('schedules', {'id': 'db', 'rotations': [{'people': 'ann'}, {'people': 'ben', 'hours': '09:00-17:00'}]}),
                            ('overrides', {'schedule': 'db', 'person': 'ann', 'to': '2099-01-01'})):
            self.call('POST', f'{b}/oncall/{kind}', b + '/oncall/{kind}', value)
        self.call('POST', b + '/definitions/check', b + '/definitions/check', {'tasks': {'copy': {'script': CPU}}})
        self.call('POST', b + '/definitions/plan', b + '/definitions/plan', {'tasks': {'cpu': None}})
        self.call('GET', b + '/alerts/route/cpu?label=host%3Da', b + '/alerts/route/{topic}')
        self.call('POST', b + '/oncall/test/ann', b + '/oncall/test/{person}')
        self.call('POST', b + '/oncall/people', b + '/oncall/{kind}', {'id': 'ann'}, 400)
        for path, described in (('/oncall', '/oncall'), ('/oncall/people/ann', '/oncall/{kind}/{id}'),
                                ('/oncall/schedules/db/shifts', '/oncall/schedules/{schedule}/shifts'),
                                ('/tasks', '/tasks'), ('/tasks/cpu', '/tasks/{task}'), ('/tasks/cpu/last', '/tasks/{task}/{endpoint}'),
                                ('/templates', '/templates'), ('/templates/over', '/templates/{template}'),
                                ('/recordings', '/recordings'), ('/recordings/rec', '/recordings/{recording}'),
                                ('/replays', '/replays'), ('/replays/rep', '/replays/{replay}'),
                                ('/alerts/topics', '/alerts/topics'), ('/alerts/topics/cpu', '/alerts/topics/{topic}'),
                                ('/alerts/topics/cpu/events', '/alerts/topics/{topic}/events'),
                                ('/alerts/topics/cpu/events/a', '/alerts/topics/{topic}/events/{event}'),
                                ('/alerts/topics/cpu/handlers', '/alerts/topics/{topic}/handlers'),
                                ('/alerts/topics/cpu/handlers/h', '/alerts/topics/{topic}/handlers/{handler}'),
                                ('/alerts/events?state=free,ended', '/alerts/events'), ('/alerts/history', '/alerts/history'),
                                ('/alerts/deliveries?done=true', '/alerts/deliveries'), ('/alerts/handlers', '/alerts/handlers'),
                                ('/alerts/events?fold=true', '/alerts/events'), ('/alerts/why/cpu/a', '/alerts/why/{topic}/{event}'),
                                ('/alerts/incidents', '/alerts/incidents'), ('/alerts/report', '/alerts/report'),
                                ('/alerts/report/figures', '/alerts/report/figures'),
                                ('/alerts/kinds', '/alerts/kinds'), ('/activity', '/activity'), ('/watching?filter=host%3Da', '/watching'),
                                ('/alerts/receivers', '/alerts/receivers'), ('/me', '/me'), ('/cluster/figures', '/cluster/figures'), ('/cluster/log', '/cluster/log'),
                                ('/explain/cpu?event=a', '/explain/{task}'),
                                ('/alerts/silences', '/alerts/silences'), ('/alerts/dead-letters', '/alerts/dead-letters'),
                                ('/config', '/config'), ('/config/slack', '/config/{section}'),
                                ('/service-tests', '/service-tests'), ('/service-tests/slack', '/service-tests/{service}'),
                                ('/storage/stores', '/storage/stores'), ('/users', '/users'), ('/users/bob', '/users/{user}'),
                                ('/debug/vars', '/debug/vars'), ('/:routes', '/:routes'), ('/cluster', '/cluster')):
            self.call('GET', b + path, b + described)
        self.call('POST', b + '/storage/stores/tasks', b + '/storage/stores/{store}', {'action': 'rebuild'}, 204)
        self.call('POST', b + '/sideload/reload', b + '/sideload/reload', None, 204)
        self.call('POST', b + '/service-tests/slack', b + '/service-tests/{service}', {})
        self.call('GET', b + '/tasks/none', b + '/tasks/{task}', None, 404)
        self.call('POST', b + '/config/slack/', b + '/config/{section}', {'set': {'nonsense': 1}}, 400)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
