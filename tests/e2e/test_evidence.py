#!/usr/bin/env python3
"""What a failed end-to-end test prints and keeps.

usage: test_evidence.py BUILD
"""
import contextlib
import io
import pathlib
import sys
import tempfile
import unittest
import unittest.mock

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
import evidence  # noqa: E402
from cluster import Cluster, Sink, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()


class Evidence(unittest.TestCase):
    def test_a_failure_after_the_servers_have_stopped_shows_their_logs_and_notifications(self):
        sink, cluster = self.enterContext(contextlib.closing(Sink())), Cluster(BUILD, ('serverA',))

        def fail_after_an_alert():
            with cluster:
                member, = cluster.start().members
                member.post('/tasks', {'id': 't', 'status': 'enabled', 'dbrps': [{'db': 'machine', 'rp': 'autogen'}],
                                       'script': f"stream|from()|alert().id('disk').crit(lambda: TRUE).post('{sink.url}')"})
                member.write('m v=1')
                wait_for('the alert arrives', sink.all)
            self.fail('on purpose')

        kept, output = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())), io.StringIO()
        with unittest.mock.patch.object(evidence, 'KEPT', kept), contextlib.redirect_stdout(output):
            unittest.TextTestRunner(output, resultclass=evidence.EvidenceResult).run(unittest.FunctionTestCase(fail_after_an_alert))
        log, = kept.glob('fail_after_an_alert/*/serverA/kapacitord.log')
        for expected in log.read_text().splitlines()[-1], 'disk is CRITICAL', f'kept in {kept}/fail_after_an_alert', 'on purpose':
            self.assertIn(expected, output.getvalue())
        self.assertFalse(cluster.folder.exists())


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
