#!/usr/bin/env python3
"""etc/kubernetes.yaml without Kubernetes: each pod is a network namespace, in which its container's command runs with the
environment, the user, the volumes and the probes of the manifest. Pods get a new IP address whenever they start.

usage: test_pods.py DEBUG_BUILD [RELEASE_BUILD]      (in scripts/isolate)
"""
import base64
import contextlib
import http.client
import json
import os
import pathlib
import re
import secrets
import shutil
import subprocess
import sys
import time
import unittest

import yaml

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
import npm  # noqa: E402
from cluster import ROOT, Failed, Sink, requires, soak_only, wait_for  # noqa: E402
from netns import NET, Net, sh  # noqa: E402
from network import enter_host  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
NAMESPACE = 'monitoring'
LOAD_DIR = '/run/load'
SCRIPT = '''dbrp "telegraf"."autogen"
stream
    |from().measurement('cpu').groupBy('host')
    |alert().id('{{ index .Tags "host" }}').crit(lambda: "usage" > 90).post('%s')
'''


class Pod:
    """One of the StatefulSet's: its name and its volume stay, its address does not."""

    def __init__(self, kube, ordinal):
        self.kube, self.name = kube, f'{kube.set["metadata"]["name"]}-{ordinal}'
        self.netns = f'{kube.net.prefix}p{ordinal}'
        self.address = self.process = None
        self.log = kube.net.folder / f'{self.name}.log'
        self.etc = kube.net.folder / f'{self.name}-etc'
        self.volume = kube.net.folder / self.name
        self.new_volume()

    def new_volume(self):
        """As fsGroup has it: the group may write."""
        shutil.rmtree(self.volume, ignore_errors=True)
        self.volume.mkdir()
        os.chown(self.volume, 0, self.kube.pod['securityContext']['fsGroup'])
        self.volume.chmod(0o2775)

    def environment(self):
        env = {'PATH': f'{BUILD}/cmd:{os.environ["PATH"]}', 'UBSAN_OPTIONS': os.environ.get('UBSAN_OPTIONS', ''),
               'ASAN_OPTIONS': os.environ.get('ASAN_OPTIONS', '') + ':detect_leaks=0:abort_on_error=0',
               'KAPACITOR_CONFIG_PATH': str(ROOT / 'etc/kapacitor.conf'),  # of the package in the image
               'KAPACITOR_LOAD_ENABLED': 'true', 'KAPACITOR_LOAD_DIR': LOAD_DIR}
        fields = {'metadata.name': self.name, 'metadata.namespace': NAMESPACE}
        for variable in self.kube.container['env']:
            source = variable.get('valueFrom')
            value = fields[source['fieldRef']['fieldPath']] if source else variable['value']
            env[variable['name']] = re.sub(r'\$\((\w+)\)', lambda m, e=env: e.get(m[1], m[0]), value)
        return env

    def start(self):
        """A new namespace with the volumes where the manifest wants them."""
        self.address = self.kube.new_address()
        self.etc.mkdir(parents=True, exist_ok=True)
        (self.etc / 'resolv.conf').write_text('nameserver 127.0.0.1\n')
        (self.etc / 'hosts').touch()
        sh('ip', 'netns', 'add', self.netns)
        link = f'p{self.netns[-1]}'
        sh('ip', '-n', self.kube.net.hub, 'link', 'add', link, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', self.netns)
        sh('ip', '-n', self.kube.net.hub, 'link', 'set', link, 'master', 'br0', 'up')
        sh('ip', '-n', self.netns, 'link', 'set', 'lo', 'up')
        sh('ip', '-n', self.netns, 'addr', 'add', self.address + '/24', 'dev', 'eth0')
        sh('ip', '-n', self.netns, 'link', 'set', 'eth0', 'up')
        user = self.kube.pod['securityContext']
        sources = {'data': self.volume, 'secret': self.kube.secret, 'load': self.kube.load}
        mounts = ''.join(f'mkdir -p {m["mountPath"]}; mount --bind {sources[m["name"]]} {m["mountPath"]}\n'
                         for m in (*self.kube.container['volumeMounts'], {'name': 'load', 'mountPath': LOAD_DIR}))
        script = (f'set -e\nhostname {self.name}\nmount -t tmpfs none /var/lib\nmount -t tmpfs none /run\n{mounts}'
                  f'exec setpriv --reuid {user["runAsUser"]} --regid {user["runAsGroup"]} --groups {user["fsGroup"]} '
                  f'--no-new-privs --bounding-set -all --inh-caps -all "$@"')
        with open(self.log, 'ab') as log:
            self.process = subprocess.Popen(
                [*enter_host(self.netns, self.etc), 'unshare', '--uts', 'sh', '-c', script, 'sh',
                 ROOT / 'etc/container-entrypoint', *self.kube.container['args']],
                env=self.environment(), stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd='/')

    def stop(self):
        """As the kubelet does: SIGTERM, and time to end. The address is given back."""
        if self.process:
            self.process.terminate()
            code = self.process.wait(self.kube.pod['terminationGracePeriodSeconds'])
            self.process = None
            if code:
                raise Failed(f'{self.name} ended with {code}: {self.log.read_text()[-2000:]}')
        sh('ip', 'netns', 'del', self.netns)
        self.address = None

    def probe(self, kind):
        get = self.kube.container[kind]['httpGet']
        port = next(p['containerPort'] for p in self.kube.container['ports'] if p['name'] == get['port'])
        return self.request('GET', get['path'], port=port, login='')[0] == 200

    def request(self, method, path, body=None, port=9092, login=None):
        """By default as the admin of the manifest."""
        login = self.kube.admin if login is None else login
        headers = {'Authorization': 'Basic ' + base64.b64encode(login.encode()).decode()} if login else {}
        connection = http.client.HTTPConnection(self.address, port, timeout=5)
        try:
            connection.request(method, path, json.dumps(body) if isinstance(body, dict) else body, headers)
            answer = connection.getresponse()
            return answer.status, answer.read().decode()
        except OSError:
            return 0, ''
        finally:
            connection.close()

    def api(self, method, path, body=None):
        status, answer = self.request(method, '/kapacitor/v1' + path, body)
        if status // 100 != 2:
            raise Failed(f'{method} {path} on {self.name}: {status} {answer}')
        return json.loads(answer or 'null')

    def is_ready(self):
        if self.process.poll() is not None:
            raise Failed(f'{self.name} ended: {self.log.read_text()[-2000:]}')
        return self.probe('startupProbe') and self.probe('livenessProbe') and self.probe('readinessProbe')

    def members(self):
        status, body = self.request('GET', '/kapacitor/v1/cluster')
        return {m['rpc-address']: m['status'] for m in json.loads(body)['members']} if status == 200 else {}

    def audit(self):
        return {(c['kind'], c['id'], c['change']) for c in self.api('GET', '/audit')['changes']}

    def history(self):
        """The IDs of the changes of levels, and those of the notifications."""
        return (sorted(c['id'] for c in self.api('GET', '/alerts/history')['changes']),
                sorted(d['event'] for d in self.api('GET', '/alerts/deliveries?done=true')['deliveries']))

    def ctl(self, *args):
        done = subprocess.run([BUILD / 'cmd/kapacitor-ctl', '-url', f'http://{self.kube.admin}@{self.address}:9092', *args],
                              capture_output=True, text=True)
        return done.returncode, done.stdout + done.stderr

    def remove(self):
        if self.process:
            self.process.kill()
            self.process.wait()
        sh('ip', 'netns', 'del', self.netns, check=False)


class Kube:
    """What of Kubernetes the manifest needs: pods, their addresses, and the names of a headless service."""

    def __init__(self):
        manifest = {(d['kind'], d['metadata']['name']): d
                    for d in yaml.safe_load_all((ROOT / 'etc/kubernetes.yaml').read_text())}
        self.set = manifest['StatefulSet', 'kapacitor']
        self.service = manifest['Service', self.set['spec']['serviceName']]
        self.pod = self.set['spec']['template']['spec']
        self.container, = self.pod['containers']
        self.net, self.last = Net(BUILD, ()), 10
        self.net.folder.chmod(0o755)
        self.secret = self.net.folder / 'secret'
        self.secret.mkdir()
        (self.secret / 'shared-secret').write_text(secrets.token_hex(32))
        (self.secret / 'admin-password').write_text(password := secrets.token_hex(16))
        self.admin = f'admin:{password}'
        self.load = self.net.folder / 'load'                # as a ConfigMap that an operator adds
        (self.load / 'tasks').mkdir(parents=True)
        self.pods = [Pod(self, i) for i in range(self.set['spec']['replicas'])]

    def new_address(self):
        self.last += 1
        return f'{NET}.{self.last}'

    def publish(self):
        """The service's names, for all pods: also of those that are not ready, if the service says so."""
        assert self.service['spec']['clusterIP'] == 'None' and self.service['spec']['publishNotReadyAddresses']
        names = ''.join(f'{p.address} {p.name}.{self.service["metadata"]["name"]}.{NAMESPACE}.svc\n'
                        for p in self.pods if p.address)
        for pod in self.pods:
            if pod.etc.exists():
                (pod.etc / 'hosts').write_text(f'127.0.0.1 localhost\n{pod.address} {pod.name}\n{names}')

    def close(self):
        for pod in self.pods:
            pod.remove()
        self.net.close()


class Fields(unittest.TestCase):
    def test_kubernetes_knows_all_fields(self):
        """The compiler compares the manifest with the types of Kubernetes' API."""
        types = {'Service': 'core/v1', 'PodDisruptionBudget': 'policy/v1', 'StatefulSet': 'apps/v1'}
        lines = [f"import type {{ {kind} }} from 'kubernetes-types/{module}'" for kind, module in types.items()]
        for i, document in enumerate(yaml.safe_load_all((ROOT / 'etc/kubernetes.yaml').read_text())):
            lines.append(f'export const d{i}: {document["kind"]} = {json.dumps(document)}')
        source = npm.install(ROOT / 'tests/e2e', BUILD / 'npm').parent / 'kubernetes.ts'
        source.write_text('\n'.join(lines))
        subprocess.run(['node', ROOT / 'web/build.mjs', '--install', '--all'], check=True)
        done = subprocess.run([ROOT / 'web/node_modules/.bin/tsc', '--noEmit', '--strict', '--skipLibCheck', '--module', 'esnext',
                               '--moduleResolution', 'bundler', source], capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stdout)


class Images(unittest.TestCase):
    def test_the_examples_name_an_image_of_this_version(self):
        """Without a registry, `kapacitor` would be InfluxData's image on Docker Hub."""
        version = re.search(r"project\(.*version: '([\d.]+)'", (ROOT / 'meson.build').read_text())[1]
        for name in ('compose.yaml', 'kubernetes.yaml', 'Containerfile'):
            images = re.findall(r'(?:image:|-t|push) (\S*kapacitor\S*)', (ROOT / 'etc' / name).read_text())
            self.assertTrue(images)
            for image in images:
                self.assertRegex(image, rf'^(localhost|registry\.example\.org)/kapacitor-cluster:{version}$')

    def test_compose_builds_the_image_and_publishes_no_open_api(self):
        for service in yaml.safe_load((ROOT / 'etc/compose.yaml').read_text())['services'].values():
            self.assertEqual(service['pull_policy'], 'build')
            self.assertEqual(service['environment']['KAPACITOR_HTTP_AUTH_ENABLED'], 'true')
            self.assertIn('KAPACITOR_AUTH_FIRST_ADMIN', service['environment'])
            self.assertTrue(all(port.startswith('${KAPACITOR_PUBLISH:-127.0.0.1}:') for port in service['ports']))
        self.assertIn('**/.env', (ROOT / '.dockerignore').read_text().splitlines())
        self.assertIn('.env', (ROOT / '.gitignore').read_text().splitlines())


@requires('namespaces', 'virtual networks', 'other users')
class Pods(unittest.TestCase):
    def setUp(self):
        self.kube = Kube()
        self.addCleanup(self.kube.close)
        self.sink = Sink(host=f'{NET}.254')
        self.addCleanup(self.sink.close)
        self.pods = self.kube.pods
        self.alerts = 0

    @contextlib.contextmanager
    def logs_of_a_failure(self):
        try:
            yield
        except BaseException:
            for pod in self.pods:
                print(f'--- {pod.name}\n{pod.log.read_text()[-3000:]}', flush=True)
            raise

    def are_one_cluster(self):
        names = [f'{p.name}.kapacitor-members.{NAMESPACE}.svc:9091' for p in self.pods]
        for pod in self.pods:
            wait_for(f'{pod.name} lists the others', lambda p=pod: p.members() == dict.fromkeys(names, 'alive'), 20)

    def alert(self, pod):
        """A point that a client writes to one pod raises one alert, which is sent once."""
        self.alerts += 1
        line = f'cpu,host=h{self.alerts} usage=99 {time.time_ns()}'
        wait_for('the write is accepted',
                 lambda: pod.request('POST', '/kapacitor/v1/write?db=telegraf&rp=autogen', line)[0] == 204)
        wait_for('the alert is sent', lambda: len(self.sink.all()) >= self.alerts)

    @soak_only
    def test_three_pods_an_update_and_lost_volumes(self):
        with self.logs_of_a_failure():
            self.become_a_cluster()
            self.update()
            self.replace_without_volumes()

    def load(self, name, limit):
        (self.kube.load / f'tasks/{name}.tick').write_text(
            f'dbrp "telegraf"."autogen"\nstream|from().measurement(\'mem\')|alert().crit(lambda: "used" > {limit})\n')

    def become_a_cluster(self):
        self.load('changed', 90)
        self.load('disabled', 90)
        began = time.monotonic()
        for pod in self.pods:
            pod.start()
        time.sleep(0.5)                                     # the names come later than the pods
        self.kube.publish()
        for pod in self.pods:
            wait_for(f'{pod.name} is ready', pod.is_ready, 20)
        self.are_one_cluster()
        print(f'\nthree pods are one cluster {time.monotonic() - began:.1f} s after their start')
        first = self.pods[0]
        self.assertEqual(first.request('GET', '/kapacitor/v1/tasks', login='')[0], 401)
        self.assertEqual(first.ctl('forwarding', 'on', 'telegraf')[0], 0)
        status, answer = first.request('POST', '/kapacitor/v1/tasks', json.dumps(
            {'id': 'cpu', 'status': 'enabled', 'script': SCRIPT % self.sink.url}))
        self.assertEqual(status, 200, answer)
        self.alert(first)

    def update(self):
        began = time.monotonic()
        for pod in reversed(self.pods):
            pod.stop()
            self.kube.publish()
            self.alert(self.pods[0] if pod is not self.pods[0] else self.pods[1])
            pod.start()
            self.kube.publish()
            wait_for(f'{pod.name} is ready', pod.is_ready, 20)
            self.alert(pod)
        self.are_one_cluster()
        print(f'all pods were replaced one after the other in {time.monotonic() - began:.1f} s')

    def replace_without_volumes(self):
        began, first = time.monotonic(), self.pods[0]
        first.api('PATCH', '/tasks/disabled', {'status': 'disabled'})
        first.api('POST', '/users', {'name': 'ann', 'password': 'password-of-ann', 'type': 'admin'})
        silence = first.api('POST', '/alerts/silences', {'topic': 'other', 'duration': '1h', 'comment': 'maintenance'})['id']
        first_admin, self.kube.admin = self.kube.admin, 'ann:password-of-ann'
        first.api('DELETE', '/users/admin')
        self.load('changed', 95)
        self.load('new', 90)
        for pod in reversed(self.pods):
            pod.stop()
            pod.new_volume()
            pod.start()
            self.kube.publish()
            wait_for(f'{pod.name} is ready', pod.is_ready, 30)
            self.alert(pod)
        self.are_one_cluster()                              # and the list has nobody else
        print(f'all pods were replaced without their volumes in {time.monotonic() - began:.1f} s')
        made = {('task', 'cpu', 'created'), ('user', 'ann', 'created'), ('user', 'admin', 'deleted'), ('silence', silence, 'created')}
        hosts = sorted(f'h{i + 1}' for i in range(self.alerts))
        for pod in self.pods:
            self.assertEqual({t['id']: t['status'] for t in pod.api('GET', '/tasks')['tasks']},
                             {'cpu': 'enabled', 'changed': 'enabled', 'new': 'enabled', 'disabled': 'disabled'})
            self.assertIn('95', pod.api('GET', '/tasks/changed')['script'])
            self.assertEqual([s['id'] for s in pod.api('GET', '/alerts/silences')['silences']], [silence])
            self.assertEqual([u['name'] for u in pod.api('GET', '/users')['users']], ['ann'])
            self.assertEqual(pod.request('GET', '/kapacitor/v1/tasks', login=first_admin)[0], 401)
            wait_for(f'{pod.name} has the audit', lambda p=pod: made <= p.audit())
            wait_for(f'{pod.name} has the history', lambda p=pod: p.history() == (hosts, hosts))
        wait_for('all is well', lambda: self.pods[0].ctl('status')[0] == 0, 10)
        self.assertEqual(sorted(d.event['id'] for d in self.sink.all()), hosts)


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
