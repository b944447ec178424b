"""While the topic `kapacitor` has no handler, each critical problem of the server reaches one person, with its recovery."""
import json
import pathlib
import sys
import unittest

from cluster import Cluster, soak_only, wait_delivered, wait_equal, wait_for, wait_one_view, wait_stored
from endpoint import Endpoint

BUILD = pathlib.Path(sys.argv[1]).resolve()
RULE = """stream|from().measurement('m')|alert().id('disk').crit(lambda: "v" > 1).stateChangesOnly()"""


class Site(unittest.TestCase):
    """Each handler sends to a path with its name. `statuses` has the responses other than 200."""

    def start(self, names=('a',)):
        self.received, self.statuses = [], {'pager': 400}
        self.endpoint = Endpoint(self.receive)
        self.addCleanup(self.endpoint.close)
        config = f'''[[slack]]
enabled = true
url = "{self.endpoint.url}slack"
[pagerduty2]
enabled = true
routing-key = "pager"
url = "{self.endpoint.url}pagerduty"
[[mqtt]]
enabled = true
name = "broker"
url = "tcp://127.0.0.1:{self.endpoint.port}"
'''
        self.cluster = self.enterContext(Cluster(BUILD, names, config)).start()
        self.server = self.cluster.members[0]
        if names[1:]:
            wait_one_view(self.cluster.join().members)

    def receive(self, request):
        body = json.loads(request.body)
        name = body.get('channel') or body.get('routing_key') or request.path[1:]
        status = self.statuses.get(name, 200)
        if status == 200:
            is_recovery = b'"good"' in request.body or body.get('event_action') == 'resolve' or body.get('level') == 'OK'
            self.received.append((name, 'recovery' if is_recovery else 'problem', request.body.decode()))
        return status, b'ok'

    def add_handler(self, topic, name, kind='slack', **members):
        options = {'slack': {'channel': name}, 'pagerduty2': {'routing-key': name}, 'post': {'url': self.endpoint.url + name},
                   'oncall': {'schedule': name}}.get(kind)
        self.server.post(f'/alerts/topics/{topic}/handlers', {'id': name, 'kind': kind, 'options': options, **members})

    def add_schedule(self, name, person):
        self.server.post('/oncall/people', {'id': person, 'contacts': [{'kind': 'post', 'options': {'url': self.endpoint.url + person}}]})
        self.server.post('/oncall/schedules', {'id': name, 'steps': [{'notify': 'on-call'}],
                                               'rotations': [{'people': [person], 'change': 'mon 09:00', 'from': '2020-01-06'}]})

    def refuse_a_page(self):
        """Causes HandlerFails for the handler `pager` of the topic db."""
        self.add_handler('db', 'pager', 'pagerduty2')
        self.server.define('t', RULE + ".topic('db')")
        self.server.write('m v=2')

    def expect(self, *messages, seconds=30):
        """Waits until these are all messages that are not about the alert `disk` itself."""
        def list_messages():
            return [f'{name} {state}' for name, state, text in list(self.received) if name != 'hook' and 'disk is ' not in text]
        wait_equal('the messages about problems', list_messages, list(messages), seconds)
        wait_delivered([member for member in self.cluster.members if member.process.poll() is None])
        self.assertEqual(list_messages(), list(messages))


class Choice(Site):
    def test_one_of_fifty_teams_hears_that_its_pager_fails(self):
        self.start()
        for team in range(50):
            self.add_handler(f'a{team:02}', f'chat{team:02}')
        self.add_handler('db', 'also-pager', 'pagerduty2', match='level=warning')
        self.add_handler('db', 'hook', 'post', match='level=warning')
        self.add_handler('db', 'team', match='level=warning', group={'by': ['host'], 'wait': '1h'})
        self.add_handler('db', 'team2', match='level=warning')
        status = self.server.client('kapacitor', 'status')[1]
        self.assertIn('Critical problems go to: the handler a00/chat00\n', status)
        self.refuse_a_page()
        self.expect('team problem')
        self.assertIn('The handler db/pager is failing', self.received[0][2])
        self.assertNotIn('NotMonitored', str(self.server.get('/cluster/status')))
        self.server.write('m v=0')
        self.expect('team problem', 'team recovery')
        self.server.write('m v=2')
        self.expect('team problem', 'team recovery', 'team problem')
        self.assertEqual(len(self.received), 3)

    def test_a_failing_task_is_reported_where_its_alerts_go(self):
        self.start()
        self.add_handler('a', 'other')
        self.add_handler('web', 'team')
        self.add_handler('entry', 'on', 'publish', options={'topics': ['web']})
        self.server.define('t', RULE + ".topic('entry').mqtt('x').topic('a')")  # The second topic() is a mistake, and a TaskFails.
        self.expect('team problem')

    def test_programs_get_nothing_and_the_first_person_hears_of_a_standing_problem(self):
        self.start()
        self.add_handler('a', 'program', 'post')
        self.add_handler('a', 'not-enabled', 'smtp', options={'to': ['ann@example.org']})
        self.add_handler('db', 'missing', 'oncall')
        self.server.define('t', RULE + ".topic('db')")
        self.server.write('m v=2')
        wait_for('the alert of the problem', lambda: 'NobodyReached' in str(self.server.request('GET', '/api/v2/alerts')[1]))
        status = self.server.get('/cluster/status')
        self.assertNotIn('problems-go-to', status)
        self.assertIn('NotMonitored', [problem['name'] for problem in status['problem-list']])
        self.add_schedule('ops', 'ann')
        self.expect('ann problem')
        self.assertEqual(self.server.get('/cluster/status')['problems-go-to'], 'the schedule ops')
        self.server.write('m v=0')
        self.expect('ann problem', 'ann recovery')

    def test_a_refused_problem_goes_to_another_service(self):
        self.start()
        self.statuses['team'] = 404
        self.add_handler('db', 'team', match='level=warning')
        self.add_handler('db', 'team2', match='level=warning')
        self.add_handler('web', 'web-pager', 'pagerduty2')
        self.refuse_a_page()
        self.expect('web-pager problem')
        self.server.write('m v=0')
        self.expect('web-pager problem', 'web-pager recovery')


class Changes(Site):
    def test_a_handler_for_the_topic_takes_over_and_the_stand_in_gets_its_recovery(self):
        self.start()
        self.add_handler('db', 'team', match='level=warning')
        self.refuse_a_page()
        self.expect('team problem')
        self.add_handler('kapacitor', 'ops')
        self.expect('team problem', 'ops problem')
        self.assertNotIn('problems-go-to', self.server.get('/cluster/status'))
        self.server.write('m v=0')
        wait_equal('the recoveries', lambda: sorted(name for name, state, _ in list(self.received) if state == 'recovery'), ['ops', 'team'], 30)
        del self.received[:]
        self.server.write('m v=2')
        self.expect('ops problem')

    def test_a_handler_for_the_same_channel_repeats_nothing(self):
        self.start()
        self.add_handler('db', 'team', match='level=warning')
        self.refuse_a_page()
        self.expect('team problem')
        self.add_handler('kapacitor', 'team')
        self.server.write('m v=0')
        self.expect('team problem', 'team recovery')

    def make_a_problem_wait(self):
        self.start()
        self.statuses['team'] = 503
        self.add_handler('db', 'team', match='level=warning')
        self.refuse_a_page()
        wait_for('the problem waits', lambda: 'db:team' in self.server.log.read_text(), 30)

    def test_a_problem_that_waits_outlasts_a_restart(self):
        self.make_a_problem_wait()
        self.server.stop()
        self.statuses['team'] = 200
        self.server.start()
        self.expect('team problem')

    def test_a_problem_that_waits_follows_the_correction_of_its_handler(self):
        self.make_a_problem_wait()
        status, _ = self.server.request('PUT', '/kapacitor/v1/alerts/topics/db/handlers/team',
                                        {'id': 'team', 'kind': 'slack', 'match': 'level=warning', 'options': {'channel': 'right'}})
        self.assertEqual(status, 200)
        self.expect('right problem')
        self.server.write('m v=0')
        self.expect('right problem', 'right recovery')


class Faults(Site):
    tests_per_part = 1

    def test_one_message_and_its_recovery_through_a_failover_and_a_restart(self):
        self.start(('a', 'b', 'c'))
        self.add_handler('db', 'team', match='level=warning')
        self.refuse_a_page()
        self.expect('team problem')
        wait_stored(self.cluster.members)
        leader, = (member for member in self.cluster.members if member.stats('kapacitor_alerts')['leads'])
        leader.kill()
        wait_one_view([member for member in self.cluster.members if member is not leader])
        leader.start()
        wait_one_view(self.cluster.members)
        for member in self.cluster.members:
            member.stop()
        wait_one_view(self.cluster.start().members)
        self.server.write('m v=0')
        self.expect('team problem', 'team recovery', seconds=90)

    @soak_only
    def test_a_dead_leader_is_one_message_and_its_recovery(self):
        self.start(('a', 'b', 'c'))
        self.add_handler('db', 'team', match='level=warning')
        leader, = (member for member in self.cluster.members if member.stats('kapacitor_alerts')['leads'])
        wait_for('all members have the handler', lambda: all('problems-go-to' in m.get('/cluster/status') for m in self.cluster.members))
        leader.kill()
        self.expect('team problem', seconds=60)
        self.assertIn('is down', self.received[0][2])
        leader.start()
        self.expect('team problem', 'team recovery')

    @soak_only
    def test_a_service_that_is_down_is_tried_once_and_then_another(self):
        self.start()
        self.statuses.update(team=503, team2=503)
        self.add_handler('db', 'team', match='level=warning')
        self.add_handler('db', 'team2', match='level=warning')
        self.add_schedule('ops', 'ann')
        self.refuse_a_page()
        wait_for('the page', lambda: self.received, 60)
        self.statuses.update(team=200, team2=200)
        self.expect('ann problem', 'team problem', seconds=60)


if __name__ == '__main__':
    unittest.main()
