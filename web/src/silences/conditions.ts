/* Converts between the terms that people type (terms.ts) and the conditions of a silence. */

import { formatAlertId } from '../alerts/history_texts'
import type { Matcher, Silence } from '../api/types'
import { escapeGlob, escapeRegex, escapeTagName, TAG_PREFIX, type Term } from './terms'

export const parseTerm = (text: string): Term | undefined => {
  const match = /^\s*([^=!\s]+)\s*(=~|!~|!=|=)\s*"?(.*?)"?\s*$/.exec(text)
  return match ? { name: match[1] as string, op: match[2] as '=', value: match[3] as string } : undefined
}

const globToRegex = (glob: string): string =>
  glob.replace(/\\(.)|[.*+?^${}()|[\]\\]/g, (char, escaped) =>
    escaped ? escapeRegex(escaped) : char === '*' ? '.*' : char === '?' ? '.' : escapeRegex(char)
  )

/* Matchers refer to the properties of an alert by these label names. */
const MATCHER_LABELS: Record<string, string> = { event: 'kapacitor_id', topic: 'kapacitor_topic', task: 'alertname' }

/* The label `severity` of a script's alert is its level, so such a term must not become a condition on a tag. */
const isAboutLevel = (name: string, value: string): boolean => name === 'severity' && ['info', 'warning', 'critical'].includes(value)

/* The first term with "=" for the topic, the event or a tag becomes a glob. All other terms become matchers, as in Alertmanager. */
export function termsToConditions(terms: Term[]): Pick<Silence, 'topic' | 'event' | 'tags' | 'matchers'> {
  const patterns: { topic?: string; event?: string } = {}
  const tags: Record<string, string> = {}
  const matchers: Matcher[] = []
  for (const { name, op, value } of terms) {
    const isTopicOrEvent = name === 'topic' || name === 'event'
    const [target, key] = isTopicOrEvent ? [patterns, name] : [tags, name.startsWith(TAG_PREFIX) ? name.slice(TAG_PREFIX.length) : name]
    if (op === '=' && value && name !== 'task' && !isAboutLevel(name, value) && !(key in target)) {
      Object.assign(target, { [key]: value })
      continue
    }
    const regex = op[1] === '~' || /[*?[\\]/.test(value)
    matchers.push({
      name: MATCHER_LABELS[name] ?? name,
      value: op[1] === '~' || !regex ? value : globToRegex(value),
      isRegex: regex,
      isEqual: op[0] === '='
    })
  }
  return { ...patterns, ...(Object.keys(tags).length ? { tags } : {}), ...(matchers.length ? { matchers } : {}) }
}

/* These query parameters hold the other fields of the form for a new silence. Every other parameter is a term. */
const FORM_PARAMETERS = ['level', 'for', 'why', 'about', 'from', 'called', 'wider', 'as']

/* Decodes the terms that appendTermsToQuery() has put into a URL. */
export const readTermsFromQuery = (query: URLSearchParams): Term[] =>
  [...query]
    .filter(([name]) => !FORM_PARAMETERS.includes(name))
    .map(([name, value]) => {
      const [isNegated, regex] = [name.endsWith('!'), value.startsWith('~')]
      return {
        name: isNegated ? name.slice(0, -1) : name,
        op: regex ? (isNegated ? '!~' : '=~') : isNegated ? '!=' : '=',
        value: regex ? value.slice(1) : value
      }
    })

const MAX_NAMES = 3

const unescapePattern = (text: string): string => text.replace(/\\(.)/g, '$1')

/* Returns the IDs of the alerts if the silence names single alerts and has no other condition but their topic. Otherwise it returns []. */
function listSelectedIds({ event, tags = {}, matchers = [], alerts = [], topic }: Silence): string[] {
  const [matcher] = matchers
  if (Object.keys(tags).length || matchers.length + (event ? 1 : 0) > 1) return []
  if (event) return /^(?:\\.|[^*?[\\])+$/.test(event) ? [unescapePattern(event)] : []
  if (!matcher) return topic ? [] : alerts.map((alert) => alert.event)
  const isListOfIds =
    matcher.name === MATCHER_LABELS.event &&
    matcher.isRegex &&
    matcher.isEqual !== false &&
    /^(?:\\\W|[^\\.*+?^$()[\]{}])+$/.test(matcher.value)
  return isListOfIds ? (matcher.value.match(/(?:\\.|[^\\|])+/g) ?? []).map(unescapePattern) : []
}

/* Returns the names of the alerts that a silence selects, or else its conditions as the terms that a user would type. */
export function describeSilence(silence: Silence): string {
  const ids = listSelectedIds(silence)
  if (ids.length) {
    // The server knows only the names of open alerts.
    const shownIds = ids.slice(0, MAX_NAMES)
    const names = silence['alert-names']?.length === shownIds.length ? silence['alert-names'] : shownIds.map(formatAlertId)
    return [...names, ...(ids.length > MAX_NAMES ? [`${ids.length - MAX_NAMES} more`] : [])].join(', ')
  }
  return silence.terms?.length === 0 ? 'everything' : (silence.terms ?? []).join(', ')
}

/* Reads the terms of a link that was made for Alertmanager, such as #/silences/new?filter={alertname="Down", job=~"db.*"}. */
export function readAlertmanagerFilter(hash: string): Term[] {
  const filter = new URLSearchParams(hash.slice(hash.indexOf('?'))).get('filter') ?? ''
  const matchers = [...filter.matchAll(/([^\s{,=!]+)\s*(=~|!~|!=|=)\s*(?:"((?:\\.|[^"\\])*)"|([^,}]*))/g)]
  return matchers.map(([, label = '', op = '=', quoted, bare = '']) => {
    const value = quoted?.replace(/\\(["\\])/g, '$1') ?? bare.trim()
    return {
      name: label === 'alertname' ? 'task' : escapeTagName(label),
      op: op as Term['op'],
      value: op[1] === '~' ? value : escapeGlob(value)
    }
  })
}
