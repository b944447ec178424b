#!/usr/bin/env python3
"""`kapacitor convert`: its reports, and its result on a server beside Alertmanager and amtool.

usage: test_convert.py DEBUG_BUILD [RELEASE_BUILD]

KAP_SEED repeats a run. CONFIGURATIONS names a folder with further NAME/alertmanager.yml, whose routes are compared too.
"""
import base64
import email
import email.policy
import gzip
import json
import os
import pathlib
import re
import socket
import subprocess
import sys
import tempfile
import textwrap
import unittest
import urllib.parse
import urllib.request

import yaml

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from aiosmtpd.controller import Controller  # noqa: E402
from aiosmtpd.smtp import AuthResult  # noqa: E402
from cluster import SOAK, Cluster, free_ports, make_random, requires, wait_for  # noqa: E402
from endpoint import Endpoint  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
URL = 'http://127.0.0.1:9/'  # Nothing is sent there.
SMALL = 'route:\n  receiver: a\nreceivers:\n- name: a\n  webhook_configs:\n  - url: ' + URL + '\n'
LARGE = '''
global:
  resolve_timeout: 5m
  smtp_smarthost: '[::1]:587'
  smtp_from: Alerts <alerts@example.org>
  smtp_tls_config: {insecure_skip_verify: yes}
  slack_api_url: URL
  opsgenie_api_key: 0123
  http_config: {follow_redirects: true, tls_config: {insecure_skip_verify: false}}
route:
  receiver: chats
  group_by: [alertname]
  repeat_interval: 1y
  routes:
  - {receiver: pagers, matchers: [team=db], group_by: ['...'], mute_time_intervals: [office], routes: [{match: {a: 1}, receiver: ops/hook}]}
  - {receiver: mail, match: {team: web}, group_by: [], active_time_intervals: [office]}
time_intervals:
- name: office
  time_intervals: [{weekdays: ['Monday:friday'], times: [{start_time: '09:00', end_time: '17:00'}], location: Europe/Berlin}]
inhibit_rules:
- {source_match: {a: b}, target_match_re: {c: d.*}, equal: [e]}
receivers:
- name: chats
  slack_configs:
  - &slack {channel: '#a', send_resolved: true, fields: [{title: a, value: b}], actions: [{type: button, text: a, url: 'URL'}]}
  - {<<: *slack, channel: '#b', app_token: xoxb, app_url: 'URL'}
  telegram_configs: [{api_url: 'URL', bot_token: t, chat_id: -100, message: '{{ template "telegram.default.message" . }}'}]
  discord_configs: [{webhook_url: 'URL', title: '{{ .Status }}'}]
  msteamsv2_configs: [{webhook_url: 'URL'}]
  mattermost_configs: [{webhook_url: 'URL', icon_emoji: ':x:'}]
- name: pagers
  pagerduty_configs: [{routing_key: r, url: 'URL', links: [{href: '{{ .ExternalURL }}'}]}, {service_key: s}]
  opsgenie_configs: [{api_url: 'URL', responders: [{type: team, name: db}]}]
  victorops_configs: [{api_url: 'URL', api_key: k, routing_key: r}]
  pushover_configs: [{token: t, user_key: u, retry: 1m30s}]
- name: mail
  email_configs: [{to: 'a@example.org, b@example.org', text: '1 < {{ len .Alerts }}', headers: {subject: s}}]
- name: ops/hook
  webhook_configs:
  - {url: 'URL', max_alerts: 5, timeout: 2s, http_config: {authorization: {credentials: c}, http_headers: {X-A: {values: [a, b]}}}}
- name: unused
  slack_configs: [{image_url: 'URL'}]
'''.replace(': URL', ': ' + URL).replace("'URL'", repr(URL))


class Converting(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.random = make_random()
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix='kap-convert-')))
        self.file, self.site = self.folder / 'am.yml', self.folder / 'site'

    def run_client(self, *args):
        done = subprocess.run([BUILD / 'cmd/kapacitor', *args], cwd=self.folder, capture_output=True, text=True, timeout=120)
        return done.returncode, done.stdout + done.stderr

    def convert(self, config, code=0):
        """Returns the output."""
        self.file.write_bytes((config if isinstance(config, str) else yaml.safe_dump(config)).encode())
        status, output = self.run_client('convert', '-force', 'am.yml', 'site')
        self.assertEqual(status, code, output)
        return output

    def read_site(self):
        """The secrets that `convert` has moved to files of their own are in place."""
        def resolve(value):
            if isinstance(value, dict) and value.get('secret-file', '').startswith('../secrets/'):
                return (self.site / value['secret-file'][3:]).read_text().removesuffix('\n')
            return {key: resolve(child) for key, child in value.items()} if isinstance(value, dict) else value
        return {str(path.relative_to(self.site))[:-5]: resolve(yaml.safe_load(path.read_text())) for path in self.site.glob('*/*.yaml')}


def list_mappings(value, key=''):
    """All but those whose keys are labels or headers."""
    if isinstance(value, dict) and not re.search('match|http_headers', key):
        yield value
    for name, child in value.items() if isinstance(value, dict) else [(key, v) for v in value] if isinstance(value, list) else ():
        yield from list_mappings(child, name)


class Files(Converting):
    tests_per_part = 6

    def test_settings_are_inherited_and_written_out(self):
        self.assertIn('no route sends alerts to unused', self.convert('\ufeff---\n---' + LARGE.replace('\n', '\r\n')))
        site = self.read_site()
        self.assertEqual(site['handlers/mail'], {
            'topic': 'alertmanager', 'id': 'mail', 'kind': 'smtp', 'match': '"team" == \'web\' AND level() != OK', 'always-end': False,
            'group': {'by': [], 'wait': '30s', 'interval': '5m'}, 'repeat': '365d', 'hours': ['mon,tue,wed,thu,fri 09:00-17:00'], 'zone': 'Europe/Berlin',
            'options': {'to': ['a@example.org, b@example.org']}, 'title': 's', 'text': '<pre>1 &lt; {{ len .Alerts }}</pre>'})
        self.assertEqual(site['config/smtp'], {'enabled': True, 'from': 'Alerts <alerts@example.org>', 'host': '::1', 'port': 587,
                                               'require-tls': True, 'no-verify': True})
        self.assertEqual(site['handlers/pagers']['hours'], ['mon,tue,wed,thu,fri 00:00-09:00', 'sat,sun 00:00-24:00', 'mon,tue,wed,thu,fri 17:00-24:00'])
        hook = site['handlers/ops_hook']
        self.assertEqual((hook['group']['by'], hook.get('hours'), hook['options']['headers']), (['...'], None, {'X-A': 'a, b', 'Authorization': 'Bearer c'}))
        self.assertEqual(site['config/opsgenie2'], {'enabled': True, 'url': URL + 'v2/alerts', 'api-key': '0123'})
        self.assertEqual(site['config/slack@' + site['handlers/chats.2']['options']['workspace']]['token'], 'xoxb')
        self.assertEqual({path.stat().st_mode & 0o77 for path in self.site.rglob('*')}, {0})
        self.assertEqual(self.run_client('check', '-strict', 'site'), (0, ''))

    def test_an_unknown_key_is_reported_at_every_place(self):
        config = json.loads(json.dumps(yaml.safe_load(LARGE)))
        for number, mapping in enumerate(list(list_mappings(config))):
            mapping[f'planted{number}'] = self.random.choice(['x', False, None])
        output = self.convert(config, 3)
        planted = [f'! am.yml:{n} {m[0]}' for n, line in enumerate(self.file.read_text().splitlines(), 1) if (m := re.search(r'planted\d+:', line))]
        self.assertGreater(len(planted), 35)
        self.assertEqual([line for line in planted if line not in output], [])
        self.assertNotIn('inhibitions/rule-1', self.read_site())

    def test_losses_have_their_lines_and_consequences(self):
        output = self.convert(textwrap.dedent(f'''\
            global: {{resolve_timeout: 1h, http_config: {{proxy_url: '{URL}'}}}}
            templates: [/nowhere/*.tmpl]
            route: {{receiver: a, routes: [{{receiver: cn, match: {{team: cn}}}}, {{match: {{b: c}}, mute_time_intervals: [may]}}]}}
            mute_time_intervals: [{{name: may, time_intervals: [{{months: [may], weekdays: [monday]}}]}}]
            receivers:
            - {{name: cn, wechat_configs: [{{corp_id: x}}]}}
            - name: a
              webhook_configs: [{{url_file: /nowhere/url}}]
              telegram_configs:
              - {{bot_token: a, chat_id: 1, message: '{{{{ template "own" . }}}}'}}
              - {{bot_token: b, chat_id: 2}}
            ---
            route: {{}}
            '''), 3)
        for line in ('1 resolve_timeout: .*"1h0m0s"', '1 proxy_url: .*https_proxy', '2 templates: there is no file', '4 months: .*mutes nothing',
                     '6 wechat_configs: .*cn.* would reach nobody', '8 url_file: there is no file', '8 webhook_configs: .*other destinations',
                     '10 message: no file defines', '13 this document'):
            self.assertRegex(output, '! am.yml:' + line)
        self.assertNotIn('hours', self.read_site()['handlers/a'])
        self.assertEqual(self.read_site()['handlers/a.2']['options']['bot-token'], 'b')

    def test_an_invalid_file_is_refused_with_its_line(self):
        in_route = [('routes: [{receiver: b}]', 'no receiver "b"'), ('group_wait: 5', 'no duration'), ('group_interval: 0s', 'zero'),
                    ('group_by: a', 'expected a list'), ('receiver: a', 'repeated'), ('routes: [{matchers: [\'a="b\']}]', 'quote'),
                    ('routes: [{match_re: {a: (}}]', 'missing closing'), ('routes: [{mute_time_intervals: [x]}]', 'no time interval'), ('a: *b', 'anchor')]
        cases = [(SMALL.replace('receivers', f'  {text}\nreceivers'), f'3: .*{cause}') for text, cause in in_route]
        cases += [('', '1: .*"route"'), (SMALL + '- name: a', '7: .*twice'), (SMALL.replace(URL, '<secret>'), '6: url'),
                  (SMALL + '  email_configs: [{to: a@b}]', '7: .*from is missing'), ('groups: []', '1: .*copy rule files')]
        for text, message in cases:
            self.assertRegex(self.convert(text, 1), 'am.yml:' + message)
        self.assertFalse(self.site.exists())

    def test_a_secret_of_kubernetes_is_read_and_only_force_replaces_a_result(self):
        self.convert(LARGE)
        (self.site / 'handlers/own.yaml').write_text('id: own')
        self.assertIn('-force', self.run_client('convert', 'am.yml', 'site')[1])
        self.convert({'kind': 'Secret', 'data': {'alertmanager.yaml': base64.b64encode(SMALL.encode()).decode()}})
        self.assertEqual(set(self.read_site()), {'handlers/a', 'handlers/problems-a', 'handlers/own'})
        self.assertIn('! am.yml:12 x:', self.convert('kind: Service\n---\nkind: Secret\nstringData:\n  alertmanager.yaml: |\n'
                                                     + textwrap.indent(SMALL + 'x: y', '    '), 3))
        self.assertIn('own.yaml exists', self.convert(SMALL.replace(': a', ': own'), 1))


def make_site(receivers, routes=(), **more):
    """The first receiver is the default one."""
    return {'route': {'receiver': next(iter(receivers)), 'group_by': ['alertname'], 'group_wait': '0s', 'group_interval': '1s', 'routes': list(routes)},
            'receivers': [{'name': name, **destinations} for name, destinations in receivers.items()], **more}


class Forms(Converting):
    def test_the_second_kind_of_teams_gets_adaptive_cards_beside_the_first(self):
        self.convert({'route': {'receiver': 'a'}, 'receivers': [
            {'name': 'a', 'msteams_configs': [{'webhook_url': URL + '/1'}], 'msteamsv2_configs': [{'webhook_url': URL + '/2'}]}]})
        site = self.read_site()
        self.assertIs(site['config/teams']['adaptive-card'], True)

    def test_the_files_of_kubernetes_are_read_or_explained(self):
        config = yaml.safe_load(SMALL)
        secret = {'kind': 'Secret', 'data': {'alertmanager.yaml.gz': base64.b64encode(gzip.compress(SMALL.encode())).decode()}}
        for document in (secret, {'kind': 'List', 'items': [secret]}, {'grafana': {}, 'alertmanager': {'config': config}},
                         {'route': {'main': {}}, 'config': config | {'enabled': True}},
                         {'kind': 'HelmRelease', 'spec': {'values': {'alertmanager': {'stringConfig': SMALL}}}}):
            self.assertIn('2 files written', self.convert(document))
        self.convert({'alertmanager': {'config': make_site({'a': {'slack_configs': [{'api_url': URL}]}}), 'templateFiles': {'own.tmpl': TEXTS}}})
        self.assertIn('toUpper', self.read_site()['handlers/a']['text'])
        for document in {'kind': 'AlertmanagerConfig', 'spec': config}, {'alertmanager': {'tplConfig': True, 'config': config}}:
            self.assertIn('kubectl get secret alertmanager-NAME-generated', self.convert(document, 1))
        self.assertIn('no gzip file', self.convert({'kind': 'Secret', 'data': {'alertmanager.yaml.gz': 'AAAA'}}, 1))

    def test_an_edit_leaves_the_ids_of_other_routes_alone(self):
        """Each route has a group_by of its own, by which the test recognizes it. Release 0.4.0 wrote no key of the route."""
        receivers = {name: {'slack_configs': [{'api_url': URL, 'channel': c} for c in 'xy'], 'pagerduty_configs': [{'routing_key': name}]} for name in 'ab'}

        def make_route(n):
            return {'receiver': self.random.choice('ab'), 'group_by': [f'r{n}'], 'continue': self.random.random() < 0.3, 'routes': [],
                    'matchers': [f'l{n}{self.random.choice(["=", "=~", "!="])}v']}

        def list_ids():
            rules = [{'source_matchers': route['matchers'], 'equal': route['group_by']} for route in routes]
            self.convert(make_site(receivers, routes, inhibit_rules=rules))
            site = self.read_site()
            return {(h['topic'], *h['group']['by'], h['options'].get('channel')): (h['id'], h['options'].get('workspace'))
                    for h in site.values() if 'group' in h} | {rule['equal'][0]: path for path, rule in site.items() if 'equal' in rule}
        routes = [make_route(n) for n in range(5)]
        before = list_ids()
        for path in self.site.glob('handlers/*'):
            path.write_text(re.sub(r'(?m)^(# The next conversion|receiver:).*\n', '', path.read_text()))
        for n in range(5, 105 if SOAK else 11, 2):
            routes.pop(self.random.randrange(len(routes)))
            routes.insert(0, make_route(n))
            self.random.choice(routes)['routes'].append(make_route(n + 1))
            after = list_ids()
            self.assertGreater(len(before.keys() & after), 20)
            self.assertEqual({key: after[key] for key in before if key in after}, {key: before[key] for key in before if key in after})
            before = after

    def test_routes_that_cannot_overlap_do_not_name_each_other(self):
        forms, receivers = ('team%d-.*', '^(a|b)-x%d$'), {'a': {'webhook_configs': [{'url': URL}]}}
        for form in forms:
            self.convert(make_site(receivers, [{'match_re': {'namespace': form % n}} for n in range(40)]))
            self.assertEqual(sum('!~' in h.get('match', '') for h in self.read_site().values()), 1)
        self.assertIn('at most 5000 routes', self.convert(json.dumps(make_site({'a': {}}, [{}] * 5001)), 1))

    def test_a_text_that_the_server_would_refuse_is_a_loss(self):
        output = self.convert(make_site({'a': {'slack_configs': [{'api_url': URL, 'text': '{{ .Nothing }}'}]}}), 3)
        self.assertRegex(output, 'Nothing.*this text is left out')


class Pages(Converting):
    def setUp(self):
        super().setUp()
        self.requests = []
        self.endpoint = Endpoint(lambda request: self.requests.append(request) or (200, b'{}'))
        self.addCleanup(self.endpoint.close)
        self.url = self.endpoint.url
        (self.member,) = self.enterContext(Cluster(BUILD, ('server',), f'[pushover]\nurl = "{self.url}push"')).start().members

    def move_in(self, *args):
        self.convert(make_site(*args))
        self.member.client('kapacitor', 'apply', '-prune', self.site)

    def post(self, name, **labels):
        call(self.member.url + '/api/v2/alerts', [{'labels': {'alertname': name, **labels}}])

    def wait_request(self, path, text=''):
        return wait_for(f'a request to {path}', lambda: [r for r in self.requests if r.path.startswith(path) and text.encode() in r.body])[0]

    def test_each_receiver_keeps_its_name_account_and_urgency(self):
        def make_destinations(key, **pushover):
            (self.folder / key).write_text(f'secret-{key}\n')
            return {'pagerduty_configs': [{'url': self.url + 'pd', 'routing_key_file': key}],
                    'opsgenie_configs': [{'api_url': self.url + key, 'api_key_file': key, 'description': '{{ .NotificationReason }}'}],
                    'victorops_configs': [{'api_url': self.url + 'vo', 'api_key_file': key, 'routing_key': 'r'}],
                    'telegram_configs': [{'api_url': self.url, 'bot_token_file': key, 'chat_id': 1}],
                    'pushover_configs': [{'token_file': key, 'user_key': 'u', **pushover}],
                    'webhook_configs': [{'url': f'{self.url}hook/{key}', 'http_config': {'authorization': {'credentials_file': key}}}]}
        self.move_in({'null': {}, 'ops/one': make_destinations('one'), 'ops/two': make_destinations('two', html=True, priority='-1', message='<b>x</b>')},
                     [{'receiver': name, 'matchers': ['host=web7'], 'continue': True} for name in ('ops/two', 'ops/one')])
        self.assertNotRegex(json.dumps(self.read_site()), 'secret-(one|two)')
        self.assertEqual(self.member.get('/config/pushover/')['options']['url'], self.url + 'push')
        self.post('Old', host='web7', severity='ticket')
        title = '[FIRING:1] Old (web7 ticket)'
        for key, urgency in ('one', ('2', None)), ('two', ('-1', '1')):
            secret = f'secret-{key}'
            page = json.loads(self.wait_request('/pd', secret).body)['payload']
            self.assertEqual((page['summary'], page['severity']), (title, 'error'))
            genie, hook = self.wait_request(f'/{key}/v2/alerts'), self.wait_request(f'/hook/{key}')
            self.assertEqual([r.headers['Authorization'] for r in (genie, hook)], ['GenieKey ' + secret, 'Bearer ' + secret])
            self.assertEqual([json.loads(genie.body)[k] for k in ('message', 'priority', 'description')], [title, 'P3', 'first notification'])
            self.assertEqual(json.loads(hook.body)['receiver'], f'ops/{key}')
            self.assertEqual(json.loads(self.wait_request(f'/vo/{secret}/r').body)['message_type'], 'CRITICAL')
            self.wait_request(f'/bot{secret}/sendMessage')
            push = dict(urllib.parse.parse_qsl(self.wait_request('/push', secret).body.decode()))
            self.assertEqual((push['title'], push['priority'], push.get('html')), (title, *urgency))

    def test_without_a_default_destination_the_problems_of_the_server_follow_the_routes(self):
        self.move_in({'null': {}, 'pager': {'webhook_configs': [{'url': self.url}]}}, [{'receiver': 'pager', 'matchers': ['severity=critical']}])
        self.post('StoreFails', topic='kapacitor', severity='critical')
        self.wait_request('/', 'StoreFails')

    async def handle_DATA(self, server, session, envelope):
        self.mails.add((envelope.mail_from, *envelope.rcpt_tos, session.auth_data))
        return '250 OK'

    def start_mail_server(self):
        """Returns its port."""
        self.mails, (port,) = set(), free_ports(1)
        mail = Controller(self, '127.0.0.1', port, server_hostname='mail', ready_timeout=30, auth_require_tls=False,
                          authenticator=lambda *args: AuthResult(success=True, auth_data=tuple(args[-1])))
        mail.start()
        self.addCleanup(mail.stop)
        return port

    def test_a_sender_can_be_a_template_without_a_global_one(self):
        server = {'smarthost': f'127.0.0.1:{self.start_mail_server()}', 'require_tls': False}
        self.move_in({'all': {'email_configs': [
            server | {'to': 'a@example.org', 'from': '{{ .CommonLabels.team }}@example.org', 'auth_username': 'am@example.org', 'auth_password': 'a'},
            server | {'to': 'b@example.org', 'from': '{{ .CommonLabels.absent }}@example.org', 'auth_username': 'b', 'auth_password': 'b'}]}})
        self.post('Full', team='db')
        wait_for('both mails', lambda: len(self.mails) >= 2)
        self.assertEqual({mail[:2] for mail in self.mails}, {('db@example.org', 'a@example.org'), ('am@example.org', 'b@example.org')})

    def test_opsgenie_gets_the_responders_of_every_type(self):
        uuid = '4513b7ea-3b91-438f-b7e4-e3e54af9147c'
        fixed = [{'type': 'team', 'name': 'db'}, {'type': 'schedule', 'name': 'Nights, weekends'}, {'type': 'escalation', 'id': uuid}]
        user = {'type': 'user', 'username': 'ann@example.org'}
        templated = [{'type': 'teams', 'name': '{{ .CommonLabels.teams }}'}, {'type': 'Escalation', 'name': '{{ .CommonLabels.alertname }}'},
                     {'type': 'schedule', 'name': '{{ .CommonLabels.absent }}'}, {'type': 'teams', 'name': '{{ with .CommonLabels.absent }}x{{ end }}'}]
        self.move_in({'all': {'opsgenie_configs': [{'api_url': self.url, 'api_key': 'k', 'responders': fixed + templated + [user]}]}})
        self.post('Full', teams='web, R&D,,')
        rendered = [{'type': 'team', 'name': 'web'}, {'type': 'team', 'name': 'R&D'}, {'type': 'escalation', 'name': 'Full'}]
        self.assertEqual(json.loads(self.wait_request('/v2/alerts', 'Full').body)['responders'], fixed + rendered + [user])

    def test_each_mail_keeps_its_sender_and_login(self):
        port = self.start_mail_server()
        self.move_in({'all': {'email_configs': [{'smarthost': f'127.0.0.1:{port}', 'require_tls': False, 'from': f'{n}@example.org',
                                                 'to': f'to-{n}@example.org', 'auth_username': n, 'auth_password': n * 2} for n in 'ab']}})
        self.post('Full')
        wait_for('both mails', lambda: len(self.mails) >= 2)
        self.assertEqual(self.mails, {(f'{n}@example.org', f'to-{n}@example.org', (n.encode(), n.encode() * 2)) for n in 'ab'})

    def test_a_new_route_pages_nobody_again_and_dropping_is_healthy(self):
        receivers = {'pager': {'pagerduty_configs': [{'url': self.url, 'routing_key': 'k'}]}, 'null': {}}
        routes = [{'matchers': ['alertname=TestDb']}, {'matchers': ['alertname=TestDropped'], 'receiver': 'null'}]
        self.move_in(receivers, routes)
        self.post('TestDropped', severity='critical')
        for name in 'TestDb', 'TestOther':
            self.post(name)
            self.wait_request('/', name)
        self.move_in(receivers, [{'matchers': ['alertname=TestNew'], 'group_wait': '3s'}, *routes])
        self.post('TestNew')
        self.wait_request('/', 'TestNew')
        self.assertEqual(sum(b'] Test' in r.body for r in self.requests), 3)
        self.assertNotIn('TestDropped', self.member.client('kapacitor-ctl', 'status', check=False)[1])
        self.assertIn('it drops the alert on purpose', json.dumps(self.member.get('/alerts/route/alertmanager?label=alertname=TestDropped')))
        self.assertTrue(self.member.get('/alerts/route/kapacitor?label=alertname=StoreFails')['reaches-somebody'])


# --- beside Alertmanager ---

LABELS = {'alertname': ['Up', 'UpDown', 'Disk'], 'severity': ['critical', 'warning'], 'team': ['db', 'db/x', "o'ä"], 'path': ['C:\\', 'a, "b"', '1']}
PATTERNS = ['.*', '.+', 'Up|Disk', 'db.*', '.*/x', r'\w+', '(?i)CRITICAL', r'C:\\', 'db|', r'db\/x', '^(Up|db)$', 'UpD?.*', '.*k', 'Up[|D]own']
TEXTS = '''{{ define "line" }}{{ .Labels.host | toUpper }}: {{ .Annotations.summary }}{{ end }}
{{ define "slack.default.text" -}}
  {{ range .Alerts }}{{ template "line" . }}{{ end }} {{ template "__text_alert_list" .Alerts }}.
{{- end }}
{{ define "unused" }}never{{ end }}'''


def make_routes(rng, names, depth):
    """Appends the names of their receivers."""
    routes = [{'continue': rng.random() < 0.3} for _ in range(rng.randint(2 * (depth == 0), 4 - depth) if depth < 3 else 0)]
    for route in routes:
        if rng.random() < 0.85:
            route['receiver'] = f'r{len(names)}'
            names.append(route['receiver'])
        for label in rng.sample(list(LABELS), rng.choices([0, 1, 2], [1, 12, 4])[0]):
            operator = rng.choice(['=', '=', '!=', '=~', '!~'])
            value = rng.choice(PATTERNS if '~' in operator else LABELS[label] + [''])
            if operator[0] == '=' and rng.random() < 0.4:
                route.setdefault('match_re' if '~' in operator else 'match', {})[label] = value
            else:
                text = value if value.isalpha() else json.dumps(value, ensure_ascii=False)
                route.setdefault('matchers', []).append(rng.choice(['%s%s%s', '{ %s %s %s, }']) % (label, operator, text))
        route['routes'] = make_routes(rng, names, depth + 1)
    return routes


def list_route_labels(route, above):
    """For each route of a given file, labels that are likely to reach it."""
    pairs = [*(route.get('match') or {}).items(), *(route.get('match_re') or {}).items(),
             *re.findall(r'(\w+)\s*=~?\s*"?([^",]*)', ','.join(route.get('matchers') or []))]
    labels = above | {name: re.sub(r'[$^()*+]', '', str(value)).split('|')[-1] for name, value in pairs}
    return [labels] + [one for child in route.get('routes') or [] for one in list_route_labels(child, labels)]


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(('127.0.0.1', port)) == 0


def call(url, body=None):
    request = urllib.request.Request(url, body and json.dumps(body).encode(), {'Content-Type': 'application/json'})
    with urllib.request.urlopen(request, timeout=60) as response:
        return json.loads(response.read() or 'null')


@requires('namespaces')
class Peer(Converting):
    def setUp(self):
        super().setUp()
        (self.member,) = self.enterContext(Cluster(BUILD, ('server',))).start().members

    def apply(self):
        return self.member.client('kapacitor', 'apply', '-prune', self.site)[1]

    def start_alertmanager(self):
        """With the file that was converted last. Returns the URL of its alerts."""
        (port,) = free_ports(1)
        server = subprocess.Popen(['prometheus-alertmanager', f'--config.file={self.file}', '--cluster.listen-address=', '--log.level=error',
                                   f'--storage.path={self.folder}/am', f'--web.listen-address=127.0.0.1:{port}'])
        self.addCleanup(server.wait)
        self.addCleanup(server.kill)
        wait_for('Alertmanager listens', lambda: is_listening(port), 60)
        return f'http://127.0.0.1:{port}/api/v2/alerts'

    def compare_routes(self, file, label_sets):
        counts = {r['name']: sum(len(v or []) for k, v in r.items() if k not in ('name', 'wechat_configs'))
                  for r in yaml.safe_load(file.read_text())['receivers']}
        for labels in label_sets:
            theirs = subprocess.run(['amtool', 'config', 'routes', 'test', f'--config.file={file}',
                                     *(f'{name}={json.dumps(value, ensure_ascii=False)}' for name, value in labels.items())],
                                    capture_output=True, text=True, check=True, timeout=60).stdout.strip().split(',')
            query = urllib.parse.urlencode([('label', f'{"tag." * (name != "alertname")}{name}={value}') for name, value in labels.items()])
            ours = [re.sub(r'\.\d+$', '', r['handler']) for r in self.member.get('/alerts/route/alertmanager?' + query)['receivers'] if r['notified']]
            self.assertCountEqual(ours, [re.sub(r'[^\w.-]', '_', name) for name in theirs for _ in range(counts[name])], (labels, file.read_text()))

    def test_routes_select_the_receivers_that_amtool_names(self):
        rng = self.random
        self.convert(LARGE)
        self.apply()
        self.assertIn('0 added, 0 changed, 0 removed', self.apply())
        for _ in range(200 if SOAK else 3):
            names = ['r0']
            route = {'receiver': 'r0', 'routes': make_routes(rng, names, 0)}
            self.convert({'route': route, 'receivers': [{'name': name, 'webhook_configs': [{'url': URL}] * rng.choice([0, 1, 1, 1, 2])} for name in names]})
            self.apply()
            self.compare_routes(self.file, [{name: rng.choice(values) for name, values in LABELS.items() if rng.random() < 0.8} | {'a': 'b'}
                                            for _ in range(6)])
        for file in sorted(pathlib.Path(os.environ.get('CONFIGURATIONS', self.folder)).glob('*/alertmanager.yml')):
            with self.subTest(file):
                self.assertIn(self.run_client('convert', '-force', file, 'site')[0], (0, 3))
                self.member.client('kapacitor', 'check', self.site)
                self.apply()
                sets = list_route_labels(yaml.safe_load(file.read_text())['route'], {'a': 'b'})
                self.compare_routes(file, sets + [rng.choice(sets) | labels for labels in sets[1:]])

    def test_many_overlapping_routes_select_the_first(self):
        patterns = ['(?i)ONE', 'x|', *(f'.*-{n}-.*' for n in range(14))]
        self.convert(make_site({f'r{n}': {'webhook_configs': [{'url': URL}]} for n in range(18)}, [{'receiver': 'r17', 'match': {'team': 'a.b'}}] +
                               [{'receiver': f'r{n}', 'match_re': {'team': pattern}} for n, pattern in enumerate(patterns, 1)]))
        self.apply()
        self.compare_routes(self.file, [{'team': team} for team in ('one', 'x', 'X', 'a.b', 'A.B', 'axb', '-13-', '-13-0-', '-13-12-')] + [{'a': 'b'}])

    def test_the_same_alerts_are_inhibited(self):
        """The first three rules are those of kube-prometheus. Each random set has a namespace of its own, and one has none."""
        rules = [('severity = critical', 'severity =~ warning|info', ['alertname']), ('severity = warning', 'severity = info', ['alertname']),
                 ('alertname = InfoInhibitor', 'severity = info', []), ('alertname = Down', 'severity != info, alertname =~ Down|Slow', ['host'])]
        self.convert({'route': {'receiver': 'a'}, 'receivers': [{'name': 'a'}], 'inhibit_rules': [
            {'source_matchers': [source], 'target_matchers': [target], 'equal': ['namespace', *equal]} for source, target, equal in rules]})
        both = self.start_alertmanager(), self.member.url + '/api/v2/alerts'
        choices = {'alertname': ['Disk', 'InfoInhibitor', 'Down', 'Slow'], 'severity': ['critical', 'warning', 'info', ''], 'host': ['a', '']}
        sets = {(('namespace', str(n or '')), *((name, self.random.choice(values)) for name, values in choices.items()))
                for n in range(1000 if SOAK else 40) for _ in range(self.random.randint(2, 7))}
        alerts = [{'labels': {name: value for name, value in one if value}, 'startsAt': '2020-01-01T00:00:00Z', 'endsAt': '2100-01-01T00:00:00Z'}
                  for one in sorted(sets)]
        self.random.shuffle(alerts)

        def compare(count):
            theirs, ours = ({a['fingerprint']: a for a in call(url)} for url in both)
            states = [{key: a['status']['state'] for key, a in listed.items()} for listed in (theirs, ours)]
            return len(ours) == count and states[0] == states[1] and ours

        half = len(alerts) // 2
        for url in both:
            call(url, alerts[:half])
        self.apply()
        for posts, count in (alerts[half:], len(alerts)), ([a | {'endsAt': '2020-01-02T00:00:00Z'} for a in alerts[::3]], len(alerts) - len(alerts[::3])):
            for url in both:
                call(url, posts)
            ours = wait_for('the states are equal', lambda: compare(count), 120)
            inhibited = [a for a in ours.values() if a['status']['state'] == 'suppressed']
            print(f'{len(inhibited)} of {count} are inhibited')
            self.assertTrue(inhibited)
            for alert in inhibited:
                self.assertEqual(ours[alert['status']['inhibitedBy'][0]]['labels'].get('namespace'), alert['labels'].get('namespace'))
            self.assertEqual(len(call(both[1] + '?inhibited=false')), count - len(inhibited))

    async def handle_DATA(self, server, session, envelope):
        self.mails.append((envelope.rcpt_tos, email.message_from_bytes(envelope.content, policy=email.policy.default)))
        return '250 OK'

    def test_destinations_get_the_same_texts_and_credentials(self):
        requests, self.mails, (port,) = {}, [], free_ports(1)

        def receive(request):
            requests[request.path, request.headers['User-Agent'].startswith('Alertmanager')] = request
            return 200, b'ok'
        endpoint, mail = Endpoint(receive), Controller(self, '127.0.0.1', port, server_hostname='mail', ready_timeout=30)
        self.addCleanup(endpoint.close)
        mail.start()
        self.addCleanup(mail.stop)
        (self.folder / 'texts.tmpl').write_text(TEXTS)
        (self.folder / 'password').write_text('secret\n')
        slack = {'api_url': urllib.parse.urljoin(endpoint.url, '/slack'), 'channel': '#{{ .CommonLabels.team }}', 'icon_url': URL,
                 'title': '{{ template "slack.default.title" . }}!', 'title_link': URL + '{{ .Status }}', 'pretext': '*{{ .Receiver }}*',
                 'color': '{{ if .Alerts.Firing }}#ff0000{{ end }}', 'footer': 'f', 'fallback': '{{ len .Alerts }}', 'short_fields': True,
                 'fields': [{'title': 'First', 'value': '{{ template "line" index .Alerts 0 }}'}, {'title': 'a', 'value': 'b', 'short': False}],
                 'actions': [{'type': 'button', 'text': 'Runbook', 'url': '{{ .CommonAnnotations.runbook }}', 'style': 'danger'}]}
        hook = {'url': urllib.parse.urljoin(endpoint.url, '/hook'), 'http_config': {'basic_auth': {'username': 'ann', 'password_file': 'password'}}}
        letter = {'to': '{{ .CommonLabels.team }}@example.org, b@example.org', 'from': 'a@example.org', 'smarthost': f'127.0.0.1:{port}',
                  'headers': {'Subject': '{{ template "__subject" . }}'}, 'html': '<b>{{ .CommonAnnotations.summary }}</b>', 'require_tls': False}
        page = {'url': urllib.parse.urljoin(endpoint.url, '/page'), 'routing_key': 'k', 'severity': '{{ if .Alerts.Firing }}warning{{ end }}',
                'source': '{{ .CommonLabels.host | toUpper }}', 'class': 'c', 'component': '{{ .Status }}', 'group': 'g',
                'details': {'text': '{{ template "line" index .Alerts 0 }}', 'all': '{{ template "pagerduty.default.instances" .Alerts.Firing }}'}}
        self.convert(json.dumps({'templates': ['*.tmpl'], 'route': {'receiver': 'a', 'group_by': ['team'], 'group_wait': '0s'},
                                 'receivers': [{'name': 'a', 'slack_configs': [slack], 'webhook_configs': [hook], 'email_configs': [letter],
                                                'pagerduty_configs': [page]}]}))
        self.assertNotIn('never', self.read_site()['handlers/a']['text'])
        self.apply()
        for url in self.start_alertmanager(), self.member.url + '/api/v2/alerts':
            call(url, [{'labels': {'alertname': 'Disk', 'team': 'db', 'host': 'a'}, 'annotations': {'summary': 'is "full"', 'runbook': URL + '?a=b'}}])
        wait_for('all is sent', lambda: len(requests) == 6 and len(self.mails) >= 2, 60)
        theirs, ours = (json.loads(requests['/slack', is_peer].body) for is_peer in (True, False))
        for key in 'channel', 'icon_url', 'title', 'title_link', 'text', 'pretext', 'color', 'footer', 'fallback', 'fields', 'actions':
            self.assertEqual((ours | ours['attachments'][0])[key], (theirs | theirs['attachments'][0])[key], key)
        theirs, ours = (json.loads(requests['/page', is_peer].body)['payload'] for is_peer in (True, False))
        for key in 'severity', 'source', 'class', 'component', 'group', *page['details']:
            self.assertEqual((ours | ours['custom_details'])[key], (theirs | theirs['custom_details'])[key], key)
        self.assertEqual(*(requests['/hook', is_peer].headers['Authorization'] for is_peer in (True, False)))
        for recipients, message in self.mails:
            self.assertEqual((recipients, message['Subject']), (['db@example.org', 'b@example.org'], '[FIRING:1] db (Disk a)'))
            self.assertIn('<b>is &#34;full&#34;</b>', message.get_body(('html',)).get_content())
        self.member.post('/config/smtp/', {'set': {'require-tls': True}})
        self.assertIn('require-tls is set', self.member.post('/service-tests/smtp', {'to': ['a@example.org']})['message'])


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
