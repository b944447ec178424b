"""A person's action whose response is lost takes effect once when it is repeated on another member, in the client and the console."""
import json
import pathlib
import re
import subprocess
import sys
import unittest

from browser import Browser
from cluster import Cluster, wait_delivered, wait_equal, wait_for, wait_one_view, wait_settled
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
        wait_equal('the silences of both members', lambda: self.b.get('/alerts/silences'), self.a.get('/alerts/silences'))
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
        self.b.client('kapacitor', *raise_again[:-1], 'Another text with the same key')
        wait_equal('the open alerts', lambda: len(self.b.get('/alerts/events')['events']), 1)

    def test_silences_and_overrides(self):
        self.lose_and_repeat('silence', 'add', 'host=web1', '2h')
        self.lose_and_repeat('oncall', 'override', '-to', '2200-01-01', 'db', 'ben')
        self.lose_and_repeat('oncall', 'override', '-tell', '-from', '2201-01-01', '-to', '2201-01-02', 'db', 'eva')
        wait_settled(self.cluster.members)
        self.assertEqual(len(self.b.get('/alerts/silences')['silences']), 1)
        self.assertEqual(sorted(o['person'] for o in self.b.get('/oncall')['schedules'][0]['overrides']), ['ben', 'eva'])

    def test_a_request_that_was_never_sent_has_a_known_outcome(self):
        self.b.stop()
        self.assertNotIn('unknown', self.b.client('kapacitor', 'alert', 'raise', 'db', 'Orders fail', check=False)[1])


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
