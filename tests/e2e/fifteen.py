"""A large installation, for bench/size and tests/soak/overload.py: 15 members, and 2,000 tasks that run on two of them each."""
from cluster import Cluster, wait_for

MEMBERS, REDUNDANCY = 15, 2
MEASUREMENTS, TASKS = 200, 2000
DATABASE = 'telegraf'
RULES = ('', "|window().period(30s).every(10s)|mean('v').as('v')", "|derivative('v')", '|where(lambda: "v" > 50)', "|movingAverage('v', 5).as('v')")


def script(number):
    """Each task reads one measurement. A value above 1,000 is a problem."""
    return (f"stream|from().measurement('m{number % MEASUREMENTS}').groupBy('host'){RULES[number // MEASUREMENTS % len(RULES)]}"
            f"""|alert().id('t{number} {{{{ index .Tags "host" }}}}').crit(lambda: "v" > 1000).stateChangesOnly().topic('all')""")


def define(member):
    for number in range(TASKS):
        member.post('/tasks', {'id': f't{number}', 'type': 'stream', 'status': 'enabled', 'script': script(number),
                               'dbrps': [{'db': DATABASE, 'rp': 'autogen'}]})


def wait_placed(members, copies, seconds=180):
    def is_placed():
        moving = [member.stats('kapacitor_handover') for member in members]
        return not any(m['seeking'] or m['leaving'] for m in moving) and sum(len(m.running()) for m in members) == copies * TASKS
    wait_for('all tasks run', is_placed, seconds, 2)


def new_cluster(build):
    cluster = Cluster(build, [f'server{n}' for n in range(MEMBERS)])
    for member in cluster.members:
        member.set_task_redundancy(REDUNDANCY)
    return cluster


def start(cluster):
    first = cluster.start().join().members[0]
    first.client('kapacitor-ctl', 'forwarding', 'on', DATABASE)
    define(first)
    wait_placed(cluster.members, REDUNDANCY)


def leader_of(members):
    return wait_for('a leader', lambda: next((m for m in members if m.stats('kapacitor_alerts')['leads']), None))
