"""The named scenarios.

Steps are (second, what, with what): methods of a member (members.py), of Stage (faults.py) or of Play. first is the member
that delivers the alerts of the topic, second the one that stands in for it, and so on, as they were at the beginning.
Telegraf sends at 10, 20, 30 s and so on."""
from dataclasses import dataclass


@dataclass(frozen=True)
class Limits:
    """What a correct cluster holds. Not held against it is what nobody can avoid: what was on its way when its sender was
    killed, frozen or cut off comes again, and one copy comes from each side while the members are parted."""
    pause: float = 1.0          # seconds from a point's arrival at a member that is well to its alert's
    bytes_per_id: int = 0       # 0: not measured


@dataclass(frozen=True)
class Scenario:
    name: str
    about: str
    feed: str                   # telegraf, subscription or balancer: see feeds.py
    steps: tuple[tuple, ...]
    seconds: int                # how long data come
    limits: Limits = Limits()
    members: int = 3
    spares: int = 0             # machines for members that are added later
    names: str = 'dns'          # dns, debian or localhost: see Play.form
    disk_mb: int = 0            # 0: no disk of its own
    ids: int = 20
    rate: float = 20            # points a second, over all IDs


# 1 s by default: nothing has to wait while somebody is there who can deliver.
KILLED = Limits(pause=2)        # a dead process is noticed at once: its connections end
SILENT = Limits(pause=8)        # a silent one is told from a slow one by waiting, for about 5 seconds
RETURN = Limits(pause=20)       # an endpoint that was down is tried again after at most 15 seconds

SCENARIOS = [
    Scenario('calm', 'nothing fails', 'telegraf', (), 32),
    Scenario('rolling-restart', 'each member is restarted, the next when all are alive again; then once more', 'telegraf',
             ((19.5, 'roll', 'stop', 0), (39.5, 'roll', 'stop', 0)), 65),
    Scenario('kill', 'the member that delivers is killed and comes back after 20 s', 'telegraf',
             ((15, 'kill', 'first'), (35, 'start', 'first')), 60, KILLED),
    Scenario('failover', 'the member that delivers is killed while points arrive all the time', 'subscription',
             ((8, 'kill', 'first'),), 16, KILLED),
    Scenario('stop-15s', 'the member that delivers is stopped gracefully for 15 s', 'telegraf',
             ((19, 'stop', 'first'), (34, 'start', 'first')), 55),
    Scenario('dark', 'the member that delivers is cut off from everything for 40 s', 'telegraf',
             ((15, 'dark', 'first'), (55, 'heal')), 80, SILENT),
    Scenario('dark-at-a-write', 'one of two members is cut off just before Telegraf sends', 'telegraf',
             ((9.9, 'dark', 'first'), (25, 'heal')), 45, SILENT, members=2),
    Scenario('dark-subscription', 'the same with subscriptions, where old writes wait for it', 'subscription',
             ((10, 'dark', 'first'), (50, 'heal')), 65, SILENT),
    Scenario('dark-bystander', 'a member that delivers nothing is cut off from everything for 60 s', 'subscription',
             ((10, 'dark', 'third'), (70, 'heal')), 85, SILENT),
    Scenario('freeze-3s', 'the member that delivers stands still for 3 s', 'subscription',
             ((10, 'freeze', 'first'), (13, 'thaw', 'first')), 25, Limits(pause=4)),
    Scenario('freeze-20s', 'the member that delivers stands still for 20 s', 'telegraf',
             ((19, 'freeze', 'first'), (39, 'thaw', 'first')), 55, SILENT),
    Scenario('endpoint-down', 'nobody listens at the endpoint for 60 s', 'telegraf',
             ((15, 'answer', 'down'), (75, 'answer', 'ok')), 85, RETURN),
    Scenario('partition', 'the member that delivers and the other two do not reach each other for 40 s', 'telegraf',
             ((15, 'split', 'first'), (55, 'heal')), 80, SILENT),
    Scenario('replace-all', 'every member is replaced by a new one, one after the other', 'telegraf',
             ((12, 'replace', 'first'), (22, 'replace', 'second'), (32, 'replace', 'third')), 55, spares=3),
    Scenario('gone-for-good', 'the member that delivers dies and is removed 15 s later; its data are still sent', 'telegraf',
             ((15, 'kill', 'first'), (30, 'remove', 'first')), 60, KILLED),
    Scenario('removed-in-the-dark', 'the member that delivers is cut off, removed, and reached again', 'telegraf',
             ((14, 'dark', 'first'), (32, 'remove', 'first'), (46, 'heal')), 72, SILENT),
    Scenario('disk-full', 'the disk of the member that delivers is full for 30 s', 'telegraf',
             ((15, 'fill', 'first'), (45, 'free', 'first')), 65, disk_mb=24),
    Scenario('disk-full-then-all', 'a member whose disk was full for a moment leads after a restart of all', 'balancer',
             ((8, 'fill', 'third'), (13, 'free', 'third'), (16, 'stop', 'first'), (16, 'stop', 'second'), (21, 'stop', 'third'),
              (22, 'start', 'third'), (22, 'start', 'second'), (22, 'start', 'first')), 30, Limits(pause=12), disk_mb=24),
    Scenario('balancer-restart', 'rolling restart; writes go to any one member', 'balancer',
             ((10, 'roll', 'stop', 0),), 40),
    Scenario('balancer-kills', 'each member is killed and comes back after 8 s; writes go to any one member', 'balancer',
             ((10, 'roll', 'kill', 8),), 60, KILLED),
    Scenario('balancer-dark', 'a member is cut off from everything for 15 s; writes go to any one member', 'balancer',
             ((10, 'dark', 'second'), (25, 'heal')), 45, SILENT),
    Scenario('debian-hosts', 'each machine has its own name as 127.0.1.1 in /etc/hosts, and a member is killed', 'telegraf',
             ((15, 'kill', 'first'), (35, 'start', 'first')), 60, KILLED, names='debian'),
    Scenario('stock-config', 'the configuration says hostname = "localhost", as the packaged one does', 'telegraf',
             ((15, 'stop', 'first'), (16, 'start', 'first')), 32, names='localhost'),
    Scenario('pause-at-stops', 'each member is stopped gracefully for 10 s: does anything wait?', 'subscription',
             ((10, 'roll', 'stop', 10),), 55),
    Scenario('pause-at-kills', 'each member is killed and away for 10 s: does anything wait?', 'subscription',
             ((10, 'roll', 'kill', 10),), 55, KILLED),
    Scenario('memory', '10,000 event IDs more, each critical once and well again', 'subscription',
             ((5, 'flood', 10_000),), 10, Limits(pause=30, bytes_per_id=1500), members=1),      # as after a restart
]
