"""The site's 100 tasks: 89 stay quiet, six find the planted problems, three are `deadman`s, and two audit the points."""
from .data import FIELDS, INTERVAL, ROLES

DEADMEN = {'dead_20s': ('system', 20), 'dead_1m': ('mem', 60), 'dead_5m': ('processes', 300)}  # measurement, seconds


def source(measurement, where='', by=''):
    part = {'disk': 'path', 'diskio': 'name', 'net': 'interface'}.get(measurement, 'container_name' * ('container' in measurement))
    where = ' AND '.join(filter(None, [where, '"cpu" == \'cpu-total\'' * (measurement == 'cpu' and by != '*')]))
    by = by or "'host'" + f", '{part}'" * bool(part)
    return f"stream|from().measurement('{measurement}'){f'.where(lambda: {where})' * bool(where)}.groupBy({by})"


def field_source(path, role='', by=''):
    measurement, field = path.split('.')
    conditions = [f'isPresent("{field}")' * ('|' in FIELDS[measurement]), f'"role" == \'{role}\'' * bool(role)]
    return source(measurement, ' AND '.join(filter(None, conditions)), by), field


SENDS = """.id('{{ .TaskName }}/{{ .Group }}').stateChangesOnly().topic('site')"""


def alert(condition):
    return f'|alert().crit(lambda: {condition}){SENDS}'


def window(path, period, function, condition='> 1000', role='', by='', options=''):
    start, field = field_source(path, role, by)
    return (f"{start}|window().period({period}).every(1m).align(){options}"
            f"|{function}('{field}'{', 95.0' * (function == 'percentile')}).as('v')" + alert(f'"v" {condition}'))


def make_scripts():
    def threshold(path, limit=1000, role='', by=''):
        start, field = field_source(path, role, by)
        return start + alert(f'"{field}" > {limit}')

    def rate(path, limit=1000000):
        start, field = field_source(path)
        return f"{start}|derivative('{field}').unit(1s).nonNegative().as('v')" + alert(f'"v" > {limit}')

    def join(left, right, limit=1000):
        (a, x), (b, y) = field_source(left), field_source(right)
        return f"var a = {a}\nvar b = {b}\na|join(b).as('a', 'b').tolerance(10s)" + alert(f'"a.{x}" > {limit} AND "b.{y}" > {limit}')

    def lasting(path, limit=1000):
        start, field = field_source(path)
        return f'{start}|stateDuration(lambda: "{field}" > {limit}).unit(1s)' + alert('"state_duration" >= 60')

    def sigma(path, limit=1000, floor=0):
        """The floor keeps a small change of a very steady host from being an outlier."""
        start, field = field_source(path)
        return start + alert(f'sigma(float("{field}")) > {limit}' + f' AND "{field}" > {floor}' * bool(floor))

    main = 'cpu.usage_user mem.used_percent disk.used_percent system.load5'.split()
    container = 'docker_container_cpu.usage_percent docker_container_mem.usage_percent'.split()
    others = ('cpu.usage_steal cpu.usage_iowait cpu.usage_system mem.available_percent mem.dirty swap.used_percent disk.inodes_used_percent '
              'diskio.io_util diskio.io_await processes.zombies processes.blocked processes.total_threads kernel.entropy_avail '
              'docker.n_containers_stopped docker_container_status.restart_count').split()
    counters = ('net.bytes_recv net.bytes_sent net.drop_in net.err_out diskio.read_bytes diskio.write_bytes swap.in kernel.context_switches '
                'docker_container_net.rx_errors docker_container_cpu.throttling_throttled_time').split()
    quiet = {
        'threshold': [threshold(p, role=r) for p in main for r in ROLES] + [threshold(p) for p in others] + [threshold(p, by='*') for p in container],
        'window': [window(p, '5m', 'mean', role=r) for p in main[:2] for r in ROLES] + [window(p, '15m', 'max') for p in others[:8]]
                  + [window(p, '1h', 'mean') for p in main] + [window(p, '30m', 'percentile') for p in main[:2]]
                  + [window(p, '5m', 'mean', by="'dc', 'role'") for p in main] + [window(p, '10m', 'mean', by='*') for p in container + main[:1]],
        'rate': [rate(p) for p in counters],
        'join': [join(*container), join(*main[:2]), join(main[1], 'swap.used_percent'), join(main[3], 'processes.running')],
        'sigma': [sigma(p) for p in main],
        'lasting': [lasting(p) for p in main[:3]],
    }
    return {
        **{f'{kind}_{i}': script for kind, scripts in quiet.items() for i, script in enumerate(scripts)},
        **{name: f'{source(measurement)}|deadman(0.0, {seconds}s){SENDS}' for name, (measurement, seconds) in DEADMEN.items()},
        'disk_full': threshold('disk.used_percent', 90), 'net_errors': rate('net.err_in', 10), 'fork_storm': sigma('processes.total', 5, 1000),
        'io_bound': join('system.load1', 'cpu.usage_iowait', 90), 'mem_peak': window('mem.used_percent', '5m', 'max', '> 95'),
        'swapping': lasting('swap.used_percent', 90),
        # These two alert if a point is lost, repeated or out of order.
        'audit_step': field_source('system.uptime')[0] + "|difference('uptime').as('v')" + alert(f'"v" != {INTERVAL}'),
        'audit_count': window('cpu.usage_idle', '2m', 'count', '!= 12', options='.fillPeriod()'),
    }
