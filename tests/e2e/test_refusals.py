#!/usr/bin/env python3
"""Pages that a service refuses, and members whose settings differ.

usage: test_refusals.py BUILD
"""
import json
import pathlib
import signal
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import soak_only, wait_delivered, wait_for, wait_one_view  # noqa: E402
from endpoint import Endpoint  # noqa: E402
from problem_scene import Scene, restart  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
RULE = """stream|from().groupBy('host')|alert().id('{{ .Tags.host }}').crit(lambda: "v" > 1).stateChangesOnly().topic('t')"""


class Pager(unittest.TestCase):
    """The pager accepts the key "valid", except for the alert "malformed". It first responds with the `statuses`."""
    tests_per_part = 1

    def start(self, count, config=''):
        self.requests, self.pages, self.statuses = [], [], []
        self.pager = Endpoint(self.respond)
        self.addCleanup(self.pager.close)
        self.scene = scene = self.enterContext(Scene(BUILD, count))
        for member in scene.members:
            member.write_config(self.make_section('revoked') + config)
        scene.start()
        scene.first.post('/alerts/topics/t/handlers', {'id': 'pager', 'kind': 'pagerduty2'})
        self.chat = scene.open_sink()
        scene.add_handler('t', 'chat', self.chat)
        scene.define('t', RULE)
        wait_for('the task runs', lambda: all(member.running() for member in scene.members))
        wait_one_view(scene.members)
        view = [owner['id'] for owner in scene.first.get('/cluster/topics?topic=t')['topics'][0]['owners']]
        return sorted(scene.members, key=lambda member: count > 1 and view.index(member.member_id))

    def respond(self, request):
        page = json.loads(request.body)
        self.requests.append((page['dedup_key'], page['routing_key']))
        if page['routing_key'] != 'valid' or page['dedup_key'] == 'malformed':
            return 400, b'Invalid routing key'
        if self.statuses:
            return self.statuses.pop()
        self.pages.append((page['dedup_key'], page['event_action']))
        return 202, b'{}'

    def make_section(self, key):
        return f'[pagerduty2]\nenabled = true\nurl = "{self.pager.url}"\nrouting-key = "{key}"\n' if key else ''

    def set_key(self, member, key, more=''):
        """The unused key of another section shows when the member has read the file."""
        mark = str(time.time_ns())
        member.write_config(f'{self.make_section(key)}[smtp]\nhost = "{mark}"\n{more}')
        member.process.send_signal(signal.SIGHUP)
        wait_for('the reload', lambda: member.get('/config/smtp/')['options']['host'] == mark)

    def wait_for_difference(self, member, text=''):
        """Waits until the member itself has found a difference. Those that only others have found begin with "at"."""
        wait_for('the difference', lambda: any(problem['text'].startswith('the settings on') and problem['text'].endswith(text)
                                               for problem in member.get('/cluster/status')['problem-list']), 60, every=0.5)

    def list_letters(self):
        return [letter['event'] for letter in self.scene.first.get('/alerts/dead-letters')['dead-letters']]

    def expect_page(self, host, value=2):
        expected = [*self.pages, (host, 'trigger' if value > 1 else 'resolve')]
        self.scene.first.write(f'm,host={host} v={value}')
        wait_for(f'the page for {host}', lambda: len(self.pages) >= len(expected), 60)
        wait_delivered(self.scene.members)
        self.assertEqual(self.pages, expected)


class Members(Pager):
    def test_the_only_member_with_the_right_key_sends_the_page(self):
        leader, second, third = self.start(3)
        self.set_key(second, None)
        self.set_key(third, 'valid')
        self.statuses = [503, 503]
        self.expect_page('a')
        self.assertEqual(self.list_letters(), [])
        self.assertEqual(leader.get('/alerts/deliveries?result=given-up')['deliveries'], [])
        leader.write('m,host=malformed v=2')
        wait_for('all have refused it', self.list_letters)
        self.expect_page('a', 0)
        self.set_key(leader, 'valid')
        self.set_key(third, 'revoked')
        self.expect_page('b')
        self.assertEqual(set(self.list_letters()), {'malformed'})

    def test_a_page_that_all_are_refused_is_one_dead_letter_and_a_program_runs_once(self):
        leader, follower = self.start(2)
        runs = leader.folder / 'runs'
        self.set_key(follower, 'older')
        self.wait_for_difference(leader)  # A key that is noticed after the refusal would cause a retry.
        leader.post('/alerts/topics/t/handlers', {'id': 'run', 'kind': 'exec', 'options': {'prog': 'sh', 'args': ['-c', f'echo >>{runs}; exit 1']}})
        leader.write('m,host=a v=2')
        wait_for('the dead letters of both handlers', lambda: self.list_letters() == ['a', 'a'])
        wait_delivered(self.scene.members)
        self.assertEqual(self.requests, [('a', 'revoked'), ('a', 'older')])
        self.assertEqual(runs.read_text(), '\n')

    def test_a_follower_with_a_wrong_key_loses_no_page_during_an_outage(self):
        leader, _ = self.start(2)
        self.set_key(leader, 'valid')
        self.statuses = [503] * 5
        self.expect_page('a')
        self.assertIn(('a', 'revoked'), self.requests)
        self.assertEqual(self.list_letters(), [])

    def test_a_key_that_is_corrected_only_on_a_follower_sends_the_open_alerts(self):
        leader, second, third = self.start(3)
        leader.write('m,host=a v=2')
        wait_for('all have refused it', self.list_letters)
        self.set_key(third, 'mistyped')
        wait_for('all have refused it again', lambda: len(self.requests) >= 6, 60)
        self.wait_for_difference(leader, f'on {third.rpc_address} differ from those on {leader.rpc_address}, {second.rpc_address} '
                                         'in [pagerduty2] routing-key: give all members the same settings')
        self.set_key(third, 'valid')
        wait_for('the page', lambda: self.pages, 60)
        wait_for('the problem ends', lambda: not self.scene.list_problems('HandlerFails'))
        self.assertEqual(self.requests, [('a', key) for last in ('revoked', 'mistyped', 'valid') for key in ('revoked', 'revoked', last)])

    def test_differences_are_named_without_their_values(self):
        leader, follower = self.start(2)
        hook = '[[httppost]]\nendpoint = "e"\nurl = "http://127.0.0.1:1"\nheaders = {%s}\n'

        def list_texts():
            return {problem['subject']: problem['text'] for problem in self.scene.list_problems('SettingsDiffer')}
        self.set_key(leader, 'revoked', hook % 'A = "1", B = "2"')
        self.set_key(follower, 'valid', hook % 'B = "2", A = "1"' + '[alert]\ndefault-texts = "classic"\n'
                     '[[slack]]\nenabled = true\ndefault = true\nworkspace = "ops"\nurl = "http://127.0.0.1:1/hidden"\n')
        restart(follower)  # SIGHUP does not change [alert].
        wait_for('the problems', lambda: list_texts().keys() == {'[pagerduty2]', '[alert]', '[[slack]] "ops"'})
        text = str(list_texts())
        for part in 'in [pagerduty2] routing-key:', 'in [alert] default-texts:', f'on {follower.rpc_address}, but not on {leader.rpc_address}':
            self.assertIn(part, text)
        self.assertNotRegex(text, 'valid|revoked|hidden')
        self.assertEqual(json.loads(leader.request('GET', '/ready')[1]), {'status': 'ready'})
        self.set_key(follower, 'revoked', hook % 'B = "2", A = "1"')
        wait_for('those of the services end', lambda: list_texts().keys() == {'[alert]'})

    def test_a_difference_in_the_settings_of_rules_names_the_keys(self):
        _, follower = self.start(2)
        self.set_key(follower, 'revoked', '[task]\nforget-groups-after = "2h"\nfill = false\n[alert]\nsingle-messages = 5\n')
        restart(follower)
        for keys in '[task] forget-groups-after, fill', '[alert] single-messages':
            advice = f'{keys}: give all members the same settings'
            wait_for(f'the problem with {keys}', lambda text=advice: text in str(self.scene.list_problems('SettingsDiffer')))


class Server(Pager):
    def test_the_alert_about_a_refused_contact_names_its_topic_and_the_contact(self):
        server, = self.start(1)
        contacts = [{'kind': 'post', 'options': {'url': self.scene.open_sink(403).url}}]
        server.post('/oncall/people', {'id': 'ann', 'contacts': contacts})
        server.post('/oncall/schedules', {'id': 'db', 'rotations': [{'people': ['ann'], 'change': '09:00', 'from': '2020-01-01'}]})
        server.post('/alerts/topics/t/handlers', {'id': 'page', 'kind': 'oncall', 'options': {'schedule': 'db'}})
        server.write('m,host=a v=2')
        wait_for('the alert', lambda: self.scene.list_levels('HandlerFails', {'of': 't', 'handler': 'ann/post'}))

    def test_a_refusing_pager_is_a_problem_and_a_corrected_key_sends_the_open_alerts(self):
        server, = self.start(1)
        corrections = {'file': lambda: self.set_key(server, 'valid'),
                       'restart': lambda: (server.write_config(self.make_section('valid')), restart(server)),
                       'api': lambda: server.post('/config/pagerduty2/', {'set': {'routing-key': 'valid'}})}
        for host, correct in corrections.items():
            self.set_key(server, 'revoked')
            server.write(f'm,host={host} v=2')
            wait_for('the chat has it', lambda host=host: any(delivery.event['id'] == host for delivery in self.chat.all()))
            wait_for('the problem', lambda host=host: f'pager has refused the open alert {host}' in str(self.scene.list_problems('HandlerFails')))
            wait_for('its alert', lambda: self.scene.list_levels('HandlerFails', {'handler': 'pager'}))
            self.set_key(server, 'revoked')  # A change of another section is no reason to try again.
            correct()
            wait_for('the page', lambda host=host: (host, 'trigger') in self.pages)
            wait_for('the problem ends', lambda: not self.scene.list_problems('HandlerFails'))
            wait_delivered([server])
        self.assertEqual(self.requests, [(host, key) for host in corrections for key in ('revoked', 'valid')])

    def check_pause(self, settings):
        server, = self.start(1, '[alert]\nsingle-messages = 1\n')
        slow = self.scene.open_sink()
        server.post('/alerts/topics/t/handlers', {'id': 'slow', 'kind': 'post', 'options': {'url': slow.url}} | settings)
        server.write('m,host=a v=2\nm,host=b v=2\nm,host=c v=2')
        wait_for('the first message', slow.all)
        server.write('m,host=d v=2')

        def is_pause_over():
            self.assertEqual(server.get('/cluster/status')['handlers'], [])
            return len(slow.all()) > 1
        wait_for('the next message', is_pause_over, 60, every=0.5)

    def test_the_pause_after_a_combined_message_is_no_failure(self):
        self.check_pause({'deliver': 'newest'})

    @soak_only
    def test_the_pause_of_a_rate_limit_is_no_failure(self):
        self.check_pause({'rate-limit': 0.1})


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
