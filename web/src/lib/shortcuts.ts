/* The keyboard. The component that was drawn last is asked first, but for those that say that they are above. */
import { useLayoutEffect, useRef } from 'preact/hooks'
import { signIn } from '../api/client'
import { isRepeated } from './double_press'
import { go } from './router'
import { keep, kept } from './store'

export type Keys = Record<string, () => void>

const users: { current: Keys }[] = []
const above: { current: Keys }[] = []
const SCREENS: Record<string, string> = {
  a: '/',
  s: '/silences',
  l: '/timeline',
  t: '/tasks',
  d: '/deliveries',
  o: '/oncall',
  c: '/cluster'
}
let going = 0 // when "g" was pressed

export function useKeys(keys: Keys, isAbove = false): void {
  const ref = useRef(keys)
  ref.current = keys
  // With the paint that shows the keys, not after it: the user may type at once.
  useLayoutEffect(() => {
    const list = isAbove ? above : users
    list.unshift(ref)
    return () => void list.splice(list.indexOf(ref), 1)
  }, [])
}

/* Users with speech input, or with a tremor, disable single keys (WCAG 2.1.4). */
export const singleKeys = (on?: boolean): boolean => {
  if (on !== undefined) keep('single-keys', on ? '' : 'off')
  return kept('single-keys') !== 'off'
}

const isField = (e: EventTarget | null): boolean =>
  e instanceof HTMLElement && (e.matches('input:not([type=checkbox]), textarea, select') || e.isContentEditable)

function press(e: KeyboardEvent): void {
  if (e.altKey || e.metaKey || e.defaultPrevented || signIn.value) return
  const single = !e.ctrlKey && e.key.length === 1
  const key = e.ctrlKey ? `Ctrl ${e.key}` : e.key
  if (single && (isField(e.target) || !singleKeys())) return
  const inDialog = (e.target as Element).closest?.('dialog[open]')
  if (inDialog && key !== 'Ctrl Enter') return
  if (single && Date.now() - going < 1500 && SCREENS[key]) {
    going = 0
    e.preventDefault()
    go(SCREENS[key])
    return
  }
  going = key === 'g' ? Date.now() : 0
  // A focused link or button has its own Enter; lists move with the arrows, fields have them for the cursor.
  if (key === 'Enter' && (e.target as Element).closest?.('a, button, input')) return
  if (key.startsWith('Arrow') && isField(e.target)) return
  const user = [...above, ...users].find((u) => u.current[key])
  if (!user) return
  e.preventDefault()
  if (isRepeated(key)) return
  user.current[key]?.()
}

export const listenToKeys = (): void => addEventListener('keydown', press)
