/* The clocks of a time zone. What they show is a number of milliseconds, as if the zone were UTC. */
import type { Shift } from '../api/types'

export const DAY = 86_400_000
export const WEEK = 7 * DAY

export interface Zone {
  name: string
  wall: (time: number) => number
  /* When the clocks show this. A time that they skip is one of the hour beside it. */
  instant: (wall: number) => number
}

function formatOf(name: string): Intl.DateTimeFormat | undefined {
  try {
    return new Intl.DateTimeFormat('sv-SE', { timeZone: name, dateStyle: 'short', timeStyle: 'medium' })
  } catch {
    return undefined
  }
}

export const findOwnZone = (): string => Intl.DateTimeFormat().resolvedOptions().timeZone

/* A zone that the browser does not know is shown as UTC, under that name. */
export function zoneOf(name: string): Zone {
  const format = formatOf(name)
  const wall = (time: number) => (format ? Date.parse(`${format.format(time).replace(' ', 'T')}Z`) : time)
  const instant = (shown: number) => {
    const guess = 2 * shown - wall(shown)
    return guess + shown - wall(guess)
  }
  return { name: format ? name : 'UTC', wall, instant }
}

const dateText = (wall: number): string => new Date(wall).toUTCString()
/* "4 Jan" */
export const dayOf = (wall: number): string => dateText(wall).slice(5, 11).replace(/^0/, '')
/* "Mon 4 Jan 09:00" */
export const timeOf = (wall: number): string => `${dateText(wall).slice(0, 3)} ${dayOf(wall)} ${dateText(wall).slice(17, 22)}`

/* 1 January 1970 was a Thursday. */
export const mondayOf = (wall: number): number => Math.floor((wall + 3 * DAY) / WEEK) * WEEK - 3 * DAY

export interface Piece {
  people: string[]
  from: number
  to: number
}

/* The parts of the shifts that lie in the week, by the clocks of the zone. */
export function piecesOf(shifts: Shift[], zone: Zone, monday: number): Piece[] {
  return shifts
    .map(({ people, from, to }) => ({
      people,
      from: Math.max(monday, zone.wall(Date.parse(from))),
      to: Math.min(monday + WEEK, zone.wall(Date.parse(to)))
    }))
    .filter((p) => p.to > p.from)
}
