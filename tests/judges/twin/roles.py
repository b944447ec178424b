"""Follows the members' logs, to record whom each member takes for the leader. That shows the real sides and merges."""
import re
import threading
import time

from members import Member

# Only a line about a member that delivers the alerts names a leader.
NOTICE = re.compile(r'''member delivers the cluster's alerts" service=alert member=(\S+)|joins the alert delivery again|msg="kapacitor starting"''')


class Roles:
    """The times are those of the judge's clock, because a member's own clock may be wrong."""

    def __init__(self, members: list[Member]) -> None:
        self.names = {member.member_id: member.name for member in members}
        self.leaders: list[tuple[float, str, str]] = []     # when, which member, and its leader, or '' while it is in no view
        for member in members:
            threading.Thread(target=self.follow_log, args=(member,), daemon=True).start()

    def follow_log(self, member: Member) -> None:
        with open(member.log, errors='replace') as log:
            unfinished = ''
            while True:
                lines, _, unfinished = (unfinished + log.read()).rpartition('\n')
                for leader_id in NOTICE.findall(lines):
                    self.leaders.append((time.monotonic(), member.name, self.names.get(leader_id, leader_id)))
                time.sleep(0.1)
