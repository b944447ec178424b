/* Do all members see the same? During a partition each continues with its own data; a browser that reaches both sides can compare them. */
import { useEffect, useRef, useState } from 'preact/hooks'
import { API, refresh, useMembers } from '../api/client'
import type { Member } from '../api/types'
import { difference } from './compare_members'

const HELD_MS = 6000 // they may differ for this long: changes are being sent

/* A member that the one asked does not reach, asked by the browser itself. */
async function ask(m: Member): Promise<Member | undefined> {
  try {
    const answer = await fetch(`${location.protocol}//${m['api-address']}${API}/cluster/figures`, {
      credentials: 'omit',
      signal: AbortSignal.timeout(3000)
    })
    const all = answer.ok ? ((await answer.json()) as { members: Member[] }).members : []
    return all.find((o) => o.asked) ?? { ...m, reaches: [] } // it runs, and returns no figures to this browser
  } catch {
    return undefined
  }
}

export interface Views {
  own: Member
  other: Member
}

/* Nothing: they agree, as far as can be seen from here. */
export function useViews(): Views | undefined {
  const members = useMembers(10_000)
  const since = useRef(new Map<string, { what: string; at: number }>())
  const [views, setViews] = useState<Views>()
  useEffect(() => {
    const own = members?.find((m) => m.asked)
    if (!members || !own) return
    let over = false
    let again = 0
    const compare = async () => {
      const others = await Promise.all(members.filter((m) => m !== own).map((m) => (m.answers ? m : m['api-address'] ? ask(m) : undefined)))
      if (over) return
      const differing = others.filter((other): other is Member => {
        const what = other ? difference(own, other) : ''
        const id = other?.id ?? ''
        const before = since.current.get(id)
        if (!what) since.current.delete(id)
        else if (before?.what !== what) since.current.set(id, { what, at: Date.now() })
        return !!what && before?.what === what && Date.now() - before.at >= HELD_MS
      })
      setViews(differing[0] && { own, other: differing[0] })
      if (since.current.size) again = setTimeout(() => refresh('members'), HELD_MS)
    }
    compare()
    return () => {
      over = true
      clearTimeout(again)
    }
  }, [members])
  return views
}
