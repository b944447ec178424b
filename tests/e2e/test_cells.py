#!/usr/bin/env python3
"""The files of docs/examples/cells, with cells that are added under data, and a person who works at the top.

usage: test_cells.py BUILD
"""
import itertools
import json
import pathlib
import shutil
import sys
import threading
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cells_example import WITH_LABELS, install_cell, start_top  # noqa: E402
from cluster import Cluster, Sink, soak_only, wait_delivered, wait_equal, wait_for  # noqa: E402
from kafka_broker import Broker  # noqa: E402
from problem_scene import Scene, edit_config  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()


class Example(unittest.TestCase):
    def setUp(self):
        self.scene = self.enterContext(Scene(BUILD, 2))
        self.top, self.cell = self.scene.members
        start_top(self.top, {'http://pager/alerts': self.scene.sink.url})
        wait_for('the rules of the top run', lambda: len(self.top.running()) == 4)

    def list_levels(self, task):
        return [delivery.event['level'] for delivery in self.scene.sink.all() if delivery.event['id'].startswith(task)]

    def test_a_cell_that_has_never_started_is_reported(self):
        begin = int(time.time()) - 600
        self.top.write('\n'.join(f'cpu_sums,dc=a,cell={cell},cells=4 hosts.count=1i,usage.sum=1 {begin + second}'
                                 for second in range(0, 600, 10) for cell in range(3 if second < 300 else 4)), db='cells', precision='s')
        wait_for('the alert and its recovery', lambda: self.list_levels('cells_missing') == ['CRITICAL', 'OK'])
        wait_for('the top has a handler for its own problems', lambda: not self.scene.list_problems('NotMonitored'))

    def test_cells_that_disagree_about_their_count_are_reported_but_a_change_of_all_is_not(self):
        begin = int(time.time()) - 1200
        counts = [(2, 2)] * 20 + [(3, 3, 3)] * 30 + [(3, 4, 3)] * 40 + [(3, 3, 3)] * 30
        self.top.write('\n'.join(f'cpu_sums,dc=a,cell={cell},cells={count} hosts.count=1i,usage.sum=1 {begin + 10 * i}'
                                 for i, of_cells in enumerate(counts) for cell, count in enumerate(of_cells)), db='cells', precision='s')
        wait_equal('the alert and its recovery', lambda: self.list_levels('cells_disagree'), ['CRITICAL', 'OK'])
        self.assertEqual(self.list_levels('cells_missing'), [])

    def test_the_api_accepts_the_timeout_of_a_handler_as_its_file_does(self):
        for timeout, status in ('10m', 200), ('ten', 500):
            handler = {'id': timeout, 'kind': 'alertmanager', 'options': {'url': self.scene.sink.url, 'timeout': timeout}}
            self.assertEqual(self.top.request('POST', '/kapacitor/v1/alerts/topics/other/handlers', handler)[0], status)

    def test_rules_that_do_not_suit_a_cell_are_named(self):
        self.cell.write_config('[[kafka-input]]\ncells = 2')
        self.cell.start()
        unsuited = {'dc': "stream|from().groupBy('dc')|window().period(1m)|mean('v')|alert()",
                    'regrouped': "stream|from().groupBy('host')|groupBy(*).exclude('host')|deadman(0.0, 1m)",
                    'long': "stream|from().groupBy('host')|window().period(1d).every(1h)|mean('v')|alert()",
                    'batch': "batch|query('SELECT v FROM d.r.m').period(1m).every(1m).groupBy('host')|alert()"}
        suited = {'host': "stream|from().groupBy(*)|deadman(0.0, 1m)", 'other': 'dbrp "other"."autogen"\nstream|from()|alert()',
                  'late': "stream|from().groupBy('host').lateness(5s)|alert()",
                  'sums': "stream|from().groupBy('dc')|influxDBOut().database('cells').cellTags()"}
        result = self.cell.post('/definitions/check', {'tasks': {name: {'script': script} for name, script in (unsuited | suited).items()}})
        self.assertEqual({hint['id'] for found in result.values() for hint in found if hint['check'] == 'cells'}, set(unsuited))

    @soak_only
    def test_an_alert_with_labels_lasts_while_its_cell_has_it_and_ends_when_the_cell_is_rebuilt(self):
        broker = Broker()
        self.addCleanup(broker.close)
        install_cell(self.cell, 0, WITH_LABELS | {'kafka:9092': f'127.0.0.1:{broker.server_address[1]}', 'http://top:9092': self.top.url,
                                    'repeat: 3m': 'repeat: 1m', 'timeout: 10m': 'timeout: 70s'})
        self.cell.start()
        wait_for('the cell reads', lambda: len(self.cell.running()) == 2 and self.cell.stats('kapacitor_kafka_input')['reading'])
        broker.send(*(f'cpu,cpu=cpu-total,dc=a,host=web1 usage_user=95 {int(time.time()) - age}' for age in (660, 0)))
        wait_for('two repetitions, which outlast the timeout', lambda: self.cell.stats('kapacitor_alerts')['delivered'] >= 3, 180, every=1)
        self.assertEqual(self.list_levels('host_busy'), ['CRITICAL'])
        self.cell.stop()
        shutil.rmtree(self.cell.folder / 'data')
        self.cell.start()
        wait_for('the recovery', lambda: self.list_levels('host_busy') == ['CRITICAL', 'OK'], 120)
        self.assertEqual(len(self.cell.running()), 2)


DEAD = """dbrp "telegraf"."autogen"
stream|from().measurement('cpu').groupBy('host')|deadman(0.0, 8s).id('dead/{{ .Tags.host }}').stateChangesOnly().topic('site')"""


def make_rule(name, levels, source=".groupBy('host')", nodes=''):
    return f"""dbrp "telegraf"."autogen"
stream|from().measurement('cpu'){source}{nodes}|alert().id('{name}/{{{{ .Tags.host }}}}'){levels}.stateChangesOnly().topic('site')"""


class Site(unittest.TestCase):
    """Host N writes to partition N % 6 twice a second, with its value in `usage`, which may be a function."""
    tests_per_part = 1
    tasks = {'dead': DEAD}
    changes = {}

    def start(self, cells, members_of_first=1):
        self.broker, self.pager, self.usage, self.expected = Broker(6), Sink(), {}, {}
        self.addCleanup(self.broker.close)
        self.addCleanup(self.pager.close)
        self.top = self.enterContext(Cluster(BUILD, ('top',))).members[0]
        start_top(self.top, {'http://pager/alerts': self.pager.url})
        self.cells = []
        self.add_cell(cells, members_of_first)
        self.cells[0].start()
        self.wait_for_commits()
        # A new cluster skips old messages until it has reached the ends of its partitions.
        wait_for('the cell has fetched', lambda: all(partition.was_fetched for partition in self.broker.partitions[::cells]))
        stops = threading.Event()

        def feed():
            while not stops.wait(0.5):
                self.send(self.usage)
        threading.Thread(target=feed).start()
        self.addCleanup(stops.set)

    def add_cell(self, cells, members=1):
        number = len(self.cells)
        self.cells.append(self.enterContext(Cluster(BUILD, [f'cell{number}-{i}' for i in range(members)])))
        if members > 1:  # They join before they have an admin, who would have to consent.
            for member in self.cells[number].start().join().members:
                member.stop()
        for member in self.cells[number].members:
            folder = install_cell(member, number, {'kafka:9092': f'127.0.0.1:{self.broker.server_address[1]}', 'http://top:9092': self.top.url,
                                                   'cells = 4': f'cells = {cells}', '.unit(1m)': '.unit(200ms)'} | self.changes)
            for name, script in self.tasks.items():
                (folder / f'tasks/{name}.tick').write_text(script)

    def wait_for_commits(self):
        for cell in self.cells:
            wait_for('the cell has committed', lambda c=cell: any(m.stats('kapacitor_kafka_input')['commit_timestamp_seconds'] for m in c.members), 90)

    def send(self, usage, age=0):
        for host, value in dict(usage).items():
            self.broker.partitions[host % 6].send(f'cpu,cpu=cpu-total,dc=a,host=h{host} usage_user={value() if callable(value) else value}', age=age)

    def expect_later(self, level, task, *hosts):
        for host in hosts:
            self.expected.setdefault(f'{task}/h{host}', []).append(level)

    def expect(self, level, task, *hosts):
        """Waits until the pager has got exactly the notifications about hosts that were expected so far."""
        def list_levels():
            levels = {}
            for event in (delivery.event for delivery in self.pager.all()):
                tags = event['data']['series'][0].get('tags', {})
                if tags.get('host', '').startswith('h'):
                    levels.setdefault(tags.get('alert_id', event['id']), []).append(event['level'])
            return levels
        self.expect_later(level, task, *hosts)
        wait_equal('the notifications', list_levels, self.expected, 90)

    def list_open(self, server):
        return {alert['tags'].get('alert_id', alert['id']): alert
                for alert in server.get('/alerts/events?state=free,taken,silenced&filter=host%3Dh*')['events']}

    def act_at_top(self, action, name):
        self.top.post(f'/alerts/{action}', {'alerts': [{'topic': 'site', 'id': self.list_open(self.top)[name]['id']}]})

    def grow(self, while_stopped, has_started=None):
        """Adds a cell, and waits for `has_started`, or else until all cells have finished the move."""
        count = len(self.cells)
        for cell in self.cells:
            wait_delivered(cell.members)
            for member in cell.members:
                self.assertEqual(member.stop(), 0)
                edit_config(member, f'cells = {count}', f'cells = {count + 1}')
        while_stopped()
        self.add_cell(count + 1)
        for cell in self.cells:
            cell.start()
        (has_started or self.wait_for_commits)()

    def check_new_cell(self):
        self.start(cells=1)
        self.usage |= {0: 95, 1: 95, 3: 95, 5: 5}
        self.expect('CRITICAL', 'host_busy', 0, 1, 3)
        self.grow(lambda: self.usage.update({3: 5, 5: 95}))
        self.expect_later('OK', 'host_busy', 3)
        self.expect('CRITICAL', 'host_busy', 5)
        self.usage |= {0: 5, 1: 5}
        self.expect('OK', 'host_busy', 0, 1)

    def kill_hosts(self, *hosts):
        for host in hosts:
            del self.usage[host]


class TopWithLabels(Site):
    changes = WITH_LABELS

    def test_ending_and_retiring_at_the_top_reach_the_cell_and_hide_no_later_failure(self):
        self.start(cells=2)
        cell = self.cells[0].members[0]
        wait_for('the rules run', lambda: len(cell.running()) == 3)
        cell.request('DELETE', '/kapacitor/v1/tasks/dead')
        self.usage |= {0: 95, 2: 95}
        self.expect('CRITICAL', 'host_busy', 0, 2)
        self.kill_hosts(0)
        fields = self.list_open(self.top)['host_busy/h0']['fields']
        self.assertEqual((fields['cell'], fields['generatorURL'].partition('/alerts/')[0]), ('0', cell.url))
        repetition = [alert | {'labels': alert['labels'] | {'topic': 'site'}} for alert in json.loads(self.top.request('GET', '/api/v2/alerts')[1])]
        self.act_at_top('end', 'host_busy/h0')
        self.assertEqual(self.top.post('/alerts/retire', {'hosts': ['h2']})['unknown'], [])
        self.expect('OK', 'host_busy', 0, 2)
        self.assertEqual(self.top.request('POST', '/api/v2/alerts', repetition)[0], 200)
        wait_for('the cell has followed', lambda: cell.get('/alerts/retire')['retirements'] and not self.list_open(cell), 30)
        self.usage[0] = 95
        self.expect('CRITICAL', 'host_busy', 0)

    def test_an_alert_that_its_cell_keeps_returns_after_it_was_ended_at_the_top(self):
        self.start(cells=2)
        self.usage[0] = 95
        self.expect('CRITICAL', 'host_busy', 0)
        repetition = [{'labels': alert['labels'] | {'topic': 'site'}, 'annotations': alert['annotations'], 'startsAt': alert['startsAt']}
                      for alert in json.loads(self.top.request('GET', '/api/v2/alerts')[1])]
        self.kill_hosts(0)
        self.cells[0].members[0].stop()
        self.act_at_top('end', 'host_busy/h0')
        self.expect('OK', 'host_busy', 0)

        def is_open_after_repetition():
            self.assertEqual(self.top.request('POST', '/api/v2/alerts', repetition)[0], 200)
            return 'host_busy/h0' in self.list_open(self.top)
        self.assertFalse(is_open_after_repetition())
        wait_for('the alert is open again', is_open_after_repetition, 60, 1)
        self.expect('CRITICAL', 'host_busy', 0)

    def test_a_new_cell_continues_and_ends_the_alerts_of_its_hosts(self):
        self.check_new_cell()


class Top(Site):
    def test_ending_and_retiring_at_the_top_reach_the_cell_and_hide_no_later_failure(self):
        self.check_ending_and_retiring(cells=2)

    def test_ending_and_retiring_at_the_top_reach_the_only_cell_of_a_site(self):
        self.check_ending_and_retiring(cells=1)

    def check_ending_and_retiring(self, cells):
        self.start(cells)
        cell = self.cells[0].members[0]
        wait_for('the rules run', lambda: len(cell.running()) == 3)
        cell.request('DELETE', '/kapacitor/v1/tasks/dead')
        self.usage |= {0: 95, 2: 95}
        self.expect('CRITICAL', 'host_busy', 0, 2)
        self.kill_hosts(0)
        self.assertEqual(self.list_open(self.top)['host_busy/h0']['cell'], {'number': '0', 'url': cell.url})
        self.act_at_top('end', 'host_busy/h0')
        self.assertEqual(self.top.post('/alerts/retire', {'hosts': ['h2']})['unknown'], [])
        self.expect('OK', 'host_busy', 0, 2)
        wait_for('the cell has followed', lambda: cell.get('/alerts/retire')['retirements'] and not self.list_open(cell), 30)
        self.usage[0] = 95
        self.expect('CRITICAL', 'host_busy', 0)

    @soak_only
    def test_the_alerts_of_a_rebuilt_cell_end_only_if_their_hosts_have_recovered(self):
        self.tasks = {}
        self.changes = {'repeat: 3m': 'repeat: 1m', 'timeout: 10m': 'timeout: 70s'}
        self.start(cells=2)
        cell = self.cells[0].members[0]
        self.usage |= {0: 95, 2: 95, 4: 95}
        self.expect('CRITICAL', 'host_busy', 0, 2, 4)
        self.kill_hosts(4)
        self.usage |= {0: 85, 2: 85}
        wait_for('the commit', lambda: self.broker.partitions[4].committed == self.broker.partitions[4].find_ends()[0], 60)
        cell.stop()
        shutil.rmtree(cell.folder / 'data')
        self.usage[0] = 5
        cell.start()
        wait_for('the cell has adopted an alert', lambda: 'host_busy/h2' in self.list_open(cell), 240, every=2)
        self.expect('OK', 'host_busy', 0)
        wait_equal('the alerts without data', lambda: {name: 'no-data-since' in alert for name, alert in self.list_open(self.top).items()},
                   {'host_busy/h2': False, 'host_busy/h4': True})

    def test_a_dead_host_that_is_retired_at_the_top_has_the_same_retirement_in_its_cell(self):
        self.start(cells=2)
        cell = self.cells[0].members[0]
        wait_for('the rules run', lambda: len(cell.running()) == 3)
        self.usage |= {0: 5, 2: 95}
        self.expect('CRITICAL', 'host_busy', 2)
        self.kill_hosts(0)
        self.expect('CRITICAL', 'dead', 0)
        self.top.post('/alerts/retire', {'hosts': ['h0', 'h2']})
        self.expect_later('OK', 'host_busy', 2)
        self.expect('OK', 'dead', 0)
        wait_for('the cell has followed', lambda: not self.list_open(cell), 30)
        self.assertCountEqual(cell.get('/alerts/retire')['retirements'], self.top.get('/alerts/retire')['retirements'])

    def test_retiring_a_tag_at_the_top_ends_only_the_alerts_of_groups_that_have_it(self):
        self.tasks = {'by_dc': make_rule('by_dc', '.crit(lambda: "usage_user" > 90)', source=".groupBy('host', 'dc')")}
        self.start(cells=2)
        self.usage[0] = 95
        self.expect_later('CRITICAL', 'by_dc', 0)
        self.expect('CRITICAL', 'host_busy', 0)
        self.top.post('/alerts/retire', {'tags': [{'dc': 'a'}]})
        self.expect('OK', 'by_dc', 0)
        self.assertEqual(list(self.list_open(self.top)), ['host_busy/h0'])


class Growth(Site):
    def check_growth(self, members_of_first):
        """The partitions 0 to 5 belong to the cells 0 1 0 1 0 1, and then to 0 1 2 0 1 2. So partition 3 moves twice."""
        self.start(1, members_of_first)
        for age in 9005, 9000:  # No cell reads back as far as this host, which was busy when it died.
            self.send({41: 95}, age)
        self.usage |= dict.fromkeys(range(36), 5) | dict.fromkeys(range(12), 95)
        self.expect_later('CRITICAL', 'dead', 41)
        self.expect('CRITICAL', 'host_busy', 41, *range(12))
        self.usage |= {7: 5, 8: 5}  # These episodes are read back, and must not be sent again.
        self.kill_hosts(15, 16)
        self.expect_later('OK', 'host_busy', 7, 8)
        self.expect('CRITICAL', 'dead', 15, 16)
        for name in 'host_busy/h3', 'dead/h15':
            self.act_at_top('take', name)

        self.grow(lambda: (self.kill_hosts(18, 19), self.usage.update({9: 5, 21: 95})))
        self.expect_later('OK', 'host_busy', 9)
        self.expect_later('CRITICAL', 'host_busy', 21)
        self.expect('CRITICAL', 'dead', 18, 19)
        self.top.post('/alerts/retire', {'hosts': ['h35'], 'for': '5s'})
        self.kill_hosts(35)

        self.grow(lambda: self.kill_hosts(27, 28, 29))
        self.expect('CRITICAL', 'dead', 27, 28, 29)
        alerts = self.list_open(self.top)
        self.assertEqual({name for name, alert in alerts.items() if alert['state'] == 'taken'}, {'host_busy/h3', 'dead/h15'})
        self.assertEqual([alerts[f'host_busy/h{host}']['cell']['number'] for host in range(1, 6)], list('12012'))
        self.assertLessEqual({'dead/h41', 'host_busy/h41'}, set(self.list_open(self.cells[0].members[0])))

        self.usage |= dict.fromkeys([*range(35), 41], 5)
        self.expect_later('OK', 'dead', 15, 16, 18, 19, 27, 28, 29, 41)
        self.expect('OK', 'host_busy', *range(7), 10, 11, 21, 41)
        for server in self.top, *(cell.members[0] for cell in self.cells):
            wait_equal(f'the open alerts of {server.hostname}', lambda s=server: list(self.list_open(s)), [], 30)
        self.usage |= dict.fromkeys(range(6), 95)
        self.kill_hosts(15, 41)
        self.expect_later('CRITICAL', 'host_busy', *range(6))
        self.expect('CRITICAL', 'dead', 15, 41)

    def test_a_new_cell_continues_and_ends_the_alerts_of_its_hosts(self):
        self.check_new_cell()

    def test_a_cell_that_has_only_lost_partitions_ends_the_alerts_of_a_host_that_returns_to_another_cell(self):
        """The hosts 1 and 3 have been dead for longer than any cell reads back. Cell 0 repeats their alerts for as long as it has them."""
        self.start(cells=1)
        old = self.cells[0].members[0]
        for age in 9005, 9000:
            self.send({1: 95, 3: 95}, age)
        self.usage |= {0: 95, 5: 5}
        self.expect_later('CRITICAL', 'dead', 1, 3)
        self.expect('CRITICAL', 'host_busy', 0, 1, 3)
        self.grow(lambda: None)
        wait_for('the release', lambda: 'released the partitions' in old.log.read_text())
        self.usage[1] = 5
        self.expect_later('OK', 'dead', 1)
        self.expect('OK', 'host_busy', 1)
        for server in old, self.top:
            wait_equal(f'the alerts of {server.hostname}', lambda s=server: set(self.list_open(s)), {'host_busy/h0', 'host_busy/h3', 'dead/h3'}, 45)

    def test_a_host_that_moves_keeps_its_alert_and_its_watch_in_another_database(self):
        job = make_rule('job', '.crit(lambda: "usage_user" > 90)').replace('"telegraf"', '"jobs"')
        self.tasks = {'job': job, 'dead': DEAD.replace('"telegraf"', '"jobs"')}
        self.start(cells=1)
        cell = self.cells[0].members[0]
        self.usage |= {1: 95}
        self.expect('CRITICAL', 'host_busy', 1)
        cell.write('cpu,cpu=cpu-total,host=h1 usage_user=95', db='jobs')
        self.expect('CRITICAL', 'job', 1)
        self.grow(lambda: None)
        self.expect('CRITICAL', 'dead', 1)
        wait_equal('the alerts of the old cell', lambda: set(self.list_open(cell)), {'job/h1', 'dead/h1'}, 30)

    @soak_only
    def test_the_old_cell_keeps_watching_a_rare_job_that_the_new_cell_does_not_read_back(self):
        """The hosts 1, 3 and 5 move, and each has a job. That of host 1 has reported too long ago to be read back, although its
        report has only just arrived. That of host 5 has reported recently.
        Only the job of host 3 goes on reporting. The deadman's interval is long enough for the move to end first."""
        self.tasks = {'job': DEAD.replace("'cpu'", "'job'").replace('dead/', 'job/').replace('8s', '30s')}
        self.start(cells=1)
        old = self.cells[0].members[0]

        def report_job(host):
            self.broker.partitions[host].send(f'job,host=h{host} v=1')

        def report_job_with_usage():
            report_job(3)
            return 5
        wait_for('the deadman runs', lambda: 'job' in old.running())
        old.write(f'job,host=h1 v=1 {int(time.time()) - 9000}', db='telegraf', precision='s')
        report_job(5)
        self.usage |= {1: 95, 3: report_job_with_usage, 5: 95}
        self.expect('CRITICAL', 'host_busy', 1, 5)
        self.grow(lambda: None)
        wait_equal('the old cell has let go of the hosts, and has not missed a job yet', lambda: list(self.list_open(old)), [])

        self.expect('CRITICAL', 'job', 1, 5)
        self.assertEqual(set(self.list_open(old)), {'job/h1'})
        self.assertEqual(set(self.list_open(self.cells[1].members[0])), {'job/h5', 'host_busy/h1', 'host_busy/h5'})
        self.assertEqual([self.list_open(self.top)[f'job/h{host}']['cell']['number'] for host in (1, 5)], ['0', '1'])

    @soak_only
    def test_one_server_becomes_two_cells_and_then_three(self):
        self.check_growth(1)

    @soak_only
    def test_one_cluster_becomes_two_cells_and_then_three(self):
        self.check_growth(3)


class OlderState(Site):
    """The causes of these alerts are older than the two hours that a cell reads back at most."""

    def check_reset_expression(self, members_of_first):
        """In both steps, the hosts of partition 3 move. host_busy begins above 90, and ends below 80."""
        self.tasks = {}
        self.start(1, members_of_first)
        for age in 9005, 9000:
            self.send(dict.fromkeys((3, 9, 15, 21, 27), 95), age)
        self.usage |= dict.fromkeys((3, 9, 15, 21, 27, 33), 85)
        self.expect('CRITICAL', 'host_busy', 3, 9, 15, 21, 27)
        self.act_at_top('take', 'host_busy/h3')
        time.sleep(2)
        self.kill_hosts(27)
        self.grow(lambda: self.send({9: 5}))  # This host recovers during the move, and then has the value 85 again.
        self.expect('OK', 'host_busy', 9)
        held = {f'host_busy/h{host}' for host in (3, 15, 21, 27)}
        wait_equal('the alerts of cell 1', lambda: set(self.list_open(self.cells[1].members[0])), held)
        self.grow(lambda: self.usage.update({15: 5}))
        self.expect('OK', 'host_busy', 15)
        for member in self.cells[0].members:
            wait_equal('the alerts of cell 0', lambda m=member: set(self.list_open(m)), held - {'host_busy/h15'})
        self.assertEqual(self.list_open(self.top)['host_busy/h3']['state'], 'taken')
        if members_of_first > 1:  # Every replica must have adopted the alerts, and not only that of the leader.
            next(m for m in self.cells[0].members if m.stats('kapacitor_kafka_input')['reading']).kill()
        self.usage |= dict.fromkeys((3, 21, 27), 5)
        self.expect('OK', 'host_busy', 3, 21, 27)

    def test_a_reset_expression_holds_its_alert_unless_the_host_recovers_during_the_move(self):
        self.check_reset_expression(1)

    def test_the_same_holds_for_alerts_with_labels(self):
        self.changes = WITH_LABELS
        self.check_reset_expression(1)

    @soak_only
    def test_all_members_of_a_cell_adopt_an_alert(self):
        self.check_reset_expression(3)

    @soak_only
    def test_durations_counts_and_flapping_hold_their_alerts(self):
        """Host 1 stays bad, host 3 recovers during the move, and host 5 flaps. Its old cell has stopped at CRITICAL, and reading back stops at OK."""
        is_warm = 'lambda: "usage_user" > 50'
        self.tasks = {'long': make_rule('long', '.crit(lambda: "state_duration" >= 140)', nodes=f'|stateDuration({is_warm}).unit(1m)'),
                      'many': make_rule('many', '.crit(lambda: "state_count" >= 1000)', nodes=f'|stateCount({is_warm})'),
                      'flaps': make_rule('flaps', '.crit(lambda: "usage_user" == 20).flapping(0.01, 0.12)')}
        self.start(1)
        for host in 1, 3:  # The message is older than its points, so that it is not read back.
            lines = (f'cpu,cpu=cpu-total,dc=a,host=h{host} usage_user=60 {int(time.time()) - age}' for age in range(10000, 0, -10))
            self.broker.partitions[host].send(*lines, age=9000)
        self.broker.partitions[5].send(*(f'cpu,cpu=cpu-total,dc=a,host=h5 usage_user=20 {int(time.time()) - age}' for age in range(30, 0, -1)), age=9000)
        self.usage |= {1: 60, 3: 60}
        self.expect_later('CRITICAL', 'flaps', 5)
        self.expect_later('CRITICAL', 'long', 1, 3)
        self.expect('CRITICAL', 'many', 1, 3)
        for level, value in ('OK', 5), ('CRITICAL', 20):  # The third change in a row counts as flapping, and is not sent.
            self.broker.partitions[5].send(f'cpu,cpu=cpu-total,dc=a,host=h5 usage_user={value} {time.time_ns()}', age=9000)
            self.expect(level, 'flaps', 5)
        self.usage[5] = itertools.cycle((5, 20)).__next__
        time.sleep(10)
        self.grow(lambda: self.usage.update({3: 5}))
        self.expect_later('OK', 'long', 3)
        self.expect('OK', 'many', 3)
        self.assertEqual(set(self.list_open(self.cells[1].members[0])), {'long/h1', 'many/h1', 'flaps/h5'})


class ReadingBack(Site):
    def test_lateness_passes_the_past_of_new_hosts_and_counts_no_point_twice_in_shared_groups(self):
        """Partition 3 returns to cell 0, whose tasks are ahead of its past points by then."""
        count = 'dbrp "telegraf"."autogen"\nstream|from().measurement(\'m\').lateness(1s)%s|cumulativeSum(\'v\')|httpOut(\'out\')'
        self.tasks = {'by_host': count % "|groupBy('host')", 'all': count % ''}
        self.start(1)
        self.grow(lambda: None)

        def read_sums(cell, task):
            series = self.cells[cell].members[0].get(f'/tasks/{task}/out')['series'] or []
            return {row.get('tags', {}).get('host'): row['values'][0][1] for row in series}
        self.broker.partitions[3].send(*(f'm,host=moves v=1 {int(time.time()) - age}' for age in range(100, 90, -1)))
        self.broker.partitions[0].send('m,host=stays v=100')
        wait_equal('the sums', lambda: [read_sums(cell, 'all') for cell in (0, 1)], [{None: 100}, {None: 10}])
        self.grow(lambda: self.broker.partitions[0].send('m,host=stays v=100'))
        wait_equal('the sums of the hosts', lambda: read_sums(0, 'by_host'), {'moves': 10, 'stays': 200})
        wait_equal('the sum of all', lambda: read_sums(0, 'all'), {None: 200})
        self.assertNotIn('later than lateness() allows', self.cells[0].members[0].log.read_text())

    def test_retention_and_empty_partitions_do_not_hold_up_a_move_and_only_unread_messages_count_as_lost(self):
        self.tasks = {}
        self.start(1)
        self.usage[3] = 95
        self.broker.partitions[1].send(*['m v=1'] * 10)
        self.expect('CRITICAL', 'host_busy', 3)
        wait_for('the commit', lambda: self.broker.partitions[1].committed == 10)

        def expire():
            self.broker.partitions[1].send('m v=1', 'm v=1')
            self.broker.partitions[1].start = 12
        self.grow(expire)
        self.assertEqual(self.cells[1].members[0].stats('kapacitor_kafka_input')['messages_lost'], 2)
        self.usage[3] = 5
        self.expect('OK', 'host_busy', 3)

    @soak_only
    def test_a_partition_without_a_leader_delays_only_its_own_hosts(self):
        """Partition 1 is away while it moves. Neither cell may wait for it, or report its hosts as dead."""
        self.start(1)
        self.usage |= {0: 5, 1: 95, 3: 5, 7: 5}
        self.expect('CRITICAL', 'host_busy', 1)
        wait_for('the commit', lambda: self.broker.partitions[1].committed > 0)

        def fail():
            self.broker.partitions[1].is_offline = True
            self.usage |= {0: 95, 3: 95}
        self.grow(fail, has_started=lambda: None)
        self.expect('CRITICAL', 'host_busy', 0, 3)
        self.broker.partitions[1].is_offline = False
        wait_for('the release', lambda: 'released the partitions' in self.cells[0].members[0].log.read_text(), 120, every=1)
        self.usage[1] = 5
        self.expect('OK', 'host_busy', 1)
        self.kill_hosts(0, 7)
        self.expect('CRITICAL', 'dead', 0, 7)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
