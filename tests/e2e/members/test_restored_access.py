"""`kapacitord restore` keeps the present users, tokens and links, and lists whom it lets in if there are none."""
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
    return users, {token['name']: (token['user'], token.get('expires')) for token in member.get('/tokens')['tokens']}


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
            self.cluster.log_in('root:password')
        a.post('/users', {'name': 'ann', 'password': 'password', 'permissions': ['api']})
        self.tokens = {name: self.add_token(name, user) for name, user in (('leaked', 'root'), ('left', 'ben'), ('extended', 'root'), ('same', 'root'))}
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
        for command in ('user delete ben', 'oncall delete person ben', 'token delete leaked -user root',
                        'token extend extended -user root -for 365d', 'user change ann -permission read_api', 'task delete cpu'):
            self.first.client('kapacitor', *command.split())
        self.assertEqual(self.first.request('PATCH', f'{API}/users/ann', {'password': 'new-password'})[0], 200)
        self.first.post('/users', {'name': 'eva', 'password': 'password', 'permissions': ['api']})
        self.tokens['new'] = self.add_token('new', 'root')
        self.present = list_access(self.first)

    def restore(self, member):
        done = subprocess.run([BUILD / 'cmd/kapacitord', 'restore', '-config', member.config, self.backup],
                              capture_output=True, text=True, timeout=60, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done

    def test_a_restore_keeps_the_access_also_when_it_is_repeated(self):
        self.start('a')
        self.change_access()
        self.first.kill()  # The changes are then only in the write-ahead log.
        done = self.restore(self.first)
        folder = (self.first.folder / 'data').resolve()
        self.assertEqual(done.stdout, RESTORED)
        self.assertEqual(done.stderr.splitlines(), [
            f'The data folder is {folder}.',
            f'The users, tokens and keys of links are kept from {folder}/catalog.db.',
            'The restore changes who has access. It',
            'lets in the links that were sent to the person ben'])
        for _ in range(2):
            self.assertNotIn('the user', self.restore(self.first).stderr)
            self.assertEqual((list_access(self.first.start()), list_tasks(self.first)), (self.present, ['cpu']))
            self.first.stop()

    def test_a_restore_names_the_definitions_that_it_deletes_or_reverts(self):
        self.start('a')
        a = self.first
        a.post('/oncall/schedules', {'id': 'db', 'rotations': [{'people': ['ben'], 'change': '09:00', 'from': '2020-01-06'}]})
        a.post('/tasks', {'id': 'mem', 'script': 'dbrp "d"."r" stream|from()|log()'})
        self.backup.unlink()
        a.client('kapacitor', 'server', 'backup', self.backup)
        a.post('/oncall/people', {'id': 'eva', 'contacts': [{'kind': 'post', 'options': {'url': a.url + '/secret'}}]})
        a.post('/oncall/overrides', {'id': 'cover', 'schedule': 'db', 'person': 'eva', 'from': '2099-01-01T00:00:00Z', 'to': '2099-01-02T00:00:00Z'})
        self.assertEqual(a.request('PATCH', f'{API}/tasks/cpu', {'status': 'enabled'})[0], 200)
        for i in range(52):
            a.post('/alerts/topics/db/handlers', {'id': f'h{i:02}', 'kind': 'post', 'options': {'url': a.url + '/secret'}})
        a.stop()
        self.assertEqual(self.restore(a).stderr.partition('The restore undoes changes of definitions. It\n')[2].splitlines(), [
            'reverts the task cpu', *(f'deletes the handler db/h{i:02}' for i in range(50)), 'deletes or reverts 2 more of that kind',
            'deletes the override cover (schedule db, person eva, from 2099-01-01T00:00:00Z, to 2099-01-02T00:00:00Z)', 'deletes the person eva'])

    def test_a_new_machine_with_its_first_admin_gets_the_access_of_the_backup_once(self):
        self.start('a')
        self.first.stop()
        self.first, = self.enterContext(Cluster(BUILD, ('new',), '[auth]\nbcrypt-cost = 4\n')).start().members
        self.first.post('/users', {'name': 'root', 'password': 'of the new machine', 'type': 'admin'})
        self.first.login = 'root:of the new machine'
        self.first.stop()
        report = self.restore(self.first).stderr
        self.assertIn('lets in the token leaked of root', report)
        self.assertNotIn('the user root', report)
        self.assertEqual(list_access(self.first.start()), self.former)
        self.change_access()
        self.first.stop()
        with contextlib.closing(sqlite3.connect(self.first.folder / 'data/catalog.db')) as db, db:
            db.execute('DELETE FROM entry WHERE deleted')  # The server collects its tombstones after some seconds.
        self.restore(self.first)
        self.assertEqual(list_access(self.first.start()), self.present)

    def test_a_cluster_keeps_its_access_although_a_member_has_missed_the_changes(self):
        self.start('a', 'b', 'c')
        last = self.cluster.members[-1]
        last.stop()
        self.change_access()
        for member in self.cluster.members[:-1]:
            member.stop()
        for member in self.cluster.members:
            self.assertEqual(self.restore(member).stdout, RESTORED)
        for member in self.cluster.start().members:
            wait_equal('the task is back, and the access is as before', lambda: (list_access(member), list_tasks(member)), (self.present, ['cpu']))
        last.stop()
        last.config.write_text(last.config.read_text().replace('[http]\n', '[http]\nauth-enabled = true\n'))
        last.start()
        wait_for('it accepts logins', lambda: get_status(last, 'root:password') == 200)
        logins = {**self.tokens, **{login: login for login in ('ben:password', 'ann:password', 'ann:new-password', 'eva:password')}}
        self.assertEqual({name for name, secret in logins.items() if get_status(last, secret) != 200}, {'leaked', 'left', 'ben:password', 'ann:password'})

    def test_ended_links_stay_ended(self):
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
        a.stop()
        self.assertIn("changes nobody's access", self.restore(a).stderr)
        self.assertEqual(a.start().request('GET', links[0])[0], 404)
        a.stop()
        for path in a.folder.glob('data/catalog.db*'):
            path.unlink()
        self.assertIn('lets in links in notifications', self.restore(a).stderr)
        a.start()
        wait_equal('the status of the link', lambda: a.request('GET', links[0])[0], 200)

    def test_damaged_or_missing_access_is_replaced_by_that_of_the_backup(self):
        self.start('a')
        self.first.stop()
        catalog = self.first.folder / 'data/catalog.db'
        with contextlib.closing(sqlite3.connect(catalog)) as db, db:
            db.execute("UPDATE entry SET blob = x'00' WHERE id = 'ann'")
        self.assertRegex(self.restore(self.first).stderr, 'no intact users.*\nThe changes of users, tokens and links are unknown')
        for path in catalog.parent.glob('catalog.db*'):
            path.unlink()
        self.assertIn('lets in the user root (admin)', self.restore(self.first).stderr)
        self.assertEqual(list_access(self.first.start()), self.former)


if __name__ == '__main__':
    unittest.main()
