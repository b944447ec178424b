/* The period in which a silence is in effect: the choices of the form, and its description in lists. */

import { useState } from 'preact/hooks'
import type { Silence } from '../api/types'
import { formatLevelLowercase, formatTime, now, parseDuration } from '../lib/format'
import { getBrowserZone } from '../oncall/time_zone'

/* Returns the next 08:00 in the browser's zone. */
function getNextMorning(): Date {
  const date = new Date(now())
  // Hour 32 is 08:00 of the next day.
  date.setHours(date.getHours() >= 8 ? 32 : 8, 0, 0, 0)
  return date
}

interface DurationChoice {
  label: string
  getEnd: () => Partial<Silence> & { duration?: string }
}

export const DURATION_CHOICES: DurationChoice[] = [
  { label: '30 min', getEnd: () => ({ duration: '30m' }) },
  { label: '2 h', getEnd: () => ({ duration: '2h' }) },
  { label: 'until 08:00', getEnd: () => ({ expires: getNextMorning().toISOString() }) },
  { label: 'until OK', getEnd: () => ({ until: 'ok' }) }
]

/* Returns one sentence that says what a new silence will mute, and when. `what` describes its alerts. */
export function describeNewSilence(what: string, { duration, ...silence }: Partial<Silence> & { duration?: string }): string {
  const levels = silence.levels ? ` at the level ${silence.levels.map(formatLevelLowercase).join(' or ')}` : ''
  if (silence.until) return `This mutes ${what}${levels}, if open now, each until it is OK again.`
  const end = duration ? { expires: new Date(now() + parseDuration(duration)).toISOString() } : {}
  const start = silence.windows || Date.parse(silence.starts ?? '') > now() ? '' : 'from now '
  return `This mutes ${what}${levels}, ${start}${describePeriod({ ...silence, ...end })}.`
}

/* Parses a period as the URL stores it: days/from/to/begin/end. For one that is incomplete or impossible, it returns what to correct. */
export function parseCustomPeriod(period: string): Partial<Silence> | string {
  const [days, from, to, begin, end] = period.split('/')
  const [startsAt, endsAt] = [begin ? Date.parse(begin) : 0, end ? Date.parse(end) : Infinity]
  if (Number.isNaN(startsAt + endsAt)) return 'Choose valid dates.'
  if ((days || from || to) && !(from && to))
    return 'Recurring hours need both “from” and “to”. For a single period, use “begins” and “ends”.'
  if (!end && !from) return 'Choose when it ends, or the days and hours in which it recurs.'
  if (endsAt <= now()) return 'Its end is in the past.'
  if (endsAt <= startsAt) return 'Its end must be after its beginning.'
  return {
    ...(from && to ? { windows: [{ ...(days ? { days } : {}), from, to }], zone: getBrowserZone() } : {}),
    ...(begin ? { starts: new Date(startsAt).toISOString() } : {}),
    ...(end ? { expires: new Date(endsAt).toISOString() } : {})
  }
}

const PERIOD_FIELDS: [string, string, 'time' | 'datetime-local'][] = [
  ['from', 'from', 'time'],
  ['to', 'to', 'time'],
  ['begins', 'begin', 'datetime-local'],
  ['ends', 'end', 'datetime-local']
]

/* Renders the fields for a silence that begins later, or that recurs between two times of day. */
export function CustomPeriodFields({ period, onChange }: { period: string; onChange: (period: string) => void }) {
  const [initial] = useState(period.split('/'))
  return (
    <form
      class="group custom-period"
      onInput={(event) => onChange([...new FormData(event.currentTarget).values()].join('/'))}
      onSubmit={(event) => event.preventDefault()}
    >
      <label>
        On days <input class="field" name="days" placeholder="mon-fri" size={8} defaultValue={initial[0]} />
      </label>
      {PERIOD_FIELDS.map(([label, name, type], i) => (
        <label key={name}>
          {label} <input class="field" name={name} type={type} defaultValue={initial[i + 1]} />
        </label>
      ))}
    </form>
  )
}

const WEEKDAYS = 'mon,tue,wed,thu,fri,sat,sun'

/* Shortens consecutive days, as in "mon-fri". */
const formatDays = (days = 'each day'): string =>
  days.length > 7 && WEEKDAYS.includes(days) ? `${days.slice(0, 3)}-${days.slice(-3)}` : days

/* A silence needs its time of day even if it is weeks ahead. */
const formatMoment = (time: string | undefined): string => formatTime(time, { withTimeOfDay: true })

export function describePeriod(silence: Partial<Silence>): string {
  const end = silence.until ? 'until OK' : silence.expires ? `until ${formatMoment(silence.expires)}` : 'until it is ended'
  const zone = silence.zone && silence.zone !== getBrowserZone() ? ` (${silence.zone})` : ''
  const from = Date.parse(silence.starts ?? '') > now() ? [`from ${formatMoment(silence.starts)}`] : []
  const windows = (silence.windows ?? []).map((w) => `${formatDays(w.days)}${w.from ? ` ${w.from} to ${w.to}` : ''}${zone}`)
  return [...windows, ...from, end].join(', ')
}
