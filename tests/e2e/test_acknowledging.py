#!/usr/bin/env python3
"""Which alerts an Acknowledge link covers, and who is paged when an acknowledgement changes or ends.

usage: test_acknowledging.py DEBUG_BUILD
"""
import collections
import json
import pathlib
import re
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, wait_delivered, wait_for  # noqa: E402
from endpoint import Endpoint  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
GROUP = {'group': {'by': ['team'], 'wait': '500ms', 'interval': '1s'}}


class WithServer(unittest.TestCase):
    def setUp(self):
        self.got = collections.defaultdict(list)  # path, or topic of ntfy: bodies
        self.refusals = 0  # how many of the next triggers get 503
        self.service = Endpoint(self.receive)
        self.addCleanup(self.service.close)
        config = f'[alert]\nsingle-messages = 1\n[ntfy]\nenabled = true\nurl = "{self.service.url}"\ntopic = "chat"\n'
        config += ''.join(f'[{kind}]\nenabled = true\nurl = "{self.service.url}{kind}"\n{key}-key = "k"\n'
                          for kind, key in (('pagerduty', 'service'), ('pagerduty2', 'routing')))
        self.server, = self.enterContext(Cluster(BUILD, ('server',), config)).members
        self.server.config.write_text(self.server.config.read_text().replace('[http]\n', f'[http]\nconsole-url = "{self.server.url}"\n'))
        self.server.start()
        self.define('m')

    def receive(self, request):
        if self.refusals and b'"trigger"' in request.body:
            self.refusals -= 1
            return 503
        body = json.loads(request.body)
        self.got[request.path[1:] or body['topic']].append(body)
        return 200, b'{}'

    def define(self, name):
        script = (f"stream|from().measurement('{name}').groupBy('team', 'host')|alert().id('{{{{ .Tags.host }}}}')"
                  """.warn(lambda: "v" == 1).crit(lambda: "v" == 2).stateChangesOnly().topic('ops')""")
        self.server.post('/tasks', {'id': name, 'status': 'enabled', 'dbrps': [{'db': 'machine', 'rp': 'autogen'}], 'script': script})
        wait_for('the task runs', lambda: name in self.server.running())

    def add_handler(self, kind, **more):
        self.server.post('/alerts/topics/ops/handlers', {'id': kind, 'kind': kind, **more})

    def add_schedule(self, team, **steps):
        """`steps` has the people with their delays. The template in their contacts keeps alerts from being combined."""
        for name in steps:
            self.server.post('/oncall/people', {'id': name, 'contacts': [{'kind': 'ntfy', 'options': {'topic': name, 'title': '{{ .ID }}'}}]})
        self.server.post('/oncall/schedules', {'id': team, 'rotations': [{'people': list(steps)[:1]}],
                                               'steps': [{'notify': [name], 'after': after} for name, after in steps.items()]})
        self.add_handler('oncall', id=team, match=f'"team" == \'{team}\'', options={'schedule': team})

    def write(self, hosts, value):
        self.server.write('\n'.join(f'm,team={host.split("-")[0]},host={host} v={value}' for host in hosts))

    def acknowledge(self, hosts, by='ann', **more):
        self.server.post('/alerts/take', {'alerts': [{'topic': 'ops', 'id': host} for host in hosts], 'by': by, **more})

    def get_owners(self):
        return {e['id']: e['by']['name'] for e in self.server.get('/alerts/events?state=taken&limit=100')['events']}


class Links(WithServer):
    def list_alerts(self, link):
        return sorted(re.findall(r'href="\.\./alerts/ops/([^"]+)"', self.server.request('GET', link)[1]))

    def find_link(self, hosts):
        """Returns the Acknowledge link of the message whose page lists exactly these alerts."""
        def find():
            links = [a['url'].removeprefix(self.server.url) for m in self.got['chat'] for a in m.get('actions', []) if a['label'] == 'Acknowledge']
            return next((link for link in links if self.list_alerts(link) == sorted(hosts)), None)
        return wait_for(f'a message about {hosts}', find)

    def test_the_link_of_an_incident_leaves_the_alerts_of_other_teams(self):
        web, db = ([f'{team}-{i}' for i in range(10)] for team in ('web', 'db'))
        self.add_handler('ntfy', match='"team" == \'web\'')
        self.add_schedule('web', wes='0s')
        self.add_schedule('db', ann='0s', ben='3s')
        self.write(web + db, 0)
        self.write(web[:8] + db[:8], 2)
        link = self.find_link(web[:8])
        self.assertEqual(self.server.request('POST', link, 'by=wendy'), (200, 'Done: acknowledged by wendy.\n'))
        self.assertEqual(self.get_owners(), dict.fromkeys(web[:8], 'wendy'))
        # Once the first alerts have ended, only acknowledged ones are left for later alerts to follow.
        wait_for('the escalation goes on', lambda: len(self.got['ben']) == 8)
        self.write(db[:8], 0)
        self.write([web[8], db[8]], 2)
        wait_for('the later alert of the other team escalates', lambda: db[8] in [e['title'] for e in self.got['ben']])
        wait_for('the own later alert is acknowledged', lambda: self.get_owners() == dict.fromkeys(web[:9], 'wendy'))

    def test_the_link_of_a_burst_covers_the_alerts_of_that_message(self):
        self.add_handler('ntfy')
        for name in 'abc':
            self.define(name)
        self.write(['earlier'], 2)
        self.find_link(['earlier'])
        self.server.write('\n'.join(f'{name},team={name},host={name} v=2' for name in 'abc'))
        link = self.find_link('abc')
        self.write(['later'], 2)
        self.server.write('a,team=a,host=a v=0')
        wait_for('both have changed', lambda: {e['id'] for e in self.server.get('/alerts/events')['events']} == {'earlier', 'b', 'c', 'later'})
        self.acknowledge('b', 'ben')
        self.assertEqual(self.server.request('POST', link, 'by=ann'), (200, 'Done: 2 of 2 alerts are acknowledged.\n'))
        self.assertEqual(self.server.request('POST', link, 'by=eva')[0], 409)
        self.assertEqual(self.get_owners(), {'b': 'ben', 'c': 'ann'})
        seen = re.search(r'name="seen" value="([^"]+)"(?s:.*)Take over', self.server.request('GET', link)[1])[1]
        self.assertEqual(self.server.request('POST', link, f'by=eva&seen={seen}'), (200, 'Done: acknowledged by eva.\n'))
        self.assertEqual(self.get_owners(), {'b': 'eva', 'c': 'eva'})

    def test_the_link_of_a_group_covers_that_group(self):
        self.add_handler('ntfy', **GROUP)
        self.write(['web-1', 'db-1', 'web-2', 'db-2'], 2)
        self.assertEqual(self.server.request('POST', self.find_link(['db-1', 'db-2']), 'by=ann')[0], 200)
        self.assertEqual(self.get_owners(), {'db-1': 'ann', 'db-2': 'ann'})


class Pages(WithServer):
    def expect(self, actions, kind='pagerduty2'):
        """Checks what PagerDuty has got since the previous call."""
        wait_for(actions, lambda: len(self.got[kind]) >= len(actions.split()))
        self.assertEqual(' '.join(body.get('event_action') or body['event_type'] for body in self.got.pop(kind)), actions)

    def test_taking_over_and_adding_a_note_page_nobody(self):
        hosts = [f'db-{i}' for i in range(20)]
        self.add_schedule('db', ann='0s')
        self.write(hosts, 2)
        wait_for('the pages', lambda: len(self.got['ann']) == len(hosts))
        for turn in range(8):
            for host in hosts:
                self.acknowledge([host])
            self.acknowledge(hosts, 'ben')
            self.acknowledge(hosts, 'ben', note=f'note {turn}')
        self.assertEqual([s['comment'] for s in self.server.get('/alerts/silences')['silences']], ['note 7'])
        self.write(['db-marker'], 2)
        wait_for('the marker', lambda: 'db-marker' in [e['title'] for e in self.got['ann']])
        wait_delivered([self.server])
        self.assertEqual(len(self.got['ann']), len(hosts) + 1)

    def test_a_worse_alert_and_an_ended_acknowledgement_get_a_new_incident(self):
        kinds = 'pagerduty', 'pagerduty2'
        for kind in kinds:
            self.add_handler(kind)
        for act, actions in ((lambda: self.write('a', 1), 'trigger'), (lambda: self.acknowledge('a'), 'acknowledge'),
                             (lambda: self.write('a', 2), 'resolve trigger'), (lambda: self.acknowledge('a'), 'acknowledge'),
                             (lambda: self.acknowledge('a', **{'for': '2s'}), 'resolve trigger'),
                             (lambda: self.write('a', 1), 'trigger'), (lambda: self.write('a', 0), 'resolve')):
            act()
            for kind in kinds:
                self.expect(actions, kind)
            wait_delivered([self.server])

    def test_a_group_is_acknowledged_and_pages_for_its_next_alert(self):
        self.add_handler('pagerduty2', **GROUP)
        self.write(['db-1'], 2)
        self.expect('trigger')
        self.acknowledge(['db-1'])
        self.expect('acknowledge')
        self.refusals = 1
        self.write(['db-2'], 2)
        self.expect('resolve resolve trigger')
        self.write(['db-3'], 2)
        self.expect('trigger')
        self.acknowledge(['db-2', 'db-3'])
        self.expect('acknowledge')


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
