/* Summarizes the arguments and properties of a node from the text of its TICKscript, as in "measurement disk, groupBy host". */

const OPENING_BRACKETS = '([{'
const CLOSING_BRACKETS = ')]}'

/* Returns the offset after the string that begins at `start`. It may have single or triple quotes. */
function skipString(script: string, start: number): number {
  const quote = script[start] as string
  const delimiter = script.startsWith(quote.repeat(3), start) ? quote.repeat(3) : quote
  for (let offset = start + delimiter.length; offset < script.length; offset++) {
    if (script[offset] === '\\' && delimiter.length === 1) offset++
    else if (script.startsWith(delimiter, offset)) return offset + delimiter.length
  }
  return script.length
}

/* Returns the offset after the bracket that closes the one at `start`. */
function skipBrackets(script: string, start: number): number {
  let depth = 0
  for (let offset = start; offset < script.length; ) {
    const char = script[offset] as string
    if (char === "'" || char === '"') {
      offset = skipString(script, offset)
      continue
    }
    if (OPENING_BRACKETS.includes(char)) depth++
    if (CLOSING_BRACKETS.includes(char) && --depth === 0) return offset + 1
    offset++
  }
  return script.length
}

const simplifyArguments = (text: string): string =>
  text
    .replace(/lambda:\s*/g, '')
    .replace(/'([^'\\]*)'/g, '$1')
    .replace(/\s+/g, ' ')
    .trim()

/* `line` and `character` locate the name of the node, and count from 1. With `onlyProperty`, all other properties are left out. */
export function describeNodeArguments(script: string, line = 0, character = 0, onlyProperty?: string): string {
  const nodeOffset =
    script
      .split('\n')
      .slice(0, line - 1)
      .join('\n').length +
    (line > 1 ? 1 : 0) +
    character -
    1
  const parts: string[] = []
  const callPattern = /\s*(?:\/\/[^\n]*\n\s*)*(\.?)\s*(\w+)\s*\(/y
  callPattern.lastIndex = nodeOffset
  for (let match = line && callPattern.exec(script); match; match = callPattern.exec(script)) {
    if (parts.length && !match[1]) break // A call without a dot begins another statement.
    const start = callPattern.lastIndex - 1
    const end = skipBrackets(script, start)
    const args = simplifyArguments(script.slice(start + 1, end - 1))
    const name = parts.length ? (match[2] as string) : ''
    parts.push(onlyProperty && name !== onlyProperty ? '' : [name, args].filter(Boolean).join(' '))
    callPattern.lastIndex = end
  }
  return parts.filter(Boolean).join(', ')
}
