"""The people and programs that read from the server during an outage: the client, open consoles, and a scraper of /metrics."""
import functools
import subprocess
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from receiver import WrongResult

PATIENCE_S = 900
COMMANDS = ['status', 'alert list', 'incident list', 'alert report', 'silence list', 'oncall list', 'list tasks']
# What the console's screen "Alerts" fetches after a change (web/src/alerts/list and web/src/app/navigation.tsx).
CONSOLE_PATHS = ['/alerts/events?fold=incident&limit=50&state=free,taken,ended', '/alerts/events?level=CRITICAL&limit=1',
                 '/alerts/events?filter=no-data%3Dtrue&state=free,taken,silenced&limit=1']


def run_client(server: Any, *arguments: object) -> str:
    done = subprocess.run([server.build / 'cmd/kapacitor', '-url', server.url, '-timeout', f'{PATIENCE_S}s', *map(str, arguments)],
                          capture_output=True, text=True)
    if done.returncode and (arguments != ('status',) or not done.stdout):  # `status` also fails if it has found a problem.
        raise WrongResult(f'kapacitor {arguments[0]} has failed: {done.stdout[-300:]}{done.stderr[-300:]}')
    return done.stdout


def fetch(server: Any, path: str) -> str:
    status, body = server.request('GET', path, timeout=PATIENCE_S)
    if status != 200:
        raise WrongResult(f'GET {path}: {status} {body[:300]}')
    return str(body)


def run_together(actions: list[Callable[[], object]]) -> None:
    with ThreadPoolExecutor(len(actions)) as pool:
        for future in [pool.submit(action) for action in actions]:
            future.result()


def list_reads(server: Any, consoles: int) -> list[Callable[[], object]]:
    """Returns one action for each kind of read. All consoles fetch a list at the same moment, as they do after a change."""
    return [*(functools.partial(run_client, server, *command.split()) for command in COMMANDS),
            *(functools.partial(run_together, [functools.partial(fetch, server, '/kapacitor/v1' + path)] * consoles)
              for path in CONSOLE_PATHS),
            functools.partial(fetch, server, '/metrics')]


class ChangeStream:
    """The stream from which an open console learns of changes."""

    def __init__(self, server: Any) -> None:
        self.connection = server.connect(PATIENCE_S)
        self.connection.request('GET', '/kapacitor/v1/changes')
        self.response = self.connection.getresponse()

    def check_and_close(self) -> None:
        if b'event: alerts\n' not in self.response:
            raise WrongResult('a console was not told of the alerts')
        self.connection.close()
