/* The dialog that adds a person or a contact, and changes or deletes a contact. */
import { useState } from 'preact/hooks'
import { call } from '../api/client'
import type { OnCallAnswer } from '../api/types'
import { Button, say, useAction } from '../components/button'
import { FormDialog, TextField, useStored } from '../components/form'
import { confirm } from '../components/prompt'
import { describeWarnings } from '../components/validation'
import { useConditions } from '../handlers/conditions'
import { useDestination } from '../handlers/destination'
import { useKinds } from '../handlers/option_fields'
import type { Options } from '../handlers/options'
import { changeReceivers } from '../handlers/service_settings'
import { path } from '../lib/router'

type Contact = Options & { kind: string; options?: Options }

interface Definition {
  id?: string
  contacts: Contact[]
}

export interface ContactPlace {
  person: string
  index: number
  id: string // "ann/ntfy"
}

/* Without `of` the contact is new. */
export function ContactDialog({ of, close }: { of: ContactPlace | undefined; close: () => void }) {
  const kinds = useKinds()?.filter((k) => k.testable)
  const [person, setPerson] = useState(of?.person ?? '')
  const [act, error] = useAction()
  const stored = useStored<Definition>(of ? path('oncall', 'people', of.person) : '')
  const old = of && stored.value?.contacts[of.index]
  const destination = useDestination(kinds, of ? (old?.kind ?? '') : 'smtp', old?.options ?? {}, of && { topic: '', handler: of.id })
  const { fields, changes } = useConditions(old ?? {}, 'contact')

  /* The person as stored now. Schedules ignore the case of names, so "Ann" is no further person. */
  const loadPerson = async (): Promise<Definition> => {
    const { people } = await call<OnCallAnswer>('GET', '/oncall')
    const known = people.find((p) => p.id === person) ?? people.find((p) => p.id.toLowerCase() === person.toLowerCase())
    const latest = known ? await call<Definition>('GET', path('oncall', 'people', known.id)) : { id: person, contacts: [] }
    if (of && JSON.stringify(latest.contacts[of.index]) !== JSON.stringify(old))
      throw new Error(`Somebody else has changed ${of.id}. Open it again.`)
    return latest
  }
  const putContact = (p: Definition, ...contact: Contact[]) =>
    call('POST', '/oncall/people', { ...p, contacts: p.contacts.toSpliced(of?.index ?? p.contacts.length, 1, ...contact) })
  const save = async () => {
    const latest = await loadPerson()
    await destination.save(person, (options) => putContact(latest, { ...old, kind: destination.kind?.kind ?? '', ...changes, options }))
    const id = latest.id ?? person
    const saved = await call<Definition>('GET', path('oncall', 'people', id))
    say(`${person} is saved.${await describeWarnings({ people: { [id]: saved } })}`)
    close()
  }
  const remove = async ({ id }: ContactPlace) => {
    if (!(await confirm(`Delete ${id}`, `The other contacts of ${person} stay.`))) return
    await changeReceivers(async () => putContact(await loadPerson()))
    say(`${id} is deleted.`)
    close()
  }
  return (
    <FormDialog
      title={of ? `Contact ${of.id}` : 'New contact'}
      isReady={destination.wasLoaded}
      submit={() => act(save)}
      close={close}
      error={error ?? stored.error}
      end={
        <div class="acts">
          <button class="b main" type="submit" disabled={!destination.isLoaded}>
            Save
          </button>
          {of && !!stored.value?.contacts[1] && (
            <Button label="Delete…" disabled={!destination.isLoaded} act={() => act(() => remove(of))} />
          )}
          <Button label="Cancel" act={close} />
        </div>
      }
    >
      {!of && (
        <TextField
          name="id"
          label="Person"
          about="A short name such as ann. A person who exists gets a further contact."
          required
          value={person}
          set={(text) => setPerson(text.trim())}
        />
      )}
      {!of && destination.kindField}
      {destination.fields}
      {fields}
    </FormDialog>
  )
}
