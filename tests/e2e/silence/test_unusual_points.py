"""A failure pages although its point is old, or its field is missing while all is well. Neither kind of point ends an alert."""
import pathlib
import sys
import time
import unittest

from cluster import Cluster, Sink, wait_delivered, wait_equal, wait_for, wait_settled

BUILD = pathlib.Path(sys.argv[1]).resolve()
RULE = """stream|from().measurement('m').groupBy('host')%s
    |alert().id('{{ .Tags.host }}').crit(lambda: "errors" > 0).stateChangesOnly().topic('ops')"""
HOUR = 3600


class Site(unittest.TestCase):
    names = ('a',)

    def start(self, nodes=''):
        self.cluster = self.enterContext(Cluster(BUILD, self.names)).start()
        self.server, self.sink, self.now = self.cluster.members[0], Sink(), int(time.time())
        self.addCleanup(self.sink.close)
        if self.names[1:]:
            self.cluster.join()
        self.server.post('/alerts/topics/ops/handlers', {'id': 'page', 'kind': 'post', 'options': {'url': self.sink.url}})
        self.server.define('errors', RULE % nodes)
        wait_for('the task runs', lambda: all('errors' in member.running() for member in self.cluster.members))
        wait_settled(self.cluster.members)
        self.markers = 0

    def write(self, *points):
        """Each point is its fields, and its time in seconds after the start."""
        for fields, seconds in points:
            self.server.write(f'm,host=web {fields} {self.now + seconds}', precision='s')

    def expect(self, *levels):
        """The page of a further host shows that the earlier points have been evaluated."""
        self.markers += 1
        marker = f'marker{self.markers}'
        self.server.write(f'm,host={marker} errors=1')
        wait_for('the marker', lambda: any(d.event['id'] == marker for d in self.sink.all()))
        wait_delivered(self.cluster.members)
        wait_equal('the pages', lambda: [d.event['level'] for d in self.sink.all() if d.event['id'] == 'web'], list(levels))

    def acknowledge(self):
        self.server.post('/alerts/take', {'alerts': [{'topic': 'ops', 'id': 'web'}], 'by': 'ann'})
        wait_settled(self.cluster.members)

    def get_state(self):
        return next(alert['state'] for alert in self.server.get('/alerts/events')['events'] if alert['id'] == 'web')


class Single(Site):
    def test_each_failure_pages_if_its_field_exists_only_then(self):
        self.start()
        self.write(('ok=1', -100), ('errors=5', -90), ('errors=5', -80))
        self.expect('CRITICAL')
        self.acknowledge()
        self.write(('ok=1', -70), ('errors=5', -70), ('errors=5', -60), ('ok=1', -60), ('ok=1', -50), ('ok=1', -40))
        self.expect('CRITICAL')
        self.assertEqual(self.get_state(), 'taken')
        self.write(('errors=5', -30), ('errors=5', -20))
        self.expect('CRITICAL', 'CRITICAL')
        self.assertEqual(self.get_state(), 'free')

    def test_an_old_point_raises_an_alert_and_ends_none(self):
        self.start()
        self.write(('errors=0', -30), ('errors=0', -3 * HOUR))
        self.expect()
        self.write(('errors=1', -2 * HOUR))
        self.expect('CRITICAL')
        self.write(('errors=0', -2 * HOUR + 60))
        self.expect('CRITICAL')
        self.write(('errors=0', -20))
        self.expect('CRITICAL', 'OK')


class Replicas(Single):
    names = ('a', 'b', 'c')


class Limits(Site):
    def test_a_limit_of_the_script_drops_old_points(self):
        self.start('.maxAge(1h)')
        self.write(('errors=0', -30), ('errors=1', -2 * HOUR))
        self.expect()

    def test_a_point_from_the_future_hides_neither_a_failure_nor_its_end(self):
        self.start()
        self.write(('errors=0', 24 * HOUR), ('errors=1', -20), ('errors=0', -10))
        self.expect('CRITICAL', 'OK')

    def test_a_field_that_is_missing_for_a_moment_keeps_the_acknowledgement(self):
        self.start()
        self.write(('errors=0', -100), ('errors=5', -90), ('errors=5', -80))
        self.expect('CRITICAL')
        self.acknowledge()
        self.write(('ok=1', -70), ('ok=1', -60), ('ok=1', -50), ('errors=5', -40))
        self.expect('CRITICAL')
        self.assertEqual(self.get_state(), 'taken')


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
