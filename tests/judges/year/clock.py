"""The simulated clock of the members. It moves only while they have nothing to do, so a busy machine causes no timeouts."""
import ctypes
import subprocess
from collections.abc import Callable
from concurrent import futures
from pathlib import Path
from typing import TypeVar

from members import Broken

MINUTE, HOUR, DAY, WEEK = 60, 3600, 24 * 3600, 7 * 24 * 3600
IDLE_WITHIN = 120  # real seconds
# While a request waits for idle members, the clock moves by WAITING_STEP after each pause of so many real seconds.
WAITING_STEP, WAITING_PAUSE = 0.05, 0.01
Result = TypeVar('Result')


def build_library(name: str, folder: Path) -> str:
    library = str(folder / f'{name}.so')
    subprocess.run(['cc', '-O1', '-shared', '-fPIC', '-o', library, Path(__file__).with_name(f'{name}.c')], check=True)
    return library


class Clock:
    """Times are seconds since 1970. Any thread may read the clock, and the main thread moves it."""

    def __init__(self, folder: Path, start: float, step: float) -> None:
        self.step, self.caller = step, futures.ThreadPoolExecutor(1)
        self.environment = [f'LD_PRELOAD={build_library("clock_preload", folder)}', f'YEAR_CLOCK={folder}/clock']
        self.driver = ctypes.CDLL(build_library('clock_driver', folder))
        self.driver.read_clock.restype, self.driver.wait_until_idle.restype = ctypes.c_double, ctypes.c_bool
        self.driver.open_clock(bytes(folder / 'clock'))
        self.jump_to(start)

    def now(self) -> float:
        return self.driver.read_clock()

    def wait_until_idle(self) -> None:
        if not self.driver.wait_until_idle(IDLE_WITHIN):
            raise Broken(f'a thread has been busy for {IDLE_WITHIN} s')

    def jump_to(self, moment: float) -> None:
        self.driver.move_clock(ctypes.c_double(max(moment - self.now(), 0)))
        self.wait_until_idle()

    def run_until(self, moment: float) -> None:
        while self.now() < moment:
            self.jump_to(min(self.now() + self.step, moment + 0.001))

    def run_during(self, action: Callable[[], Result]) -> Result:
        """Returns the result of an action that may have to wait for the members' timers, such as a request or a start."""
        result = self.caller.submit(action)
        while True:
            futures.wait([result], WAITING_PAUSE)
            self.wait_until_idle()
            if result.done():
                return result.result()
            self.jump_to(self.now() + WAITING_STEP)
