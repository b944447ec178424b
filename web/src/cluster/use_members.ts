/* The hook that provides the members of the cluster with their statistics. */

import type { Member } from '../api/types'
import { useResponse } from '../api/use_response'
import { rememberMembers } from './member_names'

/* Returns the members of the cluster, or undefined while they load. An interval of 0 fetches nothing. */
export const useMembers = (intervalMs = 60_000): Member[] | undefined =>
  rememberMembers(useResponse<{ members: Member[] }>(intervalMs ? '/cluster/figures' : '', 'members', intervalMs).value?.members)
