"""/metrics shows the state of paging in few series, and the shipped rules and dashboard work with Prometheus."""
import json
import pathlib
import re
import subprocess
import sys
import tempfile
import types
import unittest

import yaml

from cluster import ROOT, Cluster, Sink, wait_equal, wait_for
from prometheus_site import Prometheus

BUILD = pathlib.Path(sys.argv[1]).resolve()
RULES = ROOT / 'etc/prometheus-alerts.yml'
TASK = '''stream|from().measurement('m')|eval(lambda: "v" * 2.0).as('w')|alert().crit(lambda: "w" > 1000).topic('t')'''


class Site(unittest.TestCase):
    tests_per_part = 1

    def setUp(self):
        self.server = self.enterContext(Cluster(BUILD, ('server',))).start().members[0]
        self.sink = Sink()
        self.addCleanup(self.sink.close)

    def scrape(self, query=''):
        """Returns the value of each series, whose name lacks the prefix and the labels of the server."""
        status, text = self.server.request('GET', '/metrics' + query)
        self.assertEqual(status, 200)
        text = re.sub(r',?cluster_id=.*\}', '}', text).replace('{}', '')
        return {name: float(value) for name, value in re.findall(r'(?m)^(?:kapacitor_)?([^#].*) (\S+)$', text)}

    def wait_for_value(self, series, expected):
        wait_equal(series, lambda: self.scrape().get(series), expected)

    def page(self):
        """Opens a critical alert that pages ann, and a warning that pages nobody."""
        self.server.post('/oncall/people', {'id': 'ann', 'contacts': [{'kind': 'post', 'options': {'url': self.sink.url}}]})
        self.server.post('/oncall/schedules', {'id': 'db', 'rotations': [{'people': ['ann']}]})
        self.server.post('/alerts/topics/alertmanager/handlers',
                         {'id': 'page', 'kind': 'oncall', 'match': 'level=critical', 'options': {'schedule': 'db'}})
        alerts = [{'labels': {'alertname': name, 'severity': level}} for name, level in (('Down', 'critical'), ('Slow', 'warning'))]
        self.assertEqual(self.server.request('POST', '/api/v2/alerts', alerts, {'Content-Type': 'application/json'})[0], 200)
        return wait_for('the page', self.sink.all)[0].event['id']

    def test_a_page_counts_until_it_is_acknowledged(self):
        self.assertEqual(self.scrape()['alerts_open{level="critical",state="unacknowledged"}'], 0)
        self.sink.delay = 0.2
        alert = self.page()
        self.wait_for_value('pages_unanswered', 1)
        wait_for('the delay', lambda: any(0.2 <= v < 60 for name, v in self.scrape().items() if name.startswith('handlers_delay_seconds_total')))
        values = self.scrape()
        self.assertTrue(0.2 <= values['pages_oldest_unanswered_seconds'] < 60, values)
        self.assertEqual({name: v for name, v in values.items() if name.startswith('alerts_open') and v},
                         {f'alerts_open{{level="{level}",state="unacknowledged"}}': 1 for level in ('critical', 'warning')})
        self.server.client('kapacitor', 'alert', 'ack', '-by', 'ann', alert)
        self.wait_for_value('alerts_open{level="critical",state="acknowledged"}', 1)
        values = self.scrape()
        self.assertEqual((values['pages_unanswered'], values['pages_oldest_unanswered_seconds']), (0, 0))

    def test_150_tasks_have_under_1000_series(self):
        self.page()
        for i in range(150):
            self.server.define(f'task{i}', TASK)
        self.server.write('m v=1')
        wait_for('all nodes on request', lambda: sum(name.startswith('nodes_errors_total') for name in self.scrape('?detail=nodes')) == 600)
        self.assertLess(len(self.scrape()), 1000)
        self.assertEqual([name for name in self.scrape() if name.startswith(('nodes_', 'edges_'))], [])
        self.server.write('m v="text"')
        wait_for('the errors', lambda: sum(name.startswith('nodes_errors_total') for name in self.scrape()) == 150)
        self.assertEqual(self.server.request('GET', '/metrics?detail=all')[0], 400)

    def test_each_query_of_the_dashboard_has_data_in_prometheus(self):
        prometheus = Prometheus(self.server.folder / 'prometheus', types.SimpleNamespace(port=self.server.http))
        prometheus.config.write_text(prometheus.config.read_text().replace('"test"', '"kapacitor"'))
        self.addCleanup(prometheus.start().kill)
        self.page()
        self.assertLess(self.server.request('PUT', '/kapacitor/v1/alerts/heartbeats/backup', {'interval': '1s', 'topic': 'jobs'})[0], 300)
        self.server.post('/alerts/topics/t/handlers', {'id': 'works', 'kind': 'post', 'options': {'url': self.sink.url}})
        failing = Sink()
        failing.status = 503
        self.addCleanup(failing.close)
        self.server.post('/alerts/topics/t/handlers', {'id': 'fails', 'kind': 'post', 'options': {'url': failing.url}})
        self.server.define('task', TASK)
        self.server.config.write_text('[')
        self.assertEqual(self.server.request('POST', '/-/reload')[0], 500)

        def has_data(query):
            self.server.write('m v=1000\nm,kind=bad v="text"')
            return prometheus.get('/api/v1/query', query=query.replace('$__rate_interval', '1m'))['data']['result']
        panels = json.loads((ROOT / 'etc/grafana-dashboard.json').read_text())['panels']
        queries = [target['expr'] for panel in panels for target in panel['targets']]
        self.assertGreater(len(queries), 12)
        for query in queries:
            wait_for(query, lambda q=query: has_data(q), 60, every=0.5)
        self.assertEqual(self.scrape()['heartbeats_overdue{heartbeat="backup"}'], 1)
        self.assertEqual(self.scrape()['handlers_failing_seconds{topic="t",handler="works"}'], 0)


class Rules(unittest.TestCase):
    # For each rule, the series with a sample each minute. The rule must be quiet after 12 minutes, and fire after 20.
    RISES = '0x13 1x7'
    CASES = {
        'KapacitorDown': {'up{job="kapacitor"}': '1x13 0x7'},
        'KapacitorProblem': {'kapacitor_problems_open{severity="critical"}': '_x14 1x7', 'kapacitor_problems_open{severity="warning"}': '1x21'},
        'KapacitorPageUnanswered': {'kapacitor_pages_oldest_unanswered_seconds': '2700+60x21'},
        'KapacitorHandlerFails': {'kapacitor_handlers_failing_seconds': '0x12 0+60x8'},
        'KapacitorCannotWrite': {'kapacitor_disk_failing': RISES},
        'KapacitorAlertsGivenUp': {'kapacitor_handlers_given_up_total': RISES},
        'KapacitorEndpointUnreachable': {'kapacitor_handlers_circuit_open': RISES},
        'KapacitorMemberAway': {'kapacitor_cluster_members': '3x21', 'kapacitor_cluster_members_alive': '3x13 2x7'},
        'KapacitorMemberBehind': {'kapacitor_cluster_members_behind': RISES},
        'KapacitorTaskErrors': {'kapacitor_nodes_errors_total{task="old"}': '1x21', 'kapacitor_nodes_errors_total{task="first"}': '_x14 1x7'},
        'KapacitorDiskFull': {'kapacitor_disk_bytes': '100x21', 'kapacitor_disk_free_bytes': '50x13 1x7'},
        'KapacitorInfluxDBPointsWait': {'kapacitor_influxdb_queue_oldest_seconds': '0x12 0+60x8'},
        'KapacitorInfluxDBPointsLost': {'kapacitor_influxdb_points_refused_total': '0x21', 'kapacitor_influxdb_points_dropped_total': RISES},
    }

    def test_each_rule_fires_only_for_its_fault(self):
        self.assertCountEqual([rule['alert'] for rule in yaml.safe_load(RULES.read_text())['groups'][0]['rules']], self.CASES)
        tests = [{'name': name, 'interval': '1m', 'input_series': [{'series': s, 'values': v} for s, v in series.items()],
                  'promql_expr_test': [{'expr': 'count by (alertname) (ALERTS{alertstate="firing"})', 'eval_time': at, 'exp_samples': samples}
                                       for at, samples in (('12m', []), ('20m', [{'labels': f'{{alertname="{name}"}}', 'value': 1}]))]}
                 for name, series in self.CASES.items()]
        with tempfile.NamedTemporaryFile('w', suffix='.yml') as file:
            yaml.safe_dump({'rule_files': [str(RULES)], 'tests': tests}, file)
            file.flush()
            done = subprocess.run(['promtool', 'test', 'rules', file.name], capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
