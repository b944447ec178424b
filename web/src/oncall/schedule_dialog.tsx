/* The dialog in which a schedule is created, changed and deleted. */
import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { call, drop } from '../api/client'
import type { OnCallAnswer, Schedule } from '../api/types'
import { list, some } from '../cluster/member_names'
import { Button, say, useAction } from '../components/button'
import { type Choice, ChoiceField, FormDialog, TextField, useStored } from '../components/form'
import { confirm } from '../components/prompt'
import { Folded } from '../handlers/option_fields'
import { joinTexts, type Options } from '../handlers/options'
import { loadReceivers, nameReceiver } from '../handlers/receivers'
import { now } from '../lib/format'
import { path } from '../lib/router'
import { describeHandover, fetchPreview, Preview } from './handover_preview'
import { type Draft, listPeople, namesPeople, STEP_NAMES, writeSchedule } from './schedule_draft'
import { findOwnZone, zoneOf } from './time_zone'

const DEFAULT_STEPS = [{ notify: 'on-call' }, { notify: 'next', after: '5m' }, { notify: 'everybody', after: '10m' }]
const OTHER = 'schedule:' // before the name of another schedule, in the choices of a step

interface Row {
  row: Options
  n: number
  change: (keys: Options) => void
}

const bindKey = ({ row, n, change }: Row, key: string) => ({
  name: n > 1 ? `${key}-${n}` : key,
  value: joinTexts(row[key]),
  set: (text: string) => change({ [key]: text })
})

/* Rotations or steps. `least`: so many cannot be removed. */
function Rows(props: {
  noun: string
  rows: Options[]
  least: number
  next: Options
  set: (rows: Options[]) => void
  children: (row: Row) => ComponentChildren
}) {
  const { noun, rows, set } = props
  return (
    <>
      {rows.map((row, i) => (
        <fieldset key={i} class="settings">
          <legend>
            {noun} {i + 1}{' '}
            {rows.length > props.least && (
              <button type="button" class="text" aria-label={`Remove ${noun} ${i + 1}`} onClick={() => set(rows.toSpliced(i, 1))}>
                Remove
              </button>
            )}
          </legend>
          {props.children({ row, n: i + 1, change: (keys) => set(rows.with(i, { ...row, ...keys })) })}
        </fieldset>
      ))}
      <div>
        <Button label={`Add a ${noun}`} act={() => set([...rows, props.next])} />
      </div>
    </>
  )
}

const Rotation = (r: Row) => (
  <>
    <div class="pair">
      <TextField {...bindKey(r, 'people')} label="People" about="In the order of their shifts, separated by commas." required />
      <TextField {...bindKey(r, 'change')} label="Handover" about='"mon 09:00" each week, "09:00" each day.' />
    </div>
    <div class="pair">
      <TextField {...bindKey(r, 'from')} label="First day" about="The first person begins on it." />
      <TextField
        {...bindKey(r, 'every')}
        label="Length of a shift"
        about="The number of handovers that a person stays on call."
        placeholder="1"
      />
      <TextField {...bindKey(r, 'hours')} label="Hours" about="Such as mon-fri 08:00-18:00" placeholder="always" />
    </div>
    {r.n > 1 && <p class="muted">In its hours, it replaces the rotations above.</p>}
  </>
)

function Step({ others, ...r }: Row & { others: string[] }) {
  const { notify } = r.row
  const other = (notify as { schedule?: string }).schedule
  const choices: Choice[] = [
    ...Object.entries(STEP_NAMES),
    ['', 'Certain people'],
    ...[...new Set(others.concat(other ?? []))].map((id): Choice => [OTHER + id, `Who is on call in ${id}`])
  ]
  return (
    <div class="pair">
      <ChoiceField
        name={`step-${r.n}`}
        label="Notify"
        value={other ? OTHER + other : namesPeople(notify) ? '' : `${notify}`}
        choices={choices}
        set={(value) => r.change({ notify: value.startsWith(OTHER) ? { schedule: value.slice(OTHER.length) } : value || [] })}
      />
      {namesPeople(notify) && <TextField {...bindKey(r, 'notify')} set={(text) => r.change({ notify: [text] })} label="People" required />}
      <TextField {...bindKey(r, 'after')} label="Time since the alert" placeholder="at once" />
    </div>
  )
}

/* False: the user has cancelled. */
async function deleteSchedule({ id, overrides }: Schedule, all: OnCallAnswer): Promise<boolean> {
  const users = [
    ...(await loadReceivers()).filter((r) => r.kind === 'oncall' && r.to?.includes(id)).map(nameReceiver),
    ...all.schedules.filter((s) => s.steps.some((t) => t.notify === 'schedule' && t.names.includes(id))).map((s) => `a step of ${s.id}`)
  ]
  const effect = users.length ? `Then ${some(users)} will notify nobody.` : 'No handler or running task uses it.'
  if (!(await confirm(`Delete ${id}`, `${effect} Its people stay.`))) return false
  await drop(path('oncall', 'schedules', id))
  for (const o of overrides) await drop(path('oncall', 'overrides', o.id))
  return true
}

/* Without `of` the schedule is new. */
export function ScheduleDialog({ of, all, close }: { of: Schedule | undefined; all: OnCallAnswer; close: () => void }) {
  const stored = useStored<Draft>(of ? path('oncall', 'schedules', of.id) : '')
  const [changed, setChanged] = useState<Draft>({})
  const [act, error] = useAction()
  const people = all.people.map((p) => p.id)
  const zone = joinTexts(changed.zone ?? of?.zone ?? findOwnZone())
  const rotation = { change: 'mon 09:00', from: new Date(zoneOf(zone).wall(now())).toISOString().slice(0, 10) }
  const isFirst = !all.schedules.length
  const suggested = { id: isFirst ? 'ops' : '', zone, rotations: [{ people: isFirst ? people : [], ...rotation }] }
  const draft: Draft = { ...(of ? stored.value : suggested), ...changed }
  const steps = draft.steps ?? DEFAULT_STEPS
  const whole = { row: draft, n: 1, change: (keys: Options) => setChanged({ ...changed, ...keys }) }
  const id = of?.id ?? joinTexts(draft.id).trim()
  const others = all.schedules.filter((s) => s.id !== id).map((s) => s.id)
  const isReady = !of || !!stored.value

  const save = async () => {
    // The page's lists may be some seconds old, and the server would replace a schedule of the same name.
    const latest = await call<OnCallAnswer>('GET', '/oncall')
    if (!of && latest.schedules.some((s) => s.id === id)) throw new Error(`id: There is a schedule ${id} already.`)
    const unknown = listPeople(draft).filter((name) => !latest.people.some((p) => p.id.toLowerCase() === name.toLowerCase()))
    const row = 1 + (draft.rotations ?? []).findIndex((r) => listPeople({ rotations: [r] }).some((name) => unknown.includes(name)))
    if (unknown.length)
      throw new Error(`${row ? `rotation ${row}: people: ` : ''}There is no person ${list(unknown)}. Add the people first.`)
    const effect = of ? describeHandover(await fetchPreview(draft)) : 'To use it, choose it in a rule or a handler.'
    await call('POST', '/oncall/schedules', writeSchedule(draft))
    say(`${id} is saved. ${effect}`.trim())
    close()
  }
  const remove = async (s: Schedule) => {
    if (!(await deleteSchedule(s, all))) return
    say(`${id} is deleted.`)
    close()
  }
  return (
    <FormDialog
      title={of ? `Schedule ${id}` : 'New schedule'}
      isReady={isReady}
      submit={() => act(save)}
      close={close}
      error={error ?? stored.error}
      end={
        <div class="acts">
          {of && isReady && <Preview draft={draft} />}
          <button class="b main" type="submit" disabled={!isReady}>
            Save
          </button>
          {of && <Button label="Delete…" disabled={!isReady} act={() => act(() => remove(of))} />}
          <Button label="Cancel" act={close} />
        </div>
      }
    >
      <div class="pair">
        {!of && <TextField {...bindKey(whole, 'id')} label="Name" required />}
        <TextField {...bindKey(whole, 'zone')} label="Time zone" placeholder="UTC" />
      </div>
      <Rows
        noun="rotation"
        rows={draft.rotations ?? []}
        least={draft.calendar ? 0 : 1}
        next={rotation}
        set={(rotations) => whole.change({ rotations })}
      >
        {(r) => <Rotation {...r} />}
      </Rows>
      <Folded title="Calendar" open={!!stored.value?.calendar}>
        <TextField {...bindKey(whole, 'calendar')} label="URL of an iCalendar file" about="It has priority over the rotations." />
      </Folded>
      <Folded title="Steps of the escalation" open={!!of}>
        <Rows
          noun="step"
          rows={steps}
          least={1}
          next={{ ...steps.at(-1), notify: 'everybody' }}
          set={(next) => whole.change({ steps: next })}
        >
          {(r) => <Step {...r} others={others} />}
        </Rows>
        <TextField
          {...bindKey(whole, 'repeat')}
          label="Repeat the steps after"
          about="Such as 30m, from the last step."
          placeholder="never"
        />
      </Folded>
    </FormDialog>
  )
}
