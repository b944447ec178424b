"""The default settings, files with outdated keys, and the commands that read the settings of a site."""
import contextlib
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import time
import tomllib
import unittest

from cluster import ROOT, Cluster, Sink, wait_equal

BUILD = pathlib.Path(sys.argv[1]).resolve()
OUTDATED = '''edition = "0.6"
[task]
follow-hosts = false
end-vanished-alerts = true
keep-level-on-error = false
fill-absent-counts = false
max-point-age = "0s"
'''
# A URL answers 503 and times out in turn. That is one event, and four with keepLevelOnError(FALSE).
RULE = '''dbrp "d"."r"\nstream|from()|alert().id('a').message('m').crit(lambda: "code" >= 500).stateChangesOnly().topic('ops')\n'''
POINTS = ''.join(f'http {"timeout=true" if i % 2 else "code=503i"} {1798000000 + i}000000000\n' for i in range(4))


def flatten_config(text):
    """Returns the values of a configuration by "section.key", with the first element of each repeatable section."""
    values = {}
    for name, value in tomllib.loads(text).items():
        section = value[0] if isinstance(value, list) and value else value
        values |= {f'{name}.{key}': item for key, item in section.items()} if isinstance(section, dict) else {name: value}
    return values


class InFolder(unittest.TestCase):
    tests_per_part = 10

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def save(self, name, text):
        (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
        (self.folder / name).write_text(text)
        return name

    def run_program(self, program, *args, code=0, **variables):
        done = subprocess.run([BUILD / 'cmd' / program, *args], cwd=self.folder, env=os.environ | variables, capture_output=True,
                              text=True, timeout=60)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done


class Defaults(InFolder):
    def print_config(self, text, **options):
        return self.run_program('kapacitord', 'config', '-config', self.save('test.conf', text), KAPACITOR_DATA_DIR='/data', **options)

    def find_changes(self, text, **variables):
        """Returns the values that differ from those of an empty file."""
        plain = flatten_config(self.print_config('').stdout)
        return {key: value for key, value in flatten_config(self.print_config(text, **variables).stdout).items() if plain[key] != value}

    def test_the_defaults(self):
        config = flatten_config(self.print_config('').stdout)
        expected = {'task.fill': True, 'alert.single-messages': 3, 'http.log-accepted-writes': False, 'logging.level': 'INFO'}
        self.assertEqual({key: config[key] for key in expected}, expected)

    def test_the_packaged_file_changes_no_behaviour(self):
        self.assertEqual(self.find_changes((ROOT / 'etc/kapacitor.conf').read_text()), {'influxdb.name': 'localhost', 'influxdb.default': True})

    def test_outdated_keys_are_ignored(self):
        self.assertEqual(self.find_changes(OUTDATED, KAPACITOR_EDITION='0.6'), {})
        self.assertEqual(self.print_config(OUTDATED).stderr, '')

    def test_init_gives_a_new_member_the_settings_of_its_site(self):
        self.run_program('kapacitord', 'init', '-dir', 'first', 'a')
        self.save('first/a/kapacitor.conf', OUTDATED + 'fill = false\nforget-groups-after = "2h"\n')
        self.run_program('kapacitord', 'init', '-from', 'first', '-dir', 'second', 'a', 'b')
        config = tomllib.loads((self.folder / 'second/b/kapacitor.conf').read_text())
        self.assertNotIn('edition', config)
        self.assertEqual(config['task'], {'snapshot-interval': '1m0s', 'fill': False, 'forget-groups-after': '2h'})


class Server(unittest.TestCase):
    def test_only_good_data_end_an_alert_and_a_clock_may_be_set_back(self):
        member, = self.enterContext(Cluster(BUILD, ('serverA',), OUTDATED.partition('\n')[2])).start().members
        sink = self.enterContext(contextlib.closing(Sink()))
        member.post('/tasks', {'id': 't', 'status': 'enabled', 'script': f"""dbrp "machine"."autogen"
            stream|from().groupBy('host')|alert().id('{{{{ .Tags.host }}}}').warn(lambda: "a" > 5).crit(lambda: "v" > 5)
            .stateChangesOnly().post('{sink.url}')"""})
        now = int(time.time())
        member.write(''.join(f'm,host={host} v=9 {now - 2}\n' for host in ('other', 'warn', 'old', 'replayed', 'cured')) +
                     f'm,host=other uptime=5i {now}\nm,host=warn a=1 {now}\nm,host=old v=1 {now - 7200}\n'
                     f'm,host=cured v=1 {now}\nm,host=back v=1 {now}\n', precision='s')
        for report in range(8):
            replayed = ''.join(f'm,host=replayed v=1 {now - 9000 + 60 * report + second}\n' for second in range(0, 60, 10))
            member.write(f'{replayed}m,host=back v={9 if report < 6 else 1} {int(time.time()) - 7200}\n', precision='s')
            time.sleep(1.5)

        def list_levels():
            levels = {}
            for delivery in sink.all():
                levels.setdefault(delivery.event['id'], []).append(delivery.event['level'])
            return levels
        wait_equal('the notifications', list_levels, dict.fromkeys(('other', 'warn', 'old', 'replayed'), ['CRITICAL']) |
                   dict.fromkeys(('cured', 'back'), ['CRITICAL', 'OK']))


class Commands(InFolder):
    FORGETS = '[task]\nforget-groups-after = "1h"\n'
    # The URL is silent for a day, so its alert ends if the site forgets groups.
    DAYS = 'http code=503i 1798000000000000000\nhttp other=1i 1798086400000000000\n'

    def setUp(self):
        super().setUp()
        self.save('site/kapacitor.conf', self.FORGETS + '[cluster]\nshared-secret-file = "/only/on/the/servers"\n')
        self.save('site/tasks/url.tick', RULE)

    def count_events(self, *args, points=DAYS):
        done = self.run_program('kapacitor', 'backtest', 'site/tasks/url.tick', '-data', self.save('points', points), '-json', *args)
        return json.loads(done.stdout)['rules'][0]['events']

    def test_a_backtest_keeps_the_level_unless_the_script_says_otherwise(self):
        points = 'http code=200i 1797999999000000000\n' + POINTS
        self.assertEqual(self.count_events(points=points), 1)
        self.assertEqual(self.count_events(points=POINTS), 2)  # A field that was never OK may exist only during failures.
        self.save('site/tasks/url.tick', RULE + '.keepLevelOnError(FALSE)')
        self.assertEqual(self.count_events(points=points), 4)

    def test_a_backtest_uses_the_site_or_the_named_file(self):
        self.assertEqual(self.count_events(), 2)
        self.assertEqual(self.count_events('-config', self.save('other.conf', '')), 1)
        (self.folder / 'site/kapacitor.conf').unlink()
        self.assertEqual(self.count_events(), 1)

    def test_a_file_that_is_no_toml_gets_one_warning(self):
        self.save('site/kapacitor.conf', '{% if production %}')
        self.assertEqual(self.count_events(), 1)
        warnings = self.run_program('kapacitor', 'check', 'site', 'site/tasks/url.tick').stderr
        self.assertEqual(len(re.findall(r'warning: .*site/kapacitor.conf:1:.*the default settings apply', warnings)), 1, warnings)

    def test_a_misspelt_key_gets_one_warning(self):
        self.save('site/kapacitor.conf', '[task]\nforget-groups-afer = "1h"\n')
        warnings = self.run_program('kapacitor', 'check', 'site', 'site/tasks/url.tick').stderr
        self.assertEqual(len(re.findall(r'warning: .*site/kapacitor.conf:2:.*forget-groups-afer', warnings)), 1, warnings)

    def test_each_test_file_uses_its_own_site(self):
        for site in 'site', 'plain':
            self.save(f'{site}/tasks/url.tick', RULE)
            self.save(f'{site}/tasks/url.test.yaml', f'script: url.tick\ncases:\n- name: silent\n  data: {json.dumps(self.DAYS)}\n'
                      '  expect:\n    alerts: ""\n    errors: ""\n')
        self.run_program('kapacitor', 'test', '-update', '.')
        self.assertEqual(['OK a' in (self.folder / site / 'tasks/url.test.yaml').read_text() for site in ('site', 'plain')], [True, False])

    def test_a_wrong_setting_is_reported(self):
        self.save('site/kapacitor.conf', '[task]\nforget-groups-after = "soon"\n')
        self.assertIn('forget-groups-after', self.run_program('kapacitor', 'check', 'site', code=1).stderr)


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
