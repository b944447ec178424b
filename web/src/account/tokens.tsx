/* Lists, creates, extends, rotates and revokes named tokens. The secret of a new one is only in the state of this component. */

import { useState } from 'preact/hooks'
import { deleteResource, request } from '../api/client'
import type { CurrentUser, Responses, Schemas } from '../api/types'
import { useAction } from '../api/use_action'
import { useResponse } from '../api/use_response'
import { ErrorBanner } from '../components/banners'
import { Button } from '../components/button'
import { confirmAction, promptForText, promptWithSuggestion } from '../components/prompt'
import { Section } from '../components/section'
import { showMessage } from '../components/toast'
import { copyToClipboard } from '../lib/clipboard'
import { buildPath } from '../lib/router'
import { handleSubmit } from '../lib/submit'

type Token = Schemas['Token']

const isOfSite = (token: Token): boolean => token.user === '(site)'

const getTokenPath = (token: Token): string =>
  `${buildPath('tokens', token.name)}?user=${encodeURIComponent(token['created-by'] ?? token.user)}`

function describeToken(token: Token, user: CurrentUser): string {
  const name = token.replaced ? `The old secret of ${token.name}` : token.name
  if (isOfSite(token)) return `${name} of the site`
  return token.user === user.name ? name : `${name} of ${token.user}`
}

function describeExpiry({ expires, expired }: Token): string {
  if (!expires) return 'does not expire'
  const time = new Date(expires).toLocaleString([], { dateStyle: 'medium', timeStyle: 'short', hour12: false })
  return `${expired ? 'expired' : 'expires'} ${time}`
}

const formatTelegrafOutput = (token: Token): string => `[[outputs.influxdb_v2]]
  urls = ["${location.origin}"]
  token = "${token.token}"
  organization = "any"
  bucket = "telegraf/autogen"`

function listPermissions(user: CurrentUser): string[] {
  const impliedPermissions = [...(user['may-change'] ? ['post_alerts'] : []), ...(user['may-respond'] ? ['respond_api'] : []), 'read_api']
  const adminPermissions = user.admin ? ['backup', 'admin'] : []
  // The permissions exec_api and file_api allow nothing by themselves.
  return [...new Set([...(user.rights ?? []), ...impliedPermissions, ...adminPermissions])].filter(
    (name) => name !== 'exec_api' && name !== 'file_api'
  )
}

function NewTokenForm({ user, onCreated }: { user: CurrentUser; onCreated: (token: Token) => void }) {
  const [runAction, error] = useAction()
  const create = async (form: HTMLFormElement) => {
    const data = new FormData(form)
    const body = { name: data.get('name'), duration: data.get('duration'), permissions: [data.get('permission')] }
    onCreated(await request<Token>('POST', '/tokens', body))
    form.reset()
  }
  return (
    <form
      class="section form-fields"
      style={{ gridTemplateColumns: 'minmax(0, 26rem)' }}
      onSubmit={handleSubmit((form) => runAction(() => create(form)))}
    >
      <label class="labelled">
        Name of a new token
        <input class="field" name="name" required autocomplete="off" />
      </label>
      <label class="labelled">
        Permission
        <select class="field" name="permission" required>
          <option value="">Choose…</option>
          {listPermissions(user).map((name) => (
            <option key={name}>{name}</option>
          ))}
        </select>
      </label>
      <label class="labelled">
        Valid for (optional)
        <input class="field" name="duration" placeholder="such as 12h or 30d" />
      </label>
      <p class="muted">
        A token with write_points or post_alerts belongs to the site, and expires only if you ask for it. Any other ends with your account,
        and
        {user.login === 'proxy' ? ' at the limit of single sign-on.' : ' by default after 90 days.'}
      </p>
      <ErrorBanner error={error} title="Not created:" />
      <div>
        <button class="button primary" type="submit">
          Create token
        </button>
      </div>
    </form>
  )
}

export function TokensSection({ user }: { user: CurrentUser }) {
  const list = useResponse<Responses['listTokens']>('/tokens')
  const [createdToken, setCreatedToken] = useState<Token>()
  const [runAction, error] = useAction()
  const extend = async (token: Token) => {
    const duration = await promptForText(`Extend ${token.name}`, 'For how long from now, such as 90d? Its secret stays the same.')
    if (!duration) return
    await request('PATCH', getTokenPath(token), { duration })
    showMessage(`${token.name} is valid for ${duration} from now, or longer if it was before.`)
  }
  const rotate = async (token: Token) => {
    const overlap = await promptWithSuggestion(`Rotate ${token.name}`, 'For how long does the old secret stay valid? 0 ends it now.', '1d')
    if (overlap) setCreatedToken(await request<Token>('POST', getTokenPath(token), { overlap }))
  }
  const revoke = async (token: Token) => {
    if (!(await confirmAction(`Revoke ${token.name}`, 'Programs that use this token are refused from then on.'))) return
    await deleteResource(getTokenPath(token))
    showMessage(`${token.name} is revoked.`)
    if (token.name === createdToken?.name && token.user === createdToken.user) setCreatedToken(undefined)
  }
  return (
    <section aria-label="Tokens">
      <Section title="Tokens" count={list.value?.tokens.length} />
      <ul>
        {list.value?.tokens.map((token) => (
          <li key={`${token.user}/${token['created-by']}/${token.name}/${token.created}/${token.replaced}`} class="section list-item">
            <b>{describeToken(token, user)}</b>
            <span class={token.expired ? 'grow error-text' : 'grow'}>
              {token.admin ? 'admin' : token.permissions.join(', ')}; {describeExpiry(token)}
              {token['created-by'] && `; created by ${token['created-by']}`}
            </span>
            {!token.replaced && (
              <>
                <Button label={`Revoke ${token.name}…`} onClick={() => runAction(() => revoke(token))} />
                {!token.expired && <Button label={`Rotate ${token.name}…`} onClick={() => runAction(() => rotate(token))} />}
                {token.expires && <Button label={`Extend ${token.name}…`} onClick={() => runAction(() => extend(token))} />}
              </>
            )}
          </li>
        ))}
      </ul>
      <ErrorBanner error={error ?? list.error} />
      <div role="status">
        {createdToken && (
          <div class="section form-fields">
            <p>
              <b>The token {createdToken.name} is shown only now.</b> The clients read it from KAPACITOR_TOKEN.
            </p>
            <code style={{ overflowWrap: 'anywhere' }}>{createdToken.token}</code>
            {isOfSite(createdToken) && createdToken.permissions.includes('write_points') && (
              <pre style={{ whiteSpace: 'pre-wrap', overflowWrap: 'anywhere' }}>{formatTelegrafOutput(createdToken)}</pre>
            )}
            <div>
              <Button label="Copy token" onClick={() => copyToClipboard(createdToken.token ?? '', 'The token')} />
            </div>
          </div>
        )}
      </div>
      <NewTokenForm user={user} onCreated={setCreatedToken} />
    </section>
  )
}
