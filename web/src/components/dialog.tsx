/* A modal dialog. The browser keeps the focus inside it, and closes it on Escape. */

import type { ComponentChildren } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'

export function Dialog({
  label,
  onClose,
  children,
  wide,
  ignoresBackdropClick
}: {
  label: string
  onClose: () => void
  children: ComponentChildren
  wide?: boolean
  ignoresBackdropClick?: boolean // Forms set this, because closing would discard what was typed.
}) {
  const ref = useRef<HTMLDialogElement>(null)
  // A layout effect opens the dialog before the next key press.
  useLayoutEffect(() => ref.current?.showModal(), [])
  return (
    <dialog
      ref={ref}
      class={wide ? 'wide' : ''}
      aria-label={label}
      onClose={onClose}
      onClick={(event) => !ignoresBackdropClick && event.target === ref.current && onClose()}
    >
      {children}
    </dialog>
  )
}
