"""Keys in scripts and vars reach neither a reader nor the files that `export` and `convert` write for Git."""
import json
import pathlib
import re
import subprocess
import sys
import unittest

from cluster import ROOT, Cluster, wait_equal, wait_for, wait_one_view
from endpoint import Endpoint

BUILD = pathlib.Path(sys.argv[1]).resolve()
API = '/kapacitor/v1'
ROOT_LOGIN, READERS = 'root:password-of-root', ('read_api:password-of-read_api', 'respond_api:password-of-respond_api')
INLINE = """dbrp "machine"."autogen"
var key = 'hush-it\\'s'
var points = stream|from().measurement('m')
points|httpPost('URL/node?key=hush-url').header('Authorization', 'Bearer ' + key)
points|alert().crit(lambda: TRUE).message('visible')
    .post('URL/hooks/hush-0123456789abcdef0123456789').header('X-Key', '''hush-triple''')
points|alert().crit(lambda: FALSE)
    .pagerDuty2().routingKey('hush-routing')
    .victorOps().routingKey(key)
    .ntfy().topic('hush-topic')
    .teams().channelURL('URL/hush-teams')
    .exec('/bin/true', ' hush-argument\n')
"""
TEMPLATE = """var key string
var arguments = ['/bin/true', 'hush-first']
var hook string
var spare = 'hush-default'
stream|from().measurement('m')|alert().crit(lambda: TRUE).topic('t')
    .post(hook).header('X-Key', key).header('X-Spare', spare)
    .exec(arguments)
"""


class Site(unittest.TestCase):
    def setUp(self):
        self.requests = []
        self.mock = Endpoint(lambda request: self.requests.append(f'{request.path} {request.headers}') or (400 if 'failing' in request.path else 200))
        self.addCleanup(self.mock.close)

    def define_site(self, post):
        url = self.mock.url[:-1]
        post('/tasks', {'id': 'inline', 'script': INLINE.replace('URL/', url + '/'), 'status': 'enabled'})
        post('/templates', {'id': 'shape', 'type': 'stream', 'script': TEMPLATE})
        post('/tasks', {'id': 'shaped', 'template-id': 'shape', 'status': 'enabled', 'dbrps': [{'db': 'machine', 'rp': 'autogen'}], 'vars': {
            'key': {'type': 'string', 'value': 'hush-var'}, 'hook': {'type': 'string', 'value': url + '/shaped?key=hush-hook'},
            'arguments': {'type': 'list', 'value': [{'type': 'string', 'value': item} for item in ('/bin/true', 'hush-item')]}}})
        post('/alerts/topics/t/handlers', {'id': 'body', 'kind': 'post', 'options': {'url': url, 'body': '{"key": "hush-body"}\n'}})


class Readers(Site):
    def ask(self, member, login, path, body=None):
        return member.request('POST' if body else 'GET', path, body, {'Authorization': 'Token ' + login})

    def test_no_route_shows_a_key_on_any_member(self):
        cluster = self.enterContext(Cluster(BUILD, ('serverA', 'serverB'), '[auth]\nbcrypt-cost = 4\n'))
        for member in cluster.members:
            member.set_task_redundancy(1)
        first, second = cluster.start().join().members
        wait_one_view(cluster.members)
        first.post('/users', {'name': 'root', 'password': ROOT_LOGIN.split(':')[1], 'type': 'admin'})

        def post(path, body):
            first.post(path, body, headers={'Authorization': 'Token ' + ROOT_LOGIN})
        self.define_site(post)
        post('/templates', {'id': 'named', 'type': 'stream', 'script': "var token = 'hush name'\n// .routingKey('hush-old')\nstream|from()"})
        failing = f"'{self.mock.url}failing?key=hush-failing'"
        for name, node in ('posting', f'httpPost({failing})|alert().crit(lambda: TRUE).post({failing})'), ('loading', f'sideload().source({failing})'):
            first.request('POST', API + '/tasks', {'id': name, 'status': 'enabled', 'script': f'dbrp "machine"."autogen"\nstream|from()|{node}'},
                          {'Authorization': 'Token ' + ROOT_LOGIN})
        for login in READERS:
            name, password = login.split(':')
            post('/users', {'name': name, 'password': password, 'permissions': [name]})
        for member in cluster.members:
            member.stop()
        cluster.start()
        wait_for('a point is sent on', lambda: self.ask(first, ROOT_LOGIN, '/write?db=machine&rp=autogen', 'm v=1') and
                 {'/node', '/shaped', '/failing'} <= {request.split('?')[0] for request in self.requests})

        table = (ROOT / 'docs/reference/permissions.md').read_text()
        routes = [path for path in re.findall(r'(?m)^\| `(\S+)` \| .*`read_api` \| GET', table) if not re.search('/(changes|logs|profile|trace/)$', path)]
        self.assertGreater(len(routes), 50)
        events = json.loads(self.ask(first, ROOT_LOGIN, API + '/alerts/events')[1])['events']
        tails = ['inline', 'shaped', 'shape', 'named', 'posting', 'loading', 'inline/versions/1', 'shaped/versions/1', 'inline?script-format=raw&warnings=true',
                 *(f'{event["topic"]}/{tail}' for event in events for tail in (event['id'], 'handlers'))]
        paths = [*routes, *(route + tail for route in routes if route.endswith('/') for tail in tails),
                 API + '/tasks?fields=vars', API + '/templates?fields=vars']
        for member, login in zip(cluster.members, READERS, strict=True):
            self.assertEqual([(path, text) for path in paths if 'hush' in (text := self.ask(member, login, path)[1])], [])
            script = json.loads(self.ask(member, login, API + '/tasks/inline')[1])['script']
            self.assertRegex(script, r"(?s)message\('visible'\).*routingKey\('\*\*\*'\)")
            self.assertIn('hush-routing', self.ask(member, ROOT_LOGIN, API + '/tasks/inline')[1])
            self.assertEqual(json.loads(self.ask(member, login, API + '/scripts/check', {'script': script})[1]).get('type'), 'stream')
        listed = json.loads(self.ask(second, READERS[0], API + '/tasks?fields=vars&pattern=shaped')[1])['tasks'][0]
        self.assertEqual((set(listed), listed['vars']['arguments']['value'][0]['value']), ({'id', 'link', 'vars'}, '***'))

        # The server checks a proposed script with the stored vars, and its findings quote topics.
        proposal = {'tasks': {'shaped': {'script': 'var key string\nstream|from()|alert().crit(lambda: TRUE).topic(key)'}}}
        self.assertIn('hush-var', self.ask(first, ROOT_LOGIN, API + '/definitions/check', proposal)[1])
        for route in 'check', 'plan':
            status, text = self.ask(first, READERS[0], f'{API}/definitions/{route}', proposal)
            self.assertEqual((status, 'hush' in text), (200, False), text)
        done = subprocess.run([BUILD / 'cmd/kapacitor', '-url', first.url.replace('//', f'//{READERS[0]}@'), 'task', 'show', 'shaped'],
                              capture_output=True, text=True, timeout=60)
        self.assertRegex(done.stdout, r'(?m)^key +string +\*\*\*')


class Files(Site):
    def setUp(self):
        super().setUp()
        self.cluster = self.enterContext(Cluster(BUILD, ('source', 'applied', 'loaded')))
        self.site = self.cluster.folder / 'site'

    def read_committed(self):
        """Returns the files that Git does not ignore."""
        ignored = [file.parent for file in self.site.rglob('.gitignore') if file.read_text() == '*\n']
        return {str(file.relative_to(self.site)): file.read_text() for file in self.site.rglob('*') if file.is_file() and file.parent not in ignored}

    def read_site(self, member):
        tasks = member.get('/tasks?fields=script&fields=vars')['tasks']
        return ([(task['script'].split('"autogen"')[-1], task['vars']) for task in tasks], member.get('/templates/shape')['script'],
                member.get('/alerts/topics/t/handlers/body')['options'])

    def test_an_export_has_no_key_and_gives_the_same_site(self):
        source, applied, loaded = self.cluster.members
        self.define_site(source.start().post)
        self.assertNotIn('warning', source.client('kapacitor', 'export', self.site)[1])
        files = self.read_committed()
        self.assertEqual((len(files), [name for name, text in files.items() if 'hush' in text]), (4, []))
        self.assertIn("var key = secretFile('../secrets/TASK_INLINE')", files['tasks/inline.tick'])
        self.assertIn('0 changed, 0 removed, 4 unchanged', source.client('kapacitor', 'apply', self.site)[1])
        source.client('kapacitor', 'export', '-force', self.site)
        self.assertEqual(self.read_committed(), files)

        applied.start().client('kapacitor', 'apply', self.site)
        loaded.config.write_text(loaded.config.read_text().replace('[load]\n  enabled = false', f'[load]\n  enabled = true\n  dir = "{self.site}"'))
        loaded.start()
        for member in applied, loaded:
            wait_equal('it has the same site', lambda m=member: self.read_site(m), self.read_site(source))
        applied.client('kapacitor', 'task', 'define', 'copy', '-tick', self.site / 'tasks/inline.tick')
        self.assertIn('hush-routing', applied.get('/tasks/copy')['script'])
        loaded.write('m v=1')
        wait_for('the keys are sent', lambda: all(key in str(self.requests) for key in ('hush-url', 'hush-triple', 'hush-var', 'hush-default')))
        self.assertEqual(applied.request('POST', API + '/tasks', {'script': files['tasks/inline.tick']})[0], 400)

        # A clone lacks the keys. It can be checked and tested, but changes nothing.
        (self.site / 'secrets').rename(self.cluster.folder / 'moved')
        for name in 'inline.tick', 'shaped.yaml':
            source.client('kapacitor', 'check', self.site / 'tasks' / name)
        source.client('kapacitor', 'check', self.site)
        self.assertIn('4 failed', source.client('kapacitor', 'apply', '-prune', self.site, check=False)[1])
        source.client('kapacitor', 'export', '-force', self.site)
        self.assertEqual(self.read_committed(), files)
        for key, name in ('script', 'inline.tick'), ('task', 'shaped.yaml'):
            (self.site / 'tasks/a.test.yaml').write_text(f'{key}: {name}\ncases:\n- name: quiet\n  data: other v=1 2020-01-01T00:00:00Z\n  expect: {{alerts: ""}}\n')
            source.client('kapacitor', 'test', self.site / 'tasks/a.test.yaml')

        source.client('kapacitor', 'export', '-plain-secrets', self.cluster.folder / 'plain')
        self.assertIn('hush-routing', (self.cluster.folder / 'plain/tasks/inline.tick').read_text())

    def test_a_conversion_has_no_key_and_pages_with_them(self):
        member, file, url = self.cluster.members[0].start(), self.cluster.folder / 'alertmanager.yml', self.mock.url
        file.write_text(json.dumps({'route': {'receiver': 'a', 'group_wait': '0s'}, 'receivers': [{
            'name': 'a', 'slack_configs': [{'api_url': url + 'hush-slack'}], 'opsgenie_configs': [{'api_url': url, 'api_key': 'hush-genie'}],
            'webhook_configs': [{'url': url + '?key=hush-url', 'http_config': {'authorization': {'credentials': 'hush-bearer'}}}]}]}))
        member.client('kapacitor', 'convert', file, self.site)
        files = self.read_committed()
        self.assertEqual(('config/opsgenie2.yaml' in files, [name for name, text in files.items() if 'hush' in text]), (True, []))
        member.client('kapacitor', 'convert', '-force', file, self.site)
        self.assertEqual(self.read_committed(), files)
        member.client('kapacitor', 'apply', self.site)
        member.request('POST', '/api/v2/alerts', [{'labels': {'alertname': 'Disk'}}])
        wait_for('the keys are sent', lambda: all(f'hush-{key}' in str(self.requests) for key in ('slack', 'genie', 'url', 'bearer')))


if __name__ == '__main__':
    unittest.main()
