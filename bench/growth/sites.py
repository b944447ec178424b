"""The sites of the growth benchmark: their definitions, their points, and the notifications that they must send.

Alert number N is that of the host hN. Hosts stand in racks of 20, and are dealt out to the tasks and to the services.
"""
import dataclasses
import json
from collections.abc import Callable, Iterator
from pathlib import Path

from receiver import Notification

RACK_HOSTS = 20
MATCHING_SILENCES = 10  # The other silences are for hosts without alerts, so that all sizes send the same notifications.
RULE = '''dbrp "machine"."autogen"
stream|from().measurement('{name}').groupBy(*)
    |alert().id('{{{{ .TaskName }}}}:{{{{ .Tags.host }}}}').crit(lambda: "v" > 1).stateChangesOnly().topic('{topic}')
'''
GROUP_RULES = 10  # of each group of Prometheus rules
PAST_HOSTS, PAST_GAP_S = 300, 147  # The past has one warning in this time, so that it has no quiet hour.


@dataclasses.dataclass(frozen=True)
class Site:
    alerts: int = 2000
    tasks: int = 1
    topics: int = 1
    handlers: int = 1  # of each topic. If there are several, each has a `match` for one service.
    has_one_destination: bool = False
    deliver: str = 'all'  # Chats and mail have 'newest', which makes the server keep more state.
    is_combined: bool = False  # Bursts for handlers with 'newest' become one message, as by default.
    grouped_topics: int = 0  # The handlers of the first so many topics send one message for each rack.
    people: int = 0  # If there are any, each handler pages a schedule of its own.
    people_in_schedule: int = 1
    inhibitions: int = 0  # Each mutes the hosts of one service while the switch of their rack is down.
    silences: int = 0
    recurring_silences: int = 0
    consoles: int = 1
    prometheus_rules: int = 0  # They find no alerts.
    past_incidents: int = 0
    times_single_actions: bool = False  # A new page, and a command for one alert, must cost about the same at both sizes.

    def count_services(self) -> int:
        return max(self.handlers, self.inhibitions)

    def get_topic(self, host: int) -> str:
        return f'ops{host % self.tasks % self.topics}'

    def get_event_id(self, host: int) -> str:
        return f'm{host % self.tasks}:h{host}'

    def list_failed_racks(self) -> range:
        return range(0, self.alerts // RACK_HOSTS if self.inhibitions else 0, 2)

    def is_muted(self, host: int) -> bool:
        is_inhibited = host // RACK_HOSTS in self.list_failed_racks() and host % self.count_services() < self.inhibitions
        return is_inhibited or host < min(max(self.silences, self.recurring_silences), MATCHING_SILENCES)

    def list_people(self, schedule: int) -> list[str]:
        return [f'p{(schedule * self.people_in_schedule + i) % self.people}' for i in range(self.people_in_schedule)]

    def get_destination(self, topic: str, handler: int) -> str:
        return topic if self.has_one_destination else f'{topic}-{handler}'

    def list_notifications(self, is_firing: bool) -> set[Notification]:
        """Returns what must arrive when all alerts begin or end."""
        def list_destinations(host: int) -> list[str]:
            handler = host % self.count_services() % self.handlers
            return self.list_people(handler) if self.people else [self.get_destination(self.get_topic(host), handler)]

        return {Notification(destination, f'h{host}', is_firing)
                for host in range(self.alerts) if not self.is_muted(host) for destination in list_destinations(host)}

    def list_host_lines(self, value: int) -> list[str]:
        services = self.count_services()
        return [f'm{host % self.tasks},host=h{host},rack=r{host // RACK_HOSTS},service=s{host % services} v={value}\n'
                for host in range(self.alerts)]

    def list_switch_lines(self, value: int) -> list[str]:
        return [f'switch,host=switch{rack},rack=r{rack} v={value}\n' for rack in self.list_failed_racks()]

    def list_past_lines(self, now_s: int) -> list[str]:
        return [f'page,host=past{i % PAST_HOSTS} v={value} {(now_s - PAST_GAP_S * i + after_s) * 10 ** 9}\n'
                for i in range(self.past_incidents, 0, -1) for value, after_s in ((1, 0), (0, 30))]

    def list_expressions(self) -> list[str]:
        return [f'metric{i} > 1' for i in range(self.prometheus_rules)]

    def list_paging_files(self, url: str) -> Iterator[tuple[str, object]]:
        """The task "page" pages a person for a critical alert. Its warnings make the past incidents."""
        yield 'tasks/page.tick', RULE.format(name='page', topic='page').replace('.crit(', '.warn(lambda: "v" > 0).crit(')
        yield 'people/pager.json', {'contacts': [{'kind': 'post', 'options': {'url': url + 'pager'}}]}
        yield 'schedules/page.json', {'rotations': [{'people': ['pager'], 'change': 'mon 09:00', 'from': '2020-01-06'}],
                                      'steps': [{'notify': 'on-call'}, {'notify': 'everybody', 'after': '12h'}]}
        yield 'handlers/page.json', {'topic': 'page', 'id': 'page', 'kind': 'oncall', 'match': 'level=critical', 'options': {'schedule': 'page'}}

    def list_silences(self) -> Iterator[dict[str, object]]:
        """Yields the silences that are added through the API. Every other one has a regular expression."""
        for i in range(self.silences):
            host = f'h{i}' if i < MATCHING_SILENCES else f'spare{i}'
            matcher = {'name': 'host', 'value': f'{host}(-.*)?', 'isRegex': True} if i % 2 else {'name': 'host', 'value': host}
            yield {'matchers': [matcher], 'duration': '1d', 'author': 'ann', 'comment': 'maintenance'}

    def make_handler(self, topic: str, number: int, url: str) -> dict[str, object]:
        handler: dict[str, object] = {'topic': topic, 'id': f'h{number}'}
        if self.handlers > 1:
            handler['match'] = f'''"service" == 's{number}\''''
        if self.people:
            return handler | {'kind': 'oncall', 'options': {'schedule': f's{number}'}}
        options = {'url': url + self.get_destination(topic, number)}
        if topic in map(self.get_topic, range(self.grouped_topics)):
            handler['group'] = {'by': ['rack'], 'wait': '2s', 'interval': '5s'}
            options['format'] = 'alertmanager'
        return handler | {'kind': 'post', 'deliver': self.deliver, 'options': options}

    def list_files(self, url: str) -> Iterator[tuple[str, object]]:
        """Yields the path and the content of each file for `kapacitor apply`. Notifications go to paths below `url`."""
        for name in 'probe', 'switch':
            yield f'tasks/{name}.tick', RULE.format(name=name, topic=name)
            yield f'handlers/{name}.json', {'topic': name, 'id': name, 'kind': 'post', 'options': {'url': url + name}}
        if self.times_single_actions:
            yield from self.list_paging_files(url)
        rules = [{'alert': f'Rule{i}', 'expr': expression} for i, expression in enumerate(self.list_expressions())]
        for first in range(0, len(rules), GROUP_RULES):
            yield f'rules/r{first}.yml', {'groups': [{'name': f'g{first}', 'rules': rules[first:first + GROUP_RULES]}]}
        for i in range(self.tasks):
            yield f'tasks/m{i}.tick', RULE.format(name=f'm{i}', topic=self.get_topic(i))
        for topic in map(self.get_topic, range(self.topics)):
            for i in range(self.handlers):
                yield f'handlers/{topic}-{i}.json', self.make_handler(topic, i, url)
        for i in range(self.people):
            yield f'people/p{i}.json', {'contacts': [{'kind': 'post', 'options': {'url': f'{url}p{i}'}}]}
        for i in range(self.handlers if self.people else 0):
            # A second step would notify the only person of a schedule again. The last step keeps the alerts escalating until the end of the run.
            second_steps = [{'notify': 'everybody', 'after': '2s'}] if self.people_in_schedule > 1 else []
            steps = [{'notify': 'on-call'}, *second_steps, {'notify': 'everybody', 'after': '12h'}]
            yield f'schedules/s{i}.json', {'rotations': [{'people': self.list_people(i), 'change': 'mon 09:00', 'from': '2020-01-06'}],
                                           'steps': steps}
        for i in range(self.inhibitions):
            yield f'inhibitions/i{i}.json', {'source': ['alertname="switch"'], 'target': [f'service="s{i}"'], 'equal': ['rack']}
        for i in range(self.recurring_silences):
            pattern, window = (f'[h]{i}', '00:00-24:00') if i < MATCHING_SILENCES else (f'backup{i}-*', 'mon-sat 01:00-23:00')
            yield f'silences/r{i}.json', {'tags': {'host': pattern}, 'windows': window, 'zone': 'Europe/Berlin', 'comment': 'backup'}

    def write_files(self, folder: Path, url: str) -> None:
        for name, content in self.list_files(url):
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / name).write_text(content if isinstance(content, str) else json.dumps(content))


@dataclasses.dataclass(frozen=True)
class Dimension:
    size: int  # the smaller of its two sizes
    make_site: Callable[[int], Site]


DIMENSIONS = {
    'tasks': Dimension(500, lambda n: Site(alerts=5000, tasks=n)),
    'alerts': Dimension(5000, lambda n: Site(alerts=n, times_single_actions=True)),
    'escalating-alerts': Dimension(5000, lambda n: Site(alerts=n, people=2, people_in_schedule=2)),
    'grouped-alerts': Dimension(5000, lambda n: Site(alerts=n, grouped_topics=1)),
    'inhibited-alerts': Dimension(5000, lambda n: Site(alerts=n, inhibitions=1)),
    'handlers-of-one-url': Dimension(200, lambda n: Site(handlers=n, has_one_destination=True)),
    'handlers': Dimension(200, lambda n: Site(handlers=n, deliver='newest')),
    'topics': Dimension(200, lambda n: Site(topics=n, tasks=n)),
    'silences': Dimension(200, lambda n: Site(silences=n)),
    'recurring-silences': Dimension(200, lambda n: Site(recurring_silences=n)),
    'inhibitions': Dimension(200, lambda n: Site(inhibitions=n)),
    'people': Dimension(20, lambda n: Site(alerts=500, handlers=10, people=n, people_in_schedule=n // 10)),
    'schedules': Dimension(20, lambda n: Site(handlers=n, people=20)),
    'consoles': Dimension(20, lambda n: Site(consoles=n)),
    # In these, a second dimension grows with the alerts. A cost that is the product of both is then 100 times as high.
    'alerts-and-tasks': Dimension(3500, lambda n: Site(alerts=n, tasks=n // 10, deliver='newest', is_combined=True)),
    'alerts-and-topics': Dimension(3500, lambda n: Site(alerts=n, tasks=n // 20, topics=n // 20, deliver='newest', is_combined=True)),
    'alerts-and-silences': Dimension(3500, lambda n: Site(alerts=n, silences=n // 20)),
    'groups-and-tasks': Dimension(3500, lambda n: Site(alerts=n, tasks=n // 10, grouped_topics=1)),
    'escalations-and-tasks': Dimension(3500, lambda n: Site(alerts=n, tasks=n // 10, people=2, people_in_schedule=2)),
    'large-site': Dimension(5000, lambda n: Site(alerts=n, prometheus_rules=n * 3 // 50, grouped_topics=1, past_incidents=n // 3,
                                                 times_single_actions=True)),
}

# The short form, on counted instructions. To save time, each site grows in several dimensions whose costs must only add up.
SHORT_DIMENSIONS = {
    'alerts-and-tasks': Dimension(80, lambda n: Site(alerts=n, tasks=n // 4, topics=n // 4, people=2, people_in_schedule=2,
                                                     inhibitions=1, silences=n // 8, recurring_silences=n // 8)),
    'messages-and-tasks': Dimension(80, lambda n: Site(alerts=n, tasks=n // 4, topics=2, grouped_topics=1, deliver='newest',
                                                       is_combined=True)),
    'handlers-and-inhibitions': Dimension(12, lambda n: Site(alerts=40, handlers=n, has_one_destination=True, deliver='newest',
                                                             inhibitions=n)),
}
