"""A night of ordinary life with alerts, handlers and people on call. The right ones must be notified, and be sent the end."""
import argparse
import collections
import concurrent.futures
import json
import random
import signal
import time
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Any

from faults import MERGE
from members import API, DOWN, NO_CONNECTION, NO_RESPONSE, Broken, Cluster, Member, wait_until
from network import HUB
from verdict import Verdict

from .allowances import BOTH_SIDES, IN_PROGRESS, NEW_HANDLER, NEW_SHIFT
from .calls import CallNight
from .judge import ALLOWANCE, Fault, check_coverage, judge, list_due_pages, timeline
from .record import CRITICAL, EVER, JOINING, KINDS, LEVELS, OK, PEOPLE, STEPS, WARNING, Alert, Cause, Receiver, Record, Rule, Span, length, without
from .services import Services

# Each action is a method of Night; the number is its weight. Traits are properties of hosts, rules and people. See README.md.
WEIGHTS = {'ack': 14, 'release': 10, 'silence': 5, 'unsilence': 8, 'override': 2, 'remove-override': 2, 'redefine': 2, 'insert-node': 1, 'define': 2,
           'change-id': 1, 'add-handler': 2, 'rename-handler': 2, 'change-handler': 1, 'remove-handler': 1, 'outage': 3, 'stop': 3, 'kill': 3,
           'storm': 2, 'partition': 1}
TRAITS = ('oncall', 'late', 'ahead', 'rare', 'inhibit', 'no-recoveries', 'count', 'batch', 'shared', 'barrier', 'failing-contact',
          'ack-worse', 'ack-end', 'silence-end', 'quick-release', 'overlap', 'named-twice', 'groups')
TICK, SECONDS, STEADY = .5, 40, 5  # STEADY: a level lasts for at least so many accepted points
IDLE = 5  # seconds after which the barrier deletes a silent host
CUT_SHORT = .2  # the share of the ended occurrences whose page need not have been due
EARLY_ACKS = 3  # open alerts that may be acknowledged before their page is due
LONGEST_REST = 60  # seconds for which the night waits for calm time in the end
ACTIONS = (*WEIGHTS, *TRAITS)
GROUPING = {'group': {'by': ['alertname'], 'wait': '500ms', 'interval': '1s'},
            'title': '{{ range .Alerts }}{{ if eq .Status "firing" }}{{ .Labels.severity | toUpper }} {{ .Annotations.summary }}'
                     '{{ else }}OK {{ .Labels.id }}{{ end }};{{ end }}'}
RESPONSE_WITHIN, MERGE_WITHIN = 25, 30  # seconds
CONFIG = '''[alert]
single-messages = 0  # The judge follows each alert through Slack.
[[influxdb]]
enabled = true
default = true
name = "db"
urls = ["{url}"]
disable-subscriptions = true
[[slack]]
enabled = true
default = true
url = "{url}slack"
[pagerduty2]
enabled = true
url = "{url}pagerduty2"
routing-key = "unused"
'''


def call(member: Member, method: str, path: str, body: Any = None) -> tuple[int, str]:
    status, text = member.call(method, path, body, timeout=RESPONSE_WITHIN)
    if status == NO_RESPONSE:
        raise Broken(f'{member.name} does not respond to {method} {path} within {RESPONSE_WITHIN} s')
    return status, text


def ask(member: Member, method: str, path: str, body: Any = None, absent: Any = None) -> Any:
    """A request that must succeed. If `absent` is given, it is the result of a 404."""
    for _ in range(20):
        status, text = call(member, method, f'{API}/{path}', body)
        if status != 503:
            break
        time.sleep(.5)
    if status == 404 and absent is not None:
        return absent
    if status // 100 != 2:
        raise Broken(f'{member.name} responds to {method} {path} with {status} {" ".join(text.split())[:150]}')
    return json.loads(text or '{}')


class Night:
    def __init__(self, cluster: Cluster, seed: int, without: set[str]):
        self.cluster, self.members, self.r = cluster, cluster.members, random.Random(seed)
        self.has = set(ACTIONS) - without
        self.record = Record()
        self.services = Services(self.record, cluster.network.address[HUB])
        # Two hosts for a rule are too few for a common incident, so each alert has steps of its own.
        self.rules = [Rule('cpu', ('h1', 'h2')), Rule('swap', ('h3', 'h4'), tail=".onCall('team')" * ('oncall' in self.has)),
                      Rule('disk', ('h5', 'h6'), changes_only=False),
                      Rule('net', ('h7', 'h8'), changes_only=seed % 3 > 0, recoveries='no-recoveries' not in self.has),
                      Rule('mem', ('h9', 'h10'), counts='count' in self.has), Rule('app', ('h11', 'h12'), tail=".category('app')")]
        self.rules += [Rule('up', ('h11', 'h12'), tail=".inhibit('app', 'host')")] * ('inhibit' in self.has)
        # Slack is left out of a storm, as its messages are combined. Only a pager follows the highest level of a shared ID.
        self.rules += [rule for rule in (
            Rule('load', ('h13', 'h14'), trait='batch'), Rule('raid', ('h15', 'h16'), trait='shared', kinds=('pagerduty2',)),
            Rule('pod', ('h17', 'h18'), trait='barrier'),
            Rule('ping', tuple(f'h{n}' for n in range(21, 41)), trait='storm', kinds=('post', 'pagerduty2'))) if rule.trait in self.has]
        self.disks: dict[str, list[int]] = collections.defaultdict(lambda: [OK, OK])  # shared event ID: the levels of its groups
        self.gone: dict[str, float] = {}  # event ID: when its host wrote for the last time
        self.record.receivers += [Receiver(name, 'person') for name in PEOPLE if 'oncall' in self.has]
        self.live = {(rule.name, host): self.new_alert(rule, host) for rule in self.rules for host in rule.hosts}
        self.steady: dict[str, int] = collections.defaultdict(lambda: STEADY)  # event ID: points since something changed
        self.cut_short = 0  # occurrences that have ended before their page was due
        self.handlers: dict[str, tuple[str, Receiver | None]] = {}  # ID: topic and receiver; None: the schedule
        self.silences: dict[str, Span] = {}
        self.overrides: dict[str, str] = {}  # ID: person; the latest one last
        self.serial = iter(range(1, 1000))
        self.background = concurrent.futures.ThreadPoolExecutor(1)
        self.writers = concurrent.futures.ThreadPoolExecutor(32)
        self.alone: Member | None = None  # during a partition
        self.held: list[concurrent.futures.Future[tuple[int, str]]] = []  # the writes to it
        self.restart, self.restarted = self.background.submit(lambda: None), 0.0

    def member(self) -> Member:
        return self.r.choice([m for m in self.members if m.well])

    def new_alert(self, rule: Rule, host: str) -> Alert:
        id = f'{host}.{rule.name}{rule.suffix}'
        return self.record.alerts.setdefault(id, Alert(id, rule, host))

    def pick(self, fits: Callable[[Alert], object]) -> Alert | None:
        return self.r.choice([a for a in self.live.values() if a.rule.name not in ('up', 'ping') and a.id not in self.gone and fits(a)] or [None])

    def count_unjudged(self, alerts: Iterable[Alert]) -> int:
        """Counts the open alerts that could still go without a page. The last second is left out, as a trouble may yet cover it."""
        return sum(not all(list_due_pages(self.record, a, a.occurrences()[-1], self.record.now() - 2 * TICK)) for a in alerts if a.level)

    def ask_to_end(self, *alerts: Alert) -> bool:
        """Returns whether the alerts may recover now. Most occurrences must last until they can be judged, however many troubles the night has."""
        cut_short = self.cut_short + self.count_unjudged(alerts)
        if cut_short > CUT_SHORT * sum(o.end < EVER for a in self.record.alerts.values() for o in a.occurrences()):
            return False
        self.cut_short = cut_short
        return True

    # ---- hosts ----

    def next_level(self, alert: Alert, resting: bool) -> int:
        if self.steady[alert.id] < STEADY or alert.rule.trait == 'storm':
            return alert.level
        if alert.rule.name == 'up' and resting:
            return OK
        if resting or self.r.random() > (.07 if alert.level or alert.rule.name == 'up' else .14):
            return alert.level
        level = self.r.choice([OK, OK, WARNING + CRITICAL - alert.level] if alert.level else [WARNING, CRITICAL])
        if (ack := alert.ack()) and ((level == OK and 'ack-end' not in self.has) or (level > ack.level and 'ack-worse' not in self.has)):
            return alert.level
        if level == OK and 'silence-end' not in self.has and any(h.what == 'silence' and h.end == EVER for h in alert.holds):
            return alert.level
        return level if level != OK or self.ask_to_end(alert) else alert.level

    def change(self, alert: Alert, at: float, level: int) -> None:
        if alert.rule.name == 'up' and OK in (level, alert.level):
            for other in (a for a in self.record.alerts.values() if a.rule.name == 'app' and a.host == alert.host):
                other.holds += [Span(at, what='inhibition')] * (level != OK)
                for hold in (h for h in other.holds if h.what == 'inhibition' and level == OK):
                    hold.end = min(hold.end, at)
                self.record.note(other.id, 'is inhibited' if level else 'is not inhibited any more')
        alert.change(at, level)
        self.steady[alert.id] = 0
        for former in self.record.alerts.values():
            if former.replaced < at and former.rule is alert.rule and former.host == alert.host and level == OK != former.level:
                former.change(at, OK)

    def is_gone(self, alert: Alert, now: float) -> bool:
        """The barrier ends the alert of a silent host. The host returns well after that."""
        if alert.id in self.gone and alert.level and now > self.gone[alert.id] + IDLE - TICK:
            self.change(alert, self.gone[alert.id] + IDLE - TICK, OK)
        if alert.id in self.gone and not alert.level and length(without(self.gone[alert.id] + IDLE, now, self.record.troubles)) > ALLOWANCE:
            del self.gone[alert.id]
        return alert.id in self.gone

    def special_lines(self, alert: Alert, resting: bool) -> str:
        n, at = len(self.record.points) - 1, time.time_ns()
        if alert.rule.trait == 'batch':
            self.services.stored.append((at, alert.host, alert.level, n))
            return ''
        if alert.rule.trait != 'shared':
            return f'{alert.rule.name},host={alert.host} v={alert.level},n={n}i {at}\n'
        disks, one = self.disks[alert.id], self.r.randrange(2)
        if max(disks) != alert.level:
            disks[:] = (alert.level if i == one else min(level, alert.level) for i, level in enumerate(disks))
        elif disks[1 - one] == alert.level and not resting and self.r.random() < .3:
            disks[one] = self.r.randint(OK, alert.level)
        worst_first = sorted(enumerate(disks), key=lambda disk: -disk[1])  # so that the alert has no other level in between
        return ''.join(f'raid,host={alert.host},disk={i} v={level},n={n}i {at}\n' for i, level in worst_first)

    def storm(self) -> None:
        """Most hosts of a task fail at once, or all recover."""
        hosts = [a for a in self.live.values() if a.rule.trait == 'storm']
        if all(self.steady[a.id] >= 2 * STEADY for a in hosts) and self.ask_to_end(*hosts):
            failed = [a for a in hosts if a.level]
            for alert in failed or self.r.sample(hosts, 15):
                self.change(alert, self.record.now(), OK if failed else CRITICAL)

    def tick(self, resting: bool = False) -> None:
        """Each host writes a point to each member that runs."""
        now, lines = self.record.now(), ''
        if self.record.points and now > self.record.points[-1] + 2 * TICK:  # the machine is busy
            self.record.troubles.append(Span(self.record.points[-1], now))
        self.record.points.append(now)
        for alert in self.live.values():
            if self.is_gone(alert, now):
                continue
            if (level := self.next_level(alert, resting)) != alert.level:
                if level == OK and alert.rule.trait == 'barrier' and not self.is_parted():
                    self.gone[alert.id] = self.record.points[-2]
                    self.record.note(alert.id, 'the host stops writing')
                    continue
                self.change(alert, now, level)
            if alert.rule.trait:
                lines += self.special_lines(alert, resting)
                continue
            if 'rare' in self.has and alert.host in ('h2', 'h12') and self.steady[alert.id] >= STEADY:
                continue
            trait, off = self.r.choice([('late', -self.r.uniform(1, 4)), ('ahead', self.r.uniform(1, 8))])
            # stateCount() goes by the times of the data, in which a point that is dated ahead comes between later ones.
            if trait not in self.has or resting or (trait == 'ahead' and alert.rule.counts) or self.r.random() > (.1 if alert.phases[-1].start == now else .003):
                off = 0
            else:
                self.record.note(alert.id, f'the point is dated {off:+.1f} s')
            lines += f'{alert.rule.name},host={alert.host} v={alert.level},n={len(self.record.points) - 1}i {time.time_ns() + int(off * 1e9)}\n'
        running = [m for m in self.members if m.well and m is not self.alone]
        if self.alone:  # It holds writes for some seconds. A host does not let its other outputs wait for that.
            self.held.append(self.writers.submit(call, self.alone, 'POST', '/write?db=d&rp=autogen', lines))
        answers = [call(m, 'POST', '/write?db=d&rp=autogen', lines)[0] for m in running]
        for member, status in zip(running, answers):
            if status == NO_CONNECTION or (len(self.record.points) % 6 == 0 and call(member, 'GET', '/metrics')[0] != 200):
                raise Broken(f'{member.name} has ended by itself, or refuses /metrics')
        for alert in self.live.values():
            self.steady[alert.id] += 204 in answers
        time.sleep(max(0, now + TICK - self.record.now()))
        if 204 not in answers:
            self.record.troubles.append(Span(now, self.record.now()))
        if self.restart.done():
            self.restart.result()

    # ---- people ----

    def ack(self) -> None:
        member, who = self.member(), self.r.choice(PEOPLE[:3])
        seen = {(e['id'], e['level']) for e in ask(member, 'GET', 'alerts/events?limit=1000')['events']}
        alert = self.pick(lambda a: (a.id, LEVELS[a.level]) in seen and a.level and not a.ack() and self.steady[a.id] >= 3)
        if alert and self.count_unjudged(a for a in self.live.values() if a.ack() or a is alert) <= EARLY_ACKS:
            hold = Span(self.record.now(), what=who, level=alert.level)
            if ask(member, 'POST', 'alerts/take', {'alerts': [{'topic': alert.rule.name, 'id': alert.id}], 'by': who}, absent=False):
                alert.holds.append(hold)
                self.steady[alert.id] = min(self.steady[alert.id], STEADY - 2)
                self.record.note(alert.id, f'{who} acknowledges on {member.name}')

    def release(self) -> None:
        now = self.record.now()
        alert = self.pick(lambda a: (ack := a.ack()) and now - ack.start > (1 if 'quick-release' in self.has else 7))
        if alert and (ack := alert.ack()):
            self.record.note(alert.id, f'{ack.what} releases')
            ask(self.member(), 'POST', 'alerts/release', {'alerts': [{'topic': alert.rule.name, 'id': alert.id}], 'by': ack.what})
            ack.end, self.steady[alert.id] = now, min(self.steady[alert.id], STEADY - 2)

    def silence(self) -> None:
        if alert := self.pick(lambda a: True):
            alert.holds.append(hold := Span(self.record.now(), what='silence'))
            self.silences[ask(self.member(), 'POST', 'alerts/silences', {'topic': alert.rule.name, 'event': alert.id, 'duration': '1h'})['id']] = hold
            self.record.note(alert.id, 'a silence begins')

    def unsilence(self) -> None:
        for id, hold in list(self.silences.items())[:1]:
            if self.record.now() > hold.start + 2:
                self.record.note(next(a.id for a in self.record.alerts.values() if any(h is hold for h in a.holds)), 'a silence ends')
                self.silences.pop(id).end = self.record.now()
                ask(self.member(), 'DELETE', 'alerts/silences/' + id)

    def override(self) -> None:
        if not self.overrides or 'overlap' in self.has:
            who = self.r.choice(PEOPLE[1:]) if 'named-twice' in self.has else 'gil'
            now, to = self.record.now(), time.strftime('%FT%TZ', time.gmtime(time.time() + 3600))
            self.overrides[ask(self.member(), 'POST', 'oncall/overrides', {'schedule': 'team', 'person': who, 'to': to})['id']] = who
            self.shift(now, f'an override for {who} is added')

    def remove_override(self) -> None:
        if self.overrides and (now := self.record.now()) > self.record.shifts[-1].start + 2:
            ask(self.member(), 'DELETE', 'oncall/overrides/' + (id := self.r.choice(list(self.overrides))))
            self.shift(now, f'the override for {self.overrides.pop(id)} is removed')

    def shift(self, at: float, why: str) -> None:
        who = ['ann', *self.overrides.values()][-1]
        self.record.shifts[-1].end = at
        self.record.shifts.append(Span(at, what=who))
        self.record.causes.append(Cause(NEW_SHIFT, Span(at, at), to=who))
        for person in PEOPLE:
            self.record.note(person, f'{why}: {who} is on call')

    # ---- rules and handlers ----

    def script(self, rule: Rule) -> str:
        count = ' AND "state_count" >= 3' * rule.counts
        stream = f"stream|from().measurement('{rule.name}')"
        source = {'batch': """batch|query('SELECT v, n FROM "d"."autogen"."load"').period(500ms).every(500ms).align().groupBy('host')""",
                  'shared': f"{stream}.groupBy('host', 'disk')",
                  'barrier': f"{stream}.groupBy('host')|barrier().idle({IDLE}s).delete(TRUE)"}.get(rule.trait, f"{stream}.groupBy('host')")
        return (f'// version {next(self.serial)}\n{source}' + '|stateCount(lambda: "v" > 0)' * rule.counts
                + '|where(lambda: "v" >= 0)' * rule.inserted + f"""|alert().id('{{{{ index .Tags "host" }}}}.{rule.name}{rule.suffix}')"""
                + """.message('{{ .ID }} #{{ index .Fields "n" }}').details('')""" + f'.warn(lambda: "v" == 1{count}).crit(lambda: "v" == 2{count})'
                + '.stateChangesOnly()' * rule.changes_only + '.noRecoveries()' * (not rule.recoveries) + f".topic('{rule.name}'){rule.tail}\n")

    def redefine(self, rule: Rule | None = None, how: str = 'a new comment', by_command: bool = False) -> None:
        rule, member, began = rule or self.r.choice(self.rules), self.member(), self.record.now()
        self.record.note(rule.name, f'the rule gets {how} by ' + ('`kapacitor define`' if by_command else 'PATCH'))
        if by_command:
            (path := member.folder / 'rule.tick').write_text(self.script(rule))
            member.must('kapacitor', 'define', rule.name, '-tick', str(path))
        else:
            ask(member, 'PATCH', 'tasks/' + rule.name, {'script': self.script(rule), 'reload': True})
        self.record.troubles.append(Span(began, self.record.now() + TICK))
        self.steady.update({self.live[rule.name, host].id: 0 for host in rule.hosts})

    def define(self) -> None:
        self.redefine(by_command=True)

    def insert_node(self) -> None:
        rule = self.r.choice(self.rules)
        rule.inserted = not rule.inserted
        self.redefine(rule, 'a node more' if rule.inserted else 'a node less')

    def change_id(self) -> None:
        rule, now = self.r.choice(self.rules[:5]), self.record.now()
        rule.suffix = str(next(self.serial))
        for host in rule.hosts:
            former, self.live[rule.name, host] = self.live[rule.name, host], self.new_alert(rule, host)
            former.replaced = now
            self.live[rule.name, host].phases = [Span(0, now), Span(now, level=former.level)] if former.level else [Span(0)]
        self.redefine(rule, 'another event ID')

    def put_handler(self, id: str, topic: str, to: Receiver | None, former: str = '') -> None:
        body: dict[str, Any] = {'id': id, 'kind': 'oncall', 'options': {'schedule': 'team'}}
        if to:
            options = {'post': {'url': f'{self.services.url}post/{to.name}'}, 'slack': {'channel': '#' + to.name}, 'pagerduty2': {'routing-key': to.name}}
            body |= {'kind': to.kind, 'options': options[to.kind]} | (GROUPING if to.groups else {})
        ask(self.member(), 'PUT' if former else 'POST', f'alerts/topics/{topic}/handlers' + f'/{former}' * bool(former), body)
        self.handlers.pop(former, None)
        self.handlers[id] = topic, to

    def add_handler(self, topic: str = '', kind: str = '', former: str = '', groups: bool = False) -> None:
        rule = self.r.choice(self.rules)
        topic, kind = topic or rule.name, kind or self.r.choice(rule.kinds)
        to = Receiver(f'{kind}-{next(self.serial)}' + '-groups' * groups, kind, topic, Span(self.record.now()), groups)
        self.record.receivers.append(to)
        self.record.note(to.name, 'the handler is given this destination' if former else 'the handler is defined')
        self.put_handler(former or to.name, topic, to, former)

    def rename_handler(self) -> None:
        id, (topic, to) = self.r.choice(list(self.handlers.items()))
        if to:  # it may count as a new handler, which is sent the open alerts
            self.record.causes.append(Cause(NEW_HANDLER, Span(self.record.now(), self.record.now()), to=to.name))
        self.record.note(to.name if to else topic, f'the {to.kind if to else "oncall"} handler is renamed')
        self.put_handler(f'renamed-{next(self.serial)}', topic, to, id)

    def remove_handler(self, replace: bool = False) -> None:
        id, to = self.r.choice([(id, to) for id, (_, to) in self.handlers.items() if to])
        if self.record.now() > to.life.start + 2:
            to.life.end = self.record.now()
            self.record.note(to.name, 'the handler is given another destination' if replace else 'the handler is removed')
            if replace:
                self.add_handler(to.topic, to.kind, id, to.groups)
            else:
                ask(self.member(), 'DELETE', f'alerts/topics/{self.handlers.pop(id)[0]}/handlers/{id}')

    def change_handler(self) -> None:
        self.remove_handler(replace=True)

    # ---- failures ----

    def outage(self) -> None:
        service, now, seconds = self.r.choice(KINDS + PEOPLE[:2]), self.record.now(), self.r.uniform(1, 4)
        if not any(t.what == service and t.end > now for t in self.record.troubles):
            self.services.failing[service] = now + seconds
            self.record.troubles.append(Span(now - TICK, now + 2 * seconds + 2, service))  # the pauses between attempts grow
            for to in (r for r in self.record.receivers if service in (r.kind, r.name) or (service in PEOPLE and r.kind == 'person')):
                self.record.note(to.name, f'{service} answers 503 for {seconds:.1f} s')

    def stop(self, how: signal.Signals = signal.SIGTERM) -> None:
        if not self.restart.done() or self.record.now() < self.restarted + 3:
            return
        self.tick()  # what was defined a moment ago reaches the other members
        self.tick()
        member, pause, now = self.member(), self.r.uniform(.5, 6 if self.members[1:] else 2), self.record.now()
        member.check_alive()
        member.trouble = DOWN
        self.record.note('', f'{member.name} is ' + ('killed' if how == signal.SIGKILL else 'stopped') + f', and started {pause:.1f} s after its end')
        self.record.causes += [Cause(IN_PROGRESS, Span(now, now), sender=member.address)] * (how == signal.SIGKILL)
        self.record.troubles.append(Span(now - TICK, now + 3))
        for alert in self.live.values():  # the last points may be lost: the hosts write them again
            self.steady[alert.id] = 0 if self.steady[alert.id] < STEADY or not self.members[1:] else STEADY

        def restart() -> None:
            member.end(how)
            time.sleep(pause)
            self.record.troubles.append(trouble := Span(self.record.now(), what=JOINING if self.members[1:] else ''))
            member.start(ready=True)
            trouble.end = self.restarted = self.record.now() + 2
        self.restart = self.background.submit(restart)

    def kill(self) -> None:
        self.stop(signal.SIGKILL)

    def is_parted(self) -> bool:
        return any(p.end > self.record.now() for p in self.record.partitions)

    def partition(self) -> None:
        """One member does not reach the others. Hosts and services reach all. People change nothing until the sides have merged."""
        if self.record.partitions or not self.members[1:] or not self.restart.done() or self.record.now() < self.restarted + 3:
            return
        self.tick()  # what was defined a moment ago reaches the other members
        self.tick()
        alone, now, seconds = self.member(), self.record.now(), self.r.uniform(2, 9)
        span = Span(now - TICK, now + seconds + MERGE)
        for spans in self.record.partitions, self.record.troubles:
            spans.append(span)
        self.record.causes.append(Cause(BOTH_SIDES, span))
        self.record.note('', f'{alone.name} is cut off from the other members for {seconds:.1f} s')
        self.cluster.network.split([alone.name], [m.name for m in self.members if m is not alone])
        self.alone = alone
        while self.record.now() < now + seconds:
            self.tick()
        self.cluster.network.heal()
        healed, span.end = self.record.now(), EVER
        while not self.cluster.has_one_view():
            if self.record.now() > healed + MERGE_WITHIN:
                raise Broken(f'the members have not merged {MERGE_WITHIN} s after the partition')
            self.tick()
        span.end = self.record.now() + MERGE  # What the losing side has sent last may still be on its way.
        while self.is_parted():
            self.tick()
        self.alone = None
        if any(write.result()[0] == NO_CONNECTION for write in self.held):
            raise Broken(f'{alone.name} has ended by itself')

    # ---- the night ----

    def set_up(self) -> None:
        self.cluster.form(CONFIG.format(url=self.services.url))
        first = self.members[0]
        # Without a handler, the server's own problems would go to the receivers that are judged.
        ask(first, 'POST', 'alerts/topics/kapacitor/handlers', {'id': 'drop', 'kind': 'publish', 'options': {'topics': []}})
        for name in PEOPLE:
            contacts = [{'kind': 'post', 'options': {'url': f'{self.services.url}person/{name}'}}]
            if name == 'ben' and 'failing-contact' in self.has:  # his second contact must follow at once
                contacts = [{'kind': 'post', 'options': {'url': f'{self.services.url}refusing'}}, contacts[0] | {'after': '10m'}]
            ask(first, 'POST', 'oncall/people', {'id': name, 'contacts': contacts})
        day = time.gmtime(time.time() - 86400)
        ask(first, 'POST', 'oncall/schedules', {
            'id': 'team', 'steps': [{'notify': who, 'after': f'{after}s'} for who, after in STEPS.items()],
            'rotations': [{'people': PEOPLE[:3], 'change': time.strftime('%a 09:00', day).lower(), 'from': time.strftime('%F', day)}]})
        for rule in self.rules:
            ask(first, 'POST', 'tasks', {'id': rule.name, 'type': 'batch' if rule.trait == 'batch' else 'stream',
                                         'dbrps': [{'db': 'd', 'rp': 'autogen'}], 'script': self.script(rule), 'status': 'enabled'})
        self.cluster.wait_for_tasks({rule.name for rule in self.rules})
        for rule in self.rules:
            for kind in rule.kinds:
                self.add_handler(rule.name, kind)
                if 'groups' in self.has and rule.name in ('cpu', 'disk', 'app', 'ping') and kind != 'slack':
                    self.add_handler(rule.name, kind, groups=True)
            if 'oncall' in self.has and rule.name not in ('swap', 'up'):
                self.put_handler('page-' + rule.name, rule.name, None)
        for member in self.members:
            wait_until(f'{member.name} has the handlers', lambda m=member: all(
                m.call('GET', f'{API}/alerts/topics/{topic}/handlers/{id}')[0] == 200 for id, (topic, _) in self.handlers.items()), 60)

    def views(self) -> Iterator[Fault]:
        """Promises 2 and 8: what each member answers at rest."""
        for member in self.members:
            listed = {e['id']: e for e in ask(member, 'GET', 'alerts/events?limit=1000')['events']}
            states = {e['id']: e['state'] for r in self.rules for e in ask(member, 'GET', f'alerts/topics/{r.name}/events', absent={}).get('events', [])}
            for alert in (a for a in self.record.alerts.values() if a.replaced == EVER or a.level == OK):
                for name, view in (('the list', listed), ('the topic', states))[:1 if alert.rule.trait == 'shared' else 2]:
                    level = view.get(alert.id, {}).get('level', 'OK')
                    if level != LEVELS[alert.level] and (alert.level or alert.rule.recoveries):
                        yield Fault(2, f'{name} has a wrong level', alert, f'{member.name}, which says {level}')
                event, ack = listed.get(alert.id, {}), alert.ack()
                if alert.level and event and (by := event['by']['name'] if event['state'] == 'taken' else None) != (ack and ack.what):
                    yield Fault(8, 'a wrong acknowledgement is listed', alert, f'{member.name}, which says {by or "nobody"}')
            if (who := ask(member, 'GET', 'oncall')['schedules'][0]['on-call']) != [self.record.shifts[-1].what]:
                yield Fault(8, 'a wrong person is on call', to=f'{member.name}, which says {who} for the overrides {list(self.overrides.values())}')

    def play(self) -> list[Fault]:
        self.set_up()
        end = self.record.now() + SECONDS
        while self.record.now() < end:
            self.tick()
            if any(m.well for m in self.members) and (action := self.r.choices(list(WEIGHTS), list(WEIGHTS.values()))[0]) in self.has:
                getattr(self, action.replace('-', '_'))()
        while self.silences or not self.restart.done() or any(self.record.alerts[id].level for id in self.gone) or any(a.level for a in self.live.values() if a.rule.name == 'up'):
            self.tick(resting=True)
            if self.restart.done():
                self.unsilence()
        end = self.record.now() + LONGEST_REST
        while self.count_unjudged(a for a in self.live.values() if not a.ack()) and self.record.now() < end:
            self.tick(resting=True)
        for wait in (max(STEPS.values()) + ALLOWANCE + 1, ALLOWANCE):  # the second wait tells late from missing
            end = self.record.now() + wait
            while self.record.now() < end:
                self.tick(resting=True)
            faults = [*self.views(), *judge(self.record, self.record.now())]
            if all(f.late or f.at < end - wait for f in faults):
                break
        return faults


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument('--members', type=int, default=3)
    parser.add_argument('--calls', action='store_true', help='play phone calls with killed leaders instead')


def play_night(night: Night, verbose: bool, verdict: Verdict) -> None:
    faults, alerts = night.play(), night.record.alerts.values()
    kinds = collections.defaultdict(list)
    for fault in sorted((f for f in faults if not f.late), key=lambda f: (f.promise, f.at)):
        kinds[f'promise {fault.promise}, {fault.what}'].append(fault)
    for kind, same in kinds.items():
        lines = [f'{len(same)} times']
        for fault in same if verbose else same[:1]:
            lines += [f'{fault.alert.id if fault.alert else ""} at {fault.to}' + f', by {fault.at:.1f}' * (fault.at < EVER)]
            lines += timeline(night.record, fault)
        verdict.find(kind, '\n    '.join(lines))
    verdict.note_excused(collections.Counter(kind for kind, *_ in night.record.excused))
    check_coverage(night.record, night.record.points[-1], verdict)
    verdict.notes.append(f'{sum(len(a.messages) for a in alerts)} messages, {sum(f.late for f in faults)} late')


def play(options: argparse.Namespace, case: str, without: set[str], folder: Path, verdict: Verdict) -> None:
    cluster = Cluster(options.build, folder, options.members)
    if options.calls:
        CallNight(cluster, int(case)).play(verdict)
    else:
        play_night(Night(cluster, int(case), without), options.verbose, verdict)
    for member in cluster.members:
        member.stop()
    for defect in cluster.defects():
        verdict.find('defect', defect)
