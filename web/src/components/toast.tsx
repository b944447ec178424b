/* The message that confirms an action at the bottom of the screen for ten seconds, with an optional Undo. */

import type { ApiError } from '../api/client'
import { refetch } from '../api/use_response'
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

/* Says whether the action is undone, unless `undo` has a message of its own. After an unknown outcome, the user can try again. */
async function runUndo(undo: () => Promise<unknown>): Promise<void> {
  toast.set(undefined)
  try {
    await undo()
    if (!toast.value) showMessage('The change is undone.')
  } catch (error) {
    const { isOutcomeUnknown, message } = error as ApiError
    showMessage(`${isOutcomeUnknown ? 'The outcome is unknown' : 'Not undone'}: ${message}`, isOutcomeUnknown ? undo : undefined)
  }
  refetch()
}

export function Toast() {
  const { text, undo } = toast.use() ?? {}
  return (
    <div class="toast" role="status">
      {text && (
        <p>
          {text}{' '}
          {undo && (
            <button type="button" class="link-button" onClick={() => runUndo(undo)}>
              Undo
            </button>
          )}
        </p>
      )}
    </div>
  )
}
