"""The members that a judge runs: each on a machine of its own, with the commands that an operator gives."""
import ctypes
import http.client
import json
import re
import shutil
import signal
import subprocess
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from netns import OPEN_SITE, Host
from network import Network
from sanitizers import Reports

API = '/kapacitor/v1'
NO_CONNECTION, NO_RESPONSE = 0, -1  # in place of an HTTP status
DOWN, FULL, DARK, CROWDED = 'down', 'without disk space', 'cut off from everything', 'without a free connection'
START_WITHIN = STOP_WITHIN = 60  # seconds
DEFECT = re.compile(r'SUMMARY: .*|\S+ runtime error: .*|Assertion .*')


class Broken(Exception):
    """A member does not start, respond or stop, or it refuses an ordinary request. The case ends here."""


def call(address: str, method: str, path: str, body: Any = None, port: int = 9092, timeout: float = 10,
         read: bool = True, headers: dict[str, str] | None = None) -> tuple[int, str]:
    """The status and body of a response. `read` is false for a response that is a stream."""
    connection = http.client.HTTPConnection(address, port, timeout=timeout)
    try:
        connection.request(method, path, json.dumps(body) if isinstance(body, (dict, list)) else body, headers or {})
        response = connection.getresponse()
        if not read:
            time.sleep(0.2)
        return response.status, response.read().decode(errors='replace') if read else ''
    except (OSError, http.client.HTTPException) as error:
        return NO_RESPONSE if isinstance(error, TimeoutError) else NO_CONNECTION, repr(error)
    finally:
        connection.close()


def enter_network(namespace: str) -> None:
    """Moves the calling thread to the machine with this network namespace."""
    with open(f'/run/netns/{namespace}') as network:
        if ctypes.CDLL(None).setns(network.fileno(), 0):
            raise OSError(f'cannot enter {namespace}')


def wait_until(what: str, condition: Callable[[], object], seconds: float) -> None:
    end = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > end:
            raise Broken(f'{what}: not within {seconds:g} s')
        time.sleep(0.1)


class Member(Host):
    def __init__(self, build: Path, network: Network, folder: Path, name: str, disk_mb: int = 0) -> None:
        super().__init__(build, network, folder, name, '', disk_mb)
        self.name, self.log = name, self.folder / 'stderr.log'
        self.program = self.build / 'cmd/kapacitord'
        self.trouble = DOWN  # why it takes no data, or ''
        self.is_removed = False  # An operator has removed it from the cluster, but it may still run.
        self.strikes: list[float] = []  # when it was killed, frozen or cut off
        self.kills = 0  # how often it was killed
        self.freezes: list[tuple[float, float]] = []  # when it was frozen, and thawed
        self.environment: list[str] = []  # NAME=VALUE

    @property
    def well(self) -> bool:
        return not self.trouble and not self.is_removed

    def configure(self, sections: str, hostname: str = '', debian: bool = False) -> None:
        """debian: the machine's own name is 127.0.1.1 in /etc/hosts, as Debian's installer writes it."""
        self.config.write_text(f'hostname = "{hostname or self.name}"\ndata_dir = "{self.folder}/data"\n'
                               f'replay = {{dir = "{self.folder}/data/replay"}}\nload = {{enabled = false}}\n{sections}')
        hosts = {'localhost': '127.0.0.1'} | self.network.address | ({self.name: '127.0.1.1'} if debian else {})
        (self.folder / 'hosts').write_text(''.join(f'{address} {name}\n' for name, address in hosts.items()))

    def command(self) -> list[str]:
        script = 'hostname "$0" && mount --bind "$1" /etc/hosts && shift && exec env "$@"'
        return [*self.network.at(self.name), 'unshare', '--uts', 'sh', '-c', script, self.name, str(self.folder / 'hosts'),
                OPEN_SITE, *self.environment, str(self.program), '-config', str(self.config)]

    def call(self, method: str, path: str, body: Any = None, **more: Any) -> tuple[int, str]:
        return call(self.address, method, path, body, **more)

    def call_locally(self, method: str, path: str, body: Any = None, **more: Any) -> tuple[int, str]:
        """Makes the request from the member's own machine, as its owner."""
        with ThreadPoolExecutor(1, initializer=enter_network, initargs=(self.network.namespace(self.name),)) as thread:
            return thread.submit(call, '127.0.0.1', method, path, body, **more).result()

    def run(self, program: str, *args: str) -> subprocess.CompletedProcess[str]:
        """What an operator types on that machine."""
        command = [*self.network.at(self.name), str(self.build / 'cmd' / program), *args]
        try:
            return subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60)
        except subprocess.TimeoutExpired:
            return subprocess.CompletedProcess(command, -1, 'no response in 60 s')

    def must(self, *command: str) -> str:
        done = self.run(*command)
        if done.returncode:
            raise Broken(f'{" ".join(command)} at {self.name}: {done.stdout.strip()}')
        return done.stdout

    def memory(self) -> int:
        return int(Path(f'/proc/{self.process.pid}/status').read_text().split('VmRSS:')[1].split()[0]) * 1024

    def check_alive(self) -> None:
        if self.trouble != DOWN and self.process.poll() is not None:
            raise Broken(f'{self.name} ended by itself with {self.process.returncode}: {self.log.read_text(errors="replace")[-600:]}')

    def defects(self) -> list[str]:
        """What assertions, and the sanitizers that do not use the folder of reports, have written to its log."""
        return DEFECT.findall(self.log.read_text(errors='replace')) if self.log.exists() else []

    # What can happen to it. These are steps of schedules.

    def start(self, ready: bool = False) -> None:
        """Returns when it responds to a ping, or when it is ready."""
        super().start(wait=False)
        self.trouble = 'starting'

        def responds() -> bool:
            self.check_alive()
            return self.call('GET', '/ready' if ready else API + '/ping')[0] in (200, 204)
        wait_until(f'{self.name} starts', responds, START_WITHIN)
        self.trouble = ''

    def stop(self) -> None:
        self.end(signal.SIGTERM)

    def kill(self) -> None:
        self.strikes.append(time.monotonic())
        self.kills += 1
        self.end(signal.SIGKILL)

    def end(self, how: signal.Signals) -> None:
        self.check_alive()
        self.trouble = DOWN
        self.process.send_signal(how)
        try:
            code = self.process.wait(STOP_WITHIN)
        except subprocess.TimeoutExpired:
            if shutil.which('gdb'):
                with open(self.folder / 'stacks', 'a') as stacks:
                    subprocess.run(['gdb', '-batch', '-p', str(self.process.pid), '-ex', 'thread apply all bt 20'], stdout=stacks, stderr=stacks)
            raise Broken(f'{self.name} does not stop within {STOP_WITHIN} s') from None
        if code and how != signal.SIGKILL:
            raise Broken(f'{self.name} stops with exit code {code}')

    def freeze(self) -> None:
        self.strikes.append(time.monotonic())
        self.trouble = 'frozen'
        self.pause()

    def thaw(self) -> None:
        self.freezes.append((self.strikes[-1], time.monotonic()))
        self.resume()
        self.trouble = ''

    def fill(self) -> None:
        self.trouble = FULL
        self.fill_disk()

    def free(self) -> None:
        self.empty_disk()
        self.trouble = ''


class Cluster:
    """`members` are joined; `spares` are machines for other servers."""

    def __init__(self, build: Path, folder: Path, size: int, spares: int = 0, disk_mb: int = 0) -> None:
        self.network, self.reports = Network('10.99.8'), Reports(folder)
        self.everyone = [Member(build, self.network, folder, f'server{letter}', disk_mb) for letter in 'ABCDEFGHIJKLMN'[:size + spares]]
        self.members, self.spares = self.everyone[:size], self.everyone[size:]

    def form(self, sections: str, hostname: str = '', debian: bool = False) -> None:
        for member in self.members:
            member.configure(sections, hostname, debian)
            member.start(ready=True)
        for member in self.members[1:]:
            self.members[0].must('kapacitor-ctl', 'member', 'add', f'{member.name}:9091')
        self.settle()

    def settle(self) -> None:
        """Waits until every member lists all members as alive."""
        def states(member: Member) -> list[str]:
            status, text = member.call('GET', API + '/cluster')
            return [row['status'] for row in json.loads(text)['members']] if status == 200 else []
        for member in self.members:
            wait_until(f'{member.name} lists all members as alive', lambda m=member: states(m) == ['alive'] * len(self.members), 60)

    def wait_for_tasks(self, tasks: set[str], forwarding: bool = False) -> None:
        """Waits until the tasks run where they are placed, and no member is still looking for their state."""
        def placed() -> bool:
            rows = json.loads(self.members[0].call('GET', API + '/cluster/tasks')[1] or '{}').get('tasks', [])
            running = {member.member_id: member.running() for member in self.members}
            return tasks <= {row['task'] for row in rows if row['members'] and all(row['task'] in running[m['id']] for m in row['members'])}
        wait_until('the tasks run', placed, 60)
        for member in self.members:
            wait_until(f'{member.name} is ready', lambda m=member: (not forwarding or m.get('/cluster/databases')['databases'])
                       and m.call('GET', '/ready')[0] == 200 and not m.stats('kapacitor_handover')['seeking'], 60)

    def ranked(self, topic: str) -> list[Member]:
        """The member that delivers the alerts of the topic, then the one that would take over, and so on."""
        owners = self.members[0].must('kapacitor-ctl', 'topic', 'owners', topic)
        return sorted(self.members, key=lambda member: len(owners.partition(member.name)[0]))

    def has_one_view(self) -> bool:
        """A member that stands back keeps the number of its last view, which may equal that of the others."""
        members = [member for member in self.members if member.well]
        stats = [member.stats('kapacitor_alerts') for member in members]
        return len({s['view'] for s in stats}) == 1 and sum(s['leads'] for s in stats) == 1 and \
            not any('stands back' in member.call('GET', '/ready')[1] for member in members)

    def other(self, member: Member) -> Member:
        return next(m for m in self.members if m is not member and m.well)

    def defects(self) -> list[str]:
        return [f'{member.name}: {defect}' for member in self.everyone for defect in member.defects()] + self.reports.take_new()
