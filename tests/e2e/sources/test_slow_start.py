"""A server that starts its tasks long before it listens does not take that time for a silence of its hosts."""
import pathlib
import sys
import time
import unittest

from cluster import Feeder, wait_for
from problem_scene import Scene

BUILD = pathlib.Path(sys.argv[1]).resolve()
INTERVAL_S = 2
DEADMAN = f'''stream|from().measurement('beat').groupBy('host')|deadman(0.0, {INTERVAL_S}s)
    .id('{{{{ index .Tags "host" }}}}').stateChangesOnly().topic('hosts')'''


class SlowStart(unittest.TestCase):
    def test_a_deadman_reports_only_the_host_that_has_died_meanwhile(self):
        scene = self.enterContext(Scene(BUILD, 1))
        server, pages, hosts = scene.first, scene.open_sink(), ['living', 'dying']
        armed, moment = server.folder / 'armed', server.folder / 'armed-before-listening'
        scene.preload(server, BUILD / 'tests/e2e/libfaults.so', f'KAP_FAULTS_ARMED={armed}')
        scene.start()
        scene.add_handler('hosts', 'pages', pages)
        scene.define('deadman', DEADMAN)
        feeder = Feeder([server], lambda: ''.join(f'beat,host={host} v=1\n' for host in hosts))
        scene.callback(feeder.stop)
        wait_for('the hosts have written', lambda: feeder.sent >= 2 * len(hosts))
        server.stop()
        hosts.remove('dying')

        for file in armed, moment:
            file.touch()
        server.start(wait=False)
        wait_for('the server is about to listen', lambda: not moment.exists())
        time.sleep(2.5 * INTERVAL_S)
        armed.unlink()

        wait_for('the dead host is reported', lambda: 'dying' in {d.event['id'] for d in pages.all()})
        time.sleep(INTERVAL_S)
        self.assertEqual([(d.event['id'], d.event['level']) for d in pages.all()], [('dying', 'CRITICAL')])


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
