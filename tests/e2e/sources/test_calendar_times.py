"""Heartbeats and silences that follow the calendar: cron, one date, and a day such as the second Tuesday."""
import datetime
import pathlib
import sys
import unittest
import zoneinfo

from cluster import Cluster, Sink, wait_delivered, wait_equal, wait_for

BUILD = pathlib.Path(sys.argv[1]).resolve()
TOKYO = zoneinfo.ZoneInfo('Asia/Tokyo')
OCCURRENCES = ['first', 'second', 'third', 'fourth', 'fifth']


class CalendarTimes(unittest.TestCase):
    def setUp(self):
        self.sink = Sink()
        self.addCleanup(self.sink.close)
        cluster = self.enterContext(Cluster(BUILD, ('server',)))
        self.server, self.site = cluster.start().members[0], cluster.folder / 'site'
        self.write('handlers/hook', f'{{topic: db, id: hook, kind: post, options: {{url: "{self.sink.url}"}}}}')

    def write(self, name, text):
        path = self.site / f'{name}.yaml'
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)

    def run_client(self, *args):
        return self.server.client('kapacitor', *args)[1]

    def test_a_missed_run_alerts_and_a_ping_counts_until_the_next_run(self):
        self.write('heartbeats/backup', "{cron: '*/2 * * * * * *', grace: 1s, topic: db}")
        self.run_client('apply', self.site)
        alert = wait_for('the alert', self.sink.all, 30)[0].event
        self.assertIn('within 1s of each run at "*/2 * * * * * *" in UTC', alert['details'])

        start = (datetime.datetime.now(TOKYO) + datetime.timedelta(hours=12)).replace(second=0, microsecond=0)
        self.write('heartbeats/backup', f'cron: {start.minute} {start.hour} * * *\nzone: Asia/Tokyo\ntopic: db\n')
        self.run_client('apply', self.site)
        self.run_client('heartbeat', 'ping', 'backup')
        wait_equal('the recovery', lambda: [delivery.event['level'] for delivery in self.sink.all()], ['CRITICAL', 'OK'])
        self.assertEqual(datetime.datetime.fromisoformat(self.server.get('/alerts/heartbeats/backup')['due']), start + datetime.timedelta(hours=1))
        self.assertIn(f'1h after {start.minute} {start.hour} * * * Asia/Tokyo', self.run_client('heartbeat', 'list'))
        self.run_client('export', self.site.parent / 'export')
        self.assertIn('2 unchanged', self.run_client('apply', self.site.parent / 'export'))

    def test_files_silence_only_their_date_or_their_day_of_the_month(self):
        now = datetime.datetime.now(TOKYO)
        began, hours = now - datetime.timedelta(hours=1), datetime.timedelta(hours=1)
        times = f'{began:%A %H:%M}-{now + hours:%H:%M}'
        week = (began.day - 1) // 7
        for name, text in {'today': f'starts: {began:%F %R}\nexpires: {now + hours:%F %R}',
                           'later': f'starts: {now + hours:%F %R}\nexpires: {now + 50 * hours:%F}',
                           'this-week': f'windows: {OCCURRENCES[week]} {times}',
                           'other-week': f'windows: {OCCURRENCES[week - 1]} {times}'}.items():
            self.write(f'silences/{name}', f'tags: {{host: {name}}}\nzone: Asia/Tokyo\n{text}\n')
        self.run_client('silence', 'add', 'host=by-hand', '1h', '-starts', f'{now + hours:%F %R}', '-zone', 'Asia/Tokyo')
        self.run_client('apply', '-prune', self.site)
        self.assertEqual(len(self.server.get('/alerts/silences')['silences']), 5)
        self.run_client('export', self.site.parent / 'export')
        for folder in self.site, self.site.parent / 'export':
            self.assertIn('0 added, 0 changed, 0 removed, 5 unchanged', self.run_client('apply', '-prune', folder))

        alerts = [{'labels': {'alertname': 'Down', 'topic': 'db', 'host': host}} for host in ('today', 'this-week', 'later', 'other-week')]
        self.assertEqual(self.server.request('POST', '/api/v2/alerts', alerts)[0], 200)
        wait_for('two alerts', lambda: len(self.sink.all()) >= 2)
        wait_delivered([self.server])
        self.assertEqual(sorted(delivery.event['data']['series'][0]['tags']['host'] for delivery in self.sink.all()), ['later', 'other-week'])
        self.run_client('silence', 'add', 'host=patched', '-window', 'second Tuesday 22:00-02:00')
        self.assertIn('2nd tue 22:00-02:00', self.run_client('silence', 'list'))

    def test_a_date_that_ends_before_it_starts_is_refused(self):
        self.write('silences/patch', 'topic: db\nstarts: 2040-03-13 22:00\nexpires: 2040-03-13 02:00\n')
        self.assertIn('must be after', self.server.client('kapacitor', 'check', self.site, check=False)[1])


if __name__ == '__main__':
    unittest.main()
