#!/usr/bin/env python3
"""Clocks that are wrong, and clocks that are set.

A member whose clock is five minutes off, ahead and behind, beside one and beside two others: whoever edits there is told so, and edits
neither vanish nor win over newer ones. A clock that is set by days makes nothing old, and holds nothing up.

usage: test_clocks.py DEBUG_BUILD [RELEASE_BUILD]      (the second one is used if given: libfaketime and sanitizers exclude each other)
"""
import gzip
import http.server
import pathlib
import sys
import threading
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, Sink, soak_only, wait_for, wait_one_view, wait_settled  # noqa: E402

BUILD = pathlib.Path(sys.argv[-1]).resolve()
LIBRARY = next(pathlib.Path('/usr/lib').glob('*/faketime/libfaketimeMT.so.1'), None)


class Clocks(unittest.TestCase):
    def restart(self, member, seconds):
        """With a clock that is so far ahead."""
        member.stop()
        # Without the last variable, libfaketime ends every timed wait on the monotonic clock at once.
        wrong = ['env', f'LD_PRELOAD={LIBRARY}', f'FAKETIME={seconds:+d}s', 'FAKETIME_DONT_FAKE_MONOTONIC=1', 'FAKETIME_FORCE_MONOTONIC_FIX=0']
        command = [member.build / 'cmd/kapacitord', '-config', member.config]
        member.command = lambda: wrong + command if seconds else command
        member.start()
        self.cluster.wait_alive()

    def edit(self, member, measurement):
        """What the command says, once all members have the edit."""
        file = self.cluster.folder / 'task.tick'
        file.write_text(f"stream|from().measurement('{measurement}')|httpOut('out')\n")
        _, said = member.client('kapacitor', 'define', 't', '-type', 'stream', '-dbrp', 'd.r', '-tick', str(file))
        for other in self.cluster.members:
            wait_for(f'{other.hostname} has {measurement}', lambda m=other: measurement in m.get('/tasks/t')['script'])
        return said

    def go_through(self, names):
        self.cluster = Cluster(BUILD, names)
        self.cluster.ends_by_kill = False  # libfaketime would leave its files in /dev/shm
        self.addCleanup(self.cluster.__exit__, None, None, None)
        a, b = self.cluster.start().join().members[:2]
        self.assertEqual(self.edit(a, 'first'), '')
        for seconds, word in ((300, 'ahead of'), (-300, 'behind')):
            self.restart(b, seconds)
            wait_for('the clock is named', lambda w=word: w in b.client('kapacitor-ctl', 'status', check=False)[1])
            wait_for('the other member names it', lambda: 'clock' in a.client('kapacitor-ctl', 'status', check=False)[1])
            code, status = a.client('kapacitor-ctl', 'status', check=False)
            self.assertEqual((code, 'clock' in status), (5, True), status)
            said = self.edit(b, f'there{seconds}')
            # The difference includes the delay of the latest message.
            self.assertRegex(said, r'^Warning: the clock of .* is (29[5-9]s|5m|30[1-5]s) (ahead of|behind) .*: correct ')
            self.edit(a, f'here{seconds}')
            self.edit(b, f'again{seconds}')
        self.restart(b, 0)
        self.edit(a, 'corrected')
        self.assertEqual(self.edit(b, 'last'), '')
        wait_for('all is well', lambda: b.client('kapacitor-ctl', 'status', check=False)[0] == 0)

    def test_of_two(self):
        self.go_through(('serverA', 'serverB'))

    @soak_only
    def test_of_three(self):
        self.go_through(('serverA', 'serverB', 'serverC'))


class WrongLeader(unittest.TestCase):
    def test_silences_and_posted_alerts_follow_the_other_clocks(self):
        cluster, sink = self.enterContext(Cluster(BUILD)), Sink()
        cluster.ends_by_kill = False  # libfaketime would leave its files in /dev/shm
        self.addCleanup(sink.close)
        for member in cluster.members:
            (member.folder / 'clock').write_text('+0')
            command = ['env', f'LD_PRELOAD={LIBRARY}', f'FAKETIME_TIMESTAMP_FILE={member.folder}/clock', 'FAKETIME_CACHE_DURATION=1',
                       'FAKETIME_DONT_FAKE_MONOTONIC=1', 'FAKETIME_FORCE_MONOTONIC_FIX=0', *member.command()]
            member.command = lambda c=command: c
        wait_one_view(cluster.start().join().members)
        leader = next(member for member in cluster.members if member.stats('kapacitor_alerts')['leads'])

        def fire(name):
            ends = time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime(time.time() + 600))
            alerts = [{'labels': {'alertname': name, 'topic': 't'}, 'endsAt': ends}]
            self.assertEqual(leader.request('POST', '/api/v2/alerts', alerts)[0], 200)
        leader.post('/alerts/topics/t/handlers', {'id': 'p', 'kind': 'post', 'options': {'url': sink.url}})
        leader.client('kapacitor', 'silence', 'add', '-comment', 'work', '-event', 'Silenced*', '1h')
        fire('Before')
        wait_for('the first alert', sink.all)
        (leader.folder / 'next-clock').write_text('+2h')
        (leader.folder / 'next-clock').replace(leader.folder / 'clock')
        wait_for('the clock is reported', lambda: 'ahead of' in str(leader.get('/cluster/status')['problems']))
        fire('Silenced')
        fire('After')
        wait_for('the last alert', lambda: len(sink.all()) > 1)
        wait_settled(cluster.members)
        self.assertEqual([(d.event['id'].partition('{')[0], d.event['level']) for d in sink.all()],
                         [('Before', 'CRITICAL'), ('After', 'CRITICAL')])


class InfluxDB:
    """Takes points, when it is not away, and counts queries."""

    def __init__(self):
        self.away, self.lines, self.queries, self.asked_at = False, set(), 0, 0.0
        owner = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = 'HTTP/1.1'

            def do_POST(self):
                body = self.rfile.read(int(self.headers.get('Content-Length') or 0))
                is_write = self.path.startswith('/write')
                if is_write:
                    owner.asked_at = time.monotonic()
                status = 503 if owner.away else 204 if is_write else 200
                if is_write and status == 204:
                    text = gzip.decompress(body) if self.headers.get('Content-Encoding') == 'gzip' else body
                    owner.lines.update(text.decode().splitlines())
                owner.queries += b'SELECT' in body or 'SELECT' in self.path
                answer = b'' if status == 204 else b'{"results":[{}]}'
                self.send_response(status)
                self.send_header('X-Influxdb-Version', '1.8.10')
                self.send_header('Content-Length', str(len(answer)))
                self.end_headers()
                self.wfile.write(answer)

            do_GET = do_HEAD = do_POST

            def log_message(self, *args):
                pass

        class Server(http.server.ThreadingHTTPServer):
            daemon_threads = True

            def handle_error(self, request, client_address):
                pass  # a server that stops hangs up

        self.server = Server(('127.0.0.1', 0), Handler)
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    @property
    def url(self):
        return f'http://127.0.0.1:{self.server.server_port}'


class Jumps(unittest.TestCase):
    """The wall clock is set while the server runs."""

    def begin(self, config, console=False):
        self.cluster = Cluster(BUILD, ('serverA',), config)
        self.cluster.ends_by_kill = False  # libfaketime would leave its files in /dev/shm
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.member = self.cluster.members[0]
        if console:
            self.member.config.write_text(self.member.config.read_text().replace('[http]\n', f'[http]\n  console-url = "{self.member.url}"\n'))
        self.clock = self.member.folder / 'clock'
        self.set_clock('+0')
        wrong = ['env', f'LD_PRELOAD={LIBRARY}', f'FAKETIME_TIMESTAMP_FILE={self.clock}', 'FAKETIME_NO_CACHE=1',
                 'FAKETIME_DONT_FAKE_MONOTONIC=1', 'DONT_FAKE_MONOTONIC=1', 'FAKETIME_FORCE_MONOTONIC_FIX=0']
        command = [self.member.build / 'cmd/kapacitord', '-config', self.member.config]
        self.member.command = lambda: wrong + command
        self.cluster.start()

    def set_clock(self, by):
        """The server reads the file at any moment, and must not find it empty."""
        new = self.clock.with_suffix('.new')
        new.write_text(by)
        new.replace(self.clock)

    def define(self, script, kind='stream'):
        self.member.post('/tasks', {'id': 't', 'type': kind, 'dbrps': [{'db': 'machine', 'rp': 'autogen'}], 'script': script,
                                    'status': 'enabled'})
        wait_for('the task runs', lambda: self.member.get('/tasks/t')['executing'])

    def test_an_alert_is_not_given_up(self):
        sink = Sink()
        self.addCleanup(sink.close)
        self.begin('[alert]\n  give-up-after = "1h"\n')
        self.define(f"stream|from().measurement('m')|alert().id('x').crit(lambda: TRUE).post('{sink.url}')")
        refused = []
        sink.admits = lambda member, event: event['time'] in refused or refused.append(event['time'])
        for n, by in enumerate(('+2h', '-2h'), 1):
            self.set_clock(by)
            self.member.write(f'm v=1 {n}')
            wait_for('it is sent again', lambda n=n: (len(refused), len(sink.all())) == (n, n))
        self.assertEqual(self.member.stats('kapacitor_alerts')['gave_up'], 0)

    def test_a_posted_alert_stays_open_and_no_heartbeat_is_overdue(self):
        sink = Sink()
        self.addCleanup(sink.close)
        self.begin('')
        self.member.post('/alerts/topics/t/handlers', {'id': 'p', 'kind': 'post', 'options': {'url': sink.url}})
        self.assertEqual(self.member.request('PUT', '/kapacitor/v1/alerts/heartbeats/job', {'interval': '10m', 'topic': 't'})[0], 200)
        self.member.request('POST', '/kapacitor/v1/alerts/ping/job')
        began = time.time()

        def post(name, ends):
            start, end = (time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime(t)) for t in (began - 60, ends))
            alerts = [{'labels': {'alertname': name, 'topic': 't'}, 'startsAt': start, 'endsAt': end}]
            self.assertEqual(self.member.request('POST', '/api/v2/alerts', alerts)[0], 200)
        for n, by in enumerate(('+0', '+1h', '+1h', '+0')):
            self.set_clock(by)
            post('Down', began + 240 + n)
        post('Last', began + 240)
        post('Down', began - 1)
        wait_for('the recovery', lambda: len(sink.all()) >= 3)
        self.assertEqual([(d.event['id'].partition('{')[0], d.event['level']) for d in sink.all()],
                         [('Down', 'CRITICAL'), ('Last', 'CRITICAL'), ('Down', 'OK')])

    def test_a_link_does_not_answer_a_problem_that_begins_days_later(self):
        phone = Sink()
        self.addCleanup(phone.close)
        self.begin(f'[ntfy]\n  enabled = true\n  url = "{phone.url}"\n', console=True)
        self.member.post('/alerts/topics/t/handlers', {'id': 'phone', 'kind': 'ntfy', 'options': {'topic': 'ops'}})
        self.define("""stream|from().measurement('m')|alert().id('x').crit(lambda: "v" > 0).stateChangesOnly().topic('t')""")
        for n, (by, value) in enumerate((('+0', 1), ('+0', 0), ('+3d', 1)), 1):
            self.set_clock(by)
            self.member.write(f'm v={value}')
            wait_for('the notification', lambda n=n: len(phone.all()) == n)
        old, new = ('/' + phone.all()[n].event['actions'][0]['url'].split('/', 3)[3] for n in (0, 2))
        self.assertEqual([self.member.request('POST', link)[0] for link in (old, new)], [404, 200])

    @soak_only
    def test_what_waits_for_influxdb_is_not_too_old(self):
        """Nor after a restart; and points are written at once when the clock was set back."""
        db = InfluxDB()
        self.addCleanup(db.server.shutdown)
        self.begin(f'  [[influxdb]]\n  enabled = true\n  name = "db"\n  urls = ["{db.url}"]\n  disable-subscriptions = true\n')
        self.define("stream|from().measurement('m')|influxDBOut().cluster('db').database('o').flushInterval(50ms)")
        db.away = True
        self.member.write('m v=1')
        wait_for('it is on disk', lambda: any(q['disk-bytes'] for q in self.member.get('/influxdb/queues')['queues']))
        self.set_clock('+10d')
        self.member.write('m v=2')

        def has_checked_ages():
            """The thread that sends checks the age of what waits every second."""
            due = time.monotonic() + 1
            wait_for('a later attempt', lambda: db.asked_at > due, 30)
        has_checked_ages()
        self.member.stop()
        self.member.start()
        has_checked_ages()
        db.away = False
        wait_for('both points arrive', lambda: len(db.lines) == 2, 30)
        self.set_clock('-10d')
        self.member.write('m v=3')
        wait_for('the third one as well', lambda: len(db.lines) == 3)

    def test_queries_go_on(self):
        db = InfluxDB()
        self.addCleanup(db.server.shutdown)
        self.begin(f'  [[influxdb]]\n  enabled = true\n  name = "db"\n  urls = ["{db.url}"]\n  disable-subscriptions = true\n')
        self.define('batch|query(\'SELECT v FROM "machine"."autogen"."m"\').period(1s).every(500ms).cluster(\'db\')', 'batch')
        for by in ('+0', '+10d', '-10d'):
            self.set_clock(by)
            asked = db.queries
            wait_for(f'queries with a clock at {by}', lambda n=asked: db.queries > n + 2)

    def test_silence_is_noticed(self):
        """By a barrier: a timer of the time that the clock has shown does not hold it up."""
        sink = Sink()
        self.addCleanup(sink.close)
        self.begin('')
        self.define(f"""stream|from().measurement('m').groupBy('host')|barrier().idle(2s)|window().period(1h).every(1h)
            |count('v')|alert().id('x').crit(lambda: TRUE).post('{sink.url}')
            stream|from().measurement('m')|stats(1s)|alert().id('s').crit(lambda: "emitted" >= 0).post('{sink.url}')""")
        self.member.write('m,host=a v=1')
        self.set_clock('-10d')
        wait_for('statistics go on', lambda: len([d for d in sink.all() if d.event['id'] == 's']) > 3)


if __name__ == '__main__':
    if not LIBRARY:
        sys.exit('NOT TESTED: clocks that are wrong, which need the package faketime')
    unittest.main(argv=[sys.argv[0], '-v'])
