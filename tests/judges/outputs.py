"""A client that writes points to members as Telegraf does: in order, and again until they are accepted."""
import threading
import time
from collections.abc import Callable

from members import NO_RESPONSE, Member, enter_network

BUFFER = 10_000  # points that are kept at most
BATCH = 1000  # points in a write, at most
TIMEOUT = 5  # seconds


class Output(threading.Thread):
    """Writes every `every` seconds since `began`, to the member that `choose` returns.

    A point is a key and a line. `offered` gets the time at which each key was first sent to a member that was well. `namespace` is that of the
    machine on which the client runs."""

    def __init__(self, choose: Callable[[], Member], began: float, every: float, offered: dict, namespace: str = '') -> None:
        super().__init__(daemon=True)
        self.choose, self.began, self.every, self.offered = choose, began, every, offered
        self.buffer: list[tuple[object, bytes]] = []
        self.closed, self.namespace = False, namespace
        self.stalls: list[tuple[float, float]] = []  # when it waited in vain for a member that was not well
        self.refusals: list[float] = []  # when a member answered 503
        self.now = threading.Event()  # write before the time
        self.start()

    def add(self, points: list[tuple[object, bytes]]) -> None:
        self.buffer += points
        del self.buffer[:-BUFFER]

    def run(self) -> None:
        if self.namespace:
            enter_network(self.namespace)
        while not self.closed:
            self.now.wait(self.every - (time.monotonic() - self.began) % self.every)
            self.now.clear()
            while self.buffer:
                batch = self.buffer[:BATCH]
                if not self.send(self.choose(), batch):
                    break
                del self.buffer[:len(batch)]

    def send(self, member: Member, batch: list[tuple[object, bytes]]) -> bool:
        if member.well:
            for key, _ in batch:
                self.offered.setdefault(key, time.monotonic())
        began, was_well = time.monotonic(), member.well
        status = member.call('POST', '/write?db=telegraf&rp=autogen', b'\n'.join(line for _, line in batch), timeout=TIMEOUT)[0]
        if status == NO_RESPONSE and not was_well:
            self.stalls.append((began, time.monotonic()))
        if status == 503:
            self.refusals.append(time.monotonic())
        return status == 204
