#!/usr/bin/env python3
"""Plants a distinct secret in every secret option, lets the services quote the requests that they refuse, and searches for the
secrets in the log, the responses to a reader, plans, exports and the report of a crash.

The options come from the reference pages, which `make docs` writes from the descriptors. A new service needs an entry in SECTIONS or
OPTIONS only if it requires other settings. All services are mocks, in a network without other hosts.

usage: test_secrets.py BUILD     (in scripts/isolate)
"""
import base64
import hashlib
import json
import pathlib
import re
import signal
import socketserver
import subprocess
import sys
import threading
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import ROOT, Cluster, Failed, free_ports, requires, wait_for  # noqa: E402
from endpoint import Endpoint  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
PERMISSIONS = (ROOT / 'docs/reference/permissions.md').read_text()
SECRET = re.compile(r'hush[0-9a-f]{4,28}')  # It also finds the beginning of a truncated secret.
TABLES = ('headers', 'oauth-parameters', 'sasl-oauth-parameters', 'sasl_extensions')
REFUSAL = 'the mock refuses'
# Settings besides the secrets. $MOCK stands for the address of the HTTP mock, and $CLOSED for a port on which nothing listens.
SECTIONS = {
    'auth': {'first-admin': 'root', 'bcrypt-cost': 4},
    'azure': {'subscription-id': 's', 'tenant-id': 't', 'client-id': 'c'},
    'consul': {'address': '$MOCK'},
    'ec2': {'region': 'test-1', 'access-key': 'a'},
    'heartbeat': {'interval': '1s'},
    'hipchat': {'room': 'r'},
    'httppost': {'endpoint': 'e'},
    'influxdb': {'urls': ['http://$MOCK'], 'disable-subscriptions': True},
    'kafka': {'brokers': ['$CLOSED'], 'timeout': '1s', 'sasl-mechanism': 'OAUTHBEARER', 'sasl-oauth-service': 'custom', 'sasl-oauth-client-id': 'c'},
    'kubernetes': {'api-servers': ['http://$MOCK'], 'resource': 'pod'},
    'marathon': {'servers': ['http://$MOCK']},
    'mqtt': {'url': 'tcp://$CLOSED'},
    'prometheus': {'urls': ['http://$MOCK'], 'username': ''},
    'smtp': {'host': '127.0.0.1', 'from': 'a@example.org', 'to': ['b@example.org'], 'oauth-client-id': 'c'},
    'snmptrap': {'addr': '$CLOSED'},
    'sso': {'enabled': False},
    'telegram': {'chat-id': '1'},
    'twilio': {'account-sid': 'AC1', 'api-key-sid': 'SK1', 'from': '+12025550100'},
}
OPTIONS = {
    'exec': {'prog': '/bin/ls'},
    'kafka': {'cluster': 'default', 'topic': 't'},
    'mqtt': {'topic': 't'},
    'post': {'endpoint': 'e'},
    'snmptrap': {'trap-oid': '1.3.6.1'},
    'twilio': {'to': '+12025550111'},
}
DISCOVERERS = ('azure', 'consul', 'ec2', 'kubernetes', 'marathon')
TASKS = {
    'query': "batch|query('SELECT v FROM d.r.m').period(1s).every(1s)",
    'prom': "batch|queryProm('up').every(1s)",
    'post': "stream|from()|httpPost().endpoint('e').captureResponse()",
    'write': "stream|from()|influxDBOut().database('out').flushInterval(100ms)",
}
ENDLESS = re.compile('/(changes|logs|profile|trace/)$')  # These responses are streams. `logs` has the lines of the log file.


def list_hidden_options(kind):
    rows = re.findall(rf'(?m)^\| {kind} \| `(\S+)` \| (.*) \|$', PERMISSIONS.split('## Secrets')[1])
    return {name: re.findall('`(.*?)`', options) for name, options in rows}


def read_sections():
    """Yields the header, the keys and the secret keys of each section that has secrets."""
    page = (ROOT / 'docs/reference/configuration.md').read_text()
    for header, text in re.findall(r'(?ms)^## (\[\S+\])$(.*?)(?=^#|\Z)', page):
        secrets = {*re.findall(r'(?m)^\| `(\S+)` .*\(secret\) \|$', text), *re.findall(r'`(\S+)` \(secret\)[,.]', text),
                   *list_hidden_options('section').get(header.strip('[]'), ())}
        if secrets:
            outside_table = ' '.join(re.findall(r'(?m)(?:Needs |#common-keys\): |^Accepted without effect: )(`.*)', text))
            yield header, re.findall(r'(?m)^\| `(\S+)` ', text) + re.findall(r'`([\w-]+)(?: = true)?`', outside_table), sorted(secrets)


def format_toml(value):
    return '{' + ', '.join(f'{k} = {format_toml(v)}' for k, v in value.items()) + '}' if isinstance(value, dict) else json.dumps(value)


class MailServer(socketserver.StreamRequestHandler):
    """Refuses a login, and quotes it."""

    def handle(self):
        self.wfile.write(b'220 mock\r\n')
        for line in self.rfile:
            if line.startswith(b'EHLO'):
                self.wfile.write(b'250-mock\r\n250 AUTH PLAIN\r\n')
            elif line.strip() == b'AUTH PLAIN':
                self.wfile.write(b'334 \r\n')
            else:
                login = line.split()[-1]
                self.server.quoted.add(login.decode())
                self.wfile.write(b'535 %b %b %b\r\n' % (REFUSAL.encode(), login, base64.b64decode(login).split(b'\0')[-1]))
                return


@requires('namespaces')
class Secrets(unittest.TestCase):
    def setUp(self):
        self.planted, self.quoted = {}, set()
        self.mock = Endpoint(self.refuse)
        self.addCleanup(self.mock.close)
        self.mail = socketserver.ThreadingTCPServer(('127.0.0.1', 0), MailServer)
        self.mail.quoted, self.mail.daemon_threads = self.quoted, True
        threading.Thread(target=self.mail.serve_forever, daemon=True).start()
        self.addCleanup(self.mail.server_close)
        self.addCleanup(self.mail.shutdown)
        self.server = self.enterContext(Cluster(BUILD, ('single',))).members[0]
        self.admin = 'root:' + self.plant('auth', 'first-admin-password')

    def refuse(self, request):
        """Quotes the credentials of the request first, because the server keeps only the beginning of a response."""
        text = f'{request.path} {request.headers} {request.body.decode(errors="replace")}'
        logins = re.findall(r'Basic (\S+)', text)
        text += ''.join(base64.b64decode(login).decode() for login in logins)
        found = sorted({*SECRET.findall(text), *logins, *re.findall(r'(?:/a/|%2Fa%2F)([\w-]{48,})', text)})
        self.quoted.update(found)
        return 400, json.dumps({'error': f'{REFUSAL} {" ".join(found)} in {text}'}).encode()

    def plant(self, owner, key):
        """Returns a value for the option with a secret of its own. The secret is also valid as a gossip key in base64."""
        secret = 'hush' + hashlib.sha256(f'{owner} {key}'.encode()).hexdigest()[:28]
        self.planted[secret[:12]] = f'{key} of {owner}'
        if key in TABLES:
            return {'Signature': secret}
        if key.endswith('url'):
            return f'{self.mock.url}hooks/{secret}'
        return {'basic-auth': {'username': 'u', 'password': secret}, 'args': [secret], 'gossip-keys': [secret]}.get(key, secret)

    def assert_no_secret(self, where, text):
        found = {self.planted.get(secret[:12], secret) for secret in SECRET.findall(text)} | {q for q in list(self.quoted) if q in text}
        self.assertEqual(found, set(), where)

    def start_server(self):
        server = self.server
        own = {'http': {'bind-address': f'127.0.0.1:{server.http}', 'auth-enabled': True, 'console-url': server.url},
               'cluster': {'bind-address': f'127.0.0.1:{server.gossip}'}, 'smtp': {'port': self.mail.server_address[1]}}
        text = (f'data_dir = "{server.folder}/data"\n[rpc]\nbind-address = "{server.rpc_address}"\n[load]\nenabled = false\n'
                f'[logging]\nfile = "{server.log}"\nlevel = "DEBUG"\n')
        for header, keys, secrets in read_sections():
            name = header.strip('[]')
            usual = {key: value for key, value in {'enabled': True, 'username': 'u', 'id': 'default'}.items() if key in keys}
            values = (usual | {key: self.mock.url + name for key in keys if key.endswith('url') and key != 'proxy-url'} |
                      {key: self.plant(name, key) for key in secrets} | SECTIONS.get(name, {}) | own.get(name, {}))
            scrapers = [{'name': d, 'db': 'd', 'rp': 'r', 'discoverer-service': d, 'discoverer-id': 'default'} for d in DISCOVERERS]
            for more in scrapers if name == 'scraper' else [{}]:
                text += header + '\n' + ''.join(f'{key} = {format_toml(value)}\n' for key, value in (values | more).items())
        server.config.write_text(text.replace('$MOCK', f'127.0.0.1:{self.mock.port}').replace('$CLOSED', f'127.0.0.1:{free_ports(1)[0]}'))
        clouds = [f'{name}={self.mock.url[:-1]}' for name in ('AZURE_AUTHORITY_HOST', 'ARM_ENDPOINT', 'AWS_ENDPOINT_URL')]
        command = ['prlimit', '--core=0', 'env', *clouds, *server.command()]
        server.command = lambda: command
        server.start()
        wait_for('the admin exists', lambda: self.server.request('GET', '/kapacitor/v1/users')[0] == 401)
        self.post('/users', {'name': 'reader', 'password': 'password', 'permissions': ['read_api']})

    def request(self, login, method, path, body=None):
        return self.server.request(method, path, body, {'Authorization': 'Token ' + login})

    def post(self, path, body):
        return self.server.post(path, body, headers={'Authorization': 'Token ' + self.admin})

    def read(self, path):
        status, text = self.request('reader:password', 'GET', '/kapacitor/v1' + path)
        self.assertEqual(status, 200, text)
        self.assert_no_secret(path, text)
        return json.loads(text)

    def run_client(self, *args):
        done = subprocess.run([BUILD / 'cmd/kapacitor', '-url', self.server.url.replace('//', f'//{self.admin}@'), *args], text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, cwd=self.server.folder, timeout=120)
        self.assertEqual(done.returncode, 0, done.stdout)
        self.assert_no_secret(done.stdout, done.stdout)
        return done.stdout

    def make_handlers(self, version):
        """Returns for each kind a handler that uses the secrets of its section, and one with secrets of its own."""
        handlers = {}
        for described in self.read('/alerts/kinds')['kinds']:
            kind = described['kind']
            if described.get('service', {}).get('section') in list_hidden_options('section'):
                handlers[kind] = {'kind': kind, 'options': OPTIONS.get(kind, {})}
            secrets = {o['name']: self.plant(f'{version} {kind}', o['name']) for o in described['options']
                       if o['name'] in list_hidden_options('handler').get(kind, ())}
            if secrets:
                handlers[f'{kind}-own'] = {'kind': kind, 'options': OPTIONS.get(kind, {}) | secrets}
        return handlers

    def write_site(self, version, more_files=()):
        handlers = self.make_handlers(version)
        files = {f'handlers/{name}.json': {'topic': 'alertmanager', 'id': name, **handler} for name, handler in handlers.items()}
        files['people/ann.json'] = {'contacts': [handlers['ntfy-own'], {'kind': 'post', 'options': {'url': self.plant(f'{version} ann', 'url')}}]}
        files['schedules/ops.json'] = {'calendar': self.plant(f'{version} calendar', 'url')}
        for name, content in (files | dict(more_files)).items():
            file = self.server.folder / version / name
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(content if isinstance(content, str) else json.dumps(content))
        return handlers

    def provoke_failures(self, handlers):
        for name, script in TASKS.items():
            self.post('/tasks', {'id': name, 'script': 'dbrp "d"."r"\n' + script, 'status': 'enabled'})
        self.assertEqual(self.request(self.admin, 'POST', '/api/v2/alerts', [{'labels': {'alertname': 'Disk'}}])[0], 200)
        self.post('/write?db=d&rp=r', 'm v=1')
        other_errors = {'exec': 'exit status', 'kafka': 'sasl', 'mqtt': 'connect', 'snmptrap': ''}

        def have_all_failed():
            deliveries = self.read('/alerts/deliveries?limit=1000')['deliveries']
            for name, handler in handlers.items():
                own = [delivery for delivery in deliveries if delivery['handler'] == name]
                if other_errors.get(handler['kind'], REFUSAL) not in str(own):
                    raise Failed(f'{name}: {own}')
            return True
        wait_for('each handler has failed', have_all_failed, 60)
        for name in 'query', 'prom', 'post':
            wait_for(f'the task {name} has failed', lambda n=name: REFUSAL in str(self.read(f'/explain/{n}')), 60)
        for line in f'service=influxdb .*{REFUSAL}', *(f'discoverer={name} .*(HTTP status|answered) 400' for name in DISCOVERERS):
            wait_for(f'the log has {line}', lambda pattern=line: re.search(pattern, self.server.log.read_text()), 60)
        # Without OAuth, the mail server gets the password.
        self.post('/config/smtp/', {'set': {'oauth-client-id': '', 'oauth-client-secret': '', 'oauth-token-url': ''}})
        message = self.post('/service-tests/smtp', {})['message']
        self.assertIn(f'535 {REFUSAL}', message)
        self.assert_no_secret('the test of a service', message)
        self.assertGreater(len(self.quoted), 45)

    def search_responses(self, handlers):
        for path in re.findall(r'(?m)^\| `(\S+)` \| .*`read_api` \| GET', PERMISSIONS):
            if not ENDLESS.search(path):
                self.assert_no_secret(path, self.request('reader:password', 'GET', path)[1])
        alert = next(f'alertmanager/{event["id"]}' for event in self.read('/alerts/events')['events'] if event['topic'] == 'alertmanager')
        for path in ('/alerts/topics/alertmanager/handlers', f'/alerts/why/{alert}', f'/alerts/events/{alert}', '/oncall/people/ann',
                     '/oncall/schedules/ops', *(f'/alerts/topics/alertmanager/handlers/{name}' for name in handlers),
                     *(f'/{view}/{name}' for view in ('tasks', 'explain') for name in TASKS)):
            self.read(path)

    def search_export(self):
        self.assertIn('exported', self.run_client('export', 'exported'))
        for file in (self.server.folder / 'exported').glob('*/*'):
            if file.parent.name != 'secrets':
                self.assert_no_secret(file.name, file.read_text())

    def search_plans(self):
        for version in 'second', 'third':
            header, key, url = (self.plant(f'{version} script', name) for name in ('header', 'key', 'url'))
            url = url.replace('hooks/', '{{ .Name }}?tags=a,b&sig=')
            handlers = self.write_site(version, {
                'tasks/inline.tick': f"dbrp \"d\".\"r\"\nstream|from()|httpPost('{url}').header('Signature', '{header}')",
                'templates/paged.tick': 'dbrp "d"."r"\nvar key string\nstream|from()|alert().crit(lambda: FALSE).pagerDuty2().routingKey(key)',
                'tasks/paged.json': {'template-id': 'paged', 'vars': {'key': {'type': 'string', 'value': key}}},
                'config/httppost@e.json': {name: self.plant(f'{version} httppost', name) for name in ('headers', 'url')},
                'handlers/url.json': {'topic': 'other', 'id': 'url', 'kind': 'post', 'options': {'url': url}},
                'config/ntfy.json': {'topic': self.plant(f'{version} section', 'topic')}})
        self.run_client('apply', 'second')
        plan = self.run_client('apply', '-plan', 'third')
        self.assertIn(f'{sum(name.endswith("-own") for name in handlers) + 7} to be changed', plan)
        self.assertIn('script: (new secret)', plan)
        self.assertIn('"routing-key": "(new secret)"', plan)
        self.run_client('audit')

    def search_crash_report(self):
        self.server.kill(signal.SIGABRT)
        self.server.process.wait(60)
        self.server.start()
        wait_for('the crash is reported', lambda: 'SIGABRT' in str(self.read('/crashes')))

    def test_no_secret_leaves_the_server(self):
        self.start_server()
        handlers = self.write_site('first')
        self.run_client('apply', 'first')
        self.provoke_failures(handlers)
        self.search_responses(handlers)
        self.search_export()
        self.search_plans()
        self.search_crash_report()
        for log in self.server.folder.glob('*.log'):
            for line in log.read_text().splitlines():
                self.assert_no_secret(line, line)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
