"""What the cluster of `make run` has to show: a day of invented hosts, a rule, an incident, a silence and a schedule.

The database is `sample`, and all other names begin with it.
"""
import math
import random
import time

from cluster import Feeder, Member, Sink, wait_for
from telegraf import Host

DATABASE = 'sample'
DAY_S, STEP_S = 86400, 60
PEOPLE = ('sample-ann', 'sample-ben', 'sample-eva')

# The form "Above or below a limit" of the page writes this script, so the page shows the rule as that form.
RULE = '''dbrp "sample"."autogen"

// Warning above
var warn = 80.0

// Critical above
var crit = 95.0

stream
    |from()
        .measurement('cpu')
        .where(lambda: isPresent("usage_user") AND "cpu" == 'cpu-total')
        .groupBy('host', 'site')
    |alert()
        .id('{{ .TaskName }}:{{ index .Tags "host" }}:{{ index .Tags "site" }}')
        .message('{{ index .Tags "host" }}:{{ index .Tags "site" }}: usage_user is {{ index .Fields "usage_user" | printf "%.1f" }}')
        .warn(lambda: "usage_user" > warn)
        .crit(lambda: "usage_user" > crit)
        .stateChangesOnly()
        .topic('sample')
'''


class Samples:
    """The web servers of one site have been overloaded for some minutes. The past has peaks, a filling disk and a burst of errors."""

    def __init__(self, members: list[Member]):
        self.members, self.began_s, self.random = members, time.time(), random.Random(1)
        self.hosts = [Host(f'sample-{name}', site=site) for site, names in (('north', 'web-1 web-2 web-3'), ('south', 'web-4 db-1 db-2'),
                                                                            ('west', 'mail-1')) for name in names.split()]
        self.sink, self.feeder = Sink(), None

    def lines(self, time_s: float) -> str:
        age_min = (self.began_s - time_s) / 60
        daily = math.sin(2 * math.pi * time_s / DAY_S)
        text = ''
        for i, host in enumerate(self.hosts):
            busy = 30 + 3 * i + 15 * daily
            if (age_min + 97 * i) % 610 < 4 + 3 * i and age_min > 30:
                busy = 83 + 2 * i
            if i < 3 and age_min < 10:
                busy = 97.5
            host.cores = [busy + self.random.uniform(-1.5, 1.5) for _ in host.cores]
            host.memory = 50 + 4 * i + 5 * daily
            host.disk = 85 - 0.1 * min(max(age_min, 0), 300) if host.name == 'sample-db-1' else 35 + 3 * i
            host.connections = int(200 + 80 * daily)
            has_errors = i == 3 and 400 < age_min < 420
            host.errors_per_s, host.drops_per_s = (30, 80) if has_errors else (0, 0.5)
            text += host.collect(time_s) + host.syslog(time_s, 'err' if has_errors else 'info')
        return text

    def write(self, lines: str) -> None:
        for member in self.members:
            member.write(lines, db=DATABASE)

    def define(self) -> None:
        first = self.members[0]
        hook = {'kind': 'post', 'options': {'url': self.sink.url}}
        for person in PEOPLE:
            first.post('/oncall/people', {'id': person, 'contacts': [hook]})
        first.post('/oncall/schedules', {'id': 'sample', 'rotations': [{'people': PEOPLE, 'change': 'mon,thu 09:00', 'from': '2024-01-01'}],
                                         'steps': [{'notify': 'on-call'}, {'notify': 'next', 'after': '15m'},
                                                   {'notify': 'everybody', 'after': '1h'}]})
        first.post('/alerts/topics/sample/handlers', {'id': 'sample-chat', **hook})
        first.post('/alerts/topics/sample/handlers', {'id': 'sample-pager', 'kind': 'oncall', 'options': {'schedule': 'sample'}})
        first.post('/alerts/silences', {'matchers': [{'name': 'host', 'value': 'sample-db-2'}], 'duration': '8h', 'author': PEOPLE[1],
                                        'comment': 'sample: maintenance'})
        first.post('/tasks', {'id': 'sample_cpu', 'type': 'stream', 'script': RULE, 'status': 'enabled', 'note': 'a sample'})
        for member in self.members:
            wait_for('the sample rule runs', lambda m=member: m.get('/tasks/sample_cpu')['executing'])

    def start(self) -> None:
        """Returns when the incident is open and somebody has been notified."""
        for hour_s in range(int(self.began_s) - DAY_S, int(self.began_s), 3600):
            self.write(''.join(self.lines(time_s) for time_s in range(hour_s, hour_s + 3600, STEP_S)))
        self.define()
        self.write(self.lines(time.time()))
        self.feeder = Feeder([self], lambda: self.lines(time.time()), every=10)
        wait_for('the sample incident', lambda: any(row['count'] == 3 for row in self.members[0].get('/alerts/events?fold=incident')['events']))
        wait_for('a notification of the sample incident', self.sink.all)

    def stop(self) -> None:
        if self.feeder:
            self.feeder.stop()
        self.sink.close()
