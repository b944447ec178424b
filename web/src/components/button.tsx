/* What several screens are made of. */
import type { ComponentChildren } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import { taskOf } from '../alerts/alert_names'
import { type Answer, askWho, me, type Refused, refresh, signIn, useMembers } from '../api/client'
import { type AlertRow, isMany, type Level, type Missing } from '../api/types'
import { nameOf } from '../cluster/member_names'
import { noteAction } from '../lib/double_press'
import { clock, number, serverTime, span, word } from '../lib/format'
import { go, path, withQuery } from '../lib/router'
import { useKeys } from '../lib/shortcuts'
import { cell } from '../lib/store'

/* Two things stand side by side; else one at a time. */
export const wide = matchMedia('(min-width: 62.5em)')

/* A shape for each level, so that colour is never alone. */
export function Mark({ level, size = 14, plain }: { level: Level; size?: number; plain?: boolean }) {
  return (
    <svg
      class="mk"
      width={`${size / 16}rem`}
      height={`${size / 16}rem`}
      viewBox="0 0 16 16"
      {...(plain ? { 'aria-hidden': true } : { role: 'img', 'aria-label': word(level) })}
    >
      {level === 'CRITICAL' ? (
        <>
          <rect class="f-CRITICAL" x="1" y="1" width="14" height="14" rx="1.5" />
          <path class="on-c" d="M8 4v5M8 11v1.6" />
        </>
      ) : level === 'WARNING' ? (
        <path class="f-WARNING" d="M8 1.6 15 14.4H1z" />
      ) : level === 'INFO' ? (
        <circle class="f-INFO" cx="8" cy="8" r="5.2" />
      ) : (
        <circle class="f-OK" cx="8" cy="8" r="5" />
      )}
    </svg>
  )
}

export function Section({
  name,
  n,
  more,
  cols,
  children
}: {
  name: string
  n?: number | string | undefined
  more?: ComponentChildren
  cols?: [string, string]
  children?: ComponentChildren
}) {
  return (
    <>
      <div class={cols ? 'sec cols' : 'sec'}>
        <h2>
          {name} {n !== undefined && <span class="muted">{typeof n === 'number' ? number(n) : n}</span>}
          {more && <span class="muted"> {more}</span>}
        </h2>
        {cols?.map((c) => (
          <span key={c}>{c}</span>
        ))}
      </div>
      {children}
    </>
  )
}

const unheard = { 'aria-hidden': true } // it is no part of the button's name
export const Key = ({ name }: { name: string }) => <kbd {...unheard}>{name}</kbd>

/* A button with the key that does the same. */
export function Button({
  label,
  hint,
  act,
  main,
  on,
  disabled
}: {
  label: ComponentChildren
  hint?: string
  act: () => void
  main?: boolean
  on?: boolean | undefined
  disabled?: boolean
}) {
  useKeys(hint && !disabled ? { [hint]: act } : {})
  return (
    <button type="button" class={`b${main ? ' main' : ''}${on ? ' on' : ''}`} aria-pressed={on} disabled={disabled} onClick={act}>
      {label}
      {hint?.split(' ').map((k) => (
        <Key key={k} name={k} />
      ))}
    </button>
  )
}

/* The part of the address that narrows a list down. */
export function Narrow({ value, hint = '' }: { value: string; hint?: string }) {
  const field = useRef<HTMLInputElement>(null)
  useKeys({ f: () => field.current?.focus() })
  return (
    <label class="field narrow">
      <input
        ref={field}
        aria-label="Filter"
        placeholder={`Filter${hint}`}
        value={value}
        onInput={(e) => go(withQuery({ filter: e.currentTarget.value, page: '' }), true)}
        onKeyDown={(e) => e.key === 'Escape' && e.currentTarget.blur()}
      />
      <kbd>f</kbd>
    </label>
  )
}

/* As the `ref` of an element, it moves the focus there when the element appears. */
export const moveFocus = (e?: HTMLElement | null): void => e?.focus()

/* After the list has been drawn, and before the next key. */
export const focusSelectedRow = (): void => queueMicrotask(() => moveFocus(document.querySelector<HTMLElement>('.sel > a')))

/* --- addresses of alerts --- */

export const keyOf = (e: AlertRow): string => (isMany(e) && e.incident?.id) || `${e.topic}/${e.id}`
export const addressOf = (e: AlertRow, search = ''): string =>
  isMany(e) ? withQuery({ fold: keyOf(e) }, '/') : path('alerts', e.topic, e.id) + search

/* Two alert nodes of a task may have the same event ID. */
export const locateExplanation = (e: AlertRow): string =>
  `${path('explain', taskOf(e))}?${new URLSearchParams({ event: e.id, node: e.node ?? '' })}`

/* --- what went wrong --- */

export const bringIntoView = (e: Element | null): void => e?.scrollIntoView({ block: 'nearest' })

/* Shows the server's message. The status is added where a proxy may have caused it. */
export const Refusal = ({ error, what }: { error: Refused | undefined; what?: string }) =>
  error ? (
    <p ref={bringIntoView} class="say bad-w" role="alert">
      <Mark level="CRITICAL" plain />
      <span>
        {what && <b>{what} </b>}
        {error.message}
        {error.status >= 500 && ` (${error.status})`}
      </span>
      {error.status === 403 && me.value?.authentication && <Button label="Sign in as another user" act={() => signIn.set(true)} />}
    </p>
  ) : null

/* What is over before one can read it is not shown. */
function useLasting(on: boolean): boolean {
  const [lasts, setLasts] = useState(false)
  useEffect(() => {
    const timer = setTimeout(() => setLasts(on), on ? 300 : 0)
    return () => clearTimeout(timer)
  }, [on])
  return on && lasts
}

/* An answer that is old, that was refused, or that lacks what some member knows. */
export function State({ of }: { of: Answer<Missing> }) {
  const missing = of.value?.missing
  const old = useLasting(of.old)
  const members = useMembers(missing ? 60_000 : 0)
  const name = (id: string): string => {
    const m = members?.find((o) => o.id === id)
    return m ? nameOf(m) : 'A member'
  }
  return (
    <>
      {old && (
        <p class="say" role="status">
          <span>
            <b>
              Showing data from {clock(serverTime(of.at))}, {span(Date.now() - of.at)} ago.
            </b>{' '}
            Updating…
          </span>
        </p>
      )}
      <Refusal error={of.error} />
      {missing?.map((m) => (
        <p class="say" role="status" key={m.member} title={m.error}>
          <Mark level="WARNING" plain />
          <span>
            <b>{name(m.member)} does not answer.</b> This list may be incomplete.
          </span>
        </p>
      ))}
    </>
  )
}

/* --- what was done --- */

export const done = cell<{ text: string; undo?: (() => Promise<unknown>) | undefined } | undefined>(undefined)
let hide = 0
let doneAt = 0

/* What one has done oneself is to be seen at once. */
export const justDone = (): boolean => Date.now() - doneAt < 3000

export function say(text: string, undo?: () => Promise<unknown>): void {
  done.set({ text, undo })
  doneAt = Date.now()
  clearTimeout(hide)
  hide = setTimeout(() => done.set(undefined), 10_000)
}

/* An action with its refusal beside it. */
export function useAction(): [(what: () => Promise<unknown>) => Promise<void>, Refused | undefined] {
  const [error, setError] = useState<Refused>()
  const busy = useRef(false) // what is pressed twice is done once
  const run = async (what: () => Promise<unknown>) => {
    if (busy.current) return
    busy.current = true
    noteAction(true)
    setError(undefined)
    try {
      await what().catch(askWho)
      refresh()
    } catch (e) {
      setError(e as Refused)
    }
    noteAction()
    busy.current = false
  }
  return [run, error]
}

/* The clipboard's own call is there with HTTPS only. `html`: for a chat or a mail. */
export function copy(text: string, what: string, html = ''): void {
  const area = document.createElement('textarea')
  area.value = text
  document.body.append(area)
  area.select()
  area.oncopy = (e) => {
    if (!html) return
    e.preventDefault()
    e.clipboardData?.setData('text/plain', text)
    e.clipboardData?.setData('text/html', html)
  }
  document.execCommand('copy')
  area.remove()
  say(`${what} was copied.`)
}

/* Named by what it leads to. */
export function copyLink(): void {
  const a = document.createElement('a')
  a.href = location.href
  a.textContent = document.title.replace(/^\(\d+\) | · Kapacitor$/g, '')
  copy(a.href, 'The link', a.outerHTML)
}

/* For those who do not see that there is another screen, or another alert. */
export const heard = cell('')

export const useTitle = (text: string): void => {
  useEffect(() => {
    const before = document.title // behind a login
    document.title = `${text} · Kapacitor`
    heard.set(text)
    return () => {
      document.title = before
    }
  }, [text])
}
