"""What make_sample and test_upgrade.py share: the services of a sample's site, its clock, and the lists that must outlast an upgrade.

A sample is the archive RELEASE.tar.xz in this folder. It has a folder for each of the SITES, with the data directory of each member
and `facts.json`. That file says what the release has listed and sent. The folder `stopped` also has `backup.db`.
"""
import contextlib
import json
import pathlib
import random
import subprocess
import time

from alerts_of_all_sources import Site
from cluster import Cluster, Member, Sink
from kafka_broker import Broker
from twilio_service import Twilio

FOLDER = pathlib.Path(__file__).resolve().parent
FAKETIME = next(pathlib.Path('/usr/lib').glob('*/faketime/libfaketimeMT.so.1'), 'the library of the package faketime')
# The members of each site. A single server was stopped, another was killed, and a cluster was stopped member by member.
SITES = {'stopped': ('server',), 'killed': ('server',), 'cluster': ('serverA', 'serverB', 'serverC')}
# The tasks with state have got a point for each second from FIRST_POINT to before NEXT_POINT. The clock of the servers began then.
FIRST_POINT, NEXT_POINT = 1700000000, 1700000077
PASSWORD = 'a-password-for-tests'


def make_points(first, end):
    """Returns the same lines for the same seconds, in whichever pieces they are asked for."""
    lines = []
    for at in range(first, end):
        rng = random.Random(at)
        for group in 'abc':
            host, v, f, w = (int(rng.random() * limit) for limit in (3, 8, 99, 99))  # Only random() is the same in each Python.
            lines += [f'm,g={group},host=h{host} v={v}i,f={f}.5,s="t{v}" {at}\n', f'k,g={group} w={w} {at}\n']
    return ''.join(lines)


def read_rows(member, path, key, fields):
    """Returns the rows of a list of the API, with only these fields. Each row is a string, so that the result can be a set."""
    return {json.dumps([row.get(field) for field in fields], sort_keys=True) for row in member.get(path)[key]}


class SampleSite(contextlib.ExitStack):
    """Members that are not started yet, and their services. `release` is the version that has made the data, as a tuple.

    The members' clock begins at `now`. If that is None, they have the real one."""

    def __init__(self, build, release, names, now, ports=None):
        super().__init__()
        self.release, self.clock_offset = release, 0 if now is None else int(now - time.time())
        sources = ['Task', 'Posted'] + ['PrometheusRule'] * self.has(0, 4) + ['Opsgenie', 'Heartbeat', 'ByHand'] * self.has(0, 6)
        responses = ['escalating', 'acknowledged', 'closed'] + ['handed'] * self.has(0, 3)
        self.alerts = self.own(Site(self.read_clock, sources, responses, has_people=self.has(0, 2)))
        self.sinks = {name: self.own(Sink()) for name in ('plain', 'down', 'refusing')}
        self.twilio, self.broker = self.own(Twilio()), self.own(Broker())
        self.cluster = self.enter_context(Cluster(build, ()))
        self.cluster.ends_by_kill = False  # libfaketime would leave its files in /dev/shm.
        self.members = self.cluster.members
        for name, own_ports in zip(names, ports or [None] * len(names)):
            self.members.append(Member(build, self.cluster.folder, name, ports=own_ports))
        if now is not None:
            self.shift_clocks()
        self.configure()

    def shift_clocks(self):
        """The library is compiled here, because the build of an earlier release does not have it."""
        library = self.cluster.folder / 'timed_wait.so'
        subprocess.run(['cc', '-shared', '-fPIC', '-o', library, FOLDER / 'timed_wait.c'], check=True)
        for member in self.members:
            member.preload(f'{FAKETIME}:{library}', f'FAKETIME={self.clock_offset:+d}s', 'FAKETIME_DONT_FAKE_MONOTONIC=1',
                           'FAKETIME_FORCE_MONOTONIC_FIX=0')

    def has(self, *version):
        """Returns whether the release has the features of that version."""
        return self.release >= version

    def own(self, service):
        return self.enter_context(contextlib.closing(service))

    def read_clock(self):
        return time.time() + self.clock_offset

    def configure(self, call_interval='1s', needs_login=False):
        config = self.alerts.config + ''.join(f'[[httppost]]\nendpoint = "{name}"\nurl = "{sink.url}"\n' for name, sink in self.sinks.items())
        config += '[alert]\nsingle-messages = 0\n'  # The people expect a message for each alert.
        # No point reaches the tasks that publish by MQTT, so nothing has to understand it at this address.
        config += f'[[mqtt]]\nenabled = true\nname = "mqtt"\ndefault = true\nurl = "tcp://127.0.0.1:{self.sinks["refusing"].port}"\n'
        if self.has(0, 4):
            config += self.broker.make_config().replace('"machine"', '"kafka"')
        if self.has(0, 5):
            config += f'{self.twilio.config}call-interval = "{call_interval}"\n'
        for member in self.members:
            member.write_config(config)
            keys = f'  console-url = "{member.url}"\n' * self.has(0, 5) + '  auth-enabled = true\n' * needs_login
            member.config.write_text(member.config.read_text().replace('[http]\n', f'[http]\n{keys}'))

    def write(self, lines, precision='n', members=None):
        for member in members or self.members:
            member.write(lines, precision=precision)

    def send_to_kafka(self, value, at):
        """The task `kafka` adds up the values."""
        self.broker.send(f'counted v={value} {at}000000000', age=time.time() - at)
