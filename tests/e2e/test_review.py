#!/usr/bin/env python3
"""The report of any range within the history, with a filter, and its pages by day and by person.

usage: test_review.py DEBUG_BUILD [RELEASE_BUILD] [unittest arguments]   (the second is used: libfaketime and sanitizers exclude each other)
"""
import datetime
import json
import os
import pathlib
import re
import sys
import time
import unittest
import unittest.mock

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, Sink, wait_delivered, wait_for, wait_one_view  # noqa: E402
from endpoint import Endpoint  # noqa: E402

BUILD = [pathlib.Path(a).resolve() for a in sys.argv[1:3] if pathlib.Path(a).is_dir()][-1]
LIBRARY = next(pathlib.Path('/usr/lib').glob('*/faketime/libfaketimeMT.so.1'))
TODAY = datetime.datetime.now(datetime.UTC).replace(hour=0, minute=0, second=0, microsecond=0)
TASK = '''dbrp "machine"."autogen"
stream|from().measurement('{0}').groupBy('host', 'team')|alert().id('{{{{ .Tags.host }}}}').stateChangesOnly()
    .warn(lambda: "v" > 80).crit(lambda: "v" > 90).topic('{0}')'''


def days_ago(days, hour=0):
    return TODAY - datetime.timedelta(days=days, hours=-hour)


class History(unittest.TestCase):
    """Ann is on call for the team db, and Ben for the team web."""

    def start(self, names=('server',), at=None, config=''):
        self.sink = Sink()
        self.addCleanup(self.sink.close)
        self.cluster = self.enterContext(Cluster(BUILD, names, config))
        self.cluster.ends_by_kill = False  # libfaketime would leave its files in /dev/shm
        self.server = self.cluster.members[0]
        self.run_at(at)
        if names[1:]:
            wait_one_view(self.cluster.join().members)
        for team, person in ('db', 'ann'), ('web', 'ben'):
            self.server.post('/oncall/people', {'id': person, 'contacts': [{'kind': 'post', 'options': {'url': self.sink.url}}]})
            self.server.post('/oncall/schedules', {'id': team, 'rotations': [{'people': person}], 'steps': [{'notify': 'on-call'}], 'repeat': 'never'})
            for topic in 'disk', 'cpu':
                self.server.post(f'/alerts/topics/{topic}/handlers', {'id': team, 'kind': 'oncall', 'match': f'"team" == \'{team}\'', 'options': {'schedule': team}})
        for name in 'disk', 'cpu':
            self.server.post('/tasks', {'id': name, 'status': 'enabled', 'script': TASK.format(name)})

    def run_at(self, moment):
        """Restarts the members with their clocks at this time, or with the real one."""
        for member in self.cluster.members:
            if member.process:
                member.stop()
            command = type(member).command(member)
            if moment:
                command = ['env', f'LD_PRELOAD={LIBRARY}', f'FAKETIME={int(moment.timestamp() - time.time()):+d}s', 'FAKETIME_DONT_FAKE_MONOTONIC=1',
                           'FAKETIME_FORCE_MONOTONIC_FIX=0', *command]
            member.command = lambda command=command: command
            member.start()

    def write(self, *lines):
        """Each line causes one notification."""
        members = [m for m in self.cluster.members if m.process.poll() is None]
        wait_for('the tasks run', lambda: all(len(m.running()) == 2 for m in members))
        for line in lines:
            n = len(self.sink.all())
            members[0].write(line + '\n')
            wait_for(line, lambda: len(self.sink.all()) > n, 30)
            wait_delivered(members)

    def write_three_weeks(self):
        self.start(at=days_ago(20, 3))
        self.write('disk,host=db-1,team=db v=95', 'disk,host=db-1,team=db v=1', 'disk,host=old,team=web v=85')
        self.run_at(days_ago(12, 14))
        self.write('disk,host=old,team=web v=1', 'cpu,host=db-1,team=db v=85', 'cpu,host=db-1,team=db v=1', 'cpu,host=web-1,team=web v=95')
        self.run_at(days_ago(2, 23))
        self.write('disk,host=db-2,team=db v=95', 'disk,host=db-2,team=db v=1')
        self.run_at(None)

    def get_report(self, *args, member=None):
        return json.loads((member or self.server).client('kapacitor', 'alert', 'report', '-json', *args)[1])

    def summarize(self, *args, member=None):
        report = self.get_report(*args, member=member)
        return (sorted(i['name'] for i in report['open']), sorted(i['name'] for i in report['ended']),
                {r['name']: (r['pages'], r['at-night']) for r in report['receivers']})


class Review(History):
    def test_any_range_of_the_history_with_the_filter_of_the_list(self):
        self.write_three_weeks()
        self.assertEqual(self.summarize(), (['web-1: cpu'], [], {}))
        self.assertEqual(self.summarize('-last', '30d'),
                         (['web-1: cpu'], ['db-1: cpu', 'db-1: disk', 'db-2: disk', 'old: disk'], {'ann': (3, 2), 'ben': (2, 1)}))
        report = self.get_report('-last', '30d')
        self.assertEqual({d['day']: (d['pages'], d['at-night']) for d in report['days'] if d['pages']},
                         {f'{days_ago(20):%F}': (2, 2), f'{days_ago(12):%F}': (2, 0), f'{days_ago(2):%F}': (1, 1)})
        self.assertEqual((len(report['days']), report['messages']), (31, 9))
        self.assertEqual({i['name']: i['messages'] for i in report['ended']}['db-1: disk'], 2)

        self.assertEqual(self.summarize('-last', '30d', 'team=db'), ([], ['db-1: cpu', 'db-1: disk', 'db-2: disk'], {'ann': (3, 2)}))
        self.assertEqual(self.summarize('-last', '30d', 'host=db-1', 'level=critical'), ([], ['db-1: disk'], {'ann': (1, 1)}))
        self.assertEqual(self.summarize('team=web'), (['web-1: cpu'], [], {}))
        self.assertEqual(self.summarize('-from', f'{days_ago(21):%F}', '-to', f'{days_ago(19):%F}'), ([], ['db-1: disk', 'old: disk'], {'ann': (1, 1), 'ben': (1, 1)}))
        # This alert has no change within the range.
        self.assertEqual(self.summarize('-last', '2d', '-to', f'{days_ago(15):%F}', 'team=web'), ([], ['old: disk'], {}))
        # In Tokyo, only the pages of 14:00 UTC were at night.
        self.assertEqual(self.summarize('-last', '30d', '-zone', 'Asia/Tokyo')[2], {'ann': (3, 1), 'ben': (2, 1)})

        text = self.server.client('kapacitor', 'alert', 'report', '-last', '30d')[1]
        self.assertRegex(text, rf'{days_ago(20):%F} +2 +2 +##\n(.*\n){{7}}{days_ago(12):%F} +2 +0 +==\n')
        self.assertRegex(text, r'Person or handler +Pages +At night\nann +3 +2\nben +2 +1\n')
        self.assertIn(f'The history begins at {days_ago(20):%F}', text)

    def test_a_chosen_range_is_printed(self):
        self.start()
        text = self.server.client('kapacitor', 'alert', 'report', '-zone', 'Asia/Tokyo', '-from', f'{days_ago(3):%F}', '-to', f'{days_ago(2):%F} 09:00')[1]
        self.assertEqual(text.splitlines()[:2], [f'From {days_ago(3):%F} 00:00 JST to {days_ago(2):%F} 09:00 JST', 'No alerts in this range.'])

    def test_printed_times_are_typed_back(self):
        self.write_three_weeks()
        self.write('cpu,host=db-9,team=db v=95', 'cpu,host=db-9,team=db v=1')
        begun = {i['name']: i['begun'][:16] for i in self.get_report('-last', '30d')['ended']}
        for flags in (), ('-zone', 'America/St_Johns'):
            with unittest.mock.patch.dict(os.environ, TZ='Asia/Tokyo'):
                text = self.server.client('kapacitor', 'alert', 'report', '-last', '30d', *flags)[1]
                for name in 'db-1: disk', 'db-2: disk', 'db-9: cpu':
                    printed = re.search(rf'{name} +(.*?\d\d:\d\d{" -0[23]30" if flags else " [+]0900"})', text)[1]
                    self.assertEqual(self.get_report('-from', printed)['from'][:16], begun[name], printed)
                self.assertEqual(self.server.client('kapacitor', 'alert', 'why', '-at', printed, 'cpu/web-1')[0], 0)

    def test_on_a_terminal_an_offset_does_not_look_like_a_range_and_is_typed_back(self):
        self.start()
        self.write('disk,host=db-1,team=db v=95')
        begun = self.get_report()['open'][0]['begun'][:16]
        text = self.server.client_on_terminal('alert', 'report', '-zone', 'America/Panama')
        self.assertRegex(text, r'since (\w+ )?\d\d:\d\d -0500  ')
        self.assertEqual(self.get_report('-from', re.search(r'since (.*?)  ', text)[1])['from'][:16], begun)

    def test_the_pages_of_all_members_count_once(self):
        self.start(('serverA', 'serverB', 'serverC'))
        self.write('disk,host=same,team=db v=95', 'cpu,host=same,team=web v=95')

        def count(member, *args):
            return {name: pages for name, (pages, _) in self.summarize('-last', '10d', *args, member=member)[2].items()}
        for member in self.cluster.members:
            wait_for('both pages', lambda: count(member) == {'ann': 1, 'ben': 1})
            wait_for('the other topic has the same ID', lambda: count(member, 'team=db') == {'ann': 1})

    def test_an_acknowledgement_at_a_paging_service_is_no_page(self):
        requests = []
        service = Endpoint(lambda request: requests.append(request) or (202, b'{}'))
        self.addCleanup(service.close)
        self.start(config=f'[pagerduty2]\nenabled = true\nrouting-key = "k"\nurl = "{service.url}"\n')
        self.server.post('/alerts/topics/disk/handlers', {'id': 'pd', 'kind': 'pagerduty2'})
        for n in 3, 6:
            self.write('disk,host=db-1,team=db v=95')
            self.server.post('/alerts/take', {'alerts': [{'topic': 'disk', 'id': 'db-1'}], 'by': 'ann'})
            wait_for('the acknowledgement', lambda: len(requests) == n - 1)
            self.write('disk,host=db-1,team=db v=1')
        wait_for('the history has all', lambda: len([d for d in self.server.get('/alerts/deliveries?done=true&handler=pd')['deliveries'] if d['state'] == 'sent']) == 6)
        self.assertEqual(self.get_report()['pages'], 4)
        self.assertEqual([(r['name'], r['is-person'], r['pages']) for r in self.get_report()['receivers']], [('ann', True, 2), ('disk/pd', False, 2)])

    def test_invalid_ranges_are_refused(self):
        self.start()
        for query in ('last=1001d', 'last=99999w', 'last=-1h', 'last=soon', 'from=yesterday', 'from=1700-01-01T00:00:00Z', 'from=2200-01-01T00:00:00Z',
                      f'from={days_ago(1):%FT%TZ}&to={days_ago(2):%FT%TZ}', f'from={days_ago(1):%FT%TZ}&last=1h', 'zone=Mars/Olympus', 'zone=' + 'x' * 65,
                      'filter=host=~(', 'filter=' + 'a+' * 65):
            self.assertEqual(self.server.request('GET', '/kapacitor/v1/alerts/report?' + query)[0], 400, query)
        self.assertEqual(len(self.server.get('/alerts/report?last=1000d')['days']), 1001)
        self.assertEqual(self.server.get('/alerts/report?to=1700-01-01T00:00:00Z')['ended'], [])
        self.assertIn('is no time', self.server.client('kapacitor', 'alert', 'report', '-from', 'soon', check=False)[1])
        self.assertEqual(self.server.client('kapacitor', 'alert', 'report')[1],
                         'No alerts in the last 12h.\nFailed notifications: 0.  Silences that end in the next 12h: 0.\n')


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + [a for a in sys.argv[1:] if not pathlib.Path(a).is_dir()], verbosity=2)
