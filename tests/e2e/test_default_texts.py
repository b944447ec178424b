#!/usr/bin/env python3
"""Which sites get the classic texts, and which get reports ([alert] default-texts).

catalog-0.3.0.tar.xz has the catalog and the ID of a server of 0.3.0 with two tasks. data-dir-0.4.0.tar.xz has the catalog, the IDs,
the history and the checkpoints of a single server of 0.4.0 with one task.

usage: test_default_texts.py BUILD
"""
import gzip
import html
import json
import pathlib
import subprocess
import sys
import tarfile
import unittest

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE))
from cluster import Cluster, wait_for  # noqa: E402
from endpoint import Endpoint  # noqa: E402
from mailbox_server import Mailbox  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
CLASSIC, REPORT = '{} is CRITICAL', 'CRITICAL: {}, v is 2'
SCRIPT = """stream|from().measurement('texts').groupBy('host')|alert().id('{{ .Tags.host }}').crit(lambda: "v" > 1).topic('texts')"""


def unpack(name, member):
    with tarfile.open(HERE / name) as archive:
        archive.extractall(member.folder)


class DefaultTexts(unittest.TestCase):
    def setUp(self):
        self.mailbox, self.posts, self.nalerts = self.enterContext(Mailbox()), [], 0
        slack = Endpoint(lambda request: self.posts.append(json.loads(request.body)) or (200, b'ok'))
        self.addCleanup(slack.close)
        self.config = f'{self.mailbox.config}[slack]\nenabled = true\nurl = "{slack.url}"\nchannel = "#ops"\n'

    def open_cluster(self, *names):
        self.cluster = self.enterContext(Cluster(BUILD, names, self.config))
        return self.cluster.members

    def define_alert(self, member):
        member.post('/alerts/topics/texts/handlers', {'id': 'mail', 'kind': 'smtp', 'options': {'to': ['ann@example.org']}})
        member.post('/tasks', {'id': 'texts', 'status': 'enabled', 'dbrps': [{'db': 'machine', 'rp': 'autogen'}], 'script': SCRIPT})

    def expect_subject(self, member, subject):
        """Raises a new alert, and returns the text and the HTML of its mail."""
        self.nalerts += 1
        wait_for('the task runs', lambda: 'texts' in member.running(), 30)
        member.write(f'texts,host=h{self.nalerts} v=2')
        return self.mailbox.read(subject.format(f'h{self.nalerts}'))

    def restart(self, member, config=''):
        self.assertEqual(member.stop(), 0)
        member.write_config(self.config + config)
        member.start()

    def test_classic_texts_are_those_of_kapacitor_also_for_posted_alerts(self):
        member, = self.open_cluster('new')
        member.write_config(self.config + '[alert]\ndefault-texts = "classic"\n')
        self.define_alert(member.start())
        member.post('/alerts/topics/texts/handlers', {'id': 'chat', 'kind': 'slack'})
        details = json.loads(html.unescape(self.expect_subject(member, CLASSIC)[1]))
        self.assertEqual((details['Message'], details['Fields']), ('h1 is CRITICAL', {'v': 2}))
        member.write('texts,host=h1 v=0')
        self.mailbox.read('h1 is OK')
        alert = {'labels': {'alertname': 'DiskFull', 'instance': 'web1', 'topic': 'texts'},
                 'annotations': {'summary': 'Disk is full', 'description': 'Only 3 % are free'}}
        self.assertEqual(member.request('POST', '/api/v2/alerts', json.dumps([alert]))[0], 200)
        self.assertEqual(self.mailbox.read('Disk is full')[1].strip(), 'Only 3 % are free')
        wait_for('the chat has all', lambda: len(self.posts) == 3)
        self.assertCountEqual([post['attachments'] for post in self.posts], [
            [{'fallback': text, 'color': color, 'text': text, 'mrkdwn_in': ['text']}]
            for text, color in (('h1 is CRITICAL', 'danger'), ('h1 is OK', 'good'), ('Disk is full', 'danger'))])

    def test_another_value_is_refused(self):
        member, = self.open_cluster('new')
        member.write_config('[alert]\ndefault-texts = "short"\n')
        result = subprocess.run(member.command(), capture_output=True, text=True, timeout=30)
        self.assertNotEqual(result.returncode, 0)
        self.assertIn('default-texts must be "report" or "classic"', result.stderr)

    def test_the_data_of_a_release_do_not_choose_the_texts(self):
        for member, archive in zip(self.open_cluster('new', 'three', 'four'), (None, 'catalog-0.3.0.tar.xz', 'data-dir-0.4.0.tar.xz')):
            with self.subTest(archive):
                if archive:
                    unpack(archive, member)
                self.define_alert(member.start())
                self.restart(member)
                self.expect_subject(member, REPORT)
                self.assertEqual(member.log.read_text().count('the default texts change'), 1 if archive else 0)

    def test_a_file_with_deleted_settings_starts_and_has_reports_for_groups_and_a_deadman(self):
        member, = self.open_cluster('new')
        member.write_config(self.config + '[alert]\ndefault-texts = "single-report"\n')
        member.config.write_text(member.config.read_text().replace('[cluster]\n', '[cluster]\nselect-measurements = true\n'))
        self.assertIn('select-measurements', member.config.read_text())
        self.define_alert(member.start())
        self.assertNotIn('select-measurements', member.log.read_text())
        member.post('/alerts/topics/texts/handlers', {'id': 'group', 'kind': 'smtp', 'group': {'by': ['id'], 'wait': 0}, 'options': {'to': ['ben@example.org']}})
        member.post('/tasks', {'id': 'dead', 'status': 'enabled', 'dbrps': [{'db': 'machine', 'rp': 'autogen'}],
                               'script': "stream|from().groupBy('host')|deadman(0.0, 1s).id('{{ .Group }}').stateChangesOnly().email('ann@example.org')"})
        wait_for('the deadman runs', lambda: 'dead' in member.running())
        self.expect_subject(member, 'CRITICAL: host={}, no data for 1s')
        wait_for('the report of the group', lambda: ('ben@example.org', REPORT.format('h1')) in [(m['To'], m['Subject']) for m in self.mailbox.mails])

    def import_kapacitor(self, member):
        (member.folder / 'data').mkdir()
        (member.folder / 'data/kapacitor.db').write_bytes(gzip.decompress((HERE.parent / 'vectors/stock/kapacitor-1.5.7.db.gz').read_bytes()))

    def test_an_imported_site_keeps_classic_texts_until_it_sets_the_key(self):
        member, = self.open_cluster('old')
        self.import_kapacitor(member)
        self.define_alert(member.start())
        self.expect_subject(member, CLASSIC)
        self.restart(member, '[alert]\ndefault-texts = "report"\n')
        self.expect_subject(member, REPORT)
        self.restart(member, '[config-override]\nenabled = false\n')
        self.expect_subject(member, CLASSIC)

    def test_an_imported_site_keeps_classic_texts_also_on_a_member_that_is_added(self):
        old, new = self.open_cluster('old', 'new')
        self.import_kapacitor(old)
        self.cluster.start()
        self.define_alert(old)
        self.expect_subject(old, CLASSIC)
        self.cluster.join()
        wait_for('the new member runs the task', lambda: 'texts' in new.running(), 30)
        self.assertEqual(old.stop(), 0)
        new.repeats_refused_writes = True
        self.expect_subject(new, CLASSIC)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + sys.argv[2:], verbosity=2)
