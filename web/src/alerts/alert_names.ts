/* The names of alerts as people read them. A Prometheus alert has an ID such as HighLatency{instance="api-1",job="api"}. */

import { type AlertRow, isIncidentRow } from '../api/types'
import { replaceMemberAddresses, shortenProblem } from '../cluster/member_names'

/* Matches NAME{LABELS}, and captures the name. */
const LABELLED_ID = /^([^{]+)\{(?:[^=]+=".*|\})$/s
/* These labels say where a problem is. The most specific one comes first. */
export const PLACE_LABELS = ['pod', 'instance', 'host', 'member', 'service', 'job']

/* Returns the NAME of an ID of the form NAME{LABELS}, or undefined for any other ID. */
export const readAlertname = (id: string): string | undefined => LABELLED_ID.exec(id)?.[1]

const findPlaceLabel = (alert: AlertRow): string => PLACE_LABELS.find((label) => alert.tags?.[label]) ?? ''

/* Returns the title of an alert or incident in a list. An alert's ID can be empty, if its template uses a tag that the data lack. */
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
  alert.summary ? shortenProblem(alert.summary) : alert.message === alert.id || alert.message === alert.title ? '' : alert.message

/* Returns the ID of the task that raised the alert, or '' if another program, such as Prometheus, has posted the alert. */
export const getTaskId = (alert: AlertRow): string => (alert.node === 'posted' ? '' : (alert.task ?? ''))

/* Returns, for each row, the texts to show beside its title so that similar rows can be told apart. A Prometheus alert gets the values
 * of its place label and of the labels in which alerts of its name differ. Any other alert gets its task ID, unless the title contains
 * that ID. */
export function listDistinguishingValues(rows: AlertRow[]): string[][] {
  const byName = new Map<string, { first: AlertRow; differing: Set<string> }>()
  for (const alert of rows.filter(isPrometheusAlert)) {
    const group = byName.get(getRowTitle(alert)) ?? { first: alert, differing: new Set<string>() }
    byName.set(getRowTitle(alert), group)
    for (const label in { ...group.first.tags, ...alert.tags })
      if (label !== 'severity' && group.first.tags?.[label] !== alert.tags?.[label]) group.differing.add(label)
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
