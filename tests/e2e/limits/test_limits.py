"""Goes just past the limits of docs/reference/limits.md, and checks that alerts, pings, people and deliveries keep working.

The server is the release build, because sanitizers multiply its memory. The kernel ends it at a cap on its processor time or its heap."""
import itertools
import json
import os
import pathlib
import re
import sys
import unittest

from cluster import ROOT, free_ports, soak_only, wait_for
from limit_probes import API, PROBES, fill, write_names
from problem_scene import Scene

RELEASE = pathlib.Path(sys.argv[-1]).resolve()
UNITS = {'': 1, 'KiB': 1 << 10, 'MiB': 1 << 20}


def read_page():
    """Returns the numbers of each row in the tables of limits."""
    rows = re.findall(r'(?m)^\| ([^|]+) \| ([^|]+) \|[^|\n]*\|$', (ROOT / 'docs/reference/limits.md').read_text())
    return {what: [int(number.replace(',', '')) * UNITS[unit] for number, unit in re.findall(r'(\d(?:,?\d)*) ?([KM]iB)?', limits)]
            for what, limits in rows if what != 'what'}


def list_probes(mark):
    """Returns the row, the limit and the probe of all that have this mark, or with None no mark."""
    page = read_page()
    return [(what, limit, probe) for what, probes in PROBES.items() for limit, probe in zip(page[what], probes)
            if next(iter(vars(probe)), None) == mark]


class Page(unittest.TestCase):
    def test_each_number_has_a_probe(self):
        self.assertEqual({what: len(limits) for what, limits in read_page().items()}, {what: len(probes) for what, probes in PROBES.items()})

    def test_limits_that_unit_tests_play_are_those_of_the_source(self):
        for what, limit, probe in list_probes('is_constant'):
            with self.subTest(what, limit=limit):
                probe(self, limit)


class Site(unittest.TestCase):
    MEMORY_BYTES, CPU_SECONDS = 512 << 20, 120  # This is the memory of the smallest site in the manual.

    def start(self, scene):
        self.scene, self.server, self.numbers = scene, scene.first, itertools.count()
        self.ports = dict(zip(('graphite', 'opentsdb'), free_ports(2)))
        self.server.write_config('[[graphite]]\nenabled = true\nbind-address = "127.0.0.1:%(graphite)d"\n'
                                 '[opentsdb]\nenabled = true\nbind-address = "127.0.0.1:%(opentsdb)d"\n' % self.ports)
        # The server takes --rss for its memory, but only --data is enforced. That also counts the stacks of the threads, which are
        # mostly untouched, so their number must not depend on the machine.
        self.caps = ['prlimit', f'--rss={self.MEMORY_BYTES}', f'--data={self.MEMORY_BYTES + (1 << 30)}', f'--cpu={self.CPU_SECONDS}']
        processors = ','.join(map(str, sorted(os.sched_getaffinity(0))[:2]))
        self.server.command = lambda command=self.server.command(): [*self.caps, 'taskset', '-c', processors, *command]
        scene.start()
        self.pages = scene.open_sink()
        for topic in 'alertmanager', 'team':
            scene.add_handler(topic, 'pages', self.pages)
        self.server.post('/alerts/topics/storm/handlers', {'id': 'log', 'kind': 'log', 'options': {'path': '/dev/null'}})
        scene.define('rule', '''stream|from().measurement('m').groupBy('host')|alert().id('{{ index .Tags "host" }}')
                                .crit(lambda: "v" > 0).topic('team')''')
        self.server.write('m,host=calm v=0')
        self.request('PUT', API + '/alerts/heartbeats/job', {'interval': '1h', 'topic': 'team'})

    def request(self, method, path, body=None, headers=None):
        return self.server.request(method, path, body, headers, timeout=120)

    def make_name(self):
        return f'name{next(self.numbers):04}'

    def await_page(self, name):
        wait_for(f'{name} pages', lambda: any(name in d.event['id'] for d in self.pages.all()), every=.01)

    def check_rule(self):
        host, posted = self.make_name(), self.make_name()
        self.server.write(f'm,host={host} v=1')
        self.assertEqual(self.request('POST', '/api/v2/alerts', [{'labels': {'alertname': posted}}])[0], 200)
        self.await_page(host)
        self.await_page(posted)
        self.assertEqual(self.request('POST', API + '/alerts/ping/job')[0], 204)
        self.server.post('/alerts/take', {'alerts': [{'topic': 'team', 'id': host}], 'by': 'ann'})
        peak_kib = re.search(r'VmHWM:\s+(\d+)', pathlib.Path(f'/proc/{self.server.process.pid}/status').read_text())[1]
        self.assertLess(int(peak_kib) << 10, self.MEMORY_BYTES)

    def play(self, what, limit, probe):
        with self.subTest(what, limit=limit):
            probe(self, limit)
            self.check_rule()


class Cheap(Site):
    def test_each_limit_holds_and_pages_go_on(self):
        self.start(self.enterContext(Scene(RELEASE, 1)))
        for row in list_probes(None):
            self.play(*row)


@soak_only
class Heavy(Site):
    MEMORY_BYTES, CPU_SECONDS = 2 << 30, 600

    def test_each_limit_holds_and_pages_go_on(self):
        for row in list_probes('is_heavy'):
            with Scene(RELEASE, 1) as scene:
                self.start(scene)
                self.play(*row)


@soak_only
class LittleMemory(Site):
    MEMORY_BYTES = 150 << 20

    def test_a_storm_of_alerts_stays_within_the_memory_also_after_a_restart(self):
        self.start(self.enterContext(Scene(RELEASE, 1)))
        statuses = {self.request('POST', '/api/v2/alerts', [
            {'labels': {'alertname': 'Storm', 'pod': f'p{i}', 'topic': 'storm'}, 'annotations': {'description': 'x' * 900}}
            for i in range(first, first + 1000)])[0] for first in range(0, 40_000, 1000)}
        self.assertEqual(statuses, {200, 429})
        self.assertTrue(self.scene.list_problems('AlertsRefused'))
        self.check_rule()
        self.server.kill()
        self.server.start()
        self.check_rule()

    def test_names_stay_within_the_memory(self):
        self.start(self.enterContext(Scene(RELEASE, 1)))
        fill(write_names, 'names', step=8192, margin=8192)(self, 2 * self.MEMORY_BYTES >> 10)
        self.check_rule()


@soak_only
class EndedStorm(Site):
    MEMORY_BYTES = 72 << 20

    def test_the_shortage_of_memory_ends_soon_after_the_alerts(self):
        def post(alert):
            self.assertEqual(self.request('POST', '/api/v2/alerts', [alert])[0], 200)
        self.start(self.enterContext(Scene(RELEASE, 1)))
        kept, *storm = ({'labels': {'alertname': 'Storm', 'pod': str(number), 'topic': 'storm'} | {f'q{i}': os.urandom(3000).hex() for i in range(10)}}
                        for number in range(100))
        for alert in kept, *storm:
            post(alert)
        self.assertTrue(self.scene.list_problems('MemoryLow'))
        for alert in storm:
            post(alert | {'endsAt': '2020-01-01T00:00:00Z'})
        wait_for('the shortage ends', lambda: post(kept) or not self.scene.list_problems('MemoryLow'), 120, every=5)
        listed = json.loads(self.request('GET', '/api/v2/alerts?filter=alertname%3DStorm')[1])
        self.assertEqual([alert['labels']['pod'] for alert in listed], ['0'])


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
