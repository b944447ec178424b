"""What is tried: a cluster, a feed and faults. A seed stands for one case, always the same."""
from dataclasses import dataclass, fields, replace
from itertools import product
from random import Random

from faults import RANKS, choose, steps_of

from .stories import FAULT_BEGINS, FAULT_ENDS

KINDS = ('kill', 'stop', 'freeze', 'dark', 'deafen', 'split', 'part', 'roll', 'all', 'unfed')
TRAITS = ('redundancy', 'balancer', 'subscription', 'fill', 'skew', 'delay', 'named', 'removal')
INSTEAD = {'fill': 'unfed', 'free': 'fed'}      # no disk gets full here
LAST = 60       # the tick by which all faults are over


@dataclass(frozen=True)
class Case:
    members: int = 3
    redundancy: int = 0         # [cluster] task-redundancy
    feed: str = 'telegraf'      # telegraf, subscription or balancer, as in the rig; backup: a balancer with one active member; none;
                                # one: all hosts write only to the member `target`; list: the hosts try all members in turn, well or not
    steps: str = ''             # '20 kill first; 30 start first': second, and a step of the rig
    interval: int = 1           # seconds between points
    skew: float = 0             # the members' clocks are right, so many seconds ahead, as many behind, and so on in turn
    delay: int = 0              # milliseconds from one member to another
    fill: int = 1               # [task] fill
    data: int = 1               # seed of the values
    extras: str = ''            # 'agent,udf': see extras.py
    agent: str = 'second'       # on whose machine that extra runs
    ballast: int = 48           # MiB in the state of that extra
    ahead: int = 0              # seconds by which the clocks of all members are wrong at the start
    target: str = 'first'       # the member that gets the feed `one`
    within: int = 0             # seconds by which an alert may be late, if that is more than the usual limits

    def __str__(self) -> str:
        """As the command line takes it."""
        changed = [(f.name, getattr(self, f.name)) for f in fields(self) if getattr(self, f.name) != f.default]
        return ' '.join(f'--{name} {value!r}' if name == 'steps' else f'--{name} {value}' for name, value in changed)

    def schedule(self) -> list[list]:
        steps = [step.split() for step in self.steps.split(';') if step.strip()]
        return [[float(word) if word.lstrip('-')[0].isdigit() else word for word in step] for step in steps]


# Single faults, with the data that show them.
NAMED = {
    'plain': Case(),
    'senders-unplugged': Case(steps=f'{FAULT_BEGINS} dark second; {FAULT_ENDS} heal', extras='senders'),
    'senders-apart': Case(steps=f'{FAULT_BEGINS} split second; {FAULT_ENDS} heal', extras='senders'),
    'slow-post': Case(steps='20 slow 1.5; 40 slow 0'),
    'scraper': Case(steps='20.5 dark second; 45.5 heal', extras='scraper'),
    'unplugged': Case(steps='20.5 dark second; 42.5 heal', extras='agent'),
    'long-cut': Case(steps='2.5 dark first; 70.5 heal', extras='agent', agent='first'),
    'uplink': Case(steps='20.5 uplink first; 55.5 heal'),
    'no-writes': Case(feed='none', steps='20.5 split second; 48.5 heal', extras='rows'),
    'wrong-clock': Case(steps='20.5 clock 300 first; 50.5 clock 0 first'),
    'corrected-clocks': Case(steps='1.5 clock 0', ahead=20),
    'removed': Case(feed='list', steps=f'{FAULT_BEGINS} remove second; 28.5 stop second; 29.5 start second', extras='senders'),
    'added-again': Case(steps='20.5 remove second; 44.5 add second'),
    'large-state': Case(steps='10.5 roll stop 2', extras='ballast'),
    'backup': Case(feed='backup', steps='20.3 split second; 40.3 heal'),
    'events': Case(steps='41.5 kill first; 47.5 start first', extras='events,sideload,udf'),
    'clone': Case(steps='20.5 clone first'),
    'narrow-link': Case(feed='one', steps='12.5 narrow second 128; 57.5 heal', extras='filler', within=15),
}

# A member that is alive but impaired, as the leader and as a follower. Each has the step that begins it and the one that ends it.
IMPAIRMENTS = {'blocked-port': ('block', 'heal'), 'large-packets': ('tunnel', 'heal'), 'starved': ('starve', 'relieve'),
               'stalled-disk': ('stall', 'relieve'), 'wrong-key': ('revoke', 'relieve')}
NAMED |= {f'{name}-{role}': Case(steps=f'20.5 {begin} {rank}; 50.5 {end}')
          for name, (begin, end) in IMPAIRMENTS.items() for role, rank in (('leader', 'first'), ('follower', 'second'))}

# Faults that make a request wait, repeat or lose its date. Each is played with the stories of the senders. The wrong clocks are
# corrected before an alert of Prometheus expires.
LASTING = f'{FAULT_BEGINS} %s; {FAULT_ENDS} %s'
DISORDERS = {'crowded': LASTING % ('crowd {}', 'relieve'),
             'power-cut': '10.5 kill {}; 10.5 cut_power {}; 16.5 start {}',
             'paused': '18.5 freeze {}; 30.5 thaw {}',
             'clock-ahead': '20.5 clock 600 {}; 30.5 clock 0 {}', 'clock-behind': '20.5 clock -600 {}; 30.5 clock 0 {}',
             'clocks-ahead': '20.5 clock 600; 30.5 clock 0', 'clocks-behind': '20.5 clock -600; 30.5 clock 0',
             'removed-down': f'{FAULT_BEGINS} stop {{}}; 14.5 remove {{}}; 29.5 start {{}}',
             'removed-paused': f'{FAULT_BEGINS} freeze {{}}; 22.5 remove {{}}; 29.5 thaw {{}}'}
# A single server is the only one that its clients can ask, so its faults are short. It is up again before a heartbeat is overdue.
SINGLE_DISORDERS = {name: steps for name, steps in DISORDERS.items() if not name.startswith(('removed', 'clocks'))} | \
    {'crowded': '18.5 crowd {}; 28.5 relieve', 'killed': '10.5 kill {}; 16.5 start {}'}


def list_disorders() -> dict[str, Case]:
    """Returns each of these faults with one, two and three members, on the leader and on a follower."""
    cases = {f'{name}-single': Case(1, steps=steps.replace('{}', 'first'), extras='senders', within=30) for name, steps in SINGLE_DISORDERS.items()}
    for (name, steps), (role, rank), members in product(DISORDERS.items(), (('leader', 'first'), ('follower', 'second')), (2, 3)):
        if '{}' in steps or role == 'leader':
            cases[f'{name}-{role}-{members}'] = Case(members, steps=steps.replace('{}', rank), extras='senders', within=30)
    return cases


# Each single fault with the steps that begin and end it. It lasts longer than the 30 s within which alerts are promised.
SINGLE_FAULTS = {'kill': ('kill {}', 'start {}'), 'stop': ('stop {}', 'start {}'), 'freeze': ('freeze {}', 'thaw {}'),
                 'unfed': ('unfed {}', 'fed {}'), 'narrow-link': ('narrow {} 128', 'heal'), 'clone': ('clone {}', 'heal'),
                 'wrong-clock': ('clock 300 {}', 'clock 0 {}')}
SINGLE_FAULTS |= {step: (step + ' {}', 'heal') for step in ('dark', 'deafen', 'split', 'uplink')}
SINGLE_FAULTS |= {name: (begin + ' {}', end) for name, (begin, end) in IMPAIRMENTS.items()}
UNREACHABLE = ('kill', 'stop', 'freeze', 'unfed', 'dark', 'uplink')     # Clients that know only such a member can offer no data.


def make_table() -> dict[str, Case]:
    """Returns every single fault on the leader and on a follower, with two and three members, and with each kind of clients."""
    table = {}
    roles = (('leader', 'first', 'second'), ('follower', 'second', 'first'))
    for (fault, (begin, end)), (role, struck, other), members in product(SINGLE_FAULTS.items(), roles, (2, 3)):
        case = Case(members, steps=f'{FAULT_BEGINS} {begin}; {FAULT_ENDS} {end}'.replace('{}', struck), within=30,
                    extras='local,senders' + ',filler' * (fault == 'narrow-link'))
        clients = {'all': case, 'subscription': replace(case, feed='subscription'), 'other': replace(case, feed='one', target=other)}
        if fault not in UNREACHABLE:
            clients['struck'] = replace(case, feed='one', target=struck)
        table |= {f'{fault}-{role}-{members}-{name}': row for name, row in clients.items()}
    return table


TABLE = make_table()
DISORDER_CASES = list_disorders()


def pick_row(seed: int) -> Case:
    """Consecutive seeds go through the whole table, in a shuffled order."""
    return replace(Random(0).sample(list(TABLE.values()), len(TABLE))[seed % len(TABLE)], data=seed)


def pick_disorder(seed: int) -> Case:
    """Consecutive seeds go through one, two and three members, and through the faults of each size in a shuffled order."""
    cases = [case for case in DISORDER_CASES.values() if case.members == 1 + seed % 3]
    return replace(Random(0).sample(cases, len(cases))[seed // 3 % len(cases)], data=seed)


def vary_named(random: Random, seed: int) -> Case:
    """Odd seeds play an impairment, and even ones another named case. The stories of the senders need their fault at a fixed time."""
    case = random.choice([case for name, case in NAMED.items()
                          if case.steps and case.extras != 'senders' and name.startswith(tuple(IMPAIRMENTS)) == bool(seed % 2)])
    later = random.uniform(0, 2)
    steps = '; '.join(f'{float(second) + later:.1f} {step}' for second, step in (s.split(maxsplit=1) for s in case.steps.split(';')))
    return replace(case, members=random.choice((2, 3)), steps=steps, data=seed)


def vary_removal(random: Random, seed: int) -> Case:
    """The leader or a follower is removed, is stopped or killed and started again, and stays in its clients' lists."""
    rank, how, down = random.choice(RANKS[:2]), random.choice(('stop', 'kill')), round(random.uniform(FAULT_BEGINS + 4, 45), 1)
    return replace(NAMED['removed'], members=random.choice((2, 3)), feed=random.choice(('list', 'list', 'telegraf', 'subscription')), data=seed,
                   steps=f'{FAULT_BEGINS} remove {rank}; {down} {how} {rank}; {down + random.choice((1, 10)):.1f} start {rank}')


def random_case(seed: int, without: set[str]) -> Case:
    random = Random(seed)
    if seed % 5 == 0 and 'removal' not in without:
        return vary_removal(random, seed)
    if seed % 3 == 0 and 'named' not in without:
        return vary_named(random, seed)
    members = random.choice((2, 3, 3, 5))
    feed = random.choice([feed for feed in ('telegraf', 'subscription', 'balancer') if feed not in without])
    redundancy = random.choice((0, 0, 1, 2) if members > 2 else (0, 0, 0, 1)) * ('redundancy' not in without)
    spare = max(1, (members - 1) // 2) if feed == 'balancer' else (redundancy or members) - 1 or 1
    kinds = {'fill' if kind == 'unfed' else kind for kind in KINDS if kind not in without}
    if redundancy == 1:     # Nothing is promised for several faults.
        kinds -= {'roll', 'all'}
    faults = choose(random, RANKS[:members], feed, LAST, random.randint(1, 4), spare, kinds)
    steps = steps_of(faults[:1] if redundancy == 1 else faults)
    traits = {'skew': random.choice((0, 0, 3)), 'delay': random.choice((0, 0, 20)), 'fill': random.choice((0, 1, 1))}
    return Case(members, redundancy, feed, '; '.join(' '.join(INSTEAD.get(word, str(word)) for word in step) for step in steps),
                data=seed, **{name: 0 if name in without else value for name, value in traits.items()})
