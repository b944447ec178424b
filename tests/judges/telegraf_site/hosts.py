"""Thousands of hosts on one thread. Each writes as Telegraf 1.40 does with the URLs of all members in one output."""
import asyncio
import collections
import contextlib
import itertools
import os
import socket
import threading
import time
from dataclasses import dataclass, field

from kafka import Producer
from members import Member
from outputs import BATCH, BUFFER, TIMEOUT

from .data import LINES
from .native import HEAD, Bodies
from .notifications import Notifications


@dataclass
class Writes:
    points: int = 0  # that were accepted
    results: collections.Counter[str] = field(default_factory=collections.Counter)  # a status, 'timeout', 'refused' or 'closed'
    waits: list[float] = field(default_factory=list)  # seconds until a member accepted a batch


class Connection(asyncio.Protocol):
    result: asyncio.Future | None = None

    def connection_made(self, transport: asyncio.Transport) -> None:
        self.transport = transport

    def set_result(self, result: str) -> None:
        if self.result and not self.result.done():
            self.result.set_result(result)

    def give_up(self) -> None:
        """All hosts share a loop, which may lag. A real host has read a response that has arrived, and else hangs up at once."""
        if self.result.done():
            return
        with contextlib.suppress(OSError):
            own = self.transport.get_extra_info('socket')
            with contextlib.suppress(BlockingIOError):
                if data := os.read(own.fileno(), 4096):
                    return self.data_received(data)
            own.shutdown(socket.SHUT_RDWR)
        self.set_result('timeout')

    def data_received(self, data: bytes) -> None:
        self.set_result(data[9:12].decode())

    def connection_lost(self, error: Exception | None) -> None:
        self.set_result('closed')


async def open_connection(member: Member) -> Connection:
    """The kernel limits the time, as the loop's turns for a handshake take seconds while it makes the batches of a backlog."""
    loop, own = asyncio.get_running_loop(), socket.socket(proto=socket.IPPROTO_TCP)
    own.setblocking(False)
    own.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, int(TIMEOUT * 1000))
    try:
        await loop.sock_connect(own, (member.address, 9092))
    except OSError:
        own.close()
        raise
    own.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, 0)
    return (await loop.create_connection(Connection, sock=own))[1]


class Host:
    """Writes its oldest points first, to its own member or else to the next ones. What none accepts waits for the next flush."""

    def __init__(self, fleet: 'Fleet', number: int) -> None:
        self.fleet, self.number = fleet, number
        self.rounds: list[int] = []  # that no member has accepted yet
        self.connection = self.member = self.flushing = None

    def make_batch(self) -> tuple[list[int], bytes]:
        rounds = self.rounds[:BATCH // LINES]
        return rounds, self.fleet.bodies.make_gzip_chunks(self.number, rounds)

    async def post_body(self, member: Member, body: bytes) -> str:
        loop = asyncio.get_running_loop()
        if member is not self.member or self.connection.transport.is_closing():
            try:
                connection = await open_connection(member)
            except OSError as error:
                return 'timeout' if isinstance(error, TimeoutError) else 'refused'
            if self.connection:
                self.connection.transport.abort()
            self.connection, self.member = connection, member
        if self.connection.transport.is_closing():
            return 'closed'
        self.connection.result = loop.create_future()
        timer = loop.call_later(TIMEOUT, self.connection.give_up)
        self.connection.transport.write(HEAD % (member.address.encode(), body))
        result = await self.connection.result
        timer.cancel()
        if result != '204':
            self.connection.transport.abort()
        return result

    async def send_batch(self, rounds: list[int], body: bytes) -> bool:
        fleet = self.fleet
        began, first = time.time(), self.number % len(fleet.members)
        for member in fleet.members[first:] + fleet.members[:first]:
            result = await self.post_body(member, body)
            fleet.writes.results[result] += 1
            if result == '204':
                fleet.writes.waits.append(time.time() - began)
                fleet.writes.points += len(rounds) * LINES
                self.rounds = [round for round in self.rounds if round > rounds[-1]]
                return True
        return False

    async def flush_buffer(self, batch: tuple[list[int], bytes]) -> None:
        await asyncio.sleep(self.fleet.spread * (self.number * .618 % 1))
        while await self.send_batch(*batch) and self.rounds:
            batch = self.make_batch()


class KafkaHost(Host):
    """Writes to Kafka instead. The producer keeps what no broker accepts."""

    def make_batch(self) -> tuple[list[int], bytes]:
        return self.rounds[:1], self.fleet.bodies.make_text(self.number, self.rounds[:1])

    async def send_batch(self, rounds: list[int], body: bytes) -> bool:
        self.fleet.producer.send_lines(b'host%05d' % self.number, body, self.fleet.data.time(rounds[0]))
        self.fleet.writes.points += LINES
        self.rounds.remove(rounds[0])
        return True


class Fleet(threading.Thread):
    def __init__(self, size: int, spread: float, members: list[Member], bodies: Bodies, notifications: Notifications,
                 producer: Producer | None) -> None:
        super().__init__(daemon=True)
        self.spread, self.members, self.bodies, self.data, self.notifications = spread, members, bodies, bodies.data, notifications
        self.producer = producer
        self.hosts = [(KafkaHost if producer else Host)(self, number) for number in range(size)]
        self.writes = Writes()
        self.silent: set[int] = set()  # These hosts collect nothing.
        self.is_cut_off = self.explodes = False
        self.flushed = 0  # the time of the latest round whose flush has begun

    def run(self) -> None:
        asyncio.run(self.play_rounds())

    async def play_rounds(self) -> None:
        for round in itertools.count():
            await asyncio.sleep(self.data.time(round) - time.time())
            self.notifications.expect(self.data.notifications(round))
            if self.explodes:
                self.data.exploded.add(round)
            hosts = [host for host in self.hosts if host.number not in self.silent]
            for host in hosts:
                host.rounds = [*host.rounds, round][-(BUFFER // LINES):]
            if not self.is_cut_off and time.time() < self.data.time(round + 1):
                await self.begin_flush(hosts, self.data.time(round))

    async def begin_flush(self, hosts: list[Host], at: int) -> None:
        """All bodies are made first, so that the requests leave together."""
        batches = []
        for host in hosts:
            if host.rounds and (not host.flushing or host.flushing.done()):
                batches.append((host, host.make_batch()))
            if host.number % 50 == 0:
                await asyncio.sleep(0)
        self.flushed, self.notifications.flushes[at] = at, time.time()
        for host, batch in batches:
            host.flushing = asyncio.create_task(host.flush_buffer(batch))

    def count_behind(self) -> int:
        return sum(len(host.rounds) > 1 for host in self.hosts)

    def take_writes(self) -> Writes:
        writes, self.writes = self.writes, Writes()
        return writes
