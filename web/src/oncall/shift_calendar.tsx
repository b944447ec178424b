/* A schedule as a strip for each week. */
import { useState } from 'preact/hooks'
import { API, useAnswer } from '../api/client'
import type { Responses } from '../api/types'
import { list } from '../cluster/member_names'
import { Avatar, colourPerson } from '../components/avatar'
import { Button, Refusal } from '../components/button'
import { now } from '../lib/format'
import { path } from '../lib/router'
import { dayOf, mondayOf, piecesOf, timeOf, WEEK, type Zone } from './time_zone'

const WEEKS = 5
const DAYS = ['Mon', 'Tue', 'Wed', 'Thu', 'Fri', 'Sat', 'Sun']

export const names = (people: string[]): string => list(people) || 'Nobody'
const share = (ms: number): string => `${(100 * ms) / WEEK}%`

export function Weeks({ schedule, zone }: { schedule: string; zone: Zone }) {
  const [page, setPage] = useState(0)
  const present = zone.wall(now())
  const first = mondayOf(present) + page * WEEKS * WEEK
  const time = (wall: number) => new Date(zone.instant(wall)).toISOString()
  const range = new URLSearchParams({ from: time(first), to: time(first + WEEKS * WEEK) })
  const { value, error } = useAnswer<Responses['listShifts']>(`/oncall${path('schedules', schedule, 'shifts')}?${range}`)
  return (
    <div class="part">
      <Refusal error={error} />
      <div class="weeks">
        <span />
        <div class="days" aria-hidden="true">
          {DAYS.map((d) => (
            <span key={d}>{d}</span>
          ))}
        </div>
        {Array.from({ length: WEEKS }, (_, i) => first + i * WEEK).map((monday) => [
          <time key={monday}>{dayOf(monday)}</time>,
          <ol key={-monday} aria-label={`Week of ${dayOf(monday)}`}>
            {piecesOf(value?.shifts ?? [], zone, monday).map(({ people, from, to }) => (
              <li
                key={from}
                class={!people.length ? 'gap' : from <= present && present < to ? 'on' : ''}
                style={{ left: share(from - monday), width: share(to - from), ...colourPerson(people.join()) }}
                title={`${names(people)}: ${timeOf(from)} to ${timeOf(to)}`}
              >
                <span class={people.length ? 'shift' : 'sr'} data-initial={[...people.join()][0]}>
                  {names(people)}
                </span>
                <span class="sr">{`: ${timeOf(from)} to ${timeOf(to)}`}</span>
              </li>
            ))}
            {mondayOf(present) === monday && <li class="present" aria-hidden="true" style={{ left: share(present - monday) }} />}
          </ol>
        ])}
      </div>
      <p class="acts">
        {[...new Set(value?.shifts.map((shift) => shift.people.join()))].filter(Boolean).map((people) => (
          <span key={people}>
            <Avatar name={people} />
            {names(people.split(','))}
          </span>
        ))}
      </p>
      <div class="acts">
        <Button label="Earlier" disabled={!page} act={() => setPage(page - 1)} />
        <Button label="Later" act={() => setPage(page + 1)} />
        <a class="b" href={`${API}/oncall${path('schedules', `${schedule}.ics`)}`}>
          iCal feed
        </a>
      </div>
    </div>
  )
}
