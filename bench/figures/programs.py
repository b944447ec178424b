"""Runs a program of bench/ for its figures, and leaves none of its processes behind."""
import contextlib
import json
import os
import signal
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path
from typing import Any

BENCH = Path(__file__).resolve().parent.parent
STOP_WITHIN = 15  # seconds
interrupted = threading.Event()


class NoFigures(Exception):
    """A result was wrong, or the measurement did not get to its end."""


def stop_group(program: subprocess.Popen[bytes]) -> None:
    """After SIGINT a program stops its servers and removes its folders."""
    for number in signal.SIGINT, signal.SIGKILL:
        with contextlib.suppress(ProcessLookupError, subprocess.TimeoutExpired):
            os.killpg(program.pid, number)
            program.wait(STOP_WITHIN)


def run_program(name: str, *arguments: object, within_minutes: float = float('inf'), check: bool = True) -> Any:
    """Returns what it writes with --json. Without `check`, the caller has to look for wrong results in that."""
    with tempfile.TemporaryDirectory(prefix='bench-run-') as folder:
        file, deadline = Path(folder, 'figures.json'), time.monotonic() + 60 * within_minutes
        program = subprocess.Popen([sys.executable, '-B', BENCH / name, *map(str, arguments), '--json', file], start_new_session=True)
        try:
            while program.poll() is None:
                if interrupted.wait(.5):
                    raise NoFigures('interrupted')
                if time.monotonic() > deadline:
                    raise NoFigures(f'bench/{name} did not end within {within_minutes:g} minutes')
        finally:
            stop_group(program)
        if not file.exists() or (check and program.returncode):
            raise NoFigures(f'bench/{name} had a wrong result, or did not get to its end')
        return json.loads(file.read_text())
