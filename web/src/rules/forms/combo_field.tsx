/* A drop-down list of known values, which turns into a text field if the user chooses "Another one…". */

import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { Choice } from '../../components/form'
import { useReportInvalid } from '../invalid_fields'

const CUSTOM_CHOICE = '\n' // This is the value of the choice "Another one…". No real value contains a line break.

export const toChoices = (texts: string[]): Choice[] => [...new Set(texts)].map((t) => [t, t])

export function ComboField({
  name,
  label,
  hidesLabel,
  value,
  choices = [],
  validate,
  onChange
}: {
  name: string
  label: string
  hidesLabel?: boolean
  value: string
  choices?: Choice[]
  validate?: (text: string) => string | undefined // It returns an error message. Without it, the user cannot type a value.
  onChange: (value: string) => void
}) {
  const id = useId()
  const input = useRef<HTMLInputElement>(null)
  const [inputText, setInputText] = useState<string>()
  const error = inputText !== undefined && validate?.(inputText)
  const showsTextInput = inputText !== undefined || !choices.length
  useReportInvalid(!!error)
  // A layout effect focuses the text field before the paint, so that no key press is lost.
  useLayoutEffect(() => {
    if (showsTextInput && choices.length && document.activeElement !== input.current) input.current?.select()
    if (showsTextInput && choices.length) input.current?.focus()
  }, [showsTextInput])
  const handleInput = (text: string) => {
    setInputText(text)
    if (!validate?.(text)) onChange(text.trim())
  }
  return (
    <div class="labelled">
      <label for={id} class={hidesLabel ? 'visually-hidden' : ''}>
        {label}
      </label>
      {showsTextInput ? (
        <input
          ref={input}
          id={id}
          name={name}
          class="field"
          value={inputText ?? value}
          autocomplete="off"
          autocapitalize="off"
          spellcheck={false}
          aria-invalid={!!error}
          aria-describedby={`${id}-wrong`}
          onInput={(event) => handleInput(event.currentTarget.value)}
          onBlur={() => error || setInputText(undefined)}
        />
      ) : (
        <select
          id={id}
          name={name}
          class="field"
          value={value}
          onChange={(event) => (event.currentTarget.value === CUSTOM_CHOICE ? setInputText(value) : onChange(event.currentTarget.value))}
        >
          {(choices.some(([v]) => v === value) ? choices : [[value, value] as Choice, ...choices]).map(([v, text]) => (
            <option key={v} value={v}>
              {text}
            </option>
          ))}
          {validate && <option value={CUSTOM_CHOICE}>Another one…</option>}
        </select>
      )}
      <span id={`${id}-wrong`} class="error-text" hidden={!error}>
        {error}
      </span>
    </div>
  )
}
