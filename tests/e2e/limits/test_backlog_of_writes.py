"""While the HTTP thread is behind with its refusals, other requests go before the writes, and a host that dies is reported."""
import contextlib
import itertools
import os
import pathlib
import signal
import sys
import time
import unittest

from backlog import Overload
from cluster import wait_for
from problem_scene import Scene, edit_config

BUILD = pathlib.Path(sys.argv[1]).resolve()
AGENTS = 600  # The HTTP thread takes 64 ready connections in a pass.
LAG_SECONDS = 2.6  # A write that has waited in the kernel for this long is refused.
DEADMAN = '''stream|from().measurement('beat').groupBy('host')|deadman(0.0, 8s).id('{{ index .Tags "host" }}').stateChangesOnly().topic('hosts')'''


def send_request(connection, method, path, body=None):
    connection.request(method, path, body)
    return connection


def read_status(connection):
    response = connection.getresponse()
    response.read()
    return response.status


class Backlog(unittest.TestCase):
    def setUp(self):
        self.scene = self.enterContext(Scene(BUILD, 1))
        self.server = self.scene.first
        edit_config(self.server, 'log-enabled = false', 'log-accepted-writes = true')
        # With one processor, the server has one connection thread on any machine.
        self.server.command = lambda command=self.server.command(): ['taskset', '-c', str(max(os.sched_getaffinity(0))), *command]
        self.overload = Overload(self.scene)

    def connect(self):
        return self.enterContext(contextlib.closing(self.server.connect(60)))

    def begin_overload(self):
        with self.overload.stall_workers():
            self.assertIn(503, [status for status, _ in self.overload.send_backlog()])

    @contextlib.contextmanager
    def hold_http_thread(self):
        """The requests of the `with` block wait in the kernel, while the server's other threads go on."""
        self.overload.armed.touch()
        try:
            held = send_request(self.server.connect(60), 'GET', '/kapacitor/v1/ping?planted-hang=1')
            time.sleep(.3)
            yield
            time.sleep(LAG_SECONDS)
        finally:
            self.overload.armed.unlink()
        with contextlib.closing(held):
            self.assertEqual(read_status(held), 204)

    def test_an_open_and_a_new_connection_go_before_the_writes_that_wait(self):
        agents, person = [self.connect() for _ in range(AGENTS)], self.connect()
        for agent in agents:
            self.assertEqual(read_status(send_request(agent, 'POST', '/write?db=machine', 'm v=1')), 204)
        self.assertEqual(read_status(send_request(person, 'GET', '/ping')), 204)
        self.begin_overload()
        self.server.kill(signal.SIGSTOP)
        try:
            os.waitpid(self.server.process.pid, os.WUNTRACED)
            for agent in agents:
                send_request(agent, 'POST', '/write?db=machine&rp=waiting', 'm v=1')
            people = [send_request(connection, 'GET', '/ping?waiting=1') for connection in (person, self.connect())]
            time.sleep(LAG_SECONDS)
        finally:
            self.server.kill(signal.SIGCONT)
        self.assertEqual([read_status(connection) for connection in people], [204, 204])
        self.assertEqual({read_status(agent) for agent in agents}, {503})

        def list_logged_requests():
            lines = [line for line in self.server.log.read_text().splitlines() if '=waiting' in line or 'waiting=' in line]
            return lines if len(lines) == AGENTS + len(people) else None
        places = [place for place, line in enumerate(wait_for('the access log', list_logged_requests)) if '/ping' in line]
        self.assertLess(max(places), AGENTS / 2)

    def test_slowed_workers_report_the_hosts_that_die(self):
        """Those of the overloaded database cannot be told from living ones until the refusals have ended."""
        def list_pages():
            return sorted((d.event['id'], d.event['level']) for d in pages.all())

        def send_beat(host):
            return send_request(hosts[host], 'POST', f'/write?db={host.partition("-")[0]}', f'beat,host={host} v=1')
        pages = self.scene.open_sink()
        self.scene.add_handler('hosts', 'pages', pages)
        hosts = {f'{database}-{fate}': self.connect() for database, fate in itertools.product(('machine', 'other'), ('dead', 'living'))}
        for database in 'machine', 'other':
            self.server.define(database, DEADMAN, db=database)
        wait_for('the tasks run', lambda: self.server.running() >= {'machine', 'other'})
        self.assertEqual({read_status(send_beat(host)) for host in hosts}, {204})
        self.begin_overload()
        for _ in range(12):
            with self.hold_http_thread():
                refused, accepted = send_beat('machine-living'), send_beat('other-living')
            self.assertEqual((read_status(refused), read_status(accepted)), (503, 204))
            if list_pages():
                break
        self.assertEqual(list_pages(), [('other-dead', 'CRITICAL')])

        def is_second_host_reported():
            for host in 'machine-living', 'other-living':
                read_status(send_beat(host))
            return len(list_pages()) > 1
        wait_for('the dead host of the overloaded database', is_second_host_reported, 60, 1)
        self.assertEqual(list_pages(), [('machine-dead', 'CRITICAL'), ('other-dead', 'CRITICAL')])


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
