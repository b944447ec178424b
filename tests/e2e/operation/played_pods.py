"""Plays pods without a container runtime. Each is a network namespace, in which its container's command runs with the environment,
the user and the volumes of its specification. A pod gets a new IP address whenever it starts."""
import base64
import http.client
import json
import os
import re
import shutil
import ssl
import subprocess

from cluster import ROOT, Failed
from netns import NET, Net, sh
from network import enter_host

NAMESPACE = 'monitoring'


class Node:
    """The network of the pods."""
    admin = ''  # USER:PASSWORD for requests to the pods

    def __init__(self, build):
        self.build, self.net, self.last = build, Net(build, ()), 10
        self.folder = self.net.folder
        self.folder.chmod(0o755)
        self.pods = []

    def publish(self, domain, more=''):
        """Gives all pods the names of the headless service `domain`, and the lines `more` of /etc/hosts."""
        names = ''.join(f'{p.address} {p.name}.{domain}.{NAMESPACE}.svc\n' for p in self.pods if p.address)
        for pod in self.pods:
            text, hosts = f'127.0.0.1 localhost\n{pod.address} {pod.name}\n{names}{more}', pod.etc / 'hosts'
            if hosts.exists() and hosts.read_text() != text:
                hosts.write_text(text)

    def close(self):
        for pod in self.pods:
            pod.remove()
        self.net.close()


class Pod:
    """`sources` maps the name of each volume to a folder. The volume "data" is provided."""

    def __init__(self, node, name, spec, sources):
        self.node, self.name, self.spec = node, name, spec
        self.container, = spec['containers']
        self.address = self.process = None
        self.netns = f'{node.net.prefix}{name}'
        self.log, self.etc, self.volume = (node.folder / f'{name}{suffix}' for suffix in ('.log', '-etc', ''))
        self.sources = sources | {'data': self.volume}
        if not self.volume.exists():
            self.new_volume()

    def new_volume(self):
        """As fsGroup has it: the group may write."""
        shutil.rmtree(self.volume, ignore_errors=True)
        self.volume.mkdir()
        os.chown(self.volume, 0, self.spec['securityContext']['fsGroup'])
        self.volume.chmod(0o2775)

    def environment(self):
        env = {'PATH': f'{self.node.build}/cmd:{os.environ["PATH"]}', 'UBSAN_OPTIONS': os.environ.get('UBSAN_OPTIONS', ''),
               'ASAN_OPTIONS': os.environ.get('ASAN_OPTIONS', '') + ':detect_leaks=0:abort_on_error=0',
               'KAPACITOR_CONFIG_PATH': str(ROOT / 'etc/kapacitor.conf')}  # of the package in the image
        fields = {'metadata.name': self.name, 'metadata.namespace': NAMESPACE}
        for variable in self.container['env']:
            source = variable.get('valueFrom')
            value = fields[source['fieldRef']['fieldPath']] if source else variable['value']
            env[variable['name']] = re.sub(r'\$\((\w+)\)', lambda m, e=env: e.get(m[1], m[0]), value)
        return env

    def start(self):
        """A new namespace with the volumes where the manifest wants them."""
        self.node.last += 1
        self.address, link, hub = f'{NET}.{self.node.last}', f'p{self.node.last}', self.node.net.hub
        self.etc.mkdir(parents=True, exist_ok=True)
        (self.etc / 'resolv.conf').write_text('nameserver 127.0.0.1\n')
        (self.etc / 'hosts').touch()
        sh('ip', 'netns', 'add', self.netns)
        sh('ip', '-n', hub, 'link', 'add', link, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', self.netns)
        sh('ip', '-n', hub, 'link', 'set', link, 'master', 'br0', 'up')
        sh('ip', '-n', self.netns, 'link', 'set', 'lo', 'up')
        sh('ip', '-n', self.netns, 'addr', 'add', self.address + '/24', 'dev', 'eth0')
        sh('ip', '-n', self.netns, 'link', 'set', 'eth0', 'up')
        user = self.spec['securityContext']
        mounts = ''.join(f'mkdir -p {m["mountPath"]}; mount --bind {self.sources[m["name"]]} {m["mountPath"]}\n'
                         for m in self.container['volumeMounts'])
        script = (f'set -e\nhostname {self.name}\nmount -t tmpfs none /var/lib\nmount -t tmpfs none /run\n{mounts}'
                  f'exec setpriv --reuid {user["runAsUser"]} --regid {user["runAsGroup"]} --groups {user["fsGroup"]} '
                  f'--no-new-privs --bounding-set -all --inh-caps -all "$@"')
        with open(self.log, 'ab') as log:
            self.process = subprocess.Popen(
                [*enter_host(self.netns, self.etc), 'unshare', '--uts', 'sh', '-c', script, 'sh',
                 ROOT / 'etc/container-entrypoint', *self.container['args']],
                env=self.environment(), stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd='/')

    def stop(self):
        """As the kubelet does: SIGTERM, and time to end. The address is given back."""
        if self.process:
            self.process.terminate()
            code = self.process.wait(self.spec['terminationGracePeriodSeconds'])
            self.process = None
            if code:
                raise Failed(f'{self.name} ended with {code}: {self.log.read_text()[-2000:]}')
        sh('ip', 'netns', 'del', self.netns)
        self.address = None

    def probe(self, kind):
        get = self.container[kind]['httpGet']
        port = next(p['containerPort'] for p in self.container['ports'] if p['name'] == get['port'])
        return self.request('GET', get['path'], port=port, login='')[0] == 200

    def request(self, method, path, body=None, port=9092, login=None):
        """By default as the admin of the manifest."""
        login = self.node.admin if login is None else login
        headers = {'Authorization': 'Basic ' + base64.b64encode(login.encode()).decode()} if login else {}
        if self.container['readinessProbe']['httpGet']['scheme'] == 'HTTPS':
            connection = http.client.HTTPSConnection(self.address, port, timeout=5, context=ssl._create_unverified_context())
        else:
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
        done = subprocess.run([self.node.build / 'cmd/kapacitor-ctl', '-url', f'http://{self.node.admin}@{self.address}:9092', *args],
                              capture_output=True, text=True)
        return done.returncode, done.stdout + done.stderr

    def remove(self):
        if self.process:
            self.process.kill()
            self.process.wait()
        sh('ip', 'netns', 'del', self.netns, check=False)
