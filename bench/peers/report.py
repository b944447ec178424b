"""Counts what the web hook of each stack has received, and prints the figures as Markdown."""
import collections
import statistics
from typing import Any

COLUMNS = ['alerts', 'lost', 'not resolved', 'repeated', 'false resolutions', 'false alerts']
Result = dict[str, Any]


def judge(run: Result) -> tuple[dict[str, collections.Counter[str]], dict[str, list[float]]]:
    """Counts and delays by phase. A loss and a delay belong to the phase in which the episode began, the rest to that of its arrival."""
    counts: dict[str, collections.Counter[str]] = collections.defaultdict(collections.Counter)
    delays: dict[str, list[float]] = collections.defaultdict(list)
    received: dict[tuple[str, str], list[tuple[float, bool]]] = collections.defaultdict(list)

    def phase(time: float) -> str:
        return next((p['name'] for p in run['phases'] if time < p['end']), 'end')

    for time, _, rule, host, firing in sorted(run['notifications']):
        received[rule, host].append((time, firing))
    episodes = {('QueueDeep', host): (begin, begin + length) for begin, host, length in run['probes']}
    episodes.update({(rule, host): (0, float('inf')) for rule, host in run['standing']})
    for key, (begin, end) in episodes.items():
        events, seen = received.pop(key, []), set()
        first = next((time for time, firing in events if firing), None)
        counts[phase(begin)]['alerts'] += 1
        if first is None:
            counts[phase(begin)]['lost'] += 1
        elif begin:
            delays[phase(begin)].append(first - begin)
            counts[phase(end)]['not resolved'] += events[-1][1]
        for time, firing in events:
            if not firing and time < end - .1:
                counts[phase(time)]['false resolutions'] += 1
            elif firing in seen:
                counts[phase(time)]['repeated'] += 1
            else:
                seen.add(firing)
    for events in received.values():
        for time, firing in events:
            counts[phase(time)]['false alerts'] += firing
    return counts, delays


def row(*cells: object) -> None:
    print('| ' + ' | '.join(map(str, cells)) + ' |')


def print_phases(run: Result) -> None:
    counts, delays = judge(run)
    for p in run['phases']:
        times = delays[p['name']]
        row(run['stack'], p['name'], *(counts[p['name']][c] for c in COLUMNS), f'{statistics.median(times):.3f}' if times else '',
            f'{max(times):.3f}' if times else '', f'{p["lag"]:.3f}', f'{p["load"]:.1f}')
    row(run['stack'], '**all**', *(sum(of_phase[c] for of_phase in counts.values()) for c in COLUMNS), '', '', '', '')


def print_part(name: str, runs: list[Result]) -> None:
    print(f'## {name}: {runs[0]["series"]:,} series\n')
    row('stack', '% of a core for each node, while quiet', 'resident MiB', 'requests refused')
    row(*['---'] * 4)
    for run in runs:
        quiet = next(p for p in run['phases'] if p['name'] == 'quiet')
        row(run['stack'], f'{100 * quiet["cpu_s"] / (quiet["end"] - quiet["begin"]):.1f}', f'{quiet["mib"]:.0f}', run['refused'])
    print()
    row('stack', 'phase', *COLUMNS, 'delay, s: median', 'longest', 'lag of samples, s', 'load')
    row(*['---'] * (len(COLUMNS) + 6))
    for run in runs:
        print_phases(run)
    print(flush=True)
