#!/usr/bin/env python3
"""What a daemon costs that has nothing to do: time to start, memory, processor. Release build only: sanitizers cost
several times as much.

usage: test_idle.py DEBUG_BUILD [RELEASE_BUILD]
"""
import os
import pathlib
import re
import sys
import tempfile
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Member, requires, soak_only, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[2]).resolve() if len(sys.argv) > 2 and sys.argv[2] else None
MIB = 1 << 20
# Nearly all instructions of a start are in the loader, OpenSSL and SQLite.
START_INSTRUCTIONS = 70e6
START_SIMULATED_S = 60
ANONYMOUS_BYTES = 8 * MIB
RESIDENT_BYTES = 24 * MIB
IDLE_SHARE = 0.01


def processor_s(pid):
    """On the processor, all threads: waiting for one, on a busy machine, does not count."""
    total = 0
    for thread in os.listdir(f'/proc/{pid}/task'):
        total += int(pathlib.Path(f'/proc/{pid}/task/{thread}/schedstat').read_text().split()[0])
    return total / 1e9


def memory(pid):
    fields = {}
    for line in pathlib.Path(f'/proc/{pid}/status').read_text().splitlines():
        name, _, value = line.partition(':')
        if name in ('VmRSS', 'RssAnon'):
            fields[name] = int(value.split()[0]) * 1024
    return fields['RssAnon'], fields['VmRSS']


@unittest.skipIf(BUILD is None, 'needs a release build')
class Idle(unittest.TestCase):
    def setUp(self):
        self.folder = tempfile.TemporaryDirectory(prefix='kapacitor-e2e-')
        self.addCleanup(self.folder.cleanup)
        self.member = Member(BUILD, self.folder.name, 'idle')
        self.addCleanup(self.member.stop)

    @soak_only
    def test_start(self):
        """A first start, from nothing to the first answer and to the end, in instructions: what else the machine does at the
        same time does not change them. Those of the kernel are not counted."""
        plain = self.member.command()
        self.member.command = lambda: ['valgrind', '--tool=callgrind', '--callgrind-out-file=/dev/null', *plain]
        self.member.start(wait=False)
        wait_for('the first answer', self.member.answers, START_SIMULATED_S)
        self.assertEqual(self.member.stop(), 0)
        counted = int(re.search(r'Collected : (\d+)', (self.member.folder / 'stderr.log').read_text()).group(1))
        print('start and stop: %.1f million instructions' % (counted / 1e6))
        self.assertLess(counted, START_INSTRUCTIONS)

    @requires('the reference toolchain')
    def test_resident_memory(self):
        """Most of it is the code of libraries, whose size depends on the distribution."""
        self.member.start()
        time.sleep(5)
        self.assertLess(memory(self.member.process.pid)[1], RESIDENT_BYTES)

    def test_memory_and_processor(self):
        self.member.start()
        pid = self.member.process.pid
        time.sleep(1)
        before, began = processor_s(pid), time.monotonic()
        time.sleep(4)
        share = (processor_s(pid) - before) / (time.monotonic() - began)
        anonymous, resident = memory(pid)
        print('anonymous %.1f MiB, resident %.1f MiB, %.2f %% of a processor' %
              (anonymous / MIB, resident / MIB, share * 100))
        self.assertLess(anonymous, ANONYMOUS_BYTES)
        self.assertLess(share, IDLE_SHARE)


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
