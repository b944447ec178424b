/* The dialog in which a schedule is created, changed and deleted. */

import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { deleteResource, request } from '../api/client'
import type { OnCallOverview, Responses, Schedule } from '../api/types'
import { useAction } from '../api/use_action'
import { Button } from '../components/button'
import { FieldError, getFieldName } from '../components/field_errors'
import { type Choice, FormDialog, SelectField, TextField } from '../components/form'
import { confirmAction } from '../components/prompt'
import { showMessage } from '../components/toast'
import { assertValid } from '../components/validation'
import { Collapsible } from '../handlers/option_fields'
import { joinTexts, type Options } from '../handlers/options'
import { confirmPageEffects, describeLostPages } from '../handlers/page_effects'
import { getReceiverName, loadReceivers } from '../handlers/receivers'
import { NO_VERSION, requestIfVersion, SourceNotice, useStoredDefinition } from '../handlers/stored_definition'
import { formatList, formatShortList, now } from '../lib/format'
import { buildPath } from '../lib/router'
import { describeHandover, fetchPreview, HandoverPreview } from './handover_preview'
import { isListOfPeople, listPeople, type ScheduleDraft, STEP_NAMES, serializeSchedule } from './schedule_draft'
import { createTimeZone, getBrowserZone } from './time_zone'

const DEFAULT_STEPS = [{ notify: 'on-call' }, { notify: 'next', after: '5m' }, { notify: 'everybody', after: '10m' }]
const SCHEDULE_PREFIX = 'schedule:' // In a step's list, the value schedule:ID means whoever is on call in that schedule.

interface RowProps {
  row: Options
  position: number
  update: (changedValues: Options) => void
}

const getFieldProps = ({ row, position, update }: RowProps, key: string) => ({
  name: getFieldName(key, position),
  value: joinTexts(row[key]),
  onChange: (text: string) => update({ [key]: text })
})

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

const RotationFields = (props: RowProps) => (
  <>
    <div class="field-row">
      <TextField {...getFieldProps(props, 'people')} label="People" help="In the order of their shifts, separated by commas." required />
      <TextField {...getFieldProps(props, 'change')} label="Handover" help='"mon 09:00" each week, "09:00" each day.' />
    </div>
    <div class="field-row">
      <TextField {...getFieldProps(props, 'from')} label="First day" help="The first person begins on it." />
      <TextField
        {...getFieldProps(props, 'every')}
        label="Length of a shift"
        help="The number of handovers that a person stays on call."
        placeholder="1"
      />
      <TextField
        {...getFieldProps(props, 'hours')}
        label="Hours"
        help="Such as mon-fri 08:00-18:00, or fri 18:00 - mon 08:00"
        placeholder="always"
      />
    </div>
    {props.position > 1 && <p class="muted">In its hours, it replaces the rotations above.</p>}
  </>
)

function StepFields({ otherSchedules, ...props }: RowProps & { otherSchedules: string[] }) {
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
        <TextField {...getFieldProps(props, 'notify')} onChange={(text) => props.update({ notify: [text] })} label="People" required />
      )}
      <TextField {...getFieldProps(props, 'after')} label="Time since the alert" placeholder="at once" />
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
  const [runAction, error] = useAction()
  const people = overview.people.map((person) => person.id)
  const zone = joinTexts(editedValues.zone ?? existing?.zone ?? getBrowserZone())
  const defaultRotation = { change: 'mon 09:00', from: new Date(createTimeZone(zone).toWallTime(now())).toISOString().slice(0, 10) }
  const isFirstSchedule = !overview.schedules.length
  const newScheduleDefaults = {
    id: isFirstSchedule ? 'ops' : '',
    zone,
    rotations: [{ people: isFirstSchedule ? people : [], ...defaultRotation }],
    repeat: '30m'
  }
  const draft: ScheduleDraft = { ...(existing ? stored.value : newScheduleDefaults), ...editedValues }
  const steps = draft.steps ?? DEFAULT_STEPS
  const scheduleFields = {
    row: draft,
    position: 1,
    update: (changedValues: Options) => setEditedValues({ ...editedValues, ...changedValues })
  }
  const id = existing?.id ?? joinTexts(draft.id).trim()
  const otherSchedules = overview.schedules.filter((schedule) => schedule.id !== id).map((schedule) => schedule.id)
  const isReady = !existing || !!stored.value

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
    const effect = existing ? describeHandover(await fetchPreview(draft)) : 'To use it, choose it in a rule or a handler.'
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
      onSubmit={() => runAction(save)}
      onClose={onClose}
      error={error ?? stored.error}
      footer={
        <div class="actions">
          {existing && isReady && <HandoverPreview draft={draft} />}
          <button class="button primary" type="submit" disabled={!isReady}>
            Save
          </button>
          {existing && <Button label="Delete…" disabled={!isReady} onClick={() => runAction(() => remove(existing))} />}
          <Button label="Cancel" onClick={onClose} />
        </div>
      }
    >
      <SourceNotice folder="schedules" id={existing?.id ?? ''} />
      <div class="field-row">
        {!existing && <TextField {...getFieldProps(scheduleFields, 'id')} label="Name" required />}
        <TextField {...getFieldProps(scheduleFields, 'zone')} label="Time zone" placeholder="UTC" />
      </div>
      <EditableRows
        noun="rotation"
        rows={draft.rotations ?? []}
        minRows={draft.calendar ? 0 : 1}
        newRow={defaultRotation}
        onChange={(rotations) => scheduleFields.update({ rotations })}
      >
        {(r) => <RotationFields {...r} />}
      </EditableRows>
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
          {(r) => <StepFields {...r} otherSchedules={otherSchedules} />}
        </EditableRows>
        <TextField
          {...getFieldProps(scheduleFields, 'repeat')}
          label="Repeat the steps after"
          help="Such as 30m, from the last step. Without it, an alert that nobody answers falls silent."
          placeholder="never"
        />
      </Collapsible>
    </FormDialog>
  )
}
