"""A point that has waited at a suspended server does not overrule newer points, but its outage or real recovery is reported."""
import contextlib
import os
import pathlib
import signal
import socket
import sys
import time
import unittest

from cluster import free_ports, soak_only, wait_delivered, wait_equal, wait_for, wait_one_view, wait_settled, wait_stored
from problem_scene import Scene

BUILD = pathlib.Path(sys.argv[1]).resolve()
ALERT = '''|alert().id('{{ .TaskName }} {{ index .Tags "host" }}').crit(lambda: %s).stateChangesOnly().topic('hosts')'''
RULES = {'plain': ALERT % '"v" > 0' + '.warn(lambda: "v" < 0)',
         'lasting': '|stateDuration(lambda: "v" > 0)' + ALERT % '"state_duration" >= 5'}
LISTENERS = '''
[[udp]]
  enabled = true
  bind-address = "127.0.0.1:%(udp)d"
  database = "machine"
  retention-policy = "autogen"
[[graphite]]
  enabled = true
  bind-address = "127.0.0.1:%(graphite)d"
  database = "machine"
  retention-policy = "autogen"
  templates = ["measurement.host.field"]
'''


class WaitingWrites(unittest.TestCase):
    def start(self, count, suspends_leader=True):
        scene = self.enterContext(Scene(BUILD, count))
        self.members, self.began_s, self.markers = scene.members, int(time.time()) - 100, 0
        self.ports = {member: dict(zip(('udp', 'graphite'), free_ports(2))) for member in self.members}
        for member, ports in self.ports.items():
            member.write_config(LISTENERS % ports)
        scene.start()
        self.pages = scene.open_sink()
        scene.add_handler('hosts', 'pages', self.pages)
        for name, rule in RULES.items():
            scene.define(name, "stream|from().measurement('m').groupBy('host')" + rule)
        self.settle()
        by_role = sorted(self.members, key=lambda member: bool(member.stats('kapacitor_alerts')['leads']) == suspends_leader)
        self.other, self.slow = by_role[0], by_role[-1]

    def settle(self):
        if len(self.members) > 1:
            wait_one_view(self.members)
            wait_settled(self.members)

    def make_lines(self, *points):
        """A point is a host, a value, and the seconds since the test's beginning or None."""
        return '\n'.join(f'm,host={host} v={v}' + ('' if at is None else f' {(self.began_s + at) * 10 ** 9}') for host, v, at in points)

    def write(self, *points):
        self.other.write(self.make_lines(*points))

    def connect(self):
        """Returns a connection that the server has accepted already, like that of an agent."""
        connection = self.enterContext(contextlib.closing(self.slow.connect(60)))
        connection.request('GET', '/ping')
        connection.getresponse().read()
        return connection

    def begin_write(self, connection, *points):
        connection.request('POST', '/write?db=machine', self.make_lines(*points))

    def send_datagram(self, *points):
        with socket.socket(type=socket.SOCK_DGRAM) as sender:
            sender.sendto(self.make_lines(*points).encode(), ('127.0.0.1', self.ports[self.slow]['udp']))

    def send_graphite(self, *points):
        with socket.create_connection(('127.0.0.1', self.ports[self.slow]['graphite'])) as sender:
            sender.sendall(''.join(f'm.{host}.v {v}' + ('' if at is None else f' {self.began_s + at}') + '\n'
                                   for host, v, at in points).encode())

    @contextlib.contextmanager
    def suspend(self):
        self.slow.process.send_signal(signal.SIGSTOP)
        try:
            os.waitid(os.P_PID, self.slow.process.pid, os.WSTOPPED | os.WNOWAIT)
            yield
        finally:
            self.slow.process.send_signal(signal.SIGCONT)

    def read_levels(self):
        """Returns the levels that were sent for each alert, once all earlier points have had their effect."""
        self.markers += 1
        host = f'marker{self.markers}'
        self.write((host, 1, 0), (host, 1, 10))
        wait_for('the marker pages', lambda: {f'{name} {host}' for name in RULES} <= {d.event['id'] for d in self.pages.all()}, 60)
        levels = {}
        for d in self.pages.all():
            sent = levels.setdefault(d.event['id'], [])
            if d.event['level'] not in sent[-1:]:  # A member that wakes may repeat a notification.
                sent.append(d.event['level'])
        return {alert: sent for alert, sent in levels.items() if 'marker' not in alert}

    def expect(self, levels):
        wait_equal('the pages', self.read_levels, levels, 60)

    def play_cluster(self):
        self.write(('again', 1, 0), ('again', 1, 10), ('healed', 1, 0), ('healed', 1, 10))
        levels = {f'{name} {host}': ['CRITICAL'] for name in RULES for host in ('again', 'healed')}
        self.expect(levels)
        connection = self.connect()
        with self.suspend():
            self.begin_write(connection, ('new', 0, 20), ('again', 1, 15), ('again', 0, 20), ('healed', 0, 20), ('undated', 0, None))
            time.sleep(3)  # The write is clearly older than what follows.
            wait_for('the others accept the write', lambda: self.other.request('POST', '/write?db=machine', self.make_lines(
                ('new', 1, 30), ('new', 1, 40), ('again', 1, 30), ('undated', 1, None)), timeout=60)[0] == 204, 60)
            levels |= {'plain new': ['CRITICAL'], 'lasting new': ['CRITICAL'], 'plain undated': ['CRITICAL']}
            self.expect(levels)
        status = connection.getresponse().status
        self.assertIn(status, (204, 503))
        self.settle()
        if status == 503:  # A busy machine may take too long to admit the member again.
            self.write(('healed', 0, 20))
        self.write(('again', 1, 31))
        self.expect(levels | {f'{name} healed': ['CRITICAL', 'OK'] for name in RULES})

        # A recovery with an old time that has not waited is its sender's latest word.
        wait_for('the alert ends', lambda: self.write(('new', 0, 25)) or self.read_levels()['plain new'] == ['CRITICAL', 'OK'], 60)

    def play_overtaken_points(self, send):
        """`send` passes points to the suspended member. Only the host `down` has no newer point."""
        self.write(('over', 1, 0), ('brief', 0, 0), ('down', 0, 0), ('worse', -1, 0))
        self.expect({'plain over': ['CRITICAL'], 'plain worse': ['WARNING']})
        levels = {'plain over': ['CRITICAL', 'OK'], 'plain worse': ['WARNING', 'OK'], 'plain new': ['CRITICAL'], 'plain undated': ['CRITICAL']}
        with self.suspend():
            send(('over', 1, 2), ('brief', 1, 20), ('brief', 1, 21), ('new', 0, 20), ('undated', 0, None),
                 ('worse', 1, 20), ('down', 1, 20))
            time.sleep(3)  # These points are clearly older than what follows.
            wait_for('the others accept the write', lambda: self.other.request('POST', '/write?db=machine', self.make_lines(
                ('over', 0, 30), ('brief', 0, 30), ('worse', 0, 30), ('new', 1, 30), ('undated', 1, None)), timeout=60)[0] == 204, 60)
            self.expect(levels)
        self.settle()
        self.expect(levels | {'plain brief': ['CRITICAL', 'OK'], 'plain down': ['CRITICAL'],
                              'plain worse': ['WARNING', 'OK', 'CRITICAL', 'OK']})

    def test_a_recovery_that_has_waited_ends_the_acknowledgement_of_the_next_outage(self):
        self.start(2, suspends_leader=False)
        self.write(('again', 1, 0), ('steady', 1, 0))
        self.expect({'plain again': ['CRITICAL'], 'plain steady': ['CRITICAL']})
        self.other.post('/alerts/take', {'alerts': [{'topic': 'hosts', 'id': f'plain {host}'} for host in ('again', 'steady')], 'by': 'ann'})
        with self.suspend():
            self.send_datagram(('steady', 1, 1), ('again', 0, 1))
            time.sleep(3)
            self.write(('again', 1, 2), ('steady', 1, 2))
        wait_equal('the pages', lambda: sorted((d.event['id'], d.event['level']) for d in self.pages.all() if 'marker' not in d.event['id']),
                   [('plain again', 'CRITICAL')] * 2 + [('plain steady', 'CRITICAL')], 60)

    def test_datagrams_at_a_follower(self):
        self.start(3, suspends_leader=False)
        self.play_overtaken_points(self.send_datagram)

    def test_graphite_at_a_leader(self):
        self.start(3, suspends_leader=True)
        self.play_overtaken_points(self.send_graphite)

    def test_at_a_follower_of_three(self):
        self.start(3, suspends_leader=False)
        self.play_cluster()

    @soak_only
    def test_at_the_leader_of_three(self):
        self.start(3, suspends_leader=True)
        self.play_cluster()

    @soak_only
    def test_at_the_follower_of_two(self):
        self.start(2, suspends_leader=False)
        self.play_cluster()

    @soak_only
    def test_at_the_leader_of_two(self):
        self.start(2, suspends_leader=True)
        self.play_cluster()

    def test_at_a_single_server(self):
        """The server may read its connections in any order, so the older write is on the first and on the last one."""
        self.start(1)
        self.write(('healed', 1, 0))
        first, newer, last = (self.connect() for _ in range(3))
        with self.suspend():
            self.begin_write(newer, ('a', 1, 30), ('b', 1, 30), ('c', 0, 30), ('d', 0, 30), ('e', 1, 30), ('f', 1, 30))
            self.begin_write(first, ('a', 0, 20), ('c', 1, 20), ('healed', 0, 20))
            self.begin_write(last, ('b', 0, 20), ('d', 1, 20))
            self.send_datagram(('e', 0, 20))
            self.send_graphite(('f', 0, 20))
            time.sleep(3)
        self.assertEqual([connection.getresponse().status for connection in (first, newer, last)], [204] * 3)
        self.expect({f'plain {host}': ['CRITICAL'] for host in 'abef'}
                    | {f'plain {host}': ['CRITICAL', 'OK'] for host in ('c', 'd', 'healed')})

    def test_the_replay_after_a_crash_keeps_the_newer_level(self):
        self.start(1)
        self.write(('down', 1, 0), ('down', 1, 30), ('brief', 0, 30))
        connection = self.connect()
        with self.suspend():
            self.begin_write(connection, ('down', 0, 20), ('brief', 1, 20))
            time.sleep(3)
        self.assertEqual(connection.getresponse().status, 204)
        levels = {'plain down': ['CRITICAL'], 'lasting down': ['CRITICAL'], 'plain brief': ['CRITICAL', 'OK']}
        self.expect(levels)
        wait_delivered(self.members)
        wait_stored(self.members)
        self.slow.kill()
        self.slow.start()
        self.write(('down', 1, 31))
        self.expect(levels)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
