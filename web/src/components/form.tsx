/* The dialog and the fields with which handlers, contacts and schedules are edited. */

import type { ComponentChildren } from 'preact'
import { useEffect, useId, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { ApiError, request } from '../api/client'
import { useAction } from '../api/use_action'
import { createStore } from '../lib/store'
import { handleSubmit } from '../lib/submit'
import { ErrorBanner } from './banners'
import { Button } from './button'
import { Dialog } from './dialog'
import { FieldError } from './field_errors'

/* Fetches a definition without the cache, because a form must not begin with an old copy and the browser must not store secrets. An
 * empty path fetches nothing. */
export function useFetchOnce<T>(path: string): { value?: T; error?: ApiError } {
  const [responses, setResponses] = useState<Record<string, { value?: T; error?: ApiError }>>({})
  useEffect(() => {
    if (!path) return
    request<T>('GET', path)
      .then(
        (value) => ({ value }),
        (error) => ({ error })
      )
      .then((response) => setResponses((all) => ({ ...all, [path]: response })))
  }, [path])
  return responses[path] ?? {}
}

const focusFirstField = (element: HTMLElement | null): void => element?.querySelector<HTMLElement>('input, select, textarea')?.focus()

/* The error that the open dialog shows at one of its fields. */
const fieldError = createStore<FieldError | undefined>(undefined)

/* A dialog that runs `onSubmit` as an action. The fields appear when `isReady`, and the first one gets the focus. An error is shown at the
 * field that it names, or else below the fields. */
export function FormDialog(props: {
  title: string
  isReady?: boolean
  loadError?: ApiError | undefined
  canSubmit?: boolean
  submitLabel?: string
  onSubmit: () => Promise<unknown>
  otherActions?: Record<string, (() => Promise<unknown>) | false | undefined> // The keys are the labels of their buttons.
  note?: ComponentChildren // It stands beside the buttons, which stay in view.
  closeLabel?: string
  onClose: () => void
  children: ComponentChildren
}) {
  const { isReady = true, canSubmit = true, submitLabel = 'Save', otherActions = {}, closeLabel = 'Cancel' } = props
  const isDisabled = !isReady || !canSubmit
  const [runAction, actionError] = useAction()
  const error = actionError ?? props.loadError
  const form = useRef<HTMLFormElement>(null)
  const [generalError, setGeneralError] = useState<ApiError>()
  useLayoutEffect(() => {
    const controls = [...(form.current?.querySelectorAll<HTMLInputElement>('.labelled [name]') ?? [])]
    const errorWithField = error instanceof FieldError ? error : undefined
    const control = controls.find((input) => input.name === errorWithField?.field)
    for (let details = control?.closest('details'); details; details = details.parentElement?.closest('details')) details.open = true
    control?.focus()
    fieldError.set(control && errorWithField)
    setGeneralError(control ? undefined : errorWithField ? new ApiError(400, `${errorWithField.field}: ${errorWithField.message}`) : error)
    return () => fieldError.set(undefined)
  }, [error])
  return (
    <Dialog label={props.title} onClose={props.onClose} wide ignoresBackdropClick>
      <form
        ref={form}
        class="padded form-fields"
        onInput={(event) => (event.target as HTMLInputElement).name === fieldError.value?.field && fieldError.set(undefined)}
        onSubmit={handleSubmit(() => runAction(props.onSubmit))}
      >
        <h2 class="headline">{props.title}</h2>
        {isReady && (
          <div class="form-fields" ref={focusFirstField}>
            {props.children}
          </div>
        )}
        <ErrorBanner error={generalError} />
        <div class="actions">
          {props.note}
          {submitLabel && (
            <button class="button primary" type="submit" disabled={isDisabled}>
              {submitLabel}
            </button>
          )}
          {Object.entries(otherActions).map(
            ([label, action]) => action && <Button key={label} label={label} disabled={!isReady} onClick={() => runAction(action)} />
          )}
          <Button label={closeLabel} onClick={props.onClose} />
        </div>
      </form>
    </Dialog>
  )
}

/* Renders a control with its label and its help text, which an error of the field replaces. */
export function LabelledControl({
  name,
  label,
  help,
  children
}: {
  name?: string
  label: string
  help?: ComponentChildren
  children: (props: { id: string; class: string; 'aria-describedby': string; 'aria-invalid'?: boolean }) => ComponentChildren
}) {
  const id = useId()
  const errorWithField = fieldError.use()
  const error = errorWithField?.field === name && errorWithField?.message
  return (
    <div class="labelled">
      <label for={id}>{label}</label>
      {children({ id, class: 'field', 'aria-describedby': `${id}-about`, ...(error ? { 'aria-invalid': true } : {}) })}
      <span id={`${id}-about`} class="muted">
        {error ? (
          <span class="error-text" role="alert">
            {error}
          </span>
        ) : (
          help
        )}
      </span>
    </div>
  )
}

interface FieldProps<T> {
  name: string
  label: string
  help?: string
  value: T
  onChange: (value: T) => void
}

interface TextInputProps {
  required?: boolean
  placeholder?: string
  type?: 'date' | 'time' | 'password'
}

export const TextField = ({ label, help, onChange, ...inputProps }: FieldProps<string> & TextInputProps) => (
  <LabelledControl name={inputProps.name} label={label} help={help}>
    {(props) => (
      <input
        {...props}
        {...inputProps}
        autocomplete={inputProps.type === 'password' ? 'new-password' : 'off'}
        autocapitalize="off"
        spellcheck={false}
        onInput={(event) => onChange(event.currentTarget.value)}
      />
    )}
  </LabelledControl>
)

export type Choice = [value: string, label: string]

export const SelectField = ({ label, help, onChange, choices, ...inputProps }: FieldProps<string> & { choices: Choice[] }) => (
  <LabelledControl name={inputProps.name} label={label} help={help}>
    {(props) => (
      <select {...props} {...inputProps} onChange={(event) => onChange(event.currentTarget.value)}>
        {choices.map(([value, text]) => (
          <option key={value} value={value}>
            {text}
          </option>
        ))}
      </select>
    )}
  </LabelledControl>
)

const OTHER = '…'

/* A list of the usual values, whose last entry opens a field for any other one. */
export function PresetField({ choices, ...field }: FieldProps<string> & { choices: Choice[] }) {
  const [isTyping, setTyping] = useState(false)
  if (isTyping) return <TextField {...field} />
  const isListed = choices.some(([value]) => value === field.value)
  return (
    <SelectField
      {...field}
      choices={[...choices, ...(isListed ? [] : [[field.value, field.value] as Choice]), [OTHER, 'Other…']]}
      onChange={(value) => (value === OTHER ? setTyping(true) : field.onChange(value))}
    />
  )
}

export const CheckboxField = ({ name, label, help, value, onChange }: FieldProps<boolean>) => (
  <label>
    <input type="checkbox" name={name} checked={value} onChange={(event) => onChange(event.currentTarget.checked)} /> {label}{' '}
    {help && <span class="muted">{help}</span>}
  </label>
)
