#!/usr/bin/env python3
"""The key `edition`, and the commands that read it.

usage: test_editions.py BUILD
"""
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import tomllib
import unittest

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE))
from cluster import EDITION, ROOT, Cluster, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
EDITION_0_6 = {'edition': '0.6', 'task.follow-hosts': True, 'task.end-vanished-alerts': False, 'task.fill': True,
               'task.keep-level-on-error': True, 'task.max-point-age': '1h0m0s', 'task.fill-absent-counts': True,
               'alert.single-messages': 3, 'http.log-accepted-writes': False, 'logging.level': 'INFO'}
PACKAGED = EDITION_0_6 | {'influxdb.name': 'localhost', 'influxdb.default': True}
# A URL answers 503 and times out in turn. That is one event with the edition, and four without it.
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

    def test_the_edition_and_the_packaged_file_change_only_their_keys(self):
        self.assertEqual(self.find_changes('edition = "0.6"'), EDITION_0_6)
        self.assertEqual(self.find_changes((ROOT / 'etc/kapacitor.conf').read_text()), PACKAGED)

    def test_single_keys_override_the_edition(self):
        expected = {key: value for key, value in EDITION_0_6.items() if key != 'task.fill'}
        self.assertEqual(self.find_changes('[task]\nfill = false', KAPACITOR_EDITION='0.6'), expected)
        self.assertEqual(self.find_changes('\ufeffEdition = "0.6 "\r\n', KAPACITOR_TASK_FILL='false'), expected | {'edition': '0.6 '})

    def test_mistakes_are_named(self):
        self.assertIn('test.conf:1:11: unknown edition "0.7": this release knows "0.6"', self.print_config('edition = "0.7"', code=1).stderr)
        self.assertIn('KAPACITOR_EDITION: unknown edition "6"', self.print_config('', code=1, KAPACITOR_EDITION='6').stderr)
        self.assertRegex(self.print_config('edition = 0.6', code=1).stderr, "'edition'.*string")
        self.assertIn('before the first section', self.print_config('[[influxdb]]\nenabled = false\nedition = "0.6"').stderr)

    def test_the_examples_of_the_manual_have_the_edition(self):
        for page in [*ROOT.glob('docs/start/*.md'), *ROOT.glob('docs/guides/*.md'), *ROOT.glob('docs/examples/**/*.conf')]:
            if re.search(r'(?m)^data_dir = ', page.read_text()):
                self.assertIn(f'\nedition = "{EDITION}"', '\n' + page.read_text(), page)

    def test_init_gives_a_new_site_the_edition_and_a_new_member_the_settings_of_its_site(self):
        self.run_program('kapacitord', 'init', '-dir', 'first', 'a')
        self.assertEqual(tomllib.loads((self.folder / 'first/a/kapacitor.conf').read_text())['edition'], EDITION)
        self.save('first/a/kapacitor.conf', '[task]\nfollow-hosts = true\nmax-point-age = "2h"\n')
        self.run_program('kapacitord', 'init', '-from', 'first', '-dir', 'second', 'a', 'b')
        config = flatten_config((self.folder / 'second/b/kapacitor.conf').read_text())
        self.assertEqual({key: value for key, value in config.items() if key in EDITION_0_6},
                         {'edition': '', 'task.follow-hosts': True, 'task.max-point-age': '2h'})

    def test_the_command_of_the_upgrade_page_adopts_the_edition_in_files_that_the_server_has_written(self):
        command, = re.findall(r'(?m)^\$ (.*edition.*) /etc/kapacitor/kapacitor.conf', (ROOT / 'docs/operation/upgrade.md').read_text())
        self.run_program('kapacitord', 'init', '-dir', 'first', 'a')
        self.save('first/a/kapacitor.conf', '[task]\nfollow-hosts = true\n')
        self.run_program('kapacitord', 'init', '-from', 'first', '-dir', 'second', 'a', 'b')
        for file in 'first/a/kapacitor.conf', 'second/b/kapacitor.conf', self.save('printed.conf', self.print_config('').stdout):
            before = tomllib.loads((self.folder / file).read_text())
            for _ in range(2):
                subprocess.run(f'{command} {file}', shell=True, cwd=self.folder, check=True)
                self.assertEqual(tomllib.loads((self.folder / file).read_text()), before | {'edition': EDITION})


class Server(unittest.TestCase):
    def start(self, config, edition=''):
        """Returns the member, and the output of `status`, whose exit code must be 0."""
        member, = self.enterContext(Cluster(BUILD, ('serverA',), config, edition)).start().members
        return member, wait_for('it is healthy', lambda: member.client('kapacitor', 'status'))[1]

    def test_status_warns_only_if_no_key_asks_that_silence_ends_alerts(self):
        member, status = self.start('[task]\nfollow-hosts = true\n')
        self.assertIn('add the line `end-vanished-alerts = false` to [task]', status)
        self.assertIn('Add `end-vanished-alerts = false` to `[task]`', (ROOT / 'docs/operation/upgrade.md').read_text())
        self.assertIn('no edition is set', member.log.read_text())
        for config, edition in ('', ''), ('[task]\nfollow-hosts = true\n', EDITION), ('[task]\nfollow-hosts = true\nend-vanished-alerts = true\n', ''):
            self.assertNotIn('end-vanished-alerts', self.start(config, edition)[1])

    def test_the_log_names_the_edition_and_the_keys_that_differ_from_it(self):
        member, _ = self.start('[task]\nfill = false\nmax-point-age = "60m"\n[alert]\nsingle-messages = 0\n', EDITION)
        self.assertIn('edition=0.6 except="[task] fill = false, [alert] single-messages = 0"', member.log.read_text())


class Commands(InFolder):
    def setUp(self):
        super().setUp()
        self.save('site/kapacitor.conf', 'edition = "0.6"\n[cluster]\nshared-secret-file = "/only/on/the/servers"\n')
        self.save('site/tasks/url.tick', RULE)

    def count_events(self, *args, **variables):
        done = self.run_program('kapacitor', 'backtest', 'site/tasks/url.tick', '-data', self.save('points', POINTS), '-json', *args, **variables)
        return json.loads(done.stdout)['rules'][0]['events']

    def test_a_backtest_uses_the_site_or_the_named_file(self):
        self.assertEqual(self.count_events(), 1)
        self.assertEqual(self.count_events('-config', self.save('other.conf', '')), 4)
        self.save('site/kapacitor.conf', 'edition = "0.6"\n[task]\nkeep-level-on-error = false\n')
        self.assertEqual(self.count_events(), 4)
        (self.folder / 'site/kapacitor.conf').unlink()
        self.assertEqual([self.count_events(), self.count_events(KAPACITOR_EDITION='0.6')], [4, 1])

    def test_a_site_without_an_edition_uses_its_file(self):
        self.save('site/kapacitor.conf', '[task]\nkeep-level-on-error = true\n')
        self.assertEqual(self.count_events(), 1)

    def test_a_file_that_is_no_toml_gets_one_warning(self):
        self.save('site/kapacitor.conf', '{% if production %}')
        self.assertEqual([self.count_events(), self.count_events(KAPACITOR_EDITION='0.6')], [4, 1])
        warnings = self.run_program('kapacitor', 'check', 'site', 'site/tasks/url.tick').stderr
        self.assertEqual(len(re.findall(r'warning: .*site/kapacitor.conf:1:.*the default settings apply', warnings)), 1, warnings)

    def test_a_misspelt_key_gets_one_warning(self):
        self.save('site/kapacitor.conf', '[task]\nkeep-level-on-eror = true\n')
        warnings = self.run_program('kapacitor', 'check', 'site', 'site/tasks/url.tick').stderr
        self.assertEqual(len(re.findall(r'warning: .*site/kapacitor.conf:2:.*keep-level-on-eror', warnings)), 1, warnings)

    def test_each_test_file_and_checked_script_uses_its_own_site(self):
        for site in 'site', 'old':
            self.save(f'{site}/tasks/url.tick', RULE)
            self.save(f'{site}/tasks/load.tick', RULE.replace('from()', "from().measurement('system')").replace('code', 'load1'))
            self.save(f'{site}/tasks/url.test.yaml', f'script: url.tick\ncases:\n- name: in turn\n  data: {json.dumps(POINTS)}\n'
                      '  expect:\n    alerts: ""\n    errors: ""\n')
        self.run_program('kapacitor', 'test', '-update', '.')
        self.assertEqual([(self.folder / site / 'tasks/url.test.yaml').read_text().count(' a: m') for site in ('site', 'old')], [1, 4])
        warnings = self.run_program('kapacitor', 'check', 'site', 'old').stderr
        self.assertEqual(re.findall(r'(?m)^(\w+)/tasks/load.*keepLevelOnError', warnings), ['old'])

    def test_a_wrong_edition_is_reported(self):
        self.save('site/kapacitor.conf', 'edition = "0.5"\n')
        self.assertIn('unknown edition', self.run_program('kapacitor', 'check', 'site', code=1).stderr)


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
