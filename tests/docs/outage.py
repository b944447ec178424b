"""An example site for pictures of the console: two teams, two quiet hours of data, and then an outage of about two minutes.

A disk fills up, some hosts get busy, and the site ams loses its network and one of the three members. The hosts, Slack and Twilio are
simulated, but everything happens in real time, so the pictures show when people were really paged.
"""
import contextlib
import math
import time

from cluster import Cluster, Feeder, Sink, wait_for
from twilio_service import Twilio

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
FIELDS = {'disk': 'used_percent', 'cpu': 'usage_user', 'ping': 'percent_packet_loss'}
HOSTS = {f'{role}-{i:02}': (site, team) for role, site, team in (('web', 'ams', 'web'), ('db', 'fra', 'db'), ('app', 'lon', 'web'))
         for i in range(1, 41)}
TEAMS = {'db': ['ann', 'ben'], 'web': ['eva', 'ben', 'ann']}
NUMBERS = {'ann': '+12025550111', 'ben': '+12025550122', 'eva': '+12025550133'}
# When things happen, in seconds after the quiet hours.
BUSY_SINCE = {'db-12': 10, 'app-03': 25, 'app-21': 25}
DISK_FULL, NETWORK_FAILS, END = 0, 50, 135


def compute_value(name, host, second):
    wave = math.sin(second / 240 + sum(host.encode()))
    number = int(host[-2:])
    if (name, host) == ('disk', 'db-07'):
        return 96 + second / 100 if second >= DISK_FULL else 50 + 34 * math.exp(second / 2400) + wave / 2
    if name == 'cpu' and second >= BUSY_SINCE.get(host, math.inf):
        return 90 + 2 * wave
    if (name, host) == ('cpu', 'app-17') and 15 <= second < 35:
        return 88
    if name == 'ping':
        return 100 if host.startswith('web') and number < 39 and second >= NETWORK_FAILS else 0
    return 45 + 8 * wave


def make_lines(start, second, hosts):
    return ''.join(f'{name},host={host},site={HOSTS[host][0]},team={HOSTS[host][1]} {field}={compute_value(name, host, second):.1f} '
                   f'{(start + second) * 10**9}\n' for name, field in FIELDS.items() for host in hosts)


def define(cluster):
    first = cluster.members[0]
    for person, number in NUMBERS.items():
        first.post('/oncall/people', {'id': person, 'contacts': [{'kind': 'twilio', 'options': {'to': number}},
                                                                 {'kind': 'twilio', 'options': {'to': number, 'call': True}, 'after': '1m'}]})
    for team, people in TEAMS.items():
        first.post('/oncall/schedules', {'id': team, 'rotations': [
            {'people': people, 'change': 'mon 09:00' if team == 'db' else '09:00', 'from': time.strftime('%F', time.gmtime(time.time() - 42 * 86400))}]})
        match = f'"team" == \'{team}\''
        first.post('/alerts/topics/ops/handlers', {'id': f'{team}-page', 'kind': 'oncall', 'options': {'schedule': team},
                                                   'match': match + ' AND level() == CRITICAL'})
        first.post('/alerts/topics/ops/handlers', {'id': f'{team}-chat', 'kind': 'slack', 'match': match, 'options': {'channel': f'#{team}'}})
    first.post('/alerts/topics/kapacitor/handlers', {'id': 'admins', 'kind': 'slack', 'options': {'channel': '#admins'}})
    for name, field in FIELDS.items():
        first.post('/tasks', {'id': name, 'status': 'enabled', 'script': RULE.format(name=name, field=field)})
    for member in cluster.members:
        wait_for('the tasks run', lambda m=member: m.running() >= FIELDS.keys(), 60)


def post_alerts(member, *alerts):
    """As Prometheus does."""
    member.request('POST', '/api/v2/alerts', [{
        'labels': {'alertname': name, 'env': 'prod', 'instance': instance, 'team': team, 'severity': severity, 'topic': 'ops'},
        'annotations': {'summary': summary, 'runbook_url': f'https://wiki.example.org/{name}'},
        'endsAt': '2100-01-01T00:00:00Z'} for name, instance, team, severity, summary in alerts])


def play(first, last, start):
    """Does what people, Prometheus and the failing member do while the hosts write."""
    def wait_until(second):
        time.sleep(max(0, start + second - time.time()))
    first.post('/alerts/silences', {'tags': {'host': 'app-21'}, 'duration': '2h', 'author': 'ben', 'comment': 'Load test'})
    post_alerts(first, ('CertificateExpires', 'shop.example.org', 'web', 'info', 'The certificate expires in 12 days'))
    wait_until(DISK_FULL + 30)
    first.client('kapacitor', 'alert', 'ack', '-by', 'ann', '-note', 'A new disk is on its way', 'ops/disk:db-07')
    post_alerts(first, ('ReplicationLag', 'pg-3:9187', 'db', 'warning', 'The replica is 94 s behind'))
    wait_until(NETWORK_FAILS - 3)
    last.kill()
    wait_until(NETWORK_FAILS + 25)
    post_alerts(first, ('HighLatency', 'api-1:443', 'web', 'warning', 'p99 latency is 2.3 s'))
    wait_until(END)
    wait_for('the member is reported', lambda: first.get('/alerts/events?task=MemberDown')['total'], 90)


class Telegraf:
    def __init__(self, member):
        self.write = lambda lines: member.write(lines, 'telegraf')


@contextlib.contextmanager
def run_outage(build):
    """Yields a cluster of three members, of which the last is down."""
    with (contextlib.closing(Sink()) as slack, contextlib.closing(Twilio()) as twilio,
          Cluster(build, config=f'{twilio.config}[[slack]]\nenabled = true\nurl = "{slack.url}"\n') as cluster):
        first, _, last = cluster.start().join().members
        define(cluster)
        start = int(time.time()) + 20  # The quiet hours are written before that.
        for second in range(-7200, -20, 60):
            # Hosts without an alert report less often, so that the plots of the others have all their values.
            first.write(make_lines(start, second, HOSTS if second % 300 == 0 else ['db-07', 'app-17', *BUSY_SINCE]), 'telegraf')
        feeder = Feeder([Telegraf(first)], lambda: make_lines(start, int(time.time()) - start, HOSTS), every=5)
        try:
            play(first, last, start)
            yield cluster
        finally:
            feeder.stop()
