/* A rule that is being changed: its script, and the vars that the task gives to it. */
import type { Item, Schemas } from '../../api/types'

export type Var = Schemas['Var']
export type Version = Schemas['VersionWithRule']
export type Rule = Pick<Version, 'script' | 'vars'>
export type Vars = Rule['vars']
export type Checked = Schemas['CheckedScript']
export type Value = Item<Checked['values']>
export type Mistake = Schemas['ScriptMistake']

const UNITS: [string, number][] = [
  ['w', 604800e9],
  ['d', 86400e9],
  ['h', 3600e9],
  ['m', 60e9],
  ['s', 1e9],
  ['ms', 1e6],
  ['u', 1e3]
]

/* 300000000000 ns are "5m". */
export function durationText(ns: number): string {
  const [unit, size] = UNITS.find(([, n]) => ns && ns % n === 0) ?? ['s', 1e9]
  return `${ns / size}${unit}`
}

export const isSet = (v: Var | undefined): v is Var => v?.value !== undefined && v.value !== null

export function varText(v: Var): string {
  if (v.type === 'star') return '*'
  if (Array.isArray(v.value)) return v.value.map(varText).join(', ')
  return v.type === 'duration' && typeof v.value === 'number' ? durationText(v.value) : `${v.value ?? ''}`
}

/* The value of a var, as the API takes it. Nothing: the text is no value of that type. */
export function readVar(type: Var['type'], text: string): unknown {
  if (type === 'bool') return text === 'true'
  if (type === 'star') return ''
  if (type === 'list')
    return text
      .split(',')
      .flatMap((t) => (t.trim() === '*' ? { type: 'star', value: '' } : t.trim() ? { type: 'string', value: t.trim() } : []))
  if (type !== 'int' && type !== 'float' && type !== 'duration') return text
  const value = readValue(type, text)
  return value === undefined || type === 'duration' ? value : Number(value)
}

/* The vars of the task count more than those of the script. */
export const valuesOf = (values: Value[], vars: Vars): Value[] =>
  values.map((v) => {
    const given = vars[v.name ?? '']
    return isSet(given) ? { ...v, text: varText(given) } : v
  })

/* As people write it: 80, not 80.0. */
export const plain = (text: string): string => text.replace(/\.0$/, '')

export const keyOf = (v: Value): string => v.name ?? `${v.level} ${v.line} ${v.column}`

/* "Warn above (percent)": the unit stands behind the field. */
export function labelOf(v: Value): { label: string; unit: string } {
  const [, label, unit = ''] = /^(.*?)(?:\s*\((\S+)\))?$/s.exec(v.label) ?? []
  return { label: label || v.name || '', unit: unit === 'percent' ? '%' : unit }
}

const FORMS = { int: /^-?\d+$/, float: /^-?(\d+(\.\d*)?|\.\d+)$/, duration: /^-?\d+(u|µ|ms|s|m|h|d|w)$/ }

/* As the script needs it: a float has a dot. Nothing: it is no such value. */
export function readValue(type: Value['type'], typed: string): string | undefined {
  const text = typed.trim().replace(/\s+/g, '')
  if (!FORMS[type].test(text)) return undefined
  return type === 'float' && !text.includes('.') ? `${text}.0` : text
}

/* A fortieth of the value, as 1, 2 or 5 and zeros: 2 for 80. */
function numberStep(value: number): number {
  const wanted = (Math.abs(value) / 40) * 1.0001
  if (!wanted) return 1
  const tens = 10 ** Math.floor(Math.log10(wanted))
  return wanted >= 5 * tens ? 5 * tens : wanted >= 2 * tens ? 2 * tens : tens
}

const ROUND = [1, 2, 5, 10, 15, 20, 30, 45] // seconds and minutes
const round = (n: number): string => `${Number(n.toPrecision(12))}`

/* Durations change along round ones: 5m, 10m, 15m. */
function nextDuration(text: string, by: number): string {
  const [, digits = '1', unit = 's'] = /^(\d+)(\D+)$/.exec(text) ?? []
  const n = Number(digits)
  const smaller: Record<string, string> = { w: '3d', d: '12h', h: '30m', m: '30s', s: '500ms' }
  if (by < 0 && n <= 1) return smaller[unit] ?? text
  if (unit !== 's' && unit !== 'm') return `${Math.max(1, n + by * Math.max(1, Math.round(numberStep(n))))}${unit}`
  const next = by > 0 ? ROUND.find((r) => r > n) : ROUND.findLast((r) => r < n)
  if (n < 60 && next) return `${next}${unit}`
  if (n < 60) return unit === 's' ? '1m' : '1h'
  return `${Math.max(1, n + by * 10)}${unit}`
}

/* The value so many steps away from one. `from`: the saved one, from which steps are counted. */
export function stepped(v: Value, by: number, from = v.text): string {
  if (v.type === 'duration') {
    let text = v.text
    for (let i = Math.abs(by); i > 0; i--) text = nextDuration(text, Math.sign(by))
    return text
  }
  const step = v.type === 'int' ? Math.max(1, numberStep(Number(from))) : numberStep(Number(from))
  return readValue(v.type, round(Number(v.text) + by * step)) ?? v.text
}

/* Those around the saved value, and the present one: what the backtest tries. */
export function around(v: Value, saved: string): string[] {
  const low = -4
  const found = new Set([v.text, saved])
  for (let by = low; by <= 5; by++) found.add(stepped({ ...v, text: saved }, by, saved))
  const size = (text: string): number => (v.type === 'duration' ? toNs(text) : Number(text))
  const positive = [...found].filter((t) => size(t) > 0 || size(saved) <= 0)
  return positive.sort((a, b) => size(a) - size(b))
}

export function toNs(text: string): number {
  const [, digits, unit] = /^(-?\d+)(\D+)$/.exec(text) ?? []
  return Number(digits) * (UNITS.find(([u]) => u === (unit === 'µ' ? 'u' : unit))?.[1] ?? 0)
}

export function offsetOf(script: string, line: number, column: number): number {
  let at = 0
  for (let i = 1; i < line; i++) at = script.indexOf('\n', at) + 1
  return at + column - 1
}

/* Writes one value, and nothing else. Places behind it on its line move. `fixed`: the script belongs to a template, and the task has vars. */
export function change(rule: Rule, values: Value[], v: Value, text: string, fixed = false): { rule: Rule; values: Value[] } {
  const given = (v.name && rule.vars[v.name]) || (fixed ? { type: v.type } : undefined)
  if (v.name && given) {
    const value = v.type === 'duration' ? text : Number(text)
    return { rule: { ...rule, vars: { ...rule.vars, [v.name]: { ...given, value } } }, values }
  }
  const at = offsetOf(rule.script, v.line, v.column)
  const script = rule.script.slice(0, at) + text + rule.script.slice(at + v.length)
  const moved = text.length - v.length
  const after = values.map((o) =>
    keyOf(o) === keyOf(v)
      ? { ...o, text, length: text.length }
      : o.line === v.line && o.column > v.column
        ? { ...o, column: o.column + moved }
        : o
  )
  return { rule: { ...rule, script }, values: after }
}

/* The value that a comparison in that line has as its limit. Of several in the line it is the one with that number. */
export function valueInLine(script: string, values: Value[], limit: { line: number; value: number }): Value | undefined {
  const words = (script.split('\n')[limit.line - 1] ?? '').replace(/"[^"]*"|'[^']*'|\w+\(/g, '').split(/\W+/)
  const there = values.filter((v) => v.type !== 'duration' && (v.name ? words.includes(v.name) : v.line === limit.line))
  return there.length === 1 ? there[0] : there.find((v) => Number(v.text) === limit.value)
}

/* For the backtest: a limit that stands in a condition becomes a var. Lines stay where they are. */
export function asVar(rule: Rule, v: Value): { name: string; script: string } {
  if (v.name) return { name: v.name, script: rule.script }
  const name = 'limit_of_the_condition'
  const at = offsetOf(rule.script, v.line, v.column)
  return { name, script: `var ${name} = ${v.text} ${rule.script.slice(0, at)}${name}${rule.script.slice(at + v.length)}` }
}
