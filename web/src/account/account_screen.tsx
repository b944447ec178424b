/* The screen "Account": the signed-in user's permissions, password and tokens. */

import { ApiError, request } from '../api/client'
import { currentUser } from '../api/session'
import { useAction } from '../api/use_action'
import { ErrorBanner } from '../components/banners'
import { EmptyState } from '../components/empty_state'
import { useTitle } from '../components/page_title'
import { Section } from '../components/section'
import { showMessage } from '../components/toast'
import { handleSubmit } from '../lib/submit'
import { TokensSection } from './tokens'

const PASSWORD_FIELDS = [
  ['current', 'Current password', 'current-password'],
  ['password', 'New password (at least 8 characters)', 'new-password'],
  ['again', 'New password again', 'new-password']
]

async function changePassword(form: HTMLFormElement): Promise<void> {
  const data = new FormData(form)
  if (data.get('password') !== data.get('again')) throw new ApiError(0, 'The two new passwords differ.')
  await request('POST', '/me/password', { password: data.get('password'), 'current-password': data.get('current') }).catch(
    (error: ApiError) => {
      throw error.status === 403 ? new ApiError(0, error.message) : error // Signing in as another user would not help.
    }
  )
  form.reset()
  showMessage('Your password is changed. Your other browsers are signed out.')
}

function PasswordSection() {
  const [runAction, error] = useAction()
  return (
    <section aria-label="Password">
      <Section title="Password" />
      <form
        class="section form-fields"
        style={{ gridTemplateColumns: 'minmax(0, 26rem)' }}
        onSubmit={handleSubmit((form) => runAction(() => changePassword(form)))}
      >
        {PASSWORD_FIELDS.map(([name, label, autocomplete]) => (
          <label key={name} class="labelled">
            {label}
            <input class="field" type="password" required name={name} autocomplete={autocomplete} />
          </label>
        ))}
        <ErrorBanner error={error} title="Not changed:" />
        <div>
          <button class="button" type="submit">
            Change password
          </button>
        </div>
      </form>
    </section>
  )
}

export function AccountScreen() {
  const user = currentUser.use()
  useTitle('Account')
  if (!user?.['signed-in'])
    return (
      <main>
        <div class="screen-header">
          <h1>You are not signed in</h1>
        </div>
        <EmptyState icon="On call">
          {user?.['has-admin'] ? 'Sign in to see your account.' : 'To have logins, create an admin: kapacitor user add NAME -type admin'}
        </EmptyState>
      </main>
    )
  return (
    <main>
      <div class="section">
        <h1>{user.name}</h1>
        <p class="muted">
          {user.admin ? 'Admin.' : `Permissions: ${user.rights?.join(', ')}.`}
          {user.login === 'proxy' && ' Signed in by single sign-on: your groups decide what you may do.'}
        </p>
      </div>
      <TokensSection user={user} />
      {user.login !== 'proxy' && <PasswordSection />}
    </main>
  )
}
