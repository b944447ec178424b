#!/usr/bin/env python3
"""The package of `make deb` installs on a minimal Debian, starts as its unit file says, and follows "A cluster of three".

apt fetches the package's dependencies. The servers then run in networks of their own.

usage: package.py FOLDER [unittest's arguments]     (as root; FOLDER has the package and roots/)
"""
import os
import pathlib
import platform
import re
import sys
import tempfile
import unittest
import unittest.mock

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / 'e2e'))
import test_tutorials  # noqa: E402
from minimal_system import MinimalSystem, run  # noqa: E402

FOLDER = pathlib.Path(sys.argv[1]).resolve()
PACKAGE = max(FOLDER.glob('kapacitor_*.deb'), key=lambda file: file.stat().st_mtime)
RELEASE = platform.freedesktop_os_release()['VERSION_CODENAME']  # A package needs the libraries of the system that built it.


class Package(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        base = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.system = MinimalSystem(FOLDER / 'roots' / RELEASE, base, programs='/usr/bin')
        run('cp', PACKAGE, cls.system.root / 'package.deb')
        cls.installation = run('unshare', '--root', cls.system.root, 'sh', '-ec',
                               'umask 022; apt-get update -qq; DEBIAN_FRONTEND=noninteractive apt-get install -qq --no-install-recommends /package.deb')
        cls.enterClassContext(unittest.mock.patch.object(tempfile, 'tempdir', str(cls.system.shared)))
        cls.enterClassContext(unittest.mock.patch.object(test_tutorials, 'BUILD', base))

    def open_shell(self):
        reader = test_tutorials.Tutorials()
        self.addCleanup(reader.doCleanups)
        reader.setUp()
        os.chmod(reader.folder, 0o777)
        return reader

    def test_a_cluster_of_three(self):
        self.open_shell().follow('cluster.md')

    def test_the_installation_warns_of_the_open_configuration(self):
        self.assertIn('kapacitord init', self.installation)

    def test_the_command_of_the_unit_file_starts_a_healthy_server(self):
        root = self.system.root
        unit = root / 'usr/lib/systemd/system/kapacitor.service'
        user, command = re.search(r'(?ms)^User=(\w+)$.*^ExecStart=(.*?) \$KAPACITOR_OPTS$', unit.read_text()).groups()
        shell = self.open_shell()
        self.assertEqual(shell.type(f"unshare --mount sh -ec 'mount --rbind /proc {root}/proc; mount --rbind /dev {root}/dev; "
                                    f"exec chroot --userspec={user} {root} {command}' >{shell.folder}/output 2>&1 &"), (0, ''))
        shell.expect('kapacitor status | head -1', 'Health: ok')
        self.assertEqual(shell.type('kill $! && wait $!'), (0, ''))
        self.assertTrue(list((root / 'var/lib/kapacitor').glob('*.db')))


if __name__ == '__main__':
    os.umask(0)  # The programs, which run as another user, write to the folders of the test.
    unittest.main(argv=[sys.argv[0], '-v', *sys.argv[2:]])
