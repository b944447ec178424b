"""Faults of members and of the network: how `rig` and `twin` choose them at random, and how they carry them out."""
import math
import threading
import time
from random import Random
from typing import NamedTuple

from members import CROWDED, DARK, FULL, Cluster, Member

MERGE = 2  # seconds after a partition in which its sides become one view again
RANKS = ('first', 'second', 'third', 'fourth', 'fifth')
RECOVERY = {'kill': 'start', 'stop': 'start', 'freeze': 'thaw', 'fill': 'free'}
KINDS = (*RECOVERY, 'dark', 'deafen', 'split', 'part', 'answer', 'remove', 'replace', 'roll', 'all')
ANSWERS = ('503', 'down', 'hang', 'close', 'slow 0.1')
BEFORE, REST = 8, 3  # seconds until the first fault, and between two of the same member


class Fault(NamedTuple):
    kind: str
    steps: list[tuple]
    end: float              # infinite: what it hit is not hit again
    hit: set[str]           # members, 'network', 'endpoint': each is hit by one fault at a time
    ill: int                # how many members take no data meanwhile

    @property
    def begin(self) -> float:
        return self.steps[0][0]


def fault(random: Random, ranks: tuple[str, ...], feed: str, last: float) -> Fault:
    """Any one, over before the last second, short or long, and every other time when Telegraf sends."""
    kind, some = random.choice(KINDS), random.sample(ranks, len(ranks))
    one, begin = some[0], random.uniform(BEFORE, last - 1)
    if random.random() < 0.5:
        begin = max(10, begin // 10 * 10) + random.uniform(-0.3, 0.7)
    begin = round(min(begin, last - 1), 1)
    end = round(min(last, begin + random.choice((2, 8, 40)) * random.uniform(0.5, 1)), 1)
    if kind == 'dark':
        return Fault(kind, [(begin, kind, one), (end, 'heal')], end, {one, 'network'}, 1)
    if kind in RECOVERY:
        return Fault(kind, [(begin, kind, one), (end, RECOVERY[kind], one)], end, {one}, 1)
    if kind in ('deafen', 'split', 'part'):
        n = {'deafen': 1, 'part': 2}.get(kind) or random.randint(1, max(1, (len(ranks) - 1) // 2))
        refuse = 0 if feed != 'balancer' else 2 if len(ranks) == 2 else n   # the smaller side does; there has to be one
        return Fault(kind, [(begin, kind, *some[:n]), (end, 'heal')], end, {'network'}, refuse)
    if kind == 'answer':
        return Fault(kind, [(begin, kind, random.choice(ANSWERS)), (end, kind, 'ok')], math.inf, {'endpoint'}, 0)
    if kind == 'remove':
        return Fault(kind, [(begin, 'kill', one), (end, kind, one)], math.inf, {one}, 1)
    if kind == 'replace':
        return Fault(kind, [(begin, kind, one)], begin + 8, {*ranks, 'network'}, 0)
    how, away = random.choice(('stop', 'kill')), random.randint(0, 8)
    if kind == 'roll':
        how = 'stop' if len(ranks) == 2 else how        # who has just come back knows nothing yet, and would be alone
        return Fault(kind, [(begin, kind, how, away)], begin + (away + 3) * len(ranks), {*ranks, 'network'}, 0)
    downs = [(begin, how, rank) for rank in some]
    ups = [(round(begin + 1 + away, 1), 'start', rank) for rank in random.sample(ranks, len(ranks))]
    return Fault(kind, downs + ups, begin + away + 5, {*ranks, 'network'}, len(ranks) if feed == 'subscription' else 0)


def choose(random: Random, ranks: tuple[str, ...], feed: str, last: float, wanted: int, spare: int, kinds: set[str]) -> list[Fault]:
    """Faults that are over by the second `last`, and leave at most `spare` members without data. There may be fewer than wanted."""
    faults: list[Fault] = []
    for _ in range(300):
        new = fault(random, ranks, feed, last)
        near = [old for old in faults if new.begin < old.end + REST and old.begin < new.end + REST]
        if len(faults) < wanted and new.kind in kinds and (new.end <= last or new.end == math.inf) \
                and not any(new.hit & old.hit for old in near) and new.ill + sum(old.ill for old in near) <= spare:
            faults.append(new)
    return faults


def steps_of(faults: list[Fault]) -> list[tuple]:
    return sorted((step for one in faults for step in one.steps), key=lambda step: step[0])


class Stage:
    """Carries out steps. A step is a method of this class, of a subclass, or of the member that is its first argument."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.network = cluster, cluster.network
        self.rank: dict[str, Member] = {}  # by RANKS
        self.splits: list[tuple[float, float]] = []  # when members were parted
        self.sides: list[tuple[float, list[list[str]]]] = []  # when each step began, and the groups that reached each other after it
        self.outages: list[tuple[float, float]] = []  # when none was well
        self.ended_apart: set[str] = set()  # members that were stopped, killed or frozen while members were parted
        self.returns: list[float] = []  # when such a member was started or thawed
        self.suspensions: list[tuple[str, float]] = []  # when a member was frozen or cut off from everything
        self.away_since: dict[str, float] = {}
        self.absences: list[tuple[str, float, float]] = []  # when a member was down or frozen
        self.split_at = self.out_at = 0.0
        self.late = 0.0  # the longest time for which this process waited for a processor
        threading.Thread(target=self.feel_load, daemon=True).start()

    def step(self, what: str, *args: object) -> None:
        self.check_alive()
        struck, args = time.monotonic(), [self.rank.get(arg, arg) for arg in args]
        if what in ('stop', 'kill', 'freeze') and (self.split_at or any(struck < end + MERGE for _, end in self.splits)):
            self.ended_apart.add(args[0].name)
        if what in ('start', 'thaw') and args[0].name in self.ended_apart:
            self.ended_apart.remove(args[0].name)
            self.returns.append(struck)
        if what in ('freeze', 'dark'):
            self.suspensions.append((args[0].name, struck))
        if what in ('stop', 'kill', 'freeze'):
            self.away_since[args[0].name] = struck
        if what in ('start', 'thaw'):
            self.absences.append((args[0].name, self.away_since.pop(args[0].name, struck), struck))
        if hasattr(self, what):
            getattr(self, what)(*args)
        else:
            getattr(args[0], what)()
        self.look(struck)

    def returned_apart(self) -> list[tuple[str, float, float]]:
        """The members that have returned into a partition, each with the begin of its absence and the end of the partition.
        Such a member does not learn what the others have sent during its absence."""
        return [(name, left, end) for name, left, back in self.absences for begin, end in self.splits if begin - 1 < back < end]

    def check_alive(self) -> None:
        for member in self.cluster.everyone:
            member.check_alive()

    def list_sides(self) -> list[list[str]]:
        """Returns the members that run and have a network, in groups that reach each other directly or through other members."""
        rest, sides = [member.name for member in self.cluster.members if member.trouble in ('', FULL, CROWDED)], []
        while rest:
            met = rest[:1]
            for name in met:        # it grows meanwhile
                met += [other for other in rest if other not in met and not self.network.parted(name, other)]
            sides.append(met)
            rest = [name for name in rest if name not in met]
        return sides

    def note_sides(self, at: float, sides: list[list[str]]) -> None:
        self.sides.append((at, sides))

    def look(self, struck: float) -> None:
        """Whether what was done since then parted the members that live, or left none that is well, or ended that."""
        self.note_sides(struck, sides := self.list_sides())
        if len(sides) > 1:
            self.split_at = self.split_at or struck
        elif self.split_at:
            self.splits.append((self.split_at, time.monotonic()))
            self.split_at = 0.0
        if not any(member.well for member in self.cluster.members):
            self.out_at = self.out_at or struck
        elif self.out_at:
            self.outages.append((self.out_at, time.monotonic()))
            self.out_at = 0.0

    def feel_load(self) -> None:
        while True:
            before = time.monotonic()
            time.sleep(0.05)
            self.late = max(self.late, time.monotonic() - before - 0.05)

    def roll(self, how: str, away: float) -> None:
        """Every member in turn is stopped or killed, started after some seconds, and awaited."""
        for member in list(self.rank.values()):
            getattr(member, how)()
            time.sleep(away)
            member.start(ready=True)
            self.cluster.settle()

    def dark(self, member: Member) -> None:
        """Nobody reaches it, and it reaches nobody: no member, no data, no endpoint."""
        member.strikes.append(time.monotonic())
        member.trouble = DARK
        self.network.split([member.name], [name for name in self.network.address if name != member.name])
        member.strikes.append(time.monotonic())  # The cut begins between the two times, which a busy machine pulls apart.
        self.suspensions.append((member.name, time.monotonic()))

    def split(self, *some: Member) -> None:
        """Members are parted in two; data and the endpoint are reached by all."""
        names = [member.name for member in some]
        self.network.split(names, [member.name for member in self.cluster.members if member.name not in names])

    def deafen(self, member: Member) -> None:
        """The other members do not hear this one any more, which hears them."""
        self.network.cut({(member.name, other.name) for other in self.cluster.members if other is not member})

    def part(self, one: Member, other: Member) -> None:
        """These two do not reach each other; all others reach both."""
        self.network.split([one.name], [other.name])

    def remove(self, member: Member) -> None:
        """An operator takes it out. Its data are still sent to it, as long as nobody tells the senders."""
        listed = self.cluster.other(member).must('kapacitor-ctl', 'member', 'list')
        number = next(line.split()[0] for line in listed.splitlines() if f'{member.name}:9091' in line)
        self.cluster.other(member).must('kapacitor-ctl', 'member', 'remove', number)
        self.cluster.members.remove(member)

    def heal(self) -> None:
        self.network.heal()
        for member in self.cluster.everyone:
            if member.trouble == DARK:
                member.trouble = ''
