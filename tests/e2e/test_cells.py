#!/usr/bin/env python3
"""The files of docs/examples/cells, with one cell and its top. bench/cells runs them with several cells and Kafka.

usage: test_cells.py BUILD
"""
import pathlib
import shutil
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import ROOT, soak_only, wait_for  # noqa: E402
from kafka_broker import Broker  # noqa: E402
from problem_scene import Scene, edit_config  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()


def install_example(name, member, changes):
    folder = shutil.copytree(ROOT / 'docs/examples/cells' / name, member.folder / 'load')
    for file in folder.rglob('*.*'):
        for old, new in (changes | {'/etc/kapacitor/load': str(folder)}).items():
            file.write_text(file.read_text().replace(old, new))
    member.write_config((folder / 'kapacitor.conf').read_text())
    edit_config(member, '[load]\n  enabled = false', '')


class Example(unittest.TestCase):
    def setUp(self):
        self.scene = self.enterContext(Scene(BUILD, 2))
        self.top, self.cell = self.scene.members
        install_example('top', self.top, {'http://pager/alerts': self.scene.sink.url})
        self.top.start()
        wait_for('the rules of the top run', lambda: len(self.top.running()) == 3)

    def list_levels(self, task):
        return [delivery.event['level'] for delivery in self.scene.sink.all() if delivery.event['id'].startswith(task)]

    def test_a_cell_that_has_never_started_is_reported(self):
        begin = int(time.time()) - 600
        self.top.write('\n'.join(f'cpu_sums,dc=a,cell={cell} hosts.count=1i,usage.sum=1 {begin + second}'
                                 for second in range(0, 600, 10) for cell in range(3 if second < 300 else 4)), db='cells', precision='s')
        wait_for('the alert and its recovery', lambda: self.list_levels('cells_missing') == ['CRITICAL', 'OK'])
        wait_for('the top has a handler for its own problems', lambda: not self.scene.list_problems('NotMonitored'))

    @soak_only
    def test_an_alert_lasts_while_its_cell_has_it_and_ends_when_the_cell_is_rebuilt(self):
        broker = Broker()
        self.addCleanup(broker.close)
        install_example('cell', self.cell, {'kafka:9092': f'127.0.0.1:{broker.server_address[1]}', 'http://top:9092': self.top.url,
                                            'repeat: 3m': 'repeat: 1m', 'timeout: 10m': 'timeout: 70s'})
        self.cell.start()
        wait_for('the cell reads', lambda: len(self.cell.running()) == 2 and self.cell.stats('kapacitor_kafka_input')['reading'])
        broker.send(*(f'cpu,cpu=cpu-total,dc=a,host=web1 usage_user=95 {int(time.time()) - age}' for age in (660, 0)))
        wait_for('two repetitions, which outlast the timeout', lambda: self.cell.stats('kapacitor_alerts')['delivered'] >= 3, 180, every=1)
        self.assertEqual(self.list_levels('host_busy'), ['CRITICAL'])
        self.cell.stop()
        shutil.rmtree(self.cell.folder / 'data')
        self.cell.start()
        wait_for('the recovery', lambda: self.list_levels('host_busy') == ['CRITICAL', 'OK'], 120)
        self.assertEqual(len(self.cell.running()), 2)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
