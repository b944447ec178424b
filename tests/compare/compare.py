#!/usr/bin/env python3
"""Runs random TICKscripts on this server and on Kapacitor 1.5.7 and compares what both send. Loopback only.

    compare.py --reference /path/to/kapacitord --seed 7 --cases 1000
    compare.py --reference /path/to/kapacitord --repeat build/compare/7_12.json

A case that differs is shrunk and written to build/compare: SEED_N.txt to read, SEED_N.json to repeat.
"""
import argparse
import asyncio
import collections
import json
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import time
from typing import Any

from cases import Maker
from differences import Difference, Reason, begins, close, compare, first, meant, parsed, seen_in_case
from scripts import S, Case, line, script
from servers import Server, stamp
from shrink import smaller

HERE = pathlib.Path(__file__).resolve().parent
BUILD = HERE.parents[1] / 'build'
SIDELOAD = {
    'default.yml': 'limit: 2.5\nsize: 4\n', 'x.yml': 'limit: 10\nteam: rot\n"on": false\n', 'y.yml': 'size: 1\nteam: a b\n'}
ANSWER = tuple[int, Any]
Sent = dict[str, list[bytes]]  # by sink


class Run:
    """One run of a case on both servers, under a name of its own."""

    def __init__(self, servers: tuple[Server, Server], case: Case, name: str, patience: float) -> None:
        self.servers, self.case, self.name, self.patience = servers, case, name, patience
        self.script, self.given = script(case)
        self.undo: list[str] = []

    async def both(self, method: str, path: str, body: dict[str, Any] | None = None) -> tuple[ANSWER, ANSWER]:
        text = json.dumps(body) if body else ''
        ours, theirs = await asyncio.gather(*(s.call(method, path, self.filled(s, text)) for s in self.servers))
        return ours, theirs

    def filled(self, server: Server, text: str) -> bytes:
        sink = f'http://127.0.0.1:{server.port + 1}/sink/{self.name}'
        return text.replace('%SINK%', sink).replace('%C%', self.name).replace('%FILES%', f'{server.shared}/sideload').encode()

    async def create(self, path: str, name: str, body: dict[str, Any]) -> Difference | None:
        """Defines something, which must succeed on both servers or fail with the same error."""
        answers = await self.both('POST', path, {**body, 'id': name})
        self.undo.insert(0, f'{path}/{name}'.replace('%C%', self.name))
        ours, theirs = (re.sub(r'127.0.0.1:\d+', 'HOST', str(a[1].get('error', ''))) if a[0] != 200 else '' for a in answers)
        if not ours and not theirs:
            return None
        kind = 'error' if ours and theirs else 'refused by ours' if ours else 'refused by the reference'
        return Difference('refused' if ours == theirs else kind, path, ours, theirs)

    async def define(self) -> Difference | None:
        case, stream = self.case, self.case['mode'] != 'batch'
        for handler in case['handlers']:
            path = f"/alerts/topics/{handler['topic']}/handlers".replace('%C%', self.name)
            body = {'kind': handler['kind'], 'options': handler['options'], 'match': handler['match']}
            if failed := await self.create(path, handler['id'], body):
                return failed
        if 'kapacitorLoopback' in self.script:
            await self.create('/tasks', '%C%-loop', {
                'type': 'stream', 'status': 'enabled', 'dbrps': [{'db': '%C%', 'rp': 'far'}],
                'script': "stream|from().groupBy('h')|httpPost('%SINK%/looped')"})
        kind = {'type': 'stream' if stream else 'batch', 'script': self.script}
        if case['variables'] == 'template':
            if failed := await self.create('/templates', '%C%', kind):
                return failed
            kind = {'template-id': '%C%'}
        return await self.create('/tasks', '%C%', {
            **kind, 'status': 'enabled' if case['mode'] == 'stream' else 'disabled', 'dbrps': [{'db': '%C%', 'rp': 'rp'}],
            'vars': self.given})

    async def write(self) -> Difference | None:
        lines, path = [line(p) for p in self.case['data']], f'/write?db={self.name}&rp=rp'
        for part in lines if self.case['slow'] else ['\n'.join(lines)]:
            ours, theirs = await asyncio.gather(*(s.call('POST', path, part.encode()) for s in self.servers))
            if ours != theirs:
                return Difference('write', '', ours, theirs)
            if self.case['slow']:
                await asyncio.sleep(0.03)
        return None

    async def replay(self, server: Server) -> ANSWER:
        """The state and error of a replay that has ended."""
        body = {'id': self.name, 'task': self.name, 'recording-time': True, 'clock': 'fast'}
        if self.case['mode'] == 'feed':
            await server.call('POST', '/replays/query', {**body, 'query': f'SELECT * FROM "{self.name}"."rp"."feed"'})
        else:
            times = [p[3] // (10 * S) * 10 * S for p in self.case['data']] or [0]
            await server.call('POST', '/replays/batch', {**body, 'start': stamp(min(times)), 'stop': stamp(max(times) + 20 * S)})
        while True:
            status, answer = await server.call('GET', f'/replays/{self.name}')
            if status != 202:
                return status, [answer.get('status'), re.sub(r'\S*\d{4,}\S*', '_', answer.get('error', ''))]
            await asyncio.sleep(0.03)

    async def feed(self) -> Difference | None:
        if self.case['mode'] == 'stream':
            return await self.write()
        self.undo.insert(0, f'/replays/{self.name}')
        ours, theirs = await asyncio.gather(*map(self.replay, self.servers))
        return None if ours == theirs else Difference('replay', '', ours, theirs)

    async def outputs(self) -> Difference | None:
        """Waits until both have sent the same, or nothing for long, and have nothing more to send."""
        begun = time.monotonic()
        if '/tick' in self.script or any(h['kind'] == 'aggregate' for h in self.case['handlers']):
            await asyncio.sleep(2.5)
        while True:
            last = [s.mock.last[self.name] for s in self.servers]
            for _ in range(6):  # a server that answers these has had the time to send what it has
                await self.both('GET', '/ping')
            if last != [s.mock.last[self.name] for s in self.servers]:
                continue
            found, now = compare(*(s.mock.sent[self.name] for s in self.servers)), time.monotonic()
            if not found or now - max(begun, *last) > self.patience or now - begun > 20:
                return found
            await asyncio.sleep(0.1)

    async def state(self) -> Difference | None:
        """What the API tells of the task."""
        if self.case['mode'] != 'stream':
            return None
        if "httpOut('last')" in self.script:
            ours, theirs = await self.both('GET', f'/tasks/{self.name}/last')
            rows = [sorted(a[1].get('series') or [], key=str) if a[0] == 200 else a[0] for a in (ours, theirs)]
            if not close(rows[0], rows[1]):  # a node may have passed on more since the outputs were compared
                return await self.outputs() or Difference('httpOut', 'last', *rows)
        ours, theirs = await self.both('GET', f'/tasks/{self.name}?fields=executing&fields=error')
        running = [(a[1].get('executing'), bool(a[1].get('error'))) for a in (ours, theirs)]
        return None if running[0] == running[1] else Difference('executing', '', ours[1], theirs[1])

    async def run(self) -> tuple[Difference | None, Sent]:
        """The difference, and what the reference has sent."""
        ends = [s.ends for s in self.servers]
        for s in self.servers:
            s.mock.begin(self.name, self.case)
        try:
            found = await self.define() or await self.feed() or await self.outputs() or await self.state()
        except (OSError, asyncio.TimeoutError) as e:
            found = Difference('no answer', '', repr(e), '')
            await asyncio.sleep(0.5)
        for s, n in zip(self.servers, ends):
            if found and (await s.revive() or s.ends > n):
                found = Difference(f'end of {s.label}', '', s.last_words, '')
        theirs = self.servers[1].mock.sent[self.name]
        await self.clean()
        return found, theirs

    async def clean(self) -> None:
        for path in self.undo:
            await asyncio.gather(*(s.call('DELETE', path) for s in self.servers), return_exceptions=True)
        for s in self.servers:
            s.mock.forget(self.name)


class Comparison:
    def __init__(self, options: argparse.Namespace, servers: tuple[Server, Server]) -> None:
        self.options, self.servers, self.runs = options, servers, 0
        self.tally: collections.Counter[str] = collections.Counter()
        self.found: list[tuple[str, Case, Difference]] = []
        self.suspects: list[tuple[str, Case]] = []  # that ran when a server ended
        self.begun = time.monotonic()

    async def play(self, case: Case, patience: float) -> tuple[Difference | None, Sent]:
        self.runs += 1
        return await Run(self.servers, case, f'case{self.runs}x', patience).run()

    async def run(self, case: Case, patience: float = 1.0) -> Difference | None:
        return (await self.play(case, patience))[0]

    def reason(self, case: Case, d: Difference | None) -> Reason | None:
        """Why a difference is none to look at."""
        if not d or d.kind == 'refused':
            return Reason('refused by both' if d else 'equal')
        return meant(case, script(case)[0], d)

    async def confirmed_reason(self, case: Case, d: Difference | None) -> Reason | None:
        """The reason, unless the reference contradicts it in its witness case."""
        reason = self.reason(case, d)
        if d and reason and reason.witness:
            _, theirs = await self.play(reason.witness(case), 2)
            if not reason.confirms(parsed(d.sink, theirs.get(d.sink, []))):
                return seen_in_case(case, script(case)[0], d)
        return reason

    async def steady_reason(self, case: Case, d: Difference | None) -> Reason | None:
        """Runs a case again, with more patience, if it differs without a reason. What chance decides in the reference is no difference."""
        reason = await self.confirmed_reason(case, d)
        for _ in range(0 if reason or not d or d.kind.startswith('end of') else 2):
            again, theirs = await self.play(case, 8)
            if not again or not d:
                ours_changed = d and d.kind in ('more', 'fewer', 'other', 'order') and close(parsed(d.sink, theirs.get(d.sink, [])), d.theirs)
                return None if d and ours_changed and not begins(d.ours, d.theirs) else Reason('equal after a longer wait')
            if again.sink != d.sink or not close(again.theirs, d.theirs):
                return await self.confirmed_reason(case, again) or Reason('the reference differs from run to run')
        return reason

    async def judge(self, label: str, case: Case) -> None:
        """Runs a case, and the controls of its reasons."""
        tried, reasons = case, []
        while True:
            d = await self.run(tried)
            if d and d.kind.startswith('end of') and self.options.jobs > 1:
                self.suspects.append((label, case))  # or it was another one
                return
            reason = await self.steady_reason(tried, d)
            if d and (not reason or self.options.all and not reasons):
                self.found.append((label, tried, d))
                self.write(label, tried, d, reason.text if reason else '')
            reasons.append(reason.text if reason else 'DIFFERENT')
            if not reason or not reason.control:
                break
            tried = reason.control(tried)
        self.tally[reasons[0] if reason else 'DIFFERENT'] += 1
        if self.tally.total() % 500 == 0:
            print(f'... {self.tally.total()} cases in {time.monotonic() - self.begun:.0f} s, {len(self.found)} differ', flush=True)

    def write(self, label: str, case: Case, d: Difference, note: str = '') -> None:
        (self.options.out / f'{label}.json').write_text(json.dumps(case, ensure_ascii=False))
        (self.options.out / f'{label}.txt').write_text(report(case, d) + (f'{note}\n' if note else ''))

    async def shrink(self, label: str, case: Case, d: Difference) -> None:
        """Each step must differ in the same way."""
        until, found = time.monotonic() + self.options.shrink, True
        while found and time.monotonic() < until:
            found = False
            for some in chunks(list(smaller(case)), 8):
                results = await asyncio.gather(*(self.run(c, 0.7) for c in some))
                same = [(c, r) for c, r in zip(some, results) if r and family(r) == family(d) and not self.reason(c, r)]
                if same:
                    (case, d), found = same[0], True
                    self.write(label, case, d)
                    break
                if time.monotonic() > until:
                    break
        print(f'==== {label}\n{report(case, d)}', flush=True)

    async def all(self) -> bool:
        o = self.options
        cases = iter([(p.stem, p) for p in o.repeat] or [(f'{o.seed}_{n}', None) for n in range(o.first, o.first + o.cases)])

        async def work() -> None:
            for label, path in cases:
                if time.monotonic() - self.begun > o.seconds:
                    return
                await self.judge(label, json.loads(path.read_text()) if path else Maker(label, o.mode).case())
        await asyncio.gather(*(work() for _ in range(o.jobs)))
        o.jobs = 1
        for suspect in self.suspects:
            await self.judge(*suspect)
        for reason, count in self.tally.most_common():
            print(f'{count:6} {reason}')
        memory = ', '.join(f'{s.label} {s.memory()} MB, ended {s.ends} times' for s in self.servers)
        print(f'{self.tally.total()} cases in {time.monotonic() - self.begun:.0f} s; {memory}', flush=True)
        for s in self.servers:
            print(s.last_words[:500], end='')
        if o.shrink:
            for found in self.found:
                await self.shrink(*found)
        return not self.found


def chunks(items: list[Case], size: int) -> list[list[Case]]:
    return [items[i:i + size] for i in range(0, len(items), size)]


def family(d: Difference) -> str:
    return 'output' if d.kind in ('fewer', 'more', 'other') else d.kind


def report(case: Case, d: Difference) -> str:
    text, given = script(case)
    flags = case['mode'] + ' late' * case['late'] + ' slow' * case['slow'] + f" {case['variables']}"
    lines = [f'{d.kind} {d.sink} ({flags.strip()})', text, *([json.dumps(given, ensure_ascii=False)] if given else []),
             *(json.dumps(h) for h in case['handlers']), *map(line, case['data'][:12]),
             f'first difference, ours and theirs: {first(d.ours, d.theirs)}']
    for who, messages in (('ours', d.ours), ('theirs', d.theirs)):
        shown = messages[:5] if isinstance(messages, list) else [messages]
        lines += [f'--- {who}', *(json.dumps(m, ensure_ascii=False, sort_keys=True)[:600] for m in shown)]
    return '\n'.join(lines) + '\n'


def arguments() -> argparse.Namespace:
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument('--reference', required=True, help='kapacitord 1.5.7')
    p.add_argument('--ours', default=str(BUILD / 'release/cmd/kapacitord'), help='this kapacitord')
    p.add_argument('--seed', default='1')
    p.add_argument('--first', type=int, default=0, help='number of the first case')
    p.add_argument('--cases', type=int, default=1000)
    p.add_argument('--mode', choices=['stream', 'feed', 'batch'], help='points written, replayed as a stream, or queried')
    p.add_argument('--zone', default='UTC', help='time zone of both servers')
    p.add_argument('--jobs', type=int, default=24, help='cases at a time')
    p.add_argument('--seconds', type=float, default=1e9, help='begin no case after this')
    p.add_argument('--shrink', type=float, default=20, help='seconds for each difference')
    p.add_argument('--all', action='store_true', help='keep the cases whose difference is explained, too')
    p.add_argument('--port', type=int, default=22500, help='the first of 14')
    p.add_argument('--out', type=pathlib.Path, default=BUILD / 'compare', help='folder of the cases that differ')
    p.add_argument('--repeat', type=pathlib.Path, nargs='*', default=[], help='cases that were kept')
    return p.parse_args()


async def main() -> bool:
    options, task = arguments(), asyncio.current_task()
    assert task
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, task.cancel)
    options.out.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix='compare-') as name:
        folder = pathlib.Path(name)
        (folder / 'sideload').mkdir()
        for file, text in SIDELOAD.items():
            (folder / 'sideload' / file).write_text(text)
        functions = subprocess.Popen([sys.executable, HERE / 'functions.py', folder])
        servers = (Server('ours', options.ours, folder, options.port, options.zone),
                   Server('theirs', options.reference, folder, options.port + 10, options.zone))
        try:
            while not (folder / 'scale').exists() or not (folder / 'newest').exists():
                await asyncio.sleep(0.1)
            for s in servers:
                await s.open()
            return await Comparison(options, servers).all()
        finally:
            for s in servers:
                s.stop()
            functions.kill()
            functions.wait()


if __name__ == '__main__':
    sys.exit(not asyncio.run(main()))
