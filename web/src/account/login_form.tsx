/* The form in which a user signs in with a name and a password, and the banner that says when the login has ended. */

import { useState } from 'preact/hooks'
import { getLastContactTime, loadCurrentUser, request } from '../api/client'
import { currentUser, loginError, loginRequired } from '../api/session'
import { useAction } from '../api/use_action'
import { refetch } from '../api/use_response'
import { ErrorBanner } from '../components/banners'
import { Button } from '../components/button'
import { Dialog } from '../components/dialog'
import { LevelIcon } from '../components/level_icon'
import { ExternalLink } from '../components/links'
import { useTitle } from '../components/page_title'
import { formatTime, toServerTime } from '../lib/format'
import { handleSubmit } from '../lib/submit'
import { focusElement } from '../lib/viewport'

const FirstAdminHelp = ({ onSignIn }: { onSignIn: () => void }) => (
  <div class="login-form">
    <h1>Create the first admin</h1>
    <p>This site has no admin yet, so only the owner of the server’s machine can use it. Run this on that machine:</p>
    <pre>sudo kapacitor user add root -type admin</pre>
    <p>For a container, run:</p>
    <pre>docker exec -it CONTAINER kapacitor user add root -type admin</pre>
    <div class="actions">
      <Button primary label="Continue to sign in" onClick={onSignIn} />
    </div>
  </div>
)

/* `isFirstScreen` is true if the console has shown nothing else yet, so that reloading the page loses nothing. */
export function LoginForm({ isFirstScreen }: { isFirstScreen: boolean }) {
  const [name, setName] = useState('')
  const [password, setPassword] = useState('')
  const [staysSignedIn, setStaysSignedIn] = useState(false)
  const [hasLogin, setHasLogin] = useState(false)
  const [runAction, error] = useAction()
  const wasSignedIn = currentUser.value?.['signed-in']
  const mayRead = !wasSignedIn || currentUser.value?.['may-read']
  useTitle('Sign in')
  const signIn = async () => {
    await request('POST', '/login', staysSignedIn ? { name, password, 'stay-signed-in': true } : { name, password })
    if (isFirstScreen) return location.reload() // A signed-in user gets a page that may also connect to the other members.
    await loadCurrentUser()
    loginRequired.set(false)
    refetch()
  }
  if (currentUser.value?.['has-admin'] === false && !wasSignedIn && !hasLogin) return <FirstAdminHelp onSignIn={() => setHasLogin(true)} />
  return (
    <form class="login-form" onSubmit={handleSubmit(() => runAction(signIn))}>
      <h1>Sign in</h1>
      <p class="muted">
        {mayRead
          ? loginError.value || 'With your name and password for Kapacitor.'
          : `${currentUser.value?.name} is not allowed to see this: the permission “read_api” is missing.`}
      </p>
      <label>
        Name
        <input
          ref={focusElement}
          class="field"
          autocomplete="username"
          required
          value={name}
          onInput={(event) => setName(event.currentTarget.value)}
        />
      </label>
      <label>
        Password
        <input
          class="field"
          type="password"
          autocomplete="current-password"
          required
          value={password}
          onInput={(event) => setPassword(event.currentTarget.value)}
        />
      </label>
      <label class="stay-signed-in">
        <input type="checkbox" checked={staysSignedIn} onChange={(event) => setStaysSignedIn(event.currentTarget.checked)} />
        Stay signed in while the console is open, also beyond a week
      </label>
      <ErrorBanner error={error} />
      <div class="actions">
        <button type="submit" class="button primary">
          Sign in
        </button>
        {currentUser.value?.['may-read'] && (
          <button type="button" class="button" onClick={() => loginRequired.set(false)}>
            Cancel
          </button>
        )}
      </div>
    </form>
  )
}

/* Shows the form above the current screen and its dialogs, which keep what the user has typed. */
export const LoginDialog = () => (
  <Dialog label="Sign in" onClose={() => loginRequired.set(false)} ignoresBackdropClick>
    <LoginForm isFirstScreen={false} />
  </Dialog>
)

export const SignedOutBanner = () => (
  <div class="banner banner-error" role="alert">
    <LevelIcon level="CRITICAL" decorative />
    <span class="grow">
      <b>Your login has ended, so new alerts do not appear.</b> This page shows the state at{' '}
      {formatTime(toServerTime(getLastContactTime()), { withSeconds: true })}.
    </span>
    {currentUser.value?.login === 'proxy' ? (
      <ExternalLink href="/">Sign in in a new tab</ExternalLink>
    ) : (
      <Button primary label="Sign in" onClick={() => loginRequired.set(true)} />
    )}
  </div>
)
