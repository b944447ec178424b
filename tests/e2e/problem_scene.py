"""What a case of problem_cases.py runs in: members whose topic `kapacitor` posts to a sink."""
import contextlib
import os
from collections.abc import Callable
from typing import NamedTuple

from cluster import Cluster, Feeder, Sink, wait_for


class Case(NamedTuple):
    play: Callable
    members: int
    is_quick: bool


CASES = {}


def case(name, members=1, is_quick=False):
    """Registers the case of a kind of problem. Only quick ones are in `make check-all`. @requires goes below this decorator.

    A kind with several causes has a case for each, named KIND_cause.

    A case is a generator that gets a Scene. It calls scene.start(), causes the problem, yields the tags that its alert must
    have, and removes the cause. The first member is asked for the problem, so it must run at the yield and at the end."""
    def register(play):
        CASES[name] = Case(play, members, is_quick)
        return play
    return register


def edit_config(member, old, new):
    member.config.write_text(member.config.read_text().replace(old, new))


def restart(member):
    member.stop()
    member.start()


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

    def feed(self, lines):
        feeder = Feeder([self.first], lambda: lines, 0.5)
        self.callback(feeder.stop)
        return feeder

    def preload(self, member, library, *variables):
        """From the member's next start."""
        options = f'ASAN_OPTIONS={os.environ.get("ASAN_OPTIONS", "")}:verify_asan_link_order=0:symbolize=0'
        member.command = lambda command=member.command(): ['env', f'LD_PRELOAD={library}', options, *variables, *command]

    def allow_impairment(self, member, name):
        """Returns the file that turns on this impairment of impairments.c."""
        self.preload(member, self.build / 'tests/e2e/libimpairments.so', f'KAP_IMPAIRMENTS={member.folder}')
        return member.folder / name

    def list_problems(self, name):
        return [problem for problem in self.first.get('/cluster/status')['problem-list'] if problem['name'] == name]

    def list_levels(self, name, tags):
        """Of the notifications about the first alert with this name and these tags."""
        events = [d.event for d in self.sink.all() if d.event['id'].startswith(name + '{')
                  and tags.items() <= d.event['data']['series'][0]['tags'].items()]
        return [event['level'] for event in events if event['id'] == events[0]['id']]
