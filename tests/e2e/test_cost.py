#!/usr/bin/env python3
"""What a task costs is told by `kapacitor show`, `kapacitor top` and /metrics, and one that holds more memory than it may
is ended, alone.

usage: test_cost.py DEBUG_BUILD [RELEASE_BUILD]
"""
import pathlib
import re
import sys
import tempfile
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Member, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
BUDGET = 1_000_000
DEAR = '''dbrp "db"."rp"
stream
    |from()
        .measurement('m')
        .groupBy('host')
    |window()
        .period(1h)
        .every(1h)
    |mean('v')
    |log()
'''
CHEAP = '''dbrp "db"."rp"
stream
    |from()
        .measurement('m')
    |log()
        .level('DEBUG')
'''


class Cost(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory(prefix='kapacitor-e2e-')
        self.addCleanup(folder.cleanup)
        self.member = Member(BUILD, folder.name, 'cost', f'[task]\n  memory-budget = {BUDGET}\n')
        self.addCleanup(self.member.stop)
        self.member.start()
        for task, script in (('dear', DEAR), ('cheap', CHEAP)):
            self.member.post('/tasks', {'id': task, 'type': 'stream', 'script': script, 'status': 'enabled'})
        self.second = 0

    def feed(self, seconds, hosts=50):
        """A point a second for each host."""
        times = range(self.second + 1, self.second + seconds + 1)
        self.second += seconds
        self.member.write('\n'.join(f'm,host=h{i} v={i}.25 {at}' for at in times for i in range(hosts)), 'db', 'rp', 's')

    def metrics(self, task):
        """The task's figures and those of its nodes, as bytes and as nanoseconds of processor time."""
        text = self.member.request('GET', '/metrics?detail=nodes')[1]
        found = re.findall(r'(?m)^kapacitor_(?:nodes|tasks)_(bytes|cpu)(?:_seconds_total)?\{(.*)\} (\S+)$', text)
        return {(name, (re.search('node="([^"]*)"', tags) or ['', 'all'])[1]): round(float(value) * (1e9 if name == 'cpu' else 1))
                for name, tags, value in found if f'task="{task}"' in tags}

    def client(self, *args):
        return self.member.client('kapacitor', *args)[1]

    def test_what_tasks_cost_is_told(self):
        self.feed(200)
        dear = wait_for('all points to be in the window', lambda: [
            m for m in [self.metrics('dear')] if m['bytes', 'window2'] > 200 * 50 * 8])[0]
        for name in ('bytes', 'cpu'):
            nodes = [v for (n, node), v in dear.items() if n == name and node != 'all']
            self.assertEqual(len(nodes), 5)
            self.assertEqual(dear[name, 'all'], sum(nodes))
        self.assertGreater(dear['bytes', 'all'], 10 * self.metrics('cheap')['bytes', 'all'])
        self.assertGreater(dear['cpu', 'window2'], 0)
        shown = self.client('show', 'dear')
        self.assertRegex(shown, r'Cost:\nNode +Memory +Processor *\n\(all\) +[\d.]+ k?B +[\d.]+ s *\n')
        self.assertRegex(shown, r'\nwindow2 +[\d.]+ kB +[\d.]+ s *\n')
        top = self.client('top', '-interval', '100ms').splitlines()
        self.assertRegex(top[0], r'^Task +CPU % +Memory +Dearest node +of it %')
        self.assertEqual({line.split()[0] for line in top[1:]}, {'dear', 'cheap'})

    def test_a_task_that_holds_too_much_is_ended_alone(self):
        def ended():  # it is started again after a pause, so the error is read with the same request that sees the end
            self.feed(50)
            shown = '' if self.member.get('/tasks/dear')['executing'] else self.client('show', 'dear')
            return 'Executing: false' in shown and 'Error: \n' not in shown and shown
        shown = wait_for('the task to be ended', ended, 60, 0.05)
        self.assertRegex(shown, r'Error: window2: the task holds 2\d{6} bytes, which is more than twice its memory budget of 1000000\n')
        wait_for('it is logged', lambda: 'msg="task failed"' in self.member.log.read_text())
        self.feed(1)
        self.assertTrue(self.member.get('/tasks/cheap')['executing'])


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1], verbosity=2)
