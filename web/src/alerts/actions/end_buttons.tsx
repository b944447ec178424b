/* The buttons for data that will not come back: they end an alert or the alerts of an incident, or retire a host or device. */

import { useState } from 'preact/hooks'
import { askForAuthor } from '../../account/author'
import { request } from '../../api/client'
import { mayChange, mayRespond } from '../../api/session'
import { type AlertList, type AlertRow, isIncidentRow, type Schemas } from '../../api/types'
import type { RunAction } from '../../api/use_action'
import { Button } from '../../components/button'
import { confirmAction } from '../../components/prompt'
import { showMessage } from '../../components/toast'
import { describePartialTargets } from '../list/headline'
import { buildAlertSelector, describeTargets } from './acknowledge'
import { RetireDialog } from './retire_dialog'

const MAX_LISTED = 25_000 // The server lists no more alerts in one response.

/* Returns whether a person or a client of Opsgenie's API has raised the alert. No rule will end it, so responders may. */
const wasRaised = (alert: AlertRow): boolean => !isIncidentRow(alert) && (alert.origin === 'page' || alert.origin === 'opsgenie')

function describeConsequences(alert: AlertRow): string {
  if (wasRaised(alert)) return 'Handlers receive a recovery.'
  if (alert.origin === 'heartbeat') return 'Handlers receive a recovery. The heartbeat alerts again after another interval without a ping.'
  return 'Handlers receive a recovery. If the problem lasts, its next point opens the alert again. A host that sends no data is retired.'
}

/* Returns the names of the alerts that a query lists. A confirmation counts and ends these, whatever happens while it is open. */
export async function listAlertsToEnd(query: Record<string, string>, takenBy = ''): Promise<Schemas['AlertName'][]> {
  const { events } = await request<AlertList>('GET', `/alerts/events?${new URLSearchParams({ ...query, limit: `${MAX_LISTED}` })}`)
  const names = events.filter(({ by }) => !takenBy || by?.name === takenBy).map(({ topic, id }) => ({ topic, id }))
  if (!names.length) throw new Error('These alerts have ended or changed meanwhile.')
  return names
}

async function endAlerts(alert: AlertRow): Promise<void> {
  const author = await askForAuthor()
  if (!author) return
  const selector = buildAlertSelector(alert)
  const { incident = '', filter = '', level = '' } = selector
  const names = selector.alerts ?? (await listAlertsToEnd({ incident, filter, level, state: alert.state }, alert.by?.name))
  const part = describePartialTargets(alert)
  const consequences = `${part && `This ends only ${part}. `}${describeConsequences(alert)}`
  if (!(await confirmAction(`End ${describeTargets(alert, names.length)}`, consequences))) return
  const { alerts } = await request<Schemas['AlertCount']>('POST', wasRaised(alert) ? '/alerts/end-raised' : '/alerts/end', {
    ...selector,
    alerts: names,
    'last-opened': undefined,
    ...author
  })
  showMessage(`You ended ${describeTargets(alert, alerts)}.`)
}

export function EndButtons({ alert, runAction }: { alert: AlertRow; runAction: RunAction }) {
  // The retire dialog is open while this state is set. It holds the author under whom the retirement is recorded.
  const [retiringAuthor, setRetiringAuthor] = useState<{ by?: string }>()
  const canRetire = !isIncidentRow(alert) && !alert.origin && Object.values(alert.tags ?? {}).some(Boolean)
  if (!(wasRaised(alert) ? mayRespond() : mayChange())) return null
  return (
    <>
      <Button label="End…" onClick={() => runAction(() => endAlerts(alert))} />
      {canRetire && <Button label="Retire…" onClick={() => askForAuthor().then(setRetiringAuthor)} />}
      {retiringAuthor && <RetireDialog alert={alert} author={retiringAuthor} onClose={() => setRetiringAuthor(undefined)} />}
    </>
  )
}
