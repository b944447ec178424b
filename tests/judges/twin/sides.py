"""Which members worked together, and when they merged, according to the facts. All times are seconds since the first point."""
import math
from typing import NamedTuple

from faults import MERGE


class Merge(NamedTuple):
    left: float     # when a member gave up its view, or started
    joined: float   # when it was in a view again


class Sides:
    """Two members are on one side if they run, the network connects them, and they follow the same leader."""

    def __init__(self, facts: dict) -> None:
        self.networks, self.leaders = [(-math.inf, [list(facts['ranks'].values())]), *facts['sides']], facts['leaders']
        self.changes = sorted(row[0] for row in self.networks + self.leaders)
        self.merges: list[Merge] = []
        self.successions: list[tuple[float, str]] = []      # when a follower became the leader, and whom it had followed
        last: dict[str, tuple[float, str]] = {}
        for at, member, leader in self.leaders:
            since, former = last.get(member, (at, leader))
            if leader and not former:
                self.merges.append(Merge(since, at))
            elif leader == member != former:
                self.successions.append((at, former))
            last[member] = at, leader

    def find_leader(self, member: str, at: float) -> str:
        return next((leader for since, name, leader in reversed(self.leaders) if name == member and since <= at), '')

    def list_groups(self, at: float) -> list[list[str]]:
        """Returns the running members, in the groups that the network connects."""
        return next(groups for since, groups in reversed(self.networks) if since <= at)

    def are_apart(self, one: str, other: str, at: float) -> bool:
        is_connected = any(one in group and other in group for group in self.list_groups(at))
        return one != other and not (is_connected and self.find_leader(one, at) == self.find_leader(other, at) != '')

    def list_moments(self, begin: float, end: float) -> list[float]:
        """Returns the begin of a time, and each moment in it at which the sides may have changed."""
        return [begin, *(at for at in self.changes if begin < at <= end)]

    def were_apart(self, one: str, other: str, begin: float, end: float) -> bool:
        """Returns whether they were apart at any moment of that time."""
        return any(self.are_apart(one, other, at) for at in self.list_moments(begin, end))

    def stayed_apart(self, one: str, other: str, begin: float, end: float) -> bool:
        return all(self.are_apart(one, other, at) for at in self.list_moments(begin, end))

    def find_reunion(self, repaired: float, patience: float) -> float:
        """Returns when the running members had one leader after the repair of a fault. A short fault may part them only after its end."""
        moments = self.list_moments(repaired + MERGE, repaired + patience)
        return next((at for at in moments if not any(self.are_apart(group[0], name, at) for group in self.list_groups(at) for name in group)),
                    repaired + patience)
