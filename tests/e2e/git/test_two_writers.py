"""`apply` compares a file, the file as last applied, and the server, with their secrets. A plan needs only `read_api`."""
import unittest

from cluster import wait_equal
from git_site import PASSWORD, SCHEDULE, GitSite

TASK = """dbrp "machine"."autogen"
stream|from().measurement('cpu')|alert().crit(lambda: "used" > 90).topic('ops').post(secretEnv('HOOK'))"""
TEMPLATE = "var limit = 1\nstream|from().measurement('load')|alert().crit(lambda: \"value\" > limit).topic('ops')"
FILES = {
    'tasks/cpu.tick': TASK,
    'templates/load.tick': TEMPLATE,
    'tasks/load.yaml': '{template-id: load, dbrps: [{db: machine, rp: autogen}]}',
    'handlers/chat.yaml': '{topic: alertmanager, id: chat, kind: slack, options: {workspace: db}}',
    'handlers/page.yaml': '{topic: ops, id: page, kind: oncall, options: {schedule: db}}',
    'people/ann.yaml': 'contacts: [{kind: post, options: {url: {secret-env: HOOK}}}]',
    'schedules/db.yaml': SCHEDULE,
    'heartbeats/backup.yaml': '{interval: 1h, topic: ops}',
    'inhibitions/rack.yaml': '{source: [alertname=Rack], target: [alertname=Host]}',
    'silences/nights.yaml': '{tags: {host: backup}, windows: sun 02:00-04:00}',
    'config/slack@db.yaml': '{enabled: true, url: {secret-env: SLACK}}',
    'config/smtp.yaml': '{password: inline-secret, idle-timeout: 2m}',
    'users/ben.yaml': f'{{permissions: [api], password: {PASSWORD}}}',
}


class AppliedSite(GitSite):
    def setUp(self):
        super().setUp()
        self.start()
        self.secrets = {'HOOK': self.mock.url + 'hook', 'SLACK': self.mock.url + 'old'}
        self.write(FILES)
        self.apply()

    def logs_in(self, password):
        return self.request_as(f'ben:{password}', 'GET', '/tasks')[0] == 200


class Secrets(AppliedSite):
    def test_a_rotated_secret_reaches_the_server_and_is_not_shown(self):
        self.assertEqual(self.list_changes(), set())
        self.secrets['SLACK'] = self.mock.url + 'rotated'
        self.write({'users/ben.yaml': '{permissions: [api], password: rotated-password}', 'config/smtp.yaml': '{password: rotated, idle-timeout: 2m}'})
        for flags in ['-plan'], []:
            self.assertTrue(self.logs_in(PASSWORD))
            done = self.apply(*flags)
            for lines in '~ config slack@db\n      url: (secret)\n', '~ config smtp\n      password: (secret)\n~', '~ user ben\n      password: (secret)\n':
                self.assertIn(lines, done.stdout)
            self.assertNotIn('rotated', done.stdout + done.stderr)
        self.assertEqual((self.logs_in(PASSWORD), self.logs_in('rotated-password')), (False, True))
        self.post_alert('Disk')
        wait_equal('the webhook', lambda: self.list_paths('Disk'), ['/rotated'])
        self.assertEqual(self.list_changes(), set())

    def test_equal_secrets_are_no_change_although_they_were_never_applied(self):
        self.server.post('/users', {'name': 'eva', 'password': PASSWORD})
        self.server.post('/config/telegram/', {'set': {'token': 'the-token'}})
        self.write({'users/eva.yaml': f'password: {PASSWORD}', 'config/telegram.yaml': 'token: the-token'})
        self.assertEqual(self.list_changes(), set())

    def test_only_those_who_may_change_a_secret_can_test_it(self):
        for path, body in (('/definitions/compare/password', {'name': 'root', 'password': PASSWORD}),
                           ('/definitions/compare/config', {'section': 'smtp', 'options': {'password': 'inline-secret'}})):
            self.assertEqual([self.request_as(f'{user}:{PASSWORD}', 'POST', path, body)[0] for user in ('reader', 'ben', 'root')], [403, 403, 200])
        record = {'file': 'f', 'digest': 'd', 'secrets': 's'}
        files = {'handlers': {'ops/page': record}, 'users': {'ben': record}}
        self.assertEqual(self.request_as(f'reader:{PASSWORD}', 'PATCH', '/definitions/applied', files)[0], 403)
        self.assertEqual(self.request_as(f'ben:{PASSWORD}', 'PATCH', '/definitions/applied', files)[0], 204)
        self.assertEqual(self.server.post('/definitions/compare', files), {'handlers': {'ops/page': {'same-file': True, 'same-secrets': True}},
                                                                           'users': {'ben': {'same-file': False, 'same-secrets': False}}})
        self.assertNotRegex(self.request_as(f'reader:{PASSWORD}', 'POST', '/definitions/compare', files)[1], r'same-secrets":\s*true')
        self.assertNotRegex(self.request_as(f'reader:{PASSWORD}', 'GET', '/definitions/applied')[1], '[0-9a-f]{16}')
        for invalid in {'rules': {}}, {'tasks': []}, {'tasks': {'cpu': {}}}, {'tasks': {'cpu': record | {'owner': 'x' * 513}}}:
            self.assertEqual(self.server.request('PATCH', '/kapacitor/v1/definitions/applied', invalid)[0], 400)


class Edits(AppliedSite):
    def edit_as_ben(self):
        for method, path, body in (('PATCH', '/tasks/cpu', {'status': 'disabled'}),
                                   ('POST', '/oncall/people', {'id': 'ann', 'contacts': [{'kind': 'post', 'options': {'url': self.mock.url + 'new'}}]}),
                                   ('PATCH', '/alerts/topics/ops/handlers/page', [{'op': 'add', 'path': '/repeat', 'value': '1h'}])):
            self.assertEqual(self.request_as(f'ben:{PASSWORD}', method, path, body)[0], 200)

    def test_an_unchanged_file_leaves_a_change_on_the_server_alone(self):
        self.edit_as_ben()
        self.server.post('/config/slack/db', {'set': {'url': self.mock.url + 'by-hand'}})
        self.server.request('PATCH', '/kapacitor/v1/users/ben', {'permissions': ['read_api']})
        subjects = 'task cpu', 'person ann', 'handler ops/page', 'config slack@db', 'user ben'
        self.write({'heartbeats/backup.yaml': '{interval: 2h, topic: ops}'})
        self.assertEqual(self.list_changes('-prune'), {'changed heartbeat backup'} | {f'edited {subject}' for subject in subjects})
        self.assertEqual(self.list_changes('-plan', user='reader'), {f'edited {subject}' for subject in subjects})
        self.assertRegex(self.apply('-plan').stdout, r'= person ann: was changed on the server by ben at 20\d\d-\d\d-\d\d \d\d:\d\d UTC, and stays')
        self.assertEqual(self.server.get('/tasks/cpu')['status'], 'disabled')
        self.assertEqual(self.server.get('/oncall/people/ann')['contacts'][0]['options']['url'], self.mock.url + 'new')
        self.assertEqual(self.list_changes('-overwrite'), {f'changed {subject}' for subject in subjects})
        self.assertEqual(self.server.get('/tasks/cpu')['status'], 'enabled')
        self.assertEqual(self.list_changes(), set())

    def test_a_changed_file_or_secret_wins_and_names_what_it_replaces(self):
        self.edit_as_ben()
        self.secrets['HOOK'] += '-rotated'
        self.write({'handlers/page.yaml': FILES['handlers/page.yaml'].replace('kind:', 'repeat: 2h, kind:')})
        report = self.apply().stdout
        self.assertEqual(report.count('this replaces the change by ben at'), 3, report)
        self.assertEqual(self.server.get('/tasks/cpu')['status'], 'enabled')
        self.assertEqual(self.list_changes(), set())

    def test_a_deleted_definition_returns_and_a_template_is_no_edit_of_its_tasks(self):
        self.run_client('handler', 'delete', 'ops/page')
        self.write({'templates/load.tick': TEMPLATE.replace('1', '2')})
        self.assertEqual(self.list_changes(), {'added handler ops/page', 'changed template load'})
        self.assertEqual(self.list_changes('-plan', user='reader'), set())

    def test_a_user_keeps_a_password_of_his_own_until_the_file_has_another(self):
        self.server.request('PATCH', '/kapacitor/v1/users/ben', {'password': 'chosen-by-ben'})
        self.write({'users/ben.yaml': FILES['users/ben.yaml'].replace('[api]', '[read_api]')})
        self.assertEqual(self.list_changes(), {'changed user ben'})
        self.assertTrue(self.logs_in('chosen-by-ben'))
        self.assertEqual(self.list_changes('-overwrite'), {'changed user ben'})
        self.assertTrue(self.logs_in(PASSWORD))

    def test_a_user_whose_file_is_deleted_appears_until_he_is(self):
        self.write({'users/ben.yaml': None})
        for flags, user in (['-plan'], 'reader'), (['-prune'], 'root'), ([], 'root'):
            self.assertEqual(self.list_changes(*flags, user=user), {'left user ben'})
        self.run_client('user', 'delete', 'ben')
        self.assertEqual(self.list_changes(), set())


class Owners(AppliedSite):
    def test_each_directory_prunes_only_its_own(self):
        team = self.make_folder()
        self.write({'owner.txt': 'web\n', 'tasks/web.tick': TASK, 'tasks/old.tick': TASK, 'people/eva.yaml': FILES['people/ann.yaml']}, team)
        self.assertEqual(self.list_changes('-prune', site=team), {'added task web', 'added task old', 'added person eva'})
        self.server.define('by_hand', 'stream|from()')
        self.write({'tasks/old.tick': None}, team)
        self.assertEqual(self.list_changes('-prune-all', site=team), {'removed task old'})
        self.assertEqual(self.list_changes('-prune'), {'removed task by_hand'})

        self.write({'tasks/web.tick': TASK.replace('90', '80')})
        self.assertIn('web belongs to the directory whose owner is web', self.apply(code=3).stderr)
        self.assertIn('90', self.server.get('/tasks/web')['script'])
        self.assertEqual(self.list_changes('-overwrite'), {'changed task web'})
        self.write({'tasks/web.tick': None}, team)
        self.assertEqual(self.list_changes('-prune', site=team), set())
        self.write({'owner.txt': ''}, team)
        self.assertIn('owner.txt must have one name', self.apply('-prune', site=team, code=3).stderr)


class TwoAlertmanagerFiles(GitSite):
    """The first directory has no owner, and the second has one."""

    def write_routes(self, receiver, key=None, inhibition=None, site=None, repeat='1h'):
        service = f"opsgenie_configs: [{{api_key: {key}, api_url: 'URL/'}}]" if key else "webhook_configs: [{url: 'URL/hook'}]"
        rules = f'{{source_matchers: [alertname={inhibition}], target_matchers: [alertname=Host]}}' if inhibition else ''
        self.write({'alertmanager.yml': f"""
            route: {{receiver: {receiver}, repeat_interval: {repeat}}}
            receivers: [{{name: {receiver}, {service}}}]
            inhibit_rules: [{rules}]
            """}, site)

    def setUp(self):
        super().setUp()
        self.start()
        self.team = self.make_folder()
        self.write({'owner.txt': 'db', 'heartbeats/backup.yaml': '{interval: 1h, topic: ops}'}, self.team)
        self.write_routes('first', 'first-key', 'Rack')
        self.apply()

    def get_state(self):
        return [self.server.get(path) for path in ('/definitions/applied', '/alerts/topics/alertmanager/handlers', '/alerts/inhibitions')]

    def test_a_second_team_overwrites_nothing(self):
        before = self.get_state()
        for routes in ('second', 'second-key'), ('second', None, 'Switch'), ('first',):
            self.write_routes(*routes, site=self.team)
            for flags in ['-plan'], ['-prune'], ['-allow-lost-pages']:
                with self.subTest(routes=routes, flags=flags):
                    done = self.apply(*flags, site=self.team, code=3)
                    self.assertRegex(done.stderr, 'belongs to the directory without an owner.txt: .*-overwrite')
                    self.assertNotIn('+ handler', done.stdout)
                    self.assertEqual(self.get_state(), before)
        self.assertEqual(self.list_changes(), set())

    def test_an_equal_section_is_shared_and_keeps_its_owner(self):
        self.write_routes('second', 'first-key', site=self.team)
        self.assertEqual(self.list_changes(site=self.team), {'added handler alertmanager/second', 'added handler kapacitor/problems-second', 'added heartbeat backup'})
        self.assertEqual(self.list_changes('-plan', site=self.team, user='reader'), set())
        self.write_routes('first', 'rotated', 'Rack')
        self.assertEqual(self.list_changes(), {'changed config opsgenie2'})

    def test_a_file_moves_with_the_flag(self):
        (self.site / 'alertmanager.yml').rename(self.team / 'alertmanager.yml')
        self.assertEqual(self.list_changes('-overwrite', site=self.team), {'added heartbeat backup'})
        self.write({'handlers/.gitkeep': '', 'inhibitions/.gitkeep': ''})
        self.assertEqual([self.list_changes('-prune', site=site) for site in (self.site, self.team)], [set(), set()])

    def test_a_file_with_a_failed_part_changes_no_other_part(self):
        before = self.get_state()
        self.write({'invalid': '{{ invalid'})
        for old, new in ('api_key: first-key', 'api_key_file: missing'), ('}]}]', '}], webhook_configs: [{url_file: invalid}]}]'):
            with self.subTest(new=new):
                self.write_routes('first', 'first-key', 'Switch', repeat='2h')
                self.write({'alertmanager.yml': (self.site / 'alertmanager.yml').read_text().replace(old, new, 1)})
                self.assertNotIn('~ ', self.apply(code=3).stdout)
                self.assertEqual(self.get_state()[1:], before[1:])


class ReadersPlan(AppliedSite):
    def test_it_finds_each_change_and_no_other_without_secrets(self):
        done = self.apply('-plan', '-prune', user='reader')
        self.assertEqual(done.stdout, f'0 to be added, 0 to be changed, 0 to be removed, {len(FILES)} unchanged, 0 failed\n')
        for name, old, new, change in (('handlers/chat.yaml', 'db}', "db, channel: '#a'}", 'handler alertmanager/chat'),
                                       ('handlers/page.yaml', 'kind:', 'repeat: 1h, kind:', 'handler ops/page'),
                                       ('people/ann.yaml', 'HOOK', 'OTHER', 'person ann'),
                                       ('tasks/cpu.tick', '90', '95', 'task cpu'),
                                       ('tasks/cpu.tick', 'HOOK', 'OTHER', 'task cpu'),
                                       ('templates/load.tick', '1', '2', 'template load'),
                                       ('templates/load.tick', '|alert', '\n    |alert', None),
                                       ('schedules/db.yaml', '09:00', '10:00', 'schedule db'),
                                       ('config/slack@db.yaml', 'SLACK', 'OTHER', 'config slack@db'),
                                       ('users/ben.yaml', '[api]', '[read_api]', 'user ben')):
            with self.subTest(name=name, new=new):
                self.write({name: FILES[name].replace(old, new)})
                changes = self.list_changes('-plan', '-prune', user='reader')
                self.write({name: FILES[name]})
                self.assertEqual(changes, {f'changed {change}'} if change else set())
        self.write({'config/slack@web.yaml': FILES['config/slack@db.yaml'], 'heartbeats/backup.yaml': None})
        self.assertEqual(self.list_changes('-plan', '-prune', user='reader'), {'added config slack@web', 'removed heartbeat backup'})

    def test_switching_a_paging_service_off_is_refused(self):
        self.write({'config/pagerduty2.yaml': '{enabled: true, routing-key: k, url: URL/pagerduty}',
                    'handlers/pager.yaml': '{topic: alertmanager, id: pager, kind: pagerduty2}'})
        self.apply()
        self.post_alert('Down')
        wait_equal('the page', lambda: '/pagerduty' in self.list_paths('Down'), True)
        self.write({'config/smtp.yaml': 'enabled: false'})
        self.apply('-plan', user='reader')
        self.write({'config/pagerduty2.yaml': '{enabled: false, routing-key: k, url: URL/pagerduty}'})
        for flags, user in (['-plan'], 'reader'), ([], 'root'):
            self.assertIn('would no longer page: alertmanager/pager is not notified: service is not enabled', self.apply(*flags, user=user, code=3).stderr)
        self.assertTrue(self.server.get('/config/pagerduty2/')['options']['enabled'])

    def test_markdown_has_the_lost_pages_and_keeps_names_as_text(self):
        self.post_alert('```@all', topic='ops')
        wait_equal('the page', lambda: self.list_paths('@all'), ['/hook'])
        self.write({'handlers/page.yaml': FILES['handlers/page.yaml'].replace('db', 'bd')})
        report = self.apply('-plan', '-markdown', user='reader', code=3).stdout
        self.assertRegex(report, r'^### 0 to be added, 1 to be changed.*\n\n\*\*Refused:\*\* .*\n\n#### Pages\n\n'
                                 r'````text\nwarning: 1 alert would no longer page.*\n +```@all.*\n````\n')
        self.assertIn('```diff\n~ handler ops/page\n', report)


if __name__ == '__main__':
    unittest.main()
