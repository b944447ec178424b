#!/usr/bin/env python3
"""Everything ends: a server stops within 45 s and loses nothing, whatever its peers do. The clients give up on a server
that does not respond. The other members accept writes while one is down.

usage: test_stops.py DEBUG_BUILD [RELEASE_BUILD]
"""
import concurrent.futures
import json
import os
import pathlib
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import ROOT, SOAK, Cluster, Sink, kill_together, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
RELEASE = pathlib.Path(sys.argv[-1]).resolve()
DBRPS = [{'db': 'machine', 'rp': 'autogen'}]
LIMIT_S = 45
SOURCE = "stream|from().measurement('m')"
ALERT = SOURCE + '|alert().crit(lambda: TRUE)'

HANGS = f'''
import pathlib, sys, time
sys.path.insert(0, {str(ROOT / 'docs/examples/udf')!r})
import kapudf
class Hangs(kapudf.Function):
    def point(self, point):
        pathlib.Path(sys.argv[1]).touch()
        time.sleep(120)
kapudf.run(Hangs)
'''


class Mute:
    """Accepts connections, and never responds."""

    def __init__(self):
        self.socket = socket.create_server(('127.0.0.1', 0))
        self.port = self.socket.getsockname()[1]
        self.address = f'127.0.0.1:{self.port}'
        self.url = f'http://{self.address}'
        self.connections = []
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        try:
            while True:
                self.connections.append(self.socket.accept()[0])
        except OSError:
            pass

    def close(self):
        self.socket.shutdown(socket.SHUT_RDWR)
        for s in [self.socket, *self.connections]:
            s.close()


def define(member, name, script):
    member.post('/tasks', {'id': name, 'dbrps': DBRPS, 'status': 'enabled', 'script': script})


class Base(unittest.TestCase):
    build = BUILD

    def cluster(self, names, config=''):
        cluster = Cluster(self.build, names, config)
        self.addCleanup(cluster.__exit__, None, None, None)
        return cluster

    def mutes(self, *names):
        mutes = {name: Mute() for name in names}
        for mute in mutes.values():
            self.addCleanup(mute.close)
        return mutes

    def await_connections(self, mutes):
        for name, mute in mutes.items():
            wait_for(f'a connection to {name}', lambda m=mute: m.connections, 30)


class Hanging(Base):
    """Each server has other peers that hang, and all are stopped at the same time. Each also has a task that counts, and
    an alert that is not delivered yet."""
    build = BUILD if SOAK else RELEASE

    def server(self, name, config=''):
        member = self.cluster((name,)).members[0]
        self.configure(member, config)
        return self.prepare(member.start())

    def configure(self, member, config):
        member.write_config('[task]\n  snapshot-interval = "1h"\n' + config)

    def prepare(self, member):
        define(member, 'sum', "stream|from().measurement('n')|cumulativeSum('v').as('sum')|httpOut('out')")
        define(member, 'pending', f"stream|from().measurement('p')|alert().id('{member.hostname}').crit(lambda: TRUE)"
                                  f".post('{self.sink.url}')")
        member.write('n v=41i\np v=1')
        return member

    def handlers(self):
        m = self.mutes('post', 'tcp', 'smtp', 'mqtt', 'websocket', 'kafka', 'sensu', 'heartbeat', 'service test')
        member = self.server('handlers', f'''
[smtp]\nenabled = true\nhost = "127.0.0.1"\nport = {m['smtp'].port}\nfrom = "a@example.com"
[[mqtt]]\nenabled = true\nname = "plain"\ndefault = true\nurl = "tcp://{m['mqtt'].address}"
[[mqtt]]\nenabled = true\nname = "websocket"\nurl = "ws://{m['websocket'].address}"
[[kafka]]\nenabled = true\nid = "k"\nbrokers = ["{m['kafka'].address}"]\ntimeout = "10m"
[sensu]\nenabled = true\naddr = "{m['sensu'].address}"
[slack]\nenabled = true\nurl = "{m['service test'].url}"\nchannel = "#c"
[heartbeat]\nurl = "{m['heartbeat'].url}"\ninterval = "1s"
''')
        define(member, 't', ALERT + f""".post('{m['post'].url}').timeout(1h).tcp('{m['tcp'].address}').email('b@example.com')
            .mqtt('t').mqtt('t').brokerName('websocket').kafka().cluster('k').kafkaTopic('t').sensu().exec('/bin/sleep', '50')""")
        member.write('m v=1')
        self.begin_request(member, 'POST /kapacitor/v1/service-tests/slack', '{}')
        self.await_connections(m)
        return member

    def nodes(self):
        m = self.mutes('httpPost', 'swarm')
        member = self.server('nodes', f'[[swarm]]\nenabled = true\nid = "s"\nservers = ["{m["swarm"].url}"]\n')
        define(member, 'post', SOURCE + f"|httpPost('{m['httpPost'].url}').timeout(1h)")
        define(member, 'scale', "stream|from().measurement('s').groupBy('service')|swarmAutoscale().cluster('s')"
                                ".serviceNameTag('service').replicas(lambda: 2)")
        member.write('s,service=a v=1\n')
        self.await_connections({'swarm': m['swarm']})
        member.write('m v=1\n' * 100 + 's,service=b v=1\n' * 100)
        self.await_connections(m)
        return member

    def udfs(self):
        member = self.cluster(('udfs',)).members[0]
        mark = member.folder / 'hangs'
        self.configure(member, f'[udf.functions.hangs]\nprog = "{sys.executable}"\n'
                               f'args = ["-c", {json.dumps(HANGS)}, "{mark}"]\ntimeout = "1h"\n')
        self.prepare(member.start())
        for name in 'ab':
            define(member, name, SOURCE + '@hangs()')
        member.write('m v=1')
        wait_for('the function hangs', mark.exists, 30)
        return member

    def influxdb_and_scrapers(self):
        m = self.mutes('influxdb', 'target', 'consul')
        member = self.server('influxdb', f'''
[[influxdb]]\nenabled = true\nname = "mute"\nurls = ["{m['influxdb'].url}"]\ntimeout = "1h"\nstartup-timeout = "1s"
[[scraper]]\nenabled = true\nname = "s"\ndb = "d"\nrp = "r"\ndiscoverer-id = "s"\ndiscoverer-service = "static-discovery"
scrape-interval = "1s"\nscrape-timeout = "1s"
[[static-discovery]]\nenabled = true\nid = "s"\ntargets = ["{m['target'].address}"]
[[scraper]]\nenabled = true\nname = "c"\ndb = "d"\nrp = "r"\ndiscoverer-id = "c"\ndiscoverer-service = "consul"
[[consul]]\nenabled = true\nid = "c"\naddress = "{m['consul'].address}"
''')
        query = 'SELECT v FROM "machine"."autogen".m'
        define(member, 'out', SOURCE + "|influxDBOut().cluster('mute').database('copy')")
        define(member, 'batch', f"batch|query('{query}').cluster('mute').period(1s).every(1s)|httpOut('out')")
        member.write('m v=1')
        member.post('/replays/query', {'task': 'out', 'query': query, 'cluster': 'mute', 'clock': 'fast'})
        self.begin_request(member, 'POST /kapacitor/v1/backtests',
                           json.dumps({'script': ALERT, 'dbrps': DBRPS, 'influxdb': 'mute'}))
        self.await_connections(m)
        wait_for('write, query, replay, backtest', lambda: len(m['influxdb'].connections) >= 5, 30)
        return member

    def begin_request(self, member, line, body, length=None):
        s = socket.create_connection(('127.0.0.1', member.http))
        self.addCleanup(s.close)
        s.sendall(f'{line} HTTP/1.1\r\nHost: h\r\nContent-Length: {length or len(body)}\r\n\r\n{body}'.encode())

    def http_clients(self):
        member = self.cluster(('clients',)).members[0]
        self.configure(member, '')
        member.config.write_text(member.config.read_text().replace('[http]', '[http]\n  shutdown-timeout = "1h"'))
        self.prepare(member.start())
        self.begin_request(member, 'POST /write?db=machine', 'm v=1\n', 1000)
        self.begin_request(member, 'POST /kapacitor/v1/tasks', '{', 1000)
        self.begin_request(member, 'GET /kapacitor/v1/logs', '')
        member.get('/tasks')
        return member

    def members(self):
        cluster = self.cluster(('member', 'suspended'), '[task]\n  snapshot-interval = "1h"\n').start().join()
        member, other = cluster.members
        self.prepare(member)
        wait_for('the other member runs the tasks', lambda: other.running() == {'sum', 'pending'})
        self.suspend = other
        return member

    def file_system(self):
        """Opening a named pipe blocks like a file server that does not respond, and cannot be cancelled."""
        member = self.cluster(('files',)).members[0]
        m = self.mutes('influxdb')
        self.configure(member, f'[[influxdb]]\nenabled = true\nname = "mute"\nurls = ["{m["influxdb"].url}"]\n'
                               'disable-subscriptions = true\n')
        tasks = member.folder / 'load/tasks'
        tasks.mkdir(parents=True)
        member.config.write_text(member.config.read_text().replace(
            '[load]\n  enabled = false', f'[load]\n  enabled = true\n  dir = "{tasks.parent}"'))
        self.prepare(member.start())
        wait_for('the start has written the file', (member.folder / 'data/load.json').exists)
        self.pipe = member.folder / 'data/load.json.new'
        os.mkfifo(self.pipe)
        (tasks / 'out.tick').write_text(f'dbrp "machine"."autogen"\n{SOURCE}'
                                        "|influxDBOut().cluster('mute').database('copy')")
        member.kill(signal.SIGHUP)
        wait_for('the directory is read', lambda: 'out' in member.running())
        member.write('m v=1')
        return member

    def test_every_stop_ends_and_nothing_is_lost(self):
        self.sink = Sink()
        self.addCleanup(self.sink.close)
        self.sink.status = 503
        members = [make() for make in (self.file_system, self.http_clients, self.udfs, self.members,
                                       self.influxdb_and_scrapers, self.handlers, self.nodes)]
        self.suspend.kill(signal.SIGSTOP)

        def stop(member):
            began = time.monotonic()
            member.process.terminate()
            try:
                code = member.process.wait(LIMIT_S)
            except subprocess.TimeoutExpired:
                code = 'runs'
            print(f'{member.hostname}: {code} after {time.monotonic() - began:.1f} s', flush=True)
            return member.hostname, code

        with concurrent.futures.ThreadPoolExecutor(len(members)) as pool:
            codes = dict(pool.map(stop, members))
        self.suspend.kill()
        self.assertEqual(codes, {m.hostname: int(m.hostname == 'files') for m in members},
                         ''.join(m.tail(5) for m in members))
        self.assertRegex(members[0].log.read_text(), r'the stop hangs.*are stored.*waits_for=.*\[load\]')

        self.pipe.unlink()
        self.sink.status = 200
        for member in members:
            if member.hostname not in ('files', 'influxdb'):
                self.configure(member, '')
            member.start()
        for member in members:
            wait_for(f'{member.hostname} runs its task', lambda m=member: 'sum' in m.running(), 30)
            member.write('n v=1i')
            series = wait_for('the sum', lambda m=member: m.get('/tasks/sum/out')['series'])
            self.assertEqual(series[0]['values'][0][1], 42, member.hostname)
            if member.hostname in ('files', 'influxdb'):
                self.assertRegex(member.client('kapacitor-ctl', 'queue', 'export', 'mute')[1], r'm v=1 ')
        wait_for('the pending alerts', lambda: {d.event['id'] for d in self.sink.all()} == set(codes), 30)
        kill_together(members)


class Members(Base):
    def test_a_stop_ends_while_the_gossip_key_changes(self):
        stays, stops = self.cluster(('stays', 'stops')).start().join().members
        stops.process.terminate()
        wait_for('it leaves', lambda: 'member is leaving' in stays.log.read_text(), every=0.01)
        stays.request('POST', '/kapacitor/v1/cluster/gossip-key/rotate', '')
        self.assertEqual(stops.process.wait(LIMIT_S), 0)
        self.assertNotIn('the stop takes long', stops.log.read_text())

    def test_a_stop_ends_while_two_other_members_change_the_same_tasks(self):
        """The member that stops merges the versions of both, and stores the result."""
        members = self.cluster(('stops', 'one', 'other')).start().join().members
        tasks, has_stopped = [f't{n}' for n in range(4)], threading.Event()
        for task in tasks:
            members[0].post('/tasks', {'id': task, 'dbrps': DBRPS, 'script': SOURCE})
        for member in members:
            wait_for('it has the tasks', lambda m=member: len(m.get('/tasks')['tasks']) == len(tasks))

        def change(member, task):
            while not has_stopped.is_set():
                member.request('PATCH', f'/kapacitor/v1/tasks/{task}', {'script': f'// {time.time_ns()}\n{SOURCE}'})
        with concurrent.futures.ThreadPoolExecutor(2 * len(tasks)) as pool:
            changes = [pool.submit(change, member, task) for member in members[1:] for task in tasks]
            try:
                members[0].process.terminate()
                self.assertEqual(members[0].process.wait(LIMIT_S), 0)
            finally:
                has_stopped.set()
        for done in changes:
            done.result()

    def test_rare_writes_are_accepted_while_a_member_is_down(self):
        cluster = self.cluster(('a', 'b', 'c')).start().join()
        a, b, c = cluster.members
        a.client('kapacitor-ctl', 'forwarding', 'on', 'machine')
        define(a, 'sum', SOURCE + "|cumulativeSum('v').as('sum')|httpOut('out')")
        for member in cluster.members:
            wait_for('the task runs', lambda m=member: m.running() == {'sum'})
            wait_for('writes are accepted', lambda m=member: m.write('m v=0i') is None)
        c.kill()
        for _ in range(2):
            time.sleep(1.2)  # Each write comes after a pause of more than a second.
            a.write('m v=1i')
            b.write('m v=1i')
        for member in a, b:
            wait_for('all points count', lambda m=member: m.get('/tasks/sum/out')['series'][0]['values'][0][1] == 4)


class Clients(Base):
    def run_client(self, program, *args, **env):
        done = subprocess.run([BUILD / 'cmd' / program, *args], capture_output=True, text=True, timeout=30,
                              env={**os.environ, **env})
        return done.returncode, done.stderr

    def test_the_time_limit(self):
        url = self.mutes('server')['server'].url
        for program, command in ('kapacitor', ['list', 'tasks']), ('kapacitor-ctl', ['member', 'list']):
            expected = (6, f'Error: no response from the server at {url} within 0.2s; -timeout or KAPACITOR_TIMEOUT '
                           'sets this limit\n')
            self.assertEqual(self.run_client(program, '-url', url, '-timeout', '200ms', *command, KAPACITOR_TIMEOUT='1h'), expected)
            self.assertEqual(self.run_client(program, '-url', url, *command, KAPACITOR_TIMEOUT=' 200ms\r\n'), expected)
            for wrong in '30', '-1s', 'soon':
                code, text = self.run_client(program, '-url', url, '-timeout', wrong, *command)
                self.assertEqual(code, 4)
                self.assertIn('-timeout must be a duration such as 30s', text)
        with tempfile.TemporaryDirectory() as folder:
            self.assertEqual(self.run_client('kapacitor', '-url', url, '-timeout', '1s', 'backup', f'{folder}/backup')[0], 6)
            self.assertEqual(os.listdir(folder), [])


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
