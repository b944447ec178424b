"""Plays one outage on a real server, phase by phase, and checks its notifications and lists."""
import contextlib
import dataclasses
import functools
import importlib
import json
import statistics
import sys
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import processes
from meters import Cost, Meter, warm_free_memory
from readers import PATIENCE_S, ChangeStream, fetch, list_reads, run_client, run_together
from receiver import Notification, Receiver, WrongResult
from sites import Site
from store import EmptyStore

sys.path.append(str(Path(__file__).resolve().parents[2] / 'tests/e2e'))
library: Any = importlib.import_module('cluster')  # It has no types.

# A combined message names only some of its alerts, so only their number can be checked. Most sites therefore send single messages.
SINGLE_MESSAGES = '[alert]\n  single-messages = 0\n'
# A round of checkpoints would fall into a random phase, and mostly of the large site, whose phases last longer. The restart writes them all.
RARE_CHECKPOINTS = '[task]\n  snapshot-interval = "1h"\n'
WRITE_LINES = ACKNOWLEDGED_TOGETHER = 1000
# After a pause of the longer one of these times, a read cannot use the list that the server has made for the one before.
LIST_CACHE_S, LIST_CACHE_S_PER_ALERT = 1.1, .00011
IDLE_S = 10  # The server checks its health twice in this time.
SILENT_S = 120  # If no notification arrives for this long, the missing ones count as lost.
PROBE_GAP_S = .25
SINGLE_ACTIONS, ACTION_GAP_S = 40, .04  # With this gap, no two actions share their work.


@dataclasses.dataclass
class Result:
    costs: dict[str, Cost] = dataclasses.field(default_factory=dict)  # by phase
    unready_phases: set[str] = dataclasses.field(default_factory=set)
    delay_s: float = 0  # the longest time from a critical point to its notification while others read
    idle_share: float = 0  # the share of a core that the control loop takes while nothing changes
    action_seconds: dict[str, float] = dataclasses.field(default_factory=dict)  # the processor time of one action, by its name


@contextlib.contextmanager
def repeat_meanwhile(action: Callable[[], None]) -> Iterator[None]:
    """Calls the action again and again on another thread, at least once. Its exception is raised at the end."""
    is_done, errors = threading.Event(), []

    def repeat() -> None:
        try:
            action()
            while not is_done.wait(PROBE_GAP_S):
                action()
        except Exception as error:
            errors.append(error)

    thread = threading.Thread(target=repeat)
    thread.start()
    try:
        yield
    finally:
        is_done.set()
        thread.join()
    if errors:
        raise errors[0]


class Outage:
    def __init__(self, site: Site, cluster: Any, receiver: Receiver, store: EmptyStore, meter: Meter) -> None:
        self.site, self.receiver, self.store, self.meter = site, receiver, store, meter
        self.folder: Path = cluster.folder
        self.server, self.new_member = cluster.members
        self.expected: set[Notification] = set()
        self.streams: list[ChangeStream] = []
        self.acknowledged = 0
        self.result = Result()

    def start_server(self, server: Any) -> None:
        self.meter.start(server)
        library.wait_for(f'{server.hostname} is ready', lambda: server.answers() and self.is_ready(server), PATIENCE_S)

    def is_ready(self, server: Any) -> bool:
        return bool(server.request('GET', '/ready', timeout=PATIENCE_S)[0] == 200)

    def post(self, path: str, body: object) -> None:
        self.server.post(path, body, timeout=PATIENCE_S)

    def write_and_wait(self, lines: list[str], notifications: set[Notification]) -> None:
        self.expected |= notifications
        for first in range(0, len(lines), WRITE_LINES):
            self.server.write(''.join(lines[first:first + WRITE_LINES]))
        self.receiver.wait_for(notifications, SILENT_S)

    def set_switches(self, is_down: bool) -> None:
        self.write_and_wait(self.site.list_switch_lines(2 * is_down),
                            {Notification('switch', f'switch{rack}', is_down) for rack in self.site.list_failed_racks()})

    def check_list(self, server: Any, is_open: bool = True) -> None:
        def count_alerts() -> list[int]:
            counts = json.loads(fetch(server, '/kapacitor/v1/alerts/events?limit=1&topic=ops*'))['counts']
            return [sum(counts[state].values()) for state in ('free', 'taken', 'silenced')]

        muted = sum(map(self.site.is_muted, range(self.site.alerts)))
        expected = [self.site.alerts - muted - self.acknowledged, self.acknowledged, muted] if is_open else [0, 0, 0]
        library.wait_equal(f'the unacknowledged, acknowledged and muted alerts of {server.hostname}', count_alerts, expected, SILENT_S)

    def wait_for_rules(self) -> None:
        """Waits until each Prometheus rule has been evaluated from now on, as the first evaluation belongs to a start."""
        expressions = set(self.site.list_expressions())
        self.store.queries.clear()
        library.wait_for('all rules are evaluated', lambda: expressions <= self.store.queries, PATIENCE_S, every=1)

    def apply_definitions(self) -> None:
        self.site.write_files(self.folder / 'site', self.receiver.url)
        run_client(self.server, 'apply', self.folder / 'site')
        for silence in self.site.list_silences():
            self.post('/alerts/silences', silence)
        self.write_and_wait(self.site.list_past_lines(int(time.time())), set())

    def raise_alerts(self) -> None:
        self.streams = [ChangeStream(self.server) for _ in range(self.site.consoles)]
        self.set_switches(True)
        self.write_and_wait(self.site.list_host_lines(2), self.site.list_notifications(True))

    def stay_idle(self) -> None:
        def read_loop_seconds() -> float:
            pid = self.server.process.pid
            return int(Path(f'/proc/{pid}/task/{pid}/schedstat').read_text().split()[0]) / 1e9

        before = read_loop_seconds()
        time.sleep(IDLE_S)
        self.result.idle_share = (read_loop_seconds() - before) / IDLE_S

    def read_lists(self) -> None:
        for read in list_reads(self.server, self.site.consoles):
            read()
            self.meter.pause(max(LIST_CACHE_S, LIST_CACHE_S_PER_ALERT * self.site.alerts))

    def measure_delay(self) -> None:
        """Raises new critical alerts while all readers read at once. How often they share a list is chance, so this is no phase."""
        def raise_probe() -> None:
            probe, began = Notification('probe', f'probe{len(self.expected)}', True), time.monotonic()
            self.write_and_wait([f'probe,host={probe.host} v=2\n'], {probe})
            self.result.delay_s = max(self.result.delay_s, self.receiver.arrivals[probe] - began)

        with repeat_meanwhile(raise_probe):
            for _ in range(2):
                run_together(list_reads(self.server, self.site.consoles))

    def time_action(self, name: str, action: Callable[[int], object]) -> None:
        """Records the median cost of a repeated action, less that of an equal pause. Periodic work thus does not count."""
        def measure(run: Callable[[], object]) -> float:
            before = processes.read_processor_seconds(self.server.process.pid)
            run()
            time.sleep(ACTION_GAP_S)
            return processes.read_processor_seconds(self.server.process.pid) - before

        costs, pauses = [], []
        for number in range(SINGLE_ACTIONS):
            began = time.monotonic()
            costs.append(measure(functools.partial(action, number)))
            pauses.append(measure(functools.partial(time.sleep, time.monotonic() - began - ACTION_GAP_S)))
        self.result.action_seconds[name] = statistics.median(costs) - statistics.median(pauses)

    def time_single_actions(self) -> None:
        """The commands name alerts that acknowledge_alerts() has left out, and the last one takes the acknowledgement back."""
        def raise_page(number: int) -> None:
            self.write_and_wait([f'page,host=new{number} v=2\n'], {Notification('pager', f'new{number}', True)})

        def run_command(words: str, number: int) -> None:
            run_client(self.server, *words.split(), self.site.get_event_id(self.site.alerts // 4 + number))

        self.time_action('a new page', raise_page)
        for words in 'alert why', 'alert ack -by ann', 'alert unack':
            self.time_action(f'`{words} ID`', functools.partial(run_command, words))

    def acknowledge_alerts(self) -> None:
        """Acknowledges a hundredth of the alerts one by one, and half of them in large requests. Then it adds a silence."""
        alerts = [{'topic': self.site.get_topic(host), 'id': self.site.get_event_id(host)}
                  for host in range(self.site.alerts) if not self.site.is_muted(host)]
        singles, others = alerts[:len(alerts) // 100], alerts[len(alerts) // 2:]
        for alert in singles:
            self.post('/alerts/take', {'alerts': [alert], 'by': 'ann'})
        for first in range(0, len(others), ACKNOWLEDGED_TOGETHER):
            self.post('/alerts/take', {'alerts': others[first:first + ACKNOWLEDGED_TOGETHER], 'by': 'ben'})
        self.acknowledged = len(singles) + len(others)
        run_client(self.server, 'silence', 'add', '-tag', 'host=spare', '1h', '-comment', 'repair')

    def restart_server(self) -> None:
        for stream in self.streams:
            stream.check_and_close()
        self.meter.stop(self.server)
        self.start_server(self.server)
        self.wait_for_rules()

    def add_member(self) -> None:
        self.start_server(self.new_member)
        self.post('/cluster/members', {'rpc-address': self.new_member.rpc_address})
        # Each poll of the list would cost in proportion to the alerts, so the wait is for the last alert alone.
        host = self.site.alerts - 1
        path = f'/alerts/events/{self.site.get_topic(host)}/{self.site.get_event_id(host)}'
        library.wait_for('the new member has the alerts and their acknowledgements',
                         lambda: self.new_member.get(path)['state'] == 'taken' and self.is_ready(self.new_member), PATIENCE_S, every=1)
        self.wait_for_rules()

    def recover(self) -> None:
        self.write_and_wait(self.site.list_host_lines(0), self.site.list_notifications(False))
        self.set_switches(False)

    def watch_readiness(self, phase: str) -> contextlib.AbstractContextManager[None]:
        def poll() -> None:
            if not self.is_ready(self.server):
                self.result.unready_phases.add(phase)

        return repeat_meanwhile(poll) if self.meter.is_real_time and phase != 'restart' else contextlib.nullcontext()

    def play_phase(self, name: str, action: Callable[[], None], then_check: Callable[[], None] | None = None) -> None:
        """The cost of `then_check` counts for no phase."""
        if self.meter.is_real_time:
            warm_free_memory()
        with self.watch_readiness(name):
            action()
            self.result.costs[name] = self.meter.end_phase()
            if then_check:
                then_check()
                self.meter.end_phase()
        self.receiver.check_nothing_else(self.expected)

    def play(self) -> Result:
        self.start_server(self.server)
        self.meter.end_phase()
        self.play_phase('apply', self.apply_definitions)
        self.play_phase('raise', self.raise_alerts)
        if self.meter.is_real_time:
            self.play_phase('idle', self.stay_idle)
        self.play_phase('acknowledge', self.acknowledge_alerts, lambda: self.check_list(self.server))
        self.play_phase('read', self.read_lists, self.measure_delay if self.meter.is_real_time else None)
        if self.site.times_single_actions:
            self.time_single_actions()
            self.meter.end_phase()
        self.play_phase('restart', self.restart_server, lambda: self.check_list(self.server))
        if self.meter.is_real_time:  # Under callgrind on a busy machine, the members would take each other for dead.
            self.play_phase('add member', self.add_member, lambda: self.check_list(self.new_member))
        self.play_phase('recover', self.recover, lambda: self.check_list(self.server, is_open=False))
        return self.result


def play_outage(build: Path, site: Site, meter: Meter) -> Result:
    store = EmptyStore()
    config = RARE_CHECKPOINTS + ('' if site.is_combined else SINGLE_MESSAGES)
    config += f'[[prometheus]]\nurls = ["{store.url}"]\n' if site.prometheus_rules else ''
    with contextlib.closing(store), contextlib.closing(Receiver()) as receiver, library.Cluster(build, ('first', 'second'), config) as cluster:
        cluster.ends_by_kill = True
        try:
            return Outage(site, cluster, receiver, store, meter).play()
        except (library.Failed, OSError) as error:
            raise WrongResult(str(error)) from error
