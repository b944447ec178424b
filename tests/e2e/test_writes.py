#!/usr/bin/env python3
"""What tasks hand to influxDBOut() arrives in two real InfluxDB 1.6: while one database is refused, in a burst, when a database
is dropped, while one of them is down or hangs, and across restarts of Kapacitor.

usage: test_writes.py DEBUG_BUILD [RELEASE_BUILD]

Loopback only; everything lives below one temporary folder.
"""
import contextlib
import json
import pathlib
import re
import signal
import sys
import time
import unittest
import zlib

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import SOAK, Failed, wait_for  # noqa: E402
from influxdb import SharedServers  # noqa: E402

START = 1577836800  # 2020-01-01T00:00:00Z


def define(member, name, script):
    member.request('DELETE', f'/kapacitor/v1/tasks/{name}')
    member.post('/tasks', {'id': name, 'type': 'stream', 'status': 'enabled', 'script': script,
                           'dbrps': [{'db': 'in', 'rp': 'autogen'}]})


def copy(measurement, *outputs):
    """A task that copies a measurement; outputs are the properties of each influxDBOut()."""
    return '\n'.join([f"var data = stream|from().measurement('{measurement}')"] +
                     [f'data|influxDBOut().flushInterval(100ms){o}' for o in outputs])


def both(database='d', more=''):
    return [f".cluster('{name}').database('{database}').retentionPolicy('autogen'){more}" for name in ('one', 'two')]


def count(influx, measurement, db='d'):
    try:
        found = influx.query(f'SELECT count(v), sum(v) FROM "{measurement}"', db)
    except OSError:  # there is no such database yet
        return 0, 0
    return tuple(found[0]['values'][0][1:]) if found else (0, 0)


def feed(member, measurement, first, points, size=5000, text=''):
    """v is 0, 1, 2 .. ; the sum shows whether each is there once."""
    for at in range(first, first + points, size):
        member.write('\n'.join(f'{measurement} v={i}i{text} {START + i}' for i in range(at, min(at + size, first + points))),
                     'in', 'autogen', 's')


def arrives(influx, measurement, points, seconds=20, db='d'):
    want = points, sum(range(points))
    wait_for(f'{points} points of {measurement} in {influx.folder.name}', lambda: count(influx, measurement, db) == want, seconds)


def queues(member, *args):
    return json.loads(member.client('kapacitor-ctl', 'queue', *args, '-json')[1])['queues']


def waiting(member):
    return member.get('/influxdb/queues')['queues']


def stored(member, cluster, measurement):
    """The number of points in the files of a cluster's queues. The lines of each record are packed with gzip."""
    points = 0
    for file in member.folder.glob(f'data/influxdb-queue/{cluster}-*/*.seg'):
        with contextlib.suppress(FileNotFoundError):
            data = file.read_bytes()
            for record in re.finditer(b'\x1f\x8b\x08', data):
                with contextlib.suppress(zlib.error):
                    points += zlib.decompress(data[record.start():], 31).count(f'{measurement} v='.encode())
    return points


class Writes(SharedServers):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.one, cls.two = cls.start_influxdb('one'), cls.start_influxdb('two')
        cls.member = cls.start_member(sys.argv[-1], cls.one.make_section('one') + cls.two.make_section('two', is_default=False))

    def setUp(self):
        """InfluxDB may have the points of the previous test from a request that hung, while the queue still repeats them."""
        wait_for('the queues are empty', lambda: not any(q['points'] for q in waiting(self.member)))

    def test_a_missing_policy_delays_only_its_own_points(self):
        """A retention policy that is gone costs its own points alone, and these arrive when it is there."""
        one, two, member = self.one, self.two, self.member
        define(member, 'bad', copy('bad', ".cluster('one').database('d').retentionPolicy('one_week')"))
        define(member, 'good', copy('good', *both()))
        feed(member, 'bad', 0, 10)
        wait_for('the refusal is told with what helps', lambda: 'CREATE RETENTION POLICY \\"one_week\\"' in member.log.read_text())
        feed(member, 'good', 0, 10)
        arrives(one, 'good', 10, 10)  # the refused write is repeated after 15 s
        arrives(two, 'good', 10, 10)
        one.query('CREATE RETENTION POLICY one_week ON d DURATION INF REPLICATION 1')
        wait_for('what was refused is there', lambda: one.query('SELECT count(v) FROM d.one_week.bad'), 20)

    def test_a_dropped_database_is_created_again(self):
        one, two, member = self.one, self.two, self.member
        define(member, 'made', copy('made', *both('again', '.create()')))
        feed(member, 'made', 0, 10)
        arrives(one, 'made', 10, db='again')
        one.query('DROP DATABASE again')
        feed(member, 'made', 0, 20)
        arrives(one, 'made', 20, db='again')
        arrives(two, 'made', 20, db='again')

    def test_a_burst_arrives_whole(self):
        """As fast as it is taken."""
        one, two, member = self.one, self.two, self.member
        define(member, 'burst', copy('burst', *both()))
        text = ',s="' + 'x' * 1500 + '"'
        feed(member, 'burst', 0, 20000, 2000, text)
        arrives(one, 'burst', 20000, 60)
        arrives(two, 'burst', 20000, 60)

    def test_an_influxdb_that_hangs_delays_nothing_else(self):
        """Neither the other InfluxDB nor the end of the server waits for one that hangs."""
        one, two, member = self.one, self.two, self.member
        define(member, 'hung', copy('hung', *both()))
        one.process.send_signal(signal.SIGSTOP)
        try:
            feed(member, 'hung', 0, 5000)
            arrives(two, 'hung', 5000)  # the write that hangs times out after 30 s
            began = time.monotonic()
            member.process.send_signal(signal.SIGINT)  # one signal after the other is no order to hurry
            member.kill(signal.SIGTERM)
            took = time.monotonic() - began
            if took > (5 if SOAK else 19):  # a stop that waits cancels its requests after 20 s
                raise Failed(f'the server took {took:.1f} s to end while an InfluxDB hangs')
        finally:
            one.process.send_signal(signal.SIGCONT)
        member.start()
        arrives(one, 'hung', 5000)

    def test_an_outage_and_a_kill_lose_no_point(self):
        """What was written a second before the process was killed is not lost, whether its request was complete or not."""
        one, two, member = self.one, self.two, self.member
        define(member, 'kept', copy('kept', *both()))
        define(member, 'slow', copy('slow', *both()).replace('100ms', '1h'))
        one.stop()
        feed(member, 'kept', 0, 5000)
        feed(member, 'slow', 0, 10)
        arrives(two, 'kept', 5000)
        if SOAK:
            time.sleep(1)
        else:
            wait_for('the points are on disk', lambda: all(stored(member, cluster, measurement) >= points for cluster, measurement, points in (
                ('one', 'kept', 5000), ('one', 'slow', 10), ('two', 'slow', 10))))
        time.sleep(2)  # The points that arrived within 2 s of the last one are written again after a crash.
        feed(member, 'unread', 0, 1)
        member.get('/input/schema?db=in')  # waits for the log
        member.kill(signal.SIGKILL)
        member.start()
        feed(member, 'kept', 5000, 1000)
        wait_for('the queue that waits is shown', lambda: [q['points'] for q in waiting(member)
                                                           if (q['cluster'], q['database'], q['state']) == ('one', 'd', 'behind')] == [6010])
        told = member.client('kapacitor-ctl', 'queue', 'list')[1]
        if 'behind' not in told or 'connect' not in told:
            raise Failed(f'queue list:\n{told}')
        lines = member.client('kapacitor-ctl', 'queue', 'export', 'one', '-database', 'd')[1]
        self.assertEqual((lines.count('\nkept v='), lines.count('\nslow v='), '# CONTEXT-DATABASE: d' in lines), (6000, 10, True),
                         'they can be exported')
        one.start()
        member.client('kapacitor-ctl', 'queue', 'retry', 'one')
        arrives(one, 'kept', 6000)
        arrives(one, 'slow', 10)
        arrives(two, 'slow', 10)

    def test_queues_are_paused_resumed_and_dropped(self):
        """Held back, refused, given up: by the commands."""
        one, two, member = self.one, self.two, self.member
        define(member, 'operated', copy('operated', *both()))
        member.client('kapacitor-ctl', 'queue', 'pause', 'one')
        feed(member, 'operated', 0, 100)
        arrives(two, 'operated', 100)
        member.kill(signal.SIGTERM)
        member.start()
        self.assertEqual({q['state'] for q in queues(member, 'show', 'one')}, {'paused'}, 'a pause outlasts a restart')
        self.assertEqual(count(one, 'operated'), (0, 0), 'nothing was sent')
        member.client('kapacitor-ctl', 'queue', 'resume', 'one')
        arrives(one, 'operated', 100)
        member.client('kapacitor-ctl', 'queue', 'pause', 'one')
        feed(member, 'operated', 100, 100)
        arrives(two, 'operated', 200)
        wait_for('the other node has flushed too', lambda: sum(q['points'] for q in waiting(member) if q['cluster'] == 'one') >= 100)
        member.client('kapacitor-ctl', 'queue', 'drop', 'one')
        member.client('kapacitor-ctl', 'queue', 'resume', 'one')
        feed(member, 'operated', 200, 1)
        wait_for('what comes after', lambda: count(one, 'operated')[0] == 101)
        code, said = member.client('kapacitor-ctl', 'queue', 'retry', 'nobody', check=False)
        self.assertEqual((code != 0, 'no such InfluxDB config nobody' in said), (True, True), 'an unknown name')


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
