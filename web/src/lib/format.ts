/* Times and numbers as people read them. Times are the viewer's, counted from the server's clock. */
import type { Level } from '../api/types'

const SECOND = 1000
const MINUTE = 60 * SECOND
const HOUR = 60 * MINUTE
const DAY = 24 * HOUR

let ahead = 0 // of the server's clock

export function setServerTime(time: number): void {
  // The header has whole seconds.
  if (Math.abs(time - now()) > 2 * SECOND) ahead = time - Date.now()
}

export const now = (): number => Date.now() + ahead
/* The server's time when this browser's clock said `at`. */
export const serverTime = (at: number): number => at + ahead

/* "31 min" */
export function span(ms: number): string {
  if (ms < MINUTE) return `${Math.max(0, Math.round(ms / SECOND))} s`
  if (ms < 90 * MINUTE) return `${Math.round(ms / MINUTE)} min`
  if (ms < 23.5 * HOUR) return `${Math.round(ms / HOUR)} h`
  return `${Math.round(ms / DAY)} d`
}

export const since = (time?: string): string => (time ? span(now() - Date.parse(time)) : '')

/* Made when they are needed: the first one takes a while, which the script should not. */
const once = <T>(make: () => T): (() => T) => {
  let made: T | undefined
  return () => {
    made ??= make()
    return made
  }
}

const two = { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' } as const
const short = once(() => new Intl.DateTimeFormat('en-GB', two))
const exact = once(() => new Intl.DateTimeFormat('en-GB', { ...two, second: '2-digit' }))
const weekday = once(() => new Intl.DateTimeFormat('en-GB', { weekday: 'short' }))
const day = once(() => new Intl.DateTimeFormat('en-GB', { day: 'numeric', month: 'short' }))
const zoned = once(() => new Intl.DateTimeFormat('en-GB', { ...two, timeZoneName: 'short' }))

/* "02:43", "Mon 16:20", "8 Jan" */
export function clock(time: string | number | undefined, seconds = false): string {
  if (!time) return ''
  const at = new Date(time)
  const away = Math.abs(now() - +at)
  const text = (seconds ? exact : short)().format(at)
  if (away < DAY && at.getDate() === new Date(now()).getDate()) return text
  return away < 6 * DAY ? `${weekday().format(at)} ${short().format(at)}` : day().format(at)
}

export const wallClock = (): string => zoned().format(now())

const whole = once(() => new Intl.NumberFormat('en'))
const precise = once(() => new Intl.NumberFormat('en', { maximumSignificantDigits: 4 }))

export const number = (n: number): string => (Number.isInteger(n) ? whole : precise)().format(n)
export const percent = (part: number): string => `${(100 * part).toFixed(part >= 0.0005 && part < 0.1 ? 1 : 0)} %`
export const bytes = (n: number): string =>
  n < 1e6 ? `${Math.ceil(n / 1e3)} KB` : n < 1e9 ? `${(n / 1e6).toFixed(1)} MB` : `${(n / 1e9).toFixed(1)} GB`

/* "1 alert", "4 alerts" */
export const count = (n: number, what: string): string => `${number(n)} ${what}${n === 1 ? '' : 's'}`

export const LEVELS = ['CRITICAL', 'WARNING', 'INFO'] as const

/* "Critical", and "OK" */
export const title = (level: Level): string => (level === 'OK' ? level : level[0] + level.slice(1).toLowerCase())
export const word = (level: Level): string => (level === 'OK' ? level : level.toLowerCase())
export const rank = (level: Level): number => [...LEVELS, 'OK'].indexOf(level)

/* Go's "1h26m40.5s" in ms. */
export function duration(text = ''): number {
  const unit = { h: HOUR, m: MINUTE, s: SECOND, ms: 1, µs: 0.001, us: 0.001, ns: 1e-6, d: DAY }
  let sum = 0
  for (const [, n, u] of text.matchAll(/([\d.]+)(ms|µs|us|ns|[dhms])/g)) sum += Number(n) * unit[u as 'h']
  return sum
}

/* "0.4 s" of a delivery */
export function took(text?: string): string {
  const ms = duration(text)
  return ms < 100 ? `${Math.max(1, Math.ceil(ms))} ms` : `${(ms / SECOND).toFixed(1)} s`
}

export const capitalize = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1)
