#!/usr/bin/env python3
"""Alerts that people raise by hand, the permission post_alerts, and Opsgenie's API with the real Alertmanager and our own handler.

usage: test_senders.py DEBUG_BUILD [RELEASE_BUILD] [unittest arguments]
"""
import base64
import json
import pathlib
import re
import subprocess
import sys
import unittest
import urllib.parse
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, Member, Sink, wait_equal, wait_for, wait_one_view  # noqa: E402
from prometheus_site import Alertmanager  # noqa: E402
from twilio_service import Twilio  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
API = '/kapacitor/v1'
AUTH = '[auth]\n  bcrypt-cost = 4\n  first-admin = "root"\n  first-admin-password = "password"\n'
ROOT_LOGIN = {'Authorization': 'Basic ' + base64.b64encode(b'root:password').decode()}


class Site(unittest.TestCase):
    """A server with logins, whose topic `db` and whose schedule `web` each notify an endpoint."""

    def setUp(self):
        self.cluster, self.topic, self.person = self.enterContext(Cluster(BUILD, ('a',), AUTH)), Sink(), Sink()
        self.addCleanup(self.topic.close)
        self.addCleanup(self.person.close)
        self.server, = self.cluster.members
        self.server.config.write_text(self.server.config.read_text().replace('[http]\n', '[http]\n  auth-enabled = true\n'))
        self.server.start()
        wait_for('the first admin', lambda: 'the first admin was created' in self.server.log.read_text())
        self.post('/alerts/topics/db/handlers', {'id': 'hook', 'kind': 'post', 'options': {'url': self.topic.url}})
        self.post('/oncall/people', {'id': 'ann', 'contacts': [{'kind': 'post', 'options': {'url': self.person.url}}]})
        self.post('/oncall/schedules', {'id': 'web', 'rotations': [{'people': ['ann']}]})

    def post(self, path, body):
        return self.server.post(path, body, headers=ROOT_LOGIN)

    def list_open_alerts(self):
        return json.loads(self.server.request('GET', f'{API}/alerts/events', headers=ROOT_LOGIN)[1])['events']

    def make_key(self, name):
        return self.post('/tokens', {'name': name, 'permissions': ['post_alerts']})['token']

    def expect(self, sink, *expected):
        wait_equal('the notifications', lambda: [(d.event['level'], d.event['message']) for d in sink.all()], list(expected), 40)


class ByHand(Site):
    def run_as(self, user, *args):
        url = self.server.url.replace('://', f'://{user}:password@')
        done = subprocess.run([BUILD / 'cmd/kapacitor', '-url', url, *args], capture_output=True, text=True, timeout=60)
        return done.returncode, done.stdout + done.stderr

    def test_a_responder_pages_a_schedule_and_ends_only_that_alert(self):
        self.post('/users', {'name': 'ben', 'password': 'password', 'type': 'normal', 'permissions': ['respond_api']})
        message = 'The shop shows <b>{{ .ID }}</b> & "errors"'
        code, text = self.run_as('ben', 'alert', 'raise', 'web', message, 'team=shop')
        self.assertEqual((code, 'schedule web: ann' in text), (0, True), text)
        name = re.match(r'Raised (schedule:web/page:\w+)\.', text)[1]
        self.expect(self.person, ('CRITICAL', message))
        self.assertEqual(self.list_open_alerts()[0]['tags'], {'raised_by': 'ben', 'severity': 'critical', 'team': 'shop'})
        self.assertIn(f'CRITICAL  {message}  since', self.run_as('root', 'alert', 'report')[1])
        self.assertIn('alerts raise POST by ben', self.run_as('root', 'audit', 'list')[1])

        self.assertEqual(self.server.request('POST', '/api/v2/alerts', [{'labels': {'alertname': 'Down', 'topic': 'db'}}], ROOT_LOGIN)[0], 200)
        code, text = self.run_as('ben', 'alert', 'end', 'db/Down')
        self.assertEqual((code, 'needs the permission api' in text), (3, True), text)
        self.assertEqual(self.run_as('ben', 'alert', 'end', name), (0, ''))
        self.expect(self.person, ('CRITICAL', message), ('OK', name.split('/')[1] + ': ended by ben'))
        self.assertEqual([alert['id'] for alert in self.list_open_alerts()], ['Down'])
        self.assertIn('no open alert', self.run_as('ben', 'alert', 'end', name)[1])

    def test_a_page_that_reaches_nobody_fails_and_says_why(self):
        self.post('/alerts/topics/night/handlers', {'id': 'hook', 'kind': 'post', 'match': 'level() == CRITICAL', 'options': {'url': self.topic.url}})
        for args, exit_code, cause in ((['dv', 'Help'], 3, 'neither a topic with handlers nor a schedule'),
                                       (['schedule:db', 'Help'], 3, 'neither a topic'), (['schedule:webb', 'Help'], 3, 'Did you mean "web"'),
                                       (['db', 'Help', 'me'], 2, 'in quotes'),
                                       (['db', ' '], 3, 'and a message'), (['db', 'x' * 1001], 3, 'at most 1000 bytes'),
                                       (['db', 'Help', 'level=ok'], 3, 'must be info, warning or critical'),
                                       (['-level', 'warning', 'night', 'Help'], 3, 'nobody is notified')):
            code, text = self.run_as('root', 'alert', 'raise', *args)
            self.assertEqual((code, cause in text), (exit_code, True), text)
        self.assertEqual([alert['topic'] for alert in self.list_open_alerts()], ['night'])


class Failover(unittest.TestCase):
    def test_a_page_for_a_schedule_escalates_after_its_leader_is_killed(self):
        cluster, ann, ben = self.enterContext(Cluster(BUILD, ('a', 'b'))), Sink(), Sink()
        members = cluster.start().join().members
        wait_one_view(members)
        for name, sink in ('ann', ann), ('ben', ben):
            self.addCleanup(sink.close)
            members[0].post('/oncall/people', {'id': name, 'contacts': [{'kind': 'post', 'options': {'url': sink.url}}]})
        members[0].post('/oncall/schedules', {'id': 'db', 'rotations': [{'people': ['ann']}],
                                              'steps': [{'notify': 'on-call'}, {'notify': ['ben'], 'after': '1h'}]})
        wait_for('both have the schedule', lambda: members[1].get('/oncall/schedules/db'))
        follower, leader = sorted(members, key=lambda member: member.stats('kapacitor_alerts')['leads'])
        alert = follower.post('/alerts/raise', {'topic': 'db', 'message': 'Help', 'by': 'eva'})
        wait_for('Ann is paged', ann.all)
        leader.kill()
        follower.client('kapacitor', 'alert', 'escalate', f'{alert["topic"]}/{alert["id"]}')
        self.assertEqual(wait_for('Ben is paged', ben.all, 40)[0].event['id'], alert['id'])


class Phone(unittest.TestCase):
    def test_a_combined_message_names_alerts_by_their_texts_and_not_by_their_aliases(self):
        twilio = Twilio()
        self.addCleanup(twilio.close)
        server, = self.enterContext(Cluster(BUILD, ('a',), twilio.config)).start().members
        server.post('/oncall/people', {'id': 'ann', 'contacts': [{'kind': 'twilio', 'options': {'to': '+12025550111'}}]})
        server.post('/oncall/schedules', {'id': 'db', 'rotations': [{'people': ['ann']}]})
        names = 'Disk', 'Load', 'Swap', 'Ping'
        for name in names:
            server.request('POST', '/v2/alerts', {'message': f'{name} fails', 'alias': f'alias-{name}', 'responders': [{'name': 'db'}]})
        wait_for('all are sent', lambda: all(any(f'{name} fails' in sms.text for sms in twilio.sent) for name in names), 60)
        for name in names:
            server.request('POST', f'/v2/alerts/alias-{name}/close', {})
        wait_for('all recoveries are sent', lambda: all(any(sms.text.startswith('Resolved') and f'{name} fails' in sms.text for sms in twilio.sent)
                                                        for name in names), 60)
        self.assertEqual([sms.text for sms in twilio.sent if 'opsgenie:' in sms.text], [])


class Opsgenie(Site):
    def call(self, key, method, path, body=None):
        status, text = self.server.request(method, path, body, {'Authorization': f'GenieKey {key}'})
        return status, json.loads(text) if text else {}

    def test_a_script_creates_acknowledges_and_closes_an_alert_and_can_do_nothing_else(self):
        key, alias = self.make_key('db'), 'backup/db 1'
        path = '/v2/alerts/' + urllib.parse.quote(alias, safe='')
        body = b'\xef\xbb\xbf' + json.dumps({'message': 'The backup has failed', 'alias': alias, 'tags': ['night']}).encode()
        for _ in range(2):
            status, response = self.call(key, 'POST', '/v2/alerts', body)
            self.assertEqual((status, response['result']), (202, 'Request will be processed'))
        self.assertEqual(self.call(key, 'POST', path + '/acknowledge?identifierType=alias', {'user': 'eva', 'note': 'Looking'})[0], 202)
        alert, = self.list_open_alerts()
        self.assertEqual((alert['id'], alert['by']['name'], alert['by']['note']), (f'opsgenie:{alias}', 'token db', 'Looking'))
        self.assertEqual(alert['tags'], {'integration': 'db', 'severity': 'critical', 'tags': 'night'})
        for _ in range(2):
            self.assertEqual(self.call(key, 'POST', path + '/close?identifierType=alias', {})[0], 202)
        self.expect(self.topic, ('CRITICAL', 'The backup has failed'), ('OK', 'The backup has failed'))

        self.assertEqual(self.server.request('PUT', f'{API}/alerts/heartbeats/job', {'interval': '1h', 'topic': 'db'}, ROOT_LOGIN)[0], 200)
        self.assertEqual(self.call(key, 'GET', '/v2/heartbeats/job/ping')[1]['result'], 'PONG - Heartbeat received')
        for method, refused, status, cause in (('GET', '/v2/heartbeats/other/ping', 404, 'there is no heartbeat'), ('GET', '/v2/alerts', 404, 'has only'),
                                               ('POST', path + '/snooze', 404, 'has only'), ('PUT', path + '/priority', 404, 'has only'),
                                               ('DELETE', '/v2/heartbeats/job', 404, 'has only'), ('GET', '/v2/schedules', 404, 'has only'),
                                               ('POST', path + '/close?identifierType=tiny', 422, 'no tiny ID'), ('POST', '/v2/alerts', 422, 'message'),
                                               ('DELETE', f'{API}/oncall/schedules/web', 403, 'may only post alerts'),
                                               ('GET', f'{API}/alerts/events', 403, 'may only post alerts')):
            response = self.call(key, method, refused, '{}')
            self.assertEqual((response[0], cause in str(response[1])), (status, True), (refused, response))
        self.assertEqual(self.call('kap_wrong', 'POST', '/v2/alerts', {'message': 'x'})[0], 401)

    def test_a_key_is_accepted_wherever_opsgenie_accepts_it_and_stays_out_of_the_log(self):
        key, path = self.make_key('db'), '/v2/heartbeats/job/ping'
        self.assertEqual(self.server.request('PUT', f'{API}/alerts/heartbeats/job', {'interval': '1h', 'topic': 'db'}, ROOT_LOGIN)[0], 200)
        basic = {'Authorization': 'Basic ' + base64.b64encode(f':{key}'.encode()).decode()}
        for url, headers in (path, basic), (f'{path}?apiKey={key}', {}), (f'{path}/', basic), (f'/{path}', basic):
            self.assertEqual(self.server.request('GET', url, None, headers)[0], 202, url)
        for headers in {}, {'Authorization': 'GenieKey eb243592-faa2-4ba2-a551q-1afdf565c889'}:
            status, text = self.server.request('GET', path, None, headers)
            self.assertEqual((status, 'not a token of Kapacitor' in text), (401, True), text)
        self.assertEqual(self.server.request('GET', f'{API}/alerts/ping/job?apiKey={key}')[0], 401)
        self.assertNotIn(key, self.server.log.read_text())

    def test_each_responder_is_paged_and_an_alert_for_nobody_is_refused(self):
        key = self.make_key('scripts')
        responders = [{'type': 'team', 'name': 'db'}, {'type': 'schedule', 'name': 'Web'}]
        status, response = self.call(key, 'POST', '/v2/alerts', {'message': 'Both', 'responders': responders})
        self.assertEqual((status, len(self.list_open_alerts())), (202, 1))
        self.expect(self.person, ('CRITICAL', 'Both'))
        self.call(key, 'POST', f'/v2/alerts/{response["requestId"]}/close', {})
        for sink in self.topic, self.person:
            self.expect(sink, ('CRITICAL', 'Both'), ('OK', 'Both'))
        status, response = self.call(key, 'POST', '/v2/alerts', {'message': 'Lost', 'responders': [{'type': 'team', 'name': 'dv'}]})
        self.assertEqual((status, 'nobody is paged' in response['message']), (422, True))
        status, response = self.call(self.make_key('db'), 'POST', '/v2/alerts', {'message': 'Typo', 'responders': [{'name': 'wbe'}]})
        self.assertEqual((status, '"wbe"' in response['warning']), (202, True))
        self.assertIn('wbe', [alert['tags'].get('unknown_responder') for alert in self.list_open_alerts() if alert['topic'] == 'db'])

    def test_the_real_alertmanager_needs_only_another_url_and_key(self):
        alertmanager = Alertmanager(self.cluster.folder / 'alertmanager', '', '0s', '1s')
        alertmanager.config.write_text(json.dumps({
            'route': {'receiver': 'genie', 'group_by': ['alertname'], 'group_wait': '0s', 'group_interval': '1s'},
            'receivers': [{'name': 'genie', 'opsgenie_configs': [{'api_url': self.server.url + '/', 'api_key': self.make_key('alertmanager'),
                                                                  'message': '{{ .CommonLabels.alertname }}', 'responders': [{'type': 'team', 'name': 'web'}]}]}]}))
        self.addCleanup(alertmanager.start().kill)
        wait_for('Alertmanager answers', lambda: alertmanager.get('/api/v2/status'), 30)

        def post_alert(**more):
            body = json.dumps([{'labels': {'alertname': 'DiskFull', 'host': 'db1'}, 'startsAt': '2020-01-01T00:00:00Z', **more}]).encode()
            urllib.request.urlopen(urllib.request.Request(alertmanager.url + '/api/v2/alerts', body, {'Content-Type': 'application/json'})).close()
        post_alert()
        self.expect(self.person, ('CRITICAL', 'DiskFull'))
        alert, = self.list_open_alerts()
        self.assertEqual((alert['task'], alert['tags']['host']), ('DiskFull', 'db1'))
        post_alert(endsAt='2020-01-02T00:00:00Z')
        self.expect(self.person, ('CRITICAL', 'DiskFull'), ('OK', 'DiskFull'))

    def test_our_own_handler_keeps_its_levels(self):
        sender = Member(BUILD, self.cluster.folder, 'sender', f'[opsgenie2]\n  enabled = true\n  url = "{self.server.url}/v2/alerts"\n'
                        f'  api-key = "{self.make_key("db")}"\n  recovery_action = "close"\n')
        self.cluster.members.append(sender.start())
        script = """stream|from().measurement('disk')|alert().id('disk?>').message('Disk').warn(lambda: "used" > 80).crit(lambda: "used" > 90).opsGenie2()"""
        sender.post('/tasks', {'id': 'disk', 'status': 'enabled', 'dbrps': [{'db': 'machine', 'rp': 'autogen'}], 'script': script})
        wait_for('the task runs', lambda: 'disk' in sender.running())
        expected = []
        for used, level in (85, 'WARNING'), (95, 'CRITICAL'), (10, 'OK'):
            sender.write(f'disk used={used}')
            expected.append((level, 'Disk'))
            self.expect(self.topic, *expected)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + [a for a in sys.argv[1:] if not pathlib.Path(a).is_dir()], verbosity=2)
