#!/usr/bin/env python3
"""The input log of a single server: what it lists, and what tasks get from it.

usage: test_input_log.py DEBUG_BUILD [RELEASE_BUILD]
"""
import json
import pathlib
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
COUNT = "stream|from().measurement('m')|window().periodCount(100000).everyCount(1)|count('v')|httpOut('out')"


class InputLog(unittest.TestCase):
    def start(self, config=''):
        cluster = Cluster(BUILD, ('single',), config)
        self.addCleanup(cluster.__exit__, None, None, None)
        self.server, = cluster.start().members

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
        self.assertEqual(self.server.get('/input/schema?db=d&rp=r&measurement=cpu'),
                         {'truncated': False, 'databases': [{'name': 'd', 'policies': [{'name': 'r', 'measurements': [cpu]}]}]})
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
        self.write(['m v=1 1'])
        self.expect_count(3)
        self.server.stop()
        self.server.start()
        self.write(['m v=1 2'])
        self.crash()
        self.crash()
        self.write(['m v=1 3'])
        self.expect_count(5)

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


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
