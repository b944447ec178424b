#!/usr/bin/env python3
"""The ten forms of the page, as they are proposed for Telegraf's measurements: each with the problem that it is for, and with its end.

usage: test_forms.py DEBUG_BUILD [unittest arguments]
"""
import datetime
import json
import pathlib
import random
import re
import sys
import time
import unittest
import unittest.mock

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, wait_equal  # noqa: E402
from proposals import proposed_scripts  # noqa: E402
from telegraf import Host  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
START = 1_700_002_800  # a full hour
MINUTE = 60


def minutes(duration):
    return sum(float(n) * {'h': 60, 'm': 1, 's': 1 / 60}[unit] for n, unit in re.findall(r'([\d.]+)([hms])', duration))


class Forms(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cluster = Cluster(BUILD, ('serverA',))
        cls.addClassCleanup(cluster.__exit__, None, None, None)
        cls.member, cls.folder = cluster.start().members[0], cluster.folder
        cls.scripts = proposed_scripts(cls.member, START)

    def alerts(self, form, change, length=60, step=10, first=0, lines=lambda host, time_s: host.collect(time_s)):
        """The alerts of the host a, which `change` sets for each minute, beside the healthy host b: level, minute of beginning and of end."""
        a, b, text = Host('a'), Host('b'), []
        for second in range(0, length * MINUTE, step):
            is_silent = change(a, second / MINUTE) == 'silent'
            both = ('' if is_silent else lines(a, START + second)) + b.collect(START + second)
            text.append(both if second >= first * MINUTE else f'mem,host=b used_percent=1 {START + second}000000000\n')
        wanted = re.search(r"measurement\('(\w+)'\)", self.scripts[form])[1] + ','
        script, data = self.folder / f'{form}.tick', self.folder / f'{form}.lp'
        script.write_text(self.scripts[form])
        data.write_text(''.join(line for line in ''.join(text).splitlines(True) if line.startswith((wanted, 'mem,'))))
        result = json.loads(self.member.client('kapacitor', 'backtest', script, '-data', data, '-values', 'none', '-json')[1])
        self.assertEqual((result['rules'][0]['errors'], result['rules'][0].get('error')), (0, None))
        found = []
        for alert in result['alerts']:
            self.assertEqual((alert['id'].split(':')[:2], alert.get('open')), ([form, 'a'], None))
            begin = (datetime.datetime.fromisoformat(alert['begin']).timestamp() - START) / MINUTE
            found.append((alert['level'], round(begin, 1), round(begin + minutes(alert['duration']), 1)))
        return found

    def during(self, form, begin, end, length=60, step=10, **values):
        """The host has these values between two minutes."""
        def change(host, minute):
            for name, value in values.items():
                setattr(host, name, value if begin <= minute < end else getattr(Host('a'), name))
        return self.alerts(form, change, length, step)

    def test_each_form_has_a_test(self):
        self.assertEqual([form for form in self.scripts if not hasattr(self, f'test_{form}')], [])

    def test_all_forms_together_pass_the_validation(self):
        handler = {'topic': 'ops', 'id': 'file', 'kind': 'log', 'options': {'path': '/dev/null'}}
        tasks = {form + copy: {'script': script} for form, script in self.scripts.items() for copy in ('', '_copy')}
        self.assertEqual(self.member.post('/definitions/check', {'tasks': tasks, 'handlers': {'ops/file': handler}}), {'findings': []})

    def test_limit(self):
        self.assertEqual(self.during('limit', 10, 40, cores=[99.0, 97.0]), [('CRITICAL', 10, 40)])
        self.assertEqual(self.during('limit', 10, 40, cores=[99.0, 10.0]), [], 'one busy core')

    def test_noise_around_the_limit_is_one_alert(self):
        """From minute 10 to 130, the value is drawn anew every `hold` minutes from a range around the form's limit."""
        cases = (('limit', 'cores', 77, 83, 0.1), ('limit', 'cores', 92, 98, 0.1), ('for_a_time', 'cores', 88, 95, 3),
                 ('mean', 'cores', 80, 91, 1), ('rate', 'errors_per_s', 0, 30, 0.1), ('share', 'drops_per_s', 35, 70, 1))
        for form, name, low, high, hold in cases:
            def change(host, minute):
                value = random.Random(minute // hold).uniform(low, high) if 10 <= minute < 130 else 0
                setattr(host, name, [value, value] if name == 'cores' else value)
            with self.subTest(form=form, low=low):
                self.assertEqual(len(self.alerts(form, change, 160)), 1)

    def test_a_value_that_stays_just_within_the_limit_recovers_and_alerts_again(self):
        def change(host, minute):
            host.cores = [85.0] * 2 if 10 <= minute % 50 < 20 else [79.0] * 2
        self.assertEqual(self.alerts('limit', change, 100), [('WARNING', 10, 35), ('WARNING', 60, 85)])

    def test_for_a_time(self):
        self.assertEqual(self.during('for_a_time', 10, 40, cores=[100.0, 85.0]), [('CRITICAL', 15, 40)])
        self.assertEqual(self.during('for_a_time', 10, 14, cores=[99.0, 99.0]), [])

    def test_mean(self):
        self.assertEqual(self.during('mean', 10, 40, cores=[99.0, 99.0]), [('CRITICAL', 19, 43)])

    def test_rate(self):
        self.assertEqual(self.during('rate', 10, 20, errors_per_s=50), [('CRITICAL', 10, 30)])

    def test_silent(self):
        self.assertEqual(self.alerts('silent', lambda _, minute: 'silent' if 18 <= minute < 38 else None), [('CRITICAL', 25, 40)])

    def test_silent_before_the_first_point(self):
        """The rule runs from the first point of mem on. The hosts begin to send cpu 20 minutes later."""
        self.assertEqual(self.alerts('silent', lambda *_: None, first=20), [])

    def test_a_backtest_finds_no_outage_before_the_first_point_ever(self):
        """Both measurements have points of the last ten minutes only, but `old` also has one from before the range."""
        now = int(time.time())
        recent = ''.join(f'{name} v=1 {now - age}\n' for age in range(600, -1, -30) for name in ('new', 'old'))
        self.member.write(f'old v=1 {now - 4 * 3600}\n{recent}', db='history', precision='s')

        def count_alerts(measurement):
            script = self.folder / f'{measurement}.tick'
            script.write_text(f"""dbrp "history"."autogen"\nstream|from().measurement('{measurement}')|deadman(0.0, 5m)""")
            return len(json.loads(self.member.client('kapacitor', 'backtest', script, '-last', '2h', '-values', 'none', '-json')[1])['alerts'])
        wait_equal('the outage', lambda: count_alerts('old'), 1)
        self.assertEqual(count_alerts('new'), 0)

    def test_silent_ignores_a_change_of_team_but_not_the_outage_after_it(self):
        def change(host, minute):
            host.tags = f',host=a,team={"web" if minute < 20 else "db"}'
            return 'silent' if 48 <= minute < 68 else None
        script = self.scripts['silent'].replace("groupBy('host')", "groupBy('host', 'team')")
        with unittest.mock.patch.dict(self.scripts, silent=script):
            self.assertEqual(self.alerts('silent', change, 90), [('CRITICAL', 55, 70)])

    def test_share(self):
        self.assertEqual(self.during('share', 10, 30, drops_per_s=200), [('CRITICAL', 12, 35)])

    def test_change(self):
        self.assertEqual(self.during('change', 20.5, 60, users=2), [('WARNING', 21, 31)])

    def test_week_ago(self):
        week = 7 * 24 * 60
        self.assertEqual(self.during('week_ago', week + 30, week + 60, week + 120, 300, connections=50), [('CRITICAL', week + 40, week + 70)])

    def test_count(self):
        """Twenty errors from minute 10 on, one in 10 s. The host goes on with other lines, or has no more."""
        def errors(others):
            def lines(host, time_s):
                is_error = 0 <= time_s - START - 10 * MINUTE < 200
                return host.syslog(time_s, 'err') if is_error else host.syslog(time_s, 'info') if others else ''
            return self.alerts('count', lambda *_: None, lines=lines)
        self.assertEqual(errors(others=True), [('CRITICAL', 11, 23)])
        self.assertEqual(errors(others=False), [('CRITICAL', 11, 23.3)])

    def test_full_soon(self):
        def change(host, minute):
            host.disk = 60 + min(max(minute - 120, 0), 120) / 6  # 10 % an hour, for two hours
        self.assertEqual(self.alerts('full_soon', change, 420, 60), [('CRITICAL', 180, 300)])


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + [a for a in sys.argv[1:] if not pathlib.Path(a).is_dir()], verbosity=2)
