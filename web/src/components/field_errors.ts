/* Finds the field of a form that an error is about. The server names the key of a definition, which is also the name of its field. */
import { capitalize } from '../lib/format'

export interface FieldError {
  field: string
  text: string
}

const MATCH_HELP = `This is not a valid condition. Write tags such as team=db level=critical, or an expression such as "team" == 'db' OR "team" == 'web'.`

function reword(reason: string): string {
  if (/^(is missing|is required|must be set|must not be empty|cannot be empty)\.?$/.test(reason)) return 'Fill in this field.'
  const text = capitalize(reason.replace(/^(?=(must|is|has|needs|contains) )/, 'This ')).replace(/(?<![.?])$/, '.')
  return reason.startsWith('unknown time zone') ? `${text} Use a name such as Europe/Berlin.` : text
}

/* Returns undefined if the message names none of the fields. Those of the second rotation or step have names such as "hours-2". */
export function locateError(message: string, fields: string[]): FieldError | undefined {
  if (message.includes('did not accept the test message')) return undefined // The rest is the text of another service.
  if (message.includes('invalid match expression') && fields.includes('match'))
    return {
      field: 'match',
      text: /parser:|unknown identifier/.test(message) ? MATCH_HELP : reword(message.replace(/.*match expression: /, ''))
    }
  const row = Number(/\b(?:rotation|step) (\d+)/.exec(message)?.[1] ?? 1)
  for (const found of message.matchAll(/(?<=^|: )(?:option )?"?([\w-]+)"?(?:: | (?=(?:must|is|has|needs|cannot|contains) ))/g)) {
    const field = found[1] + (row > 1 ? `-${row}` : '')
    if (fields.includes(field)) return { field, text: reword(message.slice(found.index + found[0].length)) }
  }
  return undefined
}
