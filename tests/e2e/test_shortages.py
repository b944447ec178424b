#!/usr/bin/env python3
"""The server gets past a lack of file descriptors, and past an address that does not respond.

usage: test_shortages.py BUILD
"""
import contextlib
import pathlib
import resource
import socket
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import requires, wait_for  # noqa: E402
from problem_scene import Scene  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()


class Descriptors(unittest.TestCase):
    def test_connections_are_accepted_again_while_agents_keep_theirs(self):
        scene = self.enterContext(Scene(BUILD, 1))
        server = scene.first.start()

        def send_ping():
            connection = self.enterContext(contextlib.closing(server.connect(30)))
            connection.request('GET', '/ping')
            return connection
        for _ in range(16):  # Each thread of the server gets some.
            self.assertEqual(send_ping().getresponse().status, 204)
        limits = resource.prlimit(server.process.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(server.process.pid, resource.RLIMIT_NOFILE, (3, limits[1]))
        waiting = send_ping()
        wait_for('the warning', lambda: 'lacked file descriptors' in server.log.read_text())
        resource.prlimit(server.process.pid, resource.RLIMIT_NOFILE, limits)
        self.assertEqual(waiting.getresponse().status, 204)
        self.assertEqual(len(scene.list_problems('ConnectionsWait')), 1)


@requires('namespaces')
class Addresses(unittest.TestCase):
    def test_a_tcp_handler_uses_the_address_that_responds(self):
        scene = self.enterContext(Scene(BUILD, 1))
        hosts, command = scene.first.folder / 'hosts', scene.first.command()
        hosts.write_text('127.0.0.2 relay.test\n127.0.0.3 relay.test\n')
        scene.first.command = lambda: ['unshare', '--mount', 'sh', '-ec', 'mount --bind "$0" /etc/hosts; RESOLV_MULTI=on exec "$@"', hosts, *command]
        silent = self.enterContext(socket.create_server(('127.0.0.2', 0), backlog=0))
        self.enterContext(socket.create_connection(silent.getsockname()))  # With its queue full, it ignores further connections.
        port = silent.getsockname()[1]
        relay = self.enterContext(socket.create_server(('127.0.0.3', port)))
        relay.settimeout(60)
        scene.start()
        scene.define('t', f"stream|from()|alert().crit(lambda: TRUE).tcp('relay.test:{port}')")
        scene.first.write('m v=1')
        with relay.accept()[0] as connection, connection.makefile() as stream:
            self.assertIn('CRITICAL', stream.read())


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
