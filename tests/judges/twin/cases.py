"""What is tried: a cluster, a feed and faults. A seed stands for one case, always the same."""
from dataclasses import dataclass, fields
from random import Random

from faults import RANKS, choose, steps_of

KINDS = ('kill', 'stop', 'freeze', 'dark', 'deafen', 'split', 'part', 'roll', 'all', 'unfed')
TRAITS = ('redundancy', 'balancer', 'subscription', 'fill', 'skew', 'delay')
INSTEAD = {'fill': 'unfed', 'free': 'fed'}      # no disk gets full here
LAST = 60       # the tick by which all faults are over


@dataclass(frozen=True)
class Case:
    members: int = 3
    redundancy: int = 0         # [cluster] task-redundancy
    feed: str = 'telegraf'      # telegraf, subscription or balancer, as in the rig
    steps: str = ''             # '20 kill first; 30 start first': second, and a step of the rig
    interval: int = 1           # seconds between points
    skew: float = 0             # the members' clocks are right, so many seconds ahead, as many behind, and so on in turn
    delay: int = 0              # milliseconds from one member to another
    fill: int = 1               # [task] fill
    data: int = 1               # seed of the values

    def __str__(self) -> str:
        """As the command line takes it."""
        changed = [(f.name, getattr(self, f.name)) for f in fields(self) if getattr(self, f.name) != f.default]
        return ' '.join(f'--{name} {value!r}' if name == 'steps' else f'--{name} {value}' for name, value in changed)

    def schedule(self) -> list[list]:
        steps = [step.split() for step in self.steps.split(';') if step.strip()]
        return [[float(word) if word[0].isdigit() else word for word in step] for step in steps]


def random_case(seed: int, without: set[str]) -> Case:
    random = Random(seed)
    members = random.choice((2, 3, 3, 5))
    feed = random.choice([feed for feed in ('telegraf', 'subscription', 'balancer') if feed not in without])
    redundancy = random.choice((0, 0, 1, 2) if members > 2 else (0, 0, 0, 1)) * ('redundancy' not in without)
    spare = max(1, (members - 1) // 2) if feed == 'balancer' else (redundancy or members) - 1 or 1
    kinds = {'fill' if kind == 'unfed' else kind for kind in KINDS if kind not in without}
    steps = steps_of(choose(random, RANKS[:members], feed, LAST, random.randint(1, 4), spare, kinds))
    traits = {'skew': random.choice((0, 0, 3)), 'delay': random.choice((0, 0, 20)), 'fill': random.choice((0, 1, 1))}
    return Case(members, redundancy, feed, '; '.join(' '.join(INSTEAD.get(word, str(word)) for word in step) for step in steps),
                data=seed, **{name: 0 if name in without else value for name, value in traits.items()})
