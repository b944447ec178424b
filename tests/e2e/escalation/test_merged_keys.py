"""Each handler, contact and round pages at services that merge requests with the key of an open incident."""
import base64
import json
import pathlib
import sys
import unittest
import urllib.parse

from cluster import Cluster, wait_delivered, wait_equal, wait_one_view, wait_stored
from endpoint import Endpoint

BUILD = pathlib.Path(sys.argv[1]).resolve()
PLAIN_ALIAS = base64.urlsafe_b64encode(b'disk').decode()


class Services:
    """Opsgenie has one open alert for an alias in the whole account, and PagerDuty one incident for a key and a routing key.
    Only a request that opens one pages. An API key other than the configured one belongs to the team of that name."""

    def __init__(self):
        self.open, self.pages, self.notes, self.close_status = {}, [], 0, 202

    def receive(self, request):
        body, path = json.loads(request.body), urllib.parse.urlsplit(request.path).path.split('/')
        if path[1] == 'pagerduty':
            key = body['routing_key'], body['dedup_key']
            if body['event_action'] == 'trigger':
                self.trigger(key, body['routing_key'])
            elif body['event_action'] == 'resolve':
                self.open.pop(key, None)
        elif path[-1] == 'close':
            if self.close_status != 202:
                return self.close_status
            self.open.pop(path[-2], None)
        elif path[-1] == 'notes':
            self.notes += 1
        else:
            names = [responder.get('name') or responder['username'] for responder in body.get('responders', [])]
            self.trigger(body['alias'], ','.join(names) or request.headers['Authorization'].split()[1])
        return 202, b'{}'

    def trigger(self, key, who):
        if key not in self.open:
            self.open[key] = who
            self.pages.append(who)


class Site(unittest.TestCase):
    def start(self, names=('a',)):
        self.services = Services()
        endpoint = Endpoint(self.services.receive)
        self.addCleanup(endpoint.close)
        config = ''.join(f'[{section}]\nenabled = true\napi-key = "key"\nurl = "{endpoint.url}alerts"\n' for section in ('jsm', 'opsgenie2'))
        config += f'[pagerduty2]\nenabled = true\nrouting-key = "shared"\nurl = "{endpoint.url}pagerduty"\n'
        self.cluster = self.enterContext(Cluster(BUILD, names, config)).start()
        self.server = self.cluster.members[0]
        if names[1:]:
            wait_one_view(self.cluster.join().members)

    def add_task(self, topic, handlers=''):
        self.server.define(topic, f"""stream|from().measurement('{topic}')|alert().id('disk').topic('{topic}')
                                      .warn(lambda: "v" > 0).crit(lambda: "v" > 1).stateChangesOnly(){handlers}""")

    def add_handler(self, topic, name, kind='jsm', options=None, **members):
        options = {'teams-list': [name]} if options is None else options
        self.server.post(f'/alerts/topics/{topic}/handlers', {'id': name, 'kind': kind, 'options': options, **members})

    def add_schedule(self, contacts, **members):
        """Notifies the people of `contacts` in turn."""
        for person, contact in contacts.items():
            self.server.post('/oncall/people', {'id': person, 'contacts': [contact]})
        steps = [{'notify': [person], 'after': f'{3 * i}s'} for i, person in enumerate(contacts)]
        self.server.post('/oncall/schedules', {'id': 'db', 'steps': steps, **members,
                                               'rotations': [{'people': list(contacts), 'change': 'mon 09:00', 'from': '2020-01-06'}]})
        self.add_handler('db', 'page', 'oncall', {'schedule': 'db'})
        self.add_task('db')

    def expect(self, pages, still_open):
        def read():
            return sorted(self.services.pages), sorted(self.services.open.values())
        expected = sorted(pages.split()), sorted(still_open.split())
        wait_equal('the pages and the open incidents', read, expected)
        wait_delivered([member for member in self.cluster.members if member.process.poll() is None])
        self.assertEqual(read(), expected)


class Handlers(Site):
    def test_each_team_is_paged_once_for_each_outage(self):
        self.start()
        self.add_handler('db', 'dba')
        self.add_handler('db', 'ops')  # It shares the alert of the script's handler.
        self.add_handler('db', 'noc', 'opsgenie2')
        self.add_handler('db', 'web', deliver='all')
        self.add_task('db', ".jsm().teams('ops')")
        for outage in 1, 2:
            self.server.write('db v=1')
            self.expect('dba noc ops web ' * outage, 'dba noc ops web')
            self.server.write('db v=2')
            self.expect('dba noc ops web ' * outage, 'dba noc ops web')
            self.server.write('db v=0')
            self.expect('dba noc ops web ' * outage, '')

    def test_a_single_handler_keeps_the_alias_of_kapacitor(self):
        self.start()
        self.add_handler('db', 'other-service', 'pagerduty2', {})
        self.add_handler('db', 'team')
        self.add_task('db')
        self.server.write('db v=2')
        self.expect('shared team', 'shared team')
        self.assertEqual(self.services.open[PLAIN_ALIAS], 'team')

    def test_the_keys_of_two_teams_in_two_topics_end_separately(self):
        self.start()
        for topic in 'db', 'web':
            self.add_handler(topic, 'pager', options={'api-key': topic})
            self.add_task(topic)
        pages = ''
        for first, second in ('db', 'web'), ('web', 'db'):
            self.server.write('db v=2')
            self.expect(pages + 'db', 'db')
            self.server.write('web v=2')
            pages += 'db web '
            self.expect(pages, 'db web')
            self.server.write(f'{first} v=0')
            self.expect(pages, second)
            self.server.write(f'{second} v=0')
            self.expect(pages, '')

    def test_another_member_closes_the_alerts_of_changed_and_removed_handlers(self):
        self.start(('a', 'b', 'c'))
        for team in 'dba', 'noc', 'web':
            self.add_handler('db', team)
        self.add_task('db')
        self.server.write('db v=2')
        self.expect('dba noc web', 'dba noc web')
        self.server.request('DELETE', '/kapacitor/v1/alerts/topics/db/handlers/noc')
        self.server.request('PUT', '/kapacitor/v1/alerts/topics/db/handlers/web', {'id': 'web', 'kind': 'jsm', 'options': {'teams-list': ['shop']}})
        self.expect('dba noc shop web', 'dba noc shop web')
        wait_stored(self.cluster.members)
        for member in self.cluster.members:
            member.stop()
        for member in self.cluster.members[1:]:
            member.start()
        self.cluster.members[1].write('db v=0')
        self.expect('dba noc shop web', '')


class Contacts(Site):
    def test_each_step_and_round_pages_at_jsm(self):
        self.start()
        self.add_schedule({person: {'kind': 'jsm', 'options': {'recipients-list': [person]}} for person in ('ann', 'ben')}, repeat='3s')
        self.server.write('db v=2')
        wait_equal('two rounds', lambda: self.services.pages[:4], ['ann', 'ben', 'ann', 'ben'], 30)
        self.server.write('db v=0')
        wait_equal('the open incidents', lambda: self.services.open, {})

    def test_people_with_one_routing_key_page_in_turn_and_a_lower_level_pages_nobody(self):
        self.start()
        self.add_schedule({person: {'kind': 'pagerduty2'} for person in ('ann', 'ben')})
        self.server.write('db v=2')
        self.expect('shared shared', 'shared')
        self.server.write('db v=1')
        wait_equal('the level', lambda: [alert['level'] for alert in self.server.get('/alerts/events')['events']], ['WARNING'])
        self.expect('shared shared', 'shared')
        self.server.write('db v=0')
        self.expect('shared shared', '')


class Recoveries(Site):
    def test_notes_leave_the_alert_open_until_the_next_outage(self):
        self.start()
        self.add_task('db', ".opsGenie2().teams('dba').recoveryAction('notes')")
        for outage in 1, 2:
            for level in 1, 2:
                self.server.write(f'db v={level}')
                self.expect('dba ' * outage, 'dba')
            self.server.write('db v=0')
            wait_equal('the notes', lambda: self.services.notes, outage)
            self.expect('dba ' * outage, 'dba')

    def test_a_key_that_may_not_close_alerts_still_pages(self):
        self.start()
        self.services.close_status = 403
        self.add_task('db', ".opsGenie2().teams('dba').recoveryAction('notes')")
        self.server.write('db v=2')
        self.expect('dba', 'dba')


if __name__ == '__main__':
    unittest.main()
