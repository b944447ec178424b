#!/usr/bin/env python3
"""Members trust keys, not addresses: fingerprints, thieves, rotation of the gossip key, an operator's CA, plain text,
and what the command line shows of it all.

usage: test_security.py DEBUG_BUILD [RELEASE_BUILD]
"""
import base64
import json
import os
import pathlib
import re
import shutil
import signal
import stat
import subprocess
import sys
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, soak_only, wait_for, wait_probes  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
FINGERPRINT = r'(?:[0-9a-f]{4}-){7}[0-9a-f]{4}'


def fingerprint(member):
    return re.search(rf"this member's key.* fingerprint=({FINGERPRINT})", member.log.read_text())[1]


def logged(member, text):
    return wait_for(f'{member.hostname} logs {text!r}',
                    lambda: [line for line in member.log.read_text().splitlines() if text in line])


def keys(member):
    return member.get('/cluster/gossip-key')['keys']


def statistics(member, name='kapacitor_cluster'):
    return next(s['values'] for s in member.get('/debug/vars')['kapacitor'].values()
                if s['name'] == name)


class Members(unittest.TestCase):
    def start(self, *args, **options):
        cluster = Cluster(BUILD, *args, **options)
        self.addCleanup(cluster.__exit__, None, None, None)
        return cluster.start()

    def ctl(self, member, *args, code=0):
        got, text = member.client('kapacitor-ctl', *args, check=False)
        self.assertEqual(got, code, text)
        return text


class Keys(Members):
    def test_both_sides_show_fingerprints_and_one_can_be_demanded(self):
        a, b, c = self.start().members
        wrong = '0000-' * 7 + '0000'
        text = self.ctl(a, 'member', 'add', '-fingerprint', wrong, b.rpc_address, code=3)
        self.assertIn(fingerprint(b), text)
        self.assertEqual(a.cluster()['state'], 'uninitialized')
        self.assertEqual(b.cluster()['state'], 'uninitialized')
        text = self.ctl(a, 'member', 'add', '-fingerprint', fingerprint(b).upper().replace('-', ''), b.rpc_address)
        self.assertIn(f'added {b.rpc_address}, the fingerprint of its key is {fingerprint(b)}', text)
        logged(b, f'this member was added to a cluster; the key of the member that added it has the fingerprint '
                  f'{fingerprint(a)}')
        # Added by another one: the first and the third trust each other all the same.
        self.ctl(b, 'member', 'add', c.rpc_address)
        for m in (a, b, c):
            wait_for('all alive', lambda m=m: list(m.statuses().values()) == ['alive'] * 3)
            wait_for('all linked', lambda m=m: all(x['linked'] for x in m.get('/cluster/status')['members']))
        self.assertEqual(stat.S_IMODE((a.folder / 'data/member.key').stat().st_mode), 0o600)

    def test_a_thief_of_an_identity_is_refused_and_named(self):
        a, b = self.start(('serverA', 'serverB')).join().members
        b_id, own = b.member_id, (b.folder / 'data/member.key').read_bytes()
        self.assertEqual(b.stop(), 0)
        (b.folder / 'data/member.key').unlink()  # everything of the member but its key
        b.start()
        stolen = [f for f in re.findall(rf"this member's key.* fingerprint=({FINGERPRINT})", b.log.read_text())][-1]
        wait_for('the thief is named', lambda: [x for x in a.log.read_text().splitlines()
                                                if 'refused' in x and stolen in x and b_id in x])
        a.post('/tasks', {'id': 'secret', 'type': 'stream', 'dbrps': [{'db': 'd', 'rp': 'r'}],
                          'script': "stream|from().measurement('m')"})
        refused = a.stats('kapacitor_cluster')['rpc_refused']
        wait_for('the thief is refused again', lambda: a.stats('kapacitor_cluster')['rpc_refused'] > refused, 30)
        self.assertEqual(b.request('GET', '/kapacitor/v1/tasks/secret')[0], 404)
        status = a.get('/cluster/status')
        self.assertEqual(status['health'], 'degraded')
        self.assertFalse(status['members'][1]['linked'])
        status, answer = b.request('GET', '/ready')
        self.assertEqual(status, 503)
        self.assertIn('has lost its member.key', answer)
        b.kill()
        (b.folder / 'data/member.key').write_bytes(own)
        b.start()
        wait_for('the true one is back', lambda: b.request('GET', '/kapacitor/v1/tasks/secret')[0] == 200)
        wait_for('all is well', lambda: a.get('/cluster/status')['health'] == 'ok', 30)
        os.chmod(b.folder / 'data/member.key', 0o644)
        b.kill()
        b.start(wait=False)
        self.assertNotEqual(b.process.wait(timeout=20), 0)
        self.assertIn('others may read the private key', b.tail())


class GossipKey(Members):
    @soak_only
    def test_rotation_loses_nobody_also_not_who_is_away(self):
        a, b, c = self.start().join().members
        old = keys(a)
        self.assertEqual((keys(b), keys(c), len(old), len(base64.b64decode(old[0]))), (old, old, 1, 32))
        c.kill()
        self.ctl(b, 'gossip-key', 'rotate')
        new = keys(b)
        self.assertNotEqual(new, old)
        wait_for('the other has it', lambda: keys(a) == new)
        c.start()
        wait_for('who was away has it', lambda: keys(c) == new)
        for m in (a, b, c):
            wait_for('all alive', lambda m=m: list(m.statuses().values()) == ['alive'] * 3, 30)
        failed = [x for m in (a, b) for x in m.log.read_text().splitlines() if 'member has failed' in x]
        self.assertTrue(all(c.member_id in x for x in failed), failed)
        for _ in range(3):
            self.ctl(a, 'gossip-key', 'rotate')
        wait_for('all have the last key', lambda: keys(a) == keys(b) == keys(c))
        wait_probes((a, b, c), 3)
        for m in (a, b, c):
            self.assertEqual(list(m.statuses().values()), ['alive'] * 3)
        self.assertEqual(failed, [x for m in (a, b) for x in m.log.read_text().splitlines() if 'member has failed' in x])

    def test_a_removal_takes_the_key_away(self):
        a, b, c = self.start().join().members
        old, c_id = keys(a), c.member_id
        c.kill()
        self.ctl(a, 'member', 'remove', c_id)
        wait_for('rotated', lambda: keys(a) == keys(b) and len(keys(a)) == 1 and keys(a) != old)
        c.start()
        wait_for('it learns of its removal', lambda: c.cluster()['state'] == 'uninitialized')
        self.assertEqual(keys(c), [])
        logged(c, 'this member was removed from its cluster')
        self.assertEqual(self.ctl(c, 'gossip-key', 'rotate', code=3),
                         'Error: this member is alone: it has no gossip key in use\n')

    def test_configured_keys_and_plain_text(self):
        key, other = (base64.b64encode(os.urandom(32)).decode() for _ in range(2))
        cluster = self.start(('serverA', 'serverB'))
        a, b = cluster.members
        for m, text in ((a, f'gossip-keys = ["{key}"]'), (b, f'gossip-keys = ["{key}", "{other}"]')):
            m.kill()
            m.config.write_text(m.config.read_text().replace('[cluster]', '[cluster]\n' + text))
            m.start()
        cluster.join()
        self.assertEqual(keys(a), [key])
        self.assertIn('the gossip keys are configured', self.ctl(a, 'gossip-key', 'rotate', code=3))
        b.kill()
        b.config.write_text(b.config.read_text().replace(f'gossip-keys = ["{key}", "{other}"]', f'gossip-keys = ["{other}"]'))
        b.start()
        logged(a, 'no installed keys could decrypt')
        for m in (a, b):
            m.kill()
            m.config.write_text(re.sub('gossip-keys.*', 'gossip-plain-text = true', m.config.read_text())
                                .replace('[rpc]', '[rpc]\nplain-text = true'))
            m.start()
        for m in (a, b):
            logged(m, 'gossip is not encrypted')
            logged(m, 'calls between members are not encrypted')
            wait_for('alive in plain text', lambda m=m: list(m.statuses().values()) == ['alive'] * 2, 30)
            wait_for('linked in plain text', lambda m=m: all(x['linked'] for x in m.get('/cluster/status')['members']))
        for text in ('gossip-keys = ["short"]', 'gossip-keys = ["!!!!"]', 'gossip-keys = ["QUJD"]'):
            a.kill()
            a.config.write_text(re.sub('gossip-(keys|plain).*', text, a.config.read_text()))
            a.start(wait=False)
            self.assertNotEqual(a.process.wait(timeout=20), 0, text)
            self.assertIn('gossip-keys', a.tail())


@unittest.skipUnless(shutil.which('openssl'), 'openssl is not installed')
class OperatorsCa(Members):
    def make(self, folder, name, ca=None):
        """A CA, or a certificate of one."""
        files = [str(folder / f'{name}.{kind}') for kind in ('key', 'crt')]
        command = ['openssl', 'req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-days', '2',
                   '-subj', f'/CN={name}', '-keyout', files[0], '-out', files[1]]
        if ca:
            command += ['-CA', ca[1], '-CAkey', ca[0], '-addext', 'basicConstraints=critical,CA:FALSE']
        done = subprocess.run(command, capture_output=True, text=True)
        if ca and done.returncode:  # before OpenSSL 3.1: by way of a request
            subprocess.run(['openssl', 'req', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-subj',
                            f'/CN={name}', '-keyout', files[0], '-out', files[1] + '.csr'], check=True, capture_output=True)
            subprocess.run(['openssl', 'x509', '-req', '-days', '2', '-in', files[1] + '.csr', '-CA', ca[1], '-CAkey', ca[0],
                            '-CAcreateserial', '-out', files[1]], check=True, capture_output=True)
        return files

    def test_only_its_certificates_are_members(self):
        cluster = self.start()
        ca, rogue = (self.make(cluster.folder, name) for name in ('ca', 'rogue'))
        for m, by in zip(cluster.members, (ca, ca, rogue)):
            own = self.make(cluster.folder, m.hostname, by)
            m.kill()
            m.config.write_text(m.config.read_text().replace(
                '[rpc]', f'[rpc]\n  tls-ca = "{by[1]}"\n  tls-cert = "{own[1]}"\n  tls-key = "{own[0]}"'))
            m.start()
        a, b, c = cluster.members
        self.assertEqual(self.ctl(a, 'member', 'add', b.rpc_address), f'added {b.rpc_address}\n')
        for m in (a, b):
            wait_for('alive', lambda m=m: list(m.statuses().values()) == ['alive'] * 2)
        self.assertEqual(a.get('/cluster/status')['rpc-security'], 'ca')
        text = self.ctl(a, 'member', 'add', c.rpc_address, code=3)
        self.assertIn('certificate', text)
        logged(c, 'refuses our certificate')
        self.ctl(c, 'member', 'add', a.rpc_address, code=3)
        logged(a, 'certificate')
        self.assertEqual(len(a.statuses()), 2)
        c.kill()
        c.config.write_text(re.sub('tls-key.*', '', c.config.read_text()))
        c.start(wait=False)
        self.assertNotEqual(c.process.wait(timeout=20), 0)
        self.assertIn('belong together', c.tail())

    @soak_only
    def test_certificates_are_renewed_by_sighup_and_their_expiry_is_shown(self):
        cluster = Cluster(BUILD, ('serverA', 'serverB'))
        self.addCleanup(cluster.__exit__, None, None, None)
        a, b = cluster.members
        ca = self.make(cluster.folder, 'ca')
        for m in (a, b):
            own = self.make(cluster.folder, m.hostname, ca)
            m.config.write_text(m.config.read_text().replace(
                '[rpc]', f'[rpc]\n  tls-ca = "{ca[1]}"\n  tls-cert = "{own[1]}"\n  tls-key = "{own[0]}"'))
        cluster.start().join()

        def days_left():
            found = re.search(r'(?m)^kapacitor_certificate_expiry_time_seconds\{.*key="rpc.tls-cert".*\} (\S+)',
                              b.request('GET', '/metrics')[1])
            return round((float(found[1]) - time.time()) / 86400)

        def renew(days):
            request = subprocess.run(['openssl', 'req', '-new', '-key', own[0], '-subj', '/CN=serverB'],
                                     check=True, capture_output=True).stdout
            subprocess.run(['openssl', 'x509', '-req', '-days', str(days), '-CA', ca[1], '-CAkey', ca[0], '-out', own[1]],
                           input=request, check=True, capture_output=True)
            b.kill(signal.SIGHUP)
            wait_for('it has read the certificate', lambda: days_left() == days)

        def status(member):
            return member.client('kapacitor-ctl', 'status', check=False)[1]

        self.assertEqual(days_left(), 2)
        wait_for('the other one warns', lambda: re.search(r'Warning: at .*serverB.crt \(rpc.tls-cert\) expires at 2', status(a)))
        self.assertRegex(self.ctl(b, 'status'), r'Certificate: rpc.tls-ca expires at 2')
        renew(-1)
        a.kill()
        a.start()
        wait_for('the refusal is named', lambda: 'its certificate is refused: certificate has expired' in status(a))
        self.assertIn('serverB.crt (rpc.tls-cert) has expired at', status(b))
        renew(90)
        wait_for('they are connected again', lambda: 'Health: ok' in (text := status(a)) and 'serverB.crt' not in text, 30)
        pathlib.Path(own[1]).write_text('nonsense')
        b.kill(signal.SIGHUP)
        logged(b, 'keeping the previous certificate')
        self.assertEqual(days_left(), 90)


class Operators(Members):
    def test_what_the_command_line_shows(self):
        a, b, c = self.start(config='[alert]\n  redundancy = 2\n').join().members
        wait_for('all is well', lambda: a.get('/cluster/status')['health'] == 'ok')
        text = self.ctl(a, 'status')
        self.assertRegex(text, r'^Health: ok\nState: initialized\n')
        self.assertIn('Security: RPC keys, gossip cluster\n', text)
        a.post('/tasks', {'id': 'cpu', 'type': 'stream', 'dbrps': [{'db': 'd', 'rp': 'r'}], 'status': 'enabled',
                          'script': "stream|from().measurement('m')"})

        def owners(member):
            return json.loads(self.ctl(member, '-json', 'topic', 'owners', 'any'))['topics'][0]
        wait_for('two owners', lambda: len(owners(a)['owners']) == 2)
        self.assertEqual(owners(a)['topic'], 'any')
        wait_for('the same order everywhere', lambda: owners(a) == owners(b) == owners(c))
        self.assertRegex(self.ctl(a, 'task', 'placement'), r'Task +Members\ncpu +server\S+ server\S+ server\S+\n')
        self.assertEqual(self.ctl(a, 'task', 'placement', 'none', code=3), 'Error: no task exists\n')
        shown = self.ctl(a, 'gossip-key', 'show')
        self.assertIn(f'Key: {keys(a)[0]}\n', shown)
        self.assertIn(f'-tag cluster={a.cluster()["cluster-id"]} -encrypt {keys(a)[0]} -join 127.0.0.1:{a.gossip}', shown)
        self.assertEqual(json.loads(self.ctl(a, 'member', 'list', '-json'))['state'], 'initialized')
        b_id = b.member_id
        b.kill()
        text = wait_for('the loss is told', lambda: (t := a.client('kapacitor-ctl', 'status', check=False)) and
                        f'member {b_id}' in t[1] and t, 20, 0.3)
        self.assertEqual(text[0], 5)
        wait_for('it is failed', lambda: f'Problem: member {b_id} ({b.rpc_address}) has been down for '
                 in a.client('kapacitor-ctl', 'status', check=False)[1], 20, 0.5)
        self.assertEqual(json.loads(a.client('kapacitor-ctl', '-json', 'status', check=False)[1])['health'], 'degraded')
        for words, code in ((('status', 'x'), 2), (('topic', 'owners', 'a', 'b'), 2), (('member', 'add'), 2),
                            (('topic',), 1), (('nonsense',), 1), (('member', 'add', 'nowhere'), 3)):
            self.ctl(a, *words, code=code)


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], *sys.argv[3:], '-v'])
