/* The parts of the dialogs in which definitions are created and changed. */
import type { ComponentChildren } from 'preact'
import { useEffect, useId, useState } from 'preact/hooks'
import { Dialog } from './ask'
import { call, type Refused } from './server'

/* Reads a definition once. A form must not begin with a cached copy, and the browser must not store its secrets. '' reads nothing. */
export function useStored<T>(path: string): { value?: T; error?: Refused } {
  const [responses, set] = useState<Record<string, { value?: T; error?: Refused }>>({})
  useEffect(() => {
    if (!path) return
    call<T>('GET', path)
      .then(
        (value) => ({ value }),
        (error) => ({ error })
      )
      .then((response) => set((all) => ({ ...all, [path]: response })))
  }, [path])
  return responses[path] ?? {}
}

const focusFirstField = (e: HTMLElement | null): void => e?.querySelector<HTMLElement>('input, select, textarea')?.focus()

/* The fields appear when `isReady`, and the first one gets the focus. `end` has the messages and buttons. */
export function FormDialog(props: {
  title: string
  isReady: boolean
  submit: () => void
  close: () => void
  children: ComponentChildren
  end: ComponentChildren
}) {
  return (
    <Dialog label={props.title} close={props.close} wide stays>
      <form
        class="pad settings"
        onSubmit={(e) => {
          e.preventDefault()
          props.submit()
        }}
      >
        <h2 class="big">{props.title}</h2>
        {props.isReady && (
          <div class="settings" ref={focusFirstField}>
            {props.children}
          </div>
        )}
        {props.end}
      </form>
    </Dialog>
  )
}

/* A control with its label, and a sentence that screen readers read with it. */
export function Labelled({
  label,
  about,
  children
}: {
  label: string
  about?: ComponentChildren
  children: (props: { id: string; class: string; 'aria-describedby': string }) => ComponentChildren
}) {
  const id = useId()
  return (
    <div class="labelled">
      <label for={id}>{label}</label>
      {children({ id, class: 'field', 'aria-describedby': `${id}-about` })}
      <span id={`${id}-about`} class="muted">
        {about}
      </span>
    </div>
  )
}

interface Field<T> {
  name: string
  label: string
  about?: string
  value: T
  set: (value: T) => void
}

export const TextField = ({ label, about, set, ...own }: Field<string> & { required?: boolean; placeholder?: string }) => (
  <Labelled label={label} about={about}>
    {(props) => (
      <input {...props} {...own} autocomplete="off" autocapitalize="off" spellcheck={false} onInput={(e) => set(e.currentTarget.value)} />
    )}
  </Labelled>
)

export type Choice = [value: string, label: string]

export const ChoiceField = ({ label, about, set, choices, ...own }: Field<string> & { choices: Choice[] }) => (
  <Labelled label={label} about={about}>
    {(props) => (
      <select {...props} {...own} onChange={(e) => set(e.currentTarget.value)}>
        {choices.map(([value, text]) => (
          <option key={value} value={value}>
            {text}
          </option>
        ))}
      </select>
    )}
  </Labelled>
)

export const FlagField = ({ name, label, about, value, set }: Field<boolean>) => (
  <label>
    <input type="checkbox" name={name} checked={value} onChange={(e) => set(e.currentTarget.checked)} /> {label}{' '}
    {about && <span class="muted">{about}</span>}
  </label>
)
