#!/usr/bin/env python3
"""The judge `site` accepts only the promised repetitions after a pause, and bench/site can read its report."""
import pathlib
import runpy
import sys
import tempfile
import unittest

HERE = pathlib.Path(__file__).resolve().parent
sys.path.append(str(HERE.parent / 'e2e'))
from telegraf_site.notifications import Notifications, Pause  # noqa: E402
from verdict import Verdict  # noqa: E402

OPENS, CLOSES = ('disk_full', 1, 'CRITICAL', 970), ('disk_full', 1, 'OK', 5030)
RETURNS = ('disk_full', 1, 'CRITICAL', 5000)


class Returns(unittest.TestCase):
    def open_alert(self, pause_seconds, hosts=(1,), loses_points=True):
        notifications = Notifications(pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / 'journal')
        self.addCleanup(notifications.journal.close)
        notifications.expect([OPENS, CLOSES])
        self.assertEqual(notifications.judge_event(OPENS), 'right')
        notifications.pauses.append(Pause(set(hosts), 4995 - pause_seconds, 4995, loses_points))
        return notifications

    def test_an_open_alert_is_sent_again_once(self):
        notifications = self.open_alert(4000)
        self.assertEqual(notifications.judge_event(RETURNS), 'right')
        self.assertEqual(notifications.judge_event(('disk_full', 1, 'CRITICAL', 5001)), 'false')
        self.assertEqual(notifications.judge_event(CLOSES), 'right')
        self.assertNotIn('disk_full', notifications.count_missing(6000))

    def test_a_return_without_a_notification_is_a_loss(self):
        notifications = self.open_alert(4000)
        notifications.judge_event(CLOSES)
        self.assertEqual(notifications.count_missing(6000)['disk_full'], 1)

    def test_a_return_in_a_good_state_needs_only_the_recovery(self):
        notifications = self.open_alert(4000)
        rate = [('net_errors', 1, 'CRITICAL', 970), ('net_errors', 1, 'OK', 1010)]
        notifications.expect(rate)
        self.assertEqual([notifications.judge_event(key) for key in rate], ['right', 'right'])
        self.assertNotIn('net_errors', notifications.count_missing(6000))

    def test_a_short_pause_or_a_backlog_needs_no_repetition(self):
        for notifications in self.open_alert(3000), self.open_alert(4000, loses_points=False):
            notifications.judge_event(CLOSES)
            self.assertNotIn('disk_full', notifications.count_missing(6000))

    def test_other_repetitions_are_false(self):
        self.assertEqual(self.open_alert(4000, loses_points=False).judge_event(RETURNS), 'false')
        self.assertEqual(self.open_alert(3000).judge_event(RETURNS), 'false')
        self.assertEqual(self.open_alert(4000, hosts=(2,)).judge_event(RETURNS), 'false')
        self.assertEqual(self.open_alert(4000).judge_event(('disk_full', 1, 'CRITICAL', 5020)), 'false')
        self.assertEqual(self.open_alert(4000).judge_event(('io_bound', 1, 'CRITICAL', 5000)), 'false')


class Report(unittest.TestCase):
    def test_the_benchmark_reads_findings_with_and_without_a_property(self):
        parse_report = runpy.run_path(str(HERE.parent.parent / 'bench/site'))['parse_report']
        verdict = Verdict(notes=['wait:60\n  a remark: of the judge', '747 notifications; the judge took 5.9 s of processor time'])
        self.assertEqual(parse_report(verdict.format_report('site plain')), {'findings': [], 'notifications': 747})
        verdict.find('false', 'in wait:60: 2')
        verdict.find('lost')
        verdict.find('out of order', 'in wait:60: 1')
        self.assertEqual(parse_report(verdict.format_report('site plain'))['findings'], ['false', 'lost', 'out of order'])


if __name__ == '__main__':
    unittest.main()
