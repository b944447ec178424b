#!/usr/bin/env python3
"""What each release has stored opens whole: definitions, states of tasks, alerts with their escalations, pending deliveries and backups.

The folder `stored` has a sample of each release, which stored/site.py describes. Two further archives are from before 0.2.0:
- alert-db-version-3.tar.gz is the outbox of a member that was killed while nobody listened at its endpoint: five hosts became
  critical, two of them well again.
- data-dir-0.1.0.tar.gz is the data folder of a member that was stopped while it worked off data: windows, joins and other
  nodes with half of what they need. written.lp beside it is what had been written.

usage: test_upgrade.py DEBUG_BUILD RELEASE_BUILD      (libfaketime and sanitizers exclude each other)
"""
import base64
import collections
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
import unittest

from cluster import ROOT, Cluster, Sink, duplicates, requires, wait_equal, wait_for, wait_one_view, wait_settled
from stored.site import FIRST_POINT, FOLDER, NEXT_POINT, PASSWORD, SITES, SampleSite, make_points, read_rows
from twilio_service import Notification, compute_signature

BUILD, RELEASE = pathlib.Path(sys.argv[1]).resolve(), pathlib.Path(sys.argv[2]).resolve()
SAMPLES = sorted(file.name.removesuffix('.tar.xz') for file in FOLDER.glob('*.tar.xz'))
DOWNTIME_S = 60


def unpack(name, folder):
    with tarfile.open(FOLDER / name) as archive:
        archive.extractall(folder)


def list_levels(sink):
    levels = collections.defaultdict(list)
    for delivery in sink.all():
        levels[delivery.event['id']].append(delivery.event['level'])
    return levels


def list_open(member, topic):
    return sorted(event['id'] for event in member.get(f'/alerts/topics/{topic}/events?min-level=INFO')['events'])


def read_output(member, task):
    answer = json.loads(member.request('GET', f'/kapacitor/v1/tasks/{task}/out')[1])
    # Groups are listed as they came first, and 0.1.0 held points of a tolerance back in another order.
    return sorted(answer.get('series') or [], key=lambda series: json.dumps(series.get('tags')))


def check_that_tasks_continue(members, written, was_killed=False):
    """For two further minutes of data, the tasks must give the results of a server that has got all points itself.
    After a kill, httpOut shows older values until the group's next point, so the comparison begins when each group has had one."""
    def read_states(member):
        return [(e['id'], e['state']['level'], e['state']['time'], e['state']['duration']) for e in member.get('/alerts/topics/high/events')['events']]

    tasks = [task for task in members[0].get('/tasks?limit=1000')['tasks'] if ".measurement('m')" in task['script'] and task['status'] == 'enabled']
    assert len(tasks) >= 27, tasks
    with Cluster(RELEASE, names=('steady',)) as cluster:
        steady, = cluster.start().members
        for task in tasks:
            steady.post('/tasks', {key: task[key] for key in ('id', 'dbrps', 'status', 'script', 'vars')})
        steady.write(written, precision='s')
        for first in range(NEXT_POINT, NEXT_POINT + 120, 8):
            for member in *members, steady:
                member.write(make_points(first, first + 8), precision='s')
            wait_for('the points are processed', lambda: steady.stats('engine')['queued_bytes'] == 0 and read_output(steady, 'sums'))
            if was_killed and first < NEXT_POINT + 16:
                continue
            member = members[first % len(members)]
            for name in (task['id'] for task in tasks if 'httpOut' in task['script']):
                wait_same(f'{name} after {first}', lambda server: read_output(server, name), member, steady)
            wait_same(f'the alerts after {first}', read_states, member, steady)


def wait_same(what, read, ours, theirs):
    """Reads both servers each time, because httpOut answers with its previous result if the task is busy for a second."""
    wait_equal(what, lambda: None if (pair := (read(ours), read(theirs)))[0] == pair[1] else pair, None)


class Sample:
    """The tests of one sample. A subclass names it."""
    name = ''
    tests_per_part = 5

    def open_site(self, kind, has_real_clock=False):
        """Gives members of today's release the data of the sample. They are not started yet."""
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / kind
        unpack(f'{self.name}.tar.xz', self.folder.parent)
        self.facts = json.loads((self.folder / 'facts.json').read_text())
        build, now = (BUILD, None) if has_real_clock else (RELEASE, self.facts['time'] + DOWNTIME_S)
        # The members of a cluster have stored each other's ports. Those are free in the test's own network.
        ports = self.facts['ports'] if kind == 'cluster' else None
        self.site = self.enterContext(SampleSite(build, tuple(self.facts['release']), SITES[kind], now, ports))
        for member in self.site.members:
            shutil.copytree(self.folder / member.hostname / 'data', member.folder / 'data')
            for file in (member.folder / 'data').rglob('*'):
                os.utime(file)  # libfaketime shifts the times of files too.
        self.site.cluster.log_in(f'root:{PASSWORD}')
        self.site.alerts.load(self.facts['alerts'], self.site.members)
        for value, at in self.facts.get('kafka', ()):
            self.site.send_to_kafka(value, at)
        return self.site.members

    def start(self):
        """The member that was stopped last has the only copy of the pending events. The first one leads alone, and the
        others join it in turn. A member that joined after the delivery of these events might have their latest one repeated."""
        for n, member in enumerate(self.site.members, 1):
            member.start()
            if n < len(self.site.members):
                wait_one_view(self.site.members[:n])
        for member in self.site.members:
            # A start that takes long ends in the background, while the server answers already.
            wait_equal('the tasks that do not run', lambda m=member: [
                task['id'] for task in m.get('/tasks?limit=1000')['tasks'] if task['status'] == 'enabled' and not task['executing']], [], 60)
            self.assertFalse((member.folder / 'data/damaged').exists())
        wait_one_view(self.site.members)

    def check_lists(self, member, lists):
        for path, key, fields, rows in lists:
            wait_equal(f'the rows that {path} has lost', lambda: set(rows) - read_rows(member, path, key, fields), set())

    def check_deliveries(self):
        """What was pending arrives in order, what was delivered is not repeated, and the silence still holds."""
        site, sinks = self.site, self.site.sinks
        wait_equal('the pending events', lambda: list_levels(sinks['down']), {'open': ['CRITICAL'], 'ended': ['CRITICAL', 'OK']}, 60)
        for member in site.members:
            self.assertEqual(list_open(member, 'plain'), ['open', 'silenced'])
        letter, = {letter['id']: member for member in reversed(site.members) for letter in member.get('/alerts/dead-letters')['dead-letters']}.items()
        letter[1].post(f'/alerts/dead-letters/{letter[0]}/replay', '')
        wait_for('the dead letter', lambda: 'refused' in list_levels(sinks['refusing']))
        now = int(site.read_clock())
        site.write(f'plain,host=silenced v=2 {now}\nplain,host=ended v=0 {now}\nplain,host=open v=0 {now}', 's')
        wait_for('the recovery', sinks['plain'].all)
        wait_settled(site.members)
        self.assertEqual(list_levels(sinks['plain']), {'open': ['OK']})
        self.assertEqual(duplicates(sinks['down'].all()), {})

    def check_calls(self):
        twilio, address = self.site.twilio, f'127.0.0.1:{self.site.members[-1].http}'
        waiting = wait_for('the call that was waiting', lambda: twilio.sent, 60)[0]
        self.assertIn('waiting', waiting.text)
        self.assertEqual(waiting.press('1'), 'Acknowledged.')
        old = Notification({key: value.replace('MEMBER', address) for key, value in self.facts['call'].items()}, compute_signature)
        self.assertEqual(old.press('1'), 'Already acknowledged by cal.', 'the link of the old release is still valid')
        self.assertEqual(len(twilio.sent), 1)

    def check_kafka(self):
        """Each message counts once. The broker has no committed offset, so only the stored position prevents a repetition."""
        self.site.send_to_kafka(4000, int(self.site.read_clock()))
        for member in self.site.members:
            wait_equal('the sum', lambda m=member: [series['values'][0][1] for series in read_output(m, 'kafka')], [4321], 60)

    def check_input_log(self):
        database, = self.site.members[0].get('/input/schema?db=machine')['databases']
        listed = {measurement['name'] for measurement in database['policies'][0]['measurements']}
        self.assertLessEqual({'m', 'k', 'plain', 'down'}, listed)

    def check_logins(self):
        server, = self.site.members
        self.assertEqual(server.stop(), 0)
        self.site.configure(needs_login=True)
        server.start()

        def log_in(name, password):
            return 'Basic ' + base64.b64encode(f'{name}:{password}'.encode()).decode()
        logins = {log_in('root', PASSWORD): 200, log_in('writer', PASSWORD): 403, log_in('root', 'wrong'): 401}
        if 'token' in self.facts:
            logins[f'Token {self.facts["token"]}'] = 200
        self.assertEqual({login: server.request('GET', '/kapacitor/v1/tasks', headers={'Authorization': login})[0] for login in logins}, logins)

    def drop_own_problems(self):
        """The samples have an open HandlerFails. Without a handler of its topic, it would go to the people whose pages are counted."""
        for member in self.site.members:
            (member.folder / 'load/handlers').mkdir(parents=True)
            (member.folder / 'load/handlers/drop.yaml').write_text('{topic: kapacitor, id: drop, kind: publish, options: {topics: []}}')
            section = f'[load]\n  enabled = true\n  dir = "{member.folder}/load"'
            member.config.write_text(member.config.read_text().replace('[load]\n  enabled = false', section))

    def check_site(self, kind):
        members = self.open_site(kind)
        self.drop_own_problems()
        self.start()
        self.assertEqual([member.member_id for member in members], self.facts['ids'])
        self.site.cluster.wait_alive()
        self.check_lists(members[0], self.facts['definitions'] + self.facts['records'])
        self.assertEqual(members[-1].get('/config/slack')['elements'][0]['options']['channel'], '#night')
        self.site.alerts.check_states()
        if self.site.has(0, 3):
            self.check_input_log()
        if self.site.has(0, 4):
            self.check_kafka()
        if self.site.has(0, 5):
            self.check_calls()
        self.check_deliveries()
        self.site.alerts.end_alerts_and_check_notifications()
        check_that_tasks_continue(members, make_points(FIRST_POINT, NEXT_POINT), was_killed=kind == 'killed')
        members[0].post('/replays', {'id': 'again', 'recording': 'some', 'task': 'sums', 'clock': 'fast', 'recording-time': True})
        wait_for('the recording can be replayed', lambda: members[0].get('/replays/again')['status'] == 'finished')

    def test_a_stopped_server(self):
        self.check_site('stopped')
        self.check_logins()

    def test_a_killed_server(self):
        self.check_site('killed')

    @requires('namespaces')
    def test_a_cluster_that_is_upgraded_all_at_once(self):
        self.check_site('cluster')

    def test_years_later(self):
        """This test has the sanitizers. Tokens and records may have expired, but not the tasks, their states and their alerts."""
        server, = self.open_site('stopped', has_real_clock=True)
        self.start()
        self.check_lists(server, [entry for entry in self.facts['definitions'] if entry[1] in ('tasks', 'templates', 'handlers', 'users', 'people', 'schedules')])
        self.assertEqual(list_open(server, 'plain'), ['open', 'silenced'])
        check_that_tasks_continue([server], make_points(FIRST_POINT, NEXT_POINT))

    def test_the_backup(self):
        """The alert `ended` has ended after the backup. A server that still has its data knows that.
        Backups have the audit since 0.3.0. Before 0.2.0 they lack open alerts, so the acknowledgements among their silences end."""
        server, = self.open_site('stopped')
        incomplete = ('/audit',) * (not self.site.has(0, 3)) + ('/alerts/silences',) * (not self.site.has(0, 2))
        for expected in ['open', 'silenced'], ['ended', 'open', 'silenced'] if self.site.has(0, 2) else []:
            *server_command, option, config = server.command()
            subprocess.run([*server_command, 'restore', option, config, self.folder / 'backup.db'], check=True, capture_output=True)
            self.start()
            self.check_lists(server, [entry for entry in self.facts['definitions'] if not entry[0].startswith(incomplete)])
            self.assertIn('until it is repaired', [silence.get('comment') for silence in server.get('/alerts/silences')['silences']])
            self.assertEqual(list_open(server, 'plain'), expected)
            self.assertEqual(server.stop(), 0)
            shutil.rmtree(server.folder / 'data')


for sample in SAMPLES:
    class_name = 'From_' + re.sub(r'\W', '_', sample)
    globals()[class_name] = type(class_name, (Sample, unittest.TestCase), {'name': sample})


class Upgrade(unittest.TestCase):
    def test_each_release_has_a_sample(self):
        """The newest section of the changelog is the code under test, released or not."""
        _, *earlier = re.findall(r'(?m)^## (Unreleased|\d+\.\d+\.\d+)', (ROOT / 'CHANGELOG.md').read_text())
        self.assertIn('0.1.0', earlier)
        self.assertEqual(set(earlier) - set(SAMPLES), set(), 'run stored/make_sample with these releases')

    def test_an_outbox_of_version_3(self):
        expected = {'h0': ['CRITICAL', 'OK'], 'h1': ['CRITICAL', 'OK'], 'h2': ['CRITICAL'], 'h3': ['CRITICAL'], 'h4': ['CRITICAL']}
        sink = Sink()
        self.addCleanup(sink.close)
        with Cluster(BUILD, names=('serverA',)) as cluster:
            member = cluster.members[0]
            member.start().stop()  # The archive has no catalog.
            unpack('alert-db-version-3.tar.gz', member.folder / 'data')
            member.start()
            member.post('/alerts/topics/t/handlers', {'id': 'h', 'kind': 'post', 'options': {'url': sink.url}})
            wait_equal('what was pending arrives, in order', lambda: list_levels(sink), expected)
            events = member.get('/alerts/topics/t/events?min-level=OK')['events']
            self.assertEqual({e['id']: e['state']['level'] for e in events}, {host: levels[-1] for host, levels in expected.items()})
            self.assertEqual(events[0]['state']['message'], 'h0 is OK')
            self.assertEqual(member.stop(), 0)
            member.start()
            self.assertEqual(len(member.get('/alerts/topics/t/events?min-level=OK')['events']), 5)

    def test_tasks_of_0_1_0_go_on_where_they_were(self):
        with Cluster(BUILD, names=('moved',)) as cluster:
            moved, = cluster.members
            unpack('data-dir-0.1.0.tar.gz', moved.folder)
            moved.start()
            self.assertEqual((moved.folder / 'data/server.id').read_text(), moved.member_id)
            wait_for('all tasks run', lambda: all(t['executing'] for t in moved.get('/tasks?limit=1000')['tasks']))
            check_that_tasks_continue([moved], (moved.folder / 'written.lp').read_text())
            self.assertEqual(moved.get('/templates/high')['id'], 'high')
            self.assertEqual(moved.get('/tasks/high-v')['vars']['limit']['value'], 5)
            self.assertEqual(len(moved.get('/alerts/topics/everything/events?min-level=OK')['events']), 3)  # by its handler
            self.assertEqual([s['comment'] for s in moved.get('/alerts/silences')['silences']], ['no z'])
            self.assertEqual([u['name'] for u in moved.get('/users')['users']], ['ann', 'anonymous'])
            self.assertEqual(moved.get('/config/slack')['elements'][0]['options']['channel'], '#night')
            moved.post('/replays', {'id': 'again', 'recording': 'some', 'task': 'sums', 'clock': 'fast', 'recording-time': True})
            wait_for('the recording can be replayed', lambda: moved.get('/replays/again')['status'] == 'finished')


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
