#!/usr/bin/env python3
"""The scripts that check the project: they find planted faults, count skipped steps, and leave nothing behind."""
import json
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parent.parent
# Runs scripts/run-tests with two steps: a command, and one that requires a missing feature.
RUNNER = '''
import runpy, sys
sys.path.insert(0, 'tests')
import features, steps
features.PROBES['a tape drive'] = 'echo no such device >&2; false'
command = sys.argv.pop()
steps.MODES['check-rest'] = lambda *_: [steps.Step('first', steps.Load.WAITS, command),
                                   steps.Step('tape', steps.Load.WAITS, 'false', features=('a tape drive',))]
runpy.run_path('scripts/run-tests', run_name='__main__')
'''


class Checks(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in 'src', 'cmd', 'tmp':
            (self.folder / name).mkdir()

    def is_banned(self, call):
        (self.folder / 'src/planted.c').write_text(f'    {call};\n')
        return subprocess.run([ROOT / 'scripts/check-banned'], cwd=self.folder, capture_output=True).returncode == 1

    def test_banned_functions_are_found(self):
        for call in ('strcpy(to, from)', 'strcat(to, from)', 'sprintf(to, "%d", n)', 'vsprintf(to, f, ap)', 'n = atoi(s)', 'strtok(s, ",")',
                     'localtime(&t)', 'gmtime (t)', 'alloca(8)', 'usleep(1)', 'pthread_cond_init(&c, NULL)', 'c = PTHREAD_COND_INITIALIZER'):
            self.assertTrue(self.is_banned(call), call)
        for call in 'kap_asprintf("%d", n)', 'gmtime_r(&t, &tm)':
            self.assertFalse(self.is_banned(call), call)

    def start_runner(self, command, strict='', options=()):
        return self.enterContext(subprocess.Popen([sys.executable, '-c', RUNNER, 'check-rest', self.folder, *options, command], cwd=ROOT, text=True,
                                                  env=os.environ | {'STRICT': strict, 'TMPDIR': str(self.folder / 'tmp')},
                                                  stdout=subprocess.PIPE))

    def test_a_skipped_step_is_named_first_and_fails_only_a_strict_run(self):
        for strict, code, last in ('', 0, '1 passed, 0 failed, 1 skipped'), ('1', 1, '1 passed, 1 failed'):
            runner = self.start_runner('true', strict)
            lines = runner.communicate()[0].splitlines()
            self.assertIn('tape (requires a tape drive: no such device)', lines[1])
            self.assertEqual((runner.returncode, lines[-1]), (code, last))

    def test_the_last_line_counts_the_tests_of_each_framework(self):
        command = "echo '[  PASSED  ] 3 test(s).'; echo 'Ran 2 tests in 0.1s'; echo '10 passed, 0 failed  (1.0s)'"
        self.assertEqual(self.start_runner(command).communicate()[0].splitlines()[-1], '15 passed, 0 failed, 1 skipped')

    def test_the_summary_names_the_unit_test_that_failed(self):
        causes = ['[   LINE   ] --- test_x.c:7: error: Failure!', '[  FAILED  ] a_test', ' 2/3 kapacitor:unit / test_x   FAIL   1s   exit status 1']
        command = ''.join(f"echo '{line}'; " for line in [' 1/3 kapacitor:unit / test_w   OK   1s', *causes]) + 'false'
        summary = self.start_runner(command).communicate()[0].rpartition('FAIL first')[2]
        self.assertEqual(summary.splitlines()[1:-2], ['    ' + line for line in causes])

    def test_a_continued_run_has_only_the_steps_that_have_not_passed(self):
        for command, options, code in ('false', [], 1), ('false', ['--continue'], 1), ('true', ['--continue'], 0), ('false', ['--continue'], 0):
            lines = self.start_runner(command, options=options).communicate()[0].splitlines()
            self.assertEqual(lines[-1], f'{1 - code} passed, {code} failed, 1 skipped')

    def test_a_run_keeps_the_results_of_a_run_beside_it(self):
        record = self.folder / 'steps/check-rest.json'
        self.start_runner(f"""echo '{{"other": {{"passed": true, "seconds": 1}}}}' >{record}""").communicate()
        self.assertEqual([result['passed'] for result in json.loads(record.read_text()).values()], [True, True])

    def test_ctrl_c_leaves_no_file_and_no_process(self):
        pipe = self.folder / 'pipe'
        os.mkfifo(pipe)
        runner = self.start_runner(f"mktemp; setsid -w sh -c 'echo started; sleep 60; echo survived' >{pipe}")
        with open(pipe) as output:
            self.assertEqual(output.readline(), 'started\n')
            runner.send_signal(signal.SIGINT)
            self.assertEqual(output.read(), '')
        self.assertEqual(runner.wait(), 130)
        self.assertEqual(list((self.folder / 'tmp').iterdir()), [])


if __name__ == '__main__':
    unittest.main()
