#!/usr/bin/env python3
"""A change of a handler, a person or a schedule is not undone unnoticed, whether by another user or by a file.

usage: test_lost_edits.py DEBUG_BUILD [RELEASE_BUILD] [unittest arguments]
"""
import concurrent.futures
import json
import pathlib
import signal
import sys
import tempfile
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
API = '/kapacitor/v1'
FILES = {
    'people/ann.yaml': 'contacts:\n- {kind: smtp, options: {to: [ann@example.org]}}\n- {kind: ntfy, options: {topic: first-secret}}\n',
    'schedules/db.yaml': 'rotations: [{people: [ann]}]\n',
    'handlers/ops.yaml': '{topic: ops, id: page, kind: oncall, repeat: 4h, options: {schedule: db}}\n',
    'heartbeats/backup.yaml': '{interval: 25h, topic: "schedule:db"}\n',
}
SOURCES = {'handlers': {'ops/page': 'handlers/ops.yaml'}, 'heartbeats': {'backup': 'heartbeats/backup.yaml'},
           'people': {'ann': 'people/ann.yaml'}, 'schedules': {'db': 'schedules/db.yaml'}}
NO_SOURCES = {'handlers': {}, 'heartbeats': {}, 'people': {}, 'schedules': {}}


def write_files(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    return folder


class Edits(unittest.TestCase):
    def setUp(self):
        self.folder = write_files(pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())), FILES)

    def start(self, names=('server',)):
        self.cluster = self.enterContext(Cluster(BUILD, names)).start()
        self.server = self.cluster.members[0]

    def run_client(self, *args):
        return self.server.client('kapacitor', *args)[1]

    def get_version(self, name):
        return self.server.get(f'/definitions/versions/{name}')['version']

    def test_a_change_that_is_based_on_an_old_version_is_refused(self):
        self.start()
        self.run_client('apply', self.folder)
        handler = '/alerts/topics/ops/handlers/page'
        changes = [
            ('handlers/ops/page', 'PATCH', handler, handler, lambda n: [{'op': 'add', 'path': '/repeat', 'value': f'{n}h'}]),
            ('handlers/ops/page', 'PUT', handler, handler, lambda n: {'id': 'page', 'kind': 'oncall', 'repeat': f'{n}m', 'options': {'schedule': 'db'}}),
            ('schedules/db', 'POST', '/oncall/schedules', '/oncall/schedules/db', lambda n: {'ID': 'db', 'rotations': [{'people': 'ann'}], 'repeat': f'{n}h'}),
            ('people/ann', 'POST', '/oncall/people', '/oncall/people/ann', lambda n: {'person': 'ann', 'contacts': [{'kind': 'smtp', 'after': f'{n}m'}]})]
        for name, method, path, item, make_body in changes:
            with self.subTest(name=name, method=method):
                old = self.get_version(name)
                with concurrent.futures.ThreadPoolExecutor(8) as pool:
                    statuses = list(pool.map(lambda n: self.server.request(method, f'{API}{path}?if-version={old}', make_body(n))[0], range(11, 19)))
                self.assertEqual(sorted(statuses), [200] + [409] * 7)
                winner = self.server.get(item)
                self.assertEqual(self.server.request('DELETE', f'{API}{item}?force=true&if-version={old}')[0], 409)
                self.assertEqual(self.server.request(method, f'{API}{path}?if-version=none', make_body(9))[0], 409)
                for invalid in '', '7', 'x' * 16, old + '0':
                    self.assertEqual(self.server.request(method, f'{API}{path}?if-version={invalid}', make_body(9))[0], 400)
                self.assertEqual(self.server.get(item), winner)
                self.assertEqual(self.server.request(method, API + path, make_body(9))[0], 200, 'without a version, the last writer wins')
        renamed = {'id': 'other', 'kind': 'oncall', 'options': {'schedule': 'db'}}
        self.assertEqual(self.server.request('PUT', f'{API}{handler}?if-version={"0" * 16}', renamed)[0], 409)
        self.assertEqual(self.get_version('handlers/ops/other'), 'none')
        version = self.get_version('schedules/db')
        self.assertEqual(self.server.request('DELETE', f'{API}/oncall/schedules/db?if-version={version}')[0], 204)
        status, text = self.server.request('POST', f'{API}/oncall/schedules?if-version={version}', changes[2][4](1))
        self.assertEqual((status, json.loads(text)['error']), (409, 'schedule/db was deleted meanwhile'))
        self.server.post('/oncall/schedules?if-version=none', changes[2][4](1))

    def test_a_heartbeat_is_changed_only_from_its_present_version(self):
        self.start()
        self.run_client('apply', self.folder)
        path = f'{API}/alerts/heartbeats/backup?if-version={self.get_version("heartbeats/backup")}'
        self.assertEqual([self.server.request('PUT', path, {'interval': interval, 'topic': 'ops'})[0] for interval in ('1h', '2h')], [200, 409])
        self.assertEqual(self.server.request('DELETE', path)[0], 409)
        self.assertEqual(self.server.get('/alerts/heartbeats/backup')['interval'], '1h')

    def test_all_members_know_the_files_until_a_definition_is_deleted(self):
        self.start(('serverA', 'serverB'))
        self.cluster.join()
        other = self.cluster.members[1]
        self.run_client('apply', '-plan', self.folder)
        self.assertEqual(self.server.get('/definitions/files'), NO_SOURCES)
        self.run_client('apply', self.folder)
        wait_for('the other member has them', lambda: other.get('/definitions/files') == SOURCES)
        self.assertEqual(other.get('/definitions/versions/people/ann'), {'version': self.get_version('people/ann'), 'file': 'people/ann.yaml'})
        self.assertNotIn('_src', self.run_client('audit') + json.dumps(self.server.get('/users')))

        schedule = {'id': 'db', 'rotations': [{'people': 'ann'}], 'repeat': '1h'}
        self.server.post('/oncall/schedules', schedule)
        self.server.stop()
        self.server.start()
        self.assertEqual(self.server.get('/definitions/files'), SOURCES)
        self.run_client('oncall', 'delete', 'schedule', 'db')
        self.server.post('/oncall/schedules', schedule)
        self.assertEqual(self.server.request('PATCH', API + '/definitions/files', {'people': {'ann': '', 'nobody': 'x.yaml'}})[0], 204)
        self.assertEqual(self.server.get('/definitions/files'), SOURCES | {'people': {}, 'schedules': {}})
        for invalid in [], {'tasks': {}}, {'people': []}, {'people': {'ann': 1}}, {'people': {'ann': 'x' * 513}}, {'people': {f'p{i}': '' for i in range(1001)}}:
            self.assertEqual(self.server.request('PATCH', API + '/definitions/files', invalid)[0], 400)

    def test_the_load_directory_is_a_source_too(self):
        cluster = self.enterContext(Cluster(BUILD, ('server',)))
        server = cluster.members[0]
        server.config.write_text(server.config.read_text().replace('[load]\n  enabled = false', f'[load]\n  enabled = true\n  dir = "{self.folder}"'))
        cluster.start()
        wait_for('the files are known', lambda: server.get('/definitions/files') == SOURCES)
        (self.folder / 'handlers/ops.yaml').rename(self.folder / 'handlers/paging.yaml')
        server.process.send_signal(signal.SIGHUP)
        wait_for('the new name', lambda: server.get('/definitions/files')['handlers'] == {'ops/page': 'handlers/paging.yaml'})

    def test_the_plan_shows_what_a_file_would_undo_but_no_secrets(self):
        self.start()
        self.run_client('apply', self.folder)
        contacts = [{'kind': 'smtp', 'options': {'to': ['new@example.org']}}, {'kind': 'ntfy', 'options': {'topic': 'second-secret'}},
                    {'kind': 'post', 'options': {'url': 'https://hooks.example.org/third-secret?key=fourth-secret'}}]
        self.server.post('/oncall/people', {'id': 'ann', 'names': ['Ann Miller'], 'contacts': contacts})
        self.server.post('/oncall/schedules', {'id': 'db', 'rotations': [{'people': ['ann']}], 'repeat': '30m'})
        plan = self.run_client('apply', '-plan', '-overwrite', self.folder)
        self.assertRegex(plan, r'~ person ann\n +contact 1: .*new@example.org.* -> .*ann@example.org.*\n'
                               r' +contact 2: .*\(secret\).* -> .*\(new secret\).*\n +contact 3: .*post.* -> \(none\)\n +names: \["Ann Miller"\] -> \(none\)\n')
        self.assertRegex(plan, r'~ schedule db\n +repeat: "30m" -> \(none\)\n')
        self.assertNotIn('-secret', plan)
        write_files(self.folder, {'address': 'fifth-secret@example.org', 'people/ann.yaml': 'contacts: [{kind: smtp, options: {to: [{secret-file: %s}]}}]'
                                  % (self.folder / 'address')})
        plan = self.run_client('apply', '-plan', '-overwrite', self.folder)
        self.assertIn('contact 1: (secret)\n', plan)
        self.assertNotIn('example.org', plan)

    def test_deleting_a_schedule_that_is_in_use_warns(self):
        self.start()
        self.run_client('apply', write_files(self.folder, {'schedules/web.yaml': '{rotations: [{people: [ann]}], steps: [{notify: {schedule: db}}]}'}))
        self.server.post('/tasks', {'id': 'cpu', 'status': 'enabled', 'script': 'dbrp "d"."r"\nstream|from()|alert().crit(lambda: TRUE).onCall(\'db\')'})
        wait_for('the task runs', self.server.running)
        warning = self.run_client('oncall', 'delete', 'schedule', 'db')
        for user in 'Warning: nobody is notified in place of db', 'handler page of topic ops', 'main:cpu:', 'schedule web', 'heartbeat backup':
            self.assertIn(user, warning)
        self.assertEqual(self.run_client('oncall', 'delete', 'schedule', 'web'), '')

    def test_an_exported_repetition_is_a_duration(self):
        self.start()
        self.run_client('apply', self.folder)
        self.run_client('export', self.folder / 'out')
        self.assertIn("repeat: '4h'", (self.folder / 'out/handlers/page@ops.yaml').read_text())
        self.assertIn('0 added, 0 changed', self.run_client('apply', self.folder / 'out'))


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + [a for a in sys.argv[1:] if not pathlib.Path(a).is_dir()], verbosity=2)
