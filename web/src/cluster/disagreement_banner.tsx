/* The head of a screen when another member sees something else: both views. */

import { useMembers } from '../api/client'
import type { Member } from '../api/types'
import { count, LEVELS } from '../lib/format'
import { at } from '../lib/router'
import { list, nameOf } from './member_names'
import type { Views } from './use_disagreement'

const WORDS = { CRITICAL: 'critical alert', WARNING: 'warning', INFO: 'notice' }

function sees(m: Member): string {
  const open = LEVELS.filter((l) => m.open?.[l]).map((l) => count(m.open?.[l] ?? 0, WORDS[l]))
  return !m.open ? '' : open.length ? `${list(open)} open, ` : 'no open alert, '
}

export function Disagreement({ views: { own, other } }: { views: Views }) {
  const all = useMembers() ?? []
  const reaches = (m: Member): string => {
    const names = all.filter((o) => o.id !== m.id && m.reaches?.includes(o.id)).map(nameOf)
    return names.length ? `reaches ${list(names)}` : 'reaches nobody else'
  }
  return (
    <div class="pad" role="alert">
      <h1 class="bad">{nameOf(other)} does not agree</h1>
      <dl class="views">
        {[own, other].map((m) => (
          <div key={m.id}>
            <dt>{nameOf(m)}</dt>
            <dd>
              {sees(m)}
              {reaches(m)} {m === other && <a href={at(other['api-address'] ?? '')}>See it there</a>}
            </dd>
          </div>
        ))}
      </dl>
    </div>
  )
}
