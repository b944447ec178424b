"""A fixed part of the site as a file, for the instruction count of bench/check."""
from pathlib import Path

from .data import Data
from .native import Bodies
from .tasks import make_scripts

HOSTS, ROUNDS, START = 30, 15, 1_700_000_000


def write_sample(folder: Path) -> Path:
    """run_site() in bench/tasks.c describes the format."""
    data = Data(HOSTS, START)
    bodies = Bodies(data, folder)
    records = [f'T{script}'.encode() for script in make_scripts().values()]
    for round in range(ROUNDS):
        records += [b'C%d' % data.time(round), *(b'W' + bodies.make_text(host, [round]) for host in range(HOSTS))]
    records.append(b'A%d' % sum(at < data.time(ROUNDS) for round in range(ROUNDS) for *_, at in data.notifications(round)))
    (folder / 'site').write_bytes(b'\0'.join(records) + b'\0')
    return folder / 'site'
