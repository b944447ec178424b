#!/usr/bin/env python3
"""The last admin, the names under which users act, the limits of alerts and silences, lists of groups, and the warning of an open RPC port.

usage: test_safeguards.py BUILD
"""
import base64
import json
import pathlib
import subprocess
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
FIRST_ADMIN = '[auth]\nbcrypt-cost = 4\nfirst-admin = "root"\nfirst-admin-password = "password"\n'
SECRET = 'f' * 32


def add_keys(member, section, keys):
    member.config.write_text(member.config.read_text().replace(f'[{section}]\n', f'[{section}]\n{keys}\n'))


def request(member, user, method, path, body=None):
    status, text = member.request(method, path if path.startswith('/api/') else '/kapacitor/v1' + path, body, {'Authorization': f'Token {user}:password'})
    return status, json.loads(text or 'null')


class Logins(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(Cluster(BUILD, ('single',), FIRST_ADMIN)).members[0]
        add_keys(cls.server, 'http', 'auth-enabled = true')
        cls.server.start()
        wait_for('a user is added', lambda: request(cls.server, 'root', 'POST', '/users', {'name': 'rita', 'password': 'password', 'permissions': ['api']})[0] == 200)

    def call(self, user, method, path, body=None, status=200):
        response = request(self.server, user, method, path, body)
        self.assertEqual(response[0], status, response)
        return response[1]

    def test_the_last_admin_stays(self):
        self.call('root', 'POST', '/users', {'name': 'second', 'password': 'password', 'type': 'admin'})
        self.call('second', 'PATCH', '/users/root', {'type': 'normal'})
        self.assertIn('second is the only admin', self.call('second', 'DELETE', '/users/second', status=409)['error'])
        self.call('second', 'PATCH', '/users/second', {'type': 'normal'}, 409)
        self.call('second', 'PATCH', '/users/root', {'type': 'admin'})
        self.call('second', 'DELETE', '/users/second', status=204)

    def test_only_an_admin_acts_under_another_name(self):
        self.call('root', 'POST', '/oncall/people', {'id': 'ann', 'contacts': [{'kind': 'log', 'options': {'path': str(self.server.folder / 'pages')}}]})
        self.call('root', 'POST', '/oncall/schedules', {'id': 'ops', 'rotations': [{'people': ['ann'], 'change': 'mon 09:00', 'from': '2024-01-01'}]})
        for user, claimed, shown in (('root', 'boss', 'boss'), ('rita', 'boss', 'rita (for boss)'), ('rita', 'rita', 'rita'), ('rita', '', 'rita'),
                                     ('rita', 'root (for boss)', 'rita (for boss)')):
            self.assertEqual(self.call(user, 'POST', '/alerts/silences', {'topic': 't', 'duration': '1h', 'author': claimed})['author'], shown)
            made = self.call(user, 'POST', '/api/v2/silences', {'matchers': [{'name': 'a', 'value': 'b', 'isRegex': False}], 'createdBy': claimed,
                                                                'comment': '', 'startsAt': '2100-01-01T00:00:00Z', 'endsAt': '2100-01-02T00:00:00Z'})
            self.assertEqual(self.call(user, 'GET', '/api/v2/silence/' + made['silenceID'])['createdBy'], shown)
            made = self.call(user, 'POST', '/oncall/overrides', {'schedule': 'ops', 'person': 'ann', 'from': '2100-01-01', 'to': '2100-01-02', 'By': claimed})
            self.assertEqual(self.call(user, 'GET', '/oncall/overrides/' + made['id'])['by'], shown)
        acknowledgement = {'kind': 'on-it', 'until': 'ok', 'author': 'boss', 'alerts': [{'topic': 't', 'event': 'e', 'level': 'CRITICAL'}]}
        self.assertEqual(self.call('rita', 'POST', '/alerts/silences', acknowledgement)['author'], 'rita')

    def test_a_silence_file_with_an_author_is_applied_once(self):
        folder = self.server.folder / 'site/silences'
        folder.mkdir(parents=True)
        (folder / 'nights.yaml').write_text('topic: t\nauthor: boss\nwindows: sun 02:00-04:00\n')
        command = [BUILD / 'cmd/kapacitor', '-url', self.server.url.replace('//', '//rita:password@'), 'apply', folder.parent]
        for result in '1 added', '1 unchanged':
            self.assertIn(result, subprocess.run(command, capture_output=True, text=True, timeout=60).stdout)

    def test_alerts_and_silences_have_limits(self):
        fitting = {'labels': {'alertname': 'Fits', 'a': 'x' * 100000}, 'annotations': {'a': 'x' * 1000000}}
        self.call('rita', 'POST', '/api/v2/alerts', [fitting])
        wait_for('the alert is whole', lambda: [a['annotations'] for a in self.call('rita', 'GET', '/api/v2/alerts')] == [fitting['annotations']])
        for key, limit in ('comment', 65536), ('author', 1024):
            silence = {'topic': 't', 'duration': '1h'}
            self.call('root', 'POST', '/alerts/silences', silence | {key: 'x' * limit})
            self.assertIn(f'at most {limit}', self.call('root', 'POST', '/alerts/silences', silence | {key: 'x' * (limit + 1)}, 400)['error'])
        self.assertIn('at most 1024', self.call('root', 'POST', '/oncall/overrides', {'by': 'x' * 1025}, 400)['error'])


class Groups(unittest.TestCase):
    def check_admins(self, keys, expected):
        """`expected` says for each value of the header whether it makes an admin, or None if the login is refused."""
        sso = f'[sso]\nenabled = true\nsecret = "{SECRET}"\ngroups-header = "Groups"\n{keys}\n'
        server = self.enterContext(Cluster(BUILD, ('single',), FIRST_ADMIN + sso)).members[0]
        add_keys(server, 'http', 'auth-enabled = true\nuser-header = "User"\ntrusted-proxies = ["127.0.0.1/32"]')
        server.start()
        for groups, is_admin in expected.items():
            status = server.request('GET', '/kapacitor/v1/users', None, {'User': 'ann', 'Groups': groups, 'X-Kapacitor-Proxy-Secret': SECRET})[0]
            self.assertEqual(status, {True: 200, False: 403, None: 401}[is_admin], groups)
        wait_for('the only stored admin can be removed', lambda: request(server, 'root', 'DELETE', '/users/root')[0] == 204)

    def test_lists_with_commas(self):
        self.check_admins('admin-groups = ["platform"]', {'dev,platform': True, 'dev, platform,': True, 'x|platform': False, '': False})

    def test_lists_of_authentik(self):
        self.check_admins('groups-separator = "|"\nadmin-groups = ["platform", "Ops, Berlin"]',
                          {'dev|platform': True, 'Ops, Berlin|dev': True, 'Sales, platform': False})

    def test_id_tokens(self):
        def make_token(**claims):
            return f'e30.{base64.urlsafe_b64encode(json.dumps(claims).encode()).decode().rstrip("=")}.c2ln'
        self.check_admins('groups-claim = "roles"\nadmin-groups = ["platform", "cn=ops,dc=example"]', {
            make_token(roles=[1, 'cn=ops,dc=example']): True, make_token(roles='platform'): True, make_token(groups=['platform']): False,
            make_token(roles=['x,platform', 'x|platform', ' platform']): False, 'platform': None, 'a..b': None})




if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
