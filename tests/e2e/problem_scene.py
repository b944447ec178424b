"""What a case of problem_cases.py runs in: members whose topic `kapacitor` posts to a sink."""
import contextlib
from collections.abc import Callable
from typing import NamedTuple

from cluster import Cluster, Sink, wait_for


class Case(NamedTuple):
    play: Callable
    members: int
    is_quick: bool


CASES = {}


def case(name, members=1, is_quick=False):
    """Registers the case of a kind of problem. Only quick ones are in `make check`. @requires goes below this decorator.

    A case is a generator that gets a Scene. It calls scene.start(), causes the problem, yields the tags that its alert must
    have, and removes the cause. The first member is asked for the problem, so it must run at the yield and at the end."""
    def register(play):
        CASES[name] = Case(play, members, is_quick)
        return play
    return register


class Scene(contextlib.ExitStack):
    """scene.callback(f) calls f after the test."""

    def __init__(self, build, count):
        super().__init__()
        self.build, self.sink = build, self.open_sink()
        self.cluster = self.enter_context(Cluster(build, ('serverA', 'serverB', 'serverC')[:count]))
        self.members, self.first = self.cluster.members, self.cluster.members[0]

    def open_sink(self, status=200):
        sink = Sink()
        sink.status = status
        self.callback(sink.close)
        return sink

    def start(self):
        self.cluster.start().join()
        self.add_handler('kapacitor', 'ops', self.sink)

    def add_handler(self, topic, name, sink):
        self.first.post(f'/alerts/topics/{topic}/handlers', {'id': name, 'kind': 'post', 'options': {'url': sink.url}})
        for member in self.members:
            wait_for('the handler is known', lambda m=member: m.get(f'/alerts/topics/{topic}/handlers/{name}'))

    def define(self, task, script):
        """On the database to which Member.write() writes."""
        self.first.post('/tasks', {'id': task, 'script': script, 'status': 'enabled', 'dbrps': [{'db': 'machine', 'rp': 'autogen'}]})

    def list_problems(self, name):
        return [problem for problem in self.first.get('/cluster/status')['problem-list'] if problem['name'] == name]

    def list_levels(self, name, tags):
        """Of the notifications about the first alert with this name and these tags."""
        events = [d.event for d in self.sink.all() if d.event['id'].startswith(name + '{')
                  and tags.items() <= d.event['data']['series'][0]['tags'].items()]
        return [event['level'] for event in events if event['id'] == events[0]['id']]
