"""The two servers, a client for each, and what answers them: an InfluxDB and the endpoint of all notifications."""
import asyncio
import datetime
import gzip
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import time
import urllib.parse
from collections.abc import Callable
from typing import Any

from scripts import Case

API = '/kapacitor/v1'
LENGTH = re.compile(rb'content-length: *(\d+)', re.I)

CONFIG = '''hostname = "127.0.0.1"
data_dir = "{folder}/data"
[http]
bind-address = "127.0.0.1:{port}"
log-enabled = false
[logging]
file = "{folder}/log"
level = "ERROR"
[reporting]
enabled = false
[stats]
enabled = false
[storage]
boltdb = "{folder}/data/kapacitor.db"
[replay]
dir = "{folder}/data/replay"
[task]
dir = "{folder}/data/tasks"
fill = false  # The reference starts its tasks without past data.
[udf.functions.scale]
socket = "{functions}/scale"
timeout = "30s"
[udf.functions.newest]
socket = "{functions}/newest"
timeout = "30s"
[[influxdb]]
enabled = true
default = true
name = "mock"
urls = ["http://127.0.0.1:{mock}"]
disable-subscriptions = true
'''
CLUSTER = '''[cluster]
bind-address = "127.0.0.1:{cluster}"
[rpc]
bind-address = "127.0.0.1:{rpc}"
'''


# ---- what answers the servers ----

class Connection(asyncio.Protocol):
    """One connection of a server to the mock. Requests are parsed by hand: there are hundreds for each case."""

    def __init__(self, answer: Callable[[str, bytes], tuple[int, bytes]]) -> None:
        self.answer, self.data = answer, b''

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        assert isinstance(transport, asyncio.Transport)
        self.transport = transport

    def data_received(self, data: bytes) -> None:
        self.data += data
        while (end := self.data.find(b'\r\n\r\n')) >= 0:
            head = self.data[:end]
            body, rest = self.body(head, self.data[end + 4:])
            if body is None:
                return
            self.data = rest
            self.respond(head, body)

    def body(self, head: bytes, data: bytes) -> tuple[bytes | None, bytes]:
        """The body and what follows it; None while it is incomplete."""
        if length := LENGTH.search(head):
            n = int(length[1])
            if len(data) < n and b'100-continue' in head and not data:
                self.transport.write(b'HTTP/1.1 100 Continue\r\n\r\n')
            return (data[:n], data[n:]) if len(data) >= n else (None, b'')
        if b'chunked' not in head:
            return b'', data
        out = b''
        while b'\r\n' in data:
            size, data = data.split(b'\r\n', 1)
            n = int(size, 16)
            if len(data) < n + 2:
                break
            out, data = out + data[:n], data[n + 2:]
            if n == 0:
                return out, data
        return None, b''

    def respond(self, head: bytes, body: bytes) -> None:
        if b'Content-Encoding: gzip' in head:
            body = gzip.decompress(body)
        method, path, _ = head.split(b' ', 2)
        status, text = self.answer(path.decode(), body)
        self.transport.write(b'HTTP/1.1 %d OK\r\nContent-Type: application/json\r\nX-Influxdb-Version: 1.8.10\r\n' % status
                             + (b'' if status == 204 else b'Content-Length: %d\r\n' % len(text)) + b'\r\n'
                             + (b'' if method == b'HEAD' else text))


class Mock:
    """Keeps what a server sends for each case, and answers its queries from the data of the case."""

    def __init__(self) -> None:
        self.cases: dict[str, Case] = {}
        self.sent: dict[str, dict[str, list[bytes]]] = {}
        self.last: dict[str, float] = {}

    def begin(self, name: str, case: Case) -> None:
        self.cases[name], self.sent[name], self.last[name] = case, {}, 0

    def forget(self, name: str) -> None:
        del self.cases[name], self.sent[name], self.last[name]

    def keep(self, name: str, sink: str, body: bytes) -> None:
        if name in self.sent:
            self.sent[name].setdefault(sink, []).append(body.replace(name.encode(), b'CASE'))
            self.last[name] = time.monotonic()

    def answer(self, path: str, body: bytes) -> tuple[int, bytes]:
        if path.startswith('/sink/'):
            _, _, name, sink = path.split('/')
            self.keep(name, sink, body)
            return 200, b'{}'
        url = urllib.parse.urlsplit(path)
        query = urllib.parse.parse_qs(url.query)
        if url.path.endswith('write'):
            self.keep(query['db'][0], f"influx {query.get('rp')} {query.get('precision')}", body)
            return 204, b''
        if not url.path.endswith('query'):
            return 204, b''
        text = (query.get('q') or urllib.parse.parse_qs(body.decode()).get('q') or [''])[0]
        source = re.search(r'FROM "?(\w+)"?\."?rp"?\."?(\w+)"?', text)
        case = self.cases.get(source[1]) if source else None
        series = select(case, source[2], text) if source and case else []
        return 200, json.dumps({'results': [{'statement_id': 0, **({'series': series} if series else {})}]}).encode()


def stamp(ns: int) -> str:
    text = datetime.datetime.fromtimestamp(ns // 10**9, datetime.timezone.utc).strftime('%Y-%m-%dT%H:%M:%S')
    return text + (f'.{ns % 10**9:09}'.rstrip('0') if ns % 10**9 else '') + 'Z'


def nanoseconds(text: str) -> int:
    seconds, _, rest = text.rstrip('Z').partition('.')
    return int(datetime.datetime.fromisoformat(seconds + '+00:00').timestamp()) * 10**9 + int(rest.ljust(9, '0'))


def value(kind: str, text: str) -> object:
    return text == 'true' if kind == 'b' else {'f': float, 'i': int, 's': str}[kind](text)


def select(case: Case, measurement: str, text: str) -> list[dict[str, Any]]:
    """What InfluxDB answers. The measurement "feed" has all points, each with its own tags."""
    feed = measurement == 'feed'
    points = case['data']
    if not feed:
        start, stop = (nanoseconds(t) for t in re.findall(r"time (?:>=|<) '([^']+)'", text))
        points = [p for p in points if p[0] == measurement and start <= p[3] < stop]
    group = re.search(r'GROUP BY (.*?)(?: fill|$)', text)
    dimensions = [d.strip(' "') for d in group[1].split(',')] if group else []
    if dimensions == ['*']:
        dimensions = sorted({k for p in case['data'] if p[0] == measurement for k in p[1]})
    series: dict[tuple[str, tuple[tuple[str, str], ...]], list[tuple[int, dict[str, object]]]] = {}
    for name, tags, fields, at in points:
        key = tags if feed else {d: tags.get(d, '') for d in dimensions}
        row: dict[str, object] = {**{k: v for k, v in tags.items() if k not in key}, **{k: value(*v) for k, v in fields.items()}}
        series.setdefault((name, tuple(sorted(key.items()))), []).append((at, row))
    return [table(name, dict(key), rows) for (name, key), rows in sorted(series.items())]


def table(name: str, tags: dict[str, str], rows: list[tuple[int, dict[str, object]]]) -> dict[str, Any]:
    columns = sorted({k for _, row in rows for k in row})
    values = [[stamp(at)] + [row.get(c) for c in columns] for at, row in sorted(rows, key=lambda r: r[0])]
    return {'name': name, **({'tags': tags} if tags else {}), 'columns': ['time'] + columns, 'values': values}


# ---- the servers ----

class Server:
    """A server process with its mock. It is started again when it has ended."""

    def __init__(self, label: str, binary: str, folder: pathlib.Path, port: int, zone: str) -> None:
        self.label, self.binary, self.folder, self.port, self.zone = label, binary, folder / label, port, zone
        self.shared = folder
        self.mock, self.ends, self.last_words = Mock(), 0, ''
        self.idle: list[tuple[asyncio.StreamReader, asyncio.StreamWriter]] = []
        self.lock = asyncio.Lock()

    async def open(self) -> None:
        loop = asyncio.get_running_loop()
        await loop.create_server(lambda: Connection(self.mock.answer), '127.0.0.1', self.port + 1, backlog=500)
        self.folder.mkdir()
        text = CONFIG.format(folder=self.folder, port=self.port, mock=self.port + 1, functions=self.shared)
        if self.label == 'ours':
            text += CLUSTER.format(cluster=self.port + 2, rpc=self.port + 3)
        (self.folder / 'conf').write_text(text)
        await self.start()

    async def start(self) -> None:
        shutil.rmtree(self.folder / 'data', ignore_errors=True)  # tasks of a server that has ended
        (self.folder / 'data').mkdir()
        with open(self.folder / 'out', 'ab') as out:
            self.process = subprocess.Popen([self.binary, '-config', str(self.folder / 'conf')], stdin=subprocess.DEVNULL,
                                            stdout=out, stderr=out, env={**os.environ, 'TZ': self.zone, 'GOGC': '400'})
        for _ in range(600):
            try:
                await self.call('GET', '/ping')
                return
            except OSError:
                await asyncio.sleep(0.05)
        raise SystemExit(f'{self.binary} does not start: {(self.folder / "out").read_text()[-500:]}')

    async def revive(self) -> bool:
        """Starts the server again if it has ended. Whether it had."""
        async with self.lock:
            if self.process.poll() is None:
                return False
            self.ends += 1
            output = (self.folder / 'out').read_text(errors='replace')
            self.last_words = output[max(0, output.rfind('panic: ')):][:2000]
            (self.folder / 'out').unlink()
            await self.start()
            return True

    def stop(self) -> None:
        if not hasattr(self, 'process'):
            return
        self.process.send_signal(signal.SIGTERM)
        try:
            self.process.wait(5)
        except subprocess.TimeoutExpired:
            self.process.kill()

    def memory(self) -> int:
        """In MB."""
        size = re.search(r'VmRSS:\s+(\d+)', pathlib.Path(f'/proc/{self.process.pid}/status').read_text())
        return int(size[1]) // 1024 if size else 0

    async def call(self, method: str, path: str, body: dict[str, Any] | bytes = b'') -> tuple[int, Any]:
        """Status, and the answer as JSON or text."""
        data = json.dumps(body).encode() if isinstance(body, dict) else body
        request = f'{method} {API}{path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(data)}\r\n\r\n'.encode() + data
        while self.idle:
            try:
                return await self.exchange(self.idle.pop(), request)
            except (ConnectionError, asyncio.IncompleteReadError):
                pass  # it was closed while it was idle
        try:
            return await self.exchange(await asyncio.open_connection('127.0.0.1', self.port), request)
        except asyncio.IncompleteReadError as e:
            raise ConnectionError('the connection was closed') from e

    async def exchange(self, connection: tuple[asyncio.StreamReader, asyncio.StreamWriter], request: bytes) -> tuple[int, Any]:
        reader, writer = connection
        writer.write(request)
        try:
            status, text = await asyncio.wait_for(answer(reader), 30)
        except BaseException:
            writer.close()
            raise
        self.idle.append(connection)
        try:
            return status, json.loads(text) if text else None
        except ValueError:
            return status, text.decode(errors='replace')


async def answer(reader: asyncio.StreamReader) -> tuple[int, bytes]:
    head = await reader.readuntil(b'\r\n\r\n')
    if length := LENGTH.search(head):
        text = await reader.readexactly(int(length[1]))
    else:
        text = b''
        while b'chunked' in head and (n := int(await reader.readline(), 16)):
            text += await reader.readexactly(n)
            await reader.readline()
        if b'chunked' in head:
            await reader.readline()
    return int(head.split(b' ', 2)[1]), text
