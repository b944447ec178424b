#!/usr/bin/env python3
"""What the server asks of clouds: scaling on Kubernetes, Docker Swarm and EC2, and scrapers' targets at EC2, Google, Azure and in a
ZooKeeper. Real daemons, stand-ins for the clouds.

usage: test_clouds.py DEBUG_BUILD [RELEASE_BUILD]
"""
import base64
import json
import pathlib
import subprocess
import sys
import tempfile
import unittest
import urllib.parse

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, free_ports, wait_for  # noqa: E402
from clouds import Aws, Http, ZooKeeper  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
KEY, SECRET = 'AKIDEXAMPLE', 'wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY'


class WithServer(unittest.TestCase):
    def start(self, config, names=('serverA',), environment=()):
        self.cluster = Cluster(BUILD, names, config)
        self.addCleanup(self.cluster.__exit__, None, None, None)
        for member in self.cluster.members:
            command = ['env', *environment, *member.command()]
            member.command = lambda c=command: c
        self.cluster.start()
        if len(names) > 1:
            self.cluster.join()
        self.member = self.cluster.members[0]


class KubernetesLists(WithServer):
    """Pages as k8s.io/apiserver 0.36 serves them: an opaque token, and 410 when its revision was compacted."""

    def listed(self, expiring):
        """The result of the service's test, and the tokens of its requests."""
        tokens = []

        def answer(method, path, headers, body):
            asked = dict(urllib.parse.parse_qsl(urllib.parse.urlparse(path).query))
            tokens.append(asked.get('continue'))
            if tokens[-1] == 'b+2' and tokens.count('b+2') <= expiring:
                return 410, {'kind': 'Status', 'reason': 'Expired', 'message': 'The provided continue parameter is too old'}
            return 200, {'metadata': {'continue': {None: 'a&1', 'a&1': 'b+2', 'b+2': ''}[tokens[-1]]}, 'items': []}
        server = Http(answer)
        self.addCleanup(server.close)
        self.start(f'[[kubernetes]]\n  enabled = true\n  id = "k"\n  api-servers = ["{server.url}"]\n  resource = "pod"\n')
        return self.member.post('/service-tests/kubernetes', {'id': 'k'}), tokens

    def test_a_list_begins_anew_when_its_token_has_expired(self):
        result, tokens = self.listed(1)
        self.assertEqual((result['success'], tokens), (True, [None, 'a&1', 'b+2'] * 2))

    def test_a_token_that_always_expires_is_a_failure(self):
        result, tokens = self.listed(100)
        self.assertIn('too old (HTTP status 410)', result['message'])
        self.assertEqual(len(tokens), 9)


class Scaling(WithServer):
    def define(self, node):
        self.member.post('/tasks', {'id': 't', 'dbrps': [{'db': 'd', 'rp': 'r'}], 'status': 'enabled', 'script':
                                    f"stream|from().measurement('m').groupBy('app')|{node}|httpOut('out')"})
        for member in self.cluster.members:
            wait_for('the task runs', lambda m=member: 't' in m.running())

    def load(self, at, load, app='web'):
        for member in self.cluster.members:
            if member.process:
                member.write(f'm,app={app} load={load} {at}', 'd', 'r', 's')

    def out(self):
        """Tags and values of the latest change."""
        status, body = self.member.request('GET', '/kapacitor/v1/tasks/t/out')
        series = json.loads(body).get('series') if status == 200 else None
        return (series[0]['tags'], *series[0]['values'][-1][1:]) if series else None

    def kubernetes(self, replicas):
        def answer(method, path, headers, body):
            found = path.split('/')
            if headers.get('Authorization') != 'Bearer secret':
                return 401, {'kind': 'Status', 'message': 'Unauthorized'}
            if path != f'/apis/apps/v1/namespaces/shop/deployments/{found[-2]}/scale' or found[-2] not in replicas:
                return 404, {'kind': 'Status', 'message': f'deployments.apps "{found[-2]}" not found'}
            if method == 'PATCH':
                replicas[found[-2]] = json.loads(body)['spec']['replicas']
            return 200, {'kind': 'Scale', 'spec': {'replicas': replicas[found[-2]]}}
        server = Http(answer)
        self.addCleanup(server.close)
        return server, f'''
[[kubernetes]]
  enabled = true
  id = "k"
  api-servers = ["{server.url}"]
  token = "secret"
'''

    def test_kubernetes(self):
        replicas = {'web': 1}
        _, config = self.kubernetes(replicas)
        self.start(config)
        self.define('''k8sAutoscale().cluster('k').namespace('shop').resourceNameTag('app').max(5).increaseCooldown(10s)
            .replicas(lambda: int("load" / 10.0))''')
        self.load(100, 25)
        wait_for('it has grown', lambda: replicas['web'] == 2)
        wait_for('a point tells so', lambda: self.out() == (
            {'app': 'web', 'kind': 'deployments', 'namespace': 'shop', 'resource': 'web'}, 2, 1))
        self.load(105, 45)
        self.load(106, 2)  # less is another matter than more
        wait_for('it has shrunk', lambda: replicas['web'] == 1)
        self.load(111, 1000)
        wait_for('no more than the maximum', lambda: replicas['web'] == 5)
        self.load(112, 20, 'x/../web')  # a name from data leads nowhere else
        wait_for('it is told', lambda: '%2F..%2Fweb' in self.member.log.read_text())
        self.load(112, 20, 'other')

        def stats():
            return self.member.get('/tasks/t')['stats']['node-stats']['k8s_autoscale2']
        wait_for('both are counted', lambda: stats()['errors'] == 2)
        wait_for('both are told', lambda: self.member.log.read_text().count('not found (HTTP status 404)') == 2)
        self.assertEqual([stats()[k] for k in ('increase_events', 'decrease_events', 'cooldown_drops')], [2, 1, 1])

    def test_one_member_scales_and_the_next_takes_over(self):
        replicas = {'web': 1}
        server, config = self.kubernetes(replicas)
        self.start(config, ('serverA', 'serverB', 'serverC'))
        self.define('''k8sAutoscale().cluster('k').namespace('shop').resourceName('web').currentField('now')
            .replicas(lambda: if("load" > 50.0, "now" + 1, "now"))''')

        def changes():
            return len([c for c in server.calls if c[0] == 'PATCH'])
        for i in range(1, 4):
            self.load(100 + i, 80)
            wait_for('one more', lambda n=i: replicas['web'] == 1 + n)
        self.load(110, 10)
        self.assertEqual(changes(), 3)
        first, = wait_for('the changes are counted', lambda: [
            m for m in self.cluster.members if m.get('/tasks/t')['stats']['node-stats']['k8s_autoscale2']['increase_events']])
        first.kill()
        first.process = None
        others = [m for m in self.cluster.members if m is not first]
        wait_for('its death is known', lambda: all('failed' in m.statuses().values() for m in others), 30)
        self.load(120, 80)
        wait_for('another one does it', lambda: replicas['web'] == 5)
        self.assertEqual(changes(), 4)

    def test_swarm(self):
        service = {'ID': 'x1', 'Version': {'Index': 7}, 'Spec': {'Name': 'web', 'Labels': {'a': 'b'}, 'Mode': {'Replicated': {'Replicas': 2}}}}

        def answer(method, path, headers, body):
            if path == '/info':
                return 200, {'ServerVersion': '27'}
            if method == 'GET' and path == '/services/web':
                return 200, service
            if path == f"/services/x1/update?version={service['Version']['Index']}":
                service['Spec'] = json.loads(body)
                service['Version']['Index'] += 1
                return 200, {'Warnings': None}
            return 404, {'message': 'service nobody not found'}
        server = Http(answer)
        self.addCleanup(server.close)
        self.start(f'''
[[swarm]]
  enabled = true
  id = "s"
  servers = ["http://127.0.0.1:1", "{server.url}"]
''')
        self.define('''swarmAutoscale().cluster('s').serviceNameTag('app').outputServiceNameTag('service').replicas(lambda: int("load"))''')
        self.load(1, 4)
        wait_for('it has grown', lambda: service['Spec'] == {'Name': 'web', 'Labels': {'a': 'b'}, 'Mode': {'Replicated': {'Replicas': 4}}})
        wait_for('a point tells so', lambda: self.out() == ({'app': 'web', 'service': 'web'}, 4, 2))
        self.load(2, 4, 'nobody')
        wait_for('it is told', lambda: 'service nobody not found' in self.member.log.read_text())

        def tried(element):
            return json.loads(self.member.request('POST', '/kapacitor/v1/service-tests/swarm', {'id': element})[1])
        self.assertEqual(tried('s'), {'success': True, 'message': ''})
        self.assertEqual(tried('x'), {'success': False, 'message': 'unknown swarm cluster "x"'})

    def test_ec2(self):
        aws = Aws(KEY, SECRET)
        self.addCleanup(aws.close)
        self.start(f'''
[[ec2]]
  enabled = true
  id = "e"
  region = "eu-central-1"
  access-key = "{KEY}"
  secret-key = "{SECRET}"
''', environment=[f'AWS_ENDPOINT_URL_AUTO_SCALING={aws.url}'])
        self.define('''ec2Autoscale().cluster('e').groupName('web & co').replicas(lambda: int("load"))''')
        self.load(1, 3)
        wait_for('it has grown', lambda: aws.capacity == 3)
        wait_for('a point tells so', lambda: self.out() == ({'app': 'web'}, 3, 1))
        self.assertEqual(aws.refused, 0)

    def test_ec2_from_a_container(self):
        """The container's own role, which an agent returns to requests with the token."""
        aws, folder = Aws(KEY, SECRET, token='of the role'), pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / 'token').write_text('mine\n')
        agent = Http(lambda method, path, headers, body: (200, {'AccessKeyId': KEY, 'SecretAccessKey': SECRET, 'Token': 'of the role'})
                     if (path, headers.get('Authorization')) == ('/v1/credentials', 'mine') else (403, {}))
        self.addCleanup(aws.close)
        self.addCleanup(agent.close)
        self.start('[[ec2]]\n  enabled = true\n  id = "e"\n  region = "eu-central-1"\n',
                   environment=['-u', 'AWS_ACCESS_KEY_ID', f'HOME={folder}', f'AWS_ENDPOINT_URL_AUTO_SCALING={aws.url}',
                                f'AWS_CONTAINER_CREDENTIALS_FULL_URI={agent.url}/v1/credentials',
                                f'AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE={folder}/token'])
        self.define('''ec2Autoscale().cluster('e').groupName('web & co').replicas(lambda: int("load"))''')
        self.load(1, 3)
        wait_for('it has grown', lambda: aws.capacity == 3)
        self.assertEqual(aws.refused, 0)

    def test_ec2_from_a_pod(self):
        """The role of its service account in EKS, not that of the machine, which the mock of the metadata service has."""
        aws, folder = Aws(KEY, SECRET, token='of the pod'), pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / 'token').write_text('a web token\n')

        def sts(method, path, headers, body):
            form = dict(urllib.parse.parse_qsl(body.decode()))
            if form != {'Action': 'AssumeRoleWithWebIdentity', 'Version': '2011-06-15', 'RoleArn': 'arn:aws:iam::123456789012:role/pod',
                        'RoleSessionName': 'kapacitor', 'WebIdentityToken': 'a web token'} or headers.get('Authorization'):
                return 403, '<ErrorResponse><Error><Message>not authorized</Message></Error></ErrorResponse>'
            return 200, f'''<AssumeRoleWithWebIdentityResponse xmlns="x"><AssumeRoleWithWebIdentityResult><Credentials>
                <AccessKeyId>{KEY}</AccessKeyId><SecretAccessKey>{SECRET}</SecretAccessKey><SessionToken>of the pod</SessionToken>
                </Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>'''
        tokens, machine = Http(sts), Http(lambda *asked: (404, ''))
        for server in (aws, tokens, machine):
            self.addCleanup(server.close)
        self.start('[[ec2]]\n  enabled = true\n  id = "e"\n  region = "eu-central-1"\n',
                   environment=['-u', 'AWS_ACCESS_KEY_ID', f'HOME={folder}', f'AWS_ENDPOINT_URL_AUTO_SCALING={aws.url}', f'AWS_ENDPOINT_URL_STS={tokens.url}',
                                f'AWS_EC2_METADATA_SERVICE_ENDPOINT={machine.url}', 'AWS_ROLE_ARN=arn:aws:iam::123456789012:role/pod',
                                f'AWS_WEB_IDENTITY_TOKEN_FILE={folder}/token'])
        self.define('''ec2Autoscale().cluster('e').groupName('web & co').replicas(lambda: int("load"))''')
        self.load(1, 3)
        wait_for('it has grown', lambda: aws.capacity == 3)
        (folder / 'token').write_text('an old one')
        self.load(2, 4)
        wait_for('the refusal is told', lambda: 'not authorized' in self.member.log.read_text())
        self.assertEqual((aws.refused, aws.capacity, machine.calls), (0, 3, []))

    def test_who_is_not_configured(self):
        self.start('')
        for node, why in (("k8sAutoscale().cluster('x').resourceName('web')", 'unknown kubernetes cluster "x", cannot get client'),
                          ("swarmAutoscale().serviceName('web')", 'unknown swarm cluster "", cannot get client')):
            script = f"stream|from()|{node}.replicas(lambda: 1)"
            status, body = self.member.request('POST', '/kapacitor/v1/tasks', {
                'id': node[:3], 'type': 'stream', 'dbrps': [{'db': 'd', 'rp': 'r'}], 'status': 'enabled', 'script': script})
            self.assertEqual(status, 500, body)
            self.assertIn(why, json.loads(body)['error'])


class Discoveries(WithServer):
    def test_discoveries(self):
        """Each way to find them leads to a target of its own."""
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        targets = [Http(lambda *_: (200, 'load 1\n')) for _ in range(5)]
        at = dict(zip(('ec2', 'gce', 'azure', 'nerve', 'serverset'), (t.port for t in targets)))
        aws = Aws(KEY, SECRET, ['127.0.0.2', '127.0.0.1'], token='of the role')

        def instance(method, path, headers, body):
            """The metadata of a machine at AWS and of one at Google."""
            role = '/latest/meta-data/iam/security-credentials/'
            known = {'/latest/api/token': 'once', role: 'watcher', role + 'watcher': {
                'AccessKeyId': KEY, 'SecretAccessKey': SECRET, 'Token': 'of the role'}}
            if method == 'GET' and headers.get('X-aws-ec2-metadata-token') != 'once':
                return 401, ''
            return (200, known[path]) if path in known else (404, '')

        def google(method, path, headers, body):
            if path == '/token':
                claim = dict(urllib.parse.parse_qsl(body.decode()))['assertion']
                signed, signature = claim.rsplit('.', 1)
                (folder / 'signature').write_bytes(base64.urlsafe_b64decode(signature + '=='))
                subprocess.run(['openssl', 'dgst', '-sha256', '-verify', folder / 'public.pem', '-signature', folder / 'signature'],
                               input=signed.encode(), check=True, stdout=subprocess.DEVNULL)
                return 200, {'access_token': 'google', 'expires_in': 3600}
            if headers.get('Authorization') != 'Bearer google':
                return 401, {}
            page = urllib.parse.parse_qs(urllib.parse.urlparse(path).query).get('pageToken')
            if not path.startswith('/compute/v1/projects/p/zones/z/instances?filter=labels.a%3Db&'):
                return 404, {}
            return 200, {'items': [{'networkInterfaces': [{'networkIP': '127.0.0.1'}]}]} if page else {'nextPageToken': 'two'}

        def azure(method, path, headers, body):
            if path == '/tenant/oauth2/v2.0/token':
                form = dict(urllib.parse.parse_qsl(body.decode()))
                is_known = headers.get('Authorization') == 'Basic ' + base64.b64encode(b'c:s%26s').decode()
                return (200, {'access_token': 'azure'}) if is_known and form['scope'] == arm.url + '/.default' else (401, {})
            compute, interface = '/subscriptions/sub/providers/Microsoft.Compute', '/virtualMachineScaleSets/web/virtualMachines/0/networkInterfaces/eth0'

            def machine(*interfaces):
                return {'value': [{'properties': {'networkProfile': {'networkInterfaces': [{'id': i} for i in interfaces]}}}]}
            known = {
                compute + '/virtualMachines': machine('/nic/gone', '/nic/2'),
                compute + '/virtualMachineScaleSets': {'value': [{'id': '/virtualMachineScaleSets/gone'}, {'id': '/virtualMachineScaleSets/web'}]},
                '/virtualMachineScaleSets/web/virtualMachines': machine(interface),
                interface: {'properties': {'primary': True, 'ipConfigurations': [{'properties': {'privateIPAddress': '127.0.0.1'}}]}},
                '/nic/2': {'properties': {'ipConfigurations': [{'properties': {'privateIPAddress': '127.0.0.3'}}]}}}
            found = known.get(path.split('?')[0])
            if ('api-version=2018-10-01' in path) != (path.split('?')[0] == interface):
                return 400, {'error': {'code': 'NoRegisteredProviderFound'}}
            return (200, found) if found and headers.get('Authorization') == 'Bearer azure' else (404, {})
        about, gcp, arm = Http(instance), Http(google), Http(azure)
        zookeeper = ZooKeeper({
            '/nerve/web': b'', '/nerve/web/a1': json.dumps({'host': '127.0.0.1', 'port': at['nerve'], 'name': 'a'}).encode(),
            '/sets': b'not JSON', '/sets/member_0': json.dumps({'serviceEndpoint': {'host': '127.0.0.1', 'port': at['serverset']}}).encode()})
        for server in (*targets, aws, about, gcp, arm, zookeeper):
            self.addCleanup(server.close)
        subprocess.run(['openssl', 'genrsa', '-out', folder / 'key.pem', '2048'], check=True, stderr=subprocess.DEVNULL)
        subprocess.run(['openssl', 'rsa', '-in', folder / 'key.pem', '-pubout', '-out', folder / 'public.pem'], check=True,
                       stderr=subprocess.DEVNULL)
        (folder / 'google.json').write_text(json.dumps({'type': 'service_account', 'client_email': 'a@b', 'token_uri': gcp.url + '/token',
                                                        'private_key': (folder / 'key.pem').read_text()}))
        self.start(''.join(f'''
[[scraper]]
  enabled = true
  name = "{kind}"
  db = "d"
  rp = "r"
  scrape-interval = "200ms"
  discoverer-service = "{kind}"
  discoverer-id = "x"
[[{kind}]]
  enabled = true
  id = "x"
  {more}
''' for kind, more in (
            ('ec2', f'region = "eu-central-1"\n  port = {at["ec2"]}'),
            ('gce', f'project = "p"\n  zone = "z"\n  filter = "labels.a=b"\n  port = {at["gce"]}'),
            ('azure', f'subscription-id = "sub"\n  tenant-id = "tenant"\n  client-id = "c"\n  client-secret = "s&s"\n  port = {at["azure"]}'),
            ('nerve', f'servers = ["127.0.0.1:{free_ports(1)[0]}", "127.0.0.1:{zookeeper.port}/nerve"]\n  paths = ["/web"]'),
            ('serverset', f'servers = ["127.0.0.1:{zookeeper.port}"]\n  paths = ["/sets", "/nowhere"]'))),
            environment=['-u', 'AWS_ACCESS_KEY_ID', f'HOME={folder}', f'AWS_ENDPOINT_URL={aws.url}', f'AWS_EC2_METADATA_SERVICE_ENDPOINT={about.url}',
                         f'GOOGLE_APPLICATION_CREDENTIALS={folder}/google.json', f'CLOUDSDK_API_ENDPOINT_OVERRIDES_COMPUTE={gcp.url}/compute/v1/',
                         f'AZURE_AUTHORITY_HOST={arm.url}', f'ARM_ENDPOINT={arm.url}'])
        for kind, target in zip(at, targets):
            wait_for(f'the target of {kind} is asked', lambda t=target: t.calls, 20)
        self.assertEqual(aws.refused, 0)


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
