#!/usr/bin/env python3
"""queryProm, rule and fromLabels() with Debian's Prometheus as the store, and as a second evaluator.

usage: test_prometheus.py DEBUG_BUILD [RELEASE_BUILD]

Loopback only; everything lives below one temporary folder.
"""
import datetime
import json
import pathlib
import shutil
import signal
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import (SOAK, Cluster, Failed, Sink, kill_together, requires, soak_only, wait_delivered, wait_for,  # noqa: E402
                     wait_one_view, wait_stored)
from prometheus_site import Alertmanager, Exporter, Prometheus, VictoriaMetrics  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
FAULT = 'last_over_time(fault[1h]) > 0'  # A scrape that times out on a busy machine does not end it.
SUMMARY = '{{ $labels.host }} has {{ $value | humanize }}'


def make_script(name, expression, options=''):
    return f"""batch|queryProm('''{expression}''')|rule('{name}'){options}.label('severity', 'warning').annotation('summary', '{SUMMARY}')
        |alert().fromLabels().topic('alertmanager')"""


def make_rule(name, expression):
    return {'alert': name, 'expr': expression, 'labels': {'severity': 'warning'}, 'annotations': {'summary': SUMMARY}}


def get_json(member, path):
    status, body = member.request('GET', path)
    if status != 200:
        raise Failed(f'{path}: {status} {body}')
    return json.loads(body)


def get_rule(member, task):
    rules = get_json(member, f'/api/v1/rules?task={task}')['data']['groups'][0]['rules']
    if not rules:
        raise Failed(f'{member.hostname} has no task {task}')
    return rules[0]


def list_states(member, task):
    return {a['labels']['host']: (a['state'], a['activeAt']) for a in get_rule(member, task)['alerts']}


def parse_time(text):
    return datetime.datetime.fromisoformat(text).timestamp()


def format_time(seconds):
    return datetime.datetime.fromtimestamp(seconds, datetime.UTC).isoformat()


class Site(unittest.TestCase):
    tests_per_part = 1

    def prepare(self, names):
        self.cluster = self.enterContext(Cluster(BUILD, names))
        self.members, self.first = self.cluster.members, self.cluster.members[0]
        self.exporter, self.sink = Exporter(), Sink()
        self.addCleanup(self.exporter.close)
        self.addCleanup(self.sink.close)

    def run_server(self, kind, name, *args, **options):
        server = kind(self.cluster.folder / name, *args, **options).start()
        self.addCleanup(server.kill)
        return server

    def start_members(self, store, settings='', interval='500ms', offset='0s', handler=None):
        for member in self.members:
            member.write_config(f'[[prometheus]]\nurls = ["{store.url}/"]\ninterval = "{interval}"\nquery-offset = "{offset}"\n'
                                f'external-labels = {{ site = "ams" }}\n{settings}')
        self.cluster.start().join()
        self.first.post('/alerts/topics/alertmanager/handlers', {'id': 'sink', 'kind': 'post', 'options': {'url': self.sink.url}} | (handler or {}))

    def set_faults(self, **hosts):
        self.exporter.series |= {f'fault{{host="{host}"}}': value for host, value in hosts.items()}

    def define(self, task, script):
        self.first.post('/tasks', {'id': task, 'script': script, 'status': 'enabled'})

    def change(self, task, **members):
        status, body = self.first.request('PATCH', f'/kapacitor/v1/tasks/{task}', members)
        self.assertEqual(status, 200, body)

    def wait_evaluated(self, task, members=None):
        now = time.time()
        for m in members or self.members:
            wait_for(f'{m.hostname} evaluates {task}', lambda m=m: parse_time(get_rule(m, task)['lastEvaluation']) > now, 60)

    def list_notifications(self):
        """A delivery that is repeated after a change of the leader has the same key."""
        events = {d.key: d.event for d in self.sink.all()}.values()
        return sorted(f"{e['data']['series'][0]['tags']['host']} {e['level']}" for e in events)

    def expect(self, *news):
        """Exactly these notifications follow the earlier ones."""
        self.expected = sorted([*getattr(self, 'expected', ()), *news])
        wait_for(f'the notifications {news}', lambda: len(self.list_notifications()) >= len(self.expected), 60)
        wait_delivered(self.members)
        self.assertEqual(self.list_notifications(), self.expected)


class Queries(Site):
    def check_errors(self):
        cases = (('syntax', make_script('Syntax', 'fault >'), 'HTTP status 4'),
                 ('limit', make_script('Limit', FAULT, '.limit(1)'), 'exceeded limit of 1 with 2 alerts'),
                 ('same', make_script('Same', FAULT, ".label('host', 'x')"), 'the same alert: Same{host="x"'),
                 ('large', make_script('Large', 'wide'), 'larger than max-response-size'))
        for task, script, _ in cases:
            self.define(task, script)
        for task, _, error in cases:
            wait_for(f'the error of {task}', lambda t=task, e=error: e in get_rule(self.first, t).get('lastError', ''))
            self.assertEqual([get_rule(self.first, task)[key] for key in ('health', 'alerts')], ['err', []])
        with self.assertRaisesRegex(Failed, r'no enabled \[\[prometheus\]\] section with the name other'):
            self.define('other', "batch|queryProm('up').cluster('other')|log()")

    def check_past(self):
        """The expression has a series for ten minutes of each hour. A day has more ticks than a page."""
        script = make_script('Hourly', 'vector(time() % 3600) < 600', '.for(5m)').replace('|rule', '.every(1m).align()|rule')
        self.first.post('/tasks', {'id': 'hourly', 'script': script.replace("'alertmanager'", "'past'")})
        start = time.time() // 3600 * 3600 - 50.5 * 3600
        _, text = self.first.client('kapacitor', 'backtest', '-from', format_time(start), '-to', format_time(start + 48 * 3600), 'hourly')
        self.assertRegex(text, r'alerts +48\b')
        self.first.client('kapacitor', 'record', 'batch', '-task', 'hourly', '-recording-id', 'hours',
                          '-start', format_time(start), '-stop', format_time(start + 7200))
        self.first.client('kapacitor', 'replay', '-task', 'hourly', '-recording', 'hours', '-rec-time')
        wait_for('two alerts with their ends', lambda: self.first.get('/alerts/topics/past')['collected'] == 4)
        state = self.first.get('/alerts/topics/past/events')['events'][0]['state']
        self.assertEqual((state['level'], parse_time(state['time']), state['duration']), ('OK', start + 6000, '5m0s'))
        curve = get_json(self.first, f'/api/v1/query_range?task=hourly&start={start}&end={start + 3600}&step=300')
        self.assertEqual(curve['data']['result'][0]['values'], [[start + 1800, '0'], [start + 2100, '300']])

    def check_store(self, kind):
        self.prepare('a')
        self.set_faults(a=1500, b=2)
        self.exporter.series |= {f'wide{{n="{n:0200}"}}': 1 for n in range(100)}
        store = self.run_server(kind, 'store', self.exporter)
        self.start_members(store, 'max-response-size = "16k"')
        store.wait_for_series(FAULT, 2)
        self.define('plain', """batch|queryProm('fault{host="a"}')|httpOut('out')""")
        self.define('fault', make_script('Fault', FAULT))
        series = wait_for('a batch', lambda: self.first.get('/tasks/plain/out')['series'])[0]
        self.assertEqual((series['name'], series['tags'], series['values'][0][1]), ('fault', {'host': 'a', 'instance': 'one', 'job': 'test'}, 1500))
        self.expect('a WARNING', 'b WARNING')
        self.assertEqual({(a['state'], a['value'], a['annotations']['summary']) for a in get_json(self.first, '/api/v1/alerts')['data']['alerts']
                          if a['labels']['alertname'] == 'Fault'}, {('firing', '1.5e+03', 'a has 1.5k'), ('firing', '2e+00', 'b has 2')})
        self.check_errors()
        self.check_past()
        self.set_faults(a=0)
        self.expect('a OK', 'b WARNING', 'x WARNING')  # With one series the rules Limit and Same work.

    def test_prometheus_serves_tasks_backtests_and_recordings(self):
        self.check_store(Prometheus)

    @soak_only
    def test_victoria_metrics_serves_them_too(self):
        self.check_store(VictoriaMetrics)


class Moving(Site):
    def start_posting(self, **options):
        """A series switches Prometheus' rule, because after a reload it drops alerts for some seconds."""
        rule = make_rule('Fault', FAULT + ' and on() last_over_time(posts[1h]) == 1')
        store = self.run_server(Prometheus, 'store', self.exporter, f'127.0.0.1:{self.first.http}', [rule], {'site': 'ams'})
        self.start_members(store, **options)
        wait_for('Prometheus knows its Alertmanager', lambda: store.get('/api/v1/alertmanagers')['data']['activeAlertmanagers'], 60)
        self.exporter.series['posts'] = 1
        return store

    def test_an_alert_is_notified_once_whoever_evaluates_it(self):
        self.prepare('ab' if SOAK else 'a')
        self.set_faults(a=1, b=1)
        store = self.start_posting()

        def list_open():
            return {a['labels']['host']: (a['fingerprint'], a['annotations']['summary'])
                    for a in get_json(self.members[-1], '/api/v2/alerts?filter=alertname%3D"Fault"')}
        self.expect('a WARNING', 'b WARNING')
        posted = list_open()

        self.define('fault', make_script('Fault', FAULT, '.for(1h)') + '.stateChangesOnly(1s)')  # It need not wait for open alerts.
        self.wait_evaluated('fault')
        self.assertEqual({state for state, _ in list_states(self.first, 'fault').values()}, {'firing'})
        self.change('fault', script=make_script('Fault', FAULT.replace('[', '{host!="b"}['), '.for(1h)') + '.stateChangesOnly(1s)', reload=True)
        self.wait_evaluated('fault')
        self.assertEqual(list(list_states(self.first, 'fault')), ['a'])
        self.expect()  # Prometheus still has b.
        self.assertEqual(list_open(), posted)

        self.exporter.series['posts'] = 0
        self.expect('b OK')  # The task still has a.
        self.set_faults(a=7)
        wait_for('new annotations', lambda: list_open() == {'a': (posted['a'][0], 'a has 7')})

        self.change('fault', status='disabled')
        self.set_faults(a=0)
        store.wait_for_series(FAULT, 1)
        self.change('fault', status='enabled')
        self.expect('a OK')
        self.set_faults(a=1, b=0)
        self.exporter.series['posts'] = 1
        self.expect('a WARNING')

    @soak_only
    def test_nobody_is_notified_when_the_posts_of_a_removed_rule_expire(self):
        self.prepare('abc')
        self.set_faults(a=1)
        store = self.start_posting(interval='5s')
        self.expect('a WARNING')
        self.define('fault', make_script('Fault', FAULT, '.for(15m)'))
        self.wait_evaluated('fault')
        store.set_rules([])
        time.sleep(250)  # Prometheus' posts are valid for four minutes.
        self.expect()
        self.set_faults(a=0)
        self.expect('a OK')


class Faults(Site):
    def restart_all(self):
        kill_together(self.members)
        for member in self.members:
            member.start(wait=False)
        for member in self.members:
            wait_for('the member answers', member.answers)
        wait_one_view(self.members)

    def test_alerts_survive_a_crash_an_edit_and_a_store_with_a_gap(self):
        self.prepare('ab')
        self.set_faults(a=1)
        store = self.run_server(Prometheus, 'store', self.exporter)
        self.start_members(store)
        store.wait_for_series(FAULT, 1)
        self.define('fast', make_script('Fast', FAULT))
        self.define('slow', make_script('Slow', FAULT, '.for(1h)'))
        self.expect('a WARNING')
        self.wait_evaluated('slow')
        pending = {list_states(m, 'slow')['a'] for m in self.members}
        self.assertEqual({state for state, _ in pending}, {'pending'})
        wait_for('the checkpoints', lambda: all(list(m.folder.glob('data/checkpoints/slow*')) for m in self.members))
        wait_stored(self.members)
        self.restart_all()
        self.wait_evaluated('slow')
        self.change('fast', script=make_script('Fast', FAULT + '.5'), reload=True)
        self.change('slow', script=make_script('Slow', FAULT + '.5', '.for(2h)'), reload=True)
        self.wait_evaluated('slow')

        store.kill()
        for m in self.members:
            wait_for('the error', lambda m=m: 'Prometheus default answers no queries' in get_rule(m, 'fast').get('lastError', ''))
        shutil.rmtree(store.data)
        self.exporter.series = {'fault{host="b"}': 1}
        store.start()
        self.expect('b WARNING')
        self.wait_evaluated('slow')
        self.assertLessEqual({list_states(m, 'slow')['a'] for m in self.members}, pending)

    @soak_only
    @requires('namespaces')
    def test_a_disturbed_cluster_notifies_what_an_undisturbed_prometheus_does(self):
        self.prepare('abc')
        theirs = Sink()
        self.addCleanup(theirs.close)
        alertmanager = self.run_server(Alertmanager, 'alertmanager', theirs.url, '30s', '5s')
        expression = 'last_over_time(fault[20s]) > 0'
        self.run_server(Prometheus, 'reference', self.exporter, alertmanager.address, [make_rule('Fault', expression) | {'for': '60s'}], {'site': 'ams'})
        store = self.run_server(Prometheus, 'store', self.exporter)
        self.start_members(store, 'settle-time = "30s"', interval='2s', offset='1s', handler={
            'options': {'url': self.sink.url, 'format': 'alertmanager'}, 'group': {'by': ['host'], 'wait': '30s', 'interval': '5s'}})
        store.wait_for_series('up', 1)
        self.define('fault', make_script('Fault', expression, '.for(60s)'))

        def list_alerts(sink):
            return [alert for d in {d.key or d.at: d for d in sink.all()}.values() for alert in d.event['alerts']]

        def compare(count):
            wait_for(f'{count} notifications of each', lambda: min(len(list_alerts(s)) for s in (theirs, self.sink)) >= count, 150)
            self.assertEqual(*([(a['status'], a['labels'], a['annotations']) for a in list_alerts(s)] for s in (theirs, self.sink)))

        def freeze(members):
            for sig, seconds in ((signal.SIGSTOP, 7), (signal.SIGCONT, 3)):
                for member in members:
                    member.kill(sig)
                time.sleep(seconds)

        def disturb():
            wait_one_view(self.members)
            leader = next(m for m in self.members if m.stats('kapacitor_alerts')['leads'])
            leader.kill()
            leader.start()
            freeze(self.members[1:2])
            self.restart_all()
            freeze(self.members)
        self.wait_evaluated('fault')
        self.set_faults(a=1, brief=1)
        wait_for('the alerts are pending', lambda: list_states(self.first, 'fault'))
        disturb()  # during `for`
        self.set_faults(brief=0)
        self.change('fault', script=make_script('Fault', expression + '.5', '.for(60s)'), reload=True)
        wait_for('the alert fires', lambda: list_states(self.first, 'fault').get('a', '-')[0] == 'firing', 90)
        disturb()  # during `wait`
        compare(1)
        self.assertAlmostEqual(*(parse_time(list_alerts(s)[0]['startsAt']) for s in (theirs, self.sink)), delta=4)
        store.kill()
        self.change('fault', script=make_script('Fault', expression, '.for(60s)'), reload=True)
        time.sleep(300)
        disturb()
        time.sleep(280)
        store.start()
        time.sleep(60)
        compare(1)
        self.set_faults(a=0)
        compare(2)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
