#!/usr/bin/env python3
"""Replicas that run at different speeds, or start again, send the alerts of a single server.

usage: test_replicas.py DEBUG_BUILD [RELEASE_BUILD]
"""
import datetime
import http.client
import itertools
import json
import pathlib
import re
import shutil
import signal
import socket
import sys
import tempfile
import time
import unittest
import urllib.parse

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import HANG, ROOT, Cluster, Sink, kill_together, soak_only, wait_for, wait_one_view, wait_settled, wait_stored  # noqa: E402
from endpoint import Endpoint  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
CONFIG = f'''[udf.functions.average]
  prog = "{sys.executable}"
  args = ["-B", "{ROOT}/docs/examples/udf/moving_average.py"]
  timeout = "30s"
'''
START = 1700000000
# The first run notes its level only after a recovery.
LATE_HANDLER = '''cd "$(dirname "$0")"
level=$(sed 's/.*"level":"\\([A-Z]*\\)".*/\\1/')
if mkdir first; then until grep -q OK levels; do sleep 0.05; done; fi
echo "$level" >>levels
'''


class Replicas(unittest.TestCase):
    def begin(self, nodes='', source="stream|from().measurement('m')", config=CONFIG, changes='', before_join=lambda: None):
        """The task is older than the cluster."""
        self.sink = Sink()
        self.addCleanup(self.sink.close)
        self.cluster = self.enterContext(Cluster(BUILD, ('a', 'b'), config))
        self.members = self.cluster.start().members
        script = (f"{source}.groupBy('host'){nodes}|alert().id('{{{{ index .Tags \"host\" }}}}')"
                  f".crit(lambda: \"v\" > 0).stateChangesOnly({changes}).post('{self.sink.url}')")
        self.members[0].post('/tasks', {'id': 't', 'dbrps': [{'db': 'machine', 'rp': 'autogen'}], 'status': 'enabled', 'script': script})
        before_join()
        self.cluster.join()
        self.await_tasks()

    def await_tasks(self):
        wait_one_view(self.members)
        wait_for('both run the task', lambda: all(m.running() == {'t'} for m in self.members), 30)

    def sent(self, marker):
        """All notifications but the markers, when each replica has raised its events."""
        self.members[0].write(f'm,host=marker{marker} v=1 {START}', precision='s')
        wait_for('the marker', lambda: any(d.event['id'] == f'marker{marker}' for d in self.sink.all()))
        wait_settled(self.members)
        return [(d.event['id'], d.event['level']) for d in self.sink.all() if not d.event['id'].startswith('marker')]

    def test_a_replica_that_lags_sends_no_recovery_for_a_new_host(self):
        self.begin()
        hosts = [f'h{n:03}' for n in range(200)]
        leader, follower = self.members
        follower.process.send_signal(signal.SIGSTOP)  # It then reads the points together with the leader's events.
        leader.write(''.join(f'm,host={host},cpu=0 v=0 {START}\nm,host={host},cpu=1 v=1 {START - 1}\n' for host in hosts), precision='s')
        follower.process.send_signal(signal.SIGCONT)
        self.assertEqual(sorted(self.sent(1)), [(host, 'CRITICAL') for host in hosts])

    def test_a_replica_that_lags_after_its_task_was_enabled_keeps_the_durations(self):
        """Each task has its own order of members, so the follower takes the empty state of some of them from the leader."""
        self.begin()
        leader, follower = sorted(self.members, key=lambda m: not m.stats('kapacitor_alerts')['leads'])
        kinds = ('|alert()', '|alert().flapping(0.9, 1.0)', '|window().periodCount(1).everyCount(1)|alert()')
        tasks = {f'd{n}': kinds[n % len(kinds)] for n in range(18)}

        def await_running(expected):
            wait_for('both run the tasks', lambda: all(m.running() == {'t', *expected} for m in self.members), 30)

        def durations(second):
            def found():
                return {d.event['id']: d.event['duration'] // 10**9 for d in self.sink.all() if d.event['time'].endswith(f':{second}Z')}
            wait_for('the alerts', lambda: len(found()) == len(tasks))
            return set(found().values())
        for task, nodes in tasks.items():
            leader.post('/tasks', {'id': task, 'dbrps': [{'db': 'machine', 'rp': 'autogen'}], 'status': 'enabled', 'script':
                                   f"stream|from().measurement('d'){nodes}.id('{task}').crit(lambda: TRUE).post('{self.sink.url}')"})
        await_running(tasks)
        leader.write('d v=1 10', precision='s')
        self.assertEqual(durations(10), {0})
        for status, running in ('disabled', ()), ('enabled', tasks):
            for task in tasks:
                self.assertEqual(leader.request('PATCH', f'/kapacitor/v1/tasks/{task}', {'status': status})[0], 200)
            await_running(running)
        follower.process.send_signal(signal.SIGSTOP)  # It then reads the point together with the leader's events.
        leader.write('d v=1 20', precision='s')
        follower.process.send_signal(signal.SIGCONT)
        self.assertEqual(durations(20), {10})
        leader.kill()
        follower.write('d v=1 30', precision='s')
        self.assertEqual(durations(30), {20})

    def begin_with_queries(self):
        """Returns the ends of the ranges that are queried, in their order."""
        ranges, self.queried = {}, []

        def respond(request):  # Each range has a new host, which is critical in the next one.
            end = re.search("time < '(.*?)'", urllib.parse.unquote_plus(request.path + request.body.decode()))
            n = ranges.setdefault(end[1], len(ranges) + 1) if end else 0
            self.queried += [n] if end else []
            series = [{'name': 'm', 'tags': {'host': f'h{n - v}'}, 'columns': ['time', 'v'], 'values': [['2023-01-01T00:00:00Z', v]]}
                      for v in (0, 1)]
            return 200, json.dumps({'results': [{'series': series} if end else {}]}).encode()

        influxdb = Endpoint(respond)
        self.addCleanup(influxdb.close)
        self.begin(source="batch|query('SELECT v FROM machine.autogen.m').period(1m).every(100ms).cluster('db')",
                   config=f'[[influxdb]]\n  enabled = true\n  name = "db"\n  urls = ["{influxdb.url}"]\n  disable-subscriptions = true\n')
        return ranges

    def test_a_batch_task_that_is_reloaded_during_a_restart_makes_the_queries_that_it_missed(self):
        ranges = self.begin_with_queries()
        wait_for('a query', lambda: ranges)
        kill_together(self.members)
        self.members[0].start()
        time.sleep(0.5)
        self.assertEqual(self.members[0].request('PATCH', '/kapacitor/v1/tasks/t', {'reload': True})[0], 200)
        reloaded = time.time()
        self.members[1].start()

        def ends():
            return sorted(datetime.datetime.fromisoformat(end).timestamp() for end in list(ranges))
        wait_for('later queries', lambda: ends()[-1] > reloaded)
        self.assertLess(max(b - a for a, b in itertools.pairwise(ends())), 0.201)  # The reload shifts the ticks.

    def test_a_restart_repeats_no_query_that_the_checkpoint_has(self):
        """The older input log stands for a kill between taking a state and making the next query."""
        ranges = self.begin_with_queries()
        other, member = self.members
        log, older = member.folder / 'data/input', member.folder / 'older'
        wait_for('queries', lambda: len(ranges) > 5)
        shutil.copytree(log, older)
        other.stop()
        saved = len(ranges)
        wait_for('later alerts', lambda: any(d.event['id'] == f'h{saved + 1}' for d in self.sink.all()))
        member.stop()
        shutil.rmtree(log)
        older.rename(log)
        self.queried.clear()
        member.start()
        self.assertGreater(wait_for('a query', lambda: self.queried, 30)[0], saved)

    def test_a_replica_that_lags_sends_no_recovery_for_a_new_host_of_a_query(self):
        ranges = self.begin_with_queries()
        for _ in range(5):  # The follower then reads the rows together with the leader's events.
            self.members[1].process.send_signal(signal.SIGSTOP)
            time.sleep(0.5)
            self.members[1].process.send_signal(signal.SIGCONT)
            last = f'h{len(ranges) + 3}'
            wait_for('later alerts', lambda: any(d.event['id'] == last for d in self.sink.all()))
        self.assertEqual([d.event['id'] for d in self.sink.all() if d.event['level'] == 'OK'], [])

    @soak_only
    def test_a_member_that_has_waited_long_for_a_state_waits_for_one_late_answer_too(self):
        # If each of its calls occupied a thread of the donor, it would have begun alone after this time.
        self.check_late_answer(lambda taker: taker.stop(), 35)

    @soak_only
    def test_a_member_waits_for_a_silent_member_of_its_view_that_may_run_the_task(self):
        self.check_late_answer(lambda taker: taker.kill(), 0)

    def check_late_answer(self, end, waited_s):
        slow = Sink()
        self.addCleanup(slow.close)
        self.begin(f"|httpPost('{slow.url}'){HANG}")
        donor, taker = self.members
        donor.stop()
        armed = donor.plant_hang()
        donor.start()
        self.await_tasks()
        end(taker)
        donor.write(f'm,host=h v=667 {START}', precision='s')
        wait_for('the task hangs, and so gives no state', slow.all)
        taker.start()
        time.sleep(waited_s)
        self.assertEqual(taker.running(), set())
        waits = taker.log.read_text().count('state transfer waits')
        wait_for('a round ends, after which the member asks who runs the task', lambda: taker.log.read_text().count('state transfer waits') > waits)
        donor.process.send_signal(signal.SIGSTOP)
        time.sleep(3.3)
        donor.process.send_signal(signal.SIGCONT)
        armed.unlink()
        self.await_tasks()
        self.assertEqual(taker.stats('kapacitor_handover')['from_checkpoint'], 0)

    def test_a_function_that_reads_its_points_again_repeats_no_alert(self):
        self.begin("@average().field('v').size(1).as('v')")
        self.members[0].write(''.join(f'm,host=h v={n % 2} {START + n}\n' for n in range(6)), precision='s')
        expected = [('h', level) for level in ('CRITICAL', 'OK', 'CRITICAL', 'OK', 'CRITICAL')]
        self.assertEqual(self.sent(1), expected)
        wait_stored(self.members)
        kill_together(self.members)
        self.cluster.start()
        self.await_tasks()
        self.assertEqual(self.sent(2), expected)

    def test_a_replica_that_lags_follows_the_end_of_an_alert_that_has_fired_again(self):
        self.begin(changes='5s')
        hosts = [f'h{n:02}' for n in range(20)]
        leader, follower = self.members

        def write(member, second):
            member.write(''.join(f'm,host={host} v=1 {START + second}\n' for host in hosts), precision='s')
        write(leader, 0)
        self.sent(1)
        leader.client('kapacitor', 'alerts', 'end', *(f'main:t:alert2/{host}' for host in hosts))
        self.sent(2)
        follower.process.send_signal(signal.SIGSTOP)  # It then reads the points together with the leader's events.
        write(leader, 3)
        follower.process.send_signal(signal.SIGCONT)
        for second in 5, 8:
            write(leader, second)
            self.sent(second)
        durations = [d.event['duration'] // 10**9 for d in self.sink.all() if d.event['id'] in hosts and d.event['level'] != 'OK']
        self.assertEqual(durations, [0] * 40 + [5] * 20)

    def test_an_alert_that_was_ended_before_a_restart_fires_again(self):
        self.begin()
        self.members[0].write(f'm,host=h v=1 {START}', precision='s')
        self.sent(1)
        self.members[0].client('kapacitor', 'alerts', 'end', 'main:t:alert2/h')
        wait_for('the end', lambda: any(d.event['level'] == 'OK' for d in self.sink.all()))
        for member in self.members:
            member.stop()
        self.cluster.start()
        self.await_tasks()
        self.members[0].write(f'm,host=h v=1 {START + 1}', precision='s')
        self.assertEqual(self.sent(2), [('h', 'CRITICAL'), ('h', 'OK'), ('h', 'CRITICAL')])

    def begin_with_handler(self, handler):
        """Returns the leader and the follower, when an alert has begun."""
        self.begin()
        script = f"stream|from().measurement('late')|alert().crit(lambda: \"v\" > 0){handler}"
        self.members[0].post('/tasks', {'id': 'late', 'dbrps': [{'db': 'machine', 'rp': 'autogen'}], 'status': 'enabled', 'script': script})
        wait_for('both run the task', lambda: all('late' in m.running() for m in self.members), 30)
        leader, follower = sorted(self.members, key=lambda m: not m.stats('kapacitor_alerts')['leads'])
        follower.write(f'late v=1 {START}', precision='s')
        return leader, follower

    def test_the_newest_event_follows_a_program_that_has_run_while_its_member_was_suspended(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / 'handler').write_text(LATE_HANDLER)
        (folder / 'levels').touch()

        def await_levels(*levels):
            wait_for(f'the handler has got {levels}', lambda: (folder / 'levels').read_text().split() == list(levels), 30)

        leader, follower = self.begin_with_handler(f".exec('/bin/sh', '{folder}/handler')")
        wait_for('the first program runs', (folder / 'first').exists)
        leader.process.send_signal(signal.SIGSTOP)
        await_levels('CRITICAL')
        follower.write(f'late v=0 {START + 1}', precision='s')
        await_levels('CRITICAL', 'OK', 'CRITICAL')
        leader.process.send_signal(signal.SIGCONT)
        await_levels('CRITICAL', 'OK', 'CRITICAL', 'OK')

    def test_the_newest_event_follows_a_request_that_has_left_while_its_member_was_suspended(self):
        self.check_late_request('1m')

    def test_the_newest_event_follows_a_request_that_has_timed_out_while_its_member_was_suspended(self):
        self.check_late_request('3s')

    def check_late_request(self, timeout):
        listener = self.enterContext(socket.socket())
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1)  # The rest of a request waits in the sender's kernel.
        listener.bind(('127.0.0.1', 0))
        listener.listen()
        listener.settimeout(30)

        def level_of(connection):
            with connection.makefile('rb') as request:
                request.readline()
                event = json.loads(request.read(int(http.client.parse_headers(request)['Content-Length'])))
            connection.sendall(b'HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n')
            return event['level']

        def accept():
            while True:  # A member that may be cut off first opens connections only to see whether it reaches the endpoint.
                connection = self.enterContext(listener.accept()[0])
                connection.settimeout(30)
                if connection.recv(1, socket.MSG_PEEK):
                    return connection

        url = f'http://127.0.0.1:{listener.getsockname()[1]}'
        leader, follower = self.begin_with_handler(f".details('{'x' * 33000}').post('{url}').timeout({timeout})")
        delayed = accept()
        leader.process.send_signal(signal.SIGSTOP)
        self.assertEqual(level_of(accept()), 'CRITICAL')
        follower.write(f'late v=0 {START + 1}', precision='s')
        self.assertEqual([level_of(accept()), level_of(delayed)], ['OK', 'CRITICAL'])
        leader.process.send_signal(signal.SIGCONT)
        self.assertEqual(level_of(accept()), 'OK')

    def test_a_point_that_a_member_brings_does_not_undo_a_later_event(self):
        self.check_brought_point()

    def test_a_window_that_ends_with_a_brought_point_does_not_undo_a_later_event(self):
        self.check_brought_point('|window().periodCount(1).everyCount(1)')

    def test_an_alert_that_both_sides_have_raised_has_one_series_of_reminders(self):
        self.begin(changes='10s')
        first, second = self.members
        first.write(f'm,host=h v=0 {START - 1}', precision='s')
        first.stop()
        second.write(f'm,host=h v=1 {START + 1}', precision='s')
        wait_for('its event', self.sink.all)
        second.stop()
        first.start()
        for n in range(4):  # It gets data for a longer time, so its tasks continue.
            first.write(f'm,host=h v=1 {START + n}', precision='s')
            time.sleep(1)
        wait_for('the other event', lambda: len(self.sink.all()) >= 2, 30)
        second.start()
        self.await_tasks()
        for seconds in range(4, 5), range(5, 25):
            first.write('\n'.join(f'm,host=h v=1 {START + n}' for n in seconds), precision='s')
            self.sent(seconds.start)
        self.assertEqual([d.event['duration'] // 10**9 for d in self.sink.all() if d.event['duration']], [10, 20])

    def test_an_alert_keeps_its_beginning_if_the_other_side_has_seen_it_later(self):
        self.begin(changes='10s')
        first, second = self.members
        first.write(f'm,host=h v=0 {START - 1}\nm,host=ends v=1 {START - 1}', precision='s')
        self.sent(1)
        second.stop()
        for n in range(4):  # It gets data for a longer time, so its tasks continue.
            first.write(f'm,host=h v=1 {START + n}', precision='s')
            time.sleep(1)
        first.process.send_signal(signal.SIGSTOP)
        second.start()
        wait_for('its task runs', second.running, 30)
        second.write(f'm,host=h v=1 {START + 2}\nm,host=ends v=0 {START + 2}', precision='s')
        wait_for('its events', lambda: len(self.sink.all()) >= 5, 30)
        first.process.send_signal(signal.SIGCONT)
        self.await_tasks()
        for seconds in range(4, 5), range(5, 25):
            first.write('\n'.join(f'm,host=h v=1 {START + n}' for n in seconds), precision='s')
            self.sent(seconds.start)
        events = [d.event for d in self.sink.all() if d.event['id'] == 'h' and d.event['duration']]
        self.assertEqual([(event['time'][-3:-1], event['duration'] // 10**9) for event in events], [('30', 10), ('40', 20)])

    def test_a_point_that_a_member_has_never_had_counts_once_when_it_leads_after_a_restart_of_all(self):
        self.check_known_points(is_refused=False)

    def test_a_stop_stores_the_known_points_that_the_disk_has_refused(self):
        self.check_known_points(is_refused=True)

    def check_known_points(self, is_refused):
        lines = '\n'.join(f'm,host=h v=0 {START + n * n}' for n in range(10))

        def copy():
            return self.members[1].folder / 'data/known-points.checkpoint'

        def before_join():
            self.members[0].write(lines, precision='s')
            if is_refused:
                copy().mkdir()
            else:
                copy().write_bytes(b'damaged')
            time.sleep(2.5)  # A new member gets the points of the last two seconds.

        self.begin("|stateCount(lambda: TRUE).as('n')|httpOut('out')", before_join=before_join)
        first, second = self.members
        if is_refused:
            wait_for('it warns', lambda: 'cannot store the hashes of recent points' in second.log.read_text())
            self.assertEqual(list(copy().parent.glob('known-points.*')), [copy()])
            copy().rmdir()
        else:
            wait_for('it has stored the known points', lambda: copy().read_bytes() != b'damaged')
            self.assertIn('cannot read the hashes of recent points', second.log.read_text())
        first.stop()
        second.write(f'm,host=h v=0 {START + 100}', precision='s')
        second.stop()
        second.start()  # A member that starts much earlier would lead.
        first.start()
        self.await_tasks()
        self.assertTrue(second.stats('kapacitor_alerts')['leads'])
        second.write(f'{lines}\nm,host=h v=0 {START + 101}', precision='s')
        self.sent(1)
        for member in self.members:
            wait_for('its output has the marker', lambda m=member: 'marker1' in str(m.get('/tasks/t/out')))
            series, = (s for s in member.get('/tasks/t/out')['series'] if s['tags']['host'] == 'h')
            self.assertEqual(series['values'][0][series['columns'].index('n')], 12)

    def check_brought_point(self, nodes=''):
        self.begin("|stateCount(lambda: TRUE).as('n')|httpOut('out')" + nodes)
        first, second = self.members
        first.write(f'm,host=h v=0 {START - 1}', precision='s')
        first.stop()
        second.write(f'm,host=h v=1 {START}\nm,host=only v=1 {START}', precision='s')
        wait_for('its events', lambda: len(self.sink.all()) == 2)
        second.stop()
        first.start()
        for n in range(1, 5):  # It gets data for a longer time, so its tasks continue.
            first.write(f'm,host=h v={int(n < 4)} {START + n}\nm,host=only v=0 {START - n}', precision='s')
            time.sleep(1)
        wait_for('the recovery', lambda: any(d.event['level'] == 'OK' for d in self.sink.all()), 30)
        second.start()
        self.await_tasks()
        first.write(f'm,host=h v=1 {START + 5}\nm,host=only v=0 {START + 5}', precision='s')
        self.sent(1)
        events = [(d.event['id'], d.event['level'], d.event['time'][-3:-1]) for d in self.sink.all()]
        self.assertEqual([e[1:] for e in events if e[0] == 'h'][-2:], [('OK', '24'), ('CRITICAL', '25')], events)
        self.assertEqual([e[1:] for e in events if e[0] == 'only'][-1], ('OK', '25'), events)
        series, = (s for s in first.get('/tasks/t/out')['series'] if s['tags']['host'] == 'h')
        self.assertEqual(series['values'][0][series['columns'].index('n')], 7)


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
