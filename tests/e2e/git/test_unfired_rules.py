"""The plan follows each Prometheus rule through a change, also if it has not fired here, and tries new inhibitions."""
import json
import time
import unittest

from cluster import wait_equal, wait_for
from git_site import SCHEDULE, GitSite
from prometheus_site import Exporter, Prometheus


def make_rule(name, expr, severity, **labels):
    return {'alert': name, 'expr': expr, 'labels': {'severity': severity, **labels}}


def make_page(match):
    return json.dumps({'topic': 'alertmanager', 'id': 'page', 'kind': 'oncall', 'match': match, 'options': {'schedule': 'db'}})


def make_inhibition(source, target, *equal):
    return json.dumps({'source': [source], 'target': [target], 'equal': equal})


BURNS = [make_rule('Burn', f'burn > {n}', severity, long=f'{n}h') for n, severity in enumerate(('critical', 'critical', 'warning', 'warning'))]
OTHERS = [make_rule('Down', 'down > 0', 'critical'), make_rule('Drained', 'drained > 0', 'warning'), make_rule('Watchdog', 'alive > 0', 'none')]
DEADMAN = '{topic: alertmanager, id: deadman, kind: post, match: alertname=Watchdog, options: {url: URL/deadman}}'


class UnfiredRules(GitSite):
    """Critical alerts page ann, and all alerts reach a chat. The store has no series, so no rule fires."""

    def setUp(self):
        super().setUp()
        self.start(f'[[prometheus]]\nurls = ["{self.start_empty_store()}"]\n')
        self.write({'people/ann.yaml': 'contacts: [{kind: post, options: {url: URL/ann}}]', 'schedules/db.yaml': SCHEDULE,
                    'handlers/page.yaml': make_page('severity=critical'), 'handlers/deadman.yaml': DEADMAN,
                    'handlers/problems.yaml': '{topic: kapacitor, id: problems, kind: post, options: {url: URL/problems}}',
                    'handlers/chat.yaml': '{topic: alertmanager, id: chat, kind: post, options: {url: URL/chat}}'})
        self.write_rules(BURNS + OTHERS)
        self.apply()

    def start_empty_store(self):
        exporter = Exporter()
        self.addCleanup(exporter.close)
        store = Prometheus(self.make_folder() / 'prometheus', exporter).start()
        self.addCleanup(store.kill)
        store.wait_for_series('up', 1)
        return store.url

    def write_rules(self, rules, file='site'):
        for path in self.site.glob('rules/*'):
            path.unlink()
        self.write({f'rules/{file}.yml': json.dumps({'groups': [{'name': 'all', 'rules': rules}]})})

    def count_open(self, name):
        return sum(alert['labels']['alertname'] == name for alert in json.loads(self.server.request('GET', '/api/v2/alerts')[1]))

    def post_and_wait(self, name, **labels):
        self.post_alert(name, **labels)
        wait_equal('the alert', lambda: self.count_open(name), 1)

    def post_and_end(self, name, **labels):
        self.post_and_wait(name, **labels)
        ended = {'labels': {'alertname': name, **labels}, 'endsAt': time.strftime('%FT%TZ', time.gmtime(time.time() - 60))}
        self.assertEqual(self.server.request('POST', '/api/v2/alerts', [ended])[0], 200)
        wait_equal('its end', lambda: self.count_open(name), 0)
        no_handlers = {'handlers': {'alertmanager/page': None, 'alertmanager/chat': None}}
        wait_for('the history', lambda: name + '{' in json.dumps(self.server.post('/definitions/plan', no_handlers)))

    def plan(self, refused):
        """Returns the IDs of the alerts that the plan names."""
        pages = json.loads(self.apply('-plan', '-prune', '-json', user='reader', code=3 if refused else 0).stdout).get('pages', {})
        return sorted({alert['id'].removeprefix('any alert of the task ') for effect in ('lost', 'gained')
                       for group in pages.get(effect, []) for alert in group['alerts']})

    def test_rules_of_one_name_are_paired_although_their_ids_change(self):
        for file in 'site', 'renamed':
            for rules in BURNS, BURNS[::-1], BURNS[1:], [rule | {'labels': rule['labels'] | {'team': 'api'}} for rule in BURNS]:
                with self.subTest(file=file, rules=rules):
                    self.write_rules(rules + OTHERS, file)
                    self.assertEqual(self.plan(refused=False), [])
            for expr in 'burn > 0', 'burn > 9':
                with self.subTest(file=file, expr=expr):
                    self.write_rules([make_rule('Burn', expr, 'warning', long='0h'), *BURNS[1:], *OTHERS], file)
                    self.assertRegex(' '.join(self.plan(refused=True)), r'^site\.Burn\.critical\S*$')

    def test_a_change_of_routes_is_tried_with_every_rule(self):
        self.write({'handlers/page.yaml': make_page('severity=critical alertname!=Down')})
        self.assertEqual(self.plan(refused=True), ['site.Down'])
        self.write({'handlers/page.yaml': make_page('severity=critical alertname!=Drained')})
        self.assertEqual(self.plan(refused=False), [])
        self.write({'handlers/deadman.yaml': DEADMAN.replace('Watchdog', 'Wachdog')})
        self.assertEqual(self.plan(refused=False), ['site.Watchdog'])

    def test_a_posted_alert_gets_the_new_labels_of_its_rule(self):
        self.post_and_end('Down', severity='critical', team='db')
        self.write_rules([*BURNS, make_rule('Down', 'down > 0', 'page'), *OTHERS[1:]])
        either = '"severity" == \'critical\' OR "severity" == \'page\''
        self.write({'handlers/page.yaml': make_page(either + ' AND "team" != \'db\'')})
        self.assertEqual(self.plan(refused=True), ['Down{severity="critical",team="db"}'])
        self.write({'handlers/page.yaml': make_page('"severity" == \'page\' OR "alertname" == \'Burn\' AND "severity" == \'critical\'')})
        self.assertEqual(self.plan(refused=False), [])
        self.post_and_wait('Down', severity='critical', team='web')  # While it is open, it keeps its labels.
        self.assertEqual(self.plan(refused=True), ['Down{severity="critical",team="web"}'])

    def test_an_inhibition_is_refused_if_its_source_pages_nobody(self):
        self.post_and_end('Flapping', severity='warning')
        self.post_and_end('Outage', severity='critical')
        for source, target, refused in (('Flapping', 'alertname=Down', True), ('Drained', 'alertname=Down', True), ('Outage', 'alertname=Down', False),
                                        ('Burn', 'alertname=Other', False), ('Down', 'severity=critical', False), ('Drained', 'severity=info', False)):
            with self.subTest(source=source, target=target):
                self.write({'inhibitions/new.yaml': make_inhibition(f'alertname={source}', target)})
                self.assertEqual(self.plan(refused), ['site.Down'] if refused else [])

    def test_an_edited_inhibition_hides_no_lost_page(self):
        self.write({'inhibitions/drained.yaml': make_inhibition('alertname=Drained', 'alertname=Down')})
        self.apply('-allow-lost-pages')
        self.write({'inhibitions/drained.yaml': make_inhibition('alertname=Drained', 'alertname=Down', 'node')})
        self.assertEqual(self.plan(refused=False), [])
        self.write({'handlers/page.yaml': make_page('severity=critical alertname!=Down')})
        self.assertEqual(self.plan(refused=True), ['site.Down'])


if __name__ == '__main__':
    unittest.main()
