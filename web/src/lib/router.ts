/* The client-side router. All state of a screen is in its URL. The paths that components use are relative to BASE_PATH. */
import { options } from 'preact'
import { createStore } from './store'

export interface Route {
  path: string[] // The segments are percent-decoded.
  query: URLSearchParams
}

/* The path under which a reverse proxy serves the console, such as "/kapacitor", or ''. It is derived from the URL of this script. */
export const BASE_PATH = import.meta.url.replace(/^\w+:\/\/[^/]*|\/console\/[^/]*$/g, '')

// This hook of Preact puts BASE_PATH before every link to an absolute path.
const { vnode } = options
options.vnode = (node) => {
  const props = node.props as { href?: string }
  if (node.type === 'a' && props.href?.startsWith('/')) props.href = BASE_PATH + props.href
  vnode?.(node)
}

const getCurrentPath = (): string => location.pathname.slice(BASE_PATH.length)

/* Returns the URL of the current screen on another member of the cluster. */
export const getUrlOnMember = (memberAddress: string): string =>
  `${location.protocol}//${memberAddress}${getCurrentPath()}${location.search}${location.hash}`

/* The API's names for these screens lead to them too, because users have stored such links. */
const ALIASES = new Map([
  ['tasks', 'rules'],
  ['deliveries', 'notifications']
])

function parseRoute(): Route {
  // Templates that were written for Alertmanager link to #/silences/new.
  const parts = (/^#(\/silences\/new)/.exec(location.hash)?.[1] ?? getCurrentPath()).split('/').slice(1)
  return { path: parts.map((part, i) => (i === 0 && ALIASES.get(part)) || decode(part)), query: new URLSearchParams(location.search) }
}

function decode(part: string): string {
  try {
    return decodeURIComponent(part)
  } catch {
    return part
  }
}

export const route = createStore(parseRoute())

/* Restores the scroll position once the new screen has rendered. If the focused element has gone with the old screen, the new screen
 * gets the focus. */
function restoreScrollAndFocus(top = 0): void {
  setTimeout(() => {
    const main = document.querySelector('main')
    if (!main) return
    main.scrollTop = top
    main.tabIndex = -1
    if (document.activeElement === document.body) main.focus({ preventScroll: true })
  }, 50)
}

export function navigate(to: string, { replace = false } = {}): void {
  if (replace) history.replaceState(history.state, '', BASE_PATH + to)
  else if (to !== getCurrentPath() + location.search) {
    history.replaceState({ ...history.state, top: document.querySelector('main')?.scrollTop }, '')
    history.pushState({ from: getCurrentPath() + location.search }, '', BASE_PATH + to)
  }
  route.set(parseRoute())
  if (!replace) restoreScrollAndFocus()
}

/* Returns the target of the browser's Back button, or undefined if the user came from outside the console. */
export const getPreviousUrl = (): string | undefined => history.state?.from

export const buildPath = (...parts: string[]): string => parts.map((p) => `/${encodeURIComponent(p)}`).join('')

/* Returns the current URL with changed query parameters. An empty value removes its parameter. */
export function withQuery(changes: Record<string, string>, pathname = getCurrentPath()): string {
  const query = new URLSearchParams(location.search)
  for (const [name, value] of Object.entries(changes)) value ? query.set(name, value) : query.delete(name)
  const text = query.toString()
  return text ? `${pathname}?${text}` : pathname
}

/* Handles the Back button and clicks on the console's own links without loading the page again. */
export function startRouter(): void {
  addEventListener('popstate', (event) => {
    route.set(parseRoute())
    restoreScrollAndFocus(event.state?.top)
  })
  document.addEventListener('click', (event) => {
    const link = (event.target as Element).closest('a')
    if (!link || event.defaultPrevented || event.button || event.ctrlKey || event.metaKey || event.shiftKey || link.target) return
    if (
      link.origin !== location.origin ||
      !link.pathname.startsWith(`${BASE_PATH}/`) ||
      link.pathname.startsWith(`${BASE_PATH}/kapacitor/`)
    )
      return
    event.preventDefault()
    navigate(link.pathname.slice(BASE_PATH.length) + link.search)
  })
}
