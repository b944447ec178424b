"""Reads the processor time, the memory and the activity of another process from Linux."""
import contextlib
import re
import time
from pathlib import Path

QUIET_SAMPLES, SAMPLE_GAP_S = 20, .05
DEFERRED_S = 2  # A server stores and compacts its alerts up to this long after a burst, and is quiet meanwhile.


def read_processor_seconds(pid: int) -> float:
    """Includes the threads that have ended. It also works for a process that has ended and is not reaped yet."""
    return time.clock_gettime(~pid << 3 | 2)  # This is the clock ID that clock_getcpuclockid() returns.


def read_peak_mib(pid: int) -> float:
    found = re.search(r'VmHWM:\s*(\d+)', Path(f'/proc/{pid}/status').read_text())
    if not found:
        raise ProcessLookupError('the server has ended')
    return int(found[1]) / 1024


def read_written_bytes(pid: int) -> int:
    """Counts the pages that the process has dirtied, so its files must not be in a tmpfs."""
    return int(Path(f'/proc/{pid}/io').read_text().split('\nwrite_bytes:')[1].split()[0])


def reset_peak(pid: int) -> None:
    Path(f'/proc/{pid}/clear_refs').write_text('5')


def is_runnable(pid: int) -> bool:
    """Returns whether a thread runs or waits for a processor. Unlike processor time, this shows work on a busy machine too."""
    for thread in Path(f'/proc/{pid}/task').iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            if (thread / 'stat').read_text().rpartition(')')[2].split()[0] == 'R':
                return True
    return False


def wait_until_quiet(pids: list[int], limit_s: float = 60) -> None:
    """Waits for a second in which the processes are mostly asleep."""
    samples: list[bool] = []
    deadline = time.monotonic() + limit_s
    while (len(samples) < QUIET_SAMPLES or sum(samples[-QUIET_SAMPLES:]) > QUIET_SAMPLES // 4) and time.monotonic() < deadline:
        time.sleep(SAMPLE_GAP_S)
        samples.append(any(map(is_runnable, pids)))


def wait_for_deferred_work(pids: list[int]) -> None:
    """Waits for the work that the processes have put off. Chance would otherwise decide whether it counts for this phase or the next."""
    wait_until_quiet(pids)
    time.sleep(DEFERRED_S)
    wait_until_quiet(pids)
