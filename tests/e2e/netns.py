"""Members on hosts of their own: network namespaces on one bridge, with loss and cuts by nftables, data on a small disk.

Needs root. The harness sits on the bridge as well; what is cut or lost is only what members say to each other.
"""
import fcntl
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile

from cluster import Failed, Member, wait_for


def claim_subnet():
    """A /24 that no other test uses while this process lives."""
    for number in range(256):
        claim = os.open(pathlib.Path(tempfile.gettempdir()) / f'kapacitor-test-subnet-{number}', os.O_CREAT | os.O_RDONLY)
        try:
            fcntl.flock(claim, fcntl.LOCK_EX | fcntl.LOCK_NB)
            # A test that was killed leaves its interface behind.
            if not subprocess.run(['ip', 'address', 'show', 'to', f'10.98.{number}.0/24'], capture_output=True).stdout:
                return f'10.98.{number}'
        except BlockingIOError:
            pass
        os.close(claim)
    raise Failed('no subnet of 10.98.0.0/16 is free')


NET = claim_subnet()


def sh(*args, check=True, **more):
    return subprocess.run([str(a) for a in args], check=check, capture_output=True, text=True, **more)


class Host(Member):
    """A member in a namespace with an address of its own and the default ports."""

    def __init__(self, build, net, number, name, config, disk_mb):
        self.net, self.address, self.netns = net, f'{NET}.{number}', f'{net.prefix}{number}'
        self.paused = False
        super().__init__(build, net.folder, name, config, ports=(9090, 9091, 9092))
        data = self.folder / 'data'
        data.mkdir()
        sh('mount', '-t', 'tmpfs', '-o', f'size={disk_mb}m', 'none', data)
        sh('ip', 'netns', 'add', self.netns)
        sh('ip', '-n', net.hub, 'link', 'add', f'm{number}', 'type', 'veth', 'peer', 'name', 'eth0', 'netns', self.netns)
        sh('ip', '-n', net.hub, 'link', 'set', f'm{number}', 'master', 'br0', 'up')
        sh('ip', '-n', self.netns, 'link', 'set', 'lo', 'up')
        sh('ip', '-n', self.netns, 'addr', 'add', self.address + '/24', 'dev', 'eth0')
        sh('ip', '-n', self.netns, 'link', 'set', 'eth0', 'up')
        self.nft('add table inet t\nadd chain inet t in { type filter hook input priority 0; }\n')

    def write_config(self, extra=''):
        self.config.write_text(f'''hostname = "{self.address}"
data_dir = "{self.folder}/data"
[replay]
  dir = "{self.folder}/data/replay"
[load]
  enabled = false
[logging]
  file = "{self.log}"
  level = "INFO"
[[influxdb]]
  enabled = false
{extra}''')

    @property
    def url(self):
        return f'http://{self.address}:9092'

    @property
    def rpc_address(self):
        return f'{self.address}:9091'

    @property
    def http_host(self):
        return self.address

    def command(self):
        return ['ip', 'netns', 'exec', self.netns, str(self.build / 'cmd/kapacitord'), '-config', str(self.config)]

    def nft(self, rules):
        sh('ip', 'netns', 'exec', self.netns, 'nft', '-f', '-', input=rules)

    def deaf_to(self, *others):
        """What they send does not reach this one."""
        for other in others:
            self.nft(f'add rule inet t in ip saddr {other.address} drop\n')

    def loses(self, percent, protocol=None):
        """Of what other members send."""
        what = f'meta l4proto {protocol} ' if protocol else ''
        members = ', '.join(h.address for h in self.net.hosts if h is not self)
        self.nft(f'add rule inet t in ip saddr {{ {members} }} {what}numgen random mod 100 < {percent} drop\n')

    def hears_all(self):
        self.nft('flush chain inet t in\n')

    def pause(self):
        self.paused = True
        self.process.send_signal(signal.SIGSTOP)

    def resume(self):
        self.paused = False
        self.process.send_signal(signal.SIGCONT)

    def fill_disk(self):
        file = os.open(self.folder / 'data/filler', os.O_WRONLY | os.O_CREAT)
        try:
            while True:
                os.write(file, b'\0' * 4096)
        except OSError:
            pass
        os.close(file)

    def empty_disk(self):
        (self.folder / 'data/filler').unlink(missing_ok=True)

    def remove(self):
        if self.paused:
            self.resume()
        if self.process and self.process.poll() is None:
            self.process.kill()
            self.process.wait()
        sh('ip', 'netns', 'del', self.netns, check=False)
        sh('umount', '-l', self.folder / 'data', check=False)


class Net:
    """Hosts on a bridge."""

    def __init__(self, build, names, config='', disk_mb=32):
        self.prefix = f'k{os.getpid() % 100000}'
        self.hub = self.prefix + 'h'
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix='kapacitor-net-'))
        self.hosts = []
        sh('ip', 'netns', 'add', self.hub)
        sh('ip', '-n', self.hub, 'link', 'add', 'br0', 'type', 'bridge')
        sh('ip', '-n', self.hub, 'link', 'set', 'br0', 'up')
        sh('ip', 'link', 'add', self.prefix, 'type', 'veth', 'peer', 'name', 'root', 'netns', self.hub)
        sh('ip', '-n', self.hub, 'link', 'set', 'root', 'master', 'br0', 'up')
        sh('ip', 'addr', 'add', NET + '.254/24', 'dev', self.prefix)
        sh('ip', 'link', 'set', self.prefix, 'up')
        for number, name in enumerate(names, 1):
            self.hosts.append(Host(build, self, number, name, config, disk_mb))

    def start(self):
        for host in self.hosts:
            host.start(wait=False)
        for host in self.hosts:
            wait_for(f'{host.hostname} answers', host.answers, 30)
        for other in self.hosts[1:]:
            self.hosts[0].client('kapacitor-ctl', 'member', 'add', other.rpc_address)
        self.wait_alive()
        return self

    def wait_alive(self, seconds=40):
        for host in self.hosts:
            wait_for(f'{host.hostname} sees all alive',
                     lambda h=host: self.sees(h) == ['alive'] * len(self.hosts), seconds)

    @staticmethod
    def sees(host):
        try:
            return list(host.statuses().values())
        except (OSError, Failed):
            return []

    def heal(self):
        """Removes all faults: connections that are cut, and members that are suspended, full or down."""
        for host in self.hosts:
            host.hears_all()
            host.empty_disk()
            if host.paused:
                host.resume()
        down = [h for h in self.hosts if h.process.poll() is not None]
        for host in down:
            host.start(wait=False)
        for host in down:
            wait_for(f'{host.hostname} answers', host.answers, 30)
        self.wait_alive()

    @staticmethod
    def cut(left, right):
        for a in left:
            a.deaf_to(*right)
        for b in right:
            b.deaf_to(*left)

    def close(self):
        for host in self.hosts:
            host.remove()
        sh('ip', 'link', 'del', self.prefix, check=False)
        sh('ip', 'netns', 'del', self.hub, check=False)
        shutil.rmtree(self.folder, ignore_errors=True)
