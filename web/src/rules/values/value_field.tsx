/* A number or a duration, with a button on each side. */
import { useState } from 'preact/hooks'
import { useWrong } from '../invalid_fields'
import { labelOf, plain, readValue, stepped, type Value } from './rule_values'

const TYPES = { int: 'a whole number', float: 'a number', duration: 'a duration such as 5m or 1h' }

export function ValueField({
  v,
  saved,
  on,
  pick,
  set,
  disabled
}: {
  v: Value
  saved: string | undefined
  on: boolean
  pick: () => void
  set: (text: string) => void
  disabled?: boolean
}) {
  const [typed, setTyped] = useState<string>() // while it is no such value
  const { label, unit } = labelOf(v)
  const name = v.name || !v.level ? label : `${v.level}: ${label}`
  const take = (text: string) => {
    const value = readValue(v.type, text)
    setTyped(value === undefined || value !== text ? text : undefined)
    if (value !== undefined) set(value)
  }
  const step = (by: number) => {
    setTyped(undefined)
    pick()
    set(stepped(v, by, saved))
  }
  const wrong = typed !== undefined && readValue(v.type, typed) === undefined
  useWrong(wrong)
  const id = `value-${v.name ?? `${v.line}-${v.column}`}`
  return (
    <div class={on ? 'value on' : 'value'}>
      <label for={id}>{name}</label>
      <span class="stepper">
        <button type="button" aria-label={`${name}: less`} disabled={disabled} onClick={() => step(-1)}>
          −
        </button>
        <input
          id={id}
          value={typed ?? plain(v.text)}
          disabled={disabled}
          inputMode={v.type === 'duration' ? 'text' : 'decimal'}
          autocomplete="off"
          aria-invalid={wrong}
          aria-describedby={`${id}-more`}
          onFocus={pick}
          onInput={(e) => take(e.currentTarget.value)}
          onBlur={() => wrong || setTyped(undefined)}
          onKeyDown={(e) => {
            const by = { ArrowUp: 1, ArrowDown: -1 }[e.key]
            if (!by) return
            e.preventDefault()
            step(by)
          }}
        />
        <button type="button" aria-label={`${name}: more`} disabled={disabled} onClick={() => step(1)}>
          +
        </button>
      </span>
      <span id={`${id}-more`} class={wrong ? 'bad' : 'muted'}>
        {wrong ? `This must be ${TYPES[v.type]}.` : `${unit}${saved !== undefined && saved !== v.text ? ` saved: ${plain(saved)}` : ''}`}
      </span>
    </div>
  )
}
