/* Sends requests to the API of the server that serves this page, and records whether that server responds. */

import { HOUR, setServerTime } from '../lib/format'
import { BASE_PATH } from '../lib/router'
import { createStore } from '../lib/store'
import { currentUser, loginRequired, signedOut } from './session'
import type { CurrentUser } from './types'
import { getUnanswered, keepUntilAnswered } from './unanswered'

export const API_PATH = '/kapacitor/v1'
export const API_URL = BASE_PATH + API_PATH
const DISCONNECTED_AFTER_MS = 10_000

export class ApiError extends Error {
  constructor(
    readonly status: number,
    message: string,
    readonly isOutcomeUnknown = false // The server may have carried out the request.
  ) {
    super(message)
  }
}

export const disconnected = createStore(false)
let lastContactAt = Date.now()
export const getLastContactTime = (): number => lastContactAt

export const responseSizes = new WeakMap<object, number>() // Maps each parsed response to the length of its JSON text.

/* Only a successful response counts as contact. An error may come from a proxy in front of a dead server. */
function recordContact(response: Response): void {
  setServerTime(Date.parse(response.headers.get('Date') ?? ''))
  lastContactAt = Date.now()
  disconnected.set(false)
}

/* A sign-on proxy refuses a request, or responds with its own login page, once its session has ended. */
const isRefusedByProxy = (response: Response): boolean =>
  currentUser.value?.login === 'proxy' &&
  [200, 401, 403].includes(response.status) &&
  !response.headers.get('Content-Type')?.includes('json')

/* The routes that take a POST although they change nothing that a user would have to check. */
const QUERY_PATHS = /^\/(login|promql|backtests|scripts|definitions\/(check|plan)|oncall\/preview)|[?&]preview=true/

/* A test message waits up to 30 s for its receiver, and the server then says what has failed. */
const TEST_PATHS = /^\/(alerts\/test|oncall\/test|service-tests)\//

const hashText = (text: string): string => String([...text].reduce((hash, c) => (Math.imul(hash, 31) + c.charCodeAt(0)) | 0, 0))

/* Sends a request. One that changes something gets an Idempotency-Key, which its repetition keeps while the outcome is unknown. */
export function request<T>(method: string, path: string, body?: unknown): Promise<T> {
  if (method === 'GET' || QUERY_PATHS.test(path)) return send(method, path, body)
  // The name may appear in a URL, so it must not depend on a password.
  const name = hashText(method + path + JSON.stringify(body, (key, value) => (key.includes('password') ? undefined : value)))
  const key = getUnanswered(name) ?? crypto.getRandomValues(new Uint32Array(4)).join('-')
  return keepUntilAnswered(name, key, () => send(method, path, body, key))
}

async function send<T>(method: string, path: string, body: unknown, key?: string): Promise<T> {
  let response: Response
  let text: string
  try {
    response = await fetch(API_URL + path, {
      method,
      // Behind a sign-on proxy, the server accepts no other type for POST.
      headers: { 'Content-Type': 'application/json', ...(key ? { 'Idempotency-Key': key } : {}) },
      body: body === undefined ? null : JSON.stringify(body),
      signal: AbortSignal.timeout(TEST_PATHS.test(path) ? 40_000 : 20_000)
    })
    text = await response.text()
  } catch {
    throw new ApiError(0, 'The server does not answer.', !!key)
  }
  let value: unknown
  try {
    value = text && JSON.parse(text)
  } catch {
    if (isRefusedByProxy(response)) throw new ApiError(400, 'Your single sign-on has ended. Sign in again in a new tab.')
    if (response.ok) throw new ApiError(502, 'The response does not come from Kapacitor.')
    if ([502, 504].includes(response.status) && key) throw new ApiError(response.status, 'The proxy got no response.', true)
    value = { error: text.trim() }
  }
  if (response.ok) {
    recordContact(response)
    if (value instanceof Object) responseSizes.set(value, text.length)
    return value as T
  }
  if (response.status === 401 && path !== '/login') throw new ApiError(401, 'You were signed out. Please try again.')
  const isUnknownRoute = response.headers.get('Content-Type')?.includes('json') && (value as { error?: string }).error === 'Not Found'
  if (isUnknownRoute) throw new ApiError(404, 'This server does not support this request. It may run an older version.')
  throw new ApiError(response.status, (value as { error?: string }).error ?? `The server responded with ${response.status}.`)
}

/* An error handler for requests whose object may already be deleted, by another user or by an earlier attempt. It returns true for a
 * 404, and rethrows all other errors. */
export const ignoreNotFound = (error: ApiError): boolean => {
  if (error.status !== 404) throw error
  return true
}

/* Returns whether the object was gone already. */
export const deleteResource = (path: string): Promise<boolean> => request('DELETE', path).then(() => false, ignoreNotFound)

/* Rethrows an error, and shows the login form if the session has ended. */
export const requireLoginOn401 = (error: ApiError): never => {
  if (error.status === 401) loginRequired.set(true)
  throw error
}

export async function loadCurrentUser(): Promise<void> {
  const response = await request<CurrentUser>('GET', '/me').catch(requireLoginOn401)
  currentUser.set(response)
  signedOut.set(!response['signed-in'] && !response['may-read'])
  loginRequired.set(signedOut.value)
}

const isTyping = (): boolean => !!document.activeElement?.matches('input:not([type=checkbox]), textarea, [contenteditable]')

/* Finds out whether the server responds and still accepts the login. `wasRefused` says that a request has got 401, which a ping
 * does not on a site that has the user `anonymous`. */
export async function checkConnection(wasRefused = false): Promise<void> {
  const user = currentUser.value
  const options = { signal: AbortSignal.timeout(5000), cache: 'no-store', redirect: 'manual' } as const
  const response = await fetch(`${API_URL}/ping`, options).catch(() => undefined)
  if (user !== currentUser.value) return // The user has signed in meanwhile, so the response is about the previous login.
  if (response?.status === 204) {
    recordContact(response)
    if (signedOut.value || wasRefused) await loadCurrentUser().catch(() => {}) // The user may have signed in or out in another tab.
  } else if (response && (response.status === 401 || response.type === 'opaqueredirect' || isRefusedByProxy(response))) {
    // The form must not take the focus from a user who is typing. The banner offers it instead.
    if (!signedOut.value && !isTyping() && user?.login !== 'proxy') loginRequired.set(true)
    signedOut.set(true)
    disconnected.set(false)
  } else {
    disconnected.set(Date.now() - lastContactAt > DISCONNECTED_AFTER_MS)
  }
}

/* Returns why the page is not live, or '' if it is. */
export function useOfflineReason(): '' | 'Disconnected' | 'Signed out' {
  const [isDisconnected, isSignedOut] = [disconnected.use(), signedOut.use()]
  return isDisconnected ? 'Disconnected' : isSignedOut ? 'Signed out' : ''
}

let renewedAt = 0

/* Extends the login once an hour, so that a screen on a wall stays signed in. */
export function renewLogin(): void {
  if (currentUser.value?.login !== 'session' || Date.now() - renewedAt < HOUR) return
  renewedAt = Date.now()
  request('POST', '/login/renew').catch(() => {}) // The login lasts for days, so the next attempt is early enough.
}
