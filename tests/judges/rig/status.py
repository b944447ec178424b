"""Whether `kapacitor-ctl status` tells the truth: asked at every member all the time, compared with what was really done."""
import threading
import time

from members import DARK, FULL, Cluster, Member

from .receiver import Receiver

GRACE = 12.0        # seconds that a cluster has to notice a change


class Watch(threading.Thread):
    def __init__(self, cluster: Cluster, endpoint: Receiver, is_balanced: bool) -> None:
        super().__init__(daemon=True)
        self.cluster, self.endpoint, self.is_balanced = cluster, endpoint, is_balanced
        self.asked, self.untrue = 0, []
        self.began = time.monotonic()
        self.changed = self.began       # when something was last done to the cluster; infinite while it is
        self.start()

    def troubled(self, viewer: Member) -> dict[str, str]:
        """What a member has to know of. That the disk of another one is full is not among it."""
        troubles = {m.name: m.trouble for m in self.cluster.members if m.trouble and (m is viewer or m.trouble != FULL)}
        parted = [m.name for m in self.cluster.members if m.network.parted(viewer.name, m.name)]
        troubles |= {name: 'cut off' for name in parted}
        if parted and len(parted) == len(self.cluster.members) - 1:
            troubles[viewer.name] = 'cut off'
        return troubles | ({} if self.endpoint.mode.startswith(('ok', 'slow')) else {'endpoint': self.endpoint.mode})

    def run(self) -> None:
        while True:
            time.sleep(2)
            for member in list(self.cluster.members):
                changed = self.changed
                if time.monotonic() - changed > GRACE and member.trouble in ('', FULL, DARK):
                    done = member.run('kapacitor-ctl', 'status')
                    if self.changed == changed:
                        self.compare(member, done.returncode, done.stdout)

    def compare(self, member: Member, code: int, text: str) -> None:
        troubles = self.troubled(member)
        problems = [line.partition(': ')[2] for line in text.splitlines() if line.startswith('Problem: ')]
        others = [name for name in troubles if name not in ('endpoint', member.name)]
        members = self.cluster.members
        may_be_named = [m.name for m in members if m.trouble] + others
        if self.is_balanced and 2 * len(others) > len(members):  # A minority refuses the balancer's writes.
            may_be_named.append('[DataStopped]')
        # `status` includes the problems of the members that it reaches, and so a link that is down between two of them.
        may_be_named += [a.name for a in members for b in members if member not in (a, b) and b.name not in others
                         and a.network.parted(a.name, b.name)]
        said = ''
        if troubles and code == 0:
            said = 'all is well'
        elif not all(any(name in problem for problem in problems) for name in others):
            said = f'only {problems}'
        elif not set(troubles) - set(others):       # then each problem has to be about one of the others
            said = '; '.join(problem for problem in problems if not any(name in problem for name in may_be_named))
        self.asked += 1
        if said:
            really = ', '.join(f'{name} is {what}' for name, what in troubles.items()) or 'all is well'
            self.untrue.append(f'at {time.monotonic() - self.began:.0f} s {member.name} says: {said}. In truth: {really}')
