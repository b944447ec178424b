/* Sends requests to the API of the server that serves this page, and records whether that server responds. */
import { useLayoutEffect, useRef } from 'preact/hooks'
import { rememberMembers } from '../cluster/member_names'
import { setServerTime } from '../lib/format'
import { BASE_PATH } from '../lib/router'
import { createStore, readStorage, useForceUpdate, writeStorage } from '../lib/store'
import type { CurrentUser, Member } from './types'

export const API_PATH = '/kapacitor/v1'
const API_URL = BASE_PATH + API_PATH
const DISCONNECTED_AFTER_MS = 10_000
const STORAGE_PREFIX = 'last:'

export class ApiError extends Error {
  constructor(
    readonly status: number,
    message: string
  ) {
    super(message)
  }
}

export const disconnected = createStore(false)
let lastContactAt = Date.now()
export const getLastContact = (): number => lastContactAt
export const loginRequired = createStore(false) // While this is true, the login form is shown.
export const loginError = createStore('') // This is set if the page was requested with wrong credentials.
export const currentUser = createStore<CurrentUser | undefined>(undefined)

export const mayChange = (): boolean => currentUser.value?.['may-change'] !== false
export const mayRespond = (): boolean => currentUser.value?.['may-respond'] !== false
export const isAdmin = (): boolean => currentUser.value?.admin !== false

const responseSizes = new WeakMap<object, number>() // This has the length of the JSON text of each parsed response.

function recordContact(response: Response): void {
  setServerTime(Date.parse(response.headers.get('Date') ?? ''))
  lastContactAt = Date.now()
  const wasDisconnected = disconnected.value
  disconnected.set(false)
  if (wasDisconnected) refetch()
}

export async function request<T>(method: string, path: string, body?: unknown): Promise<T> {
  let response: Response
  let text: string
  try {
    response = await fetch(API_URL + path, {
      method,
      headers: { 'Content-Type': 'application/json' }, // Behind a sign-on proxy, the server accepts no other type for POST.
      body: body === undefined ? null : JSON.stringify(body),
      signal: AbortSignal.timeout(20_000)
    })
    text = await response.text()
  } catch {
    throw new ApiError(0, 'The server does not answer.')
  }
  recordContact(response)
  let value: unknown
  try {
    value = text && JSON.parse(text)
  } catch {
    if (currentUser.value?.login === 'proxy' && [401, 403].includes(response.status))
      throw new ApiError(400, 'Your single sign-on has ended. Reload the page.')
    value = { error: text.trim() }
  }
  if (response.ok) {
    if (value instanceof Object) responseSizes.set(value, text.length)
    return value as T
  }
  if (response.status === 401 && path !== '/login') throw new ApiError(401, 'You were signed out. Please try again.')
  const isUnknownRoute = response.headers.get('Content-Type')?.includes('json') && (value as { error?: string }).error === 'Not Found'
  if (isUnknownRoute) throw new ApiError(404, 'This server does not support this request. It may run an older version.')
  throw new ApiError(response.status, (value as { error?: string }).error ?? `The server responded with ${response.status}.`)
}

/* Returns true for a 404, and rethrows other errors. Another user may have deleted the object, or an earlier request whose response was
 * lost. */
export const ignoreNotFound = (error: ApiError): boolean => {
  if (error.status !== 404) throw error
  return true
}

export const deleteResource = (path: string): Promise<unknown> => request('DELETE', path).catch(ignoreNotFound)

/* Rethrows an error, and shows the login form if the session has ended. */
export const requireLoginOn401 = (error: ApiError): never => {
  if (error.status === 401) loginRequired.set(true)
  throw error
}

/* A form is not taken away from who writes in it; once it is sent there is time for a login. */
const isWriting = (): boolean => !!document.activeElement?.matches('input:not([type=checkbox])')

export async function loadCurrentUser(): Promise<void> {
  const response = await request<CurrentUser>('GET', '/me').catch(requireLoginOn401)
  currentUser.set(response)
  loginRequired.set(response.authentication && !response['signed-in'])
}

interface CacheEntry {
  value?: unknown
  receivedAt: number
  isStale: boolean // The value comes from localStorage, and the server has not confirmed it yet.
  error?: ApiError | undefined
  refreshOn: string
  isFetching: boolean
  needsRefetch: boolean // A change was announced during the current fetch.
  subscribers: Map<() => void, number> // This maps the callback of each component to its polling interval in milliseconds.
}

export interface ResponseState<T> {
  value: T | undefined
  receivedAt: number
  isStale: boolean
  error: ApiError | undefined
}

const cache = new Map<string, CacheEntry>()

async function fetchEntry(key: string, entry: CacheEntry): Promise<void> {
  if (entry.isFetching) {
    entry.needsRefetch = true
    return
  }
  entry.isFetching = true
  entry.needsRefetch = false
  const [path, body] = key.split('\n')
  try {
    entry.value = body ? await request('POST', path as string, JSON.parse(body)) : await request('GET', path as string)
    entry.receivedAt = Date.now()
    entry.isStale = false
    entry.error = undefined
    if (!body) persistEntry(key, entry)
  } catch (error) {
    // A network error has the status 0. One banner reports it for all requests.
    const { status } = error as ApiError
    if (status === 401) loginRequired.set(loginRequired.value || !isWriting())
    else if (status) entry.error = error as ApiError
  }
  for (const forceUpdate of [...entry.subscribers.keys()]) forceUpdate()
  // Fetch at most once a second, because a storm of alerts announces changes all the time.
  setTimeout(() => {
    entry.isFetching = false
    if (entry.needsRefetch && entry.subscribers.size) fetchEntry(key, entry)
  }, 1000)
}

const listPersistedKeys = (): string[] => Object.keys(localStorage).filter((key) => key.startsWith(STORAGE_PREFIX))

function persistEntry(key: string, entry: CacheEntry): void {
  if ((responseSizes.get(entry.value as object) ?? 0) > 100_000) return
  const text = JSON.stringify([entry.receivedAt, entry.value])
  const all = listPersistedKeys()
  if (all.length > 40) for (const storedKey of all) writeStorage(storedKey, '')
  writeStorage(STORAGE_PREFIX + key, text)
}

function readPersistedEntry(key: string): Partial<CacheEntry> {
  try {
    const [receivedAt, value] = JSON.parse(readStorage(STORAGE_PREFIX + key))
    return { receivedAt, value, isStale: true }
  } catch {
    return {}
  }
}

export function clearResponseCache(): void {
  cache.clear()
  for (const key of listPersistedKeys()) writeStorage(key, '')
}

/* Loads a response into the cache before a component needs it. */
export async function prefetch(path: string): Promise<void> {
  const entry: CacheEntry = { receivedAt: 0, isStale: false, refreshOn: '', isFetching: false, needsRefetch: false, subscribers: new Map() }
  cache.set(path, entry)
  await fetchEntry(path, entry)
}

/* Returns the response to a GET, or to a POST if there is a body, and keeps it up to date. It is fetched again every `intervalMs`, and
 * when the server announces a change of a kind in `refreshOn`, such as 'alerts silences'. An empty path fetches nothing. */
export function useResponse<T>(path: string, refreshOn = '', intervalMs = 60_000, body?: unknown): ResponseState<T> {
  const forceUpdate = useForceUpdate()
  const key = body === undefined ? path : `${path}\n${JSON.stringify(body)}`
  const emptyEntry = useRef<CacheEntry>({
    receivedAt: 0,
    isStale: false,
    refreshOn,
    isFetching: false,
    needsRefetch: false,
    subscribers: new Map()
  })
  let entry = emptyEntry.current
  if (path) {
    entry = cache.get(key) ?? { ...emptyEntry.current, refreshOn, subscribers: new Map(), ...(body ? {} : readPersistedEntry(key)) }
    cache.set(key, entry)
  }
  // useEffect runs after the paint, and would miss a response that arrives until then.
  useLayoutEffect(() => {
    if (!path) return
    entry.subscribers.set(forceUpdate, intervalMs)
    entry.refreshOn = refreshOn
    if (entry.isStale || !entry.receivedAt || Date.now() - entry.receivedAt > 2000) fetchEntry(key, entry)
    return () => {
      entry.subscribers.delete(forceUpdate)
      // Going back shows the previous content; it is dropped after a minute without use.
      setTimeout(() => !entry.subscribers.size && cache.get(key) === entry && cache.delete(key), 60_000)
    }
  }, [key])
  return entry as ResponseState<T>
}

/* Returns the members of the cluster, or undefined while they load. An interval of 0 fetches nothing. */
export const useMembers = (intervalMs = 60_000): Member[] | undefined =>
  rememberMembers(useResponse<{ members: Member[] }>(intervalMs ? '/cluster/figures' : '', 'members', intervalMs).value?.members)

export function refetch(kind = ''): void {
  for (const [key, entry] of cache) if (entry.subscribers.size && (!kind || entry.refreshOn.includes(kind))) fetchEntry(key, entry)
}

let stream: EventSource | undefined
let isStreaming = false
let hasStreamed = false

/* A browser opens at most six connections to a server, and each stream takes one. So hidden tabs share a stream, whose owner forwards
 * the changes on this channel. A message is the priority of a tab that has a stream, the kind of a change, or 'closed'. */
const tabChannel = new BroadcastChannel(API_URL)
const tabPriority = Math.random() // Of two hidden tabs with a stream, the one with the lower priority closes it.
const announceStream = (): void => tabChannel.postMessage(document.hidden ? tabPriority : 1)

tabChannel.onmessage = ({ data }) => {
  if (!document.hidden) return
  if (typeof data === 'string') data === 'closed' ? !stream && openStream() : refetch(data)
  else if (data > tabPriority) closeStream()
  else if (stream) announceStream()
}

function closeStream(): void {
  stream?.close()
  stream = undefined
  isStreaming = false
}

function openStream(): void {
  closeStream()
  stream = new EventSource(`${API_URL}/changes`)
  stream.onopen = () => {
    announceStream()
    // Changes before the stream opened were missed. At the start, only the alerts are worth fetching a second time.
    if (!isStreaming) refetch(hasStreamed ? '' : 'alerts')
    isStreaming = hasStreamed = true
  }
  stream.onerror = () => {
    isStreaming = false
    ping()
    // EventSource reconnects by itself, unless the server has refused it because of too many readers or an ended session.
    if (stream?.readyState === EventSource.CLOSED) setTimeout(openStream, 10_000)
  }
  for (const kind of ['alerts', 'deliveries', 'silences', 'handlers', 'members'])
    stream.addEventListener(kind, () => {
      refetch(kind)
      tabChannel.postMessage(kind)
    })
  stream.addEventListener('missed', () => refetch())
}

async function ping(): Promise<void> {
  try {
    const response = await fetch(`${API_URL}/ping`, { signal: AbortSignal.timeout(5000), cache: 'no-store' })
    recordContact(response)
  } catch {
    disconnected.set(Date.now() - lastContactAt > DISCONNECTED_AFTER_MS)
  }
}

export function startLiveUpdates(): void {
  openStream()
  let lastPoll = Date.now()
  setInterval(() => {
    if (!document.hidden || stream) ping()
    const time = Date.now()
    if (time - lastPoll >= (isStreaming ? 60_000 : document.hidden ? 60_000 : 10_000)) {
      lastPoll = time
      if (!isStreaming) refetch()
    }
    for (const [key, entry] of cache)
      if (entry.subscribers.size && !document.hidden && time - entry.receivedAt > Math.min(...entry.subscribers.values()))
        fetchEntry(key, entry)
  }, 4000)
  addEventListener('pagehide', () => stream && tabChannel.postMessage('closed'))
  document.addEventListener('visibilitychange', () => {
    if (document.hidden) return
    if (!stream) openStream()
    refetch()
  })
}
