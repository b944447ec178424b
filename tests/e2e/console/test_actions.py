#!/usr/bin/env python3
"""An action does what the screen says: it keeps to its filter, selects what the list selects, and is made whole or not at all.

usage: test_actions.py DEBUG_BUILD [RELEASE_BUILD] [unittest arguments]
"""
import datetime
import json
import pathlib
import sys
import unittest
import urllib.parse

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from cluster import Cluster, Sink, wait_equal, wait_for  # noqa: E402
from test_first_rule import BUILD, Page  # noqa: E402

MEMORY = """dbrp "telegraf"."autogen"
stream|from().measurement('mem').groupBy('host', 'dc', 'team')
    |alert().id('mem:{{ .Tags.host }}/used').crit(lambda: "used" > 90).stateChangesOnly().topic('ops')
"""
DB, WEB = [f'db-{i}' for i in range(6)], [f'web-{i}' for i in range(6)]


class Hosts:
    """One rule for the hosts of the teams db and web."""

    def fail_hosts(self, *hosts):
        self.member.write(''.join(f'mem,dc=ams,host={host},team={host.split("-")[0]} used=99\n' for host in hosts), db='telegraf')
        wait_for('they are open', lambda: set(hosts) <= set(self.list_hosts('free,taken,silenced')))

    def list_hosts(self, state):
        return sorted(alert['tags']['host'] for alert in self.member.get(f'/alerts/events?state={state}')['events'])

    def list_inheritable(self):
        """Returns the hosts from whose acknowledgements a later alert could inherit."""
        entries = [entry for silence in self.member.get('/alerts/silences')['silences'] for entry in silence['alerts']]
        return sorted(entry['event'][4:-5] for entry in entries if entry.get('incident') or entry.get('incident-filter'))

    def begin_incident(self):
        """Returns the ID of an incident that has both teams, each of which has a schedule."""
        for team, person in ('web', 'ben'), ('db', 'ann'):
            self.member.post('/oncall/people', {'id': person, 'contacts': [{'kind': 'post', 'options': {'url': self.sink.url}}]})
            self.member.post('/oncall/schedules', {'id': team, 'rotations': [{'people': [person]}]})
            self.member.post('/alerts/topics/ops/handlers', {'id': team, 'kind': 'oncall', 'match': f'team={team}', 'options': {'schedule': team}})
        self.member.post('/tasks', {'id': 'mem', 'status': 'enabled', 'script': MEMORY})
        self.fail_hosts(*DB, *WEB)
        return wait_for('one incident', lambda: [i['id'] for i in self.member.get('/alerts/incidents')['incidents'] if i['open'] == 12])[0]


class Scope(Hosts, Page):
    def test_acknowledging_under_a_filter_leaves_the_other_team_alone(self):
        incident = self.begin_incident()
        self.open(f'/?filter=team%3Ddb&fold={incident}', '6 of 12 alerts are open and match the filter team=db. The buttons act only on those.')
        self.b.eval('localStorage.setItem("name", "ann")')
        self.shown('incident-under-a-filter')
        self.click('[aria-label="One alert"] .row a')
        self.b.until('location.pathname.startsWith("/alerts/")', 10)
        self.click('.incident-name')
        self.click('Acknowledge 6 alerts')
        wait_equal('the acknowledged hosts', lambda: self.list_hosts('taken'), DB)
        # A note without the filter does not widen the acknowledgement, and an alert that has inherited it does not either.
        self.member.post('/alerts/take', {'incident': incident, 'taken-by': 'ann', 'by': 'ann', 'note': 'a power cut'})
        self.fail_hosts('web-8')
        self.fail_hosts('db-8')
        wait_equal('the acknowledged hosts', lambda: self.list_hosts('taken'), [*DB, 'db-8'])
        entries = [entry for silence in self.member.get('/alerts/silences')['silences'] for entry in silence['alerts']]
        self.assertEqual([(entry.get('incident'), entry['incident-filter']) for entry in entries], [(None, 'team=db')] * 7)

    def test_undo_also_removes_what_was_inherited(self):
        incident = self.begin_incident()
        self.member.post('/alerts/take', {'alerts': [{'topic': 'ops', 'id': 'mem:db-0/used'}], 'by': 'ann'})
        self.open(f'/?fold={incident}', 'Acknowledge 11 alerts')
        self.b.eval('localStorage.setItem("name", "ann")')
        self.b.eval('{ const real = setTimeout; window.setTimeout = (run, ms) => ms == 10000 ? 0 : real(run, ms) }')  # The message stays.
        self.click('Acknowledge 11 alerts')
        self.b.sees('Later alerts of the same rule and incident are included.')
        self.fail_hosts('web-8')
        wait_equal('the acknowledged hosts', lambda: self.list_hosts('taken'), [*DB, *WEB, 'web-8'])
        self.click('Undo')
        self.b.sees('The change is undone')
        self.assertEqual((self.list_hosts('taken'), self.list_inheritable()), (['db-0'], []))

    def test_the_silence_of_an_incident_names_the_alerts_on_the_screen(self):
        incident = self.begin_incident()
        self.open(f'/?filter=team%3Ddb&fold={incident}', 'Acknowledge 6 alerts', 'db-5')
        self.b.eval('localStorage.setItem("name", "ann")')
        self.b.until('document.querySelectorAll("article .row").length == 6', 10)
        self.click('Silence…')
        self.b.sees('6 open alerts would be silenced', 'This mutes these 6 alerts, from now until')
        self.shown('silence-of-an-incident')
        self.b.press('Control+Enter')
        wait_equal('the silenced hosts', lambda: self.list_hosts('silenced'), DB)
        self.assertEqual({alert['topic'] for alert in self.member.get('/alerts/silences')['silences'][0]['alerts']}, {'ops'})

    def test_the_words_of_the_list_silence_the_same_alerts(self):
        self.begin_incident()
        self.open('/')
        self.b.eval('localStorage.setItem("name", "ann")')
        for text, hosts in (('team=db host=db-1', ['db-1']), ('host=DB-2,level=critical', ['db-2']), ('event=mem:web*', WEB),
                            ('{team="db", host=~".*[34]"}', ['db-3', 'db-4'])):
            self.open('/?filter=' + urllib.parse.quote(text), f'{len(hosts)} critical alert')
            self.b.press('/')
            self.b.type(text)
            self.b.until(f'[...document.querySelectorAll(".search-result")].some((e) => /^Silence.*…{len(hosts)} open/.test(e.textContent))', 10)
            self.open('/silences/new', 'Choose the alerts')
            self.b.fill('#where', text)
            self.b.press('Control+Enter')
            wait_equal(text, lambda: self.list_hosts('silenced'), hosts)
            self.click('Undo')
            wait_equal('the silenced hosts', lambda: self.list_hosts('silenced'), [])

    def test_a_period_is_stated_or_refused(self):
        day = datetime.date.today() + datetime.timedelta(days=20)
        for period, text in (('///garbage/2027', 'Choose valid dates'), (f'///{day}T04:00/{day}T02:00', 'must be after its beginning'),
                             ('////2020-01-01T04:00', 'in the past'), (f'thu/02:00///{day}T04:00', 'need both'),
                             ('/02:00/04:00//', 'each day 02:00 to 04:00, until it is ended.'), (f'///{day}T02:00/{day}T04:00', ' 02:00, until ')):
            self.open(f'/silences/new?filter=host%3Da&for={period}', text)
            self.assertEqual(self.b.eval('document.querySelector(".action-bar .primary").disabled'), 'until' not in text)
        self.shown('planned-silence')

    def test_why_takes_the_name_of_a_host(self):
        self.member.post('/tasks', {'id': 'mem', 'status': 'enabled', 'script': MEMORY})
        self.fail_hosts('web-20', 'web-2')
        self.open('/rules/mem?why=web-3', 'No alert ID was found for web-3')
        self.shown('unknown-host')
        self.b.fill('[aria-label=Alert]', 'web-2')
        self.b.press('Tab')
        self.b.until('new URLSearchParams(location.search).get("why") == "mem:web-2/used"', 10)
        self.b.sees('used was 99')

    def test_an_incident_beyond_the_first_rows_has_its_buttons(self):
        incident = self.begin_incident()
        self.member.request('POST', '/api/v2/alerts', [{'labels': {'alertname': f'Other{i}', 'severity': 'critical'}} for i in range(110)])
        wait_for('the first rows lack it', lambda: all(row['count'] == 1 for row in self.member.get('/alerts/events?fold=incident&limit=100')['events']))
        self.open(f'/?fold={incident}', 'Acknowledge 12 alerts')

    def test_enter_opens_the_result_of_the_typed_text(self):
        self.begin_incident()
        self.open('/', '12 critical alerts')
        self.b.press('/')
        self.b.type('db-1')
        self.b.sees('Silence host=db-1')
        self.b.fill('[aria-label="Find anything"]', 'web-3')
        self.b.press('Enter')
        self.b.until('decodeURIComponent(location.pathname) == "/alerts/ops/mem:web-3/used"', 10)


class Rules(Page):
    SCRIPT = MEMORY.replace('stream', '// Limit\nvar limit = 90.0\nstream').replace('> 90', '> limit')

    def setUp(self):
        super().setUp()
        self.member.post('/tasks', {'id': 'mem', 'status': 'enabled', 'script': self.SCRIPT})
        self.open('/rules/mem/edit', 'Limit')
        self.b.eval('localStorage.setItem("name", "ann")')
        self.click('[aria-label="Limit: more"]')
        self.b.sees('saved: 90')
        self.b.press('Control+s')
        self.b.sees('What changes')
        self.theirs = self.SCRIPT.replace('90', '70')

    def test_a_save_leaves_a_rule_that_was_made_again(self):
        self.member.request('DELETE', '/kapacitor/v1/tasks/mem')
        self.member.post('/tasks', {'id': 'mem', 'status': 'enabled', 'script': self.theirs, 'by': 'ben'})
        self.b.submit('[name=reason]')
        self.b.sees('ben saved another version')
        self.assertEqual(self.member.get('/tasks/mem?script-format=raw')['script'], self.theirs)


class Server(Hosts, unittest.TestCase):
    def setUp(self):
        self.member = self.enterContext(Cluster(BUILD, ('serverA',))).start().members[0]

    def expect_refusal(self, method, path, body, status, text):
        found, response = self.member.request(method, f'/kapacitor/v1{path}', body)
        self.assertEqual(found, status, response)
        self.assertIn(text, json.loads(response)['error'])

    def expect_running(self, host):
        task = self.member.get('/tasks/mem?script-format=raw')
        self.assertEqual((task['script'], task['executing'], task['error']), (MEMORY, True, ''))
        self.fail_hosts(host)

    def test_a_script_that_cannot_start_never_replaces_one_that_runs(self):
        broken = MEMORY.replace('"used"', "'used'")
        self.member.post('/tasks', {'id': 'mem', 'script': broken})
        self.member.request('PATCH', '/kapacitor/v1/tasks/mem', {'script': MEMORY, 'status': 'enabled'})
        changes = ({'script': broken, 'reload': True}, {'script': broken}, {'script': MEMORY.replace('host }}', 'host }'), 'reload': True},
                   {'script': MEMORY.replace('|alert', "|window().period(0m)|mean('used').as('used')|alert"), 'reload': True},
                   {'restore-version': 1, 'reload': True})
        for i, change in enumerate(changes):
            self.expect_refusal('PATCH', '/tasks/mem', change, 400, 'the task keeps running as it was')
            self.expect_running(f'db-{i}')
            self.assertEqual(len(self.member.get('/tasks/mem/versions')['versions']), 2)

    def test_a_script_that_fails_only_in_its_real_start_is_taken_back(self):
        self.member.post('/tasks', {'id': 'mem', 'status': 'enabled', 'script': MEMORY})
        self.expect_refusal('PATCH', '/tasks/mem', {'script': MEMORY + "|httpPost().endpoint('missing')", 'reload': True}, 400, 'does not exist')
        self.expect_running('db-1')

    def test_a_template_that_its_tasks_cannot_run_is_not_stored(self):
        self.member.post('/templates', {'id': 'limit', 'script': MEMORY})
        self.member.post('/tasks', {'id': 'mem', 'status': 'enabled', 'template-id': 'limit'})
        for i, script in enumerate((MEMORY.replace('"used"', "'used'"), MEMORY + "|httpPost().endpoint('missing')")):
            self.expect_refusal('PATCH', '/templates/limit', {'script': script}, 500, 'associated task mem')
            self.assertEqual(self.member.get('/templates/limit?script-format=raw')['script'], MEMORY)
            self.expect_running(f'db-{i}')

    def test_giving_up_alerts_ends_the_acknowledgements_that_would_cover_the_next(self):
        self.sink = Sink()
        self.addCleanup(self.sink.close)
        incident = self.begin_incident()
        for scope, inheritable in ('team=db', DB), ('', []):
            self.member.post('/alerts/take', {'incident': incident, 'filter': scope, 'by': 'ann'})
            self.member.post('/alerts/take', {'incident': incident, 'filter': 'team=web', 'by': 'ben'})
            self.member.post('/alerts/release', {'incident': incident, 'filter': 'team=web', 'taken-by': 'ben'})
            self.assertEqual((self.list_hosts('taken'), self.list_inheritable()), (DB, inheritable))
        steps = [{'notify': 'on-call'}, {'notify': 'ann', 'after': '3s'}]
        self.member.post('/oncall/schedules', {'id': 'web', 'rotations': [{'people': ['ben']}], 'steps': steps})
        self.fail_hosts('web-8')
        wait_for('its next person is paged', lambda: any(
            step['step'] == 2 for step in self.member.get('/alerts/events?filter=host=web-8')['events'][0].get('escalation', [])))
        self.assertEqual(self.list_hosts('taken'), DB)

    def test_an_impossible_period_is_refused(self):
        for period, text in (({'expires': '2020-01-01T00:00:00Z'}, 'in the past'),
                             ({'starts': '2200-01-02T00:00:00Z', 'expires': '2200-01-01T00:00:00Z'}, 'not after its start'),
                             ({'starts': '2200-01-01T05:00:00Z', 'duration': '2h', 'windows': [{'from': '02:00', 'to': '04:00'}]}, 'none of its days')):
            self.expect_refusal('POST', '/alerts/silences', {'topic': 'ops', **period}, 400, text)
        self.member.post('/alerts/silences', {'topic': 'ops', 'starts': '2200-01-01T03:59:30Z', 'duration': '2h', 'windows': [{'from': '02:00', 'to': '04:00'}]})

    def test_the_server_looks_up_a_name_and_the_row_of_an_incident(self):
        self.member.post('/tasks', {'id': 'mem', 'status': 'enabled', 'script': MEMORY})
        self.fail_hosts(*DB, *WEB)
        [alert] = self.member.get('/alerts/events?filter=host=db-1')['events']
        for name in alert['id'], f'ops/{alert["id"]}', alert['identity']['name']:
            self.assertEqual([found['id'] for found in self.member.get(f'/alerts/events?name={urllib.parse.quote(name)}')['events']], [alert['id']])
        [incident] = wait_for('one incident', lambda: [i['id'] for i in self.member.get('/alerts/incidents')['incidents'] if i['open'] == 12])
        self.assertEqual([row['count'] for row in self.member.get(f'/alerts/events?fold=incident&incident={incident}&filter=team=db')['events']], [6])

    def test_an_id_is_found_once_and_hides_equal_names(self):
        def list_called(name):
            return sorted((found['topic'], found['id']) for found in self.member.get(f'/alerts/events?name={name}')['events'])

        def post(**labels):
            self.assertEqual(self.member.request('POST', '/api/v2/alerts', [{'labels': {'alertname': 'Down', **labels}}])[0], 200)

        self.member.post('/alerts/topics/a/handlers', {'id': 'h', 'kind': 'publish', 'options': {'topics': ['copies']}})
        post(topic='a', severity='warning')
        self.assertEqual(list_called('Down'), [('a', 'Down{severity="warning"}')])
        post(topic='a')
        wait_for('the published copy', lambda: self.member.request('GET', '/kapacitor/v1/alerts/topics/copies/events/Down')[0] == 200)
        self.assertEqual(list_called('Down'), [('a', 'Down')])


del Page

if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
