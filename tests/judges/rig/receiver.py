"""The endpoint that alerts are posted to: it keeps a journal and behaves as badly as it is told to."""
import json
import time
from typing import NamedTuple

from endpoint import Endpoint, Request, Response


class Arrival(NamedTuple):
    time: float         # when it came
    handler: str        # the path: which handler sent it
    id: str
    seq: int
    key: str            # the Idempotency-Key
    sender: str         # address of the member
    taken: bool         # answered with 200
    answered: float     # when
    data_time: str      # of the point, as the alert says
    level: str

    @property
    def event(self) -> tuple[str, str, int]:
        return self.handler, self.id, self.seq


class Receiver(Endpoint):
    """Modes: ok, 'slow SECONDS', a status such as 503, hang, close (the connection, unanswered), down (nobody listens)."""

    def __init__(self, address: str, port: int) -> None:
        self.mode, self.well_since = 'ok', [0.0]
        self.journal: list[Arrival] = []
        super().__init__(self.receive, address, port)

    def receive(self, request: Request) -> Response:
        body, now, mode = json.loads(request.body), time.monotonic(), self.mode
        while self.mode == 'hang':
            time.sleep(0.1)
        if mode.startswith('slow '):
            time.sleep(float(mode[5:]))
        taken = mode == 'ok' or mode.startswith('slow ')
        self.journal.append(Arrival(now, request.path.strip('/'), body['id'], int(body['message'].split()[0]),
                                    request.headers.get('Idempotency-Key', ''), request.sender, taken, time.monotonic(), body['time'],
                                    body['level']))
        return None if mode in ('hang', 'close', 'down') else 200 if taken else int(mode)

    def behave(self, mode: str) -> None:
        before, self.mode = self.mode, mode
        if mode == 'down':
            self.close()
        elif before == 'down':
            self.listen()
        if mode == 'ok':
            self.well_since.append(time.monotonic())
