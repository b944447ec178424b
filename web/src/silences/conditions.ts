/* Converts between the terms that people type (terms.ts) and the conditions of a silence. */
import { nameId } from '../alerts/history_texts'
import type { Matcher, Silence } from '../api/types'
import { exact, TAG, type Term, tagName } from './terms'

export const parse = (text: string): Term | undefined => {
  const m = /^\s*([^=!\s]+)\s*(=~|!~|!=|=)\s*"?(.*?)"?\s*$/.exec(text)
  return m ? { name: m[1] as string, op: m[2] as '=', value: m[3] as string } : undefined
}

export const asRegex = (glob: string): string =>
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
    what.push(...s.alerts.slice(0, 3).map((a) => nameId(a.event)), s.alerts.length > 3 ? `${s.alerts.length - 3} more` : '')
  return what.filter(Boolean).join(', ') || 'everything'
}
