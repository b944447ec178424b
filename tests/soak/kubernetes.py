#!/usr/bin/env python3
"""A real kube-apiserver accepts etc/kubernetes.yaml, and its pods under the "restricted" Pod Security Standard.
With the permissions of etc/kubernetes-role.yaml, discovery finds the right pods there, and k8sAutoscale scales a deployment.
Helm installs, upgrades and scales the chart, whose pods real controllers create and kubelet.py plays.

usage: kubernetes.py BUILD [TEST..]
environment: KUBE_BIN  a folder with kube-apiserver, kube-controller-manager, etcd and helm; by default micromamba installs them
                       from conda-forge in build/
"""
import base64
import http.client
import json
import os
import pathlib
import re
import secrets
import shutil
import ssl
import subprocess
import sys
import tempfile
import unittest

import yaml

sys.path[:0] = [str(pathlib.Path(__file__).resolve().parent.parent / folder) for folder in ('e2e', 'e2e/operation')]
from cluster import ROOT, Cluster, Failed, free_ports, self_signed, wait_for  # noqa: E402
from endpoint import Endpoint  # noqa: E402
from kubelet import Kubelet  # noqa: E402
from netns import NET  # noqa: E402
from played_pods import NAMESPACE  # noqa: E402
from volumes import publish  # noqa: E402

CHART = ROOT / 'etc/helm/kapacitor'


def programs():
    if 'KUBE_BIN' in os.environ:
        return pathlib.Path(os.environ['KUBE_BIN'])
    prefix = ROOT / 'build/kubernetes'
    if not (prefix / 'bin/helm').exists():
        if not shutil.which('micromamba'):
            raise Failed('install micromamba, or set KUBE_BIN to a folder with the programs of Kubernetes, etcd and helm')
        subprocess.run(['micromamba', 'create', '-y', '-q', '-p', prefix, '--override-channels', '-c', 'conda-forge',
                        'kubernetes-server=1.34', 'etcd', 'kubernetes-helm'], check=True)
    return prefix / 'bin'


class ApiServer(unittest.TestCase):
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

    def request(self, method, path, body=None, token=None):
        connection = http.client.HTTPSConnection('127.0.0.1', self.port, timeout=60, context=self.tls)
        try:
            connection.request(method, path, body and json.dumps(body),
                               {'Authorization': f'Bearer {token or self.token}', 'Content-Type': f'application/{"merge-patch+" * (method == "PATCH")}json'})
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

    def create_restricted_namespace(self):
        labels = {f'pod-security.kubernetes.io/{mode}': 'restricted' for mode in ('enforce', 'warn')}
        self.create({'apiVersion': 'v1', 'kind': 'Namespace', 'metadata': {'name': NAMESPACE, 'labels': labels}})
        self.create({'apiVersion': 'v1', 'kind': 'ServiceAccount', 'metadata': {'name': 'default'}})


class Manifest(ApiServer):
    def test_it_is_accepted_without_warnings(self):
        self.create_restricted_namespace()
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

    def publish_token(self):
        """Puts a new token where a pod finds it, and returns it. scripts/isolate has given this test a /run of its own."""
        token = json.loads(self.request('POST', f'/api/v1/namespaces/{NAMESPACE}/serviceaccounts/kapacitor/token', {'spec': {}})[1])['status']['token']
        publish('/run/secrets/kubernetes.io/serviceaccount', {'token': token, 'ca.crt': (self.folder / 'cert.pem').read_text()})
        return token

    def create_server_with_role(self, config=''):
        """Returns a server, not yet started, that uses the service account of the example role."""
        self.create({'apiVersion': 'v1', 'kind': 'Namespace', 'metadata': {'name': NAMESPACE}})
        for document in yaml.safe_load_all((ROOT / 'etc/kubernetes-role.yaml').read_text().replace('namespace: default', f'namespace: {NAMESPACE}')):
            self.create(document)
        self.first_token = self.publish_token()
        os.environ |= {'KUBERNETES_SERVICE_HOST': '127.0.0.1', 'KUBERNETES_SERVICE_PORT': str(self.port)}
        self.addCleanup(os.environ.pop, 'KUBERNETES_SERVICE_HOST')
        return self.enterContext(Cluster(sys.argv[1], ('serverA',), f"""
[[kubernetes]]
  enabled = true
  id = "real"
  in-cluster = true
  refresh-interval = "1s"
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

        # A token is valid only for the service account that it was made for, and not for a successor with its name.
        self.request('DELETE', f'/api/v1/namespaces/{NAMESPACE}/serviceaccounts/kapacitor')
        self.create({'apiVersion': 'v1', 'kind': 'ServiceAccount', 'metadata': {'name': 'kapacitor'}})
        wait_for('the first token is refused', lambda: self.request('GET', '/api/v1/pods', token=self.first_token)[0] == 401, 60, every=1)
        self.publish_token()
        self.create_pod('later', 'Running', 'TCP', scraped)
        wait_for('a new pod is found with the new token', lambda: 'later' in scraped, 60)


class Rendering(unittest.TestCase):
    def render(self, *options):
        return subprocess.run(['helm', 'template', 'pager', CHART, '--kube-version', '1.27.0', *options], capture_output=True, text=True)

    def test_the_manifests_follow_from_the_chart(self):
        with tempfile.TemporaryDirectory() as folder:
            subprocess.run([ROOT / 'scripts/render-chart', folder], check=True)
            for name in 'kubernetes.yaml', 'kubernetes-role.yaml':
                self.assertEqual(pathlib.Path(folder, name).read_text(), (ROOT / 'etc' / name).read_text(), 'run scripts/render-chart')

    def test_the_schema_refuses_mistakes(self):
        subprocess.run(['helm', 'lint', '--strict', '--quiet', '--kube-version', '1.27.0', CHART], check=True)
        for mistake in 'replicas=3', 'replicaCount=0', 'ingress.enabled=true', 'consoleUrl=pager.example.org', 'definitions.ann=x':
            self.assertIn('schema', self.render('--set', mistake).stderr, mistake)

    def test_the_objects_for_the_operator_and_grafana(self):
        text = self.render('--set', 'serviceMonitor.enabled=true,prometheusRule.enabled=true,dashboard.enabled=true').stdout
        objects = [document for document in yaml.safe_load_all(text) if document]
        kinds = {document['kind']: document for document in objects}
        self.assertEqual(kinds['PrometheusRule']['spec'], yaml.safe_load((ROOT / 'etc/prometheus-alerts.yml').read_text()))
        self.assertEqual(kinds['ConfigMap']['data']['kapacitor.json'], (ROOT / 'etc/grafana-dashboard.json').read_text())
        selector = kinds['ServiceMonitor']['spec']['selector']['matchLabels'].items()
        self.assertEqual([o['metadata']['name'] for o in objects if o['kind'] == 'Service' and selector <= o['metadata']['labels'].items()],
                         ['pager-kapacitor-members'])


class Release(ApiServer):
    """One release of the chart goes through its life."""

    def setUp(self):
        super().setUp()
        self.kubeconfig = self.folder / 'kubeconfig'
        self.kubeconfig.touch(0o600)
        self.kubeconfig.write_text(json.dumps({
            'apiVersion': 'v1', 'kind': 'Config', 'current-context': 'test',
            'clusters': [{'name': 'test', 'cluster': {'server': f'https://127.0.0.1:{self.port}', 'certificate-authority': f'{self.folder}/cert.pem'}}],
            'users': [{'name': 'test', 'user': {'token': self.token}}],
            'contexts': [{'name': 'test', 'context': {'cluster': 'test', 'user': 'test', 'namespace': NAMESPACE}}]}))
        self.create_restricted_namespace()
        self.run_program('kube-controller-manager', f'--kubeconfig={self.kubeconfig}', '--secure-port=0', '--leader-elect=false',
                         '--controllers=statefulset,job,garbagecollector,pvc-protection')
        self.kubelet = self.enterContext(Kubelet(pathlib.Path(sys.argv[1]).resolve(), self.request))
        self.messages = []
        self.chat = Endpoint(lambda request: self.messages.append((request.path, request.body.decode())) or 200, f'{NET}.254')
        self.addCleanup(self.chat.close)
        self.pager = Endpoint(lambda request: (202, b'{}'), f'{NET}.254')
        self.addCleanup(self.pager.close)
        self.values = {
            'minReadySeconds': 0, 'apply': {'timeoutSeconds': 200}, 'tls': {'secretName': 'https'},
            'dashboard': {'enabled': True}, 'rbac': {'discovery': True}, 'networkPolicy': {'httpFrom': [{'namespaceSelector': {}}]},
            'ingress': {'enabled': True, 'hosts': ['pager.example.org'], 'tls': [{'secretName': 'ingress'}]},
            'config': '[auth]\nbcrypt-cost = 4\n',
            'alertmanagerConfig': self.make_routes('ops'),
            'definitions': {'people/ann.yaml': {'contacts': [{'kind': 'post', 'options': {'url': self.chat.url}}]}}}

    def make_routes(self, receiver, key='first'):
        return {'route': {'receiver': receiver, 'group_by': ['alertname'], 'group_wait': '0s'},
                'receivers': [{'name': 'nobody'}, {'name': 'ops', 'slack_configs': [{'api_url': f'{self.chat.url}/{key}', 'channel': '#ops'}],
                                                   'pagerduty_configs': [{'url': self.pager.url, 'routing_key': 'key'}]}]}

    def run_helm(self, **changes):
        """Installs or upgrades the release, and returns the finished process."""
        (self.folder / 'values.json').write_text(json.dumps(self.values | changes))
        return subprocess.run(['helm', 'upgrade', '--install', 'kapacitor', CHART, '--kubeconfig', self.kubeconfig, '-f', self.folder / 'values.json'],
                              capture_output=True, text=True, env=os.environ | {'HELM_CACHE_HOME': str(self.folder), 'KUBECACHEDIR': str(self.folder)})

    def upgrade(self, **changes):
        """Makes a change that must succeed, waits until the pods are a cluster with it, and returns Helm's output."""
        self.values |= changes
        done = self.run_helm()
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertNotIn('arning', done.stderr)
        count = self.values.get('replicaCount', 3)

        def is_updated():
            found = self.kubelet.read('/apis/apps/v1', 'statefulsets/kapacitor')
            return [found['status'].get(key) for key in ('observedGeneration', 'replicas', 'updatedReplicas', 'readyReplicas')] == \
                [found['metadata']['generation'], count, count, count]
        wait_for('all pods are updated', is_updated, 200, every=0.5)
        self.kubelet.admin = 'admin:' + self.kubelet.read_secret('kapacitor')['admin-password']
        members = {f'kapacitor-{i}.kapacitor-members.{NAMESPACE}.svc:9091': 'alive' for i in range(count)}
        for pod in self.kubelet.list_members():
            wait_for(f'{pod.name} lists the others', lambda p=pod: p.members() == members, 60)
        return done.stdout

    def issue_certificate(self):
        certificate, key = self.folder / 'pods.pem', self.folder / 'pods-key.pem'
        subprocess.run(['openssl', 'req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes', '-subj', '/CN=test',
                        '-addext', f'subjectAltName=DNS:kapacitor.{NAMESPACE}.svc', '-keyout', key, '-out', certificate], check=True, capture_output=True)
        return {'tls.crt': certificate.read_text(), 'tls.key': key.read_text(), 'ca.crt': certificate.read_text()}

    def page(self, name, key='first'):
        """Posts an alert to all members with the login that the notes name, and returns the one message about it."""
        login = ':'.join(self.kubelet.read_secret(r['name'])[r['key']] for r in map(self.endpoint['basicAuth'].get, ('username', 'password')))
        for pod in self.kubelet.list_members():
            self.assertEqual(pod.request('POST', '/api/v2/alerts', json.dumps([{'labels': {'alertname': name}}]), login=login)[0], 200)
            self.assertEqual(pod.request('GET', '/metrics', login=login)[0], 200)
        (path, text), = wait_for(f'the message about {name}', lambda: [m for m in self.messages if name in m[1]], 60)
        self.assertEqual(path, f'/{key}')
        return text

    def test_install_renewal_upgrades_and_scaling(self):
        self.create({'apiVersion': 'v1', 'kind': 'Secret', 'metadata': {'name': 'https'}, 'stringData': self.issue_certificate()})
        notes = self.upgrade()
        self.endpoint, = yaml.safe_load(notes[notes.index('\nprometheus:'):])['prometheus']['prometheusSpec']['alertingEndpoints']
        self.assertEqual(self.kubelet.read('/api/v1', f'services/{self.endpoint["name"]}')['spec']['clusterIP'], 'None')
        secret, first = self.kubelet.read_secret('kapacitor'), self.kubelet.list_members()[0]
        self.assertEqual(first.request('GET', '/kapacitor/v1/tasks', login='')[0], 401)
        first.api('GET', '/oncall/people/ann')
        first.api('POST', '/oncall/people', {'id': 'ben', **self.values['definitions']['people/ann.yaml']})
        self.assertEqual(self.list_handlers(), {'slack', 'pagerduty2'})
        self.check_link(first, self.page('DiskFull'))

        renewed = self.issue_certificate()
        data = {name: base64.b64encode(text.encode()).decode() for name, text in renewed.items()}
        self.assertEqual(self.request('PATCH', f'/api/v1/namespaces/{NAMESPACE}/secrets/https', {'data': data})[0], 200)
        for pod in self.kubelet.list_members():
            wait_for('the renewed certificate', lambda p=pod: ssl.get_server_certificate((p.address, 9092)) == renewed['tls.crt'], 60, every=1)

        self.assertNotEqual(self.run_helm(alertmanagerConfig=self.make_routes('nobody')).returncode, 0)
        self.assertIn('would no longer page', self.kubelet.read_job_logs())
        self.page('AfterRefusal')

        self.upgrade(config=self.values['config'] + '[logging]\nformat = "json"\n', replicaCount=4)
        self.assertNotIn(first, self.kubelet.list_members())
        self.page('AfterUpdate')
        self.upgrade(replicaCount=3)
        wait_for('no problem is left', lambda: not self.kubelet.list_members()[0].api('GET', '/cluster/status')['problems'], 90, every=2)
        self.page('AfterScaling')
        self.upgrade(replicaCount=4, alertmanagerConfig=yaml.safe_dump(self.make_routes('ops', 'rotated')))
        self.page('AfterRotation', 'rotated')
        self.assertEqual(self.kubelet.read_secret('kapacitor'), secret)

        self.upgrade(alertmanagerConfig=self.make_routes('nobody'), apply={'allowLostPages': True})
        wait_for('the handlers are gone', lambda: not self.list_handlers() & {'slack', 'pagerduty2'})
        self.upgrade(definitions={}, apply={})
        pod = self.kubelet.list_members()[0]
        wait_for('the person of the removed file is gone', lambda: pod.request('GET', '/kapacitor/v1/oncall/people/ann')[0] == 404)
        pod.api('GET', '/oncall/people/ben')

    def list_handlers(self):
        """Returns the kinds of the handlers that the routes have resulted in."""
        return {h['kind'] for h in self.kubelet.list_members()[0].api('GET', '/alerts/topics/alertmanager/handlers')['handlers']}

    def check_link(self, pod, message):
        """The message links to the Ingress, and the link acknowledges the alert without a login."""
        path, = re.findall(r'<https://pager\.example\.org(/[^|]*)\|Acknowledge>', json.loads(message)['attachments'][0]['text'])
        self.assertLess(pod.request('POST', path, login='')[0], 400)
        wait_for('the acknowledgement', lambda: 'DiskFull' in json.dumps(pod.api('GET', '/alerts/events?state=acknowledged')))


if __name__ == '__main__':
    # The programs are installed first, because the pods need a network of their own, which reaches nothing else.
    if 'KAP_IS_ISOLATED' not in os.environ:
        folder = programs()
        os.environ |= {'KAP_IS_ISOLATED': '1', 'KUBE_BIN': str(folder), 'PATH': f'{os.environ["PATH"]}:{folder}'}
        os.execv(ROOT / 'scripts/isolate', ['isolate', sys.executable, '-B', *sys.argv])
    unittest.main(argv=[sys.argv[0], '-v', *sys.argv[2:]])
