#!/usr/bin/env python3
"""A site of 200 hosts falls silent: one incident with the site's name on each member, one message, one row of the console.

usage: test_incidents.py DEBUG_BUILD [RELEASE_BUILD]
"""
import concurrent.futures
import json
import pathlib
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from browser import Browser  # noqa: E402
from cluster import Cluster, Feeder, Sink, soak_only, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
NAME = 'silent: 200 of 200 hosts in ams'
SILENT = """dbrp "machine"."autogen"
stream|from().measurement('cpu').groupBy('host')|deadman(0.0, 3s).id('{{ index .Tags "host" }}').topic('net')
    .stateChangesOnly()"""
CPU = """dbrp "machine"."autogen"
stream|from().measurement('cpu').groupBy('host')|alert().id('{{ index .Tags "host" }}').topic('cpu').stateChangesOnly()
    .crit(lambda: "usage" > 90)"""


class World:
    """Hosts of two sites."""

    def __init__(self):
        self.ams_is_silent, self.busy = False, False

    def lines(self):
        now = time.time_ns()
        hosts = [('ams', i) for i in range(200) if not self.ams_is_silent] + [('fra', i) for i in range(50)]
        return ''.join(f'cpu,host={site}-{i:03},site={site} usage={99 if self.busy and (site, i) == ("fra", 7) else 5}i {now}\n'
                       for site, i in hosts)


class Incidents(unittest.TestCase):
    def setUp(self):
        starting = concurrent.futures.ThreadPoolExecutor().submit(Browser)  # which takes as long as the servers
        self.cluster = Cluster(BUILD, ('serverA', 'serverB'), '[alert]\n  single-messages = 3\n')
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.cluster.start().join()
        self.a, self.b = self.cluster.members
        self.chat, self.log = Sink(), Sink()
        for name, deliver, sink in (('chat', 'newest', self.chat), ('log', 'all', self.log)):
            self.addCleanup(sink.close)
            self.a.post('/alerts/topics/net/handlers', {'id': name, 'kind': 'post', 'deliver': deliver, 'options': {'url': sink.url}})
        for name, script in (('silent', SILENT), ('cpu', CPU)):
            self.a.post('/tasks', {'id': name, 'type': 'stream', 'status': 'enabled', 'script': script})
        for member in self.cluster.members:
            wait_for('the tasks run', lambda m=member: all(t['executing'] for t in m.get('/tasks?fields=executing')['tasks']))
        self.world = World()
        self.feeder = Feeder(self.cluster.members, self.world.lines, every=0.4)
        self.addCleanup(self.feeder.stop)
        self.browser = starting.result()
        self.addCleanup(self.browser.end)
        self.browser.screen(1440, 900, False)

    def incidents(self, member, last='1h'):
        return {i['name']: i for i in member.get(f'/alerts/incidents?last={last}')['incidents']}

    @soak_only
    def test_a_site_falls_silent(self):
        wait_for('all hosts are known', lambda: self.feeder.sent > 1500)
        self.world.ams_is_silent = True
        wait_for('all alerts', lambda: len(self.log.all()) == 200, 20)
        begun = time.monotonic()
        for member in self.cluster.members:
            wait_for('one incident', lambda m=member: list(self.incidents(m)) == [NAME])
        one, same = (self.incidents(m)[NAME] for m in self.cluster.members)
        self.assertEqual(one, same)
        self.assertEqual((one['level'], one['state'], one['alerts'], one['open']), ('CRITICAL', 'free', 200, 200))

        # People get one message; it names the site.
        wait_for('the message', self.chat.all)
        self.assertRegex(self.chat.all()[0].event['message'], rf'^{NAME}\. 200 alerts \(200 CRITICAL\): ')

        # The first page has one row for it. One key takes all of them.
        b = self.browser
        b.open(self.a.url)
        b.sees('200 critical alerts, not acknowledged', NAME, 'Within five minutes, 200 of 200 hosts with site=ams had an alert of the task silent.')
        b.until('document.querySelectorAll(".row .item-name").length == 1 + 20', 10)
        self.assertEqual(b.axe(), [])
        b.eval('localStorage.setItem("name", "ann")')
        b.press('a')
        b.sees('You acknowledged', 'acknowledged by ann')
        wait_for('all are taken', lambda: self.b.get('/alerts/events?state=taken&limit=1')['total'] == 200)
        self.b.post('/alerts/release', {'incident': one['id']})
        wait_for('none is taken', lambda: self.a.get('/alerts/events?state=taken')['total'] == 0)
        self.a.post('/alerts/take', {'incident': one['id'], 'by': 'ben', 'note': 'the line is cut'})
        status, answer = self.a.request('POST', '/kapacitor/v1/alerts/take', {'incident': '0' * 16, 'by': 'ben'})
        self.assertEqual((status, json.loads(answer)['error']), (404, f'there is no incident "{"0" * 16}"'))

        # A member that was restarted has the same.
        self.b.kill()
        self.b.start()
        wait_for('the same after a restart', lambda: self.incidents(self.b).get(NAME, {}).get('id') == one['id'])

        # The tab is in the background: its title has the number of alerts that nobody has taken.
        b.open(self.a.url)
        b.until('document.title.startsWith("Alerts")', 10)
        b.eval('''Object.defineProperty(document, "hidden", {get: () => true})
                  document.dispatchEvent(new Event("visibilitychange"))''')

        # It ends. A host that is busy again and again is one row that stays where it is.
        self.world.ams_is_silent = False
        for _ in range(3):
            self.world.busy = True
            wait_for('it is busy', lambda: self.a.get('/alerts/events?task=cpu')['total'])
            b.until('document.title.startsWith("(1) Alerts")', 10)
            self.world.busy = False
            wait_for('it is over', lambda: not self.a.get('/alerts/events?task=cpu')['total'])
        wait_for('the end', lambda: self.incidents(self.a)[NAME]['state'] == 'ended')
        self.assertEqual(self.incidents(self.a)['fra-007: cpu']['times'], 3)

        # What happened tonight?
        one = self.a.get(f'/alerts/incidents/{one["id"]}')
        self.assertEqual([m['what'] for m in one['timeline']], ['began', 'ended', 'taken'])
        b.open(self.b.url + '/timeline')
        b.sees('Nothing is open, 2 incidents ended', NAME, 'fra-007: cpu (3 times)', 'ben after', 'the line is cut')
        self.assertEqual(b.axe(), [])
        _, report = self.b.client('kapacitor', 'alerts', 'report', '-last', '1h')
        self.assertRegex(report, rf'(?m)^  CRITICAL +{NAME} +\d\d:\d\d-\d\d:\d\d +ben: the line is cut; \d messages?$')
        self.assertIn('Failed notifications: 0.', report)
        self.assertIn('fra-007: cpu (3 times)', report)
        self.assertEqual(len(json.loads(self.a.client('kapacitor', 'alerts', 'report', '-json')[1])['ended']), 2)
        self.assertIn(one['id'], self.a.client('kapacitor', 'alerts', 'incidents', '-last', '1h')[1])
        wait_for('the message about the end', lambda: self.chat.all()[-1].event['level'] == 'OK', 20)
        self.assertLessEqual(len(self.chat.all()), 6, f'messages within {time.monotonic() - begun:.0f} s')

        # 200 alerts are noise only as far as people had messages.
        for member in self.cluster.members:
            wait_for('the messages are counted', lambda m=member: self.week(m) == (200, len(self.chat.all())), 20)
        self.assertEqual(b.complaints(), [])

    @staticmethod
    def week(member):
        task = next(t for t in member.get('/activity')['tasks'] if t['id'] == 'silent')
        return task['week']['alerts'], task['week']['messages']


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
