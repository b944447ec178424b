#!/usr/bin/env python3
"""The input log of a single server: what it lists, and what tasks get from it.

usage: test_input_log.py DEBUG_BUILD [RELEASE_BUILD]
"""
import json
import pathlib
import random
import re
import shutil
import sys
import threading
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, Sink, make_random, wait_for, wait_stored  # noqa: E402
from influxdb import InfluxDBMock  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
COUNT = "stream|from().measurement('m')|window().periodCount(100000).everyCount(1)|count('v')|httpOut('out')"


class InputLog(unittest.TestCase):
    tests_per_part = 5

    def start(self, config='', influxdb=None):
        cluster = Cluster(BUILD, ('single',), config)
        self.addCleanup(cluster.__exit__, None, None, None)
        self.server, = cluster.members
        if influxdb:
            own = self.server.config.read_text()
            self.server.config.write_text(own[:own.index('[[influxdb]]')] + config + '[[influxdb]]\n  enabled = true\n  default = true\n'
                                          f'  name = "main"\n  urls = ["{influxdb.url}"]\n  disable-subscriptions = true\n')
        cluster.start()

    def sink(self):
        sink = Sink()
        self.addCleanup(sink.close)
        return sink

    def influxdb(self):
        mock = InfluxDBMock('2.7.12')
        self.addCleanup(mock.stop)
        mock.buckets[mock.bucket('d', 'r')] = []
        return mock

    def define(self, script, name='t'):
        self.server.post('/tasks', {'id': name, 'dbrps': [{'db': 'd', 'rp': 'r'}], 'status': 'enabled', 'script': script})
        wait_for('the task runs', lambda: name in self.server.running())

    def write(self, lines):
        """Returns when the points are in the log, as the route waits for that."""
        self.server.write('\n'.join(lines), 'd', 'r', 's')
        self.server.get('/input/schema')

    def crash(self):
        self.server.kill()
        self.server.start()
        wait_for('the task runs', lambda: 't' in self.server.running())

    def expect_count(self, n):
        def count():
            status, body = self.server.request('GET', '/kapacitor/v1/tasks/t/out')
            series = json.loads(body)['series'] if status == 200 else None
            return series[0]['values'][0][1] if series else 0
        wait_for(f'it counts {n}', lambda: count() >= n)
        self.assertEqual(count(), n)

    def test_the_schema_has_points_that_no_task_reads(self):
        self.start()
        self.write(['cpu,host=b idle=1,n=2i 20', 'cpu,host=a idle=1 10', 'mem free=1 10'])
        cpu = {'name': 'cpu', 'series': 2, 'points': 2, 'from': '1970-01-01T00:00:10Z', 'to': '1970-01-01T00:00:20Z',
               'fields': [{'name': 'idle', 'type': 'float'}, {'name': 'n', 'type': 'integer'}],
               'tags': [{'name': 'host', 'count': 2, 'values': ['a', 'b']}]}
        schema = self.server.get('/input/schema?db=d&rp=r&measurement=cpu')
        self.assertEqual(schema.pop('subject-tags')[:2], ['agent_host', 'host'])
        self.assertEqual(schema, {'truncated': False, 'databases': [{'name': 'd', 'policies': [{'name': 'r', 'measurements': [cpu]}]}]})
        self.assertEqual(self.server.get('/input/schema?db=other')['databases'], [])

    def test_a_size_of_zero_keeps_no_log(self):
        self.start('[input]\n  size = "0"\n')
        self.write(['m v=1 1'])
        self.assertEqual(self.server.get('/input/schema')['databases'], [])
        self.assertFalse((self.server.folder / 'data/input').exists())

    def test_crashes_and_stops_lose_no_point_and_equal_points_count_each_time(self):
        self.start()
        self.write(['m v=1 1'])  # before the task
        self.define(COUNT)
        self.write(['m v=1 1', 'm v=1 1'])
        self.crash()
        self.write(['m v=1 1', 'm v=1 1'])  # The last write may have had no response, so its repetition is a copy.
        self.write(['m v=1 1'])
        self.expect_count(3)
        self.server.stop()
        self.server.start()
        self.write(['m v=1 2'])
        self.crash()
        self.crash()
        self.write(['m v=1 3'])
        self.expect_count(5)

    def test_a_large_state_is_saved_rarely_and_a_crash_repeats_none_of_its_outputs(self):
        sink = self.sink()
        self.start('[task]\n  snapshot-interval = "1s"\n  fill = false\n')
        self.define(f"""stream|from().measurement('large')|window().periodCount(1000).everyCount(1000)|alert().crit(lambda: FALSE)
                        stream|from().measurement('m')|cumulativeSum('v').as('n')
                        |alert().crit(lambda: "n" % 2 == 1).message('{{{{ index .Fields "n" }}}}').stateChangesOnly().post('{sink.url}')""")
        rng = make_random()
        self.write(f'large s="{rng.randbytes(10000).hex()}" {i}' for i in range(300))
        data = self.server.config.parent
        checkpoint = wait_for('the large checkpoint', lambda: [f for f in data.rglob('t.checkpoint') if f.stat().st_size > 2.8e6])[0]
        positions, saves = wait_for('the positions', lambda: list(data.rglob('task-positions.checkpoint')))[0], set()
        for _ in range(5):  # With equal times, the topic does not show which events were sent.
            before = positions.read_bytes()
            self.write(['m v=1i 1'])
            wait_for('the next round', lambda old=before: positions.read_bytes() != old)
            saves.add(checkpoint.stat().st_mtime_ns)
        self.assertLessEqual(len(saves), 2)
        wait_for('five events', lambda: len(sink.all()) == 5)
        wait_stored([self.server])
        self.crash()
        self.write(['m v=1i 2'])
        wait_for('the sixth event', lambda: sink.all()[-1].event['message'] == '6')
        self.assertEqual([d.event['message'] for d in sink.all()], list('123456'))
        wait_for('the kill is reported', lambda: '[ServerKilled]' in self.server.client('kapacitor-ctl', 'status')[1])

    def test_a_backtest_reads_old_points_that_have_just_arrived_in_any_order(self):
        self.start()
        begin = int(time.time()) - 86400
        for host in 'ab':
            self.write([f'm,host={host} v={int(host == "a" and k % 720 == 100)} {begin + 60 * k}' for k in reversed(range(10, 1430))])
        script = """stream|from().measurement('m').groupBy('host')|alert().crit(lambda: "v" > 0).stateChangesOnly().post('http://localhost')"""
        status, body = self.server.request('POST', '/kapacitor/v1/backtests', {'script': script, 'dbrps': [{'db': 'd', 'rp': 'r'}]}, timeout=60)
        result = json.loads(body.splitlines()[-1])['result']
        self.assertEqual((status, result['points'], result['source']), (200, 2840, 'd.r.m from the input log'))
        self.assertEqual((result['rules'][0]['alerts'], result['rules'][0]['events']), (2, 4))

    def test_a_backtest_lists_what_the_live_task_has_sent(self):
        sink = Sink()
        self.addCleanup(sink.close)
        self.start()
        script = f"""stream|from().measurement('m')|movingAverage('v', 3).as('v')
            |alert().message('{{{{ index .Fields "v" }}}}').warn(lambda: "v" > 2).crit(lambda: "v" > 5).stateChangesOnly().post('{sink.url}')"""
        self.define(script)
        begin = int(time.time()) - 3600
        self.write([f'm v={v} {begin + 60 * k}' for k, v in enumerate([0, 0, 0, 9, 9, 9, 0, 0, 0])])
        expected = [('WARNING', '3'), ('CRITICAL', '6'), ('WARNING', '3'), ('OK', '0')]
        wait_for('the live notifications', lambda: [(d.event['level'], d.event['message']) for d in sink.all()] == expected)
        request = {'script': script, 'dbrps': [{'db': 'd', 'rp': 'r'}], 'list': True}
        result = json.loads(self.server.request('POST', '/kapacitor/v1/backtests', request, timeout=60)[1].splitlines()[-1])['result']
        self.assertEqual([(n['time'], n['level'], n['message']) for n in result['notifications']],
                         [(d.event['time'], d.event['level'], d.event['message']) for d in sink.all()])

    def test_new_and_changed_tasks_are_filled(self):
        self.start('[task]\n  fill = true\n')
        now = int(time.time())
        script = "stream|from().measurement('m')|window().period(%dm)|count('v')|httpOut('out')"
        self.write([f'm v=1 {now - 60 * k}' for k in range(30, 1, -1)])
        self.define(script % 10)
        self.write([f'm v=1 {now - 60}'])
        self.expect_count(10)
        self.server.request('PATCH', '/kapacitor/v1/tasks/t', {'script': script % 20})
        self.server.client('kapacitor', 'reload', 't')
        self.write([f'm v=1 {now}'])
        self.expect_count(20)

    def alerts_go_on(self, config='', influxdb=None):
        """Two equal tasks get the same values: one across a crash, the other one after it."""
        self.start(config, influxdb)
        sink, rng, begin = self.sink(), random.Random(3), int(time.time()) - 200
        script = """stream|from().measurement('%s').groupBy('host')|movingAverage('v', 2).as('v')
            |alert().id('{{ .TaskName }} {{ index .Tags "host" }}').crit(lambda: "v" > 0.6).flapping(0.2, 0.4).history(8)%s.post('%s')"""
        values = [(host, int(host == 'steady' or rng.random() < 0.7), begin + k) for k in range(60) for host in ('steady', *'abcd')]
        values += [('end', 1, begin + 60), ('end', 1, begin + 61)]
        tasks = {'t': '', 'changes': '.stateChangesOnly()'}
        for name, more in tasks.items():
            self.define(script % ('m', more, sink.url), name)
            self.define(script % ('undisturbed', more, sink.url), name + '-undisturbed')

        def feed(measurement, some):
            self.write([f'{measurement},host={host} v={v} {at}' for host, v, at in some])

        def events(task):
            found = [d.event for d in sink.all() if d.event['id'].split()[0] == task]
            return sorted((e['id'].split()[1], e['time'], e['level'], e['duration']) for e in found)

        def settle(count):
            wait_for('all is delivered', lambda: count() and self.server.stats('kapacitor_alerts')['pending'] == 0)
        feed('m', [*values[:150], ('middle', 1, begin + 30), ('middle', 1, begin + 31)])
        settle(lambda: all(events(name) and any(e[0] == 'middle' for e in events(name)) for name in tasks))
        wait_stored([self.server])
        self.crash()
        wait_for('all tasks run', lambda: len(self.server.running()) == 4)
        feed('m', values[150:])
        feed('undisturbed', values)
        settle(lambda: sum(d.event['id'].endswith(' end') for d in sink.all()) == 4)
        for name in tasks:
            self.assertGreater(len(events(name)), 10)
            self.assertEqual([e for e in events(name) if e[0] != 'middle'], events(name + '-undisturbed'))

    def test_durations_and_flapping_go_on_after_a_crash(self):
        self.alerts_go_on()

    def test_they_do_so_before_the_task_is_filled(self):
        self.alerts_go_on('[task]\n  fill = true\n', self.influxdb())

    def test_points_that_were_missed_a_moment_ago_give_their_results_once(self):
        influxdb, sink, begin = self.influxdb(), self.sink(), int(time.time()) - 30
        self.start('[task]\n  fill = true\n', influxdb)
        self.define(f"stream|from().measurement('m')|window().periodCount(4).everyCount(4)|sum('v')|httpPost('{sink.url}')")
        self.write([f'm v=1 {begin + k}' for k in range(6)])
        wait_for('the first window', sink.all)
        influxdb.buckets[influxdb.bucket('d', 'r')] = [('m', {}, {'v': 1.0 + (k > 5)}, (begin + k) * 10**9) for k in range(14)]
        self.crash()
        self.write([f'm v={2 + (k > 13)} {begin + k}' for k in range(6, 20)])
        wait_for('the last window', lambda: len(sink.all()) >= 5)
        self.assertEqual([d.event['series'][0]['values'][0][1] for d in sink.all()], [4, 6, 8, 10, 12])

    def test_points_that_filled_a_task_count_once_when_they_arrive_after_a_reload(self):
        influxdb, begin = self.influxdb(), int(time.time()) - 30
        influxdb.buckets[influxdb.bucket('d', 'r')] = [('m', {}, {'v': 1.0}, (begin + k) * 10**9) for k in range(5)]
        self.start('[task]\n  fill = true\n', influxdb)
        self.define("stream|from().measurement('m')|window().period(1h).every(1s)|count('v')|httpOut('out')")
        self.assertEqual(self.server.request('PATCH', '/kapacitor/v1/tasks/t', {'reload': True})[0], 200)
        self.write([f'm v=1 {begin + k}' for k in range(4, 8)])
        self.expect_count(7)

    def test_a_batch_task_makes_the_queries_that_it_missed(self):
        influxdb, ends = self.influxdb(), []

        def query(*asked):
            ends.extend(re.findall(r"time < '[^']*:(\d\d)Z'", str(asked)))
            return 200, {'results': [{'statement_id': 0}]}
        influxdb.query = query
        self.start(influxdb=influxdb)
        self.define("""batch|query('SELECT v FROM "d"."r".m').period(1s).every(1s).align()|log()""")
        wait_for('a query', lambda: ends)
        self.server.kill()
        killed = time.time()
        wait_for('two queries are missed', lambda: time.time() > killed + 2.2)
        self.server.start()
        wait_for('further queries', lambda: len(set(ends)) >= 4)
        self.assertEqual([int(s) for s in dict.fromkeys(ends)][:4], [(int(ends[0]) + k) % 60 for k in range(4)])

    def restart_in_a_query(self, halt):
        """One task goes on while the first query of another one hangs. Each query raises an alert."""
        influxdb, ends, has_ended = self.influxdb(), {'quick': [], 'slow': []}, threading.Event()
        self.addCleanup(has_ended.set)
        sink = self.sink()

        def query(*asked):
            name = 'slow' if 'slow' in str(asked) else 'quick'
            found = re.findall(r"time < '([^']*)'", str(asked))
            ends[name].extend(found)
            if name == 'slow':
                has_ended.wait(60)
            series = [{'name': name, 'columns': ['time', 'v'], 'values': [[end, 1] for end in found]}]
            return 200, {'results': [{'statement_id': 0, 'series': series}]}
        influxdb.query = query
        self.start(influxdb=influxdb)
        for name in ends:
            self.define(f"""batch|query('SELECT v FROM "d"."r".{name}').period(1s).every(1s).align()
                |alert().crit(lambda: "v" > 0).post('{sink.url}')""", name)
        wait_for('later queries', lambda: ends['slow'] and sum(end >= ends['slow'][0] for end in list(ends['quick'])) >= 3)
        halt()
        has_ended.set()
        self.server.start()
        before = max(ends['quick'])
        for name in ends:
            wait_for('later alerts', lambda n=name: any(d.event['id'] == f'{n}:nil' and d.event['time'] > before for d in sink.all()))
        for name in ends:  # A delivery that was in progress may be repeated, with its key.
            times = [at for at, _ in dict.fromkeys((d.event['time'], d.key) for d in sink.all() if d.event['id'] == f'{name}:nil')]
            self.assertEqual(times, sorted(set(ends[name]))[:len(times)], name)
        self.assertEqual(ends['slow'][1], ends['slow'][0])
        self.assertEqual(ends['quick'], sorted(ends['quick']))  # The last one before the restart may be there twice.

    def test_a_crash_loses_no_query_that_was_in_progress(self):
        self.restart_in_a_query(lambda: self.server.kill())

    def test_a_query_that_is_made_again_after_a_crash_repeats_no_alert(self):
        """The events of the first query are stored, and the input log does not have it as made."""
        influxdb, sink, ends, has_ended = self.influxdb(), self.sink(), [], threading.Event()
        self.addCleanup(has_ended.set)

        def query(*asked):
            found = re.findall(r"time < '([^']*)'", str(asked))
            ends.extend(found)
            if found and len(ends) == 1:
                wait_for('the log has the start of the queries', lambda: any(f.stat().st_size > len('kapacitor log 1\n') for f in log.iterdir()))
                shutil.copytree(log, earlier)
            elif found:
                has_ended.wait(60)
            series = [{'name': 'm', 'columns': ['time', 'v'], 'values': [[end, 1] for end in found]}]
            return 200, {'results': [{'statement_id': 0, 'series': series}]}
        influxdb.query = query
        self.start(influxdb=influxdb)
        log, earlier = self.server.folder / 'data/input', self.server.folder / 'earlier'
        self.define(f"""batch|query('SELECT v FROM "d"."r".m').period(1s).every(1s).align()|alert().crit(lambda: "v" > 0).post('{sink.url}')""")
        wait_for('an alert, and the next query', lambda: sink.all() and len(ends) > 1)
        wait_stored([self.server])
        self.server.kill()
        shutil.rmtree(log)
        earlier.rename(log)
        (log.parent / 'checkpoints/t.checkpoint').unlink(missing_ok=True)  # The task's first one may have that query as made too.
        has_ended.set()
        self.server.start()
        wait_for('a later alert', lambda: any(d.event['time'] > ends[0] for d in sink.all()))
        self.assertEqual(ends.count(ends[0]), 2)
        self.assertEqual(len({d.key for d in sink.all() if d.event['time'] == ends[0]}), 1)

    def test_a_stop_loses_no_query_that_was_in_progress(self):
        self.restart_in_a_query(lambda: self.server.stop())


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
