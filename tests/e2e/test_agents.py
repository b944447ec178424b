#!/usr/bin/env python3
"""Many agents that keep their connections open: their gathered writes, and the buffers of their connections.

usage: test_agents.py DEBUG_BUILD RELEASE_BUILD
"""
import gzip
import http.client
import os
import pathlib
import socket
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, wait_for, wait_settled  # noqa: E402

BUILD, RELEASE = pathlib.Path(sys.argv[1]).resolve(), pathlib.Path(sys.argv[-1]).resolve()
LOW_LIMIT = 'max-header-size = 12288\n'
SINGLE_SIGN_ON = 'user-header = "X-Forwarded-User"\ntrusted-proxies = ["127.0.0.1/32"]\n'


def make_write(line):
    body = gzip.compress(line.encode())
    return b'POST /write?db=d&rp=r HTTP/1.1\r\nHost: a\r\nContent-Encoding: gzip\r\nContent-Length: %d\r\n\r\n%s' % (len(body), body)


def read_status(connection):
    with http.client.HTTPResponse(connection) as response:
        response.begin()
        if not response.will_close:  # A refusal may end with a reset, as the request was not read to its end.
            response.read()
        return response.status


def await_result(agent, write):
    for _ in range(30):
        if (status := read_status(agent)) != 503:
            break
        time.sleep(1)
        agent.sendall(write)
    return status


class WithAgents(unittest.TestCase):
    def connect(self, member):
        return self.enterContext(socket.create_connection(('127.0.0.1', member.http), timeout=60))


class Gathering(WithAgents):
    AGENTS, TASKS, ROUNDS = 96, 16, 3

    def check_rounds(self, members):
        """Every tenth write is invalid. Like Telegraf, an agent repeats a write after 503, which an overloaded machine may cause."""
        for task in range(self.TASKS):
            members[0].post('/tasks', {'id': f't{task}', 'type': 'stream', 'dbrps': [{'db': 'd', 'rp': 'r'}], 'status': 'enabled',
                                       'script': "stream|from()|stateCount(lambda: TRUE)|httpOut('out')"})
        wait_for('the tasks run', lambda: all(len(member.running()) == self.TASKS for member in members), 60)
        agents = [self.connect(members[-1]) for _ in range(self.AGENTS)]
        statuses = [204 if number % 10 else 400 for number in range(self.AGENTS)]
        for turn in range(1, self.ROUNDS + 1):
            time.sleep(1)  # Only the writes of clients that were idle for this long are gathered.
            writes = [make_write(f'm,host=h{number} v={"1" * (status == 204)} {turn}') for number, status in enumerate(statuses)]
            for agent, write in zip(agents, writes):
                agent.sendall(write)
                time.sleep(0.004)
            self.assertEqual(list(map(await_result, agents, writes)), statuses)

        def read_count(member):
            series = member.get('/tasks/t0/out')['series']
            return series and dict(zip(series[0]['columns'], series[0]['values'][0]))['state_count']

        points = self.ROUNDS * statuses.count(204)
        for member in members:
            wait_for('each point has counted once', lambda: read_count(member) == points)
            wait_for('the input log has all points', lambda: member.stats('kapacitor_input_log')['points'] == points)

    def test_a_single_server_responds_to_each_write_and_logs_it(self):
        with Cluster(BUILD, ('serverA',), '[stats]\nenabled = false\n') as cluster:
            cluster.start()
            self.check_rounds(cluster.members)

    def test_a_follower_responds_to_each_write_and_replicates_it(self):
        with Cluster(BUILD, ('serverA', 'serverB'), '[stats]\nenabled = false\n') as cluster:
            cluster.start()
            cluster.join()
            wait_settled(cluster.members)
            self.check_rounds(cluster.members)

    def test_other_clients_do_not_wait_for_the_gathered_writes(self):
        """A pause ends at a multiple of 160 ms. A request that waits for it is never answered in the period in which it was sent."""
        server, = self.enterContext(Cluster(BUILD, ('serverA',))).start().members
        agents, period = [self.connect(server) for _ in range(4 * self.AGENTS)], 0.16
        write, polling = make_write('m v=1'), self.connect(server)

        def ping_during_a_pause(connect):
            time.sleep(7 * period - time.time() % period)
            began = time.time()
            for agent in agents[::8]:
                agent.sendall(write)
            time.sleep(0.03)
            connection = connect()
            connection.sendall(b'GET /ping HTTP/1.1\r\nHost: a\r\n\r\n')
            self.assertEqual(read_status(connection), 204)
            return time.time() // period == began // period

        for agent in agents:
            agent.sendall(write)
        wait_for('a new connection is served during a pause', lambda: ping_during_a_pause(lambda: self.connect(server)))
        wait_for('an idle connection is served during a pause', lambda: ping_during_a_pause(lambda: polling))


class HeaderSize(WithAgents):
    def start_server(self, keys, build=BUILD):
        server = self.enterContext(Cluster(build, ('serverA',))).members[0]
        server.config.write_text(server.config.read_text().replace('[http]\n', '[http]\n' + keys))
        server.start()
        return server

    def ping(self, server, query='', header='X-Token', size=1):
        connection = self.connect(server)
        connection.sendall(f'GET /kapacitor/v1/ping?{query} HTTP/1.1\r\nHost: a\r\n{header}: a={"a" * size}\r\n\r\n'.encode())
        return read_status(connection)

    def test_large_headers_fit_by_default_and_with_single_sign_on(self):
        for keys in ('', LOW_LIMIT + SINGLE_SIGN_ON):
            server = self.start_server(keys)
            self.assertEqual(self.ping(server, size=32000), 204)
            self.assertEqual(self.ping(server, header='Cookie', size=16000), 204)
            self.assertEqual(self.ping(server, query='a=' + 'a' * 16000), 204)

    def test_a_low_limit_applies_to_headers_cookies_and_the_url(self):
        server = self.start_server(LOW_LIMIT)
        self.assertEqual([self.ping(server, size=size) for size in (12000, 17000)], [204, 431])
        self.assertEqual([self.ping(server, header='Cookie', size=size) for size in (6000, 9000)], [204, 431])
        self.assertEqual([self.ping(server, query='a=' + 'a' * size) for size in (6000, 6200)], [204, 414])
        self.assertEqual([self.ping(server, query='&'.join(['a=' + 'a' * 58] * count)) for count in (96, 97)], [204, 414])

    def test_a_write_near_the_limit_is_either_accepted_or_refused(self):
        server = self.start_server(LOW_LIMIT)
        statuses = []
        for header in [*(f'X-Token: {"a" * size}' for size in range(12000, 14000, 40)),
                       *(f'Cookie: a={"a" * size}' for size in range(6000, 7000, 20)),
                       *('Cookie: ' + '; '.join([f'a={"a" * 33}'] * count) for count in range(85, 105))]:
            connection = self.connect(server)
            connection.sendall(make_write('m v=1').replace(b'Host:', f'{header}\r\nHost:'.encode()))
            statuses.append(read_status(connection))
        self.assertEqual(set(statuses), {204, 431})
        self.assertEqual(server.stats('httpd')['points_written_ok'], statuses.count(204))
        wait_for('the log names the key', lambda: 'max-header-size' in server.log.read_text())

    def test_an_idle_connection_takes_at_most_20_kib_and_that_of_an_agent_4(self):
        server = self.start_server('', RELEASE)

        def write_from(agents):
            """Returns the resident bytes afterwards, without those of mapped files."""
            for agent in agents:
                agent.sendall(make_write('m v=1'))
            self.assertEqual({await_result(agent, make_write('m v=1')) for agent in agents}, {204})
            resident, shared = map(int, pathlib.Path(f'/proc/{server.process.pid}/statm').read_text().split()[1:3])
            return (resident - shared) * os.sysconf('SC_PAGE_SIZE')

        agents, sizes = [], []
        for _ in range(920):
            agents.append(self.connect(server))
            sizes.append(write_from(agents[-1:]))
        self.assertLessEqual((sizes[-1] - sizes[19]) / 900, 20 << 10)
        time.sleep(1)  # A client counts as an agent if it pauses between its requests.
        for first in range(0, len(agents), 92):
            after = write_from(agents[first:first + 92])
        self.assertLessEqual((after - sizes[19]) / 900, 4 << 10)


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
