#!/usr/bin/env python3
"""A burst that is followed by silence alerts once, also if servers are killed while it waits in its window.

usage: test_silent_windows.py DEBUG_BUILD [unittest arguments]
"""
import pathlib
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from cluster import Cluster, Sink, wait_delivered, wait_equal, wait_for, wait_settled  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
RULE = """stream|from().measurement('error').groupBy('host')|window().period(2s).every(2s)|count('v')
    |alert().id('{{ .Tags.host }}').crit(lambda: "count" > 5).post('%s')"""


class Bursts(unittest.TestCase):
    def send_burst_and_restart(self, *names):
        """Returns the members, and the endpoint that gets their events."""
        cluster, sink = Cluster(BUILD, names), Sink()
        self.addCleanup(sink.close)
        self.addCleanup(cluster.__exit__, None, None, None)
        cluster.start()
        if len(names) > 1:
            cluster.join()
        first, last = cluster.members[0], cluster.members[-1]
        first.define('errors', RULE % sink.url)
        wait_for('the task runs', lambda: all('errors' in member.running() for member in cluster.members))
        if len(names) > 1:
            wait_settled(cluster.members)
        now = time.time_ns()
        first.write(''.join(f'error,host=web1 v=1 {now + n}\n' for n in range(50)))
        time.sleep(2)  # The input log is written in the background.
        last.kill()
        last.start()
        return cluster.members, sink

    def test_a_burst_alerts_once_on_a_server_and_in_a_cluster(self):
        """Both sites run at once, because each waits for half a minute."""
        sites = [self.send_burst_and_restart('single'), self.send_burst_and_restart('serverA', 'serverB', 'serverC')]
        for members, sink in sites:
            wait_for('the alert', sink.all, 90)
            for member in members:
                wait_equal('each replica has closed the window',
                           lambda m=member: m.get('/tasks/errors')['stats']['node-stats']['alert4']['collected'], 1)
            wait_delivered(members)
            self.assertEqual([(d.event['id'], d.event['level']) for d in sink.all()], [('web1', 'CRITICAL')])


class EndedAlerts(unittest.TestCase):
    def test_the_last_window_reopens_an_alert_only_with_newer_points_or_a_higher_level(self):
        self.end_alerts(restarts=False)

    def test_that_also_holds_after_a_restart(self):
        self.end_alerts(restarts=True)

    def end_alerts(self, restarts):
        def list_levels():
            return {host: [d.event['level'] for d in sink.all() if d.event['id'] == host] for host in ('dead', 'newer', 'worse')}
        sink = Sink()
        self.addCleanup(sink.close)
        server, = self.enterContext(Cluster(BUILD, ('single',))).start().members
        server.post('/alerts/topics/t/handlers', {'id': 'h', 'kind': 'post', 'options': {'url': sink.url}})
        server.define('load', """stream|from().groupBy('host')|window().period(5s).every(5s)|max('v')
            |alert().id('{{ .Tags.host }}').warn(lambda: "max" > 5).crit(lambda: "max" > 9).topic('t')""")
        wait_for('the task runs', lambda: 'load' in server.running())
        now = time.time_ns()
        server.write(''.join(f'm,host={host} v=7 {now - 6 * 10**9}\nm,host={host} v={v} {now - 10**9}\n'
                             for host, v in (('dead', 7), ('newer', 7), ('worse', 10))))
        wait_equal('the alerts', list_levels, dict.fromkeys(('dead', 'newer', 'worse'), ['WARNING']))
        time.sleep(1)  # Arrivals are recorded in whole seconds.
        server.client('kapacitor', 'alert', 'end', 't/dead', 't/newer', 't/worse')
        if restarts:
            wait_delivered([server])
            server.stop()
            server.start()
        server.write(f'm,host=newer v=7 {now}')
        wait_equal('the windows close', lambda: server.get('/tasks/load')['stats']['node-stats']['alert4']['collected'], 3 if restarts else 6, 90)
        wait_delivered([server])
        wait_equal('the events', list_levels,
                   {'dead': ['WARNING', 'OK'], 'newer': ['WARNING', 'OK', 'WARNING'], 'worse': ['WARNING', 'OK', 'CRITICAL']})


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + sys.argv[2:], verbosity=2)
