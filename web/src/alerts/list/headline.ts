/* Puts the server's counts into words. The console never counts rows, because a row may be an incident of many alerts. */

import type { AlertList, Incident } from '../../api/types'
import { count, LEVELS, number } from '../../lib/format'

type Counts = AlertList['counts']

/* Returns the number of open alerts of a level that are not silenced. */
export const countOpen = (counts: Counts | undefined, level: (typeof LEVELS)[number]): number =>
  counts ? counts.free[level] + counts.taken[level] : 0

/* Returns a headline about the highest level, such as "3 critical alerts, 2 not acknowledged". */
export function verdict(counts: Counts, isFiltered = false): string {
  const level = LEVELS.find((l) => countOpen(counts, l))
  if (!level) return isFiltered ? 'No open alert matches' : 'Nothing is wrong'
  const free = counts.free[level]
  const all = countOpen(counts, level)
  const what = { CRITICAL: 'critical alert', WARNING: 'warning', INFO: 'notice' }[level]
  const who = !free ? 'acknowledged' : `${free === all ? '' : `${number(free)} `}not acknowledged`
  return `${count(all, what)}, ${who}`
}

/* Returns "1 of 11 acknowledged" for a partly acknowledged incident, and otherwise ''. Silenced alerts need no acknowledgement. */
export const describeShare = ({ open, acknowledged, silenced }: Pick<Incident, 'open' | 'acknowledged' | 'silenced'>): string =>
  acknowledged && acknowledged < open - silenced ? `${number(acknowledged)} of ${number(open - silenced)} acknowledged` : ''
