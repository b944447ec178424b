/* A button with an optional keyboard shortcut. */

import type { ComponentChildren } from 'preact'
import { useShortcuts } from '../lib/shortcuts'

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
      class={`button${primary ? ' primary' : ''}${pressed ? ' active' : ''}`}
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
