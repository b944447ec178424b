"""Compares the pages and the open alerts with the problems that were planted."""
import math
from collections import Counter, defaultdict
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from verdict import Verdict

from .clock import MINUTE
from .plan import describe_time

PAGERDUTY = 'PagerDuty'
# The site's schedule takes its second step after five minutes. The margin allows for a first page that arrives late.
SECOND_STEP = 5 * MINUTE - 30


class Page(NamedTuple):
    time: float
    receiver: str
    alerts: tuple[str, ...]


@dataclass
class Problem:
    """Something that must page once between its start and its end. If it escalates, it must then page a second person."""
    kind: str
    alert: str
    start: float
    end: float = math.inf
    escalates: bool = False
    pages: list[Page] = field(default_factory=list)
    was_closed_early: bool = False

    def explains(self, page: Page) -> bool:
        return self.alert in page.alerts and self.start <= page.time <= self.end

    def needs(self, page: Page) -> bool:
        if not self.pages:
            return True
        first = self.pages[0]
        is_other_person = page.receiver != first.receiver and PAGERDUTY not in (page.receiver, first.receiver)
        return self.escalates and len(self.pages) == 1 and is_other_person and page.time - first.time >= SECOND_STEP


def assign_pages(problems: list[Problem], pages: list[Page]) -> dict[str, list[Page]]:
    """Gives each problem the pages that it needs, and returns the others by their description."""
    needless = defaultdict(list)
    for page in pages:
        for alert in page.alerts:
            problem = next((problem for problem in problems if problem.alert == alert and problem.explains(page)), None)
            if not problem:
                needless[f'{alert} paged for no planted problem'].append(page)
            elif problem.needs(page):
                problem.pages.append(page)
            else:
                needless[f'{alert} paged again for one {problem.kind}'].append(page)
    return needless


def judge_figures(pages: list[Page], figures: dict[str, Any], verdict: Verdict) -> None:
    """Compares the pages in a member's report with those that the receivers have counted."""
    reported = Counter({row['name']: row['pages'] for row in figures['people']})
    reported[PAGERDUTY] = figures['total']['pages'] - reported.total()
    received = Counter(page.receiver for page in pages)
    if reported != received:
        verdict.find('miscounted', f'the report has {dict(+reported)}, but the receivers got {dict(received)}')


def judge_year(problems: list[Problem], pages: list[Page], open_alerts: list[dict[str, Any]], verdict: Verdict) -> None:
    for description, equal in assign_pages(problems, pages).items():
        verdict.find('needless', f'{description}: {len(equal)} page(s), the first to {equal[0].receiver} in {describe_time(equal[0].time)}')
    for problem in problems:
        if len(problem.pages) < 1 + problem.escalates:
            fault = 'did not escalate' if problem.pages else 'paged nobody'
            verdict.find('missing', f'{problem.alert} {fault} for the {problem.kind} of {describe_time(problem.start)}')
        if problem.was_closed_early:
            verdict.find('missing', f'{problem.alert} was not open and without data during the {problem.kind} of {describe_time(problem.start)}')
    for text in sorted({f'{alert["topic"]}/{alert["id"]} is still {alert["level"]}' for alert in open_alerts}):
        verdict.find('stale', text)
    verdict.notes.append(f'{len(problems)} planted problems, {len(pages)} pages')
