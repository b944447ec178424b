"""Collects the differences between the cluster and the single server, and counts those that an allowance excuses."""
import json
from collections import Counter, defaultdict

from allowances import Allowance
from verdict import Verdict

from .messages import Stream


class Findings:
    def __init__(self) -> None:
        self.examples: defaultdict[tuple[str, str], list[str]] = defaultdict(list)      # by kind and path
        self.excused: Counter[str] = Counter()
        self.compared = 0       # messages of the single server
        self.pause = 0.0        # the longest time by which the cluster was later

    def note(self, kind: str, stream: Stream, example: object) -> None:
        self.examples[kind, stream[0]].append(f'{stream[1]}: {example}')

    def note_unless(self, allowance: Allowance | None, kind: str, stream: Stream, example: object) -> None:
        if allowance:
            self.excused[allowance.name] += 1
        else:
            self.note(kind, stream, example)

    def read_rows(self, server: str, response: str, key: str) -> list[dict] | None:
        """Returns the rows of a server's list. Notes a finding and returns None if the response has no such list."""
        try:
            return json.loads(response)[key]
        except (ValueError, KeyError):
            self.note('no response', ('api', server), response[:200])
            return None

    def report(self, verdict: Verdict) -> None:
        for (kind, path), examples in sorted(self.examples.items()):
            find = verdict.find_delay if kind in ('late', 'early') else verdict.find
            find(f'{kind} in {path}', f'{len(examples)} times, such as {examples[0]}')
        verdict.note_excused(self.excused)
