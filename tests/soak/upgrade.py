#!/usr/bin/env python3
"""A cluster of the previous release is upgraded member by member while alerts fire, and goes back, as docs/operation/upgrade.md says.

usage: upgrade.py BUILD [unittest arguments]
environment: PREVIOUS_BUILD  a build of the previous release, with cmd/kapacitord; by default it is built in build/
"""
import collections
import contextlib
import copy
import functools
import http.client
import itertools
import os
import pathlib
import re
import shutil
import statistics
import subprocess
import sys
import threading
import time
import unittest

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path[:0] = [str(ROOT / folder) for folder in ('tests/e2e', 'tests/e2e/sources', 'tests')]
import test_kafka_moves as moves  # noqa: E402
from alerts_of_all_sources import Site  # noqa: E402
from cluster import Cluster, Failed, Sink, duplicates, wait_delivered, wait_equal, wait_for, wait_one_view, wait_settled  # noqa: E402
from releases import PREVIOUS, extract_files  # noqa: E402
from twilio_service import ACCOUNT, NUMBER, TOKEN, Twilio  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
# The sinks expect a message for each alert.
PLAIN_DELIVERY = '[alert]\nsingle-messages = 0\n'
STRANGER = {'X-Forwarded-For': '192.0.2.1'}  # With the header of a proxy, a local caller is a stranger.
FIRST_ADMIN = '[auth]\nfirst-admin = "root"\nfirst-admin-password = "a-long-password"\nbcrypt-cost = 4\n'
LOGIN = 'root:a-long-password'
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


@functools.cache
def build_previous_release():
    """Returns the folder of the build."""
    if given := os.environ.get('PREVIOUS_BUILD'):
        return pathlib.Path(given).resolve()
    sources, build = ROOT / f'build/sources-{PREVIOUS}', ROOT / f'build/release-{PREVIOUS}'
    if not (build / 'build.ninja').exists():
        extract_files(PREVIOUS, sources)
        subprocess.run(['meson', 'setup', build, sources, '--buildtype=release', '-Dtests=false', '-Dwerror=false', '-Dconsole=disabled'],
                       check=True, stdout=subprocess.DEVNULL)
    subprocess.run(['ninja', '-C', build, '--quiet', 'programs'], check=True)
    return build


def use_packaged_file(member, twilio):
    """Gives the member the packaged file of the previous release, unchanged. Addresses and paths come from the environment, as in a container."""
    extract_files(PREVIOUS, member.folder, 'etc/kapacitor.conf')
    shutil.copy(member.folder / 'etc/kapacitor.conf', member.config)
    data, gossip = member.folder / 'data', f'127.0.0.1:{member.gossip}'
    settings = {
        'HOSTNAME': member.hostname, 'DATA_DIR': data, 'STORAGE_BOLTDB': data / 'kapacitor.db', 'REPLAY_DIR': data / 'replay',
        'HTTP_BIND_ADDRESS': f'127.0.0.1:{member.http}', 'HTTP_CONSOLE_URL': member.url, 'CLUSTER_BIND_ADDRESS': gossip,
        'CLUSTER_ADVERTISE_ADDRESS': gossip, 'RPC_BIND_ADDRESS': member.rpc_address, 'RPC_ADVERTISE_ADDRESS': member.rpc_address,
        'LOAD_ENABLED': 'false', 'LOGGING_FILE': member.log, 'INFLUXDB_0_ENABLED': 'false', 'TWILIO_ENABLED': 'true', 'TWILIO_URL': twilio.url,
        'TWILIO_ACCOUNT_SID': ACCOUNT, 'TWILIO_AUTH_TOKEN': TOKEN, 'TWILIO_FROM': NUMBER, 'TWILIO_CALL_INTERVAL': '15s',
        'ALERT_SINGLE_MESSAGES': 0}  # as in PLAIN_DELIVERY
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
    sender_headers = STRANGER

    def begin(self, prepare_member=lambda member: None):
        self.sink = Sink()
        self.addCleanup(self.sink.close)
        self.cluster = Cluster(build_previous_release())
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

    def wait_healthy(self, member):
        """A failure shows the last status."""
        wait_for(f'{member.hostname} says Health: ok', lambda: member.client('kapacitor-ctl', 'status'), 30)

    def test_aligned_windows_move_between_the_releases(self):
        """This release keeps partial results, and the previous one points. Each member gets its state from the other release."""
        self.begin()
        old, *upgraded = members = self.cluster.members
        functions = {'mean': statistics.mean, 'sum': sum, 'count': len, 'min': min, 'max': max}
        values = []

        def write_and_check():
            """Ends in the middle of an interval. The checked window has points from before the previous call."""
            first = len(values)
            values.extend(second * 37 % 101 * 30 for second in range(first, first + (30 if first else 65)))
            running = [member for member in members if member.process.poll() is None]
            running[0].write('\n'.join(f'w v={values[s]},a=1,b=2,n={s} {s}' for s in range(first, len(values))), 'd', 'r', 's')
            end = len(values) // 10 * 10
            for member, (name, function) in itertools.product(running, functions.items()):
                wait_equal(f'{name} on {member.hostname}', lambda: read_result(member, name), function(values[max(end - 100, 0):end]))

        def read_result(member, name):
            series, = member.get(f'/tasks/{name}/out')['series']
            return series['values'][0][series['columns'].index(name)]

        def restart(member, build):
            self.assertEqual(member.stop(), 0)
            for folder in ('checkpoints', 'input'):
                shutil.rmtree(member.folder / 'data' / folder)
            write_and_check()
            member.build = build
            member.start()
            for name in functions:
                self.wait_defined(member, name)
            write_and_check()

        for name in functions:
            old.define(name, f"stream|from().measurement('w')|window().period(100s).every(10s).align()|{name}('v')|httpOut('out')", db='d', rp='r')
        for member, name in itertools.product(members, functions):
            self.wait_defined(member, name)
        write_and_check()
        for member in upgraded:
            restart(member, BUILD)
        restart(old, old.build)
        restart(old, BUILD)

    def replace_members(self, before_stop=lambda member: None):
        """Data and posted alerts flow all the time, from senders that have a token only if the site has logins."""
        members, done = self.cluster.members, threading.Event()
        lines, statuses, posted = [], set(), []
        pager = self.enterContext(contextlib.closing(Sink()))
        members[0].post('/alerts/topics/posted/handlers', {'id': 'pager', 'kind': 'post', 'options': {'url': pager.url}})

        def send_from_elsewhere(member, path, body):
            """Returns whether the request was accepted."""
            with contextlib.suppress(OSError, http.client.HTTPException):
                statuses.add(status := member.request('POST', path, body, self.sender_headers)[0])
                return status // 100 == 2
            return False

        def post_alerts():
            """As a script that tries the members in turn, and posts each alert only until one has accepted it."""
            for member in itertools.cycle(members):
                if done.wait(0.2):
                    return
                if send_from_elsewhere(member, '/api/v2/alerts', [{'labels': {'alertname': (name := f'p{len(posted)}'), 'topic': 'posted'}}]):
                    posted.append(name)

        def write(member):
            """As an output of Telegraf: it keeps what the member has not accepted."""
            accepted = 0
            while not done.is_set() or accepted < len(lines):
                batch = lines[accepted:]
                if batch and send_from_elsewhere(member, '/kapacitor/v1/write?db=d&rp=r&precision=s', '\n'.join(batch)):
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
        members[-1].stop()  # It gets these points with the states of its tasks, so its input log lacks them.
        self.send(5)
        self.wait_defined(members[-1].start(), 'sum')
        self.wait_healthy(members[-1])
        threads = [*(threading.Thread(target=work, daemon=True) for work in (gather, post_alerts)),
                   *(threading.Thread(target=write, args=(m,), daemon=True) for m in members)]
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
        self.assertLessEqual(statuses, {200, 204, 503}, 'Senders drop their data after other statuses.')
        wait_equal('each posted alert pages', lambda: set(posted) - {d.event['id'] for d in pager.all()}, set())
        self.wait_all()
        for member in members:
            self.wait_defined(member, 'sum')
            self.wait_healthy(member)
            self.assertEqual(member.get('/tasks/sum/out')['series'][0]['values'][0][1], 20 * self.sent, 'each point counts once')

    def wait_for_data(self):
        wanted = self.sent + 30
        wait_for('alerts arrive', lambda: len(self.sink.all()) >= wanted, 60)

    def begin_packaged_site(self):
        """Ann is called for critical disks, Ben is next after 20 s, and Eva after an hour. `chat` gets all events."""
        self.twilio = self.enterContext(contextlib.closing(Twilio()))
        self.chat, self.ben, self.eva, self.problems = (self.enterContext(contextlib.closing(Sink())) for _ in range(4))
        self.begin(lambda member: use_packaged_file(member, self.twilio))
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

    def test_paging_continues_with_the_old_packaged_file(self):
        self.check_paging_site(replaces_file=False)

    def test_paging_continues_with_the_new_packaged_file(self):
        self.check_paging_site(replaces_file=True)

    def begin_site(self, has_edition=True, has_logins=False):
        """The manual of 0.7.0 recommends both."""
        site = self.enterContext(contextlib.closing(Site(marks_rare_data=True)))

        def configure(member):
            member.write_config(PLAIN_DELIVERY + site.config + FIRST_ADMIN * (has_logins and member is self.cluster.members[0]))
            text = member.config.read_text()
            if has_logins:
                text = text.replace('[http]\n', '[http]\n  auth-enabled = true\n')
                member.login = LOGIN
            member.config.write_text('edition = "0.6"\n' * has_edition + text)
        self.begin(configure)
        if has_logins:
            self.give_senders_a_token()
        site.set_up(self.cluster.members)
        return site

    def give_senders_a_token(self):
        _, output = self.cluster.members[0].client('kapacitor', 'token', 'add', 'senders', '-permission', 'write_points', '-permission', 'post_alerts')
        self.sender_headers = self.sender_headers | {'Authorization': 'Token ' + re.search(r'kap_\w+', output)[0]}
        for member in self.cluster.members:
            wait_equal('the token is accepted', lambda m=member: m.request('POST', '/write?db=d&rp=r', 'other v=1', self.sender_headers)[0], 204)

    def find_leader(self):
        wait_one_view(self.cluster.members)
        return next(member for member in self.cluster.members if member.stats('kapacitor_alerts')['leads'])

    def check_alerts_of_all_sources(self, site):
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

    def check_what_strangers_may_do(self, write_status):
        self.cluster.log_in('')
        for member in self.cluster.members:
            self.assertEqual(member.request('POST', '/write?db=d&rp=r', 'other v=1', STRANGER)[0], write_status)
            self.assertEqual(member.request('GET', '/kapacitor/v1/tasks', None, STRANGER)[0], 401)

    def test_alerts_of_all_sources_continue_with_logins_and_the_edition(self):
        self.check_alerts_of_all_sources(self.begin_site(has_edition=True, has_logins=True))
        self.check_what_strangers_may_do(write_status=401)

    def test_alerts_of_all_sources_continue_with_neither(self):
        self.check_alerts_of_all_sources(self.begin_site(has_edition=False, has_logins=False))
        self.check_what_strangers_may_do(write_status=204)

    def test_members_with_equal_files_do_not_differ_in_their_settings(self):
        """The releases have different defaults. A key that is really different shows that the members have been compared."""
        self.begin()
        old, new = self.cluster.members[0], self.cluster.members[-1]
        new.stop()
        new.build = BUILD
        new.write_config('[task]\nforget-groups-after = "24h"\n')
        new.start()
        for member in old, new:
            def list_differences(member=member):
                return re.findall(r'in (\[\w+\] [\w, -]+): give all', member.client('kapacitor-ctl', 'status', check=False)[1])
            wait_equal('the keys that differ', list_differences, ['[task] forget-groups-after'], 60)

    def test_what_an_old_member_cannot_read_is_refused_until_it_is_upgraded(self):
        self.begin()
        members = self.cluster.members
        requests = [('PUT', '/kapacitor/v1/alerts/heartbeats/backup', {'cron': '@daily', 'topic': 't'}),
                    ('POST', '/kapacitor/v1/alerts/silences', {'topic': 'patched', 'windows': [{'days': '2nd tue'}]}),
                    ('POST', '/kapacitor/v1/alerts/silences', {'matchers': [{'name': 'team', 'value': 'db', 'isEqual': False, 'isTerm': True}], 'duration': '1h', 'topic': 'other'}),
                    ('POST', '/kapacitor/v1/oncall/absences', {'person': 'ann', 'to': '1h'}),
                    ('POST', '/kapacitor/v1/oncall/removals/ben', {'successor': 'ann'})]
        for name in 'ann', 'ben':
            members[0].post('/oncall/people', {'id': name, 'contacts': [{'kind': 'post', 'options': {'url': self.sink.url}}]})
        for member in members:
            member.stop()
            member.build = BUILD
            member.start()
            for request in requests:
                if member is members[-1]:
                    wait_for('it is accepted', lambda: members[0].request(*request)[0] == 200, 60)
                else:
                    wait_for('it is refused', lambda: 'once all members are upgraded' in member.request(*request)[1], 60)
                    self.assertEqual(member.get('/alerts/heartbeats')['heartbeats'] + member.get('/alerts/silences')['silences'], [])

    def test_the_way_back_from_half_way(self):
        """The cluster keeps running, and keeps what has happened since the copies were made."""
        site = self.begin_site()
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

    def test_the_way_back_after_the_last_member(self):
        self.begin()
        members = first, *_ = self.cluster.members
        self.set_level(first, 'ended', 'CRITICAL')
        self.set_level(first, 'open', 'CRITICAL')
        wait_settled(members)
        for member in members:
            self.assertEqual(member.stop(), 0)
            shutil.copytree(member.folder / 'data', member.folder / 'data.old')
            member.build = BUILD
            self.wait_healthy(member.start())
        self.set_level(first, 'ended', 'OK')
        self.set_level(first, 'begun', 'CRITICAL')
        for member in members:
            self.assertEqual(member.stop(), 0)
            shutil.rmtree(member.folder / 'data')
            (member.folder / 'data.old').rename(member.folder / 'data')
            member.build = build_previous_release()
        self.sink.deliveries.clear()
        for member in self.cluster.start().members:
            self.wait_defined(member)
            self.wait_healthy(member)
        events = [('ended', 'OK'), ('open', 'OK'), ('begun', 'CRITICAL'), ('begun', 'OK')]
        for event in events:
            self.set_level(first, *event)
        wait_settled(members)
        self.assertEqual([(d.event['id'], d.event['level']) for d in self.sink.all()], events)


class Cells(moves.Site):
    def setUp(self):
        self.cell_build = build_previous_release()
        super().setUp()

    def test_an_old_member_takes_over_after_a_move_that_a_new_one_has_led(self):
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
        # The old member has started late, so it drops points as too late, and leaves their alerts to the others.
        self.assertEqual([line for line in old.log.read_text().splitlines() if 'lvl=error' in line and 'lateness()' not in line], [])


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v', *sys.argv[2:]])
