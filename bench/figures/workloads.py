"""The figures of the synthetic workloads of bench.py, and their targets."""
import argparse
from pathlib import Path
from shlex import quote
from typing import NamedTuple

from .programs import NoFigures, run_program
from .tables import format_table

Medians = dict[str, dict[str, float]]  # by workload and key


class Figure(NamedTuple):
    key: str
    title: str
    must: float | None = None  # This and the goal are upper limits; for a rate, lower ones.
    goal: float | None = None

    def is_rate(self) -> bool:
        return self.key.endswith('per_s')

    def judge_value(self, value: float) -> str:
        if self.must is None or self.goal is None:
            return '-'
        sign = -1 if self.is_rate() else 1
        return 'goal' if sign * value <= sign * self.goal else 'yes' if sign * value <= sign * self.must else '**no**'


CPU = 'processor µs a point'
FIGURES = {
    'ingest': [Figure('cpu_s_per_mpoint', CPU, 0.20, 0.13), Figure('post_p99_ms', 'POST p99, ms')],
    'threshold': [Figure('cpu_s_per_mpoint', CPU, 0.40, 0.30)],
    'threshold_nopersist': [Figure('cpu_s_per_mpoint', CPU, 0.25, 0.20)],
    'window_mean': [Figure('cpu_s_per_mpoint', CPU, 0.40, 0.33)],
    'mean_10s': [Figure('cpu_s_per_mpoint', CPU)],
    'eval_chain': [Figure('cpu_s_per_mpoint', CPU, 0.50, 0.45)],
    'join': [Figure('cpu_s_per_mpoint', CPU, 0.40, 0.29)],
    'many_tasks': [Figure('cpu_s_per_mpoint', CPU, 1.1, 0.45)],
    'thousand_tasks': [Figure('cpu_s_per_mpoint', CPU), Figure('points_per_s', 'points a second', 500000, 500000)],
    'alert_storm': [Figure('cpu_us_per_alert', 'processor µs an alert', 11, 5.5), Figure('alerts_per_s', 'alerts a second')],
    'alert_storm_persisted': [Figure('cpu_us_per_alert', 'processor µs an alert', 11, 5.5), Figure('alerts_per_s', 'alerts a second')],
    'window_memory': [Figure('bytes_per_resident_point', 'resident bytes for a point in a window', 28, 24), Figure('cpu_s_per_mpoint', CPU)],
    'million_series': [Figure('series_rss', 'resident, MiB', 400, 400), Figure('bytes_per_series', 'bytes per series'),
                       Figure('times_few_series', 'a point costs, times that of 1,000 series', 3, 3)],
    'define': [Figure('define_s', 'define 500 tasks, s', 1, 0.3), Figure('restart_executing_s', 'restart to all executing, s', 0.3, 0.1)],
    'define_many': [Figure('define_s', 'define 10,000 tasks, s'), Figure('restart_ping_s', 'restart to the first answer, s', 2, 2),
                    Figure('restart_executing_s', 'restart to all executing, s', 2, 2), Figure('stop_s', 'stop, s'),
                    Figure('idle_cpu_percent', 'idle, % of a core', 1, 1)],
    'idle_tasks': [Figure('idle_tasks_bytes', '1,000 idle tasks add, MiB', 20, 10), Figure('idle_cpu_percent', 'idle, % of a core', 0.5, 0.5)],
    'alert_latency': [Figure('p50_ms', 'median, ms', 0.6, 0.3), Figure('p99_ms', 'p99, ms', 1, 0.6)],
    'alert_latency_loaded': [Figure('p50_ms', 'median, ms'), Figure('p99_ms', 'p99, ms', 2, 1)],
    'slow_sink': [Figure('alerts_lost', 'alerts lost', 0, 0)],
}
UNITS = {'series_rss': 2**20, 'idle_tasks_bytes': 2**20}


def run_workloads(options: argparse.Namespace, server: Path, names: str, scale: float, repeats: int) -> Medians:
    """A workload with a wrong result in any run has no figures."""
    summary = run_program('bench.py', '--server', quote(str(server)), '--name', server.name, '--workloads', names, '--scale', scale,
                          '--repeats', repeats, '--minutes', options.minutes, '--patience', options.patience, '--retries', 0,
                          check=False)['summary']
    if not summary:
        raise NoFigures('bench/bench.py did not get to its end')
    medians: Medians = {}
    for label, found in summary.items():
        name = label.partition('/')[0]
        medians[name] = {}
        if found['ok'] == found['runs']:
            medians[name] = {'runs': found['used'], 'scale': scale, **{key: found[key] / UNITS.get(key, 1) for key, *_ in FIGURES[name]}}
    return medians


def check_workloads(medians: Medians) -> None:
    if wrong := [name for name, own in medians.items() if not own]:
        raise NoFigures('wrong results in ' + ', '.join(wrong))


def format_targets(medians: Medians) -> str:
    return format_table(['workload', 'figure', 'median', 'must', 'goal', 'reached'],
                        ([name, figure.title, own[figure.key], figure.must, figure.goal, figure.judge_value(own[figure.key])]
                         for name, own in medians.items() if own for figure in FIGURES[name]), text_columns=2)
