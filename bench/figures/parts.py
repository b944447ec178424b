"""The parts of the measurement for RESULTS.md: their sizes, their order, and what makes a result wrong."""
from argparse import Namespace
from collections.abc import Callable
from functools import partial
from typing import Any

from .capacity import RENDERERS as CAPACITY_PARTS
from .programs import NoFigures, run_program
from .workloads import Medians, check_workloads, run_workloads

HOSTS, MORE_HOSTS, SITE_MINUTES = 300, 1000, '10..12'
# Kapacitor 1.5.7 gets dearer while its windows fill, and falls behind with more hosts on a slow processor.
COMPARED_HOSTS, COMPARED_DISK_MINUTES = 100, '2..12'
DISK_MINUTES = '2..32'  # Checkpoints are minutes apart, so a shorter time would depend on how many fall into it.
# By the share of their points that the reference gets. With all points it would take several minutes more.
WORKLOADS = {.25: 'ingest,threshold_nopersist,window_mean,eval_chain,join', 1: 'alert_storm,window_memory,alert_latency'}
COST_STACKS = 'kapacitor,prometheus,victoria'  # Two cores have no room for the three further Prometheus of rule-files.
SIGNS_OF_OVERLOAD = {'falsely dead', 'no response'}  # among the findings of the judge
POSTING_PARTS = [f'posting-{site}' for site in ('plain', 'host', 'all-labels', 'alternatives')]
COPIED_POINTS = 500_000
FIRST_ROUNDS = 50  # seconds in which the sites of point-cost create their series
HEAD_START = 90  # seconds. The faults then end before the measured minutes of the sites.
CALM_SECONDS = HEAD_START + 12 * 60 + 20  # until the sites have started, and have measured their processor time


def measure_site(hosts: int, disk_minutes: str, *servers: object) -> Any:
    """The first server is ours. The other findings of the reference are published with its figures."""
    found = run_program('site', *servers, '--hosts', hosts, '--minutes', SITE_MINUTES, '--disk-minutes', disk_minutes,
                        within_minutes=36, check=False)
    if not found[0]['right']:
        raise NoFigures('the judge found: ' + ', '.join(found[0]['findings']))
    if not all('cpu_us' in server for server in found):
        raise NoFigures('a server did not get to the end')
    if any(set(server['findings']) & SIGNS_OF_OVERLOAD for server in found):
        raise NoFigures('Kapacitor 1.5.7 did not keep up, so its costs are not those of a calm server')
    return found


def measure_workloads(options: Namespace) -> dict[str, Medians]:
    ours = run_workloads(options, options.daemon, ','.join(WORKLOADS.values()), 1, options.repeats)
    check_workloads(ours)
    reference: Medians = {}
    for scale, names in WORKLOADS.items():
        reference |= run_workloads(options, options.reference, names, scale, options.reference_repeats)
    return {'ours': ours, 'reference': reference}


def measure_copying(options: Namespace) -> dict[str, Any]:
    found = run_program('writes', options.daemon, options.reference, '--points', COPIED_POINTS, '--runs', 1, within_minutes=6)
    return {'points': COPIED_POINTS, **found}


def measure_posting(part: str, options: Namespace) -> Any:
    site = part.removeprefix('posting-')
    return [{'site': site, **server} for server in run_program('growth/alertmanager', options.build, site, within_minutes=10)[site]]


def measure_capacity(part: str, options: Namespace) -> Any:
    """The findings of the previous release are published with its figures."""
    previous = ['--previous', options.previous] if options.previous else []
    return run_program('capacity', options.build, part, *previous, within_minutes=16)[part]


# The parts of a stage run at the same time.
Stage = dict[str, Callable[[Namespace], Any]]
# These run beside the stages. Only the first stage shares the machine with them until they have measured their processor time.
SIZING: Stage = {'site-small': lambda options: measure_site(HOSTS, DISK_MINUTES, options.build),
                 'site-cluster': lambda options: measure_site(HOSTS, DISK_MINUTES, f'{options.build}:3'),
                 'site-large': lambda options: measure_site(MORE_HOSTS, DISK_MINUTES, options.build)}
STAGES: list[Stage] = [
    {'faults': lambda options: run_program('peers/run', options.build, 'faults', within_minutes=16)['faults'],
     'site': lambda options: measure_site(COMPARED_HOSTS, COMPARED_DISK_MINUTES, options.build, options.reference)},
    {'cost': lambda options: run_program('peers/run', options.build, 'cost', '--stacks', COST_STACKS, within_minutes=11)['cost']},
    {'scraping': lambda options: run_program('peers/scraping', options.build, within_minutes=6),
     **{part: partial(measure_posting, part) for part in POSTING_PARTS}},
    {'workloads': measure_workloads},
    {'cluster': lambda options: run_program('cluster', options.build, 'latency', 'file', 'http', 'points', '--runs', 1, within_minutes=5)},
    {'copying': measure_copying},
    {'cold-start': partial(measure_capacity, 'cold-start')},
    {part: partial(measure_capacity, part) for part in ('point-cost', 'threads')},
    {'overload': partial(measure_capacity, 'overload')},  # It needs a quiet machine, so it comes last.
]
PARTS = [name for stage in (SIZING, *STAGES) for name in stage]
OWN_PARTS = 'faults', 'cost', 'scraping', *POSTING_PARTS, 'cluster', *CAPACITY_PARTS  # They can be measured alone, and need no Kapacitor 1.5.7.


def choose_delay(name: str, together: list[str]) -> int:
    """The seconds from the begin of its stage to that of a part."""
    if name == 'threads' and 'point-cost' in together:
        return FIRST_ROUNDS
    return HEAD_START if name in SIZING or (name != 'faults' and 'faults' in together) else 0
