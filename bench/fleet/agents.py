"""The hosts of the judge `site`, for a small part of the server's processor time. agents.c says how they behave."""
import ctypes
import itertools
import subprocess
import threading
import time
from collections import Counter
from pathlib import Path
from typing import Any

from .judge import JUDGE, data

HOSTS_PER_GROUP = 80  # The hosts of a group have the same values, except for the planted problems.
PLACEHOLDER = b'\1\2\3\4\5'  # see templates.h


class Counts(ctypes.Structure):
    """What happened to the requests. `points` were accepted, and `dropped_points` fell out of full buffers. `refused` requests got 503,
    and `broken` ones lost their connection or got none. `new_hosts` have had their first write accepted."""
    _fields_ = [*((name, ctypes.c_long) for name in ('points', 'accepted', 'refused', 'refused_without_retry_after', 'other_statuses',
                                                     'timeouts', 'broken', 'dropped_points', 'new_hosts')),
                ('longest_acceptance_s', ctypes.c_double), ('longest_refusal_s', ctypes.c_double)]


def build_library(folder: Path) -> ctypes.CDLL:
    file = folder / 'agents.so'
    sources = [*Path(__file__).parent.glob('*.c'), JUDGE / 'body.c']
    subprocess.run(['cc', '-O2', '-shared', '-fPIC', '-o', file, *sources, '-lisal', '-lz', '-lssl', '-lcrypto'], check=True)
    library = ctypes.CDLL(str(file))
    library.create_fleet.restype = library.create_template.restype = ctypes.c_void_p
    return library


class Agents(threading.Thread):
    """Each host flushes once in every round, at its own moment within the first `spread` seconds. The first round is at `data.start`."""

    def __init__(self, size: int, spread: float, ports: list[int], notifications: Any, folder: Path) -> None:
        super().__init__(daemon=True)
        self.size, self.spread, self.notifications = size, spread, notifications
        self.data = data.Data(size, 0)
        self.library = build_library(folder)
        self.fleet = ctypes.c_void_p(self.library.create_fleet(size, (ctypes.c_uint16 * len(ports))(*ports), len(ports)))
        self.order = (ctypes.c_uint * size)(*sorted(range(size), key=lambda host: host * .618034 % 1))
        self.groups = data.KINDS * max(size // (HOSTS_PER_GROUP * data.KINDS), 1)
        self.silent: set[int] = set()  # These hosts collect nothing.
        self.last_round: int | None = None  # After this round the hosts only send what they have buffered.
        self.round = -1  # the latest round that has begun
        self.points = 0  # that were accepted before the latest take_counts()
        self.longest_lag_s = 0.0  # by which a round has ended late, because this thread lacked processor time
        self.stopping = threading.Event()

    def use_https(self, token: str) -> None:
        self.library.secure_fleet(self.fleet, token.encode())

    def connect_hosts(self) -> None:
        self.library.connect_fleet(self.fleet)

    def create_template(self, host: int, round: int, planted: tuple[object, ...]) -> int:
        form = self.data.form(host % data.KINDS, round, planted).replace(b'@@@@@', PLACEHOLDER)
        return int(self.library.create_template(form, host % self.groups, round))

    def play_round(self, round: int) -> None:
        began, templates = self.data.time(round), [0] * self.size
        if self.last_round is None or round <= self.last_round:
            self.notifications.expect(self.data.notifications(round))
            templates = ([self.create_template(group, round, ()) for group in range(self.groups)] * (self.size // self.groups + 1))[:self.size]
            for host, planted in self.data.planted(round).items():
                if host is not None:
                    templates[host] = self.create_template(host, round, planted)
        self.round, self.notifications.flushes[began] = round, began
        collected = (ctypes.c_void_p * self.size)(*templates)
        for host in list(self.silent):
            collected[host] = None
        self.library.play_round(self.fleet, self.order, collected, *map(ctypes.c_double, (began, self.spread, began + data.INTERVAL)))
        self.longest_lag_s = max(self.longest_lag_s, time.time() - began - data.INTERVAL)
        for template in set(templates) - {0}:
            self.library.release_template(ctypes.c_void_p(template))

    def run(self) -> None:
        self.stopping.wait(self.data.start - time.time())
        for round in itertools.takewhile(lambda _: not self.stopping.is_set(), itertools.count()):
            self.play_round(round)

    def take_counts(self) -> Counter[str]:
        """Returns the fields of Counts since the previous call."""
        counts = Counts()
        self.library.take_counts(self.fleet, ctypes.byref(counts))
        self.points += counts.points
        return Counter({field[0]: getattr(counts, field[0]) for field in Counts._fields_})

    def count_behind(self, rounds: int = 1) -> int:
        """Returns the number of hosts that have more than so many rounds in their buffers."""
        return int(self.library.count_agents_behind(self.fleet, rounds))

    def read_cpu_seconds(self) -> float:
        return time.clock_gettime(time.pthread_getcpuclockid(self.ident)) if self.ident else 0

    def close(self) -> None:
        self.stopping.set()
        self.library.stop_fleet(self.fleet)
        if self.is_alive():
            self.join()
        self.library.free_fleet(self.fleet)
