#!/usr/bin/env python3
"""Calendars of schedules: when they are requested, their stored copies, and the order of overrides.

usage: test_calendars.py DEBUG_BUILD [RELEASE_BUILD]
"""
import concurrent.futures
import datetime
import http.server
import pathlib
import signal
import sys
import threading
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
NOW = datetime.datetime.now(datetime.UTC)


def at(days, form='%Y-%m-%dT%H:%M:%SZ'):
    return (NOW + datetime.timedelta(days=days)).strftime(form)


def weeks_of(title):
    return (f'BEGIN:VCALENDAR\r\nVERSION:2.0\r\nBEGIN:VEVENT\r\nUID:1\r\nDTSTART:{at(-1, "%Y%m%dT%H%M%SZ")}\r\nDURATION:P7D\r\n'
            f'RRULE:FREQ=WEEKLY\r\nSUMMARY:{title}\r\nEND:VEVENT\r\nEND:VCALENDAR\r\n')


class Provider(http.server.ThreadingHTTPServer):
    """/NAME.ics is a calendar in which NAME is always on call; other paths are not found. Requests wait for `answers`."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.server.paths.append(self.path)
            self.server.agents.append(self.headers['User-Agent'])
            self.server.answers.wait()
            self.send_response(200 if self.path.endswith('.ics') else 404)
            self.end_headers()
            self.wfile.write(weeks_of(self.path[1:-4]).encode())

        def log_message(self, *args):
            pass

    def __init__(self):
        super().__init__(('127.0.0.1', 0), self.Handler)
        self.paths, self.agents, self.answers, self.url = [], [], threading.Event(), f'http://127.0.0.1:{self.server_port}'
        self.answers.set()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, request, client_address):
        """A member that stops closes its connections."""

    def close(self):
        self.answers.set()
        self.shutdown()
        self.server_close()


class Calendars(unittest.TestCase):
    PEOPLE = ('ann', 'ben', 'eva')

    def setUp(self):
        self.provider = Provider()
        self.addCleanup(self.provider.close)
        self.cluster = Cluster(BUILD, ('serverA',))
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.a = self.cluster.start().members[0]
        for name in self.PEOPLE:
            self.person(name)

    def person(self, name, **more):
        self.a.post('/oncall/people', {'id': name, 'contacts': [{'kind': 'post', 'options': {'url': self.provider.url}}], **more})

    def schedule(self, name):
        return next(s for s in self.a.get('/oncall')['schedules'] if s['id'] == name)

    def copies(self):
        return sorted(self.cluster.folder.glob('**/calendars/*'))

    def test_the_error_of_a_relative_path_says_where_it_starts(self):
        for name, path in ('relative', 'secret-token.ics'), ('absolute', str(self.cluster.folder / 'secret-token.ics')):
            self.a.post('/oncall/schedules', {'id': name, 'calendar': path})
            wait_for('the error', lambda n=name: 'No such file' in str(self.schedule(n)['problems']))
            problems = ' '.join(map(str, self.schedule(name)['problems']))
            self.assertEqual("relative to the server's working directory" in problems, name == 'relative', problems)
            self.assertNotIn('secret-token', problems)

    def test_a_silent_provider_delays_nothing(self):
        for name in self.PEOPLE:
            self.a.post('/oncall/schedules', {'id': name, 'calendar': f'{self.provider.url}/{name}.ics'})
            wait_for('the calendar', lambda n=name: self.schedule(n)['on-call'] == [n])
        self.assertEqual(self.provider.paths, ['/ann.ics', '/ben.ics', '/eva.ics'], 'only a schedule that was defined is read')
        self.assertEqual(self.a.stop(), 0)
        self.copies()[0].write_text(weeks_of('ann'))  # as version 0.2.0 stored it, without its address
        self.provider.answers.clear()
        self.a.start()
        self.assertEqual([self.schedule(n)['on-call'] for n in self.PEOPLE], [[n] for n in self.PEOPLE])
        wait_for('the requests run side by side', lambda: len(self.provider.paths) == 6)
        self.assertEqual(self.a.stop(), 0)

    def test_a_copy_belongs_to_its_address(self):
        good, bad = {'id': 'db', 'calendar': f'{self.provider.url}/ann.ics'}, {'id': 'db', 'calendar': f'{self.provider.url}/gone'}
        self.a.post('/oncall/schedules', good)
        wait_for('the calendar', lambda: self.schedule('db')['on-call'] == ['ann'])
        self.a.post('/oncall/schedules', {**bad, 'rotations': [{'people': 'eva'}]})
        wait_for('the failure', lambda: 'answered 404' in str(self.schedule('db')['problems']))
        self.assertEqual((self.schedule('db')['on-call'], self.copies()), (['eva'], []))
        self.a.post('/oncall/schedules', {**good, 'user-agent': 'Mozilla/5.0'})
        wait_for('the copy', self.copies)
        self.assertEqual([agent.split('/')[0] for agent in self.provider.agents], ['kapacitor', 'kapacitor', 'Mozilla'])
        self.a.request('DELETE', '/kapacitor/v1/oncall/schedules/db')
        wait_for('the copy goes with its schedule', lambda: not self.copies())

        self.a.post('/oncall/schedules', {'id': 'db', 'calendar': good['calendar'].replace('http', 'webcal')})
        wait_for('webcal is read by HTTPS', lambda: 'SSL' in str(self.schedule('db')['problems']))
        for calendar in 'ftp://example.org/a.ics', f'{self.provider.url}/a.ics {self.provider.url}/b.ics', [good['calendar']]:
            self.assertEqual(self.a.request('POST', '/kapacitor/v1/oncall/schedules', {'id': 'db', 'calendar': calendar})[0], 400)

    def test_entries_name_people_and_reach_any_date(self):
        path = self.cluster.folder / 'db.ics'
        path.write_text(weeks_of('On Call - Ben Miller - Database'))
        self.a.post('/oncall/schedules', {'id': 'db', 'calendar': str(path), 'rotations': [{'people': 'eva'}]})
        wait_for('the name is reported', lambda: 'there is no person "Ben Miller"' in str(self.schedule('db')['problems']))
        self.assertEqual(self.schedule('db')['on-call'], ['eva'])
        self.person('ben', names=['Ben Miller'])
        self.assertEqual((self.schedule('db')['on-call'], self.schedule('db')['problems']), (['ben'], []))
        later = self.a.get(f'/oncall/schedules/db/shifts?from={at(500)}&to={at(860)}')
        self.assertEqual([s['people'] for s in later['shifts']], [['ben']])
        self.assertIn(f'DTSTART:{at(-1, "%Y%m%dT%H%M%SZ")}\r\n', self.a.request('GET', '/kapacitor/v1/oncall/schedules/db.ics')[1])

    def write_calendar(self, *entries):
        """Each entry is its first day from now, its number of days, and further lines."""
        path = self.cluster.folder / 'team.ics'
        events = (f'BEGIN:VEVENT\nDTSTART:{at(day, "%Y%m%dT%H%M%SZ")}\nDURATION:P{days}D\n{lines}\nEND:VEVENT\n' for day, days, lines in entries)
        path.write_text(f'BEGIN:VCALENDAR\n{"".join(events)}END:VCALENDAR\n')
        return str(path)

    def test_the_guests_of_a_meeting_are_on_call_only_if_nobody_else_is(self):
        guests = '\nATTENDEE;CN=ann:mailto:a@example.org\nATTENDEE;CN=eva:mailto:e@example.org'
        calendar = self.write_calendar((-1, 2, 'SUMMARY:Sprint planning' + guests), (1, 1, 'SUMMARY:On call' + guests))
        for name, more, shifts in (('team', {'rotations': [{'people': 'ben'}]}, [['ben'], ['ann', 'eva'], ['ben']]), ('only', {}, [['ann', 'eva'], []])):
            self.a.post('/oncall/schedules', {'id': name, 'calendar': calendar, **more})
            wait_for('the remark', lambda n=name: '"Sprint planning" is not clearly a shift' in str(self.schedule(n)['problems']))
            self.assertEqual([s['people'] for s in self.a.get(f'/oncall/schedules/{name}/shifts')['shifts']], shifts)

    def test_the_check_lists_gaps_first_and_counts_what_it_omits(self):
        remarks = [(1, 1, f'SUMMARY:{title} 3.{n}') for title in ('Release', 'Vacation') for n in range(22)]
        invalid = [(1, 1, 'SUMMARY:ann\nRRULE:FREQ=NEVER')] * 23
        calendar = self.write_calendar(*remarks, *invalid, (-1, 10, 'SUMMARY:ann'), (9, 2, 'SUMMARY:Benn'), (11, 40, 'SUMMARY:eva'))
        self.a.post('/oncall/schedules', {'id': 'db', 'calendar': calendar})
        wait_for('the calendar', lambda: self.schedule('db')['on-call'] == ['ann'])
        lines = [line for line in self.a.client('kapacitor', 'oncall', 'check', check=False)[1].splitlines() if line.startswith('db: ')]
        self.assertEqual(lines[:2], [f'db: nobody is on call from {at(9, "%F %R")} to {at(11, "%F %R")}',
                                     'db: there is no person "Benn": this name in the calendar is left out'])
        self.assertEqual([line.rsplit(' ', 1)[1] for line in lines if line.startswith('db: further ')], ['3', '17', '17'])

    def test_a_zone_that_is_probably_a_mistake_gets_a_suggestion(self):
        schedule = {'id': 'db', 'rotations': [{'people': 'ann'}]}
        for zone, meant in ('europe/berlin', 'Europe/Berlin'), ('Tokyo', 'Asia/Tokyo'), ('PST', 'America/Los_Angeles'):
            self.assertIn(f'did you mean \\"{meant}', self.a.request('POST', '/kapacitor/v1/oncall/schedules', schedule | {'zone': zone})[1])
        self.a.post('/oncall/schedules', schedule | {'zone': 'EST'})
        self.assertRegex(self.a.client('kapacitor', 'oncall', 'check')[1], r'(?s)(?=.*did you mean America/New_York).*1 schedule: somebody')

    def test_people_and_schedules_are_exported_and_pruned(self):
        folder = self.cluster.folder / 'export'
        self.a.post('/oncall/schedules', {'schedule': '007', 'rotations': [{'people': ['ann'], 'from': '2020-01-06', 'change': '09:00'}]})
        self.a.post('/alerts/topics/t/handlers', {'id': 'page', 'kind': 'oncall', 'options': {'schedule': '007'}, 'hours': 'sat 9:00-17:00'})
        self.assertIn('5 definitions', self.a.client('kapacitor', 'export', str(folder))[1])
        self.assertEqual({p.stat().st_mode & 0o777 for p in folder.glob('*/*')}, {0o600})
        self.assertIn('sat 09:00-17:00', (folder / 'handlers/page@t.yaml').read_text())
        self.a.request('DELETE', '/kapacitor/v1/oncall/schedules/007')
        self.assertIn('1 added, 0 changed, 0 removed, 4 unchanged', self.a.client('kapacitor', 'apply', str(folder))[1])
        (folder / 'people/ben.yaml').unlink()
        (folder / 'schedules/007.yaml').unlink()
        (folder / 'schedules').rmdir()
        self.assertIn('? person ben', self.a.client('kapacitor', 'apply', '-plan', str(folder))[1])
        self.assertIn('- person ben', self.a.client('kapacitor', 'apply', '-prune', str(folder))[1])
        left = self.a.get('/oncall')
        self.assertEqual([x['id'] for x in left['people'] + left['schedules']], ['ann', 'eva', '007'])

    def test_the_plan_says_who_is_on_call_before_and_after(self):
        def apply(people, *flags, more=''):
            """Today is in the middle of the third shift."""
            file.write_text(f"rotations: [{{people: [{people}], change: '00:00', every: 10, from: {at(-25, '%Y-%m-%d')}}}]\n{more}")
            return self.a.client('kapacitor', 'apply', *flags, str(file.parents[1]))[1]
        file = self.cluster.folder / 'repository/schedules/db.yaml'
        file.parent.mkdir(parents=True)
        apply('ann, ben')
        self.assertRegex(apply('ann, ben, eva', '-plan'), r'on call now: ann -> eva\n +on call next: ben -> ann\n')
        self.assertIn('on call now: ann (unchanged)', apply('ann, eva', '-plan'))
        calendar = f'calendar: {self.provider.url}/ben.ics'
        self.assertIn('on call now: ann -> whom the new calendar names', apply('ann, ben', '-plan', more=calendar))
        self.assertEqual(self.provider.paths, [])
        self.assertIn('on call now: ann -> eva', apply('ann, ben, eva'))
        apply('ann, ben, eva', more=calendar)
        wait_for('the calendar applies', lambda: self.a.get('/oncall')['schedules'][0]['on-call'] == ['ben'])
        self.assertIn('on call now: ben (unchanged)', apply('ann', '-plan', more=calendar))
        self.assertIn('on call now: ben -> ann', apply('ann', '-plan'))
        self.a.post('/oncall/overrides', {'schedule': 'db', 'person': 'eva', 'to': at(1)})
        self.assertIn('on call now: eva (unchanged)', apply('ann', '-plan'))

    def test_a_person_whom_a_schedule_names_is_not_pruned(self):
        folder = self.cluster.folder / 'export'
        self.a.post('/oncall/schedules', {'id': 'db', 'rotations': [{'people': ['ann', 'ben'], 'from': '2020-01-06', 'change': '09:00'}]})
        self.a.post('/oncall/schedules', {'id': 'old', 'rotations': [{'people': 'ben'}]})
        self.a.post('/oncall/schedules', {'id': 'web', 'rotations': [{'people': 'ann'}], 'steps': [{'notify': 'on-call'}, {'notify': ['ben'], 'after': '5m'}]})
        self.a.client('kapacitor', 'export', str(folder))
        for name in 'people/ben.yaml', 'people/eva.yaml', 'schedules/old.yaml':
            (folder / name).unlink()
        for flags in ['-plan', '-prune'], ['-prune']:
            code, text = self.a.client('kapacitor', 'apply', *flags, str(folder), check=False)
            self.assertEqual((code, '- person ben' in text), (3, False))
            self.assertRegex(text, r'(?s)- schedule old.*- person eva.*ben cannot be removed while named by schedule db.*schedule web')
        self.assertEqual([p['id'] for p in self.a.get('/oncall')['people']], ['ann', 'ben'])

    def test_people_and_schedules_follow_the_load_directory(self):
        folder = self.cluster.folder / 'load'
        files = {folder / 'people/gil.yaml': 'contacts: [{kind: log, options: {path: /dev/null}}]\n',
                 folder / 'schedules/web.yml': 'rotations: [{people: gil}]\n'}
        for path, text in files.items():
            path.parent.mkdir(parents=True)
            path.write_text(text)
        self.assertEqual(self.a.stop(), 0)
        self.a.config.write_text(self.a.config.read_text().replace('[load]\n  enabled = false', f'[load]\n  enabled = true\n  dir = "{folder}"'))
        self.a.start()
        wait_for('they are loaded', lambda: [s['on-call'] for s in self.a.get('/oncall')['schedules']] == [['gil']])
        for path in files:
            path.unlink()
        self.a.process.send_signal(signal.SIGHUP)
        wait_for('only the loaded person is deleted', lambda: [p['id'] for p in self.a.get('/oncall')['people']] == ['ann', 'ben', 'eva'])
        self.assertEqual(self.a.get('/oncall')['schedules'], [])

    def test_the_later_override_counts_after_a_restart(self):
        for i in range(8):
            self.a.post('/oncall/schedules', {'id': f's{i}', 'rotations': [{'people': 'ann'}]})
            first, second = ({'id': f'z{i}'} if i & 1 else {}), ({'id': f'0{i}'} if i & 2 else {})
            self.a.post('/oncall/overrides', {'schedule': f's{i}', 'person': 'ben', 'to': at(2), **first})
            made = self.a.post('/oncall/overrides', {'schedule': f's{i}', 'person': 'eva', 'from': at(-1), 'to': at(1), **second})
            if not second:  # members of version 0.2.0 refuse other keys
                self.assertEqual(set(self.a.get(f'/oncall/overrides/{made["id"]}')), {'id', 'schedule', 'person', 'from', 'to'})
        self.assertEqual(self.a.stop(), 0)
        self.a.start()
        self.assertEqual([s['on-call'] for s in self.a.get('/oncall')['schedules']], [['eva']] * 8)

    def test_the_stored_definition_is_the_one_that_counts(self):
        with concurrent.futures.ThreadPoolExecutor(3) as clients:
            for _ in range(40):
                list(clients.map(lambda n: self.a.post('/oncall/schedules', {'id': 'db', 'rotations': [{'people': [n]}]}), self.PEOPLE))
                self.assertEqual(self.a.get('/oncall/schedules/db')['rotations'][0]['people'], self.schedule('db')['on-call'])
        long_range = '/kapacitor/v1/oncall/schedules/db/shifts?from=1700-01-01T00:00:00Z&to=2250-01-01T00:00:00Z'
        self.assertEqual(self.a.request('GET', long_range)[0], 400)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
