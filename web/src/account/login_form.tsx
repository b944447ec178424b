import { useState } from 'preact/hooks'
import { call, me, refresh, refused, signIn, whoAmI } from '../api/client'
import { moveFocus, Refusal, useAction, useTitle } from '../components/button'

/* first: nothing was shown yet */
export function Login({ first }: { first: boolean }) {
  const [name, setName] = useState('')
  const [password, setPassword] = useState('')
  const [act, error] = useAction()
  const other = me.value?.['signed-in'] // what was typed elsewhere stays
  const may = !other || me.value?.['may-read']
  useTitle('Sign in')
  const enter = async () => {
    await call('POST', '/login', { name, password })
    if (first) return location.reload() // the server has more to say to those whom it knows
    await whoAmI()
    signIn.set(false)
    refresh()
  }
  return (
    <main class="login">
      <form
        onSubmit={(e) => {
          e.preventDefault()
          act(enter)
        }}
      >
        <h1>Sign in</h1>
        <p class="muted">
          {may
            ? refused.value || 'With your name and password for Kapacitor.'
            : `${me.value?.name} is not allowed to see this: the permission “read_api” is missing.`}
        </p>
        <label>
          Name
          <input
            ref={moveFocus}
            class="field"
            autocomplete="username"
            required
            value={name}
            onInput={(e) => setName(e.currentTarget.value)}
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
            onInput={(e) => setPassword(e.currentTarget.value)}
          />
        </label>
        <Refusal error={error} />
        <div class="acts">
          <button type="submit" class="b main">
            Sign in
          </button>
          {other && may && (
            <button type="button" class="b" onClick={() => signIn.set(false)}>
              Cancel
            </button>
          )}
        </div>
      </form>
    </main>
  )
}
