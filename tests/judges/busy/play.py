"""Several people use every feature at once, while data flow and members restart. No member may crash, hang or disagree."""
import argparse
import collections
import json
import random
import re
import signal
import threading
import time
import urllib.parse
from pathlib import Path
from typing import Any

from endpoint import Endpoint, Request, Response
from members import API, NO_CONNECTION, NO_RESPONSE, Cluster, Member, call
from network import HUB
from real_influxdb import start_influxdb
from verdict import Verdict

from .calls import CALLS, HOSTS

ACTIONS = (*dict.fromkeys(function.__name__.replace('_', '-') for function in CALLS), 'stop', 'kill', 'redundancy')
RESPONSE_WITHIN = 30  # seconds; a build with sanitizers on a busy machine needs a few
AGREE_WITHIN = 40  # seconds
CONFIG = '''http = {{console-url = "http://serverA:9092"}}
cluster = {{task-redundancy = {redundancy}}}
task = {{snapshot-interval = "3s", fill = true}}
alert = {{single-messages = 3}}
backtest = {{low-priority = false}}  # the load of this judge leaves no idle time
[[slack]]
enabled = true
default = true
url = "{endpoint}/ok"
[[influxdb]]
enabled = {influxdb}
name = "db"
default = true
urls = ["http://hub:8086"]
disable-subscriptions = true
'''


def respond(request: Request, chance: random.Random) -> Response:
    """/ok accepts, /slow takes a second, /flaky fails every other time, /refuses answers 400."""
    if 'slow' in request.path:
        time.sleep(1)
    return 400 if 'refuses' in request.path else 503 if 'flaky' in request.path and chance.random() < .5 else 200, b'ok'


class Day:
    def __init__(self, options: argparse.Namespace, seed: int, without: set[str], folder: Path):
        self.options, self.seed, self.without, self.folder = options, seed, without, folder
        self.cluster = Cluster(options.build, folder, options.members)
        self.members, self.hub = self.cluster.members, self.cluster.network.address[HUB]
        self.calls = [function for function in CALLS if function.__name__.replace('_', '-') not in without]
        self.faults: collections.Counter[str] = collections.Counter()
        self.answers: collections.Counter[tuple[str, int]] = collections.Counter()
        self.over = threading.Event()
        self.restarted = 0.0  # when a member was last started
        chance = random.Random(f'{seed}/endpoint')
        self.endpoint = Endpoint(lambda request: respond(request, chance), self.hub).url.rstrip('/')

    def ask(self, member: Member, action: str, method: str, path: str, body: Any = None) -> Any:
        began, stream = time.monotonic(), any(word in path for word in ('changes', 'logs', 'trace/'))
        status, text = member.call(method, path if path[0] == '/' else f'{API}/{path}', body, timeout=RESPONSE_WITHIN, read=not stream)
        self.answers[action, status] += 1
        steady = all(m.well for m in self.members) and self.restarted < began - 5
        if status == NO_RESPONSE:
            self.faults[f'{action} gets no response'] += 1
        elif status == NO_CONNECTION and steady:
            self.faults[f'{action} loses its connection'] += 1
        elif status == 500 and steady and 'already exists' not in text:  # Kapacitor 1.5.7 responds so as well
            self.faults[f'{action} gets 500: ' + ' '.join(re.sub(r'[\d-]+', '', text).split())[:110]] += 1
        return json.loads(text) if status == 200 and text[:1] in ('{', '[') and '\n{' not in text else {}

    def person(self, r: random.Random) -> None:
        while not self.over.is_set():
            member, make = r.choice(self.members), r.choice(self.calls)
            make(r, lambda *request: self.ask(member, make.__name__, *request), self.endpoint)
            time.sleep(r.random() * .1)

    def data(self, r: random.Random) -> None:
        targets = [(member.address, 9092) for member in self.members] + [(self.hub, 8086)] * self.options.influxdb
        while not self.over.wait(.25):
            now, storm = time.time_ns(), r.random() < .1
            lines = ''.join(f'{name},host={urllib.parse.quote(host)},site=s{i % 3} v={99 if storm else r.randrange(100)},n={r.randrange(9)}i {now}\n'
                            for name in ('cpu', 'mem') for i, host in enumerate(HOSTS) if r.random() < .9)
            for address, port in targets:
                call(address, 'POST', '/write?db=d&rp=autogen', lines, port, RESPONSE_WITHIN)

    def restarts(self, r: random.Random, until: float) -> None:
        signals = [signal.SIGTERM] * 2 * ('stop' not in self.without) + [signal.SIGKILL] * ('kill' not in self.without)
        while time.monotonic() < until:
            time.sleep(r.uniform(6, 20))
            for member in self.members:
                member.check_alive()
            if signals:
                member = r.choice(self.members)
                member.end(r.choice(signals))
                time.sleep(r.uniform(0, 3))
                self.restarted = float('inf')
                member.start(ready=True)
                self.restarted = time.monotonic()

    def differences(self) -> list[str]:
        """What the members answer differently, now that nobody changes anything."""
        views = {
            'tasks': ('tasks?fields=script&fields=status&fields=vars', lambda a: a['tasks']),
            'templates': ('templates?fields=script', lambda a: a['templates']),
            'silences': ('alerts/silences?limit=1000', lambda a: sorted(s['id'] for s in a['silences'])),
            'open alerts': ('alerts/events?limit=1000', lambda a: sorted((e['topic'], e['id'], e['level']) for e in a['events'] if e['id'] in HOSTS)),
            'acknowledgements': ('alerts/events?state=taken&limit=1000', lambda a: sorted((e['topic'], e['id']) for e in a['events'] if e['id'] in HOSTS)),
            'incidents': ('alerts/incidents?limit=1000', lambda a: sorted(i['id'] for i in a['incidents'])),
            'topic states': ('alerts/topics/a/events', lambda a: sorted((e['id'], e['state']['level']) for e in a.get('events', []))),
        }
        found = []
        for name, (path, pick) in views.items():
            answers = [m.call('GET', f'{API}/{path}', timeout=RESPONSE_WITHIN) for m in self.members]
            if any(status <= 0 for status, _ in answers):
                return ['whether they answer']
            seen = [pick(json.loads(text)) if status == 200 else status for status, text in answers]
            if any(one != seen[0] for one in seen):
                found.append(name)
                with open(f'{self.folder}/differs-{name.replace(" ", "-")}.json', 'w') as f:
                    json.dump(seen, f, indent=0)
        return found

    def play(self) -> None:
        if self.options.influxdb:
            start_influxdb(self.hub, 'd', self.folder)
        self.cluster.form(CONFIG.format(redundancy=0 if 'redundancy' in self.without else self.seed % 3, endpoint=self.endpoint,
                                        influxdb=str(self.options.influxdb).lower()))
        jobs = [self.data] + [self.person] * self.options.people
        threads = [threading.Thread(target=job, args=(random.Random(f'{self.seed}/{i}'),)) for i, job in enumerate(jobs)]
        for thread in threads:
            thread.start()
        self.restarts(random.Random(self.seed), time.monotonic() + self.options.seconds)
        self.over.set()
        for thread in threads:
            thread.join()
        end = time.monotonic() + AGREE_WITHIN
        while (differences := self.differences()) and time.monotonic() < end:
            time.sleep(2)
        self.faults.update(f'the members differ in {name}' for name in differences)
        for member in self.members:
            member.stop()


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument('--influxdb', action='store_true', help='with an InfluxDB, for batch tasks, filling and backtests')
    for name, default in (('seconds', 90), ('members', 3), ('people', 4)):
        parser.add_argument('--' + name, type=int, default=default)


def play(options: argparse.Namespace, case: str, without: set[str], folder: Path, verdict: Verdict) -> None:
    day = Day(options, int(case), without, folder)
    try:
        day.play()
    finally:  # the log of a member that has ended says why
        for fault, count in day.faults.most_common():
            verdict.find(fault, f'{count} times')
        for defect in dict.fromkeys(day.cluster.defects()):
            verdict.find('defect', defect)
        verdict.notes.append(f'{day.answers.total()} calls' + f': {sorted(day.answers.items())}' * options.verbose)
