#!/usr/bin/env python3
"""The console's forms for rules, in Chromium: on Telegraf's data, and in PromQL with a real Prometheus and node_exporter.

usage: test_rule_forms.py DEBUG_BUILD [RELEASE_BUILD] [unittest arguments]
       SHOTS=FOLDER keeps a picture of each screen there
"""
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from browser import CUT, Browser  # noqa: E402
from cluster import Cluster, soak_only, wait_equal, wait_for  # noqa: E402
from endpoint import Endpoint  # noqa: E402
from prometheus_site import NodeExporter, Prometheus  # noqa: E402
from telegraf import Host  # noqa: E402

BUILD = pathlib.Path([argument for argument in sys.argv[1:] if pathlib.Path(argument).is_dir()][-1]).resolve()
SHOTS = os.environ.get('SHOTS')

RULE_FILE = '''groups:
- name: node
  interval: 2s
  rules:
  - alert: MemoryLow
    expr: |
      node_memory_MemAvailable_bytes
        / node_memory_MemTotal_bytes < 0.0001
    for: 1m30s
    keep_firing_for: 5m
    labels: {severity: warning, team: db}
    annotations:
      summary: "{{ $labels.instance }} hasn't much left"
      description: |
        Look at the largest processes.
        Then ask the team.
  - alert: Gone
    expr: absent(up{job="test"})
'''


class Forms(unittest.TestCase):
    """Each test has an empty server, on which Ann is on call."""

    def start(self, configure=lambda folder: ''):
        cluster = self.enterContext(Cluster(BUILD, ('serverA',), '[backtest]\nlow-priority = false\n'))
        self.member, self.folder, self.pages = cluster.members[0], cluster.folder, []
        self.member.config.write_text(self.member.config.read_text() + configure(self.folder))
        cluster.start()
        phone = Endpoint(lambda request: self.pages.append(json.loads(request.body)) or (200, b''))
        self.addCleanup(phone.close)
        self.member.post('/oncall/people', {'id': 'ann', 'contacts': [{'kind': 'post', 'options': {'url': phone.url}}]})
        self.member.post('/oncall/schedules', {'id': 'ops', 'rotations': [{'people': ['ann']}]})
        self.browser = Browser()
        self.addCleanup(self.browser.end)
        self.browser.screen(1440, 900, False)
        self.open('/tasks', '0 rules')
        self.browser.eval('localStorage.setItem("name", "ann")')

    def tearDown(self):
        self.assertEqual(self.browser.complaints(), [])

    def open(self, path, *texts):
        self.browser.open(self.member.url + path)
        self.browser.sees(*texts)

    def click(self, label):
        self.browser.click(f'main :is(a, button:enabled, summary)::-p-text({label})')

    def wait_for_value(self, selector, value):
        self.browser.until(f'document.querySelector({json.dumps(selector)})?.value === {json.dumps(value)}', 20)

    def save(self, message, buttons=('Save', 'Save and enable')):
        self.click(buttons[0])
        self.browser.submit(f'[aria-label=Review] button:enabled::-p-text({buttons[1]})')
        self.browser.sees(message)

    def check_screen(self, name):
        """The screen is accessible and fits, on a desktop and on a phone, in light and in dark."""
        for width, height, scheme in (1440, 900, 'dark'), (390, 844, 'dark'), (390, 844, 'light'), (1440, 900, 'light'):
            self.browser.resize(width, height)
            self.browser.devtools('Emulation.setEmulatedMedia', {'features': [{'name': 'prefers-color-scheme', 'value': scheme}]})
            self.browser.until(f'!!document.querySelector(".tabs") === {json.dumps(width < 600)} && !document.querySelector("[aria-busy=true]")', 60)
            self.assertEqual(self.browser.axe() + self.browser.eval(CUT), [], f'{name}, {width} wide, {scheme}')
            if SHOTS:
                self.browser.resize(width, 2400 if width < 600 else 1200 if scheme == 'dark' else height)
                self.browser.shot(f'{SHOTS}/{name}-{width}-{scheme}.png')

    def wait_for_pages(self, *pages):
        wait_equal('the pages', lambda: [(re.split(' is | are ', page['message'])[0], page['level']) for page in self.pages], list(pages), 60)


class OnTelegraf(Forms):
    def setUp(self):
        self.start()
        self.hosts = [Host('db-1'), Host('web-1')]
        self.member.write(''.join(host.collect(time.time() - age) for age in range(1800, 0, -60) for host in self.hosts), 'telegraf')
        wait_for('the data are known', lambda: self.member.get('/input/schema')['databases'])

    def report_disks(self, *percentages):
        for host, percentage in zip(self.hosts, percentages):
            host.disk = percentage
        self.member.write(''.join(host.collect(time.time()) for host in self.hosts), 'telegraf')

    def test_only_a_critical_disk_pages_unless_warnings_are_chosen_too(self):
        self.open('/new', 'On data from Telegraf')
        self.browser.click('a[href$="form=limit"]')
        self.browser.select('[name=measurement]', 'disk')
        self.wait_for_value('[name=field]', 'used_percent')
        self.browser.sees('Critical alerts page who is on call in ops. Warnings appear in the list of alerts, and notify nobody.', 'used_percent 12 to 40')
        text = self.browser.text()
        self.assertLess(text.index('Measurement'), text.index('Critical above'))
        self.assertNotIn('Nobody would be notified', text)
        self.check_screen('telegraf')
        self.save('disk_full runs.')

        self.report_disks(85, 40)
        self.report_disks(85, 99)
        self.wait_for_pages(('disk_full:web-1:/', 'CRITICAL'))
        self.assertIn('disk_full:db-1:/', self.member.client('kapacitor', 'alert', 'list', 'level=warning')[1])
        self.report_disks(40, 40)
        self.wait_for_pages(('disk_full:web-1:/', 'CRITICAL'), ('disk_full:web-1:/', 'OK'))
        self.assertIn('Health: ok', self.member.client('kapacitor', 'status')[1])

        self.member.request('DELETE', '/kapacitor/v1/alerts/topics/oncall-ops/handlers/page')
        self.open('/tasks/disk_full/edit', 'This rule does not page who is on call')
        self.save('disk_full is saved.', ('Review and save', 'Save'))
        self.assertEqual(self.member.get('/alerts/topics/oncall-ops/handlers/page')['match'], 'level=critical')

        self.member.post('/oncall/schedules', {'id': 'web', 'rotations': [{'people': ['ann']}]})
        self.open('/tasks/disk_full/edit', 'who is on call (schedule ops)')
        self.browser.click('[name=page-warnings]')
        self.browser.sees('Warnings page too.')
        self.browser.select('[name=notify]', 'onCall:web')
        self.browser.sees('on call in web. Warnings page too.')
        self.save('disk_full is saved.', ('Review and save', 'Save'))
        self.pages.clear()
        self.report_disks(85, 40)
        self.wait_for_pages(('disk_full:db-1:/', 'WARNING'))

        self.open('/new?form=change', 'This rule raises only warnings, so they page who is on call in ops.')
        self.save('system_change runs.')
        self.assertIn(".onCall('ops')", self.member.get('/tasks/system_change')['script'])
        script = self.member.get('/tasks/system_change?script-format=raw')['script'].replace(".onCall('ops')", ".topic('oncall-ops')")
        self.member.request('PATCH', '/kapacitor/v1/tasks/system_change', {'script': script})
        self.open('/tasks/system_change/edit', 'This rule never pages')

    def test_a_new_rule_pages_and_keeps_its_name_and_a_new_handler_gets_its_alerts(self):
        chat = {'kind': 'log', 'options': {'path': str(self.folder / 'chat.log')}}
        self.member.post('/alerts/topics/ops/handlers', {'id': 'chat', **chat})
        self.browser.resize(390, 844)
        self.open('/new?form=limit&example=disk', 'Critical alerts page who is on call in ops')
        before = self.browser.until('location.hash', 20)
        self.browser.fill('.rule-name input', 'Disk Full Web')
        self.browser.sees('It is saved as disk-full-web.')
        self.browser.until(f'location.hash !== {json.dumps(before)}', 20)
        self.browser.devtools('Page.reload', {})
        self.browser.until('performance.getEntriesByType("navigation")[0].type === "reload"', 20)
        self.wait_for_value('.rule-name input', 'Disk Full Web')
        self.browser.doubleClick('.action-bar .primary:enabled')
        self.browser.sees('Ready to save disk-full-web')
        self.click('Save and enable')
        self.browser.sees('disk-full-web runs.')

        self.open('/new?form=limit&example=disk', 'Limits')
        self.browser.fill('.rule-name input', 'disk full web')
        self.browser.sees('There is a rule disk-full-web already')

        self.browser.resize(1440, 1200)
        self.open('/deliveries', 'No rule sends alerts to the handler chat', 'No rule uses its topic')
        self.click('New handler')
        self.wait_for_value('[name=topic]', 'oncall-ops')
        self.browser.sees('It gets the alerts of disk-full-web.')
        self.browser.fill('[name=topic]', 'db')
        self.browser.sees('This handler gets no alerts yet')
        self.check_screen('unfed-topic')
        self.browser.resize(1440, 1200)
        self.click('Use the topic oncall-ops')
        self.wait_for_value('[name=topic]', 'oncall-ops')
        self.assertNotIn('gets no alerts', self.browser.text())

        self.member.post('/alerts/topics/ops/handlers', {'id': 'pass', 'kind': 'publish', 'options': {'topics': ['db']}})
        self.member.request('PUT', '/kapacitor/v1/alerts/heartbeats/backup', {'interval': '26h', 'topic': 'db'})
        self.assertEqual(self.member.get('/alerts/sources')['topics']['db'], {'tasks': [], 'heartbeats': ['backup'], 'handlers': ['pass']})

    def test_the_limits_do_not_move_while_the_backtest_runs_again(self):
        self.open('/new?form=limit&example=disk', '0 alerts in')
        self.browser.until('!document.querySelector(".backtest progress")', 20)
        shift = self.browser.eval("""new Promise((resolve) => {
            const pane = document.querySelector('.backtest')
            const readTop = () => pane.querySelector('.limit-line.colour-CRITICAL').getBoundingClientRect().top
            new MutationObserver(() => {
              const progress = pane.querySelector('progress')
              if (!progress) return
              const top = readTop()
              progress.style.display = 'none'
              resolve(top - readTop())
            }).observe(pane, { childList: true, subtree: true })
            Array.from(pane.querySelectorAll('button')).find((button) => button.innerText === 'Read the data again').click()
        })""")
        self.assertEqual(shift, 0)

    def test_the_example_fires_when_its_limit_is_dragged_below_the_value(self):
        self.open('/new?form=limit&example=disk', '0 alerts in')
        self.browser.drag('.limit-line.colour-CRITICAL', 135)
        self.browser.sees('2 notifications in')  # The handler that saving will add counts already.
        self.assertNotRegex(self.browser.eval('document.querySelector(".backtest").innerText'), 'oncall-ops/page|input log')
        self.assertTrue(12 < float(self.browser.eval('document.querySelector("#value-crit").value')) < 40)
        self.click('Save')
        self.browser.sees('Ready to save disk_full', 'every alert of this rule is critical')
        self.check_screen('telegraf-review')
        self.click('Save and enable')
        self.browser.sees('disk_full runs.')
        self.report_disks(40, 5)
        self.wait_for_pages(('disk_full:db-1:/', 'CRITICAL'))

        self.open('/new?form=limit', 'Limits')
        self.browser.select('[name=measurement]', 'net')
        self.browser.select('[name=field]', 'bytes_recv')
        self.browser.sees('bytes_recv seems to be a counter')
        self.save('net_limit runs.')
        self.assertEqual([handler['handler'] for handler in self.member.get('/alerts/handlers')['handlers'] if handler['topic']], ['page'])


class InPromql(Forms):
    def start_with_prometheus(self):
        def configure(folder):
            self.exporter = NodeExporter(folder / 'exporter').start()
            self.addCleanup(self.exporter.kill)
            self.prometheus = Prometheus(folder / 'prometheus', self.exporter).start()
            self.addCleanup(self.prometheus.kill)
            return f'[[prometheus]]\nurls = ["{self.prometheus.url}"]\ninterval = "2s"\nquery-offset = "0s"\n'
        self.start(configure)
        self.prometheus.wait_for_series('avg(rate(node_cpu_seconds_total[5m]))', 1)
        self.browser.eval('localStorage.setItem("days", "1")')

    def paste(self, text, selector='body'):
        self.browser.until(f'!!document.querySelector({json.dumps(selector)})', 20)
        self.browser.eval(f'''{{
            const clipboardData = new DataTransfer()
            clipboardData.setData("text/plain", {json.dumps(text)})
            document.querySelector({json.dumps(selector)}).dispatchEvent(new ClipboardEvent("paste", {{ clipboardData, bubbles: true, cancelable: true }}))
        }}''')

    def wait_for_expression(self, text):
        self.browser.until(f'document.querySelector(".expression .cm-content")?.innerText === {json.dumps(text)}', 20)

    def export_rules(self, name):
        """Returns the exported rule file, which promtool must accept and which must change nothing when it is applied."""
        site = self.folder / 'exported'
        self.member.client('kapacitor', 'export', site)
        self.assertEqual(list(site.glob('tasks/*')), [])
        subprocess.run(['promtool', 'check', 'rules', site / 'rules' / name], check=True, capture_output=True)
        self.assertIn('0 added, 0 changed, 0 removed', self.member.client('kapacitor', 'apply', site)[1])
        return (site / 'rules' / name).read_text()

    def test_a_full_disk_pages_and_is_exported(self):
        self.start_with_prometheus()
        self.open('/new', 'On data in Prometheus')
        self.check_screen('new-rule')
        self.browser.click('a[href$="form=promql&example=disk"]')
        self.browser.sees('of 1 series would alert', 'they page who is on call in ops')
        shown, disk = float(self.browser.eval('document.querySelector(".present-values li b").innerText')), shutil.disk_usage('/')
        self.assertAlmostEqual(shown, 100 * disk.used / (disk.used + disk.free), delta=3)
        self.browser.fill('#value-limit', '100')
        self.browser.sees('Now: 0 of 1 series', 'No alerts in', seconds=60)
        self.browser.drag('.limit-line', 230)
        self.browser.sees('Now: 1 of 1 series', '1 notification in', 'Who is on call in ops', seconds=60)
        self.browser.fill('[name=runbook]', 'https://wiki.example/disk')
        self.check_screen('promql')
        self.save('console.DiskFull runs.')
        self.wait_for_pages(('/ on one', 'CRITICAL'))
        self.assertRegex(self.pages[0]['message'], r'^/ on one is \d+ % full$')
        self.browser.sees('Now: 1 of 1 series would alert')  # The page of the saved rule has its values too.
        exported = self.export_rules('console.yml')
        for text in "alert: 'DiskFull'", "oncall: 'ops'", "severity: 'critical'", 'https://wiki.example/disk':
            self.assertIn(text, exported)

    @soak_only
    def test_each_example_alerts_on_node_exporter(self):
        self.start_with_prometheus()
        for example, alert, severity in ('memory', 'MemoryFull', 'warning'), ('cpu', 'ProcessorsBusy', 'critical'), ('down', 'HostDown', 'critical'):
            self.open(f'/new?form=promql&example={example}', 'of 1 series would alert')
            value = float(self.browser.eval('document.querySelector(".present-values li b").innerText'))
            self.assertTrue(value == 1 if example == 'down' else -5 < value <= 100, value)
            if example != 'down':
                self.browser.fill('#value-limit', '-50')
            self.browser.select('[name=for]', '')
            self.browser.select('[name=severity]', severity)
            self.browser.sees('Only critical alerts page' if severity == 'warning' else 'they page who is on call')
            self.save(f'console.{alert} runs.')
        wait_for('the warning', lambda: 'MemoryFull' in self.member.client('kapacitor', 'alert', 'list', 'level=warning')[1])
        self.wait_for_pages(('The processors of one', 'CRITICAL'))
        self.exporter.kill()
        wait_for('the page for the host', lambda: 'one of the job test does not answer' in [page['message'] for page in self.pages], 60)
        self.assertNotIn('memory', ' '.join(page['message'] for page in self.pages))

    def test_a_rule_of_a_file_opens_in_the_form_and_keeps_the_rest(self):
        self.start_with_prometheus()
        (self.folder / 'site/rules').mkdir(parents=True)
        (self.folder / 'site/rules/node.yml').write_text(RULE_FILE)
        self.member.client('kapacitor', 'apply', self.folder / 'site')
        before = self.member.get('/tasks/node.MemoryLow?script-format=raw')['script']
        self.open('/tasks/node.MemoryLow/edit', 'rules/node.yml', 'Now: 0 of 1 series', 'No alerts in', 'not changed')
        for selector, value in ('#value-limit', '0.0001'), ('[name=operator]', '<'), ('[name=for]', '90s'), ('[name=keep-firing-for]', '5m'), ('[name=label-value]', 'db'):
            self.wait_for_value(selector, value)
        self.check_screen('promql-of-a-file')
        self.browser.fill('#value-limit', '0.0002')
        self.browser.sees('1 line changed')
        self.save('node.MemoryLow is saved.', ('Review and save', 'Save'))
        self.assertEqual(self.member.get('/tasks/node.MemoryLow?script-format=raw')['script'], before.replace('0.0001', '0.0002'))
        self.assertIn('< 0.0002', self.export_rules('node.yml'))
        self.assertIn('it would have raised no alert', self.member.client('kapacitor', 'backtest', '-last', '1m', 'node.MemoryLow', check=False)[1])

        self.open('/tasks/node.Gone/edit', 'returns nothing now, so nothing would alert', 'not changed')
        self.wait_for_value('[name=operator]', '')
        script = self.member.get('/tasks/node.Gone?script-format=raw')['script'] + "        .onCall('ops')\n"
        self.member.request('PATCH', '/kapacitor/v1/tasks/node.Gone', {'script': script})
        self.open('/tasks/node.Gone/edit', 'Values', ".onCall('ops')")  # The form would lose the edit, so the script opens as text.

    def test_typed_and_pasted_text(self):
        self.start_with_prometheus()
        self.member.post('/alerts/topics/alertmanager/handlers', {'id': 'chat', 'kind': 'log', 'options': {'path': str(self.folder / 'chat.log')}})
        self.open('/new', 'A rule in PromQL')
        self.paste('node_memory_MemFree_bytes < 1e3\n')
        self.wait_for_expression('node_memory_MemFree_bytes')
        self.wait_for_value('#value-limit', '1000')

        self.browser.fill('.expression .cm-content', 'node_memory_MemAv')
        self.browser.click('.cm-tooltip-autocomplete li::-p-text(ailable_bytes)')
        self.browser.type(' >= 5')
        self.browser.click('[name=summary]')
        self.wait_for_expression('node_memory_MemAvailable_bytes')
        self.wait_for_value('[name=operator]', '>=')
        self.browser.fill('.expression .cm-content', 'rate(up')
        self.browser.sees('Prometheus refuses the expression')
        self.assertTrue(self.browser.eval('document.querySelector(".screen-header .primary").disabled'))
        self.check_screen('promql-error')

        self.paste('- alert: A\n      expr: up\n      fro: 5m\n', '.expression .cm-content')
        self.browser.sees('line 3: a rule cannot have the key "fro"')
        self.open('/new?form=script', 'Values')
        self.paste(RULE_FILE.replace('\n', '\r\n'), '.cm-content')
        self.click('Make a rule of it')
        self.wait_for_value('.rule-name input', 'MemoryLow')
        self.browser.select('[name=pasted]', '1')
        self.wait_for_expression('absent(up{job="test"})')
        self.browser.sees('they page who is on call in ops, now ann. They also go to chat.')
        self.browser.until('location.hash && !document.querySelector(".screen-header .primary").disabled', 20)
        self.save('console.Gone runs.')
        exported = self.export_rules('console.yml')
        for text in "interval: '2s'", "oncall: 'ops'":
            self.assertIn(text, exported)

        self.member.post('/alerts/topics/alertmanager/handlers', {'id': 'all', 'kind': 'oncall', 'options': {'schedule': 'ops'}})
        self.open('/new?form=promql&example=down', 'With these labels, alerts go to')  # A label would page a second time.
        self.assertNotIn('do not page', self.browser.text())

    def test_without_a_store_the_form_names_the_section(self):
        self.start()
        self.open('/new?form=promql&example=down', '[[prometheus]]', 'It waits for a Prometheus to query')
        self.browser.until('location.hash', 20)  # The script has been generated.
        self.assertTrue(self.browser.eval('document.querySelector(".screen-header .primary").disabled'))
        self.check_screen('promql-without-store')


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + [a for a in sys.argv[1:] if not pathlib.Path(a).is_dir()], verbosity=2)
