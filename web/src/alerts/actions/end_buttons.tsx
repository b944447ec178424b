/* The buttons for data that will not come back: they end an alert or the alerts of an incident, or retire a host. */

import { askForAuthor } from '../../account/author'
import { request } from '../../api/client'
import { mayChange } from '../../api/session'
import { type AlertRow, isIncidentRow } from '../../api/types'
import type { useAction } from '../../api/use_action'
import { Button } from '../../components/button'
import { confirmAction } from '../../components/prompt'
import { showMessage } from '../../components/toast'
import { getAlertName } from '../alert_names'
import { buildAlertSelector } from './acknowledge'

async function endAlerts(alert: AlertRow): Promise<void> {
  const by = await askForAuthor()
  const effect =
    'Handlers receive a recovery. If the problem lasts, its next point opens the alert again. A host that sends no data is retired.'
  if (!by || !(await confirmAction(`End ${getAlertName(alert)}`, effect))) return
  await request('POST', '/alerts/end', { ...buildAlertSelector(alert), ...by })
  showMessage(`You ended ${getAlertName(alert)}.`)
}

async function retireHost(host: string): Promise<void> {
  const by = await askForAuthor()
  const effect = 'Its alerts end, and no rule reports it as missing. It is watched again if it writes more than 10 minutes from now.'
  if (!by || !(await confirmAction(`Retire ${host}`, effect))) return
  await request('POST', '/alerts/retire', { hosts: [host], ...by })
  showMessage(`You retired ${host}.`)
}

export function EndButtons({ alert, runAction }: { alert: AlertRow; runAction: ReturnType<typeof useAction>[0] }) {
  const host = isIncidentRow(alert) ? undefined : alert.tags?.host
  if (!mayChange()) return null
  return (
    <>
      <Button label="End…" onClick={() => runAction(() => endAlerts(alert))} />
      {host && <Button label="Retire…" onClick={() => runAction(() => retireHost(host))} />}
    </>
  )
}
