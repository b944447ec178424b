"""For each kind of problem in src/base/daemon/problem_kinds.h, how to cause it and how to end it. test_problems.py runs the cases:

    KAP_SOAK=1 tests/e2e/parts.py run BUILD BUILD problems.Kinds.test_MemberDown
"""
import calendar
import json
import os
import pathlib
import re
import resource
import shutil
import signal
import socket
import subprocess
import sys
import time
import unittest.mock
import urllib.parse

from backlog import Overload
from cluster import ROOT, make_random, requires, self_signed, wait_for
from endpoint import Endpoint
from kafka import Topic
from kafka_broker import Broker, Partition
from mailbox_server import LoginMailbox
from own_network import add_address
from problem_scene import case, edit_config, restart

RULE = """stream|from().measurement('m')|alert().crit(lambda: "v" > 1).stateChangesOnly().topic('t')"""

# Members


@case('MemberDown', members=3)
def kill_a_member(scene):
    """Both others report it, as one alert. The restarts before it notify nobody."""
    scene.start()
    scene.define('t', RULE)
    scene.feed('m v=0')
    for member, how in zip(scene.members[1:], (signal.SIGTERM, signal.SIGKILL)):
        member.kill(how)
        time.sleep(10)
        member.start()
        scene.cluster.wait_alive()
    scene.members[1].kill()
    yield {'member': scene.members[1].rpc_address}
    assert len(scene.sink.all()) == 1, scene.sink.all()
    scene.members[1].start()


@case('MemberStopped', members=2)
def stop_a_member(scene):
    scene.start()
    scene.members[1].stop()
    yield {'member': scene.members[1].rpc_address}
    scene.members[1].start()


@case('MemberDegraded', members=2)
def gossip_without_the_key(scene):
    other = scene.members[1]
    scene.start()
    edit_config(other, '[cluster]', '[cluster]\ngossip-plain-text = true')
    other.kill()
    other.start()
    yield {'member': other.rpc_address}
    other.write_config()
    restart(other)


@case('ServerRemoved', members=2)
def remove_a_running_member(scene):
    other = scene.members[1]
    scene.start()
    other.client('kapacitor', 'member', 'remove', scene.first.member_id)
    yield {}
    other.client('kapacitor', 'member', 'add', scene.first.rpc_address)


@case('MemberNotReady', members=2)
def hold_up_the_transfer_of_a_task(scene):
    other = scene.members[1]
    impairment = scene.allow_impairment(other, 'no-transfers')
    scene.start()
    scene.define('t', RULE)
    wait_for('the task runs', other.running)
    other.stop()
    impairment.touch()
    other.start()
    yield {'member': other.rpc_address}
    assert len(scene.list_problems('MemberNotReady')[0]['members']) == 2
    impairment.unlink()


def shift_clock(scene, member, seconds):
    library = next(pathlib.Path('/usr/lib').glob('*/faketime/libfaketimeMT.so.1'))
    scene.preload(member, library, f'FAKETIME={seconds:+d}s', 'FAKETIME_DONT_FAKE_MONOTONIC=1', 'FAKETIME_FORCE_MONOTONIC_FIX=0')


@case('ClocksDiffer', members=3)
def set_a_clock_back(scene):
    other = scene.members[2]
    shift_clock(scene, other, -40)
    scene.start()
    yield {'member': other.rpc_address}
    del other.command
    restart(other)


@case('JoinFails', members=2)
def only_observe_another_server(scene):
    edit_config(scene.first, '[cluster]', f'[cluster]\ngossip-join = ["127.0.0.1:{scene.members[1].gossip}"]')
    for member in reversed(scene.members):
        member.start()
    scene.first.post('/alerts/topics/kapacitor/handlers', {'id': 'ops', 'kind': 'post', 'options': {'url': scene.sink.url}})
    yield {}
    scene.cluster.join()


# Settings of the cluster


# Writes


@case('LinesWithoutTime', members=2, is_quick=True)
def write_a_line_without_a_time_to_all(scene):
    scene.start()
    for member in scene.members * 3:
        member.write('job failed=1')
    yield {'database': 'machine'}
    scene.first.client('kapacitor-ctl', 'equal-points', 'once', 'machine')


@case('WritesRefused')
def send_too_much(scene):
    with Overload(scene).keep_refusing():
        yield {'database': 'machine'}


@case('DeadmanSuspended')
def refuse_the_writes_of_a_deadman(scene):
    with Overload(scene).keep_refusing():
        scene.define('t', "stream|from().measurement('m')|deadman(0.0, 10s)")
        yield {'task': 't'}


@case('SilentHostsHidden')
def refuse_writes_now_and_then(scene):
    with Overload(scene).keep_refusing(pause=15):
        scene.define('t', "stream|from().measurement('m')|deadman(0.0, 25s)")
        yield {'task': 't'}


def start_with_kafka(scene):
    topic = Topic()
    scene.callback(topic.close)
    scene.first.write_config(topic.make_config())
    scene.start()
    wait_for('the first commit', lambda: scene.first.stats('kapacitor_kafka_input')['commit_timestamp_seconds'], 60)
    return topic


@case('InputBehind')
def stop_a_broker(scene):
    topic = start_with_kafka(scene)
    topic.command('broker_set_down', 2)
    yield {'input': f'{topic.name}@main'}
    topic.command('broker_set_up', 2)


@case('OffsetsUncommitted')
def keep_messages_out_of_the_input_log(scene):
    topic, folder = start_with_kafka(scene), scene.first.folder / 'data/input'
    shutil.rmtree(folder)
    folder.touch()
    topic.send(0, 'm v=1')
    yield {'input': f'{topic.name}@main'}
    assert topic.fetch_committed(0) == 0
    folder.unlink()
    topic.send(0, 'm v=2')


@case('MessagesSkipped')
def send_json_to_kafka(scene):
    topic = start_with_kafka(scene)
    wait_for('the alert', lambda: topic.send(0, '{"v": 1}') or scene.list_levels('MessagesSkipped', {}), 120, every=5)
    yield {'input': f'{topic.name}@main'}


@case('MessagesLost')
def let_messages_expire(scene):
    topic = start_with_kafka(scene)
    topic.send(1, 'm v=1')  # A server that has never read a message has no offsets of its own, and so misses nothing.
    wait_for('the commit', lambda: topic.fetch_committed(1) == 1, 60, every=1)
    scene.first.stop()
    topic.send(2, *[f'm s="{"x" * 10000}"'] * 800)
    kept = len(topic.run_kcat('-C', '-e', '-p', '2').splitlines())
    scene.first.start()
    yield {'input': f'{topic.name}@main'}
    assert scene.list_problems('MessagesLost')[0]['text'].startswith(f'{800 - kept} messages')
    wait_for('the others are read', lambda: scene.first.stats('kapacitor_kafka_input')['messages'] == kept)


@case('PartitionsChanged')
def add_a_partition_for_another_cell(scene):
    broker = Broker(3)
    scene.callback(broker.close)
    scene.first.write_config(broker.make_config() + 'cells = 2\n')
    scene.start()
    wait_for('the cell reads', lambda: scene.first.stats('kapacitor_kafka_input')['reading'])
    broker.partitions.append(Partition())
    yield {'input': 'telegraf@default'}
    assert 'from 3 to 4 partitions' in scene.list_problems('PartitionsChanged')[0]['text']
    restart(scene.first)


@case('CellSilent', members=2)
def stop_repeating_an_alert_at_the_top(scene):
    top, cell = scene.members
    cell.write_config(f'[alertmanager]\nenabled = true\nurl = "{top.url}"\n')
    scene.cluster.start()
    top.post('/alerts/topics/kapacitor/handlers', {'id': 'ops', 'kind': 'post', 'options': {'url': scene.sink.url}})
    cell.post('/alerts/topics/t/handlers', {'id': 'top', 'kind': 'alertmanager', 'options': {'forward': True, 'timeout': '1s'}})
    cell.define('t', RULE)
    cell.write('m v=2')
    yield {'cell': '0'}
    cell.write('m v=0')


# Recovery and transfer of state


HOURLY_MEAN = "stream|from().measurement('m').groupBy(*)|window().period(1h).every(1m)|mean('v')|httpOut('o')"


def overflow_the_input_log(scene, interval):
    config = scene.first.config
    config.write_text(f'{config.read_text()}\n[input]\nsize = "1m"\n[task]\nsnapshot-interval = "{interval}"\n')
    scene.start()
    scene.define('t', HOURLY_MEAN)
    rng = make_random()
    for _ in range(200):
        scene.first.write(f'm v=1,s="{rng.randbytes(10000).hex()}"')
    scene.first.get('/input/schema')  # waits for the log


@case('InputLogShort')
def keep_less_input_than_a_window_needs(scene):
    overflow_the_input_log(scene, '1s')
    yield
    scene.first.request('DELETE', '/kapacitor/v1/tasks/t')


@case('ServerKilled')
def kill_the_server_three_times(scene):
    scene.start()
    for _ in range(3):
        scene.first.kill()
        scene.first.start()
    yield


@case('ReplaySkipped')
def kill_starts_that_restore_a_large_state(scene):
    """The second of these starts is so slow that it continues in the background, as one with a very large checkpoint does."""
    def respond(_):
        time.sleep(source.delay)
        return 200, b'{"a": {"limit": 2}}'
    source = Endpoint(respond)
    source.delay = 0
    scene.callback(source.close)
    scene.start()
    scene.define('t', HOURLY_MEAN.replace('|window', f"|sideload().source('{source.url}').order('a').field('limit', 1)|window"))
    scene.first.write('\n'.join(f'm,id={i} v=1' for i in range(50000)))
    scene.first.get('/input/schema')
    note = next(scene.first.config.parent.rglob('running.checkpoint'))
    for ends in (1, 2):
        scene.first.kill()
        scene.first.start()
        wait_for('the start is noted', lambda n=ends: note.read_bytes().endswith(bytes([n]) + b't'))
        source.delay = 1.5
    assert 'is set aside' in scene.first.log.read_text()
    scene.first.kill()
    scene.first.start()
    yield


@case('TasksLackPoints')
def crash_when_the_log_has_deleted_unsaved_points(scene):
    overflow_the_input_log(scene, '1h')
    scene.first.kill()
    scene.first.start()
    yield


# Tasks


@case('TaskFails', members=2)
def leave_out_a_field(scene):
    scene.start()
    scene.define('t', """stream|from()|eval(lambda: "n" + 1.0).as('x')""")
    feeder = scene.feed('m v=1')
    yield {'task': 't'}
    rules = scene.first.request('GET', '/api/v1/rules')[1]
    assert '"err"' in rules and 'invalid math operator' in rules, rules
    feeder.lines = lambda: 'm n=1'


@case('GroupsFail')
def drop_the_field_of_one_target(scene):
    scene.start()
    scene.define('t', RULE.replace('|alert', ".groupBy('host', 'url')|alert"))
    feeder = scene.feed('m,host=poller,url=a v=0\nm,host=poller,url=b result_code=1i')
    yield {'task': 't'}
    assert '1 group (host=poller,url=b)' in scene.list_problems('GroupsFail')[0]['text']
    feeder.stop()
    scene.feed('m,host=poller,url=b v=0')


@case('JoinDrops')
def join_different_times(scene):
    scene.start()
    for task, shift in ('t', '|shift(1u)'), ('sound', ''):
        scene.define(task, f"var a = stream|from()\nstream|from(){shift}|join(a).as('a', 'b')|httpOut('out')")
    scene.feed('m v=0')
    yield {}
    assert [problem['subject'] for problem in scene.list_problems('JoinDrops')] == ['t']
    scene.first.client('kapacitor', 'disable', 't')


@case('LateRows')
def answer_only_for_old_ranges(scene):
    def respond(request):
        start = re.search(r"time >= '([^'.Z]+)", urllib.parse.unquote_plus(request.path + request.body.decode()))
        has_arrived = start and time.time() - calendar.timegm(time.strptime(start[1], '%Y-%m-%dT%H:%M:%S')) > store.delay_s
        series = [{'name': 'm', 'columns': ['time', 'v'], 'values': [[start[1] + 'Z', 0]]}] if has_arrived else []
        return 200, json.dumps({'results': [{'statement_id': 0, 'series': series}]}).encode()
    store = Endpoint(respond)
    store.delay_s = 20
    scene.callback(store.close)
    scene.first.write_config(f'[[influxdb]]\nenabled = true\nname = "db"\nurls = ["{store.url}"]\ndisable-subscriptions = true\n')
    scene.start()
    scene.define('t', """batch|query('SELECT v FROM machine.autogen.m').cluster('db').period(1s).every(1s).fillAbsent('none')
                         |alert().crit(lambda: "v" > 1).topic('t')""")
    yield {'task': 't'}
    store.delay_s = 0


@case('DataStopped')
def stop_the_writer(scene):
    scene.start()
    scene.define('t', RULE)
    scene.first.write('m v=0')
    yield {}
    scene.feed('m v=0')


@case('NoData')
def write_nothing(scene):
    scene.start()
    scene.define('t', RULE)
    yield {}
    scene.feed('m v=0')


@case('GroupsGrow')
def write_each_host_once(scene):
    scene.allow_impairment(scene.first, 'fast-workers').touch()
    scene.start()
    scene.define('t', "stream|from().groupBy('host')|derivative('v')")
    scene.feed('m,host=a v=0')
    time.sleep(5)
    scene.first.write(''.join(f'm,host=h{i} v=0\n' for i in range(2000)))
    yield {'task': 't'}
    scene.first.client('kapacitor', 'disable', 't')


@case('OutputWaits')
def refuse_the_points_of_a_task(scene):
    status = 503
    store = Endpoint(lambda request: status if request.path.startswith('/write') else 204)
    scene.callback(store.close)
    scene.first.set_influxdb(f'[[influxdb]]\nenabled = true\nname = "main"\nurls = ["{store.url}"]\ndisable-subscriptions = true\n')
    scene.start()
    scene.define('t', "stream|from()|influxDBOut().database('out')")
    scene.feed('m v=0')
    yield {'influxdb': 'main'}
    status = 204


# Memory


def explode_a_tag(scene):
    """The server has 1 MiB, of which it is always short."""
    scene.first.command = lambda command=scene.first.command(): ['prlimit', f'--rss={1 << 20}', *command]
    scene.start()
    scene.define('t', 'stream|from().groupBy(*)|stateCount(lambda: TRUE)')
    scene.first.write(''.join(f'm,request={i} v=1\n' for i in range(200)))


@case('MemoryLow')
def give_too_little_memory(scene):
    explode_a_tag(scene)
    yield
    scene.first.stop()
    del scene.first.command
    scene.first.start()


@case('GroupsRefused')
def write_too_many_groups(scene):
    explode_a_tag(scene)
    yield {'task': 't'}


# Queries and scrapes


def open_peer(scene, response):
    """An HTTP server that gives its attribute `response`."""
    peer = Endpoint(lambda _: peer.response)
    peer.response = response
    scene.callback(peer.close)
    return peer


def start_scraper(scene, peers):
    """Returns the file with its targets."""
    file = scene.cluster.folder / 'targets.yml'
    file.write_text(f'- targets: {[f"127.0.0.1:{peer.port}" for peer in peers]}')
    for member in scene.members:
        member.write_config(f'[[file-discovery]]\nenabled = true\nid = "all"\nfiles = ["{file}"]\n'
                            '[[scraper]]\nenabled = true\nname = "nodes"\ndb = "d"\nrp = "r"\nscrape-interval = "1s"\n'
                            'discoverer-service = "file-discovery"\ndiscoverer-id = "all"\n')
    scene.start()
    return file


@case('StoreFails')
def refuse_queries(scene):
    store = open_peer(scene, 503)
    scene.first.write_config(f'[[influxdb]]\nenabled = true\nname = "db"\nurls = ["{store.url}"]\ndisable-subscriptions = true\n')
    scene.start()
    for n in range(5):
        scene.define(f't{n}', "batch|query('SELECT v FROM machine.autogen.m').cluster('db').period(1s).every(1s)")
    yield {'store': 'InfluxDB db'}
    assert not scene.list_problems('TaskFails')
    assert scene.first.log.read_text().count('error executing query') == 1
    store.response = 200, b'{"results":[{"statement_id":0}]}'


@case('ScraperFails', members=3)
def refuse_scrapes(scene):
    """One target that answers ends the problem also on the members that do not scrape it."""
    peers = [open_peer(scene, 503) for _ in range(8)]
    start_scraper(scene, peers)
    yield {'scraper': 'nodes'}
    peers[0].response = 200, b'load 1\n'


@case('ScraperLate')
def starve_a_scraper(scene):
    start_scraper(scene, [open_peer(scene, (200, b'load 1\n'))])
    for _ in range(12):
        scene.first.kill(signal.SIGSTOP)
        time.sleep(2.5)
        scene.first.kill(signal.SIGCONT)
        time.sleep(1)
    yield {'scraper': 'nodes'}


@case('DiscoveryFails')
def damage_the_file_of_targets(scene):
    file = start_scraper(scene, [])
    file.write_text('[{')
    yield {'discovery': 'file-discovery/all'}
    file.write_text('[]')


# Requests of tasks, UDFs and sideloads


@case('RequestsFail')
def refuse_requests(scene):
    scene.start()
    sink = scene.open_sink(500)
    scene.define('post', f"stream|from()|stats(1s)|httpPost('{sink.url}')")
    scene.first.write('m v=1')
    yield {'destination': sink.url.split('/')[2]}
    sink.status = 200


@case('QueueOverflows')
def fill_the_queue_of_requests(scene):
    scene.start()
    sink = scene.open_sink()
    sink.delay = 5
    scene.define('post', f"stream|from()|httpPost('{sink.url}')")
    for _ in range(4):
        scene.first.write(f'm v="{"x" * 50000}"\n' * 100)
    yield {'task': 'post'}
    sink.delay = 0


@case('UDFUnreachable')
def kill_the_server_of_a_function(scene):
    def serve():
        code = f'import kapudf, moving_average; kapudf.serve(moving_average.MovingAverage, "{path}")'
        process = scene.enter_context(subprocess.Popen([sys.executable, '-Bc', code], cwd=ROOT / 'docs/examples/udf'))
        scene.callback(process.kill)
        return process
    path = scene.cluster.folder / 'udf'
    server = serve()
    wait_for('the socket', path.exists)
    scene.first.write_config(f'[udf.functions.average]\nsocket = "{path}"\ntimeout = "10s"\n')
    scene.start()
    scene.define('t', "stream|from()@average().field('v').size(2)")
    server.kill()
    yield {'socket': str(path)}
    serve()


@case('LoadFails_directory')
def break_a_file_of_the_load_directory(scene):
    file = scene.first.folder / 'load/rules/node.yml'
    file.parent.mkdir(parents=True)
    file.write_text('groups: [')
    edit_config(scene.first, '[load]\n  enabled = false', f'[load]\n  enabled = true\n  dir = "{file.parents[1]}"')
    scene.start()
    yield {'files': 'load directory'}
    file.write_text('groups: []')
    os.kill(scene.first.process.pid, signal.SIGHUP)


@case('LoadFails_configuration')
def break_the_configuration(scene):
    scene.start()
    edit_config(scene.first, '[logging]', '[logging')
    scene.first.kill(signal.SIGHUP)
    yield {'files': 'configuration'}
    edit_config(scene.first, '[logging', '[logging]')


@case('SideloadFails')
def break_a_file_of_sideload(scene):
    scene.start()
    folder = scene.first.folder / 'limits'
    folder.mkdir()
    scene.define('side', f"stream|from()|sideload().source('file://{folder}').order('a.json').field('limit', 1)")
    (folder / 'a.json').write_text('{')
    scene.first.request('POST', '/kapacitor/v1/sideload/reload')
    yield {'source': str(folder)}
    (folder / 'a.json').write_text('{}')
    scene.first.request('POST', '/kapacitor/v1/sideload/reload')


@case('SettingsDiffer', members=2)
def give_one_member_other_texts(scene):
    other = scene.members[1]
    other.write_config('[alert]\ndefault-texts = "classic"\n')
    scene.start()
    yield {'setting': '[alert]'}
    other.write_config()
    restart(other)


@case('ZonesDiffer', members=2)
def start_a_member_in_another_zone(scene):
    other = scene.members[1]
    command = other.command
    other.command = lambda: ['env', 'TZ=XXX-3:17', *command()]
    scene.start()
    yield {}
    other.stop()
    other.command = command
    other.start()


# Handlers


@case('HandlerFails', is_quick=True)
def refuse_an_alert(scene):
    scene.start()
    hook = scene.open_sink(403)
    scene.add_handler('t', 'hook', hook)
    scene.define('t', RULE)
    scene.first.write('m v=2')
    yield {'of': 't', 'handler': 'hook'}
    assert scene.sink.all()[0].event['id'] == 'HandlerFails{handler="hook",of="t",severity="critical"}'
    hook.status = 200
    scene.first.client('kapacitor', 'dead-letters', 'replay', 'all')


@case('DefinitionSuspect_handler')
def use_a_disabled_service(scene):
    scene.start()
    scene.first.post('/alerts/topics/t/handlers', {'id': 'chat', 'kind': 'slack'})
    yield {}
    scene.first.post('/config/slack/', {'set': {'enabled': True, 'url': scene.sink.url}})


@case('TextFails')
def name_a_missing_alert_in_a_title(scene):
    scene.start()
    hook = scene.open_sink(200)
    scene.first.post('/alerts/topics/t/handlers', {'id': 'hook', 'kind': 'post', 'options': {'url': hook.url},
                                                   'title': '{{ (index .Alerts.Resolved 0).Status }}'})
    scene.define('t', RULE)
    scene.first.write('m v=2')
    yield {'of': 't', 'handler': 'hook'}
    assert 'm:nil is CRITICAL\ntemplate: title' in wait_for('the alert is sent', hook.all)[0].event['details']
    scene.first.write('m v=0')


@case('NobodyReached')
def page_an_unknown_schedule(scene):
    scene.start()
    scene.first.post('/alerts/topics/t/handlers', {'id': 'page', 'kind': 'oncall', 'options': {'schedule': 'db'}})
    scene.define('t', RULE)
    scene.first.write('m v=2')
    yield {'of': 't', 'schedule': 'db'}
    scene.first.write('m v=0')


@case('NobodyAnswered')
def sleep_through_all_steps(scene):
    scene.start()
    scene.first.post('/oncall/people', {'id': 'ann', 'contacts': [{'kind': 'post', 'options': {'url': scene.open_sink().url}}]})
    scene.first.post('/oncall/schedules', {'id': 'db', 'steps': [{'notify': 'on-call'}, {'notify': 'everybody', 'after': '1s'}], 'rotations': [{'people': ['ann']}],
                                           'repeat': 'never'})
    scene.first.post('/alerts/topics/t/handlers', {'id': 'page', 'kind': 'oncall', 'options': {'schedule': 'db'}})
    scene.define('t', RULE)
    scene.first.write('m v=2')
    yield {'of': 't', 'schedule': 'db'}
    scene.first.write('m v=0')


@case('DefinitionSuspect_routing')
def page_only_for_production(scene):
    scene.start()
    scene.first.post('/alerts/topics/t/handlers', {'id': 'page', 'kind': 'post', 'match': '"env" == \'prod\'', 'options': {'url': scene.open_sink().url}})
    scene.define('t', RULE)
    scene.first.write('m,env=staging v=2')
    yield {}
    assert [problem['subject'] for problem in scene.list_problems('DefinitionSuspect')] == ['routing of the topic t']
    scene.first.write('m,env=staging v=0')


@case('DefinitionSuspect_silence', is_quick=True)
def silence_all_other_teams(scene):
    scene.start()
    scene.first.client('kapacitor', 'silence', 'add', '-id', 'others', '-match', 'team!=db', '1h')
    yield
    scene.first.client('kapacitor', 'silence', 'delete', 'others')


@case('CalendarFails')
def refuse_a_calendar(scene):
    scene.start()
    scene.first.post('/oncall/schedules', {'id': 'db', 'calendar': open_peer(scene, 503).url + 'secret.ics'})
    yield {'schedule': 'db'}
    assert 'secret' not in str(scene.list_problems('CalendarFails'))
    scene.first.request('DELETE', '/kapacitor/v1/oncall/schedules/db')


@case('NotMonitored', is_quick=True)
def define_no_handler(scene):
    scene.first.start()
    scene.define('t', RULE)
    yield {}
    scene.add_handler('kapacitor', 'ops', scene.sink)


# Senders


@case('ResponderUnknown', is_quick=True)
def name_an_unknown_team(scene):
    scene.start()
    scene.add_handler('alertmanager', 'ops', scene.open_sink())
    scene.first.request('POST', '/v2/alerts', {'message': 'The shop is down', 'responders': [{'name': 'Shop'}]})
    yield
    scene.add_handler('shop', 'chat', scene.open_sink())


@case('PostsExpired', is_quick=True)
def post_with_a_slow_clock(scene):
    """A resolution that is repeated with the same end is no fault."""
    def post(sender, ends):
        alert = {'labels': {'alertname': sender}, 'generatorURL': f'http://user:secret@{sender}:9090/graph', 'startsAt': '2020-01-01T00:00:00Z',
                 'endsAt': time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime(ends))}
        assert scene.first.request('POST', '/api/v2/alerts', [alert])[0] == 200
    scene.start()
    scene.add_handler('alertmanager', 'ops', scene.open_sink())
    now = time.time()
    for second in range(2):
        post('resolved', now - 600)
        post('slow', now - 600 + second)
    yield {'sender': 'slow:9090'}
    post('slow', time.time() + 600)


def send_alerts_without_memory(scene, count, description):
    scene.first.command = lambda command=scene.first.command(): ['prlimit', f'--rss={1 << 20}', *command]
    scene.start()
    scene.add_handler('alertmanager', 'ops', scene.open_sink())
    for _ in range(count):
        scene.first.request('POST', '/v2/alerts', {'message': 'The job has failed', 'description': description, 'source': 'cron'})
    yield {'sender': 'cron'}


case('TextsCut')(lambda scene: send_alerts_without_memory(scene, 1, 'x' * 10000))
case('AlertsRefused')(lambda scene: send_alerts_without_memory(scene, 101, ''))


# Routing


# The server and its files


@case('ServerCrashed')
def abort_the_server(scene):
    scene.start()
    scene.first.kill(signal.SIGABRT)
    scene.first.process.wait()
    scene.first.start()
    yield {'host': 'serverA'}
    shift_clock(scene, scene.first, 3700)  # It is reported for an hour.
    restart(scene.first)


@case('Quarantined')
def crash_twice_in_a_task(scene):
    first, armed = scene.first, scene.first.folder / 'armed'
    armed.touch()
    scene.preload(first, scene.build / 'tests/e2e/libfaults.so', f'KAP_FAULTS_ARMED={armed}')
    scene.start()
    scene.define('t', """stream|from()|where(lambda: cbrt("v") > 1.0)""")
    scene.feed('m v=666')
    for _ in range(2):
        first.process.wait(60)
        first.start(wait=False)
    yield {'work': 'task/t'}
    assert not scene.list_problems('TaskFails')
    armed.unlink()
    first.client('kapacitor-ctl', 'crash', 'retry', 'task/t')


@case('DiskFails')
@requires('namespaces')
def fill_the_disk(scene):
    folder = scene.first.folder / 'data'
    folder.mkdir()
    subprocess.run(['mount', '-t', 'tmpfs', '-o', 'size=16m', 'tmpfs', folder], check=True)
    scene.callback(subprocess.run, ['umount', '-l', folder])
    scene.start()
    with open(folder / 'ballast', 'ab', buffering=0) as ballast:
        def fill():  # The server gives back room now and then.
            ballast.write(bytes(shutil.disk_usage(folder).free))
            return scene.list_levels('DiskFails', {})
        wait_for('the disk stays full', fill, 120)
    yield {'host': 'serverA'}
    (folder / 'ballast').unlink()


@case('SyncFailed')
def fail_the_syncs(scene):
    impairment = scene.allow_impairment(scene.first, 'failing-sync')
    scene.start()
    scene.define('t', RULE)
    impairment.touch()
    scene.first.write('m v=2')
    yield {'host': 'serverA'}
    impairment.unlink()


@case('FileDamaged')
def overwrite_a_database(scene):
    """The alert outlasts a restart."""
    scene.start()
    scene.first.stop()
    (scene.first.folder / 'data/replay.db').write_bytes(b'x' * 8192)
    scene.first.start()
    yield {'host': 'serverA', 'file': 'replay.db'}
    restart(scene.first)
    time.sleep(130)
    assert scene.list_levels('FileDamaged', {}) == ['WARNING']
    shutil.rmtree(scene.first.folder / 'data/damaged')


@case('InputLogIncomplete')
def replace_the_folder_of_the_input_log(scene):
    folder = scene.first.folder / 'data/input'
    scene.start()
    shutil.rmtree(folder)
    folder.touch()
    scene.define('t', RULE)
    scene.feed('m v=0')
    yield {'host': 'serverA'}
    folder.unlink()
    folder.mkdir()


@case('LogLinesDropped')
def read_no_log(scene):
    pipe = scene.first.folder / 'pipe'
    os.mkfifo(pipe)
    reader = os.open(pipe, os.O_RDWR)
    scene.callback(os.close, reader)
    edit_config(scene.first, str(scene.first.log), str(pipe))
    edit_config(scene.first, 'log-enabled = false', 'log-enabled = true')
    scene.start()
    for _ in range(500):
        scene.first.get('/tasks')
    yield {'host': 'serverA'}
    scene.callback(scene.enter_context(subprocess.Popen(['cat'], stdin=reader, stdout=subprocess.DEVNULL)).kill)


@case('ConnectionsWait')
def allow_no_further_file(scene):
    scene.start()
    limits = resource.prlimit(scene.first.process.pid, resource.RLIMIT_NOFILE)
    resource.prlimit(scene.first.process.pid, resource.RLIMIT_NOFILE, (3, limits[1]))
    with socket.create_connection(('127.0.0.1', scene.first.http)):
        wait_for('the warning', lambda: 'lacked file descriptors' in scene.first.log.read_text())
    resource.prlimit(scene.first.process.pid, resource.RLIMIT_NOFILE, limits)
    yield {'host': 'serverA'}


@case('ShadowMode')
def start_as_a_shadow(scene):
    scene.first.command = lambda command=scene.first.command(): [*command, '-shadow']
    scene.start()
    yield {}
    del scene.first.command
    restart(scene.first)


# Access


def renew_a_certificate(scene, days):
    ca, key = self_signed(scene.first.folder)
    own = scene.first.folder / 'own.pem'

    def sign(days):
        subprocess.run(['openssl', 'x509', '-in', ca, '-signkey', key, '-days', str(days), '-out', own], check=True, capture_output=True)
    sign(90)
    shutil.copy(own, ca)
    sign(days)
    edit_config(scene.first, '[rpc]', f'[rpc]\ntls-ca = "{ca}"\ntls-cert = "{own}"\ntls-key = "{key}"')
    scene.start()
    yield {'host': 'serverA', 'key': 'rpc.tls-cert'}
    sign(90)
    scene.first.kill(signal.SIGHUP)


case('CertificateExpires')(lambda scene: renew_a_certificate(scene, 2))
case('CertificateExpired')(lambda scene: renew_a_certificate(scene, -1))


def require_logins(scene):
    """Returns the function that sends requests to the first member without the admin's token."""
    first = scene.first
    scene.start()
    first.post('/users', {'name': 'root', 'password': 'password', 'type': 'admin'})
    login = {'Authorization': 'Token root:password'}
    admin = first.post('/tokens', {'name': 'admin', 'permissions': ['admin']}, headers=login)['token']
    request = first.request
    first.request = lambda method, path, body=None, **options: request(method, path, body, {'Authorization': f'Bearer {admin}'})
    scene.enter_context(unittest.mock.patch.dict(os.environ, KAPACITOR_TOKEN=admin))
    return request


def use_a_token(scene, duration):
    """A program keeps writing with a token, until an admin extends that."""
    first, request = scene.first, require_logins(scene)
    token = first.post('/tokens', {'name': 'agents', 'permissions': ['all'], 'duration': duration})['token']
    first.write = lambda lines, **options: request('POST', '/write?db=machine', lines, {'Authorization': f'Bearer {token}'})
    scene.feed('m v=0')
    yield {'user': 'root', 'token': 'agents'}
    first.client('kapacitor', 'token', 'extend', 'agents')


case('TokenExpires')(lambda scene: use_a_token(scene, '30s'))
case('TokenRefused')(lambda scene: use_a_token(scene, '1s'))


@case('MailPasswordExposed')
@requires('namespaces')
def upgrade_with_a_mail_server_without_tls(scene):
    scene.first.write_config(scene.enter_context(LoginMailbox(add_address('192.0.2.25'))).config)
    scene.start()
    (scene.first.folder / 'data/plain-login-host').unlink()
    restart(scene.first)
    scene.first.post('/service-tests/smtp', {})
    yield {}
    scene.first.post('/config/smtp/', {'set': {'plain-login-host': '192.0.2.25'}})
    scene.first.post('/service-tests/smtp', {})


@case('PasswordRefused')
def change_the_password_of_a_writer(scene):
    first, request = scene.first, require_logins(scene)
    first.write = lambda lines, **options: request('POST', '/write?db=machine&u=root&p=password', lines)
    first.write('m v=0')
    scene.feed('m v=0')
    first.request('PATCH', '/kapacitor/v1/users/root', {'password': 'another-one'})
    yield {'user': 'root'}
    first.request('PATCH', '/kapacitor/v1/users/root', {'password': 'password'})


@case('PasswordRefused_anonymous')
def create_the_first_admin_beside_a_local_writer(scene):
    first, request = scene.first, require_logins(scene)
    first.write = lambda lines, **options: request('POST', '/write?db=machine', lines)
    scene.feed('m v=0')
    yield {'user': 'anonymous'}
    first.post('/users', {'name': 'anonymous', 'permissions': ['write_points']})


@case('TokensMissing_refused')
def write_through_a_proxy(scene):
    first = scene.first
    scene.start()
    first.post('/tokens', {'name': 'telegraf', 'permissions': ['write_points']})
    first.write = lambda lines, **options: first.request('POST', '/write?db=machine', lines, {'X-Forwarded-For': '192.0.2.7'})
    feeder = scene.feed('m v=0')
    yield {}
    first.post('/users', {'name': 'anonymous', 'permissions': ['write_points']})
    wait_for('the writer is accepted', lambda: [problem['subject'] for problem in scene.list_problems('TokensMissing')] == ['accepted'])
    feeder.stop()
    first.client('kapacitor', 'user', 'delete', 'anonymous')


@case('TokensMissing_accepted', is_quick=True)
def let_everybody_write(scene):
    scene.start()
    scene.first.post('/users', {'name': 'anonymous', 'permissions': ['write_points']})
    yield {}
    scene.first.client('kapacitor', 'user', 'delete', 'anonymous')
