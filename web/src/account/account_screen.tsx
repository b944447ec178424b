/* The signed-in user's permissions, password and tokens. */

import { call, me, Refused } from '../api/client'
import { Refusal, Section, say, useAction, useTitle } from '../components/button'
import { Empty } from '../components/empty_state'
import { Tokens } from './tokens'

const FIELDS = [
  ['current', 'Current password', 'current-password'],
  ['password', 'New password', 'new-password'],
  ['again', 'New password again', 'new-password']
]

async function changePassword(form: HTMLFormElement): Promise<void> {
  const data = new FormData(form)
  if (data.get('password') !== data.get('again')) throw new Refused(0, 'The two new passwords differ.')
  await call('POST', '/me/password', { password: data.get('password'), 'current-password': data.get('current') }).catch((e: Refused) => {
    throw e.status === 403 ? new Refused(0, e.message) : e // Signing in as another user would not help.
  })
  form.reset()
  say('Your password is changed. Your other browsers are signed out.')
}

function Password() {
  const [act, error] = useAction()
  return (
    <section aria-label="Password">
      <Section name="Password" />
      <form
        class="part settings"
        style={{ gridTemplateColumns: 'minmax(0, 26rem)' }}
        onSubmit={(e) => {
          const form = e.currentTarget
          e.preventDefault()
          act(() => changePassword(form))
        }}
      >
        {FIELDS.map(([name, label, autocomplete]) => (
          <label key={name} class="labelled">
            {label}
            <input class="field" type="password" required name={name} autocomplete={autocomplete} />
          </label>
        ))}
        <Refusal error={error} what="Not changed:" />
        <div>
          <button class="b" type="submit">
            Change password
          </button>
        </div>
      </form>
    </section>
  )
}

export function Account() {
  const who = me.use()
  useTitle('Account')
  if (!who?.['signed-in'])
    return (
      <main>
        <div class="verdict">
          <h1>This server needs no login</h1>
        </div>
        <Empty icon="On call">To have users and tokens, set auth-enabled = true in the section [http] of the configuration.</Empty>
      </main>
    )
  return (
    <main>
      <div class="part">
        <h1>{who.name}</h1>
        <p class="muted">
          {who.admin ? 'Admin.' : `Permissions: ${who.rights?.join(', ')}.`}
          {who.login === 'proxy' && ' Signed in by single sign-on: your groups decide what you may do.'}
        </p>
      </div>
      <Tokens who={who} />
      {who.login !== 'proxy' && <Password />}
    </main>
  )
}
