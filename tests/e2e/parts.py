#!/usr/bin/env python3
"""Divides the end-to-end tests into parts that run beside each other, and runs one part.

    parts.py list DEBUG_BUILD                           the parts, as JSON
    parts.py run DEBUG_BUILD RELEASE_BUILD NAME         NAME: alerts, alerts.Silences, alerts.Silences.2, alerts.Silences.test_x,
                                                        or alerts.x for the test test_x of any class

A part is a class of test_FILE.py, which is in this folder or in the subfolder of its subject. A class is divided into parts of at most
`tests_per_part` tests: by default 4, or all of them if they share a setUpClass().
The tests of a part require the same features of the machine. A skipped test fails its part.
"""
import importlib
import json
import math
import os
import pathlib
import re
import runpy
import sys
import unittest
from collections.abc import Iterator
from types import ModuleType
from typing import Any, NoReturn, cast

import cluster
import evidence
import sanitizers

HERE = pathlib.Path(__file__).resolve().parent
TESTS_PER_PART = 4
FILES = {file.stem.removeprefix('test_'): file for file in sorted(HERE.rglob('test_*.py'))}
assert len(FILES) == len(list(HERE.rglob('test_*.py'))), 'two test files have the same name'
sys.path += sorted({str(file.parent) for file in FILES.values()} - {str(HERE)})


def get_features(case: type[unittest.TestCase], test: str) -> tuple[str, ...]:
    """What @requires says of the test, or else of its class."""
    return tuple(getattr(getattr(case, test), 'features', getattr(case, 'features', ())))


def divide(case: type[unittest.TestCase]) -> list[list[str]]:
    names = list(unittest.defaultTestLoader.getTestCaseNames(case))
    shared = any('setUpClass' in vars(base) for base in case.__mro__ if base is not unittest.TestCase)
    parts = []
    for features in sorted({get_features(case, name) for name in names}):
        alike = [name for name in names if get_features(case, name) == features]
        count = math.ceil(len(alike) / getattr(case, 'tests_per_part', len(alike) if shared else TESTS_PER_PART))
        parts += [alike[i::count] for i in range(count)]
    return parts


def parts_of(module: ModuleType) -> Iterator[tuple[str, list[str]]]:
    """The name of each part, and the names of its tests."""
    for name, case in vars(module).items():
        if isinstance(case, type) and issubclass(case, unittest.TestCase):
            parts = divide(case)
            for number, tests in enumerate(parts, 1):
                yield f'{name}.{number}' if len(parts) > 1 else name, [f'{name}.{test}' for test in tests]


def uses_release(file: pathlib.Path) -> bool:
    """Whether the file reads its second argument. The others need not wait for the release build."""
    text = file.read_text()
    return bool(re.search(r'sys\.argv\[(2|-1|1:3)', text)) or any(
        uses_release(FILES[name]) for name in re.findall(r'^(?:from|import) test_(\w+)', text, re.M))


def list_parts(debug: str) -> None:
    found = []
    for name, file in FILES.items():
        sys.argv, release = [str(file), debug, debug], uses_release(file)
        module = importlib.import_module(file.stem)
        for part, tests in parts_of(module):
            case, test = tests[0].split('.')
            features = get_features(getattr(module, case), test)
            found.append({'name': f'{name}.{part}', 'tests': tests, 'release': release, 'features': features})
    print(json.dumps(found))


def find_tests(module: ModuleType, name: str) -> list[str]:
    """Returns the tests of a part, or the tests with the given name. Any other name is left to unittest."""
    parts = dict(parts_of(module))
    return parts.get(name) or [test for tests in parts.values() for test in tests if test.endswith(f'.test_{name}')] or [name]


class TimedResult(sanitizers.CheckedResult, evidence.EvidenceResult):
    """Prints what each test has cost, which decides whether it belongs to `make check-all` or to `make soak`."""

    def startTest(self, test: unittest.TestCase) -> None:
        self.began = os.times()
        super().startTest(test)

    def stopTest(self, test: unittest.TestCase) -> None:
        super().stopTest(test)
        now = os.times()
        print(f'cost: {now.elapsed - self.began.elapsed:.0f} s, {sum(now[:4]) - sum(self.began[:4]):.1f} s of CPU, {test.id()}', flush=True)


def run_part(debug: str, release: str, name: str) -> None:
    """The file runs as a program, so that what it does before unittest.main() takes effect."""
    stem, _, part = name.partition('.')

    def main(*_: object, **__: object) -> NoReturn:
        module, loader = sys.modules['__main__'], unittest.defaultTestLoader
        suite = loader.loadTestsFromNames(find_tests(module, part), module) if part else loader.loadTestsFromModule(module)
        result = unittest.TextTestRunner(verbosity=2, resultclass=cast(Any, TimedResult)).run(suite)
        for test, reason in result.skipped:
            print(f'NOT TESTED: {test}: {reason}')
        sys.exit(not result.wasSuccessful() or bool(result.skipped) or not result.testsRun)

    file = str(FILES[stem])
    sys.argv = [file, debug, release]
    setattr(unittest, 'main', main)
    cluster.Cluster.ends_by_kill = not cluster.SOAK
    runpy.run_path(file, run_name='__main__')
    sys.exit(f'{file} has run no test, because it does not end with unittest.main()')


if __name__ == '__main__':
    match sys.argv[1:]:
        case ['list', debug_build]:
            list_parts(debug_build)
        case ['run', debug_build, release_build, part_name]:
            run_part(debug_build, release_build, part_name)
        case _:
            sys.exit(__doc__)
