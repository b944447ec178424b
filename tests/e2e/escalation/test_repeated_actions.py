"""A person's action whose response is lost takes effect once when it is repeated on another member, in the client and the console."""
import concurrent.futures
import json
import pathlib
import re
import signal
import subprocess
import sys
import threading
import time
import unittest

from browser import Browser
from cluster import Cluster, soak_only, wait_delivered, wait_equal, wait_for, wait_one_view, wait_settled
from endpoint import Endpoint

BUILD = pathlib.Path(sys.argv[1]).resolve()
PEOPLE = 'ann', 'ben', 'eva', 'joe'


class Site(unittest.TestCase):
    """Two members, and a schedule with one step for each of ann, ben and eva."""

    def setUp(self):
        self.paged = []
        phones = Endpoint(lambda request: (self.paged.append(request.path[1:]), (200, b''))[1])
        self.addCleanup(phones.close)
        self.cluster = self.enterContext(Cluster(BUILD, ('serverA', 'serverB'))).start().join()
        self.a, self.b = self.cluster.members
        wait_one_view(self.cluster.members)
        for person in PEOPLE:
            self.a.post('/oncall/people', {'id': person, 'contacts': [{'kind': 'post', 'options': {'url': phones.url + person}}]})
        self.a.post('/oncall/schedules', {'id': 'db', 'rotations': [{'people': ['ann']}],
                                          'steps': [{'notify': 'on-call'}, {'notify': 'ben', 'after': '1h'}, {'notify': 'eva', 'after': '2h'}]})
        wait_for('the schedule is known', lambda: self.b.get('/oncall/schedules/db'))

    def wait_for_records(self):
        """The second member gets the changes of the first in their order, so it has all that precede a new one."""
        topic = f'marker{time.monotonic_ns()}'
        self.a.post(f'/alerts/topics/{topic}/handlers', {'id': 'marker', 'kind': 'publish', 'options': {'topics': ['unused']}})
        wait_for('the second member has the changes', lambda: self.b.get(f'/alerts/topics/{topic}/handlers/marker'))

    def expect_pages(self, *people):
        wait_equal('the pages', lambda: list(self.paged), list(people))
        wait_settled(self.cluster.members)
        wait_delivered(self.cluster.members)
        self.assertEqual(self.paged, list(people))


class Client(Site):
    def relay(self, request):
        """Passes a request to the first member, and loses its response if it has a key."""
        headers = {name: value for name, value in request.headers.items() if name.lower() in ('content-type', 'idempotency-key')}
        status, body = self.a.request(request.method, request.path, request.body, headers)
        return (504, b'Gateway Timeout') if request.method != 'GET' and 'preview' not in request.path else (status, body.encode())

    def lose_and_repeat(self, *command):
        """Returns the command for a further repetition."""
        proxy = Endpoint(self.relay)
        self.addCleanup(proxy.close)
        lost = subprocess.run([BUILD / 'cmd/kapacitor', '-url', proxy.url, *command], capture_output=True, text=True, timeout=30)
        key = re.search(r'the outcome is unknown.* -idempotency-key ([0-9a-f-]+)', lost.stderr)
        self.assertTrue(key, lost.stderr)
        self.wait_for_records()
        self.b.client('kapacitor', '-idempotency-key', key[1], *command)
        return '-idempotency-key', key[1], *command

    def test_paging_escalating_and_handing_over(self):
        raise_again = self.lose_and_repeat('alert', 'raise', 'db', 'Orders fail')
        self.expect_pages('ann')
        alert, = self.b.get('/alerts/events')['events']
        self.lose_and_repeat('alert', 'escalate', alert['id'])
        self.expect_pages('ann', 'ben')
        self.lose_and_repeat('alert', 'escalate', alert['id'])  # A new action takes the last step.
        self.expect_pages('ann', 'ben', 'eva')
        hand_over = 'alert', 'ack', '-by', 'eva', '-to', 'joe', alert['id']
        self.lose_and_repeat(*hand_over)
        self.expect_pages('ann', 'ben', 'eva', 'joe')
        self.b.client('kapacitor', *hand_over)  # A new handover is a reminder.
        self.expect_pages('ann', 'ben', 'eva', 'joe', 'joe')
        self.b.client('kapacitor', 'alert', 'end', alert['id'])
        self.b.client('kapacitor', *raise_again)
        self.assertEqual(self.b.get('/alerts/events')['events'], [])
        self.assertIn('used for another request', self.b.client('kapacitor', *raise_again[:-1], 'Another text', check=False)[1])

    def test_silences_and_overrides(self):
        self.lose_and_repeat('silence', 'add', 'host=web1', '2h')
        self.lose_and_repeat('oncall', 'override', '-to', '2200-01-01', 'db', 'ben')
        self.lose_and_repeat('oncall', 'override', '-tell', '-from', '2201-01-01', '-to', '2201-01-02', 'db', 'eva')
        self.lose_and_repeat('oncall', 'away', '-to', time.strftime('%Y-%m-%d', time.gmtime(time.time() + 5 * 86400)), 'joe')
        wait_settled(self.cluster.members)
        self.assertEqual(len(self.b.get('/oncall')['absences']), 1)
        self.assertEqual(len(self.b.get('/alerts/silences')['silences']), 1)
        self.assertEqual(sorted(o['person'] for o in self.b.get('/oncall')['schedules'][0]['overrides']), ['ben', 'eva'])

    def test_a_request_that_was_never_sent_has_a_known_outcome(self):
        self.b.stop()
        self.assertNotIn('unknown', self.b.client('kapacitor', 'alert', 'raise', 'db', 'Orders fail', check=False)[1])


class Keys(Site):
    BACKUP = {'alerts': [{'topic': 'alertmanager', 'id': 'Backup'}], 'by': 'ann'}

    def send(self, member, key, path, body=None, method='POST', **options):
        return member.request(method, '/kapacitor/v1' + path, body, {'Idempotency-Key': key}, **options)

    def read_states(self, member):
        return [alert['state'] for alert in member.get('/alerts/events?state=free,taken,silenced')['events']]

    def open_outage(self):
        """The post has the same key each time, which a sender's route ignores."""
        self.assertEqual(self.a.request('POST', '/api/v2/alerts', [{'labels': {'alertname': 'Backup'}}], {'Idempotency-Key': 'post'})[0], 200)
        for member in self.cluster.members:
            wait_equal('the alerts', lambda: self.read_states(member), ['free'])

    def test_a_repetition_gets_the_first_response_and_leaves_the_present_state_alone(self):
        requests = {'take': ('/alerts/take', self.BACKUP), 'end': ('/alerts/end', self.BACKUP), 'test': ('/oncall/test/ann', {}),
                    'silence': ('/alerts/silences', {'id': 'work', 'topic': 'alertmanager', 'duration': '1h'}),
                    'delete': ('/alerts/silences/work', None, 'DELETE')}
        self.open_outage()
        first = {key: self.send(self.a, key, *request) for key, request in requests.items()}
        self.assertEqual([status for status, _ in first.values()], [200, 200, 200, 200, 204], first)
        self.open_outage()
        self.wait_for_records()

        def repeat_all(member):
            for key, request in requests.items():
                self.assertEqual(self.send(member, key, *request), first[key])
                self.assertEqual(self.read_states(member), ['free'], key)
            self.assertEqual(self.paged, ['ann'])
        repeat_all(self.a)
        self.assertEqual(self.a.request('GET', '/kapacitor/v1/audit')[1].count('"test/ann"'), 1)
        self.a.stop()
        repeat_all(self.b)
        self.b.kill()
        self.cluster.start()
        wait_one_view(self.cluster.members)
        repeat_all(self.a)
        repeat_all(self.b)

    def test_a_repeated_request_of_opsgenies_api_leaves_the_next_outage_alone(self):
        def post(member, path, body=None):
            status, text = member.request('POST', '/v2/alerts' + path, body or {}, {'Idempotency-Key': 'event'})
            self.assertEqual(status, 202, text)
            return text

        def expect_states(*states):
            for member in self.cluster.members:
                wait_equal('the alerts', lambda: self.read_states(member), list(states))
        alert = {'message': 'Down', 'alias': 'db', 'responders': [{'name': 'db'}]}
        post(self.a, '', alert)
        expect_states('free')
        acknowledged = post(self.a, '/db/acknowledge')
        expect_states('taken')
        closed = post(self.a, '/db/close')
        expect_states()
        post(self.a, '', alert)
        expect_states('free')
        self.wait_for_records()
        for member in self.cluster.members:
            self.assertEqual([post(member, '/db/acknowledge'), post(member, '/db/close')], [acknowledged, closed])
            self.assertEqual(self.read_states(member), ['free'])

    def test_a_failed_request_may_be_retried_but_does_not_end_a_later_outage(self):
        self.assertEqual(self.send(self.a, 'end', '/alerts/end', self.BACKUP)[0], 404)
        self.assertEqual(self.send(self.a, 'page', '/alerts/raise', {'topic': 'lab', 'message': 'Fire'})[0], 404)
        self.open_outage()
        self.wait_for_records()
        self.assertEqual(self.send(self.b, 'end', '/alerts/end', self.BACKUP)[0], 422)
        self.assertEqual(self.read_states(self.b), ['free'])
        self.a.post('/oncall/schedules', {'id': 'lab', 'rotations': [{'people': ['joe']}]})
        self.assertEqual(self.send(self.a, 'page', '/alerts/raise', {'topic': 'lab', 'message': 'Fire'})[0], 200)
        self.expect_pages('joe')

    def test_a_key_serves_one_request_of_one_user_and_keeps_no_secret(self):
        self.a.post('/users', {'name': 'ann', 'password': 'first-secret', 'type': 'admin'})
        self.a.login = self.b.login = 'ann:first-secret'
        self.a.post('/users', {'name': 'ben', 'password': 'other-secret', 'type': 'admin'})
        self.a.post('/tokens', {'name': 'ci', 'permissions': ['api']})
        secret = json.loads(self.send(self.a, 'one', '/tokens/ci', {})[1])['token']
        status, text = self.send(self.a, 'one', '/tokens/ci', {})
        self.assertEqual((status, 'shown only once' in text), (422, True), text)
        self.assertEqual(len(self.a.get('/tokens')['tokens']), 2)
        page = {'topic': 'db', 'message': 'Orders fail'}
        status, text = self.send(self.a, 'one', '/alerts/raise', page)
        self.assertEqual((status, 'another request' in text), (422, True), text)
        self.assertEqual(self.read_states(self.a), [])
        self.a.login = 'ben:other-secret'
        self.assertEqual(self.send(self.a, 'one', '/alerts/raise', page)[0], 200)
        self.expect_pages('ann')
        for file in self.a.folder.rglob('catalog.db*'):
            self.assertNotIn(secret.encode(), file.read_bytes())

    def test_overlapping_attempts_send_one_test_message(self):
        arrived, may_respond = threading.Semaphore(0), threading.Event()
        phone = Endpoint(lambda request: (self.paged.append('slow'), arrived.release(), may_respond.wait(), (200, b''))[-1])
        self.addCleanup(phone.close)
        self.addCleanup(may_respond.set)
        self.a.post('/oncall/people', {'id': 'slow', 'contacts': [{'kind': 'post', 'options': {'url': phone.url}}]})
        with concurrent.futures.ThreadPoolExecutor() as pool:
            attempts = [pool.submit(self.send, self.a, 'test', '/oncall/test/slow', {}, timeout=60) for _ in range(3)]
            has_arrived = arrived.acquire(timeout=30)
            time.sleep(0.5)  # Further messages would be sent in this time.
            may_respond.set()
        self.assertTrue(has_arrived)
        self.assertEqual([attempt.result()[0] for attempt in attempts], [200] * 3)
        self.assertEqual(self.paged, ['slow'])

    @soak_only
    def test_an_attempt_that_has_waited_at_a_suspended_member_is_dropped(self):
        silence = {'id': 'work', 'topic': 'db', 'duration': '1h'}
        self.a.kill(signal.SIGSTOP)
        try:
            with self.assertRaises(TimeoutError):
                self.send(self.a, 'silence', '/alerts/silences', silence, timeout=8)
            self.assertEqual(self.send(self.b, 'silence', '/alerts/silences', silence)[0], 200)
            self.assertEqual(self.send(self.b, 'delete', '/alerts/silences/work', method='DELETE')[0], 204)
        finally:
            self.a.kill(signal.SIGCONT)
        time.sleep(7)  # The member waits up to 5 s for the record.
        self.wait_for_records()
        self.assertEqual([member.get('/alerts/silences')['silences'] for member in self.cluster.members], [[], []])


LOSE_RESPONSES = """{
  const send = window.fetch
  window.fetch = async (url, options) => {
    const response = await send(url, options)
    if (options?.headers?.['Idempotency-Key']) throw new TypeError('lost')
    return response
  }
}"""


class Console(Site):
    def click(self, label):
        find = f'[...document.querySelectorAll("button")].find((b) => b.innerText.startsWith({json.dumps(label)}) && !b.disabled)'
        self.browser.until(f'!!{find}', 10)
        self.browser.eval('dispatchEvent(new Event("input"))')  # Otherwise the click would count as an accidental double tap.
        self.browser.eval(f'{find}.click()')

    def open(self, member, path):
        self.browser.open(f'http://{member.hostname}:{member.http}{path}')
        self.browser.until('!!document.querySelector("header.navbar")', 10)
        self.browser.eval('localStorage.setItem("name", "eva")')

    def lose_and_repeat(self, label):
        self.browser.until('localStorage.getItem("members")', 10)
        self.browser.eval(LOSE_RESPONSES)
        self.click(label)
        self.browser.sees('The outcome is unknown')
        wait_settled(self.cluster.members)
        self.click('Continue on')
        self.browser.until(f'location.port == {self.b.http} && !!document.querySelector("header.navbar")', 10)
        self.click(label)

    def test_paging_escalating_and_extending(self):
        self.browser = Browser()
        self.addCleanup(self.browser.end)
        self.open(self.b, '/')
        self.open(self.a, '/')
        self.click('Page…')
        self.browser.sees('schedule db: ann')
        self.browser.fill('[name=message]', 'Orders fail')
        self.lose_and_repeat('Raise the alert')
        self.browser.sees('You raised the alert')
        self.expect_pages('ann')

        self.open(self.a, self.browser.eval('location.pathname'))
        self.lose_and_repeat('Escalate now')
        self.browser.sees('is escalated')
        self.expect_pages('ann', 'ben')
        self.click('Escalate now')
        self.expect_pages('ann', 'ben', 'eva')

        self.a.post('/alerts/silences', {'topic': 'lab', 'expires': '2200-01-01T00:00:00Z'})
        self.open(self.a, '/silences')
        self.lose_and_repeat('Extend by 2 h')
        self.browser.until('performance.getEntriesByType("resource").some((r) => r.name.endsWith("/alerts/silences"))', 10)
        self.assertEqual([s['expires'] for s in self.b.get('/alerts/silences')['silences']], ['2200-01-01T02:00:00Z'])


if __name__ == '__main__':
    unittest.main()
