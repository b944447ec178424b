#!/usr/bin/env python3
"""Absences, the removal of a person, and the announcement of shifts, through the client and the API."""
import base64
import datetime
import json
import pathlib
import re
import sys
import tempfile
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from cluster import Cluster, wait_delivered, wait_equal, wait_for, wait_one_view  # noqa: E402
from endpoint import Endpoint  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
API = '/kapacitor/v1'
PASSWORD = 'a-secret'
PEOPLE = ['ann', 'ben', 'eva']
TODAY = datetime.datetime.now(datetime.UTC).replace(hour=0, minute=0, second=0, microsecond=0)


def in_days(days):
    return f'{TODAY + datetime.timedelta(days=days):%FT%TZ}'


def make_login(name):
    return {'Authorization': 'Basic ' + base64.b64encode(f'{name}:{PASSWORD}'.encode()).decode()}


class Team(unittest.TestCase):
    """Ann's week in the schedule db has begun two days ago. Then come the weeks of Ben and Eva."""

    def start(self, names=('a',), has_logins=False):
        self.messages = []
        self.endpoint = Endpoint(self.receive)
        self.addCleanup(self.endpoint.close)
        self.cluster = self.enterContext(Cluster(BUILD, names, '[auth]\nbcrypt-cost = 4\n')).start().join()
        wait_one_view(self.cluster.members)
        self.server = self.cluster.members[0]
        if has_logins:
            self.server.post('/users', {'name': 'root', 'password': PASSWORD, 'type': 'admin'})
            self.cluster.log_in(f'root:{PASSWORD}')
            for name in 'ann', 'ben':
                self.server.post('/users', {'name': name, 'password': PASSWORD, 'permissions': ['respond_api', 'write_points']})
        for name in PEOPLE:
            self.define_person(name)
        self.define_schedule('db')

    def receive(self, request):
        self.messages.append((request.path[1:], json.loads(request.body)))
        return 200

    def define_person(self, name):
        contact = {'kind': 'post', 'options': {'url': self.endpoint.url + name}}
        self.server.post('/oncall/people', {'id': name, 'names': [f'{name}@example.org'], 'contacts': [contact]})

    def define_schedule(self, name, people=PEOPLE, **more):
        self.server.post('/oncall/schedules', {'id': name, 'rotations': [{'people': people, 'change': '00:00', 'every': 7, 'from': in_days(-2)[:10]}], **more})

    def run_client(self, command, code=0):
        found, text = self.server.client('kapacitor', *command.split(), check=False)
        self.assertEqual(found, code, text)
        return text

    def call(self, user, method, path, body=None, status=200):
        found, text = self.server.request(method, API + path, body, make_login(user))
        self.assertEqual(found, status, text)
        return json.loads(text) if text.strip() else None

    def mark_away(self, person, first, last):
        return self.server.post('/oncall/absences', {'person': person, 'from': in_days(first), 'to': in_days(last)})['id']

    def list_steps(self, schedule='db'):
        return [step['people'] for s in self.server.get('/oncall')['schedules'] if s['id'] == schedule for step in s['steps']]

    def list_shifts(self, schedule='db', member=None):
        return [(s['people'], s['to']) for s in (member or self.server).get(f'/oncall/schedules/{schedule}/shifts?to={in_days(19)}')['shifts']]

    def raise_alert(self, message, recipient):
        self.assertEqual(self.server.request('POST', '/v2/alerts', {'message': message, 'alias': message, 'priority': 'P1', 'responders': [{'name': recipient}]})[0], 202)

    def list_told(self, text):
        """Returns who has got a message with this text, once for each message."""
        return sorted(name for name, event in list(self.messages) if text in event['message'] and event['level'] != 'OK')


class Absences(Team):
    def test_no_step_has_somebody_who_is_away_while_there_is_another_person(self):
        self.start()
        self.define_schedule('web', ['Ben', 'eva'], steps=[{'notify': ['ben']}, {'notify': {'schedule': 'db'}, 'after': '5m'}])
        self.define_schedule('fixed', ['eva'], steps=[{'notify': ['ben']}])
        ben = self.mark_away('ben', -1, 13)
        self.assertEqual([self.list_steps(s) for s in ('db', 'web', 'fixed')], [[['ann'], ['eva'], ['ann', 'eva']], [[], ['ann']], [['eva']]])
        self.assertEqual([(s['next'], s['until']) for s in self.server.get('/oncall')['schedules'] if s['id'] == 'db'], [(['eva'], in_days(5))])
        self.run_client(f'oncall delete absence {ben}')
        self.mark_away('ann', -1, 2)
        self.assertEqual(self.list_steps(), [['ben'], ['eva'], ['ben', 'eva']])
        self.raise_alert('first', 'db')
        wait_equal('the next person stands in', lambda: self.list_told('first'), ['ben'])
        self.mark_away('ben', -1, 1)
        wait_equal('the unanswered alert moves on', lambda: self.list_told('first'), ['ben', 'eva'])

        self.mark_away('eva', -1, 1)
        self.raise_alert('second', 'db')
        wait_equal('somebody is paged although everybody is away', lambda: self.list_told('second'), ['ann'])

    def test_a_person_is_paged_again_when_the_absence_ends(self):
        self.start()
        self.define_schedule('db', steps=[{'notify': ['ann', 'ben']}])
        self.run_client('oncall away -to 3s ann')
        self.raise_alert('outage', 'db')
        wait_equal('both are paged in the end', lambda: self.list_told('outage'), ['ann', 'ben'])

    def test_a_cover_takes_exactly_the_open_shifts_and_its_end_keeps_the_holiday(self):
        self.start()
        self.define_schedule('web', ['ben', 'ann'])
        text = self.run_client(f'oncall away -from {in_days(3)} -to 4d ben')
        self.assertEqual(sorted(re.findall(r'Open shift: (\w+) from \w+ (\d+) .* to \w+ (\d+) ', text)),
                         [(name, *(str(int(in_days(day)[8:10])) for day in days)) for name, days in (('db', (5, 7)), ('web', (3, 5)))])
        self.assertIn(f'db: ben is away, and nobody covers the shift from {in_days(5)[:10]} 00:00', self.run_client('oncall check', 3))
        command = re.search(r'kapacitor (oncall cover .*) PERSON', text)[1]
        self.mark_away('ann', 6, 7)
        self.assertIn('ann is away during one of these shifts', self.run_client(f'{command} ann', 3))
        self.assertIn('eva instead of ben', self.run_client(f'{command} eva'))
        self.assertIn('leaves no shift open', self.run_client(f'{command} eva'))
        self.assertEqual(self.list_told('eva instead of ben'), ['ben', 'eva'])
        self.assertEqual(self.list_shifts(), [(['ann'], in_days(5)), (['eva'], in_days(7)), (['ben'], in_days(12)), (['eva'], in_days(19))])
        self.assertEqual(self.list_shifts('web')[:3], [(['ben'], in_days(3)), (['eva'], in_days(5)), (['ann'], in_days(6))])

        cover = re.search(r'Override (\S+): eva for db', self.run_client('oncall list'))[1]
        self.assertIn('The absence stays', self.run_client(f'oncall delete override {cover}'))
        self.assertEqual(self.list_told('no longer valid: eva instead of ben'), ['ben', 'eva'])
        self.server.stop()
        self.server.start()
        self.assertEqual(self.list_shifts()[1], ([], in_days(7)))

    def test_the_absence_of_an_override_applies_everywhere_and_is_separate_from_it(self):
        self.start()
        self.define_schedule('web')
        for kind, remains in ('override', [['ben'], ['ben']]), ('absence', [['eva'], ['ann']]):
            both = self.server.post('/oncall/overrides', {'schedule': 'db', 'person': 'eva', 'away': 'ann', 'to': in_days(2)})['id']
            self.assertEqual([self.list_steps(s)[0] for s in ('db', 'web')], [['eva'], ['ben']])
            self.run_client(f'oncall delete {kind} {both}')
            self.assertEqual([self.list_steps(s)[0] for s in ('db', 'web')], remains)
            self.run_client(f'oncall delete {"absence" if kind == "override" else "override"} {both}')
            self.assertEqual([self.list_steps(s)[0] for s in ('db', 'web')], [['ann'], ['ann']])

    def test_an_absence_opens_an_earlier_cover_and_is_read_in_the_zone_of_the_schedule(self):
        self.start(has_logins=True)
        self.define_schedule('db', zone='Asia/Tokyo')
        self.server.post('/oncall/overrides', {'id': 'cover', 'schedule': 'db', 'person': 'eva', 'to': in_days(3)})
        self.call('ben', 'POST', '/oncall/absences', {'id': 'holiday', 'person': 'eva', 'to': f'{in_days(2)[:10]} 09:00'})
        self.assertEqual([s['to'] for s in self.call('ben', 'GET', '/oncall/absences/holiday/shifts')['shifts']], [in_days(2)])
        self.assertEqual(self.list_steps()[0], ['ann'])
        for body, status in (({'person': 'eva'}, 400), ({'person': 'eva', 'to': in_days(400)}, 400), ({'person': 'eva', 'from': in_days(-2), 'to': in_days(-1)}, 400),
                             ({'person': 'kim', 'to': '1d'}, 404), ({'person': 'eva', 'to': '1d', 'schedule': 'db'}, 400), ([], 400)):
            self.call('ben', 'POST', '/oncall/absences', body, status)
        self.call('ben', 'POST', '/oncall/covers', {'absence': 'other', 'person': 'ann'}, 404)


class Removals(Team):
    def prepare_duties_of_ann(self):
        """Gives her a cover, a heartbeat, two open alerts and tokens. Returns the header of her own token."""
        self.server.post('/oncall/overrides', {'schedule': 'db', 'person': 'ann', 'from': in_days(6), 'to': in_days(7)})
        self.assertEqual(self.server.request('PUT', f'{API}/alerts/heartbeats/backup', {'interval': '1h', 'topic': 'ann'})[0] // 100, 2)
        self.raise_alert('taken', 'db')
        self.raise_alert('personal', 'ann@example.org')
        wait_equal('she is paged', lambda: self.list_told('taken') + self.list_told('personal'), ['ann', 'ann'])
        self.assertEqual(self.call('ann', 'POST', '/alerts/take', {'alerts': [{'topic': 'schedule:db', 'id': 'opsgenie:taken'}]})['alerts'], 1)
        self.call('ann', 'POST', '/tokens', {'name': 'telegraf', 'permissions': ['write_points']})
        return {'Authorization': 'Bearer ' + self.call('ann', 'POST', '/tokens', {'name': 'laptop', 'permissions': ['read_api']})['token']}

    def test_a_removal_ends_the_access_and_loses_no_page(self):
        self.start(has_logins=True)
        token = self.prepare_duties_of_ann()
        text = self.run_client('oncall delete person ann', 3)
        for part in ('Schedule db.*\n  shift from', 'successor\n  backup\n', '\n  taken\n', '\n  personal\n', 'Logins, which end\n  ann\n', 'end\n  laptop\n',
                     'rotate them\n  telegraf\n', 'named by schedule db, heartbeat backup, 1 open alert', '-successor PERSON ann'):
            self.assertRegex(text, part)
        self.run_client('oncall delete person -plan -successor eva ann')
        self.assertEqual(self.server.request('GET', f'{API}/tasks', None, token)[0], 200)

        self.run_client('oncall delete person -successor eva ann')
        self.assertEqual([self.server.request('GET', f'{API}/tasks', None, login)[0] for login in (token, make_login('ann'), make_login('ben'))], [401, 401, 200])
        self.assertEqual([t['name'] for t in self.server.get('/tokens')['tokens']], ['telegraf'])
        self.assertEqual(self.list_shifts(), [(['eva'], in_days(5)), (['ben'], in_days(6)), (['eva'], in_days(7)), (['ben'], in_days(12)), (['eva'], in_days(19))])
        self.raise_alert('later', 'ann@example.org')
        self.server.request('POST', '/v2/heartbeats/backup/ping?state=fail')
        for message, people in ('taken', ['ann', 'eva']), ('personal', ['ann', 'eva']), ('later', ['eva']), ('backup', ['eva']):
            wait_equal(f'the successor gets {message}', lambda m=message: self.list_told(m), people, 45)
        self.run_client('oncall check')

    def test_a_deleted_person_gets_no_recovery_but_the_incident_at_a_paging_service_is_closed(self):
        self.start()
        actions = []
        pager = Endpoint(lambda request: actions.append(json.loads(request.body)['event_action']) or 202)
        self.addCleanup(pager.close)
        self.server.post('/config/pagerduty2/', {'set': {'enabled': True, 'url': pager.url, 'routing-key': 'site'}})
        contacts = [{'kind': 'post', 'options': {'url': self.endpoint.url + 'kim'}}, {'kind': 'pagerduty2', 'options': {'routing-key': 'kim'}}]
        self.server.post('/oncall/people', {'id': 'kim', 'contacts': contacts})
        self.define_schedule('web', ['kim'], steps=[{'notify': ['kim', 'ben']}])
        self.raise_alert('shop', 'web')
        wait_equal('both are paged', lambda: (self.list_told('shop'), actions), (['ben', 'kim'], ['trigger']))
        self.run_client('oncall delete person -successor eva kim')
        wait_equal('the successor is paged', lambda: self.list_told('shop'), ['ben', 'eva', 'kim'])
        # Ben stays, so the address that has his page gets the recovery.
        self.server.post('/oncall/people', {'id': 'ben', 'contacts': [{'kind': 'post', 'options': {'url': self.endpoint.url + 'new'}, 'match': 'level=info'}]})
        self.assertEqual(self.server.request('POST', '/v2/alerts/shop/close', {})[0], 202)
        wait_equal('the incident is closed', lambda: actions, ['trigger', 'resolve'])
        wait_delivered([self.server])
        self.assertEqual(sorted(name for name, event in self.messages if event['level'] == 'OK'), ['ben', 'eva'])

    def test_a_calendar_and_senders_reach_the_last_successor_until_the_person_returns(self):
        self.start()
        calendar = self.server.folder / 'db.ics'
        calendar.write_text(f'BEGIN:VCALENDAR\nBEGIN:VEVENT\nSUMMARY:ann@example.org\nDTSTART:{TODAY:%Y%m%d}T000000Z\nDURATION:P3D\nEND:VEVENT\nEND:VCALENDAR\n')
        self.server.post('/oncall/schedules', {'id': 'db', 'calendar': str(calendar), 'steps': [{'notify': 'on-call'}, {'notify': 'Ann', 'after': '5m'}], 'repeat': 'never'})
        wait_equal('the calendar is read', self.list_steps, [['ann'], ['ann']])
        self.run_client('oncall delete person -successor ben ann')
        self.assertIn('the succession of ann', self.run_client('oncall delete person ben', 3))
        self.run_client('oncall delete person -successor eva ben')
        self.server.stop()
        self.server.start()
        self.assertEqual((self.list_steps(), self.server.get('/oncall/schedules/db')['repeat']), ([['eva'], ['eva']], 'never'))
        self.raise_alert('first', 'ann')
        wait_equal('the last successor is paged', lambda: self.list_told('first'), ['eva'])
        self.define_person('ann')
        self.assertEqual(self.list_steps(), [['ann'], ['eva']])
        self.assertEqual(re.findall('Succession .*', self.run_client('oncall people')), ['Succession ben: eva gets the pages'])
        self.run_client('oncall delete succession ben')
        self.assertEqual(self.server.get('/oncall')['successions'], [])

    def test_a_refused_removal_changes_nothing(self):
        self.start(has_logins=True)
        self.server.post('/users', {'name': 'lead', 'password': PASSWORD, 'permissions': ['api']})
        self.define_person('root')
        before = self.server.get('/oncall'), self.server.get('/users')
        self.assertEqual(self.call('lead', 'GET', '/oncall/removals/ann')['logins'], [])
        for user, person, body, status in (('lead', 'ann', {'successor': 'eva'}, 403), ('ben', 'eva', {'successor': 'ann'}, 403), ('root', 'root', {'successor': 'eva'}, 409),
                                           ('root', 'ann', {'successor': 'ann'}, 400), ('root', 'ann', {'successor': 'kim'}, 400), ('root', 'ann', {'successor': 7}, 400),
                                           ('root', 'ann', {}, 409), ('root', 'kim', {}, 404)):
            self.call(user, 'POST', f'/oncall/removals/{person}', body, status)
        self.assertEqual((self.server.get('/oncall'), self.server.get('/users')), before)
        self.call('lead', 'POST', '/oncall/removals/eva', {'successor': 'ann'})


class Announcements(Team):
    def test_one_member_tells_the_new_person_and_the_chat(self):
        self.start(('a', 'b', 'c'))
        announce = {'people': True, 'handler': 'team/chat'}
        self.define_schedule('db', announce=announce)
        self.define_schedule('quiet')
        self.assertEqual(self.server.get('/oncall/schedules/db')['announce'], announce)
        self.assertIn('db: "announce": there is no handler "team/chat"', self.run_client('oncall check', 3))
        for invalid in True, {'people': 'yes'}, {'handler': 'chat'}, {'chat': 'team/chat'}:
            self.assertEqual(self.server.request('POST', f'{API}/oncall/schedules', {'id': 'x', 'rotations': [{'people': 'ann'}], 'announce': invalid})[0], 400)
        self.server.post('/alerts/topics/team/handlers', {'id': 'chat', 'kind': 'post', 'options': {'url': self.endpoint.url + 'chat'}})
        for member in self.cluster.members:
            wait_for('all members have the handler', lambda m=member: m.request('GET', f'{API}/alerts/topics/team/handlers/chat')[0] == 200)
        for person in 'eva', 'ben':
            for schedule in 'quiet', 'db':
                self.run_client(f'oncall override -to 1h {schedule} {person}')
            wait_for('the shift is announced', lambda p=person: len(self.list_told(f'On call for db: {p}. The next shift begins')) >= 2, 30)
        self.assertEqual([name for name, _ in self.messages], ['eva', 'chat', 'ben', 'chat'])
        # These changes have no time of their own.
        for command, person in (('delete override ' + re.search(r'Override (\S+): ben for db', self.run_client('oncall list'))[1], 'eva'),
                                ('delete person -successor ben eva', 'ben')):
            self.messages.clear()
            self.run_client('oncall ' + command)
            wait_for('the change is announced', lambda p=person: len(self.list_told(f'On call for db: {p}.')) >= 2, 30)
            self.assertEqual([name for name, body in self.messages if body['message'].startswith('On call for db: ')], [person, 'chat'])

    def test_a_file_can_ask_for_announcements_and_a_removal_names_the_file_of_a_login(self):
        self.start(has_logins=True)
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name, text in (('schedules/web.yaml', 'rotations: [{people: ann}]\nannounce: {people: true, handler: db/chat}\n'),
                           ('users/ann.yaml', 'type: normal\npermissions: [respond_api]\n')):
            (folder / name).parent.mkdir()
            (folder / name).write_text(text)
        self.assertIn('+ schedule web', self.run_client(f'apply {folder}'))
        self.assertIn('0 added, 0 changed', self.run_client(f'apply {folder}'))
        self.assertIn('users/ann.yaml', self.run_client('oncall delete person -plan -successor eva ann'))


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + [a for a in sys.argv[1:] if not pathlib.Path(a).is_dir()], verbosity=2)
