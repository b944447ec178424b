#!/usr/bin/env python3
"""The tasks of members that fail continue in time, and a deadman evaluates the intervals in which its task did not run.

usage: test_failover.py DEBUG_BUILD [RELEASE_BUILD]
"""
import collections
import contextlib
import pathlib
import signal
import socket
import sys
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, Failed, Feeder, Sink, identity, kill_together, wait_for, wait_one_view, wait_settled  # noqa: E402
from endpoint import Endpoint  # noqa: E402
from influxdb import InfluxDB  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
NO_CHECKPOINT = 'task continues without a checkpoint'
MOVE_SECONDS = 15  # KAP_MOVE_NS
SUM = "stream|from()|cumulativeSum('v').as('v')|httpOut('out')"
HOSTS = ('steady', 'before', 'during')
DEADMAN = """stream|from().measurement('m').groupBy('host')|deadman(0.0, 1s).id('{{ index .Tags "host" }}').message('%s').post('%s')"""


class PunctualWriter:
    """Begins each write at once, even if earlier ones still wait for their responses.

    A write waits for a leader that was killed until its connections close, which can take over a second on a busy machine.
    A client that sent nothing meanwhile would leave a real gap for a deadman with an interval of one second."""

    def __init__(self, member):
        self.member, self.pool = member, ThreadPoolExecutor(max_workers=50)

    def write(self, lines):
        self.pool.submit(self.member.write, lines)

    def close(self):
        self.pool.shutdown()


class Failover(unittest.TestCase):
    maxDiff = None
    tests_per_part = 2

    def start(self, size, script, redundancy=1, without_log=0, tasks=24, backfills=False):
        """Returns the members in the order of their numbers of tasks."""
        settings = '[task]\n  snapshot-interval = "2s"\n'
        cluster = Cluster(BUILD, [f'server{n}' for n in range(size)], settings)
        self.addCleanup(cluster.__exit__, None, None, None)
        members = cluster.members
        if backfills:
            influxdb = InfluxDB(cluster.folder, subscriber=False)
            self.addCleanup(influxdb.stop)
            influxdb.start().query('CREATE DATABASE machine')
            for member in members:
                member.set_influxdb(f'{influxdb.make_section()}{settings}  fill = true\n')
        for member in members:
            member.set_task_redundancy(redundancy)
        for member in members[:without_log]:
            member.config.write_text(member.config.read_text() + '[input]\n  size = "0"\n')
        wait_one_view(cluster.start().join().members)
        self.tasks = {f't{n}' for n in range(tasks)}
        for task in self.tasks:
            members[0].post('/tasks', {'id': task, 'dbrps': [{'db': 'machine', 'rp': 'autogen'}], 'status': 'enabled',
                                       'script': script(task)})
        self.await_placement(members, redundancy)
        return sorted(members, key=lambda m: len(m.running()))

    def await_placement(self, members, redundancy):
        def is_placed():
            running = [m.running() for m in members]
            return all(m.stats('kapacitor_handover')['seeking'] == 0 for m in members) and \
                sorted(task for tasks in running for task in tasks) == sorted([*self.tasks] * redundancy)
        wait_for('the tasks are placed', is_placed, MOVE_SECONDS)

    def check_sums(self, member):
        """The tasks had a sum of 1."""
        def sums():
            rows = {task: member.get(f'/tasks/{task}/out')['series'] for task in self.tasks}
            return {task: series[0]['values'][0][1] if series else 0 for task, series in rows.items()}
        member.write('m v=2')
        wait_for('all tasks have the point', lambda: min(sums().values()) >= 2)
        self.assertEqual(sums(), dict.fromkeys(self.tasks, 3))

    def await_state(self, members):
        """Until these members have a checkpoint of each task that is not empty."""
        def has_state(member, task):
            path = member.folder / f'data/checkpoints/{task}.checkpoint'
            return path.exists() and path.read_bytes().partition(b'\n')[2]
        wait_for('the checkpoints', lambda: all(has_state(m, task) for m in members for task in self.tasks))

    def test_a_single_survivor_runs_all_tasks_in_time_and_with_their_state(self):
        survivor, *others = self.start(5, lambda task: SUM, without_log=5)
        survivor.write('m v=1')
        self.await_state([survivor])
        kill_together(others)
        wait_for('the survivor runs all tasks', lambda: survivor.running() == self.tasks, MOVE_SECONDS, 0.25)
        self.check_sums(survivor)

    def test_tasks_move_in_time_when_most_members_hang(self):
        survivor, *others = self.start(5, lambda task: 'stream|from()')
        self.addCleanup(kill_together, others)
        for member in others:
            member.kill(signal.SIGSTOP)
        wait_for('the survivor runs all tasks', lambda: survivor.running() == self.tasks, MOVE_SECONDS, 0.25)

    def test_a_task_that_loses_both_replicas_continues_from_the_checkpoint_of_its_standby(self):
        members = self.start(4, lambda task: SUM, 2, without_log=4, tasks=60)
        left = members[:2]
        members[0].write('m v=1')
        left[0].stop()  # A recent start must not count as a newer state.
        left[0].start()
        self.await_placement(members, 2)
        self.await_state(left)
        warnings = [m.log.read_text().count(NO_CHECKPOINT) for m in left]  # A first start that is 2 s late warns too.
        kill_together(members[2:])
        self.await_placement(left, 2)
        self.check_sums(left[0])
        self.assertEqual([m.log.read_text().count(NO_CHECKPOINT) for m in left], warnings)

    def test_a_point_that_two_views_have_logged_counts_once_after_a_failover(self):
        """The standby has logged the point at a later position than the member whose checkpoint it has."""
        members = self.start(2, lambda task: SUM, tasks=8)
        standby, owner = members
        for member, other in (owner, standby), (standby, owner):
            other.kill(signal.SIGSTOP)
            member.kill(signal.SIGCONT)
            wait_for('it continues alone', lambda m=member: m.running() == self.tasks, 2 * MOVE_SECONDS)
            member.write('m v=1 1')
        owner.kill(signal.SIGCONT)
        wait_one_view(members)
        self.await_placement(members, 1)
        kept = standby.stats('kapacitor_handover')['checkpoints_kept'] + 2 * len(owner.running())
        wait_for('new checkpoints', lambda: standby.stats('kapacitor_handover')['checkpoints_kept'] >= kept)
        owner.kill()
        self.await_placement([standby], 1)
        self.check_sums(standby)

    def test_a_member_that_is_removed_while_suspended_sends_no_old_alerts(self):
        sink = Sink()
        self.addCleanup(sink.close)
        members = self.start(3, lambda task: f"stream|from()|alert().id('{task}').crit(lambda: \"v\" > 0).post('{sink.url}')")
        _, removed, leader = sorted(members, key=lambda m: m.stats('kapacitor_alerts')['leads'])
        path = f'/kapacitor/v1/cluster/members/{removed.member_id}'
        self.addCleanup(removed.kill, signal.SIGCONT)
        removed.kill(signal.SIGSTOP)
        leader.write('m v=1')
        self.assertEqual(leader.request('DELETE', path, timeout=30)[0], 204)
        leader.write('m v=0')
        wait_for('the alerts and their recoveries', lambda: len(sink.all()) >= 2 * len(self.tasks), MOVE_SECONDS)
        removed.kill(signal.SIGCONT)
        wait_for('it is alone, and has ended its tasks', lambda: len(removed.statuses()) == 1 and not removed.running())
        wait_settled([removed])
        self.assertEqual(collections.Counter(d.event['level'] for d in sink.all()), dict.fromkeys(('CRITICAL', 'OK'), len(self.tasks)))

    def test_a_member_keeps_the_lead_while_the_former_leader_exits(self):
        """A request that hangs keeps the leader from handing over, and it reports its view until its process ends."""
        arrived, released = threading.Event(), threading.Event()
        endpoint = Endpoint(lambda request: arrived.set() or released.wait() and 200)
        self.addCleanup(endpoint.close)
        self.addCleanup(released.set)
        members = self.start(2, lambda task: f"stream|from()|alert().crit(lambda: TRUE).post('{endpoint.url}')", 2, tasks=1)
        follower, leader = sorted(members, key=lambda m: m.stats('kapacitor_alerts')['leads'])
        leader.write('m v=1')
        wait_for('the request', arrived.is_set)
        before = len(follower.log.read_text())
        self.assertEqual(leader.stop(), 0)
        wait_one_view([follower])
        self.assertNotIn('this member joins the alert delivery again', follower.log.read_text()[before:])

    def test_a_new_task_that_waits_for_its_state_leaves_the_members_ready(self):
        """Its backfill hangs, as InfluxDB does not respond. After a restart the task is no longer new."""
        influxdb = self.enterContext(socket.create_server(('127.0.0.1', 0)))
        cluster = self.enterContext(Cluster(BUILD, ['serverA', 'serverB']))
        for member in cluster.members:
            member.set_influxdb(f'[[influxdb]]\n  enabled = true\n  name = "hangs"\n  default = true\n  disable-subscriptions = true\n'
                                f'  urls = ["http://127.0.0.1:{influxdb.getsockname()[1]}"]\n[task]\n  fill = true\n')
            member.set_task_redundancy(2)
        first, second = cluster.start().join().members
        wait_one_view(cluster.members)
        wait_for('both are ready', lambda: all(m.request('GET', '/ready')[0] == 200 for m in cluster.members))
        first.post('/tasks', {'id': 't', 'dbrps': [{'db': 'machine', 'rp': 'autogen'}], 'status': 'enabled',
                              'script': "stream|from().measurement('m')|window().period(1h).every(1m)|sum('v')|httpOut('out')"})
        wait_for('both are reported', lambda: sum(p['name'] == 'MemberNotReady' for p in first.get('/cluster/status')['problem-list']) >= 2)
        self.assertEqual([m.request('GET', '/ready')[0] for m in cluster.members], [200, 200])
        second.kill()
        second.start()
        wait_for('it restores the task', lambda: 'tasks wait for their state' in second.request('GET', '/ready')[1])

    def test_a_stop_takes_no_round_trip_for_each_task(self):
        leaving, staying = self.start(2, lambda task: SUM, 2, tasks=100)
        calls = staying.stats('kapacitor_cluster')['rpc_calls_in']
        self.assertEqual(leaving.stop(), 0)
        self.assertLess(staying.stats('kapacitor_cluster')['rpc_calls_in'] - calls, len(self.tasks) / 2)

    def test_a_looped_point_does_not_wait_for_the_next_write(self):
        """The survivor of two holds new input for a minute, and the ticks of the deadman are ahead of the looped point."""
        sink = Sink()
        self.addCleanup(sink.close)
        scripts = {'t0': "stream|from()|kapacitorLoopback().database('looped').retentionPolicy('autogen')",
                   't1': DEADMAN % ('silent', sink.url)}
        survivor, leader = sorted(self.start(2, scripts.get, 2, tasks=2), key=lambda m: m.stats('kapacitor_alerts')['leads'])
        leader.post('/tasks', {'id': 'reader', 'dbrps': [{'db': 'looped', 'rp': 'autogen'}], 'status': 'enabled', 'script':
                               f"stream|from()|alert().message('looped').crit(lambda: \"v\" > 0).post('{sink.url}')"})
        wait_for('both run it', lambda: all('reader' in m.running() for m in (survivor, leader)))
        self.addCleanup(leader.kill)
        leader.kill(signal.SIGSTOP)
        survivor.write('m,host=a v=1')
        wait_for('the alert', lambda: any(d.event['message'] == 'looped' for d in sink.all()), MOVE_SECONDS)

    def check_deadman(self, disturb, redundancy=1, every=0.1, backfills=False):
        """Hosts fall silent around disturb(members, tasks). It returns the members that run, and leaves one task alone."""
        sink, hosts = Sink(), set(HOSTS)
        self.addCleanup(sink.close)
        members = self.start(3, lambda task: DEADMAN % (task, sink.url), redundancy, tasks=8 if redundancy == 3 else 14,
                             backfills=backfills)
        feeder = Feeder(members[:1], lambda: ''.join(f'm,host={host} v=1 {time.time_ns()}\n' for host in tuple(hosts)), every)
        self.addCleanup(feeder.stop)
        stays = min(members[1].running())

        def events(until='9'):
            """A delivery that was in progress may be repeated."""
            by_task = collections.defaultdict(list)
            for delivery in {(d.event['message'], d.key): d for d in sink.all() if d.event['time'] <= until}.values():
                if delivery.event['id'] in HOSTS:  # A task that starts before the data alerts without a host.
                    by_task[delivery.event['message']].append(identity(delivery))
            return {task: sorted(by_task[task]) for task in self.tasks}

        def has(host, level, count=1):
            return sum(e[0] == host and e[2] == level for e in events()[stays]) >= count
        wait_for('the tasks know the hosts', lambda: feeder.sent >= len(HOSTS) * 3 / every)
        hosts.remove('before')
        wait_for('a host is missed', lambda: has('before', 'CRITICAL', 2))
        hosts.remove('during')
        left = disturb(members, self.tasks - {stays})
        wait_for('another host is missed', lambda: has('during', 'CRITICAL'))
        hosts.update(HOSTS)
        wait_for('both hosts are back', lambda: has('before', 'OK') and has('during', 'OK'))
        until = max(event[1] for event in events()[stays])
        wait_for('the tasks run', lambda: {task for member in left for task in member.running()} == self.tasks, MOVE_SECONDS)
        with contextlib.suppress(Failed):  # The assertion shows the difference.
            wait_for('all tasks agree', lambda: len({tuple(got) for got in events(until).values()}) == 1)
        self.assertEqual(events(until), dict.fromkeys(self.tasks, events(until)[stays]))

    def test_a_deadman_that_moves_misses_no_interval(self):
        def kill(members, _):
            members[-1].kill()
            return members[:-1]
        self.check_deadman(kill)

    @staticmethod
    def restart_last_member(members, _):
        members[-1].kill()
        time.sleep(0.7)
        members[-1].start()
        return members

    def test_a_deadman_whose_member_restarts_at_once_misses_no_interval(self):
        """The member misses a write, and usually joins in a pause of the input."""
        self.check_deadman(self.restart_last_member, every=0.6)

    def test_a_deadman_that_could_be_backfilled_after_a_restart_misses_no_interval(self):
        self.check_deadman(self.restart_last_member, backfills=True)

    def test_a_deadman_does_not_alert_for_missed_points_that_no_other_member_has_logged(self):
        sink, hosts = Sink(), set(HOSTS)
        self.addCleanup(sink.close)
        other, restarts = sorted(self.start(2, lambda task: DEADMAN % (task, sink.url), without_log=1), key=lambda m: m.hostname)
        writer = PunctualWriter(other)
        self.addCleanup(writer.close)
        feeder = Feeder([writer], lambda: ''.join(f'm,host={host} v=1 {time.time_ns()}\n' for host in tuple(hosts)), 0.1)
        self.addCleanup(feeder.stop)
        wait_for('the tasks know the hosts', lambda: feeder.sent >= 3 * 30)
        restarts.kill()
        time.sleep(2)  # It misses the points of a whole interval, and is back before its tasks move.
        restarts.start()
        hosts.remove('during')
        wait_for('all tasks miss a host', lambda: {d.event['message'] for d in sink.all() if d.event['id'] == 'during'} == self.tasks)
        self.assertEqual({d.event['id'] for d in sink.all()} & set(HOSTS), {'during'})

    def test_a_deadman_that_is_reloaded_misses_no_interval(self):
        def reload(members, tasks):
            for task in sorted(tasks)[:6]:
                members[0].client('kapacitor', 'reload', task)
            return members
        self.check_deadman(reload, redundancy=3)


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
