#!/usr/bin/env python3
"""In a cluster that divides its tasks, a member gets only the measurements that it needs, and the tasks miss no point.

usage: test_selection.py DEBUG_BUILD [RELEASE_BUILD]
"""
import http.client
import itertools
import json
import pathlib
import signal
import sys
import threading
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, Failed, kill_together, wait_for, wait_one_view  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
DBRPS = [{'db': 'machine', 'rp': 'autogen'}]
COUNT = "stream|from().measurement('{}')|stateCount(lambda: TRUE).as('n')|httpOut('out')"
START_NS = (int(time.time()) - 3600) * 10**9


def lines(measurements, first, last):
    """The intervals differ, so that a repeated point is known only by its hash."""
    return '\n'.join(f'{name} v={n} {START_NS + n * 10**6 + n * n % 997}' for n in range(first, last) for name in measurements)


def received(member):
    return {s['tags']['measurement']: s['values']['points_received'] for s in member.get('/debug/vars')['kapacitor'].values()
            if s['name'] == 'ingress' and s['tags']['database'] == 'machine' and s['values']['points_received']}


class Selection(unittest.TestCase):
    maxDiff = None
    tests_per_part = 2

    def start(self, redundancy, tasks):
        """Five members, with one task for each measurement except `unread`. Returns when those that may select have done so."""
        cluster = Cluster(BUILD, [f'server{n}' for n in range(5)])
        self.addCleanup(cluster.__exit__, None, None, None)
        self.members, self.redundancy = cluster.members, redundancy
        self.tasks = [f'm{n}' for n in range(tasks)]
        self.measurements = [*self.tasks, 'unread']
        for member in self.members:
            member.set_task_redundancy(redundancy)
        wait_one_view(cluster.start().join().members)
        for name in self.tasks:
            self.members[0].post('/tasks', {'id': name, 'dbrps': DBRPS, 'status': 'enabled', 'script': COUNT.format(name)})
        self.wait_placed(self.members)
        self.leader = next(m for m in self.members if m.stats('kapacitor_alerts')['leads'])
        wait_for('a member selects', self.selecting, 30, 0.25)

    def selecting(self):
        return [m for m in self.members if m.stats('kapacitor_forwarding')['selects']]

    def wait_placed(self, members):
        def is_placed():
            moving = [member.stats('kapacitor_handover') for member in members]
            running = sorted(task for member in members for task in member.running())
            return running == sorted(self.tasks * self.redundancy) and not any(m['seeking'] or m['leaving'] for m in moving)
        wait_for('each task runs on its members', is_placed, 30, 0.25)

    def expect_counts(self, members, count):
        """Each replica has had so many points, and the last one is the newest."""
        self.expect_rows(members, (count, count - 1))

    def expect_rows(self, members, expected):
        def latest(member, task):
            series = member.get(f'/tasks/{task}/out')['series']
            row = dict(zip(series[0]['columns'], series[0]['values'][0])) if series else {}
            return row.get('n'), row.get('v')

        def wrong():
            found = {(m.hostname, task): latest(m, task) for m in members for task in m.running()}
            return {replica: row for replica, row in found.items() if row != expected}
        try:
            wait_for('the tasks have all points', lambda: not wrong(), 10, 0.25)
        except Failed:
            self.fail(f'expected the count and value {expected}: {wrong()}')

    def test_a_member_gets_only_its_measurements_and_takes_over_any_task(self):
        self.start(1, 30)
        member = self.selecting()[0]
        others = [m for m in self.members if m is not member]
        for n, to in enumerate([member, *others]):  # Its own write reaches the leader after its selection.
            to.write(lines(self.measurements, 500 * n, 500 * n + 500))
        self.expect_counts(self.members, 2500)
        got = received(member)
        self.assertEqual(set(got.values()), {2500})
        self.assertLessEqual(member.running(), set(got))
        self.assertLess(set(got), set(self.tasks))
        full = [m for m in self.members if received(m) == dict.fromkeys(self.measurements, 2500)]
        self.assertIn(self.leader, full)
        self.assertGreaterEqual(len(full), 3)

        script = """stream|from().measurement('unread')|alert().crit(lambda: "v" == 7).post('http://localhost')"""
        _, body = member.request('POST', '/kapacitor/v1/backtests', {'script': script, 'dbrps': DBRPS}, timeout=60)
        result = json.loads(body.splitlines()[-1])['result']
        self.assertEqual((result['points'], result['rules'][0]['alerts']), (2500, 1))
        self.assertIn('"unread"', json.dumps(member.get('/input/schema')))
        self.assertIn('"unread"', json.dumps(member.get('/data')))

        left = [member, self.leader]
        kill_together([m for m in self.members if m not in left])
        self.wait_placed(left)
        member.write(lines(self.measurements, 2400, 2501))
        self.expect_counts(left, 2501)

    def test_no_point_is_lost_or_repeated_while_the_leader_is_killed(self):
        self.start(2, 12)
        sent, stopping = [0], threading.Event()

        def write():
            """Each write repeats the points of the previous one."""
            for member in itertools.takewhile(lambda _: not stopping.is_set(), itertools.cycle(self.members)):
                try:
                    member.write(lines(self.measurements, max(sent[0] - 1, 0), sent[0] + 1))
                    sent[0] += 1
                except (OSError, Failed, http.client.HTTPException):
                    pass
                stopping.wait(0.02)
        writer = threading.Thread(target=write)
        writer.start()
        try:
            wait_for('points are written', lambda: sent[0] > 20)
            self.leader.kill()
            left = [m for m in self.members if m is not self.leader]
            self.wait_placed(left)
        finally:
            stopping.set()
            writer.join()
        left[0].write(lines(self.measurements, 0, sent[0] + 1))
        self.expect_counts(left, sent[0] + 1)

    def test_no_point_counts_twice_when_a_member_that_has_selected_leads_after_a_restart_of_all(self):
        self.start(1, 12)
        last = self.selecting()[0]
        last.write(lines(self.measurements, 0, 100))
        others = [m for m in self.members if m is not last]
        for member in others:
            member.kill(signal.SIGTERM)
        self.wait_placed([last])
        last.write(lines(self.measurements, 100, 101))
        last.kill(signal.SIGTERM)
        for member in [last, *others]:
            member.start(wait=False)
        wait_for('all members answer', lambda: all(member.answers() for member in self.members))
        wait_one_view(self.members)
        self.wait_placed(self.members)
        last.write(lines(self.measurements, 101, 102))
        self.expect_counts(self.members, 102)

    def test_a_task_that_is_changed_to_another_measurement_gets_no_repeated_point(self):
        self.start(2, 8)
        self.leader.write(lines(['unread'], 0, 1000))
        resent, stopping = [0], threading.Event()

        def resend():
            while not stopping.wait(0.01):
                self.leader.write(lines(['unread'], resent[0] % 1000, resent[0] % 1000 + 1))
                resent[0] += 1
        writer = threading.Thread(target=resend)
        writer.start()
        try:
            for task in self.tasks:
                script = COUNT.format('unread')
                self.assertEqual(self.leader.request('PATCH', f'/kapacitor/v1/tasks/{task}', {'script': script, 'reload': True})[0], 200)
            until = resent[0] + 100
            wait_for('more points are repeated', lambda: resent[0] > until)
        finally:
            stopping.set()
            writer.join()
        self.wait_placed(self.members)
        self.leader.write(lines(['unread'], 1000, 1001))
        self.expect_rows(self.members, (1, 1000))

    def test_a_recording_gets_all_measurements_at_once(self):
        self.start(2, 24)
        member = wait_for('a member with a task selects', lambda: next((m for m in self.selecting() if m.running()), None))
        member.post('/recordings/stream', {'id': 'all', 'task': min(member.running()), 'stop': '2100-01-01T00:00:00Z'})
        self.leader.write(lines(self.measurements, 0, 1000))
        self.expect_counts(self.members, 1000)
        wait_for('the member has all points', lambda: received(member) == dict.fromkeys(self.measurements, 1000))


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
