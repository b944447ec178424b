/* The list of people with their contacts, and a test of each. */
import { useState } from 'preact/hooks'
import { call, drop, mayChange } from '../api/client'
import type { Person, Receiver, Responses } from '../api/types'
import { Avatar } from '../components/avatar'
import { Button, Refusal, Section, say, useAction } from '../components/button'
import { confirm } from '../components/prompt'
import { nameProduct } from '../handlers/products'
import { describeConditions, useReceivers } from '../handlers/receivers'
import { changeReceivers } from '../handlers/service_settings'
import { path } from '../lib/router'
import { ContactDialog, type ContactPlace } from './contact_dialog'

function OnePerson({ p, contacts, edit }: { p: Person; contacts: Receiver[]; edit: (contact: ContactPlace) => void }) {
  const [tested, setTested] = useState<Responses['testPerson']['contacts']>()
  const [act, error] = useAction()
  const test = async () => setTested((await call<Responses['testPerson']>('POST', path('oncall', 'test', p.id), {})).contacts)
  const remove = async () => {
    if (!(await confirm(`Delete ${p.id}`, 'The contacts of this person are deleted too.'))) return
    await changeReceivers(() => drop(path('oncall', 'people', p.id)))
    say(`${p.id} is deleted.`)
  }
  return (
    <li class="part person" aria-label={p.id}>
      <b>
        <Avatar name={p.id} />
        {p.id}
      </b>
      <div class="grow" role="status">
        {p.contacts.map((id, index) => {
          const result = tested?.find((t) => t.contact === id)
          const r = contacts.find((c) => c.handler === id)
          const name = id.slice(p.id.length + 1).replace(/^\w+/, (word) => (word === r?.kind ? nameProduct(word) : word))
          return (
            <p key={id} class={result?.success === false ? 'bad' : ''}>
              {mayChange() ? (
                <button type="button" class="text" aria-label={`Change ${id}: ${name}`} onClick={() => edit({ person: p.id, index, id })}>
                  {name}
                </button>
              ) : (
                name
              )}
              {result && `: ${result.success ? 'accepted the test message' : result.message}`}{' '}
              {r && <span class="muted">{[r.to?.join(', '), describeConditions(r)].filter(Boolean).join('; ')}</span>}
            </p>
          )
        })}
        {p.problems?.map((text) => (
          <p key={text} class="bad">
            {text}
          </p>
        ))}
        <Refusal error={error} />
      </div>
      {mayChange() && (
        <span class="g">
          <Button label={`Test ${p.id}’s contacts`} act={() => act(test)} />
          <Button label={`Delete ${p.id}…`} act={() => act(remove)} />
        </span>
      )}
    </li>
  )
}

export function People({ people }: { people: Person[] }) {
  const [dialog, setDialog] = useState<{ of?: ContactPlace }>()
  const contacts = useReceivers().filter((r) => !r.topic)
  return (
    <section class="card" aria-label="People">
      <Section name="People" n={people.length} />
      <ul>
        {people
          .toSorted((a, b) => a.id.localeCompare(b.id))
          .map((p) => (
            <OnePerson key={p.id} p={p} contacts={contacts} edit={(of) => setDialog({ of })} />
          ))}
      </ul>
      {mayChange() && (
        <div class="part">
          <Button main={!people.length} label="New person or contact…" act={() => setDialog({})} />
        </div>
      )}
      {dialog && <ContactDialog of={dialog.of} close={() => setDialog(undefined)} />}
    </section>
  )
}
