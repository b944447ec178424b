/* A calendar of a schedule's shifts, with one horizontal strip for each week. */

import { useState } from 'preact/hooks'
import { API_PATH } from '../api/client'
import type { Responses } from '../api/types'
import { useResponse } from '../api/use_response'
import { Avatar, getPersonColour } from '../components/avatar'
import { ErrorBanner } from '../components/banners'
import { Button } from '../components/button'
import { formatList, now } from '../lib/format'
import { buildPath } from '../lib/router'
import { clipShiftsToWeek, formatWallDay, formatWallTime, getStartOfWeek, type TimeZone, WEEK } from './time_zone'

const WEEKS_PER_PAGE = 5
const DAYS = ['Mon', 'Tue', 'Wed', 'Thu', 'Fri', 'Sat', 'Sun']

export const formatPeople = (people: string[]): string => formatList(people) || 'Nobody'
const toPercentOfWeek = (ms: number): string => `${(100 * ms) / WEEK}%`

export function ShiftCalendar({ schedule, zone }: { schedule: string; zone: TimeZone }) {
  const [page, setPage] = useState(0)
  const wallTimeNow = zone.toWallTime(now())
  const firstMonday = getStartOfWeek(wallTimeNow) + page * WEEKS_PER_PAGE * WEEK
  const toIsoTime = (wall: number) => new Date(zone.toInstant(wall)).toISOString()
  const range = new URLSearchParams({ from: toIsoTime(firstMonday), to: toIsoTime(firstMonday + WEEKS_PER_PAGE * WEEK) })
  const { value, error } = useResponse<Responses['listShifts']>(`/oncall${buildPath('schedules', schedule, 'shifts')}?${range}`)
  return (
    <div class="section">
      <ErrorBanner error={error} />
      <div class="weeks">
        <span />
        <div class="days" aria-hidden="true">
          {DAYS.map((day) => (
            <span key={day}>{day}</span>
          ))}
        </div>
        {Array.from({ length: WEEKS_PER_PAGE }, (_, i) => firstMonday + i * WEEK).map((monday) => [
          <time key={monday}>{formatWallDay(monday)}</time>,
          <ol key={-monday} aria-label={`Week of ${formatWallDay(monday)}`}>
            {clipShiftsToWeek(value?.shifts ?? [], zone, monday).map(({ people, from, to }) => (
              <li
                key={from}
                class={!people.length ? 'gap' : from <= wallTimeNow && wallTimeNow < to ? 'active' : ''}
                style={{ left: toPercentOfWeek(from - monday), width: toPercentOfWeek(to - from), ...getPersonColour(people.join()) }}
                title={`${formatPeople(people)}: ${formatWallTime(from)} to ${formatWallTime(to)}`}
              >
                <span class={people.length ? 'shift' : 'visually-hidden'} data-initial={[...people.join()][0]}>
                  {formatPeople(people)}
                </span>
                <span class="visually-hidden">{`: ${formatWallTime(from)} to ${formatWallTime(to)}`}</span>
              </li>
            ))}
            {getStartOfWeek(wallTimeNow) === monday && (
              <li class="present" aria-hidden="true" style={{ left: toPercentOfWeek(wallTimeNow - monday) }} />
            )}
          </ol>
        ])}
      </div>
      <p class="actions">
        {[...new Set(value?.shifts.map((shift) => shift.people.join()))].filter(Boolean).map((people) => (
          <span key={people}>
            <Avatar name={people} />
            {formatPeople(people.split(','))}
          </span>
        ))}
      </p>
      <div class="actions">
        <Button label="Earlier" disabled={!page} onClick={() => setPage(page - 1)} />
        <Button label="Later" onClick={() => setPage(page + 1)} />
        <a class="button" href={`${API_PATH}/oncall${buildPath('schedules', `${schedule}.ics`)}`}>
          iCal feed
        </a>
      </div>
    </div>
  )
}
