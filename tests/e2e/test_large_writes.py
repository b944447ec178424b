#!/usr/bin/env python3
"""Large writes whose size is not known in advance: they are taken whole, or refused within a bounded memory.

usage: test_large_writes.py DEBUG_BUILD RELEASE_BUILD
"""
import contextlib
import ctypes
import gzip
import pathlib
import re
import resource
import socket
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, free_ports, wait_equal, wait_one_view  # noqa: E402

BUILD, RELEASE = pathlib.Path(sys.argv[1]).resolve(), pathlib.Path(sys.argv[-1]).resolve()
MIB = 1 << 20
GZIP = {'Content-Encoding': 'gzip'}
SNAPPY = {'Content-Encoding': 'snappy'}
SNAPPY_2 = SNAPPY | {'Content-Type': 'application/x-protobuf;proto=io.prometheus.write.v2.Request'}
REMOTE_WRITE = '/api/v1/prom/write?db=d'


def read_memory(server, name):
    return int(re.search(rf'{name}:\s*(\d+)', pathlib.Path(f'/proc/{server.process.pid}/status').read_text())[1]) << 10


def repeat_past_the_limit(text, headers):
    """Returns chunks that have more than 128 MiB when they are decompressed."""
    return iter([gzip.compress(text, 1) if headers == GZIP else text] * (130 * MIB // len(text) + 1))


def encode_varint(n):
    return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + encode_varint(n >> 7)


def encode_field(number, data):
    return bytes([number << 3 | 2]) + encode_varint(len(data)) + data


def compress_with_snappy(data):
    size = ctypes.c_size_t(32 + len(data) * 7 // 6)
    out = ctypes.create_string_buffer(size.value)
    ctypes.CDLL('libsnappy.so.1').snappy_compress(data, ctypes.c_size_t(len(data)), out, ctypes.byref(size))
    return ctypes.string_at(out, size.value)


class LargeWrites(unittest.TestCase):
    def start_server(self, build, config='', names=('serverA',)):
        cluster = self.enterContext(Cluster(build, names, config)).start()
        server = cluster.members[0]
        if len(names) > 1:
            cluster.join()
            wait_one_view(cluster.members)
        server.post('/tasks', {'id': 'count', 'status': 'enabled', 'dbrps': [{'db': 'd', 'rp': 'autogen'}],
                               'script': '''stream|from()|where(lambda: "v" == count())|httpOut('last')'''})
        return server

    @contextlib.contextmanager
    def stay_within_200_mib(self, config='', names=('serverA',)):
        """Yields a fresh server under a cap on memory, which must still accept a write afterwards."""
        server = self.start_server(RELEASE, config, names)
        resource.prlimit(server.process.pid, resource.RLIMIT_DATA, (read_memory(server, 'VmData') + 200 * MIB,) * 2)
        yield server
        self.assertLess(read_memory(server, 'VmHWM'), 200 * MIB)
        self.assertEqual(server.request('POST', '/write?db=d', 'm v=1')[0], 204)
        server.kill()

    def check_refusal(self, path, body, headers):
        with self.stay_within_200_mib() as server:
            self.assertEqual(server.request('POST', path, body, headers, timeout=120)[0], 413)

    def test_an_oversized_write_is_refused_within_200_mib(self):
        shapes = {'short lines': b'm v=1\n' * MIB, 'one line': b'm' * MIB, 'new series': b''.join(b'm,h=%x v=1\n' % i for i in range(MIB))}
        for shape, text in shapes.items():
            for headers in GZIP, {}:
                with self.subTest(shape=shape, headers=headers):
                    self.check_refusal('/write?db=d', repeat_past_the_limit(text, headers), headers)

    def test_so_is_one_at_each_other_route(self):
        for path, headers in (('/api/v2/write?bucket=d', GZIP), ('/api/v3/write_lp?db=d', GZIP), ('/api/v3/write_lp?db=d', {}),
                              ('/write?db=d', {'Content-Encoding': 'identity'}), ('/api/v2/alerts', GZIP), (REMOTE_WRITE, SNAPPY)):
            with self.subTest(path=path, headers=headers):
                self.check_refusal(path, repeat_past_the_limit(b'm v=1\n' * MIB, headers), headers)

    def test_so_is_a_remote_write_that_grows_when_it_is_decompressed_or_converted(self):
        symbols = encode_field(4, b'') + encode_field(4, b'__name__') + encode_field(4, b'x' * 1000)
        padding = encode_field(4, bytes(120 * MIB))
        bodies = {'decompressed': (SNAPPY, bytes(129 * MIB)),
                  'many series': (SNAPPY_2, symbols + padding + encode_field(5, encode_field(1, b'\1\2')) * 200_000),
                  'many labels': (SNAPPY_2, symbols + padding + encode_field(5, encode_field(1, b'\1\2' * MIB))),
                  'one label': (SNAPPY_2, symbols + padding + encode_field(5, encode_field(1, b'\3\3')))}
        for shape, (headers, body) in bodies.items():
            with self.subTest(shape=shape):
                self.check_refusal(REMOTE_WRITE, compress_with_snappy(body), headers)

    def test_so_is_a_point_that_is_too_large_for_a_cluster(self):
        for filling, size, headers in ((b'x', 120, {}), (b'x', 120, {'Content-Encoding': 'identity'}), (b'\n', 120, GZIP), (b'x', 48, GZIP)):
            line = b'm s="' + filling * (size * MIB) + b'"\n'
            with self.subTest(filling=filling, size=size, headers=headers), self.stay_within_200_mib(names=('serverA', 'serverB')) as server:
                body = gzip.compress(line, 1) if headers == GZIP else line
                self.assertEqual(server.request('POST', '/write?db=d', body, headers, timeout=120)[0], 413)

    def test_so_are_endless_lines_and_bodies_for_graphite_and_opentsdb(self):
        graphite, opentsdb = free_ports(2)
        config = (f'[[graphite]]\nenabled = true\nbind-address = "127.0.0.1:{graphite}"\n'
                  f'[opentsdb]\nenabled = true\nbind-address = "127.0.0.1:{opentsdb}"\n')
        bomb = gzip.compress(b'[' + b'0,' * (70 * MIB), 1)
        request = b'POST /api/put HTTP/1.1\r\nContent-Encoding: gzip\r\nContent-Length: %d\r\n\r\n' % len(bomb)
        with self.stay_within_200_mib(config):
            for port in graphite, opentsdb:
                with socket.create_connection(('127.0.0.1', port)) as connection, contextlib.suppress(ConnectionError):
                    for _ in range(220):
                        connection.sendall(b'm' * MIB)
            with socket.create_connection(('127.0.0.1', opentsdb)) as connection:
                connection.sendall(request + bomb)
                self.assertRegex(connection.recv(100), rb'^HTTP/1.1 4')

    def test_a_large_write_below_the_limit_arrives_whole_and_in_order(self):
        server, count = self.start_server(BUILD), 50_000
        text = b''.join(b'm,padding=%s v=%di %d\n' % (b'x' * 100, i, i) for i in range(1, count + 1))
        self.assertEqual(server.request('POST', '/write?db=d', gzip.compress(text, 1), GZIP)[0], 204)
        wait_equal('the last point', lambda: [series['values'][0][1] for series in server.get('/tasks/count/last')['series'] or []], [count])


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
