/* A cache of API responses, which components read with useResponse(). Small responses are also kept in localStorage, so that a screen
 * can show its previous data while it loads. */

import { useLayoutEffect, useRef } from 'preact/hooks'
import { readStorage, writeStorage } from '../lib/storage'
import { useForceUpdate } from '../lib/store'
import { type ApiError, checkConnection, request, responseSizes } from './client'

const STORAGE_PREFIX = 'last:'

interface CacheEntry {
  value?: unknown
  receivedAt: number
  isStale: boolean // The value comes from localStorage, or the latest request for it got no response.
  error?: ApiError | undefined
  refreshOn: string
  isFetching: boolean
  needsRefetch: boolean // A change was announced during the current fetch, or while no component used the entry.
  subscribers: Map<() => void, number> // This maps the callback of each component to its polling interval in milliseconds.
}

export interface ResponseState<T> {
  value: T | undefined
  receivedAt: number
  isStale: boolean
  error: ApiError | undefined
}

const cache = new Map<string, CacheEntry>()

const createEntry = (): CacheEntry => ({
  receivedAt: 0,
  isStale: false,
  refreshOn: '',
  isFetching: false,
  needsRefetch: false,
  subscribers: new Map()
})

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
    const { status } = error as ApiError
    if (status === 404) entry.value = undefined // It was deleted.
    if (status === 401) checkConnection(true)
    else if (status) entry.error = error as ApiError
    else entry.isStale = entry.value !== undefined // No response has arrived.
  }
  for (const forceUpdate of [...entry.subscribers.keys()]) forceUpdate()
  // Fetch at most once a second, because a storm of alerts announces changes all the time.
  setTimeout(() => {
    entry.isFetching = false
    if (entry.needsRefetch && entry.subscribers.size) fetchEntry(key, entry)
  }, 1000)
}

/* The key has the console's version, so that no screen gets a stored response with the fields of another release. The name of the entry
 * script serves as that version, because it has a hash of all scripts. */
const getStorageKey = (key: string): string =>
  `${STORAGE_PREFIX}${document.querySelector<HTMLScriptElement>('script[src*="console/main-"]')?.src.split('/').pop()}:${key}`

const listPersistedKeys = (): string[] => Object.keys(localStorage).filter((key) => key.startsWith(STORAGE_PREFIX))

function persistEntry(key: string, entry: CacheEntry): void {
  if ((responseSizes.get(entry.value as object) ?? 0) > 100_000) return
  const text = JSON.stringify([entry.receivedAt, entry.value])
  const persistedKeys = listPersistedKeys()
  if (persistedKeys.length > 40) for (const storedKey of persistedKeys) writeStorage(storedKey, '')
  writeStorage(getStorageKey(key), text)
}

function readPersistedEntry(key: string): Partial<CacheEntry> {
  try {
    const [receivedAt, value] = JSON.parse(readStorage(getStorageKey(key)))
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
  const entry = createEntry()
  cache.set(path, entry)
  await fetchEntry(path, entry)
}

/* Returns the response to a GET, or to a POST if there is a body, and keeps it up to date. It is fetched again every `intervalMs`, and
 * when the server announces a change of a kind in `refreshOn`, such as 'alerts silences'. An empty path fetches nothing. */
export function useResponse<T>(path: string, refreshOn = '', intervalMs = 60_000, body?: unknown): ResponseState<T> {
  const forceUpdate = useForceUpdate()
  const key = body === undefined ? path : `${path}\n${JSON.stringify(body)}`
  const emptyEntry = useRef(createEntry())
  let entry = emptyEntry.current
  if (path) {
    entry = cache.get(key) ?? { ...createEntry(), ...(body ? {} : readPersistedEntry(key)) }
    cache.set(key, entry)
  }
  // useEffect runs after the paint, and would miss a response that arrives until then.
  useLayoutEffect(() => {
    if (!path) return
    entry.subscribers.set(forceUpdate, intervalMs)
    entry.refreshOn = refreshOn
    if (entry.isStale || entry.needsRefetch || Date.now() - entry.receivedAt > 2000) fetchEntry(key, entry)
    return () => {
      entry.subscribers.delete(forceUpdate)
      // Going back shows the previous content; it is dropped after a minute without use.
      setTimeout(() => !entry.subscribers.size && cache.get(key) === entry && cache.delete(key), 60_000)
    }
  }, [key])
  return entry as ResponseState<T>
}

/* Fetches the responses in use that depend on a kind of change, by default all of them. */
export function refetch(kind = ''): void {
  for (const [key, entry] of cache) {
    if (kind && !entry.refreshOn.includes(kind)) continue
    if (entry.subscribers.size) fetchEntry(key, entry)
    else entry.needsRefetch = true
  }
}

/* Fetches the responses that are stale, or older than the polling interval of one of their components. */
export function refetchExpired(): void {
  for (const [key, entry] of cache)
    if ((entry.isStale && entry.subscribers.size) || Date.now() - entry.receivedAt > Math.min(...entry.subscribers.values()))
      fetchEntry(key, entry)
}
