/* A calendar of a schedule's shifts, with one horizontal strip for each week. A click on a shift covers or swaps it. */

import { useEffect, useState } from 'preact/hooks'
import { API_PATH } from '../api/client'
import { mayRespond } from '../api/session'
import type { Responses, Shift } from '../api/types'
import { refetch, useResponse } from '../api/use_response'
import { Avatar, getPersonColour } from '../components/avatar'
import { ErrorBanner } from '../components/banners'
import { Button } from '../components/button'
import { formatList, now } from '../lib/format'
import { buildPath } from '../lib/router'
import { ShiftDialog } from './shift_dialog'
import { clipShiftsToWeek, formatWallDay, formatWallTime, getStartOfWeek, type ShiftPart, type TimeZone, WEEK } from './time_zone'

const WEEKS_PER_PAGE = 5
const DAYS = ['Mon', 'Tue', 'Wed', 'Thu', 'Fri', 'Sat', 'Sun']

export const formatPeople = (people: string[]): string => formatList(people) || 'Nobody'
const toPercentOfWeek = (ms: number): string => `${(100 * ms) / WEEK}%`

/* The name and the times of a shift. With `onClick` it is a button. */
function ShiftLabel({ part: { people, from, to }, onClick }: { part: ShiftPart; onClick: (() => void) | undefined }) {
  const label = (
    <>
      <span class={people.length ? 'shift' : 'visually-hidden'} data-initial={[...people.join()][0]}>
        {formatPeople(people)}
      </span>
      <span class="visually-hidden">{`: ${formatWallTime(from)} to ${formatWallTime(to)}`}</span>
    </>
  )
  return onClick ? (
    <button type="button" aria-haspopup="dialog" onClick={onClick}>
      {label}
    </button>
  ) : (
    label
  )
}

/* Draws the shifts with their legend, by default from this week on. With `onClick`, those that have not ended are buttons. */
export function ShiftWeeks(props: {
  shifts: Shift[]
  zone: TimeZone
  weekCount: number
  firstMonday?: number
  onClick?: ((part: ShiftPart) => void) | undefined
}) {
  const wallTimeNow = props.zone.toWallTime(now())
  const { shifts, zone, weekCount, firstMonday = getStartOfWeek(wallTimeNow), onClick } = props
  return (
    <>
      <div class="weeks">
        <span />
        <div class="days" aria-hidden="true">
          {DAYS.map((day) => (
            <span key={day}>{day}</span>
          ))}
        </div>
        {Array.from({ length: weekCount }, (_, i) => firstMonday + i * WEEK).map((monday) => [
          <time key={monday}>{formatWallDay(monday)}</time>,
          <ol key={-monday} aria-label={`Week of ${formatWallDay(monday)}`}>
            {clipShiftsToWeek(shifts, zone, monday).map((part) => (
              <li
                key={part.from}
                class={!part.people.length ? 'gap' : part.from <= wallTimeNow && wallTimeNow < part.to ? 'active' : ''}
                style={{
                  left: toPercentOfWeek(part.from - monday),
                  width: toPercentOfWeek(part.to - part.from),
                  ...getPersonColour(part.people.join())
                }}
                title={`${formatPeople(part.people)}: ${formatWallTime(part.from)} to ${formatWallTime(part.to)}`}
              >
                <ShiftLabel part={part} onClick={onClick && part.to > wallTimeNow ? () => onClick(part) : undefined} />
              </li>
            ))}
            {getStartOfWeek(wallTimeNow) === monday && (
              <li class="present" aria-hidden="true" style={{ left: toPercentOfWeek(wallTimeNow - monday) }} />
            )}
          </ol>
        ])}
      </div>
      <p class="actions">
        {[...new Set(shifts.map((shift) => shift.people.join()))].filter(Boolean).map((names) => (
          <span key={names}>
            <Avatar name={names} />
            {formatPeople(names.split(','))}
          </span>
        ))}
      </p>
    </>
  )
}

/* `people` has the IDs of all people. The shifts are fetched again when `revision` changes, so that they agree with the card. */
export function ShiftCalendar(props: { schedule: string; zone: TimeZone; people: string[]; revision: string }) {
  const { schedule, zone, people } = props
  const [page, setPage] = useState(0)
  const [clicked, setClicked] = useState<Shift>()
  const isChangeable = mayRespond() && people.length > 0
  const firstMonday = getStartOfWeek(zone.toWallTime(now())) + page * WEEKS_PER_PAGE * WEEK
  const toIsoTime = (wall: number) => new Date(zone.toInstant(wall)).toISOString()
  const range = new URLSearchParams({ from: toIsoTime(firstMonday), to: toIsoTime(firstMonday + WEEKS_PER_PAGE * WEEK) })
  const { value, error } = useResponse<Responses['listShifts']>(`/oncall${buildPath('schedules', schedule, 'shifts')}?${range}`, 'shifts')
  useEffect(() => refetch('shifts'), [props.revision])
  return (
    <div class="section">
      <ErrorBanner error={error} />
      <ShiftWeeks
        shifts={value?.shifts ?? []}
        zone={zone}
        weekCount={WEEKS_PER_PAGE}
        firstMonday={firstMonday}
        onClick={isChangeable ? (part) => setClicked({ ...part, from: toIsoTime(part.from), to: toIsoTime(part.to) }) : undefined}
      />
      {page < 0 && <p class="muted">Past shifts are shown as today’s rotations would have had them.</p>}
      {page >= 0 && isChangeable && <p class="muted">Click a shift to cover or swap it.</p>}
      {clicked && <ShiftDialog schedule={schedule} zone={zone} clicked={clicked} people={people} onClose={() => setClicked(undefined)} />}
      <div class="actions">
        <Button label="Earlier" onClick={() => setPage(page - 1)} />
        <Button label="Later" onClick={() => setPage(page + 1)} />
        <a class="button" href={`${API_PATH}/oncall${buildPath('schedules', `${schedule}.ics`)}`}>
          iCal feed
        </a>
      </div>
    </div>
  )
}
