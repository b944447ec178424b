"""A person's action that has waited at a member does not overrule what somebody has said about the alert meanwhile."""
import contextlib
import json
import os
import pathlib
import signal
import sys
import time
import unittest

from cluster import wait_equal, wait_for, wait_one_view
from problem_scene import Scene

BUILD = pathlib.Path(sys.argv[1]).resolve()
API = '/kapacitor/v1/alerts/'


def name_alert(alias, **members):
    return {'alerts': [{'topic': 'alertmanager', 'id': f'opsgenie:{alias}'}]} | members


def read_owners(member):
    """Returns who has acknowledged each open alert, by its alias."""
    alerts = member.get('/alerts/events?state=free,taken,silenced')['events']
    return {alert['id'].removeprefix('opsgenie:'): alert.get('by', {}).get('name') for alert in alerts if alert['id'].startswith('opsgenie:')}


class WaitingActions(unittest.TestCase):
    def start(self, count, *aliases):
        scene = self.enterContext(Scene(BUILD, count))
        self.members = scene.members
        self.other, self.slow = self.members[0], self.members[-1]
        scene.start()
        if count > 1:
            wait_one_view(self.members)
        scene.add_handler('alertmanager', 'pages', scene.open_sink())
        self.phones = scene.open_sink()
        self.add_person('eva')
        for alias in aliases:
            self.assertEqual(self.other.request('POST', '/v2/alerts', {'message': 'Down', 'alias': alias})[0], 202)
        self.expect_owners(dict.fromkeys(aliases))

    def add_person(self, name):
        self.other.post('/oncall/people', {'id': name, 'contacts': [{'kind': 'post', 'options': {'url': self.phones.url}}]})
        wait_for('the person is known', lambda: self.slow.get(f'/oncall/people/{name}'))

    def expect_owners(self, owners):
        for member in self.members:
            wait_equal('the acknowledgements', lambda: read_owners(member), owners)

    def begin_requests(self, *requests):
        connections = [self.enterContext(contextlib.closing(self.slow.connect(60))) for _ in requests]
        for connection, (path, body) in zip(connections, requests):
            connection.request('POST', path, json.dumps(body))
        time.sleep(3)  # They are clearly older than what follows.
        return connections

    def begin_outdated_actions(self):
        return self.begin_requests((API + 'take', name_alert('db', by='ann')), (API + 'take', name_alert('db', by='ann', to='eva')),
                                   (API + 'end', name_alert('db', by='ann')), ('/v2/alerts/db/acknowledge', {}))

    @contextlib.contextmanager
    def suspend(self):
        self.slow.process.send_signal(signal.SIGSTOP)
        try:
            os.waitid(os.P_PID, self.slow.process.pid, os.WSTOPPED | os.WNOWAIT)
            yield
        finally:
            self.slow.process.send_signal(signal.SIGCONT)

    def test_a_suspended_member_refuses_them_and_accepts_new_ones(self):
        self.start(2, 'db')
        with self.suspend():
            waiting = self.begin_outdated_actions()
            self.other.post('/alerts/take', name_alert('db', by='ben'))
            self.other.post('/alerts/release', name_alert('db'))
        self.assertEqual([connection.getresponse().status for connection in waiting], [503] * 4)
        wait_one_view(self.members)
        self.expect_owners({'db': None})
        wait_for('a new request is accepted', lambda: self.slow.request('POST', API + 'take', name_alert('db', by='ann'))[0] == 200)
        self.expect_owners({'db': 'ann'})

    def test_a_suspended_single_server_accepts_them(self):
        self.start(1, 'db')
        with self.suspend():
            waiting, = self.begin_requests((API + 'take', name_alert('db', by='ann')))
        self.assertEqual(waiting.getresponse().status, 200)
        self.expect_owners({'db': 'ann'})

    def test_a_retry_yields_to_later_responses_at_another_member(self):
        """The first attempts fail because their person is unknown. A retry counts from its first attempt."""
        aliases = 'released', 'taken', 'untouched'
        self.start(2, *aliases)

        def hand_over_all():
            return [self.slow.request('POST', API + 'take', name_alert(alias, by='ann', to='joe'), {'Idempotency-Key': alias}) for alias in aliases]
        self.assertEqual([status for status, _ in hand_over_all()], [404] * 3)
        time.sleep(1)  # They are clearly older than what follows.
        for alias in 'released', 'taken':
            self.other.post('/alerts/take', name_alert(alias, by='ben'))
        self.expect_owners({'released': 'ben', 'taken': 'ben', 'untouched': None})
        self.other.post('/alerts/release', name_alert('released'))
        self.expect_owners({'released': None, 'taken': 'ben', 'untouched': None})
        self.add_person('joe')
        released, taken, untouched = hand_over_all()
        self.assertEqual((released[0], taken[0]), (422, 422))
        if 'was suspended' not in untouched[1]:  # An overloaded machine can pause the member too.
            self.assertEqual(untouched[0], 200, untouched)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
