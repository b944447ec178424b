#!/usr/bin/env python3
"""The recipes of docs/examples/site get hours of random data near their limits. One problem must be one alert and one recovery.

usage: test_recipes.py BUILD
"""
import itertools
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import ROOT, make_random  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
INTERVAL, DAY = 10, 86400  # seconds
LOAD = 'system,host=a load1={:.2f},n_cpus=4i'
CPU = 'cpu,host=a,cpu=cpu-total usage_idle={:.2f}'
DISK = 'disk,host=a,path=/ used_percent={:.2f}'


def list_levels(recipe, line, values):
    """Returns the levels of the recipe's events, for a point in each interval. A value of None leaves its point out."""
    with tempfile.TemporaryDirectory() as folder:
        test = pathlib.Path(folder, 'a.test.yaml')
        test.with_name('a.tick').write_text((ROOT / f'docs/examples/site/tasks/{recipe}.tick').read_text())
        test.with_name('data').write_text(''.join(f'{line.format(v)} +{i * INTERVAL}s\n' for i, v in enumerate(values) if v is not None))
        test.write_text("script: a.tick\ncases:\n- name: a\n  start: 2027-01-04T09:00:00Z\n  file: data\n  expect:\n    alerts: ''\n")
        subprocess.run([BUILD / 'cmd/kapacitor', 'test', '-update', test], check=True)
        return re.findall(r'Z (OK|WARNING|CRITICAL) ', test.read_text())


def hold(minutes, value):
    return [value] * (minutes * 60 // INTERVAL)


class Noise(unittest.TestCase):
    tests_per_part = 20

    def setUp(self):
        self.random = make_random()

    def vary(self, minutes, low, high):
        return [self.random.uniform(low, high) for _ in hold(minutes, None)]

    def test_memory(self):
        values = self.vary(60, 86, 94) + self.vary(120, 93, 100) + self.vary(60, 40, 84)
        self.assertEqual(list_levels('memory', 'mem,host=a used_percent={:.2f}', values), ['WARNING', 'CRITICAL', 'OK'])

    def test_disk_full(self):
        self.assertEqual(list_levels('disk_full', DISK, self.vary(120, 86, 94) + self.vary(60, 80, 89)), ['CRITICAL', 'OK'])

    def test_disk_filling(self):
        steady = self.vary(240, 58, 62)
        hourly_job = [value for used in range(65, 85, 5) for value in self.vary(60, used - 1, used + 1)]
        self.assertEqual(list_levels('disk_filling', DISK, steady), [])
        self.assertEqual(list_levels('disk_filling', DISK, steady + hourly_job + self.vary(180, 79, 81)), ['WARNING', 'OK'])

    def test_cpu_busy(self):
        peaks = (self.vary(3, 0, 5) + self.vary(5, 50, 100)) * 5
        self.assertEqual(list_levels('cpu_busy', CPU, peaks), [])
        self.assertEqual(list_levels('cpu_busy', CPU, self.vary(180, 0, 20) + self.vary(10, 50, 100) + peaks), ['WARNING', 'OK'])

    def test_load(self):
        waves = (self.vary(15, 7.9, 14) + self.vary(2, 3, 8)) * 6
        self.assertEqual(list_levels('load', LOAD, waves + self.vary(10, 0, 5)), ['WARNING', 'OK'])

    def test_a_reboot_is_no_busy_time(self):
        for recipe, line, calm, busy in ('load', LOAD, 1, 20), ('cpu_busy', CPU, 90, 0):
            values = hold(20, calm) + hold(1, busy) + hold(15, None) + hold(2, busy) + hold(20, calm)
            self.assertEqual(list_levels(recipe, line, values), [], recipe)

    def test_net_errors(self):
        counter = list(itertools.accumulate((self.vary(5, 0, 200) + hold(4, 0)) * 10 + self.vary(15, 0, 20)))
        self.assertEqual(list_levels('net_errors', 'net,host=a,interface=eth0 err_in={:.0f}i', counter + hold(5, 0)), ['WARNING', 'OK'])

    def test_unit_failed(self):
        runs = [hold(self.random.randrange(9), 'activating') + hold(self.random.randrange(4), 'active') + hold(5, 'failed') for _ in range(12)]
        for end in 'active', 'inactive':
            states = [*itertools.chain(*runs), *hold(6, end)]
            self.assertEqual(list_levels('unit_failed', 'systemd_units,host=a,name=b,active={} load_code=0i', states), ['CRITICAL', 'OK'])

    def test_url_fails(self):
        results = self.random.choices(['success', 'timeout', 'connection_failed'], k=720) + hold(6, 'success')
        self.assertEqual(list_levels('url_fails', 'http_response,host=a,server=u,result={} result_code=0i', results), ['CRITICAL', 'OK'])

    def test_certificate(self):
        """A balancer answers with an old or a new certificate."""
        expiries = [self.random.choice((days, 80)) * DAY for days in hold(60, 5) + hold(60, -1) + hold(15, 80)]
        self.assertEqual(list_levels('certificate', 'x509_cert,host=a,source=s,common_name=a expiry={}i', expiries), ['WARNING', 'CRITICAL', 'OK'])

    def test_host_silent(self):
        lossy = [value for _ in range(40) for value in [1] + [None] * self.random.randrange(10)]
        self.assertEqual(list_levels('host_silent', LOAD, lossy + hold(30, None) + lossy), ['CRITICAL', 'OK'])


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
