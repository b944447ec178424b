/* Compares what two members of a cluster report: which members they reach, and how many alerts are open. */

import type { Member } from '../api/types'

/* Returns '' if the members agree. Otherwise it returns a fingerprint, which stays the same for as long as the difference does. */
export function compareMembers(own: Member, other: Member): string {
  if (!own.reaches || !other.reaches) return '' // An older or unreachable member does not report this.
  // `reaches` has the IDs of the other members that a member can reach.
  const listReachable = (member: Member): string => [member.id, ...(member.reaches ?? [])].sort().join()
  if (listReachable(own) !== listReachable(other)) return `${listReachable(own)} ${listReachable(other)}`
  const listOpenCounts = (member: Member): string => JSON.stringify(member.open)
  return listOpenCounts(own) === listOpenCounts(other) ? '' : `${listOpenCounts(own)} ${listOpenCounts(other)}`
}
