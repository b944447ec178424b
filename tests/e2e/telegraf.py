"""Hosts that write the lines of Telegraf's inputs cpu, disk, mem, net, netstat, syslog and system, with values that the caller sets.

Names, types and tags are Telegraf's. So are its habits: cpu has a series for each core and one for all of them, system is three points
with different fields, and net has counters that only rise, and a series `all` without those of the interfaces.
"""
from collections.abc import Iterator


class Host:
    def __init__(self, name: str, **tags: str):
        self.name = name
        self.tags = ''.join(f',{key}={value}' for key, value in {'host': name, **tags}.items())
        self.cores = [20.0, 20.0]  # percent
        self.disk = self.memory = 40.0  # percent
        self.packets_per_s, self.drops_per_s, self.errors_per_s = 1000.0, 0.0, 0.0
        self.users, self.connections = 1, 200
        self.packets, self.drops, self.errors = 5e8, 1200.0, 30.0
        self.last_s: float | None = None

    def points(self) -> Iterator[tuple[str, str, str]]:
        for core, busy in [*((f'cpu{i}', c) for i, c in enumerate(self.cores)), ('cpu-total', sum(self.cores) / len(self.cores))]:
            yield 'cpu', f',cpu={core}', f'usage_idle={max(0.0, 99 - busy):.2f},usage_iowait=0,usage_system=1,usage_user={busy:.2f}'
        for path, device, used in ('/', 'sda1', self.disk), ('/boot', 'sda2', 12.0):
            yield ('disk', f',device={device},fstype=ext4,mode=rw,path={path}',
                   f'free={int((100 - used) * 1e9)}i,total={int(1e11)}i,used={int(used * 1e9)}i,used_percent={used:.3f}')
        yield 'mem', '', f'available={int((100 - self.memory) * 8e7)}i,total={int(8e9)}i,used_percent={self.memory:.2f}'
        yield 'net', ',interface=eth0', (f'bytes_recv={int(self.packets * 900)}i,drop_in={int(self.drops)}i,err_in={int(self.errors)}i,'
                                         f'packets_recv={int(self.packets)}i')
        yield 'net', ',interface=all', f'tcp_currestab={self.connections}i,udp_inerrors=0i'
        yield 'netstat', '', f'tcp_established={self.connections}i,tcp_listen=8i'
        yield 'system', '', f'load1={sum(self.cores) / 100:.2f},n_cpus={len(self.cores)}i,n_users={self.users}i'
        yield 'system', '', 'uptime=86400i'
        yield 'system', '', 'uptime_format="1 day,  0:00"'

    def collect(self, time_s: float) -> str:
        """The lines of one collection. Counters have risen since the previous one."""
        passed = 0 if self.last_s is None else time_s - self.last_s
        self.last_s = time_s
        self.packets += self.packets_per_s * passed
        self.drops += self.drops_per_s * passed
        self.errors += self.errors_per_s * passed
        return ''.join(f'{name}{self.tags}{tags} {fields} {int(time_s * 1000) * 10**6}\n' for name, tags, fields in self.points())

    def syslog(self, time_s: float, severity: str) -> str:
        return (f'syslog{self.tags},appname=shop,facility=daemon,hostname={self.name},severity={severity} '
                f'facility_code=3i,message="request ended",version=1i {int(time_s * 1000) * 10**6}\n')
