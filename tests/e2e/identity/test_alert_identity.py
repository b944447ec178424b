"""The origin, rule, subject and name of an alert, as inhibitions, silences, lists, incidents, calls and commands use them."""
import gzip
import json
import pathlib
import re
import shutil
import sys
import unittest
from typing import NamedTuple

from cluster import Cluster, Sink, wait_equal, wait_for, wait_settled
from prometheus_site import MockStore
from twilio_service import Twilio

BUILD = pathlib.Path(sys.argv[1]).resolve()
VECTORS = pathlib.Path(__file__).resolve().parents[2] / 'vectors/silences-0.6.0'
ALL_OPEN = 'unacknowledged,acknowledged,silenced'
FOR_EVER = '2100-01-01T00:00:00Z'


class Site:
    """One server. The topic `alertmanager` has a chat, and calls Ann for critical alerts."""

    def __init__(self, test, config='', vectors=None):
        self.chat, self.twilio, self.series = Sink(), Twilio(), {}
        store = MockStore(lambda query, _: self.series.get(query, []))
        for endpoint in self.chat, self.twilio, store:
            test.addCleanup(endpoint.close)
        config += f'{self.twilio.config}call-interval = "0s"\n[[prometheus]]\nurls = ["{store.url}"]\nquery-offset = "0s"\n'
        self.server, = test.enterContext(Cluster(BUILD, ('server',), config)).members
        self.server.config.write_text(self.server.config.read_text().replace('[http]\n', f'[http]\nconsole-url = "{self.server.url}"\n'))
        if vectors:
            data = shutil.copytree(vectors, self.server.folder / 'data')
            (data / 'catalog.db').write_bytes(gzip.decompress((data / 'catalog.db.gz').read_bytes()))
        self.server.start()
        wait_for('the server is ready', lambda: self.server.request('GET', '/ready')[0] == 200)
        self.server.post('/alerts/topics/alertmanager/handlers', {'id': 'chat', 'kind': 'post', 'options': {'url': self.chat.url}})

    def add_phone(self):
        contacts = [{'kind': 'twilio', 'options': {'to': '+12025550111', 'call': True}}]
        self.server.post('/oncall/people', {'id': 'ann', 'contacts': contacts})
        self.server.post('/oncall/schedules', {'id': 'db', 'rotations': [{'people': ['ann']}]})
        self.server.post('/alerts/topics/alertmanager/handlers',
                         {'id': 'page', 'kind': 'oncall', 'match': 'level() == CRITICAL', 'options': {'schedule': 'db'}})

    def send(self, method, path, body):
        status, text = self.server.request(method, path, body)
        assert status // 100 == 2, (path, status, text)

    def inhibit(self, name, source, target, *equal):
        self.send('PUT', f'/kapacitor/v1/alerts/inhibitions/{name}', {'source': [source], 'target': [target], 'equal': equal})

    def run(self, *args):
        return self.server.client('kapacitor', *args)[1]

    def list_alerts(self, *terms, state=ALL_OPEN):
        return json.loads(self.run('alert', 'list', '-json', '-state', state, *terms))

    def list_names(self, *terms, state=ALL_OPEN):
        return sorted(alert['identity']['name'] for alert in self.list_alerts(*terms, state=state))

    def post(self, alertname, **labels):
        self.send('POST', '/api/v2/alerts', [{'labels': {'alertname': alertname, **labels}, 'endsAt': FOR_EVER}])

    def create(self, alias, message, priority='P3', **details):
        self.send('POST', '/v2/alerts', {'alias': alias, 'message': message, 'priority': priority, 'details': details})

    # Each of the following methods opens an alert of one source, about `what` on `host`.

    def open_by_task(self, what, host, level):
        self.server.define(what, f"stream|from().measurement('{what}').groupBy('host')|alert().id('{what}:{{{{ .Tags.host }}}}')"
                                 f".{level[:4]}(lambda: TRUE).topic('alertmanager')")
        wait_for('the task runs', lambda: what in self.server.running())
        self.server.write(f'{what},host={host} used=97')

    def open_by_rule_file(self, what, host, level):
        self.series[what] = [{'instance': host, 'cluster': 'prod'}]
        file = self.server.folder / f'site/rules/{what}.yml'
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(f'groups:\n- name: {what}\n  interval: 1s\n  rules:\n  - {{alert: {what}, expr: {what}, labels: {{severity: {level}}}}}\n')
        self.run('apply', file.parents[1])

    def open_by_prometheus(self, what, host, level):
        self.post(what, severity=level, cluster='prod', instance='10.1.0.4:8080', job='kube-state-metrics', pod=host)

    def open_by_opsgenie(self, what, host, level):
        self.create(what, f'The {what} fails', 'P1' if level == 'critical' else 'P4', **{'host.name': host})

    def open_by_heartbeat(self, what, host, level):
        self.send('PUT', f'/kapacitor/v1/alerts/heartbeats/{what}',
                  {'interval': '1s', 'topic': 'alertmanager', 'level': level, 'labels': {'node': host}})

    def open_by_person(self, what, host, level):
        self.server.post('/alerts/raise', {'topic': 'alertmanager', 'message': f'The {what} fails', 'level': level, 'labels': {'host': host}})


class Source(NamedTuple):
    """What is expected of the critical alert about `backup` on `db1`."""
    opener: str
    origin: str
    rule: str | None
    subject_tag: str
    name: str
    incident: str
    spoken: str


SOURCES = [
    Source('task', 'task', 'backup', 'host', 'backup:db1', 'db1: backup', 'backup:db1'),
    Source('rule_file', 'rule-file', 'backup', 'instance', 'backup on db1', 'db1: backup.backup', 'backup (db1)'),
    Source('prometheus', 'prometheus', 'backup', 'pod', 'backup on db1', 'db1: backup', 'backup (db1)'),
    Source('opsgenie', 'opsgenie', None, 'host.name', *['The backup fails (db1)'] * 3),
    Source('heartbeat', 'heartbeat', None, 'node', *['The heartbeat backup is overdue (db1)'] * 3),
    Source('person', 'page', None, 'host', *['The backup fails (db1)'] * 3),
]


class Sources(unittest.TestCase):
    def test_an_alert_of_each_source_is_handled_apart_from_an_unrelated_one(self):
        for source in SOURCES:
            with self.subTest(source.origin):
                self.check_source(source)
            self.doCleanups()

    def check_source(self, source):
        site, name, tag = Site(self), source.name, source.subject_tag
        other = name.replace('backup', 'sitemap').replace('db1', 'web1')
        open_alert = getattr(site, f'open_by_{source.opener}')
        site.add_phone()
        site.inhibit('usual', 'severity=critical', 'severity=warning', 'namespace', 'alertname')
        open_alert('backup', 'db1', 'critical')
        wait_equal('the first alert', site.list_names, [name])
        open_alert('sitemap', 'web1', 'warning')
        wait_equal('the chat has both', lambda: {d.event['level'] for d in site.chat.all()}, {'CRITICAL', 'WARNING'})

        alert, = site.list_alerts('severity=critical')
        identity = {'origin': source.origin, 'subject': {'tag': tag, 'value': 'db1'}, 'name': name} | ({'rule': source.rule} if source.rule else {})
        self.assertEqual(alert['identity'], identity)
        self.assertEqual(site.list_names('severity!=critical'), [other])
        self.assertEqual(site.list_names(f'alertname={source.rule or alert["task"]}', 'level=critical'), [name])
        found = json.loads(site.server.request('GET', '/api/v2/alerts?filter=severity%3Dcritical')[1])
        self.assertEqual([a['labels'][tag] for a in found], ['db1'])
        self.assertIn(name, site.server.client_on_terminal('alert', 'list'))
        wait_for('the history', lambda: identity in [change['identity'] for change in site.server.get('/alerts/history')['changes']])
        wait_equal('the incidents', lambda: {i['name'] for i in site.server.get('/alerts/incidents')['incidents']},
                   {source.incident, source.incident.replace('backup', 'sitemap').replace('db1', 'web1')})

        call = wait_for('the call', lambda: site.twilio.sent)[0]
        self.assertIn(f'CRITICAL: {source.spoken}', call.text)
        self.assertNotIn('sitemap', call.text)
        wait_for('the delivery', lambda: (name, 'call to ann') in [
            (d.get('event-name'), d['handler-name']) for d in site.server.get('/alerts/deliveries?done=true')['deliveries']])
        wait_for('the explanation', lambda: 'sent' in site.server.client_on_terminal('alert', 'why', name).partition('call to ann')[2].split()[:2])
        incident, = [i['id'] for i in site.server.get('/alerts/incidents')['incidents'] if i['name'] == source.incident]
        wait_for('the incident', lambda: 'call to ann' in [s['handler-name'] for s in site.server.get(f'/alerts/incidents/{incident}')['sent']])
        call.press('1')
        wait_equal('the key acknowledges', lambda: site.list_names(state='acknowledged'), [name])
        site.run('alert', 'unack', name)
        wait_equal('it is withdrawn', lambda: site.list_names(state='acknowledged'), [])

        site.run('silence', 'add', '-id', 'work', 'severity=critical', '1h')
        wait_equal('the silence', lambda: site.list_names(state='silenced'), [name])
        self.assertIn('held back by silence work', site.run('alert', 'why', name))
        self.assertNotIn('held back', site.run('alert', 'why', other))
        site.run('silence', 'delete', 'work')
        wait_equal('the silence has ended', lambda: site.list_names(state='silenced'), [])

        site.inhibit('power', 'alertname=PowerCut', 'alertname!=PowerCut', tag)
        site.send('POST', '/v2/alerts', {'message': 'No power', 'priority': 'P5', 'details': {'alertname': 'PowerCut', tag: 'db1'}})
        wait_equal('the inhibition', lambda: [a['identity']['name'] for a in site.list_alerts() if a.get('inhibited')], [name])


class Names(unittest.TestCase):
    def test_alerts_with_one_message_differ_in_their_rows_and_fingerprints(self):
        site = Site(self)
        for n in range(40):
            site.create(f'{n:064x}', 'The disk is full', alertname='DiskFull', instance=f'web-{n}:9100')
        for alias in 'a', 'b':
            site.create(alias, f'Job {alias} has failed')
        wait_for('all are open', lambda: len(site.list_alerts()) == 42)
        rows = site.run('alert', 'list').splitlines()
        for n in range(40):
            row, = [row for row in rows if f'opsgenie:{n:064x}' in row]
            self.assertIn(f'The disk is full (web-{n}:9100)', row)
        self.assertEqual(len({a['fingerprint'] for a in json.loads(site.server.request('GET', '/api/v2/alerts')[1])}), 42)

    def test_a_name_that_two_alerts_have_needs_the_value_in_which_they_differ(self):
        site = Site(self)
        for path in '/', '/var':
            site.post('DiskFull', instance='db1', job='node', mountpoint=path)
        wait_for('both are open', lambda: len(site.list_alerts()) == 2)
        self.assertIn('DiskFull on db1 (/var)', site.server.client_on_terminal('alert', 'list'))
        code, text = site.server.client('kapacitor', 'alert', 'ack', '-by', 'ann', 'DiskFull on db1', check=False)
        self.assertEqual(code, 2)
        self.assertIn("'DiskFull on db1 (/var)'", text)
        site.run('alert', 'ack', '-by', 'ann', 'DiskFull on db1 (/var)')
        wait_equal('one is acknowledged', lambda: [a['tags']['mountpoint'] for a in site.list_alerts(state='acknowledged')], ['/var'])

    def test_a_listed_name_is_accepted_although_a_hidden_alert_has_the_same(self):
        site = Site(self)
        site.inhibit('usual', 'severity=critical', 'severity=warning', 'alertname')
        for level in 'critical', 'warning':
            site.post('DiskFull', instance='db1', severity=level)
        wait_equal('the warning is inhibited', lambda: site.list_names(state='silenced'), ['DiskFull on db1'])
        name, warning = 'DiskFull on db1 (critical)', 'DiskFull on db1 (warning)'
        self.assertRegex(site.server.client_on_terminal('alert', 'list'), rf'\nalertmanager {re.escape(name)} CRITICAL \S+Z *\r\n')
        site.run('alert', 'ack', '-by', 'ann', name)
        self.assertIn(f'until OK {name}', site.server.client_on_terminal('silence', 'list'))
        self.assertIn('until OK alertmanager/DiskFull{', site.run('silence', 'list'))
        self.assertIn('the CRITICAL alert "DiskFull on db1" inhibits it (inhibition usual)', site.server.client_on_terminal('alert', 'why', warning))
        self.assertIn('severity="critical"} inhibits it (inhibition usual)', site.run('alert', 'why', warning))
        for verb in 'why', 'unack':
            code, text = site.server.client('kapacitor', 'alert', verb, *name.split(), check=False)
            self.assertEqual((code, 'in quotes' in text), (2, True), text)

    def test_why_accepts_the_rule_of_a_single_alert_and_an_action_does_not(self):
        site = Site(self)
        for rule, instance in ('ShopErrors', 'web1'), ('DiskFull', 'db1'), ('DiskFull', 'db2'):
            site.post(rule, instance=instance)
        wait_equal('the alerts', lambda: len(site.list_names()), 3)
        self.assertEqual(site.run('alert', 'why', 'ShopErrors').splitlines()[0], site.run('alert', 'why', 'ShopErrors on web1').splitlines()[0])
        for words in ('why', 'DiskFull'), ('why', 'Shop'), ('end', 'ShopErrors'):
            self.assertEqual(site.server.client('kapacitor', 'alert', *words, check=False)[0], 2, words)

    def test_commands_accept_the_title_of_a_generated_id(self):
        site = Site(self)
        site.server.define('silent', "stream|from().groupBy('host')|deadman(0.0, 1s).topic('alertmanager')")
        wait_for('the task runs', site.server.running)
        site.server.write('cpu,host=web7 used=1')
        title = 'silent (host=web7)'
        wait_for('the alert', lambda: title in [a.get('title') for a in site.list_alerts()])
        site.run('alert', 'ack', '-by', 'ann', title)
        wait_equal('it is acknowledged', lambda: [a['title'] for a in site.list_alerts(state='acknowledged')], [title])

    def test_the_subject_tags_can_be_configured_and_an_alert_may_have_none(self):
        site = Site(self, '[alert]\nsubject-tags = ["queue", "host"]\n')
        site.post('Lag', host='broker', queue='orders')
        site.post('Skew', cluster='prod', instance='web-3:9100')
        wait_equal('the identities', lambda: {a['identity']['name']: a['identity'].get('subject') for a in site.list_alerts()},
                   {'Lag on orders': {'tag': 'queue', 'value': 'orders'}, 'Skew (prod, web-3:9100)': None})
        self.assertEqual(site.server.get('/input/schema')['subject-tags'], ['queue', 'host'])

    def test_a_call_begins_with_the_highest_priority_and_mentions_all_that_its_key_acknowledges(self):
        site = Site(self)
        site.add_phone()
        site.run('silence', 'add', '-id', 'gather', 'alertname=Opsgenie', '1h')
        for n in range(19):
            site.create(f'certificate{n}', f'Certificate {n} expires soon')
        site.create('payments', 'Payments are down', 'P1')
        wait_for('all are open', lambda: len(site.list_alerts(state='silenced')) == 20)
        site.run('silence', 'delete', 'gather')
        call = wait_for('the call', lambda: site.twilio.sent)[0]
        self.assertRegex(call.text, r'^This is Kapacitor\. 20 alerts\. CRITICAL: Payments are down\. .* And 8 more\. Among them: ')
        for n in range(19):
            self.assertEqual(call.text.count(f'Certificate {n} expires soon'), 1, call.text)


class Commands(unittest.TestCase):
    def test_end_takes_a_filter_but_never_mistakes_a_name_for_one(self):
        site = Site(self)
        for alias, team in ('a', 'db'), ('b', 'db'), ('c', 'web'):
            site.create(alias, f'Job {alias} fails', team=team)
        site.create('d', 'team=web')
        wait_for('all are open', lambda: len(site.list_alerts()) == 4)
        for words in ['Job'], ['team=nobody'], ['team=db', 'nonsense']:
            self.assertEqual(site.server.client('kapacitor', 'alert', 'end', *words, check=False)[0], 2, words)
        self.assertEqual(site.run('alert', 'end', 'team=db', 'job'), 'Ended 2 alerts.\n')
        site.run('alert', 'end', 'team=web')
        wait_equal('the others stay open', site.list_names, ['Job c fails'])

    def test_end_needs_a_specific_filter_and_mentions_what_it_leaves_open(self):
        site = Site(self)
        for alias, details in ('a', {'team': 'db'}), ('b', {'team': 'db'}), ('c', {}):
            site.create(alias, f'Job {alias} fails', **details)
        site.run('silence', 'add', 'event=opsgenie:b', '1h')
        wait_equal('the silence', lambda: site.list_names(state='silenced'), ['Job b fails'])
        for term in 'team!=shop', 'team=*', 'team=~.*':
            code, text = site.server.client('kapacitor', 'alert', 'end', term, check=False)
            self.assertEqual((code, 'all alerts that lack its tags' in text), (2, True), text)
        self.assertIn('leaves 1 silenced or inhibited alert open', site.run('alert', 'end', 'team=db'))
        site.run('alert', 'end', '-state', 'silenced', 'team=db')
        wait_equal('the other stays open', site.list_names, ['Job c fails'])

    def test_why_gives_the_level_of_a_lower_part(self):
        site = Site(self)
        site.server.post('/alerts/topics/db/handlers', {'id': 'chat', 'kind': 'post', 'options': {'url': site.chat.url}})
        site.create('queue', 'The queue is long', 'P4')
        site.send('POST', '/v2/alerts', {'alias': 'queue', 'message': 'The queue is dead', 'responders': [{'name': 'db'}]})
        wait_for('the explanation', lambda: 'in this topic the alert is only WARNING' in site.run('alert', 'why', 'opsgenie:queue'))

    def test_a_heartbeat_finds_a_team_whose_name_has_a_space(self):
        site = Site(self)
        site.server.post('/alerts/topics/platform_team/handlers', {'id': 'chat', 'kind': 'post', 'options': {'url': site.chat.url}})
        site.send('PUT', '/kapacitor/v1/alerts/heartbeats/sync', {'interval': '1s', 'topic': 'Platform Team '})
        wait_equal('the topic', lambda: [a['topic'] for a in site.list_alerts('heartbeat=sync')], ['platform_team'])

    def test_why_escapes_notes_authors_and_comments(self):
        site = Site(self)
        site.create('job', 'The job has failed')
        site.send('POST', '/v2/alerts/job/acknowledge', {'user': 'a\x07', 'note': 'retrying\x1b[2J\nOK since noon'})
        site.server.post('/alerts/silences', {'event': 'opsgenie:*', 'duration': '1h', 'author': 'b\r', 'comment': 'work\x1b[0m'})
        line = site.run('alert', 'why', 'opsgenie:job').splitlines()[0]
        self.assertIn(r'(retrying\x1b[2J\nOK since noon)', line)
        self.assertIn(r'(work\x1b[0m)', line)
        self.assertTrue(line.isprintable(), line)

    def test_severity_still_selects_a_tag_of_that_name(self):
        site = Site(self)
        site.server.define('syslog', "stream|from().groupBy('severity')|alert().id('{{ .Tags.severity }}').crit(lambda: TRUE).topic('t')")
        wait_for('the task runs', site.server.running)
        site.server.write('syslog,severity=err v=1\nsyslog,severity=crit v=1')
        wait_equal('both are critical', lambda: site.list_names('severity=critical'), ['crit', 'err'])
        self.assertEqual([site.list_names(term) for term in ('severity=err', 'severity!=err', 'tag.severity=critical')], [['err'], ['crit'], []])
        site.run('silence', 'add', 'severity=err', '1h')
        wait_equal('the silence', lambda: site.list_names(state='silenced'), ['err'])

    def test_a_silence_spares_the_severities_that_it_excludes_as_a_list_does(self):
        site = Site(self)
        site.server.define('syslog', "stream|from().groupBy('severity')|alert().id('{{ .Tags.severity }}').crit(lambda: TRUE).topic('t')")
        wait_for('the task runs', site.server.running)
        site.server.write('syslog,severity=err v=1\nsyslog,severity=warning v=1\nsyslog,severity=notice v=1')
        wait_equal('the alerts', site.list_names, ['err', 'notice', 'warning'])
        terms = 'task=syslog', 'severity!~err|warning'
        self.assertEqual(site.list_names(*terms), ['notice'])
        site.run('silence', 'add', *terms, '1h')
        wait_equal('the silence', lambda: site.list_names(state='silenced'), ['notice'])


class StoredDefinitions(unittest.TestCase):
    def test_silences_and_inhibitions_of_0_6_0_mute_no_more_than_they_did(self):
        site = Site(self, vectors=VECTORS)
        for what, host in ('disk', 'db1'), ('load', 'db2'):
            site.open_by_task(what, host, 'warning')
            site.post('Muted', host=host, severity='warning')
        # The inhibition compares the label `host`, which the first and the last of these lack, and not their subjects.
        site.post('Down', instance='db3', severity='critical')
        site.post('Down', host='db3', severity='warning')
        site.post('Down', instance='db4', severity='warning')
        wait_equal('the muted alerts', lambda: site.list_names(state='silenced'), ['Down on db4', 'Muted on db1', 'Muted on db2'])
        sent = {'disk:db1', 'load:db2', 'Down{instance="db3",severity="critical"}', 'Down{host="db3",severity="warning"}'}
        wait_for('the others are sent', lambda: sent <= {d.event['id'] for d in site.chat.all()})
        wait_settled([site.server])
        self.assertFalse([d for d in site.chat.all() if d.event['id'].startswith('Muted')])


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
