"""The running site, and the steps that happen to it."""
import argparse
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from endpoint import Endpoint
from kafka import Producer, Topic
from members import API, Broken, Cluster, Member, wait_until
from network import HUB
from verdict import Verdict
from wire import Wire

from .data import INTERVAL, Data
from .hosts import Fleet
from .native import Bodies, build_library
from .notifications import Notifications, Pause
from .servers import Server
from .tasks import make_scripts, window

READY_WITHIN = 180  # seconds
HOSTS_PER_PARTITION = 8  # The mock then keeps six minutes.


class Site:
    def __init__(self, options: argparse.Namespace, spares: int, folder: Path, verdict: Verdict) -> None:
        self.options, self.folder, self.verdict = options, folder, verdict
        self.is_reference = options.build.is_file()
        self.cluster = Cluster(options.build, folder, 0, options.members + spares)
        self.members = self.cluster.members
        if options.round_trip or options.mbit:
            wire = Wire(self.cluster.network, [member.name for member in self.cluster.everyone], options.round_trip / 2000)
            wire.limit_bandwidth(self.cluster.everyone[-1].address, options.mbit * 1000)
        disk_library = build_library('disk', folder)
        self.topic = self.create_topic() if options.kafka else None
        sections = self.topic.make_config('telegraf') if self.topic else ''
        self.servers = {member: Server(member, disk_library, sections) for member in self.cluster.everyone}
        self.notifications = Notifications(folder / 'notifications')
        self.data = Data(options.hosts, 0)
        self.fleet = Fleet(options.hosts, options.spread, self.members, Bodies(self.data, folder, not options.same_order), self.notifications,
                           self.topic and Producer(self.topic))
        self.restarting = threading.Lock()  # Who holds it may end and start members, or read their processes.
        self.remarks: list[str] = []  # for the next report

    def create_topic(self) -> Topic:
        return Topic(self.options.hosts // HOSTS_PER_PARTITION,
                     environment={'LD_PRELOAD': build_library('listen', self.folder), 'SITE_ADDRESS': self.cluster.network.address[HUB]})

    def begin(self) -> None:
        """Returns just before the first flush."""
        endpoint = Endpoint(self.notifications.receive, self.cluster.network.address[HUB])
        self.step_add()
        self.post_definition('/alerts/topics/site/handlers', {'id': 'sink', 'kind': 'post', 'options': {'url': endpoint.url}})
        self.post_definition('/alerts/topics/kapacitor/handlers', {'id': 'file', 'kind': 'log', 'options': {'path': f'{self.folder}/own-alerts'}})
        for name, script in make_scripts().items():
            self.define_task(name, script)
        while len(self.members) < self.options.members:
            self.step_add()
        if self.topic:
            wait_until('the topic is read', lambda: any(m.stats('kapacitor_kafka_input')['reading'] for m in self.members), READY_WITHIN)
        self.data.start = int(time.time() - self.options.behind) // INTERVAL * INTERVAL + INTERVAL
        self.remarks.clear()
        time.sleep(max(self.data.start - time.time() - .3, 0))
        threading.Thread(target=self.watch_memory, daemon=True).start()
        self.fleet.start()

    def post_definition(self, path: str, body: dict) -> None:
        status, text = self.members[0].call_locally('POST', API + path, body, timeout=60)
        if status != 200:
            raise Broken(f'{body["id"]} is not defined: {status} {text}')

    def define_task(self, name: str, script: str) -> None:
        self.post_definition('/tasks', {'id': name, 'type': 'stream', 'dbrps': [{'db': 'telegraf', 'rp': 'autogen'}], 'script': script,
                                        'status': 'enabled'})

    def watch_memory(self) -> None:
        """Plays the kernel's limit on memory, and the service manager."""
        while True:
            time.sleep(.25)
            for member in list(self.members):
                server = self.servers[member]
                if server.sample_sizes() > server.cap > 0:
                    self.verdict.find('killed for memory', f'{member.name} exceeds {server.cap >> 20} MiB')
                    with self.restarting:
                        member.kill()
                        member.start()

    def await_ready(self, member: Member, since: float) -> None:
        while not self.is_reference and (response := member.call('GET', '/ready'))[0] != 200:
            member.check_alive()
            if time.time() > since + READY_WITHIN:
                raise Broken(f'{member.name} does not get ready: {response[1].strip()}')
            time.sleep(.25)
        self.remarks.append(f'{member.name} is ready after {time.time() - since:.1f} s')

    def await_flush(self) -> None:
        flushed = self.fleet.flushed
        while self.fleet.flushed == flushed and self.fleet.is_alive():
            time.sleep(.02)

    def restart_members(self, members: list[Member], end: Callable[[Member], None], seconds: int) -> None:
        with self.restarting, ThreadPoolExecutor(len(members)) as pool:
            list(pool.map(end, members))
            time.sleep(seconds)
            began = time.time()
            list(pool.map(Member.start, members))
        for member in members:
            self.await_ready(member, began)

    def step_wait(self, seconds: int = 60) -> None:
        """nothing happens for N seconds"""
        time.sleep(seconds)

    def step_kill_leader(self, seconds: int = 15) -> None:
        """the leader is killed during a flush, and started after N seconds"""
        leader = self.cluster.ranked('site')[0]
        self.await_flush()
        self.restart_members([leader], Member.kill, seconds)

    def step_kill_all(self, seconds: int = 1) -> None:
        """all members are killed, and started after N seconds"""
        self.restart_members(self.members, Member.kill, seconds)

    def step_broker_down(self, seconds: int = 60) -> None:
        """a broker is down for N seconds, and nobody takes over its partitions"""
        if not self.topic:
            raise Broken('broker-down needs --kafka')
        self.topic.command('broker_set_down', 2)
        time.sleep(seconds)
        self.topic.command('broker_set_up', 2)

    def step_cut_leader(self, seconds: int = 30) -> None:
        """the leader does not reach the other members for N seconds"""
        leader, *others = self.cluster.ranked('site')
        leader.strikes.append(time.monotonic())
        self.cluster.network.cut({pair for other in others for pair in ((leader.name, other.name), (other.name, leader.name))})
        time.sleep(seconds)
        self.cluster.network.heal()

    def step_rolling(self) -> None:
        """each member is restarted when the previous one is ready"""
        for member in self.members:
            self.restart_members([member], Member.stop, 0)

    def step_add(self) -> None:
        """a member is added"""
        member = self.cluster.spares.pop(0)
        member.start(ready=not self.is_reference)
        if self.members:
            began = time.time()
            self.members[0].must('kapacitor-ctl', 'member', 'add', f'{member.name}:9091')
            wait_until(f'{member.name} runs tasks', member.running, READY_WITHIN)
            self.await_ready(member, began)
        self.members.append(member)

    def step_remove(self) -> None:
        """the last member is stopped and removed"""
        member = self.members.pop()
        member.stop()
        self.members[0].must('kapacitor-ctl', 'member', 'remove', (member.folder / 'data/server.id').read_text().strip())

    def step_define(self, minutes: int = 5) -> None:
        """a task with a window of N minutes is defined, and so backfilled"""
        self.define_task(f'new_{time.time_ns()}', window('cpu.usage_user', f'{minutes}m', 'mean'))

    def step_silent(self, seconds: int = 60) -> None:
        """a third of the hosts is off for N seconds"""
        self.fleet.silent = set(range(0, self.options.hosts, 3))
        self.notifications.pauses.append(Pause(self.fleet.silent, time.time(), time.time() + seconds, loses_points=True))
        time.sleep(seconds)
        self.fleet.silent = set()

    def step_backlog(self, seconds: int = 600) -> None:
        """no host reaches the cluster for N seconds; then all send what they have kept"""
        self.notifications.pauses.append(Pause(set(range(self.options.hosts)), time.time(), time.time() + seconds, loses_points=False))
        self.fleet.is_cut_off = True
        time.sleep(seconds)
        self.fleet.is_cut_off = False

    def step_drain(self, seconds: int = 300) -> None:
        """all hosts must catch up within N seconds"""
        began = time.time()
        wait_until('the hosts catch up', lambda: self.fleet.flushed and not self.fleet.count_behind(), seconds)
        self.remarks.append(f'no host is behind after {time.time() - began:.0f} s')

    def step_explode(self, seconds: int = 120) -> None:
        """for N seconds a label of all containers has a new value in each round"""
        self.fleet.explodes = True
        time.sleep(seconds)
        self.fleet.explodes = False

    def step_cap(self, mib: int = 0) -> None:
        """from now on the last member is killed and started when it exceeds N MiB; 0 ends that"""
        self.servers[self.members[-1]].cap = mib << 20

    def step_slow_disk(self, sync_ms: int = 500) -> None:
        """from now on a sync of the present leader takes N ms, and a thread writes 5 MB/s; 0 ends that"""
        for member in self.cluster.ranked('site')[:1] if sync_ms else self.members:
            self.servers[member].slow_disk(sync_ms, 5 if sync_ms else 0)


STEPS = {name.removeprefix('step_').replace('_', '-'): step for name, step in vars(Site).items() if name.startswith('step_')}
