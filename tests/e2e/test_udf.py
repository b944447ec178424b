#!/usr/bin/env python3
"""User defined functions with the real daemon: the examples of docs/guides/udf.md, in Python and C, as processes and behind a
socket, and what becomes of a task whose function dies or does not keep up.

usage: test_udf.py DEBUG_BUILD [RELEASE_BUILD]
"""
import json
import os
import pathlib
import signal
import socket
import subprocess
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import ROOT, Cluster, soak_only, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
EXAMPLES = ROOT / 'docs/examples/udf'
START = 1700000000

SERVER = f'''
import sys
sys.path.insert(0, {str(EXAMPLES)!r})
import kapudf, moving_average
kapudf.serve(moving_average.MovingAverage, sys.argv[1])
'''
SLOW = f'''
import sys, time
sys.path.insert(0, {str(EXAMPLES)!r})
import kapudf
class Slow(kapudf.Function):
    def point(self, point):
        time.sleep(0.02)
        self.send(point)
kapudf.run(Slow)
'''

FORGETS = f'''
import sys
sys.path.insert(0, {str(EXAMPLES)!r})
import kapudf
class Forgets(kapudf.Function):
    def point(self, point):
        self.send(point)
    def snapshot(self):
        raise NotImplementedError("not supported")
kapudf.run(Forgets)
'''
STUMBLES = f'''
import sys, time
sys.path.insert(0, {str(EXAMPLES)!r})
import kapudf
class Stumbles(kapudf.Function):
    def point(self, point):
        if point["fields"]["usage"] < 0:
            time.sleep(2)  # the server asks for a snapshot meanwhile
            raise ValueError("below zero")
        self.send(point)
kapudf.run(Stumbles)
'''


def config(path):
    average = f'prog = "{sys.executable}"\nargs = ["{EXAMPLES}/moving_average.py"]'
    return f'''
[task]
  snapshot-interval = "200ms"
[udf]
[udf.functions]
  [udf.functions.movingAvg]
    {average}
    timeout = "30s"
    [udf.functions.movingAvg.env]
      PYTHONUNBUFFERED = "1"
  [udf.functions.outliers]
    prog = "{BUILD}/tests/e2e/udf_outliers"
    timeout = "30s"
  [udf.functions.slow]
    prog = "{sys.executable}"
    args = ["-c", {json.dumps(SLOW)}]
    timeout = "30s"
  [udf.functions.silent]
    prog = "{sys.executable}"
    args = ["-c", {json.dumps(SLOW.replace('self.send', 'if point["fields"]["usage"]: self.send'))}]
    timeout = "4s"
  [udf.functions.elsewhere]
    socket = "{path}"
    timeout = "30s"
  [udf.functions.forgets]
    prog = "{sys.executable}"
    args = ["-c", {json.dumps(FORGETS)}]
    timeout = "30s"
  [udf.functions.stumbles]
    prog = "{sys.executable}"
    args = ["-c", {json.dumps(STUMBLES)}]
    timeout = "30s"
  [udf.functions.missing]
    prog = "/does/not/exist"
    timeout = "1s"
'''


class Functions(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(BUILD, ('serverA',))
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.socket = self.cluster.folder / 'udf.sock'
        self.member = self.cluster.members[0]
        self.member.write_config(config(self.socket))
        self.member.start()

    def define(self, name, script, expect=200):
        status, body = self.member.request('POST', '/kapacitor/v1/tasks', {
            'id': name, 'dbrps': [{'db': 'machine', 'rp': 'autogen'}], 'status': 'enabled',
            'script': script + "|httpOut('out')"}, timeout=60)
        self.assertEqual(status, expect, body)
        return body

    def rows(self, task):
        """Of the last result: {group's tags: last values}."""
        status, body = self.member.request('GET', f'/kapacitor/v1/tasks/{task}/out')
        series = json.loads(body).get('series') or [] if status == 200 else []
        return {s.get('tags', {}).get('host'): dict(zip(s['columns'], s['values'][-1])) for s in series}

    def field(self, task, field, host='a'):
        return self.rows(task).get(host, {}).get(field)

    def write(self, first, values, host='a'):
        self.member.write('\n'.join(f'cpu,host={host} usage={v} {START + first + i}' for i, v in enumerate(values)),
                          precision='s')

    def start_again(self):
        self.member.start()
        wait_for('its tasks run', lambda: all(t['executing'] for t in self.member.get('/tasks')['tasks']))

    def listens(self):
        """The file of the socket exists before that."""
        with socket.socket(socket.AF_UNIX) as connection:
            return connection.connect_ex(str(self.socket)) == 0

    def saved_at(self):
        return (self.member.folder / 'data/checkpoints/average.checkpoint').stat().st_mtime_ns

    def error_of(self, task):
        return self.member.get(f'/tasks/{task}')['error']

    def test_a_process_keeps_its_state_over_a_restart(self):
        self.define('average', "stream|from().measurement('cpu').groupBy('host')@movingAvg().field('usage').size(3).as('m')")
        self.write(0, [1.0, 2.0, 3.0])
        self.write(0, [10.0, 20.0], host='b')
        wait_for('both groups have their average', lambda: self.field('average', 'm') == 2 and self.field('average', 'm', 'b') == 15)
        self.assertEqual(self.member.stop(), 0)
        self.start_again()
        self.write(3, [7.0])
        wait_for('the window goes on', lambda: self.field('average', 'm') == 4)
        # After a crash the task continues from the latest checkpoint.
        self.write(4, [8.0])
        wait_for('the value', lambda: self.field('average', 'm') == 6)
        for second in range(2):  # the first one may have begun before
            before = self.saved_at()
            self.write(10 + second, [1.0], host='b')
            wait_for('a checkpoint', lambda: self.saved_at() > before)
        self.member.kill()
        self.start_again()
        self.write(5, [9.0])
        wait_for('the window goes on', lambda: self.field('average', 'm') == 8)

    def test_batches_go_through_a_program_in_c(self):
        self.define('far', "stream|from().measurement('cpu').groupBy('host')|window().periodCount(10).everyCount(10)"
                           "@outliers().field('usage').sigma(2.0)")
        self.write(0, [1.0, 1.1, 0.9, 1.0, 1.1, 9.0, 1.0, 0.9, 1.1, 1.0])
        wait_for('the outlier alone', lambda: self.field('far', 'usage') == 9)
        status, body = self.member.request('GET', '/kapacitor/v1/tasks/far/out')
        self.assertEqual(len(json.loads(body)['series'][0]['values']), 1)

    def test_mistakes_are_told_when_the_task_is_defined(self):
        body = self.define('wrong', "stream|from()@movingAvg().feild('usage')", 400)
        self.assertIn('no method or property \\"feild\\" on *pipeline.UDFNode', body)
        body = self.define('wrong', "stream|from()@missing()", 400)
        self.assertIn('the UDF cannot be used: cannot start /does/not/exist: no such file or directory', body)
        self.define('late', "stream|from()@movingAvg().field('usage')")
        wait_for('the task has failed', lambda: 'it cannot start with these options: must supply window size' in self.error_of('late'))
        wait_for('it is in the log', lambda: 'failed to load UDF info' in self.member.log.read_text())

    def test_a_socket_that_is_there_later(self):
        server = subprocess.Popen([sys.executable, '-c', SERVER, self.socket])
        self.addCleanup(server.wait)
        self.addCleanup(server.kill)
        wait_for('the socket', self.listens)
        self.define('remote', "stream|from().measurement('cpu').groupBy('host')@elsewhere().field('usage').size(2)")
        self.write(0, [1.0, 3.0])
        wait_for('an average', lambda: self.field('remote', 'avg') == 2)
        with socket.socket(socket.AF_UNIX) as connection:  # Kapacitor 1.x waits until the function has closed it, too
            connection.settimeout(30)
            connection.connect(str(self.socket))
            connection.shutdown(socket.SHUT_WR)
            self.assertEqual(connection.recv(1), b'')
        self.member.stop()
        server.kill()
        server.wait()
        self.start_again()
        self.write(2, [5.0])
        server = subprocess.Popen([sys.executable, '-c', SERVER, self.socket])
        self.addCleanup(server.wait)
        self.addCleanup(server.kill)
        wait_for('it goes on with what has waited', lambda: self.field('remote', 'avg') == 4, 30)

    def test_what_fails_is_started_again(self):
        """An error in a point, a function without snapshots, and a server at a socket that is restarted."""
        server = subprocess.Popen([sys.executable, '-c', SERVER, self.socket])
        self.addCleanup(lambda: (server.kill(), server.wait()))
        wait_for('the socket', self.listens)
        self.define('forgets', "stream|from().measurement('cpu')@forgets()")
        self.define('stumbles', "stream|from().measurement('cpu')@stumbles()")
        self.define('remote', "stream|from().measurement('cpu')@elsewhere().field('usage').size(1).as('usage')")
        tasks, values = ('forgets', 'stumbles', 'remote'), iter(range(1, 1000))

        def go_on(since):
            """Whether each has given back one of the points from then on."""
            value = next(values)
            self.write(value, [float(value)])
            return all((self.field(t, 'usage') or 0) >= since for t in tasks)
        wait_for('all give back points', lambda: go_on(1), 60)
        wait_for('one is asked for a snapshot', lambda: 'it returns no snapshot of its state' in self.member.log.read_text(), 30)
        self.write(0, [-1.0])
        server.kill()
        server.wait()
        self.socket.unlink(missing_ok=True)
        wait_for('two tasks have failed', lambda: self.member.log.read_text().count('started again after a pause') >= 2, 30)
        server = subprocess.Popen([sys.executable, '-c', SERVER, self.socket])
        since = next(values)
        wait_for('all go on', lambda: go_on(since), 60)

    @soak_only
    def test_a_task_that_cannot_run_is_an_alert(self):
        self.assertIn('Warning: topic kapacitor has no handler', self.status_with_a_task())
        self.define('late', "stream|from()@movingAvg().field('usage')")

        def alerts():
            status, body = self.member.request('GET', '/kapacitor/v1/alerts/topics/kapacitor/events')
            return {e['id']: e['state'] for e in json.loads(body)['events']} if status == 200 else {}
        wait_for('the alert', lambda: list(alerts()) == ['TaskFails{severity="critical",task="late"}'], 60)
        state = list(alerts().values())[0]
        self.assertEqual(state['level'], 'CRITICAL')
        self.assertIn('it cannot start with these options: must supply window size', state['message'])
        self.member.request('DELETE', '/kapacitor/v1/tasks/late')
        wait_for('its end', lambda: [s['level'] for s in alerts().values()] == ['OK'], 60)

    def status_with_a_task(self):
        self.define('fine', "stream|from()")
        return self.member.client('kapacitor-ctl', 'status', check=False)[1]

    def test_a_dead_one_ends_its_task_and_no_other(self):
        self.define('average', "stream|from().measurement('cpu')@movingAvg().field('usage').size(3)")
        self.define('other', "stream|from().measurement('cpu').groupBy('host')")
        self.write(0, [1.0])
        wait_for('an average', lambda: self.field('average', 'avg') == 1)
        children = subprocess.run(['pgrep', '-P', str(self.member.process.pid)], capture_output=True, text=True).stdout.split()
        for child in children:
            os.kill(int(child), signal.SIGKILL)
        wait_for('the error', lambda: 'the process was ended by signal 9' in self.member.log.read_text())
        self.write(1, [2.0])
        wait_for('the other task goes on', lambda: self.field('other', 'usage') == 2)
        self.assertEqual(self.error_of('other'), '')

    def test_a_checkpoint_does_not_end_one_that_is_busy_for_longer_than_its_timeout(self):
        self.define('busy', "stream|from().groupBy('host')@silent()")
        self.write(0, [0] * 400 + [1])
        wait_for('the last point', lambda: self.field('busy', 'usage') == 1, 40)
        self.assertNotIn('task failed', self.member.log.read_text())

    def test_a_slow_one_holds_up_no_other(self):
        self.define('slow', "stream|from().measurement('cpu')@slow()")
        self.define('other', "stream|from().measurement('cpu').groupBy('host')")
        text = 'x' * 1000
        for part in range(10):
            self.member.write('\n'.join(f'cpu,host=a usage={part}.0,text="{text}" {START + part * 2000 + i}'
                                        for i in range(2000)), precision='s')
        wait_for('the other task has all', lambda: self.field('other', 'usage') == 9)

        def slow():
            return self.member.get('/tasks/slow')['stats']['node-stats']['slow2']
        wait_for('what was left out is counted', lambda: slow()['points_dropped'] > 0)
        self.assertLess(slow()['points_dropped'], 10000)
        self.assertEqual(self.error_of('slow'), '')


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], *sys.argv[3:]])
