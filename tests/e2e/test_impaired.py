#!/usr/bin/env python3
"""A member that is alive but impaired hands over the lead or stands back, and is reported.

usage: test_impaired.py BUILD
"""
import os
import pathlib
import signal
import socket
import subprocess
import sys
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, Sink, requires, soak_only, wait_for, wait_one_view, wait_settled  # noqa: E402
from kafka import Topic  # noqa: E402
from netns import Net  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
SCRIPT = """stream|from().measurement('m').groupBy('host')
    |alert().id('{{ index .Tags "host" }}').crit(lambda: "v" > 1).stateChangesOnly().topic('t').post('%s')"""


def leads(member):
    return member.stats('kapacitor_alerts')['leads']


def list_problems(member):
    return ' '.join(f'[{problem["name"]}] {problem["text"]}' for problem in member.get('/cluster/status')['problem-list'])


def is_ready(member):
    return member.request('GET', '/ready')[0] == 200


def stands_back(member):
    return 'stands back' in member.request('GET', '/ready')[1]


def list_down(member):
    return {problem['subject'] for problem in member.get('/cluster/status')['problem-list'] if problem['name'] == 'MemberDown'}


def add_silence(member):
    """Returns the standard error of the command, which has its warnings."""
    command = [BUILD / 'cmd/kapacitor', '-url', member.url, 'silence', 'add', '-comment', 'work', '-event', 'a', '1h']
    return subprocess.run(command, capture_output=True, text=True, check=True).stderr


class Base(unittest.TestCase):
    tests_per_part = 1

    def start(self, count, config=''):
        """Returns the members, the leader first. The disk of each stalls while its folder has the file `stalled-disk`."""
        cluster = self.enterContext(Cluster(BUILD, ('serverA', 'serverB', 'serverC')[:count], config))
        for member in cluster.members:
            command = ['env', f'LD_PRELOAD={BUILD}/tests/e2e/libimpairments.so', f'KAP_IMPAIRMENTS={member.folder}',
                       f'ASAN_OPTIONS={os.environ.get("ASAN_OPTIONS", "")}:verify_asan_link_order=0', *member.command()]
            member.command = lambda command=command: command
            self.addCleanup((member.folder / 'stalled-disk').unlink, missing_ok=True)
        return self.define_task(cluster.start().join().members)

    def define_task(self, members, sink_host='127.0.0.1'):
        self.sink = Sink(host=sink_host)
        self.addCleanup(self.sink.close)
        members[0].post('/tasks', {'id': 't', 'script': SCRIPT % self.sink.url, 'status': 'enabled',
                                   'dbrps': [{'db': 'machine', 'rp': 'autogen'}]})
        wait_for('the task runs', lambda: all(member.running() and is_ready(member) for member in members), 60)
        wait_one_view(members)
        return sorted(members, key=leads, reverse=True)

    def list_sent(self):
        return [delivery.event['id'] for delivery in self.sink.all()]

    def raise_alert(self, member, host):
        line = f'm,host={host} v=2 {time.time_ns()}'
        wait_for('the write is accepted', lambda: member.request('POST', '/write?db=machine&rp=autogen', line)[0] == 204, 60, every=0.5)
        wait_for(f'the alert of {host} arrives', lambda: host in self.list_sent(), 60)


class HandingOver(Base):
    def test_a_leader_with_a_stalled_disk_hands_over(self):
        leader, other = self.start(2)
        (leader.folder / 'stalled-disk').touch()
        self.raise_alert(leader, 'before')
        wait_for('the other member leads', lambda: leads(other), 180, every=0.5)
        wait_for('the disk is named', lambda: 'does not respond' in list_problems(other), 60, every=0.5)
        self.raise_alert(leader, 'after')
        (leader.folder / 'stalled-disk').unlink()
        wait_for('the problem ends', lambda: 'DiskFails' not in list_problems(other), 60, every=0.5)
        wait_settled([leader, other])
        self.assertEqual(self.list_sent(), ['before', 'after'])

    def check_kafka(self, make_config):
        """The member with that configuration leads, because it starts first."""
        topic = Topic()
        self.addCleanup(topic.close)
        healthy, impaired = self.start(2, topic.make_config())
        wait_for('the first commit', lambda: healthy.stats('kapacitor_kafka_input')['commit_timestamp_seconds'], 60)
        healthy.stop()
        impaired.stop()
        impaired.write_config(make_config(topic))
        impaired.start()
        wait_for('it leads', lambda: leads(impaired), 60)
        topic.send(0, 'm,host=waiting v=2')
        healthy.start()
        wait_for('the other member reads', lambda: self.list_sent() == ['waiting'], 90)
        self.assertIn('it cannot read an input', impaired.log.read_text())

    @soak_only
    def test_a_leader_that_cannot_reach_kafka_hands_over(self):
        refusing = self.enterContext(socket.socket())
        refusing.bind(('127.0.0.1', 0))
        self.check_kafka(lambda topic: topic.make_config().replace(
            '", "'.join(topic.brokers.split(',')), f'127.0.0.1:{refusing.getsockname()[1]}'))

    @soak_only
    def test_a_leader_without_the_kafka_section_hands_over(self):
        self.check_kafka(lambda topic: '')

    @soak_only
    def test_the_lead_stays_while_kafka_is_down_for_all(self):
        topic = Topic()
        self.addCleanup(topic.close)
        leader, _ = self.start(2, topic.make_config())
        wait_for('the first commit', lambda: leader.stats('kapacitor_kafka_input')['commit_timestamp_seconds'], 60)
        topic.command('broker_set_down', 2)
        time.sleep(25)
        self.assertNotIn('hands the lead', leader.log.read_text())
        topic.command('broker_set_up', 2)
        topic.send(1, 'm,host=late v=2')
        wait_for('the alert arrives', lambda: self.list_sent() == ['late'], 60)

    @soak_only
    def test_a_starved_leader_hands_over_and_is_named(self):
        leader, other = self.start(2)
        relieved = threading.Event()

        def starve():
            while not relieved.wait(0.1):
                leader.process.send_signal(signal.SIGSTOP)
                relieved.wait(0.7)
                leader.process.send_signal(signal.SIGCONT)
        self.enterContext(ThreadPoolExecutor()).submit(starve)
        self.addCleanup(relieved.set)
        wait_for('the other member leads', lambda: leads(other), 60, every=0.5)
        self.raise_alert(other, 'a')
        wait_for('it is named', lambda: f'({leader.rpc_address}) is much slower' in list_problems(other), 60, every=1)
        wait_for('it is not ready', lambda: not is_ready(leader), 60)
        self.assertEqual(leader.request('POST', '/write?db=machine&rp=autogen', 'm,host=b v=2')[0], 204)
        wait_for('the alert of b arrives', lambda: 'b' in self.list_sent(), 60)
        relieved.set()
        wait_for('it recovers', lambda: is_ready(leader) and 'slower' not in list_problems(other), 60, every=1)


class StalledDisk(Base):
    def test_alerts_are_acknowledged_and_refused_changes_stay_undone(self):
        server, = self.start(1)
        self.raise_alert(server, 'a')
        (server.folder / 'stalled-disk').touch()
        self.assertEqual(server.request('PATCH', '/kapacitor/v1/tasks/t', {'status': 'disabled'}, timeout=90)[0], 500)
        self.assertIn('does not respond', list_problems(server))
        self.raise_alert(server, 'b')
        for path in ('/alerts/history', '/alerts/events', '/alerts/events/t/b', '/alerts/incidents', '/audit', '/debug/vars'):
            with self.subTest(path):  # Such requests must not use up the threads that serve acknowledgements.
                self.assertIn(server.request('GET', '/kapacitor/v1' + path)[0], (200, 503))
        server.post('/alerts/take', {'alerts': [{'topic': 't', 'id': 'b'}], 'by': 'ann'})
        wait_for('it is acknowledged', lambda: server.get('/alerts/events/t/b')['state'] == 'taken')
        (server.folder / 'stalled-disk').unlink()
        wait_for('all is stored', lambda: server.stats('kapacitor_cluster')['definitions_unstored'] == 0)
        self.assertEqual(server.stop(), 0)
        server.start()
        self.assertEqual(server.get('/tasks/t')['status'], 'enabled')
        wait_for('it is still acknowledged', lambda: server.get('/alerts/events/t/b')['state'] == 'taken')


class StandingBack(Base):
    def disconnect(self, member):
        """Restarts the member with RPC settings that the others refuse, as they would an expired certificate."""
        member.stop()
        member.config.write_text(member.config.read_text().replace('[rpc]', '[rpc]\n  plain-text = true'))
        member.start()

    def start_with_one_standing_back(self):
        members = self.start(3)
        self.disconnect(members[2])
        wait_for('it stands back', lambda: stands_back(members[2]), 60, every=0.2)
        return members

    def test_a_member_without_rpc_stands_back_until_the_majority_fails(self):
        leader, _, other = self.start_with_one_standing_back()
        self.raise_alert(leader, 'a')
        for _ in range(10):  # Neither a series that the majority receives nor the machine's own agent ends that.
            for host in ('a', socket.gethostname()):
                self.assertEqual(other.request('POST', '/write?db=machine&rp=autogen', f'm,host={host} v=2')[0], 503)
            time.sleep(1)
        self.assertIn('cut off from members that send alerts', add_silence(other))
        self.assertNotIn('cut off', add_silence(leader))
        wait_for('it blames only itself', lambda: list_down(other) == {other.rpc_address}, 60, every=0.5)
        leader.kill()
        self.raise_alert(other, 'b')
        self.assertEqual(self.list_sent(), ['a', 'b'])

    def test_a_member_continues_for_hosts_that_know_no_other(self):
        leader, _, other = self.start_with_one_standing_back()

        def write_to_both():
            leader.request('POST', '/write?db=machine&rp=autogen', 'm,host=elsewhere v=0')
            return other.request('POST', '/write?db=machine&rp=autogen', 'm,host=a v=2')[0] == 204
        wait_for('the write is accepted', write_to_both, 60, every=0.5)
        wait_for('the alert arrives', lambda: self.list_sent() == ['a'], 60)

    def test_two_members_without_rpc_both_work(self):
        leader, other = self.start(2)
        self.disconnect(other)
        self.raise_alert(other, 'a')
        self.raise_alert(leader, 'b')
        self.assertNotIn('stands back', other.log.read_text())
        wait_for('changes get a warning', lambda: 'cut off' in add_silence(leader), 60, every=1)

    @soak_only
    @requires('namespaces')
    def test_lost_large_packets_are_one_lasting_problem(self):
        net = Net(BUILD, ('serverA', 'serverB', 'serverC'))
        self.addCleanup(net.close)
        leader, *others = self.define_task(net.start().hosts, net.network.address['hub'])
        net.network.lose_large_packets(leader.hostname)
        for member in net.hosts:
            member.request('POST', '/write?db=machine&rp=autogen', f'filler text="{os.urandom(4000).hex()}"')
        # If the leader drops one follower just before it stands back, all three are without a view for some seconds.
        wait_for('it stands back for the others', lambda: stands_back(leader) and any(map(leads, others)) and all(map(is_ready, others)), 60, every=0.5)
        wait_for('the cause is named', lambda: 'keeps breaking' in list_problems(others[0]), 60, every=0.5)
        for _ in range(15):
            time.sleep(1)
            self.assertIn('MemberDown', list_problems(others[0]))
            self.assertTrue(stands_back(leader))
        self.raise_alert(others[0], 'a')
        net.heal()
        wait_for('it recovers', lambda: is_ready(leader) and 'MemberDown' not in list_problems(others[0]), 60, every=1)
        self.raise_alert(leader, 'b')
        self.assertEqual(self.list_sent(), ['a', 'b'])


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
