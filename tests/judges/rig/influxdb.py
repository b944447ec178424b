"""A stand-in for InfluxDB 1.x: members subscribe to it, and it sends them what is written to it, as the real one does."""
import contextlib
import itertools
import json
import queue
import re
import threading
from urllib.parse import parse_qs, urlsplit

from endpoint import Endpoint, Request, Response
from members import call
from network import HUB

WRITERS, BUFFER, TIMEOUT = 40, 1000, 30     # of each subscription: threads, batches, seconds; InfluxDB's defaults
NAME = r'"?([^\s".]+)"?'
CREATE = re.compile(rf'CREATE SUBSCRIPTION {NAME} ON {NAME}\.{NAME} DESTINATIONS (ALL|ANY) (.+)')
DROP = re.compile(rf'DROP SUBSCRIPTION {NAME} ON {NAME}\.{NAME}')


class Subscription:
    """Each batch is sent to one destination after the other, once. Behind those that hang others wait; what finds no room is
    dropped. All writers share the turn: when several are busy, a batch may miss a destination, as with the real one."""

    def __init__(self, mode: str, destinations: list[str], addresses: dict[str, str]) -> None:
        self.mode, self.destinations, self.addresses = mode, destinations, addresses
        self.batches: queue.Queue[bytes] = queue.Queue(BUFFER)
        self.turn = itertools.cycle(destinations)
        for _ in range(WRITERS):
            threading.Thread(target=self.write, daemon=True).start()

    def write(self) -> None:
        while True:
            batch = self.batches.get()
            for _ in self.destinations:
                if self.send(next(self.turn), batch) and self.mode == 'ANY':
                    break
            self.batches.task_done()

    def send(self, destination: str, batch: bytes) -> bool:
        url = urlsplit(destination)
        name, _, port = url.netloc.rpartition('@')[2].partition(':')
        return call(self.addresses[name], 'POST', f'{url.path}/write?db=telegraf&rp=autogen', batch, int(port), TIMEOUT,
                    headers={'User-Agent': 'InfluxDBClient'})[0] == 204


class InfluxDB:
    def __init__(self, addresses: dict[str, str], databases: list[str]) -> None:
        self.addresses, self.databases = addresses, databases
        self.subscriptions: dict[tuple[str, ...], Subscription] = {}        # by name, database and policy
        Endpoint(self.query, addresses[HUB], 8086)

    def query(self, request: Request) -> Response:
        statement = parse_qs(urlsplit(request.path).query).get('q', [''])[0]
        return 200, json.dumps({'results': [{'series': self.execute(statement)}]}).encode()

    def write(self, batch: bytes) -> None:
        for subscription in list(self.subscriptions.values()):
            with contextlib.suppress(queue.Full):
                subscription.batches.put_nowait(batch)

    def waiting(self) -> bool:
        return any(subscription.batches.unfinished_tasks for subscription in list(self.subscriptions.values()))

    def execute(self, statement: str) -> list[dict]:
        if found := CREATE.match(statement):
            destinations = re.findall("'(.+?)'", found[5])
            self.subscriptions[found.groups()[:3]] = Subscription(found[4], destinations, self.addresses)
        elif found := DROP.match(statement):
            self.subscriptions.pop(found.groups(), None)
        elif statement == 'SHOW DATABASES':
            return [{'name': 'databases', 'columns': ['name'], 'values': [[name] for name in self.databases]}]
        elif statement.startswith('SHOW RETENTION POLICIES'):
            return [{'columns': ['name', 'default'], 'values': [['autogen', True]]}]
        elif statement == 'SHOW SUBSCRIPTIONS' and self.subscriptions:
            return [{'name': 'telegraf', 'columns': ['retention_policy', 'name', 'mode', 'destinations'],
                     'values': [[rp, name, s.mode, s.destinations] for (name, _, rp), s in self.subscriptions.items()]}]
        return []
