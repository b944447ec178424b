#!/usr/bin/env python3
"""The verdict of the judge `twin` reports each planted fault, and its allowances cover only what their fault touches."""
import functools
import itertools
import json
import pathlib
import sys
import unittest
from datetime import datetime, timezone

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'e2e'))
from faults import RANKS  # noqa: E402
from twin.cases import Case  # noqa: E402
from twin.judge import judge  # noqa: E402
from twin.limits import ALLOWANCES  # noqa: E402
from twin.messages import SINGLE, Message  # noqa: E402
from twin.stories import FAULT_BEGINS as BEGIN, FAULT_ENDS as END, PLOTS, RECEIVERS, TOPIC  # noqa: E402
from twin.workload import ACKNOWLEDGE, CHANGE, MUTE, UNMUTE  # noqa: E402
from verdict import Verdict  # noqa: E402

BEFORE, INSIDE, AFTER = 4, 30, 64  # Each stream has an alert at these seconds, and its recovery 5 s later.
STEPS = {'steps': [(BEGIN, BEGIN), (END, END)]}
STRUCK = {'strikes': {'a': [BEGIN], 'b': [], 'c': []}}
TOGETHER = [(0, name, 'a') for name in 'abc']
B_LEADS = [(BEGIN + 4, 'b', 'b')]


def rejoin(member, leader, at):
    return [(at, member, ''), (at + 0.1, member, leader)]


# The member a leads. It has each fault, except that a partition separates b from a and c.
WITHOUT_A = STEPS | STRUCK | {'sides': [(BEGIN, [['b', 'c']]), (END, [['a', 'b', 'c']])],
                              'leaders': [*TOGETHER, *B_LEADS, (BEGIN + 4, 'c', 'b'), *rejoin('a', 'b', END + 0.2)]}
FAULTS = {'none': {},
          'kill': WITHOUT_A,
          'freeze': WITHOUT_A | {'suspensions': [('a', BEGIN)], 'freezes': [(BEGIN, END)]},
          'dark': WITHOUT_A | {'suspensions': [('a', BEGIN)], 'dark': [('a', BEGIN, END)]},
          'partition': STEPS | {'splits': [(BEGIN, END)], 'sides': [(BEGIN, [['a', 'c'], ['b']]), (END, [['a', 'b', 'c']])],
                                'leaders': [*TOGETHER, *B_LEADS, *rejoin('b', 'a', END + 0.2)]}}
POOR_LINK = {'poor links': [(BEGIN, END)]}
EXACT = [('each', 'h0'), ('taken', 'h1'), ('redefined', 'h0'), ('httppost', 'h0'), ('aggregate', 'h0'), ('out', 'h0')]
BY_LEVEL = [('deadman', 'h0'), ('service', 'h3')]
OF_SENDERS = [(path, f'{source}-closed-first') for path in RECEIVERS for source in PLOTS]


def send(time, level='CRITICAL', sender='a', came=None):
    return Message(time + 0.1 if came is None else came, sender, time, level, '7')


def repeat(message, sender, came):
    return message._replace(sender=sender, came=came)


def make_stream():
    return [send(time + later, level) for time in (BEFORE, INSIDE, AFTER) for later, level in ((0, 'CRITICAL'), (5, 'OK'))]


@functools.cache
def format_request(stream, m):
    """Returns the message as the journal of the endpoint has it."""
    path, name = stream
    time = datetime.fromtimestamp(m.time, timezone.utc).isoformat()
    rows = {'series': [{'tags': {'host': name}, 'values': [[time, int(m.value)]]}]}
    if path == 'out':
        return m.came, m.sender, 'write', f'out,host={name} v={m.value} {m.time * 10**9}'
    event = {'id': name, 'time': time, 'level': m.level, 'message': '1' if path == 'aggregate' else m.value, 'details': m.details,
             'previousLevel': 'OK', 'duration': m.rest[1] * 10**9 if m.rest else 0, 'data': rows}
    return m.came, m.sender, path, json.dumps(rows if path == 'httppost' else event)


def make_facts(fault, stream, cluster, single=None, requests=(), **changes):
    """Returns the facts of a case in which all other streams are right. By default the single server has sent make_stream()."""
    sides = {name: (make_stream(), make_stream()) for name in OF_SENDERS if stream[0] in RECEIVERS}
    sides[stream] = make_stream() if single is None else single, cluster
    journal = sorted(format_request(name, m) for name, (due, got) in sides.items() for m in [*(m._replace(sender=SINGLE) for m in due), *got])
    servers = SINGLE, 'a', 'b', 'c'
    facts = {'case': vars(Case()), 'epoch': 0, 'late': 0, 'journal': journal, 'ranks': dict(zip(RANKS, 'abc')), 'leaders': TOGETHER,
             'strikes': {name: [] for name in servers},
             'acted': [(tick + 0.6, tick + 0.7, tick, 'a') for tick in (ACKNOWLEDGE, MUTE, CHANGE, UNMUTE)],
             'lists': {name: {'events?limit=1000': '{"events": []}', 'incidents': '{"incidents": []}'} for name in servers}}
    facts |= {key: [] for key in ('expected', 'steps', 'splits', 'dark', 'poor links', 'outages', 'returned apart', 'returns', 'agent cut off',
                                  'uplinks', 'slowdowns', 'gaps', 'suspensions', 'refusals', 'stalls', 'sides', 'freezes', 'clock steps', 'crowded')}
    if stream[0] in RECEIVERS:
        facts |= {'journal': [], 'senders': {'journal': journal, 'names': {}, 'failures': [], 'lists': dict.fromkeys(servers, '{"events": []}'),
                                             'requests': [(at, at, stream[1], verb, member) for at, verb, member in requests]}}
    return facts | FAULTS[fault] | changes


def list_findings(facts, is_timed=True):
    verdict = Verdict(is_timed=is_timed)
    judge(facts, verdict)
    return {kind.partition(' in ')[0] for kind, _ in verdict.findings}


def find(*args, **more):
    return list_findings(make_facts(*args, **more))


def list_open(facts, level, state, servers):
    row = {'topic': TOPIC, 'id': 'page-lasting-first', 'level': level, 'state': state}
    facts['senders']['lists'] |= dict.fromkeys(servers, json.dumps({'events': [row]}))


class PlantedFaults(unittest.TestCase):
    def check_everywhere(self, plant, exact, by_level, of_senders, is_allowed=lambda *_: False):
        """`plant` changes a stream at the index of an alert. The other arguments are the finding for each kind of stream."""
        kinds = dict.fromkeys(EXACT, exact) | dict.fromkeys(BY_LEVEL, by_level) | dict.fromkeys(OF_SENDERS, of_senders)
        for fault, (stream, kind), index in itertools.product(FAULTS, kinds.items(), (0, 2, 4)):
            if not is_allowed(fault, stream[0], index):
                with self.subTest(fault=fault, stream=stream, index=index):
                    messages = make_stream()
                    plant(messages, index)
                    self.assertIn(kind, find(fault, stream, messages))

    def test_clean_facts_pass(self):
        for fault, stream in itertools.product(FAULTS, EXACT + BY_LEVEL + OF_SENDERS):
            self.assertEqual(find(fault, stream, make_stream()), set(), (fault, stream))

    def test_a_lost_alert_or_recovery(self):
        self.check_everywhere(lambda messages, n: messages.pop(n), 'lost', 'other levels', 'lost')
        self.check_everywhere(lambda messages, n: messages.pop(n + 1), 'lost', 'other levels', 'lost')

    def test_a_late_message(self):
        def delay(messages, n):
            messages[n:] = [m._replace(came=m.came + 65) for m in messages[n:]]
        self.check_everywhere(delay, 'late', 'late', 'late')

    def test_a_repeated_message(self):
        def is_point_after_fault(fault, path, index):
            return path == 'out' and fault != 'none' and index > 0
        self.check_everywhere(lambda messages, n: messages.append(repeat(messages[n], 'a', messages[n].came + 2)),
                              'twice', 'other levels', 'twice', is_point_after_fault)

    def test_reordered_messages(self):
        def overtake(messages, n):
            messages[n] = messages[n]._replace(came=messages[n + 1].came + 0.1)
        self.check_everywhere(overtake, 'out of order', 'other levels', 'lost', lambda _, path, index: path == 'out')

    def test_a_false_recovery_and_alert(self):
        def interrupt(messages, n):
            messages += [send(messages[n].time + 1, 'OK'), send(messages[n].time + 2)]
        self.check_everywhere(interrupt, 'false', 'other levels', 'false')

    def test_a_wrong_value(self):
        right = make_stream()
        for fault in FAULTS:
            self.assertIn('wrong', find(fault, ('each', 'h0'), [*right[:2], right[2]._replace(value='8'), *right[3:]]))
            self.assertIn('wrong value stays', find(fault, ('out', 'h0'), [*right, right[2]._replace(value='8', came=40)]))
            single = [m._replace(rest=('OK', 5)) for m in right]
            self.assertEqual(find(fault, ('redefined', 'h0'), [*single[:5], right[5]], single), {'other duration'})

    def test_a_stream_that_stays_empty(self):
        for fault in FAULTS:
            self.assertIn('lost', find(fault, ('aggregate', 'h0'), []))
            self.assertEqual(find(fault, ('each', 'h0'), [], [], expected=['each']), {'nothing from the single server'})
            self.assertEqual(find(fault, OF_SENDERS[0], [], []), {'nothing from the single server'})

    def test_a_summary_with_a_wrong_count(self):
        facts = make_facts('partition', ('aggregate', 'h0'), make_stream())
        facts['journal'] = [(*row[:3], row[3] if row[1] == SINGLE else row[3].replace('"message": "1"', '"message": "2"')) for row in facts['journal']]
        self.assertEqual(list_findings(facts), {'wrong'})

    def test_an_alert_that_is_not_held_back(self):
        for stream in ('service', 'h1'), ('ben', 'page-silenced-first'):
            self.assertIn('early', find('kill', stream, [send(30), send(60, 'OK')], [send(30, came=54.7), send(60, 'OK')]))

    def test_a_list_that_is_wrong_or_missing(self):
        for fault, name, error in itertools.product(FAULTS, ('events?limit=1000', 'incidents'), ('{"error": "no"}', 'TimeoutError()')):
            facts = make_facts(fault, EXACT[0], make_stream())
            facts['lists']['b'][name] = error
            self.assertEqual(list_findings(facts), {'no response'})
        facts['lists']['b'] = {'events?limit=1000': '{"events": [{"topic": "cpu", "id": "h0", "level": "CRITICAL", "state": "free"}]}',
                               'incidents': '{"incidents": [{"id": "1"}]}'}
        self.assertEqual(list_findings(facts), {'list of alerts', 'list of incidents'})

    def test_an_alert_about_kills_that_have_not_happened(self):
        row = {'topic': 'kapacitor', 'id': 'ServerKilled{host="serverA"}', 'level': 'WARNING', 'state': 'free'}
        for kills, findings in ((3, 0), set()), ((2, 3), {'list of alerts'}):
            facts = make_facts('kill', EXACT[0], make_stream(), kills=dict(zip(('serverA', 'serverB'), kills)))
            facts['lists']['b']['events?limit=1000'] = json.dumps({'events': [row]})
            self.assertEqual(list_findings(facts), findings)

    def test_a_lost_acknowledgement_or_a_refused_request(self):
        facts = make_facts('partition', OF_SENDERS[0], make_stream())
        list_open(facts, 'CRITICAL', 'taken', (SINGLE, 'a', 'b', 'c'))
        self.assertEqual(list_findings(facts), set())
        list_open(facts, 'CRITICAL', 'free', ('c',))
        facts['senders']['failures'] = ['close of opsgenie-closed-first at a: 503']
        self.assertEqual(list_findings(facts), {'list of alerts', 'no response'})

    def test_only_delays_pass_on_a_busy_machine(self):
        late = [m._replace(came=m.came + 65) for m in make_stream()]
        for stream in EXACT + BY_LEVEL + OF_SENDERS:
            self.assertEqual(list_findings(make_facts('none', stream, late), is_timed=False), set())
            self.assertNotEqual(list_findings(make_facts('none', stream, late[1:]), is_timed=False), set())


class Allowances(unittest.TestCase):
    def check_repeats(self, fault, sent, copies, is_allowed, **changes):
        """One alert is sent at the second `sent` by the member a, and again by each sender of `copies` at its second."""
        first, recovery = send(sent), send(72, 'OK')
        cluster = [first, *(repeat(first, *copy) for copy in copies), recovery]
        for stream in EXACT[0], BY_LEVEL[0], OF_SENDERS[0]:
            self.assertEqual(not find(fault, stream, cluster, [first, recovery], **changes), is_allowed, (fault, stream, copies))

    def test_each_allowance_is_a_documented_limit(self):
        self.assertEqual([allowance for allowance in ALLOWANCES if not allowance.is_documented()], [])

    def test_only_a_delivery_in_progress_is_repeated_after_a_failure(self):
        self.check_repeats('kill', 12, [('b', 14)], True)
        self.check_repeats('kill', 10, [('b', 14)], False)
        self.check_repeats('kill', 12, [('b', 14), ('c', 15)], False)
        self.check_repeats('freeze', 12, [('b', 17), ('b', 58)], True)
        self.check_repeats('freeze', 30, [('b', 58)], False)

    def test_each_side_of_a_partition_sends_once_and_the_merge_once_more(self):
        self.check_repeats('partition', 30, [('b', 31)], True)
        self.check_repeats('partition', 30, [('b', 31), ('a', 58)], True)
        self.check_repeats('partition', 30, [('a', 31), ('a', 32)], False)
        self.check_repeats('partition', 30, [('b', 31), ('c', 32)], False)
        self.check_repeats('partition', 30, [('b', 31), ('a', 58), ('a', 59)], False)
        self.check_repeats('partition', 30, [('b', 31), ('a', 58), ('a', 59)], True, case=vars(Case(members=5)))
        self.check_repeats('partition', 30, [('b', 31), ('a', 58), ('a', 59)], True, gaps=[('c', BEGIN, END)])
        self.check_repeats('partition', 4, [('b', 31)], False)
        self.check_repeats('partition', 4, [('a', 58)], False)

    def test_a_side_does_not_repeat_what_one_of_its_members_has_sent(self):
        self.check_repeats('partition', 30, [('c', 31)], False)
        self.check_repeats('partition', 30, [('a', 33)], False, **POOR_LINK)

    def test_a_poor_link_excuses_a_repetition_only_at_a_real_merge(self):
        merged = POOR_LINK | {'leaders': [*TOGETHER, *B_LEADS, *rejoin('b', 'a', 39.5), (44, 'b', 'b'), *rejoin('b', 'a', END)]}
        self.check_repeats('partition', 30, [('a', 40)], True, **merged)
        self.check_repeats('partition', 30, [('a', 40)], False, **POOR_LINK)
        self.check_repeats('partition', 30, [('a', 35)], False, **merged)
        self.check_repeats('partition', 30, [('a', 40), ('a', 45)], False, **merged)

    def test_a_repetition_follows_its_merge_closely(self):
        first, slow = send(30), {'leaders': [*TOGETHER, *B_LEADS, *rejoin('b', 'a', END + 24)]}
        for stream, sender in itertools.product((EXACT[0], BY_LEVEL[0], OF_SENDERS[0]), 'ab'):
            cluster = [first, repeat(first, sender, END + 25), send(90, 'OK')]
            self.assertNotEqual(find('partition', stream, cluster, [first, cluster[2]]), set(), (stream, sender))
            self.assertEqual(find('partition', stream, cluster, [first, cluster[2]], **slow), set(), (stream, sender))
        for later, findings in (15, set()), (25, {'twice'}):
            facts = make_facts('partition', EXACT[0], [first, repeat(first, 'a', END + later)], [first])
            self.assertEqual((list_findings(facts), list_findings(facts, is_timed=False)), ({'twice'}, findings))
        self.check_repeats('freeze', 12, [('b', 17), ('b', 40)], False)
        self.check_repeats('freeze', 12, [('b', 17), ('b', 71)], False)

    def test_a_merge_repeats_only_the_latest_event(self):
        right = make_stream()[:4]
        for stream, came, sender in itertools.product(EXACT[:3] + BY_LEVEL + OF_SENDERS[:1], (END + 0.5, END + 2, END + 5), 'ac'):
            with self.subTest(stream=stream, came=came, sender=sender):
                self.assertNotEqual(find('partition', stream, [*right, repeat(right[2], sender, came)], right), set())
                self.assertEqual(find('partition', stream, [*right, repeat(right[3], sender, came)], right), set())

    def test_a_merge_repeats_the_latest_summary_as_a_whole(self):
        for came, findings in (56.4, set()), (52.4, {'twice'}):
            events = [send(52, came=came), send(56, came=56.4)]
            self.assertEqual(find('partition', ('aggregate', 'h0'), [*events, *(repeat(m, 'a', 59) for m in events)], events), findings)

    def test_a_starved_leader_repeats_only_what_it_sent_as_it_stepped_down(self):
        starved = {'slowdowns': [(BEGIN, BEGIN + 12)], 'leaders': [*TOGETHER, *((22, name, 'b') for name in 'abc')]}
        self.check_repeats('none', 21, [('b', 23)], True, **starved)
        self.check_repeats('none', 14, [('b', 23)], False, **starved)
        self.check_repeats('none', 21, [('b', 23)], False, slowdowns=starved['slowdowns'])

    def test_only_the_two_sides_overtake_each_other(self):
        right = make_stream()
        self.assertEqual(find('partition', EXACT[0], [*right[:2], right[3], repeat(right[2], 'b', 36), *right[4:]]), set())
        self.assertEqual(find('partition', EXACT[0], [right[1], repeat(right[0], 'b', 10), *right[2:]]), {'out of order'})
        for sender, came, changes in ('a', 36, POOR_LINK), ('c', 36, {}), ('c', 36, POOR_LINK), ('a', END + 1, {}):
            self.assertEqual(find('partition', EXACT[0], [*right[:2], right[3], repeat(right[2], sender, came), *right[4:]], **changes) - {'late'},
                             {'out of order'})

    def test_a_side_without_data_errs_only_during_its_gap(self):
        gap = {'gaps': [('b', BEGIN, END)]}
        for stream in EXACT[0], BY_LEVEL[0]:
            for sender, time, is_allowed in ('b', 20, True), ('a', 20, False), ('b', 10, False), ('b', 60, False):
                cluster = [*make_stream(), send(time, sender=sender), send(time + 1, 'OK', sender)]
                self.assertEqual(not find('partition', stream, cluster, **gap), is_allowed, (stream, sender, time))

    def test_a_silence_in_a_partition_excuses_only_true_alerts_of_its_hosts(self):
        episode = [send(30, sender='b'), send(42, 'OK', 'b')]
        self.assertEqual(find('partition', ('service', 'h0'), episode, []), set())
        self.assertEqual(find('kill', ('service', 'h0'), episode, []), {'other levels'})
        self.assertEqual(find('partition', ('service', 'h3'), episode, []), {'other levels'})
        self.assertEqual(find('partition', ('service', 'h0'), [send(20, sender='b'), episode[1]], []), {'other levels'})
        self.assertEqual(find('partition', ('service', 'h1'), [], [send(30, came=54.7)]), {'other levels'})

    def test_a_false_alert_of_a_side_without_data_must_be_taken_back(self):
        single, gap = [send(4), send(9, 'OK')], {'gaps': [('b', BEGIN, END)]}
        for stream, kind in (EXACT[0], 'last message differs'), (BY_LEVEL[0], 'other levels'):
            self.assertEqual(find('partition', stream, [*single, send(30, sender='b')], single, **gap), {kind})
            self.assertEqual(find('partition', stream, [*single, send(30, sender='b'), repeat(single[1], 'a', 58)], single, **gap), set())
        split, stale = {'splits': [(30.5, 60)]}, send(30, sender='b', came=57)
        self.assertEqual(find('partition', ('service', 'h0'), [stale], [], **split), {'other levels'})
        self.assertEqual(find('partition', ('service', 'h0'), [stale, send(42, 'OK', came=61)], [], **split), set())

    def test_an_acknowledgement_in_a_partition_excuses_only_reminders_of_its_alert(self):
        single = [send(4), send(62, 'OK')]
        reminded = [*single, send(28, sender='b')]
        self.assertEqual(find('partition', ('taken', 'h0'), reminded, single), set())
        self.assertEqual(find('partition', ('taken', 'h0'), reminded[1:], single), {'lost'})
        self.assertEqual(find('partition', ('taken', 'h1'), reminded, single), {'false'})
        self.assertEqual(find('freeze', ('taken', 'h0'), reminded, single), {'false'})
        self.assertEqual(find('partition', ('taken', 'h0'), [*reminded, send(28, sender='b', came=31)], single), {'false'})
        self.assertEqual(find('partition', ('taken', 'h0'), [*single, send(28, sender='c')], single), {'false'})

    def test_aggregate_loses_only_what_it_held_at_the_merge(self):
        for fault, time, findings in ('partition', 55, set()), ('partition', 30, {'lost'}), ('partition', 62, {'lost'}), ('dark', 55, {'lost'}):
            self.assertEqual(find(fault, ('aggregate', 'h0'), [send(4)], [send(4), send(time)]), findings)
        self.assertEqual(find('partition', ('aggregate', 'h0'), [send(4)], [send(4), send(30)], **POOR_LINK), {'lost'})

    def test_a_delay_counts_from_the_end_of_an_outage(self):
        for came, findings in (END + 5, set()), (END + 45, {'late'}):
            self.assertEqual(find('kill', EXACT[0], [send(30, came=came)], [send(30)], outages=[(BEGIN, END)]), findings)

    def test_only_a_side_that_lacks_a_request_may_page(self):
        stream, paged = ('ben', 'heartbeat-steady-first'), [send(30, sender='b'), send(58, 'OK')]
        for verb in 'ping', 'acknowledge', 'close':
            self.assertEqual(find('partition', stream, paged, [], [(20, verb, 'a')]), set())
            self.assertEqual(find('partition', stream, paged[:1], [], [(20, verb, 'a')]), {'last message differs'})
            for fault, request in ('partition', (20, verb, 'b')), ('partition', (8, verb, 'a')), ('dark', (20, verb, 'a')):
                self.assertIn('false', find(fault, stream, paged, [], [request]))

    def test_the_side_that_has_the_acknowledgement_or_the_ping_pages_nobody(self):
        stream, paged = ('ben', 'heartbeat-steady-first'), [send(30), send(58, 'OK')]
        for verb in 'ping', 'acknowledge', 'silence':
            self.assertEqual(find('partition', stream, paged, [], [(20, verb, 'b')]), set())
            self.assertIn('false', find('partition', stream, paged, [], [(20, verb, 'c')]))
        merged = POOR_LINK | {'sides': [(BEGIN, [['a', 'c'], ['b']]), (22, [['a', 'b', 'c']])], 'leaders': [*TOGETHER, *B_LEADS, *rejoin('b', 'a', 23)]}
        self.assertIn('false', find('partition', stream, paged, [], [(20, 'acknowledge', 'b')], **merged))

    def test_a_side_without_pings_waits_for_the_interval(self):
        for time, findings in (31, set()), (22, {'false', 'false recovery'}):
            self.assertEqual(find('partition', ('ann', 'heartbeat-steady-first'), [send(time, sender='b'), send(58, 'OK')], [],
                                  [(10, 'ping', 'a'), (20, 'ping', 'a')]), findings)

    def test_only_a_poor_link_lets_the_side_without_the_close_page_again(self):
        single, requests = [send(2), send(30, 'OK', 'b', 30.5)], [(30, 'close', 'b')]
        cluster = [*single, repeat(single[0], 'a', 30.2)]
        self.assertEqual(find('partition', OF_SENDERS[0], cluster, single, requests, **POOR_LINK), set())
        self.assertEqual(find('partition', OF_SENDERS[0], cluster, single, requests), {'twice'})

    def test_no_fault_excuses_the_recovery_of_an_open_alert(self):
        for fault in FAULTS:
            facts = make_facts(fault, ('ben', 'page-lasting-first'), [send(30, sender='b'), send(58, 'OK')], [], [(20, 'acknowledge', 'a')])
            list_open(facts, 'CRITICAL', 'taken', (SINGLE, 'a', 'b', 'c'))
            self.assertIn('false recovery', list_findings(facts))

    def test_a_member_that_returns_may_repeat_a_recovery_but_no_page(self):
        single = [send(20), send(40, 'OK')]
        self.assertEqual(find('dark', OF_SENDERS[0], [*single, repeat(single[1], 'b', 58)], single), set())
        self.assertEqual(find('kill', OF_SENDERS[0], [*single, repeat(single[1], 'b', 58)], single), {'twice'})
        self.assertIn('twice', find('dark', OF_SENDERS[0], [single[0], repeat(single[0], 'b', 58)], single[:1]))

    def test_only_an_expiry_may_wait_for_the_end_of_a_fault(self):
        single = [send(2), send(47, 'OK')]
        for fault, plot, came, findings in (('dark', 'expired', 80, set()), ('dark', 'expired', 120, {'late'}),
                                            ('dark', 'closed', 80, {'late'}), ('none', 'expired', 80, {'late'}),
                                            ('freeze', 'expired', 80, set()), ('partition', 'expired', 80, set()), ('kill', 'expired', 80, {'late'})):
            self.assertEqual(find(fault, (TOPIC, f'prometheus-{plot}-first'), [single[0], send(47, 'OK', came=came)], single), findings)

    def test_only_an_earlier_step_of_all_clocks_keeps_an_expired_alert_open(self):
        single, case = [send(2), send(47, 'OK')], vars(Case(steps='20.5 clock 600 first; 30.5 clock 0 first'))
        for steps, came, findings in ([20.5, 30.5], 150, set()), ([20.5, 30.5], 170, {'late'}), ([50], 150, {'late'}), ([], 80, {'late'}):
            self.assertEqual(find('none', (TOPIC, 'prometheus-expired-first'), [single[0], send(47, 'OK', came=came)], single,
                                  case=case, steps=[(20.5, 20.5), (30.5, 30.5)], **{'clock steps': steps}), findings)

    def test_only_the_crowded_member_may_lack_connections(self):
        for host, findings in ('serverB', set()), ('serverA', {'list of alerts'}):
            facts = make_facts('none', EXACT[0], make_stream(), case=vars(Case(steps='12.5 crowd second')), crowded=['serverB'])
            row = {'topic': 'kapacitor', 'id': f'ConnectionsWait{{host="{host}"}}', 'level': 'CRITICAL', 'state': 'free'}
            facts['lists']['b']['events?limit=1000'] = json.dumps({'events': [row]})
            self.assertEqual(list_findings(facts), findings)

    def test_only_a_request_to_the_member_without_a_network_may_wait_for_its_return(self):
        single = [send(2), send(20, 'OK')]
        for member, findings in ('a', set()), ('b', {'late'}):
            self.assertEqual(find('dark', OF_SENDERS[0], [single[0], send(20, 'OK', came=59)], single, [(20, 'close', member)]), findings)

    def test_an_alert_that_is_posted_again_on_another_side_may_wait_for_the_merge(self):
        stream, single = (TOPIC, 'opsgenie-reopened-first'), [send(2), send(20, 'OK'), send(25), send(70, 'OK')]
        cluster = [*single[:2], send(25, came=60), single[3]]
        self.assertEqual(find('partition', stream, cluster, single, [(20, 'close', 'a'), (25, 'open', 'b')]), set())
        self.assertEqual(find('partition', stream, cluster, single, [(20, 'close', 'a'), (25, 'open', 'a')]), {'late'})
        self.assertEqual(find('partition', stream, single[:2], single, [(20, 'close', 'a'), (25, 'open', 'b')]), {'lost'})


if __name__ == '__main__':
    unittest.main()
