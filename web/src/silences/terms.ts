/* What a silence is for, as people type it: host=db-*, host!=db-1, host=~"db-[12]", event=.., topic=.., task=.. */
import { type AlertRow, isMany, type Level } from '../api/types'

export interface Term {
  name: string
  op: '=' | '!=' | '=~' | '!~'
  value: string
}

export const show = (t: Term): string => t.name + t.op + t.value

/* What means the alert's own, or the form's. A tag that has one of these names is "tag.topic". */
const TAKEN = ['topic', 'event', 'task', 'level', 'id', 'severity', 'alertname', 'for', 'why', 'about', 'from', 'wider', 'as']
export const TAG = 'tag.'
export const tagName = (tag: string): string => (TAKEN.includes(tag) ? TAG + tag : tag)

/* A term of a list's filter for a tag. */
export const asWord = (tag: string, value: string): string =>
  `${tagName(tag)}=${/^~|[\s"\\]/.test(value) ? `"${value.replace(/["\\]/g, '\\$&')}"` : value}`

/* As it is, where patterns are understood. */
export const literal = (text: string): string => text.replace(/^~|[*?[\\]/g, '\\$&')
export const exact = (text: string): string => text.replace(/[.*+?^${}()|[\]\\]/g, '\\$&')

/* As the address of the form has them, whose own parameters are taken names. */
export function addTo(query: URLSearchParams, terms: Term[]): void {
  for (const { name, op, value } of terms) query.append(name + (op[0] === '!' ? '!' : ''), (op[1] === '~' ? '~' : '') + value)
}

const MANY = 12 // tags: more are not readable, and the address must contain them

/* What all of these have in common and others do not. */
export function termsOf(rows: AlertRow[]): Term[] {
  const [first, ...others] = rows
  if (!first) return []
  const tags = Object.entries(first.tags ?? {}).filter(([k, v]) => others.every((e) => e.tags?.[k] === v))
  const few = tags.length <= MANY ? tags : []
  const terms: Term[] = few.map(([tag, value]) => ({ name: tagName(tag), op: '=', value: literal(value) }))
  if (others.length && !rows.some(isMany)) return [{ name: 'event', op: '=~', value: rows.map((e) => exact(e.id)).join('|') }]
  if (isMany(first) && first.task) terms.push({ name: 'task', op: '=', value: first.task })
  return terms.length ? terms : termsOfOne(first.topic, first.id)
}

export const upTo = (rows: AlertRow[]): Level[] => {
  const all: Level[] = ['INFO', 'WARNING', 'CRITICAL']
  return all.slice(0, Math.max(...rows.map((e) => all.indexOf(e.level))) + 1)
}

/* This alert and no other: another task may use the same event ID in its own topic. */
export const termsOfOne = (topic: string, id: string): Term[] => [
  { name: 'topic', op: '=', value: literal(topic) },
  { name: 'event', op: '=', value: literal(id) }
]

/* The address of a new silence for these rows. For one alert, `wider` is what the form offers in its place. */
export function silenceFrom(rows: AlertRow[]): string {
  const query = new URLSearchParams()
  const [e] = rows
  const one = rows.length === 1 && e && !isMany(e) ? e : undefined
  const terms = termsOf(rows)
  addTo(query, one ? termsOfOne(one.topic, one.id) : terms)
  query.set('level', upTo(rows).join(',').toLowerCase())
  if (one) {
    const wider = terms.find((t) => t.name === 'host') ?? terms.find((t) => one.id.includes(t.value)) ?? terms[0]
    query.set('about', one.id)
    query.set('from', one.topic)
    if (wider && wider.name !== 'topic') query.set('wider', show(wider))
  }
  return `/silences/new?${query}`
}
