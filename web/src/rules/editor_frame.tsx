/* The frame around the fields of a rule: its name, the buttons that save it, and beside the fields the backtest or the review. */

import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { mayChange } from '../api/session'
import { ErrorBanner } from '../components/banners'
import { Button } from '../components/button'
import { useFetchOnce } from '../components/form'
import { useTitle } from '../components/page_title'
import { Warning, Warnings } from '../components/validation'
import { pluralize } from '../lib/format'
import { buildPath, navigate } from '../lib/router'
import { useShortcuts } from '../lib/shortcuts'
import { useDebounced } from '../lib/use_debounced'
import { FileNotice } from '../tasks/file_notice'
import { invalidFieldCount } from './invalid_fields'
import { type Review, ReviewPane } from './review_pane'
import type { RuleDraft } from './use_draft'
import { countChangedLines } from './versions/diff'

/* Returns whether a task has this ID. An ID has no character that is special in a pattern. */
function useIsNameTaken(id: string): boolean {
  const pattern = useDebounced(id)
  const path = pattern && `/tasks?${new URLSearchParams({ pattern, fields: 'status' })}`
  return !!useFetchOnce<{ tasks: { id: string }[] }>(path).value?.tasks.some((task) => task.id === id)
}

export function EditorFrame({
  id,
  draft,
  review,
  isValid,
  nameFields,
  children,
  belowWarnings,
  backtestPane
}: {
  id: string // It is empty for a new rule.
  draft: RuleDraft
  review: Review
  isValid: boolean
  nameFields: ComponentChildren // Only a new rule shows them.
  children: ComponentChildren
  belowWarnings: ComponentChildren
  backtestPane: ComponentChildren
}) {
  const { base, rule, error, isChanged, setBase, replaceRule } = draft
  const [isReviewing, setReviewing] = useState(false)
  const isNameTaken = useIsNameTaken(id ? '' : review.name)
  const canSave = invalidFieldCount.use() === 0 && isValid && !isNameTaken
  const lacksHandler = !!id && !isChanged && !!review.newHandler // Somebody has deleted it, or a rule file has set the label.
  const backUrl = id ? buildPath('rules', id) : '/new'
  const cancel = () => navigate(backUrl)
  const openVersions = () => {
    draft.park()
    navigate(buildPath('rules', id, 'versions'))
  }
  useTitle(id ? `Edit ${id}` : 'New rule')
  useShortcuts({ Escape: () => (isReviewing ? setReviewing(false) : isChanged || cancel()) })
  const saveButton = (
    <Button
      primary
      shortcut="Ctrl s"
      label={id ? 'Review and save' : 'Save'}
      disabled={!(isChanged || lacksHandler) || !canSave || isReviewing}
      onClick={() => setReviewing(true)}
    />
  )
  return (
    <main class="task rules edit">
      <a class="back-link" href={backUrl}>
        ‹ {id || 'New rule'}
      </a>
      <div class="screen-header">
        <div class="rule-name grow">
          <h1>{id || 'New rule'}</h1>
          {id ? (
            <span class="muted">
              {isChanged && base && rule ? `${pluralize(countChangedLines(base, rule), 'line')} changed, not saved` : 'not changed'}
            </span>
          ) : (
            nameFields
          )}
          {isNameTaken && (
            <span class="error-text" role="alert">
              There is a rule {review.name} already. Choose another name.
            </span>
          )}
          {!id && isReviewing && !review.name && (
            <span class="error-text" role="alert">
              Enter a name with a letter or a digit.
            </span>
          )}
        </div>
        {id && <Button label="Versions" onClick={openVersions} />}
        {mayChange() && <span class="wide-only">{saveButton}</span>}
      </div>
      <ErrorBanner error={error} />
      <FileNotice id={id} />
      {lacksHandler && (
        <Warning>
          <span>
            <b>This rule does not page who is on call,</b> because the handler for its schedule is missing. Saving adds it.
          </span>
        </Warning>
      )}
      {rule && base && (
        <div class="split scrolling-panes">
          <section class="pane" aria-label="Rule">
            {children}
            {!isReviewing && <Warnings findings={review.warnings} />}
            {belowWarnings}
          </section>
          {isReviewing ? (
            <ReviewPane
              {...review}
              id={id}
              disabled={!canSave}
              base={base}
              rule={rule}
              setBase={setBase}
              setRule={replaceRule}
              onClose={() => setReviewing(false)}
            />
          ) : (
            backtestPane
          )}
        </div>
      )}
      {mayChange() && !isReviewing && (
        <div class="actions action-bar">
          {saveButton}
          <Button label="Cancel" onClick={cancel} />
        </div>
      )}
    </main>
  )
}

export const NameField = ({ label, value, onChange }: { label: string; value: string; onChange: (value: string) => void }) => (
  <label>
    {label} <input class="field" value={value} autocomplete="off" onInput={(event) => onChange(event.currentTarget.value)} />
  </label>
)
