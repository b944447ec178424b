#!/usr/bin/env python3
"""Tasks that begin without state: their windows are filled with the past from InfluxDB 1.6 before they alert.

usage: test_fill.py DEBUG_BUILD [RELEASE_BUILD]

Loopback only; everything lives below one temporary folder.
"""
import contextlib
import json
import pathlib
import random
import re
import sys
import threading
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import (HANG, SOAK, Cluster, Sink, define_on_each, free_ports, kill_together,  # noqa: E402
                     wait_delivered, wait_for, wait_settled, wait_stored)
from influxdb import InfluxDBMock, SharedServers  # noqa: E402

NOT_FILLED = 'tasks begin without the past'


def config(url, more=''):
    """InfluxDB sends nothing by itself: tests write to both, as Telegraf with two outputs does."""
    return f'''[task]
  fill = true
  snapshot-interval = "300ms"
[[influxdb]]
  enabled = true
  default = true
  name = "main"
  urls = ["{url}"]
  disable-subscriptions = true
{more}'''


def define(member, name, script, db='d', status='enabled'):
    member.post('/tasks', {'id': name, 'type': 'stream', 'status': status, 'script': script, 'dbrps': [{'db': db, 'rp': 'autogen'}]})


def output(member, task):
    """The latest values at its httpOut('out'), by host."""
    status, body = member.request('GET', f'/kapacitor/v1/tasks/{task}/out')
    return {s.get('tags', {}).get('host', ''): s['values'][-1][1] for s in json.loads(body)['series'] or []} if status == 200 else {}


def executing(member, task):
    return member.get(f'/tasks/{task}')['executing']


def wait_filled(member, *tasks):
    """Until then points that InfluxDB has are the past. A request that starts a task waits for it for half a second at most."""
    wait_for(f'{tasks} run', lambda: all(executing(member, task) for task in tasks))


def checkpoint(member, task):
    """Its header; empty if there is none."""
    file = member.folder / f'data/checkpoints/{task}.checkpoint'
    return json.loads(file.read_bytes().partition(b'\n')[0]) if file.exists() else {}


def wait_checkpoint(member, task, since_ns):
    """One that has the write which began at this time. Only for a single server: a cluster's clock may be behind the machine's."""
    wait_for('a checkpoint', lambda: checkpoint(member, task).get('position', 0) >= since_ns)


def log_lines(member, text):
    return [line for line in member.log.read_text().splitlines() if text in line]


COUNT = "stream|from().measurement('%s').groupBy('host')|window().period(10m)|count('v').as('n')|httpOut('out')"


class Filling(SharedServers):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.influx = cls.start_influxdb(subscriber=True)
        cls.member = cls.start_member(sys.argv[1], config(cls.influx.url))

    def tearDown(self):
        for task in self.member.get('/tasks?fields=status')['tasks']:
            self.member.request('DELETE', f'/kapacitor/v1/tasks/{task["id"]}')

    def start(self):
        """Until then points that InfluxDB has are the past."""
        self.member.start()
        wait_for('all tasks run', lambda: all(task['executing'] for task in self.member.get('/tasks')['tasks']))

    def feed(self, lines, member=True):
        self.influx.write(lines)
        if member:
            self.member.write('\n'.join(lines), 'd', precision='s')

    def test_a_window_has_each_point_once_after_each_kind_of_start(self):
        """A window of ten minutes has its 60 points after disable and enable, and after a crash with a gap."""
        now = int(time.time())
        define(self.member, 'counted', COUNT % 'counted')
        lines = [[f'counted,host={host} v={k},other="x" {now - 600 + 10 * k}' for host in 'ab'] for k in range(60)]
        wait_filled(self.member, 'counted')
        self.feed(sum(lines[:30], []))
        wait_for('it counts', lambda: output(self.member, 'counted') == {'a': 30, 'b': 30})
        self.member.client('kapacitor', 'disable', 'counted')
        self.member.client('kapacitor', 'enable', 'counted')
        wait_filled(self.member, 'counted')
        fed = time.time_ns()
        self.feed(lines[30])
        wait_for('31 points after disable and enable', lambda: output(self.member, 'counted') == {'a': 31, 'b': 31}, 5)
        wait_checkpoint(self.member, 'counted', fed)
        self.member.kill()
        self.feed(sum(lines[31:59], []), member=False)
        self.start()
        self.feed(lines[59])
        wait_for('60 points after a crash', lambda: output(self.member, 'counted') == {'a': 60, 'b': 60}, 5)
        text = self.member.client('kapacitor', 'explain', '-wait', '0s', 'counted')[1]
        self.assertTrue(text.startswith('filled from 20'), 'explain')
        self.member.stop()
        self.feed(lines[59][:1], member=False)
        self.start()
        self.feed([line.replace('v=59', 'v=60').rsplit(' ', 1)[0] + f' {now}' for line in lines[59]])
        wait_for('no point counts twice', lambda: output(self.member, 'counted') == {'a': 60, 'b': 60}, 5)

    def test_points_that_are_dated_before_a_crash_are_read(self):
        """No node of this task knows the time of its last point, and the data are older than their arrival."""
        now = int(time.time())
        define(self.member, 'delayed', "stream|from().measurement('delayed')|eval(lambda: count(), lambda: sigma(\"v\")).as('n', 'z').keep('n')"
               "|httpOut('out')")
        lines = [f'delayed v={k} {now - 40 + k}' for k in range(11)]
        wait_filled(self.member, 'delayed')
        fed = time.time_ns()
        self.feed(lines[:5])
        wait_checkpoint(self.member, 'delayed', fed)
        self.member.kill()
        self.feed(lines[5:10], member=False)
        self.start()
        self.feed(lines[10:])
        wait_for('11 points after a crash', lambda: output(self.member, 'delayed') == {'': 11}, 5)

    def test_the_last_point_before_a_crash_is_written(self):
        """The server is killed before influxDBOut has handed its point to the queue."""
        define(self.member, 'unflushed', "stream|from().measurement('unflushed')|influxDBOut().database('flushed').create().flushInterval(1s)")
        wait_filled(self.member, 'unflushed')
        self.member.write('unflushed v=7', 'd')
        self.member.get('/input/schema?db=d')  # waits for the log
        self.member.kill()
        (self.member.folder / 'data/checkpoints/unflushed.checkpoint').unlink(missing_ok=True)
        self.start()
        wait_for('the point is written', lambda: self.influx.query('SHOW SERIES', 'flushed'), 10)

    def test_points_that_arrive_meanwhile_count_once(self):
        """Points arrive by subscription, all the time, while the task is enabled again and again."""
        self.influx.query(f"CREATE SUBSCRIPTION kap ON d.autogen DESTINATIONS ALL 'http://127.0.0.1:{self.member.http}'")
        define(self.member, 'subscribed', COUNT % 'subscribed')
        begin, written, stop = time.time_ns() - 10**9, 0, threading.Event()

        def write():
            nonlocal written
            while not stop.wait(0.01):
                written += 1
                self.influx.write([f'subscribed,host=a v=1 {begin + written}'], precision='ns')
        writer = threading.Thread(target=write)
        writer.start()
        for _ in range(6):
            time.sleep(0.3)
            self.member.client('kapacitor', 'disable', 'subscribed')
            self.member.client('kapacitor', 'enable', 'subscribed')
        wait_filled(self.member, 'subscribed')
        time.sleep(0.3)
        stop.set()
        writer.join()
        wait_for(f'each of {written} points counts once', lambda: output(self.member, 'subscribed') == {'a': written}, 5)
        self.influx.query('DROP SUBSCRIPTION kap ON d.autogen')

    def test_restarts_change_no_alert_of_an_hourly_mean(self):
        """Six starts of the mean of an hour raise the same alerts as a rule that ran all the time."""
        rng, now = random.Random(5), int(time.time())
        script = '''stream|from().measurement('hourly').groupBy('host')
    |window().period(1h)|mean('v').as('v')
    |alert().id('{{ index .Tags "host" }}').crit(lambda: "v" > 50.0).stateChangesOnly().log('%s/%s.log')'''
        for name in 'steady', 'restarted':
            define(self.member, name, script % (self.folder, name))

        def alerts(name):
            file = self.folder / f'{name}.log'
            lines = [json.loads(line) for line in file.read_text().split('\n')[:-1]] if file.exists() else []
            return [(e['id'], e['time'], e['level']) for e in lines]
        wait_filled(self.member, 'steady', 'restarted')
        self.feed([f'hourly,host={host} v=50 {now - 3600 + 10 * k}' for k in range(354) for host in 'abc'])
        for k in range(60):
            if k % 10 == 5:
                self.member.client('kapacitor', 'disable', 'restarted')
                self.member.client('kapacitor', 'enable', 'restarted')
                wait_filled(self.member, 'restarted')
            self.feed([f'hourly,host={host} v={50 + rng.randrange(1, 1000) * (-1) ** (k // rng.randrange(1, 4))} {now - 59 + k}' for host in 'abc'])
        self.feed([f'hourly,host=last v=100 {now}'])
        wait_for('the last alert', lambda: all(any(e[0] == 'last' for e in alerts(name)) for name in ('steady', 'restarted')))
        wait_delivered([self.member])
        wait_for('as many alerts', lambda: len(alerts('steady')) > 10 and len(alerts('restarted')) >= len(alerts('steady')), 10)
        self.assertEqual(sorted(alerts('restarted')), sorted(alerts('steady')), f'{len(alerts("steady"))} events of the hourly mean')

    def test_only_problems_that_last_are_sent(self):
        """What is wrong now is sent with the first live point, once. What began and ended meanwhile is not."""
        now, sink = int(time.time()), Sink()
        define(self.member, 'meanwhile', f"""stream|from().measurement('meanwhile').groupBy('host')
    |window().period(1m)|mean('v').as('v')
    |alert().id('{{{{ index .Tags "host" }}}}').crit(lambda: "v" > 50.0).stateChangesOnly().post('{sink.url}')""")

        def points(begin, end, **high):
            """Every ten seconds; `high`: between which seconds before now the value is 100."""
            return [f'meanwhile,host={host} v={100 if high.get(host) and high[host][0] >= at > high[host][1] else 0} {now - at}'
                    for at in range(begin, end, -10) for host in ('began', 'passed', 'lasts', 'ended')]
        high = {'began': (240, -60), 'passed': (240, 150), 'lasts': (540, -60), 'ended': (540, 240)}
        events = lambda: sorted((d.event['id'], d.event['level']) for d in sink.all())  # noqa: E731
        wait_filled(self.member, 'meanwhile')
        fed = time.time_ns()
        self.feed(points(600, 300, **high))
        before = [('ended', 'CRITICAL'), ('lasts', 'CRITICAL')]
        wait_for('two alerts', lambda: events() == before)
        wait_delivered([self.member])
        wait_checkpoint(self.member, 'meanwhile', fed)
        wait_stored([self.member])
        self.member.kill()
        self.feed(points(300, 20, **high), member=False)
        self.start()
        self.feed(points(20, 10, **high))
        wanted = sorted(before + [('began', 'CRITICAL'), ('ended', 'OK')])
        wait_for('what is wrong now is sent', lambda: len(events()) >= len(wanted), 10)
        self.feed([*points(10, -10, **high), f'meanwhile,host=marker v=100 {now}'])
        wait_for('the marker', lambda: ('marker', 'CRITICAL') in events())
        wait_settled([self.member])
        self.assertEqual(events(), [*wanted, ('marker', 'CRITICAL')], 'alerts that began, lasted, ended')
        sink.close()

    def test_a_changed_task_raises_the_alerts_of_an_outage(self):
        """The points that a task has missed in a crash raise their alerts, also if it starts with another script."""
        now, sink = int(time.time()), Sink()
        script = f"""stream|from().measurement('outage')|window().period(1m)|last('v').as('v')
    |alert().message('first').crit(lambda: "v" > 50).stateChangesOnly().post('{sink.url}')"""
        define(self.member, 'outage', script)
        wait_filled(self.member, 'outage')
        fed = time.time_ns()
        self.feed([f'outage v=0 {now - 9}'])
        wait_checkpoint(self.member, 'outage', fed)
        self.assertEqual(self.member.request('PATCH', '/kapacitor/v1/tasks/outage', {'script': script.replace('first', 'second')})[0],
                         200, 'it is saved')
        self.member.get('/input/schema?db=d')  # waits for the log
        self.member.kill()
        self.feed([f'outage v=100 {now - 8}', f'outage v=0 {now - 7}'], member=False)
        self.start()
        self.feed([f'outage v=100 {now - 6}'])
        wait_for('the last alert', lambda: any(d.event['time'] == time.strftime('%FT%TZ', time.gmtime(now - 6)) for d in sink.all()))
        self.assertEqual([(d.event['level'], d.event['message']) for d in sink.all()],
                         [('CRITICAL', 'second'), ('OK', 'second'), ('CRITICAL', 'second')], 'the alerts of the outage')
        sink.close()

    def test_nothing_is_sent_while_a_task_is_filled(self):
        """Nothing leaves while a task is filled: a rule with every way out, and servers that count."""
        now, sink = int(time.time()), Sink()
        lines = [f'closed,host=a v=100 {now - 300 + k}' for k in range(290)]
        self.influx.write(lines)
        define(self.member, 'closed', f"""var data = stream|from().measurement('closed')
data|httpPost('{sink.url}')|influxDBOut().database('written').create().flushInterval(50ms)
data|kapacitorLoopback().database('looped').retentionPolicy('autogen')
data|log()
data|window().period(5m)|count('v').as('n')|alert().crit(lambda: "n" > 10).post('{sink.url}').log('{self.folder}/closed.log')""")
        wait_for('it runs', lambda: executing(self.member, 'closed'))
        self.feed([f'closed,host=a v=100 {now}'])  # The marker takes each way out, behind whatever the past would have sent.
        found = wait_for('the first live point alerts', lambda: [d.event for d in sink.all() if 'level' in d.event], 10)
        self.assertEqual(found[0]['data']['series'][0]['values'][0][1], 290, 'with all points before it')
        written = wait_for('it is written', lambda: self.influx.query(f'SELECT v FROM closed WHERE time >= {now}s', 'written'))
        wait_settled([self.member])
        self.assertEqual((len(sink.all()), len((self.folder / 'closed.log').read_text().splitlines())), (2, 1),
                         'nothing else was sent')
        self.assertEqual(self.influx.query('SELECT v FROM closed', 'written'), written, 'nothing else was written')
        self.assertEqual(len(wait_for('it is logged', lambda: log_lines(self.member, 'v=100'))), 1, 'nothing else was logged')
        sink.close()

    def test_state_nodes_sigma_and_deadman_know_the_past(self):
        """Rules that need more than a window: their first live point alerts as if they had always run."""
        now, sink = int(time.time()), Sink()
        self.influx.write([f'learnt,host=a high=95,usual={50 + k % 3} {now - 60 * k}' for k in range(1, 300)] + [f'beat,host=gone v=1 {now - 1}'] +
                          [f'learnt,host=large high=0,usual={1000 + k % 3} {now - 60 * k}' for k in range(1, 300)])
        rules = {'long': '|stateDuration(lambda: "high" > 90).as(\'d\')|alert().crit(lambda: "d" >= int(2h / 1s))',
                 'often': '|stateCount(lambda: "high" > 90).as(\'n\')|alert().crit(lambda: "n" >= 200)',
                 'eval': '|eval(lambda: sigma("usual")).as(\'s\')|alert().crit(lambda: "s" > 3.0)',
                 'sigma': '|alert().crit(lambda: sigma("usual") > 3.0)'}
        ending = f""".id('{{{{ .TaskName }}}} {{{{ index .Tags "host" }}}}').stateChangesOnly().post('{sink.url}')"""
        for name, nodes in rules.items():
            define(self.member, name, f"stream|from().measurement('learnt').groupBy('host'){nodes}{ending}")
        define(self.member, 'beat', f"stream|from().measurement('beat').groupBy('host')|deadman(0.0, 1s){ending}")
        wait_filled(self.member, *rules, 'beat')
        self.feed([f'learnt,host=a high=95,usual=99 {now}'])
        wanted = {f'{name} a' for name in rules} | {'beat gone'}
        wait_for(f'alerts of {wanted}', lambda: {d.event['id'] for d in sink.all()} == wanted)
        sink.close()

    def test_each_release_of_influxdb_fills_a_window(self):
        """With each InfluxDB, a window has the points that lack its field, and a whole float is a float."""
        now = int(time.time())
        mocks = [InfluxDBMock(version) for version in InfluxDBMock.RELEASES]
        for k, source in enumerate([*mocks, self.influx]):
            name = f'jobs{k}'   # the input log has the live points of the earlier ones
            points = [(name, {'host': 'a'}, {'runs': 1, **({'errors': 3.0} if n % 20 == 0 else {})}, (now - 60 * n) * 10**9) for n in range(1, 100)]
            self.influx.write([f'{name},host=a runs=1i{",errors=3" * ("errors" in fields)} {at}' for _, _, fields, at in points], precision='ns')
            source.buckets = {'d': points}
            self.member.post('/config/influxdb/main', {'set': {'urls': [source.url]}})
            define(self.member, name, f"""stream|from().measurement('{name}').groupBy('host')|default().field('errors', 0.0)
            |eval(lambda: abs("errors") * 100.0).as('e')|window().period(2h)|mean('e')|httpOut('out')""")
            self.member.write(f'{name},host=a runs=1i {now}', 'd', precision='s')
            wait_for(f'the mean of 100 points from {getattr(source, "version", "1.6")}', lambda k=k: output(self.member, f'jobs{k}') == {'a': 12})
            self.member.request('DELETE', f'/kapacitor/v1/tasks/jobs{k}')
        for mock in mocks:
            mock.stop()

    def test_a_changed_rule_sends_the_same_as_one_that_always_ran(self):
        """A rule that is saved with other values, while random points with gaps arrive, sends what the rule with these values sends that ran from
        the beginning. Its node that did not change keeps its state, which has a point that InfluxDB lacks."""
        rng, now = random.Random(7), int(time.time())
        script = """var data = stream|from().measurement('changed').groupBy('host')
        data|window().period(2h)|count('v')|httpOut('out')
        data|stateDuration(lambda: "v" > %s).as('d')|alert().id('held {{ .Group }}').message('').crit(lambda: "d" >= 600)
            .stateChangesOnly().log('FILE')
        data|window().period(%s)|mean('v')|alert().id('mean {{ .Group }}').message('{{ index .Fields "mean" }}').crit(lambda: "mean" > 95.0)
            .log('FILE')"""

        def rule(name, *values):
            return script.replace('FILE', f'{self.folder}/{name}.log') % values

        def points(begin, end):
            return [f'changed,host={host} {f"v={rng.randrange(93, 100)}" if host != "low" else "v=1"},other=1 {now + at}'
                    for at in range(begin, end, 10) for host in ('a', 'b', 'low') if rng.random() > 0.1]

        def events(name):
            file = self.folder / f'{name}.log'
            found = [json.loads(line) for line in file.read_text().split('\n')[:-1]] if file.exists() else []
            return sorted((e['time'], e['id'], e['level'], e['message']) for e in found
                          if e['time'] >= saved_at and (e['level'] != 'OK' or e['id'].startswith('held')))    # the former mean had other levels
        saved_at = time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime(now - 300))
        define(self.member, 'always', rule('always', '92.0', '30m'))
        define(self.member, 'saved', rule('saved', '90.0', '20m'))
        wait_for('both run', lambda: executing(self.member, 'always') and executing(self.member, 'saved'))
        self.member.write(f'changed,host=only-live v=1 {now - 3000}', 'd', precision='s')
        self.feed(points(-3000, -300))
        wait_for('both have all points', lambda: len(output(self.member, 'saved')) == 4 and output(self.member, 'saved') == output(self.member, 'always'))
        status, _ = self.member.request('PATCH', '/kapacitor/v1/tasks/saved', {'script': rule('saved', '92.0', '30m'), 'reload': True})
        self.assertEqual(status, 200, 'it is saved')
        wait_for('it runs again', lambda: executing(self.member, 'saved'))
        self.feed(points(-300, -100) + [f'changed,host=a v=91,other=1 {now - 100}'] + points(-90, 0))
        wait_for('the end of an alert', lambda: any(e[1:3] == ('held host=a', 'OK') for e in events('always')))
        self.feed([f'changed,host=last v=100,other=1 {now + k}' for k in range(2)])
        for name in 'always', 'saved':
            wait_for('the last alert', lambda name=name: any(e[1] == 'mean host=last' for e in events(name)))
            wait_for('the last point', lambda name=name: output(self.member, name).get('last') == 2)
        wait_delivered([self.member])
        self.assertEqual(output(self.member, 'saved'), output(self.member, 'always'), 'the unchanged window')
        wait_for('as many notifications', lambda: len(events('saved')) == len(events('always')))
        self.assertEqual(sorted(set(events('saved')) ^ set(events('always'))), [], 'the same notifications')
        self.assertEqual([e[1:3] for e in events('saved') if e[1].startswith('held')], [('held host=a', 'OK')],
                         'a change of the script changes no level')

    def test_no_level_changes_until_a_grown_window_is_full(self):
        """There are ten minutes of points when a window grows to an hour. No level changes until it is full."""
        now, file = int(time.time()), self.folder / 'partly.log'
        script = f"""stream|from().measurement('partly').groupBy('host')|window().period(%s)|sum('v')
        |alert().id('{{{{ index .Tags "host" }}}}').crit(lambda: "sum" >= %d AND "host" == 'many' OR "sum" < %d AND "host" == 'few')
            .stateChangesOnly().log('{file}')"""

        def feed(first, end):
            self.feed([f'partly,host={host} v=1 {now + 60 * minute}' for minute in range(first, end) for host in ('few', 'many')])

        def events():
            return [(e['id'], e['level']) for e in map(json.loads, file.read_text().split('\n')[:-1])] if file.exists() else []
        define(self.member, 'partly', script % ('5m', 5, 1))
        wait_for('it runs', lambda: executing(self.member, 'partly'))
        feed(-70, -60)
        wait_for('an alert', events)
        status, _ = self.member.request('PATCH', '/kapacitor/v1/tasks/partly', {'script': script % ('1h', 55, 55), 'reload': True})
        self.assertEqual(status, 200, 'it is saved')
        wait_for('it runs again', lambda: executing(self.member, 'partly'))
        feed(-60, -5)
        self.feed([f'partly,host=few v=-100 {now - 300}'])
        wait_for('an alert of the full window', lambda: file.read_text().count('-41]') and file.read_text().endswith('\n'))
        self.assertEqual(events(), [('many', 'CRITICAL'), ('few', 'CRITICAL')], 'a window that is filled in part')

    def test_a_task_that_needs_all_points_runs_at_once(self):
        """Nodes that need all points there ever were."""
        define(self.member, 'sums', "stream|from().measurement('m')|cumulativeSum('v')|window().period(1m)|log()")
        self.assertTrue(executing(self.member, 'sums'), 'it runs at once')
        self.assertEqual(len(log_lines(self.member, 'a node needs all points that ever came" service=task_store task=sums node=cumulativeSum2')),
                         1, 'the log says so')

    def test_replicas_have_the_same_past(self):
        """In a cluster one member reads, and the other one takes its state: when a task is enabled, and when all were killed."""
        now, done = int(time.time()), 'filled with the past'
        lines = [f'pair,host=a v={k} {now - 600 + 10 * k}' for k in range(60)]

        def both_run(times):
            wait_for('one has read, the other has its state', lambda: sum(len(log_lines(m, done)) for m in members) == times and
                     sum(len(log_lines(m, 'continues here with its state')) for m in members) == times, 30)

        def write(text):
            self.influx.write([text])
            for member in members:
                member.write(text, 'd', precision='s')
        with Cluster(sys.argv[1], ('left', 'right')) as cluster:
            members = cluster.members
            for member in members:
                member.set_influxdb(config(self.influx.url))
            cluster.start().join()
            self.influx.write(lines[:30])
            define(members[0], 'pair', COUNT % 'pair')
            both_run(1)
            sizes = [wait_for('a checkpoint', lambda m=member: checkpoint(m, 'pair'))['bytes'] for member in members]
            write(lines[30])
            for member, size in zip(members, sizes):
                wait_for('a checkpoint with the point', lambda m=member, before=size: checkpoint(m, 'pair')['bytes'] > before)
            kill_together(members)
            self.influx.write(lines[31:])
            for member in members:
                member.start(wait=False)
            for member in members:
                wait_for(f'{member.hostname} answers', member.answers)
            both_run(2)
            write(f'pair,host=a v=60 {now}')
            wait_for('60 points', lambda: output(members[0], 'pair') == {'a': 60}, 10)
            members[0].kill()   # what it has is not what the other one answers
            wait_for('60 points at the other member', lambda: output(members[1], 'pair') == {'a': 60}, 10)

    def test_one_member_reads_for_all_tasks_after_a_crash(self):
        """After all members were killed, one of them reads for all tasks. Members that take states from each other wait for each other's
        events, and lose those of the points that they had missed."""
        now, names, taken = int(time.time()), [f'many{k}' for k in range(12)], 'continues here with its state'
        with Cluster(sys.argv[1], ('left', 'right')) as cluster:
            members = cluster.members
            for member in members:
                member.set_influxdb(config(self.influx.url))
            cluster.start().join()
            self.influx.write([f'many,host=a v=1 {now}'])
            for name in names:
                define(members[0], name, COUNT % 'many')
            wait_for('both have the state of each task', lambda: sum(len(log_lines(m, taken)) for m in members) == len(names), 30)
            for member in members:      # The member with the newer input would read in any case.
                member.write(f'many,host=b v=1 {now}', 'd', precision='s')
            wait_for('it has arrived', lambda: 'b' in output(members[1], names[0]))
            # The log is written in the background. Members without any logged input are ranked for each task by its checkpoints.
            wait_for('both have logged it', lambda: all(m.stats('kapacitor_input_log')['points'] for m in members))
            kill_together(members)
            before = [len(log_lines(m, taken)) for m in members]
            for member in members:
                member.start(wait=False)

            def since():
                return sorted(len(log_lines(m, taken)) - n for m, n in zip(members, before))
            wait_for('both have them again', lambda: sum(since()) == len(names), 60)
            self.assertEqual(since(), [0, len(names)], 'one member takes all states')

    def test_an_unsent_alert_precedes_its_recovery_after_a_crash(self):
        """After a crash of all, the input log has an alert that was not raised, and InfluxDB its recovery. A follower's event takes a moment
        to reach its topic, so each member has some of the tasks."""
        now, sink = int(time.time()), Sink()
        script = f"""stream|from().measurement('hang'){HANG}
        stream|from().measurement('unsent')|window().period(10m)|last('v').as('v')
            |alert().id('{{{{ .TaskName }}}}').crit(lambda: "v" > 0).stateChangesOnly().post('{sink.url}')"""
        with Cluster(sys.argv[1], ('left', 'right')) as cluster, contextlib.closing(sink):
            members = cluster.members
            hangs = [member.plant_hang() for member in members]
            for member in members:
                member.set_influxdb(config(self.influx.url))
                member.set_task_redundancy(1)
            cluster.start().join()
            names = define_on_each(members, 'unsent', lambda name: define(members[0], name, script))
            self.influx.write([f'unsent v={v} {now - ago}' for v, ago in ((1, 40), (0, 30), (1, 20))])
            members[0].write(f'unsent v=1 {now - 40}\nunsent v=0 {now - 30}', 'd', precision='s')
            wait_for('an earlier alert has ended', lambda: len(sink.all()) == 2 * len(names), 30)
            wait_delivered(members)
            wait_stored(members)
            members[0].write(f'hang v=667 {now}\nunsent v=1 {now - 20}', 'd', precision='s')
            for member in members:
                member.get('/input/schema')  # waits for the log
            kill_together(members)
            for armed in hangs:
                armed.unlink()
            self.influx.write([f'unsent v=0 {now - 10}'])
            for member in members:
                member.start(wait=False)
            wait_for('each alert and its recovery', lambda: len(sink.all()) >= 4 * len(names), 30)
            self.assertEqual([[d.event['level'] for d in sink.all() if d.event['id'] == name] for name in names],
                             [['CRITICAL', 'OK'] * 2] * len(names), 'they are in order')


class Unavailable(SharedServers):
    def test_tasks_begin_after_30_seconds_if_influxdb_is_down_or_hangs(self):
        script = "stream|from().measurement('m')|window().period(5m)|log()"
        mock = InfluxDBMock('2.7.12')
        self.addCleanup(mock.stop)
        mock.query = lambda *asked: time.sleep(90) or (200, {})
        down = self.start_member(sys.argv[1], config(f'http://127.0.0.1:{free_ports(1)[0]}').replace('fill = true', 'fill = false'), 'down')
        for k in range(20):
            define(down, f'windows{k}', script)
        down.stop()
        down.config.write_text(down.config.read_text().replace('fill = false', 'fill = true'))
        slow = self.start_member(sys.argv[1], config(mock.url), 'slow')
        begin, limit = time.time(), 5 if SOAK else 25   # Waiting for InfluxDB takes 30 s.
        for k in range(20):
            define(slow, f'windows{k}', script)
        self.assertLess(time.time() - begin, limit, 'the API is not blocked')
        begin = time.time()
        down.start()
        self.assertLess(time.time() - begin, limit, 'nor is the start')
        define(down, 'new', script)
        wait_for('a new task does not wait for an InfluxDB that is down', lambda: executing(down, 'new'))
        self.assertLess(time.time() - begin, 10 if SOAK else 29, 'nor is a new task')
        # The logged time is from the first task to the last one: it includes the defines, and lacks the beginning of a start.
        least, most = (29, 32) if SOAK else (20, 60)
        for member in down, slow:
            wait_for(f'{member.hostname}: all tasks run', lambda m=member: all(task['executing'] for task in
                                                                               m.get('/tasks?fields=executing')['tasks']),
                     max(most + 3 - (time.time() - begin), 1), 0.2)
            line, = wait_for('a line in the log', lambda m=member: log_lines(m, NOT_FILLED), 35)
            self.assertTrue(least < float(re.search(r'after=([0-9.]+)s', line)[1]) < most, line)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
