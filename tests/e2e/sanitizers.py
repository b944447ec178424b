"""Collects the reports of AddressSanitizer, LeakSanitizer and UndefinedBehaviorSanitizer from all programs that a test starts.

The sanitizers write their reports to the files of one folder, which the environment names. So a report is found however its
program was started, and also if nobody reads the program's output or exit code.
"""
import json
import os
import pathlib
import re
import shutil
import sys
import tempfile
import unittest

# The files also get warnings, for example if a program is killed during its search for leaks.
REPORT = re.compile(r'ERROR: \w+Sanitizer|SUMMARY: \w+Sanitizer|runtime error: |Sanitizer: CHECK failed')
PLANTED_CRASH = 'SEGV on unknown address 0x000000000660 '  # faults.c writes to this address on purpose.


def has_sanitizers(build: str | pathlib.Path) -> bool:
    """Returns whether the programs of a build folder search for leaks when they end."""
    options = pathlib.Path(build) / 'meson-info/intro-buildoptions.json'
    return options.exists() and any(option['name'] == 'b_sanitize' and 'address' in option['value']
                                    for option in json.loads(options.read_text()))


class Reports:
    """The reports of the programs that this process starts from now on, and of their children."""

    def __init__(self, parent: pathlib.Path | None = None) -> None:
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix='kapacitor-sanitizers-', dir=parent))
        self.folder.chmod(0o1777)  # Some servers run as other users.
        self.taken: set[pathlib.Path] = set()
        # With GCC, UndefinedBehaviorSanitizer writes only its summary to the file, and its stack to standard error.
        for variable in ('ASAN_OPTIONS', 'UBSAN_OPTIONS'):
            os.environ[variable] = f'{os.environ.get(variable, "")}:print_summary=1:log_path="{self.folder}/report"'

    def take_new(self) -> list[str]:
        """Returns the texts of the reports that no earlier call has returned."""
        texts = {file: file.read_text(errors='replace') for file in sorted(set(self.folder.iterdir()) - self.taken)}
        reports = {file: text for file, text in texts.items() if REPORT.search(text) and PLANTED_CRASH not in text}
        self.taken.update(reports)
        return list(reports.values())

    def assert_none(self) -> None:
        if reports := self.take_new():
            raise AssertionError('a sanitizer has reported a fault:\n' + '\n'.join(reports))

    def remove_folder(self) -> None:
        shutil.rmtree(self.folder, ignore_errors=True)


class CheckedResult(unittest.TextTestResult):
    """Fails each test during which a sanitizer has written a report, including the test's set-up and clean-up."""

    def startTestRun(self) -> None:
        super().startTestRun()
        self.reports = Reports()

    def startTest(self, test: unittest.TestCase) -> None:
        super().startTest(test)
        test.addCleanup(self.reports.assert_none)  # The first clean-up runs last, when the servers have stopped.

    def stopTestRun(self) -> None:
        """Servers that the tests of a class share stop after its last test."""
        try:
            self.reports.assert_none()
        except AssertionError:
            self.addFailure(unittest.FunctionTestCase(self.reports.assert_none, description='after the last test'), sys.exc_info())
        self.reports.remove_folder()
        super().stopTestRun()
