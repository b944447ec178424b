"""Debian's Prometheus, node_exporter, VictoriaMetrics and Alertmanager for tests, an exporter whose series a test sets, and a mock store."""
import json
import pathlib
import signal
import subprocess
import urllib.parse
import urllib.request

from cluster import Failed, free_ports, wait_for
from endpoint import Endpoint


class Exporter(Endpoint):
    """`series` maps `name{labels}` to a value."""
    header_lines = 'Content-Type: text/plain; version=0.0.4\r\n'  # Prometheus 3 requires it.

    def __init__(self):
        self.series = {}
        super().__init__(lambda _: (200, ''.join(f'{name} {value}\n' for name, value in dict(self.series).items()).encode()))


class MockStore(Endpoint):
    """The query API of Prometheus. `evaluate(expression, time)` returns the labels of each series, or a whole response as a tuple."""

    def __init__(self, evaluate, host='127.0.0.1'):
        self.evaluate, self.warnings = evaluate, []
        self.flags = None  # the response to /api/v1/status/flags, which not all stores have
        super().__init__(self.query, host)

    def query(self, request):
        if request.path.endswith('/status/flags'):
            return 404 if self.flags is None else (200, json.dumps({'status': 'success', 'data': self.flags}).encode())
        form, warnings = dict(urllib.parse.parse_qsl(request.body.decode())), self.warnings
        found = self.evaluate(form['query'], float(form['time']))
        if isinstance(found, tuple):
            return found
        result = [{'metric': labels, 'value': [float(form['time']), '1']} for labels in found]
        return 200, json.dumps({'status': 'success', 'warnings': warnings, 'data': {'resultType': 'vector', 'result': result}}).encode()


class Server:
    def __init__(self, folder):
        self.folder = pathlib.Path(folder)
        self.folder.mkdir()
        self.address = f'127.0.0.1:{free_ports(1)[0]}'
        self.url = f'http://{self.address}'
        self.config, self.data = self.folder / 'config.yml', self.folder / 'data'
        self.process = None

    def start(self):
        with open(self.folder / 'log', 'ab') as log:
            self.process = subprocess.Popen(self.make_command(), stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        return self

    def kill(self):
        self.process.kill()
        self.process.wait()

    def get(self, path, **parameters):
        try:
            with urllib.request.urlopen(f'{self.url}{path}?{urllib.parse.urlencode(parameters)}', timeout=25) as response:
                return json.load(response)
        except OSError as e:
            raise Failed(f'{path}: {e}') from e


class NodeExporter(Server):
    """Reports this machine's processors, memory and root file system. That is included even in a container, where it is an overlay."""

    @property
    def port(self):
        return int(self.address.rpartition(':')[2])

    def make_command(self):
        return ['prometheus-node-exporter', f'--web.listen-address={self.address}', '--collector.disable-defaults', '--collector.cpu',
                '--collector.meminfo', '--collector.filesystem', '--collector.filesystem.fs-types-exclude=^$',
                '--collector.filesystem.mount-points-exclude=^/.']


class Prometheus(Server):
    """Scrapes the exporter, and evaluates its rules, once a second. It posts alerts to the address `alertmanager`."""

    def __init__(self, folder, exporter, alertmanager=None, rules=(), external_labels=None, remote_read=None):
        super().__init__(folder)
        config = {'global': {'scrape_interval': '1s'},
                  'scrape_configs': [{'job_name': 'test', 'static_configs': [
                      {'targets': [f'127.0.0.1:{exporter.port}'], 'labels': {'instance': 'one'}}]}]}
        if alertmanager:
            config['global'] |= {'evaluation_interval': '1s', 'external_labels': external_labels or {}}
            config |= {'rule_files': ['rules.yml'], 'alerting': {'alertmanagers': [{'static_configs': [{'targets': [alertmanager]}]}]}}
        if remote_read:
            config['remote_read'] = [{'url': f'{remote_read.url}/api/v1/read', 'read_recent': True}]
        self.config.write_text(json.dumps(config))
        self.set_rules(rules)

    def make_command(self):
        return ['prometheus', f'--config.file={self.config}', f'--storage.tsdb.path={self.data}', f'--web.listen-address={self.address}',
                '--scrape.discovery-reload-interval=100ms']

    def set_rules(self, rules):
        (self.folder / 'rules.yml').write_text(json.dumps({'groups': [{'name': 'test', 'rules': list(rules)}]}))
        if self.process:
            self.process.send_signal(signal.SIGHUP)

    def wait_for_series(self, expression, count):
        wait_for(f'{count} series of {expression}', lambda: len(self.get('/api/v1/query', query=expression)['data']['result']) == count, 60)


class VictoriaMetrics(Prometheus):
    def make_command(self):
        return ['victoria-metrics', f'-promscrape.config={self.config}', f'-storageDataPath={self.data}', f'-httpListenAddr={self.address}',
                '-search.latencyOffset=1s']


class Alertmanager(Server):
    """Posts each alert on its own to a webhook."""

    def __init__(self, folder, webhook, wait, interval):
        super().__init__(folder)
        self.config.write_text(json.dumps({'route': {'receiver': 'hook', 'group_by': ['...'], 'group_wait': wait, 'group_interval': interval},
                                           'receivers': [{'name': 'hook', 'webhook_configs': [{'url': webhook}]}]}))

    def make_command(self):
        return ['prometheus-alertmanager', f'--config.file={self.config}', f'--storage.path={self.data}', '--cluster.listen-address=',
                f'--web.listen-address={self.address}']
