#!/usr/bin/env python3
"""A change of the number of cells disturbs only the hosts that move, and removing a cell loses and repeats no alert.

usage: test_kafka_moves.py DEBUG_BUILD [unittest arguments]
"""
import os
import pathlib
import re
import sys
import threading
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from cells_example import install_cell, start_top  # noqa: E402
from cluster import Cluster, Sink, soak_only, wait_delivered, wait_equal, wait_for  # noqa: E402
from kafka_broker import Broker  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
HOSTS = "stream|from().measurement('cpu').groupBy('host')"
NOTIFY = ".id('{{ .TaskName }}/{{ .Tags.host }}').stateChangesOnly().topic('site')"
RULES = {'host_busy': HOSTS + """.lateness(1s)|stateDuration(lambda: "v" > 90).unit(1s)|alert().crit(lambda: "state_duration" >= 1)""" + NOTIFY,
         'dead': HOSTS + '|deadman(0.0, 8s)' + NOTIFY}
TOOK_OVER, RELEASED = 'took over partitions', 'released the partitions'


def name_host(number):
    """The name has characters that are special in regular expressions."""
    return f'h{number}(a+)'


class Site(unittest.TestCase):
    """Host N writes its value in `values` to partition N % 6, twice a second.

    With two cells, the partitions belong to the cells 0 1 0 1 0 1, and with three to 0 1 2 0 1 2. So from two to three,
    cell 0 keeps partition 0, gains 3, and loses 2 and 4."""
    tests_per_part = 1
    rules, cell_build = RULES, BUILD

    def setUp(self):
        self.broker, self.pager, self.values, self.expected, self.cells = Broker(6), Sink(), {}, {}, []
        self.addCleanup(self.broker.close)
        self.addCleanup(self.pager.close)
        self.top = self.enterContext(Cluster(BUILD, ('top',))).members[0]
        start_top(self.top, {'http://pager/alerts': self.pager.url})

    def add_cell(self, members=1):
        number = len(self.cells)
        cell = self.enterContext(Cluster(self.cell_build, [f'cell{number}-{i}' for i in range(members)]))
        self.cells.append(cell)
        if members > 1:  # They join before they have an admin, who would have to consent.
            for member in cell.start().join().members:
                member.stop()
        for member in cell.members:
            folder = install_cell(member, number, {'kafka:9092': f'127.0.0.1:{self.broker.server_address[1]}', 'http://top:9092': self.top.url,
                                                   'repeat: 3m': 'repeat: 1m', 'timeout: 10m': 'timeout: 70s'})
            (folder / 'tasks/cpu_sums.tick').unlink()
            for name, script in self.rules.items():
                (folder / f'tasks/{name}.tick').write_text('dbrp "telegraf"."autogen"\n' + script)

    def start_cells(self, count):
        while len(self.cells) < count:
            self.add_cell()
        self.running = self.cells[:count]
        for cell in self.running:
            for member in cell.members:
                member.config.write_text(re.sub(r'cells = \d+', f'cells = {count}', member.config.read_text()))
            cell.start()

    def stop_cells(self):
        for cell in self.running:
            wait_delivered(cell.members)
            for member in cell.members:
                self.assertEqual(member.stop(), 0)

    def await_commits(self):
        """A cell commits only once it has read back."""
        for cell in self.running:
            wait_for('the cell commits', lambda c=cell: any(m.stats('kapacitor_kafka_input')['commit_timestamp_seconds'] for m in c.members), 90)

    def send(self, values, age=0):
        for host, value in dict(values).items():
            self.broker.partitions[host % 6].send(f'cpu,host={name_host(host)},service={name_host(host)} v={value}', age=age)

    def start_hosts(self, values):
        self.values |= values
        stops = threading.Event()

        def feed():
            while not stops.wait(0.5):
                self.send(self.values)
        threading.Thread(target=feed).start()
        self.addCleanup(stops.set)

    def expect_later(self, level, task, *hosts):
        for host in hosts:
            self.expected.setdefault((task, name_host(host)), []).append(level)

    def expect(self, level, task, *hosts):
        """Waits until the pager has got exactly the notifications about hosts that were expected so far."""
        def list_levels():
            levels = {}
            for event in (delivery.event for delivery in self.pager.all()):
                if found := re.search(r'(host_busy|dead)/(h\d+\(a\+\))', event['id']):
                    levels.setdefault(found.groups(), []).append(event['level'])
            return levels
        self.expect_later(level, task, *hosts)
        wait_equal('the notifications', list_levels, self.expected, 90)

    def has_logged(self, cell, text):
        return any(text in member.log.read_text() for member in self.cells[cell].members)

    def find_reader(self):
        return next(m for m in self.cells[0].members if m.answers() and m.stats('kapacitor_kafka_input')['reading'])


class LongMove(Site):
    def check_move(self, members=1, interrupt=lambda: None):
        """The hosts 0, 6, 12 and 18 stay in cell 0, 3, 9, 15 and 21 move to it, and 2 and 8 leave it."""
        for age in range(3500, 0, -1):  # Host 3 is busy again and again, which must not be sent.
            self.send({2: 5, 3: 95 if age > 30 and age % 20 < 10 else 5}, age)
        self.add_cell(members)
        self.start_cells(2)
        self.await_commits()
        self.start_hosts(dict.fromkeys((0, 6, 12, 3, 9, 15, 2), 5) | dict.fromkeys((18, 21, 8), 95))
        self.expect('CRITICAL', 'host_busy', 18, 21, 8)

        self.stop_cells()
        for partition in self.broker.partitions[2:4]:
            partition.batches_per_fetch = 2
        self.values[0] = 95
        del self.values[6]
        started = time.monotonic()
        self.start_cells(3)
        self.expect_later('CRITICAL', 'host_busy', 0)
        wait_for('the first page', lambda: any('host_busy/h0' in delivery.event['id'] for delivery in self.pager.all()), 60)
        if os.environ.get('KAP_SOAK') and members == 1:
            self.assertLess(time.monotonic() - started, 10)
        self.expect('CRITICAL', 'dead', 6)
        interrupt()

        self.values |= {0: 5, 18: 5, 9: 95}
        del self.values[12], self.values[15]
        self.expect_later('OK', 'host_busy', 0, 18)
        self.expect('CRITICAL', 'dead', 12)
        self.values[9] = 5
        self.assertFalse(self.has_logged(0, TOOK_OVER) or self.has_logged(0, RELEASED))

        for partition in self.broker.partitions:
            partition.batches_per_fetch = None
        self.expect_later('CRITICAL', 'host_busy', 9)
        self.expect_later('OK', 'host_busy', 9)
        self.expect('CRITICAL', 'dead', 15)
        wait_for('the release', lambda: self.has_logged(0, RELEASED))
        self.values |= {3: 95, 21: 5, 8: 5}
        self.expect_later('OK', 'host_busy', 21, 8)
        self.expect('CRITICAL', 'host_busy', 3)
        wait_equal('the silences', lambda: self.find_reader().get('/alerts/silences')['silences'], [])

    def test_hosts_that_stay_are_watched_while_the_others_move(self):
        self.check_move()

    @soak_only
    def test_a_cell_that_is_killed_continues_its_move(self):
        def kill_cell():
            member = self.find_reader()
            wait_delivered([member])
            member.kill()
            member.start()
        self.check_move(interrupt=kill_cell)

    @soak_only
    def test_a_new_leader_continues_the_move(self):
        def kill_leader():
            wait_delivered(self.cells[0].members)
            self.find_reader().kill()
        self.check_move(3, kill_leader)


class CatchUp(Site):
    """The rules do not group by host, so the points of a moving host are late compared with those of host 0."""
    rules = {'host_busy': """stream|from().measurement('cpu').groupBy('service').lateness(1s)|stateCount(lambda: "v" > 90)
                             |alert().crit(lambda: "state_count" >= 2)""" + NOTIFY.replace('.host', '.service'),
             'peak': """stream|from().measurement('cpu')|window().period(2s).every(2s)|max('v')
                        |alert().crit(lambda: "max" > 150).id('peak').stateChangesOnly().topic('site')"""}

    def check_unread_messages(self, members):
        self.add_cell(members)
        self.start_cells(2)
        self.await_commits()
        self.start_hosts({0: 5, 3: 95})
        self.expect('CRITICAL', 'host_busy', 3)  # The old cell has sent this, so it must not be repeated.
        self.values[3] = 5
        self.expect('OK', 'host_busy', 3)
        del self.values[3]

        self.stop_cells()
        self.send({9: 95, 15: 95}, age=9)
        self.send({9: 95}, age=8)
        for _ in range(1000):
            self.send({9: 95}, age=7)
        self.send({9: 5, 15: 95}, age=6)
        self.send({21: 200}, age=900)
        self.broker.partitions[3].batches_per_fetch = 4
        self.start_cells(3)
        self.expect('CRITICAL', 'host_busy', 9)

        wait_delivered(self.cells[0].members)
        reader = self.find_reader()
        reader.kill()
        self.broker.partitions[3].batches_per_fetch = None
        if members == 1:
            reader.start()
        self.expect_later('OK', 'host_busy', 9)
        self.expect('CRITICAL', 'host_busy', 15)  # One of its two points is from before the kill.
        wait_equal('the peak', lambda: [d.event['level'] for d in self.pager.all() if d.event['id'] == 'peak'], ['CRITICAL', 'OK'])

    def test_messages_that_no_cell_has_read_raise_alerts_before_and_after_a_kill(self):
        self.check_unread_messages(members=1)

    @soak_only
    def test_messages_that_no_cell_has_read_raise_alerts_under_a_new_leader(self):
        self.check_unread_messages(members=3)


class Removal(Site):
    @soak_only
    def test_the_dead_hosts_of_a_removed_cell_stay_reported_until_they_return(self):
        """Host 1 has been dead for longer than any cell reads back, and host 3 has just died."""
        self.start_cells(2)
        self.await_commits()
        self.send({1: 5}, age=10800)
        self.send({3: 5})
        self.start_hosts({0: 5, 5: 5})
        self.expect('CRITICAL', 'dead', 1, 3)
        self.stop_cells()
        self.start_cells(1)
        wait_equal('the alerts that no cell repeats', lambda: [alert['id'] for alert in self.top.get('/alerts/events?filter=no-data%3Dtrue')['events']],
                   [f'dead/{name_host(1)}'], 180)
        self.values[5] = 95
        self.expect('CRITICAL', 'host_busy', 5)
        self.values |= {1: 5, 3: 5}
        self.expect('OK', 'dead', 1, 3)
        del self.values[1]
        self.expect('CRITICAL', 'dead', 1)

    def test_a_cell_that_returns_with_its_old_data_repeats_nothing(self):
        self.start_cells(2)
        self.await_commits()
        self.start_hosts({0: 5, 1: 5, 3: 95, 5: 5})
        self.expect('CRITICAL', 'host_busy', 3)
        sent_by_cell = Sink()  # The top ignores some repetitions, so the pager does not show all.
        self.addCleanup(sent_by_cell.close)
        self.cells[1].members[0].post('/alerts/topics/site/handlers', {'id': 'sink', 'kind': 'post', 'options': {'url': sent_by_cell.url}})
        self.stop_cells()
        self.start_cells(1)
        self.await_commits()
        self.values |= {1: 95, 3: 5}
        self.expect_later('OK', 'host_busy', 3)
        self.expect('CRITICAL', 'host_busy', 1)
        self.values[1] = 5
        self.expect('OK', 'host_busy', 1)

        self.stop_cells()
        self.values[5] = 95  # No cell has seen this, so it must not be skipped.
        time.sleep(3)
        self.values[5] = 5
        self.start_cells(2)
        self.expect_later('CRITICAL', 'host_busy', 5)
        self.expect('OK', 'host_busy', 5)
        self.values[3] = 95
        self.expect('CRITICAL', 'host_busy', 3)
        self.assertEqual([d.event for d in sent_by_cell.all() if 'h1' in d.event['id']], [])


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + sys.argv[2:])
