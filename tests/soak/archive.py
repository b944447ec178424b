#!/usr/bin/env python3
"""The archive of `make dist` works on systems that have nothing else installed, for an ordinary user and as a service.

The test itself runs on this machine. Each program of the archive is started by a script that enters the root folder of the system.
The class Service instead boots a system, and types the manual's commands there.

usage: archive.py FOLDER [unittest's arguments]     (as root in scripts/isolate; FOLDER has the archive, roots/ and forge/)
"""
import json
import os
import pathlib
import re
import shutil
import signal
import ssl
import sys
import tempfile
import time
import unittest
import unittest.mock

sys.path[:0] = [str(pathlib.Path(__file__).resolve().parent.parent / folder) for folder in ('e2e', '.')]
import test_tutorials  # noqa: E402
from booted_system import BootedSystem  # noqa: E402
from cluster import ROOT, Cluster, Sink, self_signed, wait_equal, wait_for  # noqa: E402
from endpoint import Server  # noqa: E402
from kafka_logins import SCRAM_SETTINGS, LoginBroker, Realm  # noqa: E402
from minimal_system import NOBODY, MinimalSystem, run  # noqa: E402
from releases import COMMITS  # noqa: E402
from upgrade_page import OLD_VERSION, RETURN, UPGRADE, read_block  # noqa: E402

FOLDER = pathlib.Path(sys.argv[1]).resolve()
ARCHIVE, = FOLDER.glob('kapacitor-*-linux-*.tar.gz')
UNPACKED = 'home/any folder'
RULE = '''dbrp "machine"."autogen"
stream|from().measurement('cpu')|alert().crit(lambda: "used" > 90)'''


class OnSystem:
    """The tests for one system. A subclass names its files, and the place at which it gets certificate authorities."""
    system = authorities = ''

    @classmethod
    def setUpClass(cls):
        cls.base = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        system = MinimalSystem(FOLDER / cls.system, cls.base, programs=f'/{UNPACKED}/bin')
        cls.root = system.root
        shutil.rmtree(cls.root / 'usr/share/zoneinfo', ignore_errors=True)
        run('tar', '-xf', ARCHIVE, '--strip-components=1', '-C', cls.root / UNPACKED)
        cls.enterClassContext(unittest.mock.patch.object(tempfile, 'tempdir', str(system.shared)))
        cls.enterClassContext(unittest.mock.patch.object(test_tutorials, 'BUILD', cls.base))

    def start_server(self):
        cluster = self.enterContext(Cluster(self.base, ('serverA',)))
        cluster.folder.chmod(0o777)
        member = cluster.start().members[0]
        self.assertRegex(pathlib.Path(f'/proc/{member.process.pid}/status').read_text(), rf'Uid:\s+{NOBODY}')
        return member

    def test_a_cluster_of_three(self):
        reader = test_tutorials.Tutorials()
        self.addCleanup(reader.doCleanups)
        reader.setUp()
        os.chmod(reader.folder, 0o777)
        reader.follow('cluster.md')

    def test_the_console_is_served(self):
        member = self.start_server()
        script = re.search(r'<script[^>]* src="?([^" >]+)', member.request('GET', '/', headers={'Accept': 'text/html'})[1])[1]
        self.assertGreater(len(member.request('GET', '/' + script.lstrip('./'))[1]), 10000)

    def test_https_trusts_the_authorities_of_the_system(self):
        member = self.start_server()
        certificate, key = self_signed(member.folder)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(certificate, key)
        sink = Sink()
        self.addCleanup(sink.close)

        def accept_with_tls():
            connection, address = Server.get_request(sink.server)
            return tls.wrap_socket(connection, server_side=True), address

        sink.server.get_request = accept_with_tls
        member.post('/tasks', {'id': 'cpu', 'status': 'enabled', 'script': f"{RULE}.post('{sink.url.replace('http:', 'https:')}')"})
        member.write('cpu used=99')
        wait_for('the unknown certificate is refused', lambda: 'self-signed certificate' in member.log.read_text())
        self.assertEqual(sink.all(), [])
        run('install', '-D', '-m', '644', certificate, self.root / self.authorities)
        self.assertEqual(wait_for('the alert arrives', sink.all, 60)[0].event['level'], 'CRITICAL')

    def test_a_backtest(self):
        member = self.start_server()
        rule = member.folder / 'cpu.tick'
        rule.write_text(RULE)
        self.assertIn('    |alert()\n', run(self.base / 'cmd/tickfmt', rule))
        member.write(''.join(f'cpu used={used} {int(time.time()) - 60 + i}\n' for i, used in enumerate((1, 99, 1, 99, 1))), precision='s')
        self.assertRegex(member.client('kapacitor', 'backtest', rule, '-last', '1h')[1], r'(?m)^alerts +2\b')

    def test_time_zones_come_from_the_archive(self):
        with unittest.mock.patch.dict(os.environ, TZ='Asia/Kolkata'):
            member = self.start_server()
        sink = Sink()
        self.addCleanup(sink.close)
        member.post('/tasks', {'id': 'cpu', 'status': 'enabled', 'script': RULE + ".message('{{ .Time.Local }}')" + f".post('{sink.url}')"})
        member.write('cpu used=99')
        self.assertIn('+0530 IST', wait_for('the alert arrives', sink.all)[0].event['message'])
        query = '''dbrp "d"."r"\nbatch|query(\'\'\'SELECT v FROM "d"."r".m tz('%s') \'\'\').period(1m).every(1m)|log()'''
        for zone, is_unknown in ('Europe/Berlin', False), ('Europe/Nowhere', True):
            (member.folder / 'zone.tick').write_text(query % zone)
            output = member.client('kapacitor', 'define', 'zone', '-tick', member.folder / 'zone.tick')[1]
            self.assertEqual('unable to find time zone' in output, is_unknown, output)

    def test_a_crash_report_names_functions(self):
        member = self.start_server()
        process, member.process = member.process, None  # The cluster would report this crash as a failure.
        process.send_signal(signal.SIGABRT)
        process.wait(60)
        self.assertRegex(member.log.read_text(), r'cause="SIGABRT from another process".* stack=".* < main\+0x')


class Debian12(OnSystem, unittest.TestCase):
    system, authorities = 'roots/bookworm', 'etc/ssl/certs/ca-certificates.crt'

    def test_child_processes_get_no_library_of_the_archive(self):
        member = self.start_server()
        report = member.folder / 'report'
        command = f'/bin/cat /proc/self/maps /proc/self/environ >{report}.new; /bin/mv {report}.new {report}'
        member.post('/tasks', {'id': 'cpu', 'status': 'enabled', 'script': f"{RULE}.exec('/bin/sh', '-c', '{command}')"})
        member.write('cpu used=99')
        wait_for('the program has run', report.exists)
        self.assertIn('libc.so', report.read_text())
        self.assertNotIn(f'{UNPACKED}/lib', report.read_text())
        self.assertNotIn('LD_', report.read_text())

    def test_the_checksum_and_the_contents(self):
        run('sha256sum', '--check', f'{ARCHIVE}.sha256', cwd=FOLDER)
        top = self.root / UNPACKED
        self.assertIn('ExecStart=/opt/kapacitor/bin/kapacitord', (top / 'etc/systemd/system/kapacitor.service').read_text())
        self.assertTrue((top / 'share/doc/kapacitor/docs/examples/site/kapacitor.conf').exists())
        for package in 'openssl', 'gnutls', 'librdkafka', 'preact':
            self.assertTrue(list((top / 'share/licenses' / package).iterdir()))
        self.assertEqual([file.name for file in (*top.glob('bin/*'), *top.glob('lib/**/*.so*')) if bytes(FOLDER) in file.read_bytes()], [])

    def test_the_notice_names_all_sources_and_changes(self):
        top = self.root / UNPACKED
        notice = (top / 'share/licenses/NOTICE').read_text()
        self.assertEqual(re.findall(r'(?m)^(\S+) .*\n  source: \w+://', notice),
                         re.findall(r'(?m)^conda-forge (\S+)', (top / 'share/licenses/PACKAGES').read_text()))
        changed = {str(file.relative_to(top)) for file in top.glob('lib/**/*.so*') if b'//opt/kapacitor' in file.read_bytes()}
        self.assertIn('lib/libgnutls.so.30', changed)
        self.assertEqual(set(re.findall(r'(?m)^  changed: (.*)', notice)), changed)


class Debian13(OnSystem, unittest.TestCase):
    system, authorities = 'roots/trixie', 'etc/ssl/ca-bundle.pem'  # SUSE uses this place.


class Glibc228(OnSystem, unittest.TestCase):
    """The compiler's system folder has the C library of Enterprise Linux 8, and no other library."""
    system, authorities = 'forge/env/x86_64-conda-linux-gnu/sysroot', 'etc/pki/tls/certs/ca-bundle.crt'

    def test_the_threads_of_an_idle_server_sleep(self):
        """If a condition variable had the wrong clock, each timed wait would end at once, and its thread would spin."""
        member = self.start_server()
        member.post('/tasks', {'id': 'cpu', 'status': 'enabled', 'script': RULE})
        stat = pathlib.Path(f'/proc/{member.process.pid}/stat')

        def read_processor_time_s():
            return sum(map(int, stat.read_text().split()[13:15])) / os.sysconf('SC_CLK_TCK')
        before_s = read_processor_time_s()
        time.sleep(5)
        self.assertLess(read_processor_time_s() - before_s, 0.25)


def read_commands(page, title):
    """Returns the commands in a section of the manual, as one script."""
    section = (ROOT / 'docs' / page).read_text().split(f'\n## {title}\n')[1].split('\n## ')[0]
    commands = re.findall(r'(?m)^(?:    |\$ )(\S.*)', section)
    assert commands, f'{page} has no commands under "{title}"'
    return '\n'.join(commands)


class Service(unittest.TestCase):
    """Root types the manual's commands on Debian 12 with systemd, with the umask 027 of a hardened server."""
    UNIT = '/etc/systemd/system/kapacitor.service'

    def setUp(self):
        self.system = self.enterContext(BootedSystem(FOLDER / 'roots/bookworm-systemd'))
        self.type = self.system.run_script
        shutil.copy(ARCHIVE, self.system.root / 'root')

    def follow(self, page, title):
        """The commands must warn of nothing."""
        self.assertNotIn('warning', self.type(read_commands(page, title)))

    def paste(self, title):
        """Gives a block of the upgrade page to a shell as a whole, and waits until the server is healthy.
        The test upgrades the archive to itself, so its version stands in for that of the previous release."""
        version = re.match(r'kapacitor-(\d+\.\d+\.\d+)', ARCHIVE.name)[1]
        (self.system.root / 'root/block').write_text(read_block(title).replace(f'/kapacitor-{OLD_VERSION}-', f'/kapacitor-{version}-'))
        self.assertNotIn('warning', self.type('bash <block'))
        self.type("timeout 60 sh -c 'until kapacitor status >/dev/null; do sleep 0.2; done'")

    def install(self):
        self.follow('start/install.md', 'As a service')
        self.type('systemctl enable --now kapacitor')

    def define_rule(self, name):
        (self.system.root / 'root/rule.tick').write_text(f"{RULE}.id('{name}').stateChangesOnly().log('/var/log/kapacitor/alerts.log')")
        self.type(f'kapacitor define {name} -tick rule.tick; kapacitor enable {name}')

    def check_alerts(self, used, level, names):
        """Writes a point, and expects that exactly the named rules report the level."""
        log = self.system.root / 'var/log/kapacitor/alerts.log'
        before = len(log.read_text()) if log.exists() else 0
        self.type(f"curl -sSf -d 'cpu used={used}' 'http://localhost:9092/kapacitor/v1/write?db=machine&rp=autogen'")
        wait_equal('the alerts', lambda: sorted((event['id'], event['level']) for event in map(json.loads, log.read_text()[before:].splitlines()))
                   if log.exists() else [], [(name, level) for name in names])

    def test_installing_upgrading_twice_going_back_and_uninstalling(self):
        list_files = "find /etc /opt /usr /var/lib /var/log -path '*kapacitor*' -prune -print -o -lname '*kapacitor*' -print"
        self.install()
        self.assertEqual(self.type('stat -c %U /proc/$(systemctl show --value -p MainPID kapacitor)'), 'kapacitor\n')
        self.assertIn('Health: ok', self.type("su nobody -s /bin/sh -lc 'cd /; kapacitor status' 2>/dev/null"))
        self.assertIn('Kapacitor', self.type('sudo kapacitord version'))
        self.type("echo '# mine' >>/etc/kapacitor/kapacitor.conf")

        for stage in 'first', 'second':
            self.define_rule(stage)
            self.type(f'echo {stage} >/opt/kapacitor/stage; sleep 1')  # The name of a copy has its time in seconds.
            self.paste(UPGRADE)
            self.type('test ! -e /opt/kapacitor/stage')
        self.check_alerts(99, 'CRITICAL', ['first', 'second'])
        self.check_alerts(1, 'OK', ['first', 'second'])
        self.define_rule('third')
        self.paste(UPGRADE)  # A repetition must not become the way back.

        self.paste(RETURN)
        self.assertEqual(self.type('cat /opt/kapacitor/stage; tail -n 1 /etc/kapacitor/kapacitor.conf'), 'second\n# mine\n')
        self.assertEqual(re.findall(r'(?m)^(\w+) +stream', self.type('kapacitor list tasks')), ['first', 'second'])
        self.check_alerts(99, 'CRITICAL', ['first', 'second'])

        self.follow('start/install.md', 'Uninstalling')
        self.assertEqual(self.type(f'{list_files}; systemctl list-units --all --no-legend "kapacitor*"; ! getent passwd kapacitor'), '')

    def test_an_installation_of_0_6_0_is_repaired_by_the_upgrade(self):
        """That release had its files copied by hand, which this umask made unreadable for the service."""
        for name in 'kapacitor.service', 'prepare-machine':
            (self.system.root / 'root' / name).write_text(run('git', '-C', ROOT, 'show', f'{COMMITS["0.6.0"]}:etc/{name}'))
        self.type(f'''mkdir /opt/kapacitor && tar -xf kapacitor-*.tar.gz --strip-components=1 -C /opt/kapacitor
            sed s#/usr/bin/#/opt/kapacitor/bin/# kapacitor.service >/opt/kapacitor{self.UNIT}
            cp -rn /opt/kapacitor/etc/. /etc/; sh prepare-machine; systemctl enable kapacitor; touch /opt/kapacitor/old''')
        self.paste(UPGRADE)
        self.assertIn('Checksum', self.type(f'tail -n 1 {self.UNIT}; systemctl is-enabled kapacitor'))

    def test_the_admin_of_a_secure_configuration_can_log_in_at_once(self):
        self.follow('start/install.md', 'As a service')
        steps = re.findall(r'(?m)^    ((?:install|systemctl|export|kapacitor\S*) .*)', self.type('kapacitord init server; cp -r kapacitor-cluster/server .'))
        self.assertIn('Health: ', self.type('\n'.join(steps)))

    def test_sudo_finds_the_programs_with_the_path_of_rhel(self):
        self.type("sed -i 's#secure_path=.*#secure_path = /sbin:/bin:/usr/sbin:/usr/bin#' /etc/sudoers")
        self.install()
        self.assertIn('Kapacitor', self.type('sudo kapacitord version'))
        self.follow('start/install.md', 'Uninstalling')
        self.assertEqual(self.type("find /usr -lname '/opt/*'"), '')


class KafkaLogins(unittest.TestCase):
    """These tests run the archive on this machine, because the minimal systems have no kinit."""

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        run('tar', '-xf', ARCHIVE, '--strip-components=1', '-C', self.folder)
        (self.folder / 'cmd').symlink_to('bin')
        self.broker = LoginBroker()
        self.addCleanup(self.broker.close)

    def start_server(self, settings):
        self.enterContext(Cluster(self.folder, ('serverA',), self.broker.make_config().replace('brokers', f'{settings}\nbrokers'))).start()

    def test_the_scram_login_is_one_that_kafka_4_accepts(self):
        self.start_server(SCRAM_SETTINGS)
        sent, returned = wait_for('the server answers the challenge', lambda: self.broker.nonces, 30)[0]
        self.assertEqual(returned, sent)

    def test_the_kerberos_login_presents_a_ticket(self):
        realm = self.enterContext(Realm(FOLDER / 'forge/env', self.folder))
        self.enterContext(unittest.mock.patch.dict(os.environ, KRB5_CONFIG=str(realm.config), SASL_PATH=f'{self.folder}/lib/sasl2',
                                                   KRB5CCNAME=f'{self.folder}/tickets', PATH=f'{os.environ["PATH"]}:{FOLDER}/forge/env/bin'))
        self.start_server(realm.settings)
        self.assertIn(Realm.NAME.encode(), wait_for('the server presents a ticket', lambda: self.broker.tickets, 30)[0])


if __name__ == '__main__':
    os.umask(0)  # The programs, which run as another user, write to the folders of the test.
    unittest.main(argv=[sys.argv[0], '-v', *sys.argv[2:]])
