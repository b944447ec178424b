/* The dialog that shows what depends on a person, asks for a successor, and removes the person with the login. */

import { useState } from 'preact/hooks'
import { ignoreNotFound, request } from '../api/client'
import { isAdmin } from '../api/session'
import type { Schemas } from '../api/types'
import { type Choice, FormDialog, SelectField, useFetchOnce } from '../components/form'
import { showMessage } from '../components/toast'
import { changeReceiversAndCleanUp } from '../handlers/service_settings'
import { buildPath } from '../lib/router'
import { createTimeZone, formatRange } from './time_zone'

/* Returns the headings and lines of all that depends on the person. */
function listEffects(removal: Schemas['Removal']): [string, string[]][] {
  const unlistedAlerts = removal['alert-count'] - removal.alerts.length
  const effects: [string, string[]][] = [
    [
      'Schedules, in which the successor takes over',
      removal.schedules.flatMap(({ id, zone, shifts }) =>
        shifts.length ? shifts.map((shift) => `${id}: ${formatRange(createTimeZone(zone), shift)}`) : [id]
      )
    ],
    ['Heartbeats, which go to the successor', removal.heartbeats],
    ['Pages for removed people, which go to the successor', removal.predecessors],
    ['Open alerts, which page again', [...removal.alerts, ...(unlistedAlerts ? [`and ${unlistedAlerts} more`] : [])]],
    ['Logins, which end', removal.logins],
    ['Tokens, which end', removal.tokens],
    ['Tokens of the site, which stay valid until you rotate them', removal['site-tokens']],
    ['Files, which you must change too, or applying them undoes this', removal.files]
  ]
  return effects.filter(([, lines]) => lines.length)
}

/* `others` has the IDs of all other people. */
export function RemovalDialog({ person, others, onClose }: { person: string; others: string[]; onClose: () => void }) {
  const path = buildPath('oncall', 'removals', person)
  const { value: removal, error: loadError } = useFetchOnce<Schemas['Removal']>(path)
  const [successor, setSuccessor] = useState('')
  const needsSuccessor = !!removal?.['needs-successor']
  const lacksRight = !!removal?.['needs-admin'] && !isAdmin()
  const remove = async () => {
    await changeReceiversAndCleanUp(() => request('POST', path, { successor }).catch(ignoreNotFound))
    showMessage(`${person} is deleted.${successor && ` ${successor} takes over.`}`)
    onClose()
  }
  if (!removal && !loadError) return null
  return (
    <FormDialog
      title={`Delete ${person}`}
      isReady={!!removal}
      loadError={loadError}
      canSubmit={!lacksRight && (!needsSuccessor || !!successor)}
      submitLabel={`Delete ${person}`}
      onSubmit={remove}
      onClose={onClose}
    >
      <p class="muted">The contacts of this person are deleted too, and the links in their messages end.</p>
      {(removal ? listEffects(removal) : []).map(([heading, lines]) => (
        <div key={heading}>
          <b>{heading}</b>
          <ul>
            {lines.map((line, i) => (
              <li key={i}>{line}</li>
            ))}
          </ul>
        </div>
      ))}
      {others.length > 0 && (
        <SelectField
          name="successor"
          label="Successor"
          help={`Also gets what senders address to ${person} from now on.`}
          value={successor}
          choices={[['', needsSuccessor ? 'Choose a person…' : 'Nobody'], ...others.map((id): Choice => [id, id])]}
          onChange={setSuccessor}
        />
      )}
      {needsSuccessor && !others.length && <p class="error-text">Add a successor first, or delete what is listed above.</p>}
      {lacksRight && <p class="error-text">{person} has a login or tokens, which only an admin can end.</p>}
    </FormDialog>
  )
}
