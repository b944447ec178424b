"""The work that all stacks get: hosts with 100 series each, as remote write requests, and 20 rules in both languages."""
import ctypes
import math
import struct

INTERVAL = 10           # seconds between two samples of a series
HOSTS, HOSTS_PER_REQUEST = 1000, 10
STANDING = 20           # the last hosts are too hot and too busy from the first sample to the last
PROBES = 900            # the first hosts have one episode each, in which queue_depth is too high

Series = tuple[str, dict[str, str], str, float]     # name, labels, kind, size
Rule = tuple[str, str, str]                         # PromQL; TICKscript up to the value; its condition


def host(i: int) -> str:
    return f'host{i:04}'


def series_of(is_standing: bool, is_loaded: bool) -> list[Series]:
    """The series of one host. A counter grows by `size` a second, and a gauge moves around `size`."""
    out: list[Series] = [
           ('queue_depth', {}, 'probe', 5), ('up', {}, 'fixed', 1), ('node_load1', {}, 'gauge', 30 if is_loaded else 2),
           ('node_hwmon_temp_celsius', {}, 'gauge', 95 if is_standing else 50), ('node_timex_offset_seconds', {}, 'gauge', .001),
           ('node_procs_blocked', {}, 'gauge', 1), ('node_vmstat_oom_kill', {}, 'fixed', 0),
           ('node_filefd_allocated', {}, 'gauge', 4e3), ('node_filefd_maximum', {}, 'fixed', 1e6),
           ('node_memory_MemAvailable_bytes', {}, 'gauge', 8e9), ('node_memory_MemTotal_bytes', {}, 'fixed', 16e9),
           ('node_memory_SwapFree_bytes', {}, 'gauge', 1.5e9), ('node_memory_SwapTotal_bytes', {}, 'fixed', 2e9)]
    modes = {'idle': .05 if is_standing else .7, 'user': .85 if is_standing else .2, 'system': .05, 'iowait': .01, 'steal': .01,
             'irq': .01, 'softirq': .01, 'nice': .01}
    out += [('node_cpu_seconds_total', {'cpu': str(c), 'mode': m}, 'counter', r) for c in range(4) for m, r in modes.items()]
    for mount in ('/', '/var', '/data'):
        labels = {'mountpoint': mount, 'fstype': 'ext4'}
        out += [('node_filesystem_avail_bytes', labels, 'gauge', 5e10), ('node_filesystem_size_bytes', labels, 'fixed', 1e11),
                ('node_filesystem_files_free', labels, 'gauge', 5e6), ('node_filesystem_files', labels, 'fixed', 6e6)]
    for device in ('sda', 'sdb'):
        out += [(f'node_disk_{n}_total', {'device': device}, 'counter', r)
                for n, r in (('io_time_seconds', .1), ('read_bytes', 1e6), ('written_bytes', 2e6))]
    for device in ('eth0', 'eth1'):
        out += [(f'node_network_{n}_total', {'device': device}, 'counter', r)
                for n, r in (('receive_errs', 0), ('receive_packets', 900), ('receive_bytes', 1e6), ('transmit_bytes', 1e6))]
    out += [('http_requests_total', {'handler': h, 'code': c}, 'counter', r)
            for h in ('/', '/cart', '/pay', '/search') for c, r in (('200', 50), ('404', 1), ('500', .1))]
    out += [('http_request_duration_seconds_bucket', {'le': le}, 'counter', r) for le, r in
            (('0.01', 20), ('0.05', 90), ('0.1', 150), ('0.25', 190), ('0.5', 200), ('1', 203), ('5', 204), ('+Inf', 204.4))]
    return out + [(f'app_unused_{i}', {}, 'gauge', 100) for i in range(100 - len(out))]


def varint(n: int) -> bytes:
    out = bytearray()
    while n > 127:
        out.append(n & 127 | 128)
        n >>= 7
    return bytes(out) + bytes([n])


def field(number: int, data: bytes) -> bytes:
    return bytes([number << 3 | 2]) + varint(len(data)) + data


_snappy = ctypes.CDLL('libsnappy.so.1')


def snappy(data: bytes) -> bytes:
    size = ctypes.c_size_t(32 + len(data) * 7 // 6)
    out = ctypes.create_string_buffer(size.value)
    _snappy.snappy_compress(data, ctypes.c_size_t(len(data)), out, ctypes.byref(size))
    return ctypes.string_at(out, size.value)


class Fleet:
    """Request n has the hosts of slot n % slots, with the time begin + n * step: scrapes are spread over the interval.

    loaded: the standing hosts have a high load too. light: all but 40 hosts have only queue_depth."""

    def __init__(self, begin: float, loaded: bool, light: bool) -> None:
        self.slots, self.begin = HOSTS // HOSTS_PER_REQUEST, begin
        self.step = INTERVAL / self.slots
        self.standing = [host(i) for i in range(HOSTS - STANDING, HOSTS)]
        self.offending: dict[int, int] = {}     # host number: samples that are still to be too high
        self.series: list[list[tuple[bytes, str, float, int]]] = [[] for _ in range(self.slots)]
        for i in range(HOSTS):
            stands, count = i >= HOSTS - STANDING, 1 if light and i < HOSTS - 2 * STANDING else 100
            for name, labels, kind, size in series_of(stands, stands and loaded)[:count]:
                pairs = sorted({'__name__': name, 'instance': host(i), 'job': 'node', **labels}.items())
                text = b''.join(field(1, field(1, k.encode()) + field(2, v.encode())) for k, v in pairs)
                # A sample has 16 bytes: a double, and a time in milliseconds that takes 6 bytes until 2109.
                self.series[i % self.slots].append((b'\x0a' + varint(len(text) + 18) + text + b'\x12\x10\x09', kind, size, i))

    def time(self, n: int) -> float:
        return self.begin + n * self.step

    def request(self, n: int) -> bytes:
        """It is not compressed yet, so that several requests can be concatenated."""
        age, pack = n * self.step, struct.Struct('<d').pack
        parts: list[bytes] = []
        tail = b'\x10' + varint(round(self.time(n) * 1000))
        for j, (head, kind, size, i) in enumerate(self.series[n % self.slots]):
            value = size
            if kind == 'counter':
                value = round(size * (1000 + age + math.sin(age / 9 + j)), 2)
            elif kind == 'gauge':
                value = round(size * (1 + .02 * math.sin(age / 9 + j)), 3)
            elif kind == 'probe' and self.offending.get(i):
                self.offending[i] -= 1
                value = 500
            parts += (head, pack(value), tail)
        return b''.join(parts)


def _from(name: str, where: str = '', by: str = '*') -> str:
    return f"stream|from().measurement('{name}')" + (f'.where(lambda: {where})' if where else '') + f'.groupBy({by})'


def _rate(name: str, where: str = '', by: str = '', function: str = 'mean') -> str:
    return (_from(name, where) + "|derivative('value').unit(1s).nonNegative()" + (f'|groupBy({by})' if by else '') +
            f"|window().period(5m).every(10s).align()|{function}('value').as('value')")


def _ratio(a: str, b: str) -> str:
    return f"var a = {a}\nvar b = {b}\na|join(b).as('a', 'b')|eval(lambda: \"a.value\" / \"b.value\").as('value')"


def _share(a: str, b: str, test: str) -> Rule:
    return f'{a} / {b} {test}', _ratio(_from(a), _from(b)), f'"value" {test}'


def _cpu(mode: str, test: str) -> Rule:
    return (f'avg by (instance) (rate(node_cpu_seconds_total{{mode="{mode}"}}[5m])) {test}',
            _rate('node_cpu_seconds_total', f'"mode" == \'{mode}\'', "'instance'"), f'"value" {test}')


def _part(name: str, part: tuple[str, str], whole: tuple[str, str], test: str) -> Rule:
    """The share of some series of a counter in others; `part` and `whole` are (PromQL matcher, lambda)."""
    promql = ' / '.join(f'sum by (instance) (rate({name}{{{m}}}[5m]))' for m, _ in (part, whole))
    return f'{promql} {test}', _ratio(*(_rate(name, w, "'instance'", 'sum') for _, w in (part, whole))), f'"value" {test}'


def _plain(name: str, test: str) -> Rule:
    return f'{name} {test}', _from(name), f'"value" {test}'


def _busy(name: str, test: str) -> Rule:
    return f'rate({name}[5m]) {test}', _rate(name), f'"value" {test}'


RULES: dict[str, tuple[int, Rule]] = {     # each with the seconds of `for`
    'QueueDeep': (0, _plain('queue_depth', '> 100.0')),
    'InstanceDown': (60, _plain('up', '== 0.0')),
    'LoadHigh': (300, _plain('node_load1', '> 16.0')),
    'TooHot': (60, _plain('node_hwmon_temp_celsius', '> 85.0')),
    'ClockSkew': (600, ('abs(node_timex_offset_seconds) > 0.05', _from('node_timex_offset_seconds'), 'abs("value") > 0.05')),
    'Blocked': (0, ('avg_over_time(node_procs_blocked[5m]) > 10',
                    _from('node_procs_blocked') + "|window().period(5m).every(10s).align()|mean('value').as('value')", '"value" > 10.0')),
    'MemoryLow': (120, _share('node_memory_MemAvailable_bytes', 'node_memory_MemTotal_bytes', '< 0.1')),
    'SwapLow': (120, _share('node_memory_SwapFree_bytes', 'node_memory_SwapTotal_bytes', '< 0.2')),
    'DiskFull': (120, _share('node_filesystem_avail_bytes', 'node_filesystem_size_bytes', '< 0.1')),
    'InodesLow': (120, _share('node_filesystem_files_free', 'node_filesystem_files', '< 0.1')),
    'FilesHigh': (120, _share('node_filefd_allocated', 'node_filefd_maximum', '> 0.9')),
    'CpuBusy': (60, _cpu('idle', '< 0.2')),
    'CpuWaits': (0, _cpu('iowait', '> 0.1')),
    'CpuStolen': (0, _cpu('steal', '> 0.1')),
    'DiskBusy': (300, _busy('node_disk_io_time_seconds_total', '> 0.8')),
    'LinkFull': (60, _busy('node_network_receive_bytes_total', '> 100000000.0')),
    'OutOfMemory': (0, _busy('node_vmstat_oom_kill', '> 0.0')),
    'LinkErrors': (120, ('rate(node_network_receive_errs_total[5m]) / rate(node_network_receive_packets_total[5m]) > 0.01',
                         _ratio(_rate('node_network_receive_errs_total'), _rate('node_network_receive_packets_total')), '"value" > 0.01')),
    'Errors': (120, _part('http_requests_total', ('code=~"5.."', '"code" =~ /^5..$/'), ('', ''), '> 0.05')),
    'Slow': (120, _part('http_request_duration_seconds_bucket', ('le="0.5"', '"le" == \'0.5\''), ('le="+Inf"', '"le" == \'+Inf\''), '< 0.9')),
}


def rule_file(interval_ms: int, **group_settings: object) -> dict[str, object]:
    rules = [{'alert': name, 'expr': promql, 'for': f'{hold}s', 'annotations': {'summary': '{{ $labels.instance }}: {{ $value }}'}}
             for name, (hold, (promql, _, _)) in RULES.items()]
    return {'groups': [group_settings | {'name': 'bench', 'interval': f'{interval_ms}ms', 'rules': rules}]}


def _alert(name: str, hold: int, chain: str, condition: str) -> tuple[str, str]:
    if hold:
        chain, condition = f'{chain}|stateDuration(lambda: {condition})', f'"state_duration" >= {hold}.0'
    return name, (f"{chain}|alert().id('{name} {{{{ .Group }}}}').message('{{{{ index .Tags \"instance\" }}}}: {{{{ index .Fields \"value\" }}}}')"
                  f".crit(lambda: {condition}).stateChangesOnly().topic('bench')")


def scripts() -> list[tuple[str, str]]:
    return [_alert(name, hold, chain, condition) for name, (hold, (_, chain, condition)) in RULES.items()]
