#!/usr/bin/env python3
"""Tidying up after hosts that have gone, and the messages that name a trap before it hides an outage.

usage: test_tidying.py DEBUG_BUILD [unittest arguments]
"""
import json
import pathlib
import re
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from cluster import Cluster, soak_only, wait_equal, wait_for  # noqa: E402
from endpoint import Endpoint  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
END = ".id('{{ .Tags.host }}{{ index .Tags \"path\" }}').stateChangesOnly().topic('ops')"
DISK = """stream|from().measurement('disk').groupBy('host', 'path')|alert().crit(lambda: "v" > 90)""" + END


def make_query(statement, rest=''):
    return f"""batch|query('{statement}').period(1s).every(1s).groupBy('host'){rest}|alert().crit(lambda: "v" > 0)""" + END


class Site(unittest.TestCase):
    def start(self, influxdb=None):
        cluster = Cluster(BUILD, ('serverA',))
        self.addCleanup(cluster.__exit__, None, None, None)
        self.member = cluster.members[0]
        if influxdb:
            self.member.set_influxdb(f'[[influxdb]]\nenabled = true\nurls = ["{influxdb.url}"]\ndisable-subscriptions = true\n')
        cluster.start()

    def define(self, task, script, kind='stream'):
        self.member.define(task, script, kind)
        wait_for('the task runs', lambda: task in self.member.running())

    def run_client(self, *args):
        return self.member.client('kapacitor', *args, check=False)[1]

    def list_open(self):
        return {alert['id'] for alert in self.member.get('/alerts/events')['events']}

    def wait_open(self, *alerts):
        wait_equal('the open alerts', self.list_open, set(alerts))


class Hosts(Site):
    def test_a_pattern_retires_what_it_matches(self):
        self.start()
        self.define('disk', DISK)
        volumes = {'ci1': '/', 'CI2': '/', 'db1': '/mnt/a', 'db2': '/mnt/?', 'db3': '/mnt/b', 'web': '/'}
        self.member.write(''.join(f'disk,host={host},path={path} v=99\n' for host, path in volumes.items()) + 'disk,host=ci3,path=/ v=1')
        self.wait_open(*(host + path for host, path in volumes.items()))
        self.assertEqual(self.run_client('alert', 'retire', '-dry-run', 'ci*').count('Would retire'), 3)
        self.assertIn('Retired host=ci3: 0 open alerts, 1 series in disk', self.run_client('alert', 'retire', 'ci*'))
        self.wait_open('db1/mnt/a', 'db2/mnt/?', 'db3/mnt/b', 'web/')
        self.assertIn('This ends no alert', self.run_client('alert', 'retire', 'nothing*'))
        self.assertEqual(self.run_client('alert', 'retire', 'path=/mnt/?').strip(), 'Retired path=/mnt/?: 1 open alert, 1 series in disk')
        self.wait_open('db1/mnt/a', 'db3/mnt/b', 'web/')
        self.run_client('alert', 'retire', 'host=db?,path=*a')
        self.wait_open('db3/mnt/b', 'web/')

    def test_a_pattern_undoes_its_retirement(self):
        self.start()
        self.define('disk', DISK)
        self.assertIn('does not cover hosts that appear later', self.run_client('alert', 'retire', 'db*'))
        hosts = ('db5', 'db3', 'db1', 'db4', 'db2', 'web')
        points = ''.join(f'disk,host={host},path=/ v=99\n' for host in hosts)
        self.member.write(points)
        self.wait_open(*(host + '/' for host in hosts))
        names = [f'host=db{number}' for number in range(1, 6)]
        self.assertEqual(re.findall(r'host=\w+', self.run_client('alert', 'retire', 'db*', 'web')), names + ['host=web'])
        self.wait_open()
        self.assertEqual(self.run_client('alert', 'retire', '-for', '0s', 'db*').splitlines(),
                         [f'{name} is watched again when it writes' for name in names])

        def write_and_list():
            self.member.write(points)
            return self.list_open()
        wait_equal('the open alerts', write_and_list, {host + '/' for host in hosts if host != 'web'})

    def test_a_misplaced_flag_ends_no_alert_that_has_data(self):
        self.start()
        self.define('disk', DISK)
        self.member.write('disk,host=ci1,path=/ v=99')
        self.wait_open('ci1/')
        self.assertIn('-for needs -no-data', self.run_client('alert', 'end', '-for', '1h', 'host=ci*'))
        self.assertIn('has no -no-data', self.run_client('alert', 'retire', '-no-data', '-for', '1h', 'ci*'))
        self.assertIn('an age is written -for 24h', self.run_client('alert', 'end', '-no-data', '24h'))
        self.assertIn('-for is ignored without -no-data', self.run_client('alert', 'list', '-for', '1h'))
        self.assertEqual(self.member.get('/alerts/retire')['retirements'], [])
        self.assertEqual(self.list_open(), {'ci1/'})

    @soak_only
    def test_a_state_limits_which_alerts_without_data_end(self):
        self.start()
        self.define('disk', DISK)
        for age in (20, 10, 0):
            self.member.write(''.join(f'disk,host={host},path=/ v=99 {time.time_ns() - age * 10**9}\n' for host in 'ab'))
        self.wait_open('a/', 'b/')
        self.run_client('alert', 'ack', '-by', 'ann', 'ops/a/')
        wait_for('the silence', lambda: self.run_client('alert', 'list').count('no data since') == 2, 400, 5)
        self.assertEqual(self.run_client('alert', 'end', '-no-data', '-state', 'acknowledged').strip(), 'Ended 1 alert without data.')
        self.wait_open('b/')

    def test_an_age_must_be_a_duration(self):
        self.start()
        self.assertEqual(self.run_client('alert', 'end', '-no-data', '-for', '1h', 'host=ci*').strip(), 'Ended 0 alerts without data.')
        self.assertIn('an age such as', self.run_client('alert', 'end', '-no-data', '-for', 'soon'))

    def test_disabling_a_deadman_warns_that_it_forgets_its_hosts(self):
        self.start()
        self.define('disk', DISK)
        self.define('silent', "stream|from().measurement('system').groupBy('host')|deadman(0.0, 1h).topic('ops')")
        self.assertEqual(self.run_client('task', 'disable', 'disk'), '')
        self.assertIn('forgets its hosts', self.run_client('task', 'disable', 'silent'))
        self.assertEqual(self.run_client('task', 'disable', 'silent'), '')


class Queries(Site):
    def start_store(self):
        """Starts a member whose InfluxDB has a row of the measurement `ups` as long as `self.has_row` is set."""
        def respond(request):
            row = [time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime()), 3]
            series = [{'name': 'ups', 'tags': {'host': 'a'}, 'columns': ['time', 'v'], 'values': [row]}]
            is_found = self.has_row and 'autogen.ups' in request.path + request.body.decode()
            return 200, json.dumps({'results': [{'statement_id': 0, 'series': series if is_found else []}]}).encode()
        self.has_row = True
        store = Endpoint(respond)
        self.addCleanup(store.close)
        self.start(store)

    def test_a_recovery_says_that_the_query_found_no_rows(self):
        self.start_store()
        self.define('low', make_query('SELECT count(charge) AS v FROM machine.autogen.ups WHERE charge < 20'), 'batch')
        self.wait_open('a')
        self.has_row = False
        wait_for('the reason', lambda: 'a is OK (the query found no rows)' in self.run_client('alert', 'why', 'ops/a'))

    @soak_only
    def test_a_query_that_has_never_had_a_row_is_a_problem_unless_that_is_normal(self):
        self.start_store()
        self.define('counting', make_query('SELECT count(v) AS v FROM machine.autogen.errors'), 'batch')
        self.define('limited', make_query('SELECT v FROM machine.autogen.disk WHERE v > 90'), 'batch')
        self.define('rare', make_query('SELECT v FROM machine.autogen.errors', ".fillAbsent('none')"), 'batch')
        self.define('right', make_query('SELECT v FROM machine.autogen.ups'), 'batch')
        self.define('misspelt', make_query('SELECT v FROM machine.autogen.usp'), 'batch')
        wait_for('the problem', lambda: '1 task got no data here yet (misspelt)' in self.run_client('status'), 150, 2)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + sys.argv[2:], verbosity=2)
