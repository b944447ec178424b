/* Formats the raw alert IDs and notes of history entries and notifications for display. */
import { replaceMemberAddresses } from '../cluster/member_names'

/* Matches NAME{LABELS}, and captures the name. */
const LABELLED_ID = /^([^{]+)\{(?:[^=]+=".*|\})$/s

/* Shortens an ID that has come without the alert's name. It turns HighLatency{env="prod",instance="api-1",severity="page"} into
 * "HighLatency (prod, api-1)", and shortens the default ID of a deadman likewise. Other IDs stay as they are. */
export function formatAlertId(id: string): string {
  const name = LABELLED_ID.exec(id)?.[1]
  if (!name) return id.replace(/^(.+):\w+\d for task '(.+)'$/, '$2 ($1)')
  const values = [...id.slice(name.length).matchAll(/[{,]([^=]+)="((?:\\.|[^"\\])*)"/g)]
    .filter(([, label]) => label !== 'severity')
    .map(([, label, value = '']) => (label === 'member' ? replaceMemberAddresses(value) : value.replace(/\\(["\\])/g, '$1')))
  return values.length ? `${name} (${values.join(', ')})` : name
}

/* Returns the name that the server has sent for the alert with this ID, or else the shortened ID. */
export const formatAlertName = (id: string, name: string | undefined): string =>
  name && name !== id ? replaceMemberAddresses(name) : formatAlertId(id)

/* Quotes the note of an acknowledgement, unless the server has written it for an action link. */
export function quoteNote(note: string): string {
  const link = /^by a link(?: that (.+) was sent)?$/.exec(note)
  return link ? `used the link in a notification${link[1] ? ` to ${link[1]}` : ''}` : `“${note}”`
}

/* Makes a message from the server readable: it removes the UUIDs of silences and acknowledgements, and formats Prometheus alert IDs. */
export const shortenIds = (text: string): string =>
  text.replace(/\b(acknowledgement|silence) [\da-f-]{36}/g, 'the $1').replace(/[\w:]+\{(?:\w+="(?:\\.|[^"\\])*",?)+\}/g, formatAlertId)
