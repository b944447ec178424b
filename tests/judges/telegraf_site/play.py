"""Hundreds or thousands of Telegraf hosts write to 100 tasks. Each planted problem is notified, and nothing else is."""
import argparse
import resource
from pathlib import Path

from members import Broken
from problems import watch_problems
from verdict import Verdict

from .clock import is_slowed, rerun_slowed
from .report import judge_end, report_part
from .stage import STEPS, Site

ACTIONS = tuple(STEPS)
SCENARIOS = {
    'plain': 'wait:60 wait:120',
    'short': 'drain kill-leader:1,drain',
    'faults': 'wait:130 kill-leader,wait:30 rolling,wait:30 add,wait:30 remove,wait:30 define,wait:30 '
              'slow-disk,silent:60,wait:30,slow-disk:0 kill-all,wait:90',
    'kafka': 'wait:40 kill-leader,wait:20 kill-all:120,wait:30 broker-down,wait:40 cut-leader,wait:40 silent:60,wait:30',
    'overload': 'wait:60 backlog:600 drain,wait:130 explode:100 wait:100',
}
HARMLESS = ('wait', 'define')  # steps that are no fault
LEAST_HOSTS = 60  # With fewer, two problems of one task would overlap on a host.


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.formatter_class = argparse.RawDescriptionHelpFormatter
    parser.epilog = '\n'.join(['cases:', *(f'  {name:12} {steps}' for name, steps in SCENARIOS.items()),
                               'steps:', *(f'  {name:12} {step.__doc__}' for name, step in STEPS.items())])
    parser.add_argument('--steps', help="in place of the case's: 'STEP[:N],STEP[:N] ..', with a report after each word")
    parser.add_argument('--hosts', type=int, default=300, help=f'{LEAST_HOSTS} or more')
    parser.add_argument('--members', type=int, default=3)
    parser.add_argument('--kafka', action='store_true', help='the hosts write to Kafka, as in the case of that name')
    parser.add_argument('--spread', type=float, default=0, help='seconds over which the flushes of a round are spread')
    parser.add_argument('--round-trip', type=float, default=0, help='milliseconds between any two members')
    parser.add_argument('--mbit', type=float, default=0, help='Mbit/s in each direction between the last member and the others')
    parser.add_argument('--behind', type=int, default=0, help='seconds of points that each host has kept before the start')
    parser.add_argument('--same-order', action='store_true', help='fields always have the same order, unlike those of Telegraf')
    parser.add_argument('--cores', type=float, help='slow the clock as needed, so that each member seems to have so many processors')
    parser.add_argument('--untimed', action='store_true', help='only note writes without a response, and hosts that seem dead')
    parser.add_argument('--figures', type=Path, help='append each report to this file as a line of JSON')


def parse_part(part: str, without: set[str]) -> list[tuple[str, list[int]]]:
    steps = []
    for step in part.split(','):
        name, *numbers = step.split(':', 1)
        if name not in STEPS or not all(map(str.isdigit, numbers)):
            raise Broken(f'{step} is neither a case nor a step: see --help')
        if name not in without:
            steps.append((name, [int(number) for number in numbers]))
    return steps


def play(options: argparse.Namespace, case: str, without: set[str], folder: Path, verdict: Verdict) -> None:
    parts = [(part, parse_part(part, without)) for part in (options.steps or SCENARIOS.get(case, case)).split()]
    if options.hosts < LEAST_HOSTS:
        raise Broken(f'the site needs {LEAST_HOSTS} hosts or more')
    if options.cores and not is_slowed():
        rerun_slowed(options.cores, folder)
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    options.kafka |= case == 'kafka'
    verdict.is_timed = not options.untimed
    site = Site(options, sum(name == 'add' for _, steps in parts for name, _ in steps), folder, verdict)
    try:
        site.begin()
        has_faults = options.behind > 0 or any(name not in HARMLESS for _, steps in parts for name, _ in steps)
        end_watch = watch_problems([] if site.is_reference else site.members, has_faults, verdict)
        for part, steps in parts:
            for name, numbers in steps:
                STEPS[name](site, *numbers)
            report_part(site, part)
        end_watch()
        judge_end(site)
        for member in [] if site.is_reference else site.members:
            if not has_faults and 'the link to a member is too slow' in member.log.read_text(errors='replace'):
                verdict.find('parted', f'{member.name} has found a link too slow')
            member.stop()
    finally:
        for defect in dict.fromkeys(site.cluster.defects()):
            verdict.find('defect', defect)
