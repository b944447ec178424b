/* Where one is: every state has an address. Addresses begin at the page's root, which may lie below a path of a reverse proxy. */
import { options } from 'preact'
import { cell } from './store'

export interface Place {
  path: string[] // decoded parts
  query: URLSearchParams
}

/* "", or "/kapacitor": what stands before the address of this script. */
export const ROOT = import.meta.url.replace(/^\w+:\/\/[^/]*|\/console\/[^/]*$/g, '')

const { vnode } = options
options.vnode = (v) => {
  const props = v.props as { href?: string }
  if (v.type === 'a' && props.href?.startsWith('/')) props.href = ROOT + props.href
  vnode?.(v)
}

const here = (): string => location.pathname.slice(ROOT.length)

/* The same at another member. */
export const at = (member: string): string => `${location.protocol}//${member}${here()}${location.search}${location.hash}`

function read(): Place {
  // Templates from Alertmanager link to its form.
  const parts = (/^#(\/silences\/new)/.exec(location.hash)?.[1] ?? here()).split('/').slice(1)
  return { path: parts.map(decode), query: new URLSearchParams(location.search) }
}

function decode(part: string): string {
  try {
    return decodeURIComponent(part)
  } catch {
    return part
  }
}

export const place = cell(read())

/* Once it is drawn: restores the scroll position. If the focused button has gone with the old screen, the focus moves to the beginning of the new one. */
function arrive(top = 0): void {
  setTimeout(() => {
    const main = document.querySelector('main')
    if (!main) return
    main.scrollTop = top
    main.tabIndex = -1
    if (document.activeElement === document.body) main.focus({ preventScroll: true })
  }, 50)
}

export function go(to: string, replace = false): void {
  if (replace) history.replaceState(history.state, '', ROOT + to)
  else if (to !== here() + location.search) {
    history.replaceState({ ...history.state, top: document.querySelector('main')?.scrollTop }, '')
    history.pushState({ from: here() + location.search }, '', ROOT + to)
  }
  place.set(read())
  if (!replace) arrive()
}

/* Where the browser's "back" leads to; nothing: the page was opened by a link. */
export const cameFrom = (): string | undefined => history.state?.from

export const path = (...parts: string[]): string => parts.map((p) => `/${encodeURIComponent(p)}`).join('')

/* The same place with other parameters; '' takes one out. */
export function withQuery(changes: Record<string, string>, at = here()): string {
  const query = new URLSearchParams(location.search)
  for (const [name, value] of Object.entries(changes)) value ? query.set(name, value) : query.delete(name)
  const text = query.toString()
  return text ? `${at}?${text}` : at
}

export function follow(): void {
  addEventListener('popstate', (e) => {
    place.set(read())
    arrive(e.state?.top)
  })
  document.addEventListener('click', (e) => {
    const a = (e.target as Element).closest('a')
    if (!a || e.defaultPrevented || e.button || e.ctrlKey || e.metaKey || e.shiftKey || a.target) return
    if (a.origin !== location.origin || !a.pathname.startsWith(`${ROOT}/`) || a.pathname.startsWith(`${ROOT}/kapacitor/`)) return
    e.preventDefault()
    go(a.pathname.slice(ROOT.length) + a.search)
  })
}
