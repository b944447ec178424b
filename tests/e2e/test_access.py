#!/usr/bin/env python3
"""Who reaches the HTTP API and what it is allowed to do for him: web pages of others, proxies, users without the right to run programs,
and callers that keep it busy.

usage: test_access.py DEBUG_BUILD [RELEASE_BUILD] [unittest arguments]
"""
import base64
import concurrent.futures
import functools
import gzip
import http.server
import json
import pathlib
import shutil
import socket
import sys
import threading
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from browser import Browser  # noqa: E402
from cluster import Cluster, Sink, soak_only, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
RELEASE = pathlib.Path(sys.argv[2]).resolve() if len(sys.argv) > 2 and pathlib.Path(sys.argv[2]).is_dir() else BUILD
API = '/kapacitor/v1'
RUNS = "stream|from()|alert().crit(lambda: TRUE).exec('/bin/true')"
WRITES = "stream|from()|alert().crit(lambda: TRUE).log('/tmp/never')"
ANONYMOUS = {'name': 'anonymous', 'permissions': ['api']}  # Requests through a proxy are not the owner's.
HARMLESS = "stream|from()|alert().crit(lambda: TRUE).topic('t')"


def task(name, script):
    return {'id': name, 'type': 'stream', 'status': 'enabled', 'script': script, 'dbrps': [{'db': 'd', 'rp': 'r'}]}


def basic(name, password):
    return {'Authorization': 'Basic ' + base64.b64encode(f'{name}:{password}'.encode()).decode()}


class WithServer(unittest.TestCase):
    names, options, build = ('serverA',), '', BUILD

    def setUp(self):
        self.cluster = Cluster(self.build, self.names)
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.server = self.cluster.members[0]
        text = self.server.config.read_text()
        self.server.config.write_text(self.options + text)
        self.server.start()

    def ask(self, method, path, body=None, headers=None, timeout=10):
        return self.server.request(method, API + path, body, headers, timeout)


class Site:
    """A web page of somebody else's; with a member also a proxy to it, as Chronograf is one: it passes the browser's headers on, names
    the member as Host, and says whom it asks for."""

    def __init__(self, member=None):
        class Handler(http.server.BaseHTTPRequestHandler):
            def answer(self):
                if not self.path.startswith('/proxy') or not member:
                    return self.reply(200, [('Content-Type', 'text/html')], b'<!doctype html><title>A page</title><p>A page')
                connection = member.connect(10)
                length = int(self.headers.get('Content-Length') or 0)
                headers = {k: v for k, v in self.headers.items() if k not in ('Connection', 'Host')}
                headers['X-Forwarded-For'] = self.client_address[0]
                connection.request(self.command, self.path.removeprefix('/proxy'), self.rfile.read(length), headers)
                got = connection.getresponse()
                self.reply(got.status, [(k, v) for k, v in got.getheaders() if k in ('Content-Type', 'Content-Encoding')], got.read())
                connection.close()

            def reply(self, status, headers, body):
                self.send_response(status)
                for name, value in [*headers, ('Content-Length', str(len(body)))]:
                    self.send_header(name, value)
                self.end_headers()
                self.wfile.write(body)

            do_GET = do_POST = do_DELETE = answer

            def log_message(self, *args):
                pass

        self.server = http.server.ThreadingHTTPServer(('127.0.0.1', 0), Handler)
        self.server.daemon_threads = True
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        self.port = self.server.server_address[1]


@functools.cache
def chromium():
    browser = Browser()
    unittest.addModuleCleanup(browser.end)
    return browser


def fetches(url, **options):
    """For Browser.eval(): what a script gets of an address."""
    return (f'fetch({json.dumps(url)}, {json.dumps(options)})'
            '.then(async (r) => `${r.type} ${r.status} ${await r.text()}`, (e) => `failed: ${e.name}`)')


@unittest.skipUnless(all(map(shutil.which, ('chromium', 'node', 'npm'))), 'NOT TESTED: needs chromium, node and npm')
class Pages(WithServer):
    """A real browser, to which every name that begins with "server" leads to this machine."""

    def test_a_foreign_page_changes_and_reads_nothing(self):
        b, site = chromium(), Site()
        target = f'http://127.0.0.1:{self.server.http}'
        body = json.dumps(task('evil', RUNS))
        self.assertEqual(self.ask('POST', '/tasks', task('mine', HARMLESS))[0], 200)
        for page in (f'http://server.foreign.example:{site.port}/', f'http://127.0.0.1:{site.port}/'):
            b.open(page)
            b.sees('A page')
            for options in ({'mode': 'no-cors', 'headers': {'Content-Type': 'text/plain'}}, {}, {'headers': {'X-Forwarded-For': '127.0.0.1'}},
                            {'headers': {'Content-Type': 'application/json'}}, {'credentials': 'include'}):
                got = b.eval(fetches(f'{target}{API}/tasks', method='POST', body=body, **options))
                self.assertIn(got, ('failed: TypeError', 'opaque 0 '), options)
            for path in ('/storage/backup', '/tasks', '/config', '/ping'):
                self.assertEqual(b.eval(fetches(target + API + path)), 'failed: TypeError', path)
            b.eval(f'''(() => {{
                const form = Object.assign(document.createElement('form'), {{ method: 'post', enctype: 'text/plain', action: '{target}{API}/tasks' }})
                const input = Object.assign(document.createElement('input'), {{ name: {json.dumps(body[:-1] + ', "x": "')}, value: '"}}' }})
                form.append(input)
                document.body.append(form)
                form.submit()
            }})()''')
            b.sees('a page of another origin')
            self.assertEqual(b.eval('location.pathname'), f'{API}/tasks')
        self.assertEqual([t['id'] for t in self.server.get('/tasks')['tasks']], ['mine'])

    def test_a_foreign_name_that_leads_here_reads_nothing(self):
        b = chromium()
        b.open(f'http://server.rebound.example:{self.server.http}/')
        b.sees('is no name of this server', 'allowed-origins')
        self.assertIn('no name of this server', b.eval(fetches(f'{API}/storage/backup')))
        self.assertIn('no name of this server', b.eval(fetches(f'{API}/tasks', headers={'X-Forwarded-For': '127.0.0.1'})))

    def test_the_page_of_a_proxy_and_a_listed_one_work(self):
        b, site = chromium(), Site(self.server)
        self.server.post('/users', ANONYMOUS)
        page = f'http://server.tools.example:{site.port}'
        b.open(page)
        answer = b.eval(fetches(f'/proxy{API}/tasks', method='POST', body=json.dumps(task('proxied', HARMLESS)), headers={'Content-Type': 'application/json'}))
        self.assertTrue(answer.startswith('basic 200'), answer)
        self.assertIn('"proxied"', b.eval(fetches(f'/proxy{API}/tasks')))
        self.assertTrue(b.eval(fetches(f'/proxy{API}/tasks/proxied', method='DELETE')).startswith('basic 204'))
        self.server.stop()
        self.server.config.write_text(self.server.config.read_text().replace('[http]\n', f'[http]\n  allowed-origins = ["{page}"]\n'))
        self.server.start()
        target = f'http://127.0.0.1:{self.server.http}{API}/tasks'
        answer = b.eval(fetches(target, method='POST', body=json.dumps(task('listed', HARMLESS)), headers={'Content-Type': 'application/json'}))
        self.assertTrue(answer.startswith('cors 200'), answer)
        self.assertIn('"listed"', b.eval(fetches(target)))


class Origins(WithServer):
    """The same rules without a browser."""

    def setUp(self):
        super().setUp()
        self.server.post('/users', ANONYMOUS)

    def test_headers(self):
        here = f'http://127.0.0.1:{self.server.http}'
        for headers, status in (({}, 200), ({'Origin': here}, 200), ({'Sec-Fetch-Site': 'same-origin', 'Origin': here}, 200),
                                ({'Origin': 'http://evil.example'}, 403), ({'Origin': 'null'}, 403),
                                ({'Sec-Fetch-Site': 'cross-site', 'Origin': 'http://evil.example'}, 403),
                                ({'Sec-Fetch-Site': 'same-site', 'Origin': here}, 403),
                                ({'Origin': 'http://chronograf:8888', 'X-Forwarded-For': '10.0.0.7', 'Content-Type': 'application/json'}, 200),
                                # a reverse proxy forwards foreign pages' requests, too
                                ({'Origin': 'http://evil.example', 'X-Forwarded-For': '10.0.0.7', 'Content-Type': 'text/plain'}, 403),
                                ({'Origin': here, 'Host': 'rebound.example'}, 403),
                                ({'User-Agent': 'curl/8', 'Host': 'any.example'}, 200)):
            self.assertEqual(self.ask('POST', '/alerts/silences', {'topic': 't', 'duration': '1h'}, headers)[0], status, headers)

    def test_chronograf_and_grafana_may_use_any_name_of_the_server(self):
        """They forward the browser's headers without Connection, and over plain HTTP it sends no Sec-Fetch-Site."""
        proxied = {'Host': 'kapacitor.example.org', 'Accept-Language': 'en', 'X-Forwarded-For': '10.0.0.7'}
        self.assertEqual(self.ask('GET', '/tasks', headers=proxied)[0], 200)
        self.assertEqual(self.ask('GET', '/tasks', headers=proxied | {'Connection': 'keep-alive'})[0], 403)
        # Chronograf 1.9 and 1.10 test services with a plain text.
        page = {'Origin': 'http://chronograf.example.org:8888', 'Content-Type': 'text/plain;charset=UTF-8'}
        self.assertEqual(self.ask('POST', '/service-tests/azure', {}, proxied | page)[0], 200)
        self.assertEqual(self.ask('POST', '/tasks', task('t', HARMLESS), proxied | page)[0], 403)

    def test_wrong_origins_are_named_at_the_start(self):
        text = self.server.config.read_text()
        self.server.stop()
        for bad in ('https://*.example.org', 'https://a, https://b', ''):
            self.server.config.write_text(text.replace('[http]\n', f'[http]\n  allowed-origins = ["{bad}"]\n'))
            self.server.start(wait=False)
            self.assertNotEqual(self.server.process.wait(timeout=20), 0)
            self.assertIn('is no origin, write', self.server.tail())


class Rights(WithServer):
    options = ''

    def setUp(self):
        super().setUp()
        self.server.stop()
        text = self.server.config.read_text()
        self.server.config.write_text(text.replace('[http]\n', '[http]\n  auth-enabled = true\n') + '\n[auth]\n  bcrypt-cost = 4\n')
        self.server.start()
        root = {'name': 'root', 'password': 'toor-toor', 'type': 'admin'}
        self.assertEqual(self.ask('POST', '/users', root)[0], 200)
        self.root = basic('root', 'toor-toor')

    def create(self, name, *permissions):
        user = {'name': name, 'password': 'password', 'type': 'normal', 'permissions': permissions}
        status, text = self.ask('POST', '/users', user, self.root)
        self.assertEqual(status, 200, text)
        return basic(name, 'password')

    def test_programs_and_files_need_a_right_of_their_own(self):
        bob, eve = self.create('bob', 'api'), self.create('eve', 'api', 'exec_api')
        for script in (RUNS, WRITES):
            status, text = self.ask('POST', '/tasks', task('t', script), bob)
            self.assertEqual((status, 'exec_api' in text), (403, True), text)
            self.assertEqual(self.ask('POST', '/templates', {'id': 't', 'type': 'stream', 'script': script}, bob)[0], 403)
        self.assertEqual(self.ask('POST', '/tasks', task('harmless', HARMLESS), bob)[0], 200)
        self.assertEqual(self.ask('PATCH', '/tasks/harmless', {'script': RUNS}, bob)[0], 403)
        for kind, options in (('exec', {'prog': '/bin/true'}), ('log', {'path': '/tmp/never'})):
            handler = {'id': kind, 'kind': kind, 'options': options}
            self.assertEqual(self.ask('POST', '/alerts/topics/t/handlers', handler, bob)[0], 403)
            self.assertEqual(self.ask('POST', '/alerts/topics/t/handlers', handler, eve)[0], 200)
            self.assertEqual(self.ask('PUT', f'/alerts/topics/t/handlers/{kind}', handler, bob)[0], 403)
        self.assertEqual(self.ask('POST', '/tasks', task('runs', RUNS), eve)[0], 200)
        # Definitions of other users may be disabled and enabled.
        for status in ('disabled', 'enabled'):
            self.assertEqual(self.ask('PATCH', '/tasks/runs', {'status': status}, bob)[0], 200)
        self.assertEqual(self.ask('PATCH', '/tasks/runs', {'script': RUNS.replace('true', 'false')}, bob)[0], 403)

    def test_contacts_that_use_the_server_need_that_right_in_any_spelling(self):
        bob, eve = self.create('bob', 'api'), self.create('eve', 'api', 'exec_api')
        for kind, options in (('exec', {'prog': '/bin/true'}), ('log', {'path': str(self.cluster.folder / 'log')})):
            for contact in ({'kind': kind}, {'Kind': kind}, {'kind': 'post', 'KIND': kind}):
                person = {'id': 'p', 'contacts': [contact | {'options': options}]}
                status, text = self.ask('POST', '/oncall/people', person, bob)
                self.assertEqual((status, 'exec_api' in text), (403, True), text)
                self.assertEqual(self.ask('GET', '/oncall/people/p', headers=bob)[0], 404)
                self.assertEqual(self.ask('POST', '/oncall/people', person | {'id': 'q'}, eve)[0], 200)
        schedule = {'id': 's', 'calendar': str(self.cluster.folder / 'duty.ics')}
        self.assertEqual([self.ask('POST', '/oncall/schedules', schedule, who)[0] for who in (bob, eve)], [403, 200])

    def test_only_admins_change_members_and_keys(self):
        eve = self.create('eve', 'all', 'exec_api')
        for method, path, body, admin_gets in (('POST', '/cluster/members', {}, 400), ('DELETE', '/cluster/members/nobody', None, 404),
                                               ('POST', '/cluster/join-token', None, 200), ('GET', '/cluster/gossip-key', None, 200),
                                               ('POST', '/cluster/gossip-key/rotate', None, 409)):  # a single server has no key
            self.assertEqual([self.ask(method, path, body, who)[0] for who in (eve, self.root)], [403, admin_gets], path)

    def test_signing_out_ends_the_session_everywhere(self):
        other = Cluster(self.build, ('serverB',))
        self.addCleanup(other.__exit__, None, None, None)
        b = other.members[0]
        b.config.write_text(b.config.read_text().replace('[http]\n', '[http]\n  auth-enabled = true\n'))
        b.start()
        self.cluster.members[0].request('POST', f'{API}/cluster/members', {'rpc-address': b.rpc_address}, self.root, timeout=30)

        def sees(member, cookie):
            return member.request('GET', f'{API}/tasks', headers=cookie)[0]

        def sign_in():
            connection = self.server.connect(10)
            connection.request('POST', f'{API}/login', json.dumps({'name': 'root', 'password': 'toor-toor'}))
            answer = connection.getresponse()
            self.assertEqual(answer.status, 200, answer.read())
            answer.read()
            cookie = {'Cookie': answer.getheader('Set-Cookie').split(';')[0]}
            connection.close()
            return cookie
        first, second = sign_in(), sign_in()
        for member in (self.server, b):
            wait_for('the session is good there', lambda m=member: sees(m, first) == sees(m, second) == 200)
        backup = self.ask('GET', '/storage/backup', headers=self.root)[1]
        self.assertNotIn(first['Cookie'].split('=')[1], backup)
        self.assertEqual(self.ask('POST', '/logout', None, first)[0], 204)
        for member in (self.server, b):
            wait_for('it has ended there', lambda m=member: sees(m, first) == 401)
            self.assertEqual(sees(member, second), 200)
        self.assertEqual(self.ask('PATCH', '/users/root', {'password': 'new-password'}, self.root)[0], 200)
        for member in (self.server, b):
            wait_for('another password ends all', lambda m=member: sees(m, second) == 401)

    def test_guesses_are_slowed_and_hold_up_nobody(self):
        began = time.monotonic()
        for _ in range(5):
            self.assertEqual(self.ask('GET', '/tasks', headers=basic('root', 'guess'))[0], 401)
        self.assertGreater(time.monotonic() - began, 1.5)
        self.assertEqual(self.ask('GET', '/tasks', headers=self.root)[0], 200)  # from now on it is known and waits for no check
        stop = threading.Event()

        def guess(n):
            while not stop.is_set():
                self.ask('GET', '/tasks', headers=basic('root', f'guess {n}'), timeout=60)
        with concurrent.futures.ThreadPoolExecutor(20) as pool:
            guesses = [pool.submit(guess, n) for n in range(20)]
            try:
                self.create('new', 'api')
                for who in (self.root, basic('new', 'password')):
                    self.assertEqual(self.ask('GET', '/tasks', headers=who)[0], 200)
                for path in ('/ready', '/ping', '/health'):
                    self.assertIn(self.server.request('GET', path)[0], (200, 204))
                for _ in range(4):  # "try again": others guess the same user's password from the same address
                    status, text = self.ask('POST', '/login', {'name': 'root', 'password': 'toor-toor'}, timeout=30)
                    if status != 429:
                        break
                self.assertEqual(status, 200, text)
            finally:
                stop.set()
                self.server.stop()  # answers all that wait
        self.assertTrue(all(g.done() for g in guesses))

    def test_secrets_within_the_configuration_are_hidden_and_kept(self):
        secret = 'hunter2'
        self.server.stop()
        with self.server.config.open('a') as f:
            f.write(f'''
[[httppost]]
  endpoint = "pager"
  url = "http://bob:{secret}@127.0.0.1:1/x?a=1&token={secret}"
  headers = {{ Authorization = "Bearer {secret}", X-Team = "ops" }}
''')
        self.server.start()
        for path in ('/config', '/config/httppost', '/config/httppost/pager', '/service-tests', '/service-tests/httppost'):
            status, text = self.ask('GET', path, headers=self.root)
            self.assertEqual((status, secret in text), (200, False), text)
        options = json.loads(self.ask('GET', '/config/httppost/pager', headers=self.root)[1])['options']
        self.assertEqual((options['url'], options['headers']),
                         ('http://bob:xxxxx@127.0.0.1:1/x?a=1&token=xxxxx', {'Authorization': 'xxxxx', 'X-Team': 'ops'}))
        # A form that sends back all values changes only those that the user has changed.
        sink = Sink()
        self.addCleanup(sink.close)
        headers = options['headers'] | {'X-Team': 'dev'}
        change = {'set': {'url': options['url'], 'headers': headers}}
        self.assertEqual(self.ask('POST', '/config/httppost/pager', change, self.root), (204, ''))
        self.assertEqual(json.loads(self.ask('GET', '/config/httppost/pager', headers=self.root)[1])['options']['headers'], headers)
        stored = self.server.request('GET', f'{API}/storage/backup', headers=self.root)[1]
        self.assertIn(f'Bearer {secret}', stored)


class Limits(WithServer):
    """What the operator forbids to all users."""

    def test_disabled_handlers_and_blocked_addresses(self):
        sink, mark = Sink(), self.cluster.folder / 'ran'
        self.addCleanup(sink.close)
        self.server.stop()
        command = [*self.server.command(), '-disable-handlers', 'exec, mqtt', '-blacklist-cidrs', '127.0.0.0/8']
        self.server.command = lambda: command
        self.server.start()
        script = f"stream|from()|alert().crit(lambda: TRUE).exec('/usr/bin/touch', '{mark}').post('{sink.url}').log('{mark}.log')"
        self.assertEqual(self.ask('POST', '/tasks', task('t', script))[0], 200)
        handler = {'id': 'h', 'kind': 'exec', 'options': {'prog': '/usr/bin/touch', 'args': [str(mark)]}}
        self.assertEqual(self.ask('POST', '/alerts/topics/t/handlers', handler)[0], 200)
        self.server.write('m v=1 1\n', db='d', rp='r')
        wait_for('the other handler has it', pathlib.Path(f'{mark}.log').exists)
        wait_for('the address is named', lambda: "ip '127.0.0.1' is blacklisted" in self.server.log.read_text())
        self.assertIn('disable-handlers contains its kind', self.server.log.read_text())
        self.assertEqual((sink.deliveries, mark.exists()), ([], False))
        status, text = self.ask('POST', '/service-tests/httppost', {'url': sink.url})
        self.assertIn('blacklisted', text)
        self.server.stop()
        for flag, value, error in (('-disable-handlers', 'exce', 'no kind of handler "exce"'),
                                   ('-blacklist-cidrs', '127.0.0.1', 'invalid CIDR address: 127.0.0.1')):
            command[-4:] = [flag, value]
            self.server.start(wait=False)
            self.assertNotEqual(self.server.process.wait(timeout=20), 0)
            self.assertIn(error, self.server.tail())
            command += ['-log-level', 'INFO']


class Busy(WithServer):
    build = RELEASE

    def test_calls_that_wait_for_others_hold_up_nobody(self):
        with socket.create_server(('127.0.0.1', 0)) as silent:
            url = f'http://127.0.0.1:{silent.getsockname()[1]}/'
            with concurrent.futures.ThreadPoolExecutor(20) as pool:
                slow = [pool.submit(self.ask, 'POST', '/service-tests/httppost', {'url': url}, None, 60) for _ in range(20)]
                held = [silent.accept()[0] for _ in slow]
                for path in ('/ready', '/ping', '/health', f'{API}/ping', f'{API}/tasks', f'{API}/config', f'{API}/alerts/topics'):
                    self.assertIn(self.server.request('GET', path, timeout=10)[0], (200, 204), path)
                self.assertFalse(any(s.done() for s in slow))
                for connection in held:
                    connection.close()
                wait_for('all are told', lambda: all(s.done() for s in slow))

    @soak_only
    def test_packed_writes_share_the_memory(self):
        lines = b''.join(b'm,host=h%d v=%d %d\n' % (i % 100, i, 1 + i) for i in range(40_000))
        body = gzip.compress(lines * (64_000_000 // len(lines)), 9)
        status = pathlib.Path(f'/proc/{self.server.process.pid}/status')

        def write(_):
            headers = {'Content-Encoding': 'gzip'}
            return self.server.request('POST', '/write?db=d', body, headers, timeout=120)[0]
        with concurrent.futures.ThreadPoolExecutor(6) as pool:
            large = [pool.submit(write, n) for n in range(6)]
            while not all(w.done() for w in large):
                self.server.write('m v=1\n')  # ordinary ones never see it
                time.sleep(0.05)
        got = [w.result() for w in large]
        self.assertIn(204, got)
        self.assertLessEqual(set(got), {204, 503})
        peak = int(next(line for line in status.read_text().splitlines() if line.startswith('VmHWM')).split()[1]) << 10
        if RELEASE != BUILD:  # sanitizers take as much again
            self.assertLess(peak, 800 << 20)
        self.assertEqual(write(0), 204)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
