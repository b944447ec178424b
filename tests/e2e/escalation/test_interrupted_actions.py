"""A person's action takes effect once if its server dies just before or after the effect, and the action is repeated with its key."""
import concurrent.futures
import json
import pathlib
import sys
import time
import unittest

from cluster import Cluster, wait_delivered, wait_equal, wait_for, wait_one_view, wait_settled, wait_stored
from endpoint import Endpoint

BUILD = pathlib.Path(sys.argv[1]).resolve()
STEPS = [{'notify': 'on-call'}, {'notify': 'ben', 'after': '1h'}, {'notify': 'eva', 'after': '2h'}]
MAIL = '[smtp]\nenabled = true\nhost = "127.0.0.1"\nfrom = "kapacitor@example.com"\n'


class SingleServer(unittest.TestCase):
    """The action is repeated on the restarted server. A schedule has one step for each of ann, ben and eva."""
    NAMES: tuple[str, ...] = ('serverA',)

    def setUp(self):
        self.messages = []
        self.phones = Endpoint(lambda request: (self.messages.append(request), 200)[1])
        self.addCleanup(self.phones.close)
        self.pool = self.enterContext(concurrent.futures.ThreadPoolExecutor())
        self.cluster = self.enterContext(Cluster(BUILD, self.NAMES, MAIL))
        self.cluster.ends_by_kill = True
        self.first, self.next = self.cluster.members[0], self.cluster.members[-1]
        self.armed = self.first.plant_hang()
        self.cluster.start().join()
        self.alive = self.cluster.members
        wait_one_view(self.alive)
        for person in 'ann', 'ben', 'eva', 'joe':
            self.first.post('/oncall/people', {'id': person, 'contacts': [self.make_contact(person)]})
        self.first.post('/oncall/schedules', {'id': 'db', 'rotations': [{'people': ['ann']}], 'steps': STEPS})
        wait_for('the schedule is known', lambda: self.next.get('/oncall/schedules/db'))

    def make_contact(self, path):
        return {'kind': 'post', 'options': {'url': self.phones.url + path}}

    def send(self, member, key, path, body=None, method='POST'):
        status, text = member.request(method, '/kapacitor/v1' + path, body, {'Idempotency-Key': key}, timeout=60)
        return status, json.loads(text or '{}')

    def interrupt(self, moment, *request):
        """Sends a request to the first server, whose thread stops at this moment of faults.c. Returns the future response."""
        trap = pathlib.Path(f'{self.armed}-{moment}')
        trap.touch()
        response = self.pool.submit(self.send, self.first, *request)
        wait_for(f'the request has stopped {moment}', lambda: not trap.exists())
        return response

    def wait_for_changes(self, source, target):
        """A member gets the changes of another in their order, so it has all that precede a new one."""
        path = f'/alerts/topics/marker{time.monotonic_ns()}/handlers'
        source.post(path, {'id': 'marker', 'kind': 'publish', 'options': {'topics': ['unused']}})
        wait_for('the changes have arrived', lambda: target.get(path + '/marker'))

    def fail_over(self):
        """Kills the first server. Deliveries in progress end before that, since they may be repeated anyway."""
        wait_settled(self.alive)
        wait_stored(self.alive)
        self.wait_for_changes(self.first, self.next)
        self.first.kill()
        if self.next is self.first:
            self.first.start()
        self.alive = [self.next]
        wait_one_view(self.alive)

    def expect_pages(self, *people):
        def read_pages():
            return [message.path[1:] for message in self.messages]
        wait_equal('the pages', read_pages, list(people))
        time.sleep(0.5)  # The leader would send a further page in this time.
        wait_delivered(self.alive)
        self.assertEqual(read_pages(), list(people))

    def raise_alert(self):
        """Returns the body of a request about the alert."""
        alert = self.first.post('/alerts/raise', {'topic': 'db', 'message': 'Orders fail'})
        self.expect_pages('ann')
        return {'alerts': [{'topic': alert['topic'], 'id': alert['id']}], 'by': 'ann'}

    def log_in(self):
        self.first.post('/users', {'name': 'ann', 'password': 'first-secret', 'type': 'admin'})
        self.cluster.log_in('ann:first-secret')

    def is_accepted(self, secret):
        return self.next.request('GET', '/kapacitor/v1/tasks', headers={'Authorization': 'Bearer ' + secret})[0] == 200

    def test_an_escalation_wakes_one_person_and_a_new_key_the_next(self):
        request = '/alerts/escalate', self.raise_alert()
        self.interrupt('before-success', 'one', *request)
        self.expect_pages('ann', 'ben')
        self.fail_over()
        self.assertEqual(self.send(self.next, 'one', *request), (200, {'alerts': 1}))
        self.expect_pages('ann', 'ben')
        self.assertEqual(self.send(self.next, 'two', *request), (200, {'alerts': 1}))
        self.expect_pages('ann', 'ben', 'eva')

    def test_an_escalation_to_the_last_step_is_reported_as_done(self):
        request = '/alerts/escalate', self.raise_alert()
        self.first.post(*request)
        self.interrupt('before-success', 'one', *request)
        self.expect_pages('ann', 'ben', 'eva')
        self.fail_over()
        self.assertEqual(self.send(self.next, 'one', *request), (200, {'alerts': 1}))
        self.assertEqual(self.send(self.next, 'two', *request)[0], 404)

    def check_late_escalation(self, moment):
        request = '/alerts/escalate', self.raise_alert()
        self.first.post(*request)
        self.interrupt(moment, 'one', *request)
        self.expect_pages('ann', 'ben')
        self.fail_over()
        self.assertEqual(self.send(self.next, 'one', *request), (200, {'alerts': 1}))
        self.expect_pages('ann', 'ben', 'eva')

    def test_an_escalation_that_had_only_arrived_is_not_lost(self):
        self.check_late_escalation('after-arrival')

    def test_an_escalation_that_was_about_to_be_sent_is_not_lost(self):
        self.check_late_escalation('after-intent')

    def test_a_handover_pages_once(self):
        request = '/alerts/take', self.raise_alert() | {'to': 'joe'}
        self.interrupt('before-success', 'one', *request)
        self.expect_pages('ann', 'joe')
        self.fail_over()
        self.assertEqual(self.send(self.next, 'one', *request)[0], 200)
        self.expect_pages('ann', 'joe')
        self.assertEqual(self.send(self.next, 'two', *request)[0], 200)
        self.expect_pages('ann', 'joe', 'joe')

    def test_a_handover_that_had_only_arrived_is_not_lost(self):
        request = '/alerts/take', self.raise_alert() | {'to': 'joe'}
        self.interrupt('after-arrival', 'one', *request)
        self.fail_over()
        self.assertEqual(self.send(self.next, 'one', *request)[0], 200)
        self.expect_pages('ann', 'joe')

    def test_a_repeated_handover_leaves_its_answer_alone(self):
        body = self.raise_alert()
        self.interrupt('before-success', 'one', '/alerts/take', body | {'to': 'joe'})
        self.expect_pages('ann', 'joe')
        self.fail_over()
        self.next.post('/alerts/take', body | {'by': 'joe'})
        self.assertEqual(self.send(self.next, 'one', '/alerts/take', body | {'to': 'joe'})[0], 422)
        self.expect_pages('ann', 'joe')
        self.assertEqual(len(self.next.get('/alerts/events?state=taken')['events']), 1)

    def test_a_page_raises_one_alert(self):
        request = 'one', '/alerts/raise', {'topic': 'db', 'message': 'Orders fail'}
        self.interrupt('before-success', *request)
        self.expect_pages('ann')
        self.fail_over()
        self.assertEqual(self.send(self.next, *request)[0], 200)
        self.expect_pages('ann')

    def test_messages_are_sent_again_only_with_the_same_key_and_text(self):
        self.first.post('/alerts/topics/lab/handlers', {'id': 'hook'} | self.make_contact('hook'))
        self.first.post('/oncall/people', {'id': 'kim', 'contacts': [self.make_contact('kim1'), self.make_contact('kim2')]})
        self.first.post('/oncall/overrides', {'id': 'old', 'schedule': 'db', 'person': 'eva', 'from': '2200-01-01T00:00:00Z', 'to': '2200-01-02T00:00:00Z'})
        absence = self.first.post('/oncall/absences', {'person': 'ann', 'from': '2201-01-01T00:00:00Z', 'to': '2201-01-02T00:00:00Z'})['id']
        override = {'person': 'ben', 'from': '2202-01-01T00:00:00Z', 'to': '2202-01-02T00:00:00Z'}
        requests = [('handler', '/alerts/test/lab/hook'), ('contacts', '/oncall/test/kim'),
                    ('service', '/service-tests/httppost', {'url': self.phones.url + 'service'}),
                    ('change', '/oncall/shift-changes', {'schedule': 'db', 'overrides': [override], 'tell': True}),
                    ('cover', '/oncall/covers', {'absence': absence, 'person': 'joe', 'tell': True}),
                    ('end', '/oncall/overrides/old?tell=true', None, 'DELETE')]

        def take_messages():
            messages, self.messages = self.messages, []
            return [(m.path, m.headers['Idempotency-Key'], m.body) for m in messages]
        sent = {}
        for request in requests:
            self.interrupt('before-success', *request)
            sent[request[0]] = take_messages()
        keys = [key for messages in sent.values() for _, key, _ in messages]
        self.assertEqual((len(keys), len(set(keys))), (10, 10))
        self.fail_over()
        for request in requests:
            with self.subTest(request[0]):
                self.assertEqual((self.send(self.next, *request)[0], take_messages()), (200, sent[request[0]]))
        self.send(self.next, 'new', '/alerts/test/lab/hook')
        self.assertNotIn(take_messages()[0][1], keys)

    def test_a_token_has_only_the_secrets_that_its_user_has_seen(self):
        self.log_in()
        old = self.first.post('/tokens', {'name': 'rotated', 'permissions': ['api']})['token']
        requests = [('create', '/tokens', {'name': 'new', 'permissions': ['api']}), ('rotate', '/tokens/rotated', {})]
        for request in requests:
            self.interrupt('before-success', *request)
        self.fail_over()
        self.assertEqual(self.send(self.next, 'other', *requests[0][1:])[0], 409)
        for request in requests:
            with self.subTest(request[0]):
                status, token = self.send(self.next, *request)
                self.assertEqual(status, 200, token)
                self.assertTrue(self.is_accepted(token['token']))
        self.assertTrue(self.is_accepted(old))
        self.assertEqual([(token['name'], 'replaced' in token) for token in self.next.get('/tokens')['tokens']],
                         [('new', False), ('rotated', False), ('rotated', True)])

    def check_edits(self, moment, expected_statuses):
        """Each of these edits has another result if it is applied twice."""
        self.log_in()
        addresses = [f'ann{i}@example.com' for i in range(3)]
        self.first.post('/oncall/people', {'id': 'ann', 'contacts': [{'kind': 'smtp', 'options': {'to': [to]}} for to in addresses]})
        self.first.post('/alerts/topics/lab/handlers', {'id': 'pass', 'kind': 'publish', 'options': {'topics': ['a', 'b', 'c']}})
        contact = 'contact', '/me/contacts/1', None, 'DELETE'
        patch = 'patch', '/alerts/topics/lab/handlers/pass', [{'op': 'remove', 'path': '/options/topics/0'}], 'PATCH'
        self.interrupt(moment, *contact)
        if moment == 'before-success':  # At the other moment, the stopped thread keeps all others from storing a record.
            self.interrupt(moment, *patch)
        self.fail_over()
        statuses = [self.send(self.next, *request)[0] for request in (contact, patch)]
        self.assertEqual(([c['to'] for c in self.next.get('/me/contacts')['contacts']], self.next.get(patch[1])['options']['topics']),
                         (addresses[1:], ['b', 'c']))
        self.assertEqual(statuses, expected_statuses)

    def test_an_edit_by_position_is_not_applied_twice(self):
        self.check_edits('before-success', [422, 422])

    def test_an_edit_by_position_is_not_lost(self):
        self.check_edits('after-intent', [204, 200])

    def test_a_task_or_template_without_an_id_is_created_once(self):
        task = {'type': 'stream', 'dbrps': [{'db': 'machine', 'rp': 'autogen'}], 'script': 'stream|from()'}
        requests = [('tasks', '/tasks', task), ('templates', '/templates', {'type': 'stream', 'script': 'stream|from()'})]
        for request in requests:
            self.interrupt('before-success', *request)
        self.fail_over()
        for kind, path, body in requests:
            with self.subTest(kind):
                self.assertIn('already exists', self.send(self.next, kind, path, body)[1].get('error', ''))
                self.assertEqual(len(self.next.get(path)[kind]), 1)
                self.assertEqual(self.send(self.next, 'new ' + kind, path, body)[0], 200)


class TwoMembers(SingleServer):
    """The action is repeated on the surviving member."""
    NAMES = 'serverA', 'serverB'

    def overtake(self, moment, *request):
        """The first attempt stalls while it is recorded, and continues after its repetition. Returns both responses."""
        stalled = self.interrupt(moment, *request)
        self.wait_for_changes(self.first, self.next)
        response = self.send(self.next, *request)
        self.wait_for_changes(self.next, self.first)
        self.armed.unlink()
        return stalled.result(), response

    def check_stalled_escalation(self, moment):
        self.assertEqual(self.overtake(moment, 'one', '/alerts/escalate', self.raise_alert()), ((200, {'alerts': 1}),) * 2)
        self.expect_pages('ann', 'ben')

    def test_a_stalled_escalation_without_a_record_yields_to_its_repetition(self):
        self.check_stalled_escalation('before-arrival')

    def test_a_stalled_escalation_with_a_record_yields_to_its_repetition(self):
        self.check_stalled_escalation('after-arrival')

    def test_a_stalled_attempt_leaves_the_secret_of_its_repetition_alone(self):
        self.log_in()
        (status, _), (_, token) = self.overtake('after-arrival', 'one', '/tokens', {'name': 'new', 'permissions': ['api']})
        self.wait_for_changes(self.first, self.next)
        self.assertEqual((status, self.is_accepted(token['token'])), (422, True))


if __name__ == '__main__':
    unittest.main()
