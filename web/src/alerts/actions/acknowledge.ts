/* Acknowledgements, and the name of the user. */

import { call, drop, me, refresh } from '../../api/client'
import { type AlertRow, isMany, type Silence } from '../../api/types'
import { keyOf, say } from '../../components/button'
import { ask } from '../../components/prompt'
import { path, place } from '../../lib/router'
import { keep, kept } from '../../lib/store'
import { alertName } from '../alert_names'

/* The row of an incident stands for what the list shows in it, no more. */
export function named(e: AlertRow) {
  if (!isMany(e)) return { alerts: [{ topic: e.topic, id: e.id }] }
  const { filter = '', level = '' } = Object.fromEntries(place.value.query)
  return { incident: keyOf(e), filter, level, state: e.state, 'taken-by': e.by?.name ?? '' }
}

/* Who is signed in is known; where the server has no users the browser remembers the name. */
export const ownName = (): string | undefined => (me.value?.['signed-in'] ? me.value.name : kept('name'))

export async function myName(): Promise<string | undefined> {
  const name = ownName() || (await ask('Your name', 'It is shown next to your acknowledgements and changes.'))
  if (name && !me.value?.['signed-in']) keep('name', name)
  return name
}

/* Who, for servers without users. Nothing: the question was cancelled. */
export async function author(): Promise<{ by?: string } | undefined> {
  if (me.value?.['signed-in']) return {}
  const by = await myName()
  return by ? { by } : undefined
}

/* At two members two people can take an alert at the same moment: the later one has it. */
async function check(made: Silence[], by: string): Promise<void> {
  const first = made[0]?.alerts?.[0]
  if (!first) return
  const now = await call<AlertRow>('GET', `/alerts/events${path(first.topic, first.event)}`)
  if (now.by && now.by.name !== by) say(`${now.by.name} acknowledged ${alertName(now)} at the same moment, and is now responsible for it.`)
}

export async function take(rows: AlertRow[], note?: string): Promise<void> {
  const by = await myName()
  if (!by || !rows.length) return
  const made: Silence[] = []
  for (const e of rows) {
    const body = { ...named(e), ...(me.value?.['signed-in'] ? {} : { by }), ...(note ? { note } : {}), 'if-free': !e.by }
    try {
      made.push(...(await call<{ silences: Silence[] }>('POST', '/alerts/take', body)).silences)
    } catch (error) {
      refresh() // it shows who was quicker
      throw error
    }
  }
  const name = rows.length > 1 ? 'the marked alerts' : rows[0] && alertName(rows[0])
  if (note) return say('Your note is saved.')
  say(`You acknowledged ${name}.`, () => Promise.all(made.map((s) => drop(`/alerts/silences/${s.id}`))))
  setTimeout(() => check(made, by).catch(() => {}), 1500)
}

export const release = (e: AlertRow): Promise<unknown> => call('POST', '/alerts/release', named(e))
