/* The screen "On call": each schedule with its shifts, overrides and escalation steps, followed by the people. */

import { useRef, useState } from 'preact/hooks'
import { mayChange, mayRespond } from '../api/session'
import type { OnCallOverview, Schedule } from '../api/types'
import { useAction } from '../api/use_action'
import { useResponse } from '../api/use_response'
import { Avatar } from '../components/avatar'
import { ErrorBanner, ResponseStatus } from '../components/banners'
import { Button } from '../components/button'
import { EmptyState } from '../components/empty_state'
import { Hints } from '../components/hints'
import { LevelIcon } from '../components/level_icon'
import { useTitle } from '../components/page_title'
import { confirmAction } from '../components/prompt'
import { Section } from '../components/section'
import { formatDuration, formatList, now, pluralize } from '../lib/format'
import { handleSubmit } from '../lib/submit'
import { PeopleSection } from './people'
import { ScheduleDialog } from './schedule_dialog'
import { STEP_NAMES } from './schedule_draft'
import { formatPeople, ShiftCalendar } from './shift_calendar'
import { changeShifts, endOverrides } from './shift_dialog'
import { createTimeZone, formatRange, formatWallTime, fromInputValue, type TimeZone } from './time_zone'

function formatHeadline({ schedules }: OnCallOverview): string {
  const [first] = schedules
  if (!first) return 'There is no schedule'
  return schedules.length === 1 ? `${formatPeople(first['on-call'])} ${first['on-call'].length > 1 ? 'are' : 'is'} on call` : 'On call'
}

function OverrideForm({ schedule, people, zone }: { schedule: Schedule; people: string[]; zone: TimeZone }) {
  const form = useRef<HTMLFormElement>(null)
  const [runAction, error] = useAction()
  const save = async () => {
    const formData = new FormData(form.current as HTMLFormElement)
    const readTime = (name: string) => fromInputValue(zone, String(formData.get(name)))
    const person = String(formData.get('person'))
    const override = { person, from: formData.get('from') ? readTime('from') : undefined, to: readTime('to') }
    await changeShifts(schedule.id, [override], formData.has('tells'), `${person} takes over.`)
    form.current?.reset()
  }
  return (
    <form ref={form} class="section" onSubmit={handleSubmit(() => runAction(save))}>
      <h2>
        <span>
          Somebody else takes over <span class="muted">times in {zone.name}</span>
        </span>
      </h2>
      <div class="field-row stacked">
        <label>
          Person{' '}
          <select class="field" name="person" required>
            <option value="">Choose…</option>
            {people.map((p) => (
              <option key={p}>{p}</option>
            ))}
          </select>
        </label>
        <label>
          Start (optional) <input class="field" type="datetime-local" name="from" />
        </label>
        <label>
          End <input class="field" type="datetime-local" name="to" required />
        </label>
      </div>
      <ErrorBanner error={error} title="Not saved." />
      <div class="actions">
        <button class="button primary" type="submit">
          Take over
        </button>
        <label>
          <input type="checkbox" name="tells" /> Tell both people
        </label>
      </div>
    </form>
  )
}

/* Describes who an escalation step notifies. */
function describeStep({ notify, names: scheduleNames, people }: Schedule['steps'][number]): string {
  const role = notify === 'schedule' ? `Who is on call in ${formatList(scheduleNames)}` : STEP_NAMES[notify]
  return role ? `${role}: ${formatList(people) || 'nobody'}` : formatPeople(people)
}

/* Begins with the first gap in the coverage, and omits the others. A schedule for office hours has many, and the calendar shows them. */
function listProblems(schedule: Schedule): string[] {
  const { problems, gaps = 0 } = schedule
  const gapsBegin = problems.length - gaps
  const firstGap = gaps ? [`${problems[gapsBegin]}${gaps > 1 ? ', and at later times' : ''}`] : []
  return [...firstGap, ...problems.slice(0, gapsBegin)]
}

/* Ends a cover, or both halves of a swap, whose IDs differ only in the suffix "-2". */
async function endCover(schedule: Schedule, id: string, zone: TimeZone): Promise<void> {
  const ended = schedule.overrides.filter((other) => [id, `${id}-2`].includes(other.id) || `${other.id}-2` === id)
  const turns = ended.map((override) => `${override.person} no longer takes over from ${formatRange(zone, override)}.`)
  const noun = ended.length > 1 ? 'swap' : 'cover'
  if (!(await confirmAction(`End the ${noun}`, `${turns.join(' ')} Both people are told. Whoever is away stays away.`))) return
  await endOverrides(
    ended.map((override) => override.id),
    true,
    `The ${noun} has ended.`
  )
}

function ScheduleCard({ schedule, overview, onEdit }: { schedule: Schedule; overview: OnCallOverview; onEdit: () => void }) {
  const people = overview.people.map((person) => person.id).sort()
  const [runAction, error] = useAction()
  const zone = createTimeZone(schedule.zone)
  const { steps } = schedule
  const formatInZone = (time: string) => formatWallTime(zone.toWallTime(Date.parse(time)))
  return (
    <section class="card" aria-label={schedule.id}>
      <Section title={schedule.id} count={`times in ${zone.name}`} />
      <div class="split">
        <div class="pane">
          <div class="section log two-columns">
            <div>
              <span class="muted">Now</span>
              <span>
                {schedule['on-call'].map((name) => (
                  <Avatar key={name} name={name} />
                ))}
                <b>{formatPeople(schedule['on-call'])}</b> {schedule.until && `until ${formatInZone(schedule.until)}`}
                {schedule.away && `. Away: ${formatList(schedule.away)}`}
              </span>
            </div>
            <div>
              <span class="muted">Next shift</span>
              <span>
                {schedule.next.map((name) => (
                  <Avatar key={name} name={name} />
                ))}
                {schedule.next.length ? formatPeople(schedule.next) : 'Nobody else'}
              </span>
            </div>
            {schedule.overrides.map((override) => (
              <div key={override.id}>
                <span class="muted">Override</span>
                <span>
                  {override.person} {Date.parse(override.from) > now() && `from ${formatInZone(override.from)}`} until{' '}
                  {formatInZone(override.to)}
                  {override.away && `, while ${override.away} is away`}
                  {override.by && `, set by ${override.by}`}{' '}
                  {mayRespond() && (
                    <Button
                      label={`End ${override.person}’s turn`}
                      onClick={() => runAction(() => endCover(schedule, override.id, zone))}
                    />
                  )}
                </span>
              </div>
            ))}
          </div>
          <ErrorBanner error={error} />
          {listProblems(schedule).map((text) => (
            <p class="banner" key={text}>
              <LevelIcon level="WARNING" decorative />
              <span>{text}</span>
            </p>
          ))}
          <ShiftCalendar
            schedule={schedule.id}
            zone={zone}
            people={people}
            revision={JSON.stringify([schedule['on-call'], schedule.next, schedule.until, schedule.overrides, overview.absences])}
          />
        </div>
        <div class="pane">
          <div class="section">
            <h2>{pluralize(steps.length, 'step')}, until somebody acknowledges</h2>
            <div class="log two-columns">
              {steps.map((step, i) => (
                <div key={i}>
                  <span class="muted">{step['after-seconds'] ? `after ${formatDuration(step['after-seconds'] * 1000)}` : 'at once'}</span>
                  <span>{describeStep(step)}</span>
                </div>
              ))}
            </div>
            {mayChange() && (
              <div class="actions">
                <Button label={`Change the schedule ${schedule.id}…`} onClick={onEdit} />
              </div>
            )}
          </div>
          {mayRespond() && people.length > 0 && <OverrideForm schedule={schedule} people={people} zone={zone} />}
        </div>
      </div>
    </section>
  )
}

export function OnCallScreen() {
  const response = useResponse<OnCallOverview>('/oncall', '', 10_000)
  const [dialog, setDialog] = useState<{ schedule?: Schedule }>()
  const overview = response.value
  useTitle('On call')
  return (
    <main>
      <ResponseStatus response={{ ...response, value: undefined }} />
      <div class="screen-header">
        <h1>{overview ? formatHeadline(overview) : 'On call'}</h1>
        {mayChange() && !!overview?.schedules.length && (
          <a class="button" href="/setup">
            Test page
          </a>
        )}
        {mayChange() && !!overview?.people.length && (
          <Button primary={!overview.schedules.length} label="New schedule…" onClick={() => setDialog({})} />
        )}
      </div>
      {overview?.schedules.length === 0 && (
        <EmptyState icon="On call">
          A schedule names who is notified of an alert, and who is next if nobody acknowledges it. Add its people first.
        </EmptyState>
      )}
      {overview?.schedules
        .toSorted((a, b) => a.id.localeCompare(b.id))
        .map((schedule) => (
          <ScheduleCard key={schedule.id} schedule={schedule} overview={overview} onEdit={() => setDialog({ schedule })} />
        ))}
      <Hints kind="schedule" />
      {overview && <PeopleSection overview={overview} />}
      {dialog && overview && <ScheduleDialog existing={dialog.schedule} overview={overview} onClose={() => setDialog(undefined)} />}
    </main>
  )
}
