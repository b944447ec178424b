"""The blocks of docs/operation/upgrade.md do no harm when they are pasted in the wrong folder, at the wrong time or twice."""
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from upgrade_page import OLD_VERSION, RETURN, UPGRADE, read_block, write_archive, write_programs

NEW_VERSION = '9.0.0'


class Pasting(unittest.TestCase):
    """A temporary folder stands for the root of the machine, and a file for the state of the service."""

    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.data, self.service = self.root / 'var/lib/kapacitor/catalog.db', self.root / 'service'
        self.data.parent.mkdir(parents=True)
        self.data.write_text('old')
        self.service.write_text('')
        write_programs(self.root / 'opt/kapacitor', OLD_VERSION)

    def paste(self, title, prelude=''):
        """Returns whether the block has succeeded, and what it has asked of systemctl. Like a terminal, the shell goes on after an error."""
        self.service.write_text('')
        block = read_block(title).replace('/opt/', './opt/').replace('/var/', './var/')
        done = subprocess.run(['bash', '-c', f'systemctl() {{ echo $1 >>service; }}\n{prelude}\n{block}'], cwd=self.root, capture_output=True, check=False)
        return done.returncode == 0, self.service.read_text().split()

    def read_state(self):
        return subprocess.check_output([self.root / 'opt/kapacitor/bin/kapacitord'], text=True).split()[1], self.data.read_text()

    def upgrade(self):
        write_archive(self.root, NEW_VERSION)
        self.assertEqual(self.paste(UPGRADE), (True, ['stop', 'start']))
        self.data.write_text('new')

    def check_refusal(self, title):
        before = self.read_state(), list(self.root.glob(f'**/kapacitor-{OLD_VERSION}-*'))
        self.assertEqual(self.paste(title), (False, []))
        self.assertEqual((self.read_state(), list(self.root.glob(f'**/kapacitor-{OLD_VERSION}-*'))), before)

    def test_without_one_good_archive_nothing_is_stopped(self):
        archive = self.root / f'kapacitor-{NEW_VERSION}.tar.gz'
        self.check_refusal(UPGRADE)
        subprocess.run(['tar', '-czf', archive, 'var'], cwd=self.root, check=True)
        self.check_refusal(UPGRADE)
        write_archive(self.root, NEW_VERSION)
        archive.write_bytes(archive.read_bytes()[:-20])
        self.check_refusal(UPGRADE)
        write_archive(self.root, NEW_VERSION)
        write_archive(self.root, '0.7.1')
        self.check_refusal(UPGRADE)

    def test_a_failed_copy_restarts_the_old_version_and_is_no_way_back(self):
        write_archive(self.root, NEW_VERSION)
        self.assertEqual(self.paste(UPGRADE, 'cp() { command cp "$@"; false; }'), (False, ['stop', 'start']))
        self.assertEqual(self.read_state(), (OLD_VERSION, 'old'))
        self.check_refusal(RETURN)

    def test_repeating_a_block_changes_nothing(self):
        self.upgrade()
        self.assertEqual(self.paste(UPGRADE), (True, ['start']))
        self.assertEqual(self.read_state(), (NEW_VERSION, 'new'))
        self.assertEqual(self.paste(RETURN), (True, ['stop', 'start']))
        self.assertEqual(self.read_state(), (OLD_VERSION, 'old'))
        self.data.write_text('later')
        self.assertEqual(self.paste(RETURN), (True, ['start']))
        self.assertEqual(self.read_state(), (OLD_VERSION, 'later'))

    def test_the_way_back_skips_empty_copies_and_those_of_other_versions(self):
        self.upgrade()
        (self.root / f'kapacitor-{NEW_VERSION}.tar.gz').unlink()
        write_archive(self.root, '0.7.1')
        self.assertEqual(self.paste(UPGRADE), (True, ['stop', 'start']))
        for folder in 'opt', 'var/lib':
            (self.root / folder / f'kapacitor-{OLD_VERSION}-9999').mkdir()
        self.assertEqual(self.paste(RETURN), (True, ['stop', 'start']))
        self.assertEqual(self.read_state(), (OLD_VERSION, 'old'))

    def test_the_way_back_needs_both_copies(self):
        self.check_refusal(RETURN)
        self.upgrade()
        shutil.rmtree(*self.root.glob(f'var/lib/kapacitor-{OLD_VERSION}-*'))
        self.check_refusal(RETURN)


if __name__ == '__main__':
    unittest.main()
