"""A site for the tests of upgrades, with an alert for each source and each way in which people respond. It knows what each person must get.

Each alert has a topic and a schedule of its own, so that no two share an escalation. Ann is on call, Ben is the second step,
and Eva is the third. Alerts are handed over to Eva. A chat gets all events.
"""
import collections
import datetime
import itertools
import time
import urllib.parse

from cluster import Failed, Sink, wait_equal, wait_for, wait_settled
from prometheus_site import MockStore

# Who gets an alert and its recovery, by the response to it.
RECIPIENTS = {'escalating': ['chat', 'ann', 'ben', 'eva'], 'acknowledged': ['chat', 'ann'], 'handed': ['chat', 'ann', 'eva'], 'closed': ['chat', 'ann']}
# What a member logs if it cannot read what another release has stored.
COMPLAINTS = 'cannot use', 'cannot be used'


def request(member, method, path, body=None):
    status, text = member.request(method, path, body)
    if status // 100 != 2:
        raise Failed(f'{method} {path} on {member.hostname}: {status} {text}')


class Alert:
    """Each subclass is a source, which opens and closes the alert at a member. `topic` also names the alert's schedule."""
    acknowledged_by = 'ann'

    def __init__(self, site, topic, response):
        self.site, self.topic, self.response = site, topic, response
        self.id = self.topic

    def define(self, member):
        """Most sources need no definition."""

    def acknowledge(self, member):
        member.post('/alerts/take', self.select() | {'by': 'ann'})

    def select(self):
        return {'alerts': [{'topic': self.topic, 'id': self.id}]}

    def show(self, member):
        return member.get(f'/alerts/events/{self.topic}/{urllib.parse.quote(self.id)}')


class Task(Alert):
    def define(self, member):
        member.define(self.topic, f'''stream|from().measurement('{self.topic}').groupBy('host'){'.rare()' * self.site.marks_rare_data}
            |alert().id('{self.id}').crit(lambda: "v" > 1).stateChangesOnly().topic('{self.topic}')''')

    def open(self, member):
        wait_for('the task runs', lambda: self.topic in member.running())
        member.write(f'{self.topic},host={self.topic} v=2')

    def close(self, member):
        member.write(f'{self.topic},host={self.topic} v=0')


class PrometheusRule(Alert):
    """The expression is the topic's name."""

    def define(self, member):
        self.id = f'Down{{host="{self.topic}",severity="critical"}}'
        member.define(self.topic, f'''batch|queryProm('{self.topic}').every(2s)|rule('Down').label('severity', 'critical')
            |alert().fromLabels().topic('{self.topic}')''', 'batch')

    def open(self, member):
        self.site.firing.add(self.topic)

    def close(self, member):
        self.site.firing.remove(self.topic)


class Posted(Alert):
    def open(self, member):
        self.post(member, '2100-01-01T00:00:00Z')

    def close(self, member):
        # Whole seconds could put the end into the last absence of a member, which delays the recovery by two minutes.
        self.post(member, datetime.datetime.fromtimestamp(self.site.read_clock(), datetime.UTC).isoformat())

    def post(self, member, end):
        request(member, 'POST', '/api/v2/alerts', [{'labels': {'alertname': self.id, 'topic': self.topic}, 'endsAt': end}])


class Opsgenie(Alert):
    def open(self, member):
        self.id = f'opsgenie:{self.topic}'
        request(member, 'POST', '/v2/alerts', {'message': self.topic, 'alias': self.topic, 'priority': 'P1', 'responders': [{'name': self.topic}]})

    def acknowledge(self, member):
        self.acknowledged_by = member.login.partition(':')[0] or 'ann'  # A login overrules the name in the request.
        request(member, 'POST', f'/v2/alerts/{self.topic}/acknowledge?identifierType=alias', {'user': 'ann'})

    def close(self, member):
        request(member, 'POST', f'/v2/alerts/{self.topic}/close?identifierType=alias', {})


class Heartbeat(Alert):
    def open(self, member):
        self.id = f'heartbeat:{self.topic}'
        self.declare(member, '1s')

    def close(self, member):
        self.declare(member, '1h')  # Otherwise it would be overdue again at once.
        member.post(f'/alerts/ping/{self.topic}', '')

    def declare(self, member, interval):
        request(member, 'PUT', f'/kapacitor/v1/alerts/heartbeats/{self.topic}', {'interval': interval, 'topic': self.topic})


class ByHand(Alert):
    def open(self, member):
        self.id = member.post('/alerts/raise', {'topic': self.topic, 'message': self.topic, 'by': 'ben'})['id']

    def close(self, member):
        member.post('/alerts/end-raised', self.select())


SOURCES = {source.__name__: source for source in Alert.__subclasses__()}


class Site:
    """The members need `config`. It has all addresses, so the definitions contain no port. `read_clock` returns the members' time.
    `marks_rare_data` keeps the members healthy in a long test, although a task gets only two points. The earliest releases lack `rare()`."""

    def __init__(self, read_clock=time.time, sources=tuple(SOURCES), responses=tuple(RECIPIENTS), has_people=True, marks_rare_data=False):
        self.read_clock, self.sources, self.responses, self.has_people = read_clock, sources, responses, has_people
        self.marks_rare_data = marks_rare_data
        self.members, self.alerts, self.last_ping = [], [], None
        self.firing = set()  # the expressions for which the store returns a series
        self.received_earlier = {}  # the result of list_levels() for each name, before the site was saved
        self.sinks = {name: Sink() for name in ('chat', 'ann', 'ben', 'eva')}
        self.store = MockStore(lambda expression, _: [{'host': expression}] if expression in self.firing else [])
        self.config = ''.join(f'[[httppost]]\nendpoint = "{name}"\nurl = "{sink.url}"\n' for name, sink in self.sinks.items())
        if 'PrometheusRule' in sources:
            self.config += f'[[prometheus]]\nurls = ["{self.store.url}"]\nquery-offset = "0s"\nsettle-time = "1s"\n'

    def close(self):
        for service in self.store, *self.sinks.values():
            service.close()

    def set_up(self, members):
        self.members = members
        for name in ('ann', 'ben', 'eva') if self.has_people else ():
            members[0].post('/oncall/people', {'id': name, 'contacts': [{'kind': 'post', 'options': {'endpoint': name}}]})
        if 'Heartbeat' in self.sources:
            request(members[0], 'PUT', '/kapacitor/v1/alerts/heartbeats/job', {'interval': '1h', 'topic': 't'})

    def save(self):
        """Returns what load() needs to continue with the same members' data, as values for JSON."""
        return {'alerts': [[type(alert).__name__, alert.topic, alert.response, alert.id] for alert in self.alerts], 'firing': sorted(self.firing),
                'last-ping': self.last_ping, 'received': {name: self.list_levels(name) for name in self.sinks}}

    def load(self, saved, members):
        self.members, self.firing, self.last_ping, self.received_earlier = members, set(saved['firing']), saved['last-ping'], saved['received']
        for source, topic, response, id in saved['alerts']:
            self.alerts.append(SOURCES[source](self, topic, response))
            self.alerts[-1].id = id

    def define(self, member, alert):
        """The second step is soon enough to show a lost acknowledgement. A handover would last only as long as the first step."""
        after = '1h' if alert.response == 'handed' else '30s'
        handlers = f'/alerts/topics/{alert.topic}/handlers'
        if self.has_people:
            member.post('/oncall/schedules', {'id': alert.topic, 'rotations': [{'people': ['ann']}], 'steps': [
                {'notify': 'on-call'}, {'notify': ['ben'], 'after': after}, {'notify': ['eva'], 'after': '2h'}]})
            member.post(handlers, {'id': 'page', 'kind': 'oncall', 'options': {'schedule': alert.topic}})
        member.post(handlers, {'id': 'chat', 'kind': 'post', 'options': {'endpoint': 'chat'}})
        alert.define(member)

    def add_alerts(self, stage, opened_at, answered_at):
        """Opens an alert for each source and response at one member, and responds at another one, which also gets a ping."""
        alerts = [SOURCES[source](self, f'{stage}-{source}-{response}'.lower(), response)
                  for source, response in itertools.product(self.sources, self.responses)]
        self.alerts += alerts
        for alert in alerts:
            self.define(opened_at, alert)
        wait_for('all members have the definitions', lambda: len({m.get('/cluster/status')['definitions'] for m in self.members}) == 1)
        for alert in alerts:
            alert.open(opened_at)
        for alert in alerts:
            first = 'ann' if self.has_people else 'chat'
            wait_for(f'{first} gets {alert.id}', lambda a=alert: a.id in self.list_levels(first) and a.show(answered_at), 150)
            if alert.response == 'acknowledged':
                alert.acknowledge(answered_at)
            elif alert.response == 'handed':
                answered_at.post('/alerts/take', alert.select() | {'by': 'ann', 'to': 'eva'})
                wait_for(f'Eva gets {alert.id}', lambda a=alert: a.id in self.list_levels('eva'))
            elif alert.response == 'closed':
                alert.close(answered_at)
        if 'Heartbeat' in self.sources:
            self.ping(answered_at)

    def ping(self, member):
        member.post('/alerts/ping/job', '')

        def read_new_ping():
            pinged = member.get('/alerts/heartbeats/job').get('pinged')
            return pinged != self.last_ping and pinged
        self.last_ping = wait_for('the ping is recorded', read_new_ping)

    def list_levels(self, name):
        levels = collections.defaultdict(list, {id: [*earlier] for id, earlier in self.received_earlier.get(name, {}).items()})
        for delivery in self.sinks[name].all():
            levels[delivery.event['id']].append(delivery.event['level'])
        return levels

    def check_states(self):
        """Each member has the open alerts, the acknowledgements, the handovers and the last ping."""
        topics = {alert.topic for alert in self.alerts}
        open_ids = {alert.id for alert in self.alerts if alert.response != 'closed'}
        responses = {alert.id: 'eva' if alert.response == 'handed' else alert.acknowledged_by
                     for alert in self.alerts if alert.response in ('acknowledged', 'handed')}
        for member in self.members:
            wait_equal(f'the open alerts of {member.hostname}', lambda m=member: open_ids ^ {
                event['id'] for topic in topics for event in m.get(f'/alerts/topics/{topic}/events?min-level=CRITICAL')['events']}, set())
            wait_equal(f'the responses on {member.hostname}', lambda m=member: {
                alert['event']: silence['author'] for silence in m.get('/alerts/silences')['silences'] for alert in silence.get('alerts', ())
                if alert['topic'] in topics}, responses)
            if self.last_ping:
                wait_equal(f'the last ping on {member.hostname}', lambda m=member: m.get('/alerts/heartbeats/job').get('pinged'), self.last_ping)
            if complaints := [line for line in member.log.read_text().splitlines() if any(text in line for text in COMPLAINTS)]:
                raise Failed(f'{member.hostname} has logged {complaints}')

    def list_escalating(self):
        return [alert for alert in self.alerts if alert.response == 'escalating' and self.has_people]

    def wait_for_second_steps(self):
        for alert in self.list_escalating():
            wait_for(f'Ben gets {alert.id}', lambda a=alert: a.id in self.list_levels('ben'), 60)

    def end_alerts_and_check_notifications(self):
        """Takes the third step of the unanswered alerts, and closes all. Each recipient must have got each alert and its recovery once."""
        self.wait_for_second_steps()
        for member, alert in zip(itertools.cycle(self.members), self.list_escalating()):
            wait_equal('the steps taken', lambda a=alert, m=member: [e['step'] for e in a.show(m).get('escalation', [])], [2])
            member.post('/alerts/escalate', alert.select())
            wait_for(f'Eva gets {alert.id}', lambda a=alert: a.id in self.list_levels('eva'))
        for member, alert in zip(itertools.cycle(self.members), self.alerts):
            if alert.response != 'closed':
                alert.close(member)
        expected = {(name, alert.id): ['CRITICAL', 'OK'] for alert in self.alerts for name in RECIPIENTS[alert.response]
                    if self.has_people or name == 'chat'}

        def list_differences():
            found = {(name, id): levels for name in self.sinks for id, levels in self.list_levels(name).items()}
            return {key: found.get(key) for key in found.keys() | expected.keys() if found.get(key) != expected.get(key)}
        wait_equal('each alert and its recovery arrive once', list_differences, {}, 60)
        wait_settled(self.members)
        if differences := list_differences():
            raise Failed(f'further notifications have arrived: {differences}')
