/* Asks the user for a text or a confirmation in a dialog, and returns the reply as a promise. The app renders one PromptDialog. */

import { useState } from 'preact/hooks'
import { createStore } from '../lib/store'
import { handleSubmit } from '../lib/submit'
import { Dialog } from './dialog'

interface PromptRequest {
  title: string
  text: string
  requiredText?: string | undefined // The user must type this text to confirm a destructive action.
  suggestion?: string // The field begins with this text, which typing replaces.
  isYesOrNo?: boolean
  resolve: (text?: string) => void
}

export const activePrompt = createStore<PromptRequest | undefined>(undefined)

/* Resolves to the typed text, or to undefined if the user cancels. */
export const promptForText = (title: string, text: string, requiredText?: string): Promise<string | undefined> =>
  new Promise((resolve) => activePrompt.set({ title, text, requiredText, resolve }))

export const promptWithSuggestion = (title: string, text: string, suggestion: string): Promise<string | undefined> =>
  new Promise((resolve) => activePrompt.set({ title, text, suggestion, resolve }))

/* Resolves to whether the user has confirmed the action. */
export const confirmAction = async (title: string, text: string): Promise<boolean> =>
  (await new Promise<string | undefined>((resolve) => activePrompt.set({ title, text, isYesOrNo: true, resolve }))) !== undefined

export function PromptDialog() {
  const prompt = activePrompt.use()
  const [typedText, setText] = useState<string>()
  if (!prompt) return null
  const text = typedText ?? prompt.suggestion ?? ''
  const finish = (reply?: string) => {
    activePrompt.set(undefined)
    setText(undefined)
    prompt.resolve(reply)
  }
  return (
    <Dialog label={prompt.title} onClose={() => finish()}>
      <form class="padded prompt" onSubmit={handleSubmit(() => finish(text.trim()))}>
        {prompt.isYesOrNo ? (
          <b>{prompt.title}</b>
        ) : (
          <label>
            <b>{prompt.title}</b>
            <input
              class="field"
              value={text}
              onFocus={(event) => typedText === undefined && event.currentTarget.select()}
              onInput={(event) => setText(event.currentTarget.value)}
            />
          </label>
        )}
        <p class="muted paragraphs">{prompt.text}</p>
        <div class="actions">
          <button
            class="button primary"
            type="submit"
            disabled={!prompt.isYesOrNo && (prompt.requiredText ? text.trim() !== prompt.requiredText : !text.trim())}
          >
            {prompt.requiredText || prompt.isYesOrNo ? prompt.title : 'Continue'}
          </button>
          <button class="button" type="button" onClick={() => finish()}>
            Cancel
          </button>
        </div>
      </form>
    </Dialog>
  )
}
