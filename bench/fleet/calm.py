"""A calm site beside an overloaded one, which shows how much processor time its load needs. It runs at the same time, because the speed
of a shared machine varies from one minute to the next."""
import multiprocessing
import time
from multiprocessing.connection import Connection
from pathlib import Path

from .site import Site, read_cpu_seconds


def serve_hosts(build: Path, hosts: int, members: int, key: str, parent: Connection) -> None:
    """Sends the servers' process IDs once the hosts write, and runs until the parent closes its end."""
    with Site(build, hosts, members, key=key) as site:
        site.begin()
        parent.send([member.process.pid for member in site.members])
        parent.poll(None)


class CalmSite:
    """Runs during its `with` block. It has a process of its own, as one limit of open files does not suffice for two sites."""

    def __init__(self, build: Path, hosts: int, members: int, key: str) -> None:
        context = multiprocessing.get_context('spawn')
        self.child, self.parent = context.Pipe()
        self.process = context.Process(target=serve_hosts, args=(build, hosts, members, key, self.parent))
        self.pids: list[int] = []
        self.readings: list[tuple[float, list[float]]] = []  # the time, and the processor seconds of each server

    def __enter__(self) -> 'CalmSite':
        self.process.start()
        self.parent.close()
        self.pids = self.child.recv()
        return self

    def __exit__(self, *_: object) -> None:
        self.child.close()
        self.process.join()

    def take_reading(self) -> None:
        self.readings.append((time.monotonic(), [read_cpu_seconds(pid) for pid in self.pids]))

    def compute_cores(self, intervals: int) -> float:
        """Returns the cores that the busiest server has used during the latest intervals between readings."""
        (began, before), (ended, after) = self.readings[-1 - intervals], self.readings[-1]
        return max(last - first for first, last in zip(before, after)) / (ended - began)
