#!/usr/bin/env python3
"""Clusters of earlier versions become clusters of this one, as docs/operation/upgrade.md says, while alerts fire.

usage: upgrade.py BUILD
environment: OLD_BUILDS  a folder with builds of earlier versions, NAME/cmd/kapacitord; by default they are built in build/
"""
import collections
import contextlib
import copy
import http.client
import os
import pathlib
import re
import shutil
import subprocess
import sys
import threading
import time
import unittest

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path[:0] = [str(ROOT / folder) for folder in ('tests/e2e', 'tests/e2e/sources', 'tests')]
import test_kafka_moves as moves  # noqa: E402
from alerts_of_all_sources import PrometheusRule, Site  # noqa: E402
from cells_example import WITH_LABELS  # noqa: E402
from cluster import EDITION, Cluster, Failed, Sink, duplicates, wait_delivered, wait_equal, wait_for, wait_one_view, wait_settled  # noqa: E402
from prometheus_site import MockStore  # noqa: E402
from releases import PROTOCOL_1, RELEASE_1, RELEASE_2, RELEASE_3, RELEASE_4, RELEASE_5, RELEASE_6  # noqa: E402
from twilio_service import ACCOUNT, NUMBER, TOKEN, Twilio  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
SUM = '''dbrp "d"."r"
stream|from().measurement('m')|cumulativeSum('v')|httpOut('out')'''
SCRIPT = '''dbrp "d"."r"
stream
    |from()
        .measurement('m')
        .groupBy('id')
    |alert()
        .id('{{ index .Tags "id" }}')
        .crit(lambda: "v" > 10)
        .topic('t')
'''
DISK = '''dbrp "d"."r"
var data = stream|from().measurement('disk').groupBy('host', 'team')
data|alert().id('{{ .Tags.host }}').warn(lambda: "used" > 80).crit(lambda: "used" > 90).stateChangesOnly().topic('disk')
data|cumulativeSum('used')|httpOut('out')'''


def build_of(commit):
    """The programs of an earlier version."""
    given = os.environ.get('OLD_BUILDS')
    if given:
        return pathlib.Path(given) / commit
    sources, build = ROOT / 'build' / f'sources-{commit}', ROOT / 'build' / f'release-{commit}'
    if not (build / 'cmd/kapacitor').exists():
        if subprocess.run(['git', '-C', ROOT, 'cat-file', '-e', commit], capture_output=True).returncode:
            raise unittest.SkipTest(f'NOT TESTED: an upgrade from {commit}, which this repository does not have')
        sources.mkdir(exist_ok=True)
        archive = subprocess.run(['git', '-C', ROOT, 'archive', commit], check=True, capture_output=True).stdout
        subprocess.run(['tar', 'x', '-C', sources], input=archive, check=True)
        subprocess.run(['meson', 'setup', build, sources, '--buildtype=release', '-Dtests=false', '-Dwerror=false'], check=True, stdout=subprocess.DEVNULL)
        subprocess.run(['ninja', '-C', build, '--quiet', 'cmd/kapacitord', 'cmd/kapacitor-ctl', 'cmd/kapacitor'], check=True)
    return build


def use_packaged_file(member, twilio):
    """Gives the member the packaged file of release 5, unchanged. Addresses and paths come from the environment, as in a container."""
    member.config.write_bytes(subprocess.run(['git', '-C', ROOT, 'show', f'{RELEASE_5}:etc/kapacitor.conf'], check=True, capture_output=True).stdout)
    data, gossip = member.folder / 'data', f'127.0.0.1:{member.gossip}'
    settings = {
        'HOSTNAME': member.hostname, 'DATA_DIR': data, 'STORAGE_BOLTDB': data / 'kapacitor.db', 'REPLAY_DIR': data / 'replay',
        'HTTP_BIND_ADDRESS': f'127.0.0.1:{member.http}', 'HTTP_CONSOLE_URL': member.url, 'CLUSTER_BIND_ADDRESS': gossip,
        'CLUSTER_ADVERTISE_ADDRESS': gossip, 'RPC_BIND_ADDRESS': member.rpc_address, 'RPC_ADVERTISE_ADDRESS': member.rpc_address,
        'LOAD_ENABLED': 'false', 'LOGGING_FILE': member.log, 'INFLUXDB_0_ENABLED': 'false', 'TWILIO_ENABLED': 'true', 'TWILIO_URL': twilio.url,
        'TWILIO_ACCOUNT_SID': ACCOUNT, 'TWILIO_AUTH_TOKEN': TOKEN, 'TWILIO_FROM': NUMBER, 'TWILIO_CALL_INTERVAL': '15s'}
    member.command = lambda: ['env', *(f'KAPACITOR_{key}={value}' for key, value in settings.items()),
                              member.build / 'cmd/kapacitord', '-config', member.config]


def list_levels(sink):
    """Returns the levels that the sink has received for each event ID. The details of a combined message list its alerts."""
    levels = collections.defaultdict(list)
    for delivery in sink.all():
        event = delivery.event
        for level, alert in re.findall(r'<p>(\w+): (\S+) is', event['details']) or [(event['level'], event['id'])]:
            levels[alert].append(level)
    return levels


class Upgrade(unittest.TestCase):
    def begin(self, commit, prepare_member=lambda member: None):
        self.sink = Sink()
        self.addCleanup(self.sink.close)
        self.cluster = Cluster(build_of(commit))
        self.addCleanup(self.cluster.__exit__, None, None, None)
        for member in self.cluster.members:
            prepare_member(member)
        self.cluster.start().join()
        self.sent = 0
        first = self.cluster.members[0]
        first.post('/tasks', {'id': 'task', 'script': SCRIPT, 'status': 'enabled'})
        first.post('/alerts/topics/t/handlers', {'id': 'h', 'kind': 'post', 'options': {'url': self.sink.url}})
        for member in self.cluster.members:
            self.wait_defined(member)

    def wait_defined(self, member, task='task'):
        wait_for(f'{member.hostname} runs {task}', lambda: member.get(f'/tasks/{task}')['executing'], 30)
        wait_for(f'{member.hostname} has the handler', lambda: member.get('/alerts/topics/t/handlers')['handlers'], 30)

    def send(self, events):
        """To every member that takes it, as Telegraf does with an output for each."""
        for _ in range(events):
            self.sent += 1
            taken = 0
            for member in self.cluster.members:
                try:
                    member.write(f'm,id=e{self.sent:05} v=20 {self.sent}', 'd', 'r', 's')
                    taken += 1
                except (OSError, Failed):
                    pass
            self.assertGreater(taken, 0, 'no member took the point')
            time.sleep(0.02)

    def wait_all(self):
        wanted = {f'e{i:05}' for i in range(1, self.sent + 1)}
        wait_for('all events arrive', lambda: wanted <= {d.event['id'] for d in self.sink.all()}, 60)
        wait_settled(self.cluster.members)  # The last event is the marker.
        self.assertEqual(duplicates(self.sink.all()), {})

    def status(self, member):
        code, text = member.client('kapacitor-ctl', 'status', check=False)
        return code, text

    def wait_healthy(self, member):
        """A failure shows the last status."""
        wait_for(f'{member.hostname} says Health: ok', lambda: member.client('kapacitor-ctl', 'status'), 30)

    def test_escalations_and_posted_alerts_continue(self):
        self.check_escalation(RELEASE_2, self.replace_all_at_once)

    def test_an_escalation_continues_member_by_member_from_release_5(self):
        self.check_escalation(RELEASE_5, self.replace_members)

    def check_escalation(self, commit, replace_programs):
        self.begin(commit)
        first, people = self.cluster.members[0], {'ann': Sink(), 'ben': Sink(), 'eva': Sink()}
        for name, sink in people.items():
            self.addCleanup(sink.close)
            first.post('/oncall/people', {'id': name, 'contacts': [{'kind': 'post', 'options': {'url': sink.url}}]})
        first.post('/oncall/schedules', {'id': 'db', 'rotations': [{'people': ['ann']}], 'steps': [
            {'notify': 'on-call'}, {'notify': ['ben'], 'after': '1s'}, {'notify': ['eva'], 'after': '1h'}]})
        first.post('/alerts/topics/paged/handlers', {'id': 'page', 'kind': 'oncall', 'options': {'schedule': 'db'}})
        for member in self.cluster.members:  # In 0.2.0 a member without the handler does not record who was notified.
            wait_for('it has the handler', lambda m=member: m.get('/alerts/topics/paged/handlers')['handlers'], 30)
        alert = {'labels': {'alertname': 'Full', 'topic': 'paged'}, 'endsAt': '2100-01-01T00:00:00Z'}
        self.assertEqual(first.request('POST', '/api/v2/alerts', [alert])[0], 200)
        wait_for('two steps', lambda: people['ben'].all(), 30)
        replace_programs()
        last = self.cluster.members[-1]
        # A migrated alert shows its escalation once the new leader has examined it, about a second after the start.
        wait_equal('the steps taken', lambda: [e['step'] for e in last.get('/alerts/events/paged/Full').get('escalation', [])], [2])
        last.post('/alerts/escalate', {'alerts': [{'topic': 'paged', 'id': 'Full'}]})
        wait_for('the third step', people['eva'].all)
        self.assertEqual(last.request('POST', '/api/v2/alerts', [alert | {'endsAt': time.strftime('%FT%TZ', time.gmtime())}])[0], 200)
        wait_for('the end', lambda: all(sink.all()[-1].event['level'] == 'OK' for sink in people.values()))
        self.assertEqual([[d.event['level'] for d in sink.all()] for sink in people.values()], [['CRITICAL', 'OK']] * 3)

    def replace_all_at_once(self):
        for member in self.cluster.members:
            self.assertEqual(member.stop(), 0)
            member.build = BUILD
        for member in self.cluster.members:
            member.start()
        for member in self.cluster.members:
            self.wait_defined(member)
            self.wait_healthy(member)

    def replace_members(self, before_stop=lambda member: None):
        """Data flow all the time."""
        members, done = self.cluster.members, threading.Event()
        lines = []

        def write(member):
            """As an output of Telegraf: it keeps what the member has not accepted."""
            accepted = 0
            while not done.is_set() or accepted < len(lines):
                batch = lines[accepted:]
                with contextlib.suppress(OSError, http.client.HTTPException):
                    if batch and member.request('POST', '/kapacitor/v1/write?db=d&rp=r&precision=s', '\n'.join(batch))[0] == 204:
                        accepted += len(batch)
                time.sleep(0.05)

        def gather():
            while not done.wait(0.02):
                self.sent += 1
                lines.append(f'm,id=e{self.sent:05} v=20 {self.sent}')
        members[0].post('/tasks', {'id': 'sum', 'script': SUM, 'status': 'enabled'})
        for member in members:
            self.wait_defined(member, 'sum')
        self.send(5)
        members[-1].stop()  # It gets these points with the states of its tasks, so its journal lacks them.
        self.send(5)
        self.wait_defined(members[-1].start(), 'sum')
        self.wait_healthy(members[-1])
        threads = [threading.Thread(target=gather, daemon=True), *(threading.Thread(target=write, args=(m,), daemon=True) for m in members)]
        for thread in threads:
            thread.start()
        for member in members:
            self.wait_for_data()
            before_stop(member)
            self.assertEqual(member.stop(), 0)
            member.build = BUILD
            member.start(wait=False)
            self.wait_healthy(member)
        self.wait_for_data()
        done.set()
        for thread in threads:
            thread.join()
        self.wait_all()
        for member in members:
            self.wait_defined(member, 'sum')
            self.wait_healthy(member)
            self.assertEqual(member.get('/tasks/sum/out')['series'][0]['values'][0][1], 20 * self.sent, 'each point counts once')

    def wait_for_data(self):
        wanted = self.sent + 30
        wait_for('alerts arrive', lambda: len(self.sink.all()) >= wanted, 60)

    def test_member_by_member(self):
        self.begin(RELEASE_4)
        self.replace_members()

    def begin_packaged_site(self):
        """Ann is called for critical disks, Ben is next after 20 s, and Eva after an hour. `chat` gets all events."""
        self.twilio = self.enterContext(contextlib.closing(Twilio()))
        self.chat, self.ben, self.eva, self.problems = (self.enterContext(contextlib.closing(Sink())) for _ in range(4))
        self.begin(RELEASE_5, lambda member: use_packaged_file(member, self.twilio))
        first = self.cluster.members[0]
        first.post('/oncall/people', {'id': 'ann', 'contacts': [{'kind': 'twilio', 'options': {'to': '+12025550111', 'call': True}}]})
        for name, sink in ('ben', self.ben), ('eva', self.eva):
            first.post('/oncall/people', {'id': name, 'contacts': [{'kind': 'post', 'options': {'url': sink.url}}]})
        first.post('/oncall/schedules', {'id': 'db', 'rotations': [{'people': ['ann']}], 'steps': [
            {'notify': 'on-call'}, {'notify': ['ben'], 'after': '20s'}, {'notify': ['eva'], 'after': '1h'}]})
        first.post('/alerts/topics/disk/handlers', {'id': 'page', 'kind': 'oncall', 'match': 'level() == CRITICAL', 'options': {'schedule': 'db'}})
        for topic, sink in ('disk', self.chat), ('kapacitor', self.problems):
            first.post(f'/alerts/topics/{topic}/handlers', {'id': 'chat', 'kind': 'post', 'options': {'url': sink.url}})
        first.post('/tasks', {'id': 'disk', 'script': DISK, 'status': 'enabled'})
        for member in self.cluster.members:
            self.wait_defined(member, 'disk')

    def write_disks(self, member, **used):
        member.write('\n'.join(f'disk,host={host},team=db used={value}' for host, value in used.items()), 'd', 'r')

    def list_calls(self, host):
        return [call for call in self.twilio.sent if f'CRITICAL: {host},' in call.text]

    def check_paging_site(self, replaces_file):
        """Each member stops while a call is waiting. The other hosts stay OK, so that the alerts do not form one incident."""
        self.begin_packaged_site()
        first, *_, last = members = self.cluster.members
        self.write_disks(first, warning=85, acknowledged=99, **{f'ok{i}': 1 for i in range(20)})
        call, = wait_for('the first call', lambda: self.list_calls('acknowledged'), 30)
        self.assertEqual(copy.copy(call).press('1'), 'Acknowledged.')  # A copy, because the response has no further key.
        paged = []

        def leave_a_call_waiting(member):
            called, waiting = f'called{len(paged)}', f'waiting{len(paged)}'
            paged.extend([called, waiting])
            self.write_disks(member, **{called: 99})
            wait_for('a call, which begins the interval', lambda: self.list_calls(called), 60)
            self.write_disks(member, **{waiting: 99})
            wait_for('the next call waits', lambda: waiting in [d['event'] for d in member.get('/alerts/deliveries')['deliveries']])
            self.assertEqual(self.list_calls(waiting), [])
            if replaces_file:
                shutil.copy(ROOT / 'etc/kapacitor.conf', member.config)
        self.replace_members(leave_a_call_waiting)
        wait_for('each alert has had its second step', lambda: len(list_levels(self.ben)) >= len(paged), 90)
        for member in members:
            owners = {alert['id']: alert['by']['name'] for alert in member.get('/alerts/events?state=taken')['events']}
            self.assertEqual(owners, {'acknowledged': 'ann'})
        self.assertEqual(call.press('1'), 'Already acknowledged by ann.', 'the link of the old release is still valid')
        last.client('kapacitor', 'alert', 'escalate', 'disk/called0')
        wait_for('the third step', self.eva.all)
        self.write_disks(last, warning=85, acknowledged=99, **dict.fromkeys(paged, 99))
        self.write_disks(last, warning=1, acknowledged=1, **dict.fromkeys(paged, 1))
        once = ['CRITICAL', 'OK']
        expected = [{'warning': ['WARNING', 'OK']} | dict.fromkeys(['acknowledged', *paged], once), dict.fromkeys(paged, once), {'called0': once}, {}]

        def list_all_levels():
            return [dict(list_levels(sink)) for sink in (self.chat, self.ben, self.eva, self.problems)]
        wait_equal('each alert and its recovery arrive once', list_all_levels, expected)
        wait_settled(members)
        self.assertEqual(list_all_levels(), expected)
        self.assertEqual({host: len(self.list_calls(host)) for host in ['acknowledged', *paged]}, dict.fromkeys(['acknowledged', *paged], 1))

    def test_paging_continues_from_release_5_with_its_configuration(self):
        self.check_paging_site(replaces_file=False)

    def test_paging_continues_from_release_5_with_the_new_packaged_file(self):
        self.check_paging_site(replaces_file=True)

    def test_release_5_gets_the_state_of_a_task_in_which_a_host_is_changing_its_team(self):
        """The new release holds the first event of the host's new group back, which the old one does not know."""
        self.begin_packaged_site()
        first, second, old = self.cluster.members
        for member in first, second:
            self.assertEqual(member.stop(), 0)
            member.build = BUILD
            self.wait_healthy(member.start())
        self.assertEqual(old.stop(), 0)
        start = int(time.time()) - 5 * 60
        first.write('\n'.join(f'disk,host=a,team={"web" if minute == 5 else "db"} used=85 {start + 60 * minute}' for minute in range(6)), 'd', 'r', 's')
        wait_for('the alert', self.chat.all)
        wait_settled([first, second])
        self.wait_defined(old.start(), 'disk')
        self.wait_healthy(old)
        sums = {series['tags']['team']: series['values'][0][1] for series in old.get('/tasks/disk/out')['series']}
        self.assertEqual(sums, {'db': 5 * 85, 'web': 85})
        self.assertNotIn('snapshot cannot be used', old.log.read_text())
        self.assertEqual(list_levels(self.chat), {'a': ['WARNING']})

    def upgrade_member(self, member):
        self.assertEqual(member.stop(), 0)
        member.build = BUILD
        return member.start()

    def test_what_release_6_would_misread_waits_for_the_last_member(self):
        self.begin(RELEASE_6, lambda member: member.write_config(f'[alertmanager]\n  enabled = true\n  url = "{self.sink.url}"\n'))
        new, *others = self.cluster.members
        contact = {'kind': 'log', 'match': 'team=db', 'options': {'path': '/dev/null'}}
        requests = [('alerts/topics/ops/handlers', contact | {'id': 'terms'}),
                    ('alerts/topics/ops/handlers', {'id': 'top', 'kind': 'alertmanager', 'options': {'forward': True}}),
                    ('oncall/people', {'id': 'ann', 'contacts': [contact]})]
        for member in new, *others:
            self.wait_healthy(self.upgrade_member(member))
            for path, body in requests if member is not others[-1] else ():
                self.assertIn('works once all members are upgraded', new.request('POST', f'/kapacitor/v1/{path}', body)[1], body)
        for path, body in requests:
            wait_for(f'{body} is accepted', lambda: new.request('POST', f'/kapacitor/v1/{path}', body)[0] < 300)

    def test_a_script_that_forwards_waits_for_the_last_member(self):
        self.begin(RELEASE_6, lambda member: member.write_config('[alertmanager]\n  enabled = true\n  url = "http://127.0.0.1:1"\n'))
        new, old, last = self.cluster.members
        forwarding = SCRIPT + '        .alertmanager()\n        // To the top.\n        .forward()\n'
        requests = [('PATCH', 'tasks/task', {'script': forwarding}), ('POST', 'tasks', {'id': 'other', 'script': forwarding}),
                    ('POST', 'templates', {'id': 'template', 'script': forwarding})]
        self.wait_healthy(self.upgrade_member(new))
        for method, path, body in requests:
            self.assertIn('works once all members are upgraded', new.request(method, f'/kapacitor/v1/{path}', body)[1], path)
        new.post('/tasks', {'id': 'harmless', 'script': SCRIPT + ".message('.forward()').alertmanager() // .forward()"})
        self.assertEqual(new.stop(), 0)
        self.send(1)
        wait_for('the members of release 6 page', self.sink.all)
        self.wait_healthy(new.start())
        for member in old, last:
            self.wait_healthy(self.upgrade_member(member))
        for method, path, body in requests:
            wait_for(f'{path} is accepted', lambda: new.request(method, f'/kapacitor/v1/{path}', body)[0] < 300)

    def test_a_leader_of_release_6_follows_an_inhibition_with_terms(self):
        self.begin(RELEASE_6)
        new, old, _ = self.cluster.members
        self.wait_healthy(self.upgrade_member(new))
        self.make_leader(old)
        inhibition = {'source': ['id=cause level>=warning'], 'target': ['id!=cause id=muted*']}
        self.assertEqual(new.request('PUT', '/kapacitor/v1/alerts/inhibitions/terms', inhibition)[0], 200)
        wait_for('the old member has it', lambda: old.get('/alerts/inhibitions/terms'))
        self.set_level(new, 'cause', 'CRITICAL')
        new.write('m,id=muted1 v=20 1', 'd', 'r', 's')
        self.set_level(new, 'other', 'CRITICAL')
        wait_settled(self.cluster.members)
        self.assertEqual(list_levels(self.sink), {'cause': ['CRITICAL'], 'other': ['CRITICAL']})

    def test_a_file_with_terms_leaves_the_former_handler_until_the_last_member(self):
        """The new files are installed together with the new programs."""
        def write_handler(member, match):
            (member.folder / 'load/handlers/page.yaml').write_text(
                f'topic: t\nid: page\nkind: post\nmatch: {match}\noptions: {{url: "{pager.url}"}}\n')

        def use_files(member):
            (member.folder / 'load/handlers').mkdir(parents=True)
            member.config.write_text(member.config.read_text().replace('[load]\n  enabled = false', f'[load]\n  enabled = true\n  dir = "{member.folder}/load"'))
            write_handler(member, 'level() == CRITICAL')
        pager = self.enterContext(contextlib.closing(Sink()))
        self.begin(RELEASE_6, use_files)
        *upgraded, old = self.cluster.members
        for member in upgraded:
            write_handler(member, 'level=critical')
            self.upgrade_member(member)
            wait_for('the file is refused', lambda m=member: 'works once all members are upgraded' in m.log.read_text(), 30)
        self.assertEqual(old.stop(), 0)  # It would keep the former handler in memory until a restart.
        self.wait_defined(old.start())
        self.make_leader(old)
        self.send(1)
        wait_for('the page', pager.all)
        write_handler(old, 'level=critical')
        self.upgrade_member(old)
        wait_equal('the match', lambda: old.get('/alerts/topics/t/handlers/page')['match'], 'level=critical', 30)

    def make_leader(self, member):
        """A member that restarts is the last to take over."""
        while (leader := self.find_leader()) is not member:
            self.assertEqual(leader.stop(), 0)
            self.wait_defined(leader.start())

    def test_a_top_with_a_leader_of_release_6_gets_the_alerts_that_a_cell_forwards(self):
        """They have their labels as their ID until the top is upgraded."""
        self.begin(RELEASE_6)
        new, old, last = self.cluster.members
        self.wait_healthy(self.upgrade_member(new))
        self.make_leader(old)
        cell = self.enterContext(Cluster(BUILD, ['cell'])).members[0]
        cell.write_config(f'[[kafka-input]]\n  cell = 0\n  cells = 2\n[alertmanager]\n  enabled = true\n  url = "{new.url}"\n')
        cell.start().post('/alerts/topics/t/handlers', {'id': 'top', 'kind': 'alertmanager', 'options': {'forward': True}})
        cell.post('/tasks', {'id': 'task', 'script': SCRIPT, 'status': 'enabled'})

        def pass_alert(id):
            before = len(self.sink.all())
            for value, levels in (20, ['CRITICAL']), (0, ['CRITICAL', 'OK']):
                cell.write(f'm,id={id} v={value}', 'd', 'r')
                wait_equal('the notifications', lambda: [d.event['level'] for d in self.sink.all()[before:]], levels, 150)
            return self.sink.all()[-1].event['id']
        self.assertIn('severity="critical"', pass_alert('mixed'))
        for member in old, last:
            self.wait_healthy(self.upgrade_member(member))
        self.assertEqual(pass_alert('upgraded'), 'upgraded')

    def test_the_removal_of_a_member_of_release_6_warns_to_stop_it(self):
        self.begin(RELEASE_6)
        new, old, last = self.cluster.members
        self.assertEqual(new.stop(), 0)
        new.build = BUILD
        self.wait_healthy(new.start())
        for asked, removed, warning in (last, old, 'now if it runs 0.6.0'), (new, last, 'now: its release keeps accepting writes'):
            done = subprocess.run([BUILD / 'cmd/kapacitor', '-url', asked.url, 'member', 'remove', removed.rpc_address], capture_output=True, text=True, check=True)
            self.assertIn(f'warning: stop {removed.rpc_address} {warning}', done.stderr)

    def test_what_release_5_would_misread_is_refused(self):
        self.begin(RELEASE_5)
        new, old, _ = self.cluster.members
        for name in 'ann', 'ben':
            old.post('/oncall/people', {'id': name, 'contacts': [{'kind': 'log', 'options': {'path': '/dev/null'}}]})
        old.post('/oncall/schedules', {'id': 'db', 'rotations': [{'people': ['ann']}]})
        self.assertEqual(new.stop(), 0)
        new.build = BUILD
        self.wait_healthy(new.start())
        weekends = {'id': 'weekends', 'rotations': [{'people': ['ann'], 'hours': ['wed 01:00-02:00', 'Fri 18:00 - Mon 08:00']}]}
        override = {'person': 'ben', 'to': '2100-01-01T00:00:00Z', 'away': 'ann'}
        for path, body in (('schedules', weekends), ('overrides', override | {'schedule': 'db'}),
                           ('shift-changes', {'schedule': 'db', 'overrides': [override]})):
            self.assertIn('works once all members are upgraded', new.request('POST', f'/kapacitor/v1/oncall/{path}', body)[1])
        new.post('/oncall/schedules', {'id': 'days', 'rotations': [{'people': ['ann'], 'hours': 'mon-fri 08:00-18:00'}]})

        for command in 'heartbeat list', 'alert retire -dry-run web1':
            done = subprocess.run([BUILD / 'cmd/kapacitor', '-url', old.url, *command.split()], capture_output=True, text=True, check=False)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn('the server runs 0.5.0', done.stderr)
        self.assertEqual(new.get('/alerts/retire')['retirements'], [])

    def begin_site_of_release_6(self):
        store = self.enterContext(contextlib.closing(MockStore(PrometheusRule.evaluate)))

        def use_edition(member):
            """The points of send() are from 1970, and the sinks expect a message for each alert."""
            member.edition = EDITION
            member.write_config('[task]\n  max-point-age = "0s"\n[alert]\n  single-messages = 0\n'
                                f'[[prometheus]]\n  urls = ["{store.url}"]\n  query-offset = "0s"\n')
        self.begin(RELEASE_6, use_edition)
        return self.enterContext(contextlib.closing(Site(self.cluster.members)))

    def find_leader(self):
        wait_one_view(self.cluster.members)
        return next(member for member in self.cluster.members if member.stats('kapacitor_alerts')['leads'])

    def test_alerts_of_all_sources_continue_from_release_6(self):
        site = self.begin_site_of_release_6()
        first, second, last = self.cluster.members

        def use_site(next_member):
            if next_member is first:
                site.add_alerts('before', opened_at=first, answered_at=last)
                return
            # One member is alone with its version, and a member with the other version must lead.
            alone, stage = (first, 'oldleader') if next_member is second else (last, 'newleader')
            if self.find_leader() is alone:
                self.assertEqual(alone.stop(), 0)
                self.wait_healthy(alone.start())
            site.add_alerts(f'{stage}-atold', opened_at=first, answered_at=last)
            site.add_alerts(f'{stage}-atnew', opened_at=last, answered_at=first)
            self.assertIsNot(self.find_leader(), alone)
            site.check_states()
        self.replace_members(use_site)
        site.check_states()
        site.end_alerts_and_check_notifications()

    def test_the_way_back_to_release_6_from_half_way(self):
        """The cluster keeps running, and keeps what has happened since the copies were made."""
        site = self.begin_site_of_release_6()
        *upgraded, old = self.cluster.members
        site.add_alerts('before', opened_at=old, answered_at=old)
        for member in upgraded:
            self.assertEqual(member.stop(), 0)
            shutil.copytree(member.folder / 'data', member.folder / 'data.old')
            member.build = BUILD
            self.wait_healthy(member.start())
        if self.find_leader() is old:
            self.assertEqual(old.stop(), 0)
            self.wait_healthy(old.start())
        site.add_alerts('halfway', opened_at=upgraded[0], answered_at=upgraded[1])
        for member in upgraded:
            self.assertEqual(member.stop(), 0)
            self.send(5)
            shutil.rmtree(member.folder / 'data')
            (member.folder / 'data.old').rename(member.folder / 'data')
            member.build = old.build
            self.wait_healthy(member.start())
        site.check_states()
        site.end_alerts_and_check_notifications()
        self.wait_all()

    def set_level(self, member, id, level):
        """Writes a point, and waits for its notification."""
        self.sent += 1
        before = len(self.sink.all())
        member.write(f'm,id={id} v={0 if level == "OK" else 20} {self.sent}', 'd', 'r', 's')
        wait_for(f'{id} is {level}', lambda: (id, level) in [(d.event['id'], d.event['level']) for d in self.sink.all()[before:]], 30)

    def test_the_way_back_to_release_4(self):
        self.begin(RELEASE_4)
        members = first, *_ = self.cluster.members
        self.set_level(first, 'ended', 'CRITICAL')
        self.set_level(first, 'open', 'CRITICAL')
        wait_settled(members)
        for member in members:
            self.assertEqual(member.stop(), 0)
            shutil.copytree(member.folder / 'data', member.folder / 'data.old')
            member.build = BUILD
            self.wait_healthy(member.start())
            status, text = first.request('POST', '/kapacitor/v1/alerts/silences', {'filter': 'id=other event!=x', 'duration': '1h'})
            self.assertEqual(status, 200, text)
            status, text = first.request('PUT', '/kapacitor/v1/alerts/inhibitions/i', {'source': ['a=1'], 'target': ['a=2']})
            self.assertEqual(status, 200, text)
        self.set_level(first, 'ended', 'OK')
        self.set_level(first, 'begun', 'CRITICAL')
        for member in members:
            self.assertEqual(member.stop(), 0)
            shutil.rmtree(member.folder / 'data')
            (member.folder / 'data.old').rename(member.folder / 'data')
            member.build = build_of(RELEASE_4)
        self.sink.deliveries.clear()
        for member in self.cluster.start().members:
            self.wait_defined(member)
            self.wait_healthy(member)
        events = [('ended', 'OK'), ('open', 'OK'), ('begun', 'CRITICAL'), ('begun', 'OK')]
        for event in events:
            self.set_level(first, *event)
        wait_settled(members)
        self.assertEqual([(d.event['id'], d.event['level']) for d in self.sink.all()], events)

    def test_a_backup_of_release_3_is_restored(self):
        self.begin(RELEASE_3)
        own, backup = self.cluster.members[0], self.cluster.folder / 'backup.db'
        self.set_level(own, 'ended', 'CRITICAL')
        self.set_level(own, 'open', 'CRITICAL')
        wait_settled(self.cluster.members)
        own.client('kapacitor', 'backup', backup)
        self.set_level(own, 'ended', 'OK')
        wait_settled(self.cluster.members)
        for member in self.cluster.members:
            member.stop()
        own.build = BUILD
        for wanted in (['open'], ['ended', 'open']):  # with its data, and on an empty disk
            subprocess.run([BUILD / 'cmd/kapacitord', 'restore', '-config', own.config, backup], check=True, capture_output=True)
            self.assertEqual([e['id'] for e in own.start().get('/alerts/topics/t/events?min-level=INFO')['events']], wanted)
            own.stop()
            shutil.rmtree(own.folder / 'data')

    def check_upgrade_all_at_once(self, commit):
        self.begin(commit)
        if commit == RELEASE_2:
            # That release can leave a point out of the input log of a member that is just joining. If all members stop
            # right afterwards, later releases take the point for a missed one, and repeat its alert.
            wait_one_view(self.cluster.members)
        self.send(30)
        wait_for('all arrive', lambda: len(self.sink.all()) >= 30)
        self.replace_all_at_once()
        for member in self.cluster.members:
            levels = {event['id']: event['state']['level'] for event in member.get('/alerts/topics/t/events')['events']}
            self.assertEqual(levels, {f'e{i:05}': 'CRITICAL' for i in range(1, 31)})
        self.send(30)
        self.wait_all()

    def test_all_at_once_from_protocol_1(self):
        self.check_upgrade_all_at_once(PROTOCOL_1)

    def test_all_at_once_from_release_1(self):
        self.check_upgrade_all_at_once(RELEASE_1)

    def test_all_at_once_from_release_2(self):
        self.check_upgrade_all_at_once(RELEASE_2)

    def test_all_at_once_from_release_3(self):
        self.check_upgrade_all_at_once(RELEASE_3)

    def check_refusal(self, commit, versions):
        self.begin(commit)
        new = self.cluster.members[0]
        self.assertEqual(new.stop(), 0)
        new.build = BUILD
        new.start()
        wait_for('the status names the versions', lambda: versions in self.status(new)[1], 30)
        self.assertNotIn('blocked', self.status(new)[1])
        for text in (self.status(new)[1], new.log.read_text()):
            self.assertIn('upgrade member by member to 0.4.0 first, or all at once', text)

    def test_protocol_1_beside_this_one_is_named(self):
        self.check_refusal(PROTOCOL_1, 'runs Kapacitor 0.1.0 with version 1 of the protocol')

    def test_release_3_beside_this_one_is_named(self):
        self.check_refusal(RELEASE_3, 'runs Kapacitor 0.3.0 with version 5 of the protocol')


class Cells(moves.Site):
    def add_cell(self, members=1):
        """The cell has the programs and the handler of release 6."""
        self.cell_build = build_of(RELEASE_6)
        super().add_cell(members)
        (forwarding, with_labels), = WITH_LABELS.items()
        for member in self.cells[-1].members:
            handler = member.folder / 'load/handlers/top.yaml'
            handler.write_text(handler.read_text().replace('70s', '10m').replace(forwarding, with_labels))

    def test_a_member_of_release_6_takes_over_after_a_move_that_a_new_one_has_led(self):
        """The old member gets the control entry of the catch-up and the notes in the bookmark. Host 3 moves to its cell."""
        self.add_cell(3)
        self.start_cells(2)
        self.await_commits()
        self.start_hosts({0: 5, 3: 5})
        self.values[6] = 95
        self.expect('CRITICAL', 'host_busy', 6)

        self.stop_cells()
        *upgraded, old = self.cells[0].members
        for member in upgraded:
            member.build = BUILD
        for _ in range(3500):
            self.send({3: 5}, age=120)
        self.broker.partitions[3].batches_per_fetch = 1
        self.values[3] = 95
        self.cells[0].members.remove(old)  # It starts later, so that it does not lead.
        self.start_cells(3)
        self.cells[0].members.append(old)
        wait_for('a new member reads', lambda: any(member.stats('kapacitor_kafka_input')['reading'] for member in upgraded), 60)
        old.config.write_text(old.config.read_text().replace('cells = 2', 'cells = 3'))
        old.start()
        wait_for('the catch-up', lambda: any(moves.TOOK_OVER in member.log.read_text() for member in upgraded), 90)
        wait_one_view(self.cells[0].members)
        self.values[0] = 95
        self.expect('CRITICAL', 'host_busy', 0)
        self.assertIn(self.find_reader(), upgraded)
        self.broker.partitions[3].batches_per_fetch = None
        self.expect('CRITICAL', 'host_busy', 3)

        for member in upgraded:
            wait_delivered([member, old])
            self.assertEqual(member.stop(), 0)
        self.values |= {0: 5, 3: 5, 6: 5}
        self.expect('OK', 'host_busy', 0, 3, 6)
        del self.values[3]
        self.expect('CRITICAL', 'dead', 3)
        self.assertNotIn(moves.TOOK_OVER, old.log.read_text(), 'the move is not repeated')
        # The old member does not know when late points are expected, and leaves their alerts to the others.
        self.assertEqual([line for line in old.log.read_text().splitlines() if 'lvl=error' in line and 'lateness()' not in line], [])


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v', *sys.argv[2:]])
