"""After a recovery, `alert why` gives the reasons that applied while the alert was open."""
import pathlib
import sys
import unittest

from cluster import Cluster, Sink, wait_equal

BUILD = pathlib.Path(sys.argv[1]).resolve()


class EndedAlerts(unittest.TestCase):
    def test_the_reason_is_the_acknowledgement_or_the_end_and_not_the_level_of_the_recovery(self):
        server, = self.enterContext(Cluster(BUILD, ('a',))).start().members
        sink = Sink()
        self.addCleanup(sink.close)
        for person in 'ann', 'ben':
            server.post('/oncall/people', {'id': person, 'contacts': [{'kind': 'post', 'options': {'url': sink.url + person}}]})
        server.post('/oncall/schedules', {'id': 'db', 'steps': [{'notify': ['ann']}, {'notify': ['ben'], 'after': '10m'}],
                                          'rotations': [{'people': ['ann'], 'change': 'mon 09:00', 'from': '2020-01-06'}]})
        server.post('/alerts/topics/db/handlers', {'id': 'page', 'kind': 'oncall', 'options': {'schedule': 'db'}, 'match': 'level=critical'})
        server.define('t', """stream|from().measurement('m')|alert().id('disk').topic('db').crit(lambda: "v" > 1).stateChangesOnly()""")

        def explain():
            why = server.get('/alerts/why/db/disk')
            return why['level'], {receiver['handler']: receiver.get('reason', receiver['result']) for receiver in why['receivers']}

        for is_acknowledged, reason in (True, 'ann acknowledged the alert'), (False, 'the alert ended'):
            server.write('m v=2')
            wait_equal('the open alert', explain, ('CRITICAL', {'ann/post': 'sent', 'ben/post': "it is not this contact's turn"}))
            if is_acknowledged:
                server.post('/alerts/silences', {'kind': 'on-it', 'until': 'ok', 'author': 'ann',
                                                 'alerts': [{'topic': 'db', 'event': 'disk', 'level': 'CRITICAL'}]})
            server.write('m v=0')
            wait_equal('the ended alert', explain, ('OK', {'ann/post': 'sent', 'ben/post': reason + " before this contact's turn"}))


if __name__ == '__main__':
    unittest.main()
