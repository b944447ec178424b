"""The steps of `make test`, `make check` and `make soak`. scripts/run-tests runs them.

`make test` and `make check` use fixed seeds, so that a rare fault does not stop an unrelated change. `make soak` uses fresh ones.
"""
import enum
import json
import pathlib
import subprocess
import sys
from collections.abc import Callable
from typing import NamedTuple

HERE = pathlib.Path(__file__).resolve().parent
DURATIONS = HERE / 'e2e/durations.json'
SECONDS_PER_TEST = 10  # the estimate for a step that DURATIONS does not have
PYTHON = sys.executable
RELEASE, PROGRAMS = 'build/programs', 'build/test-programs'
SIMULATORS = {'delivery': 30, 'membership': 4, 'catalog': 125, 'input': 30, 'calls': 30, 'tasks': 30}  # random runs in `make check`
JUDGE = f'{PYTHON} tests/judges/run'
# The cases of the judges in `make check`. Each takes less than two minutes. Seed 7 of twin has task-redundancy = 2,
# so seed 8 runs with the default.
JUDGED = {'rig.balancer': '1', 'rig.subscription': '4', 'rig.telegraf': '94', 'twin.telegraf': '7',
          'twin.subscription': '8 --without redundancy', 'night.oncall': '100', 'night.restarts': '101 --without oncall'}
# These files assert short times, and use fixed addresses in a network namespace of their own.
TIMED_FILES = ('scenarios', 'namespaces')


class Load(enum.Enum):
    """How a step loads the machine, which decides when it may start."""
    COMPUTES = 'computes'  # one for each core, with the lowest priority
    WAITS = 'waits'  # several at a time
    TIMED = 'timed'  # asserts short times: has a high priority, and starts when the WAITS steps have ended
    ALONE = 'alone'  # runs when all other steps have ended


class Step(NamedTuple):
    name: str
    load: Load
    command: str
    needs: tuple[str, ...] = ()  # steps that stand before it in the list
    slots: int = 1  # how many steps of its kind it counts for


class Builds(NamedTuple):
    debug: str
    release: str


def release_builds(b: Builds) -> list[Step]:
    return [Step(RELEASE, Load.WAITS, f'nice ninja -C {b.release} --quiet programs'),
            Step(PROGRAMS, Load.COMPUTES, f'ninja -C {b.release} --quiet for-check', (RELEASE,))]


def isolated(command: str) -> str:
    return f"unshare --net bash -c 'ip link set lo up && exec {command}'"


def end_to_end(b: Builds, variables: str, of_file: dict[str, str]) -> list[Step]:
    """One step for each part that tests/e2e/parts.py finds, the longest first. `of_file` has further variables."""
    known = json.loads(DURATIONS.read_text())
    parts = json.loads(subprocess.run(['env', variables, PYTHON, HERE / 'e2e/parts.py', 'list', b.debug], stdout=subprocess.PIPE,
                                      check=True).stdout)
    parts.sort(key=lambda part: -known.get(f'e2e/{part["name"]}', SECONDS_PER_TEST * part['tests']))
    steps = []
    for part in parts:
        file = part['name'].split('.')[0]
        second, needs = (b.release, (RELEASE,)) if part['release'] else (b.debug, ())
        command = f'{PYTHON} tests/e2e/parts.py run {b.debug} {second} {part["name"]}'
        load, command = (Load.TIMED, isolated(command)) if file in TIMED_FILES else (Load.WAITS, command)
        steps.append(Step(f'e2e/{part["name"]}', load, ' '.join(filter(None, [variables, of_file.get(file), command])), needs))
    return steps


def unit_tests(b: Builds) -> str:
    # Meson shows the output only of tests that failed, but a skipped test has to be seen as well.
    return (f'meson test -C {b.debug} --no-rebuild --print-errorlogs --no-suite sim --num-processes 2 --timeout-multiplier 3 '
            f'--logbase unit && ! grep -a "^.  SKIPPED " {b.debug}/meson-logs/unit.txt')


def quick(b: Builds, seed: int) -> list[Step]:
    return [Step('unit', Load.WAITS, unit_tests(b), slots=3),  # with the seeds of the fuzz targets
            Step('golden', Load.WAITS, f'scripts/run-golden {b.debug} --timed no', slots=3),
            Step('golden.timed', Load.ALONE, f'scripts/run-golden {b.debug} --timed yes'),
            Step('compare', Load.COMPUTES, f'{PYTHON} tests/compare/test_differences.py'),
            Step('sim/sanitizers', Load.COMPUTES, f'KAP_SEED=1000 KAP_SEEDS=5 {b.debug}/tests/sim/sim_delivery random_runs')]


def check(b: Builds, seed: int) -> list[Step]:
    optimised = {f'sim/{name}': f'KAP_SEED=1000 KAP_SEEDS={runs} {b.release}/tests/sim/sim_{name}' for name, runs in SIMULATORS.items()}
    optimised |= {'growth': f'tests/growth/check {b.release}',
                  'instructions': f'bench/check {b.release}',
                  'determinism': f'{b.release}/bench/determinism',
                  'lanes': f'{b.release}/bench/lanes',
                  'churn': f'{b.release}/tests/soak/soak_churn 100000'}
    return [*release_builds(b),
            Step('lint', Load.COMPUTES, f'scripts/lint {b.debug} quick'),
            *quick(b, seed),
            Step('moving-states', Load.COMPUTES, f'KAP_SEED=1000 KAP_SEEDS=20 {b.debug}/tests/unit/test_engine_moving'),
            *(Step(name, Load.COMPUTES, command, (PROGRAMS,)) for name, command in optimised.items()),
            Step('judges/busy', Load.WAITS, f'{JUDGE} busy {b.debug} 1 --seconds 20', slots=2),
            *(Step(f'judges/{name}', Load.TIMED, f'{JUDGE} {name.split(".")[0]} {b.release} {case}', (RELEASE,))
              for name, case in JUDGED.items()),  # They are the longest of their kind, so they start first.
            *end_to_end(b, 'KAP_SEED=1', {}),
            Step('walk-through', Load.TIMED, f'ONCE=1 scripts/walk {b.release}', (RELEASE,))]


def soak(b: Builds, seed: int) -> list[Step]:
    long_forms = {'oncall': 'ESCALATIONS=1000', 'elastic': 'ELASTIC_ROUNDS=10', 'apply': f'KAP_SEED={seed}', 'time': f'KAP_SEED={seed}'}
    computing = {'instructions': f'bench/check {b.release}',
                 'churn': f'{b.release}/tests/soak/soak_churn 1000000',
                 'moving-states': f'KAP_SEED={seed} KAP_SEEDS=2000 {b.debug}/tests/unit/test_engine_moving',
                 'alert-table': f'KAP_SEED={seed} KAP_SEEDS=10000 {b.debug}/tests/unit/test_state_model',
                 **{f'sim/{name}': f'KAP_SOAK=1 KAP_SEED={seed} KAP_SEEDS=10000 {b.release}/tests/sim/sim_{name}' for name in SIMULATORS},
                 'sim/sanitizers': f'meson test -C {b.debug} --no-rebuild --print-errorlogs --suite sim --num-processes 1 '
                                   '--timeout-multiplier 8',
                 'fuzz': 'scripts/fuzz build/fuzz "${FUZZ_SECONDS:-60}"'}
    waiting = {'unit': f'KAP_SOAK=1 {unit_tests(b)}',
               'golden': f'scripts/run-golden {b.release}',
               'upgrade': f'{PYTHON} tests/soak/upgrade.py {b.release}',
               **{f'stalls.{copies}': f'{PYTHON} tests/soak/stalls.py {b.release} {seed} {copies}' for copies in range(3)},
               'kills': f'KILLS=100 EVENTS=10000 {PYTHON} tests/e2e/test_failures.py {b.release}',
               'kubernetes': f'{PYTHON} tests/soak/kubernetes.py'}
    alone = {'escalations': f'bench/escalations {b.release}',
             'million': f'{PYTHON} tests/soak/million.py {b.release}',
             'overload': f'{PYTHON} tests/soak/overload.py {b.release}',
             'large-state': f'{PYTHON} tests/soak/large_state.py {b.release}'}
    judged = {'rig.scenarios': 'all', 'rig': f'{seed}..{seed + 19}', 'twin': f'{seed}..{seed + 19}', 'night.oncall': f'{seed}..{seed + 9}',
              'night.restarts': f'{seed}..{seed + 9} --without oncall', 'night.single': f'{seed}..{seed + 9} --members 1',
              # A task changes while it moves, and beside a broken connection; a batch task continues without a state.
              'twin.failed': '26210008 26210009 26210029'}
    return [*release_builds(b),
            Step('build/threads', Load.COMPUTES, 'scripts/check-threads build/tsan build'),
            *(Step(name, Load.COMPUTES, command, (PROGRAMS,)) for name, command in computing.items()),
            *(Step(name, Load.WAITS, command, (RELEASE,)) for name, command in waiting.items()),
            *end_to_end(b, 'KAP_SOAK=1', long_forms),
            Step('threads/unit', Load.WAITS, 'scripts/check-threads build/tsan tests', ('build/threads',)),
            Step('judges/busy', Load.WAITS, f'{JUDGE} busy {b.debug} {seed}..{seed + 4} --influxdb'),
            Step('threads/busy', Load.WAITS, f'{JUDGE} busy build/tsan {seed}..{seed + 2} --influxdb', ('build/threads',)),
            *(Step(f'judges/{name}', Load.TIMED, f'{JUDGE} {name.split(".")[0]} {b.release} {cases} --jobs 2', (RELEASE,))
              for name, cases in judged.items()),
            Step('threads/walk-through', Load.ALONE, 'scripts/check-threads build/tsan cluster', ('build/threads',)),
            *(Step(name, Load.ALONE, command, (RELEASE,)) for name, command in alone.items())]


MODES: dict[str, Callable[[Builds, int], list[Step]]] = {'quick': quick, 'check': check, 'soak': soak}
