/* The dialog that adds a person or a contact, and changes or deletes a contact. A new person can get a login, and the first schedule. */

import { useState } from 'preact/hooks'
import { suggestUserName } from '../account/author'
import { request } from '../api/client'
import type { OnCallOverview, Person } from '../api/types'
import { FieldError } from '../components/field_errors'
import { CheckboxField, FormDialog, TextField, useFetchOnce } from '../components/form'
import { confirmAction } from '../components/prompt'
import { showMessage } from '../components/toast'
import { assertValid, describeWarnings, useWarnings, Warnings } from '../components/validation'
import { useConditions } from '../handlers/conditions'
import { useDestination } from '../handlers/destination'
import { Collapsible, useHandlerKinds } from '../handlers/option_fields'
import type { Options } from '../handlers/options'
import { confirmPageEffects, describeLostPages } from '../handlers/page_effects'
import { changeReceiversAndCleanUp } from '../handlers/service_settings'
import { fetchVersion, NO_VERSION, requestIfVersion, SourceNotice } from '../handlers/stored_definition'
import { toId } from '../lib/ids'
import { buildPath } from '../lib/router'
import { useLoginFields } from './login_fields'
import { createFirstSchedule } from './schedule_draft'

type Contact = Options & { kind: string; options?: Options }

interface PersonDefinition {
  id?: string
  names?: string[]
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

const sortKeys = (_: string, value: unknown) =>
  value instanceof Object && !Array.isArray(value) ? Object.fromEntries(Object.entries(value).sort()) : value
const isSameContact = (a: Contact, b: Contact | undefined): boolean => JSON.stringify(a, sortKeys) === JSON.stringify(b, sortKeys)

/* Returns the options as far as they can be read, since the user may be in the middle of typing them. */
function readOptionsSoFar(readOptions: () => Options): Options {
  try {
    return readOptions()
  } catch {
    return {}
  }
}

/* Without `existing`, the dialog creates a contact. `showsService` expands the settings of the contact's service. */
export function ContactDialog(props: {
  existing: ContactRef | undefined
  overview: OnCallOverview
  showsService?: boolean
  onClose: () => void
}) {
  const { existing, overview, showsService = false, onClose } = props
  const kinds = useHandlerKinds()?.filter((kind) => kind.testable)
  const [name, setName] = useState('')
  const person = existing?.person ?? toId(name.trim())
  const knownId = findPerson(overview.people, person)
  const offersSchedule = !existing && !overview.schedules.length
  const [wantsSchedule, setWantsSchedule] = useState(true)
  const login = useLoginFields(knownId ?? person)
  const storedPerson = useFetchOnce<PersonDefinition>(existing ? buildPath('oncall', 'people', existing.person) : '')
  const savedContact = existing && storedPerson.value?.contacts[existing.index]
  const destination = useDestination(
    kinds,
    existing ? (savedContact?.kind ?? '') : 'smtp',
    savedContact?.options ?? {},
    existing && { topic: '', handler: existing.id },
    { isContact: true, showsService }
  )
  const { fields, changes } = useConditions(savedContact ?? {}, 'contact')
  const draftContact = { kind: destination.kind?.kind, options: readOptionsSoFar(destination.readOptions) }
  // Other warnings would be about fields that the user has not reached yet, so they come after saving.
  const missingSettings = useWarnings(
    destination.isLoaded
      ? { people: { draft: { id: 'draft', contacts: [draftContact] } }, configures: destination.configuredSections }
      : undefined
  ).filter(({ check }) => check === 'disabled' || check === 'console-url')

  /* Loads the current definition of the person, and the version that it has. A change of another contact is no conflict. */
  const loadPerson = async (): Promise<LoadedPerson> => {
    const id = findPerson((await request<OnCallOverview>('GET', '/oncall')).people, person)
    const version = id ? await fetchVersion('people', id) : NO_VERSION
    const newPerson = { id: person, ...(person === name.trim() ? {} : { names: [name.trim()] }), contacts: [] }
    const definition = id ? await request<PersonDefinition>('GET', buildPath('oncall', 'people', id)) : newPerson
    if (existing && JSON.stringify(definition.contacts[existing.index]) !== JSON.stringify(savedContact))
      throw new Error(`Somebody else has changed ${existing.id}. Open it again.`)
    return { definition, version }
  }
  // Returns the person with the edited contact replaced or added. Without a contact, it removes the edited one.
  // An equal contact is not added again, as an unanswered attempt may have added it.
  const replaceContact = ({ definition }: LoadedPerson, ...contact: Contact[]) => {
    const index = existing?.index ?? definition.contacts.findIndex((other) => isSameContact(other, contact[0]))
    return { ...definition, contacts: definition.contacts.toSpliced(index < 0 ? definition.contacts.length : index, 1, ...contact) }
  }
  const putContact = (loaded: LoadedPerson, ...contact: Contact[]) =>
    requestIfVersion(person, loaded.version, 'POST', '/oncall/people', replaceContact(loaded, ...contact))
  const save = async () => {
    if (!person) throw new FieldError('id', 'A name needs a letter or a digit.')
    destination.assertAddress()
    const latestPerson = await loadPerson()
    const id = latestPerson.definition.id ?? person
    const contact = { ...savedContact, kind: destination.kind?.kind ?? '', ...changes }
    await assertValid({ people: { [id]: { id, contacts: [{ ...contact, options: destination.readOptions() }] } } })
    const edited = replaceContact(latestPerson, { ...contact, options: destination.readOptions() })
    if (!(await confirmPageEffects({ people: { [id]: edited }, configures: [destination.kind?.service?.section ?? ''] }))) return
    await login.saveWith(() => destination.save(person, (options) => putContact(latestPerson, { ...contact, options })))
    const saved = await request<PersonDefinition>('GET', buildPath('oncall', 'people', id))
    // The person is stored by now, so an error must not keep the dialog open: saving again would add the contact twice.
    const outcome =
      offersSchedule && wantsSchedule
        ? await requestIfVersion('the schedule', NO_VERSION, 'POST', '/oncall/schedules', createFirstSchedule([id])).then(
            () => ', and on call.',
            (error: Error) => `, but not on call. ${error.message}`
          )
        : '.'
    if (!overview.people.length) suggestUserName(name.trim()) // The first person is usually the user.
    showMessage(`${person} is saved${outcome}${await describeWarnings({ people: { [id]: saved } })}`)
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
      title={existing ? `Contact ${existing.id}` : knownId ? `New contact of ${knownId}` : 'New person'}
      isReady={destination.wasLoaded}
      onSubmit={save}
      onClose={onClose}
      loadError={storedPerson.error}
      canSubmit={destination.isLoaded}
      otherActions={{ 'Delete…': existing && !!storedPerson.value?.contacts[1] && (() => remove(existing)) }}
    >
      <SourceNotice folder="people" id={knownId ?? ''} />
      {!existing && (
        <TextField
          name="id"
          label="Name"
          help={overview.people.length ? 'A person who exists gets a further contact.' : ''}
          required
          value={name}
          onChange={setName}
        />
      )}
      {!existing && destination.kindField}
      {destination.fields}
      <Collapsible title="Only for certain alerts or hours" open={!!existing}>
        {fields}
      </Collapsible>
      {offersSchedule && (
        <CheckboxField
          name="on-call"
          label="On call from now on."
          help="You can add colleagues to the schedule later."
          value={wantsSchedule}
          onChange={setWantsSchedule}
        />
      )}
      {!existing && login.fields}
      <Warnings findings={missingSettings} />
    </FormDialog>
  )
}
