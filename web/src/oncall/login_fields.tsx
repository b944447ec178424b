/* The fields with which an admin gives a person a login. The user gets the person's ID as its name, which connects the two. */

import { useState } from 'preact/hooks'
import { type ApiError, deleteResource, request } from '../api/client'
import { currentUser, isAdmin } from '../api/session'
import { FieldError } from '../components/field_errors'
import { CheckboxField, type Choice, FormDialog, SelectField, TextField } from '../components/form'
import { showMessage } from '../components/toast'
import { buildPath } from '../lib/router'

const PERMISSIONS: Choice[] = [
  ['respond_api', 'Respond to alerts'],
  ['api', 'Also change rules and schedules']
]

export const mayAddLogins = (): boolean => !!currentUser.value?.authentication && isAdmin()

/* Returns the rendered fields for the password and the permission, and a function that creates the user. */
function useNewLogin(person: string) {
  const [draft, setDraft] = useState({ password: '', permission: 'respond_api' })
  const create = () =>
    request('POST', '/users', { name: person, password: draft.password, type: 'normal', permissions: [draft.permission] })
  const fields = (
    <div class="field-row">
      <TextField
        name="login-password"
        type="password"
        label="First password"
        help={`They sign in as ${person || 'their name'}, and can change it under Account.`}
        required
        value={draft.password}
        onChange={(password) => setDraft({ ...draft, password })}
      />
      <SelectField
        name="permission"
        label="They may"
        value={draft.permission}
        choices={PERMISSIONS}
        onChange={(permission) => setDraft({ ...draft, permission })}
      />
    </div>
  )
  return { fields, create }
}

/* Returns the rendered fields of an optional login, and saveWith(). That creates the user if it was chosen, and then calls savePerson().
 * If that fails, the user is deleted again, so that nobody has a login whom the dialog has not saved. */
export function useLoginFields(person: string) {
  const [isWanted, setWanted] = useState(false)
  const login = useNewLogin(person)
  const isOffered = mayAddLogins() && currentUser.value?.name !== person
  const saveWith = async (savePerson: () => Promise<unknown>) => {
    if (!isOffered || !isWanted) return savePerson()
    await login.create().catch((error: ApiError) => {
      if (error.status === 409) throw new FieldError('id', `There is a login ${person} already. Add the person without a new one.`)
      throw error
    })
    return savePerson().catch(async (error: Error) => {
      await deleteResource(buildPath('users', person)).catch(() => {
        throw new Error(`${error.message} The login ${person} was created, and could not be deleted again.`)
      })
      throw error
    })
  }
  const fields = isOffered && (
    <>
      <CheckboxField
        name="login"
        label="Add a login for the console."
        help="The links in messages work without one."
        value={isWanted}
        onChange={setWanted}
      />
      {isWanted && login.fields}
    </>
  )
  return { fields, saveWith }
}

/* Gives an existing person a login. */
export function LoginDialog({ person, onClose }: { person: string; onClose: () => void }) {
  const login = useNewLogin(person)
  const save = async () => {
    await login.create()
    showMessage(`${person} can sign in.`)
    onClose()
  }
  return (
    <FormDialog title={`Login of ${person}`} onSubmit={save} onClose={onClose}>
      {login.fields}
    </FormDialog>
  )
}
