/* Formats times, numbers and lists for display. Times are shown in the browser's zone, but `now()` follows the server's clock. */
import type { Level } from '../api/types'

const SECOND = 1000
export const MINUTE = 60 * SECOND
export const HOUR = 60 * MINUTE
export const DAY = 24 * HOUR

let serverClockOffset = 0 // The server's clock is this many milliseconds ahead of the browser's.

export function setServerTime(time: number): void {
  // The time comes from the Date header, which has only whole seconds, so small differences are ignored.
  if (Math.abs(time - now()) > 2 * SECOND) serverClockOffset = time - Date.now()
}

export const now = (): number => Date.now() + serverClockOffset
/* Converts a time of the browser's clock to the server's clock. */
export const toServerTime = (browserTime: number): number => browserTime + serverClockOffset

/* Rounds a duration to one unit, as in "31 min". */
export function formatDuration(ms: number): string {
  if (ms < MINUTE) return `${Math.max(0, Math.round(ms / SECOND))} s`
  if (ms < 90 * MINUTE) return `${Math.round(ms / MINUTE)} min`
  if (ms < 23.5 * HOUR) return `${Math.round(ms / HOUR)} h`
  return `${Math.round(ms / DAY)} d`
}

export const formatAge = (time?: string): string => (time ? formatDuration(now() - Date.parse(time)) : '')

/* Defers the creation of a value until its first use. Creating an Intl formatter is slow, and would delay the start of the page. */
const lazy = <T>(make: () => T): (() => T) => {
  let cached: T | undefined
  return () => {
    cached ??= make()
    return cached
  }
}

const HOURS_AND_MINUTES = { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' } as const
const minuteFormat = lazy(() => new Intl.DateTimeFormat('en-GB', HOURS_AND_MINUTES))
const secondFormat = lazy(() => new Intl.DateTimeFormat('en-GB', { ...HOURS_AND_MINUTES, second: '2-digit' }))
const weekdayFormat = lazy(() => new Intl.DateTimeFormat('en-GB', { weekday: 'short' }))
const dayFormat = lazy(() => new Intl.DateTimeFormat('en-GB', { day: 'numeric', month: 'short' }))
const zoneFormat = lazy(() => new Intl.DateTimeFormat('en-GB', { ...HOURS_AND_MINUTES, timeZoneName: 'short' }))

/* Returns "02:43" for today, "Mon 16:20" within six days, and otherwise "8 Jan". */
export function formatTime(time: string | number | undefined, { withSeconds = false, withTimeOfDay = false } = {}): string {
  if (!time) return ''
  const date = new Date(time)
  const distance = Math.abs(now() - +date)
  const text = (withSeconds ? secondFormat : minuteFormat)().format(date)
  if (distance < DAY && date.getDate() === new Date(now()).getDate()) return text
  if (distance < 6 * DAY) return `${weekdayFormat().format(date)} ${minuteFormat().format(date)}`
  return dayFormat().format(date) + (withTimeOfDay ? ` ${text}` : '')
}

export const formatCurrentTime = (): string => zoneFormat().format(now())

const integerFormat = lazy(() => new Intl.NumberFormat('en'))
const decimalFormat = lazy(() => new Intl.NumberFormat('en', { maximumSignificantDigits: 4 }))

export const formatNumber = (n: number): string => (Number.isInteger(n) ? integerFormat : decimalFormat)().format(n)
export const formatPercent = (fraction: number): string => `${(100 * fraction).toFixed(fraction >= 0.0005 && fraction < 0.1 ? 1 : 0)} %`
export const formatBytes = (n: number): string =>
  n < 1e6 ? `${Math.ceil(n / 1e3)} KB` : n < 1e9 ? `${(n / 1e6).toFixed(1)} MB` : `${(n / 1e9).toFixed(1)} GB`

/* Returns a number with its noun, as in "1 alert" or "4 alerts". */
export const pluralize = (n: number, noun: string): string => `${formatNumber(n)} ${noun}${n === 1 ? '' : 's'}`

export const LEVELS = ['CRITICAL', 'WARNING', 'INFO'] as const

/* Returns "Critical", "Warning", "Info" or "OK". */
export const formatLevel = (level: Level): string => (level === 'OK' ? level : level[0] + level.slice(1).toLowerCase())
export const formatLevelLowercase = (level: Level): string => (level === 'OK' ? level : level.toLowerCase())

/* Converts a duration in Go's notation, such as "1h26m40.5s", to milliseconds. */
export function parseDuration(text = ''): number {
  const unit = { h: HOUR, m: MINUTE, s: SECOND, ms: 1, µs: 0.001, us: 0.001, ns: 1e-6, d: DAY }
  let sum = 0
  for (const [, n, u] of text.matchAll(/([\d.]+)(ms|µs|us|ns|[dhms])/g)) sum += Number(n) * unit[u as 'h']
  return sum
}

/* Formats a short duration in Go's notation, as in "4 ms" or "0.4 s". */
export function formatLatency(text?: string): string {
  const ms = parseDuration(text)
  return ms < 100 ? `${Math.max(1, Math.ceil(ms))} ms` : `${(ms / SECOND).toFixed(1)} s`
}

export const capitalize = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1)

/* Joins names, and abbreviates more than four of them, as in "a, b and 9 more". */
export const formatShortList = (names: string[]): string =>
  formatList(names.length > 4 ? [...names.slice(0, 2), `${names.length - 2} more`] : names)

/* Joins names, as in "a, b and c". */
export const formatList = (names: string[]): string =>
  names.length < 2 ? names.join() : `${names.slice(0, -1).join(', ')} and ${names[names.length - 1]}`
