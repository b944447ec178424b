"""What both sides get: points like those of Telegraf, tasks, handlers, and what people do meanwhile.

Time is counted in ticks. A tick is the interval of the data; `<5>` in a script is five ticks."""
import re
from random import Random
from typing import Iterator

TICKS, STEADY = 84, 66      # data come for so many ticks; from STEADY on no value changes
ACKNOWLEDGE, MUTE, UNMUTE = 15, 17, 54      # after these ticks an alert is acknowledged, and a silence is added and deleted
CHANGE = 35                 # after this tick the task `redefined` is changed
DEADMAN = 10                # ticks in an interval of the task `deadman`
COLLECT = 4                 # seconds for which the handler `aggregate` collects events
HOSTS = [f'h{n}' for n in range(5)]
# Slow series: (measurement, host): the ticks between which it is 1. They change far from what people do, see ACTIONS.
EPISODES = {('down', 'h0'): (6, 58), ('disk', 'h0'): (22, 42),      # inhibited from beginning to end
            ('down', 'h1'): (6, 44), ('disk', 'h1'): (22, 999),     # sent when the host is back
            ('disk', 'h2'): (22, 42),
            ('service', 'h0'): (30, 42),        # begins and ends in the silence
            ('service', 'h1'): (30, 999),       # begins in it
            ('service', 'h2'): (4, 40),         # ends in it
            ('service', 'h3'): (30, 42),        # is not silenced
            ('raid', 'h0'): (4, 62), ('raid', 'h1'): (4, 999),      # h0 is acknowledged
            ('mute', 'h0'): (14, 60), ('mute', 'h1'): (26, 999)}    # these send no heartbeat meanwhile


def points(seed: int, start: int, interval: int) -> Iterator[list[str]]:
    """The lines of each tick. start: seconds since 1970."""
    random, sent = Random(seed), dict.fromkeys(HOSTS, 0)
    cpu, mem, rate = ({host: 50 for host in HOSTS} for _ in range(3))
    for tick in range(TICKS):
        lines = []
        for host in HOSTS:
            for values in (cpu, mem, rate):
                if tick < STEADY and random.random() < 0.4:
                    values[host] = random.randrange(100)
            sent[host] += rate[host]
            on = {name: int(begin <= tick < end) for (name, at), (begin, end) in EPISODES.items() if at == host}
            fields = {'cpu': cpu[host], 'mem': mem[host], 'net': sent[host]}
            fields |= {name: on.get(name, 0) for name in ('down', 'disk', 'service', 'raid')}
            fields |= {} if on.get('mute') else {'heartbeat': 1}
            lines += [f'{name},host={host} v={v} {(start + tick * interval) * 10**9}' for name, v in fields.items()]
        yield lines


def source(measurement: str) -> str:
    return f"stream|from().measurement('{measurement}').groupBy('host')"


def alert(condition: str, field: str = 'v') -> str:
    return f'''|alert().id('{{{{ index .Tags "host" }}}}').message('{{{{ index .Fields "{field}" }}}}').details('first')
        .crit(lambda: {condition}).post('URL')'''


CPU, CHANGES = source('cpu'), '.stateChangesOnly()'
QUERY = "batch|query('SELECT mean(v) AS v FROM telegraf.autogen.{}').period(<4>).every(<4>).offset(<5>).groupBy('host')"
TASKS = {
    'changes': CPU + alert('"v" > 70') + '.warn(lambda: "v" > 40)' + CHANGES + ".topic('cpu')",
    'remind': CPU + alert('"v" > 30') + '.critReset(lambda: "v" < 15).stateChangesOnly(<5>)',
    'each': CPU + alert('"v" > 70'),
    'mean': CPU + "|window().period(<10>).every(<3>)|mean('v').as('v')" + alert('"v" > 50'),
    'join': f"var mem = {source('mem')}\n{CPU}|join(mem).as('cpu', 'mem')|eval(lambda: \"cpu.v\" + \"mem.v\").as('v')"
            + alert('"v" > 100') + CHANGES,
    'derivative': source('net') + "|derivative('v').unit(<1>).nonNegative()" + alert('"v" > 60') + CHANGES,
    'duration': CPU + '|stateDuration(lambda: "v" > 40).unit(<1>).as(\'d\')' + alert('"d" >= 3', 'd') + CHANGES,
    'sigma': CPU + '|eval(lambda: sigma("v")).as(\'v\')' + alert('"v" > 1.2') + CHANGES,
    'flapping': CPU + alert('"v" > 50') + '.flapping(0.2, 0.4).history(8)' + CHANGES,
    'down': source('down') + alert('"v" > 0') + CHANGES + ".inhibit('disks', 'host')",
    'inhibited': source('disk') + alert('"v" > 0') + CHANGES + ".category('disks')",
    'silenced': source('service') + alert('"v" > 0') + CHANGES + ".topic('services')",
    'taken': source('raid') + alert('"v" > 0') + ".stateChangesOnly(<24>).topic('raid')",
    'deadman': source('heartbeat') + f'|deadman(0.0, <{DEADMAN}>)' + alert('"emitted" <= 0', 'emitted')[8:] + CHANGES,
    'stats': CPU + "|stats(<4>).align()|difference('emitted').as('v')" + alert('"v" < 0') + CHANGES,
    'batch': QUERY.format('cpu') + '.align()' + alert('"v" > 50'),
    'unaligned': QUERY.format('service') + alert('"v" > 0') + CHANGES,
    'redefined': CPU + "|window().period(<8>).every(<2>).align()|sum('v').as('v')" + alert('"v" > 400'),
    'loop': source('mem') + "|kapacitorLoopback().database('loop').retentionPolicy('autogen').measurement('looped')",
    'looped': source('looped') + alert('"v" > 50') + CHANGES,
    'httppost': CPU + "|window().period(<5>).every(<5>).align()|max('v').as('v')|httpPost('URL')",
    'out': CPU + "|window().period(<5>).every(<5>).align()|sum('v').as('v')"
                 "|influxDBOut().cluster('out').database('out').measurement('out').flushInterval(1s)",
}
HANDLERS = [        # topic, ID, kind, options, more. Each `post` sends to the path of its ID
    ('cpu', 'topic', 'post', {}, {}),
    ('cpu', 'match', 'post', {}, {'match': 'level() == CRITICAL AND "host" != \'h1\''}),
    ('cpu', 'onward', 'publish', {'topics': ['ops']}, {'match': 'changed() == TRUE'}),
    ('ops', 'published', 'post', {}, {}),
    ('cpu', 'collect', 'aggregate', {'id': 'all', 'topic': 'sums', 'interval': COLLECT * 10**9, 'message': '{{ .Count }}'}, {}),
    ('sums', 'aggregate', 'post', {}, {}),
    ('services', 'service', 'post', {}, {}),
]
WITHOUT_STATE = ('changes', 'each', 'down', 'inhibited', 'silenced', 'taken')     # Only their alerts have one.
SILENT = {'loop', 'stats', 'fleetout'}      # tasks that send nothing to a path of their own
# The paths whose messages depend on a server's clock, each with the ticks by which two servers that are well may differ.
BY_CLOCK = {'deadman': DEADMAN, 'stats': 4, 'unaligned': 4, 'inhibited': 0, 'silenced': 0, 'service': 0, 'scraped': 3, 'up': 3, 'norows': 12}
# The streams that people mute, each with the ticks of their actions and the measurement of its episode.
MUTED_BY = {('taken', 'h0'): ((ACKNOWLEDGE,), 'raid')}
MUTED_BY |= {(path, host): ((MUTE, UNMUTE), 'service') for path in ('silenced', 'service') for host in HOSTS[:3]}
SILENCE = {'id': 'work', 'topic': 'services', 'tags': {'host': 'h[012]'}, 'duration': '1h', 'comment': 'maintenance'}


def script(task: str, template: str, url: str, interval: int) -> str:
    text = template.replace('URL', f'{url}/{task}')
    return re.sub(r'<(\d+)>', lambda ticks: f'{int(ticks[1]) * interval}s', text)


def actions(url: str, interval: int) -> list[tuple[int, str, str, dict | None]]:
    """What people do: tick, method, path, body."""
    changed = script('redefined', TASKS['redefined'], url, interval).replace("'first'", "'second'")
    return [(ACKNOWLEDGE, 'POST', '/alerts/take', {'alerts': [{'topic': 'raid', 'id': 'h0'}], 'by': 'ann'}),
            (MUTE, 'POST', '/alerts/silences', SILENCE),
            (CHANGE, 'PATCH', '/tasks/redefined', {'script': changed, 'reload': True}),
            (UNMUTE, 'DELETE', '/alerts/silences/work', None)]
