#!/usr/bin/env python3
"""The same requests to Alertmanager itself, of Debian's package, and to Kapacitor: the answers are the same, and so is what amtool says.

usage: test_alertmanager.py DEBUG_BUILD [RELEASE_BUILD]

Loopback only; everything lives below one temporary folder.
"""
import datetime
import json
import pathlib
import re
import subprocess
import sys
import tempfile
import time
import unittest
import urllib.error
import urllib.parse
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import SERVERS, Member, Sink, free_ports, requires, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
LABELS = {'alertname': 'DiskFull', 'severity': 'page', 'id': '7', 'host': 'web1', 'kapacitor': 'a "b"\\c'}


def at(seconds):
    return time.strftime('%Y-%m-%dT%H:%M:%S.000Z', time.gmtime(time.time() + seconds))


def matcher(name, value, is_regex=False, is_equal=True):
    return {'name': name, 'value': value, 'isRegex': is_regex, 'isEqual': is_equal}


def silence(*matchers, **more):
    return {'matchers': [matcher(*m) for m in matchers], 'startsAt': at(-60), 'endsAt': at(3600), 'createdBy': 'ann', 'comment': 'new disks', **more}


@requires('namespaces')
class Alertmanager(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix='kap-alertmanager-')))
        (port,) = free_ports(1)
        (cls.folder / 'alertmanager.yml').write_text('global: {resolve_timeout: 5h}\nroute: {receiver: none}\nreceivers: [{name: none}]\n')
        with open(cls.folder / 'alertmanager.log', 'wb') as log:
            server = subprocess.Popen(['prometheus-alertmanager', f'--config.file={cls.folder}/alertmanager.yml', '--cluster.listen-address=',
                                       f'--storage.path={cls.folder}/am', f'--web.listen-address=127.0.0.1:{port}'], stdout=log, stderr=log)
        cls.addClassCleanup(server.wait)
        cls.addClassCleanup(server.terminate)
        cls.member = Member(BUILD, cls.folder, 'kapacitor', f'[alertmanager]\n  enabled = true\n  url = "http://127.0.0.1:{port}"\n'
                            '[alert]\n  resolve-timeout = "5h"\n').start()
        cls.addClassCleanup(cls.member.stop)
        cls.both = f'http://127.0.0.1:{port}', cls.member.url
        wait_for('Alertmanager answers', lambda: cls.ask(cls.both[0], '/api/v2/status')[0] == 200, 30)

    def setUp(self):
        self.began = time.time()

    def tearDown(self):
        """No silence holds for the next test."""
        for url in self.both:
            for s in self.ask(url, '/api/v2/silences')[1]:
                self.ask(url, f'/api/v2/silence/{s["id"]}', method='DELETE')

    @staticmethod
    def ask(url, path, body=None, method=None):
        """(status, answer)"""
        data = body.encode() if isinstance(body, str) else json.dumps(body).encode() if body is not None else None
        request = urllib.request.Request(url + path, data, {'Content-Type': 'application/json'}, method=method)
        try:
            with urllib.request.urlopen(request, timeout=10) as answer:
                status, text = answer.status, answer.read()
        except urllib.error.HTTPError as error:
            status, text = error.code, error.read()
        except OSError:
            return 0, None
        return status, json.loads(text) if text.strip() else None

    def same(self, path, body=None, method=None, what=lambda answer: answer):
        """The answer, which both must give. `what`: of it is compared."""
        theirs, ours = (self.ask(url, path, body, method) for url in self.both)
        self.assertEqual((ours[0], what(ours[1])), (theirs[0], what(theirs[1])), f'{method or ""} {path} {body}')
        return theirs

    def each_silence(self, body):
        """Makes one at both: the IDs."""
        answers = [self.ask(url, '/api/v2/silences', body) for url in self.both]
        self.assertEqual([status for status, _ in answers], [200, 200], answers)
        return [answer['silenceID'] for _, answer in answers]

    def alerts(self, *filters, **parameters):
        """Whole, but for the receivers and what depends on the moment."""
        def minute(text):
            """Counted from shortly before the test: each server sets times itself, and a minute of the clock may end between them."""
            return (datetime.datetime.fromisoformat(text).timestamp() - self.began + 5) // 60

        def known(answer):
            kept = ('labels', 'annotations', 'fingerprint', 'generatorURL')
            return answer if not isinstance(answer, list) else sorted(
                [{k: a.get(k, '') for k in kept} | {'state': a['status']['state'], 'starts': minute(a['startsAt']), 'ends': minute(a['endsAt'])} for a in answer],
                key=lambda a: a['fingerprint'])
        query = urllib.parse.urlencode([('filter', f) for f in filters] + list(parameters.items()))
        return self.same('/api/v2/alerts?' + query, what=known)

    def test_alerts(self):
        annotations = {'summary': 'Disk full', 'runbook_url': 'http://wiki.example.com/disk', 'none': ''}
        alert = {'labels': LABELS | {'empty': ''}, 'annotations': annotations, 'generatorURL': 'http://prometheus.example.com/graph?g0=1'}
        self.same('/api/v2/alerts', [alert])
        self.same('/api/v2/alerts', [{'labels': {'alertname': 'NoSeverity', 'topic': 'alertmanager'}, 'startsAt': at(-7200), 'endsAt': at(7200)},
                                     {'labels': {'job': 'x', 'severity': 'info'}}, {'labels': {'alertname': 'Over'}, 'endsAt': at(-5)}])
        wait_for('all are there', lambda: len(self.ask(self.both[1], '/api/v2/alerts')[1]) == 3)
        self.assertEqual(len(self.alerts()[1]), 3)
        alert['annotations']['summary'] = 'Disk still full'     # repeated, as Prometheus does
        self.same('/api/v2/alerts', [alert])
        found = {a['labels'].get('alertname'): a for a in self.alerts()[1]}
        self.assertEqual((found['DiskFull']['labels'], found['DiskFull']['annotations']['summary']), (LABELS, 'Disk still full'))
        for f in ('severity="page"', 'severity=page', 'severity=~"p.*|info"', 'severity!=page', 'severity=""', 'severity!~".+"', 'id="7"', 'alertname=""',
                  'nosuch=""', 'nosuch=~".*"', 'job', '=x', 'a=~"("', ''):
            self.alerts(f)
        self.alerts('severity=page', 'host=web1')
        self.alerts(active='false')
        self.alerts(receiver='(')
        for path in ('/api/v2/alerts?active=false', '/api/v2/alerts?active=0', '/api/v2/alerts?active=1&silenced=no'):
            self.same(path, what=len)
        theirs, ours = (self.ask(url, '/api/v2/alerts/groups')[1] for url in self.both)
        self.assertEqual({key for group in ours for key in group}, {key for group in theirs for key in group})
        self.assertEqual({a['fingerprint'] for g in ours for a in g['alerts']}, {a['fingerprint'] for g in theirs for a in g['alerts']})

        ids = self.each_silence(silence(('severity', 'page')))
        silenced = lambda url, id: [a['labels'] for a in self.ask(url, '/api/v2/alerts')[1] if a['status']['silencedBy'] == [id]]     # noqa: E731
        for url, id in zip(self.both, ids):
            wait_for('it is silenced', lambda u=url, i=id: silenced(u, i) == [LABELS])
            self.assertEqual(self.ask(url, f'/api/v2/silence/{id}', method='DELETE')[0], 200)

        for wrong in ('[{"labels": {}}]', '[{"labels": {"a": ""}}]', '[{"annotations": {}}]', '',
                      json.dumps([{'labels': {'a': 'b'}, 'startsAt': at(60), 'endsAt': at(0)}])):
            self.same('/api/v2/alerts', wrong)
        for wrong in ('x', '{}', '[{"labels": {"a": "b"}, "startsAt": "yesterday"}]', '[{"labels": {"a": 1}}]'):
            self.same('/api/v2/alerts', wrong, what=lambda answer: None)
        self.same('/api/v2/alerts', [{'labels': {'alertname': 'DiskFull'} | LABELS, 'endsAt': at(-1)}])
        wait_for('it is over', lambda: len(self.ask(self.both[1], '/api/v2/alerts')[1]) == 2)
        self.alerts()

    def test_the_handler(self):
        """What a task sends is there while it lasts, level by level."""
        self.member.post('/tasks', {'id': 'cpu', 'status': 'enabled', 'dbrps': [{'db': 'd', 'rp': 'autogen'}], 'script': """stream
            |from().measurement('cpu').groupBy('host')
            |alert().id('{{ index .Tags "host" }}').info(lambda: "v" > 1).warn(lambda: "v" > 5).crit(lambda: "v" > 9).alertmanager()"""})

        def firing():
            return [a['labels']['severity'] for a in self.ask(self.both[0], '/api/v2/alerts?filter=alertname%3Dcpu')[1]]
        for v, severities in ((10, ['critical']), (6, ['warning']), (0, [])):
            self.member.write(f'cpu,host=a v={v}', 'd')
            wait_for(f'{severities} fires', lambda s=severities: firing() == s)

    def test_the_handler_of_each_task_ends_only_its_own_severities_after_a_restart(self):
        sink = Sink()
        self.addCleanup(sink.close)
        member = Member(BUILD, self.folder, 'restarted', f'[alertmanager]\n  enabled = true\n  url = "{sink.url}"\n').start()
        self.addCleanup(member.stop)
        for task in 'ab':
            member.post('/tasks', {'id': task, 'status': 'enabled', 'dbrps': [{'db': task, 'rp': 'autogen'}], 'script': """stream|from()
                |alert().id('same').warn(lambda: "v" > 5).crit(lambda: "v" > 9).alertmanager()"""})

        def send(task, value):
            """The severities of the request, and whether they fire."""
            before = len(sink.all())
            wait_for('the task runs', lambda: task in member.running())
            member.write(f'cpu v={value}', task)
            request, = wait_for('the request', lambda: sink.all()[before:])
            return {alert['labels']['severity']: alert['endsAt'] > at(3600) for alert in request.event}
        self.assertEqual([send('a', 6), send('b', 10)], [{'warning': True}, {'critical': True}])
        member.stop()
        member.start()
        self.assertEqual([send('a', 10), send('a', 0), send('b', 0)],
                         [{'warning': False, 'critical': True}, {'critical': False}, {'critical': False}])

    def test_silences(self):
        def known(answer):
            """A silence that was deleted has ended at the time of that request, which differs between the two servers."""
            return [{k: s[k] for k in ('createdBy', 'comment', 'status', 'matchers')} | {'ends': s['status']['state'] == 'expired' or s['endsAt'][:16]}
                    for s in answer]

        accepted = [silence(('a', 'b')), silence(('team', '.+', True), ('x', '')), silence(('team', 'shop', False, False)), silence(('x', '', False, False)),
                    silence(('x', 'y', True, False), startsAt=at(600)), silence(('a', 'c'), comment='', createdBy='')]
        ids = [self.each_silence(body | {'endsAt': at(3600 + 120 * i)}) for i, body in enumerate(accepted)]
        self.same('/api/v2/silences', what=known)
        for f in ('a=b', 'a="b"', 'a=~b', 'team=~".+"', 'team!=shop', 'x!=""', 'nothing'):
            self.same('/api/v2/silences?' + urllib.parse.urlencode({'filter': f}), what=lambda a: a if isinstance(a, str) else known(a))
        for wrong in ([('team', '.*', True)], [('team', '')], [('team', 'a?', True), ('x', '')], [('team', '(web)?|x', True)]):    # they would hold for nearly all
            status, answer = self.same('/api/v2/silences', silence(*wrong), what=lambda a: a.split(': ')[-1])
            self.assertEqual(status, 400)
        for wrong in (silence(('a', 'b'), startsAt=at(60), endsAt=at(0)), silence(('a', 'b'), startsAt=at(-9), endsAt=at(-5)),
                      silence(('a', 'b'), id='6f6cf6ad-3a22-4f10-aaf0-6a3c8c7a1b2e'), silence(), {}, '', silence() | {'matchers': [{'name': 'a', 'value': 'b'}]},
                      {k: v for k, v in silence(('a', 'b')).items() if k != 'comment'}):
            self.same('/api/v2/silences', wrong)
        for wrong in ('x', '[]', silence(('a', '(', True)), silence(('', 'b')), silence(('a', 'b'), startsAt='now')):
            self.same('/api/v2/silences', wrong, what=lambda answer: None)
        self.same('/api/v2/silence/6f6cf6ad-3a22-4f10-aaf0-6a3c8c7a1b2e', what=lambda answer: None)
        self.assertEqual(self.ask(self.both[1], '/api/v2/silence/6f6cf6ad-3a22-4f10-aaf0-6a3c8c7a1b2e', method='DELETE'), (404, 'silence not found'))

        later = at(7200)
        for url, id, other in zip(self.both, ids[0], ids[5]):
            now = self.ask(url, f'/api/v2/silence/{id}')[1]
            change = {k: now[k] for k in ('id', 'matchers', 'startsAt', 'createdBy')} | {'comment': 'takes longer', 'endsAt': later}
            self.assertEqual(self.ask(url, '/api/v2/silences', change), (200, {'silenceID': id}), 'it keeps its ID')
            status, answer = self.ask(url, '/api/v2/silences', change | {'matchers': silence(('a', 'd'))['matchers']})
            self.assertNotEqual(answer['silenceID'], id, 'another silence takes its place')
            self.assertEqual(self.ask(url, f'/api/v2/silence/{id}')[1]['status'], {'state': 'expired'})
            self.assertEqual([self.ask(url, f'/api/v2/silence/{other}', method='DELETE')[0] for _ in 'ab'], [200, 200])
        self.same('/api/v2/silences', what=known)       # those that have expired, too, and in the same order

    def test_silences_can_be_selected_by_their_state(self):
        """The Alertmanager of this class is older than these parameters, so it is not compared."""
        url = self.member.url
        ids = {state: self.ask(url, '/api/v2/silences', silence(('state', state), startsAt=at(start), endsAt=at(3600)))[1]['silenceID']
               for state, start in (('active', 0), ('pending', 600), ('expired', 0))}
        self.ask(url, f'/api/v2/silence/{ids["expired"]}', method='DELETE')
        for query, states in [('', 'active pending expired'), ('active=false', 'pending expired'), ('pending=false&active=true', 'active expired'),
                              ('expired=false&pending=false', 'active'), ('active=0&pending=0&expired=0', '')]:
            listed = [s['id'] for s in self.ask(url, '/api/v2/silences?' + query)[1] if s['id'] in ids.values()]
            self.assertEqual(listed, [ids[state] for state in states.split()], query)

    def test_amtool(self):
        def amtool(url, *args):
            done = subprocess.run(['amtool', f'--alertmanager.url={url}', '--no-version-check', *args], capture_output=True, text=True, timeout=30,
                                  env={'HOME': str(self.folder), 'PATH': f'{SERVERS}/usr/bin:/usr/bin:/bin'})
            said = (done.stdout + done.stderr).replace('invalid silence', 'silence invalid')  # the words of 0.28, and those of 0.25
            said = said.replace('matcher set 0: ', '')  # 0.33 adds these words
            return done.returncode, re.sub(r'[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|\d{4}-\d\d-\d\d[ T]\d\d:\d\d:[\d.]+', '', said)

        def same(*args):
            theirs, ours = (amtool(url, *args) for url in self.both)
            self.assertEqual(ours, theirs, args)
            return ours
        self.assertEqual(same('alert', 'add', 'amtool', 'host=db1', 'severity=page', '--annotation=summary=by hand')[0], 0)
        wait_for('it is there', lambda: 'by hand' in amtool(self.both[1], 'alert', 'query', 'amtool')[1])
        same('alert', 'query', 'amtool')
        same('alert', 'query', 'alertname=amtool', 'severity=page', '-o', 'extended')
        self.assertEqual(same('silence', 'add', '--author=ann', '--comment=works', '--duration=2h', 'alertname=amtool', 'host=~"db.*"')[0], 0)
        self.assertNotEqual(same('silence', 'add', '--author=ann', '--comment=works', 'team=~".*"')[0], 0)
        self.assertNotEqual(same('silence', 'add', '--author=ann', '--comment=works', 'foo=""')[0], 0)
        wait_for('it is silenced', lambda: 'by hand' not in amtool(self.both[1], 'alert', 'query', 'amtool')[1])
        same('silence', 'query', 'alertname=amtool')
        for url in self.both:
            id = subprocess.run(['amtool', f'--alertmanager.url={url}', 'silence', 'query', '-q', 'alertname=amtool'], capture_output=True, text=True).stdout.strip()
            self.assertEqual(amtool(url, 'silence', 'update', '--duration=3h', '--comment=more works', id)[0], 0)
            self.assertEqual(amtool(url, 'silence', 'expire', id)[0], 0)
        self.assertIn('more works', same('silence', 'query', '--expired', 'alertname=amtool')[1])
        self.assertEqual(amtool(self.both[1], 'config', 'routes')[0], 0)
        self.assertEqual(amtool(self.both[1], 'config', 'show')[0], 0)

    def test_what_karma_and_grafana_send(self):
        """https://github.com/prymitive/karma (internal/mapper/v017, ui/src/Components/SilenceModal), https://github.com/grafana/grafana
        (public/app/features/alerting/unified/api/alertmanager.ts)"""
        def shape(answer):
            return sorted(answer) if isinstance(answer, dict) else answer
        self.same('/api/v2/status', what=lambda a: {k: shape(v) for k, v in a.items() if k not in ('cluster', 'uptime')} | {
            'config': sorted(a['config'])})
        for path in ('/api/v2/alerts/groups?silenced=true&inhibited=true&active=true', '/api/v2/alerts?silenced=true&inhibited=false&active=true',
                     '/api/v2/receivers', '/api/v2/silences'):
            self.same(path, what=lambda a: type(a))
        for body in (silence(('host', 'grafana')) | {'id': ''}, silence(('host', '(karma|k2)', True))):
            self.same('/api/v2/silences', body, what=shape)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
