/* The buttons for data that will not come back: they end an alert or the alerts of an incident, or retire a host. */

import { call, mayChange } from '../../api/client'
import { type AlertRow, isMany } from '../../api/types'
import { Button, say, type useAction } from '../../components/button'
import { confirm } from '../../components/prompt'
import { alertName } from '../alert_names'
import { author, named } from './acknowledge'

async function endAlerts(e: AlertRow): Promise<void> {
  const by = await author()
  const effect =
    'Handlers receive a recovery. If the problem lasts, its next point opens the alert again. A host that sends no data is retired.'
  if (!by || !(await confirm(`End ${alertName(e)}`, effect))) return
  await call('POST', '/alerts/end', { ...named(e), ...by })
  say(`You ended ${alertName(e)}.`)
}

async function retireHost(host: string): Promise<void> {
  const by = await author()
  const effect = 'Its alerts end, and no rule reports it as missing. It is watched again if it writes more than 10 minutes from now.'
  if (!by || !(await confirm(`Retire ${host}`, effect))) return
  await call('POST', '/alerts/retire', { hosts: [host], ...by })
  say(`You retired ${host}.`)
}

export function End({ e, act }: { e: AlertRow; act: ReturnType<typeof useAction>[0] }) {
  const host = isMany(e) ? undefined : e.tags?.host
  if (!mayChange()) return null
  return (
    <>
      <Button label="End…" act={() => act(() => endAlerts(e))} />
      {host && <Button label="Retire…" act={() => act(() => retireHost(host))} />}
    </>
  )
}
