#!/usr/bin/env python3
"""`kapacitor explain` and `kapacitor trace` on running tasks, from a member that runs them and from one that does not.

usage: test_insight.py DEBUG_BUILD [RELEASE_BUILD]
"""
import json
import pathlib
import re
import select
import signal
import subprocess
import sys
import threading
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
SCRIPT = '''dbrp "telegraf"."autogen"
stream
    |from()
        .measurement('cpu')
        .groupBy('host')
    |where(lambda: "v" > 2.0)
    |eval(lambda: "v" * 2.0, lambda: "w" + 1.0)
        .as('x', 'y')
    |window()
        .period(2s)
        .every(2s)
    |mean('x')
    |alert()
        .crit(lambda: "mean" > 4.0)
'''


class Insight(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(BUILD, ('serverA', 'serverB'))
        for member in cls.cluster.members:
            member.set_task_redundancy(1)
        cls.addClassCleanup(cls.cluster.__exit__, None, None, None)
        cls.cluster.start()
        cls.cluster.join()
        a = cls.cluster.members[0]
        a.post('/tasks', {'id': 'busy', 'type': 'stream', 'script': SCRIPT, 'status': 'enabled'})
        a.post('/tasks', {'id': 'off', 'type': 'stream', 'script': SCRIPT})
        for member in cls.cluster.members:
            wait_for('one member to run it', lambda m=member: m.get('/explain/busy'))
        cls.stop = threading.Event()
        cls.feeder = threading.Thread(target=cls.feed)
        cls.feeder.start()

        def end():
            cls.stop.set()
            cls.feeder.join()
        cls.addClassCleanup(end)

    @classmethod
    def feed(cls):
        """h1 has both fields, h0 has not; three of five values are too small."""
        t = 0
        while not cls.stop.wait(0.02):
            t += 1
            lines = [f'cpu,host=h0 v={t % 5} {t * 10**9}', f'cpu,host=h1 v={t % 5},w=1 {t * 10**9}']
            for m in cls.cluster.members:
                m.write('\n'.join(lines), db='telegraf')

    def both(self):
        return self.cluster.members

    def test_a_trace_follows_points_through_the_nodes_and_says_where_they_end(self):
        for m in self.both():
            _, text = m.client('kapacitor', 'trace', '-count', '12', '-json', 'busy')
            traces = [json.loads(line) for line in text.splitlines()]
            self.assertEqual(len(traces), 12)
            ends = {}
            for t in traces:
                self.assertEqual(t['steps'][0]['node'], 'from1')
                self.assertEqual(t['steps'][0]['point'], t['point'])
                for e in t['ends']:
                    ends.setdefault(e['node'], []).append((t['point']['fields']['v'], e['why']))
            self.assertTrue(all(v <= 2 and why == 'the condition was false' for v, why in ends['where2']), ends)
            for t in traces:
                if t['point']['fields']['v'] > 2 and t['point']['tags']['host'] == 'h0':
                    self.assertEqual([e['node'] for e in t['errors']], ['eval3'])
        _, text = m.client('kapacitor', 'trace', '-count', '1', '-node', 'mean5', 'busy')
        self.assertRegex(text, r'mean5 +-> (batch )?cpu,host=h1')

    def test_explain_counts_edges_and_tells_why_points_are_dropped(self):
        for m in self.both():
            nodes = wait_for('a full window, and an error for each point that eval3 has dropped', lambda m=m: self.explained(m))
            self.assertEqual(nodes['where2']['dropped'][0]['why'], 'the condition was false')
            self.assertEqual(nodes['where2']['in'], nodes['where2']['out'] + nodes['where2']['dropped'][0]['count'])
            self.assertIn('invalid math operator', nodes['eval3']['errors'][0]['error'])
            self.assertEqual(nodes['from1']['edges'], [{'to': 'where2', 'processed': nodes['where2']['in']}])
            # It shows the last point that has passed the node while it waited.
            text = wait_for('a point passes where2', lambda m=m: re.search(
                r'where2 after from1\n(    .*\n)*?    last: .*', m.client('kapacitor', 'explain', '-wait', '1s', 'busy')[1]))[0]
            self.assertRegex(text, r'where2 after from1\n    \d+ in, \d+ out, \d groups\n    \d+ dropped: the condition was false\n'
                                   r'    last: cpu,host=h\d v=\d')

    def test_explain_knows_the_values_that_led_to_an_alert(self):
        for m in self.both():
            answer = wait_for('an alert', lambda m=m: self.judged(m))
            nodes = {n['node']: n for n in answer['nodes']}
            self.assertEqual(nodes['mean5']['values'], answer['why']['values'])
            # Its end came with a point that is too small for the nodes between.
            self.assertEqual(nodes['from1']['values'], {'v': 0, 'w': 1})
            self.assertEqual((nodes['window4']['points'], nodes['window4']['ranges']), (2, {'x': [6, 8]}))
            came = answer['why']['series']['came']
            self.assertEqual((came['node'], came['field'], came['highest'][-1]), ('window4', 'x', 8))
            self.assertEqual(len(came['lowest']), len(answer['why']['series']['times']))
            lines = SCRIPT.splitlines()
            self.assertTrue(lines[nodes['window4']['line'] - 1][nodes['window4']['character'] - 1:].startswith('window'), nodes['window4'])

    def judged(self, m):
        answer = m.get('/explain/busy?event=cpu:host=h1')
        return answer if answer.get('why', {}).get('level') == 'CRITICAL' and 'ranges' in answer['nodes'][4] else None

    def explained(self, m):
        """The server reads the errors before the counters, so they differ if a point has passed in between."""
        answer = m.get('/explain/busy')
        nodes = {n['node']: n for n in answer['nodes']}
        node = nodes['eval3']
        return nodes['mean5']['out'] and [e['count'] for e in node['errors']] == [node['in'] - node['out']] and nodes

    def test_what_cannot_be_shown_is_said(self):
        a = self.both()[0]
        self.assertEqual(a.client('kapacitor', 'explain', 'none', check=False), (3, 'Error: no task exists\n'))
        self.assertIn('does not execute', a.client('kapacitor', 'trace', 'off', check=False)[1])
        self.assertIn('the task has no node mean7; it has stream0, from1,',
                      a.client('kapacitor', 'trace', '-node', 'mean7', 'busy', check=False)[1])
        self.assertIn('every must be a number from 1 on', a.client('kapacitor', 'trace', '-every', '0', 'busy', check=False)[1])

    def test_a_trace_ends_with_its_task(self):
        a = self.both()[0]
        a.post('/tasks', {'id': 'brief', 'type': 'stream', 'script': SCRIPT, 'status': 'enabled'})
        wait_for('it to run', lambda: a.get('/explain/brief'))
        with subprocess.Popen([BUILD / 'cmd/kapacitor', '-url', a.url, 'trace', 'brief'], stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as trace:
            if not select.select([trace.stdout], [], [], 30)[0]:
                trace.kill()
            self.assertIn('cpu,host=', trace.stdout.readline())
            a.client('kapacitor', 'disable', 'brief')
            rest, _ = trace.communicate(timeout=20)
            self.assertEqual(trace.returncode, 0, rest)


class SilentMember(unittest.TestCase):
    def test_explain_answers_while_another_member_is_suspended(self):
        with Cluster(BUILD, ('serverA', 'serverB')) as cluster:
            cluster.start()
            cluster.join()
            a, b = cluster.members
            a.post('/tasks', {'id': 'busy', 'type': 'stream', 'script': SCRIPT, 'status': 'enabled'})
            for member in cluster.members:
                wait_for('it runs', lambda m=member: m.get('/tasks/busy')['executing'])

            def values():
                for member in cluster.members:
                    member.write('cpu,host=h1 v=3,w=1', db='telegraf')
                # A question for an event is also answered with the values of the other member, so it proves nothing here.
                return a.get('/explain/busy')['nodes'][-1]['counters']['crits_triggered']
            wait_for('the first member has values of its own', values)
            b.kill(signal.SIGSTOP)
            try:
                self.assertIn('why', a.get('/explain/busy?event=cpu:host%3Dh1'))
            finally:
                b.kill(signal.SIGCONT)
            self.assertIsNone(a.process.poll())


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1], verbosity=2)
