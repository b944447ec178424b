"""`server compare` beside a real Alertmanager that gets the same alerts finds no difference, and then each planted one."""
import json
import unittest
import urllib.request

from cluster import wait_for
from git_site import PASSWORD, SCHEDULE, GitSite
from prometheus_site import Alertmanager

ROUTES = """route:
  receiver: rest
  routes:
  - {matchers: [alertname=Watchdog], receiver: 'null'}
  - {matchers: [severity=critical], receiver: 'schedule:db', continue: true}
  - {matchers: [team=db], receiver: team/db}
  - {matchers: [team=web], receiver: web, active_time_intervals: [rarely]}
receivers:
- {name: rest, webhook_configs: [{url: 'URL/rest'}]}
- {name: team/db, webhook_configs: [{url: 'URL/db'}, {url: 'URL/db2'}]}
- {name: web, slack_configs: [{api_url: 'URL/web', channel: '#web'}]}
- {name: 'null'}
- {name: 'schedule:db'}
time_intervals:
- {name: rarely, time_intervals: [{times: [{start_time: '03:00', end_time: '03:01'}]}]}
inhibit_rules:
- {name: rack, source_matchers: [alertname=Rack], target_matchers: [alertname=Host]}
"""
ALERTS = {'Watchdog': {}, 'Down': {'team': 'db', 'severity': 'critical'}, 'Slow': {'team': 'web'}, 'Rack': {}, 'Host': {}, 'Other': {'level': 'a&b'}}


class Trial(GitSite):
    def setUp(self):
        super().setUp()
        self.start()
        self.write({'alertmanager.yml': ROUTES, 'people/ann.yaml': 'contacts: [{kind: post, options: {url: URL/ann}}]', 'schedules/db.yaml': SCHEDULE})
        self.apply()
        self.old = Alertmanager(self.make_folder() / 'old', self.mock.url, '1s', '1s')
        self.old.config.write_text((self.site / 'alertmanager.yml').read_text().replace('name: rack, ', ''))  # Debian's is older than that key.
        self.addCleanup(self.old.start().kill)
        wait_for('Alertmanager runs', lambda: self.old.get('/api/v2/status'), 60)

    def post_to_old(self, path, body):
        urllib.request.urlopen(urllib.request.Request(self.old.url + path, json.dumps(body).encode(), {'Content-Type': 'application/json'}), timeout=30).close()

    def compare(self, code, *flags):
        url = self.server.url.replace('//', f'//reader:{PASSWORD}@')
        return self.run_client('server', 'compare', '-near', '300ms', *flags, self.old.url, url, user=None, code=code)

    def test_it_finds_the_planted_differences_and_no_others(self):
        self.assertIn('nothing is proven', self.compare(3).stderr)
        self.assertIn('name both servers', self.run_client('server', 'compare', '-collect', self.site / 'f', self.old.url, user=None, code=2).stderr)
        for name, labels in ALERTS.items():
            self.post_alert(name, **labels)
            self.post_to_old('/api/v2/alerts', [{'labels': {'alertname': name, **labels}}])
        wait_for('both inhibit Host', lambda: all(any(alert['status']['inhibitedBy'] for alert in alerts) and len(alerts) >= len(ALERTS) for alerts in (
            self.old.get('/api/v2/alerts'), json.loads(self.server.request('GET', '/api/v2/alerts')[1]))))
        self.assertRegex(self.compare(0, '-for', '500ms', '-every', '200ms').stdout, r'^Alerts with the same receivers and muting: 6\. With differences: 0\.\n')

        self.write({'alertmanager.yml': ROUTES.replace('team=db', 'team=dba').replace('alertname=Rack', 'alertname=Room')})
        self.apply()
        self.server.post('/config/slack/web', {'set': {'enabled': False}})
        self.server.post('/alerts/silences', {'tags': {'level': 'a&b'}, 'duration': '1h'})
        self.post_to_old('/api/v2/silences', {'matchers': [{'name': 'alertname', 'value': 'Rack', 'isRegex': False}], 'createdBy': 'ann', 'comment': 'c',
                                              'startsAt': '2020-01-01T00:00:00Z', 'endsAt': '2099-01-01T00:00:00Z'})
        self.post_alert('Extra')
        self.post_to_old('/api/v2/alerts', [{'labels': {'alertname': 'Missed'}}])
        report = json.loads(self.compare(3, '-json').stdout)
        self.assertEqual({(d['labels']['alertname'], d['reason'].split(':')[0]) for d in report['differences']}, {
            ('Down', 'only Alertmanager routes it to team/db'), ('Host', 'only Alertmanager inhibits it'), ('Other', 'only Kapacitor silences it'),
            ('Rack', 'only Alertmanager silences it'), ('Extra', 'only Kapacitor has it'), ('Missed', 'only Alertmanager has it'),
            ('Slow', "Kapacitor's handler web cannot notify")})
        self.assertEqual((report['equal'], report['different']), (1, 7))


if __name__ == '__main__':
    unittest.main()
