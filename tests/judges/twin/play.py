"""A cluster under faults must send what an undisturbed single server sends for the same data and commands."""
import argparse
import itertools
import json
import math
import subprocess
import sys
import threading
import time
from dataclasses import fields, replace
from glob import glob
from pathlib import Path
from random import Random

from endpoint import Endpoint, Request, Response
from faults import MERGE, RANKS
from members import API, FULL, Broken, Cluster, Member, call, wait_until
from network import HUB, sh
from outputs import Output
from problems import fetch_list, list_false_problems, watch_problems
from real_influxdb import start_influxdb
from verdict import Verdict
from wire import Wire

from . import extras, workload
from .cases import DISORDER_CASES, KINDS, NAMED, TABLE, TRAITS, Case, pick_disorder, pick_row, random_case
from .findings import Findings
from .impairments import MAX_CONNECTIONS, ImpairingStage
from .judge import judge
from .limits import PAUSE, PROMISED, REPOST_GRACE, Limits
from .messages import SINGLE
from .roles import Roles
from .senders import Senders, define_receivers
from .senders_judge import SendersJudge
from .stories import ESCALATION, RECEIVERS

ACTIONS = (*KINDS, *TRAITS)
CONFIG = '''http = {{log-enabled = false}}
logging = {{level = "INFO"}}
cluster = {{task-redundancy = {case.redundancy}}}
task = {{fill = {fill}}}
alert = {{single-messages = 0}}  # The judge compares the messages of single alerts.
[[influxdb]]
  enabled = true
  default = true
  name = "main"
  urls = ["http://hub:8086"]
  disable-subscriptions = {unsubscribed}
[[influxdb]]
  enabled = true
  name = "out"
  urls = ["http://hub:80"]
  disable-subscriptions = true
  compression = "none"
'''
DISK_MB = 4096      # data folders are in memory, so that a busy disk is not one more fault


class Both(ImpairingStage):
    def __init__(self, case: Case, build: Path, folder: Path, verdict: Verdict) -> None:
        super().__init__(Cluster(build, folder, case.members, disk_mb=DISK_MB))
        self.case, self.folder, self.verdict = case, folder, verdict
        self.single, self.everyone = Member(build, self.network, folder, SINGLE, DISK_MB), list(self.cluster.members)
        self.cluster.everyone.append(self.single)
        self.copy = Member(build, self.network, folder, 'clone', DISK_MB) if 'clone' in case.steps else None
        self.wire: Wire | None = None
        if case.delay or 'narrow' in case.steps:
            self.wire = Wire(self.network, [member.name for member in self.everyone], case.delay / 1000)
        if 'narrow' in case.steps:
            # Machines inherit the host's congestion control. With BBR, "a repaired link may stay slow for 20 to 45 s"
            # (docs/internals/cluster.md), which outlasts the case. Every kernel lets a namespace choose Reno.
            for member in self.everyone:
                sh(*self.network.at(member.name), 'sh', '-c', 'echo reno > /proc/sys/net/ipv4/tcp_congestion_control')
        self.hub = self.network.address[HUB]
        self.url = f'http://{self.hub}'
        self.journal: list[tuple[float, str, str, str]] = []
        self.acted: list[tuple[float, float, int, str]] = []    # when each action of people was first asked for and accepted, its tick and member
        self.step_times: list[tuple[float, float]] = []     # when each step of the schedule began and was over
        self.darkened: list[tuple[str, float]] = []     # when a member was cut off from everything
        self.unfed_since: dict[str, float] = {}
        self.unfed_times: list[tuple[str, float, float]] = []
        self.stalls: list[tuple[float, float]] = []     # when the one client of the cluster sent its points to no member that was well
        self.refusals: list[float] = []     # when the only member that the hosts know refused their points
        self.extras = set(case.extras.split(',')) - {''}
        self.tasks = workload.TASKS | {task: text for extra in sorted(self.extras) for task, text in extras.TASKS[extra].items()}
        if case.feed == 'none':
            self.tasks = {task: text for task, text in self.tasks.items() if text.startswith('batch')}
        if case.members == 1 and 'cut_power' in case.steps:     # It may lose the last half minute of its input, and so its windows.
            self.tasks = {task: text for task, text in self.tasks.items() if task in workload.WITHOUT_STATE}
        self.is_balanced = case.feed in ('balancer', 'backup')
        self.ballast = (case.ballast << 20) // extras.BALLAST_BYTES * ('ballast' in self.extras)      # points
        self.began, self.post_takes = math.inf, 0.0
        self.clock_steps: list[float] = []      # when the clocks of all members were set
        self.heals: list[float] = []
        self.uplinks: list[float] = []      # when a member has lost its uplink

    def receive(self, request: Request) -> Response:
        """The endpoint of all handlers, of httpPost and of influxDBOut."""
        if self.refuses(request):
            return 401
        self.journal.append((time.monotonic(), request.sender, request.path[1:].partition('?')[0], request.body.decode()))
        if request.path == '/httppost':
            time.sleep(self.post_takes)
        return 204

    def serve_scrape(self, request: Request) -> Response:
        time.sleep(0.5)
        return extras.respond_to_scrape(int(request.headers['Host'].split(':')[1]), (time.monotonic() - self.began) / self.case.interval)

    def write_limit(self, limit: int) -> None:
        (self.folder / 'limits').mkdir(exist_ok=True)
        (self.folder / 'limits/all.yml').write_text(f'limit: {limit}.0\n')

    def load_ballast(self, member: Member) -> None:
        for first in range(0, self.ballast, 64):
            lines = [f'ballast,host=h0 v=1,text="{n:0{extras.BALLAST_BYTES}}" {n}' for n in range(first, first + 64)]
            wait_until('the ballast is accepted', lambda body='\n'.join(lines): member.call('POST', '/write?db=telegraf&rp=autogen', body)[0] == 204, 60)

    def set_up(self) -> None:
        case = self.case
        Endpoint(self.receive, self.hub, 80)
        config = CONFIG.format(case=case, fill=str(bool(case.fill)).lower(), unsubscribed=str(case.feed != 'subscription').lower())
        config += extras.configure(self.extras, self.hub, case.interval)
        for port in extras.PORTS * ('scraper' in self.extras):
            Endpoint(self.serve_scrape, self.hub, port)
        self.write_limit(50)
        for member, skew in zip(self.everyone, itertools.cycle((0, case.skew, -case.skew))):
            if skew or case.ahead or 'clock' in case.steps:
                self.clock(skew + case.ahead, member)
                member.environment = [f'LD_PRELOAD={glob("/usr/lib/*/faketime/libfaketimeMT.so.1")[0]}',
                                      f'FAKETIME_TIMESTAMP_FILE={member.folder}/clock', 'FAKETIME_CACHE_DURATION=1',
                                      'FAKETIME_DONT_FAKE_MONOTONIC=1', 'FAKETIME_FORCE_MONOTONIC_FIX=0']
        if 'stall' in case.steps:
            self.prepare_disks()
        if 'cut_power' in case.steps:
            self.prepare_power_cuts()
        for member in self.everyone * ('crowd' in case.steps):
            member.environment += [f'KAPACITOR_HTTP_MAX_CONNECTIONS={MAX_CONNECTIONS}']
        self.single.configure(config)
        sh('mount', '--bind', self.single.folder / 'hosts', '/etc/hosts')       # for InfluxDB, in this namespace only
        start_influxdb(self.hub, 'telegraf', self.folder)
        self.single.start(ready=True)
        self.cluster.form(config)
        if self.is_balanced:
            self.everyone[0].must('kapacitor-ctl', 'forwarding', 'on', 'telegraf')
        if case.feed == 'subscription':
            wait_until('each server has subscribed', lambda: self.subscribers() == case.members + 1, 90)
        for member in (self.single, self.everyone[0]):
            self.define(member)
            if 'senders' in self.extras:
                define_receivers(member, self.url)
        self.cluster.wait_for_tasks(set(self.tasks), self.is_balanced)
        wait_until('the tasks of the single server run', lambda: self.single.running() >= set(self.tasks), 60)
        for member in (self.single, self.everyone[0]):
            self.load_ballast(member)
        self.rank = dict(zip(RANKS, self.cluster.ranked('cpu')))
        self.rank.setdefault('second', self.rank['first'])     # A single server gets the stories of both.
        self.sole_receiver = self.rank[case.target] if case.feed == 'one' else None
        (self.folder / 'placement').write_text(self.everyone[0].must('kapacitor-ctl', 'task', 'placement'))

    def subscribers(self) -> int:
        series = json.loads(call(self.hub, 'GET', '/query?q=SHOW+SUBSCRIPTIONS', port=8086)[1])['results'][0].get('series', [])
        return sum(len(row['values']) for row in series if row['name'] == 'telegraf')

    def define(self, member: Member) -> None:
        url = self.url
        requests = [(f'/alerts/topics/{topic}/handlers',
                     {'id': name, 'kind': kind, 'options': options or {'url': f'{url}/{name}'}} | more)
                    for topic, name, kind, options, more in workload.HANDLERS]
        for task, template in self.tasks.items():
            template = template.replace('FOLDER', str(self.folder)).replace('BALLAST', str(self.ballast + workload.STEADY))
            script = workload.script(task, template, url, self.case.interval)
            kind, db = 'batch' if script.startswith('batch') else 'stream', 'loop' if task == 'looped' else 'telegraf'
            requests.append(('/tasks', {'id': task, 'type': kind, 'script': script, 'status': 'enabled',
                                        'dbrps': [{'db': db, 'rp': 'autogen'}]}))
        for path, body in requests:
            status, text = member.call('POST', API + path, body)
            if status != 200:
                raise Broken(f'{member.name} refuses {body["id"]}: {text}')

    def flow(self) -> None:
        """InfluxDB gets all points, for queries and for filling."""
        turn, seen = itertools.cycle(self.everyone), {}

        def balanced() -> Member:       # health checks take a member out after 2 s
            for member in self.everyone:
                if member.well:
                    seen[member] = time.monotonic()
            for member in self.rank.values() if self.case.feed == 'backup' else itertools.islice(turn, len(self.everyone)):
                if time.monotonic() - seen[member] < 2:
                    break
            return member

        choices = {'subscription': [], 'none': [], 'balancer': [lambda: self.single, balanced], 'backup': [lambda: self.single, balanced],
                   'one': [lambda: self.single, lambda: self.sole_receiver], 'list': [lambda: self.single, lambda: next(turn)],
                   'telegraf': [lambda member=member: member for member in (self.single, *self.everyone)]}
        every = 0.1 if self.is_balanced or self.case.feed == 'list' else self.case.interval
        outputs = [Output(choose, self.began, every, {}) for choose in choices[self.case.feed]]
        if self.is_balanced:
            self.stalls = outputs[1].stalls
        if self.sole_receiver:
            self.refusals = outputs[1].refusals
        host = self.rank[self.case.agent]
        agents = [Output(lambda member=member: member, self.began, every, {}, self.network.namespace(member.name))
                  for member in (self.single, host) if 'agent' in self.extras]
        local_agents = {member: Output(lambda member=member: member, self.began, every, {}, self.network.namespace(member.name))
                        for member in self.everyone if 'local' in self.extras}
        for tick, lines in enumerate(workload.points(self.case.data, self.epoch, self.case.interval)):
            self.wait_until(tick * self.case.interval + 0.1)
            lines += extras.make_lines(self.extras, tick, self.epoch, self.case.interval)
            call(self.hub, 'POST', '/write?db=telegraf', '\n'.join(lines), 8086)
            for output in outputs:
                output.add([(line, line.encode()) for line in lines])
                output.now.set()
            for agent in agents:        # They write just before the next tick.
                agent.add([(line, line.encode()) for line in extras.make_agent_lines(tick, self.epoch, self.case.interval)])
            if tick % 3 == 0:
                for member, agent in local_agents.items():
                    agent.add([(tick, f'system,host={member.name} v=1 {time.time_ns()}'.encode())])

    def act(self) -> None:
        """People use any member that is well, and try again until one answers. Then the single server is told the same."""
        random = Random(self.case.data)
        actions = [(tick, *action) for tick, *action in workload.actions(self.url, self.case.interval)
                   if self.case.feed != 'none' and (tick != workload.CHANGE or 'redefined' in self.tasks)]
        reloads = [(extras.RELOAD, 'POST', '/sideload/reload', None)] * ('sideload' in self.extras)
        for tick, method, path, body in sorted(actions + reloads):
            self.wait_until((tick + 0.6) * self.case.interval)
            if tick == extras.RELOAD:
                self.write_limit(40)
            asked = time.monotonic()
            while not (member := random.choice(self.everyone)).well \
                    or self.tries_again((answer := member.call(method, API + path, body))[0]):
                time.sleep(0.1)
            if answer[0] != (expected := self.single.call(method, API + path, body))[0]:
                self.verdict.find('other status', f'{method} {path}: {member.name} answers {answer}, the single server {expected[0]}')
            self.acted.append((asked, time.monotonic(), tick, member.name))
            print(f'{time.monotonic() - self.began:.1f} {method} {path} at {member.name}: {answer[0]}', file=sys.stderr)

    def tries_again(self, status: int) -> bool:
        """What was defined on the other side of a partition is unknown until the sides have merged."""
        may_be_unknown = bool(self.split_at or self.apart_since or self.ended_apart) or \
            any(time.monotonic() < at + MERGE + 2 for at in [end for _, end in self.splits] + self.returns)
        return not 0 < status < 500 or (status == 404 and may_be_unknown)

    def unfed(self, member: Member) -> None:
        """A step: the member gets no data from outside, but reaches everybody. `fed` ends it."""
        sh(*self.network.at(member.name), 'nft', '-f', '-', input='table ip unfed { chain in { type filter hook input priority 0; '
           f'ip saddr {self.hub} tcp dport 9092 reject with tcp reset; }}; }}\n')
        member.trouble = FULL       # for Stage: not well, and not parted from the others
        self.unfed_since[member.name] = time.monotonic()

    def fed(self, member: Member) -> None:
        sh(*self.network.at(member.name), 'nft', 'delete', 'table', 'ip', 'unfed')
        member.trouble = ''
        self.unfed_times.append((member.name, self.unfed_since.pop(member.name), time.monotonic()))

    def slow(self, seconds: float) -> None:
        """A step: the endpoint of `httpPost` takes this long, also for the single server."""
        self.post_takes = seconds

    def clock(self, ahead: float, *some: Member) -> None:
        """A step: the clocks of these members, or of all, are set."""
        if not some or len(self.everyone) == 1:
            self.clock_steps.append(time.monotonic())
        for member in some or self.everyone:
            (member.folder / 'next-clock').write_text(f'{ahead:+}\n')
            (member.folder / 'next-clock').replace(member.folder / 'clock')

    def dark(self, member: Member) -> None:
        self.darkened.append((member.name, time.monotonic()))
        super().dark(member)

    def uplink(self, member: Member) -> None:
        """A step: the member reaches only the other members. `heal` ends it."""
        member.trouble = FULL
        self.network.split([member.name], [HUB])
        member.strikes.append(time.monotonic())
        self.uplinks.append(time.monotonic())

    def narrow(self, member: Member, kbit: float) -> None:
        """A step: the member's link to the others carries only so many kbit/s. `heal` ends it."""
        self.wire.limit_bandwidth(member.address, kbit)
        self.disconnect(member)

    def clone(self, member: Member) -> None:
        """A step: a copy of the member's disk starts on another machine, where it must exit by itself."""
        self.copy.configure('')
        self.copy.config.write_text(member.config.read_text().replace(str(member.folder), str(self.copy.folder)))
        member.pause()
        sh('cp', '-a', member.folder / 'data', self.copy.folder, check=False)       # A temporary file may still vanish.
        member.resume()
        with open(self.copy.log, 'ab') as log:
            try:
                subprocess.run(self.copy.command(), stdin=subprocess.DEVNULL, stdout=log, stderr=log, timeout=30)
            except subprocess.TimeoutExpired:
                self.verdict.find('the clone keeps running')
                return
        if 'another process runs as this member' not in self.copy.log.read_text():
            raise Broken(f'the clone has ended for another reason: {self.copy.log.read_text()[-600:]}')

    def heal(self) -> None:
        for member in self.everyone:
            if self.wire:
                self.wire.limit_bandwidth(member.address, 0)
            if member.trouble == FULL and self.network.parted(member.name, HUB):
                member.trouble = ''
        super().heal()
        self.heals.append(time.monotonic())

    def remove(self, member: Member) -> None:
        """A step: an operator removes the member, and leaves it running."""
        member.is_removed = True
        super().remove(member)

    def add(self, member: Member) -> None:
        """A step: a removed member is added again."""
        self.cluster.other(member).must('kapacitor-ctl', 'member', 'add', f'{member.name}:9091')
        self.cluster.members.append(member)
        self.cluster.settle()
        member.is_removed = False

    def find_heal(self, after: float) -> float:
        return min((at for at in self.heals if at > after), default=after)

    def list_expected(self) -> list[str]:
        """The paths that get messages."""
        posts = {name for _, name, kind, *_ in workload.HANDLERS if kind == 'post' and self.case.feed != 'none'}
        return sorted(self.tasks.keys() - workload.SILENT | posts)

    def gaps(self) -> list[tuple[str, float, float]]:
        """The members that lack points in a partition, each with the time of the first one and the end of the partition."""
        unfed = [(name, max(since, begin), end) for name, since, until in self.unfed_times for begin, end in self.splits
                 if since < end and begin < until]
        if self.sole_receiver:
            unfed += [(member.name, *split) for member in self.everyone if member is not self.sole_receiver for split in self.splits]
        return unfed + (self.returned_apart() if self.case.feed == 'subscription' else [])

    def wait_until(self, second: float) -> None:
        time.sleep(max(0.0, self.began + second - time.monotonic()))

    def wait_for_fault(self) -> None:
        """If the first fault is about to begin, waits until it has begun."""
        schedule = self.case.schedule()
        while schedule and not self.step_times and time.monotonic() > self.began + schedule[0][0] - 1.5:
            time.sleep(0.1)

    def run(self) -> None:
        self.set_up()
        self.roles = Roles(self.everyone)
        self.epoch = math.ceil(time.time() / self.case.interval) * self.case.interval
        self.began = time.monotonic() + self.epoch - time.time()
        for work in (self.flow, self.act):
            threading.Thread(target=work, daemon=True).start()
        senders = Senders(self.single, self.rank, self.wait_until, self.wait_for_fault) if 'senders' in self.extras else None
        end_watch = watch_problems(self.cluster.members, bool(self.case.steps), self.verdict)
        for second, *step in self.case.schedule():
            self.wait_until(second)
            began = time.monotonic()
            self.step(*step)
            self.step_times.append((began, time.monotonic()))
        self.wait_until((workload.TICKS - 1) * self.case.interval + 0.9)
        self.check_alive()
        end_watch()
        facts = self.facts()
        if not self.cluster.has_one_view():
            self.verdict.find('several views')
        self.verdict.notes += [f'waited {seconds:.1f} s for one view after the repair' for seconds in self.rejoined_after]
        if senders:
            self.await_senders(senders, facts)
        (self.folder / 'facts.json').write_text(json.dumps(facts))
        judge(facts, self.verdict)
        for member in self.cluster.everyone:
            member.stop()
        for member in self.everyone:
            was_dark = any(name == member.name for name, _ in self.darkened)     # It has truly reached none of the people.
            for problem in list_false_problems(member):
                if not (was_dark and 'nobody in the schedule' in problem):
                    self.verdict.find('false problem', f'{member.name}: {problem}')
        for defect in self.cluster.defects():
            self.verdict.find('defect', defect)

    def convert_times(self, times: list[float]) -> list[float]:
        """Returns them as seconds since the first point."""
        return [round(t - self.began, 3) for t in times]

    def read_journal(self, of_senders: bool) -> list[tuple[float, str, str, str]]:
        names = {address: name for name, address in self.network.address.items()}
        return [(*self.convert_times([at]), names[sender], path, body) for at, sender, path, body in list(self.journal)
                if (path in RECEIVERS) == of_senders]

    def collect_senders(self, senders: Senders) -> dict:
        """Returns the facts about the alerts of other sources than tasks."""
        return {'lists': senders.fetch_lists([self.single, *self.cluster.members]), 'journal': self.read_journal(of_senders=True),
                'names': dict(senders.names), 'failures': list(senders.failures),
                'requests': [(*self.convert_times(request[:2]), *request[2:]) for request in list(senders.requests)]}

    def await_senders(self, senders: Senders, facts: dict) -> None:
        """Adds their facts when nothing is missing any more, or when an escalation that the last fault has delayed is overdue."""
        repaired = facts['steps'][-1][1] if facts['steps'] else 0
        patience = REPOST_GRACE + PAUSE if 'clock' in self.case.steps else ESCALATION + PROMISED
        self.wait_until(repaired + PAUSE)
        while True:
            facts['senders'], findings = self.collect_senders(senders), Findings()
            SendersJudge(facts, Limits(facts, self.verdict.is_timed), findings).compare()
            is_complete = not any(kind in ('lost', 'last message differs', 'list of alerts') for kind, _ in findings.examples)
            if is_complete or time.monotonic() > self.began + repaired + patience:
                return
            time.sleep(2)

    def has_only_true_problems(self, member: Member) -> bool:
        """The problem about a crowded member lasts for a minute after its cause. Only the other members name that member."""
        problems = fetch_list(member, '/cluster/status', 'problem-list') or []
        serious = [p for p in problems if p['severity'] != 'warning']
        return bool(serious) and all(p['name'] == 'ConnectionsWait' and any(name in member.name + p['text'] for name in self.crowded) for p in serious)

    def facts(self) -> dict:
        """All that the judge needs. Times are seconds since the first point."""
        since, journal = self.convert_times, self.read_journal(of_senders=False)
        lists = {member.name: {what: member.call('GET', f'{API}/alerts/{what}')[1] for what in
                               ('events?limit=1000', 'incidents')} for member in (self.single, *self.cluster.members)}
        for member in self.everyone:
            if member.well and (status := member.run('kapacitor-ctl', 'status')).returncode and not self.has_only_true_problems(member):
                self.verdict.find('status has a problem', f'{member.name}: {status.stdout.partition("Problem: ")[2].strip()}')
        return {'case': vars(self.case), 'epoch': self.epoch, 'journal': journal, 'lists': lists,
                'strikes': {member.name: since(member.strikes) for member in (*self.everyone, self.copy) if member},
                'acted': [(*since(times), tick, name) for *times, tick, name in self.acted], 'steps': [since(times) for times in self.step_times],
                'sides': [(*since([at]), sides) for at, sides in self.sides],
                'leaders': [(*since([at]), *names) for at, *names in list(self.roles.leaders)],
                'freezes': [since(times) for member in self.everyone for times in member.freezes],
                'clock steps': since(self.clock_steps), 'crowded': sorted(self.crowded),
                'poor links': [since(times) for times in self.poor_links],
                'dark': [(name, *since([at, self.find_heal(at)])) for name, at in self.darkened],
                'splits': [since(split) for split in self.splits], 'outages': [since(outage) for outage in self.outages],
                'returned apart': [(name, *since(times)) for name, *times in self.returned_apart()], 'expected': self.list_expected(),
                'agent cut off': [since([at, self.find_heal(at)]) for name, at in self.suspensions if name == self.rank[self.case.agent].name],
                'uplinks': [since([at, self.find_heal(at)]) for at in self.uplinks],
                'slowdowns': [since(times) for times in self.slowdowns],
                'gaps': [(name, *since(times)) for name, *times in self.gaps()],
                'suspensions': [(name, *since([at])) for name, at in self.suspensions],
                'kills': {member.name: member.kills for member in self.everyone},
                'returns': since(self.returns), 'refusals': since(self.refusals), 'stalls': [since(stall) for stall in self.stalls],
                'ranks': {rank: member.name for rank, member in self.rank.items()}, 'late': self.late}


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument('--untimed', action='store_true', help='for a busy machine: a delay does not fail the case')
    parser.add_argument('--table', action='store_true', help=f'a seed stands for one of the {len(TABLE)} single faults')
    parser.add_argument('--disorder', action='store_true', help='a seed stands for a fault that makes requests wait, repeat or lose their date')
    parser.epilog = f'The case "all" is {", ".join(NAMED)}. These options replace what a case has: see cases.py.'
    for field in fields(Case):
        parser.add_argument(f'--{field.name}', type=field.type)


def play(options: argparse.Namespace, name: str, without: set[str], folder: Path, verdict: Verdict) -> None:
    verdict.is_timed = not options.untimed
    given = {field.name: getattr(options, field.name) for field in fields(Case) if getattr(options, field.name) is not None}
    named = NAMED.get(name) or TABLE.get(name) or DISORDER_CASES.get(name)
    pick = pick_row if options.table else pick_disorder if options.disorder else lambda seed: random_case(seed, without)
    case = replace(named or pick(int(name)), **given)
    verdict.notes.append(f'plain {case}')
    Both(case, options.build, folder, verdict).run()
