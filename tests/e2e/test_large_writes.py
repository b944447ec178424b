#!/usr/bin/env python3
"""Large writes whose size is not known in advance: they are taken whole, or refused within a bounded memory.

usage: test_large_writes.py DEBUG_BUILD RELEASE_BUILD
"""
import gzip
import pathlib
import re
import resource
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, wait_equal  # noqa: E402

BUILD, RELEASE = pathlib.Path(sys.argv[1]).resolve(), pathlib.Path(sys.argv[-1]).resolve()
MIB = 1 << 20
GZIP = {'Content-Encoding': 'gzip'}


def read_memory(server, name):
    return int(re.search(rf'{name}:\s*(\d+)', pathlib.Path(f'/proc/{server.process.pid}/status').read_text())[1]) << 10


class LargeWrites(unittest.TestCase):
    def start_server(self, build):
        server, = self.enterContext(Cluster(build, ('serverA',))).start().members
        server.post('/tasks', {'id': 'count', 'status': 'enabled', 'dbrps': [{'db': 'd', 'rp': 'autogen'}],
                               'script': '''stream|from()|where(lambda: "v" == count())|httpOut('last')'''})
        return server

    def test_an_oversized_write_is_refused_within_200_mib(self):
        shapes = {'short lines': b'm v=1\n' * MIB, 'one line': b'm' * MIB, 'new series': b''.join(b'm,h=%x v=1\n' % i for i in range(MIB))}
        for shape, text in shapes.items():
            for headers, piece in (GZIP, gzip.compress(text, 1)), ({}, text):
                with self.subTest(shape=shape, headers=headers):
                    server = self.start_server(RELEASE)
                    resource.prlimit(server.process.pid, resource.RLIMIT_DATA, (read_memory(server, 'VmData') + 300 * MIB,) * 2)
                    chunks = iter([piece] * (130 * MIB // len(text) + 1))
                    self.assertEqual(server.request('POST', '/write?db=d', chunks, headers, timeout=120)[0], 413)
                    self.assertLess(read_memory(server, 'VmHWM'), 200 * MIB)
                    self.assertEqual(server.request('POST', '/write?db=d', 'm v=1')[0], 204)
                    server.kill()

    def test_a_large_write_below_the_limit_arrives_whole_and_in_order(self):
        server, count = self.start_server(BUILD), 50_000
        text = b''.join(b'm,padding=%s v=%di %d\n' % (b'x' * 100, i, i) for i in range(1, count + 1))
        self.assertEqual(server.request('POST', '/write?db=d', gzip.compress(text, 1), GZIP)[0], 204)
        wait_equal('the last point', lambda: [series['values'][0][1] for series in server.get('/tasks/count/last')['series'] or []], [count])


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
