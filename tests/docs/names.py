#!/usr/bin/env python3
"""Checks that the page on threads lists those of the code, that the tests in the table of guarantees exist,
and that `make check` tests each guarantee with real servers.

usage: names.py
"""
import importlib
import os
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.dont_write_bytecode = True
sys.path += [str(ROOT / 'tests'), str(ROOT / 'tests/e2e')]
from parts import parts_of  # noqa: E402
from steps import JUDGED  # noqa: E402

TEST = re.compile(r'`([a-z_]+)\.([a-z0-9_-]+)`')
ONLY_IN_SOAK = ('| overload ', '| packet loss ')  # the rows whose tests need the whole machine, or minutes


def threads() -> list[str]:
    page = 'docs/internals/threads.md'
    rows = re.findall(r'(?m)^\| (.*?) \|', (ROOT / page).read_text())
    listed = set(re.findall(r'`([a-z -]+)`', ' '.join(rows)))
    start = r'(?:kap_(?:thread|timer)_start\([^,]+,|kap_pool_new\(|kap_run_in_background\()\s*"([^"]+)"'
    started = {name for file in (ROOT / 'src').rglob('*.c') for name in re.findall(start, file.read_text())}
    return ([f'{page} lacks the thread "{name}"' for name in started - listed] +
            [f'{page} lists the thread "{name}", which the code does not start' for name in listed - started])


def is_in_check(file: str, name: str) -> bool:
    """Whether the end-to-end test exists without KAP_SOAK."""
    os.environ.pop('KAP_SOAK', None)
    sys.argv[1:] = ['build', 'build']  # The files read their builds when they are imported.
    return any(test.endswith(f'.test_{name}') for _, tests in parts_of(importlib.import_module(f'test_{file}')) for test in tests)


def has_short_test(row: str) -> bool:
    return (any(f'`{case.split(".")[0]}`' in row for case in JUDGED) or
            any(file != 'rig' and is_in_check(file, name) for file, name in TEST.findall(row)))


def guarantees() -> list[str]:
    def exists(file: str, name: str) -> bool:
        if file == 'rig':
            return f"Scenario('{name}'" in (ROOT / 'tests/judges/rig/scenarios.py').read_text()
        path = ROOT / f'tests/e2e/test_{file}.py'
        return path.exists() and f'def test_{name}(' in path.read_text()

    table = (ROOT / 'tests/README.md').read_text().split('\n## Guarantees\n')[1].split('\n## ')[0]
    missing = [f'tests/README.md names the test {file}.{name}, which does not exist'
               for file, name in TEST.findall(table) if not exists(file, name)]
    _, *rows = re.findall(r'(?m)^\| .*', table)
    return missing or [f'tests/README.md names no test of `make check` with real servers for: {row.split("|")[1].strip()}'
                       for row in rows if not row.startswith(ONLY_IN_SOAK) and not has_short_test(row)]


if __name__ == '__main__':
    sys.exit('\n'.join(sorted(threads() + guarantees())) or 0)
