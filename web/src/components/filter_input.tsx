/* The field that filters a list. It keeps its text in the URL's parameter `filter`. */

import { useRef } from 'preact/hooks'
import { navigate, withQuery } from '../lib/router'
import { useShortcuts } from '../lib/shortcuts'

export function FilterInput({ value, hint = '' }: { value: string; hint?: string }) {
  const field = useRef<HTMLInputElement>(null)
  useShortcuts({ f: () => field.current?.focus() })
  return (
    <label class="field filter-input">
      <input
        ref={field}
        aria-label="Filter"
        placeholder={`Filter${hint}`}
        value={value}
        onInput={(event) => navigate(withQuery({ filter: event.currentTarget.value, page: '' }), { replace: true })}
        onKeyDown={(event) => event.key === 'Escape' && event.currentTarget.blur()}
      />
      <kbd>f</kbd>
    </label>
  )
}
