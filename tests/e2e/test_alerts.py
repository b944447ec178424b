#!/usr/bin/env python3
"""Alerts through real processes: silences, dead letters, limits, slow and broken endpoints.

usage: test_alerts.py DEBUG_BUILD [RELEASE_BUILD]
"""
import json
import math
import pathlib
import signal
import sys
import threading
import time
import unittest
import urllib.parse

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import SOAK, Cluster, Sink, free_ports, soak_only, wait_delivered, wait_for, wait_one_view, wait_settled, wait_stored  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
RELEASE = pathlib.Path(sys.argv[2]).resolve() if len(sys.argv) > 2 else BUILD


class Alerts(unittest.TestCase):
    names, config, build = ('serverA',), '', BUILD

    def setUp(self):
        self.cluster = Cluster(self.build, self.names, self.config)
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.cluster.start()
        self.member = self.cluster.members[0]

    def sink(self):
        sink = Sink()
        self.addCleanup(sink.close)
        return sink

    def task(self, name, script, member=None):
        (member or self.member).post('/tasks', {
            'id': name, 'type': 'stream', 'dbrps': [{'db': 'machine', 'rp': 'autogen'}], 'script': script,
            'status': 'enabled'})

    def handler(self, topic, name, kind, options, **more):
        self.member.post(f'/alerts/topics/{topic}/handlers', {'id': name, 'kind': kind, 'options': options, **more})

    def alert(self, topic, extra=''):
        self.task(f'task-{topic}', f"""stream|from().measurement('{topic}').groupBy('host')
            |alert().crit(lambda: "v" > 10).id('{{{{ index .Tags "host" }}}}').topic('{topic}'){extra}""")

    def wait_defined(self, task, topic=None):
        """Each member runs the task itself, and knows a handler of the topic."""
        for member in self.cluster.members:
            wait_for('the task runs', lambda m=member: task in m.running())
            if topic:
                wait_for('the handler is known', lambda m=member: m.get(f'/alerts/topics/{topic}/handlers')['handlers'])

    def write(self, topic, host, *values, member=None):
        lines = ''.join(f'{topic},host={host} v={v} {time.time_ns() + i}\n' for i, v in enumerate(values))
        (member or self.member).write(lines)


def seen(sink):
    return [(d.event['id'], d.event['level']) for d in list(sink.deliveries)]


class Silences(Alerts):
    names = ('serverA', 'serverB')

    def test_a_silence_is_one_command_and_holds_on_all_members(self):
        self.cluster.join()
        sink = self.sink()
        self.alert('cpu')
        self.handler('cpu', 'post', 'post', {'url': sink.url})
        self.wait_defined('task-cpu', 'cpu')
        code, name = self.member.client('kapacitor', 'silence', 'add', '-topic', 'c*', '-tag', 'host=web*',
                                        '-comment', 'deploy', '1h')
        self.assertEqual(code, 0)
        name = name.splitlines()[0]
        wait_for('the other member has it', lambda: self.cluster.members[1].get('/alerts/silences')['silences'], 1)
        for member in self.cluster.members:
            self.write('cpu', 'web1', 20, member=member)
            self.write('cpu', 'db1', 20, member=member)
        wait_for('the other host is told of', lambda: ('db1', 'CRITICAL') in seen(sink))
        state = wait_for('the silenced host has a state', lambda: self.member.get('/alerts/topics/cpu/events/web1')['state'])
        self.assertEqual(state['level'], 'CRITICAL')
        wait_settled(self.cluster.members)
        self.assertNotIn('web1', {host for host, _ in seen(sink)})
        shown = self.cluster.members[1].client('kapacitor', 'silence', 'list')[1]
        self.assertIn(name, shown)
        self.assertIn(' host=web*', shown)
        self.cluster.members[1].client('kapacitor', 'silence', 'remove', name)
        wait_for('it is gone everywhere', lambda: not self.member.get('/alerts/silences')['silences'], 1)
        for member in self.cluster.members:
            self.write('cpu', 'web1', 21, member=member)
        wait_for('the host is told of again', lambda: ('web1', 'CRITICAL') in seen(sink))
        code, text = self.member.client('kapacitor', 'silence', 'remove', name, check=False)
        self.assertNotEqual(code, 0)
        self.assertIn(f'unknown silence: "{name}"', text)

    def test_what_is_wrong_with_a_silence_is_said(self):
        status, text = self.member.request('POST', '/kapacitor/v1/alerts/silences', {'topik': 'cpu'})
        self.assertEqual(status, 400)
        self.assertIn('did you mean \\"topic\\"', text)


class Links(Alerts):
    def test_links_of_events_work_also_when_they_are_escaped_again(self):
        """Kapacitor's client for Go takes a link for a path, and escapes it."""
        ids = {'a b', '100%', 'x%20b', 'a#b', 'a?b', 'plain'}
        for n, name in enumerate(sorted(ids)):
            self.task(f't{n}', f"stream|from().measurement('m')|alert().crit(lambda: TRUE).id('{name}').topic('odd')")
            wait_for('the task runs', lambda task=f'/tasks/t{n}': self.member.get(task)['executing'])
        self.write('m', 'a', 1)

        def events():
            status, text = self.member.request('GET', '/kapacitor/v1/alerts/topics/odd/events')
            return json.loads(text)['events'] if status == 200 else []
        wait_for('all are there', lambda: {e['id'] for e in events()} == ids)
        for name in 'plain', 'a%2Fb':
            self.assertEqual(self.member.request('DELETE', '/kapacitor/v1/alerts/topics/odd/events/' + name)[0], 405)
        self.assertEqual(len(events()), len(ids))
        for event in events():
            link = event['link']['href']
            for path in (link, urllib.parse.quote(link)):
                status, text = self.member.request('GET', path)
                self.assertEqual((status, json.loads(text).get('id')), (200, event['id']), path)


class Console(Alerts):
    """What people look at and do, the same at each member."""
    names = ('serverA', 'serverB')

    def follow(self, member):
        """The events of GET /changes, as (name, data), while they come."""
        connection = member.connect(30)
        connection.request('GET', '/kapacitor/v1/changes')
        answer = connection.getresponse()
        self.assertEqual(answer.getheader('Content-Type'), 'text/event-stream')
        events = []

        def read():
            name = ''
            try:
                for line in answer:
                    if line.startswith(b'event: '):
                        name = line[7:].strip().decode()
                    elif line.startswith(b'data: '):
                        events.append((name, json.loads(line[6:])))
            except (OSError, ValueError, AttributeError):
                pass
        threading.Thread(target=read, daemon=True).start()
        self.addCleanup(connection.close)
        wait_for('the stream begins', lambda: events and events[0][0] == 'hello')
        return events

    def rows(self, member, query=''):
        return {e['id']: e for e in member.get('/alerts/events' + query)['events']}

    def test_an_alert_is_raised_taken_and_ended(self):
        first, second = self.cluster.members
        self.cluster.join()
        sink = self.sink()
        self.task('disk', """stream|from().measurement('disk').groupBy('host')
            |alert().warn(lambda: "v" > 10).crit(lambda: "v" > 20).id('{{ index .Tags "host" }}/var').topic('disk')
                .message('{{ .Link }}')""")
        self.handler('disk', 'post', 'post', {'url': sink.url})
        self.wait_defined('disk', 'disk')
        changes = self.follow(second)

        def feed(value, host='db-1'):
            line = f'disk,host={host} v={value} {time.time_ns()}\n'
            for member in self.cluster.members:
                member.write(line)

        feed(15)
        wait_for('somebody is told', lambda: ('db-1/var', 'WARNING') in seen(sink))
        for member in self.cluster.members:
            row = wait_for('it is listed', lambda m=member: self.rows(m, '?filter=host=db-*').get('db-1/var'))
            self.assertEqual((row['state'], row['level'], row['topics'], row['tags']), ('free', 'WARNING', ['disk'], {'host': 'db-1'}))
            self.assertTrue(row['message'].endswith('/alerts/disk/db-1%2Fvar'), row['message'])
            self.assertEqual(member.get('/alerts/events/disk/db-1/var')['id'], 'db-1/var')
        wait_for('pages hear of it', lambda: any(n == 'alerts' and d['alerts'][0]['id'] == 'db-1/var' for n, d in changes))
        wait_for('it is sent', sink.all)
        wait_delivered(self.cluster.members)
        for member in self.cluster.members:
            told = wait_for('all know who was told', lambda m=member: self.rows(m)['db-1/var']['told'])
            self.assertEqual([(t['handler'], t['kind'], t['result']) for t in told], [('post', 'post', 'sent')])
            why = wait_for('its replica has the point', lambda m=member: m.get('/explain/disk?event=db-1/var').get('why'))
            self.assertEqual((why['sentence'], why['series']['values'], why['tags']),
                             ('v was 15: WARNING needs more than 10', [15], {'host': 'db-1'}))
            self.assertEqual([(c['level'], c['holds'], c['nearest']['short']) for c in why['conditions']],
                             [('CRITICAL', False, 5), ('WARNING', True, 0)])

        name = {'topic': 'disk', 'id': 'db-1/var'}
        taken = second.post('/alerts/take', {'alerts': [name], 'by': 'ann', 'note': 'new disk'})
        self.assertEqual(taken['alerts'], 1)
        for member in self.cluster.members:
            wait_for('all see who is on it', lambda m=member: self.rows(m).get('db-1/var', {}).get('by', {}).get('name') == 'ann', 3)
        told = len(sink.deliveries)
        feed(16)
        feed(25)
        wait_for('what is worse is told', lambda: ('db-1/var', 'CRITICAL') in seen(sink))
        self.assertEqual(len(sink.deliveries), told + 1)
        feed(1)
        wait_for('the end is told', lambda: ('db-1/var', 'OK') in seen(sink))
        wait_delivered(self.cluster.members)
        for member in self.cluster.members:
            row = wait_for('it has ended', lambda m=member: self.rows(m, '?state=ended').get('db-1/var'))
            self.assertEqual((row['was'], row['by']['note']), ('CRITICAL', 'new disk'))
            wait_for('nobody is on it any more', lambda m=member: not m.get('/alerts/silences')['silences'])
            changed = member.get('/alerts/history?event=db-1/var')
            self.assertEqual([c['level'] for c in changed['changes']], ['OK', 'CRITICAL', 'WARNING'])
            self.assertEqual((changed['total'], changed['changes'][0]['by']['name']), (3, 'ann'))
            sent = member.get('/alerts/deliveries?done=true&event=db-1/var')
            self.assertEqual([(d['level'], d['state'], d['status']) for d in sent['deliveries']],
                             [('OK', 'sent', 200), ('CRITICAL', 'sent', 200), ('WARNING', 'sent', 200)])
            fares = member.get('/alerts/handlers')['handlers']
            self.assertEqual([(h['handler'], h['state'], h['day']['sent']) for h in fares], [('post', 'works', 3)])
            kept = member.post('/alerts/silences?preview=true', {'tags': {'host': 'db-*'}})['kept-back']
            self.assertEqual((kept['count'], [(a['id'], a['count']) for a in kept['alerts']]), (3, [('db-1/var', 3)]), 'whoever delivered')
        figures = {m['name']: m for m in first.get('/cluster/figures')['members']}
        self.assertEqual({n: (m['answers'], m['figures']['tasks-executing']) for n, m in figures.items()},
                         {'serverA': (True, 1), 'serverB': (True, 1)})
        self.assertEqual({e['name'] for e in second.get('/cluster/log')['entries']}, {'serverA', 'serverB'})
        feed(15)
        wait_for('the next time it is told again', lambda: seen(sink).count(('db-1/var', 'WARNING')) == 2)
        second.kill()
        away = wait_for('one is away', lambda: [m for m in first.get('/cluster/figures')['members'] if not m['answers']])[0]
        self.assertEqual((away['name'], away['last']['tasks-executing']), ('serverB', 1))
        self.assertIn('away-since', away)

    def test_the_client_says_and_shows_it(self):
        self.alert('c')
        wait_for('the task runs', lambda: self.member.get('/tasks/task-c')['executing'])
        self.write('c', 'a', 20)
        self.write('c', 'b', 20)
        wait_for('both are listed', lambda: len(self.rows(self.member)) == 2)
        self.member.client('kapacitor', 'alerts', 'take', '-by', 'ann', 'c/a')
        shown = self.member.client('kapacitor', 'alerts', 'list', 'host=a')[1]
        self.assertIn('ann', shown)
        self.assertNotIn('c         b', shown)
        self.member.client('kapacitor', 'alerts', 'release', 'c/a')
        self.assertEqual(self.rows(self.member, '?state=taken'), {})
        self.member.client('kapacitor', 'alerts', 'ack', '-by', 'ann', 'c/b')
        self.member.client('kapacitor', 'alerts', 'unack', 'c/b')
        self.assertEqual(self.rows(self.member, '?state=acknowledged'), {})
        self.member.client('kapacitor', 'silence', 'add', '-match', 'host=~[ab]', '-match', 'severity!=info', '-until-ok')
        self.assertEqual(len(self.rows(self.member, '?state=silenced')), 2)
        self.assertIn('until OK', self.member.client('kapacitor', 'silence', 'list')[1])
        self.member.client('kapacitor', 'silence', 'add', '-topic', 'x', '-window', 'mon-fri 22:00-06:00', '-zone', 'Europe/Berlin')
        self.write('c', 'a', 1)
        self.write('c', 'b', 1)
        wait_for('only the other one is left', lambda: len(self.member.get('/alerts/silences')['silences']) == 1)

    def test_the_recovery_of_a_silenced_warning_is_silent(self):
        sink = self.sink()
        self.alert('w')
        self.handler('w', 'post', 'post', {'url': sink.url})
        wait_for('the task runs', lambda: self.member.get('/tasks/task-w')['executing'])
        silence = {'topic': 'w', 'tags': {'host': 'a'}, 'up-to': 'CRITICAL', 'windows': [{}], 'zone': 'Europe/Berlin'}
        self.member.post('/alerts/silences', silence)
        self.write('w', 'a', 20)
        wait_for('it is silenced', lambda: self.rows(self.member, '?state=silenced').get('a'))
        preview = self.member.post('/alerts/silences?preview=true', {'topic': 'w'})
        self.assertEqual((preview['hits'], preview['loud'], preview['others']), (1, 0, 0))
        self.write('w', 'a', 1)
        self.write('w', 'b', 20)
        wait_for('the other host is told of', lambda: ('b', 'CRITICAL') in seen(sink))
        self.assertEqual(seen(sink), [('b', 'CRITICAL')])


class Global(Alerts):
    def setUp(self):
        self.slack = self.sink()
        self.config = f"""
[slack]
  enabled = true
  global = true
  state-changes-only = true
  url = "{self.slack.url}"
  channel = "#alerts"
"""
        super().setUp()

    def test_a_global_handler_is_every_alerts_and_tells_of_changes_only(self):
        self.task('plain', "stream|from().measurement('m')|alert().crit(lambda: \"v\" > 10).id('plain')")
        wait_for('the task runs', lambda: self.member.get('/tasks/plain')['executing'])
        self.write('m', 'a', 20, 21, 22, 1, 2, 20)  # The last point is the marker.
        wait_for('three changes', lambda: len(self.slack.deliveries) >= 3)
        texts = [d.event['attachments'][0]['text'].split('\n')[0] for d in self.slack.deliveries]
        self.assertEqual(texts, ['CRITICAL: plain, v is 20', 'Resolved: plain, v is 1', 'CRITICAL: plain, v is 20'])


class Endpoints(Alerts):
    def test_what_is_under_way_can_be_seen(self):
        sink = self.sink()
        sink.status = 503
        self.alert('ud')
        self.handler('ud', 'post', 'post', {'url': sink.url})
        wait_for('the task runs', lambda: self.member.get('/tasks/task-ud')['executing'])
        self.write('ud', 'a', 20)
        wait_for('it has failed', lambda: self.member.stats('kapacitor_alerts')['retries'])
        wait_for('the client shows it', lambda: 'answered 503' in self.member.client('kapacitor', 'deliveries')[1])
        one, = self.member.get('/alerts/deliveries')['deliveries']
        self.assertEqual((one['topic'], one['handler'], one['event'], one['level']), ('ud', 'post', 'a', 'CRITICAL'))
        self.assertEqual(one['kind'], 'post')
        self.assertGreaterEqual(one['attempts'], 1)
        sink.status = 200
        wait_for('it is delivered', lambda: seen(sink) == [('a', 'CRITICAL')])
        wait_for('nothing is left', lambda: self.member.get('/alerts/deliveries')['deliveries'] == [])

    def test_one_that_hangs_slows_no_other(self):
        slow, quick = self.sink(), self.sink()
        hangs, ends = threading.Event(), threading.Event()
        self.addCleanup(ends.set)

        def hang(member, event):
            """A request times out after 30 s, which is longer than the wait for a delivery."""
            hangs.set()
            return ends.wait()
        slow.admits = hang
        self.alert('mem', f".post('{slow.url}')")
        self.handler('mem', 'quick', 'post', {'url': quick.url})
        wait_for('the task runs', lambda: self.member.get('/tasks/task-mem')['executing'])
        delays = []
        for i in range(40):
            start = time.monotonic()
            self.write('mem', f'h{i}', 20)
            wait_for('delivery', lambda n=i + 1: len(quick.deliveries) >= n, every=0.001)
            delays.append(time.monotonic() - start)
            wait_for('the other one hangs', hangs.is_set)
        self.assertEqual(len(slow.deliveries), 0)
        self.assertIn("it is waiting in the handler's queue", self.member.client('kapacitor', 'alert', 'why', 'mem/h39')[1])
        if SOAK:
            self.assertLess(sorted(delays)[-2], 0.25)


def percentile(values, share):
    return sorted(values)[min(int(len(values) * share), len(values) - 1)]


class DeadTarget(Alerts):
    """Rounds with and without a handler of the same topic whose target is dead, in turn, so that what else the machine does
    hits both; each event is timed from its write to its arrival at the other handler.

    The figure is a quantile at most 10 % higher. What is counted is how many events took longer than that; chance may add
    three standard deviations of such a count, the quantile being one of a sample as well. No milliseconds are in it.
    Other tests slow whole rounds, so the times are compared only in a soak run."""
    build = RELEASE
    rounds, events = 20, 100

    def measure(self, sink, first):
        times = []
        for i in range(first, first + self.events):
            before = len(sink.deliveries)
            start = time.perf_counter()
            self.write('dt', f'h{i}', 20)
            while len(sink.deliveries) == before:
                self.assertLess(time.perf_counter() - start, 10)
                time.sleep(0.0001)
            times.append(time.perf_counter() - start)
        return times

    @soak_only
    def test_the_others_are_as_quick(self):
        sink = self.sink()
        dead = free_ports(1)[0]
        self.alert('dt')
        self.handler('dt', 'alive', 'post', {'url': sink.url})
        wait_for('the task runs', lambda: self.member.get('/tasks/task-dt')['executing'])
        self.measure(sink, 0)  # warm
        n, without, beside = self.events, [], []
        for _ in range(self.rounds):
            without += self.measure(sink, n)
            n += self.events
            self.handler('dt', 'dead', 'post', {'url': f'http://127.0.0.1:{dead}/'})
            beside += self.measure(sink, n)
            n += self.events
            self.member.request('DELETE', '/kapacitor/v1/alerts/topics/dt/handlers/dead')
        for share in (0.5, 0.9, 0.99):
            limit = 1.1 * percentile(without, share)
            slower = sum(t > limit for t in beside) / len(beside)
            chance = 3 * math.sqrt(2 * share * (1 - share) / len(beside))
            print(f'p{share * 100:.0f}: {percentile(without, share) * 1e3:.2f} ms, beside a dead target '
                  f'{percentile(beside, share) * 1e3:.2f} ms; {slower:.1%} took over 1.1 times as long', flush=True)
            self.assertLess(slower, 1 - share + chance)


class DownTarget(Alerts):
    """A target that is down while 10,000 events fire, and the server is killed meanwhile."""
    build = RELEASE
    hosts, changes = 1000, 10

    @soak_only
    def test_all_is_delivered_in_order_after_it_is_back(self):
        down, other = self.sink(), self.sink()
        down.status = 503
        self.alert('net')
        self.handler('net', 'down', 'post', {'url': down.url})
        self.alert('other')
        self.handler('other', 'other', 'post', {'url': other.url})
        for name in ('net', 'other'):
            wait_for('the task runs', lambda n=name: self.member.get(f'/tasks/task-{n}')['executing'])
        for i in range(self.changes):
            self.member.write(''.join(f'net,host=h{h} v={0 if i % 2 else 20} {time.time_ns()}\n'
                                      for h in range(self.hosts)))
        self.write('other', 'x', 20)
        wait_for('another handler works', lambda: len(other.deliveries) == 1, 2)

        def pending():
            return self.member.stats('kapacitor_alerts')['pending']
        wait_for('all are pending', lambda: pending() == self.hosts * self.changes)
        wait_stored([self.member])
        self.member.kill()
        self.member.start()
        self.assertEqual(pending(), self.hosts * self.changes)
        wait_for('the handler is down again', lambda: any(s['name'] == 'handlers' and s['values']['circuit_open']
                                                          for s in self.member.get('/debug/vars')['kapacitor'].values()))
        down.status = 200
        began = time.monotonic()
        wait_for('all are delivered', lambda: len(down.deliveries) >= self.hosts * self.changes, 60)
        took = time.monotonic() - began
        print(f'{self.hosts * self.changes} events {took:.1f} s after the target was back', flush=True)
        order = {}
        for d in down.all():
            order.setdefault(d.event['id'], []).append(d.event['time'])
        self.assertEqual(len(order), self.hosts)
        for host, times in order.items():
            self.assertEqual(times, sorted(times), host)
            self.assertEqual(len(set(times)), self.changes, host)


class Deadman(Alerts):
    """1,000 groups over a restart, with data going on; ten of them die while the server is down."""
    build = RELEASE
    groups, interval = 1000, 2.0

    def feed(self):
        while not self.stopped.is_set():
            first = 10 if self.dead else 0
            lines = ''.join(f'dm,host=h{h} v=1\n' for h in range(first, self.groups))
            try:
                self.member.write(lines)
            except OSError:
                pass  # it is down
            self.stopped.wait(0.4)

    def wait_intervals(self, count):
        """The alert node has judged each group that often, and its events have arrived."""
        def judged():
            return next(s['collected'] for name, s in self.member.get('/tasks/dm')['stats']['node-stats'].items() if name.startswith('alert'))
        before = judged()
        wait_for('the intervals end', lambda: judged() >= before + count * self.groups, 30)
        wait_settled([self.member])

    @soak_only
    def test_a_restart_is_no_death_and_hides_none(self):
        sink = self.sink()
        self.stopped, self.dead = threading.Event(), False
        self.task('dm', f"""stream|from().measurement('dm').groupBy('host')
            |deadman(2.0, {self.interval:.0f}s).id('{{{{ index .Tags "host" }}}}').stateChangesOnly().post('{sink.url}')""")
        wait_for('the task runs', lambda: self.member.get('/tasks/dm')['executing'])
        feeder = threading.Thread(target=self.feed, daemon=True)
        feeder.start()
        self.addCleanup(self.stopped.set)
        self.wait_intervals(2)
        self.assertEqual(seen(sink), [])
        self.member.stop()
        self.dead = True
        time.sleep(3 * self.interval)  # The server is down for this time.
        self.member.start()
        up = time.monotonic()
        wait_for('the dead are told of', lambda: len(sink.deliveries) >= 10, 2 * self.interval + 1)
        print(f'ten dead groups told of {time.monotonic() - up:.1f} s after the start', flush=True)
        self.wait_intervals(2)
        self.assertEqual(sorted(seen(sink)), sorted((f'h{h}', 'CRITICAL') for h in range(10)))
        self.member.kill(signal.SIGSTOP)
        time.sleep(3 * self.interval)
        self.member.kill(signal.SIGCONT)
        self.wait_intervals(2)
        self.assertEqual(len(sink.deliveries), 10)


class GlobalDeadman(Alerts):
    """[deadman] global: every task is watched at its source, in the words of the configuration."""

    def setUp(self):
        self.slack = self.sink()
        self.config = f"""
[slack]
  enabled = true
  global = true
  state-changes-only = true
  url = "{self.slack.url}"
  channel = "#alerts"

[deadman]
  global = true
  interval = "1s"
  threshold = 1.0
  message = "{{{{ .ID }}}} is {{{{ if eq .Level \\"OK\\" }}}}alive{{{{ else }}}}dead{{{{ end }}}} within INTERVAL"
"""
        super().setUp()

    def texts(self):
        return [d.event['attachments'][0]['text'] for d in self.slack.all()]

    def test_a_task_without_a_deadman_is_watched(self):
        self.task('watched', "stream|from().measurement('m')|log()")
        wait_for('the task runs', lambda: self.member.get('/tasks/watched')['executing'])
        dead, alive = (f"nil:stream0 for task 'watched' is {word} within 1s" for word in ('dead', 'alive'))
        wait_for('it has no data', self.texts)

        def comes_back():
            self.member.write('m v=1\n')
            return alive in self.texts()
        wait_for('it is alive again', comes_back)
        if SOAK:  # a pause of the machine for a second is a death
            for _ in range(24):  # 2.4 s: more than one point a second
                self.member.write('m v=1\n')
                time.sleep(0.1)
            self.assertEqual(self.texts(), [dead, alive])
        wait_for('its death is told', lambda: len(self.texts()) >= 3)
        self.assertEqual(self.texts()[:3], [dead, alive, dead])


class Replays(Alerts):
    def test_yesterdays_data_says_nothing_about_today(self):
        sink = self.sink()
        self.alert('day')
        self.handler('day', 'post', 'post', {'url': sink.url})
        wait_for('the task runs', lambda: self.member.get('/tasks/task-day')['executing'])
        self.member.post('/recordings/stream', {'id': 'yesterday', 'task': 'task-day',
                                                'stop': time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime(time.time() + 60))})
        self.write('day', 'a', 20, 1, 20)
        self.write('day', 'b', 20)
        wait_for('four events', lambda: len(sink.deliveries) == 4)
        self.member.write(f'day,host=late v=1 {time.time_ns() + 61 * 10**9}')  # a point after the stop ends the recording
        wait_for('the recording ends', lambda: self.member.request('GET', '/kapacitor/v1/recordings/yesterday')[0] == 200)
        self.write('day', 'a', 1)
        wait_for('the fifth event', lambda: len(sink.deliveries) == 5)
        replay = lambda name, **more: self.member.post('/replays', {  # noqa: E731
            'id': name, 'task': 'task-day', 'recording': 'yesterday', **more})
        replay('old', **{'recording-time': True})
        wait_for('the replay ends', lambda: self.member.request('GET', '/kapacitor/v1/replays/old')[0] == 200)
        self.write('day', 'marker', 20)
        wait_for('the marker', lambda: ('marker', 'CRITICAL') in seen(sink))
        wait_settled([self.member])
        levels = {e['id']: e['state']['level'] for e in self.member.get('/alerts/topics/day/events')['events']}
        self.assertEqual(levels, {'a': 'OK', 'b': 'CRITICAL', 'marker': 'CRITICAL'})
        self.assertEqual([x for x in seen(sink)[5:] if x[0] == 'a'], [])
        before = len(sink.deliveries)
        replay('new')  # with times of now: handlers can be tried
        wait_for('its events arrive', lambda: len(sink.deliveries) >= before + 3)


class ReplayOnAFollower(Alerts):
    names = ('serverA', 'serverB')

    def test_it_notifies_the_handlers_in_the_script_and_leaves_the_live_topic_alone(self):
        """The replay has the ID "main", with which the topics of live tasks begin."""
        sink, members = self.sink(), self.cluster.join().members
        wait_one_view(members)
        follower = next(m for m in members if not m.stats('kapacitor_alerts')['leads'])
        self.task('t', f'''stream|from().measurement('m')|alert().id('a').crit(lambda: "v" > 10).post('{sink.url}')''')
        wait_for('the task runs', lambda: all('t' in m.running() for m in members))
        follower.post('/recordings/stream', {'id': 'r', 'task': 't', 'stop': time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime(time.time() + 60))})
        follower.write(f'm v=20 {time.time_ns()}')
        follower.write(f'm v=1 {time.time_ns() + 61 * 10**9}')  # a point after the stop ends the recording
        wait_for('the recording ends', lambda: follower.request('GET', '/kapacitor/v1/recordings/r')[0] == 200)
        wait_for('the live events', lambda: seen(sink) == [('a', 'CRITICAL'), ('a', 'OK')])
        follower.post('/replays', {'id': 'main', 'task': 't', 'recording': 'r'})
        wait_for('the replayed event', lambda: seen(sink)[2:] == [('a', 'CRITICAL')])
        wait_settled(members)
        for member in members:
            wait_for('the topic has the live level', lambda m=member: m.get('/alerts/topics/main:t:alert2')['level'] == 'OK')


class TasksThatGo(Alerts):
    names = ('serverA', 'serverB', 'serverC')
    script = '''stream|from().measurement('tg').groupBy('host')
        |alert().id('{{ index .Tags "host" }}').crit(lambda: "v" > 10).stateChangesOnly()'''

    def define(self, more):
        self.task('tg', self.script + more)
        self.wait_defined('tg')

    def write_all(self, host, v):
        line = f'tg,host={host} v={v} {time.time_ns()}\n'
        for member in self.cluster.members:
            member.write(line)

    def test_a_deleted_tasks_alert_state_goes_with_it(self):
        self.cluster.join()
        sink = self.sink()
        self.define(f".post('{sink.url}')")
        self.write_all('a', 20)
        self.write_all('b', 20)
        wait_for('both are critical', lambda: len(sink.deliveries) == 2)
        for status in ('disabled', 'enabled'):
            self.member.request('PATCH', '/kapacitor/v1/tasks/tg', {'status': status})
            for member in self.cluster.members:
                wait_for(status, lambda m=member, s=status: ('tg' in m.running()) == (s == 'enabled'))
        self.write_all('a', 21)
        self.write_all('b', 1)
        wait_for('it went on at its levels', lambda: seen(sink)[2:] == [('b', 'OK')])
        self.write_all('b', 20)
        wait_for('critical again', lambda: len(sink.deliveries) == 4)
        self.member.request('DELETE', '/kapacitor/v1/tasks/tg')
        for member in self.cluster.members:
            wait_for('it is gone', lambda m=member: m.request('GET', '/kapacitor/v1/tasks/tg')[0] == 404)
        self.define(f".post('{sink.url}')")
        self.write_all('a', 1)
        self.write_all('b', 20)
        wait_for('it begins anew', lambda: len(sink.deliveries) >= 5)
        wait_settled(self.cluster.members)
        self.assertEqual(seen(sink)[4:], [('b', 'CRITICAL')])

    def test_what_is_on_its_way_arrives(self):
        for end in ('disable', 'delete'):
            with self.subTest(end):
                out, hold = self.member.folder / end, self.member.folder / 'hold'
                hold.touch()
                self.task('tg', self.script + f".exec('/bin/sh', '-c', 'echo x >> {out}; while [ -e {hold} ]; do sleep 0.1; done')")
                wait_for('the task runs', lambda: self.member.get('/tasks/tg')['executing'])
                self.member.write(''.join(f'tg,host=h{i % 4} v={0 if i // 4 % 2 else 20}\n' for i in range(20)))
                wait_for('the first arrives', out.exists)
                if end == 'disable':
                    self.member.request('PATCH', '/kapacitor/v1/tasks/tg', {'status': 'disabled'})
                self.member.request('DELETE', '/kapacitor/v1/tasks/tg')
                self.assertLess(out.read_text().count('x'), 20)
                hold.unlink()
                wait_for('all arrive', lambda o=out: o.read_text().count('x') == 20)


class OneServer(Alerts):
    script = '''stream|from().measurement('one').groupBy('host')
        |alert().id('{{ index .Tags "host" }}').crit(lambda: "v" > 10)'''

    def test_what_waits_arrives_after_a_restart_though_its_task_was_disabled(self):
        sink = self.sink()
        sink.status = 503
        self.task('one', self.script + f".post('{sink.url}')")
        wait_for('the task runs', lambda: self.member.get('/tasks/one')['executing'])
        self.write('one', 'a', 20)
        wait_for('it is refused', lambda: self.member.stats('kapacitor_alerts')['retries'])
        self.member.request('PATCH', '/kapacitor/v1/tasks/one', {'status': 'disabled'})
        self.member.stop()
        self.member.start()
        sink.status = 200
        wait_for('it arrives', lambda: seen(sink) == [('a', 'CRITICAL')])

    def test_a_renamed_handler_keeps_the_order_of_events(self):
        sink = self.sink()
        sink.admits = lambda member, event: event['level'] == 'OK' or event['id'] == 'marker'
        handler = {'id': 'before', 'kind': 'post', 'options': {'url': sink.url}}
        self.member.post('/alerts/topics/renamed/handlers', handler)
        self.task('one', self.script + ".topic('renamed')")
        wait_for('the task runs', lambda: self.member.get('/tasks/one')['executing'])
        self.write('one', 'a', 20)
        wait_for('it is refused', lambda: self.member.stats('kapacitor_alerts')['retries'])
        status, _ = self.member.request('PUT', '/kapacitor/v1/alerts/topics/renamed/handlers/before', handler | {'id': 'after'})
        self.assertEqual(status, 200)
        self.write('one', 'a', 0)
        self.write('one', 'marker', 20)
        wait_for('a later event has arrived', lambda: ('marker', 'CRITICAL') in seen(sink))
        sink.admits = lambda member, event: True
        wait_for('all have arrived', lambda: len(seen(sink)) == 3)
        self.assertEqual(seen(sink), [('marker', 'CRITICAL'), ('a', 'CRITICAL'), ('a', 'OK')])

    def test_a_program_that_runs_at_a_stop_finishes_and_is_not_run_again(self):
        out = self.member.folder / 'ran'
        self.task('one', self.script + f".exec('/bin/sh', '-c', 'echo x >> {out}; sleep 3; echo y >> {out}')")
        for n, host in enumerate('ab', 1):
            wait_for('the task runs', lambda: self.member.get('/tasks/one')['executing'])
            self.write('one', host, 20)
            wait_for('the program runs', lambda k=n: out.exists() and out.read_text().count('x') == k)
            self.assertEqual(self.member.stop(), 0)
            self.assertEqual(out.read_text().count('y'), n)
            self.member.start()
        self.assertEqual(out.read_text().count('x'), 2)

    def test_a_log_has_the_order_in_which_events_came_to_be(self):
        path = self.member.folder / 'events'
        self.task('one', self.script + f".log('{path}')")
        wait_for('the task runs', lambda: self.member.get('/tasks/one')['executing'])
        hosts = [str(i * i % 11 % 5) for i in range(18000)]  # two in a row, and all mixed; more than stay decoded
        self.member.write(''.join(f'one,host={h} v={20 + i} {1600000000 + i}000000000\n' for i, h in enumerate(hosts)))
        wait_for('all are there', lambda: path.exists() and path.read_text().count('\n') == len(hosts), 60, 1)
        self.assertEqual([json.loads(line)['id'] for line in path.read_text().splitlines()], hosts)


class SameTimesAgain(Alerts):
    """Clients correct earlier data: the times come again, with other values, and at last with the same ones."""
    names = ('serverA', 'serverB', 'serverC')

    def test_each_change_is_told_each_time(self):
        self.cluster.join()
        sink = self.sink()
        self.alert('try')
        self.handler('try', 'post', 'post', {'url': sink.url})
        self.wait_defined('task-try', 'try')
        changes, rounds = 80, 3

        def write(n):
            lines = [f'try,host=x v={(0 if i % 2 else 20) + n} {1600000000 + i}000000000' for i in range(changes)]
            size = 1 if SOAK else 10
            for first in range(0, changes, size):
                for member in self.cluster.members:
                    member.write('\n'.join(lines[first:first + size]))
        for n in range(rounds):
            write(n)
            wait_for('all changes are sent', lambda k=n: len(sink.deliveries) >= (k + 1) * changes)
        write(rounds - 1)
        for member in self.cluster.members:
            member.write('try,host=x v=99 1700000000000000000')
        wait_for('the marker', lambda: sink.all()[-1].event['time'].startswith('2023'))
        wait_settled(self.cluster.members)
        self.assertEqual(len(sink.deliveries), (rounds + 1) * changes + 1)
        self.assertEqual(len({d.key for d in sink.deliveries}), (rounds + 1) * changes + 1)


class WrongClock(Alerts):
    """A host whose clock was a day ahead raises alerts again after its correction, on any member."""
    names = ('serverA', 'serverB')

    def test_it_is_heard_also_after_the_speaker_has_gone(self):
        sink = self.sink()
        self.cluster.join()
        self.alert('disk')
        self.handler('disk', 'out', 'post', {'url': sink.url})
        first, second = self.cluster.members
        self.wait_defined('task-disk', 'disk')
        for v in (20, 5):  # the last that the cluster knows is from tomorrow
            point = f'disk,host=web v={v} {time.time_ns() + 86400 * 10**9}\n'
            for member in (first, second):
                member.write(point)
            wait_for('it is told', lambda v=v: seen(sink)[-1:] == [('web', 'CRITICAL' if v > 10 else 'OK')])
        wait_for('both know that', lambda: not any(m.stats('kapacitor_alerts')['pending'] for m in (first, second)))
        first.kill()
        self.write('disk', 'web', 20, member=second)
        wait_for('the other one tells', lambda: seen(sink)[-1] == ('web', 'CRITICAL'), 20)
        second.stop()
        second.start()
        self.write('disk', 'web', 5, member=second)
        wait_for('a new start, too', lambda: seen(sink)[-1] == ('web', 'OK'), 20)
        self.assertEqual(len(seen(sink)), 4, [(d.event['level'], d.event['time']) for d in sink.deliveries])


class DeadLetters(Alerts):
    def test_what_is_refused_is_kept_listed_and_replayed(self):
        sink = self.sink()
        sink.status = 400
        self.alert('disk')
        self.handler('disk', 'post', 'post', {'url': sink.url})
        wait_for('the task runs', lambda: self.member.get('/tasks/task-disk')['executing'])
        self.write('disk', 'a', 20)
        self.write('disk', 'b', 20)
        letters = lambda: sorted(self.member.get('/alerts/dead-letters')['dead-letters'], key=lambda x: x['event'])  # noqa: E731
        wait_for('two dead letters', lambda: len(letters()) == 2)
        self.assertEqual([(x['topic'], x['event'], x['level'], x['handler']) for x in letters()],
                         [('disk', 'a', 'CRITICAL', 'post'), ('disk', 'b', 'CRITICAL', 'post')])
        self.assertIn('400', letters()[0]['error'])
        first = str(letters()[0]['id'])
        self.member.client('kapacitor', 'dead-letters', 'replay', first)
        wait_for('it is refused again', lambda: not letters()[0]['replaying'])
        self.assertEqual(len(letters()), 2)
        wait_stored([self.member])  # Otherwise the deliveries would be made again, and leave two more letters.
        self.member.kill()
        self.member.start()
        self.assertEqual(len(letters()), 2)
        sink.status = 200
        self.member.client('kapacitor', 'dead-letters', 'replay', first)
        wait_for('it is delivered', lambda: len(letters()) == 1)
        self.assertEqual(seen(sink), [('a', 'CRITICAL')])
        self.assertIn(' b ', self.member.client('kapacitor', 'dead-letters', 'list')[1])
        self.member.client('kapacitor', 'dead-letters', 'delete', 'all')
        self.assertEqual(letters(), [])
        code, text = self.member.client('kapacitor', 'dead-letters', 'replay', first, check=False)
        self.assertNotEqual(code, 0)
        self.assertIn('unknown dead letter', text)


class DeadLettersOfAll(Alerts):
    names = ('serverA', 'serverB')

    def test_any_member_lists_replays_and_deletes_them(self):
        self.cluster.join()
        sink = self.sink()
        sink.status = 400
        self.alert('disk')
        self.handler('disk', 'post', 'post', {'url': sink.url})
        self.wait_defined('task-disk', 'disk')
        now = time.time_ns()
        for member in self.cluster.members:
            member.write(f'disk,host=a v=20 {now}\ndisk,host=b v=20 {now}\n')
        letters = lambda m: {x['event']: str(x['id']) for x in m.get('/alerts/dead-letters')['dead-letters']}  # noqa: E731
        for member in self.cluster.members:  # the leader has both
            wait_for('both letters', lambda m=member: sorted(letters(m)) == ['a', 'b'])
        sink.status = 200
        ids = letters(self.member)
        for member, event in zip(self.cluster.members, ('a', 'b')):
            member.client('kapacitor', 'dead-letters', 'replay', ids[event])
            wait_for('it is delivered', lambda m=member, e=event: e not in letters(m))
        self.assertEqual(sorted(seen(sink)), [('a', 'CRITICAL'), ('b', 'CRITICAL')])


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1], verbosity=2)
