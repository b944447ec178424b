"""Posted alerts, closes and pings while a member is frozen, cut off or killed: what was said counts, and silence overrules nothing."""
import concurrent.futures
import datetime
import json
import pathlib
import signal
import sys
import threading
import time
import unittest

from cluster import Cluster, Sink, kill_together, requires, soak_only, wait_delivered, wait_equal, wait_for, wait_one_view, wait_settled
from netns import Net
from network import HUB
from prometheus_site import Exporter, Prometheus

BUILD = pathlib.Path(sys.argv[1]).resolve()


def format_time(seconds):
    return datetime.datetime.fromtimestamp(seconds, datetime.timezone.utc).isoformat()


class Scene(unittest.TestCase):
    def start_cluster(self, names=('a', 'b', 'c')):
        self.members = self.enterContext(Cluster(BUILD, names)).start().join().members
        return self.add_receiver('127.0.0.1')

    def start_machines(self, names=('serverA', 'serverB', 'serverC')):
        self.net = Net(BUILD, names)
        self.addCleanup(self.net.close)
        self.members = self.net.start().hosts
        return self.add_receiver(self.net.network.address[HUB])

    def add_receiver(self, host):
        """Returns the members, with the leader first."""
        self.sink = Sink(host=host)
        self.addCleanup(self.sink.close)
        wait_one_view(self.members)
        self.members[0].post('/alerts/topics/alertmanager/handlers', {'id': 'hook', 'kind': 'post', 'options': {'url': self.sink.url}})
        for member in self.members:
            wait_for('the handler has spread', lambda m=member: m.get('/alerts/topics/alertmanager/handlers/hook'))
        return sorted(self.members, key=lambda member: -member.stats('kapacitor_alerts')['leads'])

    def list_levels(self, event_id):
        return [delivery.event['level'] for delivery in self.sink.all() if delivery.event['id'].startswith(event_id)]

    def expect_levels(self, event_id, *levels):
        wait_equal(f'the notifications of {event_id}', lambda: self.list_levels(event_id), list(levels), 60)

    def acknowledge(self, member, event_id):
        member.client('kapacitor', 'alert', 'ack', '-by', 'ann', f'alertmanager/{event_id}')
        self.expect_acknowledged()

    def expect_acknowledged(self):
        for member in self.members:
            wait_for(f'{member.hostname} lists the acknowledgement', lambda m=member: ' ann ' in m.client('kapacitor', 'alert', 'list')[1])

    def create(self, member, alias):
        wait_for('the alert is accepted', lambda: member.request('POST', '/v2/alerts', {'message': 'Down', 'alias': alias})[0] == 202, 30)

    def close(self, member, alias):
        wait_for('the close is accepted', lambda: member.request('POST', f'/v2/alerts/{alias}/close', {})[0] == 202, 30)

    def wait_until_quiet(self):
        """Waits until the members have merged, and have sent whatever follows from that."""
        wait_one_view(self.members, 60)
        for member in self.members:
            alias = f'marker-{time.monotonic_ns()}'
            self.create(member, alias)
            self.expect_levels(f'opsgenie:{alias}', 'CRITICAL')
        wait_settled(self.members)

    def unplug(self, member):
        self.net.network.split([member.hostname], [HUB, *(other.hostname for other in self.members if other is not member)])


class Sender:
    """Posts the alert DiskFull to each member twice a second, and does not wait for a member that hangs."""
    LIFETIME = 4

    def __init__(self, members):
        self.members, self.since, self.is_stopped = members, format_time(time.time()), threading.Event()
        self.requests = concurrent.futures.ThreadPoolExecutor(200)
        self.thread = threading.Thread(target=self.run)
        self.thread.start()

    def run(self):
        while not self.is_stopped.wait(0.5):
            alert = {'labels': {'alertname': 'DiskFull'}, 'startsAt': self.since, 'endsAt': format_time(time.time() + self.LIFETIME)}
            for member in self.members:
                self.requests.submit(member.request, 'POST', '/api/v2/alerts', [alert])

    def stop(self):
        self.is_stopped.set()
        self.thread.join()
        self.requests.shutdown(wait=False)


class Absences(Scene):
    def start_sender(self):
        sender = Sender(self.members)
        self.addCleanup(sender.stop)
        self.expect_levels('DiskFull', 'CRITICAL')
        wait_delivered(self.members)
        return sender

    def test_the_old_posts_of_a_frozen_member_end_nothing_and_a_sender_that_stops_gets_its_expiry(self):
        leader, follower, other = self.start_cluster()
        sender = self.start_sender()
        self.acknowledge(leader, 'DiskFull')
        follower.kill(signal.SIGSTOP)
        time.sleep(sender.LIFETIME + 3)
        follower.kill(signal.SIGCONT)
        self.wait_until_quiet()
        self.assertEqual(self.list_levels('DiskFull'), ['CRITICAL'])
        self.expect_acknowledged()

        kill_together([leader, other])
        sender.stop()
        self.expect_levels('DiskFull', 'CRITICAL', 'OK')

    def test_a_resolution_at_a_returning_member_counts_at_once_if_no_firing_post_can_be_that_old(self):
        leader, follower = self.start_cluster(('a', 'b'))
        alerts = [{'labels': {'alertname': f'DiskFull{i}'}, 'startsAt': format_time(time.time())} for i in range(20)]
        self.assertEqual(leader.request('POST', '/api/v2/alerts', [{**alert, 'endsAt': format_time(time.time() + 240)} for alert in alerts])[0], 200)
        self.expect_levels('DiskFull', *['CRITICAL'] * len(alerts))
        wait_delivered(self.members)
        follower.kill(signal.SIGSTOP)
        time.sleep(12)
        connections = [follower.connect(60) for _ in alerts]
        for alert, connection in zip(alerts, connections):  # They arrive at different points within a tick of the kernel's clock.
            self.addCleanup(connection.close)
            connection.request('POST', '/api/v2/alerts', json.dumps([{**alert, 'endsAt': format_time(time.time())}]))
            time.sleep(0.003)
        time.sleep(1.5)
        follower.kill(signal.SIGCONT)
        self.assertEqual({connection.getresponse().status for connection in connections}, {200})
        self.wait_until_quiet()
        self.assertEqual(self.list_levels('DiskFull').count('OK'), len(alerts))

    def test_requests_that_have_waited_at_a_frozen_member_count_from_their_arrival(self):
        leader, follower, _ = self.start_cluster()
        self.create(leader, 'again')
        self.expect_levels('opsgenie:again', 'CRITICAL')
        wait_delivered(self.members)
        follower.kill(signal.SIGSTOP)
        connections = [follower.connect(60) for _ in range(2)]
        for connection in connections:
            self.addCleanup(connection.close)
        connections[0].request('POST', '/v2/alerts', json.dumps({'message': 'Down', 'alias': 'closed'}))
        connections[1].request('POST', '/v2/alerts/again/close', '{}')
        time.sleep(3)       # The senders give up, and turn to another member.
        self.create(leader, 'closed')
        self.close(leader, 'closed')
        self.close(leader, 'again')
        self.create(leader, 'again')
        self.expect_levels('opsgenie:again', 'CRITICAL', 'OK', 'CRITICAL')
        self.expect_levels('opsgenie:closed', 'CRITICAL', 'OK')
        follower.kill(signal.SIGCONT)
        for connection in connections:
            connection.getresponse()
        self.wait_until_quiet()
        self.assertEqual([self.list_levels('opsgenie:closed').count('CRITICAL'), self.list_levels('opsgenie:again').count('OK')], [1, 1])

    def test_requests_that_have_waited_for_a_free_connection_leave_the_next_outage_alone(self):
        cluster = self.enterContext(Cluster(BUILD, ('a', 'b')))
        free, busy = self.members = cluster.members
        busy.config.write_text(busy.config.read_text().replace('[http]\n', '[http]\n  max-connections = 20\n'))
        cluster.start().join()
        self.add_receiver('127.0.0.1')
        held = [busy.connect(60) for _ in range(20)]
        for connection in held:     # A request whose body is missing keeps its connection in use.
            self.addCleanup(connection.close)
            connection.request('POST', '/v2/alerts', headers={'Content-Length': '10'})
        requests = [('/v2/alerts/closed/close', {}), ('/v2/alerts/acked/acknowledge', {}), ('/v2/alerts', {'message': 'Down', 'alias': 'over'}),
                    ('/kapacitor/v1/alerts/take', {'alerts': [{'topic': 'alertmanager', 'id': 'opsgenie:acked'}], 'by': 'ann'})]
        waiting = [busy.connect(60) for _ in requests]
        for connection, (path, body) in zip(waiting, requests):
            self.addCleanup(connection.close)
            connection.request('POST', path, json.dumps(body))
        time.sleep(3)       # The senders turn to another member.
        for alias in 'closed', 'acked', 'over':
            self.create(free, alias)
        self.close(free, 'over')
        self.expect_levels('opsgenie:over', 'CRITICAL', 'OK')
        for connection in held:
            connection.close()
        self.assertEqual([connection.getresponse().status for connection in waiting], [202, 503, 202, 503])
        self.wait_until_quiet()
        self.assertEqual([self.list_levels(f'opsgenie:{alias}') for alias in ('closed', 'over')], [['CRITICAL'], ['CRITICAL', 'OK']])

    def test_a_single_server_that_is_killed_after_its_response_keeps_the_alert(self):
        server, = self.enterContext(Cluster(BUILD, ('a',))).start().members
        server.post('/alerts/topics/alertmanager/handlers', {'id': 'log', 'kind': 'log', 'options': {'path': str(server.folder / 'alerts.log')}})
        self.create(server, 'kept')
        server.kill()
        self.assertIn('opsgenie:kept', server.start().client('kapacitor', 'alert', 'list')[1])

    @requires('namespaces')
    def test_closes_and_repetitions_on_both_sides_of_a_partition_count_in_their_order(self):
        leader, follower, other = self.start_machines()
        for alias in 'closed', 'again':
            self.create(leader, alias)
            self.expect_levels(f'opsgenie:{alias}', 'CRITICAL')
        self.acknowledge(leader, 'opsgenie:again')
        wait_delivered(self.members)
        self.net.cut([follower], [leader, other])
        wait_for('the follower works alone', lambda: follower.stats('kapacitor_alerts')['leads'], 30)
        self.create(follower, 'unknown')
        self.close(leader, 'unknown')
        self.close(follower, 'closed')
        self.close(follower, 'again')
        self.expect_levels('opsgenie:again', 'CRITICAL', 'OK')
        self.create(leader, 'again')
        self.net.heal()
        self.wait_until_quiet()
        for alias, level in ('closed', 'OK'), ('unknown', 'OK'), ('again', 'CRITICAL'):
            wait_equal(f'the last level of {alias}', lambda a=alias: self.list_levels(f'opsgenie:{a}')[-1], level)
        self.assertEqual(self.list_levels('opsgenie:closed').count('CRITICAL'), 1)
        listing = leader.client('kapacitor', 'alert', 'list')[1]
        self.assertEqual([text for text in ('opsgenie:closed', 'opsgenie:unknown', 'opsgenie:again', ' ann ') if text in listing], ['opsgenie:again'])

    @soak_only
    @requires('namespaces')
    def test_an_unplugged_member_of_two_keeps_its_overdue_heartbeat_to_itself_and_the_last_member_pages(self):
        first, second = self.start_machines(('serverA', 'serverB'))
        self.assertEqual(first.request('PUT', '/kapacitor/v1/alerts/heartbeats/job', {'interval': '10s', 'topic': 'alertmanager'})[0], 200)

        def ping_for(member, seconds):
            for _ in range(seconds):
                member.request('POST', '/kapacitor/v1/alerts/ping/job')
                time.sleep(1)
        for absent, present in [(first, second), (second, first)] * 2:
            ping_for(present, 2)
            self.unplug(absent)
            ping_for(present, 20)
            self.net.network.heal()
            ping_for(present, 15)
            wait_one_view(self.members)
            self.assertEqual(self.list_levels('heartbeat:job'), [])
        self.unplug(first)
        self.expect_levels('heartbeat:job', 'CRITICAL')

    @soak_only
    @requires('namespaces')
    def test_the_alert_of_a_real_prometheus_outlasts_each_fault_of_each_member(self):
        self.start_machines()
        exporter = Exporter()
        self.addCleanup(exporter.close)
        prometheus = Prometheus(self.net.folder / 'prometheus', exporter, 'all members', [{'alert': 'DiskFull', 'expr': 'vector(1)'}])
        config = json.loads(prometheus.config.read_text())
        config['alerting']['alertmanagers'] = [{'timeout': '2s', 'static_configs': [{'targets': [f'{m.address}:9092' for m in self.members]}]}]
        prometheus.config.write_text(json.dumps(config))
        command = prometheus.make_command() + ['--rules.alert.resend-delay=3s']     # Each post then ends after 12 s.
        prometheus.make_command = lambda: command
        self.addCleanup(prometheus.start().kill)
        self.expect_levels('DiskFull', 'CRITICAL')
        self.acknowledge(self.members[0], 'DiskFull')

        for name, strike in ('cut off', self.unplug), ('frozen', lambda m: m.pause()), ('killed', lambda m: m.kill()):
            for member in self.members:
                print(f'{member.hostname} is {name}, and leads: {member.stats("kapacitor_alerts")["leads"]}', flush=True)
                strike(member)
                time.sleep(20)
                self.net.heal()
                self.wait_until_quiet()
                time.sleep(13)      # An expiry that the fault has caused would come within this time.
                self.assertEqual(self.list_levels('DiskFull'), ['CRITICAL'])
                self.expect_acknowledged()
        prometheus.kill()
        self.expect_levels('DiskFull', 'CRITICAL', 'OK')


if __name__ == '__main__':
    unittest.main()
