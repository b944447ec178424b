"""Data of earlier versions: what was pending is delivered, states stay, and the file is kept as it was.

alert-db-version-3.tar.gz is the outbox of a member that was killed while nobody listened at its endpoint: five hosts became
critical, two of them well again.

data-dir-0.1.0.tar.gz is the data folder of a member of 0.1.0 that was stopped while it worked off data: windows, joins and other
nodes with half of what they need. written.lp beside it is what had been written."""
import collections
import json
import pathlib
import random
import sys
import tarfile
import unittest

from cluster import Cluster, Failed, Sink, wait_for

BUILD = pathlib.Path(sys.argv[1] if len(sys.argv) > 1 else 'build/debug')
EXPECTED = {'h0': ['CRITICAL', 'OK'], 'h1': ['CRITICAL', 'OK'], 'h2': ['CRITICAL'], 'h3': ['CRITICAL'], 'h4': ['CRITICAL']}


class Upgrade(unittest.TestCase):
    def test_an_outbox_of_version_3(self):
        sink = Sink()
        self.addCleanup(sink.close)
        with Cluster(BUILD, names=('serverA',)) as cluster:
            member = cluster.members[0]
            data = member.folder / 'data'
            member.start().stop()  # The archive has no catalog.
            with tarfile.open(pathlib.Path(__file__).parent / 'alert-db-version-3.tar.gz') as old:
                old.extractall(data)
            member.start()
            member.post('/alerts/topics/t/handlers', {'id': 'h', 'kind': 'post', 'options': {'url': sink.url}})

            def arrived():
                got = collections.defaultdict(list)
                for delivery in sink.all():
                    got[delivery.event['id']].append(delivery.event['level'])
                return got == EXPECTED
            wait_for('what was pending arrives, in order', arrived)
            events = member.get('/alerts/topics/t/events?min-level=OK')['events']
            self.assertEqual({e['id']: e['state']['level'] for e in events}, {host: levels[-1] for host, levels in EXPECTED.items()})
            self.assertEqual(events[0]['state']['message'], 'h0 is OK')
            self.assertEqual(member.stop(), 0)
            member.start()
            self.assertEqual(len(member.get('/alerts/topics/t/events?min-level=OK')['events']), 5)

    def test_tasks_of_0_1_0_go_on_where_they_were(self):
        """What they say afterwards is what a member says that got all data itself."""
        with Cluster(BUILD, names=('moved', 'steady')) as cluster:
            moved, steady = cluster.members
            with tarfile.open(pathlib.Path(__file__).parent / 'data-dir-0.1.0.tar.gz') as old:
                old.extractall(moved.folder)
            cluster.start()
            self.assertEqual((moved.folder / 'data/server.id').read_text(), moved.member_id)
            # A start that takes long ends in the background, while the server answers already.
            wait_for('all tasks run', lambda: all(t['executing'] for t in moved.get('/tasks?limit=1000')['tasks']))
            tasks = moved.get('/tasks?limit=1000')['tasks']
            self.assertEqual(len(tasks), 27)
            plain = [t['id'] for t in tasks if 'httpOut' in t['script']]
            for task in tasks:
                steady.post('/tasks', {key: task[key] for key in ('id', 'dbrps', 'status', 'script', 'vars')})
            steady.write((moved.folder / 'written.lp').read_text(), precision='s')

            def out(member, name):
                answer = json.loads(member.request('GET', f'/kapacitor/v1/tasks/{name}/out')[1])
                # Groups are listed as they came first, and 0.1.0 held points of a tolerance back in another order.
                (answer.get('series') or []).sort(key=lambda series: json.dumps(series.get('tags')))
                return answer

            def is_same(name):
                """httpOut answers with its previous result if the task is busy for a second."""
                ours, theirs = out(moved, name), out(steady, name)
                if ours != theirs:
                    raise Failed(f'{ours} != {theirs}')
                return True

            def states(member):
                return [(e['id'], e['state']['level'], e['state']['time'], e['state']['duration'])
                        for e in member.get('/alerts/topics/high/events')['events']]
            rng = random.Random(3)
            for first in range(1700000077, 1700000200, 8):
                lines = ''.join(f'm,g={g},host=h{rng.randrange(3)} v={rng.randrange(8)}i,f={rng.randrange(99)},s="x" {at}\n'
                                f'k,g={g} w={rng.randrange(99)} {at}\n' for at in range(first, first + 8) for g in 'abc')
                for member in (moved, steady):
                    member.write(lines, precision='s')
                wait_for('the last point is there', lambda: 'series' in out(steady, 'sums'))
                for name in plain:
                    wait_for(f'{name} is the same after {first}', lambda: is_same(name))
                wait_for('alerts are the same', lambda: states(moved) == states(steady))

            self.assertEqual(moved.get('/templates/high')['id'], 'high')
            self.assertEqual(moved.get('/tasks/high-v')['vars']['limit']['value'], 5)
            self.assertEqual(len(moved.get('/alerts/topics/everything/events?min-level=OK')['events']), 3)  # by its handler
            self.assertEqual([s['comment'] for s in moved.get('/alerts/silences')['silences']], ['no z'])
            self.assertEqual([u['name'] for u in moved.get('/users')['users']], ['ann'])
            self.assertEqual(moved.get('/config/slack')['elements'][0]['options']['channel'], '#night')
            moved.post('/replays', {'id': 'again', 'recording': 'some', 'task': 'sums', 'clock': 'fast', 'recording-time': True})
            wait_for('the recording can be replayed', lambda: moved.get('/replays/again')['status'] == 'finished')


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
