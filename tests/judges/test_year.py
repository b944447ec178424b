#!/usr/bin/env python3
"""The verdict of the judge `year` reports each kind of fault, and its plans have each kind of event."""
import pathlib
import sys
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'e2e'))
from verdict import Verdict  # noqa: E402
from year.gaps import RETURN, Series, make_readings  # noqa: E402
from year.judge import PAGERDUTY, Page, Problem, judge_year  # noqa: E402
from year.plan import EVENTS_A_YEAR, make_plan  # noqa: E402

FIRST, SECOND = Page(200, 'ann', ('a',)), Page(500, 'ben', ('a',))


def list_findings(*pages, escalates=False, open_alerts=()):
    verdict = Verdict()
    judge_year([Problem('outage', 'a', 100, 1000, escalates)], pages, open_alerts, verdict)
    return [kind for kind, _ in verdict.findings]


class Year(unittest.TestCase):
    def test_a_problem_pages_once_while_it_lasts(self):
        self.assertEqual(list_findings(FIRST), [])
        self.assertEqual(list_findings(), ['missing'])
        self.assertEqual(list_findings(FIRST, FIRST), ['needless'])
        self.assertEqual(list_findings(FIRST, SECOND), ['needless'])
        self.assertEqual(list_findings(FIRST._replace(alerts=('a', 'b'))), ['needless'])
        for time in 99, 1001:
            self.assertEqual(list_findings(FIRST._replace(time=time)), ['needless', 'missing'])

    def test_an_escalation_pages_one_more_person_in_due_time(self):
        self.assertEqual(list_findings(FIRST, SECOND, escalates=True), [])
        self.assertEqual(list_findings(FIRST, SECOND, Page(800, 'eva', ('a',)), escalates=True), ['needless'])
        for wrong in SECOND._replace(time=300), SECOND._replace(receiver='ann'), SECOND._replace(receiver=PAGERDUTY):
            self.assertEqual(list_findings(FIRST, wrong, escalates=True), ['needless', 'missing'])

    def test_no_alert_stays_open(self):
        self.assertEqual(list_findings(FIRST, open_alerts=[{'topic': 'ops', 'id': 'a', 'level': 'WARNING'}]), ['stale'])

    def test_only_a_gap_of_an_hour_in_the_timestamps_is_a_new_problem(self):
        def list_problems(**faults):
            return Series('rule', 'a', make_readings(**faults)).list_problems()
        self.assertEqual(list_problems(pause=range(60, RETURN)), [0, RETURN])
        self.assertEqual(list_problems(pause=range(60, 3000)), [0])
        self.assertEqual(list_problems(delay=range(60, RETURN)), [0])

    def test_each_plan_has_all_kinds_of_events(self):
        for weeks in range(4, 53):
            for seed in range(20):
                self.assertEqual({event.kind for event in make_plan(seed, weeks) if 1 <= event.week <= weeks}, set(EVENTS_A_YEAR))


if __name__ == '__main__':
    unittest.main()
