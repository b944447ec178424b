/* One alert, or many that are one row: what is wrong, and who has acknowledged it. All else is in more_alert.tsx. */

import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { mayRespond, useAnswer } from '../../api/client'
import type { AlertRow } from '../../api/types'
import { Button, copyLink, Mark, Refusal, State, useAction } from '../../components/button'
import { clock, number, since, title } from '../../lib/format'
import { cameFrom, go, path, withQuery } from '../../lib/router'
import { silenceFrom } from '../../silences/terms'
import { ownName, release, take } from '../actions/acknowledge'
import { End } from '../actions/end_buttons'
import { alertName, summarize } from '../alert_names'
import { Now, OfAlert, Pointers } from './alert_sections'
export const Name = ({ text }: { text: string }) => (
  <h1 class={text.length > 80 ? 'long' : ''}>
    <bdi>{text}</bdi>
  </h1>
)

/* To the same place in the list, where one came from it. */
export const Back = () => (
  <a
    class="back"
    href={withQuery({ fold: '' }, '/')}
    onClick={(e) => {
      if (!/^\/(\?(?!.*fold=)|$)/.test(cameFrom() ?? '')) return
      e.preventDefault()
      history.back()
    }}
  >
    ‹ Alerts
  </a>
)

function Head({ e, name, text }: { e: AlertRow; name: string; text: string }) {
  const [act, error] = useAction()
  const [note, setNote] = useState('')

  const open = e.level !== 'OK'
  const who = e.by ? `acknowledged by ${e.by.name}` : e['silenced-by']?.length ? 'silenced' : 'not acknowledged'
  const from = open ? e['level-since'] : e.ended
  return (
    <div class={`pad head is-${e.level}`}>
      <p class="state">
        <Mark level={e.level} size={16} />
        <span>
          {title(e.level)} {from && `for ${since(from)}`}
          {open && `, ${who}`}
        </span>
        <span class="muted">since {clock(from, true)}</span>
      </p>
      <Name text={name} />
      <p class="details">
        {linked(text)} {open && !e.fold && <Now e={e} />}
      </p>
      <Pointers e={e} />
      {open && mayRespond() && (
        <div class="acts do">
          {e.by?.name === ownName() ? (
            <Button main label="Unacknowledge" act={() => act(() => release(e))} />
          ) : (
            <Button main hint="a" label={e.by ? 'Take over' : 'Acknowledge'} act={() => act(() => take([e]))} />
          )}
          <Button hint="s" label={e.fold ? `Silence ${number(e.count)}…` : 'Silence…'} act={() => go(silenceFrom([e]))} />
          <End e={e} act={act} />
          <Button hint="y" label="Copy link" act={copyLink} />
        </div>
      )}
      {e.by && e.by.name === ownName() && mayRespond() && (
        <form
          class="note"
          onSubmit={(ev) => {
            ev.preventDefault()
            act(() => take([e], note).then(() => setNote('')))
          }}
        >
          <input
            class="field"
            aria-label="Note"
            placeholder="Add a note for your team"
            maxLength={1000}
            value={note}
            onInput={(ev) => setNote(ev.currentTarget.value)}
          />
          <button class="b" type="submit" disabled={!note.trim()}>
            Save
          </button>
        </form>
      )}
      <Refusal error={error} what="The action failed." />
    </div>
  )
}

/* Addresses in a text are links. */
export const linked = (text: string): ComponentChildren =>
  text.split(/(https?:\/\/[^\s"'<>]+)/).map((part, i) => (i % 2 ? <Away href={part}>{part.replace(/^https?:\/\//, '')}</Away> : part))

export const Away = ({ href, children }: { href: string; children: ComponentChildren }) => (
  <a href={href} target="_blank" rel="noreferrer">
    {children}
  </a>
)

export function Alert({ topic, id, row }: { topic: string; id: string; row: AlertRow | undefined }) {
  const answer = useAnswer<AlertRow>(`/alerts/events${path(topic, id)}`, 'alerts silences deliveries')

  const e = answer.value ?? row
  const unknown = !e && answer.error?.status === 404
  return (
    <article>
      <Back />
      <State of={{ ...answer, value: undefined, error: answer.error?.status === 404 ? undefined : answer.error }} />
      {unknown && (
        <div class="pad">
          <Name text={id} />
          <p>It is not open, and nothing more is known of it.</p>
        </div>
      )}
      {e && <Head e={e} name={alertName(e)} text={summarize(e)} />}
      {(e || unknown) && <OfAlert topic={topic} id={id} e={e} />}
    </article>
  )
}
