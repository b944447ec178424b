"""Receives the site's notifications, and compares them with the planted problems and the pauses of the hosts."""
import collections
import itertools
import json
import re
import threading
import time
from datetime import datetime
from pathlib import Path
from typing import NamedTuple

from endpoint import Request

from .data import INTERVAL, PROBLEMS
from .tasks import DEADMEN

AUDIT_REACH = 240  # seconds for which a gap shows in the windows of the audit
OUTAGE = 3600  # An open alert is sent again if its series returns in a bad state after a gap of so many seconds. Late points are no gap.
# Seconds between the last bad result and the recovery, if that is more than one round. A rate skips the reset of its counter.
RECOVERY_LAG = {'mem_peak': 60, 'net_errors': 2 * INTERVAL}
Key = tuple[str, int, str, int]  # task, host, level, time


class Pause(NamedTuple):
    hosts: set[int]
    begin: float
    end: float
    loses_points: bool

    def predict_return(self, task: str) -> tuple[float, float]:
        """Returns the earliest and the latest time that the task's first result after this pause can have."""
        return self.end - INTERVAL, self.end + INTERVAL + 60 * (task == 'mem_peak')


class Notifications:
    def __init__(self, journal: Path) -> None:
        self.journal = open(journal, 'w', buffering=1)
        self.flushes: dict[int, float] = {}  # by the time of a round: when its flush began
        self.pauses: list[Pause] = []
        self.lock = threading.Lock()  # Protects all that follows.
        self.expected: set[Key] = set()
        self.seen: set[Key] = set()
        self.returns: set[tuple[str, int, float]] = set()  # alerts that were sent again: task, host and the begin of the pause
        self.latest: dict[tuple[str, int], tuple[int, str]] = {}  # by task and host: time and level
        self.judged: dict[str, list[Key]] = collections.defaultdict(list)  # by the result of judge_event()
        self.delays: list[float] = []

    def expect(self, keys: list[Key]) -> None:
        with self.lock:
            self.expected.update(keys)

    def receive(self, request: Request) -> int:
        event = json.loads(request.body)
        host = re.search(r'host=host(\d+)', event['id'])
        key = event['id'].split('/')[0], int(host[1]) if host else -1, event['level'], int(datetime.fromisoformat(event['time']).timestamp())
        with self.lock:
            result = self.judge_event(key)
            self.judged[result].append(key)
            values = event['data']['series'][0]['values'][0][1:] if key[0].startswith('audit') else ''
            print(f'{datetime.now():%T}', result, event['id'], event['level'], event['time'], values, file=self.journal)
        return 204

    def judge_event(self, key: Key) -> str:
        task, host, level, at = key
        if key in self.seen:
            return 'twice'
        self.seen.add(key)
        former_at, former_level = self.latest.get((task, host), (0, 'OK'))
        self.latest[task, host] = at, level
        if key in self.expected:
            if at in self.flushes:
                self.delays.append(time.time() - self.flushes[at])
            return 'right' if at >= former_at else 'out of order'
        pauses = [pause for pause in self.pauses if host in pause.hosts and pause.begin <= at]
        if task in DEADMEN:
            was_quiet = any(at <= pause.end + 2 * INTERVAL for pause in pauses)
            return 'false' if level == former_level else 'right' if was_quiet or level == 'OK' else 'falsely dead'
        if task in PROBLEMS and level == former_level == 'CRITICAL':
            return self.judge_return(task, host, at)
        has_gap = any(pause.loses_points and at <= pause.end + AUDIT_REACH for pause in pauses)
        return 'right' if task.startswith('audit') and has_gap else 'false'

    def judge_return(self, task: str, host: int, at: int) -> str:
        """An open alert may be sent once more, with the first result after an outage of its host."""
        for pause in self.pauses:
            earliest, latest = pause.predict_return(task)
            is_first = (task, host, pause.begin) not in self.returns
            is_outage = pause.loses_points and pause.end - pause.begin + INTERVAL >= OUTAGE
            if host in pause.hosts and is_outage and earliest <= at <= latest and is_first:
                self.returns.add((task, host, pause.begin))
                return 'right'
        return 'false'

    def list_missing_returns(self, pause: Pause) -> list[str]:
        """Returns the task of each alert that was open before the pause, had a bad result after it, and was not sent again."""
        return [task for (task, host, level, opened), (_, _, _, closed) in itertools.pairwise(sorted(self.expected, key=lambda k: (k[:2], k[3])))
                if level == 'CRITICAL' and host in pause.hosts and opened < pause.begin - INTERVAL
                and closed - RECOVERY_LAG.get(task, INTERVAL) > pause.begin and (task, host, pause.begin) not in self.returns]

    def count_missing(self, due: float) -> dict[str, int]:
        """By task: the notifications for times up to `due` that have not arrived."""
        with self.lock:
            missing = collections.Counter(task for task, _, _, at in self.expected - self.seen if at <= due)
            for pause in self.pauses:
                if pause.loses_points and pause.begin + OUTAGE + INTERVAL <= pause.end < due - 60:
                    missing.update(self.list_missing_returns(pause))
            for task, (_, seconds) in DEADMEN.items():
                for hosts, begin, end, _ in self.pauses:
                    if min(end, due) - begin >= 2 * seconds + INTERVAL:
                        dead = {host for t, host, level, at in self.seen if (t, level) == (task, 'CRITICAL') and begin <= at <= end}
                        missing[task] += len(hosts - dead)
                if all(pause.end + 2 * seconds < due for pause in self.pauses):
                    missing[task] += sum(t == task and level != 'OK' and at + 2 * seconds < due for (t, _), (at, level) in self.latest.items())
        return dict(+missing)

    def take_results(self) -> tuple[dict[str, list[Key]], list[float]]:
        """The judged notifications and their delays since the previous call."""
        with self.lock:
            results = dict(self.judged), self.delays
            self.judged, self.delays = collections.defaultdict(list), []
        return results
