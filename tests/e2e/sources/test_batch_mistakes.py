#!/usr/bin/env python3
"""Batch tasks that run without an error and never alert are named by the server and by backtests.

usage: test_batch_mistakes.py DEBUG_BUILD [unittest arguments]
"""
import pathlib
import sys
import threading
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from cluster import Cluster, soak_only, wait_for  # noqa: E402
from influxdb import InfluxDB  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
DELAY_S = 15


def query(measurement, columns='max(v) AS v', rest=''):
    return f"batch|query('SELECT {columns} FROM machine.autogen.{measurement}').period(4s).every(2s){rest}"


def alert(field='v'):
    return f"""|alert().id('{{{{ .TaskName }}}}').crit(lambda: "{field}" > 0).stateChangesOnly().topic('ops')"""


def join(first, second, rest=''):
    return f"var a = {first}\n{second}|join(a).as('b', 'a'){rest}" + alert('a.v')


class Site(unittest.TestCase):
    def start(self, *names):
        self.cluster = Cluster(BUILD, names)
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.influxdb = InfluxDB(self.cluster.folder, subscriber=False).start()
        self.addCleanup(self.influxdb.stop)
        self.influxdb.query('CREATE DATABASE machine')
        for member in self.cluster.members:
            member.set_influxdb(f'[[influxdb]]\nenabled = true\nurls = ["{self.influxdb.url}"]\ndisable-subscriptions = true\n')
        self.member = self.cluster.start().members[0]
        self.value, stopped = 0, threading.Event()
        writer = threading.Thread(target=self.write_until, args=[stopped])
        writer.start()
        self.addCleanup(writer.join)
        self.addCleanup(stopped.set)

    def write_until(self, stopped):
        while not stopped.wait(0.5):
            now = int(time.time())
            self.influxdb.write([f'prompt,host=a,disk=b v={self.value} {now}', f'late v={self.value} {now - DELAY_S}'], 'machine')

    def run_client(self, *args):
        return self.member.client('kapacitor', *map(str, args), check=False)[1]

    def list_subjects(self, name):
        return [problem['subject'] for problem in self.member.get('/cluster/status')['problem-list'] if problem['name'] == name]

    def list_open(self):
        return {event['id'] for event in self.member.get('/alerts/events')['events']}

    @soak_only
    def test_late_rows_and_rows_that_never_match_are_named(self):
        self.start('serverA')
        scripts = {'early': query('late') + alert(), 'offset': query('late', rest='.offset(20s)') + alert(), 'rare': query('errors') + alert(),
                   'unmatched': join(query('prompt', 'mean(v) AS v'), query('prompt', 'v')),
                   'matched': join(*[query('prompt', 'mean(v) AS v')] * 2), 'sparse': join(query('errors'), query('prompt'))}
        for task, script in scripts.items():
            self.member.define(task, script, 'batch')
        wait_for('the problem', lambda: self.list_subjects('LateRows') == ['early'], 90, 1)
        self.assertRegex(self.run_client('status'), r'task early .*line 1 .*set offset\(1m\)')
        self.value = 1
        wait_for('the right rules alert', lambda: self.list_open() == {'offset', 'matched'}, 60, 1)
        wait_for('the join is named', lambda: self.list_subjects('JoinDrops') == ['unmatched'], 90, 1)
        file = self.cluster.folder / 'rule.tick'
        file.write_text(scripts['early'])
        arguments = '-dbrp', 'machine.autogen', '-last', '3m'
        wait_for('the remark', lambda: 'early has this script' in self.run_client('backtest', file, *arguments), 120, 5)
        self.assertRegex(text := self.run_client('backtest', 'offset', *arguments), r'alerts +1')
        self.assertNotIn('has this script', text)
        self.assertEqual((self.list_subjects('LateRows'), self.list_subjects('JoinDrops')), (['early'], ['unmatched']))
        self.member.request('PATCH', '/kapacitor/v1/tasks/early', {'status': 'disabled'})
        wait_for('the problem ends', lambda: not self.list_subjects('LateRows'))

    @soak_only
    def test_a_single_delay_of_rare_rows_is_a_problem_only_for_a_while(self):
        self.start('serverA')
        self.member.define('t', query('errors') + alert(), 'batch')
        began = int(time.time())
        wait_for('the first ranges are queried', lambda: time.time() > began + 20, 30)
        self.influxdb.write([f'errors v=1 {began + second}' for second in range(-10, 10)], 'machine')
        wait_for('the problem', lambda: self.list_subjects('LateRows') == ['t'], 60, 1)
        wait_for('the problem ends', lambda: not self.list_subjects('LateRows'), 120, 1)

    @soak_only
    def test_unaligned_queries_still_match_after_an_edit_a_restart_and_a_failover(self):
        self.start('serverA', 'serverB')
        self.cluster.join()
        script = join(*[query('prompt', 'mean(v) AS v')] * 2)
        self.member.define('t', script, 'batch')
        file = self.cluster.folder / 'rule.tick'
        file.write_text(script.replace('every(2s)', 'every(3s)'))

        def restart():
            for member in self.cluster.members:
                member.stop()
            for member in self.cluster.members:
                member.start()

        def fail_over():
            self.member.kill()
            self.member = self.cluster.members[1]

        for change in lambda: self.member.client('kapacitor', 'define', 't', '-tick', str(file)), restart, fail_over:
            change()
            for self.value, expected in (1, {'t'}), (0, set()):
                wait_for('the alert follows the value', lambda: self.list_open() == expected, 60)

    def test_queries_that_are_grouped_by_time_are_joined_at_every_tick(self):
        self.start('serverA')
        hourly = query('prompt', rest='.groupBy(time(1h))')
        coarse, fine = (query('prompt', rest=f'.groupBy(time(1h), {tags})') for tags in ("'host'", "'host', 'disk'"))
        scripts = {'plain': join(hourly, hourly), 'points': join(*[hourly + "|last('v').as('v')"] * 2), 'on': join(coarse, fine, ".on('host')")}
        for task, script in scripts.items():
            self.member.define(task, script, 'batch')
        for self.value, expected in (1, set(scripts)), (0, set()), (1, set(scripts)):
            wait_for('the alert follows the value', lambda: self.list_open() == expected, 30)


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v', *sys.argv[2:]])
