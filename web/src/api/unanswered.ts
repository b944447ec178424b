/* Remembers the actions whose outcome is unknown, so that a repetition is the same request with the same Idempotency-Key. Members share
 * no storage in the browser, so a switch to another member carries this record in the URL. */

import { MINUTE } from '../lib/format'

const PARAMETER = 'unanswered'
const KEPT_MS = 10 * MINUTE // After this time, the same action counts as a new one.

let entries: Record<string, [value: string, savedAt: number]> = {}

/* Returns the value with which the action of this name was last tried, if its outcome is unknown. */
export function getUnanswered(name: string): string | undefined {
  const entry = entries[name]
  return Array.isArray(entry) && Date.now() - entry[1] < KEPT_MS ? String(entry[0]) : undefined
}

const forgetUnanswered = (name: string): boolean => delete entries[name]

/* Runs an action, and keeps `value` until its outcome is known. A refusal of a repetition says nothing about the first attempt,
 * except for status 422, by which the server refuses all further ones. */
export async function keepUntilAnswered<T>(name: string, value: string, action: () => Promise<T>): Promise<T> {
  const isRepetition = getUnanswered(name) === value
  entries[name] = [value, Date.now()]
  try {
    const result = await action()
    forgetUnanswered(name)
    return result
  } catch (error) {
    const { status, isOutcomeUnknown } = error as { status?: number; isOutcomeUnknown?: boolean }
    if (status === 422 || (!isRepetition && !isOutcomeUnknown)) forgetUnanswered(name)
    throw error
  }
}

export function addUnansweredToUrl(text: string): string {
  const url = new URL(text)
  const current = Object.entries(entries).filter(([name]) => getUnanswered(name) !== undefined)
  if (current.length) url.searchParams.set(PARAMETER, JSON.stringify(Object.fromEntries(current)))
  return url.href
}

/* Takes over the record from the page of another member, and removes it from the URL. */
export function takeUnansweredFromUrl(): void {
  const url = new URL(location.href)
  const text = url.searchParams.get(PARAMETER)
  if (!text) return
  url.searchParams.delete(PARAMETER)
  history.replaceState(history.state, '', url)
  try {
    entries = { ...JSON.parse(text) }
  } catch {
    // The URL was cut or edited.
  }
}
