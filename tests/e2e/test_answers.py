#!/usr/bin/env python3
"""Links in notifications: to the alert, and to answer it without a login. Real members, endpoints on loopback, Chromium.

usage: test_answers.py DEBUG_BUILD [RELEASE_BUILD] [unittest arguments]
"""
import base64
import http.server
import json
import pathlib
import re
import sys
import threading
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from browser import Browser  # noqa: E402
from cluster import Cluster, wait_delivered, wait_for  # noqa: E402
from test_console import is_missing  # noqa: E402

BUILD = pathlib.Path((sys.argv[2:] or sys.argv[1:])[0]).resolve()
HTML = {'Accept': 'text/html'}
FOREIGN = {'Origin': 'https://ntfy.example', 'Sec-Fetch-Site': 'cross-site', 'Accept-Language': 'en'}
TASK = '''dbrp "telegraf"."autogen"
stream
    |from()
        .measurement('disk')
        .groupBy('host')
    |alert()
        .id('{{ index .Tags "host" }}')
        .message('{{ index .Fields "used" }} % used')
        .crit(lambda: "used" > 90.0)
        .stateChangesOnly()
        .topic('disk')
'''


class Endpoint:
    """Takes what a service is sent."""

    def __init__(self):
        endpoint, self.bodies = self, []

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                endpoint.bodies.append(json.loads(self.rfile.read(int(self.headers['Content-Length']))))
                self.send_response(200)
                self.send_header('Content-Length', '0')
                self.end_headers()

            def log_message(self, *args):
                pass

        self.server = http.server.ThreadingHTTPServer(('127.0.0.1', 0), Handler)
        self.server.daemon_threads = True
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        self.url = f'http://127.0.0.1:{self.server.server_address[1]}'

    def about(self, host):
        return [b for b in self.bodies if b.get('title') == host and b['priority'] == 5]


def configure(members, more=''):
    urls = ', '.join(m.url for m in members)
    for member in members:
        text = member.config.read_text().replace('log-enabled = false', f'log-enabled = true\n  console-url = "{urls}"{more}')
        member.config.write_text(text)


def path_of(url):
    return '/' + url.split('/', 3)[3]


class Answers(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.phone = Endpoint()
        cls.addClassCleanup(cls.phone.server.shutdown)
        cls.cluster = Cluster(BUILD, ['serverA', 'serverB'], f'[alert]\n  single-messages = 0\n[ntfy]\n  enabled = true\n  url = "{cls.phone.url}"\n')
        cls.addClassCleanup(cls.cluster.__exit__, None, None, None)
        cls.a, cls.b = cls.cluster.members
        configure(cls.cluster.members)
        cls.cluster.start().join()
        cls.a.post('/alerts/topics/disk/handlers', {'id': 'phone', 'kind': 'ntfy', 'options': {'topic': 'ops'}})
        cls.a.post('/alerts/topics/disk/handlers', {'id': 'pager', 'kind': 'ntfy', 'match': 'level() == WARNING', 'options': {'topic': 'x'}})
        cls.a.post('/tasks', {'id': 'disks', 'type': 'stream', 'script': TASK, 'status': 'enabled'})
        for member in cls.cluster.members:
            wait_for('the task runs', lambda m=member: 'disks' in m.running())
        cls.browser = Browser()
        cls.addClassCleanup(cls.browser.end)

    def tearDown(self):
        self.assertEqual(self.browser.complaints(), [])

    def alert(self, host):
        """Raises an alert; the notification of the phone."""
        self.a.write(f'disk,host={host} used=96.5 {time.time_ns()}\n', db='telegraf')
        [sent] = wait_for('the phone rings', lambda: self.phone.about(host))
        wait_delivered(self.cluster.members)
        for member in self.cluster.members:
            wait_for('members know who was notified', lambda m=member: m.get(f'/alerts/events/disk/{host}')['told'])
        return sent

    def state(self, host, member=None):
        """What an answer can change."""
        alert = (member or self.a).get(f'/alerts/events/disk/{host}')
        return alert['state'], alert.get('by', {}).get('name'), len(self.a.get('/alerts/silences')['silences'])

    def test_opening_links_changes_nothing(self):
        sent = self.alert('db-1')
        links = [sent['click'], *[a['url'] for a in sent['actions']]]
        self.assertEqual([a['label'] for a in sent['actions']], ['Acknowledge', 'Silence 2 h', f'at 127.0.0.1:{self.b.http}'])
        before = self.state('db-1')
        connection = self.a.connect(10)
        self.addCleanup(connection.close)
        for link in links:
            for method in ['GET', 'HEAD'] * 100:
                connection.request(method, path_of(link), headers=HTML)
                answer = connection.getresponse()
                answer.read()
                self.assertTrue(answer.status == 200 or (link, method) == (sent['click'], 'HEAD'))
        # As a page that loads links ahead; in the window itself ten times, which takes the browser much longer.
        self.browser.open(sent['click'])
        for link in links[1:3]:
            ahead = f'Promise.all(Array.from({{length: 90}}, () => fetch({json.dumps(link)}, {{cache: "no-store"}})))'
            self.assertEqual(self.browser.eval(f'{ahead}.then((all) => all.filter((a) => a.ok).length)'), 90)
        for link in links[1:3]:
            for _ in range(10):
                self.browser.open(link)
            self.browser.sees('db-1', '96.5 % used', 'not acknowledged', 'Acknowledge', 'Silence 2 h')
            self.assertEqual(self.browser.eval('document.scripts.length'), 0)
        self.assertEqual(self.browser.axe(), [])
        self.assertEqual(self.state('db-1'), before)

    def test_a_personal_link_needs_no_name(self):
        self.a.post('/oncall/people', {'id': 'eva', 'contacts': [{'kind': 'ntfy', 'options': {'topic': 'eva'}}]})
        self.a.post('/oncall/schedules', {'id': 'db', 'rotations': [{'people': ['eva']}]})
        script = TASK.replace("measurement('disk')", "measurement('raid')").replace("topic('disk')", "onCall('db')")
        self.a.post('/tasks', {'id': 'raids', 'type': 'stream', 'script': script, 'status': 'enabled'})
        for member in self.cluster.members:
            wait_for('the task runs', lambda m=member: 'raids' in m.running())
        for member in self.cluster.members:
            host = f'raid-{member.hostname}'
            self.a.write(f'raid,host={host} used=96.5 {time.time_ns()}\n', db='telegraf')
            [sent] = wait_for('the phone rings', lambda h=host: self.phone.about(h))
            link = path_of(sent['actions'][0]['url'])
            wait_for('the member knows the alert', lambda m=member, to=link: m.request('GET', to)[0] == 200)
            self.browser.open(member.url + link)
            self.browser.sees('You answer as eva.')
            self.assertIsNone(self.browser.eval('document.querySelector("[name=by]")'))
            self.browser.click('button.main')
            wait_for('it is acknowledged', lambda m=member, h=host: [
                e.get('by', {}).get('name') for e in m.get(f'/alerts/events?filter={h}')['events']] == ['eva'])
            self.assertEqual(member.request('POST', link), (200, 'Done: acknowledged by eva.\n'))  # the button of the app

    def test_buttons_answer_at_once(self):
        """As the app sends them, also from the page of another site."""
        take, silence, _ = [path_of(a['url']) for a in self.alert('db-2')['actions']]
        self.assertEqual(self.a.request('POST', take, headers=FOREIGN), (200, 'Done: acknowledged by phone.\n'))
        wait_for('another member knows it', lambda: self.state('db-2', self.b)[:2] == ('taken', 'phone'))
        self.assertEqual(self.b.get('/alerts/events/disk/db-2')['by']['note'], 'by a link that phone was sent')
        after = self.state('db-2')
        wait_for('it knows the key', lambda: self.b.request('GET', take)[0] == 200)
        self.assertEqual(self.b.request('POST', take), (200, 'Done: acknowledged by phone.\n'))  # it is repeated
        self.assertEqual(self.state('db-2'), after)
        self.assertEqual(self.a.request('POST', silence), (200, 'Done: acknowledged by phone, and it is silenced.\n'))
        [made] = [s for s in self.a.get('/alerts/silences')['silences'] if s.get('kind') != 'on-it']
        self.assertEqual([a['event'] for a in made['alerts']], ['db-2'] * len(made['alerts']))
        # Somebody ends the silence: the repeated request does not begin it again.
        self.a.request('DELETE', f'/kapacitor/v1/alerts/silences/{made["id"]}')
        self.assertEqual(self.a.request('POST', silence)[0], 409)
        self.assertEqual(self.state('db-2'), after)

    def test_the_form(self):
        b = self.browser
        link = self.alert('db-3')['actions'][0]['url']
        b.open(link)
        b.click('input[name=by]')
        b.type('ann <b>')
        b.press('Enter')
        b.sees('Done: acknowledged by ann <b>.', 'Acknowledged by you', 'Unacknowledge')
        self.assertNotIn('Take over', b.text())
        self.assertEqual(self.state('db-3')[:2], ('taken', 'ann <b>'))
        # Somebody else takes it on the console. The same request again changes nothing.
        seen = b.eval('document.querySelector("[name=seen]").value')
        self.a.post('/alerts/take', {'alerts': [{'topic': 'disk', 'id': 'db-3'}], 'by': 'ben'})
        for form in ('do=take&by=ann', f'do=take&by=ann&seen={seen}', f'do=release&by=ann&seen={seen}'):
            self.assertEqual(self.a.request('POST', path_of(link), form), (409, 'Nothing was changed: acknowledged by ben.\n'))
        self.assertEqual(self.state('db-3')[:2], ('taken', 'ben'))
        b.open(link)
        b.sees('acknowledged by ben', 'Take over')
        self.assertEqual(b.eval('document.querySelector("[name=by]").value'), 'ann <b>')
        b.click('button[value=release]')
        b.sees('Done: not acknowledged.')
        self.a.write(f'disk,host=db-3 used=1 {time.time_ns()}\n', db='telegraf')
        wait_for('it is OK', lambda: self.a.get('/alerts/events/disk/db-3')['level'] == 'OK')
        b.open(link)
        b.sees('it is OK again')
        self.assertFalse(b.eval('!!document.querySelector("form")'))

    def test_links_that_are_none(self):
        link = path_of(self.alert('db-4')['actions'][0]['url'])
        token = link[len('/a/'):].split('?')[0]
        self.assertEqual(len(token), 48)
        for other in (token[:-1], token[:-1] + ('A' if token[-1] != 'A' else 'B'), token + 'A', '', 'x' * 48, token[:20] + '%00' + token[21:]):
            for method in ('GET', 'POST'):
                self.assertEqual(self.a.request(method, f'/a/{other}', headers=HTML)[0], 404, other)
        connection = self.a.connect(10)
        connection.request('GET', link, headers=HTML)
        answer = connection.getresponse()
        answer.read()
        connection.close()
        self.assertEqual((answer.headers['Referrer-Policy'], answer.headers['Cache-Control']), ('no-referrer', 'no-store'))
        self.assertIn("default-src 'none'", answer.headers['Content-Security-Policy'])
        self.a.request('PUT', link)
        wait_for('the requests are logged', lambda: '/a/[REDACTED]' in self.a.log.read_text())
        for member in self.cluster.members:
            self.assertNotIn(token, member.log.read_text())
        sent = self.a.request('GET', '/kapacitor/v1/alerts/deliveries?done=true&body=true&event=db-4')[1]
        self.assertIn('/a/***', sent)
        self.assertNotIn(token, sent)

    def test_a_test_message(self):
        """By any handler as it is defined."""
        for handler in ({'id': 'hook', 'kind': 'post', 'options': {'url': self.phone.url}}, {'id': 'to', 'kind': 'publish', 'options': {'topics': ['x']}}):
            self.a.post('/alerts/topics/other/handlers', handler)
        self.assertEqual(self.a.post('/alerts/test/other/hook', None), {'success': True, 'message': ''})
        self.assertEqual(self.phone.bodies[-1]['message'], 'Test message of Kapacitor to the handler hook')
        for handler, status in (('to', 400), ('none', 404)):
            self.assertEqual(self.a.request('POST', f'/kapacitor/v1/alerts/test/other/{handler}')[0], status)

    def test_why_a_handler_was_not_notified(self):
        self.alert('db-5')
        self.a.write(f'disk,host=db-5 used=99 {time.time_ns()}\n', db='telegraf')
        b = self.browser
        b.open(self.b.url + '/alerts/disk/db-5')
        b.sees('Who was notified?', 'phone', 'Sent', 'Not sent: its match is level() == WARNING.', '96.5 % used now 99')
        b.open(self.b.url + '/nonsense')
        b.sees('There is no page at this address', 'All alerts')
        status, body = self.b.request('GET', '/nonsense')
        self.assertEqual((status, json.loads(body)), (404, {'error': 'Not Found'}))

    def test_all_links_end(self):
        """Those that were sent; new notifications have new ones."""
        links = [path_of(self.alert(host)['actions'][0]['url']) for host in ('db-6', 'db-7')]
        self.a.client('kapacitor', 'alerts', 'end-links')
        for link in links:
            wait_for('it ends', lambda at=link: self.b.request('GET', at)[0] == 404)
        link = path_of(self.alert('db-8')['actions'][0]['url'])
        wait_for('new links work', lambda: [m.request('GET', link)[0] for m in self.cluster.members] == [200, 200])

    def test_without_the_first_member(self):
        sent = self.alert('db-9')
        self.assertTrue(sent['click'].startswith(self.a.url))
        other = sent['actions'][2]['url']
        self.assertTrue(other.startswith(self.b.url))
        wait_for('it knows the key', lambda: self.b.request('GET', path_of(other))[0] == 200)
        self.a.kill()
        self.addCleanup(self.a.start)
        self.assertEqual(self.b.request('POST', path_of(other), 'do=take&by=ann'), (200, 'Done: acknowledged by ann.\n'))
        # The link of the other member is the first one from now on.
        wait_for('it is noticed', lambda: 'failed' in self.b.statuses().values(), 20)
        self.b.write(f'disk,host=db-10 used=96.5 {time.time_ns()}\n', db='telegraf')
        [sent] = wait_for('the phone rings', lambda: self.phone.about('db-10'), 20)
        self.assertTrue(sent['click'].startswith(self.b.url))


class Storm(unittest.TestCase):
    """Thirty of forty hosts fail at once, and another one follows."""

    def test_one_message_with_a_button_and_one_page(self):
        phone, pager = Endpoint(), Endpoint()
        cluster = Cluster(BUILD, ['serverA'], f'[alert]\n  single-messages = 3\n[ntfy]\n  enabled = true\n  url = "{phone.url}"\n'
                                              f'[pagerduty2]\n  enabled = true\n  url = "{pager.url}"\n  routing-key = "k"\n')
        for end in phone.server.shutdown, pager.server.shutdown, lambda: cluster.__exit__(None, None, None):
            self.addCleanup(end)
        configure(cluster.members)
        [a] = cluster.start().members
        a.post('/oncall/people', {'id': 'ann', 'contacts': [{'kind': 'ntfy', 'options': {'topic': 'ann'}}, {'kind': 'pagerduty2'}]})
        a.post('/oncall/schedules', {'id': 'db', 'rotations': [{'people': ['ann']}]})
        a.post('/alerts/topics/disk/handlers', {'id': 'page', 'kind': 'oncall', 'options': {'schedule': 'db'}})
        a.post('/tasks', {'id': 'disks', 'type': 'stream', 'script': TASK, 'status': 'enabled'})

        def write(hosts, used):
            now = time.time_ns()
            a.write(''.join(f'disk,host=h{i:02} used={used} {now}\n' for i in hosts), db='telegraf')

        def count(state):
            return a.get(f'/alerts/events?state={state}&limit=1')['total']
        write(range(40), 1)
        write(range(30), 99)
        [sent] = wait_for('the phone rings', lambda: phone.bodies[:1])
        self.assertEqual((sent['title'], [b['label'] for b in sent['actions']]), ('disks: 30 of 40 hosts', ['Acknowledge']))
        [page] = wait_for('the page', lambda: pager.bodies[:1])
        write({0, int(page['dedup_key'][1:])}, 1)  # the alerts that the link and the page name
        wait_for('they have ended', lambda: count('ended') == len({'h00', page['dedup_key']}))
        self.assertEqual(a.request('POST', path_of(sent['actions'][0]['url'])), (200, 'Done: acknowledged by ann.\n'))
        self.assertEqual((count('free'), count('taken') + count('ended')), (0, 30))
        write([30], 99)
        wait_for('the host that joins is acknowledged', lambda: count('taken') + count('ended') == 31)
        wait_for('the page is acknowledged', lambda: len(pager.bodies) > 1)
        self.assertEqual([b['event_action'] for b in pager.bodies], ['trigger', 'acknowledge'])
        write(range(40), 1)
        wait_for('the page is resolved', lambda: len(pager.bodies) > 2)
        self.assertEqual([(b['event_action'], b['dedup_key']) for b in pager.bodies],
                         [(what, page['dedup_key']) for what in ('trigger', 'acknowledge', 'resolve')])


class SharedAlerts(unittest.TestCase):
    def setUp(self):
        self.phone = Endpoint()
        self.addCleanup(self.phone.server.shutdown)
        cluster = self.enterContext(Cluster(BUILD, ['serverA'], f'[ntfy]\n  enabled = true\n  url = "{self.phone.url}"\n'))
        configure(cluster.members)
        [self.a] = cluster.start().members
        self.a.post('/oncall/people', {'id': 'ann', 'contacts': [{'kind': 'ntfy', 'options': {'topic': 'ann'}}]})
        self.a.post('/oncall/schedules', {'id': 'db', 'rotations': [{'people': ['ann']}]})

    def read_page(self):
        """Returns the path and the page of the first link."""
        link = path_of(wait_for('the phone rings', lambda: self.phone.bodies[:1])[0]['actions'][0]['url'])
        return link, self.a.request('GET', link, headers=HTML)[1]

    def test_unacknowledging_leaves_the_alerts_of_a_colleague(self):
        self.a.post('/alerts/topics/disk/handlers', {'id': 'page', 'kind': 'oncall', 'options': {'schedule': 'db'}})
        self.a.post('/tasks', {'id': 'disks', 'type': 'stream', 'script': TASK, 'status': 'enabled'})
        self.a.write(''.join(f'disk,host=h{i} used=99\n' for i in range(20)), db='telegraf')
        wait_for('the link has all alerts', lambda: '20 open alerts' in self.read_page()[1])
        self.a.post('/alerts/take', {'alerts': [{'topic': 'disk', 'id': 'h7'}], 'by': 'eva'})
        for action, names in ('take', ['ann'] * 19 + ['eva']), ('release', ['eva']):
            link, page = self.read_page()
            seen = page.split('name="seen" value="')[1].split('"')[0]
            self.assertEqual(self.a.request('POST', link, f'do={action}&seen={seen}')[0], 200)
            self.assertEqual(sorted(alert['by']['name'] for alert in self.a.get('/alerts/events?state=taken')['events']), names)

    def test_an_alert_for_a_team_has_its_description_and_is_found_by_the_team(self):
        self.a.request('POST', '/v2/alerts', {'message': 'Orders fail', 'description': 'The queue is full', 'responders': [{'name': 'db'}]})
        self.assertIn('<p>The queue is full', self.read_page()[1])
        self.assertEqual([self.a.get(f'/alerts/events?filter={text}')['total'] for text in ('team=db', 'team=web', 'team!=db')], [1, 0, 0])
        self.a.client('kapacitor', 'silence', 'add', 'team=db', '1h')
        self.assertEqual(self.a.get('/alerts/events?state=silenced')['total'], 1)
        # The silence keeps its meaning when a client of Alertmanager extends it.
        [shown] = json.loads(self.a.request('GET', '/api/v2/silences')[1])
        matchers = [{key: matcher[key] for key in ('name', 'value', 'isRegex', 'isEqual')} for matcher in shown['matchers']]
        self.assertEqual(self.a.request('POST', '/api/v2/silences', shown | {'matchers': matchers, 'endsAt': '2200-01-01T00:00:00Z'})[0], 200)
        self.assertEqual(self.a.get('/alerts/events?state=silenced')['total'], 1)


class Login(unittest.TestCase):
    def test_answers_need_no_login(self):
        phone = Endpoint()
        self.addCleanup(phone.server.shutdown)
        cluster = Cluster(BUILD, ['serverA'], f'[ntfy]\n  enabled = true\n  url = "{phone.url}"\n  topic = "ops"\n')
        self.addCleanup(cluster.__exit__, None, None, None)
        [member] = cluster.members
        configure(cluster.members, '\n  auth-enabled = true')
        cluster.start()
        member.post('/users', {'name': 'root', 'password': 'a-secret', 'type': 'admin'})
        root = {'Authorization': 'Basic ' + base64.b64encode(b'root:a-secret').decode()}
        task = {'id': 'disks', 'type': 'stream', 'script': TASK + '        .ntfy()\n', 'status': 'enabled'}
        self.assertEqual(member.request('POST', '/kapacitor/v1/tasks', task, root)[0], 200)

        def ring():
            member.request('POST', '/kapacitor/v1/write?db=telegraf&rp=autogen', f'disk,host=db-1 used=96.5 {time.time_ns()}', root)
            return phone.about('db-1')

        link = path_of(wait_for('the phone rings', ring, every=0.3)[0]['actions'][0]['url'])
        wrong = {'Authorization': 'Basic ' + base64.b64encode(b'proxy:x').decode()}
        self.assertEqual(member.request('GET', '/kapacitor/v1/alerts/events')[0], 401)
        for headers in ({}, wrong, FOREIGN):
            self.assertEqual(member.request('GET', link, headers=headers | HTML)[0], 200)
        self.assertEqual(member.request('POST', link, 'do=take&by=ann', FOREIGN), (200, 'Done: acknowledged by ann.\n'))
        self.assertEqual(member.request('POST', link, 'do=delete')[0], 400)
        self.assertEqual(member.request('DELETE', '/kapacitor/v1/alerts/links')[0], 401)
        # The answers are turned off.
        member.stop()
        member.config.write_text(re.sub(r'\Z', '\n[alert]\n  answer-links = false\n', member.config.read_text()))
        member.start()
        self.assertEqual(member.request('GET', link)[0], 404)


if __name__ == '__main__':
    if is_missing():
        print(f'NOT TESTED: links of notifications, {is_missing()} is missing')
        sys.exit(0)
    unittest.main(argv=[sys.argv[0], *[a for a in sys.argv[1:] if not pathlib.Path(a).is_dir()]], verbosity=2)
