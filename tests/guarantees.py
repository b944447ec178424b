"""Reads the table of guarantees in tests/README.md, which is also the list of the end-to-end tests of `make check`."""
import pathlib
import re
from typing import NamedTuple

README = pathlib.Path(__file__).resolve().parent / 'README.md'
TEST_NAME = re.compile(r'`([a-z_]+\.[a-z0-9_-]+)`')


class Guarantee(NamedTuple):
    promise: str
    short_tests: list[str]  # `make check` runs these
    excuse: str  # why there is no short test, such as "needs namespaces"
    further_tests: list[str]


def read_guarantees() -> list[Guarantee]:
    table = README.read_text(encoding='utf-8').split('\n## Guarantees\n')[1].split('\n## ')[0]
    _, *rows = re.findall(r'(?m)^\| (.*?) \| (.*?) \| ?(.*?) ?\|$', table)
    return [Guarantee(promise, TEST_NAME.findall(short), short if short.startswith('needs ') else '', TEST_NAME.findall(further))
            for promise, short, further in rows]
