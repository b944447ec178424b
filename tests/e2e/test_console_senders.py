#!/usr/bin/env python3
"""How the console declares a heartbeat, pages by hand, warns of a lost page, and shows an alert that has expired.

usage: test_console_senders.py DEBUG_BUILD [RELEASE_BUILD] [unittest arguments]
"""
import datetime
import pathlib
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import wait_equal, wait_for  # noqa: E402
from test_first_rule import Page  # noqa: E402

MARKUP = '<img src=x onerror=alert(1)> fails'


class Senders(Page):
    def add_schedule(self):
        self.member.post('/oncall/people', {'id': 'ann', 'contacts': [{'kind': 'post', 'options': {'url': self.sink.url}}]})
        self.member.post('/oncall/schedules', {'id': 'db', 'rotations': [{'people': ['ann']}]})

    def expect_levels(self, *levels):
        wait_equal('the notifications', lambda: [delivery.event['level'] for delivery in self.sink.all()], list(levels))

    def test_a_heartbeat_is_declared_changed_and_deleted(self):
        self.add_schedule()
        self.open('/tasks')
        self.click('Heartbeats')
        self.click('New heartbeat')
        for name, text in ('id', 'backup'), ('interval', '1s'), ('message', MARKUP), ('labels', 'team db'):
            self.fill(name, text)
        self.b.sees('/kapacitor/v1/alerts/ping/backup')
        self.click('Save')
        self.b.sees('Write labels such as')
        self.fill('labels', 'team=db site="New York"')
        self.click('Save')
        self.expect_levels('CRITICAL')
        self.open('/heartbeats', '1 heartbeat, 1 overdue', 'Overdue: no ping yet')
        self.shown('heartbeats')
        self.click('Edit backup')
        self.fill('interval', '25h')
        self.shown('heartbeat')
        self.click('Save')
        self.b.sees('after 25h')
        heartbeat = self.member.get('/alerts/heartbeats/backup')
        self.assertEqual((heartbeat['topic'], heartbeat['message'], heartbeat['labels']), ('schedule:db', MARKUP, {'team': 'db', 'site': 'New York'}))
        self.click('Edit backup')
        for name, text in ('cron', '0 2 * * mon-fri'), ('zone', 'Asia/Tokyo'), ('interval', '2h'):
            self.fill(name, text)
        self.click('Save')
        self.b.sees('2h after each run at 0 2 * * mon-fri (Asia/Tokyo)')
        self.click('Edit backup')
        self.click('Delete…')
        self.b.click('.prompt .primary')
        self.expect_levels('CRITICAL', 'OK')

    def test_a_change_that_stops_a_page_is_shown_before_it_is_made(self):
        self.add_schedule()
        path = '/alerts/topics/ops/handlers'
        self.member.post(path, {'id': 'db-page', 'kind': 'oncall', 'match': '"team" == \'db\'', 'options': {'schedule': 'db'}})
        alert = self.member.post('/alerts/raise', {'topic': 'ops', 'message': 'Orders are slow', 'labels': {'team': 'db'}})
        self.expect_levels('CRITICAL')
        self.open('/deliveries', 'db-page')
        self.click('db-page')
        self.click('Delete…')
        self.b.sees('1 alert would no longer page', alert['id'])
        self.b.press('Escape')
        self.fill('match', '"team" == \'DB\'')
        self.click('Save')
        self.b.sees('1 alert would no longer page: ops/db-page is not notified', alert['id'])
        self.shown('lost-page')
        self.assertIn("'db'", self.member.get(f'{path}/db-page')['match'])
        self.click('.prompt .primary')
        self.b.sees('db-page is saved')
        self.assertIn("'DB'", self.member.get(f'{path}/db-page')['match'])

    def test_a_page_by_hand_stays_open_until_it_is_ended(self):
        self.add_schedule()
        self.open('/')
        self.click('Page…')
        self.fill('message', MARKUP)
        self.b.sees('schedule db: ann')
        self.shown('page')
        self.click('Raise the alert')
        self.b.sees('Your name')
        self.b.type('ben\n')
        self.expect_levels('CRITICAL')
        self.b.sees(MARKUP, 'not acknowledged')
        self.shown('paged')
        self.click('End…')
        self.b.click('.prompt .primary')
        self.expect_levels('CRITICAL', 'OK')

    def test_an_expired_alert_is_marked(self):
        ends = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=1)
        posted = {'labels': {'alertname': 'DatabaseDown'}, 'updatedAt': (ends - datetime.timedelta(seconds=1)).isoformat(), 'endsAt': ends.isoformat()}
        self.assertEqual(self.member.request('POST', '/api/v2/alerts', [posted])[0], 200)
        wait_for('it expires', lambda: self.member.get('/alerts/events/alertmanager/DatabaseDown').get('expired'))
        self.open('/', 'no longer reported', 'The problem may still exist')


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + [a for a in sys.argv[1:] if not pathlib.Path(a).is_dir()], verbosity=2)
