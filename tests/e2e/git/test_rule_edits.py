"""The plan of an edited rule file: its alerts are routed with their new labels, and a real Prometheus checks its expressions."""
import json
import re
import unittest

from cluster import wait_for
from git_site import SCHEDULE, GitSite
from prometheus_site import Exporter, Prometheus

LAG = {'alert': 'Lag', 'expr': 'lag_seconds > 30', 'labels': {'severity': 'critical', 'team': 'db'}}


class RuleEdits(GitSite):
    """Critical alerts of the team db page ann. Lag has done so, and Quiet has never fired."""

    def setUp(self):
        super().setUp()
        exporter = Exporter()
        self.addCleanup(exporter.close)
        exporter.series['lag_seconds{pod="pg1"}'] = 90
        store = Prometheus(self.make_folder() / 'prometheus', exporter).start()
        self.addCleanup(store.kill)
        store.wait_for_series('lag_seconds', 1)
        self.start(f'[[prometheus]]\nurls = ["{store.url}"]\ninterval = "1s"\nquery-offset = "0s"\n')
        self.write({'people/ann.yaml': 'contacts: [{kind: post, options: {url: URL/ann}}]', 'schedules/db.yaml': SCHEDULE,
                    'handlers/page.yaml': '{topic: alertmanager, id: page, kind: oncall, match: level=critical team=db pod!=test, options: {schedule: db}}'})
        self.write_rules()
        self.apply()
        wait_for('the page', lambda: self.list_paths('Lag'), 60)

    def write_rules(self, lag=(), quiet=()):
        """The arguments update the two rules, and None deletes one."""
        rules = [rule | dict(change) for rule, change in ((LAG, lag), (LAG | {'alert': 'Quiet', 'expr': 'lag_seconds > 900'}, quiet)) if change is not None]
        self.write({'rules/db.yml': json.dumps({'groups': [{'name': 'db', 'rules': rules}]})})

    def test_labels_that_stop_a_page_are_refused(self):
        for labels in {'severity': 'warning', 'team': 'db'}, {'severity': 'critical', 'team': 'dba'}, {'severity': 'critical'}, LAG['labels'] | {'pod': 'test'}:
            for changes, alert in (({'lag': {'labels': labels}}, 'Lag{pod="pg1"'), ({'lag': {'labels': labels, 'alert': 'Renamed'}}, 'Lag{pod="pg1"'),
                                   ({'quiet': {'labels': labels}}, 'any alert of the task db.Quiet')):
                with self.subTest(changes=changes):
                    self.write_rules(**changes)
                    self.assertIn(alert, self.apply('-plan', '-prune', user='reader', code=3).stderr.replace('instance="one",job="test",', ''))

    def test_other_edits_and_deleting_the_rule_are_not(self):
        more = {'labels': LAG['labels'] | {'runbook': 'lag'}}
        for changes in {'lag': more}, {'quiet': more}, {'lag': {'alert': 'Renamed'}}, {'lag': {'for': '5m'}}, {'lag': None}, {'quiet': None}:
            with self.subTest(changes=changes):
                self.write_rules(**changes)
                self.apply('-plan', '-prune', user='reader')
        # The alerts in the history have the former labels, but the rule no longer raises them so.
        self.write_rules(lag={'labels': {'severity': 'warning'}}, quiet=None)
        self.apply('-allow-lost-pages', '-prune')
        self.write({'handlers/page.yaml': None})
        self.assertNotIn('would no longer page', self.apply('-plan', '-prune').stderr)

    def test_a_warning_says_that_the_alerts_of_a_changed_rule_are_also_posted(self):
        self.write_rules(lag={'for': '1s'}, quiet={'for': '1s'})
        self.assertNotIn('also posted', self.apply('-plan').stderr)
        self.post_alert('Lag', instance='one', job='test', pod='pg1', **LAG['labels'])
        for command in ('apply', '-plan', self.site), ('task', 'disable', 'db.*'):
            self.assertEqual(re.findall(r'task (\S+) are also posted', self.run_client(*command).stderr), ['db.Lag'])

    def test_the_store_checks_changed_expressions(self):
        self.assertIn('check does not parse PromQL', self.run_client('check', self.site, user=None).stderr)
        for user in 'root', 'reader':
            self.write_rules(lag={'expr': 'lag_seconds >> 30'})
            self.assertIn('the store refuses it', self.apply('-plan', user=user, code=3).stderr)
        harmless = ('sum by (pod) (rate(lag_seconds{pod=~"pg.|}"}[5m] offset 1h)) > bool 1e3 and on (pod) max(up) without (job) # other\n'
                    'or label_replace(lag_seconds, "a", "b", "c", "d") * ignoring (a) group_left up unless {job="test"} > Inf')
        for expr, user, missing in (('lag_secnds > 30', 'root', ['lag_secnds']), ('lag_secnds{pod="pg1"} > 30', 'reader', ['lag_secnds']),
                                    ('lag_seconds{pod="gp1"} > 30 or {job="tset"}', 'root', ['lag_seconds{pod="gp1"}', '{job="tset"}']),
                                    ('lag_seconds{pod="gp1"} > 30', 'reader', []), (harmless, 'root', []), (harmless, 'reader', [])):
            with self.subTest(expr=expr, user=user):
                self.write_rules(lag={'expr': expr})
                warnings = json.loads(self.apply('-plan', '-json', user=user).stdout)['warnings']
                self.assertEqual([w['message'] for w in warnings if w['kind'] == 'task'], [f'expr: {name} has had no series in the last day' for name in missing])


if __name__ == '__main__':
    unittest.main()
