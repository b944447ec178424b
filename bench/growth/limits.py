"""Compares the outages at two sizes with the limits, and prints the figures as Markdown."""
from collections.abc import Iterable

from outage import Result

FACTOR, MAX_RATIO = 10, 15
MAX_ACTION_RATIO = 1.5  # for an action on one alert
MAX_DELAY_S = 2
MAX_IDLE_SHARE = .01  # of a core, for the control loop while alerts wait for their next escalation step
# Smaller figures are mostly noise, and count as this large in a ratio.
MIN_SECONDS, MIN_ACTION_SECONDS, MIN_MIB = .02, .0005, 4


def print_row(cells: Iterable[object]) -> None:
    print('| ' + ' | '.join(map(str, cells)) + ' |', flush=True)


def print_head(*titles: str) -> None:
    print_row(titles)
    print_row(['---', *['---:'] * (len(titles) - 1)])


def compare_instructions(small: Result, large: Result) -> list[str]:
    """Prints the instructions of each phase, and returns the limits that are exceeded."""
    ratios = {phase: large.costs[phase].work / less.work for phase, less in small.costs.items()}
    print_head('phase', 'million instructions', 'at the larger size', 'ratio')
    for phase, ratio in ratios.items():
        print_row([phase, f'{small.costs[phase].work / 1e6:.1f}', f'{large.costs[phase].work / 1e6:.1f}', f'{ratio:.1f}'])
    return [f'the phase "{phase}" takes {ratio:.1f} times the instructions' for phase, ratio in ratios.items() if ratio > MAX_RATIO]


def compare_actions(small: Result, large: Result) -> list[str]:
    """Prints the processor time of each action on one alert, and returns the limits that are exceeded."""
    ratios = {action: large.action_seconds[action] / max(less, MIN_ACTION_SECONDS) for action, less in small.action_seconds.items()}
    if ratios:
        print()
        print_head('action', 'processor ms', 'at the larger size', 'ratio')
    for action, ratio in ratios.items():
        print_row([action, f'{small.action_seconds[action] * 1000:.2f}', f'{large.action_seconds[action] * 1000:.2f}', f'{ratio:.1f}'])
    return [f'{action} takes {ratio:.1f} times the processor time' for action, ratio in ratios.items() if ratio > MAX_ACTION_RATIO]


def compare_times(small: Result, large: Result, escalates: bool) -> list[str]:
    """Prints the processor time and the memory of each phase, and returns the limits that are exceeded."""
    findings = [f'the server was not ready in the phase "{phase}"' for phase in sorted(small.unready_phases | large.unready_phases)]
    print_head('phase', 'processor s', 'at the larger size', 'ratio', 'MiB', 'at the larger size', 'ratio')
    for phase, less in small.costs.items():
        more = large.costs[phase]
        ratios = {'processor time': more.work / max(less.work, MIN_SECONDS), 'memory': more.mib / max(less.mib, MIN_MIB)}
        print_row([phase, f'{less.work:.2f}', f'{more.work:.2f}', f'{ratios["processor time"]:.1f}',
                   f'{less.mib:.0f}', f'{more.mib:.0f}', f'{ratios["memory"]:.1f}'])
        findings += [f'the phase "{phase}" takes {ratio:.1f} times the {what}' for what, ratio in ratios.items() if ratio > MAX_RATIO]
    findings += compare_actions(small, large)
    print(f'\nAt the larger size, a new critical alert took up to {large.delay_s:.2f} s while others read, '
          f'and the idle control loop took {large.idle_share:.2%} of a core.')
    if large.delay_s > MAX_DELAY_S:
        findings.append(f'a new critical alert took more than {MAX_DELAY_S} s')
    if large.idle_share > MAX_IDLE_SHARE and escalates:
        findings.append(f'the idle control loop took more than {MAX_IDLE_SHARE:.0%} of a core')
    return findings
