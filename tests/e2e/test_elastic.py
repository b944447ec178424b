#!/usr/bin/env python3
"""A cluster that grows and shrinks while points flow and alerts fire: nothing is lost, nothing arrives twice.

usage: test_elastic.py DEBUG_BUILD [RELEASE_BUILD]
environment: ELASTIC_ROUNDS of adding and removing (1)
"""
import os
import pathlib
import sys
import threading
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, Failed, Sink, duplicates, soak_only, wait_for, wait_settled  # noqa: E402

BUILD = pathlib.Path(sys.argv[2] if len(sys.argv) > 2 and sys.argv[2] else sys.argv[1]).resolve()
ROUNDS = int(os.environ.get('ELASTIC_ROUNDS', '1'))
POINTS = 400  # beside each event
EVERY = 0.02
SCRIPT = '''stream
    |from().measurement('alarm').groupBy('id')
    |alert().id('{{ index .Tags "id" }}').crit(lambda: "v" > 0).topic('t')
'''
WINDOW = "stream|from().measurement('m').groupBy('host')|window().period(10s).every(1s)|mean('v')|httpOut('out')"


class Flow:
    """Writes a batch of points and one point that raises an alert, again and again, to every member of a list."""

    def __init__(self, members):
        self.members, self.sent, self.stopping = list(members), 0, threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def run(self):
        while not self.stopping.wait(EVERY):
            self.sent += 1
            now = 1700000000 + self.sent
            text = '\n'.join(f'm,host=h{i} v={i} {now}' for i in range(POINTS)) + f'\nalarm,id=e{self.sent} v=1 {now}\n'
            for member in list(self.members):
                try:
                    member.write(text, 'd', 'r', 's')
                except (OSError, Failed):
                    pass

    def stop(self):
        self.stopping.set()
        self.thread.join()


class Elastic(unittest.TestCase):
    @soak_only
    def test_members_come_and_go_while_alerts_fire(self):
        sink = Sink()
        self.addCleanup(sink.close)
        cluster = Cluster(BUILD, ('serverA', 'serverB', 'serverC', 'serverD'))
        self.addCleanup(cluster.__exit__, None, None, None)
        for member in cluster.members:
            text = member.config.read_text()
            member.config.write_text(text.replace('[cluster]\n', '[cluster]\n  task-redundancy = 2\n'))
        a, b, c, d = cluster.start().members
        a.client('kapacitor-ctl', 'member', 'add', b.rpc_address)
        a.post('/alerts/topics/t/handlers', {'id': 'h', 'kind': 'post', 'options': {'url': sink.url}})
        a.post('/tasks', {'id': 'alarm', 'dbrps': [{'db': 'd', 'rp': 'r'}], 'status': 'enabled', 'script': SCRIPT})
        for i in range(6):
            a.post('/tasks', {'id': f'window{i}', 'dbrps': [{'db': 'd', 'rp': 'r'}], 'status': 'enabled', 'script': WINDOW})
        wait_for('the tasks run', lambda: all(m.get('/tasks/alarm')['executing'] for m in (a, b)))
        wait_for('the handler is there', lambda: b.get('/alerts/topics/t/handlers')['handlers'])
        flow = Flow([a, b, c, d])
        self.addCleanup(flow.stop)
        began, first = time.monotonic(), time.time()
        for _ in range(ROUNDS):
            for new in (c, d):
                time.sleep(1)
                a.client('kapacitor-ctl', 'member', 'add', new.rpc_address)
                wait_for('it is one of them', lambda m=new: list(m.statuses().values()).count('alive') >= 3, 20)
            time.sleep(3)
            for old in (b, c):
                a.client('kapacitor-ctl', 'member', 'remove', old.member_id)
                wait_for('it is alone', lambda m=old: m.cluster()['state'] == 'uninitialized', 20)
                time.sleep(2)
            b, c, d = d, b, c  # who is in, who comes next
        took = time.monotonic() - began
        flow.stop()
        wanted = {f'e{i}' for i in range(1, flow.sent + 1)}
        try:
            wait_for('all events arrive', lambda: {e.event['id'] for e in sink.all()} >= wanted, 30)
        except Failed:
            self.fail(f'lost: {sorted(wanted - {e.event["id"] for e in sink.all()})} of {flow.sent}')
        wait_settled([a, b, c, d])
        twice = duplicates(sink.all())
        rate = flow.sent * (POINTS + 1) / took * 60
        for event in sink.all():
            if event.event['id'] in {e for e, _, _ in twice}:
                print(event.event['id'], event.member, f'{event.at - first:.3f}')
        print(f'\n{flow.sent} events, {rate:,.0f} points a minute to each member, {len(twice)} twice')
        self.assertEqual(twice, {})


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
