"""An alertmanager.yml in the directory stays the source of `check`, `test`, `apply` and the plan."""
import json
import re
import subprocess
import time
import unittest

from cluster import wait_delivered, wait_equal, wait_for
from git_site import SCHEDULE, GitSite

ROUTES = """route:
  receiver: rest
  group_by: ['...']
  group_wait: 0s
  routes:
  - {matchers: [team=db, severity=critical], receiver: 'schedule:db'}
  - {matchers: [team=db], receiver: teams}
  - {matchers: [team=web], receiver: teams, active_time_intervals: [weekdays]}
receivers:
- {name: rest, slack_configs: [{api_url_file: /etc/alertmanager/slack, channel: '#rest'}]}
- {name: teams, webhook_configs: [{url: 'URL/first'}, {url_file: second}]}
- {name: 'schedule:db'}
time_intervals:
- {name: weekdays, time_intervals: [{weekdays: ['monday:friday'], months: ['1:12'], days_of_month: ['1:31']}]}
inhibit_rules:
- {source_matchers: [alertname=Rack], target_matchers: [alertname=Host]}
"""
FILES = {'alertmanager.yml': ROUTES, 'people/ann.yaml': 'contacts: [{kind: post, options: {url: URL/ann}}]', 'schedules/db.yaml': SCHEDULE}
KEYS = {'slack': 'URL/slack', 'second': 'URL/second'}


class Applied(GitSite):
    def setUp(self):
        super().setUp()
        self.start()
        self.write(FILES | KEYS)
        self.apply()
        self.post_alert('Down', team='db', severity='critical')
        self.post_alert('Slow', team='db')
        self.post_alert('Other')
        wait_equal('the notifications', lambda: [sorted(self.list_paths(name)) for name in ('Down', 'Slow', 'Other')],
                   [['/ann'], ['/first', '/second'], ['/slack']])

    def test_a_route_comes_and_goes_without_repeating_an_alert(self):
        self.assertEqual(self.list_changes(), set())
        self.write({'alertmanager.yml': ROUTES.replace('  routes:\n', '  routes:\n  - {matchers: [team=new], receiver: teams}\n')})
        added = {f'handler alertmanager/teams.{n}' for n in (5, 6)}
        changes = self.list_changes('-plan', user='reader')
        self.assertEqual(changes, {f'added {handler}' for handler in added})
        self.assertEqual(self.list_changes(), changes)
        self.assertEqual(self.list_changes(), set())
        self.post_alert('Fresh', team='new')
        wait_equal('the new route', lambda: sorted(self.list_paths('Fresh')), ['/first', '/second'])
        wait_delivered([self.server])
        self.assertEqual([len(self.list_paths(name)) for name in ('Down', 'Slow', 'Other')], [1, 2, 1])

        self.server.post('/alerts/topics/alertmanager/handlers', {'id': 'by_hand', 'kind': 'post', 'options': {'url': self.mock.url}})
        self.write({'alertmanager.yml': ROUTES})
        self.assertEqual(self.list_changes(), {'changed handler alertmanager/rest', 'left handler alertmanager/by_hand'} |
                         {f'removed {handler}' for handler in added})

    def test_a_further_destination_is_applied_once(self):
        self.write({'alertmanager.yml': ROUTES.replace('{url_file: second}', "{url_file: second}, {url: 'URL/third'}")})
        self.assertEqual(self.list_changes(), {f'added handler alertmanager/teams.{n}' for n in (5, 6)})
        self.assertEqual(self.list_changes(), set())

    def test_export_writes_no_second_file_for_a_route(self):
        self.run_client('export', '-force', self.site)
        self.assertEqual([*self.site.glob('handlers/*'), *self.site.glob('inhibitions/*')], [])
        self.assertEqual(self.list_changes('-prune'), set())

    def test_a_deleted_route_stays_while_the_server_refuses_the_file(self):
        before = self.server.get('/alerts/topics/alertmanager/handlers')
        refused = ROUTES.replace('  - {matchers: [team=db], receiver: teams}\n', '')
        self.write({'alertmanager.yml': refused, 'second': '{{ invalid'})
        self.assertIn('alertmanager.yml', self.apply(code=3).stderr)
        self.assertEqual(self.server.get('/alerts/topics/alertmanager/handlers'), before)

    def test_the_plan_needs_no_keys_and_refuses_a_lost_page(self):
        self.write(dict.fromkeys(KEYS))
        self.assertEqual(self.list_changes('-plan', user='reader'), set())
        self.write({'alertmanager.yml': ROUTES.replace('severity=critical', 'severity=critcal')})
        self.assertIn('1 alert would no longer page', self.apply('-plan', user='reader', code=3).stderr)

    def test_an_invalid_file_or_a_missing_key_removes_nothing(self):
        before = self.server.get('/alerts/topics/alertmanager/handlers')
        for files, error in (({'alertmanager.yml': ROUTES.replace('receiver: rest', 'receiver: none')}, r'alertmanager.yml:2: '),
                             ({'alertmanager.yml': ROUTES.replace('team=web', 'team=www'), 'second': None}, 'second')):
            self.write(files)
            self.assertRegex(self.apply('-prune-all', code=3).stderr, error)
            self.assertEqual(self.server.get('/alerts/topics/alertmanager/handlers'), before)


class ManyRoutes(GitSite):
    """The routes test different labels, so the match of each has to exclude all earlier ones."""
    ROUTES = [f'{{matchers: [l{n}=x], receiver: r{n % 4}}}' for n in range(13)] + ['{matchers: [l13=x], receiver: r1, active_time_intervals: [rarely]}']
    NEW = '{matchers: [team=new], receiver: r1}'

    def write_routes(self, routes, first_url='r0'):
        receivers = [f"{{name: r{n}, webhook_configs: [{{url: 'URL/{first_url if n == 0 else f'r{n}'}', send_resolved: {n != 2}}}]}}" for n in range(4)]
        self.write({'alertmanager.yml': f"""
            route: {{receiver: r3, group_by: [alertname], group_wait: 0s, group_interval: 1s, routes: [{', '.join(routes)}]}}
            receivers: [{', '.join(receivers)}]
            time_intervals: [{{name: rarely, time_intervals: [{{times: [{{start_time: '03:00', end_time: '03:01'}}]}}]}}]
            """})

    def setUp(self):
        super().setUp()
        self.start()
        self.write_routes(self.ROUTES)
        self.apply()

    def test_a_new_first_route_is_the_only_change_and_repeats_nothing(self):
        names = [f'Open{n}x' for n in range(13)]
        for n, name in enumerate(names):
            self.post_alert(name, **{f'l{n}': 'x'})
        expected = [[f'/r{n % 4}'] for n in range(13)]
        wait_equal('the notifications', lambda: [self.list_paths(name) for name in names], expected)
        self.write_routes([self.NEW, *self.ROUTES])
        for flags, user in (['-plan'], 'reader'), (['-plan'], 'root'), ([], 'root'):
            self.assertEqual(self.list_changes(*flags, user=user), {'added handler alertmanager/r1.5'})
        self.assertEqual(self.list_changes('-plan', user='reader'), set())
        self.post_alert('Fresh', team='new', l0='x')
        wait_equal('only the new route', lambda: self.list_paths('Fresh'), ['/r1'])
        wait_delivered([self.server])
        self.assertEqual([self.list_paths(name) for name in (*names, 'Fresh')], [*expected, ['/r1']])

    def test_a_parent_keeps_its_handler_when_a_later_child_is_removed(self):
        for child in '{matchers: [team=new]}', '{matchers: [team!=old], repeat_interval: 1h}', '{matchers: [team!=old], group_by: [a]}':
            self.write_routes([*self.ROUTES, child])
            self.assertEqual(self.list_changes(), {'added handler alertmanager/r3.5'})
            self.write_routes(self.ROUTES)
            for flags, user in (['-plan'], 'reader'), ([], 'root'):
                self.assertEqual(self.list_changes(*flags, user=user), {'removed handler alertmanager/r3.5', 'changed handler alertmanager/r3.4'})

    def test_a_new_route_hides_no_other_change(self):
        *others, before_last, last = self.ROUTES
        for routes, url, changed in (([*others, last, before_last], 'r0', ['r0.4', 'r1.4']),
                                     ([*others, before_last.replace('}', ', continue: true}'), last], 'r0', ['r1.4']),
                                     (self.ROUTES, 'moved', ['r0', 'r0.2', 'r0.3', 'r0.4'])):
            self.write_routes([self.NEW, *routes], url)
            for user in 'reader', 'root':
                shown = self.list_changes('-plan', user=user) - {'changed handler alertmanager/r3.4'}  # The root excludes all, in their order.
                self.assertEqual(shown, {'added handler alertmanager/r1.5'} | {f'changed handler alertmanager/{name}' for name in changed})

    def test_why_shows_the_route_that_an_alert_took(self):
        def list_handlers(*flags):
            return [row['handler'] for row in json.loads(self.run_client('alert', 'why', '-json', *flags, alert).stdout)['receivers']]

        alert = 'alertmanager/Down{l6="x"}'
        self.post_alert('Down', l6='x')
        wait_equal('the notification', lambda: self.list_paths('Down'), ['/r2'])
        self.assertEqual(list_handlers(), ['r2.2'])
        wait_equal('the history', lambda: [row['handler'] for row in self.server.get('/alerts/why/alertmanager/Down%7Bl6=%22x%22%7D?at=2099-01-01T00:00:00Z')['receivers']],
                   ['r2.2'])
        self.server.request('POST', '/api/v2/alerts', [{'labels': {'alertname': 'Down', 'l6': 'x'}, 'endsAt': time.strftime('%FT%TZ', time.gmtime())}])
        wait_for('its end', lambda: self.run_client('alert', 'why', alert).stdout.startswith('OK'))
        self.assertEqual(list_handlers(), ['r2.2'], 'although its match excludes recoveries')

        self.server.request('DELETE', '/kapacitor/v1/alerts/topics/alertmanager/handlers/r3.4')
        alert = 'alertmanager/Stray'
        self.post_alert('Stray')
        wait_for('the alert', lambda: 'Stray' in self.run_client('alert', 'list').stdout)
        self.assertEqual(len(list_handlers()), len(self.ROUTES), 'each explains why nobody has it')


class WithoutServer(GitSite):
    def setUp(self):
        super().setUp()
        self.write(FILES)

    def test_check_reads_the_file_that_amtool_accepts(self):
        self.write({'alertmanager.yml': ROUTES.replace(', {url_file: second}', '')})  # Debian's amtool is older than that key.
        subprocess.run(['amtool', 'check-config', self.site / 'alertmanager.yml'], capture_output=True, check=True)
        self.run_client('check', '-strict', self.site, user=None)
        for old, new, error in ('schedule:db', 'schedule:bd', 'bd'), ("'1:12'", 'may', 'alertmanager.yml:14: error: .*hours have no dates'):
            self.write({'alertmanager.yml': ROUTES.replace(old, new)})
            self.assertRegex(self.run_client('check', '-strict', self.site, user=None, code=1).stderr, error)

    def test_a_comment_accepts_one_warning(self):
        rules = 'groups:\n- name: g\n  rules:\n  - alert: A\n%s    expr: ALERTS%s\n  - alert: B\n    expr: ALERTS > 1%s\n'
        above, behind = '    # kapacitor-accept: Prometheus evaluates them\n', ' # kapacitor-accept'
        self.write({'alertmanager.yml': ROUTES.replace("'1:12'", 'may').replace('}]}\ninhibit', '}]}' + behind + '\ninhibit')})
        for comments, lines in ((('', '', ''), ['5', '7']), (('', behind, ''), ['7']), ((above, '', behind), [])):
            self.write({'rules/a.yml': rules % comments})
            report = self.run_client('check', '-strict', self.site, user=None, code=1 if lines else 0).stderr
            self.assertEqual(re.findall(r'yml:(\d+): error', report), lines)

    def test_converted_files_replace_it(self):
        self.write(KEYS)
        self.run_client('convert', self.site / 'alertmanager.yml', self.site, user=None)
        self.assertIn('it is not read while', self.run_client('check', '-strict', self.site, user=None).stderr)

    def test_routes_have_tests(self):
        def run(*cases, code=0):
            self.write({'tests/routes.test.yaml': json.dumps({'routes': cases})})
            done = self.run_client('test', self.site, user=None, code=code)
            return done.stdout + done.stderr
        self.write({'handlers/ops.yaml': '{topic: ops, id: mail, kind: smtp, match: level=critical, options: {to: [a@example.org]}}',
                    'silences/nights.yaml': '{tags: {host: backup}, windows: sun 02:00-04:00}'})
        friday, sunday = '2027-01-08T12:00:00Z', '2027-01-10T03:00:00Z'
        self.assertIn('8 cases', run({'labels': {'team': 'db', 'severity': 'critical'}, 'notifies': ['schedule:db']},
                                     {'labels': {'team': 'db', 'severity': 'warning'}, 'notifies': ['teams']},
                                     {'labels': {'team': 'web'}, 'at': sunday, 'notifies': []},
                                     {'labels': {'team': 'web'}, 'at': friday, 'notifies': ['teams']},
                                     {'labels': {'host': 'backup'}, 'at': friday, 'notifies': ['rest']},
                                     {'labels': {'host': 'backup'}, 'at': sunday, 'notifies': []},
                                     {'topic': 'ops', 'labels': {}, 'notifies': ['mail']},
                                     {'topic': 'ops', 'labels': {'severity': 'warning'}, 'notifies': []}))
        self.assertRegex(run({'name': 'typo', 'labels': {'team': 'dba'}, 'notifies': ['teams']}, code=1), r'FAIL .*typo\n.*expected: teams\n.*notified: rest\n')
        for case, error in (({'labels': {'team': 'web'}, 'notifies': ['teams']}, 'depends on the time'), ({'labels': {}}, 'notifies'),
                            ({'labels': {}, 'notifies': [], 'when': friday}, 'when'), ({'labels': {}, 'notifies': [], 'at': 'friday'}, 'friday')):
            self.assertIn(error, run(case, code=1))

    def test_a_matcher_of_the_label_time_loses_only_itself(self):
        self.write({'alertmanager.yml': ROUTES.replace('team=db, severity=critical', 'team=db, severity=critical, time=~night.*')
                                              .replace('[team=db]', '[time!=day, team=db]'),
                    'tests/routes.test.yaml': 'routes: [{labels: {team: db, severity: critical}, notifies: [teams]}, {labels: {}, notifies: [rest]}]'})
        report = self.run_client('check', '-strict', self.site, user=None, code=1).stderr
        self.assertEqual(re.findall(r'yml:(\d+): error: .*"time" cannot select', report), ['6', '7'])
        self.run_client('test', self.site, user=None)

    def test_convert_keeps_a_mail_with_a_templated_sender_and_lists_of_teams(self):
        self.write({'am.yml': """
            global: {smtp_from: am@example.org, smtp_smarthost: 'localhost:25'}
            route: {receiver: all}
            receivers:
            - name: all
              email_configs: [{to: a@example.org, from: '{{ .GroupLabels.team }}@example.org'}]
              opsgenie_configs: [{api_key: k, responders: [{type: teams, name: 'db, web'}, {type: team, id: 4513b7ea-3b91-438f-b7e4-e3e54af9147c}]}]
              rocketchat_configs: [{token: t, token_id: i}]
            """})
        out = self.make_folder()
        report = self.run_client('convert', self.site / 'am.yml', out, user=None, code=3).stdout
        self.assertRegex(report, r'sender of config/smtp.yaml\n.*rocketchat needs an incoming webhook(.|\n)* 1 loss')
        self.assertIn('{{ .GroupLabels.team }}@example.org', (out / 'handlers/all.yaml').read_text())
        self.assertIn('am@example.org', (out / 'config/smtp.yaml').read_text())
        self.assertRegex((out / 'handlers/all.2.yaml').read_text(), r'teams-list:\W+db\W+web\W+4513b7ea')


if __name__ == '__main__':
    unittest.main()
