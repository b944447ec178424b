#!/usr/bin/env python3
"""All replicas of a sideload node use the same values, whatever files their members have.

usage: test_sideloads.py BUILD
"""
import itertools
import pathlib
import shutil
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import kill_together, soak_only, wait_for, wait_one_view  # noqa: E402
from problem_scene import Scene, restart  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()
# Each member runs in its own folder, so this path has other files on each, as on separate machines.
SCRIPT = "stream|from()|sideload().source('file:///proc/self/cwd/limits').order('all.yml').field('limit', 0.5).tag('rack', '')|httpOut('out')"


def write_limit(member, limit):
    """The files are laid out as Kubernetes does it for a ConfigMap. With None the folder is missing."""
    folder = member.folder / 'limits'
    shutil.rmtree(folder, ignore_errors=True)
    if limit is not None:
        file = folder / f'..{member.hostname}/all.yml'
        file.parent.mkdir(parents=True)
        file.write_text(f'# on {member.hostname}\nlimit: {limit}\nrack: 0100\nunused: [1]\non: true\n')
        (folder / 'all.yml').symlink_to(file)


class Folders(unittest.TestCase):
    tests_per_part = 1

    def start(self, *limits):
        """The first limit is that of the leader."""
        self.scene = self.enterContext(Scene(BUILD, len(limits)))
        self.serials = itertools.count(1)
        for member in self.scene.members:
            member.command = lambda command=member.command(), folder=member.folder: ['env', '-C', folder, *command]
        self.scene.start()
        wait_one_view(self.scene.members)
        leader = self.scene.first.get('/cluster/topics?topic=t')['topics'][0]['owners'][0]['id']
        members = sorted(self.scene.members, key=lambda member: member.member_id != leader)
        for member, limit in zip(members, limits):
            write_limit(member, limit)
        self.scene.define('t', SCRIPT)
        return members

    def read_limits(self):
        """Returns the values that the replicas give to a new point."""
        def read(member):
            for series in member.get('/tasks/t/out')['series'] or []:
                point = dict(zip(series['columns'], series['values'][0]))
                return point['v'] == serial and (point['limit'], series['tags']['rack'])
        wait_one_view(self.scene.members)
        wait_for('the task runs', lambda: all(m.running() and m.request('GET', '/ready')[0] == 200 for m in self.scene.members), 60)
        serial = next(self.serials)
        self.scene.first.write(f'm v={serial}')
        return {wait_for('the point', lambda m=member: read(m)) for member in self.scene.members}

    def expect_limit(self, limit):
        self.assertEqual(self.read_limits(), {(limit, '0100')})

    def test_the_files_of_one_member_change_no_value(self):
        leader, follower = self.start(60.25, None)
        self.expect_limit(60.25)
        write_limit(follower, 70)
        restart(follower)
        self.expect_limit(60.25)
        status, text = follower.request('POST', '/kapacitor/v1/sideload/reload')
        self.assertEqual(status, 500)
        self.assertIn('keeps its previous values: the members have different files', text)
        self.expect_limit(60.25)
        wait_for('the problem', lambda: 'sideload files in /proc/self/cwd/limits' in str(self.scene.list_problems('SettingsDiffer')))
        write_limit(leader, 70)
        self.assertEqual(follower.request('POST', '/kapacitor/v1/sideload/reload')[0], 204)
        self.expect_limit(70)
        wait_for('the problem ends', lambda: not self.scene.list_problems('SettingsDiffer'))

    def test_a_rolling_restart_applies_new_files_when_all_members_have_them(self):
        leader, follower = self.start(1, 1)
        self.expect_limit(1)
        write_limit(leader, 2)
        restart(leader)
        self.expect_limit(1)
        write_limit(follower, 2)
        restart(follower)
        wait_for('the new values', lambda: self.read_limits() == {(2, '0100')})

    @soak_only
    def test_a_new_task_gets_the_files_of_the_majority(self):
        members = self.start(1, 2, 2)
        self.expect_limit(2)
        members[0].kill()
        members[0].start()
        self.expect_limit(2)
        kill_together(members)
        self.scene.cluster.start()
        self.expect_limit(2)


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
