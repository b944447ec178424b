#!/usr/bin/env python3
"""A database that Kafka feeds has the same alerts with and without an InfluxDB that holds a copy of the topic.

usage: test_kafka_backfill.py DEBUG_BUILD [unittest arguments]
"""
import pathlib
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from cluster import Cluster, Sink, wait_equal, wait_for, wait_settled  # noqa: E402
from influxdb import InfluxDB  # noqa: E402
from kafka_broker import Broker  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
HOSTS = "stream|from().measurement('cpu').groupBy('host')"
BOTH_DATABASES = 'dbrp "machine"."autogen"\ndbrp "direct"."autogen"\n'
NOTIFY = ".id('{{ .TaskName }}/{{ .Tags.host }}').stateChangesOnly().topic('ops')"
MEAN = HOSTS + """|window().period(10s).every(2s)|mean('v')|alert().crit(lambda: "mean" > 90)""" + NOTIFY
LONG = HOSTS + """|stateDuration(lambda: "v" > 90).unit(1s)|alert().crit(lambda: "state_duration" > 10)""" + NOTIFY
DEAD = HOSTS + '|deadman(0.0, 2s)' + NOTIFY
COUNT = HOSTS + "|window().period(10m)|count('v')|httpOut('out')"
FILLED, NOT_FILLED = 'tasks were filled with the past', 'tasks begin without the past'


class Backfill(unittest.TestCase):
    """Kafka feeds the database `machine`. The database `direct` gets its points over HTTP."""

    def start(self, cells=1):
        self.broker, self.pager, self.now = Broker(2), Sink(), int(time.time())
        self.addCleanup(self.broker.close)
        self.addCleanup(self.pager.close)
        cluster = self.enterContext(Cluster(BUILD, ('serverA',)))
        self.member, self.influxdb = cluster.members[0], InfluxDB(cluster.folder, subscriber=False)
        self.addCleanup(self.influxdb.stop)
        self.influxdb.start()
        for database in 'machine', 'direct':
            self.influxdb.query(f'CREATE DATABASE {database}')
        self.member.set_influxdb(f'{self.influxdb.make_section()}{self.broker.make_config()}cells = {cells}\n')
        cluster.start()
        self.member.post('/alerts/topics/ops/handlers', {'id': 'pager', 'kind': 'post', 'options': {'url': self.pager.url}})
        wait_for('the server reads', lambda: self.member.stats('kapacitor_kafka_input')['reading'])

    def define(self, task, script):
        if script.startswith('dbrp'):
            self.member.post('/tasks', {'id': task, 'script': script, 'status': 'enabled'})
        else:
            self.member.define(task, script)
        wait_for('the task runs', lambda: task in self.member.running())

    def make_lines(self, host, value, ages):
        return [f'cpu,host={host} v={value} {self.now - age}' for age in ages]

    def send(self, partition, lines):
        self.influxdb.write(lines, db='machine')
        self.broker.partitions[partition].send(*lines)

    def list_levels(self):
        levels = {}
        for delivery in self.pager.all():
            levels.setdefault(delivery.event['id'], []).append(delivery.event['level'])
        return levels

    def count_log_lines(self, text):
        return self.member.log.read_text().count(text)

    def test_the_alerts_of_an_outage_are_sent_and_another_database_is_still_backfilled(self):
        def read_counts():
            return {series['tags']['host']: series['values'][0][1] for series in self.member.get('/tasks/count/out')['series'] or []}
        self.start()
        for task, script in {'mean': MEAN, 'long': LONG, 'mixed': BOTH_DATABASES + MEAN, 'count': BOTH_DATABASES + COUNT}.items():
            self.define(task, script)
        self.send(0, self.make_lines('web', 5, range(300, 280, -1)))
        self.member.write('\n'.join(self.make_lines('db', 5, range(300, 280, -1))), db='direct', precision='s')
        wait_equal('the points before the outage', read_counts, {'web': 20, 'db': 20})
        self.member.stop()
        self.send(0, self.make_lines('web', 95, range(280, 250, -1)) + self.make_lines('web', 5, range(250, 0, -1)))
        self.influxdb.write(self.make_lines('db', 5, range(280, 0, -1)), db='direct')
        self.member.start()
        wait_for('the tasks run', lambda: len(self.member.running()) == 4)
        self.member.write(self.make_lines('db', 5, [0])[0], db='direct', precision='s')
        wait_equal('the notifications', self.list_levels, {f'{task}/web': ['CRITICAL', 'OK'] for task in ('mean', 'long', 'mixed')})
        wait_equal('the points in the windows', read_counts, {'web': 300, 'db': 301})

    def test_a_cell_reports_its_own_dead_host_and_none_of_another_cell(self):
        self.start(cells=2)
        self.send(0, self.make_lines('own', 5, [1, 0]))
        self.send(1, self.make_lines('foreign', 5, range(2, -120, -1)))
        wait_for('the cell has its messages', lambda: self.member.stats('kapacitor_kafka_input')['messages'] == 2)
        self.define('dead', DEAD)
        self.define('mixed', BOTH_DATABASES + DEAD)
        wait_for('the alerts', lambda: {'dead/own', 'mixed/own'} <= self.list_levels().keys())
        wait_settled([self.member])
        self.assertEqual(self.list_levels(), {'dead/own': ['CRITICAL'], 'mixed/own': ['CRITICAL']})

    def test_only_a_task_that_needs_influxdb_logs_its_failure_and_claims_no_success(self):
        self.start()
        self.influxdb.stop()
        self.define('mean', MEAN)
        wait_for('the success is logged', lambda: self.count_log_lines(FILLED))
        self.assertEqual(self.count_log_lines(NOT_FILLED), 0)
        self.define('mixed', BOTH_DATABASES + MEAN)
        wait_for('the failure is logged', lambda: self.count_log_lines(NOT_FILLED))
        self.member.stop()
        self.assertEqual((self.count_log_lines(FILLED), self.count_log_lines(NOT_FILLED)), (1, 1))


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + sys.argv[2:])
