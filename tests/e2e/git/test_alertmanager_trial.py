"""`server compare` beside a real Alertmanager that gets the same alerts finds no difference, and then each planted one."""
import json
import time
import unittest
import urllib.request

from cluster import wait_equal, wait_for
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
        with urllib.request.urlopen(urllib.request.Request(self.old.url + path, json.dumps(body).encode(), {'Content-Type': 'application/json'}),
                                    timeout=30) as response:
            return json.loads(response.read() or 'null')

    def compare(self, code, *flags):
        url = self.server.url.replace('//', f'//reader:{PASSWORD}@')
        return self.run_client('server', 'compare', '-near', '300ms', *flags, self.old.url, url, user=None, code=code)

    def test_it_finds_the_planted_differences_and_no_others(self):
        self.assertIn('nothing is proven', self.compare(3).stderr)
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

    def test_silences_are_taken_over_once_and_follow_their_edits(self):
        def put(name, value, is_equal=True, **members):
            return self.post_to_old('/api/v2/silences', {
                'matchers': [{'name': name, 'value': value, 'isRegex': '*' in value, 'isEqual': is_equal}], 'createdBy': 'ann', 'comment': 'c',
                'startsAt': '2020-01-01T00:00:00Z', 'endsAt': '2099-01-01T00:00:00Z'} | members)['silenceID']

        def expect_import(*counts):
            self.assertEqual(self.run_client('silence', 'import', self.old.url).stdout, '%d added, %d changed, %d ended, %d unchanged, 0 failed\n' % counts)
            return {s['id']: s for s in self.server.get('/alerts/silences')['silences']}

        def list_muted():
            return {alert['labels']['alertname'] for alert in json.loads(self.server.request('GET', '/api/v2/alerts')[1]) if alert['status']['silencedBy']}

        hosts, tests = put('host', 'db.*'), put('env', 'prod', False, endsAt='9999-01-01T00:00:00Z')
        pending = put('env', 'prod', startsAt='2098-01-01T00:00:00Z')
        self.server.post('/alerts/silences', {'id': 'own', 'tags': {'a': 'b'}, 'duration': '1h'})
        copies = expect_import(3, 0, 0, 0)
        self.assertEqual((set(copies), copies[hosts]['author'], copies[hosts]['comment']), ({hosts, tests, pending, 'own'}, 'ann', 'c'))
        self.assertEqual(expect_import(0, 0, 0, 3), copies)

        self.server.post('/alerts/topics/ops/handlers', {'id': 'h', 'kind': 'post', 'options': {'url': self.mock.url + 'ops'}})
        for name, labels in {'Database': {'host': 'db1', 'env': 'prod'}, 'Test': {}, 'Web': {'host': 'web1', 'env': 'prod'}, 'Own': {'topic': 'ops'}}.items():
            self.post_alert(name, **labels)
        wait_equal('the alert of another topic is sent', lambda: self.list_paths('Own'), ['/ops'])
        wait_equal('the muted alerts', list_muted, {'Database', 'Test'})

        put('env', 'prod', startsAt='2098-01-01T00:00:00Z', id=pending, comment='edited')
        replacement = put('host', 'web.*', id=hosts)
        wait_for('the replaced silence has expired', lambda: self.old.get(f'/api/v2/silence/{hosts}')['status']['state'] == 'expired')
        copies = expect_import(1, 1, 1, 1)
        self.assertEqual((set(copies), copies[pending]['comment']), ({replacement, tests, pending, 'own'}, 'edited'))
        wait_equal('the muted alerts', list_muted, {'Web', 'Test'})

        self.assertEqual(self.server.request('DELETE', f'/api/v2/silence/{tests}')[0], 200)
        expect_import(0, 0, 0, 3)
        wait_equal('a silence that was ended here stays so', list_muted, {'Web'})
        refused = put('a', 'b')
        self.assertIn(f'! silence {refused}: ', self.run_client('silence', 'import', self.old.url, user='reader', code=3).stderr)

    def test_collected_alerts_have_the_ids_and_levels_of_posted_ones(self):
        def collect():
            self.run_client('server', 'compare', '-collect', file, '-every', '100ms', '-for', '100ms', self.old.url, user=None)
            return [(line['topic'], line['id'], line['level']) for line in map(json.loads, file.read_text().splitlines()) if 'id' in line]

        file, labels = self.site / 'old.alerts', {'severity': 'warning', 'path': '/a "b"'}
        self.post_alert('Full', **labels)
        self.post_to_old('/api/v2/alerts', [{'labels': {'alertname': 'Full', **labels}, 'startsAt': '2020-01-01T00:00:00Z'}])
        event, = wait_for('the alert', lambda: self.server.get('/alerts/topics/alertmanager/events')['events'])
        begun = [('alertmanager', event['id'], event['state']['level'])]
        self.assertEqual([collect(), collect()], [begun, begun])
        self.post_to_old('/api/v2/alerts', [{'labels': {'alertname': 'Full', **labels}, 'startsAt': '2020-01-01T00:00:00Z',
                                             'endsAt': time.strftime('%FT%TZ', time.gmtime())}])
        wait_equal('its end', collect, [*begun, ('alertmanager', event['id'], 'OK')])
        url = self.server.url.replace('//', f'//reader:{PASSWORD}@')
        self.assertRegex(self.run_client('server', 'compare', file, url, user=None, code=3).stdout, r'Full.* OK ')


if __name__ == '__main__':
    unittest.main()
