"""Further kinds of data, each with its tasks. A case names those that it adds to the workload."""
from pathlib import Path
from random import Random

from .workload import CHANGES, CPU, HOSTS, QUERY, STEADY, alert, source

RELOAD = 30             # after this tick the file of `sideload` changes
PORTS = (9100, 9101, 9102)      # of the scraped targets
BALLAST_BYTES = 16384   # of a point in the large state
FILLER_POINTS = 400     # in each tick, which need more than 128 kbit/s between members
UDFS = Path(__file__).resolve().parents[3] / 'docs/examples/udf'


def scraped(measurement: str, condition: str) -> str:
    return (source(measurement) + alert(condition, 'value') + CHANGES).replace('host', 'instance')


FLEET = "stream|from().measurement('requests')|window().period(<5>).every(<5>).align()|sum('v').as('v')"
TASKS = {
    'agent': {'own': source('own') + alert('"v" > 0') + CHANGES,
              'fleet': FLEET + alert('"v" < 25').replace('{{ index .Tags "host" }}', 'all') + CHANGES,
              'fleetout': FLEET + "|influxDBOut().cluster('out').database('out').measurement('fleet').flushInterval(1s)"},
    'scraper': {'scraped': scraped('load', '"value" > 0'), 'up': scraped('up', '"value" == 0')},
    'rows': {'norows': QUERY.format('heartbeat') + '|deadman(0.0, <12>)' + alert('"emitted" <= 0', 'emitted')[8:] + CHANGES},
    'events': {'sales': source('sale') + "|cumulativeSum('v').as('v')" + alert('TRUE')},
    'sideload': {'limits': source('heat') + "|sideload().source('file://FOLDER/limits').order('all.yml').field('limit', 100.0)"
                           + alert('"v" > "limit"', 'limit') + CHANGES},
    'udf': {'udf': CPU + "@average().field('v').size(3).as('v')" + alert('"v" > 50') + CHANGES},
    'filler': {},       # points that no task reads, but that load the links
    'local': {},        # an agent on each member's machine, whose points no task reads
    'senders': {},      # the alerts of other sources than tasks: see stories.py
    'ballast': {'large': source('ballast') + "|window().periodCount(100000).everyCount(BALLAST)|count('v').as('v')" + alert('TRUE')},
}


def configure(extras: set[str], hub: str, interval: int) -> str:
    scraper = f'''[[scraper]]
  enabled = true
  name = "nodes"
  db = "telegraf"
  rp = "autogen"
  scrape-interval = "{3 * interval}s"
  scrape-timeout = "{3 * interval}s"
  discoverer-service = "static-discovery"
  discoverer-id = "nodes"
[[static-discovery]]
  enabled = true
  id = "nodes"
  targets = {[f'{hub}:{port}' for port in PORTS]}
'''
    udf = f'[udf.functions.average]\n  prog = "/usr/bin/python3"\n  args = ["-B", "{UDFS}/moving_average.py"]\n  timeout = "30s"\n'
    return scraper * ('scraper' in extras) + udf * ('udf' in extras)


def respond_to_scrape(port: int, tick: float) -> int | tuple[int, bytes]:
    """For a while the first target fails, and the second has a load."""
    is_bad = 26 <= tick < 60
    return 500 if is_bad and port == PORTS[0] else (200, b'load %d\n' % (is_bad and port == PORTS[1]))


def make_lines(extras: set[str], tick: int, start: int, interval: int) -> list[str]:
    """The lines of a tick, for the feed of the case."""
    now, coarse = ((start + at * interval) * 10**9 for at in (tick, tick // 4 * 4))
    is_hot = tick % 6 < 3 and tick < STEADY and not RELOAD - 6 < tick < RELOAD + 6
    lines = {'agent': [f'requests,host={host} v={int(not 55 <= tick < 60)} {now}' for host in HOSTS],
             'events': [f'sale,host=h0 v=1,order={tick} {coarse}'] * 2,
             'sideload': [f'heat,host=h0 v={60 * is_hot} {now}'],
             'ballast': [f'ballast,host=h0 v=1 {now}']}
    if 'filler' in extras:
        random = Random(tick)
        lines['filler'] = [f'filler,n={n} text="{random.randbytes(40).hex()}" {now}' for n in range(FILLER_POINTS)]
    return [line for name in sorted(extras) for line in lines.get(name, [])]


def make_agent_lines(tick: int, start: int, interval: int) -> list[str]:
    """Those of an agent on a member's machine. Its requests close windows but add nothing, so the sums are right without them."""
    now = (start + tick * interval) * 10**9
    return [f'requests,host=own v=0 {now}', f'own,host=own v={int(tick % 16 > 7 and tick < STEADY)} {now}']
