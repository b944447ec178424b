"""Measures what the servers of one outage use in each phase: processor time and memory, or else counted instructions."""
import mmap
import os
import re
import subprocess
import time
from pathlib import Path
from typing import Any, NamedTuple

import processes
from receiver import WrongResult

# These functions run on timers, so their share would depend on the speed of the machine. The phases cover most of their work:
# `status` runs the health checks, /metrics collects the statistics, and a stop writes the checkpoints.
PERIODIC_FUNCTIONS = 'run_round*', 'write_if_due*', 'on_save_timer*', 'kap_tasks_poll*'
WARM_BYTES = 1 << 30  # more than the servers and their files take anew in any phase


def warm_free_memory() -> None:
    """A hypervisor may take free memory back, and its next use then costs five times as much. A small site gets by with
    pages that were just freed, so without this only the large one would pay for that."""
    mmap.mmap(-1, WARM_BYTES, flags=mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS | mmap.MAP_POPULATE).close()


class Cost(NamedTuple):
    work: float  # processor seconds or instructions, of all servers together
    mib: float  # the highest resident memory of a server, less that of an empty one


class Meter:
    """Starts and stops the servers, which are members of tests/e2e/cluster.py, so that all of their work is counted."""
    is_real_time = True  # The servers run at their normal speed, so delays and readiness count.

    def __init__(self) -> None:
        self.running: list[Any] = []
        self.empty_mib = 0.0
        self.uncounted_s = 0.0  # Processor time of stopped servers that belongs to this phase, less that of earlier phases and of pauses.

    def list_pids(self) -> list[int]:
        return [server.process.pid for server in self.running]

    def start(self, server: Any) -> None:
        server.start(wait=False)
        self.running.append(server)

    def stop(self, server: Any) -> None:
        server.process.terminate()
        os.waitid(os.P_PID, server.process.pid, os.WEXITED | os.WNOWAIT)
        self.uncounted_s += processes.read_processor_seconds(server.process.pid)
        server.process.wait()
        self.running.remove(server)

    def pause(self, seconds: float) -> None:
        """Waits without counting processor time. A larger site needs longer pauses, and does more periodic work in each second."""
        before = sum(map(processes.read_processor_seconds, self.list_pids()))
        time.sleep(seconds)
        self.uncounted_s -= sum(map(processes.read_processor_seconds, self.list_pids())) - before

    def end_phase(self) -> Cost:
        """Waits until the servers are quiet, and returns the cost since the last call. The first call is for the empty server."""
        pids = self.list_pids()
        processes.wait_for_deferred_work(pids)
        seconds, peak_mib = sum(map(processes.read_processor_seconds, pids)), max(map(processes.read_peak_mib, pids))
        self.empty_mib = self.empty_mib or peak_mib
        cost = Cost(seconds + self.uncounted_s, peak_mib - self.empty_mib)
        self.uncounted_s = -seconds
        for pid in pids:
            processes.reset_peak(pid)
        return cost


class InstructionMeter(Meter):
    """Runs the servers under callgrind, and counts their instructions. It measures no memory."""
    is_real_time = False

    def __init__(self) -> None:
        super().__init__()
        self.folders: set[Path] = set()

    def start(self, server: Any) -> None:
        command = ['valgrind', '--tool=callgrind', f'--callgrind-out-file={server.folder}/counts.%p', f'--vgdb-prefix={server.folder}/vgdb',
                   *(f'--toggle-collect={name}' for name in PERIODIC_FUNCTIONS), '--collect-atstart=yes', *type(server).command(server)]
        server.command = lambda: command
        self.folders.add(server.folder)
        super().start(server)

    def end_phase(self) -> Cost:
        """A server writes the count since its last one when vgdb asks for it, and when it ends."""
        processes.wait_until_quiet(self.list_pids())
        for server in self.running:
            subprocess.run(['vgdb', f'--vgdb-prefix={server.folder}/vgdb', '--max-invoke-ms=0', 'dump'], check=True, capture_output=True)
        instructions = 0
        for file in [file for folder in self.folders for file in folder.glob('counts.*')]:
            if total := re.search(rb'(?m)^totals: (\d+)', file.read_bytes()):  # The file for the end is empty until then.
                instructions += int(total[1])
                file.unlink()
        if not instructions:
            raise WrongResult('callgrind has counted nothing')
        return Cost(instructions, 0)
