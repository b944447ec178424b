#!/usr/bin/env python3
"""What the replicas of a task do once for all of them: requests of httpPost nodes, queries of batch tasks.

usage: test_once.py DEBUG_BUILD [RELEASE_BUILD]
"""
import collections
import datetime
import http.server
import itertools
import json
import pathlib
import re
import signal
import socket
import sys
import threading
import time
import unittest
import urllib.parse

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import ROOT, Cluster, Sink, kill_together, soak_only, wait_for, wait_one_view, wait_probes  # noqa: E402
from endpoint import Endpoint  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
POST = "stream|from().measurement('m')|httpPost('%s').codeField('code')|window().period(1h).every(1ms)|httpOut('out')"
OUT = "|influxDBOut().database('out').measurement('%s').flushInterval(100ms)"
INFLUXDB = '''
[[influxdb]]
  enabled = true
  name = "x"
  urls = ["%s"]
  disable-subscriptions = true
'''
QUERY = '''batch
    |query('SELECT value FROM d.r.m').period(1s).every(1s)
    |log()
'''
STAMP = f'''
import os, sys, time
sys.path.insert(0, {str(ROOT / 'docs/examples/udf')!r})
import kapudf
class Stamp(kapudf.Function):
    def point(self, point):
        time.sleep(0.01)
        self.send({{**point, 'time': time.time_ns(), 'fields': {{**point['fields'], 'who': os.getppid()}}}})
kapudf.run(Stamp)
'''


class CountingInfluxDB:
    """Answers each query with a row of its own: how many came before."""

    def __init__(self):
        influx = self
        self.ranges, self.delay = [], 0

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = 'HTTP/1.1'

            def do_POST(self):
                self.rfile.read(int(self.headers.get('Content-Length', 0)))
                with influx.lock:
                    influx.ranges.append(self.path)
                    n = len(influx.ranges)
                time.sleep(influx.delay)
                rows = [{'name': 'm', 'columns': ['time', 'value'], 'values': [['2020-01-01T00:00:00Z', n]]}]
                text = json.dumps({'results': [{'series': rows}]}).encode()
                self.send_response(200)
                self.send_header('Content-Length', str(len(text)))
                self.end_headers()
                self.wfile.write(text)

            def log_message(self, *args):
                pass

        self.lock = threading.Lock()
        self.server = http.server.ThreadingHTTPServer(('127.0.0.1', 0), Handler)
        self.server.daemon_threads = True
        self.url = f'http://127.0.0.1:{self.server.server_address[1]}'
        threading.Thread(target=self.server.serve_forever, daemon=True).start()


class Once(unittest.TestCase):
    def make(self, config=''):
        self.cluster = Cluster(BUILD, config=config)
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.members = self.cluster.start().join().members
        return self.members

    def define(self, script, kind='stream'):
        self.members[0].post('/tasks', {'id': 'task', 'type': kind, 'dbrps': [{'db': 'd', 'rp': 'r'}], 'status': 'enabled', 'script': script})
        wait_for('all run it', lambda: all('task' in m.running() for m in self.members))

    def write(self, n):
        for member in self.members:
            if member.process.poll() is None:
                member.write(f'm v={n} {n}\n', 'd', 'r', 's')

    def sink(self):
        """Each of its answers has another status."""
        def next_status(_):
            sink.status = 200 + len(sink.all()) % 90
        sink = Sink(next_status)
        self.addCleanup(sink.close)
        return sink

    def posted(self, sink):
        return sorted(row[1] for d in sink.all() for row in d.event['series'][0]['values'])

    def out(self, member):
        status, body = member.request('GET', '/kapacitor/v1/tasks/task/out')
        return json.loads(body)['series'][0]['values'] if status == 200 and json.loads(body)['series'] else []

    def test_one_replica_posts_and_all_get_the_status(self):
        self.make()
        sink = self.sink()
        self.define(POST % sink.url)
        for n in range(1, 11):
            self.write(n)
        for member in self.members:
            wait_for('all have gone through', lambda m=member: len(self.out(m)) >= 9)
        self.assertEqual(self.posted(sink), list(range(1, 11)))
        outs = [self.out(m) for m in self.members]
        self.assertEqual(outs[0], outs[1])
        self.assertEqual(outs[0], outs[2])
        self.assertEqual([row[1] for row in outs[0]], [200 + i for i in range(len(outs[0]))])
        # known points are not posted again
        self.assertEqual(self.members[1].request('POST', '/write?db=d&rp=r&precision=s', 'm v=10 10', {'User-Agent': 'InfluxDBClient'})[0], 204)
        self.write(11)
        for member in self.members:
            wait_for('the next one has gone through', lambda m=member: self.out(m) != outs[0] and self.posted(sink)[-1] == 11)
        self.assertEqual(len(sink.all()), 11)
        follower = next(m for m in self.members if not m.stats('kapacitor_alerts')['leads'])
        self.assertEqual(follower.stop(), 0, 'the sanitizer finds no leaked response')

    def test_replicas_name_the_cause_of_failed_requests(self):
        wait_one_view(self.make())
        closed, seconds = self.enterContext(socket.socket()), itertools.count(1)
        closed.bind(('127.0.0.1', 0))
        port = closed.getsockname()[1]
        self.define(POST % f'http://127.0.0.1:{port}/')

        def count_causes():
            self.write(next(seconds))
            return sum(str(port) in str(m.get('/explain/task')['nodes'][2]['errors']) for m in self.members)
        wait_for('both members that have tried name the port', lambda: count_causes() >= 2)

    def test_a_full_task_takes_new_groups_once_it_is_redefined(self):
        wait_one_view(self.make('[task]\nmemory-budget = 200000\n'))
        first, script = self.members[0], "stream|from().groupBy(%s)|stateCount(lambda: TRUE)"
        self.define(script % '*')
        first.write(''.join(f'm,host=a,request={n} v=1 1\n' for n in range(9000)), 'd', 'r', 's')

        def explain(member):
            return member.get('/explain/task')['nodes']

        def is_reported():
            return 'refuses new ones' in str(first.get('/cluster/status')['problems'])
        wait_for('the problem', is_reported)
        wait_for('each refused point is listed once', lambda: (node := explain(first)[1])['dropped'] ==
                 [{'count': 9000 - node['out'], 'why': 'its group is new, and the task has no memory for it'}])
        (first.folder / 'task.tick').write_text(script % "'host'")
        first.client('kapacitor', 'define', 'task', '-tick', str(first.folder / 'task.tick'))
        wait_for('the end of the problem', lambda: not is_reported() and all(m.running() for m in self.members))
        first.write('m,host=b v=1 2\nm,host=c v=1 2\n', 'd', 'r', 's')
        wait_for('the new groups', lambda: all(explain(m)[2]['groups'] == 2 for m in self.members))

    def test_a_member_that_is_removed_while_suspended_can_be_added_again(self):
        wait_one_view(self.make())
        self.define('stream|from()')
        staying, _, removed = sorted(self.members, key=lambda m: m.stats('kapacitor_alerts')['leads'])
        path = f'/kapacitor/v1/cluster/members/{removed.member_id}'
        self.addCleanup(removed.kill, signal.SIGCONT)
        removed.kill(signal.SIGSTOP)
        self.assertEqual(staying.request('DELETE', path, timeout=30)[0], 204)
        removed.kill(signal.SIGCONT)
        wait_for('it disables its task', lambda: removed.get('/tasks/task')['status'] == 'disabled' and not removed.running())
        time.sleep(1.5)  # It has answered the old request to leave by then.
        staying.client('kapacitor-ctl', 'member', 'add', removed.rpc_address)
        wait_for('it runs the task again', removed.running)

    def test_a_member_that_is_removed_with_a_backlog_leaves_its_requests_to_the_cluster(self):
        released = threading.Event()
        self.addCleanup(released.set)
        written = []
        influxdb = Endpoint(lambda request: written.extend(request.body.decode().splitlines()) or (204, b''))
        self.addCleanup(influxdb.close)
        staying, _, removed = self.make(INFLUXDB % influxdb.url + 'compression = "none"\n')
        sink = Sink(lambda _: released.wait(60))
        self.addCleanup(sink.close)
        self.define(f"stream|from()|httpPost('{sink.url}').timeout(1m).codeField('code')" + OUT % 'm')
        staying.write(''.join(f'm v={n} {n}\n' for n in range(1, 11)), 'd', 'r', 's')
        wait_for('the first request', sink.all)
        self.assertEqual(staying.request('DELETE', f'/kapacitor/v1/cluster/members/{removed.member_id}', timeout=40)[0], 204)
        wait_for('it is alone', lambda: len(removed.statuses()) == 1)
        released.set()
        wait_for('it ends its task', lambda: removed.get('/tasks/task')['status'] == 'disabled' and not removed.running())
        wait_for('the last request', lambda: 10 in self.posted(sink))
        self.assertEqual([n for n in self.posted(sink) if n > 1], list(range(2, 11)))  # The first one was in progress.
        wait_for('the points', lambda: len({line.split()[-1] for line in written}) == 10)
        self.assertEqual([line for line in written if 'code=0i' in line], [])

    def test_a_hanging_endpoint_holds_only_its_own_requests_which_survive_a_restart(self):
        released, alerts = threading.Event(), self.sink()
        self.addCleanup(released.set)
        sink = Sink(lambda _: released.wait(60))
        self.addCleanup(sink.close)
        member, = self.members = self.enterContext(Cluster(BUILD, ('a',))).start().members
        post = f"|httpPost('{sink.url}').timeout(1h)"
        self.define(f"""stream|from().measurement('m'){post}.codeField('code')|cumulativeSum('code')|httpOut('out')
            stream|from().measurement('m')|alert().crit(lambda: "v" == 5).post('{alerts.url}')""")
        member.post('/tasks', {'id': 'other', 'dbrps': [{'db': 'd', 'rp': 'r'}], 'status': 'enabled', 'script': f"stream|from().measurement('n'){post}"})
        member.write(''.join(f'm v={n} {n}\nn v={-n} {n}\n' for n in range(1, 6)), 'd', 'r', 's')
        wait_for('the worker goes on', lambda: alerts.all() and len(sink.all()) == 2)
        self.assertEqual(member.request('PATCH', '/kapacitor/v1/tasks/other', {'status': 'disabled'}, timeout=30)[0], 200)
        self.assertEqual(member.stop(), 0)
        released.set()
        member.start()
        wait_for('all points have their status', lambda: [row[1] for row in self.out(member)] == [5 * 200])
        self.assertEqual(self.posted(sink), [-1, 1, 1, 2, 3, 4, 5])  # The first one was in progress.

    def test_the_output_of_one_replica_of_a_function_counts_and_survives_its_member(self):
        wait_one_view(self.make(f'[udf.functions.stamp]\nprog = "{sys.executable}"\nargs = ["-Bc", {json.dumps(STAMP)}]\ntimeout = "30s"\n'))
        sink = self.sink()
        self.define(f"stream|from()@stamp()|httpPost('{sink.url}')")

        def write(member, first, last):
            member.write(''.join(f'm v={n} {n}\n' for n in range(first, last + 1)), 'd', 'r', 's')

        def await_request(n):
            wait_for('the requests', lambda: n in self.posted(sink), 30)
        write(self.members[0], 1, 20)
        await_request(20)
        server = sink.all()[-1].event['series'][0]['values'][0][2]
        other, _, supplier = sorted(self.members, key=lambda m: m.process.pid == server)
        write(other, 21, 40)
        supplier.kill()
        await_request(40)
        supplier.start()
        wait_for('it runs the task again', supplier.running, 30)
        write(other, 41, 60)
        await_request(60)
        self.assertEqual(set(self.posted(sink)), set(range(1, 61)))
        self.assertEqual([n for n in self.posted(sink) if not 20 <= n <= 40], [*range(1, 20), *range(41, 61)])

    def test_all_replicas_reload_a_sideload_between_the_same_points(self):
        first, second = self.members = self.enterContext(Cluster(BUILD, ('a', 'b'))).start().join().members
        wait_one_view(self.members)
        limit, statuses, written = 1, [], itertools.count(1)

        def respond(request):
            if limit > 1:  # Points arrive while the members read.
                first.write(f'm v=1 {next(written)}', 'd', 'r', 's')
            return statuses.pop() if statuses else 200, json.dumps({'all': {'limit': limit}}).encode()

        def expect_sum(expected):
            first.write(f'm v=1 {next(written)}', 'd', 'r', 's')
            wait_for(f'both have the sum {expected}', lambda: all([row[1] for row in self.out(m)] == [expected] for m in self.members))
        source = Endpoint(respond)
        self.addCleanup(source.close)
        self.define(f"stream|from()|sideload().source('{source.url}/?key=secret').order('all').field('limit', 0)|cumulativeSum('limit')|httpOut('out')")
        limit = 10
        self.assertEqual(second.request('POST', '/kapacitor/v1/sideload/reload')[0], 204)
        expect_sum(1 + 1 + 10)
        limit, statuses = 100, [503]  # for one of the members
        status, text = second.request('POST', '/kapacitor/v1/sideload/reload')
        self.assertEqual(status, 500)
        self.assertIn('keeps its previous values: status 503', text)
        self.assertNotIn('secret', text)
        expect_sum(12 + 3 * 10)

    def check_state_of_batch_task(self, names):
        """InfluxDB holds the fourth response, so the state after three queries is the one to continue with."""
        released, ends = threading.Event(), []
        self.addCleanup(released.set)

        def respond(request):
            ends.extend(re.findall("time < '(.*?)'", urllib.parse.unquote_plus(request.path + request.body.decode())))
            if len(set(ends)) > 3:
                released.wait(60)
            rows = [{'name': 'm', 'columns': ['time', 'v'], 'values': [['2020-01-01T00:00:00Z', 1]]}]
            return 200, json.dumps({'results': [{'series': rows}]}).encode()
        influxdb, sink = Endpoint(respond), self.sink()
        self.addCleanup(influxdb.close)
        self.members = self.enterContext(Cluster(BUILD, names, INFLUXDB % influxdb.url)).start().join().members
        self.define(f"batch|query('SELECT v FROM d.r.m').period(1s).every(1s)|sum('v')|cumulativeSum('sum')|httpPost('{sink.url}')", 'batch')
        third = datetime.datetime.fromisoformat(wait_for('three queries', lambda: sorted(set(ends))[2:])[0]).timestamp()
        for member in self.members:
            checkpoint = member.folder / 'data/checkpoints/task.checkpoint'
            wait_for('the checkpoint', lambda c=checkpoint: c.exists() and json.loads(c.read_bytes().splitlines()[0])['position'] / 1e9 > third + 0.5)
        kill_together(self.members)
        released.set()
        for member in self.members:
            member.start(wait=False)
        wait_for('later queries', lambda: len(sink.all()) >= 5, 30)
        self.assertEqual(self.posted(sink)[:5], [1, 2, 3, 4, 5])

    def test_the_state_of_a_batch_task_survives_a_crash_of_all_members(self):
        self.check_state_of_batch_task(('a', 'b'))

    def test_the_state_of_a_batch_task_survives_a_crash_of_a_single_server(self):
        self.check_state_of_batch_task(('a',))

    @soak_only
    def test_requests_that_a_stop_cancels_raise_no_alert(self):
        """The requests take 30 s, and a stop does not wait for them. The last point is the marker."""
        self.make()
        sink, alerts = self.sink(), self.sink()
        sink.delay = 0.5
        self.define(f"""stream|from()|httpPost('{sink.url}').codeField('code')
            |alert().message('{{{{ index .Fields "v" }}}}').crit(lambda: "code" == 0 OR "v" == 60).post('{alerts.url}')""")
        self.members[0].write('\n'.join(f'm v={n} {n}' for n in range(1, 61)), 'd', 'r', 's')
        self.members[0].process.terminate()
        wait_for('the marker', lambda: any(d.event['message'] == '60' for d in alerts.all()), 90)
        self.assertEqual([d.event['message'] for d in alerts.all()], ['60'])

    def test_a_member_that_dies_loses_no_request(self):
        self.make()
        sink = self.sink()
        sink.delay = 0.02
        self.define(POST % sink.url)
        for n in range(1, 151):
            self.write(n)
            if n in (50, 100):
                self.members[n // 50].kill()
        wait_for('all are posted', lambda: set(self.posted(sink)) == set(range(1, 151)), 20)
        self.assertLessEqual(len(sink.all()), 152, 'only what was on its way comes again')

    def test_rows_of_one_series_and_time_are_posted_once_while_members_restart(self):
        self.make()
        sink = self.sink()
        self.define(f"stream|from()|httpPost('{sink.url}')")
        for n, member in enumerate(self.members):
            member.write(f'm v={2 * n} 1\nm v={2 * n + 1} 1\n', 'd', 'r', 's')
            wait_for('the requests', lambda n=n: len(sink.all()) >= 2 * n + 2)
            member.stop()
            member.start()
            wait_for('all run it', lambda: all('task' in m.running() for m in self.members))
        self.members[0].write('m v=6 1\n', 'd', 'r', 's')
        wait_for('the last request', lambda: 6 in self.posted(sink))
        self.assertEqual(self.posted(sink), list(range(7)))

    def start_pair(self, script):
        """Returns the member that runs the task, and the other one. That one would replay 31 s of its input log.
        `self.written` gets the lines for InfluxDB."""
        self.written = []

        def influxdb(request):
            self.written += request.body.decode().splitlines() if request.path.startswith('/write') else []
            return 204
        influx = Endpoint(influxdb)
        self.addCleanup(influx.close)
        cluster = Cluster(BUILD, ('serverA', 'serverB'), f'[task]\n  snapshot-interval = "1s"\n{INFLUXDB % influx.url}  compression = "none"\n')
        self.addCleanup(cluster.__exit__, None, None, None)
        for member in cluster.members:
            member.set_task_redundancy(1)
        wait_one_view(cluster.start().join().members)
        cluster.members[0].post('/tasks', {'id': 'task', 'dbrps': [{'db': 'd', 'rp': 'r'}], 'status': 'enabled', 'script': script})
        owner, = wait_for('the task runs', lambda: [m for m in cluster.members if m.running()])
        other, = (m for m in cluster.members if m is not owner)
        return owner, other

    def values(self, measurement):
        """All values that InfluxDB has got for each second."""
        found = collections.defaultdict(set)
        for name, field, ns in map(str.split, list(self.written)):
            if name == measurement:
                found[int(ns) // 10**9].add(float(field[2:]))
        return found

    @soak_only
    def test_a_task_that_loses_its_state_repeats_no_output_with_other_values(self):
        sink, looped = self.sink(), self.sink()
        owner, other = self.start_pair(f"""var points = stream|from()
            var sums = points|cumulativeSum('v').as('v')
            sums|httpPost('{sink.url}')
            sums|kapacitorLoopback().database('looped').retentionPolicy('r')
            sums{OUT % 'sums'}
            points{OUT % 'points'}
            points|eval(lambda: float(count())).as('v'){OUT % 'counts'}
            points|window().period(4s).every(2s).align()|sum('v').as('v'){OUT % 'windows'}""")
        other.post('/tasks', {'id': 'reader', 'dbrps': [{'db': 'looped', 'rp': 'r'}], 'status': 'enabled',
                              'script': f"stream|from()|httpPost('{looped.url}')"})
        for n in range(1, 71):
            other.write(f'm v=1 {n}\n', 'd', 'r', 's')
            time.sleep(0.5)
        wait_for('the outputs', lambda: len(sink.all()) == len(looped.all()) == len(self.values('sums')) == 70)
        owner.kill()
        other.write('m v=1 71\nm v=1 72\n', 'd', 'r', 's')
        time.sleep(1)  # for a copy that was on its way
        (other.folder / 'data/checkpoints/task.checkpoint').unlink()
        wait_for('the tasks move', lambda: other.running() == {'task', 'reader'}, 30)
        other.write('m v=1000 73\n', 'd', 'r', 's')
        wait_for('the last outputs', lambda: all(self.posted(s)[-1] > 1000 for s in (sink, looped)) and
                 all(73 in self.values(name) for name in ('sums', 'points', 'counts')))
        self.assertLess(self.posted(sink)[-1], 1072, 'the task has lost state')
        self.assertIn('it may have lost its state', other.log.read_text())
        # A replay with a gap makes only alerts, so the points 71 and 72 have no outputs.
        for endpoint in (sink, looped):
            self.assertEqual(self.posted(endpoint)[:-1], list(range(1, 71)))
        for name in ('sums', 'counts'):
            self.assertEqual({n: v for n, v in self.values(name).items() if n < 73}, {n: {n} for n in range(1, 71)})
        self.assertEqual(self.values('points'), {n: {1} for n in range(1, 71)} | {73: {1000}})
        self.assertEqual(self.values('windows'), {n: {min(n - 1, 4)} for n in range(2, 71, 2)})

    def check_a_move_after_a_pause(self, nodes, expected):
        """The task gets its first point more than 31 s before it moves, and then a correction of it."""
        sink = self.sink()
        owner, other = self.start_pair(f"stream|from(){nodes}|httpPost('{sink.url}'){OUT % 'out'}")
        other.write('m v=1 1\n', 'd', 'r', 's')
        time.sleep(33)
        owner.kill()
        other.write('m v=2 1\nm v=3 2\n', 'd', 'r', 's')
        wait_for('the last point', lambda: 2 in self.values('out'), 30)
        self.assertEqual(self.posted(sink), expected)
        self.assertEqual(self.values('out'), {1: set(expected[:2]), 2: {expected[2]}})
        self.assertNotIn('it may have lost its state', other.log.read_text())

    @soak_only
    def test_a_task_without_state_loses_no_output_when_it_moves_after_a_pause(self):
        self.check_a_move_after_a_pause('', [1, 2, 3])

    @soak_only
    def test_a_task_with_state_loses_no_output_when_it_moves_after_a_pause(self):
        self.check_a_move_after_a_pause("|cumulativeSum('v').as('v')", [1, 3, 6])

    def test_members_that_have_found_a_queue_on_disk_write_each_point_once(self):
        self.written, is_up = [], threading.Event()

        def influxdb(request):
            if not request.path.startswith('/write'):
                return 204
            if not is_up.is_set():
                return 503
            self.written += request.body.decode().splitlines()
            return 204
        influx = Endpoint(influxdb)
        self.addCleanup(influx.close)
        cluster = self.enterContext(Cluster(BUILD, ('serverA', 'serverB'), f'{INFLUXDB % influx.url}  compression = "none"\n'))
        members = cluster.start().join().members
        # After the restart one member replays the first point. It also writes for some of the tasks, and the long
        # flushInterval puts the second point into the same request.
        tasks = {f't{n}' for n in range(6)}
        for task in tasks:
            members[0].post('/tasks', {'id': task, 'dbrps': [{'db': 'd', 'rp': 'r'}], 'status': 'enabled',
                                       'script': 'stream|from()' + (OUT % task).replace('100ms', '1s')})

        def write(second):
            wait_for('both run the tasks', lambda: all(m.running() == tasks for m in members), 30)
            members[0].write(f'm v=1 {second}', 'd', 'r', 's')
        write(1)
        for member in members:
            member.stop()
        is_up.set()
        wait_one_view(cluster.start().members)
        wait_for('the queue is sent', lambda: self.written)
        write(2)
        wait_for('both replicas know that the point is written',
                 lambda: all(m.get(f'/tasks/{task}')['stats']['node-stats']['influxdb_out2']['points_written']
                             for m in members for task in tasks))
        self.assertCountEqual([line.split()[0] for line in self.written if line.endswith(' 2000000000')], tasks)

    def test_one_replica_writes_for_a_member_that_cannot_reach_influxdb(self):
        written = []

        def influxdb(request):
            if request.path.startswith('/write'):
                written.extend(line.split()[0] for line in request.body.decode().splitlines())
            return 204
        influx, broken = Endpoint(influxdb), Endpoint(lambda request: 503 if request.path.startswith('/write') else 204)
        self.addCleanup(influx.close)
        self.addCleanup(broken.close)
        cluster = self.enterContext(Cluster(BUILD, config=f'{INFLUXDB % influx.url}  compression = "none"\n'))
        cut_off, *others = cluster.members
        cut_off.config.write_text(cut_off.config.read_text().replace(influx.url, broken.url))
        cluster.start().join()
        tasks = {f't{n}' for n in range(20)}  # Each member ranks first for some of them.
        for task in tasks:
            cut_off.post('/tasks', {'id': task, 'dbrps': [{'db': 'd', 'rp': 'r'}], 'status': 'enabled', 'script': 'stream|from()' + OUT % task})
        wait_for('all run the tasks', lambda: all(m.running() == tasks for m in cluster.members), 30)
        cut_off.write('m v=1 1', 'd', 'r', 's')
        wait_for('the other replicas know that the points are written',
                 lambda: all(m.get(f'/tasks/{task}')['stats']['node-stats']['influxdb_out2']['points_written'] for m in others for task in tasks), 30)
        self.assertCountEqual(written, tasks)

    def test_a_request_in_progress_is_not_repeated_when_the_leader_is_killed(self):
        """The task runs on the two followers only, so one of them makes the request."""
        cluster = Cluster(BUILD)
        self.addCleanup(cluster.__exit__, None, None, None)
        for member in cluster.members:
            member.set_task_redundancy(2)
        wait_one_view(cluster.start().join().members)
        leader = next(m for m in cluster.members if m.stats('kapacitor_alerts')['leads'])
        self.members = [m for m in cluster.members if m is not leader]
        requests, responds = [], threading.Event()
        endpoint = Endpoint(lambda request: requests.append(request.body) or (responds.wait(60) and 204))
        self.addCleanup(endpoint.close)
        self.addCleanup(responds.set)
        for n in itertools.count():
            leader.post('/tasks', {'id': f't{n}', 'dbrps': [{'db': 'd', 'rp': 'r'}], 'status': 'enabled', 'script':
                                   f"stream|from()|httpPost('{endpoint.url}').timeout(60s).codeField('code')|httpOut('out')"})
            if f't{n}' not in leader.running():
                break
            leader.request('DELETE', f'/kapacitor/v1/tasks/t{n}')
        wait_for('the followers run it', lambda: all(m.running() == {f't{n}'} for m in self.members))
        self.write(1)
        wait_for('the request', lambda: requests)
        leader.kill()
        wait_one_view(self.members)
        wait_probes(self.members, 2)  # The waiting replica asks the new leader in this time.
        responds.set()
        for member in self.members:
            wait_for('both have gone on', lambda m=member: m.get(f'/tasks/t{n}/out')['series'])
        self.assertEqual(len(requests), 1)

    def test_a_request_that_a_member_has_begun_is_sent_when_another_one_takes_over(self):
        """Each task has its own order of members. So some of them get a new writer before their flush interval is over."""
        lines, tasks = set(), 12
        influx = Endpoint(lambda request: lines.update(request.body.decode().splitlines()) or 204)
        self.addCleanup(influx.close)
        cluster = Cluster(BUILD, config=f'[[influxdb]]\n  enabled = true\n  name = "out"\n  urls = ["{influx.url}"]\n'
                                        '  disable-subscriptions = true\n  compression = "none"\n')
        self.addCleanup(cluster.__exit__, None, None, None)
        first = cluster.start().members[0]
        for n in range(tasks):
            first.post('/tasks', {'id': f't{n}', 'type': 'stream', 'dbrps': [{'db': 'd', 'rp': 'r'}], 'status': 'enabled', 'script':
                                  f"stream|from()|influxDBOut().cluster('out').measurement('m{n}').flushInterval(10s)"})
        first.write('m v=1 1\n', 'd', 'r', 's')
        wait_for('the requests have begun', lambda: sum(q['points'] for q in first.get('/influxdb/queues')['queues']) == tasks)
        cluster.join()
        wait_for('all run the tasks', lambda: all(len(m.running()) == tasks for m in cluster.members))
        self.assertEqual(lines, set())
        wait_for('all points are written', lambda: lines >= {f'm{n} v=1 1000000000' for n in range(tasks)}, 30)

    def test_one_replica_asks_and_all_get_the_rows(self):
        influx = CountingInfluxDB()
        self.addCleanup(influx.server.shutdown)
        self.make(INFLUXDB % influx.url)
        start, began = len(influx.ranges), time.monotonic()  # before the task, as queries that are late come in a burst
        self.define(QUERY, 'batch')
        wait_for('five queries', lambda: len(influx.ranges) >= start + 5)
        self.assertGreater(time.monotonic() - began, 3, 'one query a second')
        self.assertEqual(len(set(influx.ranges)), len(influx.ranges), 'no range twice')
        wait_for('all have equal rows', lambda: len({tuple(self.logged(m)[-3:]) for m in self.members}) == 1)
        for member in self.members[:2]:
            member.kill()
            before = len(influx.ranges)
            wait_for('another one asks', lambda n=before: len(influx.ranges) >= n + 3, 8)

    def logged(self, member):
        """The rows that this replica had."""
        return [line.split('field_value=')[1].split()[0] for line in member.log.read_text().splitlines() if 'field_value=' in line]


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1], verbosity=2)
