"""An example site for pictures of the console: two teams, two hours of data, and an outage with about 50 alerts.

The site ams has lost its network, a host sends no data, Prometheus has posted alerts, and one chat refuses its messages.
"""
import contextlib
import math
import time

from cluster import Cluster, Feeder, Sink, wait_for

RULE = '''dbrp "telegraf"."autogen"

stream
    |from()
        .measurement('{name}')
        .groupBy('host', 'site', 'team')
    |default()
        .field('runbook_url', 'https://wiki.example.org/{name}')
    |alert()
        .id('{name}:{{{{ .Tags.host }}}}')
        .warn(lambda: "{field}" > 85.0)
        .crit(lambda: "{field}" > 95.0)
        .stateChangesOnly()
        .topic('ops')
'''
SILENT = '''dbrp "telegraf"."autogen"
stream|from().measurement('system').groupBy('host')|deadman(0.0, 10s).stateChangesOnly().topic('ops')
'''
FIELDS = {'disk': 'used_percent', 'cpu': 'usage_user', 'ping': 'percent_packet_loss'}
HOSTS = {f'{role}-{i:02}': (site, team) for role, site, team in (('web', 'ams', 'web'), ('db', 'fra', 'db'), ('app', 'lon', 'web'))
         for i in range(1, 41)}
TEAMS = {'db': ['ann', 'ben', 'chloe'], 'web': ['wendy', 'maximilian', 'priya']}


def compute_value(name, host, minutes_ago):
    wave = math.sin(minutes_ago / 4 + sum(host.encode()))
    number = int(host[-2:])
    if (name, host) == ('disk', 'db-07'):
        return 97 - minutes_ago / 4 + wave / 2
    if name == 'cpu' and minutes_ago < {'app-03': 22, 'db-12': 48, 'app-21': 70}.get(host, 0):
        return 90 + 2 * wave
    if (name, host) == ('cpu', 'db-30') and 30 < minutes_ago < 40:
        return 98
    if name == 'ping':
        return 100 if host.startswith('web') and number < 39 and minutes_ago < 14 - number // 10 else 0
    return 45 + 8 * wave


def define(cluster, sink, refusing):
    first = cluster.members[0]
    for team, people in TEAMS.items():
        for person in people:
            first.post('/oncall/people', {'id': person, 'contacts': [{'kind': 'post', 'options': {'url': sink.url}}]})
        first.post('/oncall/schedules', {'id': team, 'rotations': [
            {'people': people, 'change': 'mon 09:00' if team == 'db' else '09:00', 'from': '2024-01-01'}]})
        match = f'"team" == \'{team}\''
        first.post('/alerts/topics/ops/handlers', {'id': f'{team}-page', 'kind': 'oncall', 'options': {'schedule': team},
                                                   'match': match + ' AND level() == CRITICAL'})
        first.post('/alerts/topics/ops/handlers', {'id': f'{team}-chat', 'kind': 'post', 'match': match,
                                                   'options': {'url': (refusing if team == 'db' else sink).url}})
    for topic in 'ops', 'kapacitor':
        first.post(f'/alerts/topics/{topic}/handlers', {'id': 'admins', 'kind': 'post', 'fallback': True, 'options': {'url': sink.url}})
    scripts = {name: RULE.format(name=name, field=field) for name, field in FIELDS.items()} | {'host_silent': SILENT}
    for name, script in scripts.items():
        first.post('/tasks', {'id': name, 'status': 'enabled', 'script': script})
    for member in cluster.members:
        wait_for('the tasks run', lambda m=member: all(name in m.running() for name in scripts), 60)


def raise_alerts(member):
    now = int(time.time())
    for ago in range(120, -1, -1):
        # Hosts without an alert report less often, so that the plots of the others have all their values.
        member.write(''.join(f'{name},host={host},site={site},team={team} {field}={compute_value(name, host, ago):.1f} {now - 60 * ago}\n'
                             for name, field in FIELDS.items() for host, (site, team) in HOSTS.items()
                             if ago % 5 == 0 or compute_value(name, host, 0) > 85), 'telegraf', 'autogen', 's')
    member.write('system,host=backup-01 load1=1', 'telegraf')
    posted = [('HighLatency', 'api-1:443', 'web', 'critical', 'p99 latency is 2.3 s'),
              ('HighLatency', 'api-2:443', 'web', 'critical', 'p99 latency is 1.9 s'),
              ('ReplicationLag', 'pg-3:9187', 'db', 'warning', 'The replica is 94 s behind'),
              ('CertificateExpires', 'shop.example.org', 'web', 'info', 'The certificate expires in 12 days')]
    member.request('POST', '/api/v2/alerts', [{
        'labels': {'alertname': name, 'env': 'prod', 'instance': instance, 'team': team, 'severity': severity, 'topic': 'ops'},
        'annotations': {'summary': summary, 'description': f'{instance} has been outside its objective for 10 minutes.',
                        'runbook_url': f'https://wiki.example.org/{name}'},
        'endsAt': '2100-01-01T00:00:00Z'} for name, instance, team, severity, summary in posted])
    wait_for('all alerts are open', lambda: member.get('/alerts/events?topic=ops')['total'] == 47, 60)


class Telegraf:
    def __init__(self, member):
        self.write = lambda lines: member.write(lines, 'telegraf')


@contextlib.contextmanager
def run_outage(build):
    """Yields a cluster of three members, of which the last is down."""
    with contextlib.closing(Sink()) as sink, contextlib.closing(Sink()) as refusing, Cluster(build) as cluster:
        refusing.status = 403
        first, _, last = cluster.start().join().members
        define(cluster, sink, refusing)
        feeder = Feeder([Telegraf(first)], lambda: ''.join(f'system,host={host} load1=1\n' for host in HOSTS), every=1)
        try:
            raise_alerts(first)
            first.client('kapacitor', 'alerts', 'ack', '-by', 'ann', '-note', 'A new disk is on its way', 'ops/disk:db-07')
            first.post('/alerts/take', {'by': 'wendy', 'alerts': [{'topic': 'ops', 'id': f'ping:web-{i:02}'} for i in range(1, 7)]})
            first.post('/alerts/silences', {'tags': {'host': 'app-21'}, 'duration': '2h', 'author': 'priya', 'comment': 'Load test'})
            last.kill()
            wait_for('the member is reported', lambda: first.get('/alerts/events?task=MemberDown')['total'], 90)
            yield cluster
        finally:
            feeder.stop()
