#!/usr/bin/env python3
"""15 members on an overloaded machine, whose leader is killed and started again. Each write that got 204 raises its alerts,
and the members keep taking writes.

usage: overload.py BUILD
environment: HOGS (8 for each processor) programs that only compute
"""
import collections
import contextlib
import http.client
import itertools
import os
import pathlib
import subprocess
import sys
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / 'e2e'))
import fifteen  # noqa: E402
from cluster import Failed, Sink, wait_for, wait_one_view, wait_settled  # noqa: E402

HOGS = int(os.environ.get('HOGS', 8 * os.cpu_count()))
CLIENTS, EVERY_S = 4, 0.2
PAUSE_S = 30  # A cluster that confirms no write for this long has spent its time on other work.
QUIET = 1000  # points without an alert in each write
# These rules raise an alert for the first point of a host.
ALERTING = [n for n in range(0, fifteen.TASKS, fifteen.MEASUREMENTS) if fifteen.RULES[n // fifteen.MEASUREMENTS % len(fifteen.RULES)]
            in (fifteen.RULES[0], fifteen.RULES[3])]


class Clients:
    """As behind a balancer: a write that one member does not confirm goes to the next one."""

    def __init__(self, members):
        self.members, self.numbers, self.stopping = members, itertools.count(), threading.Event()
        self.answered = {}  # by event ID: when
        self.threads = [threading.Thread(target=self.run, daemon=True) for _ in range(CLIENTS)]
        for thread in self.threads:
            thread.start()

    def run(self):
        while not self.stopping.wait(EVERY_S):
            n, now = next(self.numbers), time.time_ns()
            measurement = n % fifteen.MEASUREMENTS
            lines = [f'm{k % fifteen.MEASUREMENTS},host=h{k // fifteen.MEASUREMENTS} v=1 {now}' for k in range(QUIET)]
            body = '\n'.join([*lines, f'm{measurement},host=new{n} v=5000 {now}'])
            for turn in itertools.takewhile(lambda _: not self.stopping.is_set(), itertools.count(n)):
                with contextlib.suppress(OSError, http.client.HTTPException):
                    if self.members[turn % len(self.members)].request('POST', f'/write?db={fifteen.DATABASE}', body)[0] == 204:
                        self.answered.update((f't{first + measurement} new{n}', time.time()) for first in ALERTING)
                        break

    def stop(self):
        self.stopping.set()
        for thread in self.threads:
            thread.join()


@contextlib.contextmanager
def overload():
    hogs = [subprocess.Popen(['sh', '-c', 'while :; do :; done']) for _ in range(HOGS)]
    try:
        yield
    finally:
        for hog in hogs:
            hog.kill()
            hog.wait()


def play(cluster, sink):
    fifteen.start(cluster)
    cluster.members[0].post('/alerts/topics/all/handlers', {'id': 'h', 'kind': 'post', 'options': {'url': sink.url}})
    for member in cluster.members:
        wait_for('the handler', lambda m=member: m.get('/alerts/topics/all/handlers')['handlers'])
    leader = fifteen.leader_of(cluster.members)
    with overload():
        clients, began = Clients(cluster.members), time.time()
        time.sleep(10)
        leader.kill()
        time.sleep(15)
        leader.start(wait=False)
        time.sleep(20)
        ended = time.time()
        clients.stop()
    pause = max(later - earlier for earlier, later in itertools.pairwise(sorted([began, *clients.answered.values(), ended])))
    wait_one_view(cluster.members, 120)
    fifteen.wait_placed(cluster.members, fifteen.REDUNDANCY)
    with contextlib.suppress(Failed):
        wait_for('all alerts', lambda: {d.event['id'] for d in sink.all()} >= clients.answered.keys(), 30)
    wait_settled(cluster.members)
    return clients.answered, pause


def main():
    sink = Sink()
    with fifteen.new_cluster(pathlib.Path(sys.argv[1])) as cluster:
        answered, pause = play(cluster, sink)
        first = {d.event['id']: d.at for d in reversed(sink.all())}
        lost = sorted(answered.keys() - first.keys())
        twice = sum(n > 1 for n in collections.Counter(d.event['id'] for d in sink.all()).values())
        print(f'{len(answered)} alerts: {len(lost)} lost, {twice} twice, '
              f'at most {max(first[name] - at for name, at in answered.items() if name in first):.1f} s after the response; '
              f'no write was confirmed for {pause:.1f} s')
        if lost:
            raise Failed(f'lost: {lost[:10]}')
        if pause > PAUSE_S:
            raise Failed(f'the pause is over {PAUSE_S} s')
        for member in cluster.members:  # A member that stops would hand its tasks to the remaining ones, which takes minutes.
            member.kill()


if __name__ == '__main__':
    main()
