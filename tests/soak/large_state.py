#!/usr/bin/env python3
"""Members that come and go where 200,000 event IDs have a state: how long until one that was started anew has them all, how late new
alerts are meanwhile, and what it costs the others.

usage: large_state.py BUILD
environment: IDS (200000)
"""
import collections
import os
import pathlib
import shutil
import statistics
import sys
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / 'e2e'))
from cluster import Cluster, Sink, free_ports, wait_for  # noqa: E402

IDS = int(os.environ.get('IDS', '200000'))
BATCH, EVERY_S = 2000, 0.02
LATE_MS, LATE_KILLED_MS, MORE_MB = 1000, 2000, 150  # what docs/concepts/cluster.md promises; what the others may take for a while
SCRIPT = '''stream
    |from().measurement('%s').groupBy('id')
    |alert().id('{{ index .Tags "id" }}').message('{{ .ID }} is {{ .Level }}').details('').crit(lambda: "v" > 0).stateChangesOnly()
        %s
'''


class Probe:
    """Changes the state of one host after the other, and measures when the endpoint is notified."""

    def __init__(self, members, sink):
        self.members, self.sink, self.sent, self.going, self.number = members, sink, {}, True, 0
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def run(self):
        while self.going:
            self.number += 1
            name = f'p{self.number}'
            self.sent[name] = time.time()
            self.write(f'probe,id={name} v=1 {time.time_ns()}')
            time.sleep(EVERY_S)

    def write(self, line):
        while self.going:
            for member in self.members:
                try:
                    member.write(line, 'd', 'r')
                    return
                except Exception:  # noqa: BLE001 - it is down or refuses: the next one
                    continue

    def late(self, since):
        """Milliseconds from each write since then to its arrival, and how many arrived twice."""
        arrived = collections.defaultdict(list)
        for delivery in list(self.sink.deliveries):
            arrived[delivery.event['id']].append(delivery.at)
        names = [name for name, at in list(self.sent.items()) if since <= at < time.time() - 3]
        missing = [name for name in names if name not in arrived]
        return ([1000 * (arrived[name][0] - self.sent[name]) for name in names if name in arrived], missing,
                sum(len(arrived[name]) > 1 for name in names))


def memory_mb(member, what):
    text = pathlib.Path(f'/proc/{member.process.pid}/status').read_text()
    return next(int(line.split()[1]) for line in text.splitlines() if line.startswith(what)) / 1024


def forget_peak(member):
    pathlib.Path(f'/proc/{member.process.pid}/clear_refs').write_text('5')


def known(member):
    return member.stats('kapacitor_alerts')['event_ids']


def is_current(member, members):
    owners = [o['id'] for o in member.get('/cluster/topics?topic=bulk')['topics'][0]['owners']]
    tasks = member.get('/tasks?fields=executing')['tasks']
    return all(m.member_id in owners for m in members) and known(member) >= IDS and all(t['executing'] for t in tasks)


def takes(member, lines):
    try:
        member.write(lines, 'd', 'r')
    except OSError:  # no answer in time, on a machine with much else to do: points count once
        return False
    return True


def change_all(members, value):
    """Each host changes its state."""
    for first in range(0, IDS, BATCH):
        now = time.time_ns()
        lines = '\n'.join(f'bulk,id=host-{i:06} v={value} {now}' for i in range(first, min(first + BATCH, IDS)))
        wait_for('points are taken', lambda text=lines: takes(members[0], text), 60)


def measure(what, stay, probe, change, late_ms=LATE_MS, more_mb=MORE_MB):
    """Prints what `change` costs the members that stay; True: no alert was lost or late, and it did not take much memory."""
    for member in stay:
        forget_peak(member)
    before = [memory_mb(m, 'VmRSS') for m in stay]
    time.sleep(1)
    began = time.time()
    took = change()
    time.sleep(5)
    late, missing, twice = probe.late(began)
    late.sort()
    more = max(memory_mb(m, 'VmHWM') - was for m, was in zip(stay, before))
    print(f'{what}: current after {took:.1f} s; {len(late)} alerts meanwhile, p50 {statistics.median(late):.1f}, '
          f'p99 {late[int(len(late) * 0.99)]:.1f}, latest {late[-1]:.0f} ms; {len(missing)} lost, {twice} twice; '
          f'the others took {more:.0f} MB more', flush=True)
    return not missing and late[-1] <= late_ms and more <= more_mb


def leader_dies(cluster, probe):
    """While one endpoint is down and all hosts have changed: the next leader has as many events to deliver, and new ones."""
    (port,) = free_ports(1)
    a = cluster.members[0]
    a.post('/alerts/topics/bulk/handlers', {'id': 'h', 'kind': 'tcp', 'options': {'address': f'127.0.0.1:{port}'}})
    for member in cluster.members:
        wait_for('the handler is there', lambda m=member: m.get('/alerts/topics/bulk/handlers')['handlers'])
    change_all(cluster.members, 0)
    for member in cluster.members:
        wait_for('all events wait', lambda m=member: m.stats('kapacitor_alerts')['pending'] >= IDS, 120)
    leader = next(m for m in cluster.members if m.stats('kapacitor_alerts')['leads'])
    stay = [m for m in cluster.members if m is not leader]
    probe.members = stay

    def kill():
        leader.kill()
        began = time.time()
        wait_for('another one leads', lambda: any(m.stats('kapacitor_alerts')['leads'] for m in stay))
        return time.time() - began

    return measure(f'the leader dies with {IDS} events to deliver', stay, probe, kill, LATE_KILLED_MS, 3 * MORE_MB)


def main():
    sink = Sink()
    with Cluster(sys.argv[1]) as cluster:
        cluster.start().join()
        a, b, c = cluster.members
        a.client('kapacitor-ctl', 'forwarding', 'on', 'd')
        for name, end in (('bulk', ".topic('bulk')"), ('probe', f".post('{sink.url}')")):
            a.post('/tasks', {'id': name, 'dbrps': [{'db': 'd', 'rp': 'r'}], 'status': 'enabled', 'script': SCRIPT % (name, end)})
        for member in cluster.members:
            wait_for('the tasks run', lambda m=member: all(t['executing'] for t in m.get('/tasks?fields=executing')['tasks']))
            wait_for('writes are forwarded', lambda m=member: 'd' in m.client('kapacitor-ctl', 'forwarding', 'list')[1])
        began = time.time()
        change_all(cluster.members, 1)
        for member in cluster.members:
            wait_for('all event IDs are known', lambda m=member: known(m) >= IDS, 120)
        print(f'{IDS} event IDs after {time.time() - began:.1f} s, {memory_mb(a, "VmRSS"):.0f} MB', flush=True)
        time.sleep(5)
        probe = Probe([a, b], sink)

        def wait_current(member):
            began = time.time()
            wait_for(f'{member.hostname} is current', lambda: is_current(member, cluster.members), 180, 0.1)
            return time.time() - began

        def restart():
            c.start(wait=False)
            wait_for('it answers', c.answers, 60)
            return wait_current(c)

        def replace():
            a.client('kapacitor-ctl', 'member', 'add', c.rpc_address)
            return wait_current(c)

        time.sleep(3)
        right = measure('nothing happens', [a, b, c], probe, lambda: time.sleep(5) or 0)
        c.kill()
        time.sleep(8)
        right &= measure('killed, and back with its data', [a, b], probe, restart)
        gone = c.member_id
        c.stop()
        shutil.rmtree(c.folder / 'data')
        a.client('kapacitor-ctl', 'member', 'remove', gone)
        c.start()
        time.sleep(3)
        right &= measure('back without its data', [a, b], probe, replace)
        right &= leader_dies(cluster, probe)
        probe.going = False
    return 0 if right else 1


if __name__ == '__main__':
    sys.exit(main())
