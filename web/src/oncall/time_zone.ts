/* Converts between instants and wall times. A wall time is what the clocks of a zone show, in milliseconds as if that zone were UTC. */

import type { Shift } from '../api/types'
import { DAY } from '../lib/format'

export const WEEK = 7 * DAY

export interface TimeZone {
  name: string
  toWallTime: (time: number) => number
  /* A wall time that is skipped by daylight saving time gives an instant in an adjacent hour. */
  toInstant: (wallTime: number) => number
}

/* Returns undefined for an unknown zone. The Swedish locale is used because it writes dates as ISO 8601 does. */
function createFormat(name: string): Intl.DateTimeFormat | undefined {
  try {
    return new Intl.DateTimeFormat('sv-SE', { timeZone: name, dateStyle: 'short', timeStyle: 'medium' })
  } catch {
    return undefined
  }
}

export const getBrowserZone = (): string => Intl.DateTimeFormat().resolvedOptions().timeZone

/* A zone that the browser does not know is replaced by UTC. */
export function createTimeZone(name: string): TimeZone {
  const format = createFormat(name)
  const toWallTime = (time: number) => (format ? Date.parse(`${format.format(time).replace(' ', 'T')}Z`) : time)
  const toInstant = (wallTime: number) => {
    // Subtract the zone's offset, and then correct the result in case the offset differs at that instant.
    const guess = 2 * wallTime - toWallTime(wallTime)
    return guess + wallTime - toWallTime(guess)
  }
  return { name: format ? name : 'UTC', toWallTime, toInstant }
}

const toUtcString = (wallTime: number): string => new Date(wallTime).toUTCString()
/* Returns a text such as "4 Jan". */
export const formatWallDay = (wallTime: number): string => toUtcString(wallTime).slice(5, 11).replace(/^0/, '')
/* Returns a text such as "Mon 4 Jan 09:00". */
export const formatWallTime = (wallTime: number): string =>
  `${toUtcString(wallTime).slice(0, 3)} ${formatWallDay(wallTime)} ${toUtcString(wallTime).slice(17, 22)}`

/* Returns a text such as "Mon 4 Jan 09:00 to Mon 11 Jan 09:00". */
export const formatRange = (zone: TimeZone, range: { from: string; to: string }): string =>
  [range.from, range.to].map((time) => formatWallTime(zone.toWallTime(Date.parse(time)))).join(' to ')

/* These two convert between an instant and the value of an input of the type datetime-local. */
export const toInputValue = (zone: TimeZone, time: string | number): string =>
  new Date(zone.toWallTime(+new Date(time))).toISOString().slice(0, 16)
export const fromInputValue = (zone: TimeZone, value: string): string => new Date(zone.toInstant(Date.parse(`${value}Z`))).toISOString()

/* Returns the preceding Monday at 00:00. The offset is needed because 1 January 1970 was a Thursday. */
export const getStartOfWeek = (wallTime: number): number => Math.floor((wallTime + 3 * DAY) / WEEK) * WEEK - 3 * DAY

export interface ShiftPart {
  people: string[]
  from: number
  to: number
}

/* Returns the parts of the shifts that lie in the week, in wall times. */
export function clipShiftsToWeek(shifts: Shift[], zone: TimeZone, monday: number): ShiftPart[] {
  return shifts
    .map(({ people, from, to }) => ({
      people,
      from: Math.max(monday, zone.toWallTime(Date.parse(from))),
      to: Math.min(monday + WEEK, zone.toWallTime(Date.parse(to)))
    }))
    .filter((part) => part.to > part.from)
}
