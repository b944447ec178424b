#!/usr/bin/env python3
"""What users ask of the leader's alert table, on any member of a cluster, and what it reports when nobody is reached.

usage: test_alert_table.py DEBUG_BUILD [RELEASE_BUILD]
"""
import itertools
import pathlib
import signal
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, Sink, soak_only, wait_delivered, wait_for, wait_one_view  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
RULE = """dbrp "machine"."autogen"
stream|from().measurement('m').groupBy('host')%s|alert().id('{{ index .Tags "host" }}').stateChangesOnly().crit(lambda: "v" > 10).topic('t')"""


class Table(unittest.TestCase):
    def begin(self, names):
        self.cluster = Cluster(BUILD, names, '[alert]\n  single-messages = 0\n')
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.cluster.start()
        if len(names) > 1:
            self.cluster.join()
        self.members, self.sinks = self.cluster.members, {}

    def url(self, name):
        self.sinks[name] = Sink()
        self.addCleanup(self.sinks[name].close)
        return self.sinks[name].url

    def handler(self, topic, name, kind, options, **more):
        self.members[0].post(f'/alerts/topics/{topic}/handlers', {'id': name, 'kind': kind, 'options': options, **more})

    def rule(self, more=''):
        self.members[0].post('/tasks', {'id': 't', 'type': 'stream', 'status': 'enabled', 'script': RULE % more})
        for member in self.members:
            wait_for('the task runs', lambda m=member: 't' in m.running())

    def on_call(self, *people):
        for person in people:
            self.members[0].post('/oncall/people', {'id': person, 'contacts': [{'kind': 'post', 'options': {'url': self.url(person)}}]})
        self.members[0].post('/oncall/schedules', {'id': 'db', 'rotations': [{'people': [people[0]]}], 'steps': [
            {'notify': 'on-call'}, *({'notify': people[:n + 1], 'after': f'{n}h'} for n in range(1, len(people)))]})
        self.handler('t', 'page', 'oncall', {'schedule': 'db'})

    def write(self, host, value):
        line = f'm,host={host} v={value} {time.time_ns()}\n'
        for member in self.members:
            member.write(line)

    def levels(self, name):
        return [d.event['level'] for d in self.sinks[name].all()]

    def on_all(self, what, condition):
        for member in self.members:
            wait_for(what, lambda m=member: condition(m.get('/alerts/events/t/a')))


class Commands(Table):
    def test_escalate_and_end_an_incident(self):
        self.begin(('serverA',))
        member, = self.members
        self.on_call('ann', 'ben')
        self.rule()
        for host in 'abc':
            self.write(host, 99)
        row = wait_for('one incident', lambda: next((e for e in member.get('/alerts/events?fold=incident')['events'] if e['count'] == 3), None))
        wait_for('the first step', lambda: self.levels('ann'))
        incident = {'incident': row['incident']['id'], 'by': 'ann'}
        self.assertEqual(member.post('/alerts/escalate', incident), {'alerts': 3})
        wait_for('the second step', lambda: self.levels('ben'))
        self.assertEqual(member.post('/alerts/end', incident | {'by': 'ann\x1b[31m'}), {'alerts': 3})
        audit = member.client('kapacitor', 'audit', '-kind', 'alerts')[1]
        self.assertEqual(sorted(line[-1] for line in audit.splitlines() if line.startswith('    alert: ')), list('aabbcc'), audit)
        self.assertIn(r'by: ann\x1b[31m', audit)
        wait_for('all have ended', lambda: member.get('/alerts/events?state=ended')['total'] == 3)

    def test_a_topic_is_deleted_on_all_members_although_the_leader_dies(self):
        self.begin(('serverA', 'serverB', 'serverC'))
        self.rule()
        wait_one_view(self.members)
        leader, *followers = sorted(self.members, key=lambda m: -m.stats('kapacitor_alerts')['leads'])
        topic = '/kapacitor/v1/alerts/topics/t'

        def open_alert(host):
            self.write(host, 99)
            for member in self.members:
                wait_for('the alert', lambda m=member: m.request('GET', f'{topic}/events/{host}')[0] == 200)

        open_alert('a')
        self.assertEqual(followers[0].request('DELETE', topic)[0], 204)
        self.assertEqual([m.request('GET', topic)[0] for m in (leader, followers[0])], [404, 404])

        open_alert('b')
        leader.kill(signal.SIGSTOP)
        self.addCleanup(leader.kill)
        self.assertIn(followers[0].request('DELETE', topic)[0], (202, 204))  # the election takes about as long as a request waits
        for member in followers:
            wait_for('the deletion', lambda m=member: m.request('GET', topic)[0] == 404)

    def test_escalate_hand_over_and_end_on_three_members(self):
        self.begin(('serverA', 'serverB', 'serverC'))
        self.on_call('ann', 'ben', 'eva')
        self.handler('t', 'pager', 'post', {'url': self.url('pager')}, deliver='incident')
        self.rule()
        self.write('a', 99)
        self.on_all('the coming steps', lambda a: [s['people'] for e in a.get('escalation', []) for s in e['next']] == [['ann', 'ben'], ['ann', 'ben', 'eva']])

        self.members[1].client('kapacitor', 'alerts', 'escalate', 't/a')
        wait_for('the second step', lambda: self.levels('ben') == ['CRITICAL'])
        self.members[2].client('kapacitor', 'alerts', 'ack', '-to', 'eva', 't/a')
        wait_for('the hand-over', lambda: self.levels('eva') == ['CRITICAL'])
        self.on_all('eva is asked', lambda a: a['state'] == 'free' and a.get('handover', {}).get('to') == 'eva' and a['escalation'][0]['paused'])
        self.on_all('she can get help', lambda a: a['escalation'][0]['can-escalate'])
        self.assertIn('no open alert "b"', self.members[0].client('kapacitor', 'alerts', 'end', 't/a', 't/b', check=False)[1])

        self.members[1].client('kapacitor', 'alerts', 'end', '-by', 'eva', 't/a')
        self.on_all('it has ended', lambda a: (a['state'], a['message']) == ('ended', 'a: ended by eva'))
        wait_for('all get the end', lambda: all(self.levels(name) == ['CRITICAL', 'OK'] for name in self.sinks))

        self.write('a', 99)  # the problem lasts, and is a new occurrence without the acknowledgement
        wait_for('the first step again', lambda: self.levels('ann') == self.levels('pager') == ['CRITICAL', 'OK', 'CRITICAL'])
        self.on_all('it is free', lambda a: a['state'] == 'free')
        self.assertIn('"by" is missing', self.members[0].client('kapacitor', 'alerts', 'ack', 't/a', check=False)[1])
        self.members[0].client('kapacitor', 'alerts', 'ack', '-by', 'ann', '-for', '2s', 't/a')
        wait_for('the acknowledgement expires', lambda: len(self.levels('ann')) == 4)
        self.assertEqual((self.levels('ben'), self.levels('eva')), (['CRITICAL', 'OK'],) * 2)

    @soak_only
    def test_a_problem_that_lasts_opens_again_after_all_were_restarted(self):
        self.begin(('serverA', 'serverB'))
        self.handler('t', 'post', 'post', {'url': self.url('post')})
        self.rule()
        self.write('a', 99)
        self.on_all('it is open', lambda a: a['state'] == 'free')
        self.restart_in_turn()
        self.members[0].client('kapacitor', 'alerts', 'end', 't/a')
        self.on_all('it has ended', lambda a: a['state'] == 'ended')
        self.restart_in_turn(self.members[1:])
        self.write('a', 99)
        wait_for('it opens again', lambda: self.levels('post') == ['CRITICAL', 'OK', 'CRITICAL'])

    @soak_only
    def test_a_member_that_was_removed_while_it_was_down_escalates_nothing(self):
        self.begin(('serverA', 'serverB'))
        self.on_call('ann', 'ben')
        a, b = self.members
        a.post('/oncall/schedules', {'id': 'db', 'rotations': [{'people': ['ann']}], 'steps': [{'notify': 'on-call'}, {'notify': ['ben'], 'after': '6s'}]})
        self.rule()
        self.write('a', 99)
        self.on_all('ann has it', lambda alert: alert['told'])
        gone = b.member_id
        b.stop()
        began = time.time()
        a.write(f'm,host=a v=0 {time.time_ns()}')
        wait_for('the end', lambda: self.levels('ann') == ['CRITICAL', 'OK'])
        a.client('kapacitor-ctl', 'member', 'remove', gone)
        time.sleep(max(0, began + 6 - time.time()))  # the next step is due in the row that serverB has
        b.start()
        wait_for('it has disabled its task', lambda: b.get('/tasks/t')['status'] == 'disabled')
        self.assertEqual(b.stop(), 0)
        self.assertEqual([d for sink in self.sinks.values() for d in sink.all() if d.member == 'serverB' and d.at > began], [])

    def test_a_member_that_is_added_again_does_not_repeat_what_a_silence_held_back(self):
        self.begin(('serverA', 'serverB', 'serverC'))
        a, _, c = self.members
        self.handler('t', 'post', 'post', {'url': self.url('post')})
        self.rule()
        self.write('a', 99)
        wait_for('the alert is sent', lambda: self.levels('post') == ['CRITICAL'])
        a.client('kapacitor', 'silence', 'add', '-topic', 't', '4s')
        self.on_all('it is silenced', lambda alert: alert['state'] == 'silenced')
        self.write('a', 0)
        a.client('kapacitor-ctl', 'member', 'remove', c.member_id)
        wait_for('it has disabled its task', lambda: c.get('/tasks/t')['status'] == 'disabled')
        wait_for('the recovery is sent', lambda: self.levels('post') == ['CRITICAL', 'OK'])
        a.write(f'm,host=a v=99 {time.time_ns()}')
        wait_for('the next alert is sent', lambda: len(self.levels('post')) == 3)
        a.client('kapacitor-ctl', 'member', 'add', c.rpc_address)
        wait_one_view(self.members)
        a.write(f'm,host=a v=0 {time.time_ns()}')
        wait_for('its recovery is sent', lambda: self.levels('post')[-1] == 'OK')
        self.assertEqual(self.levels('post'), ['CRITICAL', 'OK'] * 2)

    def restart_in_turn(self, members=None):
        for member in members or self.members:
            member.stop()
            member.start()
            wait_for('it runs the task', lambda m=member: 't' in m.running() and m.request('GET', '/ready')[0] == 200, 30)


class Ends(Table):
    def test_a_deleted_group_ends_its_alert(self):
        self.begin(('serverA',))
        self.handler('t', 'pager', 'post', {'url': self.url('pager')}, deliver='incident')
        self.rule('|barrier().idle(1s).delete(TRUE)')
        self.write('a', 99)
        wait_for('the end', lambda: self.levels('pager') == ['CRITICAL', 'OK'])
        self.assertEqual(self.sinks['pager'].all()[1].event['message'], 'a: its group was deleted')

    def test_a_deleted_group_ends_its_alert_after_a_change_below_the_barrier(self):
        """The alert node loses its state, and gets no point of the group afterwards."""
        self.begin(('serverA',))
        self.handler('t', 'pager', 'post', {'url': self.url('pager')}, deliver='incident')
        self.rule('|barrier().idle(3s).delete(TRUE)')
        member, rounds = self.members[0], itertools.count(1)

        def changes_while_open():
            """On a slow machine the barrier may end the alert before the change, which is another case."""
            n = next(rounds)
            self.write('a', 99)
            wait_for('the problem', lambda: len(self.levels('pager')) >= 2 * n - 1)
            changed = RULE % ('|barrier().idle(3s).delete(TRUE)' + "|default().field('w', 1)" * n)
            self.assertEqual(member.request('PATCH', '/kapacitor/v1/tasks/t', {'script': changed, 'reload': True})[0], 200)
            is_open = member.get('/alerts/events/t/a')['state'] != 'ended'
            wait_for('the end', lambda: self.levels('pager') == ['CRITICAL', 'OK'] * n)
            return is_open
        wait_for('a change before the barrier', changes_while_open, 60)

    def test_the_end_follows_a_dead_letter_that_was_replayed(self):
        """Host a recovers after the replay, and host b before it."""
        self.begin(('serverA',))
        self.handler('t', 'post', 'post', {'url': self.url('post')})
        self.handler('t', 'pager', 'post', {'url': self.url('pager')}, deliver='incident')
        self.rule()
        for sink in self.sinks.values():
            sink.status = 400
        self.write('a', 99)
        self.write('b', 99)
        member = self.members[0]
        wait_for('all are refused', lambda: len(member.get('/alerts/dead-letters')['dead-letters']) == 4)
        self.assertEqual(member.client('kapacitor', 'dead-letters', 'list')[1].count('CRITICAL'), 4)
        self.write('b', 0)
        wait_for('b has ended', lambda: member.get('/alerts/events/t/b')['state'] == 'ended')
        wait_delivered(self.members)  # or its end could be accepted before the replay
        for sink in self.sinks.values():
            sink.status = 200
        member.client('kapacitor', 'dead-letters', 'replay', 'all')
        wait_for('it is sent', lambda: [t['result'] for t in member.get('/alerts/events/t/a')['told']] == ['sent'] * 2)
        self.write('a', 0)
        for sink in self.sinks.values():
            wait_for('the ends', lambda s=sink: [[d.event['level'] for d in s.all() if d.event['id'] == host] for host in 'ab'] == [['CRITICAL', 'OK']] * 2)

    def test_a_dead_letter_goes_when_its_receiver_has_the_state(self):
        """The group is tried again each second. The log keeps its letter, as it needs every event."""
        self.begin(('serverA', 'serverB'))
        self.handler('t', 'log', 'post', {'url': self.url('log')})
        self.handler('t', 'group', 'post', {'url': self.url('group')}, group={'by': [], 'wait': '1s', 'interval': '1s'})
        self.rule()
        member = self.members[0]

        def list_letters():
            return sorted(letter['handler'] for letter in member.get('/alerts/dead-letters')['dead-letters'])
        for sink in self.sinks.values():
            sink.status = 404
        self.write('a', 99)
        wait_for('five refusals', lambda: sum(m.stats('kapacitor_alerts')['gave_up'] for m in self.members) >= 5)
        self.assertIn(list_letters(), (['group', 'log'], ['group', 'group', 'log']))  # Each member keeps one at most.
        for sink in self.sinks.values():
            sink.status = 200
        self.write('a', 0)
        self.write('a', 99)
        wait_for('both have the alert', lambda: self.sinks['group'].all() and self.levels('log')[-1:] == ['CRITICAL'])
        wait_for("only the log's letter is left", lambda: list_letters() == ['log'])

    def test_under_a_rate_limit_the_worst_alert_goes_first_and_recoveries_last(self):
        self.begin(('serverA',))
        self.handler('t', 'pager', 'post', {'url': self.url('pager')}, deliver='incident', concurrency=1)
        member, pager = self.members[0], self.sinks['pager']
        member.post('/tasks', {'id': 't', 'type': 'stream', 'status': 'enabled', 'script': RULE % '' + '.warn(lambda: "v" > 5)'})
        for n in range(10):
            self.write(f'ended{n}', 7)
        wait_for('the first warnings', lambda: len(pager.all()) == 10)
        pager.status = 429
        for host, value in [(f'ended{n}', 0) for n in range(10)] + [(f'web{n}', 7) for n in range(20)] + [('db', 99)]:
            self.write(host, value)
        wait_for('all wait', lambda: member.stats('kapacitor_alerts')['pending'] == 31 and member.stats('kapacitor_alerts')['retries'] >= 10)
        pager.status = 200
        wait_for('all are sent', lambda: len(pager.all()) == 41)
        # The first request may be the retry of any alert, whose success ends the pauses of the others.
        rest = self.levels('pager')[11:]
        self.assertEqual(rest, sorted(rest, key=['CRITICAL', 'WARNING', 'OK'].index))

    def test_a_disabled_rule_pages_nobody_at_a_restart(self):
        """Ben's step falls due while the rule is disabled, and he is paged once it runs again."""
        self.begin(('serverA',))
        member = self.members[0]
        for person in 'ann', 'ben':
            member.post('/oncall/people', {'id': person, 'contacts': [{'kind': 'post', 'options': {'url': self.url(person)}}]})
        member.post('/oncall/schedules', {'id': 'db', 'rotations': [{'people': ['ann']}], 'steps': [
            {'notify': 'on-call'}, {'notify': ['ben'], 'after': '8s'}]})
        self.handler('t', 'page', 'oncall', {'schedule': 'db'})
        self.rule()
        self.write('a', 99)
        wait_for('ann is paged', lambda: self.levels('ann'))
        member.client('kapacitor', 'disable', 't')
        time.sleep(9)
        member.stop()
        member.start()
        time.sleep(3)
        self.assertEqual(self.levels('ben'), [])
        member.client('kapacitor', 'enable', 't')
        wait_for('ben is paged', lambda: self.levels('ben') == ['CRITICAL'])

    def test_the_end_of_a_shared_id_outlasts_an_outage(self):
        """The pager misses the whole problem of disk 2, but it was sent that of disk 1."""
        self.begin(('serverA',))
        self.handler('t', 'pager', 'post', {'url': self.url('pager')}, deliver='incident')
        member, pager = self.members[0], self.sinks['pager']
        member.post('/tasks', {'id': 't', 'type': 'stream', 'status': 'enabled', 'script': (RULE % '').replace("groupBy('host')", 'groupBy(*)')})
        self.write('a,disk=1', 99)
        wait_for('the problem', lambda: self.levels('pager') == ['CRITICAL'])
        pager.status = 503
        self.write('a,disk=2', 99)
        wait_for('a failed attempt', lambda: member.stats('kapacitor_alerts')['retries'])
        self.write('a,disk=2', 0)
        self.write('a,disk=1', 0)
        wait_for('the alert has ended', lambda: member.get('/alerts/events/t/a')['state'] == 'ended')
        pager.status = 200
        wait_for('the end', lambda: self.levels('pager')[-1] == 'OK')

    def test_an_id_is_never_empty(self):
        self.begin(('serverA',))
        self.handler('t', 'pager', 'post', {'url': self.url('pager')}, deliver='incident')
        self.rule()
        self.members[0].write('m v=99\nm v=0\n')
        wait_for('the end', lambda: self.levels('pager') == ['CRITICAL', 'OK'])
        self.assertEqual([d.event['id'] for d in self.sinks['pager'].all()], ['m:host='] * 2)

    def test_a_sender_that_is_behind_does_not_open_a_posted_alert_again(self):
        self.begin(('serverA',))
        self.handler('alertmanager', 'post', 'post', {'url': self.url('post')})
        now = time.time()
        for starts, ends in (-60, 240), (-60, -1), (-55, 240), (-55, -1), (0, 240):
            times = [time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime(now + s)) for s in (starts, ends)]
            alert = {'labels': {'alertname': 'Full'}, 'startsAt': times[0], 'endsAt': times[1]}
            self.assertEqual(self.members[0].request('POST', '/api/v2/alerts', [alert])[0], 200)
        self.assertEqual(self.members[0].get('/alerts/topics/alertmanager')['collected'], 3)
        wait_for('two episodes', lambda: self.levels('post') == ['CRITICAL', 'OK', 'CRITICAL'])

    def test_aggregate_has_the_level_of_the_open_alerts_after_a_restart(self):
        self.begin(('serverA',))
        self.handler('t', 'sum', 'aggregate', {'id': 'sum', 'topic': 'sum', 'interval': 200_000_000})
        self.handler('sum', 'post', 'post', {'url': self.url('sum')})
        self.rule()
        self.members[0].write('m,host=a v=99\nm,host=b v=99\n')
        wait_for('both are counted', lambda: sum(len(d.event['data']['series']) for d in self.sinks['sum'].all()) == 2)
        self.members[0].stop()
        self.members[0].start()
        before = len(self.levels('sum'))
        self.write('a', 0)
        wait_for('one is left', lambda: self.levels('sum')[before:] == ['CRITICAL'])
        self.write('b', 0)
        wait_for('none is left', lambda: self.levels('sum')[before:] == ['CRITICAL', 'OK'])


class NobodyReached(Table):
    def test_it_is_an_alert_and_a_problem(self):
        self.begin(('serverA',))
        self.on_call('ann')
        self.sinks['ann'].status = 403
        self.handler('kapacitor', 'self', 'post', {'url': self.url('self')})
        self.handler('other', 'page', 'oncall', {'schedule': 'dbb'})
        self.rule()
        self.write('a', 99)
        text = 'nobody in the schedule db was reached for the open alert a in topic t'
        wait_for('the alert', lambda: [d.event['message'] for d in self.sinks['self'].all()] == [text], 30)
        self.assertIn(text, self.members[0].get('/cluster/status')['problems'])
        self.assertIn('there is no schedule "dbb"', self.members[0].client('kapacitor', 'oncall', 'check', check=False)[1])


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + sys.argv[3:], verbosity=2)
