"""etc/compose.yaml without a container runtime: its services run as played pods, and a rule on node_exporter's data pages the inbox."""
import pathlib
import re
import sys
import unittest

import yaml

from cluster import ROOT, requires, soak_only, wait_for
from mailbox_server import Controller, Mailbox
from netns import NET
from played_pods import Node, Pod

BUILD = pathlib.Path(sys.argv[1]).resolve()
DOT_ENV = {'KAPACITOR_SHARED_SECRET': 'a' * 64, 'KAPACITOR_ADMIN_PASSWORD': 'password-of-admin'}
PROGRAMS = {'localhost/kapacitor-cluster': 'kapacitord', 'prom/prometheus': 'prometheus', 'prom/node-exporter': 'prometheus-node-exporter'}
RULE = '''batch|queryProm('node_memory_MemTotal_bytes').every(5s)|alert().crit(lambda: TRUE).email('ann@example.org')'''


def interpolate(text):
    """Replaces ${NAME:-DEFAULT}, ${NAME:+IF_SET} and ${NAME:?ERROR} as Compose does."""
    def evaluate(found):
        name, operator, word = found.groups()
        if operator == '?':
            return DOT_ENV[name]
        return DOT_ENV.get(name, word) if operator == '-' else word * (name in DOT_ENV)
    return re.sub(r'\$\{(\w+):([-+?])([^}]*)\}', evaluate, text)


def make_pod(node, name, service):
    """Volumes move below /run, where a played pod can mount them, and so do the paths in the command and the variables."""
    words, mounts, sources = [PROGRAMS[service['image'].split(':')[0]], *service.get('command', ())], [], {}
    env = {key: interpolate(value) for key, value in service.get('environment', {}).items()}
    for source, target, *_ in (volume.split(':') for volume in service['volumes']):
        volume = f'bind{len(mounts)}' if source[0] in './' else 'data'
        moved = target if target.startswith('/var/lib/') else f'/run{target}'
        words = [word.replace(f'={target}', f'={moved}') for word in words]
        env = {key: value.replace(target, moved) for key, value in env.items()}
        mounts.append({'name': volume, 'mountPath': moved})
        sources[volume] = ROOT / 'etc' / source
    container = {'args': words, 'env': [{'name': key, 'value': value} for key, value in env.items()], 'volumeMounts': mounts,
                 'readinessProbe': {'httpGet': {'scheme': 'HTTP'}}}
    return Pod(node, name, {'containers': [container], 'securityContext': dict.fromkeys(('runAsUser', 'runAsGroup', 'fsGroup'), 999)}, sources)


@requires('namespaces', 'virtual networks', 'other users')
class Site(unittest.TestCase):
    @soak_only
    def test_a_rule_on_the_machine_pages_the_inbox(self):
        services = yaml.safe_load((ROOT / 'etc/compose.yaml').read_text())['services']
        node = Node(BUILD)
        self.addCleanup(node.close)
        node.admin = f'admin:{DOT_ENV["KAPACITOR_ADMIN_PASSWORD"]}'
        inbox = Mailbox()
        inbox.server = Controller(inbox, f'{NET}.254', 1025, ready_timeout=30)
        self.enterContext(inbox)
        del services['inbox']
        node.pods = [make_pod(node, name, service) for name, service in services.items()]
        for pod in node.pods:
            pod.start()
        node.publish('unused', ''.join(f'{pod.address} {pod.name}\n' for pod in node.pods) + f'{NET}.254 inbox\n')
        first = node.pods[0]
        wait_for('three members', lambda: first.members() == {f'kapacitor-{i}:9091': 'alive' for i in range(3)}, 60)
        first.api('POST', '/tasks', {'id': 'memory', 'status': 'enabled', 'script': RULE})
        mail, *_ = wait_for('the mail', lambda: inbox.mails, 120)
        self.assertIn('http://localhost:9092/a/', mail.get_body(('plain',)).get_content())
        wait_for('all is well', lambda: first.ctl('status')[0] == 0, 60, every=2)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
