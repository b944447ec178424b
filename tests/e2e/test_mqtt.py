#!/usr/bin/env python3
"""A cluster has one connection to Mosquitto, which grants rights by client ID.

usage: test_mqtt.py BUILD
"""
import pathlib
import subprocess
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import free_ports, soak_only, wait_delivered, wait_for  # noqa: E402
from problem_scene import Scene  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()


@soak_only
class Connection(unittest.TestCase):
    def test_it_carries_a_burst_outlasts_a_pause_and_moves_with_the_leader(self):
        def count(text):
            return (folder / 'log').read_text().count(text)

        def send_burst(member, total):
            member.write(''.join(f'm,host=h{i} v=1\n' for i in range(100)))
            wait_for('all arrive', lambda: count('Received PUBLISH from plant') == total, 60)
            wait_delivered([member])
        scene, (port,) = self.enterContext(Scene(BUILD, 2)), free_ports(1)
        folder = scene.cluster.folder
        (folder / 'acl').write_text('pattern write alerts/%c\n')
        (folder / 'conf').write_text(f'user root\nlistener {port} 127.0.0.1\nallow_anonymous true\nacl_file {folder}/acl\n'
                                     f'log_type all\nlog_dest file {folder}/log\n')
        scene.callback(scene.enter_context(subprocess.Popen(['mosquitto', '-c', folder / 'conf'])).kill)
        for member in scene.members:
            member.write_config(f'[[mqtt]]\nenabled = true\ndefault = true\nname = "plant"\nurl = "tcp://127.0.0.1:{port}"\n')
            member.repeats_refused_writes = True
        scene.start()
        scene.define('t', "stream|from().groupBy('host')|alert().crit(lambda: TRUE).mqtt('alerts/plant').qos(1)")
        send_burst(scene.first, 100)
        wait_for('pings keep it open', lambda: count('Received PINGREQ') >= 2, 90)
        send_burst(scene.first, 200)
        self.assertEqual(count('New client connected'), 1)
        other, leader = sorted(scene.members, key=lambda member: member.stats('kapacitor_alerts')['leads'])
        self.assertEqual(leader.stop(), 0)
        send_burst(other, 300)
        self.assertEqual((count('New client connected'), count('Received DISCONNECT')), (2, 1))


if __name__ == '__main__':
    unittest.main(argv=[sys.argv[0], '-v'])
