/* The field "Match" of a new silence. It takes the same text as the filter of the list of alerts. */

import { Button } from '../components/button'

/* If the user came from certain alerts, `alertNames` describes them, and an empty filter means only those. `widerTerm` is offered for a
 * single alert that has a subject. A phone shows the text field only when `isExpanded`. */
export function TermsField({
  filter,
  onChange,
  alertNames,
  widerTerm,
  isExpanded,
  onExpand
}: {
  filter: string
  onChange: (filter: string) => void
  alertNames: string
  widerTerm: string
  isExpanded: boolean
  onExpand: () => void
}) {
  return (
    <div class="form-row">
      <label for="where">Match</label>
      <div>
        {alertNames && (
          <div class="group choices">
            <Button label={`only ${alertNames}`} pressed={!filter.trim()} onClick={() => onChange('')} />
            {widerTerm && <Button label={`all with ${widerTerm}`} pressed={filter === widerTerm} onClick={() => onChange(widerTerm)} />}
            {!isExpanded && <Button label="other…" onClick={onExpand} />}
          </div>
        )}
        <div hidden={!isExpanded}>
          <input
            id="where"
            class="field mono"
            value={filter}
            placeholder={`${alertNames && 'or a filter: '}host=db-* team=shop`}
            autocapitalize="off"
            spellcheck={false}
            onInput={(event) => onChange(event.currentTarget.value)}
          />
          <p class="muted">
            As in the list of alerts: <span class="mono">*</span> stands for any text, <span class="mono">!=</span> is “all but”, and{' '}
            <span class="mono">=~</span> takes a regular expression.
          </p>
        </div>
      </div>
    </div>
  )
}
