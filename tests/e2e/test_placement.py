#!/usr/bin/env python3
"""Tasks move between members with their state: whoever runs them, what comes out is what a daemon that never stopped and
never shared gives.

usage: test_placement.py DEBUG_BUILD [RELEASE_BUILD]
"""
import json
import pathlib
import random
import re
import signal
import sys
import threading
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, Failed, Member, Sink, kill_together, soak_only, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
FAST = pathlib.Path(sys.argv[2] if len(sys.argv) > 2 else sys.argv[1]).resolve()
CONFIG = '[task]\n  snapshot-interval = "{interval}"\n'
SCRIPTS = {
    'window': "stream|from().measurement('m').groupBy('g')|window().period(60s).every(20s).align()|sum('v')",
    'counted': "stream|from().measurement('m').groupBy('g')|window().periodCount(7).everyCount(3)|mean('v')",
    'state_count': "stream|from().measurement('m').groupBy('g')|stateCount(lambda: \"v\" > 3)",
    'sigma': "stream|from().measurement('m').groupBy('g')|eval(lambda: sigma(float(\"v\"))).as('s').keep('s', 'v')",
    'join': ("var k = stream|from().measurement('k').groupBy('g')\n"
             "stream|from().measurement('m').groupBy('g')|join(k).as('m', 'k').tolerance(2s)"),
}
COPIES = 3  # of each script, under different names


def lines(first, last):
    """One point of both measurements and three groups for each second; `k` comes late now and then."""
    rng = random.Random(7)
    out = []
    for second in range(last):
        for group in 'abc':
            v, w, late = rng.randrange(8), rng.randrange(100) / 8, rng.random() < 0.3
            if second < first:
                continue
            at = 1700000000 + second
            out.append(f'm,g={group} v={v}i {at}')
            out.append(f'k,g={group} w={w} {at - 1 if late else at}')
    return '\n'.join(out) + '\n'


class Flow:
    """Feeds a second of data at a time to every member that answers, until stopped; returns where it has come to. Data
    reaches one that is late 0.9 s after the others, from a thread of its own. A member that returns is first sent the seconds
    that it has missed and the late one still lacks. The cluster would otherwise get another order than the steady daemon."""
    EVERY, LATE = 0.04, 0.9

    def __init__(self, members, at, late=None):
        self.members, self.at, self.late = [m for m in members if m is not late], at, late
        self.stopping, self.times = threading.Event(), {}
        self.late_at = at
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.behind = threading.Thread(target=self.run_late, daemon=True)
        self.thread.start()
        self.behind.start()

    @staticmethod
    def feed(member, first, last):
        try:
            member.write(lines(first, last), precision='s')
            return True
        except (OSError, Failed):
            return False

    def run(self):
        accepted = dict.fromkeys(self.members, self.at)
        while not self.stopping.wait(self.EVERY):
            self.times[self.at] = time.monotonic()
            for member in self.members:
                first = min(max(accepted[member], self.late_at), self.at) if self.late else self.at
                if self.feed(member, first, self.at + 1):
                    accepted[member] = self.at + 1
            self.at += 1

    def run_late(self):
        while self.late and (self.thread.is_alive() or self.late_at < self.at):
            time.sleep(self.EVERY / 4)
            first = last = self.late_at
            while last in self.times and self.times[last] + self.LATE <= time.monotonic():
                last += 1
            if last > first:
                self.feed(self.late, first, last)
            self.late_at = last

    def stop(self):
        self.stopping.set()
        self.thread.join()
        self.behind.join()
        return self.at


class Placement(unittest.TestCase):
    maxDiff = None

    def make(self, names, redundancy=1, interval='1h', more=''):
        """A cluster of some of the members, others that are not in it yet, and a daemon apart that never stops."""
        config = CONFIG.format(interval=interval) + more
        cluster = Cluster(BUILD, names, config)
        for member in cluster.members:
            member.set_task_redundancy(redundancy)
        self.addCleanup(cluster.__exit__, None, None, None)
        cluster.start()
        self.steady = Member(BUILD, cluster.folder, 'steady', config)
        self.addCleanup(self.steady.stop)
        self.steady.start()
        return cluster

    def define(self, *members):
        self.tasks = [f'{name}{i}' for name in SCRIPTS for i in range(COPIES)]
        for member in members:
            for task in self.tasks:
                member.post('/tasks', {'id': task, 'dbrps': [{'db': 'machine', 'rp': 'autogen'}], 'status': 'enabled',
                                       'script': SCRIPTS[task[:-1]] + "|httpOut('out')"})

    def settled(self, members, copies=1):
        """Every task runs as often as it should; who runs what."""
        where = {m.hostname: m.running() for m in members}
        counts = {t: sum(t in w for w in where.values()) for t in self.tasks}
        return where if all(n == copies for n in counts.values()) else None

    def wait_settled(self, members, copies=1, seconds=30):
        return wait_for('every task runs where it should', lambda: self.settled(members, copies), seconds)

    def output(self, member, task):
        status, body = member.request('GET', f'/kapacitor/v1/tasks/{task}/out')
        return json.loads(body) if status == 200 else None

    def check_equal(self, members):
        """What each task says where it runs is what the steady daemon says."""
        def differing():
            where = {m.hostname: m.running() for m in members}
            return [(m.hostname, t) for m in members for t in where[m.hostname]
                    if self.output(m, t) != self.output(self.steady, t)]
        try:
            wait_for('all say the same', lambda: not differing(), 10)
        except Failed:
            for hostname, task in differing():
                member = next(m for m in members if m.hostname == hostname)
                self.assertEqual(self.output(member, task), self.output(self.steady, task), f'{task} on {hostname}')

    @soak_only
    def test_a_member_that_is_added_takes_its_share_while_data_flows(self):
        cluster = self.make(('serverA', 'serverB', 'serverC'))
        a, b, c = cluster.members
        a.client('kapacitor-ctl', 'member', 'add', b.rpc_address)
        self.define(a, self.steady)
        before = self.wait_settled((a, b))
        flow = Flow([a, b, c, self.steady], 0)
        time.sleep(1)
        a.client('kapacitor-ctl', 'member', 'add', c.rpc_address)
        wait_for('the new one runs some', lambda: c.running(), 20)
        after = self.wait_settled((a, b, c))
        time.sleep(1)
        at = flow.stop()
        for member in (a, b, c, self.steady):
            member.write(lines(at, at + 90), precision='s')
        self.check_equal((a, b, c))
        for host in ('serverA', 'serverB'):
            self.assertLessEqual(after[host], before[host], 'only what had to move moved')

    def test_a_member_that_leaves_hands_its_tasks_over(self):
        cluster = self.make(('serverA', 'serverB'))
        a, b = cluster.members
        cluster.join()
        self.define(a, self.steady)
        self.wait_settled((a, b))
        flow = Flow([a, b, self.steady], 0)
        time.sleep(1)
        self.assertEqual(b.stop(), 0)
        self.wait_settled((a,))
        time.sleep(0.5)
        flow.stop()
        b.start()
        flow = Flow([a, b, self.steady], flow.at)
        wait_for('it runs some again', lambda: b.running(), 20)
        self.wait_settled((a, b))
        time.sleep(0.5)
        at = flow.stop()
        for member in (a, b, self.steady):
            member.write(lines(at, at + 90), precision='s')
        self.check_equal((a, b))

    @soak_only
    def test_a_member_that_is_removed_hands_its_tasks_over(self):
        cluster = self.make(('serverA', 'serverB'))
        a, b = cluster.members
        cluster.join()
        self.define(a, self.steady)
        self.wait_settled((a, b))
        flow = Flow([a, b, self.steady], 0)
        time.sleep(1)
        a.client('kapacitor-ctl', 'member', 'remove', b.member_id)
        self.wait_settled((a,))
        time.sleep(0.5)
        at = flow.stop()
        for member in (a, self.steady):
            member.write(lines(at, at + 90), precision='s')
        self.check_equal((a,))
        wait_for('the removed one runs nothing', lambda: not b.running())

    def test_after_a_crash_the_next_goes_on_from_the_checkpoint(self):
        cluster = self.make(('serverA', 'serverB', 'serverC'), interval='300ms')
        a, b, c = cluster.members
        cluster.join()
        self.define(a, self.steady)
        self.wait_settled((a, b, c))
        kept = sum(m.stats('kapacitor_handover')['checkpoints_kept'] for m in (a, c))
        for member in (a, c, self.steady, b):  # points that a member gets after b's checkpoint count as newer than it
            member.write(lines(0, 47), precision='s')
        wait_for('the others have its checkpoints', lambda: sum(m.stats('kapacitor_handover')['checkpoints_kept'] for m in (a, c)) > kept)
        b.kill(signal.SIGKILL)
        self.wait_settled((a, c))
        for member in (a, c, self.steady):
            member.write(lines(47, 140), precision='s')
        self.check_equal((a, c))

    def test_after_a_stop_of_all_a_task_continues_from_the_member_that_ran_it_last(self):
        """Without an input log, the member that stopped first cannot get the points that it has missed."""
        cluster = self.make(('serverA', 'serverB'), more='[input]\n  size = "0"\n')
        a, b = cluster.members
        cluster.join()
        self.define(a, self.steady)
        before = self.wait_settled((a, b))
        for first, last, stopping in (0, 31, b), (31, 47, a):
            for member in (a, self.steady):
                member.write(lines(first, last), precision='s')
            self.assertEqual(stopping.stop(), 0)
        cluster.start()
        wait_for('the tasks are back', lambda: self.settled((a, b)) == before, 30)
        for member in (b, self.steady):
            member.write(lines(47, 65), precision='s')
        self.check_equal((a, b))

    def come_back(self, late):
        cluster = self.make(('serverA', 'serverB'), redundancy=0)
        a, b = cluster.members
        cluster.join()
        self.define(a, self.steady)
        self.wait_settled((a, b), 2)
        flow = Flow([a, b, self.steady], 0, cluster.members[late])
        time.sleep(1)
        b.kill(signal.SIGKILL)
        time.sleep(1)
        b.start()
        self.wait_settled((a, b), 2)
        time.sleep(0.3)
        at = flow.stop()
        for member in (a, b, self.steady):
            member.write(lines(at, at + 90), precision='s')
        self.check_equal((a, b))
        self.assertIn('task continues here with its state', b.log.read_text())

    def test_a_copy_that_comes_back_takes_its_state_from_the_other(self):
        self.come_back(late=1)

    @soak_only
    def test_a_copy_that_comes_back_gets_points_before_the_other(self):
        self.come_back(late=0)

    @soak_only
    def test_what_was_kept_for_members_that_were_away_counts_once(self):
        """As Telegraf does: each member's output keeps what it did not take, and sends it with the next. One is killed and
        one is stopped, in turn, so the second takes its state from one that took its own before. Both ask again."""
        cluster = self.make(('serverA', 'serverB', 'serverC'), redundancy=0)
        a, b, c = cluster.members
        cluster.join()
        self.define(a, self.steady)
        self.wait_settled((a, b, c), 3)
        everyone, at, kept = (a, b, c, self.steady), 0, {}

        def flush(*members):
            for member in members:
                member.write(lines(kept.get(member, 0), at), precision='s')
                kept[member] = at

        for away, signal_ in ((b, signal.SIGKILL), (c, signal.SIGTERM), (a, signal.SIGKILL)):
            at += 30
            flush(*everyone)
            away.kill(signal_)
            at += 30
            flush(*(m for m in everyone if m is not away))
            away.start()
            self.wait_settled((a, b, c), 3)
            at += 7
            if away is not c:  # else the next one is away before this has got what was kept for it
                flush(*everyone)
        at += 90
        flush(*everyone)
        self.check_equal((a, b, c))

    @soak_only
    def test_the_other_dies_while_its_state_is_asked_for(self):
        """What came from the first moment on has been kept, so the own checkpoint will do."""
        cluster = self.make(('serverA', 'serverB'), redundancy=0)
        a, b = cluster.members
        cluster.join()
        self.define(a, self.steady)
        self.wait_settled((a, b), 2)
        for member in (a, b, self.steady):
            member.write(lines(0, 47), precision='s')
        self.assertEqual(b.stop(), 0)
        b.start()
        for member in (a, b, self.steady):
            member.write(lines(47, 90), precision='s')
        time.sleep(0.5)  # its points are listed by now, but not taken
        a.kill(signal.SIGKILL)
        self.wait_settled((b,))
        for member in (b, self.steady):
            member.write(lines(90, 180), precision='s')
        self.check_equal((b,))


class LargeState(unittest.TestCase):
    def test_a_state_of_300_megabytes_moves_while_points_arrive(self):
        """Each of six windows has a copy of the texts. A damaged text is not counted."""
        text, windows, points = 'x' * 50000, range(6), 1000
        script = f"var text = '{text}'\nvar all = stream|from().measurement('m').groupBy('g')\n" + '\n'.join(
            f"""all|window().period({n + 1}h).every(1h)|where(lambda: "s" == text)|count('s')|httpOut('w{n}')"""
            for n in windows)
        with Cluster(FAST, ('serverA', 'serverB'), CONFIG.format(interval='1h') + '[input]\nsize = "0"\n') as cluster:
            a, b = cluster.start().members
            a.post('/tasks', {'id': 't', 'dbrps': [{'db': 'machine', 'rp': 'autogen'}], 'status': 'enabled', 'script': script})

            def write(first, last, start_ms=1700000000000):
                a.write('\n'.join(f'm,g={n % 50} s="{text}" {start_ms + n}' for n in range(first, last)), precision='ms')

            def write_until_moved():
                nonlocal points
                write(points, points + 1)
                points += 1
                return re.search(r'task continues here with its state.* bytes=(\d+)', b.log.read_text())

            def count(member, window):
                return sum(series['values'][0][1] for series in member.get(f'/tasks/t/w{window}')['series'] or [])
            for first in range(0, points, 100):
                write(first, first + 100)
            cluster.join()
            self.assertGreater(int(wait_for('the state moves', write_until_moved, 120, 0.5)[1]), 300e6)
            wait_for('the task runs', b.running, 30)
            write(0, 50, 1700003600000)
            wait_for('the windows have each point once', lambda: all(count(b, n) == points for n in windows), 30)
            kill_together(cluster.members)  # A stop would write the checkpoints.


class Alerts(unittest.TestCase):
    def test_handlers_in_scripts_of_tasks_that_the_deliverer_does_not_run(self):
        cluster = Cluster(BUILD, ('serverA', 'serverB', 'serverC'), '')
        for member in cluster.members:
            member.set_task_redundancy(1)
        self.addCleanup(cluster.__exit__, None, None, None)
        cluster.start()
        cluster.join()
        sink = Sink()
        self.addCleanup(sink.close)
        tasks = {f't{i}' for i in range(9)}
        for task in tasks:
            cluster.members[0].post('/tasks', {
                'id': task, 'dbrps': [{'db': 'machine', 'rp': 'autogen'}], 'status': 'enabled',
                'script': f"stream|from().measurement('m')|alert().id('{task}').crit(lambda: \"v\" > 0).post('{sink.url}')"})
        for task in tasks:
            wait_for(f'{task} runs', lambda t=task: cluster.members[0].get(f'/tasks/{t}')['executing'])
        for member in cluster.members:
            wait_for(f'{member.hostname} has the tasks', lambda m=member: len(m.get('/tasks')['tasks']) == len(tasks))
            wait_for(f'{member.hostname} accepts writes', lambda m=member: m.request('GET', '/ready')[0] == 200)
        for member in cluster.members:
            member.write('m v=1 1700000000', precision='s')
        wait_for('an alert of each', lambda: {d.event['id'] for d in sink.all()} == tasks)
        self.assertEqual(len(sink.all()), len(tasks))


class AfterAnOutage(unittest.TestCase):
    @soak_only
    def test_all_tasks_run_although_members_stay_down(self):
        """A task with a replica on each member also gets the points that were written while it waited for them."""
        sink, tasks, back = Sink(), {f't{i}' for i in range(9)}, []
        self.addCleanup(sink.close)
        for redundancy, returning in (0, 2), (1, 2), (1, 1):
            cluster = Cluster(BUILD)
            for member in cluster.members:
                member.set_task_redundancy(redundancy)
            self.addCleanup(cluster.__exit__, None, None, None)
            members = cluster.start().join().members
            for task in tasks:
                members[0].post('/tasks', {
                    'id': task, 'dbrps': [{'db': 'machine', 'rp': 'autogen'}], 'status': 'enabled',
                    'script': f"stream|from()|alert().id('{task}{{{{ .Name }}}}').crit(lambda: TRUE).post('{sink.url}')"})
            wait_for('all have the tasks', lambda ms=members: all(len(m.get('/tasks')['tasks']) == len(tasks) for m in ms))
            kill_together(members)
            back.append(members[:returning])
            for member in back[-1]:
                member.start()
            for member in back[-1]:
                member.write(f'early{redundancy} v=1 1')
        for i, members in enumerate(back):
            wait_for('all tasks run', lambda ms=members: set().union(*(m.running() for m in ms)) == tasks, 40)
            for member in members:
                member.write(f'late{i} v=1 2')
        wanted = {task + name for task in tasks for name in ('early0', 'late0', 'late1', 'late2')}
        wait_for('their alerts', lambda: wanted <= {d.event['id'] for d in sink.all()})


class ManyTasks(unittest.TestCase):
    TASKS, POINTS_A_SECOND = 300, 17000

    def feed(self, members, stop):
        """Ten measurements; every second point of a measurement is in the same group."""
        at = 0
        while not stop.wait(0.04):
            text = '\n'.join(f'm{i % 10},g={i // 10 % 2} v={(at + i) % 7}i {at + i}' for i in range(self.POINTS_A_SECOND // 20))
            at += 1000000
            for member in members:
                try:
                    member.write(text)
                except (OSError, Failed):
                    pass

    @soak_only
    def test_many_tasks_come_back_while_much_data_flows(self):
        cluster = Cluster(FAST, ('serverA', 'serverB'), '')
        self.addCleanup(cluster.__exit__, None, None, None)
        cluster.start()
        a, b = cluster.members
        cluster.join()
        for i in range(self.TASKS):
            script = f"stream|from().measurement('m{i % 10}').groupBy('g')|stateCount(lambda: \"v\" < 9)|httpOut('out')"
            a.post('/tasks', {'id': f't{i}', 'dbrps': [{'db': 'machine', 'rp': 'autogen'}], 'status': 'enabled',
                              'script': script})
        stop = threading.Event()
        flow = threading.Thread(target=self.feed, args=((a, b), stop))
        flow.start()
        try:
            time.sleep(0.5)
            b.kill(signal.SIGKILL)
            b.start()
            began = time.monotonic()
            wait_for('all run again', lambda: self.moved(b)['taken'] == self.TASKS, 30)
            took = time.monotonic() - began
        finally:
            stop.set()
            flow.join()
        print(f'{self.TASKS} tasks took their state over {took:.1f} s after the start')
        self.assertEqual(self.moved(b)['failed'], 0)
        for i in range(self.TASKS):
            path = f'/kapacitor/v1/tasks/t{i}/out'
            wait_for(f't{i} has counted as many on both', lambda p=path: a.request('GET', p) == b.request('GET', p))

    @staticmethod
    def moved(member):
        return next(s['values'] for s in member.get('/debug/vars')['kapacitor'].values() if s['name'] == 'kapacitor_handover')


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
