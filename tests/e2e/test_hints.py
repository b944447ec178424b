#!/usr/bin/env python3
"""Green means checked: rules that do not fit their data, handlers that cannot send, leaky silences and expiring tokens are named.

usage: test_hints.py DEBUG_BUILD [unittest arguments]
"""
import base64
import collections
import json
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import time
import unittest

sys.path[:0] = [str(pathlib.Path(__file__).resolve().parents[1] / folder) for folder in ('e2e', 'judges')]
from cluster import ROOT, Cluster, Sink, make_random, wait_for  # noqa: E402
from endpoint import Endpoint  # noqa: E402
from problem_scene import edit_config, restart  # noqa: E402
from telegraf_site import data, native, tasks  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
DBRP = 'dbrp "telegraf"."autogen"\n'
BY_PATH = "'host', 'path'"


def make_lines(step, host, dc):
    """Returns what Telegraf writes in one interval, without timestamps."""
    tags, wave = f'host={host},dc={dc},team=db', step % 3
    return [*(f'cpu,{tags},cpu={cpu} usage_idle={60 + wave},usage_user={30 - wave}' for cpu in ('cpu0', 'cpu1', 'cpu-total')),
            *(f'disk,{tags},path={path} used_percent={used + wave},free=50000000000i,inodes_used={used}i,inodes_total=100i'
              for path, used in (('/', 40), ('/var', 70))),
            f'mem,{tags} used_percent={50 + wave}', f'system,{tags} load1=0.{wave + 1},n_cpus=4i', f'system,{tags} uptime={step * 10}i',
            f'net,{tags},interface=eth0 bytes_recv={10 ** 9 + step * 1000}i,err_in=0i', f'net,{tags},interface=all icmp_inerrors=0i',
            f'systemd_units,{tags},name=a.service,{"active=active,sub=running" if wave else "active=inactive,sub=dead"} load_code=0i',
            f'http_response,{tags},server=shop,result=success,status_code=200 http_response_code=200i,response_time=0.2,result_type="success"',
            f'x509_cert,{tags},source=shop,common_name=shop,verification=valid expiry={9000000 - step * 10}i']


def select(measurement, by="'host'", where=''):
    return f"stream|from().measurement('{measurement}')" + (where and f'.where(lambda: {where})') + (by and f'.groupBy({by})')


def alert(condition='"used_percent" > 90'):
    return f"|alert().crit(lambda: {condition}).stateChangesOnly().topic('ops')"


def query(columns='mean(used) AS v', rest='.period(5m).every(1m)', where=''):
    return f'batch|query(\'\'\'SELECT {columns} FROM telegraf.autogen.mem {where} \'\'\'){rest}'


def join(first, second, rest=''):
    return f"var a = {first}\n{second}|join(a).as('b', 'a'){rest}" + alert('"a.v" > "b.v"')


HIGH, LASTING = alert('"v" > 90'), '|stateDuration(lambda: {} > 90).unit(1m)' + alert('"state_duration" >= 5')
ERRORS, REQUESTS = query('sum(n) AS v', where="WHERE status = '500'"), query('sum(n) AS v')
MEMORY, DISK = select('mem'), select('disk', BY_PATH)
WINDOW = '|window().period(1m).every(1m)'
SHARE = """|eval(lambda: {}).as('share')""" + alert('"share" > 90')
# Each rule has one mistake, and must get exactly one hint, which contains the text.
MISTAKES = [
    (select('disks') + alert(), "did you mean 'disk'"),
    (MEMORY + ".retentionPolicy('week')" + alert(), 'arrive in "telegraf"."autogen"'),
    (MEMORY + alert('"used_precent" > 90'), 'did you mean "used_percent"'),
    (MEMORY + WINDOW + "|mean('value')" + alert('"mean" > 90'), 'no field "value"; it has used_percent'),
    (select('mem', "'team', 'hostname'") + alert(), 'no tag "hostname", did you mean "host"'),
    (select('mem', "'*'") + alert(), 'write groupBy(*)'),
    (select('mem', "'host', 'used_percent'") + alert(), 'takes only tags'),
    (select('mem', where='"team" == \'DB\'') + alert(), "did you mean 'db'"),
    (select('mem', where='"dc" =~ /^lon/') + alert(), "values such as 'ams', 'fra'"),
    (select('mem', where='"host" == \'web*\'') + alert(), 'no wildcard'),
    (select('mem', where='"team" == "db"') + alert(), "write 'db'"),
    (select('mem', where="'team' == 'db'") + alert(), 'write "team"'),
    (select('mem', where='isPresent("used_percen")') + alert(), 'did you mean'),
    (select('mem', where='''"dc" == 'ams' AND "dc" == 'fra' ''') + alert(), 'did you mean OR'),
    (select('systemd_units') + alert('"active" == \'Failed\''), 'lower case'),
    (select('systemd_units', '*') + alert('"active" == \'failed\''), 'cannot recover'),
    (select('mem', where='"used_percent" > 90') + alert(), 'drops all good points'),
    (DISK + SHARE.format('"inodes_used" / "inodes_total" * 100'), 'float("inodes_used") / float("inodes_total")'),
    (DISK + alert('"inodes_used" / "inodes_total" * 100 > 30'), 'drops the fraction'),
    (DISK + SHARE.format('float("inodes_used") / float("inodes_total")'), 'from 0 to 1'),
    (select('system') + alert('"load1" % "n_cpus" > 2'), 'types of the recent points'),
    (select('http_response') + alert('"status_code" >= 500'), 'types of the recent points'),
    (select('http_response') + WINDOW + "|mean('result_type')" + alert('"mean" > 1'), 'needs a number'),
    (select('http_response') + alert('"response_time" > 500'), 'unit'),
    (DISK + alert('"free" < 10'), 'unit'),
    (select('system') + SHARE.format('"load1" * float("uptime")'), 'arrive in separate points'),
    (select('system') + SHARE.format('"load1" * 100.0'), 'isPresent("load1")'),
    (query('mean(used_precent) AS v') + HIGH, 'did you mean "used_percent"'),
    (query(where='WHERE dc = 1') + HIGH, 'is a tag'),
    (query('mean(used_percent) AS v') + alert('"v" > 0.9'), 'from 0 to 100'),
    (f"var a = {select('disk', '*')}\n{select('mem', '*')}|join(a).as('m', 'd')" + alert('"d.used_percent" > 90'), "grouped by 'path'"),
    (MEMORY + alert('"used_percent" > 0.9'), 'from 0 to 100'),
    (MEMORY + alert('"used_percent" < 90'), 'direction'),
    (select('net', "'host', 'interface'") + alert('"bytes_recv" > 1000000'), 'derivative()'),
    (select('disk') + alert(), "add 'path' to groupBy()"),
    (select('mem', '') + alert(), "add 'host' to groupBy()"),
    (DISK + alert() + ".id('{{ .Tags.host }}')", 'differ in "path" have the same ID'),
    (MEMORY + alert() + """.message('{{ index .Fields "host" }}')""", 'only in .Tags'),
    (MEMORY + WINDOW + "|mean('used_percent')" + alert('"mean" > 90') + ".message('{{ .Tags.dc }}')", 'no tag "dc"'),
    (MEMORY + alert() + '.warn(lambda: "used_percent" > 95)', 'swapped'),
    (MEMORY + alert() + '.critReset(lambda: "used_percent" != 0)', 'true for all recent values'),
    (MEMORY + alert() + '.critReset(lambda: "used_percent" > 85)', 'a limit below 90'),
    (MEMORY + alert().replace('.stateChangesOnly()', ''), 'every 10s'),
    (MEMORY + alert().replace(".topic('ops')", ''), 'neither a topic nor a handler'),
    (MEMORY + '|window().period(1m).every(5m)' + alert(), 'only 1m of every 5m'),
    (MEMORY + "|deadman(0.0, 5s).topic('ops')", 'also reports live ones'),
    (select('mem', '') + "|deadman(0.0, 1m).topic('ops')", 'only if all hosts stop'),
    (f"var a = {DISK}\n{MEMORY}|join(a).as('m', 'd')" + alert('"d.used_percent" > 90'), "grouped by 'path'"),
    (f"var a = {select('system')}\n{MEMORY}|join(a).as('m', 's')" + alert(), 'm.used_percent'),
    (MEMORY + WINDOW + LASTING.format('"used_percent"'), 'each batch of 1m'),
    (query(rest='.period(10m).every(1m)') + LASTING.format('"v"'), 'each batch of 1 point'),
    (MEMORY + '|window().periodCount(3).everyCount(1)|stateCount(lambda: "used_percent" > 90)' + alert('"state_count" > 4'), 'of 3 points'),
    (MEMORY + WINDOW + "|count('used_percent')" + alert('"count" < 1'), '|barrier().idle(1m)'),
    (MEMORY + alert() + '|barrier().idle(5m).delete(TRUE)', 'put it above'),
    (query('used AS v') + '.fill(0)' + HIGH, 'fill() has no effect'),
    (query() + ".groupBy('used')" + HIGH, 'takes only tags'),
    (query(where='WHERE time < now() - 1d') + HIGH, 'use offset()'),
    (query(where='WHERE time > now() - 1h') + HIGH, 'use period()'),
    (query(rest='.period(5m).every(5m)') + "|deadman(0.0, 1m).topic('ops')", 'runs every 5m'),
    (query() + "|deadman(100.0, 2m).topic('ops')", 'at most 2 in 2m'),
    (join(query() + '.offset(1d)', query()), 'dated 1d apart'),
    (join(query(rest='.period(1h).every(1m)'), query()), 'never match'),
    (join(ERRORS, REQUESTS), 'add fill(0)'),
    (select('mem_used_percent') + alert('"value" > 90'), """the field "used_percent" of 'mem'"""),
    (query('count(value) AS v', '.period(1m).every(1m)') + HIGH, 'no field "value"'),
    (query('*') + ".groupBy('host')" + alert('"used_percent" > 0.9'), 'from 0 to 100'),
    (query('mean(used_percent) AS v') + "|deadman(0.0, 5m).topic('ops')", 'only if all hosts stop'),
    (query('*') + alert(), 'differ in "host" share one alert'),
    (query('last(used_percent) AS v') + HIGH, 'last() mixes series'),
    (query('mean(used_percent) AS v') + ".groupBy(time(1s), 'host').fill(0)" + HIGH, 'invents values'),
]
# These mistakes follow from the script alone. Each gets exactly one hint without any data.
MEAN = MEMORY + WINDOW + "|mean('used_percent')"
DEADMAN = MEMORY + "|deadman(0.0, 5m).topic('ops')"
AGE = 'unixNano(now()) - unixNano("time") > {}000000000'
BY_STATE = ".period(5m).every(1m).groupBy('host', 'state')"
SCRIPT_MISTAKES = [
    (MEMORY + WINDOW + alert() + '.all().critReset(lambda: "used_percent" < 80)', 'one good point ends the level'),
    (query() + "|max('used')" + alert('"max" > 1'), 'which query() in line 2 does not pass on, did you mean "v"'),
    (query('mean(a), mean(b)') + alert('"mean_2" > 1'), 'it has mean, mean_1'),
    (query('100 - mean(idle)') + alert('"used" > 1'), 'it has mean'),
    (query('mean(*)') + alert('"used" > 1'), 'it has mean*'),
    (query('count(used) AS v') + alert('"v" % 100 > 1'), 'operator % for type float'),
    (query() + HIGH + ".message('{{ .Tags.host }}')", "query() in line 2 has only the tags of groupBy(); add 'host'"),
    (query('host, used AS v') + HIGH + ".details('{{ .Tags.host }}')", 'only in .Fields'),
    (query() + ".groupBy('dc')|groupBy('host')" + HIGH, 'no tag "host"'),
    (query() + ".groupBy('dc').groupBy('host')" + HIGH, 'the second groupBy() replaces the first'),
    (query() + ".groupBy('dc,host')" + HIGH, 'write each tag'),
    (query() + '.groupBy(time(1h))' + HIGH, 'does not fill an interval'),
    (query(rest='.every(1m)') + HIGH, 'no period()'),
    (query(where='WHERE host = "web"') + HIGH, "write 'web'"),
    (query(where="WHERE 'host' = 'web'") + HIGH, 'write "host"'),
    (query(where="WHERE host = 'a' AND host = 'b'") + HIGH, 'did you mean OR'),
    (query(where='WHERE used > 90') + HIGH, 'drops all good points'),
    (query() + "|derivative('v')" + HIGH, 'needs 2 points of one batch'),
    (query() + "|count('v')" + alert('"count" > 3'), 'at most 1'),
    (query() + """|eval(lambda: "v" * 2.0).as('w').keep('v')""" + alert('"w" > 1'), 'which eval() in line 2 does not pass on'),
    (join(query(), query()).replace('"a.v"', '"a.mem.v"'), 'did you mean "a.v"'),
    (join(query() + '.align()', query()), 'only one of the queries has align()'),
    (join(query(rest=BY_STATE, where="WHERE state = 'up'"), query(rest=BY_STATE, where="WHERE state = 'down'")), "leave it out of groupBy()"),
    (f"var a = {select('errors')}\n{select('views')}|join(a).as('errors', 'views')" + alert('"errors.n" > "views.n"'), 'swapped'),
    (query() + """|deadman(9.0, 2m, lambda: hour("time") > 8).topic('ops')""", 'at most 2 in 2m'),
    (join(MEMORY, DISK, ".on('path')"), "on('path') needs"),
    (join(MEMORY, MEMORY).replace('"a.v" > "b.v"', '"v" > 1'), 'it has b.*, a.*'),
    (f"var a = {MEAN}.as('v')\n{MEAN}|union(a)" + alert('"v" > "mean"'), 'separate points'),
    (MEAN + alert('"mean" > 90') + """.message('{{ if eq .Level "OK" }}ok{{ end }} {{ .Fields.used_percent }}')""", 'did you mean "mean"'),
    (MEAN + "|deadman(5.0, 2m).topic('ops')", 'at most 2 in 2m'),
    (MEMORY + WINDOW + "|count('v')" + alert('"count" > 9') + """.message('{{ .Fields.count | printf "%.1f" }}')""", 'cannot print'),
    (MEMORY + WINDOW + alert() + ".id('{{ .Group }} {{ .Tags.dc }}')", "add 'dc'"),
    (MEMORY + "|mean('used_percent')" + alert('"mean" > 90'), 'add a window()'),
    (MEMORY + "|delete().field('v')" + HIGH, 'which delete()'),
    ("var field = 'used'\n" + MEMORY + "|eval(lambda: field).as('v')" + HIGH, 'write lambda: "used"'),
    (select('mem', '') + alert() + ".id('{{ .Tags.host }}')", "add groupBy('host')"),
    (select('mem', where='"team" == "db"') + alert(), "write 'db'"),
    (select('mem*') + alert(), 'one plain name'),
    (MEMORY + ".database('other')" + alert(), 'only the points of its dbrp'),
    (MEMORY + alert() + ".id('memory')", 'have the same ID'),
    (MEMORY + alert() + '.crit(lambda: "free" < 1)', 'AND or OR'),
    (MEMORY + alert() + '.all()', 'no effect on single points'),
    (MEMORY + alert() + ".exec('/bin/page', '{{ .ID }}')", 'takes no template'),
    (MEMORY + alert('hour("time") > 22 AND hour("time") < 6'), 'never true'),
    (MEMORY + "|deadman(0.0, 1m).post('http://localhost:1/')", 'again every 1m'),
    (MEMORY + "|deadman(0.0, 5m).topic('ops').message('{{ .Fields.used }}')", 'it has emitted'),
    (query() + "|stats(10s)|derivative('emitted').unit(10s)" + alert('"emitted" >= 100.0'), 'the rate is at most 1'),
    (query('count(n) AS v', '.period(1m).every(5m)') + HIGH, 'only 1m of every 5m'),
    (MEMORY + alert() + ".message('{{ .ID }} is full').telegram()", 'add {{ .Level }}'),
    (MEMORY + alert() + ".message('full').post('http://localhost:1/')", 'add {{ .Level }}'),
    (MEMORY + alert() + '.warn(lambda: "used_percent" > 90 AND "dc" == \'ams\')', 'warn() never applies'),
    (DEADMAN + '.warn(lambda: "emitted" <= 0.0)', 'crit(lambda: FALSE)'),
    (MEMORY + alert('"state" == \'down\'') + '.critReset(lambda: "state" == \'down\')', 'never ends'),
    (MEMORY + '|stats(1m)' + alert('"emitted" == 0'), 'since the start of the task'),
    (join(query('last(used) AS v'), query()), 'dated at its point'),
    (join(query('max(used) AS v'), query('min(used) AS v')), 'dated at its point'),
    (MEMORY + WINDOW + '|where(lambda: "v" > 90)' + HIGH, 'use all()'),
    (query('last(used) AS v') + alert(AGE.format(300)), 'use deadman()'),
    (MEMORY + alert('"v" > 90 AND weekday("time") == 7'), 'from 0 to 6'),
    (MEMORY + alert('hour("time") > 23 OR "v" > 90'), 'from 0 to 23'),
    (select('mem', where='''"dc" == 'ams' OR "dc" == 'fra' AND "team" == 'db' ''') + alert(), 'add parentheses'),
    (select('mem', where='''"team" == 'db' AND "dc" == 'ams' OR "dc" == 'fra' ''') + alert(), 'add parentheses'),
    (MEMORY + alert() + alert('"free" < 1'), 'only the points that cause its events'),
    (MEMORY + alert() + "|deadman(0.0, 5m).topic('ops')", 'only the points that cause its events'),
]
# These resemble mistakes, and are none.
SOUND_RULES = [
    MEMORY + WINDOW + '|stateCount(lambda: "used_percent" < 80)' + alert() + '.all().critReset(lambda: "state_count" >= 3)',
    MEMORY + LASTING.format('"used_percent"'),
    query('used AS v', '.period(10m).every(1m)') + LASTING.format('"v"'),
    query(rest='.period(10m).every(1m)') + LASTING.format('"v"').replace('.unit', '.acrossBatches().unit'),
    select('errors') + '.rare()' + WINDOW + "|count('v')" + alert('"count" > 100'),
    MEMORY + '|barrier().idle(1m)' + WINDOW + "|count('used_percent')" + alert('"count" < 1'),
    MEMORY + WINDOW + "|count('used_percent')" + alert('"count" < 3'),
    query('sum(n) AS v') + '.groupBy(time(1m)).fill(0).align()' + HIGH,
    query('sum(n) AS v') + '.groupBy(time(1m))' + HIGH,
    query(where="WHERE host = 'a' OR host = 'b' GROUP BY host") + HIGH + ".message('{{ .Tags.host }}')",
    query(where='WHERE time > now() - 5m') + HIGH,
    query() + "|deadman(0.0, 5m).topic('ops')",
    join(query() + '.offset(1d)|shift(1d)', query()),
    join(query(rest='.period(1h).every(1m)') + "|last('v').as('v')", query() + "|last('v').as('v')"),
    join(ERRORS, REQUESTS, '.fill(0)'),
    select('backups') + alert(),
    query('*') + ".groupBy('host')" + alert(),
    query('*') + alert() + '.all()',
    query('max(used_percent) AS v') + HIGH,
    query('mean(used_percent) AS v', '.period(1m).every(5m)') + HIGH,
    query('count(failure) AS v', ".period(1m).every(1m).fillAbsent(0)") + HIGH,
    query('used AS v') + "|stats(1m)|derivative('emitted').unit(1m)" + alert('"emitted" >= 100.0'),
    MEMORY + alert() + ".message('full').post('http://localhost:1/').noRecoveries()",
    MEMORY + alert() + ".message('{{ .ID }} is full').post('http://localhost:1/')",
    query('mean(*)') + alert('"mean_used" > 1'),
    MEMORY + """|eval(lambda: "dc").as('dc').keep()""" + alert() + ".message('{{ .Tags.dc }} {{ .Fields.dc }}')",
    f"var a = {DISK}\n{MEMORY}|join(a).as('m', 'd').on('host')" + alert('"d.used_percent" > "m.used_percent"'),
    select('mem', '', '"used_percent" > 90') + alert('TRUE') + ".noRecoveries().id('{{ .Tags.host }}')",
    query(where="WHERE (host = 'a' OR host = 'b')") + '.groupBy(*)' + HIGH + ".message('{{ .Tags.rack }}')",
    query() + ".groupBy(time(1m))|derivative('v')" + HIGH,
    join(*(query(rest=BY_STATE.replace(", 'state'", ''), where=f"WHERE state = '{state}'") for state in ('up', 'down'))),
    MEMORY + WINDOW + "|max('used_percent')" + alert('"max" > 90') + ".message('{{ .Tags.dc }}')",
    MEAN + alert('"mean" > 90') + ".message('{{ if .Tags.dc }}{{ .Tags.dc }}{{ end }}')",
    MEMORY + alert() + """.levelField('level')|where(lambda: "level" == 'OK')|log()""",
    MEMORY + alert('sigma("used_percent") > 3'),
    select('system', where='isPresent("load1")') + alert('"load1" / "n_cpus" > 2'),
    select('system', where='isPresent("load1")') + SHARE.format('"load1" / float("n_cpus") * 100.0'),
    select('http_response', where='"result" == \'timeout\'') + '.rare()' + alert('TRUE') + '.noRecoveries()',
    DISK + SHARE.format('"inodes_used" * 100 / "inodes_total"'),
    select('disk') + WINDOW + "|max('used_percent')" + alert('"max" > 90'),
    select('mem', "'host', 'owner'") + "|default().tag('owner', 'ops')" + alert(),
    DISK + alert('"used_percent" > 60'),
    MEMORY + alert() + '.warn(lambda: "used_percent" >= 90).critReset(lambda: "used_percent" < 80)',
    MEMORY + alert('"used_percent" > 90 AND "dc" == \'ams\'') + '.warn(lambda: "used_percent" > 90)',
    MEMORY + alert('"used_percent" == 0') + '.critReset(lambda: "used_percent" != 0)',
    DEADMAN + '.crit(lambda: FALSE).warn(lambda: "emitted" <= 0.0)',
    DEADMAN + '.warn(lambda: "emitted" <= 5.0)',
    MEMORY + "|stats(1m)|difference('emitted')" + alert('"difference" == 0'),
    join(query('last(used) AS v', '.period(1h).every(1m)'), query('last(used) AS v')),
    join(query('last(used) AS v') + "|last('v').as('v')", query() + "|last('v').as('v')"),
    join(query('max(used) AS v, min(used)'), query()),
    query('last(used) AS v') + alert(AGE.format(60)),
    MEMORY + alert('"used_percent" > 90 AND hour("time") < 24 AND weekday("time") != 0'),
    select('mem', where='''("dc" == 'ams' OR "dc" == 'fra') AND "team" == 'db' ''') + alert(),
    MEMORY + alert() + alert('"used_percent" > 95'),
    query('count(used_percent) AS v') + HIGH,
    MEMORY + alert('isPresent("swap") AND "swap" > 1'),
]


class Scene(unittest.TestCase):
    def start(self, config=''):
        self.cluster = Cluster(BUILD, ('serverA',), config)
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.member = self.cluster.start().members[0]

    def run_client(self, *args, code=0):
        got, text = self.member.client('kapacitor', *map(str, args), check=False)
        self.assertEqual(got, code, text)
        return text

    def write_files(self, files):
        root = pathlib.Path(tempfile.mkdtemp(dir=self.cluster.folder))
        for name, text in files.items():
            (root / name).parent.mkdir(exist_ok=True)
            (root / name).write_text(text)
        return root

    def feed(self):
        start = int(time.time()) - 120
        self.member.write('\n'.join(f'{line} {start + 10 * step}' for step in range(12) for host in (('web.1', 'ams'), ('web-1', 'fra'))
                                    for line in make_lines(step, *host)), 'telegraf', precision='s')
        self.member.get('/input/schema')  # This flushes the input log.

    def add_sink(self):
        sink = Sink()
        self.addCleanup(sink.close)
        self.member.post('/alerts/topics/ops/handlers', {'id': 'hook', 'kind': 'post', 'options': {'url': sink.url}})
        return sink

    def list_hints(self, script):
        response = self.member.post('/definitions/check', {'tasks': {'t': {'script': script}}})
        self.assertEqual([f for f in response['findings'] if f['severity'] != 'warning'], [])
        return [hint['message'] for hint in response.get('hints', [])]


class Rules(Scene):
    def test_each_mistake_gets_one_hint(self):
        self.start()
        self.feed()
        for script, text in MISTAKES:
            with self.subTest(script):
                hints = self.list_hints(DBRP + script)
                self.assertEqual([text in hint for hint in hints], [True], hints)

    def test_check_names_the_mistakes_that_need_no_data(self):
        self.start()
        files = {f'{i}.tick': DBRP + script for i, (script, _) in enumerate(SCRIPT_MISTAKES)}
        root = self.write_files({**files, **{f'sound{i}.tick': DBRP + script for i, script in enumerate(SOUND_RULES)}})
        for file in root.iterdir():
            with self.subTest(file.read_text()):
                hints = re.findall(r': hint: (.*)', self.run_client('check', '-strict', file))
                self.assertEqual([SCRIPT_MISTAKES[int(file.stem)][1] in hint for hint in hints] if file.name in files else hints,
                                 [True] * (file.name in files), hints)

    def test_a_backtest_names_the_node_at_which_all_points_end(self):
        self.start()
        for script, pattern, code in [
            (join(select('a'), select('b')), r'line 3, join: no point has passed.* its time and group', 0),
            (select('a') + SHARE.format('"v" / "limit"'), r'got float / missing. The point lacks a field', 1),
            (select('a') + '|where(lambda: "limit" > 1)' + HIGH, 'where fails for each point', 1),
            (select('b') + WINDOW + "|mean('limit')" + alert('"mean" > 90'), 'mean fails for each point', 1),
            (join(select('a') + WINDOW + '.align()', select('b') + WINDOW + '.align()'), 'join: no point has passed', 0),
            (select('a', where='"limit" > 1') + HIGH, r'has 9 errors.*"limit" is missing', 0),
        ]:
            root = self.write_files({'t.tick': DBRP + script, 'points': ''.join(f'a v=1 {1798000000 + 3600 * i}\nb v=1 {1798001800 + 3600 * i}\n' for i in range(1, 10))})
            self.assertRegex(self.run_client('backtest', root / 't.tick', '-data', root / 'points', code=code), pattern)

    def test_a_field_that_half_of_the_points_lack_is_not_said_to_fail_for_all(self):
        self.start()
        points = ''.join(f'm v=1 {1798000000 + 3600 * i}\nm other=1 {1798001800 + 3600 * i}\n' for i in range(1, 30))
        root = self.write_files({'t.tick': DBRP + select('m') + WINDOW + "|mean('v').as('v')" + HIGH, 'points': points})
        self.assertIn('errors, the first one', self.run_client('backtest', root / 't.tick', '-data', root / 'points'))
        self.run_client('apply', self.write_files({'tasks/t.tick': DBRP + select('m') + alert('"v" > 0') + '.warn(lambda: "v" > -1)'}))
        wait_for('the task runs', lambda: 't' in self.member.running())
        self.member.write(''.join(f'm v=1 {i}0\nm other=1 {i}5\n' for i in range(1, 11)), 'telegraf', precision='s')
        wait_for('there are more errors than points', lambda: '30 errors' in self.run_client('explain', 't'))
        self.assertRegex(self.run_client('status', code=5), r'alert2 has at least as many errors as inputs.*TaskFails')

    def test_a_duration_that_is_shorter_than_the_pauses_of_its_sensor(self):
        self.start()
        now = int(time.time())
        self.member.write('\n'.join(f'valve,host=a opening={100 * (i % 2)} {now - 60 * minutes}' for i, minutes in enumerate((170, 150, 90, 60, 20))), 'telegraf', precision='s')
        self.member.get('/input/schema')  # This flushes the input log.
        script = DBRP + select('valve') + LASTING.format('"opening"')
        self.assertEqual(['grows only when a point arrives, about every 30m' in hint for hint in self.list_hints(script)], [True])
        self.assertEqual(self.list_hints(script.replace('>= 5', '>= 120')), [])

    def test_a_query_that_runs_before_its_points_arrive_gets_an_offset(self):
        self.start()
        for _ in range(4):
            now = time.time_ns()
            self.member.write(f'mem used=1 {now - 90 * 10 ** 9}\nprompt used=1 {now}\nahead used=1 {now + 3600 * 10 ** 9}', 'telegraf')
            self.member.get('/input/schema')
        rule = DBRP + query(rest='.period(1m).every(1m){}') + HIGH
        self.assertRegex(' '.join(self.list_hints(rule.format(''))), r'arrive 9\ds after.*offset\(2m\)')
        self.assertEqual(self.list_hints(rule.format('.offset(2m)')), [])
        self.assertEqual(self.list_hints(rule.format('').replace('.mem', '.prompt')), [])
        self.assertRegex(' '.join(self.list_hints(rule.format('').replace('.mem', '.ahead'))), 'dated 1h ahead')

    def test_sound_rules_and_the_manual_get_none(self):
        self.start()
        self.feed()
        files = [*ROOT.glob('docs/examples/site/tasks/*.tick'), *ROOT.glob('docs/examples/recipes/*.tick')]
        pages = [re.search(r'(?s)```js\n(.*?)```', (ROOT / page).read_text())[1] for page in ('README.md', 'docs/start/cluster.md')]
        for script in [DBRP + rule for rule in SOUND_RULES] + [file.read_text() for file in files] + pages:
            with self.subTest(script):
                self.assertEqual(self.list_hints(script), [])

    def test_any_chain_of_nodes_gets_a_few_hints_with_their_lines(self):
        self.start()
        self.feed()
        random = make_random()
        scripts = [rule for rule, _ in MISTAKES + SCRIPT_MISTAKES] + [file.read_text() for file in sorted(ROOT.glob('docs/nodes/examples/*.tick'))]
        nodes = [node.split('\n\n')[0] for script in scripts for node in script.split('|')[1:]]
        proposal = {f't{i}': {'script': DBRP + f'var a = {DISK}\n' + '|'.join([select('cpu'), *random.sample(nodes, 3)])} for i in range(1000)}
        proposal |= {f'q{i}': {'script': DBRP + f'var a = {query()}\n' + '|'.join([query('max(used_percent) AS v'), *random.sample(nodes, 3)])} for i in range(1000)}
        hints = self.member.post('/definitions/check', {'tasks': proposal})['hints']
        self.assertLessEqual(max(collections.Counter(hint['id'] for hint in hints).values()), 5)
        self.assertEqual([hint for hint in hints if hint.get('line', 0) < 2], [])

    def test_the_benchmark_gets_no_hints(self):
        self.start()
        scripts = tasks.make_scripts()
        bodies = native.Bodies(data.Data(15, int(time.time()) - 120), self.cluster.folder)
        for host in range(15):
            self.member.write(bodies.make_text(host, list(range(12))), 'telegraf')
        self.member.get('/input/schema')
        proposal = {name: {'script': DBRP + script} for name, script in {**scripts, 'wrong': select('disk') + alert()}.items()}
        hints = self.member.post('/definitions/check', {'tasks': proposal})['hints']
        self.assertCountEqual([hint['id'] for hint in hints], ['wrong'], hints)

    def test_a_hint_fails_no_command_and_lasts_until_the_rule_is_corrected(self):
        self.start()
        self.add_sink()
        wrong = self.write_files({'tasks/disk.tick': DBRP + select('disk') + alert('"used_percent" > 3 AND "used_percent" < 2')})
        self.assertRegex(self.run_client('check', '-strict', wrong), 'disk.tick: hint: line 2 .*never true')
        self.assertNotIn('alternate', self.run_client('apply', wrong))
        self.feed()
        self.assertIn('alternate', self.run_client('apply', '-plan', wrong))
        self.assertRegex(self.run_client('status'), 'Hint: task disk, line .*alternate')
        plain = self.write_files({'t.tick': select('cpu') + alert('"usage_idle" < 10')})
        self.assertIn('alternate', self.run_client('define', 'cpu', '-tick', plain / 't.tick', '-dbrp', 'telegraf.autogen'))
        self.run_client('apply', self.write_files({'tasks/disk.tick': DBRP + DISK + alert()}))
        self.assertNotIn('Hint', self.run_client('status'))

    def test_errors_have_their_line_and_a_correction(self):
        self.start()
        handler = 'topic: ops\nid: h\nkind: slack\noptions:\n  '
        contact = '- kind: smtp\n  options:\n    {}\n'
        for name, text, pattern, code in [
            ('tasks/t.tick', DBRP + MEMORY + alert('used > 90'), r'line 2 .*write a field or tag as "used"', 1),
            ('tasks/t.tick', DBRP + MEMORY + '|alert().crit("used" > 90)', r'line 2 .*write lambda: before', 1),
            ('tasks/t.tick', DBRP + MEMORY + alert() + '.for(5m)', 'stateDuration', 1),
            ('tasks/t.tick', DBRP + MEMORY + '|alert().critical(lambda: TRUE)', r'did you mean \.crit\(', 1),
            ('handlers/h.yaml', handler + 'chanel: db', r'unknown option "chanel", did you mean "channel"\? \(line 5\)', 1),
            ('handlers/h.yaml', handler + 'channel: #db', r'hint: the option "channel" .*quotes \(line 5\)', 0),
            ('people/p.yaml', 'contacts:\n' + contact.format('to: [a@b.c]') + contact.format('to: d@b.c'), r"2: the option 'to' must be a list.*\(line 7\)", 1),
            ('people/p.yaml', 'contacts:\n' + contact.format('too: [a@b.c]'), r'did you mean "to"\? \(line 4\)', 1),
            ('schedules/s.yaml', 'zone: UTC\nrotations:\n- peple: [a]', r'did you mean "people"\? \(line 3\)', 1),
        ]:
            with self.subTest(text):
                self.assertRegex(self.run_client('check', '-strict', self.write_files({name: text}), code=code), '(?s)' + pattern)

    def test_each_definition_with_times_of_day_names_the_zone_or_hour_that_was_meant(self):
        self.start()
        self.add_sink()
        silence = 'topic: ops\nwindows: mon-fri {}\n'
        for name, text in [('handlers/h.yaml', 'topic: ops\nid: h\nkind: publish\nhours: mon-fri 9:00-17:00\n'),
                           ('heartbeats/job.yaml', 'topic: ops\ncron: 0 2 * * *\n'), ('silences/s.yaml', silence.format('9:00-17:00'))]:
            for zone, pattern, code in [('europe/berlin', 'did you mean "Europe/Berlin"', 3), ('EST', 'in summer: did you mean America/New_York', 0)]:
                with self.subTest(name=name, zone=zone):
                    self.assertIn(pattern, self.run_client('apply', self.write_files({name: f'{text}zone: {zone}'}), code=code))
            self.assertNotIn('did you mean', self.run_client('apply', self.write_files({name: text + 'zone: America/New_York'})))
        with self.subTest('the 12-hour clock in a file'):
            self.assertIn('did you mean 17:00', self.run_client('apply', self.write_files({'silences/s.yaml': silence.format('9:00-5:00')})))
        for when in ('-window', 'sun 02:00-04:00'), ('-starts', '2100-01-01 18:00', '1h'):
            for zone, meant, code in ('PST', 'America/Los_Angeles', 3), ('EST', 'America/New_York', 0):
                with self.subTest(when=when, zone=zone):
                    self.assertIn(meant, self.run_client('silence', 'add', '-zone', zone, 'host=db1', *when, code=code))


class Notifications(Scene):
    def get_states(self):
        return {h['handler']: h['state'] for h in self.member.get('/alerts/handlers')['handlers']}

    def test_a_handler_fails_until_it_can_work_and_passes_its_test(self):
        self.start()
        sink = self.add_sink()
        self.member.post('/alerts/topics/ops/handlers', {'id': 'chat', 'kind': 'slack'})
        self.assertEqual(self.get_states(), {'chat': 'failing', 'hook': 'idle'})
        self.assertRegex(self.run_client('status'), r'Warning: handler chat .*\[slack\] is not enabled')
        self.member.post('/config/slack/', {'set': {'enabled': True, 'url': sink.url}})
        for sink.status, state in (404, 'failing'), (200, 'works'):
            self.member.post('/alerts/test/ops/hook', '')
            self.assertEqual(self.get_states(), {'chat': 'idle', 'hook': state})
            self.assertEqual(re.findall(r'handler (chat|ops/hook)', self.run_client('status')), ['ops/hook'] * (state == 'failing'))

    def test_a_schedule_without_a_handler_is_named(self):
        self.start()
        site = ROOT / 'docs/examples/site'
        self.run_client('apply', self.write_files({name: (site / name).read_text() for name in ('people/ann.yaml', 'people/ben.yaml', 'schedules/db.yaml')}))
        for command in ['status'], ['oncall', 'check']:
            self.assertIn('sends alerts to the schedule db', self.member.client('kapacitor', *command, check=False)[1])

    def test_a_silence_names_the_rules_that_it_misses_and_mutes_only_its_own_hosts(self):
        self.start()
        sink = self.add_sink()
        self.run_client('apply', self.write_files({
            'tasks/memory.tick': DBRP + MEMORY + alert(), 'tasks/inline.tick': DBRP + MEMORY + "|deadman(0.0, 1h).log('/dev/null')",
            'tasks/mean.tick': DBRP + MEMORY + "|movingAverage('used_percent', 2).as('used_percent')" + alert() + ".id('{{ .Tags.host }}')"}))
        self.feed()
        self.assertRegex(self.run_client('silence', 'add', 'dc=ams', '1h'), r'not mute inline, mean, whose .* dc.\n.*-by-host .* for web\.1\.\n')
        self.assertNotIn('not mute', self.run_client('silence', 'add', 'dc=lon', 'task=memory', '1h'))
        self.assertIn('no host has', self.run_client('silence', 'add', '-by-host', 'path=/var', '1h', code=3))
        self.run_client('silence', 'add', '-by-host', 'dc=ams', '1h')
        for _ in range(2):
            self.member.write('mem,host=web.1,dc=ams used_percent=99\nmem,host=web-1,dc=fra used_percent=99', 'telegraf')
        wait_for('the other host pages', lambda: {d.event['id'] for d in sink.all()} == {'web-1', 'mem:host=web-1'})
        self.assertCountEqual([e['id'] for e in self.member.get('/alerts/events?state=silenced')['events']], ['web.1', 'mem:host=web.1'])

    def test_the_link_and_the_list_show_the_value_and_the_limit(self):
        texts = []
        chat = Endpoint(lambda request: texts.append(str(json.loads(request.body))) or 200)
        self.addCleanup(chat.close)
        self.start(f'[[slack]]\nenabled = true\nurl = "{chat.url}"\n')
        edit_config(self.member, '[http]', f'[http]\nconsole-url = "{self.member.url}"')
        restart(self.member)
        self.run_client('apply', self.write_files({'tasks/memory.tick': DBRP + MEMORY + alert() + '.slack()'}))
        self.member.write('mem,host=a used_percent=97.5', 'telegraf')
        link = re.search(r'/a/[\w-]+', wait_for('the message', lambda: texts)[0])[0]
        self.assertRegex(self.member.request('GET', link)[1], r'97\.5.*90')
        self.assertRegex(self.run_client('alert', 'list'), r'mem:host=a is CRITICAL.*97\.5.*90')


class Credentials(Scene):
    def setUp(self):
        self.start('[auth]\nbcrypt-cost = 4\nfirst-admin = "root"\nfirst-admin-password = "first-password"\n')
        ben = {'name': 'ben', 'password': 'password', 'type': 'normal', 'permissions': ['all']}
        wait_for('the admin exists', lambda: 'the first admin was created' in self.member.log.read_text())
        self.assertEqual(self.get_status_code('root:first-password', 'POST', '/users', ben), 200)

    def run_as_admin(self, *args, code=0):
        return self.run_client('-url', self.member.url.replace('//', '//root:first-password@'), *args, code=code)

    def get_status_code(self, login, method='GET', path='/users', body=None):
        credentials = f'Basic {base64.b64encode(login.encode()).decode()}' if ':' in login else f'Bearer {login}'
        return self.member.request(method, '/kapacitor/v1' + path, body, {'Authorization': credentials})[0]

    def write_with(self, token):
        return self.get_status_code(token, 'POST', '/write?db=d', 'm v=1')

    def test_a_token_in_use_is_named_before_and_after_its_expiry_and_can_be_extended(self):
        tokens = {name: self.run_as_admin('token', 'add', name, '-permission', 'write_points', '-for', duration).split()[0]
                  for name, duration in (('unused', '1d'), ('soon', '13d'), ('later', '15d'), ('agents', '1s'))}
        self.assertEqual([self.write_with(tokens[name]) for name in ('soon', 'later')], [204, 204])
        self.assertEqual(re.findall(r'the token (\w+) of', self.run_as_admin('status')), ['soon'])
        wait_for('the token is refused', lambda: self.write_with(tokens['agents']) == 401)
        self.assertRegex(self.run_as_admin('status', code=5), r'Problem: .*token agents of the site .*\[TokenRefused\]')
        for login, body, status in (tokens['soon'], {}, 403), ('ben:password', {}, 403), ('root:first-password', {'duration': '-1d'}, 400):
            self.assertEqual(self.get_status_code(login, 'PATCH', '/tokens/soon?user=root', body), status)
        for name in 'agents', 'soon':
            self.run_as_admin('token', 'extend', name, '-for', '365d')
        self.assertNotIn('token', self.run_as_admin('status'))
        self.assertRegex(self.run_as_admin('audit'), r'agents PATCH by root.*\n.*365d')
        restart(self.member)
        self.assertEqual(self.write_with(tokens['agents']), 204)
        self.run_as_admin('token', 'delete', 'agents')
        self.assertIn('has no token', self.run_as_admin('token', 'extend', 'agents', code=3))
        self.assertEqual(self.write_with(tokens['agents']), 401)

    def test_a_local_command_resets_the_password_of_an_admin_once(self):
        for name, reload in ('root', lambda: self.member.process.send_signal(signal.SIGHUP)), ('eva', lambda: restart(self.member)):
            command = [BUILD / 'cmd/kapacitord', 'reset-admin', '-config', self.member.config, name]
            password = subprocess.run(command, check=True, capture_output=True, text=True).stdout.strip()
            request = self.member.folder / 'data/reset-admin.json'
            self.assertNotIn(password, request.read_text())
            reload()
            wait_for('the password works', lambda: self.get_status_code(f'{name}:{password}') == 200, 30)
            self.assertFalse(request.exists())
        self.assertEqual(self.get_status_code('root:first-password'), 401)


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v', *sys.argv[2:]])
