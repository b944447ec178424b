"""Without query-offset, rules wait for late samples unless their store proves that it only scrapes."""
import json
import pathlib
import sys
import time
import unittest

from cluster import Cluster, wait_for
from prometheus_site import Exporter, MockStore, Prometheus

BUILD = pathlib.Path(sys.argv[1]).resolve()
SCRAPING = {'web.enable-remote-write-receiver': 'false', 'web.enable-otlp-receiver': 'false', 'enable-feature': ''}
WAIT_S = 9  # The offset is 10 s. The rest allows for the clock of the server, which may be a little ahead.


class Store(MockStore):
    """Records for each expression the times of its evaluations, and how long after these they were asked for."""

    def __init__(self, flags):
        self.queries = {}
        super().__init__(self.record)
        self.flags = flags

    def record(self, expression, at):
        self.queries.setdefault(expression, []).append((at, time.time() - at))
        return []

    def list_waits(self, expression='up'):
        return [wait for _, wait in self.queries.get(expression, [])]


class ReceivingPrometheus(Prometheus):
    def make_command(self):
        return [*super().make_command(), '--web.enable-remote-write-receiver']


class Offsets(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(BUILD, 'a'))
        self.member, self.config = self.cluster.members[0], ''

    def add_section(self, name, *stores, settings=''):
        self.config += f'[[prometheus]]\nname = "{name}"\nurls = {json.dumps([s.url for s in stores])}\ninterval = "500ms"\n{settings}\n'

    def serve(self, flags):
        store = Store(flags)
        self.addCleanup(store.close)
        return store

    def start(self):
        self.member.write_config(self.config)
        self.member.start()

    def make_script(self, store, expression='up', properties=''):
        return f"batch|queryProm('{expression}').cluster('{store}'){properties}|rule('Down')|alert().topic('t')"

    def define(self, name, *args):
        self.member.post('/tasks', {'id': name, 'type': 'batch', 'status': 'enabled', 'script': self.make_script(*args)})

    def wait_for_prompt_query(self, store, expression='up'):
        wait_for('a query does not wait', lambda: min(store.list_waits(expression), default=WAIT_S) < WAIT_S, 120)

    def test_only_a_store_that_proves_to_have_no_receiver_is_not_waited_for(self):
        flags = {'unknown': None, 'thanos': {'query.timeout': '2m'}, 'remote-write': SCRAPING | {'web.enable-remote-write-receiver': 'true'},
                 'otlp': SCRAPING | {'web.enable-otlp-receiver': 'true'}, 'feature': SCRAPING | {'enable-feature': 'a,remote-write-receiver'},
                 'mixed': SCRAPING, 'configured': SCRAPING, 'scraping': SCRAPING}
        stores = {name: self.serve(value) for name, value in flags.items()}
        for name, store in stores.items():
            self.add_section(name, store, *[stores['remote-write']] * (name == 'mixed'), settings='query-offset = "10s"' * (name == 'configured'))
        self.start()
        for name in stores:
            self.define(name, name)
        self.define('own-offset', 'scraping', 'own', '.offset(10s)')
        scraping = stores.pop('scraping')
        self.wait_for_prompt_query(scraping)
        for name, store, expression in [(*item, 'up') for item in stores.items()] + [('own-offset', scraping, 'own')]:
            wait_for(f'{name} is queried', lambda s=store, e=expression: len(s.list_waits(e)) >= 5, 120)
            self.assertGreater(min(store.list_waits(expression)), WAIT_S, name)
        self.assertGreater(min(scraping.list_waits()), -1, 'no time of the future is evaluated')

    def test_an_edited_rule_does_not_go_back_in_time_and_a_new_receiver_is_noticed(self):
        store = self.serve(SCRAPING)
        self.add_section('s', store)
        self.start()
        self.define('t', 's')
        wait_for('the rule has caught up', lambda: min(store.list_waits(), default=WAIT_S) < WAIT_S / 2, 120)
        self.member.request('PATCH', '/kapacitor/v1/tasks/t', {'script': self.make_script('s', 'edited')})
        self.member.client('kapacitor', 'reload', 't')
        self.wait_for_prompt_query(store, 'edited')
        store.flags = SCRAPING | {'web.enable-remote-write-receiver': 'true'}
        wait_for('the rule waits again', lambda: len(waits := store.list_waits('edited')) > 3 and min(waits[-3:]) > WAIT_S, 120)
        self.assertLess(max(store.queries['up']), min(store.queries['edited']))

    def test_the_flags_of_a_real_prometheus(self):
        exporter = Exporter()
        self.addCleanup(exporter.close)
        stores = {}
        for name, kind in ('receiving', ReceivingPrometheus), ('scraping', Prometheus):
            real = kind(self.cluster.folder / name, exporter).start()
            self.addCleanup(real.kill)
            flags = wait_for('Prometheus answers', lambda r=real: r.get('/api/v1/status/flags'), 120)['data']
            stores[name] = self.serve(flags)
            self.add_section(name, stores[name])
        self.start()
        for name in stores:
            self.define(name, name)
        self.wait_for_prompt_query(stores['scraping'])
        wait_for('the other store is queried', lambda: len(stores['receiving'].list_waits()) >= 5, 120)
        self.assertGreater(min(stores['receiving'].list_waits()), WAIT_S)


if __name__ == '__main__':
    unittest.main()
