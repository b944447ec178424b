/* Converts a filter such as team=db to the lambda expression that the server expects in the `match` of a handler. */
import { globToRegex } from '../silences/conditions'
import { TAG_PREFIX } from '../silences/terms'

/* Matches one term, such as team=db, with its separator. The groups are the name, the operator, and the double-quoted, single-quoted or
 * bare value. */
const TERM =
  /([\p{L}_][\p{L}\d_.-]*)\s*(=~|!~|!=|>=|=)\s*(?:"((?:\\.|[^"\\])*)"|'([^']*)'|([^\s"'=,~][^\s"=]*?))(?:\s*,\s*(?=[^\s,]+\s*[=!>])|\s+(?:AND\s+)?|$)/giuy
const LEVEL_NAMES = ['OK', 'INFO', 'WARNING', 'CRITICAL']
/* A filter with one of these names is not converted. A level, TRUE or FALSE shows that the user has typed a lambda expression already, and
 * such an expression cannot test the topic or the event ID. */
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
export function filterToLambda(inputText: string): string {
  const text = inputText.trim()
  const terms = [...text.matchAll(TERM)]
  const converted = terms.map(convertTerm)
  return terms.map(([whole]) => whole).join('') === text && converted.every(Boolean) ? converted.join(' AND ') : text
}
