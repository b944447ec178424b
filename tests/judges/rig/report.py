"""Counts what arrived against what was sent, and judges it by the limits of the scenario."""
import math
from collections import defaultdict
from typing import NamedTuple

from members import Member
from verdict import UNTIMED_REPORT, Verdict

from .feeds import Feed, Point
from .receiver import Arrival, Receiver
from .scenarios import Scenario
from .status import Watch
from .tasks import HANDLERS
from .windows import miscounted

REDIAL = 2  # seconds after a partition in which members connect again


class Facts(NamedTuple):
    endpoint: Receiver
    windows: Receiver                       # where each window is posted to
    feed: Feed
    watch: Watch
    members: list[Member]
    splits: list[tuple[float, float]]       # when members were parted
    returned_apart: list[tuple[str, float, float]]  # see Stage
    returns: list[float]                    # when a member came back that had failed in a partition
    outages: list[tuple[float, float]]      # when none was well
    late: float                             # how long the rig itself had to wait for a processor
    bytes_per_id: int


class Count:
    """Each point is an event for each handler, and has to arrive there once, in the order of its ID."""

    def __init__(self, facts: Facts, is_timed: bool) -> None:
        self.report = 0.1 if is_timed else UNTIMED_REPORT
        self.endpoint, self.feed, self.splits, self.outages = facts.endpoint, facts.feed, facts.splits, facts.outages
        self.merges = [end for _, end in facts.splits] + facts.returns
        self.returned_apart = facts.returned_apart
        newest = self.feed.newest
        self.members = {member.address: member for member in facts.members}
        self.arrivals: defaultdict[tuple, list[Arrival]] = defaultdict(list)
        self.disorder: list[Arrival] = []
        latest: dict[tuple, int] = {}
        last: dict[tuple, int] = {}
        for arrival in sorted(a for a in self.endpoint.journal if a.taken):
            copies = self.arrivals[arrival.event]
            copies.append(arrival)
            stream = arrival.handler, arrival.id
            if arrival.seq < latest.get(stream, 0) and not 1 < len(copies) <= self.allowed(copies):
                self.disorder.append(arrival)
            latest[stream] = max(arrival.seq, latest.get(stream, 0))
            last[stream] = arrival.seq
        events = [(handler, name, seq) for handler in HANDLERS for name, n in newest.items() for seq in range(n)]
        self.events = len(events)
        missing = [event for event in events if event not in self.arrivals]
        self.lost = [event for event in missing if not self.died_young(event)]
        self.unkept = len(missing) - len(self.lost)
        self.twice = [event for event, copies in self.arrivals.items() if len(copies) > 1]
        self.too_often = [event for event, copies in self.arrivals.items() if len(copies) > self.allowed(copies)]
        self.stale = [(handler, name) for handler in HANDLERS for name, n in newest.items()
                      if last.get((handler, name), n - 1) != n - 1]
        self.pause, self.slowest = max(((self.waited(copies[0]), event) for event, copies in self.arrivals.items()),
                                       default=(0.0, ('', '', 0)))

    def allowed(self, arrivals: list[Arrival]) -> int:
        """How often an event may come: again if its sender was struck before it can have told the others, or no member was
        left then, and once from each side while members are parted, the newest once more when they meet."""
        first, outages = arrivals[0], [begin for begin, _ in self.outages]
        struck = sum(any(a.time - 1 < t < a.answered + self.report for t in self.members[a.sender].strikes + outages) or self.left_late(a)
                     for a in arrivals[:2])
        copiers = {self.members[a.sender].name for a in arrivals[1:]}
        apart = self.splits + [(left, end) for name, left, end in self.returned_apart if name in copiers]
        parted = any(begin - 0.1 - self.report < first.time < end + 1 for begin, end in apart)
        after = self.feed.offered.get(Point(first.id, first.seq + 1), math.inf)
        renewed = any(first.time < end + REDIAL and end < arrivals[-1].time and after > max(end, first.time) - 1 for end in self.merges)
        return 1 + struck + parted + renewed

    def left_late(self, arrival: Arrival) -> bool:
        """Whether its sender was frozen while it made the request, which then left at the thaw."""
        offered = self.feed.offered.get(Point(arrival.id, arrival.seq), math.inf)
        return any(frozen - 1 < offered < frozen and thawed < arrival.time < thawed + 1
                   for frozen, thawed in self.members[arrival.sender].freezes)

    def died_young(self, event: tuple[str, str, int]) -> bool:
        """Whether no member was left within a second of its coming: only what could wait for 0.2 s has to be kept."""
        offered = self.feed.offered.get(Point(*event[1:]), 0)
        return any(offered < begin < offered + 1 for begin, _ in self.outages)

    def waited(self, arrival: Arrival) -> float:
        since = self.feed.offered.get(Point(arrival.id, arrival.seq), arrival.time)
        for begin, end in self.outages:
            if since < begin < arrival.time:        # who knew of it went, and who is back has yet to be sent it
                since = end + self.feed.every
        return arrival.time - max(since, *(t for t in self.endpoint.well_since if t <= arrival.time))

    def story(self, event: tuple[str, str, int]) -> str:
        """An example, to begin a search in the members' logs with."""
        handler, name, seq = event
        offered = self.feed.offered.get(Point(name, seq))
        sent = f'sent at {offered - self.feed.began:.1f} s' if offered else 'never sent to a member that was well'
        came = [f'{a.time - self.feed.began:.1f} s from {self.members[a.sender].name}' for a in self.arrivals[event]]
        return f'{handler}/{name} #{seq} {sent}, arrived {" and ".join(came) or "never"}'


def judge(scenario: Scenario, facts: Facts, verdict: Verdict) -> None:
    count, watch, limits = Count(facts, verdict.is_timed), facts.watch, scenario.limits
    # Telegraf and the clients of a balancer keep points until they are accepted. With subscriptions a member may miss some.
    windows = miscounted(facts.members, facts.windows, facts.feed) if scenario.feed != 'subscription' else []
    for kind, found, describe in (('lost', count.lost, count.story),
                                  ('twice', count.too_often, count.story),
                                  ('out of order', count.disorder, lambda arrival: count.story(arrival.event)),
                                  ('last message is an old state', count.stale, '/'.join),
                                  ('window miscounted', windows, str),
                                  ('status untrue', watch.untrue, str)):
        if found:
            verdict.find(kind, f'{len(found)} times, such as {describe(found[0])}')
    if count.pause > limits.pause + facts.late:
        verdict.find_delay('pause', f'{count.pause:.1f} s, and {limits.pause:.0f} s are allowed: {count.story(count.slowest)}')
    if limits.bytes_per_id and facts.bytes_per_id > limits.bytes_per_id:
        verdict.find('memory', f'{facts.bytes_per_id} bytes for an event ID, and {limits.bytes_per_id} are allowed')
    elif limits.bytes_per_id:
        verdict.notes.append(f'{facts.bytes_per_id} bytes for an event ID')
    verdict.notes.append(f'{count.events} events, longest pause {count.pause:.1f} s, status asked {watch.asked} times; '
                         f'the judge itself waited up to {facts.late:.1f} s for a processor')
    verdict.notes.append(f'excused: {len(count.twice) - len(count.too_often)} repeats, '
                         f'{count.unkept} losses in the last second before all members were down')
