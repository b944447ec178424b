#!/usr/bin/env python3
"""`kapacitor check` and what `kapacitor define` says of a wrong script: the place, a caret, a suggestion.

usage: test_check.py DEBUG_BUILD [RELEASE_BUILD]
"""
import json
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
PACKAGED = pathlib.Path(__file__).resolve().parents[2] / 'etc/kapacitor.conf'
GOOD = 'dbrp "telegraf"."autogen"\nstream|from().measurement(\'cpu\').where(lambda: "host" == \'a\')|log()\n'


class Scripts(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory(prefix='kapacitor-check-')
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)

    def script(self, text, name='script.tick'):
        path = self.folder / name
        path.write_text(text)
        return path

    def run_client(self, *args):
        return subprocess.run([BUILD / 'cmd/kapacitor', *args], capture_output=True, text=True, timeout=20)

    def excerpt(self, line, text, column):
        return f'{line:5} | {text}\n      | {" " * (column - 1)}^\n'


class Test(Scripts):
    def trial(self, text, *args):
        self.script(GOOD)
        return self.run_client('test', *args, self.script(text, 'x.test.yaml'))

    def test_a_name_that_no_case_has_is_an_error(self):
        cases = 'script: script.tick\ncases: [{name: a, data: "cpu,host=a v=1 1", expect: {alerts: ""}}]\n'
        self.assertEqual(self.trial(cases, '-run', 'a').returncode, 0)
        done = self.trial(cases, '-run', 'b*')
        self.assertEqual((done.returncode, done.stdout, done.stderr), (1, '', 'Error: no case has a name like b*\n'))

    def test_a_file_that_cannot_be_tried_is_counted(self):
        done = self.trial('scrpt: script.tick\n')
        self.assertEqual((done.returncode, done.stdout), (1, 'FAILED: 1 file could not be tried\n'))
        self.assertIn('unknown key "scrpt", did you mean "script"?', done.stderr)

    def test_the_defaults_for_missing_and_old_data_apply(self):
        self.script("dbrp \"d\".\"r\"\nstream|from()|alert().id('a').message('m').crit(lambda: \"v\" > 1).stateChangesOnly()\n", 'old.tick')
        self.script("batch|query('SELECT count(v) FROM d.r.m').period(1m).every(1m)|alert().id('a').message('m').crit(lambda: \"count\" > 2)\n", 'count.tick')
        cases = [{'script': 'old.tick', 'cases': [{
            'name': 'a line with other fields, and an old point', 'expect': {'alerts': '2020-01-02T00:00:00Z CRITICAL a: m\n'},
            'data': 'm v=2 2020-01-02T00:00:00Z\nm w=1 +10s\nm v=0 2020-01-01T00:00:00Z\n'}]},
            {'script': 'count.tick', 'cases': [{
                'name': 'the errors stop', 'expect': {'alerts': '2020-01-01T00:00:00Z CRITICAL a: m\n2020-01-01T00:02:00Z OK a: m\n'},
                'data': 'batch 2020-01-01T00:01:00Z\nm count=3i 2020-01-01T00:00:00Z\nbatch 2020-01-01T00:02:00Z\n'}]}]
        cases[0]['cases'][0]['expect']['errors'] = (
            'alert2: error evaluating expression for level CRITICAL: left reference value "v" is missing value\n' * 2 +
            'from1: dropped a point that is older than maxAge() allows\n')
        for case in cases:
            path = self.script(json.dumps(case), 'x.test.yaml')
            for args in (), ('-config', PACKAGED):
                done = self.run_client('test', *args, path)
                self.assertEqual(done.returncode, 0, done.stdout + done.stderr)


class BacktestFiles(Scripts):
    def test_a_byte_order_mark_and_the_head_of_an_export_change_nothing(self):
        rule = self.script("dbrp \"d\".\"r\"\nstream|from().measurement('m')|alert().crit(lambda: TRUE)")
        results = []
        for head in '', '\ufeff', '# DDL\nCREATE DATABASE d WITH NAME r\n# DML\n':
            done = self.run_client('backtest', rule, '-json', '-data', self.script(head + 'm v=1 1\nm v=2 2\n', 'points'))
            results.append(json.loads(done.stdout))
            self.assertNotIn('CREATE', done.stdout)
        self.assertEqual([(result['rules'][0]['events'], result.get('bad-lines', 0)) for result in results], [(2, 0)] * 3)


class Check(Scripts):
    def test_an_alert_that_gets_old_points_is_a_warning(self):
        def options(text, *args):
            done = self.run_client('check', '-strict', *args, self.script(text))
            self.assertEqual(done.returncode, 0, done.stderr)
            return re.findall(r'warning: .*; \.(\w+)', done.stderr)
        rule = "var s = stream|from()%s\ns|alert().crit(lambda: \"load1\" > 4)\n"
        output = "s|influxDBOut().database('d')"
        self.assertEqual(options(rule % '', '-config', PACKAGED), [])
        self.assertEqual(options(rule % '' + output, '-config', PACKAGED), ['maxAge'])
        self.assertEqual(options(rule % '.maxAge(1h)' + output, '-config', PACKAGED), [])

    def test_a_right_script_says_nothing(self):
        done = self.run_client('check', self.script(GOOD))
        self.assertEqual((done.returncode, done.stdout, done.stderr), (0, '', ''))

    def test_batch_scripts_are_known_by_what_they_start_from(self):
        path = self.script("var data = batch\n    |query('SELECT mean(v) FROM a.b.c')\n        .period(1m)\n        .every(1m)\n")
        done = self.run_client('check', path)
        self.assertEqual((done.returncode, done.stderr), (0, ''))
        self.assertIn("name \"batch\" is undefined", self.run_client('check', self.script('stream|from()|union(batch)')).stderr)

    def test_a_mistake_has_its_line_a_caret_and_a_suggestion(self):
        path = self.script("stream\n    |from()\n    |windw()\n        .period(10s)\n")
        done = self.run_client('check', path)
        self.assertEqual(done.returncode, 1)
        self.assertIn(f'{path}: error: ', done.stderr)
        self.assertIn('no method or property "windw" on *pipeline.FromNode', done.stderr)
        self.assertIn(self.excerpt(3, '    |windw()', 6) + '      did you mean |window(..)?\n', done.stderr)

    def test_what_a_node_as_a_whole_lacks_is_shown_at_the_node(self):
        done = self.run_client('check', self.script("stream|from()\n  .groupBy('host', *)\n"))
        self.assertEqual(done.returncode, 1)
        self.assertIn("cannot group by both '*' and named dimensions.\n" + self.excerpt(1, 'stream|from()', 8), done.stderr)

    def test_one_broken_file_does_not_stop_the_others(self):
        broken, other = self.script('stream|from(\n', 'a.tick'), self.script('var x = 1 +\n', 'b.tick')
        done = self.run_client('check', broken, self.script(GOOD, 'c.tick'), other)
        self.assertEqual(done.returncode, 1)
        self.assertIn(f'{broken}: error: ', done.stderr)
        self.assertIn(f'{other}: error: ', done.stderr)
        self.assertNotIn('c.tick', done.stderr)

    def test_handler_and_task_files(self):
        good = self.script('topic: t\nid: a\nkind: log\noptions: {path: /x}\n---\ntopic: t\nid: b\nkind: slack\n', 'good.yaml')
        task = self.script('{"template-id": "t", "vars": {}}', 'task.json')
        done = self.run_client('check', good, task)
        self.assertEqual((done.returncode, done.stderr), (0, ''))
        for text, why in (('topic: t\nid: a\nkind: slak\n', 'no handler is of kind "slak"'),
                          ('topic: t\nid: a\nkind: slack\noptions: {chanel: x}\n', 'did you mean "channel"?'),
                          ('a: b\n', 'is neither a handler, with topic and kind, nor a task')):
            done = self.run_client('check', self.script(text, 'bad.yaml'))
            self.assertEqual(done.returncode, 1)
            self.assertIn(why, done.stderr)

    def test_a_query_that_would_be_refused_when_enabled_is_a_warning(self):
        for query, words in (('SELECT v FRM cpu', 'failed to parse InfluxQL query: found FRM, expected FROM at line 1, char 10'),
                             ('SELECT v FROM cpu', 'a measurement needs its database and retention policy'),
                             ('SELECT v FROM other.rp.cpu', 'not allowed to request data from "other"."rp"')):
            script = f"dbrp \"d\".\"rp\"\nbatch\n    |query('{query}')\n        .period(1m)\n        .every(1m)\n"
            done = self.run_client('check', self.script(script))
            self.assertEqual(done.returncode, 0)
            self.assertIn(f'warning: line 3 char 6: {words}', done.stderr.replace('batch query is ', ''))

    def test_times_that_no_node_can_work_with_are_warnings(self):
        calls = {'window()': 'must have either a non zero period', 'window().period(-1s)': 'must not be negative',
                 'sample(0s)': 'invalid sample rate', 'shift(0s)': 'must be non zero duration', 'stats(0s)': 'must have positive interval',
                 'deadman(0.0, 0s)': 'must have positive interval', "derivative('v').unit(0s)": 'the unit must be positive',
                 'stateDuration(lambda: TRUE).unit(0s)': 'the unit must be positive'}
        paths = {call: self.script(f'stream|from()|{call}\n', f'{i}.tick') for i, call in enumerate(calls)}
        done = self.run_client('check', *paths.values())
        self.assertEqual(done.returncode, 0, done.stderr)
        for call, words in calls.items():
            self.assertRegex(done.stderr, f'{paths[call]}: warning: .*{words}')

    def test_what_is_sure_to_fail_later_is_a_warning_and_an_error_when_strict(self):
        path = self.script("stream|from()\n  |eval(lambda: strLength(1.0))\n    .as('n')\n"
                           "  |alert()\n    .message('{{ .ID | nope }}')\n")
        done = self.run_client('check', path)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(done.stderr.count(f'{path}: warning: line '), 2, done.stderr)
        self.assertIn(self.excerpt(2, '  |eval(lambda: strLength(1.0))', 17), done.stderr)
        self.assertIn('function "nope" not defined', done.stderr)
        strict = self.run_client('check', '-strict', path)
        self.assertEqual(strict.returncode, 1)
        self.assertNotIn('warning', strict.stderr)

    def test_a_number_of_replicas_is_no_condition(self):
        script = """dbrp "telegraf"."autogen"
stream|from().measurement('requests').groupBy('deployment')
  |k8sAutoscale().resourceNameTag('deployment').replicas(lambda: %s)
"""
        done = self.run_client('check', self.script(script % 'int(ceil("requests" / 100.0))'))
        self.assertEqual((done.returncode, done.stderr), (0, ''))
        done = self.run_client('check', self.script(script % 'ceil("requests" / 100.0)'))
        self.assertIn('the expression is float, a number of replicas must be int', done.stderr)

    def test_long_expressions_are_taken(self):
        for expression in (' OR '.join(f'"v" == {n}' for n in range(2001)), '(' * 250 + '"v" > 1' + ')' * 250,
                           'if("v" > 1, TRUE, ' * 200 + 'FALSE' + ')' * 200):
            done = self.run_client('check', self.script(f'stream|from()|alert().crit(lambda: {expression})'))
            self.assertEqual((done.returncode, done.stderr), (0, ''), expression[:80])
        done = self.run_client('check', self.script('stream|from()|alert().crit(lambda: ' + '(' * 100000))
        self.assertIn('expression is nested more than 500 levels deep', done.stderr)

    def test_scripts_are_read_as_they_were_saved(self):
        path = self.script('')
        for saved in (b'\xef\xbb\xbf' + GOOD.replace('\n', '\r\n').encode(), GOOD.encode('utf-16'), GOOD.replace('  ', '\u00a0 ').encode()):
            path.write_bytes(saved)
            done = self.run_client('check', path)
            self.assertEqual((done.returncode, done.stderr), (0, ''))
        for saved, words in ((GOOD.encode() + '// Köln'.encode('cp1252'), 'line 3: the byte 0xf6 is not UTF-8'),
                             (GOOD.replace("'", '\u2019').encode(), 'U+2019, a typographic quotation mark'),
                             (GOOD.replace('stream', 'Stream').encode(), 'did you mean "stream"?')):
            path.write_bytes(saved)
            done = self.run_client('check', path)
            self.assertEqual(done.returncode, 1)
            self.assertIn(words, done.stderr)

    def test_a_template_needs_no_values_and_takes_them_from_a_file(self):
        path = self.script('var limit float\n' + GOOD.split('\n', 1)[1].replace('"host" == \'a\'', '"v" > limit'))
        self.assertEqual(self.run_client('check', path).returncode, 1)
        self.assertEqual(self.run_client('check', '-template', path).returncode, 0)
        values = self.script('limit:\n  type: float\n  value: 1.5\n', 'vars.yaml')
        done = self.run_client('check', '-vars', values, '-pipeline', 'json', path)
        self.assertEqual(done.returncode, 0, done.stderr)
        source = next(n for n in json.loads(done.stdout)['nodes'] if n['type'] == 'from')
        self.assertEqual(source['properties']['where'], [['"v" > 1.5']])

    def test_the_pipeline_as_dot_and_as_json(self):
        path = self.script(GOOD, 'größe.tick')
        dot = self.run_client('check', '-pipeline', 'dot', path)
        self.assertEqual(dot.stdout, 'digraph größe {\nstream0 -> from1;\nfrom1 -> log2;\n}\n')
        graph = json.loads(self.run_client('check', '-pipeline', 'json', path).stdout)
        self.assertEqual([n['name'] for n in graph['nodes']], ['stream0', 'from1', 'log2'])
        self.assertEqual(graph['edges'], [{'parent': 0, 'child': 1}, {'parent': 1, 'child': 2}])
        self.assertEqual(self.run_client('check', '-pipeline', 'svg', path).returncode, 2)
        alert = self.script("stream|from()|alert().crit(lambda: TRUE).stateChangesOnly().inhibit('a').inhibit('b', 'host')\n")
        graph = json.loads(self.run_client('check', '-pipeline', 'json', alert).stdout)
        self.assertEqual(graph['nodes'][2]['properties']['inhibit'], [['a'], ['b', 'host']])


class Layout(Scripts):
    def tickfmt(self, *args):
        return subprocess.run([BUILD / 'cmd/tickfmt', *args], capture_output=True, timeout=20, check=True).stdout

    def test_a_script_is_laid_out_however_it_was_saved(self):
        """And stays what it is: a link, with the mark and the line ends of its editor."""
        want = self.tickfmt(self.script(GOOD)).decode()
        for encoding in ('utf-8-sig', 'utf-16'):
            path = self.folder / f'{encoding}.tick'
            path.write_bytes(GOOD.replace('\n', '\r\n').encode(encoding))
            self.assertEqual(self.tickfmt(path).decode(), want)
        link = self.folder / 'link.tick'
        link.symlink_to('utf-8-sig.tick')
        self.tickfmt('-w', link)
        self.assertTrue(link.is_symlink())
        self.assertEqual(link.read_bytes(), want.replace('\n', '\r\n').encode('utf-8-sig'))


class Define(Scripts):
    def test_define_shows_the_mistake_as_check_does(self):
        with Cluster(BUILD, ('serverA',)) as cluster:
            url = cluster.members[0].start().url
            path = self.script(GOOD.replace('measurement', 'measurment'))
            done = self.run_client('-url', url, 'define', 'cpu', '-tick', path)
            self.assertEqual(done.returncode, 3)
            self.assertIn('invalid TICKscript: line 2 char 15: no method or property "measurment"', done.stderr)
            self.assertIn(self.excerpt(2, path.read_text().split('\n')[1], 15) + '      did you mean .measurement(..)?\n',
                          done.stderr)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1], verbosity=2)
