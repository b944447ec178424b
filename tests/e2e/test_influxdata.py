#!/usr/bin/env python3
"""Requests of Telegraf 1.16.3 and Chronograf 1.7.9, as they were recorded between the programs and a member, and the answers that the
programs need. Debian has neither program.

usage: test_influxdata.py DEBUG_BUILD [RELEASE_BUILD] [unittest arguments]
"""
import base64
import gzip
import json
import pathlib
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, Sink, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
TELEGRAF = {'User-Agent': 'Telegraf/1.16.3 Go/1.19.8', 'Transfer-Encoding': 'chunked', 'Content-Type': 'text/plain; charset=utf-8',
            'Accept-Encoding': 'gzip'}
# Chronograf's server itself, and what it forwards of its page in Chromium:
SERVER = {'User-Agent': 'KapacitorClient', 'Content-Type': 'application/json', 'Accept-Encoding': 'gzip'}
PAGE = {'User-Agent': 'Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) HeadlessChrome/156.0.0.0 Safari/537.36',
        'Accept': 'application/json, text/plain, */*', 'Accept-Encoding': 'gzip, deflate, br, zstd', 'Accept-Language': 'en-US,en;q=0.9',
        'Content-Type': 'application/json;charset=UTF-8', 'Origin': 'http://127.0.0.1:8888', 'Referer': 'http://127.0.0.1:8888/sources/1/alert-rules',
        'Sec-Fetch-Dest': 'empty', 'Sec-Fetch-Mode': 'cors', 'Sec-Fetch-Site': 'same-origin', 'X-Forwarded-For': '127.0.0.1',
        'Authorization': 'Basic ' + base64.b64encode(b'chronograf:a password').decode()}
SHOWN = 'dot-view=attributes&replay-id=&script-format=formatted'
RULE = '''var groupBy = ['host']

var data = stream
    |from()
        .database('telegraf')
        .retentionPolicy('autogen')
        .measurement('cpu')
        .groupBy(groupBy)
        .where(lambda: "cpu" == 'cpu-total')
    |eval(lambda: "usage_idle")
        .as('value')

var trigger = data
    |alert()
        .crit(lambda: "value" < 10)
        .id('idle-{{.Group}}')
        .stateChangesOnly()
        .post('%s')
        .header('X-A', 'b')

trigger
    |log()

trigger
    |httpOut('output')
'''


class WithServer(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.sink = Sink()
        cls.addClassCleanup(cls.sink.close)
        cls.cluster = Cluster(BUILD, ('serverA',))
        cls.addClassCleanup(cls.cluster.__exit__, None, None, None)
        cls.cluster.start()
        cls.server = cls.cluster.members[0]

    def call(self, headers, method, path, body=None):
        """The status, and the body without its compression: JSON where there is some."""
        connection = self.server.connect(10)
        self.addCleanup(connection.close)
        if isinstance(body, dict):
            body = json.dumps(body).encode()
        connection.request(method, path, body, headers, encode_chunked='Transfer-Encoding' in headers)
        answer = connection.getresponse()
        text = answer.read()
        if text and answer.getheader('Content-Encoding') == 'gzip':
            text = gzip.decompress(text)
        return answer.status, json.loads(text) if text else None

    def define(self, name):
        rule = {'id': name, 'type': 'stream', 'dbrps': [{'db': 'telegraf', 'rp': 'autogen'}], 'script': RULE % self.sink.url, 'status': 'enabled'}
        status, answer = self.call(SERVER, 'POST', '/kapacitor/v1/tasks', rule)
        self.assertEqual((status, answer['executing'], answer['error']), (200, True, ''))
        return rule


class Telegraf(WithServer):
    def test_its_first_request_makes_a_database(self):
        headers = {**TELEGRAF, 'Content-Type': 'application/x-www-form-urlencoded'}
        del headers['Transfer-Encoding']
        status, answer = self.call(headers, 'POST', '/query', b'q=CREATE+DATABASE+%22telegraf%22')
        self.assertEqual(status, 200)
        self.assertNotIn('error', answer['results'][0])

    def test_its_outputs_reach_an_alert(self):
        self.define('idle')
        packed = {**TELEGRAF, 'Content-Encoding': 'gzip'}
        for host, path, headers in (('plain', '/write?db=telegraf&rp=autogen', TELEGRAF), ('packed', '/write?db=telegraf&rp=autogen', packed),
                                    ('v2', '/api/v2/write?bucket=telegraf&org=o', {**packed, 'Authorization': 'Token any'})):
            lines = (f'cpu,cpu=cpu0,dc=lab,host={host} usage_idle=0,usage_user=100 {time.time_ns()}\n'
                     f'cpu,cpu=cpu-total,dc=lab,host={host} usage_idle=2.5,usage_user=97.5 {time.time_ns()}\n'
                     f'script,dc=lab,host={host},kind=a\\ b value=1i,text="x y" {time.time_ns()}\n').encode()
            body = gzip.compress(lines) if 'Content-Encoding' in headers else lines
            self.assertEqual(self.call(headers, 'POST', path, iter([body[:50], body[50:]])), (204, None), host)
            wait_for(f'the alert of {host}', lambda: [d for d in self.sink.deliveries if d.event['id'] == f'idle-host={host}'])


class Chronograf(WithServer):
    @classmethod
    def setUpClass(cls):
        """The requests of its page have a proxy's headers, and so need the login that its form takes."""
        super().setUpClass()
        cls.server.post('/users', {'name': 'chronograf', 'password': 'a password', 'permissions': ['all']})

    def test_a_rule_is_listed_changed_and_deleted(self):
        rule = self.define('chronograf-v1-a')
        path = '/kapacitor/v1/tasks/chronograf-v1-a'
        for offset, names in ((0, ['chronograf-v1-a']), (100, [])):
            status, answer = self.call(SERVER, 'GET', f'/kapacitor/v1/tasks?{SHOWN}&limit=100&offset={offset}&pattern=')
            self.assertEqual((status, [t['id'] for t in answer['tasks']]), (200, names))
        shown = self.call(SERVER, 'GET', f'{path}?{SHOWN}')[1]
        self.assertEqual((shown['script'], shown['status'], shown['dbrps']), (rule['script'], 'enabled', rule['dbrps']))
        changed = {k: v for k, v in rule.items() if k != 'id'} | {'script': rule['script'].replace('10', '20'), 'status': 'disabled'}
        for body, executing in (({'status': 'disabled'}, False), ({'status': 'enabled'}, True), (changed, False)):
            status, answer = self.call(SERVER, 'PATCH', path, body)
            self.assertEqual((status, answer['executing']), (200, executing))
        self.assertIn('< 20', self.call(SERVER, 'GET', f'{path}?{SHOWN}')[1]['script'])
        self.assertEqual(self.call(SERVER, 'DELETE', path), (204, None))
        self.assertEqual(self.call(SERVER, 'GET', f'{path}?{SHOWN}')[0], 404)

    def test_the_page_shows_the_log_of_a_task(self):
        self.define('logged')
        connection = self.server.connect(10)
        self.addCleanup(connection.close)
        connection.request('GET', '/kapacitor/v1preview/logs?task=logged', headers={**PAGE, 'Accept': 'application/json'})
        answer = connection.getresponse()
        self.server.write(f'cpu,cpu=cpu-total,host=a usage_idle=5 {time.time_ns()}\n', db='telegraf')
        line = next(line for line in map(json.loads, iter(answer.readline, b'')) if line['msg'] == 'point')
        self.assertEqual({k: line[k] for k in ('msg', 'service', 'task', 'tag', 'field')},
                         {'msg': 'point', 'service': 'kapacitor', 'task': 'logged', 'tag': {'cpu': 'cpu-total', 'host': 'a'}, 'field': {'value': 5}})

    def test_the_page_configures_and_tests_services(self):
        """The page of a rule can test a handler since 1.9. It sends all fields of the handler, with `true` for secrets: these two bodies are
        made after its source (ui/src/kapacitor/components/KapacitorRule.tsx)."""
        slack, alerta = {'url': self.sink.url, 'channel': '#a', 'enabled': True}, {'url': self.sink.url, 'token': 't', 'environment': 'e', 'enabled': True}
        self.assertEqual(self.call(PAGE, 'POST', '/kapacitor/v1/config/slack/', {'set': slack}), (204, None))
        self.assertEqual(self.call(PAGE, 'POST', '/kapacitor/v1/config/alerta/', {'set': {**alerta, 'origin': ''}}), (204, None))
        sections = self.call(PAGE, 'GET', '/kapacitor/v1/config')[1]['sections']
        self.assertIs(sections['slack']['elements'][0]['options']['url'], True)
        self.assertIn('url', sections['slack']['elements'][0]['redacted'])
        for name, body in (('slack', {}), ('slack', {'workspace': '', 'channel': '#a'}),
                           ('slack', {'alias': 'slack-1', 'url': True, 'channel': '#b', 'workspace': '', 'username': '', 'iconEmoji': ':x:'}),
                           ('alerta', {'alias': 'alerta-1', 'environment': 'e', 'origin': '', 'token': True, 'resource': 'r'})):
            before = len(self.sink.deliveries)
            self.assertEqual(self.call(PAGE, 'POST', f'/kapacitor/v1/service-tests/{name}', body), (200, {'success': True, 'message': ''}), body)
            self.assertEqual(len(self.sink.deliveries), before + 1)
        self.assertEqual(self.sink.deliveries[-2].event['channel'], '#b')


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
