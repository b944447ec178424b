#!/usr/bin/env python3
"""A directory that can be kept in Git: references to secrets, recurring silences, and tasks that know their files.

usage: test_references.py DEBUG_BUILD [RELEASE_BUILD] [unittest arguments]
"""
import os
import pathlib
import shlex
import signal
import subprocess
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
SCRIPT = 'dbrp "d"."r"\nstream|from()|log()\n'
FILES = {
    'secrets/key': '\ufeffhush-file \r\n',
    'handlers/hook.yaml': 'topic: t\nid: hook\nkind: post\noptions:\n  url: {secret-env: HOOK}\n  headers: {X-Key: {secret-file: ../secrets/key}}\n',
    'people/ann.yaml': 'contacts: [{kind: ntfy, options: {topic: {secret-file: ../secrets/key}}}]\n',
    'templates/paged.tick': 'var key string\nstream|from()|alert().crit(lambda: FALSE).pagerDuty2().routingKey(key)\n',
    'tasks/paged.yaml': 'template-id: paged\ndbrps: [{db: d, rp: r}]\nvars: {key: {type: string, value: {secret-env: KEY}}}\n',
}


class Files(unittest.TestCase):
    def setUp(self):
        cluster = Cluster(BUILD, ('single',))
        self.addCleanup(cluster.__exit__, None, None, None)
        self.server, self.folder, self.dir = cluster.members[0], cluster.folder, cluster.folder / 'site'
        self.env = {'HOOK': self.server.url + '/hook?key=hush-url', 'KEY': "hush'$key"}

    def write(self, files):
        for name, text in files.items():
            (self.dir / name).parent.mkdir(parents=True, exist_ok=True)
            (self.dir / name).write_text(text)

    def run_client(self, *args, code=0, **env):
        done = subprocess.run([BUILD / 'cmd/kapacitor', '-url', self.server.url, *args], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, timeout=60, cwd=self.folder, env=os.environ | env)
        self.assertEqual(done.returncode, code, done.stdout)
        self.assertNotIn('hush', done.stdout)
        return done.stdout

    def read_secrets(self):
        options = self.server.get('/alerts/topics/t/handlers/hook')['options']
        return [options['url'], self.server.get('/tasks/paged')['vars']['key']['value'], options['headers']['X-Key'],
                self.server.get('/oncall/people/ann')['contacts'][0]['options']['topic']]

    def find_plain_secrets(self, name):
        return [f for f in (self.folder / name).glob('*/*') if f.parent.name != 'secrets' and 'hush' in f.read_text()]

    def test_secrets_are_applied_and_exported_by_reference(self):
        self.server.start()
        self.write(FILES | {'config/httppost@e.yaml': 'url: {secret-env: HOOK}\n', 'users/ci.yaml': 'password: {secret-env: KEY}\n'})
        self.run_client('check', 'site', 'site/tasks/paged.yaml')
        self.assertIn('hook.yaml: url: the variable HOOK is not set', self.run_client('apply', 'site', code=3))
        self.run_client('apply', 'site', **self.env)
        self.assertEqual(self.read_secrets(), [*self.env.values(), 'hush-file', 'hush-file'])
        self.run_client('apply', 'site', HOOK='hush no URL', KEY='', code=3)
        changed = {name: value + '2' for name, value in self.env.items()}
        self.assertEqual(self.run_client('apply', 'site', **changed).count('(new secret)'), 2)

        self.run_client('export', '-secret-files', 'keys', 'a')
        self.run_client('export', '-secret-env', 'b.env', 'b')
        self.assertIn("secret-file: '../../keys/HANDLER_T_HOOK_URL'", (self.folder / 'a/handlers/hook@t.yaml').read_text())
        self.assertEqual({f.stat().st_mode & 0o777 for f in (self.folder / 'b.env', *self.folder.glob('keys/*'))}, {0o600})
        exported = dict(word.split('=', 1) for word in shlex.split((self.folder / 'b.env').read_text()))
        for name in 'ab':
            self.assertEqual(self.find_plain_secrets(name), [])
            self.assertIn('0 changed, 0 removed, 4 unchanged', self.run_client('apply', name, **exported))

        self.assertIn('url keeps its reference, but the server has another secret', self.run_client('export', '-force', 'site', HOOK=self.env['HOOK']))
        self.assertEqual((self.dir / 'handlers/hook.yaml').read_text(), FILES['handlers/hook.yaml'])
        contacts = [{'kind': 'ntfy', 'options': {'topic': topic}} for topic in ('hush-new', 'hush-file')]
        self.server.post('/oncall/people', {'id': 'ann', 'contacts': contacts})
        self.assertIn('none for the secret in topic', self.run_client('export', '-force', '-plain-secrets', 'a', code=3))
        self.run_client('export', '-force', '-secret-files', 'keys', 'a')
        self.assertEqual(self.find_plain_secrets('a') + self.find_plain_secrets('site'), [])
        self.assertIn('4 unchanged', self.run_client('apply', 'a'))
        for reference, cause in ('secret_env: HOOK', 'secret-env or secret-file, not secret_env'), ('secret-env: $HOOK', 'without $'):
            self.write({'handlers/hook.yaml': f'topic: t\nid: hook\nkind: post\noptions:\n  url: {{{reference}}}\n'})
            self.assertIn(cause, self.run_client('apply', '-plan', 'site', code=3, **self.env))

    def test_the_server_resolves_references_only_in_its_load_directory(self):
        self.write(FILES)
        server, command = self.server, self.server.command()
        server.command = lambda: ['env', 'PRIVATE=private-value', *(f'{k}={v}' for k, v in self.env.items()), *command]
        server.config.write_text(server.config.read_text().replace('[load]\n  enabled = false', f'[load]\n  enabled = true\n  dir = "{self.dir}"'))
        server.start()
        wait_for('the directory is loaded', lambda: self.read_secrets() == [*self.env.values(), 'hush-file', 'hush-file'])
        self.assertEqual(server.get('/tasks/paged/versions')['file'], 'tasks/paged.yaml')
        self.write({'secrets/key': 'hush-next', 'private': 'private-value'})
        server.kill(signal.SIGHUP)
        wait_for('the new secret', lambda: self.read_secrets()[2:] == ['hush-next'] * 2)
        self.assertNotIn('hush', server.log.read_text())

        for reference in ({'secret-env': 'PRIVATE'}, {'secret-file': str(self.dir / 'private')}):
            handler = {'kind': 'ntfy', 'options': {'topic': reference}}
            for path, body in (('/alerts/topics/t/handlers', handler | {'id': 'x'}), ('/oncall/people', {'id': 'x', 'contacts': [handler]}),
                               ('/oncall/schedules', {'id': 'x', 'calendar': reference}), ('/config/slack/', {'set': {'channel': reference}}),
                               ('/tasks', {'template-id': 'paged', 'dbrps': [{'db': 'd', 'rp': 'r'}], 'vars': {'key': {'type': 'string', 'value': reference}}})):
                status, text = server.request('POST', '/kapacitor/v1' + path, body)
                self.assertEqual((status >= 400, 'private-value' in text), (True, False), (path, text))
        # A header of this name is valid, and must not become a reference by an export into the load directory.
        server.post('/alerts/topics/t/handlers', {'id': 'x', 'kind': 'post', 'options': {'url': server.url, 'headers': {'Secret-Env': 'PRIVATE'}}})
        self.assertIn('would turn into a reference', self.run_client('export', '-force', 'site', code=3))

    def test_recurring_silences_and_tasks_have_files(self):
        server = self.server.start()
        server.post('/tasks', {'id': 'cpu', 'script': SCRIPT, 'status': 'enabled'})
        server.post('/alerts/silences', {'id': 'deploy', 'topic': 't', 'duration': '1h'})
        server.post('/alerts/silences', {'id': 'nights', 'tags': {'host': '*'}, 'author': 'ann', 'windows': [{'from': '22:00', 'to': '06:00'}]})
        self.run_client('export', 'site')
        self.assertNotIn('file', server.get('/tasks/cpu/versions'))
        self.write({'silences/backup.yaml': 'Tags: {rack: 07}\r\nwindows: Sun 2:00-4:00\r\nzone: Europe/Berlin\r\nup-to: warning\r\n',
                    'silences/old.yaml': 'topic: t\nwindows: 02:00-04:00\nexpires: 2020-01-01T00:00:00Z\n'})
        report = self.run_client('apply', '-prune', 'site')
        self.assertIn('1 added, 0 changed, 0 removed, 3 unchanged', report)
        self.assertIn('old.yaml: warning: this silence has expired', report)
        (self.dir / 'silences/old.yaml').unlink()
        server.request('PATCH', '/kapacitor/v1/tasks/cpu', {'script': SCRIPT + '|log()'})
        self.assertEqual(server.get('/tasks/cpu/versions')['file'], 'tasks/cpu.tick')

        (self.dir / 'silences/nights.yaml').unlink()
        self.write({'silences/backup.yaml': 'tags: {rack: 07}\nwindows: [{days: sun, from: "02:00", to: "04:00"}]\nlevels: [INFO, WARNING]\n'})
        report = self.run_client('apply', '-prune', '-overwrite', 'site')
        self.assertTrue(report.startswith('~ silence backup\n      zone: Europe/Berlin -> (none)\n~ task cpu\n'), report)
        self.assertIn('- silence nights\n', report)
        self.assertEqual({s['id']: s.get('tags') for s in server.get('/alerts/silences')['silences']}, {'deploy': None, 'backup': {'rack': '07'}})
        self.write({'silences/a.yaml': 'topic: t\n', 'silences/b.yaml': 'topic: t\nduration: 2h\n', 'silences/c.yaml': 'windows: 02:00-04:00\n'})
        self.assertRegex(self.run_client('check', 'site', code=1), '(?s)only recurring.*cannot have "duration".*must name a topic')


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
