import type { Member } from '../api/types'

/* What both see differently, to be compared with what it was; '' where they agree. */
export function difference(own: Member, other: Member): string {
  if (!own.reaches || !other.reaches) return '' // an older version, or it does not say
  const seen = (m: Member): string => [m.id, ...(m.reaches ?? [])].sort().join()
  if (seen(own) !== seen(other)) return `${seen(own)} ${seen(other)}`
  const open = (m: Member): string => JSON.stringify(m.open)
  return open(own) === open(other) ? '' : `${open(own)} ${open(other)}`
}
