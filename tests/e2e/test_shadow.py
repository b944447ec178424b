#!/usr/bin/env python3
"""Shadow mode beside a production server: the same alerts, and nothing leaves it. `kapacitor compare`, and the heartbeat.

usage: test_shadow.py DEBUG_BUILD [RELEASE_BUILD]

Loopback only; all endpoints are here and count what they get.
"""
import http.server
import json
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import threading
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, Member, Sink, wait_for  # noqa: E402
from influxdb import InfluxDB  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
DBRP = [{'db': 'd', 'rp': 'autogen'}]


def alert(sink, limit=10):
    return f'''stream
    |from()
        .measurement('cpu')
        .groupBy('host')
    |alert()
        .id('{{{{ index .Tags "host" }}}}')
        .crit(lambda: "v" > {limit})
        .stateChangesOnly()
        .post('{sink.url}')
'''


def everything(sink, folder):
    """All ways out of a task."""
    return f'''stream
    |from()
        .measurement('cpu')
        .groupBy('host')
    |alert()
        .id('all {{{{ index .Tags "host" }}}}')
        .crit(lambda: "v" > 10)
        .post('{sink.url}')
        .exec('/usr/bin/touch', '{folder}/exec')
        .log('{folder}/log')
    |httpPost('{sink.url}')
        .codeField('code')
    |httpOut('out')
    |influxDBOut()
        .create()
        .database('never')
        .measurement('m')
'''


class Shadow(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix='kapacitor-shadow-'))
        self.addCleanup(shutil.rmtree, self.folder, ignore_errors=True)
        self.sink = Sink()
        self.addCleanup(self.sink.close)

    def member(self, name, config=''):
        member = Member(BUILD, self.folder, name, config)
        self.addCleanup(member.stop)
        return member

    def define(self, member, task, script, kind='stream'):
        member.post('/tasks', {'id': task, 'type': kind, 'status': 'enabled', 'script': script, 'dbrps': DBRP})

    def compare(self, *args, code=0):
        done = subprocess.run([BUILD / 'cmd/kapacitor', 'compare', *map(str, args)], capture_output=True, text=True, timeout=30)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout

    def use(self, member, influx, cluster):
        """Instead of the section that every member has, and more for [cluster]."""
        text = member.config.read_text().replace('[cluster]\n', f'[cluster]\n{cluster}')
        member.config.write_text(f'''{text[:text.index('[[influxdb]]')]}
[[influxdb]]
  enabled = true
  default = true
  name = "main"
  urls = ["{influx.url}"]
  subscriptions-sync-interval = "1s"
  kapacitor-hostname = "127.0.0.1"
''')

    def test_the_same_alerts_and_nothing_sent(self):
        influx = InfluxDB(self.folder).start()
        self.addCleanup(influx.process.wait)
        self.addCleanup(influx.process.kill)
        influx.query('CREATE DATABASE d')
        production, shadow, other = self.member('production'), self.member('shadow'), self.folder / 'out'
        other.mkdir()
        secret = '  shared-secret = "0123456789abcdef"\n'
        self.use(production, influx, secret)
        self.use(shadow, influx, f'{secret}  join = ["{production.rpc_address}"]\n')
        production.start()
        self.define(production, 'cpu', alert(self.sink) + "        .topic('ops')\n")
        production.post('/alerts/topics/ops/handlers', {'id': 'more', 'kind': 'post', 'options': {'url': self.sink.url}})
        production.client('kapacitor', 'backup', str(self.folder / 'backup.db'))
        subprocess.run([BUILD / 'cmd/kapacitord', 'restore', '-config', shadow.config, self.folder / 'backup.db'], check=True,
                       capture_output=True)
        shadow.command = lambda: [BUILD / 'cmd/kapacitord', '-config', shadow.config, '-shadow']
        shadow.start()
        ids = [m.cluster()['cluster-id'] for m in (production, shadow)]
        self.assertNotEqual(*ids)
        names = {f'kapacitor-{i}' for i in ids}
        wait_for('both subscribe', lambda: names <= {name for db, _, name in influx.subscriptions() if db == 'd'})

        count = Sink()
        self.addCleanup(count.close)
        self.define(shadow, 'all', everything(count, other))
        self.define(shadow, 'into', '''batch
    |query('SELECT v INTO d.autogen.written FROM d.autogen.cpu')
        .period(1h)
        .every(200ms)
    |log()
''', 'batch')

        def list_done():
            """The list has pending deliveries too, which have no answer yet."""
            return [d for d in shadow.get('/alerts/deliveries?done=true&body=true')['deliveries'] if 'answer' in d]

        def both_alert():
            influx.write([f'cpu,host=a v=42 {int(time.time())}'])
            return len(self.sink.all()) >= 2 and len(list_done()) >= 5
        wait_for('both alert', both_alert)
        self.assertEqual({d.event['id'] for d in self.sink.all()}, {'a'})
        self.assertEqual(len(self.sink.all()), 2, 'production sends each once, the shadow nothing')
        wait_for('each kind of handler is listed', lambda: {'post', 'exec', 'log'} <= {d['kind'] for d in list_done()})
        self.assertEqual({d['answer'] for d in list_done()}, {'would have been sent: this server runs in shadow mode'})
        wait_for('httpPost looks as if it had worked', lambda: '200' in shadow.request('GET', '/kapacitor/v1/tasks/all/out')[1])
        wait_for('the query is refused', lambda: 'not executed in shadow mode' in shadow.log.read_text())
        self.assertEqual((count.all(), list(other.iterdir())), ([], []))
        self.assertEqual({row[0] for s in influx.query('SHOW DATABASES') for row in s['values']} - {'_internal'}, {'d'})
        self.assertEqual(influx.query('SELECT * FROM written'), [])
        self.assertIn('shadow mode', str(shadow.get('/cluster/status')['problems']))
        self.assertEqual(shadow.request('POST', '/kapacitor/v1/cluster/members', {'rpc-address': production.rpc_address})[0], 409)

        self.assertEqual([len(m.cluster()['members']) for m in (production, shadow)], [1, 1])

        self.assertEqual(shadow.stop(), 0)
        self.assertEqual({name for db, _, name in influx.subscriptions() if db == 'd'}, {f'kapacitor-{ids[0]}'})
        refused = subprocess.run([*production.command(), '-shadow'], capture_output=True, text=True, timeout=20)
        self.assertEqual(refused.returncode, 1, 'its folder is in use')
        production.stop()
        refused = subprocess.run([*production.command(), '-shadow'], capture_output=True, text=True, timeout=20)
        self.assertIn('does not run in shadow mode: set another one', refused.stderr)

    def test_a_day_is_compared(self):
        """A day of data, written at once; one server differs in a threshold, a task and a disabled task."""
        one, two = self.member('one'), self.member('two')
        for member in (one, two):
            member.start()
            self.define(member, 'cpu', alert(self.sink))
            self.define(member, 'mem', alert(self.sink, 10 if member is one else 30).replace("'cpu'", "'mem'"))
            self.define(member, 'disk', alert(self.sink).replace("'cpu'", "'disk'"))
        two.request('PATCH', '/kapacitor/v1/tasks/disk', {'status': 'disabled'})
        now = time.time_ns()
        def lines(measurement):
            return '\n'.join(f'{measurement},host=a v={20 if minute // 60 % 2 else 0} {now - (1440 - minute) * 60 * 10**9}'
                             for minute in range(1440))
        for member in (one, two):
            for measurement in ('cpu', 'mem', 'disk'):
                member.write(lines(measurement), 'd')
        wait_for('all is in the history', lambda: [m.get('/alerts/history?limit=0')['total'] for m in (one, two)] == [69, 23])
        answer = json.loads(self.compare('-json', '-last', '25h', one.url, two.url, code=3))
        reasons = {}
        for d in answer['differences']:
            reasons.setdefault(d['task'], set()).add(d['reason'])
        self.assertEqual((answer['equal'], len(answer['differences'])), (23, 46))
        self.assertEqual(reasons, {'mem': {'task mem has another script'}, 'disk': {f'task disk is disabled at 127.0.0.1:{two.http}'}})
        self.assertIn('23 changes of alerts are equal, 46 differ', self.compare(one.url, two.url, '-last', '25h', code=3))
        self.assertIn('69 changes of alerts are equal, 0 differ', self.compare(one.url, one.url, '-last', '25h'))

    def test_a_server_without_history_is_compared(self):
        """Its alerts are collected, or written by a log handler."""
        one, collected, logged = self.member('one'), self.folder / 'one.alerts', self.folder / 'one.log'
        one.config.write_text(one.config.read_text().replace('log-enabled = false', 'log-enabled = true'))
        one.start()
        self.define(one, 'cpu', alert(self.sink).replace('.stateChangesOnly()', f".log('{logged}')"))
        collecting = subprocess.Popen([BUILD / 'cmd/kapacitor', 'compare', '-collect', collected, '-every', '100ms', one.url])
        self.addCleanup(collecting.wait)
        self.addCleanup(collecting.kill)
        # The levels of its first round are no changes.
        wait_for('its second round', lambda: len(re.findall('/alerts/topics(?!/)', one.log.read_text())) >= 2)
        for values, level in (((0, 42, 42), 'CRITICAL'), ((0,), 'OK')):
            for value in values:
                one.write(f'cpu,host=a v={value}', 'd')
            wait_for(f'{level} is collected', lambda: f'"level":"{level}"' in collected.read_text())
        collecting.terminate()
        wait_for('all is recorded', lambda: one.get('/alerts/history?limit=0')['total'] == 2 and logged.exists() and logged.read_text().count('\n') == 3)
        self.assertEqual(collected.stat().st_mode & 0o777, 0o600)
        for file in (collected, logged):
            self.assertIn('2 changes of alerts are equal, 0 differ', self.compare(file, one.url))
        one.client('kapacitor', 'delete', 'tasks', 'cpu')
        collected.write_text(collected.read_text().replace('"level":"CRITICAL"', '"level":"WARNING"'))
        answer = json.loads(self.compare('-json', collected, one.url, code=3))
        self.assertEqual([(d['levels'], d['reason']) for d in answer['differences']],
                         [(['WARNING', 'CRITICAL'], f'127.0.0.1:{one.http} has no task cpu')])

    def test_a_log_of_tasks_with_the_same_ids_is_equal(self):
        one, logged = self.member('one').start(), self.folder / 'one.log'
        for task in ('cpu', 'mem'):
            self.define(one, task, alert(self.sink).replace("'cpu'", f"'{task}'").replace('.stateChangesOnly()', f".log('{logged}')"))
        now = time.time_ns() - 3600 * 10**9
        values = ((20, 0), (20, 20), (0, 20), (20, 0), (0, 20), (0, 0))
        for minute, pair in enumerate(values):
            one.write('\n'.join(f'{task},host=a v={v} {now + minute * 60 * 10**9}' for task, v in zip(('cpu', 'mem'), pair)), 'd')
        wait_for('all is recorded', lambda: one.get('/alerts/history?limit=0')['total'] == 8 and logged.exists() and logged.read_text().count('\n') == 10)
        self.assertIn('8 changes of alerts are equal, 0 differ', self.compare(logged, one.url))

    def test_a_collected_topic_is_blamed_on_its_task(self):
        one, two, collected = self.member('one').start(), self.member('two').start(), self.folder / 'one.alerts'
        for member in (one, two):
            self.define(member, 'disk', "var t = 'disks'\nstream|from()|alert().crit(lambda: TRUE).topic(t)")
        two.request('PATCH', '/kapacitor/v1/tasks/disk', {'status': 'disabled'})
        self.compare('-collect', collected, '-every', '100ms', '-for', '100ms', one.url)
        one.write('disk v=1', 'd')
        wait_for('the alert', lambda: one.get('/alerts/history')['total'])
        self.compare('-collect', collected, '-every', '100ms', '-for', '100ms', one.url)
        for first in (collected, one.url):
            self.assertEqual([(d['task'], d['reason']) for d in json.loads(self.compare('-json', first, two.url, code=3))['differences']],
                             [('disk', f'task disk is disabled at 127.0.0.1:{two.http}')])

    def test_the_heartbeat_of_a_cluster(self):
        beats = []

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                beats.append((time.monotonic(), self.headers.get('X-Key')))
                self.send_response(200)
                self.end_headers()

            def log_message(self, *args):
                pass
        server = http.server.ThreadingHTTPServer(('127.0.0.1', 0), Handler)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        config = f'''[heartbeat]
  url = "http://127.0.0.1:{server.server_address[1]}/ping"
  headers = {{ X-Key = "k" }}
  interval = "1s"
  data-timeout = "1s"
'''
        cluster = Cluster(BUILD, ('serverA', 'serverB'), config)
        self.addCleanup(cluster.__exit__, None, None, None)
        cluster.start().join()
        a, b = cluster.members
        self.assertEqual(beats, [], 'no task processes data')
        self.define(a, 'cpu', alert(self.sink))
        wait_for('both run it', lambda: all(m.get('/tasks/cpu')['executing'] for m in (a, b)))

        def feed(members, seconds):
            end = time.monotonic() + seconds
            while time.monotonic() < end:
                for member in members:
                    member.write('cpu,host=a v=1', 'd')
                time.sleep(0.2)

        def goes_on(members, before):
            feed(members, 0.2)
            return len(beats) > before
        began = time.monotonic()
        feed((a, b), 2)
        wait_for('a heartbeat', lambda: goes_on((a, b), 0))
        self.assertLessEqual(len(beats), time.monotonic() - began + 1, 'one for the cluster at each interval')
        self.assertEqual({key for _, key in beats}, {'k'})
        b.kill()
        before = len(beats)
        wait_for('it goes on while one member lives', lambda: goes_on((a,), before))
        wait_for('no heartbeat without data', lambda: time.monotonic() - beats[-1][0] > 1.8)

    def test_no_heartbeat_while_a_handler_refuses_its_alerts(self):
        service = Sink()
        self.addCleanup(service.close)
        config = f'[heartbeat]\nurl = "{service.url}"\nmethod = "POST"\nbody = "{{}}"\ninterval = "1s"\ndata-timeout = "0s"\ndelivery-timeout = "1s"\n'
        member = self.member('one', config).start()
        self.define(member, 'cpu', alert(self.sink))

        def next_is(name):
            before = member.stats('kapacitor_heartbeat')[name]
            wait_for(f'a heartbeat is {name}', lambda: member.stats('kapacitor_heartbeat')[name] > before)
        self.sink.status = 401
        member.write('cpu,host=a v=20', 'd')
        letter, = wait_for('the alert is refused', lambda: member.get('/alerts/dead-letters')['dead-letters'])
        next_is('withheld')
        wait_for('the reason is logged', lambda: 'has accepted no alerts' in member.log.read_text())
        self.sink.status = 200
        member.post(f'/alerts/dead-letters/{letter["id"]}/replay', None)
        next_is('sent')


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1], verbosity=2)
