/* Reads and changes the values of a rule. A rule is a script with the vars that its task sets. A value is a number or duration in the
 * script that the user can adjust: either a var, or a literal limit in a condition. The server reports the position of each. */
import type { Item, Schemas } from '../../api/types'

export type Var = Schemas['Var']
export type Version = Schemas['VersionWithRule']
export type Rule = Pick<Version, 'script' | 'vars'>
export type Vars = Rule['vars']
export type CheckedScript = Schemas['CheckedScript']
export type RuleValue = Item<CheckedScript['values']>
export type ScriptError = Schemas['ScriptMistake']

const UNITS: [string, number][] = [
  ['w', 604800e9],
  ['d', 86400e9],
  ['h', 3600e9],
  ['m', 60e9],
  ['s', 1e9],
  ['ms', 1e6],
  ['u', 1e3]
]

/* Formats nanoseconds as a TICKscript duration, such as "5m". */
export function formatTickDuration(ns: number): string {
  const [unit, size] = UNITS.find(([, n]) => ns && ns % n === 0) ?? ['s', 1e9]
  return `${ns / size}${unit}`
}

export const isSet = (variable: Var | undefined): variable is Var => variable?.value !== undefined && variable.value !== null

export function formatVar(variable: Var): string {
  if (variable.type === 'star') return '*'
  if (Array.isArray(variable.value)) return variable.value.map(formatVar).join(', ')
  return variable.type === 'duration' && typeof variable.value === 'number' ? formatTickDuration(variable.value) : `${variable.value ?? ''}`
}

/* Returns the value of a var as the API takes it, or undefined if the text is not valid for the type. */
export function parseVar(type: Var['type'], text: string): unknown {
  if (type === 'bool') return text === 'true'
  if (type === 'star') return ''
  if (type === 'list')
    return text
      .split(',')
      .flatMap((t) => (t.trim() === '*' ? { type: 'star', value: '' } : t.trim() ? { type: 'string', value: t.trim() } : []))
  if (type !== 'int' && type !== 'float' && type !== 'duration') return text
  const value = normalizeValue(type, text)
  return value === undefined || type === 'duration' ? value : Number(value)
}

/* Overrides the values of the script with the vars that the task sets. */
export const applyVars = (values: RuleValue[], vars: Vars): RuleValue[] =>
  values.map((value) => {
    const taskVar = vars[value.name ?? '']
    return isSet(taskVar) ? { ...value, text: formatVar(taskVar) } : value
  })

/* Turns "80.0" into "80" for display. */
export const trimFloat = (text: string): string => text.replace(/\.0$/, '')

export const getValueKey = (value: RuleValue): string => value.name ?? `${value.level} ${value.line} ${value.column}`

/* Splits a label such as "Warn above (percent)" into its text and its unit. */
export function parseValueLabel(value: RuleValue): { label: string; unit: string } {
  const [, label, unit = ''] = /^(.*?)(?:\s*\((\S+)\))?$/s.exec(value.label) ?? []
  // The forms keep this comment in their scripts, because they recognize a saved script by its text.
  if (label === 'Or after it is within the limit for') return { label: 'Also recovers after staying within the limit for', unit }
  return { label: label || value.name || '', unit: unit === 'percent' ? '%' : unit }
}

const VALUE_PATTERNS = { int: /^-?\d+$/, float: /^-?(\d+(\.\d*)?|\.\d+)$/, duration: /^-?\d+(u|µ|ms|s|m|h|d|w)$/ }

/* Returns the input as a TICKscript literal, in which a float needs a dot. Returns undefined if it is not valid for the type. */
export function normalizeValue(type: RuleValue['type'], inputText: string): string | undefined {
  const text = inputText.trim().replace(/\s+/g, '')
  if (!VALUE_PATTERNS[type].test(text)) return undefined
  return type === 'float' && !text.includes('.') ? `${text}.0` : text
}

/* Returns about a fortieth of the value, rounded down to 1, 2 or 5 times a power of ten. The step for 80 is 2. */
function chooseStepSize(value: number): number {
  const wanted = (Math.abs(value) / 40) * 1.0001
  if (!wanted) return 1
  const powerOfTen = 10 ** Math.floor(Math.log10(wanted))
  return wanted >= 5 * powerOfTen ? 5 * powerOfTen : wanted >= 2 * powerOfTen ? 2 * powerOfTen : powerOfTen
}

const ROUND_DURATIONS = [1, 2, 5, 10, 15, 20, 30, 45] // These apply to seconds and minutes.
const round = (n: number): string => `${Number(n.toPrecision(12))}`

/* Returns the next longer or shorter round duration, as in 5m, 10m, 15m. */
function nextDuration(text: string, steps: number): string {
  const [, digits = '1', unit = 's'] = /^(\d+)(\D+)$/.exec(text) ?? []
  const n = Number(digits)
  const smaller: Record<string, string> = { w: '3d', d: '12h', h: '30m', m: '30s', s: '500ms' }
  if (steps < 0 && n <= 1) return smaller[unit] ?? text
  if (unit !== 's' && unit !== 'm') return `${Math.max(1, n + steps * Math.max(1, Math.round(chooseStepSize(n))))}${unit}`
  const next = steps > 0 ? ROUND_DURATIONS.find((r) => r > n) : ROUND_DURATIONS.findLast((r) => r < n)
  if (n < 60 && next) return `${next}${unit}`
  if (n < 60) return unit === 's' ? '1m' : '1h'
  return `${Math.max(1, n + steps * 10)}${unit}`
}

/* Returns the value after a number of steps, which may be negative. The size of a step is derived from `from`. */
export function stepValue(value: RuleValue, steps: number, from = value.text): string {
  if (value.type === 'duration') {
    let text = value.text
    for (let i = Math.abs(steps); i > 0; i--) text = nextDuration(text, Math.sign(steps))
    return text
  }
  const step = value.type === 'int' ? Math.max(1, chooseStepSize(Number(from))) : chooseStepSize(Number(from))
  return normalizeValue(value.type, round(Number(value.text) + steps * step)) ?? value.text
}

/* Returns the values that a backtest tries: the current one, and several steps around the saved one. */
export function listAlternatives(value: RuleValue, saved: string): string[] {
  const firstStep = -4
  const alternatives = new Set([value.text, saved])
  for (let steps = firstStep; steps <= 5; steps++) alternatives.add(stepValue({ ...value, text: saved }, steps, saved))
  const size = (text: string): number => (value.type === 'duration' ? parseTickDuration(text) : Number(text))
  const positive = [...alternatives].filter((t) => size(t) > 0 || size(saved) <= 0)
  return positive.sort((a, b) => size(a) - size(b))
}

export function parseTickDuration(text: string): number {
  const [, digits, unit] = /^(-?\d+)(\D+)$/.exec(text) ?? []
  return Number(digits) * (UNITS.find(([u]) => u === (unit === 'µ' ? 'u' : unit))?.[1] ?? 0)
}

/* Converts a line and a column, which both count from 1, to an index into the script. */
export function getOffset(script: string, line: number, column: number): number {
  let offset = 0
  for (let i = 1; i < line; i++) offset = script.indexOf('\n', offset) + 1
  return offset + column - 1
}

/* Changes one value, and returns the new rule with the updated positions of its values. The change goes into the task's vars if they
 * already set the value or if the script belongs to a template. */
export function setRuleValue(
  rule: Rule,
  values: RuleValue[],
  target: RuleValue,
  text: string,
  { isFromTemplate = false } = {}
): { rule: Rule; values: RuleValue[] } {
  const taskVar = (target.name && rule.vars[target.name]) || (isFromTemplate ? { type: target.type } : undefined)
  if (target.name && taskVar) {
    const parsed = target.type === 'duration' ? text : Number(text)
    return { rule: { ...rule, vars: { ...rule.vars, [target.name]: { ...taskVar, value: parsed } } }, values }
  }
  const offset = getOffset(rule.script, target.line, target.column)
  const script = rule.script.slice(0, offset) + text + rule.script.slice(offset + target.length)
  const columnShift = text.length - target.length
  const updatedValues = values.map((other) =>
    getValueKey(other) === getValueKey(target)
      ? { ...other, text, length: text.length }
      : other.line === target.line && other.column > target.column
        ? { ...other, column: other.column + columnShift }
        : other
  )
  return { rule: { ...rule, script }, values: updatedValues }
}

/* Finds the value that a comparison uses as its limit. If the line has several values, the one with the same number is chosen. */
export function findValueOfLimit(script: string, values: RuleValue[], limit: { line: number; value: number }): RuleValue | undefined {
  const words = (script.split('\n')[limit.line - 1] ?? '').replace(/"[^"]*"|'[^']*'|\w+\(/g, '').split(/\W+/)
  const candidates = values.filter(
    (value) => value.type !== 'duration' && (value.name ? words.includes(value.name) : value.line === limit.line)
  )
  return candidates.length === 1 ? candidates[0] : candidates.find((value) => Number(value.text) === limit.value)
}

/* Turns a literal limit into a var, so that a backtest can vary it. The line numbers stay the same. */
export function extractAsVar(rule: Rule, value: RuleValue): { name: string; script: string } {
  if (value.name) return { name: value.name, script: rule.script }
  const name = 'limit_of_the_condition'
  const offset = getOffset(rule.script, value.line, value.column)
  return { name, script: `var ${name} = ${value.text} ${rule.script.slice(0, offset)}${name}${rule.script.slice(offset + value.length)}` }
}
