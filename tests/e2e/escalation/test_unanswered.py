"""A critical alert keeps paging until a person answers: handovers, steps, voicemails, senders that never close, and new shifts."""
import itertools
import pathlib
import re
import sys
import time
import unittest
import urllib.parse

from cluster import Cluster, wait_delivered, wait_equal, wait_for, wait_one_view
from twilio_service import Twilio

BUILD, RELEASE = pathlib.Path(sys.argv[1]).resolve(), pathlib.Path(sys.argv[-1]).resolve()
FAKETIME = next(pathlib.Path('/usr/lib').glob('*/faketime/libfaketimeMT.so.1'), None)
PHONES = {'ann': '+12025550111', 'ben': '+12025550122', 'eva': '+12025550133'}
RULE = """stream|from().measurement('disk').groupBy('host')|alert().id('{{ .Tags.host }}').crit(lambda: "used" > 90).topic('disk').onCall('db')"""


class Unanswered(unittest.TestCase):
    def start(self, names=('server',), config=''):
        self.twilio = Twilio()
        self.addCleanup(self.twilio.close)
        cluster = self.enterContext(Cluster(BUILD, names, f'{self.twilio.config}call-interval = "0s"\n{config}'))
        self.members, self.server = cluster.members, cluster.members[0]
        for member in self.members:
            member.config.write_text(member.config.read_text().replace('[http]\n', f'[http]\nconsole-url = "{self.server.url}"\n'))
        cluster.start()
        if names[1:]:
            wait_one_view(cluster.join().members)
        for name in PHONES:
            self.set_contacts(name, 'sms')
        self.server.define('disk', RULE)
        wait_for('the task runs', lambda: all('disk' in member.running() for member in self.members))

    def set_contacts(self, name, *media, after='1h'):
        contacts = [{'kind': 'twilio', 'options': {'to': PHONES[name], 'call': medium == 'call'}, 'after': after} for medium in media]
        self.server.post('/oncall/people', {'id': name, 'contacts': contacts})

    def set_schedule(self, *steps, id='db', people=('ann', 'ben'), **more):
        """Ann is on call. Each step is a pair of `notify` and `after`."""
        rotation = {'people': people, 'change': 'mon 09:00', 'every': 52, 'from': time.strftime('%F', time.gmtime(time.time() - 8 * 86400))}
        self.server.post('/oncall/schedules', {'id': id, 'rotations': [rotation], **more,
                                               'steps': [{'notify': 'on-call'}, *({'notify': who, 'after': after} for who, after in steps)]})

    def list_paged(self):
        return [name for sent in self.twilio.sent for name, number in PHONES.items() if sent.to == number]

    def get_alert(self, member=None):
        alert, = (member or self.server).get('/alerts/events')['events']
        return alert

    def list_problems(self):
        return re.findall(r'Nobody(?:Answered|Reached)', str(self.server.get('/cluster/status')))

    def post_as_sender(self, *schedules):
        body = {'message': 'The shop is down', 'alias': 'shop', 'responders': [{'name': name} for name in schedules]}
        self.assertEqual(self.server.request('POST', '/v2/alerts', body)[0], 202)

    def open_link(self, sms):
        path = urllib.parse.urlsplit(sms.text.split()[-1]).path
        return path, self.server.request('GET', path)[1]

    def test_a_handover_is_no_answer(self):
        self.start(('serverA', 'serverB'))
        self.set_schedule(('next', '1h'))
        self.server.write('disk,host=db-1 used=97')
        wait_equal('the first page', self.list_paged, ['ann'])
        self.server.client('kapacitor', 'alert', 'ack', '-by', 'ann', 'disk/db-1')
        self.members[1].client('kapacitor', 'alert', 'ack', '-by', 'ann', '-to', 'eva', '-note', 'your disk', 'disk/db-1')
        wait_equal('the handover', self.list_paged, ['ann', 'eva'])
        self.assertRegex(self.twilio.sent[1].text, r'^Handed over to eva\. CRITICAL: db-1')
        for member in self.members:
            wait_for('it is unacknowledged', lambda: self.get_alert(member)['state'] == 'free')
            self.assertIn('(handed to eva by ann)', member.client('kapacitor', 'alert', 'list')[1])
            self.assertEqual([(r['what'], r['by'], r.get('to'), r.get('note')) for r in member.get('/alerts/history?event=db-1')['responses']],
                             [('handed-over', 'ann', 'eva', 'your disk'), ('acknowledged', 'ann', None, None)])
        wait_for('her SMS is listed', lambda: ('eva/twilio', 'sent') in [(r['handler'], r['result']) for r in self.server.get('/alerts/why/disk/db-1')['receivers']])
        self.assertNotIn('eva after', self.server.client('kapacitor', 'alert', 'report')[1])

        self.set_schedule(('next', '3s'))  # Her time to answer is that of the first step.
        wait_equal('the steps begin again', self.list_paged, ['ann', 'eva', 'ann', 'ben'])
        self.assertRegex(self.twilio.sent[2].text, '^CRITICAL: db-1')
        self.server.client('kapacitor', 'alert', 'ack', '-by', 'eva', 'disk/db-1')
        self.assertEqual((self.get_alert()['by']['name'], self.get_alert().get('handover')), ('eva', None))

    def test_a_handover_can_be_repeated_and_one_to_oneself_is_an_answer(self):
        self.start()
        self.set_schedule(('next', '1h'))
        self.server.write('disk,host=db-1 used=97')
        wait_equal('the first page', self.list_paged, ['ann'])
        for paged in ['ann', 'eva'], ['ann', 'eva', 'eva']:
            self.server.client('kapacitor', 'alert', 'ack', '-by', 'ann', '-to', 'eva', '-note', 'your <disk>', 'disk/db-1')
            wait_equal('the handover', self.list_paged, paged)
            wait_delivered(self.members)
        self.assertIn('Handed to eva by ann: your &lt;disk&gt;', self.open_link(self.twilio.sent[-1])[1])
        self.assertIn('(handed over by ann, not muted)', self.server.client('kapacitor', 'silence', 'list')[1])
        self.server.client('kapacitor', 'alert', 'ack', '-by', 'ben', '-to', 'ben', 'disk/db-1')
        self.assertEqual((self.get_alert()['by']['name'], self.get_alert().get('handover')), ('ben', None))
        self.assertNotIn('Handed to', self.open_link(self.twilio.sent[-1])[1])

    def test_everybody_is_paged_and_the_end_of_the_steps_is_reported(self):
        self.start()
        self.set_schedule(('next', '3s'), ('everybody', '6s'), repeat='never')
        self.server.write('disk,host=db-1 used=97')
        wait_equal('all steps', lambda: sorted(self.list_paged()), ['ann', 'ann', 'ben', 'ben'])
        wait_for('the warning', lambda: self.list_problems() == ['NobodyAnswered'])
        self.assertIn('warning: the schedule db has no further step and `repeat: never`', self.server.client('kapacitor', 'oncall', 'check')[1])
        report = self.server.get('/alerts/report')
        self.assertEqual((report['open'][0]['pages'], report['pages'], sum(r['pages'] for r in report['receivers'])), (4, 4, 4))
        self.set_schedule(('next', '1h'), ('everybody', '2h'), repeat='1s')
        wait_equal('a new round', lambda: self.list_paged()[4:], ['ann'])
        wait_equal('the warning ends', self.list_problems, [])

    def test_a_voicemail_has_reached_nobody_but_a_key_has(self):
        self.start()
        self.set_contacts('ann', 'call')
        self.set_schedule()
        self.server.write('disk,host=db-1 used=97')
        call = wait_for('the call', lambda: self.twilio.sent)[0]
        wait_delivered(self.members)
        call.end('completed', CallDuration='24')
        wait_for('the problem', lambda: self.list_problems() == ['NobodyReached'])
        self.server.write('disk,host=db-1 used=1\ndisk,host=db-2 used=97')
        call = wait_for('the second call', lambda: self.twilio.sent[1:])[0]
        self.assertEqual(call.press('1'), 'Acknowledged.')
        wait_delivered(self.members)
        call.end('completed', CallDuration='9')
        wait_equal('the problem ends', self.list_problems, [])
        self.assertEqual([told['result'] for told in self.get_alert()['told']], ['sent'])

    def test_a_late_repetition_pages_again_and_the_link_ends_the_alert(self):
        self.start(config='[alert]\nnew-outage-after = "3s"\n')
        self.set_schedule()
        self.post_as_sender('db')
        wait_equal('the page', self.list_paged, ['ann'])
        path, _ = self.open_link(self.twilio.sent[0])
        self.assertEqual(self.server.request('POST', f'{path}?do=take')[0], 200)
        acknowledged = time.monotonic()
        outdated = re.search('name="alert" value="(.*?)"', self.open_link(self.twilio.sent[0])[1])[1]
        wait_for('it is unacknowledged', lambda: self.post_as_sender('db') or self.get_alert()['state'] == 'free')
        self.assertGreater(time.monotonic() - acknowledged, 2)
        wait_equal('the second page', self.list_paged, ['ann', 'ann'])
        self.post_as_sender('db')
        wait_for('the list shows it', lambda: '(repeated ' in self.server.client('kapacitor', 'alert', 'list')[1])

        path, page = self.open_link(self.twilio.sent[1])
        self.assertEqual(self.server.request('POST', f'{path}?do=end&alert={outdated}')[0], 409)
        current = re.search('name="alert" value="(.*?)"', page)[1]
        self.assertEqual(self.server.request('POST', f'{path}?do=end&alert={current}')[0], 200)
        self.assertEqual([e['message'] for e in self.server.get('/alerts/events?state=ended')['events']], ['opsgenie:shop: ended by ann'])

    def test_acknowledging_again_restarts_the_time_until_a_new_outage(self):
        self.start(config='[alert]\nnew-outage-after = "3s"\n')
        self.set_schedule()
        self.post_as_sender('db')
        wait_equal('the page', self.list_paged, ['ann'])
        self.server.client('kapacitor', 'alert', 'ack', '-by', 'ann', 'opsgenie:shop')
        since = self.get_alert()['by']['since']
        time.sleep(3)
        confirmed = time.monotonic()
        self.server.client('kapacitor', 'alert', 'ack', '-by', 'ann', '-note', 'still on it', 'opsgenie:shop')
        self.assertEqual(self.get_alert()['by']['since'], since)
        wait_for('it is unacknowledged', lambda: self.post_as_sender('db') or self.get_alert()['state'] == 'free')
        self.assertGreater(time.monotonic() - confirmed, 2.9)

    def test_a_person_in_two_schedules_hears_of_an_alert_once(self):
        self.start()
        self.set_contacts('ann', 'call')
        self.set_schedule()
        self.set_schedule(id='web')
        self.post_as_sender('db', 'web')
        call = wait_for('the call', lambda: self.twilio.sent)[0]
        self.assertEqual(call.text.count('The shop is down'), 1)
        self.assertEqual(call.press('1'), 'Acknowledged.')
        wait_equal('both escalations stop', lambda: [e['paused'] for e in self.get_alert()['escalation']], [True, True])

    def test_an_acknowledged_page_does_not_stand_for_that_of_a_further_schedule(self):
        self.start()
        self.set_schedule()
        self.set_schedule(id='web')
        self.post_as_sender('db')
        wait_equal('the first page', self.list_paged, ['ann'])
        self.server.client('kapacitor', 'alert', 'ack', '-by', 'ann', 'opsgenie:shop')
        self.post_as_sender('db', 'web')
        wait_equal('the page for the part that needs an answer', self.list_paged, ['ann', 'ann'])
        self.assertEqual(self.get_alert()['state'], 'free')

    def test_the_message_to_a_new_shift_does_not_call_an_unanswered_alert_acknowledged(self):
        self.start()
        self.set_schedule()
        hosts = ('db-1', 'db-2', 'db-3', 'db-4')
        for host in hosts:
            self.assertEqual(self.server.request('POST', '/v2/alerts', {'message': 'Down', 'alias': host, 'responders': [{'name': 'db'}]})[0], 202)
        wait_for('all are sent', lambda: [bool(e.get('told')) for e in self.server.get('/alerts/events')['events']] == [True] * 4, 40)
        self.server.client('kapacitor', 'alert', 'ack', '-by', 'ann', *(f'opsgenie:{host}' for host in hosts[:3]))
        wait_equal('three have stopped', lambda: sum(e['escalation'][0]['paused'] for e in self.server.get('/alerts/events')['events']), 3)
        self.server.client('kapacitor', 'oncall', 'override', '-to', '2099-01-01', 'db', 'ben')
        # The unanswered alert gets an ordinary page if it is queued first.
        wait_for('a message that asks for an answer', lambda: any(
            'Not acknowledged: opsgenie:db-4' in sms.text or 'Acknowledged by' not in sms.text for sms in self.twilio.sent if sms.to == PHONES['ben']))

    def make_clock(self):
        """Restarts the server with a clock that is ahead by the time in the returned file."""
        clock = self.server.folder / 'clock'
        clock.write_text('+0')
        self.server.stop()
        self.server.build = RELEASE  # libfaketime and sanitizers exclude each other.
        command = ['env', f'LD_PRELOAD={FAKETIME}', f'FAKETIME_TIMESTAMP_FILE={clock}', 'FAKETIME_CACHE_DURATION=1',
                   'FAKETIME_DONT_FAKE_MONOTONIC=1', 'FAKETIME_FORCE_MONOTONIC_FIX=0', *self.server.command()]
        self.server.command = lambda: command
        self.server.start()
        self.addCleanup(self.server.stop)  # After a kill, libfaketime would leave its files in /dev/shm.
        wait_for('the task runs', lambda: 'disk' in self.server.running())
        return clock

    @unittest.skipUnless(FAKETIME, 'needs the package faketime')
    def test_a_new_shift_gets_one_message_that_leads_to_ending_alerts_without_data(self):
        self.start()
        self.set_contacts('ben', 'call', 'sms')
        self.set_schedule()
        clock, start, minutes = self.make_clock(), int(time.time()) - 240, itertools.count(1)
        self.server.write('\n'.join(f'disk,host={host} used=97 {start + 60 * i}' for i in range(5) for host in ('gone', 'full')), precision='s')

        def pass_a_minute():
            clock.write_text(f'+{next(minutes)}m')
            self.server.write('disk,host=full used=97')
            return [e['id'] for e in self.server.get('/alerts/events?filter=no-data%3Dtrue')['events']] == ['gone']
        wait_for('one has no data', pass_a_minute, 40, 1)
        self.server.client('kapacitor', 'alert', 'ack', '-by', 'ann', 'disk/gone', 'disk/full')
        wait_for('both have stopped', lambda: all(e['escalation'][0]['paused'] for e in self.server.get('/alerts/events')['events']))
        self.server.client('kapacitor', 'oncall', 'override', '-to', '2099-01-01', 'db', 'ben')
        wait_for('the message', lambda: 'ben' in self.list_paged())
        wait_delivered(self.members)
        sms, = (sent for sent in self.twilio.sent if sent.to == PHONES['ben'])
        self.assertEqual(sms.kind, 'Message')
        self.assertIn('Acknowledged by ann. Without data: gone. End it if it is obsolete', sms.text)
        path, page = self.open_link(sms)
        alert, = re.findall('name="alert" value="(.*?)"', page)
        self.assertEqual(self.server.request('POST', f'{path}?do=end&alert={alert}')[0], 200)
        self.assertEqual(self.get_alert()['id'], 'full')


if __name__ == '__main__':
    unittest.main()
