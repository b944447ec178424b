#!/usr/bin/env python3
"""etc/kubernetes.yaml without Kubernetes: each pod is a network namespace, in which its container's command runs with the
environment, the user, the volumes and the probes of the manifest. Pods get a new IP address whenever they start.

usage: test_pods.py DEBUG_BUILD [RELEASE_BUILD]      (in scripts/isolate)
"""
import contextlib
import json
import pathlib
import re
import secrets
import subprocess
import sys
import time
import unittest

import yaml

sys.path[:0] = [str(pathlib.Path(__file__).resolve().parent / folder) for folder in ('.', 'operation')]
import npm  # noqa: E402
from cluster import ROOT, Sink, requires, soak_only, wait_for  # noqa: E402
from netns import NET  # noqa: E402
from played_pods import NAMESPACE, Node, Pod  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
LOAD_DIR = '/run/load'
SCRIPT = '''dbrp "telegraf"."autogen"
stream
    |from().measurement('cpu').groupBy('host')
    |alert().id('{{ index .Tags "host" }}').crit(lambda: "usage" > 90).post('%s')
'''


class Kube(Node):
    """What of Kubernetes the manifest needs: pods, their addresses, and the names of a headless service."""

    def __init__(self):
        super().__init__(BUILD)
        manifest = {(d['kind'], d['metadata']['name']): d
                    for d in yaml.safe_load_all((ROOT / 'etc/kubernetes.yaml').read_text())}
        stateful_set = manifest['StatefulSet', 'kapacitor']['spec']
        self.service = manifest['Service', stateful_set['serviceName']]
        secret = self.folder / 'secret'
        secret.mkdir()
        (secret / 'shared-secret').write_text(secrets.token_hex(32))
        (secret / 'admin-password').write_text(password := secrets.token_hex(16))
        self.admin = f'admin:{password}'
        self.load = self.folder / 'load'                    # as a ConfigMap that an operator adds
        (self.load / 'tasks').mkdir(parents=True)
        spec = stateful_set['template']['spec']
        container, = spec['containers']
        container['volumeMounts'].append({'name': 'load', 'mountPath': LOAD_DIR})
        container['env'] += [{'name': 'KAPACITOR_LOAD_ENABLED', 'value': 'true'}, {'name': 'KAPACITOR_LOAD_DIR', 'value': LOAD_DIR}]
        self.pods = [Pod(self, f'kapacitor-{i}', spec, {'secret': secret, 'load': self.load}) for i in range(stateful_set['replicas'])]

    def publish(self):
        """The service's names, for all pods: also of those that are not ready, if the service says so."""
        assert self.service['spec']['clusterIP'] == 'None' and self.service['spec']['publishNotReadyAddresses']
        super().publish(self.service['metadata']['name'])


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
        chart = yaml.safe_load((ROOT / 'etc/helm/kapacitor/Chart.yaml').read_text())
        self.assertEqual((chart['version'], chart['appVersion']), (version, version))
        for name in ('compose.yaml', 'kubernetes.yaml', 'Containerfile'):
            images = re.findall(r'(?:image:|-t|push) (\S*kapacitor\S*)', (ROOT / 'etc' / name).read_text())
            self.assertTrue(images)
            for image in images:
                self.assertRegex(image, rf'^(localhost|registry\.example\.org)/kapacitor-cluster:{version}$')

    def test_the_chart_has_the_shipped_rules_and_dashboard(self):
        for name in ('prometheus-alerts.yml', 'grafana-dashboard.json'):
            self.assertEqual((ROOT / 'etc/helm/kapacitor/files' / name).read_text(), (ROOT / 'etc' / name).read_text(), 'run scripts/render-chart')

    def test_compose_builds_the_image_and_publishes_no_open_api(self):
        for name, service in yaml.safe_load((ROOT / 'etc/compose.yaml').read_text())['services'].items():
            if not name.startswith('kapacitor-'):
                self.assertTrue(all(port.startswith('127.0.0.1:') for port in service.get('ports', ())))
                continue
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
