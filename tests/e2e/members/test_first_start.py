"""The first start of a server whose configuration names its first admin."""
import base64
import pathlib
import sys
import unittest

from cluster import Cluster, wait_for

BUILD = pathlib.Path(sys.argv[1]).resolve()
# The cost makes hashing the password take longer than a request.
CONFIG = '[auth]\n  first-admin = "ann"\n  first-admin-password = "a long password"\n  bcrypt-cost = 12\n'


class FirstStart(unittest.TestCase):
    def test_the_first_admin_can_log_in_once_the_server_is_ready(self):
        server, = self.enterContext(Cluster(BUILD, ('a',), CONFIG)).members
        server.config.write_text(server.config.read_text().replace('[http]\n', '[http]\n  auth-enabled = true\n'))
        server.start(wait=False)
        wait_for('it is ready', lambda: server.answers() and server.request('GET', '/ready')[0] == 200, every=0.005)
        login = {'Authorization': 'Basic ' + base64.b64encode(b'ann:a long password').decode()}
        self.assertEqual(server.request('GET', '/kapacitor/v1/users/ann', headers=login)[0], 200)


if __name__ == '__main__':
    unittest.main()
