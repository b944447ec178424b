"""A fixed part of the site, for the instruction counts of bench/check."""
import socket
from pathlib import Path

from .data import Data
from .native import HEAD, Bodies
from .tasks import make_scripts

HOSTS, ROUNDS, START = 30, 15, 1_700_000_000
SENT_ROUNDS = 60  # With so many, the server's start and its timers count little.


def send_sample(port: int, folder: Path) -> None:
    """Sends one request after another, so that their timing does not change the server's work."""
    bodies = Bodies(Data(HOSTS, START), folder)
    with socket.create_connection(('127.0.0.1', port)) as client:
        for round in range(SENT_ROUNDS):
            for host in range(HOSTS):
                client.sendall(HEAD % (b'127.0.0.1', bodies.make_gzip_chunks(host, [round])))
                response = client.recv(4096)
                assert response.startswith(b'HTTP/1.1 204'), response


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
