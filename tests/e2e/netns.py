"""Members on machines of their own (network.py), with their data on a small disk."""
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile

from cluster import Failed, Member, wait_for
from network import Network, sh

NET = '10.98.0'  # Tests that run side by side are in networks of their own: see scripts/isolate.
OPEN_SITE = 'KAPACITOR_HTTP_AUTH_ENABLED=false'  # Tests write and define from another machine, without a login.


class Host(Member):
    """A member with an address of its own and the default ports."""

    def __init__(self, build, network, folder, name, config, disk_mb):
        self.network, self.address, self.paused = network, network.add(name), False
        super().__init__(build, folder, name, config, ports=(9090, 9091, 9092))
        (self.folder / 'data').mkdir()
        if disk_mb:
            sh('mount', '-t', 'tmpfs', '-o', f'size={disk_mb}m', 'none', self.folder / 'data')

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
        return [*self.network.at(self.hostname), 'env', OPEN_SITE, str(self.build / 'cmd/kapacitord'), '-config', str(self.config)]

    def client(self, program, *args, check=True):
        """Runs a client program on the member's machine, as its owner."""
        done = subprocess.run([*self.network.at(self.hostname), self.build / 'cmd' / program, *args], stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=60)
        if check and done.returncode != 0:
            raise Failed(f'{program} {" ".join(map(str, args))}: exit {done.returncode}: {done.stdout}{done.stderr}')
        return done.returncode, done.stdout + done.stderr

    def deaf_to(self, *others):
        """What they send does not reach this one."""
        self.network.cut({(other.hostname, self.hostname) for other in others})

    def loses(self, percent, protocol=None):
        """Of what other members send."""
        self.network.lose(self.hostname, percent, protocol)

    def hears_all(self):
        self.network.heal(self.hostname)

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
        sh('umount', '-l', self.folder / 'data', check=False)


class Net:
    """Hosts on a bridge."""

    def __init__(self, build, names, config='', disk_mb=32):
        self.network = Network(NET)
        self.hub, self.prefix = self.network.switch, self.network.prefix
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix='kapacitor-net-'))
        self.hosts = [Host(build, self.network, self.folder, name, config, disk_mb) for name in names]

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
        self.network.heal()
        for host in self.hosts:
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
        left[0].network.split([a.hostname for a in left], [b.hostname for b in right])

    def close(self):
        for host in self.hosts:
            host.remove()
        self.network.close()
        shutil.rmtree(self.folder, ignore_errors=True)
