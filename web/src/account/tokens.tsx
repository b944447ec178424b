/* Lists, creates, extends and revokes named tokens. The secret of a new one is only in the state of this component. */

import { useState } from 'preact/hooks'
import { deleteResource, request } from '../api/client'
import type { CurrentUser, Responses, Schemas } from '../api/types'
import { useAction } from '../api/use_action'
import { useResponse } from '../api/use_response'
import { ErrorBanner } from '../components/banners'
import { Button } from '../components/button'
import { confirmAction, promptForText } from '../components/prompt'
import { Section } from '../components/section'
import { showMessage } from '../components/toast'
import { copyToClipboard } from '../lib/clipboard'
import { buildPath } from '../lib/router'

type Token = Schemas['Token']

const getTokenPath = (token: Token): string => `${buildPath('tokens', token.name)}?user=${encodeURIComponent(token.user)}`

function listPermissions(user: CurrentUser): string[] {
  const impliedPermissions = [...(user['may-change'] ? ['post_alerts'] : []), ...(user['may-respond'] ? ['respond_api'] : []), 'read_api']
  // The permissions exec_api and file_api allow nothing by themselves.
  return [...new Set([...(user.rights ?? []), ...impliedPermissions])].filter((name) => name !== 'exec_api' && name !== 'file_api')
}

function NewTokenForm({ user, onCreated }: { user: CurrentUser; onCreated: (token: Token) => void }) {
  const [runAction, error] = useAction()
  const create = async (form: HTMLFormElement) => {
    const data = new FormData(form)
    const permission = data.get('permission')
    const body = { name: data.get('name'), duration: data.get('duration'), permissions: permission ? [permission] : undefined }
    onCreated(await request<Token>('POST', '/tokens', body))
    form.reset()
  }
  return (
    <form
      class="section form-fields"
      style={{ gridTemplateColumns: 'minmax(0, 26rem)' }}
      onSubmit={(event) => {
        const form = event.currentTarget
        event.preventDefault()
        runAction(() => create(form))
      }}
    >
      <label class="labelled">
        Name of a new token
        <input class="field" name="name" required autocomplete="off" />
      </label>
      <label class="labelled">
        Permission
        <select class="field" name="permission">
          <option value="">All of yours</option>
          {listPermissions(user).map((name) => (
            <option key={name}>{name}</option>
          ))}
        </select>
      </label>
      <label class="labelled">
        Valid for (optional)
        <input class="field" name="duration" placeholder={user.login === 'proxy' ? 'such as 12h' : '90d'} />
      </label>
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
  const revoke = async (token: Token) => {
    if (!(await confirmAction(`Revoke ${token.name}`, 'Programs that use this token are refused from then on.'))) return
    await deleteResource(getTokenPath(token))
    if (token.name === createdToken?.name && token.user === createdToken.user) setCreatedToken(undefined)
  }
  return (
    <section aria-label="Tokens">
      <Section title="Tokens" count={list.value?.tokens.length} />
      <ul>
        {list.value?.tokens.map((token) => (
          <li key={`${token.user}/${token.name}/${token.created}`} class="section list-item">
            <b>{token.user === user.name ? token.name : `${token.name} of ${token.user}`}</b>
            <span class={token.expired ? 'grow error-text' : 'grow'}>
              {token.admin ? 'admin' : token.permissions.join(', ')}; {token.expired ? 'expired' : 'expires'}{' '}
              {new Date(token.expires).toLocaleString([], { dateStyle: 'medium', timeStyle: 'short', hour12: false })}
            </span>
            <Button label={`Revoke ${token.name}…`} onClick={() => runAction(() => revoke(token))} />
            <Button label={`Extend ${token.name}…`} onClick={() => runAction(() => extend(token))} />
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
