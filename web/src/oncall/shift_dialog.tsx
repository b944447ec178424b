/* The dialog in which a shift is covered by somebody else, or swapped with another shift. Both are done with overrides. */

import { useState } from 'preact/hooks'
import { deleteResource, ignoreNotFound, request } from '../api/client'
import { currentUser } from '../api/session'
import type { Responses, Schemas, Shift } from '../api/types'
import { refetch } from '../api/use_response'
import { Button } from '../components/button'
import { CheckboxField, type Choice, FormDialog, LabelledControl, SelectField, useFetchOnce } from '../components/form'
import { showMessage } from '../components/toast'
import { DAY, formatList, now } from '../lib/format'
import { buildPath } from '../lib/router'
import { formatWallTime, fromInputValue, type TimeZone, toInputValue } from './time_zone'

const SEARCH_MS = 70 * DAY // A shift can be swapped with those that are this close to it.
const MAX_OFFERS = 60

interface Override {
  person: string
  from?: string | undefined // Without it, the override begins now.
  to: string
  away?: string | undefined
}

/* Returns `summary` followed by sentences about who was told of a change. */
export function describeChange(summary: string, told: Schemas['ShiftChange']['told'] = []): string {
  const listNames = (wasTold: boolean) =>
    formatList([...new Set(told.filter(({ contact }) => !!contact === wasTold).map(({ person }) => person))])
  const sentences = [summary, listNames(true) && `Told ${listNames(true)}.`, listNames(false) && `Could not tell ${listNames(false)}.`]
  return sentences.filter(Boolean).join(' ')
}

/* Deletes the overrides, and shows a message that begins with `summary`. */
export async function endOverrides(ids: string[], tell: boolean, summary: string): Promise<void> {
  const told = []
  for (const id of ids) {
    const path = `${buildPath('oncall', 'overrides', id)}?tell=${tell}`
    const change = await request<Schemas['ShiftChange'] | ''>('DELETE', path).catch(ignoreNotFound)
    if (typeof change === 'object') told.push(...(change.told ?? []))
  }
  showMessage(describeChange(summary, told))
}

/* Stores the overrides, and shows a message with an Undo. `summary` is its first sentence. */
export async function changeShifts(schedule: string, overrides: Override[], tell: boolean, summary: string): Promise<void> {
  const { ids, told } = await request<Responses['changeShifts']>('POST', '/oncall/shift-changes', { schedule, overrides, tell })
  const undo = async () => {
    for (const id of ids.filter((_, i) => overrides[i]?.away)) await deleteResource(buildPath('oncall', 'absences', id))
    await endOverrides(ids, tell, 'The change is undone.')
    refetch()
  }
  showMessage(describeChange(summary, told), undo)
}

/* Fetches the shifts from now on around the clicked part of one, and finds that whole shift among them. */
function useShiftsAround(schedule: string, clicked: Shift) {
  const [start] = useState(Math.max(now(), Date.parse(clicked.from)))
  const [range] = useState({
    from: new Date(Math.max(now(), start - SEARCH_MS)).toISOString(),
    to: new Date(start + SEARCH_MS).toISOString()
  })
  const { value, error } = useFetchOnce<Responses['listShifts']>(
    `${buildPath('oncall', 'schedules', schedule, 'shifts')}?${new URLSearchParams(range)}`
  )
  // The list cuts off the shifts at its ends. The end of the last one is unknown, so only its clicked part is offered.
  const last = value?.shifts.at(-1)
  const found = value?.shifts.find((shift) => Date.parse(shift.to) > start)
  const shift = found && found === last ? { ...clicked, people: found.people } : found
  const others = (value?.shifts ?? []).filter((other) => other !== last && (other !== value?.shifts[0] || hasBegun(other)))
  return { shift, others, error }
}

const hasBegun = (shift: Shift): boolean => Date.parse(shift.from) <= now() + 1000
const toOverride = (shift: Shift, person: string): Override => ({ person, from: hasBegun(shift) ? undefined : shift.from, to: shift.to })

const describeRange = (shift: Shift, zone: TimeZone): string => {
  const format = (time: string) => formatWallTime(zone.toWallTime(Date.parse(time)))
  return `${hasBegun(shift) ? 'now' : format(shift.from)} to ${format(shift.to)}`
}

export const TimeField = (props: {
  name: string
  label: string
  help?: string
  value: string
  required?: boolean
  onChange: (value: string) => void
}) => (
  <LabelledControl name={props.name} label={props.label} help={props.help}>
    {(control) => (
      <input
        {...control}
        type="datetime-local"
        name={props.name}
        required={props.required}
        value={props.value}
        onInput={(event) => props.onChange(event.currentTarget.value)}
      />
    )}
  </LabelledControl>
)

/* `clicked` is the part of a shift that lies in one week. `people` has the IDs of all people. */
export function ShiftDialog(props: { schedule: string; zone: TimeZone; clicked: Shift; people: string[]; onClose: () => void }) {
  const { schedule, zone, onClose } = props
  const { shift: loadedShift, others, error: loadError } = useShiftsAround(schedule, props.clicked)
  const shift = loadedShift ?? props.clicked
  const [draft, setDraft] = useState<{ isSwap?: boolean; person?: string; from?: string; to?: string; other?: string; isAway?: boolean }>(
    {}
  )
  const [tells, setTells] = useState(true)
  const update = (changes: typeof draft) => setDraft({ ...draft, ...changes })

  const holder = shift.people.length === 1 ? shift.people[0] : undefined
  const user = currentUser.value?.name
  const substitutes = props.people.filter((id) => ![holder, ...(shift.away ?? [])].some((name) => id.toLowerCase() === name?.toLowerCase()))
  const offers = others.filter((other) => holder && other.people.length === 1 && other.people[0] !== holder).slice(0, MAX_OFFERS)
  // The rest of a running shift is rarely a fair trade, and would put somebody on call at once. So it is never preselected before another.
  const upcoming = offers.filter((offer) => !hasBegun(offer))
  const swapped =
    offers.find((offer) => offer.from === draft.other) ?? upcoming.find((offer) => offer.people[0] === user) ?? upcoming[0] ?? offers[0]
  const person = (draft.isSwap ? swapped?.people[0] : (draft.person ?? substitutes.find((id) => id === user) ?? substitutes[0])) ?? ''

  const save = async () => {
    // A time that the user has not changed is sent as it came, because its wall time may occur twice.
    const override = toOverride(shift, person)
    if (draft.isSwap && swapped && holder) {
      await changeShifts(schedule, [override, toOverride(swapped, holder)], tells, `${holder} and ${person} have swapped.`)
    } else {
      if (draft.from !== undefined) override.from = draft.from ? fromInputValue(zone, draft.from) : undefined
      if (draft.to) override.to = fromInputValue(zone, draft.to)
      await changeShifts(schedule, [{ ...override, away: draft.isAway ? holder : undefined }], tells, `${person} takes over.`)
    }
    onClose()
  }
  return (
    <FormDialog
      title={
        shift.people.length
          ? `Shift of ${formatList(shift.people)}`
          : shift.away
            ? `Open shift of ${formatList(shift.away)}`
            : 'Nobody is on call'
      }
      isReady={!!loadedShift}
      onSubmit={save}
      onClose={onClose}
      loadError={loadError}
      canSubmit={!!person}
      submitLabel={draft.isSwap ? 'Swap the shifts' : 'Cover the shift'}
    >
      <p class="muted">
        {schedule}, from {describeRange(shift, zone)}, times in {zone.name}
      </p>
      {offers.length > 0 && (
        <span class="segments">
          <Button label="Somebody covers" pressed={!draft.isSwap} onClick={() => update({ isSwap: false })} />
          <Button label="Two people swap" pressed={!!draft.isSwap} onClick={() => update({ isSwap: true })} />
        </span>
      )}
      {draft.isSwap ? (
        <SelectField
          name="other"
          label={`In return, ${holder} takes the shift of`}
          value={swapped?.from ?? ''}
          choices={offers.map((offer): Choice => [offer.from, `${offer.people[0]}: ${describeRange(offer, zone)}`])}
          onChange={(other) => update({ other })}
        />
      ) : (
        <>
          <SelectField
            name="substitute"
            label="Who takes over"
            value={person}
            choices={substitutes.map((id): Choice => [id, id])}
            onChange={(id) => update({ person: id })}
          />
          <div class="field-row">
            <TimeField
              name="start"
              label="Start"
              help="Empty means now."
              value={draft.from ?? (hasBegun(shift) ? '' : toInputValue(zone, shift.from))}
              onChange={(from) => update({ from })}
            />
            <TimeField name="end" label="End" required value={draft.to ?? toInputValue(zone, shift.to)} onChange={(to) => update({ to })} />
          </div>
          {holder && props.people.includes(holder) && (
            <CheckboxField
              name="away"
              label={`${holder} is away`}
              help="and is not paged by any schedule meanwhile."
              value={!!draft.isAway}
              onChange={(isAway) => update({ isAway })}
            />
          )}
        </>
      )}
      <CheckboxField
        name="tell"
        label={`Tell ${formatList([...new Set([...shift.people, person])].filter(Boolean))}`}
        help="with a message, not a call."
        value={tells}
        onChange={setTells}
      />
    </FormDialog>
  )
}
