#!/usr/bin/env python3
"""Clusters by configuration: [cluster] join with real processes, and what `kapacitor-ctl status` says of servers that are not
one cluster.

usage: test_join.py DEBUG_BUILD [RELEASE_BUILD]
"""
import contextlib
import http.client
import pathlib
import shutil
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, Sink, soak_only, wait_delivered, wait_for  # noqa: E402
from test_auth import basic, guard  # noqa: E402
from test_namespaces import HOSTS, Hosts  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
SECRET = 'correct horse battery staple'
ALERT = '''stream
    |from().measurement('m').groupBy('id')
    |alert().id('{{ index .Tags "id" }}').crit(lambda: "v" > 0).topic('t')
'''


def task(name, script=ALERT):
    return {'id': name, 'type': 'stream', 'dbrps': [{'db': 'd', 'rp': 'r'}], 'status': 'enabled', 'script': script}


class Joining(unittest.TestCase):
    def make(self, names=('serverA', 'serverB', 'serverC'), secret=SECRET, join=True):
        """Members with equal lists, which do not run yet."""
        self.cluster = Cluster(BUILD, names)
        self.addCleanup(self.cluster.__exit__, None, None, None)
        if join:
            self.configure(secret)
        return self.cluster.members

    def configure(self, secret=None):
        addresses = ', '.join(f'"{m.rpc_address}"' for m in self.cluster.members)
        text = f'  join = [{addresses}]\n' + (f'  shared-secret = "{secret}"\n' if secret else '')
        for member in self.cluster.members:
            member.config.write_text(member.config.read_text().replace('[cluster]\n', '[cluster]\n' + text))

    def problems(self, member):
        return '\n'.join(member.get('/cluster/status')['problems'])

    def well(self, member):
        code, text = member.client('kapacitor-ctl', 'status', check=False)
        self.assertEqual(code, 0, text)
        return text

    def copy_image(self, join):
        first, *others = members = self.make(join=False)
        first.start()
        first.post('/tasks', task('baked'))
        first.stop()
        for member in others:
            shutil.copytree(first.folder / 'data', member.folder / 'data', dirs_exist_ok=True)
        if join:
            self.configure(SECRET)
        return members

    def test_machines_from_one_image_form_a_cluster(self):
        members = self.copy_image(join=True)
        for member in members:
            member.start(wait=False)

        def has_joined(member):
            with contextlib.suppress(OSError, http.client.HTTPException):  # It may be starting again.
                return list(member.statuses().values()) == ['alive'] * 3
        for member in members:
            wait_for('all are one cluster', lambda m=member: has_joined(m), 30)
            wait_for('the task runs', member.running, 30)
        self.assertEqual(len({(m.folder / 'data/member.key').read_bytes() for m in members}), 3)

    def test_a_copy_that_is_added_takes_a_new_identity(self):
        first, copy, _ = self.copy_image(join=False)
        first.start()
        copy.start()
        add = ('kapacitor-ctl', 'member', 'add', copy.rpc_address)
        self.assertIn('takes a new identity', first.client(*add, check=False)[1])
        wait_for('it is added', lambda: first.client(*add, check=False)[0] == 0)
        wait_for('both are alive', lambda: list(first.statuses().values()) == ['alive'] * 2)

    def test_equal_files_make_one_cluster_also_with_users(self):
        members = self.make()
        for member in members:
            guard(member)
        began = time.monotonic()
        for member in members:
            member.start(wait=False)
        for member in members:
            wait_for('it answers', member.answers)
        root = basic('root', 'a-secret')
        a, *_, c = members

        def listed(member):
            status, text = member.request('GET', '/kapacitor/v1/cluster', None, root)
            return (text.count('"alive"'), text.count('"gossip-address"')) if status == 200 else (0, 0)
        status, text = a.request('POST', '/kapacitor/v1/users', {'name': 'root', 'password': 'a-secret', 'type': 'admin'})
        self.assertEqual(status, 200, text)
        for member in members:
            wait_for('all are one cluster, with one admin', lambda m=member: listed(m) == (3, 3))
        print(f'\nthree servers are one cluster {time.monotonic() - began:.1f} s after their start')

        c.stop()                                    # a member with an admin, and its data are lost
        for file in sorted((c.folder / 'data').rglob('*'), reverse=True):
            file.rmdir() if file.is_dir() else file.unlink()
        c.start()
        for member in members:
            # The old one leaves the list when it is known to have failed.
            wait_for('it has taken its old place', lambda m=member: listed(m) == (3, 3), 30)

    def test_alerts_and_definitions_of_both_sides_are_kept(self):
        sink = Sink()
        self.addCleanup(sink.close)
        a, b = self.make(('serverA', 'serverB'), join=False)
        for member in (a, b):                       # each is alone with its data
            member.start()
            member.post('/tasks', task('both'))
            member.post('/tasks', task(f'of-{member.hostname}'))
            member.post('/tasks', task('differs', ALERT + f'// {member.hostname}\n'))
            member.post('/alerts/topics/t/handlers', {'id': 'sink', 'kind': 'post', 'options': {'url': sink.url}})
            member.write(f'm,id={member.hostname} v=1 {time.time_ns()}', 'd', 'r')
            wait_for('its alert is sent', lambda m=member: [d for d in sink.all() if d.event['id'] == m.hostname])
            wait_for('each task has raised it', lambda m=member: m.stats('kapacitor_alerts')['submitted'] >= 3)
            wait_delivered([member])
            member.stop()
        sent = len(sink.all())
        self.configure()
        for member in (a, b):
            member.start()
        for member in (a, b):
            wait_for('the contradiction is named', lambda m=member: 'contradict each other (task differs)' in self.problems(m))
            self.assertEqual(member.client('kapacitor-ctl', 'status', check=False)[0], 5)
            self.assertEqual(len(member.statuses()), 1)
        b.request('DELETE', '/kapacitor/v1/tasks/differs')
        self.cluster.wait_alive(seconds=30)
        for member in (a, b):
            wait_for('it has all tasks', lambda m=member: sorted(t['id'] for t in m.get('/tasks')['tasks'] if t['executing'])
                     == ['both', 'differs', 'of-serverA', 'of-serverB'])
            events = wait_for('it has all alerts', lambda m=member: len(
                e := m.get('/alerts/topics/t/events?min-level=CRITICAL')['events']) == 2 and e)
            self.assertEqual({e['id'] for e in events}, {'serverA', 'serverB'})
        wait_for('all is well', lambda: a.client('kapacitor-ctl', 'status', check=False)[0] == 0, 10)
        self.assertEqual(len(sink.all()), sent)     # nobody is paged again

    def test_members_that_only_observe_each_other_say_so(self):
        a, b = self.make(('serverA', 'serverB'), join=False)
        for member, other in ((a, b), (b, a)):
            member.config.write_text(member.config.read_text().replace(
                '[cluster]\n', f'[cluster]\n  gossip-join = ["127.0.0.1:{other.gossip}"]\n'))
            member.start()
        for member, other in ((a, b), (b, a)):
            # A member that gets no answer within a second asks again after 30 s.
            wait_for('the other one has answered', lambda m=member: 'is a Kapacitor server' in self.problems(m), 40)
            code, text = member.client('kapacitor-ctl', 'status', check=False)
            self.assertEqual(code, 5, text)
            self.assertIn('is a Kapacitor server and no member of this cluster: both send every alert', text)
            self.assertIn(f'kapacitor member add {other.rpc_address}', text)
        a.client('kapacitor-ctl', 'member', 'add', b.rpc_address)
        self.cluster.wait_alive()
        self.well(a)

    @soak_only
    def test_what_settles_is_no_fault(self):
        """A removed member is added again, and definitions change: every `status` meanwhile is well, and quick."""
        a, b, c = self.make(join=False)
        self.cluster.start().join()
        for member in self.cluster.members:
            wait_for('all is well', lambda m=member: m.client('kapacitor-ctl', 'status', check=False)[0] == 0)
        a.client('kapacitor-ctl', 'member', 'remove', b.member_id)
        self.well(a)
        a.client('kapacitor-ctl', 'member', 'add', b.rpc_address)
        end = time.monotonic() + 5
        while time.monotonic() < end:
            for member in self.cluster.members:
                self.well(member)
        for i in range(3):
            a.post('/tasks', task(f'task{i}'))
            for member in (c, b):
                began = time.monotonic()
                self.well(member)
                self.assertLess(time.monotonic() - began, 2)


class NotWhatItSeems(unittest.TestCase):
    """Servers with `join` that are empty, refused or removed."""
    tests_per_part = 2
    make, configure = Joining.make, Joining.configure

    def ready(self, member):
        wait_for(f'{member.hostname} is ready', lambda: member.request('GET', '/ready')[0] == 200, 30)

    def start(self, members):
        for member in members:
            member.start()
        for member in members:
            self.ready(member)

    def takes_no_data(self, member, why):
        wait_for('/ready says why', lambda: why in member.request('GET', '/ready')[1])
        self.assertEqual(member.request('GET', '/ready')[0], 503)
        for path, body in (('/write?db=d&rp=r', 'm v=1'), ('/api/v2/alerts', '[{"labels": {"alertname": "a"}}]')):
            status, answer = member.request('POST', path, body)
            self.assertEqual(status, 503, answer)
            self.assertIn(why, answer)
        self.assertIn(why, member.client('kapacitor-ctl', 'status', check=False)[1])
        wait_for('it runs no task', lambda: not member.running())

    def test_a_replaced_machine_undoes_nothing(self):
        members = a, _, c = self.make()
        files = self.cluster.folder / 'load/tasks'
        files.mkdir(parents=True)
        for name in ('disabled', 'changed'):
            (files / f'{name}.tick').write_text('dbrp "d"."r"\n' + ALERT)
        for member in members:
            member.config.write_text(member.config.read_text().replace(
                '[http]\n', '[auth]\nbcrypt-cost = 4\nfirst-admin = "root"\nfirst-admin-password = "first-password"\n'
                '[http]\nauth-enabled = true\n').replace(
                '[load]\n  enabled = false', f'[load]\n  enabled = true\n  dir = "{files.parent}"'))
        self.start(members)
        first, second = basic('root', 'first-password'), basic('root', 'second-password')
        self.assertEqual(a.request('PATCH', '/kapacitor/v1/tasks/disabled', {'status': 'disabled'}, first)[0], 200)
        self.assertEqual(a.request('PATCH', '/kapacitor/v1/users/root', {'password': 'second-password'}, first)[0], 200)
        c.stop()
        shutil.rmtree(c.folder / 'data')
        (files / 'changed.tick').write_text('dbrp "d"."r"\n' + ALERT + '// newer\n')
        self.start([c])
        for member in members:
            def shown(name, m=member):
                return m.request('GET', f'/kapacitor/v1/tasks/{name}', None, second)[1]
            wait_for('the newer file is applied', lambda: 'newer' in shown('changed'))
            self.assertRegex(shown('disabled'), '"status": *"disabled"')
            self.assertEqual(member.request('GET', '/kapacitor/v1/tasks', None, first)[0], 401)

    def test_a_refused_server_takes_no_data_and_keeps_trying(self):
        a, b, c = self.make(join=False)
        c.start().post('/tasks', task('differs', ALERT + '// of serverC\n'))
        c.stop()
        self.configure()
        self.start([a, b])
        a.post('/tasks', task('differs'))
        wait_for('both have it', lambda: b.get('/tasks/differs'))
        self.takes_no_data(c.start(), 'contradict each other (task differs)')
        c.request('DELETE', '/kapacitor/v1/tasks/differs')
        self.ready(c)
        self.cluster.wait_alive()
        wait_for('it runs the task', lambda: c.running() == {'differs'})

    @soak_only
    def test_a_removed_server_takes_no_data_until_it_is_added(self):
        members = a, _, c = self.make(secret=None)
        self.start(members)
        a.post('/tasks', task('cpu'))
        wait_for('it runs the task', c.running)
        a.client('kapacitor-ctl', 'member', 'remove', c.member_id)
        self.takes_no_data(c, 'was removed from its cluster')
        c.stop()
        self.takes_no_data(c.start(), 'was removed from its cluster')
        a.client('kapacitor-ctl', 'member', 'add', c.rpc_address)
        self.ready(c)
        wait_for('it runs the task again', c.running)

    @soak_only
    def test_a_member_without_its_catalog_waits_for_the_others(self):
        """Also without `join`, and over a restart."""
        a, b = self.make(('serverA', 'serverB'), join=False)
        self.cluster.start().join()
        a.post('/tasks', task('cpu'))
        for member in (b, a):
            member.stop()
        (b.folder / 'data/catalog.db').unlink()
        b.start().stop()
        self.takes_no_data(b.start(), 'has lost definitions with its catalog.db')
        a.start()
        self.ready(b)
        wait_for('it runs the task', b.running)
        self.cluster.wait_alive()

    @soak_only
    def test_definitions_survive_when_all_members_lose_their_keys(self):
        members = a, *_ = self.make(secret=None)
        self.start(members)
        a.post('/tasks', task('cpu'))
        for member in members:
            wait_for('it runs the task', member.running)
        for member in members:
            member.stop()
            (member.folder / 'data/member.key').unlink()
        self.start(members)
        self.cluster.wait_alive()
        for member in members:
            wait_for('it runs the task again', member.running, 30)


class EqualFiles(Hosts):
    """The packaged configuration, in which each server is "localhost", on hosts of their own."""
    hostname = 'localhost'

    def test_they_are_listed_by_the_names_in_the_configuration(self):
        for host in self.hosts:
            config = host.folder / 'kapacitor.conf'
            config.write_text(config.read_text() + '[cluster]\n  join = ["serverA:9091", "serverB:9091"]\n')
            host.start()
        self.find_each_other()
        for host in self.hosts:
            for name in HOSTS:
                self.assertIn(f'{name}:9090   {name}:9091   {name}:9092   worker alive', self.list(host))


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], *sys.argv[3:], '-v'])
