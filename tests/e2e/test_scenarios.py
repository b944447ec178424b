#!/usr/bin/env python3
"""Faults and how often an alert arrives, with five real members on hosts of their own, three of which own the topic (A, B
and C in the order in which they deliver, D and E the others). The numbers are those of the table of scenarios that the
simulator goes through in full; here the network, the processes, the disks and the endpoint are real. Faults that need not
strike at a certain moment of a delivery, such as restarts, pauses and full disks, are played by tests/judges/rig.

usage: test_scenarios.py DEBUG_BUILD [RELEASE_BUILD]     (in scripts/isolate)
environment: KAP_SOAK=1 runs the slow ones as well
"""
import itertools
import os
import pathlib
import sys
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import SOAK, Failed, Sink, requires, soak_only, wait_for, wait_one_view, wait_probes, wait_settled, wait_stored  # noqa: E402
from netns import NET, Net  # noqa: E402

BUILD = pathlib.Path(sys.argv[2] if len(sys.argv) > 2 and sys.argv[2] else sys.argv[1]).resolve()
DELAY = 1.5  # delay-per-member
CONFIG = '''
[alert]
  redundancy = 3
  delay-per-member = "{:g}s"
'''
SCRIPT = '''stream
    |from().measurement('{measurement}').groupBy('id')
    |alert().id('{{{{ index .Tags "id" }}}}').crit(lambda: "v" > 10).topic('{topic}')
'''


class Endpoint(Sink):
    """Also remembers every attempt, may refuse some members, and lose its answer."""

    def __init__(self):
        self.attempts, self.refused, self.lose_answers = [], set(), 0
        super().__init__(host=f'{NET}.254')

    def admits(self, member, event):
        with self.lock:
            self.attempts.append((member, event['id']))
        return member not in self.refused

    def loses_answer(self):
        with self.lock:
            lost = self.lose_answers > 0
            self.lose_answers -= lost
        return lost


@requires('namespaces', 'virtual networks')
class Hosts(unittest.TestCase):
    """Five members and what is done with them."""
    delay = DELAY

    @classmethod
    def setUpClass(cls):
        cls.net = Net(BUILD, ('m1', 'm2', 'm3', 'm4', 'm5'), CONFIG.format(cls.delay))
        cls.addClassCleanup(cls.net.close)
        cls.net.start()
        cls.hosts = cls.net.hosts
        cls.sinks = {h: Endpoint() for h in ('h1', 'h2', 'h3')}
        for sink in cls.sinks.values():
            cls.addClassCleanup(sink.close)
        first = cls.hosts[0]
        for topic in ('t', 'u', 'three'):
            first.post('/tasks', {'id': topic, 'dbrps': [{'db': 'd', 'rp': 'r'}], 'status': 'enabled',
                                  'script': SCRIPT.format(measurement=topic, topic=topic)})
        for topic, handlers in (('t', ('h1',)), ('u', ('h1',)), ('three', ('h1', 'h2', 'h3'))):
            for h in handlers:
                first.post(f'/alerts/topics/{topic}/handlers',
                           {'id': h, 'kind': 'post', 'options': {'url': cls.sinks[h].url}})
        for host in cls.hosts:
            wait_for('all is defined', lambda m=host: cls.defined(m), 30)
        cls.seconds, cls.probes = itertools.count(1), 0

    @staticmethod
    def defined(host):
        return (host.running() == {'t', 'u', 'three'} and
                len(host.get('/alerts/topics/three/handlers')['handlers']) == 3)

    def setUp(self):
        self.began, self.struck = time.monotonic(), None
        for sink in self.sinks.values():
            sink.status, sink.delay, sink.on_delivery, sink.lose_answers = 200, 0.0, None, 0
            sink.refused = set()
        self.net.heal()
        for host in self.hosts:
            wait_for('all tasks run', lambda m=host: self.defined(m), 30)
        self.rank('t')
        wait_for('the leader delivers', self.first_delivers, 20)

    def first_delivers(self):
        """Right after changes of members, another member may deliver the first events."""
        type(self).probes += 1
        name = f'probe{self.probes}'
        self.event(name)
        self.arrives(name)
        return self.senders(name) == [self.a.address]

    def tearDown(self):
        print(f'{time.monotonic() - self.began:.1f} s ', end='', flush=True)

    def rank(self, topic):
        """The members in the order in which they take the lead."""
        def order():
            seen = [tuple(o['id'] for o in h.get(f'/cluster/topics?topic={topic}')['topics'][0]['owners'])
                    for h in self.hosts]
            return len(set(seen)) == 1 and len(seen[0]) == 3 and seen[0]
        ids = wait_for('all agree on the order', order, 20)
        by_id = {h.member_id: h for h in self.hosts}
        self.a, self.b, self.c = (by_id[i] for i in ids)
        self.d, self.e = (h for h in self.hosts if h not in (self.a, self.b, self.c))

    # --- events and what becomes of them ---

    def event(self, name, to=None, topic='t', value=20, at=None):
        """One point, written to all members that are up, or to some."""
        at, taken = at or next(self.seconds), 0
        for host in to or self.hosts:
            if host.paused or host.process.poll() is not None:
                continue
            try:
                host.write(f'{topic},id={name} v={value} {at}', 'd', 'r', 's')
                taken += 1
            except (OSError, Failed):
                pass
        self.assertGreater(taken, 0, 'no member took the point')

    def count(self, name, handler='h1'):
        return sum(d.event['id'] == name for d in self.sinks[handler].all())

    def levels(self, name):
        return [d.event['level'] for d in self.sinks['h1'].all() if d.event['id'] == name]

    def senders(self, name):
        return [d.member for d in self.sinks['h1'].all() if d.event['id'] == name]

    def arrives(self, name, seconds=15.0, times=1, handler='h1'):
        began = time.monotonic()
        wait_for(f'{name} arrives {times} times', lambda: self.count(name, handler) >= times, seconds, 0.01)
        return time.monotonic() - began

    def settle(self):
        """Ends all faults and sends a marker. Afterwards no earlier event can arrive."""
        if self.struck:  # Others notice a kill before the process has ended, and it would not be started again.
            wait_for('the fault is complete', self.struck.is_set)
        self.net.heal()
        wait_one_view(self.hosts)
        for host in self.hosts:
            wait_for('all tasks run', lambda m=host: self.defined(m), 30)
        self.first_delivers()
        wait_settled(self.hosts)

    def stays(self, name, low, high=None, handler='h1'):
        self.settle()
        told = [(d.member, d.event['level'], d.event['time'], round(d.at, 2)) for d in self.sinks[handler].all()
                if d.event['id'] == name]
        self.assertIn(len(told), range(low, (high or low) + 1), told)

    @staticmethod
    def outlast_take_over():
        """A fault lasts for longer than the 4 s after which another member leads."""
        time.sleep(4.5)

    def when_delivered(self, name, what, handler='h1'):
        """Does something while the endpoint has the event and has not answered yet."""
        once = threading.Event()
        struck = self.struck = threading.Event()

        def on_delivery(delivery):
            if delivery.event['id'] == name and not once.is_set():
                once.set()
                what()
                struck.set()
        self.sinks[handler].on_delivery = on_delivery


class Scenarios(Hosts):
    """By their number in the table."""
    tests_per_part = 8

    def test_01_nothing_happens(self):
        self.event('s1')
        took = self.arrives('s1')
        self.assertEqual(self.senders('s1'), [self.a.address])
        if SOAK:
            self.assertLess(took, 1.0)
        self.stays('s1', 1)

    def test_03_killed_before_it_has_delivered(self):
        self.sinks['h1'].refused = {self.a.address}
        self.event('s3')
        wait_for('it has tried', lambda: (self.a.address, 's3') in self.sinks['h1'].attempts)
        self.a.kill()
        self.arrives('s3', 10)
        self.stays('s3', 1)

    def test_04_killed_before_it_could_say_that_it_has(self):
        self.when_delivered('s4', self.a.kill)
        self.event('s4')
        self.arrives('s4', 15, times=2)
        self.stays('s4', 2)

    def test_05_killed_like_that_and_back_soon(self):
        self.when_delivered('s5', self.a.kill)
        self.event('s5')
        self.arrives('s5')
        wait_for('it is down', lambda: self.a.process.poll() is not None)
        self.a.start()
        self.arrives('s5', 15, times=2)
        self.stays('s5', 2)

    @soak_only
    def test_07_its_word_is_lost_for_a_while(self):
        self.when_delivered('s7', lambda: Net.cut([self.a], [self.b, self.c]))
        self.event('s7')
        self.arrives('s7')
        time.sleep(DELAY / 4)
        for host in (self.a, self.b, self.c):
            host.hears_all()
        self.stays('s7', 1, 2)

    def test_09_the_endpoint_takes_long(self):
        self.sinks['h1'].delay = 2.5 * DELAY
        self.event('s9')
        self.arrives('s9')
        self.sinks['h1'].delay = 0
        self.stays('s9', 1)

    def test_10_the_answer_is_lost(self):
        self.sinks['h1'].lose_answers = 1
        self.event('s10')
        self.arrives('s10', 20, times=2)
        self.stays('s10', 2)

    @soak_only
    def test_11_the_endpoint_refuses_for_a_while(self):
        self.sinks['h1'].status = 503
        self.event('s11')
        time.sleep(2.5 * DELAY)
        self.sinks['h1'].status = 200
        self.arrives('s11', 30)
        self.stays('s11', 1)

    @soak_only
    def test_12_the_endpoint_refuses_one_of_them(self):
        self.sinks['h1'].refused = {self.a.address}
        self.event('s12')
        self.arrives('s12', 30)
        self.assertNotIn(self.a.address, self.senders('s12'))
        self.stays('s12', 1)
        self.sinks['h1'].refused = {host.address for host in self.hosts if host is not self.a}
        wait_for('the leader delivers again', self.first_delivers, 30)

    def test_15_a_long_pause_while_it_delivers(self):
        self.when_delivered('s15', self.a.pause)
        self.event('s15')
        self.arrives('s15', 15, times=2)
        self.a.resume()
        self.stays('s15', 2)

    def test_16_a_partition_with_data_on_both_sides(self):
        Net.cut([self.a, self.b], [self.c, self.d, self.e])
        self.event('s16')
        self.arrives('s16', 25, times=2)
        for host in self.hosts:
            host.hears_all()
        self.stays('s16', 2)

    @soak_only
    def test_17_a_partition_with_data_on_one_side(self):
        Net.cut([self.a, self.b], [self.c, self.d, self.e])
        self.event('s17', to=[self.a, self.b])
        self.arrives('s17', 5)
        time.sleep(DELAY)
        for host in self.hosts:
            host.hears_all()
        self.net.wait_alive()
        self.stays('s17', 1)

    @soak_only
    def test_18_a_partition_with_changes_on_both_sides(self):
        Net.cut([self.a, self.b], [self.c, self.d, self.e])
        self.event('s18', to=[self.a, self.b])
        self.event('s18', to=[self.c, self.d, self.e], value=0)
        self.event('s18', to=[self.c, self.d, self.e])
        wait_for('both sides have said theirs', lambda: self.count('s18') >= 2, 40)
        wait_settled(self.hosts)
        before = self.count('s18')
        for host in self.hosts:
            host.hears_all()
        self.net.wait_alive()
        self.stays('s18', before, before + 1)
        times = [d.event['time'] for d in self.sinks['h1'].all() if d.event['id'] == 's18']
        self.assertEqual(times[-1], max(times), 'the newest event arrives last')

    @soak_only
    def test_19_a_partition_with_the_leader_on_one_side(self):
        Net.cut([self.a, self.b, self.c], [self.d, self.e])
        self.event('s19')
        self.arrives('s19', 40, times=2)
        for host in self.hosts:
            host.hears_all()
        self.stays('s19', 2)

    @soak_only
    def test_20_nothing_from_the_deliverer_arrives(self):
        for host in self.hosts:
            if host is not self.a:
                host.deaf_to(self.a)
        self.event('s20')
        self.arrives('s20')
        self.outlast_take_over()
        self.stays('s20', 1, 2)

    def test_21_nothing_arrives_at_the_deliverer(self):
        self.a.deaf_to(*(h for h in self.hosts if h is not self.a))
        self.event('s21')
        self.arrives('s21')
        self.outlast_take_over()
        self.stays('s21', 1, 2)

    def test_22_two_members_do_not_reach_each_other(self):
        Net.cut([self.a], [self.b])
        self.event('s22')
        self.arrives('s22')
        self.outlast_take_over()
        self.stays('s22', 1)

    def test_23_datagrams_get_lost(self):
        for host in self.hosts:
            host.loses(20, 'udp')
        names = [f's23-{i}' for i in range(60)]
        for name in names:
            self.event(name)
        for name in names:
            self.arrives(name)
        wait_probes(self.hosts, 2)
        for host in self.hosts:
            self.assertNotIn('failed', Net.sees(host))
        self.settle()
        self.assertEqual([self.count(n) for n in names], [1] * 60)

    def test_31_all_lose_their_power(self):
        self.sinks['h1'].status = 503
        names = [f's31-{i}' for i in range(30)]
        for name in names:
            self.event(name)
        for host in (self.a, self.b, self.c):
            wait_for('the events are pending', lambda h=host: h.stats('kapacitor_alerts')['pending'] >= len(names))
        wait_stored((self.a, self.b, self.c))
        for host in self.hosts:
            host.kill()
        self.sinks['h1'].status = 200
        self.net.heal()
        for name in names:
            self.arrives(name, 60)
        self.settle()
        self.assertLessEqual(sum(self.count(n) for n in names), 60)

    def test_37_one_event_in_two_topics(self):
        at = next(self.seconds)
        self.event('s37', at=at)
        self.event('s37', topic='u', at=at)
        self.arrives('s37', times=2)
        self.stays('s37', 2)

    @soak_only
    def test_38_one_of_three_handlers_fails_while_the_deliverer_dies(self):
        self.rank('three')
        self.sinks['h2'].status = 503
        self.event('s38', topic='three')
        self.arrives('s38', handler='h1')
        self.arrives('s38', handler='h3')
        wait_for('the others know', lambda: all([t['result'] for t in h.get('/alerts/events/three/s38')['told']].count('sent') == 2
                                                for h in self.hosts))
        self.a.kill()
        time.sleep(DELAY)
        self.sinks['h2'].status = 200
        self.arrives('s38', 40, handler='h2')
        self.stays('s38', 1, handler='h1')
        self.stays('s38', 1, handler='h3')
        self.stays('s38', 1, 2, handler='h2')

    def test_39_three_changes_and_a_death(self):
        self.when_delivered('s39', lambda: threading.Timer(0.3, self.a.kill).start())
        self.event('s39')
        wait_for('it is down', lambda: self.a.process.poll() is not None)
        self.event('s39', value=0)
        self.event('s39')
        wait_for('all three arrive', lambda: len(self.levels('s39')) >= 3, 20)
        self.settle()
        levels = self.levels('s39')
        self.assertIn(len(levels), (3, 4), levels)
        self.assertEqual(levels[-3:], ['CRITICAL', 'OK', 'CRITICAL'])

    @soak_only
    def test_44_many_events_and_a_kill(self):
        names = [f's44-{i}' for i in range(6000)]
        for i in range(0, len(names), 50):
            at = next(self.seconds)
            text = '\n'.join(f't,id={n} v=20 {at}' for n in names[i:i + 50])
            for host in self.hosts:
                try:
                    host.write(text, 'd', 'r', 's')
                except (OSError, Failed):
                    pass
            if i == 3000:
                self.a.kill()
                killed, killed_at = self.a.address, time.time()
        wait_for('all arrive', lambda: {d.event['id'] for d in self.sinks['h1'].all()} >= set(names), 120)
        self.settle()
        came = {n: [] for n in names}
        for d in self.sinks['h1'].all():
            if d.event['id'] in came:
                came[d.event['id']].append((d.member, d.at))
        twice = {n: c for n, c in came.items() if len(c) > 1}
        print(f'{len(twice)} of {len(names)} twice ', end='')
        wrong = {n: c for n, c in twice.items() if len(c) > 2 or c[0][0] != killed or c[0][1] < killed_at - 0.5}
        self.assertEqual(wrong, {}, 'only what the killed member delivered in its last moment comes again, once')


@soak_only
class StartOnTheSmallerSide(Hosts):
    """A member that starts there must refuse forwarded writes, or the tasks on both sides get a part of the data."""

    def accepts(self, host):
        return host.request('POST', '/kapacitor/v1/write?db=d&rp=r', b'other v=1')[0] == 204

    def start_there(self, clients_write_to_the_other):
        (other, starter), larger = self.hosts[:2], self.hosts[2:]
        other.client('kapacitor-ctl', 'forwarding', 'on', 'd')
        for host in self.hosts:
            wait_for('writes are forwarded', lambda h=host: h.get('/cluster/databases')['databases'] and self.accepts(h))
        self.net.cut([other, starter], larger)
        starter.kill()
        wait_for('the others count as failed', lambda: self.net.sees(other).count('alive') == 1, 90)
        if clients_write_to_the_other:
            self.assertFalse(self.accepts(other))
        wait_for('the larger side accepts writes', lambda: self.accepts(larger[0]))
        received = other.stats('kapacitor_forwarding')['received']
        starter.start()

        def has_given_up_on_the_others():  # This is the last wait of a start.
            self.assertFalse(self.accepts(starter))
            return len(starter.get('/cluster/tasks')['tasks'][0]['members']) == 2
        wait_for('the new process places no task on the others', has_given_up_on_the_others, 30)
        wait_one_view([other, starter])
        self.assertFalse(self.accepts(starter))
        self.assertEqual(other.stats('kapacitor_forwarding')['received'], received)
        self.net.heal()
        for host in self.hosts:
            wait_for('all accept writes again', lambda h=host: self.accepts(h), 20)

    def test_beside_a_member_that_refuses_clients(self):
        self.start_there(True)

    def test_beside_a_member_without_clients(self):
        self.start_there(False)


@soak_only
class EverythingGetsLost(Hosts):
    """With the usual delay: a lost segment of a connection is sent again after up to seconds, which a short delay would take for
    silence."""
    delay = 10.0

    def test_24_everything_gets_lost_now_and_then(self):
        for host in self.hosts:
            host.loses(20)
        names = [f's24-{i}' for i in range(1000)]
        # A write waits for the other members, which takes seconds on such links. So there are many clients.
        with ThreadPoolExecutor(50) as clients:
            list(clients.map(self.event, names))
        for name in names:
            self.arrives(name, 120)
        self.settle()
        self.assertLessEqual(sum(self.count(n) for n in names), 1010)


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'] + [f'Scenarios.{n}' for n in os.environ.get('ONLY', '').split()])
