/* The button that ends an alert, or the alerts of an incident, whose data will not come back. */
import { confirm } from '../ask'
import { alertName, Button, say, type useAction } from '../parts'
import { call, mayChange } from '../server'
import { author, named } from '../take'
import type { AlertRow } from '../types'

async function endAlerts(e: AlertRow): Promise<void> {
  const by = await author()
  const effect = 'Handlers receive a recovery. If the problem lasts, its next point opens the alert again.'
  if (!by || !(await confirm(`End ${alertName(e)}`, effect))) return
  await call('POST', '/alerts/end', { ...named(e), ...by })
  say(`You ended ${alertName(e)}.`)
}

export const End = ({ e, act }: { e: AlertRow; act: ReturnType<typeof useAction>[0] }) =>
  mayChange() ? <Button label="End…" act={() => act(() => endAlerts(e))} /> : null
