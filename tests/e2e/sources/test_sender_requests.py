"""What senders do beyond opening and closing an alert: updates, notes, flawed texts, distant times, pings and floods."""
import base64
import json
import pathlib
import subprocess
import sys
import time
import unittest
import urllib.request

from cluster import Cluster, Sink, wait_equal, wait_for, wait_one_view, wait_settled
from prometheus_site import Alertmanager

BUILD = pathlib.Path(sys.argv[1]).resolve()
API = '/kapacitor/v1'


class Site(unittest.TestCase):
    def start(self, names=('a',), wrapper=()):
        """Starts members whose default topic and whose topic `db` notify one endpoint."""
        self.cluster, self.sink = self.enterContext(Cluster(BUILD, names)), Sink()
        self.addCleanup(self.sink.close)
        self.server = self.cluster.members[0]
        self.server.command = lambda command=self.server.command(): [*wrapper, *command]
        wait_one_view(self.cluster.start().join().members)
        for topic in 'alertmanager', 'db':
            self.server.post(f'/alerts/topics/{topic}/handlers', {'id': 'hook', 'kind': 'post', 'options': {'url': self.sink.url}})
            for member in self.cluster.members:
                wait_for('the handler is known', lambda: member.get(f'/alerts/topics/{topic}/handlers/hook'))

    def call(self, method, path, body=None, status=202):
        response = self.server.request(method, path, body)
        self.assertEqual(response[0], status, response)
        return json.loads(response[1] or '{}')

    def list_alerts(self, member=None):
        return (member or self.server).get('/alerts/events')['events']

    def expect(self, *expected):
        wait_equal('the notifications', lambda: sorted((d.event['level'], d.event['message']) for d in self.sink.all()), sorted(expected))


class Opsgenie(Site):
    def test_the_real_alertmanager_opens_updates_and_closes_an_alert(self):
        self.start(('a', 'b'))
        alertmanager = Alertmanager(self.cluster.folder / 'alertmanager', '', '0s', '1s')
        receiver = {'api_url': self.server.url + '/', 'api_key': 'any', 'update_alerts': True, 'message': '{{ len .Alerts }} full',
                    'description': '{{ range .Alerts }}{{ .Labels.host }};{{ end }}'}
        alertmanager.config.write_text(json.dumps({'route': {'receiver': 'genie', 'group_by': ['alertname'], 'group_wait': '0s', 'group_interval': '1s'},
                                                   'receivers': [{'name': 'genie', 'opsgenie_configs': [receiver]}]}))
        self.addCleanup(alertmanager.start().kill)
        wait_for('Alertmanager answers', lambda: alertmanager.get('/api/v2/status'), 30)

        def post_alerts(hosts, **more):
            body = json.dumps([{'labels': {'alertname': 'DiskFull', 'host': host}, 'startsAt': '2020-01-01T00:00:00Z', **more} for host in hosts])
            urllib.request.urlopen(urllib.request.Request(alertmanager.url + '/api/v2/alerts', body.encode(), {'Content-Type': 'application/json'})).close()
        post_alerts(['db1'])
        self.expect(('CRITICAL', '1 full'))
        post_alerts(['db2'])
        for member in self.cluster.members:
            def read_texts():
                state = member.get('/alerts/topics/alertmanager/events')['events'][0]['state']
                return state['message'], state['details']
            wait_equal('the updated texts', read_texts, ('2 full', 'db1;db2;'))
        post_alerts(['db1', 'db2'], endsAt='2020-01-02T00:00:00Z')
        self.expect(('CRITICAL', '1 full'), ('OK', '2 full'))

    def test_the_five_actions_of_zabbix_succeed_and_change_only_their_alert(self):
        def run_action(path, body):
            """Zabbix asks for the result of each request."""
            result = self.call('GET', '/v2/alerts/requests/' + self.call('POST', path, body)['requestId'], status=200)['data']
            self.assertIs(result['success'], True)
            return result['alertId']

        def read_alert(alias):
            return self.server.get(f'/alerts/events/alertmanager/opsgenie:{alias}')
        self.start()
        self.call('POST', '/api/v2/alerts', [{'labels': {'alertname': 'opsgenie:posted'}, 'annotations': {'summary': 'Posted'}}], 200)
        generated = run_action('/v2/alerts/', {'message': 'Without an alias'})
        self.assertEqual(run_action('/v2/alerts/', {'message': 'Disk', 'alias': '4711', 'responders': [{'type': 'team', 'name': ''}]}), '4711')
        run_action('/v2/alerts/4711/acknowledge?identifierType=alias', {'user': 'ann'})
        run_action('/v2/alerts/4711/notes?identifierType=alias', {'note': 'A new disk is ordered'})
        self.assertEqual(read_alert('4711')['by']['name'], 'ann')
        self.assertIn('A new disk is ordered', json.dumps(read_alert('4711')))
        self.assertNotIn('A new disk', json.dumps(read_alert(generated)))
        run_action('/v2/alerts/4711/unacknowledge?identifierType=alias', {})
        self.assertNotIn('by', read_alert('4711'))
        for alias in '4711', 'unknown', 'posted':
            self.call('PUT', f'/v2/alerts/{alias}/message', {'message': 'Disk 2'})
        self.call('PUT', '/v2/alerts/4711/description', {})
        for alias in '4711', generated:
            run_action(f'/v2/alerts/{alias}/close?identifierType=id', {})
        wait_equal('the open alerts', lambda: [alert['message'] for alert in self.list_alerts()], ['Posted'])
        wait_for('the recovery', lambda: ('OK', 'Disk 2') in [(d.event['level'], d.event['message']) for d in self.sink.all()])
        self.call('GET', '/v2/alerts/requests/4711', status=404)

    def test_a_tag_of_grafana_is_a_label_and_lowers_no_level(self):
        self.start()
        self.server.client('kapacitor', 'silence', 'add', 'instance=db2', '1h')
        for host in 'db2', 'db1':
            self.call('POST', '/v2/alerts', {'message': host, 'source': 'Grafana', 'tags': ['alertname:DiskFull', f'instance:{host}', 'severity:warning']})
        self.expect(('CRITICAL', 'db1'))
        wait_settled([self.server])
        self.expect(('CRITICAL', 'db1'))


class Flaws(Site):
    def test_a_flawed_text_loses_no_page_in_any_route(self):
        self.start()
        expected = []
        for flawed, repaired in (b'K\xf6ln', 'K\ufffdln'), (b'Hot \\ud83d', 'Hot \ufffd'), (b'C:\\data\n2', 'C:\\data\n2'):
            self.call('POST', '/v2/alerts', b'{"message": "%s"}' % flawed)
            self.call('POST', f'{API}/alerts/raise', b'{"topic": "db", "message": "%s"}' % flawed, 200)
            self.call('POST', '/api/v2/alerts', b'[{"labels": {"alertname": "%s"}}]' % flawed, 200)
            expected += [('CRITICAL', repaired.replace('K\ufffdln', 'Köln'))] + 2 * [('CRITICAL', repaired)]  # Opsgenie's API reads Latin-1.
        self.expect(*expected)
        self.assertIn('not valid JSON', self.call('POST', '/v2/alerts', b'{"message": "K\xf6ln', 422)['message'])

    def test_aliases_that_differ_only_in_bad_bytes_are_two_alerts(self):
        self.start()
        self.call('POST', '/v2/alerts', b'{"message": "First", "alias": "\xe0\xe1"}')
        self.call('POST', '/v2/alerts', b'{"message": "Second", "alias": "\xe2\xe3"}')
        self.call('POST', '/v2/alerts/%E0%E1/close')
        self.expect(('CRITICAL', 'First'), ('CRITICAL', 'Second'), ('OK', 'First'))

    def test_a_distant_end_means_for_ever(self):
        self.start()
        self.call('POST', '/api/v2/alerts', [{'labels': {'alertname': 'Door'}, 'endsAt': '9999-12-31T23:59:59Z'}], 200)
        self.expect(('CRITICAL', 'Door'))
        self.server.stop()
        self.server.start()
        self.assertEqual([alert['endsAt'][:4] for alert in self.call('GET', '/api/v2/alerts', status=200)], ['2261'])
        wait_for('it accepts alerts', lambda: self.server.request('POST', '/api/v2/alerts', [{'labels': {'alertname': 'Door'}, 'endsAt': '2000-01-01T00:00:00Z'}])[0] == 200)
        self.expect(('CRITICAL', 'Door'), ('OK', 'Door'))

        silence = {'matchers': [{'name': 'env', 'value': 'lab', 'isRegex': False}], 'startsAt': '2020-01-01T00:00:00Z', 'createdBy': 'ann', 'comment': ''}
        self.call('POST', '/api/v2/silences', {**silence, 'endsAt': '3000-01-01T00:00:00Z'}, 200)
        self.server.post('/alerts/silences', {'topic': 'lab', 'expires': '9999-12-31T00:00:00+01:00'})
        self.assertEqual([(s['status']['state'], s['endsAt'][:4]) for s in self.call('GET', '/api/v2/silences', status=200)], 2 * [('active', '2261')])
        self.assertIn('out of range', self.call('POST', '/api/v2/alerts', [{'labels': {'alertname': 'Late'}, 'startsAt': '9999-01-01T00:00:00Z'}], 400))


class Pings(Site):
    def test_a_ping_counts_with_any_method_unless_it_reports_a_failure_or_a_start(self):
        self.start()
        for number, (path, status) in enumerate(((f'{API}/alerts/ping/NAME', 204), ('/v2/heartbeats/NAME/ping', 202))):
            for method, query, counts in (('GET', 'state=fail', False), ('POST', 'msg=x&status=DOWN', False), ('HEAD', 'state=run', False),
                                          ('HEAD', '', True), ('GET', 'state=complete&host=a', True), ('POST', 'status=up&ping=', True)):
                name = f'job-{number}-{method}-{counts}'
                self.call('PUT', f'{API}/alerts/heartbeats/{name}', {'interval': '1h', 'topic': 'db'}, 200)
                self.call(method, f'{path.replace("NAME", name)}?{query}', status=status)
                self.assertEqual(self.server.get(f'/alerts/heartbeats/{name}')['state'] == 'ok', counts, (path, method, query))
            self.call('GET', path + '?state=fail', status=404)

    def test_a_failure_alerts_at_once_until_a_success(self):
        self.start(('a', 'b'))
        self.call('PUT', f'{API}/alerts/heartbeats/job', {'interval': '8d', 'topic': 'db'}, 200)
        other = self.cluster.members[1]
        wait_for('the heartbeat is known', lambda: other.get('/alerts/heartbeats/job'))
        def ping(query='', form=None):
            urllib.request.urlopen(f'{other.url}{API}/alerts/ping/job?{query}', form).close()
        def expect_levels(*levels):
            wait_equal('the notifications', lambda: [d.event['level'] for d in self.sink.all()], list(levels))
        for number, (query, form) in enumerate((('state=failed', None), ('', b'msg=a+b&status=down'), ('state=complete&status=17', None))):
            ping()
            ping(query, form)
            ping('state=run')
            expect_levels(*number * ('CRITICAL', 'OK'), 'CRITICAL')
            self.assertEqual(self.server.get('/alerts/heartbeats/job')['state'], 'failed')
        self.assertIn('got a ping with status=17', self.sink.all()[-1].event['details'])
        ping('status=0')
        expect_levels(*3 * ('CRITICAL', 'OK'))

    def test_a_failure_counts_in_a_multipart_form_and_with_a_capital_name(self):
        self.start()
        self.call('PUT', f'{API}/alerts/heartbeats/job', {'interval': '8d', 'topic': 'db'}, 200)
        for arguments, state in ((['-F', 'msg=ok', '-F', 'status=fail'], 'failed'), (['-F', 'msg=fail', '-F', 'status=ok'], 'ok'),
                                 (['-G', '-d', 'Status=fail'], 'failed'), (['-F', 'statuses=fail'], 'ok')):
            subprocess.run(['curl', '-fsS', *arguments, f'{self.server.url}{API}/alerts/ping/job'], check=True)
            wait_equal('the state', lambda: self.server.get('/alerts/heartbeats/job')['state'], state)


class OlderSenders(Site):
    def test_the_times_that_alertmanager_accepts(self):
        self.start()
        times = {'2020-01-05T18:00:07.123456': '18:00:07.123', '2020-01-05 18:00:07': '18:00:07.000', '2020-01-05T18:01Z': '18:01:00.000',
                 '2020-01-05T18:02': '18:02:00.000', '2020-01-05T18:00:07.123+0100': '17:00:07.123', '2020-01-05T8:00:07-01:00': '09:00:07.000',
                 '2020-01-05': '00:00:00.000'}
        self.call('POST', '/api/v2/alerts', [{'labels': {'alertname': text}, 'startsAt': text, 'endsAt': '2200' + text[4:]} for text in times], 200)
        self.assertEqual({a['labels']['alertname']: (a['startsAt'], a['endsAt']) for a in self.call('GET', '/api/v2/alerts', status=200)},
                         {text: (f'2020-01-05T{clock}Z', f'2200-01-05T{clock}Z') for text, clock in times.items()})
        silence = {'matchers': [{'name': 'host', 'value': 'db1', 'isRegex': False}], 'createdBy': 'ann', 'comment': 'deploy'}
        self.call('POST', '/api/v2/silences', {**silence, 'startsAt': '2020-01-05 18:00:00', 'endsAt': '2200-01-05T18:00'}, 200)
        self.assertEqual([s['endsAt'] for s in self.call('GET', '/api/v2/silences', status=200)], ['2200-01-05T18:00:00.000Z'])
        for text in '2020-01-05T18', '2020-01-05T18:00:00 CET', '2020-13-05', 'yesterday noon':
            self.assertIn(text, self.call('POST', '/api/v2/alerts', [{'labels': {'alertname': 'Bad'}, 'startsAt': text}], 400))

    def test_version_1_of_the_api(self):
        self.start()
        alert = {'labels': {'alertname': 'Old'}, 'annotations': {'summary': 'from Loki'}}
        self.assertEqual(self.call('POST', '/api/v1/alerts', [alert], 200), {'status': 'success'})
        wait_equal('the notification', lambda: [d.event['level'] for d in self.sink.all()], ['CRITICAL'])


class Refusals(Site):
    def test_a_sender_that_keeps_being_refused_is_named(self):
        self.start()
        def make_login(name):
            return {'Authorization': 'Bearer ' + self.server.post('/tokens', {'name': name, 'permissions': ['post_alerts']})['token']}
        script, prefix, flaky = map(make_login, ('script', 'prefix', 'flaky'))
        good, bad = [{'labels': {'alertname': 'A'}}], [{'labels': {'alertname': 'A'}, 'startsAt': 'noon'}]
        def send_all():
            for path, body, headers, status in (
                    ('/api/v2/alerts', bad, script, 400), ('/api/v2/alerts', good, {**script, 'User-Agent': 'Prometheus'}, 200),
                    ('/alertmanager/api/v2/alerts', good, prefix, 403), (f'{API}/alerts/ping/typo', None, {}, 404),
                    ('/api/v2/alerts', good, flaky, 200), ('/api/v2/alerts', bad, flaky, 400),
                    ('/api/v2/alerts', good, {'Authorization': 'Bearer kap_' + 64 * '0'}, 401)):
                self.assertEqual(self.server.request('POST', path, body, headers)[0], status, path)
            time.sleep(1)
            return {(p['name'], p['subject'].split('/')[-1]): str(p) for p in self.server.get('/cluster/status')['problem-list']}
        self.assertEqual(send_all(), {})
        wait_equal('the problems', lambda: sorted(send_all()), [('AlertsRefused', '127.0.0.1'), ('AlertsRefused', 'prefix'),
                                                                ('AlertsRefused', 'script'), ('PasswordRefused', 'anonymous')], 50)
        problems = send_all()
        for sender, text in ('127.0.0.1', 'there is no heartbeat'), ('prefix', 'no such route'), ('script', 'gets 400: startsAt'):
            self.assertIn(text, problems['AlertsRefused', sender])


class Logins(Site):
    def test_a_token_is_a_basic_password_and_a_password_may_begin_like_one(self):
        def post_as(user, password):
            login = {'Authorization': 'Basic ' + base64.b64encode(f'{user}:{password}'.encode()).decode()}
            return [self.server.request(method, '/api/v2/alerts', [], login)[0] for method in ('POST', 'GET')]
        self.start()
        self.server.post('/users', {'name': 'root', 'password': 'kap_a-password', 'type': 'admin'})
        self.server.login = 'root:kap_a-password'
        token = self.server.post('/tokens', {'name': 'grafana', 'permissions': ['post_alerts']})['token']
        wait_equal('the password', lambda: post_as('root', 'kap_a-password'), [200, 200])
        for user in '', 'grafana', 'root':
            self.assertEqual(post_as(user, token), [200, 403])
        self.assertEqual(post_as('root', 'kap_' + 64 * '0'), [401, 401])


class Memory(Site):
    def send(self, alias, team='db', status=202):
        return self.call('POST', '/v2/alerts', {'message': alias, 'alias': alias, 'description': 60000 * 'x', 'details': {'log': 1000 * 'y'},
                                                'source': 'cron', 'responders': [{'name': team}]}, status)

    def read_lengths(self, alias):
        event, = wait_for('the alert', lambda: [d.event for d in self.sink.all() if d.event['message'] == alias])
        return len(event['details']) // 1000, len(event['data']['series'][0]['tags']['log'])

    def list_problems(self):
        return [(p['name'], p['subject']) for p in self.server.get('/cluster/status')['problem-list']]

    def test_texts_are_whole_while_memory_is_ample(self):
        self.start()
        self.send('backup')
        self.assertEqual((self.read_lengths('backup'), self.list_problems()), ((60, 1000), []))

    def test_a_flood_loses_its_texts_and_then_its_alerts_but_others_can_still_page(self):
        self.start(wrapper=['prlimit', f'--rss={1 << 20}'])
        for number in range(100):
            self.send(f'job{number}')
        self.assertEqual(self.read_lengths('job0'), (1, 200))
        self.assertEqual(self.list_problems(), [('MemoryLow', ''), ('TextsCut', 'cron')])
        self.assertIn('memory is exhausted', self.send('refused', status=429)['message'])
        self.assertIn(('AlertsRefused', 'cron'), self.list_problems())

        self.send('job0')
        self.send('another team', team='alertmanager')
        self.read_lengths('another team')
        self.server.post('/alerts/raise', {'topic': 'db', 'message': 'By hand', 'details': 15000 * 'z'})
        wait_for('the whole page', lambda: [d for d in self.sink.all() if d.event['details'] == 15000 * 'z'])
        for alias in 'job0', 'job1':
            self.call('POST', f'/v2/alerts/{alias}/close')
        self.send('accepted')


if __name__ == '__main__':
    unittest.main()
