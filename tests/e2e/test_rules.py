#!/usr/bin/env python3
"""Rules that are changed in the console: their effect on past data, versions and forms. Two members, InfluxDB and Chromium.

usage: test_rules.py DEBUG_BUILD [RELEASE_BUILD] [unittest arguments]
       SHOTS=FOLDER keeps a picture of each screen there
"""
import json
import os
import pathlib
import shutil
import sys
import threading
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from browser import Browser  # noqa: E402
from cluster import Cluster, soak_only, wait_for  # noqa: E402
from influxdb import InfluxDB  # noqa: E402

BUILD = pathlib.Path((sys.argv[2:] or sys.argv[1:])[0]).resolve()
SHOTS = os.environ.get('SHOTS')

RULE = '''dbrp "telegraf"."autogen"

// Warn above (percent)
var warn = 80.0

stream
    |from()
        .measurement('cpu')
        .groupBy('host')
    |alert()
        .id('{{ index .Tags "host" }}')
        .warn(lambda: "busy" > warn)
        .crit(lambda: "busy" > 95.0)
        .stateChangesOnly()
        .topic('ops')
'''


def points():
    """A day of two hosts: peaks of 81 and of 90."""
    now = int(time.time()) // 60 * 60
    for i in range(1440):
        for host, top in (('a', 81), ('b', 90)):
            yield f'cpu,host={host} busy={top if 120 <= i % 240 < 130 else 40}.0 {now - 60 * (1440 - i)}'


class Rules(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(BUILD, ('serverA', 'serverB'), '[backtest]\n  low-priority = false\n')
        cls.addClassCleanup(cls.cluster.__exit__, None, None, None)
        cls.influx = InfluxDB(cls.cluster.folder, subscriber=False)
        cls.addClassCleanup(cls.influx.stop)
        cls.influx.start()
        cls.influx.query('CREATE DATABASE telegraf')
        cls.influx.write(list(points()), 'telegraf')
        for m in cls.cluster.members:
            m.config.write_text(m.config.read_text().replace('  enabled = false\n  default = true\n',
                                                             f'  urls = ["{cls.influx.url}"]\n  disable-subscriptions = true\n  default = true\n'))
        cls.cluster.start().join()
        cls.a, cls.b = cls.cluster.members
        cls.a.post('/alerts/topics/ops/handlers', {'id': 'pager', 'kind': 'log', 'options': {'path': str(cls.cluster.folder / 'alerts.log')}})
        cls.browser = Browser()
        cls.addClassCleanup(cls.browser.end)
        cls.browser.open(cls.a.url)
        cls.browser.eval('localStorage.setItem("name", "ben"), localStorage.setItem("days", "1")')

    def setUp(self):
        self.browser.screen(1440, 900, False)
        self.a.request('DELETE', '/kapacitor/v1/tasks/cpu')
        wait_for('the other member has deleted it', lambda: self.b.request('GET', '/kapacitor/v1/tasks/cpu')[0] == 404)
        self.a.post('/tasks', {'id': 'cpu', 'type': 'stream', 'script': RULE, 'status': 'enabled', 'note': 'first', 'by': 'ann'})
        wait_for('the other member has it', lambda: self.b.request('GET', '/kapacitor/v1/tasks/cpu')[0] == 200)

    def tearDown(self):
        self.assertEqual(self.browser.complaints(), [])

    def open(self, path, *texts, member=None):
        b = self.browser
        b.open((member or self.a).url + path)
        b.until('document.querySelector("header.navbar")', 10)
        b.sees(*texts)
        return b

    def shown(self, name, axe=True):
        if axe:
            self.assertEqual(self.browser.axe(), [], name)
        # A phone zooms out until all of a page fits.
        width = self.browser.eval('Math.max(document.documentElement.scrollWidth, innerWidth)')
        self.assertIn(width, (1440, 320), f'{name} is wider than the screen')
        if SHOTS:
            pathlib.Path(SHOTS).mkdir(parents=True, exist_ok=True)
            self.browser.shot(f'{SHOTS}/{name}.png')

    def versions(self, member=None):
        return [(v['version'], v['user'], v['note']) for v in (member or self.a).get('/tasks/cpu/versions')['versions']]

    # --- versions ---

    def test_clients(self):
        folder = self.cluster.folder / 'rules'
        (folder / 'tasks').mkdir(parents=True, exist_ok=True)
        (folder / 'tasks/cpu.tick').write_text(RULE.replace('80.0', '84.0'))
        self.a.client('kapacitor', 'define', 'cpu', '-tick', folder / 'tasks/cpu.tick', '-note', 'fewer alerts')
        wait_for('the other member has it', lambda: len(self.versions(self.b)) == 2)
        (folder / 'tasks/cpu.tick').write_text(RULE.replace('80.0', '86.0'))
        self.b.client('kapacitor', 'apply', '-note', 'for the night', folder)
        self.assertEqual(self.versions(self.b), [(3, '', 'for the night'), (2, '', 'fewer alerts'), (1, 'ann', 'first')])
        wait_for('all members have the same', lambda: self.a.get('/tasks/cpu/versions') == self.b.get('/tasks/cpu/versions'))
        _, text = self.a.client('kapacitor', 'versions', 'cpu', '-restore', '1')
        self.assertEqual([line.split()[0] for line in text.splitlines()], ['Version', '4', '3', '2', '1'])
        self.assertIn('version 1 again', text)
        self.assertEqual(self.a.client('kapacitor', 'versions', 'cpu', '-script', '4')[1], RULE)
        self.assertTrue(self.a.get('/tasks/cpu')['executing'])
        status, text = self.a.request('PATCH', '/kapacitor/v1/tasks/cpu', {'script': RULE + '// x\n', 'if-version': 3})
        self.assertEqual((status, json.loads(text)['newer']['version']), (409, 4))
        self.assertEqual(self.a.request('GET', '/kapacitor/v1/tasks/cpu/versions/9')[0], 404)

    def test_two_members_at_once(self):
        def save(member, name):
            self.assertEqual(member.request('PATCH', '/kapacitor/v1/tasks/cpu', {'script': f'{RULE}// {name}\n', 'by': name})[0], 200)
        threads = [threading.Thread(target=save, args=one) for one in ((self.a, 'ben'), (self.b, 'tom'))]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        wait_for('both versions are at both', lambda: self.versions(self.a) == self.versions(self.b) and len(self.versions()) == 3)
        self.assertEqual(sorted(v[1] for v in self.versions()), ['ann', 'ben', 'tom'])
        latest = self.versions()[0][1]
        for member in self.a, self.b:
            wait_for('the task has the latest', lambda m=member: m.get('/tasks/cpu?script-format=raw')['script'] == f'{RULE}// {latest}\n')

    def test_check(self):
        def errors(script):
            return [{k: v for k, v in e.items() if k != 'message'} for e in self.a.post('/scripts/check', {'script': script})['errors']]
        found = self.a.post('/scripts/check', {'script': RULE})
        self.assertEqual((found['errors'], found['type'], found['dbrps']), ([], 'stream', [{'db': 'telegraf', 'rp': 'autogen'}]))
        self.assertEqual([(v.get('name'), v.get('level'), v['label'], v['text'], v['line'], v['column'], v['length']) for v in found['values']],
                         [('warn', None, 'Warn above (percent)', '80.0', 4, 12, 4), (None, 'crit', '"busy" > 95.0', '95.0', 13, 32, 4)])
        self.assertEqual(errors(RULE.replace('"busy" > warn', '"\U0001f4a5" = warn')),
                         [{'line': 12, 'column': 28, 'length': 1, 'correction': '=='}])
        [unknown] = errors(RULE.replace('|alert()', '|alrt()'))
        self.assertEqual([unknown[k] for k in ('line', 'column', 'length', 'correction')], [10, 5, 5, '|alert'])
        words = self.a.get('/scripts/words')
        alert, = (n for n in words['nodes'] if n['name'] == 'alert')
        self.assertTrue(all(p['about'] for p in alert['properties']))
        self.assertTrue({'abs', 'sigma'} <= {f['name'] for f in words['functions']})
        data = self.a.get('/data?db=telegraf&measurement=cpu')
        self.assertEqual(data, {'fields': [{'name': 'busy', 'type': 'float'}], 'tags': ['host']})

    # --- the page ---

    def test_a_value(self):
        b = self.open('/tasks/cpu/edit', 'Warn above', '24 notifications', 'as before')
        b.click('[aria-label="Warn above: more"]')
        b.sees('12 fewer notifications', '12 instead of 24', '6 lost', 'saved: 80')
        self.shown('value')
        b.screen(1440, 900, True)
        self.shown('value-dark', axe=False)
        address = b.eval('location.pathname + location.hash')
        b.open(self.b.url + address)  # another member goes on with it
        b.sees('1 line changed, not saved', '12 fewer notifications')
        b.eval('localStorage.setItem("name", "ben")')
        # An observer runs before the browser handles the next key.
        b.eval('''new MutationObserver(() => { window.focused ??= document.querySelector(".reason input")?.matches(":focus") })
                  .observe(document.body, { childList: true, subtree: true })''')
        b.press('Control+s')
        b.sees('What changes', 'var warn = 82.0')
        self.assertTrue(b.eval('window.focused'), 'the field has the focus as soon as it is drawn')
        b.type('short peaks')
        self.shown('review')
        b.press('Control+Enter')
        b.sees('cpu is saved.')
        self.assertEqual(self.versions(self.b), [(2, 'ben', 'short peaks'), (1, 'ann', 'first')])
        self.assertEqual(self.b.get('/tasks/cpu?script-format=raw')['script'], RULE.replace('80.0', '82.0'))

    def test_two_people(self):
        b = self.open('/tasks/cpu/edit', 'Warn above')
        b.click('[aria-label="Warn above: more"]')
        b.sees('saved: 80')
        script = RULE + '// see the wiki\n'
        self.assertEqual(self.b.request('PATCH', '/kapacitor/v1/tasks/cpu', {'script': script, 'note': 'a link', 'by': 'tom'})[0], 200)
        wait_for('it arrives', lambda: len(self.versions()) == 2)
        b.press('Control+s')
        b.sees('What changes')
        b.press('Control+Enter')
        b.sees('tom saved another version', 'a link', 'different lines')
        self.shown('conflict')
        b.click('.banner .primary')
        b.sees('What changes')
        b.eval('new Promise((done) => setTimeout(done, 1100))')  # a key press within a second of a click has no effect
        b.press('Control+Enter')
        b.sees('cpu is saved.')
        self.assertEqual(self.a.get('/tasks/cpu?script-format=raw')['script'], script.replace('80.0', '82.0'))
        self.assertEqual([v[:2] for v in self.versions()], [(3, 'ben'), (2, 'tom'), (1, 'ann')])

    def test_the_way_back(self):
        self.a.request('PATCH', '/kapacitor/v1/tasks/cpu', {'script': RULE.replace('80.0', '88.0'), 'by': 'tom'})
        b = self.open('/tasks/cpu/versions', 'first', 'ann', 'tom', '2 versions')
        b.press('j', 'j')
        b.sees('What changes when version 1 is used again', 'var warn = 80.0', '12 more notifications')
        self.shown('versions')
        b.press('Control+Enter')
        b.sees('cpu is as it was in version 1.', '3 versions')
        self.assertEqual(self.versions()[0], (3, 'ben', 'version 1 again'))

    def test_the_editor(self):
        b = self.open('/tasks/cpu/edit', 'as before')
        b.until('document.querySelector(".cm-content")', 10)
        b.click('.cm-content')
        b.press('Escape')
        b.sees('Values')
        b.press('Control+End')
        b.type('.noRec')
        b.sees('noRecoveries')
        time.sleep(0.2)  # a key right after the list has opened is not meant for it
        b.press('Enter')
        b.type(')')
        b.until('document.querySelector(".cm-content").innerText.includes(".noRecoveries()")', 5)
        b.sees('changed, not saved')
        b.press('Control+Home')
        b.type('var x = 1 = 2\n')
        b.until('document.querySelector(".cm-lintRange-error")', 5)
        b.sees('before the error in line 1')
        b.press('F8')
        b.sees('Write ==')
        self.shown('editor')

    @soak_only
    def test_a_form(self):
        b = self.open('/tasks', 'New rule')
        b.press('n')
        b.sees('What should raise an alert?', 'Full soon')
        self.shown('forms')
        b.click('a[href$="form=limit"]')
        b.sees('An alert for each')
        b.select('select[name=field]', 'busy')  # InfluxDB has these data, and none have arrived here
        b.click('[aria-label="Remove filter 1"]')
        b.sees('24 notifications')
        self.shown('form')
        b.press('Control+s')
        b.sees('The script of cpu_limit')
        b.press('Control+Enter')
        b.sees('cpu_limit runs.')
        self.addCleanup(self.a.request, 'DELETE', '/kapacitor/v1/tasks/cpu_limit')
        self.assertTrue(self.a.get('/tasks/cpu_limit')['executing'])

    @soak_only
    def test_a_template(self):
        self.a.post('/templates', {'id': 'busy', 'type': 'stream', 'script': RULE.replace('dbrp "telegraf"."autogen"\n', '')})
        self.addCleanup(self.a.request, 'DELETE', '/kapacitor/v1/templates/busy')
        b = self.open('/new', 'Templates', 'busy')
        b.click('a[href$="template=busy"]')
        b.sees('Database and retention policy', '24 notifications')
        b.click('[aria-label="Warn above: more"]')
        b.sees('12 notifications')
        b.click('.rule-name input')
        b.type('cpu_busy')
        b.press('Control+s')
        b.sees('The script of cpu_busy')
        b.press('Control+Enter')
        b.sees('cpu_busy runs.')
        self.addCleanup(self.a.request, 'DELETE', '/kapacitor/v1/tasks/cpu_busy')
        task = self.a.get('/tasks/cpu_busy')
        self.assertEqual((task['template-id'], task['vars']['warn']['value']), ('busy', 82))

    @soak_only
    def test_the_phone(self):
        self.browser.screen(320, 740, True)
        b = self.open('/tasks/cpu/edit', 'as before')
        self.assertFalse(b.eval('!!document.querySelector(".cm-content")'))
        b.click('[aria-label="Warn above: more"]')
        b.sees('12 fewer notifications')
        self.shown('phone-value')
        self.open('/tasks/cpu/versions?version=1', 'first')
        self.shown('phone-versions')
        self.open('/new?form=for_a_time', 'For at least')
        self.shown('phone-form')


if __name__ == '__main__':
    missing = next((p for p in ('chromium', 'node', 'npm', 'influxd') if not shutil.which(p)), None)
    if missing:
        print(f'NOT TESTED: the screens for rules, {missing} is missing')
        sys.exit(0)
    rest = [a for a in sys.argv[1:] if not pathlib.Path(a).is_dir()]
    unittest.main(argv=sys.argv[:1] + rest, verbosity=2)
