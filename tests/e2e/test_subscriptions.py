#!/usr/bin/env python3
"""What is written into a real InfluxDB 1.6 comes to Kapacitor by subscription: http, https and udp, alone, in a cluster, with
users and tokens; new databases, overrides without a restart, a restart of InfluxDB, [[udp]].

usage: test_subscriptions.py DEBUG_BUILD [RELEASE_BUILD]

Loopback only; everything lives below one temporary folder.
"""
import base64
import json
import pathlib
import shutil
import signal
import socket
import ssl
import sys
import tempfile
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, Failed, Member, Sink, duplicates, free_ports, self_signed, wait_for  # noqa: E402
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


def configure(member, text):
    """Instead of the section that every member has."""
    member.write_config()
    config = member.config.read_text()
    member.config.write_text(config[:config.index('[[influxdb]]')] + text)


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


def expect(what, got, want):
    if got != want:
        raise Failed(f'{what}:\n  got  {got}\n  want {want}')
    print(f'ok: {what}', flush=True)


def alone(build, folder):
    influx = InfluxDB(folder).start()
    influx.query('CREATE DATABASE d')
    influx.query('CREATE DATABASE excluded')
    influx.query('''CREATE SUBSCRIPTION mine ON d.autogen DESTINATIONS ALL 'http://127.0.0.1:1' ''')
    stale = 'kapacitor-11111111-2222-4333-8444-555555555555'
    member = Member(build, folder, 'alone')
    influx.query(f'''CREATE SUBSCRIPTION "{stale}" ON d.autogen DESTINATIONS ANY 'http://127.0.0.1:{member.http}' ''')
    configure(member, section(influx, '''  [influxdb.excluded-subscriptions]
    excluded = ["autogen"]
    _internal = ["monitor"]
'''))
    try:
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
        print('ok: a new database is found', flush=True)

        influx.stop()
        influx.start()
        arrives(influx, member, 'count', 'after-restart')
        print('ok: a restart of InfluxDB', flush=True)
        member.stop()
        member.start()
        arrives(influx, member, 'count', 'c')
        expect('a restart of Kapacitor changes nothing', names(influx), {('d', own), ('late', own), ('d', 'mine')})

        status, body = member.request('POST', '/kapacitor/v1/service-tests/influxdb', {'cluster': 'main'})
        expect('the service test', (status, json.loads(body)), (200, {'success': True, 'message': ''}))
        status, body = member.request('POST', '/kapacitor/v1/service-tests/influxdb', {'cluster': 'nope'})
        expect('the service test of an unknown one', json.loads(body),
               {'success': False, 'message': 'cluster "nope" is not enabled or does not exist'})

        overrides(influx, member, own)
        udp(influx, member)
    finally:
        member.stop()
        influx.stop()


def override(member, element, action):
    status, body = member.request('POST', f'/kapacitor/v1/config/influxdb{element}', action)
    if status != 204:
        raise Failed(f'override {action}: {status} {body}')


def overrides(influx, member, own):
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
        expect('a removed one is unknown', json.loads(body)['success'], False)
        member.request('DELETE', '/kapacitor/v1/tasks/query')
    finally:
        other.stop()
    expect('the first one is untouched', ('d', own) in names(influx), True)


def udp(influx, member):
    override(member, '/main', {'set': {'subscription-protocol': 'udp', 'udp-bind': '127.0.0.1'}})
    arrives(influx, member, 'count', 'udp')
    wait_for('all are by UDP', lambda: [url[:16] for (_, _, name), (_, destinations) in influx.subscriptions().items()
                                        if name != 'mine' for url in destinations] == ['udp://127.0.0.1:'] * 2)
    before = influx.subscriptions()
    member.stop()
    member.start()
    arrives(influx, member, 'count', 'udp-again')
    expect('its ports are the same after a restart', influx.subscriptions(), before)

    def is_counted():
        found = [s['values'] for s in member.get('/debug/vars')['kapacitor'].values() if s['name'] == 'udp']
        return len(found) == 2 and any(s['points_rx'] > 0 for s in found)
    wait_for('two UDP listeners count their points', is_counted)


def tokens(build, folder):
    influx = InfluxDB(folder, 'with-users', auth=True).start()
    influx.query("CREATE USER admin WITH PASSWORD 'secret' WITH ALL PRIVILEGES")
    influx.user = 'admin', 'secret'
    influx.query('CREATE DATABASE d')
    member = Member(build, folder, 'users')
    configure(member, section(influx, '  username = "admin"\n  password = "wrong"\n'))
    member.config.write_text(member.config.read_text().replace('[http]', '[http]\n  auth-enabled = true'))
    basic = {'Authorization': 'Basic ' + base64.b64encode(b'root:rootpassword').decode()}
    try:
        member.start(wait=False)
        wait_for('the server answers', lambda: answers(member))
        status, body = member.request('POST', '/kapacitor/v1/users', {
            'name': 'root', 'password': 'rootpassword', 'type': 'admin'})
        if status != 200:
            raise Failed(f'create a user: {status} {body}')
        wait_for('wrong credentials are told', lambda: 'authorization failed' in member.log.read_text())
        status, body = member.request('POST', '/kapacitor/v1/service-tests/influxdb', {'cluster': 'main'}, basic)
        expect('the service test tells them, too', json.loads(body), {
            'success': False, 'message': 'failed to ping the influxdb cluster "main": authorization failed'})
        status, body = member.request('POST', '/kapacitor/v1/config/influxdb/main', {'set': {'password': 'secret'}}, basic)
        expect('a password is corrected', (status, body), (204, ''))
        status, _ = member.request('POST', '/kapacitor/v1/tasks', {
            'id': 'count', 'type': 'stream', 'status': 'enabled', 'script': COUNT.replace("|httpOut('last')", "|log()"),
            'dbrps': [{'db': 'd', 'rp': 'autogen'}]}, basic)
        expect('a task', status, 200)

        def processed():
            influx.write([f'cpu,host=a v=1 {int(time.time())}'])
            time.sleep(0.05)
            task = json.loads(member.request('GET', '/kapacitor/v1/tasks/count', headers=basic)[1])
            return task['stats']['node-stats']['from1']['collected'] > 0
        wait_for('points with a token are let in', processed, 20)
        (_, (url,)), = [v for k, v in influx.subscriptions().items() if k[0] == 'd']
        if not url.startswith('http://~subscriber:'):
            raise Failed(f'no token in {url}')
        print('ok: subscriptions bring a token', flush=True)
        token = {'Authorization': 'Basic ' + base64.b64encode(url.removeprefix('http://').split('@')[0].encode()).decode()}
        packed = {**token, 'Content-Encoding': 'snappy', 'Content-Type': 'application/x-protobuf'}
        expect('it writes to its database only, by every route', {
            (path, db): member.request('POST', path + db, text, headers)[0]
            for db in ('d', 'other')
            for path, text, headers in (('/write?db=', 'm v=1', token), ('/kapacitor/v1/write?db=', 'm v=1', token),
                                        ('/api/v2/write?bucket=', 'm v=1', token), ('/api/v3/write_lp?db=', 'm v=1', token),
                                        ('/api/v1/prom/write?db=', b'\0', packed))},
            {(path, db): status for db, status in (('d', 204), ('other', 401))
             for path in ('/write?db=', '/kapacitor/v1/write?db=', '/api/v2/write?bucket=', '/api/v3/write_lp?db=', '/api/v1/prom/write?db=')})
        influx.query(f'DROP SUBSCRIPTION "kapacitor-{influx_name(influx)}" ON d.autogen')
        wait_for('a subscription that was dropped is made anew', lambda: any(k[0] == 'd' for k in influx.subscriptions()))
    finally:
        member.stop()
        influx.stop()


def influx_name(influx):
    return next(name for db, _, name in influx.subscriptions() if db == 'd').removeprefix('kapacitor-')


def answers(member):
    try:
        return member.request('GET', '/kapacitor/v1/ping')[0] in (204, 401)
    except OSError:
        return False


def destinations(influx):
    return {k[2]: v for k, v in influx.subscriptions().items() if k[0] == 'd'}


def clustered(build, folder):
    """Each member has a subscription of its own, as InfluxDB's writers of a subscription wait for its slowest destination;
    alerts of batch and stream tasks arrive once."""
    influx = InfluxDB(folder, 'of-cluster').start()
    influx.query('CREATE DATABASE d')
    sink = Sink()
    cluster = Cluster(build)
    for m in cluster.members:
        configure(m, section(influx).replace('  kapacitor-hostname = "127.0.0.1"\n', ''))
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
        print('ok: every member is sent the data once', flush=True)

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
        expect('they arrive once, from three members that query',
               (sorted(d.event['id'] for d in sink.all()), duplicates(sink.all())), (['h10', 'h11'], {}))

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
    influx.stop()


def second_member(build, folder):
    """Subscriptions change with the number of members. The first member gets each point meanwhile, once."""
    influx = InfluxDB(folder, 'of-two').start()
    influx.query('CREATE DATABASE d')
    cluster = Cluster(build, ('serverA', 'serverB'))
    for m in cluster.members:
        configure(m, section(influx).replace('  kapacitor-hostname = "127.0.0.1"\n', ''))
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
        expect('each point counts once while members are added and removed', last(a, 'steady', 'a'), len(written))
    influx.stop()


def host_is_gone(influx, a, c):
    """The host of a member takes what is sent to it and never answers: the others are sent their data all the same. InfluxDB has
    40 writers and 1000 waiting requests for a subscription, so this takes more. With its time-out of 5 s, a point
    behind them would wait for two minutes."""
    c.process.send_signal(signal.SIGSTOP)
    try:
        for i in range(1200):
            influx.write([f'hung v={i} {i}'])
        arrives(influx, a, 'count', 'while-c-hangs')
        print('ok: a member that hangs silences no other', flush=True)
    finally:
        c.process.send_signal(signal.SIGCONT)


def secure(build, folder):
    """By HTTPS."""
    influx = InfluxDB(folder, 'of-https').start()
    influx.query('CREATE DATABASE d')
    member = Member(build, folder, 'secure')
    certificate, key = self_signed(member.folder)
    configure(member, section(influx, '  subscription-protocol = "https"\n'))
    member.config.write_text(member.config.read_text().replace(
        '[http]', f'[http]\n  https-enabled = true\n  https-certificate = "{certificate}"\n  https-private-key = "{key}"'))
    member.tls = ssl.create_default_context(cafile=certificate)
    try:
        member.start()
        define(member, 'count', COUNT)
        arrives(influx, member, 'count', 'secure')
        expect('a subscription by HTTPS', list(destinations(influx).values()), [('ANY', [member.url])])
    finally:
        member.stop()
        influx.stop()


def each_its_own(build, folder):
    """subscription-mode = "server": a subscription for each member, which goes when the member is removed."""
    influx = InfluxDB(folder, 'of-servers').start()
    influx.query('CREATE DATABASE d')
    cluster = Cluster(build, ('serverA', 'serverB'))
    for m in cluster.members:
        configure(m, section(influx, '  subscription-mode = "server"\n'))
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
    print('ok: a subscription for each server', flush=True)
    influx.stop()


def udp_section(build, folder):
    member = Member(build, folder, 'udp')
    port, = free_ports(1)
    member.write_config(f'''[[udp]]
  enabled = true
  bind-address = "127.0.0.1:{port}"
  database = "d"
  retention-policy = "autogen"
''')
    try:
        member.start()
        define(member, 'count', COUNT)
        sender = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        sender.sendto(b'cpu,host=a v=1 1\ncpu,host=b v=2 2', ('127.0.0.1', port))
        wait_for('[[udp]]', lambda: last(member, 'count', 'b') == 2)
        print('ok: [[udp]]', flush=True)
    finally:
        member.stop()


def main():
    folder = tempfile.mkdtemp(prefix='kap-subscriptions-')
    try:
        for part in alone, tokens, secure, each_its_own, clustered, second_member, udp_section:
            part(sys.argv[1], folder)
    except Failed as failure:
        print(f'FAILED: {failure}')
        for log in pathlib.Path(folder).glob('*/kapacitord.log'):
            print(f'--- {log.parent.name}', log.read_text()[-3000:], sep='\n')
        return 1
    finally:
        shutil.rmtree(folder, ignore_errors=True)
    return 0


if __name__ == '__main__':
    sys.exit(main())
