/* A text that is chosen from the known ones, or typed. */
import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { useWrong } from '../invalid_fields'

export type Choice = [value: string, label: string]

const OTHER = '\n' // no value has a line end

export const choicesOf = (texts: string[]): Choice[] => [...new Set(texts)].map((t) => [t, t])

export function Pick({
  name,
  label,
  hidesLabel,
  value,
  choices = [],
  wrongWith,
  set
}: {
  name: string
  label: string
  hidesLabel?: boolean
  value: string
  choices?: Choice[]
  wrongWith?: (text: string) => string | undefined // without it only the choices are possible
  set: (value: string) => void
}) {
  const id = useId()
  const input = useRef<HTMLInputElement>(null)
  const [typed, setTyped] = useState<string>()
  const wrong = typed !== undefined && wrongWith?.(typed)
  const isText = typed !== undefined || !choices.length
  useWrong(!!wrong)
  // The user may type as soon as the field is drawn.
  useLayoutEffect(() => {
    if (isText && choices.length && document.activeElement !== input.current) input.current?.select()
    if (isText && choices.length) input.current?.focus()
  }, [isText])
  const type = (text: string) => {
    setTyped(text)
    if (!wrongWith?.(text)) set(text.trim())
  }
  return (
    <div class="labelled">
      <label for={id} class={hidesLabel ? 'sr' : ''}>
        {label}
      </label>
      {isText ? (
        <input
          ref={input}
          id={id}
          name={name}
          class="field"
          value={typed ?? value}
          autocomplete="off"
          autocapitalize="off"
          spellcheck={false}
          aria-invalid={!!wrong}
          aria-describedby={`${id}-wrong`}
          onInput={(e) => type(e.currentTarget.value)}
          onBlur={() => wrong || setTyped(undefined)}
        />
      ) : (
        <select
          id={id}
          name={name}
          class="field"
          value={value}
          onChange={(e) => (e.currentTarget.value === OTHER ? setTyped(value) : set(e.currentTarget.value))}
        >
          {(choices.some(([v]) => v === value) ? choices : [[value, value] as Choice, ...choices]).map(([v, text]) => (
            <option key={v} value={v}>
              {text}
            </option>
          ))}
          {wrongWith && <option value={OTHER}>Another one…</option>}
        </select>
      )}
      <span id={`${id}-wrong`} class="bad" hidden={!wrong}>
        {wrong}
      </span>
    </div>
  )
}
