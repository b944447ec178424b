/* Keyboard shortcuts. If several components bind a key, those that pass `hasPriority` come first. Among equals, the one that
 * was mounted last wins. */

import { useLayoutEffect, useRef } from 'preact/hooks'
import { loginRequired } from '../api/session'
import { isDoublePress, recordPress } from './double_press'
import { navigate } from './router'
import { readStorage, writeStorage } from './storage'

export type Shortcuts = Record<string, () => void>

const bindings: { current: Shortcuts }[] = []
const priorityBindings: { current: Shortcuts }[] = []
const SCREEN_KEYS: Record<string, string> = {
  a: '/',
  s: '/silences',
  l: '/timeline',
  t: '/rules',
  d: '/notifications',
  o: '/oncall',
  c: '/cluster'
}
let prefixPressedAt = 0 // The prefix "g", followed by a letter, opens a screen.

export function useShortcuts(shortcuts: Shortcuts, { hasPriority = false } = {}): void {
  const ref = useRef(shortcuts)
  ref.current = shortcuts
  // A layout effect binds the keys before the paint, because the user may type as soon as the screen appears.
  useLayoutEffect(() => {
    const list = hasPriority ? priorityBindings : bindings
    list.unshift(ref)
    return () => void list.splice(list.indexOf(ref), 1)
  }, [])
}

/* Users of speech input must be able to turn off the shortcuts that are a single key (WCAG 2.1.4). */
export const areSingleKeysEnabled = (): boolean => readStorage('single-keys') !== 'off'
export const setSingleKeysEnabled = (isEnabled: boolean): void => writeStorage('single-keys', isEnabled ? '' : 'off')

const isTextField = (target: EventTarget | null): boolean =>
  target instanceof HTMLElement && (target.matches('input:not([type=checkbox]), textarea, select') || target.isContentEditable)

function handleKeyDown(event: KeyboardEvent): void {
  if (event.altKey || event.metaKey || event.defaultPrevented || loginRequired.value) return
  const isSingleKey = !event.ctrlKey && event.key.length === 1
  const key = event.ctrlKey ? `Ctrl ${event.key}` : event.key
  if (isSingleKey && (isTextField(event.target) || !areSingleKeysEnabled())) return
  const inDialog = (event.target as Element).closest?.('dialog[open]')
  if (inDialog && key !== 'Ctrl Enter') return
  if (isSingleKey && Date.now() - prefixPressedAt < 1500 && SCREEN_KEYS[key]) {
    prefixPressedAt = 0
    event.preventDefault()
    navigate(SCREEN_KEYS[key])
    return
  }
  prefixPressedAt = key === 'g' ? Date.now() : 0
  // A focused control keeps its native use of Enter and the arrow keys.
  if (key === 'Enter' && (event.target as Element).closest?.('a, button, input')) return
  if (key.startsWith('Arrow') && isTextField(event.target)) return
  const binding = [...priorityBindings, ...bindings].find((candidate) => candidate.current[key])
  if (!binding) return
  event.preventDefault()
  recordPress(key)
  if (isDoublePress()) return
  binding.current[key]?.()
}

export const listenForShortcuts = (): void => addEventListener('keydown', handleKeyDown)
