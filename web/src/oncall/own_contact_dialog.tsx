/* The dialog in which users who may not change definitions add, change and delete their own phone numbers and mail addresses. */

import { useState } from 'preact/hooks'
import type { Item, Responses } from '../api/types'
import { FormDialog, SelectField, TextField } from '../components/form'
import { confirmAction } from '../components/prompt'
import { showMessage } from '../components/toast'
import { FileWarning, requestIfVersion } from '../handlers/stored_definition'

export const OWN_CONTACTS_PATH = '/me/contacts'
export type OwnContacts = Responses['listOwnContacts']
type Medium = NonNullable<Item<OwnContacts['contacts']>['medium']>

export const MEDIUM_NAMES: Record<Medium, string> = { sms: 'SMS', call: 'Phone call', mail: 'Mail' }

/* `own` must not change while the dialog is open, because its version detects conflicts. Without `index`, the dialog adds a contact. */
export function OwnContactDialog({ own, index, onClose }: { own: OwnContacts; index: number | undefined; onClose: () => void }) {
  const saved = index === undefined ? undefined : own.contacts?.[index]
  const [draft, setDraft] = useState({ medium: saved?.medium ?? 'sms', to: saved?.to ?? '', after: saved?.after ?? '' })
  const isMail = draft.medium === 'mail'
  const send = (method: string, body?: unknown) =>
    requestIfVersion('your contacts', own.version, method, OWN_CONTACTS_PATH + (index === undefined ? '' : `/${index + 1}`), body)
  const save = async () => {
    await send(saved ? 'PUT' : 'POST', draft)
    showMessage('Your contact is saved. Test it to be sure that it reaches you.')
    onClose()
  }
  const remove = async () => {
    if (!(await confirmAction('Delete the contact', `Alerts will no longer go to ${saved?.to}.`))) return
    await send('DELETE')
    showMessage('Your contact is deleted.')
    onClose()
  }
  return (
    <FormDialog
      title={saved ? 'Your contact' : 'New contact'}
      onSubmit={save}
      onClose={onClose}
      otherActions={{ 'Delete…': saved && !!own.contacts?.[1] && remove }}
    >
      <FileWarning noun="person" file={own.file} />
      <div class="field-row">
        <SelectField
          name="medium"
          label="Notify by"
          value={draft.medium}
          choices={Object.entries(MEDIUM_NAMES).filter(([medium]) => !saved || (medium === 'mail') === isMail)}
          onChange={(medium) => setDraft({ ...draft, medium: medium as Medium })}
        />
        <TextField
          name="recipient"
          label={isMail ? 'Mail address' : 'Phone number'}
          help={isMail ? 'Separate several with commas.' : 'With its country code, as in +1 202 555 0123'}
          required
          value={draft.to}
          onChange={(to) => setDraft({ ...draft, to })}
        />
        <TextField
          name="after"
          label="After"
          help="Such as 5m, unless acknowledged"
          placeholder="at once"
          value={draft.after}
          onChange={(after) => setDraft({ ...draft, after })}
        />
      </div>
    </FormDialog>
  )
}
