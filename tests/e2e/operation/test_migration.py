"""A server with the settings and the data of Kapacitor 1.5.7 keeps alerting on the writes of other machines, directly and through a real InfluxDB."""
import contextlib
import gzip
import sys
import time
import unittest
import uuid

from cluster import ROOT, Cluster, Sink, requires, wait_equal, wait_for, wait_settled
from influxdb import InfluxDB
from network import HUB, Network, sh

VECTORS = ROOT / 'tests/vectors/stock'
INFLUXDB_PORT, API_PORT = 8086, 9092  # the defaults
# Like the file in the package of 1.5.7, this has no logins, listens on all addresses, and subscribes at a local InfluxDB.
CONFIG = '''hostname = "localhost"
data_dir = "{data}"
http = {{ bind-address = ":{api_port}", log-enabled = true }}
logging = {{ file = "{log}", level = "INFO" }}
load = {{ enabled = true, dir = "{data}/load" }}
replay = {{ dir = "{data}/replay" }}
task = {{ dir = "{data}/tasks" }}
storage = {{ boltdb = "{data}/kapacitor.db" }}

[[influxdb]]
enabled = true
default = true
name = "localhost"
urls = ["http://localhost:{influxdb_port}"]
'''
COUNT = "stream|from().measurement('counted')|cumulativeSum('value')|httpOut('out')"


@requires('namespaces', 'root')
class Migration(unittest.TestCase):
    """The server and InfluxDB share the test's machine. The writer has a machine of its own."""

    def setUp(self):
        self.network = Network('10.97.0')
        self.addCleanup(self.network.close)
        self.network.add('writer')
        cluster = self.enterContext(Cluster(sys.argv[1], ['old']))
        self.server, = cluster.members
        self.start_influxdb(cluster.folder)
        self.install_old_files()

    def start_influxdb(self, folder):
        self.influxdb = InfluxDB(folder)
        self.addCleanup(self.influxdb.stop)
        config = self.influxdb.folder / 'influxdb.conf'
        config.write_text(config.read_text().replace(f'"127.0.0.1:{self.influxdb.http}"', f'":{INFLUXDB_PORT}"'))
        self.influxdb.url = f'http://127.0.0.1:{INFLUXDB_PORT}'
        self.influxdb.start().query('CREATE DATABASE telegraf')

    def install_old_files(self):
        """The old server has left a subscription, which has its cluster's ID and no token."""
        folder, cluster_id = self.server.folder, uuid.uuid4()
        self.server.config.write_text(CONFIG.format(data=folder / 'data', log=self.server.log, api_port=API_PORT, influxdb_port=INFLUXDB_PORT))
        self.server.http = API_PORT
        (folder / 'data').mkdir()
        (folder / 'data/kapacitor.db').write_bytes(gzip.decompress((VECTORS / 'kapacitor-1.5.7.db.gz').read_bytes()))
        (folder / 'data/cluster.id').write_text(str(cluster_id))
        (folder / 'data/server.id').write_text(str(uuid.uuid4()))
        self.influxdb.query(f'''CREATE SUBSCRIPTION "kapacitor-{cluster_id}" ON telegraf.autogen DESTINATIONS ANY 'http://localhost:{API_PORT}' ''')

    def call_from_writer(self, port, path, *options):
        """Returns the status."""
        return int(sh(*self.network.at('writer'), 'curl', '-s', '--noproxy', '*', '-o', '/dev/null', '-w', '%{http_code}', *options,
                      f'http://{self.network.address[HUB]}:{port}{path}').stdout)

    def write(self, port, line):
        self.assertEqual(self.call_from_writer(port, '/write?db=telegraf&rp=autogen', '-d', f'{line} {time.time_ns()}'), 204)

    def list_destinations(self):
        return [url for (database, _, _), (_, urls) in self.influxdb.subscriptions().items() if database == 'telegraf' for url in urls]

    def test_the_writes_of_another_machine_raise_and_end_alerts(self):
        sink = self.enterContext(contextlib.closing(Sink()))
        server = self.server.start()
        wait_for('the imported task runs', lambda: 'from_template' in server.running())
        for handler in 'to_log', 'to_tcp':  # They lead out of the test's folder.
            self.assertEqual(server.request('DELETE', f'/kapacitor/v1/alerts/topics/ops/handlers/{handler}')[0], 204)
        server.post('/alerts/topics/ops/handlers', {'id': 'post', 'kind': 'post', 'match': 'changed() == TRUE', 'options': {'url': sink.url}})
        server.define('count', COUNT, db='telegraf')
        wait_for('the new task runs', lambda: 'count' in server.running())
        wait_equal('one subscription, with a token', lambda: ['@' in url for url in self.list_destinations()], [True])

        expected = []
        for port, host, value, level in ((INFLUXDB_PORT, 'a', 1, 'OK'),  # The old server has opened this alert.
                                         (INFLUXDB_PORT, 'c', 99, 'CRITICAL'), (API_PORT, 'd', 99, 'CRITICAL'),
                                         (API_PORT, 'c', 1, 'OK'), (INFLUXDB_PORT, 'd', 1, 'OK')):
            self.write(port, 'counted value=1')
            self.write(port, f'cpu,host={host} value={value}')
            expected.append((f'cpu:host={host}', level))
            wait_equal('the notifications', lambda: [(d.event['id'], d.event['level']) for d in sink.all()], expected)
        wait_settled([server])
        wait_equal('each point counts once', lambda: server.get('/tasks/count/out')['series'][0]['values'][0][1], len(expected))

        self.assertEqual(self.call_from_writer(API_PORT, '/kapacitor/v1/tasks'), 401)
        wait_for('the status names the writer', lambda: self.network.address['writer'] in server.client('kapacitor', 'status', check=False)[1])
        self.assertNotIn('lvl=error', server.log.read_text())


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
