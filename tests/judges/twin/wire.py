"""A delay between members, for kernels without netem: a process carries each frame."""
import collections
import contextlib
import fcntl
import multiprocessing
import os
import select
import socket
import struct
import time

from network import HUB, Network, sh

TUNSETIFF, TAP = 0x400454ca, 0x1002


def tap(name: str) -> int:
    device = os.open('/dev/net/tun', os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack('16sH', name.encode(), TAP))
    return device


def slow_down(network: Network, names: list[str], delay: float) -> None:
    """What one of these machines sends to another one takes `delay` seconds. The hub stays near."""
    other_end, inner = {}, set()
    for name in names:
        sh('ip', '-n', network.switch, 'link', 'delete', name)
        outside, inside = tap(name), tap('eth0')
        sh('ip', 'link', 'set', name, 'netns', network.switch)
        sh('ip', 'link', 'set', 'eth0', 'netns', network.namespace(name))
        network.connect(name)
        other_end |= {outside: inside, inside: outside}
        inner.add(inside)
    hub = socket.inet_aton(network.address[HUB])
    multiprocessing.Process(target=carry, args=(other_end, inner, hub, delay), daemon=True).start()


def carry(other_end: dict[int, int], inner: set[int], hub: bytes, delay: float) -> None:
    # A kernel carries frames before it runs any process. A wire that waits for a processor would be a cut that no schedule has.
    with contextlib.suppress(PermissionError):      # Some containers have no real-time priorities.
        os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(1))
    waiting: collections.deque[tuple[float, int, bytes]] = collections.deque()
    while True:
        timeout = max(0.0, waiting[0][0] - time.monotonic()) if waiting else None
        with contextlib.suppress(OSError):
            for device in select.select(list(other_end), [], [], timeout)[0]:
                frame = os.read(device, 65536)
                if device in inner and frame[12:14] == b'\x08\x00' and frame[30:34] != hub:
                    waiting.append((time.monotonic() + delay, other_end[device], frame))
                else:
                    os.write(other_end[device], frame)
            while waiting and waiting[0][0] <= time.monotonic():
                os.write(*waiting.popleft()[1:])
