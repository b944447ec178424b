"""What differs between the outputs of both servers, and which differences are meant."""
import itertools
import json
import math
import re
from collections.abc import Callable, Sequence
from datetime import datetime
from typing import Any, NamedTuple

from controls import (COMBINES_ALL, INEXACT_CALL, Control, combining_all, exact_functions, failing_with_either_side, first_points,
                      ids_of_groups, in_one_group, in_time_order, with_later_points, without)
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
        row['columns'], *row['values'] = map(list, zip(*columns)) if columns else [[]]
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


Series = dict[str, list[str]]  # the messages of each series, as text
DURATION = re.compile(r'-?(?:[\d.]+(?:h|ms|m|s|µs|ns))+|(?<=Duration&#34;:)-?\d+')


class Reason(NamedTuple):
    """Why a difference is intended. With neither a control nor a witness, the two outputs show exactly that difference."""
    text: str
    control: Control | None = None  # makes the case in which the difference must be gone
    witness: Control | None = None  # makes the case in which the reference must send our further messages
    confirms: Callable[[list[Any]], bool] = bool  # is given what the reference sends to the sink in that case


def by_series(messages: Sequence[Any]) -> Series:
    out: Series = {}
    for m in messages:
        out.setdefault(series(m), []).append(NUMBER.sub(short, text(m)))
    return out


def times(message: Any) -> list[int]:
    """The times of a message's points, in nanoseconds."""
    if isinstance(message, str):
        return [int(found[3])] if (found := LINE.fullmatch(message)) else []
    stamps = [message['time']] if 'time' in message else [row[0] for s in message.get('series') or [] for row in s.get('values', [])]
    return [round(datetime.fromisoformat(stamp).timestamp() * 1e6) * 1000 for stamp in stamps]


def ties_sorted(messages: list[Any]) -> list[Any]:
    """Sorts the points of a batch, and the lines of a series, that follow each other with equal times."""
    def within(items: list[Any], tie: Callable[[Any], Any]) -> list[Any]:
        return [item for _, equal in itertools.groupby(items, tie) for item in sorted(equal, key=text)]
    if all(isinstance(m, str) for m in messages):
        return within(messages, lambda line: (series(line), times(line)))
    return [{**m, 'series': [{**row, 'values': within(row.get('values', []), lambda point: point[0])} for row in m['series']]}
            if m.get('series') else m for m in messages]


def begins(some: list[Any], more: list[Any]) -> bool:
    """In each series, `more` begins with the messages of `some`."""
    longer = by_series(more)
    return all(longer.get(key, [])[:len(messages)] == messages for key, messages in by_series(some).items())


def is_within(some: list[Any], more: list[Any]) -> bool:
    """In each series, `more` has the messages of `some` in their order."""
    rest = {key: iter(messages) for key, messages in by_series(more).items()}
    return all(m in rest.get(key, ()) for key, messages in by_series(some).items() for m in messages)


def further(ours: list[Any], theirs: list[Any]) -> list[Any]:
    """Our messages beside those of the reference. Empty if we lack one of these, or if a further one is a repetition."""
    known = {m for messages in by_series(theirs).values() for m in messages}
    new = {key: m for m in ours if (key := NUMBER.sub(short, text(m))) not in known}
    return list(new.values()) if is_within(theirs, ours) and len(theirs) + len(new) == len(ours) else []


def equal_after(change: Callable[[Any], Any], ours: list[Any], theirs: list[Any]) -> bool:
    return close([change(m) for m in ours], [change(m) for m in theirs])


def without_texts(message: Any) -> Any:
    """The series, times and numbers of a message's points."""
    if not isinstance(message, dict) or not message.get('series'):
        return message
    return [series(message), [[row[0], *(v for v in row[1:] if v is not None and not isinstance(v, str))]
                              for s in message['series'] for row in s.get('values', [])]]


def without_name(message: Any) -> Any:
    return {'series': [{**row, 'name': ''} for row in message['series']]} if isinstance(message, dict) and message.get('series') else message


def has_fields(message: Any) -> bool:
    return not isinstance(message, dict) or all(row.get('columns') != ['time'] for row in message.get('series') or [])


def width(message: Any) -> int:
    return len(message['series'][0]['columns'])


def has_false_duration(event: Any) -> bool:
    return isinstance(event, dict) and not 0 <= event.get('duration', 0) < 2**63 - 1


def but_false_durations(ours: list[Any], theirs: list[Any]) -> bool:
    """Equal, except for the duration of events to which the reference gives a negative or endless one."""
    def blank(event: Any) -> Any:
        return {**event, 'duration': 0, **{key: DURATION.sub('', event.get(key, '')) for key in ('message', 'details')}}
    return len(ours) == len(theirs) and all(
        not has_false_duration(a) and close(blank(a), blank(b)) if has_false_duration(b) else close(a, b) for a, b in zip(ours, theirs))


def only_named_barrier(ours: list[Any], theirs: list[Any]) -> bool:
    named = [m for m in theirs if '"name": "barrier"' not in text(m)]
    return len(named) < len(theirs) and is_within(named, ours) and by_series(list(map(without_name, ours))) == by_series(
        list(map(without_name, theirs)))


def in_order_of_time(messages: list[Any]) -> bool:
    return all(times(a)[:1] <= times(b)[:1] for a, b in itertools.pairwise(messages) if series(a) == series(b))


def seen_in_outputs(case: Case, script: str, d: Difference) -> Reason | None:
    """The reason of an intended difference that the two outputs show. Each rule predicts the difference."""
    if d.kind == 'end of theirs':
        return Reason(f'the reference ended: {d.ours.splitlines()[0]}')
    if not isinstance(d.ours, list) or not isinstance(d.theirs, list):
        return None
    grouped = bool(BATCHES_GROUPED.search(script))
    ordered = ties_sorted if grouped else list
    a, b = ordered(d.ours), ordered(d.theirs)
    if grouped and close(a, b):
        return Reason('groupBy sorts batches: in the reference points of one time have any order')
    if 'flatten' in script and close(a, list(filter(has_fields, b))):
        return Reason('flatten of points without the tag: the reference returns points without fields')
    if any(map(has_false_duration, b)) and but_false_durations(a, b):
        return Reason('the reference counts the duration of an alert from a later or unknown event')
    if re.search('[|](top|bottom)\\(', script) and equal_after(without_texts, a, b):
        return Reason('top and bottom: of equal values at one time the reference takes any')
    if re.search('holtWinters|@', script) and equal_after(lambda m: re.sub(r'=-0(?![.\d])', '=0', text(m)), a, b):
        return Reason('-0 of holtWinters, or that went through a user defined function, is 0')
    if 'j1(' in script and equal_after(lambda m: re.sub(r'-(?=[\d.]+e-30\d)', '', text(m)), a, b):
        return Reason('j1 of a tiny negative number: the reference returns a positive one')
    if only_named_barrier(a, b):
        return Reason('the reference calls a group whose first message is a barrier "barrier"')
    more = further(a, b)
    if more and d.sink.startswith('alert') and all(None in row for event in more for s in event['data']['series'] for row in s['values'][-1:]):
        return Reason('alerts with NaN or Inf: the reference loses the event')
    if more and d.sink == 'looped' and NOT_FINITE.search(script) and max(map(width, more)) < max(map(width, b), default=math.inf):
        return Reason('kapacitorLoopback leaves out a field that is NaN: the reference loses the point in httpPost')
    follows = is_within if '|union(' in script else begins
    if len(a) > len(b) and HOLDS.search(script) and follows(b, a):
        why = ('the reference loses the last batch of groupBy at the end of the data' if grouped and case['mode'] != 'stream'
               else 'time goes on though a side is silent')
        return Reason(why, witness=with_later_points, confirms=lambda later: follows(a, ordered(later)))
    if d.kind == 'order' and re.search(r'[|](join|union)\(', script) and '.groupBy(' in script and in_order_of_time(a):
        return Reason('messages of different groups that have the same tags, without an order', without('.groupBy('))
    return None


def seen_in_case(case: Case, script: str, d: Difference) -> Reason | None:
    """The reason of an intended difference that only the script or the data show."""
    if not isinstance(d.ours, list) or not isinstance(d.theirs, list):
        return None
    said = text(d.theirs)
    if '|flatten(' in script and ('"columns": ["time"]' in said or re.search(r'"([^".]+)\1\.', said)):
        return Reason('flatten of points without the tag: the reference returns points without fields, or with a tag of the point before',
                      without('|flatten('))
    if '|flatten(' in script and '|groupBy(' in script and 'state_duration' in said and NEGATIVE.search(said):
        return Reason('late points make no negative times', without('|groupBy('))
    if case['late'] and any(map(has_false_duration, d.theirs)):
        return Reason('the reference counts the duration of an alert from a later event', in_time_order)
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
    if '|alert(' in script and has_own_ids(script):
        return Reason('each event ID of a group has a state: the reference has one for the group, which begins with that of the ID',
                      ids_of_groups)
    if '.flapping(' in script:
        return Reason('after flapping the present level is sent: the reference compares with the point before', without('.flapping('))
    if INEXACT_CALL.search(script) and re.search(r'(derivative|difference|spread|stddev|sigma)\(| - ', script):
        return Reason('a subtraction magnifies the last digit of a mathematical function', exact_functions)
    if 'groupBy' in script and re.search(r'[.](info|warn|crit)(Reset)?\(lambda: .*(count|sigma|spread)\(', script):
        return Reason('each group has its own state in the conditions of an alert: the reference has one for all', in_one_group)
    if 'isPresent(' in script and ".fill('null')" in script:
        return Reason('a null counts as missing: in the reference even isPresent() fails', without(".fill('null')"))
    if re.search(r'\(\{\} (AND|OR) \{\}\)', str(case['statements'])):
        return Reason('either side decides AND and OR: the reference fails if the other side does', failing_with_either_side)
    return None


def meant(case: Case, script: str, d: Difference) -> Reason | None:
    """Why a difference is intended."""
    return seen_in_outputs(case, script, d) or seen_in_case(case, script, d)
