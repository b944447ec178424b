#!/usr/bin/env python3
"""Runs the end-to-end tests of the previous release against today's programs, to show that what users relied on still works.

The tests come from git, together with the manual and the examples that they read. previous_release.toml lists the expected
differences. Any other failure fails the run, and so does a listed difference that does not occur.

    tests/previous_release.py build/plain 'alerts.*' 'oncall.*'

The parts run one after the other. `scripts/run-tests soak --only 'previous/*'` runs them side by side.
"""
import argparse
import fcntl
import fnmatch
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tomllib
from typing import NamedTuple

from releases import PREVIOUS_RELEASE

ROOT = pathlib.Path(__file__).resolve().parent.parent
DIFFERENCES = ROOT / 'tests/previous_release.toml'
SOURCES = ROOT / 'build' / f'tests-{PREVIOUS_RELEASE}'
# The report that unittest prints for a failed test or subtest. It ends at the next report, or at the summary.
FAILURE = re.compile(r'^={70}\n(?:FAIL|ERROR): (\w+) .*?(?=^={70}\n(?:FAIL|ERROR): |^-{70}\nRan \d+ test|\Z)', re.M | re.S)
SUMMARY = re.compile(r'^Ran \d+ tests? in .*\n\n(OK|FAILED)', re.M)


class Part(NamedTuple):
    """A group of tests that runs as one process, as e2e/parts.py describes it."""
    name: str
    tests: int
    features: tuple[str, ...]


class Difference(NamedTuple):
    """An entry of previous_release.toml."""
    part: str
    test: str
    fails_with: str
    reason: str


def read_differences(text: str, parts: list[str]) -> list[Difference]:
    """Raises ValueError for an entry that is incomplete, or that names none of the parts and so would never be checked."""
    keys = [field.replace('_', '-') for field in Difference._fields]
    differences = []
    for entry in tomllib.loads(text).get('difference', []):
        if set(entry) != set(keys) or not all(isinstance(value, str) and value.strip() for value in entry.values()):
            raise ValueError(f'an entry needs a text for each of {", ".join(keys)}, and nothing else: {entry}')
        if entry['part'] not in parts:
            raise ValueError(f'the previous release has no part {entry["part"]}')
        differences.append(Difference(*(entry[key] for key in keys)))
    return differences


def find_objections(part: str, exit_code: int, output: str, differences: list[Difference]) -> list[str]:
    """Compares the result of a part with the expected differences. Returns a sentence for each reason why it fails."""
    failures = list(FAILURE.finditer(output))
    if not SUMMARY.search(output) or exit_code != bool(failures) or 'NOT TESTED' in output:
        return [f'{part} has not run all its tests; its exit code is {exit_code}']
    expected = [difference for difference in differences if difference.part == part]
    occurred, objections = set(), []
    for failure in failures:
        matching = {difference for difference in expected if difference.test == failure[1] and difference.fails_with in failure[0]}
        occurred |= matching
        if not matching:
            objections.append(f'{part} {failure[1]} fails in a way that {DIFFERENCES.name} does not list')
    return objections + [f'{part} {difference.test} no longer fails with "{difference.fails_with}"; remove it from {DIFFERENCES.name}'
                         for difference in expected if difference not in occurred]


def make_environment() -> dict[str, str]:
    """Selects the short forms of the tests and a fixed seed, so that each run has the same differences."""
    return {name: value for name, value in os.environ.items() if name != 'KAP_SOAK'} | {'KAP_SEED': '1', 'PYTHONUNBUFFERED': '1'}


def is_in_repository() -> bool:
    """Returns False in a shallow clone, or in sources without git."""
    return subprocess.run(['git', '-C', ROOT, 'cat-file', '-e', PREVIOUS_RELEASE], capture_output=True).returncode == 0


def extract_sources() -> None:
    shutil.rmtree(SOURCES, ignore_errors=True)
    (SOURCES / 'build').mkdir(parents=True)
    (SOURCES / 'build/servers').symlink_to('../../servers')
    archive = subprocess.run(['git', '-C', ROOT, 'archive', PREVIOUS_RELEASE], check=True, stdout=subprocess.PIPE).stdout
    subprocess.run(['tar', 'x', '-C', SOURCES], input=archive, check=True)


def list_parts(build: str) -> list[Part]:
    """The first call extracts the release and stores the list of its parts, while other processes wait."""
    listing = SOURCES / 'build/parts.json'
    SOURCES.parent.mkdir(exist_ok=True)
    with open(SOURCES.with_suffix('.lock'), 'w') as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not listing.exists():
            extract_sources()
            listing.write_bytes(subprocess.run([sys.executable, SOURCES / 'tests/e2e/parts.py', 'list', build],
                                               env=make_environment(), check=True, stdout=subprocess.PIPE).stdout)
    return [Part(part['name'], part['tests'], tuple(part['features'])) for part in json.loads(listing.read_text())]


def run_part(part: Part, build: pathlib.Path) -> tuple[int, str]:
    """Prints the output of the part as it arrives. Returns the exit code and that output."""
    isolation = [ROOT / 'scripts/isolate'] * ('namespaces' in part.features)
    lines = []
    with subprocess.Popen([*isolation, sys.executable, 'tests/e2e/parts.py', 'run', build, build, part.name], cwd=SOURCES,
                          env=make_environment(), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, errors='replace') as process:
        assert process.stdout
        for line in process.stdout:
            # The listed difference ends this test right after the crash that it plants, which must not fail the step.
            print(line.replace('had ended with -11', 'has crashed as planned') if part.name == 'crashes.Release' else line, end='', flush=True)
            lines.append(line)
    return process.returncode, ''.join(lines)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('build', help="the build with today's programs and the helper programs of the tests")
    parser.add_argument('patterns', nargs='*', default=['*'], metavar='PATTERN', help='the parts to run, by default all')
    parser.add_argument('--list', action='store_true', help='print the names of these parts, and run nothing')
    options = parser.parse_args()
    if not is_in_repository():
        sys.exit(f'NOT TESTED: the tests of commit {PREVIOUS_RELEASE}, which this repository does not have')
    parts = list_parts(options.build)
    names = [part.name for part in parts]
    try:
        differences = read_differences(DIFFERENCES.read_text(), names)
    except ValueError as error:
        sys.exit(f'FAIL: {DIFFERENCES.name}: {error}')
    for pattern in options.patterns:
        if not fnmatch.filter(names, pattern):
            sys.exit(f'FAIL: no part is named "{pattern}"; --list prints the names')
    chosen = [part for part in parts if any(fnmatch.fnmatch(part.name, pattern) for pattern in options.patterns)]
    if options.list:
        print(*(part.name for part in chosen), sep='\n')
        return 0
    objections = []
    for part in chosen:
        print(f'== {part.name}', flush=True)
        objections += find_objections(part.name, *run_part(part, pathlib.Path(options.build).resolve()), differences)
    for objection in objections:
        print(f'FAIL: {objection}')
    if not objections:
        print(f'No unexpected difference from commit {PREVIOUS_RELEASE}')
    return bool(objections)


if __name__ == '__main__':
    sys.exit(main())
