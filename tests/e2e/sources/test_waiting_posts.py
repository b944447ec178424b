"""An alert that has waited at a member counts from its arrival, and gets 503 if it can no longer take effect."""
import contextlib
import json
import os
import pathlib
import signal
import socket
import sys
import time
import unittest

from cluster import wait_equal, wait_one_view
from problem_scene import Scene, edit_config

BUILD = pathlib.Path(sys.argv[1]).resolve()
ALERTS = [{'labels': {'alertname': 'Backup'}}]


class WaitingPosts(unittest.TestCase):
    def setUp(self):
        scene = self.enterContext(Scene(BUILD, 2))
        self.server, self.crowded = scene.members
        edit_config(self.crowded, '[http]\n', '[http]\nmax-connections = 16\n')
        scene.start()
        wait_one_view(scene.members)
        self.pages = scene.open_sink()
        scene.add_handler('alertmanager', 'pages', self.pages)
        self.assertEqual(self.server.request('POST', '/api/v2/alerts', ALERTS)[0], 200)
        self.expect('CRITICAL')
        self.stalled = [self.enterContext(socket.create_connection(('127.0.0.1', self.crowded.http))) for _ in range(40)]
        for connection in self.stalled:
            connection.sendall(b'POST /write?db=d HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\n')

    def expect(self, *levels):
        wait_equal('the pages', lambda: tuple(d.event['level'] for d in self.pages.all()), levels)

    def begin_post(self):
        self.waiting = self.enterContext(contextlib.closing(self.crowded.connect(60)))
        self.waiting.request('POST', '/api/v2/alerts', json.dumps(ALERTS))

    def end_alert(self):
        self.server.post('/alerts/end', {'alerts': [{'topic': 'alertmanager', 'id': 'Backup'}], 'by': 'ann'})
        self.expect('CRITICAL', 'OK')

    def finish_post(self):
        """Lets the post wait for some seconds, and returns its status."""
        time.sleep(3)
        for connection in self.stalled:
            connection.close()
        return self.waiting.getresponse().status

    def test_a_post_from_before_the_end_is_refused_and_its_repetition_pages(self):
        self.begin_post()
        time.sleep(0.5)
        self.end_alert()
        self.assertEqual(self.finish_post(), 503)
        self.assertEqual(json.loads(self.server.request('GET', '/api/v2/alerts?filter=alertname%3DBackup')[1]), [])
        self.assertEqual(self.crowded.request('POST', '/api/v2/alerts', ALERTS)[0], 200)
        self.expect('CRITICAL', 'OK', 'CRITICAL')

    def test_a_post_from_after_the_end_pages(self):
        self.end_alert()
        time.sleep(0.5)
        self.begin_post()
        self.assertEqual(self.finish_post(), 200)
        self.expect('CRITICAL', 'OK', 'CRITICAL')


class RemovedMember(unittest.TestCase):
    def test_pages_that_wait_while_their_member_is_removed_are_refused(self):
        scene = self.enterContext(Scene(BUILD, 3))
        scene.start()
        wait_one_view(scene.members)
        scene.add_handler('db', 'pages', scene.open_sink())
        removed = next(member for member in scene.members if not member.stats('kapacitor_alerts')['leads'])
        other, member_id = next(member for member in scene.members if member is not removed), removed.member_id
        removed.process.send_signal(signal.SIGSTOP)
        self.addCleanup(removed.process.send_signal, signal.SIGCONT)
        os.waitid(os.P_PID, removed.process.pid, os.WSTOPPED | os.WNOWAIT)
        other.client('kapacitor-ctl', 'member', 'remove', member_id)
        requests = {'/kapacitor/v1/alerts/raise': {'topic': 'db', 'message': 'Backup'}, '/v2/alerts': {'message': 'Backup'}, '/api/v2/alerts': ALERTS}
        connections = {path: self.enterContext(contextlib.closing(removed.connect(60))) for path in requests}
        for path, body in requests.items():
            connections[path].request('POST', path, json.dumps(body))
        removed.process.send_signal(signal.SIGCONT)
        self.assertEqual({path: connection.getresponse().status for path, connection in connections.items()}, dict.fromkeys(requests, 503))


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
