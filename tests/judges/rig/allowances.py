"""The deviations that `rig` excuses, and the limits of the manual that they stand for."""
from allowances import Allowance

IN_PROGRESS = Allowance('repeats of a delivery in progress', 'concepts/cluster.md', 'deliveries in progress')
BOTH_SIDES = Allowance('copies from the other side of a partition', 'concepts/cluster.md', 'events that both sides raise')
LATEST_EVENT = Allowance('repeats of the latest event after a merge', 'concepts/cluster.md', "an alert's latest event")
NOT_STORED = Allowance('losses just before all members were down', 'internals/cluster.md', 'the events of the last 0.2 s')
PAUSE = Allowance('delays during a fault', 'concepts/cluster.md', 'longest pause')
ALLOWANCES = IN_PROGRESS, BOTH_SIDES, LATEST_EVENT, NOT_STORED, PAUSE
