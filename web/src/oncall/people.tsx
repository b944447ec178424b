/* The list of people with their contacts, absences and logins. */

import { useState } from 'preact/hooks'
import { request } from '../api/client'
import { mayChange, mayRespond } from '../api/session'
import type { OnCallOverview, Person, Receiver, Responses } from '../api/types'
import { useAction } from '../api/use_action'
import { useResponse } from '../api/use_response'
import { Avatar } from '../components/avatar'
import { ErrorBanner } from '../components/banners'
import { Button } from '../components/button'
import { Section } from '../components/section'
import { getProductName } from '../handlers/products'
import { describeConditions, useReceivers } from '../handlers/receivers'
import { buildPath } from '../lib/router'
import { AbsenceDialog, AbsenceLine, CoverDialog } from './absences'
import { ContactDialog, type ContactRef } from './contact_dialog'
import { LoginDialog, mayAddLogins } from './login_fields'
import { MEDIUM_NAMES, OWN_CONTACTS_PATH, OwnContactDialog, type OwnContacts } from './own_contact_dialog'
import { RemovalDialog } from './removal_dialog'
import { TestReceipts } from './test_receipts'

/* `own` is set if the person is the user, who may change only phone numbers and addresses. onEdit() gets no contact for a new one.
 * `hasLogin` is undefined if the user may not see logins. */
function PersonItem({
  person,
  overview,
  hasLogin,
  contacts,
  own,
  onEdit
}: {
  person: Person
  overview: OnCallOverview
  hasLogin: boolean | undefined
  contacts: Receiver[]
  own: OwnContacts | undefined
  onEdit: (contact?: ContactRef) => void
}) {
  const [testResults, setTestResults] = useState<Responses['testPerson']['contacts']>()
  const [runAction, error] = useAction()
  const testContacts = async () =>
    setTestResults((await request<Responses['testPerson']>('POST', buildPath('oncall', 'test', person.id), {})).contacts)
  const [dialog, setDialog] = useState<'absence' | 'login' | 'removal' | { coverOf: string }>()
  const closeDialog = () => setDialog(undefined)
  const absences = (overview.absences ?? []).filter((absence) => absence.person === person.id)
  const predecessors = (overview.successions ?? []).filter(({ successor }) => successor === person.id).map(({ id }) => id)
  const others = overview.people.map(({ id }) => id).filter((id) => id !== person.id)
  return (
    <li class="section list-item" aria-label={person.id}>
      <b>
        <Avatar name={person.id} />
        {person.id}
      </b>
      <div class="grow" role="status">
        {person.contacts.map((id, index) => {
          const result = testResults?.find((t) => t.contact === id)
          const receiver = contacts.find((receiver) => receiver.handler === id)
          const { medium, to = receiver?.to?.join(', ') } = own?.contacts?.[index] ?? {}
          const name = medium
            ? MEDIUM_NAMES[medium]
            : id.slice(person.id.length + 1).replace(/^\w+/, (word) => (word === receiver?.kind ? getProductName(word) : word))
          return (
            <p key={id} class={result?.success === false ? 'error-text' : ''}>
              {mayChange() || medium ? (
                <button
                  type="button"
                  class="link-button"
                  aria-label={`Change ${id}: ${name}`}
                  onClick={() => onEdit({ person: person.id, index, id })}
                >
                  {name}
                </button>
              ) : (
                name
              )}
              {result && `: ${result.success ? 'accepted the test message' : result.message}`}{' '}
              {receiver && <span class="muted">{[to, describeConditions(receiver)].filter(Boolean).join('; ')}</span>}
              {result?.receipts && <TestReceipts key={result.receipts} event={result.receipts} expectsKeyPress={!!result['asks-key']} />}
            </p>
          )
        })}
        {own && testResults && testResults.length < person.contacts.length && (
          <p class="muted">Testing programs, webhooks and paging services needs the permission api.</p>
        )}
        {hasLogin && <p class="muted">Has a login.</p>}
        {predecessors.length > 0 && <p class="muted">Also gets the pages for {predecessors.join(', ')}.</p>}
        {absences
          .toSorted((a, b) => Date.parse(a.from) - Date.parse(b.from))
          .map((absence) => (
            <AbsenceLine key={absence.id} absence={absence} onCover={() => setDialog({ coverOf: absence.id })} />
          ))}
        {person.problems?.map((text) => (
          <p key={text} class="error-text">
            {text}
          </p>
        ))}
        <ErrorBanner error={error} />
      </div>
      {mayRespond() && (
        <span class="group">
          {(own || mayChange()) && (
            <Button label={own ? 'Test my contacts' : `Test ${person.id}’s contacts`} onClick={() => runAction(testContacts)} />
          )}
          {own && <Button label="New contact…" onClick={() => onEdit()} />}
          <Button label={`Absence of ${person.id}…`} onClick={() => setDialog('absence')} />
          {hasLogin === false && <Button label={`Login for ${person.id}…`} onClick={() => setDialog('login')} />}
          {mayChange() && <Button label={`Delete ${person.id}…`} onClick={() => setDialog('removal')} />}
        </span>
      )}
      {dialog === 'absence' && <AbsenceDialog person={person.id} onSaved={(coverOf) => setDialog({ coverOf })} onClose={closeDialog} />}
      {typeof dialog === 'object' && <CoverDialog absence={dialog.coverOf} person={person.id} overview={overview} onClose={closeDialog} />}
      {dialog === 'login' && <LoginDialog person={person.id} onClose={closeDialog} />}
      {dialog === 'removal' && <RemovalDialog person={person.id} others={others.sort()} onClose={closeDialog} />}
    </li>
  )
}

export function PeopleSection({ overview }: { overview: OnCallOverview }) {
  const { people } = overview
  const [dialog, setDialog] = useState<{ contact?: ContactRef | undefined; own?: OwnContacts | undefined }>()
  const ownContacts = useResponse<OwnContacts>(mayChange() ? '' : OWN_CONTACTS_PATH, '', 10_000).value
  const getOwn = ({ id }: Person) => (id === ownContacts?.person ? ownContacts : undefined)
  const users = useResponse<Responses['listUsers']>(mayAddLogins() ? '/users?limit=100000' : '').value?.users
  const contacts = useReceivers().filter((receiver) => !receiver.topic)
  return (
    <section class="card" aria-label="People">
      <Section title="People" count={people.length} />
      <ul>
        {people
          .toSorted((a, b) => Number(!getOwn(a)) - Number(!getOwn(b)) || a.id.localeCompare(b.id))
          .map((person) => (
            <PersonItem
              key={person.id}
              person={person}
              overview={overview}
              hasLogin={users?.some(({ name }) => name === person.id)}
              contacts={contacts}
              own={getOwn(person)}
              onEdit={(contact) => setDialog({ contact, own: getOwn(person) })}
            />
          ))}
      </ul>
      {mayChange() && (
        <div class="section">
          <Button primary={!people.length} label="New person or contact…" onClick={() => setDialog({})} />
        </div>
      )}
      {dialog?.own && <OwnContactDialog own={dialog.own} index={dialog.contact?.index} onClose={() => setDialog(undefined)} />}
      {dialog && !dialog.own && <ContactDialog existing={dialog.contact} overview={overview} onClose={() => setDialog(undefined)} />}
    </section>
  )
}
