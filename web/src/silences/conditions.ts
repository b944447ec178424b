/* Describes the conditions of a silence, and reads those of a new one from a link. */

import { formatAlertId } from '../alerts/history_texts'
import type { Silence } from '../api/types'
import { escapeTagName, formatExactTerm, formatTerm } from './terms'

/* These query parameters are the fields of the form for a new silence. Every other one is a term, as in ?host=db-*&dc!=~ams|fra. */
const FORM_PARAMETERS = ['filter', 'level', 'for', 'why', 'about', 'from', 'called', 'wider', 'as']

/* Returns the terms of a link that was made for Alertmanager, such as #/silences/new?filter={alertname="Down", job=~"db.*"}. Its values
 * have no wildcards, and its names are all labels. */
function readAlertmanagerTerms(hash: string): string[] {
  const filter = new URLSearchParams(hash.slice(hash.indexOf('?'))).get('filter') ?? ''
  const matchers = [...filter.matchAll(/([^\s{,=!]+)\s*(=~|!~|!=|=)\s*(?:"((?:\\.|[^"\\])*)"|([^,}]*))/g)]
  return matchers.map(([, label = '', op = '=', quoted, bare = '']) => {
    const value = quoted?.replace(/\\(["\\])/g, '$1') ?? bare.trim()
    return (op[1] === '~' ? formatTerm : formatExactTerm)(label === 'alertname' ? label : escapeTagName(label), op, value)
  })
}

export function readFilterFromUrl(query: URLSearchParams, hash: string): string {
  const terms = [...query]
    .filter(([name]) => !FORM_PARAMETERS.includes(name))
    .map(([name, value]) => {
      const [isNegated, isRegex] = [name.endsWith('!'), value.startsWith('~')]
      const op = isRegex ? (isNegated ? '!~' : '=~') : isNegated ? '!=' : '='
      return formatTerm(name.replace(/!$/, ''), op, value.replace(/^~/, ''))
    })
  return [...terms, ...readAlertmanagerTerms(hash), query.get('filter') ?? ''].join(' ').trim()
}

const MAX_NAMES = 3

const unescapePattern = (text: string): string => text.replace(/\\(.)/g, '$1')

/* Returns the IDs of the alerts if the silence names single alerts and has no other condition but their topic. Otherwise it returns []. */
function listSelectedIds({ event, tags = {}, matchers = [], alerts = [], topic }: Silence): string[] {
  const [matcher] = matchers
  if (Object.keys(tags).length || matchers.length + (event ? 1 : 0) > 1) return []
  if (event) return /^(?:\\.|[^*?[\\])+$/.test(event) ? [unescapePattern(event)] : []
  if (!matcher) return topic ? [] : alerts.map((alert) => alert.event)
  const isListOfIds =
    matcher.name === 'kapacitor_id' && matcher.isRegex && matcher.isEqual !== false && /^(?:\\\W|[^\\.*+?^$()[\]{}])+$/.test(matcher.value)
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
