#!/usr/bin/env python3
"""From an empty server to a notification, in Chromium, without InfluxDB: forms, the curve, handlers, templates and schedules.

usage: test_first_rule.py DEBUG_BUILD [RELEASE_BUILD] [unittest arguments]
       SHOTS=FOLDER keeps a picture of each screen there, as on a desktop and on a phone
"""
import datetime
import json
import os
import pathlib
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, Member, Sink, soak_only, wait_for  # noqa: E402
from telegraf import Host  # noqa: E402
from test_console import CUT, TASK, chromium  # noqa: E402
from twilio_service import ACCOUNT, NUMBER, TOKEN, Twilio  # noqa: E402

BUILD = pathlib.Path((sys.argv[2:] or sys.argv[1:])[0]).resolve()
SHOTS = os.environ.get('SHOTS')
ZONE = datetime.timezone(datetime.timedelta(hours=9))  # Asia/Tokyo

# The times below the alerts of a backtest that run into the next one.
OVERLAPS = '''[...document.querySelectorAll(".time-axis time:has(+ time)")]
    .filter((t) => t.getBoundingClientRect().right > t.nextElementSibling.getBoundingClientRect().left).map((t) => t.innerText)'''

TEMPLATE = '''// What is watched
var measurement string
var crit lambda
var groups = ['host']
var floor float
var period = 1m
stream
    |from()
        .measurement(measurement)
        .groupBy(groups)
    |where(lambda: "used_percent" > floor)
    |alert()
        .crit(crit)
        .stateChangesOnly(period)
        .topic('ops')
'''


class Page(unittest.TestCase):
    """Each test has an empty server."""

    tests_per_part = 6  # each part starts a Chromium

    def setUp(self):
        cluster = Cluster(BUILD, ('serverA',), '[backtest]\n  low-priority = false\n[stats]\n  stats-interval = "1s"\n')
        self.addCleanup(cluster.__exit__, None, None, None)
        self.member, self.sink = cluster.start().members[0], Sink()
        self.addCleanup(self.sink.close)
        self.hosts = [Host('web-1'), Host('web-2')]
        self.b, self.clicks = chromium(), 0
        self.b.screen(1440, 900, False)

    def tearDown(self):
        self.assertEqual(self.b.complaints(), [])

    def collect(self, *times):
        self.member.write(''.join(h.collect(t) for t in times or [time.time()] for h in self.hosts), db='telegraf')

    def write_past(self):
        """Three hours, in which web-1 was at 85 % for 10 minutes, and web-2 at 97 %."""
        now = self.past_ends = time.time() // 60 * 60
        for first, last, loads in (180, 120, (30, 40)), (120, 110, (85, 40)), (110, 60, (30, 45)), (60, 50, (35, 97)), (50, 0, (30, 40)):
            for host, load in zip(self.hosts, loads):
                host.cores = [load - 2.0, load + 2.0]
            self.collect(*(now - 60 * age for age in range(first, last, -1)))
        wait_for('the data are known', lambda: self.member.get('/input/schema')['databases'])

    def open(self, path, *texts):
        self.b.open(self.member.url + path)
        self.b.until('document.querySelector("header.navbar")', 10)
        self.b.sees(*texts)

    def click(self, target):
        """A selector, or the beginning of the text of a button or link."""
        self.clicks += 1
        if target[0] in '.[':
            return self.b.click(target)
        self.b.until(f'''(() => {{
            document.querySelector("[data-target]")?.removeAttribute("data-target")
            const all = (document.querySelector("dialog[open]") ?? document).querySelectorAll("a, button:enabled, summary")
            const found = [...all].find((e) => e.checkVisibility() && e.innerText.startsWith({json.dumps(target)}))
            found?.setAttribute("data-target", "")
            return !!found
        }})()''', 10)
        return self.b.click('[data-target]')

    def fill(self, name, text):
        self.click(f'[name="{name}"]')
        self.b.press('Control+a')
        self.b.type(text)

    def choose(self, name, value):
        self.b.select(f'select[name="{name}"]', value)

    def shown(self, name, phone=True):
        """The screen is accessible and fits. It becomes that of a phone without a reload, so it keeps its state."""
        for device, width, height in (('desktop', 1440, 900), ('phone', 390, 844))[:1 + phone]:
            self.b.resize(width, height)
            self.b.until(f'!!document.querySelector(".tabs") === {json.dumps(device == "phone")} && !document.querySelector("[aria-busy=true]")', 20)
            self.assertEqual(self.b.axe(), [], name)
            self.assertEqual(self.b.eval(CUT), [], f'{name} is cut on a {device}')
            self.assertEqual(self.b.eval(OVERLAPS), [], f'{name} on a {device}')
            if SHOTS:
                pathlib.Path(SHOTS).mkdir(parents=True, exist_ok=True)
                self.b.shot(f'{SHOTS}/{name}-{device}.png')
        self.b.resize(1440, 900)
        self.b.until('!document.querySelector(".tabs")', 10)

    def save(self, name):
        self.click('Save')
        self.click('Save and enable')
        self.b.sees('Your name')
        self.b.type('ann\n')
        self.b.sees(f'{name} runs.')
        return self.member.get(f'/tasks/{name}?script-format=raw')


class FirstRule(Page):
    def test_from_an_empty_server_to_an_alert_at_a_webhook(self):
        wait_for('the statistics of the server, which are not the data of a user', lambda: self.member.get('/data')['measurements'])
        self.open('/', 'No data have arrived', 'outputs.influxdb', 'Watched\nnothing')
        self.shown('empty')
        self.write_past()
        self.b.sees('Data arrive')
        self.click('New rule')
        self.click('Above or below a limit')
        self.b.sees('Nobody would be notified', '2 alerts')
        self.click('New handler')
        self.fill('url', self.sink.url)
        self.shown('new-handler')
        self.click('Save and send a test message')
        self.b.sees('webhook is saved, and accepted a test message', '4 notifications')
        self.assertEqual([d.event['id'] for d in self.sink.all()], ['test'])
        self.assertNotIn('Nobody would be notified', self.b.text())
        self.shown('form')
        self.save('cpu_limit')
        self.click('cpu_limit')
        self.b.sees('Pipeline')
        self.assertEqual(self.b.eval('[...document.querySelectorAll("h1")].map((h) => h.innerText)'), ['cpu_limit'])
        self.assertLessEqual(self.clicks, 12)
        print(f'{self.clicks} clicks', end=' ', flush=True)

        self.hosts[0].cores, self.hosts[1].cores = [100.0, 10.0], [99.0, 98.0]
        self.collect()
        self.hosts[1].cores = [20.0, 20.0]
        self.collect(time.time() + 1)
        wait_for('the end of the alert', lambda: self.sink.all()[-1].event['level'] == 'OK')
        self.assertEqual([(d.event['id'], d.event['level']) for d in self.sink.all()[1:]], [('cpu_limit:web-2', 'CRITICAL'), ('cpu_limit:web-2', 'OK')])

    @soak_only
    def test_a_member_without_data_leads_to_one_that_has_them(self):
        other = Member(BUILD, self.member.folder.parent, 'serverB')
        self.addCleanup(other.stop)
        self.write_past()
        self.member.client('kapacitor-ctl', 'member', 'add', other.start().rpc_address)
        wait_for('it knows of the data', lambda: any('last-point' in m.get('figures', {}) for m in other.get('/cluster/figures')['members']))
        for path in '/', '/new?form=limit':
            self.b.open(other.url + path)
            self.b.sees('No data have arrived at this member, but at serverA')
        self.b.until('location.hash', 10)
        self.assertEqual(self.b.eval('document.querySelector(".banner a").href'), f'http://servera:{self.member.http}/new?form=limit')

    def type_range(self, *minutes_ago):
        """The order of keys in these fields depends on the locale, so their values are set."""
        for name, minutes in zip(('from', 'to'), minutes_ago):
            local = datetime.datetime.fromtimestamp(self.past_ends - 60 * minutes, ZONE)
            self.b.eval(f'''{{ const field = document.querySelector(".range [name={name}]")
                              field.value = "{local:%Y-%m-%dT%H:%M}"
                              field.dispatchEvent(new Event("input", {{ bubbles: true }})) }}''')
        self.click('.range button')

    @soak_only
    def test_filters_and_the_curve(self):
        self.b.devtools('Emulation.setTimezoneOverride', {'timezoneId': 'Asia/Tokyo'})
        self.addCleanup(self.b.devtools, 'Emulation.setTimezoneOverride', {'timezoneId': ''})
        self.write_past()
        self.open('/new?form=limit', '2 alerts', 'usage_user 30 to 97')
        self.click('[aria-label="Remove filter 1"]')
        self.b.sees('Several series share one alert: they differ in cpu')
        self.shown('several-series')
        self.click('Add a filter')
        self.b.sees('usage_user 30 to 97')
        self.b.until('!document.body.innerText.includes("Several series") && !document.querySelector("[aria-busy=true]")', 10)

        self.b.until('document.querySelector(".chart canvas")', 10)
        self.click('.alert-marks .colour-CRITICAL')
        self.b.sees('cpu_limit:web-2 is CRITICAL', 'usage_user 40 to 97')
        self.shown('backtest-alert')
        self.click('Backtest only this time')
        self.b.sees('1 alert in 70 min from')
        self.click('Other range')
        self.type_range(90, 150)
        self.b.sees('The range must begin in the past, and before its end', '1 alert in 70 min from')
        self.type_range(150, 90)
        self.b.sees('1 alert in 60 min from', 'usage_user 30 to 85', 'cpu_limit:web-1')
        self.assertEqual(self.b.eval('document.activeElement.innerText'), 'Backtest')
        self.assertNotIn('The range must begin', self.b.text())
        self.type_range(180, -600)
        self.b.sees('2 alerts in 3 h from')
        self.click('24 hours')
        self.b.sees('2 alerts in 3 h', 'There are values only since')

        self.b.drag('.limit-line.colour-WARNING', -25)
        self.b.sees('1 alert in 3 h')
        self.assertTrue(85 < float(self.b.eval('document.querySelector("#value-warn").value')) < 95)
        self.click('[id=value-crit]')
        self.b.type(',5')
        self.b.sees('This must be a number')
        self.assertTrue(self.b.eval('document.querySelector(".screen-header .primary").disabled'))
        self.b.press('Backspace', 'Backspace')

        self.choose('measurement', 'disk')
        self.b.sees('used_percent 12 to 40')
        self.click('Save')
        self.click('The script of disk_full')
        self.b.sees(".groupBy('host', 'path')")
        self.assertIn('the topic ops has no handler', self.b.eval('document.querySelector("[aria-label=Review]").innerText'))

    def test_forms_without_a_limit_or_without_enough_data(self):
        self.write_past()
        self.open('/new?form=change', '0 alerts in')
        self.assertEqual(self.b.eval('[...document.querySelectorAll(".values label")].map((l) => l.innerText)'), ['Warning after a change for'])
        self.assertNotIn('No value reached', self.b.text())
        self.open('/new?form=week_ago', '0 alerts in', 'No value reached the alert in this range')

    @soak_only
    def test_each_var_of_a_template_has_a_field(self):
        self.write_past()
        self.member.post('/templates', {'id': 'generic', 'type': 'stream', 'script': TEMPLATE})
        self.open('/new?template=generic', 'A value is missing for crit, floor and measurement', 'What is watched', 'It waits for the missing values')
        self.shown('template')
        for name, text in ('measurement', 'disk'), ('crit', '"used_percent" > 30'), ('floor', '5'), ('groups', 'host, path'):
            self.fill(f'var-{name}', text)
        self.b.sees('2 alerts')
        self.click('.rule-name input')
        self.b.type('disks')
        given = {name: v['value'] for name, v in self.save('disks')['vars'].items()}
        given['groups'] = [item['value'] for item in given['groups']]
        self.assertEqual(given, {'measurement': 'disk', 'crit': '"used_percent" > 30', 'floor': 5, 'groups': ['host', 'path']})
        self.open('/tasks/disks/edit', 'Template generic')
        self.b.until('document.querySelector("[name=var-crit]")?.value === \'"used_percent" > 30\'', 10)

    def test_a_task_of_a_file_keeps_its_warning_and_an_error_is_text(self):
        script = 'dbrp "telegraf"."autogen"\nvar limit = 5\nstream|from()|alert().crit(lambda: "n" > limit)\n'
        folder = self.member.folder / 'load'
        (folder / 'tasks').mkdir(parents=True)
        (folder / 'tasks/filed.tick').write_text(script)
        self.member.stop()
        self.member.config.write_text(self.member.config.read_text().replace('[load]\n  enabled = false', f'[load]\n  enabled = true\n  dir = "{folder}"'))
        self.member.start()
        wait_for('it is loaded', lambda: self.member.get('/tasks/filed'))
        self.assertEqual(self.member.request('PATCH', '/kapacitor/v1/tasks/filed', {'script': script.replace('5', '6')})[0], 200)
        site = self.member.folder / 'site'
        (site / 'tasks').mkdir(parents=True)
        (site / 'tasks/applied.tick').write_text(script)
        self.member.client('kapacitor', 'apply', site)
        self.open('/tasks/applied/edit', 'tasks/applied.tick. The next apply or reload')
        self.open('/tasks/filed/edit', 'filed.tick. The next apply or reload', 'No data in this range', 'has no topic and no handler')
        self.click('.cm-content')
        self.b.press('Control+End')
        self.b.type('|alrt')
        self.b.sees('Line 4: ')


class Receivers(Page):
    def test_forms_know_what_the_handlers_match(self):
        self.collect()
        self.open('/deliveries?new=ops', 'New handler')
        self.fill('url', self.sink.url)
        self.fill('match', '"team" == "db"')
        self.b.sees('in double quotes is the name of a tag')
        self.fill('match', '"team" == \'db\'')
        self.b.until('!document.body.innerText.includes("in double quotes is the name")', 10)  # The buttons move when it goes.
        self.b.eval('document.querySelector("dialog[open]").click()')  # A click beside the form does not discard it.
        self.click('Only save')
        self.b.sees('webhook is saved')
        self.assertTrue(self.member.get('/alerts/topics/ops/handlers/webhook')['always-end'])
        self.click('Who would be notified')
        self.b.sees('Nobody would be notified', 'the alert has no tag team')
        self.shown('route')
        self.fill('labels', 'team=db')
        self.b.sees('webhook is notified')
        self.open('/new', 'Mean over a time')
        self.click('Mean over a time')
        self.b.until('[...document.querySelectorAll("label:has(:checked)")].some((l) => l.innerText.includes("team"))', 10)
        script = self.save('cpu_mean')['script']
        self.assertIn(".groupBy('host', 'team')", script)
        self.assertEqual(script.count('team'), 1, 'the event ID does not have the team')

    def test_a_handler_is_made_changed_and_deleted(self):
        self.open('/deliveries', 'There are no handlers')
        self.shown('no-handlers')
        self.click('New handler')
        self.choose('kind', 'slack')
        self.fill('url', self.sink.url)
        self.fill('channel', '#ops')
        self.shown('new-slack')
        self.sink.status = 403
        self.click('Save and send a test message')
        self.b.sees('slack did not accept the test message', '403')
        self.sink.status = 200
        self.fill('channel', '#db')
        self.click('Save and send a test message')
        self.b.sees('slack is saved, and accepted a test message')
        self.assertEqual([d.event['channel'] for d in self.sink.all()], ['#db'])
        self.shown('handlers')

        self.click('slack')
        self.fill('match', 'level() == CRITICAL')
        self.click('Save')
        wait_for('it is changed', lambda: self.member.get('/alerts/topics/ops/handlers/slack')['match'])
        self.assertEqual(self.member.get('/alerts/topics/ops/handlers/slack')['options'], {'channel': '#db', 'workspace': 'console-slack'})
        self.assertEqual([self.member.get('/alerts/topics/ops/handlers/slack')[key] for key in ('acknowledgements', 'threads')], [True, True])
        self.click('slack')
        self.click('Delete')
        self.click('.prompt .primary')
        self.b.sees('slack is deleted', 'There are no handlers')

    @soak_only
    def test_each_kind_has_a_form(self):
        kinds = self.member.get('/alerts/kinds')['kinds']
        self.assertGreater(len(kinds), 30)
        self.open('/deliveries?new=ops', 'Kind')
        for kind in kinds:
            self.choose('kind', kind['kind'])
            service = kind.get('service', {'options': []})
            has_switch = any(o['name'] == 'enabled' for o in service['options'])
            names = [o['name'] for o in kind['options'] + service['options'] * has_switch
                     if o['name'] not in (service.get('key'), service.get('named-by'), 'default')]
            self.b.until(f'{json.dumps(names)}.every((name) => document.querySelector(`dialog [name="${{name}}"]`))', 10)

    @soak_only
    def test_a_schedule_is_made_and_notified(self):
        self.write_past()
        self.open('/oncall', 'There is no schedule')
        for person in 'ann', 'ben':
            self.click('New person')
            self.fill('id', person)
            self.choose('kind', 'post')
            self.fill('url', self.sink.url)
            self.click('[name=on-call]')
            self.click('Save')
            self.b.sees(f'Test {person}’s contacts')
        self.click('New schedule')
        self.choose('zone', 'Asia/Tokyo')
        self.click('Save')
        self.b.sees('is on call', 'times in Asia/Tokyo', 'after 5 min', '09:00')
        self.click('Test ben’s contacts')
        self.b.sees('Webhook: accepted the test message')
        self.shown('oncall')
        self.open('/new?form=limit', 'who is on call (schedule ops)')
        self.assertIn(".topic('oncall-ops')", self.save('cpu_limit')['script'])
        self.hosts[0].cores = [99.0, 99.0]
        self.collect()
        wait_for('the person on call', lambda: [d.event['id'] for d in self.sink.all()] == ['test', 'cpu_limit:web-1'])

    def define_escalation(self):
        for person in 'ann', 'ben', 'eva':
            self.member.post('/oncall/people', {'id': person, 'contacts': [{'kind': 'post', 'options': {'url': self.sink.url}}]})
        steps = [{'notify': ['ann']}, {'notify': ['ben'], 'after': '30m'}, {'notify': ['eva'], 'after': '1h'}]
        self.member.post('/oncall/schedules', {'id': 'ops', 'rotations': [{'people': ['ann']}], 'steps': steps})
        self.member.post('/alerts/topics/disk/handlers', {'id': 'page', 'kind': 'oncall', 'options': {'schedule': 'ops'}})
        self.member.post('/tasks', {'id': 'disks', 'type': 'stream', 'script': TASK, 'status': 'enabled'})

    def test_the_form_of_a_schedule_says_who_will_be_on_call(self):
        self.define_escalation()
        self.open('/oncall', 'is on call')
        self.click('Change the schedule ops')
        self.b.sees('ann stays on call')
        self.click('[aria-label="Remove ann"]')
        self.choose('people', 'ben')
        self.b.sees('ben takes over from ann at once')
        self.assertEqual(self.member.get('/oncall')['schedules'][0]['on-call'], ['ann'])
        self.shown('schedule-preview')
        self.click('Save')
        self.b.sees('ops is saved. ben takes over from ann at once')

    @soak_only
    def test_an_incident_is_escalated_and_handed_over(self):
        self.define_escalation()
        hosts = [f'warehouse-database-replica-{i}' for i in range(3)]
        self.member.write(''.join(f'disk,host={host},dc=north used=99 {time.time_ns()}\n' for host in hosts), db='telegraf')

        def all_alerts(holds):
            alerts = [self.member.get(f'/alerts/events/disk/{host}') for host in hosts]
            return all(holds(a, {t['handler'] for t in a.get('told', []) if t['result'] == 'sent'}) for a in alerts)
        wait_for('the first step', lambda: all_alerts(lambda _, told: told == {'ann/post'}))
        self.open('/', '3 of 3 alerts are open', 'step 2 of ops', 'step 3 of ops')
        self.click('.row .incident-name')
        self.b.until('document.querySelectorAll("article .item-name").length === 3', 10)
        self.b.eval('localStorage.setItem("name", "ann")')
        self.assertEqual(self.b.eval('[...document.querySelectorAll("article .item-name")].map((id) => id.scrollWidth > id.clientWidth)'), [False] * 3)
        self.shown('incident')
        self.click('Escalate now')
        self.b.sees('3 alerts are escalated')
        self.b.until('/^\\S+\\seva in .*step 3 of ops$/s.test(document.querySelector(".escalation .log").innerText)', 10)
        wait_for('the second step', lambda: all_alerts(lambda _, told: told == {'ann/post', 'ben/post'}))
        self.choose('to', 'eva')
        self.click('Hand over to')
        self.b.sees('3 alerts are handed over to eva', 'handed to eva', 'The escalation of ops waits for eva')
        wait_for('eva has all', lambda: all_alerts(lambda a, told: 'eva/post' in told and a['handover']['to'] == 'eva'))

    # --- teams that work in the console only ---

    def make_sink(self):
        sink = Sink()
        self.addCleanup(sink.close)
        return sink

    def submit(self, result, button='Save', **fields):
        for name, text in fields.items():
            self.fill(name, text)
        self.click(button)
        self.b.until('!document.querySelector("dialog[open]")', 30)
        self.b.sees(result)

    def delete(self, name, button='Delete…'):
        time.sleep(1.1)  # The previous Delete was at the same place, and a second tap within a second does nothing.
        self.click(button)
        self.submit(f'{name} is deleted', f'[aria-label="Delete {name}"] .primary')

    def assert_focus(self, selector):
        self.b.until(f'document.activeElement.matches({json.dumps(selector)})', 20)

    def write_load(self, team, load):
        self.member.write(f'cpu,cpu=cpu-total,host={team}-1,team={team} usage_user={load}.0 {time.time_ns()}', db='telegraf')

    def assert_chat(self, sink, *texts):
        wait_for(f'{len(texts)} messages', lambda: len(sink.all()) >= len(texts), 30)
        self.assertEqual([d.event['attachments'][0]['fallback'].replace(' of Kapacitor to the handler', '') for d in sink.all()], list(texts))

    def list_workspaces(self):
        return [e['options']['workspace'] for e in self.member.get('/config/slack')['elements'] if e['options']['enabled']]

    def set_up_teams(self, chats, phones):
        self.open('/')
        self.click('On call')
        for person, phone in phones.items():
            self.click('New person')
            self.assert_focus('[name=id]')
            self.choose('kind', 'post')
            self.click('[name=on-call]')
            self.submit(f'Test {person}’s contacts', id=person, url=phone.url)
        for team, person in ('db', 'ann'), ('web', 'ben'):
            self.click('New schedule')
            for other in ('ben', 'eva') if team == 'db' else ():  # The first schedule begins with everybody.
                self.click(f'[aria-label="Remove {other}"]')
            if team == 'web':
                self.choose('people', person)
            self.submit(f'Who is on call: {person}', id=team)
        self.click('Notifications')
        for team, chat in chats.items():
            match = f'"team" == \'{team}\' AND level() == CRITICAL'
            self.click('New handler')
            self.choose('kind', 'slack')
            self.submit(f'Slack #{team} (console-{team}-chat)', url=chat.url, channel=f'#{team}', id=f'{team}-chat', match=match)
            self.click('New handler')
            self.choose('kind', 'oncall')
            self.choose('schedule', team)
            self.submit(f'On-call schedule {team}', id=f'{team}-page', match=match)
        self.open('/new?form=limit')
        self.click('Send a test message')
        self.click('Send to web-chat')
        self.b.sees('web-chat accepted the test message')
        self.shown('teams-test')
        self.click('Close')
        self.save('cpu_limit')

    def change_web_team(self, chat, phone):
        self.click('Find')
        self.assert_focus('dialog input')
        self.b.type('#web')
        self.b.sees('ops/web-chat')
        self.b.press('Enter')
        self.submit('again every 4h', url=chat.url, hours='00:00-24:00', repeat='4h')
        self.shown('teams-handlers')
        self.click('On call')
        self.click('[aria-label="Change eva/post: Webhook"]')
        self.fill('url', phone.url)
        self.shown('teams-contact')
        self.submit('eva is saved')
        self.click('Change the schedule web')
        self.choose('step-2', 'schedule:db')
        self.click('[aria-label="Remove step 3"]')
        self.click('[aria-label="Remove ben"]')
        self.choose('people', 'eva')
        self.shown('teams-schedule')
        self.submit('Who is on call in db: ann')
        self.b.sees('2 steps', 'Who is on call: eva')
        self.shown('teams-oncall')

    def remove_teams(self):
        self.open('/tasks/cpu_limit')
        self.click('Delete…')
        self.assert_focus('.prompt input')
        self.b.type('cpu_limit\n')
        self.b.sees('cpu_limit is deleted', '0 rules')
        self.click('On call')
        self.click('Change the schedule db')
        self.click('Delete…')
        self.b.sees('Then ops/db-page and a step of web will notify nobody')
        self.submit('db is deleted', '.prompt .primary')
        self.click('Change the schedule web')
        self.delete('web')
        self.b.sees('There is no schedule')
        for person in 'ann', 'ben', 'eva':
            self.delete(person, f'Delete {person}')
            self.b.until(f'!document.querySelector("li[aria-label={person}]")', 20)
        for handler, workspaces in ('db-chat', ['console-web-chat']), ('web-chat', []), ('db-page', []), ('web-page', []):
            self.open(f'/deliveries?topic=ops&handler={handler}')
            self.delete(handler)
            self.assertEqual(self.list_workspaces(), workspaces)
        self.assertEqual(self.member.get('/alerts/receivers')['receivers'], [])

    @soak_only
    def test_two_teams_are_set_up_changed_and_removed(self):
        chats, phones = ({name: self.make_sink() for name in names} for names in (('db', 'web'), ('ann', 'ben', 'eva')))
        new_chat, new_phone = self.make_sink(), self.make_sink()
        for team in chats:
            self.write_load(team, 10)
        self.set_up_teams(chats, phones)
        self.change_web_team(new_chat, new_phone)
        for team, phone in ('db', phones['ann']), ('web', new_phone):
            self.write_load(team, 99)
            wait_for('the person on call', phone.all, 30)
        self.assert_chat(new_chat, 'CRITICAL: cpu_limit:web-1, usage_user is 99')
        problem = 'Test message db-chat', 'CRITICAL: cpu_limit:db-1, usage_user is 99'
        self.assert_chat(chats['db'], *problem)
        self.write_load('db', 10)
        self.assert_chat(chats['db'], *problem, 'Resolved: cpu_limit:db-1, usage_user is 10')
        self.open('/alerts/ops/cpu_limit:web-1', 'End…')
        self.shown('teams-alert')
        self.click('End…')
        self.submit('You ended', '.prompt .primary')
        for team, phone in ('db', phones['ann']), ('web', new_phone):
            wait_for('the recovery', lambda: phone.all()[-1].event['level'] == 'OK', 30)
            self.assertEqual({d.event['id'] for d in phone.all()}, {f'cpu_limit:{team}-1'})
        self.assert_chat(chats['web'], 'Test message web-chat', 'Test message web-chat')
        self.assertEqual(phones['ben'].all() + phones['eva'].all(), [])
        self.remove_teams()

    def test_a_phone_number_is_added_and_called(self):
        twilio = Twilio()
        self.addCleanup(twilio.close)
        self.member.post('/config/twilio/', {'set': {'url': twilio.url}})
        self.open('/oncall')
        self.click('New person')
        self.choose('kind', 'twilio')
        self.b.sees('Account SID', 'Call the number')
        self.click('[name="call"]')
        for name, text in {'id': 'ann', 'to': '555 0111', 'account-sid': ACCOUNT, 'auth-token': TOKEN, 'from': NUMBER}.items():
            self.fill(name, text)
        self.click('Save')
        self.b.sees('This must be a phone number')
        self.shown('phone-contact')
        self.submit('Test ann’s contacts', to='+1 (202) 555-0111')
        self.click('Test ann’s contacts')
        self.b.sees('(Twilio): accepted the test message')
        self.assertEqual([(sent.kind, sent.to) for sent in twilio.sent], [('Call', '+12025550111')])

    def test_a_form_keeps_what_it_does_not_show_and_what_others_use(self):
        handlers, other = '/alerts/topics/ops/handlers', self.make_sink()
        self.member.post('/config/slack/', {'set': {'enabled': True, 'url': self.sink.url}})
        self.member.post('/oncall/people', {'id': 'ann', 'contacts': [{'kind': 'slack'}]})
        self.member.post(handlers, {'id': 'web', 'kind': 'slack', 'group': {'by': ['team']}, 'title': 'a', 'text': 'b', 'rate-limit': 5, 'repeat': '1h'})
        before = self.member.get(f'{handlers}/web')
        self.open('/deliveries?topic=ops&handler=web', 'Shared with ann/slack', 'all alerts; again every 1h')
        self.assertFalse(self.b.eval('!!document.querySelector("[name=url]")'))
        self.choose('workspace', '*')
        self.submit('(console-web)', url=other.url, repeat=' ')
        self.click('web')
        self.submit('accepted a test message', 'Save and send', url=' ', channel='#web')
        del before['repeat']
        self.assertEqual(self.member.get(f'{handlers}/web'), before | {'options': {'workspace': 'console-web', 'channel': '#web'}})
        self.member.post('/oncall/test/ann', {})
        self.assertEqual([[d.event['channel'] for d in sink.all()] for sink in (self.sink, other)], [[''], ['#web']])

    @soak_only
    def test_handlers_of_one_section_have_their_own_urls(self):
        sinks = {'db': self.sink, 'web': self.make_sink()}
        self.open('/deliveries')
        for team, sink in sinks.items():
            self.click('New handler')
            self.choose('kind', 'teams')
            self.b.sees('Settings of [teams]')
            self.submit(f'{team} is saved', id=team, **{'channel-url': f'{sink.url}/secret'})
        self.member.post('/alerts/test/ops/db', {})
        self.assertEqual([len(sink.all()) for sink in sinks.values()], [2, 1])
        self.assertNotIn('secret', json.dumps(self.member.get('/alerts/receivers')))

    def test_steps_name_the_people_who_are_paged(self):
        for person in 'ann', 'ben', 'eva':
            self.member.post('/oncall/people', {'id': person, 'contacts': [{'kind': 'post', 'options': {'url': self.sink.url}}]})
        now, day = datetime.datetime.now(datetime.timezone.utc), datetime.timedelta(days=1)
        rotation = {'people': ['ann', 'ben', 'eva'], 'change': '00:00', 'every': 7, 'from': f'{now - day:%F}'}
        self.member.post('/oncall/schedules', {'id': 'db', 'rotations': [rotation]})
        self.member.post('/oncall/overrides', {'schedule': 'db', 'person': 'eva', 'to': f'{now + day:%FT%TZ}'})
        self.open('/oncall', 'Who is on call: eva', 'Who is next: ben', 'Everybody: ann, ben and eva')


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + [a for a in sys.argv[1:] if not pathlib.Path(a).is_dir()], verbosity=2)
