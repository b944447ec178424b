"""Real members for tests and for the walk-through: processes, a feeder of live metrics and an HTTP sink.

Everything listens on 127.0.0.1 and lives below one temporary folder; whatever was started here is stopped here.
"""
import base64
import collections
import fcntl
import http.client
import json
import os
import pathlib
import pty
import random
import re
import signal
import socket
import subprocess
import tempfile
import threading
import time
import urllib.parse

import evidence
from endpoint import Endpoint
from sanitizers import has_sanitizers

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
HANG = '|where(lambda: cbrt("v") > -1.0)'  # see Member.plant_hang()
SOAK = bool(os.environ.get('KAP_SOAK'))
SEED = int(os.environ.get('KAP_SEED') or (random.SystemRandom().randrange(1 << 32) if SOAK else 1))
SERVERS = ROOT / os.environ.get('KAP_SERVERS', 'build/servers')  # scripts/install-packages unpacks them
os.environ['PATH'] = f'{SERVERS}/usr/bin:{SERVERS}/usr/sbin:{os.environ["PATH"]}'


def soak_only(test):
    """Marks a test or a class that exists only with KAP_SOAK=1. It is not skipped, because a skipped test fails the check."""
    return test if SOAK else None


def requires(*features):
    """Marks a test or a class that not every machine can run. tests/features.py has the names."""
    def mark(test):
        if test:  # None: soak_only has removed it
            test.features = features
        return test
    return mark


def make_random():
    """Returns a generator for a random test, and prints how to repeat its numbers. Only a soak uses a fresh seed by default."""
    print(f'repeat with KAP_SEED={SEED}', flush=True)
    return random.Random(SEED)


class Failed(Exception):
    """Something that had to hold did not."""


def free_ports(count):
    """Ports that are free for TCP and UDP, and given to no other test for long: tests run side by side, and a server takes its
    ports a while after they were chosen. Below those that the kernel gives to connections."""
    first, end = 10000, 32000
    ports = []
    with open(pathlib.Path(tempfile.gettempdir()) / f'kapacitor-test-ports-{os.getuid()}', 'a+') as last:
        fcntl.flock(last, fcntl.LOCK_EX)
        last.seek(0)
        port = int(last.read() or random.SystemRandom().randrange(first, end))
        while len(ports) < count:
            port = port + 1 if port + 1 < end else first
            with socket.socket() as tcp, socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as udp:
                try:
                    tcp.bind(('127.0.0.1', port))
                    udp.bind(('127.0.0.1', port))
                except OSError:
                    continue
            ports.append(port)
        last.truncate(0)
        last.write(str(port))
    return ports


def relax_limit(seconds):
    """A short limit applies only in `make soak`, because `make check` keeps all processors busy. The relaxed one is still below
    the server's timeouts of 30 s: several tests prove that it does not wait for those."""
    return seconds if SOAK else max(seconds, 25)


def wait_for(what, condition, seconds=15.0, every=None):
    """Polls until the condition gives something true, which is returned. What a member does not know yet, it refuses.
    Without `every` the pauses grow, because most polls of a long wait are requests that find nothing."""
    seconds = relax_limit(seconds)
    began = time.monotonic()
    while True:
        refused = ''
        try:
            found = condition()
        except Failed as e:
            found, refused = None, f' ({e})'
        if found:
            return found
        waited = time.monotonic() - began
        if waited > seconds:
            raise Failed(f'{what}: not within {seconds:g} s{refused}')
        time.sleep(min(0.05 + waited / 5, 0.25) if every is None else every)


def wait_equal(what, read, expected, seconds=15.0):
    """Polls until `read` returns the expected value. A failure shows the last value that it has returned."""
    def is_equal():
        if (found := read()) != expected:
            raise Failed(f'expected {expected!r}, found {found!r}')
        return True
    wait_for(what, is_equal, seconds)


def self_signed(folder):
    """A certificate for 127.0.0.1 and its key, as PEM files."""
    certificate, key = pathlib.Path(folder) / 'cert.pem', pathlib.Path(folder) / 'key.pem'
    subprocess.run(['openssl', 'req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes', '-days', '2',
                    '-subj', '/CN=test', '-addext', 'subjectAltName=IP:127.0.0.1', '-keyout', key, '-out', certificate],
                   check=True, capture_output=True)
    return certificate, key


def require_preloaded_libraries(command):
    """Fails if the command preloads a library that does not exist. The loader would only warn, so the test would run without its fault."""
    for word in map(str, command):
        name, _, libraries = word.partition('=')
        if name != 'LD_PRELOAD':
            continue
        for library in libraries.replace(':', ' ').split():
            if not os.path.exists(library):
                raise Failed(f'{library} does not exist. The build target for-check makes the libraries in tests/e2e.')


class Member:
    """One kapacitord process with its own folder, ports and hostname."""
    login = ''  # USER:PASSWORD for its requests and clients, which need one once the site has an admin

    def __init__(self, build, folder, hostname, config='', ports=None):
        self.build, self.hostname = pathlib.Path(build).resolve(), hostname
        self.folder = pathlib.Path(folder) / hostname
        self.folder.mkdir(parents=True, exist_ok=True)
        evidence.note_server(self.folder)
        self.gossip, self.rpc, self.http = ports or free_ports(3)
        self.config = self.folder / 'kapacitor.conf'
        self.log = self.folder / 'kapacitord.log'
        self.process = None
        self.write_config(config)

    def write_config(self, extra=''):
        """`extra` is TOML appended after the sections that every member needs."""
        self.config.write_text(f'''hostname = "{self.hostname}"
data_dir = "{self.folder}/data"

[http]
  bind-address = "127.0.0.1:{self.http}"
  log-enabled = false

[cluster]
  bind-address = "127.0.0.1:{self.gossip}"
  advertise-address = "127.0.0.1:{self.gossip}"

[rpc]
  bind-address = "127.0.0.1:{self.rpc}"
  advertise-address = "127.0.0.1:{self.rpc}"

[storage]
  boltdb = "{self.folder}/data/kapacitor.db"

[replay]
  dir = "{self.folder}/data/replay"

[load]
  enabled = false

[logging]
  file = "{self.log}"
  level = "INFO"

[[influxdb]]
  enabled = false
  default = true
  name = "default"
{extra}''')

    def set_influxdb(self, sections):
        """Replaces the disabled [[influxdb]] of the configuration, and all that follows it."""
        text = self.config.read_text()
        self.config.write_text(text[:text.index('[[influxdb]]')] + sections)

    def set_task_redundancy(self, count):
        """Writes are forwarded then, and a member refuses them after a join or a stall. write() repeats them, as clients do."""
        settings = f'[cluster]\n  task-redundancy = {count}\n'
        self.config.write_text(self.config.read_text().replace('[cluster]\n', settings))
        self.repeats_refused_writes = True

    repeats_refused_writes = False
    tls = None  # an SSL context: the member uses HTTPS

    @property
    def url(self):
        return f'http{"s" if self.tls else ""}://127.0.0.1:{self.http}'

    def connect(self, timeout):
        if self.tls:
            return http.client.HTTPSConnection(self.http_host, self.http, timeout=timeout, context=self.tls)
        return http.client.HTTPConnection(self.http_host, self.http, timeout=timeout)

    @property
    def rpc_address(self):
        return f'127.0.0.1:{self.rpc}'

    http_host = '127.0.0.1'

    def command(self):
        return [self.build / 'cmd/kapacitord', '-config', self.config]

    def preload(self, library, *variables):
        """Makes the server load the library, and sets these variables of its environment, from its next start on."""
        command = ['env', f'LD_PRELOAD={library}', *variables,
                   f'ASAN_OPTIONS={os.environ.get("ASAN_OPTIONS", "")}:verify_asan_link_order=0', *self.command()]
        self.command = lambda: command

    def plant_hang(self):
        """Call it before the start. The server then hangs at the markers of faults.c, such as a point with v=667 at the nodes HANG,
        until the returned file is deleted."""
        armed = self.folder / 'armed'
        armed.touch()
        self.preload(self.build.resolve() / 'tests/e2e/libfaults.so', f'KAP_FAULTS_ARMED={armed}')
        return armed

    def start(self, wait=True):
        command, is_new = self.command(), not self.log.exists()
        require_preloaded_libraries(command)
        stderr = open(self.folder / 'stderr.log', 'ab')
        self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=stderr, stderr=stderr)
        stderr.close()
        if wait:
            wait_for(f'{self.hostname} answers', self.answers)
        if wait and is_new and re.search(r'\[load\]\s+enabled *= *true', self.config.read_text()):
            wait_for(f'{self.hostname} has read its files', lambda: 'applies its configuration' not in self.request('GET', '/ready')[1])
        return self

    def answers(self):
        if self.process.poll() is not None:
            raise Failed(f'{self.hostname} ended with {self.process.returncode}:\n{self.tail()}')
        try:
            return self.request('GET', '/kapacitor/v1/ping')[0] in (204, 401)  # 401: with users
        except OSError:
            return False

    def tail(self, lines=15):
        text = ''
        for file in (self.log, self.folder / 'stderr.log'):
            if file.exists():
                text += ''.join(file.read_text(errors='replace').splitlines(True)[-lines:])
        return text

    def request(self, method, path, body=None, headers=None, timeout=relax_limit(10)):
        """Status and body; JSON objects are sent as such."""
        if isinstance(body, (dict, list)):
            body = json.dumps(body)
        login = {'Authorization': 'Basic ' + base64.b64encode(self.login.encode()).decode()} if self.login else {}
        connection = self.connect(timeout)
        try:
            connection.request(method, path, body, login | (headers or {}))
            answer = connection.getresponse()
            return answer.status, answer.read().decode(errors='replace')
        finally:
            connection.close()

    def get(self, path):
        status, body = self.request('GET', '/kapacitor/v1' + path)
        if status != 200:
            raise Failed(f'GET {path} on {self.hostname}: {status} {body}')
        return json.loads(body)

    def post(self, path, body, **options):
        status, answer = self.request('POST', '/kapacitor/v1' + path, body, **options)
        if status not in (200, 201, 204):
            raise Failed(f'POST {path} on {self.hostname}: {status} {answer}')
        return json.loads(answer) if answer.strip() else None

    def define(self, task, script, kind='stream', db='machine', rp='autogen', status='enabled'):
        """Creates a task that reads the database to which write() writes by default, and returns the server's description of it."""
        return self.post('/tasks', {'id': task, 'type': kind, 'dbrps': [{'db': db, 'rp': rp}], 'script': script, 'status': status})

    def write(self, lines, db='machine', rp='autogen', precision='n'):
        """As clients do, it repeats a write of which nothing was taken because the tasks are behind."""
        def send():
            answer = self.request('POST', f'/kapacitor/v1/write?db={db}&rp={rp}&precision={precision}', lines)
            return None if self.repeats_refused_writes and answer[0] == 503 and 'try another one' in answer[1] else answer
        for _ in range(8):
            status, body = wait_for(f'{self.hostname} accepts a forwarded write', send)
            if status != 503 or 'the tasks are behind' not in str(body):
                break
        if status != 204:
            raise Failed(f'write to {self.hostname}: {status} {body}')

    def client(self, program, *args, check=True):
        """Runs a client program against this member: exit code, standard output and error together."""
        url = self.url.replace('//', f'//{urllib.parse.quote(self.login, safe=":")}@') if self.login else self.url
        done = subprocess.run([self.build / 'cmd' / program, '-url', url, *args], capture_output=True,
                              text=True, timeout=60, stdin=subprocess.DEVNULL)
        if check and done.returncode != 0:
            raise Failed(f'{program} {" ".join(map(str, args))}: exit {done.returncode}: {done.stdout}{done.stderr}')
        return done.returncode, done.stdout + done.stderr

    def client_on_terminal(self, *args):
        """Runs `kapacitor` against this member with a terminal as its standard output, and returns that output."""
        master, slave = pty.openpty()
        with open(master, 'rb', buffering=0) as screen, open(slave, 'wb', buffering=0) as terminal:
            subprocess.run([self.build / 'cmd/kapacitor', '-url', self.url, *args], stdout=terminal, timeout=60, check=True)
            terminal.write(b'END')
            shown = b''
            while not shown.endswith(b'END'):
                shown += screen.read(65536)
        return shown.removesuffix(b'END').decode()

    def stats(self, name):
        """The values of one row of /debug/vars."""
        return next(s['values'] for s in self.get('/debug/vars')['kapacitor'].values() if s['name'] == name)

    def running(self):
        """IDs of the tasks that run on this member itself. For other tasks GET /tasks has the answer of another member."""
        try:
            stats = self.get('/debug/vars')['kapacitor']
        except (OSError, Failed):
            return set()
        return {s['tags']['task'] for s in stats.values() if s['name'] == 'nodes'}

    def cluster(self):
        return self.get('/cluster')

    def statuses(self):
        return {m['id']: m['status'] for m in self.cluster()['members']}

    @property
    def member_id(self):
        return self.cluster()['local-member-id']

    def kill(self, sig=signal.SIGKILL):
        self.process.send_signal(sig)
        if sig in (signal.SIGKILL, signal.SIGTERM):
            self.process.wait(timeout=20)

    def stop(self):
        """SIGTERM; the exit code (SIGKILL if it does not end in time)."""
        if self.process is None or self.process.poll() is not None:
            code = self.process.returncode if self.process else 0
            if code not in (0, -signal.SIGKILL):
                print(f'--- {self.hostname} had ended with {code}\n{self.tail(60)}', flush=True)
            return code
        self.process.terminate()
        try:
            return self.process.wait(timeout=relax_limit(10))
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
            return -signal.SIGKILL


class Cluster:
    """Members below one temporary folder, as a context manager that stops them and removes the folder."""
    ends_by_kill = False  # Saves the time of the last stops. See search_leaks_once() for the exception.
    has_searched_leaks = False  # in this process

    def __init__(self, build, names=('serverA', 'serverB', 'serverC'), config=''):
        self.build, self.folder = build, pathlib.Path(tempfile.mkdtemp(prefix='kapacitor-e2e-'))
        self.members = [Member(build, self.folder, name, config) for name in names]

    def __enter__(self):
        return self

    def start(self):
        for member in self.members:
            member.start()
        return self

    def join(self):
        """Adds all members to the first one's cluster and waits until each sees all alive."""
        for other in self.members[1:]:
            self.members[0].post('/cluster/members', {'rpc-address': other.rpc_address}, timeout=60)
        self.wait_alive()
        return self

    def log_in(self, login):
        """Makes later requests to all members use USER:PASSWORD, or with '' no login."""
        for member in self.members:
            member.login = login

    def wait_alive(self, members=None, seconds=15):
        members = members or self.members
        for member in members:
            wait_for(f'{member.hostname} sees {len(members)} alive',
                     lambda m=member: list(m.statuses().values()) == ['alive'] * len(members), seconds)

    def search_leaks_once(self):
        """A server searches for leaks only when it stops normally, which takes time. So each process of tests stops one server
        with sanitizers in this way: the first one that is still running at the end of its test."""
        running = [member for member in self.members if member.process and member.process.poll() is None]
        if Cluster.has_searched_leaks or not running or not has_sanitizers(running[0].build):
            return
        Cluster.has_searched_leaks = True
        for member in running:
            member.kill(signal.SIGCONT)  # A suspended member would delay the stop.
        running[0].stop()

    def __exit__(self, kind, value, trace):
        if kind is not None and not issubclass(kind, KeyboardInterrupt) and not evidence.is_test_running:
            for member in self.members:
                print(f'--- {member.hostname}\n{member.tail()}', flush=True)
        self.search_leaks_once()
        for member in self.members:
            if self.ends_by_kill and member.process:
                member.kill()
            member.stop()
        evidence.remove_folder(self.folder)


def wait_delivered(members):
    """An endpoint has an event before the members know it. A kill in between repeats the delivery, as the manual says."""
    for member in members:
        wait_for(f'{member.hostname} has no pending delivery', lambda m=member: m.stats('kapacitor_alerts')['pending'] == 0)


def wait_stored(members):
    """Events, states and the ends of deliveries reach the disk in the background. A kill after this call loses none of them."""
    for member in members:
        wait_for(f'{member.hostname} has stored its alerts', lambda m=member: m.stats('kapacitor_alerts')['outbox_behind'] == 0)


def define_on_each(members, prefix, define):
    """With one replica of each task: calls define(id) until each member runs one of the new tasks. Returns their IDs."""
    names, owners = [], set()
    while len(owners) < len(members):
        names.append(f'{prefix}{len(names)}')
        define(names[-1])
        owners.update(wait_for('the task runs', lambda: [m for m in members if names[-1] in m.running()], 30))
    return names


def wait_one_view(members, seconds=30):
    """One member leads and the others have joined it, so they have exchanged what they did apart."""
    def is_one():
        stats = [member.stats('kapacitor_alerts') for member in members]
        return len({s['view'] for s in stats}) == 1 and sum(s['leads'] for s in stats) == 1
    wait_for('the members have one view', is_one, seconds)


def wait_settled(members):
    """Completes the proof that nothing else is sent, after a marker event has arrived whose point was written to each member.
    Events with other IDs may arrive later than the marker, and so may a copy that a slower replica raises."""
    for member in members:
        wait_for(f'{member.hostname} has processed its input', lambda m=member: m.stats('engine')['queued_bytes'] == 0)
        wait_for(f'{member.hostname} holds no event', lambda m=member: m.stats('kapacitor_alerts')['held'] == 0)
    wait_delivered(members)


def wait_probes(members, count):
    """Each member has probed others that often, which is how gossip would find a failure."""
    for member, before in [(m, m.stats('kapacitor_cluster')['probes']) for m in members]:
        wait_for(f'{member.hostname} probes', lambda m=member, n=before + count: m.stats('kapacitor_cluster')['probes'] >= n, 30)


def kill_together(members):
    """As a power failure does. A member that outlived another would take over, and repeat the deliveries in progress."""
    for member in members:
        member.kill(signal.SIGSTOP)
    for member in members:
        member.kill()


Delivery = collections.namedtuple('Delivery', 'at member key event')


class Sink(Endpoint):
    """An HTTP endpoint that records what is posted to it. `status` and `delay` may be changed while it runs."""

    def __init__(self, on_delivery=None, host='127.0.0.1'):
        self.deliveries, self.status, self.delay = [], 200, 0.0
        self.lock = threading.Lock()
        self.on_delivery = on_delivery
        super().__init__(self.receive, host)

    def receive(self, request):
        if request.method != 'POST':
            return 501
        member, event = request.headers.get('X-Kapacitor-Member', ''), json.loads(request.body)
        status = self.status if self.admits(member, event) else 503
        if self.delay:
            time.sleep(self.delay)
        if status // 100 == 2:
            self.record(Delivery(time.time(), member, request.headers.get('Idempotency-Key', ''), event))
        return None if self.loses_answer() else status

    def admits(self, member, event):
        """Whether what this member sends is taken; else it gets a 503."""
        return True

    def loses_answer(self):
        """Whether to hang up instead of answering."""
        return False

    def record(self, delivery):
        with self.lock:
            self.deliveries.append(delivery)
        if self.on_delivery:
            self.on_delivery(delivery)

    def all(self):
        with self.lock:
            return list(self.deliveries)


def identity(delivery):
    """What makes an event itself at the sink: its ID, data time and level."""
    e = delivery.event
    return e['id'], e['time'], e['level']


def duplicates(deliveries):
    return {k: n for k, n in collections.Counter(map(identity, deliveries)).items() if n > 1}


class Machine:
    """Live metrics of this machine from /proc, as line protocol."""

    def __init__(self):
        self.host = socket.gethostname()
        self.cpus = self.read_cpus()

    @staticmethod
    def read_cpus():
        cpus = {}
        for line in pathlib.Path('/proc/stat').read_text().splitlines():
            if line.startswith('cpu') and line[3] != ' ':
                name, *ticks = line.split()
                ticks = [int(t) for t in ticks]
                cpus[name] = (sum(ticks[:8]), ticks[3] + ticks[4])
        return cpus

    def cpu_lines(self, now):
        before, self.cpus = self.cpus, self.read_cpus()
        for name, (total, idle) in self.cpus.items():
            total -= before.get(name, (0, 0))[0]
            idle -= before.get(name, (0, 0))[1]
            if total > 0:
                yield f'cpu,host={self.host},cpu={name} usage_idle={100 * idle / total:.2f} {now}'

    def lines(self):
        now = time.time_ns()
        out = list(self.cpu_lines(now))
        mem = dict(line.split(':') for line in pathlib.Path('/proc/meminfo').read_text().splitlines())
        kb = {k: int(v.split()[0]) for k, v in mem.items()}
        used = 100 * (1 - kb['MemAvailable'] / kb['MemTotal'])
        out.append(f'mem,host={self.host} used_percent={used:.3f},available={kb["MemAvailable"] * 1024}i {now}')
        load = pathlib.Path('/proc/loadavg').read_text().split()
        running, total = load[3].split('/')
        out.append(f'system,host={self.host} load1={load[0]},load5={load[1]} {now}')
        out.append(f'processes,host={self.host} running={running}i,total={total}i {now}')
        disk = os.statvfs('/')
        out.append(f'disk,host={self.host},path=/ used_percent={100 * (1 - disk.f_bavail / disk.f_blocks):.3f} {now}')
        for line in pathlib.Path('/proc/net/dev').read_text().splitlines()[2:]:
            name, values = line.split(':')
            v = values.split()
            out.append(f'net,host={self.host},interface={name.strip()} bytes_recv={v[0]}i,bytes_sent={v[8]}i {now}')
        return '\n'.join(out) + '\n'


class Feeder:
    """Sends the same lines to every member, several times a second, as one that writes to all does."""

    def __init__(self, members, lines, every=0.25):
        self.members, self.lines, self.every = members, lines, every
        self.sent, self.stopped = 0, threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def run(self):
        while not self.stopped.wait(self.every):
            text = self.lines()
            for member in self.members:
                try:
                    member.write(text)
                except (OSError, Failed, http.client.HTTPException):
                    pass  # a member that is down misses data, as it would in the field
            self.sent += text.count('\n')

    def stop(self):
        self.stopped.set()
        self.thread.join()
