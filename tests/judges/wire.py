"""A delay and a limited bandwidth between members, for kernels without netem: a process carries each frame."""
import contextlib
import fcntl
import heapq
import itertools
import multiprocessing
import os
import select
import socket
import struct
import time

from network import HUB, Network, sh

TUNSETIFF, TAP = 0x400454ca, 0x1002
QUEUE = 0.5     # seconds of traffic that a narrow link buffers before it drops frames


def tap(name: str) -> int:
    device = os.open('/dev/net/tun', os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack('16sH', name.encode(), TAP))
    return device


class Wire:
    """What one of the named machines sends to another one takes `delay` seconds. The hub stays near."""

    def __init__(self, network: Network, names: list[str], delay: float) -> None:
        self.delay, self.hub = delay, socket.inet_aton(network.address[HUB])
        self.rates = {socket.inet_aton(network.address[name]): multiprocessing.RawValue('d') for name in names}     # bytes a second, or 0
        self.busy_until: dict[tuple[bytes, bool], float] = {}       # for each machine and direction
        self.other_end: dict[int, int] = {}
        self.inner: set[int] = set()
        for name in names:
            sh('ip', '-n', network.switch, 'link', 'delete', name)
            outside, inside = tap(name), tap('eth0')
            sh('ip', 'link', 'set', name, 'netns', network.switch)
            sh('ip', 'link', 'set', 'eth0', 'netns', network.namespace(name))
            network.connect(name)
            self.other_end |= {outside: inside, inside: outside}
            self.inner.add(inside)
        multiprocessing.Process(target=self.carry, daemon=True).start()

    def limit_bandwidth(self, address: str, kbit: float) -> None:
        """Limits the link of a machine to so many kbit/s in each direction. 0 removes the limit."""
        self.rates[socket.inet_aton(address)].value = kbit * 125

    def schedule_frame(self, frame: bytes) -> float | None:
        """Returns when an IPv4 frame arrives, or None if a full queue drops it."""
        at = time.monotonic()
        for link in ((frame[26:30], True), (frame[30:34], False)):
            if link[0] in self.rates and (rate := self.rates[link[0]].value):
                begin = max(at, self.busy_until.get(link, 0.0))
                if begin > at + QUEUE:
                    return None
                at = self.busy_until[link] = begin + len(frame) / rate
        return at + self.delay

    def carry(self) -> None:
        # A kernel carries frames before it runs any process. A wire that waits for a processor would be a cut that no schedule has.
        with contextlib.suppress(PermissionError):      # Some containers have no real-time priorities.
            os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(1))
        waiting: list[tuple[float, int, int, bytes]] = []       # a heap of arrival, number, device and frame
        numbers = itertools.count()
        while True:
            timeout = max(0.0, waiting[0][0] - time.monotonic()) if waiting else None
            with contextlib.suppress(OSError):
                for device in select.select(list(self.other_end), [], [], timeout)[0]:
                    frame = os.read(device, 65536)
                    if device not in self.inner or frame[12:14] != b'\x08\x00' or frame[30:34] == self.hub:
                        os.write(self.other_end[device], frame)
                    elif arrival := self.schedule_frame(frame):
                        heapq.heappush(waiting, (arrival, next(numbers), self.other_end[device], frame))
                while waiting and waiting[0][0] <= time.monotonic():
                    os.write(*heapq.heappop(waiting)[2:])
