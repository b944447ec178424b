#!/usr/bin/env python3
"""Follows docs/start/first-alert.md in Chromium on three members, with Telegraf's data and with a real Prometheus and node_exporter.
It also covers what the first steps say when something is missing or broken, and the forms of a person and a schedule.

usage: test_first_page.py DEBUG_BUILD [RELEASE_BUILD] [unittest arguments]
       SHOTS=FOLDER keeps a picture of each screen there
"""
import contextlib
import datetime
import os
import pathlib
import re
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from browser import CUT, Browser  # noqa: E402
from cluster import Cluster, free_ports, soak_only, wait_equal, wait_for  # noqa: E402
from first_page import STEPS, Reader  # noqa: E402
from mailbox_server import Mailbox  # noqa: E402
from twilio_service import Twilio  # noqa: E402

BUILD = pathlib.Path([argument for argument in sys.argv[1:] if pathlib.Path(argument).is_dir()][-1]).resolve()
SHOTS = os.environ.get('SHOTS')

# This script records each place at which a button of the first steps could be pressed, by its label.
RECORD_PLACES = '''{
    window.places = {}
    new MutationObserver(() => {
        for (const button of document.querySelectorAll(".steps button:enabled:not(dialog *)"))
            (places[location.pathname + " " + button.innerText] ??= new Set()).add(button.getBoundingClientRect().y + document.querySelector("main").scrollTop)
    }).observe(document.body, { subtree: true, childList: true, attributes: true })
}'''


class InBrowser(unittest.TestCase):
    def setUp(self):
        self.stack = self.enterContext(contextlib.ExitStack())
        self.browser = Browser()
        self.stack.callback(self.browser.end)
        self.browser.screen(1280, 900, False)

    def tearDown(self):
        self.assertEqual(self.browser.complaints(), [])

    def look(self, name):
        """The screen is accessible and fits, in light and dark and at a phone's size. It keeps its state meanwhile."""
        for look, width, is_dark in ('light', 1280, False), ('dark', 1280, True), ('phone', 390, False):
            self.browser.screen(1280, 900, is_dark)
            self.browser.resize(width, 900)
            self.browser.until(f'(!document.querySelector(".navbar") || !!document.querySelector(".tabs") === {str(width < 600).lower()})'
                               ' && !document.querySelector("[aria-busy=true]")', 30)
            if SHOTS:
                self.browser.shot(f'{SHOTS}/{self._testMethodName[5:20]}-{name}-{look}.png')
            self.assertEqual((self.browser.axe(), self.browser.eval(CUT)), ([], []), f'{name}, {look}')
        self.browser.resize(1280, 900)
        self.browser.until('!document.querySelector(".tabs")', 10)


class Tutorial(InBrowser):
    tests_per_part = 1

    def assert_acknowledged(self, reader):
        for member in reader.cluster.members:
            wait_equal('who has acknowledged the critical alerts',
                       lambda: {alert.get('by', {}).get('name') for alert in member.get('/alerts/events?level=CRITICAL&state=free,taken')['events']}, {'ann'})
        print(f'{reader.clicks} clicks', end=' ', flush=True)

    def test_with_telegraf(self):
        reader = Reader(self.stack, BUILD, self.browser, self.look)
        reader.start_with_telegraf()
        reader.add_person()
        reader.make_rule(('[name=runbook]', 'https://wiki.example.org/disk?a=1&b=2'))
        self.assertEqual(reader.send_test_page(), f'{reader.member.url}/setup')
        reader.report_full_disk()
        self.assertEqual(reader.acknowledge_mail('demo'), 'https://wiki.example.org/disk?a=1&b=2')
        self.assert_acknowledged(reader)

    def test_with_prometheus(self):
        reader = Reader(self.stack, BUILD, self.browser, self.look)
        reader.start_with_prometheus()
        reader.add_person()
        reader.make_rule(('#value-limit', '100'))  # The disks of this machine may be full.
        reader.send_test_page()
        reader.lower_limit()
        reader.acknowledge_mail('full')
        self.assert_acknowledged(reader)


class Forms(InBrowser):
    def start(self, config='', http=''):
        cluster = self.stack.enter_context(Cluster(BUILD, ('serverA',), config))
        self.member, = cluster.members
        self.member.config.write_text(self.member.config.read_text().replace('[http]', f'[http]\n{http.format(url=self.member.url)}'))
        cluster.start()

    def click(self, label):
        self.browser.click(f':is(a, button:enabled)::-p-text({label})')

    def fill(self, name, text):
        self.browser.fill(f'[name={name}]', text)

    def save(self):
        self.browser.submit('dialog [type=submit]:enabled')

    def send_test_page(self, person):
        """Follows the saving of the first person, who may be listed before the dialog has closed."""
        self.browser.sees(f'{person} is saved', f'{person} is on call')
        self.browser.until('!document.querySelector("dialog")', 10)
        self.click('Send a test page')

    def sign_in(self, name, password):
        self.browser.until('document.activeElement.matches("input[autocomplete=username]")', 15)
        self.browser.type(name)
        self.browser.press('Tab')
        self.browser.type(f'{password}\n')

    def test_nothing_is_ticked_that_does_not_work(self):
        closed_store, closed_mail = free_ports(2)
        self.start(f'[[prometheus]]\nenabled = true\nurls = ["http://127.0.0.1:{closed_store}"]\n'
                   f'[smtp]\nenabled = true\nhost = "127.0.0.1"\nport = {closed_mail}\nfrom = "k@example.org"\n[config-override]\nenabled = false\n')
        self.browser.open(self.member.url)
        self.browser.sees('Prometheus cannot be queried', seconds=30)
        self.browser.eval('localStorage.setItem("name", "ann")')
        self.click('Add a person')
        self.fill('id', 'Ann Miller')
        self.click('Push message')
        self.fill('topic', 'ann')
        self.browser.sees('[ntfy] is not enabled', 'set console-url under [http]')
        self.look('missing')
        self.click('Email')
        self.fill('to', 'ann.example.org')
        self.save()
        self.browser.sees('“ann.example.org” is not an email address')
        self.assertEqual((self.browser.eval('document.activeElement.name'), self.member.get('/oncall')['people']), ('to', []))
        self.fill('to', 'ann@example.org')
        self.save()
        self.send_test_page('ann-miller')
        self.assertEqual(self.member.get('/oncall/people/ann-miller')['names'], ['Ann Miller'])
        wait_equal('the steps', lambda: self.browser.eval(STEPS), ['failed', 'failed', 'todo', 'failed'], 90)
        self.look('failed')
        alert, = self.member.get('/alerts/events?filter=test_page=true')['events']
        self.member.post('/alerts/take', {'alerts': [{'topic': alert['topic'], 'id': alert['id']}], 'by': 'ann'})
        self.browser.sees('By ann', '0 of 4 done')

    def test_a_mail_counts_only_once_the_user_says_that_it_has_arrived(self):
        mailbox, (closed_port,) = self.enterContext(Mailbox()), free_ports(1)
        port = re.search(r'port = (\d+)', mailbox.config)[1]
        self.start(mailbox.config.replace(port, str(closed_port)))
        self.browser.open(self.member.url)
        self.browser.eval('localStorage.setItem("name", "ann")')
        self.click('Add a person')
        self.fill('id', 'bob')
        self.save()
        self.browser.sees('Fill in this field')
        self.fill('to', 'bob@exmaple.org')
        self.browser.eval(RECORD_PLACES)
        self.save()
        self.send_test_page('bob')
        self.click('Settings of the mail server')
        self.browser.until('document.querySelector(".steps .banner:not(dialog *)")?.innerText.includes("console-url")', 10)
        places = self.browser.eval('["/ Send a test page", "/setup Settings of the mail server…"].map((button) => [...places[button]])')
        self.assertEqual([len(of_button) for of_button in places], [1, 1], f'a button has moved: {places}')
        self.fill('port', port)
        self.save()
        self.browser.sees('The mail server accepted it', 'the message has no link', 'spam folder: Email bob@exmaple.org', seconds=60)
        wait_equal('the steps', lambda: self.browser.eval(STEPS), ['todo', 'ready', 'todo', 'ready'])
        self.look('accepted')

        self.browser.open(self.member.url)
        self.browser.click('[aria-label=Alerts] + * button::-p-text(Acknowledge)')
        self.browser.sees('Confirm this only if you have got the test page')
        self.click('Cancel')
        self.browser.open(f'{self.member.url}/setup')
        self.browser.sees('0 of 4 done')
        self.click('The message has arrived')
        self.browser.sees('By ann', '2 of 4 done')

    def test_the_settings_stay_open_when_the_failure_ends(self):
        mailbox, (closed_port,) = self.enterContext(Mailbox()), free_ports(1)
        port = re.search(r'port = (\d+)', mailbox.config)[1]
        self.start(mailbox.config.replace(port, str(closed_port)))
        self.member.post('/oncall/people', {'id': 'ann', 'contacts': [{'kind': 'smtp', 'options': {'to': ['ann@example.org']}}]})
        self.member.post('/oncall/schedules', {'id': 'ops', 'rotations': [{'people': ['ann']}]})
        self.member.post('/alerts/raise', {'topic': 'ops', 'message': 'Orders are slow'})
        self.browser.open(f'{self.member.url}/setup')
        self.click('Settings of the mail server')
        self.fill('host', 'mail.exam')
        self.member.post('/config/smtp/', {'set': {'port': int(port)}})
        self.browser.until('!document.body.innerText.includes("The last message has failed")', 60)
        self.assertEqual(self.browser.eval('document.querySelector("[name=host]")?.value'), 'mail.exam')

    def test_a_dialog_of_the_steps_stays_open_when_an_alert_arrives(self):
        self.start()
        self.browser.open(self.member.url)
        self.click('Add a person')
        self.fill('id', 'Ann Mil')
        self.assertEqual(self.member.request('POST', '/api/v2/alerts', [{'labels': {'alertname': 'SlowOrders'}}])[0], 200)
        self.browser.sees('SlowOrders')
        self.assertEqual(self.browser.eval('document.querySelector("dialog [name=id]")?.value'), 'Ann Mil')
        self.click('Cancel')
        self.browser.until('!document.querySelector(".steps")', 60)

    def test_a_test_call_counts_only_with_its_receipt(self):
        twilio = Twilio()
        self.addCleanup(twilio.close)
        self.start(twilio.config, http='console-url = "{url}"')
        self.browser.open(self.member.url)
        self.browser.eval('localStorage.setItem("name", "root")')
        self.click('Add a person')
        self.fill('id', 'ann')
        self.click('Phone call or SMS')
        self.fill('to', '+1 202 555 0111')
        self.browser.click('[name=call]')
        self.look('phone')
        self.assertNotIn('console-url', self.browser.text())
        self.save()
        self.send_test_page('ann')
        call, = wait_for('the call', lambda: twilio.sent)
        self.browser.sees('Waiting for Twilio’s receipt')
        self.assertEqual(self.browser.eval(STEPS), ['todo', 'ready', 'todo', 'ready'])
        self.assertEqual((call.press('1'), call.end('completed', CallDuration='9')), ('Acknowledged.', 204))
        self.browser.sees('The call was answered', 'By ann', '2 of 4 done')
        self.browser.open(f'{self.member.url}/deliveries')
        self.browser.click('.delivery-table tbody tr:last-child')
        self.browser.sees('Call to +12025550111:\nThis is Kapacitor. CRITICAL')

    @soak_only
    def test_an_admin_adds_a_person_with_a_login_and_a_service(self):
        self.start(http='auth-enabled = true')
        self.member.post('/users', {'name': 'root', 'password': 'a-secret', 'type': 'admin'})
        self.browser.open(f'{self.member.url}/oncall')
        self.sign_in('root', 'a-secret')
        self.click('New person')
        self.browser.sees('Email is not set up yet')
        self.browser.click('[name=login]')
        for name, text in {'id': 'ben', 'to': 'ben@example.org', 'from': 'k@example.org', 'login-password': 'his own secret'}.items():
            self.fill(name, text)
        self.look('login')
        self.save()
        self.browser.sees('ben is saved, and on call', 'ben is on call')
        self.browser.resize(390, 844)
        self.click('More')
        self.assertEqual(self.browser.text().count('Sign out'), 1)
        self.click('Sign out')
        self.sign_in('ben', 'his own secret')
        self.browser.sees('Test my contacts')

    def test_a_schedule_is_picked_and_shown_before_saving(self):
        self.start()
        for person in 'ann', 'ben', 'eva':
            self.member.post('/oncall/people', {'id': person, 'contacts': [{'kind': 'smtp', 'options': {'to': [f'{person}@example.org']}}]})
        self.browser.open(f'{self.member.url}/oncall')
        self.click('New schedule')
        self.browser.click('[aria-label="Remove ben"]')
        self.browser.click('[aria-label="Move eva forward"]')
        for name, value in ('zone', 'UTC'), ('length', '2 week'), ('day', f'{datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days=3):%a}'.lower()):
            self.browser.select(f'[name={name}]', value)
        self.click('Add a rotation')
        self.browser.select('[name=people-2]', 'ben')
        self.browser.select('[name=coverage-2]', 'fri 18:00 - mon 08:00')
        self.browser.select('[name=firstDay-2]', 'sat')
        self.browser.until('document.querySelector("dialog .weeks li[title^=\'ben: Sat\']") && document.querySelector("dialog .weeks li[title^=ann]")', 15)
        self.assertEqual(self.member.get('/oncall')['schedules'], [])
        self.look('schedule')
        self.save()
        self.browser.sees('ops is saved')
        weeks, weekend = self.member.get('/oncall/schedules/ops')['rotations']
        self.assertEqual((weeks['people'], weeks['every'], weekend), (['eva', 'ann'], 2, {'people': ['ben'], 'hours': 'sat 18:00 - mon 08:00'}))
        self.assertEqual(self.member.get('/oncall')['schedules'][0]['problems'], [])

    def test_screens_have_their_names_and_addresses(self):
        self.start()
        self.member.post('/oncall/people', {'id': 'ann', 'contacts': [{'kind': 'smtp', 'options': {'to': ['ann@example.org']}}]})
        self.member.post('/oncall/schedules', {'id': 'db', 'rotations': [{'people': ['ann']}]})
        for path, name in ('/rules', 'Rules'), ('/tasks', 'Rules'), ('/notifications', 'Notifications'), ('/deliveries', 'Notifications'):
            self.browser.open(self.member.url + path)
            self.browser.until(f'document.querySelector("nav [aria-current]")?.innerText.startsWith("{name}")', 15)
        self.browser.resize(1000, 700)
        self.assertLess(self.browser.eval('document.querySelector(".navbar").offsetHeight'), 60)
        for name, topic in ('backup', 'db'), ('stray', 'nobody'):
            self.assertLess(self.member.request('PUT', f'/kapacitor/v1/alerts/heartbeats/{name}', {'interval': '26h', 'topic': topic})[0], 300)
        self.click('Heartbeats')
        self.click('Edit stray')
        self.browser.sees('Nobody would be notified')
        self.click('Cancel')
        self.click('Edit backup')
        self.browser.sees('Alert after')
        self.assertNotIn('Nobody would be notified', self.browser.text())

        alert = self.member.post('/alerts/raise', {'topic': 'db', 'message': 'Orders are slow'})
        self.member.post('/alerts/silences', {'topic': alert['topic'], 'event': alert['id'], 'duration': '1h'})
        self.member.client('kapacitor', 'silence', 'add', 'host=db-06', '1h')
        self.browser.open(f'{self.member.url}/silences')
        self.browser.sees('Orders are slow', 'host=db-06')
        self.assertNotIn(alert['id'], self.browser.text())


class MissingSettings(unittest.TestCase):
    def run_commands(self, http=''):
        with Cluster(BUILD, ('serverA',)) as cluster:
            member, = cluster.members
            member.config.write_text(member.config.read_text().replace('[http]', f'[http]\n{http}'))
            cluster.start()
            people = member.folder / 'site/people'
            people.mkdir(parents=True)
            for name in 'ann', 'ben':
                (people / f'{name}.yaml').write_text(f'contacts: [{{kind: smtp, options: {{to: [{name}@example.org]}}}}]')
            return [member.client('kapacitor', *command)[1] for command in (('apply', people.parent), ('oncall', 'check'))]

    def test_apply_and_check_name_the_missing_keys(self):
        for output in self.run_commands():
            self.assertEqual(output.count('hint: messages will have no link to acknowledge an alert'), 1, output)
            self.assertIn('[smtp] is not enabled in the configuration, so nothing is sent: set enabled = true, and check from', output)
        for output in self.run_commands('console-url = "https://kapacitor.example.org"'):
            self.assertNotIn('console-url', output)

    def test_the_hint_stays_until_every_member_has_a_console_url(self):
        def set_own_url(member):
            member.config.write_text(member.config.read_text().replace('[http]', f'[http]\nconsole-url = "{member.url}"'))

        def list_hints():
            proposal = {'people': {'ann': {'id': 'ann', 'contacts': [{'kind': 'smtp', 'options': {'to': ['ann@example.org']}}]}}}
            return [hint['message'] for hint in asked.post('/definitions/check', proposal).get('hints', [])]
        with Cluster(BUILD, ('serverA', 'serverB')) as cluster:
            asked, other = cluster.members
            set_own_url(asked)
            cluster.start().join()
            hint, = wait_for('the hint', list_hints, 60)
            self.assertRegex(hint, '^messages from another member will have no link .* on every member')
            other.stop()
            set_own_url(other)
            other.start()
            wait_equal('the hints', list_hints, [], 60)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + [argument for argument in sys.argv[1:] if not pathlib.Path(argument).is_dir()], verbosity=2)
