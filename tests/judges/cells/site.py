"""One site twice: a single server, and the cells and the top of docs/examples/cells. Both get the same points through Kafka, and share an InfluxDB."""
import itertools
import random
import shutil
import signal
import threading
import time
from collections.abc import Iterator
from datetime import datetime
from pathlib import Path
from typing import Any

from cells_example import WITH_LABELS, install_cell, start_top
from cluster import Member, Sink
from kafka_broker import Broker
from members import DEFECT, STOP_WITHIN, Broken, call, wait_until
from real_influxdb import start_influxdb

from .judge import CLOCKED_TASK, Notification

PARTITIONS, HOSTS = 6, 18
PATIENCE = 150  # The seconds that a busy machine gets for whatever the judge waits for.
HEALTHY, WARM, HELD, BUSY = 5, 75, 85, 95  # At HELD, only its reset expression keeps the example's host_busy open.
SOURCE = '''dbrp "telegraf"."autogen"\nstream|from().measurement('cpu').groupBy('host')'''
ROUTE = ".id('{{ .TaskName }}/{{ .Tags.host }}').stateChangesOnly().topic('site')"
LEVELS = '|alert().warn(lambda: "v" > 70).crit(lambda: "v" > 90).message(\'{{ .ID }} has {{ .Fields.v }}\')'
TASKS = {'level': SOURCE + '''|eval(lambda: "usage_user").as('v')''' + LEVELS + ROUTE,
         'mean': SOURCE + "|window().period(4s).every(2s).align()|mean('usage_user').as('v')" + LEVELS + ROUTE,
         CLOCKED_TASK: SOURCE + '|deadman(0.0, 10s)' + ROUTE}
INFLUXDB = '[[influxdb]]\nenabled = true\ndefault = true\nname = "store"\nurls = ["http://127.0.0.1:8086"]\ndisable-subscriptions = true\n'


def make_story(chance: random.Random, levels: tuple[int, ...] = (HEALTHY, HEALTHY, WARM, HELD, BUSY, BUSY)) -> Iterator[int]:
    """Returns a host's value for each second. Some hosts change often, and others keep a level through several faults."""
    longest = chance.choice((6, 15, 50))
    while True:
        level = chance.choice(levels)
        yield from (level + chance.randrange(3) for _ in range(chance.randint(1, longest)))


class Site:
    """`stories` has the values of each live host. Host N writes to partition N % PARTITIONS."""

    def __init__(self, build: Path, folder: Path, timeout: str, forwards: bool) -> None:
        self.build, self.folder = build, folder
        self.changes = {'.unit(1m)': '.unit(300ms)', **({} if forwards else WITH_LABELS), 'timeout: 10m': f'timeout: {timeout}'}
        # The broker keeps the offsets of only one consumer group, so each side has its own.
        self.single_broker, self.cells_broker = Broker(PARTITIONS), Broker(PARTITIONS)
        self.single_pager, self.top_pager = Sink(), Sink()
        self.stories: dict[int, Iterator[int]] = {}
        self.start_time = self.seconds = 0  # The time of the first points, and the number of seconds that have their points.
        self.top = Member(build, folder, 'top')
        self.single = self.make_reader('single', 0, 1, self.single_broker)
        self.cells: list[Member] = []
        load = self.single.folder / 'load'
        (load / 'tasks/cpu_sums.tick').unlink()
        (load / 'handlers/top.yaml').write_text(f"topic: site\nid: pager\nkind: post\noptions: {{url: '{self.single_pager.url}'}}\n")

    def make_reader(self, name: str, number: int, count: int, broker: Broker) -> Member:
        member = Member(self.build, self.folder, name)
        shutil.rmtree(member.folder / 'load', ignore_errors=True)
        member.set_influxdb(INFLUXDB)
        load = install_cell(member, number, self.changes | {'kafka:9092': f'127.0.0.1:{broker.server_address[1]}',
                                                            'http://top:9092': self.top.url, 'cells = 4': f'cells = {count}'})
        for task, script in TASKS.items():
            (load / f'tasks/{task}.tick').write_text(script)
        return member

    def start(self, count: int) -> None:
        start_influxdb('127.0.0.1', 'telegraf', self.folder)
        start_top(self.top, {'http://pager/alerts': self.top_pager.url})
        self.start_server(self.single)
        self.start_cells(count)
        self.wait_until_reading(self.single)
        self.start_time = int(time.time()) + 1
        threading.Thread(target=self.feed, daemon=True).start()

    def feed(self) -> None:
        """A late round is still sent with its own time, so that a busy machine does not change the data."""
        for now in itertools.count(self.start_time):
            time.sleep(max(now - time.time(), 0))
            lines = {host: f'cpu,cpu=cpu-total,dc=a,host=h{host} usage_user={next(story)} {now}000000000' for host, story in dict(self.stories).items()}
            for number, broker in itertools.product(range(PARTITIONS), (self.single_broker, self.cells_broker)):
                if messages := [line for host, line in lines.items() if host % PARTITIONS == number]:
                    broker.partitions[number].send(*messages)
            threading.Thread(target=call, args=('127.0.0.1', 'POST', '/write?db=telegraf', '\n'.join(lines.values()), 8086), daemon=True).start()
            self.seconds += 1

    def pass_seconds(self, seconds: int) -> None:
        end = self.seconds + seconds
        wait_until('the hosts write', lambda: self.seconds >= end, PATIENCE)

    # Servers

    def start_server(self, member: Member) -> None:
        member.start(wait=False)
        wait_until(f'{member.hostname} starts', lambda: member.answers() and call('127.0.0.1', 'GET', '/ready', port=member.http)[0] == 200, PATIENCE)

    def end_server(self, member: Member, how: signal.Signals = signal.SIGTERM) -> None:
        if member.process.poll() is not None:
            raise Broken(f'{member.hostname} ended by itself with {member.process.returncode}: {member.tail()}')
        member.process.send_signal(how)
        wait_until(f'{member.hostname} stops', lambda: member.process.poll() is not None, STOP_WITHIN)
        if member.process.returncode and how != signal.SIGKILL:
            raise Broken(f'{member.hostname} stops with exit code {member.process.returncode}')

    def wait_until_reading(self, member: Member) -> None:
        """A server commits its offsets only after it has read back the past of its new partitions."""
        wait_for_server(f'{member.hostname} commits', lambda: member.stats('kapacitor_kafka_input')['commit_timestamp_seconds'])

    def start_cells(self, count: int) -> None:
        """Starts the cells with this number in their configuration. Each has the data_dir that it had before, if that still exists."""
        self.cells = [self.make_reader(f'cell{number}', number, count, self.cells_broker) for number in range(count)]
        for cell in self.cells:
            self.start_server(cell)
        for cell in self.cells:
            self.wait_until_reading(cell)

    def stop_cells(self) -> None:
        """Follows docs/operation/scaling.md, by which no notification should be waiting."""
        for cell in self.cells:
            wait_for_server(f'{cell.hostname} has delivered', lambda c=cell: c.stats('kapacitor_alerts')['pending'] == 0)
        for cell in self.cells:
            self.end_server(cell)

    def list_defects(self) -> list[str]:
        return [f'{log.parent.name}: {defect}' for log in self.folder.glob('*/stderr.log') for defect in DEFECT.findall(log.read_text(errors='replace'))]


def wait_for_server(what: str, condition: Any) -> None:
    """Polls twice a second, because each request of the judge costs the server processor time."""
    wait_until(what, lambda: condition() or time.sleep(0.4), PATIENCE)


def list_open_alerts(server: Member) -> dict[str, dict[str, Any]]:
    """Returns the open alerts of the hosts by the IDs that their rules have given them."""
    return {alert['tags'].get('alert_id', alert['id']): alert for alert in server.get('/alerts/events?state=free,taken&filter=host%3Dh*')['events']}


def list_notifications(pager: Sink) -> list[Notification]:
    """Leaves out the top's own rules and the problems of servers."""
    found = []
    for delivery in pager.all():
        event = delivery.event
        tags = (event['data']['series'] or [{}])[0].get('tags', {})
        if tags.get('host', '').startswith('h'):
            found.append(Notification(tags.get('alert_id', event['id']), event['level'], datetime.fromisoformat(event['time']).timestamp(),
                                      (event['message'], event['duration'] / 1e9, event['previousLevel']), delivery.at))
    return found
