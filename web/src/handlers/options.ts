/* The options of handlers and of their services, between their JSON and the text of a field. */
import { duration } from '../format'
import type { HandlerOption } from '../types'

export type Options = Record<string, unknown>
/* What was typed, by the name of the option. */
export type Typed = Record<string, string | boolean>

const linesOf = (text: string): string[] => text.split('\n').flatMap((line) => line.trim() || [])

export function textOf(o: HandlerOption, value: unknown): string {
  if (value === undefined || value === null) return ''
  if (Array.isArray(value)) return value.join('\n')
  if (value instanceof Object)
    return Object.entries(value)
      .map(([name, text]) => `${name}: ${text}`)
      .join('\n')
  return o.type === 'duration' && typeof value === 'number' ? `${value / 1e9}s` : `${value}`
}

function pairOf(o: HandlerOption, line: string): [string, string] {
  const [, name, text] = /^([^:]+?)\s*:\s*(.*)$/.exec(line) ?? []
  if (name === undefined || text === undefined) throw new Error(`${o.name}: write each line as "name: value".`)
  return [name, text]
}

/* Durations are nanoseconds for a handler, and text for a service. */
function parse(o: HandlerOption, text: string, ofService: boolean): unknown {
  if (o.type === 'list') return linesOf(text)
  if (o.type === 'map') return Object.fromEntries(linesOf(text).map((line) => pairOf(o, line)))
  if (o.type === 'string') return text
  if (o.type === 'number') {
    if (!/^-?\d+(\.\d+)?$/.test(text)) throw new Error(`${o.name} must be a number.`)
    return Number(text)
  }
  if (!/^(\d+(\.\d+)?(ms|[hms]))+$/.test(text)) throw new Error(`${o.name} must be a duration such as 30s.`)
  return ofService ? text : Math.round(duration(text) * 1e6)
}

/* The changed options. Those whose field was emptied are undefined. Throws for a text that is no value of its type. */
export function changesOf(all: HandlerOption[], typed: Typed, ofService = false): Options {
  const changes: Options = {}
  for (const o of all) {
    const text = typed[o.name]
    if (typeof text === 'boolean') changes[o.name] = text
    else if (text !== undefined) changes[o.name] = text.trim() ? parse(o, text.trim(), ofService) : undefined
  }
  return changes
}

const FIRST = 3

/* Descriptors list the usual options first. The others are folded away, unless they are needed or set. */
export function usualOptions(all: HandlerOption[], rare: (string | undefined)[], given: Options = {}): HandlerOption[] {
  const first = all.filter((o) => o.type !== 'bool' && !rare.includes(o.name)).slice(0, FIRST)
  return all.filter((o) => first.includes(o) || o.needed || o.secret || o.name === 'enabled' || given[o.name] !== undefined)
}
