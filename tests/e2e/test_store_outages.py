#!/usr/bin/env python3
"""Prometheus rules on a converted site while their store fails, lacks data or cannot be reached.

usage: test_store_outages.py DEBUG_BUILD [RELEASE_BUILD]
"""
import itertools
import json
import pathlib
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, Sink, requires, soak_only, wait_delivered, wait_for, wait_one_view  # noqa: E402
from network import HUB, Network, sh  # noqa: E402
from prometheus_site import Alertmanager, Exporter, MockStore, Prometheus  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
# Thanos has the same status for a failed back end as for an expression that cannot be executed.
BACK_END_DOWN = 422, json.dumps({'status': 'error', 'errorType': 'execution', 'error': 'expanding series: proxy Series(): rpc error'}).encode()
WATCHDOG = {'alert': 'Watchdog', 'expr': 'vector(1)'}


def make_section(*stores, name='default', interval='500ms'):
    return f'[[prometheus]]\nname = "{name}"\nurls = {json.dumps([s.url for s in stores])}\ninterval = "{interval}"\nquery-offset = "0s"\n'


def list_alerts(sink, status='firing'):
    return [f'{a["labels"]["alertname"]} {a["labels"].get("host", "")}'.strip() for d in sink.all() for a in d.event['alerts'] if a['status'] == status]


class Site(unittest.TestCase):
    tests_per_part = 1

    def setUp(self):
        self.cluster = self.enterContext(Cluster(BUILD, 'a'))
        self.member, self.site = self.cluster.members[0], self.cluster.folder / 'site'
        self.team, self.switch = self.serve(Sink()), self.serve(Sink())
        (self.site / 'rules').mkdir(parents=True)

    def serve(self, endpoint):
        self.addCleanup(endpoint.close)
        return endpoint

    def save_rules(self, name, rules, comment=''):
        (self.site / 'rules' / name).write_text(comment + json.dumps({'groups': [{'name': 'g', 'rules': rules}]}))

    def move_in(self, config, rules):
        """Returns the output of apply."""
        file = self.cluster.folder / 'alertmanager.yml'
        file.write_text(json.dumps({
            'route': {'receiver': 'team', 'group_by': ['...'], 'group_wait': '0s', 'group_interval': '1s',
                      'routes': [{'receiver': 'switch', 'matchers': ['alertname=Watchdog'], 'repeat_interval': '1s'}]},
            'receivers': [{'name': name, 'webhook_configs': [{'url': sink.url}]} for name, sink in (('team', self.team), ('switch', self.switch))]}))
        self.save_rules('site.yml', rules)
        self.member.write_config(config)
        self.member.start().client('kapacitor', 'convert', file, self.site)
        return self.member.client('kapacitor', 'apply', self.site)[1]

    def wait_for_alert(self, name, status='firing', sink=None):
        wait_for(f'{name} is {status}', lambda: name in list_alerts(sink or self.team, status), 120)

    def wait_for_status(self, text):
        wait_for(f'the status has "{text}"', lambda: text in self.member.client('kapacitor-ctl', 'status', check=False)[1], 60, 1)


class Mocked(Site):
    def test_a_dead_store_stops_the_watchdog_and_its_gap_pages_nobody(self):
        gap, probed = [float('inf')] * 2, []

        def evaluate(expression, at):
            if gap[0] <= time.time() < gap[1]:
                return BACK_END_DOWN
            if expression == 'absent(up)':
                probed.append(at)
            return [{}] * {'vector(1)': True, 'absent(up)': gap[0] < at < gap[1], 'full': at < gap[0]}.get(expression, False)
        self.move_in(make_section(self.serve(MockStore(evaluate))), [WATCHDOG, {'alert': 'Gone', 'expr': 'absent(up)'}, {'alert': 'Full', 'expr': 'full'}])
        self.wait_for_alert('Full')
        wait_for('the switch is called again', lambda: len(self.switch.all()) >= 2)
        gap[0] = time.time()
        self.wait_for_status('Prometheus default answers no queries')

        # A posted alert takes the same route, and its repetitions are the markers.
        self.member.request('POST', '/api/v2/alerts', [{'labels': {'alertname': 'Watchdog', 'host': 'posted'}}])
        wait_for('only the posted alert is repeated', lambda: list_alerts(self.switch)[-4:] == ['Watchdog posted'] * 4, 60)
        calls, gap[1] = list_alerts(self.switch).count('Watchdog'), time.time()
        wait_for('the switch is called', lambda: list_alerts(self.switch).count('Watchdog') > calls + 1, 60)
        wait_for('the rules have caught up', lambda: probed[-1] > gap[1] + 2, 60)
        ids = [event['id'] for event in self.member.get('/alerts/topics/alertmanager/events')['events']]
        self.assertEqual([name for name in ids if 'Gone' in name], [])
        why = 'kapacitor', 'alerts', 'why', 'alertmanager/' + next(name for name in ids if 'Full' in name)
        wait_for('the delay is explained', lambda: 'Its end is held back: the series is gone' in self.member.client(*why)[1], 60, 1)
        self.assertNotIn('Full', list_alerts(self.team, 'resolved'))

    def test_a_partial_response_begins_alerts_and_ends_none(self):
        hosts = ['a']
        store = self.serve(MockStore(lambda *_: [{'host': hosts[-1]}]))
        store.warnings = ['remote_read: connection refused']
        self.move_in(make_section(self.serve(MockStore(lambda *_: BACK_END_DOWN)), store) + 'settle-time = "0s"', [{'alert': 'Down', 'expr': 'down'}])
        self.wait_for_alert('Down a')
        hosts.append('b')
        self.wait_for_alert('Down b')
        self.wait_for_status('sends partial responses, which end no alerts (1 rules): remote_read')
        self.assertNotIn('Down a', list_alerts(self.team, 'resolved'))
        store.warnings = []
        self.wait_for_alert('Down a', 'resolved')

    def test_a_file_chooses_its_store(self):
        def make_store(name):
            return self.serve(MockStore(lambda expression, _: [{'host': name}] if expression in (name, 'up') else (400, b'parse error')))
        self.save_rules('other.yml', [{'alert': 'Down', 'expr': 'fra'}], '# kapacitor-store: fra\n')
        output = self.move_in(''.join(make_section(make_store(name), name=name) for name in ('ams', 'fra')), [{'alert': 'Down', 'expr': 'ams'}])
        self.assertIn('"# kapacitor-store: NAME" query the store ams', output)
        self.wait_for_alert('Down ams')
        self.wait_for_alert('Down fra')
        self.member.client('kapacitor', 'export', self.site / 'copy')
        self.assertIn('# kapacitor-store: fra\n', (self.site / 'copy/rules/other.yml').read_text())


class Elsewhere(Site):
    def test_a_leader_without_the_rule_stops_the_watchdog_and_explains_its_end(self):
        responses = [[{}]]
        store = self.serve(MockStore(lambda *_: responses[-1]))
        cluster = self.enterContext(Cluster(BUILD, 'bc', make_section(store)))
        for member in cluster.members:
            member.config.write_text(member.config.read_text().replace('[cluster]', '[cluster]\ntask-redundancy = 1'))
        cluster.start()
        cluster.join()
        wait_one_view(cluster.members)
        follower, leader = sorted(cluster.members, key=lambda member: member.stats('kapacitor_alerts')['leads'])
        leader.post('/alerts/topics/alertmanager/handlers', {'id': 'switch', 'kind': 'post', 'repeat': '1s',
                                                             'group': {'by': ['alertname'], 'wait': '0s', 'interval': '1s'}, 'options': {'url': self.switch.url, 'format': 'alertmanager'}})
        for task in map('rule{}'.format, itertools.count()):
            script = f"batch|queryProm('vector(1)')|rule('{task}')|alert().fromLabels().topic('alertmanager')"
            leader.post('/tasks', {'id': task, 'status': 'enabled', 'script': script})
            wait_for('one member runs the rule', lambda: (task in leader.running()) != (task in follower.running()))
            if task in follower.running():
                break
            leader.client('kapacitor', 'delete', 'tasks', task)
        wait_for('the switch is called again', lambda: list_alerts(self.switch).count(task) >= 2)
        responses.append(BACK_END_DOWN)
        leader.request('POST', '/api/v2/alerts', [{'labels': {'alertname': 'marker'}}])
        wait_for('only the posted alert is repeated', lambda: list_alerts(self.switch)[-8:] == ['marker'] * 8, 60)
        calls = list_alerts(self.switch).count(task)
        responses.append([])
        wait_for('the switch is called', lambda: list_alerts(self.switch).count(task) > calls, 60)
        why = 'kapacitor', 'alerts', 'why', f'alertmanager/{task}'
        wait_for('the delay is explained', lambda: 'Its end is held back: the series is gone' in leader.client(*why)[1], 60, 1)
        self.assertNotIn(task, leader.running())


class Beside(Site):
    def run_server(self, kind, name, *args, **options):
        server = kind(self.cluster.folder / name, *args, **options).start()
        self.addCleanup(server.kill)
        return server

    @soak_only
    def test_the_pages_are_those_of_prometheus_and_alertmanager(self):
        """One Prometheus is both our store and the other evaluator. It is restarted, is down for minutes, and loses its back end."""
        local, remote, theirs = self.serve(Exporter()), self.serve(Exporter()), self.serve(Sink())
        rules = [WATCHDOG, {'alert': 'Fault', 'expr': 'last_over_time(fault[10s]) > 0', 'for': '2s'}, {'alert': 'Load', 'expr': 'load > 0', 'for': '40s'},
                 {'alert': 'Gone', 'expr': 'absent_over_time(load[10s])', 'for': '20s'}]
        alertmanager = self.run_server(Alertmanager, 'alertmanager', theirs.url, '0s', '1s')
        back_end = self.run_server(Prometheus, 'back-end', remote)
        store = self.run_server(Prometheus, 'store', local, alertmanager.address, rules, remote_read=back_end)
        local.series['load'] = 0
        store.wait_for_series('load', 1)
        self.move_in(make_section(store, interval='1s') + 'settle-time = "30s"', rules)

        def set_fault(exporter, host, value=1):
            exporter.series[f'fault{{host="{host}"}}'] = value
            for sink in self.team, theirs:
                self.wait_for_alert(f'Fault {host}', 'firing' if value else 'resolved', sink)

        def set_load(value, seconds):
            local.series['load'] = value
            time.sleep(seconds)

        def wait_for_reports(status, count):
            wait_for(f'StoreFails is {status}', lambda: list_alerts(self.team, status).count('StoreFails') == count, 120)
        set_fault(local, 'before')
        set_fault(remote, 'remote')
        store.kill()
        store.start()
        set_fault(local, 'restarted')

        set_load(1, 5)
        store.kill()
        time.sleep(150)
        self.assertGreater(time.time() - self.switch.all()[-1].at, 120)
        wait_for_reports('firing', 1)
        store.start()
        set_load(1, 15)
        set_load(0, 0)
        set_fault(local, 'returned')
        wait_for_reports('resolved', 1)

        back_end.kill()
        set_fault(local, 'partial')
        for value, seconds in [(1, 16), (0, 4)] * 3:
            set_load(value, seconds)
        wait_for_reports('firing', 2)
        self.assertLess(time.time() - self.switch.all()[-1].at, 10)
        back_end.start()
        set_fault(local, 'partial', 0)
        wait_delivered([self.member])
        self.assertCountEqual([name for name in list_alerts(self.team) if name != 'StoreFails'], set(list_alerts(theirs)) - {'Watchdog'})
        self.assertEqual(set(list_alerts(self.team, 'resolved')), {'StoreFails', 'Fault partial'})


@requires('namespaces', 'virtual networks')
class Partition(unittest.TestCase):
    @soak_only
    def test_a_rule_notifies_in_time_although_its_store_is_on_the_other_side(self):
        network = Network('10.99.14')
        self.addCleanup(network.close)
        cluster, hub, faults = self.enterContext(Cluster(BUILD, ('m1', 'm2', 'm3'))), network.address[HUB], {'before': 0}
        far, near = (MockStore(lambda _, at: [{'host': host} for host, since in list(faults.items()) if at > since], hub) for _ in range(2))
        sink, (first, *others) = Sink(host=hub), cluster.members
        for endpoint in far, near, sink:
            self.addCleanup(endpoint.close)
        for member in cluster.members:
            member.http_host = network.add(member.hostname)
            member.config.write_text(member.config.read_text().replace('127.0.0.1', member.http_host) + make_section(far, near, interval='1s'))
            member.command = [*network.at(member.hostname), *member.command()].copy
            member.start()
        for other in others:
            first.post('/cluster/members', {'rpc-address': f'{other.http_host}:{other.rpc}'}, timeout=60)
        first.post('/alerts/topics/t/handlers', {'id': 'h', 'kind': 'post', 'options': {'url': sink.url}})
        first.post('/tasks', {'id': 'down', 'status': 'enabled', 'script': "batch|queryProm('down')|rule('Down')|alert().fromLabels().topic('t')"})
        wait_for('the rule runs', lambda: sink.all() and all('down' in m.running() for m in cluster.members), 60)
        wait_one_view(cluster.members)

        # After a failure each member tries the query. So the next leader has an open connection, whose failure takes longest.
        senders = set()
        near.server.respond = lambda _: 503
        far.server.respond = lambda request: senders.add(request.sender) or 503
        wait_for('each member has queried', lambda: len(senders) == 3)
        far.server.respond, faults['again'] = far.query, 0
        wait_for('the rule runs again', lambda: any('again' in d.event['id'] for d in sink.all()))
        near.server.respond = near.query

        leader = next(m.hostname for m in cluster.members if m.stats('kapacitor_alerts')['leads'])
        network.split([leader], [m.hostname for m in cluster.members if m.hostname != leader])
        sh('ip', 'netns', 'exec', network.switch, 'nft', '-f', '-',
           input=f'table bridge far {{\nchain forward {{ type filter hook forward priority 0; tcp dport {far.port} drop; }}\n}}\n')
        faults['during'] = time.time()
        sent = wait_for('the majority notifies', lambda: [d.at for d in sink.all() if 'during' in d.event['id'] and d.member != leader], 60)
        print(f'notified after {sent[0] - faults["during"]:.1f} s')
        self.assertLess(sent[0] - faults['during'], 8 + 1)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
