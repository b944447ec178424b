#!/usr/bin/env python3
"""A data folder on a disk that fills up: alerts go on from memory, the server says so, and goes on by itself when there is room.

usage: test_disk.py DEBUG_BUILD      (as root, for a file system in memory)
"""
import itertools
import json
import pathlib
import subprocess
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, Sink, kill_together, requires, wait_delivered, wait_for, wait_one_view, wait_settled, wait_stored  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
FULL, WELL = 'nothing can be written to data_dir', 'data_dir can be written again'


class Disk:
    """The data folder of a member, on a file system of its own."""

    def __init__(self, test, member):
        self.folder = member.folder / 'data'
        self.folder.mkdir()
        subprocess.run(['mount', '-t', 'tmpfs', '-o', 'size=8m', 'tmpfs', self.folder], check=True)
        test.addCleanup(subprocess.run, ['umount', '-l', self.folder])

    def fill(self):
        """To be called again while it matters: a server gives back room now and then."""
        with open(self.folder / 'ballast', 'ab', buffering=0) as ballast:
            for size in (65536, 4096, 512):
                try:
                    while True:
                        ballast.write(b'x' * size)
                except OSError:
                    pass

    def empty(self):
        (self.folder / 'ballast').unlink()


@requires('namespaces')
class FullDisk(unittest.TestCase):
    def begin(self, names=('serverA',)):
        self.cluster = Cluster(BUILD, names)
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.member = self.cluster.members[0]
        self.disk = Disk(self, self.member)
        self.cluster.start()
        if len(names) > 1:
            self.cluster.join()
        self.sink = Sink()
        self.addCleanup(self.sink.close)
        self.member.post('/tasks', {
            'id': 't', 'type': 'stream', 'dbrps': [{'db': 'machine', 'rp': 'autogen'}], 'status': 'enabled',
            'script': """stream|from().measurement('m').groupBy('host')
                |alert().id('{{ index .Tags "host" }}').crit(lambda: "v" > 10).stateChangesOnly().post('%s')""" % self.sink.url})
        for member in self.cluster.members:
            wait_for('the task runs', lambda m=member: m.get('/tasks/t')['executing'])

    def write(self, member, prefix, value=20):
        """Ten hosts have a problem; returns their names."""
        hosts = {f'{prefix}-{i}' for i in range(10)}
        member.write(''.join(f'm,host={host} v={value} {time.time_ns()}\n' for host in sorted(hosts)))
        return hosts

    def told(self, level='CRITICAL'):
        return sorted(d.event['id'] for d in list(self.sink.deliveries) if d.event['level'] == level)

    def count_lines(self, text):
        return sum(text in line for line in self.member.tail(100000).splitlines())

    def fill_and_write(self, n):
        hosts = set()
        for i in range(n):
            self.disk.fill()
            hosts |= self.write(self.member, f'full{i}')
            time.sleep(0.1)
        return hosts

    def test_alerts_go_out_and_nothing_is_refused(self):
        self.begin()
        hosts = self.write(self.member, 'before') | self.fill_and_write(10)
        wait_for('all alerts arrive', lambda: self.told() == sorted(hosts))
        self.member.write('other v=1', db='nobody')
        wait_for('it is in the log', lambda: self.count_lines(FULL) == 1)
        code, status = self.member.client('kapacitor-ctl', 'status', check=False)
        self.assertEqual(code, 5)
        self.assertIn('Alerts are sent from memory', status)
        self.assertEqual(self.member.stats('kapacitor_disk')['failing'], 1)
        status, _ = self.member.request('GET', '/ready')
        self.assertEqual(status, 200)
        self.disk.empty()
        wait_for('it is over', lambda: self.count_lines(WELL) == 1 and self.member.stats('kapacitor_disk')['failing'] == 0)
        self.assertEqual(self.count_lines(FULL), 1)
        history = self.member.get('/alerts/history?limit=1000')['changes']
        self.assertLessEqual(hosts, {change['id'] for change in history})
        self.member.kill()  # what was only in memory is on the disk now
        self.member.start()
        for prefix in ['before'] + [f'full{i}' for i in range(10)]:
            self.write(self.member, prefix, 0)
        wait_for('each problem ends once', lambda: self.told('OK') == sorted(hosts))
        self.assertEqual(self.told(), sorted(hosts))

    def test_what_waits_for_its_endpoint_is_stored_when_there_is_room(self):
        self.begin()
        self.sink.status = 503
        hosts = self.fill_and_write(5)
        wait_for('all wait', lambda: self.member.stats('kapacitor_alerts')['pending'] == len(hosts))
        wait_for('it is in the log', lambda: self.disk.fill() or self.count_lines(FULL) == 1)
        self.disk.empty()
        wait_for('it is over', lambda: self.count_lines(WELL) == 1)
        self.member.kill()
        self.sink.status = 200
        self.member.start()
        wait_for('all arrive', lambda: set(self.told()) >= hosts, 30)

    def test_a_start_on_a_full_disk(self):
        """After a stop and after a crash, whose last changes are in the outbox's log alone."""
        self.begin()
        for how in (self.member.stop, self.member.kill):
            self.sink.status = 503
            stored = self.write(self.member, how.__name__)
            wait_for('they are stored', lambda: self.member.stats('kapacitor_alerts')['pending'] == 10)
            wait_stored([self.member])
            wait_for('they are on the disk', lambda s=stored: all(
                any(host.encode() in file.read_bytes() for file in self.disk.folder.glob('alert.db*')) for host in s))
            self.disk.fill()
            how()
            self.disk.fill()
            self.sink.status = 200
            self.member.start()
            hosts = self.write(self.member, f'after-{how.__name__}')
            wait_for('old and new alerts arrive', lambda s=stored | hosts: set(self.told()) >= s, 30)
            wait_delivered([self.member])
            self.disk.empty()
            wait_for('there is room again', lambda: self.member.stats('kapacitor_disk')['failing'] == 0)

    def test_a_refused_definition_does_not_exist(self):
        self.begin()
        attempts = iter(range(10000))

        def refused(path, body):
            """The ID of a definition that was refused. The server gives back room now and then."""
            self.disk.fill()
            name = f'd{next(attempts)}'
            status, _ = self.member.request('POST', '/kapacitor/v1' + path, {'id': name, **body})
            self.assertIn(status, (200, 500))
            return status == 500 and name
        definitions = {
            '/tasks': {'type': 'stream', 'dbrps': [{'db': 'd', 'rp': 'r'}], 'script': 'stream|from()'},
            '/alerts/topics/cpu/handlers': {'kind': 'post', 'options': {'url': self.sink.url}},
            '/oncall/people': {'contacts': [{'kind': 'post', 'options': {'url': self.sink.url}}]}}
        paths = [f'/kapacitor/v1{path}/' + wait_for('it is refused', lambda p=path, b=body: refused(p, b))
                 for path, body in definitions.items()]
        self.disk.empty()
        wait_for('there is room again', lambda: self.member.stats('kapacitor_disk')['failing'] == 0)
        wait_for('the catalog has no store to repeat', lambda: self.member.stats('kapacitor_cluster')['definitions_unstored'] == 0)
        self.member.post('/tasks', {'id': 'later', **definitions['/tasks']})
        self.assertEqual([self.member.request('GET', path)[0] for path in paths], [404] * 3)
        self.member.stop()
        self.member.start()
        self.member.get('/tasks/later')
        self.assertEqual([self.member.request('GET', path)[0] for path in paths], [404] * 3)

    def test_alerts_are_acknowledged_and_silenced(self):
        self.begin(('serverA', 'serverB'))
        other = self.cluster.members[1]
        self.write(self.member, 'h')
        wait_for('the alerts are open', lambda: self.member.get('/alerts/events?state=free')['total'] == 10)
        topic = self.member.get('/alerts/events')['events'][0]['topic']
        attempts = iter(range(10000))

        def is_refused():
            """The server gives back room now and then."""
            self.disk.fill()
            task = {'id': f't{next(attempts)}', 'type': 'stream', 'dbrps': [{'db': 'd', 'rp': 'r'}], 'script': 'stream|from()'}
            return self.member.request('POST', '/kapacitor/v1/tasks', task)[0] == 500
        wait_for('definitions are refused', is_refused)
        self.member.post('/alerts/take', {'alerts': [{'topic': topic, 'id': 'h-0'}], 'by': 'ann'})
        self.member.post('/alerts/silences', {'tags': {'host': 'h-1'}, 'duration': '1h'})

        def hold(member):
            return [member.get(f'/alerts/events/{topic}/h-{i}')['state'] for i in range(3)] == ['taken', 'silenced', 'free']
        for member in (self.member, other):
            wait_for('they hold', lambda m=member: hold(m))
        self.member.client('kapacitor', 'backup', str(self.cluster.folder / 'backup'))
        self.member.kill()
        self.disk.empty()
        self.member.start()
        wait_for('it has them from the other member', lambda: hold(self.member))

    def test_people_sign_in_and_out(self):
        cluster = Cluster(BUILD, ('serverA',))
        self.addCleanup(cluster.__exit__, None, None, None)
        member = cluster.members[0]
        disk = Disk(self, member)
        text = member.config.read_text()
        member.config.write_text(text.replace('[http]\n', '[http]\n  auth-enabled = true\n') + '\n[auth]\n  bcrypt-cost = 4\n')
        member.start(wait=False)

        def answers():
            try:
                return member.request('GET', '/ping')[0] == 204
            except OSError:
                return False
        wait_for('it answers', answers)
        user = {'name': 'root', 'password': 'toor-toor', 'type': 'admin'}
        self.assertEqual(member.request('POST', '/kapacitor/v1/users', user)[0], 200)
        disk.fill()

        def sign_in():
            """The cookie, and whether the store refused the session."""
            disk.fill()
            connection = member.connect(10)
            connection.request('POST', '/kapacitor/v1/login', json.dumps({'name': 'root', 'password': 'toor-toor'}))
            answer = connection.getresponse()
            self.assertEqual(answer.status, 200, answer.read())
            cookie = {'Cookie': answer.getheader('Set-Cookie').split(';')[0]}
            connection.close()
            return cookie, 'a session is kept in memory' in member.log.read_text()
        cookie = wait_for('the store refuses a session', lambda: next((c for c, refused in [sign_in()] if refused), None))
        self.assertEqual(member.request('GET', '/kapacitor/v1/tasks', None, cookie)[0], 200)
        self.assertEqual(member.request('POST', '/kapacitor/v1/logout', None, cookie)[0], 204)
        self.assertEqual(member.request('GET', '/kapacitor/v1/tasks', None, cookie)[0], 401)

    def test_all_restart_and_continue_from_the_input_log_without_a_gap(self):
        """The IDs of the members decide between equal states, so each member has the gap once."""
        cluster = Cluster(BUILD, ('serverA', 'serverB'))
        self.addCleanup(cluster.__exit__, None, None, None)
        members, times = cluster.members, itertools.count(1)
        disks = [Disk(self, member) for member in members]
        cluster.start().join()
        # The values count up, so the sum is the number of steps only if no point is missing or late.
        script = """stream|from()|difference('v').as('d')|eval(lambda: "d" * "d").as('v')|cumulativeSum('v')|httpOut('out')"""
        members[0].post('/tasks', {'id': 't', 'dbrps': [{'db': 'machine', 'rp': 'autogen'}], 'status': 'enabled', 'script': script})

        def write():
            n = next(times)
            members[0].write(f'm v={n},padding="{"x" * 5000}" {n}', precision='s')
            return n

        def is_logged(member):
            """Writes a point."""
            before = member.stats('kapacitor_handover')['points_not_journaled']
            write()
            for m in members:
                m.get('/input/schema')  # waits for the log
            return member.stats('kapacitor_handover')['points_not_journaled'] == before

        def total(member):
            series = member.get('/tasks/t/out')['series']
            return series[0]['values'][0][1] if series else 0

        def await_task():
            wait_for('the task runs', lambda: all('t' in m.running() for m in members), 30)

        def crash():
            """Returns when the members have the right sum, and have written their checkpoints."""
            kill_together(members)
            began_ns = time.time_ns()
            for m in members:
                m.start(wait=False)
            await_task()
            for file in (m.folder / 'data/checkpoints/t.checkpoint' for m in members):
                wait_for('a new checkpoint', lambda f=file: f.exists() and f.stat().st_mtime_ns > began_ns)
            steps = write() - 1
            wait_for('the tasks have the point', lambda: all(total(m) >= steps for m in members))
            self.assertEqual([total(m) for m in members], [steps, steps])
        await_task()
        self.assertTrue(is_logged(members[0]))
        crash()
        for member, disk in zip(members, disks, strict=True):
            wait_for('the log leaves out a point', lambda m=member, d=disk: d.fill() or not is_logged(m))
            disk.empty()
            wait_for('the log continues', lambda m=member: is_logged(m))
            crash()

    def test_one_of_three_members(self):
        """Whichever delivers: each alert arrives once, also when the one without room is killed."""
        self.begin(('serverA', 'serverB', 'serverC'))
        hosts = set()
        for i in range(5):
            self.disk.fill()
            for member in self.cluster.members:
                hosts |= self.write(member, f'first{i}')
        wait_for('all alerts arrive', lambda: set(self.told()) == hosts)
        wait_delivered(self.cluster.members)
        self.member.kill()
        for member in self.cluster.members[1:]:
            hosts |= self.write(member, 'without')
        wait_for('the others deliver', lambda: set(self.told()) == hosts, 30)
        self.member.start()
        wait_one_view(self.cluster.members)
        wait_for('it runs the task', lambda: 't' in self.member.running(), 30)
        for member in self.cluster.members:
            hosts |= self.write(member, 'again')
        wait_for('all alerts arrive', lambda: set(self.told()) == hosts, 30)
        wait_settled(self.cluster.members)
        self.assertEqual(self.told(), sorted(hosts))


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
