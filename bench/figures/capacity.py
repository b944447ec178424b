"""Renders the parts of bench/capacity. Each is a list of sites, with the figures of 'this' build and perhaps of the 'previous' one."""
from collections.abc import Callable
from typing import Any

from .tables import Cell, format_table

Figures = dict[str, Any]


def describe_findings(figures: Figures) -> str:
    return ', '.join(f'{kind} ({count:,})' for kind, count in sorted(figures['wrong'].items())[:3]) + ', ..' * (len(figures['wrong']) > 3) or 'none'


def compare_builds(sites: list[Figures], titles: dict[str, str], has_ratios: bool = False) -> str:
    columns: list[list[Cell]] = []
    for site in sites:
        ours = site['this']
        size = f'{ours["hosts"]:,} hosts' + f', {ours.get("members")} members' * (ours.get('members', 1) > 1)
        columns += [[size if build == 'this' else 'previous release', *(figures[key] for key in titles), describe_findings(figures)]
                    for build, figures in site.items()]
        if has_ratios and 'previous' in site:
            columns.append(['ratio', *(f'{ours[key] / site["previous"][key]:.2f}' if site['previous'][key] else None for key in titles), ''])
    headings, *rows = zip(['', *titles.values(), 'findings'], *columns)
    return format_table([str(heading) for heading in headings], rows)


def render_overload(sites: list[Figures]) -> str:
    table = compare_builds(sites, {
        'cores': 'cores that each server gets', 'share_of_best_rate': 'accepted points, as a share of the best rate',
        'memory_ratio': 'peak memory, as a ratio to the calm state',
        'always_refused_hosts': 'hosts that were refused all the time',
        'refused': 'writes refused', 'longest_refusal_s': 'longest wait for a refusal, s', 'timeouts': 'writes without a response in 5 s',
        'log_lines': 'lines in the log', 'longest_call_s': 'slowest status, list, acknowledgement, posted alert or ping, s',
        'catch_up_s': 'seconds until no host is behind, of at most 60'})
    return f'''For {sites[0]['this']['seconds']} s, each server gets the processor time that it needs for half of the hosts, as a calm site beside it shows.
The rate of that site counts as the best rate.
One host dies meanwhile, and must be reported afterwards. The only critical problem must be `WritesRefused`.
A write without a response and a slow call are findings only on a single server.

{table}'''


def render_cold_start(sites: list[Figures]) -> str:
    table = compare_builds(sites, {
        'behind_s': 'seconds until no host is behind any more', 'refused': 'writes refused', 'timeouts': 'writes without a response in 5 s',
        'first_cpu_us': 'processor µs a point in the first 10 s', 'cpu_us': 'the same in the second minute', 'mib': 'resident MiB',
        'log_lines': 'lines in the log'})
    return f'''All hosts begin to write to a new server, which is measured for {sites[0]['this']['seconds']} s.

{table}'''


def render_handshakes(sites: list[Figures]) -> str:
    found = [site['this'] for site in sites]
    table = format_table(['key', 'this, s', 'nginx, s', 'findings'],
                         ([one['key'], one['seconds'], one['nginx_seconds'], describe_findings(one)] for one in found))
    return f'''The time until each of {found[0]['hosts']:,} hosts has had a write accepted, by a server with {found[0]['cores']:.2g} cores.

{table}'''


def render_point_cost(sites: list[Figures]) -> str:
    table = compare_builds(sites, {'cpu_us': 'processor µs a point', 'mib': 'resident MiB', 'disk': 'bytes written to disk for a point',
                                   'load_us': 'processor µs of the hosts for a point'}, has_ratios=True)
    return f'''The servers run at the same time, for three minutes. The processor time is that of the last two. The disk figure is too low for
sizing, because large states are saved rarely and up to 80 hosts have the same values.

{table}'''


def render_threads(sites: list[Figures]) -> str:
    found = sites[0]['this']
    divided = {'all': 'the whole server', 'http': 'connection threads', 'workers': 'workers'}
    table = format_table(['% of a core', 'leader', 'follower', 'hosts at which it needs a whole core'], (
        [divided.get(kind, kind), 100 * cores, 100 * found['follower'][kind],
         'shared by all cores' if kind in divided else round(found['hosts'] / max(cores, found['follower'][kind]), -3)]
        for kind, cores in found['leader'].items()))
    return f'''Three members with {found['hosts']:,} hosts, for one minute. A thread or a task cannot use more than one core, so by calculation
the threads of one cluster can serve **{round(found['largest_site'], -3):,.0f} hosts**. [Such a site needs some settings](../docs/operation/scaling.md). Findings: {describe_findings(found)}.

{table}'''


RENDERERS: dict[str, Callable[[list[Figures]], str]] = {
    'overload': render_overload, 'cold-start': render_cold_start, 'point-cost': render_point_cost, 'threads': render_threads}
# RESULTS.md does not have these parts.
SOAK_RENDERERS: dict[str, Callable[[list[Figures]], str]] = {'https': render_overload, 'handshakes': render_handshakes}
