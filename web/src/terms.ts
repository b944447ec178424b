/* What a silence is for, as people type it: host=db-*, host!=db-1, host=~"db-[12]", event=.., topic=.., task=.. */
import { type AlertRow, isMany, type Level, type Matcher, type Silence } from './types'

export interface Term {
  name: string
  op: '=' | '!=' | '=~' | '!~'
  value: string
}

export const parse = (text: string): Term | undefined => {
  const m = /^\s*([^=!\s]+)\s*(=~|!~|!=|=)\s*"?(.*?)"?\s*$/.exec(text)
  return m ? { name: m[1] as string, op: m[2] as '=', value: m[3] as string } : undefined
}

export const show = (t: Term): string => t.name + t.op + t.value

/* What means the alert's own, or the form's. A tag that has one of these names is "tag.topic". */
const TAKEN = ['topic', 'event', 'task', 'level', 'id', 'severity', 'alertname', 'for', 'why', 'about', 'from', 'wider', 'as']
const TAG = 'tag.'
export const tagName = (tag: string): string => (TAKEN.includes(tag) ? TAG + tag : tag)

/* A term of a list's filter for a tag. */
export const asWord = (tag: string, value: string): string =>
  `${tagName(tag)}=${/^~|[\s"\\]/.test(value) ? `"${value.replace(/["\\]/g, '\\$&')}"` : value}`

/* As it is, where patterns are understood. */
export const literal = (text: string): string => text.replace(/^~|[*?[\\]/g, '\\$&')
const exact = (text: string): string => text.replace(/[.*+?^${}()|[\]\\]/g, '\\$&')
const asRegex = (glob: string): string =>
  glob.replace(/\\(.)|[.*+?^${}()|[\]\\]/g, (c, escaped) => (escaped ? exact(escaped) : c === '*' ? '.*' : c === '?' ? '.' : exact(c)))

const LABELS: Record<string, string> = { event: 'kapacitor_id', topic: 'kapacitor_topic', task: 'alertname' }

/* Topic, event and tags have patterns; all else are conditions on labels. */
export function conditions(terms: Term[]): Pick<Silence, 'topic' | 'event' | 'tags' | 'matchers'> {
  const own: { topic?: string; event?: string } = {}
  const tags: Record<string, string> = {}
  const matchers: Matcher[] = []
  for (const { name, op, value } of terms) {
    const isOwn = name === 'topic' || name === 'event'
    const [of, key] = isOwn ? [own, name] : [tags, name.startsWith(TAG) ? name.slice(TAG.length) : name]
    if (op === '=' && value && name !== 'task' && !(key in of)) {
      Object.assign(of, { [key]: value })
      continue
    }
    const regex = op[1] === '~' || /[*?[\\]/.test(value)
    matchers.push({
      name: LABELS[name] ?? name,
      value: op[1] === '~' || !regex ? value : asRegex(value),
      isRegex: regex,
      isEqual: op[0] === '='
    })
  }
  return { ...own, ...(Object.keys(tags).length ? { tags } : {}), ...(matchers.length ? { matchers } : {}) }
}

/* As the address of the form has them, whose own parameters are taken names. */
export function addTo(query: URLSearchParams, terms: Term[]): void {
  for (const { name, op, value } of terms) query.append(name + (op[0] === '!' ? '!' : ''), (op[1] === '~' ? '~' : '') + value)
}

const OWN = ['level', 'for', 'why', 'about', 'from', 'wider', 'as']

export const termsIn = (query: URLSearchParams): Term[] =>
  [...query]
    .filter(([name]) => !OWN.includes(name))
    .map(([name, value]) => {
      const [not, regex] = [name.endsWith('!'), value.startsWith('~')]
      return {
        name: not ? name.slice(0, -1) : name,
        op: regex ? (not ? '!~' : '=~') : not ? '!=' : '=',
        value: regex ? value.slice(1) : value
      }
    })

/* The other way round, for the list. */
export function describe(s: Silence): string {
  const parts = [
    s.topic && `topic=${s.topic}`,
    s.event && `event=${s.event}`,
    ...Object.entries(s.tags ?? {}).map(([k, v]) => `${tagName(k)}=${v}`)
  ]
  const named = (label: string): string => Object.keys(LABELS).find((own) => LABELS[own] === label) ?? label
  for (const m of s.matchers ?? [])
    parts.push(named(m.name) + (m.isEqual === false ? '!' : '=') + (m.isRegex ? '~' : m.isEqual === false ? '=' : '') + m.value)
  const what = parts.filter(Boolean)
  if (!what.length && s.alerts)
    what.push(...s.alerts.slice(0, 3).map((a) => a.event), s.alerts.length > 3 ? `${s.alerts.length - 3} more` : '')
  return what.filter(Boolean).join(', ') || 'everything'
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
