#!/usr/bin/env python3
"""The verdict of the judge `rig` reports each planted fault, and its allowances cover only what their fault touches."""
import math
import pathlib
import sys
import unittest
from collections import Counter
from datetime import datetime, timezone
from types import SimpleNamespace

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'e2e'))
from rig.allowances import ALLOWANCES  # noqa: E402
from rig.feeds import Point  # noqa: E402
from rig.receiver import Arrival  # noqa: E402
from rig.report import Facts, judge  # noqa: E402
from rig.scenarios import SILENT, Scenario  # noqa: E402
from rig.tasks import HANDLERS  # noqa: E402
from rig.windows import EVERY, PERIOD  # noqa: E402
from verdict import Verdict  # noqa: E402

SECONDS, BEGIN, END = 120, 30.05, 50.05  # A point is written each second, and the fault lasts from BEGIN to END.
BEFORE, INSIDE, AFTER = 10, 40, 100  # the numbers of points, which are also their times
FAULTS = 'none', 'kill', 'freeze', 'partition', 'all down'
SITUATIONS = [(fault, handler, seq) for fault in FAULTS for handler in HANDLERS for seq in (BEFORE, INSIDE, AFTER)]


def make_arrival(handler, seq, delay=0.02, sender='a'):
    return Arrival(seq + delay, handler, 'web0', seq, '', sender, True, seq + delay + 0.01, '', Point('web0', seq).level)


def make_window(end, count):
    return Arrival(end, 'windows', 'web0', count, '', 'a', True, end, datetime.fromtimestamp(end, timezone.utc).isoformat(), 'OK')


class Run:
    """The facts of a run in which each event has arrived once and at once. The fault hits the member `a`."""

    def __init__(self, fault):
        self.fault = fault
        self.journal = [make_arrival(handler, seq) for handler in HANDLERS for seq in range(SECONDS)]
        self.windows = [make_window(end, min(end, PERIOD)) for end in range(EVERY, SECONDS, EVERY)]

    def remove(self, handler, seq):
        self.journal.remove(make_arrival(handler, seq))
        return self

    def add(self, *arrivals):
        self.journal += arrivals
        return self

    def delay(self, handler, seq, seconds):
        """The later events of the ID wait behind the delayed one, so that the order stays."""
        for n in range(seconds + 1):
            self.remove(handler, seq + n).add(make_arrival(handler, seq + n, seconds - n + 0.02 + n / 100))
        return self

    def list_findings(self):
        def during(*faults):
            return [(BEGIN, END)] * (self.fault in faults)

        members = [SimpleNamespace(name=name, address=name, log=pathlib.Path(__file__).with_suffix('.no-log'), strikes=[], freezes=[])
                   for name in 'abc']
        members[0].strikes, members[0].freezes = [begin for begin, _ in during('kill', 'freeze', 'all down')], during('freeze')
        feed = SimpleNamespace(began=0, every=0.1, newest=Counter(web0=SECONDS), offered={Point('web0', n): n for n in range(SECONDS)},
                               times={'web0': [n * 10**9 for n in range(SECONDS)]}, unheard=[])
        facts = Facts(SimpleNamespace(journal=self.journal, well_since=[0]), SimpleNamespace(journal=self.windows), feed,
                      SimpleNamespace(untrue=[], asked=0), members, splits=during('partition'), returned_apart=[], returns=[],
                      outages=during('all down'), disturbances=during(*FAULTS[1:]), late=0, bytes_per_id=0)
        verdict = Verdict()
        judge(Scenario('', '', 'telegraf', (), SECONDS, SILENT), facts, verdict)
        return [kind for kind, _ in verdict.findings]


class PlantedFaults(unittest.TestCase):
    def assert_always_found(self, kind, plant):
        for fault, handler, seq in SITUATIONS:
            with self.subTest(fault=fault, handler=handler, seq=seq):
                self.assertIn(kind, plant(Run(fault), handler, seq).list_findings())

    def test_a_right_run_has_no_finding(self):
        for fault in FAULTS:
            self.assertEqual(Run(fault).list_findings(), [])

    def test_a_lost_event(self):
        self.assert_always_found('lost', Run.remove)

    def test_an_event_that_is_later_than_the_fault_allows(self):
        self.assert_always_found('pause', lambda run, handler, seq: run.delay(handler, seq, math.ceil(SILENT.pause) + 1))

    def test_an_event_that_its_sender_repeats(self):
        self.assert_always_found('twice', lambda run, handler, seq: run.add(make_arrival(handler, seq, 0.5)))

    def test_an_event_that_is_overtaken(self):
        self.assert_always_found('out of order', lambda run, handler, seq: run.remove(handler, seq).add(make_arrival(handler, seq, 1.1)))

    def test_an_event_with_a_wrong_level_or_of_an_unknown_host(self):
        self.assert_always_found('false', lambda run, handler, seq: run.remove(handler, seq).add(make_arrival(handler, seq)._replace(level='OK')))
        self.assert_always_found('false', lambda run, handler, seq: run.add(make_arrival(handler, seq)._replace(id='web9')))

    def test_a_window_that_is_missing_or_has_a_point_too_many_or_too_few(self):
        for fault, end in ((fault, end) for fault in FAULTS for end in (20, INSIDE, AFTER)):
            for wrong in [], [make_window(end, PERIOD + 1)], [make_window(end, PERIOD - 1)]:
                run = Run(fault)
                run.windows = [window for window in run.windows if window.time != end] + wrong
                self.assertEqual(run.list_findings(), ['window miscounted'])


class Allowances(unittest.TestCase):
    def test_each_one_is_documented(self):
        self.assertEqual([allowance for allowance in ALLOWANCES if not allowance.is_documented()], [])

    def test_only_a_fault_allows_a_pause(self):
        for seq, findings in (BEFORE, ['pause']), (INSIDE, []), (AFTER, ['pause']):
            self.assertEqual(Run('freeze').delay('topic', seq, 5).list_findings(), findings)

    def test_only_the_delivery_in_progress_is_repeated_after_a_kill(self):
        self.assertEqual(Run('kill').add(make_arrival('topic', 30, 0.5, 'b')).list_findings(), [])
        self.assertIn('twice', Run('kill').add(make_arrival('topic', 29, 1.5, 'b')).list_findings())
        self.assertIn('twice', Run('kill').add(make_arrival('topic', 30, 0.5, 'b'), make_arrival('topic', 30, 0.6, 'b')).list_findings())
        self.assertIn('twice', Run('kill').add(make_arrival('topic', 30, AFTER - 30, 'b')).list_findings())

    def test_a_kill_excuses_no_copy_that_came_before_it(self):
        self.assertIn('twice', Run('kill').add(make_arrival('topic', 30, 0.01, 'b')).list_findings())

    def test_a_partition_allows_one_copy_from_the_other_side(self):
        for seq, findings in (BEFORE, ['twice']), (INSIDE, []), (AFTER, ['twice']):
            self.assertEqual(Run('partition').add(make_arrival('topic', seq, 0.5, 'b')).list_findings(), findings)
        copies = make_arrival('topic', INSIDE, 0.5, 'b'), make_arrival('topic', INSIDE, 0.6, 'b')
        self.assertEqual(Run('partition').add(*copies).list_findings(), ['twice'])

    def test_only_the_latest_event_is_repeated_at_a_merge(self):
        self.assertEqual(Run('partition').add(make_arrival('topic', 50, 0.5)).list_findings(), [])
        self.assertIn('twice', Run('partition').add(make_arrival('topic', 47, 3.5)).list_findings())

    def test_only_the_last_event_before_all_members_are_down_may_be_lost(self):
        self.assertEqual(Run('all down').remove('topic', 30).list_findings(), [])
        self.assertEqual(Run('all down').remove('topic', 29).list_findings(), ['lost'])
        self.assertEqual(Run('kill').remove('topic', 30).list_findings(), ['lost'])


if __name__ == '__main__':
    unittest.main()
