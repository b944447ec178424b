"""Counts what the web hook of each stack has received, and prints the figures as Markdown."""
import collections
import statistics
from typing import Any

COLUMNS = ['alerts', 'lost', 'not resolved', 'repeated', 'false resolutions', 'false alerts']
RULE_FILES = 'rule-files', 'fast-rule-files'
OURS = 'kapacitor', *RULE_FILES
MAX_LAG = 1     # seconds from a sample's time to its acceptance, in the median of the quiet phase
Result = dict[str, Any]


def judge(run: Result) -> tuple[dict[str, collections.Counter[str]], dict[str, list[float]]]:
    """Counts and delays by phase. A loss belongs to the phase in which the episode began, a delay to the last fault that began before
    the notification, and the rest to the phase of its arrival."""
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
            delays[phase(begin) if phase(first) == 'end' else phase(first)].append(first - begin)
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


def summarize_run(run: Result) -> Result:
    """The costs and the lag of the quiet phase, the counts of the whole run, and the delays by phase."""
    counts, delays = judge(run)
    quiet = next(p for p in run['phases'] if p['name'] == 'quiet')
    seconds = quiet['end'] - quiet['begin']
    return {'series': run['series'], 'nodes': run['nodes'], 'quiet_s': seconds, 'cpu_percent': 100 * quiet['cpu_s'] / seconds,
            'mib': quiet['mib'], 'lag_s': quiet['lag'], 'repeated in partition': counts['partition']['repeated'],
            'lost in outages': counts['restart-all']['lost'] + counts['kill-all']['lost'],
            **{column: sum(of_phase[column] for of_phase in counts.values()) for column in COLUMNS},
            **{f'median delay {phase}': statistics.median(times) for phase, times in delays.items()},
            **{f'longest delay {phase}': max(times) for phase, times in delays.items()}}


def find_problems(run: Result) -> list[str]:
    """The reasons why a run does not count. What a peer loses is a figure, and so are our repeats, which the guarantees allow."""
    figures, problems = summarize_run(run), []
    if run['stack'] in RULE_FILES:    # A query cannot find samples that reach the restarted stores after it.
        figures['lost'] -= figures['lost in outages']
    if run['stack'] in OURS:
        problems += [f'{figures[column]} {column}' for column in COLUMNS if column not in ('alerts', 'repeated') and figures[column]]
    if 'median delay quiet' not in figures:
        problems.append('no alert of the quiet phase was notified')
    if figures['lag_s'] > MAX_LAG:
        problems.append(f'the samples were {figures["lag_s"]:.1f} s late: the machine is too busy')
    return problems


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
        figures = summarize_run(run)
        row(run['stack'], f'{figures["cpu_percent"]:.1f}', f'{figures["mib"]:.0f}', run['refused'])
    print()
    row('stack', 'phase', *COLUMNS, 'delay, s: median', 'longest', 'lag of samples, s', 'load')
    row(*['---'] * (len(COLUMNS) + 6))
    for run in runs:
        print_phases(run)
    print(flush=True)
