/* Who is on call, and who takes over. */
import { useRef, useState } from 'preact/hooks'
import { call, drop, mayChange, mayRespond, useAnswer } from '../api/client'
import type { OnCallAnswer, Schedule } from '../api/types'
import { list } from '../cluster/member_names'
import { Avatar } from '../components/avatar'
import { Button, Mark, Refusal, Section, State, say, useAction, useTitle } from '../components/button'
import { Empty } from '../components/empty_state'
import { count, now, span } from '../lib/format'
import { path } from '../lib/router'
import { People } from './people'
import { ScheduleDialog } from './schedule_dialog'
import { STEP_NAMES } from './schedule_draft'
import { names, Weeks } from './shift_calendar'
import { timeOf, type Zone, zoneOf } from './time_zone'

function verdict({ schedules }: OnCallAnswer): string {
  const [first] = schedules
  if (!first) return 'There is no schedule'
  return schedules.length === 1 ? `${names(first['on-call'])} ${first['on-call'].length > 1 ? 'are' : 'is'} on call` : 'On call'
}

function Override({ of, people, zone }: { of: Schedule; people: string[]; zone: Zone }) {
  const form = useRef<HTMLFormElement>(null)
  const [act, error] = useAction()
  const save = async () => {
    const typed = new FormData(form.current as HTMLFormElement)
    const time = (name: string) =>
      typed.get(name) ? { [name]: new Date(zone.instant(Date.parse(`${typed.get(name)}Z`))).toISOString() } : {}
    const person = String(typed.get('person'))
    const { id } = await call<{ id: string }>('POST', '/oncall/overrides', { schedule: of.id, person, ...time('from'), ...time('to') })
    form.current?.reset()
    say(`${person} takes over.`, () => drop(`/oncall${path('overrides', id)}`))
  }
  return (
    <form
      ref={form}
      class="part"
      onSubmit={(e) => {
        e.preventDefault()
        act(save)
      }}
    >
      <h2>
        <span>
          Somebody else takes over <span class="muted">times in {zone.name}</span>
        </span>
      </h2>
      <div class="pair stacked">
        <label>
          Person{' '}
          <select class="field" name="person">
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
      <Refusal error={error} what="Not saved." />
      <div class="acts">
        <button class="b main" type="submit">
          Take over
        </button>
      </div>
    </form>
  )
}

/* `people` is missing in a response of an earlier release that the browser has stored. */
function describeStep({ notify, names: given, people = [] }: Schedule['steps'][number]): string {
  const role = notify === 'schedule' ? `Who is on call in ${list(given)}` : STEP_NAMES[notify]
  return role ? `${role}: ${list(people) || 'nobody'}` : names(people)
}

/* The weeks show the times without anybody, which are many in a schedule for office hours. */
function problemsOf(s: Schedule): string[] {
  const isGap = (text: string) => text.startsWith('nobody is on call from')
  const [first, ...later] = s.problems.filter(isGap)
  return [...s.problems.filter((text) => !isGap(text)), ...(first ? [first + (later.length ? ', and at later times' : '')] : [])]
}

function OneSchedule({ s, people, edit }: { s: Schedule; people: string[]; edit: () => void }) {
  const [act, error] = useAction()
  const zone = zoneOf(s.zone)
  const { steps = [] } = s // the browser may have stored the response of an earlier release
  const at = (time: string) => timeOf(zone.wall(Date.parse(time)))
  return (
    <section class="card" aria-label={s.id}>
      <Section name={s.id} n={`times in ${zone.name}`} />
      <div class="split">
        <div class="pane">
          <div class="part log two">
            <div>
              <span class="muted">Now</span>
              <span>
                {s['on-call'].map((name) => (
                  <Avatar key={name} name={name} />
                ))}
                <b>{names(s['on-call'])}</b> {s.until && `until ${at(s.until)}`}
              </span>
            </div>
            <div>
              <span class="muted">Next shift</span>
              <span>
                {s.next.map((name) => (
                  <Avatar key={name} name={name} />
                ))}
                {s.next.length ? names(s.next) : 'Nobody else'}
              </span>
            </div>
            {s.overrides.map((o) => (
              <div key={o.id}>
                <span class="muted">Override</span>
                <span>
                  {o.person} {Date.parse(o.from) > now() && `from ${at(o.from)}`} until {at(o.to)}
                  {o.by && `, set by ${o.by}`}{' '}
                  {mayRespond() && (
                    <Button label={`End ${o.person}’s turn`} act={() => act(() => drop(`/oncall${path('overrides', o.id)}`))} />
                  )}
                </span>
              </div>
            ))}
          </div>
          <Refusal error={error} />
          {problemsOf(s).map((text) => (
            <p class="say" key={text}>
              <Mark level="WARNING" plain />
              <span>{text}</span>
            </p>
          ))}
          <Weeks schedule={s.id} zone={zone} />
        </div>
        <div class="pane">
          <div class="part">
            <h2>{count(steps.length, 'step')}, until somebody acknowledges</h2>
            <div class="log two">
              {steps.map((step, i) => (
                <div key={i}>
                  <span class="muted">{step['after-seconds'] ? `after ${span(step['after-seconds'] * 1000)}` : 'at once'}</span>
                  <span>{describeStep(step)}</span>
                </div>
              ))}
            </div>
            {mayChange() && (
              <div class="acts">
                <Button label={`Change the schedule ${s.id}…`} act={edit} />
              </div>
            )}
          </div>
          {mayRespond() && people.length > 0 && <Override of={s} people={people} zone={zone} />}
        </div>
      </div>
    </section>
  )
}

export function OnCall() {
  const answer = useAnswer<OnCallAnswer>('/oncall', '', 10_000)
  const [dialog, setDialog] = useState<{ of?: Schedule }>()
  const all = answer.value
  useTitle('On call')
  return (
    <main>
      <State of={{ ...answer, value: undefined }} />
      <div class="verdict">
        <h1>{all ? verdict(all) : 'On call'}</h1>
        {mayChange() && !!all?.people.length && <Button main={!all.schedules.length} label="New schedule…" act={() => setDialog({})} />}
      </div>
      {all?.schedules.length === 0 && (
        <Empty icon="On call">
          A schedule names who is notified of an alert, and who is next if nobody acknowledges it. Add its people first.
        </Empty>
      )}
      {all?.schedules
        .toSorted((a, b) => a.id.localeCompare(b.id))
        .map((s) => (
          <OneSchedule key={s.id} s={s} people={all.people.map((p) => p.id).sort()} edit={() => setDialog({ of: s })} />
        ))}
      {all && <People people={all.people} />}
      {dialog && all && <ScheduleDialog of={dialog.of} all={all} close={() => setDialog(undefined)} />}
    </main>
  )
}
