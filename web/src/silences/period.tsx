/* The period in which a silence is in effect: the choices of the form, and its description in lists. */

import { useState } from 'preact/hooks'
import type { Silence } from '../api/types'
import { formatTime, HOUR, now } from '../lib/format'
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
  describe: () => string
}

const describeEndIn = (ms: number) => {
  const date = new Date(now() + ms)
  const utc = date.toISOString().slice(11, 16)
  const local = formatTime(+date)
  return `Ends at ${local}${local === utc ? '' : ` (${utc} UTC)`}.`
}

export const DURATION_CHOICES: DurationChoice[] = [
  { label: '30 min', getEnd: () => ({ duration: '30m' }), describe: () => describeEndIn(HOUR / 2) },
  { label: '2 h', getEnd: () => ({ duration: '2h' }), describe: () => describeEndIn(2 * HOUR) },
  {
    label: 'until 08:00',
    getEnd: () => ({ expires: getNextMorning().toISOString() }),
    describe: () => describeEndIn(+getNextMorning() - now())
  },
  { label: 'until OK', getEnd: () => ({ until: 'ok' }), describe: () => 'Each of these alerts, until it is OK again.' }
]

/* Parses a period as the URL stores it: days/from/to/begin/end. Returns undefined if it has neither daily hours nor an end. */
export function parseCustomPeriod(period: string): Partial<Silence> | undefined {
  const [days, from, to, begin, end] = period.split('/')
  const bounds = { ...(begin ? { starts: new Date(begin).toISOString() } : {}), ...(end ? { expires: new Date(end).toISOString() } : {}) }
  if (from && to) return { windows: [{ ...(days ? { days } : {}), from, to }], zone: getBrowserZone(), ...bounds }
  return end ? bounds : undefined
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

export function describePeriod(silence: Silence): string {
  const end = silence.until ? 'until OK' : silence.expires ? `until ${formatTime(silence.expires)}` : 'until it is ended'
  const zone = silence.zone && silence.zone !== getBrowserZone() ? ` (${silence.zone})` : ''
  const from = Date.parse(silence.starts ?? '') > now() ? [`from ${formatTime(silence.starts)}`] : []
  return [...(silence.windows ?? []).map((w) => `${formatDays(w.days)} ${w.from} to ${w.to}${zone}`), ...from, end].join(', ')
}
