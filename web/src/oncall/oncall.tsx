/* Who is on call, and who takes over. */
import { useRef, useState } from 'preact/hooks'
import { clock, dayAndTime, now } from '../format'
import { list } from '../members'
import { Button, Mark, Refusal, Section, State, say, useAction, useTitle } from '../parts'
import { path } from '../route'
import { API, call, drop, mayChange, useAnswer } from '../server'
import type { OnCallAnswer, Schedule, Shift } from '../types'

const DAYS = 14
const names = (people: string[]): string => (people.length ? list(people) : 'Nobody')

function verdict({ schedules }: OnCallAnswer): string {
  const [first] = schedules
  if (!first) return 'There is no schedule'
  return schedules.length === 1 ? `${names(first['on-call'])} ${first['on-call'].length > 1 ? 'are' : 'is'} on call` : 'On call'
}

function Override({ of, people }: { of: Schedule; people: string[] }) {
  const form = useRef<HTMLFormElement>(null)
  const [act, error] = useAction()
  const save = async () => {
    const typed = new FormData(form.current as HTMLFormElement)
    const time = (name: string) => (typed.get(name) ? { [name]: new Date(String(typed.get(name))).toISOString() } : {})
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
      <h2>Somebody else takes over</h2>
      <div class="many">
        <label>
          Person{' '}
          <select class="field" name="person">
            {people.map((p) => (
              <option key={p}>{p}</option>
            ))}
          </select>
        </label>
        <label>
          From, else now <input class="field" type="datetime-local" name="from" />
        </label>
        <label>
          Until <input class="field" type="datetime-local" name="to" required />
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

function OneSchedule({ s, people }: { s: Schedule; people: string[] }) {
  const [all, setAll] = useState(false)
  const shifts = useAnswer<{ shifts: Shift[] }>(all ? `/oncall${path('schedules', s.id, 'shifts')}` : '').value?.shifts
  const [act, error] = useAction()
  return (
    <section aria-label={s.id}>
      <Section name={s.id} n={s.zone} />
      {s.problems.map((text) => (
        <p class="say" key={text}>
          <Mark level="WARNING" plain />
          <span>{text}</span>
        </p>
      ))}
      <div class="part log two">
        <div>
          <span class="muted">Now</span>
          <span>
            <b>{names(s['on-call'])}</b> {s.until && `until ${clock(s.until)}`}
          </span>
        </div>
        <div>
          <span class="muted">Next</span>
          <span>{s.next.length ? names(s.next) : 'Nobody else'}</span>
        </div>
        {s.overrides.map((o) => (
          <div key={o.id}>
            <span class="muted">Override</span>
            <span>
              {o.person} {Date.parse(o.from) > now() && `from ${clock(o.from)}`} until {clock(o.to)}
              {o.by && `, set by ${o.by}`}{' '}
              {mayChange() && <Button label={`End ${o.person}’s turn`} act={() => act(() => drop(`/oncall${path('overrides', o.id)}`))} />}
            </span>
          </div>
        ))}
      </div>
      <Refusal error={error} />
      <div class="part">
        <Button label={`The next ${DAYS} days`} on={all} act={() => setAll(!all)} />
        {shifts && (
          <>
            <div class="acts log two">
              {shifts.map((t) => (
                <div key={t.from}>
                  <time dateTime={t.from}>{dayAndTime(t.from)}</time>
                  <span class={t.people.length ? '' : 'bad'}>{names(t.people)}</span>
                </div>
              ))}
            </div>
            <p>
              <a href={`${API}/oncall${path('schedules', `${s.id}.ics`)}`}>As a calendar</a>
            </p>
          </>
        )}
      </div>
      {mayChange() && people.length > 0 && <Override of={s} people={people} />}
    </section>
  )
}

export function OnCall() {
  const answer = useAnswer<OnCallAnswer>('/oncall', '', 10_000)
  const all = answer.value
  useTitle('On call')
  return (
    <main>
      <State of={{ ...answer, value: undefined }} />
      <div class="verdict">
        <h1>{all ? verdict(all) : 'On call'}</h1>
      </div>
      {all?.schedules.length === 0 && (
        <p class="pad">
          A schedule names who is notified of an alert, and who is next if nobody answers. It is a file, loaded with{' '}
          <code>kapacitor apply</code>.
        </p>
      )}
      {all?.schedules.map((s) => (
        <OneSchedule key={s.id} s={s} people={all.people.map((p) => p.id)} />
      ))}
    </main>
  )
}
