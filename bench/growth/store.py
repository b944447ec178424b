"""A store of metrics for Prometheus rules, in which every query finds nothing."""
import contextlib
import http.server
import threading
import urllib.parse

EMPTY_RESULT = b'{"status":"success","data":{"resultType":"vector","result":[]}}'


class EmptyStore(http.server.ThreadingHTTPServer):
    request_queue_size = 1024

    def __init__(self) -> None:
        super().__init__(('127.0.0.1', 0), QueryHandler)
        self.url = f'http://127.0.0.1:{self.server_port}'
        self.queries: set[str] = set()  # the expressions that were asked for
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def close(self) -> None:
        self.shutdown()
        self.server_close()


class QueryHandler(http.server.BaseHTTPRequestHandler):
    protocol_version = 'HTTP/1.1'
    wbufsize = -1
    server: EmptyStore

    def handle(self) -> None:
        with contextlib.suppress(ConnectionError):  # The servers end by a kill.
            super().handle()

    def do_GET(self) -> None:
        form = self.rfile.read(int(self.headers.get('Content-Length', 0))).decode() or self.path.partition('?')[2]
        self.server.queries.update(urllib.parse.parse_qs(form).get('query', []))
        self.send_response(200)
        self.send_header('Content-Length', str(len(EMPTY_RESULT)))
        self.end_headers()
        self.wfile.write(EMPTY_RESULT)

    do_POST = do_GET

    def log_message(self, format: str, *arguments: object) -> None:
        pass
