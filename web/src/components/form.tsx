/* The parts of the dialogs in which definitions are created and changed. */
import type { ComponentChildren } from 'preact'
import { useEffect, useId, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { call, type Refused } from '../api/client'
import { cell } from '../lib/store'
import { Refusal } from './button'
import { type FieldError, locateError } from './field_errors'
import { Dialog } from './prompt'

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

/* The error that the open dialog shows at one of its fields. */
const fieldError = cell<FieldError | undefined>(undefined)

/* The fields appear when `isReady`, and the first one gets the focus. `end` has the warnings and buttons.
 * An error is shown at the field that it names, or else below the fields. */
export function FormDialog(props: {
  title: string
  isReady: boolean
  submit: () => void
  close: () => void
  children: ComponentChildren
  end: ComponentChildren
  error: Refused | undefined
}) {
  const form = useRef<HTMLFormElement>(null)
  const [generalError, setGeneralError] = useState<Refused>()
  useLayoutEffect(() => {
    const controls = [...(form.current?.querySelectorAll<HTMLInputElement>('.labelled [name]') ?? [])]
    const located =
      props.error &&
      locateError(
        props.error.message,
        controls.map((c) => c.name)
      )
    const control = controls.find((c) => c.name === located?.field)
    for (let fold = control?.closest('details'); fold; fold = fold.parentElement?.closest('details')) fold.open = true
    control?.focus()
    fieldError.set(located)
    setGeneralError(located ? undefined : props.error)
    return () => fieldError.set(undefined)
  }, [props.error])
  return (
    <Dialog label={props.title} close={props.close} wide stays>
      <form
        ref={form}
        class="pad settings"
        onInput={(e) => (e.target as HTMLInputElement).name === fieldError.value?.field && fieldError.set(undefined)}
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
        <Refusal error={generalError} />
        {props.end}
      </form>
    </Dialog>
  )
}

/* A control with its label, and a sentence that screen readers read with it. */
export function Labelled({
  name,
  label,
  about,
  children
}: {
  name?: string
  label: string
  about?: ComponentChildren
  children: (props: { id: string; class: string; 'aria-describedby': string; 'aria-invalid'?: boolean }) => ComponentChildren
}) {
  const id = useId()
  const located = fieldError.use()
  const error = located?.field === name && located?.text
  return (
    <div class="labelled">
      <label for={id}>{label}</label>
      {children({ id, class: 'field', 'aria-describedby': `${id}-about`, ...(error ? { 'aria-invalid': true } : {}) })}
      <span id={`${id}-about`} class="muted">
        {error ? (
          <span class="bad" role="alert">
            {error}
          </span>
        ) : (
          about
        )}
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
  <Labelled name={own.name} label={label} about={about}>
    {(props) => (
      <input {...props} {...own} autocomplete="off" autocapitalize="off" spellcheck={false} onInput={(e) => set(e.currentTarget.value)} />
    )}
  </Labelled>
)

export type Choice = [value: string, label: string]

export const ChoiceField = ({ label, about, set, choices, ...own }: Field<string> & { choices: Choice[] }) => (
  <Labelled name={own.name} label={label} about={about}>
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
