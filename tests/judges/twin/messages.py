"""Reads the journal of the endpoint into streams. A stream has the messages that were sent to one path about one ID."""
import json
from collections import defaultdict
from collections.abc import Iterator
from datetime import datetime
from typing import NamedTuple

SINGLE = 'single'

Stream = tuple[str, str]


class Message(NamedTuple):
    came: float
    sender: str
    time: float             # of its data; both count from the first point
    level: str
    value: str
    rest: tuple = ()        # previous level and duration
    details: str = ''

    @property
    def key(self) -> tuple:
        return self.time, self.level, self.value

    def __str__(self) -> str:
        return f'{self.level} {self.value[:8]} of {self.time:g} s (from {self.sender} at {self.came:.1f} s)'.strip()


def parse_journal(journal: list, epoch: int) -> Iterator[tuple[Stream, Message]]:
    """A summary of `aggregate` yields a message for each event that it counts, so that a fault can be traced to its time."""
    def parse_time(text: str) -> float:
        return round(datetime.fromisoformat(text).timestamp() - epoch, 3)
    for came, sender, path, body in journal:
        if path == 'write':
            for series, value, time in map(str.split, body.splitlines()):
                yield ('out', series.rpartition('=')[2]), Message(came, sender, int(time) // 10**9 - epoch, '', value)
        elif path in ('httppost', 'aggregate'):
            document = json.loads(body)
            rows = document.get('data', document)['series']
            remark = '' if int(document.get('message', len(rows))) == len(rows) else ' miscounted'
            for row in rows:
                time, value = row['values'][0]
                yield (path, row['tags']['host']), Message(came, sender, parse_time(time), '', f'{value}{remark}')
        elif body:
            event = json.loads(body)
            yield (path, event['id']), Message(came, sender, parse_time(event['time']), event['level'], event['message'],
                                               (event['previousLevel'], event['duration'] // 10**9), event['details'])


def read_streams(journal: list, epoch: int, names: dict[str, str]) -> dict[Stream, tuple[list[Message], list[Message]]]:
    """Returns the messages of the single server and those of the cluster. `names` replaces IDs that differ between the two."""
    streams: dict[Stream, tuple[list[Message], list[Message]]] = defaultdict(lambda: ([], []))
    for (path, event_id), message in parse_journal(journal, epoch):
        streams[path, names.get(event_id, event_id)][message.sender != SINGLE].append(message)
    return streams
