"""Reads the conditions of a measurement: the server, its build, the machine, the other products, and the load."""
import contextlib
import gzip
import hashlib
import json
import os
import platform
import re
import shutil
import subprocess
import time
from pathlib import Path
from typing import NamedTuple

VERSION_COMMANDS = {'Prometheus': ('prometheus', '--version'), 'Alertmanager': ('prometheus-alertmanager', '--version'),
                    'VictoriaMetrics': ('victoria-metrics', '--version'), 'vmalert': ('vmalert', '--version'), 'InfluxDB': ('influxd', 'version')}
VERSION = re.compile(r'\d+\.\d+\.\d+')
KERNEL_THREAD = 0x200000  # PF_KTHREAD


def read_output(*command: str | Path) -> str:
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=True, timeout=60).stdout.strip()


def read_version(program: str, argument: str) -> str:
    path = shutil.which(program)
    if not path:
        raise FileNotFoundError(f'{program} is not in PATH; `make bench REFERENCE=..` provides it')
    if found := VERSION.search(read_output(path, argument)):
        return found[0]
    # Debian's builds of VictoriaMetrics print an empty version.
    changelog = Path(path).resolve().parent.parent / 'share/doc/victoria-metrics/changelog.Debian.gz'
    if program in ('victoria-metrics', 'vmalert') and changelog.exists():
        if found := VERSION.search(gzip.decompress(changelog.read_bytes()).decode()):
            return f'{found[0]} (by its package)'
    return 'of unknown version'


def describe_server(program: Path) -> str:
    """The checksum identifies a program that names no revision, or was built with uncommitted changes."""
    return f'`{" ".join(read_output(program, "version").split())}`, SHA-256 {hashlib.sha256(program.read_bytes()).hexdigest()[:12]}'


def describe_build(build: Path) -> str:
    options = {option['name']: option['value'] for option in json.loads((build / 'meson-info/intro-buildoptions.json').read_text())}
    return (f'{options["buildtype"]}, -O{options["optimization"]}, {"with" if options["b_lto"] else "without"} link-time optimisation, '
            f'sanitizers: {options["b_sanitize"] or "none"}')


def describe_machine() -> str:
    model = re.search(r'(?m)^model name\s*: (.*)', Path('/proc/cpuinfo').read_text())
    gib = os.sysconf('SC_PHYS_PAGES') * os.sysconf('SC_PAGE_SIZE') / 2**30
    return (f'{len(os.sched_getaffinity(0))} cores of {model[1] if model else platform.machine()}, {gib:.0f} GiB, '
            f'Linux {platform.release().partition("-")[0]}')


def describe_products() -> str:
    return ', '.join(f'{name} {read_version(*command)}' for name, command in VERSION_COMMANDS.items())


def read_conditions(build: Path, reference: Path) -> dict[str, str]:
    """What must be equal for all parts of one measurement."""
    return {'server': describe_server(build / 'cmd/kapacitord'), 'build': describe_build(build), 'machine': describe_machine(),
            'reference': describe_server(reference),
            'other products': describe_products()}


def count_other_ticks() -> int:
    """The processor time of all programs but this one and its descendants, with that of their ended children."""
    parents, ticks = {}, {}
    for pid in map(int, filter(str.isdigit, os.listdir('/proc'))):
        with contextlib.suppress(OSError, IndexError):  # The process has just ended.
            stat = Path(f'/proc/{pid}/stat').read_bytes().rpartition(b')')[2].split()
            if not int(stat[6]) & KERNEL_THREAD:
                parents[pid], ticks[pid] = int(stat[1]), sum(map(int, stat[11:15]))
    own = {os.getpid()}
    while children := {pid for pid, parent in parents.items() if parent in own} - own:
        own |= children
    return sum(used for pid, used in ticks.items() if pid not in own)


class Usage(NamedTuple):
    time: float
    ticks: dict[str, int]


def read_usage() -> Usage:
    user, nice, system, _, _, irq, softirq, stolen = map(int, Path('/proc/stat').read_text().split()[1:9])
    return Usage(time.time(), {'busy': user + nice + system + irq + softirq, 'others': count_other_ticks(), 'stolen': stolen})


def measure_load(since: Usage) -> dict[str, float]:
    """The period until now, and the mean numbers of cores in use."""
    now = read_usage()
    period = (now.time - since.time) * os.sysconf('SC_CLK_TCK')
    return {'begin': since.time, 'end': now.time, **{kind: max(ticks - since.ticks[kind], 0) / period for kind, ticks in now.ticks.items()}}
