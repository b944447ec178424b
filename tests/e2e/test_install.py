#!/usr/bin/env python3
"""What `make install` and the package bring: files, links between them, the service's user, versions, rules for Prometheus.

usage: test_install.py DEBUG_BUILD RELEASE_BUILD
"""
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import ROOT, Cluster, requires, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1] if len(sys.argv) > 1 else 'build/debug').resolve()
RELEASE = pathlib.Path(sys.argv[2] if len(sys.argv) > 2 else 'build/plain').resolve()
TASK = '''dbrp "d"."r"
stream|from().measurement('m')|alert().crit(lambda: "v" > 0).topic('t')|influxDBOut().cluster('away').database('out').retentionPolicy('r').measurement('m')
'''


def run(*command, **options):
    return subprocess.run(command, check=True, capture_output=True, text=True, **options).stdout


class Install(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.root = pathlib.Path(tempfile.mkdtemp(prefix='kapacitor-install-'))
        cls.addClassCleanup(shutil.rmtree, cls.root)
        run(ROOT / 'scripts/install-files', BUILD, env=os.environ | {'PREFIX': '/usr', 'DESTDIR': str(cls.root)})
        cls.docs = cls.root / 'usr/share/doc/kapacitor'

    def test_the_unit_spares_children_and_the_manual_lifts_each_limit_that_stops_sudo(self):
        unit, drop_in = (dict(re.findall(r'(?m)^(\w+)=(.*)', path.read_text()))
                         for path in (self.root / 'lib/systemd/system/kapacitor.service', self.docs / 'docs/reference/server.md'))
        self.assertEqual((unit['KillMode'], unit['OOMPolicy']), ('mixed', 'continue'))
        stop_sudo = """NoNewPrivileges DynamicUser LockPersonality MemoryDenyWriteExecute PrivateDevices ProtectClock ProtectHostname
            ProtectKernelLogs ProtectKernelModules ProtectKernelTunables RestrictAddressFamilies RestrictNamespaces RestrictRealtime
            RestrictSUIDSGID SystemCallArchitectures SystemCallFilter SystemCallLog""".split()  # systemd.exec(5), version 252
        self.assertEqual([key for key in stop_sudo if (unit | drop_in).get(key, '') not in ('', 'no')], [])

    def test_links_lead_somewhere(self):
        pages = list(self.docs.rglob('*.md'))
        self.assertGreater(len(pages), 30)
        missing = []
        for page in pages:
            for link in re.findall(r'\]\(([^)#\s]+)', re.sub(r'(?s)```.*?```', '', page.read_text())):
                if '://' not in link and not link.startswith('mailto:') and not (page.parent / link).exists():
                    missing.append((str(page.relative_to(self.docs)), link))
        self.assertEqual(missing, [])

    def test_files_that_are_named(self):
        """docs/operation/monitoring.md names etc/prometheus-alerts.yml and others."""
        text = ''.join(p.read_text() for p in [self.docs / 'README.md', *(self.docs / 'docs').rglob('*.md')])
        named = set(re.findall(r'`(etc/[\w.-]+)`', text))
        self.assertIn('etc/prometheus-alerts.yml', named)
        self.assertEqual([n for n in named if not (self.docs / n).exists()], [])

    @requires('namespaces', 'other users')
    def test_the_machine_is_prepared_for_the_service(self):
        etc = self.root / 'machine/etc'
        (etc / 'kapacitor').mkdir(parents=True)
        (etc / 'passwd').write_text('root:x:0:0:root:/root:/bin/sh\n')
        (etc / 'group').write_text('root:x:0:\n')
        (etc / 'login.defs').write_text('')
        shutil.copy(self.root / 'etc/kapacitor/kapacitor.conf', etc / 'kapacitor')
        # A machine of its own, as far as these folders go. The second call finds everything.
        prepare = self.root / 'usr/share/kapacitor/prepare-machine'
        there = run('unshare', '--mount', 'sh', '-ec', '''
            mount --bind "$1" /etc; mount -t tmpfs none /var/lib; mount -t tmpfs none /var/log
            "$2"; "$2"
            stat -c '%U:%G %a %n' /var/lib/kapacitor /var/log/kapacitor /etc/kapacitor/kapacitor.conf''', 'sh', etc, prepare)
        self.assertEqual(there.splitlines(), ['kapacitor:kapacitor 750 /var/lib/kapacitor', 'kapacitor:kapacitor 750 /var/log/kapacitor',
                                              'root:kapacitor 640 /etc/kapacitor/kapacitor.conf'])
        self.assertRegex((etc / 'passwd').read_text(), r'(?m)^kapacitor:[x!]:\d+:\d+:Kapacitor:/var/lib/kapacitor:/usr/sbin/nologin$')
        unit = (self.root / 'lib/systemd/system/kapacitor.service').read_text()
        self.assertIn('\nUser=kapacitor\n', unit)


@requires('namespaces', 'other users')
class ArchiveAsService(unittest.TestCase):
    """Runs prepare-machine in the archive's layout, with root's umask 027. soak/archive.py starts the real archive under systemd."""
    UNIT, CONF = '/etc/systemd/system/kapacitor.service', '/etc/kapacitor/kapacitor.conf'

    @classmethod
    def setUpClass(cls):
        staged = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        run(ROOT / 'scripts/install-files', BUILD, env=os.environ | {'PREFIX': '/opt/kapacitor', 'DESTDIR': str(staged)})
        cls.archive = staged / 'opt/kapacitor'
        (staged / 'etc').rename(cls.archive / 'etc')
        (cls.archive / 'lib').mkdir()
        shutil.rmtree(cls.archive / 'share/doc')
        for program in cls.archive.glob('bin/*'):
            program.write_text('')

    def run_on_new_machine(self, script):
        """Returns the lines of standard output, and standard error. In the script, `prepare` runs prepare-machine."""
        done = subprocess.run(['unshare', '--mount', 'sh', '-ec', f'''
            for folder in /etc /opt /run /usr/local /var/lib /var/log; do mount -n -t tmpfs -o mode=755 none $folder; done
            echo root:x:0:0:root:/root:/bin/sh >/etc/passwd; echo root:x:0: >/etc/group; touch /etc/login.defs
            umask 027; cp -r {self.archive} /opt
            prepare() {{ /opt/kapacitor/share/kapacitor/prepare-machine; }}
            {script}'''], capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout.splitlines(), done.stderr

    def test_the_service_and_all_users_can_use_the_files(self):
        lines, _ = self.run_on_new_machine(f'''prepare; prepare 2>&1; stat -c '%U:%G %a' {self.CONF} {self.UNIT}
            setpriv --reuid kapacitor --regid kapacitor --clear-groups head -c 0 -q {self.CONF}
            setpriv --reuid 65534 --regid 65534 --clear-groups env -i PATH=/usr/local/bin /bin/sh -c 'command -v kapacitord' ''')
        self.assertEqual(lines, ['root:kapacitor 640', 'root:root 644', '/usr/local/bin/kapacitord'])

    def test_another_user_is_asked_to_run_it_as_root(self):
        lines, errors = self.run_on_new_machine('''chmod -R go+rX /opt
            setpriv --reuid 65534 --regid 65534 --clear-groups /opt/kapacitor/share/kapacitor/prepare-machine || echo $?''')
        self.assertEqual((lines, errors), (['1'], 'error: run this command as root: sudo /opt/kapacitor/share/kapacitor/prepare-machine\n'))

    def test_an_upgrade_renews_the_unit_and_keeps_the_configuration(self):
        lines, _ = self.run_on_new_machine(f'''prepare; echo mine | tee {self.CONF} >/etc/default/kapacitor
            for release in 1 2; do echo "# release $release" >>/opt/kapacitor{self.UNIT}; prepare 2>&1; done
            grep '^# release' {self.UNIT}; cat {self.CONF} /etc/default/kapacitor''')
        self.assertEqual(lines, ['# release 1', '# release 2', 'mine', 'mine'])

    def test_an_edited_unit_is_kept(self):
        for edit in f'echo Nice=5 >>{self.UNIT}', f'sed -i s/65536/1024/ {self.UNIT}', f'ln -sf /dev/null {self.UNIT}':
            lines, errors = self.run_on_new_machine(f'prepare; {edit}; cksum {self.UNIT}; prepare; cksum {self.UNIT}')
            self.assertEqual(lines[0], lines[1], edit)
            self.assertIn(f'{self.UNIT} is kept', errors)

    def test_the_files_of_make_install_are_kept_and_named(self):
        lines, errors = self.run_on_new_machine(f'''mkdir -p /usr/local/bin /etc/systemd/system; echo old >/usr/local/bin/kapacitord
            ln -s /elsewhere /usr/local/bin/kapacitor; echo ExecStart=/usr/local/bin/kapacitord >{self.UNIT}
            prepare; cat /usr/local/bin/kapacitord {self.UNIT}; readlink /usr/local/bin/kapacitor /usr/local/bin/tickfmt''')
        self.assertEqual(lines, ['old', 'ExecStart=/usr/local/bin/kapacitord', '/elsewhere', '/opt/kapacitor/bin/tickfmt'])
        self.assertIn('does not start /opt/kapacitor/bin/kapacitord', errors)
        self.assertIn(': /usr/local/bin/kapacitor /usr/local/bin/kapacitord\n', errors)

    def test_an_archive_in_another_folder_gets_only_the_user_and_its_folders(self):
        lines, errors = self.run_on_new_machine('''mv /opt/kapacitor '/opt/any folder'; '/opt/any folder/share/kapacitor/prepare-machine'
            stat -c %U /var/lib/kapacitor; find /usr/local /etc -name '*kapacitor*' ''')
        self.assertEqual(lines, ['kapacitor'])
        self.assertIn('move /opt/any folder to /opt/kapacitor', errors)


class Versions(unittest.TestCase):
    def make_version(self, heading, when):
        """Returns the version of a package that is built at this time, from sources whose changelog begins with the heading."""
        sources = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (sources / 'scripts').mkdir()
        for name in 'meson.build', 'scripts/package-version', 'scripts/commit':
            shutil.copy(ROOT / name, sources / name)
        (sources / 'CHANGELOG.md').write_text(f'## {heading}\n')
        return run(sources / 'scripts/package-version', env=os.environ | {'BUILD_TIME': str(when)}).strip()

    def test_a_newer_build_is_a_newer_package(self):
        version = re.search(r"project\(.*version: '([\d.]+)'", (ROOT / 'meson.build').read_text())[1]
        builds = [self.make_version('Unreleased', when) for when in (1798000000, 1798000001, 1799000000)]
        self.assertEqual(self.make_version(version, 1), f'1:{version}')
        order = ['1.8.2-1', '1:0.1.0', *builds, f'1:{version}']
        for older, newer in zip(order, order[1:]):
            run('dpkg', '--compare-versions', older, 'lt', newer)

    def test_optimised_programs_are_hardened(self):
        for program in ('kapacitord', 'kapacitor', 'kapacitor-ctl', 'tickfmt'):
            elf = run('readelf', '--wide', '--dynamic', '--segments', '--dyn-syms', RELEASE / 'cmd' / program)
            marks = ('__stack_chk_fail', r'printf_chk\b', 'BIND_NOW', 'GNU_RELRO', r'FLAGS_1.* PIE\b', r'GNU_STACK.* RW ')
            self.assertEqual([mark for mark in marks if not re.search(mark, elf)], [], program)

    def test_programs_have_the_version_of_the_sources(self):
        version = re.search(r"project\(.*version: '([\d.]+)'", (ROOT / 'meson.build').read_text())[1]
        for program in ('kapacitord', 'kapacitor', 'kapacitor-ctl'):
            self.assertIn(f' {version}', run(BUILD / 'cmd' / program, 'version'))
        # A snapshot sorts before the release of its version, so that version must not have been released yet.
        newest, *older = re.findall(r'(?m)^## (.*)', (ROOT / 'CHANGELOG.md').read_text())
        self.assertIn(newest, (version, 'Unreleased'))
        self.assertNotIn(version, older)


class Rules(unittest.TestCase):
    def test_the_metrics_of_rules_and_dashboard(self):
        with Cluster(BUILD, names=('serverA',), config='''[[influxdb]]
  name = "away"
  enabled = true
  urls = ["http://127.0.0.1:1"]
  disable-subscriptions = true
''') as cluster:
            member = cluster.start().members[0]
            member.post('/tasks', {'id': 'task', 'script': TASK, 'status': 'enabled'})
            member.post('/alerts/topics/t/handlers', {'id': 'h', 'kind': 'log', 'options': {'path': str(member.folder / 'alerts')}})
            member.write('m v=1 1', 'd', 'r', 's')
            rules = (ROOT / 'etc/prometheus-alerts.yml').read_text()
            wanted = set(re.findall(r'kapacitor_\w+', rules + (ROOT / 'etc/grafana-dashboard.json').read_text()))
            self.assertGreater(len(wanted), 15)
            # These exist only with a fault or a heartbeat. operation/test_paging_metrics.py finds them in Prometheus.
            wanted -= {'kapacitor_problems_open', 'kapacitor_nodes_errors_total', 'kapacitor_heartbeats_overdue'}

            def types():
                text = member.request('GET', '/metrics')[1]
                return dict(line.split()[2:] for line in text.splitlines() if line.startswith('# TYPE'))
            wait_for('all metrics', lambda: not wanted - types().keys())
            kinds = types()
            for name in ('cluster_members_alive', 'cluster_members_linked', 'cluster_observers', 'cluster_gossip_health', 'alerts_event_ids',
                         'alerts_held', 'alerts_leads', 'alerts_view', 'batch_queries_scheduled', 'handover_leaving', 'handover_seeking'):
                self.assertEqual((kinds[f'kapacitor_{name}'], kinds.get(f'kapacitor_{name}_total')), ('gauge', None))
            self.assertEqual(kinds['kapacitor_httpd_write_req_bytes_total'], 'counter')
            self.assertEqual(kinds['kapacitor_disk_free_bytes'], 'gauge')
        if shutil.which('promtool'):
            run('promtool', 'check', 'rules', ROOT / 'etc/prometheus-alerts.yml')
        else:
            print('NOT TESTED: the syntax of the rules, without promtool')


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
