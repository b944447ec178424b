#!/usr/bin/env python3
"""Who changed what, on every member; and what scripts need: `apply -json` with users and configuration, exit codes, the first admin.

usage: test_audit.py DEBUG_BUILD [RELEASE_BUILD]
"""
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, free_ports, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
SCRIPT = '''dbrp "d"."autogen"

stream
    |from()
        .measurement('cpu')
    |alert()
        .crit(lambda: "v" > 10)
        .slack()
        .channel('#ops')
'''


class Audit(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory(prefix='kapacitor-audit-')
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)
        (self.folder / 'password').write_text('secret-1\n')
        self.dir = self.folder / 'wanted'

    def members(self, *names, http='', logging='', more=''):
        """Not started yet; with lines for sections that each has, and more sections."""
        cluster = Cluster(BUILD, names, more)
        self.addCleanup(cluster.__exit__, None, None, None)
        for member in cluster.members:
            text = member.config.read_text()
            member.config.write_text(text.replace('[http]\n', f'[http]\n{http}').replace('[logging]\n', f'[logging]\n{logging}'))
        return cluster.members

    def write(self, name, text):
        path = self.dir / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)

    def client(self, url, *args, code=0):
        done = subprocess.run([BUILD / 'cmd/kapacitor', '-url', url, *map(str, args)], capture_output=True, text=True, timeout=60)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout

    def test_each_member_knows_who_changed_what(self):
        members = a, b = self.members('serverA', 'serverB', http='  user-header = "X-User"\n  trusted-proxies = ["127.0.0.1/32"]\n')
        for member in members:
            member.start()
        a.client('kapacitor-ctl', 'member', 'add', b.rpc_address)
        body = {'id': 'cpu', 'script': SCRIPT, 'status': 'enabled'}
        self.assertEqual(a.request('POST', '/kapacitor/v1/tasks', body, {'X-User': 'ann'})[0], 200)
        wait_for('the other member has it', lambda: b.request('GET', '/kapacitor/v1/tasks/cpu')[0] == 200)
        self.assertEqual(b.request('PATCH', '/kapacitor/v1/tasks/cpu', {'script': SCRIPT.replace('> 10', '> 20')}, {'X-User': 'bob'})[0], 200)
        a.post('/config/slack/', {'set': {'url': 'https://hooks.slack.com/services/T0/B0/geheim', 'channel': '#x'}})

        def changes(member, *args):
            return json.loads(self.client(member.url, 'audit', '-json', *args))
        for member in members:
            wait_for('the audit of both', lambda m=member: len(changes(m)) >= 4)
            found = [(c['user'], c['kind'], c['id'], c['change'], c['host']) for c in changes(member)]
            self.assertEqual(found[:3], [('', 'config', 'slack/', 'created', 'serverA'), ('bob', 'task', 'cpu', 'changed', 'serverB'),
                                         ('ann', 'task', 'cpu', 'created', 'serverA')])
            self.assertIn(('', 'cluster', 'members', 'POST', 'serverA'), found)
            self.assertIn('url: ***\n', changes(member, '-kind', 'config')[0]['difference'])
        self.assertIn('-         .crit(lambda: "v" > 10)', changes(a, '-user', 'bob')[0]['difference'])
        wait_for('the change has come back', lambda: '> 20' in a.get('/tasks/cpu')['script'])
        versions = self.client(a.url, 'versions', 'cpu')
        self.assertTrue('ann' in versions and 'bob' in versions, versions)
        text = self.client(a.url, 'audit')
        self.assertIn('task cpu changed by bob from 127.0.0.1 at serverB\n    script:\n', text)
        for member in members:
            self.assertNotIn('geheim', member.log.read_text())
        self.assertIn('service=audit user=ann address=127.0.0.1 kind=task id=cpu change=created', a.log.read_text())
        self.assertEqual(a.request('POST', '/kapacitor/v1/audit', {'time': '2030-01-01T00:00:00Z'})[0], 403)

        b.stop()
        self.assertIn('cpu', [c['id'] for c in changes(a, '-user', 'bob')], 'a member that is gone has told the others')
        a.client('kapacitor-ctl', 'member', 'remove', b.rpc_address)
        self.assertEqual(len(a.cluster()['members']), 1)

    def test_a_server_is_set_up_by_scripts(self):
        member = self.members('serverA', http='  auth-enabled = true\n', logging='  format = "json"\n', more=f'''[auth]
  first-admin = "root"
  first-admin-password-file = "{self.folder}/password"
''')[0]
        printed = subprocess.run([BUILD / 'cmd/kapacitord', 'config', '-config', member.config], capture_output=True, text=True, check=True)
        self.assertNotIn('secret-1', printed.stdout)
        self.assertIn(f'first-admin-password-file = "{self.folder}/password"', printed.stdout)
        os.environ['KAPACITOR_HTPP_BIND_ADDRESS'] = ':1'
        self.addCleanup(os.environ.pop, 'KAPACITOR_HTPP_BIND_ADDRESS')
        member.start()
        url = member.url.replace('://', '://root:secret-1@')
        wait_for('the first admin', lambda: 'the first admin was created' in member.log.read_text())
        self.client(url, 'user', 'list')
        log = [json.loads(line) for line in member.log.read_text().splitlines() if line.startswith('{')]
        self.assertIn('the first admin was created', [line['msg'] for line in log])
        self.assertTrue(any('KAPACITOR_HTPP_BIND_ADDRESS' in line['msg'] for line in log))

        self.write('tasks/cpu.tick', SCRIPT)
        self.write('users/grafana.yaml', f'type: normal\npermissions: [read_api]\npassword-file: {self.folder}/password\n')
        self.write('config/slack.yaml', 'enabled: true\nurl: https://hooks.slack.com/services/T0/B0/x\nchannel: "#ops"\n')
        self.write('config/httppost@pager.yaml', 'endpoint: pager\nurl: http://127.0.0.1:1/\n')
        answer = json.loads(self.client(url, 'apply', '-json', self.dir))
        self.assertEqual({(c['change'], c['kind'], c['id']) for c in answer['changes']},
                         {('added', 'task', 'cpu'), ('added', 'user', 'grafana'), ('changed', 'config', 'slack'), ('added', 'config', 'httppost@pager')})
        self.assertEqual((answer['changed'], answer['failed'], answer['errors']), (True, 0, []))
        answer = json.loads(self.client(url, 'apply', '-json', self.dir))
        self.assertEqual((answer['changed'], answer['unchanged'], answer['changes']), (False, 4, []))
        self.write('users/grafana.yaml', 'type: normal\npermissions: [api]\n')
        self.assertIn('~ user grafana\n      permissions: ["read_api"] -> ["api"]\n', self.client(url, 'apply', self.dir))
        self.write('users/new.yaml', 'type: normal\n')
        self.assertEqual(json.loads(self.client(url, 'apply', '-json', self.dir, code=3))['errors'][0]['error'],
                         'a new user needs password or password-file')

        twice = subprocess.run([BUILD / 'cmd/kapacitor', '-url', url, 'user', 'add', 'grafana'], input='x\n', capture_output=True, text=True)
        self.assertEqual((twice.returncode, 'exists' in twice.stderr), (3, True), twice.stderr)
        self.client(f'http://127.0.0.1:{free_ports(1)[0]}', 'list', 'tasks', code=6)

    def test_exported_tasks_are_what_the_old_client_takes(self):
        member = self.members('serverA')[0].start()
        member.post('/tasks', {'id': 'old', 'type': 'stream', 'script': 'stream\n    |from()\n', 'status': 'enabled',
                               'dbrps': [{'db': 'a "b"', 'rp': 'autogen'}, {'db': 'c', 'rp': 'week'}]})
        self.client(member.url, 'export', self.dir)
        self.assertEqual((self.dir / 'tasks/old.tick').read_text(),
                         'dbrp "a \\"b\\""."autogen"\ndbrp "c"."week"\n\nstream\n    |from()\n')
        self.assertFalse(json.loads(self.client(member.url, 'apply', '-json', self.dir))['changed'])
        member.client('kapacitor', 'delete', 'tasks', 'old')
        self.client(member.url, 'apply', self.dir)
        self.assertEqual(len(member.get('/tasks/old')['dbrps']), 2)
        (self.dir / 'tasks/old.tick').write_text('dbrp "c"."week"\n\nstream\n    |from()\n')
        self.assertIn('dbrps:', self.client(member.url, 'apply', '-plan', self.dir))


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1], verbosity=2)
