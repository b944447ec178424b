#!/usr/bin/env python3
"""The mistakes of a team's first week: each is named, and no command does something else than was meant.

usage: test_mistakes.py DEBUG_BUILD [unittest arguments]
"""
import contextlib
import json
import os
import pathlib
import re
import sys
import tempfile
import time
import unittest
import unittest.mock

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import ROOT, Cluster, Sink, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
LOG = {'kind': 'log', 'options': {'path': '/dev/null'}}
DBRP = 'dbrp "machine"."autogen"\n'


def make_rule(measurement, topic, between=''):
    return (f"{DBRP}stream|from().measurement('{measurement}').groupBy('host'){between}"
            f"""|alert().id('{{{{ .Tags.host }}}}:/var').crit(lambda: "v" > 90).stateChangesOnly().topic('{topic}')""")


class Mistakes(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(BUILD, ('serverA',))
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.a = self.cluster.start().members[0]

    def run_client(self, *args, code=0):
        got, text = self.a.client('kapacitor', *map(str, args), check=False)
        self.assertEqual(got, code, text)
        return text

    def write_files(self, files):
        root = pathlib.Path(tempfile.mkdtemp(dir=self.cluster.folder))
        for name, text in files.items():
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            (root / name).write_text(text if isinstance(text, str) else json.dumps(text))
        return root

    def add_sink(self, topic, name, **settings):
        sink = Sink()
        self.addCleanup(sink.close)
        self.a.post(f'/alerts/topics/{topic}/handlers', {'id': name, 'kind': 'post', 'options': {'url': sink.url}, **settings})
        return sink

    def list_ids(self, state):
        return sorted(e['id'] for e in self.a.get(f'/alerts/events?state={state}')['events'])

    def test_a_definition_outside_its_folder_is_named(self):
        strays = {'m.tick': ('tasks', make_rule('m', 'hosts')),
                  'no-dbrp.tick': ('tasks', 'stream|from()|log()'),
                  'ann.yaml': ('people', 'contacts: [{kind: log, options: {path: /dev/null}}]'),
                  'db.yml': ('schedules', 'rotations: [{people: [ann], change: "09:00", from: 2026-01-05}]'),
                  'page.json': ('handlers', {'topic': 'db', 'id': 'page', **LOG}),
                  'job.yaml': ('heartbeats', '{interval: 1h, topic: db}')}
        others = {'compose.yaml': 'services: {db: {image: postgres}}', 'package.json': {'name': 'site'}, 'empty.yaml': '', 'none.json': '{}',
                  '.travis.yml': 'script: make', 'pipeline.yml': 'steps: [{script: make}]'}
        root = self.write_files({name: text for name, (_, text) in strays.items()} | others | {'tasks/d.tick': make_rule('d', 'disks')})
        for command in ('check', '-strict'), ('apply',):
            found = re.findall(r'([^/\s]+): warning: it is not read: it belongs in the folder (\w+)', self.run_client(*command, root))
            self.assertCountEqual(found, [(name, folder) for name, (folder, _) in strays.items()])

    def test_an_alert_that_no_handler_matches_is_a_problem_until_there_is_a_fallback(self):
        own = self.add_sink('kapacitor', 'ops')
        self.add_sink('hosts', 'db', match='"team" == \'db\'')
        self.run_client('apply', self.write_files({'tasks/m.tick': make_rule('m', 'hosts')}))
        self.a.write('m,host=a v=99')

        def get_levels():
            return [d.event['level'] for d in own.all() if 'NobodyReached' in d.event['id']]
        wait_for('the problem is sent', lambda: get_levels() == ['CRITICAL'], 30)
        self.assertIn('the alert has no tag team', self.run_client('alerts', 'why', 'hosts/a:/var'))
        self.assertRegex(self.run_client('alerts', 'route', 'hosts', 'team=web', code=3), "team is 'web'\nNobody")
        self.add_sink('hosts', 'late', match='"host" == \'a\'')
        self.assertIn('waits for the next one', self.run_client('alerts', 'why', 'hosts/a:/var'))
        self.a.request('DELETE', '/kapacitor/v1/alerts/topics/hosts/handlers/late')
        rest = self.add_sink('hosts', 'rest', fallback=True, deliver='newest')
        self.assertRegex(self.run_client('alerts', 'route', 'hosts', 'team=db'), r'db +post +yes.*\n.*rest +post +no')
        wait_for('the fallback has the alert, and the problem ends', lambda: rest.all() and get_levels() == ['CRITICAL', 'OK'], 30)

    def test_a_match_that_is_false_is_only_a_warning(self):
        def get_status():
            return self.a.client('kapacitor-ctl', 'status', check=False)
        own = self.add_sink('kapacitor', 'ops')
        self.add_sink('hosts', 'db', match='"env" == \'prod\'')
        self.run_client('apply', self.write_files({'tasks/m.tick': make_rule('m', 'hosts')}))
        self.a.write('m,host=a,env=staging v=99')
        wait_for('the warning', lambda: 'the match of every handler is false for the open alert a:/var' in get_status()[1], 30)
        self.assertEqual((get_status()[0], own.all()), (0, []))
        self.a.write('m,host=b v=99')
        wait_for('the missing tag is critical', lambda: [(d.event['level'], d.event['message']) for d in own.all()] == [
            ('CRITICAL', 'no handler has matched the latest event of the open alert b:/var in topic hosts')], 30)
        self.assertEqual(get_status()[0], 5)

    def test_problems_last_until_the_alert_is_sent_and_the_value_is_corrected(self):
        def get_status():
            return self.a.client('kapacitor-ctl', 'status', check=False)[1]
        sink = self.add_sink('hosts', 'h', match='"hots" == \'a\'')
        side = self.write_files({'a.yml': 'limit: 10%'})
        load = f"|sideload().source('file://{side}').order('a.yml').field('limit', 1)"
        self.run_client('apply', self.write_files({'tasks/m.tick': make_rule('m', 'hosts', load)}))
        self.a.write('m,host=a v=99')
        wait_for('the alert is open', lambda: 'a:/var' in self.list_ids('unacknowledged'))
        self.a.request('PATCH', '/kapacitor/v1/alerts/topics/hosts/handlers/h', [{'op': 'add', 'path': '/match', 'value': '"host" == \'a\''}])
        self.add_sink('hosts', 'rest', fallback=True)
        self.assertRegex(self.run_client('alerts', 'why', 'hosts/a:/var'), 'waits for the next one')
        problems = 'latest event of the open alert a:/var', 'limit in a.yml'
        wait_for('both are problems', lambda: all(p in get_status() for p in problems), 30)
        (side / 'a.yml').write_text('limit: 10')
        self.a.request('POST', '/kapacitor/v1/sideload/reload')
        self.run_client('alerts', 'end', 'hosts/a:/var')
        wait_for('the alert has ended', lambda: 'a:/var' not in self.list_ids('unacknowledged'))
        self.a.write('m,host=a v=99')
        wait_for('it is sent', lambda: any(d.event['level'] == 'CRITICAL' for d in sink.all()))
        wait_for('both have ended', lambda: not any(p in get_status() for p in problems), 30)

    def test_commands_and_the_api_name_the_same_mistakes(self):
        handler = {'topic': 'hosts', 'id': 'db', 'kind': 'oncall', 'match': '"team" == \'db\'', 'options': {'schedule': 'opps'}}
        root = self.write_files({'tasks/a.tick': make_rule('a', 'hosts', "|count('v').as('v')"), 'tasks/b.tick': make_rule('b', 'hosts'),
                                 'tasks/c.tick': make_rule('c', 'host'), 'handlers/h.yaml': handler, 'schedules/.keep': ''})
        for command in ['check'], ['apply', '-plan'], ['apply']:
            self.assertRegex(self.run_client(*command, root), r'a.tick: warn.*tag "team".*\n.*b.tick: warn.*task a has the same event IDs.*\n'
                                                              r'.*c.tick: warn.*host has no handler.*\n.*h.yaml: warn.*no schedule "opps"')
        self.run_client('check', '-strict', root, code=1)
        self.assertIn('which the alerts of a lack', self.run_client('define-topic-handler', root / 'handlers/h.yaml'))
        connection = self.a.connect(30)
        self.addCleanup(connection.close)
        connection.request('POST', '/kapacitor/v1/tasks', json.dumps({'script': make_rule('d', 'hosts')}))
        self.assertIn('has the same event IDs', connection.getresponse().getheader('X-Kapacitor-Warning'))
        for end, said, code in (("|alert().mqtt('t').brokerName('b')", 'no [[mqtt]] "b"', 0), ('|alert().slack()', 'not enabled', 0),
                                ("|httpPost().endpoint('e')", 'no [[httppost]] "e"', 0), ('\n|where(lambda: "a" =~ /(/)', '3 | |where', 3)):
            script = self.write_files({'x.tick': f'{DBRP}stream|from(){end}'}) / 'x.tick'
            self.assertIn(said, self.run_client('define', 'x', '-tick', script, code=code))
        for level in 'CRITICAL', 'WARNING':  # A changed incident handler still ends its incidents.
            pager = {'topic': 't', 'id': 'pager', 'deliver': 'incident', 'match': f'level() >= {level}', **LOG}
            self.run_client('apply', self.write_files({'handlers/p.yaml': pager}))
            self.assertTrue(self.a.get('/alerts/topics/t/handlers/pager')['always-end'])
        for match, said in ('"level" == \'CRITICAL\'', 'is a tag'), ('"host" == \'h*\'', 'no wildcard'):
            self.assertIn(said, self.run_client('check', self.write_files({'handlers/p.yaml': {**pager, 'match': match}})))
        misnamed = self.write_files({'handler/p.yaml': pager, 'tasks/cpu.tickscript': '',
                                     'shop.yml': 'groups: [{name: g, rules: [{alert: Down, expr: up == 0}]}]'})
        for command in 'check', 'apply':
            self.assertRegex(self.run_client(command, misnamed), r'tickscript: warning.*\n.*handler/: warning.*\n.*shop.yml: warning.* folder rules')
        self.assertIn('removes ALL', self.run_client('apply', '-plan', '-prune', misnamed))
        for database in 'machine', 'machine.autogen':
            self.assertEqual('warning' in self.a.client('kapacitor-ctl', 'equal-points', 'each', database)[1], '.' in database)
        for options in {}, {'endpoint': 'e'}:
            wrong = self.write_files({'handlers/p.yaml': {'topic': 't', 'id': 'p', 'kind': 'post', 'options': options}})
            self.run_client('apply', '-plan', wrong, code=3)
            self.run_client('check', wrong, code=0 if options else 1)

    def test_a_repository_is_checked_pruned_and_exported(self):
        routes = '\n---\n'.join(json.dumps({'topic': 't', 'id': name, 'repeat': '1d', **LOG}) for name in 'gh')
        files = {'tasks/a.tick': make_rule('a', 't'), 'tasks/a.test.yaml': 'script: a.tick\ncases: []\n', 'handlers/routes.yaml': routes,
                 'people/ann.json': {'contacts': [LOG]}, 'schedules/ops.yml': '# ours\nrotations: [{people: ann}]\n',
                 'users/bob.yaml': 'permissions: [api]\npassword: password\n', 'config/slack@ops.yaml': 'channel: ops\n'}
        root = self.write_files(files)
        self.assertEqual(self.run_client('check', '-strict', root, *(root / name for name in files)), '')
        self.assertIn('7 added', self.run_client('apply', root))
        self.assertIn('7 unchanged', self.run_client('apply', root))
        self.assertIn('0 removed', self.run_client('apply', '-prune', root / 'tasks', code=3))
        self.assertIn('0 removed', self.run_client('apply', '-prune', self.write_files({'tasks/db/a.tick': files['tasks/a.tick']}), code=3))
        self.assertIn('0 removed', self.run_client('apply', '-prune', self.write_files({'handlers/routes.yaml': routes})))
        self.assertIn('named by schedule ops', self.run_client('oncall', 'remove', 'person', 'ann', code=3))
        self.assertIn('in the past', self.run_client('oncall', 'override', '-from', '2020-01-02', '-to', '2020-01-03', 'ops', 'ann', code=3))
        self.assertIn('Jan 2100', self.run_client('oncall', 'override', '-to', '2100-01-03 09:00', 'ops', 'ann'))
        self.assertIn('Jan 2100', self.run_client('oncall', 'list'))
        self.a.request('PATCH', '/kapacitor/v1/alerts/topics/t/handlers/h', [{'op': 'add', 'path': '/fallback', 'value': True}])
        self.assertIn('fallback: true -> (none)', self.run_client('apply', '-plan', root))
        self.assertIn('Repeat: 1d', self.run_client('show-topic-handler', 't', 'h'))
        self.run_client('disable', 'a')
        self.run_client('export', '-force', root)
        self.assertEqual({str(p.relative_to(root)) for p in root.glob('*/*')} ^ set(files), {'tasks/a.tick', 'tasks/a.yaml'})
        self.assertIn('# ours', (root / 'schedules/ops.yml').read_text())
        self.assertIn('7 unchanged', self.run_client('apply', root))
        self.assertIn('no task "b"', self.run_client('delete', 'tasks', 'b', '-url', self.a.url))
        self.assertIn('no user "b"', self.run_client('user', 'remove', 'b'))
        self.assertEqual(json.loads(self.run_client('oncall', 'check', '-json')), {'problems': []})

    def test_a_silence_hits_what_its_filter_lists(self):
        self.add_sink('hosts', 'h').status = 404
        watchdog = self.add_sink('alertmanager', 'w', match='"alertname" == \'Watchdog\'')
        self.run_client('apply', self.write_files({f'tasks/{m}.tick': make_rule(m, 'hosts') for m in ('disk', 'mem')}))
        self.a.write('disk,host=web1,site=x v=99\ndisk,host=db1,site=x v=99')
        self.a.request('POST', '/api/v2/alerts', [{'labels': {'alertname': 'Watchdog', 'site': 'x'}}])
        wait_for('the alerts are open', lambda: watchdog.all() and {'db1:/var', 'web1:/var'} < set(self.list_ids('unacknowledged')))
        for term in 'host=WEB*', 'host!=web*', 'host=~db.', 'level=crit', 'task=disk', 'event=w*', 'topic!=hosts', 'alertname=Watchdog':
            listed = sorted(a['id'] for a in json.loads(self.run_client('alerts', 'list', '-json', 'site=x', term)))
            self.assertIn(listed[0], self.run_client('silence', 'add', '-id', 's', 'site=x', term, '1h'))
            self.assertEqual(self.list_ids('silenced'), listed, term)
            self.run_client('silence', 'remove', 's')
        self.assertIn('lack its tags', self.run_client('silence', 'add', 'taem!=db', '1h', code=3))
        self.run_client('silence', 'add', '-id', 's', 'team!=db', 'team=?*', '1h')
        for flag in '-match=host!=web*', '-tag=host!=web*', '-match=level=critical', '-event=web1*':
            self.assertIn('warning', self.run_client('silence', 'add', '-id', 's', flag, '1h'))
        self.assertNotIn('Watchdog', self.run_client('silence', 'add', '-id', 's', '-match', 'topic=~.+', '1h'))
        wait_for('why has the silence and the response',
                 lambda: re.search(r'(?s)held back by silence s.*refused.*404', self.run_client('alerts', 'why', 'hosts/db1:/var')))
        self.assertIn('in the past', self.run_client('silence', 'add', 'host=a', '-starts', '2020-01-02 09:00', '4h', code=3))
        self.assertIn('From 2100-01-02T08:00:00Z until 2100-01-02T12:00:00Z',
                      self.run_client('silence', 'add', 'host=a', '-starts', '2100-01-02 09:00', '-zone', 'Europe/Berlin', '4h'))
        self.a.write('mem,host=db1 v=99\nmem,host=db1 v=1')
        wait_for('memory has recovered',
                 lambda: any(e['state']['level'] == 'OK' for e in self.a.get('/alerts/topics/hosts/events')['events']))
        self.assertEqual([e['task'] for e in self.a.get('/alerts/events?state=silenced&filter=host=db1')['events']], ['disk'])
        self.a.write(f'disk,host=old v=1 {int(time.time()) - 1800}', precision='s')
        self.assertIn('only for this part of 7 days', self.run_client('backtest', 'disk', '-last', '7d', '-values', 'none'))

    def test_the_examples_of_the_manual_pass_together(self):
        files = {}
        for page in ROOT / 'README.md', *sorted((ROOT / 'docs').rglob('*.md')):
            for language, text in re.findall(r'(?ms)^```(\w*)\n(.*?)^```', page.read_text()):
                if re.search(r'(?m)^(var \w+ = )?(stream|batch)\n +\|', text):
                    files[f'{page.stem}-{len(files)}.tick'] = text
                elif language == 'yaml' and re.search(r'(?m)^(kind|contacts|rotations|calendar):', text):
                    files[f'{page.stem}-{len(files)}.yaml'] = text
        self.assertGreater(len(files), 60)
        files |= {script.name: script.read_text() for script in (ROOT / 'docs/examples').rglob('*.tick')}
        root = self.write_files(files)
        templates = [name for name, text in files.items() if re.search(r'(?m)^var \w+ \w+$', text)]
        self.run_client('check', '-strict', *(root / name for name in files if name not in templates))
        for name in templates:
            self.run_client('check', '-strict', '-template', root / name)


class Placement(unittest.TestCase):
    def test_each_member_refuses_to_enable_an_invalid_cron(self):
        cluster = Cluster(BUILD, ('serverA', 'serverB'))
        self.addCleanup(cluster.__exit__, None, None, None)
        for member in cluster.members:
            member.set_task_redundancy(1)
        cluster.start().join()
        script = cluster.folder / 'q.tick'
        script.write_text(f"{DBRP}batch|query('SELECT v FROM machine.autogen.m').period(1m).cron('x * * * *')|log()")
        for name in 'abcdefgh':  # Each runs on one of the members.
            self.assertIn('minute field', cluster.members[0].client('kapacitor', 'define', name, '-tick', str(script))[1])
            self.assertIn('minute field', cluster.members[0].client('kapacitor', 'enable', name, check=False)[1])


class Environment(unittest.TestCase):
    def read_start_log(self, **variables):
        with Cluster(BUILD, ('serverA',)) as cluster, contextlib.chdir(cluster.folder), unittest.mock.patch.dict(os.environ, variables):
            return cluster.start().members[0].log.read_text()

    def test_settings_that_would_be_ignored_are_named_at_the_start(self):
        log = self.read_start_log(TZ='Europe/Berln', SSL_CERT_FILE='missing.pem', KAPACITOR_DATA_DIR='~/data')
        for warning in 'TZ is unknown', 'SSL_CERT_FILE cannot be read', '~ is not expanded':
            self.assertIn(warning, log)
        for zone in ':Europe/Berlin', 'CET-1CEST,M3.5.0,M10.5.0/3':
            self.assertNotRegex(self.read_start_log(TZ=zone), 'TZ is unknown|SSL_CERT_FILE|not expanded')


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + [a for a in sys.argv[1:] if not pathlib.Path(a).is_dir()], verbosity=2)
