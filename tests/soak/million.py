#!/usr/bin/env python3
"""A million alert events, three members, no failure: each is delivered exactly once.

usage: million.py BUILD
environment: EVENTS (1000000)
"""
import collections
import os
import pathlib
import re
import socket
import sys
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / 'e2e'))
from cluster import Cluster, wait_for, wait_settled  # noqa: E402

EVENTS = int(os.environ.get('EVENTS', '1000000'))
BATCH = 500
SCRIPT = '''stream
    |from().measurement('m').groupBy('id')
    |alert().id('{{ index .Tags "id" }}').message('{{ .ID }}').details('').crit(lambda: "v" > 0).topic('t')
'''


class Counter:
    """An endpoint on plain TCP: a line for each event."""

    def __init__(self):
        self.counts, self.lock = collections.Counter(), threading.Lock()
        self.server = socket.create_server(('127.0.0.1', 0), backlog=4096)  # one that is dropped is tried again after a second
        threading.Thread(target=self.accept, daemon=True).start()

    @property
    def address(self):
        return f'127.0.0.1:{self.server.getsockname()[1]}'

    def accept(self):
        while True:
            connection, _ = self.server.accept()
            self.read(connection)  # it ends at once: each event has a connection of its own

    def read(self, connection):
        with connection, connection.makefile('rb') as file:
            for line in file:
                if line == b'\n':  # one follows each event
                    continue
                at = line.index(b'"id":"') + 6
                with self.lock:
                    self.counts[line[at:line.index(b'"', at)]] += 1

    def total(self):
        with self.lock:
            return len(self.counts)


def main():
    counter = Counter()
    with Cluster(sys.argv[1]) as cluster:
        cluster.start().join()
        a = cluster.members[0]
        a.post('/alerts/topics/t/handlers', {'id': 'h', 'kind': 'tcp', 'options': {'address': counter.address}})
        a.post('/tasks', {'id': 'task', 'dbrps': [{'db': 'd', 'rp': 'r'}], 'status': 'enabled', 'script': SCRIPT})
        for member in cluster.members:
            wait_for('the task runs', lambda m=member: m.get('/tasks/task')['executing'])
            wait_for('the handler is there', lambda m=member: m.get('/alerts/topics/t/handlers')['handlers'])
        began = time.monotonic()
        for first in range(0, EVENTS, BATCH):
            text = '\n'.join(f'm,id=e{i} v=1 {1700000000 + i}' for i in range(first, min(first + BATCH, EVENTS)))
            for member in cluster.members:
                status, answer = member.request('POST', '/kapacitor/v1/write?db=d&rp=r&precision=s', text)
                assert status == 204, answer
            wait_for('the endpoint keeps up', lambda f=first: counter.total() > f - 20000, 60, 0.01)
        wait_for('all arrive', lambda: counter.total() == EVENTS, 300)
        took = time.monotonic() - began
        for member in cluster.members:
            member.write(f'm,id=marker v=1 {1700000000 + EVENTS}', 'd', 'r', 's')
        wait_for('the marker arrives', lambda: counter.total() > EVENTS, 60)
        wait_settled(cluster.members)
        twice = sum(n > 1 for n in counter.counts.values())
        print(f'{EVENTS} events in {took:.0f} s, {twice} twice')
        if twice:
            for member in cluster.members:
                told = collections.Counter(re.findall(r'msg="?([^"=]*)"? ', member.log.read_text()))
                print(member.log.parent.name, member.stats('kapacitor_alerts'), told.most_common(12))
        return twice != 0


if __name__ == '__main__':
    sys.exit(main())
