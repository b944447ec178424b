#!/usr/bin/env python3
"""Lists that are too long for one page, and requests that spare the server a pass over all alerts or tasks.

usage: test_long_lists.py DEBUG_BUILD [RELEASE_BUILD]
"""
import json
import pathlib
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, Endpoint, wait_equal  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
ALERTS = 4400  # A quarter of these is more than the first page.
SCRIPT = '''dbrp "machine"."autogen"
stream|from().measurement('m').groupBy('host')|alert().id('{{ .Tags.host }}').crit(lambda: "v" > 1).topic('ops')'''


class LongLists(unittest.TestCase):
    def setUp(self):
        self.server, = self.enterContext(Cluster(BUILD, ('serverA',))).start().members
        self.server.post('/tasks', {'id': 'hosts', 'script': SCRIPT, 'status': 'enabled'})

    def raise_alerts(self, count):
        self.server.write(''.join(f'm,host=h{i} v=2\n' for i in range(count)))
        wait_equal('the open alerts', lambda: self.server.get('/alerts/events?limit=1')['total'], count, 120)

    def test_the_client_lists_each_alert_once_also_if_large_pages_are_refused(self):
        def forward_as_release_5(request):
            if 'limit=1000&' not in request.path:
                return 400, b'{"error": "limit must be from 0 to 1000"}'
            status, body = self.server.request('GET', request.path)
            return status, body.encode()

        self.raise_alerts(ALERTS)
        older = Endpoint(forward_as_release_5)
        self.addCleanup(older.close)
        for url in self.server.url, older.url:
            listed = json.loads(self.server.client('kapacitor', '-url', url, 'alert', 'list', '-json')[1])
            self.assertCountEqual([alert['id'] for alert in listed], [f'h{i}' for i in range(ALERTS)])

    def test_each_silence_has_its_own_hits(self):
        self.raise_alerts(30)
        silences = {'prefix': {'tags': {'host': 'h1*'}}, 'suffix': {'tags': {'host': '*1'}}, 'none': {'tags': {'host': 'h99'}},
                    'later': {'tags': {'host': 'h2?'}, 'starts': '2200-01-01T00:00:00Z'}}
        for id, silence in silences.items():
            self.server.post('/alerts/silences', {'id': id, 'expires': '2201-01-01T00:00:00Z', **silence})
        self.server.post('/alerts/take', {'alerts': [{'topic': 'ops', 'id': id} for id in ('h3', 'h4')], 'by': 'ann'})
        hits = {'taken' if 'alerts' in s else s['id']: s['hits'] for s in self.server.get('/alerts/silences?hits=true')['silences']}
        self.assertEqual(hits, {'prefix': 11, 'suffix': 3, 'none': 0, 'later': 10, 'taken': 2})

    def test_a_client_can_skip_the_warnings_about_a_new_task(self):
        for id, headers in ('a', {}), ('b', {'X-Kapacitor-Validation': 'skip'}):
            connection = self.server.connect(30)
            self.addCleanup(connection.close)
            connection.request('POST', '/kapacitor/v1/tasks', json.dumps({'id': id, 'script': SCRIPT}), headers)
            response = connection.getresponse()
            self.assertEqual((response.status, 'same event IDs' in response.getheader('X-Kapacitor-Warning', '')), (200, not headers))


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
