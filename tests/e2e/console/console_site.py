"""A small site in the middle of an outage, and a browser whose page changes only through what its user does."""
import json
import pathlib
import re
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from browser import CUT, Browser  # noqa: E402
from cluster import Cluster, Failed, Sink, wait_for  # noqa: E402
from test_console import SHOTS  # noqa: E402

PASSWORD = 'a-secret'
MEMORY = """dbrp "telegraf"."autogen"
// Limit
var limit = 90.0
stream|from().measurement('mem').groupBy('host', 'dc', 'team')
    |alert().id('mem:{{ .Tags.host }}').crit(lambda: "used" > limit).stateChangesOnly().topic('ops')
"""
DB, WEB = [f'db-{i}' for i in range(6)], [f'web-{i}' for i in range(6)]

# The page gets no live updates, does not poll, and keeps its messages. So it is as stale as it can be when a second user acts.
# `pending` has its requests and short timers. While `fault` is set, each request for a change is refused, or loses its response.
STILL_PAGE = '''{
    const real = { fetch, setTimeout, clearTimeout, setInterval }
    window.pending = new Set()
    window.EventSource = class extends EventTarget { close() {} }
    window.setInterval = (run, ms) => ms == 4000 ? 0 : real.setInterval.call(window, run, ms)
    window.setTimeout = (run, ms = 0) => {
        if (ms > 1500) return ms == 10000 ? 0 : real.setTimeout.call(window, run, ms)
        const timer = real.setTimeout.call(window, () => { pending.delete(timer); run() }, Math.min(ms, 30))
        pending.add(timer)
        return timer
    }
    window.clearTimeout = (timer) => { pending.delete(timer); real.clearTimeout.call(window, timer) }
    window.fetch = async (url, options = {}) => {
        if (url.includes('/backtests')) return real.fetch.call(window, url, options)
        const fault = options.headers?.['Idempotency-Key'] && !options.body?.includes('dry-run') && window.fault
        if (fault == 'refuse') return Response.json({ error: 'the disk is full' }, { status: 503 })
        pending.add(options)
        try {
            const response = await real.fetch.call(window, url, options), text = await response.text()
            if (fault == 'lose') throw new TypeError('the connection is lost')
            return Object.assign(response, { text: async () => text })
        } finally {
            pending.delete(options)
        }
    }
}'''

# Finds a field by its name, a control by a selector, or a button by the beginning of its text. Only the topmost dialog can be used.
FIND = '''((target) => {
    const scope = document.querySelector("dialog[open]:has(form.prompt)") ?? document.querySelector("dialog[open]") ?? document
    const all = [...scope.querySelectorAll(/^[.#[]/.test(target) ? target : `[name="${target}"], button, summary`)]
    return all.find((e) => !e.disabled && e.checkVisibility() && (/^[.#[]/.test(target) || e.name == target || e.innerText.startsWith(target)))
})'''


class Site(unittest.TestCase):
    """Ann uses the browser, and ben the API. One rule alerts for six hosts of each of the teams db and web. A subclass sets `build`."""

    @classmethod
    def setUpClass(cls):
        cls.browser = Browser()
        cls.addClassCleanup(cls.browser.end)
        cls.browser.screen(1440, 900, False)
        cls.browser.devtools('Page.enable', {})
        cls.browser.devtools('Page.addScriptToEvaluateOnNewDocument', {'source': STILL_PAGE})

    def tearDown(self):
        self.assertEqual(self.browser.complaints(), [])

    def start(self, config=''):
        self.sink, phones = Sink(), Sink()  # A test may make `sink` fail, and the pages must still arrive.
        self.addCleanup(self.sink.close)
        self.addCleanup(phones.close)
        cluster = self.enterContext(Cluster(self.build, ('serverA',), '[backtest]\nlow-priority = false\n' + config)).start()
        self.member, self.is_signed_in = cluster.members[0], False
        for user in 'ben', 'ann':
            self.call('POST', '/users', {'name': user, 'password': PASSWORD, 'type': 'admin'})
            cluster.log_in(f'ben:{PASSWORD}')
        for person in 'ann', 'ben', 'eva':
            self.call('POST', '/oncall/people', {'id': person, 'contacts': [{'kind': 'post', 'options': {'url': phones.url}}]})
        for team, person in ('db', 'ann'), ('web', 'ben'):
            self.define_schedule(team, person)
            self.call('POST', '/alerts/topics/ops/handlers', {'id': team, 'kind': 'oncall', 'match': f'team={team}', 'options': {'schedule': team}})
        self.call('POST', '/tasks', {'id': 'mem', 'status': 'enabled', 'script': MEMORY})
        self.write_usage(99, *DB, *WEB)
        self.incident, = wait_for('one incident', lambda: [i['id'] for i in self.call('GET', '/alerts/incidents')['incidents'] if i['open'] == 12])
        wait_for('all page', lambda: all(alert.get('escalation', [{}])[0].get('next') for alert in self.call('GET', '/alerts/events')['events']))

    def call(self, method, path, body=None, user='ben'):
        login, self.member.login = self.member.login, self.member.login and f'{user}:{PASSWORD}'
        try:
            status, text = self.member.request(method, '/kapacitor/v1' + path, body)
        finally:
            self.member.login = login
        if status >= 300:
            raise Failed(f'{method} {path}: {status} {text}')
        return json.loads(text) if text.strip() else None

    def define_schedule(self, name, person, **settings):
        steps = [{'notify': 'on-call'}, {'notify': 'ben', 'after': '1h'}, {'notify': 'ann', 'after': '2h'}]
        self.call('POST', '/oncall/schedules', {'id': name, 'rotations': [{'people': [person]}], 'steps': steps, **settings})

    def write_usage(self, used, *hosts):
        self.member.write(''.join(f'mem,dc=ams,host={host},team={host.split("-")[0]} used={used}\n' for host in hosts), db='telegraf')

    def open(self, path, *texts):
        if not self.is_signed_in:
            self.browser.open(f'{self.member.url}/kapacitor/v1/me')
            login = {'method': 'POST', 'headers': {'Content-Type': 'application/json'}, 'body': json.dumps({'name': 'ann', 'password': PASSWORD})}
            self.is_signed_in = self.browser.eval(f'fetch("/kapacitor/v1/login", {json.dumps(login)}).then((response) => response.ok)')
        self.browser.open(self.member.url + path.replace('INCIDENT', self.incident))
        self.browser.until('!!document.querySelector("header.navbar")', 10)
        self.sees(*texts)

    def sees(self, *texts):
        """Waits until the page has nothing left to load, and shows the texts."""
        self.browser.until(f'!pending.size && {json.dumps(texts)}.every((text) => document.body.innerText.includes(text))', 10)

    def wait_for_control(self, target):
        self.browser.until(f'!pending.size && !!{FIND}({json.dumps(target)})', 10)

    def perform(self, *steps):
        """A step is a target of FIND to click, or a pair of a target and its new value. The event `input` ends the guard against double taps."""
        for step in steps:
            target, value = (step, None) if isinstance(step, str) else step
            self.browser.until(f'''(() => {{
                const control = !pending.size && {FIND}({json.dumps(target)}), value = {json.dumps(value)}
                if (!control) return false
                dispatchEvent(new Event("input"))
                if (value === null) control.click()
                else control.value = value, ["input", "change"].forEach((kind) => control.dispatchEvent(new Event(kind, {{ bubbles: true }})))
                return true
            }})()''', 10)

    def check_screen(self, name):
        """axe finds nothing, and nothing is cut or wider than the window."""
        self.sees()
        overflow = self.browser.eval('document.documentElement.scrollWidth - innerWidth')
        if SHOTS:
            pathlib.Path(SHOTS).mkdir(parents=True, exist_ok=True)
            self.browser.shot(f'{SHOTS}/{re.sub(r"[^a-z0-9]+", "-", name).strip("-")}.png')
        self.assertEqual((self.browser.axe(), self.browser.eval(CUT), overflow), ([], [], 0), name)
