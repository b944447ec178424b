"""For each kind of problem in src/base/problem_kinds.h, how to cause it and how to end it. test_problems.py runs the cases:

    KAP_SOAK=1 tests/e2e/parts.py run BUILD BUILD problems.Kinds.test_MemberDown
"""
import os

from problem_scene import case

# Members


@case('MemberDown', members=2)
def kill_a_member(scene):
    scene.start()
    scene.members[1].kill()
    yield {'member': scene.members[1].rpc_address}
    scene.members[1].start()


# Settings of the cluster


# Writes


@case('LinesWithoutTime', members=2, is_quick=True)
def write_a_line_without_a_time_to_all(scene):
    scene.start()
    for member in scene.members * 3:
        member.write('job failed=1')
    yield {'database': 'machine'}
    scene.first.client('kapacitor-ctl', 'equal-points', 'once', 'machine')


# Recovery and transfer of state


HOURLY_MEAN = "stream|from().measurement('m').groupBy(*)|window().period(1h).every(1m)|mean('v')|httpOut('o')"


def overflow_the_input_log(scene, interval):
    config = scene.first.config
    config.write_text(f'{config.read_text()}\n[input]\nsize = "1m"\n[task]\nsnapshot-interval = "{interval}"\n')
    scene.start()
    scene.define('t', HOURLY_MEAN)
    for _ in range(200):
        scene.first.write(f'm v=1,s="{os.urandom(10000).hex()}"')
    scene.first.get('/input/schema')  # waits for the log


@case('InputLogShort')
def keep_less_input_than_a_window_needs(scene):
    overflow_the_input_log(scene, '1s')
    yield
    scene.first.request('DELETE', '/kapacitor/v1/tasks/t')


@case('TasksLackPoints')
def crash_when_the_log_has_deleted_unsaved_points(scene):
    overflow_the_input_log(scene, '1h')
    scene.first.kill()
    scene.first.start()
    yield


# Tasks


# Memory


# Queries and scrapes


# Requests of tasks, UDFs and sideloads


# Handlers


# Routing


# The server and its files


# Access
