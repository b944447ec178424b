"""Limits the processor time of a process with the quota of a control group, as a container does. That needs root."""
import contextlib
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

PERIOD_US, MIN_QUOTA_US = 100_000, 1000  # These are the kernel's default and its limit.
MAX_WEIGHT = 10_000  # This is the limit of version 2. It is ten times the default of version 1.


def find_hierarchy() -> tuple[Path, bool]:
    """Returns the mount point of the groups that have the controller `cpu`, and whether they are of version 2."""
    for line in subprocess.check_output(['findmnt', '--raw', '--noheadings', '--output', 'TARGET,FSTYPE'], text=True).splitlines():
        target, kind = line.split()
        if kind == 'cgroup' and Path(target, 'cpu.cfs_quota_us').exists():
            return Path(target), False
        if kind == 'cgroup2' and 'cpu' in Path(target, 'cgroup.subtree_control').read_text().split():
            return Path(target), True
    raise RuntimeError('a quota needs control groups with the controller "cpu", and this machine has not enabled it')


def find_group(pid: int, is_version_2: bool) -> str:
    """Returns the path of the process's group below the mount point."""
    lines = (line.split(':', 2) for line in Path(f'/proc/{pid}/cgroup').read_text().splitlines())
    return next(path.lstrip('/') for _, controllers, path in lines if ('' if is_version_2 else 'cpu') in controllers.split(','))


@contextlib.contextmanager
def limit_processor_time(pid: int) -> Iterator[Callable[[float], None]]:
    """Within the `with` block, the process has a group of its own. Yields a function that sets its quota in cores."""
    def set_quota(cores: float) -> None:
        (group / ('cpu.max' if is_version_2 else 'cpu.cfs_quota_us')).write_text(str(max(round(cores * PERIOD_US), MIN_QUOTA_US)))

    hierarchy, is_version_2 = find_hierarchy()
    former, group = hierarchy / find_group(pid, is_version_2), hierarchy / f'kapacitor-bench-{pid}'
    if not former.is_dir():  # A container may have mounted only its own group.
        former = hierarchy
    group.mkdir()
    try:
        # With the default weight, other work on the machine would leave the process less than its quota.
        (group / ('cpu.weight' if is_version_2 else 'cpu.shares')).write_text(str(MAX_WEIGHT))
        (group / 'cgroup.procs').write_text(str(pid))
        yield set_quota
    finally:
        for member in (group / 'cgroup.procs').read_text().split():
            (former / 'cgroup.procs').write_text(member)
        group.rmdir()
