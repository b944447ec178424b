"""The documented limits of the cluster, and the messages to which the faults of a case let them apply.

A method named `excuse_..` returns the allowance that covers a deviation, or None. All times are seconds since the first point."""
from allowances import Allowance
from faults import MERGE
from verdict import UNTIMED_REPORT

from .messages import Message, Stream
from .sides import Merge, Sides
from .workload import CHANGE, COLLECT, DEADMAN, EPISODES, MUTED_BY, UNMUTE

PAUSE = 10          # seconds after the single server: the longest pause of the guide, and 2 more
REROUTED = 20       # the same while a member reaches only the other members, and until a starved leader has handed over
PROMISED = 30       # seconds within which an alert is sent, and members reach one view, under any one fault
STEP_DOWN = 3       # seconds for which an impaired leader waits for its deliveries
REPOST_GRACE = 120  # seconds for which a step of all clocks may keep a posted alert open

GUIDE, LIMITS, DETAILS, PROTOCOL = 'concepts/cluster.md', 'reference/cluster.md', 'internals/cluster.md', 'internals/protocol.md'
IN_PROGRESS = Allowance('repeats of deliveries in progress', GUIDE, 'deliveries in progress')
LATEST_EVENT = Allowance('repeats of a latest event', GUIDE, "an alert's latest event")
BOTH_SIDES = Allowance('messages of both sides', GUIDE, 'events that both sides raise')
RETURNED_APART = Allowance('repeats of a member that returned into a partition', DETAILS, 'restarts while it is cut off')
REQUEST_IN_PROGRESS = Allowance('repeats of requests in progress', DETAILS, 'A request in progress may be repeated')
WRITTEN_AGAIN = Allowance('points written again', DETAILS, 'a change of the members may repeat some')
LACKS_DATA = Allowance('messages of a side that lacks data', LIMITS, 'a side of a partition lacks data')
REFUSED = Allowance('alerts about refused points', LIMITS, 'a `deadman` may report their hosts')
ANTICIPATED = Allowance('changes that the other side had made', PROTOCOL, 'a change to the level that the source already has')
UNAWARE = Allowance('messages of a side that lacks a response', LIMITS, 'wakes the next person')
OLD_SCRIPT = Allowance('messages of the former script', DETAILS, 'reaches the others within a moment, or when they return')
UNCOLLECTED = Allowance('events that `aggregate` lost', 'internals/alerts.md', 'those of the losing side are lost')
ALL_DOWN = Allowance('delays while all members were down', GUIDE, 'all members are down')
CLIENT_WAITS = Allowance('delays of a client', LIMITS, 'a client waits for a member that hangs')
BUFFERED = Allowance('delays of points in a partition', DETAILS, 'a minority buffers its points for InfluxDB')
UNPINGED = Allowance('heartbeats of a side without pings', LIMITS, 'It reports the heartbeat as overdue')
AFTER_MERGE = Allowance('delays until the sides met', GUIDE, 'When the sides meet again')
LATE_EXPIRY = Allowance('late expiries', LIMITS, 'Its expiry waits')
AFTER_CLOCK_STEP = Allowance('late expiries after a step of the clock', 'internals/alerts.md', 'or by a step of the clock, stays open for up to two minutes')
ALLOWANCES = [value for value in list(globals().values()) if isinstance(value, Allowance)]


class Limits:
    def __init__(self, facts: dict, is_timed: bool) -> None:
        self.facts, self.interval = facts, facts['case']['interval']
        self.report = 1 if is_timed else UNTIMED_REPORT     # seconds until the other members know of a delivery
        self.sides = Sides(facts)
        self.reunions = {end: self.sides.find_reunion(end, PROMISED) for _, end in facts['splits']}
        self.lag = self.report + facts['late']      # seconds by which the judge may misdate a message against a change of the sides
        self.backlog = (PAUSE if is_timed else 2 * PAUSE) + facts['late']       # seconds after a merge in which its messages arrive

    # --- Partitions ---

    def find_partitions(self, at: float) -> list[tuple[float, float]]:
        """Returns the begin and the repair of each partition whose sides had not yet merged at that time."""
        return [(begin, end) for begin, end in self.facts['splits'] if begin - 0.5 < at < self.reunions[end]]

    def list_merges(self, begin: float, end: float) -> list[Merge]:
        """Returns the merges that have followed the repair of a fault. Over a poor link, members may also merge before it."""
        since = begin if any(since < end and begin < until for since, until in self.facts['poor links']) else end - 1
        return [Merge(max(left, since), joined) for left, joined in self.sides.merges if since < joined and left < end + PROMISED]

    def follows_merge(self, message: Message, merges: list[Merge]) -> bool:
        return any(left - self.lag < message.came < joined + self.backlog for left, joined in merges)

    def is_from_other_side(self, message: Message, member: str) -> bool:
        """Returns whether the member could not learn of the message. One that arrives in a merge was sent before it."""
        return self.sides.were_apart(message.sender, member, message.came - self.lag, message.came + self.report)

    def lacks_request(self, message: Message, accepted: float, member: str) -> bool:
        """Returns whether the sender of the message has been apart from the member since that one accepted a request."""
        return self.sides.stayed_apart(message.sender, member, accepted + 0.5, message.came - self.lag)

    def find_spread(self, accepted: float, member: str) -> float:
        """Returns when a member has a definition. That crosses no partition, and a member that fails during one keeps it until it is back."""
        for begin, end in self.facts['splits'] + [times for name, *times in self.facts['returned apart'] if name == member]:
            if begin - 0.5 < accepted < end + MERGE:
                accepted = min((at for at in self.facts['returns'] if at > end), default=end) + MERGE
        return accepted

    # --- Repeated and reordered messages ---

    def was_in_progress(self, message: Message) -> bool:
        strikes = self.facts['strikes'][message.sender] + [begin for begin, _ in self.facts['outages']]
        return self.was_stepping_down(message) or any(message.came - 1 < at < message.came + self.report for at in strikes)

    def was_stepping_down(self, message: Message) -> bool:
        """Returns whether its sender was a starved leader that had to give up waiting for the response. It runs only once in a second."""
        return any(name == message.sender == self.facts['ranks']['first'] and begin < at and -1 - self.lag < at - message.came < STEP_DOWN + 1 + self.lag
                   for at, name in self.sides.successions for begin, _ in self.facts['slowdowns'])

    def was_suspended(self, message: Message) -> bool:
        """Returns whether its sender was frozen or cut off as it sent the message. That member cannot know when the message has arrived."""
        return any(name == message.sender and abs(message.came - at) < 1 for name, at in self.facts['suspensions'])

    def is_latest(self, again: Message, copies: list[Message], earlier: list[Message]) -> bool:
        """Returns whether no later event of the stream has been sent, except by a side that is still apart.
        The messages of one summary of `aggregate` arrive together, and are one event."""
        arrivals = {m.came for m in copies}
        return all(self.sides.are_apart(m.sender, again.sender, again.came) for m in earlier if m.time > again.time and m.came not in arrivals)

    def keeps_order(self, message: Message, newer: list[Message]) -> bool:
        return all(self.is_from_other_side(m, message.sender) for m in newer)

    def excuse_repetition(self, copies: list[Message], again: Message, earlier: list[Message]) -> Allowance | None:
        """`copies` are the earlier messages that `again` repeats, and `earlier` are all earlier ones of its stream."""
        own_copies = sum(m.sender == again.sender for m in copies)
        members = self.facts['case']['members']
        # Each member that joins may cause one repetition. The larger side has to join if it has had fewer points.
        joining = members - 1 if self.facts['gaps'] else max(1, (members - 1) // 2)
        has_merged = any(end - 1 < again.came < end + PROMISED for _, end in self.facts['splits'])
        if len(copies) >= 2 + joining or (own_copies >= 2 and not has_merged):
            return None
        if self.was_in_progress(copies[-1]):
            return IN_PROGRESS
        is_latest = self.is_latest(again, copies, earlier)
        for begin, end in {partition for m in copies for partition in self.find_partitions(m.came)}:
            inside = [m for m in copies if m.came > begin - 0.5]
            # What a side has raised before the merge may still be waiting then.
            if not own_copies and len(inside) == 1 and again.came < self.reunions[end] + self.backlog and \
                    self.keeps_order(again, inside + [m for m in earlier if m.time > again.time]):
                return BOTH_SIDES
            if is_latest and self.follows_merge(again, self.list_merges(begin, end)):
                return LATEST_EVENT
        if any(again.sender == name and left - 0.5 < copies[0].came and again.came < end + MERGE for name, left, end in self.facts['returned apart']):
            return RETURNED_APART
        follows_suspension = any(self.was_suspended(m) and (m in copies or (m.time < again.time and len(copies) == 1)) for m in earlier)
        follows_return = any(at < again.came < at + MERGE for at in self.facts['returns'])
        return LATEST_EVENT if is_latest and (follows_return or (follows_suspension and self.follows_merge(again, self.sides.merges))) else None

    def excuse_repeated_request(self, due: Message | None, again: Message) -> Allowance | None:
        """A request of `httpPost` was assigned to the member when it was struck. Another one has made it meanwhile."""
        return REQUEST_IN_PROGRESS if due and any(abs(at - due.came) < 1 for at in self.facts['strikes'][again.sender]) else None

    def excuse_repeated_point(self, again: Message) -> Allowance | None:
        disturbances = self.facts['steps'] + self.facts['splits'] + self.facts['poor links']
        return WRITTEN_AGAIN if any(begin < again.came < end + PROMISED for begin, end in disturbances) else None

    def excuse_disorder(self, message: Message, newer: list[Message], waited: float) -> Allowance | None:
        """Each side of a partition keeps the order of its own messages. The server may have collected the message for `waited` seconds."""
        has_restarted = any(name == message.sender and left < message.came for name, left, _ in self.facts['returned apart'])
        is_parted = self.find_partitions(message.came) or self.find_partitions(message.came - waited)
        return BOTH_SIDES if is_parted and (has_restarted or self.keeps_order(message, newer)) else None

    # --- False and lost messages ---

    def is_unaware(self, stream: Stream, message: Message) -> bool:
        """Returns whether the message was true at its time, and its acknowledgement or silence was changed on only one side of a partition.
        The other side may still be without the mute. Or the side that has deleted it may lack the points that have ended the alert."""
        if stream not in MUTED_BY:
            return False
        ticks, measurement = MUTED_BY[stream]
        begin, end = EPISODES[measurement, stream[1]]
        spreads = [(asked, accepted, self.find_spread(accepted, message.sender)) for asked, accepted, tick, member in self.facts['acted']
                   if tick in ticks and (tick == UNMUTE or message.level == 'OK' or self.lacks_request(message, accepted, member))]
        return (message.level == 'CRITICAL') == (begin <= message.time / self.interval < end) and \
            any(known > accepted and asked < message.came < known + PAUSE for asked, accepted, known in spreads)

    def find_misled(self, stream: Stream, cluster: list[Message]) -> dict[Message, Allowance]:
        """Returns the messages of members that lack something that only the other side of a partition has. After the partition,
        another member may only repeat them."""
        misled: dict[Message, Allowance] = {}
        for n, m in enumerate(cluster):
            copies = [first for first in misled if first.key == m.key]
            if any(first.sender == m.sender for first in copies) and not self.excuse_repetition(copies, m, cluster[:n]):
                continue
            if any(m.sender == name and left < m.came < end + MERGE and m.time <= end for name, left, end in self.facts['gaps']):
                misled[m] = LACKS_DATA
            elif stream[0] == 'deadman' and m.level == 'CRITICAL' and self.find_partitions(m.came) and \
                    any(m.time - DEADMAN * self.interval < at < m.time for at in self.facts['refusals']):
                misled[m] = REFUSED
            elif self.is_unaware(stream, m):
                misled[m] = UNAWARE
            elif copies and self.excuse_repetition(copies, m, cluster[:n]) == LATEST_EVENT:
                misled[m] = LATEST_EVENT
        return misled

    def excuse_loss(self, due: Message, before: float, misled: list[Message]) -> Allowance | None:
        """After a partition, the cluster drops a change to a level that the side with a gap has reached since the time `before`."""
        is_merged = any(due.came > end - 1 for _, _, end in self.facts['gaps'])
        return ANTICIPATED if is_merged and any(before < m.time <= due.time and m.level and m.level == due.level for m in misled) else None

    def excuse_uncollected(self, due: Message) -> Allowance | None:
        """The events that `aggregate` holds in memory are lost when their side merges or fails, or when all members are down."""
        merges = [(min(left, end - 1) - PAUSE, joined) for begin, end in self.facts['splits'] for left, joined in self.list_merges(begin, end)]
        ends = merges + self.facts['splits'] * bool(self.facts['returns']) + self.facts['outages']
        return UNCOLLECTED if any(begin - COLLECT - 1 < due.time < end + MERGE for begin, end in ends) else None

    def excuse_old_script(self, due: Message, sent: Message) -> Allowance | None:
        """Either script may get a point that is on its way while the task is changed."""
        return OLD_SCRIPT if any(due.came < self.find_spread(accepted, sent.sender) and sent.came > CHANGE * self.interval
                                 for _, accepted, tick, _ in self.facts['acted'] if tick == CHANGE) else None

    # --- Delays ---

    def find_pause(self, due: Message) -> float:
        """Returns the seconds by which the message of a point may follow that of the single server."""
        is_rerouted = any(begin - 0.5 < due.came < end for begin, end in self.facts['uplinks'] + self.facts['slowdowns'])
        return max(REROUTED if is_rerouted else PAUSE, self.facts['case']['within'])

    def is_late(self, since: float, came: float, pause: float) -> bool:
        return came - since > pause + self.facts['late']

    def excuse_delay(self, path: str, due: Message, came: float, pause: float) -> Allowance | None:
        """The pause counts from when a member could have the data."""
        if any(begin < came and due.came < end + PAUSE and not self.is_late(end, came, pause + PROMISED) for begin, end in self.facts['outages']):
            return ALL_DOWN
        waits = {CLIENT_WAITS: self.facts['agent cut off' if path == 'own' else 'stalls'], BUFFERED: self.facts['splits'] * (path == 'out')}
        return next((allowance for allowance, times in waits.items() for begin, end in times
                     if begin - 0.5 < due.came < end and not self.is_late(end, came, pause)), None)
