"""Which servers may be added to a cluster without a join token, as docs/operation/trust.md says.

usage: test_consent.py DEBUG_BUILD RELEASE_BUILD [unittest arguments]
"""
import pathlib
import re
import sys
import unittest

from cluster import requires, wait_for
from netns import Net

BUILD = pathlib.Path(sys.argv[1]).resolve()
RELEASE = pathlib.Path(sys.argv[2]).resolve()  # libfaketime does not work with the sanitizers.
HANDLER = {'id': 'page', 'kind': 'post', 'options': {'url': 'http://127.0.0.1:1'}}


@requires('namespaces', 'virtual networks')
class Consent(unittest.TestCase):
    def setUp(self):
        self.net = Net(BUILD, ('serverA', 'serverB', 'serverC'), disk_mb=0)
        self.addCleanup(self.net.close)
        self.a, self.b, self.c = self.net.hosts

    def start(self, *hosts):
        for host in hosts:
            host.start()
            wait_for('it is ready', lambda h=host: h.request('GET', '/ready')[0] == 200)

    def check_refusal(self, adder, server):
        code, text = adder.client('kapacitor', 'member', 'add', server.rpc_address, check=False)
        self.assertNotEqual(code, 0)
        self.assertIn("'kapacitor member token'", text)

    def add_with_token(self, adder, server):
        token = adder.folder / 'token'
        token.write_text(re.search(r'[0-9a-f-]{39}', server.client('kapacitor', 'member', 'token')[1])[0])
        adder.client('kapacitor', 'member', 'add', '-token-file', token, server.rpc_address)

    def test_a_server_with_definitions_needs_a_token(self):
        self.start(self.a, self.b)
        self.b.post('/alerts/topics/t/handlers', HANDLER)
        self.check_refusal(self.a, self.b)
        self.add_with_token(self.a, self.b)

    def test_a_removed_member_returns_only_to_its_own_cluster(self):
        self.start(self.a, self.b, self.c)
        self.a.post('/alerts/topics/t/handlers', HANDLER)
        self.a.client('kapacitor', 'member', 'add', self.b.rpc_address)
        wait_for('the handler arrives', lambda: self.b.request('GET', '/kapacitor/v1/alerts/topics/t/handlers/page')[0] == 200)
        self.a.client('kapacitor', 'member', 'remove', self.b.member_id)
        wait_for('it is alone', lambda: 'uninitialized' in self.b.client('kapacitor', 'member', 'list')[1])
        self.b.stop()
        self.b.start()
        self.check_refusal(self.c, self.b)
        self.a.client('kapacitor', 'member', 'add', self.b.rpc_address)

    def test_an_empty_server_needs_a_token_after_its_first_hour(self):
        library = next(pathlib.Path('/usr/lib').glob('*/faketime/libfaketimeMT.so.1'))
        offset = self.b.folder / 'offset'
        offset.write_text('+0')
        self.b.build = RELEASE
        *enter, program, option, file = self.b.command()
        self.b.command = lambda: [*enter, f'LD_PRELOAD={library}', f'FAKETIME_TIMESTAMP_FILE={offset}', 'FAKETIME_NO_CACHE=1', program, option, file]
        self.start(self.a, self.b)
        offset.write_text('+3700')
        self.check_refusal(self.a, self.b)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + sys.argv[3:], verbosity=2)
