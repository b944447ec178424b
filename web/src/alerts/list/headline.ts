/* Puts the server's counts into words. The console never counts rows, because a row may be an incident of many alerts. */

import type { AlertList, AlertRow, Incident } from '../../api/types'
import { formatNumber, LEVELS, pluralize } from '../../lib/format'

/* The numbers of alerts by state and level. The state `free` means unacknowledged, and `taken` acknowledged. */
type Counts = AlertList['counts']

/* Returns the number of open alerts of a level that are not silenced. */
export const countOpen = (counts: Counts | undefined, level: (typeof LEVELS)[number]): number =>
  counts ? counts.free[level] + counts.taken[level] : 0

/* Returns the number of alerts that the buttons of a row act on: those that pass the list's filter, and have the row's state. */
export function countTargets({ count, incident, state }: AlertRow): number {
  const { open = count, acknowledged = 0, silenced = 0 } = incident ?? {}
  return count === 1 ? 1 : { free: open - acknowledged - silenced, taken: acknowledged, silenced, ended: 0 }[state]
}

/* Names the alerts that the buttons of an incident act on, or returns '' if those are all of its open alerts. */
export function describePartialTargets(alert: AlertRow): string {
  const { count, incident, state, by } = alert
  if (count === 1 || !incident) return ''
  if (state === 'taken') return `the alerts that ${by?.name} has acknowledged`
  if (state !== 'free' || countTargets(alert) === incident.open) return ''
  return `the ${pluralize(countTargets(alert), incident.silenced ? 'unacknowledged, unsilenced alert' : 'unacknowledged alert')}`
}

/* Returns a headline about the highest level, such as "3 critical alerts, 2 not acknowledged". */
export function formatAlertsHeadline(counts: Counts, { isFiltered = false } = {}): string {
  const level = LEVELS.find((l) => countOpen(counts, l))
  if (!level) return isFiltered ? 'No open alert matches' : 'Nothing is wrong'
  const unacknowledged = counts.free[level]
  const total = countOpen(counts, level)
  const noun = { CRITICAL: 'critical alert', WARNING: 'warning', INFO: 'notice' }[level]
  const status = !unacknowledged ? 'acknowledged' : `${unacknowledged === total ? '' : `${formatNumber(unacknowledged)} `}not acknowledged`
  return `${pluralize(total, noun)}, ${status}`
}

/* Returns "1 of 11 acknowledged" for a partly acknowledged incident, and otherwise ''. Silenced alerts need no acknowledgement. */
export const describeAcknowledgedShare = ({
  open,
  acknowledged,
  silenced
}: Pick<Incident, 'open' | 'acknowledged' | 'silenced'>): string =>
  acknowledged && acknowledged < open - silenced ? `${formatNumber(acknowledged)} of ${formatNumber(open - silenced)} acknowledged` : ''
