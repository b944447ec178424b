"""The findings and figures of each part of a case."""
import collections
import json
import statistics
import time

from members import API

from .data import INTERVAL
from .notifications import Key
from .servers import format_costs
from .stage import Site

LAST_WITHIN = 60  # seconds for the notifications of the last round


def format_times(seconds: list[float]) -> str:
    return f', median {statistics.median(seconds):.2f} s, longest {max(seconds):.2f} s' if seconds else ''


def judge_notifications(site: Site, part: str, judged: dict[str, list[Key]]) -> None:
    may_repeat = any(member.strikes for member in site.cluster.everyone)
    for kind, keys in judged.items():
        if kind != 'right' and not (kind == 'twice' and may_repeat):
            find = site.verdict.find_delay if kind == 'falsely dead' else site.verdict.find
            find(kind, f'in {part}: {dict(collections.Counter(f"{task} {level}" for task, _, level, _ in keys))}')


def list_problems(site: Site) -> list[str]:
    """The command `status` would also compare all tasks with the recent data, which would count as the cost of the next part's points."""
    code, text = (0, '') if site.is_reference else site.members[0].call('GET', API + '/cluster/status', timeout=60)
    status = json.loads(text) if code == 200 else {}
    return [f'{kind.title()}: {text[:250]}' for kind in ('problem', 'warning') for text in status.get(kind + 's', [])]


def report_part(site: Site, part: str) -> None:
    with site.restarting:
        for member in site.members:
            member.check_alive()
        writes, costs = site.fleet.take_writes(), {member.name: site.servers[member].take_costs() for member in site.members}
    judged, delays = site.notifications.take_results()
    judge_notifications(site, part, judged)
    if writes.results['timeout']:
        site.verdict.find_delay('no response', f'in {part}: {writes.results["timeout"]} writes')
    counts = {kind: len(keys) for kind, keys in judged.items()}
    lines = [part, *site.remarks,
             f'{writes.points} points; writes {dict(writes.results)}{format_times(writes.waits)}; {site.fleet.count_behind()} hosts behind',
             f'notifications {counts}{format_times(delays)}; overdue {site.notifications.count_missing(time.time() - 2 * INTERVAL)}',
             *(f'{name}: {format_costs(own, writes.points)}' for name, own in costs.items()),
             *list_problems(site)[:6]]
    site.remarks.clear()
    site.verdict.notes.append('\n  '.join(lines))
    with open(site.folder / 'report', 'a') as file:
        print(site.verdict.notes[-1], file=file)
    if site.options.figures:
        with open(site.options.figures, 'a') as file:
            print(json.dumps({'points': writes.points, 'notifications': counts, 'members': list(costs.values())}), file=file)


def judge_end(site: Site) -> None:
    due, deadline = site.fleet.flushed, time.time() + LAST_WITHIN
    while (missing := site.notifications.count_missing(due)) and time.time() < deadline:
        time.sleep(.25)
    if missing:
        site.verdict.find('lost', str(missing))
    judge_notifications(site, 'the end', site.notifications.take_results()[0])
    site.verdict.notes.append(f'{len(site.notifications.seen)} notifications; the judge took {time.process_time():.1f} s of processor time')
