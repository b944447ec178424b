"""The stacks that are compared. A node is the programs of one machine; it has a loopback address and a user ID of its own."""
import abc
import json
import re
import time
import urllib.request
from pathlib import Path
from typing import Any

import workload

HOOK_PORT = 8000
HOOK = f'http://127.0.0.1:{HOOK_PORT}/'

Programs = dict[str, list[str]]
Notification = tuple[str, str, bool]    # rule, host, whether it fires


def address(node: int) -> str:
    return f'127.0.0.1{node}'


def save(path: Path, content: object) -> Path:
    path.write_text(content if isinstance(content, str) else json.dumps(content))    # JSON is YAML.
    return path


def save_shared_rules(folder: Path, **group_settings: object) -> Path:
    """All nodes get one path, as in a real deployment. Prometheus and vmalert derive the moment of a group's evaluation from the
    path, so with several paths the replicas would take turns, and alert sooner."""
    path = folder.parent / 'rules.yml'
    return path if path.exists() else save(path, workload.rule_file(workload.INTERVAL * 1000, **group_settings))


def make_prometheus_command(node: int, folder: Path, config: object) -> list[str]:
    return ['prometheus', f'--config.file={save(folder / "prometheus.yml", config)}', f'--storage.tsdb.path={folder}/tsdb',
            f'--web.listen-address={address(node)}:9089', '--web.enable-remote-write-receiver']


class Stack(abc.ABC):
    write: tuple[int, str]      # port and path for remote write

    def __init__(self, nodes: list[int], kapacitord: Path) -> None:
        self.nodes, self.kapacitord = nodes, kapacitord

    @abc.abstractmethod
    def programs(self, node: int, folder: Path) -> Programs:
        """Writes the configuration of a node, and returns its commands."""

    @abc.abstractmethod
    def notifications(self, body: Any) -> list[Notification]:
        """Reads a request to the web hook."""

    def define(self) -> None:
        """Adds the rules, unless they are part of the configuration."""


class WithAlertmanager(Stack):
    def alertmanager(self, node: int, folder: Path) -> list[str]:
        """It notifies at once, of each alert by itself. A group_interval below its peer timeouts (30 s) would cause repeats."""
        config = {'route': {'receiver': 'hook', 'group_by': ['...'], 'group_wait': '0s', 'group_interval': '1m', 'repeat_interval': '4h'},
                  'receivers': [{'name': 'hook', 'webhook_configs': [{'url': HOOK, 'send_resolved': True}]}]}
        return ['prometheus-alertmanager', f'--config.file={save(folder / "alertmanager.yml", config)}', f'--storage.path={folder}/am',
                f'--web.listen-address={address(node)}:9093', f'--cluster.listen-address={address(node)}:9094',
                f'--cluster.advertise-address={address(node)}:9094', *(f'--cluster.peer={address(n)}:9094' for n in self.nodes if n != node)]

    def notifications(self, body: Any) -> list[Notification]:
        return [(a['labels']['alertname'], a['labels'].get('instance', ''), a['status'] == 'firing') for a in body['alerts']]


class Prometheus(WithAlertmanager):
    write = 9089, '/api/v1/write'

    def programs(self, node: int, folder: Path) -> Programs:
        """With the default grace period a restart would reset each `for` below 10 minutes."""
        config = {'global': {'evaluation_interval': f'{workload.INTERVAL}s'},
                  'rule_files': [str(save_shared_rules(folder))],
                  'alerting': {'alertmanagers': [{'static_configs': [{'targets': [f'{address(n)}:9093' for n in self.nodes]}]}]}}
        return {'prometheus': [*make_prometheus_command(node, folder, config), '--rules.alert.for-grace-period=1s'],
                'alertmanager': self.alertmanager(node, folder)}


class Victoria(WithAlertmanager):
    write = 8428, '/api/v1/write'

    def programs(self, node: int, folder: Path) -> Programs:
        """vmalert restores its alerts only at its start, so it waits for the database. Alerts expire as late as those of Prometheus."""
        url = f'http://{address(node)}:8428'
        return {'victoria-metrics': ['victoria-metrics', f'-httpListenAddr={address(node)}:8428', f'-storageDataPath={folder}/vm',
                                     '-search.latencyOffset=1s'],
                'vmalert': ['sh', '-c', 'until curl -sf "$0/health"; do sleep 0.2; done; exec "$@"', url,
                            'vmalert', f'-httpListenAddr={address(node)}:8880', f'-rule={save_shared_rules(folder, eval_alignment=False)}',
                            f'-datasource.url={url}', '-rule.evalDelay=1s', f'-remoteRead.url={url}',
                            f'-remoteWrite.url={url}', '-remoteWrite.flushInterval=1s', '-rule.resendDelay=1m',
                            *(f'-notifier.url=http://{address(n)}:9093' for n in self.nodes)],
                'alertmanager': self.alertmanager(node, folder)}


class Kapacitor(Stack):
    write = 9092, '/api/v1/prom/write?db=prometheus'

    def programs(self, node: int, folder: Path) -> Programs:
        here = address(node)
        config = f'''hostname = "{here}"
data_dir = "{folder}/data"
[http]
bind-address = "{here}:9092"
auth-enabled = false
log-enabled = false
[logging]
level = "INFO"
[cluster]
bind-address = "{here}:9090"
join = {json.dumps([f"{address(n)}:9091" for n in self.nodes])}
shared-secret = "{"0123456789abcdef" * 4}"
[rpc]
bind-address = "{here}:9091"
[[influxdb]]
enabled = false
'''
        return {'kapacitord': [str(self.kapacitord), '-config', str(save(folder / 'kapacitor.conf', config))]}

    def post(self, path: str, body: object) -> None:
        urllib.request.urlopen(f'http://{address(1)}:9092/kapacitor/v1{path}', json.dumps(body).encode(), timeout=20).close()

    def define(self) -> None:
        self.post('/alerts/topics/bench/handlers', {'id': 'hook', 'kind': 'post', 'options': {'url': HOOK}})
        for name, script in workload.scripts():
            self.post('/tasks', {'id': name, 'type': 'stream', 'script': script, 'status': 'enabled',
                                 'dbrps': [{'db': 'prometheus', 'rp': 'autogen'}]})
        time.sleep(3)

    def notifications(self, body: Any) -> list[Notification]:
        return [(body['id'].split()[0], host, body['level'] != 'OK') for host in re.findall(r'instance="?(\w+)', body['id'])]


class RuleFiles(Kapacitor):
    """The cluster evaluates the peers' rule file. Each node has a Prometheus without rules as its store."""
    write = Prometheus.write
    settings = 'settle-time = "30s"\n'     # The queues of the writers fill the gaps of a store.
    interval_ms = 1000 * workload.INTERVAL

    def programs(self, node: int, folder: Path) -> Programs:
        programs = super().programs(node, folder)
        (folder / 'load/rules').mkdir(parents=True, exist_ok=True)
        save(folder / 'load/rules/bench.yml', workload.rule_file(self.interval_ms))
        urls = [f'http://{address(n)}:9089' for n in sorted(self.nodes, key=lambda n: n != node)]
        with open(folder / 'kapacitor.conf', 'a') as config:
            config.write(f'[load]\nenabled = true\ndir = "{folder}/load"\n'
                         f'[[prometheus]]\nurls = {json.dumps(urls)}\n{self.settings}')
        return {'prometheus': make_prometheus_command(node, folder, {}), **programs}

    def define(self) -> None:
        self.post('/alerts/topics/alertmanager/handlers', {'id': 'hook', 'kind': 'post', 'options': {'url': HOOK}})

    def notifications(self, body: Any) -> list[Notification]:
        return super().notifications(body | {'id': body['id'].replace('{', ' ')})


class FastRuleFiles(RuleFiles):
    """The cluster makes each query once, so at a third of the interval it makes as many as three Prometheus. Like them, it has no offset."""
    settings = RuleFiles.settings + 'query-offset = "0s"\n'
    interval_ms = RuleFiles.interval_ms // 3


STACKS: dict[str, type[Stack]] = {'kapacitor': Kapacitor, 'rule-files': RuleFiles, 'fast-rule-files': FastRuleFiles,
                                  'prometheus': Prometheus, 'victoria': Victoria}
