"""The rule for the cluster's list of problems: a run without a fault reports none, and a member or a task that stays impaired for a
minute is reported by every member that is ready."""
import json
import re
import threading
import time
from collections.abc import Callable
from typing import Any

from members import API, Member
from verdict import Verdict

REPORTED_WITHIN, EVERY = 60, 5  # seconds


def fetch_list(member: Member, path: str, key: str) -> list[dict[str, Any]] | None:
    status, text = member.call('GET', API + path, timeout=20)
    return json.loads(text).get(key) if status == 200 else None


def find_impaired(member: Member) -> set[str]:
    """The subjects under which they must be listed. They are found without the list."""
    if member.call('GET', '/ready', timeout=2)[0] != 200:
        return {member.name}
    tasks = fetch_list(member, '/tasks?fields=status&fields=executing&limit=10000', 'tasks') or []
    return {task['id'] for task in tasks if task['status'] == 'enabled' and not task['executing']}


def find_unreported(viewer: Member, subjects: set[str]) -> set[str]:
    problems = fetch_list(viewer, '/cluster/status', 'problem-list')
    return set() if problems is None else {s for s in subjects if not any(s in problem['text'] for problem in problems)}


def list_false_problems(member: Member) -> list[str]:
    """Returns the problems in the member's log that no fault can make true while each topic has a handler for all its alerts."""
    return re.findall(r'"a problem has begun".* problem=((?:NobodyReached|MoreProblems) .*)', member.log.read_text(errors='replace'))


def watch_problems(members: list[Member], has_faults: bool, verdict: Verdict) -> Callable[[], None]:
    """`members` may change meanwhile. Returns the function that ends the watch; call it while data still flow."""
    ended = threading.Event()
    found: dict[tuple[str, str], str] = {}

    def check_silence(member: Member) -> None:
        for problem in fetch_list(member, '/cluster/status', 'problem-list') or []:
            if problem['severity'] != 'warning':
                found['problem without a fault', problem['name']] = problem['text']
        for event in fetch_list(member, '/alerts/topics/kapacitor/events', 'events') or []:  # also those that have ended
            found['problem without a fault', event['id']] = event['state']['message']

    def watch() -> None:
        since: dict[str, float] = {}
        while not ended.wait(EVERY):
            now, present = time.monotonic(), list(members)
            since = {subject: since.get(subject, now) for member in present for subject in find_impaired(member)}
            due = {subject for subject, began in since.items() if now - began >= REPORTED_WITHIN}
            for viewer in (member for member in present if due and member.name not in since):
                unreported = find_unreported(viewer, due)
                for subject in (s for member in present if unreported for s in unreported & find_impaired(member)):
                    found['impaired and not reported', subject] = f'by {viewer.name}, after {now - since[subject]:.0f} s'
            if present and not has_faults:
                check_silence(present[0])

    def end() -> None:
        ended.set()
        for (kind, subject), text in list(found.items()):
            verdict.find(kind, f'{subject}: {text}')

    threading.Thread(target=watch, daemon=True).start()
    return end
