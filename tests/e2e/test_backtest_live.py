#!/usr/bin/env python3
"""A backtest gives the notifications of the live task. Random data with missing fields, gaps and two retention policies go to a server,
to InfluxDB 1.6 and to the mock of each later release. Each of them is read, the server's input log too, and each
notification is compared. The rules have the shapes of the forms of "New rule", and others.

usage: test_backtest_live.py DEBUG_BUILD [RELEASE_BUILD]

KAP_SEED=N repeats a run. With KAP_SOAK=1 it runs 10 fresh seeds, with the debug build.
Loopback only; everything lives below one temporary folder.
"""
import collections
import datetime
import json
import os
import pathlib
import random
import re
import shutil
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import SOAK, Failed, Member, wait_for  # noqa: E402
from influxdb import InfluxDB, InfluxDBMock  # noqa: E402

START, HOUR = 1577836800, 3600
MIDDLE, CALM, END = START + 2 * HOUR, START + 3 * HOUR, START + 4 * HOUR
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


def random_points(rng):
    """[(policy, tags, fields, time)] in the order of time. No two have the same time. The last hour is calm, so each alert ends."""
    points = []
    series = [(rp, host, cpu) for host in 'abc' for rp, cpu in (('autogen', 'total'), ('autogen', '0'), ('year', 'daily'))]
    for offset, (rp, host, cpu) in enumerate(series):
        v, at = 50.0, START + offset
        while at < END:
            v = min(max(v + rng.choice([-15, -7.5, 0, 7.5, 15]), 0.0), 100.0) if at < CALM else 50.0
            fields = {'v': v, 'n': rng.randrange(10), 's': rng.choice(['error', 'fine', 'fine']), **({'v_peak': v} if rp == 'year' else {})}
            if at >= CALM:
                fields.update(n=9, s='fine')
            fields = {key: value for key, value in fields.items() if at >= CALM or rng.random() > 0.1}
            points.append((rp, {'host': host, 'cpu': cpu}, {**fields, 'other': rng.randrange(10)}, at))
            at += 60 * (rng.randrange(2, 9) if at < CALM and rng.random() < 0.03 else 1)
    return sorted(points, key=lambda p: p[3])


def line(tags, fields, at):
    values = (f'{key}={json.dumps(v)}{"i" * isinstance(v, int)}' for key, v in fields.items())
    return f'm,cpu={tags["cpu"]},host={tags["host"]} {",".join(values)} {at}'


def seconds(time):
    return int(datetime.datetime.fromisoformat(time.replace('Z', '+00:00')).timestamp())


def duration(text):
    return sum(int(n) * {'h': HOUR, 'm': 60, 's': 1}[unit] for n, unit in re.findall(r'(\d+)([hms])', text))


class Run:
    def __init__(self, member, seed):
        self.member, self.db = member, f'd{seed}'

    def task(self, name):
        return f'{self.db}-{name}'

    def define(self):
        for name, (nodes, field, conditions) in RULES.items():
            task = self.task(name)
            for handler, match in HANDLERS.items():
                self.member.post(f'/alerts/topics/{task}/handlers', {'id': handler, 'kind': 'log', 'match': match,
                                                                     'options': {'path': str(self.member.folder / f'{task}-{handler}.log')}})
            script = f"""{nodes}|alert().id('{{{{ .TaskName }}}} {{{{ .Group }}}}').message('{{{{ index .Fields "{field}" }}}}')
                {conditions}.topic('{task}')"""
            self.member.post('/tasks', {'id': task, 'script': script, 'status': 'enabled',
                                        'dbrps': [{'db': self.db, 'rp': rp} for rp in ('autogen', 'year')]})

    def live(self, name):
        """The notifications, as a backtest reports them: (ID, beginning, end, highest level, its message, number), the numbers
        of handlers, and each notification."""
        sent = {}
        for handler in HANDLERS:
            file = self.member.folder / f'{self.task(name)}-{handler}.log'
            sent[handler] = [json.loads(text) for text in file.read_text().split('\n')[:-1]] if file.exists() else []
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

    def backtest(self, name, influxdb, begin):
        times = {key: datetime.datetime.fromtimestamp(at, datetime.timezone.utc).isoformat() for key, at in (('from', begin), ('to', END))}
        request = {'task': self.task(name), 'influxdb': influxdb, 'values': 'none', 'list': True, **times}
        _, text = self.member.request('POST', '/kapacitor/v1/backtests', request, timeout=120)
        last = json.loads(text.splitlines()[-1])
        if 'result' not in last:
            raise Failed(f'{name} from {influxdb}: {last}')
        alerts = [(a['id'], seconds(a['begin']), None if a.get('open') else seconds(a['begin']) + duration(a['duration']), a['level'], a['message'],
                   a['notifications']) for a in last['result']['alerts']]
        each = [(n['handler'].split('/')[1], n['id'], seconds(n['time']), n['level'], n['message'], duration(n['duration']))
                for n in last['result']['notifications']]
        return sorted(alerts), {handler.split('/')[1]: n for handler, n in last['result']['rules'][0]['handlers'].items()}, sorted(each)


def items(found):
    return collections.Counter(found.items() if isinstance(found, dict) else found)


def expect_equal(what, backtest, live):
    for ours, theirs in zip(backtest, live):
        if ours != theirs:
            raise Failed(f'{what}:\n  only in the backtest {sorted(items(ours) - items(theirs), key=str)[:5]}\n'
                         f'  only live {sorted(items(theirs) - items(ours), key=str)[:5]}')


def feed(run, points, influx, mocks):
    influx.query(f'CREATE DATABASE {run.db}')
    influx.query(f'CREATE RETENTION POLICY year ON {run.db} DURATION INF REPLICATION 1')
    for rp in 'autogen', 'year':
        own = [p[1:] for p in points if p[0] == rp]
        influx.write([line(*p) for p in own], run.db, rp=rp)
        for mock in mocks:
            mock.buckets[mock.bucket(run.db, rp)] = [('m', tags, fields, at * 10**9) for tags, fields, at in own]
        run.member.write('\n'.join(line(*p) for p in own), run.db, rp, 's')    # no group has points of both


def compare(member, influx, mocks, seed):
    run = Run(member, seed)
    run.define()
    feed(run, random_points(random.Random(seed)), influx, mocks)
    sources, results = [mock.version for mock in mocks], {}
    for k, name in enumerate(RULES):    # each rule with 1.6, and with one of the mocks or all
        for source in ['1.6', *(sources if SOAK or name in ('limit', 'many', 'built') else [sources[(k + seed) % len(sources)]])]:
            results[name, source] = run.backtest(name, source, START)
    results['limit', 'and the input log'] = run.backtest('limit', '', START)
    parts = {name: run.backtest(name, '1.6', MIDDLE)[0] for name in sorted(PART_OF_RANGE)}
    try:
        wait_for('the live notifications', lambda: all(run.live(name)[1] == results[name, '1.6'][1] for name in RULES), 30, 0.2)
    except Failed:
        pass        # the comparison below shows the difference
    member.stop()   # further events would be delivered before the end
    for (name, source), result in results.items():
        expect_equal(f'{name} from InfluxDB {source}', result, run.live(name))
    member.write_config('[backtest]\n  low-priority = false\n')
    member.start()
    for name in RULES:
        results[name, 'log'] = run.backtest(name, '', START)
        expect_equal(f'{name} from the input log', results[name, 'log'], run.live(name))
    member.stop()
    for name, alerts in parts.items():
        expect_equal(f'{name} from the middle on', *([[a for a in of if a[1] >= MIDDLE]] for of in (alerts, run.live(name)[0])))
    counts = {name: run.live(name)[1]['all'] for name in RULES}
    if sum(n == 0 for n in counts.values()) > 1:
        raise Failed(f'rules without notifications prove nothing: {counts}')
    print(f'ok: seed {seed}: {len(results) + len(parts)} backtests have the notifications of the live tasks: {counts}', flush=True)


def main():
    given = os.environ.get('KAP_SEED')
    seeds = [int(given)] if given else random.sample(range(10**6), 10) if SOAK else [1]
    folder = tempfile.mkdtemp(prefix='kap-backtest-live-')
    influx, mocks, member = InfluxDB(folder, subscriber=False), [InfluxDBMock(version) for version in InfluxDBMock.RELEASES], None
    sections = ''.join(f'[[influxdb]]\n  enabled = true\n  name = "{name}"\n  urls = ["{url}"]\n  disable-subscriptions = true\n'
                       for name, url in [('1.6', influx.url), *((mock.version, mock.url) for mock in mocks)])
    try:
        influx.start()
        for seed in seeds:
            member = Member(sys.argv[1 if SOAK else -1], folder, f'seed{seed}')
            own = member.config.read_text()
            member.config.write_text(own[:own.index('[[influxdb]]')] + sections.replace('name = "1.6"', 'name = "1.6"\n  default = true') +
                                     '[backtest]\n  low-priority = false\n')
            member.start()
            compare(member, influx, mocks, seed)
    except Failed as failure:
        print(f'FAILED: KAP_SEED={seed}: {failure}')
        return 1
    finally:
        if member:
            member.stop()
        for server in [influx, *mocks]:
            server.stop()
        shutil.rmtree(folder, ignore_errors=True)
    return 0


if __name__ == '__main__':
    sys.exit(main())
