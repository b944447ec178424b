/* Converts a filter such as team=db to the lambda expression that the server expects in the `match` of a handler. */
import { globToRegex } from '../silences/conditions'
import { TAG_PREFIX } from '../silences/terms'

const TERM =
  /([\p{L}_][\p{L}\d_.-]*)\s*(=~|!~|!=|>=|=)\s*(?:"((?:\\.|[^"\\])*)"|'([^']*)'|([^\s"'=,~][^\s"=]*?))(?:\s*,\s*(?=[^\s,]+\s*[=!>])|\s+(?:AND\s+)?|$)/giuy
const LEVEL_NAMES = ['OK', 'INFO', 'WARNING', 'CRITICAL']
/* These names are not tags. A text that begins with a constant is an expression already, and `match` cannot test the topic or the ID. */
const RESERVED_NAMES = [...LEVEL_NAMES, 'TRUE', 'FALSE', 'topic', 'event']

function convertTerm([, name = '', op = '', quoted, singleQuoted, bare = '']: string[]): string | undefined {
  const value = quoted?.replace(/\\(["\\])/g, '$1') ?? singleQuoted ?? bare
  const comparison = op === '=' ? '==' : op
  const isRegex = op.endsWith('~')
  if (name === 'level') {
    const level = LEVEL_NAMES.find((l) => [l, l.slice(0, 4)].includes(value.toUpperCase()))
    return level && !isRegex ? `level() ${comparison} ${level}` : undefined
  }
  if (RESERVED_NAMES.includes(name) || op === '>=') return undefined
  const subject = name === 'task' ? 'taskName()' : `"${name.startsWith(TAG_PREFIX) ? name.slice(TAG_PREFIX.length) : name}"`
  if (!isRegex && !/[*?'\\]/.test(value)) return `${subject} ${comparison} '${value}'`
  const pattern = (isRegex ? `(?:${value})` : globToRegex(value.replaceAll('\\', '\\\\'))).replace(/\\.|\//g, (s) =>
    s === '/' ? '\\/' : s
  )
  return `${subject} ${op[0]}~ /^${pattern}$/`
}

/* Turns `team=db level=critical` into `"team" == 'db' AND level() == CRITICAL`. Any other text is only trimmed. */
export function filterToLambda(typed: string): string {
  const text = typed.trim()
  const terms = [...text.matchAll(TERM)]
  const converted = terms.map(convertTerm)
  return terms.map(([whole]) => whole).join('') === text && converted.every(Boolean) ? converted.join(' AND ') : text
}
