/* A term is one condition of a silence as users type it, such as host=db-*, host!=db-1 or host=~"db-[12]". This file builds the terms
 * for given alerts, and puts them into the URL of the form for a new silence. */
import { type AlertRow, isIncidentRow, type Level } from '../api/types'

export interface Term {
  name: string
  op: '=' | '!=' | '=~' | '!~'
  value: string
}

export const formatTerm = (term: Term): string => term.name + term.op + term.value

/* These names mean a property of the alert or a parameter of the form. A tag with such a name is written as in "tag.topic". */
const RESERVED_NAMES = [
  'topic',
  'event',
  'task',
  'level',
  'id',
  'severity',
  'alertname',
  'for',
  'why',
  'about',
  'from',
  'called',
  'wider',
  'as'
]
export const TAG_PREFIX = 'tag.'
export const escapeTagName = (tag: string): string => (RESERVED_NAMES.includes(tag) ? TAG_PREFIX + tag : tag)

/* Returns tag=value for the filter of a list, with quotes if the value needs them. */
export const formatFilterTerm = (tag: string, value: string): string =>
  `${escapeTagName(tag)}=${/^~|[\s"\\]/.test(value) ? `"${value.replace(/["\\]/g, '\\$&')}"` : value}`

/* Escapes a value so that a glob matches only that value. */
export const escapeGlob = (text: string): string => text.replace(/^~|[*?[\\]/g, '\\$&')
export const escapeRegex = (text: string): string => text.replace(/[.*+?^${}()|[\]\\]/g, '\\$&')

/* Encodes terms as query parameters. A negation adds "!" to the name, and a regular expression puts "~" before the value. */
export function appendTermsToQuery(query: URLSearchParams, terms: Term[]): void {
  for (const { name, op, value } of terms) query.append(name + (op[0] === '!' ? '!' : ''), (op[1] === '~' ? '~' : '') + value)
}

const MAX_TAGS = 12 // More tags would make the form unreadable and its URL too long.

/* Returns terms that match all of the rows, and as few other alerts as possible. */
export function buildTermsForRows(rows: AlertRow[]): Term[] {
  const [first, ...others] = rows
  if (!first) return []
  const commonTags = Object.entries(first.tags ?? {}).filter(([k, v]) => others.every((alert) => alert.tags?.[k] === v))
  const usedTags = commonTags.length <= MAX_TAGS ? commonTags : []
  const terms: Term[] = usedTags.map(([tag, value]) => ({ name: escapeTagName(tag), op: '=', value: escapeGlob(value) }))
  if (others.length && !rows.some(isIncidentRow))
    return [{ name: 'event', op: '=~', value: rows.map((alert) => escapeRegex(alert.id)).join('|') }]
  if (isIncidentRow(first) && first.task) terms.push({ name: 'task', op: '=', value: first.task })
  return terms.length ? terms : buildTermsForAlert(first.topic, first.id)
}

export const listLevelsUpToWorst = (rows: AlertRow[]): Level[] => {
  const all: Level[] = ['INFO', 'WARNING', 'CRITICAL']
  return all.slice(0, Math.max(...rows.map((alert) => all.indexOf(alert.level))) + 1)
}

/* Returns terms that match exactly one alert. They include the topic, because another task may use the same event ID. */
export const buildTermsForAlert = (topic: string, id: string): Term[] => [
  { name: 'topic', op: '=', value: escapeGlob(topic) },
  { name: 'event', op: '=', value: escapeGlob(id) }
]

/* Returns the URL of the form that silences the rows. For a single alert, the parameter `wider` offers all alerts about its
 * subject, such as its host. */
export function getNewSilenceUrl(rows: AlertRow[]): string {
  const query = new URLSearchParams()
  const [first] = rows
  const singleAlert = rows.length === 1 && first && !isIncidentRow(first) ? first : undefined
  const terms = buildTermsForRows(rows)
  appendTermsToQuery(query, singleAlert ? buildTermsForAlert(singleAlert.topic, singleAlert.id) : terms)
  query.set('level', listLevelsUpToWorst(rows).join(',').toLowerCase())
  if (singleAlert) {
    const { name, subject } = singleAlert.identity ?? {}
    query.set('about', singleAlert.id)
    query.set('from', singleAlert.topic)
    if (name && name !== singleAlert.id) query.set('called', name)
    if (subject) query.set('wider', formatTerm({ name: escapeTagName(subject.tag), op: '=', value: escapeGlob(subject.value) }))
  }
  return `/silences/new?${query}`
}
