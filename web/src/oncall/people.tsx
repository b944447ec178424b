/* The people with their contacts: a test of each, and the dialog that adds a person or a contact. */
import { useState } from 'preact/hooks'
import { confirm, Dialog } from '../ask'
import { KindField, Labelled, OptionFields, useKinds } from '../handlers/fields'
import { changesOf, type Typed, usualOptions } from '../handlers/options'
import { useService } from '../handlers/service'
import { Button, Refusal, Section, say, useAction } from '../parts'
import { path } from '../route'
import { call, drop, mayChange } from '../server'
import type { Person, Responses } from '../types'

function ContactDialog({ people, close }: { people: Person[]; close: () => void }) {
  const kinds = useKinds()?.filter((k) => k.testable)
  const [id, setId] = useState('')
  const [kindName, setKind] = useState('smtp')
  const [typed, setTyped] = useState<Typed>({})
  const [act, error] = useAction()
  const kind = kinds?.find((k) => k.kind === kindName)
  const service = useService(kind, typed, true)
  const save = async () => {
    const contact = { kind: kindName, options: changesOf(kind?.options ?? [], typed) }
    const known = people.some((p) => p.id === id) ? await call<{ contacts: object[] }>('GET', path('oncall', 'people', id)) : undefined
    await service.save()
    await call('POST', '/oncall/people', { ...known, id, contacts: [...(known?.contacts ?? []), contact] })
    say(`${id} is saved.`)
    close()
  }
  return (
    <Dialog label="New contact" close={close} wide>
      <form
        class="pad settings"
        onSubmit={(e) => {
          e.preventDefault()
          act(save)
        }}
      >
        <h2 class="big">New contact</h2>
        <Labelled label="Person" about="A short name such as ann. A person who exists gets a further contact.">
          {(props) => (
            <input {...props} name="id" required autocapitalize="off" value={id} onInput={(e) => setId(e.currentTarget.value.trim())} />
          )}
        </Labelled>
        {kinds && kind && (
          <>
            <KindField
              kinds={kinds}
              kind={kind}
              set={(name) => {
                setKind(name)
                setTyped({})
              }}
            />
            <OptionFields
              all={kind.options}
              usual={usualOptions(kind.options, [kind.service?.['named-by']])}
              stored={{}}
              typed={typed}
              set={setTyped}
            />
          </>
        )}
        {service.fields}
        <Refusal error={error} what="Not saved." />
        <div class="acts">
          <button class="b main" type="submit">
            Save
          </button>
          <Button label="Cancel" act={close} />
        </div>
      </form>
    </Dialog>
  )
}

function OnePerson({ p }: { p: Person }) {
  const [tested, setTested] = useState<Responses['testPerson']['contacts']>()
  const [act, error] = useAction()
  const test = async () => setTested((await call<Responses['testPerson']>('POST', path('oncall', 'test', p.id), {})).contacts)
  const remove = async () => {
    if (await confirm(`Delete ${p.id}`, 'Schedules that name this person will notify nobody in their place.'))
      await drop(path('oncall', 'people', p.id))
  }
  return (
    <li class="part person">
      <b>{p.id}</b>
      <div class="grow" role="status">
        {p.contacts.map((contact) => {
          const result = tested?.find((t) => t.contact === contact)
          return (
            <p key={contact} class={result?.success === false ? 'bad' : ''}>
              {contact.slice(p.id.length + 1)}
              {result && `: ${result.success ? 'accepted the test message' : result.message}`}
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
          <Button label="Delete…" act={() => act(remove)} />
        </span>
      )}
    </li>
  )
}

export function People({ people }: { people: Person[] }) {
  const [adds, setAdds] = useState(false)
  return (
    <section aria-label="People">
      <Section name="People" n={people.length} />
      <ul>
        {people.map((p) => (
          <OnePerson key={p.id} p={p} />
        ))}
      </ul>
      {mayChange() && (
        <div class="part">
          <Button main={!people.length} label="New person or contact…" act={() => setAdds(true)} />
        </div>
      )}
      {adds && <ContactDialog people={people} close={() => setAdds(false)} />}
    </section>
  )
}
