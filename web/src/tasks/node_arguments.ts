/* What a node was made with, as the script has it: "measurement disk, groupBy host". */

const OPEN = '([{'
const CLOSE = ')]}'

/* Behind the text that begins at `i`: 'one' or '''many lines'''. */
function afterText(script: string, i: number): number {
  const quote = script[i] as string
  const mark = script.startsWith(quote.repeat(3), i) ? quote.repeat(3) : quote
  for (let k = i + mark.length; k < script.length; k++) {
    if (script[k] === '\\' && mark.length === 1) k++
    else if (script.startsWith(mark, k)) return k + mark.length
  }
  return script.length
}

/* Behind the bracket that closes the one at `i`. */
function afterBrackets(script: string, i: number): number {
  let depth = 0
  for (let k = i; k < script.length; ) {
    const c = script[k] as string
    if (c === "'" || c === '"') {
      k = afterText(script, k)
      continue
    }
    if (OPEN.includes(c)) depth++
    if (CLOSE.includes(c) && --depth === 0) return k + 1
    k++
  }
  return script.length
}

const plain = (text: string): string =>
  text
    .replace(/lambda:\s*/g, '')
    .replace(/'([^'\\]*)'/g, '$1')
    .replace(/\s+/g, ' ')
    .trim()

/* `line` and `character` are those of its name, from 1; `only`: of the properties this one. */
export function madeWith(script: string, line = 0, character = 0, only?: string): string {
  const from =
    script
      .split('\n')
      .slice(0, line - 1)
      .join('\n').length +
    (line > 1 ? 1 : 0) +
    character -
    1
  const parts: string[] = []
  const next = /\s*(?:\/\/[^\n]*\n\s*)*(\.?)\s*(\w+)\s*\(/y
  next.lastIndex = from
  for (let m = line && next.exec(script); m; m = next.exec(script)) {
    if (parts.length && !m[1]) break // another statement
    const start = next.lastIndex - 1
    const end = afterBrackets(script, start)
    const args = plain(script.slice(start + 1, end - 1))
    const name = parts.length ? (m[2] as string) : ''
    parts.push(only && name !== only ? '' : [name, args].filter(Boolean).join(' '))
    next.lastIndex = end
  }
  return parts.filter(Boolean).join(', ')
}
