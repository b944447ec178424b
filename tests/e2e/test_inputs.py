#!/usr/bin/env python3
"""Inputs in other formats with the real daemon: Graphite's text by TCP and UDP, OpenTSDB's lines and HTTP, a
real collectd that signs and encrypts, and scrapers with each way to find their targets.

usage: test_inputs.py DEBUG_BUILD [RELEASE_BUILD]
"""
import http.client
import collections
import http.server
import json
import os
import pathlib
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import SERVERS, Cluster, free_ports, requires, self_signed, soak_only, wait_for  # noqa: E402
from endpoint import Endpoint  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()


class Inputs(unittest.TestCase):
    def start(self, config, db, measurement, tag, around=()):
        """`around`: a command that the server's is given to."""
        self.cluster = Cluster(BUILD, ('serverA',), config)
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.member = self.cluster.members[0]
        command = [*around, *self.member.command()]
        self.member.command = lambda: command
        self.cluster.start()
        self.member.post('/tasks', {'id': 't', 'dbrps': [{'db': db, 'rp': 'autogen'}], 'status': 'enabled', 'script':
                                    f"stream|from().measurement('{measurement}').groupBy(*)|httpOut('out')"})
        self.tag = tag

    def rows(self):
        """Tags and last values of each group, by the tag that distinguishes them."""
        status, body = self.member.request('GET', '/kapacitor/v1/tasks/t/out')
        series = json.loads(body).get('series') or [] if status == 200 else []
        return {s['tags'][self.tag]: {**s['tags'], **dict(zip(s['columns'], s['values'][-1]))} for s in series}

    def test_kubernetes_skips_finished_pods_and_udp_ports(self):
        """Pods that crash or cannot start do not answer either, and must still be reported as down."""
        kinds = [('Running', 'TCP'), ('Pending', 'TCP'), ('Unknown', 'TCP'), ('Running', 'UDP'), ('Succeeded', 'TCP'), ('Failed', 'TCP')]
        ports = free_ports(len(kinds))
        api = self.serve({'/api/v1/pods?limit=250': {'items': [
            {'status': {'podIP': '127.0.0.1', 'phase': phase}, 'spec': {'containers': [{'ports': [{'containerPort': port, 'protocol': protocol}]}]}}
            for port, (phase, protocol) in zip(ports, kinds)]}})
        self.start(f"""
[[kubernetes]]
  enabled = true
  id = "k"
  api-servers = ["http://127.0.0.1:{api}"]
  resource = "pod"
[[scraper]]
  enabled = true
  name = "pods"
  db = "prometheus"
  rp = "autogen"
  scrape-interval = "200ms"
  discoverer-service = "kubernetes"
  discoverer-id = "k"
""", 'prometheus', 'up', 'instance')
        wait_for('all targets were scraped repeatedly', lambda: self.member.get('/tasks/t')['stats']['node-stats']['from1']['emitted'] >= 18)
        self.assertEqual({name: row['value'] for name, row in self.rows().items()}, {f'127.0.0.1:{port}': 0 for port in ports[:3]})

    def test_graphite(self):
        tcp, udp = free_ports(2)
        self.start(f'''
[[graphite]]
  enabled = true
  bind-address = "127.0.0.1:{tcp}"
  retention-policy = "autogen"
  templates = ["servers.* .host.measurement.field*"]
[[graphite]]
  enabled = true
  protocol = "udp"
  bind-address = "127.0.0.1:{udp}"
  retention-policy = "autogen"
  templates = ["servers.* .host.measurement.field*"]
''', 'graphite', 'cpu', 'host')
        with socket.create_connection(('127.0.0.1', tcp)) as s:
            s.sendall(b'servers.a.cpu.idle 97.5 1500000000\nservers.a.cpu.i')  # a line may arrive in pieces
            wait_for('the first line', lambda: self.rows().get('a', {}).get('idle') == 97.5)
            s.sendall(b'dle 12 1500000001\nnonsense\n')
            wait_for('the second line', lambda: self.rows()['a']['idle'] == 12)
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as s:
            s.sendto(b'servers.b.cpu.idle 3 1500000000\nservers.b.cpu.user.all 5 1500000000', ('127.0.0.1', udp))
        wait_for('the datagram', lambda: self.rows().get('b', {}).get('user.all') == 5)

        def counted(name):
            return sorted(s['values'][name] for s in self.member.get('/debug/vars')['kapacitor'].values() if s['name'] == 'graphite')
        # A listener counts points after it has handed them to the tasks.
        wait_for('all lines are counted', lambda: (counted('points_rx'), counted('points_parse_fail')) == ([2, 2], [0, 1]))

    def test_opentsdb(self):
        port, = free_ports(1)
        self.start(f'''
[opentsdb]
  enabled = true
  bind-address = "127.0.0.1:{port}"
  retention-policy = "autogen"
''', 'opentsdb', 'sys.cpu', 'host')
        with socket.create_connection(('127.0.0.1', port)) as s:
            s.sendall(b'put sys.cpu 1500000000 1.5 host=a\nversion\n')
            self.assertIn(b'TSDB', s.recv(100))
        connection = http.client.HTTPConnection('127.0.0.1', port, timeout=10)
        for value in (2, 3):  # on one connection
            connection.request('POST', '/api/put', json.dumps([{'metric': 'sys.cpu', 'timestamp': 1500000000 + value,
                                                                'value': value, 'tags': {'host': 'b'}}]))
            answer = connection.getresponse()
            self.assertEqual((answer.status, answer.read()), (204, b''))
        connection.close()
        wait_for('both', lambda: {k: v['value'] for k, v in self.rows().items()} == {'a': 1.5, 'b': 3})

    def test_scrapers(self):
        class Metrics(http.server.BaseHTTPRequestHandler):
            asked = collections.Counter()
            body = b'# TYPE load gauge\nload{cpu="0"} 1.5\nload{cpu="1"} NaN\n'

            def do_GET(self):
                Metrics.asked[self.headers['Host']] += 1
                good = self.path == '/m?of=cpu' and self.headers['Authorization'] == 'Bearer t'
                self.send_response(200 if good else 403)
                self.end_headers()
                self.wfile.write(Metrics.body)

            def log_message(self, *args):
                pass
        servers = [http.server.ThreadingHTTPServer(('127.0.0.1', 0), Metrics) for _ in range(3)]
        for server in servers:
            threading.Thread(target=server.serve_forever, daemon=True).start()
            self.addCleanup(server.server_close)
            self.addCleanup(server.shutdown)
        a, b, c = (f'127.0.0.1:{s.server_address[1]}' for s in servers)
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / 'targets.yaml').write_text(f'- targets: ["{b}"]\n  labels: {{dc: x}}\n')
        scraper = '''
[[scraper]]
  enabled = true
  name = "%s"
  db = "prometheus"
  rp = "autogen"
  metrics-path = "/m"
  bearer-token = "t"
  scrape-interval = "200ms"
  discoverer-service = "%s"
  discoverer-id = "mine"
  [scraper.params]
    of = ["cpu"]
'''
        self.start(f'''
{scraper % ('one', 'static-discovery')}
{scraper % ('two', 'file-discovery')}
[[static-discovery]]
  enabled = true
  id = "mine"
  targets = ["{a}"]
[[file-discovery]]
  enabled = true
  id = "mine"
  files = ["{folder}/*.yaml"]
  refresh-interval = "200ms"
''', 'prometheus', 'load', 'instance')
        wait_for('both targets', lambda: set(self.rows()) == {a, b})
        row = self.rows()[b]
        self.assertEqual((row['value'], row['cpu'], row['dc'], row['__name__']), (1.5, '0', 'x', 'load'))
        (folder / 'more.yaml').write_text(f'[{{"targets": ["{c}"]}}]')
        wait_for('the target of a new file', lambda: c in self.rows())
        self.member.post('/tasks', {'id': 'up', 'dbrps': [{'db': 'prometheus', 'rp': 'autogen'}], 'status': 'enabled',
                                    'script': "stream|from().measurement('up')|httpOut('out')"})

        def up():
            series = json.loads(self.member.request('GET', '/kapacitor/v1/tasks/up/out')[1]).get('series')
            return series and series[0]['values'][-1][-1]
        wait_for('a good answer is up', lambda: up() == 1)
        good, Metrics.body = Metrics.body, b'<html><body>Login</body></html>'
        wait_for('a page that is no metrics is not', lambda: up() == 0)
        Metrics.body = good
        wait_for('a good answer is up again', lambda: up() == 1)

        def only(*targets):
            """No other target is asked while the first one is asked three times."""
            before = Metrics.asked.copy()
            wait_for('three scrapes', lambda: Metrics.asked[targets[0]] >= before[targets[0]] + 3)
            return set(Metrics.asked.copy() - before) == set(targets)
        self.member.post('/config/static-discovery/mine', {'set': {'targets': []}})
        wait_for('a removed target is not asked', lambda: only(b, c))
        self.member.post('/config/static-discovery/mine', {'set': {'targets': [a]}})
        self.member.post('/config/file-discovery/mine', {'set': {'enabled': False}})
        wait_for('nor are those of a disabled discovery', lambda: only(a))

    def serve(self, answers, certificate=None):
        """An HTTP server that answers each path with JSON, or with a metric; its port."""
        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                found = answers.get(self.path)
                body = found.encode() if isinstance(found, str) else json.dumps(found).encode()
                self.send_response(200 if found is not None else 404)
                self.send_header('Content-Length', str(len(body)))  # Python ends TLS without close_notify, as if it were cut off.
                self.end_headers()
                self.wfile.write(body)

            def log_message(self, *args):
                pass
        server = http.server.ThreadingHTTPServer(('127.0.0.1', 0), Handler)
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*certificate)
            server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return server.server_address[1]

    def try_service(self, name, element):
        return json.loads(self.member.request('POST', f'/kapacitor/v1/service-tests/{name}', {'id': element})[1])

    def test_scraping_prometheus_and_openmetrics(self):
        """Prometheus itself, and an application that answers in OpenMetrics whatever it is asked for."""
        class App(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                self.send_response(200)
                self.send_header('Content-Type', 'application/openmetrics-text; version=1.0.0; charset=utf-8')
                self.end_headers()
                self.wfile.write(b'# TYPE s histogram\n# UNIT s seconds\ns_bucket{le="+Inf"} 17 1700000000.789 # {trace_id="KOO5"} 0.67\n# EOF\n')

            def log_message(self, *args):
                pass
        app = http.server.ThreadingHTTPServer(('127.0.0.1', 0), App)
        threading.Thread(target=app.serve_forever, daemon=True).start()
        self.addCleanup(app.server_close)
        self.addCleanup(app.shutdown)
        (port,) = free_ports(1)
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / 'prometheus.yml').write_text('global: {scrape_interval: 1m}\n')
        with open(folder / 'log', 'wb') as log:
            prometheus = subprocess.Popen(['prometheus', f'--config.file={folder}/prometheus.yml', f'--storage.tsdb.path={folder}/tsdb',
                                           f'--web.listen-address=127.0.0.1:{port}'], stdout=log, stderr=log)
        self.addCleanup(prometheus.wait)
        self.addCleanup(prometheus.terminate)
        self.start(f'''
[[static-discovery]]
  enabled = true
  id = "mine"
  targets = ["127.0.0.1:{port}", "127.0.0.1:{app.server_port}"]
[[scraper]]
  enabled = true
  name = "s"
  db = "prometheus"
  rp = "autogen"
  scrape-interval = "500ms"
  discoverer-service = "static-discovery"
  discoverer-id = "mine"
''', 'prometheus', 'up', 'instance')
        wait_for('both are up', lambda: [r['value'] for r in self.rows().values()] == [1, 1], 30)
        for task, measurement in (('app', 's_bucket'), ('prometheus', 'prometheus_build_info')):
            self.member.post('/tasks', {'id': task, 'dbrps': [{'db': 'prometheus', 'rp': 'autogen'}], 'status': 'enabled', 'script':
                                        f"stream|from().measurement('{measurement}').groupBy(*)|httpOut('out')"})

        def value(task):
            series = self.member.get(f'/tasks/{task}/out')['series']
            return series[0]['values'][-1] if series else None
        wait_for('a line with an exemplar and a time in seconds', lambda: value('app') == ['2023-11-14T22:13:20.789Z', 17])
        wait_for('a metric of Prometheus', lambda: (value('prometheus') or [0, 0])[1] == 1)

    def test_a_scrape_outlasts_a_change_of_targets_beside_a_discovery_that_hangs(self):
        began, found, over = threading.Event(), threading.Event(), threading.Event()
        values = iter([b'load 1\n'])  # Only the first scrape has a point.

        def respond_slowly(_):
            value = next(values, b'')
            began.set()
            found.wait(60)
            return 200, value
        slow, new, consul = (Endpoint(f) for f in (respond_slowly, lambda _: found.set() or 200, lambda _: over.wait(60) and 503))
        for end in slow.close, new.close, consul.close, over.set:
            self.addCleanup(end)
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        config = ''.join(f'[[{kind}]]\nenabled = true\nid = "{name}"\n{option}\n[[scraper]]\nenabled = true\nname = "{name}"\ndb = "d"\n'
                         f'rp = "autogen"\nscrape-interval = "{interval}"\ndiscoverer-service = "{kind}"\ndiscoverer-id = "{name}"\n'
                         for kind, name, interval, option in (('consul', 'hangs', '1s', f'address = "127.0.0.1:{consul.port}"'),
                                                              ('file-discovery', 'slow', '8s', f'files = ["{folder}/slow*.json"]'),
                                                              ('file-discovery', 'new', '200ms', f'files = ["{folder}/new*.json"]')))
        self.start(config, 'd', 'load', 'instance')
        for name, target, asked in ('slow', slow, began), ('new', new, found):
            (folder / f'{name}.json').write_text(json.dumps([{'targets': [f'127.0.0.1:{target.port}']}]))
            wait_for(f'the {name} target is asked', asked.is_set, 20)
        wait_for('the point of the first scrape', self.rows)

    @requires('namespaces')
    def test_discoveries(self):
        """By DNS (a dnsmasq that the server alone asks), Consul, Kubernetes, Marathon and Triton, as far as these are asked."""
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        certificate = self_signed(folder)
        srv, a, own, node, app, pod, kubelet, end, side = (self.serve({'/metrics': 'load 1\n'}) for _ in range(9))
        consul = self.serve({
            '/v1/catalog/services?dc=dc1': {'web': ['x'], 'other': []},
            '/v1/catalog/service/web?dc=dc1': [{'Address': '127.0.0.1', 'ServiceAddress': '', 'ServicePort': node},
                                               {'Address': '192.0.2.1', 'ServiceAddress': '127.0.0.1', 'ServicePort': own}]})
        marathon = self.serve({'/v2/apps/?embed=apps.tasks': {'apps': [{'id': '/a', 'tasks': [
            {'host': '127.0.0.1', 'ports': [app]}, {'host': '127.0.0.1', 'ports': []}]}]}})
        triton = self.serve({'/metrics': 'load 1\n', '/v1/discover': {'containers': [{'vm_uuid': 'vm1'}]}}, certificate)
        kubernetes = self.serve({
            '/api/v1/nodes?limit=250': {'items': [{'status': {'daemonEndpoints': {'kubeletEndpoint': {'Port': kubelet}}, 'addresses': [
                {'type': 'Hostname', 'address': 'n'}, {'type': 'InternalIP', 'address': '127.0.0.1'}]}}]},
            '/api/v1/namespaces/n/pods?limit=250': {'metadata': {'continue': 'next'}, 'items': []},
            '/api/v1/namespaces/n/pods?limit=250&continue=next': {'items': [{'status': {'podIP': '127.0.0.1'}, 'spec': {'containers': [
                {'name': 'a', 'ports': [{'containerPort': pod}]}, {'name': 'b'}]}}, {'status': {}, 'spec': {'containers': []}}]},
            '/apis/discovery.k8s.io/v1/endpointslices?limit=250': {'items': [{'ports': [{'port': end}], 'endpoints': [{'addresses': ['127.0.0.1']}]}]},
            '/api/v1/pods?limit=250': {'metadata': {'continue': 'next'}, 'items': []},
            '/api/v1/pods?limit=250&continue=next': {'items': [{'status': {'podIP': ip}, 'spec': {'containers': [{'ports': [{'containerPort': port}
                                                                                                     for port in (end, side)]}]}}
                                       for ip in ('127.0.0.1', '127.0.0.99')]}})
        nobody, = free_ports(1)
        resolver = f'127.{os.getpid() % 200 + 1}.7.53'
        (folder / 'resolv.conf').write_text(f'nameserver {resolver}\n')
        dns = subprocess.Popen(['dnsmasq', '--no-daemon', '--conf-file=/dev/null', '--no-hosts',
                                '--no-resolv', '--bind-interfaces', f'--listen-address={resolver}',
                                '--address=/test.lan/127.0.0.1', '--local=/gone.lan/', f'--srv-host=_metrics._tcp.test.lan,srv.test.lan,{srv}'],
                               stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.addCleanup(dns.wait)
        self.addCleanup(dns.terminate)

        def dns_listens():
            with socket.socket() as s:
                return s.connect_ex((resolver, 53)) == 0
        wait_for('dnsmasq listens', dns_listens)  # only the first failure of a discoverer is logged
        sections = {'dns': ['srv', 'a'], 'consul': ['c'], 'kubernetes': ['node', 'pod', 'endpoint'], 'marathon': ['m'], 'triton': ['t']}
        scrapers = ''.join(f'''
[[scraper]]
  enabled = true
  name = "{kind}-{name}"
  db = "prometheus"
  rp = "autogen"
  scrape-interval = "200ms"
  discoverer-service = "{kind}"
  discoverer-id = "{name}"
''' + (f'''  scheme = "https"
  ssl-ca = "{certificate[0]}"
  ssl-server-name = "127.0.0.1"
''' if kind == 'triton' else '') for kind, names in sections.items() for name in names)
        self.start(f'''{scrapers}
[[dns]]
  enabled = true
  id = "srv"
  record-names = ["_metrics._tcp.gone.lan", "_metrics._tcp.test.lan"]
  refresh-interval = "200ms"
[[dns]]
  enabled = true
  id = "a"
  record-names = ["a.test.lan"]
  type = "A"
  port = {a}
[[consul]]
  enabled = true
  id = "c"
  address = "127.0.0.1:{consul}"
  datacenter = "dc1"
  services = ["web"]
[[marathon]]
  enabled = true
  id = "m"
  servers = ["http://127.0.0.1:{nobody}", "http://127.0.0.1:{marathon}"]
[[triton]]
  enabled = true
  id = "t"
  endpoint = "127.0.0.1"
  dns-suffix = "test.lan"
  port = {triton}
  ssl-ca = "{certificate[0]}"
''' + ''.join(f'''
[[kubernetes]]
  enabled = true
  id = "{resource}"
  api-servers = ["http://127.0.0.1:{kubernetes}"]
  resource = "{resource}"
  namespace = "{'n' if resource == 'pod' else ''}"
''' for resource in sections['kubernetes']), 'prometheus', 'load', 'instance',
                   ['unshare', '--mount', 'sh', '-c', f'mount --bind {folder}/resolv.conf /etc/resolv.conf; exec "$@"', 'sh'])
        want = {f'srv.test.lan:{srv}', f'127.0.0.1:{a}', f'127.0.0.1:{own}', f'127.0.0.1:{node}', f'127.0.0.1:{app}', f'127.0.0.1:{pod}',
                f'127.0.0.1:{kubelet}', f'127.0.0.1:{end}', f'127.0.0.1:{side}', f'vm1.test.lan:{triton}'}
        wait_for('all targets', lambda: set(self.rows()) == want, 30)
        self.assertEqual(self.try_service('kubernetes', 'pod'), {'success': True, 'message': ''})
        self.assertEqual(self.try_service('dns', 'x')['message'], 'discoverer "x" is not enabled or does not exist')
        dns.terminate()
        wait_for('it is told', lambda: any('keeping the previous targets' in line and 'cannot resolve _metrics._tcp.test.lan' in line
                                           for line in self.member.log.read_text().splitlines()), 30)

    @soak_only
    def test_collectd(self):
        port, = free_ports(1)
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / 'users').write_text('# for this test\nme: secret\n')
        self.start(f'''
[collectd]
  enabled = true
  bind-address = "127.0.0.1:{port}"
  retention-policy = "autogen"
  typesdb = "{SERVERS}/usr/share/collectd/types.db"
  security-level = "sign"
  auth-file = "{folder}/users"
''', 'collectd', 'load_midterm', 'host')
        for level in ('None', 'Sign', 'Encrypt'):
            config = folder / f'{level}.conf'
            config.write_text(f'''
Hostname "{level}"
FQDNLookup false
BaseDir "{folder}"
PluginDir "{SERVERS}/usr/lib/collectd"
TypesDB "{SERVERS}/usr/share/collectd/types.db"
Interval 1
LoadPlugin load
LoadPlugin network
<Plugin network>
  <Server "127.0.0.1" "{port}">
    SecurityLevel {level}
    Username "me"
    Password "secret"
  </Server>
</Plugin>
''')
            process = subprocess.Popen(['collectd', '-f', '-C', config, '-P',
                                        folder / f'{level}.pid'], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
            self.addCleanup(process.wait)
            self.addCleanup(process.terminate)
        wait_for('what is signed or encrypted', lambda: set(self.rows()) == {'Sign', 'Encrypt'}, 60)
        wait_for('the one without is refused', lambda: 'values are not signed' in self.member.log.read_text(), 60)
        self.assertNotIn('None', self.rows())
        row = self.rows()['Sign']
        self.assertEqual(row['type'], 'load')
        self.assertGreaterEqual(row['value'], 0)


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], *sys.argv[3:]])
