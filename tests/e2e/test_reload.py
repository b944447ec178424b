#!/usr/bin/env python3
"""A running task is changed: it misses no point, its unchanged nodes keep their state, and open alerts go on.

usage: test_reload.py DEBUG_BUILD [RELEASE_BUILD]
"""
import concurrent.futures
import pathlib
import sys
import threading
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, Sink, wait_delivered, wait_equal, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
DBRPS = [{'db': 'machine', 'rp': 'autogen'}]
START = 1700000000


def counter(version):
    return f"stream|from().measurement('m')|cumulativeSum('v').as('sum')|default().tag('version', '{version}')|httpOut('out')"


class Reload(unittest.TestCase):
    def setUp(self):
        cluster = Cluster(BUILD, ('single',), '[task]\n  snapshot-interval = "1h"\n')
        self.addCleanup(cluster.__exit__, None, None, None)
        self.server = cluster.start().members[0]

    def create(self, script):
        self.server.post('/tasks', {'id': 't', 'dbrps': DBRPS, 'status': 'enabled', 'script': script})

    def patch(self, path='/tasks/t', **body):
        status, text = self.server.request('PATCH', '/kapacitor/v1' + path, body)
        self.assertEqual(status, 200, text)

    def define(self, script):
        file = self.server.folder / 'script.tick'
        file.write_text(script)
        self.server.client('kapacitor', 'define', 't', '-tick', file)

    def sum_after(self, marker):
        """Writes one more point, and returns the sum that includes it."""
        self.server.write(f'm v=1i {marker}', precision='s')
        at = time.strftime('%FT%TZ', time.gmtime(marker))

        def latest():
            series = self.server.get('/tasks/t/out')['series']
            return series and series[0]['values'][0][0] == at and series[0]['values'][0]
        return wait_for('the last point', latest)[1]

    def test_every_point_counts_once(self):
        self.server.post('/templates', {'id': 'plain', 'script': counter(0)})
        self.create(counter(0))
        done = threading.Event()

        def write():
            written = 0
            while not done.wait(0.002):
                self.server.write('m v=1i\n' * 5)
                written += 5
            return written

        with concurrent.futures.ThreadPoolExecutor() as pool:
            writers = [pool.submit(write) for _ in range(2)]
            try:
                for version in range(1, 5):
                    self.patch(script=counter(version), reload=True)
                    self.define(counter(version))
                    self.define(counter(-version))
                    self.server.client('kapacitor', 'reload', 't')
                self.patch(**{'template-id': 'plain'})
                for version in range(1, 5):
                    self.patch('/templates/plain', script=counter(version))
            finally:
                done.set()
        self.assertEqual(self.sum_after(2000000000), sum(w.result() for w in writers) + 1)

    def test_disabling_keeps_the_state_only_for_a_change(self):
        self.create(counter(0))
        self.server.write('m v=10i')
        self.patch(script=counter(1))  # in the order of Kapacitor's client
        self.patch(status='disabled')
        self.patch(status='enabled')
        self.assertEqual(self.sum_after(2000000000), 11)
        self.patch(status='disabled')
        self.patch(script='// a comment\n' + counter(1))
        self.patch(status='enabled')
        self.assertEqual(self.sum_after(2000000001), 12)
        self.patch(status='disabled')
        self.patch(status='enabled')
        self.assertEqual(self.sum_after(2000000002), 1)

    def test_an_open_alert_goes_on_after_a_change_and_without_a_checkpoint(self):
        sink = Sink()
        self.addCleanup(sink.close)
        script = ("stream|from().measurement('m')|stateDuration(lambda: \"v\" > 90).unit(1m)|alert().id('a').message('%s')"
                  f".crit(lambda: \"state_duration\" >= 10).stateChangesOnly().post('{sink.url}')")

        def minutes(first, last, value):
            self.server.write('\n'.join(f'm v={value} {START + 60 * i}' for i in range(first, last)), precision='s')

        self.create(script % 'hot')
        minutes(0, 12, 99)
        wait_for('the alert', sink.all)
        self.server.stop()  # The state of the topic is on disk now.
        self.server.start()
        self.define(script % 'too hot')
        minutes(12, 15, 99)
        self.server.stop()
        for file in (self.server.folder / 'data/checkpoints').iterdir():  # as after a kill before the first checkpoint
            file.unlink()
        self.server.start()
        minutes(15, 20, 99)
        minutes(20, 21, 10)
        wait_for('the recovery', lambda: len(sink.all()) > 1)
        self.assertEqual([(d.event['level'], d.event['duration'] // 60e9) for d in sink.all()], [('CRITICAL', 0), ('OK', 10)])

    def write_to_last_node(self, sink, second, fields):
        """Writes one point, and waits until the script's last node has posted it to the sink."""
        known = len(sink.all())
        self.server.write(f'm {fields} {START + second}', precision='s')
        wait_for('the point has passed', lambda: len(sink.all()) > known)
        wait_delivered([self.server])

    def check_undone_edit(self, original, edited):
        """The node's own topic still has the OK from before the edit, while the alert has opened again elsewhere."""
        sink, points = Sink(), Sink()
        self.addCleanup(sink.close)
        self.addCleanup(points.close)
        self.server.post('/alerts/topics/ops/handlers', {'id': 'h', 'kind': 'post', 'options': {'url': sink.url}})

        def make_script(text):
            alert = """|alert().id('a').crit(lambda: "v" > 1).stateChangesOnly()"""
            return ("var data = stream|from().measurement('m')\ndata" + text.format(alert=alert, url=sink.url)
                    + f"\ndata|httpPost('{points.url}')")

        self.create(make_script(original))
        for second, step in enumerate([2, 0, edited, 2, original, 2, 0, edited, 2, original, 0]):
            if isinstance(step, str):
                self.define(make_script(step))
            else:
                self.write_to_last_node(points, second, f'v={step}')
        wait_equal('the notifications', lambda: [d.event['level'] for d in sink.all()], ['CRITICAL', 'OK'] * 3)

    def test_an_alert_goes_on_when_its_node_gets_an_earlier_number_again(self):
        self.check_undone_edit("{alert}.post('{url}')", """|where(lambda: "v" >= 0){alert}.post('{url}')""")

    def test_an_alert_goes_on_when_its_node_gets_its_handlers_back(self):
        self.check_undone_edit("{alert}.topic('ops').log('/dev/null')", """|where(lambda: "v" >= 0){alert}.topic('ops')""")

    def test_a_node_does_not_continue_the_alert_of_another_one_with_the_same_id(self):
        sink, points = Sink(), Sink()
        self.addCleanup(sink.close)
        self.addCleanup(points.close)

        def make_script(least):
            alerts = (f"""data|alert().message('{field}').crit(lambda: "{field}" > 1).stateChangesOnly().post('{sink.url}')""" for field in 'ab')
            return '\n'.join([f"""var data = stream|from().measurement('m')|where(lambda: "a" >= {least})""", *alerts, f"data|httpPost('{points.url}')"])

        self.create(make_script(0))
        self.write_to_last_node(points, 0, 'a=0,b=2')
        self.define(make_script(-1))
        self.write_to_last_node(points, 1, 'a=2,b=2')
        wait_equal('the notifications', lambda: [(d.event['message'], d.event['level']) for d in sink.all()], [('b', 'CRITICAL'), ('a', 'CRITICAL')])


class InACluster(unittest.TestCase):
    def test_every_point_counts_once_on_all_members(self):
        with Cluster(BUILD, ('a', 'b')) as cluster:
            members = cluster.start().join().members

            def await_version(version):
                for member in members:
                    wait_for('the new task runs', lambda m=member: m.running() == {'t'} and any(
                        s['tags']['version'] == str(version) for s in m.get('/tasks/t/out')['series'] or ()), 30)

            for member in members:  # A new member refuses writes while no task runs, until it has the cluster's definitions.
                wait_for('it accepts writes', lambda m=member: m.request('POST', '/kapacitor/v1/write?db=machine', 'other v=1')[0] == 204)
            members[0].post('/tasks', {'id': 't', 'dbrps': DBRPS, 'status': 'enabled', 'script': counter(0)})
            wait_for('both run it', lambda: all(m.running() == {'t'} for m in members), 30)
            done = threading.Event()

            def write():
                written = 0
                while not done.wait(0.01):
                    written += 1
                    for member in members:
                        member.write(f'm v=1i {START + written}', precision='s')
                return written

            with concurrent.futures.ThreadPoolExecutor() as pool:
                writer = pool.submit(write)
                try:
                    for version in range(1, 4):
                        await_version(version - 1)
                        members[version % 2].request('PATCH', '/kapacitor/v1/tasks/t', {'script': counter(version), 'reload': True})
                    await_version(3)
                finally:
                    done.set()
                    writer.result()  # A refused write is the cause of any other failure.
            for member in members:
                wait_for('all points count', lambda m=member: m.get('/tasks/t/out')['series'][0]['values'][0][1] == writer.result())


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
