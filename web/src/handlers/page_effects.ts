/* Shows which alerts a change of definitions would stop paging, before it is saved. Changes are definitions by kind and ID, as
 * POST /definitions/plan takes them. Null deletes a definition. */

import { request } from '../api/client'
import { mayChange } from '../api/session'
import type { Responses, Schemas } from '../api/types'
import { confirmAction } from '../components/prompt'

const SHOWN_EFFECTS = 5
const SHOWN_ALERTS = 3

function describeEffect({ message, count, alerts }: Schemas['PageEffect']): string {
  const ids = alerts.slice(0, SHOWN_ALERTS).map((alert) => alert.id)
  return `\n\n${message}.\n${ids.join(', ')}${count > ids.length ? ` and ${count - ids.length} more` : ''}`
}

/* Returns paragraphs to append to a confirmation, or '' if no page is lost. A check that fails must not prevent the change, which may be
 * urgent, so it gives '' too. */
export async function describeLostPages(changes: object): Promise<string> {
  if (!mayChange()) return '' // A responder may create silences, but may not ask for a plan.
  const plan = await request<Responses['planDefinitions']>('POST', '/definitions/plan', changes).catch(() => undefined)
  if (!plan?.lost.length) return ''
  const effects = [...plan.lost, ...plan.gained]
  const rest = effects.length > SHOWN_EFFECTS ? `\n\nFurther alerts are affected in ${effects.length - SHOWN_EFFECTS} other ways.` : ''
  return effects.slice(0, SHOWN_EFFECTS).map(describeEffect).join('') + rest
}

/* Asks for a confirmation if the changes lose a page. Resolves to whether they are to be saved. */
export async function confirmPageEffects(changes: object): Promise<boolean> {
  const lost = await describeLostPages(changes)
  return !lost || confirmAction('Save anyway', `The change was tried on the open alerts and on those of the last weeks.${lost}`)
}
