#!/usr/bin/env python3
"""Which MQTT topics and alert topics a script reaches, and that a cluster has one connection to Mosquitto, which grants
rights by client ID.

usage: test_mqtt.py BUILD
"""
import pathlib
import re
import subprocess
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
from cluster import free_ports, soak_only, wait_delivered, wait_for  # noqa: E402
from problem_scene import Scene  # noqa: E402

BUILD = pathlib.Path(sys.argv[1]).resolve()


class Topics(unittest.TestCase):
    def test_topic_behind_mqtt_only_replaces_the_mqtt_topic_and_lost_handlers_are_reported(self):
        cases = [  # the properties; the MQTT topics; the alert topics; whether TaskFails is raised
            (".mqtt('site/a')", ['site/a'], [], False),
            (".topic('own').mqtt('site/a')", ['site/a'], ['own'], False),
            (".mqtt('site/a').topic('ops')", ['ops'], [], True),
            (".mqtt('').topic('ops')", ['ops'], [], True),
            (".mqtt('').topic('schedule:db')", ['schedule:db'], [], True),
            (".mqtt('').topic('unhandled')", ['unhandled'], [], False),
            (".topic('own').mqtt('site/a').topic('ops')", ['ops'], ['own'], True),
            (".topic('ops').mqtt('site/a').topic('ops')", ['ops'], ['ops'], False),
            (".mqtt('site/a').topic('ops').stateChangesOnly().topic('own')", ['ops'], ['own'], False),
            (".topic('own').mqtt('a-{{ .Level }}').topic('b-{{ .Level }}')", ['b-CRITICAL'], ['own'], False),
            (".mqtt('site/a').topic('ops').mqtt('site/b')", ['ops', 'site/b'], [], True)]
        scene, (port,) = self.enterContext(Scene(BUILD, 1)), free_ports(1)
        log, conf = scene.cluster.folder / 'log', scene.cluster.folder / 'conf'
        conf.write_text(f'user root\nlistener {port} 127.0.0.1\nallow_anonymous true\nlog_type all\nlog_dest file {log}\n')
        scene.callback(scene.enter_context(subprocess.Popen(['mosquitto', '-c', conf])).kill)
        scene.first.write_config(f'[[mqtt]]\nenabled = true\ndefault = true\nname = "plant"\nurl = "tcp://127.0.0.1:{port}"\n')
        scene.start()
        sinks = {topic: scene.open_sink() for topic in ('ops', 'own')}
        for topic, sink in sinks.items():
            scene.add_handler(topic, 'page', sink)
        for i, (properties, *_) in enumerate(cases):  # The log of Mosquitto shows the length of a message, which names the case.
            scene.define(f't{i}', f"stream|from().measurement('m')|alert().id('t{i}').message('{'x' * (i + 1)}').crit(lambda: TRUE){properties}")
        scene.first.write('m v=1')

        def list_published():
            return re.findall(r"Received PUBLISH .*'(.*)', \.\.\. \((\d+) bytes\)", log.read_text())
        wait_for('all are published', lambda: len(list_published()) >= sum(len(case[1]) for case in cases), 30)
        wait_for('all are sent', lambda: sum(len(sink.all()) for sink in sinks.values()) >= sum(len(case[2]) for case in cases), 30)
        wait_delivered([scene.first])
        for i, (properties, mqtt_topics, alert_topics, _) in enumerate(cases):
            with self.subTest(properties):
                self.assertEqual(sorted(topic for topic, size in list_published() if int(size) == i + 1), mqtt_topics)
                self.assertEqual([topic for topic, sink in sinks.items() for d in sink.all() if d.event['id'] == f't{i}'], alert_topics)
        failing = {f't{i}' for i, case in enumerate(cases) if case[3]}
        wait_for('each loss pages', lambda: all(scene.list_levels('TaskFails', {'task': task}) for task in failing), 30)
        self.assertEqual(len(scene.list_problems('TaskFails')), len(failing))
        status = scene.first.client('kapacitor', 'status', check=False)
        self.assertNotEqual(status[0], 0)
        self.assertIn('task t3: topic() behind mqtt() sets only the MQTT topic, so no handler of the topic ops is notified', status[1])
        self.assertIn('the MQTT topic site/a gets nothing', status[1])
        scene.first.request('PATCH', '/kapacitor/v1/tasks/t3', {'script': "stream|from()|alert().topic('ops').mqtt('ops')", 'reload': True})
        wait_for('the corrected task recovers', lambda: scene.list_levels('TaskFails', {'task': 't3'})[-1] == 'OK', 60)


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
