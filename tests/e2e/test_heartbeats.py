#!/usr/bin/env python3
"""Heartbeats: their files, pings, a failover and a restart, and a real Prometheus that is killed.

usage: test_heartbeats.py DEBUG_BUILD [RELEASE_BUILD] [unittest arguments]
"""
import pathlib
import re
import signal
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import ROOT, Cluster, Member, Sink, wait_equal, wait_for, wait_one_view, wait_settled, wait_stored  # noqa: E402
from prometheus_site import Exporter, MockStore, Prometheus  # noqa: E402
from twilio_service import Twilio  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
API = '/kapacitor/v1'


def write_files(site, **files):
    """Writes each text to the path that its name gives, with '__' for a slash."""
    for name, text in files.items():
        path = site / (name.replace('__', '/') + '.yaml')
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    return site


def read_guide_file(name):
    """Returns the text of a file that the guide for Opsgenie's users prints."""
    return re.search(rf'(?s)`{name}`[^`]*?```yaml\n(.*?)```', (ROOT / 'docs/start/opsgenie.md').read_text())[1]


class Heartbeats(unittest.TestCase):
    def start(self, names, config=''):
        self.cluster, self.sink = self.enterContext(Cluster(BUILD, names, config)), Sink()
        self.addCleanup(self.sink.close)
        members = self.cluster.start().members
        if names[1:]:
            wait_one_view(self.cluster.join().members)
        self.site = write_files(self.cluster.folder / 'site', handlers__hook=f'{{topic: db, id: hook, kind: post, options: {{url: "{self.sink.url}"}}}}')
        return members

    def expect_levels(self, *levels):
        wait_equal('the notifications', lambda: [delivery.event['level'] for delivery in self.sink.all()], list(levels), 40)

    def declare(self, member, interval):
        member.client('kapacitor', 'apply', write_files(self.site, heartbeats__backup=f'{{interval: {interval}, topic: db}}'))

    def test_the_last_ping_survives_a_new_member_a_failover_and_a_restart(self):
        first, second = self.start(('a', 'b'))
        self.declare(first, '1h')
        wait_for('the other member accepts a ping', lambda: second.request('GET', f'{API}/alerts/ping/backup')[0] == 204)
        pinged = wait_for('the ping is listed', lambda: first.get('/alerts/heartbeats/backup').get('pinged'))

        third = Member(BUILD, self.cluster.folder, 'c')
        self.cluster.members.append(third.start())
        first.client('kapacitor-ctl', 'member', 'add', third.rpc_address)
        wait_one_view(self.cluster.members)
        wait_equal('the new member has the ping', lambda: third.get('/alerts/heartbeats/backup').get('pinged'), pinged)
        wait_for('it has the handler', lambda: third.get('/alerts/topics/db/handlers/hook'))
        first.kill()
        second.kill()
        third.stop()
        third.start()
        wait_equal('the ping was stored', lambda: third.get('/alerts/heartbeats/backup').get('pinged'), pinged)
        self.assertEqual(self.sink.all(), [])

        wait_for('it accepts a change', lambda: third.request('PUT', f'{API}/alerts/heartbeats/backup', {'interval': '1s', 'topic': 'db'})[0] == 200, 40)
        self.expect_levels('CRITICAL')
        self.assertEqual(self.sink.all()[0].event['id'], 'heartbeat:backup')
        self.assertIn('The last one came on', self.sink.all()[0].event['details'])

    def test_a_heartbeat_without_any_ping_alerts_once_and_recovers_at_the_first(self):
        member, = self.start(('a',))
        self.declare(member, '1s')
        self.expect_levels('CRITICAL')
        self.assertRegex(member.client('kapacitor', 'heartbeat', 'list')[1], r'backup +overdue +1s +db +never')
        self.declare(member, '1h')
        wait_settled([member])
        wait_stored([member])
        member.stop()
        member.start()
        wait_equal('it stays overdue', lambda: member.get('/alerts/heartbeats/backup')['state'], 'overdue')
        wait_for('the ping is accepted', lambda: member.client('kapacitor', 'heartbeat', 'ping', 'backup', check=False)[0] == 0)
        self.expect_levels('CRITICAL', 'OK')
        self.assertEqual([topic['id'] for topic in member.get('/alerts/topics')['topics']], ['db'])

    def test_a_name_without_handlers_means_the_schedule_and_is_a_problem_until_that_exists(self):
        server, = self.start(('a',))
        server.client('kapacitor', 'apply', write_files(self.site, heartbeats__backup='{interval: 1s, topic: web}'))
        wait_for('the problem', lambda: 'heartbeat backup is overdue, but its topic web has no handler' in str(server.get('/cluster/status')))
        write_files(self.site, people__ann=f'contacts: [{{kind: post, options: {{url: "{self.sink.url}"}}}}]', schedules__web='rotations: [{people: ann}]')
        self.assertNotIn('warning', server.client('kapacitor', 'apply', self.site)[1])
        self.expect_levels('CRITICAL')
        wait_for('no problem', lambda: 'NobodyReached' not in str(server.get('/cluster/status')['problem-list']))
        server.client('kapacitor', 'heartbeat', 'ping', 'backup')
        wait_for('the recovery', lambda: [delivery.event['level'] for delivery in self.sink.all()][:2] == ['CRITICAL', 'OK'])

    def test_files_are_checked_applied_exported_loaded_and_pruned(self):
        member, = self.start(('a',))
        write_files(self.site, heartbeats__backup='\ufeffInterval: 1500m\r\ntopic: db\r\nlabels: {team: db}\r\nmatch: job = backup\r\n')
        member.client('kapacitor', 'check', '-strict', self.site, self.site / 'heartbeats/backup.yaml')
        self.assertIn('+ heartbeat backup', member.client('kapacitor', 'apply', self.site)[1])
        self.assertIn('backup', member.client('kapacitor', 'audit', '-kind', 'heartbeat')[1])
        member.client('kapacitor', 'export', self.cluster.folder / 'export')
        for folder in self.site, self.cluster.folder / 'export':
            self.assertIn('2 unchanged', member.client('kapacitor', 'apply', folder)[1])
        write_files(self.site, heartbeats__backup='{interval: 1h, topic: dv}')
        plan = member.client('kapacitor', 'apply', '-plan', self.site)[1]
        self.assertRegex(plan, r'(?s)25h.*1h')
        self.assertIn('the topic dv has no handler', plan)
        status, text = member.request('POST', f'{API}/alerts/ping/bakcup')
        self.assertEqual((status, 'there is no heartbeat' in text), (404, True))

        (self.site / 'heartbeats/backup.yaml').unlink()
        (self.site / 'heartbeats').rmdir()
        member.client('kapacitor', 'apply', '-prune-all', self.site)
        self.assertEqual(member.get('/alerts/heartbeats/backup')['interval'], '25h')
        (self.site / 'heartbeats').mkdir()
        self.assertIn('- heartbeat backup', member.client('kapacitor', 'apply', '-prune', self.site)[1])

        write_files(self.site, heartbeats__loaded='{interval: 1s, topic: db}')
        member.stop()
        member.config.write_text(member.config.read_text().replace('[load]\n  enabled = false', f'[load]\n  enabled = true\n  dir = "{self.site}"'))
        member.start()
        self.expect_levels('CRITICAL')
        (self.site / 'heartbeats/loaded.yaml').unlink()
        member.kill(signal.SIGHUP)
        self.expect_levels('CRITICAL', 'OK')

    def test_convert_proposes_a_heartbeat_and_declares_none(self):
        member, = self.start(('a',))
        source = self.cluster.folder / 'alertmanager.yml'
        source.write_text('route: {receiver: none, routes: [{matchers: [alertname=Watchdog], receiver: none}]}\nreceivers: [{name: none}]\n')
        report = member.client('kapacitor', 'convert', source, self.cluster.folder / 'converted', check=False)[1]
        self.assertFalse((self.cluster.folder / 'converted/heartbeats').exists())
        proposal = re.search(r'add heartbeats/prometheus.yaml with (.*)', report)[1]
        member.client('kapacitor', 'apply', write_files(self.site, heartbeats__prometheus=proposal))
        self.assertEqual(member.get('/alerts/heartbeats/prometheus')['match'], ['alertname="Watchdog"'])

    def test_a_rule_of_the_server_pings_while_it_is_evaluated(self):
        responses = [[{'site': 'ams'}]]
        store = MockStore(lambda *_: responses[-1])
        self.addCleanup(store.close)
        member, _ = self.start(('a', 'b'), f'[[prometheus]]\nurls = ["{store.url}"]\ninterval = "1s"\n')
        write_files(self.site, rules__general='groups: [{name: g, rules: [{alert: Watchdog, expr: vector(1)}]}]',
                    heartbeats__ams='{interval: 1h, topic: db, match: alertname=Watchdog site=ams}',
                    heartbeats__fra='{interval: 1h, topic: db, match: alertname=Watchdog site=fra}')
        member.client('kapacitor', 'apply', self.site)
        first = wait_for('a ping', lambda: member.get('/alerts/heartbeats/ams').get('pinged'), 30)
        wait_for('another ping', lambda: member.get('/alerts/heartbeats/ams')['pinged'] != first)
        self.assertEqual(member.get('/alerts/heartbeats/fra')['state'], 'waiting')
        responses.append((500, b'down'))
        member.client('kapacitor', 'apply', write_files(self.site, heartbeats__ams='{interval: 3s, topic: db, match: alertname=Watchdog site=ams}'))
        self.expect_levels('CRITICAL')
        responses.pop()
        self.expect_levels('CRITICAL', 'OK')

    def test_killing_prometheus_rings_the_phone_and_resolves_nothing(self):
        twilio, exporter = Twilio(), Exporter()
        self.addCleanup(twilio.close)
        self.addCleanup(exporter.close)
        members = self.start(('a', 'b', 'c'), twilio.config + 'call-interval = "0s"\n')
        write_files(self.site, schedules__db='rotations: [{people: [ann]}]',
                    people__ann="contacts: [{kind: twilio, options: {to: '+12025550111', call: true}}]",
                    people__ben="contacts: [{kind: twilio, options: {to: '+12025550122'}}]", schedules__web='rotations: [{people: [ben]}]',
                    handlers__page='{topic: alertmanager, id: page, kind: oncall, match: level() == CRITICAL, options: {schedule: web}}')
        members[0].client('kapacitor', 'apply', self.site)
        # Prometheus lets an alert expire after four times its delay between posts, which is two seconds at most here.
        prometheus = Prometheus(self.cluster.folder / 'prometheus', exporter, f'127.0.0.1:{members[1].http}', [
            {'alert': 'Watchdog', 'expr': 'vector(1)', 'labels': {'severity': 'none'}}, {'alert': 'DatabaseDown', 'expr': 'vector(1)'}])
        command = prometheus.make_command() + ['--rules.alert.resend-delay=1s']
        prometheus.make_command = lambda: command
        self.addCleanup(prometheus.start().kill)
        wait_for('the database is reported', lambda: twilio.sent, 60)

        heartbeat = read_guide_file('heartbeats/prometheus.yaml')
        members[0].client('kapacitor', 'apply', write_files(self.site, heartbeats__prometheus=heartbeat))
        wait_for('the Watchdog is a ping', lambda: members[2].get('/alerts/heartbeats/prometheus')['state'] == 'ok', 30)
        self.assertNotIn('Call', [sent.kind for sent in twilio.sent])
        prometheus.kill()
        members[0].client('kapacitor', 'apply', write_files(self.site, heartbeats__prometheus=heartbeat.replace('5m', '3s')))
        call = wait_for('the phone rings', lambda: [sent for sent in twilio.sent if sent.kind == 'Call'], 60)[0]
        self.assertEqual((call.to, 'Prometheus has stopped' in call.text), ('+12025550111', True), call.text)
        wait_for('the expiry is sent', lambda: [sent for sent in twilio.sent if sent.text.startswith('No longer reported: DatabaseDown')], 60)
        self.assertEqual([sent.text for sent in twilio.sent if 'Resolved' in sent.text], [])
        self.assertIn('(no longer reported) DatabaseDown', members[0].client('kapacitor', 'alert', 'list', '-state', 'ended')[1])
        self.assertIn('It has expired', members[0].client('kapacitor', 'alert', 'why', 'alertmanager/DatabaseDown')[1])


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + [a for a in sys.argv[1:] if not pathlib.Path(a).is_dir()], verbosity=2)
