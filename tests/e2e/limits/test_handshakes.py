"""When more HTTPS clients connect than the server has time for, new ones go first, none is refused, and no host counts as dead."""
import contextlib
import http.client
import os
import pathlib
import select
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import time
import unittest

from cluster import Member, wait_for
from problem_scene import edit_config

BUILD = pathlib.Path(sys.argv[1]).resolve()
CLIENTS = 700  # Their handshakes take a processor several seconds.
AGENT = '127.0.0.2'
ALERTS = '[{"labels": {"alertname": "Backup"}}]'


def read_if_exists(path):
    with contextlib.suppress(OSError):
        return path.read_text()
    return ''


class Handshakes(unittest.TestCase):
    def setUp(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        subprocess.run(['openssl', 'req', '-x509', '-newkey', 'rsa:4096', '-nodes', '-subj', '/CN=localhost', '-addext',
                        'subjectAltName=DNS:localhost', '-keyout', 'key.pem', '-out', 'cert.pem'], cwd=folder, check=True, capture_output=True)
        self.context = ssl.create_default_context(cafile=folder / 'cert.pem')
        self.server = Member(BUILD, folder, 'serverA')
        edit_config(self.server, '[http]\n', f'[http]\nhttps-enabled = true\nhttps-certificate = "{folder}/cert.pem"\n'
                                             f'https-private-key = "{folder}/key.pem"\n')
        # With one processor, the server has one connection thread on any machine.
        self.server.command = lambda command=self.server.command(): ['taskset', '-c', str(max(os.sched_getaffinity(0))), *command]
        self.server.start(wait=False)
        self.addCleanup(self.server.stop)
        self.addCleanup(self.server.process.send_signal, signal.SIGCONT)
        wait_for('the server is ready', self.is_ready, 60)

    def request(self, method, path, body=None):
        with contextlib.closing(http.client.HTTPSConnection('localhost', self.server.http, timeout=120, context=self.context)) as connection:
            connection.request(method, path, body)
            response = connection.getresponse()
            return response.status, response.read().decode()

    def is_ready(self):
        with contextlib.suppress(ConnectionRefusedError):
            return self.request('GET', '/ready')[0] == 200
        return False

    def begin_handshake(self, source='127.0.0.1'):
        plain = socket.create_connection(('127.0.0.1', self.server.http), source_address=(source, 0))
        client = self.enterContext(self.context.wrap_socket(plain, server_hostname='localhost', do_handshake_on_connect=False))
        client.setblocking(False)
        self.assertRaises(ssl.SSLWantReadError, client.do_handshake)
        return client

    def queue_clients(self, count, later_agents=0):
        """Returns clients that have waited in the listen queue for over a second, and then the agents that have connected after them."""
        self.server.process.send_signal(signal.SIGSTOP)
        os.waitpid(self.server.process.pid, os.WUNTRACED)
        clients = [self.begin_handshake() for _ in range(count)] + [self.begin_handshake(AGENT) for _ in range(later_agents)]
        time.sleep(1.2)
        self.server.process.send_signal(signal.SIGCONT)
        return clients

    def post_alert(self, client):
        client.settimeout(120)
        client.sendall(f'POST /api/v2/alerts HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(ALERTS)}\r\n\r\n{ALERTS}'.encode())
        return client.recv(100).split()[1]

    def count_served(self, clients):
        poll = select.poll()
        for client in clients:
            poll.register(client, select.POLLIN)
        return len(poll.poll(0))

    def test_new_clients_go_first_and_those_that_wait_still_get_through(self):
        waiting = self.queue_clients(CLIENTS)
        self.assertEqual(self.request('POST', '/api/v2/alerts', ALERTS)[0], 200)
        self.assertLess(self.count_served(waiting), CLIENTS)

        def is_overload_reported():
            self.request('POST', '/write?db=machine', 'm v=1')
            return 'WritesRefused' in self.request('GET', '/kapacitor/v1/cluster/status')[1]
        wait_for('the deadmen of the database are suspended', is_overload_reported, 60)
        for client in waiting[1:]:
            client.close()
        self.assertEqual(self.post_alert(waiting[0]), b'200')

    def test_a_sender_goes_before_agents_that_connect_again(self):
        agent = self.begin_handshake(AGENT)
        agent.settimeout(120)
        agent.sendall(b'POST /write?db=machine HTTP/1.1\r\nHost: localhost\r\nContent-Length: 5\r\n\r\nm v=1')
        self.assertEqual(agent.recv(100).split()[1], b'204')
        sender, oldest_agent, *agents = self.queue_clients(1, later_agents=CLIENTS)
        self.assertTrue(select.select([sender], [], [], 120)[0])
        self.assertLess(self.count_served(agents), CLIENTS - 10)  # The server begins ten handshakes at a time.
        for client in agents:
            client.close()
        self.assertEqual(self.post_alert(sender), b'200')
        self.assertEqual(self.post_alert(oldest_agent), b'200')

    def test_the_server_sleeps_while_a_handshake_waits_for_its_client(self):
        def is_sleeping():
            before = (thread / 'schedstat').read_text()
            time.sleep(.1)
            return (thread / 'schedstat').read_text() == before and '(http) S' in (thread / 'stat').read_text()
        thread, = (path for path in pathlib.Path(f'/proc/{self.server.process.pid}/task').iterdir() if '(http)' in read_if_exists(path / 'stat'))
        slow, vanished = self.queue_clients(2)
        wait_for('the server has responded', lambda: self.count_served([slow, vanished]) == 2, 60)
        wait_for('the connection thread sleeps', is_sleeping, 60)
        self.assertEqual(self.post_alert(slow), b'200')
        self.server.stop()  # The other handshake is still unfinished.

    def test_handshakes_that_stop_halfway_make_room_for_a_sender(self):
        """The watchdog of idle connections ends them, although the library has no timeout for suspended ones."""
        self.server.stop()
        edit_config(self.server, '[http]\n', '[http]\nmax-connections = 16\n')
        self.server.start(wait=False)
        wait_for('the server is ready', self.is_ready, 60)
        stalled = [self.begin_handshake() for _ in range(16)]
        wait_for('the server has responded', lambda: self.count_served(stalled) == len(stalled), 60)
        self.assertEqual(self.request('POST', '/api/v2/alerts', ALERTS)[0], 200)

    def test_a_few_clients_that_have_waited_are_no_overload(self):
        waiting = self.queue_clients(3)
        self.assertEqual([self.post_alert(client) for client in waiting], [b'200'] * 3)
        self.assertEqual(self.request('POST', '/write?db=machine', 'm v=1')[0], 204)
        self.assertNotIn('WritesRefused', self.request('GET', '/kapacitor/v1/cluster/status')[1])


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
