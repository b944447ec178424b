#!/usr/bin/env python3
"""Checks that the page on threads lists those of the code, and that the tests in the table of guarantees exist.

usage: names.py
"""
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]


def threads() -> list[str]:
    page = 'docs/internals/threads.md'
    rows = re.findall(r'(?m)^\| (.*?) \|', (ROOT / page).read_text())
    listed = set(re.findall(r'`([a-z -]+)`', ' '.join(rows)))
    start = r'(?:kap_(?:thread|timer)_start\([^,]+,|kap_pool_new\(|kap_run_in_background\()\s*"([^"]+)"'
    started = {name for file in (ROOT / 'src').rglob('*.c') for name in re.findall(start, file.read_text())}
    return ([f'{page} lacks the thread "{name}"' for name in started - listed] +
            [f'{page} lists the thread "{name}", which the code does not start' for name in listed - started])


def guarantees() -> list[str]:
    def exists(file: str, name: str) -> bool:
        if file == 'rig':
            return f"Scenario('{name}'" in (ROOT / 'tests/judges/rig/scenarios.py').read_text()
        path = ROOT / f'tests/e2e/test_{file}.py'
        return path.exists() and f'def test_{name}(' in path.read_text()

    table = (ROOT / 'tests/README.md').read_text().split('\n## Guarantees\n')[1].split('\n## ')[0]
    return [f'tests/README.md names the test {file}.{name}, which does not exist'
            for file, name in re.findall(r'`([a-z_]+)\.([a-z0-9_-]+)`', table) if not exists(file, name)]


if __name__ == '__main__':
    sys.exit('\n'.join(sorted(threads() + guarantees())) or 0)
