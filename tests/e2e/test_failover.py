#!/usr/bin/env python3
"""With `task-redundancy = 1`, the tasks of members that fail continue on the others.

usage: test_failover.py DEBUG_BUILD [RELEASE_BUILD]
"""
import collections
import contextlib
import pathlib
import signal
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, Failed, Feeder, Sink, identity, kill_together, wait_for, wait_one_view  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
MOVE_SECONDS = 15  # KAP_MOVE_NS
DEADMAN = """stream|from().measurement('m').groupBy('host')|deadman(0.0, 1s).id('{{ index .Tags "host" }}').message('%s').post('%s')"""


class Failover(unittest.TestCase):
    maxDiff = None
    tests_per_part = 1

    def start(self, size, script):
        """Defines 24 tasks. Returns the members in the order of their numbers of tasks."""
        cluster = Cluster(BUILD, [f'server{n}' for n in range(size)], '[task]\n  snapshot-interval = "2s"\n')
        self.addCleanup(cluster.__exit__, None, None, None)
        members = cluster.members
        for member in members:
            member.set_task_redundancy(1)
        wait_one_view(cluster.start().join().members)
        self.tasks = {f't{n}' for n in range(24)}
        for task in self.tasks:
            members[0].post('/tasks', {'id': task, 'dbrps': [{'db': 'machine', 'rp': 'autogen'}], 'status': 'enabled',
                                       'script': script(task)})
        wait_for('each task runs once', lambda: sorted(t for m in members for t in m.running()) == sorted(self.tasks))
        return sorted(members, key=lambda m: len(m.running()))

    def test_a_single_survivor_runs_all_tasks_in_time(self):
        survivor, *others = self.start(5, lambda task: 'stream|from()')
        kill_together(others)
        wait_for('the survivor runs all tasks', lambda: survivor.running() == self.tasks, MOVE_SECONDS, 0.25)

    def test_tasks_move_in_time_when_most_members_hang(self):
        survivor, *others = self.start(5, lambda task: 'stream|from()')
        self.addCleanup(kill_together, others)
        for member in others:
            member.kill(signal.SIGSTOP)
        wait_for('the survivor runs all tasks', lambda: survivor.running() == self.tasks, MOVE_SECONDS, 0.25)

    def test_a_deadman_that_moves_sends_the_same_alerts_as_one_that_stays(self):
        sink, hosts = Sink(), {'steady', 'before', 'during'}
        self.addCleanup(sink.close)
        *left, victim = self.start(3, lambda task: DEADMAN % (task, sink.url))
        feeder = Feeder(left[:1], lambda: ''.join(f'm,host={host} v=1 {time.time_ns()}\n' for host in tuple(hosts)), 0.1)
        self.addCleanup(feeder.stop)
        stays = min(self.tasks - victim.running())

        def events(until='9'):
            """A delivery that was in progress may be repeated."""
            by_task = collections.defaultdict(list)
            for delivery in {(d.event['message'], d.key): d for d in sink.all() if d.event['id'] and d.event['time'] <= until}.values():
                by_task[delivery.event['message']].append(identity(delivery))
            return {task: sorted(by_task[task]) for task in self.tasks}

        def has(host, level, count=1):
            return sum(e[0] == host and e[2] == level for e in events()[stays]) >= count
        wait_for('the tasks know the hosts', lambda: feeder.sent >= 3 * 30)
        hosts.remove('before')
        wait_for('a host is missed', lambda: has('before', 'CRITICAL', 2))
        hosts.remove('during')
        victim.kill()
        wait_for('another host is missed', lambda: has('during', 'CRITICAL'))
        hosts.update({'before', 'during'})
        wait_for('both hosts are back', lambda: has('before', 'OK') and has('during', 'OK'))
        until = max(event[1] for event in events()[stays])
        wait_for('the tasks have moved', lambda: left[0].running() | left[1].running() == self.tasks, MOVE_SECONDS)
        with contextlib.suppress(Failed):  # The assertion shows the difference.
            wait_for('all tasks agree', lambda: len({tuple(got) for got in events(until).values()}) == 1)
        self.assertEqual(events(until), dict.fromkeys(self.tasks, events(until)[stays]))


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
