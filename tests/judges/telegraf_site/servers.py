"""The site's servers: their configuration, their disks, and what they cost."""
import collections
import contextlib
import json
import mmap
import os
import re
import struct
from pathlib import Path

from members import Member
from network import sh

from .clock import read_thread_times

REFERENCE_CONFIG = '''default-retention-policy = "autogen"
[replay]
dir = "{data}/replay"
[storage]
boltdb = "{data}/kapacitor.db"
[task]
dir = "{data}/tasks"
[[influxdb]]
enabled = false
'''


def read_packaged_config(build: Path) -> str:
    """That of the build's own commit."""
    source = json.loads((build / 'meson-info/meson-info.json').read_text())['directories']['source']
    return Path(source, 'etc/kapacitor.conf').read_text()


class Server:
    """A member with the packaged configuration, without InfluxDB. If its build is a file, that is the program of Kapacitor 1.5.7."""

    def __init__(self, member: Member, disk_library: str, sections: str) -> None:
        self.member, self.data = member, member.folder / 'data'
        self.cap = self.peak = 0  # resident bytes
        self.segments: dict[str, int] = {}  # by number: the last size of each segment of the input log, also of deleted ones
        self.pid, self.before = 0, collections.Counter()
        with open(member.folder / 'disk', 'w+b') as file:  # the struct of disk.c
            file.truncate(24)
            self.disk = mmap.mmap(file.fileno(), 24)
        member.configure('')
        if member.build.is_file():
            member.program = member.build
            member.config.write_text(REFERENCE_CONFIG.format(data=self.data))
        else:
            member.config.write_text(read_packaged_config(member.build) + sections)
        member.environment = [f'KAPACITOR_HOSTNAME={member.name}', f'KAPACITOR_DATA_DIR={self.data}', f'HOME={member.folder}',
                              *(f'KAPACITOR_{section}_ENABLED=false' for section in ('INFLUXDB_0', 'LOAD', 'REPORTING')),
                              f'SITE_DISK={member.folder}/disk', f'LD_PRELOAD={disk_library} {os.environ.get("LD_PRELOAD", "")}']

    def slow_disk(self, sync_ms: int, mb_a_second: int) -> None:
        struct.pack_into('QQ', self.disk, 8, sync_ms * 1000, mb_a_second)

    def sample_sizes(self) -> int:
        """Returns the resident bytes."""
        resident = 0
        with contextlib.suppress(OSError, IndexError):  # The process has just ended, or a file was deleted.
            resident = self.member.memory()
            self.peak = max(self.peak, resident)
            self.segments.update({file.name.partition('.')[0]: file.stat().st_size for file in os.scandir(self.data / 'input')})
        return resident

    def take_costs(self) -> dict[str, float]:
        """Seconds and bytes since the previous call. Those of a process that has ended meanwhile are left out."""
        pid, resident = self.member.process.pid, self.sample_sizes()
        stat = Path(f'/proc/{pid}/stat').read_text().rpartition(')')[2].split()
        links = sh(*self.member.network.at(self.member.name), 'ss', '-tinO', 'sport = :9091 or dport = :9091').stdout
        of_process = {'cpu': (int(stat[11]) + int(stat[12])) / os.sysconf('SC_CLK_TCK'),
                      'starved': sum(waited for _, waited in read_thread_times(pid).values()) / 1e9,
                      'disk': int(re.search(r'write_bytes: (\d+)', Path(f'/proc/{pid}/io').read_text())[1]),
                      'sent': sum(map(int, re.findall(r'bytes_acked:(\d+)', links)))}
        now = of_process | {'syncs': struct.unpack_from('Q', self.disk)[0], 'logged': self.member.log.stat().st_size,
                            'input': sum(self.segments.values())}
        costs = {name: value if name in of_process and pid != self.pid else max(value - self.before[name], 0) for name, value in now.items()}
        costs |= {'resident': resident, 'peak': self.peak, 'files': len(os.listdir(f'/proc/{pid}/fd')), 'threads': int(stat[17])}
        self.pid, self.before, self.peak = pid, now, 0
        return costs


def format_costs(costs: dict[str, float], points: int) -> str:
    each = {name: value / points if points else 0 for name, value in costs.items()}
    return (f'cpu {costs["cpu"]:.1f} s, starved {costs["starved"]:.0f} s; {costs["resident"] >> 20} MiB, peak {costs["peak"] >> 20}; '
            f'a point: {1e6 * each["cpu"]:.1f} us, disk {each["disk"]:.0f} B, input log {each["input"]:.0f} B, to members {each["sent"]:.0f} B; '
            f'{costs["files"]} files, {costs["threads"]} threads, {costs["syncs"]} syncs, logged {costs["logged"] >> 10} KiB')
