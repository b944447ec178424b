#!/usr/bin/env python3
"""The tutorials and examples of the previous release's manual work with today's programs, after the changelog's upgrade steps.

Today's tests of the tutorials and examples run in a copy of the project that has the old manual.

usage: previous_manual.py BUILD     (in scripts/isolate)
"""
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from releases import PREVIOUS, ROOT, extract_files  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
# The file below docs, its text, and the text after the upgrade. Each entry needs a line in the changelog that tells users of the change.
# Any other difference is a break, and is fixed in the programs. The list is emptied after a release.
WARNING = ' WARNING test:db1:tcp://db1:443:db1.example.org: test:db1:tcp://db1:443:db1.example.org is WARNING\n      '
UPGRADE_STEPS = [('examples/site/tasks/certificate.test.yaml', '2027-01-05T09:05:00Z', f'2027-01-04T21:05:00Z{WARNING}2027-01-05T21:05:00Z')]


class PreviousManual(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.root = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        extract_files(PREVIOUS, cls.root, 'docs', 'README.md')
        shutil.copytree(ROOT / 'tests/e2e', cls.root / 'tests/e2e')
        (cls.root / 'build').symlink_to(ROOT / 'build')
        for name, old, new in UPGRADE_STEPS:
            file = cls.root / 'docs' / name
            assert old in file.read_text(), f'{name} does not contain "{old}"'
            file.write_text(file.read_text().replace(old, new))

    def run_command(self, *command, **variables):
        self.assertEqual(subprocess.run(command, cwd=self.root, env=os.environ | {'KAP_SEED': '1'} | variables, check=False).returncode, 0)

    def run_part(self, name, **variables):
        self.run_command(sys.executable, 'tests/e2e/parts.py', 'run', BUILD, BUILD, name, **variables)

    def test_the_tutorials(self):
        self.run_part('tutorials.Tutorials', KAP_SOAK='1')

    def test_the_example_site(self):
        self.run_part('tutorials.ExampleSite')

    def test_the_recipes(self):
        self.run_part('recipes')

    def test_the_example_of_cells(self):
        self.run_part('cells.Growth.test_a_new_cell_continues_and_ends_the_alerts_of_its_hosts')

    def test_the_tests_of_the_examples(self):
        self.run_command(BUILD / 'cmd/kapacitor', 'test', 'docs/examples')


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v', *sys.argv[2:]])
