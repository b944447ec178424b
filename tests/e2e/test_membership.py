#!/usr/bin/env python3
"""Members come and go: leave, return at another address, are removed while they are down; definitions follow.

usage: test_membership.py DEBUG_BUILD [RELEASE_BUILD]
"""
import concurrent.futures
import contextlib
import pathlib
import shutil
import socket
import struct
import sys
import threading
import time
import unittest
import uuid

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, Member, Sink, free_ports, soak_only, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
TASK = {'id': 'task', 'type': 'stream', 'dbrps': [{'db': 'd', 'rp': 'r'}], 'status': 'enabled',
        'script': "stream|from().measurement('m')|window().period(10s).every(10s)|mean('v')|httpOut('mean')"}


class Membership(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(BUILD)
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.cluster.start().join()
        self.a, self.b, self.c = self.cluster.members

    def executing(self, member):
        return {t['id']: t['executing'] for t in member.get('/tasks?fields=executing')['tasks']}

    def test_sigterm_keeps_the_seat_and_says_left(self):
        b = self.b.member_id
        self.assertEqual(self.b.stop(), 0)
        for member in (self.a, self.c):
            wait_for('left is shown', lambda m=member: m.statuses()[b] == 'left', 10)
        self.b.start()
        self.cluster.wait_alive()
        self.assertEqual(self.b.member_id, b)

    @soak_only
    def test_status_waits_for_a_member_that_was_just_added(self):
        time.sleep(10)      # For this long after its own start, a member expects all others anyway.
        for _ in range(40):
            self.a.client('kapacitor-ctl', 'member', 'remove', self.c.member_id)
            wait_for('it is alone', lambda: self.c.cluster()['state'] == 'uninitialized')
            self.cluster.wait_alive([self.a, self.b])
            self.a.client('kapacitor-ctl', 'member', 'add', self.c.rpc_address)
            self.a.client('kapacitor-ctl', 'status')

    def test_a_member_returns_at_another_address(self):
        b, cluster_id = self.b.member_id, self.a.cluster()['cluster-id']
        self.b.kill()
        self.b.gossip, self.b.rpc, self.b.http = free_ports(3)
        self.b.write_config()
        self.b.start()
        self.cluster.wait_alive(seconds=30)
        for member in self.cluster.members:
            wait_for(f'{member.hostname} lists the new address',
                     lambda m=member: {x['id']: x['rpc-address'] for x in m.cluster()['members']}[b] ==
                     self.b.rpc_address)
            self.assertEqual(member.cluster()['cluster-id'], cluster_id)

    def test_removed_while_down_it_learns_of_it_and_its_tasks_stop(self):
        self.a.post('/tasks', TASK)
        for member in self.cluster.members:
            wait_for('the task runs', lambda m=member: self.executing(m) == {'task': True})
        b, cluster_id = self.b.member_id, self.a.cluster()['cluster-id']
        self.b.kill()
        self.a.client('kapacitor-ctl', 'member', 'remove', b)
        self.b.start()
        wait_for('it is alone', lambda: self.b.cluster()['state'] == 'uninitialized')
        self.assertNotEqual(self.b.cluster()['cluster-id'], cluster_id)
        wait_for('its task is disabled', lambda: self.b.get('/tasks/task')['status'] == 'disabled')
        wait_for('its task has stopped', lambda: self.executing(self.b) == {'task': False})
        self.assertEqual(self.executing(self.a), {'task': True})
        wait_for('the third member knows of it', lambda: len(self.c.cluster()['members']) == 2)

        self.a.client('kapacitor-ctl', 'member', 'add', self.b.rpc_address)
        self.cluster.wait_alive()
        wait_for('the cluster\'s definition wins', lambda: self.executing(self.b) == {'task': True})

    def test_a_replaced_member_that_returns_with_its_volume_alerts_again(self):
        sink = Sink()
        self.addCleanup(sink.close)
        script = f"""stream|from()|alert().id('{{{{ .Name }}}}').crit(lambda: TRUE).post('{sink.url}')"""
        self.a.post('/tasks', dict(TASK, script=script))
        wait_for('the task runs', lambda: self.executing(self.c) == {'task': True})
        ids = {member.member_id for member in self.cluster.members}
        original, data, volume = self.c.member_id, self.c.folder / 'data', self.c.folder / 'volume'

        def get_listed_ids(member):
            return {listed['id'] for listed in member.cluster()['members']}
        self.c.stop()
        data.rename(volume)
        self.c.start()
        self.a.client('kapacitor-ctl', 'member', 'add', self.c.rpc_address)
        wait_for('the empty server replaces it', lambda: original not in get_listed_ids(self.a) | get_listed_ids(self.b))
        self.cluster.wait_alive()
        self.c.stop()
        shutil.rmtree(data)
        volume.rename(data)
        self.c.start()
        for member in self.cluster.members:
            wait_for('it is a member again, in place of the empty server', lambda m=member: get_listed_ids(m) == ids)
        self.c.write('returned v=1', 'd', 'r')
        wait_for('its point raises an alert', lambda: [delivery.event['id'] for delivery in sink.all()] == ['returned'], 30)
        self.cluster.wait_alive(seconds=30)
        wait_for('the cluster is healthy', lambda: self.c.client('kapacitor-ctl', 'status', check=False)[0] == 0, 30)

    def test_a_member_that_was_away_catches_up_and_resurrects_nothing(self):
        self.a.post('/tasks', TASK)
        wait_for('the task is on b', lambda: self.executing(self.b) == {'task': True})
        self.b.kill()
        self.a.request('DELETE', '/kapacitor/v1/tasks/task')
        self.c.post('/tasks', dict(TASK, id='later'))
        self.b.start()
        self.cluster.wait_alive()
        for member in self.cluster.members:
            wait_for('only the later task', lambda m=member: self.executing(m) == {'later': True})
        self.b.post('/tasks', dict(TASK, id='marker'))
        for member in self.cluster.members:
            wait_for('the marker', lambda m=member: self.executing(m).get('marker'))
            self.assertEqual(self.executing(member), {'later': True, 'marker': True})

    def test_the_last_member_keeps_the_cluster_id(self):
        cluster_id = self.a.cluster()['cluster-id']
        for other in (self.b, self.c):
            self.a.client('kapacitor-ctl', 'member', 'remove', other.member_id)
        wait_for('it is alone', lambda: self.a.cluster()['state'] == 'uninitialized')
        self.assertEqual(self.a.cluster()['cluster-id'], cluster_id)

    @soak_only
    def test_a_copied_data_folder_ends_the_copy_and_not_the_member(self):
        self.b.stop()
        shutil.copytree(self.b.folder / 'data', self.cluster.folder / 'copy/data')
        self.b.start()
        self.cluster.wait_alive()
        copy = Member(BUILD, self.cluster.folder, 'copy')
        self.addCleanup(copy.stop)
        copy.start(wait=False)
        wait_for('one of them ends', lambda: copy.process.poll() or self.b.process.poll(), 40)
        gone, stays = (copy, self.b) if copy.process.poll() else (self.b, copy)  # both were just started
        self.assertEqual(gone.process.poll(), 1)
        self.assertIn('was its data folder copied?', gone.log.read_text())

        def listed(member):
            return {m['id']: (m['rpc-address'], m['status']) for m in member.cluster()['members']}[stays.member_id]
        for member in (self.a, self.c, stays):
            wait_for('the one that stays is listed', lambda m=member: listed(m) == (stays.rpc_address, 'alive'), 30)

    @soak_only
    def test_the_options_of_gossip_count(self):
        options = ((self.a, 'gossip-interval = "1000h"'), (self.b, 'gossip-members = 1'),
                   (self.c, 'gossip-sync-interval = "100ms"'))
        for member, text in options:
            member.stop()
            member.config.write_text(member.config.read_text().replace('[cluster]', f'[cluster]\n  {text}'))
            member.start()
        self.cluster.wait_alive()

        def figures(member):
            return member.stats('kapacitor_cluster')
        wait_for('the second had news to tell', lambda: figures(self.b)['gossip_rounds'] > 0, 30)
        wait_for('the third exchanges tables all the time', lambda: figures(self.c)['gossip_exchanges'] >= 20, 30)
        self.assertEqual(figures(self.a)['gossip_rounds'], 0)
        self.assertLess(figures(self.a)['gossip_exchanges'], 20)
        told = figures(self.b)
        self.assertEqual(told['gossip_told'], told['gossip_rounds'])

    @soak_only
    def test_definitions_reach_all_within_a_second(self):
        took = []
        for i in range(20):
            began = time.monotonic()
            self.cluster.members[i % 3].post('/tasks', dict(TASK, id=f'task{i}'))
            for member in self.cluster.members:
                wait_for('it is there', lambda m=member: f'task{i}' in self.executing(m), 5, 0.005)
            took.append(time.monotonic() - began)
        print(f'\ndefinitions on all three members: worst {max(took) * 1000:.0f} ms')
        self.assertLess(max(took), 1.0)


class Calls(unittest.TestCase):
    """What `[rpc]` and `[cluster]` say about how members reach each other."""

    def start(self, names, change):
        cluster = Cluster(BUILD, names)
        self.addCleanup(cluster.__exit__, None, None, None)
        last = cluster.members[-1]
        last.config.write_text(change(last.config.read_text()))
        return cluster.start()

    def test_others_use_what_is_advertised_and_connections_are_logged(self):
        # 127.1 is another way to write the same address.
        a, b = self.start(('serverA', 'serverB'), lambda text: text
                          .replace('advertise-address = "127.0.0.1:', 'advertise-address = "127.1:')
                          .replace('[rpc]', '[rpc]\n  enable-grpc-logging = true')).join().members
        listed = {m['id']: m for m in a.cluster()['members']}[b.member_id]
        self.assertEqual((listed['gossip-address'], listed['rpc-address']), (f'127.1:{b.gossip}', f'127.1:{b.rpc}'))
        wait_for('they are linked', lambda: all(m['linked'] for m in a.get('/cluster/status')['members']))
        wait_for('it is logged', lambda: f'member={a.member_id}' in ''.join(
            line for line in b.log.read_text().splitlines() if 'connection begins' in line))
        self.assertNotIn('connection begins', a.log.read_text())

    def test_a_member_of_later_versions_only_is_refused_and_both_are_told_why(self):
        member = self.start(('serverA',), lambda text: text.replace('[rpc]', '[rpc]\n  plain-text = true')).members[0]
        identity = str(uuid.uuid4()).encode()
        hello = (b'\x0a\x24' + identity + b'\x12\x24' + identity + b'\x18\x62'  # supports versions 98..
                 b'\x20\x63')  # ..to 99
        why = 'no common protocol version: '
        with socket.create_connection(('127.0.0.1', member.rpc), 10) as s:
            s.sendall(struct.pack('>IBBHQ', len(hello), 4, 1, 0, 0) + hello)
            self.assertIn(why.encode(), s.makefile('rb').read())
        wait_for('it is logged', lambda: why in member.log.read_text())

    def test_a_member_older_than_the_previous_release_is_refused_with_the_ways_to_upgrade(self):
        member = self.start(('serverA',), lambda text: text.replace('[rpc]', '[rpc]\n  plain-text = true')).members[0]
        identity = str(uuid.uuid4()).encode()
        hello = b'\x0a\x24' + identity + b'\x12\x24' + identity + b'\x18\x06\x20\x08\x4a\x050.6.0'  # versions 6 to 8
        old = self.enterContext(socket.create_server(('127.0.0.1', 0)))

        def greet():
            with contextlib.suppress(OSError):
                while True:
                    with old.accept()[0] as s:
                        s.sendall(struct.pack('>IBBHQ', len(hello), 4, 1, 0, 0) + hello)
                        s.makefile('rb').read()
        threading.Thread(target=greet, daemon=True).start()
        advice = 'upgrade member by member to 0.7.0 first, or stop all members and upgrade them together'
        for _ in range(2):
            code, text = member.client('kapacitor-ctl', 'member', 'add', f'127.0.0.1:{old.getsockname()[1]}', check=False)
            self.assertNotEqual(code, 0)
            self.assertIn('Kapacitor 0.6.0 supports 6 to 8', text)
            self.assertIn(advice, text)

        def list_notices():
            return [line for line in member.log.read_text().splitlines() if advice in line and 'service=rpc' in line]
        wait_for('it is logged', list_notices)
        self.assertEqual(len(list_notices()), 1)


class Adding(unittest.TestCase):
    """Members are added in any direction and change their addresses: connections that work stay."""

    def setUp(self):
        self.cluster = Cluster(BUILD, ('serverA', 'serverB'))
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.a, self.b = self.cluster.start().members

    @soak_only
    def test_two_add_each_other_then_all_move_then_the_removed_one_adds(self):
        with concurrent.futures.ThreadPoolExecutor() as both:
            said = list(both.map(lambda pair: pair[0].client('kapacitor-ctl', 'member', 'add', pair[1].rpc_address, check=False),
                                 ((self.a, self.b), (self.b, self.a))))
        self.assertEqual([code for code, _ in said], [0, 0], said)
        self.cluster.wait_alive()
        self.a.post('/tasks', TASK)

        for member in self.cluster.members:
            member.stop()
            member.gossip, member.rpc, member.http = free_ports(3)
            member.write_config()
        for member in self.cluster.members:
            member.start()
        # Neither knows the address of the other one.
        wait_for('status names the cause', lambda: 'it does not answer' in self.a.client('kapacitor-ctl', 'status', check=False)[1])
        self.a.client('kapacitor-ctl', 'member', 'add', self.b.rpc_address)
        self.cluster.wait_alive()
        wait_for('all is well', lambda: self.a.client('kapacitor-ctl', 'status', check=False)[0] == 0, 20)

        self.a.client('kapacitor-ctl', 'member', 'remove', self.b.member_id)
        wait_for('the removed one is alone', lambda: len(self.b.statuses()) == 1)
        wait_for('its task is disabled', lambda: self.b.get('/tasks/task')['status'] == 'disabled')
        self.b.client('kapacitor-ctl', 'member', 'add', self.a.rpc_address, check=False)
        self.cluster.wait_alive()
        for member in self.cluster.members:
            wait_for('the task goes on', lambda m=member: m.get('/tasks/task')['executing'])


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
