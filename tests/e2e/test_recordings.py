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
import shutil
import sys
import tempfile
import threading
import time
import zipfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Failed, Member, wait_for  # noqa: E402
from influxdb import InfluxDB, InfluxDBMock  # noqa: E402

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


def expect(what, got, want):
    if got != want:
        raise Failed(f'{what}:\n  got  {got}\n  want {want}')
    print(f'ok: {what}', flush=True)


class Test:
    def __init__(self, influx, member):
        self.influx, self.member = influx, member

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


def streams(t):
    """Data are recorded unchanged. Each replay gives the same result, with original or with new times."""
    stopped = threading.Event()

    def feed():
        at = START
        while not stopped.wait(0.02):
            # One write fills a window, and the recording outlasts a delay of this thread.
            t.member.write(''.join(f'm,host=a v=1 {s}\nother,host=a v=1 {s}\n' for s in range(at, at + 20)), 'd', 'autogen', 's')
            at += 20
    feeder = threading.Thread(target=feed)
    feeder.start()
    try:
        expect('record stream', t.client('record', 'stream', '-task', 'stream', '-duration', '4s', '-recording-id', 's1'), 's1')
    finally:
        stopped.set()
        feeder.join()
    lines = gzip.open(t.file('s1.srpl')).read().decode().splitlines()
    if len(lines) < 30 or lines[:2] != ['d', 'autogen'] or not lines[2].startswith('m,host=a v=1 15778'):
        raise Failed(f'{len(lines)} lines: {lines[:6]}')
    expect('three lines a point, of the task\'s measurement', {line[:5] for line in lines[2::3]}, {'m,hos'})

    expect('replay', t.client('replay', '-task', 'stream', '-recording', 's1', '-rec-time', '-replay-id', 'p1'), 'p1')
    first = t.written('stream')
    t.client('replay', '-task', 'stream', '-recording', 's1', '-rec-time')
    expect('the same recording gives the same', t.written('stream'), first)
    if not all(row[0].startswith('2020-01-01') for row in first):
        raise Failed(f'-rec-time: {first}')
    t.client('replay', '-task', 'stream', '-recording', 's1')
    now = time.strftime('%Y-', time.gmtime())
    expect('without -rec-time it happens now', {row[0][:5] for row in t.written('stream')}, {now})


def clocks(t):
    """A recording of three seconds takes three with the real clock. -no-wait and the fast clock do not wait for one of an hour."""
    points = ''.join(f'd\nautogen\nm,host=a v={i} {(START + i) * 10**9}\n' for i in range(4))
    t.file('slow.srpl').write_bytes(points.encode())  # plain is read too
    t.file('hour.srpl').write_text(f'{points}d\nautogen\nm,host=a v=4 {(START + 3600) * 10**9}\n')
    t.member.stop()
    t.member.start()
    expect('a file in the folder is a recording', 'slow' in t.client('list', 'recordings'), True)
    t.client('replay', '-task', 'quiet', '-recording', 'hour', '-real-clock', '-replay-id', 'long', '-no-wait')
    status, _ = t.member.request('GET', '/kapacitor/v1/replays/long')
    expect('it runs', status, 202)
    shown = t.client('show', '-replay', 'long', 'quiet')
    if 'Executing:' not in shown or 'true' not in shown:
        raise Failed(f'show -replay: {shown}')
    print('ok: the task in its replay is shown', flush=True)
    t.client('delete', 'replays', 'long')
    began = time.monotonic()
    t.client('replay', '-task', 'quiet', '-recording', 'slow', '-real-clock', '-replay-id', 'real', '-no-wait')
    wait_for('it ends', lambda: t.member.request('GET', '/kapacitor/v1/replays/real')[0] == 200, 20)
    if time.monotonic() - began < 2.9:
        raise Failed(f'the real clock took {time.monotonic() - began:.1f} s')
    print('ok: -real-clock takes as long as the data did', flush=True)
    t.client('replay', '-task', 'quiet', '-recording', 'hour', '-rec-time')  # a client that waits is ended after a minute
    t.client('delete', 'replays', 'real')
    expect('a deleted replay is gone', t.member.request('GET', '/kapacitor/v1/replays/real')[0], 404)


def replayed_output(t):
    """The endpoint of a disabled task has the values of a running replay."""
    t.file('pause.srpl').write_text(''.join(f'd\nautogen\nm,host=a v={v} {at * 10**9}\n' for v, at in ((7, START), (8, START + 3600))))
    t.member.stop()
    t.member.start()
    t.member.post('/tasks', {'id': 'shown', 'script': 'dbrp "d"."autogen"\nstream|from()|httpOut(\'last\')'})
    t.client('replay', '-task', 'shown', '-recording', 'pause', '-real-clock', '-replay-id', 'shown', '-no-wait')

    def value():
        status, text = t.member.request('GET', '/kapacitor/v1/tasks/shown/last')
        return [s['values'][0][1] for s in json.loads(text)['series'] or []] if status == 200 else status
    wait_for('the value of the replay', lambda: value() == [7])
    t.client('delete', 'replays', 'shown')
    wait_for('it goes with the replay', lambda: value() == 404)
    print('ok: httpOut of a running replay', flush=True)


def batches(t):
    t.influx.write([f'm,host={h} v={i} {START + i}' for i in range(600) for h in 'ab'])
    want = [['2020-01-01T00:05:00Z', 'a', sum(range(300))], ['2020-01-01T00:05:00Z', 'b', sum(range(300))],
            ['2020-01-01T00:10:00Z', 'a', sum(range(300, 600))], ['2020-01-01T00:10:00Z', 'b', sum(range(300, 600))]]
    expect('record batch', t.client('record', 'batch', '-task', 'batch', '-start', FROM, '-stop', TO, '-recording-id', 'b1'), 'b1')
    t.client('replay', '-task', 'batch', '-recording', 'b1', '-rec-time')
    expect('replay of batches', t.written('batch'), want)
    with zipfile.ZipFile(t.file('b1.brpl')) as archive:
        expect('a member for each query', archive.namelist(), ['0'])
        first = json.loads(archive.read('0').decode().splitlines()[0])
    expect('the reference\'s members; false ones are left out', sorted(first), ['group', 'name', 'points', 'tags', 'tmax'])
    t.client('replay-live', 'batch', '-task', 'batch', '-start', FROM, '-stop', TO, '-rec-time')
    expect('replay-live batch', t.written('batch'), want)
    t.client('record', 'batch', '-task', 'batch', '-past', '10m', '-stop', TO, '-recording-id', 'past')
    t.client('replay', '-task', 'batch', '-recording', 'past', '-rec-time')
    expect('-past', t.written('batch')[-4:], want)


def several_queries(t):
    """The reference has the last query's batches first. What a replay writes is there when it is over."""
    query = '''batch
    |query('SELECT {0}(v) FROM d.autogen.m')
        .period(5m)
        .every(5m)
    |influxDBOut()
        .database('out')
        .measurement('{0}')
'''
    t.member.post('/tasks', {'id': 'two', 'script': query.format('min') + query.format('max'), 'dbrps': [{'db': 'd', 'rp': 'autogen'}]})
    t.client('record', 'batch', '-task', 'two', '-start', FROM, '-stop', TO, '-recording-id', 'two')
    with zipfile.ZipFile(t.file('two.brpl')) as archive:
        members = [json.loads(archive.read(name).decode().splitlines()[0])['points'][0]['fields'] for name in ('0', '1')]
    expect('members of two queries', members, [{'max': 299}, {'min': 0}])
    t.client('replay', '-task', 'two', '-recording', 'two', '-rec-time')
    code, text = t.client('replay-live', 'query', '-task', 'two', '-query', 'SELECT v FROM d.autogen.m', check=False)
    expect('one query for two nodes', (code != 0, 'unexpected number of batch collectors. exp 1 got 2' in text), (True, True))
    found = [t.influx.query(f'SELECT {f} FROM {f}', 'out')[0]['values'] for f in ('min', 'max')]
    expect('each goes to its own node', found, [[['2020-01-01T00:00:00Z', 0], ['2020-01-01T00:05:00Z', 300]],
                                                [['2020-01-01T00:04:59Z', 299], ['2020-01-01T00:09:59Z', 599]]])


def queries(t):
    query = 'SELECT v FROM d.autogen.m WHERE time >= \'2020-01-01T00:00:00Z\' AND time < \'2020-01-01T00:00:30Z\' GROUP BY host'
    want = [[f'2020-01-01T00:00:{s}0Z', h, sum(range(10 * s - 10, 10 * s))] for s in (1, 2) for h in 'ab']
    t.client('record', 'query', '-query', query, '-type', 'stream', '-cluster', 'default', '-recording-id', 'q1')
    t.client('replay', '-task', 'stream', '-recording', 'q1', '-rec-time')
    expect('record query', t.written('stream'), want)
    first, then = (query.replace('00:00:30Z', '00:00:10Z'), query.replace("'2020-01-01T00:00:00Z'", "'2020-01-01T00:00:10Z'"))
    t.client('record', 'query', '-query', f'{first}; {then};', '-type', 'stream', '-recording-id', 'q2')
    t.client('replay', '-recording', 'q2', '-task', 'stream', '-rec-time')
    expect('record query with two statements', t.written('stream'), want)
    t.client('replay-live', 'query', '-task', 'stream', '-query', query, '-cluster', 'default', '-rec-time')
    expect('replay-live query', t.written('stream'), want)
    code, text = t.client('replay-live', 'query', '-task', 'stream', '-query', query, '-cluster', 'nope', check=False)
    expect('an unknown cluster', (code != 0, 'no such InfluxDB config nope' in text), (True, True))


def types(t):
    """Integers stay integers in the recording of a query, whichever InfluxDB answers."""
    query = 'SELECT * FROM "typed"."autogen"."m" GROUP BY host'
    want = ['m,host=a f=5,i=9007199254740993i 1577836800000000000', 'm,host=b f=0.5,i=2i 1577836801000000000']

    def recorded(name, *more):
        t.client('record', 'query', '-query', query, '-type', 'stream', '-recording-id', name, *more)
        return gzip.open(t.file(f'{name}.srpl')).read().decode().splitlines()[2::3]
    t.influx.query('CREATE DATABASE typed')
    t.influx.write([f'm,host=a f=5,i=9007199254740993i {START}', f'm,host=b f=0.5,i=2i {START + 1}'], 'typed')
    expect('types of InfluxDB 1', recorded('typed1'), want)
    for version in InfluxDBMock.RELEASES:
        mock = InfluxDBMock(version, buckets=['typed'])
        mock.buckets['typed'] = [('m', {'host': 'a'}, {'f': 5.0, 'i': 9007199254740993}, START * 10**9),
                                 ('m', {'host': 'b'}, {'f': .5, 'i': 2}, (START + 1) * 10**9)]
        t.member.post('/config/influxdb', {'add': {'name': 'mock', 'enabled': True, 'urls': [mock.url], 'disable-subscriptions': True}})
        expect(f'types of InfluxDB {version}', recorded('typed' + version, '-cluster', 'mock'), want)
        t.member.post('/config/influxdb', {'remove': ['mock']})
        mock.stop()


def reference_files(t):
    """Files as the reference writes them."""
    text = 'd\nautogen\n' + 'm,host=a v=1 1577836800000000000\n' + 'd\nautogen\nm,host=a v=2 1577836805000000000\n' + \
           'd\nautogen\nm,host=a v=5 1577836811000000000\n'
    with gzip.open(t.file('theirs.srpl'), 'wb') as f:
        f.write(text.encode())
    whole = io.BytesIO()
    with zipfile.ZipFile(whole, 'w', zipfile.ZIP_DEFLATED) as archive:
        archive.writestr('0', '{"name":"m","tmax":"2020-01-01T00:05:00Z","group":"host=a","byname":false,"tags":{"host":"a"},'
                              '"points":[{"fields":{"v":40},"tags":{"host":"a"},"time":"2020-01-01T00:00:01Z"},'
                              '{"fields":{"v":2},"tags":{"host":"a"},"time":"2020-01-01T00:00:02Z"}]}\n')
    t.file('theirs-too.brpl').write_bytes(whole.getvalue())
    damaged = text.replace('v=2', 'v=')
    t.file('damaged.srpl').write_bytes(gzip.compress(damaged.encode()))
    expect('the replays so far have leaked no memory', t.member.stop(), 0)
    t.member.start()
    t.client('replay', '-task', 'stream', '-recording', 'theirs', '-rec-time')
    expect('their streams', t.written('stream'), [['2020-01-01T00:00:10Z', 'a', 3]])
    t.client('replay', '-task', 'batch', '-recording', 'theirs-too', '-rec-time')
    expect('their batches', [row[1:] for row in t.written('batch')], [['a', 42]])
    code, text = t.client('replay', '-task', 'stream', '-recording', 'damaged', '-rec-time', check=False)
    expect('a damaged record is named', (code != 0, 'record 2' in text), (True, True))
    expect('a recording that is not there', t.client('replay', '-task', 'stream', '-recording', 'none', check=False)[0] != 0, True)
    t.client('delete', 'recordings', 'theirs*')
    expect('deleted recordings', [t.file(n).exists() for n in ('theirs.srpl', 'theirs-too.brpl', 's1.srpl')], [False, False, True])


def main():
    folder = tempfile.mkdtemp(prefix='kap-recordings-')
    influx, member = InfluxDB(folder, subscriber=False), None
    try:
        influx.start()
        influx.query('CREATE DATABASE d')
        influx.query('CREATE DATABASE out')
        member = Member(sys.argv[1], folder, 'one')
        text = member.config.read_text()
        member.config.write_text(text[:text.index('[[influxdb]]')] +
                                 f'[[influxdb]]\n  urls = ["{influx.url}"]\n  disable-subscriptions = true\n')
        member.start()
        for name, kind, script in (('stream', 'stream', STREAM), ('batch', 'batch', BATCH),
                                   ('quiet', 'stream', STREAM[:STREAM.index('    |influxDBOut')])):
            member.post('/tasks', {'id': name, 'type': kind, 'script': script, 'dbrps': [{'db': 'd', 'rp': 'autogen'}]})
        t = Test(influx, member)
        for part in streams, clocks, replayed_output, batches, several_queries, queries, types, reference_files:
            part(t)
    except Failed as failure:
        print(f'FAILED: {failure}')
        if member and member.log.exists():
            print(member.log.read_text()[-3000:])
        return 1
    finally:
        if member:
            member.stop()
        influx.stop()
        shutil.rmtree(folder, ignore_errors=True)
    return 0


if __name__ == '__main__':
    sys.exit(main())
