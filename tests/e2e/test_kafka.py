#!/usr/bin/env python3
"""The Kafka input: each message counts once, in the order of time, and a broker that is down makes no host dead.

usage: test_kafka.py BUILD
"""
import pathlib
import shutil
import signal
import subprocess
import sys
import threading
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, Sink, kill_together, soak_only, wait_for, wait_one_view  # noqa: E402
from kafka import Producer, Topic  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
SOURCE = "stream|from().measurement('m')"
SUM = SOURCE + "|cumulativeSum('v')|httpOut('out')"


def get_stats(member):
    return member.stats('kapacitor_kafka_input')


class Base(unittest.TestCase):
    tests_per_part = 1

    def start(self, members=1, script=SUM, may_be_real=True):
        self.topic = Topic(may_be_real=may_be_real)
        self.addCleanup(self.topic.close)
        self.topic.send(0, 'm v=0.5')  # A first start begins after it.
        self.cluster = self.enterContext(Cluster(BUILD, ('serverA', 'serverB', 'serverC')[:members], self.topic.make_config()))
        self.members, self.first = self.cluster.members, self.cluster.members[0]
        self.cluster.start().join()
        self.first.post('/tasks', {'id': 't', 'script': script, 'status': 'enabled', 'dbrps': [{'db': 'machine', 'rp': 'autogen'}]})
        wait_for('the task runs', lambda: all(member.running() for member in self.members), 60)
        wait_for('the first commit', lambda: get_stats(self.find_reader())['commit_timestamp_seconds'], 60)

    def find_reader(self):
        def find():
            readers = [member for member in self.members if get_stats(member)['reading']]
            return len(readers) == 1 and readers[0]
        return wait_for('one member reads', find, 60)

    def check_sum(self, total):
        def read_sum(member):
            series = member.get('/tasks/t/out')['series']
            return series[0]['values'][0][1] if series else 0
        for member in self.members:
            wait_for(f'{member.hostname} has {total}', lambda m=member: read_sum(m) >= total, 60)
            self.assertEqual(read_sum(member), total)

    def check_units(self, total):
        for i in range(4):
            self.topic.send(1, f'm v=1 {1700000000 * 1000 ** i}')
            self.check_sum(total + i + 1)
            for member in self.members:
                self.assertEqual(member.get('/tasks/t/out')['series'][0]['values'][0][0], '2023-11-14T22:13:20Z')

    def feed(self, every):
        """Eight hosts send v=1. Returns a function that ends this and returns the sum."""
        producer, stops, rounds = Producer(self.topic), threading.Event(), []

        def send():
            while not stops.wait(every):
                rounds.append(time.time_ns())
                for host in range(8):
                    producer.send_lines(b'h%d' % host, b'm,host=h%d v=1 %d\n' % (host, rounds[-1]), time.time())
            producer.close()

        def stop():
            stops.set()
            thread.join()
            return 8 * len(rounds)
        thread = threading.Thread(target=send)
        thread.start()
        self.addCleanup(stop)
        return stop

    def wait_for_progress(self):
        reader = self.find_reader()
        before = get_stats(reader)['messages']
        wait_for('messages are read', lambda: get_stats(reader)['messages'] > before + 1000, 60)


class Messages(Base):
    def test_good_messages_count_once_across_a_kill_and_bad_ones_are_named(self):
        self.start()
        self.topic.send(1, 'm v=1 1', 'm v=1 1', 'm v=7,s="open', '\ufeffm v=10\r\nm v=10,s="x"\r\n', '{"v": 7}', 'm v=100')
        self.check_sum(122)
        self.assertEqual(get_stats(self.first)['messages_skipped'], 2)
        wait_for('the log names them', lambda: self.first.log.read_text().count('partition=1 offset=') == 2)
        self.assertEqual(self.first.log.read_text().count('it looks like JSON'), 1)
        self.first.kill()
        self.topic.send(1, 'm v=1000')
        self.first.start()
        self.check_sum(1122)
        wait_for('the commit', lambda: self.topic.fetch_committed(1) == 7, 60, every=1)
        self.check_units(1122)


@soak_only
class Faults(Base):
    def test_a_single_server_is_killed_under_load(self):
        self.start()
        stop = self.feed(0.005)
        for how in (signal.SIGKILL, signal.SIGKILL, signal.SIGTERM, signal.SIGKILL):
            self.wait_for_progress()
            self.first.kill(how)
            self.first.start()
        self.check_sum(stop())

    def test_the_leader_is_killed_stopped_and_frozen_and_all_are_killed(self):
        self.start(3)
        for total in (2, 4):
            self.topic.send(1, 'm v=1 1', 'm v=1 1')
            self.check_sum(total)
        stop = self.feed(0.02)
        for how in (signal.SIGKILL, signal.SIGTERM, signal.SIGSTOP):
            leader = self.find_reader()
            self.members = [member for member in self.members if member is not leader]
            leader.process.send_signal(how)
            self.wait_for_progress()
            if how == signal.SIGSTOP:
                leader.process.send_signal(signal.SIGCONT)
            else:
                leader.process.wait()
                leader.start()
            self.members = self.cluster.members
            wait_one_view(self.members)
            wait_for('it is ready', lambda m=leader: m.request('GET', '/ready')[0] == 200, 60)
            self.wait_for_progress()
        kill_together(self.members)
        self.cluster.start()
        self.wait_for_progress()
        self.check_sum(stop() + 4)

    def test_a_server_without_its_log_continues_at_the_commit(self):
        self.start()
        self.topic.send(2, 'm v=1')
        self.check_sum(1)
        wait_for('the commit', lambda: self.topic.fetch_committed(2) == 1, 60, every=1)
        self.assertEqual(self.first.stop(), 0)
        shutil.rmtree(self.first.folder / 'data/input')
        self.topic.send(2, 'm v=10')
        self.first.start()
        self.check_sum(11)

    def test_windows_over_all_hosts_are_whole_after_a_backlog_with_a_slow_broker(self):
        self.start(script=SOURCE + """|window().period(10s).every(10s).align()|count('v')
                   |eval(lambda: if("count" == 80, 1, 1000)).as('v')|cumulativeSum('v')|httpOut('out')""", may_be_real=False)
        self.topic.send(0, 'other v=1')  # A server that has never read a message would skip those that are older than an hour.
        wait_for('the commit', lambda: self.topic.fetch_committed(0) == 2, 60, every=1)
        self.first.stop()
        producer, begin = Producer(self.topic), int(time.time()) // 10 * 10 - 4000
        for second in range(begin, begin + 3001):
            for host in range(8):
                producer.send_lines(b'h%d' % host, b'm,host=h%d v=1 %d000000000\n' % (host, second), second)
        producer.close()
        self.topic.command('broker_set_rtt', 2, 300)
        self.first.start()
        self.check_sum(300)

    def test_hosts_behind_a_dead_broker_are_neither_dead_nor_idle(self):
        sink = Sink()
        self.addCleanup(sink.close)
        self.start(may_be_real=False, script=f"""var m = {SOURCE}.groupBy('host')
                   m|deadman(0.0, 8s).id('dead {{{{ .Group }}}}').stateChangesOnly().post('{sink.url}')
                   m|barrier().idle(8s).delete(TRUE)|stateCount(lambda: TRUE)
                    |alert().id('new').crit(lambda: "state_count" == 1).noRecoveries().post('{sink.url}')
                   {SUM}""")
        stop = self.feed(0.1)

        def count_events(name):
            return sum(delivery.event['id'].startswith(name) for delivery in sink.all())
        wait_for('all hosts are known', lambda: count_events('new') == 8)
        self.topic.command('broker_set_down', 2)
        wait_for('the problem', lambda: 'partition 1 is unreachable' in str(self.first.get('/cluster/status')['problem-list']), 60)
        self.wait_for_progress()
        self.topic.command('broker_set_up', 2)
        self.wait_for_progress()
        self.assertEqual((count_events('dead host'), count_events('new')), (0, 8))
        self.check_sum(stop())
        wait_for('silent hosts are dead', lambda: count_events('dead host') == 8, 60)

    def test_a_changed_section_applies_and_a_stop_needs_no_broker(self):
        self.start(may_be_real=False)
        for is_enabled in (False, True):
            self.first.post('/config/kafka/main', {'set': {'enabled': is_enabled}})
            wait_for('the reader follows', lambda wanted=is_enabled: get_stats(self.first)['reading'] == wanted)
            wait_for('the log has the cause', lambda: 'err="no enabled [[kafka]]' in self.first.log.read_text())
            self.topic.send(3, 'm v=1')
        self.check_sum(2)
        self.topic.mock.send_signal(signal.SIGSTOP)
        self.addCleanup(self.topic.mock.send_signal, signal.SIGCONT)
        wait_for('the lag grows', lambda: get_stats(self.first)['lag_seconds'] > 3)
        self.assertEqual(self.first.stop(), 0)

    def test_a_member_with_another_section_or_none_is_named(self):
        self.start(2)
        other, config = self.members[1], self.topic.make_config()

        def list_degraded():
            texts = [problem['text'] for problem in self.first.get('/cluster/status')['problem-list']]
            return [member for member in self.members if any(f'({member.rpc_address}) lacks another' in text for text in texts)]
        for extra, degraded in (('', [other]), (config + 'cells = 2', [self.first, other]), (config, [])):
            self.assertEqual(other.stop(), 0)
            other.write_config(extra)
            other.start()
            wait_for(f'{len(degraded)} are degraded', lambda wanted=degraded: list_degraded() == wanted, 60, every=1)
        self.check_units(0)

    def test_mistakes_in_the_section_are_named(self):
        section = '[[kafka-input]]\nenabled = true\n'
        for more, message in (('cell = 2\ncells = 2', 'cell must be from 0 to 1'), ('cells = 0', 'cells must be'), ('topic = "a, b"', 'one name'),
                              ('group = ""', 'group must not be empty'), (section, 'two [[kafka-input]]'), ('[input]\nsize = "0"', 'must not be 0')):
            with self.subTest(more), Cluster(BUILD, ('single',), section + more) as cluster:
                done = subprocess.run(cluster.members[0].command(), capture_output=True, text=True, timeout=60)
                self.assertIn(message, done.stderr)
                self.assertGreater(done.returncode, 0)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
