#!/usr/bin/env python3
"""Tokens, own passwords and single sign-on on two members, behind a real nginx with the configuration of the manual.
The soak runs the same tests with the real oauth2-proxy.

usage: test_accounts.py DEBUG_BUILD [RELEASE_BUILD] [unittest arguments]
"""
import base64
import contextlib
import http.client
import json
import os
import pathlib
import re
import socket
import subprocess
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from browser import Browser  # noqa: E402
from cluster import ROOT, Cluster, free_ports, requires, soak_only, wait_for  # noqa: E402
from endpoint import Endpoint  # noqa: E402
from sign_on import MockProxy, RealProxy, make_cookie_header, make_id_token  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
SECRET, PROXY = '0123456789abcdef0123', '127.0.0.2'
ADMIN = {'X-Forwarded-User': 'pat', 'X-Forwarded-Groups': make_id_token('pat'), 'X-Kapacitor-Proxy-Secret': SECRET}
SCRIPT = """dbrp "d"."r" stream|from()|alert().id('a').crit(lambda: TRUE).topic('t')|httpOut('out')"""
NGINX = """daemon off; master_process off; user root; pid nginx.pid;
events {}
http {
    access_log off;
    client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
    server {
        listen 127.0.0.1:%(port)d;
        proxy_bind %(address)s;
        %(location)s
    }
}
"""


def read_example(language):
    section = (ROOT / 'docs/operation/sso.md').read_text()
    return re.search(f'```{language}\n(.*?)```', section, re.S)[1].replace('SECRET', SECRET).replace('10.0.0.5', PROXY)


def request(port, method, path, body=None, headers=(), source='127.0.0.1'):
    """The status, the JSON and the new cookie."""
    connection = http.client.HTTPConnection('127.0.0.1', port, timeout=60, source_address=(source, 0))
    try:
        connection.request(method, '/kapacitor/v1' + path, body and json.dumps(body), dict(headers))
        response = connection.getresponse()
        return response.status, json.loads(response.read() or 'null'), {'Cookie': response.getheader('Set-Cookie', '').split(';')[0]}
    finally:
        connection.close()


def fetch(url, body=None, headers=()):
    """Returns the status and the text of the response."""
    address, path = url.removeprefix('http://').split('/', 1)
    with contextlib.closing(http.client.HTTPConnection(address, timeout=60)) as connection:
        connection.request('POST' if body else 'GET', '/' + path, body, dict(headers))
        response = connection.getresponse()
        return response.status, response.read().decode()


def basic(name, password):
    return {'Authorization': 'Basic ' + base64.b64encode(f'{name}:{password}'.encode()).decode()}


def bearer(token):
    return {'Authorization': f'Bearer {token}'}


def is_listening(port):
    with socket.socket() as s:
        return s.connect_ex(('127.0.0.1', port)) == 0


class Accounts(unittest.TestCase):
    proxy_type = MockProxy

    @classmethod
    def setUpClass(cls):
        http_section, sso = read_example('toml').split('[sso]')
        cls.port = free_ports(1)[0]
        cls.url = f'http://127.0.0.1:{cls.port}'
        http_section += f'  console-url = "{cls.url}"\n'
        cluster = Cluster(BUILD, ('serverA', 'serverB'), '[auth]\n  bcrypt-cost = 4\n[sso]' + sso)
        cls.addClassCleanup(cluster.__exit__, None, None, None)
        cls.a, cls.b = cluster.members
        for member in cluster.members:
            member.config.write_text(member.config.read_text().replace('[http]\n', http_section))
            member.set_task_redundancy(1)
        cluster.start()
        token = cls.administer('POST', '/cluster/join-token', member=cls.b)['join-token']
        cls.administer('POST', '/cluster/members', {'rpc-address': cls.b.rpc_address, 'join-token': token})
        cls.proxy = cls.proxy_type(cluster.folder, read_example('ini').replace('COOKIE_KEY', 'c' * 32))
        cls.addClassCleanup(cls.proxy.close)
        location = read_example('nginx').replace('http://kapacitor:9092', cls.a.url).replace(':4180;', f':{cls.proxy.port};')
        (cluster.folder / 'nginx.conf').write_text(NGINX % {'port': cls.port, 'address': PROXY, 'location': location})
        nginx = subprocess.Popen(['nginx', '-p', cluster.folder, '-c', 'nginx.conf', '-e', 'stderr'])
        cls.addClassCleanup(nginx.wait)
        cls.addClassCleanup(nginx.kill)
        wait_for('nginx listens', lambda: is_listening(cls.port) and is_listening(cls.proxy.port))

    @classmethod
    def administer(cls, method, path, body=None, member=None):
        status, response, _ = request((member or cls.a).http, method, path, body, ADMIN, PROXY)
        assert status // 100 == 2, (path, status, response)
        return response

    def add_user(self, name, *permissions):
        self.administer('POST', '/users', {'name': name, 'password': 'password', 'permissions': permissions})

    def browse(self, user, method, path, body=None, headers=()):
        return request(self.port, method, path, body, make_cookie_header(self.proxy.sign_in(self.port, user)) | dict(headers))[:2]

    def sign_in_browser(self, browser, user):
        for name, value in self.proxy.sign_in(self.port, user).items():
            browser.devtools('Network.setCookie', {'name': name, 'value': value, 'url': self.url})

    def run_client(self, login, *args, token='', text='', code=0, program='kapacitor'):
        done = subprocess.run([BUILD / 'cmd' / program, '-url', self.a.url.replace('//', f'//{login}'), *args], input=text, text=True,
                              capture_output=True, timeout=60, env=os.environ | {'KAPACITOR_TOKEN': token})
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stderr if code else done.stdout

    def read_audit(self, query):
        return [(c['user'], c['kind'], c['id'], c['change']) for c in self.administer('GET', f'/audit?{query}')['changes']][::-1]

    def test_a_revoked_token_stays_revoked_on_all_members(self):
        self.add_user('bob', 'all')
        line = self.run_client('bob:password@', 'token', 'add', 'ci', '-permission', 'respond_api', '-for', '2d')
        token = line.strip()
        self.run_client('', 'silence', 'add', '-topic', 'quiet', '1h', token=line)
        self.run_client('', 'member', 'list', token=token, program='kapacitor-ctl')
        self.assertIn('a token cannot manage', self.run_client('', 'token', 'add', 'more', '-permission', 'read_api', token=token, code=3))
        self.assertRegex(self.run_client('bob:password@', 'token', 'list', token=token), r'\nbob +ci +20\S+Z +respond_api\n$')
        wait_for('the other member accepts it', lambda: request(self.b.http, 'GET', '/me', None, bearer(token))[0] == 200)
        self.b.stop()
        self.assertEqual([f for f in self.b.folder.rglob('*') if f.is_file() and token[4:].encode() in f.read_bytes()], [])
        self.assertIn('bob has no token "typo"', self.run_client('bob:password@', 'token', 'revoke', 'typo', 'ci', code=3))
        self.b.start()
        wait_for('the member that missed it refuses it', lambda: request(self.b.http, 'GET', '/me', None, bearer(token))[0] == 401)
        later = self.administer('POST', '/tokens', {'name': 'ci', 'user': 'bob', 'permissions': ['api']}, self.b)['token']
        wait_for('its changes have arrived', lambda: request(self.a.http, 'GET', '/me', None, bearer(later))[0] == 200)
        self.assertEqual([request(m.http, 'GET', '/me', None, bearer(token))[0] for m in (self.a, self.b)], [401, 401])
        self.assertEqual(self.browse('pat', 'GET', '/tasks', None, bearer(token))[0], 401)
        created, used, deleted = self.read_audit('user=bob')
        self.assertEqual((created, used[:2], deleted),
                         (('bob', 'token', 'bob/ci', 'created'), ('bob (token ci)', 'silence'), ('bob', 'token', 'bob/ci', 'deleted')))
        self.assertNotIn(token, self.a.log.read_text())

    def test_users_manage_only_their_own_tokens(self):
        self.add_user('sam@example.org', 'read_api')
        stored = basic('sam@example.org', 'password')
        for body, status in (({'permissions': ['respond_api']}, 403), ({'user': 'pat'}, 403), ({'permissions': 'none'}, 400), ({'duration': 60}, 400),
                             ({'duration': '0s'}, 400), ({'duration': '9999d'}, 400), ({'name': 'a/b'}, 400), ({'expires': '1d'}, 400),
                             ({'permissions': []}, 400), ({'permissions': ['admin']}, 403), ({'permissions': ['write_points']}, 403), ({}, 200), ({}, 409)):
            self.assertEqual(request(self.a.http, 'POST', '/tokens', {'name': 'own', 'permissions': ['read_api']} | body, stored)[0], status, body)
        # The proxy's user of the same name is somebody else.
        self.assertEqual(self.browse('sam', 'GET', '/tokens'), (200, {'tokens': []}))
        self.assertEqual([self.browse(user, 'DELETE', '/tokens/own?user=sam@example.org')[0] for user in ('sam', 'ann+ops', 'pat')], [404, 403, 204])
        self.assertEqual(self.browse('sam', 'POST', '/me/password', {'password': 'new-password', 'current-password': 'password'})[0], 400)
        self.assertIn('max-token-duration', self.browse('sam', 'POST', '/tokens', {'name': 'own', 'permissions': ['api'], 'duration': '8d'})[1]['error'])
        token = self.browse('sam', 'POST', '/tokens', {'name': 'own', 'permissions': ['api']})[1]['token']
        self.assertEqual(request(self.a.http, 'GET', '/me', None, bearer(token))[1]['rights'], ['api'])
        sender = self.browse('sam', 'POST', '/tokens', {'name': 'cron', 'permissions': ['post_alerts']})[1]
        self.assertEqual((sender['user'], sender['created-by'], sender.get('expires')), ('(site)', 'sam@example.org', None))

    def test_users_change_their_own_password(self):
        self.add_user('eve', 'read_api')
        self.run_client('eve:password@', 'user', 'change', 'eve', '-password', '-permission', 'api', text='second-password\n', code=3)
        self.run_client('eve:password@', 'user', 'change', 'eve', '-password', text='second-password\n')
        here, other = (request(self.a.http, 'POST', '/login', {'name': 'eve', 'password': 'second-password'})[2] for _ in range(2))
        for body, headers in (({}, {}), ({'current-password': 'password'}, {}), ({}, basic('eve', 'guess'))):
            self.assertEqual(request(self.a.http, 'POST', '/me/password', {'password': 'third-password'} | body, here | headers)[0], 403)
        here = request(self.a.http, 'POST', '/me/password', {'password': 'third-password', 'current-password': 'second-password'}, here)[2]
        self.assertEqual([request(self.a.http, 'GET', '/templates', None, h)[0] for h in (here, other, basic('eve', 'third-password'))], [200, 401, 200])
        self.assertEqual(self.read_audit('user=eve'), [('eve', 'user', 'eve', 'changed')] * 2)

    def test_a_responder_works_behind_nginx(self):
        me = self.browse('ann+ops', 'GET', '/me', None, ADMIN)[1]
        self.assertEqual([me[key] for key in ('name', 'login', 'admin', 'may-change', 'may-respond')], ['ann+ops@example.org', 'proxy', False, False, True])
        self.administer('POST', '/oncall/people', {'id': 'ann', 'contacts': [{'kind': 'log', 'options': {'path': str(self.a.folder / 'pages')}}]})
        self.administer('POST', '/oncall/schedules', {'id': 'ops', 'rotations': [{'people': ['ann'], 'change': 'mon 09:00', 'from': '2024-01-01'}]})
        self.assertEqual(self.browse('ann+ops', 'GET', '/oncall/people/ann')[1]['contacts'][0]['options'], {})
        status, shift = self.browse('ann+ops', 'POST', '/oncall/overrides', {'schedule': 'ops', 'person': 'ann', 'from': '2100-01-01', 'to': '2100-01-02'})
        self.assertEqual(status, 200, shift)
        paths = ('overrides/' + shift['id'], 'schedules/ops', 'overrides/../schedules/ops', 'overrides%2F/schedules/ops')
        self.assertEqual([self.browse('ann+ops', 'DELETE', f'/oncall/{path}')[0] // 100 for path in paths], [2, 4, 4, 4])
        self.assertEqual([r[3] for r in self.read_audit('user=ann%2Bops@example.org')], ['created', 'deleted'])
        self.assertEqual(self.browse('pat', 'DELETE', '/oncall/schedules/ops', None, {'Origin': 'http://other.example'})[0], 403)
        self.assertEqual(self.browse('pat', 'DELETE', '/oncall/schedules/ops', None, {'Origin': f'http://127.0.0.1:{self.port}'})[0], 204)

    @soak_only
    def test_the_page_of_an_account(self):
        b = Browser()
        self.addCleanup(b.end)
        url = f'http://127.0.0.1:{self.port}'
        b.screen(1440, 900, False)
        self.sign_in_browser(b, 'kim')
        b.open(url + '/silences')
        b.click('a[href="/account"]')
        b.sees('kim@example.org', 'Permissions: respond_api. Signed in by single sign-on')
        self.assertNotRegex(b.text(), 'Sign out|password')
        b.select('[name=permission]', 'read_api')
        b.click('[name=name]')
        b.type('laptop\n')
        b.sees('shown only now', 'Revoke laptop')
        token = bearer(re.search(r'kap_\w+', b.text())[0])
        self.assertEqual(request(self.a.http, 'GET', '/me', None, token)[1]['rights'], ['read_api'])
        self.assertEqual((b.axe(), 'kap_' in b.eval('JSON.stringify(localStorage)')), ([], False))
        b.click('[aria-label=Tokens] li button')
        b.click('dialog .primary')
        wait_for('it is revoked', lambda: request(self.a.http, 'GET', '/me', None, token)[0] == 401)

        # The proxy's user has no permission, and signs in as a stored user.
        self.add_user('lee', 'read_api')
        self.sign_in_browser(b, 'guest')
        b.open(url + '/account')
        b.sees('guest@example.org is not allowed to see this')
        for field, text in (('username', 'lee'), ('current-password', 'password\n')):
            b.click(f'[autocomplete={field}]')
            b.type(text)
        b.sees('Permissions: read_api.')
        for field, text in (('current', 'password'), ('password', 'new-password'), ('again', 'new-password\n')):
            b.click(f'[name={field}]')
            b.type(text)
        b.sees('Your password is changed')
        self.assertEqual(request(self.a.http, 'GET', '/me', None, basic('lee', 'new-password'))[0], 200)

    def test_headers_of_other_clients_have_no_effect(self):
        """One member runs the task, so the other one forwards the requests for it."""
        self.add_user('writer', 'write_points')
        self.administer('POST', '/tasks', {'id': 'one', 'script': SCRIPT, 'status': 'enabled'})
        path, no_secret = '/tasks/one/out', ADMIN | {'X-Kapacitor-Proxy-Secret': SECRET[:-1] + 'x'}
        for member in (self.a, self.b):
            wait_for('the proxy gets the output', lambda m=member: request(m.http, 'GET', path, None, ADMIN, PROXY)[0] == 200)
            wait_for('the user is known', lambda m=member: request(m.http, 'GET', '/users/writer', None, ADMIN, PROXY)[0] == 200)
            for source, headers, cause in (('127.0.0.1', ADMIN | {'X-Forwarded-For': PROXY, 'X-Real-IP': PROXY}, 'trusted-proxies'),
                                           (PROXY, no_secret, 'not the secret'), (PROXY, ADMIN | {'x-forwarded-groups': 'dev'}, 'more than once'),
                                           (PROXY, ADMIN | {'X-Forwarded-User': 'j\xfcrgen'}, 'UTF-8')):
                status, response, _ = request(member.http, 'GET', path, None, headers, source)
                self.assertEqual((status, cause in response['error']), (401, True), response)
                self.assertEqual(request(member.http, 'GET', path, None, headers | basic('writer', 'password'), source)[0], 403)
        self.assertEqual(request(self.a.http, 'GET', '/users', None, no_secret | basic('pat', SECRET), PROXY)[0], 200)
        status, page = fetch(f'{self.url}/kapacitor/v1{path}', None, ADMIN)
        self.assertEqual((status, 'Sign In' in page), (403, True))
        for bypass, headers in ((f'/kapacitor/v1{path}', basic('pat', 'guess')), (f'/kapacitor/v1{path}?u=pat', {})):
            self.assertEqual(fetch(self.url + bypass, None, ADMIN | headers)[0], 401)
        self.assertIn('guest@example.org does not have', self.browse('guest', 'GET', path, None, ADMIN)[1]['error'])
        self.assertEqual(request(self.a.http, 'POST', '/users', {'name': 'first', 'password': 'password', 'type': 'admin'})[0], 401)

    def test_groups_arrive_with_their_exact_names(self):
        for user, rights in ('mallory', ['respond_api']), ('joiner', ['api']):
            me = self.browse(user, 'GET', '/me')[1]
            self.assertEqual((me['admin'], me['rights']), (False, rights))

    def test_programs_and_links_pass_the_proxy(self):
        self.add_user('telegraf', 'write_points')
        token = self.administer('POST', '/tokens', {'name': 'agent', 'permissions': ['write_points']})['token']
        for path, body, headers in (('/api/v2/write?bucket=other', 'm v=1\n#' + 'x' * (2 << 20), {'Authorization': f'Token {token}'}),
                                    ('/write?db=other', 'm v=1', basic('telegraf', 'password')), ('/write?db=other&u=telegraf&p=password', 'm v=1', {}), ('/ping', None, {})):
            wait_for(f'{path} is accepted', lambda p=path, b=body, h=headers: fetch(self.url + p, b, h)[0] == 204)
        messages = []
        ntfy = Endpoint(lambda sent: messages.append(json.loads(sent.body)) or 200)
        self.addCleanup(ntfy.close)
        self.administer('POST', '/config/ntfy/', {'set': {'enabled': True, 'url': ntfy.url}})
        self.administer('POST', '/alerts/topics/alertmanager/handlers', {'id': 'push', 'kind': 'ntfy', 'options': {'topic': 'ops'}})
        for path in '/config/ntfy/', '/alerts/topics/alertmanager/handlers/push':
            wait_for('the other member has it', lambda p=path: request(self.b.http, 'GET', p, None, ADMIN, PROXY)[1] == self.administer('GET', p))
        prometheus = bearer(self.administer('POST', '/tokens', {'name': 'prometheus', 'permissions': ['api']})['token'])
        wait_for('the alert is accepted', lambda: fetch(self.url + '/api/v2/alerts', '[{"labels": {"alertname": "Disk"}}]', prometheus)[0] == 200)
        link = wait_for('the message', lambda: messages)[0]['actions'][0]['url']
        self.assertTrue(link.startswith(self.url + '/a/'), link)
        wait_for('its page knows the name', lambda: 'Yolanda' in fetch(link, None, {'Cookie': 'a=b; kapacitor-name=Yolanda'})[1])
        wait_for('the link acknowledges the alert', lambda: fetch(link, 'by=zoe')[0] == 200)
        wait_for('it has her name', lambda: 'zoe' in [s.get('author') for s in self.administer('GET', '/alerts/silences')['silences']])


@requires('oauth2-proxy')
@soak_only
class WithRealProxy(Accounts):
    proxy_type = RealProxy


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
