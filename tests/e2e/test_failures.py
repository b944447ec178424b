#!/usr/bin/env python3
"""Members are killed, stopped and paused while alerts fire: nothing is lost, nothing arrives twice that need not.

usage: test_failures.py DEBUG_BUILD [RELEASE_BUILD]
environment: KILLS (5) SIGKILLs in the long test, EVENTS (30 for each) in it; scripts/run-tests soak: 100 and 10,000
"""
import collections
import datetime
import itertools
import os
import pathlib
import re
import signal
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import (SOAK, Cluster, Failed, Sink, duplicates, kill_together, make_random, soak_only, wait_delivered, wait_for,  # noqa: E402
                     wait_one_view, wait_probes, wait_settled, wait_stored)

BUILD = pathlib.Path(sys.argv[1]).resolve()
KILLS = int(os.environ.get('KILLS', '5'))
EVENTS = int(os.environ.get('EVENTS', str(30 * KILLS)))
IN_FLIGHT = 0.5 if SOAK else 3  # s between the arrival of an attempt and the kill that lost its answer or its report, at most
FOLLOWS = "another member delivers the cluster's alerts"
SCRIPT = '''dbrp "d"."r"
stream
    |from()
        .measurement('m')
        .groupBy('id')
    |alert()
        .id('{{ index .Tags "id" }}')
        .crit(lambda: "v" > 10)
        .topic('t')
'''


class Failures(unittest.TestCase):
    def setUp(self):
        self.sink = Sink()
        self.addCleanup(self.sink.close)
        self.cluster = Cluster(BUILD)
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.cluster.start().join()
        a = self.cluster.members[0]
        a.post('/tasks', {'id': 'task', 'script': SCRIPT, 'status': 'enabled'})
        a.post('/alerts/topics/t/handlers', {'id': 'h', 'kind': 'post', 'options': {'url': self.sink.url}})
        for member in self.cluster.members:
            self.wait_defined(member)
        self.sent = 0

    def wait_defined(self, member):
        wait_for(f'{member.hostname} runs the task', lambda: 'task' in member.running())
        wait_for(f'{member.hostname} has the handler', lambda: member.get('/alerts/topics/t/handlers')['handlers'])

    def send(self):
        """One event, to every member that takes it."""
        self.sent += 1
        taken = 0
        for member in self.cluster.members:
            try:
                member.write(f'm,id=e{self.sent:05} v=20 {self.sent}', 'd', 'r', 's')
                taken += 1
            except (OSError, Failed):
                pass
        self.assertGreater(taken, 0, 'no member took the point')

    def ids(self):
        return [d.event['id'] for d in self.sink.all()]

    def wait_all(self, seconds=30):
        wanted = {f'e{i:05}' for i in range(1, self.sent + 1)}
        try:
            wait_for('all events arrive', lambda: wanted <= set(self.ids()), seconds)
        except Failed:
            self.fail(f'lost: {sorted(wanted - set(self.ids()))[:20]}')

    def settle(self):
        """Sends a marker. Afterwards no earlier event can arrive."""
        wait_one_view(self.cluster.members)
        for member in self.cluster.members:
            self.wait_defined(member)
        self.send()
        wait_for('the marker', lambda: f'e{self.sent:05}' in self.ids(), 30)
        wait_settled(self.cluster.members)

    def settle_summaries(self, summaries, seconds=15):
        """The summary that has the marker follows all earlier ones."""
        self.settle()
        wait_for('the summary of the marker', lambda: f'e{self.sent:05}' in str(summaries.all()[-1].event['data']), seconds)

    def test_without_failures_each_event_arrives_once(self):
        for _ in range(200 if SOAK else 30):
            self.send()
        self.wait_all()
        self.settle()
        self.assertEqual(len(self.ids()), self.sent)

    def find_leader(self):
        """Returns the member that delivers a new event, once all members know of that delivery."""
        self.settle()
        return next(m for m in self.cluster.members if m.hostname == self.sink.all()[-1].member)

    def test_another_member_delivers_after_the_leader_is_killed(self):
        leader = self.find_leader()
        leader.kill()
        self.send()
        self.wait_all()
        leader.start()
        self.cluster.wait_alive()
        self.settle()
        self.assertEqual(self.ids(), ['e00001', 'e00002', 'e00003'])

    def test_another_member_delivers_while_the_leader_is_suspended(self):
        leader = self.find_leader()
        other = next(m for m in self.cluster.members if m is not leader)
        self.addCleanup(leader.kill, signal.SIGCONT)
        leader.kill(signal.SIGSTOP)
        other.repeats_refused_writes = True
        other.write('m,id=meanwhile v=20 1', 'd', 'r', 's')
        wait_for('the event arrives', lambda: 'meanwhile' in self.ids())
        wait_delivered([m for m in self.cluster.members if m is not leader])
        leader.kill(signal.SIGCONT)
        self.cluster.wait_alive()
        self.settle()
        self.assertEqual(self.ids(), ['e00001', 'meanwhile', 'e00002'])

    def test_refused_events_arrive_in_order_when_the_endpoint_is_back(self):
        refused = []
        self.sink.admits = lambda member, event: len(refused) >= 2 or refused.append(event['id'])
        self.cluster.members[0].write('\n'.join(f'm,id=x v={20 * (n % 2)} {n}' for n in range(1, 7)), 'd', 'r', 's')
        wait_for('the events arrive', lambda: len(self.sink.all()) >= 6)
        self.settle()
        self.assertEqual(refused, ['x', 'x'])
        self.assertEqual([d.event['time'] for d in self.sink.all()[:-1]], [f'1970-01-01T00:00:0{n}Z' for n in range(1, 7)])

    def test_an_event_whose_response_is_lost_is_sent_again_with_the_same_key(self):
        self.sink.loses_answer = lambda: len(self.sink.all()) == 1
        self.send()
        wait_for('the second attempt', lambda: len(self.sink.all()) == 2)
        self.settle()
        self.assertEqual(self.ids(), ['e00001', 'e00001', 'e00002'])
        first, second, other = (d.key for d in self.sink.all())
        self.assertEqual(first, second)
        self.assertNotEqual(first, other)

    @soak_only
    def test_the_next_leader_delivers_soon_after_a_kill(self):
        self.send()
        self.wait_all()
        took = []
        for _ in range(3):
            deliverer = next(m for m in self.cluster.members if m.hostname == self.sink.all()[-1].member)
            wait_delivered(self.cluster.members)
            deliverer.kill()
            began = time.time()
            self.send()
            self.wait_all()
            took.append(self.sink.all()[-1].at - began)
            deliverer.start()
            self.cluster.wait_alive()
            self.wait_defined(deliverer)
        print(f'\ntake-over after SIGKILL: {", ".join(f"{t:.2f}" for t in took)} s')
        self.assertLess(max(took), 1.5, 'the others do not wait for 4 s of silence')
        self.assertEqual(duplicates(self.sink.all()), {})

    @soak_only
    def test_a_suspended_leader_does_not_repeat_the_end_of_a_silence(self):
        """When it continues, it learns that the silence has ended before it learns that it was replaced."""
        self.send()
        self.wait_all()
        leader = next(m for m in self.cluster.members if m.hostname == self.sink.all()[-1].member)
        other = next(m for m in self.cluster.members if m is not leader)
        leader.post('/alerts/silences', {'id': 'work', 'topic': 't', 'duration': '1h', 'comment': 'maintenance'})
        other.write('m,id=held v=20 1', 'd', 'r', 's')
        for member in self.cluster.members:
            wait_for('the event is held', lambda m=member: m.stats('kapacitor_alerts')['silenced'] == 1)
        joins = leader.log.read_text().count(FOLLOWS)
        leader.kill(signal.SIGSTOP)
        wait_for('it has failed', lambda: 'failed' in other.statuses().values(), 30)
        other.request('DELETE', '/kapacitor/v1/alerts/silences/work')
        wait_for('the held event', lambda: 'held' in self.ids(), 30)
        leader.kill(signal.SIGCONT)
        wait_for('it has joined', lambda: leader.log.read_text().count(FOLLOWS) > joins, 30)
        wait_delivered(self.cluster.members)
        other.write('m,id=held v=0 2', 'd', 'r', 's')
        wait_for('the recovery', lambda: self.sink.all()[-1].event['level'] == 'OK', 30)
        self.assertEqual([d.event['level'] for d in self.sink.all() if d.event['id'] == 'held'], ['CRITICAL', 'OK'])

    @soak_only
    def test_an_event_that_a_killed_member_had_muted_is_sent_by_one_that_raises_it_later(self):
        """The killed member returns with nothing pending, which does not mean that it has delivered the event."""
        self.send()
        self.wait_all()
        wait_delivered(self.cluster.members)
        late, *others = self.cluster.members
        late.stop()
        others[0].post('/alerts/silences', {'id': 'work', 'topic': 't', 'duration': '1h', 'comment': 'maintenance'})
        wait_for('both have the silence', lambda: others[1].get('/alerts/silences')['silences'])
        others[0].write('m,id=held v=20 100', 'd', 'r', 's')
        for member in others:
            wait_for('the event is muted', lambda m=member: m.stats('kapacitor_alerts')['silenced'] == 1)
        wait_stored(others)
        kill_together(others)
        refused = []
        self.sink.admits = lambda _, event: refused.append(event['id'])
        late.start()
        wait_for('it takes the repeated write', lambda: late.request('POST', '/write?db=d&rp=r&precision=s', 'm,id=held v=20 100')[0] == 204, 60)
        wait_for('the endpoint has refused the event', lambda: 'held' in refused, 60)
        for member in others:
            member.start()
        wait_one_view(self.cluster.members)
        late.request('DELETE', '/kapacitor/v1/alerts/silences/work')
        del self.sink.admits
        wait_for('the event', lambda: 'held' in self.ids(), 60)

    def unmatched(self, kills):
        """Duplicates that no kill explains: all deliveries of an event but the last must have been under way when their
        member was killed. What arrives from a dead member was on its way, however long a busy endpoint took to read it."""
        by_event = collections.defaultdict(list)
        for d in self.sink.all():
            by_event[d.event['id']].append(d)
        return [(event, [(d.member, d.at) for d in ds]) for event, ds in by_event.items()
                if not all(any(d.member == hostname and killed - IN_FLIGHT <= d.at <= back for killed, back, hostname in kills)
                           for d in ds[:-1])]

    def story(self, at):
        """What the members logged in the seconds around a time."""
        lines = []
        for member in self.cluster.members:
            for line in member.log.read_text(errors='replace').splitlines():
                logged = re.match(r'ts=(\S+)Z ', line)
                when = datetime.datetime.fromisoformat(logged[1] + '+00:00').timestamp() if logged else 0
                if -5 < when - at < 2:
                    lines.append(f'{when - at:+.3f} {member.hostname} {line[len(logged[0]):]}')
        return '\n'.join(sorted(lines, key=lambda x: float(x.split()[0])))

    def test_kills_while_alerts_fire(self):
        rng = make_random()
        self.sink.delay = 0.001
        kills, each = [], EVENTS / KILLS
        for _ in range(KILLS):
            before = rng.randrange(int(each * 0.5), int(each * 0.9))
            for _ in range(before):
                self.send()
                time.sleep(1 / 40)
            time.sleep(rng.random() / 40)  # else every kill would meet a delivery, or none, as latency has it
            last = self.sink.all()[-1].member if self.sink.all() else ''
            victims = [m for m in self.cluster.members if m.hostname == last] if rng.random() < 0.5 else []
            victim = (victims or [rng.choice(self.cluster.members)])[0]
            killed = time.time()
            victim.kill()
            for _ in range(int(each) - before):
                self.send()
                time.sleep(1 / 40)
            kills.append((killed, time.time(), victim.hostname))
            victim.start()
            self.cluster.wait_alive()
            self.wait_defined(victim)
        self.wait_all(60)
        self.settle()
        twice = duplicates(self.sink.all())
        print(f'{self.sent} events, {KILLS} kills, 0 lost, {len(twice)} twice')
        for event, deliveries in self.unmatched(kills):
            at = deliveries[0][1]
            near = [f'{t - at:+.3f} {hostname}' for t, _, hostname in kills if abs(t - at) < 20]
            self.fail(f'{event} came twice without need: {deliveries}; kills: {near}\n{self.story(at)}')
        self.assertLessEqual(len(twice), max(4, EVENTS // 1000), twice)

    def test_a_graceful_restart_of_all_in_turn(self):
        for member in self.cluster.members:
            for _ in range(20 if SOAK else 5):
                self.send()
            self.assertEqual(member.stop(), 0)
            for _ in range(20 if SOAK else 5):
                self.send()
            member.start()
            self.cluster.wait_alive()
            self.wait_defined(member)
        self.wait_all()
        self.settle()
        self.assertEqual(duplicates(self.sink.all()), {})

    @soak_only
    def test_all_are_stopped_in_turn_and_started_together(self):
        """The member that was stopped last has the newest state, whichever is back first. Clients keep the missed data of each member."""
        kept, lives = {m: [] for m in self.cluster.members}, set(self.cluster.members)

        def change(times):
            for _ in range(times):
                self.sent += 1
                for member in self.cluster.members:
                    line = f'm,id=x v={20 * (self.sent % 2)} {self.sent}'
                    if member in lives:
                        member.write(line, 'd', 'r', 's')
                    else:
                        kept[member].append(line)

        for member in self.cluster.members:
            change(6)
            wait_for('all that was told', lambda: len(self.sink.all()) == self.sent)
            self.assertEqual(member.stop(), 0)
            lives.remove(member)
        change(6)
        for member in self.cluster.members:
            member.start(wait=False)
        for member in self.cluster.members:
            wait_for(f'{member.hostname} answers', member.answers)
            member.write('\n'.join(kept[member]), 'd', 'r', 's')
        wait_for('the rest', lambda: len(self.sink.all()) >= self.sent, 30)
        self.settle()
        times = [d.event['time'] for d in self.sink.all()]
        self.assertEqual(times, [f'1970-01-01T00:00:{n:02}Z' for n in range(1, self.sent + 1)])

    @soak_only
    def test_aggregate_and_previous_levels_over_restarts_of_all(self):
        """As on a single server: each event is in one summary, and has the level of the event before it."""
        members, summaries = self.cluster.members, Sink()
        self.addCleanup(summaries.close)
        members[0].post('/alerts/topics/sum/handlers', {'id': 'h', 'kind': 'post', 'options': {'url': summaries.url}})
        members[0].post('/alerts/topics/t/handlers', {'id': 'sum', 'kind': 'aggregate', 'options': {
            'interval': 2_000_000_000, 'topic': 'sum', 'message': '{{.Count}}'}})
        wait_for('all have the handlers', lambda: all(len(m.get('/alerts/topics/t/handlers')['handlers']) == 2 for m in members))
        lines, confirmed = [], dict.fromkeys(members, 0)

        def change(running):
            lines.extend(f'm,id=x v={20 * (n % 2)} {n}' for n in range(len(lines) + 1, len(lines) + 4))
            for member in running:
                member.write('\n'.join(lines[confirmed[member]:]), 'd', 'r', 's')  # with those that it has missed
                confirmed[member] = len(lines)
            wait_for('the events arrive', lambda: len(self.sink.all()) >= len(lines), 30)
        for together in True, False:
            change(members)
            if together:
                for member in members:
                    member.process.terminate()
            for i, member in enumerate(members):
                if i > 0 and not together:
                    change(members[i:])
                self.assertEqual(member.process.wait(20) if together else member.stop(), 0)
            for member in members:
                member.start(wait=False)
            wait_for('all run the task', lambda: all('task' in m.running() for m in members), 30)
        change(members)
        wait_for('the last summary', lambda: sum(int(d.event['message']) for d in summaries.all()) >= len(lines))
        self.settle_summaries(summaries)
        self.assertEqual([(d.event['previousLevel'], d.event['level']) for d in self.sink.all() if d.event['id'] == 'x'],
                         [('OK', 'CRITICAL') if n % 2 else ('CRITICAL', 'OK') for n in range(1, len(lines) + 1)])
        self.assertEqual(sum(int(d.event['message']) for d in summaries.all()), len(lines) + 1)

    @soak_only
    def test_aggregate_keeps_its_events_while_all_are_restarted_in_turn(self):
        """A member that joins gets the collected events. The summary has them all, and comes when its interval ends."""
        members, summaries, interval = self.cluster.members, Sink(), 20
        self.addCleanup(summaries.close)
        members[0].post('/alerts/topics/sum/handlers', {'id': 'h', 'kind': 'post', 'options': {'url': summaries.url}})
        members[0].post('/alerts/topics/t/handlers', {'id': 'sum', 'kind': 'aggregate', 'options': {
            'interval': interval * 10**9, 'topic': 'sum', 'message': '{{.Count}}'}})
        wait_for('all have the handlers', lambda: all(len(m.get('/alerts/topics/t/handlers')['handlers']) == 2 for m in members))
        began = time.time()
        for member in members:
            self.send()
            self.wait_all()
            joins = member.log.read_text().count(FOLLOWS)
            member.kill()
            member.start()
            wait_for('it has joined', lambda m=member, before=joins: m.log.read_text().count(FOLLOWS) > before, 30)
            wait_for('it runs the task', lambda m=member: 'task' in m.running(), 30)
        wait_for('the summary', lambda: sum(int(d.event['message']) for d in summaries.all()) >= self.sent, 3 * interval)
        self.settle_summaries(summaries, 3 * interval)
        self.assertEqual(sum(int(d.event['message']) for d in summaries.all()), self.sent)
        self.assertGreater(summaries.all()[0].at, began + interval - 1)

    def test_each_event_is_in_one_summary_while_leaders_are_stopped(self):
        """Intervals are short, so that members which end them by their own clocks would soon differ."""
        members, summaries = self.cluster.members, Sink()
        self.addCleanup(summaries.close)
        members[0].post('/alerts/topics/sum/handlers', {'id': 'h', 'kind': 'post', 'options': {'url': summaries.url}})
        members[0].post('/alerts/topics/t/handlers', {'id': 'sum', 'kind': 'aggregate', 'options': {
            'interval': 300 * 10**6, 'topic': 'sum', 'message': '{{.Count}}'}})
        wait_for('all have the handlers', lambda: all(len(m.get('/alerts/topics/t/handlers')['handlers']) == 2 for m in members))
        running = list(members)
        while running[1:]:
            for _ in range(60):
                self.sent += 1
                line = f'm,id=e{self.sent:05} v=20 {time.time_ns()}'
                for member in running:
                    member.write(line, 'd', 'r')
                time.sleep(0.02)
            self.wait_all()
            leader = next(m for m in running if m.hostname == self.sink.all()[-1].member)
            running.remove(leader)
            self.assertEqual(leader.stop(), 0)
        self.assertEqual(running[0].stop(), 0)  # the last member sends what it has collected
        self.assertEqual(sum(int(d.event['message']) for d in summaries.all()), self.sent)

    def test_points_that_are_sent_again_to_one_member_raise_nothing(self):
        lines = '\n'.join(f'm,id=x v={20 * (n % 2)} {n}' for n in range(1, 7))
        for member in self.cluster.members:
            member.write(lines, 'd', 'r', 's')
            wait_for('the events arrive', lambda: len(self.sink.all()) >= 6)
        self.send()
        wait_for('a later event arrives', lambda: 'e00001' in self.ids())
        self.assertEqual(self.ids(), ['x'] * 6 + ['e00001'])

    @soak_only
    def test_a_short_pause_is_no_death(self):
        self.send()
        self.wait_all()
        deliverer = next(m for m in self.cluster.members if m.hostname == self.sink.all()[-1].member)
        deliverer.process.send_signal(signal.SIGSTOP)
        time.sleep(3)
        deliverer.process.send_signal(signal.SIGCONT)
        self.settle()
        self.cluster.wait_alive()
        wait_probes(self.cluster.members, 2)
        for member in self.cluster.members:
            self.assertNotIn('failed', member.log.read_text().replace('failed=0', ''))
        self.assertEqual(duplicates(self.sink.all()), {})

    @soak_only
    def test_a_member_that_wakes_from_suspensions_does_not_stand_back(self):
        self.send()
        self.wait_all()
        slow = next(m for m in self.cluster.members if m.hostname != self.sink.all()[-1].member)
        for last_pause in 3.2, 3.6, 4.2, 4.6, 2.8:
            for pause in 1.3, 2.2, last_pause:
                slow.kill(signal.SIGSTOP)
                time.sleep(pause)
                slow.kill(signal.SIGCONT)
                time.sleep(0.005)
            time.sleep(2.5)
        self.assertNotIn('stands back', slow.log.read_text())

    def test_a_member_that_responds_slowly_costs_no_event(self):
        """As on a host that swaps, a follower runs only for moments."""
        self.send()
        self.wait_all()
        slow = next(m for m in self.cluster.members if m.hostname != self.sink.all()[-1].member)
        others = [m for m in self.cluster.members if m is not slow]
        slow.repeats_refused_writes = True  # On a busy machine its pauses are so long that it counts as starved.
        self.addCleanup(slow.process.send_signal, signal.SIGCONT)
        times = iter(range(10, 60))
        for _ in range(4):
            slow.process.send_signal(signal.SIGSTOP)
            for second in itertools.islice(times, 6):
                for member in others:
                    member.write(f'm,id=one v=20 {second}', 'd', 'r', 's')
                time.sleep(0.2)
            slow.process.send_signal(signal.SIGCONT)
            time.sleep(0.05)
        for member in self.cluster.members:
            member.write('m,id=one v=0 59', 'd', 'r', 's')
        wait_for('the recovery, which is the last event', lambda: self.sink.all()[-1].event['level'] == 'OK', 45)
        self.assertEqual([d.event['time'] for d in self.sink.all() if d.event['id'] == 'one'],
                         [f'1970-01-01T00:00:{second}Z' for second in (*range(10, 34), 59)])


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
