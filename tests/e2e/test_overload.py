#!/usr/bin/env python3
"""More writes than the tasks can process, and more groups than a member has memory for.

usage: test_overload.py BUILD
"""
import contextlib
import os
import pathlib
import select
import signal
import socket
import sys
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from backlog import BATCHES, LINES, Overload  # noqa: E402
from cluster import relax_limit, wait_equal, wait_for  # noqa: E402
from problem_scene import Scene, edit_config  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
COUNTS = "stream|from().measurement('backlog')|sample(2)"
LATE = COUNTS.replace('backlog', 'late')


def await_tasks(scene, *tasks):
    for member in scene.members:
        wait_for('the tasks run', lambda m=member: m.running() >= set(tasks) and not m.stats('kapacitor_handover')['seeking'])


def read_node(member, task, node):
    return member.get(f'/tasks/{task}')['stats']['node-stats'][node]


def limit_to_one_processor(member):
    """One thread then has all connections."""
    member.command = lambda command=member.command(): ['taskset', '-c', str(min(os.sched_getaffinity(0))), *command]


class Writes(unittest.TestCase):
    def send_backlog(self, scene, overload):
        """The hosts repeat what was refused, and each point must count once."""
        with overload.stall_workers():
            began = time.monotonic()
            responses = overload.send_backlog()
            self.assertLess(time.monotonic() - began, relax_limit(5))
        self.assertEqual({status for status, _ in responses}, {204, 503})
        self.assertTrue(all('the tasks are behind' in text for status, text in responses if status == 503))
        self.assertLess(scene.members[-1].stats('httpd')['write_req'], BATCHES, 'some were refused before they were parsed')
        wait_for('the problem', lambda: scene.list_problems('WritesRefused'))
        hosts = range(BATCHES)
        while hosts := [host for host, (status, _) in zip(hosts, responses) if status != 204]:
            responses = overload.send_backlog(hosts)
        scene.first.write('backlog v="last"')
        wait_for('all points', lambda: read_node(scene.first, 'counts', 'sample2')['collected'] == BATCHES * LINES + 1)

    def test_a_single_server_takes_no_point_of_a_refused_write(self):
        with Scene(BUILD, 1) as scene:
            overload = Overload(scene)
            scene.define('counts', COUNTS)
            self.send_backlog(scene, overload)

    def test_a_lasting_overload_is_refused_at_once_and_leaves_few_lines_in_the_log(self):
        def send_until_accepted(host):
            body = overload.make_body(host)
            with contextlib.closing(scene.first.connect(30)) as connection:
                while True:
                    began = time.monotonic()
                    connection.request('POST', '/write?db=machine', body, {'Content-Encoding': 'gzip'})
                    response = connection.getresponse()
                    response.read()
                    if response.status != 503:
                        return response.status
                    refusals.append((time.monotonic() - began, response.getheader('Retry-After')))
                    time.sleep(.1)
        refusals = []
        with Scene(BUILD, 1) as scene, ThreadPoolExecutor(BATCHES) as pool:
            edit_config(scene.first, 'log-enabled = false', 'log-accepted-writes = false')
            overload = Overload(scene)
            scene.define('counts', COUNTS)
            with overload.stall_workers():
                statuses = pool.map(send_until_accepted, range(BATCHES))
                # A write that has waited in the queue is refused after 2.5 s.
                wait_for('quick refusals', lambda: sum(seconds < 2 for seconds, _ in refusals) > BATCHES)
            self.assertEqual(set(statuses), {204})
            self.assertEqual({retry_after for _, retry_after in refusals}, {'1'})
            scene.first.write('backlog v="last"')
            wait_equal('all points', lambda: read_node(scene.first, 'counts', 'sample2')['collected'], BATCHES * LINES + 1)
            self.assertIn(scene.first.log.read_text().count('status=503'), range(1, 10))
            self.assertEqual(scene.first.log.read_text().count('more points arrive than the tasks can process'), 1)

    def give_up_during_a_pause(self, member, database='machine'):
        with contextlib.closing(member.connect(30)) as connection:
            member.kill(signal.SIGSTOP)
            connection.request('POST', f'/write?db={database}', 'late v=1')
            time.sleep(1.5)
        member.kill(signal.SIGCONT)

    def test_a_pause_is_no_overload_and_drops_no_write(self):
        with Scene(BUILD, 1) as scene:
            scene.start()
            scene.define('late', LATE)
            await_tasks(scene, 'late')
            self.give_up_during_a_pause(scene.first)
            wait_equal('the point', lambda: read_node(scene.first, 'late', 'sample2')['collected'], 1)
            self.assertEqual(scene.list_problems('WritesRefused'), [])

    def test_during_an_overload_a_write_is_dropped_if_its_client_has_given_up(self):
        with Scene(BUILD, 1) as scene:
            limit_to_one_processor(scene.first)
            overload = Overload(scene)
            scene.define('late', LATE)
            with overload.stall_workers():
                refused = sum(status == 503 for status, _ in overload.send_backlog())
            self.give_up_during_a_pause(scene.first)
            wait_equal('the refusal', lambda: scene.first.stats('httpd')['server_errors'], refused + 1)
            scene.first.write('late v=1')
            wait_equal('the point', lambda: read_node(scene.first, 'late', 'sample2')['collected'], 1)

    def test_a_late_refusal_is_sent_only_to_a_client_that_still_waits(self):
        with Scene(BUILD, 1) as scene:
            limit_to_one_processor(scene.first)
            overload = Overload(scene)
            with overload.stall_workers():
                refused = sum(status == 503 for status, _ in overload.send_backlog())
            with contextlib.closing(scene.first.connect(30)) as patient, contextlib.closing(scene.first.connect(30)) as impatient:
                scene.first.kill(signal.SIGSTOP)
                for connection in patient, impatient:
                    connection.request('POST', '/write?db=machine', 'late v=1')
                time.sleep(3)
                impatient.sock.shutdown(socket.SHUT_WR)
                scene.first.kill(signal.SIGCONT)
                self.assertEqual(patient.getresponse().status, 503)
                self.assertRaises(ConnectionError, impatient.getresponse)
            self.assertEqual(scene.first.stats('httpd')['server_errors'], refused + 2)

    def test_the_overload_of_another_database_drops_no_write(self):
        with Scene(BUILD, 1) as scene:
            limit_to_one_processor(scene.first)
            overload = Overload(scene)
            scene.first.define('late', LATE, db='other')
            with overload.stall_workers():
                self.assertIn(503, [status for status, _ in overload.send_backlog()])
            wait_for('the queues are empty', lambda: scene.first.request('POST', '/write?db=other', 'stall v=1')[0] == 204)
            self.give_up_during_a_pause(scene.first, 'other')
            wait_equal('the point', lambda: read_node(scene.first, 'late', 'sample2')['collected'], 1)

    def test_no_replica_reports_a_host_dead_while_one_member_refuses_writes(self):
        with Scene(BUILD, 2) as scene:
            overload = Overload(scene)
            scene.define('dead', "stream|from().measurement('m').groupBy('host')|deadman(0.0, 6s).topic('t')")
            scene.define('counts', COUNTS)
            await_tasks(scene, 'stalls', 'counts', 'dead')
            wait_for('a first interval', lambda: scene.first.write('m,host=a v=1') or
                     read_node(scene.first, 'dead', 'derivative4')['collected'], every=.5)
            scene.first.write('m,host=a v=1')
            self.send_backlog(scene, overload)
            wait_for('both withhold the alert', lambda: any(len(p['members']) == 2 for p in scene.list_problems('DeadmanSuspended')), 30, .5)
            for member in scene.members:
                self.assertEqual(read_node(member, 'dead', 'alert5')['crits_triggered'], 0)


class LateResponses(unittest.TestCase):
    """A write is committed while the HTTP thread of its member hangs, and the client later sends it again."""

    def setUp(self):
        scene = Scene(BUILD, 2)
        self.addCleanup(scene.close)
        self.first, self.second = scene.members
        self.armed = self.first.plant_hang()
        limit_to_one_processor(self.first)
        scene.start()
        scene.define('sum', "stream|from().measurement('late')|cumulativeSum('v')|httpOut('out')")
        await_tasks(scene, 'sum')

    def send_request(self, method, path, body=None):
        """Returns the connection, on which no response has arrived for a moment."""
        connection = self.first.connect(30)
        self.addCleanup(connection.close)
        connection.request(method, path, body)
        self.assertEqual(select.select([connection.sock], [], [], .3)[0], [], 'the response is late')
        return connection

    def read_sum(self):
        return next((series['values'][0][1] for series in self.second.get('/tasks/sum/out')['series'] or []), 0)

    def count_after_a_repetition(self):
        self.assertEqual(self.first.request('GET', '/ping')[0], 204)  # The thread works again.
        self.first.write('late v=1 1')
        self.first.write('late v=100 2')
        wait_for('the last point', lambda: self.read_sum() > 100)
        return self.read_sum() - 100

    def test_it_counts_again_if_the_client_has_got_the_response(self):
        connection = self.send_request('POST', '/write?db=machine&planted-hang=1', 'late v=1 1')
        wait_equal('the commit', self.read_sum, 1)
        self.armed.unlink()
        self.assertEqual(connection.getresponse().status, 204)
        connection.close()
        self.assertEqual(self.count_after_a_repetition(), 2)

    def test_it_counts_once_if_the_client_gives_up_while_the_response_is_sent(self):
        connection = self.send_request('POST', '/write?db=machine&planted-hang=1', 'late v=1 1')
        wait_equal('the commit', self.read_sum, 1)
        connection.close()
        self.armed.unlink()
        self.assertEqual(self.count_after_a_repetition(), 1)


class Groups(unittest.TestCase):
    def test_the_smaller_member_decides_for_both(self):
        with Scene(BUILD, 2) as scene:
            large, small = scene.members
            small.write_config('[task]\nmemory-budget = 60000\n')
            scene.start()
            scene.define('t', "stream|from().groupBy(*)|stateCount(lambda: TRUE)")
            await_tasks(scene, 't')
            for round in range(60):
                small.write(''.join(f'm,host=a,request={round}-{i} v=1\n' for i in range(50)))
            wait_for('equal groups', lambda: len({read_node(m, 't', 'state_count2')['working_cardinality'] for m in scene.members}) == 1)
            self.assertLess(read_node(large, 't', 'state_count2')['working_cardinality'], 60 * 50)
            self.assertIn('the tag request', wait_for('the problem', lambda: scene.list_problems('GroupsRefused'))[0]['text'])


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1], verbosity=2)
