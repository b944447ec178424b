"""The steps of `make check`, `make check-rest`, `make soak` and `make soak-release`. scripts/run-tests runs them.

The two checks use fixed seeds, so that a rare fault does not stop an unrelated change. The soaks use fresh ones.
"""
import enum
import functools
import json
import os
import pathlib
import subprocess
import sys
from collections.abc import Callable
from typing import Any, NamedTuple

from guarantees import read_guarantees

HERE = pathlib.Path(__file__).resolve().parent
DURATIONS = HERE / 'e2e/durations.json'
SECONDS_PER_TEST = 10  # the estimate for a step that DURATIONS does not have
CORES = len(os.sched_getaffinity(0))
PYTHON = sys.executable
RELEASE, DEBUG = 'build/programs', 'build/sanitizers'
ASSERTIONS = 'build/assertions'  # the step and the folder of the build on which the soak runs simulators and judges
NETWORKS = ('namespaces', 'virtual networks')
SIMULATORS = {'delivery': 30, 'membership': 4, 'catalog': 125, 'input': 30, 'calls': 30, 'tasks': 30, 'health': 8, 'pager': 20,
              'receivers': 100}  # random runs in `make check`
JUDGE = f'{PYTHON} tests/judges/run'
# The cases of the judges in `make check-all`. Each takes less than two minutes. Seed 7 of twin has task-redundancy = 2,
# so seed 8 runs with the default.
JUDGED = {'rig.balancer': '1 --untimed', 'rig.subscription': '4 --untimed', 'rig.telegraf': '94 --untimed',
          'twin.telegraf': '7 --untimed', 'twin.subscription': '8 --untimed --without redundancy',
          'twin.unplugged': 'unplugged --untimed', 'twin.backup': 'backup --untimed', 'twin.senders': 'senders-unplugged --untimed',
          'night.oncall': '100', 'night.restarts': '101 --without oncall', 'night.calls': '1 --calls',
          'site': 'short --hosts 60 --behind 200 --untimed', 'year': '1 --weeks 4', 'cells': '103'}
# This case runs by itself, because it fails if a pause is longer than the manual promises.
TIMED = {'rig.failover': 'failover'}
QUIET_FILES = ('scenarios',)  # They use only the build without sanitizers.
SEEDED_FILES = ('apply', 'time', 'groups', 'convergence')  # A soak gives these end-to-end tests its seed.


class Load(enum.Enum):
    """How a step loads the machine, which decides when it may start."""
    COMPUTES = 'computes'  # one for each core, with the lowest priority
    QUIET = 'quiet'  # plays a schedule of faults, to which overload would add others: runs first, beside COMPUTES steps only
    WAITS = 'waits'  # several at a time
    ALONE = 'alone'  # runs when all other steps have ended


class Step(NamedTuple):
    name: str
    load: Load
    command: str
    needs: tuple[str, ...] = ()  # steps that stand before it in the list
    slots: int = 1  # how many steps of its kind it counts for
    features: tuple[str, ...] = ()  # of the machine: see features.py
    subject: str = ''  # The summary of a run has a line for each subject, with the number of its tests.


class Builds(NamedTuple):
    debug: str
    release: str


def make_release_step(b: Builds) -> Step:
    """One step for the server and the test programs: a second run of ninja could link the server again while tests run it."""
    return Step(RELEASE, Load.COMPUTES, f'scripts/compile {b.release} for-check', slots=CORES)


def list_linters(b: Builds) -> list[Step]:
    def make_step(name: str, needs: tuple[str, ...] = (), features: tuple[str, ...] = ()) -> Step:
        return Step(f'lint/{name}', Load.COMPUTES, f'scripts/lint {b.debug} {name}', needs, features=features)

    return [make_step('layout', features=('LLVM 14',)), make_step('layers', (DEBUG,)), make_step('web'), make_step('scripts'),
            make_step('clang-tidy', (DEBUG,), ('LLVM 14',)), make_step('cppcheck', (DEBUG,))]


def choose_load(part: str) -> Load:
    return Load.QUIET if part.split('.')[0] in QUIET_FILES else Load.WAITS


@functools.cache
def list_parts(build: str, variables: str) -> list[dict[str, Any]]:
    """Returns the parts that tests/e2e/parts.py finds with these variables, the longest first."""
    known: dict[str, int] = json.loads(DURATIONS.read_text())
    parts = json.loads(subprocess.run(['env', variables, PYTHON, HERE / 'e2e/parts.py', 'list', build], stdout=subprocess.PIPE,
                                      check=True).stdout)
    return sorted(parts, key=lambda part: -known.get(f'e2e/{part["name"]}', SECONDS_PER_TEST * len(part['tests'])))


def end_to_end(b: Builds, variables: str, of_file: dict[str, str], has_sanitizers: bool = True) -> list[Step]:
    """One step for each part. `of_file` has further variables."""
    checking_step, checking_build = (DEBUG, b.debug) if has_sanitizers else (ASSERTIONS, ASSERTIONS)
    steps = []
    for part in list_parts(b.debug, variables):
        file = part['name'].split('.')[0]
        load = choose_load(part['name'])
        first = checking_build if load is Load.WAITS else b.release
        second = b.release if part['release'] else first
        needs = tuple(name for name, build in ((checking_step, checking_build), (RELEASE, b.release)) if build in (first, second))
        command = [variables, of_file.get(file), 'scripts/isolate' * ('namespaces' in part['features']),
                   f'{PYTHON} tests/e2e/parts.py run {first} {second} {part["name"]}']
        steps.append(Step(f'e2e/{part["name"]}', load, ' '.join(filter(None, command)), needs, features=tuple(part['features'])))
    return steps


def make_unit_command(build: str, selection: str) -> str:
    """Meson shows the output only of programs that failed. So the command then prints the skipped tests, for which
    scripts/run-tests fails the step, and the number of all tests that passed."""
    summary = r'/^.  SKIPPED / { print } /^.  PASSED / { n += $4 } END { print n " passed, 0 failed" }'
    return (f'meson test -C {build} --no-rebuild --print-errorlogs {selection} --num-processes 2 --timeout-multiplier 6 '
            f"--logbase unit && awk '{summary}' {build}/meson-logs/unit.txt")


def list_short_steps(b: Builds, seed: int) -> list[Step]:
    """The steps of `make check`. They need only the build without sanitizers and loopback, and none of them has to meet a short time."""
    def make_step(subject: str, name: str, load: Load, command: str, slots: int = 1) -> Step:
        return Step(name, load, command, (RELEASE,), slots, subject=subject)

    simulators = 'partitions, packet loss and kills on a simulated network'
    short_tests = dict.fromkeys(test for guarantee in read_guarantees() for test in guarantee.short_tests)
    return [make_release_step(b),
            make_step('unit tests', 'unit', Load.COMPUTES, make_unit_command(b.release, '--suite unit')),
            *(make_step(simulators, f'sim/{name}', Load.COMPUTES, f'KAP_SEED=1000 KAP_SEEDS={runs} {b.release}/tests/sim/sim_{name}')
              for name, runs in SIMULATORS.items()),
            *(Step(f'judges/{name}.verdict', Load.COMPUTES, f'{PYTHON} tests/judges/test_{name}.py', subject='the judges, with planted faults')
              for name in ('rig', 'twin', 'night', 'cells')),
            make_step('cases recorded from Kapacitor 1.5.7', 'golden', Load.WAITS, f'scripts/run-golden {b.release} --timed no', slots=3),
            make_step('the clustering guide on live data', 'walk-through', Load.WAITS, f'ONCE=1 scripts/walk {b.release}'),
            *(make_step("the manual's guarantees, with real servers", f'e2e/{test}', Load.WAITS,
                        f'KAP_SEED=1 {PYTHON} tests/e2e/parts.py run {b.release} {b.release} {test}') for test in short_tests)]


def list_remaining_steps(b: Builds, seed: int) -> list[Step]:
    """The steps that `make check-all` adds to those of `make check`."""
    def make_judge_step(name: str, load: Load, case: str) -> Step:
        return Step(f'judges/{name}', load, f'{JUDGE} {name.split(".")[0]} {b.release} {case}', (RELEASE,),
                    features=NETWORKS + ('tap devices',) * name.startswith('twin'))

    return [make_release_step(b),
            Step(DEBUG, Load.COMPUTES, f'scripts/compile {b.debug}', slots=CORES),
            *list_linters(b),
            # These include the generated pages of the manual, and the seeds of the fuzz targets.
            Step('unit', Load.WAITS, make_unit_command(b.debug, '--no-suite sim'), (DEBUG,), slots=3),
            Step('golden', Load.WAITS, f'scripts/run-golden {b.debug} --timed no', (DEBUG,), slots=3),
            Step('golden.timed', Load.ALONE, f'scripts/run-golden {b.debug} --timed yes', (DEBUG,)),
            Step('compare', Load.COMPUTES, f'{PYTHON} tests/compare/test_differences.py'),
            Step('sim/faults', Load.COMPUTES, f'{b.release}/tests/sim/sim_faults', (RELEASE,)),
            Step('sim/sanitizers', Load.COMPUTES, f'KAP_SEED=1000 KAP_SEEDS=5 {b.debug}/tests/sim/sim_delivery random_runs', (DEBUG,)),
            Step('sim/receivers.sanitizers', Load.COMPUTES, f'KAP_SEED=1000 KAP_SEEDS=10 {b.debug}/tests/sim/sim_receivers', (DEBUG,)),
            Step('judges/site.verdict', Load.COMPUTES, f'{PYTHON} tests/judges/test_site.py'),
            Step('judges/year.verdict', Load.COMPUTES, f'{PYTHON} tests/judges/test_year.py'),
            Step('checks', Load.COMPUTES, f'{PYTHON} tests/test_checks.py'),
            Step('instructions', Load.COMPUTES, f'bench/check {b.release}', (RELEASE,), features=('the reference toolchain',)),
            Step('moving-states', Load.COMPUTES, f'KAP_SEED=1000 KAP_SEEDS=20 {b.debug}/tests/unit/test_engine_moving', (DEBUG,)),
            Step('churn', Load.COMPUTES, f'{b.release}/tests/soak/soak_churn 100000', (RELEASE,)),
            Step('growth', Load.COMPUTES, f'tests/growth/check {b.release}', (RELEASE,)),
            # On a busy machine, a server under callgrind is slow enough to be ended by its watchdog.
            Step('growth.outage', Load.ALONE, f'bench/growth/measure {b.release} --short', (RELEASE,)),
            Step('judges/busy', Load.WAITS, f'{JUDGE} busy {b.debug} 1 --seconds 20', (DEBUG,), slots=2, features=NETWORKS),
            *(make_judge_step(name, Load.QUIET, case) for name, case in JUDGED.items()),  # They are the longest of their kind.
            *(make_judge_step(name, Load.ALONE, case) for name, case in TIMED.items()),
            *end_to_end(b, 'KAP_SEED=1', {})]


def split_simulations(seed: int, pieces: int, seeds: int) -> dict[str, str]:
    """1,000 seeds take a simulator up to 20 minutes, so each piece of `seeds` is a step. The first one also has the scenarios."""
    seeded_tests = dict.fromkeys([*SIMULATORS, 'faults'], 'random_*') | {'delivery': '*_runs', 'membership': 'after_any_faults_*'}
    return {f'sim/{name}.{piece}': f'KAP_SOAK=1 KAP_SEED={seed + seeds * piece} KAP_SEEDS={seeds} {ASSERTIONS}/tests/sim/sim_{name}'
                                   + (f" '{tests}'" if piece else '')
            for piece in range(pieces) for name, tests in seeded_tests.items()}


def list_current_peer_steps(b: Builds) -> list[Step]:
    """Tests with the newest Prometheus, Alertmanager and ntfy that Debian has."""
    servers = Step('build/current-servers', Load.COMPUTES, 'scripts/install-packages current')
    commands = {part: f'tests/e2e/parts.py run {b.release} {b.release} {part}' for part in ('alertmanager', 'doors', 'prometheus.Queries', 'alertmanager_trial')}
    commands['ntfy'] = f'tests/soak/ntfy.py {b.release}'
    return [servers, *(Step(f'current/{name}', Load.WAITS, f'KAP_SERVERS={servers.name} {PYTHON} {command}', (RELEASE, servers.name))
                       for name, command in commands.items()),
            Step('current/move', Load.WAITS, f'KAP_SERVERS={servers.name} scripts/isolate {PYTHON} tests/e2e/parts.py run {b.release} {b.release} '
                 'tutorials.Move', (RELEASE, servers.name), features=('namespaces',))]


def list_distribution_steps() -> list[Step]:
    """Builds the archive, the Debian package and the container image, and runs them on minimal systems."""
    roots = Step('build/roots', Load.COMPUTES, 'scripts/install-root bookworm trixie bookworm-systemd', features=('root',))
    archive = Step('build/dist', Load.COMPUTES, 'make dist', slots=CORES, features=('conda-forge',))
    image = Step('image.build', Load.COMPUTES, f'rm -rf build/image && {PYTHON} tests/soak/image.py build Building', (roots.name,),
                 slots=CORES, features=('root',))
    package = Step('build/package', Load.COMPUTES, 'make deb', slots=CORES, features=('root',))
    return [roots, archive, package, image,
            Step('package', Load.WAITS, f'{PYTHON} tests/soak/package.py build', (roots.name, package.name), features=('root', 'namespaces')),
            Step('archive', Load.WAITS, f'scripts/isolate {PYTHON} tests/soak/archive.py build', (roots.name, archive.name),
                 features=('root', 'conda-forge', 'namespaces')),
            # The Kerberos server of this test comes from the environment of the archive.
            Step('image.run', Load.WAITS, f'scripts/isolate {PYTHON} tests/soak/image.py build Running', (image.name, archive.name),
                 features=('root', 'conda-forge', 'namespaces'))]


def list_arm_steps() -> list[Step]:
    """Builds for 64-bit ARM, and runs the unit tests, the golden cases and the clustering guide in an emulator."""
    folder = 'build/arm64'
    build = Step(folder, Load.COMPUTES, 'scripts/check-arm build', slots=CORES)
    commands = {'unit': make_unit_command(folder, '--suite unit'), 'golden': f'scripts/run-golden {folder} --timed no --timeout 120',
                'walk-through': f'env ONCE=1 scripts/walk {folder}'}
    return [build, *(Step(f'arm/{name}', Load.WAITS, f'scripts/check-arm run {command}', (build.name,), slots=2)
                     for name, command in commands.items())]


def list_judge_steps(judged: dict[str, str]) -> list[Step]:
    return [Step(f'judges/{name}', Load.QUIET, f'{JUDGE} {name.split(".")[0]} {ASSERTIONS} {cases} --jobs 2', (ASSERTIONS,))
            for name, cases in judged.items()]


def soak(b: Builds, seed: int) -> list[Step]:
    long_forms = {'oncall': 'ESCALATIONS=1000', 'elastic': 'ELASTIC_ROUNDS=10'} | dict.fromkeys(SEEDED_FILES, f'KAP_SEED={seed}')
    computing = {'instructions': f'bench/check {b.release}',
                 'determinism': f'{b.release}/bench/determinism',
                 'churn': f'{b.release}/tests/soak/soak_churn 1000000',
                 'moving-states': f'KAP_SEED={seed} KAP_SEEDS=2000 {b.debug}/tests/unit/test_engine_moving',
                 'alert-table': f'KAP_SEED={seed} KAP_SEEDS=10000 {b.debug}/tests/unit/test_state_model',
                 'sim/sanitizers': f'meson test -C {b.debug} --no-rebuild --print-errorlogs --suite sim --num-processes 1 '
                                   '--timeout-multiplier 8',
                 'fuzz': 'scripts/fuzz build/fuzz "${FUZZ_SECONDS:-60}"',
                 **split_simulations(seed, pieces=10, seeds=1000)}
    waiting = {'unit': 'KAP_SOAK=1 ' + make_unit_command(b.debug, '--no-suite sim'),
               'golden': f'KAP_SOAK=1 scripts/run-golden {b.release}',
               'upgrade': f'{PYTHON} tests/soak/upgrade.py {b.release}',
               **{f'stalls.{copies}': f'{PYTHON} tests/soak/stalls.py {b.release} {seed} {copies}' for copies in range(3)},
               'kills': f'KILLS=100 EVENTS=10000 {PYTHON} tests/e2e/test_failures.py {b.release}',
               'clients': f'{PYTHON} tests/soak/clients.py {b.release}',
               'kubernetes': f'{PYTHON} tests/soak/kubernetes.py {b.release}'}
    alone = {'growth': f'bench/growth/measure {b.release}',
             'cells': f'bench/cells {b.release}',
             'million': f'{PYTHON} tests/soak/million.py {b.release}',
             'overload': f'{PYTHON} tests/soak/overload.py {b.release}',
             'killed-site': f'bench/restart {b.release}',
             **{f'judges/site.{case}': f'{JUDGE} site {ASSERTIONS} {case} --hosts 1000 --cores 2' for case in ('faults', 'overload')},
             'large-state': f'{PYTHON} tests/soak/large_state.py {b.release}'}
    judged = {'twin.two': 'all --members 2', 'twin.three': 'all', 'twin.table': f'{seed}..{seed + 19} --table',
              'twin.disorder': f'{seed}..{seed + 20} --disorder',
              'site.kafka': 'kafka --hosts 60', 'cells': f'{seed}..{seed + 9}',
              'year.single': f'{seed}..{seed + 4}', 'year.cluster': f'{seed}..{seed + 1} --weeks 13 --members 3',
              'rig.scenarios': 'all', 'rig': f'{seed}..{seed + 19}', 'twin': f'{seed}..{seed + 19}', 'night.oncall': f'{seed}..{seed + 9}',
              'night.calls': f'{seed}..{seed + 4} --calls',
              'night.restarts': f'{seed}..{seed + 9} --without oncall', 'night.single': f'{seed}..{seed + 9} --members 1',
              # A task changes while it moves, and beside a broken connection; a batch task continues without a state; a member
              # is removed while an `aggregate` handler collects; a task changes on the losing side of a partition; a returning member
              # reaches the leader before the other replica of a task.
              'twin.failed': '26210008 26210009 26210029 31002 32004 2701051222',
              # The losing side may come to a request of httpPost before the winning side.
              'twin.short-cut': "plain --members 2 --steps '42.6 split second; 47.2 heal' --fill 0 --data 62002"}
    return [make_release_step(b),
            Step(ASSERTIONS, Load.COMPUTES, f'scripts/compile {ASSERTIONS} for-check', slots=CORES),
            Step('build/threads', Load.COMPUTES, 'scripts/check-threads build/tsan build'),
            *(Step(name, Load.COMPUTES, command, (RELEASE, ASSERTIONS)) for name, command in computing.items()),
            *(Step(name, Load.WAITS, command, (RELEASE,)) for name, command in waiting.items()),
            *end_to_end(b, 'KAP_SOAK=1', long_forms),
            Step('previous-manual', Load.WAITS, f'scripts/isolate {PYTHON} tests/soak/previous_manual.py {b.release}', (RELEASE,),
                 features=('namespaces',)),
            *list_current_peer_steps(b),
            *list_distribution_steps(),
            *list_arm_steps(),
            Step('threads/unit', Load.WAITS, 'scripts/check-threads build/tsan tests', ('build/threads',)),
            Step('judges/busy', Load.WAITS, f'{JUDGE} busy {b.debug} {seed}..{seed + 4} --influxdb'),
            Step('threads/busy', Load.WAITS, f'{JUDGE} busy build/tsan {seed}..{seed + 2} --influxdb', ('build/threads',)),
            *list_judge_steps(judged),
            Step('threads/walk-through', Load.ALONE, 'scripts/check-threads build/tsan cluster', ('build/threads',)),
            *(Step(name, Load.ALONE, command, (RELEASE, ASSERTIONS)) for name, command in alone.items()),
            Step('overloaded-site', Load.ALONE, f'bench/capacity {b.release} overload https handshakes', (RELEASE,), features=('root',))]


def list_soak_only_parts(b: Builds, seed: int) -> list[Step]:
    """The end-to-end parts with a seed, or with a test that `make check-all` leaves out. Without sanitizers, more of them can run at once."""
    def list_tests(part: dict[str, Any]) -> set[tuple[str, str]]:
        return {(part['name'].split('.')[0], test) for test in part['tests']}

    checked = {(file, test) for part in list_parts(b.debug, 'KAP_SOAK=') for file, test in list_tests(part) if file not in SEEDED_FILES}
    chosen = {f'e2e/{part["name"]}' for part in list_parts(b.debug, 'KAP_SOAK=1') if list_tests(part) - checked}
    steps = end_to_end(b, 'KAP_SOAK=1', dict.fromkeys(SEEDED_FILES, f'KAP_SEED={seed}'), has_sanitizers=False)
    return [step for step in steps if step.name in chosen]


def list_release_steps(b: Builds, seed: int) -> list[Step]:
    """The steps of `make soak-release`, which has 100 minutes on two cores. It has fewer seeds than `make soak`, and no benchmarks,
    packages or other processors."""
    def make_seeds(count: int) -> str:
        return f'{seed}..{seed + count - 1}'

    whole = {step.name: step for step in soak(b, seed)}
    computing = {'moving-states': f'KAP_SEED={seed} KAP_SEEDS=200 {b.debug}/tests/unit/test_engine_moving',
                 'alert-table': f'KAP_SEED={seed} KAP_SEEDS=1000 {b.debug}/tests/unit/test_state_model',
                 'fuzz': 'scripts/fuzz build/fuzz 10',
                 **split_simulations(seed, pieces=1, seeds=200)}
    judged = {'twin': make_seeds(6), 'twin.table': f'{make_seeds(4)} --table', 'twin.disorder': f'{make_seeds(6)} --disorder',
              'rig': make_seeds(4), 'cells': make_seeds(2), 'year.single': make_seeds(2), 'night.oncall': make_seeds(4),
              'night.calls': f'{make_seeds(2)} --calls', 'night.restarts': f'{make_seeds(2)} --without oncall',
              'night.single': f'{make_seeds(2)} --members 1'}
    return [*(whole[name] for name in (RELEASE, ASSERTIONS, 'build/threads', 'determinism')),
            *(Step(name, Load.COMPUTES, command, (RELEASE, ASSERTIONS)) for name, command in computing.items()),
            *list_judge_steps(judged),
            *(whole[name] for name in ('upgrade', 'previous-manual', 'golden', 'stalls.0')),
            Step('threads/busy', Load.WAITS, f'{JUDGE} busy build/tsan {seed} --influxdb', ('build/threads',), slots=2),
            *list_soak_only_parts(b, seed),
            *(whole[name] for name in ('threads/walk-through', 'million', 'overload'))]


MODES: dict[str, Callable[[Builds, int], list[Step]]] = {'check': list_short_steps, 'check-rest': list_remaining_steps, 'soak': soak,
                                                         'soak-release': list_release_steps}
