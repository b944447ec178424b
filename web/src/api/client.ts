/* The member that serves this page: calls, answers that are kept up to date, and whether it is there. */
import { useLayoutEffect, useRef } from 'preact/hooks'
import { rememberMembers } from '../cluster/member_names'
import { setServerTime } from '../lib/format'
import { ROOT } from '../lib/router'
import { cell, keep, kept, useRedraw } from '../lib/store'
import type { Me, Member } from './types'

export const API = '/kapacitor/v1'
const BASE = ROOT + API
const SILENT_MS = 10_000 // without a sign for so long, it is away
const OLD = 'last:'

export class Refused extends Error {
  constructor(
    readonly status: number,
    message: string
  ) {
    super(message)
  }
}

export const away = cell(false)
let sign = Date.now()
export const lastSign = (): number => sign
export const signIn = cell(false) // the user must log in
export const refused = cell('') // with the address came a wrong password
export const me = cell<Me | undefined>(undefined)

export const mayChange = (): boolean => me.value?.['may-change'] !== false
export const mayRespond = (): boolean => me.value?.['may-respond'] !== false
export const isAdmin = (): boolean => me.value?.admin !== false

const sizes = new WeakMap<object, number>() // of answers, as text

function isThere(answer: Response): void {
  setServerTime(Date.parse(answer.headers.get('Date') ?? ''))
  sign = Date.now()
  const back = away.value
  away.set(false)
  if (back) refresh()
}

export async function call<T>(method: string, path: string, body?: unknown): Promise<T> {
  let answer: Response
  let text: string
  try {
    answer = await fetch(BASE + path, {
      method,
      headers: { 'Content-Type': 'application/json' }, // behind a proxy the server accepts no other POST
      body: body === undefined ? null : JSON.stringify(body),
      signal: AbortSignal.timeout(20_000)
    })
    text = await answer.text()
  } catch {
    throw new Refused(0, 'The server does not answer.')
  }
  isThere(answer)
  let value: unknown
  try {
    value = text && JSON.parse(text)
  } catch {
    if (me.value?.login === 'proxy' && [401, 403].includes(answer.status))
      throw new Refused(400, 'Your single sign-on has ended. Reload the page.')
    value = { error: text.trim() }
  }
  if (answer.ok) {
    if (value instanceof Object) sizes.set(value, text.length)
    return value as T
  }
  if (answer.status === 401 && path !== '/login') throw new Refused(401, 'You were signed out. Please try again.')
  const own = answer.headers.get('Content-Type')?.includes('json') && (value as { error?: string }).error === 'Not Found'
  if (own) throw new Refused(404, 'This server does not support this request. It may run an older version.')
  throw new Refused(answer.status, (value as { error?: string }).error ?? `The server responded with ${answer.status}.`)
}

/* For deleted objects: another user was faster, or the answer to the first request was lost. */
export const isGone = (e: Refused): boolean => {
  if (e.status !== 404) throw e
  return true
}

export const drop = (path: string): Promise<unknown> => call('DELETE', path).catch(isGone)

/* Whose login has ended signs in again. */
export const askWho = (e: Refused): never => {
  if (e.status === 401) signIn.set(true)
  throw e
}

/* A form is not taken away from who writes in it; once it is sent there is time for a login. */
const isWriting = (): boolean => !!document.activeElement?.matches('input:not([type=checkbox])')

export async function whoAmI(): Promise<void> {
  const answer = await call<Me>('GET', '/me').catch(askWho)
  me.set(answer)
  signIn.set(answer.authentication && !answer['signed-in'])
}

/* --- answers --- */

interface Entry {
  value?: unknown
  at: number // when it came
  old: boolean // from the browser's store
  error?: Refused | undefined
  on: string
  busy: boolean
  due: boolean // asked for again meanwhile
  users: Map<() => void, number> // and after how many ms they want to ask again
}

export interface Answer<T> {
  value: T | undefined
  at: number
  old: boolean
  error: Refused | undefined
}

const entries = new Map<string, Entry>()

async function ask(key: string, e: Entry): Promise<void> {
  if (e.busy) {
    e.due = true
    return
  }
  e.busy = true
  e.due = false
  const [path, body] = key.split('\n')
  try {
    e.value = body ? await call('POST', path as string, JSON.parse(body)) : await call('GET', path as string)
    e.at = Date.now()
    e.old = false
    e.error = undefined
    if (!body) remember(key, e)
  } catch (error) {
    // When no member answers, the bar shows it for all calls.
    const { status } = error as Refused
    if (status === 401) signIn.set(signIn.value || !isWriting())
    else if (status) e.error = error as Refused
  }
  for (const redraw of [...e.users.keys()]) redraw()
  // In a storm changes come all the time: once a second is enough.
  setTimeout(() => {
    e.busy = false
    if (e.due && e.users.size) ask(key, e)
  }, 1000)
}

const remembered = (): string[] => Object.keys(localStorage).filter((key) => key.startsWith(OLD))

function remember(key: string, e: Entry): void {
  if ((sizes.get(e.value as object) ?? 0) > 100_000) return
  const text = JSON.stringify([e.at, e.value])
  const all = remembered()
  if (all.length > 40) for (const old of all) keep(old, '')
  keep(OLD + key, text)
}

function recall(key: string): Partial<Entry> {
  try {
    const [at, value] = JSON.parse(kept(OLD + key))
    return { at, value, old: true }
  } catch {
    return {}
  }
}

export function forget(): void {
  entries.clear()
  for (const key of remembered()) keep(key, '')
}

/* Before a component needs it. */
export async function load(path: string): Promise<void> {
  const e: Entry = { at: 0, old: false, on: '', busy: false, due: false, users: new Map() }
  entries.set(path, e)
  await ask(path, e)
}

/* GET, or POST with a body. Asked again at changes of the kinds in `on`, and every so many ms; '' asks nothing. */
export function useAnswer<T>(path: string, on = '', every = 60_000, body?: unknown): Answer<T> {
  const redraw = useRedraw()
  const key = body === undefined ? path : `${path}\n${JSON.stringify(body)}`
  const none = useRef<Entry>({ at: 0, old: false, on, busy: false, due: false, users: new Map() })
  let entry = none.current
  if (path) {
    entry = entries.get(key) ?? { ...none.current, on, users: new Map(), ...(body ? {} : recall(key)) }
    entries.set(key, entry)
  }
  // useEffect runs after the paint, and would miss a response that arrives until then.
  useLayoutEffect(() => {
    if (!path) return
    entry.users.set(redraw, every)
    entry.on = on
    if (entry.old || !entry.at || Date.now() - entry.at > 2000) ask(key, entry)
    return () => {
      entry.users.delete(redraw)
      // Going back shows the previous content; it is dropped after a minute without use.
      setTimeout(() => !entry.users.size && entries.get(key) === entry && entries.delete(key), 60_000)
    }
  }, [key])
  return entry as Answer<T>
}

/* Nothing: they are not known yet, or not wanted. */
export const useMembers = (every = 60_000): Member[] | undefined =>
  rememberMembers(useAnswer<{ members: Member[] }>(every ? '/cluster/figures' : '', 'members', every).value?.members)

export function refresh(kind = ''): void {
  for (const [key, e] of entries) if (e.users.size && (!kind || e.on.includes(kind))) ask(key, e)
}

/* --- whether it is there --- */

let stream: EventSource | undefined
let streams = false
let streamed = false // once at least

/* Browsers have six connections to a server, and a stream takes one. So hidden tabs share one: the tab that has it tells the others. */
const tabs = new BroadcastChannel(BASE)
const own = Math.random() // of two hidden tabs with a stream the one with the lower number closes it
const announce = (): void => tabs.postMessage(document.hidden ? own : 1)

tabs.onmessage = ({ data }) => {
  if (!document.hidden) return
  if (typeof data === 'string') data === 'closed' ? !stream && listen() : refresh(data)
  else if (data > own) close()
  else if (stream) announce()
}

function close(): void {
  stream?.close()
  stream = undefined
  streams = false
}

function listen(): void {
  close()
  stream = new EventSource(`${BASE}/changes`)
  stream.onopen = () => {
    announce()
    // What was asked just before may lack what came since; lists of thousands of tasks need not come twice for that.
    if (!streams) refresh(streamed ? '' : 'alerts')
    streams = streamed = true
  }
  stream.onerror = () => {
    streams = false
    beat()
    // It tries again by itself unless it was refused: too many readers, or a login that has ended.
    if (stream?.readyState === EventSource.CLOSED) setTimeout(listen, 10_000)
  }
  for (const kind of ['alerts', 'deliveries', 'silences', 'handlers', 'members'])
    stream.addEventListener(kind, () => {
      refresh(kind)
      tabs.postMessage(kind)
    })
  stream.addEventListener('missed', () => refresh())
}

async function beat(): Promise<void> {
  try {
    const answer = await fetch(`${BASE}/ping`, { signal: AbortSignal.timeout(5000), cache: 'no-store' })
    isThere(answer)
  } catch {
    away.set(Date.now() - sign > SILENT_MS)
  }
}

export function connect(): void {
  listen()
  let lastPoll = Date.now()
  setInterval(() => {
    if (!document.hidden || stream) beat()
    const t = Date.now()
    if (t - lastPoll >= (streams ? 60_000 : document.hidden ? 60_000 : 10_000)) {
      lastPoll = t
      if (!streams) refresh()
    }
    for (const [key, e] of entries) if (e.users.size && !document.hidden && t - e.at > Math.min(...e.users.values())) ask(key, e)
  }, 4000)
  addEventListener('pagehide', () => stream && tabs.postMessage('closed'))
  document.addEventListener('visibilitychange', () => {
    if (document.hidden) return
    if (!stream) listen()
    refresh()
  })
}
