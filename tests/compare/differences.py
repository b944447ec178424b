"""What differs between the outputs of both servers, and which differences are meant."""
import json
import re
from collections import Counter
from collections.abc import Sequence
from typing import Any, NamedTuple

from controls import (COMBINES_ALL, INEXACT_CALL, Control, combining_all, exact_functions, first_points, ids_of_groups, in_time_order,
                      with_property, without)
from expressions import NOT_FINITE
from scripts import Case

Outputs = dict[str, list[Any]]  # by sink

UUID = re.compile(r'[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}')
NUMBER = re.compile(r'-?\d+\.\d+(?:e[-+]\d+)?')
NO_TAGS = r'\u0026#34;Tags\u0026#34;:null'  # of {{ json . }}: the reference has null in batches and replays, {} in streams
LINE = re.compile(r'((?:\\.|[^\\ ])+) ((?:"(?:\\.|[^"\\])*"|\\.|[^"\\ ])*) (-?\d+)\n?', re.S)
FIELD = re.compile(r'((?:\\.|[^\\=])+)=("(?:\\.|[^"\\])*"|[^,]*)(?:,|$)', re.S)
CLOCK = re.compile(r'20[2-9]\d-[-\dT:.]+Z|"time": "[^"]*"|-?\d{6,}')


class Difference(NamedTuple):
    kind: str  # fewer, more, other, order: of the messages of a sink; or what failed
    sink: str
    ours: Any
    theirs: Any


def close(a: Any, b: Any) -> bool:
    """Equal but for the last digits of floats."""
    if isinstance(a, bool) or isinstance(b, bool) or a is None or b is None:
        return a is b
    if isinstance(a, (int, float)) and isinstance(b, (int, float)):
        return a == b or abs(a - b) <= 1e-9 * max(abs(a), abs(b))
    if isinstance(a, list) and isinstance(b, list):
        return len(a) == len(b) and all(map(close, a, b))
    if isinstance(a, dict) and isinstance(b, dict):
        return a.keys() == b.keys() and all(close(a[k], b[k]) for k in a)
    if isinstance(a, str) and isinstance(b, str):
        return a == b or NUMBER.sub(short, a) == NUMBER.sub(short, b)
    return False


def short(number: re.Match[str]) -> str:
    return f'{float(number[0]):.9g}'


def text(message: Any) -> str:
    return json.dumps(message, sort_keys=True, ensure_ascii=False)


def series(message: Any) -> str:
    """The series or event ID of a message. Only within one have messages an order."""
    if isinstance(message, str):
        return re.split(r'(?<!\\) ', message)[0]
    if isinstance(message, dict) and message.get('series'):
        return text([message['series'][0].get('name'), message['series'][0].get('tags')])
    return str(message.get('id', '')) if isinstance(message, dict) else ''


def parsed(sink: str, bodies: list[bytes]) -> list[Any]:
    """The messages of a sink, sorted by series."""
    texts = [UUID.sub('uuid', b.decode(errors='replace')).replace(NO_TAGS, NO_TAGS.replace('null', '{}')) for b in bodies]
    if sink.startswith('influx'):
        messages: list[Any] = [line for t in texts for line in stored(t)]
    elif sink == 'looped':
        messages = [without_nothing(json.loads(t)) for t in texts]
    else:
        messages = list(map(json.loads, texts))
    if sink == 'tick':  # by the wall clock: the first message of each series counts, without its times
        messages = list({series(m): CLOCK.sub('now', text(m)) for m in reversed(messages)}.values())
    return sorted(messages, key=series)


def stored(body: str) -> list[str]:
    """What InfluxDB accepts of the lines: the reference writes NaN, Inf and nulls as well."""
    body = body.replace(r'\n', '\n')  # of a tag: the reference breaks the line there
    if LINE.sub('', body):
        return [body]
    lines = [(head, [f'{k}={v}' for k, v in FIELD.findall(fields) if v not in ('', 'NaN', '+Inf', '-Inf')], at)
             for head, fields, at in LINE.findall(body)]
    return [f"{head} {','.join(fields)} {at}" for head, fields, at in lines if fields]


def without_nothing(message: Any) -> Any:
    """Empty tags and nulls, which the reference keeps in kapacitorLoopback()."""
    for row in message.get('series') or []:
        row['tags'] = {k: v for k, v in row.get('tags', {}).items() if v}
        columns = [c for c in zip(row.get('columns', []), *row.get('values', [])) if any(v is not None for v in c[1:])]
        row['columns'], *row['values'] = zip(*columns) if columns else [()]
    return message


def compare(ours: dict[str, list[bytes]], theirs: dict[str, list[bytes]]) -> Difference | None:
    for sink in sorted(ours.keys() | theirs.keys()):
        a, b = ours.get(sink, []), theirs.get(sink, [])
        if a == b:
            continue
        x, y = parsed(sink, a), parsed(sink, b)
        if close(x, y):
            continue
        if close(sorted(x, key=text), sorted(y, key=text)):
            return Difference('order', sink, x, y)
        return Difference('fewer' if len(x) < len(y) else 'more' if len(x) > len(y) else 'other', sink, x, y)
    return None


def first(a: Any, b: Any, path: str = '') -> str:
    """Where two answers part."""
    if isinstance(a, dict) and isinstance(b, dict):
        for k in sorted(a.keys() | b.keys()):
            if not close(a.get(k), b.get(k)):
                return first(a.get(k), b.get(k), f'{path}.{k}')
    if isinstance(a, list) and isinstance(b, list):
        for i, (x, y) in enumerate(zip(a, b)):
            if not close(x, y):
                return first(x, y, f'{path}[{i}]')
        return f'{path}: {len(a)} and {len(b)}'
    x, y = str(a), str(b)
    at = next((i for i, (c, d) in enumerate(zip(x, y)) if c != d), 0)
    return f'{path}: {x[max(0, at - 40):at + 80]!r} and {y[max(0, at - 40):at + 80]!r}'


# ---- differences that are meant ----

FUNCTIONS = 'count|sum|mean|median|mode|spread|stddev|min|max|first|last|percentile|top|bottom|distinct'
HOLDS = re.compile(rf'[|](join|union|groupBy|flatten|combine|window|{FUNCTIONS})\(')  # nodes that wait for a newer time
NEGATIVE = re.compile(r'[ =[]-(?!1\b)\d')  # -1: not in the state
BATCHES_GROUPED = re.compile(r'(?s)[|](query|window|distinct|top|bottom)\(.*[|]groupBy\(')


EVENT_ID = re.compile(r"\.id\('((?:[^'\\]|\\.)*)'\)")


def measurements(script: str) -> int:
    return len(set(re.findall(r"measurement\('([^']*)'\)|[.]\"rp\"[.]\"([^\"]*)\"'", script)))


def has_own_ids(script: str) -> bool:
    """Event IDs of alerts are not those of the groups. The ID begins with the measurement unless the script sets another one."""
    ids = EVENT_ID.findall(script)
    mixed = re.search(r'[|](union|join)\(', script) and measurements(script) > 1
    return any('.Group' not in i or (mixed and '.Name' in i) for i in ids) or bool(mixed and len(ids) < script.count('|alert('))


def by_series(messages: Sequence[Any]) -> dict[str, list[str]]:
    out: dict[str, list[str]] = {}
    for m in messages:
        out.setdefault(series(m), []).append(NUMBER.sub(short, text(m)))
    return out


def goes_on(ours: list[Any], theirs: list[Any], between: bool) -> bool:
    """We have all that the reference has, and further messages behind them, or between them."""
    a = by_series(ours)
    if not between:
        return all(a.get(k, [])[:len(v)] == v for k, v in by_series(theirs).items())
    rest = {k: iter(v) for k, v in a.items()}
    return all(m in rest.get(k, ()) for k, v in by_series(theirs).items() for m in v)


def has_all(ours: list[Any], theirs: list[Any]) -> bool:
    """We have each message of the reference, in any order."""
    return not Counter(NUMBER.sub(short, text(m)) for m in theirs) - Counter(NUMBER.sub(short, text(m)) for m in ours)


def unordered(messages: list[Any]) -> list[Any]:
    """With the points of each message sorted."""
    def one(message: Any) -> Any:
        if not isinstance(message, dict) or not message.get('series'):
            return message
        return {'series': [{**row, 'values': sorted(row.get('values', []), key=text)} for row in message['series']]}
    return [one(m) for m in messages]


def but_last(ours: list[Any], theirs: list[Any]) -> bool:
    """Only the last messages of series differ."""
    a, b = by_series(ours), by_series(theirs)
    return all(a.get(k, [])[:len(v) - 1] == v[:-1] for k, v in b.items())


def without_names(messages: list[Any]) -> list[str]:
    """Times and numbers of the messages' points."""
    return [NUMBER.sub(short, text([[v for v in row if v is not None and not (isinstance(v, str) and not CLOCK.match(v))]
                                    for s in m.get('series', []) for row in s['values']])) for m in messages if isinstance(m, dict)]


def without_minus_zero(messages: list[Any]) -> list[str]:
    return [NUMBER.sub(short, text(m)).replace('=-0', '=0') for m in messages]


def seen_in_outputs(case: Case, script: str, d: Difference) -> str:
    """The reason of an intended difference that the two outputs show, or ''."""
    a, b, live = d.ours, d.theirs, case['mode'] == 'stream'
    lists = isinstance(a, list) and isinstance(b, list)
    said = text(b)
    if lists and not live and BATCHES_GROUPED.search(script) and but_last(a, b):
        return 'the reference loses the last batch of groupBy at the end of the data'
    if lists and BATCHES_GROUPED.search(script) and but_last(unordered(a), unordered(b)):
        return 'groupBy sorts batches: in the reference points of one time have any order'
    if lists and not live and BATCHES_GROUPED.search(script) and d.sink.startswith('influx') and has_all(a, b):
        return 'groupBy sorts batches, and the reference loses the last one: it writes fewer lines, those of one time in any order'
    if lists and len(a) > len(b) and HOLDS.search(script) and goes_on(a, b, '|union(' in script):
        return 'time goes on though a side is silent'
    if 'flatten' in script and '"columns": ["time"]' in said:
        return 'flatten of points without the tag: the reference returns points without fields'
    if '"duration": -' in said or str(2**63 - 1) in re.findall(r'"duration": (\d+)', said):
        return 'the reference counts the duration of an alert from a later or unknown event'
    if '|flatten(' in script and re.search(r'"([^".]+)\1\.', said):
        return 'flatten: the reference begins the name of a field with a tag of the point before'
    if '|flatten(' in script and '|groupBy(' in script and 'state_duration' in said and NEGATIVE.search(said):
        return 'late points make no negative times'
    if d.kind == 'other' and re.search('[|](top|bottom)\\(', script) and without_names(a) == without_names(b):
        return 'top and bottom: of equal values at one time the reference takes any'
    if re.search('holtWinters|@', script) and d.kind == 'other' and without_minus_zero(a) == without_minus_zero(b):
        return '-0 of holtWinters, or that went through a user defined function, is 0'
    if d.sink == 'looped' and d.kind == 'more' and NOT_FINITE.search(script):
        return 'kapacitorLoopback leaves out NaN: the reference loses the point in httpPost'
    if 'j1(' in script and 'e-300' in said and d.kind == 'other':
        return 'j1 of a tiny negative number: the reference returns a positive one'
    groups = set(re.findall(r'measurement\([^)]*\)(?:\s*\.where\(.*\))?(?:\s*\.groupBy\(([^)]*)\))?', script))
    if d.kind == 'order' and ('|join(' in script or ('|union(' in script and len(groups) > 1)):
        return 'messages of different groups that have the same tags, without an order'
    if '"name": "barrier"' in said:
        return 'the reference calls a group whose first message is a barrier "barrier"'
    if d.sink.startswith('alert') and d.kind == 'more' and 'null' in text(a):
        return 'alerts with NaN or Inf: the reference loses the event'
    if d.kind == 'end of theirs':
        return f'the reference ended: {a.splitlines()[0]}'
    return ''


class Reason(NamedTuple):
    text: str
    control: Control | None = None  # makes the case in which the difference must be gone


def seen_in_case(case: Case, script: str, d: Difference) -> Reason | None:
    """The reason of an intended difference that only the script or the data show."""
    if not isinstance(d.ours, list) or not isinstance(d.theirs, list):
        return None
    if '|union(' in script and '|groupBy(' in script and BATCHES_GROUPED.search(script) and measurements(script) > 1:
        return Reason('groupBy of a union of batches: the reference writes points of one measurement under the name of the other',
                      without('|groupBy('))
    if '|deadman(' in script and 'groupByMeasurement' in script and d.sink == 'tick':
        return Reason('deadman of groupByMeasurement: the reference calls the groups of all measurements "stats"',
                      without('.groupByMeasurement('))
    if case['late'] and re.search('state_?duration|statecount|elapsed|duration', script, re.I):
        return Reason('late points make no negative times, and end no state', in_time_order)
    if case['late'] and '.nonNegative' in script:
        return Reason('derivative().nonNegative() drops late points', in_time_order)
    if '|window' in script and (case['late'] or re.search(r'(?s)[|]flatten\(.*[|]groupBy\(', script)):
        return Reason('late points in a window: the ring buffer of the reference loses some',
                      in_time_order if case['late'] else without('|groupBy('))
    if re.search('[|](percentile|mode)', script) and len(case['data']) > 12:
        return Reason('percentile of equal values: the reference takes any of more than 12', first_points(12))
    if re.search(r"(?s)[|](query|window)\(.*[|]default\(\)[^|]*\.tag\(.*[|](min|max|first|last|percentile)\(", script):
        return Reason('a selector keeps the group of its batch: the reference groups the point by its own tags', without('.tag('))
    if d.sink.startswith('topic') and '.noRecoveries()' in script and 'changed()' in str(case['handlers']):
        return Reason('changed() after a recovery that noRecoveries() left out: the reference loses the event',
                      without('.noRecoveries('))
    if script.count('|combine(') > script.count(COMBINES_ALL):
        return Reason('combine: the reference misses a combination if an expression takes the only point of a later one', combining_all)
    if re.search(r'(?s)[.]fill\(.*[|]combine\(', script) and '.streamName(' not in script:
        return Reason('combine orders points by measurement and tags: the reference by their arrival',
                      with_property('|join(', ".streamName('j')"))
    if '|alert(' in script and has_own_ids(script):
        return Reason('each event ID of a group has a state: the reference has one for the group, which begins with that of the ID',
                      ids_of_groups)
    if '.flapping(' in script:
        return Reason('after flapping the present level is sent: the reference compares with the point before', without('.flapping('))
    if INEXACT_CALL.search(script) and re.search(r'(derivative|difference|spread|stddev|sigma)\(| - ', script):
        return Reason('a subtraction magnifies the last digit of a mathematical function', exact_functions)
    return None


def meant(case: Case, script: str, d: Difference) -> Reason | None:
    """Why a difference is intended."""
    seen = seen_in_outputs(case, script, d)
    return Reason(seen) if seen else seen_in_case(case, script, d)
