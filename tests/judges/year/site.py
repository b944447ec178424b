"""The example site of the manual: its members, the hosts that report to them, and the services that receive its pages."""
import json
import re
import shutil
import time
from collections.abc import Iterable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from endpoint import Endpoint, Request, Response
from members import API, Broken, Cluster, Member, wait_until
from network import HUB

from .clock import WEEK, Clock
from .gaps import RULES
from .judge import PAGERDUTY, Page

EXAMPLE = Path(__file__).resolve().parents[3] / 'docs/examples/site'
PEOPLE = ('ann', 'ben')
URGENT = 5  # the priority of ntfy that rings a phone
PATIENCE = 60  # real seconds for a request


@dataclass
class Host:
    name: str
    team: str
    is_up: bool = True
    memory: float = 50
    volumes: dict[str, float] = field(default_factory=lambda: {'/': 50})
    units: dict[str, str] = field(default_factory=lambda: {'ssh.service': 'active'})

    def make_report(self, second: int) -> str:
        """Returns the lines that Telegraf would write. Every rule of the site gets data."""
        tags = f'dc=ams,host={self.name},team={self.team}'
        lines = [f'system,{tags} load1=0.5,n_cpus=4i',
                 f'mem,{tags} used_percent={self.memory:.2f}',
                 f'cpu,{tags},cpu=cpu-total usage_idle=80',
                 f'net,{tags},interface=eth0 err_in=0i',
                 f'http_response,{tags},server=shop,result=success result_code=0i',
                 f'x509_cert,{tags},source=shop,common_name=shop expiry={8 * WEEK}i',
                 *(f'disk,{tags},path={path} used_percent={used}' for path, used in self.volumes.items()),
                 *(f'systemd_units,{tags},name={name},active={state} active_code=0i' for name, state in self.units.items())]
        return ''.join(f'{line} {second}\n' for line in lines)


def make_settings(url: str) -> str:
    """Returns the example's configuration without logins, addresses and heartbeat, and with its services at `url`."""
    sections = re.split(r'(?m)^(?=\[)', (EXAMPLE / 'kapacitor.conf').read_text())
    kept = ('[logging]', '[alert]', '[task]', '[[slack]]', '[pagerduty2]', '[ntfy]')
    text = re.sub(r'https://(\w+)\.example\.org', rf'{url}\1', ''.join(section for section in sections if section.startswith(kept)))
    influxdb = f'[[influxdb]]\nenabled = true\ndisable-subscriptions = true\nurls = ["{url}"]\n'
    return influxdb + text.replace('[pagerduty2]\n', f'[pagerduty2]\nurl = "{url}pagerduty"\n')


class Site:
    def __init__(self, build: Path, folder: Path, size: int, clock: Clock) -> None:
        self.clock, self.cluster = clock, Cluster(build, folder, size, disk_mb=4096)  # Data in memory need no syncs.
        self.members = self.cluster.members
        self.pages: list[Page] = []
        self.repository = shutil.copytree(EXAMPLE, folder / 'site', copy_function=shutil.copyfile)
        for name, script in RULES.items():
            self.write_rule(name, script)
        rules = '|'.join(['queue', *(script.stem for script in self.repository.glob('tasks/*.tick'))])
        self.queue: dict[str, float] | None = {}  # InfluxDB's value for each host, or None while it fails
        self.alert_pattern = re.compile(rf'\b(?:{rules}):[\w/.:-]*\w')
        self.notifications = open(folder / 'notifications', 'w', buffering=1)
        self.services = Endpoint(self.receive, self.cluster.network.address[HUB])
        for member in self.members:
            member.environment = clock.environment

    def write_rule(self, name: str, script: str) -> None:
        (self.repository / f'tasks/{name}.tick').write_text(f'dbrp "telegraf"."autogen"\n{script}\n')

    def respond_as_influxdb(self, request: Request) -> Response:
        """Only the measurement `queue` has data. A failure concerns only its queries."""
        values = self.queue if 'autogen.queue' in request.path + request.body.decode() else {}
        if values is None:
            return 503, b'{"error": "unavailable"}'
        now = time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime(self.clock.now()))
        series = [{'name': 'queue', 'tags': {'host': host, 'team': 'web'}, 'columns': ['time', 'value'], 'values': [[now, value]]}
                  for host, value in values.items()]
        return 200, json.dumps({'results': [{'statement_id': 0, 'series': series}]}).encode()

    def receive(self, request: Request) -> Response:
        """Responds for Slack, PagerDuty and ntfy, and notes the pages. A combined push names several alerts."""
        if request.path.startswith(('/query', '/ping')):
            return self.respond_as_influxdb(request)
        message, now = json.loads(request.body), self.clock.now()
        self.notifications.write(f'{now:.1f} {request.sender} {request.path} {json.dumps(message)}\n')
        if request.path == '/pagerduty':
            if message['event_action'] == 'trigger':
                self.pages.append(Page(now, PAGERDUTY, (message['dedup_key'],)))
            return 202, b'{}'
        if message.get('topic') in PEOPLE and message.get('priority') == URGENT:
            title = message.get('title', '')
            alerts = set(self.alert_pattern.findall(f'{title} {message.get("message", "")}')) or {title}
            self.pages.append(Page(now, message['topic'], tuple(sorted(alerts))))
        return 200, b'ok'

    def start(self) -> None:
        self.clock.run_during(lambda: self.cluster.form(make_settings(self.services.url)))
        self.wait_until_ready()
        self.apply()

    def stop(self) -> None:
        for member in self.members:
            self.clock.run_during(member.stop)

    def restart(self, member: Member) -> None:
        self.clock.run_during(member.stop)
        self.clock.run_during(member.start)
        self.wait_until_ready()

    def wait_until_ready(self) -> None:
        def are_ready() -> bool:
            return all(member.call('GET', '/ready')[0] == 200 for member in self.members)
        self.clock.run_during(lambda: wait_until('the members are ready', are_ready, PATIENCE))

    def run_client(self, *arguments: str) -> None:
        self.clock.run_during(lambda: self.members[0].must('kapacitor', *arguments))

    def apply(self) -> None:
        self.run_client('apply', '-prune', str(self.repository))

    def write(self, hosts: Iterable[Host], further_lines: str = '') -> None:
        """Writes one report of each running host, and the further lines, to the first member that accepts it."""
        def is_accepted() -> bool:
            return any(member.call('POST', '/write?db=telegraf&rp=autogen&precision=s', lines, timeout=PATIENCE)[0] == 204
                       for member in self.members)
        second = int(self.clock.now())
        lines = ''.join(host.make_report(second) for host in hosts if host.is_up) + further_lines
        for member in self.members:
            member.check_alive()
        self.clock.run_during(lambda: wait_until('a member accepts data', is_accepted, PATIENCE))

    def call(self, member: Member, method: str, path: str, body: Any = None) -> str:
        status, text = self.clock.run_during(lambda: member.call(method, API + path, body, timeout=PATIENCE))
        if status // 100 != 2:
            raise Broken(f'{method} {path} at {member.name}: {status} {text}')
        return text

    def list_open_alerts(self, member: Member | None = None) -> list[dict[str, Any]]:
        return json.loads(self.call(member or self.members[0], 'GET', '/alerts/events?limit=1000'))['events']

    def get_figures(self, member: Member) -> dict[str, Any]:
        return json.loads(self.call(member, 'GET', '/alerts/report/figures?last=400d'))

    def acknowledge(self, alert: dict[str, Any]) -> None:
        request = {'by': PEOPLE[0], 'if-free': True, 'alerts': [{'topic': alert['topic'], 'id': alert['id']}]}
        self.call(self.members[0], 'POST', '/alerts/take', request)
