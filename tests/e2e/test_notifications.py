#!/usr/bin/env python3
"""What a handler is sent: a table of steps, each with the events that arrive, on a single server and on a cluster of three.

usage: test_notifications.py DEBUG_BUILD [RELEASE_BUILD]
"""
import collections
import concurrent.futures
import pathlib
import re
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, Failed, Sink, soak_only, wait_delivered, wait_for, wait_settled  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()

# Steps are 'ID LEVEL', with a group behind it where an ID has several, or what is done to the case's silence, handler or endpoint.
# C, W and O are CRITICAL, WARNING and OK. The script has stateChangesOnly() unless `script` says otherwise.
INHIBITED = {'script': ".stateChangesOnly().category('CASE')"}
CASES = [
    ('two IDs of one group', 'a C, b C', 'a C, b C', {}),
    ('one is critical, one is not', 'a C, b O, a C, b O, a C, b O', 'a C', {}),
    ('a problem begins in a silence and goes on', 'silence, a C, a C, end of silence', 'a C', {}),
    ('a problem ends in a silence', 'a C, silence, a O, end of silence', 'a C, a O', {}),
    ('it comes and goes in a silence', 'silence, a C, a O, end of silence, a O', '', {}),
    ('it ends and begins again in a silence', 'a C, silence, a O, a C, end of silence', 'a C', {}),
    ('it changes in a silence', 'a W, silence, a O, a C, end of silence', 'a W, a C', {}),
    ('two silences in turn', 'silence, a C, end of silence, sent, silence, a O, end of silence', 'a C, a O', {}),
    ('begins while another alert inhibits it', 'power C, a C, power O', 'a C', INHIBITED),
    ('ends while another alert inhibits it', 'a C, power C, a O, power O', 'a C, a O', INHIBITED),
    ('comes and goes while another alert inhibits it', 'power C, a C, a O, power O', '', INHIBITED),
    ('acknowledged: no repetitions, but the end', 'a C, take, a C, a C, a O', 'a C, a O', {'script': ''}),
    ('acknowledged, and it gets worse', 'a W, take, a C, a W, release', 'a W, a C, a W', {}),
    ('a match without OK', 'a C, a O, a C', 'a C, a C', {'match': 'level() == CRITICAL AND changed()'}),
    ('a match of one level', 'a C, a W, a C', 'a C, a C', {'match': 'level() == CRITICAL AND changed()'}),
    ('no recoveries', 'a C, a O, a C', 'a C, a C', {'script': '.stateChangesOnly().noRecoveries()'}),
    ('no recoveries, silence', 'silence, a C, a O, end of silence, a C', 'a C', {'script': '.stateChangesOnly().noRecoveries()'}),
    ('no recoveries, it ends in a silence', 'a C, silence, a O, end of silence, a C', 'a C, a C',
     {'script': '.stateChangesOnly().noRecoveries()'}),
    ('no recoveries, it begins again in a silence', 'a C, a O, silence, a C, end of silence', 'a C, a C',
     {'script': '.stateChangesOnly().noRecoveries()'}),
    ('the endpoint is away: all', 'away, a C, a O, back', 'a C, a O', {}),
    ('the endpoint is away: the newest', 'away, a C, a W, a C, b C, back', 'a C, b C', {'deliver': 'newest'}),
    ('the endpoint is away: one that came and went', 'away, a C, a O, back', 'a O', {'deliver': 'newest'}),
    ('the endpoint is away: an incident that came and went', 'away, a C, a O, back', '', {'deliver': 'incident'}),
    ('the endpoint is away: the end of an incident', 'a C, away, a O, a C, a O, back', 'a C, a O', {'deliver': 'incident'}),
    ('one ID of two groups', 'a C 1, a C 2, a O 1, a O 2', 'a C, a C, a O, a O', {}),
    ('one incident of two groups', 'a C 1, a C 2, a O 1, a O 2', 'a C, a C, a O', {'deliver': 'incident'}),
    ('the end of an incident that the match leaves out', 'a C, a O, b W, b O', 'a C, a O',
     {'deliver': 'incident', 'match': 'level() == CRITICAL'}),
    ('no end for a match that leaves it out on purpose', 'a C, a O, a C', 'a C, a C',
     {'deliver': 'incident', 'match': 'level() == CRITICAL', 'always-end': False}),
    ('refused: no end of what was never sent', 'refuse, a C, accept, a O, a C', 'a C', {}),
    ('refused: sent when the handler is changed', 'refuse, a C, accept, change', 'a C', {}),
    ('a new handler', 'a C, new handler, a C, a O', 'a C, a O', {}),
    ('a log that ignores silences', 'silence, a C, end of silence, a O', 'a C, a O', {'ignore-silences': True}),
    ('outside its hours', 'a C, a O', '', {'hours': 'never'}),
    ('its hours begin', 'a C, b C, a O, hours', 'b C', {'hours': 'never'}),
]
VALUES = {'C': 3, 'W': 2, 'O': 0}
LEVELS = {'CRITICAL': 'C', 'WARNING': 'W', 'OK': 'O'}
START = 1_700_000_000
# Each point then raises a marker event in another topic, and reaches a node that counts it.
MARKER = """points|alert().id('{{{{ index .Tags "id" }}}}').topic('marker-{}').crit(lambda: TRUE).message('{{{{ index .Fields "n" }}}}')
    |httpOut('marked')"""


class Endpoint(Sink):
    refused = 0

    def receive(self, request):
        status = super().receive(request)
        self.refused += status == 400
        return status


class Case:
    """A task, a topic and an endpoint of its own."""

    def __init__(self, members, number, rules):
        self.members, self.name, self.time, self.written = members, f'case{number}', START, set()
        self.sink, self.rules, self.silence, self.points = Endpoint(), dict(rules), None, 0
        self.taken = collections.Counter()  # points by member and task
        options = self.rules.pop('script', '.stateChangesOnly()').replace('CASE', self.name)
        self.has_category = 'category' in options
        self.define(self.name, f"""var points = stream|from().measurement('{self.name}').groupBy('group')
            points|alert().id('{{{{ index .Tags "id" }}}}').topic('{self.name}')
            .warn(lambda: "v" == 2).crit(lambda: "v" == 3){options}
            {MARKER.format(self.name)}""")
        self.define(f'power-{self.name}', f"""var points = stream|from().measurement('power-{self.name}')
            points|alert().id('power').category('power').crit(lambda: "v" == 3).inhibit('{self.name}').topic('power-{self.name}')
            {MARKER.format(self.name)}""")
        self.handler()

    def define(self, name, script):
        self.members[0].post('/tasks', {'id': name, 'type': 'stream', 'dbrps': [{'db': 'machine', 'rp': 'autogen'}],
                                        'script': script, 'status': 'enabled'})
        for member in self.members:
            wait_for(f'{name} runs', lambda m=member: name in m.running() and not m.stats('kapacitor_handover')['seeking'], 30)

    def definition(self, **more):
        rules = dict(self.rules)
        if rules.get('hours') == 'never':  # in twelve hours from now, for an hour
            hour = (time.gmtime().tm_hour + 12) % 24
            rules['hours'] = f'{hour:02}:00-{(hour + 1) % 24:02}:00'
        return {'id': 'post', 'kind': 'post', 'options': {'url': self.sink.url}, **rules, **more}

    def handler(self):
        self.members[0].post(f'/alerts/topics/{self.name}/handlers', self.definition())
        for member in self.members:
            wait_for('the handler', lambda m=member: m.get(f'/alerts/topics/{self.name}/handlers')['handlers'])

    def replace(self, **more):
        status, text = self.members[0].request('PUT', f'/kapacitor/v1/alerts/topics/{self.name}/handlers/post',
                                               self.definition(**more))
        assert status // 100 == 2, text

    def marked(self, member, task):
        """How many points the task has processed on this member. GET /tasks may have the counters of another member."""
        return sum(row['values']['collected'] for row in member.get('/debug/vars')['kapacitor'].values()
                   if row['name'] == 'nodes' and row['tags']['task'] == task and row['tags']['node'].startswith('http_out'))

    def write(self, thing, level, group='1', members=None):
        """Returns when each replica has processed the point, and each member has its events. Series report at the same times."""
        if (thing, group) in self.written:
            self.time += 1
            self.written = set()
        self.written.add((thing, group))
        self.points += 1
        task = self.name if thing != 'power' else f'power-{self.name}'
        members = members or self.members
        for member in members:
            self.taken[member, task] += 1
            member.write(f'{task},id={thing},group={group} v={VALUES[level]},n={self.points}i {self.time}000000000\n')
        for member in self.members:
            wait_for('its marker', lambda m=member: m.get(f'/alerts/topics/marker-{self.name}/events/{thing}')['state']['message']
                     == str(self.points), 30)
        for member in self.members if self.has_category and thing in 'ab' else ():  # such an event waits for its inhibitors
            wait_for('its event', lambda m=member: LEVELS[m.get(f'/alerts/topics/{self.name}/events/{thing}')['state']['level']] == level)
        for member in members:
            wait_for('the point', lambda m=member: self.marked(m, task) >= self.taken[m, task], 30)

    def alerts(self):
        return [{'topic': self.name, 'id': 'a'}]

    def waiting(self):
        return [d for m in self.members for d in m.get('/alerts/deliveries')['deliveries'] if d['topic'] == self.name]

    def step(self, what):
        first = self.members[0]
        if what == 'silence':
            self.silence = first.post('/alerts/silences', {'topic': self.name, 'duration': '1h'})['id']
            for member in self.members:
                wait_for('the silence', lambda m=member: any(
                    s['id'] == self.silence for s in m.get('/alerts/silences')['silences']))
        elif what == 'end of silence':
            first.request('DELETE', f'/kapacitor/v1/alerts/silences/{self.silence}')
            for member in self.members:
                wait_for('the end of the silence', lambda m=member: all(
                    s['id'] != self.silence for s in m.get('/alerts/silences')['silences']))
        elif what == 'sent':
            wait_for('a message', self.sink.all)
        elif what in ('take', 'release'):
            wait_for('an open alert', lambda: first.post(f'/alerts/{what}', {'alerts': self.alerts(), 'by': 'ann'}) or True)
            for member in self.members:
                wait_for(what, lambda m=member: (m.get(f'/alerts/events/{self.name}/a')['state'] == 'taken') == (what == 'take'))
        elif what in ('away', 'refuse', 'accept', 'back'):
            if what == 'away':
                wait_for('what was sent before', lambda: not self.waiting())
            self.sink.status = {'away': 503, 'refuse': 400}.get(what, 200)
        elif what == 'change':
            self.replace(options={'url': self.sink.url + 'other'})
        elif what == 'hours':
            self.rules.pop('hours')
            self.replace()
        elif what == 'new handler':
            first.request('DELETE', f'/kapacitor/v1/alerts/topics/{self.name}/handlers/post')
            self.handler()
        else:
            self.write(*what.split())
            if self.sink.status == 400:
                wait_for('the refusal', lambda: self.sink.refused and not self.waiting())
            elif self.sink.status != 200:  # the attempt has failed before the next step
                wait_for('an attempt', lambda: all(d['attempts'] > 0 for d in self.waiting()))

    def finish(self):
        """Returns when each replica has reported all of its events, and each delivery was attempted."""
        for number, member in enumerate(self.members):
            self.write(f'last{number}', 'O', f'last{number}', [member])
        # A member whose attempt has failed goes on listing it for a while after another member has succeeded.
        wait_for('the deliveries end', lambda: all(d['state'] == 'retrying' for d in self.waiting()), 30)

    def got(self):
        """By event ID, as events of different IDs may change places."""
        return ', '.join(sorted((f"{d.event['id']} {LEVELS[d.event['level']]}" for d in self.sink.all()),
                                key=lambda event: event.split()[0]))


class Notifications(unittest.TestCase):
    names = ('serverA',)

    def setUp(self):
        # Depending on the timing, a burst would combine two events that the table lists separately. ManyAtOnce covers bursts.
        self.cluster = Cluster(BUILD, self.names, '[alert]\nsingle-messages = 0\n')
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.cluster.start()
        if len(self.names) > 1:
            self.cluster.join()

    def play(self, number):
        what, steps, want, rules = CASES[number]
        case = Case(self.cluster.members, number, rules)
        try:
            for step in steps.split(', '):
                case.step(step)
            try:
                wait_for(what, lambda: case.got() == want, 20)
                case.finish()
            except Failed as failure:
                return what, steps, want, f'{case.got()} ({failure})'
            return what, steps, want, case.got()
        finally:
            case.sink.close()
            for task in case.name, f'power-{case.name}':  # /debug/vars stays small
                self.cluster.members[0].request('DELETE', f'/kapacitor/v1/tasks/{task}')

    def test_what_is_sent(self):
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            for what, steps, want, got in pool.map(self.play, range(len(CASES))):
                with self.subTest(what, steps=steps):
                    self.assertEqual(got, want)


@soak_only
class ClusterNotifications(Notifications):
    names = ('serverA', 'serverB', 'serverC')


class ManyAtOnce(unittest.TestCase):
    """A site of 200 hosts falls silent: people get one message, programs get all."""

    def test_people_get_one_message(self):
        cluster = Cluster(BUILD, ('serverA',), '[alert]\n  single-messages = 3\n')
        self.addCleanup(cluster.__exit__, None, None, None)
        member = cluster.start().members[0]
        sinks = {deliver: Sink() for deliver in ('newest', 'all')}
        for deliver, sink in sinks.items():
            self.addCleanup(sink.close)
            member.post('/alerts/topics/ping/handlers', {'id': deliver, 'kind': 'post', 'deliver': deliver,
                                                         'options': {'url': sink.url}})
        member.post('/tasks', {'id': 'ping', 'type': 'stream', 'status': 'enabled',
                               'dbrps': [{'db': 'machine', 'rp': 'autogen'}],
                               'script': """stream|from().measurement('ping').groupBy('host')|alert().topic('ping')
                                   .id('{{ index .Tags "host" }}').crit(lambda: "ok" == 0).stateChangesOnly()"""})
        wait_for('the task runs', lambda: member.get('/tasks/ping')['executing'])
        member.write(''.join(f'ping,host=web-{i:03} ok=0i {START}000000000\n' for i in range(200)))
        wait_for('all alerts', lambda: len(sinks['all'].all()) == 200)
        wait_for('the message', lambda: sinks['newest'].all())
        wait_delivered([member])
        messages = [d.event['message'] for d in sinks['newest'].all()]
        self.assertEqual(len(messages), 1)
        self.assertRegex(messages[0], r'^ping: 200 of 200 hosts\. 200 alerts \(200 CRITICAL\): web-\d+, .* and 190 more$')
        wait_for('no delivery waits', lambda: not member.get('/alerts/deliveries')['deliveries'])

        member.write(f'ping,host=late ok=0i {START}000000000\n')
        wait_for('it waits for the pause', lambda: len(sinks['all'].all()) == 201)
        member.request('POST', '/api/v2/alerts', [{'labels': {'alertname': 'Unrelated', 'topic': 'ping'}}])
        wait_for('an unrelated alert', lambda: len(sinks['newest'].all()) > 1)
        self.assertEqual(sinks['newest'].all()[1].event['message'], 'Unrelated')


class OpenAlerts(unittest.TestCase):
    """1,000 alerts are open: neither a restart nor a new handler sends them."""

    def test_nothing_is_sent_again(self):
        cluster = Cluster(BUILD, ('serverA',))
        self.addCleanup(cluster.__exit__, None, None, None)
        member = cluster.start().members[0]
        first, second = Sink(), Sink()
        for sink in (first, second):
            self.addCleanup(sink.close)

        def handler(name, sink):
            member.post('/alerts/topics/ping/handlers', {'id': name, 'kind': 'post', 'options': {'url': sink.url}})

        def report(seconds):
            member.write(''.join(f'ping,host=web-{i:03} ok=0i {START + seconds}000000000\n' for i in range(1000)))
        handler('first', first)
        member.post('/tasks', {'id': 'ping', 'type': 'stream', 'status': 'enabled',
                               'dbrps': [{'db': 'machine', 'rp': 'autogen'}],
                               'script': """stream|from().measurement('ping').groupBy('host')|alert().topic('ping')
                                   .id('{{ index .Tags "host" }}').crit(lambda: "ok" == 0).stateChangesOnly()"""})
        wait_for('the task runs', lambda: member.get('/tasks/ping')['executing'])
        report(0)
        wait_for('all alerts', lambda: len(first.all()) == 1000, 30)
        member.stop()
        member.start()
        wait_for('the task runs again', lambda: member.get('/tasks/ping')['executing'])
        handler('second', second)
        report(1)
        member.write(f'ping,host=new ok=0i {START + 2}000000000\n')
        wait_for('a new alert', lambda: second.all() and len(first.all()) > 1000, 30)
        wait_settled([member])
        self.assertEqual((len(first.all()), len(second.all())), (1001, 1))


class Why(unittest.TestCase):
    """Each member says when a handler was sent an alert, or why not, also for a state of the past."""

    def test_why_a_handler_was_not_sent_an_alert(self):
        cluster = Cluster(BUILD, ('serverA', 'serverB', 'serverC'))
        self.addCleanup(cluster.__exit__, None, None, None)
        cluster.start().join()
        case = Case(cluster.members, 0, {'match': 'level() == WARNING'})
        self.addCleanup(case.sink.close)
        other = Sink()
        self.addCleanup(other.close)
        cluster.members[0].post(f'/alerts/topics/{case.name}/handlers',
                                {'id': 'other', 'kind': 'post', 'options': {'url': other.url}})
        for member in cluster.members:
            wait_for('the handler', lambda m=member: len(m.get(f'/alerts/topics/{case.name}/handlers')['handlers']) == 2)

        def why(member, *at):
            return member.client('kapacitor', 'alerts', 'why', *at, f'{case.name}/a', check=False)[1]

        def utc():
            time.sleep(1.1)
            now = time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime())
            time.sleep(1.1)
            return now
        case.step('a C')
        wait_for('the message', other.all)
        sent = r'(?s)^CRITICAL since 20.*other +post +sent +20.*post +post +not sent +its match is level\(\) == WARNING|'\
            r'^CRITICAL since 20.*post +post +not sent +its match is level\(\) == WARNING.*other +post +sent +20'
        for member in cluster.members:
            wait_for('the answer', lambda m=member: re.search(sent, why(m)), 10, 0.3)
        while_critical = utc()
        case.step('silence')
        case.step('a O')
        in_silence = utc()
        case.step('end of silence')
        wait_for('the end', lambda: len(other.all()) == 2)
        for member in cluster.members:
            self.assertRegex(why(member, '-at', while_critical), sent)
            wait_for('it knows that the end was sent',
                     lambda m=member: re.search(r'(?s)^OK since 20.*other +post +sent +20', why(m, '-at', in_silence)), every=0.3)
            self.assertIn('has no state of alert', why(member, '-at', '2020-01-01'))
            self.assertIn('is no time', why(member, '-at', 'noon'))


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + sys.argv[3:], verbosity=2)
