#!/usr/bin/env python3
"""The console in a real Chromium, against three members with live data.

usage: test_console.py DEBUG_BUILD [RELEASE_BUILD] [unittest arguments]
       SHOTS=FOLDER keeps a picture of each screen there
"""
import base64
import functools
import gzip
import http.server
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import threading
import time
import unittest
import urllib.parse

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from browser import CUT, Browser  # noqa: E402
from cluster import ROOT, Cluster, Feeder, Sink, requires, soak_only, wait_for  # noqa: E402
from netns import Net  # noqa: E402

BUILD = pathlib.Path((sys.argv[2:] or sys.argv[1:])[0]).resolve()  # the faster one: nothing here is about memory
SHOTS = os.environ.get('SHOTS')
LIBRARY = next(pathlib.Path('/usr/lib').glob('*/faketime/libfaketimeMT.so.1'), None)
HOSTILE = '<img/src=x/onerror=window.hacked=1>'
LONG = 'node.eu-central-1.compute.internal/var/lib/containers/overlay2/' * 3

TASK = '''dbrp "telegraf"."autogen"
stream
    |from()
        .measurement('disk')
        .groupBy('host', 'dc')
    |alert()
        .id('{{ index .Tags "host" }}')
        .message('{{ index .Fields "used" | printf "%.1f" }} % used <b>now</b>')
        .details('<p>Runbook: <a href="https://wiki.example/disk">disk</a></p><img src="x" onerror="window.hacked=1">')
        .warn(lambda: "used" > 85.0)
        .crit(lambda: "used" > 95.0)
        .stateChangesOnly()
        .topic('disk')
'''


class World:
    """Disks whose values a test sets."""

    def __init__(self):
        self.used, self.rounds = {}, 0
        self.reset()

    def reset(self):
        self.used.update({'db-07': 96.1, 'db-03': 88.2, 'db-01': 50.0, HOSTILE: 97.0})
        self.used.update({f'web-{i}': 50.0 for i in range(5)})
        self.used.update({f'idle-{i}': 10.0 for i in range(20)})  # else half of all hosts would have an alert: one incident

    def lines(self):
        """Idle hosts report less often: "why" is up to date only while a node gets at most 2,048 points a minute."""
        now, has_idle = time.time_ns(), self.rounds % 4 == 0
        self.rounds += 1
        dc = {'w': 'west', 'd': 'north', '<': 'south', 'i': 'spare'}  # alerts of one place that begin together are one row
        return ''.join('disk,host={},dc={} used={} {}\n'.format(host.replace('=', r'\='), 'east' if host == 'db-01' else dc[host[0]], used, now)
                       for host, used in self.used.items() if has_idle or not host.startswith('idle'))


class Writer(Feeder):
    def __init__(self, members, lines):
        self.lock = threading.Lock()
        super().__init__([Telegraf(m) for m in members], lines, every=0.5)


class Telegraf:
    def __init__(self, member):
        self.member = member

    def write(self, lines):
        self.member.write(lines, db='telegraf')


class Proxy:
    """A reverse proxy that has a member below a path."""

    def __init__(self, path, member):
        proxy, self.strays = self, []

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                if not self.path.startswith(path + '/'):
                    proxy.strays.append(self.path)
                    return self.send_error(404)
                connection = member.connect(10)
                target = self.path.removeprefix(path).replace('%2F', '/')  # as nginx does it
                connection.request('GET', target, headers={k: v for k, v in self.headers.items() if k != 'Connection'})
                answer = connection.getresponse()
                self.send_response(answer.status)
                for name, value in answer.getheaders():
                    if name not in ('Transfer-Encoding', 'Connection'):
                        self.send_header(name, value)
                self.end_headers()
                if 'event-stream' not in answer.headers.get('Content-Type', ''):
                    self.wfile.write(answer.read())
                connection.close()

            def log_message(self, *args):
                pass

        self.server = http.server.ThreadingHTTPServer(('127.0.0.1', 0), Handler)
        self.server.daemon_threads = True
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        self.url = f'http://127.0.0.1:{self.server.server_address[1]}{path}'


def is_missing():
    return next((p for p in ('chromium', 'node', 'npm') if not shutil.which(p)), None)


@functools.cache
def chromium():
    """One for all: it takes long to start."""
    browser = Browser()
    unittest.addModuleCleanup(browser.end)
    return browser


class Console(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(BUILD)
        cls.addClassCleanup(cls.cluster.__exit__, None, None, None)
        cls.cluster.start().join()
        cls.a, cls.b, cls.c = cls.cluster.members
        cls.sink, cls.refuses = Sink(), Sink()
        cls.addClassCleanup(cls.sink.close)
        cls.addClassCleanup(cls.refuses.close)
        cls.refuses.status = 403
        cls.a.post('/alerts/topics/disk/handlers', {'id': 'pager', 'kind': 'post', 'options': {'url': cls.sink.url}})
        cls.a.post('/alerts/topics/disk/handlers', {'id': 'chat', 'kind': 'post', 'match': 'level() == WARNING', 'options': {'url': cls.refuses.url}})
        cls.a.post('/tasks', {'id': 'disk_filling', 'type': 'stream', 'script': TASK, 'status': 'enabled'})
        cls.a.post('/tasks', {'id': 'stopped', 'type': 'stream', 'script': TASK})
        for member in cls.cluster.members:
            wait_for('the task runs', lambda m=member: 'disk_filling' in m.running())
        cls.world = World()
        feeder = Writer(cls.cluster.members, cls.world.lines)
        cls.addClassCleanup(feeder.stop)
        wait_for('three alerts', lambda: len(cls.a.get('/alerts/events')['events']) == 3)
        cls.browser = chromium()

    def setUp(self):
        self.world.reset()
        for silence in self.a.get('/alerts/silences')['silences']:
            self.a.request('DELETE', f'/kapacitor/v1/alerts/silences/{silence["id"]}')
        wait_for('three alerts', lambda: len(self.a.get('/alerts/events')['events']) == 3)
        self.browser.screen(1440, 900, False)

    def tearDown(self):
        self.assertEqual(self.browser.complaints(), [])

    def open(self, path, *texts, member=None, script=True):
        self.browser.open((member or self.a).url + path)
        if script:  # the list stands in the first answer, before there is anything that hears a key
            self.browser.until('document.querySelector("header.navbar")', 10)
        self.browser.sees(*texts)
        return self.browser

    def shown(self, name, axe=True):
        """A screen is complete and accessible. Takes a picture on request."""
        if axe:
            self.assertEqual(self.browser.axe(), [], name)
        self.assertLessEqual(self.browser.eval('document.documentElement.scrollWidth - innerWidth'), 0, f'{name} is wider than the screen')
        self.assertEqual(self.browser.eval(CUT), [], f'{name} is cut')
        if SHOTS:
            pathlib.Path(SHOTS).mkdir(parents=True, exist_ok=True)
            self.browser.shot(f'{SHOTS}/{name}.png')

    # --- what is served ---

    def test_the_first_answer_has_the_list_and_is_small(self):
        accept = {'Accept': 'text/html,*/*', 'Accept-Encoding': 'gzip'}
        connection = self.a.connect(10)
        connection.request('GET', '/', headers=accept)
        answer = connection.getresponse()
        packed = answer.read()
        page = gzip.decompress(packed).decode()
        self.assertLess(len(packed), 14 * 1024)
        self.assertIn('db-07', page)
        self.assertIn('&lt;img/src=x/onerror=window.hacked=1&gt;', page)
        self.assertNotIn('<img', page)
        policy = answer.headers['Content-Security-Policy']
        self.assertIn("default-src 'none'; script-src 'self'; style-src 'sha256-", policy)
        self.assertNotIn('unsafe', policy)
        script = re.search(r'src="\.(/console/main-[0-9A-Z]+\.js)"', page)[1]
        connection.request('GET', script, headers=accept)
        answer = connection.getresponse()
        packed = answer.read()
        self.assertLess(len(packed), 40_000)
        self.assertIn('immutable', answer.headers['Cache-Control'])
        connection.request('GET', script)
        self.assertEqual(connection.getresponse().read(), gzip.decompress(packed))
        connection.close()
        for path in ('/', '/tasks', '/console/main-0.js'):
            self.assertEqual(self.a.request('GET', path)[0], 404, 'only those who ask for HTML get a page')

    def test_without_javascript_there_is_the_list(self):
        self.browser.script(False)
        self.addCleanup(self.browser.script, True)
        self.open('/', '2 critical alerts', 'db-07', 'Not acknowledged', script=False)
        self.shown('without-javascript', axe=False)  # which is a script

    def test_the_words(self):
        done = subprocess.run(['node', '--test', ROOT / 'web/test'], capture_output=True, text=True, timeout=60)
        self.assertEqual(done.returncode, 0, done.stdout)

    # --- alerts ---

    def test_alerts(self):
        b = self.open('/', '2 critical alerts, not acknowledged', 'db-03', '88.2 % used <b>now</b>', HOSTILE)
        self.assertIsNone(b.eval('window.hacked'))
        self.assertEqual(b.eval('document.querySelectorAll("main img, main b:not([class])").length'), 0)
        b.until('document.querySelector(".plot svg path")', 10)
        b.sees('What happened', 'pager accepted it', 'Comes from', 'Runbook: disk')
        self.assertEqual(b.eval('document.querySelector(".details a").href'), 'https://wiki.example/disk')
        self.shown('alerts')
        b.screen(1440, 900, True)
        self.shown('alerts-dark')
        b.click('.filters button:nth-child(2)')
        b.until('!document.querySelector(".rows").innerText.includes("db-07")', 5)
        self.assertIn('level=WARNING', b.eval('location.search'))
        self.open('/?filter=db-99', 'No open alert matches')
        self.assertNotIn('Nothing is wrong', b.text())

    def test_an_alert_is_raised_taken_and_ends_by_keyboard(self):
        b = self.open('/', 'Not acknowledged')
        b.eval('localStorage.clear()')
        b.until('document.activeElement.matches(".row.selected a")', 10)
        b.press('x', 'j', 'x')
        b.sees('2 rows marked')
        b.until('document.activeElement.matches(".row.selected a")', 10)
        b.press('s')
        b.sees('2 open alerts would be silenced')
        self.assertEqual(b.eval('document.activeElement.id'), 'why')
        b.press('Escape')
        b.sees('Not acknowledged')
        self.world.used['db-01'] = 99.0
        b.sees('db-01', seconds=10)
        b.press('f')
        b.type('host=db-01')
        b.until('document.querySelectorAll(".row").length == 1', 5)
        b.press('Escape', 'j', 'a')
        b.sees('Your name')
        b.type('ann')
        b.press('Enter')
        b.sees('Acknowledged', 'You acknowledged db-01.', 'acknowledged by ann')
        wait_for('another member knows it', lambda: any(e.get('by', {}).get('name') == 'ann' for e in self.b.get('/alerts/events')['events']))
        self.shown('taken')
        self.world.used['db-01'] = 40.0
        b.sees('Resolved', seconds=10)
        wait_for('the recovery is told', lambda: any(d.event['id'] == 'db-01' and d.event['level'] == 'OK' for d in self.sink.all()))

    @soak_only
    def test_an_answer_that_is_lost(self):
        """An action that is repeated at another member takes effect once, also when the first member completes it later."""
        b = self.open('/silences/new?host=db-03', '1 open alert would be silenced', member=self.c)
        b.eval('localStorage.setItem("name", "ben")')
        body = json.dumps({'alerts': [{'topic': 'disk', 'id': 'db-07'}], 'by': 'ann'})
        lost = self.c.connect(30)
        lost.connect()
        self.c.kill(signal.SIGSTOP)
        try:
            lost.request('POST', '/kapacitor/v1/alerts/take', body)
            b.press('Control+Enter')
            b.until('new URLSearchParams(location.search).get("as")', 5)
            since = self.b.request('POST', '/kapacitor/v1/alerts/take', body)[0]
            self.assertEqual(since, 200)
            b.open(self.b.url + b.eval('location.pathname + location.search'))
            b.sees('1 open alert would be silenced')
            b.eval('localStorage.setItem("name", "ben")')
            b.press('Control+Enter')
            b.sees('is silenced.')
        finally:
            self.c.kill(signal.SIGCONT)
        self.assertIn(lost.getresponse().status, (200, 503))  # It is refused if the pause was long enough to be noticed.
        lost.close()
        self.cluster.wait_alive()
        for member in self.cluster.members:
            wait_for('one of each', lambda m=member: sorted(s['author'] for s in m.get('/alerts/silences')['silences']) == ['ann', 'ben'])
        # Both members may have taken the alert for her. One acknowledgement stays, the same one everywhere.
        def agreed():
            first, *others = [m.get('/alerts/events/disk/db-07')['by'] for m in self.cluster.members]
            return all(by == first for by in others)
        wait_for('one acknowledgement', agreed)
        # A note does not change the time when the alert was taken.
        by = self.b.get('/alerts/events/disk/db-07')['by']
        self.b.post('/alerts/take', json.loads(body) | {'note': 'a new disk comes'})
        self.assertEqual(self.b.get('/alerts/events/disk/db-07')['by'], by | {'note': 'a new disk comes'})

    @soak_only
    def test_long_names(self):
        alert = {'labels': {'alertname': 'Full', 'host': LONG, 'topic': 'disk'}, 'annotations': {'summary': LONG}}
        self.assertEqual(self.a.request('POST', '/api/v2/alerts', [alert])[0], 200)
        self.addCleanup(self.a.request, 'POST', '/api/v2/alerts', [alert | {'endsAt': '2020-01-01T00:00:00Z'}])
        self.a.post('/tasks', {'id': 'x' * 100, 'type': 'stream', 'script': TASK})
        self.addCleanup(self.a.request, 'DELETE', f'/kapacitor/v1/tasks/{"x" * 100}')
        self.a.post('/alerts/silences', {'topic': 'other', 'duration': '10m', 'author': 'ann', 'comment': LONG})
        [name] = wait_for('it is open', lambda: [e['id'] for e in self.a.get('/alerts/events?filter=containers')['events']])
        wait_for('it is told', lambda: self.a.get(f'/alerts/deliveries?event={urllib.parse.quote(name)}&done=true')['deliveries'])
        address = f'/alerts/disk/{urllib.parse.quote(name, safe="")}'
        for width, height in ((360, 740), (1440, 900)):
            self.browser.screen(width, height, False)
            for screen, path, text in (('list', '/', 'containers'), ('alert', address, 'What happened'), ('tasks', '/tasks', 'xxx'),
                                       ('task', '/tasks/Full', 'containers'), ('deliveries', '/deliveries', 'containers'),
                                       ('silences', '/silences', 'topic=other'), ('new-silence', '/silences/new?topic=disk', 'would be silenced')):
                self.open(path, text)
                self.shown(f'long-{screen}-{width}', axe=False)

    def test_an_alert_of_another_program(self):
        """With many labels."""
        labels = {f'label_{i}': str(i) for i in range(100)}
        alert = {'labels': labels | {'alertname': 'Full', 'topic': 'other'}, 'generatorURL': 'http://prometheus.example/graph'}
        self.assertEqual(self.a.request('POST', '/api/v2/alerts', [alert])[0], 200)
        self.addCleanup(self.a.request, 'POST', '/api/v2/alerts', [alert | {'endsAt': '2020-01-01T00:00:00Z'}])
        b = self.open('/?filter=topic%3Dother', 'Comes from', 'All 100 tags')
        b.sees('Why did it fire?')
        self.assertNotIn('Task Full', b.text())
        b.press('s')
        b.sees('1 open alert would be silenced')
        self.assertEqual(b.eval('new URLSearchParams(location.search).getAll("about").length + document.querySelector("#where").value'), '1')

    @soak_only
    def test_an_alert_goes_into_a_chat_and_onto_paper(self):
        b = self.open('/alerts/disk/db-07', 'What happened', 'pager accepted it')
        b.eval('addEventListener("copy", (e) => { window.copied = ["plain", "html"].map((t) => e.clipboardData.getData(`text/${t}`)) })')
        b.press('y')
        link = f'{self.a.url}/alerts/disk/db-07'
        self.assertEqual(b.eval('window.copied'), [link, f'<a href="{link}">db-07</a>'])
        b.eval('getSelection().selectAllChildren(document.querySelector("article"))')
        text = b.eval('getSelection().toString()')
        self.assertRegex(text, r'^Critical for .*, not acknowledged\s+since [\d:]+\s+db-07\s+96.1 % used <b>now</b>( used is 96.1 now)?\s+Runbook: disk')
        self.assertNotIn('Copy link', text)
        b.devtools('Emulation.setEmulatedMedia', {'media': 'print'})
        self.addCleanup(b.devtools, 'Emulation.setEmulatedMedia', {'media': ''})
        for path in ('/alerts/disk/db-07', '/tasks/disk_filling?why=db-07'):
            self.open(path, 'Critical')
            b.until('![...document.querySelectorAll("main, .pane")].some((e) => e.scrollHeight > e.clientHeight + 1)', 5)

    def test_an_address_of_what_is_gone(self):
        self.open('/alerts/disk/db-99', 'It is not open, and nothing more is known of it.', 'Nothing in the last 30 days.')

    @soak_only
    def test_a_clock_that_is_wrong_by_an_hour(self):
        self.browser.ahead(3_600_000)
        self.addCleanup(self.browser.ahead, 0)
        b = self.open('/alerts/disk/db-07', 'Critical for')
        self.assertRegex(b.text(), r'Critical for \d+ (s|min), ')
        wait_for("the server's time in the header",
                 lambda: time.strftime('%H:%M') in b.eval('document.querySelector("header time").innerText'))

    @soak_only
    def test_below_a_path_of_a_reverse_proxy(self):
        proxy = Proxy('/tools/kap', self.a)
        self.addCleanup(proxy.server.shutdown)
        b = self.browser
        b.open(f'{proxy.url}/alerts/disk/{urllib.parse.quote(HOSTILE, safe="")}')
        b.sees('Critical for', 'pager accepted it')
        b.eval('[...document.querySelectorAll("a")].find((a) => a.innerText == "disk_filling").click()')
        b.sees('Pipeline')
        self.assertEqual(b.eval('location.pathname'), '/tools/kap/rules/disk_filling')
        self.open(f'/alerts/disk/{urllib.parse.quote(HOSTILE)}', 'Critical for', 'pager accepted it')  # as typed
        self.assertEqual([p for p in proxy.strays if '/console/' not in p], [])

    def test_many_alerts_are_one_row(self):
        for i in range(4):
            self.world.used[f'web-{i}'] = 90.0
        b = self.open('/', 'disk_filling: 4 of 5 hosts in west')
        b.eval('[...document.querySelectorAll(".row a")].find((a) => a.innerText.includes("west")).click()')
        b.sees('4 of 4 alerts are open.', 'hosts with dc=west', 'What happened', 'pager: ')
        self.shown('many')
        # Its address, when some of them are over.
        address = b.eval('location.pathname + location.search')
        self.world.used['web-0'] = self.world.used['web-1'] = 50.0
        wait_for('two are over', lambda: self.a.get('/alerts/events?filter=web&state=ended')['total'] == 2)
        self.open(address, '2 of 4 alerts are open.', '2 alerts, 2 ended', member=self.b)

    @soak_only
    def test_a_second_tap_does_nothing(self):
        b = self.open('/alerts/disk/db-07', 'not acknowledged')
        b.eval('localStorage.setItem("name", "ann")')
        # The test moves the page's clock: on a busy machine the button changes late.
        b.eval("""window.clock = Date.now()
                  Date.now = () => clock
                  window.released = 0
                  window.fetch = ((ask) => (to, how) => { released += /release$/.test(to); return ask(to, how) })(window.fetch)
                  document.querySelector(".action-bar .primary").click()""")
        b.sees('You acknowledged db-07.', 'Unacknowledge')
        b.eval('clock += 900; document.querySelector(".action-bar .primary").click()')
        self.assertEqual(b.eval('released'), 0)
        b.eval('clock += 200; document.querySelector(".action-bar .primary").click()')
        b.sees('not acknowledged')

    # --- silences ---

    def test_a_silence_says_what_it_hits_before_it_is_made(self):
        b = self.open('/alerts/disk/db-03', 'Warning for')
        b.press('s')
        b.sees('1 open alert would be silenced', 'db-03', 'Not touched')
        self.shown('new-silence')
        b.eval('localStorage.setItem("name", "ben")')
        b.press('Control+Enter')
        b.sees('is silenced.', 'End it', 'ben')
        self.shown('silences')
        silenced = wait_for('all members know it', lambda: self.c.get('/alerts/events?state=silenced')['events'])
        self.assertEqual([e['id'] for e in silenced], ['db-03'])
        wait_for('all members know it', lambda: self.b.get('/alerts/events?state=silenced')['events'])
        page = self.b.get('/alerts/silences?limit=1&filter=BEN')
        self.assertEqual((page['total'], [s['hits'] for s in page['silences']]), (1, [1]))
        self.assertEqual(self.b.get('/alerts/silences?limit=1&filter=ann')['total'], 0)
        b.eval('[...document.querySelectorAll("button")].find((b) => b.innerText == "End it").click()')
        b.sees('Nothing is silenced')

    @soak_only
    def test_a_silence_for_some_hours_of_each_night(self):
        b = self.open('/silences/new?topic=backup', '0 open alerts would be silenced')
        b.eval('localStorage.setItem("name", "ben")')
        b.eval('[...document.querySelectorAll("button")].find((b) => b.innerText == "other…").click()')
        b.until('document.querySelector("input[name=from]")', 5)
        b.eval("""for (const [name, value] of [["days", "mon-fri"], ["from", "22:00"], ["to", "06:00"]]) {
                    const field = document.querySelector(`input[name=${name}]`)
                    field.value = value
                    field.dispatchEvent(new Event("input", {bubbles: true}))
                  }""")
        b.press('Control+Enter')
        b.sees('mon-fri 22:00 to 06:00', 'until it is ended')
        [silence] = wait_for('another member knows it', lambda: self.b.get('/alerts/silences')['silences'])
        self.assertEqual(silence['windows'], [{'days': 'mon,tue,wed,thu,fri', 'from': '22:00', 'to': '06:00'}])

    # --- deliveries ---

    def lost(self):
        answer = self.a.get('/alerts/deliveries?result=given-up&handler=chat&event=db-03')
        return [d for d in answer['deliveries'] if 'dead-letter' in d]

    def test_what_did_not_arrive_is_sent_again(self):
        before = len(self.lost())
        self.world.used['db-03'] = 50.0
        wait_for('it is over', lambda: self.a.get('/alerts/events/disk/db-03')['level'] == 'OK')
        self.world.used['db-03'] = 88.2
        wait_for('the latest of several is given up', lambda: len(self.lost()) > max(before, 1))
        b = self.open('/deliveries', 'chat has been failing since', 'dead letter', '403', 'Answer', 'What was sent', '"level": "WARNING"')
        self.shown('deliveries')
        self.refuses.status = 200
        self.addCleanup(setattr, self.refuses, 'status', 403)
        # The answer to the first try is lost.
        b.eval('window.fetch = ((ask) => (to, how) => /replay$/.test(to) ? ask(to, how).then(() => ask(to, how)) : ask(to, how))(window.fetch)')
        b.press('r')
        wait_for('it arrives', self.refuses.all)
        b.until('![...document.querySelectorAll("h2")].some((h) => h.innerText === "Dead letters")', 10)
        self.assertNotIn('Not sent', b.text())
        self.assertEqual([d.event['id'] for d in self.refuses.all()].count('db-03'), 1, 'only the latest state of the alert')

    def test_each_notification_has_its_own_dead_letter(self):
        before = len(self.lost())
        for n in (1, 2):
            self.world.used['db-03'] = 50.0
            wait_for('it is over', lambda: self.a.get('/alerts/events/disk/db-03')['level'] == 'OK')
            self.world.used['db-03'] = 88.2
            wait_for('it is given up', lambda n=n: len(self.lost()) == before + n)
        letters = {d['id']: d['event-time'] for d in self.a.get('/alerts/dead-letters')['dead-letters']}
        self.assertEqual([letters.pop(d['dead-letter']) for d in self.lost()], [d['time'] for d in self.lost()])

    @soak_only
    def test_a_handler_gets_other_settings(self):
        where = '/alerts/topics/settings/handlers'
        self.a.post(where, {'id': 'tickets', 'kind': 'slack', 'options': {'channel': '#old'}})
        self.a.post('/tasks', {'id': 'tickets', 'type': 'stream', 'status': 'enabled', 'script': TASK.replace("topic('disk')", "topic('settings')")})
        self.addCleanup(self.forget, 'tickets')
        self.addCleanup(self.a.request, 'DELETE', '/kapacitor/v1/alerts/topics/settings')
        self.addCleanup(self.a.request, 'DELETE', f'/kapacitor/v1{where}/tickets')
        self.addCleanup(self.a.request, 'DELETE', '/kapacitor/v1/tasks/tickets')
        wait_for('it is given up', lambda: self.a.get('/alerts/deliveries?result=given-up&handler=tickets&event=db-07')['deliveries'])
        b = self.open('/alerts/settings/db-07', 'Send it again, or change the settings of')
        b.eval('[...document.querySelectorAll("a.block-link")].find((a) => a.innerText.startsWith("Send it again")).click()')
        b.sees('Dead letters', 'Discard…', 'tickets')
        b.eval('[...document.querySelectorAll(".delivery-table tr")].find((r) => r.innerText.includes("tickets")).querySelector("button").click()')
        b.sees('to tickets (slack)')
        b.eval('[...document.querySelectorAll("button")].find((b) => b.innerText == "Change its settings").click()')
        b.until('document.querySelector(".form-fields [name=channel]")?.value == "#old" && document.querySelector(".form-fields input[type=password]")', 10)
        self.shown('settings')
        for name, value in ('channel', '#new'), ('token', 'xoxb-1'):
            b.click(f'.form-fields [name={name}]')
            b.press('Control+a')
            b.type(value)
        b.click('.form-fields button[type=submit]')
        b.sees('tickets is saved.')
        wait_for('another member knows it', lambda: self.b.get(f'{where}/tickets')['options'] == {'channel': '#new'})
        slack = wait_for('the token is set', lambda: self.a.get('/config/slack')['elements'][0]['options']['token'])
        self.assertIs(slack, True)

    def forget(self, handler):
        for letter in self.a.get('/alerts/dead-letters')['dead-letters']:
            if letter['handler'] == handler:
                self.a.request('DELETE', f'/kapacitor/v1/alerts/dead-letters/{letter["id"]}')

    # --- tasks ---

    def test_tasks_and_why(self):
        script = TASK.replace('"used" >', '"usd" >').replace("topic('disk')", "topic('none')")
        self.a.post('/tasks', {'id': 'wrong_field', 'type': 'stream', 'script': script, 'status': 'enabled'})
        self.addCleanup(self.a.request, 'DELETE', '/kapacitor/v1/tasks/wrong_field')
        wait_for('its points fail', lambda: self.a.get('/explain/wrong_field')['nodes'][-1]['errors'])
        b = self.open('/tasks', '3 rules, 1 of them cannot alert', 'all points fail', 'disk_filling', 'stopped')
        self.shown('tasks')
        b.click('a[href="/rules/disk_filling"]')
        b.sees('Pipeline', 'from1')
        script_name = b.eval('document.scripts[0].src').rpartition('/')[2]
        b.until(f'localStorage.getItem("last:{script_name}:/tasks/disk_filling?script-format=raw")', 10)  # The cache is kept by version.
        b = self.open('/tasks/disk_filling?why=db-03', 'used was 88.2. A warning needs more than 85.', 'critical', 'Condition', 'short')
        b.until('document.querySelector(".plot svg path")', 10)
        b.sees('measurement disk, groupBy host, dc', 'used 88.2', 'warning, 6.8 below critical', 'runs on all 3 members, watches 29 series')
        self.shown('why')
        b.sees('a minute', seconds=15)
        # Another moment: a click on the plot, or its address.
        b.eval('location.assign("/tasks/disk_filling?why=db-03&at=2001-01-01T00:00:00Z")')
        b.sees('No values are stored for that time')

    # --- the cluster ---

    def test_the_cluster(self):
        b = self.open('/cluster', 'All 3 members are online', 'serverB', 'delivers', 'What happened')
        b.until('document.querySelectorAll(".throughput-chart polyline").length == 3', 5)
        events = {'member is listed', "this member delivers the cluster's alerts"}
        wait_for('joins and leaders', lambda: events <= {e['text'] for e in self.a.get('/cluster/log?events=true&limit=1000')['entries']})
        self.assertNotIn('cluster ID changed', b.text())
        self.shown('cluster')

    def test_who_is_on_call(self):
        for person in ('ann', 'ben'):
            self.a.post('/oncall/people', {'id': person, 'contacts': [{'kind': 'post', 'options': {'url': self.sink.url}}]})
            self.addCleanup(self.a.request, 'DELETE', f'/kapacitor/v1/oncall/people/{person}')
        self.a.post('/oncall/schedules', {'id': 'db', 'rotations': [{'people': 'ann'}, {'people': 'carl', 'hours': '02:00-02:01'}]})
        self.addCleanup(self.a.request, 'DELETE', '/kapacitor/v1/oncall/schedules/db')
        b = self.open('/oncall', 'ann is on call', 'there is no person "carl"', 'Somebody else takes over', 'On call')
        b.eval('document.querySelector("[name=person]").value = "ben"')
        b.eval('document.querySelector("[name=to]").value = new Date(Date.now() + 864e5).toISOString().slice(0, 16)')
        b.eval('document.querySelector("form .primary").click()')
        b.sees('ben is on call', 'ben takes over')
        time.sleep(1.1)  # a second tap within a second does nothing
        b.until('document.querySelector(".weeks .active")?.innerText.startsWith("ben")', 10)
        self.shown('oncall')
        b.screen(390, 844, True)
        self.shown('phone-oncall')
        b.eval('[...document.querySelectorAll("button")].find((b) => b.innerText.includes("ben’s turn")).click()')
        b.sees('Both people are told')
        time.sleep(1.1)
        b.eval('document.querySelector(".prompt .primary").click()')
        b.sees('ann is on call')

    @soak_only
    def test_find(self):
        b = self.open('/', 'Not acknowledged')
        b.press('/')
        b.type('db-07')
        b.sees('Open alerts', 'Silence host=db-07')
        self.shown('find')
        b.press('Enter')
        b.until('location.pathname == "/alerts/disk/db-07"', 5)
        b.press('/')
        b.type('db-01')  # it has never alerted
        b.sees('Rules that watch it', 'disk_filling', '1 series, OK')
        b.eval('[...document.querySelectorAll(".search-result")].find((h) => h.innerText.includes("1 series, OK")).click()')
        b.until('new URLSearchParams(location.search).get("why") == "db-01"', 10)
        b.until('!document.querySelector("dialog")', 10)
        b.press('?')
        b.sees('All keys')
        self.shown('keys')
        b.press('Escape')
        b.until('!document.querySelector("dialog")', 10)
        b.press('g', 'c')
        b.until('location.pathname == "/cluster"', 10)

    @soak_only
    def test_on_the_phone(self):
        self.browser.screen(390, 844, True)
        b = self.open('/', '2 critical', 'db-07')
        self.shown('phone-alerts')
        small = '''[...document.querySelectorAll("a, button, input")].filter((e) => e.offsetParent && !e.closest("p, header, .row")
                   && e.getBoundingClientRect().height < 44).map((e) => e.outerHTML)'''
        self.assertEqual(b.eval(small), [])
        b.screen(390, 300, True)
        b.eval('document.querySelector("main").scrollTop = 50')
        b.eval('document.querySelector(".row a[href$=db-07]").click()')
        b.sees('Acknowledge', 'Critical for')
        b.until('document.querySelector("main").scrollTop == 0', 5)
        b.click('.back-link')
        b.until('document.querySelector("main").scrollTop == 50', 5)
        b.screen(390, 844, True)
        b.eval('document.querySelector(".row a[href$=db-07]").click()')
        b.sees('Acknowledge', 'Critical for')
        self.shown('phone-alert')
        b.eval('[...document.querySelectorAll("button")].find((b) => b.innerText.startsWith("Silence")).click()')
        b.sees('would be silenced', 'only db-07')
        self.shown('phone-silence')
        for path in ('/silences', '/deliveries', '/tasks', '/cluster'):
            self.open(path, 'More')
            b.until('document.querySelector("main h1")', 5)
            self.shown(f'phone-{path[1:]}')

    @soak_only
    def test_when_the_member_goes_away_the_page_goes_on_at_another(self):
        b = self.open('/alerts/disk/db-07', 'Live from serverC', 'Critical for', member=self.c)
        b.until('localStorage.getItem("members")', 10)
        self.c.kill()
        self.addCleanup(self.cluster.wait_alive)
        self.addCleanup(self.c.start)
        b.devtools('Network.enable', {})
        b.devtools('Network.setBlockedURLs', {'urls': ['*/ping']})
        b.sees('serverC has not answered for', 'Switch to', 'No other member answers, either.', seconds=20)
        b.devtools('Network.setBlockedURLs', {'urls': []})
        b.until('!document.body.innerText.includes("No other member answers")', 15)
        self.shown('away')
        b.press('m')
        b.sees('Live from server', 'Critical for')
        self.assertNotIn(str(self.c.http), b.eval('location.host'))
        self.assertEqual(b.eval('location.pathname'), '/alerts/disk/db-07')
        self.open('/cluster', 'serverC is down')
        self.shown('cluster-away')
        self.open('/deliveries', 'serverC does not answer. This list may be incomplete')


class Later(unittest.TestCase):
    """Eight days later: which rules have never alerted is known after restarts, and to a member that came since."""

    @unittest.skipUnless(LIBRARY, 'needs the package faketime')
    @soak_only
    def test_rules_that_never_alerted(self):
        cluster = Cluster(BUILD, ['serverA', 'serverB'])
        self.addCleanup(cluster.__exit__, None, None, None)
        a, b = cluster.members
        for member in (a, b):  # each task runs at one of them, and moves
            member.set_task_redundancy(1)
        a.start()
        for name in ('fires', 'never'):
            script = TASK.replace("'disk'", f"'{name}'")
            a.post('/tasks', {'id': name, 'type': 'stream', 'status': 'enabled', 'script': script})
        a.write(f'fires,host=a,dc=b used=99 {time.time_ns()}\n', db='telegraf')
        a.write(f'fires,host=a,dc=b used=1 {time.time_ns() + 1}\n', db='telegraf')
        wait_for('it has alerted', lambda: self.alerts(a) == {'fires': 1, 'never': 0})
        a.stop()
        for member in (a, b):
            command = ['env', f'LD_PRELOAD={LIBRARY}', 'FAKETIME=+8d', 'FAKETIME_DONT_FAKE_MONOTONIC=1', 'FAKETIME_FORCE_MONOTONIC_FIX=0',
                       *member.command()]
            member.command = lambda command=command: command
        cluster.start().join()
        for member in (a, b):
            wait_for('both tasks run', lambda m=member: all(t['executing'] for t in m.get('/tasks?fields=executing')['tasks']))
            look = wait_for('the rule is listed', lambda m=member: [t for t in m.get('/activity')['look-at']['tasks'] if t['trouble']['kind'] == 'never-alerted'])
            self.assertEqual([t['id'] for t in look], ['never'])
            self.assertEqual(look[0]['trouble']['text'], 'in 8 d')
            wait_for('the numbers are the same', lambda m=member: self.alerts(m) == {'fires': 1, 'never': 0})

    @staticmethod
    def alerts(member):
        return {t['id']: t['activity'] and t['activity']['alerts'] for t in member.get('/tasks?fields=activity')['tasks']}


class Posted(unittest.TestCase):
    """Alerts of other programs end when they said, whatever happens to the server in between."""

    def test_a_restart(self):
        cluster = Cluster(BUILD, ['serverE'])
        self.addCleanup(cluster.__exit__, None, None, None)
        member = cluster.start().members[0]
        ends = time.time() + 4
        alert = {'labels': {'alertname': 'Full'}, 'endsAt': time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime(ends + 1))}
        self.assertEqual(member.request('POST', '/api/v2/alerts', [alert | {'endsAt': '2100-01-01T00:00:00Z'}])[0], 200)
        self.assertEqual(member.request('POST', '/api/v2/alerts', [alert])[0], 200)  # the latest post counts
        member.stop()
        member.start()
        wait_for('it ends', lambda: member.get('/alerts/events?state=ended')['total'], 30)
        self.assertGreaterEqual(time.time(), ends)


class Login(unittest.TestCase):
    """A server with users: without a login nothing is shown, and readers change nothing."""

    def test_login(self):
        cluster = Cluster(BUILD, ['serverD'])
        self.addCleanup(cluster.__exit__, None, None, None)
        member = cluster.members[0]
        member.config.write_text(member.config.read_text().replace('log-enabled = false', 'log-enabled = false\n  auth-enabled = true'))
        cluster.start()
        member.post('/users', {'name': 'root', 'password': 'a-secret', 'type': 'admin'})
        b = chromium()
        b.screen(1440, 900, False)
        b.open(member.url + '/tasks?u=root&p=wrong')
        b.sees('Sign in', 'The name, password or token that came with this request is wrong.')
        self.assertEqual(b.eval('location.pathname + location.search'), '/tasks')
        self.assertEqual(b.axe(), [])
        b.until('document.activeElement.matches("input[autocomplete=username]")', 10)
        b.type('root')
        b.press('Tab')
        b.type('wrong')
        b.press('Enter')
        b.sees('the name or the password is wrong')
        b.click('input[type=password]')
        b.press('Control+a')
        b.type('a-secret')
        b.press('Enter')
        b.sees('0 rules', 'Sign out')
        # A login ends while the user types.
        b.open(member.url + '/silences/new?host=a')
        b.sees('0 open alerts would be silenced')
        b.click('#why')
        b.devtools('Network.clearBrowserCookies', {})
        b.type('a new disk')
        b.press('Control+Enter')
        b.sees('With your name')
        b.click('input[autocomplete=username]')
        b.type('root')
        b.press('Tab')
        b.type('a-secret')
        b.press('Enter')
        b.sees('Not silenced. You were signed out. Please try again.')
        self.assertEqual((b.eval('document.title'), b.eval('document.querySelector("#why").value')), ('New silence · Kapacitor', 'a new disk'))
        b.press('Control+Enter')
        b.sees('is silenced.', 'a new disk')
        b.click('.toast button')
        b.sees('Nothing is silenced')
        b.open(member.url + '/tasks')
        b.sees('0 rules')
        member.request('POST', '/kapacitor/v1/users', {'name': 'feed', 'password': 'password', 'type': 'normal', 'permissions': ['write_points']},
                       {'Authorization': 'Basic ' + base64.b64encode(b'root:a-secret').decode()})
        b.eval('[...document.querySelectorAll("button")].find((b) => b.innerText == "Sign out").click()')
        b.sees('With your name')
        b.click('input[autocomplete=username]')
        b.type('feed')
        b.press('Tab')
        b.type('password')
        b.press('Enter')
        b.sees('feed is not allowed to see this', 'read_api')
        # Who may only look sees all and finds nothing to change it with.
        member.request('POST', '/kapacitor/v1/users', {'name': 'eve', 'password': 'password', 'type': 'normal', 'permissions': ['read_api']},
                       {'Authorization': 'Basic ' + base64.b64encode(b'root:a-secret').decode()})
        b.click('input[autocomplete=username]')
        b.press('Control+a')
        b.type('eve')
        b.press('Tab')
        b.press('Control+a')
        b.type('password')
        b.press('Enter')
        b.sees('read only', '0 rules')
        for path, text in (('/silences', 'Nothing is silenced'), ('/cluster', 'This member'), ('/deliveries', 'no handlers'), ('/', 'No rule is running, so nothing can alert')):
            b.open(member.url + path)
            b.sees('read only', text)
            names = b.eval('[...document.querySelectorAll("main button")].map((b) => b.innerText)')
            self.assertEqual([n for n in names if re.search('silence|Add|Remove|Disable|Send|cknowledge|New', n)], [], path)
        # What was sent is for those who see the options of handlers.
        root, eve = ({'Authorization': 'Basic ' + base64.b64encode(who).decode()} for who in (b'root:a-secret', b'eve:password'))
        path = '/kapacitor/v1/'
        handler = {'id': 'file', 'kind': 'log', 'options': {'path': f'{cluster.folder}/alerts.log'}}
        member.request('POST', path + 'alerts/topics/disk/handlers', handler, root)
        member.request('POST', path + 'tasks', {'id': 'disk', 'type': 'stream', 'status': 'enabled', 'script': TASK}, root)
        member.request('POST', path + 'write?db=telegraf&rp=autogen&precision=n', f'disk,host=a,dc=b used=99 {time.time_ns()}', root)

        def first(who):
            return next(iter(json.loads(member.request('GET', path + 'alerts/deliveries?result=sent&body=true', headers=who)[1])['deliveries']), None)
        self.assertIn('"message":"99.0 % used', wait_for('it is told', lambda: first(root))['body'])
        self.assertEqual((first(eve)['event'], first(eve).get('body')), ('a', None))
        self.assertEqual(['alerts.log' in member.request('GET', path + 'alerts/receivers', headers=who)[1] for who in (root, eve)], [True, False])
        # A responder acknowledges and silences, but does not end alerts.
        member.request('POST', path + 'users', {'name': 'ann', 'password': 'password', 'type': 'normal', 'permissions': ['respond_api']}, root)
        b.devtools('Network.clearBrowserCookies', {})
        b.open(member.url + '/alerts/disk/a')
        b.until('document.activeElement.matches("input[autocomplete=username]")', 10)
        b.type('ann')
        b.press('Tab')
        b.type('password\n')
        b.sees('Silence…', 'What happened')
        self.assertNotRegex(b.text(), 'read only|End…')
        b.press('a')
        b.sees('acknowledged by ann')


@requires('namespaces', 'virtual networks')
class Cut(unittest.TestCase):
    """Members that do not reach each other, and a browser that reaches both."""

    @soak_only
    def test_a_member_does_not_agree(self):
        net = Net(BUILD, ('m1', 'm2'))
        self.addCleanup(net.close)
        one, two = net.start().hosts
        b = chromium()
        b.screen(1440, 900, False)
        b.open(one.url + '/')
        b.sees('No rule is running')
        net.cut([one], [two])
        b.sees(f'{two.address} does not agree', 'reaches nobody else', seconds=40)
        self.assertEqual(b.axe(), [])
        if SHOTS:
            b.shot(f'{SHOTS}/does-not-agree.png')
        b.eval('[...document.querySelectorAll("a")].find((a) => a.innerText == "See it there").click()')
        b.until(f'location.host == "{two.address}:9092"', 10)
        net.heal()
        b.until('!document.body.innerText.includes("does not agree")', 30)


if __name__ == '__main__':
    if is_missing():
        print(f'NOT TESTED: the console, {is_missing()} is missing')
        sys.exit(0)
    rest = [a for a in sys.argv[1:] if not pathlib.Path(a).is_dir()]
    unittest.main(argv=sys.argv[:1] + rest, verbosity=2)
