/* The field "Match" of a new silence. Each term becomes a chip that can be removed. */

import { useState } from 'preact/hooks'
import { Button } from '../components/button'
import { parseTerm } from './conditions'
import { formatTerm, type Term } from './terms'

/* For a single alert, buttons choose `alertTerms`, or `widerTerm` if it has a subject. A phone shows the full editor only when `isExpanded`. */
export function TermsField({
  terms,
  onChange,
  alertName,
  alertTerms,
  widerTerm,
  isExpanded,
  onExpand
}: {
  terms: Term[]
  onChange: (otherTerms: Term[]) => void
  alertName: string // It is empty unless the user came from a single alert.
  alertTerms: Term[]
  widerTerm: Term | undefined
  isExpanded: boolean
  onExpand: () => void
}) {
  const [text, setText] = useState('')
  const addEnteredTerm = () => {
    const term = parseTerm(text) ?? (text.trim() ? ({ name: 'event', op: '=', value: `*${text.trim()}*` } as Term) : undefined)
    if (term) onChange([...terms, term])
    setText('')
  }
  const isSelected = (otherTerms: Term[]) => otherTerms.map(formatTerm).join() === terms.map(formatTerm).join()
  return (
    <div class="form-row">
      <label for="where">Match</label>
      <div>
        {alertName && (
          <div class="group choices">
            <Button label={`only ${alertName}`} pressed={isSelected(alertTerms)} onClick={() => onChange(alertTerms)} />
            {widerTerm && (
              <Button label={`all with ${formatTerm(widerTerm)}`} pressed={isSelected([widerTerm])} onClick={() => onChange([widerTerm])} />
            )}
            {!isExpanded && <Button label="other…" onClick={onExpand} />}
          </div>
        )}
        <div class="field chip-input" hidden={!isExpanded}>
          {terms.map((term) => (
            <button
              key={formatTerm(term)}
              type="button"
              class="chip"
              aria-label={`without ${formatTerm(term)}`}
              onClick={() => onChange(terms.filter((other) => other !== term))}
            >
              {formatTerm(term)} <span aria-hidden="true">×</span>
            </button>
          ))}
          <input
            id="where"
            value={text}
            placeholder="tag=pattern, topic=, event="
            onInput={(event) => setText(event.currentTarget.value)}
            onBlur={addEnteredTerm}
            onKeyDown={(event) => {
              if (event.key === 'Enter' && !event.ctrlKey) {
                event.preventDefault()
                addEnteredTerm()
              } else if (event.key === 'Backspace' && !text) onChange(terms.slice(0, -1))
            }}
          />
        </div>
        <p class="muted" hidden={!isExpanded}>
          <span class="mono">*</span> and <span class="mono">?</span> stand for any text; <span class="mono">!=</span> is “all but”,{' '}
          <span class="mono">=~</span> a regular expression.
        </p>
      </div>
    </div>
  )
}
