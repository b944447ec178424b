"""A server without stored data refuses the senders that it used to accept, and pages about them.

Any site pages about refused alerts, but not about a stranger's points.
"""
import json
import pathlib
import sys
import unittest

from cluster import Cluster, wait_delivered, wait_for
from endpoint import Endpoint

BUILD = pathlib.Path(sys.argv[1]).resolve()
REMOTE = {'X-Forwarded-For': '192.0.2.7'}  # A request through a proxy is not local.


class Strangers(unittest.TestCase):
    def start(self):
        """Returns a server with a handler that reaches people, and the list of that handler's messages."""
        messages = []

        def receive(request):
            messages.append(json.dumps(json.loads(request.body)))
            return 200, b'ok'
        chat = Endpoint(receive)
        self.addCleanup(chat.close)
        server, = self.enterContext(Cluster(BUILD, ('a',), f'[[slack]]\nenabled = true\nurl = "{chat.url}"\n')).start().members
        server.post('/alerts/topics/ops/handlers', {'id': 'chat', 'kind': 'slack', 'options': {'channel': 'ops'}})
        return server, messages

    def test_alerts_that_keep_being_refused_page_although_the_site_has_credentials(self):
        (server, messages), (scanned, of_scan) = self.start(), self.start()

        def post_alert(to):
            self.assertEqual(to.request('POST', '/api/v2/alerts', '[{"labels": {"alertname": "ShopDown"}}]', REMOTE)[0], 401)
        for site in server, scanned:
            site.post('/tokens', {'name': 'telegraf', 'permissions': ['write_points']})
            post_alert(site)
        post_alert(scanned)
        wait_for('the page', lambda: post_alert(server) or messages, 60, every=1)
        self.assertIn('from 127.0.0.1 are refused', messages[0])
        wait_delivered([scanned])
        self.assertEqual(of_scan, [])

    def test_a_refused_sender_pages_until_somebody_has_credentials(self):
        """The sites run at once, because each waits for half a minute."""
        (with_token, unexpected), (scanned, of_scan), (empty, messages) = self.start(), self.start(), self.start()
        with_token.post('/tokens', {'name': 'telegraf', 'permissions': ['write_points']})

        def write(*servers):
            for server in servers:
                self.assertEqual(server.request('POST', '/write?db=machine', 'm v=1', REMOTE)[0], 401)

        def list_problems(server):
            return [(p['name'], p['subject']) for p in server.get('/cluster/status')['problem-list'] if p['name'] != 'NotMonitored']
        write(scanned, scanned)
        wait_for('the page', lambda: write(with_token, empty) or messages, 60, every=1)
        self.assertIn('from 127.0.0.1 are refused', messages[0])
        self.assertEqual([list_problems(server) for server in (empty, with_token, scanned)],
                         [[('PasswordRefused', 'anonymous')], [('TokensMissing', 'refused')], []])
        wait_delivered([with_token, scanned])
        self.assertEqual(unexpected + of_scan, [])
        empty.post('/users', {'name': 'anonymous', 'permissions': ['write_points']})
        self.assertEqual(empty.request('POST', '/write?db=machine', 'm v=1', REMOTE)[0], 204)
        wait_for('the recovery', lambda: messages[1:], 30)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
