#!/usr/bin/env python3
"""Users, credentials and HTTPS, with real processes.

usage: test_auth.py DEBUG_BUILD [RELEASE_BUILD] [unittest arguments]
"""
import base64
import hashlib
import hmac
import http.client
import json
import os
import pathlib
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import time
import unittest
from unittest import mock

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, Member, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
SECRET = 'shared between us'


def basic(name, password):
    return {'Authorization': 'Basic ' + base64.b64encode(f'{name}:{password}'.encode()).decode()}


def bearer(claims, secret=SECRET):
    def part(b):
        return base64.urlsafe_b64encode(b).rstrip(b'=')
    signed = part(b'{"alg":"HS256","typ":"JWT"}') + b'.' + part(json.dumps(claims).encode())
    mac = part(hmac.new(secret.encode(), signed, hashlib.sha256).digest())
    return {'Authorization': 'Bearer ' + (signed + b'.' + mac).decode()}


def guard(member):
    """Switches authentication on in a member's configuration."""
    text = member.config.read_text()
    text = text.replace('[http]\n', f'[http]\n  auth-enabled = true\n  shared-secret = "{SECRET}"\n')
    member.config.write_text(text + '\n[auth]\n  enabled = true\n  bcrypt-cost = 4\n')


class Guarded(unittest.TestCase):
    names = ('serverA',)

    def setUp(self):
        self.cluster = Cluster(BUILD, self.names)
        self.addCleanup(self.cluster.__exit__, None, None, None)
        for member in self.cluster.members:
            guard(member)
            member.start(wait=False)
        for member in self.cluster.members:
            wait_for('it answers', lambda m=member: self.reachable(m))
        self.server = self.cluster.members[0]

    @staticmethod
    def reachable(member):
        try:
            return member.request('GET', '/ping')[0] == 204
        except OSError:
            return False

    def ask(self, method, path, user=None, body=None, member=None):
        """Status and the answer as JSON, or as text."""
        headers = basic(*user) if isinstance(user, tuple) else user
        status, text = (member or self.server).request(method, '/kapacitor/v1' + path, body, headers)
        try:
            return status, json.loads(text)
        except ValueError:
            return status, text

    def refused(self, status, error, *args, **kwargs):
        self.assertEqual(self.ask(*args, **kwargs), (status, {'error': error}))

    def create_admin(self):
        status, user = self.ask('POST', '/users', None, {'name': 'root', 'password': 'toor-toor', 'type': 'admin'})
        self.assertEqual(status, 200, user)
        return user

    def create(self, name, *permissions):
        status, user = self.ask('POST', '/users', ('root', 'toor-toor'),
                                {'name': name, 'password': 'password', 'type': 'normal', 'permissions': permissions})
        self.assertEqual(status, 200, user)
        return user


class Users(Guarded):
    def test_the_first_admin_and_no_other_comes_without_credentials(self):
        self.assertEqual(self.create_admin(), {'link': {'rel': 'self', 'href': '/kapacitor/v1/users/root'}, 'name': 'root',
                                               'type': 'admin', 'permissions': []})
        self.refused(401, 'unable to parse authentication credentials', 'POST', '/users', None,
                     {'name': 'evil', 'password': 'x', 'type': 'admin'})
        self.assertEqual(self.ask('GET', '/tasks', ('root', 'toor-toor')), (200, {'tasks': []}))

    def test_pages_sign_in_with_a_cookie_that_other_pages_cannot_use(self):
        self.create_admin()
        self.create('bob', 'api')
        self.assertEqual(self.ask('GET', '/me')[1] | {'rights': 0}, {
            'authentication': True, 'has-admin': True, 'signed-in': False, 'name': '', 'admin': False, 'may-change': False, 'may-read': False,
            'may-respond': False, 'login': '', 'rights': 0})
        self.refused(401, 'the name or the password is wrong', 'POST', '/login', None, {'name': 'bob', 'password': 'no'})
        connection = self.server.connect(10)
        connection.request('POST', '/kapacitor/v1/login', json.dumps({'name': 'bob', 'password': 'password'}))
        answer = connection.getresponse()
        me, cookie = json.loads(answer.read()), answer.getheader('Set-Cookie')
        connection.close()
        self.assertEqual((me['name'], me['may-change'], me['admin']), ('bob', True, False))
        self.assertIn('; HttpOnly; SameSite=Strict', cookie)
        signed = {'Cookie': 'theme=dark; ' + cookie.split(';')[0]}
        self.assertEqual(self.ask('GET', '/tasks', signed)[0], 200)
        self.assertEqual(self.ask('GET', '/me', signed)[1]['name'], 'bob')
        silence = {'topic': 't', 'duration': '1h'}
        self.assertEqual(self.ask('POST', '/alerts/silences', signed, silence)[1]['author'], 'bob')
        here = f'http://127.0.0.1:{self.server.http}'
        for more, status in (({'Origin': here}, 200), ({'Origin': 'http://evil.example'}, 403), ({'Origin': 'null'}, 403),
                             ({'Sec-Fetch-Site': 'same-site', 'Origin': here}, 403), ({'Sec-Fetch-Site': 'same-origin'}, 200)):
            self.assertEqual(self.ask('POST', '/alerts/silences', signed | more, silence)[0], status, more)
        self.assertEqual(self.ask('GET', '/storage/backup', signed)[0], 403)
        # A proxy before this server may have users of its own, and a page is for all: it says what is wrong, and how to sign in.
        wrong = basic('proxy', 'user')
        self.assertEqual(self.ask('GET', '/tasks', signed | wrong)[0], 200)
        self.assertEqual(self.ask('POST', '/login', wrong, {'name': 'bob', 'password': 'password'})[0], 200)
        self.assertEqual(self.ask('GET', '/me', wrong)[0], 401)
        status, page = self.server.request('GET', '/', None, wrong | {'Accept': 'text/html'})
        self.assertEqual((status, 'password or token that came with this request is wrong' in page), (401, '<html' in page))
        self.assertEqual(self.server.request('GET', '/', None, wrong)[0], 401)
        forged = {'Cookie': signed['Cookie'][:-1] + ('1' if signed['Cookie'][-1] == '0' else '0')}
        self.assertEqual(self.ask('GET', '/tasks', forged)[0], 401)
        earlier = {'Cookie': f"kapacitor={int(time.time()) + 1000}.{'0' * 64}.{b'bob'.hex()}"}  # as versions before this one made them
        self.assertEqual(self.ask('GET', '/tasks', earlier)[0], 401)
        self.assertEqual(self.ask('GET', '/me', forged)[1]['signed-in'], False)
        self.assertEqual(self.ask('PATCH', '/users/bob', ('root', 'toor-toor'), {'password': 'new-password'})[0], 200)
        self.assertEqual(self.ask('GET', '/tasks', signed)[0], 401)

    def test_who_may_only_look_changes_nothing(self):
        self.create_admin()
        self.assertEqual(self.create('eve', 'read_api')['permissions'], ['read_api'])
        self.assertEqual(self.create('bob', 'read_api', 'api')['permissions'], ['api'])
        eve, bob = ('eve', 'password'), ('bob', 'password')
        handler = {'id': 'chat', 'kind': 'post', 'options': {'url': 'http://127.0.0.1:1', 'headers': {'Authorization': 'xoxb-secret'}}}
        self.assertEqual(self.ask('POST', '/alerts/topics/t/handlers', bob, handler)[0], 200)
        for path in ('/tasks', '/alerts/events', '/cluster/figures', '/alerts/handlers', '/debug/vars'):
            self.assertEqual(self.ask('GET', path, eve)[0], 200, path)
        for path in ('/alerts/topics/t/handlers', '/alerts/topics/t/handlers/chat'):
            self.assertIn('xoxb-secret', json.dumps(self.ask('GET', path, bob)[1]))
            seen = self.ask('GET', path, eve)[1]
            self.assertNotIn('xoxb-secret', json.dumps(seen))
            self.assertIn('post', json.dumps(seen))
        for method, path in (('POST', '/tasks'), ('PATCH', '/tasks/x'), ('DELETE', '/tasks/x'), ('POST', '/alerts/take'),
                             ('POST', '/alerts/silences'), ('DELETE', '/alerts/topics/t'), ('POST', '/cluster/databases')):
            self.refused(403, 'user eve may read only', method, path, eve, {})
        me = self.ask('GET', '/me', eve)[1]
        self.assertEqual((me['may-read'], me['may-change'], me['rights']), (True, False, ['read_api']))
        self.assertTrue(me['server']['id'])
        self.assertEqual(self.ask('GET', '/config', eve)[0], 403)
        self.create('ann', 'write_points')
        for who in (('ann', 'password'), eve):
            for method, path in (('POST', '/tasks'), ('POST', '/config/slack'), ('GET', '/storage/backup'), ('POST', '/users'),
                                 ('DELETE', '/influxdb/queues/x')):
                self.assertEqual(self.ask(method, path, who, None if method == 'GET' else {})[0], 403, (who, path))

    def test_who_may_only_look_gets_no_secret_of_a_schedule(self):
        self.create_admin()
        self.create('eve', 'read_api')
        root, eve = ('root', 'toor-toor'), ('eve', 'password')
        host = f'127.0.0.1:{self.server.http}'
        schedule = {'id': 'db', 'Calendar': f'http://cal:secret@{host}/secret/a.ics?x=secret'}
        self.assertEqual(self.ask('POST', '/oncall/schedules', root, schedule)[0], 200)
        self.assertEqual(self.ask('GET', '/oncall/schedules/db', root)[1]['calendar'], schedule['Calendar'])
        self.assertEqual(self.ask('GET', '/oncall/schedules/db', eve)[1]['calendar'], f'http://{host}/xxxxx')
        folder = self.server.folder / 'export'
        done = subprocess.run([BUILD / 'cmd/kapacitor', '-url', f'http://eve:password@{host}', 'export', folder], capture_output=True, text=True)
        self.assertEqual((done.returncode, 'needs the permission api' in done.stderr, folder.exists()), (3, True, False))
        for path, challenge in ('db.ics', 'Basic realm="Kapacitor", charset="UTF-8"'), ('db', None):
            connection = self.server.connect(10)
            self.addCleanup(connection.close)
            connection.request('GET', '/kapacitor/v1/oncall/schedules/' + path)
            response = connection.getresponse()
            self.assertEqual((response.status, response.getheader('WWW-Authenticate')), (401, challenge))

    def test_users_are_made_listed_changed_and_deleted(self):
        root = ('root', 'toor-toor')
        self.create_admin()
        self.assertEqual(self.create('bob', 'api', 'write_points')['permissions'], ['api', 'write_points'])
        self.assertEqual(self.create('eve', 'api', 'config_api', 'write_points')['permissions'], ['all'])
        self.assertEqual(self.ask('GET', '/users?fields=type', root)[1]['users'][0],
                         {'type': 'normal', 'name': 'bob', 'link': {'rel': 'self', 'href': '/kapacitor/v1/users/bob'}})
        self.assertEqual([u['name'] for u in self.ask('GET', '/users?pattern=*o*', root)[1]['users']], ['bob', 'root'])
        self.assertEqual(self.ask('GET', '/users/bob', root)[1]['type'], 'normal')
        self.refused(400, 'unsupported field "hash"', 'GET', '/users?fields=hash', root)
        self.refused(400, 'invalid pattern "[": syntax error in pattern', 'GET', '/users?pattern=[', root)
        self.refused(404, 'no user exists', 'GET', '/users/nobody', root)
        self.refused(400, 'invalid permissions: unknown permission fly', 'POST', '/users', root,
                     {'name': 'x', 'password': 'y', 'permissions': ['fly']})
        self.refused(400, 'username is required', 'POST', '/users', root, {'password': 'y'})
        self.refused(400, 'password is required', 'POST', '/users', root, {'name': 'x'})
        self.refused(400, 'username must contain only letters, numbers, \'-\', \'.\', \'@\' and \'_\'. "a b"', 'POST', '/users',
                     root, {'name': 'a b', 'password': 'y'})
        self.refused(409, 'failed to create user: creating user: user already exists', 'POST', '/users', root,
                     {'name': 'bob', 'password': 'y'})
        self.refused(400, 'invalid JSON', 'POST', '/users', root, b'{')
        self.refused(400, 'the request is not understood (unknown member "permission", did you mean "permissions"?)',
                     'POST', '/users', root, {'name': 'x', 'password': 'y', 'permission': ['api']})
        self.refused(400, 'the request is not understood (unknown member "colour")', 'PATCH', '/users/bob', root, {'colour': 'red'})
        self.assertEqual(self.ask('PATCH', '/users/bob', root, {'permissions': ['api']})[1]['permissions'], ['api'])
        self.assertEqual(self.ask('PATCH', '/users/bob', root, {'password': 'changed-password'})[0], 200)
        self.refused(401, 'authorization failed', 'GET', '/tasks', ('bob', 'password'))
        self.assertEqual(self.ask('GET', '/tasks', ('bob', 'changed-password'))[0], 200)
        self.assertEqual(self.ask('DELETE', '/users/bob', root), (204, ''))
        self.refused(401, 'authorization failed', 'GET', '/tasks', ('bob', 'changed-password'))

    def test_permissions(self):
        self.create_admin()
        for name, permissions in (('api', ['api']), ('config', ['config_api']), ('write', ['write_points']),
                                  ('all', ['all']), ('none', ['none'])):
            self.create(name, *permissions)
        may = {'api': (200, 403, 403, 204), 'config': (403, 200, 403, 204), 'write': (403, 403, 204, 204),
               'all': (200, 200, 204, 204), 'none': (403, 403, 403, 403)}
        for name, want in may.items():
            user = (name, 'password')
            got = (self.ask('GET', '/tasks', user)[0], self.ask('GET', '/config', user)[0],
                   self.ask('POST', '/write?db=d&rp=r', user, 'm v=1 1')[0], self.ask('GET', '/ping', user)[0])
            self.assertEqual(got, want, name)
            self.refused(403, f'user {name} does not have "read" privilege for API endpoint "/kapacitor/v1/users": this needs an admin',
                         'GET', '/users', user)
        self.refused(403, 'user write does not have "read" privilege for API endpoint "/kapacitor/v1/config": this needs the permission config_api',
                     'GET', '/config', ('write', 'password'))
        self.refused(403, 'user write does not have "delete" privilege for API endpoint "/kapacitor/v1/tasks/x": this needs the permission api',
                     'DELETE', '/tasks/x', ('write', 'password'))
        self.refused(403, 'user none does not have "write" privilege for API endpoint "/kapacitor/v1/loglevel": this needs the permission api',
                     'POST', '/loglevel', ('none', 'password'), {'level': 'info'})

    def test_ping_tells_whether_a_login_is_right(self):
        """Clients of Kapacitor test a login with it. InfluxDB's needs none, as load balancers expect."""
        self.create_admin()
        self.refused(401, 'unable to parse authentication credentials', 'GET', '/ping')
        self.assertEqual(self.ask('GET', '/ping', ('root', 'wrong'))[0], 401)
        self.assertEqual(self.ask('GET', '/ping', ('root', 'toor-toor'))[0], 204)
        self.assertEqual(self.server.request('GET', '/ping')[0], 204)

    def test_every_way_to_give_credentials(self):
        self.create_admin()
        self.assertEqual(self.ask('GET', '/tasks?u=root&p=toor-toor')[0], 200)
        self.refused(401, 'unable to parse authentication credentials', 'GET', '/tasks?u=root')
        self.refused(401, 'username required', 'GET', '/tasks', ('', 'x'))
        soon = int(time.time()) + 60
        self.assertEqual(self.ask('GET', '/tasks', bearer({'username': 'root', 'exp': soon}))[0], 200)
        self.refused(401, 'retrieving user "ghost" from store: no user exists', 'GET', '/tasks',
                     bearer({'username': 'ghost', 'exp': soon}))
        self.refused(401, 'invalid token: signature is invalid', 'GET', '/tasks',
                     bearer({'username': 'root', 'exp': soon}, 'guessed'))
        self.refused(401, 'invalid token: Token is expired', 'GET', '/tasks', bearer({'username': 'root', 'exp': 1}))
        self.refused(401, 'token expiration required', 'GET', '/tasks', bearer({'username': 'root'}))
        config = self.server.config
        config.write_text(config.read_text().replace(SECRET, 'another one'))
        self.server.process.send_signal(signal.SIGHUP)
        renewed = bearer({'username': 'root', 'exp': soon}, 'another one')
        wait_for('the new secret counts', lambda: self.ask('GET', '/tasks', renewed)[0] == 200)
        self.assertEqual(self.ask('GET', '/tasks', bearer({'username': 'root', 'exp': soon}))[0], 401)
        self.refused(401, 'invalid subscription token', 'GET', '/ping', ('~subscriber', 'guess'))
        self.refused(401, 'unable to parse authentication credentials', 'GET', '/tasks', {'Authorization': 'Basic !!!!'})
        self.refused(401, 'unable to parse authentication credentials', 'GET', '/nothing/here')
        self.assertEqual(self.ask('OPTIONS', '/tasks')[0], 200)
        self.assertGreater(self.ask('GET', '/debug/vars', ('root', 'toor-toor'))[1]['kapacitor']['httpd-0']['values']['auth_fail'], 5)

    def test_a_token_is_user_and_password_for_clients_of_influxdb_2(self):
        self.create_admin()
        self.create('telegraf', 'write_points')
        for token, status in (('telegraf:password', 204), ('telegraf:wrong', 401), ('nonsense', 401)):
            for kind in ('Token', 'Bearer'):
                got, _ = self.server.request('POST', '/api/v2/write?bucket=d', 'm v=1', {'Authorization': f'{kind} {token}'})
                self.assertEqual(got, status, (kind, token))

    def test_a_large_body_without_credentials_is_not_kept(self):
        self.create_admin()
        status = pathlib.Path(f'/proc/{self.server.process.pid}/statm')
        before = int(status.read_text().split()[1]) * 4096
        connection = http.client.HTTPConnection('127.0.0.1', self.server.http, timeout=20)
        self.addCleanup(connection.close)
        connection.request('POST', '/write?db=d', b'x' * (100 << 20))
        self.assertEqual(connection.getresponse().status, 401)
        self.assertLess(int(status.read_text().split()[1]) * 4096 - before, 50 << 20)

    def test_the_client_takes_credentials_from_the_url(self):
        self.create_admin()
        client = BUILD / 'cmd/kapacitor'

        def run(*args, **env):
            return subprocess.run([client, *args], capture_output=True, text=True, timeout=30, env={**os.environ, **env})
        address = f'127.0.0.1:{self.server.http}'
        self.assertEqual(run('-url', f'http://root:toor-toor@{address}', 'list', 'tasks').returncode, 0)
        self.assertEqual(run('list', 'tasks', KAPACITOR_URL=f'http://root:toor-toor@{address}').returncode, 0)
        self.assertEqual(run('-url', f'http://{address}?u=root&p=toor-toor', 'list', 'tasks').returncode, 0)
        got = run('-url', f'http://root:wrong@{address}', 'list', 'tasks')
        self.assertEqual((got.returncode, got.stderr.partition('. ')[0]), (3, 'Error: authorization failed: the user or the password is wrong'))

    def test_the_client_manages_users(self):
        def run(*args, password=None, by='root:toor-toor@'):
            return subprocess.run([BUILD / 'cmd/kapacitor', '-url', f'http://{by}127.0.0.1:{self.server.http}', 'user', *args],
                                  input=password, capture_output=True, text=True, timeout=30)
        done = run('add', 'root', '-type', 'admin', password='toor-toor\n', by='')
        self.assertEqual((done.returncode, done.stderr), (0, ''))
        self.assertEqual(run('add', 'bob', '-permission', 'api', '-permission', 'write_points', password='password').returncode, 0)
        self.assertEqual(run('list').stdout, 'Name Type   Permissions\nbob  normal api,write_points\nroot admin  \n')
        self.assertEqual([u['name'] for u in json.loads(run('list', '-json', 'b*').stdout)], ['bob'])
        self.assertEqual(self.ask('GET', '/tasks', ('bob', 'password'))[0], 200)
        self.assertEqual(run('change', 'bob', '-permission', 'none', '-password', password='new-password\n').returncode, 0)
        self.assertEqual(self.ask('GET', '/tasks', ('bob', 'new-password'))[0], 403)
        self.assertEqual(run('remove', 'bob').returncode, 0)
        self.assertEqual(self.ask('GET', '/tasks', ('bob', 'new-password'))[0], 401)
        for code, error, *args in ((3, 'no password', 'add', 'x'), (3, 'no user exists', 'change', 'x', '-type', 'admin'),
                                   (3, 'unknown permission fly', 'add', 'x', '-permission', 'fly'), (2, 'Must specify', 'add')):
            got = run(*args, password='password\n' if error != 'no password' else '')
            self.assertEqual(got.returncode, code)
            self.assertIn(error, got.stderr)

    def test_users_survive_a_restart(self):
        self.create_admin()
        self.server.stop()
        self.server.start(wait=False)
        wait_for('it answers', lambda: self.reachable(self.server))
        self.assertEqual(self.ask('GET', '/tasks', ('root', 'toor-toor'))[0], 200)


class InACluster(Guarded):
    names = ('serverA', 'serverB')

    def test_users_reach_every_member(self):
        a, b = self.cluster.members
        self.create_admin()
        subprocess.run([BUILD / 'cmd/kapacitor-ctl', '-url', f'http://root:toor-toor@127.0.0.1:{a.http}', 'member', 'add',
                        b.rpc_address], check=True, timeout=30)
        wait_for('the other knows the user', lambda: self.ask('GET', '/users/root', ('root', 'toor-toor'), member=b)[0] == 200)
        self.ask('PATCH', '/users/root', ('root', 'toor-toor'), {'password': 'changed-password'}, member=b)
        wait_for('the change comes back', lambda: self.ask('GET', '/tasks', ('root', 'changed-password'))[0] == 200)
        self.assertEqual(self.ask('GET', '/tasks', ('root', 'toor-toor'))[0], 401)

    def test_a_member_that_missed_a_revocation_refuses_the_token(self):
        a, b = self.cluster.members
        admin = ('root', 'toor-toor')
        self.create_admin()
        self.ask('POST', '/cluster/members', admin, {'rpc-address': b.rpc_address})
        token = {'Authorization': 'Bearer ' + self.ask('POST', '/tokens', admin, {'name': 'ci', 'permissions': ['api']})[1]['token']}
        wait_for('the other member accepts the token', lambda: self.ask('GET', '/tasks', token, member=b)[0] == 200)
        b.stop()
        self.assertEqual(self.ask('DELETE', '/tokens/ci', admin)[0], 204)
        b.start()
        wait_for('the other member refuses the token', lambda: self.ask('GET', '/tasks', token, member=b)[0] == 401)
        self.assertEqual(self.ask('GET', '/tasks', admin, member=b)[0], 200)
        self.assertEqual(self.ask('GET', '/tasks', token)[0], 401)


class Https(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = tempfile.TemporaryDirectory(prefix='kapacitor-e2e-')
        cls.addClassCleanup(cls.folder.cleanup)
        cls.certificate, cls.key = (pathlib.Path(cls.folder.name) / n for n in ('cert.pem', 'key.pem'))
        subprocess.run(['openssl', 'req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-days', '2',
                        '-subj', '/CN=localhost', '-addext', 'subjectAltName=DNS:localhost', '-keyout', cls.key, '-out',
                        cls.certificate], check=True, capture_output=True, timeout=30)

    def start(self, http, rest=''):
        member = Member(BUILD, self.folder.name, self.id().rsplit('.', 1)[1])
        self.addCleanup(member.stop)
        text = member.config.read_text().replace('[http]\n', '[http]\n  https-enabled = true\n' + http)
        member.config.write_text(text + rest)
        member.start(wait=False)
        context = ssl.create_default_context(cafile=self.certificate)

        def answers():
            if member.process.poll() is not None:
                self.fail(member.tail())
            connection = http_client(member.http, context)
            try:
                connection.request('GET', '/kapacitor/v1/ping')
                return connection.getresponse().status == 204
            except ConnectionRefusedError:
                return False
            finally:
                connection.close()
        wait_for('it answers over TLS', answers)
        return member

    def client(self, member, *args, **env):
        return subprocess.run([BUILD / 'cmd/kapacitor', *args, 'list', 'tasks'], capture_output=True, text=True, timeout=30,
                              env={**os.environ, 'KAPACITOR_URL': f'https://localhost:{member.http}', **env})

    def test_certificate_and_key_in_one_file(self):
        both = pathlib.Path(self.folder.name) / 'both.pem'
        both.write_text(self.certificate.read_text() + self.key.read_text())
        member = self.start(f'  https-certificate = "{both}"\n')
        refused = self.client(member)
        self.assertEqual(refused.returncode, 6)
        self.assertRegex(refused.stderr, '(?i)certificate')
        self.assertEqual(self.client(member, '-skipVerify').returncode, 0)
        self.assertEqual(self.client(member, KAPACITOR_UNSAFE_SSL='true').returncode, 0)
        self.assertEqual(self.client(member, KAPACITOR_UNSAFE_SSL='perhaps').returncode, 4)

    def test_a_key_of_its_own_and_many_connections(self):
        member = self.start(f'  https-certificate = "{self.certificate}"\n  https-private-key = "{self.key}"\n')
        context = ssl.create_default_context(cafile=self.certificate)
        connections = [http_client(member.http, context) for _ in range(50)]
        for c in connections:
            c.request('POST', '/write?db=d&rp=r', b'm v=1 1\n' * 10000)
        self.assertEqual({c.getresponse().status for c in connections}, {204})
        for c in connections:
            c.close()

    def test_versions_and_ciphers(self):
        member = self.start(f'  https-certificate = "{self.certificate}"\n  https-private-key = "{self.key}"\n', """
[tls]
  min-version = "1.2"
  max-version = "tls1.2"
  ciphers = ["TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"]
""")

        def talk(**limits):
            context = ssl.create_default_context(cafile=self.certificate)
            for name, value in limits.items():
                setattr(context, name, value)
            with socket.create_connection(('127.0.0.1', member.http), timeout=20) as raw:
                with context.wrap_socket(raw, server_hostname='localhost') as s:
                    return s.version(), s.cipher()[0]
        self.assertEqual(talk(), ('TLSv1.2', 'ECDHE-ECDSA-AES256-GCM-SHA384'))
        with self.assertRaises(ssl.SSLError):
            talk(minimum_version=ssl.TLSVersion.TLSv1_3)

    def test_wrong_versions_and_ciphers_are_refused(self):
        member = Member(BUILD, self.folder.name, 'tls')
        self.addCleanup(member.stop)
        for line, error in (('min-version = "1.0"', 'min-version must be 1.2 or 1.3'),
                            ('min-version = "1.3"\nmax-version = "1.2"', 'min-version is higher than max-version'),
                            ('ciphers = ["TLS_NONE"]', 'unknown cipher suite')):
            member.write_config(f'[tls]\n{line}\n')
            member.config.write_text(member.config.read_text().replace('[http]', '[http]\n  https-enabled = true'))
            member.start(wait=False)
            self.assertNotEqual(member.process.wait(timeout=20), 0)
            self.assertIn(error, member.tail())

    def test_a_bad_certificate_is_a_clear_error(self):
        member = Member(BUILD, self.folder.name, 'bad')
        self.addCleanup(member.stop)
        for path, error in ((self.key, 'is the certificate with its key valid'), ('/nowhere.pem', '/nowhere.pem: No such file')):
            member.write_config()
            member.config.write_text(member.config.read_text().replace(
                '[http]\n', f'[http]\n  https-enabled = true\n  https-certificate = "{path}"\n'))
            member.start(wait=False)
            self.assertNotEqual(member.process.wait(timeout=20), 0)
            self.assertIn(error, member.tail())


def http_client(port, context):
    return http.client.HTTPSConnection('localhost', port, timeout=20, context=context)


if __name__ == '__main__':
    with mock.patch.dict(os.environ):
        for name in ('KAPACITOR_URL', 'KAPACITOR_UNSAFE_SSL'):
            os.environ.pop(name, None)
        unittest.main(argv=sys.argv[:1] + sys.argv[3:])
