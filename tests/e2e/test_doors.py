#!/usr/bin/env python3
"""Programs that know InfluxDB 2 and 3, Prometheus, Alertmanager or Grafana find the addresses that they expect, on any member of
a cluster of three.

usage: test_doors.py DEBUG_BUILD [RELEASE_BUILD]
"""
import gzip
import json
import pathlib
import re
import struct
import subprocess
import sys
import time
import unittest
import urllib.error
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import SERVERS, Cluster, Sink, free_ports, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
LAST = '''stream|from().measurement('{0}').groupBy(*)|httpOut('last')'''


class Doors(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.sink = Sink()
        cls.addClassCleanup(cls.sink.close)
        cls.cluster = Cluster(BUILD)
        cls.addClassCleanup(cls.cluster.__exit__, None, None, None)
        cls.folder, cls.members = cls.cluster.folder, cls.cluster.members
        cls.cluster.start().join()
        for db in ('two', 'three', 'prometheus', 'load'):    # then any member may be written to
            cls.members[0].client('kapacitor-ctl', 'forwarding', 'on', db)
        cls.define('load', 'load', 'autogen', """stream|from().measurement('m').groupBy('host')|alert()
            .id('{{ index .Tags "host" }}').message('{{ .ID }} is {{ .Level }}').crit(lambda: "v" > 5).topic('t').log('%s/log')""" % cls.folder)
        cls.members[0].write('m,host=web1 v=9 1\nm,host=db1 v=9 1\nm,host=db2 v=1 1\n', db='load')

    @classmethod
    def define(cls, task, db, rp, script):
        cls.members[0].post('/tasks', {'id': task, 'type': 'stream', 'status': 'enabled', 'dbrps': [{'db': db, 'rp': rp}],
                                        'script': script})
        for member in cls.members:
            wait_for('the task runs', lambda m=member: task in m.running())

    @staticmethod
    def last(member, task):
        """The last point that the task saw: its columns and values."""
        status, body = member.request('GET', f'/kapacitor/v1/tasks/{task}/last')
        series = json.loads(body).get('series') if status == 200 else None
        return series[0].get('tags', {}) | dict(zip(series[0]['columns'], series[0]['values'][0])) if series else None

    def seen_by_all(self, task, **values):
        for member in self.members:
            wait_for(f'{member.hostname} has the point', lambda m=member: values.items() <= (self.last(m, task) or {}).items())

    @staticmethod
    def ask(member, path):
        status, body = member.request('GET', path)
        if status != 200:
            raise AssertionError(f'{path}: {status} {body}')
        return json.loads(body)

    # --- what writes ---

    def write(self, member, path, body=b'', headers=None):
        status, text = member.request('POST', path, body, headers)
        return status, text.encode()

    def test_influxdb_2(self):
        a, b, c = self.members
        self.define('two', 'two', 'week', LAST.format('m'))
        path = '/api/v2/write?org=o&bucket=two%2Fweek&precision='
        for member, precision, at in ((a, 's', 1600000000), (b, 'ms', 1600000001000), (c, 'us', 1600000002000000),
                                      (a, 'ns', 1600000003 * 10**9), (b, '', 1600000004 * 10**9)):
            body = gzip.compress(f'm,h=a v={len(precision)} {at}\n'.encode())
            self.assertEqual(self.write(member, path + precision, body, {'Content-Encoding': 'gzip', 'Authorization': 'Token any'}),
                             (204, b''))
            second = at // 10**(len(str(at)) - 10) - 1600000000
            self.seen_by_all('two', time=f'2020-09-13T12:26:4{second}Z')
        # the replication of InfluxDB, with the ID that the page gives: first a request without points, to see who is there
        page = (pathlib.Path(__file__).resolve().parents[2] / 'docs/guides/writers.md').read_text()
        org = re.search(r'--remote-org-id ([0-9a-f]{16})\n', page)[1]
        self.assertNotEqual(int(org, 16), 0, 'InfluxDB takes no 0')
        replication = f'/api/v2/write?org={org}&bucket=two%2Fweek'
        self.assertEqual(self.write(a, replication, headers={'Authorization': 'Token USER:PASSWORD'}), (204, b''))
        self.assertEqual(self.write(a, replication, gzip.compress(b'm,h=a v=7 1600000009000000000\n'), {'Content-Encoding': 'gzip'}), (204, b''))
        self.seen_by_all('two', v=7)
        status, body = self.write(a, path + 'ns', b'nonsense\n')
        self.assertEqual((status, json.loads(body)['code']), (400, 'invalid'))
        self.assertIn('unable to parse', json.loads(body)['message'])
        self.assertEqual(self.write(a, '/api/v2/write?org=o', b'm v=1')[0], 400)
        self.assertEqual(self.write(a, path + 'h', b'm v=1')[0], 400)
        self.assertEqual(self.write(a, path, b'm v=1', {'Content-Encoding': 'zstd'})[0], 415)

    def test_influxdb_3(self):
        self.define('three', 'three', 'autogen', LAST.format('m'))
        for member, at in zip(self.members * 2, (1600000001, 1600000002000, 1600000003000000, 1600000004 * 10**9)):
            self.assertEqual(self.write(member, '/api/v3/write_lp?db=three', f'm,h=a v=1 {at}\n'.encode()), (204, b''))
            self.seen_by_all('three', time=f'2020-09-13T12:26:4{str(at)[9]}Z')
        # the name that a database with a retention policy has in InfluxDB 3
        self.assertEqual(self.write(self.members[0], '/api/v3/write_lp?db=three%2Fautogen&precision=second', b'm,h=a v=5 1600000005')[0], 204)
        self.seen_by_all('three', v=5)
        status, body = self.write(self.members[0], '/api/v3/write_lp?db=three&precision=second', b'# no line\nm v=1 1\nm v= 2\nm,h=a v=7 3\nx')
        self.assertEqual((status, json.loads(body)), (400, {'error': 'partial write of line protocol occurred', 'data': [
            {'original_line': 'm v= 2', 'line_number': 2, 'error_message': 'missing field value'},
            {'original_line': 'x', 'line_number': 4, 'error_message': 'missing fields'}]}))
        self.seen_by_all('three', v=7)
        status, body = self.write(self.members[0], '/api/v3/write_lp?db=three&precision=second&accept_partial=false', b'm,h=a v=8 4\nm v= 2')
        self.assertEqual((status, json.loads(body)['data']['line_number']), (400, 2))
        self.assertIn('unable to parse', json.loads(body)['error'])
        self.seen_by_all('three', v=7)

    def test_what_writers_ask_at_their_start(self):
        form, member = {'Content-Type': 'application/x-www-form-urlencoded'}, self.members[0]
        with urllib.request.urlopen(member.url + '/ping') as answer:
            self.assertEqual((answer.status, answer.headers['X-Influxdb-Version']), (204, '1.8.0'))
        self.assertEqual(self.write(member, '/query', b'q=CREATE+DATABASE+%22tele%3Bgraf%22', form)[1].split(),
                         b'{ "results": [ { "statement_id": 0 } ] }'.split())
        self.write(member, '/write?db=first', b'm v=1 1')
        status, body = self.write(member, '/query?q=show%20databases%3B%20create%20database%20x')
        first, second = json.loads(body)['results']
        self.assertEqual((status, first['series'][0]['columns'], second), (200, ['name'], {'statement_id': 1}))
        self.assertIn(['first'], first['series'][0]['values'])
        status, body = self.write(member, '/query?db=first&epoch=ms&q=SHOW+measurements')
        self.assertEqual(json.loads(body)['results'][0]['series'][0], {'name': 'measurements', 'columns': ['name'], 'values': [['m']]})
        status, body = self.write(member, '/query?q=create+retention+policy+%22week%22+on+%22first%22+duration+7d+replication+1%3B'
                                          'show+retention+policies+on+%22first%22')
        made, shown = json.loads(body)['results']
        self.assertEqual((made, shown['series'][0]['values']), ({'statement_id': 0}, [['autogen', '0s', '168h0m0s', 1, True]]))
        self.assertIn('error', json.loads(self.write(member, '/query?q=SELECT%20v%20FROM%20m')[1])['results'][0])
        self.assertEqual(self.write(member, '/query')[0], 400)

    def test_prometheus_writes_and_an_alert_comes_of_it(self):
        self.define('up', 'prometheus', 'autogen', f"""stream|from().measurement('up').groupBy('job')
            |alert().crit(lambda: "value" > 0.0).stateChangesOnly().id('{{{{ index .Tags "job" }}}}').post('{self.sink.url}')""")
        self.define('room', 'prometheus', 'autogen', LAST.format('up'))
        (port,) = free_ports(1)
        self.members[0].post('/alerts/topics/rules/handlers', {'id': 'h', 'kind': 'post', 'options': {'url': self.sink.url}})
        for member in self.members:
            wait_for('the handler is everywhere', lambda m=member: m.get('/alerts/topics/rules/handlers/h'))
        (self.folder / 'rules.yml').write_text('''groups:
- name: g
  rules:
  - {alert: Lives, expr: up == 1, labels: {severity: warning, topic: rules}, annotations: {summary: '{{ $labels.job }} lives'}}
''')
        (self.folder / 'prometheus.yml').write_text(f'''global: {{scrape_interval: 1s, evaluation_interval: 1s}}
rule_files: [{self.folder}/rules.yml]
alerting:
  alertmanagers:
  - static_configs: [{{targets: {json.dumps([m.url.removeprefix('http://') for m in self.members])}}}]
scrape_configs:
- job_name: self
  static_configs: [{{targets: ['127.0.0.1:{port}'], labels: {{room: 'a "b", c'}}}}]
remote_write:
- url: {self.members[2].url}/api/v1/prom/write?db=prometheus
''')
        with open(self.folder / 'prometheus.log', 'wb') as log:
            prometheus = subprocess.Popen(
                ['prometheus', f'--config.file={self.folder}/prometheus.yml', f'--storage.tsdb.path={self.folder}/tsdb',
                 f'--web.listen-address=127.0.0.1:{port}'], stdout=log, stderr=log)
        self.addCleanup(prometheus.wait)
        self.addCleanup(prometheus.terminate)
        def alerts():
            return sorted((d.event['id'].split('{')[0], d.event['level'], d.event['message']) for d in self.sink.all())
        wait_for('an alert of a task and one of a rule', lambda: len(alerts()) == 2, 30)
        self.seen_by_all('room', job='self', value=1, instance=f'127.0.0.1:{port}', room='a "b", c')
        self.assertEqual(alerts(), [('Lives', 'WARNING', 'self lives'), ('self', 'CRITICAL', 'self is CRITICAL')])  # posted to three members, it is one alert

    def test_remote_write_2(self):
        """One series, `up{job="two"}`, as the specification has it: https://prometheus.io/docs/specs/prw/remote_write_spec_2_0"""
        def part(field, content):
            return bytes([field << 3 | 2, len(content)]) + content
        self.define('two-of-them', 'prometheus', 'two', LAST.format('up'))
        symbols = b''.join(part(4, s) for s in (b'', b'__name__', b'up', b'job', b'two'))
        sample = part(2, b'\x09' + struct.pack('<d', 2.5) + b'\x10' + bytes([0xfb, 0x80, 0xba, 0xbb, 0xc8, 0x2e]))
        body = symbols + part(5, part(1, bytes([1, 2, 3, 4])) + sample)
        packed = bytes([len(body), 60 << 2, len(body) - 1]) + body      # snappy's form of a text that is not packed
        for member in self.members:
            request = urllib.request.Request(member.url + '/api/v1/prom/write?db=prometheus&rp=two', packed, {
                'Content-Encoding': 'snappy', 'Content-Type': 'application/x-protobuf;proto=io.prometheus.write.v2.Request'})
            with urllib.request.urlopen(request) as answer:
                said = {n: answer.headers[f'X-Prometheus-Remote-Write-{n}-Written'] for n in ('Samples', 'Histograms', 'Exemplars')}
                self.assertEqual((answer.status, said), (204, {'Samples': '1', 'Histograms': '0', 'Exemplars': '0'}))
        self.seen_by_all('two-of-them', job='two', value=2.5, time='2020-09-13T12:26:40.123Z')
        # what is not written is not confirmed: a native histogram, an exemplar
        for field in (3, 4):
            body = symbols + part(5, part(1, bytes([1, 2, 3, 4])) + sample + part(field, b'\x10\x01'))
            with self.assertRaises(urllib.error.HTTPError) as refused:
                urllib.request.urlopen(urllib.request.Request(member.url + '/api/v1/prom/write?db=prometheus&rp=two', bytes([len(body), 60 << 2, len(body) - 1]) + body, {
                    'Content-Encoding': 'snappy', 'Content-Type': 'application/x-protobuf;proto=io.prometheus.write.v2.Request'}))
            with refused.exception as answer:
                self.assertEqual((answer.code, answer.headers['X-Prometheus-Remote-Write-Samples-Written'],
                                  answer.headers['X-Prometheus-Remote-Write-Histograms-Written']), (400, '1', '0'))
        self.assertEqual(self.write(member, '/api/v1/prom/write?db=prometheus', packed, {
            'Content-Encoding': 'snappy', 'Content-Type': 'application/x-protobuf;proto=io.prometheus.write.v3.Request'})[0], 415)

    # --- what looks at alerts, each at another member ---

    def amtool(self, member, *args):
        done = subprocess.run(['amtool', f'--alertmanager.url={member.url}', *args], capture_output=True,
                              text=True, timeout=20, env={'HOME': str(self.folder), 'PATH': f'{SERVERS}/usr/bin:/usr/bin:/bin'})
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def test_amtool(self):
        def hosts(member, *filters):
            shown = json.loads(self.amtool(member, 'alert', 'query', '-o', 'json', *filters))
            return sorted(a['labels']['host'] for a in shown if a['labels'].get('topic') == 't')
        for member in self.members:
            wait_for('both alerts', lambda m=member: hosts(m) == ['db1', 'web1'])
        self.assertEqual(hosts(member, 'host=~db.*', 'severity=critical', 'alertname=load'), ['db1'])
        self.assertEqual(hosts(member, 'host!~db.*'), ['web1'])
        silence = self.amtool(self.members[0], 'silence', 'add', '--author=ann', '--comment=work', '--duration=1h',
                              'host=~"web[0-9]"').strip()
        for member in self.members:
            wait_for('the silence', lambda m=member: hosts(m) == ['db1'])
        self.assertIn(silence, self.amtool(member, 'silence', 'query'))
        self.assertIn(silence, self.amtool(member, 'silence', 'query', 'host=~web[0-9]'))
        self.assertNotIn(silence, self.amtool(member, 'silence', 'query', 'host=other'))
        self.assertIn('db1 is CRITICAL', self.amtool(member, 'alert'))
        self.assertIn('db1 is CRITICAL', self.amtool(member, 'alert', 'query', '--receiver=t'))
        self.assertNotIn('db1 is CRITICAL', self.amtool(member, 'alert', 'query', '--receiver=other'))
        self.amtool(member, 'silence', 'expire', silence)
        wait_for('the silence is over', lambda: hosts(self.members[0]) == ['db1', 'web1'])

    def test_alerts_that_amtool_adds(self):
        """They go to the handlers of their topic once, and end by themselves."""
        sink = Sink()
        self.addCleanup(sink.close)
        a, b, c = self.members
        a.post('/alerts/topics/alertmanager/handlers', {'id': 'h', 'kind': 'post', 'options': {'url': sink.url}})
        for member in (b, c):
            wait_for('the handler is everywhere', lambda m=member: m.get('/alerts/topics/alertmanager/handlers/h'))

        def told():
            return [(d.event['id'], d.event['level'], d.event['message']) for d in sink.all()]

        def add(seconds):
            end = time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime(time.time() + seconds))
            self.amtool(b, 'alert', 'add', 'Backup', 'severity=info', 'host=db1', '--annotation=summary=it fails', f'--end={end}')
        backup = 'Backup{host="db1",severity="info"}'
        add(3600)
        wait_for('it is told', lambda: told() == [(backup, 'INFO', 'it fails')])
        shown = wait_for('it is shown', lambda: json.loads(self.amtool(c, 'alert', 'query', '-o', 'json', 'Backup')), every=0.3)[0]
        self.assertEqual(shown['labels'], {'alertname': 'Backup', 'host': 'db1', 'severity': 'info'})
        add(3)
        wait_for('it ends', lambda: told()[1:] == [(backup, 'OK', 'it fails')], 20)
        alert = {'labels': {'alertname': 'Job'}, 'endsAt': '0001-01-01T00:00:00.000Z'}     # as Go writes that there is no end
        for member in (a, b, c, a):
            self.assertEqual(self.write(member, '/api/v2/alerts', json.dumps([alert]))[0], 200)
        self.assertEqual(self.write(b, '/api/v2/alerts', json.dumps([alert | {'endsAt': '2020-01-01T00:00:00Z'}]))[0], 200)
        wait_for('both are told', lambda: told()[2:] == [('Job', 'CRITICAL', 'Job'), ('Job', 'OK', 'Job')])
        self.assertEqual(self.write(b, '/api/v2/alerts', json.dumps([{'labels': {}}])), (400, b'"at least one label pair required"'))

    def test_karma(self):
        """What Karma asks, and the members that it reads: https://github.com/prymitive/karma (internal/mapper/v017)"""
        b, c = self.members[1:]
        self.assertEqual(b.request('GET', '/metrics')[0], 200)      # for the version; without one the newest is taken
        now = time.time()
        form = {'matchers': [{'name': 'host', 'value': 'db1', 'isRegex': False, 'isEqual': True}], 'createdBy': 'ann', 'comment': 'disks',
                **{key: time.strftime('%Y-%m-%dT%H:%M:%S.000Z', time.gmtime(now + s)) for key, s in (('startsAt', 0), ('endsAt', 3600))}}
        status, body = b.request('POST', '/api/v2/silences', form, {'Content-Type': 'application/json'})
        self.assertEqual(status, 200, body)
        silence = json.loads(body)['silenceID']

        def found():
            return {a['labels']['host']: (g, a) for g in self.ask(c, '/api/v2/alerts/groups') for a in g['alerts']
                    if a['labels'].get('topic') == 't' and (a['labels']['host'] != 'db1' or a['status']['silencedBy'])}
        groups = wait_for('both, one silenced', lambda: len(found()) == 2 and found())
        (group, silenced), (_, active) = groups['db1'], groups['web1']
        self.assertEqual((group['receiver']['name'], group['labels']), ('t', {'topic': 't'}))
        self.assertEqual(silenced['status'] | {'mutedBy': []}, {'state': 'suppressed', 'silencedBy': [silence], 'inhibitedBy': [], 'mutedBy': []})
        self.assertEqual((active['status']['state'], active['annotations']), ('active', {'summary': 'web1 is CRITICAL'}))
        for key in ('startsAt', 'fingerprint', 'generatorURL'):
            self.assertIn(key, active)
        (listed,) = [s for s in self.ask(c, '/api/v2/silences') if s['id'] == silence]
        self.assertEqual({key: listed[key] for key in ('createdBy', 'comment', 'matchers')}, {key: form[key] for key in ('createdBy', 'comment', 'matchers')})
        self.assertEqual(c.request('DELETE', f'/api/v2/silence/{silence}')[0], 200)

    def test_grafana(self):
        """What a data source of the type Prometheus is asked, and what is read of the answers: https://github.com/grafana/grafana
        (pkg/promlib/healthcheck.go, public/app/features/alerting/unified/api)"""
        member = self.members[1]
        status, body = member.request('POST', '/api/v1/query', 'query=1%2B1&time=4', {'Content-Type': 'application/x-www-form-urlencoded'})
        data = json.loads(body)['data']
        self.assertEqual((status, data['resultType'], data['result'][1]), (200, 'scalar', '2'))
        status, body = member.request('GET', '/api/v1/query?query=up')
        self.assertEqual((status, json.loads(body)['errorType']), (400, 'bad_data'))
        self.assertNotIn('features', self.ask(member, '/api/v1/status/buildinfo')['data'])  # it is no Mimir, whose rules are edited

        def firing():
            groups = self.ask(member, '/api/v1/rules')['data']['groups']
            rules = [r for g in groups if g['file'] and g['name'] for r in g['rules'] if r['name'] == 'load']
            return rules[0] if rules and len({a['labels']['host'] for a in rules[0]['alerts']}) == 2 else None
        rule = wait_for('the rule with its alerts', firing)
        self.assertEqual((rule['type'], rule['state'], rule['health']), ('alerting', 'firing', 'ok'))
        self.assertEqual({a['annotations']['summary'] for a in rule['alerts']}, {'web1 is CRITICAL', 'db1 is CRITICAL'})
        for alert in rule['alerts']:
            self.assertEqual((alert['state'], alert['labels']['alertname'], 'activeAt' in alert, 'value' in alert), ('firing', 'load', True, True))


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
