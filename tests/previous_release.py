#!/usr/bin/env python3
"""Runs the end-to-end tests of the previous release against today's programs, to show that what users relied on still works.

The tests come from git, together with the manual and the examples that they read. previous_release.toml lists the
texts that are replaced in those files, each with its reason. Every test must then pass.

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
EDITS = ROOT / 'tests/previous_release.toml'
SOURCES = ROOT / 'build' / f'tests-{PREVIOUS_RELEASE}'
SUCCESS = re.compile(r'^Ran [1-9]\d* tests? in .*\n\nOK$', re.M)


class Part(NamedTuple):
    """A group of tests that runs as one process, as e2e/parts.py describes it."""
    name: str
    tests: int
    features: tuple[str, ...]


def apply_edits(edits: str, sources: pathlib.Path) -> None:
    """Changes the files below `sources` as the text of previous_release.toml says.

    Raises ValueError for an entry that is incomplete, or whose old text is not in its file.
    """
    for kind, entries in tomllib.loads(edits).items():
        if kind not in ('correction', 'adaptation'):
            raise ValueError(f'an entry is a correction or an adaptation, not a {kind}')
        for entry in entries:
            if set(entry) != {'reason', 'file', 'replace'} or not all(entry.values()):
                raise ValueError(f'an entry needs the keys reason, file and replace, and no others: {entry}')
            file = sources / entry['file']
            text = file.read_text()
            for old, new in entry['replace']:
                if old not in text:
                    raise ValueError(f'{entry["file"]} does not contain "{old}"')
                text = text.replace(old, new)
            file.write_text(text)


def has_passed(exit_code: int, output: str) -> bool:
    """Returns False also if the part has ended early or skipped a test."""
    return exit_code == 0 and bool(SUCCESS.search(output)) and 'NOT TESTED' not in output


def make_environment() -> dict[str, str]:
    """Selects the short forms of the tests and a fixed seed, so that each run has the same result."""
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
    try:
        apply_edits(EDITS.read_text(), SOURCES)
    except (ValueError, FileNotFoundError) as error:
        sys.exit(f'FAIL: {EDITS.name}: {error}')


def list_parts(build: str) -> list[Part]:
    """The first call after a change of the edits extracts the release and stores the list of its parts, while other processes wait."""
    listing = SOURCES / 'build/parts.json'
    SOURCES.parent.mkdir(exist_ok=True)
    with open(SOURCES.with_suffix('.lock'), 'w') as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not listing.exists() or listing.stat().st_mtime < EDITS.stat().st_mtime:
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
            print(line, end='', flush=True)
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
    for pattern in options.patterns:
        if not fnmatch.filter(names, pattern):
            sys.exit(f'FAIL: no part is named "{pattern}"; --list prints the names')
    chosen = [part for part in parts if any(fnmatch.fnmatch(part.name, pattern) for pattern in options.patterns)]
    if options.list:
        print(*(part.name for part in chosen), sep='\n')
        return 0
    failed = []
    for part in chosen:
        print(f'== {part.name}', flush=True)
        if not has_passed(*run_part(part, pathlib.Path(options.build).resolve())):
            failed.append(part.name)
    print(f'FAIL: {", ".join(failed)}' if failed else f'No unexpected difference from commit {PREVIOUS_RELEASE}')
    return bool(failed)


if __name__ == '__main__':
    sys.exit(main())
