"""The warnings about silences, filters and matchers that cannot mean what their author intended."""
import pathlib
import sys
import unittest

from cluster import Cluster

BUILD = pathlib.Path(sys.argv[1]).resolve()


class Warnings(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(BUILD, ('a',))).start()
        self.server, = self.cluster.members

    def run_client(self, *args):
        return self.server.client('kapacitor', *args)[1]

    def test_a_silence_for_nothing_or_for_everything_is_accepted_with_a_warning(self):
        for name, args, warning in (('two', ['host=db1', 'host=db2'], "write 'host=~db1|db2'"), ('quoted', ['-match', 'team="db"'], 'write team=db'),
                                    ('all', ['-match', 'team!=db'], 'nearly all'), ('later', ['-match', 'team!=db', '-starts', '2200-01-01'], 'nearly all')):
            self.assertRegex(self.run_client('silence', 'add', '-id', name, *args, '2h'), f'warning: .*{warning}'.replace('|', r'\|'))
        self.assertNotIn('warning', self.run_client('silence', 'add', '-id', 'right', 'host=~db1|db2', 'team!=db', '2h'))
        self.assertEqual(sorted(p['subject'] for p in self.server.get('/cluster/status')['problem-list']), ['silence all', 'silence quoted', 'silence two'])

    def test_an_empty_list_names_terms_that_contradict_each_other(self):
        self.assertIn("write 'host=~db1|db2'", self.run_client('alert', 'list', 'disk', 'host=db1', 'host=db2'))
        self.assertNotIn('warning', self.run_client('alert', 'list', 'host=db1', 'team=db'))

    def test_a_file_keeps_its_labels_and_gets_a_hint_for_its_matchers(self):
        site = self.cluster.folder / 'site'
        for name, text in (('heartbeats/job', 'interval: 1h\ntopic: db\nlevel:\nLabels: {country: NO, rack: 010, v: 1.10}\nmatch: alertname==Watchdog\n'),
                           ('inhibitions/site', "source: [\"alertname='SiteDown'\"]\ntarget: [severity=warning]\n"),
                           ('handlers/log', f'{{topic: db, id: log, kind: log, options: {{path: {site}/log}}}}')):
            (site / name).parent.mkdir(parents=True)
            (site / f'{name}.yaml').write_text(text)
        output = self.run_client('check', '-strict', site)
        self.assertRegex(output, 'hint: .*write alertname=Watchdog')
        self.assertRegex(output, 'hint: .*write alertname=SiteDown')
        self.run_client('apply', site)
        self.assertEqual(self.server.get('/alerts/heartbeats/job')['labels'], {'country': 'NO', 'rack': '010', 'v': '1.10'})


if __name__ == '__main__':
    unittest.main()
