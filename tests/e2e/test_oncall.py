#!/usr/bin/env python3
"""People are notified one after the other until somebody has acknowledged the alert, each once, also when members are killed.

usage: test_oncall.py DEBUG_BUILD [RELEASE_BUILD]      ESCALATIONS: how many alerts begin while members are killed (50)
"""
import datetime
import os
import pathlib
import re
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import SOAK, Cluster, Sink, free_ports, soak_only, wait_delivered, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
RELEASE = pathlib.Path(sys.argv[2]).resolve() if len(sys.argv) > 2 and pathlib.Path(sys.argv[2]).is_dir() else BUILD
ESCALATIONS = int(os.environ.get('ESCALATIONS', '50'))
TASK = """dbrp "machine"."autogen"
stream|from().measurement('m').groupBy('host')|alert().id('{{ index .Tags "host" }}').stateChangesOnly()
    .crit(lambda: "v" > 10)"""


class OnCall(unittest.TestCase):
    def begin(self, names, build, steps, people=('ann', 'ben', 'eva'), more='', match=''):
        self.cluster = Cluster(build, names, '[alert]\n  single-messages = 0\n')
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.cluster.start()
        if len(names) > 1:
            self.cluster.join()
        self.a = self.cluster.members[0]
        self.pagers = {}
        for person in people:
            self.pagers[person] = Sink()
            self.addCleanup(self.pagers[person].close)
            self.person(person, self.pagers[person].url)
        self.schedule(steps)
        self.a.post('/alerts/topics/t/handlers', {'id': 'page', 'kind': 'oncall', 'options': {'schedule': 'db'}, 'match': match})
        self.a.post('/tasks', {'id': 't', 'type': 'stream', 'status': 'enabled', 'script': TASK + more + ".topic('t')"})
        for member in self.cluster.members:
            wait_for('the task runs', lambda m=member: 't' in m.running())

    def person(self, name, url, **more):
        self.a.post('/oncall/people', {'id': name, 'contacts': [{'kind': 'post', 'options': {'url': url}, **more}]})

    def schedule(self, steps):
        began = datetime.datetime.now(datetime.UTC) - datetime.timedelta(days=3)  # so ann's shift does not end during a test
        self.a.post('/oncall/schedules', {'id': 'db', 'steps': steps, 'rotations': [
            {'people': ['ann', 'ben'], 'change': f'{began:%a} 09:00'.lower(), 'from': began.date().isoformat()}]})

    def write(self, host, value):
        line = f'm,host={host} v={value} {time.time_ns()}\n'
        for member in self.cluster.members:
            if member.process.poll() is None:
                member.write(line)

    def levels(self, person, host='a'):
        return [d.event['level'] for d in self.pagers[person].all() if d.event['id'] == host]

    def test_steps_acknowledgements_and_the_end(self):
        self.begin(('serverA', 'serverB'), BUILD, [{'notify': 'on-call'}, {'notify': 'next', 'after': '4s'}, {'notify': ['eva'], 'after': '60s'}])
        self.assertIn('ann', self.a.client('kapacitor', 'oncall', 'list')[1])
        written = time.time()
        self.write('a', 99)
        wait_for('the person on call', lambda: self.levels('ann') == ['CRITICAL'])
        wait_for('the next one', lambda: self.levels('ben') == ['CRITICAL'])
        self.assertGreater(self.pagers['ben'].all()[0].at - written, 3)
        wait_delivered(self.cluster.members)
        _, why = self.cluster.members[1].client('kapacitor', 'alerts', 'why', 't/a')
        self.assertRegex(why, r'ann/post +oncall +sent')
        self.assertRegex(why, "eva/post +oncall +not sent +it is not this contact's turn")
        self.write('a', 1)
        wait_for('both are sent the end', lambda: self.levels('ann') == self.levels('ben') == ['CRITICAL', 'OK'])

        # Somebody acknowledges: no further step. He lets go: the first step again.
        self.write('b', 99)
        wait_for('the person on call', lambda: self.levels('ann', 'b') == ['CRITICAL'])
        wait_for('this member lists it', lambda: 'b' in self.listed())
        self.a.post('/alerts/take', {'alerts': [{'topic': 't', 'id': 'b'}], 'by': 'ann'})
        self.write('marker', 99)
        wait_for('the second step of a later alert', lambda: self.levels('ben', 'marker'))
        self.write('marker', 1)
        self.assertEqual(self.levels('ben', 'b'), [])
        self.a.post('/alerts/release', {'alerts': [{'topic': 't', 'id': 'b'}]})
        wait_for('the first step again', lambda: self.levels('ann', 'b') == ['CRITICAL'] * 2)
        wait_for('the next one', lambda: self.levels('ben', 'b') == ['CRITICAL'])

        # A restart of all members repeats nothing, and goes on with the next steps.
        self.schedule([{'notify': 'on-call'}, {'notify': 'next', 'after': '4s'}, {'notify': ['eva'], 'after': '20s'}])
        for member in self.cluster.members:
            member.stop()
        self.cluster.start()
        wait_for('the last step', lambda: self.levels('eva', 'b') == ['CRITICAL'], 40)
        self.assertEqual((self.levels('ann', 'b'), self.levels('ben', 'b')), (['CRITICAL'] * 2, ['CRITICAL']))
        self.write('b', 1)
        wait_for('all know the end', lambda: all(self.levels(p, 'b')[-1] == 'OK' for p in self.pagers))

    def test_who_cannot_be_reached_is_skipped(self):
        self.begin(('serverA',), BUILD, [{'notify': 'on-call'}, {'notify': 'next', 'after': '10m'}])
        self.pagers['ann'].status = 400
        self.write('a', 99)
        wait_for('the next step at once', lambda: self.levels('ben') == ['CRITICAL'])

        # Somebody else takes over; a calendar replaces the rotation.
        end = (datetime.datetime.now(datetime.UTC) + datetime.timedelta(hours=1)).isoformat(timespec='seconds')
        code, text = self.a.client('kapacitor', 'oncall', 'override', '-to', end.replace('+00:00', 'Z'), 'db', 'eva')
        self.assertEqual(code, 0, text)
        wait_for('who begins is sent the open alert', lambda: self.levels('eva') == ['CRITICAL'])
        self.assertEqual(self.a.get('/oncall')['schedules'][0]['on-call'], ['eva'])
        self.assertEqual(self.a.client('kapacitor', 'oncall', 'test', 'eva')[0], 0)
        self.assertEqual(self.a.client('kapacitor', 'oncall', 'remove', 'override', text.split()[-1])[0], 0)
        own = self.a.request('GET', '/kapacitor/v1/oncall/schedules/db.ics')[1].replace('SUMMARY:ann', 'SUMMARY:[L1] Ben')
        calendar = self.cluster.folder / 'db.ics'
        calendar.write_text(own)
        self.a.post('/oncall/schedules', {'id': 'db', 'calendar': str(calendar)})
        wait_for('the calendar', lambda: self.a.get('/oncall')['schedules'][0]['on-call'] == ['ben'])
        code, text = self.a.client('kapacitor', 'oncall', 'check')
        self.assertEqual(code, 0, text)
        calendar.write_text(own.replace('Ben', 'Benn'))
        self.a.post('/oncall/schedules', {'id': 'db', 'calendar': str(calendar), 'rotations': [{'people': ['ann'], 'hours': 'mon-fri 09:00-17:00'}]})
        wait_for('the mistake is named', lambda: 'db: there is no person "Benn"' in self.a.client('kapacitor', 'oncall', 'check', check=False)[1])

    def test_acknowledged_alerts_end_while_others_begin(self):
        """The removal of an ended acknowledgement is stored through the control loop, which also takes the steps."""
        self.begin(('serverA',), BUILD, [{'notify': 'on-call'}])
        hosts = [f'h{i}' for i in range(40)]
        self.a.write(''.join(f'm,host={host} v=99\n' for host in hosts))
        wait_for('the person on call', lambda: len(self.pagers['ann'].all()) == len(hosts))
        for host in hosts:
            self.a.post('/alerts/take', {'alerts': [{'topic': 't', 'id': host}], 'by': 'ann'})
        for host in hosts:
            self.a.write(f'm,host={host} v=0\nm,host=new-{host} v=99\n')
            time.sleep(0.1)  # the pace of the recoveries
        wait_for('the acknowledgements are removed', lambda: not self.a.get('/alerts/silences')['silences'])
        wait_for('all are sent', lambda: all(self.levels('ann', h) == ['CRITICAL', 'OK'] and self.levels('ann', 'new-' + h) for h in hosts))
        self.assertEqual(self.a.stop(), 0)

    def listed(self, member=None, query=''):
        return {e['id']: e for e in (member or self.a).get('/alerts/events?topic=t&limit=1000' + query)['events']}

    def test_the_order_of_events_counts_and_not_their_times(self):
        self.begin(('serverA',), BUILD, [{'notify': 'on-call'}])
        sent = []
        for value, level, minutes in (99, 'CRITICAL', 60), (0, 'OK', 0), (99, 'CRITICAL', -10), (0, 'OK', 120), (99, 'CRITICAL', -5):
            self.a.write(f'm,host=a v={value} {time.time_ns() + minutes * 60 * 10**9}\n')
            sent.append(level)
            wait_for(f'the person on call is sent {sent}', lambda: self.levels('ann') == sent)
            self.assertEqual(list(self.listed()), ['a'] * (level != 'OK'))
            wait_for('the history has it', lambda: len(self.a.get('/alerts/history?event=a')['changes']) >= len(sent))
            self.assertEqual(len(self.a.get('/alerts/report?last=1h')['open']), int(level != 'OK'))
        self.assertCountEqual([c['level'] for c in self.a.get('/alerts/history?event=a')['changes']], sent)

    def test_an_acknowledged_alert_gets_worse(self):
        self.begin(('serverA', 'serverB'), BUILD, [{'notify': 'on-call'}, {'notify': 'next', 'after': '2s'}],
                   more='.warn(lambda: "v" > 5)', match='level() == CRITICAL')
        self.write('a', 7)
        wait_for('it is listed', self.listed)
        self.a.post('/alerts/take', {'alerts': [{'topic': 't', 'id': 'a'}], 'by': 'eva'})
        for member in self.cluster.members:
            wait_for('it is acknowledged', lambda m=member: self.listed(m, '&state=taken'))
        self.write('a', 99)
        wait_for('both steps', lambda: self.levels('ann') == self.levels('ben') == ['CRITICAL'])
        self.write('a', 7)
        for member in self.cluster.members:
            wait_for('it is better', lambda m=member: self.listed(m)['a']['level'] == 'WARNING')
            wait_for('it is free', lambda m=member: list(self.listed(m, '&state=free')) == ['a'])
        self.a.post('/alerts/take', {'alerts': [{'topic': 't', 'id': 'a'}], 'by': 'ann', 'if-free': True})
        self.assertEqual(self.listed()['a']['by']['name'], 'ann')

    def test_each_occurrence_has_its_own_steps(self):
        """Nobody is sent the end of the earlier ones: the script has noRecoveries()."""
        self.begin(('serverA',), BUILD, [{'notify': 'on-call'}, {'notify': 'next', 'after': '3s'}], more='.noRecoveries()')
        for n in 1, 2, 3:
            self.write('a', 99)
            wait_for('the first step', lambda n=n: len(self.levels('ann')) == n)
            if n == 3:
                self.assertEqual(self.a.stop(), 0)
                self.a.start()
            wait_for('the second step', lambda n=n: len(self.levels('ben')) == n)
            self.write('a', 0)
            wait_for('it has ended', lambda: not self.listed())
        self.assertEqual(self.levels('ann'), ['CRITICAL'] * 3)

    def test_an_alert_comes_back_whose_end_another_member_has_sent(self):
        self.begin(('serverA', 'serverB'), BUILD, [{'notify': 'on-call'}])
        a, b = self.cluster.members
        self.write('a', 99)
        wait_for('the person on call', lambda: self.levels('ann') == ['CRITICAL'])
        self.assertEqual(a.stop(), 0)
        self.write('a', 0)
        wait_for('the other member sends the end', lambda: self.levels('ann') == ['CRITICAL', 'OK'])
        a.start()
        wait_for('it has learned of the end', lambda: 't' in a.running() and self.listed(a, '&state=ended'))
        self.assertEqual(b.stop(), 0)
        self.write('a', 99)
        wait_for('the person on call again', lambda: self.levels('ann') == ['CRITICAL', 'OK', 'CRITICAL'])

    def test_who_was_notified_is_sent_each_change_once_and_the_end(self):
        self.begin(('serverA',), BUILD, [{'notify': 'on-call'}, {'notify': 'everybody', 'after': '1s'}], more='.warn(lambda: "v" > 5)')
        end = (datetime.datetime.now(datetime.UTC) + datetime.timedelta(hours=1)).strftime('%FT%TZ')
        override = self.a.client('kapacitor', 'oncall', 'override', '-to', end, 'db', 'eva')[1].split()[-1]
        self.write('a', 99)
        wait_for('all are notified', lambda: all(self.levels(person) == ['CRITICAL'] for person in self.pagers))
        self.a.client('kapacitor', 'oncall', 'remove', 'override', override)  # eva is no longer in the schedule
        wait_for('ann begins her shift with the open alert', lambda: self.levels('ann') == ['CRITICAL'] * 2)
        self.write('a', 7)
        wait_for('both steps name ann', lambda: all('WARNING' in self.levels(person) for person in self.pagers))
        self.a.post('/alerts/silences', {'tags': {'host': 'a'}, 'duration': '1h', 'id': 'quiet'})
        self.write('a', 0)
        wait_for('it has ended', lambda: not self.listed())
        self.assertEqual(self.a.stop(), 0)
        self.a.start()
        self.assertEqual(self.a.request('DELETE', '/kapacitor/v1/alerts/silences/quiet')[0], 204)
        wait_for('all are sent the end', lambda: all(self.levels(person)[-1] == 'OK' for person in self.pagers))
        self.assertEqual((self.levels('ann'), self.levels('eva')), (['CRITICAL', 'CRITICAL', 'WARNING', 'OK'], ['CRITICAL', 'WARNING', 'OK']))

    def test_services_that_are_down_and_repetitions(self):
        """One test, as both take their time: 20 s until a contact has failed, and a minute until a repetition."""
        self.begin(('serverA',), BUILD, [{'notify': 'on-call'}, {'notify': 'next', 'after': '10m'}])
        chat = Sink()
        self.addCleanup(chat.close)
        self.a.post('/alerts/topics/t/handlers', {'id': 'chat', 'kind': 'post', 'options': {'url': chat.url}, 'repeat': '1m'})
        self.pagers['ann'].status = 503
        self.a.post('/oncall/people', {'id': 'ann', 'contacts': [
            {'kind': 'post', 'options': {'url': self.pagers['ann'].url}},
            {'kind': 'tcp', 'options': {'address': f'127.0.0.1:{free_ports(1)[0]}'}, 'after': '10m'}]})
        hosts = [f'h{i}' for i in range(30)]
        written = time.time()
        self.a.write(''.join(f'm,host={host} v=99\n' for host in hosts))
        wait_for('the next step, after both contacts', lambda: all(self.levels('ben', host) for host in hosts), 70)
        self.assertGreater(self.pagers['ben'].all()[0].at - written, 39)
        wait_for('each alert is repeated', lambda: len(chat.all()) == 2 * len(hosts), 40)
        self.assertEqual(sorted(d.event['id'] for d in chat.all()), sorted(hosts * 2))
        self.assertGreater(chat.all()[len(hosts)].at - written, 55)

    def test_the_kind_of_a_handler_changes_while_events_wait(self):
        self.begin(('serverA',), BUILD, [{'notify': 'on-call'}])
        down, log = Sink(), self.cluster.folder / 'alerts.log'
        self.addCleanup(down.close)
        down.status = 503
        kinds = {'aggregate': {'id': 'all', 'topic': 'u', 'interval': 10**9}, 'log': {'path': str(log)}, 'oncall': {'schedule': 'db'},
                 'publish': {'topics': ['u']}}
        for n, host in enumerate(('running', 'restarted'), 1):
            for kind in kinds:
                self.a.post('/alerts/topics/t/handlers', {'id': f'{host}-{kind}', 'kind': 'post', 'options': {'url': down.url}})
            self.write(host, 99)
            # After some failures the next attempt is seconds away, so the events are still stored at the stop.
            wait_for('attempts fail', lambda n=n: sum(d['attempts'] >= 3 * n - 2 for d in self.a.get('/alerts/deliveries')['deliveries']) == len(kinds))
            for kind, options in kinds.items():
                spec = {'id': f'{host}-{kind}', 'kind': kind, 'options': options}
                self.assertEqual(self.a.request('PUT', '/kapacitor/v1/alerts/topics/t/handlers/' + spec['id'], spec)[0], 200)
            if host == 'restarted':
                self.assertEqual(self.a.stop(), 0)
                self.a.start()
            wait_for('the new handler is sent it', lambda host=host: log.exists() and log.read_text().count(f'"id":"{host}"') == 1)
            letters = wait_for('dead letters', lambda n=n: len(all_ := self.a.get('/alerts/dead-letters')['dead-letters']) == 3 * n and all_)
            for letter in letters:
                self.assertIn(f'changed to the kind {letter["handler"].split("-")[1]}', letter['error'])
            for kind in kinds:
                self.a.request('DELETE', f'/kapacitor/v1/alerts/topics/t/handlers/{host}-{kind}')
        self.assertEqual(self.a.stop(), 0)

    def test_a_step_names_another_schedule(self):
        self.begin(('serverA',), BUILD, [{'notify': 'on-call'}, {'notify': {'schedule': 'second'}}])
        self.assertEqual(self.a.get('/oncall')['schedules'][0]['problems'], ['step 2: there is no schedule "second"'])
        self.a.post('/oncall/schedules', {'id': 'second', 'rotations': [{'people': 'ben'}]})
        self.a.post('/oncall/overrides', {'schedule': 'second', 'person': 'eva', 'to': '2099-01-01'})
        self.write('a', 99)
        wait_for('both schedules', lambda: self.levels('ann') == self.levels('eva') == ['CRITICAL'])
        self.write('a', 1)
        wait_for('the end', lambda: self.levels('ann') == self.levels('eva') == ['CRITICAL', 'OK'])
        self.assertEqual(self.levels('ben'), [])

    def test_files_and_handlers_in_scripts(self):
        self.begin(('serverA',), BUILD, [{'notify': 'on-call'}])
        folder = self.cluster.folder / 'definitions'
        for name, text in (('people/gil.yaml', f'contacts:\n  - {{kind: post, options: {{url: "{self.pagers["eva"].url}"}}}}\n'),
                           ('schedules/web.yaml', 'zone: Europe/Berlin\nrotations:\n  - {people: gil}\n'),
                           ('tasks/w.tick', TASK + "\n    .onCall('web')\n")):
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / name).write_text(text)
        self.assertIn('3 added', self.a.client('kapacitor', 'apply', str(folder))[1])
        self.assertIn('0 added, 0 changed', self.a.client('kapacitor', 'apply', str(folder))[1])
        wait_for('the task runs', lambda: self.a.get('/tasks/w')['executing'])
        self.write('a', 99)
        wait_for('he is notified', lambda: self.levels('eva') == ['CRITICAL'])

    def test_the_example_of_the_manual(self):
        page = (pathlib.Path(__file__).resolve().parents[2] / 'docs/guides/oncall.md').read_text()
        files = re.findall(r'`([a-z]+/[a-z]+[.]yaml)`:\n\n```yaml\n(.*?)```', page, re.DOTALL)
        self.assertEqual(len(files), 4)
        self.cluster = Cluster(BUILD, ('serverA',), '[ntfy]\n  enabled = true\n[smtp]\n  enabled = true\n  from = "a@example.org"\n')
        self.addCleanup(self.cluster.__exit__, None, None, None)
        a = self.cluster.start().members[0]
        folder = self.cluster.folder / 'manual'
        for name, text in files:
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / name).write_text(text)
        self.assertIn('4 added', a.client('kapacitor', 'apply', str(folder))[1])
        (folder / 'schedules/day.yaml').write_text("rotations:\n  - {people: ann, hours: '09:00-17:00'}\n")
        self.assertRegex(a.client('kapacitor', 'apply', str(folder))[1], r'problem: nobody is on call from \d{4}-\d\d-\d\d')
        a.client('kapacitor', 'oncall', 'override', '-to', '2099-01-01', 'db', 'ben')
        self.assertEqual(a.get('/oncall')['schedules'][0]['on-call'], ['ben'])

    @soak_only
    def test_steps_follow_what_another_member_saw_alone(self):
        """An alert began there and another one ended, while the members that lead later were down."""
        self.begin(('serverA', 'serverB', 'serverC'), BUILD, [{'notify': 'on-call'}, {'notify': ['eva'], 'after': '25s'}])
        a, b, alone = self.cluster.members
        self.write('ends', 99)
        wait_for('the person on call', lambda: self.levels('ann', 'ends'))
        for member in a, b:
            member.kill()
        self.write('begins', 99)
        self.write('ends', 0)
        wait_for('it notifies alone', lambda: self.levels('ann', 'begins') and self.levels('ann', 'ends')[-1] == 'OK', 30)
        self.assertEqual(alone.stop(), 0)
        for member in a, b:
            member.start()
        self.write('later', 99)
        wait_for('the others lead', lambda: self.levels('ann', 'later'), 30)
        alone.start()
        wait_for('the next step', lambda: self.levels('eva', 'begins') and self.levels('eva', 'later'), 45)
        self.assertEqual(self.levels('eva', 'begins'), ['CRITICAL'])
        self.assertIn(self.levels('eva', 'ends'), ([], ['CRITICAL', 'OK']))  # the second: it came back after that step

    def test_each_step_once_while_members_are_killed(self):
        self.begin(('serverA', 'serverB', 'serverC'), RELEASE, [{'notify': 'on-call'}, {'notify': ['eva'], 'after': '6s'}])
        n, taken, kills = 0, [], []
        while n < ESCALATIONS:
            member = self.cluster.members[len(kills) % 3]
            kills.append((member.hostname, time.time()))
            member.kill()
            for _ in range(25):
                self.write(f'h{n}', 99)
                n += 1
                time.sleep(0.12)
            taken.append(f'h{n - 1}')
            wait_for('the person on call', lambda: self.levels('ann', taken[-1]), 30)
            other = self.cluster.members[len(kills) % 3]
            wait_for('the acknowledgement', lambda m=other: m.post('/alerts/take', {'alerts': [{'topic': 't', 'id': taken[-1]}], 'by': 'ann'}))
            member.start()
            wait_for('it is ready', lambda m=member: m.request('GET', '/ready')[0] == 200 and 't' in m.running(), 30)
            wait_for('second steps are being sent', lambda first=f'h{n - 25}': self.levels('eva', first), 30)
        hosts = [f'h{i}' for i in range(n)]
        wait_for('nobody is left out', lambda: all(self.levels('ann', h) for h in hosts) and
                 all(self.levels('eva', h) for h in hosts if h not in taken), 40)
        self.write('marker', 99)
        wait_for('the second step of a later alert', lambda: self.levels('eva', 'marker'), 30)
        self.assertEqual([h for h in taken if self.levels('eva', h)], [])
        # Only a delivery that was in progress when its sender was killed may be repeated, and only once.
        for person in 'ann', 'eva':
            for host in hosts:
                first, *again = [d for d in self.pagers[person].all() if d.event['id'] == host] or [None]
                in_progress = again and any(first.member == name and abs(first.at - at) < (1 if SOAK else 3) for name, at in kills)
                self.assertLessEqual(len(again), bool(in_progress), (person, host, [(d.member, d.at) for d in (first, *again) if d], kills))


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
