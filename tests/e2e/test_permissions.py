#!/usr/bin/env python3
"""Each row of docs/reference/permissions.md, which is written from the routes and descriptors, with each kind of user and token.

usage: test_permissions.py DEBUG_BUILD [RELEASE_BUILD] [unittest arguments]
"""
import base64
import itertools
import json
import pathlib
import re
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import ROOT, Cluster, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
API = '/kapacitor/v1'
USERS = {'none': ['none'], 'reader': ['read_api'], 'responder': ['respond_api'], 'api': ['api'], 'config': ['config_api'], 'writer': ['write_points'],
         'all': ['all'], 'files': ['all', 'file_api'], 'exec': ['all', 'exec_api'], 'only-exec': ['exec_api'], 'sender': ['post_alerts'],
         'backup': ['backup']}
WAYS = ('password', 'token', 'proxy')
SECRET = 'known to the proxy only'
SSO = f'[sso]\n  enabled = true\n  secret = "{SECRET}"\n  groups-header = "X-Groups"\n' + '''  admin-groups = ["root"]
  api-groups = ["api", "all", "files", "exec"]
  respond-groups = ["responder"]
  read-groups = ["reader"]
  config-groups = ["config", "all", "files", "exec"]
  write-groups = ["writer", "all", "files", "exec"]
  file-groups = ["files"]
  exec-groups = ["exec", "only-exec"]
'''
DBRPS = [{'db': 'd', 'rp': 'r'}]


def table(title):
    text = (ROOT / 'docs/reference/permissions.md').read_text().split(f'## {title}\n')[1].split('\n## ')[0]
    return [[cell.strip().replace('`', '') for cell in line.split('|')[1:-1]] for line in text.splitlines() if line.startswith('|')][2:]


def may_call(user, way, who):
    if user == 'root' or who in ('anybody', 'whoever has the link'):
        return True
    if who.endswith('but no token') and way == 'token':
        return False
    if who.startswith('any permission'):
        return user != 'none' if user else who.endswith('or no login')
    has = set(USERS.get(user, ())) | ({'read_api'} if user == 'responder' else set())
    return bool((has | ({'api', 'config_api', 'write_points'} if 'all' in has else set())) & set(who.split(', ')))


class Permissions(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cluster = Cluster(BUILD, ('serverA',), '[auth]\n  bcrypt-cost = 4\n  first-admin = "root"\n  first-admin-password = "password"\n' + SSO)
        cls.addClassCleanup(cluster.__exit__, None, None, None)
        cls.server, cls.folder = cluster.members[0], cluster.folder
        http = '[http]\n  auth-enabled = true\n  user-header = "X-User"\n  trusted-proxies = ["127.0.0.1/32"]\n'
        cls.server.config.write_text(cls.server.config.read_text().replace('[http]\n', http))
        cls.server.start()
        wait_for('the first admin', lambda: 'the first admin was created' in cls.server.log.read_text())
        for name, permissions in USERS.items():
            cls.server.request('POST', f'{API}/users', {'name': name, 'password': 'password', 'type': 'normal', 'permissions': permissions}, cls.login('root'))
        # Tokens and the proxy's users have the name of an admin, which must not give them that admin's permissions.
        cls.logins = {('', 'password'): {}}
        for name in (*USERS, 'root'):
            token = cls.server.post('/tokens', {'name': name, 'permissions': USERS.get(name, ['admin'])}, headers=cls.login('root'))['token']
            cls.logins |= {(name, 'password'): cls.login(name), (name, 'token'): {'Authorization': f'Bearer {token}'},
                           (name, 'proxy'): {'X-User': 'root', 'X-Groups': f'staff, {name}', 'X-Kapacitor-Proxy-Secret': SECRET}}
        # These are programs, so no group of a single sign-on has their permissions.
        del cls.logins['sender', 'proxy'], cls.logins['backup', 'proxy']

    @staticmethod
    def login(user):
        return {'Authorization': 'Basic ' + base64.b64encode(f'{user}:password'.encode()).decode()} if user else {}

    def ask(self, user, method, path, body=None, way='password'):
        return self.server.request(method, API + path, body, self.logins[user, way], 30)

    def check(self, needs, method, path, body):
        """Those with the permission may get another error, as the definition need not be complete."""
        for user, way in itertools.product(('all', 'files', 'exec', 'root'), WAYS):
            status, text = self.ask(user, method, path, body, way)
            refused = user == 'all' or (user == 'files' and needs == 'exec_api')
            self.assertEqual((status == 403 and needs in text, status in (401, 403)), (refused, refused), (user, path, body, status, text))

    def test_routes(self):
        rows = [(path, method, who) for path, who, methods in table('Routes') for method in methods.split(', ')]
        served = json.loads(self.ask('root', 'GET', '/:routes')[1])
        self.assertEqual({(path, method) for path, method, _ in rows}, {(path, method) for path in served for method in served[path]})
        connection = self.server.connect(30)
        self.addCleanup(connection.close)
        for path, method, who in rows:
            for (user, way), headers in self.logins.items():
                if path.endswith('/audit') and method == 'POST' or '/cluster/records' in path:
                    allowed = False  # for members
                elif path.endswith('/login'):
                    continue  # its answer is about the password in the body
                else:
                    allowed = may_call(user, way, who)
                connection.request(method, path + ('x' if path.endswith('/') and path != '/' else ''), '?' if method in ('POST', 'PUT', 'PATCH') else None,
                                   headers)
                response = connection.getresponse()
                status = response.status
                if response.length is None:  # Some bodies never end.
                    connection.close()
                else:
                    response.read()
                if path.endswith('/debug/pprof/profile') or path.endswith('/debug/pprof/cmdline'):
                    self.assertIn(status, (403, 404) if user else (401,))  # it is not enabled
                elif allowed:
                    self.assertNotIn(status, (401, 403), (user, way, method, path))
                else:
                    self.assertEqual(status, 403 if user else 401, (user, way, method, path))

    def test_programs_and_files(self):
        missing = str(self.folder / 'missing')
        handlers = {'exec': {'prog': '/bin/true'}, 'log': {'path': missing}}
        rows = [[kind, name, option, who] for kind, name, options, who in table('Programs and files') for option in options.split(', ')]
        self.assertGreater(len(rows), 30)
        for kind, name, option, needs in rows:
            if kind == 'section':
                self.check_section(name, option, [missing] if option == 'files' else missing)
                continue
            if needs == 'config_api':
                self.check_url(name)
                continue
            if kind == 'handler':
                call = f"alert().{name}('{next(iter(handlers[name].values()))}')"
                self.check(needs, 'POST', '/alerts/topics/t/handlers', {'id': name, 'kind': name, 'options': handlers[name]})
                self.check(needs, 'POST', '/oncall/people', {'id': name, 'contacts': [{'Kind': name, 'options': handlers[name]}]})
            else:
                method, prefix = re.fullmatch(r'(\w+)(?: with (.*))?', option).groups('')
                call = f"{name}().{method}('{prefix}' + '{missing}')"
                self.check(needs, 'POST', '/backtests', {'script': f'stream|from()|{call}', 'dbrps': DBRPS, 'from': 'invalid'})
                self.check(needs, 'POST', '/backtests', {'script': 'stream|from()|log()', 'compare': {'script': f'stream|from()|{call}'}, 'from': 'invalid'})
            self.check(needs, 'POST', '/tasks', {'id': name, 'dbrps': DBRPS, 'script': f'stream|from()|{call}'})
            self.check(needs, 'POST', '/templates', {'id': name, 'script': f'stream|from()|{call}'})
        self.check('file_api', 'POST', '/oncall/schedules', {'id': 's', 'calendar': missing})

    def check_url(self, kind):
        """The section is disabled, so nothing is sent."""
        def define(user, url, **options):
            handler = {'id': f'h{next(numbers)}', 'kind': kind, 'options': {'url': url, **options}}
            return self.ask(user, 'POST', f'/alerts/topics/{kind}/handlers', handler)[0]
        numbers, own, other = itertools.count(), self.server.url, 'http://other.invalid'
        secret = 'token' if kind == 'bigpanda' else 'password'
        self.assertEqual(define('api', other), 200)
        self.assertEqual(self.ask('root', 'POST', f'/config/{kind}/', {'set': {'url': own, secret: 'configured'}})[0], 204)
        self.assertEqual([define('api', url) for url in (own + '/x', other, own + '@other.invalid', '{{ .Message }}')], [200, 403, 403, 403])
        self.assertEqual(define('all', other), 200)
        definitions = {'/oncall/people': {'id': kind, 'contacts': [{'kind': kind, 'options': {'url': other}}]}}
        if kind == 'zenoss':
            self.assertEqual([define('api', other, password=password) for password in ('own', '{{ "" }}')], [200, 403])
            script = {'id': kind, 'script': f"""dbrp "d"."r" stream|from()|alert().zenoss().URL('{other}')"""}
            definitions |= {'/tasks': script, '/templates': script}
        for path, body in definitions.items():
            self.assertEqual([self.ask(user, 'POST', path, body)[0] for user in ('api', 'all')], [403, 200], path)

    def test_service_tests_show_keys_only_with_config_api(self):
        self.ask('root', 'POST', '/config/victorops/', {'set': {'routing-key': 'configured'}})
        for path, way in itertools.product(('/service-tests', '/service-tests/victorops'), WAYS):
            self.assertEqual(['"configured"' in self.ask(user, 'GET', path, way=way)[1] for user in ('reader', 'api', 'all')], [False, False, True])

    def check_section(self, name, option, value):
        """The element is disabled, so nothing is read."""
        key = {'httppost': 'endpoint', 'slack': 'workspace', 'discord': 'workspace', 'influxdb': 'name', 'mqtt': 'name', 'scraper': 'name'}.get(name, 'id')
        needed = {'httppost': {'url': 'http://127.0.0.1:1/'}, 'kafka': {'brokers': ['127.0.0.1:1']}, 'scraper': {'db': 'd', 'rp': 'r'},
                  'influxdb': {'enabled': False, 'default': False, 'urls': ['http://127.0.0.1:1']}}.get(name, {})
        pair = {'ssl-cert': {'ssl-key': value}, 'ssl-key': {'ssl-cert': value}}.get(option, {})
        element = {key: 'e', option: value} | needed | pair
        status, text = self.ask('all', 'POST', f'/config/{name}', {'add': element})
        self.assertEqual((status, 'file_api' in text), (403, True), (name, option, text))
        self.assertIn(self.ask('files', 'POST', f'/config/{name}', {'add': element})[0], (204, 400), (name, option))
        self.ask('root', 'POST', f'/config/{name}', {'remove': ['e']})

    def test_paths_that_others_have_set_may_stay(self):
        template = self.folder / 'template'
        template.write_text('{{ .ID }}')
        endpoint = {'endpoint': 'kept', 'url': 'http://127.0.0.1:1/', 'alert-template-file': str(template)}
        self.assertEqual(self.ask('root', 'POST', '/config/httppost', {'add': endpoint})[0], 204)
        for change, status in (({'url': 'http://127.0.0.1:2/', 'alert-template-file': str(template)}, 204),
                               ({'alert-template-file': str(self.server.config)}, 403), ({'alert-template-file': ''}, 204)):
            self.assertEqual(self.ask('all', 'POST', '/config/httppost/kept', {'set': change})[0], status, change)

    def test_a_path_in_a_var(self):
        uses, ignores = 'var s string\nstream|from()|sideload().source(s)', 'var s string\nstream|from().measurement(s)'
        task = {'dbrps': DBRPS, 'vars': {'s': {'type': 'string', 'value': f'file://{self.folder}'}}}
        for name, script, status in (('uses', uses, 403), ('ignores', ignores, 200)):
            self.assertEqual(self.ask('api', 'POST', '/templates', {'id': name, 'script': script})[0], 200)
            self.assertEqual(self.ask('api', 'POST', '/tasks', task | {'id': name, 'template-id': name})[0], status)
        self.assertEqual([self.ask(user, 'PATCH', '/templates/ignores', {'script': uses})[0] for user in ('api', 'files')], [403, 200])

    def test_only_admins_see_the_audit_in_the_log(self):
        streams = {}
        for user in ('reader', 'all', 'root'):
            connection = self.server.connect(30)
            self.addCleanup(connection.close)
            connection.request('GET', f'{API}/logs', None, self.login(user))
            streams[user] = connection.getresponse()
        script = "stream|from()|alert().post('http://127.0.0.1:1/').header('X-Key', 'a-marker')"
        self.assertEqual(self.ask('root', 'POST', '/tasks', {'id': 'logged', 'dbrps': DBRPS, 'script': script})[0], 200)
        self.assertEqual(self.ask('root', 'POST', '/config/slack/', {'set': {'channel': '#last'}})[0], 204)
        for user, stream in streams.items():
            text = ''
            while 'configuration changed' not in text:
                text += stream.readline().decode()
            self.assertEqual('service=audit' in text, user == 'root', text)
        wait_for('the record', lambda: 'id=logged' in self.server.log.read_text())
        self.assertNotIn('a-marker', self.server.log.read_text() + self.ask('root', 'GET', '/audit')[1])


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
