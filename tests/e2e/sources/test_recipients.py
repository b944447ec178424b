"""Which topics, schedules and people a name reaches, as a responder, a page by hand, a heartbeat's topic and a label."""
import json
import pathlib
import sys
import unittest

from cluster import Cluster, Sink, wait_equal, wait_for, wait_settled

BUILD = pathlib.Path(sys.argv[1]).resolve()


class Recipients(unittest.TestCase):
    def setUp(self):
        self.server, = self.enterContext(Cluster(BUILD, ('a',))).start().members
        self.sinks = {}
        self.add_handler('alertmanager')

    def open_sink(self, name):
        self.sinks[name] = Sink()
        self.addCleanup(self.sinks[name].close)
        return {'kind': 'post', 'options': {'url': self.sinks[name].url}}

    def add_handler(self, topic):
        self.server.post(f'/alerts/topics/{topic}/handlers', {'id': 'chat', **self.open_sink(f'topic {topic}')})

    def add_person(self, person, schedule=None, **more):
        self.server.post('/oncall/people', {'id': person, 'contacts': [self.open_sink(person)], **more})
        if schedule:
            self.server.post('/oncall/schedules', {'id': schedule, 'rotations': [{'people': [person]}]})

    def page_responder(self, name, message):
        status, text = self.server.request('POST', '/v2/alerts', {'message': message, 'responders': [{'name': name}]})
        self.assertEqual(status, 202, text)
        return json.loads(text)

    def declare_heartbeat(self, topic, message, interval='1s'):
        body = {'interval': interval, 'topic': topic, 'message': message}
        self.assertEqual(self.server.request('PUT', '/kapacitor/v1/alerts/heartbeats/job', body)[0], 200)

    def expect(self, message, *receivers, level='CRITICAL'):
        def list_receivers():
            return sorted(name for name, sink in self.sinks.items() for d in sink.all() if (d.event['message'], d.event['level']) == (message, level))
        wait_equal(f'who gets "{message}"', list_receivers, sorted(receivers))
        wait_settled([self.server])
        self.assertEqual(list_receivers(), sorted(receivers))

    def list_problems(self):
        return {p['subject']: p['text'] for p in self.server.get('/cluster/status')['problem-list'] if p['name'] != 'NotMonitored'}

    def test_a_chat_in_the_topic_takes_no_page_from_the_schedule(self):
        self.add_person('ann', 'db')
        self.declare_heartbeat('db', 'Overdue')
        self.expect('Overdue', 'ann')
        self.add_handler('db')
        self.expect('Overdue', 'ann', 'topic db')
        self.declare_heartbeat('db', 'Overdue', '1h')
        self.server.client('kapacitor', 'heartbeat', 'ping', 'job')
        self.expect('Overdue', 'ann', 'topic db', level='OK')

        self.page_responder('db', 'From a script')
        self.expect('From a script', 'ann', 'topic db')
        raised = self.server.post('/alerts/raise', {'topic': 'db', 'message': 'By hand'})
        self.assertEqual([(r['topic'], r['notified']) for r in raised['receivers']], [('db', True), ('schedule:db', True)])
        self.expect('By hand', 'ann', 'topic db')
        self.server.client('kapacitor', 'alert', 'end', f'{raised["topic"]}/{raised["id"]}')
        wait_equal('the open alerts', lambda: [alert['message'] for alert in self.server.get('/alerts/events')['events']], ['From a script'])

    def test_an_oncall_handler_of_the_topic_decides_who_is_paged(self):
        self.add_person('ann', 'db')
        self.add_person('ben', 'night')
        self.server.post('/alerts/topics/db/handlers', {'id': 'page', 'kind': 'oncall', 'options': {'schedule': 'night'}})
        self.page_responder('db', 'For the topic')
        self.expect('For the topic', 'ben')
        self.page_responder('schedule:db', 'For the schedule')
        self.expect('For the schedule', 'ann')

    def test_an_exact_name_wins_and_otherwise_only_letters_and_digits_count(self):
        self.add_person('ann', 'platform-team')
        self.add_person('ben', 'ops-eu', names=['Ben Müller'])
        self.add_person('eva', 'ops_eu', names=['eva@example.org'])
        self.add_handler('Platform_Team')
        for name, *receivers in (('Platform Team', 'ann', 'topic Platform_Team'), ('Platform_Team', 'ann', 'topic Platform_Team'),
                                 ('ops_eu', 'eva'), ('Ops-EU', 'ben'), ('schedule:OPS-EU', 'ben'),
                                 ('ann', 'ann'), ('Eva@Example.org', 'eva'), ('BEN MÜLLER', 'ben')):
            self.assertNotIn('warning', self.page_responder(name, f'For {name}'))
            self.expect(f'For {name}', *receivers)
        self.assertIn('schedule @eva: eva', self.server.client('kapacitor', 'alert', 'raise', 'eva', 'By hand')[1])
        self.expect('By hand', 'eva')
        self.declare_heartbeat('PlatformTeam', 'Overdue')
        self.expect('Overdue', 'ann', 'topic Platform_Team')
        self.assertEqual(self.list_problems(), {})

    def test_an_unknown_or_ambiguous_responder_goes_to_the_default_topic_and_is_reported(self):
        self.add_person('ann', 'ops-eu')
        self.add_person('ben', 'ops_eu')
        for name, cause in ('Ops EU', 'could mean ops-eu or ops_eu'), ('Shop', 'neither a topic'), ('--', 'neither a topic'):
            self.assertIn(cause, self.page_responder(name, f'For {name}')['warning'])
            self.expect(f'For {name}', 'topic alertmanager')
            self.assertIn(cause, self.list_problems()[name])
        code, text = self.server.client('kapacitor', 'alert', 'raise', 'Ops EU', 'By hand', check=False)
        self.assertEqual((code, 'could mean ops-eu or ops_eu' in text), (3, True), text)
        self.add_person('eva', 'shop')
        self.assertEqual(sorted(self.list_problems()), ['--', 'Ops EU'])

    def test_no_route_reaches_the_topic_of_a_script_or_of_the_pings(self):
        script = self.open_sink('script')['options']['url']
        self.server.define('cpu', f"""stream|from().measurement('cpu')|alert().id('busy').message('Busy').crit(lambda: "v" > 1).post('{script}')""")
        wait_for('the task runs', self.server.running)
        self.server.write('cpu v=2')
        self.expect('Busy', 'script')
        self.add_person('ann', 'db')

        def post(topic, message):
            alert = {'labels': {'alertname': 'busy', 'topic': topic}, 'annotations': {'summary': message}}
            self.assertEqual(self.server.request('POST', '/api/v2/alerts', [alert])[0], 200)
        # A label means only a topic, because many rules use it for a Kafka topic.
        for topic in 'main:cpu:alert2', 'heartbeats:pings', 'db':
            post(topic, f'Posted to {topic}')
            self.expect(f'Posted to {topic}', 'topic alertmanager')
        for topic in 'main:cpu:alert2', 'heartbeats:pings':
            self.page_responder(topic, f'For {topic}')
            self.expect(f'For {topic}', 'topic alertmanager')
            self.assertEqual(self.server.request('POST', '/kapacitor/v1/alerts/raise', {'topic': topic, 'message': 'By hand'})[0], 404)
        post('schedule:db', 'For the schedule')
        self.expect('For the schedule', 'ann')

        self.server.request('DELETE', '/kapacitor/v1/alerts/topics/alertmanager/handlers/chat')
        post('heartbeats:pings', 'Without a default handler')
        topics = [alert['topic'] for alert in self.server.get('/alerts/events')['events'] if alert['message'] == 'Without a default handler']
        self.assertEqual(topics, ['alertmanager'])


if __name__ == '__main__':
    unittest.main()
