"""The alerts about a member that flaps, is killed again and again, or was stopped name that member, and no other."""
import os
import pathlib
import sys
import time
import unittest

from cluster import Cluster, Sink, requires, soak_only, wait_delivered, wait_equal, wait_for, wait_one_view
from netns import Net
from network import HUB

BUILD = pathlib.Path(sys.argv[1]).resolve()


def list_problems(member, *names):
    return [(problem['name'], problem['subject']) for problem in member.get('/cluster/status')['problem-list'] if problem['name'] in names]


class Scene(unittest.TestCase):
    tests_per_part = 1

    def receive_alerts(self, members, host='127.0.0.1'):
        """Sends the alerts about the servers to `self.sink`."""
        self.sink = Sink(host=host)
        self.addCleanup(self.sink.close)
        members[0].post('/alerts/topics/kapacitor/handlers', {'id': 'ops', 'kind': 'post', 'options': {'url': self.sink.url}})
        for member in members:
            wait_for('the handler is known', lambda m=member: m.request('GET', '/kapacitor/v1/alerts/topics/kapacitor/handlers/ops')[0] == 200)
        wait_one_view(members)

    def list_alerts(self, name):
        return [delivery.event for delivery in self.sink.all() if name in delivery.event['id'] and delivery.event['level'] != 'OK']


class Kills(Scene):
    def test_the_third_kill_in_a_row_raises_an_alert(self):
        _, killed = members = self.enterContext(Cluster(BUILD, ('serverA', 'serverB'))).start().join().members
        self.receive_alerts(members)
        for _ in range(3):
            killed.kill()
            killed.start()
            wait_for('the kill is shown', lambda: list_problems(killed, 'ServerKilled'))
        alert, = wait_for('the alert', lambda: self.list_alerts('ServerKilled'))
        self.assertEqual(alert['level'], 'WARNING')
        self.assertIn(killed.hostname, alert['id'])
        self.assertIn('3 times in a row', alert['message'] + alert['details'])

    def test_kills_that_are_over_an_hour_apart_raise_none(self):
        server, = self.enterContext(Cluster(BUILD, ('serverA',))).start().members
        for _ in range(3):
            server.kill()
            for note in server.folder.rglob('recent-kills.checkpoint'):
                os.utime(note, (time.time() - 3700,) * 2)
            server.start()
        problem, = (problem for problem in server.get('/cluster/status')['problem-list'] if problem['name'] == 'ServerKilled')
        self.assertNotIn('in a row', problem['text'])


class NewMember(Scene):
    def test_it_knows_which_member_was_stopped_and_which_has_failed(self):
        cluster = self.enterContext(Cluster(BUILD, ('serverA', 'serverB', 'serverC', 'serverD')))
        first, stopped, killed, new = cluster.start().members
        for other in (stopped, killed):
            first.post('/cluster/members', {'rpc-address': other.rpc_address}, timeout=60)
        cluster.wait_alive([first, stopped, killed])
        stopped.stop()
        killed.kill()
        first.post('/cluster/members', {'rpc-address': new.rpc_address}, timeout=60)
        wait_equal('the problems that the new member finds', lambda: sorted(set(list_problems(new, 'MemberDown', 'MemberStopped'))),
                   [('MemberDown', killed.rpc_address), ('MemberStopped', stopped.rpc_address)], 40)
        self.assertEqual(sorted(new.statuses().values()), ['alive', 'alive', 'failed', 'left'])
        wait_equal('the first member agrees', first.statuses, new.statuses())
        stopped.start()
        killed.start()
        cluster.wait_alive()


@requires('namespaces')
class FlappingLink(Scene):
    def list_paged(self):
        return {host.hostname for host in self.net.hosts for alert in self.list_alerts('MemberDown') if host.rpc_address in alert['id']}

    @soak_only
    def test_only_the_flapping_leader_is_reported_until_another_member_really_fails(self):
        self.net = Net(BUILD, ('serverA', 'serverB', 'serverC'))
        self.addCleanup(self.net.close)
        self.receive_alerts(self.net.start().hosts, self.net.network.address[HUB])
        flapping, *others = sorted(self.net.hosts, key=lambda host: -host.stats('kapacitor_alerts')['leads'])

        def flap():
            self.net.network.split([flapping.hostname], [HUB, *(other.hostname for other in others)])
            time.sleep(7)
            self.net.network.heal()
            time.sleep(7)
        for _ in range(6):
            flap()
        wait_one_view(self.net.hosts)
        wait_delivered(self.net.hosts)
        self.assertEqual(self.list_paged(), {flapping.hostname})

        others[0].kill()
        flap()
        wait_for('the failed member is reported', lambda: others[0].hostname in self.list_paged(), 60)


if __name__ == '__main__':
    unittest.main()
