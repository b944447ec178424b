"""If only the leader fails to deliver to an endpoint, another member sends the notifications."""
import json
import pathlib
import sys
import time
import unittest

from cluster import Cluster, wait_equal, wait_for, wait_one_view
from endpoint import Endpoint

BUILD = pathlib.Path(sys.argv[1]).resolve()
SCRIPT = """stream|from().measurement('m').groupBy('host')
    |alert().id('{{ index .Tags "host" }}').crit(lambda: "v" > 1).post().endpoint('pager')"""


class OtherRoute(unittest.TestCase):
    def test_the_alerts_in_the_queue_of_the_leader_follow_the_first_one(self):
        """The leader presumes the handler down, and makes one attempt at a time. The other alerts must not wait for their turn."""
        received, failing_paths = [], set()

        def respond(request):
            if request.path in failing_paths:
                return 503
            received.append(json.loads(request.body)['id'])
            return 204
        endpoint = Endpoint(respond)
        self.addCleanup(endpoint.close)
        cluster = self.enterContext(Cluster(BUILD, ('a', 'b')))
        for member in cluster.members:
            member.write_config(f'[[httppost]]\n  endpoint = "pager"\n  url = "{endpoint.url}{member.hostname}"\n')
        members = cluster.start().join().members
        members[0].define('t', SCRIPT)
        wait_for('the task runs', lambda: all(member.running() for member in members))
        wait_one_view(members)
        failing_paths.update(f'/{member.hostname}' for member in members if member.stats('kapacitor_alerts')['leads'])

        hosts = sorted(f'web{n}' for n in range(200))
        members[0].write('\n'.join(f'm,host={host} v=2 {time.time_ns()}' for host in hosts))
        wait_equal('each alert arrives once', lambda: sorted(received), hosts)


if __name__ == '__main__':
    unittest.main()
