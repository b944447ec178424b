"""Where data come from: points with a sequence number for each ID, sent to members the way that users' programs do it."""
import itertools
import threading
import time
import zlib
from collections import Counter, defaultdict
from typing import Callable, NamedTuple

from members import Cluster, Member
from outputs import Output

from .influxdb import InfluxDB
from .scenarios import Scenario

WRITERS = 4             # clients behind the balancer; each has IDs of its own


class Point(NamedTuple):
    id: str
    seq: int

    @property
    def level(self) -> str:
        """The level of the event that the point raises."""
        return 'OK' if self.seq % 2 else 'CRITICAL'

    def line(self, time_ns: int) -> bytes:
        """The value changes with every point of an ID, so that every point is an alert."""
        return f'cpu,host={self.id} v={(self.seq + 1) % 2},seq={self.seq} {time_ns}'.encode()


class Feed:
    """telegraf: an output for each member, which keeps what was not taken. subscription: each point is written to InfluxDB,
    which sends it on by the subscriptions that the cluster made. balancer: each write goes to the next member, until one
    takes it."""

    def __init__(self, scenario: Scenario, cluster: Cluster, influxdb: InfluxDB, flush: float) -> None:
        self.kind, self.ids, self.rate = scenario.feed, scenario.ids, scenario.rate
        self.cluster, self.influxdb = cluster, influxdb
        self.every = flush if self.kind == 'telegraf' else 0.1       # seconds between writes
        self.began = time.monotonic()
        self.offered: dict[Point, float] = {}       # when a member that was well, or InfluxDB, was first sent it
        self.newest: Counter[str] = Counter()       # how many points each ID had
        self.times: defaultdict[str, list[int]] = defaultdict(list)     # of each ID's points, in ns
        self.unheard: list[int] = []                # times of points that were made while no member was well
        self.outputs: dict[str, Output] = {}
        self.lock = threading.Lock()
        self.flowing = True
        if self.kind == 'balancer':
            turn = itertools.count()
            self.outputs = {str(i): self.output(lambda: cluster.members[next(turn) % len(cluster.members)])
                            for i in range(WRITERS)}
        for member in cluster.members:
            self.add(member)
        threading.Thread(target=self.flow, daemon=True).start()

    def output(self, choose: Callable[[], Member]) -> Output:
        return Output(choose, self.began, self.every, self.offered)

    def add(self, member: Member) -> None:
        """Telegraf is restarted to get one more output: before that it sends what it has."""
        with self.lock:
            while self.kind == 'telegraf' and self.waiting():
                for output in self.outputs.values():
                    output.now.set()
                time.sleep(0.02)
            if self.kind == 'telegraf':
                self.outputs[member.name] = self.output(lambda: member)

    def disregard(self, member: Member) -> None:
        """It was removed. A point that is sent to it has not reached the cluster, which gets it with its own next write."""
        if self.kind == 'telegraf':
            self.outputs[member.name].offered = {}

    def remove(self, member: Member) -> None:
        with self.lock:
            if self.kind == 'telegraf':
                self.outputs.pop(member.name).closed = True

    def give(self, ids: list[str]) -> None:
        """One more point for each of these IDs."""
        with self.lock:
            points = []
            for name in ids:
                point, now = Point(name, self.newest[name]), time.time_ns()
                self.newest[name] += 1
                self.times[name].append(now)
                points.append((point, point.line(now)))
            if not any(member.well for member in self.cluster.members):
                self.unheard.append(now)
            for i, output in enumerate(self.outputs.values()):
                output.add([p for p in points if self.kind == 'telegraf' or zlib.crc32(p[0].id.encode()) % WRITERS == i])
            if self.kind == 'subscription':
                self.offered |= dict.fromkeys((point for point, _ in points), time.monotonic())
                self.influxdb.write(b'\n'.join(line for _, line in points))

    def flow(self) -> None:
        """The writers of a subscription pass each other. So a feed that is late does not catch up there: the points of an ID would
        arrive in no order, also at a single server."""
        given = [0.0] * self.ids
        gap = self.ids / self.rate if self.kind == 'subscription' else 0
        for n in itertools.count():
            time.sleep(max(0.0, max(self.began + n / self.rate, given[n % self.ids] + gap) - time.monotonic()))
            if not self.flowing:
                return
            self.give([f'web{n % self.ids}'])
            given[n % self.ids] = time.monotonic()

    def waiting(self) -> bool:
        """Whether a member that is well has still to get something. A removed server refuses all writes, so it does not count."""
        receivers = [output.choose() for output in list(self.outputs.values()) if output.buffer]
        return self.influxdb.waiting() or any(member.well and member in self.cluster.members for member in receivers)
