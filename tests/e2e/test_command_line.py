#!/usr/bin/env python3
"""The clients as one tool: their help, spellings, completion and messages, and the warnings of apply and export.

usage: test_command_line.py BUILD
"""
import json
import os
import pathlib
import pty
import re
import subprocess
import sys
import tempfile
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, Sink, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
# The commands of InfluxData's client that have another name here.
CLASSIC_COMMANDS = set('backup define define-template define-topic-handler delete disable enable level list logs record reload replay '
                       'replay-live service-tests show show-template show-topic show-topic-handler stats vars watch'.split())
LOG = {'kind': 'log', 'options': {'path': '/dev/null'}}


def make_rule(topic, measurement='disk'):
    return (f'''dbrp "machine"."autogen"\nstream|from().measurement('{measurement}').groupBy('host')'''
            f'''|alert().id('{{{{ .Tags.host }}}}:/{measurement}').crit(lambda: "v" > 90).topic('{topic}')''')


def run_program(line):
    program, *args = line.split()
    return subprocess.run([BUILD / 'cmd' / program, *args], capture_output=True, text=True, timeout=60)


class Help(unittest.TestCase):
    def test_each_help_fits_a_terminal_and_has_an_example(self):
        overview = run_program('kapacitor help').stdout
        pages = {noun: run_program(f'kapacitor help {noun}').stdout for noun in re.findall(r'(?m)^  ([a-z][a-z-]+)  ', overview)}
        pages |= {name: run_program(f'kapacitor {name} -h').stdout for noun, page in pages.items()
                  for name in re.findall(rf'(?m)^  ({noun} [a-z-]+)  ', page)}
        self.assertGreater(len(pages), 100)
        for name, page in pages.items():
            self.assertRegex(page, f'Examples?:\n  kapacitor {name}')
        for page in overview, *(run_program(f'{name} help').stdout for name in ('kapacitor-ctl', 'kapacitord', 'tickfmt')), *pages.values():
            self.assertEqual([line for line in page.splitlines() if len(line) > 80], [])
        self.assertNotIn('-state', pages['alert ack'])
        self.assertEqual({name for page in pages.values() for name in re.findall(r'Also written as: kapacitor (\S+)', page)}, CLASSIC_COMMANDS)
        self.assertEqual(run_program('kapacitor-ctl --version').stdout, run_program('kapacitor-ctl version').stdout)

    def test_a_command_is_shown_by_one_name_however_it_was_typed(self):
        for typed, name in (('alerts', 'alert'), ('alerts ack', 'alert ack'), ('top', 'task top'), ('token revoke', 'token delete'),
                            ('dead-letters', 'dead-letter'), ('rule', 'task')):
            self.assertEqual(run_program(f'kapacitor help {typed}').stdout, run_program(f'kapacitor help {name}').stdout)
        self.assertIn('Usage: kapacitor task explain TASK-ID', run_program('kapacitor explain').stderr)
        self.assertIn('did you mean task versions?', run_program('kapacitor versoins').stderr)

    def test_a_mistake_takes_two_lines(self):
        for line, code, said in (('kapacitor alrts list', 1, 'did you mean alert?'), ('kapacitor ack x', 1, 'did you mean alert ack?'),
                                 ('kapacitor task lst', 1, 'did you mean task list?'), ('kapacitor silence ad', 2, 'silence add?'),
                                 ('kapacitor alert ack', 2, 'Usage: kapacitor alert ack ALERT...'), ('kapacitor', 1, 'kapacitor help'),
                                 ('kapacitor apply -plna x', 2, 'did you mean -plan?'), ('kapacitor backup', 3, 'backup FILE'),
                                 ('kapacitor token extend ci 365d', 2, 'NAME and no further argument'),
                                 ('kapacitor-ctl member', 1, 'list|add|remove'), ('kapacitor-ctl status -jsn', 1, '-json?')):
            done = run_program(line)
            self.assertEqual((done.returncode, done.stdout, len(done.stderr.splitlines())), (code, '', 2), line)
            self.assertIn(said, done.stderr)


class WithServer(unittest.TestCase):
    def setUp(self):
        self.a = self.start_server()
        self.run_client('apply', self.write_files({'tasks/disk_full.tick': make_rule('storage'),
                                                   'handlers/h.json': {'topic': 'storage', 'id': 'file', **LOG}}))

    def start_server(self):
        cluster = Cluster(BUILD, ('serverA',))
        self.addCleanup(cluster.__exit__, None, None, None)
        return cluster.start().members[0]

    def run_client(self, *args, code=0):
        got, text = self.a.client('kapacitor', *map(str, args), check=False)
        self.assertEqual(got, code, (args, text))
        return text

    def write_files(self, files):
        root = pathlib.Path(tempfile.mkdtemp(dir=self.a.folder))
        for name, text in files.items():
            (root / name).parent.mkdir(exist_ok=True)
            (root / name).write_text(text if isinstance(text, str) else json.dumps(text))
        return root

    def list_alerts(self, state):
        return sorted(f'{e["topic"]}/{e["id"]}' for e in self.a.get(f'/alerts/events?state={state}')['events'])


class Spellings(WithServer):
    def test_all_spellings_print_the_same(self):
        for first, *others in (('list topic-handlers -json', 'handler -json list', 'handlers list -json', 'list handlers -json'),
                               ('silence list', 'list silences'), ('deliveries', 'delivery list', 'deliveries list'),
                               ('show-topic-handler storage file', 'handler show storage/file', 'show handler storage file'),
                               ('list replays', 'replay list')):
            expected = self.run_client(*first.split())
            for other in others:
                self.assertEqual(self.run_client(*other.split()), expected, other)
        self.assertEqual(self.run_client('member', 'list'), self.a.client('kapacitor-ctl', 'member', 'list')[1])
        self.assertIn('health', json.loads(self.a.client('kapacitor', 'status', '-json', check=False)[1]))
        self.run_client('task', 'define', '-tick', self.write_files({'a.tick': make_rule('t')}) / 'a.tick', 'topic')
        self.assertIn('ID: topic', self.run_client('show', 'topic'))
        self.assertEqual(self.run_client('task', 'remove', 'topic') + self.run_client('handler', 'delete', 'storage/file'), '')
        self.assertEqual(self.a.get('/alerts/topics/storage/handlers')['handlers'], [])

    def test_names_are_corrected_and_completed(self):
        self.run_client('silence', 'add', '-id', 'deploy', 'host=x', '1h')
        for line, code, meant in (('show disk_ful', 3, 'disk_full'), ('task delete disk_ful', 0, 'disk_full'),
                                  ('topic show storge', 3, 'storage'), ('handler show storage fille', 3, 'file'),
                                  ('alert route storge', 3, 'storage'), ('handler show storage/fille', 3, 'file'),
                                  ('silence delete deplyo', 3, 'deploy'), ('record stream -duration 1s -task disk_ful', 3, 'disk_full')):
            self.assertIn(f'Did you mean "{meant}"?', self.run_client(*line.split(), code=code))
        self.a.write('disk,host=db1 v=99')
        wait_for('the alert is open', lambda: self.list_alerts('unacknowledged'))
        env = {**os.environ, 'PATH': f'{BUILD}/cmd:{os.environ["PATH"]}', 'KAPACITOR_URL': self.a.url}
        for line, offered in (('kapacitor alerts ack -by ann sto', 'storage/db1:/disk'), ('kapacitor handler show storage f', 'file'),
                              ('kapacitor-ctl mem', 'member'), ('kapacitor-ctl task placement d', 'disk_full')):
            program = line.split()[0]
            script = f'. <({program} completion bash); COMP_WORDS=({line}); COMP_CWORD={line.count(" ")}; _{program}; echo ${{COMPREPLY[@]}}'
            self.assertEqual(subprocess.check_output(['bash', '-c', script], env=env, text=True, timeout=60), offered + '\n')

    def test_a_mistake_says_what_to_write(self):
        self.a.write('disk,host=db1 v=99')
        wait_for('the alert is open', lambda: self.list_alerts('unacknowledged'))
        handler = self.write_files({'h.json': {'topic': 'storage', 'id': 'h', 'match': '"team" = db', **LOG}}) / 'h.json'
        for line, code, said in (('alert retire -for 10 db1', 3, 'with a unit, such as "10m"'), ('alert ack db1:/disk', 3, 'add -by NAME'),
                                 ('alert list level=critcal', 3, 'or critical, not "critcal"'), ('task define a a.tick', 2, 'Put -tick'),
                                 (f'handler define {handler}', 3, '"team" == \'db\''), ('member remove SERVERA', 3, 'is alone')):
            self.assertIn(said, self.run_client(*line.split(), code=code))
        self.assertNotIn('the level is', self.run_client('alert', 'list', 'level=Info', 'level=w*'))

    def test_control_characters_are_escaped_only_on_a_terminal(self):
        text = 'a\x1b[2J\x07\x9b\N{DEGREE SIGN}b'
        self.a.post('/tasks', {'id': 'odd', 'script': make_rule('t') + f".message('{text}')"})
        self.assertIn(text, self.run_client('show', 'odd'))
        for args in ('show', 'odd'), (text,):
            master, slave = pty.openpty()
            self.addCleanup(os.close, master)
            self.addCleanup(os.close, slave)
            subprocess.run([BUILD / 'cmd/kapacitor', '-url', self.a.url, *args], stdout=slave, stderr=slave, timeout=60)
            os.write(slave, b'END')
            shown = b''
            while not shown.endswith(b'END'):
                shown += os.read(master, 65536)
            self.assertIn('a\\x1b[2J\\x07\\x9b\N{DEGREE SIGN}b', shown.decode())


class Alerts(WithServer):
    def test_an_alert_is_named_by_its_id_unless_two_topics_have_it(self):
        self.a.write('disk,host=db1 v=99')
        wait_for('the alert is open', lambda: self.list_alerts('unacknowledged'))
        self.run_client('alert', 'ack', '-by', 'ann', 'db1:/disk')
        wait_for('it is acknowledged', lambda: self.list_alerts('acknowledged') == ['storage/db1:/disk'])
        self.assertIn('CRITICAL since', self.run_client('alert', 'why', 'db1:/disk'))
        self.assertIn('did you mean "db1:/disk"', self.run_client('alert', 'end', 'db1:disk', code=2))
        self.run_client('apply', self.write_files({f'tasks/{topic}.tick': make_rule(topic, 'mem') for topic in ('one', 'two')}))
        self.a.write('mem,host=db2 v=99')
        wait_for('both are open', lambda: {'one/db2:/mem', 'two/db2:/mem'} <= set(self.list_alerts('unacknowledged')))
        self.assertRegex(self.run_client('alert', 'end', 'db2:/mem', code=2), r'write \w+/db2:/mem or \w+/db2:/mem')

    def test_what_is_printed_reads_as_people_write_it(self):
        self.a.write('disk,host=db-06 v=93.45031\ndisk,host=web7 v=1')
        wait_for('the alert is open', lambda: self.list_alerts('unacknowledged'))
        self.assertRegex(self.run_client('alert', 'list'), r'v is 93\.45\b')
        wait_for('the report has a time', lambda: re.search(r'\d\d:\d\d -0500', self.run_client('alert', 'report', '-zone', 'America/Bogota')))
        self.run_client('silence', 'add', 'host=db-0?', 'team!=shop', '1h')
        self.assertIn(' host=db-0? team!=shop ', self.run_client('silence', 'list'))
        self.assertEqual([s['terms'] for s in self.a.get('/alerts/silences?limit=9&filter=host%3Ddb-0')['silences']], [['host=db-0?', 'team!=shop']])
        self.assertIn('Retired host=web7: 0 open alerts, 1 series in disk_full', self.run_client('alert', 'retire', 'web7'))

    def test_a_partly_acknowledged_incident_says_so(self):
        self.run_client('apply', self.write_files({
            'people/ann.json': {'contacts': [LOG]}, 'schedules/ops.json': {'rotations': [{'people': ['ann']}]},
            'handlers/h.json': {'topic': 'alertmanager', 'id': 'page', 'kind': 'oncall', 'options': {'schedule': 'ops'}}}))
        self.a.request('POST', '/api/v2/alerts', [{'labels': {'alertname': name, 'host': 'db1'}} for name in ('Load', 'Swap', 'Ping')])
        incident = wait_for('one incident', lambda: [i['id'] for i in self.a.get('/alerts/incidents')['incidents'] if i['open'] == 3])[0]
        self.assertRegex(self.run_client('incident', 'list'), f'{incident} .* unacknowledged ')
        self.assertEqual(self.run_client('alerts', 'incidents'), self.run_client('incident', 'list'))
        self.assertEqual(len(self.run_client('incident', 'show', incident).splitlines()), 4)
        self.assertIn('mean "alertmanager/Load{host=', self.run_client('alert', 'why', 'alertmanager/Load', code=3))
        self.run_client('alert', 'ack', '-by', 'ann', 'Load{host="db1"}')
        wait_for('the report counts it', lambda: 'ann (1 of 3)' in self.run_client('alert', 'report'))
        self.assertIn('1 of 3 acknowledged', self.run_client('incident', 'list'))
        self.run_client('incident', 'ack', '-by', 'ann', incident)
        wait_for('all are acknowledged', lambda: len(self.list_alerts('acknowledged')) == 3)
        self.assertNotIn(' of 3', self.run_client('alert', 'report'))
        self.a.request('POST', '/api/v2/alerts', [{'labels': {'alertname': name, 'host': 'db1', 'device': 'b'}} for name in ('Late', 'Swap')])
        wait_for('an alert of the same rule is covered', lambda: len(self.list_alerts('acknowledged')) == 4)
        self.assertEqual(['Late' in name for name in self.list_alerts('unacknowledged') if name.startswith('alertmanager/')], [True])
        self.run_client('alert', 'unack', incident)
        wait_for('none is acknowledged', lambda: not self.list_alerts('acknowledged'))


class Definitions(WithServer):
    def configure(self, path, change):
        status, text = self.a.request('POST', f'/kapacitor/v1/config/{path}', change)
        self.assertEqual(status, 204, text)

    def test_definitions_that_notify_nobody_get_a_warning(self):
        def plan(files):
            return self.run_client('apply', '-plan', self.write_files(files))
        self.configure('smtp/', {'set': {'enabled': True, 'from': 'k@example.org'}})
        self.configure('ntfy/', {'set': {'enabled': True, 'url': self.a.url}})
        handler = {'topic': 'storage', 'id': 'new', **LOG}
        for change, said in (({'topic': 'stroage'}, 'did you mean "storage"'), ({'kind': 'ntfy', 'options': {}}, '"topic" is empty'),
                             ({'match': '"severity" == \'critical\''}, 'write level() == CRITICAL')):
            self.assertIn(said, plan({'handlers/h.json': handler | change}))
        self.assertNotIn('warning', plan({f'handlers/{topic}.json': handler | {'topic': topic} for topic in ('storage2', 'later')}))
        on_call = {'people/ann.json': {'contacts': [{'kind': 'smtp', 'options': {'to': ['']}}]},
                   'schedules/ops.json': {'rotations': [{'people': ['ann']}]}}
        self.assertRegex(self.run_client('apply', self.write_files(on_call)), '"to" is empty.*\n.*no handler .* schedule ops')
        self.assertIn('person ann: warning: smtp: "to" is empty', self.run_client('oncall', 'check'))
        self.configure('smtp/', {'set': {'to': ['ops@example.org']}})
        self.a.post('/alerts/topics/storage/handlers', {'id': 'page', 'kind': 'oncall', 'options': {'schedule': 'ops'}})
        self.assertNotIn('warning', plan(on_call))

    def test_a_new_server_notifies_through_exported_services(self):
        sink = Sink()
        self.addCleanup(sink.close)
        self.configure('slack', {'add': {'workspace': 'chat', 'enabled': True, 'default': False, 'url': sink.url}})
        self.configure('httppost', {'add': {'endpoint': 'hook', 'url': sink.url, 'headers': {'X-Key': 'sesame'}}})
        self.configure('smtp/', {'set': {'enabled': True, 'port': 2525, 'from': 'k@example.org', 'to': ['a@example.org'], 'password': 'sesame'}})
        mail = self.a.get('/config/smtp/')['options']
        self.a.post('/alerts/topics/storage/handlers', {'id': 'chat', 'kind': 'slack', 'options': {'workspace': 'chat'}})
        site, keys = self.a.folder / 'site', self.a.folder / 'keys'
        self.assertRegex(self.run_client('export', site), 'add -services .*slack@chat')
        self.assertFalse((site / 'config').exists())
        export = 'export', '-force', '-services', '-secret-files', keys, site
        hidden = {'CONFIG_SLACK_CHAT_URL': sink.url, 'CONFIG_HTTPPOST_HOOK_HEADERS_X_KEY': 'sesame', 'CONFIG_SMTP_PASSWORD': 'sesame'}
        self.assertEqual(set(re.findall(f'put it into {keys}/(.*)', self.run_client(*export))), set(hidden))
        files = {path: path.read_text() for path in site.glob('config/*')}
        self.assertNotRegex(''.join(files.values()), 'sesame|xxxxx')
        for name, secret in hidden.items():
            (keys / name).write_text(secret)
        self.assertNotIn('warning', self.run_client(*export))
        self.assertEqual({path: path.read_text() for path in site.glob('config/*')}, files)
        self.assertNotIn('slack', self.run_client('apply', site))
        self.a = self.start_server()
        self.run_client('apply', site)
        self.assertEqual(self.a.get('/config/smtp/')['options'], mail)
        self.assertIn('X-Key', self.a.get('/config/httppost/hook')['options']['headers'])
        self.a.write('disk,host=db1 v=99')
        wait_for('the chat is notified', sink.all)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + [a for a in sys.argv[1:] if not pathlib.Path(a).is_dir()], verbosity=2)
