#!/usr/bin/env python3
"""InfluxData's own JavaScript clients write to a server. npm installs them into the build folder.

usage: clients.py BUILD
"""
import itertools
import json
import os
import pathlib
import subprocess
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / 'e2e'))
import npm  # noqa: E402
from cluster import ROOT, Cluster, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
CLIENTS = ROOT / 'tests/soak/clients'


class Clients(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.modules = npm.install(CLIENTS, BUILD / 'npm-clients')
        cls.member, = cls.enterClassContext(Cluster(BUILD, ('server',))).start().members
        cls.member.post('/tasks', {'id': 'all', 'status': 'enabled', 'dbrps': [{'db': 'npm', 'rp': 'week'}],
                                   'script': "stream|from().groupBy(*).groupByMeasurement()|httpOut('last')"})
        wait_for('the task runs', lambda: 'all' in cls.member.running())

    def call(self, *arguments):
        done = subprocess.run(['node', CLIENTS / 'write.cjs', self.member.url, *arguments], capture_output=True, text=True, timeout=60,
                              env=os.environ | {'NODE_PATH': str(self.modules)})
        self.assertEqual(done.returncode, 0, done.stderr)
        return json.loads(done.stdout)

    def await_point(self, name):
        series, = wait_for(name, lambda: [s for s in self.member.get('/tasks/all/last')['series'] or [] if s['name'] == name])
        return series.get('tags', {}) | dict(zip(series['columns'], series['values'][0]))

    def test_points_arrive_unchanged_by_each_route_in_each_precision(self):
        for client, precision in itertools.product(('two', 'three', 'threeByV2'), ('s', 'ms', 'us', 'ns')):
            with self.subTest(name := f'{client}_{precision}'):
                self.call(client, precision, name)
                self.assertEqual(self.await_point(name), {'time': '2020-09-13T12:26:41Z', 'site': 'north, 1=a', 'name': 'a b',
                                                          't': 21.5, 'n': 3, 's': 'x "y" z', 'ok': True})

    def test_a_partial_write_names_the_bad_line_and_keeps_the_good_one(self):
        self.assertEqual(self.call('partial', 's', 'partial'), [2])
        self.assertEqual(self.await_point('partial'), {'time': '1970-01-01T00:00:01Z', 'v': 1})

    def test_ping_health_and_ready_pass(self):
        self.assertEqual(self.call('status'), ['pass', 'ready'])


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
