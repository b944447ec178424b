#!/usr/bin/env python3
"""Golden cases at random, to find differences that nobody thought of.

    ./generate.py KIND SEED COUNT FOLDER
    ./golden.py record --server 'REFERENCE -config {config}' --cases FOLDER
    ./golden.py check  --server './kapacitord -config {config}' --cases FOLDER --full-diff

KIND: pipelines, sources, joins, barriers, loopbacks, outputs (httpOut and influxDBOut), expressions, functions (of lambdas, also
with arguments of wrong types), regexes, alerts, messages, details, mistakes (in their templates), scripts (mutated), layouts (for the
formatter), programs (vars of all types: refused, laid out, as DOT), properties (of all nodes and handlers), templates (of tasks, with
values for their vars), lines, queries, schedules, answers, influxql, services, aggregates. The same arguments give the same cases. What the reference answers
differently from run to run (`check` it against itself) or plainly wrong (NOTES.md) is no difference; one that is worth keeping
becomes a case of its own, as small as it can be.
"""
import json
import pathlib
import random
import re
import sys

FIELDS = ['a', 'b', 'i', 's']


class Maker:
    """Shared by all kinds: one source of chance, and what a chain has come to."""

    def __init__(self, seed):
        self.r = random.Random(seed)
        self.pick = self.r.choice
        self.fields, self.batch = list(FIELDS), False

    def maybe(self, chance, text):
        return text if self.r.random() < chance else ''

    # --- lambdas over the points below ---

    def condition(self):
        f, g = self.pick(self.fields), self.pick(self.fields)
        return self.pick([
            f'"{f}" > {self.pick(["1", "2.5", "0"])}', f'"{f}" <= 3', f'isPresent("{f}")', f'"{f}" == 2 OR "{g}" > 4.0',
            '"h" == \'x\'', f'!isPresent("{f}") OR "{f}" != 0', f'"s" == \'p\' AND "{f}" < 6', 'TRUE', 'count() % 2 == 0',
            f'abs(float("{f}")) > 2.0'])

    def value(self):
        f, g = self.pick(self.fields), self.pick(self.fields)
        return self.pick([
            f'"{f}" * 2.0', f'"{f}" + "{g}"', f'float("{f}") / 3.0', '"i" + 1', f'if("{f}" > 2, 1.5, 2.5)', '"s" + \'_z\'',
            'strLength("s")', f'int("{f}") % 3', f'max(float("{f}"), 2.0)', f'"{f}" > 2', f'sigma(float("{f}"))',
            f'string("{f}")', f'"{f}" - "{g}"', 'hour("time")', 'count()', f'spread(float("{f}"))', f'"{f}"', '"h"',
            f'if(isPresent("{f}"), float("{f}"), -1.0)', '"time"', f'unixNano("time") / 1000000000 - int("{f}")'])

    # --- nodes; each returns its text and keeps book of what comes out ---

    def where(self):
        return f'|where(lambda: {self.condition()})'

    def eval(self):
        names = self.r.sample(['a', 'b', 'e', 'g', 'i'], self.pick([1, 1, 2, 3]))
        text = '|eval(' + ', '.join('lambda: ' + self.value() for _ in names) + ').as(' + ', '.join(map(repr, names)) + ')'
        text += self.maybe(0.1, f".tags('{self.pick(names)}')") + self.maybe(0.05, '.quiet()')
        kept = self.r.random()
        if kept < 0.4:
            self.fields = list(dict.fromkeys(self.fields + names))
            return text + '.keep()'
        if kept < 0.5:
            return text + f".keep('{names[0]}', '{self.pick(self.fields)}')"
        self.fields = names
        return text

    def window(self):
        self.batch = True
        if self.r.random() < 0.35:
            period = self.pick([1, 2, 3, 4])
            return f'|window().periodCount({period}).everyCount({self.pick([1, 2, period, 6])})' + self.maybe(0.5, '.fillPeriod()')
        # where every is longer than period the reference keeps a point too many at times
        period = self.pick([1, 3, 5, 10, 60])
        return (f'|window().period({period}s).every({self.pick([e for e in [0, 2, 5, 7, 20] if e <= period])}s)' +
                self.pick(['', '.align()', '.fillPeriod()', '.align().fillPeriod()']))

    def function(self, names):
        field, name = self.pick(self.fields), self.pick(names)
        arguments = {
            'percentile': f"'{field}', {self.pick(['50.0', '90.0', '10.0'])}",
            'top': f"{self.pick([1, 2, 3])}, '{field}'" + self.pick(['', ", 'h'", ", 's'", ", 'g', 'h'", ", 'b', 'h'"]),
            'bottom': f"{self.pick([1, 2, 20])}, '{field}'" + self.pick(['', ", 'h'", ", 'i'", ", 'h', 'g', 's'"]),
            'elapsed': f"'{field}', {self.pick(['1s', '100ms', '3s', '1m'])}",
            'holtWinters': f"'{field}', {self.pick([1, 3])}, {self.pick([0, 0, 2])}, {self.pick(['1s', '2s'])}",
            'movingAverage': f"'{field}', {self.pick([1, 2, 3])}"}.get(name, f"'{field}'")
        renamed = self.r.random() < 0.3
        # of sum and count the reference makes points of 1970
        timed = name not in ('sum', 'count', 'percentile') and self.r.random() < 0.2
        text = f'|{name}({arguments})' + (".as('r')" if renamed else '') + ('.usePointTimes()' if timed else '')
        others = self.fields if name in ('min', 'max', 'first', 'last', 'percentile') else []
        self.fields = ['r' if renamed else name] + others
        self.batch = name in ('top', 'bottom', 'distinct', 'holtWinters')
        return text

    def aggregate(self):
        return self.function(['count', 'sum', 'mean', 'median', 'mode', 'spread', 'stddev', 'min', 'max', 'first', 'last',
                              'percentile', 'top', 'bottom', 'distinct'] + ['holtWinters'] * self.batch)

    def transformation(self):
        batch = self.batch
        text = self.function(['difference', 'cumulativeSum', 'movingAverage', 'elapsed'])
        self.batch = batch
        return text

    def group_by(self):
        return self.pick(["|groupBy('h')", '|groupBy(*)', "|groupBy('g', 'h')", '|groupBy()', "|groupBy(*).exclude('h')",
                          "|groupBy('h').byMeasurement()", "|groupBy(*).exclude('g', 'none')", '|groupBy(*).byMeasurement()',
                          "|groupBy(['h', 'g'])"])

    def state(self):
        return self.pick([f'|stateDuration(lambda: {self.condition()})', f"|stateCount(lambda: {self.condition()}).as('n')",
                          f"|stateDuration(lambda: {self.condition()}).unit(1m).as('d')",
                          f"|stateDuration(lambda: {self.condition()}).unit({self.pick(['1ms', '3s', '1h'])}).as('a')",
                          f'|stateCount(lambda: {self.condition()})'])

    def derivative(self):
        return f"|derivative('{self.pick(self.fields)}')" + self.pick(['', '.nonNegative()', '.unit(10s)', ".as('d')"])

    def change_detect(self):
        names = self.r.sample(self.fields, self.pick([1, min(2, len(self.fields))]))
        return '|changeDetect(' + ', '.join(map(repr, names)) + ')'

    def sample(self):
        return f'|sample({self.pick(["2", "3", "5s", "2s"])})'

    def default(self):
        return (f"|default().field('{self.pick(FIELDS)}', {self.pick(['1', '2.5', repr('q')])})" +
                self.pick(['', ".tag('h', 'none')", ".tag('n', 'w')"]))

    def delete(self):
        return self.pick([f"|delete().field('{self.pick(FIELDS)}')", "|delete().tag('h')",
                          f"|delete().tag('g').field('{self.pick(FIELDS)}')"])

    def flatten(self):
        if self.r.random() < 0.2:  # without their names one field is left, the reference does not say which
            field = self.pick(self.fields)
            return f"|eval(lambda: \"{field}\").as('{field}')|flatten().on('h').dropOriginalFieldName()"
        return self.pick(["|flatten().on('h')", '|flatten()']) + self.pick(
            ['', '.tolerance(2s)', ".delimiter('_')", '.dropOriginalFieldName(FALSE).tolerance(5s)'])

    def combine(self):
        """Without a tolerance and not on batches: the reference dies of some (NOTES.md)."""
        self.fields = [f'{side}.{f}' for side in 'xy' for f in self.fields[:2]]
        return (f"|combine(lambda: {self.condition()}, lambda: {self.pick(['TRUE', self.condition()])}).as('x', 'y')" +
                self.pick(['', '.max(100)']))

    def sideload(self):
        """Of the files in SIDE."""
        self.fields = list(dict.fromkeys(self.fields + ['lim', 'lev']))
        return ("|sideload().source('file://%DIR%/side').order(" + self.pick(["'{{.h}}.yml', 'all.json'", "'all.json', '{{.h}}.yml'"]) +
                f").field('lim', {self.pick(['1.5', '2', repr('q')])}).field('lev', {self.pick(['1.0', 'TRUE'])})" +
                self.maybe(0.4, f".tag('{self.pick(['own', 'h'])}', 'nobody')"))

    def http_post(self):
        return f"|httpPost('%SINK%/x?status={self.pick([200, 404])}')" + self.maybe(0.7, ".codeField('code')")

    def shift(self):
        return f'|shift({self.pick(["5s", "-1m"])})'

    def alert(self):
        text = ("|alert().id('{{ .Group }}').message('{{ .Level }} {{ .Time.Unix }}')"
                f".warn(lambda: {self.condition()}).crit(lambda: {self.condition()}).levelField('lvl')")
        text += self.pick(['', '.stateChangesOnly()', '.stateChangesOnly(10s)', '.noRecoveries()', '.all()', '.flapping(0.25, 0.5)',
                           f'.warnReset(lambda: {self.condition()})'])
        return text + self.pick(['', ".durationField('dur')", ".levelTag('lt')", ".messageField('msg')"])

    def node(self):
        both = [self.where, self.eval, self.eval, self.aggregate, self.transformation, self.group_by, self.state,
                self.derivative, self.change_detect, self.sample, self.default, self.delete, self.flatten, self.alert,
                self.sideload, self.http_post, self.shift]
        return self.pick(both + [self.aggregate] * 3 if self.batch else both + [self.window] * 3 + [self.combine])()

    # --- data ---

    def points(self, measurements):
        at, lines = self.pick([0, 100, 1000]), []
        for _ in range(self.r.randint(12, 30)):
            at += self.pick([0, 1, 1, 1, 2, 3, 7])
            fields = [self.maybe(0.9, 'a=' + self.pick(['1', '2', '2.5', '3', '7', '-1', '0'])),
                      self.maybe(0.5, 'b=' + self.pick(['1', '4', '5.5'])),
                      self.maybe(0.7, 'i=' + self.pick(['1i', '2i', '3i', '9i', '-2i'])),
                      self.maybe(0.5, 's=' + self.pick(['"p"', '"q"', '""'])), self.maybe(0.03, 'b="text"')]
            fields = [f for f in fields if f] or ['a=1']
            lines.append(f"{self.pick(measurements)}{self.pick([',', ',g=1,', ',g=2,'])}{self.pick(['h=x', 'h=y', 'h=x', ''])}"
                         .rstrip(',') + f' {",".join(fields)} {at}')
        return '\n'.join(lines) + '\n'


SIDE = """== file side/x.yml
lim: 10.5
own: alice
== file side/all.json
{"lim": 3, "lev": "5", "own": "all"}
"""


def sinks(chains, how, data):
    """Where groups meet the reference has no order."""
    body = SIDE if any('sideload' in c for c in chains) else ''
    body += '== task t stream\n' + ''.join(f"{c}\n    |httpPost('%SINK%/s{i}')\n" for i, c in enumerate(chains))
    body += f'== {how}\n{data}'
    for i, c in enumerate(chains):
        body += f'== sink s{i}' + ('' if how == 'write' and not re.search('[|](groupBy|join|union)', c) else ' +unordered') + ' +approx\n'
    return body


def chain(m, start, lengths):
    nodes = [m.node() for _ in range(m.pick(lengths))]
    # |shift() below shift() and |max() below combine() are errors in the reference
    return start + ''.join('\n    ' + n for i, n in enumerate(nodes)
                           if not (i and re.match(r'[|](shift|max)\(', n) and re.match(r'[|](shift|combine)\(', nodes[i - 1])))


def pipelines(m):
    chains, names = [], m.pick([['m'], ['m'], ['m', 'k']])
    for _ in range(3):
        m.fields, m.batch = list(FIELDS), False
        start = 'stream\n    |from()' + ("\n        .measurement('m')" if names == ['m'] else m.maybe(0.5, '.groupByMeasurement()'))
        start += m.maybe(0.2, m.pick(['.truncate(2s)', '.round(5s)', f'.where(lambda: {m.condition()})', ".database('%C%').retentionPolicy('rp')"]))
        chains.append(chain(m, start + m.pick(['', ".groupBy('h')", ".groupBy('h')", '.groupBy(*)']), [1, 2, 2, 3, 3, 4]))
    how = m.pick(['feed t', 'write'])
    counted = how == 'write' and not any('flatten' in c for c in chains)  # which counts errors late
    return sinks(chains, how, m.points(names)) + ('== stats t at=node-stats drop=*.emitted\n' if counted else '')


def sources(m):
    """Which points reach which from(), in what groups and at what times."""
    chains, named = [], m.r.random() < 0.5  # a task with both kinds gets points twice in the reference
    for _ in range(4):
        text = 'stream'
        for _ in range(m.pick([1, 1, 1, 2])):
            text += '|from()' + (f".measurement('{m.pick('mkl')}')" if named else '') + m.maybe(0.3, f".database('{m.pick(['%C%', 'other', ''])}')")
            text += m.maybe(0.3, f".retentionPolicy('{m.pick(['rp', 'two', ''])}')") + m.maybe(0.3, f'.where(lambda: {m.condition()})' * m.pick([1, 2]))
            text += m.maybe(0.2, f".truncate({m.pick(['3s', '1m', '7s'])})") + m.maybe(0.2, f".round({m.pick(['2s', '1m', '500ms'])})")
            text += m.pick(['', ".groupBy('h')", '.groupBy(*)', ".groupBy('g', 'h')", ".groupBy('none')"]) + m.maybe(0.3, '.groupByMeasurement()')
        chains.append(text + m.maybe(0.3, m.group_by()))
    body = sinks(chains, 'write', m.points(['m', 'k']))
    more = ''.join(f'== write{how}\n{m.points(["m", "l"])}' for how in ('', ' rp=two', ' precision=ms'))
    return body.replace('== sink s0', more + '== sink s0', 1)


def joins(m):
    chains = []
    for _ in range(3):
        kind = m.r.random()
        names = ['m', 'k', 'l'][:m.pick([2, 2, 2, 3])]
        rest = m.pick(['', ".groupBy('h')"]) + m.pick(['', '', '|window().period(5s).every(5s).align()',
                                                        '|window().periodCount(3).everyCount(2)',
                                                        "|window().period(4s).every(4s).align()|mean('a')"])
        sides = [f"stream|from().measurement('{name}'){rest}" for name in names]
        if kind < 0.2:  # a coarse group with finer ones
            sides = ["stream|from().measurement('m').groupBy('h')", "stream|from().measurement('k').groupBy('h', 'g')"]
        if m.r.random() < 0.2:
            sides[1] += m.pick([f'|where(lambda: {m.condition()})', '|shift(1s)', '|eval(lambda: 1).as(\'a\')'] if '|' not in rest else [''])
        if 0.2 < kind < 0.4:
            chains.append(f'{sides[0]}|union({", ".join(sides[1:])})' + m.maybe(0.5, ".rename('u')"))
            continue
        prefixes = ', '.join(map(repr, 'xyz'[:len(sides)]))
        chains.append(f"{sides[0]}|join({', '.join(sides[1:])}).as({prefixes})" + (".on('h')" if kind < 0.2 else '') +
                      # what on() fills depends on which parent is read first, in the reference
                      ('' if kind < 0.2 else m.pick(['', ".fill('null')", '.fill(0)', '.fill(2.5)', ".fill('none')"])) +
                      m.pick(['', '', '.tolerance(2s)', '.tolerance(5s)']) + m.pick(['', ".streamName('j')", ".delimiter('_')"]))
    return sinks(chains, 'feed t', m.points(['m', 'k', 'l'][:3 if any('measurement(\'l\')' in c for c in chains) else 2]))


def barriers(m):
    """Idle barriers that end the group, as others continue for ever: windows that they close, and state that they delete."""
    chains = []
    for _ in range(3):
        m.fields, m.batch = list(FIELDS), False
        start = "stream\n    |from()\n        .measurement('m').groupBy('h')\n    |barrier().idle(900ms).delete(TRUE)"
        text = chain(m, start + m.maybe(0.7, m.window()), [1, 2])
        # which group's barrier comes first is up to chance, and |groupBy() emits with the next one
        chains.append(re.sub(r'(?s)(\|window.*?)\n    \|groupBy.*', r'\1', text))
    return sinks(chains, 'write', m.points(['m'])).replace(' +approx', ' +unordered +approx min=2500')


def loopbacks(m):
    """From one task to another, points and batches."""
    body = "== task b stream\nstream|from()" + m.pick(['', ".groupBy('h')", ".measurement('n')"]) + "|httpPost('%SINK%/b')\n"
    body += '== http PATCH /tasks/%C%-b keep=status\n{"dbrps": [{"db": "%C%", "rp": "far"}], "status": "disabled"}\n== enable b\n'
    m.fields, m.batch = list(FIELDS), False
    body += SIDE + '== task t stream\n' + chain(m, "stream|from().measurement('m')" + m.maybe(0.5, ".groupBy('h')"), [0, 1, 2, 3])
    body += "|kapacitorLoopback().database('%C%').retentionPolicy('far')" + m.maybe(0 if m.batch else 0.5, ".measurement('n')") + m.maybe(
        0.5, ".tag('t', 'v')") + m.maybe(0.2, ".tag('h', 'all')")
    # a point without fields, and tags that are empty, are lost on the way
    data = re.sub(r'(?m)^m(,g=\d)?(,h=\w)? ', lambda p: f'm{p[1] or ",g=3"}{p[2] or ",h=z"} z=1,', m.points(['m']))
    return body + f'\n== write\n{data}== sink b +unordered +approx\n'


def outputs(m):
    """What httpOut shows at the end, and what influxDBOut writes, point by point."""
    shown = []
    for i in range(3):
        m.fields, m.batch = list(FIELDS), False
        start = "stream|from().measurement('m')" + m.pick(['', ".groupBy('h')", '.groupBy(*)', ".groupBy('g', 'h')"])
        shown.append(chain(m, start, [0, 1, 2, 2]) + f"|httpOut('o{i}')")
    m.fields, m.batch = list(FIELDS), False
    written = chain(m, "stream|from().measurement('m')" + m.pick(['', ".groupBy('h')"]), [0, 1, 2])
    written = re.sub(r"\.tags\(.*?\)", '', written)  # a point with no field left cannot be written
    written += (f"|influxDBOut().database('{m.pick(['%C%', '%C%-x y'])}').buffer(1)" + m.maybe(0.5, ".retentionPolicy('r p')") +
                m.maybe(0.5, f".measurement('{m.pick(['n', 'a b', 'c,d=e'])}')") + m.maybe(0.4, ".tag('t', 'v w')") + m.maybe(0.2, ".tag('h', 'z')") +
                m.maybe(0.4, f".precision('{m.pick(['s', 'ms', 'ns', 'm', 'h'])}')") + m.maybe(0.2, ".writeConsistency('one')") +
                m.maybe(0.2, '.create()') + m.maybe(0.1, '.flushInterval(1s)'))
    script = '\n'.join(shown + [written])
    return ((SIDE if 'sideload' in script else '') + f'== task t stream\n{script}\n== write\n{m.points(["m"])}' +
            ''.join(f'== httpout t o{i} sort=series +approx\n' for i in range(3)) + '== influxwrites +unordered +approx\n')


VALUES = {
    'int': ['"i"', '"j"', '3', '-2', '010', 'int("f")', 'strLength("s")', 'year("time")', 'strIndex("s", \'b\')'],
    'float': ['"f"', '"g"', '2.5', '.5', 'float("i")', 'abs("g")', 'sqrt("f")', 'pow("f", 2.0)', 'mod("g", 2.0)', 'log("f")'],
    'string': ['"s"', '"t"', "'x y'", "''", 'strToUpper("s")', 'strSubstring("s", 1, 2)', 'string("f")', 'humanBytes("i")',
               'regexReplace(/a(b)?/, "s", \'<$1>\')', 'string("i" * 1m)'],
    'bool': ['"b"', 'TRUE', 'FALSE', 'isPresent("f")', 'isPresent("zz")', '("s" =~ /^a/)', 'strContains("s", \'b\')'],
    'duration': ['10s', '1h', '90m', '"i" * 1s', 'duration("i", 1m)', '500ms', '2w']}


def expression(m, kind, depth):
    def sub(k):
        text = expression(m, k, depth - 1)
        return f'({text})' if m.r.random() < 0.5 else text
    if depth == 0 or m.r.random() < 0.25:
        return m.pick(VALUES[kind])
    if kind == 'bool':
        if m.r.random() < 0.5:
            return f'{sub("bool")} {m.pick(["AND", "OR"])} {sub("bool")}'
        of = m.pick(['int', 'float', 'string', 'duration'])
        return f'{sub(of)} {m.pick(["==", "!=", "<", ">", "<=", ">="])} {sub(of)}'
    if m.r.random() < 0.15:
        return f'if({expression(m, "bool", depth - 1)}, {sub(kind)}, {sub(kind)})'
    if kind == 'duration':
        return f'{m.pick(VALUES[kind])} {m.pick("+-")} {m.pick(VALUES[kind])}'
    return f'{sub(kind)} {m.pick({"int": "+-*/%", "float": "+-*/", "string": "+"}[kind])} {sub(kind)}'


def expressions(m, lines=None):
    points = ['in ,h=q f=1.5,g=-2.0,i=7i,j=2i,s="abc",t=" x ",b=true 1', 'in ,h=r f=0.0,g=3.25,i=-5i,j=0i,s="",t="aab",b=false 86399',
              'in f=1e20,g=0.1,i=1i,j=3i,s="banana",t="é",b=true 1000000000', 'in ,h=z f=2i,g=1,i=4,j=1i,s="1",t="t",b=false 77']
    lines = lines or {expression(m, m.pick(list(VALUES)), m.pick([1, 2, 3])) for _ in range(45)}
    return '== exprs +approx\n' + '\n'.join(points + sorted(lines)) + '\n'


TYPES = {**VALUES, 'boolean': VALUES['bool'], 'time': ['"time"'], 'regex': ['/a/', '/(a)(b)?/', '/^x*/', '/[^a-c]+/'],
         'missing': ['"zz"']}


def signatures():
    """name, types of the arguments, type of the result: from the table in the documentation"""
    text = (pathlib.Path(__file__).parents[2] / 'docs/reference/lambda.md').read_text()
    for name, forms in re.findall(r'(?m)^\| `(\w+)` \| (\(.*?) \|', text):
        for arguments, result in re.findall(r'\(([^)]*)\) (\w+)', forms):
            yield name, [a for a in arguments.split(', ') if a], result


def call(m, known, result, depth):
    name, arguments, _ = m.pick([k for k in known if k[2] == result] or known)
    if m.r.random() < 0.08:
        arguments = m.pick([arguments[:-1], arguments + ['int'], [m.pick(['int', 'float', 'string', 'bool']) for _ in arguments]])
    nested = [depth > 0 and m.r.random() < 0.4 and a not in ('regex', 'missing', 'time') for a in arguments]
    return name + '(' + ', '.join(call(m, known, a, depth - 1) if n else m.pick(TYPES[a]) for a, n in zip(arguments, nested)) + ')'


def functions(m):
    # without those that keep the reference busy for hours, or answer otherwise each time
    known = [k for k in signatures() if k[0] not in ('jn', 'yn', 'now', 'rand', 'count', 'sigma', 'spread')]
    made = {call(m, known, m.pick(['int', 'float', 'string', 'boolean']), m.pick([0, 1, 2])) for _ in range(60)}
    # as a text all digits count, and the last ones depend on the library
    return expressions(m, {e for e in made if not re.search(r'string\(.*(a?(sin|cos|tan)h?\d?|exp\w*|log\w*|pow|gamma|erfc?|[jy][01]|cbrt|sqrt)\(', e)})


def regexes(m):
    atoms = ['a', 'b', '.', '^', '$', r'\d', r'\W', r'\b', r'\.', r'\/', r'\x41', r'\pL', r'\Q.a\E', '[a-c]', '[^a]', '[]a]', '[[:alpha:]]',
             r'[\d.-]', 'é', '(a|b)', '(?:ab)', '(?i:A)', '|', '{2', '(?P<n>a)']
    found = set()
    for _ in range(45):
        pattern = ''.join(m.pick(atoms) + m.pick(['', '', '', '*', '+?', '?', '{2}', '{1,}']) for _ in range(m.pick([1, 2, 3])))
        found.add(m.pick([f'"{m.pick("st")}" =~ /{pattern}/', f'regexReplace(/{pattern.lstrip("é")}/, "s", \'<$0$1>\')']))
    return expressions(m, found)


def template(m, depth=2):
    data = ['.ID', '.Name', '.TaskName', '.Group', '.Level', '.Time', '.Duration', 'index .Tags "h"', 'index .Tags "zz"', '5', '2.5',
            'index .Fields "a"', 'index .Fields "s"', 'index .Fields "zz"', '.Time.Unix', 'len .Tags', '.Duration.Seconds', '"lit"',
            '.Time.Local.Hour', '.Time.Month', '.Time.Format "Jan _2 15:04:05.000 MST"', 'slice .ID 1', '.Tags', '.Fields', 'eq .Time .Time',
            '.Tags.h', '.Fields.a', '.Fields.zz', '$', '$.Name', '(index .Fields "a")', '(.Time.Add .Duration).Unix', '.ServerInfo.Hostname | len',
            'true', 'nil | len' if m.r.random() < 0.01 else "`raw`", "'c'", '0x1F', '1e3', 'len "äö"', 'printf "%d %s" 1 .Name', '.Time.Year', '.Time.Weekday',
            '.Duration.Minutes', '.Duration.String', '.Time.UTC', '(.Time.Truncate .Duration).Second', '.Time.IsZero', 'index .Tags .Name', 'or .Fields.zz .Name']
    verb = ('printf "%' + m.pick(['', '', '', '+', '-', '#', ' ', '0']) + m.pick(['', '', '5', '12', '.2', '8.3', '*', '[1]', '[2]']) +
            m.pick('vdsqxXTtbcoUeEfgGz') + '"')
    verbs = [verb] * 8 + ['html', 'js', 'urlquery', 'print "a"', 'println 1', 'json', 'not', 'printf "%5.1f"', 'printf "%v|%v" 1']
    kind = m.r.random()
    if depth == 0 or kind < 0.25:
        return m.pick(['x', ' y ', '<b>', 'é', '"q"', '&amp;', 'a=1 ', '{{/* c */}}', '<!-- c -->'])
    if kind < 0.75:
        return '{{' + m.maybe(0.2, '- ') + m.pick(data) + m.maybe(0.35, ' | ' + m.pick(verbs)) + m.maybe(0.2, ' -') + '}}'
    if kind < 0.82:
        within = template(m, depth - 1)
        return m.pick([f'{{{{ with {m.pick(data)} }}}}{{{{ . }}}}{{{{ else }}}}{within}{{{{ end }}}}', f'{{{{ $x := {m.pick(data)} }}}}{within}{{{{ $x }}}}',
                       f'{{{{ range .Fields }}}}{{{{ . }}}},{{{{ else }}}}{within}{{{{ end }}}}', '{{ range $k, $v := .Fields }}{{ $k }}={{ $v | printf "%v" }} {{ end }}',
                       f'{{{{ define "t" }}}}<{{{{ . }}}}>{{{{ end }}}}{{{{ template "t" {m.pick(data)} }}}}',
                       f'{{{{ $x := 1 }}}}{{{{ if .ID }}}}{{{{ $x = {m.pick(data)} }}}}{{{{ end }}}}{{{{ $x }}}}',
                       f'{{{{ if lt .Time.Unix 100 }}}}early{{{{ else if ne .Level "OK" }}}}{within}{{{{ end }}}}'])
    if kind < 0.9:
        condition = m.pick(['eq .Level "OK"', 'gt (index .Fields "a") 2.0', f'not ({m.pick(data)})', f'and ({m.pick(data)}) .ID',
                            'le .Time.Unix 90', 'eq .Level "WARNING" "CRITICAL"', 'ge (len .Tags) 2', 'or (eq .Name "x") (ne .Group "nil")'])
        return f'{{{{ if {condition} }}}}{template(m, depth - 1)}{{{{ else }}}}{template(m, depth - 1)}{{{{ end }}}}'
    return '{{ range $k, $v := .Tags }}' + m.maybe(0.3, '{{ if eq $k "h" }}{{ break }}{{ end }}') + '{{ $k }}:{{ $v }};{{ end }}'


def with_texts(m, message, details):
    body = ''.join(f"== task t{i} stream\nstream\n    |from()\n        .measurement('m')\n        .groupBy('h')\n    |alert()\n"
                   f"        .id('{{{{ .Group }}}}')\n        .message('{message()}')\n        .details('{details()}')\n"
                   '        .warn(lambda: "a" > 1.0)\n        .crit(lambda: "a" > 3.0)\n'
                   f"        .post('%SINK%/s{i}')\n" for i in range(4))
    body += '== write\nm,h=x,g=1 a=2,s="p" 1\nm,h=y a=5,s="<i>&\\"q\\"" 3661\nm,h=x,g=1 a=1,s="" 100\nm a=4,b=true,s="it" 90\n'
    return body + ''.join(f'== sink s{i} +unordered keep=id,message,details,level\n' for i in range(4))


def messages(m):
    return with_texts(m, lambda: ''.join(template(m) for _ in range(3)), lambda: '')


def details(m):
    around = ['%s', '<a href="%s">', '<a href="/x?q=%s">', '<p class="%s">', '<script>var x = %s;</script>', '<b onclick="f(%s)">',
              '<script>f("%s") /* c */</script>', '<script>/a%s/.test(x)</script>', '<style>p { color: %s }</style>', '<p {{ .Name }}%s="x">',
              '<p style="background: url(%s)">', '<img srcset="%s 2x">', '<textarea>%s</textarea>', '<b onclick="f(&quot;%s&quot;)">']

    def text():  # what ends an attribute too soon cannot be escaped, and ends the reference's task
        place = m.pick(around)
        return place.replace('%s', template(m) if place == '%s' else re.sub('"q"|<b>|<!-- c -->|a=1 ', 'q', template(m)))
    return with_texts(m, lambda: 'm', lambda: text() + text())


PIECE = re.compile(r'\{\{-?|-?\}\}|"(?:[^"\\]|\\.)*"|\$?\.?\w+|\s+|:=|.', re.S)


def mistakes(m):
    """Templates with mistakes in them: refused with the same words."""
    made = []
    while len(made) < 30:
        text = template(m, 2) + template(m, 1)
        for _ in range(m.pick([1, 1, 2])):
            pieces = PIECE.findall(text)
            at, how = m.r.randrange(len(pieces)), m.r.random()
            if how < 0.4:
                del pieces[at]
            elif how < 0.55:
                pieces.insert(at, pieces[at])
            else:
                pieces[at] = m.pick(['{{', '}}', '"', '(', ')', '|', '.', '$x', '.Foo', 'foo', 'end', 'if', 'else', 'range', ',', ':=', '=', '1a', "'", '{{ end }}', '5'])
            text = ''.join(pieces) or 'x'
        if '----' not in text and '\n' not in text:
            made.append(f"stream|from()|alert().{m.pick(['id', 'message', 'message', 'details'])}(\'\'\'{text} \'\'\')")
    return '== reject status=enabled\n' + '\n----\n'.join(made) + '\n'


def levels(m):
    """Conditions of an alert over "v", which need not agree with each other."""
    text = ''
    for name in ('info', 'warn', 'crit'):
        if m.r.random() < 0.7:
            text += f'\n        .{name}(lambda: "v" {m.pick([">", ">", ">=", "<", "=="])} {m.pick([0, 1, 2, 3])})'
            text += m.maybe(0.25, f'\n        .{name}Reset(lambda: "v" {m.pick(["<", "==", ">"])} {m.pick([0, 1, 2])})')
    return text or '\n        .crit(lambda: "v" > 1)'


def alert(m, sink, batch, more='', restarted=False):
    ids = ['{{ .Group }}', '{{ .Name }}:{{ index .Tags "h" }}', 'one', '{{ .TaskName }}/{{ .Group }}']
    text = f"""
    |alert()
        .id('{m.pick(ids[::3] if restarted else ids)}')
        .message('{{{{ .Level }}}}')
        .details('{m.pick(['', '{{ .ID }}|{{ index .Fields "v" }}|{{ .Time.Unix }}'])}')""" + levels(m)
    changes = [f'.stateChangesOnly({m.pick([1, 3, 10])}s)', '.stateChangesOnly()']
    flapping = ['.flapping(0.25, 0.5)', '.flapping(0.1, 0.3)', '.flapping(0.5, 0.5)']
    kept = 0 if restarted else 1  # after a restart the reference knows the levels of an ID from its topic, but not the state of flapping
    for chance, options in ((0.45, changes), (0.2 * kept, ['.noRecoveries()']), (0.3 if batch else 0.05, ['.all()']), (0.25 * kept, flapping),
                            (0.25, [f'.history({n})' for n in (0, 2, 3, 5, 50)]), (0.2, [".levelTag('lt')", ".levelTag('h')"]),
                            (0.2, [".levelField('lf')", ".levelField('v')"]), (0.2, [".idTag('it')"]), (0.2, [".idField('id')"]),
                            (0.2, [".messageField('mf')"])):
        text += m.maybe(chance, '\n        ' + m.pick(options))
    return text + more + m.maybe(1 if restarted else 0.75, f"\n        .post('%SINK%/{sink}')")


def match(m):
    one = ['changed()', 'changed() == TRUE', 'level() >= WARNING', 'level() == OK OR level() == CRITICAL', '\\"h\\" == \'x\'',
           '\\"h\\" =~ /x|z/', 'name() == \'m\'', 'taskName() !~ /u$/', '!changed()', 'level() != INFO', '\\"zz\\" == \'\'']
    return m.pick(one) + m.maybe(0.3, m.pick([' AND ', ' OR ']) + m.pick(one))


def handler(m, topic, number, kind, options):
    condition = m.maybe(0.5, f', "match": "{match(m)}"')
    return (f'== http POST /alerts/topics/%C%-{topic}/handlers keep=id\n'
            f'{{"id": "{kind}{number}", "kind": "{kind}", "options": {options}{condition}}}\n')


def alert_points(m, at, most):
    lines = []
    for _ in range(m.r.randint((most + 1) // 2, most)):
        at += m.pick([0, 1, 1, 1, 2, 5])
        value = m.pick(['0', '0', '1', '2', '3', '4', '2', '1'])
        lines.append(f'm{m.pick([",h=x", ",h=x", ",h=y", ",h=x,g=1", ""])} v={value}i{m.maybe(0.2, ",w=1")} {at}')
    return '\n'.join(lines) + '\n', at


def alerts(m):
    """A task with an alert, or two of which one inhibits the other; topics behind it with handlers and further topics; and
    interruptions, over which the reference forgets since when an alert lasts. Where one alert inhibits the other, points come
    one by one: the reference's nodes run side by side."""
    own, inhibits = m.r.random() < 0.15, m.r.random() < 0.2
    batch = not own and m.r.random() < 0.4  # the reference's windows do not outlast a restart
    interrupted = own or (not inhibits and m.r.random() < 0.5)
    script = "stream\n    |from()\n        .measurement('m')" + m.pick(['', ".groupBy('h')", ".groupBy('h')", '.groupBy(*)'])
    if batch:
        script += '\n    ' + m.pick(['|window().periodCount(3).everyCount(2)', '|window().period(4s).every(2s)',
                                     '|window().period(3s).every(3s).align()'])
    topics = ['a'] if m.r.random() < 0.7 else []
    first = "\n        .inhibit('%C%'" + m.pick(['', ", 'h'", ", 'h', 'g'"]) + ')' if inhibits else ''
    script += alert(m, 'one', batch, first + "\n        .topic('%C%-a')" * len(topics), own) + "\n    |httpPost('%SINK%/flow')"
    sinks = ['one', 'flow']
    if inhibits:
        script += alert(m, 'two', batch, "\n        .category('%C%')\n        .topic('%C%-b')", own)
        sinks.append('two')
        topics.append('b')
    body = 'server: own\n' * own
    for topic in list(topics):
        body += handler(m, topic, 1, 'post', f'{{"url": "%SINK%/t{topic}"}}')
        sinks.append(f't{topic}')
        if m.r.random() < 0.5:
            further = [f'{topic}{i}' for i in range(m.pick([1, 2]))]
            names = ', '.join(f'"%C%-{f}"' for f in further)
            body += handler(m, topic, 2, 'publish', f'{{"topics": [{names}]}}')
            body += ''.join(handler(m, f, 1, 'post', f'{{"url": "%SINK%/t{f}"}}') for f in further)
            sinks += [f't{f}' for f in further]
            topics += further
    body += f'== task t stream\n{script}\n'
    at, drop = m.pick([0, 100]), ' drop=duration' * interrupted
    for last in (False, True) if interrupted else (True,):
        for _ in range(8 if inhibits else 1):
            points, at = alert_points(m, at, 1 if inhibits else 16)
            body += f'== write\n{points}' + '== sleep 300\n' * inhibits
        body += ''.join(f'== sink {s} +unordered{drop}{" min=2000" * (s == sinks[0])}\n' for s in sinks)
        if not last:
            body += '== restart\n' if own else '== disable t\n== enable t\n'
    body += ''.join(f'== http GET /alerts/topics/%C%-{t}/events at=events.*.state sort=. drop=*.duration poll=1\n'
                    f'== http GET /alerts/topics/%C%-{t} keep=collected poll=1\n' for t in sorted(topics))
    return body + ("== stats t at=node-stats.alert2\n" if not batch and not interrupted else '')


def aggregates(m):
    """Topics that gather the events of others, and pass them on."""
    body, targets = '', ['x', 'y']
    ids, messages = ['one', 'a b', '{{ .ID }}', ''], ['{{ .Count }} in {{ .Interval }}', '', '{{ range .Events }}{{ .ID }}/{{ .State.Level }};{{ end }}', '{{ .ID }}|{{ .Topic }}']
    for number, to in enumerate(targets):
        options = {'topic': f'%C%-{to}', 'interval': 700000000, **{k: m.pick(v) for k, v in (('id', ids), ('message', messages)) if m.r.random() < 0.7}}
        body += handler(m, 'in', number, 'aggregate', json.dumps(options)) + handler(m, to, 1, 'post', f'{{"url": "%SINK%/{to}"}}')
    body += handler(m, 'x', 2, 'publish', '{"topics": ["%C%-z", "%C%-y"]}') + handler(m, 'z', 1, 'post', '{"url": "%SINK%/z"}')
    script = "stream\n    |from()\n        .measurement('m')" + m.pick(['', ".groupBy('h')", '.groupBy(*)'])
    body += f'== task t stream\n{script}' + alert(m, 'one', False, "\n        .topic('%C%-in')", True) + '\n'
    at = 0
    for _ in range(2):
        points, at = alert_points(m, at, 6)
        body += f'== write\n{points}== sleep 1500\n'
    return body + ''.join(f'== sink {s} +unordered drop=details min=1500\n' for s in ['one', 'x', 'y', 'z']) + ''.join(
        f'== http GET /alerts/topics/%C%-{t} keep=level,collected poll=1\n' for t in ['in', 'x', 'y', 'z'])


# handler: its method, the harness's sink, and for each property the option of a topic handler
SERVICES = {
    'slack': ('slack', 'hook', {'channel': 'channel', 'username': 'username', 'iconEmoji': 'icon-emoji', 'workspace': 'workspace'}),
    'telegram': ('telegram', 'bottgtoken', {'chatId': 'chat-id', 'parseMode': 'parse-mode', 'disableNotification': 'disable-notification',
                                            'disableWebPagePreview': 'disable-web-page-preview'}),
    'discord': ('discord', 'hook', {'username': 'username', 'avatarURL': 'avatar-url', 'embedTitle': 'embed-title', 'workspace': 'workspace'}),
    'teams': ('teams', 'hook', {}), 'talk': ('talk', 'hook', {}), 'victorops': ('victorOps', 'vokey', {'routingKey': 'routing-key'}),
    'pushover': ('pushover', 'messages', {'device': 'device', 'title': 'title', 'sound': 'sound', 'URL': 'url', 'URLTitle': 'url-title', 'userKey': 'user-key'}),
    'pagerduty': ('pagerDuty', 'v1', {'serviceKey': 'service-key'}), 'pagerduty2': ('pagerDuty2', 'v2', {'routingKey': 'routing-key'}),
    'opsgenie': ('opsGenie', 'alert', {'teams': 'teams-list', 'recipients': 'recipients-list'}),
    'opsgenie2': ('opsGenie2', 'alerts', {'teams': 'teams-list', 'recipients': 'recipients-list'}),
    'hipchat': ('hipChat', 'room', {'room': 'room', 'token': 'token'}),
    'alerta': ('alerta', 'alert', {'token': 'token', 'resource': 'resource', 'event': 'event', 'environment': 'environment', 'group': 'group',
                                   'value': 'value', 'origin': 'origin', 'services': 'service'}),
    'servicenow': ('serviceNow', 'em', {'source': 'source', 'node': 'node', 'type': 'type', 'resource': 'resource', 'metricName': 'metricname',
                                        'messageKey': 'messagekey'}),
    'sensu': ('sensu', '', {'source': 'source', 'handlers': 'handlers'})}


def services(m):
    """What handlers send, as properties of an alert and as topic handlers."""
    texts = ['x', '', 'é & <b>', '{{ .ID }}', '{{ index .Tags "h" }}', '{{ .Level }}-{{ .Name }}', 'a b', '{{ .Time }}', '{{ index .Fields "v" }}', 'x/y?a=b&c']
    chosen, text, body = m.r.sample(list(SERVICES), 4), '', ''
    for kind in chosen:
        method, _, properties = SERVICES[kind]
        calls, options = '', {}
        for name in m.r.sample(list(properties), m.r.randint(0, len(properties))):
            if name.startswith('disable'):
                calls, options[properties[name]] = f'{calls}.{name}()', True
                continue
            many = name in ('teams', 'recipients', 'services', 'handlers')
            value = [m.pick(texts) for _ in range(m.pick([1, 2]) if many else 1)]
            if kind in ('servicenow', 'alerta'):  # not all of their templates know all of this, in the reference
                value = ['y' if not v or re.search('[.](Time|Level|Fields)', v) else v for v in value]
            if name == 'workspace' or (kind, name) == ('sensu', 'source'):
                value = [m.pick(['main', '']) if name == 'workspace' else 'from.here']
            if name == 'parseMode':
                value = [m.pick(['HTML', 'Markdown', '', 'x'])]
            calls += f'.{name}(' + ', '.join(f"'{v}'" for v in value) + ')'
            options[properties[name]] = value if many else value[0]
        if m.r.random() < 0.6:
            text += f'\n        .{method}(){calls}'
        else:
            body += '== http POST /alerts/topics/%C%/handlers keep=id,error\n' + json.dumps({'id': kind, 'kind': kind, 'options': options}) + '\n'
    body += f"""== task t stream
stream
    |from()
        .measurement('m').groupBy('h')
    |alert()
        .id('%C%.{m.pick(['', ' {{ .Group }}', '/é <{{ .Name }}>'])}')
        .message('{{{{ .ID }}}} {m.pick(['is {{ .Level }}', '*<b>&amp;</b>* "q" _x_', 'a' * 300, '{{ .Tags }}'])}')
        .details('{m.pick(['', '<b>{{ .ID }}</b>', '{{ json . }}'])}')
        .info(lambda: "v" == 1).warn(lambda: "v" == 2).crit(lambda: "v" > 2)
        .topic('%C%'){text}
== write
"""
    body += ''.join(f'm,h={m.pick(["a", "b"])} v={m.pick("0123")}i,s="<q>" {at}\n' for at in range(1, 7))
    for kind in chosen:
        body += '== tcp +json +unordered\n' if kind == 'sensu' else (
            f'== sink {SERVICES[kind][1]} case=svc_{kind} only=%C%. +unordered +meta' + ' +raw' * (kind == 'pushover') + '\n')
    return body


TOKEN = re.compile(r"'''.*?'''|'(?:[^'\\]|\\.)*'|\"(?:[^\"\\]|\\.)*\"|/(?:[^/\\\n]|\\.)+/|\d+[a-zµ]*|\w+|\s+|[=!<>]=|=~|!~|.", re.S)


def mutated(m, script):
    tokens = TOKEN.findall(script)
    at = m.r.randrange(len(tokens))
    how = m.r.random()
    if how < 0.25:
        del tokens[at]
    elif how < 0.4:
        tokens.insert(at, tokens[at])
    elif how < 0.55:
        other = m.r.randrange(len(tokens))
        tokens[at], tokens[other] = tokens[other], tokens[at]
    else:
        tokens[at] = m.pick(["'x'", '"x"', '5', '5.5', '10s', 'TRUE', '*', '/a/', 'lambda:', 'x', 'var', '[', '(', ')', '|', '.', '@',
                             ',', '-', '!', 'AND', '+', '==', '=', '$', '{', "'"])
    return ''.join(tokens).strip('\n')


def scripts(m):
    found = []
    for file in sorted((pathlib.Path(__file__).parent / 'cases').glob('*/*.case')):
        for body in re.findall(r'(?m)^== (?:task .*|format|dot.*|reject.*)\n((?:(?!== ).*\n)+)', file.read_text()):
            found += [s.strip() for s in body.split('----\n') if 'stream' in s and '%' not in s and len(s) < 600]
    made = []
    while len(made) < 25:
        script = mutated(m, m.pick(found))
        if script.strip() and '----' not in script and not re.search(r'(?m)^==|=\s*//|//.*\n\s*/[^/]', script):  # NOTES.md
            made.append(script)
    return f'== {m.pick(["reject", "format"])}\n' + '\n----\n'.join(made) + '\n'


def layouts(m):
    """The formatter: white space and comments in scripts that are in order, where people have them."""
    made = []
    for _ in range(20):
        tokens = [t for t in TOKEN.findall(m.pick([program(m), described_script(m), program(m)])) if t.strip(' ')]
        text = ''
        for before, token in zip([''] + tokens, tokens):
            if (token in '|.' and before == ')') or before in (',', 'AND', 'OR', '('):
                text += m.pick(['', '', ' ', '\n', '\n\n    ', '\t', ' // c\n', '\n    // one\n  // two\n', '\n\n// far\n\n'])
            text += ' ' * (before[-1:].isalnum() and token[0].isalnum() or m.r.random() < 0.1 and token in '()|,=+') + token
        if '----' not in text and not re.search(r'(?m)//.*\n\s*(/[^/]|[!)-])|\(\s[^)]*\[|^==', text):  # the reference loses some
            made.append(text.strip('\n'))
    return '== format\n' + '\n----\n'.join(made) + '\n'


DEFAULTS = {'int': ['5', '-3', '010'], 'float': ['5.5', '.5', '0.50'], 'string': ["'x'", r"'it\'s'", "'''a'b'''", r"'a\\b'", "''"],
            'bool': ['TRUE', 'FALSE'], 'duration': ['10s', '1w', '3µ', '90m'], 'regex': ['/a/', r'/a\/b/'], 'star': ['*'],
            'lambda': ['lambda: "a" > 5', 'lambda: TRUE', 'lambda: "s" == \'x\' AND ("b" OR TRUE)'], 'list': ["['g', 'h']", '[*]', "['g', x0]"]}


def program(m):
    """Declarations, and a chain that uses them, mostly where they fit."""
    text, names = '', []
    for i in range(m.pick([1, 2, 3, 4])):
        kind = m.pick(list(DEFAULTS))
        text += m.maybe(0.3, m.pick(['// what it is\n', '// one\n// two\n', '// apart\n\n']))
        value = f' {kind}' if m.r.random() < 0.1 else f' = {m.pick(DEFAULTS[kind])}' + m.maybe(0.2, ' // behind')
        text += f'var x{i}{value}\n'
        names.append((kind, f'x{i}'))

    def of(kind):
        fitting = [n for k, n in names if k == kind]
        return m.pick(fitting) if fitting and m.r.random() < 0.8 else m.pick([m.pick(DEFAULTS[kind])] * 9 + [names[0][1]])
    nodes = [lambda: f'|where({of("lambda")})', lambda: f'|window().period({of("duration")}).every({of("duration")})',
             lambda: f"|eval({of('lambda')}).as('e')", lambda: f'|alert().crit({of("lambda")}).id({of("string")}).history({of("int")})',
             lambda: f"|default().tag('g', {of('string')}).field('a', {of('float')})", lambda: f'|sample({of("int")})',
             lambda: f'|groupBy({of("star")})', lambda: f"|join(stream|from()).as('a', 'b').tolerance({of('duration')})",
             lambda: f'|deadman({of("float")}, {of("duration")})', lambda: f'|httpOut({of("string")})', lambda: "|mean('a')"]
    text += f'stream|from().measurement({of("string")})' + m.maybe(0.5, f'.where({of("lambda")})') + m.maybe(0.5, f'.groupBy({of("list")})')
    return text + ''.join(m.pick(['', '\n    ']) + m.pick(nodes)() for _ in range(m.pick([1, 2, 3])))


def programs(m):
    made = '\n----\n'.join(program(m) for _ in range(12)) + '\n'
    return f'== reject\n{made}== format\n{made}== dot\n{made}'


GIVEN = {'int': 7, 'float': 2.5, 'string': "it's", 'bool': False, 'duration': 60000000000, 'regex': 'a/b', 'star': '', 'lambda': '"a" > 9',
         'list': [{'type': 'string', 'value': 'g'}, {'type': 'star', 'value': ''}]}


ODD = [5, -3, 2.5, 1e20, 'x', '', '10m', '1h30m', '/a/', '(', '"a" >', 'TRUE', True, None, [], {}, [{'type': 'string', 'value': 'a'}], ['a'],
       [{'type': 'int', 'value': 5}], [{'type': 'star', 'value': ''}, {'type': 'string', 'value': ''}]]


def templates(m):
    body = ''
    for i in range(6):
        given = {f'x{n}': {'type': k, 'value': GIVEN[k]} for n, k in enumerate(m.r.sample(list(GIVEN), m.pick([0, 1, 2])))}
        if m.r.random() < 0.3:  # one error only: of several the reference reports any
            given = {m.pick(['x0', 'x1', 'none']): {'type': m.pick(list(GIVEN) + ['other']), 'value': m.pick(ODD)}}
        script = re.sub(r"(?s)(var x0 (?:list|= \[).*\['g', )x0", r"\1'x'", program(m))  # lists in lists cannot be shown
        body += '== http POST /templates\n' + json.dumps({'id': f'%C%-m{i}', 'type': 'stream', 'script': script}) + '\n'
        body += '== http POST /tasks keep=error,vars,script\n' + json.dumps(
            {'id': f'%C%-t{i}', 'template-id': f'%C%-m{i}', 'dbrps': [{'db': '%C%', 'rp': 'rp'}], 'vars': given}) + '\n'
        body += f'== http DELETE /tasks/%C%-t{i}\n== http DELETE /templates/%C%-m{i}\n'
    return body


HANDLERS = """
post(urls ...string) endpoint(s string) header(k string, v string) captureResponse() timeout(d duration) skipSSLVerification()
tcp(address string) |log(path string) mode(n int) |exec(prog string, args ...string) |email(to ...string) to(a ...string)
victorOps() routingKey(s string) |pagerDuty() serviceKey(s string) |hipChat() room(s string) token(s string) |talk()
pagerDuty2() routingKey(s string) serviceKey(s string) link(url string, text ...string) |teams() channelURL(s string)
alerta() token(s string) resource(s string) event(s string) environment(s string) group(s string) origin(s string) services(s ...string) timeout(d duration)
mqtt(topic string) brokerName(s string) qos(n int) retained(b bool) |sensu() source(s string) handlers(s ...string) metadata(k string, v string)
pushover() userKey(s string) device(s string) title(s string) URL(s string) URLTitle(s string) sound(s string)
slack() workspace(s string) channel(s string) username(s string) iconEmoji(s string) |snmpTrap(oid string) data(oid string, type string, v string)
discord() workspace(s string) username(s string) avatarURL(s string) embedTitle(s string) |kafka() cluster(s string) kafkaTopic(s string) template(s string)
telegram() chatId(s string) parseMode(s string) disableNotification() disableWebPagePreview()
opsGenie() teams(s ...string) recipients(s ...string) |opsGenie2() teams(s ...string) recipients(s ...string) recoveryAction(s string)
serviceNow() URL(s string) username(s string) password(s string) source(s string) node(s string) type(s string) metricName(s string) messageKey(s string)"""
# accepted by the reference, but meaningless
STRICTER = (r"movingAverage\('[^']*', (0|-)|holtWinters\w*\('[^']*', -?\d, -?\d, (0|-)|elapsed\('[^']*', (0|-)|mqtt\(''|qos\(-|mode\(0|qos\(3|"
            r"stateChangesOnly\([^)]*,|sample\(-|snmpTrap\('|shift\S*\|shift|fill\((\)|[*\"]|[^)]*,)|periodCount\((0|-)|metadata\([^)]*\"|"
            r"dropOriginalFieldName\([^)]*,|flushInterval\((0|-)|endpoint\((\)|[^)]*,)")
LATER = ['sideload', 'queryFlux', 'trickle', 'deleteAll', 'bigPanda', 'zenoss', 'stream', 'batch', 'query']  # not in the reference, or no chains


def described():
    """name -> (types of the arguments, {property: types}): nodes by the documentation, handlers by the table above"""
    found = {}
    for file in sorted((pathlib.Path(__file__).parents[2] / 'docs/nodes').glob('*.md')):
        text = file.read_text()
        head = re.search(r'(?m)^\|(\w+)\((.*)\)$', text)
        if head and head[1] not in LATER:
            listed = text.split('## Handlers')[0]
            found[head[1]] = (head[2], [p for p in re.findall(r'(?m)^\| `\.(\w+)\((.*?)\)`', listed) if p[0] not in LATER])
    handlers = [re.findall(r'(\w+)\((.*?)\)', h) for h in re.split(r'[|\n]', HANDLERS) if h]
    return found, handlers


ARGUMENTS = {'string': ["'a'", "'b'", "''", "'x y'", "'{{ .ID }}'"], 'int': ['1', '3', '0', '-2'], 'float': ['1.5', '0.0', '-0.5'],
             'duration': ['10s', '1m', '0s', '-5s'], 'bool': ['TRUE', 'FALSE'], 'lambda': ['lambda: "a" > 5', 'lambda: TRUE', 'lambda: "s"'],
             'node': ['stream|from()', 'stream'], 'other': ['*', '/a/', '"a"', "['a', 'b']"]}


def given(m, signature):
    """Arguments as they should be, mostly."""
    texts = []
    signature = re.sub(r"(?<=[a-z*']), (?=float|bool|[*'])", ' ', signature)  # alternatives
    for argument in signature.split(', ') if signature else []:
        types = [t for t in ARGUMENTS if re.search(rf'\b{t}\b', argument)] or ['string', 'int']
        for _ in range(m.pick([0, 1, 1, 2]) if '...' in argument else 1):
            texts.append(m.pick(ARGUMENTS[m.pick(types if m.r.random() < 0.96 else list(ARGUMENTS))]))
    if m.r.random() < 0.03:
        texts = m.pick([texts[:-1], texts + ["'a'"]])
    return ', '.join(texts)


def described_node(m, nodes, handlers):
    name = m.pick(list(nodes) + ['alert'] * 10)
    arguments, own = nodes[name]
    text = f'|{name}({given(m, arguments)})'
    for known, arguments in m.r.sample(own, min(len(own), m.pick([0, 1, 2, 4]))):
        text += f'.{known}({given(m, arguments)})'
    if name == 'alert':
        for known, arguments in m.pick(handlers)[:m.pick([1, 3, 9])]:
            text += f'.{known}({given(m, arguments)})'
    return text


def described_script(m):
    nodes, handlers = described()
    while True:
        text = 'stream|from()' + ''.join(described_node(m, nodes, handlers) for _ in range(m.pick([1, 1, 2])))
        if not re.search(STRICTER, text):
            return text


def properties(m):
    """Nodes and handlers with all that can be set: refused with the same words, when defined or when enabled."""
    return f'== reject{m.pick(["", " status=enabled"])}\n' + '\n----\n'.join(described_script(m) for _ in range(35)) + '\n'


def lines(m):
    names = ['m', 'm\\ x', 'm\\,y', '"m"', 'm=1', 'é', 'm\\\\']
    keys = ['a', 'b', 'a\\ b', 'c\\,d', 'e\\=f', '"q"', 'é', 'x\\y', '']
    values = ['1', '1.5', '-2', '1i', '9223372036854775808i', '1e3', '+2', '.5', '5.', '0x1', 't', 'True', 'tru', '"s"', '"a\\"b"',
              '"a b,c=d"', '"a', 's', 'nan', '1.5i', '-', '1u', '01', '1e400', '""']
    tag_values = ['1', 'x', 'x\\ y', 'é', '']
    body = "== task t stream\nstream|from()|httpPost('%SINK%/a')\n"
    for _ in range(30):
        tags = ''.join(f',{m.pick(keys)}={m.pick(tag_values)}' for _ in range(m.pick([0, 0, 1, 2])))
        fields = ','.join(f'{m.pick(keys)}={m.pick(values)}' for _ in range(m.pick([1, 1, 2])))
        body += f'== write precision={m.pick(["s", "s", "ns", "ms"])}\n{m.pick(names)}{tags} {fields}{m.pick([" 1", " -5", "  7", " x"])}\n'
    return body + '== sink a\n'


def queries(m):
    fields = ['v', '"f 1"', 'mean(v)', 'max(w)', 'percentile(v, 99.9)', 'v * 1.5', '*', '(mean(v) + max(w)) / 2', 'distinct(v)']
    conditions = ["host = 'a'", '"dc" =~ /x.*y/', 'v > 5', 'v <= -1.5', "(host = 'a' OR host = 'b')", "s = 'it'", 'v + 1 > w * 2']
    body, records = '', ''
    for i in range(5):
        query = m.pick(['SELECT ', 'select ']) + ', '.join(m.pick(fields) for _ in range(m.pick([1, 1, 2])))
        query += ' FROM ' + m.pick(['"%C%"."rp"."cpu"', '"%C%".rp.cpu', '"%C%"."rp"./c.*/', '"%C%"."rp"."a", "%C%"."rp"."b"'])
        query += m.maybe(0.6, ' WHERE ' + m.pick([' and ', ' OR ']).join(m.pick(conditions) for _ in range(2)))
        query = query.replace("'", "\\'")
        body += f"== task t{i} batch\nbatch\n    |query('{query}')\n        .period({m.pick(['10m', '90s'])})\n        .every(5m)\n"
        body += m.maybe(0.6, "        .groupBy('host', time(1m))\n") + m.maybe(0.3, "        .fill('linear')\n") + "    |httpOut('o')\n"
        records += f'== recordbatch r{i} t{i} 2020-01-01T00:02:00Z 2020-01-01T00:14:00Z\n'
    return body + ''.join(f'== disable t{i}\n' for i in range(5)) + records + '== queries +unordered\n'


def schedules(m):
    """All properties of a query, several queries in a task."""
    body, records = '', ''
    for i in range(5):
        body += f'== task t{i} batch status=disabled\n'
        for k in range(m.pick([1, 1, 2])):
            when = m.pick(['.every(5m)', '.every(5m).align()', '.every(90s)', '.every(7m).align()', ".cron('0 */4 * * * *')",
                           ".cron('15 1-59/3 * * * * *')"])
            body += (f"batch|query('SELECT mean(v) FROM \"%C%\".\"rp\".\"q{k}\"')\n    .period({m.pick(['10m', '90s', '1h', '1d'])}){when}"
                     + m.maybe(0.5, m.pick(['.offset(30s)', '.offset(1h)', '.offset(-1m)']))
                     + m.maybe(0.8, '.groupBy(' + m.pick(["'host'", '*', 'time(1m)', "time(1m), 'host'", "'a b', time(5m, 30s), *", 'time(1m, -10s)',
                                                          "[*]", "['x', 'y']", "'time'", "'x', 'x'", 'time(1d, 1h)']) + ')')
                     + m.maybe(0.5, '.fill(' + m.pick(["'null'", "'none'", "'previous'", "'linear'", '0', '-1', '1.5', '1000000.0', '0.0000001']) + ')')
                     + m.maybe(0.2, '.groupByMeasurement()') + m.maybe(0.2, ".cluster('other')") + "\n    |httpOut('o')\n")
        start, stop = m.pick([('00:00:00', '00:20:00'), ('00:02:30', '00:14:00'), ('00:00:00.5', '00:11:11.25'), ('23:50:00', '23:59:59')])
        records += f'== recordbatch r{i} t{i} 2020-01-01T{start}Z 2020-01-01T{stop}Z\n'
    return body + records + '== queries +unordered\n'


def cell(m, kind):
    if m.r.random() < 0.15:
        return 'null'
    return m.pick({'f': ['1', '2.5', '-3', '0', '1e3', '7'], 'i': ['1', '2', '3', '9007199254740993', '-4'], 's': ['"p"', '"q"', '""', '"é"', '"12"'],
                   'b': ['true', 'false']}[kind])


def answer(m, at):
    """What InfluxDB could say about the minute from `at`."""
    odd = m.r.random()
    if odd < 0.1:
        return m.pick(['{"results": [{}]}', '{"results": []}', '{}', '{"results": [{"series": []}]}',
                       '{"results": [{"series": [{"name": "m", "columns": ["time", "a"]}]}]}',
                       '{"results": [{"messages": [{"level": "warning", "text": "careful"}]}]}'])
    series = []
    for host in m.pick([['x'], ['x', 'y'], ['x', 'y', ''], [None]]):
        rows, second = [], at
        for _ in range(m.pick([1, 2, 4, 6])):
            second += m.pick([0, 1, 5, 9])
            rows.append(f'["2020-01-01T00:{second // 60:02}:{second % 60:02}{m.pick(["", "", ".5", ".000000001"])}Z", '
                        f'{cell(m, "f")}, {cell(m, "f")}, {cell(m, "i")}, {cell(m, "s")}]')
        tags = '' if host is None else f'"tags": {{"h": "{host}"}}, '
        series.append(f'{{"name": "{m.pick(["m", "m", "k"])}", {tags}"columns": ["time", "a", "b", "i", "s"], "values": [{", ".join(rows)}]}}')
    return f'{{"results": [{{"statement_id": 0, "series": [{", ".join(series)}]}}]}}'


def answers(m):
    """What a batch task makes of the answers to its queries."""
    m.fields, m.batch = list(FIELDS), True
    group = m.pick(["'h'", "'h'", '*', "time(10s), 'h'"])
    nodes = chain(m, '', [0, 1, 2, 2, 3])
    body = (SIDE if 'sideload' in nodes else '') + (f"== task t batch\nbatch\n    |query('SELECT a, b, i, s FROM \"%C%\".\"rp\".\"m\"')\n        .period(1m)\n        .every(1m)\n        .groupBy({group})"
            f"{m.maybe(0.3, '.groupByMeasurement()')}{nodes}\n    |httpPost('%SINK%/s0')\n== disable t\n")
    body += ''.join(f'== answer\n{answer(m, 60 * i)}\n' for i in range(3))
    how = m.pick(['replaybatch t 2020-01-01T00:00:00Z 2020-01-01T00:03:00Z',
                  'recordbatch r t 2020-01-01T00:00:00Z 2020-01-01T00:03:00Z keep=type,status,error\n== replay p t r'])
    return body + f'== {how}\n== sink s0 +unordered +approx\n'


def field(m, depth):
    """Of a SELECT: columns, or calls of them. What InfluxDB learned after the reference (-mean(v), % and &, tz()) is left out."""
    column = m.pick(['v', '"f 1"', '"select"', 'w::float', 'v::field', 'a.b', '"a"."b"', '"é"', 'V'])
    if depth == 0:
        return column
    call = m.pick(['mean(%s)', 'MAX(%s)', 'count(%s)', 'percentile(%s, 99.9)', 'percentile(%s, 5)', 'top(%s, 3)', 'derivative(%s, 10s)',
                   'count(distinct(%s))', 'moving_average(%s, 2)', 'last(%s)', '"mean"(%s)']) % column
    return m.pick([call, call, f'{call} {m.pick("+-*/")} {field(m, depth - 1 or 1) if depth > 1 else "2.50"}', f'({call} + 10) * 1.5',
                   f'{call} / 1000000000', f'{call} * -3', f'{call} + .5'])


def statement(m, depth=1):
    calls = m.r.random() < 0.6
    fields = m.pick(['*', '*::field', '/^v/', 'DISTINCT v', 'mean(*)', 'max(/v.*/)', 'v, *']) if m.r.random() < 0.15 else ', '.join(
        field(m, 2 if calls else 0) + m.maybe(0.2, m.pick([' AS ', ' as ']) + m.pick(['x', '"x y"', '"from"', 'n1'])) for _ in range(m.pick([1, 1, 2, 3])))
    source = m.pick(['"%C%"."rp"."cpu"', '"%C%".rp.cpu', '"%C%"."rp"./c.*/', '"%C%".rp./a\\/b/', '"%C%"."rp"."a", "%C%"."rp"."b"', '"%C%"."rp"."c d"'])
    if depth and m.r.random() < 0.05:
        source = f'({statement(m, 0)})'
    compared = ["host = 'a'", "host != 'a'", "host <> ''", '"dc" =~ /x.*y/', 'host !~ /a\\/b/', 'v > 5', 'w <= -1.5', 'time > now() - 1h', "time >= '2020-01-01'",
                'b = true', "(host = 'a' OR host = 'b')", 'v + 1 > w * 2', 'time < 10', "s = 'it\\'s'", "s = 'a\\\\b'", 'time > 1577836800s',
                '"x"::tag = \'q\'', 'time - 90m < now()', 'v > 1h30m', 'v = 007', '((v > 1))', 'v > -2']
    where = m.maybe(0.6, ' WHERE ' + m.pick([' AND ', ' OR ', ' and ']).join(m.pick(compared) for _ in range(m.pick([1, 2, 3]))))
    tail = (m.maybe(0.2, ' GROUP BY ' + m.pick(['host', 'time(5m)', '*', 'time(1m, 5s), host', '/h/', '"a b"'])) +
            m.maybe(0.1, ' fill(' + m.pick(['0', 'none', 'linear', '1.5', 'previous', '-3']) + ')') +
            m.maybe(0.2, ' ORDER BY ' + m.pick(['time', 'time DESC', 'time ASC', 'DESC', 'v'])) + m.maybe(0.2, f' LIMIT {m.pick([0, 1, 10])}') +
            m.maybe(0.1, ' OFFSET 3') + m.maybe(0.1, ' SLIMIT 2') + m.maybe(0.1, ' SOFFSET 1'))
    return f'SELECT {fields}{m.maybe(0.03, " INTO x")} FROM {source}{where}{tail}'


def influxql(m):
    """Statements one by one: refused with the same words, or sent in the same form."""
    body, records = '', ''
    for i in range(12):
        text = statement(m)
        if m.r.random() < 0.2:
            changed = mutated(m, text)
            # newer InfluxDBs take v +1, -v and v | w, and the reference takes any duration
            newer = re.search(r'[|]|\S *[-+]\d|\d(?!(?:u|ms|[smhdw])\b|[hm]30m)[A-Za-z]', changed) or changed.count('-') > text.count('-')
            text = text if newer else changed
        text = text.replace("'''", '') + ' '  # the last quote is the query's own
        body += f"== task t{i} batch\nbatch\n    |query('''{text}''')\n        .period(1m)\n        .every(1m)\n    |httpOut('o')\n"
        records += f'== disable t{i}\n== recordbatch r{i} t{i} 2020-01-01T00:00:00Z 2020-01-01T00:01:00Z keep=error\n'
    return body + records + '== queries +unordered\n'


KINDS = {f.__name__: f for f in (pipelines, sources, joins, barriers, loopbacks, outputs, expressions, functions, regexes,
                                 alerts, messages, details, mistakes, scripts, layouts, programs, templates, properties, lines,
                                 queries, schedules, answers, influxql, services, aggregates)}


def main():
    if len(sys.argv) != 5 or sys.argv[1] not in KINDS:
        sys.exit(__doc__)
    kind, seed, count, folder = sys.argv[1], int(sys.argv[2]), int(sys.argv[3]), pathlib.Path(sys.argv[4]) / sys.argv[1]
    folder.mkdir(parents=True, exist_ok=True)
    for n in range(count):
        text = KINDS[kind](Maker(f'{kind} {seed} {n}'))
        (folder / f'{kind}_{seed}_{n}.case').write_text(f'about: {kind} at random\n{text}')


if __name__ == '__main__':
    main()
