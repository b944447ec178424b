"""Servers with the 100 tasks of the judge `site`, its hosts, and the check of their notifications, all on the loopback interface.

    with Site(build, hosts=1000) as site:
        site.begin()
        site.wait_rounds(6)
        print(site.take_sample())
        print(site.finish())    # what was wrong
"""
import contextlib
import re
import resource
import time
from collections import Counter
from collections.abc import Container
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from .agents import Agents
from .https import enable_https, issue_token
from .judge import cluster, data, endpoint, notifications, tasks

LEAST_HOSTS = 60  # With fewer, two problems of one task would overlap on a host.
DEFAULT_CONNECTIONS = 16384
SPARE_FILES = 600  # A server keeps 512 open files for itself, and some requests are not those of hosts.


def allow_hosts(hosts: int) -> int:
    """Raises the limit of open files as far as it is allowed, and returns how many of the hosts can then have a connection."""
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    return min(hosts, limit - SPARE_FILES)


@dataclass
class Usage:
    """What a server has used. The seconds of `threads` are by name and thread ID. A thread of a pool has the name of its latest job."""
    cpu_seconds: float = 0
    disk_bytes: int = 0
    log_lines: int = 0
    resident_bytes: int = 0
    threads: dict[tuple[str, int], float] = field(default_factory=dict)

    def subtract(self, before: 'Usage') -> 'Usage':
        earlier = {thread_id: seconds for (_, thread_id), seconds in before.threads.items()}
        return Usage(self.cpu_seconds - before.cpu_seconds, self.disk_bytes - before.disk_bytes, self.log_lines - before.log_lines,
                     self.resident_bytes, {thread: seconds - earlier.get(thread[1], 0) for thread, seconds in self.threads.items()})


def read_cpu_seconds(pid: int) -> float:
    """Returns the time of all threads, including those that have ended."""
    return time.clock_gettime(~pid << 3 | 2)  # This is the clock that clock_getcpuclockid() returns.


def read_usage(member: Any) -> Usage:
    process, threads = Path(f'/proc/{member.process.pid}'), {}
    for thread in (process / 'task').iterdir():
        with contextlib.suppress(OSError):  # The thread has just ended.
            name = 'control loop' if thread.name == process.name else (thread / 'comm').read_text().strip()
            threads[name, int(thread.name)] = int((thread / 'schedstat').read_text().split()[0]) / 1e9
    counters = dict(re.findall(r'(\w+):\s+(\d+)', (process / 'io').read_text() + (process / 'status').read_text()))
    return Usage(read_cpu_seconds(member.process.pid), int(counters['write_bytes']), member.log.read_bytes().count(b'\n'),
                 int(counters['VmRSS']) * 1024, threads)


@dataclass
class Sample:
    """What happened in a part of the run. `counts` has the fields of agents.Counts, and `servers` one entry for each member."""
    seconds: float
    counts: Counter[str]
    servers: list[Usage]
    load_cpu_seconds: float


class Site:
    """The members have the default settings, or with `key` HTTPS and tokens. As a context manager it stops them, and removes their folders."""

    def __init__(self, build: Path, hosts: int, members: int = 1, spread: float = 9, key: str = '') -> None:
        if not LEAST_HOSTS <= hosts <= allow_hosts(hosts):
            raise ValueError(f'a site has {LEAST_HOSTS} hosts or more, and the limit of open files must allow a connection for each')
        self.cluster = cluster.Cluster(build, [f'server{letter}' for letter in 'ABCDE'[:members]])
        self.cluster.ends_by_kill = True
        self.members, self.folder = self.cluster.members, self.cluster.folder
        settings = f'max-connections = {max(DEFAULT_CONNECTIONS, hosts + SPARE_FILES)}'
        for member in self.members:  # The request log is on by default.
            member.config.write_text(member.config.read_text().replace('log-enabled = false', settings))
            if key:
                enable_https(member, key)
        self.notifications = notifications.Notifications(self.folder / 'notifications')
        self.endpoint = endpoint.Endpoint(self.notifications.receive)
        self.agents = Agents(hosts, spread, [member.http for member in self.members], self.notifications, self.folder)
        self.usages: dict[int, Usage] = {}  # by process ID, at the latest sample
        self.first_pids: set[int] = set()
        self.sampled_at = self.load_cpu_seconds = 0.0

    def __enter__(self) -> 'Site':
        return self

    def __exit__(self, *exception: object) -> None:
        self.agents.close()
        self.cluster.__exit__(*exception)
        self.endpoint.close()

    def begin(self) -> None:
        """Starts the servers and their tasks, and returns when the first round begins."""
        self.cluster.start().join()
        self.first_pids = {member.process.pid for member in self.members}
        first, scripts = self.members[0], tasks.make_scripts()
        if first.tls:  # This comes before the tasks, whose deadmen would report the time that it takes.
            self.agents.use_https(issue_token(self.cluster))
            self.agents.connect_hosts()
        first.post('/alerts/topics/site/handlers', {'id': 'sink', 'kind': 'post', 'options': {'url': self.endpoint.url}})
        for name, script in scripts.items():
            first.define(name, script, db='telegraf')
        for member in self.members:
            cluster.wait_for('the tasks run', lambda: member.running() >= scripts.keys() and member.request('GET', '/ready')[0] == 200, 120)
        self.agents.data.start = (int(time.time()) // data.INTERVAL + 1) * data.INTERVAL
        self.agents.start()
        time.sleep(max(self.agents.data.start - time.time() - .1, 0))
        self.take_sample()

    def wait_rounds(self, count: int) -> None:
        """Returns just before a round begins, when so many further ones have ended."""
        begun = int(time.time() + .2 - self.agents.data.start) // data.INTERVAL
        time.sleep(max(self.agents.data.time(begun + count) - .1 - time.time(), 0))

    def silence_hosts(self, hosts: set[int]) -> None:
        """These hosts are dead from the next round on, and `deadman` has to report them."""
        self.agents.silent |= hosts
        self.notifications.pauses.append(notifications.Pause(hosts, time.time(), float('inf'), loses_points=True))

    def take_sample(self) -> Sample:
        """Returns what has happened since the previous call. A server that was started meanwhile counts from its start."""
        now, load_cpu_seconds = time.time(), self.agents.read_cpu_seconds()
        usages = {member.process.pid: read_usage(member) for member in self.members}
        sample = Sample(now - self.sampled_at, self.agents.take_counts(),
                        [usage.subtract(self.usages.get(pid, Usage())) for pid, usage in usages.items()],
                        load_cpu_seconds - self.load_cpu_seconds)
        self.sampled_at, self.usages, self.load_cpu_seconds = now, usages, load_cpu_seconds
        return sample

    def read_resident_bytes(self) -> list[int]:
        return [read_usage(member).resident_bytes for member in self.members]

    def count_surplus_rounds(self) -> int:
        """Returns the number of rounds that a task has got beyond those that the hosts saw accepted. A replica that has started again has
        counted fewer, so the highest count is taken."""
        self.agents.take_counts()
        counts = [row['values']['emitted'] for member in self.members for row in member.get('/debug/vars')['kapacitor'].values()
                  if row['name'] == 'nodes' and (row['tags']['task'], row['tags']['node']) == ('audit_step', 'from1')]
        return int(max(counts, default=0) - self.agents.points // data.LINES)

    def finish(self, seconds: float = 60, ignored: Container[str] = ()) -> Counter[str]:
        """Ends the collection of points, and waits up to so long for the buffers and the notifications. Returns the number of wrong
        ones by kind and task, such as 'lost disk_full' or 'falsely dead dead_20s', except for the kinds in `ignored`. 'false audit_step'
        means that a point was lost or counted twice. If no server was restarted, the points are also counted."""
        self.agents.last_round = self.agents.round
        last, deadline = self.agents.data.time(self.agents.round), time.time() + seconds

        def find_missing() -> Counter[str]:
            missing = Counter({f'lost {task}': count for task, count in self.notifications.count_missing(last - data.INTERVAL).items()})
            missing['hosts behind'] = self.agents.count_behind(0)
            if not missing['hosts behind'] and all(member.process.pid in self.first_pids for member in self.members):
                surplus = self.count_surplus_rounds()
                missing['rounds counted twice' if surplus > 0 else 'rounds lost'] = abs(surplus)
            return Counter({kind: count for kind, count in missing.items() if count and kind not in ignored})

        time.sleep(max(last + self.agents.spread - time.time(), 0))
        while (missing := find_missing()) and time.time() < deadline:
            time.sleep(1)
        return missing + Counter(f'{kind} {task}' for kind, keys in self.notifications.take_results()[0].items() if kind != 'right'
                                 for task, _, _, at in keys if at <= last + data.INTERVAL)
