#!/usr/bin/env python3
"""What people read where the user has written no text, the measured value of an alert, and acknowledgements at PagerDuty.

usage: test_messages.py DEBUG_BUILD [RELEASE_BUILD]
"""
import json
import pathlib
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, wait_delivered, wait_for, wait_one_view  # noqa: E402
from endpoint import Endpoint  # noqa: E402
from mailbox_server import Mailbox  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
MAIL = {'kind': 'smtp', 'options': {'to': ['ann@example.org']}}


class WithService(unittest.TestCase):
    def setUp(self):
        self.bodies = []
        self.service = Endpoint(lambda request: self.bodies.append(json.loads(request.body)) or (200, b'{"ok":true}'))
        self.addCleanup(self.service.close)

    def define(self, members, name, nodes):
        script = f"stream|from().measurement('m').groupBy('host'){nodes}"
        script = script.replace('|alert()', f"|alert().id('{name}').stateChangesOnly().topic('ops')")
        members[0].post('/tasks', {'id': name, 'status': 'enabled', 'dbrps': [{'db': 'machine', 'rp': 'autogen'}], 'script': script})
        wait_for('the task runs', lambda: all(name in m.running() for m in members))


class Texts(WithService):
    def setUp(self):
        super().setUp()
        self.mailbox = self.enterContext(Mailbox())
        config = f'{self.mailbox.config}[telegram]\nenabled = true\nurl = "{self.service.url}"\ntoken = "t"\nchat-id = "1"\n'
        config += '[alert]\nsingle-messages = 0\n'  # The tests read the message of each alert.
        self.member, = self.enterContext(Cluster(BUILD, ('server',), config)).start().members
        self.member.post('/alerts/topics/ops/handlers', {'id': 'chat', 'kind': 'telegram'})
        self.start_s = int(time.time()) - 3600

    def write(self, minute, fields):
        self.member.write(f'm,host=a {fields} {self.start_s + 60 * minute}', precision='s')

    def read_chat(self, beginning):
        return wait_for(beginning, lambda: [b['text'] for b in self.bodies if b.get('text', '').startswith(beginning)])[0]

    def test_message_and_plot_have_the_value_that_sets_the_level(self):
        timer = '|stateDuration(lambda: "v" > 90).unit(1m)'
        cases = [  # nodes; the value and the rule in the message; the plot's field, latest value and limits
            (timer + '|alert().crit(lambda: "state_duration" >= 5)', 'v is 97', 'v is more than 90 for 5m', 'v', 97, [90]),
            ('|stateCount(lambda: "v" > 80).as(\'n\')' + timer + '|alert().warn(lambda: 1 < "n").crit(lambda: "state_duration" > 9)',
             'v is 97', 'v is more than 80 for 2 points', 'v', 97, [80, 90]),
            ('|stateCount(lambda: "up" == 0)|alert().crit(lambda: "state_count" == 2)', 'up is 0', '"up" == 0', 'up', 0, []),
            ('|alert().warn(lambda: "free" < 5000000).warnReset(lambda: "free" >= 6000000).crit(lambda: "v" > 99)',
             'free is 1234567', 'free is less than 5000000, until free is at least 6000000', 'free', 1234567, [5000000]),
            ('''|alert().crit(lambda: ("host" == 'b' AND "v" > 50) OR "up" > 0 OR (hour("time") >= 0 AND "v" > 95))''',
             'v is 97', 'v is more than 95', 'v', 97, [95]),
            ('|alert().crit(lambda: "v" > 90 AND ("up" == 0 OR "a" == 2))', 'v is 97', 'v is more than 90 and ("up" == 0 OR "a" == 2)', 'v', 97, [90]),
            ('|alert().crit(lambda: 100.0 - "v" <= 5)', '100.0 - "v" is 3', '100.0 - "v" is at most 5', '100.0 - "v"', 3, [5]),
            ('''|stateDuration(lambda: "s" == 'down')|alert().crit(lambda: "state_duration" >= 60)''',
             's is down', '''"s" == 'down' for 1m''', 'state_duration', 300, [60])]
        for i, (nodes, *_) in enumerate(cases):
            self.define([self.member], f't{i}', nodes)
        for minute in 0, 5:
            self.write(minute, 'a=1,v=97,up=0i,free=1234567i,s="down"')
        for i, (nodes, value, rule, *plot) in enumerate(cases):
            with self.subTest(nodes):
                title = f'{"WARNING" if ".warn" in nodes else "CRITICAL"}: t{i}'
                self.assertEqual(self.read_chat(title).split('\n')[:2], [f'{title}, {value}', f'Rule: t{i} alerts if {rule}'])
                why = self.member.get(f'/explain/t{i}?event=t{i}')['why']
                self.assertEqual([why['series']['field'], why['series']['values'][-1], [x['value'] for x in why['limits']]], plot)
                self.assertNotIn('came', why['series'])
        self.assertEqual(self.member.get('/explain/t0?event=t0')['why']['sentence'], 'v was 97: CRITICAL needs more than 90 for 5m')

    def test_results_of_functions_say_what_was_measured(self):
        self.member.post('/alerts/topics/ops/handlers', {'id': 'mail', **MAIL})
        self.define([self.member], 'plain', """|mean('v')|stateCount(lambda: "mean" > 90)|alert().crit(lambda: "state_count" > 0)""")
        self.define([self.member], 'named', """|max('v').as('peak')|alert().crit(lambda: "peak" > 90)""")
        self.define([self.member], 'dead', "|deadman(0.0, 1s).message('silent').stateChangesOnly().topic('ops')")
        for minute in 0, 5:
            self.write(minute, 'v=97')
        self.assertIn(', mean of v is 97\nRule: plain alerts if mean of v is more than 90\n', self.read_chat('CRITICAL: plain'))
        self.assertIn(', peak is 97\n', self.read_chat('CRITICAL: named'))
        self.assertIn('Rule: dead alerts if the number of points in 1s is at most 0\n', self.mailbox.read('silent')[0])

    def test_only_texts_that_nobody_wrote_are_replaced(self):
        m, rule = self.member, '|alert().crit(lambda: "v" > 90)'
        m.post('/oncall/people', {'id': 'ann', 'contacts': [MAIL]})
        m.post('/oncall/schedules', {'id': 'ops', 'rotations': [{'people': ['ann']}]})
        m.post('/alerts/topics/ops/handlers', {'id': 'page', 'kind': 'oncall', 'options': {'schedule': 'ops'}})
        m.post('/alerts/topics/ops/handlers', {'id': 'titled', 'title': 'It is {{ .Status }}', 'match': "taskName() == 'bare'", **MAIL})
        self.define([m], 'bare', f"|default().tag('runbook', 'http://127.0.0.1/a b'){rule}.post('{self.service.url}')")
        self.define([m], 'message', rule + ".message('{{ .ID }} is {{ .Level }}')")
        self.define([m], 'details', rule + ".details('{{ json . }}')")
        self.write(0, 'v=97.5')
        text, html = self.mailbox.read('CRITICAL: bare, v is 97.5')
        self.assertEqual(text, 'CRITICAL: bare, v is 97.5\n\nRule: bare alerts if v is more than 90\n'
                         f'Since: {time.strftime("%a %-d %b %H:%M %Z", time.localtime(self.start_s))}\n\n'
                         'Tags:\n  host: a\n\nRunbook: http://127.0.0.1/a%20b')
        self.assertIn('<a href="http://127.0.0.1/a%20b"', html)
        for subject in 'message is CRITICAL', 'It is firing':
            self.assertIn('Value: v is 97.5\n', self.mailbox.read(subject)[0])
        self.assertEqual(self.read_chat('message'), 'message is CRITICAL')
        self.assertEqual(json.loads(self.mailbox.read('CRITICAL: details, v is 97.5')[0])['Fields'], {'v': 97.5})
        posted, = wait_for('the program', lambda: [b for b in self.bodies if 'details' in b])
        self.assertEqual((posted['message'], 'ServerInfo' in posted['details']), ('bare is CRITICAL', True))
        m.client('kapacitor', 'alerts', 'end', 'ops/details')
        self.assertNotIn('97.5', self.read_chat('Closed: details: ended by'))
        self.write(25, 'v=12')
        self.assertRegex(self.mailbox.read('Resolved: bare, v is 12')[0], 'Ended: .*\nLasted: 25 min')

    def test_a_posted_alert_has_its_state_labels_and_annotations(self):
        self.member.post('/alerts/topics/ops/handlers', {'id': 'mail', **MAIL})
        alert = {'labels': {'alertname': 'DiskFull', 'instance': 'web1', 'topic': 'ops', 'owner': '<b>'},
                 'annotations': {'summary': 'Disk is full', 'description': 'owner: <none>', 'runbook': 'javascript:x'}}
        for state, more in ('CRITICAL', {}), ('Resolved', {'endsAt': '2020-01-01T00:00:00Z'}):
            self.assertEqual(self.member.request('POST', '/api/v2/alerts', json.dumps([alert | more]))[0], 200)
            text, html = self.mailbox.read(f'{state}: Disk is full (web1)')
            self.assertRegex(text, '(?s)owner: <none>.*runbook: javascript:x.*alertname: DiskFull.*owner: <b>')
            self.assertNotRegex(html, '<none>|<b>|href')
            self.assertIn('instance=web1', self.read_chat(f'{state}: Disk is full'))


class PagerDuty(WithService):
    def test_an_acknowledgement_arrives_once_from_a_cluster(self):
        config = ''.join(f'[{kind}]\nenabled = true\nurl = "{self.service.url}"\n{key}-key = "k"\n'
                         for kind, key in (('pagerduty', 'service'), ('pagerduty2', 'routing')))
        a, b = members = self.enterContext(Cluster(BUILD, ('serverA', 'serverB'), config)).start().join().members
        wait_one_view(members)
        self.define(members, 'disk', '|alert().crit(lambda: "v" > 90).pagerDuty().pagerDuty2()')

        def expect(*actions):
            wait_for(actions[-1], lambda: len(self.bodies) >= 2 * len(actions), 30)
            for action, key in ('event_type', 'incident_key'), ('event_action', 'dedup_key'):
                self.assertEqual([(x[action], x[key]) for x in self.bodies if action in x], [(x, 'disk') for x in actions])
        a.write('m,host=a v=97')
        expect('trigger')
        wait_for('the alert is listed', lambda: 'ops' in str(b.get('/alerts/events')['events']))
        b.client('kapacitor', 'alerts', 'ack', '-by', 'ann', 'ops/disk')
        expect('trigger', 'acknowledge')
        wait_delivered(members)
        a.stop()
        b.write('m,host=a v=1')
        expect('trigger', 'acknowledge', 'resolve')


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
