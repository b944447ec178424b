/* Lists, creates and revokes named tokens. The secret of a new one is only in the state of this component. */
import { useState } from 'preact/hooks'
import { call, drop, useAnswer } from '../api/client'
import type { Me, Responses, Schemas } from '../api/types'
import { Button, copy, Refusal, Section, useAction } from '../components/button'
import { confirm } from '../components/prompt'
import { path } from '../lib/router'

type Token = Schemas['Token']

function listPermissions(who: Me): string[] {
  const included = [...(who['may-respond'] ? ['respond_api'] : []), 'read_api']
  // These two allow nothing by themselves.
  return [...new Set([...(who.rights ?? []), ...included])].filter((name) => name !== 'exec_api' && name !== 'file_api')
}

function NewToken({ who, onCreated }: { who: Me; onCreated: (token: Token) => void }) {
  const [act, error] = useAction()
  const create = async (form: HTMLFormElement) => {
    const data = new FormData(form)
    const permission = data.get('permission')
    const body = { name: data.get('name'), duration: data.get('duration'), permissions: permission ? [permission] : undefined }
    onCreated(await call<Token>('POST', '/tokens', body))
    form.reset()
  }
  return (
    <form
      class="part settings"
      style={{ gridTemplateColumns: 'minmax(0, 26rem)' }}
      onSubmit={(e) => {
        const form = e.currentTarget
        e.preventDefault()
        act(() => create(form))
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
          {listPermissions(who).map((name) => (
            <option key={name}>{name}</option>
          ))}
        </select>
      </label>
      <label class="labelled">
        Valid for (optional)
        <input class="field" name="duration" placeholder={who.login === 'proxy' ? 'such as 12h' : '90d'} />
      </label>
      <Refusal error={error} what="Not created:" />
      <div>
        <button class="b main" type="submit">
          Create token
        </button>
      </div>
    </form>
  )
}

export function Tokens({ who }: { who: Me }) {
  const list = useAnswer<Responses['listTokens']>('/tokens')
  const [created, setCreated] = useState<Token>()
  const [act, error] = useAction()
  const revoke = async (t: Token) => {
    if (!(await confirm(`Revoke ${t.name}`, 'Programs that use this token are refused from then on.'))) return
    await drop(`${path('tokens', t.name)}?user=${encodeURIComponent(t.user)}`)
    if (t.name === created?.name && t.user === created.user) setCreated(undefined)
  }
  return (
    <section aria-label="Tokens">
      <Section name="Tokens" n={list.value?.tokens.length} />
      <ul>
        {list.value?.tokens.map((t) => (
          <li key={`${t.user}/${t.name}/${t.created}`} class="part person">
            <b>{t.user === who.name ? t.name : `${t.name} of ${t.user}`}</b>
            <span class={t.expired ? 'grow bad' : 'grow'}>
              {t.admin ? 'admin' : t.permissions.join(', ')}; {t.expired ? 'expired' : 'expires'}{' '}
              {new Date(t.expires).toLocaleString([], { dateStyle: 'medium', timeStyle: 'short', hour12: false })}
            </span>
            <Button label={`Revoke ${t.name}…`} act={() => act(() => revoke(t))} />
          </li>
        ))}
      </ul>
      <Refusal error={error ?? list.error} />
      <div role="status">
        {created && (
          <div class="part settings">
            <p>
              <b>The token {created.name} is shown only now.</b> The clients read it from KAPACITOR_TOKEN.
            </p>
            <code style={{ overflowWrap: 'anywhere' }}>{created.token}</code>
            <div>
              <Button label="Copy token" act={() => copy(created.token ?? '', 'The token')} />
            </div>
          </div>
        )}
      </div>
      <NewToken who={who} onCreated={setCreated} />
    </section>
  )
}
