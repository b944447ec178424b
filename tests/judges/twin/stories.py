"""The alerts that come from other sources than tasks: what their senders and the people on call do, and when.

Each alert has a story. The times suit a fault from FAULT_BEGINS to FAULT_ENDS, which outlasts LIFETIME. A request that prevents
an escalation step comes at least 10 s before that step, and one that follows it 20 s after, so that a failover cannot change their order."""
from typing import NamedTuple

FAULT_BEGINS, FAULT_ENDS = 12.5, 57.5
REPEAT = 3          # seconds between two posts of Prometheus, and between two pings of a job
LIFETIME = 20       # seconds from a post to its `endsAt`, and the interval of a heartbeat that is pinged
ESCALATION = 24     # seconds after which ben is notified
TOPIC, SCHEDULE = 'desk', 'duty'
DIRECT_TOPIC = f'schedule:{SCHEDULE}'   # Only people get its alerts, and no handler of their own.
RECEIVERS = (TOPIC, 'ann', 'ben')       # the paths of the topic's `post` handler, and of the contacts
BY_PEOPLE = ('acknowledge', 'silence', 'unsilence', 'end')

# These are played for Prometheus, Opsgenie's API and pages by hand. Each step is a second and a method of senders.Sender.
COMMON = {
    'lasting': '2 open',
    'closed': '2 open; 46 close',
    'begun': '15 open; 66 close',
    'raised': '30 open',
    'passing': '32 open; 44 close',
    'acknowledged': '2 open; 8 acknowledge',
    'acknowledged-later': '4 open; 16 acknowledge',
    'silenced': '1 silence; 6 open; 36 unsilence',
    'silenced-later': '16 silence; 30 open',
}
PLOTS = {
    'prometheus': COMMON | {'expired': '2 open; 28 abandon', 'ended': '2 open; 40 abandon; 46 end'},
    'opsgenie': COMMON | {'ended': '2 open; 46 end', 'reopened': '2 open; 8 acknowledge; 30 close; 44 move; 44 open'},
    'page': COMMON,
    'heartbeat': {
        'steady': '0 declare; 1 ping',
        'watchdog': '0 declare; 1 watch',
        'resumed': '0 declare; 1 ping; 8 abandon; 40 ping',
        'ended': '0 declare; 34 end; 46 ping',
        'lasting': '0 neglect',
        'acknowledged': '0 neglect; 8 acknowledge',
        'silenced': '0 silence; 2 neglect; 36 unsilence',
    },
}
# These plots are played once more, straight to the schedule.
DIRECT = {'opsgenie': ('closed', 'ended', 'reopened', 'raised'), 'page': ('closed', 'raised'), 'heartbeat': ('ended', 'resumed')}
# The sender of these direct plots runs on its member's machine, and so reaches that member even without a network.
LOCAL = {'opsgenie': ('closed', 'ended', 'raised'), 'page': ('closed', 'raised')}


class Story(NamedTuple):
    name: str
    source: str
    topic: str
    rank: str       # of the member that gets the requests while it is well
    is_local: bool
    steps: list[tuple[int, str]]


def list_stories() -> list[Story]:
    """Plays each plot at the leader and at a follower, so that one of the two is at the member that has the fault."""
    stories = []
    for source, plots in PLOTS.items():
        for plot, text in plots.items():
            steps = [(int(second), verb) for second, verb in map(str.split, text.split(';'))]
            goes_to_all = plot == 'watchdog' or (source == 'prometheus' and not any(verb in BY_PEOPLE for _, verb in steps))
            topics = {'': TOPIC} | ({'-direct': DIRECT_TOPIC} if plot in DIRECT.get(source, ()) else {})
            stories += [Story(f'{source}-{plot}-{rank}{suffix}', source, topic, rank, bool(suffix) and plot in LOCAL.get(source, ()), steps)
                        for rank in ('first', 'second')[:1 if goes_to_all else 2] for suffix, topic in topics.items()]
    return stories
