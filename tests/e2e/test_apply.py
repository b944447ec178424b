#!/usr/bin/env python3
"""`kapacitor apply`, `apply -plan` and `export`: a directory of definitions against real members.

usage: test_apply.py DEBUG_BUILD [RELEASE_BUILD]
"""
import filecmp
import http.server
import json
import pathlib
import subprocess
import sys
import tempfile
import threading
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import SEED, Cluster, make_random, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
CPU = '''dbrp "telegraf"."autogen"

stream
    |from()
        .measurement('cpu')
    |alert()
        .crit(lambda: "v" > 10)
        .topic('cpu')
'''
TEMPLATE = '''var limit float

var width = 10s

stream
    |from()
        .measurement('mem')
    |window()
        .period(width)
        .every(width)
    |mean('v')
    |alert()
        .crit(lambda: "mean" > limit)
        .topic('mem')
'''
FILES = {
    'tasks/cpu.tick': CPU,
    'tasks/mem.yaml': 'template-id: limits\ndbrps:\n- \'"telegraf"."autogen"\'\nvars:\n  limit: {type: float, value: 1.5}\n'
                      '  width: {type: duration, value: 20s}\n',
    'tasks/off.YAML': 'status: disabled\ntype: stream\ndbrps: [{db: telegraf, rp: autogen}]\nscript: |\n'
                      '  stream\n      |from()\n      |log()\n',
    'templates/limits.tick': TEMPLATE,
    'handlers/log.yaml': 'topic: cpu\nid: log\nkind: log\noptions:\n  path: /tmp/cpu.log\n',
    'handlers/onward.json': '{"topic": "mem", "id": "onward", "kind": "publish", "match": "changed() == TRUE",'
                            ' "options": {"topics": ["cpu"]}}',
}


class Directories(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory(prefix='kapacitor-apply-')
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)
        self.dir = self.folder / 'wanted'
        for name, text in FILES.items():
            self.write(name, text)
        self.cluster = Cluster(BUILD, ('serverA', 'serverB'))
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.cluster.start()
        self.cluster.join()
        self.a, self.b = self.cluster.members

    def write(self, name, text):
        path = self.dir / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)

    def client(self, *args, code=0):
        done = subprocess.run([BUILD / 'cmd/kapacitor', '-url', self.a.url, *map(str, args)], capture_output=True, text=True,
                              timeout=60)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done

    def test_a_directory_is_planned_applied_changed_pruned_and_exported(self):
        plan = self.client('apply', '-plan', self.dir).stdout
        self.assertEqual(plan.splitlines()[-1], '6 to be added, 0 to be changed, 0 to be removed, 0 unchanged, 0 failed')
        self.assertEqual(self.a.get('/tasks')['tasks'], [], 'a plan changes nothing')

        self.client('apply', self.dir)
        wait_for('the other member to have all', lambda: len(self.b.get('/tasks')['tasks']) == 3)
        tasks = {t['id']: t for t in self.a.get('/tasks')['tasks']}
        self.assertEqual({k: t['status'] for k, t in tasks.items()}, {'cpu': 'enabled', 'mem': 'enabled', 'off': 'disabled'})
        self.assertEqual(tasks['mem']['vars']['width']['value'], 20 * 10**9)
        again = self.client('apply', self.dir).stdout
        self.assertEqual(again, '0 added, 0 changed, 0 removed, 6 unchanged, 0 failed\n')

        exported, second = self.folder / 'one', self.folder / 'two'
        self.client('export', exported)
        self.assertEqual(self.client('apply', '-plan', exported).stdout.splitlines()[-1],
                         '0 to be added, 0 to be changed, 0 to be removed, 6 unchanged, 0 failed')
        self.client('export', exported, code=3)
        self.client('export', second)
        for folder in ('tasks', 'templates', 'handlers'):
            names = sorted(p.name for p in (exported / folder).iterdir())
            self.assertEqual(filecmp.cmpfiles(exported / folder, second / folder, names, shallow=False), (names, [], []))

        self.write('tasks/cpu.tick', CPU.replace('> 10', '> 20'))
        (self.dir / 'tasks/off.YAML').unlink()
        plan = self.client('apply', self.dir, '-plan').stdout
        self.assertIn('~ task cpu\n      script:\n', plan)
        self.assertIn('        -         .crit(lambda: "v" > 10)\n        +         .crit(lambda: "v" > 20)\n', plan)
        self.assertIn('? task off: is not in the directory and stays\n', plan)
        pruned = self.client('apply', '-prune', self.dir).stdout
        self.assertEqual(pruned.splitlines()[-1], '0 added, 1 changed, 1 removed, 4 unchanged, 0 failed')
        self.assertEqual({t['id'] for t in self.a.get('/tasks')['tasks']}, {'cpu', 'mem'})
        self.assertIn('> 20', self.a.get('/tasks/cpu')['script'])
        self.assertTrue(self.a.get('/tasks/cpu')['executing'])

        # the same layout is what an empty server applies
        for task in ('cpu', 'mem'):
            self.client('delete', 'tasks', task)
        self.client('delete', 'templates', 'limits')
        self.assertEqual(self.client('apply', exported).stdout.splitlines()[-1],
                         '4 added, 0 changed, 0 removed, 2 unchanged, 0 failed')

    def test_files_are_read_as_they_were_saved(self):
        """Scripts, templates, task files with vars, and handlers as YAML and JSON."""
        self.client('apply', self.dir)
        for encoding, end in (('utf-8-sig', '\n'), ('utf-16', '\n'), ('utf-16-be', '\n'), ('utf-32', '\r\n'), ('utf-8', '\r\n'), ('utf-8', '\r')):
            for name, text in FILES.items():
                mark = '\ufeff' if encoding == 'utf-16-be' else ''
                (self.dir / name).write_bytes((mark + text.replace('\n', end)).encode(encoding))
            with self.subTest(encoding, end=end):
                self.assertEqual(self.client('apply', '-plan', self.dir).stdout.splitlines()[-1],
                                 '0 to be added, 0 to be changed, 0 to be removed, 6 unchanged, 0 failed')
        for name, text in FILES.items():
            (self.dir / name).write_bytes(b'# K\xf6ln\n' + text.encode())
        refused = self.client('apply', '-plan', self.dir, code=3)
        self.assertEqual((refused.stdout + refused.stderr).count('line 1: the byte 0xf6 is not UTF-8'), len(FILES))

    def test_handlers_are_stored_before_the_tasks_whose_alerts_they_get(self):
        def list_kinds(lines):
            return [line.split()[1] for line in lines if line.split()[1:2] in (['task'], ['template'], ['handler'])]
        self.assertEqual(list_kinds(self.client('apply', self.dir).stdout.splitlines())[-1], 'handler')
        oldest_first = list_kinds(line for line in reversed(self.client('audit').stdout.splitlines()) if ' created by ' in line)
        self.assertEqual(oldest_first, sorted(oldest_first, key=['handler', 'template', 'task'].index))
        self.assertEqual((oldest_first[0], oldest_first[-1]), ('handler', 'task'))

    def test_what_did_not_change_keeps_its_state(self):
        script = CPU.replace('    |alert()', '    |window()\n        .periodCount(4)\n        .everyCount(4)\n    |sum(\'v\')\n'
                                            '    |httpOut(\'sum\')\n    |alert()').replace('"v"', '"sum"')
        self.write('tasks/cpu.tick', script)
        self.client('apply', self.dir)
        wait_for('both members to run it', lambda: all('cpu' in m.running() for m in (self.a, self.b)))
        lines = [f'cpu v={i} {i}' for i in range(1, 5)]
        for m in (self.a, self.b):
            m.write('\n'.join(lines[:2]), db='telegraf')
        self.write('tasks/cpu.tick', script.replace('> 10', '> 20'))
        self.assertIn('0 added, 1 changed', self.client('apply', self.dir).stdout)
        wait_for('the other member to have it', lambda: '> 20' in self.b.get('/tasks/cpu')['script'])
        for m in (self.a, self.b):
            wait_for('the task to run again', lambda m=m: 'cpu' in m.running())
            m.write('\n'.join(lines[2:]), db='telegraf')
            series = wait_for('the sum of the window', lambda m=m: m.get('/tasks/cpu/sum').get('series'))
            self.assertEqual(series[0]['values'][0][1], 10)

    def test_one_broken_file_does_not_stop_the_others(self):
        self.write('tasks/bad.tick', 'dbrp "telegraf"."autogen"\nstream|frm()\n')
        self.write('tasks/nowhere.tick', 'stream|from()|log()\n')
        self.write('tasks/twice.tick', CPU)
        self.write('tasks/twice.yaml', FILES['tasks/off.YAML'])
        self.write('handlers/odd.yaml', 'topic: cpu\nid: odd\nkind: slak\n')
        for args in (('-plan',), ()):
            done = self.client('apply', *args, self.dir, code=3)
            self.assertRegex(done.stdout, r'7 (to be )?added, 0 (to be )?changed, 0 (to be )?removed, 0 unchanged, \d failed')
            self.assertIn('bad.tick: line 2 char 8: no method or property "frm"', done.stderr)
            self.assertIn('      did you mean |from(..)?\n', done.stderr)
            self.assertIn('nowhere.tick: the script names no database', done.stderr)
            self.assertIn('twice.yaml: another file defines the same task', done.stderr)
        self.assertIn('odd', done.stderr)
        pruned = self.client('apply', '-prune', self.dir, code=3)
        self.assertIn(', 0 removed, 7 unchanged', pruned.stdout)
        self.assertEqual(len(self.a.get('/tasks')['tasks']), 4)

    def test_a_plan_counts_no_failed_file_as_added(self):
        self.write('people/ann.yaml', 'contacts: [{kind: twilio, options: {to: nobody}}]\n')
        self.write('schedules/db.yaml', 'rotations: [{people: ann}]\nzone: Mars/Olympus\n')
        self.write('heartbeats/job.yaml', 'interval: soon\ntopic: cpu\n')
        self.write('inhibitions/down.yaml', 'source: [alertname=Down]\ntarget: [\'host=~"("\']\n')
        planned, applied = (self.client('apply', *args, self.dir, code=3).stdout for args in (['-plan'], []))
        self.assertIn('6 added, 0 changed, 0 removed, 0 unchanged, 4 failed', applied)
        self.assertEqual(planned.replace('to be ', ''), applied)

    def test_export_from_a_server_that_lists_no_templates(self):
        """Kapacitor 1.5 and 1.6 know the template of a task only when that task is asked for."""
        member = self.a

        class Old(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                status, body = member.request('GET', self.path)
                if '/tasks?' in self.path and 'template-id' in self.path:
                    status, body = 400, '{"error": "unsupported field \\"template-id\\""}'
                self.send_response(status)
                self.end_headers()
                self.wfile.write(body.encode())

            def log_message(self, *args):
                pass

        server = http.server.ThreadingHTTPServer(('127.0.0.1', 0), Old)
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.client('apply', self.dir)
        done = subprocess.run([BUILD / 'cmd/kapacitor', '-url', f'http://127.0.0.1:{server.server_port}', 'export',
                               self.folder / 'old'], capture_output=True, text=True)
        self.assertEqual((done.returncode, done.stderr), (0, ''))
        self.assertIn("template-id: 'limits'", (self.folder / 'old/tasks/mem.yaml').read_text())


class Kinds(unittest.TestCase):
    """The client cannot ask the server's registry for its kinds, so it has a list of its own."""
    EXAMPLES = {'templates': ('limits.tick', TEMPLATE), 'tasks': ('cpu.tick', CPU), 'handlers': ('log.yaml', FILES['handlers/log.yaml']),
                'people': ('ann.yaml', 'contacts: [{kind: log, options: {path: /dev/null}}]\n'),
                'inhibitions': ('down.yaml', 'source: [alertname=Down]\ntarget: [severity=warning]\n'),
                'heartbeats': ('job.yaml', 'interval: 1h\ntopic: cpu\n'),
                'rules': ('up.yml', 'groups: [{name: g, rules: [{alert: Down, expr: up == 0}]}]\n'),
                'silences': ('backup.yaml', 'topic: cpu\nwindows: sun 02:00-04:00\n'),
                'schedules': ('db.yaml', 'rotations: [{people: ann}]\n')}

    def test_each_folder_of_the_load_directory_is_exported_and_pruned(self):
        with Cluster(BUILD, ('single',)) as cluster:
            server, = cluster.members
            load, memory = cluster.folder / 'load', server.folder / 'data/load.json'
            for folder, (name, text) in self.EXAMPLES.items():
                (load / folder).mkdir(parents=True)
                (load / folder / name).write_text(text)
            server.config.write_text(server.config.read_text().replace('[load]\n  enabled = false', f'[load]\n  enabled = true\n  dir = "{load}"'))
            cluster.start()
            wait_for('the directory is loaded', memory.exists)
            registered = sorted(json.loads(memory.read_text()))  # It has each folder of the registry, also an empty one.
            # What a task's first alerts need exists before the task does.
            created = [line.split()[1] for line in reversed(server.client('kapacitor', 'audit')[1].splitlines()) if ' created by ' in line]
            self.assertEqual(created, ['silence', 'inhibition', 'on-call', 'on-call', 'handler', 'template', 'task', 'task', 'heartbeat'])

            exported = cluster.folder / 'exported'
            server.client('kapacitor', 'export', str(exported))
            files = list(exported.glob('*/*'))
            self.assertEqual(sorted(path.parent.name for path in files), registered)
            for path in files:
                path.unlink()
            self.assertIn(f', {len(registered)} removed', server.client('kapacitor', 'apply', '-prune', str(exported))[1])
            self.assertRegex(server.client('kapacitor', 'export', str(exported))[1], '^0 definitions')


class Texts(unittest.TestCase):
    """Definitions with texts that mean something to files, shells and languages: what one server exports another one has when it is
    applied there. KAP_SEED repeats a run."""
    NASTY = ('', ' ', 'yes', 'null', '~', '0100', '0x1f', '1_000', '1e3', '2020-01-01', 'a: b', '- a', '# a', 'a #b', "it's", '"', '\\', 'a\\',
             "'" * 3, '{{ .ID }}', '{a', '[a', '&a', '*a', '!a', '|', '>', '%', '@a', '`', ' a', 'a ', 'a\n', '\na', 'a\n\nb', '\ta', 'a\tb', 'ä',
             '日本', '🔥', '\u00a0', '\u2028', '\ufeff', '\x7f', '\x85', '<b>', '$HOME', 'a,b=c d', '/', '//a', '...', '---', '=~')

    def setUp(self):
        self.random = make_random()
        self.said = f'repeat with KAP_SEED={SEED}'
        folder = tempfile.TemporaryDirectory(prefix='kapacitor-texts-')
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)
        self.cluster = Cluster(BUILD, ('serverA', 'serverB'))       # not joined
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.cluster.start()
        self.a, self.b = self.cluster.members

    def text(self):
        return ''.join(self.random.choice(self.NASTY) for _ in range(self.random.randrange(1, 4)))

    def name(self, number):
        """As users may: letters of any language, digits, dots, dashes."""
        return self.random.choice(('', 'yes', 'null', '0100', '1e3', 'é', '日本', '-a', '.a', 'A_b')) + str(number)

    def quoted(self):
        """In a script, a byte order mark at the beginning of a line is that of a file which was appended to another one: it is left out."""
        return "'" + self.text().replace('\n\ufeff', '\n').replace('\\', '/').replace("'", "\\'") + "'"

    def script(self):
        comment = ' '.join(self.text().splitlines())
        return (f"var text = {self.quoted()}\nvar n = {self.random.randrange(-9, 9)}\n// {comment}\nstream\n    |from()\n"
                f"        .measurement(text)\n        .where(lambda: \"host\" == {self.quoted()})\n    |alert()\n        .id({self.quoted()})\n")

    def vars(self):
        values = {'text': {'type': 'string', 'value': self.text()}, 'n': {'type': 'int', 'value': self.random.randrange(-9, 9)}}
        return {key: value for key, value in values.items() if self.random.random() < 0.7}

    def define(self, number):
        dbrps, template = [{'db': self.text() or 'd', 'rp': self.text() or 'r'}], self.name(number)
        self.a.post('/templates', {'id': template, 'type': 'stream', 'script': self.script()})
        self.a.post('/tasks', {'id': self.name(number), 'type': 'stream', 'dbrps': dbrps, 'script': self.script()})
        self.a.post('/tasks', {'id': f'of.{number}', 'dbrps': dbrps, 'template-id': template, 'vars': self.vars()})
        self.a.post(f'/alerts/topics/topic{number}/handlers', {
            'id': f'handler{number}', 'kind': 'exec', 'match': f'"host" == {self.quoted()}',
            'options': {'prog': '/bin/true', 'args': [self.text(), self.text()]}})

    @staticmethod
    def all_of(member):
        fields = '&'.join(f'fields={f}' for f in ('script', 'vars', 'dbrps', 'template-id', 'type', 'status'))
        tasks = member.get(f'/tasks?{fields}&limit=-1')['tasks']
        templates = member.get('/templates?fields=script&fields=type&limit=-1')['templates']
        topics = member.get('/alerts/topics')['topics']
        handlers = [h for t in topics for h in member.get(f'/alerts/topics/{t["id"]}/handlers')['handlers']]
        return [[{k: v for k, v in one.items() if k != 'link'} for one in kind] for kind in (tasks, templates, handlers)]

    def test_what_is_exported_is_what_is_applied(self):
        for number in range(30):
            self.define(number)
        folder = self.folder / 'exported'
        self.a.client('kapacitor', 'export', str(folder))
        self.assertIn(' 0 to be changed, 0 to be removed, 120 unchanged, 0 failed',
                      self.a.client('kapacitor', 'apply', '-plan', str(folder))[1], self.said)
        self.b.client('kapacitor', 'apply', str(folder))
        for one, other in zip(self.all_of(self.a), self.all_of(self.b)):
            self.assertEqual(len(one), len(other), self.said)
            for before, after in zip(one, other):
                self.assertEqual(before, after, self.said)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1], verbosity=2)
