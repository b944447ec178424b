#!/usr/bin/env python3
"""Prometheus' rule files in the commands, the load directory and the console, and their results beside `promtool test rules`.

usage: test_rule_files.py DEBUG_BUILD [RELEASE_BUILD]
       KAP_SEED=N chooses other series and rules
"""
import collections
import datetime
import json
import os
import pathlib
import signal
import subprocess
import sys
import unittest
import urllib.parse
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from browser import Browser  # noqa: E402
from cluster import Cluster, make_random, soak_only, wait_for  # noqa: E402
from prometheus_site import Exporter, Prometheus  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
RULES = r'''groups:
- name: hosts
  interval: 1h
  limit: 5
  rules:
  - &down
    alert: Down
    expr: up == 0
    labels: {severity: page}
    annotations: {summary: "it's {{ $labels.job }}\r\ndbrp C:\\"}
  - {<<: *down, labels: {severity: info}, for: 1h30m}
---
kind: PrometheusRule
spec:
  groups:
  - {name: more, rules: [{alert: Full, expr: free < 1}, {record: 'job:up', expr: up}]}
'''
IDS = ['a.Down.info', 'a.Down.page', 'a.Full']


class Site(unittest.TestCase):
    """A member and a Prometheus, which the test starts."""

    def setUp(self):
        cluster = self.enterContext(Cluster(BUILD, names=('serverA',)))
        self.folder, self.member, self.exporter = cluster.folder, cluster.members[0], Exporter()
        self.addCleanup(self.exporter.close)
        self.store = Prometheus(self.folder / 'prometheus', self.exporter)
        self.addCleanup(lambda: self.store.process and self.store.kill())
        self.member.write_config(f'[[prometheus]]\nurls = ["{self.store.url}"]\nquery-offset = "0s"\nexternal-url = "http://p.example/x"\n')
        self.site = self.folder / 'site'
        self.file = self.site / 'rules/a.yml'
        self.file.parent.mkdir(parents=True)

    def run_client(self, *args, code=0):
        got, output = self.member.client('kapacitor', *map(str, args), check=False)
        self.assertEqual(got, code, output)
        return output

    def list_tasks(self):
        return sorted(task['id'] for task in self.member.get('/tasks?fields=type')['tasks'])


class Files(Site):
    def test_apply_check_and_export(self):
        self.member.start().post('/tasks', {'id': 'other', 'script': 'dbrp "a"."b"\nstream|from()|log()'})
        self.file.write_bytes(RULES.replace('\n', '\r\n').encode('utf-8-sig'))
        self.assertIn('a.yml:16: warning: recording rules must stay in Prometheus: job:up', self.run_client('check', '-strict', self.file))
        plan = self.run_client('apply', '-plan', self.site)
        self.assertEqual((plan.count('+ task'), plan.count('has no handler'), self.list_tasks()), (3, 1, ['other']))
        self.assertEqual(self.run_client('apply', '-prune', self.site).count('warning: the store has not checked'), 1)
        self.assertEqual(self.list_tasks(), [*IDS, 'other'])

        copy, before = self.folder / 'copy', self.file.read_bytes()
        self.run_client('disable', 'a.Full')
        self.run_client('export', copy)
        self.assertEqual(sorted(str(p.relative_to(copy)) for p in copy.glob('*/*')), ['rules/a.yml', 'tasks/a.Full.yaml', 'tasks/other.yaml'])
        subprocess.run(['promtool', 'check', 'rules', copy / 'rules/a.yml'], check=True, capture_output=True)
        self.assertIn('4 unchanged', self.run_client('apply', '-prune', copy))
        self.assertIn('a.yml:16: warning: the rule file is kept', self.run_client('export', '-force', self.site))
        self.assertEqual(self.file.read_bytes(), before)

        self.file.write_text(RULES.replace('1h30m', 'soon').replace('Full', 'Empty'))
        self.assertIn('a.yml:11: error: for: not a valid duration', self.run_client('check', self.site, code=1))
        output = self.run_client('apply', '-prune', self.site, code=3)
        self.assertIn('a.yml:11: for: not a valid duration', output)
        self.assertNotIn('a.Down.info: is not in the directory', output)
        self.file.parent.rename(self.folder / 'away')
        self.run_client('apply', '-prune', self.site)
        self.assertEqual(self.list_tasks(), [*IDS, 'other'])
        self.file.parent.mkdir()
        self.file.write_text(RULES.replace('C:', 'D:').replace('Full', 'Empty'))
        self.assertIn('1 added, 2 changed, 1 removed, 1 unchanged', self.run_client('apply', '-prune', self.site))

    def test_invalid_promql_refuses_its_file(self):
        self.store.start().wait_for_series('vector(1)', 1)
        self.member.start()
        self.file.write_text(RULES)
        self.run_client('apply', self.site)
        self.file.write_text(RULES.replace('up == 0', 'up = 0').replace('Full', 'Empty'))
        self.file.with_name('b.yml').write_text(RULES.split('---')[1])
        for flag in '-plan', '-prune':
            self.assertRegex(self.run_client('apply', flag, self.site, code=3), r'a\.yml:11: expr: the store refuses it: .*parse error')
        self.assertEqual(self.list_tasks(), [*IDS, 'b.Full'])
        self.assertIn('up == 0', self.member.get('/tasks/a.Down.info')['script'])

    def test_the_load_directory(self):
        def save_and_reload(name, text):
            (self.folder / 'next').write_text(text)
            (self.folder / 'next').rename(self.site / 'rules' / name)
            self.member.process.send_signal(signal.SIGHUP)

        config = self.member.config
        config.write_text(config.read_text().replace('[load]\n  enabled = false', f'[load]\nenabled = true\ndir = "{self.site}"'))
        script = self.site / 'tasks/a.Full.tick'
        script.parent.mkdir()
        script.write_text("batch|queryProm('up')|log()")
        self.member.start()
        wait_for('the script is loaded', lambda: self.list_tasks() == ['a.Full'])
        script.unlink()
        save_and_reload('a.rules', RULES)
        wait_for('the rules are loaded', lambda: self.list_tasks() == IDS)
        save_and_reload('a.rules', RULES.replace('1h30m', 'soon'))
        wait_for('the mistake is logged', lambda: 'a.rules:11: for: not a valid' in self.member.log.read_text())
        save_and_reload('b.yml', RULES.split('---')[1])
        wait_for('another file is loaded, and the former tasks stay', lambda: self.list_tasks() == [*IDS, 'b.Full'])
        save_and_reload('a.rules', RULES.split('---')[0])
        wait_for('the removed rule is deleted', lambda: self.list_tasks() == [*IDS[:2], 'b.Full'])
        save_and_reload('b.yaml', RULES.split('---')[1])
        wait_for('two files for one task are refused', lambda: 'b.yaml defines the task b.Full too' in self.member.log.read_text())


START, TICKS = 1_700_006_400, 40  # a tick is a minute
EXPRESSIONS = ['level > {n}', 'rate(errors_total[3m]) * 30 > {n}', 'sum by (job) (level) < {n} * 2', 'resets(errors_total[4m]) > 0',
               '(level > {n}) * 12345.678', '(level < {n}) / -7e4', '(level < {n}) / 0', 'absent(level{{job="db"}} > {n}) and on () level',
               'increase(errors_total[2m]) > {n} unless on (instance) level > 7']
TEMPLATES = ['{{ $value }} {{ $value | printf "%.2f %d" 1.5 }}', '{{ humanize $value }} {{ humanize1024 $value }} {{ $value | humanizePercentage }}',
             '{{ humanizeDuration $value }} {{ humanizeTimestamp $value }}', "it's {{ $labels }} [{{ $labels.missing }}]\n'''\\",
             '{{ $labels.instance | stripPort | title }} {{ $labels.instance | stripDomain | toUpper }}', '{{ $labels.job | humanize }}',
             '{{ reReplaceAll "(.*):.*" "<$1>" $labels.instance }} {{ match "^d" .Labels.job }}', '{{ if gt $value 5.0 }}high{{ else }}low{{ end }}',
             '{{ $externalURL }}{{ graphLink "a > 1" }} {{ parseDuration "1h5s" }}', '{{ gt $value 5 }}', '{{ $value | toUpper }}', '{{ .Nope }}',
             '{{ range $k, $v := $labels }}{{ $k }}={{ $v | urlquery }} {{ end }}', '{{ (toTime $value).Format "Jan 2 15:04:05.000" }}']
# In place of the last node, which sends only changes, this one sends each firing alert at each tick.
EACH_TICK = '''|alert().id('{{ .Group }}').crit(lambda: "_firing").noRecoveries().log('/dev/null')
    .message('{{ range $k, $v := .Tags }}{{ $k }}={{ urlquery $v }}&{{ end }} {{ range $k, $v := .Fields }}{{ $k }}={{ urlquery $v }}&{{ end }}')'''


def make_series(rng):
    """Gauges, and counters with resets; None is a gap. Some gaps are longer than the five minutes that a query looks back."""
    series = {}
    for name in 'level', 'errors_total':
        for job, instance in ('db', 'db-1.example.org:9100'), ('web', 'web_2:80'), ('web', '10.0.0.3:80'):
            values, value = [], 0
            while len(values) < TICKS:
                if values and rng.random() < 0.07:
                    values += [None] * rng.choice((1, 2, 8))
                if name == 'level':
                    value = value if rng.random() < 0.6 else rng.randrange(10)
                else:
                    value = 0 if rng.random() < 0.1 else value + rng.randrange(20)
                values.append(value)
            series[f'{name}{{job="{job}",instance="{instance}"}}'] = values[:TICKS]
    return series


def make_rules(rng, count):
    return [{'alert': f'R{i}', 'expr': EXPRESSIONS[i % len(EXPRESSIONS)].format(n=rng.randrange(3, 7)), 'for': f'{rng.choice((0, 60, 90, 180))}s',
             'keep_firing_for': f'{rng.choice((0, 0, 60, 150))}s',
             'labels': rng.choice(({}, {'team': '{{ $labels.job | toUpper }}', 'none': ''}, {'size': '{{ gt $value 6.0 }}'})),
             'annotations': {f't{k}': text for k, text in enumerate(TEMPLATES) if k % 4 == i % 4}} for i in range(count)]


def format_tick(tick):
    return datetime.datetime.fromtimestamp(START + tick * 60, datetime.UTC).strftime('%Y-%m-%dT%H:%M:%SZ')


class Promtool(Site):
    def load_series(self, series):
        lines = [f'{name} {v} {START + tick * 60}\n' for name, values in series.items() for tick, v in enumerate(values) if v is not None]
        (self.folder / 'samples').write_text(''.join(lines) + '# EOF\n')
        subprocess.run(['promtool', 'tsdb', 'create-blocks-from', 'openmetrics', self.folder / 'samples', self.store.data], check=True, capture_output=True)
        self.store.config.write_text('{}')  # With new samples, the retention would delete these.
        self.store.start().wait_for_series('vector(1)', 1)

    def save_rules(self, rules):
        self.file.write_text(json.dumps({'groups': [{'name': 'g', 'interval': '1m', 'rules': rules}]}, indent=1))

    def backtest_each_tick(self, name):
        """The firing alerts of each tick, as promtool's exp_alerts."""
        script = self.member.get(f'/tasks/a.{name}?script-format=raw')['script'].rpartition('|alert()')[0] + EACH_TICK
        request = {'name': name, 'script': script, 'from': format_tick(-1), 'to': format_tick(TICKS), 'list': True, 'values': 'none'}
        connection = self.member.connect(60)
        connection.request('POST', '/kapacitor/v1/backtests', json.dumps(request))
        last = json.loads(connection.getresponse().read().splitlines()[-1])
        connection.close()
        self.assertIn('result', last)
        alerts = collections.defaultdict(list)
        for notification in last['result']['notifications']:
            labels, fields = (dict(urllib.parse.parse_qsl(part, keep_blank_values=True)) for part in notification['message'].split(' '))
            alerts[notification['time']].append({'exp_labels': labels, 'exp_annotations': {k: v for k, v in fields.items() if k[0] == 't'}})
        return [alerts[format_tick(tick)] for tick in range(TICKS)]

    def run_promtool(self, series, found):
        inputs = [{'series': name, 'values': ' '.join('_' if v is None else str(v) for v in values)} for name, values in series.items()]
        checks = [{'eval_time': f'{tick}m', 'alertname': name, 'exp_alerts': alerts} for name in found for tick, alerts in enumerate(found[name])]
        test = {'interval': '1m', 'external_url': 'http://p.example/x', 'input_series': inputs, 'alert_rule_test': checks}
        (self.folder / 'test.yml').write_text(json.dumps({'rule_files': [str(self.file)], 'tests': [test]}, indent=1))
        done = subprocess.run(['promtool', 'test', 'rules', self.folder / 'test.yml'], capture_output=True, text=True, timeout=300)
        return done.returncode, (done.stdout + done.stderr)[:12000]

    def compare(self, count):
        rng = make_random()
        series, rules = make_series(rng), make_rules(rng, count)
        self.load_series(series)
        self.save_rules(rules)
        self.member.start()
        span = '-from', format_tick(-1), '-to', format_tick(TICKS)
        results = json.loads(self.run_client('backtest', self.file, *span, '-json'))
        self.run_client('apply', self.site)
        found = {rule['alert']: self.backtest_each_tick(rule['alert']) for rule in rules}
        self.assertGreater(sum(map(any, found.values())), count * 0.7)
        code, output = self.run_promtool(series, found)
        self.assertEqual(code, 0, output)
        for name, ticks in found.items():  # The unchanged scripts begin their alerts at the same ticks.
            labels = [[alert['exp_labels'] for alert in alerts] for alerts in [[], *ticks]]
            begins = [format_tick(tick) for tick in range(TICKS) for one in labels[tick + 1] if one not in labels[tick]]
            self.assertEqual(sorted(a['begin'] for a in results[f'a.{name}']['alerts'] if a['begin'] < format_tick(TICKS)), begins, name)

        rules[0]['for'] = f'{int(rules[0]["for"][:-1]) + 60}s'
        self.save_rules(rules[:2])
        code, output = self.run_promtool(series, {'R0': found['R0']})
        self.assertTrue(code and 'alertname: R0, time: ' in output, output)
        self.assertRegex(self.run_client('backtest', self.file, *span, '-at-most', 0, code=2), r'a\.R0 [ \d]+changed: .*\na\.R1 [ \d]+\n')
        self.save_rules([rules[0] | {'expr': 'level >'}, rules[1]])
        self.assertRegex(self.run_client('backtest', self.file, *span, '-alert', 'R0', code=1), r'a\.yml:7: .*parse error')

    def test_a_rule_of_each_kind(self):
        self.compare(len(EXPRESSIONS))

    @soak_only
    def test_fifty_rules(self):
        self.compare(50)


class Console(Site):
    def test_the_page_of_a_rule(self):
        self.exporter.series['queue{name="<img src=x>"}'] = 42
        self.store.start().wait_for_series('queue offset 2s', 1)
        self.file.write_text('groups: [{name: g, interval: 1s, rules: [{alert: Deep, expr: "max_over_time(queue[5m]) > 7", for: 1h}]}]')
        self.member.start()
        self.run_client('apply', self.site)
        browser = Browser()
        self.addCleanup(browser.end)
        browser.screen(1440, 900, False)
        browser.open(f'{self.member.url}/tasks/a.Deep')
        browser.sees('0 firing, 1 pending', '1 of 1 series would alert', seconds=30)
        browser.until('[...document.querySelectorAll("[aria-label=\'Rule Deep\'] svg")].some((e) => e.ariaLabel?.includes("now 42"))', 30)
        self.assertEqual(browser.eval('[...document.querySelectorAll("[aria-label=\'Rule Deep\'] :is(pre, td)")].map((e) => e.innerText)')[:3],
                         ['max_over_time(queue[5m]) > 7', '{instance="one", job="test", name="<img src=x>"}', '42'])
        self.assertEqual(browser.complaints(), [])
        self.store.kill()
        browser.sees('The latest evaluation has failed', '1 pending', seconds=30)
        if shots := os.environ.get('SHOTS'):
            browser.shot(f'{shots}/alerting-rule.png')

        # The silence button of an Alertmanager template.
        labels = {'alertname': 'Down', 'severity': 'page', 'path': 'a, *'}
        alerts = [{'labels': labels | other} for other in ({}, {'alertname': 'Up'}, {'severity': 'info'}, {'path': 'a, b'})]
        request = urllib.request.Request(f'{self.member.url}/api/v2/alerts', json.dumps(alerts).encode(), {'Content-Type': 'application/json'})
        urllib.request.urlopen(request, timeout=60).close()
        browser.open(f'{self.member.url}/#/silences/new?filter=' + urllib.parse.quote('{alertname="Down", severity=page,path="a, *"}'))
        browser.sees('1 open alert would be silenced', seconds=30)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
