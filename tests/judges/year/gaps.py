"""Series whose data pause, arrive late or are cut off from their alerts, and the pages that the manual promises for them.

A story is a list of readings for each of its series. The oracle knows one rule, from docs/internals/groups.md: a bad reading
is a new problem if it is the first, or follows a gap in the timestamps of at least an hour and three intervals."""
import random
from typing import NamedTuple

from .clock import HOUR, MINUTE

STEP = 30  # the seconds between two reports
# A series that has paused returns at RETURN, and all recover at RECOVERY. The times are seconds since the story's start.
RETURN, RECOVERY, LENGTH = 68 * MINUTE, 72 * MINUTE, 75 * MINUTE
BAD, GOOD = 99, 1
EXCLUDED_HOST = 'lab'

SOURCE = "stream|from().measurement('{}').groupBy('team', 'host').rare()"
ALERT = """|alert().crit(lambda: {} > 90).id('{{{{ .TaskName }}}}:{{{{ .Tags.host }}}}').stateChangesOnly().topic('ops')"""
LIMIT = ALERT.format('"value"')
# The rules, each of which reads the measurement of its name. `share` and `process` also get points that never pause.
RULES = {
    'share': f"var all = {SOURCE.format('requests')}\n{SOURCE.format('share')}|join(all).as('part', 'all')" + ALERT.format('"part.value"'),
    'process': SOURCE.format('process') + """|where(lambda: "name" == 'db')""" + LIMIT,
    **{name: SOURCE.format(name) + LIMIT for name in ('sensor', 'battery', 'backup')},
}
QUERY_RULE = "batch|query('SELECT last(value) AS value FROM telegraf.autogen.queue').period(1m).every(1m).groupBy('team', 'host')" + LIMIT


class Reading(NamedTuple):
    time: int
    # When the agent delivers the reading, or when a query can first find it.
    delivery: int


class Series(NamedTuple):
    rule: str
    host: str
    # The bad readings.
    readings: list[Reading]

    @property
    def alert(self) -> str:
        return f'{self.rule}:{self.host}'

    def list_problems(self) -> list[int]:
        """Returns when each problem becomes visible. No series here has an interval of more than 20 minutes before a long gap."""
        return [now.delivery for before, now in zip([None, *self.readings], self.readings) if not before or now.time - before.time >= HOUR]

    def make_lines(self, second: int, start: int) -> str:
        """Returns what the agent writes at this second of the story."""
        tags = f'host={self.host},team=web'
        values = [(reading.time, BAD) for reading in self.readings if reading.delivery == second] + [(second, GOOD)] * (second >= RECOVERY)
        steady = {'share': [f'requests,{tags}'], 'process': [f'process,{tags},name=web']}.get(self.rule, [])
        return ''.join([f'{series} value={GOOD} {start + second}\n' for series in steady] +
                       [f'{self.rule},{tags},name=db value={value} {start + time}\n' for time, value in values])


def make_readings(pause: range = range(0), delay: range = range(0)) -> list[Reading]:
    """Returns bad readings until the recovery. Those in `pause` are missing, and those in `delay` arrive at its end."""
    return [Reading(time, delay.stop if time in delay else time) for time in range(0, RECOVERY, STEP) if time not in pause]


def make_story(chance: random.Random, name: str) -> list[Series]:
    def choose_span(shortest: int, longest: int) -> range:
        return range(6 * MINUTE, (6 + chance.randint(shortest, longest)) * MINUTE)
    outage = range(3 * MINUTE, RETURN)
    irregular = [reading for reading in make_readings() if reading.time % (20 * MINUTE) == 0 or chance.random() < 0.1]
    kinds = {
        'cut': make_readings(outage),
        'brief': make_readings(choose_span(6, 50)),
        'irregular': irregular,
        'buffered': make_readings(delay=choose_span(6, 62)),
    }
    story = [Series(rule, f'{kind}{name}', readings) for rule in ('share', 'process', 'sensor') for kind, readings in kinds.items()
             if (rule, kind) != ('share', 'buffered')]  # A join does not wait that long for one of its sides.
    # The buffer of this agent is full after a minute.
    story.append(Series('sensor', f'overflowed{name}', make_readings(range(7 * MINUTE, RETURN), range(6 * MINUTE, RETURN))))
    return story + [Series('battery', f'{kind}{name}', kinds[kind]) for kind in ('cut', 'brief')]
