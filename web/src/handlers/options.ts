/* The options of handlers and of their services, between their JSON and the text of a field. */

import type { HandlerOption } from '../api/types'
import { duration } from '../lib/format'

export type Options = Record<string, unknown>
/* What was typed, by the name of the option. */
export type Typed = Record<string, string | boolean>

const linesOf = (text: string): string[] => text.split('\n').flatMap((line) => line.trim() || [])

/* A value that definitions may give as a text or as a list of texts. */
export const joinTexts = (value: unknown): string => [value ?? []].flat().join(', ')

/* "4h", "90m", "1.5s" */
export const formatDuration = (ns: number): string => (ns % 60e9 ? `${ns / 1e9}s` : ns % 3600e9 ? `${ns / 60e9}m` : `${ns / 3600e9}h`)

export function findUnusedName(wanted: string, used: string[]): string {
  let name = wanted
  for (let n = 2; used.includes(name); n++) name = `${wanted}-${n}`
  return name
}

export function textOf(o: HandlerOption, value: unknown): string {
  if (value === undefined || value === null) return ''
  if (Array.isArray(value)) return value.join('\n')
  if (value instanceof Object)
    return Object.entries(value)
      .map(([name, text]) => `${name}: ${text}`)
      .join('\n')
  return o.type === 'duration' && typeof value === 'number' ? formatDuration(value) : `${value}`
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

/* The changed options. Those whose field was emptied are undefined, but the empty field of a secret keeps it.
 * Throws for a text that is no value of its type. */
export function changesOf(all: HandlerOption[], typed: Typed, ofService = false): Options {
  const changes: Options = {}
  for (const o of all) {
    const text = typed[o.name]
    if (typeof text === 'boolean') changes[o.name] = text
    else if (text?.trim()) changes[o.name] = parse(o, text.trim(), ofService)
    else if (text !== undefined && !o.secret) changes[o.name] = undefined
  }
  return changes
}

const FIRST = 3

/* Descriptors list the usual options of a section first. */
export function usualOptions(all: HandlerOption[]): HandlerOption[] {
  const first = all.filter((o) => o.type !== 'bool').slice(0, FIRST)
  return all.filter((o) => first.includes(o) || o === all.find((s) => s.secret) || o.needed || o.name === 'enabled')
}
