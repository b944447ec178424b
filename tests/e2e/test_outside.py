#!/usr/bin/env python3
"""Whatever fails outside stops only its own work. Each test lets all parties of outside_parties.py fail in one way, at one server.
Unrelated work must go on, the server must stay ready and name each party as a problem, and the work must resume afterwards.

usage: scripts/isolate test_outside.py BUILD
"""
import concurrent.futures
import functools
import json
import pathlib
import re
import subprocess
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import SOAK, Failed, requires, soak_only, wait_for  # noqa: E402
from endpoint import Endpoint  # noqa: E402
from outside_gates import HOST, LOSES, NAME_SERVER, REFUSES, SILENT, TRICKLES, Gate, NameServer, shut_down  # noqa: E402
from outside_parties import AFTER, BEFORE, DURING, PARTIES, SOURCE, add_batch_task, answer_query  # noqa: E402
from problem_scene import Scene, restart  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
LIMIT_S = 150  # for all parties to be named, or to resume
PAUSE_S = 9  # of unrelated work: less than the time limits for parties
DROP_PACKETS = f'''table ip outside {{ chain input {{ type filter hook input priority 0
    ip daddr {HOST} drop; ip saddr {HOST} drop; ip daddr {NAME_SERVER} drop; }}; }}'''


class Site(Scene):
    """A server that reaches the gates at `host`."""

    def __init__(self, host):
        assert pathlib.Path('/proc/net/route').read_text().count('\n') <= 1, 'this test needs scripts/isolate'
        super().__init__(BUILD, 1)
        self.host, self.phase, self.sections, self.definitions, self.prompts = host, BEFORE, [], [], []
        self.name_server = NameServer()
        self.pool = self.enter_context(concurrent.futures.ThreadPoolExecutor(4))
        resolver = self.first.folder / 'resolv.conf'
        resolver.write_text(f'nameserver {NAME_SERVER}\noptions timeout:{30 if SOAK else 2} attempts:{2 if SOAK else 5}\n')
        self.first.command = lambda command=self.first.command(): [
            'unshare', '--mount', 'sh', '-ec', 'mount --bind "$0" /etc/resolv.conf; exec env no_proxy="*" "$@"', resolver, *command]

    def configure(self, section, settings):
        self.sections += [section, 'enabled = true', *(f'{key} = {json.dumps(value)}' for key, value in settings.items())]

    def open_endpoint(self, respond):
        endpoint = Endpoint(respond)
        self.callback(endpoint.close)
        return endpoint

    def open_http_gate(self, respond):
        gate = Gate(self.open_endpoint(respond).port)
        return gate, f'http://{self.host}:{gate.port}'

    def add_task(self, name, script):
        """Returns a function that reads its latest output."""
        self.definitions.append(('/tasks', {'id': name, 'script': f"{script}|httpOut('o')", 'status': 'enabled',
                                            'dbrps': [{'db': 'machine', 'rp': 'autogen'}]}))
        return lambda: self.first.request('GET', f'/kapacitor/v1/tasks/{name}/o')[1]

    def add_unrelated_work(self):
        hook, file = self.open_sink(), self.first.folder / 'alerts'
        file.touch()
        self.unrelated = {'stream task': self.add_task('stream', f"{SOURCE}|alert().crit(lambda: TRUE).post('{hook.url}').log('{file}')"),
                          'batch task': add_batch_task(self, 'batch', self.open_endpoint(functools.partial(answer_query, self)).url),
                          'HTTP handler': lambda: len(hook.all()), 'log handler': lambda: file.stat().st_size}

    def start(self):
        self.parties = {name: set_up(self) for name, set_up in PARTIES.items()}
        for party in self.parties.values():
            self.callback(party.gate.switch, REFUSES)
        self.add_unrelated_work()
        self.first.config.write_text('\n'.join([self.first.config.read_text(), *self.sections]))
        super().start()
        for path, definition in self.definitions:
            self.first.post(path, definition)
        self.feeder = self.feed(f'm phase="{self.phase}"')

    def begin_phase(self, phase):
        for prompt in self.prompts:
            prompt.result()
        self.phase, self.feeder.lines = phase, lambda: f'm phase="{phase}"'
        self.prompts = [self.pool.submit(party.prompt) for party in self.parties.values()]

    def check_unrelated_work(self):
        ready = self.first.request('GET', '/ready')
        assert ready[0] == 200, ready
        for name, read, before in [(name, read, read()) for name, read in self.unrelated.items()]:
            wait_for(f'the unrelated {name} goes on', lambda r=read, b=before: r() != b, PAUSE_S, every=0.5)

    def wait_for_each(self, what, parties, holds):
        """`holds` gets a party and the text of the problems."""
        began, left = time.monotonic(), dict(parties)
        while left:
            self.check_unrelated_work()
            problems = '\n'.join(f'{p["name"]}: {p["text"]}' for p in self.first.get('/cluster/status')['problem-list'])
            if done := [name for name, party in left.items() if holds(party, problems)]:
                print(f'{what} after {time.monotonic() - began:.0f} s:', *done, flush=True)
            left = {name: party for name, party in left.items() if name not in done}
            if left and time.monotonic() - began > LIMIT_S:
                raise Failed(f'not {what}: {", ".join(left)}\n{problems}')

    def wait_for_work(self):
        self.wait_for_each('working', self.parties, lambda party, _: self.phase in str(party.read_work()))

    def check_failure(self, parties):
        """`make check-all` has no time for the slow problems, and only makes sure that the server is waiting for those parties."""
        self.begin_phase(DURING)
        self.awaited = {name: party for name, party in parties.items() if SOAK or not party.is_slow}
        self.wait_for_each('named', self.awaited, lambda party, problems: re.search(party.problem, problems))
        self.wait_for_each('held', {name: parties[name] for name in parties.keys() - self.awaited}, lambda party, _: party.gate.held)

    def check_recovery(self):
        """`make check-all` closes the dead connections, and so does not wait for time limits."""
        self.phase = AFTER  # Responses change before the gates open, and points afterwards.
        for party in self.parties.values():
            party.gate.switch(None)
            if not SOAK and isinstance(party.gate, Gate):
                shut_down(*party.gate.connections)
        self.begin_phase(AFTER)
        self.wait_for_work()
        self.wait_for_each('cleared', self.awaited, lambda party, problems: not re.search(party.problem, problems))
        assert self.first.stop() == 0, 'the server stops in order'


@requires('namespaces')
class Parties(unittest.TestCase):
    tests_per_part = 1

    def start_site(self, host=HOST):
        site = self.enterContext(Site(host))
        site.start()
        site.begin_phase(BEFORE)
        site.wait_for_work()
        return site

    def fail_all(self, way):
        site = self.start_site()
        parties = {name: party for name, party in site.parties.items() if way in party.ways}
        if way == LOSES:
            subprocess.run(['nft', DROP_PACKETS], check=True)
        for party in parties.values():
            party.gate.switch(way)
        site.check_failure(parties)
        return site

    def test_all_are_silent(self):
        self.fail_all(SILENT).check_recovery()

    @soak_only
    def test_all_refuse(self):
        self.fail_all(REFUSES).check_recovery()

    @soak_only
    def test_all_trickle(self):
        self.fail_all(TRICKLES).check_recovery()

    @requires('namespaces', 'virtual networks')
    @soak_only
    def test_all_lose_their_packets(self):
        site = self.fail_all(LOSES)
        subprocess.run(['nft', 'delete table ip outside'], check=True)
        site.check_recovery()

    @soak_only
    def test_all_need_a_resolver_that_is_silent_at_the_start(self):
        site = self.start_site('party.test')
        site.name_server.switch(SILENT)
        restart(site.first)
        wait_for('the server is ready', lambda: site.first.request('GET', '/ready')[0] == 200)
        site.check_failure({name: party for name, party in site.parties.items() if LOSES in party.ways})
        site.check_recovery()


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
