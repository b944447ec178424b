/* Dialogs: the browser keeps the focus inside, and Escape closes them. */
import type { ComponentChildren } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { cell } from '../lib/store'

export function Dialog({
  label,
  close,
  children,
  wide,
  stays
}: {
  label: string
  close: () => void
  children: ComponentChildren
  wide?: boolean
  stays?: boolean // after a click beside it, which would discard what was typed
}) {
  const ref = useRef<HTMLDialogElement>(null)
  // At once: the next key is for the dialog.
  useLayoutEffect(() => ref.current?.showModal(), [])
  return (
    <dialog
      ref={ref}
      class={wide ? 'wide' : ''}
      aria-label={label}
      onClose={close}
      onClick={(e) => !stays && e.target === ref.current && close()}
    >
      {children}
    </dialog>
  )
}

interface Question {
  title: string
  text: string
  must?: string | undefined // be typed: what cannot be undone
  plain?: boolean // yes or no
  answer: (text?: string) => void
}

export const question = cell<Question | undefined>(undefined)

/* A text; nothing: cancelled. */
export const ask = (title: string, text: string, must?: string): Promise<string | undefined> =>
  new Promise((answer) => question.set({ title, text, must, answer }))

/* Of what cannot be undone, and is small. */
export const confirm = async (title: string, text: string): Promise<boolean> =>
  (await new Promise<string | undefined>((answer) => question.set({ title, text, plain: true, answer }))) !== undefined

export function Ask() {
  const q = question.use()
  const [text, setText] = useState('')
  if (!q) return null
  const end = (answer?: string) => {
    question.set(undefined)
    setText('')
    q.answer(answer)
  }
  return (
    <Dialog label={q.title} close={() => end()}>
      <form
        class="pad ask"
        onSubmit={(e) => {
          e.preventDefault()
          end(text.trim())
        }}
      >
        {q.plain ? (
          <b>{q.title}</b>
        ) : (
          <label>
            <b>{q.title}</b>
            <input class="field" value={text} onInput={(e) => setText(e.currentTarget.value)} />
          </label>
        )}
        <p class="muted">{q.text}</p>
        <div class="acts">
          <button class="b main" type="submit" disabled={!q.plain && (q.must ? text.trim() !== q.must : !text.trim())}>
            {q.must || q.plain ? q.title : 'Continue'}
          </button>
          <button class="b" type="button" onClick={() => end()}>
            Cancel
          </button>
        </div>
      </form>
    </Dialog>
  )
}
