#!/usr/bin/env python3
"""A real ntfy server accepts the handler's messages, also long and unusual ones.

usage: KAP_SERVERS=build/current-servers ntfy.py BUILD
"""
import json
import pathlib
import subprocess
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / 'e2e'))
from cluster import Cluster, Member, wait_for  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
TEXTS = {'plain': 'the disk is full', 'unusual': 'Zürich 🔥 <b>&', 'long': 'ü' * 6000}


class Ntfy(unittest.TestCase):
    def test_messages_reach_the_topic(self):
        cluster = self.enterContext(Cluster(BUILD, ('serverA',)))
        member, ntfy = cluster.members[0], Member(BUILD, cluster.folder, 'ntfy')  # The second one only serves to make requests.
        settings = ntfy.folder / 'server.yml'
        settings.write_text(f'listen-http: "127.0.0.1:{ntfy.http}"\nvisitor-request-limit-burst: 10000\n')
        self.addCleanup(self.enterContext(subprocess.Popen(['ntfy', 'serve', '--config', settings])).kill)
        member.write_config(f'[ntfy]\nenabled = true\nurl = "{ntfy.url}"\ntopic = "ops"\n')
        member.start().post('/tasks', {'id': 'texts', 'status': 'enabled', 'script': '''dbrp "machine"."autogen"
            stream|from().groupBy('kind')|alert().id('{{ index .Tags "kind" }}').message('{{ index .Fields "text" }}')
                .crit(lambda: TRUE).ntfy()'''})
        member.write(''.join(f'm,kind={kind} text="{text}"\n' for kind, text in TEXTS.items()).encode())

        def read_all_messages():
            try:
                lines = ntfy.request('GET', '/ops/json?poll=1')[1].splitlines()
            except ConnectionError:
                return None
            return len(lines) == len(TEXTS) and {message['title']: message for message in map(json.loads, lines)}

        messages = wait_for('ntfy has all messages', read_all_messages, 60, 0.5)
        for kind, text in TEXTS.items():
            self.assertEqual((messages[kind]['message'][:1000], messages[kind]['priority']), (text[:1000], 5))


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
