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
import shutil
import signal
import sys
import tempfile
import time
import zlib

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import SOAK, Failed, Member, wait_for  # noqa: E402
from influxdb import InfluxDB  # noqa: E402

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


def expect(what, got, want):
    if got != want:
        raise Failed(f'{what}:\n  got  {got}\n  want {want}')
    print(f'ok: {what}', flush=True)


def refused(one, two, member):
    """A retention policy that is gone costs its own points alone, and these arrive when it is there."""
    define(member, 'bad', copy('bad', ".cluster('one').database('d').retentionPolicy('one_week')"))
    define(member, 'good', copy('good', *both()))
    feed(member, 'bad', 0, 10)
    wait_for('the refusal is told with what helps', lambda: 'CREATE RETENTION POLICY \\"one_week\\"' in member.log.read_text())
    feed(member, 'good', 0, 10)
    arrives(one, 'good', 10, 10)  # the refused write is repeated after 15 s
    arrives(two, 'good', 10, 10)
    one.query('CREATE RETENTION POLICY one_week ON d DURATION INF REPLICATION 1')
    wait_for('what was refused is there', lambda: one.query('SELECT count(v) FROM d.one_week.bad'), 20)
    print('ok: a policy that is gone holds up nobody', flush=True)


def dropped(one, two, member):
    define(member, 'made', copy('made', *both('again', '.create()')))
    feed(member, 'made', 0, 10)
    arrives(one, 'made', 10, db='again')
    one.query('DROP DATABASE again')
    feed(member, 'made', 0, 20)
    arrives(one, 'made', 20, db='again')
    arrives(two, 'made', 20, db='again')
    print('ok: a dropped database is made again', flush=True)


def burst(one, two, member):
    """As fast as it is taken."""
    define(member, 'burst', copy('burst', *both()))
    text = ',s="' + 'x' * 1500 + '"'
    feed(member, 'burst', 0, 20000, 2000, text)
    arrives(one, 'burst', 20000, 60)
    arrives(two, 'burst', 20000, 60)
    print('ok: a burst arrives whole', flush=True)


def hanging(one, two, member):
    """Neither the other InfluxDB nor the end of the server waits for one that hangs."""
    define(member, 'hung', copy('hung', *both()))
    one.process.send_signal(signal.SIGSTOP)
    try:
        feed(member, 'hung', 0, 5000)
        arrives(two, 'hung', 5000)  # the write that hangs times out after 30 s
        began = time.monotonic()
        member.process.send_signal(signal.SIGINT)  # one signal after the other is no order to hurry
        member.kill(signal.SIGTERM)
        took = time.monotonic() - began
        if took > (5 if SOAK else 15):  # a stop that waits cancels its requests after 20 s
            raise Failed(f'the server took {took:.1f} s to end while an InfluxDB hangs')
    finally:
        one.process.send_signal(signal.SIGCONT)
    member.start()
    arrives(one, 'hung', 5000)
    print('ok: an InfluxDB that hangs holds up nothing, and gets all after a restart', flush=True)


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


def outage(one, two, member):
    """What was written a second before the process was killed is not lost, whether its request was complete or not."""
    # InfluxDB may have the points of the part before from the request that hung, while the queue still repeats them.
    wait_for('the queues are empty', lambda: not any(q['points'] for q in waiting(member)))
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
    expect('they can be exported', (lines.count('\nkept v='), lines.count('\nslow v='), '# CONTEXT-DATABASE: d' in lines),
           (6000, 10, True))
    one.start()
    member.client('kapacitor-ctl', 'queue', 'retry', 'one')
    arrives(one, 'kept', 6000)
    arrives(one, 'slow', 10)
    arrives(two, 'slow', 10)
    print('ok: an outage and a killed server lose nothing', flush=True)


def operated(one, two, member):
    """Held back, refused, given up: by the commands."""
    define(member, 'operated', copy('operated', *both()))
    member.client('kapacitor-ctl', 'queue', 'pause', 'one')
    feed(member, 'operated', 0, 100)
    arrives(two, 'operated', 100)
    member.kill(signal.SIGTERM)
    member.start()
    expect('a pause outlasts a restart', {q['state'] for q in queues(member, 'show', 'one')}, {'paused'})
    expect('nothing was sent', count(one, 'operated'), (0, 0))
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
    expect('an unknown name', (code != 0, 'no such InfluxDB config nobody' in said), (True, True))


def main():
    folder = tempfile.mkdtemp(prefix='kap-writes-')
    one, two = InfluxDB(folder, 'one', subscriber=False), InfluxDB(folder, 'two', subscriber=False)
    member = Member(sys.argv[-1], folder, 'member')
    text = member.config.read_text()
    member.config.write_text(text[:text.index('[[influxdb]]')] + ''.join(f'''[[influxdb]]
  enabled = true
  default = {str(influx is one).lower()}
  name = "{influx.folder.name}"
  urls = ["{influx.url}"]
  disable-subscriptions = true
''' for influx in (one, two)))
    try:
        for influx in one, two:
            influx.start()
            influx.query('CREATE DATABASE d')
        member.start()
        for part in refused, dropped, burst, hanging, outage, operated:
            part(one, two, member)
    except Failed as failure:
        print(f'FAILED: {failure}')
        print(member.tail(30))
        return 1
    finally:
        member.stop()
        one.stop()
        two.stop()
        shutil.rmtree(folder, ignore_errors=True)
    return 0


if __name__ == '__main__':
    sys.exit(main())
