#!/usr/bin/env python3
"""The verdict of the judge `night` reports each planted fault, and its allowances cover only what their cause touches."""
import itertools
import pathlib
import sys
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'e2e'))
from night.allowances import ALLOWANCES, BOTH_SIDES, IN_PROGRESS, NEW_HANDLER  # noqa: E402
from night.judge import ALLOWANCE, BRIEF, check_coverage, judge  # noqa: E402
from night.record import CRITICAL, JOINING, KINDS, OK, STEPS, WARNING, Alert, Cause, Message, Receiver, Record, Rule, Span  # noqa: E402
from verdict import Verdict  # noqa: E402

CHANGES = {10: WARNING, 50: CRITICAL, 90: OK}  # the times at which the alert changes its level
END = 140
RECEIVERS = (*KINDS, 'post-groups', 'ann')
# Each fault begins with the change to CRITICAL, or long after the last change.
SITUATIONS = [(fault, begin, to) for fault in ('none', 'kill', 'partition') for begin in (50, 120) for to in RECEIVERS]


def make_message(to, written, delay=0.2, sender='a'):
    return Message(written + delay, to, CHANGES[written], written, sender)


class Night:
    """The record of a night with one alert, in which everybody was notified rightly. The fault hits the member `b`."""

    def __init__(self, fault='none', begin=0):
        self.record = record = Record()
        self.alert = record.alerts['h1.cpu'] = Alert('h1.cpu', Rule('cpu', ('h1',)), 'h1')
        record.receivers += [Receiver(kind, kind, 'cpu') for kind in KINDS] + [Receiver('post-groups', 'post', 'cpu', groups=True)]
        record.receivers += [Receiver(name, 'person') for name in ('ann', 'ben', 'eva', 'gil')] + [Receiver('other', 'post', 'swap')]
        for at, level in CHANGES.items():
            self.alert.change(at, level)
            self.add(*(make_message(to, at) for to in RECEIVERS))
            self.add(*(make_message(to, at, 0.2 + STEPS[to] * (level == WARNING)) for to in ('ben', 'eva')))
        if fault == 'kill':
            record.troubles.append(Span(begin - 0.5, begin + 3))
            record.causes.append(Cause(IN_PROGRESS, Span(begin + 0.3, begin + 0.3), sender='b'))
        if fault == 'partition':
            record.troubles.append(span := Span(begin - 0.5, begin + 8))
            record.partitions.append(span)
            record.causes.append(Cause(BOTH_SIDES, span))

    def add(self, *messages):
        self.alert.messages = sorted([*self.alert.messages, *messages])
        return self

    def remove(self, to, written):
        self.alert.messages = [m for m in self.alert.messages if (m.to, m.written) != (to, written)]
        return self

    def add_occurrence(self, begin, seconds, receivers=RECEIVERS, delay=0.2):
        """Adds an occurrence that ends before a later step is due. Only these receivers get it and its end."""
        for at, level in (begin, CRITICAL), (begin + seconds, OK):
            self.alert.change(at, level)
            self.add(*(Message(at + delay, to, level, at, 'a') for to in receivers))
        return self

    def list_promises(self, late=False):
        """Returns the numbers of the broken promises. With `late`, these are the promises that were kept after the allowance."""
        return sorted({fault.promise for fault in judge(self.record, END) if fault.late == late})


class PlantedFaults(unittest.TestCase):
    def assert_always_found(self, promises, plant, late=False):
        for fault, begin, to in SITUATIONS:
            with self.subTest(fault=fault, begin=begin, to=to):
                self.assertTrue(set(promises) & set(plant(Night(fault, begin), to).list_promises(late)))

    def test_a_right_night_has_no_fault(self):
        for fault, begin, _ in SITUATIONS:
            self.assertEqual(judge(Night(fault, begin).record, END), [])

    def test_a_lost_problem(self):
        self.assert_always_found({3, 4}, lambda night, to: night.remove(to, 10).remove(to, 50))

    def test_a_lost_recovery(self):
        self.assert_always_found({3}, lambda night, to: night.remove(to, 90))

    def test_a_lost_rise_of_the_level(self):
        for fault, begin, to in SITUATIONS:
            with self.subTest(fault=fault, begin=begin, to=to):
                self.assertTrue({3, 4} & set(Night(fault, begin).remove(to, 50).list_promises()))

    def test_a_lost_step(self):
        for to in 'ben', 'eva':
            self.assertIn(4, Night().remove(to, 10).list_promises())

    def test_a_short_problem_that_post_has_lost(self):
        night = Night()
        night.alert.change(110, CRITICAL)
        night.alert.change(112, OK)
        self.assertEqual([(fault.promise, fault.to) for fault in judge(night.record, END)], [(3, 'post')])

    def test_a_lost_page_of_an_alert_that_has_ended(self):
        for (lost, promises), trouble in itertools.product((('', []), ('pagerduty2', [3]), ('ann', [4])), (JOINING, 'slack')):
            night = Night().add_occurrence(110, BRIEF + 0.5, set(RECEIVERS) - {lost})
            night.record.troubles.append(Span(109, 115, trouble))
            self.assertEqual(night.list_promises(), promises)

    def test_a_late_message(self):
        self.assert_always_found({3, 4}, lambda night, to: night.remove(to, 10).add(make_message(to, 10, 3 * ALLOWANCE + 1)))
        self.assert_always_found({3, 4}, lambda night, to: night.remove(to, 10).add(make_message(to, 10, ALLOWANCE + 1)), late=True)

    def test_an_early_step(self):
        self.assertEqual(Night().remove('eva', 10).add(make_message('eva', 10, 1)).list_promises(), [4])

    def test_a_repeated_message(self):
        self.assert_always_found({6}, lambda night, to: night.add(make_message(to, 50, 30)))
        self.assert_always_found({6}, lambda night, to: night.add(*(make_message(to, 50, delay) for delay in (1, 2, 3))))

    def test_a_late_change_of_a_group_excuses_one_repeat(self):
        for delays, promises in ([30.5], []), ([30.5, 31.5], [6]):
            night = Night().add(*(make_message('post-groups', 50, delay) for delay in delays))
            other = night.record.alerts['h2.cpu'] = Alert('h2.cpu', night.alert.rule, 'h2')
            other.holds.append(Span(0, 80, what='silence'))
            self.assertEqual(night.list_promises(), promises)

    def test_each_side_of_a_partition_sends_a_change_of_a_group_once(self):
        for fault, senders, promises in ('partition', 'abba', []), ('partition', 'aaaa', [6]), ('partition', 'abbab', [6]), ('none', 'ab', [6]):
            night = Night(fault, 50).add(*(make_message('post-groups', 50, 2.5 + i, sender) for i, sender in enumerate(senders)))
            other = night.record.alerts['h2.cpu'] = Alert('h2.cpu', night.alert.rule, 'h2')
            other.holds.append(Span(0, 52, what='silence'))
            self.assertEqual(night.list_promises(), promises, senders)

    def test_a_group_lists_an_acknowledged_alert_only_with_the_news_of_another(self):
        for silenced_until, promises in (80, []), (5, [5, 6]):
            night = Night().add(Message(80.5, 'post-groups', CRITICAL, 80))
            night.alert.holds.append(Span(60, 89, 'ben', CRITICAL))
            other = night.record.alerts['h2.cpu'] = Alert('h2.cpu', night.alert.rule, 'h2')
            other.holds.append(Span(0, silenced_until, what='silence'))
            self.assertEqual([fault.promise for fault in judge(night.record, END) if fault.to == 'post-groups'], promises)

    def test_an_old_event_after_a_newer_one(self):
        self.assert_always_found({9}, lambda night, to: night.add(make_message(to, 10, 52), make_message(to, 50, 12.5)))

    def test_a_false_problem_that_is_taken_back_at_once(self):
        self.assert_always_found({9}, lambda night, to: night.add(Message(121.2, to, CRITICAL, 121), Message(122.2, to, OK, 122)))

    def test_a_false_recovery_that_is_taken_back_at_once(self):
        self.assert_always_found({7}, lambda night, to: night.add(Message(53, to, OK, 53), make_message(to, 50, 3.5)))

    def test_a_message_to_a_handler_of_another_topic(self):
        self.assertEqual(Night().add(make_message('other', 50)).list_promises(), [9])

    def test_a_problem_during_a_silence_or_an_acknowledgement(self):
        for hold in 'silence', 'inhibition', 'ben':
            night = Night()
            night.alert.holds.append(Span(40, 95, hold, CRITICAL))
            self.assertEqual(night.list_promises(), [5])


class Allowances(unittest.TestCase):
    def test_each_one_is_documented(self):
        self.assertEqual([allowance for allowance in ALLOWANCES if not allowance.is_documented()], [])

    def test_a_page_may_be_dropped_if_its_alert_ends_while_it_has_to_wait(self):
        others = set(RECEIVERS) - {'pagerduty2'}
        self.assertEqual(Night().add_occurrence(110, BRIEF + 0.5, others, delay=2).list_promises(), [])
        for trouble in '', 'pagerduty2':
            night = Night().add_occurrence(110, BRIEF + 0.5, others)
            night.record.troubles.append(Span(109, 112, trouble))
            self.assertEqual(night.list_promises(), [])

    def test_a_kill_allows_one_repetition_of_what_the_killed_member_has_just_sent(self):
        def list_promises(begin, sender, *delays):
            night = Night('kill', begin).remove('post', 50).add(make_message('post', 50, sender=sender))
            return night.add(*(make_message('post', 50, delay) for delay in delays)).list_promises()

        self.assertEqual(list_promises(50, 'b', 1), [])
        self.assertEqual(list_promises(50, 'a', 1), [6])
        self.assertEqual(list_promises(50, 'b', 1, 2), [6])
        self.assertEqual(list_promises(55, 'b', 6), [6])
        self.assertEqual(list_promises(50, 'b', 30), [6])

    def test_a_partition_allows_the_copy_of_the_other_side_and_one_at_the_merge(self):
        self.assertEqual(Night('partition', 50).add(make_message('post', 50, 5, 'b'), make_message('post', 50, 8)).list_promises(), [])

    def test_the_slower_side_of_a_partition_may_send_a_level_of_that_time_late(self):
        self.assertEqual(Night('partition', 88).add(make_message('post', 50, 41, 'b'), make_message('post', 90, 2, 'b')).list_promises(), [])

    def test_a_step_repeats_a_message_once_and_only_for_the_person_on_call(self):
        def list_promises(is_on_call, *delays):
            night = Night().add(*(make_message('ben', 50, delay) for delay in delays))
            night.record.shifts += [Span(45, what='ben')] * is_on_call
            return night.list_promises()

        self.assertEqual(list_promises(True, STEPS['ben']), [])
        self.assertEqual(list_promises(False, STEPS['ben']), [6])
        self.assertEqual(list_promises(True, STEPS['ben'], 5), [6])
        self.assertEqual(list_promises(True, 30), [6])

    def test_a_renamed_handler_excuses_only_its_own_repetition(self):
        for to, promises in ('slack', []), ('post', [6]):
            night = Night().add(make_message(to, 50, 21))
            night.record.causes.append(Cause(NEW_HANDLER, Span(70, 70), to='slack'))
            self.assertEqual(night.list_promises(), promises)


class Coverage(unittest.TestCase):
    def check(self, night, note, passes):
        check_coverage(night.record, END, verdict := Verdict())
        self.assertEqual((verdict.notes, not verdict.findings), ([note], passes))

    def test_a_night_fails_if_under_half_of_its_occurrences_are_judged(self):
        self.check(night := Night().add_occurrence(100, 1), '1 of 2 occurrences judged', True)
        self.check(night.add_occurrence(110, 1), '1 of 3 occurrences judged', False)
        self.check(night.add_occurrence(120, BRIEF + 0.5), '2 of 4 occurrences judged', True)

    def test_an_occurrence_counts_only_if_both_the_pager_and_a_person_were_due(self):
        for trouble in '', 'pagerduty2', 'ann':
            night = Night()
            night.record.troubles.append(Span(0, 100, trouble))
            self.check(night, '0 of 1 occurrences judged', False)
        night = Night()
        night.alert.holds.append(Span(0, 100, 'silence'))
        self.check(night, '0 of 1 occurrences judged', False)

    def test_a_night_without_occurrences_fails(self):
        night = Night()
        night.record.alerts.clear()
        self.check(night, '0 of 0 occurrences judged', False)


if __name__ == '__main__':
    unittest.main()
