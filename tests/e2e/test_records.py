#!/usr/bin/env python3
"""The audit and the history: what is recorded, that every member has it, and when it ends.

usage: test_records.py DEBUG_BUILD [RELEASE_BUILD] [unittest arguments]
"""
import json
import pathlib
import shutil
import signal
import subprocess
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, Member, Sink, soak_only, wait_delivered, wait_for, wait_one_view  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
API = '/kapacitor/v1'
SCRIPT = """dbrp "machine"."autogen"
stream|from().groupBy('host')|alert().id('{{ index .Tags "host" }}').crit(lambda: "v" > 1).stateChangesOnly().topic('t')"""


def audit(member):
    return [(c['kind'], c['id'], c['change']) for c in member.get('/audit')['changes']]


def is_stored(member, folder, text):
    """On its own disk: the API would also ask the others."""
    return any(text.encode() in file.read_bytes() for file in (member.folder / 'data' / folder).glob('*.journal'))


class WithMembers(unittest.TestCase):
    def members(self, *names, config=''):
        self.cluster, self.sink = Cluster(BUILD, names, config), Sink()
        self.addCleanup(self.sink.close)
        self.addCleanup(self.cluster.__exit__, None, None, None)
        return self.cluster.members

    def define(self, member):
        member.post('/tasks', {'id': 'task', 'script': SCRIPT, 'status': 'enabled'})
        member.post('/alerts/topics/t/handlers', {'id': 'h', 'kind': 'post', 'options': {'url': self.sink.url}})

    def alert(self, members, host):
        """It begins and ends, so that no member learns of it as an open alert."""
        wait_for('the task runs', lambda: all('task' in m.running() for m in members))
        wait_for('the handler is known', lambda: all(m.get('/alerts/topics/t/handlers')['handlers'] for m in members))
        for member in members:
            member.write(f'm,host={host} v=2 1000\nm,host={host} v=0 1001', precision='s')
        wait_for('it is delivered', lambda: sum(d.event['id'] == host for d in self.sink.all()) == 2)
        wait_delivered(members)


class EveryMember(WithMembers):
    def has_all(self, member, host):
        return (is_stored(member, 'history', host) and (is_stored(member, 'history/copies', host) and is_stored(member, 'history/sent-copies', host) or
                                                        is_stored(member, 'history/sent', host)) and is_stored(member, 'audit', '"id":"task"'))

    def check(self, member, *hosts):
        wanted = sorted((host, level) for host in hosts for level in ('CRITICAL', 'OK'))
        changes, deliveries = member.get('/alerts/history'), member.get('/alerts/deliveries?done=true&body=true')
        self.assertEqual((sorted((c['id'], c['level']) for c in changes['changes']), changes['total']), (wanted, len(wanted)))
        self.assertEqual((sorted((d['event'], json.loads(d['body'])['level']) for d in deliveries['deliveries']), deliveries['total']), (wanted, len(wanted)))
        self.assertEqual(audit(member).count(('task', 'task', 'created')), 1)

    @soak_only
    def test_all_machines_are_replaced_in_turn(self):
        members = list(self.members('serverA', 'serverB'))
        self.cluster.start().join()
        self.define(members[0])
        self.alert(members, 'first-host')
        for name in ('serverC', 'serverD'):
            old = members.pop(0)
            wait_for('the other member has all', lambda: self.has_all(members[0], 'first-host'))
            self.check(members[0], 'first-host')
            gone = old.member_id
            old.stop()
            self.assertEqual(members[0].request('DELETE', f'{API}/cluster/members/{gone}', timeout=30)[0], 204)
            members.append(Member(BUILD, self.cluster.folder, name))
            self.cluster.members.append(members[1].start())
            members[0].client('kapacitor-ctl', 'member', 'add', members[1].rpc_address)
        wait_for('the last member has all', lambda: self.has_all(members[1], 'first-host'))
        for member in members:
            self.check(member, 'first-host')

    def test_a_member_that_was_away_or_has_lost_its_files_gets_what_it_lacks(self):
        a, b = self.members('serverA', 'serverB')
        self.cluster.start().join()
        self.define(a)
        self.alert((a, b), 'first-host')
        b.stop()
        self.alert((a,), 'second-host')
        shutil.rmtree(b.folder / 'data/audit')
        b.start()
        wait_for('it has all', lambda: self.has_all(b, 'first-host') and self.has_all(b, 'second-host'))
        a.stop()
        self.check(b, 'first-host', 'second-host')
        self.assertIn(f'the latest records of member {a.folder.joinpath("data/server.id").read_text().strip()} may be missing', b.client('kapacitor', 'audit')[1])

    @soak_only
    def test_a_stop_ends_although_a_hanging_member_has_used_up_the_time_for_the_last_records(self):
        members = self.members('serverA', 'serverB', 'serverC')
        wait_one_view(self.cluster.start().join().members)
        self.define(members[0])
        self.alert(members, 'first-host')
        leader = next(m for m in members if m.hostname == self.sink.all()[-1].member)
        hanging = min((m for m in members if m is not leader), key=lambda m: m.member_id)
        for first in range(0, 10000, 500):
            leader.write('\n'.join(f'm,host=h{i},padding={"x" * 1000} v=2' for i in range(first, first + 500)))
        wait_for('the deliveries have begun', lambda: len(self.sink.all()) > 2000, 60)
        hanging.kill(signal.SIGSTOP)
        self.addCleanup(hanging.kill, signal.SIGCONT)
        leader.process.terminate()
        self.assertEqual(leader.process.wait(60), 0)


class Incidents(WithMembers):
    def test_a_member_without_the_task_and_a_new_one_have_the_same_incidents(self):
        a, b, c = members = self.members('serverA', 'serverB', 'serverC')
        for member in members:
            member.set_task_redundancy(1)
        self.cluster.start()
        a.client('kapacitor-ctl', 'member', 'add', b.rpc_address)
        self.cluster.wait_alive([a, b])  # or the task could move after it has started
        self.define(a)
        runs = wait_for('the task runs', lambda: [m for m in (a, b) if 'task' in m.running()])[0]

        def write(ams):
            now = time.time_ns()
            runs.write(''.join(f'm,host={site}{i},site={site} v={v} {now}\n' for site, v in (('ams', ams), ('fra', 0)) for i in range(5)))

        def incidents(member):
            return [(i['name'], i['alerts'], i['open']) for i in member.get('/alerts/incidents?last=1h')['incidents']]
        write(2)
        for member in (a, b):
            wait_for('one incident', lambda m=member: incidents(m) == [('task: 5 of 5 hosts in ams', 5, 5)])
        write(0)
        wait_for('its end', lambda: incidents(a) == [('task: 5 of 5 hosts in ams', 5, 0)])
        a.client('kapacitor-ctl', 'member', 'add', c.rpc_address)
        wait_for('the new member has it', lambda: incidents(c) == incidents(a))
        for member in members:
            member.stop()
        self.assertEqual(incidents(c.start()), [('task: 5 of 5 hosts in ams', 5, 0)])


class OneServer(WithMembers):
    def test_requests_backups_and_restores_are_recorded(self):
        a, b = self.members('localhost', 'serverB')
        self.define(a.start())
        a.post('/alerts/silences?preview=true', {'topic': 't', 'duration': '1h'})
        a.post('/scripts/check', {'script': SCRIPT})
        a.write('m v=0')
        self.assertEqual(a.request('POST', f'{API}/loglevel', {'level': 'error'})[0], 204)
        self.assertEqual(a.request('DELETE', f'{API}/alerts/topics/other')[0], 204)
        self.assertEqual(a.request('POST', f'{API}/loglevel', {'level': 'none of them'})[0], 400)
        backup = self.cluster.folder / 'backup'
        a.client('kapacitor', 'backup', str(backup))
        recorded = [('alerts', 'topics/other', 'DELETE'), ('loglevel', '', 'POST'), ('handler', 't/h', 'created'), ('task', 'task', 'created')]
        self.assertEqual(audit(a), [('storage', 'backup', 'GET'), *recorded])
        level = a.get('/audit?kind=loglevel')['changes'][0]
        self.assertEqual((level['difference'], level['member'], level['host'][-10:]), ('level: error\n', a.member_id, f'({a.member_id[:8]})'))
        a.kill()
        for member, own in ((b, []), (a, [('storage', 'backup', 'GET')])):
            subprocess.run([BUILD / 'cmd/kapacitord', 'restore', '-config', member.config, backup], check=True, capture_output=True)
            self.assertEqual(audit(member.start()), [('storage', 'backup', 'restored'), *own, *recorded])

    def test_records_end_by_age(self):
        a, = self.members('serverA', config='[alert]\n  history-age = "1s"\n[audit]\n  age = "1s"\n')
        self.define(a.start())
        self.alert((a,), 'first-host')
        wait_for('nothing is listed', lambda: [a.get(path)['total'] for path in ('/audit', '/alerts/history', '/alerts/deliveries?done=true')] == [0, 0, 0])
        wait_for('the files are deleted', lambda: not list((a.folder / 'data').glob('[ah]*/**/*.journal')))

    def test_lists_are_in_the_order_of_time_and_refuse_huge_pages(self):
        a, = self.members('serverA')
        self.define(a.start())
        a.write('m,host=a v=2 3000\nm,host=a v=0 3500\nm,host=a v=2 3550', precision='ms')
        wait_for('three changes', lambda: a.get('/alerts/history')['total'] == 3)
        self.assertEqual([c['time'][17:] for c in a.get('/alerts/history')['changes']], ['03.55Z', '03.5Z', '03Z'])
        largest = 2**63 - 1
        for query in (f'offset={largest}&limit=1', f'offset=1&limit={largest}', f'offset={largest}&limit={largest}'):
            for path in ('/audit', '/alerts/history', '/alerts/deliveries', '/cluster/log'):
                self.assertEqual(a.request('GET', f'{API}{path}?{query}')[0], 400, (path, query))
            for path in ('/tasks', '/templates', '/users', '/recordings', '/replays', '/activity', '/alerts/events', '/alerts/silences', '/alerts/incidents'):
                self.assertIn(a.request('GET', f'{API}{path}?{query}')[0], (200, 400), (path, query))
        for path in ('/alerts/history', '/alerts/deliveries', '/cluster/log', '/activity', '/alerts/events', '/alerts/silences',
                     '/alerts/incidents', '/watching'):
            most = 25000 if path == '/alerts/events' else 1000
            self.assertEqual([a.request('GET', f'{API}{path}?limit={n}')[0] for n in (-1, 0, most, most + 1)], [400, 200, 200, 400], path)
        self.assertEqual((a.stop(), 'runtime error' in a.tail(100)), (0, False))


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
