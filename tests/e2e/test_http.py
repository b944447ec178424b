#!/usr/bin/env python3
"""The HTTP server under clients that behave badly, and the services around it, from a real process.

usage: test_http.py DEBUG_BUILD [RELEASE_BUILD]
"""
import gzip
import json
import os
import pathlib
import re
import resource
import signal
import socket
import sqlite3
import struct
import sys
import threading
import time
import unittest
import unittest.mock
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import SOAK, Cluster, Failed, Sink, soak_only, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
PING = b'GET /kapacitor/v1/ping HTTP/1.1\r\nHost: a\r\n\r\n'


class WithServer(unittest.TestCase):
    config = '[stats]\n  stats-interval = "100ms"\n'

    def setUp(self):
        self.cluster = Cluster(BUILD, ('serverA',), self.config)
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.server = self.cluster.members[0]
        self.server.start()

    def connect(self):
        s = socket.create_connection(('127.0.0.1', self.server.http), timeout=10)
        self.addCleanup(s.close)
        return s

    def answer(self, s):
        """One answer: status and body."""
        data = b''
        while b'\r\n\r\n' not in data:
            piece = s.recv(65536)
            if not piece:
                return (int(data.split()[1]) if data else 0), b''
            data += piece
        head, body = data.split(b'\r\n\r\n', 1)
        length = re.search(rb'(?i)content-length: (\d+)', head)
        want = int(length[1]) if length else 0
        while len(body) < want:
            body += s.recv(65536)
        return int(head.split()[1]), body

    def open_files(self):
        return len(list(pathlib.Path(f'/proc/{self.server.process.pid}/fd').iterdir()))

    def resident(self):
        return int(pathlib.Path(f'/proc/{self.server.process.pid}/statm').read_text().split()[1]) * 4096


class RequestLog(unittest.TestCase):
    def test_by_default_only_writes_that_fail_are_logged(self):
        for setting, statuses in (('', ['400']), ('log-accepted-writes = true', ['204', '400'])):
            with Cluster(BUILD, ('serverA',)) as cluster:
                server = cluster.members[0]
                server.config.write_text(server.config.read_text().replace('log-enabled = false', setting))
                server.start()
                paths = ('/write?db=d', '/kapacitor/v1/write?db=d', '/api/v2/write?bucket=d', '/api/v3/write_lp?db=d')
                for path in paths:
                    self.assertEqual([server.request('POST', path, body)[0] for body in ('m v=1', 'm v=')], [204, 400])
                server.request('GET', '/query?q=SHOW+DATABASES')
                server.stop()
                logged = re.findall(r'uri="?\S*/(write|query).* status=(\d+)', server.log.read_text())
                self.assertCountEqual(logged, [('query', '200')] + [('write', status) for status in statuses] * len(paths))


class Senders(WithServer):
    def test_a_slow_sender_holds_up_nobody(self):
        slow = self.connect()
        body = b'm,h=a v=1 1\n'
        slow.sendall(b'POST /write?db=d&rp=r HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n' % len(body))
        for i in range(len(body)):
            slow.sendall(body[i:i + 1])
            started = time.monotonic()
            self.assertEqual(self.server.request('GET', '/kapacitor/v1/ping')[0], 204)  # the next byte is sent only after this answer
            if SOAK:
                self.assertLess(time.monotonic() - started, 2)
        self.assertEqual(self.answer(slow)[0], 204)

    def test_a_half_closed_socket_gets_its_answer(self):
        s = self.connect()
        s.sendall(PING)
        s.shutdown(socket.SHUT_WR)
        self.assertEqual(self.answer(s)[0], 204)

    def test_requests_that_break_off_cost_little(self):
        """Their sockets go within seconds, not only with the idle timeout."""
        before, files = self.resident(), self.open_files()
        for i in range(400):
            with socket.create_connection(('127.0.0.1', self.server.http)) as s:
                s.sendall(b'POST /write?db=d HTTP/1.1\r\nHost: a\r\nContent-Length: 1000\r\n\r\nm v='[:20 + i % 80])
        self.assertEqual(self.server.request('GET', '/kapacitor/v1/ping')[0], 204)
        self.assertLess(self.resident() - before, 64 << 20)
        wait_for('their sockets are closed', lambda: self.open_files() < files + 10, 30)

    def test_a_reader_of_an_endless_answer_that_leaves_is_let_go(self):
        self.server.request('POST', '/kapacitor/v1/loglevel', {'level': 'error'})  # nothing is logged that would fail
        files = self.open_files()
        for _ in range(20):
            with self.connect() as s:
                s.sendall(b'GET /kapacitor/v1preview/logs HTTP/1.1\r\nHost: a\r\n\r\n')
                self.assertIn(b' 200 ', s.recv(4096))
        wait_for('their sockets are closed', lambda: self.open_files() < files + 5, 30)

    def test_pipelined_requests_are_answered_in_order(self):
        s = self.connect()
        s.sendall(PING * 20 + b'GET /kapacitor/v1/nothing HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n')
        data = b''
        while piece := s.recv(65536):
            data += piece
        self.assertEqual([int(x) for x in re.findall(rb'HTTP/1.1 (\d+)', data)], [204] * 20 + [404])

    def test_chunked_bodies(self):
        s = self.connect()
        s.sendall(b'POST /write?db=d&rp=r HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n'
                  b'4\r\nm,h=\r\n8\r\na v=1 1\n\r\n0\r\n\r\n')
        self.assertEqual(self.answer(s)[0], 204)
        s = self.connect()
        s.sendall(b'POST /write?db=d HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\nnonsense\r\n')
        self.assertIn(self.answer(s)[0], (0, 400))
        self.assertEqual(self.server.request('GET', '/kapacitor/v1/ping')[0], 204)


class Texts(WithServer):
    def test_invalid_utf8_is_an_error_or_harmless(self):
        status, _ = self.server.request('POST', '/kapacitor/v1/tasks', b'{"id":"\xff","script":"\xfe"}')
        self.assertEqual(status, 400)
        status, body = self.server.request('GET', '/kapacitor/v1/tasks/%ff%00%fe')
        self.assertEqual(status, 404)
        json.loads(body)

    def test_what_is_not_known_is_named_and_does_no_harm(self):
        base = self.server.url + '/kapacitor/v1'
        with urllib.request.urlopen(base + '/tasks?patern=x&limit=1') as answer:
            self.assertEqual(answer.headers['X-Kapacitor-Warning'], 'unknown parameter "patern", did you mean "pattern"?')
        with urllib.request.urlopen(base + '/tasks?pattern=x&limit=&replay-id=') as answer:
            self.assertIsNone(answer.headers['X-Kapacitor-Warning'])
        for path, body, want in (('/recordings/stream', {'tsk': 'x'}, 'no task exists (unknown member "tsk", did you mean "task"?)'),
                                 ('/users', {'nme': 'x'}, 'not understood (unknown member "nme", did you mean "name"?)')):
            self.assertIn(want, json.loads(self.server.request('POST', '/kapacitor/v1' + path, body)[1])['error'])
        status, text = self.server.request('POST', '/write?database=d', 'm v=1')
        self.assertEqual((status, text), (400, 'database is required (unknown parameter "database")\n'))
        names = '&'.join(f'a{i}=' + 'x' * 40 for i in range(200))
        with urllib.request.urlopen(f'{base}/tasks?{names}') as answer:
            self.assertRegex(answer.headers['X-Kapacitor-Warning'], '; and 192 more$')

    def test_a_path_does_not_lead_out(self):
        for path in ('/../../../etc/passwd', '/kapacitor/v1/../../etc/passwd', '/kapacitor/v1/%2e%2e/%2e%2e/etc/passwd',
                     '/kapacitor/v1/recordings/..%2f..%2fetc%2fpasswd', '/kapacitor/v1/storage/stores/../../x'):
            status, body = self.server.request('GET', path)
            self.assertNotIn('root:', body)
            self.assertNotEqual(status, 200, path)

    def test_huge_headers_and_bodies_are_refused(self):
        s = self.connect()
        s.sendall(b'GET /kapacitor/v1/ping HTTP/1.1\r\nHost: a\r\n')
        try:
            for _ in range(200):
                s.sendall(b'X-A: ' + b'a' * 8000 + b'\r\n')
            s.sendall(b'\r\n')
        except OSError:
            pass
        try:
            self.assertIn(self.answer(s)[0], (0, 413, 414, 431, 400))
        except OSError:
            pass
        self.assertEqual(self.server.request('GET', '/kapacitor/v1/ping')[0], 204)


class Bodies(WithServer):
    """[http] max-write-size is small here; whatever comes, memory stays where it was."""
    config = WithServer.config

    def setUp(self):
        super().setUp()
        self.server.stop()
        text = self.server.config.read_text().replace('[http]\n', '[http]\n  max-write-size = 1000000\n')
        self.server.config.write_text(text)
        self.server.start()
        self.before = self.resident()

    def tearDown(self):
        self.assertLess(self.resident() - self.before, 96 << 20)

    def test_too_large_with_a_length(self):
        status, body = self.server.request('POST', '/write?db=d', b'm v=1 1\n' * 20_000_000)
        self.assertEqual((status, body), (413, 'request body is too large, the limit is 1000000 bytes\n'))
        status, body = self.server.request('POST', '/kapacitor/v1/tasks', b' ' * 50_000_000)
        self.assertEqual(status, 413)
        self.assertIn('request body is too large', json.loads(body)['error'])

    def test_too_large_in_chunks(self):
        s = self.connect()
        s.sendall(b'POST /write?db=d HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n')
        for _ in range(100):
            s.sendall(b'%x\r\n' % 1_000_000 + b'm' * 1_000_000 + b'\r\n')
        s.sendall(b'0\r\n\r\n')
        self.assertEqual(self.answer(s), (413, b'request body is too large, the limit is 1000000 bytes\n'))

    def test_too_large_when_unpacked(self):
        bomb = gzip.compress(b'm v=1 1\n' * 40_000_000, 1)
        self.assertLess(len(bomb), 5_000_000)
        status, _ = self.server.request('POST', '/write?db=d', bomb, {'Content-Encoding': 'gzip'})
        self.assertEqual(status, 413)

    def test_lengths_that_cannot_be(self):
        for length in (b'-1', b'99999999999999999999', b'1e3', b'12 13'):
            s = self.connect()
            s.sendall(b'POST /write?db=d HTTP/1.1\r\nHost: a\r\nContent-Length: ' + length + b'\r\n\r\nm v=1 1')
            try:
                self.assertIn(self.answer(s)[0], (0, 400, 413), length)
            except OSError:
                pass
        self.assertEqual(self.server.request('GET', '/kapacitor/v1/ping')[0], 204)

    def test_many_parameters_and_odd_ones(self):
        for count, want in ((256, 200), (257, 414), (600, 414), (5000, 414)):
            query = '&'.join(f'a{i}=%{i % 256:02x}' for i in range(count))
            s = self.connect()
            s.sendall(b'GET /kapacitor/v1/tasks?' + query.encode() + b' HTTP/1.1\r\nHost: a\r\n\r\n')
            try:
                self.assertIn(self.answer(s)[0], (want, 0 if count > 2000 else want), count)
            except OSError:
                self.assertGreater(count, 2000)
        for query in ('%', '%zz', 'pattern=%', 'pattern', '=', '&&&', 'pattern=%00', 'limit=-1', 'limit=99999999999999999999'):
            self.assertIn(self.server.request('GET', '/kapacitor/v1/tasks?' + query)[0], (200, 400), query)


class Many(WithServer):
    COUNT = 10000

    def setUp(self):
        options = os.environ.get('ASAN_OPTIONS', '') + ':quarantine_size_mb=8'  # what is freed is to be seen as such
        self.enterContext(unittest.mock.patch.dict(os.environ, ASAN_OPTIONS=options))
        super().setUp()

    def open_all(self):
        sockets = []
        for _ in range(self.COUNT):
            sockets.append(socket.create_connection(('127.0.0.1', self.server.http), timeout=60))
            sockets[-1].sendall(PING)
        return sockets

    @soak_only
    def test_ten_thousand_connections_and_no_leak(self):
        """All open at one time, each asks twice; the server's own limit of open files is raised by itself."""
        soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        if hard < self.COUNT + 1000:
            self.skipTest(f'the system grants {hard} open files')
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
        self.addCleanup(resource.setrlimit, resource.RLIMIT_NOFILE, (soft, hard))
        sizes = [self.resident()]
        for _ in range(2):
            sockets = self.open_all()
            self.assertEqual({self.answer(s)[0] for s in sockets}, {204})
            self.assertGreater(self.open_files(), self.COUNT)
            for s in sockets:
                s.sendall(PING)
            self.assertEqual({self.answer(s)[0] for s in sockets}, {204})
            sizes.append(self.resident())
            for s in sockets:
                s.close()
            wait_for('all are closed', lambda: self.open_files() < 150, 30)
        print('resident, MiB: %s' % [n >> 20 for n in sizes + [self.resident()]])
        self.assertLess(sizes[2] - sizes[1], 64 << 20, sizes)


class Services(WithServer):
    config = WithServer.config + '[[slack]]\n  enabled = true\n  url = "http://127.0.0.1:1/old"\n'

    def test_an_override_is_used_by_the_next_test_and_kept_over_a_restart(self):
        sink = Sink()
        self.addCleanup(sink.close)
        path = '/kapacitor/v1/service-tests/slack'
        self.assertFalse(json.loads(self.server.request('POST', path, {'channel': '#c'})[1])['success'])
        self.server.post('/config/slack/', {'set': {'url': sink.url}})
        got = json.loads(self.server.request('POST', path, {'channel': '#c', 'message': 'hello'})[1])
        self.assertEqual(got, {'success': True, 'message': ''})
        self.server.stop()
        self.server.start()
        shown = self.server.get('/config/slack/')
        self.assertIs(shown['options']['url'], True)
        self.assertTrue(json.loads(self.server.request('POST', path, {})[1])['success'])
        code, out = self.server.client('kapacitor', 'service-tests', 'sla*')
        self.assertRegex(out, r'(?m)^slack +true')

    def test_the_server_watches_itself(self):
        self.server.post('/tasks', {'id': 'self', 'status': 'enabled', 'dbrps': [{'db': '_kapacitor', 'rp': 'autogen'}],
                                    'script': "stream|from().measurement('kapacitor')|httpOut('x')"})

        def counted():
            """Figures that were gathered while the task was being defined do not have it yet."""
            series = self.server.get('/tasks/self/x')['series']
            return series if series and series[0]['values'][0][1] else None
        series = wait_for('statistics arrive', counted)
        self.assertEqual(series[0]['columns'], ['time', 'num_enabled_tasks', 'num_subscriptions', 'num_tasks', 'uptime'])
        self.assertEqual(series[0]['values'][0][1:4], [1, 0, 1])
        self.assertGreater(series[0]['values'][0][4], 0)

    def test_every_measurement_of_the_reference_is_written(self):
        """With its fields; tags are looked at where it has some beside host and IDs."""
        self.server.post('/tasks', {'id': 'all', 'status': 'enabled', 'dbrps': [{'db': '_kapacitor', 'rp': 'autogen'}, {'db': 'd', 'rp': 'r'}],
                                    'script': "stream|from().groupBy(*).groupByMeasurement()|httpOut('x')"
                                              "|alert().crit(lambda: TRUE).topic('t')"})
        self.server.write('m v=1 1', db='d', rp='r')
        wanted = {'kapacitor': {'num_enabled_tasks', 'num_subscriptions', 'num_tasks', 'uptime'},
                  'ingress': {'points_received'}, 'edges': {'collected', 'emitted'}, 'topics': {'collected'}, 'load': {'errors'},
                  'nodes': {'avg_exec_time_ns', 'errors', 'working_cardinality', 'alerts_triggered', 'alerts_inhibited',
                            'oks_triggered', 'infos_triggered', 'warns_triggered', 'crits_triggered'},
                  'runtime': {'Alloc', 'TotalAlloc', 'Sys', 'Lookups', 'Mallocs', 'Frees', 'HeapAlloc', 'HeapSys', 'HeapIdle',
                              'HeapInUse', 'HeapReleased', 'HeapObjects', 'PauseTotalNs', 'NumGC', 'NumGoroutine'}}
        tags = {'ingress': {'task_master', 'database', 'retention_policy', 'measurement'}, 'topics': {'id'},
                'nodes': {'task', 'node', 'type', 'kind'}, 'edges': {'task', 'parent', 'child', 'type'}}

        def found():
            fields, names = {}, {}
            for s in self.server.get('/tasks/all/x')['series'] or []:
                fields.setdefault(s['name'], set()).update(s['columns'][1:])
                names.setdefault(s['name'], set()).update(s.get('tags', {}))
            missing = {m: f - fields.get(m, set()) for m, f in wanted.items() if not f <= fields.get(m, set())}
            t = {m: t | {'host', 'cluster_id', 'server_id'} for m, t in tags.items()}
            missing.update({m: v - names.get(m, set()) for m, v in t.items() if not v <= names.get(m, set())})
            last.clear(), last.update(missing)
            return not missing
        last = {}
        try:
            wait_for('all are there', found)
        except Failed:
            self.fail(f'missing: {last}')

    def test_a_profile_shows_where_time_goes(self):
        path = '/kapacitor/v1/debug/pprof/profile?seconds=1'
        self.assertEqual(self.server.request('GET', path)[0], 403)
        self.server.stop()
        self.server.config.write_text(self.server.config.read_text().replace('[http]', '[http]\n  pprof-enabled = true'))
        self.server.start()
        found = []
        thread = threading.Thread(target=lambda: found.append(urllib.request.urlopen(self.server.url + path).read()))
        thread.start()
        lines = '\n'.join(f'm,h=a{i} v=1 1' for i in range(5000))
        while thread.is_alive():
            self.server.write(lines)
        words = struct.unpack_from('<8Q', found[0])
        self.assertEqual(words[:6], (0, 3, 0, 10000, 0, 1))  # a header, a first sample that was seen once
        self.assertIn(b'/cmd/kapacitord\n', found[0])
        self.assertEqual(self.server.request('GET', path.replace('=1', '=0'))[0], 400)
        self.assertIn('-config\0', self.server.request('GET', '/kapacitor/v1/debug/pprof/cmdline')[1])

    def test_metrics_are_grouped_and_well_formed(self):
        status, text = self.server.request('GET', '/metrics')
        self.assertEqual(status, 200)
        names = []
        for line in text.splitlines():
            if line.startswith('#'):
                self.assertRegex(line, r'^# (HELP [a-z_0-9A-Z]+ \S.*|TYPE [a-z_0-9A-Z]+ (gauge|counter))$')
                continue
            self.assertRegex(line, r'^[a-z_0-9A-Z]+(\{([a-z_]+="([^"\\]|\\.)*",?)+\})? -?[0-9.e+-]+$')
            name = re.split(r'[{ ]', line)[0]
            if not names or names[-1] != name:
                names.append(name)
        self.assertEqual(len(names), len(set(names)))
        for name in ('kapacitor_httpd_req_total', 'kapacitor_tasks', 'kapacitor_cluster_members', 'kapacitor_alerts_delivered_total',
                     'process_resident_memory_bytes', 'process_open_fds', 'process_start_time_seconds'):
            self.assertIn(name, names)
        self.assertFalse([n for n in names if n.startswith('kapacitor_kapacitor')])
        # Scrapers may still send the parameter "names", which changes nothing.
        request = urllib.request.Request(self.server.url + '/metrics?names=2', headers={'Accept-Encoding': 'gzip'})

        def packed():
            with urllib.request.urlopen(request) as answer:
                return gzip.decompress(answer.read()).decode()

        def heads(text):
            return [line for line in text.splitlines() if line.startswith('#')]
        # The server's own statistics may have become the first points meanwhile.
        wait_for('both forms have the same', lambda: heads(packed()) == heads(self.server.request('GET', '/metrics')[1]))

    def test_a_backup_is_a_database_with_the_definitions(self):
        self.server.post('/tasks', {'id': 'kept', 'dbrps': [{'db': 'd', 'rp': 'r'}], 'script': 'stream|from()'})
        target = self.server.folder / 'backup.db'
        self.server.client('kapacitor', 'backup', str(target))
        self.assertEqual(target.stat().st_mode & 0o777, 0o600)
        db = sqlite3.connect(target)
        self.addCleanup(db.close)
        self.assertIn('kept', '\n'.join(db.iterdump()))

    def test_an_endpoint_reads_the_value_that_it_is_told_of(self):
        read = []

        class Reader(Sink):
            def admits(_, member, event):
                read.append(self.server.get('/tasks/page/now')['series'][0]['values'][0][1])
                return True
        sink = Reader()
        self.addCleanup(sink.close)
        self.server.post('/tasks', {'id': 'page', 'status': 'enabled', 'dbrps': [{'db': 'd', 'rp': 'r'}],
                                    'script': f"stream|from()|httpOut('now')|httpPost('{sink.url}')"})
        for value in (1, 2, 3):
            self.server.write(f'm v={value} {value}', 'd', 'r', 's')
            wait_for('the endpoint is told', lambda: len(read) == value)
        self.assertEqual(read, [1, 2, 3])

    def test_files_of_sideload_are_read_again_at_sighup(self):
        file = self.server.folder / 'limits.yml'
        file.write_text('limit: 50')
        self.server.post('/tasks', {'id': 'side', 'status': 'enabled', 'dbrps': [{'db': 'd', 'rp': 'r'}], 'script':
                                    f"stream|from()|sideload().source('file://{file.parent}').order('limits.yml').field('limit', 1)|httpOut('o')"})

        def limit():
            self.server.write('m v=1 1', 'd', 'r', 's')
            series = self.server.get('/tasks/side/o')['series']
            return series and dict(zip(series[0]['columns'], series[0]['values'][0]))['limit']
        wait_for('the value of the file', lambda: limit() == 50)
        file.write_text('limit: 70')
        self.server.process.send_signal(signal.SIGHUP)
        wait_for('the new one', lambda: limit() == 70)

    def test_the_load_directory_is_read_again_at_sighup(self):
        folder = self.server.folder / 'load/tasks'
        folder.mkdir(parents=True)
        self.server.stop()
        config = self.server.config.read_text().replace('[load]\n  enabled = false',
                                                        f'[load]\n  enabled = true\n  dir = "{folder.parent}"')
        self.server.config.write_text(config)
        self.server.start()
        (folder / 'a.tick').write_text('dbrp "d"."r"\nstream|from()')
        self.server.process.send_signal(signal.SIGHUP)
        ids = lambda: [t['id'] for t in self.server.get('/tasks?fields=status')['tasks']]  # noqa: E731
        wait_for('the task is there', lambda: ids() == ['a'])
        (folder / 'a.tick').unlink()
        self.server.process.send_signal(signal.SIGHUP)
        wait_for('the task is gone', lambda: ids() == [])


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
