#!/usr/bin/env python3
"""Three members are suspended at random, often several at once, as on hosts that are overloaded. Each write that got 204
counts once in the state of each replica, and raises its alert.

usage: stalls.py BUILD SEED [TASK_REDUNDANCY]
"""
import contextlib
import http.client
import itertools
import pathlib
import random
import signal
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / 'e2e'))
from cluster import Cluster, Failed, Sink, wait_for, wait_one_view, wait_settled  # noqa: E402

SECONDS, CLIENTS, TASKS = 45, 3, ('t0', 't1', 't2')
REDUNDANCY = int(sys.argv[3]) if len(sys.argv) > 3 else 0
SCRIPT = """stream|from().measurement('m')|stateCount(lambda: TRUE)|httpOut('out')
stream|from().measurement('m').groupBy('n')|alert().id('{{ .TaskName }} {{ index .Tags "n" }}').crit(lambda: TRUE).post('%s')"""


def write(members, numbers, stopping):
    """As behind a balancer: a write that one member does not confirm goes to the next one."""
    while not stopping.wait(0.5):
        n, until = next(numbers), time.time() + 2 * SECONDS
        line = f'm,n={n} v=1 {time.time_ns()}'
        for turn in itertools.count(n):
            with contextlib.suppress(OSError, http.client.HTTPException):
                if members[turn % len(members)].request('POST', '/write?db=d&rp=r', line, timeout=2)[0] == 204:
                    break
            if time.time() > until:
                raise Failed(f'no member confirms write {n}')


def stall(member, chance, stopping):
    while not stopping.wait(chance.uniform(0.05, chance.choice([1, 4, 10]))):
        member.kill(signal.SIGSTOP)
        stopping.wait(chance.uniform(0, chance.choice([2, 6, 12])))
        member.kill(signal.SIGCONT)


def check_count(member, task, expected):
    series, = member.get(f'/tasks/{task}/out')['series']
    count = series['values'][0][series['columns'].index('state_count')]
    if count != expected:
        raise Failed(f'it counts {count}')
    return True


def play(members, sink, seed):
    for task in TASKS:
        members[0].post('/tasks', {'id': task, 'dbrps': [{'db': 'd', 'rp': 'r'}], 'status': 'enabled', 'script': SCRIPT % sink.url})
    wait_for('the tasks run', lambda: sum(len(member.running()) for member in members) == len(TASKS) * (REDUNDANCY or len(members)))
    numbers, stopping = itertools.count(), threading.Event()
    with ThreadPoolExecutor(CLIENTS + len(members)) as pool:
        jobs = [pool.submit(write, members, numbers, stopping) for _ in range(CLIENTS)]
        jobs += [pool.submit(stall, member, random.Random(f'{seed} {member.hostname}'), stopping) for member in members]
        time.sleep(SECONDS)
        stopping.set()
    for job in jobs:
        job.result()
    written = next(numbers)
    wait_one_view(members)
    expected = {f'{task} {n}' for task in TASKS for n in range(written)}
    wait_for('all alerts', lambda: {d.event['id'] for d in sink.all()} >= expected, 30)
    wait_settled(members)
    for member, task in itertools.product(members, TASKS):
        wait_for(f'{task} counts {written} on {member.hostname}', lambda m=member, t=task: check_count(m, t, written))
    return written


def main():
    with Cluster(pathlib.Path(sys.argv[1])) as cluster, contextlib.closing(Sink()) as sink:
        for member in cluster.members:
            member.set_task_redundancy(REDUNDANCY)
        print(f'each of {play(cluster.start().join().members, sink, sys.argv[2])} writes counts once')


if __name__ == '__main__':
    main()
