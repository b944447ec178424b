"""Counts what arrived against what was sent, and judges it by the limits of the scenario."""
import math
from collections import Counter, defaultdict
from typing import NamedTuple

from allowances import Allowance
from members import Member
from verdict import UNTIMED_REPORT, Verdict

from .allowances import BOTH_SIDES, IN_PROGRESS, LATEST_EVENT, NOT_STORED, PAUSE
from .feeds import Feed, Point
from .receiver import Arrival, Receiver
from .scenarios import Limits, Scenario
from .status import GRACE, Watch
from .tasks import HANDLERS
from .windows import miscounted

REDIAL = 2  # seconds after a partition in which members connect again
HEAL = 30  # seconds after a fault in which the members work together again, as the manual promises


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
    disturbances: list[tuple[float, float]]  # from the first step of overlapping faults until the last one has ended
    late: float                             # how long the rig itself had to wait for a processor
    bytes_per_id: int


class Count:
    """Each point is an event for each handler, and has to arrive there once, in the order of its ID."""

    def __init__(self, facts: Facts, limits: Limits, is_timed: bool) -> None:
        self.report = 0.1 if is_timed else UNTIMED_REPORT
        self.endpoint, self.feed, self.splits, self.outages = facts.endpoint, facts.feed, facts.splits, facts.outages
        self.merges = [end for _, end in facts.splits] + facts.returns
        self.returned_apart, self.disturbances, self.limits = facts.returned_apart, facts.disturbances, limits
        newest = self.feed.newest
        self.members = {member.address: member for member in facts.members}
        self.arrivals: defaultdict[tuple, list[Arrival]] = defaultdict(list)
        self.false = [arrival for arrival in self.endpoint.journal if not self.is_true(arrival)]
        self.disorder: list[Arrival] = []
        latest: dict[tuple, int] = {}
        last: dict[tuple, int] = {}
        for arrival in sorted(a for a in self.endpoint.journal if a.taken and self.is_true(a)):
            copies = self.arrivals[arrival.event]
            copies.append(arrival)
            stream = arrival.handler, arrival.id
            if arrival.seq < latest.get(stream, 0) and not (len(copies) > 1 and self.are_copies_allowed(copies)):
                self.disorder.append(arrival)
            latest[stream] = max(arrival.seq, latest.get(stream, 0))
            last[stream] = arrival.seq
        events = [(handler, name, seq) for handler in HANDLERS for name, n in newest.items() for seq in range(n)]
        self.events = len(events)
        missing = [event for event in events if event not in self.arrivals]
        self.lost = [event for event in missing if not self.died_young(event)]
        self.too_often = [event for event, copies in self.arrivals.items() if not self.are_copies_allowed(copies)]
        self.stale = [(handler, name) for handler in HANDLERS for name, n in newest.items()
                      if last.get((handler, name), n - 1) != n - 1]
        firsts = sorted((copies[0] for copies in self.arrivals.values()), key=self.waited, reverse=True)
        self.pause = self.waited(firsts[0]) if firsts else 0.0
        delayed = [arrival for arrival in firsts if self.waited(arrival) > Limits().pause + facts.late]
        self.too_late = [arrival for arrival in delayed if self.waited(arrival) > self.get_pause_limit(arrival) + facts.late]
        self.excused = Counter({NOT_STORED.name: len(missing) - len(self.lost), PAUSE.name: len(delayed) - len(self.too_late)})
        self.excused.update(allowance.name for copies in self.arrivals.values() for allowance in self.list_allowances(copies)[:len(copies) - 1])

    def is_true(self, arrival: Arrival) -> bool:
        """Returns whether a point with this ID, number and level was written."""
        return arrival.handler in HANDLERS and arrival.seq < self.feed.newest[arrival.id] and arrival.level == Point(arrival.id, arrival.seq).level

    def is_disturbed(self, since: float, until: float, aftermath: float) -> bool:
        """Returns whether a fault, or the seconds of `aftermath` that follow it, touch this time."""
        return any(begin < until and since < end + aftermath for begin, end in self.disturbances)

    def get_pause_limit(self, arrival: Arrival) -> float:
        """Returns how long the event may wait. The scenario's limit applies only if a fault touches the wait."""
        is_touched = self.is_disturbed(arrival.time - self.waited(arrival), arrival.time, max(GRACE, self.limits.pause))
        return self.limits.pause if is_touched else Limits().pause

    def are_copies_allowed(self, arrivals: list[Arrival]) -> bool:
        return len(arrivals) <= 1 + len(self.list_allowances(arrivals))

    def list_allowances(self, arrivals: list[Arrival]) -> list[Allowance]:
        """Returns one allowance for each repetition that the faults can cause for the event of these arrivals."""
        first, last = arrivals[0], arrivals[-1]
        if len(arrivals) == 1 or not self.is_disturbed(last.time - self.report, last.time + self.report, HEAL):
            return []
        interrupted = sum(self.was_interrupted(arrival, arrival is last) for arrival in arrivals[:2])
        copiers = {self.members[a.sender].name for a in arrivals if a.sender != first.sender}
        apart = self.splits + [(left, end) for name, left, end in self.returned_apart if name in copiers]
        is_from_both_sides = bool(copiers) and any(begin - 0.1 - self.report < first.time < end + 1 for begin, end in apart)
        after = self.feed.offered.get(Point(first.id, first.seq + 1), math.inf)
        was_latest = any(first.time < end + REDIAL and end < last.time and after > max(end, first.time) - 1 for end in self.merges)
        return [IN_PROGRESS] * interrupted + [BOTH_SIDES] * is_from_both_sides + [LATEST_EVENT] * was_latest

    def was_interrupted(self, arrival: Arrival, is_last: bool) -> bool:
        """Returns whether the sender failed, or no member was left, before the other members could learn of this delivery.
        A failure after the last copy cannot have caused a copy."""
        until = arrival.time if is_last else arrival.answered + self.report
        failures = self.members[arrival.sender].strikes + [begin for begin, _ in self.outages]
        return any(arrival.time - 1 < at < until for at in failures) or self.left_late(arrival)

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
    count, watch, limits = Count(facts, scenario.limits, verdict.is_timed), facts.watch, scenario.limits
    # Telegraf and the clients of a balancer keep points until they are accepted. With subscriptions a member may miss some.
    windows = miscounted(facts.members, facts.windows, facts.feed) if scenario.feed != 'subscription' else []
    for kind, found, describe in (('lost', count.lost, count.story),
                                  ('false', count.false, lambda arrival: f'{arrival.level} for {count.story(arrival.event)}'),
                                  ('twice', count.too_often, count.story),
                                  ('out of order', count.disorder, lambda arrival: count.story(arrival.event)),
                                  ('last message is an old state', count.stale, '/'.join),
                                  ('window miscounted', windows, str),
                                  ('status untrue', watch.untrue, str)):
        if found:
            verdict.find(kind, f'{len(found)} times, such as {describe(found[0])}')
    for arrival in count.too_late[:1]:
        verdict.find_delay('pause', f'{count.waited(arrival):.1f} s, and {count.get_pause_limit(arrival):.0f} s are allowed: '
                                    f'{count.story(arrival.event)}')
    if limits.bytes_per_id and facts.bytes_per_id > limits.bytes_per_id:
        verdict.find('memory', f'{facts.bytes_per_id} bytes for an event ID, and {limits.bytes_per_id} are allowed')
    elif limits.bytes_per_id:
        verdict.notes.append(f'{facts.bytes_per_id} bytes for an event ID')
    verdict.notes.append(f'{count.events} events, longest pause {count.pause:.1f} s, status asked {watch.asked} times; '
                         f'the judge itself waited up to {facts.late:.1f} s for a processor')
    verdict.note_excused(count.excused)
