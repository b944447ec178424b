"""Renders RESULTS.md from the content of results.json. The texts here contain no measured figure."""
import time
from collections.abc import Callable
from typing import Any

from . import capacity
from .parts import POSTING_PARTS
from .tables import Cell, format_cell, format_ratio, format_table
from .workloads import FIGURES

Figures = dict[str, Any]
REFERENCE = 'Kapacitor 1.5.7'
SITES = 'site-small', 'site-cluster', 'site-large'
SITE_ROWS = {'cpu_us': 'processor µs a point', 'mib': 'resident MiB', 'disk': 'bytes written to disk for a point'}
STACKS = {'kapacitor': 'this', 'prometheus': 'Prometheus, Alertmanager', 'victoria': 'vmalert, Alertmanager',
          'rule-files': 'this, with the rule file on Prometheus', 'fast-rule-files': 'the same, with as many queries as Prometheus'}
NOT_MEASURED = 'Not measured: the part has not run, or a result was wrong.'
FAULTS_METHOD = '''With the rule file, this server runs once with the default `query-offset` for remote write, 10 s. In the last column it has no offset, like Prometheus, and
a third of the interval. The cluster makes each query once, so it then makes as many as the three replicas of Prometheus.

A delay counts for the last fault that began before the notification, and a loss for the last one before its alert began.'''


def compare_columns(columns: dict[str, Figures], titles: dict[str, str]) -> str:
    return format_table(['', *columns], ([title, *(column.get(key) for column in columns.values())] for key, title in titles.items()))


def compare_stacks(stacks: Figures, titles: dict[str, str]) -> str:
    return compare_columns({title: stacks[name] for name, title in STACKS.items() if name in stacks}, titles)


def render_site(servers: list[Figures]) -> str:
    ours, theirs = servers
    rows: list[list[Cell]] = [[title, ours[key], theirs[key], format_ratio(theirs[key], ours[key])]
                              for key, title in SITE_ROWS.items()]
    rows.append(['notifications until its run ended', ours['notifications'], theirs['notifications'], ''])
    rows.append(['[findings](../tests/judges/README.md#site)',
                 *('none' if server['right'] else ', '.join(server['findings']) for server in servers), ''])
    return f'''{ours['hosts']:,} simulated hosts write 48 of Telegraf's lines every 10 s to 100 tasks. Both servers run at the same time.
The costs are those of minutes {ours['minutes'][0]} to {ours['minutes'][1]}; windows of up to an hour are still filling then.
The disk figures are those of minutes {ours['disk_minutes'][0]} to {ours['disk_minutes'][1]}.
A program that only receives, inflates and scans the requests takes {ours['floor_us']:.1f} µs a point.

{format_table(['', 'this', REFERENCE, 'times better'], rows)}'''


def render_sizing(*sites: list[Figures]) -> str:
    columns = {f'{ours["hosts"]:,} hosts' + f', {ours["members"]} members' * (ours['members'] > 1): ours for ours, *_ in sites}
    titles = SITE_ROWS | {'input_log': 'bytes in the input log for a point', 'sent': 'bytes sent to other members for a point'}
    return f'''Larger sites of this kind are the basis for [sizing machines](../docs/start/install.md#sizing).
A cluster's figures are those of its costliest member.

{compare_columns(columns, titles)}'''


def render_faults(stacks: Figures) -> str:
    ours = stacks['kapacitor']
    table = compare_stacks(stacks, {
        'alerts': 'alerts', 'lost': 'lost', 'lost in outages': 'of these, begun in or after an outage of all nodes',
        'not resolved': 'never resolved', 'false resolutions': 'falsely resolved',
        'false alerts': 'false alerts', 'repeated': 'notifications repeated', 'repeated in partition': 'of these, around the partition',
        'median delay quiet': 'from a sample to its notification, without faults: median, s',
        'longest delay quiet': 'longest delay without faults, s', 'longest delay kill-sender': 'when the sender is killed, s',
        'longest delay freeze-sender': 'when it is frozen, s', 'longest delay partition': 'when it is cut off, s',
        'longest delay restart-all': 'when all nodes are stopped, s', 'longest delay kill-all': 'when all nodes are killed, s',
        'cpu_percent': 'before the faults: % of a core for each node', 'mib': 'resident MiB for each node', 'lag_s': 'lag of the samples, s'})
    return f'''Each stack has {ours['nodes']} nodes, and gets the same {ours['series']:,} series ([settings](README.md#beside-other-products)).
The first column runs TICKscripts on the arriving samples. The others evaluate one rule file at an interval, so these are the
ones to compare. The sending node is killed, frozen and cut off; then all nodes are stopped at once, and all are killed at once.
In a partition both sides send.

{FAULTS_METHOD}

{table}'''


def render_cost(stacks: Figures) -> str:
    ours = stacks['kapacitor']
    table = compare_stacks(stacks, {
        'nodes': 'nodes', 'cpu_percent': '% of a core for each node', 'mib': 'resident MiB for each node',
        'median delay quiet': 'from a sample to its notification: median, s', 'longest delay quiet': 'longest, s',
        'lag_s': 'lag of the samples, s'})
    return f'''{ours['series']:,} series and 20 rules for {ours['quiet_s']:.0f} s without faults, all stacks at the same time.
The stacks do different work. This server runs TICKscripts on three members. Each peer is a single node that also stores the samples for
queries, and evaluates its rules every 10 s, which is part of its delay. The table above has the delays of three nodes.

{table}'''


def render_scraping(evaluators: Figures) -> str:
    titles = {'prometheus': 'Prometheus', 'on-scraper': 'this, on that Prometheus', 'on-copy': 'this, on its copy by remote write'}
    table = compare_columns({title: evaluators[name] for name, title in titles.items()}, {
        'alerts': 'alerts', 'lost': 'lost', 'false alerts': 'false alerts',
        'median delay': 'from a failure to its notification: median, s', 'longest delay': 'longest, s'})
    return f'''A Prometheus scrapes the hosts every 10 s, and copies its samples to a second one. All three evaluate one rule file every 10 s, and this server has
its default settings. The delay of Prometheus ends when it posts the alert, so that of an Alertmanager would add to it.

{table}'''


def render_posting(*sites: list[Figures]) -> str:
    titles = {'steady_s': 'processor s for posting, reposting and listing', 'all_s': 'with the start, the silences and the recoveries',
              'mib': 'peak resident MiB', 'post_bytes': 'bytes written for a new alert', 'repost_bytes': 'for an unchanged repost'}
    headings = [f'`{ours["site"]}`: {ours["silences"]:,} silences' for ours, _ in sites]
    rows = ([title, *(f'{format_cell(ours[key])}; {format_cell(theirs[key])}' for ours, theirs in sites)] for key, title in titles.items())
    return f'''Both servers get {sites[0][0]['alerts']:,} alerts for one route, behind HTTPS and a login ([method](README.md#beside-alertmanager)).
Each cell has the figure of this server, and then that of Alertmanager, which keeps its alerts only in memory.

{format_table(['', *headings], rows)}'''


def render_workloads(servers: Figures) -> str:
    rows: list[list[Cell]] = []
    for name in filter(servers['ours'].get, FIGURES):
        ours, theirs = servers['ours'][name], servers['reference'][name]
        runs = f'{ours["runs"]}; ' + (f'{theirs["runs"]} at {100 * theirs["scale"]:g} %' if theirs else 'wrong results')
        for figure in FIGURES[name]:
            own, other = ours[figure.key], theirs.get(figure.key)
            rows.append([f'`{name}`', figure.title, own, other, format_ratio(own, other) if figure.is_rate() else format_ratio(other, own), runs])
    return f'''[These workloads](README.md#synthetic-workloads) are narrow and synthetic: at most one task, and short lines,
mostly in large writes. Do not size machines by them. The figures are medians.
The last column has the runs of each server, and the share of the points that {REFERENCE} got.

{format_table(['workload', 'figure', 'this', REFERENCE, 'times better', 'runs'], rows, text_columns=2)}'''


def render_cluster(found: Figures) -> str:
    table = format_table(['', 'this'], [
        ['from a write to its notification: median, ms', found['latency']['p50_ms']],
        ['p99, ms', found['latency']['p99_ms']],
        ['alerts a second into a file', found['file']['alerts_per_s']],
        ['processor µs for each', found['file']['cpu_us_per_alert']],
        ['alerts a second by HTTP, with a request for each', found['http']['alerts_per_s']],
        ['processor µs for each, with the endpoint', found['http']['cpu_us_per_alert']],
        ['processor µs a point through a threshold', found['points']['cpu_s_per_mpoint']],
        ['the same on three single servers that each get all points', found['points']['singles_cpu_s_per_mpoint']]])
    return f'''Synthetic writes go to one member, three replicas of one task raise each event, and it is delivered once.
Processor times are the sum of all members. The last two rows are medians of three runs.

{table}'''


def render_copying(found: Figures) -> str:
    table = compare_columns({'this': found['ours'], REFERENCE: found['reference']}, {
        'accepted_per_s': 'accepted, points a second', 'arrived_per_s': 'arrived in both, points a second',
        'cpu_s_per_mpoint': 'processor µs a point', 'lost_in_burst': 'lost at full speed, %',
        'outage_mib': 'peak resident MiB while one is down', 'lost_in_outage': 'lost for the one that was down, %'})
    return f'''One task copies {found['points']:,} points to two InfluxDB at full speed, and half as many while one of them is down for 30 s.

{table}'''


def describe_overlaps(own: Figures, attempts: list[Figures]) -> str:
    return ', '.join(other['part'] + f' (until minute {(other["end"] - own["begin"]) / 60:.1f})' * (other['part'] == 'faults')
                     for other in attempts if other is not own and other['begin'] < own['end'] and own['begin'] < other['end'])


def render_method(results: Figures) -> str:
    attempts = sorted(results['attempts'], key=lambda attempt: float(attempt['begin']))
    table = format_table(['part', 'begin, UTC', 'at the same time', 'minutes', 'busy cores', 'by other programs', 'taken by the hypervisor'],
                         ([one['part'] + ' (no figures)' * (not one['has_figures']), time.strftime('%F %R', time.gmtime(one['begin'])),
                           describe_overlaps(one, attempts), f'{(one["end"] - one["begin"]) / 60:.1f}',
                           *(f'{one[kind]:.2f}' for kind in ('busy', 'others', 'stolen'))] for one in attempts), text_columns=3)
    return f'''{format_table(['', ''], results['conditions'].items(), text_columns=2)}

Servers, writers and endpoints share this machine. A figure is of one run, unless its section says otherwise. A part has figures only if
all results of this server were right. Parts that run at the same time compete for the cores, which can lengthen delays and raise processor times.

{table}'''


def render_page(results: Figures) -> str:
    figures = results['figures']

    def render_parts(render: Callable[..., str], *names: str) -> str:
        found = [figures[name] for name in names if name in figures]
        return render(*found) if found else NOT_MEASURED

    return '\n\n'.join([
        '# Benchmark results',
        '`bench/run BUILD --reference KAPACITORD` writes this page on one machine. The [method](#method) names the build.',
        '## A site of Telegraf hosts', render_parts(render_site, 'site'),
        '### Basis for sizing', render_parts(render_sizing, *SITES),
        '## Large sites',
        'These parts play the same site with [a cheaper load](README.md#large-sites). The method names the previous release.',
        '### Cost of a point', render_parts(capacity.render_point_cost, 'point-cost'),
        '### Overload', render_parts(capacity.render_overload, 'overload'),
        '### Cold start', render_parts(capacity.render_cold_start, 'cold-start'),
        '### The largest site of one cluster', render_parts(capacity.render_threads, 'threads'),
        '## Beside Prometheus and VictoriaMetrics',
        '### Faults', render_parts(render_faults, 'faults'),
        '### Cost', render_parts(render_cost, 'cost'),
        '### Delay of a rule file', render_parts(render_scraping, 'scraping'),
        '## Beside Alertmanager', render_parts(render_posting, *POSTING_PARTS),
        '## Synthetic workloads', render_parts(render_workloads, 'workloads'),
        '## Three members', render_parts(render_cluster, 'cluster'),
        '## Copying to InfluxDB', render_parts(render_copying, 'copying'),
        '## Method', render_method(results)]) + '\n'
