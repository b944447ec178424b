/* Acknowledges alerts and incidents. The server stores an acknowledgement as a kind of silence, so deleting that silence undoes it. */

import { askForUserName } from '../../account/author'
import { deleteResource, request } from '../../api/client'
import { currentUser } from '../../api/session'
import { type AlertRow, isIncidentRow, type Silence } from '../../api/types'
import { confirmAction } from '../../components/prompt'
import { showMessage } from '../../components/toast'
import { pluralize } from '../../lib/format'
import { buildPath, route } from '../../lib/router'
import { getAlertName } from '../alert_names'
import { getRowKey } from '../alert_urls'

/* Returns the part of a request that selects a row's alerts. For an incident, these are only the alerts that pass the list's filter,
 * and that were open when the row was loaded. */
export function buildAlertSelector(alert: AlertRow) {
  if (!isIncidentRow(alert)) return { alerts: [{ topic: alert.topic, id: alert.id }] }
  const { filter = '', level = '' } = Object.fromEntries(route.value.query)
  const lastOpened = alert.incident?.['last-opened']
  return { incident: getRowKey(alert), filter, level, state: alert.state, 'taken-by': alert.by?.name ?? '', 'last-opened': lastOpened }
}

/* Names the alerts that buildAlertSelector() selects. For an incident it gives their number. */
export const describeTargets = (alert: AlertRow, count: number): string =>
  isIncidentRow(alert) ? `${pluralize(count, 'alert')} of ${getAlertName(alert)}` : getAlertName(alert)

function describeLaterAlerts(): string {
  const { filter, level } = Object.fromEntries(route.value.query)
  return ` Later alerts of the same rule and incident are included${filter || level ? ' if they match the filter' : ''}.`
}

/* Two users can acknowledge an alert at the same moment on different members. The later one wins, so the other gets a message. */
async function warnIfTakenOver(acknowledgements: Silence[], by: string): Promise<void> {
  const first = acknowledgements[0]?.alerts?.[0]
  if (!first) return
  const current = await request<AlertRow>('GET', `/alerts/events${buildPath(first.topic, first.event)}`)
  if (current.by && current.by.name !== by)
    showMessage(`${current.by.name} acknowledged ${getAlertName(current)} at the same moment, and is now responsible for it.`)
}

/* This label marks the test page of the first steps. */
export const TEST_PAGE_LABEL = 'test_page'

/* Acknowledging a test page counts as proof that the person can be reached. The console shows it even if its message was lost. */
const confirmArrival = (): Promise<boolean> =>
  confirmAction('The message has arrived', 'Confirm this only if you have got the test page. If not, check the address under Get started.')

export async function acknowledge(rows: AlertRow[], note?: string): Promise<void> {
  const hasTestPage = rows.some((alert) => alert.tags?.[TEST_PAGE_LABEL] && !alert.by && !isIncidentRow(alert))
  if (!hasTestPage || (await confirmArrival())) await acknowledgeWithoutAsking(rows, note)
}

export async function acknowledgeWithoutAsking(rows: AlertRow[], note?: string): Promise<void> {
  const by = await askForUserName()
  if (!by || !rows.length) return
  const acknowledgements: Silence[] = []
  let [replacesOthers, count] = [false, 0]
  for (const alert of rows) {
    // With 'if-free', the server refuses the request if somebody else has acknowledged the alert since the list was loaded.
    const body = {
      ...buildAlertSelector(alert),
      ...(currentUser.value?.['signed-in'] ? {} : { by }),
      ...(note ? { note } : {}),
      'if-free': !alert.by || alert.by.name === by
    }
    const { silences, replaces, alerts } = await request<{ silences: Silence[]; replaces?: boolean; alerts: number }>(
      'POST',
      '/alerts/take',
      body
    )
    acknowledgements.push(...silences)
    count += alerts
    replacesOthers ||= !!replaces
  }
  const name = rows.length > 1 ? pluralize(count, 'alert') : rows[0] && describeTargets(rows[0], count)
  if (note) return showMessage('Your note is saved.')
  const undo = async () => {
    const wereGone = await Promise.all(acknowledgements.map(({ id }) => deleteResource(`/alerts/silences/${id}`)))
    if (wereGone.every(Boolean)) throw new Error('your acknowledgement has ended, or somebody has taken over.')
  }
  const message = `You acknowledged ${name}.${rows.some(isIncidentRow) ? describeLaterAlerts() : ''}`
  if (replacesOthers) showMessage(`${message} This replaces an acknowledgement or a handover, so it cannot be undone.`)
  else showMessage(message, undo)
  setTimeout(() => warnIfTakenOver(acknowledgements, by).catch(() => {}), 1500)
}

/* Only the user's own acknowledgement is removed, although somebody may have taken over since the screen was loaded. That includes
 * the alerts that have inherited it since. */
export async function unacknowledge(alert: AlertRow): Promise<void> {
  await request('POST', '/alerts/release', { ...buildAlertSelector(alert), 'taken-by': alert.by?.name, 'last-opened': undefined })
  showMessage(`You no longer acknowledge ${getAlertName(alert)}.`)
}
