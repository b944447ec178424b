/* The names of alerts as people read them. A Prometheus alert has an ID such as HighLatency{instance="api-1",job="api"}. */

import { type AlertRow, isMany } from '../api/types'
import { nameMembers, shortenProblem } from '../cluster/member_names'

const LABELLED_ID = /^([^{]+)\{(?:[^=]+=".*|\})$/s
/* The labels that say where a problem is, the most telling one first. */
export const PLACE_LABELS = ['pod', 'instance', 'host', 'member', 'service', 'job']

/* Returns undefined for an ID without labels. */
export const readAlertname = (id: string): string | undefined => LABELLED_ID.exec(id)?.[1]

const findPlaceLabel = (e: AlertRow): string => PLACE_LABELS.find((label) => e.tags?.[label]) ?? ''

/* The ID is empty if it consists of a tag that the data lack. */
export const nameRow = (e: AlertRow): string =>
  (isMany(e) && e.incident?.name) || nameMembers(e.title) || readAlertname(e.id) || e.id || `${e.task} (no ID)`

const isLabelled = (e: AlertRow): boolean => !isMany(e) && !e.title && !!readAlertname(e.id)

/* The name of an alert that stands alone, such as "HighLatency on api-1". */
export function alertName(e: AlertRow): string {
  const place = isLabelled(e) && e.tags?.[findPlaceLabel(e)]
  return nameRow(e) + (place ? ` on ${place}` : '')
}

export const summarize = (e: AlertRow): string => (e.summary ? shortenProblem(e.summary) : e.message === e.id ? '' : e.message)

/* Returns '' for an alert that another program has posted. */
export const taskOf = (e: AlertRow): string => (e.node === 'posted' ? '' : (e.task ?? ''))

/* Returns for each row the values that tell it from its neighbours: the labels in which alerts of the same name differ, and its place.
 * The ID of a script's alert has such values already, but may lack the task. */
export function listDistinctions(rows: AlertRow[]): string[][] {
  const byName = new Map<string, { first: AlertRow; differing: Set<string> }>()
  for (const e of rows.filter(isLabelled)) {
    const known = byName.get(nameRow(e)) ?? { first: e, differing: new Set<string>() }
    byName.set(nameRow(e), known)
    for (const label in { ...known.first.tags, ...e.tags })
      if (label !== 'severity' && known.first.tags?.[label] !== e.tags?.[label]) known.differing.add(label)
  }
  return rows.map((e) => {
    if (!isLabelled(e)) return isMany(e) || nameRow(e).includes(taskOf(e)) ? [] : [taskOf(e)]
    const differing = [...(byName.get(nameRow(e))?.differing ?? [])]
    const place = findPlaceLabel(e)
    return [...new Set(differing.includes(place) ? [place, ...differing] : [...differing, place])].flatMap((label) => e.tags?.[label] || [])
  })
}
