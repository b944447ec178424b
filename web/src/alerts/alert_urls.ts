/* The keys and URLs that identify an alert or an incident. */

import { type AlertRow, isIncidentRow } from '../api/types'
import { buildPath, route } from '../lib/router'
import { getTaskId } from './alert_names'

export const getRowKey = (alert: AlertRow): string => (isIncidentRow(alert) && alert.incident?.id) || `${alert.topic}/${alert.id}`
/* Returns the query of the current URL with only what narrows the list of alerts. Links keep it, because it also limits the actions. */
export function getScopeSearch(extra: Record<string, string> = {}): string {
  const scope = [...route.value.query].filter(([name]) => ['filter', 'level', 'state'].includes(name))
  return `?${new URLSearchParams([...scope, ...Object.entries(extra)])}`.replace(/^\?$/, '')
}

/* Returns the console's URL for a row. The query parameter `fold` holds the ID of the incident to open. */
export const getAlertUrl = (alert: AlertRow, search = ''): string =>
  isIncidentRow(alert) ? `/${getScopeSearch({ fold: getRowKey(alert) })}` : buildPath('alerts', alert.topic, alert.id) + search

/* Returns the API path that explains why an alert fired. It names the node, because two alert nodes of a task may use the same event ID. */
export const getExplanationPath = (alert: AlertRow): string =>
  `${buildPath('explain', getTaskId(alert))}?${new URLSearchParams({ event: alert.id, node: alert.node ?? '' })}`
