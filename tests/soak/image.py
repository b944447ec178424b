#!/usr/bin/env python3
"""buildah builds etc/Containerfile, and a container of that image sends alerts and logs in to Kafka.

The tests need no registry: the base image is the minimal system in FOLDER/roots. The images are stored in FOLDER/image.

usage: image.py FOLDER Building      (as root)
       image.py FOLDER Running       (afterwards, as root in scripts/isolate)
"""
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / 'e2e'))
from cluster import ROOT, Member, Sink, wait_for  # noqa: E402
from kafka_logins import SCRAM_SETTINGS, LoginBroker, Realm  # noqa: E402

FOLDER = pathlib.Path(sys.argv[1]).resolve()
STORE = FOLDER / 'image'
BUILDAH = ['buildah', '--root', STORE / 'storage', '--runroot', STORE / 'run']
IMAGE = 'localhost/kapacitor-cluster'
RULE = '''dbrp "machine"."autogen"
stream|from().measurement('cpu')|alert().crit(lambda: "used" > 90)'''
os.environ['BUILDAH_ISOLATION'] = 'chroot'  # This needs no container runtime, and shares the network of the test.


def run_buildah(*arguments):
    return subprocess.check_output([*BUILDAH, *arguments], text=True).strip()


def inspect_image():
    return json.loads(run_buildah('inspect', '--type', 'image', IMAGE))['OCIv1']


class Building(unittest.TestCase):
    def import_base_image(self):
        name, release = re.search(r'(?m)^FROM (debian:(\w+)-slim)', (ROOT / 'etc/Containerfile').read_text()).groups()
        if name in run_buildah('images', '--format', '{{.Name}}:{{.Tag}}'):
            return
        container = run_buildah('from', 'scratch')
        run_buildah('add', container, FOLDER / 'roots' / release, '/')
        # If the machine reaches npm through a proxy, the build has to trust the same certificate authorities.
        if list(pathlib.Path('/usr/local/share/ca-certificates').glob('*')):
            run_buildah('add', container, '/usr/local/share/ca-certificates', '/usr/local/share/ca-certificates')
        run_buildah('commit', '--rm', container, f'docker.io/library/{name}')

    def build_image(self, sources):
        """Returns the instructions that were executed, and not taken from the cache."""
        objects = STORE / 'objects'  # The second build need not compile the same files again.
        objects.mkdir(exist_ok=True)
        architecture = subprocess.check_output(['dpkg', '--print-architecture'], text=True).strip()
        command = [*BUILDAH, 'build', '--layers', '--pull-never', '--build-arg', 'DEB_BUILD_OPTIONS=noopt',
                   '--volume', f'{objects}:/src/build/deb-{architecture}-noopt', '-f', 'etc/Containerfile', '-t', IMAGE, '.']
        done = subprocess.run(command, cwd=sources, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        print(done.stdout, flush=True)
        self.assertEqual(done.returncode, 0)
        return re.findall(r'(?m)STEP \d+/\d+: (.*)\n(?!--> Using cache)', done.stdout)

    def test_a_change_of_the_sources_installs_no_dependencies_again(self):
        self.import_base_image()
        sources = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / 'sources'
        shutil.copytree(ROOT, sources, symlinks=True,
                        ignore=lambda folder, names: {'build', 'node_modules'} & set(names) if folder in (str(ROOT), f'{ROOT}/web') else ())
        self.build_image(sources)
        with open(sources / 'cmd/tickfmt/main.c', 'a') as source:
            source.write(f'const char changed_in[] = "{sources}";\n')
        commands = [step.split()[1] for step in self.build_image(sources) if step.startswith('RUN ')]
        self.assertEqual(commands, ['fakeroot', 'dpkg'])


class Running(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.folder.chmod(0o777)  # The server runs as another user.
        self.pid_file = self.folder / 'pid'
        self.container = run_buildah('from', '--pull-never', IMAGE)
        self.addCleanup(run_buildah, 'rm', self.container)
        self.server = Member(FOLDER, self.folder, 'container', ports=(9090, 9091, 9092))

    def make_command(self, *command, variables=None):
        """Returns what `podman run IMAGE COMMAND` would do. The container also sees the folder of the test."""
        config = inspect_image()['config']
        return [*BUILDAH, 'run', '--volume', f'{self.folder}:{self.folder}',
                *(f'--env={name}={value}' for name, value in (variables or {}).items()),
                self.container, '--', *config['Entrypoint'], *(command or config['Cmd'])]

    def run_in_container(self, *command):
        return subprocess.check_output(self.make_command(*command), text=True)

    def start_server(self, **variables):
        self.server.command = lambda: self.make_command('-pidfile', self.pid_file, variables=variables)
        self.addCleanup(self.stop_server)
        self.server.start()

    def stop_server(self):
        """Sends the signal to the server itself, as a container runtime does, and returns the exit code."""
        if self.server.process.poll() is None:
            os.kill(int(self.pid_file.read_text()), signal.SIGTERM)
        return self.server.process.wait(60)

    def test_the_entry_point_and_the_paths(self):
        config = inspect_image()['config']
        self.assertEqual((config['Entrypoint'], config['Cmd'], list(config['Volumes'])), (['/entrypoint.sh'], ['kapacitord'], ['/var/lib/kapacitor']))
        self.assertEqual(set(config['ExposedPorts']), {'9090/tcp', '9090/udp', '9091/tcp', '9092/tcp'})
        self.assertEqual(self.run_in_container('id', 'kapacitor'), 'uid=999(kapacitor) gid=999(kapacitor) groups=999(kapacitor)\n')
        self.assertIn('data_dir = "/var/lib/kapacitor"', self.run_in_container('cat', '/etc/kapacitor/kapacitor.conf'))
        self.run_in_container('ls', *(f'/usr/bin/{name}' for name in ('kapacitord', 'kapacitor', 'kapacitor-ctl', 'kapacitorctl', 'tickfmt', 'bash')))

    def test_an_alert_is_sent_and_a_restart_keeps_the_task(self):
        sink = Sink()
        self.addCleanup(sink.close)
        self.start_server(TZ='US/Hawaii')
        self.assertRegex(pathlib.Path(f'/proc/{int(self.pid_file.read_text())}/status').read_text(), r'Uid:\s+999\s')
        self.assertIn('<script', self.server.request('GET', '/', headers={'Accept': 'text/html'})[1])
        self.server.post('/tasks', {'id': 'cpu', 'status': 'enabled', 'script': RULE + ".message('{{ .Time.Local }}')" + f".post('{sink.url}')"})
        self.server.write('cpu used=99')
        event = wait_for('the alert arrives', sink.all)[0].event
        self.assertEqual(event['level'], 'CRITICAL')
        self.assertIn('-1000 HST', event['message'])
        self.assertEqual(self.stop_server(), 0)
        self.start_server()
        self.assertRegex(self.run_in_container('kapacitor', 'list', 'tasks'), r'cpu +stream +enabled')

    def start_with_kafka(self, broker, settings, **variables):
        config = self.folder / 'kafka.conf'
        config.write_text('data_dir = "/var/lib/kapacitor"\n' + broker.make_config().replace('brokers', f'{settings}\nbrokers'))
        self.start_server(KAPACITOR_CONFIG_PATH=config, **variables)

    def test_the_scram_login_is_one_that_kafka_4_accepts(self):
        broker = LoginBroker()
        self.addCleanup(broker.close)
        self.start_with_kafka(broker, SCRAM_SETTINGS)
        sent, returned = wait_for('the server answers the challenge', lambda: broker.nonces, 30)[0]
        self.assertEqual(returned, sent)

    def test_the_kerberos_login_presents_a_ticket(self):
        broker = LoginBroker()
        self.addCleanup(broker.close)
        realm = self.enterContext(Realm(FOLDER / 'forge/env', self.folder))
        self.start_with_kafka(broker, realm.settings, KRB5_CONFIG=realm.config)
        self.assertIn(Realm.NAME.encode(), wait_for('the server presents a ticket', lambda: broker.tickets, 30)[0])


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v', *sys.argv[2:]])
