/* Sends requests to the API of the server that serves this page, and records whether that server responds. */

import { setServerTime } from '../lib/format'
import { BASE_PATH } from '../lib/router'
import { createStore } from '../lib/store'
import { currentUser, loginRequired } from './session'
import type { CurrentUser } from './types'
export const API_PATH = '/kapacitor/v1'
export const API_URL = BASE_PATH + API_PATH
const DISCONNECTED_AFTER_MS = 10_000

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

export const responseSizes = new WeakMap<object, number>() // This has the length of the JSON text of each parsed response.

function recordContact(response: Response): void {
  setServerTime(Date.parse(response.headers.get('Date') ?? ''))
  lastContactAt = Date.now()
  disconnected.set(false)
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

export async function loadCurrentUser(): Promise<void> {
  const response = await request<CurrentUser>('GET', '/me').catch(requireLoginOn401)
  currentUser.set(response)
  loginRequired.set(response.authentication && !response['signed-in'])
}

export async function ping(): Promise<void> {
  try {
    const response = await fetch(`${API_URL}/ping`, { signal: AbortSignal.timeout(5000), cache: 'no-store' })
    recordContact(response)
  } catch {
    disconnected.set(Date.now() - lastContactAt > DISCONNECTED_AFTER_MS)
  }
}
