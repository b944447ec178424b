"""The slowed clock, on which a small machine plays a large site. clock.c gives it to the judge and to all members."""
import contextlib
import ctypes
import os
import subprocess
import sys
import time
from pathlib import Path
from typing import NoReturn

from .native import build_library

SLOWEST = .02


def read_thread_times(pid: int | str) -> dict[str, list[int]]:
    """By thread: the nanoseconds that it has run, and that it has waited for a processor."""
    times = {}
    with contextlib.suppress(OSError):
        for thread in os.listdir(f'/proc/{pid}/task'):
            with open(f'/proc/{pid}/task/{thread}/schedstat', 'rb', buffering=0) as file:
                times[thread] = [int(value) for value in file.read(80).split()[:2]]
    return times


def is_slowed() -> bool:
    return 'SITE_CLOCK' in os.environ


def rerun_slowed(cores: float, folder: Path) -> NoReturn:
    """Plays the case in a child. Its clock slows down while a process of the case gets fewer of its `cores` than it wants."""
    (folder / 'clock').write_bytes(bytes(32))
    os.environ.update(SITE_CLOCK=str(folder / 'clock'), LD_PRELOAD=build_library('clock', folder))
    clock = ctypes.CDLL(os.environ['LD_PRELOAD'])
    child = subprocess.Popen([sys.executable, *sys.argv])
    before, looked, speed = {}, time.monotonic_ns(), 1.0
    while child.poll() is None:
        time.sleep(.15)
        span, looked, speeds = time.monotonic_ns() - looked, time.monotonic_ns(), [1, 2 * speed]
        for pid in filter(str.isdigit, os.listdir('/proc')):
            now = read_thread_times(pid)
            ran, waited = (sum(times[i] - before.get(thread, times)[i] for thread, times in now.items()) / span for i in (0, 1))
            before.update(now)
            if waited > .5 and ran > .02 or waited > 3:
                speeds.append(ran / min(ran + waited, cores))
        speed = max(min(speeds), SLOWEST)
        clock.set_speed(ctypes.c_double(speed))
    os._exit(child.returncode)
