"""`apply` names the alerts that a change stops or starts paging, and is silent about harmless changes."""
import base64
import copy
import json
import pathlib
import subprocess
import sys
import tempfile
import unittest

from cluster import Cluster, wait_for, wait_settled
from endpoint import Endpoint

BUILD = pathlib.Path(sys.argv[1]).resolve()
DISK = """dbrp "machine"."autogen"
stream|from().measurement('disk').groupBy('team', 'host')
    |alert().id('disk:{{ .Tags.host }}').warn(lambda: "used" > 80).crit(lambda: "used" > 90).topic('ops')"""
TEMPLATE = """var topic = 'ops'
stream|from().measurement('load').groupBy('team')|alert().id('load').crit(lambda: "value" > 9).topic(topic)"""
CRITICAL_DB = '"team" == \'db\' AND level() == CRITICAL'


class PageEffects(unittest.TestCase):
    """The alerts disk:pg7 (ended), load and opsgenie:orders have paged the team db. disk:web1 has only reached the chat."""

    def setUp(self):
        self.server, = self.enterContext(Cluster(BUILD, ('a',), '[alert]\nsingle-messages = 0\n')).start().members
        self.received = set()
        endpoint = Endpoint(lambda r: self.received.add((r.path, json.loads(r.body)['id'])) or 200)
        self.addCleanup(endpoint.close)
        self.hook = lambda name: {'kind': 'post', 'options': {'url': endpoint.url + name}}
        self.site = {
            'tasks/disk.tick': DISK,
            'templates/load.tick': TEMPLATE,
            'tasks/load.json': {'template-id': 'load', 'dbrps': [{'db': 'machine', 'rp': 'autogen'}]},
            'people/ann.json': {'contacts': [self.hook('ann')]},
            'people/ben.json': {'contacts': [self.hook('ben')]},
            'schedules/db.json': {'rotations': [{'people': ['ann', 'ben'], 'change': 'mon 09:00', 'from': '2020-01-06'}], 'steps': [{'notify': 'on-call'}]},
            'handlers/chat.json': {'topic': 'ops', 'id': 'chat', **self.hook('chat')},
            'handlers/page.json': {'topic': 'ops', 'id': 'page', 'kind': 'oncall', 'match': CRITICAL_DB, 'options': {'schedule': 'db'}},
        }
        self.assertEqual(self.apply({}).returncode, 0)
        self.server.write('disk,team=db,host=pg7 used=99\ndisk,team=web,host=web1 used=99\nload,team=db value=10')
        status, _ = self.server.request('POST', '/v2/alerts', {'message': 'Orders', 'alias': 'orders', 'responders': [{'name': 'db', 'type': 'team'}]})
        self.assertEqual(status, 202)
        wait_for('the pages', lambda: {alert for path, alert in set(self.received) if path != '/chat'} == {'disk:pg7', 'load', 'opsgenie:orders'})
        self.server.write('disk,team=db,host=pg7 used=1')
        wait_for('the recovery', lambda: self.server.get('/alerts/topics/ops/events/disk:pg7')['state']['level'] == 'OK')
        wait_settled([self.server])

    def apply(self, changes, *flags):
        """Applies the site with some files changed. An object updates the members of its file, and None deletes the file."""
        files = copy.deepcopy(self.site)
        for name, change in changes.items():
            files[name] = {**files.get(name, {}), **change} if isinstance(change, dict) else change
        with tempfile.TemporaryDirectory() as folder:
            for name, content in files.items():
                path = pathlib.Path(folder, name)
                path.parent.mkdir(exist_ok=True)
                if content is not None:
                    path.write_text(content if isinstance(content, str) else json.dumps(content))
            return subprocess.run([BUILD / 'cmd' / 'kapacitor', '-url', self.server.url, 'apply', '-prune', *flags, folder],
                                  capture_output=True, text=True, timeout=60, check=False)

    def plan(self, changes, effect='lost'):
        """Returns the IDs of the alerts that have the effect, and the messages as one text."""
        done = self.apply(changes, '-plan', '-json')
        pages = json.loads(done.stdout).get('pages', {})
        self.assertEqual(done.returncode, 3 if any(group['blocks-apply'] for group in pages.get('lost', [])) else 0, done.stderr)
        groups = pages.get(effect, [])
        return {alert['id'] for group in groups for alert in group['alerts']}, '\n'.join(group['message'] for group in groups)

    def test_changes_that_stop_pages_name_the_alerts_and_the_cause(self):
        by_topic, everything = {'disk:pg7', 'load'}, {'disk:pg7', 'load', 'opsgenie:orders'}
        cases = [
            ({'handlers/page.json': {'match': '"team" == \'DB\''}}, by_topic, "no longer page: ops/page is not notified: its match is \"team\" == 'DB'"),
            ({'handlers/page.json': None}, by_topic, 'ops/page is removed'),
            ({'handlers/page.json': {'options': {'schedule': 'bd'}}}, by_topic, 'schedule bd does not exist'),
            ({'handlers/page.json': {'hours': 'mon-fri 09:00-17:00'}}, by_topic, 'at some times'),
            ({'handlers/chat.json': None}, {'disk:web1'}, 'no longer notify anybody'),
            ({'handlers/db.json': {'topic': 'db', 'id': 'page', 'kind': 'oncall', 'match': '"host" == \'a\'', 'options': {'schedule': 'db'}}},
             {'opsgenie:orders'}, 'schedule:db/oncall is no longer on the route'),
            ({'tasks/disk.tick': DISK.replace("'ops'", "'opps'")}, {'disk:pg7', 'disk:web1'}, 'no longer on the route'),
            ({'tasks/disk.tick': None}, {'disk:pg7', 'disk:web1'}, 'the task disk is removed'),
            ({'tasks/load.json': {'status': 'disabled'}}, {'load'}, 'the task load is disabled'),
            ({'tasks/load.json': {'vars': {'topic': {'type': 'string', 'value': 'other'}}}}, {'load'}, 'no longer on the route'),
            ({'templates/load.tick': TEMPLATE.replace("'ops'", "'other'")}, {'load'}, 'no longer on the route'),
            ({'schedules/db.json': None}, everything, 'schedule db does not exist'),
            ({'schedules/db.json': {'rotations': [{'people': ['ann'], 'hours': 'mon-fri 00:00-24:00'}]}}, everything, 'nobody on call'),
            ({'people/ann.json': {'contacts': [{**self.hook('ann'), 'match': 'level() == WARNING'}]}}, everything, 'not ann'),
            ({'people/ben.json': {'contacts': [{**self.hook('ben'), 'hours': '08:00-22:00'}]}}, everything, 'outside the hours of the contact'),
            ({'silences/nights.json': {'tags': {'host': 'pg7'}, 'windows': '20:00-08:00'}}, {'disk:pg7'}, 'a silence matches'),
            ({'inhibitions/web.json': {'source': ['team="web"'], 'target': ['host="pg7"']}}, {'disk:pg7'}, 'disk:web1'),
        ]
        for changes, alerts, cause in cases:
            with self.subTest(changes=changes):
                lost, messages = self.plan(changes)
                self.assertEqual(lost, alerts)
                self.assertIn(cause, messages)

    def test_harmless_changes_get_no_warning(self):
        cases = [
            {},
            {'handlers/page.json': {'id': 'renamed'}},
            {'handlers/page.json': {'hours': '08:00-20:00'}, 'handlers/night.json': {**self.site['handlers/page.json'], 'id': 'night', 'hours': '20:00-08:00'}},
            {'handlers/db.json': {'topic': 'db', 'id': 'chat', **self.hook('chat')}},
            {'tasks/disk.tick': DISK.replace('90', '95').replace('|alert', '|default().field(\'a\', 1)|alert')},
            {'tasks/disk.tick': None, 'tasks/space.tick': DISK},
            {'people/ann.json': {'contacts': [self.hook('new-phone')]}},
            {'people/ben.json': None, 'schedules/db.json': {'rotations': [{'people': ['ann']}]}},
            {'schedules/db.json': {'rotations': [{'people': ['ben', 'ann'], 'change': 'thu 12:00', 'from': '2020-01-06'}]}},
            {'silences/backup.json': {'tags': {'team': 'db'}, 'windows': '02:00-04:00'}},
            {'inhibitions/same.json': {'source': ['severity="critical"'], 'target': ['severity="warning"'], 'equal': ['host']}},
        ]
        for changes in cases:
            with self.subTest(changes=changes):
                done = self.apply(changes, '-plan')
                self.assertEqual(done.returncode, 0, done.stderr)
                self.assertNotIn(' would ', done.stderr)

    def test_a_rule_that_has_never_fired_is_moved_away_from_the_pager(self):
        critical = DISK.replace("'disk'", "'raid'").replace('disk:', 'raid:')
        warning = critical.replace('.crit(lambda: "used" > 90)', '')
        self.site.update({'tasks/raid.tick': critical, 'tasks/mild.tick': warning,
                          'handlers/news.json': {'topic': 'news', 'id': 'chat', **self.hook('news')},
                          'handlers/night.json': {**self.site['handlers/page.json'], 'topic': 'night'},
                          'handlers/relay.json': {'topic': 'relay', 'id': 'on', 'kind': 'publish', 'match': CRITICAL_DB, 'options': {'topics': ['ops']}}})
        self.assertEqual(self.apply({}).returncode, 0)
        for topic, lost in ('news', {'any alert of the task raid'}), ('opps', {'any alert of the task raid'}), ('night', set()), ('relay', set()):
            with self.subTest(topic=topic):
                moved = {name: self.site[name].replace("'ops'", f"'{topic}'") for name in ('tasks/raid.tick', 'tasks/mild.tick')}
                self.assertEqual(self.plan(moved)[0], lost)
        self.assertEqual(self.plan({'tasks/raid.tick': critical.replace('90', '95')})[0], set())

    def test_a_rule_that_has_never_fired_is_moved_by_its_template_or_its_vars(self):
        template = TEMPLATE.replace("'load'", "'raid'")
        task = {**self.site['tasks/load.json'], 'template-id': 'raid'}
        self.site.update({'templates/raid.tick': template, 'tasks/raid.json': task, 'templates/quiet.tick': template.replace("'ops'", "'none'"),
                          'tasks/loud.json': {**task, 'template-id': 'quiet', 'vars': {'topic': {'type': 'string', 'value': 'ops'}}}})
        self.assertEqual(self.apply({}).returncode, 0)
        for changes, lost in (({'templates/raid.tick': template.replace("'ops'", "'opps'")}, {'any alert of the task raid'}),
                              ({'tasks/loud.json': {'vars': {}}}, {'any alert of the task loud'}),
                              ({'templates/raid.tick': template.replace('9', '8')}, set()),
                              ({'templates/quiet.tick': template.replace("'ops'", "'opps'")}, set())):
            with self.subTest(changes=changes):
                self.assertEqual(self.plan(changes)[0], lost)

    def test_the_alerts_that_a_cell_forwards_count_at_its_top(self):
        cell, = self.enterContext(Cluster(BUILD, ('cell',))).members
        cell.write_config(f'[alertmanager]\n  enabled = true\n  url = "{self.server.url}"\n')
        cell.start().post('/alerts/topics/ops/handlers', {'id': 'top', 'kind': 'alertmanager', 'options': {'forward': True}})
        for task in 'disk', 'only_in_cell':  # The top has a task of the first name too.
            cell.post('/tasks', {'id': task, 'script': DISK.replace('disk:', f'cell-{task}:'), 'status': 'enabled'})
        cell.write('disk,team=db,host=open used=99\ndisk,team=db,host=ended used=99')
        forwarded = {f'cell-{task}:{host}' for task in ('disk', 'only_in_cell') for host in ('open', 'ended')}
        wait_for('the pages', lambda: forwarded <= {alert for path, alert in set(self.received) if path != '/chat'})
        cell.write('disk,team=db,host=ended used=1')
        wait_for('the recovery', lambda: self.server.get('/alerts/topics/ops/events/cell-only_in_cell:ended')['state']['level'] == 'OK')
        wait_settled([self.server])
        for changes, lost in (({'handlers/page.json': None}, forwarded | {'disk:pg7', 'load'}), ({'tasks/disk.tick': None}, {'disk:pg7', 'disk:web1'}),
                              ({'handlers/page.json': {'id': 'renamed'}}, set())):
            with self.subTest(changes=changes):
                self.assertEqual(self.plan(changes)[0], lost)

    def test_a_maintenance_does_not_hide_a_lost_page(self):
        self.server.post('/alerts/silences', {'tags': {'team': 'db'}, 'duration': '72h'})
        inhibition = {'source': ['team="web"'], 'target': ['team="db"']}
        self.assertEqual(self.server.request('PUT', '/kapacitor/v1/alerts/inhibitions/web', inhibition)[0], 200)
        self.assertEqual(self.plan({'handlers/page.json': None})[0], {'disk:pg7', 'load'})

    def test_ending_or_shortening_a_lasting_silence_gains_pages(self):
        silence = self.server.post('/alerts/silences', {'tags': {'host': 'pg7'}, 'duration': '2400h'})['id']
        for change in None, {'tags': {'host': 'pg7'}, 'duration': '1h'}:
            with self.subTest(change=change):
                plan = self.server.post('/definitions/plan', {'silences': {silence: change}})
                self.assertEqual({alert['id'] for group in plan['gained'] for alert in group['alerts']}, {'disk:pg7'})

    def test_a_lost_page_is_refused_unless_the_flag_allows_it(self):
        wider = {'handlers/page.json': {'match': 'level() == CRITICAL'}}
        self.assertEqual(self.plan(wider, 'gained'), ({'disk:web1'}, '1 alert would newly page: ops/page is notified'))
        self.assertIn('cannot know whether the edited task disk still fires', self.apply({'tasks/disk.tick': DISK.replace('90', '900')}, '-plan').stderr)
        typo = {'handlers/page.json': {'match': '"team" == \'DB\''}, 'config/smtp.json': {'from': 'new@example.org'}, 'people/eva.json': self.site['people/ann.json']}
        for flags, code in (('-plan',), 3), ((), 3), (('-plan', '-allow-lost-pages'), 0), (('-allow-lost-pages',), 0):
            self.assertEqual(self.server.get('/alerts/topics/ops/handlers/page')['match'], CRITICAL_DB)
            self.assertNotIn('new@example.org', json.dumps(self.server.get('/config/smtp')))
            self.assertEqual(self.server.request('GET', '/kapacitor/v1/oncall/people/eva')[0], 404)
            done = self.apply(typo, *flags)
            self.assertEqual(done.returncode, code)
            self.assertIn('warning: 2 alerts would no longer page', done.stderr)
            self.assertIn('disk:pg7 (CRITICAL)', done.stderr)
            self.assertNotIn('disk:pg7', done.stdout)
            self.assertIn(' 0 failed', done.stdout)
        self.assertIn('DB', self.server.get('/alerts/topics/ops/handlers/page')['match'])

    def test_an_open_alert_stays_in_its_topic_when_its_name_gets_another_meaning(self):
        self.assertEqual(self.apply({'handlers/db.json': {'topic': 'db', 'id': 'page', 'kind': 'oncall', 'options': {'schedule': 'db'}}}).returncode, 0)
        self.assertEqual(self.plan({})[0], set())
        raised = self.server.post('/alerts/raise', {'topic': 'db', 'message': 'The shop is down'})
        self.assertEqual(self.plan({}), ({raised['id']}, '1 alert would no longer page: db/page is removed'))
        self.assertEqual(self.apply({}).returncode, 3)

    def test_removing_a_rule_or_a_chat_is_only_a_warning(self):
        for changes, code in (({'tasks/disk.tick': None}, 0), ({'tasks/load.json': {'status': 'disabled'}}, 0), ({'handlers/chat.json': None}, 0),
                              ({'tasks/disk.tick': None, 'handlers/page.json': None}, 3),
                              ({'tasks/disk.tick': DISK.replace("'ops'", "'opps'")}, 3), ({'schedules/db.json': None}, 3)):
            with self.subTest(changes=changes):
                done = self.apply(changes, '-plan')
                self.assertEqual((done.returncode, 'would no longer' in done.stderr), (code, True), done.stderr)

    def test_inline_handlers_and_heartbeats_count(self):
        self.site['tasks/inline.tick'] = DISK.replace("id('disk:", "id('inline:").replace(".topic('ops')", f".post('{self.hook('chat')['options']['url']}')")
        self.site['heartbeats/backup.json'] = {'interval': '1s', 'topic': 'db'}
        self.assertEqual(self.apply({}).returncode, 0)
        self.server.write('disk,team=web,host=web1 used=99')
        wait_for('both alerts', lambda: {'inline:web1', 'heartbeat:backup'} <= {alert for _, alert in set(self.received)})
        self.assertEqual(self.plan({'tasks/inline.tick': self.site['tasks/inline.tick'].split('.post')[0]})[0], {'inline:web1'})
        self.assertEqual(self.plan({'heartbeats/backup.json': {'topic': 'bd'}})[0], {'heartbeat:backup'})
        self.assertEqual(self.plan({'heartbeats/backup.json': {'interval': '1h'}})[0], set())

    def test_a_calendar_counts_once_it_has_been_read(self):
        calendar = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), 'db.ics')
        calendar.write_text('BEGIN:VCALENDAR\nVERSION:2.0\nBEGIN:VEVENT\nUID:1\nDTSTART:20200101T000000Z\nDTEND:20990101T000000Z\nSUMMARY:ben\n'
                            'END:VEVENT\nEND:VCALENDAR\n')
        self.site['schedules/db.json'] = {'calendar': str(calendar), 'steps': [{'notify': 'on-call'}]}
        done = self.apply({}, '-plan')
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn('cannot know who is on call in the schedule db', done.stderr)
        self.assertEqual(self.apply({}).returncode, 0)
        wait_for('the calendar', lambda: self.server.get('/alerts/route/schedule:db')['reaches-somebody'])
        by_day = {'contacts': [{**self.hook('phone'), 'hours': '08:00-20:00'}]}
        self.assertEqual(self.plan({'people/ann.json': by_day})[0], set())
        self.assertEqual(self.plan({'people/ben.json': by_day})[0], {'disk:pg7', 'load', 'opsgenie:orders'})

    def test_a_reader_may_plan(self):
        self.server.post('/users', {'name': 'eva', 'password': 'password', 'permissions': ['read_api']})
        self.server.post('/users', {'name': 'root', 'password': 'password', 'type': 'admin'})
        self.server.stop()
        self.server.start()
        arguments = 'POST', '/kapacitor/v1/definitions/plan', {'handlers': {'ops/page': None}}
        self.assertEqual(self.server.request(*arguments)[0], 401)
        login = {'Authorization': f'Basic {base64.b64encode(b"eva:password").decode()}'}
        wait_for('the plan names the ended alert', lambda: 'disk:pg7' in self.server.request(*arguments, login)[1])

    def run_command(self, *args):
        """Runs the client, in which an argument (NAME, CONTENT) stands for such a file. Returns what it prints, and restores the site."""
        with tempfile.TemporaryDirectory() as folder:
            for name, content in (arg for arg in args if isinstance(arg, tuple)):
                pathlib.Path(folder, name).write_text(content if isinstance(content, str) else json.dumps(content))
            output = self.server.client('kapacitor', *(pathlib.Path(folder, arg[0]) if isinstance(arg, tuple) else arg for arg in args))[1]
        self.assertEqual(self.apply({}, '-overwrite').returncode, 0)
        return output

    def test_other_commands_warn_of_lost_pages(self):
        self.site.update({'heartbeats/backup.json': {'interval': '1s', 'topic': 'db'}, 'silences/.gitkeep': ''})
        self.assertEqual(self.apply({}).returncode, 0)
        wait_for('the overdue heartbeat', lambda: 'heartbeat:backup' in {alert for _, alert in set(self.received)})
        page = self.site['handlers/page.json']
        for args, cause in ((('handler', 'define', ('h.json', {**page, 'match': '"team" == \'DB\''})), 'its match is'),
                            (('handler', 'delete', 'ops/page'), 'ops/page is removed'),
                            (('task', 'define', 'disk', '-tick', ('t.tick', DISK.replace("'ops'", "'opps'"))), 'no longer on the route'),
                            (('template', 'define', 'load', '-tick', ('t.tick', TEMPLATE.replace("'ops'", "'opps'"))), 'no longer on the route'),
                            (('task', 'disable', 'd*'), 'the task disk is disabled'),
                            (('task', 'delete', 'disk'), 'the task disk is removed'),
                            (('oncall', 'delete', 'person', '-force', 'ann'), 'at some times'),
                            (('oncall', 'delete', 'schedule', 'db'), 'schedule db does not exist'),
                            (('heartbeat', 'delete', 'backup'), 'the heartbeat backup is removed'),
                            (('silence', 'add', 'team=db', '30d'), 'a silence matches')):
            with self.subTest(args=args):
                self.assertRegex(self.run_command(*args), f'warning: .* would no longer page.*{cause}')

    def test_other_commands_are_silent_about_harmless_changes(self):
        page = self.site['handlers/page.json']
        split = [{**page, 'hours': '08:00-20:00'}, {**page, 'id': 'night', 'hours': '20:00-08:00'}]
        for args in (('handler', 'define', ('h.yaml', '\n---\n'.join(map(json.dumps, split)))),
                     ('task', 'define', 'disk', '-tick', ('t.tick', DISK.replace('90', '95'))),
                     ('task', 'define', 'load', '-note', 'unchanged'),
                     ('task', 'reload', 'disk'),
                     ('silence', 'add', 'team=db', '2h')):
            with self.subTest(args=args):
                self.assertNotIn(' would ', self.run_command(*args))

    def test_apply_finds_the_handlers_of_a_deleted_topic(self):
        self.server.client('kapacitor', 'topic', 'delete', 'ops')
        self.assertNotIn('ops', [topic['id'] for topic in self.server.get('/alerts/topics')['topics']])
        done = self.apply({}, '-json')
        self.assertEqual((done.returncode, json.loads(done.stdout)['changes']), (0, []))

    def test_invalid_changes_have_no_effect(self):
        self.assertEqual(self.server.request('POST', '/kapacitor/v1/definitions/plan', {'handlers': {'ops/page': 1}})[0], 400)
        kinds = {'handlers': 'ops/page', 'tasks': 'disk', 'templates': 'load', 'people': 'ann', 'schedules': 'db', 'silences': 's', 'inhibitions': 'i',
                 'heartbeats': 'h'}
        plan = self.server.post('/definitions/plan', {kind: {key: {'script': '|', 'kind': 7}} for kind, key in kinds.items()})
        self.assertEqual((plan['lost'], plan['gained'], plan['examined']), ([], [], 4))


if __name__ == '__main__':
    unittest.main()
