#!/usr/bin/env python3
"""Stock serf agents beside whole members: they join ours, ours join them, each sees the other die.

usage: test_observers.py DEBUG_BUILD [RELEASE_BUILD]      (needs serf; skips without it)
"""
import pathlib
import random
import re
import shutil
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import Cluster, soak_only  # noqa: E402
from test_serf_interop import BUILD, CLUSTER, Agent, wait_for  # noqa: E402


@unittest.skipUnless(shutil.which('serf'), 'serf is not installed')
class Observers(unittest.TestCase):
    """Stock agents beside whole members: what gossips with a cluster without having been added is seen, no more."""

    def setUp(self):
        self.agents = []
        # Addresses of their own, and ports below those that the system gives away: an agent also takes the next one.
        self.host, self.port = f'127.{random.randrange(1, 255)}.{random.randrange(1, 255)}.', random.randrange(20000, 32000)

    def address(self, i):
        return f'{self.host}{i + 1}:{self.port}'

    def agent(self, name, key, cluster_id, *options):
        a = Agent(name, self.address(len(self.agents)), *options, *(('-encrypt', key) if key else ()), cluster=cluster_id)
        self.agents.append(a)
        self.addCleanup(a.log.close)
        self.addCleanup(a.kill)
        return a

    def observers(self, member):
        return {o['name']: o['status'] for o in member.cluster()['observers']}

    def walk(self, config, encrypted):
        # Ours look for an agent that does not run yet.
        config = f'gossip-join = ["{self.address(0)}"]\n{config}'
        cluster = Cluster(BUILD, ('serverA', 'serverB'))
        self.addCleanup(cluster.__exit__, None, None, None)
        for m in cluster.members:
            m.config.write_text(m.config.read_text().replace('[cluster]', '[cluster]\n' + config))
        cluster.start().join()
        a, b = cluster.members
        shown = a.client('kapacitor-ctl', 'gossip-key', 'show')[1]
        key = re.search(r'-encrypt (\S+)', shown)
        self.assertEqual(bool(key), encrypted, shown)
        key, cluster_id = key and key[1], re.search(r'-tag cluster=(\S+)', shown)[1]
        ids = {a.member_id: 'alive', b.member_id: 'alive'}

        joined = self.agent('joined', key, cluster_id)  # ours join it
        took = wait_for('ours met the agent', lambda: self.observers(a).get('joined') == 'alive')
        print(f'\nours joined a stock agent {took:.1f} s after its start')
        joiner = self.agent('joiner', key, cluster_id, '-join', f'127.0.0.1:{b.gossip}')  # it joins ours
        everybody = {**ids, 'joined': 'alive', 'joiner': 'alive'}
        for agent in (joined, joiner):
            wait_for('serf members shows ours', lambda g=agent: {n: m[0] for n, m in g.members().items()} == everybody)
            self.assertEqual(agent.members()[a.member_id][2]['rpc'], a.rpc_address)
        for m in (a, b):
            wait_for('observers', lambda m=m: self.observers(m) == {'joined': 'alive', 'joiner': 'alive'})
            self.assertEqual(m.statuses(), ids)  # never members
        listed = a.client('kapacitor-ctl', 'member', 'list')[1]
        self.assertRegex(listed, r'(?m)^joiner +127\S+ +alive$')
        if encrypted:  # without the key, or with the tag of another cluster, there is no contact
            stranger = self.agent('stranger', None, cluster_id)
            stranger.serf('join', f'127.0.0.1:{a.gossip}')
            other = self.agent('other', key, CLUSTER)
            other.serf('join', f'127.0.0.1:{a.gossip}')

        b_id = b.member_id
        joined.kill()
        b.kill()
        took = wait_for('ours see that it is dead', lambda: self.observers(a)['joined'] == 'failed', 25)
        print(f'ours saw it dead after {took:.1f} s')
        took = wait_for('it sees that one of ours is dead', lambda: joiner.status(b_id) == 'failed', 25)
        print(f'it saw one of ours dead {took:.1f} s later')
        b.start()
        wait_for('it sees it back', lambda: joiner.status(b_id) == 'alive')
        self.assertEqual(set(self.observers(a)), {'joined', 'joiner'})
        self.assertNotIn('stranger', joiner.members())

    def test_encrypted_with_the_clusters_own_key(self):
        self.walk('', True)

    @soak_only
    def test_plain_text(self):
        self.walk('gossip-plain-text = true', False)


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], *sys.argv[3:], '-v'])
