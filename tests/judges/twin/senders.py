"""Plays the stories of stories.py against the cluster and the single server, as Prometheus, scripts, jobs and people would."""
import itertools
import json
import threading
import time
import uuid
from collections.abc import Callable
from datetime import datetime, timezone
from typing import Any

from members import API, CROWDED, DARK, Broken, Member

from .stories import BY_PEOPLE, ESCALATION, LIFETIME, REPEAT, SCHEDULE, TOPIC, Story, list_stories

NEGLECTED_INTERVAL = 3      # seconds, of a heartbeat that is overdue before the fault begins
ACCEPTED_WITHIN = 30        # seconds for which a request is repeated
PATIENCE = 2                # seconds for which a sender waits for a member without a free connection
RESOLVED_POSTS = 5          # Prometheus repeats a resolved alert too.
LISTED = '/alerts/events?limit=1000&state=unacknowledged,acknowledged,silenced'


def format_time(seconds: float) -> str:
    return datetime.fromtimestamp(seconds, timezone.utc).isoformat()


def define_receivers(member: Member, url: str) -> None:
    """The topic has a handler that gets each event, and a schedule that notifies ann and then ben. The server's own problems
    are dropped, because they would go to that schedule too."""
    schedule = {'id': SCHEDULE, 'rotations': [{'people': ['ann'], 'change': '09:00', 'from': '2020-01-06'}],
                'steps': [{'notify': 'on-call'}, {'notify': ['ben'], 'after': f'{ESCALATION}s'}]}
    handlers = f'/alerts/topics/{TOPIC}/handlers'
    for path, body in [('/alerts/topics/kapacitor/handlers', {'id': 'drop', 'kind': 'publish', 'options': {'topics': []}}),
                       *(('/oncall/people', {'id': name, 'contacts': [{'kind': 'post', 'options': {'url': f'{url}/{name}'}}]})
                         for name in ('ann', 'ben')),
                       ('/oncall/schedules', schedule),
                       (handlers, {'id': 'log', 'kind': 'post', 'options': {'url': f'{url}/{TOPIC}'}}),
                       (handlers, {'id': 'page', 'kind': 'oncall', 'options': {'schedule': SCHEDULE}})]:
        status, text = member.call('POST', API + path, body)
        if status != 200:
            raise Broken(f'{member.name} refuses {body["id"]}: {text}')


class Prometheus:
    """Posts all its alerts to each server, also to one that is not well. A slow server does not delay the others."""

    def __init__(self, servers: list[Member]) -> None:
        self.alerts: dict[str, dict] = {}       # by name. Only a resolved one has `endsAt`.
        self.changes = [threading.Event() for _ in servers]
        for server, changed in zip(servers, self.changes):
            threading.Thread(target=self.post_to, args=(server, changed), daemon=True).start()

    def post_to(self, server: Member, changed: threading.Event) -> None:
        while True:
            changed.wait(REPEAT)
            changed.clear()
            if alerts := [{'endsAt': format_time(time.time() + LIFETIME)} | alert for alert in list(self.alerts.values())]:
                server.call('POST', '/api/v2/alerts', alerts, timeout=REPEAT)

    def update(self, name: str, **fields: object) -> None:
        self.alerts[name] = self.alerts.get(name, {}) | fields
        for changed in self.changes:
            changed.set()

    def fire(self, name: str, labels: dict[str, str]) -> None:
        self.update(name, labels={'alertname': name} | labels, startsAt=format_time(time.time()), generatorURL='http://prometheus/graph')

    def resolve(self, name: str) -> None:
        self.update(name, endsAt=format_time(time.time()))
        threading.Timer(RESOLVED_POSTS * REPEAT, self.alerts.pop, (name,)).start()


class Senders:
    """Runs a thread for each story, and records the requests. `ranked` has the members by rank. `wait_until` returns at a second of the
    case, and `wait_for_fault` returns when no fault is about to begin."""

    def __init__(self, single: Member, ranked: dict[str, Member], wait_until: Callable[[float], None], wait_for_fault: Callable[[], None]) -> None:
        self.single, self.ranked, self.wait_until, self.wait_for_fault = single, ranked, wait_until, wait_for_fault
        self.prometheus = Prometheus([single, *dict.fromkeys(ranked.values())])
        self.names: dict[str, str] = {}     # the story of each event ID
        self.requests: list[tuple[float, float, str, str, str]] = []    # when it was first made and accepted, story, verb, member
        self.failures: list[str] = []
        for story in list_stories():
            threading.Thread(target=SOURCES[story.source](self, story).play, daemon=True).start()

    def fetch_lists(self, servers: list[Member]) -> dict[str, str]:
        return {server.name: server.call('GET', API + LISTED)[1] for server in servers}


class Sender:
    """The sender of one alert, and the people who respond to it. The verbs of the stories are its methods."""

    def __init__(self, senders: Senders, story: Story) -> None:
        self.senders, self.story, self.name, self.topic = senders, story, story.name, story.topic
        self.member = senders.ranked[story.rank]
        self.labels = {'story': story.name}
        self.ids = (self.make_id(), self.make_id())     # in the cluster, and on the single server
        senders.names[self.ids[0]] = self.name

    def make_id(self) -> str:
        return f'{self.story.source}:{self.name}'

    def play(self) -> None:
        for second, verb in self.story.steps:
            self.senders.wait_until(second)
            getattr(self, verb)()

    def choose_member(self, verb: str, attempt: int) -> Member:
        """The sender stays with a member while that is well. But programs still try a removed or crowded member first, and the
        latter executes such a request much later. A local sender does not notice that its machine has no network."""
        self.senders.wait_for_fault()
        own = self.senders.ranked[self.story.rank]
        if ((own.is_removed or own.trouble == CROWDED) and attempt == 0 and verb not in BY_PEOPLE) or (own.trouble == DARK and self.story.is_local):
            return own
        self.member = next((member for member in (self.member, *self.senders.ranked.values()) if member.well), own)
        return self.member

    def ask(self, verb: str, method: str, path: str, make_body: Callable[[str], Any] = lambda _: None) -> list[str]:
        """Repeats a request until a member accepts it, and then makes it at the single server. Returns both responses, or
        none after a failure. `make_body` gets the alert's event ID."""
        asked, texts, headers = time.monotonic(), [], {'Idempotency-Key': str(uuid.uuid4())}
        for event_id, is_cluster in zip(self.ids, (True, False)):
            for attempt in itertools.count():
                server = self.choose_member(verb, attempt) if is_cluster else self.senders.single
                status, text = (server.call_locally if self.story.is_local else server.call)(
                    method, path, make_body(event_id), headers=headers, timeout=PATIENCE if server.trouble == CROWDED else 10)
                if 200 <= status < 300:
                    break
                if time.monotonic() > asked + ACCEPTED_WITHIN:
                    self.senders.failures.append(f'{verb} of {self.name} at {server.name}: {status} {text}')
                    return []
                if 400 <= status < 500:     # As in the console, what follows a clear refusal is a new action.
                    headers = {'Idempotency-Key': str(uuid.uuid4())}
                time.sleep(0.2)
            texts.append(text)
            if is_cluster:
                self.senders.requests.append((asked, time.monotonic(), self.name, verb, server.name))
        return texts

    def move(self) -> None:
        """The following requests go to another member."""
        self.member = next((member for member in self.senders.ranked.values() if member is not self.member), self.member)

    def acknowledge(self) -> None:
        self.ask('acknowledge', 'POST', API + '/alerts/take', lambda event_id: {'alerts': [{'topic': self.topic, 'id': event_id}], 'by': 'ann'})

    def end(self) -> None:
        self.ask('end', 'POST', API + '/alerts/end', lambda event_id: {'alerts': [{'topic': self.topic, 'id': event_id}], 'by': 'ann'})

    def silence(self) -> None:
        self.ask('silence', 'POST', API + '/alerts/silences', lambda _: {'id': self.name, 'tags': self.labels, 'duration': '1h'})

    def unsilence(self) -> None:
        self.ask('unsilence', 'DELETE', f'{API}/alerts/silences/{self.name}')


class PrometheusRule(Sender):
    def make_id(self) -> str:
        return f'{self.name}{{story="{self.name}"}}'

    def open(self) -> None:
        self.senders.prometheus.fire(self.name, self.labels | {'topic': TOPIC})

    def close(self) -> None:
        self.senders.prometheus.resolve(self.name)

    def abandon(self) -> None:
        """Prometheus posts the alert no more, so that it expires."""
        del self.senders.prometheus.alerts[self.name]


class OpsgenieClient(Sender):
    def open(self) -> None:
        alert = {'message': self.name, 'alias': self.name, 'details': self.labels, 'responders': [{'type': 'team', 'name': self.topic.removeprefix('schedule:')}]}
        self.ask('open', 'POST', '/v2/alerts', lambda _: alert)

    def close(self) -> None:
        self.ask('close', 'POST', f'/v2/alerts/{self.name}/close?identifierType=alias', lambda _: {})


class Person(Sender):
    def open(self) -> None:
        if texts := self.ask('open', 'POST', API + '/alerts/raise', lambda _: {'topic': self.topic, 'message': self.name, 'labels': self.labels}):
            self.ids = tuple(json.loads(text)['id'] for text in texts)
            self.senders.names.update(dict.fromkeys(self.ids, self.name))

    close = Sender.end


class Job(Sender):
    def __init__(self, senders: Senders, story: Story) -> None:
        super().__init__(senders, story)
        self.has_stopped = threading.Event()

    def declare(self, interval: int = LIFETIME) -> None:
        heartbeat = {'interval': f'{interval}s', 'topic': self.topic, 'labels': self.labels, 'match': [f'alertname={self.name}']}
        self.ask('declare', 'PUT', f'{API}/alerts/heartbeats/{self.name}', lambda _: heartbeat)

    def neglect(self) -> None:
        """Declares a heartbeat whose job never runs."""
        self.declare(NEGLECTED_INTERVAL)

    def watch(self) -> None:
        """The pings are the posts of an alert that always fires."""
        self.senders.prometheus.fire(self.name, {'severity': 'none', 'topic': TOPIC})

    def ping(self) -> None:
        """The job runs from now on."""
        def repeat(has_stopped: threading.Event) -> None:
            while not has_stopped.is_set():
                self.ask('ping', 'POST', f'{API}/alerts/ping/{self.name}')
                has_stopped.wait(REPEAT)
        self.has_stopped = threading.Event()
        threading.Thread(target=repeat, args=(self.has_stopped,), daemon=True).start()

    def abandon(self) -> None:
        self.has_stopped.set()


SOURCES = {'prometheus': PrometheusRule, 'opsgenie': OpsgenieClient, 'page': Person, 'heartbeat': Job}
