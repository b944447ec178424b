#!/usr/bin/env python3
"""A member returns after the cluster has forgotten the alerts that ended meanwhile.

usage: test_absence.py BUILD
"""
import pathlib
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import soak_only, wait_delivered, wait_for, wait_one_view, wait_stored  # noqa: E402
from problem_scene import Scene, restart  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
RULE = """stream|from().groupBy('host')|alert().id('{{ .Tags.host }}').crit(lambda: "v" > 1).stateChangesOnly().topic('t')"""


def read_levels(member):
    return {event['id']: event['state']['level'] for event in member.get('/alerts/topics/t/events')['events']}


class Absence(unittest.TestCase):
    tests_per_part = 1

    def check_return(self, restarts):
        scene = self.enterContext(Scene(BUILD, 3 if restarts else 2))
        staying, absent, *others = scene.members
        for member in scene.members:
            member.write_config('[alert]\nforget-after = "2s"\n')
        scene.start()
        pager = scene.open_sink()
        scene.add_handler('t', 'pager', pager)
        scene.define('t', RULE)

        def expect_page(member, host, level):
            count = len(pager.all())
            wait_for('the task runs', lambda: member.running() and member.request('GET', '/ready')[0] == 200, 60)
            member.write(f'm,host={host} v={2 * (level != "OK")}')
            pages = wait_for(f'{host} is {level}', lambda: pager.all()[count:])
            self.assertEqual([(page.event['id'], page.event['level']) for page in pages], [(host, level)])
            wait_delivered([member])
        for host in 'ends', 'lasts':
            expect_page(staying, host, 'CRITICAL')
        wait_stored(scene.members)
        absent.stop()
        expect_page(staying, 'ends', 'OK')
        wait_for('the recovery is forgotten', lambda: 'ends' not in read_levels(staying))
        for other in others * restarts:  # Each restart makes two views.
            restart(other)
            wait_one_view([staying, other])
        absent.start()
        wait_one_view(scene.members)
        wait_for('both have only the open alert', lambda: read_levels(absent) == read_levels(staying) == {'lasts': 'CRITICAL'})
        wait_for('the task has its state', lambda: absent.running() and absent.request('GET', '/ready')[0] == 200, 60)
        for member in staying, *others:
            member.stop()
        expect_page(absent, 'ends', 'CRITICAL')
        self.assertEqual(len(pager.all()), 4)

    def test_a_returning_member_brings_back_no_ended_alert(self):
        self.check_return(0)

    @soak_only
    def test_nor_does_it_after_more_views_than_the_log_remembers(self):
        self.check_return(33)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
