#!/usr/bin/env python3
"""What is written into a real InfluxDB 1.6 comes to Kapacitor by subscription: http, https and udp, alone, in a cluster, with
users and tokens; new databases, overrides without a restart, a restart of InfluxDB, [[udp]].

usage: test_subscriptions.py DEBUG_BUILD [RELEASE_BUILD]

Loopback only; everything lives below one temporary folder.
"""
import base64
import json
import pathlib
import re
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, Failed, Sink, duplicates, free_ports, requires, self_signed, wait_for  # noqa: E402
from influxdb import InfluxDB  # noqa: E402

COUNT = '''stream
    |from()
        .measurement('cpu')
        .groupBy('host')
    |httpOut('last')
'''


def section(influx, more=''):
    return f'''[[influxdb]]
  enabled = true
  default = true
  name = "main"
  urls = ["{influx.url}"]
  subscriptions-sync-interval = "1s"
  kapacitor-hostname = "127.0.0.1"
{more}'''


def define(member, name, script, db='d', kind='stream'):
    member.post('/tasks', {'id': name, 'type': kind, 'status': 'enabled', 'script': script,
                           'dbrps': [{'db': db, 'rp': 'autogen'}]})


def last(member, task, host):
    """The field v of the host's latest point at the task's httpOut; None: there is none."""
    status, body = member.request('GET', f'/kapacitor/v1/tasks/{task}/last')
    if status != 200:
        return None
    for s in json.loads(body)['series'] or []:
        if s.get('tags', {}).get('host') == host:
            return s['values'][0][s['columns'].index('v')]
    return None


def arrives(influx, member, task, host, db='d', seconds=20):
    """A point written into InfluxDB, again and again while the subscription is being made, comes to the task."""
    def look():
        influx.write([f'cpu,host={host} v=42 {int(time.time())}'], db)
        time.sleep(0.05)
        return last(member, task, host) == 42
    wait_for(f'{host} of {db} arrives at {member.hostname}', look, seconds)


def names(influx):
    return {(db, name) for db, _, name in influx.subscriptions() if db != '_internal'}


def override(member, element, action):
    status, body = member.request('POST', f'/kapacitor/v1/config/influxdb{element}', action)
    if status != 204:
        raise Failed(f'override {action}: {status} {body}')


def influx_name(influx):
    return next(name for db, _, name in influx.subscriptions() if db == 'd').removeprefix('kapacitor-')


def destinations(influx):
    """Returns the mode and the URLs of each subscription, without their tokens."""
    return {k[2]: (mode, [re.sub('//.*@', '//', url) for url in urls]) for k, (mode, urls) in influx.subscriptions().items() if k[0] == 'd'}


def host_is_gone(influx, a, c):
    """The host of a member takes what is sent to it and never answers: the others are sent their data all the same. InfluxDB has
    40 writers and 1000 waiting requests for a subscription, so this takes more. With its time-out of 5 s, a point
    behind them would wait for two minutes."""
    c.process.send_signal(signal.SIGSTOP)
    try:
        for i in range(1200):
            influx.write([f'hung v={i} {i}'])
        arrives(influx, a, 'count', 'while-c-hangs')
    finally:
        c.process.send_signal(signal.SIGCONT)


class Subscriptions(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(tempfile.TemporaryDirectory(prefix='kap-subscriptions-'))

    def start_influxdb(self, name='influxdb', auth=False):
        influx = InfluxDB(self.folder, name, auth=auth)
        self.addCleanup(influx.stop)
        return influx.start()

    def test_a_single_server_follows_databases_restarts_and_overrides(self):
        influx = self.start_influxdb()
        influx.query('CREATE DATABASE d')
        influx.query('CREATE DATABASE excluded')
        influx.query('''CREATE SUBSCRIPTION mine ON d.autogen DESTINATIONS ALL 'http://127.0.0.1:1' ''')
        stale = 'kapacitor-11111111-2222-4333-8444-555555555555'
        cluster = Cluster(sys.argv[1], ['alone'])
        member, = cluster.members
        influx.query(f'''CREATE SUBSCRIPTION "{stale}" ON d.autogen DESTINATIONS ANY 'http://127.0.0.1:{member.http}' ''')
        member.set_influxdb(section(influx, '''  [influxdb.excluded-subscriptions]
    excluded = ["autogen"]
    _internal = ["monitor"]
'''))
        with cluster:
            member.start()
            define(member, 'count', COUNT)
            arrives(influx, member, 'count', 'a')
            own = f'kapacitor-{member.get("/cluster")["cluster-id"]}'
            wait_for('one subscription, the foreign one stays, the stale one is gone',
                     lambda: names(influx) == {('d', own), ('d', 'mine')})
            wait_for('it is counted', lambda: member.get('/debug/vars')['num_subscriptions'] == 1)

            influx.query('CREATE DATABASE late')
            define(member, 'late', COUNT, 'late')
            arrives(influx, member, 'late', 'b', 'late')

            influx.stop()
            influx.start()
            arrives(influx, member, 'count', 'after-restart')
            member.stop()
            member.start()
            arrives(influx, member, 'count', 'c')
            self.assertEqual(names(influx), {('d', own), ('late', own), ('d', 'mine')}, 'a restart of Kapacitor changes nothing')

            status, body = member.request('POST', '/kapacitor/v1/service-tests/influxdb', {'cluster': 'main'})
            self.assertEqual((status, json.loads(body)), (200, {'success': True, 'message': ''}), 'the service test')
            status, body = member.request('POST', '/kapacitor/v1/service-tests/influxdb', {'cluster': 'nope'})
            self.assertEqual(json.loads(body), {'success': False, 'message': 'cluster "nope" is not enabled or does not exist'},
                             'the service test of an unknown one')

            self.check_overrides(influx, member, own)
            self.check_udp(influx, member)

    def check_overrides(self, influx, member, own):
        """Without a restart: disabled, back again, another InfluxDB added and removed."""
        override(member, '/main', {'set': {'disable-subscriptions': True}})
        wait_for('the subscriptions go', lambda: names(influx) == {('d', 'mine')})
        override(member, '/main', {'delete': ['disable-subscriptions']})
        arrives(influx, member, 'count', 'd')
        other = InfluxDB(influx.folder.parent, 'other').start()
        try:
            other.query('CREATE DATABASE d')
            override(member, '', {'add': {'name': 'second', 'enabled': True, 'urls': [other.url], 'default': False,
                                          'kapacitor-hostname': '127.0.0.1', 'subscriptions-sync-interval': '1s'}})
            arrives(other, member, 'count', 'second')
            batch = '''batch
    |query('SELECT max(v) AS v FROM d.autogen.cpu')
        .cluster('second')
        .period(1h)
        .every(200ms)
        .groupBy('host')
    |httpOut('last')
'''
            define(member, 'query', batch, kind='batch')
            wait_for('a batch query of the added one', lambda: last(member, 'query', 'second') == 42)
            override(member, '', {'remove': ['second']})
            wait_for('its subscriptions go with it', lambda: names(other) == set())
            status, body = member.request('POST', '/kapacitor/v1/service-tests/influxdb', {'cluster': 'second'})
            self.assertFalse(json.loads(body)['success'], 'a removed one is unknown')
            member.request('DELETE', '/kapacitor/v1/tasks/query')
        finally:
            other.stop()
        self.assertIn(('d', own), names(influx), 'the first one is untouched')

    def check_udp(self, influx, member):
        override(member, '/main', {'set': {'subscription-protocol': 'udp', 'udp-bind': '127.0.0.1'}})
        arrives(influx, member, 'count', 'udp')
        wait_for('all are by UDP', lambda: [url[:16] for (_, _, name), (_, destinations) in influx.subscriptions().items()
                                            if name != 'mine' for url in destinations] == ['udp://127.0.0.1:'] * 2)
        before = influx.subscriptions()
        member.stop()
        member.start()
        arrives(influx, member, 'count', 'udp-again')
        self.assertEqual(influx.subscriptions(), before, 'its ports are the same after a restart')

        def is_counted():
            found = [s['values'] for s in member.get('/debug/vars')['kapacitor'].values() if s['name'] == 'udp']
            return len(found) == 2 and any(s['points_rx'] > 0 for s in found)
        wait_for('two UDP listeners count their points', is_counted)

    def test_a_token_writes_only_to_its_database(self):
        influx = self.start_influxdb('with-users', auth=True)
        influx.query("CREATE USER admin WITH PASSWORD 'secret' WITH ALL PRIVILEGES")
        influx.user = 'admin', 'secret'
        influx.query('CREATE DATABASE d')
        cluster = Cluster(sys.argv[1], ['users'])
        member, = cluster.members
        member.set_influxdb(section(influx, '  username = "admin"\n  password = "wrong"\n'))
        member.config.write_text(member.config.read_text().replace('[http]', '[http]\n  auth-enabled = true'))
        basic = {'Authorization': 'Basic ' + base64.b64encode(b'root:rootpassword').decode()}
        with cluster:
            member.start()
            status, body = member.request('POST', '/kapacitor/v1/users', {
                'name': 'root', 'password': 'rootpassword', 'type': 'admin'})
            if status != 200:
                raise Failed(f'create a user: {status} {body}')
            wait_for('wrong credentials are told', lambda: 'authorization failed' in member.log.read_text())
            status, body = member.request('POST', '/kapacitor/v1/service-tests/influxdb', {'cluster': 'main'}, basic)
            self.assertEqual(json.loads(body),
                             {'success': False, 'message': 'failed to ping the influxdb cluster "main": authorization failed'},
                             'the service test tells them, too')
            status, body = member.request('POST', '/kapacitor/v1/config/influxdb/main', {'set': {'password': 'secret'}}, basic)
            self.assertEqual((status, body), (204, ''), 'a password is corrected')
            status, _ = member.request('POST', '/kapacitor/v1/tasks', {
                'id': 'count', 'type': 'stream', 'status': 'enabled', 'script': COUNT.replace("|httpOut('last')", "|log()"),
                'dbrps': [{'db': 'd', 'rp': 'autogen'}]}, basic)
            self.assertEqual(status, 200, 'a task')

            def processed():
                influx.write([f'cpu,host=a v=1 {int(time.time())}'])
                time.sleep(0.05)
                task = json.loads(member.request('GET', '/kapacitor/v1/tasks/count', headers=basic)[1])
                return task['stats']['node-stats']['from1']['collected'] > 0
            wait_for('points with a token are let in', processed, 20)
            (_, (url,)), = [v for k, v in influx.subscriptions().items() if k[0] == 'd']
            if not url.startswith('http://~subscriber:'):
                raise Failed(f'no token in {url}')
            token = {'Authorization': 'Basic ' + base64.b64encode(url.removeprefix('http://').split('@')[0].encode()).decode()}
            packed = {**token, 'Content-Encoding': 'snappy', 'Content-Type': 'application/x-protobuf'}
            for path in '/write?db=', '/kapacitor/v1/write?db=', '/api/v2/write?bucket=', '/api/v3/write_lp?db=', '/api/v1/prom/write?db=':
                text, headers = (b'\0', packed) if 'prom' in path else ('m v=1', token)
                self.assertEqual([member.request('POST', path + db, text, headers)[0] for db in ('d', 'other')], [204, 401], path)
            influx.query(f'DROP SUBSCRIPTION "kapacitor-{influx_name(influx)}" ON d.autogen')
            wait_for('a subscription that was dropped is made anew', lambda: any(k[0] == 'd' for k in influx.subscriptions()))

    def test_a_subscription_whose_token_is_not_known_yet_is_kept(self):
        """A member that takes over may lack the token that its predecessor has just granted. A new subscription would lose points."""
        influx = self.start_influxdb('of-predecessor')
        influx.query('CREATE DATABASE d')
        cluster = Cluster(sys.argv[1], ['successor'])
        member, = cluster.members
        member.set_influxdb(section(influx))

        def list_urls():
            return [urls[0] for key, (_, urls) in influx.subscriptions().items() if key[0] == 'd']
        with cluster:
            member.start()
            url, = wait_for('the subscription', list_urls)
            member.stop()
            name, url = f'"kapacitor-{influx_name(influx)}" ON d.autogen', url[:40] + 'other' + url[45:]
            influx.query(f'DROP SUBSCRIPTION {name}')
            influx.query(f"CREATE SUBSCRIPTION {name} DESTINATIONS ANY '{url}'")
            member.start()
            self.assertEqual(member.request('POST', '/kapacitor/v1/subscriptions')[0], 204)
            self.assertEqual(list_urls(), [url])
            token = {'Authorization': 'Basic ' + base64.b64encode(url.removeprefix('http://').split('@')[0].encode()).decode()}
            self.assertEqual([member.request('POST', f'/write?db={db}', 'm v=1', token)[0] for db in ('d', 'other')], [204, 401])

    def test_each_member_has_its_own_subscription(self):
        """Each member has a subscription of its own, as InfluxDB's writers of a subscription wait for its slowest destination;
        alerts of batch and stream tasks arrive once."""
        influx = self.start_influxdb('of-cluster')
        influx.query('CREATE DATABASE d')
        sink = Sink()
        cluster = Cluster(sys.argv[1])
        for m in cluster.members:
            m.set_influxdb(section(influx).replace('  kapacitor-hostname = "127.0.0.1"\n', ''))
            m.config.write_text(m.config.read_text().replace('[http]', f'[http]\n  advertise-address = "127.0.0.1:{m.http}"'))
        with cluster:
            a, b, c = cluster.start().join().members
            own = {f'kapacitor-{m.member_id}': ('ANY', [f'http://127.0.0.1:{m.http}']) for m in cluster.members}
            wait_for('one subscription for each member', lambda: destinations(influx) == own, 20)
            # What the version before made: one set with every member in it.
            urls = ', '.join(f"'http://127.0.0.1:{m.http}'" for m in cluster.members)
            former = f'kapacitor-{a.get("/cluster")["cluster-id"]}'
            influx.query(f'CREATE SUBSCRIPTION "{former}" ON d.autogen DESTINATIONS ALL {urls}')
            wait_for('the one set that the cluster had is gone', lambda: destinations(influx) == own, 20)
            define(a, 'count', COUNT)
            for m in cluster.members:
                arrives(influx, m, 'count', f'to-{m.hostname}')

            define(a, 'batch', f'''batch
    |query('SELECT max(v) AS v FROM d.autogen.load')
        .period(1h)
        .every(1s)
        .groupBy('host')
    |alert()
        .id('{{{{ index .Tags "host" }}}}')
        .crit(lambda: "v" > 90.0)
        .stateChangesOnly()
        .post('{sink.url}')
''', kind='batch')
            influx.write([f'load,host=h{i} v={i * 10} {int(time.time())}' for i in range(12)])
            wait_for('the alerts of the batch task', lambda: len(sink.all()) >= 2, 20)
            for m in cluster.members:
                wait_for(f'{m.hostname} queries', lambda m=m: m.get('/tasks/batch')['stats']['node-stats']['query1'][
                    'batches_queried'] >= 24, 20)
            self.assertEqual((sorted(d.event['id'] for d in sink.all()), duplicates(sink.all())), (['h10', 'h11'], {}),
                             'they arrive once, from three members that query')

            host_is_gone(influx, a, c)
            gone = f'kapacitor-{c.member_id}'
            a.client('kapacitor-ctl', 'member', 'remove', c.member_id)
            del own[gone]
            wait_for('it knows that it was removed', lambda: f'kapacitor-{c.get("/cluster")["cluster-id"]}' != former, 20)
            c_alone = f'kapacitor-{c.get("/cluster")["cluster-id"]}'
            own[c_alone] = 'ANY', [f'http://127.0.0.1:{c.http}']
            wait_for('a removed member has the subscriptions of a server alone', lambda: destinations(influx) == own, 20)
            for m in a, b:
                m.stop()
            influx.query(f"CREATE SUBSCRIPTION \"{gone}\" ON d.autogen DESTINATIONS ANY 'http://127.0.0.1:1'")
            for m in a, b:
                m.start()
            wait_for('what it left behind goes also after a restart', lambda: destinations(influx) == own, 20)
        sink.close()

    def test_each_point_counts_once_while_members_change(self):
        """Subscriptions change with the number of members. The first member gets each point meanwhile, once."""
        influx = self.start_influxdb('of-two')
        influx.query('CREATE DATABASE d')
        cluster = Cluster(sys.argv[1], ('serverA', 'serverB'))
        for m in cluster.members:
            m.set_influxdb(section(influx).replace('  kapacitor-hostname = "127.0.0.1"\n', ''))
            m.config.write_text(m.config.read_text().replace('[http]', f'[http]\n  advertise-address = "127.0.0.1:{m.http}"'))
        written, done = [], threading.Event()

        def feed():
            while not done.wait(0.02):
                written.append(len(written))
                influx.write([f'steady,host=a v=1 {len(written)}'])
        with cluster:
            a, b = cluster.start().members
            define(a, 'count', COUNT)
            define(a, 'steady', "stream|from().measurement('steady').groupBy('host')|cumulativeSum('v').as('v')|httpOut('last')")
            arrives(influx, a, 'count', 'alone')
            feeder = threading.Thread(target=feed, daemon=True)
            feeder.start()
            cluster.join()
            of_a, of_b = (f'kapacitor-{m.member_id}' for m in (a, b))
            wait_for('one subscription for each member', lambda: set(destinations(influx)) == {of_a, of_b}, 20)
            time.sleep(0.5)  # InfluxDB applies the last change
            a.client('kapacitor-ctl', 'member', 'remove', b.member_id)
            wait_for('the removed member has another one', lambda: of_b not in destinations(influx) and len(destinations(influx)) == 2, 20)
            done.set()
            feeder.join()
            wait_for('all points arrive', lambda: last(a, 'steady', 'a') >= len(written))
            self.assertEqual(last(a, 'steady', 'a'), len(written), 'each point counts once while members are added and removed')

    def test_points_arrive_by_https(self):
        """By HTTPS."""
        influx = self.start_influxdb('of-https')
        influx.query('CREATE DATABASE d')
        cluster = Cluster(sys.argv[1], ['secure'])
        member, = cluster.members
        certificate, key = self_signed(member.folder)
        member.set_influxdb(section(influx, '  subscription-protocol = "https"\n'))
        member.config.write_text(member.config.read_text().replace(
            '[http]', f'[http]\n  https-enabled = true\n  https-certificate = "{certificate}"\n  https-private-key = "{key}"'))
        member.tls = ssl.create_default_context(cafile=certificate)
        with cluster:
            member.start()
            define(member, 'count', COUNT)
            arrives(influx, member, 'count', 'secure')
            self.assertEqual(list(destinations(influx).values()), [('ANY', [member.url])], 'a subscription by HTTPS')

    def test_the_subscription_of_a_removed_server_is_dropped(self):
        """subscription-mode = "server": a subscription for each member, which goes when the member is removed."""
        influx = self.start_influxdb('of-servers')
        influx.query('CREATE DATABASE d')
        cluster = Cluster(sys.argv[1], ('serverA', 'serverB'))
        for m in cluster.members:
            m.set_influxdb(section(influx, '  subscription-mode = "server"\n'))
        with cluster:
            a, b = cluster.start().join().members
            own = {f'kapacitor-{m.member_id}': ('ANY', [m.url]) for m in cluster.members}
            wait_for('one subscription for each member', lambda: destinations(influx) == own, 20)
            define(a, 'count', COUNT)
            for m in cluster.members:
                arrives(influx, m, 'count', f'to-{m.hostname}')
            gone = b.member_id
            b.kill()
            a.client('kapacitor-ctl', 'member', 'remove', gone)
            del own[f'kapacitor-{gone}']
            wait_for('that of a removed member goes', lambda: destinations(influx) == own, 20)

    @requires('namespaces')
    def test_only_an_influxdb_on_this_machine_is_told_to_send_to_localhost(self):
        """An address of the test's own network stands for another machine."""
        remote = '10.77.0.1'
        subprocess.run(['ip', 'address', 'add', f'{remote}/32', 'dev', 'lo'], check=True)
        self.addCleanup(subprocess.run, ['ip', 'address', 'del', f'{remote}/32', 'dev', 'lo'], check=True)
        influx = InfluxDB(self.folder)
        self.addCleanup(influx.stop)
        config = influx.folder / 'influxdb.conf'
        config.write_text(config.read_text().replace(f'"127.0.0.1:{influx.http}"', f'":{influx.http}"'))
        influx.start().query('CREATE DATABASE d')
        cluster = Cluster(sys.argv[1], ['localhost'])
        member, = cluster.members
        member.set_influxdb(section(influx).replace('  kapacitor-hostname = "127.0.0.1"\n', ''))
        member.config.write_text(member.config.read_text().replace(f'"127.0.0.1:{member.http}"', f'":{member.http}"'))
        with cluster:
            member.start()
            define(member, 'count', COUNT)
            for options, host in (({}, 'localhost'), ({'urls': [f'http://{remote}:{influx.http}']}, remote),
                                  ({'kapacitor-hostname': 'localhost'}, 'localhost')):
                if options:
                    member.post('/config/influxdb/main', {'set': options})
                wanted = [('ANY', [f'http://{host}:{member.http}'])]
                wait_for(f'a subscription to {host}', lambda w=wanted: list(destinations(influx).values()) == w, 20)
                arrives(influx, member, 'count', f'at-{host}-{len(options)}')

    def test_points_arrive_at_a_udp_section(self):
        cluster = Cluster(sys.argv[1], ['udp'])
        member, = cluster.members
        port, = free_ports(1)
        member.write_config(f'''[[udp]]
  enabled = true
  bind-address = "127.0.0.1:{port}"
  database = "d"
  retention-policy = "autogen"
''')
        with cluster:
            member.start()
            define(member, 'count', COUNT)
            sender = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
            sender.sendto(b'cpu,host=a v=1 1\ncpu,host=b v=2 2', ('127.0.0.1', port))
            wait_for('[[udp]]', lambda: last(member, 'count', 'b') == 2)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
