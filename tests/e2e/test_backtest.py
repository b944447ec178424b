#!/usr/bin/env python3
"""Backtests on past data of InfluxDB 1.6, and of mocks of 2 and 3: by the client and by the API.

usage: test_backtest.py DEBUG_BUILD [RELEASE_BUILD]

Loopback only; everything lives below one temporary folder.
"""
import http.client
import http.server
import json
import os
import pathlib
import re
import shutil
import signal
import sys
import tempfile
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Failed, Member, wait_for  # noqa: E402
from influxdb import InfluxDB, InfluxDBMock  # noqa: E402

START = 1577836800  # 2020-01-01T00:00:00Z
FROM, TO = '2020-01-01', '2020-01-01 10:00'

RULE = '''dbrp "telegraf"."autogen"
var limit = 80
stream
    |from()
        .measurement('cpu')
        .groupBy('host')
    |eval(lambda: "busy" / 2)
        .as('half')
    |alert()
        .id('{{ .Group }}')
        .warn(lambda: "half" > limit)
        .stateChangesOnly()
        .slack()
            .channel('#ops')
'''


def expect(what, got, want):
    if got != want:
        raise Failed(f'{what}:\n  got  {got}\n  want {want}')
    print(f'ok: {what}', flush=True)


def points():
    """Ten hours of two hosts, a point a minute: integers, of which some are 162 for a quarter of an hour."""
    for i in range(600):
        for host, at in (('a', 100), ('b', 400)):
            yield {'host': host}, {'busy': 162 if at <= i < at + 15 else 50, 'other': 1.0}, START + 60 * i


class Test:
    def __init__(self, influx, member):
        self.influx, self.member, self.folder = influx, member, member.folder

    def file(self, name, text):
        (self.folder / name).write_text(text)
        return self.folder / name

    def backtest(self, *args, code=0):
        """The result; else what it says."""
        got, text = self.member.client('kapacitor', 'backtest', *args, check=False)
        if got != code:
            raise Failed(f'backtest {args}: exit {got}: {text}')
        return json.loads(text) if '-json' in args and code == 0 else text


def sources(t):
    """The same points give the same, whoever has them."""
    script = t.file('rule.tick', RULE)
    lines = [f'cpu,host={tags["host"]} busy={fields["busy"]}i,other=1.0 {at}' for tags, fields, at in points()]
    t.influx.query('CREATE DATABASE telegraf')
    t.influx.write(lines, 'telegraf')
    local = t.backtest(script, '-json', '-data', t.file('cpu.lines', '\n'.join(sorted(lines))))
    expect('line protocol', [local['rules'][0][k] for k in ('notifications', 'alerts', 'long', 'errors')], [4, 2, 2, 0])

    def compare(what, *args):
        found = t.backtest(script, '-json', '-from', FROM, '-to', TO, *args)
        expect(what, [found[k] for k in ('points', 'rules', 'alerts', 'values')], [local[k] for k in ('points', 'rules', 'alerts', 'values')])
    compare('InfluxDB 1.6')
    t.influx.write([line.replace('busy=162i', 'busy=1i') for line in lines], 'telegraf')
    compare('hours that were read are not asked for again')
    expect('unless that is asked for', t.backtest(script, '-json', '-from', FROM, '-to', TO, '-refresh')['alerts'], [])
    t.influx.write(lines, 'telegraf')
    compare('and then they are replaced', '-refresh')
    for version in InfluxDBMock.RELEASES:
        mock = InfluxDBMock(version, buckets=['telegraf'])
        mock.buckets['telegraf'] = [('cpu', tags, fields, at * 10**9) for tags, fields, at in points()]
        mock.max_hours = 1
        t.member.post('/config/influxdb', {'add': {'name': 'mock', 'enabled': True, 'urls': [mock.url], 'disable-subscriptions': True}})
        compare(f'InfluxDB {version}', '-influxdb', 'mock')
        expect('the cache of another URL is not used', any('SELECT' in s for s in mock.statements), True)
        mock.buckets['telegraf'].append(('cpu', {'host': 'a'}, {'busy': 1}, 10**9))
        before = len(mock.statements)
        found = t.backtest(script, '-json', '-from', '1970-01-01', '-to', '2020-06-01', '-influxdb', 'mock')
        expect('a point of 1970 costs few queries', (found['points'], len(mock.statements) - before < 100), (1201, True))
        text = t.backtest(t.file('nodb.tick', RULE.replace('telegraf', 'nodb')), '-influxdb', 'mock', code=1)
        expect('its reason', bool(re.search('InfluxDB mock: nodb.autogen.cpu from .* not found', text)), True)
        t.member.post('/config/influxdb', {'remove': ['mock']})
        mock.stop()


def many_points(t):
    """After 100,000 points only the needed field is asked for. A later point without it is still found, and ends the alert."""
    t.influx.query('CREATE DATABASE many')
    lines = [f'cpu,host=h{host} busy=2i,other=1 {START + second}' for second in range(3600) for host in range(28)]
    lines += [f'cpu,host=h0 busy=200i,other=1 {START + 60 * minute}' for minute in range(60, 300)]
    t.influx.write(lines + [f'cpu,host=h0 other=1 {START + 250 * 60 + 30}'], 'many')
    script = t.file('many.tick', 'dbrp "many"."autogen"\nstream|from().measurement(\'cpu\').groupBy(\'host\')|alert().crit(lambda: "busy" > 100)')
    found = t.backtest(script, '-json', '-from', FROM, '-to', TO)
    expect('a point without the field', (found['points'], [a['duration'] for a in found['alerts']]), (len(lines) + 1, ['3h10m30s', '5h49m0s']))


def tasks(t):
    """A task of a template: by its name, with other vars, and as the rule that a changed template is compared with."""
    template = t.file('template.tick', RULE.replace('var limit = 80', 'var limit int').replace('{{ .Group }}', '{{ .TaskName }}:{{ .Group }}'))
    t.member.post('/templates', {'id': 'template', 'type': 'stream', 'script': template.read_text()})
    t.member.post('/tasks', {'id': 'made', 'template-id': 'template', 'vars': {'limit': {'type': 'int', 'value': 80}}})
    higher = t.file('higher.yaml', 'limit: {type: int, value: 90}')

    def alerts(*args):
        found = t.backtest(*args, '-json', '-from', FROM, '-to', TO, '-values', 'none')
        return [rule['alerts'] for rule in found['rules']], sorted({a['id'] for a in found['alerts']})
    ids = ['made:host=a', 'made:host=b']
    expect('a task', alerts('made'), ([2], ids))
    expect('a task with other vars', alerts('made', '-vars', higher), ([0, 2], ids))
    expect('a script has the vars of the task', alerts(template, '-compare', 'made'), ([2, 2], ids))
    expect('a script with vars, on a file', alerts(template, '-vars', higher, '-data', t.folder / 'cpu.lines'), ([0], []))


def batches(t):
    """A batch rule asks its own queries, at each of their times. Its alerts end with the batch that is OK, not with that batch's first point."""
    script = t.file('batch.tick', '''dbrp "telegraf"."autogen"
batch
    |query('SELECT max("busy") AS busy FROM "telegraf"."autogen"."cpu"')
        .period(5m)
        .every(5m)
        .align()
        .groupBy('host')
    |alert()
        .crit(lambda: "busy" > 100)
        .stateChangesOnly()
        .log('/dev/null')
''')
    found = t.backtest(script, '-json', '-from', FROM, '-to', TO)
    expect('a batch rule', [found['source'], found['rules'][0]['notifications'], [a['duration'] for a in found['alerts']]],
           ['119 queries', 4, ['20m0s', '20m0s']])
    recent = t.file('recent.tick', script.read_text().replace('"cpu"', '"cpu" WHERE time > now() - 10m'))
    expect('now() is the time of the query', t.backtest(recent, '-json', '-from', FROM, '-to', TO)['rules'][0]['notifications'], 4)
    found = t.backtest(script, '-json', '-last', '52w', '-to', TO)
    expect('a range with too many queries is shortened', [found['source'], found['shortened-from'], found['rules'][0]['alerts'],
                                                          [left['node'] for left in found['left-out']]],
           ['1500 queries', '2019-01-02T10:00:00Z', 2, ['range']])


def mistakes(t):
    script = t.file('rule.tick', RULE)
    expect('an unknown database', 'database not found: nodb' in t.backtest(t.file('nodb.tick', RULE.replace('telegraf', 'nodb')), code=1), True)
    expect('no data', 'there are no points in that range: telegraf.autogen.cpu' in t.backtest(script, '-last', '10w', code=1), True)
    expect('a bad time', '"yesterday" is no time' in t.backtest(script, '-from', 'yesterday', code=1), True)
    expect('a bad range', 'the range ends before it begins' in t.backtest(script, '-from', '2020-01-02', '-to', '2020-01-01', code=1), True)
    expect('an unknown task', 'no task exists' in t.backtest(script, '-compare', 'none', code=1), True)
    text = t.backtest(t.file('bad.tick', RULE.replace('|alert()', '|alrt()')), code=1)
    expect('a mistake in the script', 'bad.tick: line 9 char 6: no method or property "alrt"' in text and '  9 |     |alrt()' in text, True)
    status, text = t.member.request('POST', '/kapacitor/v1/backtests', {'task': 'none'})
    expect('the same by the API', (status, json.loads(text)), (404, {'error': 'unknown task: none'}))
    data = t.folder / 'cpu.lines'
    expect('-at-most', '4 notifications are more than 3' in t.backtest(script, '-data', data, '-at-most', '3', code=2), True)
    t.backtest(script, '-data', data, '-at-most', '4')
    topic = t.file('topic.tick', RULE[:RULE.index('.slack()')] + ".topic('ops')")
    expect('-at-most without handlers', '4 events are more than 3' in t.backtest(topic, '-data', data, '-at-most', '3', code=2), True)
    text = t.backtest(t.file('typo.tick', RULE.replace('"busy"', '"bussy"')), '-from', FROM, '-to', TO, code=1)
    expect('a misspelt field', 'typo.tick: line 7: eval fails for each point' in text, True)
    rare = t.file('rare.tick', RULE.replace('.groupBy(', '.where(lambda: "host" == \'c\').groupBy('))
    found = t.backtest(rare, '-json', '-from', FROM, '-to', TO)
    expect('a condition that no series meets', (found['points'], [left['node'] for left in found['left-out']]), (0, ['from']))


def nothing_leaves(t):
    """A rule with every way out, tried against a server that counts."""
    requests = []

    class Counter(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            requests.append(self.path)
            self.send_response(200)
            self.end_headers()
        do_GET = do_POST
    counter = http.server.ThreadingHTTPServer(('127.0.0.1', 0), Counter)
    threading.Thread(target=counter.serve_forever, daemon=True).start()
    url = f'http://127.0.0.1:{counter.server_address[1]}'
    script = t.file('out.tick', f'''dbrp "telegraf"."autogen"
stream
    |from()
        .measurement('cpu')
    |httpPost('{url}/node')
    |sideload()
        .source('{url}/sideload')
        .order('x.yml')
        .field('more', 1)
    |influxDBOut()
        .database('written')
        .create()
stream
    |from()
        .measurement('cpu')
    |alert()
        .crit(lambda: "busy" > 100)
        .post('{url}/post')
        .tcp('127.0.0.1:{counter.server_address[1]}')
        .log('{t.folder}/written.log')
        .exec('/bin/sh', '-c', 'touch {t.folder}/ran')
''')
    t.influx.write([f'cpu,host={tags["host"]} busy={fields["busy"]}i {at}' for tags, fields, at in points()], 'telegraf')
    found = t.backtest(script, '-json', '-from', FROM, '-to', TO)
    counter.shutdown()
    counter.server_close()
    expect('notifications of each handler', sorted(found['rules'][0]['handlers']), ['exec', 'log', 'post', 'tcp'])
    expect('nothing was sent', requests, [])
    expect('nothing was written', [(t.folder / name).exists() for name in ('written.log', 'ran')], [False, False])
    expect('no database was made', ['written'] in t.influx.query('SHOW DATABASES')[0]['values'], False)
    expect('what was left out', [left['node'] for left in found['left-out']], ['httpPost', 'sideload', 'influxDBOut'])


def only_reads(t):
    """Queries that write are not sent: in either language, as the rule or as the one that it is compared with."""
    mock = InfluxDBMock('2.7.12', buckets=['telegraf'])
    t.member.post('/config/influxdb', {'add': {'name': 'watched', 'enabled': True, 'urls': [mock.url], 'disable-subscriptions': True}})

    def rule(name, node):
        return t.file(name, f'dbrp "telegraf"."autogen"\nbatch|{node}.cluster(\'watched\').period(1h).every(1h)|log()')
    reads = rule('reads.tick', 'query(\'SELECT busy FROM "telegraf"."autogen"."cpu"\')')
    for node, why in (('query(\'SELECT busy INTO "telegraf"."autogen"."copy" FROM "telegraf"."autogen"."cpu"\')', 'writes its result (INTO)'),
                      ('queryFlux(\'from(bucket: "telegraf") |> range(start: -1h) |> to(bucket: "copy")\')', 'writes data with to()')):
        writes = rule('writes.tick', node)
        for args in [writes], [reads, '-compare', writes]:
            expect(f'refused: {why}', f'not executed in a backtest: the query {why}' in t.backtest(*args, code=1), True)
    expect('no query that writes was sent', [path for path, _, body in mock.requests if 'copy' in path + body.decode()], [])
    t.member.post('/config/influxdb', {'remove': ['watched']})
    mock.stop()


def what_was_raised(t):
    """The server raises alerts; the backtest of the same rule finds them again."""
    now = int(time.time())
    live = RULE.replace('telegraf', 'live')
    t.member.post('/tasks', {'id': 'live', 'script': live.replace('.slack()\n            .channel', f".log('{t.folder}/alerts.log')\n        .id"),
                             'status': 'enabled'})
    t.influx.query('CREATE DATABASE live')
    lines = [f'cpu,host={host} busy={200 if host == "a" and i < 5 else 10}i {now - 600 + 10 * i}' for i in range(50) for host in 'ab']
    t.member.write('\n'.join(lines), 'live', 'autogen', 's')
    t.influx.write(lines, 'live')
    history = '/kapacitor/v1/history?task=live'
    wait_for('the alert is in the history', lambda: 'WARNING' in t.member.request('GET', history)[1] or
             t.folder.joinpath('alerts.log').exists(), 20)
    script = t.file('live.tick', live.replace('limit = 80', 'limit = 150'))
    found = wait_for('it was raised', lambda: (lambda r: r.get('found-again') and r)(t.backtest(script, '-json', '-last', '1h')), 40)
    expect('found again', found['found-again'], [1, 1])
    expect('the task with the name of the file is compared with', [rule['name'] for rule in found['rules']], ['live.tick', 'live'])
    expect('it would be lost', (found['lost'], found['alerts'][0]['id']), (1, '#ops'))


def processes(t):
    """PIDs of backtests that this member runs."""
    found = []
    for stat in pathlib.Path('/proc').glob('[0-9]*/stat'):
        try:
            parent = int(stat.read_text().rsplit(')', 1)[1].split()[1])
            if parent == t.member.process.pid and b'backtest' in (stat.parent / 'cmdline').read_bytes():
                found.append(int(stat.parent.name))
        except OSError:
            pass
    return found


def ends(t):
    """The process dies, or nobody listens any more: the server goes on."""
    slow = InfluxDBMock('2.7.12', buckets=['telegraf'])
    slow.query = lambda *asked: time.sleep(60) or (200, {})
    t.member.post('/config/influxdb', {'add': {'name': 'slow', 'enabled': True, 'urls': [slow.url], 'disable-subscriptions': True}})
    body = json.dumps({'script': RULE, 'influxdb': 'slow'})
    answer = []
    asking = threading.Thread(target=lambda: answer.append(t.member.request('POST', '/kapacitor/v1/backtests', body, timeout=50)))
    asking.start()
    pid, = wait_for('it runs', lambda: slow.requests and processes(t), 30)
    expect('one at a time', len(processes(t)), 1)
    os.kill(pid, signal.SIGKILL)
    asking.join()
    expect('kill -9', (answer[0][0], 'the backtest was ended' in answer[0][1]), (200, True))

    connection = http.client.HTTPConnection('127.0.0.1', t.member.http, timeout=30)
    connection.request('POST', '/kapacitor/v1/backtests', body)
    wait_for('the next one runs', lambda: processes(t), 30)
    connection.sock.close()
    connection.close()
    wait_for('closing the connection ends it', lambda: not processes(t), 30)
    print('ok: closing the connection ends it', flush=True)
    t.member.post('/config/influxdb', {'remove': ['slow']})
    slow.stop()


def main():
    folder = tempfile.mkdtemp(prefix='kap-backtest-')
    influx, member = InfluxDB(folder, subscriber=False), None
    try:
        influx.start()
        member = Member(sys.argv[1], folder, 'one', '[backtest]\n  low-priority = false\n')
        member.config.write_text(member.config.read_text().replace('  enabled = false\n  default = true\n',
                                                                   f'  urls = ["{influx.url}"]\n  disable-subscriptions = true\n  default = true\n'))
        member.start()
        t = Test(influx, member)
        for part in sources, many_points, tasks, batches, mistakes, nothing_leaves, only_reads, what_was_raised, ends:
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
