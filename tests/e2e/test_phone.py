#!/usr/bin/env python3
"""Phone calls and SMS through a stand-in for Twilio. Twilio's own npm package signs the callbacks.

usage: test_phone.py DEBUG_BUILD
"""
import contextlib
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import time
import unittest
import urllib.parse

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE))
import npm  # noqa: E402
from browser import Browser  # noqa: E402
from cluster import Cluster, wait_delivered, wait_equal, wait_for, wait_one_view  # noqa: E402
from endpoint import Endpoint  # noqa: E402
from twilio_service import TOKEN, Twilio, compute_signature, post  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
ANN, BEN = '+12025550111', '+12025550122'
MANUAL = (HERE / '../../docs/guides/phone.md').read_text()
EXAMPLES = re.findall('(?s)```yaml(.*?)```', MANUAL)
SIGNER = """const { getExpectedTwilioSignature } = require(process.argv[1])
require('readline').createInterface(process.stdin).on('line', (line) => console.log(getExpectedTwilioSignature(...JSON.parse(line))))"""


def make_contact(to, call=True, **more):
    return {'kind': 'twilio', 'options': {'to': to, 'call': call}, **more}


class WithTwilio(unittest.TestCase):
    def setUp(self):
        module = npm.install(HERE, BUILD / 'npm') / 'twilio/lib/webhooks/webhooks.js'
        self.signer = self.enterContext(subprocess.Popen(['node', '-e', SIGNER, module], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        self.twilio, self.seen = Twilio(self.sign), 0
        self.addCleanup(self.twilio.close)

    def sign(self, url, form, token=TOKEN):
        print(json.dumps([token, url, form]), file=self.signer.stdin, flush=True)
        return self.signer.stdout.readline().strip()

    def start(self, names=('server',), console=None, interval='0s', **people):
        """`people` has the contacts of each person. Their steps are an hour apart."""
        cluster = self.enterContext(Cluster(BUILD, names, f'{self.twilio.config}call-interval = "{interval}"\n'))
        self.members, self.server = cluster.members, cluster.members[0]
        urls = ', '.join(m.url for m in self.members) if console is None else console
        for member in self.members:
            member.config.write_text(member.config.read_text().replace('[http]\n', f'[http]\nconsole-url = "{urls}"\n'))
        cluster.start()
        if names[1:]:
            wait_one_view(cluster.join().members)
        # Without a handler, the server's own problems would ring the phones too.
        self.server.post('/alerts/topics/kapacitor/handlers', {'id': 'drop', 'kind': 'publish', 'options': {'topics': []}})
        for name, contacts in people.items():
            self.server.post('/oncall/people', {'id': name, 'contacts': contacts})
        if people:
            self.server.post('/oncall/schedules', {'id': 'db', 'rotations': [{'people': ['ann']}],
                                                   'steps': [{'notify': [name], 'after': f'{i}h'} for i, name in enumerate(people)]})
        self.define('disk', ".onCall('db')" * bool(people))

    def define(self, name, tail):
        script = (f"stream|from().measurement('{name}').groupBy('host')|alert().id('{{{{ .Tags.host }}}}')"
                  f""".warn(lambda: "used" > 80).crit(lambda: "used" > 90).topic('{name}'){tail}""")
        self.server.post('/tasks', {'id': name, 'status': 'enabled', 'dbrps': [{'db': 'machine', 'rp': 'autogen'}], 'script': script})
        wait_for('the task runs', lambda: all(name in m.running() for m in self.members))

    def write(self, used, *hosts):
        self.server.write('\n'.join(f'disk,host={host} used={used}' for host in hosts))

    def expect(self, kind, to, text):
        """Returns the next call or SMS, which must be this one."""
        sent = wait_for(f'{kind} to {to}: {text}', lambda: self.twilio.sent[self.seen:], 40)[0]
        self.seen += 1
        self.assertEqual((sent.kind, sent.to), (kind, to), sent.text)
        self.assertRegex(sent.text, text)
        return sent

    def expect_no_further_call(self):
        wait_delivered(self.members)
        self.write(97, 'marker')
        self.expect('Call', ANN, r'^This is Kapacitor\. CRITICAL: marker')

    def get_owners(self, member=None):
        return {e['id']: e['by']['name'] for e in (member or self.server).get('/alerts/events?state=taken&limit=1000')['events']}

    def get_receipts(self):
        return sorted((d['handler'], d['state'], d.get('error') or d['answer'])
                      for d in self.server.get('/alerts/deliveries?done=true')['deliveries'] if d.get('ended') and d['attempts'] == 0)


class Calls(WithTwilio):
    def test_pressing_1_acknowledges_and_only_a_worse_level_rings_again(self):
        self.start(ann=[make_contact('+1 (202) 555-0111')])
        self.write(85, 'db-1')
        warning = self.expect('Call', ANN, r'^This is Kapacitor\. WARNING: db-1, used is 85\. Press 1 to acknowledge\.$')
        self.assertEqual(warning.press('2'), 'Press 1 to acknowledge.')
        self.write(97, 'db-1')
        call = self.expect('Call', ANN, 'CRITICAL: db-1')
        self.assertIn('has got worse', warning.press('1'))
        self.assertEqual(self.get_owners(), {})
        self.write(85, 'db-1')
        self.expect_no_further_call()
        self.assertEqual(call.press('1'), 'Acknowledged.')
        self.assertEqual(self.get_owners(), {'db-1': 'ann'})
        self.write(1, 'db-1', 'marker')
        wait_for('they have ended', lambda: not self.server.get('/alerts/events')['events'])
        self.assertEqual(call.end('completed', CallDuration='23'), 204)
        self.assertEqual(self.get_receipts(), [('ann/twilio', 'sent', 'the call was answered, and lasted 23 s')])
        self.expect_no_further_call()
        history = self.server.request('GET', '/kapacitor/v1/alerts/deliveries?done=true&body=true&event=db-1')[1]
        self.assertIn('twilio%2F***', history)
        for secret in TOKEN, call.request['FallbackUrl'].partition('?')[0][-48:]:
            self.assertNotIn(secret, history + self.server.log.read_text())

    def test_a_callback_needs_the_signature_of_its_public_url(self):
        public = 'https://alerts.example.org/kapacitor'
        self.start(console=public, ann=[make_contact(ANN)])
        self.write(97, 'db-1')
        call = self.expect('Call', ANN, 'db-1')
        url, form = call.key_url, call.make_form(Digits='1')
        behind_proxy = url.replace(public, self.server.url)
        self.assertEqual(compute_signature(url, form), self.sign(url, form))
        for wrong in None, 'x', self.sign(url, form, 'another token'), self.sign(url, form | {'Digits': '2'}), self.sign(behind_proxy, form):
            self.assertEqual(post(behind_proxy, form, wrong)[0], 403)
        self.assertEqual(self.get_owners(), {})
        for signed, heard in (url, '>Acknowledged.'), (url.replace('.org', '.org:443'), 'Already acknowledged by ann.'):
            self.assertIn(heard, post(behind_proxy, form, self.sign(signed, form))[1])
        self.assertEqual(self.get_owners(), {'db-1': 'ann'})

    def test_an_unanswered_call_after_an_sms_takes_the_next_step_and_is_explained(self):
        def get_results(query=''):
            return {r['handler']: r['result'] for r in self.server.get(f'/alerts/why/disk/db-1{query}')['receivers']}
        self.start(ann=[make_contact(ANN, call=False), make_contact(ANN, match='level() == CRITICAL')], ben=[make_contact(BEN)])
        self.write(85, 'db-1')
        self.expect('Message', ANN, 'WARNING')
        wait_delivered(self.members)
        self.assertEqual(get_results()['ben/twilio'], 'not sent')
        self.write(97, 'db-1')
        self.expect('Message', ANN, 'CRITICAL')
        call = self.expect('Call', ANN, 'CRITICAL')
        wait_delivered(self.members)
        call.end('no-answer')
        self.expect('Call', BEN, 'db-1')
        wanted = {'ann/twilio': 'sent', 'ann/twilio-2': 'not reached', 'ben/twilio': 'sent'}
        wait_for('both explanations', lambda: get_results() == get_results('?at=2100-01-01T00:00:00Z') == wanted)
        self.server.stop()
        self.server.start()
        wait_for('the stored results', lambda: get_results() == wanted)

    def test_the_escalation_goes_on_at_once_if_nobody_answers(self):
        self.start(ann=[make_contact(ANN), make_contact(ANN, call=False, after='30m')], ben=[make_contact(BEN)])
        self.write(97, 'db-1')
        first = self.expect('Call', ANN, 'db-1')
        first.end('no-answer')
        self.expect('Message', ANN, 'db-1').end('undelivered', ErrorCode='30003')
        self.assertEqual(self.expect('Call', BEN, 'db-1').press('1'), 'Acknowledged.')
        self.assertEqual(first.press('1'), 'Already acknowledged by ben.')
        self.assertEqual([r[1:] for r in self.get_receipts()],
                         [('given-up', 'nobody answered the call'), ('given-up', "the SMS was not delivered (Twilio's error 30003)")])
        self.assertEqual(self.server.get('/alerts/dead-letters')['dead-letters'], [])
        self.expect_no_further_call()

    def test_the_console_shows_a_call_that_nobody_answered(self):
        self.start(ann=[make_contact(ANN)])
        self.write(97, 'db-1')
        self.expect('Call', ANN, 'db-1').end('no-answer')
        wait_delivered(self.members)
        browser = Browser()
        self.addCleanup(browser.end)
        browser.open(f'{self.server.url}/deliveries?event=db-1')
        browser.sees('Calls and SMS that reached nobody', 'Delivered')
        browser.eval('document.querySelector("button.item-name").click()')
        browser.sees('nobody answered the call')

    def test_a_storm_is_one_call_also_after_a_rate_limit(self):
        hosts = [f'web-{i:02}' for i in range(40)]
        self.start(ann=[make_contact(ANN)])
        self.twilio.throttled = 2
        self.write(97, *hosts)
        call = self.expect('Call', ANN, r'Kapacitor\. 40 alerts\. (CRITICAL: web-\d+, used is 97\. ){3}And 37 more\. Press 1')
        self.assertEqual(call.press('1'), '40 alerts are acknowledged.')
        self.assertEqual(self.get_owners(), dict.fromkeys(hosts, 'ann'))
        self.write(1, *hosts)
        self.expect_no_further_call()

    def test_calls_of_all_topics_wait_for_the_phone_and_leave_out_what_is_over(self):
        self.start(interval='10s', ann=[make_contact(ANN)])
        self.define('raid', ".onCall('db')")
        self.server.write('raid,host=first used=97')
        first = self.expect('Call', ANN, 'first')
        self.write(97, 'ended', 'taken', 'open')
        wait_for('they wait', lambda: {'ended', 'taken', 'open'} <= {d['event'] for d in self.server.get('/alerts/deliveries')['deliveries']})
        self.write(1, 'ended')
        self.server.post('/alerts/take', {'alerts': [{'topic': 'disk', 'id': 'taken'}], 'by': 'ben'})
        second = self.expect('Call', ANN, r'^This is Kapacitor\. CRITICAL: open, used is 97\. Press')
        self.assertGreater(second.time - first.time, 9.9)

    def test_one_call_has_all_topics_and_its_key_leaves_the_alert_that_still_waits(self):
        self.start(interval='5s', ann=[make_contact(ANN)])
        for name in 'abcde':
            self.define(name, f".id('{name}').onCall('db')")
        self.server.write('\n'.join(f'{name},host=db-1 used={97 if name == "d" else 85}' for name in 'abcd'))
        call = self.expect('Call', ANN, r'4 alerts\. CRITICAL: d, used is 97\. (WARNING: [abc], used is 85\. ){3}Press')
        self.server.write('e,host=db-1 used=97')
        wait_for('it is open', lambda: len(self.server.get('/alerts/events')['events']) == 5)
        self.assertEqual(call.press('1'), '4 alerts are acknowledged.')
        self.expect('Call', ANN, r'Kapacitor\. CRITICAL: e,')

    def test_a_call_names_every_rule_that_its_key_acknowledges(self):
        self.start(ann=[make_contact(ANN)])
        rules = {f'rule{i:02}' for i in range(14)}
        for name in rules:
            self.define(name, f".id('{name}').onCall('db')")
        self.server.write('\n'.join(f'{name},host=db-1 used=97' for name in rules))
        call = self.expect('Call', ANN, r'Kapacitor\. 14 alerts\..* And 2 more, of the rules rule\d+, rule\d+\. Press 1')
        self.assertCountEqual(re.findall(r'rule\d+', call.text), rules)
        self.assertEqual(call.press('1'), '14 alerts are acknowledged.')

    def test_a_series_that_returns_in_a_bad_state_makes_the_phones_ring_again(self):
        """Ann is on call, but her SMS is undeliverable. Ben has a handler of the topic."""
        self.start(ann=[make_contact(ANN, call=False)])
        self.server.post('/alerts/topics/disk/handlers', make_contact(BEN, id='phone'))
        start = int(time.time()) - 90 * 60

        def report(host, used, minutes):
            self.server.write('\n'.join(f'disk,host={host} used={used} {start + 60 * minute}' for minute in minutes), precision='s')

        def list_numbers():
            return sorted(sent.to for sent in self.twilio.sent)
        report('db-1', 1, range(5))
        report('db-1', 97, [5])
        wait_equal('the first pages', list_numbers, [ANN, BEN])
        next(sent for sent in self.twilio.sent if sent.to == ANN).end('undelivered')
        report('db-2', 1, range(90))
        report('db-1', 97, [90])
        wait_equal('the second pages', list_numbers, [ANN, ANN, BEN, BEN])

    def test_a_silence_drops_waiting_calls_until_it_ends(self):
        self.start(interval='6s', ann=[make_contact(ANN)])
        self.server.post('/alerts/topics/disk/handlers', make_contact(BEN, id='phone'))
        self.write(97, 'first')
        wait_for('both calls', lambda: len(self.twilio.sent) == 2)
        self.write(97, 'db-1')
        wait_for('both wait', lambda: sum(d['event'] == 'db-1' for d in self.server.get('/alerts/deliveries')['deliveries']) == 2)
        self.assertIn("it is waiting in the contact's queue", [r['reason'] for r in self.server.get('/alerts/why/disk/db-1')['receivers']])
        self.server.post('/alerts/silences', {'id': 'work', 'tags': {'host': 'db-1'}, 'duration': '1h'})
        wait_delivered(self.members)
        self.assertEqual([r['result'] for r in self.server.get('/alerts/why/disk/db-1')['receivers']], ['not sent'] * 2)
        self.assertEqual(len(self.twilio.sent), 2)
        self.server.request('DELETE', '/kapacitor/v1/alerts/silences/work')
        wait_for('both calls', lambda: len(self.twilio.sent) == 4)
        wait_delivered(self.members)
        for call in self.twilio.sent[2:]:
            call.end('no-answer')
        wait_for('the receipts', lambda: [r['result'] for r in self.server.get('/alerts/why/disk/db-1')['receivers']] == ['not reached'] * 2)

    def test_a_request_for_help_and_a_handover_say_what_they_are(self):
        self.start(ann=[make_contact(ANN)], ben=[make_contact(BEN), make_contact(BEN, call=False, after='1h')])
        self.write(97, 'db-1')
        self.expect('Call', ANN, 'db-1').press('1')
        self.assertEqual(self.server.get('/alerts/why/disk/db-1')['held-by'].count('acknowledgement'), 1)
        self.server.client('kapacitor', 'alert', 'escalate', 'disk/db-1')
        self.expect('Call', BEN, r'Help needed for ann\. CRITICAL: db-1')
        self.assertIn('further step', self.server.client('kapacitor', 'alert', 'escalate', 'disk/db-1', check=False)[1])
        self.server.client('kapacitor', 'alert', 'ack', '-to', 'ben', 'disk/db-1')
        self.expect('Call', BEN, r'Handed over to ben\. CRITICAL: db-1').end('no-answer')
        self.expect('Message', BEN, r'^Handed over to ben\. CRITICAL: db-1')
        self.assertIn('which is still named by handler', self.server.client('kapacitor', 'oncall', 'delete', 'schedule', 'db')[1])

    def test_a_handover_does_not_wait_for_the_delay_of_the_first_contact(self):
        self.start(ann=[make_contact(ANN)], ben=[make_contact(BEN, after='1h')])
        self.write(97, 'db-1')
        self.expect('Call', ANN, 'db-1')
        self.server.client('kapacitor', 'alert', 'ack', '-to', 'ben', 'disk/db-1')
        self.expect('Call', BEN, r'Handed over to ben\. CRITICAL: db-1')

    def test_the_handler_of_a_topic_does_not_call_for_each_point(self):
        self.start(console='')
        self.server.post('/alerts/topics/disk/handlers', make_contact(ANN, id='phone'))
        for used in 97, 98, 99, 85:
            self.write(used, 'db-1')
        self.assertIsNone(self.expect('Call', ANN, r'db-1, used is 97\.$').key_url)
        self.write(1, 'db-1')
        self.expect_no_further_call()

    def test_another_member_takes_the_key_if_the_first_one_dies_in_the_call(self):
        self.start(('serverA', 'serverB'), ann=[make_contact(ANN)])
        a, b = self.members
        self.write(97, 'db-1')
        call = self.expect('Call', ANN, 'db-1')
        wait_for('the other member has the key of links', lambda: 'Press 1' in call.call_back(call.request['FallbackUrl'])[1])
        a.kill()
        self.assertEqual([call.press('1'), call.press('1')], ['Press 1 to acknowledge.', 'Acknowledged.'])
        self.assertEqual(self.get_owners(b), {'db-1': 'ann'})

    def test_a_key_and_a_link_that_have_waited_at_a_suspended_member_acknowledge_nothing(self):
        def begin_post(url, form):
            connection = self.enterContext(contextlib.closing(self.server.connect(60)))
            connection.request('POST', url.removeprefix(self.server.url), urllib.parse.urlencode(form),
                               {'Content-Type': 'application/x-www-form-urlencoded', 'X-Twilio-Signature': self.sign(url, form)})
            return connection
        self.start(('serverA', 'serverB'), ann=[make_contact(ANN), make_contact(BEN, call=False)])
        self.write(97, 'db-1')
        call, sms = wait_for('both have arrived', lambda: len(self.twilio.sent) > 1 and sorted(self.twilio.sent[:2], key=lambda n: n.kind), 40)
        self.server.process.send_signal(signal.SIGSTOP)
        try:
            os.waitid(os.P_PID, self.server.process.pid, os.WSTOPPED | os.WNOWAIT)
            key = begin_post(call.key_url, call.make_form(Digits='1'))
            link = begin_post(sms.text.split()[-1], {'do': 'take'})
            time.sleep(3)  # This is long enough to count as a pause.
        finally:
            self.server.process.send_signal(signal.SIGCONT)
        self.assertIn('Nothing was acknowledged: this member was suspended', key.getresponse().read().decode())
        refusal = link.getresponse()
        self.assertEqual(refusal.status, 503)
        self.assertIn('Nothing was changed: this member was suspended', refusal.read().decode())
        wait_one_view(self.members)
        self.assertEqual([self.get_owners(member) for member in self.members], [{}, {}])
        wait_for('a new key press counts', lambda: call.press('1') == 'Acknowledged.', 40)
        self.assertEqual(self.get_owners(), {'db-1': 'ann'})


class Sms(WithTwilio):
    def test_it_has_the_essentials_and_the_link(self):
        self.start(ann=[make_contact(ANN, call=False)])
        self.write(97, 'db-1')
        sms = self.expect('Message', ANN, rf'^CRITICAL: db-1, used is 97\n{self.server.url}/a/[\w-]+$')
        self.assertEqual([sms.end('sent'), sms.end('delivered')], [204, 204])
        self.assertEqual(self.get_receipts(), [('ann/twilio', 'sent', 'the SMS was delivered')])
        self.assertEqual(self.server.request('POST', sms.text.partition(self.server.url)[2], 'do=take'), (200, 'Done: acknowledged by ann.\n'))
        self.write(1, 'db-1')
        self.expect('Message', ANN, '^Resolved: db-1, used is 1$')

    def test_a_refused_number_is_a_dead_letter_and_a_refused_callback_is_left_out(self):
        self.start(console='http://kap_a:9092', ann=[make_contact('+1202555', call=False)], ben=[make_contact(BEN, call=False)])
        self.write(97, 'db-1')
        self.assertNotIn('StatusCallback', self.expect('Message', BEN, 'db-1').request)
        letter, = wait_for('the dead letter', lambda: self.server.get('/alerts/dead-letters')['dead-letters'])
        self.assertIn("answered 400: 21211: Invalid 'To' Phone Number", letter['error'])

    def apply_person(self, name, text):
        folder = self.server.config.parent / 'site'
        (folder / 'people').mkdir(parents=True, exist_ok=True)
        (folder / f'people/{name}.yaml').write_text(text)
        self.server.client('kapacitor', 'apply', str(folder))

    def test_a_wrong_kind_gets_a_suggestion(self):
        self.start()
        for kind in 'SMS', 'Twilio':
            person = json.dumps({'id': 'ann', 'contacts': [make_contact(ANN, kind=kind)]})
            self.assertIn('did you mean "twilio"?', json.loads(self.server.request('POST', '/kapacitor/v1/oncall/people', person)[1])['error'])

    def test_the_recipe_for_other_providers(self):
        requests = {}
        gateway = Endpoint(lambda request: requests.setdefault(request.headers.get_content_type(), request) and 200)
        self.addCleanup(gateway.close)
        self.start()
        recipe = EXAMPLES[1].replace('https://sms.example.org/', gateway.url)
        self.apply_person('ben', recipe)
        self.apply_person('eva', re.sub('body: .*', re.search("`(body: 'to=.*?)`", MANUAL)[1], recipe))
        self.server.post('/oncall/schedules', {'id': 'db', 'rotations': [{'people': ['ben']}], 'steps': [{'notify': ['ben', 'eva']}]})
        self.define('raid', ".message('{{ .Fields.text }}').onCall('db')")
        self.server.write(r'raid,host=a used=97,text="\",\"to\":\"1 &to=2 + 50% ü"'.encode())
        wait_for('both requests', lambda: len(requests) == 2)
        for kind, parse in ('json', json.loads), ('x-www-form-urlencoded', lambda body: dict(urllib.parse.parse_qsl(body.decode()))):
            request = requests[f'application/{kind}']
            fields = parse(request.body)
            self.assertEqual((request.headers['Authorization'], fields['to']), ('Bearer KEY', BEN))
            self.assertRegex(fields['text'], '^' + re.escape(f'CRITICAL: ","to":"1 &to=2 + 50% ü {self.server.url}/alerts/'))

    def test_the_example_of_the_manual(self):
        self.start()
        self.apply_person('ann', EXAMPLES[0])
        with subprocess.Popen([BUILD / 'cmd/kapacitor', '-url', self.server.url, 'oncall', 'test', 'ann'],
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as client:
            sms, call = self.expect('Message', ANN, 'Test message'), self.expect('Call', ANN, 'Test message')
            self.assertEqual(post(call.key_url, call.make_form(Digits='1'), 'wrong')[0], 403)
            sms.end('undelivered', ErrorCode='30034')
            self.assertEqual([call.press('2'), call.press('1')], ['Please try again.', 'The test has succeeded.'])
            output, notes = client.communicate(timeout=60)
        self.assertEqual((client.returncode, output), (3, "ann/twilio: the SMS was not delivered (Twilio's error 30034)\nann/twilio-2: sent\n"))
        self.assertIn('ann/twilio-2: 1 was pressed', notes)

    def test_it_names_the_broken_object_and_not_its_exporter(self):
        self.start(ann=[make_contact(ANN, call=False)])
        self.server.post('/alerts/topics/alertmanager/handlers', {'id': 'page', 'kind': 'oncall', 'options': {'schedule': 'db'}})
        exporter = {'alertname': 'Down', 'instance': '10.2.3.4:8080', 'namespace': 'shop', 'pod': 'kube-state-metrics-5'}
        for labels, name in (({'pod': 'cart-0', 'node': 'n1'}, 'cart-0 in shop'), ({'statefulset': 'db'}, 'db in shop'), ({'node': 'n1'}, 'n1'),
                             ({'job': 'node-exporter', 'pod': 'node-exporter-x'}, '10.2.3.4:8080')):
            self.server.request('POST', '/api/v2/alerts', json.dumps([{'labels': exporter | labels}]))
            self.expect('Message', ANN, rf'^CRITICAL: Down \({name}\)\n')

    def test_an_api_key_works_and_refusals_are_problems(self):
        def await_problem(text):
            wait_for(text, lambda: any(text in p['text'] for p in self.server.get('/cluster/status')['problem-list']))
        self.twilio.config += 'api-key-sid = "SK1"\napi-key-secret = "secret"\n'
        self.twilio.credentials = 'SK1:secret'
        self.start(ann=[make_contact(ANN, call=False)], ben=[make_contact(BEN, call=False)])
        self.write(97, 'db-1')
        sms = self.expect('Message', ANN, 'db-1')
        self.twilio.credentials = 'SK2:secret'
        sms.end('undelivered', ErrorCode='30034')
        for name in 'ann', 'ben':
            await_problem(f'{name}/twilio has refused the open alert db-1')
        wait_for('the report', lambda: 'Failed notifications: 2' in self.server.client('kapacitor', 'alert', 'report')[1])

    def test_an_alert_that_begins_and_ends_in_one_write_is_sent_before_its_recovery(self):
        self.twilio.config = '[alert]\nsingle-messages = 3\n' + self.twilio.config
        self.start(ann=[make_contact(ANN, call=False)])
        self.server.write('disk,host=db-1 used=97 1\ndisk,host=db-1 used=1 2')
        self.expect('Message', ANN, 'CRITICAL: db-1')
        self.expect('Message', ANN, 'Resolved: db-1')

    def test_a_call_and_an_sms_to_one_number_do_not_count_for_each_other_after_an_edit(self):
        """The contact that remains takes the place of the deleted one."""
        self.start(ann=[make_contact(ANN, call=False), make_contact(ANN, after='1h')])
        self.write(97, 'db-1')
        self.expect('Message', ANN, 'CRITICAL: db-1')
        for kind in 'Call', 'Message':
            wait_delivered(self.members)
            self.server.post('/oncall/people', {'id': 'ann', 'contacts': [make_contact(ANN, call=kind == 'Call')]})
            self.expect(kind, ANN, 'db-1')
        self.assertEqual(len(self.twilio.sent), 3)

    def test_repeated_contacts_share_the_recovery(self):
        self.start(ann=[make_contact(ANN, call=False), make_contact(ANN, call=False, after='2s')])
        self.write(97, 'db-1')
        for _ in range(2):
            self.expect('Message', ANN, 'CRITICAL')
        wait_delivered(self.members)
        self.write(1, 'db-1')
        self.expect('Message', ANN, 'Resolved')
        wait_delivered(self.members)
        self.assertEqual(len(self.twilio.sent), 3)

    def test_warnings_wait_for_a_page_that_has_met_the_rate_limit(self):
        refused, receive = [], self.twilio.receive

        def limit_rate(request):
            """Has a free request again after it has refused the page three times."""
            if len(refused) == 3:
                return receive(request)
            refused.extend([request] * (b'CRITICAL' in request.body))
            return 429
        proxy = Endpoint(limit_rate)
        self.addCleanup(proxy.close)
        self.twilio.config = self.twilio.config.replace(self.twilio.url, proxy.url)
        self.start(ann=[make_contact(ANN, call=False)])
        for name in 'abc':
            self.define(name, f".twilio().to('{BEN}')")
        self.server.write('\n'.join(f'{name},host=h{i} used=85' for name in 'abc' for i in range(10)))
        self.write(97, 'db-1')
        self.expect('Message', ANN, 'CRITICAL')
        self.expect('Message', BEN, 'WARNING')


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
