#!/usr/bin/env python3
"""Any member answers for all: tasks that run elsewhere, their statistics, httpOut, log lines, recordings and replays.

usage: test_any_member.py DEBUG_BUILD [RELEASE_BUILD]
"""
import http.client
import itertools
import json
import pathlib
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
SCRIPT = "stream|from().measurement('m')|log().prefix('seen')|httpOut('out')"


class AnyMember(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(BUILD)
        for member in cls.cluster.members:
            member.set_task_redundancy(1)
        cls.cluster.start().join()
        cls.members = cls.cluster.members
        cls.tasks = [f'task{i}' for i in range(12)]
        for task in cls.tasks:
            cls.members[0].post('/tasks', {'id': task, 'dbrps': [{'db': 'd', 'rp': 'r'}], 'status': 'enabled', 'script': SCRIPT})
        for member in cls.members:
            wait_for('all tasks run somewhere', lambda m=member: cls.listed(m) == dict.fromkeys(cls.tasks, True))

    @classmethod
    def tearDownClass(cls):
        cls.cluster.__exit__(None, None, None)

    @staticmethod
    def listed(member):
        tasks = member.get('/tasks?fields=id&fields=executing&limit=-1')['tasks']
        return {t['id']: t['executing'] for t in tasks}

    @staticmethod
    def finished(member, path):
        status, body = member.request('GET', f'/kapacitor/v1/{path}')
        return status == 200 and json.loads(body)['status'] == 'finished'

    def write(self, at):
        for member in self.members:
            member.write(f'm v={at} {at}\n', 'd', 'r', 's')

    def test_tasks_and_their_statistics(self):
        self.write(1)
        for task in self.tasks[:4]:
            def same(t=task):
                shown = [m.get(f'/tasks/{t}') for m in self.members]
                seen = all(s['executing'] and s['stats']['node-stats'] and s['stats']['node-stats']['stream0']['collected'] > 0
                           for s in shown)
                return seen and len({s['dot'] for s in shown}) == 1 and shown  # it has figures: the point has to be through
            self.assertIn('digraph', wait_for('all show the same', same)[0]['dot'])
        code, text = self.members[1].client('kapacitor', 'list', 'tasks')
        self.assertEqual(text.count('true'), len(self.tasks), text)

    def test_http_out(self):
        self.write(2)
        for task in self.tasks[:4]:
            def outputs(t=task):
                answers = [m.request('GET', f'/kapacitor/v1/tasks/{t}/out') for m in self.members]
                return all(status == 200 for status, _ in answers) and len({body for _, body in answers}) == 1
            wait_for('all have the same', outputs)  # the point may arrive between two of the requests
        self.assertEqual(self.members[0].request('GET', f'/kapacitor/v1/tasks/{self.tasks[0]}/none')[0], 404)

    def test_watching_a_task(self):
        for i, member in enumerate(self.members):
            connection = http.client.HTTPConnection('127.0.0.1', member.http, timeout=20)
            connection.request('GET', f'/kapacitor/v1/logs?task={self.tasks[0]}')
            answer = connection.getresponse()
            self.assertEqual(answer.status, 200)
            self.write(100 + i)
            line = answer.readline().decode()
            self.assertIn(f'task={self.tasks[0]}', line)
            self.assertIn('prefix=seen', line)
            connection.close()
        points = itertools.count(200)

        def are_closed():
            """A member notices a closed connection when it sends a line. One connection is that of this request."""
            self.write(next(points))
            return all(member.stats('httpd')['connections'] == 1 for member in self.members)
        wait_for('nothing is left of those who hung up', are_closed)

    def test_recordings_and_replays(self):
        a, b, c = self.members
        recorded = []
        for member, task in zip((a, b, c), self.tasks):
            stop = time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime(time.time() + 2))
            recorded.append(member.post('/recordings/stream', {'task': task, 'stop': stop})['id'])
        now = int(time.time())
        for second in range(4):
            self.write(now + second)
        for member in (a, b, c):
            for recording in recorded:
                wait_for('every member knows every recording',
                         lambda m=member, r=recording: self.finished(m, f'recordings/{r}'), 20)
            self.assertLessEqual(set(recorded), {r['id'] for r in member.get('/recordings')['recordings']})
        for member, recording in zip((c, a, b), recorded):
            replay = member.post('/replays', {'recording': recording, 'task': self.tasks[5]})['id']
            for other in (a, b, c):
                wait_for('every member knows every replay',
                         lambda m=other, r=replay: self.finished(m, f'replays/{r}'), 20)
                self.assertIn(replay, {r['id'] for r in other.get('/replays')['replays']})
            self.assertEqual(member.request('DELETE', f'/kapacitor/v1/replays/{replay}')[0], 204)
            self.assertEqual(member.request('GET', f'/kapacitor/v1/replays/{replay}')[0], 404)
        for recording in recorded:
            self.assertEqual(b.request('DELETE', f'/kapacitor/v1/recordings/{recording}')[0], 204)
        for member in (a, b, c):
            self.assertEqual(member.get('/recordings')['recordings'], [])


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
