"""On random sites, the preview of a page, the response to `alert raise`, `alert why` and the plan of a change all agree with what is really sent."""
import json
import pathlib
import re
import sys
import time
import unittest
import urllib.parse

from cluster import SOAK, Cluster, make_random, wait_equal, wait_for, wait_settled
from endpoint import Endpoint

BUILD = pathlib.Path(sys.argv[1]).resolve()
SITES = 400 if SOAK else 60
MATCHES = ('level() == CRITICAL', 'level() == WARNING', '"team" == \'db\'', '"missing" == \'db\'', 'changed()', 'level() >= WARNING AND "team" != \'db\'')


class Site:
    """Two topics and a schedule with random handlers, contacts, silences and inhibitions. All their names begin with that of the site."""

    def __init__(self, server, endpoint, random, name, is_timeless=False):
        """A timeless site has no hours, and nothing that mutes for a while."""
        self.server, self.endpoint, self.random, self.name, self.is_timeless = server, endpoint, random, name, is_timeless
        self.handlers = []
        self.level, self.labels = random.choice(('warning', 'critical')), {'site': name, 'team': random.choice(('db', 'web'))}
        people = [self.add_person(f'{name}-{person}') for person in ('ann', 'ben', 'eva')]
        server.post('/oncall/schedules', {'id': name, 'rotations': [{'people': people[:1]}],
                                          'steps': [{'notify': 'on-call'}, *({'notify': p, 'after': '1s'} for p in people[1:2] if self.happens(.5))]})
        for topic in name, f'{name}-more':
            for number in range(random.randrange(4)):
                self.add_handler(topic, f'h{number}')
        if is_timeless:
            return
        if self.happens(.3):
            where = random.choice(({}, {'topic': name}, {'topic': f'{name}-more'}, {'topic': f'schedule:{name}'}))
            server.post('/alerts/silences', {'tags': {'site': name, 'team': random.choice(('db', 'web'))}, 'duration': '1h', **where})
        if self.happens(.3):
            target = [f'site="{name}"', random.choice(('severity="warning"', 'severity="critical"', 'alertname="RaisedByHand"'))]
            inhibition = {'source': [f'work="{name}"'], 'target': target, 'equal': random.choice(([], ['team'], ['alertname']))}
            assert server.request('PUT', f'/kapacitor/v1/alerts/inhibitions/{name}', inhibition)[0] == 200
            assert server.request('POST', '/api/v2/alerts', [{'labels': {'alertname': 'Work', 'work': name, 'team': 'db'}}])[0] == 200

    def happens(self, probability):
        return self.random.random() < probability

    def make_conditions(self):
        conditions = {'match': self.random.choice(MATCHES)} if self.happens(.5) else {}
        if not self.is_timeless and self.happens(.3):
            first = (time.gmtime().tm_hour + self.random.choice((6, 22))) % 24  # The second choice includes the present time.
            conditions['hours'] = f'{first:02}:00-{(first + 5) % 24:02}:00'
        return conditions

    def make_person(self, person):
        contacts = [{'kind': 'post', 'options': {'url': f'{self.endpoint.url}{person}?{i}'}, **self.make_conditions()}
                    for i in range(self.random.randint(1, 2))]
        return {'id': person, 'contacts': contacts}

    def add_person(self, person):
        self.server.post('/oncall/people', self.make_person(person))
        return person

    def make_handler(self, topic, handler):
        hook = 'post', {'url': f'{self.endpoint.url}{topic}/{handler}'}
        targets = self.random.choice(([], [f'{self.name}-more'], [f'schedule:{self.name}']))
        kind, options = self.random.choice((hook, hook, ('oncall', {'schedule': self.name}),
                                            ('publish', {'topics': [target for target in targets if target != topic]})))
        rules = self.make_conditions() | ({'ignore-silences': True} if self.happens(.2) else {})
        if 'match' not in rules and self.happens(.3):
            rules['fallback'] = True
        return {'id': handler, 'kind': kind, 'options': options, **rules}

    def add_handler(self, topic, handler):
        self.server.post(f'/alerts/topics/{topic}/handlers', self.make_handler(topic, handler))
        self.handlers.append((topic, handler))

    def make_change(self):
        """Returns a random change as its kind, ID and body for the plan, and the method and path that make it."""
        name, ann = self.name, f'{self.name}-ann'
        changes = [('handlers', f'{name}/new', self.make_handler(name, 'new'), 'POST', f'/alerts/topics/{name}/handlers'),
                   ('people', ann, self.make_person(ann), 'POST', '/oncall/people'),
                   ('schedules', name, {'id': name, 'rotations': [{'people': [f'{name}-eva']}], 'steps': [{'notify': 'on-call'}]},
                    'POST', '/oncall/schedules'),
                   ('silences', name, {'id': name, 'tags': {'site': name, 'team': 'db'}, 'duration': '72h'}, 'POST', '/alerts/silences'),
                   ('inhibitions', name, {'source': ['alertname="Work"'], 'target': [f'site="{name}"'], 'equal': ['team']},
                    'PUT', f'/alerts/inhibitions/{name}')]
        for topic, handler in self.handlers:
            path = f'/alerts/topics/{topic}/handlers/{handler}'
            changes.append(self.random.choice((('handlers', f'{topic}/{handler}', None, 'DELETE', path),
                                               ('handlers', f'{topic}/{handler}', self.make_handler(topic, handler), 'PUT', path))))
        return self.random.choice(changes)

    def preview(self):
        query = urllib.parse.urlencode([('label', f'{name}={value}') for name, value in {**self.labels, 'level': self.level}.items()])
        return self.server.get(f'/alerts/route/{self.name}?by-hand=true&{query}')

    def page(self, suffix=''):
        return self.server.post('/alerts/raise', {'topic': self.name, 'message': self.name + suffix, 'level': self.level, 'labels': self.labels})


def list_predicted(route):
    """Returns the handlers, as TOPIC/HANDLER, and the people whom a route says to be notified."""
    notified = [r for r in route['receivers'] if r['notified']]
    people = {person for r in notified if r['kind'] == 'oncall' for person in re.findall(r'site\d+-\w+', r['detail'].split(';')[0])}
    return people | {f'{r["topic"]}/{r["handler"]}' for r in notified if r['kind'] == 'post'}


class PredictedRoutes(unittest.TestCase):
    def setUp(self):
        self.server, = self.enterContext(Cluster(BUILD, ('a',))).start().members
        # The server's problems would go to one of the schedules, and be combined with its pages.
        self.server.post('/alerts/topics/kapacitor/handlers', {'id': 'drop', 'kind': 'publish', 'options': {'topics': []}})
        self.received = []
        self.endpoint = Endpoint(lambda r: self.received.append((json.loads(r.body)['message'], r.path[1:].split('?')[0])) or 200)
        self.addCleanup(self.endpoint.close)

    def list_notified(self, message):
        return {receiver for sent, receiver in self.received if sent == message}

    def list_explained(self, alert):
        receivers = self.server.get(f'/alerts/why/{alert["topic"]}/{alert["id"]}')['receivers']
        return {r['handler'].split('/')[0] if '/' in r['handler'] else f'{r["topic"]}/{r["handler"]}'
                for r in receivers if r['result'] == 'sent' and r['kind'] != 'publish'}

    def wait_for_last_steps(self, marker='marker'):
        """Pages a schedule whose step comes later than all others."""
        self.server.post('/oncall/people', {'id': 'last', 'contacts': [{'kind': 'post', 'options': {'url': f'{self.endpoint.url}last'}}]})
        self.server.post('/oncall/schedules', {'id': 'marker', 'rotations': [{'people': ['last']}], 'steps': [{'notify': 'on-call', 'after': '2s'}]})
        self.server.post('/alerts/raise', {'topic': 'marker', 'message': marker})
        wait_for('the marker', lambda: self.list_notified(marker))
        wait_settled([self.server])

    def test_predictions_agree_with_what_is_sent(self):
        random = make_random()
        sites = [Site(self.server, self.endpoint, random, f'site{number}') for number in range(SITES)]
        wait_settled([self.server])
        previews, alerts = [site.preview() for site in sites], [site.page() for site in sites]
        self.wait_for_last_steps()
        for site, preview, alert in zip(sites, previews, alerts):
            with self.subTest(site=site.name, route=alert['receivers']):
                self.assertEqual(preview['receivers'], alert['receivers'])
                self.assertEqual(list_predicted(alert), self.list_notified(site.name))
                self.assertEqual(alert['reaches-somebody'], bool(self.list_notified(site.name)))
                wait_equal('the explanation', lambda alert=alert: self.list_explained(alert), self.list_notified(site.name))
        self.assertEqual({alert['reaches-somebody'] for alert in alerts}, {False, True})

    def find_reach(self, message):
        """Returns 2 if a person was sent the message, 1 if only a webhook was, and 0 if nobody was."""
        return max((1 if '/' in receiver else 2 for receiver in self.list_notified(message)), default=0)

    def test_the_plan_agrees_with_what_is_sent_after_the_change(self):
        random = make_random()
        sites = [Site(self.server, self.endpoint, random, f'site{number}', is_timeless=True) for number in range(SITES)]
        self.assertEqual(self.server.request('POST', '/api/v2/alerts', [{'labels': {'alertname': 'Work', 'team': 'db'}}])[0], 200)
        alerts = [site.page() for site in sites]
        self.wait_for_last_steps()
        before = [self.find_reach(site.name) for site in sites]
        changes = [site.make_change() for site in sites]
        request = {}
        for kind, key, body, _, _ in changes:
            request.setdefault(kind, {})[key] = body
        plan = self.server.post('/definitions/plan', request, timeout=120)  # The soak's plan routes 400 sites at 500 times each.
        # This warning is about a handler, and says nothing about whom its alerts still reach.
        about_handlers = [group for group in plan['lost'] if 'would leave an edited handler' in group['message']]
        self.assertFalse(any(group['blocks-apply'] for group in about_handlers))
        named = {effect: {a['id']: group['message'] for group in plan[effect] if group not in about_handlers for a in group['alerts']}
                 for effect in ('lost', 'gained')}
        for _, _, body, method, path in changes:
            self.assertIn(self.server.request(method, f'/kapacitor/v1{path}', body)[0], (200, 201, 204))
        for site in sites:
            site.page(' again')
        self.wait_for_last_steps('second marker')
        for site, alert, change, reach in zip(sites, alerts, changes, before):
            after, lost, gained = self.find_reach(f'{site.name} again'), named['lost'].get(alert['id']), named['gained'].get(alert['id'])
            with self.subTest(site=site.name, change=change, lost=lost, gained=gained):
                self.assertEqual((bool(lost), bool(gained)), (after < reach, reach < after == 2))
        self.assertTrue(named['lost'])

    def test_both_commands_name_the_contact_that_excludes_the_alert(self):
        contact = {'kind': 'post', 'options': {'url': self.endpoint.url}, 'match': 'level() == CRITICAL'}
        self.server.post('/oncall/people', {'id': 'ann', 'contacts': [contact]})
        self.server.post('/oncall/schedules', {'id': 'db', 'rotations': [{'people': ['ann']}]})
        alert = self.server.post('/alerts/raise', {'topic': 'db', 'message': 'Orders are slow', 'level': 'warning'})
        receiver, = self.server.get(f'/alerts/why/{alert["topic"]}/{alert["id"]}')['receivers']
        self.assertIn('the match of the contact excludes the alert', receiver['reason'])
        self.assertEqual([(r['notified'], r['detail']) for r in alert['receivers']],
                         [(False, f'schedule db reaches nobody; not ann: {receiver["reason"]}')])

    def test_the_route_of_a_posted_alert_takes_its_level_from_the_severity(self):
        self.assertEqual(self.server.get('/alerts/route/alertmanager?label=severity=warning')['level'], 'WARNING')
        self.assertEqual(self.server.get('/alerts/route/alertmanager?label=team=db')['level'], 'CRITICAL')


if __name__ == '__main__':
    unittest.main()
