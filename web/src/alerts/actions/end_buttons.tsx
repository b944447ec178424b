/* The buttons for data that will not come back: they end an alert or the alerts of an incident, or retire a host or device. */

import { useState } from 'preact/hooks'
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
import { RetireDialog } from './retire_dialog'

async function endAlerts(alert: AlertRow): Promise<void> {
  const author = await askForAuthor()
  const consequences =
    'Handlers receive a recovery. If the problem lasts, its next point opens the alert again. A host that sends no data is retired.'
  if (!author || !(await confirmAction(`End ${getAlertName(alert)}`, consequences))) return
  await request('POST', '/alerts/end', { ...buildAlertSelector(alert), ...author })
  showMessage(`You ended ${getAlertName(alert)}.`)
}

export function EndButtons({ alert, runAction }: { alert: AlertRow; runAction: ReturnType<typeof useAction>[0] }) {
  // The retire dialog is open while this state is set. It holds the author under whom the retirement is recorded.
  const [retiringAuthor, setRetiringAuthor] = useState<{ by?: string }>()
  const canRetire = !isIncidentRow(alert) && Object.values(alert.tags ?? {}).some(Boolean)
  if (!mayChange()) return null
  return (
    <>
      <Button label="End…" onClick={() => runAction(() => endAlerts(alert))} />
      {canRetire && <Button label="Retire…" onClick={() => askForAuthor().then(setRetiringAuthor)} />}
      {retiringAuthor && <RetireDialog tags={alert.tags ?? {}} author={retiringAuthor} onClose={() => setRetiringAuthor(undefined)} />}
    </>
  )
}
