#!/usr/bin/env python3
"""A backtest gives the notifications of the live task. Random data with missing fields, gaps and two retention policies go to a server,
to InfluxDB 1.6 and to the mock of each later release. Each of them is read, the server's input log too, and each
notification is compared. The rules are those below, the tasks of the judge `twin`, and the ten forms of "New rule".

Each rule also runs as a task that is changed halfway, so that all its nodes lose their state and are filled. It must send the same.
A live task that goes by the clock cannot be given hours of data at once. For those the server replays the data to its handlers.

usage: test_backtest_live.py DEBUG_BUILD [RELEASE_BUILD]

KAP_SEED=N repeats a run. With KAP_SOAK=1 it runs 10 fresh seeds, with the debug build, and a backtest of its own for each rule and source.
Without it, twin's tasks and the forms are read from the log only, unless they are replayed, and only rules that need a past are changed.
Loopback only; everything lives below one temporary folder.
"""
import collections
import datetime
import functools
import itertools
import json
import os
import pathlib
import random
import re
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import SOAK, Failed, wait_for  # noqa: E402
from influxdb import InfluxDBMock, SharedServers  # noqa: E402
from proposals import proposed_scripts  # noqa: E402
from telegraf import Host  # noqa: E402

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'judges/twin'))
import workload  # noqa: E402

HOUR, WEEK, POLICIES = 3600, 7 * 86400, ('autogen', 'year')
START = (int(time.time()) // HOUR - 4) * HOUR   # Changed tasks are filled with data of the last day.
MIDDLE, CALM, END = START + 2 * HOUR, START + 3 * HOUR, START + 4 * HOUR
REAL, MOCKS = '1-6', [version.replace('.', '-') for version in InfluxDBMock.RELEASES]     # their names in the configuration
LEVELS = ['OK', 'INFO', 'WARNING', 'CRITICAL']

ALL = "stream|from().measurement('m').groupBy('host', 'cpu')"
ONE = "stream|from().measurement('m').retentionPolicy('autogen').groupBy('host').where(lambda: \"cpu\" == 'total')"
WINDOW = '|window().period(10m).every(1m).align()'
CHANGES = '.stateChangesOnly()'
RULES = {   # the nodes before the alert, the field in its message, its conditions
    'limit': (ALL, 'v', '.warn(lambda: "v" > 70.0).crit(lambda: "v" > 90.0)' + CHANGES),
    'each': (ONE, 'n', '.crit(lambda: "v" > 80.0)'),
    'reset': (ONE, 'v', '.crit(lambda: "v" > 70.0).critReset(lambda: "v" < 30.0).stateChangesOnly(3m)'),
    'held': (ONE + '|stateDuration(lambda: "v" > 50.0).as(\'d\')', 'd', '.crit(lambda: "d" >= int(3m / 1s))' + CHANGES),
    'mean': (ONE + WINDOW + "|mean('v')", 'mean', '.crit(lambda: "mean" > 55.0)' + CHANGES),
    'rate': (ALL + "|derivative('n').unit(1m).nonNegative()", 'n', '.crit(lambda: "n" > 6.0)' + CHANGES),
    'share': (f"var data = {ONE}{WINDOW}\nvar all = data|sum('n').as('value')\ndata|sum('v').as('value')|join(all).as('part', 'all')"
              '|eval(lambda: "part.value" / (float("all.value") + 1.0)).as(\'share\')', 'share', '.crit(lambda: "share" > 12.0)' + CHANGES),
    'change': (ONE + "|difference('n').as('d')", 'd', '.warn(lambda: "d" > 5)' + CHANGES),
    'before': (f"var now = {ONE}|window().period(5m).every(5m).align()|mean('v').as('value')\nvar before = now|shift(20m)\n"
               "now|join(before).as('now', 'before')", 'now.value', '.crit(lambda: "now.value" > "before.value" + 20.0)' + CHANGES),
    'many': ("stream|from().measurement('m').groupBy('host', 'cpu').where(lambda: \"cpu\" == 'total' AND \"s\" == 'error')" + WINDOW +
             ".fillPeriod()|count('v')", 'count', '.crit(lambda: "count" > 2)' + CHANGES),
    'default': (ALL + "|default().field('n', 100)", 'n', '.crit(lambda: "n" > 50)' + CHANGES),
    'absent': (ALL, 's', '.crit(lambda: !isPresent("v"))' + CHANGES),
    'built': ("var kind = 'peak'\nstream|from().retentionPolicy('year').groupBy('host').where(lambda: \"host\" =~ /^[ab]$/)" + WINDOW +
              "|max('v_' + kind).as('x')|eval(lambda: 100.0 - \"x\").as('left')", 'left', '.crit(lambda: "left" < 10.0)' + CHANGES),
    'sigma': (ONE + '|eval(lambda: sigma("v")).as(\'s\')', 's', '.crit(lambda: "s" > 1.5)' + CHANGES),
    'flapping': (ONE, 'v', '.crit(lambda: "v" > 50.0).flapping(0.2, 0.4).history(8)' + CHANGES),
}
# The others depend on all that came before: sigma() by its nature, and the levels of these on how they began.
PART_OF_RANGE = RULES.keys() - {'sigma', 'flapping', 'reset'}
HANDLERS = {'all': '', 'critical': 'level() == CRITICAL', 'field': '"other" > 5'}
# What the server replays for the rules that go by the clock; None: their own queries.
REPLAYED = {'twin-deadman': 'heartbeat', 'twin-stats': 'cpu', 'twin-batch': None, 'twin-unaligned': None,
            'form-silent': 'cpu', 'form-count': 'syslog'}
# Filling cannot restore all that ever came, the history of levels, or when a window is due that has no align() or only rare points.
NOT_CHANGED = {'sigma', 'flapping', 'many', 'twin-sigma', 'twin-flapping', 'twin-mean', *REPLAYED}
QUIET = {'twin-stats'}      # A counter never falls.
SOAK_ONLY = {'twin-stats', 'twin-unaligned'}
NEEDS_PAST = re.compile(r'\|(window|stateDuration|derivative|difference)\(')


def own_rules():
    return {name: f"""{nodes}|alert().id('{{{{ .TaskName }}}} {{{{ .Group }}}}').message('{{{{ index .Fields "{field}" }}}}'){conditions}"""
            for name, (nodes, field, conditions) in RULES.items()}


def twin_rules():
    """Those with alerts, with a tick of a minute. A backtest knows inhibition only within its rule. The server applies it
    after a wait by its own clock, so the inhibiting alert lasts from beginning to end."""
    scripts = {name: workload.script(name, text, '', 60) for name, text in workload.TASKS.items() if '|alert()' in text or name == 'deadman'}
    scripts['inhibited'] = scripts['down'].replace("'down'", "'dead'") + '\n' + scripts['inhibited']
    return {f'twin-{name}': re.sub(r"\.post\('.*?'\)", '', script) for name, script in scripts.items()}


def is_whole(at):
    """No point or field is missing in the last hour, so each alert ends. Nor is one just before the change: after a gap there, a changed
    task leaves out the window that was due, of which it has only a part."""
    return at >= CALM or MIDDLE - 180 <= at < MIDDLE


def times(rng, offset=0, is_steady=False):
    """Each minute, with gaps. A steady host has none in the half hour before the change. If all hosts were silent at the beginning of
    a backfill, the changed task would rightly keep its levels until its windows are full."""
    resumes = START
    for at in range(START + offset, END, 60):
        if at >= resumes or is_whole(at) or is_steady and MIDDLE - HOUR // 2 <= at < MIDDLE:
            yield at
            resumes = at + 60 * (rng.randrange(2, 9) if rng.random() < 0.03 else 1)


def some(rng, fields, at):
    return {**{key: value for key, value in fields.items() if is_whole(at) or rng.random() > 0.1}, 'other': rng.randrange(10)}


def random_points(rng):
    """[(policy, measurement, tags, fields, time)]. No two have the same time."""
    series = [(rp, host, cpu) for host in 'abc' for rp, cpu in (('autogen', 'total'), ('autogen', '0'), ('year', 'daily'))]
    for offset, (rp, host, cpu) in enumerate(series):
        v = 50.0
        for at in times(rng, offset):
            v = min(max(v + rng.choice([-15, -7.5, 0, 7.5, 15]), 0.0), 100.0) if at < CALM else 50.0
            fields = {'v': v, 'n': rng.randrange(10), 's': rng.choice(['error', 'fine', 'fine']), **({'v_peak': v} if rp == 'year' else {})}
            if at >= CALM:
                fields.update(n=9, s='fine')
            yield rp, 'm', {'cpu': cpu, 'host': host}, some(rng, fields, at), at


def twin_points(rng):
    for rp, host in zip(POLICIES, workload.HOSTS):
        values = dict.fromkeys(('cpu', 'mem', 'looped', 'net', 'down', 'disk', 'service', 'raid', 'heartbeat'), 0.0)
        yield rp, 'dead', {'host': host}, {'v': float(host == 'h0')}, START - 60
        for at in times(rng, is_steady=rp == POLICIES[1]):
            for name, v in values.items():
                if name == 'net':
                    v += rng.randrange(100)
                elif name in ('cpu', 'mem', 'looped'):
                    v = 0 if at >= CALM else rng.randrange(100) if rng.random() < 0.4 else v
                else:
                    v = at < CALM and bool(v) != (rng.random() < 0.06)
                values[name] = float(v)
                if name != 'heartbeat' or not v or at == START:    # A replay begins with its first point, and a backtest at START.
                    yield rp, name, {'host': host}, some(rng, {'v': float(v)}, at), at


def telegraf_points(rng):
    """Each host has episodes of each problem that a form is for."""
    problems = {'cores': [99.0, 97.0], 'errors_per_s': 50, 'drops_per_s': 200, 'users': 2, 'connections': 50, 'fills': 0.5,
                'severity': 'err', 'is_silent': True}
    for rp, host in zip(POLICIES, (Host('a'), Host('b'))):
        host.fills, host.severity, host.is_silent = 0, 'info', False
        usual = dict(vars(host))
        for at in times(rng, is_steady=rp == POLICIES[1]):
            for name, value in problems.items():
                if at >= CALM or rng.random() < 0.06:
                    setattr(host, name, value if at < CALM and getattr(host, name) == usual[name] else usual[name])
            host.disk = min(host.disk + host.fills, 99)
            host.collect(at)
            yield rp, 'syslog', {'hostname': host.name, 'severity': host.severity}, some(rng, {'version': 1}, at), at
            yield rp, 'netstat', {'host': host.name}, some(rng, {'tcp_established': 200}, at), at - WEEK
            for name, tags, text in host.points():
                if name == 'mem' or text.startswith('uptime') or (name == 'cpu' and host.is_silent and not is_whole(at)):
                    continue
                fields = {key: int(v[:-1]) if v[-1] == 'i' else float(v) for key, v in (field.split('=') for field in text.split(','))}
                yield rp, name, dict(tag.split('=') for tag in (host.tags + tags)[1:].split(',')), some(rng, fields, at), at


def line(name, tags, fields, at):
    values = (f'{key}="{v}"' if isinstance(v, str) else f'{key}={v}{"i" * isinstance(v, int)}' for key, v in fields.items())
    return f'{name},{",".join(map("=".join, tags.items()))} {",".join(values)} {at}'


def stamp(at):
    return datetime.datetime.fromtimestamp(at, datetime.timezone.utc).isoformat()


def seconds(text):
    return int(datetime.datetime.fromisoformat(text.replace('Z', '+00:00')).timestamp())


def duration(text):
    return sum(int(n) * {'h': HOUR, 'm': 60, 's': 1}[unit] for n, unit in re.findall(r'(\d+)([hms])', text))


class Run:
    def __init__(self, member, seed):
        self.member, self.db, self.has_default = member, f'd{seed}', True
        forms = {f'form-{name}': re.sub('^dbrp .*', '', script) for name, script in proposed_scripts(member, START).items()}
        self.rules = {name: script for name, script in {**own_rules(), **twin_rules(), **forms}.items() if SOAK or name not in SOAK_ONLY}
        self.changed = [name for name, script in self.rules.items() if name not in NOT_CHANGED and (SOAK or NEEDS_PAST.search(script))]
        self.replayed = [name for name in self.rules if name in REPLAYED]

    def task(self, name):
        return f'{self.db}-{name}'

    def database(self, name):
        return f'{self.db}_{name.rpartition("-")[0] or "own"}'

    def script(self, name, task):
        script = self.rules[name].replace("'disks'", f"'{task}'").replace('telegraf.autogen', f'{self.database(name)}.autogen')
        return f"{script}.topic('{task}')"

    def define(self, name, task, script):
        for handler in HANDLERS if task == self.task(name) and name in RULES else ['all']:
            self.member.post(f'/alerts/topics/{task}/handlers', {'id': handler, 'kind': 'log', 'match': HANDLERS[handler],
                                                                 'options': {'path': str(self.member.folder / f'{task}-{handler}.log')}})
        self.member.post('/tasks', {'id': task, 'script': script, 'status': 'disabled' if name in REPLAYED else 'enabled',
                                    'dbrps': [{'db': self.database(name), 'rp': rp} for rp in POLICIES[:1 if name in REPLAYED else 2]]})

    def define_all(self):
        for name in self.rules:
            self.define(name, self.task(name), self.script(name, self.task(name)))
        for name in self.changed:   # The times are whole seconds, so truncate() only makes it another node.
            task = self.task(f'{name}.changed')
            self.define(name, task, self.script(name, task).replace('|from()', '|from().truncate(1s)'))
        self.wait_for_tasks()

    def change_all(self):
        for name in self.changed:
            task = self.task(f'{name}.changed')
            status, text = self.member.request('PATCH', f'/kapacitor/v1/tasks/{task}', {'script': self.script(name, task), 'reload': True})
            if status != 200:
                raise Failed(f'{task}: {status} {text}')
        self.wait_for_tasks()

    def wait_for_tasks(self):
        wait_for('all tasks are filled', lambda: all(task['executing'] or task['status'] == 'disabled' for task in
                                                     self.member.get('/tasks?fields=executing&fields=status')['tasks']), 60)

    def replay(self, name):
        query = f'SELECT * FROM {self.database(name)}.autogen.{REPLAYED[name]} GROUP BY *'
        kind, what = ('query', {'query': query}) if REPLAYED[name] else ('batch', {'start': stamp(START), 'stop': stamp(END)})
        self.member.post(f'/replays/{kind}', {'id': name, 'task': self.task(name), 'recording-time': True, 'clock': 'fast', **what})
        ended = wait_for(f'the replay of {name}', lambda: (r := self.member.get(f'/replays/{name}'))['status'] != 'running' and r, 60)
        if ended['status'] != 'finished':
            raise Failed(f'the replay of {name}: {ended}')

    def sent(self, name):
        """The lines of each handler."""
        files = {handler: self.member.folder / f'{self.task(name)}-{handler}.log' for handler in (HANDLERS if name in RULES else ['all'])}
        return {handler: file.read_text().split('\n')[:-1] if file.exists() else [] for handler, file in files.items()}

    @functools.cache    # noqa: B019
    def live(self, name):
        """The notifications, as a backtest reports them: (ID, beginning, end, highest level, its message, number), the numbers
        of handlers, and each notification. It is called when the server has stopped."""
        sent = {handler: [json.loads(text.replace('.changed', '')) for text in lines] for handler, lines in self.sent(name).items()}
        count = collections.Counter((e['id'], e['time'], e['level']) for events in sent.values() for e in events)
        alerts, open_ones = [], {}
        for e in sent['all']:
            at = seconds(e['time'])
            if e['id'] not in open_ones and e['level'] != 'OK':
                open_ones[e['id']] = [e['id'], at, None, 'OK', '', 0]
                alerts.append(open_ones[e['id']])
            alert = open_ones.get(e['id'], [None, None, None, 'OK', '', 0])
            alert[5] += count.pop((e['id'], e['time'], e['level']), 0)
            if LEVELS.index(e['level']) > LEVELS.index(alert[3]):
                alert[3:5] = e['level'], e['message']
            if e['level'] == 'OK':
                alert[2] = at
                open_ones.pop(e['id'], None)
        each = [(handler, e['id'], seconds(e['time']), e['level'], e['message'], e['duration'] // 10**9)
                for handler, events in sent.items() for e in events]
        return sorted(map(tuple, alerts)), {handler: len(events) for handler, events in sent.items()}, sorted(each)

    def request(self, what, influxdb, begin):
        request = {**what, 'influxdb': influxdb, 'values': 'none', 'list': True, 'from': stamp(begin), 'to': stamp(END)}
        _, text = self.member.request('POST', '/kapacitor/v1/backtests', request, timeout=120)
        last = json.loads(text.splitlines()[-1])
        if 'result' not in last:
            raise Failed(f'{what.get("task", "several rules")} from {influxdb}: {last}')
        if not self.has_default and 'InfluxDB' in last['result']['source']:
            raise Failed(f'not only the input log was read: {last["result"]["source"]}')
        return last['result']

    def notifications(self, name, result):
        """The numbers of the rule's handlers, and each notification."""
        topic = self.task(name) + '/'
        each = [(n['handler'].removeprefix(topic), n['id'], seconds(n['time']), n['level'], n['message'], duration(n['duration']))
                for n in result['notifications'] if n['handler'].startswith(topic)]
        return {handler.removeprefix(topic): n for handler, n in result['rules'][0]['handlers'].items() if handler.startswith(topic)}, sorted(each)

    def backtest(self, name, influxdb, begin=START):
        result = self.request({'task': self.task(name)}, influxdb, begin)
        alerts = [(a['id'], seconds(a['begin']), None if a.get('open') else seconds(a['begin']) + duration(a['duration']), a['level'], a['message'],
                   a['notifications']) for a in result['alerts']]
        found = sorted(alerts), *self.notifications(name, result)
        return found[name == 'twin-inhibited':]     # Its alerts include the inhibiting ones, which reach no handler.

    def backtest_together(self, names, influxdb):
        """One script with all these rules, as most of the time of a short backtest is the start of its process."""
        scripts = [f'dbrp "{self.database(names[0])}"."{rp}"' for rp in POLICIES]
        for k, name in enumerate(names):
            script = self.script(name, self.task(name)).replace('{{ .TaskName }}', self.task(name))
            for var in re.findall(r'^var (\w+)', script, re.M):
                script = re.sub(rf"""('.*?'|".*?"|//.*)|(?<![.|])\b{var}\b""", lambda found, k=k: found[1] or f'{found[0]}_{k}', script)
            scripts.append(script)
        result = self.request({'script': '\n'.join(scripts)}, influxdb, START)
        return {name: self.notifications(name, result) for name in names}

    def backtests(self, influxdb, names):
        """By rule and source. The soak test runs each rule alone."""
        found = {}
        for _, same in itertools.groupby(names, self.database):
            found |= {name: self.backtest(name, influxdb) for name in same} if SOAK else self.backtest_together(list(same), influxdb)
        return {(name, influxdb or 'the input log'): result for name, result in found.items()}


def items(found):
    return collections.Counter(found.items() if isinstance(found, dict) else found)


def differences(what, found, live):
    """Only the first one, beginning with the list of notifications."""
    return [f'{what}:\n  only there {sorted(items(ours) - items(theirs), key=str)[:5]}\n'
            f'  only live  {sorted(items(theirs) - items(ours), key=str)[:5]}'
            for ours, theirs in zip(reversed(found), reversed(live)) if ours != theirs][:1]


def feed(run, rng, influx, mocks):
    """The tasks are changed between the two halves."""
    data = {run.database(name): sorted(points(rng), key=lambda p: p[4])
            for name, points in (('', random_points), ('twin-', twin_points), ('form-', telegraf_points))}
    for db in data:
        influx.query(f'CREATE DATABASE {db}; CREATE RETENTION POLICY year ON {db} DURATION INF REPLICATION 1 SHARD DURATION 520w')
    for mock, rp in itertools.product(mocks, POLICIES):
        db = run.database('')
        mock.buckets[mock.bucket(db, rp)] = [(name, tags, fields, at * 10**9) for of, name, tags, fields, at in data[db] if of == rp]
    for step, is_late in (run.define_all, False), (run.change_all, True):
        step()
        for db, rp in itertools.product(data, POLICIES):    # No group has points of both policies.
            lines = [line(*p[1:]) for p in data[db] if p[0] == rp and (p[4] >= MIDDLE) == is_late]
            stored = [text for text in lines if SOAK or db == run.database('') or text.partition(',')[0] in ('cpu', 'heartbeat', 'syslog')]
            influx.write(stored, db, rp=rp)
            run.member.write('\n'.join(lines), db, rp, 's')


def compare(member, influx, mocks, seed):
    run = Run(member, seed)
    feed(run, random.Random(seed), influx, mocks)
    for name in run.replayed:
        run.replay(name)
    streams = [name for name, script in run.rules.items() if not script.startswith('batch')]
    results = run.backtests(REAL, run.rules if SOAK else RULES) | {(name, REAL): run.backtest(name, REAL) for name in run.replayed}
    for mock in MOCKS:      # Without the others, the conditions of the first two on tags become part of the query.
        results |= run.backtests(mock, ['many', 'built']) | run.backtests(mock, [n for n in RULES if n not in ('many', 'built')])
    results['limit', 'InfluxDB and the input log'] = run.backtest('limit', '')
    parts = {name: run.backtest(name, REAL, MIDDLE)[0] for name in sorted(PART_OF_RANGE)}
    for source in *MOCKS, REAL:
        member.post(f'/config/influxdb/{source}', {'set': {'enabled': False}})
    run.has_default = False
    results |= run.backtests('', streams if SOAK else [name for name in streams if name not in REPLAYED])
    due = {name: result[-2] for (name, _), result in results.items()}
    due |= {f'{name}.changed': {'all': due[name]['all']} for name in run.changed}
    try:
        wait_for('the live notifications', lambda: all({handler: len(lines) for handler, lines in run.sent(name).items()} == counts
                                                       for name, counts in due.items()), 30, 0.2)
    except Failed:
        pass        # the comparison below shows the difference
    if member.stop() != 0:      # further events would be delivered before the end
        raise Failed(f'the server has not stopped cleanly:\n{member.tail(30)}')
    wrong = []
    for (name, source), result in results.items():
        wrong += differences(f'{name} from {source}', result, run.live(name))
    for name in run.changed:
        wrong += differences(f'{name} as a changed task', run.live(f'{name}.changed'), [[n for n in run.live(name)[2] if n[0] == 'all']])
    for name, alerts in parts.items():
        wrong += differences(f'{name} from the middle on', *([[a for a in of if a[1] >= MIDDLE]] for of in (alerts, run.live(name)[0])))
    if wrong:
        raise Failed('\n'.join(wrong))
    counts = {name: run.live(name)[1]['all'] for name in run.rules}
    if sum(n == 0 for name, n in counts.items() if name not in QUIET) > 1:
        raise Failed(f'rules without notifications prove nothing: {counts}')
    print(f'ok: seed {seed}: {len(results) + len(parts)} results of backtests and {len(run.changed)} changed tasks have the notifications of the '
          f'live tasks: {counts}', flush=True)


class Live(SharedServers):
    def test_backtests_and_changed_tasks_give_the_live_notifications(self):
        given = os.environ.get('KAP_SEED')
        influx, mocks = self.start_influxdb(databases=()), [InfluxDBMock(version) for version in InfluxDBMock.RELEASES]
        sections = influx.make_section(REAL)
        for name, mock in zip(MOCKS, mocks):
            self.addCleanup(mock.stop)
            sections += f'[[influxdb]]\n  enabled = true\n  name = "{name}"\n  urls = ["{mock.url}"]\n  disable-subscriptions = true\n'
        sections += '[backtest]\n  low-priority = false\n[task]\n  fill = true\n'
        for seed in [int(given)] if given else random.sample(range(10**6), 10) if SOAK else [1]:
            with self.subTest(KAP_SEED=seed):
                compare(self.start_member(sys.argv[1 if SOAK else -1], sections, f'seed{seed}'), influx, mocks, seed)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
