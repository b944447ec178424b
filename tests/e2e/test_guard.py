#!/usr/bin/env python3
"""What others send or store takes over no server, stops none, and does nothing but what it says.

usage: test_guard.py DEBUG_BUILD [RELEASE_BUILD]
"""
import base64
import contextlib
import http.server
import json
import os
import pathlib
import subprocess
import sys
import threading
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
ROOT = {'Authorization': 'Basic ' + base64.b64encode(b'root:toor-toor').decode()}


class WithMembers(unittest.TestCase):
    def members(self, names, config='', auth=False):
        cluster = Cluster(BUILD, names, config)
        self.addCleanup(cluster.__exit__, None, None, None)
        for member in cluster.members:
            if auth:
                text = member.config.read_text().replace('[http]\n', '[http]\n  auth-enabled = true\n')
                member.config.write_text(text + '\n[auth]\n  bcrypt-cost = 4\n')
            member.start()
        return cluster.members


class Joining(WithMembers):
    """A server with an admin is added to another cluster only when that admin wants it."""

    def ask(self, member, method, path, body=None):
        status, text = member.request(method, '/kapacitor/v1' + path, body, ROOT)
        return status, json.loads(text) if text.strip() else None

    def add(self, by, whom, **more):
        return self.ask(by, 'POST', '/cluster/members', {'rpc-address': whom.rpc_address, **more})

    def test_only_with_a_token_of_its_own(self):
        ours, foreign = self.members(('ours', 'foreign'), auth=True)
        for member in (ours, foreign):
            self.assertEqual(member.request('POST', '/kapacitor/v1/users',
                                            {'name': 'root', 'password': 'toor-toor', 'type': 'admin'})[0], 200)
        self.ask(ours, 'POST', '/users', {'name': 'reader', 'password': 'password', 'type': 'normal', 'permissions': ['api']})
        status, answer = self.add(foreign, ours)
        self.assertEqual(status, 409, answer)
        self.assertIn('has an admin, who must consent', answer['error'])
        self.assertEqual(self.add(foreign, ours, **{'join-token': '0000-' * 7 + '0000'})[0], 409)
        before = self.ask(ours, 'GET', '/cluster')[1]
        self.assertEqual((before['state'], len(before['members'])), ('uninitialized', 1))

        reader = {'Authorization': 'Basic ' + base64.b64encode(b'reader:password').decode()}
        self.assertEqual(ours.request('POST', '/kapacitor/v1/cluster/join-token', None, reader)[0], 403)
        os.environ['KAPACITOR_URL'] = f'http://root:toor-toor@127.0.0.1:{ours.http}'
        token = ours.folder / 'token'
        token.write_text(self.ctl('member', 'token'))
        os.environ['KAPACITOR_URL'] = f'http://root:toor-toor@127.0.0.1:{foreign.http}'
        self.assertIn('added', self.ctl('member', 'add', '-token-file', str(token), ours.rpc_address))
        wait_for('it lists both', lambda: len(self.ask(ours, 'GET', '/cluster')[1]['members']) == 2)
        for member in (ours, foreign):
            self.assertNotIn(token.read_text().strip(), member.log.read_text())

    def ctl(self, *args):
        done = subprocess.run([BUILD / 'cmd/kapacitor-ctl', *args], capture_output=True, text=True, timeout=60,
                              stdin=subprocess.DEVNULL)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def test_a_token_is_good_once_and_a_fresh_server_needs_none(self):
        ours, foreign, fresh = self.members(('ours', 'foreign', 'fresh'), auth=True)
        for member in (ours, foreign):
            self.assertEqual(member.request('POST', '/kapacitor/v1/users',
                                            {'name': 'root', 'password': 'toor-toor', 'type': 'admin'})[0], 200)
        self.assertEqual(self.add(ours, fresh)[0], 200)
        token = self.ask(foreign, 'POST', '/cluster/join-token')[1]
        self.assertEqual(self.add(ours, foreign, **token)[0], 200)
        wait_for('all are there', lambda: len(self.ask(foreign, 'GET', '/cluster')[1]['members']) == 3)
        self.assertEqual(self.ask(ours, 'DELETE', '/cluster/members/' +
                                  self.ask(fresh, 'GET', '/cluster')[1]['local-member-id'])[0], 204)


class Values(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.answers.wait(60)
        self.send_response(200)
        self.end_headers()
        with contextlib.suppress(OSError):  # no request waits any more
            self.wfile.write(b'{"a": {"x": 5}}')

    def log_message(self, *args):
        pass


class Starts(WithMembers):
    """A stored task whose start takes long holds up neither the server nor who wants to get rid of it."""

    def test_a_slow_start_is_named_and_can_be_deleted(self):
        member, = self.members(('serverA',))
        values = http.server.ThreadingHTTPServer(('127.0.0.1', 0), Values)
        values.answers = threading.Event()
        values.answers.set()
        threading.Thread(target=values.serve_forever, daemon=True).start()
        self.addCleanup(values.server_close)
        self.addCleanup(values.shutdown)
        self.addCleanup(values.answers.set)
        dbrps = [{'db': 'machine', 'rp': 'autogen'}]
        member.post('/tasks', {'id': 'good', 'dbrps': dbrps, 'status': 'enabled', 'script': "stream|from()|httpOut('x')"})
        member.post('/tasks', {'id': 'slow', 'dbrps': dbrps, 'status': 'enabled',
                               'script': f"stream|from()|sideload().source('http://127.0.0.1:{values.server_port}')"
                                         ".order('a').field('x', 1)|httpOut('x')"})
        member.stop()
        values.answers.clear()
        member.start()
        member.write('m v=1 1')
        wait_for('the other task has it', lambda: member.get('/tasks/good/x')['series'])
        code, text = member.client('kapacitor-ctl', 'status', check=False)
        self.assertEqual(code, 5)
        self.assertRegex(text, r'task slow does not run here: (it is still starting|.*sideload)')
        self.assertEqual(member.request('DELETE', '/kapacitor/v1/tasks/slow')[0], 204)
        self.assertEqual([t['id'] for t in member.get('/tasks')['tasks']], ['good'])
        self.assertEqual(member.stop(), 0)
        member.start()
        wait_for('the other task runs', lambda: member.get('/tasks/good')['executing'])

    def test_unions_of_unions_start_at_once(self):
        member, = self.members(('serverA',))
        lines = ['var a0 = stream|from()'] + [f'var a{i} = a{i - 1}|union(a{i - 1}|where(lambda: TRUE))' for i in range(1, 61)]
        member.post('/tasks', {'id': 'deep', 'dbrps': [{'db': 'other', 'rp': 'autogen'}], 'status': 'enabled',
                               'script': '\n'.join(lines + ['a60|log()'])})
        self.assertTrue(member.get('/tasks/deep')['executing'])
        self.assertGreater(len(member.get('/explain/deep')['nodes']), 60)
        member.stop()
        member.start()
        wait_for('it runs', lambda: member.get('/tasks/deep')['executing'])


class Names(WithMembers):
    """An ID is one name, whatever is in it."""

    def test_a_topic_with_slashes(self):
        member, = self.members(('serverA',))
        member.post('/tasks', {'id': 'cpu_alert', 'dbrps': [{'db': 'machine', 'rp': 'autogen'}], 'status': 'enabled',
                               'script': "stream|from()|alert().crit(lambda: TRUE).topic('cpu')"})
        names = ['../../tasks/cpu_alert', 'a/b', 'a b?c#d%e', '100%25', '..', 'ż']
        for name in names:
            alert = {'labels': {'alertname': 'Full', 'topic': name}}
            self.assertEqual(member.request('POST', '/api/v2/alerts', [alert])[0], 200)
        wait_for('topics are there', lambda: len(member.get('/alerts/topics')['topics']) >= len(names))
        topics = {t['id']: t for t in member.get('/alerts/topics')['topics']}
        for name in names[:4]:
            for link in ('link', 'events-link', 'handlers-link'):
                self.assertEqual(member.request('GET', topics[name][link]['href'])[0], 200, topics[name])
            events = json.loads(member.request('GET', topics[name]['events-link']['href'])[1])
            self.assertEqual(events['topic'], name)
            self.assertEqual(member.request('GET', events['events'][0]['link']['href'])[0], 200)
        # clients that take a link for a path escape it once more, as the stock client does
        self.assertEqual(member.get('/alerts/topics/a%252Fb')['id'], 'a/b')
        self.assertEqual(member.get('/alerts/topics/100%2525')['id'], '100%25')
        member.post('/alerts/topics/cpu/handlers', {'id': 'h', 'kind': 'log', 'options': {'path': '/dev/null'}})
        export = member.folder / 'export'
        member.client('kapacitor', 'export', str(export))
        self.assertIn("topic: 'cpu'", (export / 'handlers/h@cpu.yaml').read_text())
        self.assertIn('0 to be added, 0 to be changed', member.client('kapacitor', 'apply', str(export), '-plan')[1])
        for name in names:
            member.client('kapacitor', 'delete', 'topics', name)
        left = [t['id'] for t in member.get('/alerts/topics')['topics']]
        self.assertEqual([name for name in names if name in left], [])
        self.assertEqual([t['id'] for t in member.get('/tasks')['tasks']], ['cpu_alert'])


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0]] + sys.argv[3:], verbosity=2)
