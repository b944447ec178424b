#!/usr/bin/env python3
"""Covering and swapping shifts, a responder's own contacts, and the forms in which people write times and phone numbers.

usage: test_shifts.py DEBUG_BUILD [RELEASE_BUILD] [unittest arguments]
"""
import base64
import datetime
import json
import os
import pathlib
import re
import sys
import unittest
import unittest.mock

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, Sink, wait_for  # noqa: E402
from twilio_service import NUMBER, Twilio  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
API = '/kapacitor/v1'
ANN, BEN, NEW = '+12025550111', '+12025550122', '+12025550133'
TODAY = datetime.datetime.now(datetime.UTC).replace(hour=0, minute=0, second=0, microsecond=0)
# Ann's week has begun two days ago. Then come the weeks of Ben and Eva.
ROTATION = {'people': ['ann', 'ben', 'eva'], 'change': '00:00', 'every': 7, 'from': f'{TODAY - datetime.timedelta(days=2):%F}'}


def in_days(days):
    return f'{TODAY + datetime.timedelta(days=days):%FT%TZ}'


def make_login(name):
    return {'Authorization': 'Basic ' + base64.b64encode(f'{name}:a-secret'.encode()).decode()}


def make_phone(to, **more):
    return {'kind': 'twilio', 'options': {'to': to, **more}}


class Team(unittest.TestCase):
    """A server with mocks of Twilio and of a webhook. If it has users, root is the admin, and Ann and Ben may respond."""

    def start(self, has_users=False, build=BUILD):
        self.twilio, self.sink = Twilio(lambda url, form: ''), Sink()
        self.addCleanup(self.twilio.close)
        self.addCleanup(self.sink.close)
        config = f'{self.twilio.config}\n[smtp]\nenabled = true\nhost = "127.0.0.1"\nport = {self.sink.url.split(":")[2].split("/")[0]}\nfrom = "k@example.org"\n'
        cluster = self.enterContext(Cluster(build, ('server',), config + '[auth]\nbcrypt-cost = 4\n'))
        self.server = cluster.members[0]
        if has_users:
            self.server.config.write_text(self.server.config.read_text().replace('[http]\n', '[http]\nauth-enabled = true\n'))
        cluster.start()
        if has_users:
            self.server.post('/users', {'name': 'root', 'password': 'a-secret', 'type': 'admin'})
            for name in 'ann', 'ben':
                self.add_user(name, 'respond_api')

    def add_user(self, name, permission):
        self.call('POST', '/users', {'name': name, 'password': 'a-secret', 'type': 'normal', 'permissions': [permission]})

    def call(self, method, path, body=None, user='root', status=(200, 201, 204)):
        got, text = self.server.request(method, API + path, body, user if isinstance(user, dict) else make_login(user))
        self.assertIn(got, status if isinstance(status, tuple) else (status,), f'{method} {path} {body}: {text}')
        return json.loads(text) if text.strip() else None

    def define_team(self, **contacts):
        hook = [{'kind': 'post', 'options': {'url': self.sink.url}}]
        for name in ROTATION['people']:
            self.call('POST', '/oncall/people', {'id': name, 'contacts': contacts.get(name, hook)})
        self.call('POST', '/oncall/schedules', {'id': 'db', 'rotations': [ROTATION]})

    def list_shifts(self, days=19):
        return [(s['people'], s['to']) for s in self.call('GET', f'/oncall/schedules/db/shifts?to={in_days(days)}')['shifts']]

    def list_sent(self):
        return [(sent.kind, sent.to) for sent in self.twilio.sent]


class Changes(Team):
    def test_a_swap_is_stored_whole_and_both_people_are_told_without_a_call(self):
        self.start(has_users=True)
        loud = make_phone(NEW) | {'match': 'level() == CRITICAL'}
        self.define_team(ann=[make_phone(ANN, call=True), loud, make_phone(ANN)], ben=[make_phone(BEN, call=True)])
        before = self.list_shifts()
        swap = [{'person': 'ben', 'to': in_days(5)}, {'person': 'ann', 'from': in_days(5), 'to': in_days(12)}]
        for overrides in ([swap[0], swap[1] | {'person': 'nobody'}], [swap[0], swap[1] | {'to': in_days(-1)}], [swap[0] | {'id': 'x'}], swap * 2, [], 7, [7],
                          [swap[0] | {'to': in_days(400)}], [swap[0] | {'away': 'ben'}], [swap[0] | {'away': '<b>'}]):
            self.call('POST', '/oncall/shift-changes', {'schedule': 'db', 'overrides': overrides, 'tell': True}, 'ann', (400, 404))
        self.call('POST', '/oncall/shift-changes', {'schedule': 'db', 'overrides': swap, 'by': 'x' * 9000}, 'ann', 413)
        self.add_user('reader', 'read_api')
        self.call('POST', '/oncall/shift-changes', {'schedule': 'db', 'overrides': swap}, 'reader', 403)
        self.assertEqual((self.list_shifts(), self.list_sent()), (before, []))

        change = self.call('POST', '/oncall/shift-changes', {'schedule': 'db', 'overrides': swap, 'tell': True}, 'ann')
        self.assertEqual(self.list_shifts(), [(['ben'], in_days(5)), (['ann'], in_days(12)), (['eva'], in_days(19))])
        self.assertEqual(change['told'], [{'person': 'ben', 'contact': ''}, {'person': 'ann', 'contact': 'ann/twilio-3'}])
        self.assertEqual(self.list_sent(), [('Message', ANN)])
        self.assertRegex(self.twilio.sent[0].text, r'On call for db: ben instead of ann from .* UTC; ann instead of ben from .* 00:00 UTC, set by ann$')
        self.assertEqual({o['by'] for o in self.call('GET', '/oncall')['schedules'][0]['overrides']}, {'ann'})

    def test_the_name_of_a_user_is_no_mention_in_a_notice(self):
        self.start(has_users=True)
        self.define_team()
        self.add_user('@channel', 'respond_api')
        self.call('POST', '/oncall/shift-changes', {'schedule': 'db', 'overrides': [{'person': 'eva', 'to': in_days(1)}], 'tell': True, 'by': '<b>'}, '@channel')
        self.assertEqual([d.event['level'] for d in self.sink.all()], ['INFO', 'INFO'])
        self.assertRegex(self.sink.all()[0].event['message'], r'^On call for db: eva instead of ann from [\w :]+$')

    def test_everybody_leaves_out_only_a_person_who_is_said_to_be_away(self):
        self.start()
        self.define_team(ann=[make_phone(ANN)], ben=[make_phone(BEN)], eva=[make_phone(NEW)])
        self.call('POST', '/oncall/schedules', {'id': 'db', 'rotations': [ROTATION], 'steps': [{'notify': 'everybody'}]})
        self.call('POST', '/alerts/topics/ops/handlers', {'id': 'page', 'kind': 'oncall', 'options': {'schedule': 'db'}})
        self.call('POST', '/tasks', {'id': 't', 'status': 'enabled', 'script': 'dbrp "machine"."autogen"\nstream|from()|alert().crit(lambda: TRUE).topic(\'ops\')'})

        def override(*args):
            self.server.client('kapacitor', 'oncall', 'override', '-to', in_days(2), *args)
            return self.call('GET', '/oncall')['schedules'][0]['steps'][0]['people']
        self.assertEqual(override('db', 'ben'), ['ann', 'ben', 'eva'])
        self.assertEqual(override('-from', in_days(1), '-away', 'eva', 'db', 'ben'), ['ann', 'ben', 'eva'])
        self.assertEqual(override('-away', 'ann', 'db', 'ben'), ['ben', 'eva'])
        self.assertIn('while ann is away', self.server.client('kapacitor', 'oncall', 'list')[1])
        wait_for('the task runs', self.server.running)
        self.server.write('m v=1\n')
        wait_for('the others are paged', lambda: sorted(self.list_sent()) == [('Message', BEN), ('Message', NEW)])
        self.assertEqual(override('db', 'ann'), ['ann', 'ben', 'eva'])
        wait_for('she is paged when she is back', lambda: ('Message', ANN) in self.list_sent())

    def test_the_client_tells_people_and_lists_them(self):
        self.start()
        self.define_team(ann=[make_phone(ANN, call=True)], ben=[make_phone(BEN), make_phone(BEN, call=True)])
        text = self.server.client('kapacitor', 'oncall', 'override', '-tell', '-to', in_days(1), 'db', 'ben')[1]
        self.assertRegex(text, r'ben is on call for db from .*delete override \S+\nben/twilio: sent\nwarning: ann could not be told\n')
        self.assertRegex(self.server.client('kapacitor', 'oncall', 'people')[1], r'^Person +Contacts *\nann +ann/twilio *\nben +ben/twilio, ben/twilio-2 *\neva ')


class Writing(Team):
    def test_printed_times_are_typed_back_in_any_zone_of_the_client(self):
        self.start()
        self.define_team()
        self.call('POST', '/oncall/schedules', {'id': 'db', 'zone': 'Europe/Berlin', 'rotations': [ROTATION]})
        until = self.call('GET', '/oncall')['schedules'][0]['until']
        for zone in 'UTC', 'America/New_York':
            with unittest.mock.patch.dict(os.environ, TZ=zone):
                listed = re.search(r'\w+ \d+ \w+ 00:00 CES?T', self.server.client('kapacitor', 'oncall', 'list')[1])[0]
                printed = re.search(r' to (.*);', self.server.client('kapacitor', 'oncall', 'override', '-to', listed, 'db', 'eva')[1])[1]
                for typed in printed, printed.rsplit(' ', 1)[0]:
                    self.server.client('kapacitor', 'oncall', 'override', '-to', typed, 'db', 'eva')
            overrides = self.call('GET', '/oncall')['schedules'][0]['overrides']
            self.assertEqual([o['to'] for o in overrides], [until] * 3)
            for override in overrides:
                self.call('DELETE', f'/oncall/overrides/{override["id"]}')

    def test_the_end_of_an_override_may_be_its_length(self):
        self.start()
        self.define_team()
        self.server.client('kapacitor', 'oncall', 'override', '-from', in_days(1), '-to', '48h', 'db', 'eva')
        self.assertEqual(self.list_shifts(5), [(['ann'], in_days(1)), (['eva'], in_days(3)), (['ann'], in_days(5))])

    def test_a_weekend_and_a_phone_number_as_people_write_them(self):
        self.start()
        files = {'people/ann.yaml': f'contacts:\n- kind: twilio\n  options:\n    to: {ANN}\n    call: true\n',
                 'people/ben.yaml': f'contacts: [{{kind: twilio, hours: "fri 18:00 - mon 08:00", options: {{to: 00{BEN[1:]}}}}}]',
                 'schedules/db.yaml': 'rotations:\n- people: [ann]\n- people: [ben]\n  hours: fri 18:00 - mon 08:00\n',
                 'handlers/sms.yaml': f'{{topic: ops, id: sms, kind: twilio, options: {{to: {NEW}, sender: {NUMBER}}}}}\n---\n'
                                      '{topic: ops, id: other, kind: alerta, options: {resource: r, attributes: {to: 5}}}\n'}
        for name, text in files.items():
            (self.server.folder / 'site' / name).parent.mkdir(parents=True, exist_ok=True)
            (self.server.folder / 'site' / name).write_text(text)
        self.server.client('kapacitor', 'apply', self.server.folder / 'site')
        self.assertIn('0 added, 0 changed', self.server.client('kapacitor', 'apply', self.server.folder / 'site')[1])
        for path in '/oncall/test/ann', '/oncall/test/ben', '/alerts/test/ops/sms':
            self.call('POST', path)
        self.assertEqual(self.list_sent(), [('Call', ANN), ('Message', BEN), ('Message', NEW)])
        self.assertEqual(self.call('GET', '/alerts/topics/ops/handlers/other')['options']['attributes'], {'to': 5})
        shifts = self.call('GET', '/oncall/schedules/db/shifts?from=2030-01-02T00:00:00Z&to=2030-01-09T00:00:00Z')['shifts']
        self.assertEqual([(s['people'], s['to']) for s in shifts],
                         [(['ann'], '2030-01-04T18:00:00Z'), (['ben'], '2030-01-07T08:00:00Z'), (['ann'], '2030-01-09T00:00:00Z')])
        self.server.client('kapacitor', 'silence', 'add', '-window', 'fri 18:00 - mon 08:00', 'topic=ops', '30d')
        self.assertEqual([w['days'] for w in self.call('GET', '/alerts/silences')['silences'][0]['windows']], ['fri', 'sat,sun', 'mon'])
        (self.server.folder / 'site/people/ann.yaml').write_text('contacts: [{kind: twilio, options: {to: 2025550111}}]')
        self.assertIn('with its country code', self.server.client('kapacitor', 'apply', self.server.folder / 'site', check=False)[1])


class OwnContacts(Team):
    def setUp(self):
        self.start(has_users=True)
        self.marker = self.server.folder / 'ran'
        self.contacts = [make_phone(ANN, sender=NUMBER) | {'hours': '00:00-24:00'},
                         {'kind': 'exec', 'options': {'prog': '/usr/bin/touch', 'args': [str(self.marker)]}},
                         {'kind': 'post', 'options': {'url': f'{self.sink.url}/hidden'}},
                         {'kind': 'log', 'options': {'path': str(self.marker)}}]
        self.define_team(ann=self.contacts, ben=[make_phone(BEN), {'kind': 'smtp', 'options': {'to': ['ben@example.org'], 'password': 'hidden'}}])

    def get_contacts(self, person='ann'):
        return self.call('GET', f'/oncall/people/{person}')['contacts']

    def test_a_responder_changes_and_tests_her_phone_and_nothing_else(self):
        own = self.call('GET', '/me/contacts', user='ann')
        self.assertEqual(own['contacts'], [{'kind': 'twilio', 'after': '', 'medium': 'sms', 'to': ANN}] + [{'kind': k, 'after': ''} for k in ('exec', 'post', 'log')])
        self.assertNotIn('hidden', json.dumps(self.call('GET', '/me/contacts', user='ben')))
        self.assertNotIn('version', self.call('GET', '/definitions/versions/people/ben', user='ann'))
        self.call('PUT', f'/me/contacts/1?if-version={own["version"]}', {'medium': 'call', 'to': NEW, 'after': '1m'}, 'ann')
        self.call('PUT', '/me/contacts/1', {'medium': 'call', 'to': NEW}, 'ann')  # The delay stays.
        self.call('DELETE', f'/me/contacts/1?if-version={own["version"]}', None, 'ann', 409)
        self.assertEqual(self.get_contacts(), [make_phone(NEW, sender=NUMBER, call=True) | {'hours': '00:00-24:00', 'after': '1m'}] + self.contacts[1:])
        self.assertEqual([(c['contact'], c['success']) for c in self.call('POST', '/oncall/test/ann', user='ann')['contacts']], [('ann/twilio', True)])
        self.assertEqual((self.list_sent(), self.sink.all(), self.marker.exists()), ([('Call', NEW)], [], False))
        for _ in 'attempt', 'repetition':
            self.call('POST', '/me/contacts', {'medium': 'mail', 'to': ' ann@example.org, a.m+x@example.org'}, 'ann')
        self.assertEqual(self.get_contacts()[4], {'kind': 'smtp', 'options': {'to': ['ann@example.org', 'a.m+x@example.org']}})
        self.call('DELETE', '/me/contacts/5', user='ann')
        self.assertEqual(len(self.get_contacts()), 4)
        self.assertIn('ann', [change['user'] for change in self.call('GET', '/audit')['changes'] if change['id'] == 'person/ann'])

    def test_a_responder_gains_no_other_right(self):
        sms, bens = {'medium': 'sms', 'to': NEW}, self.get_contacts('ben')
        for position in 2, 3, 4:
            self.call('PUT', f'/me/contacts/{position}', sms, 'ann', 403)
            self.call('DELETE', f'/me/contacts/{position}', None, 'ann', 403)
        for position in '0', '5', '-1', '1x', '100', 'ben':
            self.call('PUT', f'/me/contacts/{position}', sms, 'ann', 404)
        addresses = ['', 'ann', '@example.org', 'a@b@c', 'a@example.org\r\nBcc: b', '{{.Message}}@example.org', 'a' * 250 + '@example.org',
                     ','.join(f'{i}@example.org' for i in range(9)), 'BEN@example.org']
        for body in ([], sms | {'medium': 'exec'}, sms | {'kind': 'exec'}, sms | {'options': {'sender': 'x'}}, sms | {'person': 'ben'}, sms | {'to': '5550133'},
                     sms | {'to': ' ' * 9 + '+1' + '-' * 60 + '2025550133'}, sms | {'to': {'secret-env': 'HOME'}}, sms | {'after': 'soon'},
                     *({'medium': 'mail', 'to': to} for to in addresses)):
            self.call('POST', '/me/contacts', body, 'ann', 400)
        self.call('PUT', '/me/contacts/1', {'medium': 'mail', 'to': 'ann@example.org'}, 'ann', 400)
        self.call('POST', '/me/contacts', sms | {'to': '1' * 5000}, 'ann', 413)
        self.call('POST', '/oncall/people', {'id': 'ann', 'contacts': [make_phone(NEW)]}, 'ann', 403)
        self.call('PATCH', '/definitions/files', {'people': {'ann': 'x'}}, 'ann', 403)
        for person in 'ben', 'ANN':
            self.call('POST', f'/oncall/test/{person}', None, 'ann', 403)

        self.add_user('Ann', 'respond_api')
        self.add_user('ben@example.org', 'respond_api')
        self.add_user('eva', 'read_api')
        token = {'Authorization': 'Bearer ' + self.call('POST', '/tokens', {'name': 'bot', 'permissions': ['respond_api']}, 'ann')['token']}
        for user in 'Ann', 'ben@example.org', 'eva', token:
            self.assertEqual(self.call('GET', '/me/contacts', user=user), {})
            self.call('POST', '/me/contacts', sms, user, 403)
            for person in 'ann', 'eva':
                self.call('POST', f'/oncall/test/{person}', None, user, 403)
        self.assertEqual((self.get_contacts(), self.get_contacts('ben'), self.list_sent()), (self.contacts, bens, []))

    def test_a_person_has_from_1_to_16_contacts_and_may_have_another_user_name(self):
        self.add_user('eva@example.org', 'respond_api')
        self.call('POST', '/oncall/people', {'id': 'eva', 'names': ['eva@example.org'], 'contacts': [make_phone(NEW)]})
        self.call('DELETE', '/me/contacts/1', None, 'eva@example.org', 400)
        for n in range(2, 18):
            self.call('POST', '/me/contacts', {'medium': 'sms', 'to': f'+120255502{n:02}'}, 'eva@example.org', 204 if n <= 16 else 400)

    def test_the_address_by_which_a_calendar_names_a_person_stays(self):
        calendar = self.server.folder / 'db.ics'
        calendar.write_text(f'BEGIN:VCALENDAR\nBEGIN:VEVENT\nUID:1\nSUMMARY:On call\nATTENDEE:mailto:Ben@example.org\nDTSTART:{TODAY:%Y%m%d}T000000Z\n'
                            'DURATION:P3D\nEND:VEVENT\nEND:VCALENDAR\n')
        self.call('POST', '/oncall/schedules', {'id': 'db', 'calendar': str(calendar)})
        wait_for('ben is on call', lambda: self.call('GET', '/oncall')['schedules'][0]['on-call'] == ['ben'])
        self.assertIn('lose your shifts', self.call('PUT', '/me/contacts/2', {'medium': 'mail', 'to': 'b@example.org'}, 'ben', 400)['error'])
        self.call('DELETE', '/me/contacts/2', None, 'ben', 400)
        self.call('PUT', '/me/contacts/2', {'medium': 'mail', 'to': 'b@example.org, ben@example.org'}, 'ben')
        self.assertEqual(self.call('GET', '/oncall')['schedules'][0]['on-call'], ['ben'])


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + [a for a in sys.argv[1:] if not pathlib.Path(a).is_dir()], verbosity=2)
