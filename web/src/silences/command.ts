/* Writes a silence as the equivalent command `kapacitor silence add`. */

import type { Silence } from '../api/types'

const quoteForShell = (text: string): string => (/^[\w./:=-]+$/.test(text) ? text : `'${text.replace(/'/g, "'\\''")}'`)

/* Returns '' if the command line cannot express the silence. */
export function formatSilenceCommand(silence: Partial<Silence> & { duration?: string }): string {
  if (silence.matchers || silence.windows || !silence.duration) return ''
  const flags = [
    silence.topic && `-topic ${quoteForShell(silence.topic)}`,
    silence.event && `-event ${quoteForShell(silence.event)}`,
    ...Object.entries(silence.tags ?? {}).map(([k, v]) => `-tag ${quoteForShell(`${k}=${v}`)}`),
    ...(silence.levels ?? []).map((level) => `-level ${level}`),
    silence.comment && `-comment ${quoteForShell(silence.comment)}`
  ]
  return ['kapacitor silence add', ...flags.filter(Boolean), silence.duration].join(' ')
}
