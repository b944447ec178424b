"""Chooses what happens in each week of the year, and to which host."""
import datetime
import random
from typing import NamedTuple

from .clock import WEEK

# The kinds of events, and their numbers in 52 weeks. Events of one week are played in this order.
EVENTS_A_YEAR = {'nightly': 2, 'restart': 4, 'outage': 13, 'late-answer': 4, 'refill': 2, 'replacement': 12, 'memory': 2, 'unit': 4, 'volume': 2,
                 'team-change': 4, 'edit': 1, 'gaps': 4, 'breakdown': 4, 'autoscaling': 3}
TEAMS = ('db', 'web')
FIRST_HOSTS = {f'{team}{number}': team for team in TEAMS for number in range(15)}
# Weeks begin on Tuesday, so the change of shift on Monday never falls into a planted problem. Hosts report 15 s after each half
# minute, well apart from the moments at which host_silent counts them. The date is later than any real date of a file.
START = datetime.datetime(2050, 1, 4, 10, 0, 15, tzinfo=datetime.UTC).timestamp()


class Event(NamedTuple):
    week: int
    kind: str
    host: str = ''


def describe_time(moment: float) -> str:
    """Returns the week, and the time as the members' logs have it."""
    return f'week {int((moment - START) // WEEK) + 1} ({datetime.datetime.fromtimestamp(moment, datetime.UTC):%Y-%m-%dT%H:%M:%S})'


def shuffle_hosts(chance: random.Random) -> list[str]:
    """Returns the first hosts with the teams in turn, so that each kind of event meets both ways of paging."""
    teams = [[name for name in FIRST_HOSTS if FIRST_HOSTS[name] == team] for team in chance.sample(TEAMS, len(TEAMS))]
    for names in teams:
        chance.shuffle(names)
    return [name for pair in zip(*teams) for name in pair]


def make_plan(seed: int, weeks: int) -> list[Event]:
    """Returns the events in their order. Apart from outages, late answers, breakdowns and refills, no host has two events."""
    chance = random.Random(seed)
    counts = {kind: max(1, round(number * weeks / 52)) for kind, number in EVENTS_A_YEAR.items()}
    spare_hosts = shuffle_hosts(chance)
    all_weeks = range(1, weeks + 1)
    plan = []

    # The events that may need all of the patience share one week in each quarter, which keeps the run short.
    quarter = weeks // counts['team-change']
    long_weeks = [number * quarter + chance.randint(1, quarter - 2) for number in range(counts['team-change'])]
    plan += [Event(week, 'unit', spare_hosts.pop()) for week in long_weeks]
    for week in long_weeks:
        moved_host = spare_hosts.pop()
        plan.append(Event(week, 'team-change', moved_host))
        plan.append(Event(chance.randint(week + 1, weeks), 'outage', moved_host))
    for week in chance.sample(long_weeks, counts['volume']):
        host = spare_hosts.pop()
        plan.append(Event(week, 'volume', host))
        plan.append(Event(chance.randint(week + 2, weeks), 'refill', host))

    # The edit concerns every host. It comes in the last quarter, so that its faults cannot hide those of the whole year.
    plan.append(Event(long_weeks[-1], 'edit'))

    for kind in ('replacement', 'memory'):
        plan += [Event(week, kind, spare_hosts.pop()) for week in chance.sample(all_weeks, counts[kind])]
    other_outages = max(1, counts['outage'] - len(long_weeks))
    plan += [Event(week, 'outage', chance.choice(spare_hosts)) for week in chance.sample(all_weeks, other_outages)]
    plan += [Event(week, 'restart') for week in chance.sample(all_weeks, counts['restart'])]
    plan += [Event(week, 'autoscaling') for week in chance.sample(all_weeks, counts['autoscaling'])]
    with_schedule = [host for host in spare_hosts if FIRST_HOSTS[host] == 'db']
    plan += [Event(week, 'late-answer', chance.choice(with_schedule)) for week in chance.sample(all_weeks, counts['late-answer'])]
    plan += [Event(week, 'breakdown', chance.choice(spare_hosts)) for week in long_weeks]
    plan += [Event(week, 'gaps') for week in long_weeks]
    plan += [Event(week, 'nightly') for week in chance.sample(all_weeks[:-1], counts['nightly'])]
    return sorted(plan, key=lambda event: (event.week, list(EVENTS_A_YEAR).index(event.kind)))
