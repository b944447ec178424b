"""The rows of test_outside.py: each kind of outside party, with a peer that works, and the server's work that needs it.

A run has phases. The name of the present one is in all points, alerts and responses, so a party works if that name gets through.
"""
import ctypes
import functools
import gzip
import json
import socket
import subprocess
import sys
import time
from collections.abc import Callable
from typing import NamedTuple

from cluster import ROOT, free_ports, wait_for
from outside_gates import HOST, LOSES, REFUSES, SILENT, TRICKLES, WAYS, Gate, PipeReader, Program, shut_down, start_thread
from problem_scene import edit_config
from test_calendars import weeks_of

sys.path += [str(ROOT / 'docs/examples/udf'), '/usr/lib/python3/dist-packages']  # Debian's aiosmtpd, if this is another Python
import kapudf  # noqa: E402
from aiosmtpd.controller import Controller  # noqa: E402

PHASES = BEFORE, DURING, AFTER = 'phase1', 'phase2', 'phase3'
SOURCE = "stream|from().measurement('m')"
# Each phase has one event.
RULE = f'''{SOURCE}|alert().warn(lambda: TRUE).crit(lambda: "phase" == '{DURING}').stateChangesOnly()
    .message('{{{{ index .Fields "phase" }}}}')'''
LOCAL = REFUSES, SILENT, TRICKLES
ONE_WAY = REFUSES, LOSES  # The protocol has no response.


class Party(NamedTuple):
    gate: object
    problem: str  # a pattern for "NAME: text"
    read_work: Callable[[], object]  # its text has the phases that got through
    ways: tuple[str, ...] = WAYS
    prompt: Callable[[], object] = lambda: None  # asks for work that the server does not begin by itself, once in each phase
    is_slow: bool = False  # Its problem needs half a minute or more to begin or to end.


PARTIES = {}


def party(set_up):
    """Registers a function that gets a Site before its server starts, and returns a Party."""
    PARTIES[set_up.__name__.removeprefix('set_up_')] = set_up
    return set_up


def add_handler(site, name, gate, kind, options):
    """It has an alert of its own, because a refusal is no problem while another handler may accept the alert."""
    site.add_task(name, f"{RULE}.id('{name}').topic('{name}')")
    site.definitions.append((f'/alerts/topics/{name}/handlers', {'id': name, 'kind': kind, 'options': options}))
    return Party(gate, f'HandlerFails: handler {name} ', lambda: gate.passed)


def serve_connections(site, serve):
    def accept():
        while True:
            start_thread(serve, listener.accept()[0])
    listener = socket.create_server(('127.0.0.1', 0))
    site.callback(shut_down, listener)
    start_thread(accept)
    return listener.getsockname()[1]


def read_all(connection):
    with connection:
        while connection.recv(65536):
            pass


# Handlers


@party
def set_up_http_handler(site):
    gate, url = site.open_http_gate(lambda _: 200)
    return add_handler(site, 'hook', gate, 'post', {'url': url})


@party
def set_up_mail(site):
    server = Controller(object(), '127.0.0.1', *free_ports(1), server_hostname='mail', ready_timeout=30)
    server.start()
    site.callback(server.stop)
    site.configure('[smtp]', {'host': site.host, 'port': server.port, 'from': 'kap@example.org'})
    return add_handler(site, 'mail', Gate(server.port), 'smtp', {'to': ['ops@example.org']})


@party
def set_up_tcp(site):
    gate = Gate(serve_connections(site, read_all))
    return add_handler(site, 'tcp', gate, 'tcp', {'address': f'{site.host}:{gate.port}'})._replace(ways=ONE_WAY)


@party
def set_up_mqtt(site):
    (port,), config, log = free_ports(1), site.first.folder / 'mosquitto.conf', site.first.folder / 'mosquitto.log'
    config.write_text(f'user root\nlistener {port} 127.0.0.1\nallow_anonymous true\nlog_dest file {log}\n')
    site.callback(site.enter_context(subprocess.Popen(['mosquitto', '-c', config])).kill)
    wait_for('Mosquitto runs', lambda: log.exists() and ' running' in log.read_text())
    site.configure('[[mqtt]]', {'default': True, 'url': f'tcp://{site.host}:{port}'})
    return add_handler(site, 'mqtt', Gate(port), 'mqtt', {'topic': 'alerts', 'qos': 1})


@party
def set_up_kafka(site):
    """The mock cluster of librdkafka. The gate puts its own address into the metadata."""
    def call(name, *args):
        function = getattr(ctypes.CDLL('librdkafka.so.1'), f'rd_kafka_{name}')
        function.restype = ctypes.c_void_p
        return ctypes.c_void_p(function(*args))
    cluster = call('mock_cluster_new', call('new', 0, None, None, ctypes.c_size_t(0)), 1)
    port = int(ctypes.string_at(call('mock_cluster_bootstraps', cluster)).split(b':')[1])
    site.configure('[[kafka]]', {'brokers': [f'{site.host}:{port}']})
    return add_handler(site, 'kafka', Gate(port, None, lambda data: data.replace(b'127.0.0.1', HOST.encode())), 'kafka', {'topic': 'alerts'})


@party
def set_up_exec(site):
    program = Program(site.first.folder)
    options = {'prog': '/bin/sh', 'args': ['-c', program.SCRIPT, 'sh', str(program.folder)]}
    return add_handler(site, 'exec', program, 'exec', options)._replace(ways=LOCAL, read_work=program.output.read_text)


@party
def set_up_resolver(site):
    """Traps go to a name, which is looked up for each."""
    def receive():
        while trap := receiver.recv(65536):
            traps.append(trap)
    traps, receiver = [], socket.socket(type=socket.SOCK_DGRAM)
    receiver.bind((HOST, 162))
    site.callback(shut_down, receiver)
    start_thread(receive)
    site.configure('[snmptrap]', {'addr': 'traps.test:162'})
    options = {'trap-oid': '1.1.1', 'data-list': [{'oid': '1.1.1.2', 'type': 's', 'value': '{{ .Message }}'}]}
    return add_handler(site, 'traps', site.name_server, 'snmptrap', options)._replace(ways=(REFUSES, SILENT, LOSES), read_work=lambda: traps)


# Tasks


def answer_query(site, _):
    series = {'name': 'm', 'columns': ['time', 'phase', 'at'], 'values': [[time.strftime('%FT%TZ', time.gmtime()), site.phase, time.time()]]}
    return 200, json.dumps({'results': [{'statement_id': 0, 'series': [series]}]}).encode()


def add_store(site, name, url):
    site.configure('[[influxdb]]', {'name': name, 'default': name == 'batch', 'urls': [url], 'disable-subscriptions': True})


def add_batch_task(site, name, url):
    add_store(site, name, url)
    return site.add_task(name, f"batch|query('SELECT * FROM machine.autogen.m').cluster('{name}').period(1s).every(1s)")


@party
def set_up_http_post(site):
    gate, url = site.open_http_gate(lambda _: 200)
    site.add_task('post', f"{SOURCE}|httpPost('{url}')")
    return Party(gate, f'RequestsFail: .*:{gate.port}', lambda: gate.passed, is_slow=True)


@party
def set_up_query(site):
    gate, url = site.open_http_gate(functools.partial(answer_query, site))
    return Party(gate, 'StoreFails: InfluxDB queried ', add_batch_task(site, 'queried', url))


@party
def set_up_influxdb_out(site):
    def write(request):
        bodies.append(gzip.decompress(request.body) if request.headers['Content-Encoding'] else request.body)
        return 204
    bodies = []
    gate, url = site.open_http_gate(write)
    add_store(site, 'written', url)
    site.add_task('out', f"var m = {SOURCE}\nm|influxDBOut().cluster('written').database('out').flushInterval(1s)\nm")
    return Party(gate, 'OutputWaits: .*InfluxDB written', lambda: bodies, is_slow=True)


@party
def set_up_sideload(site):
    def reload():
        is_failing = site.phase == DURING
        wait_for('a reload', lambda: site.first.request('POST', '/kapacitor/v1/sideload/reload', timeout=60)[0] < 300 or is_failing, 60, 1)
    gate, url = site.open_http_gate(lambda _: (200, json.dumps({'all': {'phase': site.phase}}).encode()))
    read = site.add_task('side', f"{SOURCE}|delete().field('phase')|sideload().source('{url}').order('all').field('phase', '')")
    return Party(gate, f'SideloadFails: .*:{gate.port}|TaskFails: task side ', read, prompt=reload)


@party
def set_up_udf(site):
    class Echo(kapudf.Function):
        def point(self, point):
            self.send(point)
    gate = Gate(serve_connections(site, functools.partial(kapudf.run_at, Echo)), site.cluster.folder / 'udf')
    site.sections.append(f'[udf.functions.echo]\nsocket = "{gate.path}"\ntimeout = "8s"')
    return Party(gate, f'TaskFails: task udf |UDFUnreachable: .*{gate.path}', site.add_task('udf', f'{SOURCE}@echo()'), LOCAL)


# Scrapers, calendars and the log


def add_scraper(site, name, service, settings):
    site.configure(f'[[{service}]]', {'id': name, **settings})
    site.configure('[[scraper]]', {'name': name, 'db': 'machine', 'rp': 'autogen', 'scrape-interval': '2s',
                                   'discoverer-service': service, 'discoverer-id': name})
    return site.add_task(name, f"stream|from().measurement('{name}')")


@party
def set_up_scrape(site):
    gate, _ = site.open_http_gate(lambda _: (200, f'scraped{{phase="{site.phase}"}} 1\n'.encode()))
    return Party(gate, 'ScraperFails: .*scraped', add_scraper(site, 'scraped', 'static-discovery', {'targets': [f'{site.host}:{gate.port}']}))


@party
def set_up_discovery(site):
    """Each phase has another target."""
    ports = {phase: site.open_endpoint(lambda _, p=phase: (200, f'found{{phase="{p}"}} 1\n'.encode())).port for phase in PHASES}
    gate, url = site.open_http_gate(lambda _: (200, json.dumps({'apps': [{'tasks': [{'host': '127.0.0.1', 'ports': [ports[site.phase]]}]}]}).encode()))
    read = add_scraper(site, 'found', 'marathon', {'servers': [url], 'refresh-interval': '1s', 'timeout': '5s'})
    return Party(gate, 'DiscoveryFails: .*marathon/found', read)


@party
def set_up_calendar(site):
    """Each phase has another person on call. A changed schedule is read at once. The server must retry it by itself."""
    def change_schedule():
        if site.phase != AFTER:
            site.first.post('/oncall/schedules', {'id': 'db', 'calendar': url, 'user-agent': site.phase})
    gate, url = site.open_http_gate(lambda _: (200, weeks_of(site.phase).encode()))
    site.definitions += [('/oncall/people', {'id': phase, 'contacts': [{'kind': 'post', 'options': {'url': site.sink.url}}]}) for phase in PHASES]
    return Party(gate, 'CalendarFails: .*schedule db ', lambda: [s['on-call'] for s in site.first.get('/oncall')['schedules']],
                 prompt=change_schedule, is_slow=True)


@party
def set_up_log(site):
    """The requests of the failure fill the pipe."""
    def send_requests():
        for _ in range(100 if site.phase == DURING else 0):
            site.first.get(f'/tasks?pattern={"x" * 1000}')
    reader = PipeReader(site.first.folder / 'pipe', site.first.log)
    edit_config(site.first, str(reader.file), str(reader.pipe))
    edit_config(site.first, 'log-enabled = false', 'log-enabled = true')
    site.add_task('log', f'{SOURCE}|log()')
    return Party(reader, 'LogLinesDropped: ', reader.file.read_bytes, LOCAL, send_requests, is_slow=True)
