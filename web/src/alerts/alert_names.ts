/* The names of alerts as people read them. A Prometheus alert has an ID such as HighLatency{instance="api-1",job="api"}. */

import { type AlertRow, isIncidentRow } from '../api/types'
import { replaceMemberAddresses, shortenProblem } from '../cluster/member_names'

/* Matches NAME{LABELS}, and captures the name. */
const LABELLED_ID = /^([^{]+)\{(?:[^=]+=".*|\})$/s
/* These labels say where a problem is. The most specific one comes first. */
export const PLACE_LABELS = ['pod', 'instance', 'host', 'member', 'service', 'job']

/* Returns undefined for an ID without labels. */
export const readAlertname = (id: string): string | undefined => LABELLED_ID.exec(id)?.[1]

const findPlaceLabel = (alert: AlertRow): string => PLACE_LABELS.find((label) => alert.tags?.[label]) ?? ''

/* The ID is empty if it consists of a tag that the data lack. */
export const getRowTitle = (alert: AlertRow): string =>
  (isIncidentRow(alert) && alert.incident?.name) ||
  replaceMemberAddresses(alert.title) ||
  readAlertname(alert.id) ||
  alert.id ||
  `${alert.task} (no ID)`

const isPrometheusAlert = (alert: AlertRow): boolean => !isIncidentRow(alert) && !alert.title && !!readAlertname(alert.id)

/* Returns the name of an alert for use outside a list, such as "HighLatency on api-1". */
export function getAlertName(alert: AlertRow): string {
  const place = isPrometheusAlert(alert) && alert.tags?.[findPlaceLabel(alert)]
  return getRowTitle(alert) + (place ? ` on ${place}` : '')
}

export const getAlertSummary = (alert: AlertRow): string =>
  alert.summary ? shortenProblem(alert.summary) : alert.message === alert.id ? '' : alert.message

/* Returns '' for an alert that another program has posted. */
export const getTaskId = (alert: AlertRow): string => (alert.node === 'posted' ? '' : (alert.task ?? ''))

/* Returns for each row the values that distinguish it from the others: the labels in which alerts of the same name differ, and its
 * place. The ID of a script's alert has such values already, but may lack the task. */
export function listDistinguishingValues(rows: AlertRow[]): string[][] {
  const byName = new Map<string, { first: AlertRow; differing: Set<string> }>()
  for (const alert of rows.filter(isPrometheusAlert)) {
    const known = byName.get(getRowTitle(alert)) ?? { first: alert, differing: new Set<string>() }
    byName.set(getRowTitle(alert), known)
    for (const label in { ...known.first.tags, ...alert.tags })
      if (label !== 'severity' && known.first.tags?.[label] !== alert.tags?.[label]) known.differing.add(label)
  }
  return rows.map((alert) => {
    if (!isPrometheusAlert(alert)) return isIncidentRow(alert) || getRowTitle(alert).includes(getTaskId(alert)) ? [] : [getTaskId(alert)]
    const differing = [...(byName.get(getRowTitle(alert))?.differing ?? [])]
    const place = findPlaceLabel(alert)
    return [...new Set(differing.includes(place) ? [place, ...differing] : [...differing, place])].flatMap(
      (label) => alert.tags?.[label] || []
    )
  })
}
