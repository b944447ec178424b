"""Faults of the server's own program: they are reported, and the second one quarantines what caused it. faults.c plants them.

    test_crashes.py DEBUG_BUILD RELEASE_BUILD [unittest arguments]
"""
import json
import os
import pathlib
import re
import signal
import socket
import sys
import threading
import time
import unittest

from cluster import Cluster, Failed, Sink, soak_only, wait_for

BUILD = RELEASE = None
THREE = ('serverA', 'serverB', 'serverC')
LIMIT = 60  # seconds, within which other alerts arrive again


def task(name, condition='"v" > 0'):
    script = (f"stream|from().measurement('{name}').groupBy('host')"
              f"|alert().id('{{{{ index .Tags \"host\" }}}}').crit(lambda: {condition}).stateChangesOnly().topic('{name}')")
    return {'id': name, 'type': 'stream', 'dbrps': [{'db': 'machine', 'rp': 'autogen'}], 'script': script, 'status': 'enabled'}


class Faults(unittest.TestCase):
    """Servers with planted faults, a task "good", and handlers for it and for the topic "kapacitor"."""
    names = THREE[:1]
    config = ''

    def build(self):
        return BUILD

    def setUp(self):
        self.sink = Sink()
        self.addCleanup(self.sink.close)
        self.cluster = self.enterContext(Cluster(self.build(), self.names, self.config))
        self.members, self.first = self.cluster.members, self.cluster.members[0]
        self.armed = self.cluster.folder / 'armed'
        self.armed.touch()
        self.ended, self.markers = [], 0
        self.systemd = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.addCleanup(self.systemd.close)
        self.systemd.bind(str(self.cluster.folder / 'notify'))
        for member in self.members:
            member.command = lambda command=member.command(): ['env', *self.environment(), *command]
        self.cluster.start().join()
        self.define('good')
        self.handler('good')
        self.handler('kapacitor')

    def environment(self):
        """A test sends SIGBUS, which the sanitizer must not report as a fault."""
        library = pathlib.Path(BUILD).resolve() / 'tests/e2e/libfaults.so'
        return [f'LD_PRELOAD={library}', f'KAP_FAULTS_ARMED={self.armed}',
                f'ASAN_OPTIONS={os.environ.get("ASAN_OPTIONS", "")}:verify_asan_link_order=0:symbolize=0:handle_sigbus=0']

    def supervise(self):
        """Starts each member again when it has ended, as systemd does."""
        stopped = threading.Event()

        def run():
            while not stopped.wait(0.2):
                for member in self.members:
                    if member.process.poll() is not None:
                        self.ended.append(member.hostname)
                        member.start(wait=False)
        thread = threading.Thread(target=run)
        thread.start()
        self.addCleanup(thread.join)
        self.addCleanup(stopped.set)

    def define(self, name, *condition):
        self.first.post('/tasks', task(name, *condition))
        for member in self.members:
            wait_for(f'{member.hostname} runs {name}', lambda m=member: name in m.running(), LIMIT)

    def handler(self, topic, name='hook', wait=True, **options):
        self.first.post(f'/alerts/topics/{topic}/handlers', {'id': name, 'kind': 'post', 'options': {'url': self.sink.url, **options}})
        for member in self.members if wait else []:
            wait_for('the handler is there', lambda m=member: m.get(f'/alerts/topics/{topic}/handlers/{name}'), LIMIT)

    def until(self, what, condition):
        """Members end and start meanwhile."""
        def ask():
            try:
                return condition()
            except OSError:
                return None
        try:
            return wait_for(what, ask, LIMIT, every=0.25)
        except Failed as e:
            raise Failed('\n'.join([str(e), *(f'--- {m.hostname}\n{m.tail(40)}' for m in self.members)])) from None

    def write(self, name, host, value=1):
        line = f'{name},host={host} v={value} {time.time_ns()}'
        for member in self.members:
            try:
                member.request('POST', '/kapacitor/v1/write?db=machine&rp=autogen', line, timeout=2)
            except OSError:
                pass  # The member has crashed or hangs.

    def arrived(self, host):
        return [d for d in self.sink.all() if d.event['id'] == host]

    def other_alerts_arrive(self):
        self.markers += 1
        host = f'marker{self.markers}'
        self.until('another alert arrives', lambda: self.arrived(host) or self.write('good', host))

    def quarantined(self, prefix):
        """Waits until all members have quarantined it, and returns its name."""
        def name(member):
            return next((q for q in member.get('/crashes')['quarantined'] if q.startswith(prefix)), None)

        def names():
            return [self.until(f'{m.hostname} has quarantined {prefix}', lambda m=m: name(m)) for m in self.members]
        names()
        # A process reports its crash to the others first, and still answers while it prints its stack.
        if len(self.members) > 1:
            self.until('the crashed processes have ended', lambda: len(self.ended) >= len(self.first.get('/crashes')['crashes']))
        return names()[0]

    def reported(self, text):
        self.until(f'status says "{text}"', lambda: text in self.first.client('kapacitor-ctl', 'status', check=False)[1])
        self.until(f'an alert says "{text}"', lambda: any(text in d.event['message'] for d in self.sink.all()))

    def crash_lines(self):
        return [line for m in self.members for line in m.log.read_text().splitlines() if 'the server has crashed' in line]

    def status(self, member, path):
        return member.request('GET', path)[0]


class InAHandler(Faults):
    names = THREE

    @soak_only
    def test_the_delivery_and_then_the_handler_are_quarantined(self):
        self.define('bad')
        self.handler('bad', headers={'X-Fault': 'planted-crash'})
        self.supervise()
        self.write('bad', 'web1')
        delivery = self.quarantined('delivery/bad/hook/web1@')
        self.other_alerts_arrive()
        self.assertEqual(len(self.ended), 2, 'the third member does not try it')
        for line in self.crash_lines():
            self.assertRegex(line, rf'cause="SIGSEGV" version="\d[^"]*" thread="[^"]+" work="{delivery} in handler/bad/hook" '
                                   r'stack="planted_crash.* < kap_http_send_new')
        self.reported(f'{delivery} is quarantined')
        self.reported(f'the server {self.ended[0]} crashed')

        self.until('all run the task', lambda: all('bad' in m.running() for m in self.members))
        self.write('bad', 'web2')
        self.quarantined('handler/bad/hook')
        self.other_alerts_arrive()
        self.assertEqual(len(self.ended), 3)

        self.armed.unlink()
        self.assertIn(delivery, self.members[1].client('kapacitor-ctl', 'crash', 'list')[1])
        self.members[1].client('kapacitor-ctl', 'crash', 'retry', 'handler/bad/hook')
        self.until('both events arrive', lambda: self.arrived('web1') and self.arrived('web2'))
        self.other_alerts_arrive()
        self.assertEqual([len(self.arrived(host)) for host in ('web1', 'web2')], [1, 1])


class InANode(Faults):
    names = THREE

    def test_the_task_is_quarantined(self):
        self.define('bad', 'cbrt("v") > 1.0')
        self.supervise()
        self.write('bad', 'web1', 666)
        self.quarantined('task/bad')
        self.other_alerts_arrive()
        self.until('all run the other task', lambda: all('good' in m.running() for m in self.members))
        self.write('bad', 'web1', 666)
        self.other_alerts_arrive()
        self.assertEqual(len(set(self.ended)), len(self.ended), 'no member crashes twice')
        self.assertRegex(self.crash_lines()[0], r'thread="worker \d+" work="task/bad" stack="planted_crash')
        self.until('no member runs the task', lambda: not any('bad' in m.running() for m in self.members))
        self.until('the task shows the reason', lambda: 'quarantined' in self.first.get('/tasks/bad')['error'])
        self.reported('task/bad is quarantined')

        self.armed.unlink()
        self.first.client('kapacitor-ctl', 'crash', 'retry', 'task/bad')
        self.until('all run the task again', lambda: all('bad' in m.running() for m in self.members))
        self.assertEqual(self.members[2].get('/crashes')['quarantined'], [])


class InAnEntry(Faults):
    names = THREE[:2]

    def send(self, value=1):
        return self.first.request('POST', '/kapacitor/v1/write?db=planted-entry&rp=autogen', f'm v={value} 1', timeout=10)

    def test_the_write_is_quarantined(self):
        self.first.post('/tasks', task('bad') | {'dbrps': [{'db': 'planted-entry', 'rp': 'autogen'}]})  # so the name is compared
        self.until('all run the task', lambda: all('bad' in m.running() for m in self.members))
        self.supervise()
        self.until('the write is refused', lambda: self.send()[0] == 400)
        entry = self.quarantined('entry/planted-entry@')
        self.other_alerts_arrive()
        status, text = self.until('the member answers', self.send)
        self.assertEqual((status, 'quarantined' in str(text)), (400, True))
        self.assertLessEqual(len(self.ended), 3)
        self.reported(f'{entry} is quarantined')

        self.armed.unlink()
        self.until('another write is accepted', lambda: self.send(2)[0] == 204)
        self.first.client('kapacitor-ctl', 'crash', 'retry', entry)
        self.until('it is accepted again', lambda: self.send()[0] == 204)


class InTheLoop(Faults):
    names = THREE

    @soak_only
    def test_members_that_hang_end_and_the_definition_is_quarantined(self):
        self.supervise()
        self.handler('good', 'bad', wait=False, headers={'X-Fault': 'planted-hang'})
        began = time.monotonic()
        for member in self.members[1:]:
            self.until('/health fails', lambda m=member: self.status(m, '/health') == 503)
            self.assertEqual(self.status(member, '/ready'), 503)
        self.assertIn('the control loop makes no progress', self.members[1].request('GET', '/health')[1])
        name = self.quarantined('definition/handler/good/bad@')
        self.other_alerts_arrive()
        self.assertLess(time.monotonic() - began, LIMIT)
        self.assertEqual(len(set(self.ended)), len(self.ended), 'no member hangs twice')
        log = self.members[1].log.read_text()
        self.assertRegex(log, rf'cause="the control loop made no progress for 30 s".* work="{name}" stack=".*planted_hang')
        self.assertLessEqual({'worker 0', 'kapacitord'}, set(re.findall(r'msg="stack of a thread".* thread="([^"]*)"', log)))
        self.assertEqual([self.status(m, '/health') for m in self.members], [200] * 3)
        self.reported(f'{name} is quarantined')

        self.armed.unlink()
        self.first.client('kapacitor-ctl', 'crash', 'retry', name)
        self.until('the handler is applied', lambda: self.members[2].get('/alerts/topics/good/handlers/bad'))


class OneServer(Faults):
    def test_a_file_that_crashes_two_starts_is_moved_away(self):
        data = self.first.folder / 'data'
        self.first.stop()
        (data / 'replay.db-planted-crash').touch()
        for _ in range(2):
            self.assertNotEqual(self.first.start(wait=False).process.wait(LIMIT), 0)
        self.first.start()
        self.assertEqual(self.quarantined('file/'), 'file/replay.db')
        self.assertTrue((data / 'quarantine/replay.db/replay.db').exists())
        self.other_alerts_arrive()

        self.armed.unlink()
        self.first.client('kapacitor-ctl', 'crash', 'retry', 'file/replay.db')
        self.first.stop()
        self.first.start()
        self.assertTrue((data / 'replay.db-planted-crash').exists())
        self.assertEqual(self.first.get('/crashes')['quarantined'], [])

    def test_signals_of_other_processes_quarantine_nothing(self):
        for number in (signal.SIGKILL, signal.SIGKILL, signal.SIGABRT, signal.SIGBUS):
            self.first.process.send_signal(number)
            self.assertNotEqual(self.first.process.wait(LIMIT), 0)
            self.first.start()
        answer = self.first.get('/crashes')
        self.assertEqual([(c['cause'], c['work']) for c in answer['crashes']],
                         [('SIGABRT from another process', []), ('SIGBUS from another process', [])])
        self.assertEqual(answer['quarantined'], [])
        self.assertIn('crashed 2 times', self.first.client('kapacitor-ctl', 'status', check=False)[1])
        code, text = self.first.client('kapacitor-ctl', 'crash', 'retry', 'task/good', check=False)
        self.assertTrue(code and 'is not quarantined' in text, text)


class Release(Faults):
    """The optimised program has no debug information, and no sanitizer that provides a stack for signals."""
    watchdog_us = 90000000

    def build(self):
        return RELEASE

    def environment(self):
        return [*super().environment(), 'KAPACITOR_LOGGING_FORMAT=json', f'NOTIFY_SOCKET={self.systemd.getsockname()}',
                f'WATCHDOG_USEC={self.watchdog_us}']

    def test_the_report_names_functions_and_the_signal_takes_its_course(self):
        self.define('bad', 'cbrt("v") > 1.0')
        self.write('bad', 'web1', 666)
        self.assertEqual(self.first.process.wait(LIMIT), -signal.SIGSEGV)
        report = json.loads(self.crash_lines()[0])
        self.assertEqual((report['lvl'], report['cause'], report['work']), ('error', 'SIGSEGV', 'task/bad'))
        self.assertRegex(report['stack'], r'^planted_crash.* < kap_worker_process_input')
        self.armed.unlink()  # the start processes the point of the input log again
        self.first.start()

    def test_systemd_is_sent_signs_of_life(self):
        self.systemd.settimeout(LIMIT)
        while self.systemd.recv(100) != b'WATCHDOG=1':
            pass
        self.first.stop()
        self.watchdog_us = 20000
        self.first.start(wait=False)
        signs, until = 0, time.monotonic() + LIMIT
        while signs < 2 * LIMIT:  # more than a fixed interval of a second would give
            signs += self.systemd.recv(100) == b'WATCHDOG=1'
            self.assertLess(time.monotonic(), until)
        self.systemd.close()  # A socket that nobody reads would block the server.
        self.until('it has started', self.first.answers)


class Watchdog(Faults):
    def setUp(self):
        self.beats = Sink()
        self.addCleanup(self.beats.close)
        self.config = f'[heartbeat]\n url = "{self.beats.url}"\n method = "POST"\n body = "{{}}"\n interval = "1s"\n data-timeout = "0s"\n'
        super().setUp()

    def test_a_worker_that_hangs_fails_health_and_heartbeat_until_it_continues(self):
        self.define('bad', 'cbrt("v") > 1.0')
        self.write('bad', 'web1', 667)
        self.until('/health fails', lambda: self.status(self.first, '/health') == 503)
        self.assertEqual(self.status(self.first, '/ready'), 503)
        self.until('the heartbeat is withheld', lambda: 'one of its threads makes no progress' in self.first.log.read_text())
        beats = len(self.beats.all())
        self.armed.unlink()
        self.until('/health passes', lambda: self.status(self.first, '/health') == 200)
        self.until('the heartbeat is sent', lambda: len(self.beats.all()) > beats)

    @soak_only
    def test_a_slow_endpoint_and_a_suspended_process_are_no_hangs(self):
        slow = Sink()
        self.addCleanup(slow.close)
        slow.delay = 8
        script = f"stream|from().measurement('slow')|httpPost('{slow.url}').timeout(60s)"
        self.first.post('/tasks', {**task('slow'), 'script': script})
        self.handler('good', 'slow', url=slow.url)
        self.write('slow', 'web1')
        self.write('good', 'web1')
        self.until('the endpoint has answered the node and the handler', lambda: len(slow.all()) == 2)
        self.first.kill(signal.SIGSTOP)
        time.sleep(7)  # This is the fault, and not a wait for a result.
        self.first.kill(signal.SIGCONT)
        beats = len(self.beats.all())
        self.until('the watchdog has looked again', lambda: len(self.beats.all()) >= beats + 3)
        self.assertNotIn('makes no progress', self.first.log.read_text())


if __name__ == '__main__':
    BUILD, RELEASE = sys.argv[1:3]
    unittest.main(argv=[sys.argv[0], *sys.argv[3:]])
