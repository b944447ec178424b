#!/usr/bin/env python3
"""Each kind of problem is caused on running servers. All views must show it, and its alert and its recovery must arrive.

usage: test_problems.py BUILD
"""
import json
import pathlib
import re
import sys
import unittest
from typing import NamedTuple

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
import problem_cases  # noqa: E402
from cluster import ROOT, SOAK, wait_for  # noqa: E402
from endpoint import Endpoint  # noqa: E402
from problem_scene import CASES, Scene  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
MARGIN_S = 150  # beyond the times of the table: some causes must last before they are a problem


class Kind(NamedTuple):
    severity: str
    alert: str
    lasts: str

    @property
    def seconds(self):
        return MARGIN_S + sum(int(s) for s in (self.alert, self.lasts) if s.isdigit())


def read_kinds():
    lines = re.findall(r'^KIND\((.*),$', (ROOT / 'src/base/daemon/problem_kinds.h').read_text(), re.M)
    rows = [[cell.strip(' "') for cell in line.split(',')] for line in lines]
    return {name: Kind(severity, alert, lasts) for _, name, _, _, severity, _, alert, lasts in rows}


KINDS = read_kinds()


class Kinds(unittest.TestCase):
    tests_per_part = 1 if SOAK else 2

    def test_each_kind_has_a_case_and_a_section_in_the_manual(self):
        sections = re.findall(r'^### (\w+)$', (ROOT / 'docs/operation/problems.md').read_text(), re.M)
        self.assertCountEqual(sections, KINDS, 'sections of the manual')
        self.assertCountEqual({name.partition('_')[0] for name in CASES}, KINDS, f'cases of {problem_cases.__name__}.py')

    def check_views(self, scene, name):
        kind, first = KINDS[name], scene.first
        problem = wait_for('status has it', lambda: scene.list_problems(name), kind.seconds, every=1)[0]
        self.assertEqual(problem['severity'], kind.severity.lower())
        code, text = first.client('kapacitor-ctl', 'status', check=False)
        label = 'Warning' if kind.severity == 'WARNING' else 'Problem'
        self.assertRegex(text, rf'\n{label}: .* \[{name}\]\n')
        self.assertEqual(text.count(f'\nWhat to do: {problem["advice"]} [{name}]\n'), 1)
        self.assertEqual(code, 5 if '\nProblem: ' in text else 0)
        reporter = next(m for m in scene.members if problem['members'][0].endswith(f':{m.http}'))
        wait_for('the metric', lambda: re.search(rf'^kapacitor_problems_open{{.*problem="{name}".*}} [1-9]',
                                                 reporter.request('GET', '/metrics')[1], re.M))
        wait_for('the console has it', lambda: any(
            re.sub(r'\d\w*', '', sentence)[:30] in re.sub(r'\d\w*', '', problem['text'])
            for member in first.get('/cluster/figures')['members'] for sentence in member.get(f'{label.lower()}s', [])))

    def play(self, name, case):
        kind = KINDS[name]
        level = 'CRITICAL' if kind.severity == 'CRITICAL' else 'WARNING'
        with Scene(BUILD, case.members) as scene:
            steps = case.play(scene)
            tags = next(steps) or {}
            if kind.alert != 'NEVER':
                wait_for('the alert', lambda: scene.list_levels(name, tags), kind.seconds)
            self.check_views(scene, name)
            self.assertEqual(list(steps), [])
            if kind.alert != 'NEVER':
                wait_for('the recovery', lambda: 'OK' in scene.list_levels(name, tags), kind.seconds)
            wait_for('it has left status', lambda: not scene.list_problems(name), kind.seconds, every=1)
            self.assertEqual(scene.list_levels(name, tags), [] if kind.alert == 'NEVER' else [level, 'OK'])


class Messages(unittest.TestCase):
    def test_a_chat_is_told_what_has_failed_and_what_to_do(self):
        def find_text(title):
            return next((text for text in texts if title in text.splitlines()[0]), None)
        texts = []
        with Scene(BUILD, 1) as scene:
            chat = Endpoint(lambda request: texts.append(json.loads(request.body)['attachments'][0]['text']) or 200)
            scene.callback(chat.close)
            scene.first.config.write_text(f'{scene.first.config.read_text()}\n[[slack]]\nenabled = true\nurl = "{chat.url}"\n')
            scene.start()
            scene.first.post('/alerts/topics/kapacitor/handlers', {'id': 'chat', 'kind': 'slack'})
            scene.first.post('/alerts/topics/t/handlers', {'id': 'page', 'kind': 'oncall', 'options': {'schedule': 'night'}})
            scene.define('t', problem_cases.RULE)
            scene.first.write('m v=2')
            text = wait_for('the alert', lambda: find_text('CRITICAL: An alert of t/night has reached nobody'), MARGIN_S)
            self.assertIn('correct the schedule', text)
            self.assertIn('docs/operation/problems.md#nobodyreached', text)
            scene.first.write('m v=0')
            text = wait_for('the recovery', lambda: find_text('Resolved: An alert of t/night had reached nobody'), MARGIN_S)
            self.assertNotIn('correct the schedule', text)

    def test_a_page_begins_with_the_headline_unless_the_site_has_classic_texts(self):
        def receive_page(texts):
            pages = []
            with Scene(BUILD, 1) as scene:
                pager = Endpoint(lambda request: pages.append(json.loads(request.body)['payload']['summary']) or 202)
                scene.callback(pager.close)
                scene.first.config.write_text(f'{scene.first.config.read_text()}\n[alert]\ndefault-texts = "{texts}"\n'
                                              f'[pagerduty2]\nenabled = true\nrouting-key = "key"\nurl = "{pager.url}"\n')
                scene.start()
                scene.first.post('/alerts/topics/kapacitor/handlers', {'id': 'pager', 'kind': 'pagerduty2'})
                scene.first.post('/alerts/topics/t/handlers', {'id': 'page', 'kind': 'oncall', 'options': {'schedule': 'night'}})
                scene.define('t', problem_cases.RULE)
                scene.first.write('m v=2')
                return wait_for('the page', lambda: [page for page in pages if 'nobody was notified' in page], MARGIN_S)[0]
        self.assertRegex(receive_page('report'), '^An alert of t/night has reached nobody: the schedule night does not exist')
        self.assertRegex(receive_page('classic'), r'^(at \S+: )?the schedule night does not exist')


class OneCause(unittest.TestCase):
    def test_handlers_that_fail_in_the_same_way_are_one_problem(self):
        with Scene(BUILD, 1) as scene:
            scene.start()
            hook = scene.open_sink(403)
            for i in range(8):
                scene.define(f't{i}', problem_cases.RULE.replace(".topic('t')", f".id('a{i}').post('{hook.url}')"))
            scene.first.write('m v=2')
            wait_for('all are refused', lambda: len(scene.first.get('/alerts/dead-letters')['dead-letters']) == 8)
            wait_for('one stands for the others', lambda: 'more handlers fail in the same way' in str(scene.list_problems('HandlerFails')))
            self.assertLessEqual(len(scene.list_problems('HandlerFails')), 3)  # A check may have seen only the first ones.

    def test_rules_are_unhealthy_while_their_store_fails_and_an_empty_answer_ends_that(self):
        def read_rules():
            return json.loads(scene.first.request('GET', '/api/v1/rules')[1])['data']['groups'][0]['rules']
        with Scene(BUILD, 1) as scene:
            answer = 503, b'{"error": "overloaded"}'
            store = Endpoint(lambda request: answer if request.path.startswith('/query') else 204)
            scene.callback(store.close)
            scene.first.set_influxdb(f'[[influxdb]]\nenabled = true\nname = "main"\nurls = ["{store.url}"]\ndisable-subscriptions = true\n')
            scene.start()
            for i in range(30):
                scene.define(f't{i}', "batch|query('SELECT v FROM machine.autogen.m').period(1s).every(2s)")
            wait_for('all have the error', lambda: [(r['health'], 'overloaded' in r.get('lastError', '')) for r in read_rules()] == [('err', True)] * 30)
            self.assertEqual(scene.list_problems('TaskFails'), [])
            answer = 200, b'{"results": [{"statement_id": 0}]}'
            wait_for('all are healthy', lambda: {rule['health'] for rule in read_rules()} == {'ok'})
            self.assertEqual(scene.list_problems('TaskFails'), [])


class DeadLeader(unittest.TestCase):
    def test_its_dead_letters_are_named_as_missing_and_its_handlers_keep_their_state(self):
        with Scene(BUILD, 2) as scene:
            scene.start()
            scene.add_handler('t', 'hook', scene.open_sink(403))
            scene.define('t', problem_cases.RULE)
            scene.feed('m v=2')
            sender = wait_for('the refusal', lambda: scene.first.get('/alerts/deliveries?result=given-up')['deliveries'])[0]['member']
            survivor, leader = sorted(scene.members, key=lambda member: member.member_id == sender)
            self.assertNotIn('warning', survivor.client('kapacitor', 'dead-letters', 'list')[1])
            wait_for('its copy', lambda: any(sender.encode() in file.read_bytes() and b'hook' in file.read_bytes()
                                             for file in (survivor.folder / 'data/history/copies').rglob('*') if file.is_file()))
            leader.kill()
            for command in (['list'], ['replay', 'all']):
                self.assertIn(f'warning: the dead-letters of member {sender}', survivor.client('kapacitor', 'dead-letters', *command)[1])
            wait_for('the handler still fails', lambda: [(h['state'], h['day']['given-up']) for h in survivor.get('/alerts/handlers')['handlers']
                                                         if h['handler'] == 'hook'] == [('failing', 1)])


def add_test(name, case):
    def test(self):
        self.play(name.partition('_')[0], case)
    test.features = getattr(case.play, 'features', ())
    if SOAK or case.is_quick:
        setattr(Kinds, f'test_{name}', test)


for item in CASES.items():
    add_test(*item)

if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
