#!/usr/bin/env python3
"""What the console says during an outage: counts, names, runbooks and silent hosts. Also the mistakes in its forms.

usage: test_console_outage.py DEBUG_BUILD [RELEASE_BUILD] [unittest arguments]
"""
import datetime
import pathlib
import sys
import time
import unittest
import urllib.parse

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import wait_for  # noqa: E402
from test_first_rule import Page  # noqa: E402

MEMORY = '''dbrp "telegraf"."autogen"
stream|from().measurement('mem').groupBy('host', 'dc')
    |alert().id('mem:{{ .Tags.host }}').warn(lambda: "used" > 80).crit(lambda: "used" > 90).stateChangesOnly().topic('ops')
'''
SILENT = '''dbrp "telegraf"."autogen"
stream|from().measurement('mem').groupBy('host')|deadman(0.0, 1s).stateChangesOnly().topic('ops')
'''


class Outage(Page):
    def start_task(self, name, script):
        self.member.post('/tasks', {'id': name, 'status': 'enabled', 'script': script})
        wait_for('the task runs', self.member.running)

    def read_texts(self, selector):
        return self.b.eval(f'[...document.querySelectorAll("{selector}")].map((e) => e.textContent)')

    def wait_for_error(self, field, text):
        self.b.until(f'document.querySelector("[name={field}][aria-invalid]:focus + * [role=alert]")?.innerText.includes("{text}")', 10)

    def test_counts_and_levels_agree_on_all_screens(self):
        self.start_task('mem', MEMORY)
        self.member.write(''.join(f'mem,dc=ams,host=h{i} used={99 if i else 85}\n' for i in range(7)), db='telegraf')
        wait_for('one incident', lambda: [i['open'] for i in self.member.get('/alerts/incidents')['incidents']] == [7])
        self.member.post('/alerts/take', {'by': 'ann', 'alerts': [{'topic': 'ops', 'id': f'mem:h{i}'} for i in range(1, 7)]})
        self.assertIn('6 critical alerts, acknowledged', self.member.request('GET', '/', headers={'Accept': 'text/html'})[1])
        self.open('/', '6 critical alerts, acknowledged', 'Critical incident for', '6 of 7 acknowledged by ann', '7 open alerts')
        self.b.until('document.querySelector(".navbar nav a").textContent == "Alerts6" && document.querySelector("article .row")', 10)
        self.assertEqual(self.read_texts('.row.selected.is-CRITICAL .message'), ['Incident 6 of 7 acknowledged'])
        self.assertEqual(self.read_texts('.filters button'), ['6 Critical', '1 Warning', '0 Info'])
        self.assertEqual(sorted(self.read_texts('article .row .message')), ['used is 85'] + ['used is 99'] * 6)
        self.open('/timeline', '1 open incident', 'ann (6 of 7)')
        self.member.post('/alerts/silences', {'tags': {'dc': 'ams'}, 'duration': '1h'})
        self.open('/silences', '1 silence matches 7 open alerts', '6 of them as acknowledged')

    def test_an_incident_of_two_teams_is_described_truly_under_a_filter(self):
        for team, person, after in ('web', 'ann', '30m'), ('db', 'ben', '10m'):
            self.member.post('/oncall/people', {'id': person, 'contacts': [{'kind': 'post', 'options': {'url': self.sink.url}}]})
            self.member.post('/oncall/schedules', {'id': team, 'rotations': [{'people': [person]}],
                                                   'steps': [{'notify': 'on-call'}, {'notify': 'everybody', 'after': after}]})
            self.member.post('/alerts/topics/ops/handlers',
                             {'id': team, 'kind': 'oncall', 'match': f'"team" == \'{team}\'', 'options': {'schedule': team}})
        self.start_task('mem', MEMORY.replace("'dc'", "'dc', 'team'"))
        self.member.write(''.join(f'mem,dc=ams,host=h{i},team={"web" if i < 8 else "db"} used=99\n' for i in range(12)), db='telegraf')
        wait_for('one row has both schedules', lambda: [sorted(e['schedule'] for e in row.get('escalation', []))
                                                        for row in self.member.get('/alerts/events?fold=incident')['events']] == [['db', 'web']])
        self.open('/?filter=team%3Dweb', 'step 2 of db')
        self.assertEqual(self.read_texts('.row.selected .message'), ['Incident 8 alerts, 4 more open'])
        self.assertEqual(self.read_texts('.escalation .muted'), ['step 2 of db', 'step 2 of web'])
        self.member.write('mem,dc=ams,host=h11,team=db used=1', db='telegraf')
        self.b.sees('8 alerts, 3 more open, 1 ended')

    def test_prometheus_alerts_have_names_runbooks_and_plain_descriptions(self):
        text = '{job="a"}: Pod <none> has online=0. <a href="https://other.example/">graph</a>'
        self.member.request('POST', '/api/v2/alerts', [{
            'labels': {'alertname': 'Slow', 'env': 'prod', 'job': 'api', 'instance': instance}, 'endsAt': '2100-01-01T00:00:00Z',
            'annotations': {'summary': 'It is slow', 'description': text, 'runbook_url': 'https://wiki.example/slow'},
        } for instance in ('api-1', 'api-2')])
        wait_for('both are open', lambda: self.member.get('/alerts/events')['total'] == 2)
        self.assertEqual(sorted(i['name'] for i in self.member.get('/alerts/incidents')['incidents']), ['api-1: Slow', 'api-2: Slow'])
        self.open('/', '2 critical alerts', 'Slow on api-', '{job="a"}: Pod <none> has online=0. <a href="')
        self.assertEqual(sorted(self.read_texts('.row .item-name bdi')), ['Slow', 'Slow', 'api-1', 'api-2'])
        self.assertEqual(self.read_texts("a[href='https://wiki.example/slow']"), ['Runbook'])
        self.assertEqual(self.read_texts("a[href='https://other.example/']"), ['other.example/'])

    def test_the_wider_silence_and_the_related_alerts_are_those_of_the_subject_or_none(self):
        self.member.request('POST', '/api/v2/alerts', [{'labels': {'alertname': name, 'cluster': 'prod', **labels}} for name, labels in (
            ('Skew', {'instance': 'web-3:9100'}), ('Full', {'instance': 'web-3:9100', 'device': 'vda'}), ('Lag', {'queue': 'orders'}))])
        ids = wait_for('all are open', lambda: len(rows := self.member.get('/alerts/events')['events']) == 3 and {a['task']: a['id'] for a in rows})
        incident, = [i['id'] for i in self.member.get('/alerts/incidents')['incidents'] if i['open'] == 2]
        self.open(f'/?fold={incident}', 'What happened')
        self.b.until(r'/Critical: (Skew|Full) on web-3:9100/.test(document.body.innerText)', 10)
        for rule, name, wider in ('Skew', 'Skew on web-3:9100', ['all with instance=web-3:9100']), ('Lag', 'Lag (prod, orders)', []):
            self.open('/alerts/alertmanager/' + urllib.parse.quote(ids[rule]), name, 'Comes from', *['Also open on web-3:9100'] * len(wider))
            self.assertEqual('Also open' in self.b.text(), bool(wider))
            self.click('Silence…')
            self.b.sees('1 open alert would be silenced')
            self.assertEqual(self.read_texts('.choices[class~=group] button')[:1 + len(wider)], [f'only {name}', *wider])
            self.assertNotIn('cluster=prod', self.read_texts('.form-row')[0])

    def test_retiring_selects_a_polled_device_and_not_all_that_its_host_polls(self):
        self.start_task('probe', 'dbrp "telegraf"."autogen"\n'
                                 "stream|from().groupBy(*)|alert().id('{{ .Name }}').crit(lambda: TRUE).topic('ops')")
        self.member.write('shop,host=poller,url=shop v=1\nblog,host=poller,url=blog v=1\ndisk,host=db1,path=var v=1', db='telegraf')
        wait_for('all are open', lambda: len(self.member.get('/alerts/events')['events']) == 3)
        self.open('/')
        self.b.eval('localStorage.setItem("name", "ann")')
        for alert, button in ('shop', 'Retire shop, poller'), ('disk', 'Retire db1'):
            self.open(f'/alerts/ops/{alert}', 'Retire…')
            self.click('Retire…')
            self.b.sees('This retires 1 series')
            self.assertEqual(self.read_texts('dialog .primary'), [button])

    def test_the_form_for_missing_data_groups_by_the_subject_or_asks_for_a_tag(self):
        self.member.write('cpu,instance=a:9100,job=node v=1\nqueue,broker=b1,site=ams v=1', db='telegraf')
        wait_for('the data are known', lambda: self.member.get('/input/schema?measurement=queue')['databases'])
        self.open('/new', 'No data')
        self.click('No data')
        self.b.until('document.querySelector("[name=by-instance]")?.checked', 10)
        self.assertNotIn('Which tag', self.b.text())
        self.choose('measurement', 'queue')
        self.b.sees('Which tag names the things to watch?')
        self.shown('which-tag')
        self.click('Watch each broker')
        self.b.until('document.querySelector("[name=by-broker]").checked && !document.body.innerText.includes("Which tag")', 10)

    def test_a_silent_host_has_the_time_of_its_last_data(self):
        self.start_task('silent', SILENT)
        before = int(time.time())
        self.member.write('mem,host=a used=1', db='telegraf')
        [alert] = wait_for('the host is silent', lambda: self.member.get('/alerts/events?filter=host=a')['events'])
        self.open('/?filter=host=a', 'silent (host=a)', 'no data for 1s', 'Last data at')
        why = self.member.get('/explain/silent?event=' + alert['id'].replace(' ', '%20'))['why']
        last, opened = (datetime.datetime.fromisoformat(t).timestamp() for t in (why['last-data'], alert['open-since']))
        self.assertTrue(before - 1 <= last <= opened + 1, (before, last, opened))

    def test_findings_name_their_field_and_log_entries_their_kind(self):
        post = {'kind': 'post', 'options': {'url': self.sink.url}}
        rotations = [{'people': ['ann']}, {'people': ['ann'], 'from': 'soon'}]
        findings = self.member.post('/definitions/check', {
            'handlers': {'ops/a': {'topic': 'ops', 'id': 'a', 'kind': 'post', 'options': {'url': self.sink.url, 'format': 'xml'}}},
            'people': {'ann': {'id': 'ann', 'contacts': [post, {**post, 'match': 'team db'}]}},
            'schedules': {'db': {'id': 'db', 'rotations': rotations}}})['findings']
        errors = [f for f in findings if f['severity'] == 'error']
        self.assertEqual([f.get('field') for f in errors], ['/options/format', '/contacts/1/match', '/rotations/1/from'])
        self.assertEqual(errors[2]['reason'], 'must be a day like "2027-01-04"')
        self.assertEqual(errors[2]['message'], 'schedule: rotation 2: "from": must be a day like "2027-01-04"')
        wait_for('the start is an event', lambda: 'started' in [e.get('kind') for e in self.member.get('/cluster/log')['entries']])

    def test_the_mail_form_shows_the_sender_and_the_login(self):
        self.open('/deliveries?new=ops', 'Webhook URL')
        self.click('Email')
        self.b.sees('Recipients', 'Sender address', 'Mail server', 'User name', 'Password')
        self.assertNotIn('oauth', self.b.text().lower())

    def test_a_form_takes_a_filter_and_shows_mistakes_at_their_fields(self):
        self.open('/deliveries?new=ops', 'Webhook URL')
        self.assertEqual(self.read_texts('.tiles button'), ['Slack', 'Email', 'PagerDuty', 'Microsoft Teams', 'On-call schedule', 'Webhook'])
        self.fill('url', self.sink.url)
        self.fill('match', 'team db\n')
        self.wait_for_error('match', 'not a valid condition')
        self.fill('match', 'team=db path=/var/* level=critical')
        self.fill('hours', '00:00-24:00')
        self.fill('zone', 'Berlin\n')
        self.wait_for_error('zone', 'Unknown time zone')
        self.fill('zone', 'Europe/Berlin\n')
        self.b.sees('webhook is saved')
        for path, is_notified in ('/var/log', True), ('/home', False):
            route = self.member.get(f'/alerts/route/ops?label=team=db&label=path={path}&label=level=critical')
            self.assertEqual([r['notified'] for r in route['receivers']], [is_notified])


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + [a for a in sys.argv[1:] if not pathlib.Path(a).is_dir()], verbosity=2)
