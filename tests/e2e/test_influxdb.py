#!/usr/bin/env python3
"""InfluxDB 1.6 itself, not a fake: points are written into it, queried by a live batch task and by recordings, and
results are written back and read again.

usage: test_influxdb.py DEBUG_BUILD [RELEASE_BUILD]

Loopback only; everything lives below one temporary folder.
"""
import http.server
import json
import pathlib
import sys
import threading
import time
import unittest
import urllib.error
import urllib.parse
import urllib.request
import zipfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Failed, free_ports, wait_for  # noqa: E402
from influxdb import InfluxDB, InfluxDBMock, SharedServers  # noqa: E402

START = 1577836800  # 2020-01-01T00:00:00Z
ROWS = 25000  # of the measurement `load`


def call(member, method, path, body=None):
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(f'{member.url}/kapacitor/v1{path}', data=data, method=method)
    try:
        with urllib.request.urlopen(request, timeout=10) as answer:
            text = answer.read()
            return answer.status, json.loads(text) if text else None
    except urllib.error.HTTPError as error:
        raise Failed(f'{method} {path}: {error.code} {error.read().decode()}') from None


def define(member, name, script, kind='batch', status='enabled'):
    call(member, 'POST', '/tasks', {'id': name, 'type': kind, 'status': status, 'script': script,
                                    'dbrps': [{'db': 'd', 'rp': 'autogen'}]})


def ended(member, path):
    def look():
        status, state = call(member, 'GET', path)
        return state if status == 200 else None
    state = wait_for(f'{path} ends', look)
    if state['status'] != 'finished':
        raise Failed(f"{path}: {state['error']}")
    return state


def rows(series):
    return [[(s.get('tags') or {}).get('host', ''), row[1]] for s in series for row in s['values']]


def override(member, element, action):
    call(member, 'POST', f'/config/influxdb{element}', action)


def answer_once(mock):
    """Makes the mock repeat its first answer to a query. Returns an event that is set when it has that answer."""
    answers, query, answered = [], mock.query, threading.Event()

    def repeat(*asked):
        if not answers:
            answers.append(query(*asked))
            answered.set()
        return answers[0]
    mock.query = repeat
    return answered


class Cutting:
    """Answers queries, but hangs up in the middle of the first ones."""

    def __init__(self, cuts):
        answer = (b'{"results":[{"statement_id":0,"series":[{"name":"m","columns":["time","v"],'
                  b'"values":[["2020-01-01T00:00:00Z",7]]}]}]}\n')

        class Handler(http.server.BaseHTTPRequestHandler):
            left = cuts

            def do_POST(self):
                self.rfile.read(int(self.headers.get('Content-Length', 0)))
                self.send_response(200)
                self.send_header('Content-Type', 'application/json')
                self.send_header('Content-Length', str(len(answer)))
                self.end_headers()
                cut = Handler.left > 0
                Handler.left -= 1
                self.wfile.write(answer[:60] if cut else answer)
                self.close_connection = cut

            do_GET = do_POST

            def log_message(self, *args):
                pass

        self.server = http.server.ThreadingHTTPServer(('127.0.0.1', 0), Handler)
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    url = property(lambda self: f'http://127.0.0.1:{self.server.server_address[1]}')


class QueriesAndWrites(SharedServers):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.influx = cls.start_influxdb()
        cls.influx.write([f'load,host=a v={i},s="x{i}",b=true,n={i}i {START + i}' for i in range(ROWS)])
        cls.member = cls.start_member(sys.argv[1], cls.influx.make_section())

    def test_the_server_starts_while_influxdb_is_down(self):
        """The server starts without InfluxDB; tasks continue once it is available."""
        influx = self.influx
        influx.stop()
        member = self.start_member(sys.argv[1], influx.make_section(), 'early')
        define(member, 'early', """batch
    |query('SELECT v FROM d.autogen.early')
        .period(1m)
        .every(300ms)
    |httpOut('last')
""")
        wait_for('it is told', lambda: str(influx.http) in member.log.read_text())
        influx.start()
        influx.write([f'early v=3 {int(time.time()) - 2}'])
        wait_for('the task goes on', lambda: call(member, 'GET', '/tasks/early/last')[1]['series'])
        member.stop()

    def test_a_batch_task_writes_back_what_it_queried(self):
        """A task that queries now and writes what it finds back."""
        influx, member = self.influx, self.member
        now = int(time.time())
        influx.write([f'cpu,host=a v={i} {now - 5 + i}' for i in range(5)] + [f'cpu,host=b v=7 {now - 3}'])
        define(member, 'live', '''batch
    |query('SELECT max(v) AS v FROM "d"."autogen"."cpu"')
        .period(1m)
        .every(1s)
        .groupBy('host')
    |influxDBOut()
        .database('out')
        .measurement('found')
        .flushInterval(100ms)
        .create()
''')
        found = wait_for('results of the live task', lambda: (lambda r: len(r) >= 2 and r)(rows(influx.query(
            'SELECT last(v) FROM found GROUP BY host', 'out'))), 20)
        self.assertEqual(found, [['a', 4], ['b', 7]], 'a live batch task writes back what it queried')
        _, task = call(member, 'GET', '/tasks/live')
        if task['stats']['node-stats']['query1']['batches_queried'] < 2:
            raise Failed('batches are not counted')
        call(member, 'DELETE', '/tasks/live')

    def test_a_recorded_series_in_chunks_is_one_batch(self):
        """Many rows, so that InfluxDB answers in chunks; recorded, replayed twice."""
        influx, member = self.influx, self.member
        define(member, 'past', '''batch
    |query('SELECT v FROM "d"."autogen"."load"')
        .period(12h)
        .every(12h)
        .groupBy('host')
    |count('v')
    |influxDBOut()
        .database('out')
        .measurement('counted')
        .create()
''', status='disabled')
        call(member, 'POST', '/recordings/batch', {'id': 'rec', 'task': 'past', 'start': '2019-12-31T12:00:00Z',
                                                   'stop': '2020-01-01T12:00:00Z'})
        state = ended(member, '/recordings/rec')
        if state['size'] < 1000:
            raise Failed(f'the recording has {state["size"]} bytes')
        for replay in 'one', 'two':
            call(member, 'POST', '/replays', {'id': replay, 'task': 'past', 'recording': 'rec', 'recording-time': True})
            ended(member, f'/replays/{replay}')
        found = wait_for('what the replay wrote', lambda: influx.query('SELECT count FROM counted', 'out'))
        self.assertEqual(found[0]['values'], [['2020-01-01T12:00:00Z', ROWS]], 'a series in chunks is one batch')

    def test_a_query_is_replayed_into_a_stream_task(self):
        """A query's answer through a stream task."""
        influx, member = self.influx, self.member
        define(member, 'stream', '''stream
    |from()
        .measurement('load')
        .groupBy('host')
    |window()
        .period(1h)
        .every(1h)
        .align()
    |sum('v')
    |influxDBOut()
        .database('out')
        .measurement('summed')
        .create()
''', 'stream', 'disabled')
        call(member, 'POST', '/replays/query', {
            'id': 'live-query', 'task': 'stream', 'recording-time': True,
            'query': 'SELECT v FROM "d"."autogen"."load" WHERE time < \'2020-01-01T02:00:00Z\' GROUP BY host'})
        ended(member, '/replays/live-query')
        found = wait_for('sums', lambda: rows(influx.query('SELECT sum FROM summed GROUP BY host', 'out')))
        self.assertEqual(found, [['a', sum(range(3600))]], 'a query is replayed into a stream task')

    def test_mistakes_have_the_words_of_influxdb(self):
        """InfluxDB's own words."""
        member = self.member
        for query, words in (('SELECT nope( FROM "d"."autogen"."load"', 'found FROM'),
                             ('SELECT nosuch(v) FROM "d"."autogen"."load"', 'undefined function nosuch()')):
            call(member, 'POST', '/recordings/query', {'id': 'bad', 'type': 'stream', 'query': query})
            state = wait_for('the recording fails', lambda: (lambda s: s if s['status'] == 'failed' else None)(
                call(member, 'GET', '/recordings/bad')[1]))
            if words not in state['error']:
                raise Failed(f'{query}: {state["error"]}')
            call(member, 'DELETE', '/recordings/bad')

    def test_flux_tables_are_batches(self):
        member = self.member
        two = InfluxDBMock('2.7.12', 'tok', buckets=['b'])
        two.buckets['b'] = [('cpu', {'host': 'a'}, {'usage': 15.5}, START * 10**9), ('cpu', {'host': 'b'}, {'usage': 99}, START * 10**9)]
        override(member, '', {'add': {'name': 'two', 'enabled': True, 'urls': [two.url], 'token': 'tok',
                                      'disable-subscriptions': True}})
        text = 'from(bucket: "b") |> range(start: -1m)'
        define(member, 'flux', f"""batch
    |queryFlux('''{text}''')
        .cluster('two')
        .org('my org')
        .period(1m)
        .every(500ms)
    |httpOut('last')
""")

        def found():
            try:
                _, last = call(member, 'GET', '/tasks/flux/last')
            except Failed:
                return None
            got = [[s['name'], s['tags']['host'], s['tags']['_field'], s['values']] for s in last['series'] or []]
            return got if len(got) > 1 else None
        self.assertEqual(wait_for('the answer in Flux', found),
                         [['cpu', 'a', 'usage', [['2020-01-01T00:00:00Z', 15.5]]], ['cpu', 'b', 'usage', [['2020-01-01T00:00:00Z', 99]]]],
                         'Flux tables are batches')
        path, headers, body = two.requests[0]
        authorization, body = headers['Authorization'], json.loads(body)
        self.assertEqual((path, authorization, body['type'], body['query'], body['dialect']),
                         ('/api/v2/query?org=my%20org', 'Token tok', 'flux', text,
                             {'annotations': ['datatype', 'default', 'group'], 'delimiter': ',', 'header': True}),
                         'as the API wants it')
        self.record_flux(member)
        call(member, 'DELETE', '/tasks/flux')
        override(member, '', {'remove': ['two']})
        two.stop()

    def test_influxdb_3_is_queried_and_written_to(self):
        """A batch task asks it and writes back."""
        member = self.member
        three = InfluxDBMock('3.2.1', 'secret')
        three.buckets['d'] = [('cpu', {'host': 'a'}, {'v': 4.0}, START * 10**9), ('cpu', {'host': 'b'}, {'v': 7.0}, START * 10**9)]
        override(member, '', {'add': {'name': 'three', 'enabled': True, 'urls': [three.url], 'token': 'secret',
                                      'disable-subscriptions': True}})
        define(member, 'three', """batch
    |query('SELECT max(v) AS v FROM "d"."autogen"."cpu"')
        .cluster('three')
        .period(1m)
        .every(300ms)
        .groupBy('host')
    |influxDBOut()
        .cluster('three')
        .database('out')
        .retentionPolicy('week')
        .measurement('found')
        .flushInterval(100ms)
        .create()
""")
        found = wait_for('results in InfluxDB 3', lambda: (lambda p: len(p) >= 2 and p)(three.buckets.get('out/week', [])))
        self.assertEqual(sorted({(name, tags['host'], fields['v']) for name, tags, fields, _ in found}),
                         [('found', 'a', 4.0), ('found', 'b', 7.0)], 'InfluxDB 3 is asked and written to')
        if 'failed to create database' in member.log.read_text():
            raise Failed('InfluxDB 3 makes its databases itself')
        call(member, 'DELETE', '/tasks/three')
        override(member, '', {'remove': ['three']})
        three.stop()

    def test_each_release_gets_right_times_and_all_good_lines(self):
        member, at = self.member, (START + 3723) * 10**9 + 123456789
        units = {'n': 1, 'us': 10**3, 'ms': 10**6, 's': 10**9, 'm': 60 * 10**9, 'h': 3600 * 10**9}
        for version in InfluxDBMock.RELEASES:
            mock, name = InfluxDBMock(version, buckets=['o']), 'v' + version.replace('.', '')
            self.addCleanup(mock.stop)
            override(member, '', {'add': {'name': name, 'enabled': True, 'urls': [mock.url], 'disable-subscriptions': True}})
            define(member, name, ''.join(f"stream|from().measurement('{name}')|influxDBOut().cluster('{name}').database('o')"
                                         f".measurement('{unit}').precision('{unit}').buffer(6)\n" for unit in units), 'stream')
            member.write(''.join(f'{name},host={i} v={i}{"i" * (i % 2)} {at}\n' for i in range(6)), 'd')
            wait_for(f'the points in {version}', lambda m=mock: len(m.buckets['o']) >= 3 * len(units))
            self.assertCountEqual([(unit, fields['v'], ns) for unit, _, fields, ns in mock.buckets['o']],
                                  [(unit, v, at - at % ns) for unit, ns in units.items() for v in (0, 2, 4)], version)
            if mock.major == 3:
                refused = member.client('kapacitor-ctl', 'queue', 'export', '-refused', name)[1].splitlines()
                self.assertCountEqual([line for line in refused if not line.startswith('#')],
                                      [f'{unit},host={v} v={v}i {at - at % ns}' for unit, ns in units.items() for v in (1, 3, 5)])
            call(member, 'DELETE', f'/tasks/{name}')
            override(member, '', {'remove': [name]})

    def test_a_long_series_is_one_batch_with_each_release(self):
        """Results in several chunks, which InfluxDB 3.0 to 3.6 do not mark: each series is one batch."""
        member = self.member
        for version in InfluxDBMock.RELEASES:
            long = InfluxDBMock(version, buckets=['d'])
            long.buckets['d'] = [('m', {'host': host}, {'v': 1.0}, START * 10**9 + i) for host, n in (('a', 25000), ('b', 10000), ('c', 3)) for i in range(n)]
            answered = answer_once(long)  # The mock computes for a second, which takes many on a busy machine.
            override(member, '', {'add': {'name': 'long', 'enabled': True, 'urls': [long.url], 'disable-subscriptions': True}})
            define(member, 'long', """batch
    |query('SELECT v FROM d.autogen.m')
        .cluster('long')
        .period(1m)
        .every(500ms)
        .groupBy('host')
    |count('v')
    |httpOut('last')
""")
            if not answered.wait(60):
                raise Failed(f'InfluxDB {version} has not answered a query')
            counts = wait_for('all series', lambda: (lambda s: len(s) == 3 and s)(call(member, 'GET', '/tasks/long/last')[1]['series'] or []))
            self.assertEqual({s['tags']['host']: s['values'][0][1] for s in counts}, {'a': 25000, 'b': 10000, 'c': 3},
                             f'InfluxDB {version}: a series is one batch, however long')
            call(member, 'DELETE', '/tasks/long')
            override(member, '', {'remove': ['long']})
            long.stop()

    def test_queued_points_arrive_whole_in_influxdb_3(self):
        """What waits on disk arrives whole at versions of InfluxDB 3 that read one gzip member of a request."""
        member = self.member
        three = InfluxDBMock('3.2.1')
        unpack, away = three.write, threading.Event()
        three.write = lambda *asked: (503, {'error': 'not ready'}) if away.is_set() else unpack(*asked)
        away.set()
        override(member, '', {'add': {'name': 'away', 'enabled': True, 'urls': [three.url], 'disable-subscriptions': True}})
        define(member, 'away', """stream
    |from()
        .measurement('away')
    |influxDBOut()
        .cluster('away')
        .database('o')
        .flushInterval(20ms)
""", 'stream')
        for i in range(12):     # apart, so that each is a record of its own on disk
            member.write(f'away v={i} {START + i}', 'd', 'autogen', 's')
            time.sleep(.05)
        wait_for('a write fails', lambda: three.requests)
        member.stop()
        member.start()
        away.clear()
        call(member, 'POST', '/influxdb/queues/away', {'action': 'retry'})
        wait_for('all points', lambda: len({at for *_, at in three.buckets.get('o', [])}) == 12)
        call(member, 'DELETE', '/tasks/away')
        override(member, '', {'remove': ['away']})
        three.stop()

    def record_flux(self, member):
        """The answers in Flux as a recording, which the task gets again."""
        member.client('kapacitor', 'record', 'batch', '-task', 'flux', '-past', '1s', '-recording-id', 'flux')
        with zipfile.ZipFile(member.folder / 'data/replay/flux.brpl') as archive:
            batches = [json.loads(line) for line in archive.read('0').decode().splitlines()]
        self.assertEqual([(b['name'], b['tags']['host'], b['points'][0]['fields']) for b in batches[:2]],
                         [('cpu', 'a', {'_value': 15.5}), ('cpu', 'b', {'_value': 99})], 'Flux is recorded')
        member.client('kapacitor', 'replay', '-task', 'flux', '-recording', 'flux', '-rec-time', '-replay-id', 'flux')
        stats = ended(member, '/replays/flux')['stats']['node-stats']
        self.assertEqual(stats['http_out2']['collected'], len(batches), 'and replayed')

    def test_a_response_that_ends_early_is_an_error(self):
        """An answer that ends early is an error of that query; the next one works."""
        member = self.member
        cutting = Cutting(2)
        override(member, '', {'add': {'name': 'cutting', 'enabled': True, 'urls': [cutting.url], 'disable-subscriptions': True}})
        define(member, 'cut', """batch
    |query('SELECT v FROM d.autogen.m')
        .cluster('cutting')
        .period(1m)
        .every(200ms)
    |httpOut('last')
""")
        wait_for('the next query works', lambda: call(member, 'GET', '/tasks/cut/last')[1]['series'])
        errors = call(member, 'GET', '/tasks/cut')[1]['stats']['node-stats']['query1']['errors']
        self.assertEqual(errors, 2, 'answers that are cut short are counted')
        call(member, 'DELETE', '/tasks/cut')
        override(member, '', {'remove': ['cutting']})
        cutting.server.shutdown()
        cutting.server.server_close()

    def test_an_influxdb_that_hangs_delays_no_other(self):
        """Queries that are not answered hold up no others."""
        influx, member = self.influx, self.member
        over, asked = threading.Event(), threading.Event()

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                asked.set()
                over.wait(60)
                self.close_connection = True

            def log_message(self, *args):
                pass
        server = http.server.ThreadingHTTPServer(('127.0.0.1', 0), Handler)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        override(member, '', {'add': {'name': 'hanging', 'enabled': True, 'urls': [f'http://127.0.0.1:{server.server_address[1]}'],
                                      'disable-subscriptions': True}})
        query = '''batch
    |query('SELECT v FROM d.autogen.m')
        .cluster('hanging')
        .period(1m)
        .every(100ms)
    |log()
'''
        define(member, 'hanging', query * 70)
        wait_for('a query hangs', asked.is_set)
        influx.write([f'm v=3 {int(time.time()) - 2}'])
        define(member, 'answered', query.replace("        .cluster('hanging')\n", '').replace('log()', "httpOut('last')"))
        wait_for('a query that is answered', lambda: call(member, 'GET', '/tasks/answered/last')[1]['series'])
        call(member, 'DELETE', '/tasks/hanging')
        call(member, 'DELETE', '/tasks/answered')
        override(member, '', {'remove': ['hanging']})
        over.set()
        server.shutdown()
        server.server_close()

    def test_a_restart_of_influxdb_loses_no_point(self):
        """What a task writes while InfluxDB is down is there when it is up again."""
        influx, member = self.influx, self.member
        define(member, 'kept', """stream
    |from()
        .measurement('kept')
    |influxDBOut()
        .database('d')
        .flushInterval(100ms)
""", 'stream')
        influx.stop()
        member.write('\n'.join(f'kept v={i} {START + i}' for i in range(1000)), 'd', 'autogen', 's')
        wait_for('a write fails', lambda: 'will be repeated' in member.log.read_text())
        influx.start()
        wait_for('what was written meanwhile', lambda: [s for s in influx.query('SELECT count(v) FROM kept') if s['values'][0][1] == 1000], 40)
        found = influx.query('SELECT count(v), sum(v) FROM kept')  # During a write its two columns may not agree.
        self.assertEqual(found[0]['values'][0][1:], [1000, sum(range(1000))], 'a restart of InfluxDB loses nothing')
        call(member, 'DELETE', '/tasks/kept')

    def test_https_needs_a_known_authority(self):
        """HTTPS: refused when the authority is unknown, until it is known; the next URL when one is down."""
        folder, member = self.folder, self.member
        influx = InfluxDB(folder, 'secure', subscriber=False, https=True)
        influx.start()
        try:
            influx.query('CREATE DATABASE d')
            influx.write(['cpu,host=tls v=7 1577836800'])
            nobody, = free_ports(1)
            override(member, '', {'add': {'name': 'secure', 'enabled': True, 'urls': [f'https://127.0.0.1:{nobody}', influx.url],
                                          'disable-subscriptions': True}})
            tested = call(member, 'POST', '/service-tests/influxdb', {'cluster': 'secure'})[1]
            self.assertEqual((tested['success'], 'certificate' in tested['message']), (False, True), 'an unknown authority')
            override(member, '/secure', {'set': {'ssl-ca': str(influx.certificate)}})
            tested = call(member, 'POST', '/service-tests/influxdb', {'cluster': 'secure'})[1]
            self.assertEqual(tested, {'success': True, 'message': ''}, 'a known one, at the second URL')
            override(member, '/secure', {'set': {'insecure-skip-verify': True}, 'delete': ['ssl-ca']})
            call(member, 'POST', '/recordings/query', {'id': 'tls', 'type': 'stream', 'cluster': 'secure',
                                                       'query': 'SELECT v FROM d.autogen.cpu'})
            ended(member, '/recordings/tls')
            override(member, '', {'remove': ['secure']})
        finally:
            influx.stop()


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
