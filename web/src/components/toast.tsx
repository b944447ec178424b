/* The message that confirms an action at the bottom of the screen for ten seconds, with an optional Undo. */

import { createStore } from '../lib/store'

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

export function Toast() {
  const message = toast.use()
  return (
    <div class="toast" role="status">
      {message && (
        <p>
          {message.text}{' '}
          {message.undo && (
            <button
              type="button"
              class="link-button"
              onClick={() => {
                toast.set(undefined)
                message.undo?.().catch((e) => showMessage(`Not undone: ${e.message}`))
              }}
            >
              Undo
            </button>
          )}
        </p>
      )}
    </div>
  )
}
