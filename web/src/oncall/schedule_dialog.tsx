/* The dialog in which a schedule is created, changed and deleted. */

import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { deleteResource, request } from '../api/client'
import type { OnCallOverview, Responses, Schedule } from '../api/types'
import { Button } from '../components/button'
import { FieldError, getFieldName } from '../components/field_errors'
import { CheckboxField, type Choice, FormDialog, PresetField, SelectField, TextField } from '../components/form'
import { confirmAction } from '../components/prompt'
import { showMessage } from '../components/toast'
import { assertValid } from '../components/validation'
import { Collapsible } from '../handlers/option_fields'
import { joinTexts, type Options } from '../handlers/options'
import { confirmPageEffects, describeLostPages } from '../handlers/page_effects'
import { getReceiverName, loadReceivers } from '../handlers/receivers'
import { NO_VERSION, requestIfVersion, SourceNotice, useStoredDefinition } from '../handlers/stored_definition'
import { formatList, formatShortList } from '../lib/format'
import { buildPath } from '../lib/router'
import { DutyPreview, describeDutyChange, fetchPreview, usePreview } from './duty_preview'
import { PeoplePicker } from './people_picker'
import { addChangeTime, getFieldProps, RotationFields, type RowProps } from './rotation_fields'
import {
  createFirstSchedule,
  isListOfPeople,
  listPeople,
  type ScheduleDraft,
  STEP_NAMES,
  serializeSchedule,
  splitNames
} from './schedule_draft'
import { ShiftWeeks } from './shift_calendar'
import { createTimeZone, getBrowserZone } from './time_zone'

const DEFAULT_STEPS = [{ notify: 'on-call' }, { notify: 'next', after: '5m' }, { notify: 'everybody', after: '10m' }]
const SCHEDULE_PREFIX = 'schedule:' // In a step's list, the value schedule:ID means whoever is on call in that schedule.

const toDurationChoices = (none: string, minutes: number[]): Choice[] => [
  ['', none],
  ...minutes.map((n): Choice => [`${n}m`, `${n} minute${n > 1 ? 's' : ''}`])
]
const STEP_DELAYS = toDurationChoices('At once', [1, 2, 5, 10, 15, 20, 30, 45, 60])
const REPEAT_DELAYS: Choice[] = [...toDurationChoices('30 minutes (default)', [5, 10, 15, 60]), ['never', 'Never']]

/* Browsers do not list UTC, nor every name that a stored schedule may have. */
const listZones = (current: string): Choice[] =>
  [...new Set([current, 'UTC', ...Intl.supportedValuesOf('timeZone')])].sort().map((name) => [name, name])

/* Renders a list of rotations or steps, with buttons that add and remove rows. */
function EditableRows(props: {
  noun: string
  rows: Options[]
  minRows: number
  newRow: Options
  onChange: (rows: Options[]) => void
  children: (row: RowProps) => ComponentChildren
}) {
  const { noun, rows, onChange } = props
  return (
    <>
      {rows.map((row, i) => (
        <fieldset key={i} class="form-fields">
          <legend>
            {noun} {i + 1}{' '}
            {rows.length > props.minRows && (
              <button
                type="button"
                class="link-button"
                aria-label={`Remove ${noun} ${i + 1}`}
                onClick={() => onChange(rows.toSpliced(i, 1))}
              >
                Remove
              </button>
            )}
          </legend>
          {props.children({ row, position: i + 1, update: (changedValues) => onChange(rows.with(i, { ...row, ...changedValues })) })}
        </fieldset>
      ))}
      <div>
        <Button label={`Add a ${noun}`} onClick={() => onChange([...rows, props.newRow])} />
      </div>
    </>
  )
}

function StepFields({ otherSchedules, people, ...props }: RowProps & { otherSchedules: string[]; people: string[] }) {
  const { notify } = props.row
  const notifiedSchedule = (notify as { schedule?: string }).schedule
  const choices: Choice[] = [
    ...Object.entries(STEP_NAMES),
    ['', 'Certain people'],
    ...[...new Set(otherSchedules.concat(notifiedSchedule ?? []))].map((id): Choice => [SCHEDULE_PREFIX + id, `Who is on call in ${id}`])
  ]
  return (
    <div class="field-row">
      <SelectField
        name={`step-${props.position}`}
        label="Notify"
        value={notifiedSchedule ? SCHEDULE_PREFIX + notifiedSchedule : isListOfPeople(notify) ? '' : `${notify}`}
        choices={choices}
        onChange={(value) =>
          props.update({ notify: value.startsWith(SCHEDULE_PREFIX) ? { schedule: value.slice(SCHEDULE_PREFIX.length) } : value || [] })
        }
      />
      {isListOfPeople(notify) && (
        <PeoplePicker
          name={getFieldName('notify', props.position)}
          label="People"
          people={people}
          chosen={splitNames(notify)}
          onChange={(chosen) => props.update({ notify: chosen })}
        />
      )}
      <PresetField {...getFieldProps(props, 'after')} label="Time since the alert" choices={STEP_DELAYS} />
    </div>
  )
}

/* Deletes a schedule and its overrides after a confirmation. Returns false if the user cancels. */
async function deleteSchedule(
  { id, overrides }: Schedule,
  overview: OnCallOverview,
  sendDeletion: () => Promise<unknown>
): Promise<boolean> {
  const { heartbeats } = await request<Responses['listHeartbeats']>('GET', '/alerts/heartbeats')
  const dependents = [
    ...(await loadReceivers()).filter((receiver) => receiver.kind === 'oncall' && receiver.to?.includes(id)).map(getReceiverName),
    ...heartbeats.filter(({ topic }) => topic === id || topic === `schedule:${id}`).map((heartbeat) => `the heartbeat ${heartbeat.id}`),
    ...overview.schedules
      .filter((schedule) => schedule.steps.some((t) => t.notify === 'schedule' && t.names.includes(id)))
      .map((schedule) => `a step of ${schedule.id}`)
  ]
  const effect = dependents.length ? `Then ${formatShortList(dependents)} will notify nobody.` : 'No handler or running task uses it.'
  const lost = await describeLostPages({ schedules: { [id]: null } })
  if (!(await confirmAction(`Delete ${id}`, `${effect} Its people stay.${lost}`))) return false
  await sendDeletion()
  for (const override of overrides) await deleteResource(buildPath('oncall', 'overrides', override.id))
  return true
}

/* Without `existing`, the dialog creates a schedule. */
export function ScheduleDialog({
  existing,
  overview,
  onClose
}: {
  existing: Schedule | undefined
  overview: OnCallOverview
  onClose: () => void
}) {
  const storedPath = buildPath('oncall', 'schedules', existing?.id ?? '')
  const stored = useStoredDefinition<ScheduleDraft>('schedules', existing?.id ?? '', storedPath)
  const [editedValues, setEditedValues] = useState<ScheduleDraft>({})
  const people = overview.people.map((person) => person.id).sort()
  const zone = createTimeZone(joinTexts(editedValues.zone ?? existing?.zone ?? getBrowserZone()))
  // The first schedule begins with everybody, and so does any schedule while there is only one person.
  const firstPeople = !overview.schedules.length || people.length === 1 ? people : []
  const newScheduleDefaults = {
    ...createFirstSchedule([]),
    ...(overview.schedules.length ? { id: '' } : {}),
    rotations: [addChangeTime({ people: firstPeople }, zone)]
  }
  const draft: ScheduleDraft = { ...(existing ? stored.value : newScheduleDefaults), ...editedValues }
  const steps = draft.steps ?? DEFAULT_STEPS
  const announce = draft.announce as Options | undefined
  const scheduleFields = {
    row: draft,
    position: 1,
    update: (changedValues: Options) => setEditedValues({ ...editedValues, ...changedValues })
  }
  const id = existing?.id ?? joinTexts(draft.id).trim()
  const otherSchedules = overview.schedules.filter((schedule) => schedule.id !== id).map((schedule) => schedule.id)
  const isReady = !existing || !!stored.value
  const preview = usePreview(isReady ? { ...draft, id: id || 'new' } : undefined)

  const save = async () => {
    await stored.assertUnchanged()
    // The page's lists may be some seconds old.
    const latest = await request<OnCallOverview>('GET', '/oncall')
    if (!existing && latest.schedules.some((schedule) => schedule.id === id))
      throw new FieldError('id', `There is a schedule ${id} already.`)
    const unknownPeople = listPeople(draft).filter(
      (name) => !latest.people.some((person) => person.id.toLowerCase() === name.toLowerCase())
    )
    const row = 1 + (draft.rotations ?? []).findIndex((r) => listPeople({ rotations: [r] }).some((name) => unknownPeople.includes(name)))
    if (unknownPeople.length) {
      const message = `There is no person ${formatList(unknownPeople)}. Add the people first.`
      throw row ? new FieldError(getFieldName('people', row), message) : new Error(message)
    }
    await assertValid({ schedules: { [id]: serializeSchedule(draft) } })
    if (!(await confirmPageEffects({ schedules: { [id]: serializeSchedule(draft) } }))) return
    const effect = existing ? describeDutyChange(await fetchPreview(draft)) : 'To use it, choose it in a rule or a handler.'
    if (existing) await stored.change('POST', '/oncall/schedules', serializeSchedule(draft))
    else await requestIfVersion(id, NO_VERSION, 'POST', '/oncall/schedules', serializeSchedule(draft))
    showMessage(`${id} is saved. ${effect}`.trim())
    onClose()
  }
  const remove = async (schedule: Schedule) => {
    if (!(await deleteSchedule(schedule, overview, () => stored.change('DELETE', storedPath)))) return
    showMessage(`${id} is deleted.`)
    onClose()
  }
  return (
    <FormDialog
      title={existing ? `Schedule ${id}` : 'New schedule'}
      isReady={isReady}
      onSubmit={save}
      onClose={onClose}
      loadError={stored.error}
      note={existing && isReady && <DutyPreview preview={preview} />}
      otherActions={{ 'Delete…': existing && (() => remove(existing)) }}
    >
      <SourceNotice folder="schedules" id={existing?.id ?? ''} />
      <div class="field-row">
        {!existing && <TextField {...getFieldProps(scheduleFields, 'id')} label="Name" required />}
        <SelectField
          {...getFieldProps(scheduleFields, 'zone')}
          value={joinTexts(draft.zone) || 'UTC'}
          label="Time zone"
          choices={listZones(joinTexts(draft.zone) || 'UTC')}
        />
      </div>
      <EditableRows
        noun="rotation"
        rows={draft.rotations ?? []}
        minRows={draft.calendar ? 0 : 1}
        newRow={{ people: [] }}
        onChange={(rotations) => scheduleFields.update({ rotations })}
      >
        {(r) => <RotationFields {...r} people={people} zone={zone} />}
      </EditableRows>
      {preview.shifts && (
        <section class="labelled" aria-label="The next weeks">
          <b>The next weeks</b>
          <ShiftWeeks shifts={preview.shifts} zone={zone} weekCount={4} />
        </section>
      )}
      <CheckboxField
        name="announce"
        label="Tell people when their shift begins"
        help="with a message, not a call."
        value={!!announce?.people}
        onChange={(people) => scheduleFields.update({ announce: { ...announce, people } })}
      />
      <Collapsible title="Calendar" open={!!stored.value?.calendar}>
        <TextField
          {...getFieldProps(scheduleFields, 'calendar')}
          label="URL of an iCalendar file"
          help="It has priority over the rotations."
        />
      </Collapsible>
      <Collapsible title="Steps of the escalation" open={!!existing}>
        <EditableRows
          noun="step"
          rows={steps}
          minRows={1}
          newRow={{ ...steps.at(-1), notify: 'everybody' }}
          onChange={(next) => scheduleFields.update({ steps: next })}
        >
          {(r) => <StepFields {...r} otherSchedules={otherSchedules} people={people} />}
        </EditableRows>
        <PresetField
          {...getFieldProps(scheduleFields, 'repeat')}
          label="Repeat the steps after"
          help="It counts from the last step. With “Never”, an alert that nobody answers stops paging."
          choices={REPEAT_DELAYS}
        />
      </Collapsible>
    </FormDialog>
  )
}
