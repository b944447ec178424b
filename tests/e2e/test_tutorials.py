#!/usr/bin/env python3
"""Follows the tutorials of docs/start as a reader does: saves each file, types each command into one shell, and compares the output with
the page. Only the folder is another one. The shell has a network of its own, so the default ports are free.

usage: test_tutorials.py DEBUG_BUILD     (in scripts/isolate)
"""
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import ROOT, Failed, requires, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
# A reader is slower than the server, so the test repeats commands that only read until they show the result.
READS = re.compile(r'grep |kapacitor.* (list|why|status)\b')
VARIES = re.compile(r'\d{4}-\d\d-\d\dT[\d:.]+Z|([0-9a-f]{4}-){7}[0-9a-f]{4}')  # times and fingerprints
END = 'the exit code was '


def words(text):
    return [VARIES.sub('*', line).split() for line in text.splitlines()]


@requires('namespaces')
class Tutorials(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory(prefix='kapacitor-tutorial-')
        self.addCleanup(folder.cleanup)
        self.folder = folder.name
        environment = {name: value for name, value in os.environ.items() if not name.lower().endswith('_proxy')}
        self.shell = subprocess.Popen(['unshare', '--net', 'bash'], env=environment | {'PATH': f'{BUILD}/cmd:{os.environ["PATH"]}'}, text=True,
                                      stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, start_new_session=True)
        self.addCleanup(self.end_shell)
        self.assertEqual(self.type('ip link set lo up'), (0, ''))

    def end_shell(self):
        os.killpg(self.shell.pid, signal.SIGKILL)
        self.shell.communicate()

    def type(self, command):
        """Returns the exit code and the output."""
        self.shell.stdin.write(f'{command}\necho "{END}$?"\n')
        self.shell.stdin.flush()
        output = ''
        while END not in output:
            line = self.shell.stdout.readline()
            self.assertTrue(line, f'the shell has ended: {command}\n{output}')
            output += line
        output, code = output.split(END)
        return int(code), output

    def expect(self, command, shown):
        last = None

        def is_as_shown():
            nonlocal last
            last = self.type(command)
            return last[0] == 0 and words(last[1]) == words(shown)

        try:
            if READS.match(command):
                wait_for('the output of the page', is_as_shown, 30, 0.2)
            elif not is_as_shown():
                raise Failed('the output is not that of the page')
        except Failed as failure:
            self.fail(f'{failure}\n$ {command}\n{last[1]}{END}{last[0]}; the page has:\n{shown}')

    def follow(self, name):
        page = (ROOT / 'docs/start' / name).read_text().replace('/tmp/', f'{self.folder}/')
        blocks = re.findall(r'(?s)(?:`([\w.]+)`:\n\n)?```(\w*)\n(.*?)```', page)
        self.assertGreater(len(blocks), 5)
        for file, language, text in blocks:
            if language == 'console':
                for command, shown in re.findall(r'(?m)^\$ (.*)\n((?:[^$].*\n)*)', text):
                    self.expect(command, shown)
            else:
                self.assertTrue(file, f'a block is neither a file nor commands:\n{text}')
                pathlib.Path(self.type('pwd')[1].strip(), file).write_text(text)
        wait_for('the servers have stopped', lambda: not list(pathlib.Path(self.folder).glob('*/*.pid')), 45)

    def test_first_alert(self):
        self.follow('first-alert.md')

    def test_cluster_of_three(self):
        self.follow('cluster.md')


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
