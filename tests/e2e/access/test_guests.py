"""What callers without credentials may do, as docs/operation/security.md says."""
import base64
import contextlib
import ctypes
import grp
import http.client
import json
import os
import pathlib
import pwd
import re
import shutil
import signal
import socket
import sqlite3
import subprocess
import sys
import unittest

from cluster import ROOT, Cluster, requires, wait_equal, wait_for

BUILD = pathlib.Path(sys.argv[1]).resolve()
API = '/kapacitor/v1'
ELSEWHERE = '192.0.2.1'  # The tests add this address to their own network namespace.
NOBODY = 65534
ADMIN = {'name': 'root', 'password': 'a password', 'type': 'admin'}
KEY = 'KEY-0123456789'
PAGING = f"stream|from().measurement('m')|alert().crit(lambda: TRUE).pagerDuty2().routingKey('{KEY}')"
PLAIN = "stream|from().measurement('m')|alert().crit(lambda: \"v\" > 1).topic('t')"
WRITE = ('POST', '/write?db=d', 'm v=1')
POST = ('POST', '/api/v2/alerts', [{'labels': {'alertname': 'Down'}}])


def make_login(name, password):
    return {'Authorization': 'Basic ' + base64.b64encode(f'{name}:{password}'.encode()).decode()}


def make_task(name, script):
    return {'id': name, 'type': 'stream', 'dbrps': [{'db': 'd', 'rp': 'autogen'}], 'script': script}


def open_socket(account):
    """A socket belongs to the account with which its thread accesses files."""
    libc = ctypes.CDLL(None)
    libc.setfsuid(account)
    try:
        return socket.socket()
    finally:
        libc.setfsuid(0)


def list_routes():
    """Returns the method, the path and the permissions of each route. test_permissions.py checks that the page has all."""
    table = (ROOT / 'docs/reference/permissions.md').read_text().split('## Routes\n')[1].split('\n## ')[0]
    rows = [[cell.strip().replace('`', '') for cell in line.split('|')[1:-1]] for line in table.splitlines() if line.startswith('| `')]
    return [(method, path + 'x' * (path.endswith('/') and path != '/'), who) for path, who, methods in rows for method in methods.split(', ')]


class Site(unittest.TestCase):
    def start(self, http='', config='', names=('a',)):
        subprocess.run(['ip', 'address', 'replace', f'{ELSEWHERE}/32', 'dev', 'lo'], check=True)
        self.cluster = self.enterContext(Cluster(BUILD, names, '[auth]\nbcrypt-cost = 4\n' + config))
        self.server = self.cluster.members[0]
        for member in self.cluster.members:
            self.configure(member, http)
        self.cluster.start()
        wait_for('it is ready', lambda: self.server.request('GET', '/ready')[0] == 200)

    @staticmethod
    def configure(member, http):
        member.config.write_text(re.sub(r'\[http\]\n(?:auth-enabled.*\n)?  bind-address = ".*:', f'[http]\n{http}  bind-address = ":', member.config.read_text()))

    def call(self, caller, method, path, body=None, headers=None, member=None):
        """`caller` is 'owner', 'stranger', 'local' or the number of an account."""
        connection = http.client.HTTPConnection(ELSEWHERE if caller == 'stranger' else '127.0.0.1', (member or self.server).http)
        with open_socket({'owner': 0, 'stranger': 0, 'local': NOBODY}.get(caller, caller)) as connection.sock:
            connection.sock.settimeout(30)
            connection.sock.connect((connection.host, connection.port))
            connection.request(method, path, json.dumps(body) if isinstance(body, (dict, list)) else body, headers or {})
            response = connection.getresponse()
            is_endless = response.length is None
            return response.status, '' if is_endless else response.read().decode(errors='replace')

    def get_status(self, *args, **more):
        return self.call(*args, **more)[0]

    def list_problems(self, headers=None):
        status = json.loads(self.call('owner', 'GET', f'{API}/cluster/status', headers=headers)[1])
        return {(problem['name'], problem['subject']): problem['text'] for problem in status['problem-list']}


@requires('namespaces', 'root')
class Routes(Site):
    def walk(self, caller, permissions):
        """`permissions` is a set, or None for those of an admin."""
        for method, path, who in list_routes():
            if path.endswith('/login') or '/cluster/records' in path or (path.endswith('/audit') and method == 'POST') or '/pprof/' in path:
                continue  # These check the body, are for members, or are not enabled.
            is_open = who in ('anybody', 'whoever has the link', 'any permission', 'any permission, or no login')
            is_allowed = permissions is None or is_open or bool(permissions & set(who.split(', ')))
            status = self.get_status(caller, method, path, '?' if method in ('POST', 'PUT', 'PATCH') else None)
            self.assertEqual(status != 401, is_allowed, (caller, method, path, status))
            self.assertTrue(permissions is not None or status != 403, (caller, method, path))

    def walk_closed_site(self):
        self.walk('stranger', set())
        self.walk('local', {'write_points', 'post_alerts'})
        self.walk('owner', None)
        self.server.client('kapacitor', 'user', 'add', 'anonymous', '-permission', 'read_api', '-permission', 'write_points')
        self.walk('stranger', {'read_api', 'write_points'})

    def start_with_file(self, text):
        """Starts on the default ports. Without a text there is no file."""
        self.start()
        self.server.stop()
        self.server.http = 9092
        arguments = ['-config', self.server.config] if text else []
        self.server.config.write_text(text.replace('/var/lib/kapacitor', f'{self.server.folder}/other').replace('/var/log/kapacitor', str(self.server.folder)))
        self.server.command = lambda: ['env', '-C', self.server.folder, f'HOME={self.server.folder}', BUILD / 'cmd/kapacitord', *arguments]
        self.server.start()

    def test_a_minimal_file(self):
        self.start()
        self.walk_closed_site()

    def test_no_file(self):
        self.start_with_file('')
        self.walk_closed_site()

    def test_the_packaged_file(self):
        self.start_with_file((ROOT / 'etc/kapacitor.conf').read_text())
        self.walk_closed_site()

    def test_a_file_that_turns_logins_off(self):
        self.start('auth-enabled = false\n')
        for caller in 'stranger', 'local':
            self.walk(caller, {'api', 'respond_api', 'read_api', 'post_alerts', 'write_points'})
        self.walk('owner', None)


@requires('namespaces', 'root')
class Owner(Site):
    def test_a_refusal_names_the_command_that_helps(self):
        self.start()
        self.assertIn('kapacitor user add NAME -type admin', self.call('stranger', 'GET', f'{API}/tasks')[1])
        self.assertIn('kapacitor token add NAME -permission write_points', self.call('stranger', *WRITE)[1])
        token = re.search(r'kap_\w+', self.server.client('kapacitor', 'token', 'add', 'telegraf', '-permission', 'write_points')[1])[0]
        self.assertEqual(self.get_status('stranger', *WRITE, {'Authorization': f'Token {token}'}), 204)
        self.server.client('kapacitor', 'token', 'delete', 'telegraf')
        self.assertEqual(self.get_status('owner', *WRITE, {'Authorization': f'Token {token}'}), 401)

    def test_a_server_that_does_not_listen_on_localhost_names_another_way_to_an_admin(self):
        self.start()
        self.server.stop()
        self.server.config.write_text(self.server.config.read_text().replace(f'":{self.server.http}"', f'"{ELSEWHERE}:{self.server.http}"'))
        self.server.http_host = ELSEWHERE
        self.server.start()
        self.assertIn('kapacitord reset-admin [-config FILE] NAME', self.server.request('POST', f'{API}/users', ADMIN)[1])
        reset = subprocess.run([BUILD / 'cmd/kapacitord', 'reset-admin', '-config', self.server.config, 'root'], capture_output=True, text=True, check=True)
        self.assertIn(str(self.server.folder / 'data'), reset.stderr)
        self.server.kill(signal.SIGHUP)
        self.server.login = 'root:' + re.search('[0-9a-f]{32}', reset.stdout)[0]
        wait_for('the admin can log in', lambda: self.server.get('/users'))

    def test_a_proxy_is_a_stranger_and_a_browser_is_not(self):
        self.start()
        for header in 'X-Forwarded-For', 'Forwarded', 'X-Real-IP', 'Via':
            self.assertEqual([self.get_status('owner', *request, {header: 'x'}) for request in (WRITE, ('GET', f'{API}/users', None))], [401, 401])
        browser = {'Origin': self.server.url, 'Sec-Fetch-Site': 'same-origin'}
        self.assertEqual(self.get_status('owner', 'POST', f'{API}/users', ADMIN, browser), 200)

    def test_the_account_and_the_group_of_the_server_are_owners(self):
        account, member_of_group = pwd.getpwnam('daemon'), pwd.getpwnam('bin')
        self.start()
        self.server.stop()
        self.cluster.folder.chmod(0o755)
        subprocess.run(['chown', '-R', str(account.pw_uid), self.server.folder], check=True)
        command = self.server.command()  # The capability lets it read a build in a private folder.
        self.server.command = lambda: ['setpriv', f'--reuid={account.pw_uid}', f'--regid={member_of_group.pw_gid}', '--clear-groups',
                                       '--inh-caps=+dac_override', '--ambient-caps=+dac_override', *command]
        self.server.start()
        self.assertNotEqual(grp.getgrgid(member_of_group.pw_gid).gr_gid, pwd.getpwuid(NOBODY).pw_gid)
        self.assertEqual([self.get_status(uid, 'GET', f'{API}/users') for uid in (0, account.pw_uid, member_of_group.pw_uid, NOBODY)], [200, 200, 200, 401])

    def test_a_client_that_has_closed_its_socket_is_no_owner(self):
        """The kernel reports such a socket as root's."""
        self.start()
        self.server.stop()
        self.server.config.write_text(self.server.config.read_text().replace('log-enabled = false', ''))
        self.server.start()
        body = json.dumps(ADMIN)
        os.kill(self.server.process.pid, signal.SIGSTOP)
        with open_socket(NOBODY) as client:
            client.connect(('127.0.0.1', self.server.http))
            client.sendall(f'POST {API}/users HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n\r\n{body}'.encode())
        os.kill(self.server.process.pid, signal.SIGCONT)
        wait_for('the request has ended', lambda: re.search(r'POST.*status=401', self.server.log.read_text()) or self.get_status('owner', 'GET', f'{API}/users') == 401)
        self.assertEqual(self.server.get('/users')['users'], [])

    def test_the_requests_of_the_server_itself_may_only_send(self):
        self.start()
        for name, path in ('users', f'{API}/users'), ('ping', '/v2/heartbeats/job/ping'):
            self.server.post('/alerts/topics/t/handlers', {'id': name, 'kind': 'post', 'options': {'url': self.server.url + path}})
        self.assertIn('401', self.server.post('/alerts/test/t/users', None)['message'])
        self.assertNotIn('401', self.server.post('/alerts/test/t/ping', None)['message'])

    def test_the_first_admin_announces_whom_it_locks_out(self):
        self.start()
        self.assertEqual([self.get_status('local', *request) for request in (WRITE, POST)], [204, 200])
        done = subprocess.run([BUILD / 'cmd/kapacitor', '-url', self.server.url, 'user', 'add', 'root', '-type', 'admin'],
                              input=ADMIN['password'], capture_output=True, text=True, check=True)
        self.assertRegex(done.stderr, 'refused from now on.*kapacitor token add')
        self.assertEqual([self.get_status('local', *WRITE), self.get_status('owner', 'GET', f'{API}/tasks')], [401, 401])
        login = make_login('root', ADMIN['password'])
        self.assertIn('127.0.0.1', wait_for('the problem', lambda: self.list_problems(login).get(('PasswordRefused', 'anonymous'))))


@requires('namespaces', 'root')
class Anonymous(Site):
    def make_data_older(self):
        """Stops the server, and removes what release 0.7.0 did not store."""
        self.server.stop()
        with contextlib.closing(sqlite3.connect(self.server.folder / 'data/catalog.db')) as db, db:
            self.assertEqual(db.execute("DELETE FROM setting WHERE name = 'access-known'").rowcount, 1)

    def test_an_upgrade_keeps_senders_until_the_site_is_closed(self):
        self.start()
        self.server.post('/alerts/topics/alertmanager/handlers', {'id': 'hook', 'kind': 'post', 'options': {'url': 'http://127.0.0.1:1'}})
        self.make_data_older()
        self.server.start()
        for headers in None, make_login('influx', 'for another server'), {'Authorization': 'Token for-another-server'}:
            self.assertEqual([self.get_status('stranger', *request, headers) for request in (WRITE, POST, ('GET', f'{API}/tasks', None))], [204, 200, 401])
        self.assertEqual(self.get_status('stranger', 'POST', '/v2/alerts', {'message': 'down'}, {'Authorization': 'GenieKey any'}), 202)
        wait_for('status lists the sender', lambda: ELSEWHERE in self.list_problems().get(('TokensMissing', 'accepted'), ''))
        self.server.post('/users', ADMIN)
        login = make_login('root', ADMIN['password'])
        self.assertEqual([self.get_status('stranger', *WRITE, headers) for headers in (None, make_login('root', 'that of InfluxDB'))], [204, 204])
        self.assertEqual(self.get_status('stranger', 'DELETE', f'{API}/users/anonymous', None, login), 204)
        self.assertEqual(self.get_status('stranger', *WRITE), 401)
        wait_for('the sender is reported', lambda: ELSEWHERE in self.list_problems(login).get(('PasswordRefused', 'anonymous'), ''))
        self.make_data_older()  # as on a member that is upgraded later
        self.server.start()
        self.assertEqual(self.get_status('stranger', *WRITE), 401)

    def test_neither_an_upgrade_with_logins_nor_a_restart_opens_a_site(self):
        self.start()
        self.server.post('/tasks', make_task('t', PLAIN))
        self.server.stop()
        self.server.start()
        self.assertEqual(self.get_status('stranger', *WRITE), 401)
        self.make_data_older()
        self.configure(self.server, 'auth-enabled = true\n')
        self.server.start()
        self.assertEqual(self.get_status('stranger', *WRITE), 401)

    def test_the_printed_configuration_opens_no_site(self):
        printed = subprocess.run([BUILD / 'cmd/kapacitord', 'config'], capture_output=True, text=True, check=True).stdout
        self.assertNotIn('auth-enabled = false', printed)

    def test_it_cannot_be_given_more(self):
        self.start()
        for permission in 'exec_api', 'file_api', 'config_api', 'all', 'backup':
            self.assertEqual(self.get_status('owner', 'POST', f'{API}/users', {'name': 'anonymous', 'permissions': [permission]}), 400)
        self.server.post('/users', {'name': 'anonymous', 'permissions': ['api']})
        for change in {'type': 'admin'}, {'password': 'a password'}, {'permissions': ['api', 'exec_api']}:
            self.assertEqual(self.get_status('owner', 'PATCH', f'{API}/users/anonymous', change), 400)
        self.assertEqual(self.get_status('stranger', 'POST', f'{API}/login', {'name': 'anonymous', 'password': '!'}), 401)

    def test_it_defines_tasks_but_runs_no_program_and_gets_no_key(self):
        self.start('auth-enabled = false\n', '[pagerduty2]\nenabled = true\n')
        self.server.post('/tasks', make_task('paging', PAGING))
        self.server.post('/templates', {'id': 'paging', 'type': 'stream', 'script': PAGING})
        self.server.post('/alerts/topics/t/handlers', {'id': 'page', 'kind': 'pagerduty2', 'options': {'routing-key': KEY}})
        for expected, method, path, body in (
                (200, 'POST', '/tasks', make_task('plain', PLAIN)), (200, 'PATCH', '/tasks/plain', {'script': PLAIN.replace('1', '2')}),
                (200, 'POST', '/alerts/topics/t/handlers', {'id': 'hook', 'kind': 'post', 'options': {'url': 'http://127.0.0.1:1'}}),
                (403, 'POST', '/tasks', make_task('exec', PLAIN + ".exec('/bin/true')")),
                (200, 'GET', '/tasks/paging', None), (200, 'GET', '/alerts/topics/t/handlers/page', None),
                (200, 'PATCH', '/tasks/paging', {'status': 'enabled'}), (403, 'PATCH', '/tasks/paging', {'script': PAGING.replace(KEY, '***')}),
                (200, 'POST', '/tasks', {'id': 'copy', 'template-id': 'paging', 'dbrps': [{'db': 'd', 'rp': 'autogen'}]}),
                (403, 'PATCH', '/templates/paging', {}), (403, 'PATCH', '/alerts/topics/t/handlers/page', [])):
            status, text = self.call('stranger', method, API + path, body)
            self.assertEqual(status, expected, (method, path, text))
            self.assertNotIn(KEY, text)
        self.assertIn(KEY, self.server.get('/tasks/paging')['script'])
        self.assertIn('log in as an admin', self.call('stranger', 'POST', f'{API}/tasks', make_task('log', PLAIN + ".log('/dev/null')"))[1])

    def test_a_sender_is_asked_to_repeat_until_the_file_has_opened_the_site(self):
        self.start('auth-enabled = false\n')
        statuses = set()

        def write():
            with contextlib.suppress(OSError):
                statuses.add(self.get_status('stranger', *WRITE))
            return 204 in statuses
        for _ in range(5):
            self.server.stop()
            shutil.rmtree(self.server.folder / 'data')
            statuses.discard(204)
            self.server.start(wait=False)
            wait_for('the write is accepted', write, every=0.0001)
        self.assertLessEqual(statuses, {204, 503})

    def test_the_file_of_a_new_member_does_not_open_a_cluster(self):
        self.start('auth-enabled = false\n', names=('a', 'b'))
        first, second = self.cluster.members
        wait_equal('the second server is open', lambda: self.get_status('stranger', *WRITE, member=second), 204)
        first.client('kapacitor', 'user', 'delete', 'anonymous')
        first.post('/users', ADMIN)
        login = make_login('root', ADMIN['password'])
        first.post('/cluster/members', {'rpc-address': second.rpc_address}, headers=login)
        wait_equal('the admin has arrived', lambda: self.get_status('stranger', 'GET', f'{API}/users', None, login, second), 200)
        second.stop()
        second.start()
        wait_for('it is ready', lambda: second.request('GET', '/ready')[0] == 200)
        self.assertEqual([self.get_status('stranger', *WRITE, member=member) for member in (first, second)], [401, 401])


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + sys.argv[3:], verbosity=2)
