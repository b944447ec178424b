/* A person's absences, and the dialogs that enter one and cover the shifts that it leaves open. Times are in the browser's zone. */

import { useState } from 'preact/hooks'
import { deleteResource, request } from '../api/client'
import { mayRespond } from '../api/session'
import type { Item, OnCallOverview, Responses } from '../api/types'
import { useAction } from '../api/use_action'
import { ErrorBanner } from '../components/banners'
import { Button } from '../components/button'
import { CheckboxField, type Choice, FormDialog, SelectField, useFetchOnce } from '../components/form'
import { confirmAction } from '../components/prompt'
import { showMessage } from '../components/toast'
import { pluralize } from '../lib/format'
import { buildPath } from '../lib/router'
import { describeChange, TimeField } from './shift_dialog'
import { createTimeZone, formatRange, fromInputValue, getBrowserZone } from './time_zone'

type Absence = Item<OnCallOverview['absences']>
type Range = Pick<Absence, 'from' | 'to'>

const overlap = (a: Range, b: Range): boolean => Date.parse(a.from) < Date.parse(b.to) && Date.parse(b.from) < Date.parse(a.to)

/* onSaved() gets the ID of the new absence. */
export function AbsenceDialog({ person, onSaved, onClose }: { person: string; onSaved: (id: string) => void; onClose: () => void }) {
  const [draft, setDraft] = useState({ from: '', to: '' })
  const zone = createTimeZone(getBrowserZone())
  const save = async () => {
    const absence = { person, from: draft.from && fromInputValue(zone, draft.from), to: fromInputValue(zone, draft.to) }
    onSaved((await request<Responses['defineAbsence']>('POST', '/oncall/absences', absence)).id)
  }
  return (
    <FormDialog title={`Absence of ${person}`} onSubmit={save} onClose={onClose}>
      <p class="muted">
        No schedule pages {person} meanwhile, unless everybody is away. Times are in {zone.name}.
      </p>
      <div class="field-row">
        <TimeField
          name="start"
          label="Start"
          help="Empty means now."
          value={draft.from}
          onChange={(from) => setDraft({ ...draft, from })}
        />
        <TimeField name="end" label="End" required value={draft.to} onChange={(to) => setDraft({ ...draft, to })} />
      </div>
    </FormDialog>
  )
}

/* Lists the shifts that the absence of `person` leaves open, and offers the people who are not away during any of them. */
export function CoverDialog(props: { absence: string; person: string; overview: OnCallOverview; onClose: () => void }) {
  const { absence, person, overview, onClose } = props
  const { value, error: loadError } = useFetchOnce<Responses['listOpenShifts']>(buildPath('oncall', 'absences', absence, 'shifts'))
  const [chosen, setChosen] = useState<string>()
  const [tells, setTells] = useState(true)
  const shifts = value?.shifts ?? []
  const isAway = (id: string) => overview.absences?.some((other) => other.person === id && shifts.some((shift) => overlap(shift, other)))
  const substitutes = overview.people.map(({ id }) => id).filter((id) => id !== person && !isAway(id))
  const substitute = chosen ?? substitutes.sort()[0]
  const canCover = shifts.length > 0 && !!substitute
  const save = async () => {
    const { told } = await request<Responses['coverAbsence']>('POST', '/oncall/covers', { absence, person: substitute, tell: tells })
    showMessage(describeChange(`${substitute} takes over.`, told))
    onClose()
  }
  return (
    <FormDialog
      title={`${person} is away`}
      isReady={!!value}
      onSubmit={save}
      onClose={onClose}
      loadError={loadError}
      submitLabel={canCover ? `Cover ${pluralize(shifts.length, 'shift')}` : ''}
      closeLabel="Close"
    >
      <p class="muted">{shifts.length ? 'These shifts are open. Without a cover, the next person is paged.' : 'No shift is left open.'}</p>
      <ul>
        {shifts.map((shift) => (
          <li key={shift.schedule + shift.from}>
            <b>{shift.schedule}</b>: {formatRange(createTimeZone(shift.zone), shift)} <span class="muted">{shift.zone}</span>
          </li>
        ))}
      </ul>
      {canCover && (
        <>
          <SelectField
            name="substitute"
            label="Who takes over"
            value={substitute}
            choices={substitutes.map((id): Choice => [id, id])}
            onChange={setChosen}
          />
          <CheckboxField
            name="tell"
            label={`Tell ${person} and ${substitute}`}
            help="with a message, not a call."
            value={tells}
            onChange={setTells}
          />
        </>
      )}
    </FormDialog>
  )
}

export function AbsenceLine({ absence, onCover }: { absence: Absence; onCover: () => void }) {
  const [runAction, error] = useAction()
  const range = formatRange(createTimeZone(getBrowserZone()), absence)
  const remove = async () => {
    if (!(await confirmAction('End the absence', `${absence.person} can then be paged from ${range}. Covers of shifts stay.`))) return
    await deleteResource(buildPath('oncall', 'absences', absence.id))
    showMessage(`The absence of ${absence.person} is deleted.`)
  }
  return (
    <div>
      Away from {range}{' '}
      {mayRespond() && (
        <span class="group">
          <Button label="Open shifts…" onClick={onCover} />
          <Button label="End the absence…" onClick={() => runAction(remove)} />
        </span>
      )}
      <ErrorBanner error={error} />
    </div>
  )
}
