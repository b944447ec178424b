"""What the hosts collect: Telegraf's default inputs, `net` and `docker`, with planted problems whose notifications are known."""
import collections
import functools
import re
import zlib

INTERVAL = 10  # seconds between two rounds
LINES = 48  # of a host in a round
KINDS = 15  # Hosts of one kind have the same role and data centre, and replace a container at the same time.
ROLES = 'web db cache queue batch'.split()

# A field without a suffix is the integer 0, and one with a dot is the float 0. With another suffix, each series has its own values:
# gauges are % a percentage, ~ a load, # a count and * bytes; + is a counter; constants are ! small, $ large and & an ID.
FIELDS = {
    'cpu': 'usage_user% usage_system% usage_idle% usage_nice. usage_iowait% usage_irq. usage_softirq% usage_steal. usage_guest. usage_guest_nice.',
    'mem': 'active* available* available_percent% buffered* cached* commit_limit$ committed_as* dirty# free* high_free high_total huge_page_size! '
           'huge_pages_free huge_pages_total inactive* low_free low_total mapped* page_tables* shared* slab* sreclaimable* sunreclaim* swap_cached '
           'swap_free* swap_total$ total$ used* used_percent% vmalloc_chunk vmalloc_total$ vmalloc_used* write_back write_back_tmp',
    'swap': 'total$ used* free* used_percent% | in+ out+',
    'disk': 'total$ free* used* used_percent% inodes_total$ inodes_free* inodes_used* inodes_used_percent%',
    'diskio': 'reads+ writes+ read_bytes+ write_bytes+ read_time+ write_time+ io_time+ weighted_io_time+ iops_in_progress merged_reads+ '
              'merged_writes+ io_await% io_svctm% io_util%',
    'net': 'bytes_sent+ bytes_recv+ packets_sent+ packets_recv+ err_in err_out drop_in drop_out speed!',
    'system': 'load1~ load5~ load15~ n_cpus! n_users n_unique_users | uptime | uptime_format',
    'processes': 'blocked zombies stopped running# sleeping# total# unknown dead paging total_threads# idle#',
    'kernel': 'boot_time$ context_switches+ entropy_avail! interrupts+ processes_forked+',
    'docker': 'n_containers! n_containers_paused n_containers_running! n_containers_stopped n_cpus! n_goroutines# n_images! n_listener_events '
              'n_used_file_descriptors# | memory_total$',
    'docker_container_cpu': 'container_id& throttling_periods+ throttling_throttled_periods throttling_throttled_time usage_in_kernelmode+ '
                            'usage_in_usermode+ usage_percent% usage_system+ usage_total+',
    'docker_container_mem': 'container_id& active_anon* active_file* inactive_anon* inactive_file* limit$ max_usage pgfault+ pgmajfault+ '
                            'unevictable usage* usage_percent%',
    'docker_container_net': 'container_id& rx_bytes+ rx_dropped rx_errors rx_packets+ tx_bytes+ tx_dropped tx_errors tx_packets+',
    'docker_container_blkio': 'container_id& io_service_bytes_recursive_read+ io_service_bytes_recursive_write+',
    'docker_container_status': 'container_id& exitcode oomkilled pid! restart_count started_at$ uptime_ns+',
}
PARTS = {
    'cpu': [{'cpu': f'cpu{i}'} for i in [*range(8), '-total']],
    'disk': [{'device': f'sda{i + 1}', 'fstype': 'ext4', 'mode': 'rw', 'path': p} for i, p in enumerate(['/', '/boot', '/var'])],
    'diskio': [{'name': f'sda{i}'} for i in ['', 1, 2, 3]],
    'net': [{'interface': f'eth{i}'} for i in range(2)],
}
# Task: the rounds that its problem lasts, and the values meanwhile by (measurement, a tag's value, field). {} is its age.
PROBLEMS = {
    'disk_full': (3, {('disk', '/var', 'used_percent'): '97'}),
    'net_errors': (3, {('net', 'eth0', 'err_in'): '{}000i'}),
    'io_bound': (3, {('system', '', 'load1'): '95', ('cpu', 'cpu-total', 'usage_iowait'): '95'}),
    'mem_peak': (1, {('mem', '', 'used_percent'): '99'}),
    'swapping': (9, {('swap', '', 'used_percent'): '95'}),
    'fork_storm': (1, {('processes', '', 'total'): '90000i'}),
}


@functools.cache
def split_fields(fields):
    return re.findall(r'(\w+)(\S?)', fields)


@functools.lru_cache(16384)
def describe_value(name, suffix, part):
    """Returns the value itself, or the pattern from which body.c computes it."""
    return {'': '0i', '.': '0'}.get(suffix) or f'{zlib.crc32(f"{name} {part}".encode()):08x}{suffix}'


class Data:
    """What each host collects in each round. Every third host has no problems, and may go silent."""

    def __init__(self, hosts, start):
        self.start, self.exploded = start, set()
        self.troubled = [h for h in range(hosts) if h % 3]

    def time(self, round):
        return self.start + round * INTERVAL

    def victim(self, task, round):
        """The host on which that problem begins in that round, or None. sigma() needs a calm past."""
        if round < 3 or task == 'fork_storm' and not 30 <= round < 30 + len(self.troubled):
            return None
        return self.troubled[(round + 31 * list(PROBLEMS).index(task)) * 7919 % len(self.troubled)]

    def notifications(self, round):
        """(task, host, level, time) for the problems that begin in that round."""
        t = self.time(round)
        minute = t - t % 60 + 60
        spans = {'disk_full': (t, t + 30), 'net_errors': (t, t + 40), 'io_bound': (t, t + 30), 'mem_peak': (minute, minute + 300),
                 'swapping': (t + 60, t + 90), 'fork_storm': (t, t + 10)}
        return [(task, self.victim(task, round), level, at) for task, span in spans.items() if self.victim(task, round)
                for level, at in zip(['CRITICAL', 'OK'], span)]

    @functools.lru_cache(256)
    def planted(self, round):
        hosts = collections.defaultdict(tuple)
        for task, (rounds, values) in PROBLEMS.items():
            for age in range(rounds):
                hosts[self.victim(task, round - age)] += tuple((*where, v.format(age + 1)) for where, v in values.items())
        return hosts

    def containers(self, kind, round):
        """Three stay, and one is replaced every ten minutes."""
        names = ['app-@@@@@', 'proxy-@@@@@', 'logs-@@@@@', f'job-@@@@@-{(round + 4 * kind) // 60}']
        label = {'request': f'r{round}'} if round in self.exploded else {}
        return [{'container_image': n.split('-')[0], 'container_name': n, 'container_status': 'running', 'container_version': '1.24.2',
                 'engine_host': 'host@@@@@', 'server_version': '27.3.1', **label} for n in names]

    @functools.lru_cache(8192)
    def form(self, kind, round, planted):
        """The lines of a host, in the form that body.c reads."""
        lines = []
        fixed = {'uptime': '00000000^', 'uptime_format': '"1 day,  0:00"', 'oomkilled': 'false'}
        for measurement, sets in FIELDS.items():
            for part in self.containers(kind, round) if 'container' in measurement else PARTS.get(measurement, [{}]):
                tags = {'dc': f'dc{kind % 3}', 'host': 'host@@@@@', 'role': ROLES[kind % 5], **part}
                key = measurement + ''.join(f',{k}={v}' for k, v in sorted(tags.items()))
                given = fixed | {f: v for m, tag, f, v in planted if m == measurement and tag in ('', *part.values())}
                container = part.get('container_name')
                for fields in sets.split('|'):
                    texts = [f'{name}={given.get(name) or describe_value(name, suffix, container if suffix == "&" else key)}'
                             for name, suffix in split_fields(fields)]
                    lines.append('\t'.join([key, *texts, f' {self.time(round)}000000000\n']))
        assert len(lines) == LINES
        return ''.join(lines).encode()
