#!/usr/bin/env python3
"""Recordings and replays by the client, against a real server and InfluxDB 1.6: record stream, batch and query, replay,
replay-live, their options; files that the reference could have written, and ours as it would read them.

usage: test_recordings.py DEBUG_BUILD [RELEASE_BUILD]

Loopback only; everything lives below one temporary folder.
"""
import gzip
import io
import json
import pathlib
import sys
import threading
import time
import unittest
import zipfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Failed, wait_for  # noqa: E402
from influxdb import InfluxDBMock, SharedServers  # noqa: E402

START = 1577836800  # 2020-01-01T00:00:00Z
FROM, TO = '2020-01-01T00:00:00Z', '2020-01-01T00:10:00Z'

STREAM = '''stream
    |from()
        .measurement('m')
        .groupBy('host')
    |window()
        .period(10s)
        .every(10s)
        .align()
    |sum('v')
    |influxDBOut()
        .database('out')
        .measurement('stream')
        .create()
'''
BATCH = '''batch
    |query('SELECT v FROM d.autogen.m')
        .period(5m)
        .every(5m)
        .groupBy('host')
    |sum('v')
    |influxDBOut()
        .database('out')
        .measurement('batch')
        .create()
'''


class Recordings(SharedServers):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.influx = cls.start_influxdb(databases=['d', 'out'])
        cls.influx.write([f'm,host={h} v={i} {START + i}' for i in range(600) for h in 'ab'])
        cls.member = cls.start_member(sys.argv[1], f'[[influxdb]]\n  urls = ["{cls.influx.url}"]\n  disable-subscriptions = true\n')
        for name, kind, script in (('stream', 'stream', STREAM), ('batch', 'batch', BATCH),
                                   ('quiet', 'stream', STREAM[:STREAM.index('    |influxDBOut')])):
            cls.member.post('/tasks', {'id': name, 'type': kind, 'script': script, 'dbrps': [{'db': 'd', 'rp': 'autogen'}]})

    @classmethod
    def tearDownClass(cls):
        cls.stop_member()

    @classmethod
    def stop_member(cls):
        """With sanitizers, the exit code also tells whether a replay has leaked memory."""
        if code := cls.member.stop():
            raise Failed(f'the server has ended with {code}:\n{cls.member.tail(60)}')

    def client(self, *args, check=True):
        code, text = self.member.client('kapacitor', *args, check=check)
        return text.strip() if check else (code, text.strip())

    def written(self, measurement, what='written'):
        """[[time, host, sum], ..] that the task has written since the last look."""
        def look():
            series = self.influx.query(f'SELECT host, sum FROM {measurement}', 'out')
            return series and sorted(series[0]['values'])
        wait_for(what, look)
        wait_for('the queues are empty', lambda: not any(q['points'] for q in self.member.get('/influxdb/queues')['queues']))
        found = look()
        self.influx.query(f'DROP SERIES FROM {measurement}', 'out')
        return found

    def file(self, name):
        return self.member.folder / 'data/replay' / name

    def test_streams_are_recorded_and_replayed(self):
        """Data are recorded unchanged. Each replay gives the same result, with original or with new times."""
        stopped = threading.Event()

        def feed():
            at = START
            while not stopped.wait(0.02):
                # One write fills a window, and the recording outlasts a delay of this thread.
                self.member.write(''.join(f'm,host=a v=1 {s}\nother,host=a v=1 {s}\n' for s in range(at, at + 20)), 'd', 'autogen', 's')
                at += 20
        feeder = threading.Thread(target=feed)
        feeder.start()
        try:
            self.assertEqual(self.client('record', 'stream', '-task', 'stream', '-duration', '4s', '-recording-id', 's1'), 's1',
                             'record stream')
        finally:
            stopped.set()
            feeder.join()
        lines = gzip.open(self.file('s1.srpl')).read().decode().splitlines()
        if len(lines) < 30 or lines[:2] != ['d', 'autogen'] or not lines[2].startswith('m,host=a v=1 15778'):
            raise Failed(f'{len(lines)} lines: {lines[:6]}')
        self.assertEqual({line[:5] for line in lines[2::3]}, {'m,hos'}, 'three lines a point, of the task\'s measurement')

        self.assertEqual(self.client('replay', '-task', 'stream', '-recording', 's1', '-rec-time', '-replay-id', 'p1'), 'p1',
                         'replay')
        first = self.written('stream')
        self.client('replay', '-task', 'stream', '-recording', 's1', '-rec-time')
        self.assertEqual(self.written('stream'), first, 'the same recording gives the same')
        if not all(row[0].startswith('2020-01-01') for row in first):
            raise Failed(f'-rec-time: {first}')
        before = time.strftime('%FT%TZ', time.gmtime())
        self.client('replay', '-task', 'stream', '-recording', 's1')
        begins = self.written('stream')[0][0]  # the end of the first window; the last one may be hours later
        after = time.strftime('%FT%TZ', time.gmtime(time.time() + 10))
        self.assertTrue(before <= begins <= after, f'without -rec-time it begins now, not at {begins}')

    def test_only_the_real_clock_waits(self):
        """A recording of three seconds takes three with the real clock. -no-wait and the fast clock do not wait for one of an hour."""
        points = ''.join(f'd\nautogen\nm,host=a v={i} {(START + i) * 10**9}\n' for i in range(4))
        self.file('slow.srpl').write_bytes(points.encode())  # plain is read too
        self.file('hour.srpl').write_text(f'{points}d\nautogen\nm,host=a v=4 {(START + 3600) * 10**9}\n')
        self.stop_member()
        self.member.start()
        self.assertIn('slow', self.client('list', 'recordings'), 'a file in the folder is a recording')
        self.client('replay', '-task', 'quiet', '-recording', 'hour', '-real-clock', '-replay-id', 'long', '-no-wait')
        status, _ = self.member.request('GET', '/kapacitor/v1/replays/long')
        self.assertEqual(status, 202, 'it runs')
        shown = self.client('show', '-replay', 'long', 'quiet')
        if 'Executing:' not in shown or 'true' not in shown:
            raise Failed(f'show -replay: {shown}')
        self.client('delete', 'replays', 'long')
        began = time.monotonic()
        self.client('replay', '-task', 'quiet', '-recording', 'slow', '-real-clock', '-replay-id', 'real', '-no-wait')
        wait_for('it ends', lambda: self.member.request('GET', '/kapacitor/v1/replays/real')[0] == 200, 20)
        if time.monotonic() - began < 2.9:
            raise Failed(f'the real clock took {time.monotonic() - began:.1f} s')
        self.client('replay', '-task', 'quiet', '-recording', 'hour', '-rec-time')  # a client that waits is ended after a minute
        self.client('delete', 'replays', 'real')
        self.assertEqual(self.member.request('GET', '/kapacitor/v1/replays/real')[0], 404, 'a deleted replay is gone')

    def test_http_out_has_the_values_of_a_running_replay(self):
        """The endpoint of a disabled task has the values of a running replay."""
        self.file('pause.srpl').write_text(''.join(f'd\nautogen\nm,host=a v={v} {at * 10**9}\n' for v, at in ((7, START), (8, START + 3600))))
        self.stop_member()
        self.member.start()
        self.member.post('/tasks', {'id': 'shown', 'script': 'dbrp "d"."autogen"\nstream|from()|httpOut(\'last\')'})
        self.client('replay', '-task', 'shown', '-recording', 'pause', '-real-clock', '-replay-id', 'shown', '-no-wait')

        def value():
            status, text = self.member.request('GET', '/kapacitor/v1/tasks/shown/last')
            return [s['values'][0][1] for s in json.loads(text)['series'] or []] if status == 200 else status
        wait_for('the value of the replay', lambda: value() == [7])
        self.client('delete', 'replays', 'shown')
        wait_for('it goes with the replay', lambda: value() == 404)

    def test_batches_are_recorded_and_replayed(self):
        want = [['2020-01-01T00:05:00Z', 'a', sum(range(300))], ['2020-01-01T00:05:00Z', 'b', sum(range(300))],
                ['2020-01-01T00:10:00Z', 'a', sum(range(300, 600))], ['2020-01-01T00:10:00Z', 'b', sum(range(300, 600))]]
        self.assertEqual(self.client('record', 'batch', '-task', 'batch', '-start', FROM, '-stop', TO, '-recording-id', 'b1'), 'b1',
                         'record batch')
        self.client('replay', '-task', 'batch', '-recording', 'b1', '-rec-time')
        self.assertEqual(self.written('batch'), want, 'replay of batches')
        with zipfile.ZipFile(self.file('b1.brpl')) as archive:
            self.assertEqual(archive.namelist(), ['0'], 'a member for each query')
            first = json.loads(archive.read('0').decode().splitlines()[0])
        self.assertEqual(sorted(first), ['group', 'name', 'points', 'tags', 'tmax'],
                         'the reference\'s members; false ones are left out')
        self.client('replay-live', 'batch', '-task', 'batch', '-start', FROM, '-stop', TO, '-rec-time')
        self.assertEqual(self.written('batch'), want, 'replay-live batch')
        self.client('record', 'batch', '-task', 'batch', '-past', '10m', '-stop', TO, '-recording-id', 'past')
        self.client('replay', '-task', 'batch', '-recording', 'past', '-rec-time')
        self.assertEqual(self.written('batch')[-4:], want, '-past')

    def test_each_query_is_replayed_to_its_own_node(self):
        """The reference has the last query's batches first. What a replay writes is there when it is over."""
        query = '''batch
    |query('SELECT {0}(v) FROM d.autogen.m')
        .period(5m)
        .every(5m)
    |influxDBOut()
        .database('out')
        .measurement('{0}')
'''
        self.member.post('/tasks', {'id': 'two', 'script': query.format('min') + query.format('max'), 'dbrps': [{'db': 'd', 'rp': 'autogen'}]})
        self.client('record', 'batch', '-task', 'two', '-start', FROM, '-stop', TO, '-recording-id', 'two')
        with zipfile.ZipFile(self.file('two.brpl')) as archive:
            members = [json.loads(archive.read(name).decode().splitlines()[0])['points'][0]['fields'] for name in ('0', '1')]
        self.assertEqual(members, [{'max': 299}, {'min': 0}], 'members of two queries')
        self.client('replay', '-task', 'two', '-recording', 'two', '-rec-time')
        code, text = self.client('replay-live', 'query', '-task', 'two', '-query', 'SELECT v FROM d.autogen.m', check=False)
        self.assertEqual((code != 0, 'unexpected number of batch collectors. exp 1 got 2' in text), (True, True),
                         'one query for two nodes')
        found = [self.influx.query(f'SELECT {f} FROM {f}', 'out')[0]['values'] for f in ('min', 'max')]
        self.assertEqual(found,
                         [[['2020-01-01T00:00:00Z', 0], ['2020-01-01T00:05:00Z', 300]],
                             [['2020-01-01T00:04:59Z', 299], ['2020-01-01T00:09:59Z', 599]]], 'each goes to its own node')

    def test_queries_are_recorded_and_replayed(self):
        query = 'SELECT v FROM d.autogen.m WHERE time >= \'2020-01-01T00:00:00Z\' AND time < \'2020-01-01T00:00:30Z\' GROUP BY host'
        want = [[f'2020-01-01T00:00:{s}0Z', h, sum(range(10 * s - 10, 10 * s))] for s in (1, 2) for h in 'ab']
        self.client('record', 'query', '-query', query, '-type', 'stream', '-cluster', 'default', '-recording-id', 'q1')
        self.client('replay', '-task', 'stream', '-recording', 'q1', '-rec-time')
        self.assertEqual(self.written('stream'), want, 'record query')
        first, then = (query.replace('00:00:30Z', '00:00:10Z'), query.replace("'2020-01-01T00:00:00Z'", "'2020-01-01T00:00:10Z'"))
        self.client('record', 'query', '-query', f'{first}; {then};', '-type', 'stream', '-recording-id', 'q2')
        self.client('replay', '-recording', 'q2', '-task', 'stream', '-rec-time')
        self.assertEqual(self.written('stream'), want, 'record query with two statements')
        self.client('replay-live', 'query', '-task', 'stream', '-query', query, '-cluster', 'default', '-rec-time')
        self.assertEqual(self.written('stream'), want, 'replay-live query')
        code, text = self.client('replay-live', 'query', '-task', 'stream', '-query', query, '-cluster', 'nope', check=False)
        self.assertEqual((code != 0, 'no such InfluxDB config nope' in text), (True, True), 'an unknown cluster')

    def test_integers_stay_integers(self):
        """Integers stay integers in the recording of a query, whichever InfluxDB answers."""
        query = 'SELECT * FROM "typed"."autogen"."m" GROUP BY host'
        want = ['m,host=a f=5,i=9007199254740993i 1577836800000000000', 'm,host=b f=0.5,i=2i 1577836801000000000']

        def recorded(name, *more):
            self.client('record', 'query', '-query', query, '-type', 'stream', '-recording-id', name, *more)
            return gzip.open(self.file(f'{name}.srpl')).read().decode().splitlines()[2::3]
        self.influx.query('CREATE DATABASE typed')
        self.influx.write([f'm,host=a f=5,i=9007199254740993i {START}', f'm,host=b f=0.5,i=2i {START + 1}'], 'typed')
        self.assertEqual(recorded('typed1'), want, 'types of InfluxDB 1')
        for version in InfluxDBMock.RELEASES:
            mock = InfluxDBMock(version, buckets=['typed'])
            mock.buckets['typed'] = [('m', {'host': 'a'}, {'f': 5.0, 'i': 9007199254740993}, START * 10**9),
                                     ('m', {'host': 'b'}, {'f': .5, 'i': 2}, (START + 1) * 10**9)]
            self.member.post('/config/influxdb', {'add': {'name': 'mock', 'enabled': True, 'urls': [mock.url], 'disable-subscriptions': True}})
            self.assertEqual(recorded('typed' + version, '-cluster', 'mock'), want, f'types of InfluxDB {version}')
            self.member.post('/config/influxdb', {'remove': ['mock']})
            mock.stop()

    def test_files_of_the_reference_are_replayed(self):
        """Files as the reference writes them."""
        text = 'd\nautogen\n' + 'm,host=a v=1 1577836800000000000\n' + 'd\nautogen\nm,host=a v=2 1577836805000000000\n' + \
               'd\nautogen\nm,host=a v=5 1577836811000000000\n'
        with gzip.open(self.file('theirs.srpl'), 'wb') as f:
            f.write(text.encode())
        whole = io.BytesIO()
        with zipfile.ZipFile(whole, 'w', zipfile.ZIP_DEFLATED) as archive:
            archive.writestr('0', '{"name":"m","tmax":"2020-01-01T00:05:00Z","group":"host=a","byname":false,"tags":{"host":"a"},'
                                  '"points":[{"fields":{"v":40},"tags":{"host":"a"},"time":"2020-01-01T00:00:01Z"},'
                                  '{"fields":{"v":2},"tags":{"host":"a"},"time":"2020-01-01T00:00:02Z"}]}\n')
        self.file('theirs-too.brpl').write_bytes(whole.getvalue())
        damaged = text.replace('v=2', 'v=')
        self.file('damaged.srpl').write_bytes(gzip.compress(damaged.encode()))
        self.stop_member()
        self.member.start()
        self.client('replay', '-task', 'stream', '-recording', 'theirs', '-rec-time')
        self.assertEqual(self.written('stream'), [['2020-01-01T00:00:10Z', 'a', 3]], 'their streams')
        self.client('replay', '-task', 'batch', '-recording', 'theirs-too', '-rec-time')
        self.assertEqual([row[1:] for row in self.written('batch')], [['a', 42]], 'their batches')
        code, text = self.client('replay', '-task', 'stream', '-recording', 'damaged', '-rec-time', check=False)
        self.assertEqual((code != 0, 'record 2' in text), (True, True), 'a damaged record is named')
        self.assertTrue(self.client('replay', '-task', 'stream', '-recording', 'none', check=False)[0] != 0,
                        'a recording that is not there')
        self.client('delete', 'recordings', 'theirs*')
        self.assertEqual([self.file(n).exists() for n in ('theirs.srpl', 'theirs-too.brpl', 'damaged.srpl')], [False, False, True],
                         'deleted recordings')


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
