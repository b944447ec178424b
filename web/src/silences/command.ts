/* Writes a silence as the equivalent command `kapacitor silence add`. */

import type { Silence } from '../api/types'

const quoteForShell = (text: string): string => (/^[\w./:=-]+$/.test(text) ? text : `'${text.replace(/'/g, "'\\''")}'`)

/* Returns '' if the command line cannot express the silence. */
export function formatSilenceCommand(silence: Partial<Silence> & { filter?: string; duration?: string }): string {
  if (!silence.filter || !silence.duration) return ''
  const flags = [
    ...(silence.levels ?? []).map((level) => `-level ${level}`),
    silence.comment && `-comment ${quoteForShell(silence.comment)}`
  ]
  return ['kapacitor silence add', ...flags.filter(Boolean), quoteForShell(silence.filter), silence.duration].join(' ')
}
