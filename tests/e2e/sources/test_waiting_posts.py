"""A post of an alert that has waited at a member without a free connection counts from its arrival."""
import contextlib
import json
import pathlib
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


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
