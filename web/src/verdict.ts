import { count, LEVELS, number } from './format'
import type { AlertList, AlertRow } from './types'

/* "3 critical alerts, 2 not acknowledged": counts rows, or alerts if there are more rows than shown. */
export function verdict({ events, total, counts }: Pick<AlertList, 'events' | 'total' | 'counts'>, isPart = false): string {
  const rows = (state: AlertRow['state'], level: (typeof LEVELS)[number]): number =>
    total > events.length ? counts[state][level] : events.filter((e) => e.state === state && e.level === level).length
  const level = LEVELS.find((l) => rows('free', l) + rows('taken', l))
  if (!level) return isPart ? 'No open alert fits' : 'Nothing is wrong'
  const free = rows('free', level)
  const all = free + rows('taken', level)
  const what = { CRITICAL: 'critical alert', WARNING: 'warning', INFO: 'notice' }[level]
  const who = !free ? 'acknowledged' : `${free === all ? '' : `${number(free)} `}not acknowledged`
  return `${count(all, what)}, ${who}`
}
