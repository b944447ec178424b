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
import signal
import sys
import threading
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Failed, wait_for  # noqa: E402
from influxdb import InfluxDBMock, SharedServers  # noqa: E402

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


def points():
    """Ten hours of two hosts, a point a minute: integers, of which some are 162 for a quarter of an hour."""
    for i in range(600):
        for host, at in (('a', 100), ('b', 400)):
            yield {'host': host}, {'busy': 162 if at <= i < at + 15 else 50, 'other': 1.0}, START + 60 * i


def processes(member):
    """PIDs of backtests that this member runs."""
    found = []
    for stat in pathlib.Path('/proc').glob('[0-9]*/stat'):
        try:
            parent = int(stat.read_text().rsplit(')', 1)[1].split()[1])
            if parent == member.process.pid and b'backtest' in (stat.parent / 'cmdline').read_bytes():
                found.append(int(stat.parent.name))
        except OSError:
            pass
    return found


class Backtests(SharedServers):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.influx = cls.start_influxdb(databases=['telegraf'])
        cls.member = cls.start_member(sys.argv[1], cls.influx.make_section() + '[backtest]\n  low-priority = false\n')
        cls.lines = [f'cpu,host={tags["host"]} busy={fields["busy"]}i,other=1.0 {at}' for tags, fields, at in points()]
        cls.influx.write(cls.lines, 'telegraf')
        (cls.folder / 'cpu.lines').write_text('\n'.join(sorted(cls.lines)))

    def file(self, name, text):
        (self.folder / name).write_text(text)
        return self.folder / name

    def backtest(self, *args, code=0):
        """The result; else what it says."""
        got, text = self.member.client('kapacitor', 'backtest', *args, check=False)
        if got != code:
            raise Failed(f'backtest {args}: exit {got}: {text}')
        return json.loads(text) if '-json' in args and code == 0 else text

    def test_all_sources_give_the_same_result(self):
        """The same points give the same, whoever has them."""
        script, lines = self.file('rule.tick', RULE), self.lines
        local = self.backtest(script, '-json', '-data', self.folder / 'cpu.lines')
        self.assertEqual([local['rules'][0][k] for k in ('notifications', 'alerts', 'long', 'errors')], [4, 2, 2, 0], 'line protocol')

        def compare(what, *args):
            found = self.backtest(script, '-json', '-from', FROM, '-to', TO, *args)
            self.assertEqual([found[k] for k in ('points', 'rules', 'alerts', 'values')],
                             [local[k] for k in ('points', 'rules', 'alerts', 'values')], what)
        compare('InfluxDB 1.6')
        self.influx.write([line.replace('busy=162i', 'busy=1i') for line in lines], 'telegraf')
        compare('hours that were read are not asked for again')
        self.assertEqual(self.backtest(script, '-json', '-from', FROM, '-to', TO, '-refresh')['alerts'], [],
                         'unless that is asked for')
        self.influx.write(lines, 'telegraf')
        compare('and then they are replaced', '-refresh')
        for version in InfluxDBMock.RELEASES:
            mock = InfluxDBMock(version, buckets=['telegraf'])
            mock.buckets['telegraf'] = [('cpu', tags, fields, at * 10**9) for tags, fields, at in points()]
            mock.max_hours = 1
            self.member.post('/config/influxdb', {'add': {'name': 'mock', 'enabled': True, 'urls': [mock.url], 'disable-subscriptions': True}})
            compare(f'InfluxDB {version}', '-influxdb', 'mock')
            self.assertTrue(any('SELECT' in s for s in mock.statements), 'the cache of another URL is not used')
            mock.buckets['telegraf'].append(('cpu', {'host': 'a'}, {'busy': 1}, 10**9))
            before = len(mock.statements)
            found = self.backtest(script, '-json', '-from', '1970-01-01', '-to', '2020-06-01', '-influxdb', 'mock')
            self.assertEqual((found['points'], len(mock.statements) - before < 100), (1201, True),
                             'a point of 1970 costs few queries')
            text = self.backtest(self.file('nodb.tick', RULE.replace('telegraf', 'nodb')), '-influxdb', 'mock', code=1)
            self.assertTrue(bool(re.search('InfluxDB mock: nodb.autogen.cpu from .* not found', text)), 'its reason')
            self.member.post('/config/influxdb', {'remove': ['mock']})
            mock.stop()

    def test_points_without_the_field_are_found_among_many(self):
        """After 100,000 points only the needed field is asked for. A later point without it is still found, and with
        keepLevelOnError(FALSE) ends the alert."""
        self.influx.query('CREATE DATABASE many')
        lines = [f'cpu,host=h{host} busy=2i,other=1 {START + second}' for second in range(3600) for host in range(28)]
        lines += [f'cpu,host=h0 busy=200i,other=1 {START + 60 * minute}' for minute in range(60, 300)]
        self.influx.write(lines + [f'cpu,host=h0 other=1 {START + 250 * 60 + 30}'], 'many')
        script = self.file('many.tick', 'dbrp "many"."autogen"\nstream|from().measurement(\'cpu\').groupBy(\'host\')|alert().crit(lambda: "busy" > 100)'
                           '.keepLevelOnError(FALSE)')
        found = self.backtest(script, '-json', '-from', FROM, '-to', TO)
        self.assertEqual((found['points'], [a['duration'] for a in found['alerts']]), (len(lines) + 1, ['3h10m30s', '5h49m0s']),
                         'a point without the field')

    def test_tasks_of_a_template_take_other_vars(self):
        """A task of a template: by its name, with other vars, and as the rule that a changed template is compared with."""
        template = self.file('template.tick', RULE.replace('var limit = 80', 'var limit int').replace('{{ .Group }}', '{{ .TaskName }}:{{ .Group }}'))
        self.member.post('/templates', {'id': 'template', 'type': 'stream', 'script': template.read_text()})
        self.member.post('/tasks', {'id': 'made', 'template-id': 'template', 'vars': {'limit': {'type': 'int', 'value': 80}}})
        higher = self.file('higher.yaml', 'limit: {type: int, value: 90}')

        def alerts(*args):
            found = self.backtest(*args, '-json', '-from', FROM, '-to', TO, '-values', 'none')
            return [rule['alerts'] for rule in found['rules']], sorted({a['id'] for a in found['alerts']})
        ids = ['made:host=a', 'made:host=b']
        self.assertEqual(alerts('made'), ([2], ids), 'a task')
        self.assertEqual(alerts('made', '-vars', higher), ([0, 2], ids), 'a task with other vars')
        self.assertEqual(alerts(template, '-compare', 'made'), ([2, 2], ids), 'a script has the vars of the task')
        self.assertEqual(alerts(template, '-vars', higher, '-data', self.folder / 'cpu.lines'), ([0], []),
                         'a script with vars, on a file')

    def test_batch_rules_run_their_own_queries(self):
        """A batch rule asks its own queries, at each of their times. Its alerts end with the batch that is OK, not with that batch's first point."""
        script = self.file('batch.tick', '''dbrp "telegraf"."autogen"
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
        found = self.backtest(script, '-json', '-from', FROM, '-to', TO)
        self.assertEqual([found['source'], found['rules'][0]['notifications'], [a['duration'] for a in found['alerts']]],
                         ['119 queries', 4, ['20m0s', '20m0s']], 'a batch rule')
        recent = self.file('recent.tick', script.read_text().replace('"cpu"', '"cpu" WHERE time > now() - 10m'))
        self.assertEqual(self.backtest(recent, '-json', '-from', FROM, '-to', TO)['rules'][0]['notifications'], 4,
                         'now() is the time of the query')
        found = self.backtest(script, '-json', '-last', '52w', '-to', TO)
        self.assertEqual([found['source'], found['shortened-from'], found['rules'][0]['alerts'],
                             [left['node'] for left in found['left-out']]], ['1500 queries', '2019-01-02T10:00:00Z', 2, ['range']],
                         'a range with too many queries is shortened')

    def test_a_query_with_an_offset_is_joined_at_every_tick(self):
        query = """batch|query('SELECT max(busy) FROM telegraf.autogen.cpu').period(5m).every(5m).align().groupBy('host')"""
        script = self.file('past.tick', f'''dbrp "telegraf"."autogen"
var past = {query}.offset(1h)|shift(1h)
var present = {query}
past|join(present).as('past', 'present')|alert().crit(lambda: "past.max" > 0).log('/dev/null')
''')
        found = self.backtest(script, '-json', '-from', '2020-01-01 03:00', '-to', '2020-01-01 04:00')
        self.assertEqual([found['source'], found['rules'][0]['notifications']], ['22 queries', 22])

    def test_mistakes_are_named(self):
        script = self.file('rule.tick', RULE)
        self.assertIn('database not found: nodb', self.backtest(self.file('nodb.tick', RULE.replace('telegraf', 'nodb')), code=1),
                      'an unknown database')
        self.assertIn('there are no points in that range: telegraf.autogen.cpu', self.backtest(script, '-last', '10w', code=1),
                      'no data')
        self.assertIn('"yesterday" is no time', self.backtest(script, '-from', 'yesterday', code=1), 'a bad time')
        self.assertIn('the range ends before it begins', self.backtest(script, '-from', '2020-01-02', '-to', '2020-01-01', code=1),
                      'a bad range')
        self.assertIn('no task exists', self.backtest(script, '-compare', 'none', code=1), 'an unknown task')
        text = self.backtest(self.file('bad.tick', RULE.replace('|alert()', '|alrt()')), code=1)
        self.assertTrue('bad.tick: line 9 char 6: no method or property "alrt"' in text and '  9 |     |alrt()' in text,
                        'a mistake in the script')
        status, text = self.member.request('POST', '/kapacitor/v1/backtests', {'task': 'none'})
        self.assertEqual((status, json.loads(text)), (404, {'error': 'unknown task: none'}), 'the same by the API')
        data = self.folder / 'cpu.lines'
        self.assertIn('4 notifications are more than 3', self.backtest(script, '-data', data, '-at-most', '3', code=2), '-at-most')
        self.backtest(script, '-data', data, '-at-most', '4')
        topic = self.file('topic.tick', RULE[:RULE.index('.slack()')] + ".topic('ops')")
        self.assertIn('4 events are more than 3', self.backtest(topic, '-data', data, '-at-most', '3', code=2),
                      '-at-most without handlers')
        text = self.backtest(self.file('typo.tick', RULE.replace('"busy"', '"bussy"')), '-from', FROM, '-to', TO, code=1)
        self.assertIn('typo.tick: line 7: eval fails for each point', text, 'a misspelt field')
        rare = self.file('rare.tick', RULE.replace('.groupBy(', '.where(lambda: "host" == \'c\').groupBy('))
        found = self.backtest(rare, '-json', '-from', FROM, '-to', TO)
        self.assertEqual((found['points'], [left['node'] for left in found['left-out']]), (0, ['from']),
                         'a condition that no series meets')

    def test_nothing_is_sent_or_written(self):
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
        script = self.file('out.tick', f'''dbrp "telegraf"."autogen"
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
        .log('{self.folder}/written.log')
        .exec('/bin/sh', '-c', 'touch {self.folder}/ran')
''')
        found = self.backtest(script, '-json', '-from', FROM, '-to', TO)
        counter.shutdown()
        counter.server_close()
        self.assertEqual(sorted(found['rules'][0]['handlers']), ['exec', 'log', 'post', 'tcp'], 'notifications of each handler')
        self.assertEqual(requests, [], 'nothing was sent')
        self.assertEqual([(self.folder / name).exists() for name in ('written.log', 'ran')], [False, False], 'nothing was written')
        self.assertNotIn(['written'], self.influx.query('SHOW DATABASES')[0]['values'], 'no database was made')
        self.assertEqual([left['node'] for left in found['left-out']], ['httpPost', 'sideload', 'influxDBOut'], 'what was left out')

    def test_queries_that_write_are_refused(self):
        """Queries that write are not sent: in either language, as the rule or as the one that it is compared with."""
        mock = InfluxDBMock('2.7.12', buckets=['telegraf'])
        self.member.post('/config/influxdb', {'add': {'name': 'watched', 'enabled': True, 'urls': [mock.url], 'disable-subscriptions': True}})

        def rule(name, node):
            return self.file(name, f'dbrp "telegraf"."autogen"\nbatch|{node}.cluster(\'watched\').period(1h).every(1h)|log()')
        reads = rule('reads.tick', 'query(\'SELECT busy FROM "telegraf"."autogen"."cpu"\')')
        for node, why in (('query(\'SELECT busy INTO "telegraf"."autogen"."copy" FROM "telegraf"."autogen"."cpu"\')', 'writes its result (INTO)'),
                          ('queryFlux(\'from(bucket: "telegraf") |> range(start: -1h) |> to(bucket: "copy")\')', 'writes data with to()')):
            writes = rule('writes.tick', node)
            for args in [writes], [reads, '-compare', writes]:
                self.assertIn(f'not executed in a backtest: the query {why}', self.backtest(*args, code=1), f'refused: {why}')
        self.assertEqual([path for path, _, body in mock.requests if 'copy' in path + body.decode()], [],
                         'no query that writes was sent')
        self.member.post('/config/influxdb', {'remove': ['watched']})
        mock.stop()

    def test_raised_alerts_are_found_again(self):
        """The server raises alerts; the backtest of the same rule finds them again."""
        now = int(time.time())
        live = RULE.replace('telegraf', 'live')
        self.member.post('/tasks', {'id': 'live', 'script': live.replace('.slack()\n            .channel', f".log('{self.folder}/alerts.log')\n        .id"),
                                 'status': 'enabled'})
        self.influx.query('CREATE DATABASE live')
        lines = [f'cpu,host={host} busy={200 if host == "a" and i < 5 else 10}i {now - 600 + 10 * i}' for i in range(50) for host in 'ab']
        self.member.write('\n'.join(lines), 'live', 'autogen', 's')
        self.influx.write(lines, 'live')
        history = '/kapacitor/v1/history?task=live'
        wait_for('the alert is in the history', lambda: 'WARNING' in self.member.request('GET', history)[1] or
                 self.folder.joinpath('alerts.log').exists(), 20)
        script = self.file('live.tick', live.replace('limit = 80', 'limit = 150'))
        found = wait_for('it was raised', lambda: (lambda r: r.get('found-again') and r)(self.backtest(script, '-json', '-last', '1h')), 40)
        self.assertEqual(found['found-again'], [1, 1], 'found again')
        self.assertEqual([rule['name'] for rule in found['rules']], ['live.tick', 'live'],
                         'the task with the name of the file is compared with')
        self.assertEqual((found['lost'], found['alerts'][0]['id']), (1, '#ops'), 'it would be lost')

    def test_the_server_outlives_a_killed_or_abandoned_backtest(self):
        """The process dies, or nobody listens any more: the server goes on."""
        slow = InfluxDBMock('2.7.12', buckets=['telegraf'])
        slow.query = lambda *asked: time.sleep(60) or (200, {})
        self.member.post('/config/influxdb', {'add': {'name': 'slow', 'enabled': True, 'urls': [slow.url], 'disable-subscriptions': True}})
        body = json.dumps({'script': RULE, 'influxdb': 'slow'})
        answer = []
        asking = threading.Thread(target=lambda: answer.append(self.member.request('POST', '/kapacitor/v1/backtests', body, timeout=50)))
        asking.start()
        pid, = wait_for('it runs', lambda: slow.requests and processes(self.member), 30)
        self.assertEqual(len(processes(self.member)), 1, 'one at a time')
        os.kill(pid, signal.SIGKILL)
        asking.join()
        self.assertEqual((answer[0][0], 'the backtest was ended' in answer[0][1]), (200, True), 'kill -9')

        connection = http.client.HTTPConnection('127.0.0.1', self.member.http, timeout=30)
        connection.request('POST', '/kapacitor/v1/backtests', body)
        wait_for('the next one runs', lambda: processes(self.member), 30)
        connection.sock.close()
        connection.close()
        wait_for('closing the connection ends it', lambda: not processes(self.member), 30)
        self.member.post('/config/influxdb', {'remove': ['slow']})
        slow.stop()


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
