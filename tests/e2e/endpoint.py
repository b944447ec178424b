"""An HTTP server that stands in for the services to which members send."""
import email.message
import http.server
import sys
import threading
from collections.abc import Callable
from typing import NamedTuple

import evidence


class Request(NamedTuple):
    method: str
    path: str
    headers: email.message.Message
    body: bytes
    sender: str  # the client's IP address


Response = int | tuple[int, bytes] | None  # a status; a status and a body; None: close the connection without a response


class Connection(http.server.BaseHTTPRequestHandler):
    protocol_version = 'HTTP/1.1'
    disable_nagle_algorithm = True

    def do_POST(self) -> None:
        length = int(self.headers.get('Content-Length', 0))
        body = self.rfile.read(length)
        request = Request(self.command, self.path, self.headers, body, self.client_address[0])
        evidence.note_request(f'{self.command} :{self.server.server_address[1]}{self.path}', body)
        response = self.server.respond(request) if len(body) == length else None  # a member was killed while it sent
        if response is None:
            self.close_connection = True
            return
        status, text = (response, b'') if isinstance(response, int) else response
        phrase = self.responses.get(status, ('-',))[0]
        self.wfile.write(f'HTTP/1.1 {status} {phrase}\r\n{self.server.header_lines}Content-Length: {len(text)}\r\n\r\n'.encode() + text)

    do_GET = do_POST

    def log_message(self, *_: object) -> None:
        pass


class Server(http.server.ThreadingHTTPServer):
    header_lines = ''
    request_queue_size = 512

    def server_bind(self) -> None:
        """The base class also looks up the name of the address, which takes long in a network without DNS."""
        super(http.server.HTTPServer, self).server_bind()

    def handle_error(self, request: object, client_address: object) -> None:
        if not isinstance(sys.exception(), OSError):  # a member that is killed resets its connections
            super().handle_error(request, client_address)


class Endpoint:
    """Calls `respond` for each request, on the thread of its connection."""
    header_lines = ''  # further headers of each response

    def __init__(self, respond: Callable[[Request], Response], host: str = '127.0.0.1', port: int = 0) -> None:
        self.respond, self.host, self.port = respond, host, port
        self.listen()

    def listen(self) -> None:
        """Also after close(), on the same port."""
        self.server = Server((self.host, self.port), Connection)
        self.server.respond, self.port = self.respond, self.server.server_address[1]
        self.server.header_lines = self.header_lines
        threading.Thread(target=self.server.serve_forever, args=(0.2,), daemon=True).start()

    @property
    def url(self) -> str:
        return f'http://{self.host}:{self.port}/'

    def close(self) -> None:
        self.server.shutdown()
        self.server.server_close()
