"""A repeated post stores only its new times, and these survive a kill."""
import contextlib
import datetime
import json
import pathlib
import sqlite3
import sys
import time
import unittest

from cluster import Cluster, kill_together, wait_equal, wait_one_view, wait_stored

BUILD = pathlib.Path(sys.argv[1]).resolve()
ALERTS = 40


def format_time(seconds):
    return datetime.datetime.fromtimestamp(seconds, datetime.timezone.utc).strftime('%Y-%m-%dT%H:%M:%SZ')


def list_alerts(member):
    return json.loads(member.request('GET', '/api/v2/alerts')[1])


def read_stored_rows(member):
    with contextlib.closing(sqlite3.connect(member.folder / 'data/alert.db')) as db:
        return [blob for blob, in db.execute("SELECT blob FROM state WHERE topic = 'alertmanager'")]


class Reposts(unittest.TestCase):
    def setUp(self):
        self.began = int(time.time())

    def post(self, members, hours, summary='The node is down', sender=0):
        """Posts alerts that end after so many hours, waits until all members have stored them, and returns their list."""
        ends = format_time(self.began + hours * 3600)
        alerts = [{'labels': {'alertname': 'Down', 'instance': f'n{i}:9100'}, 'annotations': {'summary': summary}, 'endsAt': ends,
                   'startsAt': format_time(self.began - sender), 'generatorURL': f'http://prometheus{sender}.example.com'} for i in range(ALERTS)]
        self.assertEqual(members[0].request('POST', '/api/v2/alerts', alerts)[0], 200)
        for member in members:
            wait_equal(f'the ends on {member.hostname}', lambda m=member: [alert['endsAt'].replace('.000', '') for alert in list_alerts(m)],
                       [ends] * ALERTS, 60)
        wait_stored(members)
        return sorted(list_alerts(members[0]), key=lambda alert: alert['fingerprint'])

    def check_after_kill(self, members, expected):
        """Starts each member alone, so that it has only its own disk."""
        kill_together(members)
        for member in members:
            member.start()
            wait_equal(f'the alerts on {member.hostname}', lambda m=member: sorted(list_alerts(m), key=lambda alert: alert['fingerprint']),
                       expected, 60)
            member.stop()

    def check_stored_end(self, member, hours):
        end = format_time(self.began + hours * 3600).encode()
        self.assertEqual([end in row for row in read_stored_rows(member)], [True] * ALERTS)

    def test_a_row_is_stored_again_only_for_a_new_text(self):
        members = self.enterContext(Cluster(BUILD, ('a',))).start().members
        self.post(members, 1)
        self.post(members, 2, 'The node is still down')
        self.post(members, 4, 'The node is still down')
        self.check_after_kill(members, self.post(members, 3, 'The node is still down'))
        self.check_stored_end(members[0], 2)

    def test_two_senders_that_take_turns_store_only_their_times(self):
        members = self.enterContext(Cluster(BUILD, ('a',))).start().members
        for hours in range(1, 7):
            latest = self.post(members, hours, sender=hours % 2)
        self.check_after_kill(members, latest)
        self.check_stored_end(members[0], 2)

    def test_each_member_has_the_latest_end_after_a_kill(self):
        members = self.enterContext(Cluster(BUILD, ('a', 'b'))).start().join().members
        wait_one_view(members)
        long_summary = 'The node is down. ' * 50  # Its rows are stored compressed.
        self.post(members, 1, long_summary)
        self.check_after_kill(members, self.post(members, 2, long_summary))


if __name__ == '__main__':
    unittest.main()
