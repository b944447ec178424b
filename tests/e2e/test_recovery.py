#!/usr/bin/env python3
"""After a restart tasks get the points that their state lacks from the input log of their server.

usage: test_recovery.py DEBUG_BUILD [RELEASE_BUILD]
"""
import collections
import contextlib
import itertools
import json
import pathlib
import shutil
import signal
import sqlite3
import sys
import threading
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import (HANG, Cluster, Sink, define_on_each, kill_together, make_random, soak_only, wait_delivered, wait_for,  # noqa: E402
                     wait_one_view, wait_stored)
from endpoint import Endpoint  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
RELEASE = pathlib.Path(sys.argv[2]).resolve() if len(sys.argv) > 2 else BUILD
COUNT = "stream|from().measurement('m')|window().periodCount(100000).everyCount(1)|count('v')|httpOut('out')"
POST_AND_COUNT = "stream|from().measurement('m')|httpPost('%s').codeField('c')|window().periodCount(99).everyCount(1)|count('v')|httpOut('out')"
NO_LOG = '[input]\nsize = "0"\n'
INFLUXDB = '[[influxdb]]\nenabled = true\nname = "out"\nurls = ["%s"]\ndisable-subscriptions = true\ncompression = "none"\n'
ALERT = """stream|from().measurement('m').groupBy('host')
    |alert().id('{{ index .Tags "host" }}').crit(lambda: "v" > 0).stateChangesOnly().post('%s')"""


class MembersWithATask(unittest.TestCase):
    def make(self, script, config='', names=('serverA', 'serverB'), build=BUILD):
        cluster = Cluster(build, names, config)
        self.addCleanup(cluster.__exit__, None, None, None)
        self.members = cluster.start().join().members
        self.members[0].post('/tasks', {'id': 't', 'dbrps': [{'db': 'd', 'rp': 'r'}], 'status': 'enabled', 'script': script})
        self.await_task()
        return self.members

    def make_with_one_replica(self, script, config='', names=('serverA', 'serverB')):
        """Returns the member that runs the task, and then the others."""
        cluster = Cluster(BUILD, names, config)
        self.addCleanup(cluster.__exit__, None, None, None)
        self.members = cluster.members
        for member in self.members:
            member.set_task_redundancy(1)
        cluster.start().join()
        self.members[0].post('/tasks', {'id': 't', 'dbrps': [{'db': 'd', 'rp': 'r'}], 'status': 'enabled', 'script': script})
        owner, = wait_for('the task runs', lambda: [m for m in self.members if 't' in m.running()], 30)
        return owner, *(m for m in self.members if m is not owner)

    def sink(self):
        sink = Sink()
        self.addCleanup(sink.close)
        return sink

    def await_task(self, members=None):
        wait_for('the task runs', lambda: all('t' in m.running() for m in members or self.members), 30)

    def write(self, lines, members=None):
        """Returns when the points are in the logs, unless they are known."""
        for member in members or self.members:
            member.write('\n'.join(lines), 'd', 'r', 's')
        for member in members or self.members:
            member.get('/input/schema?db=d')  # waits for the log

    def points(self, first, last, members=None):
        self.write([f'm v=1 {t}' for t in range(first, last + 1)], members)

    def kill_all(self):
        kill_together(self.members)

    def start_all(self):
        for member in self.members:
            member.start(wait=False)
        self.await_task()

    def expect_count(self, n, members=None):
        def count(member):
            status, body = member.request('GET', '/kapacitor/v1/tasks/t/out')
            series = json.loads(body)['series'] if status == 200 else None
            return series[0]['values'][0][1] if series else 0
        for member in members or self.members:
            wait_for(f'{member.hostname} counts {n}', lambda m=member: count(m) >= n)
            self.assertEqual(count(member), n, member.hostname)


class Recovery(MembersWithATask):
    def await_checkpoints(self, members=None):
        for member in members or self.members:
            wait_for('a checkpoint', (member.folder / 'data/checkpoints/t.checkpoint').exists)

    @soak_only
    def test_a_new_task_that_may_move_has_a_checkpoint_at_once(self):
        owner, _ = self.make_with_one_replica(COUNT)
        time.sleep(14)  # All tasks are saved 2 s after a change of the members, which includes the end of their first 10 s.
        owner.post('/tasks', {'id': 'new', 'dbrps': [{'db': 'd', 'rp': 'r'}], 'status': 'enabled', 'script': 'stream|from()|deadman(0.0, 5s)'})
        for member in self.members:
            wait_for('the checkpoint', (member.folder / 'data/checkpoints/new.checkpoint').exists)

    def test_all_are_killed_before_the_first_checkpoint(self):
        self.make(COUNT)
        self.points(1, 600)
        self.points(601, 700)
        self.kill_all()
        self.start_all()
        self.points(690, 701)  # a client sends its last write again
        self.expect_count(701)

    def test_a_write_of_long_points_survives_a_crash_of_all(self):
        """The write has more than 1 MiB."""
        self.make(COUNT)
        self.write([f'm v=1,line="{t:02500}" {t}' for t in range(1, 501)])
        self.kill_all()
        self.start_all()
        self.points(501, 501)
        self.expect_count(501)

    def test_a_task_that_is_changed_before_it_runs_again_gets_all_points(self):
        """The first member waits for the other one before it starts its tasks."""
        a, b = self.make(COUNT)
        self.points(1, 10)
        self.kill_all()
        a.start()
        self.assertEqual(a.request('PATCH', '/kapacitor/v1/tasks/t', {'script': COUNT + '|log()', 'reload': True})[0], 200)
        self.assertEqual(a.running(), set())
        b.start()
        self.await_task()
        self.points(11, 11)
        self.expect_count(11)

    def test_a_task_that_is_changed_during_a_restart_of_all_continues_from_the_member_that_ran_it_last(self):
        owner, other = self.make_with_one_replica(COUNT, NO_LOG)
        for member, first in (owner, 1), (other, 11):
            self.points(first, first + 9, [member])
            self.expect_count(first + 9, [member])
            member.stop()
        owner.start()
        self.assertEqual(owner.request('PATCH', '/kapacitor/v1/tasks/t', {'script': COUNT + '|log()', 'reload': True})[0], 200)
        self.assertEqual(owner.request('PATCH', '/kapacitor/v1/tasks/t', {'status': 'enabled'})[0], 200)  # The run stays a reload.
        other.start()
        self.await_task([owner])
        self.points(21, 21, [owner])
        self.expect_count(21, [owner])

    def check_leaving_during_a_restart_of_all(self, leave):
        """Only the last member has the later points. It leaves while it waits for the first one, which stays down."""
        first, second, last = self.make(COUNT, names=('serverA', 'serverB', 'serverC'))
        self.points(1, 10)
        first.stop()
        second.stop()
        self.points(11, 20, [last])
        last.stop()
        second.start()
        last.start()
        leave(second, last)
        self.await_task([second])
        self.points(21, 21, [second])
        self.expect_count(21, [second])

    def test_a_member_that_is_stopped_during_a_restart_of_all_hands_its_state_over(self):
        self.check_leaving_during_a_restart_of_all(lambda _, last: self.assertEqual(last.stop(), 0))

    def test_a_member_that_is_removed_during_a_restart_of_all_hands_its_state_over(self):
        def remove(other, last):
            # The members are often not connected yet. They would be after the start of kapacitor-ctl.
            self.assertEqual(other.request('DELETE', f'/kapacitor/v1/cluster/members/{last.member_id}')[0], 204)
        self.check_leaving_during_a_restart_of_all(remove)

    def test_a_member_that_is_left_out_before_it_has_merged_still_brings_its_points(self):
        apart, winner = self.make(COUNT)
        wait_one_view(self.members)
        self.addCleanup(lambda: [member.kill(signal.SIGCONT) for member in self.members])

        def run_only(member):
            (winner if member is apart else apart).kill(signal.SIGSTOP)
            member.kill(signal.SIGCONT)

        def await_view(what, meanwhile=lambda: None):
            before = winner.stats('kapacitor_alerts')['view']
            wait_for(what, lambda: meanwhile() or winner.stats('kapacitor_alerts')['view'] > before, 30)

        def take_turns():
            for member in self.members:
                run_only(member)
                time.sleep(0.1)

        run_only(apart)
        wait_for('the connection is closed', lambda: not apart.stats('kapacitor_cluster')['rpc_links'])
        self.points(1, 1, [apart])
        run_only(winner)
        for n in range(2, 16):  # Members always compare their input of the last 15 s.
            self.points(n, n, [winner])
            time.sleep(1)
        await_view('the member is admitted while it is suspended', take_turns)
        await_view('it is left out')
        apart.kill(signal.SIGCONT)
        wait_one_view(self.members)
        self.expect_count(15)

    def test_all_are_killed_after_a_checkpoint_and_again(self):
        self.make(COUNT, '[task]\n  snapshot-interval = "3s"\n')
        self.points(1, 10)
        self.await_checkpoints()
        for last in (20, 30):
            self.points(last - 9, last)
            self.kill_all()
            self.start_all()
        self.points(31, 31)
        self.expect_count(31)

    def test_a_clean_stop_repeats_nothing(self):
        self.make(COUNT)
        self.points(1, 10)
        for member in self.members:
            member.stop()
        self.start_all()
        self.points(11, 11)
        self.expect_count(11)

    @soak_only
    def test_the_last_member_loops_its_last_points_back_before_it_stops(self):
        a, b = self.make(COUNT)
        b.stop()
        sink = self.sink()
        sink.delay = 0.5  # The stop begins meanwhile.
        a.post('/tasks', {'id': 'loop', 'dbrps': [{'db': 'raw', 'rp': 'r'}], 'status': 'enabled',
                          'script': f"stream|from()|httpPost('{sink.url}')|kapacitorLoopback().database('d').retentionPolicy('r')"})
        a.write('m v=1 1', 'raw', 'r', 's')
        a.stop()
        self.start_all()
        self.points(2, 2)
        self.expect_count(2)

    def test_a_state_that_was_taken_survives_a_crash(self):
        a, b = self.make(COUNT)
        self.points(1, 10)
        b.kill()
        self.points(11, 20, [a])
        b.start()
        self.await_checkpoints([b])
        self.points(21, 30)
        self.kill_all()
        b.start()
        self.await_task([b])
        self.points(31, 31, [b])
        self.expect_count(31, [b])

    @soak_only
    def test_a_point_that_one_member_has_survives_restarts_of_both(self):
        a, b = self.make(COUNT)
        self.points(1, 10)
        self.points(11, 11, [a])
        for member in (a, b):
            member.stop()
            member.start()
            self.await_task()
        self.points(11, 11, [b])
        self.points(12, 12)
        self.expect_count(12)

    @soak_only
    def test_a_point_that_one_member_has_survives_its_suspension(self):
        a, b = self.make(COUNT)
        self.points(1, 10)
        self.points(11, 11, [a])
        taken = a.stats('kapacitor_handover')['taken']
        a.kill(signal.SIGSTOP)
        time.sleep(5)  # After 4 s the other member continues alone.
        a.kill(signal.SIGCONT)
        wait_for('it takes the state', lambda: a.stats('kapacitor_handover')['taken'] > taken)
        self.points(11, 11, [b])
        self.points(12, 12)
        self.expect_count(12)
        self.points(13, 13, [a])
        a.kill(signal.SIGSTOP)
        time.sleep(5)
        a.kill(signal.SIGCONT)
        wait_for('it takes the state again', lambda: a.stats('kapacitor_handover')['taken'] > taken + 1)
        self.points(13, 13, [b])
        self.points(14, 14)
        self.expect_count(14)

    def test_a_log_that_is_cut_off_costs_its_last_write(self):
        self.make(COUNT)
        self.points(1, 10)
        self.points(11, 20)
        self.kill_all()
        for member in self.members:
            file, = (member.folder / 'data/input').iterdir()
            file.write_bytes(file.read_bytes()[:-9])
            (member.folder / 'data/checkpoints/t.checkpoint').unlink(missing_ok=True)  # The first one may have all points.
        self.start_all()
        self.points(21, 21)
        self.expect_count(11)

    def test_requests_are_not_repeated(self):
        sink = self.sink()
        self.make(POST_AND_COUNT % sink.url)
        self.points(1, 5)
        self.expect_count(5)
        self.kill_all()
        self.start_all()
        self.points(6, 6)
        self.expect_count(6)
        self.assertEqual(len(sink.all()), 6)

    def endpoint_that_hangs(self, times=1):
        """Returns an endpoint whose responses wait for an event so many times after the first one, the values that were posted to it, and that event."""
        posted, was_killed = [], threading.Event()

        def receive(request):
            posted.append(json.loads(request.body)['series'][0]['values'][0][1])
            if 1 < len(posted) <= 1 + times:
                was_killed.wait(60)
            return 204
        endpoint = Endpoint(receive)
        self.addCleanup(endpoint.close)
        self.addCleanup(was_killed.set)
        return endpoint, posted, was_killed

    def kill_in_the_second_request(self, lines):
        """Returns the member that was killed, and the values that were posted. The second request is repeated, as it was in progress."""
        endpoint, posted, was_killed = self.endpoint_that_hangs()
        owner, other = self.make_with_one_replica(f"stream|from().measurement('m')|httpPost('{endpoint.url}').timeout(60s)")
        wait_one_view(self.members)
        other.write(lines, 'd', 'r', 's')
        wait_for('two requests', lambda: len(posted) == 2)
        owner.write('marker v=1', 'unread', 'r')  # The other member has the first response when this is committed.
        owner.get('/input/schema?db=d')  # waits for the log
        owner.kill()
        was_killed.set()
        return owner, posted

    def test_a_member_that_restarts_at_once_makes_the_requests_that_it_had_left(self):
        owner, posted = self.kill_in_the_second_request('m v=1 1\nm v=2 2\nm v=3 3')
        owner.start()
        wait_for('the last request', lambda: 3 in posted, 30)
        self.assertEqual(posted, [1, 2, 2, 3])

    def test_a_crash_of_all_loses_no_requests_and_no_looped_points(self):
        """The alert needs the status of the request before the crash, and the task `t` counts each looped point once."""
        (endpoint, posted, was_killed), sink = self.endpoint_that_hangs(), self.sink()
        a, _ = self.make(COUNT)
        script = f"""var posted = stream|from().measurement('m')|httpPost('{endpoint.url}').timeout(60s).codeField('code')
            posted|kapacitorLoopback().database('d').retentionPolicy('r')
            posted|window().periodCount(9).everyCount(1)|sum('code')|alert().crit(lambda: "sum" == 3 * 204).post('{sink.url}')"""
        a.post('/tasks', {'id': 'loop', 'dbrps': [{'db': 'raw', 'rp': 'r'}], 'status': 'enabled', 'script': script})
        wait_for('the task runs', lambda: all('loop' in m.running() for m in self.members), 30)
        wait_one_view(self.members)
        a.write('m v=1 1\nm v=2 2\nm v=3 3', 'raw', 'r', 's')
        wait_for('two requests', lambda: len(posted) == 2)
        self.expect_count(1)
        self.write(['marker v=1 1'])  # All members have the first response when this is committed.
        self.kill_all()
        was_killed.set()
        self.start_all()
        self.expect_count(3)
        self.assertEqual(self.levels(sink, 1), [('m:nil', 'CRITICAL')])
        self.assertEqual(posted, [1, 2, 2, 3])

    def test_a_crash_of_all_after_a_restart_loses_no_request(self):
        """A member gets the responses of its downtime when it joins, so its log still shows which requests were made."""
        endpoint, posted, was_killed = self.endpoint_that_hangs(times=2)
        owner, other = self.make_with_one_replica(f"stream|from().measurement('m')|httpPost('{endpoint.url}').timeout(60s)")
        wait_one_view(self.members)
        self.write(['m v=1 1', 'm v=2 2', 'm v=3 3'], [other])
        wait_for('two requests', lambda: len(posted) == 2)
        self.write(['marker v=1 1'], [other])
        owner.get('/input/schema?db=d')  # waits for the log
        owner.kill()
        owner.start(wait=False)
        wait_for('the second request again', lambda: len(posted) == 3, 30)
        other.write('marker v=1 2', 'unread', 'r', 's')
        owner.get('/input/schema?db=d')
        self.kill_all()
        was_killed.set()
        owner.start()
        wait_for('the last request', lambda: 3 in posted, 30)
        self.assertEqual(posted, [1, 2, 2, 2, 3])

    def test_the_next_member_makes_up_for_a_task_that_was_far_behind(self):
        (endpoint, posted, was_killed), sink = self.endpoint_that_hangs(), self.sink()
        owner, other = self.make_with_one_replica(ALERT.replace('|alert()', f"|httpPost('{endpoint.url}').timeout(60s).codeField('c')|alert()") % sink.url)
        wait_one_view(self.members)
        other.write('m,host=a v=1 1\nm,host=a v=0 2\nm,host=a v=3 3', 'd', 'r', 's')
        wait_for('two requests', lambda: len(posted) == 2)
        time.sleep(16)  # The task hangs for longer than a move takes.
        other.write('m,host=a v=-1 4', 'd', 'r', 's')
        owner.kill()
        was_killed.set()
        self.assertEqual(self.levels(sink, 4), [('a', 'CRITICAL'), ('a', 'OK')] * 2)
        self.assertEqual(posted, [1, 0, 0, 3, -1])

    @soak_only
    def test_the_next_member_makes_the_requests_that_wait_in_a_checkpoint(self):
        endpoint, posted, was_killed = self.endpoint_that_hangs()
        owner, other = self.make_with_one_replica(f"stream|from().groupBy('host')|cumulativeSum('v')|httpPost('{endpoint.url}').timeout(60s)",
                                                  '[task]\nsnapshot-interval = "1s"\n')
        wait_one_view(self.members)
        other.write('m,host=saved v=1 1', 'd', 'r', 's')
        self.await_checkpoints([other])
        wait_for('the copy has the point', lambda: b'saved' in (other.folder / 'data/checkpoints/t.checkpoint').read_bytes())
        for second in range(2, 37):  # A checkpoint usually lacks 31 s at most.
            other.write(f'm,host=saved v=1 {second}', 'd', 'r', 's')
            time.sleep(1)
        owner.kill()
        was_killed.set()
        wait_for('the last request', lambda: 36 in posted, 30)
        self.assertEqual(posted, [1, 2, *range(2, 37)])

    def test_the_next_member_makes_the_requests_before_a_late_point(self):
        _, posted = self.kill_in_the_second_request('m v=1 1\nm v=2 2\nm v=3 9\nm v=4 4')
        wait_for('the last request', lambda: 4 in posted, 30)
        self.assertEqual(posted, [1, 2, 2, 3, 4])

    def alerts_after_a_crash(self, sent, unsent, pause_s=0, script=ALERT):
        """The task of a single server is killed between these points of one host, each a value and a time. Returns the levels and
        times that arrive."""
        hanging, sink = self.sink(), self.sink()
        member, = self.members = self.enterContext(Cluster(BUILD, ('serverA',))).members
        armed = member.plant_hang()
        member.start().post('/tasks', {'id': 't', 'dbrps': [{'db': 'd', 'rp': 'r'}], 'status': 'enabled', 'script':
                                       f"stream|from().measurement('hang')|httpPost('{hanging.url}'){HANG}\n" + script % sink.url})
        self.write(['other v=1 1'] + [f'm,host=a v={v} {t}' for v, t in sent])
        self.levels(sink, len(sent))
        self.write(['hang v=667 1'] + [f'm,host=a v={v} {t}' for v, t in unsent[:-1]])
        wait_for('the task hangs', hanging.all)
        time.sleep(pause_s)
        self.write(['m,host=a v=%d %d' % unsent[-1]])
        wait_delivered(self.members)
        wait_stored(self.members)
        self.kill_all()
        armed.unlink()
        self.start_all()
        self.write(['m,host=marker v=1 99'])
        wait_for('the marker', lambda: any(d.event['id'] == 'marker' for d in sink.all()))
        wait_delivered(self.members)
        return [(int(d.event['level'] == 'CRITICAL'), int(d.event['time'][-3:-1])) for d in sink.all() if d.event['id'] == 'a']

    def test_a_crash_loses_no_alerts_of_a_task_that_was_behind(self):
        self.assertEqual(self.alerts_after_a_crash([], [(1, 2), (0, 3), (1, 4)], pause_s=2.5), [(1, 2), (0, 3), (1, 4)])

    def test_a_crash_loses_no_alerts_with_late_or_equal_times(self):
        sent, unsent = [(1, 10), (0, 20), (1, 15)], [(0, 15), (1, 30), (0, 5), (1, 40), (0, 35)]
        self.assertEqual(self.alerts_after_a_crash(sent, unsent), sent + unsent)

    def test_a_crash_loses_no_alerts_that_do_not_read_the_status_of_a_request(self):
        script = ALERT.replace('|alert()', f"|httpPost('{self.sink().url}').codeField('code')|where(lambda: \"v\" >= 0)|alert()")
        self.assertEqual(self.alerts_after_a_crash([(1, 1)], [(0, 2), (1, 3)], script=script), [(1, 1), (0, 2), (1, 3)])

    def test_a_crash_ends_no_alert_on_the_status_of_a_request(self):
        self.crash_with_an_alert_on_a_status('')

    def test_a_crash_ends_no_alert_on_a_status_that_has_passed_a_union(self):
        self.crash_with_an_alert_on_a_status("|union(stream|from().measurement('m').groupBy('host')|where(lambda: FALSE))")

    def crash_with_an_alert_on_a_status(self, between):
        endpoint, sink = Endpoint(lambda request: 500), self.sink()
        self.addCleanup(endpoint.close)
        script = ALERT.replace('|alert()', f"|httpPost('{endpoint.url}').codeField('code'){between}|default().field('code', 200)|alert()")
        script = script.replace('"v" > 0', '"code" == 500')
        self.make(script % sink.url, names=('serverA',))
        self.write(['m,host=a v=1 1', 'm,host=a v=1 2'])
        self.levels(sink, 1)
        wait_delivered(self.members)
        wait_stored(self.members)
        self.kill_all()
        (self.members[0].folder / 'data/checkpoints/t.checkpoint').unlink(missing_ok=True)  # The first one may have all points.
        self.start_all()
        self.write(['m,host=a v=1 3', 'm,host=marker v=1 3'])
        wait_for('the marker', lambda: any(d.event['id'] == 'marker' for d in sink.all()))
        wait_delivered(self.members)
        self.assertEqual(self.levels(sink, 2), [('a', 'CRITICAL'), ('marker', 'CRITICAL')])

    def await_copy(self, owner, other):
        """Makes the task's member send a checkpoint to its standby."""
        kept = other.stats('kapacitor_handover')['checkpoints_kept']
        self.assertEqual(owner.request('PATCH', '/kapacitor/v1/tasks/t', {'reload': True})[0], 200)
        wait_for('a checkpoint arrives', lambda: other.stats('kapacitor_handover')['checkpoints_kept'] > kept, 30)

    def test_a_standby_forgets_a_task_that_is_disabled(self):
        owner, other = self.make_with_one_replica(COUNT, '[task]\nsnapshot-interval = "1h"\n')
        wait_one_view(self.members)
        self.points(1, 5, [other])
        self.expect_count(5, [owner])
        self.await_copy(owner, other)
        self.assertEqual(owner.request('PATCH', '/kapacitor/v1/tasks/t', {'status': 'disabled'})[0], 200)
        wait_for('the copy is gone', lambda: not (other.folder / 'data/checkpoints/t.checkpoint').exists())

    def levels(self, sink, n):
        wait_for(f'{n} alerts', lambda: len(sink.all()) >= n, 20)
        return [(d.event['id'], d.event['level']) for d in sink.all()]

    def test_alerts_are_not_repeated(self):
        sink = self.sink()
        self.make(ALERT % sink.url)
        self.write(['m,host=a v=1 1', 'm,host=a v=0 2', 'm,host=a v=1 3'])
        self.levels(sink, 3)
        wait_delivered(self.members)
        wait_stored(self.members)
        self.kill_all()
        self.start_all()
        self.write(['m,host=a v=0 4'])
        self.assertEqual(self.levels(sink, 4), [('a', 'CRITICAL'), ('a', 'OK')] * 2)

    def test_alerts_with_one_time_continue_after_all_members_have_restarted_in_turn(self):
        sink = self.sink()
        self.make(ALERT % sink.url)
        self.write([f'm,host=a v={1 - n % 2},n={n} 1' for n in range(4)])
        self.levels(sink, 4)
        for member in self.members:
            member.stop()
            member.start()
            self.await_task()
        self.write(['m,host=a v=1,n=4 1', 'm,host=a v=0,n=5 2'])
        self.assertEqual(self.levels(sink, 6), [('a', 'CRITICAL'), ('a', 'OK')] * 3)

    def test_a_late_point_raises_its_alert_after_all_members_have_restarted_in_turn(self):
        sink = self.sink()
        self.make(ALERT.replace('.stateChangesOnly()', '') % sink.url)
        self.write(['m,host=a,dc=x v=1 10', 'm,host=a,dc=x v=1 20'])  # With a tag outside the group, an event names no previous one.
        self.levels(sink, 2)
        for member in self.members:
            member.stop()
            member.start()
            self.await_task()
        self.write(['m,host=a,dc=x v=1 15', 'm,host=a,dc=x v=0 30'])
        wait_for('the recovery', lambda: sink.all()[-1].event['level'] == 'OK')
        self.assertEqual([d.event['time'][-3:-1] for d in sink.all()], ['10', '20', '15', '30'])

    def test_a_late_point_raises_its_alert_after_its_task_has_moved(self):
        sink = self.sink()
        owner, other = self.make_with_one_replica(ALERT % sink.url)
        wait_one_view(self.members)
        self.write(['m,host=a,dc=x v=1 10'], [other])
        self.levels(sink, 1)
        owner.stop()
        self.write(['m,host=a,dc=x v=0 5'], [other])
        self.assertEqual(self.levels(sink, 2), [('a', 'CRITICAL'), ('a', 'OK')])

    def check_times_in_a_failover(self, restarts):
        """The hosts have all sequences of levels and steps of time, with up to three points before the kill and two after it."""
        sink, points = self.sink(), list(itertools.product((0, 1), (-1, 0, 1)))
        changes = ALERT % sink.url
        each = changes.replace('.stateChangesOnly()', '').replace("id('", "id('all ").replace('|alert()', "|httpOut('out')|alert()")
        owner, other = self.make_with_one_replica(changes + '\n' + each)
        wait_one_view(self.members)
        cases = [(before, after) for n in (1, 2, 3) for before in itertools.product(points, repeat=n) for after in itertools.product(points, repeat=2)]
        hosts = dict(enumerate(make_random().sample(cases, 150)))
        times, levels, expected = dict.fromkeys(hosts, 30), dict.fromkeys(hosts, 0), collections.defaultdict(list)

        def write(side, i):
            lines = []
            for host, case in hosts.items():
                for level, step in case[side][i:i + 1]:
                    times[host] += step
                    lines.append(f'm,host={host} v={level},n={side}{i} {times[host]}')
                    for name in [f'{host}'] * (level != levels[host]) + [f'all {host}'] * (level or levels[host]):
                        expected[name].append((level, times[host]))
                    levels[host] = level
            self.write(lines, [other])

        def received():
            got = collections.defaultdict(list)
            for d in sink.all():
                got[d.event['id']].append((int(d.event['level'] == 'CRITICAL'), int(d.event['time'][-3:-1])))
            return got
        for i in range(3):
            write(0, i)
        wait_for('the alerts before the kill', lambda: received() == expected)
        wait_delivered(self.members)
        owner.kill()
        for i in range(2):
            write(1, i)
        if restarts:
            owner.start()
        self.write(['m,host=marker v=1 59'], [other])
        wait_for('the markers', lambda: {'marker', 'all marker'} <= set(received()), 30)
        wait_delivered([owner, other] if restarts else [other])
        got = received()
        self.maxDiff = None
        self.assertEqual({name: (got[name], expected[name]) for name in expected if got[name] != expected[name]}, {})

    def test_a_task_that_moves_loses_no_alert_with_a_late_or_equal_time(self):
        self.check_times_in_a_failover(restarts=False)

    def test_a_member_that_restarts_at_once_loses_no_alert_with_a_late_or_equal_time(self):
        self.check_times_in_a_failover(restarts=True)

    def test_each_leader_publishes_and_aggregates_the_alerts_of_late_points(self):
        published, summaries = self.sink(), self.sink()
        a, _ = self.make(ALERT.replace(".post('%s')", ".topic('in')"))
        a.post('/alerts/topics/published/handlers', {'id': 'h', 'kind': 'post', 'options': {'url': published.url}})
        a.post('/alerts/topics/sums/handlers', {'id': 'h', 'kind': 'post', 'options': {'url': summaries.url}})
        a.post('/alerts/topics/in/handlers', {'id': 'p', 'kind': 'publish', 'options': {'topics': ['published']}})
        a.post('/alerts/topics/in/handlers', {'id': 's', 'kind': 'aggregate', 'options': {'id': 'all', 'interval': 10**8, 'topic': 'sums'}})
        wait_for('all have the handlers', lambda: all(len(m.get('/alerts/topics/in/handlers')['handlers']) == 2 for m in self.members))
        for n, levels in enumerate((['CRITICAL'], ['CRITICAL', 'OK'])):
            for member in self.members * n:
                member.stop()
                member.start()
                self.await_task()
            self.write([f'm,host=a,dc=x v={1 - n} {10 - n}'])
            for sink in (published, summaries):
                self.assertEqual([level for _, level in self.levels(sink, n + 1)], levels)

    def test_an_alert_waits_for_a_full_window_over_a_restart(self):
        sink = self.sink()
        script = ALERT.replace('|alert()', "|window().period(20s).every(5s)|sum('v').as('v')|alert()").replace('> 0', '> 12')
        a, = self.make(script % sink.url, names=('serverA',))
        self.write([f'm,host=a v=1 {t}' for t in range(100, 130)])
        self.levels(sink, 1)
        for status in ('disabled', 'enabled'):
            self.assertEqual(a.request('PATCH', '/kapacitor/v1/tasks/t', {'status': status})[0], 200)
        self.write([f'm,host=a v=1 {t}' for t in range(130, 133)])
        a.stop()
        self.start_all()
        self.write([f'm,host={host} v=1 {t}' for host in ('a', 'marker') for t in range(133, 170)])
        wait_for('the marker', lambda: any(d.event['id'] == 'marker' for d in sink.all()))
        wait_delivered(self.members)
        self.assertEqual(self.levels(sink, 2), [('a', 'CRITICAL'), ('marker', 'CRITICAL')])

    def test_a_late_point_keeps_the_last_word(self):
        sink = self.sink()
        self.make(ALERT % sink.url, names=('serverA',))
        self.write(['m,host=a v=1 10', 'm,host=a v=1 11', 'm,host=a v=0 5', 'm,host=b v=0 10', 'm,host=b v=1 5'])
        self.levels(sink, 3)
        wait_for('all is stored', lambda: not any(m.stats('kapacitor_alerts')['pending'] for m in self.members))
        wait_stored(self.members)
        self.kill_all()
        self.start_all()
        self.write(['m,host=a v=1 12', 'm,host=b v=0 12'])
        self.assertEqual(sorted(self.levels(sink, 5)[3:]), [('a', 'CRITICAL'), ('b', 'OK')])
        self.assertEqual({d.event['time'] for d in sink.all()[3:]}, {'1970-01-01T00:00:12Z'})

    def test_an_alert_that_was_not_stored_is_raised_again(self):
        """Without it the receiver would never get the OK, as the stored level is OK already."""
        sink = self.sink()
        self.make(ALERT % sink.url)
        self.write(['m,host=a v=1 1'])
        self.levels(sink, 1)
        self.kill_all()
        for member in self.members:
            for file in (member.folder / 'data').glob('alert.db*'):
                shutil.move(file, member.folder)
            (member.folder / 'data/checkpoints/t.checkpoint').unlink(missing_ok=True)
        self.start_all()
        self.write(['m,host=a v=0 2'])
        self.assertEqual(self.levels(sink, 3), [('a', 'CRITICAL'), ('a', 'CRITICAL'), ('a', 'OK')])

    def test_points_wait_for_influxdb_through_an_outage_and_a_restart(self):
        refused, stored, is_up = [], [], threading.Event()

        def write_lines(request):
            (stored if is_up.is_set() else refused).extend(request.body.decode().splitlines())
            return 204 if is_up.is_set() else 503
        influx = Endpoint(write_lines)
        self.addCleanup(influx.close)
        server, = self.make("stream|from()|influxDBOut().cluster('out').flushInterval(10ms)", INFLUXDB % influx.url, names=('serverA',))
        self.write([f'm v={n} {n}' for n in (1, 2, 3)])
        wait_for('InfluxDB refuses a write', lambda: refused)
        self.assertEqual(server.stop(), 0)
        is_up.set()
        self.start_all()
        wait_for('the points', lambda: set(stored) == {f'm v={n} {n}000000000' for n in (1, 2, 3)})

    def test_a_crash_right_after_a_checkpoint_loses_none_of_its_alerts(self):
        """A follower stores a pending event after 0.2 s, unless a checkpoint needs it earlier."""
        sink = self.sink()
        self.make(ALERT % sink.url, '[task]\nsnapshot-interval = "20ms"\n')
        self.write(['m,host=first v=1 1'])
        self.levels(sink, 1)
        self.await_checkpoints()
        sink.status = 503
        self.members[0].write('m,host=unsent v=1 2', 'd', 'r', 's')
        until = time.monotonic() + 30
        while not all(b'unsent' in (m.folder / 'data/checkpoints/t.checkpoint').read_bytes() for m in self.members):
            self.assertLess(time.monotonic(), until)
            time.sleep(0.002)
        self.kill_all()
        for member in self.members:
            self.assertTrue(any(b'unsent' in file.read_bytes() for file in (member.folder / 'data').glob('alert.db*')), member.hostname)
        sink.status = 200
        self.start_all()
        wait_for('the alert', lambda: any(d.event['id'] == 'unsent' for d in sink.all()), 20)

    def test_a_crash_right_after_a_checkpoint_loses_none_of_its_points_for_influxdb(self):
        """The node and its queue each keep a point in memory for 0.3 s, unless a checkpoint needs it earlier."""
        lines = []
        influx = Endpoint(lambda request: lines.extend(request.body.decode().splitlines()) or 204)
        self.addCleanup(influx.close)
        server, = self.make("stream|from().groupBy('host')|stateCount(lambda: TRUE).as('n')|influxDBOut().cluster('out').flushInterval(1h)",
                            '[task]\nsnapshot-interval = "20ms"\n' + INFLUXDB % influx.url, names=('serverA',))
        self.write(['m,host=unsent v=1 1'])
        checkpoint, until = server.folder / 'data/checkpoints/t.checkpoint', time.monotonic() + 30
        while not (checkpoint.exists() and b'unsent' in checkpoint.read_bytes()):
            self.assertLess(time.monotonic(), until)
            time.sleep(0.002)
        self.kill_all()
        self.start_all()
        wait_for('the point', lambda: 'm,host=unsent n=1i,v=1 1000000000' in lines)

    def test_members_that_are_killed_in_turn_lose_no_points_for_influxdb(self):
        """A state lacks the lines that wait, so they are stored when it is given. Each task has its own order of members."""
        lines, names = set(), [f't{n}' for n in range(8)]
        influx = Endpoint(lambda request: lines.update(request.body.decode().splitlines()) or 204)
        self.addCleanup(influx.close)
        members = self.make(COUNT, INFLUXDB % influx.url, names=('serverA', 'serverB', 'serverC'))
        for name in names:
            members[0].post('/tasks', {'id': name, 'dbrps': [{'db': 'd', 'rp': 'r'}], 'status': 'enabled',
                                       'script': f"stream|from()|influxDBOut().cluster('out').measurement('{name}').flushInterval(3s)"})
        for second, member in enumerate(members * 2):
            wait_for('all run the tasks', lambda: all(m.running() == {'t', *names} for m in members), 30, 0.01)
            member.write(f'm v=1 {second + 1}', 'd', 'r', 's')
            member.kill()
            member.start(wait=False)
        expected = {f'{name} v=1 {second}000000000' for name in names for second in range(1, 7)}
        wait_for('all points are written', lambda: lines >= expected, 30)

    def test_an_unsent_alert_of_another_script_does_not_follow_its_recovery(self):
        """Each member has run alone, and only the first one with the changed script. Output IDs do not compare across runs."""
        sink = self.sink()
        a, b = self.make(ALERT % sink.url)
        b.kill()
        sink.status = 503
        self.assertEqual(a.request('PATCH', '/kapacitor/v1/tasks/t', {'script': '// changed\n' + ALERT % sink.url, 'reload': True})[0], 200)
        wait_for('it takes writes', lambda: a.write('m,host=a v=1 1\nm,host=only v=1 1', 'd', 'r', 's') is None)
        wait_for('both are pending', lambda: a.stats('kapacitor_alerts')['pending'] == 2)
        wait_stored([a])
        a.kill()
        sink.status = 200
        b.start()
        self.await_task([b])
        self.write(['m,host=a v=1 1', 'm,host=a v=0 2'], [b])
        self.levels(sink, 2)
        a.start()
        wait_for('the alert that only the first member has', lambda: ('only', 'CRITICAL') in self.levels(sink, 3), 30)
        wait_delivered(self.members)
        self.assertEqual([level for host, level in self.levels(sink, 3) if host == 'a'][-1], 'OK')

    def test_a_pending_event_keeps_the_previous_level_of_its_topic_on_the_next_leader(self):
        """The second topic gets no recovery, so its previous level is not that of the alert node."""
        sink = self.sink()
        sink.status = 503
        self.make(ALERT.replace(".post('%s')", ".topic('all')"))
        self.members[0].post('/alerts/topics/urgent/handlers', {'id': 'h', 'kind': 'post', 'options': {'url': sink.url}})
        self.members[0].post('/alerts/topics/all/handlers',
                             {'id': 'h', 'kind': 'publish', 'match': 'level() == CRITICAL', 'options': {'topics': ['urgent']}})
        for member in self.members:
            wait_for('it has the handlers', lambda m=member: m.request('GET', '/kapacitor/v1/alerts/topics/all/handlers/h')[0] == 200)
        wait_one_view(self.members)
        self.write(['m,host=a v=1 1', 'm,host=a v=0 2', 'm,host=a v=1 3'])
        wait_for('both are pending', lambda: all(m.stats('kapacitor_alerts')['pending'] == 2 for m in self.members))
        wait_one_view(self.members)
        next(m for m in self.members if m.stats('kapacitor_alerts')['leads']).kill()
        sink.status = 200
        last = wait_for('the second event', lambda: next((d.event for d in sink.all() if d.event['time'].endswith(':03Z')), None), 30)
        self.assertEqual(last['previousLevel'], 'CRITICAL')

    def test_pending_alerts_are_not_raised_again(self):
        """The disk has the events, and not yet the state that they led to."""
        sink = self.sink()
        sink.status = 503
        self.make(ALERT % sink.url)
        self.write(['m,host=a v=1 1', 'm,host=a v=0 2', 'm,host=a v=1 3'])
        for member in self.members:
            wait_for('the events are pending', lambda m=member: m.stats('kapacitor_alerts')['pending'] == 3)
        wait_stored(self.members)
        self.kill_all()
        for member in self.members:
            member.start().stop()  # moves the write-ahead log into the database
            with contextlib.closing(sqlite3.connect(member.folder / 'data/alert.db')) as db, db:
                db.execute('DELETE FROM state')
            (member.folder / 'data/checkpoints/t.checkpoint').unlink(missing_ok=True)
        sink.status = 200
        self.start_all()
        self.write(['m,host=a v=0 4'])
        self.assertEqual(self.levels(sink, 4), [('a', 'CRITICAL'), ('a', 'OK')] * 2)

    def test_a_recovery_follows_a_problem_whose_state_was_not_stored(self):
        """The disk has the problem as a pending event, and the state of the recovery before it."""
        sink = self.sink()
        self.make(ALERT % sink.url)
        self.write(['m,host=a v=1 1', 'm,host=a v=0 2'])
        self.levels(sink, 2)
        wait_delivered(self.members)
        for member in self.members:
            member.stop()
            shutil.copy(member.folder / 'data/alert.db', member.folder / 'earlier.db')
        sink.status = 503
        self.start_all()
        self.write(['m,host=a v=1 3'])
        for member in self.members:
            wait_for('the event is pending', lambda m=member: m.stats('kapacitor_alerts')['pending'] == 1)
        wait_stored(self.members)
        self.kill_all()
        for member in self.members:
            member.start().stop()  # moves the write-ahead log into the database
            with contextlib.closing(sqlite3.connect(member.folder / 'data/alert.db')) as db, db:
                db.execute('ATTACH ? AS earlier', [str(member.folder / 'earlier.db')])
                db.execute('REPLACE INTO state SELECT * FROM earlier.state WHERE length(topic) > 0')
        sink.status = 200
        self.start_all()
        self.write(['m,host=a v=0 4'])
        self.assertEqual(self.levels(sink, 4), [('a', 'CRITICAL'), ('a', 'OK')] * 2)

    def test_the_next_member_continues_a_task_with_its_own_log(self):
        sink = self.sink()
        script = ALERT.replace('|alert()', "|stateCount(lambda: TRUE).as('n')|alert()").replace('"v" > 0', '"n" %% 2 == 0') % sink.url
        owner, other = self.make_with_one_replica(script)
        for member in self.members:
            wait_for('it takes writes', lambda m=member: m.write('first v=1', 'd', 'r') is None)
        self.write(['m,host=a v=1 1', 'm,host=a v=1 2'])
        self.levels(sink, 1)
        wait_for('it is delivered', lambda: other.stats('kapacitor_alerts')['pending'] == 0)
        owner.kill()
        self.write(['m,host=a v=1 3', 'm,host=a v=1 4'], [other])
        self.assertEqual(self.levels(sink, 3), [('a', 'CRITICAL'), ('a', 'OK'), ('a', 'CRITICAL')])

    def test_a_task_that_is_changed_while_its_member_is_down_keeps_its_state(self):
        owner, other = self.make_with_one_replica(COUNT)
        wait_one_view(self.members)
        self.points(1, 5, [other])
        self.expect_count(5, [owner])
        owner.kill()
        (other.folder / 'data/checkpoints/t.checkpoint').unlink(missing_ok=True)  # so only the log has the points
        self.assertEqual(other.request('PATCH', '/kapacitor/v1/tasks/t', json.dumps({'script': '// changed\n' + COUNT, 'reload': True}))[0], 200)
        self.await_task([other])
        self.points(6, 6, [other])
        self.expect_count(6, [other])

    def test_a_task_that_is_changed_while_it_waits_for_a_lost_state_repeats_no_alert(self):
        sink = self.sink()
        owner, *others = self.make_with_one_replica(ALERT % sink.url, names=('serverA', 'serverB', 'serverC'))
        wait_one_view(self.members)
        self.write(['m,host=a v=0 1'], [owner])
        owner.stop()
        substitute, = wait_for('the task has moved', lambda: [m for m in others if 't' in m.running()], 30)
        other, = (m for m in others if m is not substitute)
        self.write([f'm,host=a v={1 - t % 2} {t}' for t in range(2, 5)], [other])
        self.levels(sink, 3)
        wait_delivered(others)
        substitute.kill(signal.SIGSTOP)
        owner.start()
        change = {'script': '// changed\n' + ALERT % sink.url, 'reload': True}
        self.assertEqual(owner.request('PATCH', '/kapacitor/v1/tasks/t', change)[0], 200)
        self.await_task([owner])
        substitute.kill()
        self.write(['m,host=a v=0 5'], [owner])
        wait_for('the last recovery', lambda: any(d.event['time'].endswith(':05Z') for d in sink.all()), 30)
        self.assertEqual(self.levels(sink, 4), [('a', 'CRITICAL'), ('a', 'OK')] * 2)

    def test_a_member_that_was_suspended_during_a_change_repeats_no_alert_with_the_old_script(self):
        sink = self.sink()
        owner, *others = self.make_with_one_replica(ALERT % sink.url, names=('serverA', 'serverB', 'serverC'))
        wait_one_view(self.members)
        if owner.stats('kapacitor_alerts')['leads']:  # Only a follower is sent entries, which it reads when it continues.
            owner.stop()
            owner.start()
            self.await_task([owner])
            wait_one_view(self.members)
        self.write(['m,host=a v=0 1'], [owner])
        owner.process.send_signal(signal.SIGSTOP)
        self.write(['m,host=a v=1 2\nm,host=a v=0 3'], others[:1])
        change = {'script': '// changed\n' + ALERT % sink.url, 'reload': True}
        self.assertEqual(others[0].request('PATCH', '/kapacitor/v1/tasks/t', change)[0], 200)
        wait_for('another member has sent both events', lambda: len(sink.all()) == 2, 30)
        owner.process.send_signal(signal.SIGCONT)
        wait_one_view(self.members)
        self.write(['m,host=a v=1 4'], others[:1])
        wait_for('the last event', lambda: any(d.event['time'].endswith(':04Z') for d in sink.all()), 30)
        wait_delivered(self.members)
        self.assertEqual([d.event['time'][-3:-1] for d in sink.all()], ['02', '03', '04'])

    def test_a_change_of_a_template_loses_no_point_and_no_recovery_on_any_member(self):
        sink = self.sink()
        script = ALERT.replace('index .Tags "host"', '.TaskName') % sink.url
        a, b = self.make_with_one_replica(COUNT)
        a.post('/templates', {'id': 'rule', 'script': script})
        task = {'template-id': 'rule', 'dbrps': [{'db': 'd', 'rp': 'r'}], 'status': 'enabled'}
        names = define_on_each(self.members, 'of', lambda name: a.post('/tasks', {'id': name, **task}))
        wait_one_view(self.members)
        for k, member in enumerate((a, a, b, b)):
            member.write(f'm,host=a v=1 {2 * k + 1}', 'd', 'r', 's')
            self.assertEqual(member.request('PATCH', '/kapacitor/v1/templates/rule', {'script': f'// {k}\n{script}'})[0], 200)
            member.write(f'm,host=a v=0 {2 * k + 2}', 'd', 'r', 's')
            levels = self.levels(sink, 2 * (k + 1) * len(names))
        for name in names:
            self.assertEqual([level for task, level in levels if task == name], ['CRITICAL', 'OK'] * 4)

    def test_a_standby_that_returns_gets_a_checkpoint(self):
        owner, other = self.make_with_one_replica(COUNT, NO_LOG + '[task]\nsnapshot-interval = "1h"\n')
        other.kill()
        wait_for('it takes writes', lambda: owner.write('m v=1 1\nm v=1 2', 'd', 'r', 's') is None)
        self.expect_count(2, [owner])
        other.start()
        wait_for('a checkpoint arrives', lambda: other.stats('kapacitor_handover')['checkpoints_kept'], 30)
        owner.kill()
        self.await_task([other])
        other.write('m v=1 3', 'd', 'r', 's')
        self.expect_count(3, [other])

    def test_a_member_that_hands_a_task_back_can_continue_it(self):
        owner, other = self.make_with_one_replica(COUNT, NO_LOG)  # so only a checkpoint has the points
        wait_for('it takes writes', lambda: other.write('m v=1 1\nm v=1 2', 'd', 'r', 's') is None)
        self.expect_count(2, [owner])
        owner.stop()
        owner.start()
        wait_for('the task is back', lambda: 't' in owner.running() and 't' not in other.running(), 30)
        owner.kill()
        self.await_task([other])
        other.write('m v=1 3', 'd', 'r', 's')
        self.expect_count(3, [other])

    @soak_only
    def test_a_member_that_was_suspended_takes_its_task_back_with_the_state(self):
        owner, *others = self.make_with_one_replica(COUNT, NO_LOG, ('serverA', 'serverB', 'serverC'))  # so only the state has the points
        owner.kill(signal.SIGSTOP)
        substitute, = wait_for('the task has moved', lambda: [m for m in others if 't' in m.running()], 30)
        substitute.write('m v=1 1\nm v=1 2', 'd', 'r', 's')
        self.expect_count(2, [substitute])
        owner.kill(signal.SIGCONT)
        wait_for('the task is back', lambda: 't' not in substitute.running() and 't' in owner.running(), 30)
        substitute.write('m v=1 3', 'd', 'r', 's')
        self.expect_count(3, [owner])

    @soak_only
    def test_a_leader_that_was_suspended_raises_nothing_from_its_old_state(self):
        sink = self.sink()
        self.make(ALERT % sink.url, names=('serverA', 'serverB', 'serverC'))
        self.write(['m,host=a v=1 1'])
        self.levels(sink, 1)
        wait_delivered(self.members)
        first = self.members[0].get('/cluster/topics?topic=any')['topics'][0]['owners'][0]['id']
        leader, = (m for m in self.members if f'server_id={first}' in m.log.read_text())
        others = [m for m in self.members if m is not leader]
        leader.kill(signal.SIGSTOP)
        others[0].client('kapacitor', 'alerts', 'end', 'main:t:alert2/a', check=False)  # It goes to both leaders.
        self.levels(sink, 2)
        wait_for('the others have given it up', lambda: all('link down' in m.log.read_text() for m in others), 30)
        with contextlib.suppress(TimeoutError):
            leader.request('POST', '/kapacitor/v1/write?db=d&rp=r&precision=s', 'm,host=a v=0 3', timeout=0.2)
        leader.kill(signal.SIGCONT)
        wait_for('it takes writes', lambda: leader.write('m,host=marker v=1 4', 'd', 'r', 's') is None, 30)
        wait_for('the marker arrives', lambda: any(d.event['id'] == 'marker' for d in sink.all()), 30)
        wait_delivered(self.members)
        self.assertEqual(self.levels(sink, 3), [('a', 'CRITICAL'), ('a', 'OK'), ('marker', 'CRITICAL')])


class EarlyResponses(MembersWithATask):
    """A member can learn the response to another member's request before it has logged the point that caused the request."""

    def check_crash(self, cluster):
        """The follower gets early responses. After a crash of both members it continues alone, and must not repeat the requests."""
        sink = self.sink()
        for member in cluster.members:
            member.preload(BUILD / 'tests/e2e/libimpairments.so', f'KAP_IMPAIRMENTS={member.folder}')
        self.members = cluster.start().join().members
        self.members[0].post('/tasks', {'id': 't', 'dbrps': [{'db': 'd', 'rp': 'r'}], 'status': 'enabled', 'script': POST_AND_COUNT % sink.url})
        self.await_task()
        wait_one_view(self.members)
        follower, leader = sorted(self.members, key=lambda member: member.stats('kapacitor_alerts')['leads'])
        stall = follower.folder / 'stalled-input'
        stall.touch()
        self.points(1, 5, [leader])
        self.expect_count(5, [leader])
        leader.write('marker v=1', 'unread', 'r')  # The follower has the responses when this is committed.
        stall.unlink()
        self.write(['marker v=2'], [follower])
        self.kill_all()
        (follower.folder / 'data/checkpoints/t.checkpoint').unlink(missing_ok=True)  # It may have all points.
        follower.start()
        self.await_task([follower])
        self.points(6, 6, [follower])
        self.expect_count(6, [follower])
        self.assertEqual(len(sink.all()), 6)

    def test_they_are_stored_for_the_first_points(self):
        self.check_crash(self.enterContext(Cluster(BUILD, ('serverA', 'serverB'))))

    def test_they_are_stored_for_the_points_after_ten_quiet_minutes(self):
        cluster = self.enterContext(Cluster(BUILD, ('serverA', 'serverB')))
        faketime = next(pathlib.Path('/usr/lib').glob('*/faketime/libfaketimeMT.so.1'))
        for member in cluster.members:
            usual_command = member.command
            member.preload(faketime, 'FAKETIME=-10m', 'FAKETIME_DONT_FAKE_MONOTONIC=1', 'FAKETIME_FORCE_MONOTONIC_FIX=0')
            member.start()
            self.write(['marker v=0'], [member])
            member.stop()
            member.command = usual_command
        self.check_crash(cluster)


class HighRate(MembersWithATask):
    def test_a_kill_after_a_burst_loses_no_point(self):
        a, = self.make(COUNT, names=('serverA',), build=RELEASE)  # With sanitizers a server is too slow for a burst.
        lines = ''.join(f'other v=1 @{i:06}\n' for i in range(500000))  # Equal points would need a look-up each.
        for n in range(1, 7):
            a.write(lines.replace('@', str(n)) + f'm v=1 {n}', 'd', 'r')
        self.expect_count(6)
        wait_for('the log has all points', lambda: a.stats('kapacitor_input_log')['points'] == 3000006)
        self.kill_all()
        self.start_all()
        a.write('m v=1 7', 'd', 'r')
        self.expect_count(7)


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
