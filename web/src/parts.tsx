/* What several screens are made of. */
import type { ComponentChildren } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import { cell } from './cell'
import { clock, count, number, serverTime, since, span, word } from './format'
import { useKeys } from './keys'
import { nameOf } from './members'
import { noteAction } from './repeat'
import { go, path, withQuery } from './route'
import { type Answer, askWho, call, me, type Refused, refresh, signIn, useMembers } from './server'
import { type AlertRow, type Explanation, isMany, type Level, type Missing } from './types'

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
        aria-label="Narrow down"
        placeholder={`Narrow down${hint}`}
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

/* --- alerts as rows --- */

export const keyOf = (e: AlertRow): string => (isMany(e) && e.incident?.id) || `${e.topic}/${e.id}`
/* Few have no ID: those whose tag is missing. */
export const alertName = (e: AlertRow): string => (isMany(e) && e.incident?.name) || e.id || `${e.task} (no ID)`
export const addressOf = (e: AlertRow, search = ''): string =>
  isMany(e) ? withQuery({ fold: keyOf(e) }, '/') : path('alerts', e.topic, e.id) + search

/* Nothing: another program has posted it. */
export const taskOf = (e: AlertRow): string => (e.node === 'posted' ? '' : (e.task ?? ''))

/* Two alert nodes of a task may have the same event ID. */
export const locateExplanation = (e: AlertRow): string =>
  `${path('explain', taskOf(e))}?${new URLSearchParams({ event: e.id, node: e.node ?? '' })}`

export function told(e: AlertRow): ComponentChildren {
  if (!e.told?.length) return e.level === 'CRITICAL' && e.state === 'free' ? <b class="bad">no handler</b> : 'no handler'
  const sent = e.told.filter((t) => t.result === 'sent')
  const last = sent[sent.length - 1]
  if (last) return <span class="told">{`${last.handler} ${clock(last.time)}`}</span>
  return e.told.some((t) => t.result === 'given-up') ? <b class="bad">not delivered</b> : 'being sent'
}

function who(e: AlertRow): ComponentChildren {
  if (e.state === 'ended') return `${word(e.was ?? 'OK')}, ${span(Date.parse(e.ended ?? '') - Date.parse(e['open-since'] ?? ''))}`
  if (e.by) return `${e.by.name}, ${since(e.by.since)}`
  return e.state === 'silenced' ? 'silenced' : told(e)
}

export function Row({
  e,
  at,
  search,
  selected,
  marked,
  plot
}: {
  e: AlertRow
  at: number
  search?: string
  selected?: boolean
  marked?: boolean
  plot?: boolean
}) {
  const ref = useRef<HTMLLIElement>(null)
  const { begun = e['level-since'] ?? '', times = 1 } = e.incident ?? {}
  useEffect(() => {
    if (!selected) return
    bringIntoView(ref.current)
    if (document.activeElement?.matches('body, main')) moveFocus(ref.current?.querySelector('a'))
  }, [selected])
  return (
    <li ref={ref} class={`row${selected ? ' sel' : ''}${marked ? ' marked' : ''}`}>
      <Mark level={e.level} plain />
      <a class={isMany(e) ? 'id both' : 'id'} href={addressOf(e, search)} aria-current={selected}>
        <bdi>{alertName(e)}</bdi>
        {times > 1 && <span class="n"> {count(times, 'time')}</span>}
        <span class="sr">
          {' '}
          {word(e.level)}
          {marked && ', marked'}
        </span>
      </a>
      {!isMany(e) && <span class="msg">{e.message}</span>}
      <span class="spark">{plot && !isMany(e) && <Spark e={e} />}</span>
      <span class="num">{e.state === 'ended' ? clock(e.ended) : span(at - Date.parse(begun))}</span>
      <span class="who">{who(e)}</span>
    </li>
  )
}

/* The small plot, loaded when it is seen; wide lists only. */
const seen = new Map<string, Promise<Explanation | undefined>>()
let queue: Promise<unknown> = Promise.resolve()

function Spark({ e }: { e: AlertRow }) {
  const ref = useRef<SVGSVGElement>(null)
  const [why, setWhy] = useState<Explanation['why']>()
  const id = locateExplanation(e)
  useEffect(() => {
    const svg = ref.current
    if (!svg || !taskOf(e)) return
    const watcher = new IntersectionObserver(([entry]) => {
      if (!entry?.isIntersecting) return
      watcher.disconnect()
      let answer = seen.get(id)
      if (!answer) {
        // One after the other: plots wait for everything else.
        answer = queue.then(() => call<Explanation>('GET', id)).catch(() => undefined)
        queue = answer
        seen.set(id, answer)
        setTimeout(() => seen.delete(id), 60_000)
      }
      answer.then((a) => setWhy(a?.why))
    })
    watcher.observe(svg)
    return () => watcher.disconnect()
  }, [id])
  const values = why?.series?.values.filter((v) => v !== null) ?? []
  const limit = why?.limits?.find((l) => l.level === e.level)?.value
  const all = limit === undefined ? values : [...values, limit]
  const low = Math.min(...all)
  const y = (v: number) => (16 - (14 * (v - low)) / (Math.max(...all) - low || 1)).toFixed(1)
  return (
    <svg ref={ref} width="64" height="18" aria-hidden="true">
      {values.length > 1 && (
        <>
          {limit !== undefined && <line x1="0" x2="64" y1={y(limit)} y2={y(limit)} />}
          <polyline points={values.map((v, i) => `${((64 * i) / (values.length - 1)).toFixed(1)},${y(v)}`).join(' ')} />
        </>
      )}
    </svg>
  )
}

/* --- what went wrong --- */

const bringIntoView = (e: Element | null): void => e?.scrollIntoView({ block: 'nearest' })

/* In the server's words. */
export const Refusal = ({ error, what }: { error: Refused | undefined; what?: string }) =>
  error ? (
    <p ref={bringIntoView} class="say bad-w" role="alert">
      <Mark level="CRITICAL" plain />
      <span>
        {what && <b>{what} </b>}
        {error.message}
        {error.status > 0 && ` (${error.status})`}
      </span>
      {error.status === 403 && me.value?.authentication && <Button label="Sign in as another" act={() => signIn.set(true)} />}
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
              As it was at {clock(serverTime(of.at))}, {span(Date.now() - of.at)} ago.
            </b>{' '}
            The new answer is on its way.
          </span>
        </p>
      )}
      <Refusal error={of.error} />
      {missing?.map((m) => (
        <p class="say" role="status" key={m.member}>
          <Mark level="WARNING" plain />
          <span>
            <b>{name(m.member)} does not answer.</b> This list may be incomplete: {m.error}.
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
  say(`${what} is copied.`)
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
