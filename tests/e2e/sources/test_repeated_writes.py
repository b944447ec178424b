#!/usr/bin/env python3
"""A single server counts a repeated write once, and takes its own pause for no host's silence.

usage: test_repeated_writes.py DEBUG_BUILD [unittest arguments]
"""
import json
import os
import pathlib
import signal
import socket
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from cluster import Cluster, Sink, wait_delivered, wait_for, wait_settled  # noqa: E402
from problem_scene import edit_config  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
WRITE, WRITE_V2 = '/write?db=machine&rp=autogen', '/api/v2/write?bucket=machine/autogen'
REPLICATION = {'User-Agent': 'influxdb-oss-replication/v2.9.1 (linux)'}
MARKER = 10**6


class Base(unittest.TestCase):
    def start(self, names=('single',), http=''):
        cluster = self.enterContext(Cluster(BUILD, names))
        edit_config(cluster.members[0], '[http]\n', '[http]\n' + http)
        cluster.start()
        if len(names) > 1:
            cluster.join()
        self.server, self.markers = cluster.members[0], 0
        self.server.define('sum', "stream|from().measurement('m')|cumulativeSum('v')|httpOut('out')")
        self.wait_for_task()

    def wait_for_task(self):
        wait_for('the task runs', lambda: 'sum' in self.server.running())

    def read_sum(self):
        status, body = self.server.request('GET', '/kapacitor/v1/tasks/sum/out')
        series = json.loads(body)['series'] if status == 200 else None
        return series[0]['values'][0][1] if series else 0

    def expect_sum(self, total):
        """A marker shows that the task has had all earlier writes."""
        self.markers += 1
        self.server.write(f'm v={MARKER} {self.markers}')
        wait_for('the marker', lambda: self.read_sum() >= self.markers * MARKER)
        self.assertEqual(self.read_sum() - self.markers * MARKER, total)

    def pause(self):
        self.server.process.send_signal(signal.SIGSTOP)
        self.addCleanup(self.resume)
        os.waitid(os.P_PID, self.server.process.pid, os.WSTOPPED | os.WNOWAIT)

    def resume(self):
        self.server.process.send_signal(signal.SIGCONT)

    def replicate(self, lines):
        self.assertEqual(self.server.request('POST', WRITE_V2, lines, REPLICATION), (204, ''))


class Copies(Base):
    def test_an_attempt_that_times_out_for_lack_of_a_connection_counts_once(self):
        self.start(http='max-connections = 16\n')
        stalled = [self.enterContext(socket.create_connection(('127.0.0.1', self.server.http))) for _ in range(40)]
        for connection in stalled:
            connection.sendall(f'POST {WRITE} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\n'.encode())
        self.assertRaises(TimeoutError, self.server.request, 'POST', WRITE, 'm v=1 1', timeout=2)
        for connection in stalled:
            connection.close()
        wait_for('the first attempt', lambda: self.read_sum() == 1)
        self.server.write('m v=1 1\nm v=10 2')
        self.expect_sum(11)

    def test_attempts_that_time_out_in_a_pause_count_once(self):
        self.start()
        self.pause()
        batch = []
        for value in (1, 10, 100):
            batch.append(f'm v={value} {value}')
            self.assertRaises(TimeoutError, self.server.request, 'POST', WRITE, '\n'.join(batch), timeout=1)
        self.assertRaises(TimeoutError, self.server.request, 'POST', WRITE, 'm v=1000 1', timeout=1)  # It is never repeated.
        self.resume()
        self.server.write('\n'.join(batch))
        wait_for('the write that is not repeated', lambda: self.read_sum() >= 1000)
        self.expect_sum(1111)
        for _ in range(3):
            self.server.write('m v=10000 5\nm v=10000 5')
        self.expect_sum(61111)

    def test_the_first_repetition_after_a_kill_is_a_copy(self):
        self.start()
        for lines in ('m v=1 1', 'm v=1 1', 'm v=1 1', 'm v=10 2\nm v=10 2'):
            self.server.write(lines)
        self.expect_sum(23)
        self.server.get('/input/schema')  # The route waits until the points are in the log.
        self.server.kill()
        self.server.start()
        self.wait_for_task()
        self.server.write('m v=1 1\nm v=10 2\nm v=10 2\nm v=100 3')
        self.expect_sum(123)
        self.server.write('m v=1 1\nm v=100 3')
        self.expect_sum(224)

    def test_a_clean_stop_makes_copies_only_of_a_replications_points(self):
        self.start()
        self.server.write('m v=1 1')
        self.replicate('m v=10 2')
        self.server.stop()
        self.server.start()
        self.wait_for_task()
        self.server.write('m v=1 1')
        self.replicate('m v=10 2')
        self.expect_sum(12)

    def test_the_rule_of_the_database_applies(self):
        self.start()
        self.server.client('kapacitor-ctl', 'equal-points', 'once', 'machine')
        for _ in range(3):
            self.server.write('m v=1 1')
            self.server.write('m v=10')
        self.expect_sum(31)
        self.assertIn('left out 2 points', self.server.client('kapacitor', 'explain', '-wait', '0s', 'sum')[1])
        self.server.client('kapacitor-ctl', 'equal-points', 'each', 'machine')
        self.replicate('m v=1 1')
        self.expect_sum(32)


class Replications(Base):
    def check_replication(self):
        for _ in range(2):
            self.replicate('m v=1 1\ndisk,path=C:\\ free=1 1\n')
            self.replicate('disk,path=C:\\ free=1 2\n')
            self.replicate('m v=10 2\n')
        self.expect_sum(11)
        wait_for('the log has the line', lambda: 'replication from InfluxDB 2 were left out' in self.server.tail(1000))
        self.assertEqual(self.server.request('POST', WRITE_V2, 'm v=10 2\nbad')[0], 400)

    def test_a_replication_counts_once_and_passes_bad_lines(self):
        self.start()
        self.check_replication()

    def test_a_cluster_treats_a_replication_alike(self):
        self.start(('serverA', 'serverB'))
        self.check_replication()

    def test_unsigned_integers_of_influxdb_3_are_accepted(self):
        self.start()
        self.server.define('last', "stream|from().measurement('varnish')|httpOut('out')")
        wait_for('the task runs', lambda: 'last' in self.server.running())
        for path, status in ((WRITE_V2, 204), ('/api/v3/write_lp?db=machine', 204), (WRITE, 400)):
            self.assertEqual(self.server.request('POST', path, f'varnish happy={2**64 - 1}i')[0], status)
            self.assertEqual(self.server.request('POST', path, f'varnish happy={2**64}i')[0], 400)
        wait_for('the clamped value', lambda: str(2**63 - 1) in self.server.request('GET', '/kapacitor/v1/tasks/last/out')[1])


class Deadman(Base):
    def watch_hosts(self, interval_s):
        """Returns at the beginning of an interval, when the deadman knows two hosts."""
        self.start()
        self.sink = Sink()
        self.addCleanup(self.sink.close)
        self.server.define('dead', f"""stream|from().measurement('up').groupBy('host')|deadman(0.0, {interval_s}s)
                                       .id('{{{{ index .Tags "host" }}}}').stateChangesOnly().post('{self.sink.url}')""")
        wait_for('the task runs', lambda: 'dead' in self.server.running())
        for _ in range(2):
            self.server.write('up,host=alive v=1\nup,host=dead v=1')
            time.sleep(interval_s - time.time() % interval_s + 0.2)

    def expect_only_the_dead_host(self, silence_s):
        """The living host returns only in the next interval."""
        time.sleep(silence_s)

        def report():
            self.server.write('up,host=alive v=1')
            return self.sink.all()
        wait_for('an alert', report, every=0.2)
        time.sleep(0.3)
        self.assertEqual([(d.event['id'], d.event['level']) for d in self.sink.all()], [('dead', 'CRITICAL')])

    def test_only_the_host_that_died_in_a_pause_is_reported(self):
        self.watch_hosts(2)
        self.pause()
        time.sleep(5.4)
        self.resume()
        self.expect_only_the_dead_host(0.7)

    def test_a_pause_between_two_ticks_suspends_the_interval(self):
        self.watch_hosts(3)
        self.pause()
        time.sleep(2.4)
        self.resume()
        self.expect_only_the_dead_host(0.7)


class Senders(Base):
    def test_only_the_job_and_the_alert_that_stopped_in_a_pause_are_reported(self):
        def send(name):
            ends = time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime(time.time() + 8))
            self.assertEqual(self.server.request('POST', f'/kapacitor/v1/alerts/ping/{name}')[0], 204)
            self.assertEqual(self.server.request('POST', '/api/v2/alerts', [{'labels': {'alertname': name}, 'endsAt': ends}])[0], 200)

        def report():
            send('alive')
            return len(sink.all()) >= 4
        self.start()
        sink = Sink()
        self.addCleanup(sink.close)
        self.server.post('/alerts/topics/alertmanager/handlers', {'id': 'hook', 'kind': 'post', 'options': {'url': sink.url}})
        for name in 'alive', 'dead':
            self.server.request('PUT', f'/kapacitor/v1/alerts/heartbeats/{name}', {'interval': '8s', 'topic': 'alertmanager'})
            send(name)
        wait_settled([self.server])
        wait_delivered([self.server])
        self.pause()
        time.sleep(9)
        waiting = self.server.connect(60)
        self.addCleanup(waiting.close)
        waiting.request('POST', '/kapacitor/v1/alerts/ping/alive')
        self.resume()
        time.sleep(1.5)
        wait_for('the notifications', report, 40, every=0.5)
        self.assertEqual(sorted((d.event['id'], d.event['level']) for d in sink.all()),
                         [('alive', 'CRITICAL'), ('dead', 'CRITICAL'), ('dead', 'OK'), ('heartbeat:dead', 'CRITICAL')])


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], *sys.argv[2:]])
