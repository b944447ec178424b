"""A site whose servers get only the processor time that half of its hosts need, and then all of it again."""
import contextlib
import http.client
import threading
import time
from pathlib import Path
from typing import Any

from .calm import CalmSite
from .judge import cluster, data
from .quota import limit_processor_time
from .site import Sample, Site

DEAD_HOST = 0  # It dies when the overload begins, and has no planted problems.
CATCH_UP_SECONDS = 60
WARM_ROUNDS = 7  # The first checkpoints are larger than later ones, and would raise the quota.
CALM_ROUNDS = 6  # Some work is done once a minute.
MAX_LOG_LINES, MAX_MEMORY_RATIO = 100, 1.5
MAX_CALL_SECONDS = 2  # This is the limit of a single server.
API = '/kapacitor/v1'


class Operator(threading.Thread):
    """Within its `with` block, it does in turn at each member what must work during an overload."""
    PAUSE_SECONDS = 2

    def __init__(self, site: Site) -> None:
        super().__init__(daemon=True)
        self.members, self.stopping = site.members, threading.Event()
        self.longest: dict[str, float] = {}  # seconds, by call
        self.failures: list[str] = []
        self.requests = 0
        status, text = self.members[0].request('PUT', f'{API}/alerts/heartbeats/job', {'interval': '1h', 'topic': 'operator'})
        assert status == 200, text

    def __enter__(self) -> 'Operator':
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stopping.set()
        self.join()

    def list_calls(self, turn: int) -> dict[str, tuple[str, str, object]]:
        return {'status': ('GET', f'{API}/cluster/status', None),
                'list of alerts': ('GET', f'{API}/alerts/events?fold=incident', None),
                'posted alert': ('POST', '/api/v2/alerts', [{'labels': {'alertname': f'posted{turn}', 'topic': 'operator'}}]),
                'ping': ('POST', f'{API}/alerts/ping/job', None),
                'acknowledgement': ('POST', f'{API}/alerts/take', {'alerts': [{'topic': 'operator', 'id': f'posted{turn}'}], 'by': 'ann'})}

    def call(self, member: Any, name: str, request: tuple[str, str, object]) -> None:
        began = time.monotonic()
        try:
            status, text = member.request(*request)
        except (OSError, http.client.HTTPException) as error:
            status, text = 0, repr(error)
        self.requests += 1
        self.longest[name] = max(self.longest.get(name, 0), time.monotonic() - began)
        if status // 100 != 2:
            self.failures.append(f'{name}: {status} {text[:60]}')

    def run(self) -> None:
        turn = 0
        while not self.stopping.is_set():
            turn += 1
            for name, request in self.list_calls(turn).items():
                if not self.stopping.wait(self.PAUSE_SECONDS):
                    self.call(self.members[turn % len(self.members)], name, request)


def list_own_alerts(site: Site) -> set[str]:
    """Returns the names of the server's own alerts that have been critical."""
    changes = site.members[0].get('/alerts/history?topic=kapacitor&limit=1000')
    return {change['id'].partition('{')[0] for change in changes['changes'] if change['level'] == 'CRITICAL'}


def is_reported_dead(site: Site) -> bool:
    return bool(site.notifications.latest.get(('dead_20s', DEAD_HOST), (0, ''))[1] == 'CRITICAL')


def play_calm(site: Site, reference: CalmSite) -> Sample:
    site.take_sample()
    reference.take_reading()
    for _ in range(CALM_ROUNDS):
        site.wait_rounds(1)
        reference.take_reading()
    return site.take_sample()


def play_overload(site: Site, reference: CalmSite, rounds: int) -> tuple[Sample, float, int]:
    """Gives the servers the time that the reference has needed in the latest minute. Returns what has happened, the mean quota in cores,
    and the peak of the resident bytes."""
    peak_bytes, quotas = 0, []
    with contextlib.ExitStack() as groups:
        setters = [groups.enter_context(limit_processor_time(member.process.pid)) for member in site.members]
        for _ in range(rounds):
            quotas.append(reference.compute_cores(CALM_ROUNDS))
            for set_quota in setters:
                set_quota(quotas[-1])
            site.wait_rounds(1)
            reference.take_reading()
            peak_bytes = max(peak_bytes, *site.read_resident_bytes())
        sample = site.take_sample()
    return sample, sum(quotas) / rounds, peak_bytes


def await_recovery(site: Site) -> float:
    """Waits until no host is behind, and the dead one is reported. Returns the seconds that the former has taken."""
    began = time.time()
    try:
        cluster.wait_for('the hosts catch up', lambda: not site.agents.count_behind(), CATCH_UP_SECONDS)
    except cluster.Failed:
        return CATCH_UP_SECONDS
    seconds = time.time() - began
    with contextlib.suppress(cluster.Failed):
        cluster.wait_for('the dead host is reported', lambda: is_reported_dead(site), 60)
    return seconds


def measure_overload(build: Path, hosts: int, members: int, key: str = '', rounds: int = 12) -> dict[str, Any]:
    with CalmSite(build, hosts // 2, members, key) as reference, Site(build, hosts, members, key=key) as site:
        site.begin()
        operator = Operator(site)
        site.wait_rounds(WARM_ROUNDS)
        calm = play_calm(site, reference)
        site.silence_hosts({DEAD_HOST})
        with operator:
            overload, cores, peak_bytes = play_overload(site, reference, rounds)
        always_refused_hosts = site.agents.count_behind(rounds - 1)
        catch_up_seconds = await_recovery(site)
        after, counts = site.take_sample(), overload.counts
        figures: dict[str, Any] = {
            'hosts': hosts, 'members': members, 'seconds': rounds * data.INTERVAL, 'cores': cores,
            'share_of_best_rate': counts['points'] / (hosts // 2 * data.LINES * rounds),
            'memory_ratio': peak_bytes / max(server.resident_bytes for server in calm.servers),
            'always_refused_hosts': always_refused_hosts,
            'refused': counts['refused'], 'longest_refusal_s': counts['longest_refusal_s'], 'timeouts': counts['timeouts'] + after.counts['timeouts'],
            'log_lines': max(server.log_lines for server in overload.servers) - operator.requests // members,
            'longest_call_s': max(operator.longest.values()), 'calls': operator.longest, 'catch_up_s': catch_up_seconds}
        wrong = site.finish(20, ignored={'lost dead_1m'})  # That rule needs two further minutes.
        wrong.update(f'failed {failure}' for failure in operator.failures)
        wrong.update(f'critical {name}' if name != 'WritesRefused' else 'no page' for name in list_own_alerts(site) ^ {'WritesRefused'})
        wrong.update({'refused while calm': calm.counts['refused'], 'other status': counts['other_statuses'],
                      'dead host not reported': int(not is_reported_dead(site)), 'no Retry-After': counts['refused_without_retry_after'],
                      'long log': int(figures['log_lines'] >= MAX_LOG_LINES), 'memory grows': int(figures['memory_ratio'] > MAX_MEMORY_RATIO)})
        wrong['machine too busy for the hosts'] = int(site.agents.longest_lag_s > data.INTERVAL)  # They were then really silent.
        if members == 1:  # In a cluster a refused host tries every member, so refusals take much of the quota.
            wrong.update({'no response in time': figures['timeouts'], 'slow call': int(figures['longest_call_s'] > MAX_CALL_SECONDS)})
        return figures | {'wrong': dict(+wrong)}
