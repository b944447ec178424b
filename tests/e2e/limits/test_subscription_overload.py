"""A real InfluxDB drops the writes of its subscription to an overloaded server. The server pages for that, and reports no living host as dead."""
import contextlib
import pathlib
import sys
import threading
import time
import unittest

from backlog import Overload
from cluster import soak_only, wait_equal, wait_for
from influxdb import InfluxDB
from problem_scene import Scene, edit_config

BUILD = pathlib.Path(sys.argv[1]).resolve()
HOSTS, PADDING = 50, 'x' * 40_000  # The writes of a few seconds fill the server's queues.
STALL_SECONDS = 20  # The watchdog allows this, and it is longer than the interval of the deadman and InfluxDB's timeout.
DEADMAN = '''var all = stream|from().measurement('beat').groupBy('host')
all|where(lambda: strLength("padding") > 0)|httpOut('seen')
all|deadman(0.0, 5s).id('{{ index .Tags "host" }}').stateChangesOnly().topic('hosts')'''


@soak_only
class Subscription(unittest.TestCase):
    def setUp(self):
        self.scene = self.enterContext(Scene(BUILD, 1))
        self.server, self.influx = self.scene.first, InfluxDB(self.scene.cluster.folder)
        with open(self.influx.folder / 'influxdb.conf', 'a') as config:
            config.write('  write-buffer-size = 20\n')
        self.addCleanup(self.influx.stop)
        self.influx.start().query('CREATE DATABASE machine')
        self.server.set_influxdb(self.influx.make_section())
        edit_config(self.server, 'disable-subscriptions = true', 'kapacitor-hostname = "127.0.0.1"')
        self.overload, self.pages = Overload(self.scene), self.scene.open_sink()
        self.scene.add_handler('hosts', 'pages', self.pages)
        self.scene.define('dead', DEADMAN)
        wait_for('the subscription', lambda: any(database == 'machine' for database, _, _ in self.influx.subscriptions()))
        self.living = [f'h{i}' for i in range(HOSTS)]

    @contextlib.contextmanager
    def run_hosts(self):
        def write():
            while not over.wait(1):
                for host in list(self.living):
                    self.influx.write([f'beat,host={host} padding="{PADDING}"'], 'machine', 'n')
        over, thread = threading.Event(), threading.Thread(target=write)
        thread.start()
        try:
            yield
        finally:
            over.set()
            thread.join()

    def count_dropped(self):
        rows = (dict(zip(series['columns'], series['values'][0])) for series in self.influx.query("SHOW STATS FOR 'subscriber'"))
        return sum(row['writeFailures'] for row in rows)

    def list_pages(self):
        return [(d.event['id'], d.event['level']) for d in self.pages.all()]

    def test_dropped_writes_page_and_only_the_dead_host_is_reported(self):
        with self.run_hosts():
            wait_for('all hosts are known', lambda: len(self.server.get('/tasks/dead/seen')['series'] or []) == HOSTS)
            self.assertEqual(self.scene.list_problems('WritesRefused'), [])
            for turn in range(10):
                with self.overload.stall_workers():
                    self.living = self.living[-(HOSTS - 1):]
                    time.sleep(STALL_SECONDS)
                    alert = {'labels': {'alertname': f'Posted{turn}', 'topic': 'hosts'}}
                    self.assertEqual(self.server.request('POST', '/api/v2/alerts', [alert])[0], 200)
                    wait_for('the posted alert pages', lambda: (f'Posted{turn}', 'CRITICAL') in self.list_pages(), 5)
                time.sleep(1)
                if self.scene.list_levels('WritesRefused', {}):
                    break
            self.assertEqual(self.scene.list_levels('WritesRefused', {}), ['CRITICAL'])
            self.assertGreater(self.count_dropped(), HOSTS)
            wait_equal('the server recovers', lambda: self.scene.list_levels('WritesRefused', {}), ['CRITICAL', 'OK'], 240)
            self.assertEqual([page for page in self.list_pages() if page[0].startswith('h')], [('h0', 'CRITICAL')])
            print(f'InfluxDB has dropped {self.count_dropped()} writes in {turn + 1} stalls')


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
