#!/usr/bin/env python3
"""The Kafka input with old offsets, a topic that is created again, damaged and huge messages, and an open transaction.

usage: test_kafka_states.py BUILD
"""
import gzip
import pathlib
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import soak_only, wait_for  # noqa: E402
from kafka_broker import Broker  # noqa: E402
from problem_scene import Scene  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
DAY = 86400


class States(unittest.TestCase):
    tests_per_part = 1

    def setUp(self):
        self.broker = Broker()
        self.addCleanup(self.broker.close)
        self.scene = self.enterContext(Scene(BUILD, 1))
        self.server = self.scene.first

    def start(self):
        """The server reads only when its task runs."""
        self.server.write_config(self.broker.make_config().replace('enabled = true', 'enabled = false'))
        self.scene.start()
        self.scene.define('t', "stream|from()|cumulativeSum('v')|httpOut('out')")
        self.server.post('/config/kafka/default', {'set': {'enabled': True}})
        wait_for('the server reads', lambda: self.server.stats('kapacitor_kafka_input')['reading'])

    def check_sum(self, total):
        def read_sum():
            return sum(series['values'][0][1] for series in self.server.get('/tasks/t/out')['series'] or [])
        wait_for(f'the sum is {total}', lambda: read_sum() >= total, 60)
        self.assertEqual(read_sum(), total)

    def test_only_a_first_start_skips_an_old_backlog(self):
        self.broker.committed = 0
        for age in 3 * DAY, DAY, 7200:
            self.broker.send('m v=100', 'm v=100', age=age)
        self.broker.send('m v=1', age=60)
        self.start()
        self.check_sum(1)
        self.server.stop()
        self.broker.send('m v=10', age=DAY)
        self.server.start()
        self.check_sum(11)

    def test_a_new_topic_is_read_from_its_beginning_and_a_truncated_one_is_not(self):
        self.start()
        self.broker.send(*['m v=1'] * 20, age=50)
        self.check_sum(20)
        self.broker.batches = []
        self.broker.send('m v=100', 'm v=100', age=40)
        self.broker.send(*['m v=1'] * 5, age=30)
        self.check_sum(225)
        self.broker.batches = self.broker.batches[:1]
        self.broker.send('m v=1000')
        self.check_sum(1225)
        self.assertIn('has become shorter', str(self.scene.list_problems('MessagesLost')))

    def test_only_the_messages_of_damaged_batches_are_skipped(self):
        self.start()
        for count in 100, 1:
            self.broker.send(*['m v=1000'] * count, compress=lambda records: b'This is not gzip.')
            self.broker.send('m v=1', 'm v=10', compress=gzip.compress)
        self.check_sum(22)
        self.assertEqual(self.server.stats('kapacitor_kafka_input')['messages_skipped'], 101)
        self.assertTrue(self.scene.list_problems('MessagesSkipped'))

    @soak_only
    def test_a_message_beyond_the_limit_is_skipped(self):
        self.start()
        for line, size in ('m v=1000', (64 << 20) + 1), ('m v=1', 64 << 20):
            self.broker.send(f'{line}\n#'.ljust(size, 'x'), compress=gzip.compress)
        self.check_sum(1)
        wait_for('the log has the reason', lambda: 'a message may have 64 MiB at most' in self.server.log.read_text())

    @soak_only
    def test_an_open_transaction_is_reported_as_a_lag(self):
        self.start()
        self.broker.open_transaction = 1
        self.broker.send('m v=1')
        self.broker.send('m v=10')
        wait_for('the problem', lambda: 'end its transaction at offset 1' in str(self.scene.list_problems('InputBehind')), 60, every=1)
        self.broker.open_transaction = None
        self.check_sum(11)
        wait_for('it ends', lambda: not self.scene.list_problems('InputBehind'))


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
