#!/usr/bin/env python3
"""Inhibitions by labels as definitions: files, the API, other members, restarts and backups.

usage: test_inhibitions.py DEBUG_BUILD [RELEASE_BUILD]
"""
import json
import pathlib
import signal
import subprocess
import sys
import unittest
import urllib.parse

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, Member, Sink, wait_for, wait_one_view  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
FILE = '\ufeffSource: alertname = Down\r\ntarget: [\'{severity=~"warning|info", team!=db}\']\r\nequal: [host]\r\n'
STORED = {'id': 'down', 'source': ['alertname="Down"'], 'target': ['severity=~"warning|info"', 'team!="db"'], 'equal': ['host']}


def list_inhibited(member):
    return [a['labels']['host'] for a in json.loads(member.request('GET', '/api/v2/alerts?active=false')[1])]


def write_site(site):
    (site / 'inhibitions').mkdir(parents=True)
    (site / 'inhibitions/down.yaml').write_bytes(FILE.encode())
    return site


class Inhibitions(unittest.TestCase):
    def test_an_applied_file_holds_alerts_back_on_all_members_until_it_is_pruned(self):
        cluster, sink = self.enterContext(Cluster(BUILD, ('a', 'b'))), Sink()
        self.addCleanup(sink.close)
        a, b = cluster.start().members
        cluster.join()
        wait_one_view(cluster.members)
        site = write_site(cluster.folder / 'site')
        a.client('kapacitor', 'check', '-strict', site, site / 'inhibitions/down.yaml')
        self.assertIn('+ inhibition down', a.client('kapacitor', 'apply', site)[1])
        self.assertEqual(wait_for('b has it', lambda: b.get('/alerts/inhibitions/down')), STORED)
        self.assertIn('down', a.client('kapacitor', 'audit', '-kind', 'inhibition')[1])
        b.client('kapacitor', 'export', cluster.folder / 'export')
        for folder in site, cluster.folder / 'export':
            self.assertIn('1 unchanged', a.client('kapacitor', 'apply', folder)[1])

        a.post('/alerts/topics/alertmanager/handlers', {'id': 'hook', 'kind': 'post', 'options': {'url': sink.url}})
        wait_for('b has the handler', lambda: b.get('/alerts/topics/alertmanager/handlers/hook'))
        labels = [{'alertname': 'Down', 'host': 'x'}] + [{'alertname': 'Slow', 'severity': 'warning', 'host': host} for host in 'xy']
        self.assertEqual(a.request('POST', '/api/v2/alerts', [{'labels': one} for one in labels])[0], 200)
        held = 'Slow{host="x",severity="warning"}'
        wait_for('the others are sent', lambda: len(sink.all()) >= 2)
        b.stop()
        b.start()
        for member in a, b:
            wait_for('it is inhibited', lambda: list_inhibited(member) == ['x'])
        why = a.get('/alerts/why/alertmanager/' + urllib.parse.quote(held))
        self.assertEqual(why['receivers'][0]['reason'], 'Down{host="x"} inhibits it (inhibition down)')
        self.assertNotIn(held, [d.event['id'] for d in sink.all()])

        (site / 'inhibitions/down.yaml').unlink()
        self.assertIn('- inhibition down', a.client('kapacitor', 'apply', '-prune', site)[1])
        wait_for('it is sent', lambda: held in [d.event['id'] for d in sink.all()])

    def test_the_load_directory_and_a_backup_have_them_and_mistakes_are_named(self):
        cluster = self.enterContext(Cluster(BUILD, ('a',)))
        (member,), site = cluster.members, write_site(cluster.folder / 'site')
        member.config.write_text(member.config.read_text().replace('[load]\n  enabled = false', f'[load]\n  enabled = true\n  dir = "{site}"'))
        member.start()
        self.assertEqual(wait_for('it is loaded', lambda: member.get('/alerts/inhibitions')['inhibitions']), [STORED])
        member.client('kapacitor', 'backup', cluster.folder / 'backup')
        (site / 'inhibitions/down.yaml').unlink()
        member.kill(signal.SIGHUP)
        wait_for('it is removed', lambda: member.request('GET', '/kapacitor/v1/alerts/inhibitions/down')[0] == 404)
        for body, cause in (({'source': []}, 'needs source and target'), ({'source': None, 'target': []}, 'must be a list'),
                            ({**STORED, 'equals': []}, 'unknown key'), ({**STORED, 'source': ['Down']}, 'no matcher'),
                            ({**STORED, 'source': ['a=~"("']}, 'missing closing'), ({**STORED, 'equal': 'a, b'}, 'one label')):
            status, text = member.request('PUT', '/kapacitor/v1/alerts/inhibitions/down', body)
            self.assertEqual((status, cause in text), (400, True), text)
        (site / 'inhibitions/never.yaml').write_text('{source: a=1, target: a=2, equal: a}')
        self.assertIn('it inhibits nothing', member.client('kapacitor', 'check', site)[1])

        restored = Member(BUILD, cluster.folder, 'restored')
        cluster.members.append(restored)
        subprocess.run([BUILD / 'cmd/kapacitord', 'restore', '-config', restored.config, cluster.folder / 'backup'], check=True, capture_output=True)
        self.assertEqual(restored.start().get('/alerts/inhibitions')['inhibitions'], [STORED])


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
