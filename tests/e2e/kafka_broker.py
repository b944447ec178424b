"""A Kafka broker with one partition whose log a test can edit, for states that the mock of librdkafka (kafka.py) cannot have.

It speaks one version of each request of a consumer: https://kafka.apache.org/protocol.
"""
import contextlib
import io
import socketserver
import struct
import threading
import time
from typing import NamedTuple

PRODUCE, FETCH, LIST_OFFSETS, METADATA, OFFSET_COMMIT, OFFSET_FETCH, FIND_COORDINATOR, API_VERSIONS = 0, 1, 2, 3, 8, 9, 10, 18
VERSIONS = {PRODUCE: (3, 3), FETCH: (4, 4), LIST_OFFSETS: (1, 2), METADATA: (4, 4), OFFSET_COMMIT: (2, 2), OFFSET_FETCH: (1, 1),
            FIND_COORDINATOR: (0, 0), API_VERSIONS: (0, 0)}
OFFSET_OUT_OF_RANGE, UNSUPPORTED_VERSION = 1, 35
GZIP = 1


def pack(form, *values):
    return struct.pack('>' + form, *values)


def pack_string(text):
    return pack('h', len(text)) + text.encode()


def pack_varint(number):
    number, out = 2 * number, b''
    while number > 127:
        number, out = number >> 7, out + bytes([number & 127 | 128])
    return out + bytes([number])


def pack_record(index, value):
    record = b'\0\0' + pack_varint(index) + b'\1' + pack_varint(len(value)) + value + b'\0'  # It has no key and no headers.
    return pack_varint(len(record)) + record


PARTITION = pack('i', 1) + pack_string('telegraf') + pack('ii', 1, 0)  # precedes what is said about the only partition


class Batch(NamedTuple):
    first: int
    end: int
    time_ms: int
    encoded: bytes


class Connection(socketserver.StreamRequestHandler):
    disable_nagle_algorithm = True

    def handle(self):
        with contextlib.suppress(OSError):
            while len(size := self.rfile.read(4)) == 4:
                request = io.BytesIO(self.rfile.read(int.from_bytes(size)))
                api, version, correlation, client_bytes = struct.unpack('>hhih', request.read(10))
                response = self.server.respond(api, version, request.read()[client_bytes:])
                self.wfile.write(pack('ii', len(response) + 4, correlation) + response)


class Broker(socketserver.ThreadingTCPServer):
    """A test may set `batches`, the group's offset `committed`, and `open_transaction`, the offset at which one begins."""
    daemon_threads = True

    def __init__(self):
        super().__init__(('127.0.0.1', 0), Connection)
        self.batches, self.committed, self.open_transaction = [], -1, None
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def close(self):
        self.shutdown()
        self.server_close()

    def make_config(self):
        return f'[[kafka]]\nenabled = true\nbrokers = ["127.0.0.1:{self.server_address[1]}"]\n[[kafka-input]]\ndatabase = "machine"\n'

    def send(self, *messages, age=0, compress=None):
        """Appends one batch. Its checksum is 0, as librdkafka does not check it by default."""
        first, ms = self.batches[-1].end if self.batches else 0, int((time.time() - age) * 1000)
        records = b''.join(pack_record(i, message.encode()) for i, message in enumerate(messages))
        body = pack('ibIhiqqqhii', 0, 2, 0, GZIP if compress else 0, len(messages) - 1, ms, ms, -1, -1, -1, len(messages))
        body += compress(records) if compress else records
        self.batches = [*self.batches, Batch(first, first + len(messages), ms, pack('qi', first, len(body)) + body)]

    def respond(self, api, version, body):
        node = pack('i', 1) + pack_string('127.0.0.1') + pack('i', self.server_address[1])
        if api == API_VERSIONS:
            return pack('hi', UNSUPPORTED_VERSION if version else 0, len(VERSIONS)) + b''.join(pack('hhh', k, *v) for k, v in VERSIONS.items())
        if api == METADATA:
            topic = pack('ih', 1, 0) + pack_string('telegraf') + pack('?ihiiiiii', False, 1, 0, 0, 1, 1, 1, 1, 1)
            return pack('ii', 0, 1) + node + pack('h', -1) + pack_string('test') + pack('i', 1) + topic
        if api == FIND_COORDINATOR:
            return pack('h', 0) + node
        if api == OFFSET_FETCH:
            return PARTITION + pack('qhh', self.committed, 0, 0)
        number, = struct.unpack_from('>q', body.partition(PARTITION)[2])  # The other requests have an offset or a time here.
        if api == OFFSET_COMMIT:
            self.committed = number
            return PARTITION + pack('h', 0)
        return pack('i', 0) + PARTITION + self.read_log(api, number)

    def read_log(self, api, number):
        batches, transaction = self.batches, self.open_transaction
        end = batches[-1].end if batches else 0
        stable = end if transaction is None else transaction
        if api == LIST_OFFSETS:
            at_time = next((batch.first for batch in batches if batch.time_ms >= number), -1)
            return pack('hqq', 0, -1, {-1: stable, -2: 0}.get(number, at_time))
        records = b''.join(batch.encoded for batch in batches if number < batch.end <= stable)
        if not records:
            time.sleep(0.1)
        return pack('hqqii', OFFSET_OUT_OF_RANGE if number > end else 0, end, stable, 0, len(records)) + records
