"""Shows what the servers and endpoints of a failed test have done, and keeps a copy of the servers' files.

Members and endpoints register themselves here, and parts.py runs the tests with EvidenceResult. So a test needs no code for this.
"""
import collections
import contextlib
import os
import pathlib
import re
import shutil
import time
import unittest
from typing import Any

KEPT = pathlib.Path(__file__).resolve().parents[2] / 'build/failed-tests'
LOG_LINES = 15
MAX_FILE_BYTES = 16 << 20

server_folders: dict[pathlib.Path, None] = {}  # an ordered set
requests: collections.deque[tuple[float, str, bytes]] = collections.deque(maxlen=20)
finished_folders: list[pathlib.Path] = []
is_test_running = False


def note_server(folder: pathlib.Path) -> None:
    server_folders[folder] = None


def note_request(target: str, body: bytes) -> None:
    requests.append((time.time(), target, body[:400]))


def remove_folder(folder: pathlib.Path) -> None:
    """During a test the removal waits for its end, because an assertion can still fail after the servers have stopped."""
    if is_test_running:
        finished_folders.append(folder)
    else:
        shutil.rmtree(folder, ignore_errors=True)


def copy_small_file(source: str, target: str) -> None:
    if os.path.isfile(source) and os.path.getsize(source) <= MAX_FILE_BYTES:
        shutil.copyfile(source, target)


def read_log_end(log: pathlib.Path) -> str:
    with contextlib.suppress(OSError), log.open(errors='replace') as lines:
        return ''.join(collections.deque(lines, LOG_LINES))
    return ''


def collect_evidence(test: str) -> str:
    """Copies the folders of the servers, and returns the text to print."""
    kept = KEPT / re.sub(r'[^\w.]+', '_', test.replace('__main__.', ''))[:200]
    shutil.rmtree(kept, ignore_errors=True)
    text = ''
    for folder in filter(os.path.isdir, server_folders):
        with contextlib.suppress(OSError):  # A running server deletes files during the copy.
            shutil.copytree(folder, kept / folder.parent.name / folder.name, symlinks=True, copy_function=copy_small_file)
        for log in sorted(filter(os.path.isfile, folder.glob('*.log'))):
            if end := read_log_end(log):
                text += f'--- The end of {folder.name}/{log.name}:\n{end}'
    text += '--- The last requests to the endpoints:\n' if requests else '--- No endpoint has received a request.\n'
    for at, target, body in requests.copy():
        text += f'{time.strftime("%T", time.gmtime(at))} {target} {body.decode(errors="replace").strip()}\n'
    return text + (f"--- The servers' files are kept in {kept}\n" if kept.exists() else '')


class EvidenceResult(unittest.TextTestResult):
    """Prints the evidence at the first failure of each test, before its clean-ups stop the servers."""
    last_reported: unittest.TestCase | None = None

    def report_evidence(self, test: unittest.TestCase) -> None:
        if test is not self.last_reported:
            self.last_reported = test
            print(f'\n{collect_evidence(test.id())}', flush=True)

    def addFailure(self, test: unittest.TestCase, err: Any) -> None:
        super().addFailure(test, err)
        self.report_evidence(test)

    def addError(self, test: unittest.TestCase, err: Any) -> None:
        super().addError(test, err)
        self.report_evidence(test)

    def addSubTest(self, test: unittest.TestCase, subtest: unittest.TestCase, err: Any) -> None:
        super().addSubTest(test, subtest, err)
        if err:
            self.report_evidence(test)

    def startTest(self, test: unittest.TestCase) -> None:
        global is_test_running
        is_test_running = True
        super().startTest(test)

    def stopTest(self, test: unittest.TestCase) -> None:
        global is_test_running
        super().stopTest(test)
        is_test_running = False
        requests.clear()
        while finished_folders:
            remove_folder(finished_folders.pop())
