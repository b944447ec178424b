"""The tokens of senders belong to the site and can be rotated, and revoking a credential ends its open streams."""
import base64
import http.client
import json
import os
import pathlib
import subprocess
import sys
import time
import tomllib
import unittest

from cluster import Cluster, wait_equal

BUILD = pathlib.Path(sys.argv[1]).resolve()
API = '/kapacitor/v1'


def log_in(secret):
    """Returns the header for a token, or for the name of a user."""
    if secret.startswith('kap_'):
        return {'Authorization': f'Bearer {secret}'}
    return {'Authorization': 'Basic ' + base64.b64encode(f'{secret}:password'.encode()).decode()}


class Site(unittest.TestCase):
    def setUp(self):
        self.server, = self.enterContext(Cluster(BUILD, ('a',), '[auth]\nbcrypt-cost = 4\n')).start().members

    def require_logins(self, **users):
        self.server.stop()
        self.server.config.write_text(self.server.config.read_text().replace('[http]\n', '[http]\nauth-enabled = true\n'))
        self.server.start()
        if users:
            self.server.post('/users', {'name': 'root', 'password': 'password', 'type': 'admin'})
        for name, permission in users.items():
            self.server.post('/users', {'name': name, 'password': 'password', 'permissions': [permission]}, headers=log_in('root'))

    def run_client(self, command, user='root', code=0, token='', text=''):
        url = self.server.url.replace('//', f'//{user}:password@') if user else self.server.url
        done = subprocess.run([BUILD / 'cmd/kapacitor', '-url', url, *command.split()], input=text, capture_output=True, text=True,
                              timeout=60, env=os.environ | {'KAPACITOR_TOKEN': token}, check=False)
        self.assertEqual(done.returncode, code, done.stderr)
        return done

    def make_secret(self, command, user='root'):
        return self.run_client(f'token {command}', user).stdout.strip()

    def write(self, *secrets):
        return [self.server.request('POST', '/write?db=d', 'm v=1', log_in(secret))[0] for secret in secrets]


class SiteTokens(Site):
    def test_a_site_without_users_has_tokens_for_senders(self):
        done = self.run_client('token add telegraf -permission write_points', user='')
        output, = tomllib.loads(done.stderr.split('\n\n')[1])['outputs']['influxdb_v2']
        self.assertEqual(output, {'urls': [self.server.url], 'token': 'TOKEN', 'organization': 'any', 'bucket': 'telegraf/autogen'})
        spare = self.make_secret('add spare -permission write_points', user='')
        self.assertIn('belongs to a user', self.run_client('token add ci -permission api', user='', code=3).stderr)
        self.run_client('token delete spare', user='')
        self.assertRegex(self.run_client('token list', user='').stdout, r'Permissions\n\(site\) +telegraf +never +write_points\n$')
        self.require_logins()
        wait_equal('the statuses', lambda: self.write(done.stdout.strip(), spare), [204, 401])

    def test_a_senders_token_survives_its_maker_and_others_do_not(self):
        self.require_logins(ann='all', ben='all')
        self.assertIn('needs -permission', self.run_client('token add ci', code=2).stderr)
        sender, own = self.make_secret('add telegraf -permission write_points', 'ann'), self.make_secret('add ci -permission all', 'ann')
        self.assertIn('the site already has', self.run_client('token add telegraf -permission write_points', 'ben', code=3).stderr)
        for command in 'delete', 'rotate':
            self.assertIn('has no token', self.run_client(f'token {command} telegraf', 'ben', code=3).stderr)
        self.assertNotIn('telegraf', self.run_client('user change ann -permission read_api').stderr)
        self.assertIn('needs the permission write_points', self.run_client('token rotate telegraf', 'ann', code=3).stderr)
        self.assertIn('which stay valid: telegraf;', self.run_client('user delete ann').stderr)
        self.assertEqual(self.write(sender, own), [204, 401])
        self.run_client('user add ann -permission none', text='password\n')
        self.assertEqual(self.write(sender), [204])
        self.run_client('token delete telegraf')
        self.assertEqual(self.write(sender), [401])
        self.assertRegex(self.run_client('status', code=5).stdout, 'token telegraf of the site are refused, because it has been deleted')

    def test_an_old_secret_works_until_its_overlap_ends(self):
        self.require_logins(ann='all')
        first = self.make_secret('add telegraf -permission write_points', 'ann')
        second = self.make_secret('rotate telegraf')
        self.assertEqual(self.write(first, second), [204, 204])
        self.assertRegex(self.run_client('token list').stdout, r'by ann +telegraf +never .*\n.* telegraf \(old secret\) +20')
        self.assertIn('the old secret of the token telegraf of the site is in use', self.run_client('status').stdout)
        self.assertIn('is no overlap', self.run_client('token rotate telegraf -overlap soon', code=3).stderr)
        third = self.make_secret('rotate telegraf -overlap 1s', 'ann')
        wait_equal('the statuses', lambda: self.write(first, second, third), [401, 401, 204])
        self.assertNotIn('old secret', self.run_client('token list').stdout)
        fourth = self.make_secret('rotate telegraf -overlap 0')
        self.assertEqual(self.write(third, fourth), [401, 204])
        fifth = self.make_secret('rotate telegraf')
        self.run_client('token delete telegraf')
        self.assertEqual(self.write(fourth, fifth), [401, 401])

    def test_a_backup_needs_its_own_permission_and_a_password_eight_characters(self):
        self.require_logins(ann='all')
        backup, token = self.server.folder / 'backup.db', self.make_secret('add nightly -permission backup')
        self.assertIn('needs the permission backup', self.run_client(f'server backup {backup}', 'ann', code=3).stderr)
        self.run_client(f'server backup {backup}', user='', token=token)
        self.assertTrue(backup.read_bytes().startswith(b'SQLite'))
        self.run_client('task list', user='', token=token, code=3)
        self.run_client('user list', user='', token=self.make_secret('add all -permission admin'))
        for command, user in ('user add eva', 'root'), ('user change ann -password', 'root'), ('user change ann -password', 'ann'):
            self.assertIn('at least 8 characters', self.run_client(command, user, code=3, text='1234567\n').stderr)


class Streams(Site):
    def open_stream(self, path, headers):
        connection = self.server.connect(15)
        self.addCleanup(connection.close)
        connection.request('GET', API + path, None, headers)
        response = connection.getresponse()
        self.assertEqual(response.status, 200)
        return response

    def open_session(self, user):
        connection = self.server.connect(15)
        self.addCleanup(connection.close)
        connection.request('POST', f'{API}/login', json.dumps({'name': user, 'password': 'password'}))
        return {'Cookie': connection.getresponse().getheader('Set-Cookie').split(';')[0]}

    def test_a_stream_ends_with_its_credential_and_others_go_on(self):
        self.require_logins(deleted='api', demoted='api', changed='api', ann='api')
        revoked, kept = (log_in(self.make_secret(f'add {name} -permission api', 'ann')) for name in ('revoked', 'kept'))
        session = self.open_session('ann')
        ending = [self.open_stream('/logs', headers) for headers in (*map(log_in, ('deleted', 'demoted', 'changed')), revoked)]
        ending.append(self.open_stream('/changes', session))
        lasting = [self.open_stream('/logs', headers) for headers in (log_in('ann'), kept, self.open_session('ann'))]
        for command in 'user delete deleted', 'user change demoted -permission read_api', 'token delete revoked -user ann':
            self.run_client(command)
        self.run_client('user change changed -password', text='another password\n')
        self.server.request('POST', f'{API}/logout', {}, session)
        for stream in ending:
            self.assertRaises(http.client.IncompleteRead, stream.read)
        time.sleep(1.5)  # Each stream is checked again.
        self.server.request('POST', f'{API}/config/slack/', {'set': {'channel': '#last'}}, log_in('root'))
        for stream in lasting:
            self.assertTrue(any(b'configuration changed' in line for line in stream))


if __name__ == '__main__':
    unittest.main()
