#!/usr/bin/env python3
"""Takes each action of the console through a refusal, a lost response, a repetition, an undo and a second user. After each step, all that
the server has is compared with what the screen has said, so an action that reaches beyond its filter fails too.

usage: test_every_action.py DEBUG_BUILD [RELEASE_BUILD] [unittest arguments]
"""
import collections
import dataclasses
import datetime
import re
import sys
import time
import unittest
from collections.abc import Callable
from urllib.parse import urlsplit

import console_site
from console_site import DB, MEMORY, PASSWORD
from cluster import Cluster, soak_only, wait_equal, wait_for
from test_console import BUILD


@dataclasses.dataclass
class Action:
    path: str
    submit: tuple  # The steps of Site.perform() that take the action. They are repeated for each attempt.
    says: tuple  # The texts on the screen afterwards.
    changes: dict  # The facts of read_facts() that it changes. None removes a fact.
    prepare: tuple = ()  # The steps that fill in its form.
    given: Callable | None = None  # What must be on the server first.
    repeated: tuple = ()  # The texts after a repetition, if they differ.
    is_refused_at_once: bool = False  # A repetition fails before it asks for a confirmation.
    undo: bool = False
    rival: Callable | None = None  # What ben does between ann's last look at the screen and her click.
    rival_says: tuple = ()
    rival_changes: dict = dataclasses.field(default_factory=dict)  # What her action still changes then.
    spoils_undo: Callable | None = None  # What ben does between her action and her Undo, which must then be refused.
    more_facts: Callable = lambda site: {}  # Reads the facts that concern only this action.


def call(method, path, body=None, user='ben'):
    return lambda site: site.call(method, path, body, user)


def name_alerts(*hosts):
    return {'alerts': [{'topic': 'ops', 'id': f'mem:{host}'} for host in hosts]}


def take(*hosts, user='ben'):
    return call('POST', '/alerts/take', name_alerts(*hosts), user)


def set_alerts(state, hosts=DB):
    return {f'alert {host}': state for host in hosts}


def set_limit(limit):
    return call('PATCH', '/tasks/mem', {'script': MEMORY.replace('90.0', limit), 'reload': True})


def define_silence(end):
    return call('POST', '/alerts/silences', {'id': 'lab', 'topic': 'lab', 'comment': 'move', 'expires': f'2200-01-01T{end}:00Z'})


def define_heartbeat(interval):
    return call('PUT', '/alerts/heartbeats/backup', {'interval': interval, 'topic': 'schedule:db'})


def define_handler(match, method='POST', path=''):
    return lambda site: site.call(method, f'/alerts/topics/lab/handlers{path}', {'id': 'hook', 'kind': 'post', 'match': match, 'options': {'url': site.sink.url}})


def make_dead_letter(site):
    site.sink.status = 403
    define_handler('')(site)
    site.call('POST', '/alerts/raise', {'topic': 'lab', 'message': 'Orders fail'})
    wait_for('it is given up', lambda: any('dead-letter' in d for d in site.call('GET', '/alerts/deliveries?result=given-up&handler=hook')['deliveries']))
    site.sink.status = 200


def delete_dead_letter(site):
    for letter in site.call('GET', '/alerts/dead-letters')['dead-letters']:
        site.call('DELETE', f'/alerts/dead-letters/{letter["id"]}')


def read_password(site):
    return {'password of ann': next(password for password in (PASSWORD, 'her-new-secret', 'set-by-ben')
                                    if site.member.request('POST', '/kapacitor/v1/login', {'name': 'ann', 'password': password})[0] == 200)}


def keep_token(site):
    site.secret = TOKEN(site)['token']


def read_first_secret(site):
    return {'first secret works': site.member.request('GET', '/kapacitor/v1/tasks', headers={'Authorization': f'Bearer {site.secret}'})[0] == 200}


def make_responder(site):
    """Only a user who may not change definitions gets the dialog for her own contacts. No mail is due within an hour."""
    site.call('POST', '/config/smtp/', {'set': {'enabled': True, 'host': '127.0.0.1', 'port': urlsplit(site.sink.url).port, 'from': 'k@example.org'}})
    site.call('PATCH', '/users/ann', {'type': 'normal', 'permissions': ['respond_api']})
    site.call('POST', '/me/contacts', {'medium': 'mail', 'to': 'ann@example.org', 'after': '1h'}, 'ann')


def replace_contacts_of_ann(site):
    site.call('POST', '/oncall/people', {'id': 'ann', 'contacts': [{'kind': 'post', 'options': {'url': site.sink.url}},
                                                                   {'kind': 'smtp', 'after': '1h', 'options': {'to': ['desk@example.org']}}]})


def read_own_mail(site):
    return {'mail of ann': [to for contact in site.call('GET', '/oncall/people/ann')['contacts'] for to in contact['options'].get('to', [])]}


def alternate_ann_and_eva(site):
    """Ann's week has begun two days ago."""
    start = datetime.datetime.now(datetime.UTC) - datetime.timedelta(days=2)
    site.define_schedule('db', 'ann', rotations=[{'people': ['ann', 'eva'], 'change': '00:00', 'every': 7, 'from': f'{start:%F}'}])


def remove_eva(site):
    site.define_schedule('db', 'ann')
    site.call('DELETE', '/oncall/people/eva')


def read_next_shift(site):
    return {'next in db': next(schedule['next'] for schedule in site.call('GET', '/oncall')['schedules'] if schedule['id'] == 'db')}


def stop_disk_data(site):
    """A cell forwards alerts of both teams, and stops. The alerts of the site's own rule would take five minutes to count as without data."""
    config = f'[[kafka-input]]\ncell = 0\ncells = 2\n[alertmanager]\nenabled = true\nurl = "{site.member.url}"\nusername = "ben"\npassword = "{PASSWORD}"\n'
    cell = site.enterContext(Cluster(site.build, ('cell',), config)).start().members[0]
    cell.post('/alerts/topics/ops/handlers', {'id': 'top', 'kind': 'alertmanager', 'options': {'forward': True, 'timeout': '1s'}})
    cell.post('/tasks', {'id': 'disk', 'status': 'enabled', 'script': MEMORY.replace("'mem'", "'disk'").replace('mem:', 'disk:')})
    cell.write(''.join(f'disk,dc=ams,host={host},team={host[:-2]} used=99\n' for host in ('db-0', 'db-1', 'web-0')), db='telegraf')
    wait_equal('the open alerts', lambda: site.call('GET', '/alerts/events')['total'], 15)
    cell.stop()
    wait_equal('the alerts without data', lambda: len(read_alerts_without_data(site)), 3)


def read_alerts_without_data(site):
    return {alert['id']: 'no data' for alert in site.call('GET', '/alerts/events?state=free,taken,silenced&filter=no-data%3Dtrue')['events']}


def define_tested_receivers(site):
    """The handler and eva's contact get no alerts, so all that arrives at the sink is a test message."""
    site.call('POST', '/alerts/topics/ops/handlers', {'id': 'probe', 'kind': 'post', 'match': 'team=lab', 'options': {'url': site.sink.url}})
    site.call('POST', '/oncall/people', {'id': 'eva', 'contacts': [{'kind': 'post', 'options': {'url': site.sink.url}}]})


def count_test_messages(site):
    return {'test messages': len(site.sink.all())}


def start_second_server(site):
    site.second = site.enterContext(Cluster(site.build, ('serverB',))).start().members[0]


def add_second_server(site):
    site.second_id = site.call('POST', '/cluster/members', {'rpc-address': site.second.rpc_address})['id']


def lose_second_member(site):
    start_second_server(site)
    add_second_server(site)
    wait_for('it answers', lambda: [member.get('name') for member in site.call('GET', '/cluster/figures')['members']].count('serverB'))
    site.second.kill()
    wait_for('it has failed', lambda: site.member.statuses()[site.second_id] == 'failed' and count_members(site)['members reported as down'], 60)


def remove_second_member(site):
    site.call('DELETE', f'/cluster/members/{site.second_id}')
    wait_for('its problem has ended', lambda: not count_members(site)['members reported as down'])


def count_members(site):
    problems = [text for member in site.call('GET', '/cluster/figures')['members'] for text in member.get('problems', []) + member.get('warnings', [])]
    return {'members': len(site.member.statuses()), 'members reported as down': sum('does not answer' in text for text in problems)}


ALERT, INCIDENT, HANDLER = '/alerts/ops/mem:db-1', '/?filter=team%3Ddb&fold=INCIDENT', '/notifications?topic=lab&handler=hook'
CONFIRM = '.prompt .primary'
CONFLICT, UNKNOWN = ('Somebody else has changed',), ('The outcome is unknown',)
SHOWN_ONCE = ('has been carried out already', 'shown only once')
NTFY = [{'kind': 'ntfy', 'options': {'topic': topic}} for topic in 'ab']
AWAY = call('POST', '/oncall/absences', {'person': 'ann', 'to': datetime.datetime.fromtimestamp(time.time() + 86400, datetime.UTC).isoformat()})
TOKEN = call('POST', '/tokens', {'name': 'ci', 'permissions': ['read_api']}, 'ann')
COVER = call('POST', '/oncall/overrides', {'id': 'cover', 'schedule': 'db', 'person': 'eva', 'to': '2200-01-01T00:00:00Z'})

ACTIONS = {
    'acknowledge_an_alert': Action(
        ALERT, ('Acknowledge',), ('You acknowledged mem:db-1.', 'acknowledged by ann'), set_alerts('taken by ann', ['db-1']), undo=True,
        rival=take('db-1'), rival_says=('ben is on', 'acknowledged by ben'), spoils_undo=take('db-1')),
    'acknowledge_an_incident': Action(
        INCIDENT, ('Acknowledge 6 alerts',), ('You acknowledged 6 alerts', 'are included if they match the filter', '6 of 12 alerts are open and match'),
        set_alerts('taken by ann'), undo=True, rival=take('db-0'), rival_says=('You acknowledged 5 alerts',), rival_changes=set_alerts('taken by ann', DB[1:])),
    'take_over': Action(
        ALERT, ('Take over',), ('acknowledged by ann', 'cannot be undone'), set_alerts('taken by ann', ['db-1']), given=take('db-1')),
    'add_a_note': Action(
        ALERT, ('Save',), ('Your note is saved', 'ann: “a leak”'), set_alerts('taken by ann: a leak', ['db-1']), given=take('db-1', user='ann'),
        prepare=(('[aria-label=Note]', 'a leak'),), rival=take('db-1'), rival_says=('ben is on',)),
    'unacknowledge_an_alert': Action(
        ALERT, ('Unacknowledge',), ('You no longer acknowledge', 'not acknowledged'), set_alerts('free', ['db-1']), given=take('db-1', user='ann'),
        rival=take('db-1'), rival_says=('acknowledged by ben',)),
    'unacknowledge_an_incident': Action(
        INCIDENT, ('Unacknowledge',), ('You no longer acknowledge', 'Acknowledge 6 alerts'), set_alerts('free'), given=take(*DB, 'web-1', user='ann'),
        rival=take('db-0'), rival_says=('Acknowledge 5 alerts',), rival_changes=set_alerts('free', DB[1:])),
    'escalate': Action(
        INCIDENT, ('Escalate now',), ('6 alerts are escalated',), set_alerts('free, step 2'),
        rival=call('POST', '/alerts/end', name_alerts('db-0')), rival_says=('5 alerts are escalated',), rival_changes=set_alerts('free, step 2', DB[1:])),
    'hand_over': Action(
        INCIDENT, ('Hand over to',), ('6 alerts are handed over to eva', 'handed to eva'), set_alerts('free, handed to eva'), prepare=(('to', 'eva'),),
        rival=take('db-0'), rival_says=('5 alerts are handed over',), rival_changes=set_alerts('free, handed to eva', DB[1:])),
    'end_an_incident': Action(
        INCIDENT, ('End…', CONFIRM), ('You ended 6 alerts',), set_alerts(None), repeated=('have ended or changed meanwhile',), is_refused_at_once=True,
        rival=take('db-0'), rival_says=('You ended 5 alerts',), rival_changes=set_alerts(None, DB[1:])),
    'retire_a_host': Action(ALERT, ('Retire db-1',), ('You retired db-1',), set_alerts(None, ['db-1']), prepare=('Retire…',)),
    'send_a_test_page': Action('/setup', ('Send a test page',), ('End the test',), {'pages by hand': 1}),
    'page_somebody': Action(
        '/', ('Raise the alert',), ('You raised the alert',), {'pages by hand': 1}, prepare=('Page…', ('message', 'Orders fail'))),

    'silence_an_incident': Action(
        INCIDENT, ('Silence 6 alerts',), ('is silenced', '1 silence matches 6 open alerts'), set_alerts('silenced') | {'silences': 1},
        prepare=('Silence…',), undo=True),
    'silence_a_filter': Action(
        '/silences/new', ('Silence 1 alert',), ('team=db host=DB-1 is silenced',), set_alerts('silenced', ['db-1']) | {'silences': 1},
        prepare=(('#where', 'team=db host=DB-1'),), undo=True),
    'extend_a_silence': Action(
        '/silences', ('Extend by 2 h',), ('The silence now lasts until',), {'end of move': '03:00'}, given=define_silence('01:00'), undo=True,
        rival=call('DELETE', '/alerts/silences/lab'), rival_says=('Somebody has ended this silence', 'Nothing is silenced'), spoils_undo=define_silence('09:00')),
    'end_a_silence': Action(
        '/silences', ('End it',), ('has ended', 'Nothing is silenced'), {'silences': None, 'end of move': None}, given=define_silence('01:00'), undo=True,
        spoils_undo=define_silence('09:00')),

    'add_a_rule': Action(
        '/new?form=script', ('Save and enable',), ('load runs.',), {'rule load': 'enabled'}, prepare=(('.rule-name input', 'load'), 'Save'),
        rival=call('POST', '/tasks', {'id': 'load', 'script': MEMORY}), rival_says=('Not saved.', 'already exists')),
    'change_a_rule': Action(
        '/rules/mem/edit', ('[aria-label=Review] .actions .primary',), ('mem is saved', 'var limit = 95'), {'limit': '95.0'},
        prepare=(('#value-limit', '95'), 'Review and save'), undo=True,
        rival=set_limit('70.0'), rival_says=('ben saved another version', 'Yours is not saved'), spoils_undo=set_limit('70.0')),
    'restore_a_version': Action(
        '/rules/mem/versions?version=1', ('Use version 1 again',), ('mem is as it was in version 1', '3 versions'), {'limit': '90.0'}, given=set_limit('80.0'),
        undo=True, rival=set_limit('70.0'), rival_says=('Nothing was changed', 'by ben'), spoils_undo=set_limit('70.0')),
    'disable_a_rule': Action(
        '/rules/mem', ('Disable…', ('.prompt input', 'mem'), CONFIRM), ('mem is disabled.', 'Enable'), {'rule mem': 'disabled'}),
    'enable_a_rule': Action(
        '/rules/idle', ('Enable',), ('idle is enabled.', 'Disable…'), {'rule idle': 'enabled'}, given=call('POST', '/tasks', {'id': 'idle', 'script': MEMORY}),
        rival=call('DELETE', '/tasks/idle'), rival_says=('task does not exist',)),
    'delete_a_rule': Action(
        '/rules/idle', ('Delete…', ('.prompt input', 'idle'), CONFIRM), ('idle is deleted', '1 rule'), {'rule idle': None},
        given=call('POST', '/tasks', {'id': 'idle', 'script': MEMORY})),

    'add_a_handler': Action(
        '/notifications?new=lab', ('Only save',), ('hook is saved', 'team=db'), {'handler lab/hook': 'team=db'}, prepare=(('url', 'SINK'), ('id', 'hook'), ('match', 'team=db')),
        rival=define_handler('team=web'), rival_says=('already exists',)),
    'change_a_handler': Action(
        HANDLER, ('Save',), ('hook is saved', 'host=a'), {'handler lab/hook': 'host=a'}, given=define_handler('team=db'), prepare=(('match', 'host=a'),),
        repeated=UNKNOWN, rival=define_handler('team=web', 'PUT', '/hook'), rival_says=CONFLICT),
    'delete_a_handler': Action(
        HANDLER, ('Delete…', CONFIRM), ('hook is deleted',), {'handler lab/hook': None}, given=define_handler('team=db'), prepare=(('match', ''),),
        rival=define_handler('team=web', 'PUT', '/hook'), rival_says=CONFLICT),
    'send_a_dead_letter': Action(
        '/notifications', ('Send 1 again',), ('1 notification sent again',), {'dead letters': None, 'sent to hook': 1}, given=make_dead_letter,
        rival=delete_dead_letter, rival_says=('0 notifications sent again',)),
    'discard_a_dead_letter': Action('/notifications', ('Discard…', CONFIRM), ('1 notification discarded',), {'dead letters': None}, given=make_dead_letter),

    'add_a_heartbeat': Action(
        '/heartbeats?new=yes', ('Save',), ('backup was saved', '1 heartbeat'), {'heartbeat backup': '5h'}, prepare=(('id', 'backup'), ('interval', '5h')),
        rival=define_heartbeat('9h'), rival_says=CONFLICT),
    'change_a_heartbeat': Action(
        '/heartbeats?edit=backup', ('Save',), ('backup was saved', 'after 2h'), {'heartbeat backup': '2h'}, given=define_heartbeat('5h'),
        prepare=(('interval', '2h'),), rival=define_heartbeat('9h'), rival_says=CONFLICT),
    'delete_a_heartbeat': Action(
        '/heartbeats?edit=backup', ('Delete…', CONFIRM), ('backup is deleted',), {'heartbeat backup': None}, given=define_heartbeat('5h'),
        prepare=(('message', ''),), rival=define_heartbeat('9h'), rival_says=CONFLICT),

    'add_a_contact': Action(
        '/oncall', ('Save',), ('eva is saved',), {'contacts of eva': 2}, prepare=('New person or contact…', ('id', 'eva'), ('kind', 'post'), ('url', 'SINK/other')),
        rival=call('POST', '/oncall/people', {'id': 'eva', 'contacts': NTFY}),
        rival_says=('eva is saved',), rival_changes={'contacts of eva': 3}),
    'add_a_login': Action(
        '/oncall', ('Save',), ('eva can sign in',), {'login eva': True}, prepare=('Login for eva…', ('login-password', 'another-secret'))),
    'add_a_person': Action(
        '/oncall', ('Save',), ('dan is saved',), {'contacts of dan': 1}, prepare=('New person or contact…', ('id', 'dan'), ('kind', 'post'), ('url', 'SINK'))),
    'delete_a_contact': Action(
        '/oncall', ('Delete…', CONFIRM), ('eva/ntfy is deleted',), {'contacts of eva': 1}, prepare=('[aria-label^="Change eva/ntfy"]', ('match', '')),
        given=lambda site: site.call('POST', '/oncall/people', {'id': 'eva', 'contacts': [{'kind': 'post', 'options': {'url': site.sink.url}}, NTFY[0]]}),
        repeated=UNKNOWN, is_refused_at_once=True),
    'delete_a_person': Action('/oncall', ('Delete eva',), ('eva is deleted',), {'contacts of eva': None}, prepare=('Delete eva…', ('successor', ''))),
    'enter_an_absence': Action('/oncall', ('Save',), ('eva is away', 'Away from'), {'absences': 1}, prepare=('Absence of eva…', ('end', 'SOON'))),
    'cover_an_absence': Action(
        '/oncall', ('Cover 1 shift',), ('eva takes over',), {'on call in db': 'eva', 'overrides': 1}, given=AWAY, prepare=('Open shifts…', ('substitute', 'eva'))),
    'end_an_absence': Action('/oncall', ('End the absence…', CONFIRM), ('The absence of ann is deleted',), {'absences': None, 'on call in db': 'ann'}, given=AWAY),
    'add_a_schedule': Action(
        '/oncall', ('Save',), ('lab is saved',), {'on call in lab': 'eva'}, prepare=('New schedule…', ('id', 'lab'), ('people', 'eva')), repeated=UNKNOWN,
        rival=lambda site: site.define_schedule('lab', 'ben'), rival_says=('There is a schedule lab already',)),
    'delete_a_schedule': Action(
        '/oncall', ('Delete…', CONFIRM), ('lab is deleted',), {'on call in lab': None}, given=lambda site: site.define_schedule('lab', 'eva'),
        prepare=('Change the schedule lab',), rival=lambda site: site.define_schedule('lab', 'ben'), rival_says=CONFLICT),
    'change_a_schedule': Action(
        '/oncall', ('Save',), ('db is saved',), {'repeat of db': 'never'}, prepare=('Change the schedule db', ('repeat', 'never')), repeated=UNKNOWN,
        rival=lambda site: site.define_schedule('db', 'ann', repeat='5h'), rival_says=CONFLICT),
    'take_over_a_shift': Action(
        '/oncall', ('Take over',), ('eva takes over', 'End eva’s turn'), {'on call in db': 'eva', 'overrides': 1}, prepare=(('person', 'eva'), ('to', 'SOON')),
        undo=True),
    'cover_a_shift': Action(
        '/oncall', ('Cover the shift',), ('eva takes over',), {'on call in db': 'eva', 'overrides': 1},
        prepare=('.weeks li[title^="ann:"] button', ('substitute', 'eva')), undo=True),
    'end_a_cover': Action('/oncall', ('End eva’s turn', CONFIRM), ('The cover has ended',), {'on call in db': 'ann', 'overrides': None}, given=COVER),

    'add_a_token': Action(
        '/account', ('Create token',), ('The token ci is shown only now',), {'tokens': 1}, prepare=(('name', 'ci'), ('permission', 'read_api')), repeated=SHOWN_ONCE),
    'extend_a_token': Action('/account', ('Extend ci…', ('.prompt input', '200d'), CONFIRM), ('ci is valid for 200d',), {}, given=TOKEN),
    'revoke_a_token': Action('/account', ('Revoke ci…', CONFIRM), ('ci is revoked',), {'tokens': None}, given=TOKEN),
    'rotate_a_token': Action(
        '/account', ('Rotate ci…', CONFIRM), ('The token ci is shown only now', 'The old secret of ci'), {'tokens': 2}, given=keep_token,
        more_facts=read_first_secret, repeated=SHOWN_ONCE, rival=call('DELETE', '/tokens/ci?user=ann'), rival_says=('ann has no token "ci"',)),
    'change_a_password': Action(
        '/account', ('Change password',), ('Your password is changed',), {'password of ann': 'her-new-secret'}, more_facts=read_password,
        prepare=(('current', PASSWORD), ('password', 'her-new-secret'), ('again', 'her-new-secret')), repeated=UNKNOWN,
        rival=call('PATCH', '/users/ann', {'password': 'set-by-ben'}), rival_says=('Your login has ended',)),

    'add_an_own_contact': Action(
        '/oncall', ('Save',), ('Your contact is saved', 'home@example.org'), {'contacts of ann': 3, 'mail of ann': ['ann@example.org', 'home@example.org']},
        given=make_responder, more_facts=read_own_mail, prepare=('New contact…', ('medium', 'mail'), ('recipient', 'home@example.org'), ('after', '1h')),
        rival=replace_contacts_of_ann, rival_says=CONFLICT),
    'change_an_own_contact': Action(
        '/oncall', ('Save',), ('Your contact is saved', 'home@example.org'), {'mail of ann': ['home@example.org']},
        given=make_responder, more_facts=read_own_mail, prepare=('[aria-label^="Change ann/smtp"]', ('recipient', 'home@example.org')),
        rival=replace_contacts_of_ann, rival_says=CONFLICT),
    'remove_an_own_contact': Action(
        '/oncall', ('Delete…', CONFIRM), ('Your contact is deleted',), {'contacts of ann': 1, 'mail of ann': []},
        given=make_responder, more_facts=read_own_mail, prepare=('[aria-label^="Change ann/smtp"]',),
        rival=replace_contacts_of_ann, rival_says=CONFLICT),
    'swap_two_shifts': Action(
        '/oncall', ('Swap the shifts',), ('ann and eva have swapped',), {'on call in db': 'eva', 'next in db': ['ann'], 'overrides': 2},
        given=alternate_ann_and_eva, more_facts=read_next_shift, prepare=('.weeks li.active button', 'Two people swap'), undo=True,
        rival=remove_eva, rival_says=('there is no person "eva"',)),

    'end_alerts_without_data': Action(
        '/?filter=team%3Ddb', ('End these alerts…', CONFIRM), ('You ended 2 alerts',), {'disk:db-0': None, 'disk:db-1': None}, given=stop_disk_data,
        more_facts=read_alerts_without_data, repeated=('have ended or changed meanwhile',), is_refused_at_once=True,
        rival=call('POST', '/alerts/end', {'alerts': [{'topic': 'ops', 'id': 'disk:db-0'}]}), rival_says=('You ended 1 alert.',),
        rival_changes={'disk:db-1': None}),
    'send_a_test_message_to_a_handler': Action(
        '/rules/mem/edit', ('Send to probe',), ('probe accepted the test message',), {'test messages': 1}, given=define_tested_receivers,
        more_facts=count_test_messages, prepare=('Send a test message…',)),
    'send_a_test_message_to_contacts': Action(
        '/oncall', ('Test eva’s contacts',), ('accepted the test message',), {'test messages': 1}, given=define_tested_receivers,
        more_facts=count_test_messages),

    'add_a_member': Action(
        '/cluster', ('Add a member…', ('.prompt input', 'SECOND'), CONFIRM), ('is a member.', 'All 2 members are online'), {'members': 2},
        given=start_second_server, more_facts=count_members, rival=add_second_server, rival_says=('All 2 members are online',)),
    'remove_a_member': Action(
        '/cluster', ('Remove serverB…', ('.prompt input', 'serverB'), CONFIRM), ('This member runs standalone',), {'members': 1, 'members reported as down': 0},
        given=lose_second_member, more_facts=count_members, rival=remove_second_member, rival_says=('This member runs standalone',)),
}

# These share most of their code with other actions, so only the soak spends time on them.
RARE = re.compile('token|login|heartbeat|absence|dead_letter|schedule|person|test_page|delete_a|enable|add_a_handler|a_cover|cover_a|add_a_rule|'
                  'password|own_contact|swap|without_data|test_message|member')


def describe_alert(alert):
    by, step = alert.get('by', {}), max((escalation['step'] for escalation in alert.get('escalation', [])), default=1)
    return ''.join([alert['state'], f' by {by["name"]}' if by else '', f': {by["note"]}' if by.get('note') else '',
                    f', handed to {alert["handover"]["to"]}' if 'handover' in alert else '', f', step {step}' if step > 1 else ''])


class Actions(console_site.Site):
    build, tests_per_part = BUILD, 10

    def read_facts(self):
        """Returns all that an action may change. A count of 0 is left out."""
        def get(path):
            return self.call('GET', path)
        alerts, oncall = get('/alerts/events?state=free,taken,silenced')['events'], get('/oncall')
        silences = [silence for silence in get('/alerts/silences')['silences'] if silence.get('kind') != 'on-it']
        counts = collections.Counter({
            'pages by hand': sum(alert.get('origin') == 'page' for alert in alerts), 'silences': len(silences), 'absences': len(oncall.get('absences', [])),
            'overrides': sum(len(schedule['overrides']) for schedule in oncall['schedules']), 'tokens': len(get('/tokens')['tokens']),
            'dead letters': len(get('/alerts/dead-letters')['dead-letters']),
            'sent to hook': get('/alerts/deliveries?result=sent&handler=hook')['total']})
        return {
            **+counts, **self.action.more_facts(self),
            **{f'alert {alert["tags"]["host"]}': describe_alert(alert) for alert in alerts if alert.get('task') == 'mem'},
            **{f'end of {silence["comment"]}': silence['expires'][11:16] for silence in silences if silence.get('comment')},
            **{f'rule {task["id"]}': task['status'] for task in get('/tasks?fields=status')['tasks']},
            'limit': re.search(r'limit = (\S+)', get('/tasks/mem?script-format=raw')['script'])[1],
            **{f'handler {r["topic"]}/{r["handler"]}': r.get('match') for r in get('/alerts/receivers')['receivers'] if r['topic'] in ('ops', 'lab')},
            **{f'heartbeat {heartbeat["id"]}': heartbeat['interval'] for heartbeat in get('/alerts/heartbeats')['heartbeats']},
            **{f'contacts of {person["id"]}': len(person['contacts']) for person in oncall['people']},
            **{f'on call in {schedule["id"]}': ' '.join(schedule['on-call']) for schedule in oncall['schedules']},
            'repeat of db': get('/oncall/schedules/db').get('repeat', ''),
            **{f'login {user["name"]}': True for user in get('/users')['users']}}

    def expect_facts(self, what, before, changes=None):
        expected = {name: value for name, value in (before | (changes or {})).items() if value is not None}

        def list_differences():
            found = self.read_facts()
            return {name: (found.get(name), expected.get(name)) for name in found | expected if found.get(name) != expected.get(name)}
        wait_equal(f'{what}, the facts that differ from the expected ones', list_differences, {})

    def begin(self, action):
        """Brings a new site and the screen to the moment before the action, and returns the facts."""
        self.start()
        self.action = action
        if action.given:
            action.given(self)
        self.open(action.path)
        soon = self.browser.eval('new Date(Date.now() + 3 * 864e5).toISOString().slice(0, 16)')
        self.perform(*(step if isinstance(step, str) else (step[0], step[1].replace('SINK', self.sink.url).replace('SOON', soon)) for step in action.prepare))
        self.wait_for_control(action.submit[0])
        return self.read_facts()

    def attempt(self, action, fault, *texts):
        self.browser.eval(f'window.fault = "{fault}"')
        self.perform(*((step[0], self.second.rpc_address) if step[1:] == ('SECOND',) else step for step in action.submit))
        self.sees(*texts)

    def check_success(self, action):
        before = self.begin(action)
        self.attempt(action, '', *action.says)
        self.expect_facts('after the action', before, action.changes)
        self.assertEqual(self.browser.eval('!!document.querySelector(".toast button")'), action.undo, 'whether it offers an undo')
        if action.undo:
            self.perform('Undo')
            self.sees('The change is undone')
            self.expect_facts('after the undo', before)

    def check_failures(self, action):
        before = self.begin(action)
        self.attempt(action, 'refuse', 'the disk is full')
        self.assertEqual(self.browser.eval('document.querySelector(".toast").innerText'), '')
        self.expect_facts('after a refusal', before)
        self.attempt(action, 'lose', *UNKNOWN, 'does not answer')
        self.expect_facts('after a lost response', before, action.changes)
        repetition = dataclasses.replace(action, submit=action.submit[:1]) if action.is_refused_at_once else action
        self.attempt(repetition, '', *action.repeated or action.says)
        self.browser.until('!pending.size && !document.body.innerText.includes("does not answer")', 10)
        self.expect_facts('after the repetition', before, action.changes)

    def check_second_user(self, action):
        self.begin(action)
        action.rival(self)
        theirs = self.read_facts()
        self.attempt(action, '', *action.rival_says)
        self.expect_facts('after both have acted', theirs, action.rival_changes)

    def check_spoilt_undo(self, action):
        self.begin(action)
        self.attempt(action, '', *action.says)
        action.spoils_undo(self)
        theirs = self.read_facts()
        self.perform('Undo')
        self.sees('Not undone')
        self.expect_facts('after the refused undo', theirs)

    def check_action(self, action):
        """Most repetitions end like a first attempt, which then needs no check of its own."""
        for check, applies in ((self.check_failures, True), (self.check_success, action.undo or action.repeated),
                               (self.check_second_user, action.rival), (self.check_spoilt_undo, action.spoils_undo)):
            if applies:
                with self.subTest(check.__name__):
                    check(action)
                self.browser.open('about:blank')
                self.doCleanups()

    def test_a_partly_acknowledged_incident_says_which_alerts_its_buttons_act_on(self):
        self.start()
        take('db-0', 'db-1')(self)
        self.open(INCIDENT, 'These buttons act only on the 4 unacknowledged alerts.')
        self.perform('End…')
        self.sees('End 4 alerts', 'This ends only the 4 unacknowledged alerts.')
        self.perform(CONFIRM)
        self.sees('You ended 4 alerts')
        self.open(INCIDENT, 'These buttons act only on the alerts that ben has acknowledged.')

    def test_the_screens_explain_an_impossible_filter_and_a_site_that_only_pages_people(self):
        self.start()
        self.open('/?filter=team%3Ddb+team%3Dweb', 'No open alert matches', 'Check the filter: ', 'db|web')
        self.open('/notifications', 'Alerts go to the people on call')

    def open_late_alert(self, host):
        """Opens an alert that the screen does not show. Its own rule keeps it from inheriting an acknowledgement."""
        self.call('POST', '/tasks', {'id': 'swap', 'status': 'enabled', 'script': MEMORY.replace("'mem'", "'swap'").replace('mem:', 'swap:')})
        self.member.write(f'swap,dc=ams,host={host},team=db used=99\n', db='telegraf')
        wait_for('it joins the incident', lambda: self.call('GET', f'/alerts/incidents/{self.incident}')['open'] == 13)

    def test_an_action_leaves_out_an_alert_that_opens_before_the_last_click(self):
        for name in 'acknowledge_an_incident', 'hand_over', 'end_an_incident':
            with self.subTest(name):
                action = ACTIONS[name]
                before = self.begin(action)
                self.perform(*action.submit[:-1])
                self.wait_for_control(action.submit[-1])
                self.open_late_alert('db-1')
                self.perform(action.submit[-1])
                self.sees(action.says[0])
                self.expect_facts('after the action', before, action.changes | {'rule swap': 'enabled'})
                self.assertEqual(describe_alert(self.call('GET', '/alerts/events/ops/swap:db-1')), 'free')
            self.browser.open('about:blank')
            self.doCleanups()


for name, row in ACTIONS.items():
    def test(self, row=row):
        self.check_action(row)
    setattr(Actions, f'test_{name}', soak_only(test) if RARE.search(name) else test)

if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
