/* Helpers for the width of the screen, the focus and scrolling. */

import { useEffect, useState } from 'preact/hooks'

/* A wide screen shows two panes side by side, and a narrow one shows one at a time. */
export const wideScreenQuery = matchMedia('(min-width: 62.5em)')

/* Focuses an element. Pass this function as a `ref` to focus the element when it appears. */
export const focusElement = (element?: HTMLElement | null): void => element?.focus()

/* Moves the focus after the list has rendered, but before the next key press. */
export const focusSelectedRow = (): void => queueMicrotask(() => focusElement(document.querySelector<HTMLElement>('.selected > a')))

export const scrollIntoView = (element: Element | null): void => element?.scrollIntoView({ block: 'nearest' })

export function useIsWideScreen(): boolean {
  const [isWide, setIsWide] = useState(wideScreenQuery.matches)
  useEffect(() => {
    const updateIsWide = () => setIsWide(wideScreenQuery.matches)
    wideScreenQuery.addEventListener('change', updateIsWide)
    return () => wideScreenQuery.removeEventListener('change', updateIsWide)
  }, [])
  return isWide
}
