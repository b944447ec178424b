"""At the limits of names and databases, a problem pages, tasks keep alerting, and no living host is reported as dead."""
import itertools
import json
import pathlib
import sys
import unittest

from cluster import soak_only, wait_equal, wait_for
from problem_scene import Scene, restart

BUILD = pathlib.Path(sys.argv[1]).resolve()
NAMES = 1 << 18  # The limit with little memory.
RULE = '''stream|from().measurement('system').groupBy('host')
|alert().id('{{ index .Tags "host" }}').crit(lambda: "load" > 10).stateChangesOnly().topic('hosts')'''
DEADMAN = '''stream|from().measurement('system').groupBy('host')
|deadman(0.0, 1s).id('dead {{ index .Tags "host" }}').stateChangesOnly().topic('hosts')'''


class Site(unittest.TestCase):
    def start(self, members=1):
        self.scene = self.enterContext(Scene(BUILD, members))
        self.server = self.scene.first
        self.server.command = lambda command=self.server.command(): ['prlimit', f'--rss={128 << 20}', *command]
        self.scene.start()
        self.pages = self.scene.open_sink()
        self.scene.add_handler('hosts', 'pages', self.pages)
        self.scene.define('rule', RULE)

    def write(self, lines, db='machine', member=None):
        return (member or self.server).request('POST', f'/write?db={db}', lines, timeout=120)[0]

    def list_pages(self):
        return [(d.event['id'], d.event['level']) for d in self.pages.all()]

    def await_page(self, host):
        wait_for(f'{host} pages', lambda: (host, 'CRITICAL') in self.list_pages(), 60)

    def flood(self, db='app', measurement='requests'):
        for first in range(0, NAMES, 32768):
            self.write('\n'.join(f'{measurement} load=0,' + ','.join(f'id{i + k}=1' for k in range(64))
                                 for i in range(first, first + 32768, 64)), db)

    def expect_problem(self, database, resource):
        wait_equal('the problem pages', lambda: self.scene.list_levels('WritesRefused', {'database': database}), ['CRITICAL'], 60)
        self.assertRegex(json.dumps(self.scene.list_problems('WritesRefused')), f'too many {resource}.*restart the server')


class Names(Site):
    def test_points_keep_the_fields_that_tasks_read(self):
        self.start()
        self.flood()
        self.assertEqual(self.write('system,host=h1 brand_new=1,load=99\nsystem,host=h2,new_tag=a load=99'), 204)
        self.assertEqual(self.write('system,host=h3 brand_new=1'), 400)
        self.await_page('h1')
        self.await_page('h2')
        self.expect_problem('app', 'names')

    def test_a_restart_frees_the_names_although_the_input_log_has_them(self):
        self.start()
        self.flood('machine', 'system')
        self.assertEqual(self.write('system,host=h1 brand_new=1'), 400)
        self.assertEqual(self.write(f'system,host=h1 id{NAMES - 20000}=1,load=99'), 204)
        self.await_page('h1')
        restart(self.server)
        self.server.client('kapacitor', 'status', check=False)
        self.assertIn('"id0"', json.dumps(self.server.get('/input/schema')))
        self.assertEqual(self.write('system,host=h1 brand_new=1'), 204)
        self.assertEqual(self.scene.list_problems('WritesRefused'), [])

    def test_a_member_keeps_those_fields_of_the_points_of_another(self):
        self.start(2)
        other = self.scene.members[1]
        self.flood()
        self.assertEqual(self.write('system,host=h1 brand_new=1,load=99', member=other), 204)
        self.await_page('h1')
        wait_for('this member has the point', lambda: any(
            s['name'] == 'ingress' and s['tags']['measurement'] == 'system' and s['values']['points_received']
            for s in self.server.get('/debug/vars')['kapacitor'].values()))

    def keep_writing(self):
        self.assertEqual(self.write('system,host=h1,new_tag=a load=1'), 400)
        return self.scene.list_problems('DeadmanSuspended')

    def suspend_deadman(self, host):
        """The host's point is the last one that is accepted."""
        self.start()
        self.flood()
        self.write('\n'.join(f'requests,key{i}=a load=0' for i in range(NAMES // 32)), 'app')
        self.scene.define('dead', DEADMAN)
        self.assertEqual(self.write(f'system,host={host} load=1\nsystem,host=h1,new_tag=a load=1'), 400)
        wait_for('the deadman leaves the host out', self.keep_writing, 60)

    def test_a_host_whose_points_are_refused_is_not_dead(self):
        self.suspend_deadman('h1')
        self.assertEqual(self.list_pages(), [])
        self.await_page('dead h1')  # The host has really stopped now.

    def test_a_host_that_dies_meanwhile_is_reported_when_no_more_points_are_refused(self):
        """Refused points may be those of any host, so the problem pages instead for as long as they arrive."""
        self.suspend_deadman('h2')
        wait_equal('the problem pages', lambda: self.keep_writing() and self.scene.list_levels('WritesRefused', {}), ['CRITICAL'], 60)
        self.assertIn('silent hosts may not be reported', json.dumps(self.scene.list_problems('WritesRefused')))
        self.scene.feed('system,host=h1 load=1')  # The writer is corrected.
        self.await_page('dead h2')
        self.assertEqual(self.scene.list_levels('WritesRefused', {}), ['CRITICAL'])


@soak_only
class Databases(Site):
    def test_the_databases_of_tasks_stay_writable(self):
        self.start()
        first = next(f'd{i}' for i in itertools.count() if self.write('m v=1', f'd{i}') != 204)
        self.assertEqual(self.write('m v=1', 'another'), 400)
        self.assertEqual(self.write('system,host=h1 load=99'), 204)
        self.await_page('h1')
        self.expect_problem(first, 'databases')


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
