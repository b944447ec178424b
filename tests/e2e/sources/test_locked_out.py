"""What happens to senders, tokens and links when a user changes or somebody leaves."""
import base64
import json
import pathlib
import re
import sys
import time
import unittest

from cluster import Cluster, Sink, soak_only, wait_equal, wait_for, wait_one_view, wait_settled
from endpoint import Endpoint

BUILD = pathlib.Path(sys.argv[1]).resolve()
API = '/kapacitor/v1'
ROUTES = {'points': ('/write?db=machine', 'm v=1'), 'alerts': ('/api/v2/alerts', []), 'pings': (f'{API}/alerts/ping/job', None)}


def log_in(secret):
    """Returns the header for a token, or for USER:PASSWORD."""
    return {'Authorization': f'Basic {base64.b64encode(secret.encode()).decode()}' if ':' in secret else f'Bearer {secret}'}


class LockedOut(unittest.TestCase):
    def start(self, *names):
        """Starts members with logins. The admin works at the first one, and programs send to the last one."""
        self.cluster = self.enterContext(Cluster(BUILD, names, '[auth]\nbcrypt-cost = 4\n')).start().join()
        self.first, self.last = self.cluster.members[0], self.cluster.members[-1]
        wait_one_view(self.cluster.members)
        self.first.post('/users', {'name': 'root', 'password': 'password', 'type': 'admin'})
        self.cluster.log_in('root:password')
        self.first.request('PUT', f'{API}/alerts/heartbeats/job', {'interval': '1h', 'topic': 'db'})
        self.first.post('/users', {'name': 'ann', 'password': 'password', 'permissions': ['all']})
        # With the permission api, these tokens belong to Ann and not to the site.
        self.tokens = {name: self.first.post('/tokens', {'name': name, 'user': 'ann', 'permissions': permissions})['token']
                       for name, permissions in (('telegraf', ['all']), ('prometheus', ['api']), ('spare', ['api']))}
        wait_equal('all have the tokens', lambda: len(self.last.get('/tokens')['tokens']), 3)
        self.cluster.log_in('')
        for route in ROUTES:
            wait_for('it accepts requests', lambda: self.send(route, 'root:password') < 300, 40)

    def send(self, route, secret):
        return self.last.request('POST', *ROUTES[route], log_in(secret))[0]

    def run_client(self, *args, code=0):
        result = self.first.client('kapacitor', '-url', self.first.url.replace('//', '//root:password@'), *args, check=False)
        self.assertEqual(result[0], code, result[1])
        return result[1]

    def list_refusals(self):
        """The user anonymous is left out. It stands for each local program without a valid login, such as this test."""
        problems = json.loads(self.first.request('GET', f'{API}/cluster/status', None, log_in('root:password'))[1])['problem-list']
        return {p['subject']: p['text'].split('because ')[1] for p in problems if p['name'].endswith('Refused') and p['subject'] != 'anonymous'}

    def test_deleting_a_user_names_the_tokens_that_any_member_has_seen_and_their_senders_become_a_problem(self):
        self.start('a', 'b')
        self.assertEqual((self.send('points', self.tokens['telegraf']), self.send('pings', self.tokens['prometheus'])), (204, 204))
        self.assertRegex(self.run_client('user', 'delete', 'ann'), r'deleted: prometheus, telegraf; .*: 1\n')
        for route, token in ('points', 'telegraf'), ('pings', 'prometheus'), ('alerts', 'spare'):
            wait_equal('the status', lambda: self.send(route, self.tokens[token]), 401)
        self.assertEqual(sorted(self.list_refusals()), ['ann/prometheus', 'ann/telegraf'])

    def test_a_problem_has_the_reason_and_ends_with_the_repair(self):
        self.start('a')
        token = self.tokens['prometheus']
        self.assertEqual([self.send('alerts', token), self.send('alerts', 'ann:password'), self.send('points', 'ann:password')], [200, 200, 204])
        self.assertRegex(self.run_client('user', 'change', 'ann', '-permission', 'write_points'), 'lose permissions: prometheus;')
        self.assertEqual([self.send('alerts', token), self.send('alerts', 'ann:password'), self.send('points', 'ann:password')], [403, 403, 204])
        self.assertEqual(self.list_refusals(), dict.fromkeys(('ann/prometheus', 'ann'), 'the user lacks the permission post_alerts'))
        self.assertEqual(self.run_client('user', 'change', 'ann', '-permission', 'all'), '')
        self.assertEqual(self.list_refusals(), {})

        self.assertEqual([self.send('alerts', token), self.send('alerts', 'ann:password')], [200, 200])
        self.first.request('PATCH', f'{API}/users/ann', {'password': 'another-one'}, log_in('root:password'))
        self.run_client('token', 'delete', 'prometheus', '-user', 'ann')
        self.run_client('token', 'add', 'prometheus', '-user', 'ann', '-permission', 'api')
        self.assertEqual([self.send('alerts', token), self.send('alerts', 'ann:password'), self.send('alerts', 'ann:another-one')], [401, 401, 200])
        self.assertEqual(self.list_refusals(), {'ann/prometheus': 'it has been deleted', 'ann': 'it has been changed'})

    def test_a_stranger_and_a_request_that_never_worked_are_no_problem(self):
        self.start('a')
        self.assertEqual((self.send('alerts', 'ann:password'), self.send('alerts', self.tokens['prometheus'])), (200, 200))
        self.assertEqual([self.send('alerts', secret) for secret in ('ann:guess', 'eva:password', 'kap_' + 64 * '0')], 3 * [401])
        self.assertEqual(self.send('points', self.tokens['prometheus']), 403)
        self.assertEqual(self.first.request('GET', f'{API}/users', None, log_in('ann:password'))[0], 403)
        self.assertEqual(self.list_refusals(), {})

    @soak_only
    def test_a_sender_that_keeps_being_refused_pages(self):
        self.start('a')
        sink = Sink()
        self.addCleanup(sink.close)
        self.first.post('/alerts/topics/kapacitor/handlers', {'id': 'page', 'kind': 'post', 'options': {'url': sink.url}}, headers=log_in('root:password'))
        self.assertEqual(self.send('alerts', self.tokens['prometheus']), 200)
        self.run_client('user', 'delete', 'ann')
        delivery = wait_for('the page', lambda: self.send('alerts', self.tokens['prometheus']) and sink.all(), 60, every=1)[0]
        self.assertEqual((delivery.event['level'], 'the user has been deleted' in delivery.event['message']), ('CRITICAL', True), delivery.event)


class Links(unittest.TestCase):
    def test_deleting_a_person_ends_only_that_persons_links(self):
        messages = []
        phones = Endpoint(lambda request: messages.append(request.body.decode()) or 200)
        self.addCleanup(phones.close)
        server, = self.enterContext(Cluster(BUILD, ('a',), f'[ntfy]\nenabled = true\nurl = "{phones.url}"\n')).members
        server.config.write_text(server.config.read_text().replace('[http]\n', f'[http]\nconsole-url = "{server.url}"\n'))
        server.start()

        def find_link(person):
            text = wait_for('the message', lambda: [text for text in messages if f'phone-of-{person}' in text])[0]
            return re.search(r'/a/[\w-]+', text)[0]

        def open_links():
            return [server.request('GET', link)[0] for link in links]
        for person in 'ann', 'ben':
            server.post('/oncall/people', {'id': person, 'contacts': [{'kind': 'ntfy', 'options': {'topic': f'phone-of-{person}'}}]})
        server.post('/oncall/schedules', {'id': 'db', 'rotations': [{'people': ['ben']}], 'steps': [{'notify': ['ann', 'ben']}]})
        alert = {'message': 'The shop is down', 'alias': 'shop', 'responders': [{'name': 'db'}]}
        server.request('POST', '/v2/alerts', alert)
        links = [find_link('ann'), find_link('ben')]
        server.post('/oncall/schedules', {'id': 'db', 'rotations': [{'people': ['ben']}]})
        wait_settled([server])
        self.assertEqual(open_links(), [200, 200])
        server.client('kapacitor', 'oncall', 'delete', 'person', 'ann')
        self.assertEqual(open_links(), [404, 200])

        # A link also fits the same alert when that returns within an hour. Its time has whole seconds.
        time.sleep(1)
        for path in '/v2/alerts/shop/close', '/v2/alerts':
            count = len(messages)
            server.request('POST', path, alert)
            wait_for('the next message', lambda: len(messages) > count)
            wait_settled([server])
            self.assertEqual(open_links(), [404, 200], path)
        self.assertEqual(server.request('POST', links[0] + '?do=silence')[0], 404)


if __name__ == '__main__':
    unittest.main()
