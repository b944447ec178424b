/* Writes the terms of a filter, such as host=db-1, and the URL of the form for a new silence. Only the server reads filters. */
import { type AlertRow, isIncidentRow, type Level } from '../api/types'
import { escapeRegex } from '../lib/regex'
import { route } from '../lib/router'

/* These names mean a property of the alert. A tag with such a name is written as in "tag.topic". */
const RESERVED_NAMES = ['topic', 'event', 'task', 'level', 'severity', 'alertname', 'no-data']
export const escapeTagName = (tag: string): string => (RESERVED_NAMES.includes(tag) ? `tag.${tag}` : tag)

/* Returns a term, with quotes if its value needs them. */
export const formatTerm = (name: string, op: string, value: string): string =>
  name + op + (/^$|^[~'=/]|[\s"\\,}]/.test(value) ? `"${value.replace(/["\\]/g, '\\$&')}"` : value)

/* Returns the term that accepts, or with the operator != excludes, just this value. Wildcards can be escaped only in a regular expression. */
export const formatExactTerm = (name: string, op: string, value: string): string =>
  /[*?]/.test(value) ? formatTerm(name, `${op[0]}~`, escapeRegex(value)) : formatTerm(name, op, value)

export const formatFilterTerm = (tag: string, value: string): string => formatExactTerm(escapeTagName(tag), '=', value)

export const ASCENDING_LEVELS: Level[] = ['INFO', 'WARNING', 'CRITICAL']

const MAX_TAGS = 12 // More tags would make the form unreadable and its URL too long.

/* Returns a filter for rows that stand for too many alerts to name: what they have in common, within the filter of their list. */
function buildCommonFilter([first, ...others]: AlertRow[]): string {
  const tags = Object.entries(first?.tags ?? {}).filter(([tag, value]) => others.every((alert) => alert.tags?.[tag] === value))
  const terms = tags.length <= MAX_TAGS ? tags.map(([tag, value]) => formatFilterTerm(tag, value)) : []
  if (first?.task && others.every((alert) => alert.task === first.task)) terms.push(formatExactTerm('task', '=', first.task))
  return [...new Set([...terms, route.value.query.get('filter') ?? ''])].join(' ').trim()
}

/* Returns the URL of the form that silences the rows. Each pair of the parameters `from` and `about` has the topic and ID of one alert.
 * For a single alert, `wider` offers all alerts about its subject, such as its host. */
export function getNewSilenceUrl(rows: AlertRow[]): string {
  const worst = Math.max(...rows.map((alert) => ASCENDING_LEVELS.indexOf(alert.level)))
  const hasIncident = rows.some(isIncidentRow)
  const levels = (hasIncident && route.value.query.get('level')) || ASCENDING_LEVELS.slice(0, worst + 1).join(',')
  const query = new URLSearchParams({ level: levels.toLowerCase() })
  if (hasIncident) return `/silences/new?${query}&${new URLSearchParams({ filter: buildCommonFilter(rows) })}`
  for (const alert of rows) {
    query.append('from', alert.topic)
    query.append('about', alert.id)
  }
  const { name, subject } = (rows.length === 1 && rows[0]?.identity) || {}
  if (name && name !== rows[0]?.id) query.set('called', name)
  if (subject) query.set('wider', formatFilterTerm(subject.tag, subject.value))
  return `/silences/new?${query}`
}
