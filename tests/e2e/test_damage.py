#!/usr/bin/env python3
"""The files of one member are damaged in turn. The cluster is whole afterwards, and the loss is reported.

usage: test_damage.py DEBUG_BUILD      KAP_SOAK=1: each file in each of the four ways; else several files at a time, in one way
"""
import contextlib
import itertools
import pathlib
import re
import shutil
import sqlite3
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import ROOT, SOAK, Cluster, Sink, wait_delivered, wait_for, wait_one_view  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
SCRIPT = '''dbrp "d"."r"
var m = stream|from().measurement('m').groupBy('id')
m|alert().id('{{ index .Tags "id" }}').crit(lambda: "v" > 0).stateChangesOnly().topic('t')
m|window().periodCount(100).everyCount(100)|httpOut('window')
'''


def emptied(data):
    return b''


def cut(data):
    return data[:len(data) // 2 | 1]


def zeros_at_the_end(data):
    used = len(data.rstrip(b'\0'))
    return data[:used - min(used // 2, 256)].ljust(len(data), b'\0')


def sixteen_bytes(data):
    """In the middle of what the file contains: most of a small database is free space."""
    used = [i for i, byte in enumerate(data) if byte]
    at = max(0, min(used[len(used) // 2], len(data) - 16))
    return data[:at] + bytes(byte ^ 0xa5 for byte in data[at:at + 16]) + data[at + 16:]


WAYS = (emptied, cut, zeros_at_the_end, sixteen_bytes)
# Damage that cannot be told from a file in its normal state. docs/internals/server.md lists it.
UNNOTICED = {('catalog.db-wal', emptied), ('alert.db-wal', emptied), ('replay.db-wal', emptied), ('alert.db-redo0', emptied)}
UNNOTICED |= {('input/*.open', emptied), ('input/*.open', cut)}
# These hold no records: without them, ages are taken from the wall clock.
UNNOTICED |= set(itertools.product(('influxdb-queue/clock', 'mail/clock'), WAYS))


def rows_of(data):
    """All that SQLite reads in a database without a log, or None."""
    with contextlib.closing(sqlite3.connect(':memory:')) as db:
        try:
            db.deserialize(data[:18] + b'\1\1' + data[20:])
            return db.execute('PRAGMA integrity_check').fetchall(), list(db.iterdump())
        except (sqlite3.Error, UnicodeError):
            return None


def kind_of(name):
    """The files of a journal and of the input log are numbered."""
    return re.sub(r'\d+\.(journal|log|open)$', r'*.\1', name)


class Damage(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(BUILD).__enter__()
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.sink = Sink()
        self.addCleanup(self.sink.close)
        self.a, _, self.hurt = self.members = self.cluster.members
        self.data, self.numbers, self.alerts = self.hurt.folder / 'data', itertools.count(), set()
        files = self.cluster.folder / 'load/tasks'
        files.mkdir(parents=True)
        (files / 'loaded.tick').write_text(SCRIPT)
        addresses = ', '.join(f'"{m.rpc_address}"' for m in self.members)
        for member in self.members:
            member.config.write_text(member.config.read_text().replace(
                '[cluster]\n', f'[task]\nsnapshot-interval = "1s"\n[cluster]\njoin = [{addresses}]\n').replace(
                '[load]\n  enabled = false', f'[load]\n  enabled = true\n  dir = "{files.parent}"'))
        for member in reversed(self.members):  # the member that is damaged usually leads at first
            member.start()
        for member in self.members:
            wait_for('it is ready', lambda m=member: m.request('GET', '/ready')[0] == 200, 30)
        self.a.post('/alerts/topics/t/handlers', {'id': 'sink', 'kind': 'post', 'options': {'url': self.sink.url}})
        self.tasks = {'loaded'}
        self.is_whole()

    def work(self):
        """Something for each file: a definition, an alert, a posted alert and a recording."""
        n = next(self.numbers)
        self.tasks.add(f'task{n}')
        self.hurt.post('/tasks', {'id': f'task{n}', 'script': SCRIPT})
        posted = [{'labels': {'alertname': f'posted{n}', 'topic': 'posted'}, 'endsAt': '2200-01-01T00:00:00Z'}]
        self.assertEqual(self.hurt.request('POST', '/api/v2/alerts', posted)[0], 200)
        self.hurt.post('/recordings/stream', {'task': 'loaded', 'stop': '2000-01-01T00:00:00Z'})
        self.alert(f'alert{n:03}')

    def alert(self, name):
        line = f'm,id={name} v=1 {time.time_ns()}'
        for member in self.members:
            wait_for('the write is taken', lambda m=member: m.write(line, 'd', 'r') is None, 30)
        self.alerts.add(name)
        [sender] = wait_for('the alert is sent', lambda: [d.member for d in self.sink.all() if d.event['id'] == name], 30)
        if sender == self.hurt.hostname:  # a kill within a second would lose the record of the delivery
            wait_for('another member has the record', lambda: any(
                name.encode() in file.read_bytes() for file in self.a.folder.glob('data/history/copies/*.journal')), 30)

    def is_whole(self):
        self.cluster.wait_alive(seconds=40)
        for member in self.members:
            wait_for('it is ready', lambda m=member: m.request('GET', '/ready')[0] == 200, 30)
            wait_for('it has all tasks', lambda m=member: self.tasks == {
                t['id'] for t in m.get('/tasks?limit=1000&fields=script&script-format=raw')['tasks'] if t['script'] == SCRIPT})
            wait_for('it runs the task', lambda m=member: m.running() == {'loaded'}, 30)
            wait_for('it has the handler', lambda m=member: m.get('/alerts/topics/t/handlers/sink'))
            wait_for('it has all alerts', lambda m=member: not self.alerts or self.alerts == {
                e['id'] for e in m.get('/alerts/topics/t/events?min-level=CRITICAL')['events']}, 30)

    def records(self):
        """What the member has in its own journals: the API would also ask the others."""
        def stored(folder, pattern):
            return {m.decode() for file in (self.data / folder).glob('*.journal') for m in re.findall(pattern, file.read_bytes())}
        return stored('audit', rb'"id":"(task\d+)"') | {'loaded'}, stored('history', rb'alert\d{3}')

    def has_all_records(self):
        wait_for('the member has the audit and the history', lambda: self.records() == (self.tasks, self.alerts), 30)
        for path, key in (('/alerts/history?limit=1000', 'changes'), ('/alerts/deliveries?done=true&limit=1000', 'deliveries')):
            wait_for(f'{path} has each alert once', lambda p=path, k=key: sorted(self.alerts) == sorted(
                e['event' if k == 'deliveries' else 'id'] for e in self.hurt.get(p)[k] if e['topic'] == 't'), 30)

    def files(self):
        """One file of each kind that has contents, the latest."""
        found = {}
        for path in sorted(self.data.rglob('*')):
            name = str(path.relative_to(self.data))
            try:
                if path.is_file() and path.stat().st_size and not name.endswith(('.new', '.tmp', '.writing')):
                    found[kind_of(name)] = name
            except FileNotFoundError:
                pass
        return {kind: name for kind, name in found.items() if not name.startswith(('replay/', 'damaged/', 'catalog.db.'))}

    def crash_with(self, kinds):
        """Kills the member at a moment at which it has these files. Logs of databases are emptied within half a second."""
        def crashed():
            self.work()
            end = time.monotonic() + 12
            while time.monotonic() < end and not kinds <= self.files().keys():
                time.sleep(0.02)
            self.hurt.kill()
            if not kinds <= self.files().keys():
                self.hurt.start()
                self.is_whole()
            return self.hurt.process.poll() is not None
        wait_for(f'the member has {kinds}', crashed, 90)

    def damage(self, ways):
        """`ways`: for each kind of file. The member has ended."""
        files, log_from = self.files(), self.hurt.log.stat().st_size
        reported = []
        for kind, way in ways.items():
            path = self.data / files[kind]
            before = path.read_bytes()
            path.write_bytes(way(before))
            hits_free_space = kind.endswith('.db') and rows_of(way(before)) == rows_of(before)
            if (kind, way) not in UNNOTICED and not hits_free_space:
                reported.append(files[kind])
        self.hurt.start()
        self.is_whole()
        self.alert(f'alert{next(self.numbers):03}')
        self.has_all_records()
        self.assertEqual(sorted(d.event['id'] for d in self.sink.all()), sorted(self.alerts))   # each once
        status, log = self.a.client('kapacitor-ctl', 'status', check=False)[1], self.hurt.log.read_bytes()[log_from:].decode()
        for name in reported:
            self.assertIn(f'{name} was found damaged', status)
            copy = re.search(rf'lvl=error msg="a file is damaged".* file={re.escape(str(self.data / name))} .*copy=(\S+)', log)
            self.assertTrue(copy and pathlib.Path(copy[1]).exists(), log)
        shutil.rmtree(self.data / 'damaged', ignore_errors=True)
        self.assertNotIn('damaged', self.a.client('kapacitor-ctl', 'status', check=False)[1])

    def kinds(self):
        """The kinds of files that a crash leaves, and those that only a stop leaves."""
        self.crash_with({'checkpoints/loaded.checkpoint'})
        running = self.files().keys() | {'catalog.db-wal', 'alert.db-wal', 'replay.db-wal'}
        unfinished = self.data / 'task-positions.999.writing'
        unfinished.write_text('{')
        self.hurt.start()
        self.is_whole()
        self.hurt.stop()
        self.assertFalse(unfinished.exists())
        stopped = self.files().keys()
        page = (ROOT / 'docs/reference/data-dir.md').read_text()
        for kind in running | stopped:
            self.assertIn('`' + re.sub(r'(?<=/).*|(?<=\.db)-.*', '', kind), page)
        return running - stopped, stopped

    def make_hurt_member_lead(self):
        for member in self.members:
            if member is not self.hurt:
                wait_delivered(self.members)
                self.assertEqual(member.stop(), 0)
                member.start()
                wait_one_view(self.members)

    def test_files(self):
        crashed, stopped = self.kinds()
        if not SOAK:
            journals = {kind for kind in stopped if kind.endswith('.journal')}
            self.damage({kind: way for kinds in (stopped - journals - {'ids.copy', 'members', 'member.key'}, journals)
                         for kind, way in zip(sorted(kinds), itertools.cycle(WAYS[1:]))})
            self.crash_with({'catalog.db-wal'})
            self.damage({'catalog.db-wal': sixteen_bytes, 'alert.db-redo1': zeros_at_the_end, 'members': cut, 'ids.copy': cut})
            self.hurt.stop()
            self.damage({'member.key': emptied})
            return
        self.hurt.start()
        for kind, way in itertools.product(sorted(crashed | stopped), WAYS):
            print(kind, way.__name__, flush=True)
            self.is_whole()
            if kind in crashed or kind == 'recent-kills.checkpoint':  # Only the start after a kill writes that file.
                self.crash_with({kind})
            else:
                if kind.startswith('history/sent/'):  # Only the member that sends notifications writes their texts.
                    self.make_hurt_member_lead()
                self.work()
                wait_for('the file is written', lambda k=kind: k in self.files() or k.endswith('.checkpoint'))
                self.hurt.stop()
            self.damage({kind: way})


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], *sys.argv[3:], '-v'])
