#!/usr/bin/env python3
"""How the console shows hints, handlers that cannot work, and rules that a silence misses.

usage: test_console_checks.py DEBUG_BUILD [RELEASE_BUILD] [unittest arguments]
"""
import pathlib
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import wait_for  # noqa: E402
from test_first_rule import Page  # noqa: E402

SILENT = """dbrp "telegraf"."autogen"
stream|from().measurement('mem').groupBy('%s')|deadman(0.0, 1h).topic('ops')
"""


class Checks(Page):
    def test_only_a_handler_that_has_sent_works(self):
        self.member.post('/alerts/topics/ops/handlers', {'id': 'hook', 'kind': 'post', 'options': {'url': self.sink.url}})
        self.open('/deliveries', 'No handler has been tried yet', 'Not tried yet')
        self.member.post('/alerts/test/ops/hook', {})
        self.open('/deliveries', 'All handlers work')
        self.member.post('/alerts/topics/ops/handlers', {'id': 'chat', 'kind': 'slack'})
        self.open('/deliveries', 'chat cannot work', 'not enabled')

    def test_a_tag_that_no_point_has_is_a_hint(self):
        self.write_past()
        self.member.post('/tasks', {'id': 'silent', 'status': 'enabled', 'script': SILENT % 'hostname'})
        for path in '/tasks', '/tasks/silent', '/tasks/silent/edit':
            self.open(path)
            self.b.until('[...document.querySelectorAll(".banner")].some((banner) => banner.innerText.includes("hostname"))', 10)

    def test_a_silence_offers_the_hosts_whose_alerts_lack_its_tag(self):
        self.member.post('/tasks', {'id': 'silent', 'status': 'enabled', 'script': SILENT % 'host'})
        self.member.write('mem,dc=ams,host=a used=1\nmem,dc=ams,host=b used=1\nmem,dc=fra,host=c used=1', db='telegraf')
        wait_for('the data are known', lambda: self.member.get('/input/schema')['databases'])
        self.open('/silences/new?dc=ams', 'The alerts of silent have no tag dc', 'by name: a and b')
        self.click('[name=by-host]')
        self.click('.action-bar .primary')
        self.b.sees('Your name')
        self.b.type('ann\n')
        self.b.sees('dc=ams is silenced', '2 silences', 'a|b')
        self.click('Undo')
        self.b.sees('Nothing is silenced')

    def test_a_listed_silence_can_be_extended_and_brought_back(self):
        self.member.post('/alerts/topics/db/handlers', {'id': 'file', 'kind': 'log', 'options': {'path': '/dev/null'}})
        alert = self.member.post('/alerts/raise', {'topic': 'db', 'message': 'Orders are slow'})
        created = self.member.post('/alerts/silences', {'topic': alert['topic'], 'event': alert['id'], 'duration': '1h'})
        self.open('/silences', 'Orders are slow')
        self.click('Extend by 2 h')
        wait_for('it lasts longer', lambda: self.member.get('/alerts/silences')['silences'][0]['expires'] > created['expires'])
        self.click('End it')
        self.b.sees('Nothing is silenced')
        self.click('Undo')
        wait_for('it holds again', lambda: self.member.get('/alerts/silences?limit=1')['total'] == 1)


class BacktestCauses(Page):
    def test_the_pane_tells_missing_data_from_a_rule_that_fails(self):
        self.write_past()
        for name, condition, headline in ('absent', '"v" > 1', 'No data in this range'), ('cpu', '"host" * 2.0 > 1.0', 'The rule fails for each point'):
            script = f'dbrp "telegraf"."autogen"\nstream|from().measurement(\'{name}\')|alert().crit(lambda: {condition})'
            self.member.post('/tasks', {'id': name, 'script': script})
            self.open(f'/tasks/{name}/edit')
            self.b.sees(headline, seconds=30)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + [a for a in sys.argv[1:] if not pathlib.Path(a).is_dir()], verbosity=2)
