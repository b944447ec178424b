"""Runs one stack through a quiet phase and some faults. It must be the first process of new network and process namespaces."""
import http.client
import http.server
import json
import os
import queue
import shutil
import signal
import statistics
import subprocess
import threading
import time
from pathlib import Path
from typing import Any, Callable, NamedTuple

import workload
from report import OURS
from stacks import HOOK_PORT, STACKS, address

PAST = 300          # seconds of past samples that are sent first, so that ranges of 5 minutes are full
EPISODES = 6, 2     # lengths of the episodes of probes, in samples
LONGEST_FOR = 320   # after this warm-up a rule with `for: 5m` fires
UID = 61000


class Part(NamedTuple):
    light: bool             # 4,960 series instead of 100,000, with the same alerts
    peer_nodes: int         # The nodes of a peer share no work, so one shows the cost.
    faults: tuple[str, ...]
    warm_up: int            # This and the rest are seconds.
    quiet: int
    each: int
    end: int


def set_up_network(nodes: list[int]) -> None:
    """The packets of each node have its address as their source, so that the firewall and the web hook can tell nodes apart."""
    commands = ['link set lo up', 'rule add pref 100 table local', 'rule del pref 0']
    for n in nodes:
        commands += [f'route add local 127.0.0.0/8 dev lo src {address(n)} table 10{n}',
                     f'rule add pref {n} uidrange {UID + n}-{UID + n} table 10{n}']
    subprocess.run(['ip', '-batch', '-'], input='\n'.join(commands), text=True, check=True)


def in_background(function: Callable[..., None], *arguments: object) -> None:
    threading.Thread(target=function, args=arguments, daemon=True).start()


class Run:
    def __init__(self, stack: str, part: Part, kapacitord: Path, folder: Path) -> None:
        self.part, self.folder = part, folder
        self.nodes = [1, 2, 3][:3 if stack in OURS else part.peer_nodes]
        self.stack = STACKS[stack](self.nodes, Path(shutil.copy(kapacitord, folder)))   # Other users may not reach the build.
        self.processes: dict[int, dict[str, subprocess.Popen[bytes]]] = {}
        self.queues: dict[int, queue.Queue[tuple[float, bytes]]] = {n: queue.Queue() for n in self.nodes}
        self.probing = False
        self.lag: dict[int, float] = dict.fromkeys(self.nodes, PAST)    # from a sample's time to its acceptance
        self.lags: list[float] = []
        self.result: dict[str, Any] = {'stack': stack, 'nodes': len(self.nodes), 'phases': [], 'probes': [], 'notifications': [], 'refused': 0}

    def start(self, *nodes: int) -> None:
        for n in nodes:
            folder = self.folder / str(n)
            folder.mkdir(exist_ok=True)
            os.chown(folder, UID + n, UID + n)
            self.processes[n] = {}
            for name, command in self.stack.programs(n, folder).items():
                with open(folder / f'{name}.log', 'ab') as log:
                    self.processes[n][name] = subprocess.Popen(command, user=UID + n, group=UID + n, cwd=folder, stdout=log, stderr=log)

    def signal(self, number: int, *nodes: int) -> None:
        processes = [p for n in nodes for p in self.processes[n].values()]
        for process in processes:
            process.send_signal(number)
        if number in (signal.SIGKILL, signal.SIGTERM):
            for process in processes:
                process.wait(90)

    def cut_off(self, node: int) -> None:
        """Drops all packets between this node and the others; 0 ends that. Samples and web hooks still pass."""
        rules = ''.join(f'ip saddr {address(a)} ip daddr {address(b)} drop\n' for a in self.nodes for b in self.nodes if a != b and node in (a, b))
        subprocess.run(['nft', '-f', '-'], text=True, check=True,
                       input=f'flush ruleset\ntable ip cut {{\nchain input {{ type filter hook input priority 0;\n{rules}}}\n}}\n')

    def usage(self) -> tuple[float, float]:
        """Processor seconds and resident MiB of the mean node."""
        seconds = mib = 0.0
        for process in (p for programs in self.processes.values() for p in programs.values()):
            if process.poll() is not None:
                raise SystemExit(f'{process.args!r} has ended by itself; its log is in {self.folder}')
            stat = Path(f'/proc/{process.pid}/stat').read_text().rsplit(')', 1)[1].split()
            seconds += (int(stat[11]) + int(stat[12])) / os.sysconf('SC_CLK_TCK')
            mib += int(stat[21]) * os.sysconf('SC_PAGE_SIZE') / 2**20
        return seconds / len(self.nodes), mib / len(self.nodes)

    def serve_hook(self) -> None:
        run = self

        class Hook(http.server.BaseHTTPRequestHandler):
            protocol_version = 'HTTP/1.1'

            def do_POST(self) -> None:
                body, now = json.loads(self.rfile.read(int(self.headers['Content-Length']))), time.time()
                run.result['notifications'].extend([now, int(self.client_address[0][-1]), *n] for n in run.stack.notifications(body))
                self.wfile.write(b'HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n')

        class Server(http.server.ThreadingHTTPServer):
            request_queue_size = 512

            def handle_error(self, request: object, client_address: object) -> None:
                """A node that is killed resets its connections."""

        in_background(Server(('127.0.0.1', HOOK_PORT), Hook).serve_forever)

    def post(self, connection: http.client.HTTPConnection, body: bytes) -> int:
        headers = {'Content-Encoding': 'snappy', 'Content-Type': 'application/x-protobuf', 'X-Prometheus-Remote-Write-Version': '0.1.0'}
        try:
            connection.request('POST', self.stack.write[1], body, headers)
            response = connection.getresponse()
            response.read()
            return response.status
        except (OSError, http.client.HTTPException):
            connection.close()
            return 503

    def send(self, node: int) -> None:
        """As an agent with a queue for each node: in order, a backlog in larger requests, and again until the node has responded."""
        connection = http.client.HTTPConnection(address(node), self.stack.write[0], timeout=30)
        while True:
            parts = [self.queues[node].get()]
            while not self.queues[node].empty() and len(parts) * len(parts[0][1]) < 1 << 20:
                parts.append(self.queues[node].get())
            body = workload.snappy(b''.join(part for _, part in parts))
            while (status := self.post(connection, body)) >= 500 or status == 429:
                time.sleep(.2)
            self.result['refused'] += status >= 300
            self.lag[node] = time.time() - parts[0][0]
            self.lags.append(self.lag[node])

    def feed(self, fleet: workload.Fleet) -> None:
        """While probing, an episode begins in about one request a second, on a host that has had none."""
        unused = [list(range(slot, workload.PROBES, fleet.slots)) for slot in range(fleet.slots)]
        every = fleet.slots // workload.INTERVAL + 1
        for n in range(round((PAST + 3600) / fleet.step)):
            if self.probing and n % every == 0 and unused[n % fleet.slots]:
                probe = unused[n % fleet.slots].pop()
                samples = fleet.offending[probe] = EPISODES[len(self.result['probes']) % 2]
                self.result['probes'].append([fleet.time(n), workload.host(probe), samples * workload.INTERVAL])
            part = fleet.request(n)
            time.sleep(max(0, fleet.time(n) - time.time()))
            for q in self.queues.values():
                q.put((fleet.time(n), part))

    def sender(self) -> int:
        """The node that has sent most of the latest notifications."""
        latest = [n[1] for n in self.result['notifications'][-9:]]
        return max(self.nodes, key=latest.count)

    def restart(self, number: int, seconds: int, *nodes: int) -> None:
        self.signal(number, *nodes)
        time.sleep(seconds)
        self.start(*nodes)

    def fault(self, name: str) -> None:
        node = self.sender()
        if name == 'kill-sender':
            self.restart(signal.SIGKILL, 20, node)
        elif name == 'freeze-sender':
            self.signal(signal.SIGSTOP, node)
            time.sleep(10)
            self.signal(signal.SIGCONT, node)
        elif name == 'partition':
            self.cut_off(node)
            time.sleep(10)
            self.cut_off(0)
        elif name == 'restart-in-turn':
            for n in self.nodes:
                self.restart(signal.SIGTERM, 0, n)
                time.sleep(20)
        elif name in ('restart-all', 'kill-all'):
            self.restart(signal.SIGKILL if name == 'kill-all' else signal.SIGTERM, 10, *self.nodes)

    def phase(self, name: str, seconds: int) -> None:
        begin, before = time.time(), self.usage()[0]
        self.lags = []
        self.fault(name)
        time.sleep(max(0, begin + seconds - time.time()))
        after, mib = self.usage()
        self.result['phases'].append({'name': name, 'begin': begin, 'end': time.time(), 'cpu_s': after - before, 'mib': mib,
                                      'load': os.getloadavg()[0], 'lag': statistics.median(self.lags or [float('inf')])})

    def play(self) -> dict[str, Any]:
        set_up_network(self.nodes)
        self.serve_hook()
        self.start(*self.nodes)
        time.sleep(15)
        self.stack.define()
        loaded = self.part.warm_up >= LONGEST_FOR
        fleet = workload.Fleet(time.time() - PAST, loaded, self.part.light)
        self.result['series'] = sum(map(len, fleet.series))
        self.result['standing'] = [[rule, host] for rule in ['TooHot', 'CpuBusy'] + ['LoadHigh'] * loaded for host in fleet.standing]
        in_background(self.feed, fleet)
        for n in self.nodes:
            in_background(self.send, n)
        limit = time.time() + 300
        while max(self.lag.values()) > 3:
            if time.time() > limit:
                raise SystemExit('the past samples were not accepted within 5 minutes')
            time.sleep(.5)
        self.phase('warm-up', self.part.warm_up)
        self.probing = True
        self.phase('quiet', self.part.quiet)
        for name in self.part.faults:
            self.phase(name, self.part.each)
        self.probing = False
        self.phase('end', self.part.end)
        self.signal(signal.SIGKILL, *self.nodes)
        return self.result
