/* The dialog that adds a person or a contact, and changes or deletes a contact. */

import { useState } from 'preact/hooks'
import { request } from '../api/client'
import type { OnCallOverview, Person } from '../api/types'
import { useAction } from '../api/use_action'
import { Button } from '../components/button'
import { FormDialog, TextField, useFetchOnce } from '../components/form'
import { confirmAction } from '../components/prompt'
import { showMessage } from '../components/toast'
import { assertValid, describeWarnings } from '../components/validation'
import { useConditions } from '../handlers/conditions'
import { useDestination } from '../handlers/destination'
import { useHandlerKinds } from '../handlers/option_fields'
import type { Options } from '../handlers/options'
import { confirmPageEffects, describeLostPages } from '../handlers/page_effects'
import { changeReceiversAndCleanUp } from '../handlers/service_settings'
import { fetchVersion, NO_VERSION, requestIfVersion, SourceNotice } from '../handlers/stored_definition'
import { buildPath } from '../lib/router'

type Contact = Options & { kind: string; options?: Options }

interface PersonDefinition {
  id?: string
  contacts: Contact[]
}

interface LoadedPerson {
  definition: PersonDefinition
  version: string | undefined
}

export interface ContactRef {
  person: string
  index: number
  id: string // An example is "ann/ntfy".
}

/* Returns the ID of the person with this name. Schedules ignore the case of names, so "Ann" finds "ann". */
const findPerson = (people: Person[], name: string): string | undefined =>
  (people.find(({ id }) => id === name) ?? people.find(({ id }) => id.toLowerCase() === name.toLowerCase()))?.id

/* Without `existing`, the dialog creates a contact. */
export function ContactDialog({ existing, people, onClose }: { existing: ContactRef | undefined; people: Person[]; onClose: () => void }) {
  const kinds = useHandlerKinds()?.filter((kind) => kind.testable)
  const [person, setPerson] = useState(existing?.person ?? '')
  const [runAction, error] = useAction()
  const storedPerson = useFetchOnce<PersonDefinition>(existing ? buildPath('oncall', 'people', existing.person) : '')
  const savedContact = existing && storedPerson.value?.contacts[existing.index]
  const destination = useDestination(
    kinds,
    existing ? (savedContact?.kind ?? '') : 'smtp',
    savedContact?.options ?? {},
    existing && { topic: '', handler: existing.id }
  )
  const { fields, changes } = useConditions(savedContact ?? {}, 'contact')

  /* Loads the current definition of the person, and the version that it has. A change of another contact is no conflict. */
  const loadPerson = async (): Promise<LoadedPerson> => {
    const id = findPerson((await request<OnCallOverview>('GET', '/oncall')).people, person)
    const version = id ? await fetchVersion('people', id) : NO_VERSION
    const definition = id ? await request<PersonDefinition>('GET', buildPath('oncall', 'people', id)) : { id: person, contacts: [] }
    if (existing && JSON.stringify(definition.contacts[existing.index]) !== JSON.stringify(savedContact))
      throw new Error(`Somebody else has changed ${existing.id}. Open it again.`)
    return { definition, version }
  }
  // Returns the person with the edited contact replaced or added. Without a contact, it removes the edited one.
  const replaceContact = ({ definition }: LoadedPerson, ...contact: Contact[]) => ({
    ...definition,
    contacts: definition.contacts.toSpliced(existing?.index ?? definition.contacts.length, 1, ...contact)
  })
  const putContact = (loaded: LoadedPerson, ...contact: Contact[]) =>
    requestIfVersion(person, loaded.version, 'POST', '/oncall/people', replaceContact(loaded, ...contact))
  const save = async () => {
    const latestPerson = await loadPerson()
    const id = latestPerson.definition.id ?? person
    const contact = { ...savedContact, kind: destination.kind?.kind ?? '', ...changes }
    await assertValid({ people: { [id]: { id, contacts: [{ ...contact, options: destination.readOptions() }] } } })
    const edited = replaceContact(latestPerson, { ...contact, options: destination.readOptions() })
    if (!(await confirmPageEffects({ people: { [id]: edited }, configures: [destination.kind?.service?.section ?? ''] }))) return
    await destination.save(person, (options) => putContact(latestPerson, { ...contact, options }))
    const saved = await request<PersonDefinition>('GET', buildPath('oncall', 'people', id))
    showMessage(`${person} is saved.${await describeWarnings({ people: { [id]: saved } })}`)
    onClose()
  }
  const remove = async ({ id }: ContactRef) => {
    const lost = await describeLostPages({ people: { [person]: replaceContact(await loadPerson()) } })
    if (!(await confirmAction(`Delete ${id}`, `The other contacts of ${person} stay.${lost}`))) return
    await changeReceiversAndCleanUp(async () => putContact(await loadPerson()))
    showMessage(`${id} is deleted.`)
    onClose()
  }
  return (
    <FormDialog
      title={existing ? `Contact ${existing.id}` : 'New contact'}
      isReady={destination.wasLoaded}
      onSubmit={() => runAction(save)}
      onClose={onClose}
      error={error ?? storedPerson.error}
      footer={
        <div class="actions">
          <button class="button primary" type="submit" disabled={!destination.isLoaded}>
            Save
          </button>
          {existing && !!storedPerson.value?.contacts[1] && (
            <Button label="Delete…" disabled={!destination.isLoaded} onClick={() => runAction(() => remove(existing))} />
          )}
          <Button label="Cancel" onClick={onClose} />
        </div>
      }
    >
      <SourceNotice folder="people" id={findPerson(people, person) ?? ''} />
      {!existing && (
        <TextField
          name="id"
          label="Person"
          help="A short name such as ann. A person who exists gets a further contact."
          required
          value={person}
          onChange={(text) => setPerson(text.trim())}
        />
      )}
      {!existing && destination.kindField}
      {destination.fields}
      {fields}
    </FormDialog>
  )
}
