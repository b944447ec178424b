#!/usr/bin/env python3
"""Each screen of the console is accessible and fits, and what it explains is true.

usage: test_screens.py DEBUG_BUILD [RELEASE_BUILD] [unittest arguments]
       SHOTS=FOLDER keeps a picture of each screen there
"""
import pathlib
import sys
import tempfile
import time
import unittest

import console_site
from console_site import DB, MEMORY, PASSWORD
from cluster import soak_only, wait_equal, wait_for
from prometheus_site import NodeExporter, Prometheus
from test_console import BUILD

LONG_HOST = 'node.eu-central-1.compute.internal/var/lib/containers/overlay2/storage-of-the-orders-database-replica-'
SCREENS = (  # Each has a name, an address, a text that shows that it is loaded, and the steps that lead to its dialog.
    ('alerts', '/', 'Not acknowledged'), ('alert', '/alerts/ops/mem:db-1', 'Comes from'), ('incident', '/?filter=team%3Ddb&fold=INCIDENT', 'What happened'),
    ('page', '/', 'This notifies', 'Page…'), ('retire', '/alerts/ops/mem:db-1', 'This retires', 'Retire…'),
    ('silences', '/silences', 'End it'), ('new-silence', '/silences/new?filter=team%3Ddb', 'This mutes'), ('timeline', '/timeline', 'mem'),
    ('rules', '/rules', 'the noisiest first'), ('rule', '/rules/mem?why=db-1', 'used was 99'), ('edit-rule', '/rules/mem/edit', 'Limit'),
    ('versions', '/rules/mem/versions?version=1', 'The present rule is the same'), ('new-rule', '/new', 'Above or below a limit'),
    ('heartbeats', '/heartbeats', '1 heartbeat'), ('heartbeat', '/heartbeats?edit=backup', 'create a token with the permission post_alerts'),
    ('notifications', '/notifications', 'Dead letters'), ('handler', '/notifications?new=ops', 'Only alerts that match'),
    ('route', '/notifications?route=yes', 'Tags of the alert'), ('oncall', '/oncall', 'Click a shift'),
    ('schedule', '/oncall', 'ann stays on call', 'Change the schedule db'), ('person', '/oncall', 'Add a login', 'New person or contact…'),
    ('absence', '/oncall', 'No schedule pages eva', 'Absence of eva…'), ('removal', '/oncall', 'Successor', 'Delete ben…'),
    ('cluster', '/cluster', 'What happened'), ('account', '/account', 'Create token'), ('setup', '/setup', 'of 4 done'))


class Screens(console_site.Site):
    build, tests_per_part = BUILD, 1

    def check_screens(self, device):
        self.start()
        self.call('POST', '/alerts/silences', {'topic': 'lab', 'duration': '2h', 'comment': 'a move'})
        self.call('PUT', '/alerts/heartbeats/backup', {'interval': '26h', 'topic': 'schedule:db'})
        self.call('POST', '/alerts/topics/orders/handlers', {'id': 'team-chat', 'kind': 'slack'})
        for number in 1, 2:
            self.call('POST', '/alerts/raise', {'topic': 'orders', 'message': f'{LONG_HOST}{number}'})
        wait_for('they are given up', lambda: len(self.call('GET', '/alerts/dead-letters')['dead-letters']) == 2)
        for name, path, text, *steps in SCREENS:
            with self.subTest(name):
                self.open(path)
                self.perform(*steps)
                self.sees(text)
                self.browser.until('!document.querySelector("[aria-busy=true]")', 60)
                self.check_screen(f'{device}-{name}')

    def test_on_a_laptop_in_light_colours(self):
        self.browser.screen(1280, 800, False)
        self.check_screens('laptop')

    @soak_only
    def test_on_a_phone_in_dark_colours(self):
        self.browser.screen(390, 844, True)
        self.check_screens('phone')


class Explanations(console_site.Site):
    build, tests_per_part = BUILD, 7

    def test_an_incident_counts_each_alert_once_and_at_its_level(self):
        self.start()
        self.call('POST', '/alerts/topics/disks/handlers', {'id': 'log', 'kind': 'post', 'deliver': 'all', 'options': {'url': self.sink.url}})
        script = MEMORY.replace("'mem'", "'disk'").replace('mem:', 'disk:').replace(".stateChangesOnly().topic('ops')", """.warn(lambda: "used" > 80).topic('disks')""")
        self.call('POST', '/tasks', {'id': 'disk', 'status': 'enabled', 'script': script})
        now = time.time_ns()
        for later in 0, 1:
            self.member.write(''.join(f'disk,dc=fra,host=nas-{i},team=db used={85 if i else 99} {now + later}\n' for i in range(6)), db='telegraf')
        incident, = wait_for('its incident', lambda: [i['id'] for i in self.call('GET', '/alerts/incidents')['incidents'] if i['open'] == 6])
        wait_equal('the deliveries', lambda: self.call('GET', '/alerts/deliveries?result=sent&handler=log')['total'], 12)
        self.assertEqual([sent['alerts'] for sent in self.call('GET', f'/alerts/incidents/{incident}')['sent']], [6])
        self.open(f'/?fold={incident}', 'Critical: disk:nas-0.', 'Warning: disk:nas-1, disk:nas-2, disk:nas-3 and 2 others.')

    def test_a_handover_and_an_escalation_are_told_of_their_own_alerts(self):
        def hand_over(*hosts):
            self.call('POST', '/alerts/take', {'alerts': [{'topic': 'ops', 'id': f'mem:{host}'} for host in hosts], 'to': 'eva'})
            return self.call('GET', '/alerts/events?fold=incident&filter=team=db')['events'][0].get('handover', {}).get('to')
        self.start()
        self.assertEqual([hand_over('db-0'), hand_over(*DB)], [None, 'eva'])
        wait_for('it waits', lambda: self.call('GET', '/alerts/events/ops/mem:db-0')['escalation'][0]['paused'])
        self.open('/alerts/ops/mem:db-0', 'not acknowledged, handed to eva by ben', 'ben handed it to eva.', 'The escalation of db waits for eva, and goes on')
        self.open('/alerts/ops/mem:web-0', 'step 2 of web', 'step 3 of web')
        self.perform('Escalate now')
        self.sees('mem:web-0 is escalated', 'ann escalated it.')
        self.assertNotIn('step 2 of web', self.browser.text())
        self.assertEqual(self.call('GET', '/alerts/history?event=mem:web-1')['responses'], [])

    def test_a_disabled_rule_promises_no_page_and_a_retry_has_its_cause(self):
        self.start()
        self.call('PATCH', '/tasks/mem', {'status': 'disabled'})
        wait_for('it has no next step', lambda: not any(e['next'] for e in self.call('GET', '/alerts/events/ops/mem:db-0').get('escalation', [])))
        self.sink.status = 500
        self.call('POST', '/alerts/topics/lab/handlers', {'id': 'hook', 'kind': 'post', 'options': {'url': self.sink.url}})
        self.call('POST', '/alerts/raise', {'topic': 'lab', 'message': 'Orders fail'})
        wait_for('it has failed', lambda: any(d.get('error') for d in self.call('GET', '/alerts/deliveries?handler=hook')['deliveries']))
        self.open('/notifications', 'Pending')
        self.perform('Orders fail')
        self.sees('What went wrong')

    def test_a_second_test_page_that_is_ended_does_not_undo_the_first(self):
        self.start()
        for is_answered in True, False:
            alert = self.call('POST', '/alerts/raise', {'topic': 'schedule:db', 'message': 'Test', 'labels': {'test_page': 'true'}})
            target = {'alerts': [{'topic': alert['topic'], 'id': alert['id']}]}
            wait_for('it is sent', lambda alert=alert: self.call('GET', f'/alerts/deliveries?result=sent&event={alert["id"]}')['total'])
            if is_answered:
                self.call('POST', '/alerts/take', target)
            self.call('POST', '/alerts/end-raised', target)
        wait_equal('their history', lambda: self.call('GET', '/alerts/history?filter=test_page=true')['total'], 4)
        self.open('/setup', 'By ben')

    def test_a_draft_outlasts_a_look_at_the_versions_and_a_deleted_rule_is_gone(self):
        self.start()
        self.open('/rules/mem/edit')
        self.perform(('#value-limit', '95'), 'Versions', 'Edit')
        self.sees('1 line changed, not saved')
        self.open('/rules/mem')
        self.perform('Delete…', ('.prompt input', 'mem'), '.prompt .primary')
        self.sees('mem is deleted', '0 rules')
        self.browser.eval('history.back()')
        self.sees('no task exists')
        self.assertNotIn('runs on', self.browser.text())
        self.assertEqual(self.member.request('POST', '/kapacitor/v1/tasks', {'id': '..', 'script': MEMORY})[0], 400)

    def test_a_handler_that_cannot_get_its_address_is_not_saved(self):
        self.start()
        self.call('PATCH', '/users/ann', {'type': 'normal', 'permissions': ['api'], 'password': PASSWORD})
        self.open('/notifications?new=ops')
        self.perform(('kind', 'slack'), 'Only save')
        self.sees('Slack is not set up on this server. Ask an admin')
        self.assertEqual([handler['id'] for handler in self.call('GET', '/alerts/topics/ops/handlers')['handlers']], ['db', 'web'])

    def test_a_rule_in_promql_is_explained_and_a_selector_without_series_is_named(self):
        def define(name, expr):
            text = f'groups: [{{name: {name}, rules: [{{alert: {name}, expr: "{expr}", labels: {{severity: critical}}}}]}}]'
            rule, = self.call('POST', '/promql/convert', {'file': 'node.yml', 'text': text})['rules']
            return self.call('POST', '/tasks', {'id': name, 'status': 'enabled', 'script': rule['script']})
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        exporter = NodeExporter(folder / 'exporter').start()
        self.addCleanup(exporter.kill)
        prometheus = Prometheus(folder / 'prometheus', exporter).start()
        self.addCleanup(prometheus.kill)
        self.start(f'[[prometheus]]\nurls = ["{prometheus.url}"]\ninterval = "1s"\nquery-offset = "0s"\n')
        prometheus.wait_for_series('up offset 5s', 1)
        self.call('DELETE', '/tasks/mem')
        define('Typo', 'node_lod1 > 5')
        self.open('/setup', 'node_lod1 has had no series in the last day', 'waits for its first data')
        define('Up', 'up > 5')
        define('Gone', 'absent(backup_done)')
        self.open('/rules', 'Hint for Typo: node_lod1 has had no series')
        self.assertEqual([hint['id'] for hint in self.call('GET', '/definitions/check?series=true')['hints'] if hint['check'] == 'no-series'], ['Typo'])
        self.open('/rules/Typo', 'node_lod1 has had no series')
        self.open('/rules/Up?why=one', 'the value was 1. An alert needs a value > 5.')
        self.check_screen('promql-why')
        self.perform(('[aria-label=Alert]', 'two'))
        self.sees('The expression returned nothing for two')


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
