/* Detects a network partition. Each side of a partition continues with its own data, and a browser that reaches both can compare them. */

import { useEffect, useRef, useState } from 'preact/hooks'
import { API_PATH } from '../api/client'
import type { Member } from '../api/types'
import { refetch } from '../api/use_response'
import { compareMembers } from './compare_members'
import { useMembers } from './use_members'

const GRACE_MS = 6000 // Members may differ for this long while a change is being replicated.

/* Fetches the state of a member that this page's server cannot reach. Returns undefined if the browser cannot reach it either. */
async function fetchMemberDirectly(member: Member): Promise<Member | undefined> {
  try {
    const response = await fetch(`${location.protocol}//${member['api-address']}${API_PATH}/cluster/figures`, {
      credentials: 'omit',
      signal: AbortSignal.timeout(3000)
    })
    const all = response.ok ? ((await response.json()) as { members: Member[] }).members : []
    return all.find((other) => other.asked) ?? { ...member, reaches: [] } // The member runs, but refuses its statistics to this browser.
  } catch {
    return undefined
  }
}

export interface Disagreement {
  own: Member
  other: Member
}

/* Returns this page's member and one that disagrees with it, or undefined if all reachable members agree. */
export function useDisagreement(): Disagreement | undefined {
  const members = useMembers(10_000)
  const differences = useRef(new Map<string, { fingerprint: string; firstSeenAt: number }>())
  const [disagreement, setDisagreement] = useState<Disagreement>()
  useEffect(() => {
    // `asked` marks the member that serves this page, and `answers` those that it reaches.
    const own = members?.find((member) => member.asked)
    if (!members || !own) return
    let isCancelled = false
    let timer = 0
    const compare = async () => {
      const others = await Promise.all(
        members
          .filter((member) => member !== own)
          .map((member) => (member.answers ? member : member['api-address'] ? fetchMemberDirectly(member) : undefined))
      )
      if (isCancelled) return
      const disagreeingMembers = others.filter((other): other is Member => {
        const fingerprint = other ? compareMembers(own, other) : ''
        const id = other?.id ?? ''
        const previousDifference = differences.current.get(id)
        if (!fingerprint) differences.current.delete(id)
        else if (previousDifference?.fingerprint !== fingerprint) differences.current.set(id, { fingerprint, firstSeenAt: Date.now() })
        return !!fingerprint && previousDifference?.fingerprint === fingerprint && Date.now() - previousDifference.firstSeenAt >= GRACE_MS
      })
      setDisagreement(disagreeingMembers[0] && { own, other: disagreeingMembers[0] })
      if (differences.current.size) timer = setTimeout(() => refetch('members'), GRACE_MS)
    }
    compare()
    return () => {
      isCancelled = true
      clearTimeout(timer)
    }
  }, [members])
  return disagreement
}
