#!/usr/bin/env python3
"""Messages about several alerts, markup and data in chats, and threads.

usage: test_reports.py DEBUG_BUILD [RELEASE_BUILD]
"""
import json
import pathlib
import re
import sys
import time
import unittest
import urllib.parse

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, wait_delivered, wait_for, wait_one_view  # noqa: E402
from endpoint import Endpoint  # noqa: E402
from mailbox_server import Mailbox  # noqa: E402
from slack_server import Slack  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
GROUP = {'by': ['alertname'], 'wait': 0, 'interval': '1s'}
GAP = '\u200b'


class Case(unittest.TestCase):
    maxDiff = None

    def start(self, config='', names=('server',), has_links=False):
        self.mailbox, self.slack = self.enterContext(Mailbox()), self.enterContext(Slack())
        cluster = self.enterContext(Cluster(BUILD, names, self.mailbox.config + self.slack.config + config))
        for member in cluster.members if has_links else ():
            member.config.write_text(member.config.read_text().replace('[http]\n', f'[http]\nconsole-url = "{member.url}"\n'))
        self.members = cluster.start().join().members
        self.member = self.members[0]
        wait_one_view(self.members)

    def add_handler(self, name, kind, options, **settings):
        self.member.post('/alerts/topics/ops/handlers', {'id': name, 'kind': kind, 'options': options, **settings})
        wait_for('the handler is known', lambda: all(m.get(f'/alerts/topics/ops/handlers/{name}') for m in self.members))

    def add_chat(self, channel, options=None, **settings):
        self.add_handler(channel, 'slack', {'channel': channel, **(options or {})}, **settings)

    def add_mail(self, **settings):
        self.add_handler('mail', 'smtp', {'to': ['ann@example.org']}, **settings)

    def add_task(self, name, script):
        self.member.post('/tasks', {'id': name, 'status': 'enabled', 'dbrps': [{'db': 'machine', 'rp': 'autogen'}], 'script': script})
        wait_for('the task runs', lambda: all(name in m.running() for m in self.members))

    def add_rule(self, name, more=''):
        self.add_task(name, f"stream|from().measurement('{name}').groupBy('host')|alert().id('{name}:{{{{ .Tags.host }}}}')"
                      f""".warn(lambda: "v" > 80).crit(lambda: "v" > 90).stateChangesOnly().topic('ops'){more}""")

    def post_alert(self, labels, annotations, **more):
        alert = {'labels': {'alertname': 'Down', 'topic': 'ops', **labels}, 'annotations': annotations, **more}
        self.assertEqual(self.member.request('POST', '/api/v2/alerts', json.dumps([alert]))[0], 200)

    def wait_for_open(self, count):
        wait_for(f'{count} alerts are open', lambda: self.member.get('/alerts/events?state=free&limit=1')['total'] == count)


class SeveralAlerts(Case):
    def test_a_burst_has_its_level_first_and_a_row_for_each_alert(self):
        self.start('[alert]\nsingle-messages = 1\n')
        self.add_rule('cpu', ".message('{{ .Level }}: {{ .Tags.host }} is hot')")
        self.add_mail()
        self.add_chat('ops')
        self.member.write('\n'.join(f'cpu,host={host},dc=ams,runbook=http://wiki/cpu v={v}' for host, v in (('a', 85), ('b', 95), ('<!c>', 99))))
        mail, = wait_for('the mail', lambda: self.mailbox.mails)
        self.assertRegex(mail['Subject'], '^CRITICAL: 3 alerts, ')
        text, html = self.mailbox.read(mail['Subject'])
        rows = 'CRITICAL: <!c> is hot, v is 99\nCRITICAL: b is hot, v is 95\nWARNING: a is hot, v is 85\n'
        self.assertRegex(text, f'\n\n{rows}\nLevels: 2 CRITICAL, 1 WARNING\nSince: .*\n\nTags:\n  dc: ams\n\nRunbook: http://wiki/cpu$')
        self.assertEqual((html.count('<a href="http://wiki/cpu"'), html.count('<!c>')), (1, 0))
        self.assertIn(rows.replace('<!c>', '&lt;!c&gt;'), self.slack.read('ops', 'CRITICAL: 3 alerts')['text'])

    def test_a_large_group_has_values_and_counts_the_rest(self):
        self.start()
        self.add_rule('cpu')
        self.member.write('\n'.join(f'cpu,host=h{i:03} v=93.5' for i in range(200)))
        self.wait_for_open(200)
        self.add_mail(group=GROUP)
        self.add_chat('ops', group=GROUP)
        text, html = self.mailbox.read('CRITICAL: 200 alerts, cpu')
        self.assertIn('CRITICAL: cpu:h099, v is 93.5\nand 100 more\n', text)
        self.assertEqual(html.count('v is 93.5'), 100)
        self.assertIn('CRITICAL: cpu:h019, v is 93.5\nand 180 more\n', self.slack.read('ops')['text'])
        self.member.write('cpu,host=h000 v=1')
        self.mailbox.read('CRITICAL: 199 alerts, 1 resolved, cpu')
        self.member.write('\n'.join(f'cpu,host=h{i:03} v=2' for i in range(200)))
        self.assertRegex(self.slack.read('ops', 'Resolved: ')['text'], r'Resolved: cpu:h\d+, v is 2\n')

    def test_a_group_with_labels_says_once_what_its_alerts_share(self):
        self.start()
        for name in 'ab':
            self.post_alert({'instance': name, 'disk': f'sd{name}'}, {'summary': 'Full', 'description': 'Delete logs.', 'runbook_url': 'http://wiki/'})
        self.wait_for_open(2)
        self.add_mail(group=GROUP, title='Own title')
        self.assertRegex(self.mailbox.read('Own title')[0], r'^CRITICAL: 2 alerts, Down\n\nDelete logs.\n\n'
                         r'CRITICAL: Full \(a\), disk=sda\nCRITICAL: Full \(b\), disk=sdb\n\nSince: .*\n\nRunbook: http://wiki/$')

    def read_open_link(self, channel):
        return re.search(rf'<{self.member.url}/([^|]*)\|Open>', self.slack.read(channel)['text'])[1]

    def test_open_lists_the_alerts_of_the_report(self):
        self.start('[alert]\nsingle-messages = 1\n', has_links=True)
        self.post_alert({'topic': 'other', 'dc': 'ams'}, {})
        self.add_rule('cpu')
        self.add_chat('burst')
        self.member.write('\n'.join(f'cpu,host={host},dc=ams,level=3,room=a\\ b v=95' for host in 'abc'))
        self.wait_for_open(4)
        self.add_chat('group', group={**GROUP, 'by': ['alertname', 'severity']})
        for channel, term in ('burst', 'dc%3Dams'), ('group', 'cpu'):
            query = self.read_open_link(channel)
            self.assertEqual(query, f'?filter=topic%3Dops%20{term}')
            self.assertEqual(sorted(e['id'] for e in self.member.get(f'/alerts/events{query}')['events']), ['cpu:a', 'cpu:b', 'cpu:c'])

    def test_open_has_no_filter_with_classic_texts(self):
        self.start('[alert]\nsingle-messages = 1\ndefault-texts = "classic"\n', has_links=True)
        self.add_rule('cpu')
        self.add_chat('burst')
        self.member.write('\n'.join(f'cpu,host={host} v=95' for host in 'abc'))
        self.assertEqual(self.read_open_link('burst'), '')

    def test_classic_texts_stay(self):
        self.start('[alert]\ndefault-texts = "classic"\n')
        self.add_rule('cpu')
        self.member.write('cpu,host=a v=95\ncpu,host=b,<!here>=x v=95')
        self.wait_for_open(2)
        self.add_chat('ops', group=GROUP)
        message = self.slack.read('ops')
        self.assertEqual((message['title'], message['text']), ('CRITICAL: cpu (2 alerts)', 'cpu:a is CRITICAL\ncpu:b is CRITICAL (&lt;!here>=x)'))

    def test_a_deadman_says_that_data_are_missing_and_arrive_again(self):
        self.start()
        self.add_chat('ops', deliver='all')
        self.add_task('beat', "stream|from().measurement('m').groupBy('host')|deadman(0.0, 1s).stateChangesOnly().topic('ops')")
        self.member.write('m,host=a v=1')
        self.slack.read('ops', 'CRITICAL: beat (host=a), no data for 1s\n')

        def write_until_recovery():
            self.member.write('m,host=a v=1')
            return len(self.slack.messages) > 1
        wait_for('the recovery', write_until_recovery)
        self.slack.read('ops', 'Resolved: beat (host=a), data arrive again\n')


class Markup(Case):
    def test_a_script_has_markup_and_its_data_have_none(self):
        self.start()
        paths = []
        hook = Endpoint(lambda request: paths.append(request.path) or 200)
        self.addCleanup(hook.close)
        self.add_rule('log', """.id('log/{{ .Tags.host }}').message('<!here> *{{ printf "%.16s" .Fields.line }}* {{ safeHtml .Tags.owner }}')""")
        self.add_chat('script', {'pretext': '<!here> {{ slice .Fields.line 0 7 }}', 'fields': [{'title': 'm', 'value': '{{ .Message }}'}]})
        self.add_chat('group', group=GROUP, text='{{ range .Alerts }}{{ .Annotations.summary | trimSpace }}{{ end }}')
        self.add_handler('hook', 'post', {'url': hook.url + '{{ .ID }}'})
        self.member.write('log,host=a/b,owner=<@U1> v=95,line="<!here> *a* @ann and more"')
        wanted = f'<!here> *&lt;!here> {GAP}*a{GAP}* @{GAP}ann* <@U1>'
        message = self.slack.read('script')
        self.assertEqual([message['text'], message['fields'][0]['value'], self.slack.read('group')['text']], [wanted] * 3)
        self.assertEqual(message['pretext'], '<!here> &lt;!here>')
        self.assertEqual(wait_for('the request', lambda: paths), ['/log/a%2Fb'])

    def test_pushover_gets_the_html_of_the_author_and_not_of_the_data(self):
        forms = []
        pushover = Endpoint(lambda request: forms.append(dict(urllib.parse.parse_qsl(request.body.decode()))) or (200, b'{"status":1}'))
        self.addCleanup(pushover.close)
        self.start(f'[pushover]\nenabled = true\ntoken = "token"\nuser-key = "user"\nurl = "{pushover.url}"\n')
        self.add_rule('log', ".message('<b>{{ .Fields.line }}</b>')")
        self.add_handler('html', 'pushover', {'html': True})
        self.add_handler('plain', 'pushover', {})
        self.member.write('log,host=a v=95,line="</b><a href=x>"')
        wait_for('both messages', lambda: len(forms) == 2)
        self.assertEqual({form.get('html'): form['message'] for form in forms}, {'1': '<b>&lt;/b>&lt;a href=x></b>', None: '<b></b><a href=x></b>'})

    def test_the_annotation_of_a_rule_keeps_its_link_and_mention(self):
        def respond(_):
            result = [{'metric': {'instance': '<!channel>'}, 'value': [time.time(), '2.5']}]
            return 200, json.dumps({'status': 'success', 'data': {'resultType': 'vector', 'result': result}}).encode()
        store = Endpoint(respond)
        self.addCleanup(store.close)
        self.start(f'[[prometheus]]\nurls = ["{store.url}"]\nquery-offset = "0s"\n')
        self.add_chat('own', group=GROUP, text='{{ .CommonAnnotations.summary }}')
        self.add_chat('report')
        self.add_task('down', "batch|queryProm('up').every(1s)|rule('Down').annotation('summary', '{{ $labels.instance }} is {{ $value }} <!here> <http://wiki/|help>')"
                      "|alert().fromLabels().stateChangesOnly().topic('ops')")
        self.assertEqual(self.slack.read('own')['text'], '&lt;!channel> is 2.5 <!here> <http://wiki/|help>')
        self.slack.read('report', 'CRITICAL: &lt;!channel&gt; is 2.5 <!here> <http://wiki/|help>\n')

    def test_a_posted_annotation_keeps_a_link_that_no_label_can_have_made(self):
        self.start()
        self.add_chat('ops', text='{{ .CommonAnnotations.summary | trimSpace }}')
        self.post_alert({'instance': 'a'}, {'summary': '1 *now* <!channel> <http://wiki/|help>\n'})
        self.post_alert({'instance': '<http://other/|help>:80'}, {'summary': '2 <http://other/|help>'})
        self.assertEqual([self.slack.read('ops', n)['text'] for n in '12'], ['1 *now* &lt;!channel> <http://wiki/|help>', '2 &lt;http://other/|help>'])


class Threads(Case):
    def acknowledge(self, by, *ids):
        self.member.client('kapacitor', 'alerts', 'ack', '-by', by, *(f'ops/{id}' for id in ids))

    def list_thread(self, channel):
        """Returns for each message its state, the index of its parent, and whether the channel shows it."""
        messages = self.slack.list(channel)
        indexes = {m['ts']: i for i, m in enumerate(messages)}
        return [(m['text'].split(':')[0], indexes.get(m.get('thread_ts')), m.get('reply_broadcast', True)) for m in messages]

    def test_a_handover_is_not_announced_as_an_acknowledgement(self):
        self.start()
        self.add_rule('cpu')
        self.add_chat('ops', acknowledgements=True)
        self.member.post('/oncall/people', {'id': 'eva', 'contacts': [{'kind': 'log', 'options': {'path': '/dev/null'}}]})
        self.member.write('cpu,host=a v=95')
        self.slack.read('ops')
        self.member.client('kapacitor', 'alerts', 'ack', '-to', 'eva', 'ops/cpu:a')
        self.slack.read('ops', 'Handed over to eva: cpu:a\n')

    def test_replies_follow_the_first_message_through_a_failover(self):
        self.start(names=('serverA', 'serverB'))
        self.add_rule('cpu')
        self.add_chat('ops', threads=True, acknowledgements=True)
        self.add_chat('plain')
        self.add_mail()
        self.member.write('cpu,host=a v=95')
        self.slack.read('ops')
        self.acknowledge('ann', 'cpu:a')
        self.slack.read('ops', 'Acknowledged by ann: cpu:a\n')
        wait_delivered(self.members)
        leader, = (m for m in self.members if m.stats('kapacitor_alerts')['leads'])
        leader.kill()
        self.member, = (m for m in self.members if m is not leader)
        wait_one_view([self.member])
        self.acknowledge('ben', 'cpu:a')
        self.slack.read('ops', 'Acknowledged by ben')
        for value, state in (1, 'Resolved'), (85, 'WARNING'):
            self.member.write(f'cpu,host=a v={value}')
            self.slack.read('ops', state)
            wait_delivered([self.member])
        self.assertEqual(self.list_thread('ops'), [('CRITICAL', None, True), ('Acknowledged by ann', 0, False), ('Acknowledged by ben', 0, False),
                                                   ('Resolved', 0, True), ('WARNING', None, True)])
        self.assertEqual(self.list_thread('plain'), [(state, None, True) for state in ('CRITICAL', 'Resolved', 'WARNING')])
        problem, recovery, again = (str(m['References']) for m in self.mailbox.mails)
        self.assertEqual(problem, recovery)
        self.assertNotEqual(problem, again)

    def test_a_burst_and_a_group_have_one_thread_and_one_acknowledgement_after_a_restart(self):
        self.start('[alert]\nsingle-messages = 1\n')
        self.add_rule('cpu')
        self.add_chat('burst', {'pretext': '<!here>'}, threads=True, acknowledgements=True)
        self.member.write('\n'.join(f'cpu,host={host} v=95' for host in 'abc'))
        self.slack.read('burst', 'CRITICAL: 3 alerts')
        self.add_chat('group', threads=True, acknowledgements=True, group=GROUP, text='{{ .Status }}')
        self.slack.read('group')
        wait_delivered(self.members)
        self.member.stop()
        self.member.start()
        wait_for('the task runs', lambda: 'cpu' in self.member.running())
        self.acknowledge('<!ann>', 'cpu:a', 'cpu:b', 'cpu:c')
        for channel in 'burst', 'group':
            message = self.slack.read(channel, 'Acknowledged')
            self.assertRegex(message['text'], '^Acknowledged by &lt;!ann&gt;: cpu:. and 2 more\n')
            self.assertNotIn('pretext', message)
        self.member.write('\n'.join(f'cpu,host={host} v=1' for host in 'abc'))
        for channel, state in ('burst', 'Resolved'), ('group', 'resolved'):
            self.slack.read(channel, state)
            self.assertEqual(self.list_thread(channel)[2], (state, 0, True))

    def test_a_reply_survives_a_rate_limit_and_a_channel_without_threads(self):
        self.start()
        for channel in 'ops', 'flat', 'missing':
            self.add_chat(channel, threads=True)
        self.add_mail()
        self.post_alert({}, {})
        self.slack.read('ops')
        wait_for('the dead letter', lambda: 'channel_not_found' in self.member.client('kapacitor', 'dead-letters', 'list')[1])
        wait_delivered(self.members)
        self.slack.limited = 3
        self.post_alert({}, {}, endsAt='2020-01-01T00:00:00Z')
        self.assertEqual(self.slack.read('ops', 'Resolved')['thread_ts'], self.slack.read('ops')['ts'])
        self.assertNotIn('thread_ts', self.slack.read('flat', 'Resolved'))
        self.mailbox.read('Resolved: Down')
        self.assertEqual(*(m['References'].strip() for m in self.mailbox.mails))

    def test_the_settings_are_refused_where_they_have_no_meaning(self):
        self.start()
        for key in 'threads', 'acknowledgements':
            handler = {'id': 'h', 'kind': 'post', 'options': {'url': self.slack.endpoint.url}, key: True}
            self.assertIn('not for the kind post', self.member.request('POST', '/kapacitor/v1/alerts/topics/ops/handlers', json.dumps(handler))[1])


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
