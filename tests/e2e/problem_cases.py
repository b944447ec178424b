"""For each kind of problem in src/base/problem_kinds.h, how to cause it and how to end it. test_problems.py runs the cases:

    KAP_SOAK=1 tests/e2e/parts.py run BUILD BUILD problems.Kinds.test_MemberDown
"""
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


# Recovery and transfer of state


# Tasks


# Memory


# Queries and scrapes


# Requests of tasks, UDFs and sideloads


# Handlers


# Routing


# The server and its files


# Access
