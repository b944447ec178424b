#!/usr/bin/env python3
"""A real kube-apiserver accepts etc/kubernetes.yaml, and its pods under the "restricted" Pod Security Standard.
With the permissions of etc/kubernetes-role.yaml, discovery finds the right pods there, and k8sAutoscale scales a deployment.

usage: kubernetes.py BUILD
environment: KUBE_BIN  a folder with kube-apiserver and etcd; by default micromamba installs them from conda-forge in build/
"""
import http.client
import json
import os
import pathlib
import secrets
import shutil
import ssl
import subprocess
import sys
import tempfile
import unittest

import yaml

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / 'e2e'))
from cluster import ROOT, Cluster, Failed, free_ports, self_signed, wait_for  # noqa: E402
from endpoint import Endpoint  # noqa: E402

NAMESPACE = 'monitoring'


def programs():
    if 'KUBE_BIN' in os.environ:
        return pathlib.Path(os.environ['KUBE_BIN'])
    prefix = ROOT / 'build/kubernetes'
    if not (prefix / 'bin/kube-apiserver').exists():
        if not shutil.which('micromamba'):
            raise Failed('install micromamba, or set KUBE_BIN to a folder with kube-apiserver and etcd')
        subprocess.run(['micromamba', 'create', '-y', '-q', '-p', prefix, '--override-channels', '-c', 'conda-forge',
                        'kubernetes-server=1.34', 'etcd'], check=True)
    return prefix / 'bin'


class Manifest(unittest.TestCase):
    def run_program(self, *command):
        with open(self.folder / 'log', 'ab') as log:
            process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def setUp(self):
        """Everything listens on 127.0.0.1."""
        self.folder, folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())), programs()
        clients, peers, self.port = free_ports(3)
        certificate, key = self_signed(self.folder)
        self.tls, self.token = ssl.create_default_context(cafile=certificate), secrets.token_hex(16)
        (self.folder / 'tokens').write_text(f'{self.token},test,1,system:masters\n')
        etcd, peer = f'http://127.0.0.1:{clients}', f'http://127.0.0.1:{peers}'
        self.run_program(folder / 'etcd', '--data-dir', self.folder / 'etcd', '--listen-client-urls', etcd,
                         '--advertise-client-urls', etcd, '--listen-peer-urls', peer, '--initial-advertise-peer-urls', peer,
                         '--initial-cluster', f'default={peer}')
        server = self.run_program(
            folder / 'kube-apiserver', f'--etcd-servers={etcd}', '--bind-address=127.0.0.1', '--advertise-address=127.0.0.1',
            '--endpoint-reconciler-type=none', f'--secure-port={self.port}', f'--tls-cert-file={certificate}',
            f'--tls-private-key-file={key}', f'--token-auth-file={self.folder}/tokens', f'--service-account-key-file={certificate}',
            f'--service-account-signing-key-file={key}', '--service-account-issuer=https://127.0.0.1',
            '--service-cluster-ip-range=10.96.0.0/24', '--authorization-mode=RBAC')

        def is_ready():
            if server.poll() is not None:
                self.fail((self.folder / 'log').read_text()[-3000:])
            try:
                return self.request('GET', '/readyz')[0] == 200
            except OSError:
                return False
        wait_for('kube-apiserver is ready', is_ready, 180, every=0.5)

    def request(self, method, path, body=None):
        connection = http.client.HTTPSConnection('127.0.0.1', self.port, timeout=60, context=self.tls)
        try:
            connection.request(method, path, body and json.dumps(body),
                               {'Authorization': f'Bearer {self.token}', 'Content-Type': 'application/json'})
            response = connection.getresponse()
            return response.status, response.read().decode(), response.getheader('Warning')
        finally:
            connection.close()

    def post(self, document):
        group = '/api/v1' if document['apiVersion'] == 'v1' else f'/apis/{document["apiVersion"]}'
        within = '' if document['kind'] in ('Namespace', 'ClusterRole', 'ClusterRoleBinding') else f'/namespaces/{NAMESPACE}'
        return self.request('POST', f'{group}{within}/{document["kind"].lower()}s?fieldValidation=Strict', document)

    def create(self, document):
        status, body, warning = self.post(document)
        self.assertEqual((status, warning), (201, None), body)
        return json.loads(body)

    def test_it_is_accepted_without_warnings(self):
        labels = {f'pod-security.kubernetes.io/{mode}': 'restricted' for mode in ('enforce', 'warn')}
        self.create({'apiVersion': 'v1', 'kind': 'Namespace', 'metadata': {'name': NAMESPACE, 'labels': labels}})
        self.create({'apiVersion': 'v1', 'kind': 'ServiceAccount', 'metadata': {'name': 'default'}})
        documents = list(yaml.safe_load_all((ROOT / 'etc/kubernetes.yaml').read_text()))
        stored = {document['kind']: self.create(document) for document in documents}['StatefulSet']['spec']
        self.assertEqual(stored['persistentVolumeClaimRetentionPolicy'], {'whenScaled': 'Delete', 'whenDeleted': 'Retain'})

        # The pod that the controller of StatefulSets makes of the template.
        spec = stored['template']['spec']
        spec['volumes'].append({'name': 'data', 'persistentVolumeClaim': {'claimName': 'data-kapacitor-0'}})
        pod = self.create({'apiVersion': 'v1', 'kind': 'Pod', 'metadata': {'name': 'kapacitor-0'}, 'spec': spec})['spec']
        self.assertEqual(pod['containers'][0]['imagePullPolicy'], 'IfNotPresent')
        self.assertEqual(sorted(volume['name'] for volume in pod['volumes']), ['data', 'secret'])   # no token

        misspelt = {'apiVersion': 'v1', 'kind': 'Pod', 'metadata': {'name': 'other'}, 'spec': spec | {'volums': []}}
        self.assertEqual(self.post(misspelt)[0], 400)

    def create_pod(self, name, phase, protocol, scraped):
        """Creates a pod whose port appends `name` to `scraped` for each request. No kubelet runs, so the test sets its status."""
        target = Endpoint(lambda request: scraped.append(name) or 200)
        self.addCleanup(target.close)
        container = {'name': 'main', 'image': 'none', 'ports': [{'containerPort': target.port, 'protocol': protocol}]}
        pod = self.create({'apiVersion': 'v1', 'kind': 'Pod', 'metadata': {'name': name}, 'spec': {'containers': [container]}})
        pod['status'] |= {'phase': phase, 'podIP': '127.0.0.1'}
        status, body, _ = self.request('PUT', f'/api/v1/namespaces/{NAMESPACE}/pods/{name}/status', pod)
        self.assertEqual(status, 200, body)

    def create_server_with_role(self, config=''):
        """Returns a server, not yet started, that uses the service account of the example role."""
        self.create({'apiVersion': 'v1', 'kind': 'Namespace', 'metadata': {'name': NAMESPACE}})
        for document in yaml.safe_load_all((ROOT / 'etc/kubernetes-role.yaml').read_text().replace('namespace: default', f'namespace: {NAMESPACE}')):
            self.create(document)
        token = json.loads(self.request('POST', f'/api/v1/namespaces/{NAMESPACE}/serviceaccounts/kapacitor/token', {'spec': {}})[1])['status']['token']
        return self.enterContext(Cluster(sys.argv[1], ('serverA',), f"""
[[kubernetes]]
  enabled = true
  id = "real"
  api-servers = ["https://127.0.0.1:{self.port}"]
  token = "{token}"
  ca-path = "{self.folder}/cert.pem"
  resource = "pod"
{config}""")).members[0]

    def test_a_deployment_is_scaled(self):
        server = self.create_server_with_role().start()
        labels = {'app': 'shop'}
        pod = {'metadata': {'labels': labels}, 'spec': {'containers': [{'name': 'main', 'image': 'none'}]}}
        self.create({'apiVersion': 'apps/v1', 'kind': 'Deployment', 'metadata': {'name': 'shop'},
                     'spec': {'selector': {'matchLabels': labels}, 'template': pod}})
        script = f"""dbrp "machine"."autogen"
stream|from()|k8sAutoscale().cluster('real').namespace('{NAMESPACE}').resourceName('shop').replicas(lambda: "wanted")"""
        server.post('/tasks', {'id': 'scale', 'status': 'enabled', 'script': script})
        server.write('load wanted=4i')
        path = f'/apis/apps/v1/namespaces/{NAMESPACE}/deployments/shop'
        wait_for('the deployment has four replicas', lambda: json.loads(self.request('GET', path)[1])['spec']['replicas'] == 4)

    def test_discovery_finds_the_tcp_ports_of_running_pods(self):
        server = self.create_server_with_role("""
[[scraper]]
  enabled = true
  name = "pods"
  db = "prometheus"
  rp = "autogen"
  scrape-interval = "200ms"
  discoverer-service = "kubernetes"
  discoverer-id = "real"
""")
        self.create({'apiVersion': 'v1', 'kind': 'ServiceAccount', 'metadata': {'name': 'default'}})
        scraped = []
        for pod in ('web', 'Running', 'TCP'), ('dns', 'Running', 'UDP'), ('job', 'Succeeded', 'TCP'), ('evicted', 'Failed', 'TCP'):
            self.create_pod(*pod, scraped)
        server.start()
        wait_for('the running pod is scraped repeatedly', lambda: scraped.count('web') >= 5)
        self.assertEqual(set(scraped), {'web'})


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
