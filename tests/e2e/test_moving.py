#!/usr/bin/env python3
"""Moving in and keeping: stores of earlier Kapacitors are taken over, backups restored, files closed to other users.

usage: test_moving.py DEBUG_BUILD [RELEASE_BUILD]
"""
import base64
import gzip
import hashlib
import json
import os
import pathlib
import re
import shutil
import signal
import ssl
import stat
import subprocess
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import ROOT, Cluster, Sink, self_signed, wait_delivered, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
VECTORS = ROOT / 'tests/vectors/stock'


def move_in(member, version):
    """Puts the data folder of an earlier Kapacitor where the member will have its own."""
    data = member.folder / 'data'
    (data / 'replay').mkdir(parents=True)
    (data / 'kapacitor.db').write_bytes(gzip.decompress((VECTORS / f'kapacitor-{version}.db.gz').read_bytes()))
    shutil.copy(VECTORS / 'rec1.srpl', data / 'replay')
    return data


def log_of(member, text):
    return [line for line in member.log.read_text().splitlines() if text in line]


class Moving(unittest.TestCase):
    def members(self, *names, **options):
        cluster = Cluster(BUILD, names, **options)
        self.addCleanup(cluster.__exit__, None, None, None)
        return cluster

    def check_all(self, member):
        # A start that takes long ends in the background, while the server answers already.
        wait_for('the enabled tasks run', lambda: all(t['executing'] for t in member.get('/tasks')['tasks'] if t['status'] == 'enabled'))
        tasks = {t['id']: t for t in member.get('/tasks')['tasks']}
        self.assertEqual({k: (t['status'], t['executing'], t['type'], t['error']) for k, t in tasks.items()},
                         {'from_template': ('enabled', True, 'stream', ''), 'inline': ('enabled', True, 'stream', ''),
                          'idle': ('disabled', False, 'batch', '')})
        task = member.get('/tasks/from_template')
        self.assertEqual((task['template-id'], task['vars']['crit']['value'], task['vars']['every']['value'],
                          [v['value'] for v in task['vars']['hosts']['value']]), ('limit', 75.5, 30 * 10**9, ['x', 'y']))
        self.assertEqual(member.get('/tasks/inline')['dbrps'], [{'db': 'telegraf', 'rp': 'autogen'}, {'db': 'other', 'rp': 'week'}])
        self.assertEqual([t['id'] for t in member.get('/templates')['templates']], ['limit'])
        handlers = member.get('/alerts/topics/ops/handlers')['handlers']
        self.assertEqual([(h['id'], h['kind'], h['match']) for h in handlers],
                         [('to_log', 'log', 'changed() == TRUE'), ('to_tcp', 'tcp', '')])
        smtp = member.get('/config/smtp/')['options']
        self.assertEqual((smtp['from'], smtp['to']), ('alerts@example.org', ['ops@example.org']))
        recording, replay = member.get('/recordings')['recordings'], member.get('/replays')['replays']
        self.assertEqual([(r['id'], r['status'], r['date'][:19]) for r in recording], [('rec1', 'finished', '2026-12-21T04:58:30')])
        self.assertEqual([(r['id'], r['task'], r['status'], r['recording-time']) for r in replay], [('rep1', 'inline', 'finished', True)])
        events = {e['id']: e['state'] for e in member.get('/alerts/topics/main:inline:alert2/events')['events']}
        self.assertEqual((events['a/mem']['level'], events['a/mem']['message']), ('CRITICAL', 'memory of a is CRITICAL: ü'))
        self.assertEqual(events['b/mem']['level'], 'OK')

    def test_a_store_of_1_5_comes_over_once_and_open_alerts_recover(self):
        member = self.members('old').members[0]
        data = move_in(member, '1.5.7')
        before = hashlib.sha256((data / 'kapacitor.db').read_bytes()).digest()
        member.start()
        self.check_all(member)
        line, = log_of(member, 'imported the store of an earlier Kapacitor')
        for count in ('tasks=3', 'templates=1', 'handlers=2', 'overrides=2', 'recordings=1', 'replays=1', 'failed=0'):
            self.assertIn(' ' + count, line)
        sink = Sink()
        member.post('/alerts/topics/ops/handlers', {'id': 'post', 'kind': 'post', 'options': {'url': sink.url}})
        now = time.time_ns()
        member.write(f'cpu,host=a value=1 {now}\ncpu,host=b value=1 {now}\n', db='telegraf')
        event = wait_for('the recovery of the open alert', lambda: [d.event for d in sink.deliveries])
        self.assertEqual([(e['id'], e['level'], e['previousLevel']) for e in event], [('cpu:host=a', 'OK', 'CRITICAL')])

        member.request('DELETE', '/kapacitor/v1/tasks/idle')
        member.stop()
        member.start()
        self.assertEqual([t['id'] for t in member.get('/tasks')['tasks']], ['from_template', 'inline'], 'once is enough')
        self.assertEqual(len(log_of(member, 'imported the store')), 1)
        self.assertEqual(hashlib.sha256((data / 'kapacitor.db').read_bytes()).digest(), before, 'the old file stays as it was')

    def test_equal_definitions_of_several_members_become_one(self):
        cluster = self.members('one', 'two')
        for member, version in zip(cluster.members, ('1.5.7', '1.8')):
            move_in(member, version)
        two = cluster.members[1]
        reset = subprocess.run([BUILD / 'cmd/kapacitord', 'reset-admin', '-config', two.config, 'root'], capture_output=True, text=True, check=True)
        two.login = 'root:' + re.search('[0-9a-f]{32}', reset.stdout)[0]  # The store of 1.8 has an admin.
        cluster.start()
        self.check_all(two)
        users = {u['name']: (u['type'], u['permissions']) for u in two.get('/users')['users']}
        self.assertEqual(users, {'anonymous': ('normal', ['write_points', 'post_alerts']), 'root': ('admin', []), 'grafana': ('normal', ['api', 'write_points', 'exec_api'])})
        many = two.get('/alerts/topics/many/events')['events']
        self.assertEqual((len(many), sum(e['state']['level'] == 'WARNING' for e in many)), (500, 1))
        cluster.members.reverse()  # The server with an admin adds the other one.
        cluster.log_in(two.login)
        cluster.join()
        for member in cluster.members:
            wait_for('three tasks, once each', lambda m=member: len(m.get('/tasks')['tasks']) == 3)
            self.assertEqual(len(member.get('/alerts/topics/ops/handlers')['handlers']), 2)

    def test_definitions_of_ones_own_are_left_alone_until_import(self):
        member = self.members('own').start().members[0]
        task = {'id': 'inline', 'type': 'stream', 'dbrps': [{'db': 'd', 'rp': 'r'}], 'script': 'stream|from()|log()'}
        member.post('/tasks', task)
        member.stop()
        (member.folder / 'data/replay').rename(member.folder / 'replay-of-its-own')
        move_in(member, '1.5.7')
        member.start()
        self.assertEqual([t['id'] for t in member.get('/tasks')['tasks']], ['inline'])
        self.assertTrue(log_of(member, 'run kapacitord import'))
        member.stop()
        subprocess.run([BUILD / 'cmd/kapacitord', 'import', '-config', member.config], check=True, capture_output=True)
        member.start()
        self.assertEqual([t['id'] for t in member.get('/tasks')['tasks']], ['from_template', 'idle', 'inline'])
        self.assertEqual(member.get('/tasks/inline')['dbrps'], [{'db': 'd', 'rp': 'r'}], 'what is there stays')

    def test_a_damaged_store_does_not_stop_the_start(self):
        member = self.members('broken').members[0]
        data = move_in(member, '1.5.7')
        (data / 'kapacitor.db').write_bytes(b'nonsense' * 1000)
        member.start()
        self.assertTrue(log_of(member, 'nothing was imported'))


class Backups(unittest.TestCase):
    members = Moving.members

    def test_a_backup_counts_also_when_the_old_log_lies_beside_it(self):
        member = self.members('kept').members[0]
        pidfile = member.folder / 'pid'
        run = [*member.command(), '-pidfile', pidfile]
        member.command = lambda: run
        member.start()
        self.assertIn('is in use by another kapacitord', subprocess.run(run, capture_output=True, text=True, timeout=30).stderr)
        self.assertEqual(int(pidfile.read_text()), member.process.pid)
        task = {'id': 'first', 'type': 'stream', 'dbrps': [{'db': 'd', 'rp': 'r'}], 'script': 'stream|from()|log()'}
        member.post('/tasks', task)
        backup, data = member.folder / 'backup.db', member.folder / 'data'
        member.client('kapacitor', 'backup', str(backup))

        def restored(how):
            member.post('/tasks', dict(task, id='second'))
            member.kill()
            self.assertTrue((data / 'catalog.db-wal').exists())
            how()
            member.start()
            self.assertEqual([t['id'] for t in member.get('/tasks')['tasks']], ['first'])

        restored(lambda: shutil.copy(backup, data / 'catalog.db'))  # by hand
        self.assertTrue(log_of(member, 'catalog.db-wal.old'))
        command = [BUILD / 'cmd/kapacitord', 'restore', '-config', member.config, backup]
        refused = subprocess.run(command, capture_output=True, text=True)
        self.assertEqual(refused.returncode, 1)
        self.assertIn('is in use by another kapacitord', refused.stderr)
        restored(lambda: subprocess.run(command, check=True, capture_output=True))
        self.assertTrue((data / 'catalog.db.before-restore').exists())
        member.stop()
        self.assertFalse(pidfile.exists())
        (member.folder / 'text').write_text('no backup')
        refused = subprocess.run(command[:-1] + [member.folder / 'text'], capture_output=True, text=True)
        self.assertIn('is damaged, or no backup', refused.stderr)

    def test_open_alerts_are_in_a_backup(self):
        """Problems that end after a restore on new machines are reported as ended; others are not reported again."""
        sink = Sink()
        self.addCleanup(sink.close)
        old = self.members('old').start().members[0]
        for id, inline in (('named', ".topic('disk')"), ('inline', f".post('{sink.url}')")):
            old.post('/tasks', {'id': id, 'type': 'stream', 'status': 'enabled', 'dbrps': [{'db': 'd', 'rp': 'r'}],
                                'script': f"""stream|from().measurement('m').groupBy('host')|alert()
                                    .id('{id} {{{{ index .Tags "host" }}}}').crit(lambda: "v" > 1).stateChangesOnly(){inline}"""})
        old.post('/alerts/topics/disk/handlers', {'id': 'p', 'kind': 'post', 'options': {'url': sink.url}})
        old.write('m,host=a v=2 1\nm,host=b v=2 1\nm,host=c v=2 1', db='d', rp='r')
        wait_for('the problems are told', lambda: len(sink.all()) == 6)
        old.write('m,host=c v=0 2', db='d', rp='r')
        wait_for('one is over', lambda: len(sink.all()) == 8)
        wait_delivered([old])
        backup = old.folder / 'backup.db'
        old.client('kapacitor', 'backup', str(backup))
        old.kill()
        fresh = self.members('serverA', 'serverB')
        for member in fresh.members:  # to go back in time all get it
            command = [BUILD / 'cmd/kapacitord', 'restore', '-config', member.config, backup]
            done = subprocess.run(command, check=True, capture_output=True, text=True)
            self.assertEqual(done.stdout, 'restored\n')
        a, b = fresh.start().members
        fresh.join()
        sink.deliveries.clear()
        for member in (a, b):
            wait_for('tasks run', lambda m=member: all(t['executing'] for t in m.get('/tasks')['tasks']), 30)
        for member in (a, b):
            member.write('m,host=a v=0 3\nm,host=b v=2 3\nm,host=c v=0 3', db='d', rp='r')
        want = [('inline a', 'OK'), ('named a', 'OK')]
        wait_for('the ends are told', lambda: sorted((d.event['id'], d.event['level']) for d in sink.all()) == want, 30)

    def test_a_restore_keeps_later_changes_and_receipts(self):
        sink = Sink()
        self.addCleanup(sink.close)
        own, fresh = self.members('own', 'fresh').members
        own.start().post('/oncall/people', {'id': 'ann', 'contacts': [{'kind': 'post', 'options': {'url': sink.url}}]})
        own.post('/oncall/schedules', {'id': 'db', 'rotations': [{'people': ['ann']}]})
        own.post('/alerts/topics/t/handlers', {'id': 'page', 'kind': 'oncall', 'options': {'schedule': 'db'}})
        for id in ('t', 'gone'):
            own.post('/tasks', {'id': id, 'status': 'enabled', 'script': f"""dbrp "d"."r" stream|from().groupBy('host')|alert()
                .id('{{{{ .Tags.host }}}}').crit(lambda: "v" > 1).stateChangesOnly().topic('{id}')"""})
        own.write('m,host=ended v=2 1\nm,host=taken v=2 1', db='d', rp='r')
        wait_for('both pages', lambda: len(sink.all()) == 2 and own.get('/alerts/events')['total'] == 4)
        own.post('/alerts/take', {'alerts': [{'topic': 't', 'id': 'taken'}], 'by': 'ann'})
        wait_delivered([own])
        backup = own.folder / 'backup.db'
        own.client('kapacitor', 'backup', str(backup))
        own.client('kapacitor', 'delete', 'tasks', 'gone')
        own.client('kapacitor', 'delete', 'topics', 'gone')
        own.write('m,host=ended v=0 2', db='d', rp='r')
        wait_for('the recovery', lambda: len(sink.all()) == 3)
        wait_delivered([own])
        own.stop()
        (own.folder / 'data/catalog.db').unlink()
        self.assertEqual(own.start(wait=False).process.wait(30), 1)
        for member, open_alerts in ((own, 1), (fresh, 4)):
            sink.deliveries.clear()
            subprocess.run([BUILD / 'cmd/kapacitord', 'restore', '-config', member.config, backup], check=True, capture_output=True)
            self.assertEqual(member.start().get('/alerts/events?state=free,taken')['total'], open_alerts)
            member.write('m,host=taken v=0 3', db='d', rp='r')
            wait_for('the recovery', sink.all)
            member.stop()
            self.assertEqual([(d.event['id'], d.event['level']) for d in sink.all()], [('taken', 'OK')])

    def test_what_is_damaged_is_told(self):
        member = self.members('hurt').start().members[0]
        member.post('/tasks', {'id': 't', 'type': 'stream', 'status': 'enabled', 'dbrps': [{'db': 'd', 'rp': 'r'}],
                               'script': 'stream|from()|window().periodCount(5).everyCount(5)|log()'})
        member.write('m v=1', db='d', rp='r')
        member.stop()
        data = member.folder / 'data'
        checkpoint, = (data / 'checkpoints').iterdir()
        checkpoint.write_bytes(b'x' + checkpoint.read_bytes()[1:])
        member.start()
        wait_for('the task reads its checkpoint', lambda: log_of(member, 'the saved state is lost'))
        member.write('m v=1', db='d', rp='r')
        member.stop()
        (data / 'catalog.db').write_bytes(b'')
        accept = [BUILD / 'cmd/kapacitord', 'accept-loss', '-config', member.config]
        self.assertIn('no start has found a loss', subprocess.run(accept, capture_output=True, text=True).stderr)
        for _ in range(2):
            self.assertEqual(member.start(wait=False).process.wait(30), 1)
        self.assertTrue(log_of(member, 'kapacitord accept-loss') and checkpoint.exists())
        subprocess.run(accept, check=True, capture_output=True)
        member.start()
        self.assertTrue(log_of(member, 'a single server needs a backup'))
        member.stop()
        (data / 'member.key').write_text('nonsense')
        member.start()
        self.assertTrue(log_of(member, 'the server has a new key'))
        self.assertEqual([p.split()[0] for p in member.get('/cluster/status')['problems']],
                         [f'checkpoints/{checkpoint.name}', 'catalog.db', 'member.key'])

    def test_nobody_else_may_read_what_the_server_writes(self):
        """Beginning with files that an earlier version left open to all."""
        member = self.members('closed').start().members[0]
        member.stop()
        data = member.folder / 'data'
        for path in data.rglob('*'):
            if path.name != 'member.key':
                path.chmod(0o755 if path.is_dir() else 0o644)
        data.chmod(0o755)
        member.start()
        member.post('/tasks', {'id': 't', 'type': 'stream', 'status': 'enabled', 'dbrps': [{'db': 'd', 'rp': 'r'}],
                               'script': 'stream|from()|log()'})
        member.stop()
        ids = {'server.id', 'cluster.id', 'kapacitord.lock'}
        readable = [str(p.relative_to(data)) for p in data.rglob('*') if p.stat().st_mode & (stat.S_IRWXG | stat.S_IRWXO)]
        self.assertEqual([p for p in readable if p not in ids], [])


class Running(unittest.TestCase):
    def start(self, name, config, **options):
        cluster = Cluster(BUILD, (name,), config)
        self.addCleanup(cluster.__exit__, None, None, None)
        member = cluster.members[0]
        for key, value in options.items():
            member.config.write_text(member.config.read_text().replace(f'[{key}]', f'[{key}]\n{value}'))
        return member

    @staticmethod
    def start_with_https(member):
        certificate, key = self_signed(member.folder)
        member.config.write_text(member.config.read_text().replace('[http]', f'''[http]
  https-enabled = true
  https-certificate = "{certificate}"
  https-private-key = "{key}"'''))
        member.tls = ssl._create_unverified_context()
        member.start()
        return certificate

    def test_sighup_takes_over_what_it_can_and_names_the_rest(self):
        """A renewed certificate, a rotated log, a handler and its secret; nothing of a file with a mistake."""
        member = self.start('again', '[slack]\n  enabled = false\n  url = "https://one.example.org"\n')
        self.start_with_https(member)

        def shown():
            return ssl.get_server_certificate(('127.0.0.1', member.http))

        def hang_up():
            lines = len(log_of(member, 'SIGHUP received'))
            member.process.send_signal(signal.SIGHUP)
            wait_for('the signal is taken', lambda: len(log_of(member, 'SIGHUP received')) > lines)

        first = shown()
        self_signed(member.folder)
        text = member.config.read_text()
        member.config.write_text(text.replace('one.example.org', 'two.example.org').replace('data_dir', 'no-such-key = 1 1\ndata_dir'))
        hang_up()
        wait_for('the mistake', lambda: log_of(member, 'nothing was changed'))
        self.assertEqual(shown(), first)
        member.config.write_text(text.replace('enabled = false\n  url = "https://one', 'enabled = true\n  url = "https://two')
                                 .replace('[load]', '[task]\n  memory-budget = 1000000\n[load]'))
        member.log.rename(member.folder / 'rotated.log')
        member.process.send_signal(signal.SIGHUP)
        wait_for('the new certificate', lambda: shown() != first)
        wait_for('the log at its place', lambda: member.log.exists() and log_of(member, 'need a restart'))
        self.assertIn('keys=task.memory-budget', log_of(member, 'need a restart')[0])
        self.assertTrue(member.get('/config/slack')['elements'][0]['options']['enabled'])

    def test_a_private_authority_comes_from_the_environment(self):
        """SSL_CERT_FILE and SSL_CERT_DIR, as Go programs read them: files of any name."""
        member = self.start('private', '')
        certificate = self.start_with_https(member)
        folder = member.folder / 'authorities'
        folder.mkdir()
        (folder / 'corp.crt').write_text(certificate.read_text())
        for environment, code in (({}, 6), ({'SSL_CERT_FILE': certificate}, 0), ({'SSL_CERT_DIR': f'/nowhere:{folder}'}, 0)):
            done = subprocess.run([BUILD / 'cmd/kapacitor', '-url', member.url, 'list', 'tasks'], env=os.environ | environment,
                                  capture_output=True, text=True)
            self.assertEqual(done.returncode, code, (environment, done.stderr))
        for url, environment, advice in ((member.url, {}, 'set SSL_CERT_FILE'), (member.url, {'SSL_CERT_FILE': '/nowhere'}, 'cannot be read'),
                                         (member.url.replace('https', 'http'), {}, 'if it uses HTTPS')):
            done = subprocess.run([BUILD / 'cmd/kapacitor', '-url', url, 'status'], env=os.environ | environment, capture_output=True, text=True)
            self.assertIn(advice, done.stderr)

    def test_secrets_are_nowhere_to_be_read(self):
        """Canaries in files, the environment and definitions, looked for in the log, all pages of a lesser user and the process."""
        canaries = {name: f'canary{name}{time.time_ns()}' for name in ('file', 'toml', 'shared', 'user', 'option', 'environment', 'header')}
        sink = Sink()
        member = self.start('quiet', f'''
[[slack]]
  enabled = true
  default = true
  workspace = "a"
  url = "http://127.0.0.1:1/{canaries['toml']}"
[telegram]
  enabled = true
  url = "http://127.0.0.1:1/bot"
  token-file = "secret"
  chat-id = "1"
[[httppost]]
  endpoint = "e"
  url = "http://127.0.0.1:1/"
  headers-file = "headers"
''', http=f'  auth-enabled = true\n  shared-secret = "{canaries["shared"]}"')
        member.config.write_text(member.config.read_text().replace('log-enabled = false', 'log-enabled = true'))
        (member.folder / 'secret').write_text(canaries['file'] + '\n')
        (member.folder / 'headers').write_text(f'Authorization: Bearer {canaries["header"]}\n')
        os.environ.update(CREDENTIALS_DIRECTORY=str(member.folder), KAPACITOR_INFLUXDB_0_PASSWORD=canaries['environment'],
                          KAPACITOR_INFLUXDB_0_ENABLED='true', KAPACITOR_INFLUXDB_0_URLS_0=sink.url.rstrip('/'))
        try:
            member.start()
        finally:
            for name in ('CREDENTIALS_DIRECTORY', *(f'KAPACITOR_INFLUXDB_0_{n}' for n in ('PASSWORD', 'ENABLED', 'URLS_0'))):
                del os.environ[name]

        def ask(method, path, user, body=None):
            pair = base64.b64encode(':'.join(user).encode()).decode()
            return member.request(method, path, body, {'Authorization': f'Basic {pair}'})

        root, lesser = ('root', canaries['user']), ('lesser', 'password')
        member.request('POST', '/kapacitor/v1/users', {'name': root[0], 'password': root[1], 'type': 'admin'})
        ask('POST', '/kapacitor/v1/users', root, {'name': 'lesser', 'password': 'password', 'permissions': ['api', 'config_api', 'write_points']})
        ask('POST', '/kapacitor/v1/config/pushover/', root, {'set': {'token': canaries['option']}})
        task = {'id': 't', 'type': 'stream', 'status': 'enabled', 'dbrps': [{'db': 'd', 'rp': 'r'}],
                'script': "stream|from()|alert().crit(lambda: TRUE).slack().telegram()"}
        self.assertEqual(ask('POST', '/kapacitor/v1/tasks', root, task)[0], 200)
        self.assertEqual(ask('POST', '/kapacitor/v1/write?db=d&rp=r', root, 'm v=1')[0], 204)
        wait_for('failed deliveries', lambda: len(log_of(member, 'failed to deliver')) >= 2)
        self.assertEqual(ask('GET', '/kapacitor/v1/storage/backup', lesser)[0], 403)
        routes = json.loads(ask('GET', '/kapacitor/v1/:routes', lesser)[1])
        pages = [p for p, methods in routes.items() if 'GET' in methods and not p.endswith(('/logs', '/trace/', '/profile', '/changes'))]  # not those without an end
        pages += [p + name for name in ('slack', 'httppost') for p in pages if p.endswith(('/config/', '/service-tests/'))] + ['/kapacitor/v1/tasks/t']
        self.assertGreater(len(pages), 30)
        types = dict(line.split()[2:] for line in ask('GET', '/metrics', lesser)[1].splitlines() if line.startswith('# TYPE'))
        self.assertEqual([n for n, kind in types.items() if n.endswith('_ns') or n.endswith('_total') != (kind == 'counter')], [])
        self.assertIn('kapacitor_uptime_seconds', types)
        proc = pathlib.Path(f'/proc/{member.process.pid}')
        places = {p: ask('GET', p, lesser)[1] for p in pages}
        places.update({'log': member.log.read_text(), 'stderr': (member.folder / 'stderr.log').read_text(),
                       'command line': (proc / 'cmdline').read_text()})
        self.assertEqual([(place, name) for place, text in places.items() for name, canary in canaries.items() if canary in text], [])


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1], verbosity=2)
