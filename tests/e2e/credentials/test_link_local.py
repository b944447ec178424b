"""URLs in definitions reach no link-local address, unless the configuration allows it. The address is that of a mock in the test's own network."""
import pathlib
import sys
import unittest

from cluster import Cluster, requires, wait_equal, wait_for
from endpoint import Endpoint
from own_network import add_address

BUILD = pathlib.Path(sys.argv[1]).resolve()
ADDRESS = '169.254.77.1'
REFUSAL = 'is link-local: to allow it'
USES = {'/handler', '/inline', '/node', '/sideload', '/calendar', '/redirected'}


@requires('namespaces')
class LinkLocal(unittest.TestCase):
    def setUp(self):
        self.paths = set()
        self.mock = self.open_mock()
        self.member = self.enterContext(Cluster(BUILD, ('single',))).members[0]

    def open_mock(self):
        mock = Endpoint(lambda request: self.paths.add(request.path) or (200, b'{}'), add_address(ADDRESS))
        self.addCleanup(mock.close)
        return mock

    def add_handler(self, name, **options):
        self.member.post('/alerts/topics/t/handlers', {'id': name, 'kind': 'post', 'options': options})

    def raise_alert(self, handlers=''):
        self.member.define('alert', "stream|from()|alert().crit(lambda: TRUE).topic('t')" + handlers)
        self.member.write('m v=1')

    def use_everywhere(self):
        url, redirect = self.mock.url, Endpoint(lambda request: 307)
        self.addCleanup(redirect.close)
        redirect.server.header_lines = f'Location: {url}redirected\r\n'
        self.add_handler('handler', url=url + 'handler')
        self.add_handler('redirected', url=redirect.url)
        self.member.post('/oncall/schedules', {'id': 'ops', 'calendar': url + 'calendar'})
        self.member.define('node', f"stream|from()|httpPost('{url}node')")
        self.member.define('following', f"stream|from()|httpPost('{redirect.url}')")
        self.member.request('POST', '/kapacitor/v1/tasks', {
            'id': 'sideload', 'status': 'enabled', 'dbrps': [{'db': 'machine', 'rp': 'autogen'}],
            'script': f"stream|from()|sideload().source('{url}sideload').order('a').field('x', 0)"})
        self.raise_alert(f".post('{url}inline')")

    def test_definitions_are_refused(self):
        self.member.start()
        self.use_everywhere()
        wait_equal('three deliveries have failed', lambda: str(self.member.get('/alerts/dead-letters')).count(REFUSAL), 3)
        for subject in 'task=node', 'task=following', 'sideload', 'calendar':
            wait_for(f'the log has {subject}', lambda s=subject: [x for x in self.member.log.read_text().splitlines() if s in x and REFUSAL in x])
        self.assertEqual(self.paths, set())

    def test_an_exception_allows_them(self):
        self.member.config.write_text(f'blacklist-cidrs = ["169.254.0.0/16", "!{ADDRESS}/32"]\n' + self.member.config.read_text())
        self.member.start()
        self.use_everywhere()
        wait_equal('all have arrived', lambda: self.paths, USES)

    def test_configured_urls_and_discovery_keep_working(self):
        later, target = self.open_mock(), self.open_mock()
        self.member.write_config(f'''[[httppost]]\nendpoint = "file"\nurl = "{self.mock.url}file"
            [[static-discovery]]\nenabled = true\nid = "s"\ntargets = ["{ADDRESS}:{target.port}"]
            [[scraper]]\nenabled = true\nname = "s"\ndb = "d"\nrp = "r"\nscrape-interval = "1s"\nscrape-timeout = "1s"
            discoverer-service = "static-discovery"\ndiscoverer-id = "s"\n''')
        self.member.start().post('/config/httppost', {'add': {'endpoint': 'api', 'url': later.url + 'api'}})
        for name in 'file', 'api':
            self.add_handler(name, endpoint=name)
        self.add_handler('other-port', url=target.url + 'other-port')
        self.raise_alert()
        wait_for('another port is refused', lambda: REFUSAL in str(self.member.get('/alerts/dead-letters')))
        wait_equal('the others have arrived', lambda: self.paths, {'/file', '/api', '/metrics'})

    def test_a_link_local_proxy_keeps_working(self):
        command = ['env', f'http_proxy={self.mock.url}', 'no_proxy=', *self.member.command()]
        self.member.command = lambda: command
        self.member.start()
        self.add_handler('proxied', url='http://pager.invalid/')
        self.raise_alert()
        wait_equal('the proxy has the request', lambda: self.paths, {'http://pager.invalid/'})


if __name__ == '__main__':
    unittest.main()
