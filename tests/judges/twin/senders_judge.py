"""Compares what the cluster and the single server have sent about the alerts of stories.py.

Each server stamps these events with its own clock. So the judge compares the levels that each receiver gets, and when it gets them."""
from typing import NamedTuple

from allowances import Allowance
from faults import MERGE

from .findings import Findings
from .limits import AFTER_CLOCK_STEP, AFTER_MERGE, LATE_EXPIRY, LATEST_EVENT, PAUSE, PROMISED, REPOST_GRACE, UNAWARE, UNPINGED, Limits
from .messages import SINGLE, Message, Stream, read_streams
from .stories import DIRECT_TOPIC, LIFETIME, RECEIVERS, TOPIC, list_stories

MUTING_VERBS = ('acknowledge', 'silence', 'close', 'end')
EXPIRING = {story.name for story in list_stories() if story.source == 'prometheus' and story.steps[-1][1] == 'abandon'}


class Request(NamedTuple):
    asked: float
    accepted: float
    story: str
    verb: str
    member: str


class SendersJudge:
    def __init__(self, facts: dict, limits: Limits, findings: Findings) -> None:
        self.facts, self.recorded, self.limits, self.findings = facts, facts['senders'], limits, findings
        self.streams = read_streams(self.recorded['journal'], facts['epoch'], self.recorded['names'])
        self.requests = [Request(*request) for request in self.recorded['requests']]
        self.lists = {name: self.read_list(name, response) for name, response in self.recorded['lists'].items()}

    def read_list(self, server: str, response: str) -> dict[str, tuple] | None:
        """Returns the level and the state of each open alert, by its story."""
        rows = self.findings.read_rows(server, response, 'events')
        return None if rows is None else {self.recorded['names'].get(row['id'], row['id']): (row['level'], row['state'])
                                          for row in rows if row['topic'] in (TOPIC, DIRECT_TOPIC)}

    def compare(self) -> None:
        for failure in self.recorded['failures']:
            self.findings.note('no response', ('api', 'senders'), failure)
        for stream, (single, cluster) in sorted(self.streams.items()):
            self.compare_stream(stream, single, cluster)
        due = self.lists[SINGLE]
        for name, rows in self.lists.items():
            if due is not None and rows is not None and rows != due:
                self.findings.note('list of alerts', (TOPIC, name), f'differs in {sorted(rows.items() ^ due.items())}')
        # Without this check, two servers that send nothing would agree.
        sent = {(path, story.partition('-')[0]) for (path, story), (single, _) in self.streams.items() if single}
        for stream in {(path, story.source) for path in RECEIVERS for story in list_stories()} - sent:
            self.findings.note('nothing from the single server', stream, '')

    def compare_stream(self, stream: Stream, single: list[Message], cluster: list[Message]) -> None:
        """Each message of the cluster is the next one of the single server, a repetition of its own last one, or else false."""
        self.findings.compared += len(single)
        missing, copies, mistake = list(single), [], None
        for n, message in enumerate(cluster):
            if copies and copies[0].level == message.level:
                allowance = self.limits.excuse_repetition(copies, message, cluster[:n]) or self.excuse_repeated_recovery(copies, message) or \
                    (self.excuse_new_round(stream[1], message) if len(copies) == 1 else None)
                self.findings.note_unless(allowance, 'twice', stream, f'{copies[-1]} and from {message.sender} at {message.came:.1f} s')
                copies.append(message)
                continue
            copies = [message]
            if missing and missing[0].level == message.level:
                self.check_time(stream, missing.pop(0), message)
                mistake = None
            elif message.level == 'OK':
                is_correction = mistake and not self.is_open(stream[1], message.came + PAUSE)
                self.findings.note_unless(mistake if is_correction else None, 'false recovery', stream, message)
            else:
                mistake = self.excuse_page(stream[1], message)
                self.findings.note_unless(mistake, 'false', stream, message)
        for message in missing:
            self.findings.note('lost', stream, message)
        if not missing and cluster and (cluster[-1].level != 'OK') != self.is_open(stream[1], float('inf')):
            self.findings.note('last message differs', stream, cluster[-1])

    def is_open(self, story: str, at: float) -> bool:
        """Returns whether the single server had the alert open. It has sent nothing about an alert that is silenced throughout."""
        messages = self.streams.get(('ann', story), ([], []))[0]
        if not messages:
            return story in (self.lists[SINGLE] or {})
        return ['OK', *(m.level for m in messages if m.came < at)][-1] != 'OK'

    def check_time(self, stream: Stream, due: Message, message: Message) -> None:
        if self.limits.is_late(due.came, message.came, PROMISED):
            self.findings.note_unless(self.excuse_delay(stream[1], due, message), 'late', stream,
                                      f'{message}, {message.came - due.came:.1f} s after the single server')
        if self.limits.is_late(message.came, due.came, PAUSE):
            self.findings.note_unless(self.excuse_new_round(stream[1], message), 'early', stream,
                                      f'{message}, {due.came - message.came:.1f} s before the single server')

    def list_requests(self, story: str, begin: float, end: float) -> list[Request]:
        return [request for request in self.requests if request.story == story and begin - 0.5 < request.accepted < end + MERGE]

    def excuse_repeated_recovery(self, copies: list[Message], again: Message) -> Allowance | None:
        """A member that was cut off had the alert open until it returned. A page must not be repeated for that reason."""
        cuts = [times for _, *times in self.facts['dark']] + self.facts['poor links']
        is_at_return = any(begin < copies[0].came < self.limits.sides.find_reunion(end, PROMISED) and
                           self.limits.follows_merge(again, self.limits.list_merges(begin, end)) for begin, end in cuts)
        return LATEST_EVENT if is_at_return and again.level == 'OK' and len(copies) == 1 else None

    def excuse_page(self, story: str, message: Message) -> Allowance | None:
        """The sender of the message lacked the requests that another side of a partition had accepted."""
        for begin, end in self.limits.find_partitions(message.came):
            # The sender may have decided before the latest requests, which its own side has accepted after the merge.
            requests = [request for request in self.list_requests(story, begin, end) if request.asked < message.came]
            if requests and all(self.limits.lacks_request(message, request.accepted, request.member) for request in requests
                                if request.accepted < max(end, message.came - self.limits.lag)):
                verbs = {request.verb for request in requests}
                return UNAWARE if verbs.intersection(MUTING_VERBS) else UNPINGED if 'ping' in verbs and self.is_overdue(story, message, begin) else None
        return None

    def is_overdue(self, story: str, message: Message, parted: float) -> bool:
        """Returns whether the heartbeat's interval has passed since the last ping that all sides have got."""
        pings = [request.asked for request in self.requests if (request.story, request.verb) == (story, 'ping') and request.accepted < parted - 0.5]
        return message.came > max(pings, default=-LIFETIME) + LIFETIME - 1

    def excuse_new_round(self, story: str, message: Message) -> Allowance | None:
        """A poor link may carry the end of an acknowledgement, but not the close that has ended it. The other side then pages anew."""
        is_closed = any(request.verb == 'close' and request.asked < message.came
                        for times in self.facts['poor links'] for request in self.list_requests(story, *times))
        return self.excuse_page(story, message) if is_closed and message.level != 'OK' else None

    def list_waits(self, story: str) -> list[tuple[Request, float]]:
        """Returns the requests that can have no effect until the members meet again, each with that time. Such a request was accepted by a member
        without a network. Or it posts an alert that another side of a partition has closed, and that is still open on its own side."""
        waits = [(request, end) for name, begin, end in self.facts['dark'] for request in self.list_requests(story, begin, end) if request.member == name]
        for begin, end in self.facts['splits']:
            requests = self.list_requests(story, begin, end)
            waits += [(posted, end) for closed, posted in zip(requests, requests[1:])
                      if (closed.verb, posted.verb) == ('close', 'open') and closed.member != posted.member]
        return waits

    def excuse_late_expiry(self, due: Message, message: Message) -> Allowance | None:
        """No alert expires while an absent member may have posts that the others lack. Afterwards its sender gets time to repeat it.
        A member that was killed or stopped is not absent. A clock counts only if the other members cannot outvote it."""
        absences = [times for _, *times in self.facts['dark']] + self.facts['splits'] + self.facts['poor links'] + self.facts['freezes']
        if any(begin < due.came < end + LIFETIME and not self.limits.is_late(end + LIFETIME, message.came, PROMISED) for begin, end in absences):
            return LATE_EXPIRY
        steps, last_post = [at for at in self.facts['clock steps'] if at < due.came], due.came - LIFETIME
        return AFTER_CLOCK_STEP if steps and not self.limits.is_late(max(last_post, *steps) + REPOST_GRACE, message.came, PAUSE) else None

    def excuse_delay(self, story: str, due: Message, message: Message) -> Allowance | None:
        if story in EXPIRING and due.level == 'OK' and (allowance := self.excuse_late_expiry(due, message)):
            return allowance
        has_waited = any(request.asked < due.came and not self.limits.is_late(due.came + end - request.accepted, message.came, PROMISED)
                         for request, end in self.list_waits(story))
        return AFTER_MERGE if has_waited else None
