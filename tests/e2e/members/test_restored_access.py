"""`kapacitord restore` lists whom it lets in and locks out, and -keep-access keeps the present users, tokens and links."""
import base64
import contextlib
import pathlib
import re
import sqlite3
import subprocess
import sys
import unittest

from cluster import Cluster, wait_equal, wait_for, wait_one_view
from endpoint import Endpoint

BUILD = pathlib.Path(sys.argv[1]).resolve()
API = '/kapacitor/v1'
RESTORED = 'restored; what was there is kept as catalog.db.before-restore\n'


def list_access(member):
    users = {user['name']: user['permissions'] for user in member.get('/users')['users']}
    return users, {token['name']: (token['user'], token['expires']) for token in member.get('/tokens')['tokens']}


def list_tasks(member):
    return [task['id'] for task in member.get('/tasks')['tasks']]


def get_status(member, secret):
    """Returns the status of a request with a token, or with USER:PASSWORD."""
    login = f'Basic {base64.b64encode(secret.encode()).decode()}' if ':' in secret else f'Bearer {secret}'
    return member.request('GET', f'{API}/tasks', None, {'Authorization': login})[0]


class RestoredAccess(unittest.TestCase):
    def start(self, *names):
        """Starts members with users, tokens, a person and a task, and takes a backup."""
        self.cluster = self.enterContext(Cluster(BUILD, names, '[auth]\nbcrypt-cost = 4\n')).start().join()
        wait_one_view(self.cluster.members)
        self.first = a = self.cluster.members[0]
        for name in 'root', 'ben':
            a.post('/users', {'name': name, 'password': 'password', 'type': 'admin'})
        a.post('/users', {'name': 'ann', 'password': 'password', 'permissions': ['api']})
        self.tokens = {name: self.add_token(name, user) for name, user in (('leaked', 'root'), ('given', 'ben'), ('extended', 'root'), ('same', 'root'))}
        a.post('/oncall/people', {'id': 'ben', 'contacts': [{'kind': 'post', 'options': {'url': a.url}}]})
        a.post('/tasks', {'id': 'cpu', 'script': 'dbrp "d"."r" stream|from()|log()'})
        self.backup = a.folder / 'backup.db'
        a.client('kapacitor', 'server', 'backup', self.backup)
        self.former = list_access(a)
        for member in self.cluster.members:
            wait_equal('all have the same', lambda: (list_access(member), list_tasks(member)), (self.former, ['cpu']))

    def add_token(self, name, user):
        return self.first.post('/tokens', {'name': name, 'user': user, 'permissions': ['api']})['token']

    def change_access(self):
        """Makes each kind of change, and deletes the task."""
        for command in ('token give given root -user ben', 'user delete ben', 'oncall delete person ben', 'token delete leaked -user root',
                        'token extend extended -user root -for 365d', 'user change ann -permission read_api', 'task delete cpu'):
            self.first.client('kapacitor', *command.split())
        self.assertEqual(self.first.request('PATCH', f'{API}/users/ann', {'password': 'new-password'})[0], 200)
        self.first.post('/users', {'name': 'eva', 'password': 'password', 'permissions': ['api']})
        self.tokens['new'] = self.add_token('new', 'root')
        self.present = list_access(self.first)

    def restore(self, member, *flags, code=0):
        done = subprocess.run([BUILD / 'cmd/kapacitord', 'restore', '-config', member.config, *flags, self.backup],
                              capture_output=True, text=True, timeout=60, check=False)
        self.assertEqual(done.returncode, code, done.stderr)
        return done

    def test_a_restore_lists_the_changes_and_can_be_repeated_with_the_flag(self):
        self.start('a')
        self.change_access()
        self.first.kill()  # The changes are then only in the write-ahead log.
        done = self.restore(self.first)
        self.assertEqual(done.stdout, RESTORED)
        self.assertEqual(re.sub(r'; until [-\d]+', '', done.stderr).splitlines(), [
            f'The data folder is {(self.first.folder / "data").resolve()}.',
            'The restore changes who has access. It',
            'changes the password of the user ann',
            'changes the token extended of root (api) to the token extended of root (api)',
            'changes the token given of root (api) to the token given of ben (api)',
            'changes the user ann (read_api) to the user ann (api)',
            'lets in the token leaked of root (api)',
            'lets in the user ben (admin)',
            'locks out the token new of root (api)',
            'locks out the user eva (api)',
            'lets in the links that were sent to the person ben'])
        self.assertNotIn('the user', self.restore(self.first, '-keep-access').stderr)
        self.assertEqual((list_access(self.first.start()), list_tasks(self.first)), (self.present, ['cpu']))
        self.first.stop()
        self.restore(self.first)
        self.assertEqual(list_access(self.first.start()), self.former)

    def test_a_cluster_keeps_its_access_although_a_member_has_missed_the_changes(self):
        self.start('a', 'b', 'c')
        last = self.cluster.members[-1]
        last.stop()
        self.change_access()
        for member in self.cluster.members[:-1]:
            member.stop()
        for member in self.cluster.members:
            self.assertEqual(self.restore(member, '-keep-access').stdout, RESTORED)
        for member in self.cluster.start().members:
            wait_equal('the task is back, and the access is as before', lambda: (list_access(member), list_tasks(member)), (self.present, ['cpu']))
        last.stop()
        last.config.write_text(last.config.read_text().replace('[http]\n', '[http]\nauth-enabled = true\n'))
        last.start()
        wait_for('it accepts logins', lambda: get_status(last, 'root:password') == 200)
        logins = {**self.tokens, **{login: login for login in ('ben:password', 'ann:password', 'ann:new-password', 'eva:password')}}
        self.assertEqual({name for name, secret in logins.items() if get_status(last, secret) != 200}, {'leaked', 'ben:password', 'ann:password'})

    def test_ended_links_stay_ended_only_with_the_flag(self):
        self.start('a')
        a, links = self.first, []
        endpoint = Endpoint(lambda request: links.extend(re.findall(r'/a/[-\w]+', request.body.decode())) or 200)
        self.addCleanup(endpoint.close)
        a.stop()
        a.config.write_text(a.config.read_text().replace('[http]\n', f'[http]\nconsole-url = "{a.url}"\n')
                            + f'\n[ntfy]\nenabled = true\nurl = "{endpoint.url}"\n')
        a.start().post('/alerts/topics/db/handlers', {'id': 'phone', 'kind': 'ntfy', 'options': {'topic': 'ann'}})
        a.client('kapacitor', 'alert', 'raise', 'db', 'The shop is down')
        wait_for('a link', lambda: links)
        a.stop()  # This stores the new key.
        a.start().client('kapacitor', 'server', 'backup', self.backup)
        a.client('kapacitor', 'alert', 'end-links')
        for flags, line, status in (('-keep-access',), "changes nobody's access", 404), ((), 'lets in links in notifications', 200):
            a.stop()
            self.assertIn(line, self.restore(a, *flags).stderr)
            a.start()
            wait_equal('the status of the link', lambda: a.request('GET', links[0])[0], status)

    def test_damaged_or_missing_access_cannot_be_kept(self):
        self.start('a')
        self.first.stop()
        catalog = self.first.folder / 'data/catalog.db'
        with contextlib.closing(sqlite3.connect(catalog)) as db, db:
            db.execute("UPDATE entry SET blob = x'00' WHERE id = 'ann'")
        damaged = catalog.read_bytes()
        self.assertIn('the present access cannot be kept', self.restore(self.first, '-keep-access', code=1).stderr)
        self.assertEqual(catalog.read_bytes(), damaged)
        self.assertIn('The changes of users, tokens and links are unknown', self.restore(self.first).stderr)
        for path in catalog.parent.glob('catalog.db*'):
            path.unlink()
        self.restore(self.first, '-keep-access', code=1)
        self.assertFalse(catalog.exists())
        self.assertIn('lets in the user root (admin)', self.restore(self.first).stderr)


if __name__ == '__main__':
    unittest.main()
