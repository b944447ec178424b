/* The hook that provides the members of the cluster with their statistics. */

import type { Member } from '../api/types'
import { useResponse } from '../api/use_response'
import { rememberMembers } from './member_names'

/* Returns the members of the cluster, or undefined while they load. An interval of 0 fetches nothing. */
export function useMembers(intervalMs = 60_000): Member[] | undefined {
  const members = useResponse<{ members: Member[] }>(intervalMs ? '/cluster/figures' : '', 'members', intervalMs).value?.members
  rememberMembers(members) // replaceMemberAddresses() needs the list, and cannot call a hook.
  return members
}

/* Returns whether this is the member that serves the page. The API marks it as `asked`. */
export const isServingMember = (member: Member): boolean => !!member.asked
