"""After the pause that follows a combined message, a chat gets the latest state of each alert, and each new outage."""
import json
import pathlib
import sys
import unittest

from cluster import Cluster, wait_delivered, wait_for, wait_one_view
from endpoint import Endpoint

BUILD = pathlib.Path(sys.argv[1]).resolve()
RULE = """stream|from().groupBy('host')|alert().id('{{ .Tags.host }}').message('{{ .ID }} is {{ .Level }}')
          .warn(lambda: "v" > 1).crit(lambda: "v" > 2).stateChangesOnly().topic('t')"""
OK, WARNING, CRITICAL = 1, 2, 3


class Pause(unittest.TestCase):
    tests_per_part = 1

    def begin_pause(self, level, names=('a',), more=()):
        """Opens four alerts and writes `more`. Returns when the combined message has arrived."""
        self.messages = []
        chat = Endpoint(self.receive)
        self.addCleanup(chat.close)
        self.cluster = self.enterContext(Cluster(BUILD, names, f'[[slack]]\nenabled = true\nurl = "{chat.url}"\n')).start()
        self.server = self.cluster.members[0]
        if names[1:]:
            wait_one_view(self.cluster.join().members)
        self.server.post('/alerts/topics/t/handlers', {'id': 'chat', 'kind': 'slack'})
        self.server.define('t', RULE)
        wait_for('the task runs', lambda: all(member.running() for member in self.cluster.members))
        self.write(*((host, level) for host in 'wxyz'), *more)
        wait_for('the combined message', lambda: self.messages)

    def receive(self, request):
        self.messages.append(json.dumps(json.loads(request.body)))
        return 200, b'ok'

    def write(self, *points):
        for host, level in points:
            self.server.write(f'm,host={host} v={level}')

    def expect_last_message(self, text):
        wait_for('the next message', lambda: self.messages[1:])
        wait_delivered(self.cluster.members)
        self.assertEqual(len(self.messages), 2, self.messages)
        self.assertIn(text, self.messages[1])

    def test_changes_before_the_pause_end_with_the_recovery(self):
        self.begin_pause(CRITICAL, more=[('w', level) for level in (OK, CRITICAL, OK, CRITICAL, OK)])
        self.expect_last_message('w is OK')

    def test_changes_in_the_pause_end_with_the_new_outage_in_a_cluster(self):
        self.begin_pause(CRITICAL, ('a', 'b'))
        self.write(*(('w', level) for level in (OK, CRITICAL, OK, WARNING, CRITICAL)))
        self.expect_last_message('w is CRITICAL')

    def test_a_worse_level_behind_a_waiting_change_ends_the_pause(self):
        self.begin_pause(WARNING)
        self.write(('w', OK), ('w', CRITICAL))
        self.expect_last_message('w is CRITICAL')

    def test_an_outage_that_begins_and_ends_in_the_pause_is_sent(self):
        self.begin_pause(CRITICAL)
        self.write(('brief', CRITICAL), ('brief', OK))
        wait_for('the next message', lambda: self.messages[1:])
        self.assertIn('brief is CRITICAL', self.messages[1])


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], *sys.argv[2:]])
