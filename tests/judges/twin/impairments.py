"""Steps that leave a member alive but impaired. The cluster must send everything once, unless the member has to work apart from the others."""
import fcntl
import os
import socket
import struct
import threading
import time

from endpoint import Request
from faults import Stage
from members import CROWDED, FULL, Cluster, Member
from network import sh

RPC_PORT, HTTP_PORT = 9091, 9092
MAX_CONNECTIONS = 200       # of each server in a case with the step `crowd`
EXT4_IOC_SHUTDOWN, WITHOUT_FLUSH = 0x8004587d, 2
HAND_OVER = 12      # seconds in which a starved leader has handed over
CONVERGE = 30       # seconds in which members that can talk have reached one view


class ImpairingStage(Stage):
    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        self.impaired: list[Member] = []
        self.revoked: set[str] = set()      # addresses of the members whose key the endpoint refuses
        self.slowdowns: list[list[float]] = []      # when a starved member may still have led
        self.crowded: set[str] = set()      # the members that have been without a free connection
        self.stalled_requests: list[socket.socket] = []     # These take all connections of a crowded member.
        self.relieved = threading.Event()
        self.sole_receiver: Member | None = None    # the only member that the hosts write to
        self.apart_since = 0.0      # when an impairment began that counts as a partition
        self.disconnected = ''      # the member with a poor link
        self.disconnected_since = 0.0
        self.poor_links: list[tuple[float, float]] = []     # from the begin of each poor connection until the members had one view
        self.rejoined_after: list[float] = []       # seconds from the end of each poor connection until the members had one view

    def impair(self, member: Member) -> None:
        """People and health checks avoid the member, but it is not parted from the others."""
        member.trouble = FULL
        self.impaired.append(member)

    def disconnect(self, member: Member) -> None:
        """Notes that the member cannot work with the others. It stands back only for a majority that gets the data too.
        Otherwise the members behave as in a partition."""
        self.impair(member)
        self.disconnected, self.disconnected_since = member.name, time.monotonic()
        if len(self.rank) == 2 or member is self.sole_receiver:
            self.apart_since = time.monotonic()
        member.strikes.append(time.monotonic())
        self.suspensions.append((member.name, time.monotonic()))

    def note_sides(self, at: float, sides: list[list[str]]) -> None:
        """A member with a poor link is a side of its own."""
        alone = [self.disconnected] * bool(self.disconnected)
        super().note_sides(at, [side for side in (alone, *([name for name in side if name not in alone] for side in sides)) if side])

    def block(self, member: Member) -> None:
        """A step: a firewall drops the member's RPC connections, but not gossip. `heal` ends it."""
        self.network.block_port(member.name, RPC_PORT)
        self.disconnect(member)

    def tunnel(self, member: Member) -> None:
        """A step: large packets between the member and the others are lost. `heal` ends it."""
        self.network.lose_large_packets(member.name)
        self.disconnect(member)

    def starve(self, member: Member) -> None:
        """A step: the member runs for only 20 ms in each second. `relieve` ends it."""
        def throttle() -> None:
            while not self.relieved.wait(0.02):
                member.pause()
                self.relieved.wait(0.98)
                member.resume()
        self.impair(member)
        self.relieved.clear()
        self.slowdowns.append([time.monotonic(), time.monotonic() + HAND_OVER])
        threading.Thread(target=throttle, daemon=True).start()

    def prepare_disks(self) -> None:
        """Must be called before the members start, if a disk is to stall."""
        for member in self.cluster.members:
            member.environment += [f'LD_PRELOAD={member.build}/tests/e2e/libimpairments.so', f'KAP_IMPAIRMENTS={member.folder}']

    def stall(self, member: Member) -> None:
        """A step: all writes and syncs of the member's stores hang. `relieve` ends it."""
        self.impair(member)
        (member.folder / 'stalled-disk').touch()

    def crowd(self, member: Member) -> None:
        """A step: the member has no free connection, so requests wait in its listen queue. `relieve` ends it."""
        self.impair(member)
        member.trouble = CROWDED
        self.crowded.add(member.name)
        for _ in range(MAX_CONNECTIONS + 20):
            self.stalled_requests.append(socket.create_connection((member.address, HTTP_PORT)))
            self.stalled_requests[-1].sendall(b'POST /write?db=crowd HTTP/1.1\r\nHost: member\r\nContent-Length: 9\r\n\r\n')

    def prepare_power_cuts(self) -> None:
        """Gives each member a file system with a cache. Must be called before the members start, and needs root."""
        for member in self.cluster.members:
            data = member.folder / 'data'
            sh('mkfs.ext4', '-q', '-b', 4096, '-J', 'size=16', data / 'disk', '2G')
            sh('mount', '--make-shared', data)      # Otherwise the other machines would keep the file system mounted.
            sh('mount', '-o', 'loop', data / 'disk', data)
            (data / 'lost+found').rmdir()

    def cut_power(self, member: Member) -> None:
        """A step after `kill`: the member loses all that it has not synced."""
        data = member.folder / 'data'
        descriptor = os.open(data, os.O_RDONLY)
        fcntl.ioctl(descriptor, EXT4_IOC_SHUTDOWN, struct.pack('I', WITHOUT_FLUSH))
        os.close(descriptor)
        sh('umount', data)
        sh('mount', '-o', 'loop', data / 'disk', data)

    def revoke(self, member: Member) -> None:
        """A step: the endpoint refuses the notifications of this member, as if it had a former key. `relieve` ends it."""
        self.revoked.add(member.address)

    def refuses(self, request: Request) -> bool:
        return request.sender in self.revoked and not request.path.startswith(('/write', '/httppost', '/ping', '/query'))

    def relieve(self) -> None:
        """A step: all members are well again."""
        self.relieved.set()
        self.revoked.clear()
        while self.stalled_requests:
            self.stalled_requests.pop().close()
        while self.impaired:
            member = self.impaired.pop()
            (member.folder / 'stalled-disk').unlink(missing_ok=True)
            member.trouble = ''

    def heal(self) -> None:
        """Members that a poor connection has parted test it before they merge, so their partition ends with their next view."""
        super().heal()
        self.relieve()
        if self.disconnected:
            self.disconnected, healed = '', time.monotonic()
            while not self.cluster.has_one_view() and time.monotonic() < healed + CONVERGE:
                time.sleep(0.2)
            self.rejoined_after.append(time.monotonic() - healed)
            self.poor_links.append((self.disconnected_since, time.monotonic()))
        if self.apart_since:
            self.splits.append((self.apart_since, time.monotonic()))
            self.apart_since = 0.0
