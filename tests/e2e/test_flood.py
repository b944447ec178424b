#!/usr/bin/env python3
"""Floods of garbage on every port of a cluster: gossip by UDP and TCP, and RPC, encrypted and in plain text.

usage: test_flood.py DEBUG_BUILD [RELEASE_BUILD]
"""
import pathlib
import re
import socket
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import make_random, soak_only, wait_for  # noqa: E402
from test_security import Members, statistics  # noqa: E402


def mutated(packet, rng):
    packet = bytearray(packet)
    for _ in range(rng.randrange(1, 6)):
        packet[rng.randrange(len(packet))] = rng.randrange(256)
    return bytes(packet)


HELLO = bytes.fromhex('160301') + b'\x00\xc8\x01\x00\x00\xc4\x03\x03' + bytes(range(192))
GOSSIP = [b'\x00\x83\xa3Seq\x01\xa4Node\xa1b', b'\x07\x01\x00\x00', b'\x0c\x00\x00\x00\x00\x04', b'\x09\x81', b'\x06\x83',
          b'\x0a\x00\x00\x10\x00' + bytes(100), b'\x01' + bytes(60), b'\x04\x86\xa4Addr\xa4\x7f\x00\x00\x01']


class Flood(Members):
    def streams(self, port, packets, hold, rng):
        """Connections that say something wrong; some stay open for a while."""
        for packet in packets:
            s = socket.socket()
            s.settimeout(2)
            try:
                s.connect(('127.0.0.1', port))
                s.sendall(packet)
            except OSError:
                pass  # cut off: as it should be
            if rng.randrange(4):
                s.close()
            else:
                hold.append(s)

    def test_garbage_on_every_port_costs_nothing_but_a_counter(self):
        self.flood(self.start().join(), 5000)

    @soak_only
    def test_the_same_in_plain_text(self):
        """Everything gets as far as the parsers here."""
        cluster = self.start()
        for m in cluster.members:
            m.kill()
            m.config.write_text(m.config.read_text().replace('[cluster]', '[cluster]\n  gossip-plain-text = true')
                                .replace('[rpc]', '[rpc]\n  plain-text = true'))
            m.start()
        self.flood(cluster.join(), 2000)

    def flood(self, cluster, bad_at_least):
        a, b, c = cluster.members
        before, hold, rng = statistics(a), [], make_random()
        lines = {m: len(m.log.read_text().splitlines()) for m in (a, b, c)}
        udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.addCleanup(udp.close)

        def datagrams():
            for n in range(20000):
                packet = mutated(rng.choice(GOSSIP), rng) if n % 2 else rng.randbytes(rng.randrange(1, 1400))
                udp.sendto(packet, ('127.0.0.1', a.gossip))
            return statistics(a)['gossip_bad_datagrams'] - before['gossip_bad_datagrams'] > bad_at_least
        wait_for('the datagrams are counted', datagrams, 30)  # the kernel drops those that come while the member gets no processor
        rpc = [HELLO, HELLO[:3], HELLO[:50], b'GET / HTTP/1.1\r\n\r\n', b'\x00\x00\x00\x10\x01\x01' + bytes(26), b'\xff' * 16, b'']
        rng = make_random()  # The number of datagrams so far depends on the machine.
        for _ in range(100):
            self.streams(a.rpc, [mutated(x, rng) if x and rng.randrange(2) else x for x in rpc], hold, rng)
            self.streams(a.gossip, [mutated(x, rng) for x in GOSSIP] + [rng.randbytes(3000)], hold, rng)
        wait_for('all is well', lambda: a.client('kapacitor-ctl', 'status', check=False)[0] == 0, every=0.3)
        for s in hold:
            s.close()
        for m in (a, b, c):
            self.assertEqual(list(m.statuses().values()), ['alive'] * 3)
            new = m.log.read_text().splitlines()[lines[m]:]
            self.assertFalse([x for x in new if 'has failed' in x or 'link down' in x], new)
        after = statistics(a)
        bad = sum(after[k] - before[k] for k in ('rpc_bad_handshakes', 'rpc_bad_frames', 'rpc_refused'))
        self.assertGreater(bad, 200)
        self.assertLess(len(a.log.read_text().splitlines()), 200, 'a flood does not fill the log')
        rss = int(re.search(r'VmRSS:\s+(\d+)', pathlib.Path(f'/proc/{a.process.pid}/status').read_text())[1])
        print(f'\n22,000 wrong datagrams and connections: {rss // 1024} MiB resident')
        task = {'id': 't', 'type': 'stream', 'dbrps': [{'db': 'd', 'rp': 'r'}], 'script': "stream|from().measurement('m')"}
        a.post('/tasks', task)
        wait_for('the cluster works on', lambda: c.request('GET', '/kapacitor/v1/tasks/t')[0] == 200)


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], *sys.argv[3:], '-v'])
