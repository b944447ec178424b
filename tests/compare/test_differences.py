#!/usr/bin/env python3
"""Each rule of differences.py accepts its intended difference, and reports faults that are planted beside it.

No server runs: functions of the case stand in for both, and compare.py judges their output, with controls and witnesses.
"""
import argparse
import asyncio
import copy
import json
import re
import unittest

from compare import Comparison
from differences import compare
from scripts import S, script
from servers import stamp


def case_of(nodes, mode='stream', late=False):
    """nodes: '|window() .period(1s) |httpPost()'. The points are at 1, 2, 3 and 4 s."""
    parts = [[[part] for part in re.split(r' (?=\.)', node)] for node in re.split(r' (?=\|)', nodes)]
    return {'mode': mode, 'statements': [{'var': '', 'source': 'stream', 'nodes': parts}], 'late': late, 'slow': False,
            'variables': '', 'handlers': [], 'data': [('m', {}, {'v': ['f', str(n)]}, n * S) for n in range(1, 5)]}


def with_condition(node, expression):
    case = case_of('|from()')
    case['statements'][0]['nodes'].append([[node, expression]])
    return case


def point(at, *rows, name='m', columns=('v',), **tags):
    return {'series': [{'name': name, 'tags': tags, 'columns': ['time', *columns], 'values': [[stamp(at), *row] for row in rows]}]}


def event(at, value, duration=S):
    return {'id': 'a', 'level': 'CRITICAL', 'time': stamp(at), 'duration': duration, 'message': 'a', 'data': point(at, [value])}


def each(make):
    """A server that sends make(time, value, case) for each point, unless that is None."""
    def server(case):
        messages = (make(at, float(fields['v'][1]), case) for _, _, fields, at in case['data'])
        return [message for message in messages if message is not None]
    return server


def has(case, text):
    return text in script(case)[0]


plain = each(lambda at, v, _: point(at, [v]))
events = each(lambda at, v, _: event(at, v))
with_hosts = each(lambda at, v, _: point(at, [v, 'x'], columns=('v', 'h')))
GROUPED = "|window() |groupBy('h')"

# The beginning of the reason, the case, the sink, our server, the reference.
INTENDED = [
    ('time goes on', case_of('|window()'), 'out', plain, lambda case: plain(case)[:-1]),
    ('time goes on', case_of('|union(x)'), 'out', plain, lambda case: plain(case)[:-3] + plain(case)[-2:]),
    ('time goes on', case_of('|window()'), 'out', plain, lambda case: plain(case)[:-4]),
    ('the reference loses the last batch', case_of(GROUPED, 'batch'), 'out', plain, lambda case: plain(case)[:-1]),
    ('the reference loses the last batch', case_of(GROUPED, 'batch'), 'influx',
     lambda case: [f'm v={v} {p[3]}' for p in case['data'] for v in (1, 2)],
     lambda case: [f'm v={v} {p[3]}' for p in case['data'][:-1] for v in (2, 1)]),
    ('groupBy sorts batches', case_of(GROUPED), 'out', each(lambda at, v, _: point(at, [v], [0])), each(lambda at, v, _: point(at, [0], [v]))),
    ('flatten of points without', case_of('|flatten()'), 'out', plain,
     lambda case: plain(case) + [point(9 * S, [], columns=())] * has(case, 'flatten')),
    ('flatten of points without', case_of('|flatten()'), 'out', plain,
     each(lambda at, v, case: point(at, [v], columns=('r2r2.v' if has(case, 'flatten') else 'v',)))),
    ('the reference counts the duration', case_of('|alert()'), 'alert1', events, each(lambda at, v, _: event(at, v, -S if v == 2 else S))),
    ('the reference counts the duration', case_of('|alert()', late=True), 'alert1', events,
     each(lambda at, v, case: event(at, v, int(v - 3) * S if case['late'] else S))),
    ('top and bottom', case_of("|top(1, 'v', 'h')"), 'out', with_hosts, each(lambda at, v, _: point(at, [v, 'y'], columns=('v', 'h')))),
    ('-0 of holtWinters', case_of('|holtWinters()'), 'influx',
     each(lambda at, v, _: f'm v={v},w=0 {at}'), each(lambda at, v, _: f'm v={v},w=-0 {at}')),
    ('j1 of a tiny', case_of('|eval(j1(v))'), 'out', each(lambda at, v, _: point(at, [v, -5e-301], columns='vw')),
     each(lambda at, v, _: point(at, [v, 5e-301], columns='vw'))),
    ('the reference calls a group', case_of('|barrier()'), 'out', plain, each(lambda at, v, _: point(at, [v], name='barrier'))),
    ('alerts with NaN', case_of('|alert()'), 'alert1', each(lambda at, v, _: event(at, None if v == 2 else v)),
     each(lambda at, v, _: None if v == 2 else event(at, v))),
    ('kapacitorLoopback leaves out', case_of('|eval(sqrt(v)) |kapacitorLoopback()'), 'looped',
     each(lambda at, v, _: point(at, [v]) if v == 2 else point(at, [v, 1], columns='vw')),
     each(lambda at, v, _: None if v == 2 else point(at, [v, 1], columns='vw'))),
    ('messages of different groups', case_of("|from() .groupBy('h') |join(x)"), 'out', plain,
     lambda case: plain(case)[::-1] if has(case, 'groupBy') else plain(case)),
    ('a null counts as missing', case_of("|join(x) .fill('null') |eval(isPresent(v))"), 'out', plain,
     each(lambda at, v, case: point(at, [0 if v == 2 and has(case, 'null') else v]))),
    ('either side decides', with_condition('|where(lambda: {})', ['b', '({} OR {})', ['b', '"a"'], ['b', '"b"']]), 'out', plain,
     each(lambda at, v, case: None if v == 2 and has(case, ' OR ') else point(at, [v]))),
    ('each group has its own state', case_of("|from() .groupBy('h') |alert() .crit(lambda: count() > 1)"), 'alert1', events,
     each(lambda at, v, case: None if v == 2 and has(case, 'groupBy') else event(at, v))),
    ('after flapping', case_of('|alert() .flapping(0.2,0.5)'), 'alert1', events,
     each(lambda at, v, case: None if v == 3 and has(case, 'flapping') else event(at, v))),
]


def changed(message, value=None, time=None):
    if isinstance(message, str):
        return re.sub(r'v=[\d.]+', f'v={value}', message) if value else re.sub(r'\d+$', str(time), message)
    message = copy.deepcopy(message)
    row = message.get('data', message)['series'][0]['values'][0]
    row[:2] = row[0] if value else stamp(time), value or row[1]
    return message


FAULTS = {
    'the last message twice': lambda m: m + m[-1:],
    'every message twice': lambda m: [one for one in m for _ in range(2)],
    'no output': lambda m: [],
    'the first message is missing': lambda m: m[1:],
    'reverse order': lambda m: m[::-1],
    'a result that the reference never has': lambda m: m + [changed(m[-1], time=9 * S)],
    'a wrong first value': lambda m: [changed(m[0], value=77.0)] + m[1:],
    'a wrong last value': lambda m: m[:-1] + [changed(m[-1], value=77.0)],
}


class Simulated(Comparison):
    def __init__(self, sink, ours, theirs):
        super().__init__(argparse.Namespace(jobs=1, all=False), ())
        self.sink, self.both = sink, (ours, theirs)

    async def play(self, case, patience):
        ours, theirs = ({self.sink: [(m + '\n' if isinstance(m, str) else json.dumps(m)).encode() for m in server(case)]}
                        for server in self.both)
        return compare(ours, theirs), theirs

    def write(self, *_):
        pass


def verdict(case, sink, ours, theirs):
    comparison = Simulated(sink, ours, theirs)
    asyncio.run(comparison.judge('case', case))
    return next(iter(comparison.tally))


class Rules(unittest.TestCase):
    def test_intended_differences_have_their_reason(self):
        for number, (reason, case, sink, ours, theirs) in enumerate(INTENDED):
            with self.subTest(reason, number=number):
                self.assertRegex(verdict(case, sink, ours, theirs), '^' + reason)

    def test_faults_beside_an_intended_difference_are_reported(self):
        for number, (reason, case, sink, ours, theirs) in enumerate(INTENDED):
            for name, plant in FAULTS.items():
                if plant(ours(case)) != theirs(case):  # two equal outputs cannot show a fault
                    with self.subTest(reason, number=number, fault=name):
                        self.assertEqual(verdict(case, sink, lambda c: plant(ours(c)), theirs), 'DIFFERENT')

    def test_faults_alone_are_reported(self):
        for number, (reason, case, sink, ours, _) in enumerate(INTENDED):
            for name, plant in FAULTS.items():
                with self.subTest(reason, number=number, fault=name):
                    self.assertEqual(verdict(case, sink, lambda c: plant(ours(c)), ours), 'DIFFERENT')

    def test_no_output_is_a_fault_with_one_message_for_each_series(self):
        one_each = each(lambda at, v, _: point(at, [v], h=str(v)))
        for mode in 'stream', 'batch':
            self.assertEqual(verdict(case_of(GROUPED, mode), 'out', lambda _: [], one_each), 'DIFFERENT')

    def test_a_fault_that_happens_only_once_is_reported(self):
        once = [FAULTS['the last message twice']]
        self.assertEqual(verdict(case_of('|window()'), 'out', lambda c: (once.pop() if once else list)(plain(c)), plain), 'DIFFERENT')


if __name__ == '__main__':
    unittest.main()
