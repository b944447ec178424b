#!/usr/bin/env python3
"""A cluster stays one cluster when a machine is cloned or installed again, when a backup is restored, and when names do not resolve.

usage: test_identity.py DEBUG_BUILD [RELEASE_BUILD]
"""
import pathlib
import shutil
import signal
import socket
import struct
import subprocess
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, Member, Sink, soak_only, wait_for, wait_one_view, wait_settled  # noqa: E402
from test_namespaces import HOSTS, Hosts  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
TWO = ('serverA', 'serverB')


def add_setting(member, section, line):
    member.config.write_text(member.config.read_text().replace(f'[{section}]\n', f'[{section}]\n{line}\n'))


def get_problems(member):
    return '\n'.join(member.get('/cluster/status')['problems'])


class AlertingCase(unittest.TestCase):
    def setUp(self):
        self.sink = Sink()
        self.addCleanup(self.sink.close)

    def make_script(self):
        return f"""dbrp "machine"."autogen"
            stream|from().groupBy('host')|alert().id('{{{{ .Tags.host }}}}').crit(lambda: TRUE).post('{self.sink.url}')"""

    def define_task(self, member, name='t'):
        member.post('/tasks', {'id': name, 'status': 'enabled', 'script': self.make_script()})

    def check_one_cluster(self, cluster, members):
        """Checks that the members list exactly each other, and that a point which is written to all pages once."""
        cluster.wait_alive(members)
        wait_one_view(members)
        for member in members:
            wait_for(f'{member.hostname} runs the task', lambda m=member: m.running() == {'t'} and m.request('GET', '/ready')[0] == 200)
        for member in members:
            member.write('m,host=web1 v=1 1')
        wait_for('the alert', self.sink.all)
        wait_settled(members)
        self.assertEqual(len(self.sink.all()), 1)


class Machines(AlertingCase):
    def test_a_clone_of_the_leader_exits_and_leaves_one_cluster(self):
        cluster = self.enterContext(Cluster(BUILD, TWO)).start().join()
        wait_one_view(cluster.members)
        leader = next(member for member in cluster.members if member.stats('kapacitor_alerts')['leads'])
        self.define_task(leader)
        clone = Member(BUILD, cluster.folder, 'clone')
        leader.kill(signal.SIGSTOP)
        subprocess.run(['cp', '-a', leader.folder / 'data', clone.folder], check=False)  # A temporary file may still vanish.
        leader.kill(signal.SIGCONT)
        self.addCleanup(clone.start(wait=False).process.kill)
        self.assertEqual(clone.process.wait(60), 1)
        self.assertIn('another process runs as this member', clone.log.read_text())
        self.check_one_cluster(cluster, cluster.members)

    def test_the_original_gets_its_addresses_back_from_a_clone_that_ran_in_its_absence(self):
        cluster = self.enterContext(Cluster(BUILD, TWO)).start().join()
        a, b = cluster.members
        self.define_task(a)

        def wait_until_listed(member):
            wait_for(f'{member.hostname} is listed', lambda: member.rpc_address in [m['rpc-address'] for m in a.cluster()['members']], 30)
        b.stop()
        clone = Member(BUILD, cluster.folder, 'clone')
        shutil.copytree(b.folder / 'data', clone.folder / 'data', dirs_exist_ok=True)
        self.addCleanup(clone.start().process.kill)
        wait_until_listed(clone)
        clone.stop()
        b.start()
        wait_until_listed(b)
        self.check_one_cluster(cluster, cluster.members)

    def test_a_member_that_hangs_is_not_said_to_answer(self):
        a, b = self.enterContext(Cluster(BUILD, TWO)).start().join().members
        wait_one_view([a, b])
        b.kill(signal.SIGSTOP)
        self.addCleanup(b.kill, signal.SIGCONT)
        wait_for('gossip misses it', lambda: set(a.statuses().values()) != {'alive'}, 30)
        self.assertIn('it does not answer', get_problems(a))

    def reinstall_second(self, cluster):
        """Empties the second member, and waits until it refuses writes. Returns its former ID, and the command that repairs it."""
        a, b = cluster.start().join().members
        former_id, advice = b.member_id, f"'kapacitor member add {b.rpc_address}'"
        self.define_task(a)
        b.stop()
        shutil.rmtree(b.folder / 'data')
        b.start()
        wait_for('the empty server is not ready', lambda: advice in b.request('GET', '/ready')[1])
        self.assertEqual(b.request('POST', '/write?db=machine', 'm v=1')[0], 503)
        return former_id, advice

    def test_an_empty_machine_refuses_writes_and_replaces_its_predecessor(self):
        cluster = self.enterContext(Cluster(BUILD, TWO))
        a, b = cluster.members
        former_id, advice = self.reinstall_second(cluster)
        for member in cluster.members:
            wait_for(f'{member.hostname} names the command', lambda m=member: advice in get_problems(m))
        a.client('kapacitor-ctl', 'member', 'add', b.rpc_address)
        self.check_one_cluster(cluster, cluster.members)
        self.assertIn('removed for good', a.client('kapacitor-ctl', 'member', 'remove', former_id)[1])

    def test_an_empty_machine_loads_the_files_that_arrive_after_its_start(self):
        cluster = self.enterContext(Cluster(BUILD, TWO))
        b = cluster.members[1]
        tasks = b.folder / 'load/tasks'
        tasks.mkdir(parents=True)
        b.config.write_text(b.config.read_text().replace('[load]\n  enabled = false', f'[load]\n  enabled = true\n  dir = "{tasks.parent}"'))
        self.reinstall_second(cluster)
        (tasks / 't.tick').write_text(self.make_script())
        b.kill(signal.SIGHUP)
        self.check_one_cluster(cluster, [b])

    def test_a_server_with_a_task_works_although_it_is_called_as_a_member(self):
        cluster = self.enterContext(Cluster(BUILD, TWO))
        a, b = cluster.members
        for member in cluster.members:
            add_setting(member, 'rpc', 'plain-text = true')
        self.reinstall_second(cluster)
        self.define_task(b)
        calls = a.stats('kapacitor_cluster')['rpc_reconnects']
        wait_for('it is called again', lambda: a.stats('kapacitor_cluster')['rpc_reconnects'] >= calls + 2)
        self.check_one_cluster(cluster, [b])

    @soak_only
    def test_a_connected_member_outside_of_the_view_is_reported(self):
        """The test takes the place of a member that keeps its connection alive, but never joins."""
        cluster = self.enterContext(Cluster(BUILD, TWO))
        for member in cluster.members:
            add_setting(member, 'rpc', 'plain-text = true')
        a, b = cluster.start().join().members
        hello = b'\x0a\x24' + b.member_id.encode() + b'\x12\x24' + b.cluster()['cluster-id'].encode() + b'\x18\x06\x20\x63'
        b.kill()
        with socket.create_connection(('127.0.0.1', a.rpc), 10) as connection:
            def greet_and_check():
                connection.sendall(struct.pack('>IBBHQ', len(hello), 4, 1, 0, 0) + hello)
                return 'is connected, but shares no leader' in get_problems(a)
            wait_for('status reports it', greet_and_check, 60)


class Restores(AlertingCase):
    def take_backup(self, cluster):
        """Joins the first two members, and returns a backup with the task."""
        a, b = (member.start() for member in cluster.members[:2])
        a.client('kapacitor-ctl', 'member', 'add', b.rpc_address)
        self.define_task(a)
        wait_for('both have the task', b.running)
        a.client('kapacitor', 'backup', cluster.folder / 'backup')
        return cluster.folder / 'backup'

    def restore(self, member, backup):
        subprocess.run([BUILD / 'cmd/kapacitord', 'restore', '-config', member.config, backup], check=True, capture_output=True)

    def lose_machines(self, cluster):
        for member in cluster.members:
            member.kill()
            shutil.rmtree(member.folder / 'data')

    def test_a_restore_keeps_the_members_and_keys_that_have_changed_since(self):
        cluster = self.enterContext(Cluster(BUILD))
        a, b, c = cluster.members
        backup, removed_id = self.take_backup(cluster), b.member_id
        a.client('kapacitor-ctl', 'member', 'add', c.start().rpc_address)
        b.stop()
        self.assertIn('its tasks may send alerts', a.client('kapacitor-ctl', 'member', 'remove', removed_id)[1])
        a.client('kapacitor', 'delete', 'tasks', 't')
        wait_for('the gossip key is rotated', lambda: len(a.get('/cluster/gossip-key')['keys']) == 1)
        keys = a.get('/cluster/gossip-key')['keys']
        for member in (a, c):
            member.stop()
        self.restore(a, backup)
        shutil.copy(backup, c.folder / 'data/catalog.db')
        self.check_one_cluster(cluster, [a.start(), c.start()])
        self.assertEqual(a.get('/cluster/gossip-key')['keys'], keys)
        b.start()
        wait_for('the removed member stays removed', lambda: b.cluster()['state'] == 'uninitialized')

    def test_new_machines_that_each_get_the_backup_join(self):
        cluster = self.enterContext(Cluster(BUILD, TWO))
        backup = self.take_backup(cluster)
        self.lose_machines(cluster)
        for member in cluster.members:
            add_setting(member, 'cluster', f'join = {[m.rpc_address for m in cluster.members]}')
            self.restore(member, backup)
        self.check_one_cluster(cluster, cluster.start().members)

    def test_a_replacement_with_a_backup_does_not_bring_back_a_deleted_silence(self):
        cluster = self.enterContext(Cluster(BUILD, TWO)).start().join()
        a, b = cluster.members
        self.define_task(b)
        for name, host in ('ended', 'web1'), ('lasts', 'web2'):
            b.post('/alerts/silences', {'id': name, 'tags': {'host': host}, 'duration': '168h', 'comment': 'maintenance'})
        b.client('kapacitor', 'backup', cluster.folder / 'backup')

        def list_silences(member):
            return sorted(silence['id'] for silence in member.get('/alerts/silences')['silences'])
        b.request('DELETE', '/kapacitor/v1/alerts/silences/ended')
        wait_for('the deletion is forgotten', lambda: list_silences(a) == ['lasts'] and a.stats('kapacitor_cluster')['tombstones'] == 0)
        b.kill()
        shutil.rmtree(b.folder / 'data')
        self.restore(b, cluster.folder / 'backup')
        b.start().post('/alerts/silences', {'id': 'new', 'tags': {'host': 'web3'}, 'duration': '1h', 'comment': 'made after the restore'})
        self.assertEqual(list_silences(b), ['ended', 'lasts', 'new'])
        a.client('kapacitor-ctl', 'member', 'add', b.rpc_address)
        wait_for('both have the same silences', lambda: list_silences(a) == list_silences(b) == ['lasts', 'new'])
        self.check_one_cluster(cluster, cluster.members)

    def test_one_member_brings_the_backup_into_a_new_cluster(self):
        cluster = self.enterContext(Cluster(BUILD, TWO))
        backup = self.take_backup(cluster)
        self.lose_machines(cluster)
        a, b = cluster.start().join().members
        self.define_task(a, 'trial')
        a.client('kapacitor', 'delete', 'tasks', 'trial')
        wait_for('the new cluster has a later watermark', lambda: a.stats('kapacitor_cluster')['tombstones'] == 0)
        b.stop()
        self.restore(b, backup)
        self.check_one_cluster(cluster, [a, b.start()])


class Names(Hosts):
    def test_restarted_members_find_each_other_without_names(self):
        for host in self.hosts:
            host.start()
        self.assertEqual(self.hosts[0].ctl('member', 'add', 'serverB:9091').returncode, 0)
        for host, other in zip(self.hosts, reversed(HOSTS.values())):
            wait_for('the address is stored', lambda h=host, ip=other: socket.inet_aton(ip) in (h.folder / 'data/members').read_bytes())
        for host in self.hosts:
            host.stop()
            (host.folder / 'etc/hosts').write_text('127.0.0.1 localhost\n')
        for host in self.hosts:
            host.start()
        self.find_each_other()
        wait_for('they are connected', lambda: self.hosts[0].probes('members_linked') == 1)

    @soak_only
    def test_a_member_is_added_while_each_lookup_takes_five_seconds(self):
        """Each host first asks a name server of its own, whose packets are dropped, and then reads its hosts file."""
        for host in self.hosts:
            (host.folder / 'etc/resolv.conf').write_text('nameserver 127.0.0.1\noptions timeout:5 attempts:1\n')
            (host.folder / 'etc/nsswitch.conf').write_text('hosts: dns files\n')
            subprocess.run(host.command('nft', '-f', '-'), text=True, check=True,
                           input='table ip t { chain in { type filter hook input priority 0; udp dport 53 drop; }; }\n')
            host.start()
        added = self.hosts[0].ctl('member', 'add', 'serverB:9091')
        self.assertEqual(added.returncode, 0, added.stderr)
        self.find_each_other()


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], *sys.argv[3:], '-v'])
