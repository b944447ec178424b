#!/usr/bin/env python3
"""Hosts that come and go, on one server and in a cluster. unit/stream/nodes/test_group_lifecycle.c has the single rules.

usage: test_hosts.py DEBUG_BUILD [RELEASE_BUILD]
"""
import itertools
import json
import pathlib
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from browser import Browser  # noqa: E402
from cluster import Cluster, Sink, soak_only, wait_delivered, wait_equal, wait_for, wait_one_view, wait_settled, wait_stored  # noqa: E402
from endpoint import Endpoint  # noqa: E402
from influxdb import SharedServers  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
PLAIN = pathlib.Path(sys.argv[1:3][-1]).resolve()  # libfaketime does not work with sanitizers.
FAKETIME = next(pathlib.Path('/usr/lib').glob('*/faketime/libfaketimeMT.so.1'), None)
CONFIG = '[alert]\n  single-messages = 0\n'
DISK = """dbrp "machine"."autogen"
stream|from().measurement('disk').groupBy('team', 'host', 'path')
|alert().id('{{ .Tags.host }}:{{ .Tags.path }}').crit(lambda: "v" > 90).stateChangesOnly().topic('ops')"""
SILENT = """dbrp "machine"."autogen"
stream|from().measurement('system').groupBy(%s)
|deadman(0.0, 1s).id('{{ .TaskName }}:{{ .Tags.host }}').stateChangesOnly().topic('ops')"""


def make_disk_query(field, period, every):
    return DISK.replace("stream|from().measurement('disk')", f"batch|query('SELECT {field} FROM machine.autogen.disk').period({period}).every({every})")


def make_disk_lines(start, minutes, team, **volumes):
    return ''.join(f'disk,host=a,team={team},path={path} v={used} {start + 60 * minute}\n' for minute in minutes for path, used in volumes.items())


def make_volume_story(start):
    """A volume is full, its host changes the team, the volume is unmounted, and it is full again three hours later."""
    return [make_disk_lines(start, range(5), 'db', root=1, mnt=99), make_disk_lines(start, range(5, 10), 'web', root=1, mnt=99),
            make_disk_lines(start, range(10, 80), 'web', root=1), make_disk_lines(start, [179], 'web', root=1, mnt=99)]


class Site(unittest.TestCase):
    def begin(self, size, config='', build=BUILD):
        cluster = Cluster(build, ('serverA', 'serverB', 'serverC')[:size], CONFIG + config)
        self.addCleanup(cluster.__exit__, None, None, None)
        cluster.start()
        if size > 1:
            cluster.join()
            wait_one_view(cluster.members)
        self.members, self.member, self.sink = cluster.members, cluster.members[-1], Sink()
        self.addCleanup(self.sink.close)
        self.member.post('/alerts/topics/ops/handlers', {'id': 'page', 'kind': 'post', 'options': {'url': self.sink.url}})

    def run_client(self, *args):
        return self.member.client('kapacitor', *args)[1]

    def define(self, task, script):
        self.member.post('/tasks', {'id': task, 'type': 'stream', 'status': 'enabled', 'script': script})
        self.wait_running(task)

    def wait_running(self, task):
        wait_for('the task runs', lambda: all(task in member.running() for member in self.members))

    def write(self, series, value=1):
        self.member.write(f'{series} v={value} {time.time_ns()}\n')

    def levels(self, alert):
        return [d.event['level'] for d in self.sink.all() if d.event['id'] == alert]

    def wait_levels(self, alert, *levels):
        wait_for(f'{alert} is {levels}', lambda: len(self.levels(alert)) >= len(levels))
        self.assertEqual(self.levels(alert), list(levels), [(d.event['time'], d.event['message']) for d in self.sink.all()])

    def let_die(self, host, task='silent'):
        """A host writes once, and is reported. That also proves that the deadman has looked at all other hosts."""
        self.write(f'system,host={host},team=db')
        self.wait_levels(f'{task}:{host}', 'CRITICAL')
        wait_settled(self.members)

    def wait_why(self, alert, text):
        wait_for(text, lambda: text in self.run_client('alerts', 'why', f'ops/{alert}'))


class Volumes(Site):
    def test_an_alert_follows_its_host_and_outlasts_its_volume(self):
        self.begin(3)
        self.define('disk', DISK)
        parts = make_volume_story(int(time.time()) - 3 * 3600)
        self.member.write(parts[0], precision='s')
        self.wait_levels('a:mnt', 'CRITICAL')
        wait_settled(self.members)
        self.member.write(parts[1], precision='s')
        self.wait_why('a:mnt', 'taken over by the group host=a,path=mnt,team=web')
        wait_settled(self.members)
        self.member.write(parts[2], precision='s')
        wait_settled(self.members)
        self.assertEqual(self.levels('a:mnt'), ['CRITICAL'])
        self.member.write(parts[3], precision='s')
        self.wait_levels('a:mnt', 'CRITICAL', 'CRITICAL')

    def check_return_behind_change_detect(self, write_backlog):
        """Three hours of data arrive at once, so no timer finds a volume silent. mnt returns full, and cleaned does not.
        brief returns full after just an hour, which notifies again too. steady is never away, and notifies once."""
        self.begin(1)
        self.define('disk', DISK.replace('|alert()', "|changeDetect('v')|alert()"))
        start = int(time.time()) - 3 * 3600
        self.member.write(make_disk_lines(start, range(5), 'db', steady=99, brief=99, mnt=99, cleaned=99), precision='s')
        for volume in 'steady', 'brief', 'mnt', 'cleaned':
            self.wait_levels(f'a:{volume}', 'CRITICAL')
        wait_settled(self.members)
        gap = make_disk_lines(start, range(5, 64), 'db', steady=99) + make_disk_lines(start, range(64, 170), 'db', steady=99, brief=99)
        write_backlog(gap, make_disk_lines(start, range(170, 180), 'db', steady=99, brief=99, mnt=99, cleaned=1))
        self.member.write(make_disk_lines(start, [180], 'db', marker=99), precision='s')
        self.wait_levels('a:marker', 'CRITICAL')
        wait_settled(self.members)
        wait_equal('the notifications', lambda: {volume: self.levels(f'a:{volume}') for volume in ('mnt', 'cleaned', 'brief', 'steady')},
                   {'mnt': ['CRITICAL'] * 2, 'cleaned': ['CRITICAL', 'OK'], 'brief': ['CRITICAL'] * 2, 'steady': ['CRITICAL']})
        self.assertEqual({alert['id'] for alert in self.member.get('/alerts/events')['events']}, {'a:mnt', 'a:brief', 'a:steady', 'a:marker'})

    def test_change_detect_notifies_again_if_a_volume_returns_full_after_a_gap_in_a_backlog(self):
        def write_apart(gap, rest):
            self.member.write(gap, precision='s')
            wait_settled(self.members)
            self.member.write(rest, precision='s')
        self.check_return_behind_change_detect(write_apart)

    def test_change_detect_notifies_again_if_the_gap_and_the_return_are_in_one_write(self):
        self.check_return_behind_change_detect(lambda gap, rest: self.member.write(gap + rest, precision='s'))

    @soak_only
    def test_a_problem_names_the_hosts_without_the_field(self):
        self.begin(1)
        self.define('disk', DISK)

        def is_named():
            self.member.write('disk,host=a v=1\ndisk,host=b v=1\ndisk,host=upgraded used=1\n')
            return 'task disk runs here, but all points of 1 host (upgraded)' in self.member.client('kapacitor-ctl', 'status', check=False)[1]
        wait_for('the problem', is_named, 90, every=1)


class Offline(SharedServers):
    def test_a_backtest_and_a_task_test_decide_as_the_server_does(self):
        lines = ''.join(make_volume_story(1577836800))
        influx = self.start_influxdb(databases=['machine'])
        influx.write(lines.splitlines(), 'machine')
        member = self.start_member(BUILD, influx.make_section() + CONFIG + '[backtest]\n  low-priority = false\n')
        expected = ('2020-01-01T00:00:00Z CRITICAL a:mnt: a:mnt is CRITICAL\n'
                    '2020-01-01T02:59:00Z CRITICAL a:mnt: a:mnt is CRITICAL\n')
        script, config, test = (self.folder / name for name in ('disk.tick', 'options.conf', 'disk.test.yaml'))
        script.write_text(DISK)
        config.write_text(CONFIG)
        test.write_text(json.dumps({'script': script.name, 'cases': [{'name': 'mnt', 'precision': 's', 'data': lines, 'expect': {'alerts': expected}}]}))
        member.client('kapacitor', 'test', '-config', str(config), str(test))
        result = json.loads(member.client('kapacitor', 'backtest', str(script), '-json', '-from', '2020-01-01', '-to', '2020-01-01 04:00')[1])
        self.assertEqual([alert['begin'] for alert in result['alerts']], ['2020-01-01T00:00:00Z'], result)
        self.assertEqual((result['alerts'][0]['duration'], result['rules'][0]['events']), ('4h0m0s', 2))


class Batches(SharedServers, Site):
    def test_an_alert_of_a_query_follows_its_host_and_outlasts_its_volume(self):
        influx = self.start_influxdb(databases=['machine'])
        influx.write(''.join(make_volume_story(1577836800)).splitlines(), 'machine')
        self.begin(1, influx.make_section('store') + '[backtest]\n  low-priority = false\n')
        script = self.folder / 'disk.tick'

        def list_alerts(text, until):
            script.write_text(text)
            result = json.loads(self.run_client('backtest', str(script), '-json', '-from', '2020-01-01', '-to', f'2020-01-01 {until}'))
            return [(alert['begin'][11:16], alert['duration']) for alert in result['alerts']]
        highest = make_disk_query('max(v) AS v', '3m', '1m')
        for text in highest, make_disk_query('v', '3m', '1m'), highest.replace('.every(1m)', ".cron('* * * * *')"):
            self.assertEqual(list_alerts(text, '02:00'), [('00:00', '2h0m0s')], text)
        too_few = make_disk_query('count(v) AS v', '2m', '1m').replace('.groupBy', '.fillAbsent(0).groupBy').replace('> 90', '< 1')
        self.assertEqual(list_alerts(too_few, '00:30'), [('00:10', '20m0s')], 'only the unmounted volume is absent')

    def test_replicas_of_a_query_follow_a_host_and_retire_it(self):
        influx = self.start_influxdb('live', databases=['machine'])
        self.begin(3, influx.make_section('store'))
        self.member.post('/tasks', {'id': 'disk', 'status': 'enabled', 'script': make_disk_query('max(v) AS v', '5s', '1s')})

        def report(team):
            influx.write([f'disk,host=a,team={team},path=mnt v=99 {int(time.time())}'], 'machine')
        wait_for('the alert', lambda: report('db') or self.levels('a:mnt'), 60, 0.5)
        wait_for('the takeover', lambda: report('web') or 'taken over by' in self.run_client('alerts', 'why', 'ops/a:mnt'), 60, 0.5)
        self.run_client('alerts', 'retire', 'a')
        self.wait_why('a:mnt', 'retired by')
        self.wait_levels('a:mnt', 'CRITICAL', 'OK')


class Button(Site):
    @unittest.skipUnless(FAKETIME, 'needs the package faketime')
    def test_the_console_shows_and_ends_the_alerts_without_data(self):
        self.begin(1, build=PLAIN)
        clock = self.member.folder / 'clock'
        clock.write_text('+0')
        self.member.stop()
        command = ['env', f'LD_PRELOAD={FAKETIME}', f'FAKETIME_TIMESTAMP_FILE={clock}', 'FAKETIME_CACHE_DURATION=1',
                   'FAKETIME_DONT_FAKE_MONOTONIC=1', 'FAKETIME_FORCE_MONOTONIC_FIX=0', *self.member.command()]
        self.member.command = lambda: command
        self.member.start()
        self.addCleanup(self.member.stop)  # After a kill, libfaketime would leave its files in /dev/shm.
        self.define('disk', DISK)
        self.member.write(make_disk_lines(int(time.time()) - 240, range(5), 'db', root=99, mnt=99), precision='s')
        self.wait_levels('a:mnt', 'CRITICAL')
        minutes = itertools.count(1)

        def pass_a_minute():
            clock.write_text(f'+{next(minutes)}m')
            self.member.write('disk,host=a,team=db,path=root v=99')
            return self.member.get('/alerts/events?filter=no-data%3Dtrue')['total']
        wait_for('the data of one volume have stopped', pass_a_minute, 40, 1)
        browser = Browser()
        self.addCleanup(browser.end)
        browser.screen(1440, 900, False)
        browser.open(self.member.url)
        browser.sees('no data since', 'The data of 1 open alert have stopped')
        browser.click('button::-p-text(End these alerts)')
        browser.until('document.activeElement.matches(".prompt input")', 25)
        browser.type('ann\n')
        browser.click('button::-p-text(End 1 alert without data)')
        self.wait_levels('a:mnt', 'CRITICAL', 'OK')
        self.assertEqual(self.levels('a:root'), ['CRITICAL'])

    def test_the_console_retires_a_host_that_its_task_no_longer_knows(self):
        self.begin(1)
        self.define('disk', DISK)
        self.write('disk,host=old,path=mnt', 99)
        self.wait_levels('old:mnt', 'CRITICAL')
        self.run_client('disable', 'disk')
        self.run_client('enable', 'disk')
        self.wait_running('disk')
        browser = Browser()
        self.addCleanup(browser.end)
        browser.open(self.member.url + '/alerts/ops/old:mnt')
        browser.sees('Retire…')
        browser.eval('[...document.querySelectorAll("button")].find(b => b.textContent == "Retire…").click()')
        browser.until('document.activeElement.matches(".prompt input")', 25)
        browser.type('ann\n')
        browser.sees('Retire old')
        browser.eval('document.querySelector("dialog .primary").click()')
        browser.sees('You retired old')
        self.wait_levels('old:mnt', 'CRITICAL', 'OK')


class Retiring(Site):
    def test_a_retired_host_pages_nobody(self):
        self.begin(3)
        self.define('disk', DISK)
        self.define('silent', SILENT % "'host'")
        self.write('disk,host=scaled,path=mnt', 99)
        self.wait_levels('scaled:mnt', 'CRITICAL')
        wait_settled(self.members)
        self.assertRegex(self.run_client('alerts', 'retire', '-by', 'ann', 'scaled', 'typo'), r'\ARetired host=scaled: [^\n]*\n[^\n]*"typo"[^\n]*\n?\Z')
        self.wait_why('scaled:mnt', 'retired by ann')
        wait_for('all members have it', lambda: len({m.get('/cluster/status')['definitions'] for m in self.members}) == 1)
        self.write('system,host=scaled')
        self.write('disk,host=scaled,path=mnt', 99)
        self.let_die('broken')
        self.assertEqual(self.levels('silent:scaled'), [])
        self.wait_levels('scaled:mnt', 'CRITICAL', 'OK')
        self.assertIn('host=scaled', self.run_client('audit', '-kind', 'retirement'))
        for body in {}, {'hosts': 'a'}, {'hosts': [' ']}, {'hosts': [1]}, {'hosts': ['a'] * 101}, {'hosts': ['a'], 'for': '2d'}:
            self.assertEqual(self.member.request('POST', '/kapacitor/v1/alerts/retire', body)[0], 400, body)

    def test_ending_a_deadman_retires_only_a_silent_host_and_survives_a_crash(self):
        self.begin(1)
        self.define('disk', DISK)
        self.define('silent', SILENT % "'host'")
        self.write('disk,host=old,path=mnt', 99)
        self.let_die('old')
        self.let_die('partly')
        self.write('disk,host=partly,path=mnt', 99)
        self.wait_levels('partly:mnt', 'CRITICAL')
        self.run_client('alerts', 'end', 'ops/silent:partly', 'ops/silent:old')
        self.wait_levels('old:mnt', 'CRITICAL', 'OK')
        wait_delivered(self.members)
        wait_stored(self.members)
        self.member.kill()
        self.member.start()
        self.wait_running('silent')
        self.let_die('marker')
        self.assertEqual([self.levels(alert) for alert in ('silent:old', 'silent:partly', 'partly:mnt')], [['CRITICAL', 'OK']] * 2 + [['CRITICAL']])
        self.write('system,host=old')
        self.wait_levels('silent:old', 'CRITICAL', 'OK', 'CRITICAL')


class Devices(Site):
    def test_anything_with_tags_can_be_retired(self):
        self.begin(1)
        self.define('disk', DISK.replace("'team', 'host', 'path'", '*').replace('{{ .Tags.host }}:{{ .Tags.path }}', '{{ .Tags.id }}'))
        series = {'poller': 'host=p', 'ups1': 'host=p,device=ups1', 'ups2': r'host=p,device=a\,b', 'target': 'instance=web7:9100'}
        for alert, tags in series.items():
            self.write(f'disk,id={alert},{tags}', 99)
            self.wait_levels(alert, 'CRITICAL')
        self.assertEqual(self.run_client('alert', 'retire', '-dry-run', 'p').strip(), 'Would retire host=p: 3 open alerts, 3 series in disk')
        self.assertEqual(self.run_client('alert', 'retire', r'host=p, device=a\,b').strip(), 'Retired device=a,b,host=p: 1 open alert, 1 series in disk')
        others = [f'web{number}' for number in range(100)]
        self.assertEqual(json.loads(self.run_client('alert', 'retire', '-json', *others, 'web7:9100'))['unknown'], others)
        self.wait_levels('ups2', 'CRITICAL', 'OK')
        self.wait_levels('target', 'CRITICAL', 'OK')
        self.assertEqual(self.run_client('alert', 'end', '-no-data').strip(), 'Ended 0 alerts without data.')
        self.assertEqual({a['id'] for a in self.member.get('/alerts/events?filter=no-data%3Dfalse')['events']}, {'poller', 'ups1'})
        for name in 'host=', '=p', 'host=p,', 'host=p,q', 'host=p,host=q':
            self.assertIn('write TAG=VALUE', self.member.client('kapacitor', 'alert', 'retire', name, check=False)[1])
        for host in 'p', 'host=p':
            self.assertIn('Join the tags', self.member.client('kapacitor', 'alert', 'retire', host, 'device=ups1', check=False)[1])
        self.assertEqual(self.run_client('alert', 'retire', '-dry-run', 'host=p', 'device=ups1,host=p').count('Would retire'), 2)
        for body in {'tags': [{}]}, {'tags': [{'a': 1}]}, {'tags': {'a': 'b'}}, {'hosts': ['p'], 'dry-run': 'yes'}:
            self.assertEqual(self.member.request('POST', '/kapacitor/v1/alerts/retire', body)[0], 400, body)

    def test_retiring_a_former_tag_keeps_the_live_alerts_of_the_host(self):
        self.begin(1)
        self.define('moved', DISK)
        self.define('ungrouped', DISK.replace("'team', ", '').replace('{{ .Tags.path }}', 'ungrouped'))
        self.define('by_team', DISK.replace('.Tags.path', '.Tags.team'))
        for part in make_volume_story(int(time.time()) - 9 * 60)[:2]:
            self.member.write(''.join(line for line in part.splitlines(True) if 'mnt' in line), precision='s')
        self.wait_why('a:mnt', 'taken over by the group')
        for alert in 'a:ungrouped', 'a:web':
            self.wait_levels(alert, 'CRITICAL')
        self.assertEqual(self.run_client('alert', 'retire', 'host=a,team=db').strip(), 'Retired host=a,team=db: 1 open alert, 1 series in by_team')
        self.wait_levels('a:db', 'CRITICAL', 'OK')
        self.assertEqual({a['id'] for a in self.member.get('/alerts/events')['events']}, {'a:mnt', 'a:ungrouped', 'a:web'})
        self.assertIn('This ends no alert', self.run_client('alert', 'retire', 'team=db'))
        self.run_client('alert', 'retire', 'team=web')
        self.wait_levels('a:web', 'CRITICAL', 'OK')
        self.wait_levels('a:mnt', 'CRITICAL', 'OK')
        self.assertEqual({a['id'] for a in self.member.get('/alerts/events')['events']}, {'a:ungrouped'})

    def test_a_silent_volume_stays_critical_and_notifies_again_despite_its_acknowledgement(self):
        self.begin(3)
        self.define('disk', DISK)
        first, *later = make_volume_story(int(time.time()) - 3 * 3600)
        self.member.write(first, precision='s')
        self.wait_levels('a:mnt', 'CRITICAL')
        wait_settled(self.members)
        self.run_client('alerts', 'ack', '-by', 'ann', 'ops/a:mnt')
        for part in later:
            wait_for('all members show the acknowledgement', lambda: {m.get('/alerts/events/ops/a:mnt')['state'] for m in self.members} == {'taken'})
            self.member.write(part, precision='s')
            wait_settled(self.members)
        self.wait_levels('a:mnt', 'CRITICAL', 'CRITICAL')
        wait_for('the acknowledgement has ended', lambda: {m.get('/alerts/events/ops/a:mnt')['state'] for m in self.members} == {'free'})

    def test_a_failure_after_no_data_opens_a_new_incident_at_each_service(self):
        requests, refusals = [], {'jsm': [404], 'victorops': [503]}

        def receive(request):
            kind, body = request.path.split('/')[1], json.loads(request.body)
            is_recovery = '/close' in request.path or bool({'RECOVERY', 'resolve', 'ok'} & set(map(str, body.values())))
            requests.append((kind, 'close' if is_recovery else 'open', request.headers['Idempotency-Key']))
            return refusals[kind].pop() if is_recovery and refusals.get(kind) else (200, b'{}')

        def list_actions():
            return {kind: ' '.join(action for of, action, _ in requests if of == kind) for kind in keys}
        service = Endpoint(receive)
        self.addCleanup(service.close)
        keys = {'jsm': 'api-key', 'victorops': 'api-key', 'pagerduty2': 'routing-key', 'alerta': 'token'}
        sections = ''.join(f'[{kind}]\nenabled = true\nurl = "{service.url}{kind}/"\n{key} = "k"\n' for kind, key in keys.items())
        self.begin(1, sections)
        for kind in keys:
            self.member.post('/alerts/topics/ops/handlers', {'id': kind, 'kind': kind})
        self.define('disk', DISK)
        start = int(time.time()) - 3 * 3600
        *earlier, last = make_volume_story(start)
        for part in earlier:
            self.member.write(part, precision='s')
            wait_settled(self.members)
            wait_equal('the first incident', list_actions, dict.fromkeys(keys, 'open'))
        self.member.write(last, precision='s')
        # A recovery that has failed for the moment is retried. A refused one does not stop the page, but both are repeated.
        expected = dict.fromkeys(keys, 'open close open') | {'victorops': 'open close close open', 'jsm': 'open close open close open'}
        wait_equal('the new incident', list_actions, expected)
        wait_delivered(self.members)
        self.assertEqual({(action, key is not None) for _, action, key in requests}, {('open', True), ('close', False)})
        self.member.write(make_disk_lines(start, [180], 'web', root=1, mnt=1), precision='s')
        wait_equal('the recovery', list_actions, {kind: actions + ' close' for kind, actions in expected.items()})


class Rules(Site):
    def assert_acknowledged(self, alert):
        for member in self.members:
            shown = member.get(f'/alerts/events/ops/{alert}')
            self.assertEqual((shown['level'], shown['by']['name']), ('CRITICAL', 'ann'))

    def test_a_host_stays_down_when_its_rule_is_edited(self):
        self.begin(1, '  fill = true\n')
        self.define('silent', SILENT % "'host'")
        self.let_die('down')
        self.run_client('alerts', 'ack', '-by', 'ann', 'ops/silent:down')
        (self.member.folder / 'new.tick').write_text(SILENT % "'host', 'team'")
        self.run_client('define', 'silent', '-tick', str(self.member.folder / 'new.tick'))
        self.let_die('marker')
        self.assert_acknowledged('silent:down')
        self.assertEqual(self.levels('silent:down'), ['CRITICAL'])
        self.write('system,host=down,team=db')
        self.wait_levels('silent:down', 'CRITICAL', 'OK', 'CRITICAL')

    def test_a_host_stays_down_when_its_rule_is_renamed(self):
        self.begin(1, '  fill = false\n')
        self.define('silent', SILENT % "'team', 'host'")
        self.let_die('down')
        self.run_client('alerts', 'ack', '-by', 'ann', 'ops/silent:down')
        self.run_client('delete', 'tasks', 'silent')
        self.define('renamed', SILENT % "'team', 'host'")
        self.wait_why('silent:down', 'taken over by the task renamed')
        self.let_die('saved', 'renamed')  # The checkpoint then has a record of the host tracker.
        self.member.stop()
        self.member.start()
        self.wait_running('renamed')
        self.let_die('marker', 'renamed')
        self.assert_acknowledged('silent:down')
        self.assertEqual(self.levels('renamed:down'), [])
        wait_for('the recovery', lambda: self.write('system,host=down,team=db') or self.levels('silent:down') == ['CRITICAL', 'OK'])
        wait_for('the next outage has the new name', lambda: self.levels('renamed:down'))


class Settings(Site):
    def test_a_member_that_decides_differently_is_a_problem(self):
        store = '[[prometheus]]\nurls = ["http://127.0.0.1:%d"]\n'
        self.begin(2, store % 1 + 'external-labels = {site = "ams"}\n')
        self.member.stop()
        self.member.write_config(store % 2)
        self.member.start()
        for text in 'in [alert] single-messages:', 'in [[prometheus]] "default" external-labels:':
            wait_for(text, lambda: text in self.member.client('kapacitor-ctl', 'status', check=False)[1], 60, 1)


class InlineHandlers(Site):
    def check_rename(self, topic):
        self.begin(3)
        script = (SILENT % "'host'").replace(".topic('ops')", f"{topic}.post('{self.sink.url}')")
        self.define('silent', script)
        self.let_die('down')
        before, = self.member.get('/alerts/events')['events']
        self.run_client('alerts', 'ack', '-by', 'ann', f'{before["topic"]}/silent:down')
        self.run_client('delete', 'tasks', 'silent')
        self.define('renamed', script)

        def list_alerts(member):
            return [(a['task'], a['level'], a['state']) for a in member.get('/alerts/events')['events'] if a['id'] == 'silent:down']
        for member in self.members:
            wait_for('the new task has the alert', lambda: list_alerts(member) == [('renamed', 'CRITICAL', 'taken')], 90)
        self.let_die('marker', 'renamed')
        for member in self.members:
            self.assertEqual(list_alerts(member), [('renamed', 'CRITICAL', 'taken')])
            self.assertIn('silent:down', [a['id'] for a in member.get('/alerts/topics/main:renamed:alert5/events')['events']])
        self.assertEqual((self.levels('silent:down'), self.levels('renamed:down')), (['CRITICAL'], []))
        wait_for('the recovery', lambda: self.write('system,host=down') or self.levels('silent:down') == ['CRITICAL', 'OK'])
        wait_for('no row is left open', lambda: not any(map(list_alerts, self.members)))

    def test_a_renamed_deadman_without_a_topic_keeps_its_alerts(self):
        self.check_rename('')

    def test_the_handlers_of_a_renamed_deadman_with_a_topic_keep_their_alerts(self):
        self.check_rename(".topic('other')")


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + sys.argv[3:], verbosity=2)
