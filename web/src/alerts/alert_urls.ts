/* The keys and URLs that identify an alert or an incident. */

import { type AlertRow, isIncidentRow } from '../api/types'
import { buildPath, withQuery } from '../lib/router'
import { getTaskId } from './alert_names'

export const getRowKey = (alert: AlertRow): string => (isIncidentRow(alert) && alert.incident?.id) || `${alert.topic}/${alert.id}`
/* Returns the console's URL for a row. The query parameter `fold` holds the ID of the incident to open. */
export const getAlertUrl = (alert: AlertRow, search = ''): string =>
  isIncidentRow(alert) ? withQuery({ fold: getRowKey(alert) }, '/') : buildPath('alerts', alert.topic, alert.id) + search

/* Returns the API path that explains why an alert fired. It names the node, because two alert nodes of a task may use the same event ID. */
export const getExplanationPath = (alert: AlertRow): string =>
  `${buildPath('explain', getTaskId(alert))}?${new URLSearchParams({ event: alert.id, node: alert.node ?? '' })}`
