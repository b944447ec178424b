/* A button with an optional keyboard shortcut. */
import type { ComponentChildren } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import { getTaskId } from '../alerts/alert_names'
import { type ApiError, currentUser, loginRequired, type ResponseState, refetch, requireLoginOn401, useMembers } from '../api/client'
import { type AlertRow, isIncidentRow, type Level, type MissingMembers } from '../api/types'
import { getMemberName } from '../cluster/member_names'
import { recordAction } from '../lib/double_press'
import { formatDuration, formatLevelLowercase, formatNumber, formatTime, toServerTime } from '../lib/format'
import { buildPath, navigate, withQuery } from '../lib/router'
import { useShortcuts } from '../lib/shortcuts'
import { createStore } from '../lib/store'

/* A wide screen shows two panes side by side, and a narrow one shows one at a time. */
export const wideScreenQuery = matchMedia('(min-width: 62.5em)')

export function LevelIcon({ level, size = 14, decorative }: { level: Level; size?: number; decorative?: boolean }) {
  return (
    <svg
      class="mk"
      width={`${size / 16}rem`}
      height={`${size / 16}rem`}
      viewBox="0 0 16 16"
      {...(decorative ? { 'aria-hidden': true } : { role: 'img', 'aria-label': formatLevelLowercase(level) })}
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
  title,
  count,
  note,
  columns,
  children
}: {
  title: string
  count?: number | string | undefined
  note?: ComponentChildren
  columns?: [string, string]
  children?: ComponentChildren
}) {
  return (
    <>
      <div class={columns ? 'sec cols' : 'sec'}>
        <h2>
          {title} {count !== undefined && <span class="muted">{typeof count === 'number' ? formatNumber(count) : count}</span>}
          {note && <span class="muted"> {note}</span>}
        </h2>
        {columns?.map((column) => (
          <span key={column}>{column}</span>
        ))}
      </div>
      {children}
    </>
  )
}

const ARIA_HIDDEN = { 'aria-hidden': true } // Screen readers should not read the key as part of the button's name.
export const KeyHint = ({ name }: { name: string }) => <kbd {...ARIA_HIDDEN}>{name}</kbd>

/* `shortcut` is a key such as "a" or "Ctrl Enter". It is shown in the button, and bound while the button is enabled. */
export function Button({
  label,
  shortcut,
  onClick,
  primary,
  pressed,
  disabled
}: {
  label: ComponentChildren
  shortcut?: string
  onClick: () => void
  primary?: boolean
  pressed?: boolean | undefined
  disabled?: boolean
}) {
  useShortcuts(shortcut && !disabled ? { [shortcut]: onClick } : {})
  return (
    <button
      type="button"
      class={`b${primary ? ' main' : ''}${pressed ? ' on' : ''}`}
      aria-pressed={pressed}
      disabled={disabled}
      onClick={onClick}
    >
      {label}
      {shortcut?.split(' ').map((key) => (
        <KeyHint key={key} name={key} />
      ))}
    </button>
  )
}

export function FilterInput({ value, hint = '' }: { value: string; hint?: string }) {
  const field = useRef<HTMLInputElement>(null)
  useShortcuts({ f: () => field.current?.focus() })
  return (
    <label class="field narrow">
      <input
        ref={field}
        aria-label="Filter"
        placeholder={`Filter${hint}`}
        value={value}
        onInput={(event) => navigate(withQuery({ filter: event.currentTarget.value, page: '' }), true)}
        onKeyDown={(event) => event.key === 'Escape' && event.currentTarget.blur()}
      />
      <kbd>f</kbd>
    </label>
  )
}

/* As the `ref` of an element, it moves the focus there when the element appears. */
export const focusElement = (element?: HTMLElement | null): void => element?.focus()

/* Moves the focus after the list has rendered, but before the next key press. */
export const focusSelectedRow = (): void => queueMicrotask(() => focusElement(document.querySelector<HTMLElement>('.sel > a')))

export const getRowKey = (alert: AlertRow): string => (isIncidentRow(alert) && alert.incident?.id) || `${alert.topic}/${alert.id}`
export const getAlertUrl = (alert: AlertRow, search = ''): string =>
  isIncidentRow(alert) ? withQuery({ fold: getRowKey(alert) }, '/') : buildPath('alerts', alert.topic, alert.id) + search

/* The path includes the node, because two alert nodes of a task may have the same event ID. */
export const getExplanationPath = (alert: AlertRow): string =>
  `${buildPath('explain', getTaskId(alert))}?${new URLSearchParams({ event: alert.id, node: alert.node ?? '' })}`

export const scrollIntoView = (element: Element | null): void => element?.scrollIntoView({ block: 'nearest' })

/* Shows the server's message. The status is added where a proxy may have caused it. */
export const ErrorBanner = ({ error, title }: { error: ApiError | undefined; title?: string }) =>
  error ? (
    <p ref={scrollIntoView} class="say bad-w" role="alert">
      <LevelIcon level="CRITICAL" decorative />
      <span>
        {title && <b>{title} </b>}
        {error.message}
        {error.status >= 500 && ` (${error.status})`}
      </span>
      {error.status === 403 && currentUser.value?.authentication && (
        <Button label="Sign in as another user" onClick={() => loginRequired.set(true)} />
      )}
    </p>
  ) : null

/* Returns true once the flag has been set for 300 ms, so that a brief state does not flicker. */
function useDelayedFlag(isSet: boolean): boolean {
  const [hasLasted, setHasLasted] = useState(false)
  useEffect(() => {
    const timer = setTimeout(() => setHasLasted(isSet), isSet ? 300 : 0)
    return () => clearTimeout(timer)
  }, [isSet])
  return isSet && hasLasted
}

/* Shows a banner if a response is stale, has failed, or lacks the data of some members. */
export function ResponseStatus({ response }: { response: ResponseState<MissingMembers> }) {
  const missing = response.value?.missing
  const isStale = useDelayedFlag(response.isStale)
  const members = useMembers(missing ? 60_000 : 0)
  const name = (id: string): string => {
    const member = members?.find((other) => other.id === id)
    return member ? getMemberName(member) : 'A member'
  }
  return (
    <>
      {isStale && (
        <p class="say" role="status">
          <span>
            <b>
              Showing data from {formatTime(toServerTime(response.receivedAt))}, {formatDuration(Date.now() - response.receivedAt)} ago.
            </b>{' '}
            Updating…
          </span>
        </p>
      )}
      <ErrorBanner error={response.error} />
      {missing?.map((failure) => (
        <p class="say" role="status" key={failure.member} title={failure.error}>
          <LevelIcon level="WARNING" decorative />
          <span>
            <b>{name(failure.member)} does not answer.</b> This list may be incomplete.
          </span>
        </p>
      ))}
    </>
  )
}

export const toast = createStore<{ text: string; undo?: (() => Promise<unknown>) | undefined } | undefined>(undefined)
let hideTimer = 0
let shownAt = 0

/* Returns whether the user has just completed an action. Lists then update at once, to show its result. */
export const hasJustActed = (): boolean => Date.now() - shownAt < 3000

export function showMessage(text: string, undo?: () => Promise<unknown>): void {
  toast.set({ text, undo })
  shownAt = Date.now()
  clearTimeout(hideTimer)
  hideTimer = setTimeout(() => toast.set(undefined), 10_000)
}

/* Returns a function that runs an action and then refetches all responses, and the error of the latest action. */
export function useAction(): [(action: () => Promise<unknown>) => Promise<void>, ApiError | undefined] {
  const [error, setError] = useState<ApiError>()
  const isRunning = useRef(false) // A second press is ignored while the action runs.
  const run = async (action: () => Promise<unknown>) => {
    if (isRunning.current) return
    isRunning.current = true
    recordAction(true)
    setError(undefined)
    try {
      await action().catch(requireLoginOn401)
      refetch()
    } catch (error) {
      setError(error as ApiError)
    }
    recordAction()
    isRunning.current = false
  }
  return [run, error]
}

/* Uses execCommand(), because navigator.clipboard needs HTTPS. `html` is an alternative for programs that accept rich text. */
export function copyToClipboard(text: string, description: string, html = ''): void {
  const area = document.createElement('textarea')
  area.value = text
  document.body.append(area)
  area.select()
  area.oncopy = (event) => {
    if (!html) return
    event.preventDefault()
    event.clipboardData?.setData('text/plain', text)
    event.clipboardData?.setData('text/html', html)
  }
  document.execCommand('copy')
  area.remove()
  showMessage(`${description} was copied.`)
}

/* Copies the URL of the current screen, with the page's title as the text of the link. */
export function copyLink(): void {
  const link = document.createElement('a')
  link.href = location.href
  link.textContent = document.title.replace(/^\(\d+\) | · Kapacitor$/g, '')
  copyToClipboard(link.href, 'The link', link.outerHTML)
}

/* Screen readers read this text aloud when it changes. */
export const announcement = createStore('')

export const useTitle = (text: string): void => {
  useEffect(() => {
    const previousTitle = document.title // It is restored when the login form closes.
    document.title = `${text} · Kapacitor`
    announcement.set(text)
    return () => {
      document.title = previousTitle
    }
  }, [text])
}
