/* The screen on which a rule is created or edited. A backtest beside the fields shows the effect of each change before it is saved. */

import { useState } from 'preact/hooks'
import { mayChange } from '../api/session'
import { ErrorBanner } from '../components/banners'
import { Button } from '../components/button'
import { useTitle } from '../components/page_title'
import { Warnings } from '../components/validation'
import { pluralize } from '../lib/format'
import { buildPath, navigate } from '../lib/router'
import { useShortcuts } from '../lib/shortcuts'
import { readStorage, writeStorage } from '../lib/storage'
import { FileNotice } from '../tasks/file_notice'
import { BacktestPane } from './backtest/backtest_pane'
import type { TimeRange } from './backtest/range_picker'
import { useBacktest } from './backtest/use_backtest'
import { formatScriptError, ScriptEditor } from './editor/script_editor'
import { useScriptCheck } from './editor/use_script_check'
import { parseDatabase } from './forms/entries'
import { RuleFormFields } from './forms/form_fields'
import { generateScript, readVarValues, recognizeForm } from './forms/form_script'
import type { FormEntries } from './forms/forms'
import { invalidFieldCount } from './invalid_fields'
import { NotifySection, useUnhandledTopic, useWarningsAndAddRoutingTags } from './notify_section'
import { ReviewPane } from './review_pane'
import { type RuleSource, useDraft } from './use_draft'
import { useRuleValues, ValuesFields } from './values/values_section'
import { VarFields } from './values/var_fields'
import { countChangedLines } from './versions/diff'

export function EditRuleScreen(source: RuleSource) {
  const { id } = source
  const { base, rule, error, isChanged, externalEditCount, setBase, setScript, replaceRule } = useDraft(source)
  const checked = useScriptCheck(rule)
  const values = useRuleValues(rule, base, checked, replaceRule)
  const [isReviewing, setReviewing] = useState(false)
  const [range, setRange] = useState<TimeRange>(Number(readStorage('days')) || 7)
  const [enteredName, setEnteredName] = useState<string>()
  const [enteredDatabase, setEnteredDatabase] = useState<string>() // A new rule needs this if its script names no database.
  const unhandledTopic = useUnhandledTopic(checked)
  const hasInvalidField = invalidFieldCount.use() > 0
  useTitle(id ? `Edit ${id}` : 'New rule')

  const currentCheck = checked?.script === rule?.script ? checked : undefined
  const scriptError = currentCheck?.errors[0]
  const lacksVars = values.isFromTemplate && !!currentCheck?.['lacks-vars']
  const needsDatabase = !id && currentCheck?.dbrps?.length === 0
  const database = enteredDatabase ?? base?.dbrps.map(({ db, rp }) => `${db}.${rp}`)[0] ?? ''
  const dbrps = needsDatabase ? { dbrps: [parseDatabase(database)] } : {}
  const parsedForm = rule && !values.isFromTemplate ? recognizeForm(rule.script) : undefined
  const form = parsedForm &&
    rule && {
      ...parsedForm,
      onChange: (entries: FormEntries) =>
        replaceRule({ ...rule, script: generateScript(parsedForm.form, entries, readVarValues(rule.script)) })
    }
  const name = enteredName ?? (parsedForm ? `${parsedForm.entries.measurement}_${parsedForm.form.id}`.replace(/[^\p{L}\d._-]/gu, '_') : '')
  const warnings = useWarningsAndAddRoutingTags(id || name, rule, id ? undefined : form)
  const parameters =
    scriptError || !values.backtestParameters
      ? undefined
      : { ...values.backtestParameters, name: (!id && name) || 'new', ...(id ? { task: id, compare: id } : dbrps) }
  const backtest = useBacktest(parameters, range)

  const backUrl = id ? buildPath('tasks', id) : '/new'
  const cancel = () => navigate(backUrl)
  useShortcuts({ Escape: () => (isReviewing ? setReviewing(false) : isChanged || cancel()) })
  const saveButton = (
    <Button
      primary
      shortcut="Ctrl s"
      label={id ? 'Review and save' : 'Save'}
      disabled={!isChanged || !!scriptError || hasInvalidField || isReviewing}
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
            <label>
              Name <input class="field" value={name} autocomplete="off" onInput={(event) => setEnteredName(event.currentTarget.value)} />
            </label>
          )}
          {needsDatabase && (
            <label>
              Database and retention policy{' '}
              <input class="field" value={database} autocomplete="off" onInput={(event) => setEnteredDatabase(event.currentTarget.value)} />
            </label>
          )}
        </div>
        {id && <Button label="Versions" onClick={() => navigate(`${buildPath('tasks', id)}/versions`)} />}
        {mayChange() && <span class="wide-only">{saveButton}</span>}
      </div>
      <ErrorBanner error={error} />
      <FileNotice id={id} />
      {rule && base && (
        <div class="split scrolling-panes">
          <section class="pane" aria-label="Rule">
            <ValuesFields state={values} disabled={!!scriptError && !values.isFromTemplate} />
            {form && <RuleFormFields {...form} />}
            <VarFields template={base['template-id']} rule={rule} values={values.values} replaceRule={replaceRule} />
            <NotifySection checked={checked} {...(form ? { form } : {})} />
            {!isReviewing && <Warnings findings={warnings} />}
            {scriptError && !lacksVars && (
              <p class="banner banner-error" role="alert">
                {scriptError.line ? `Line ${scriptError.line}: ` : ''}
                {formatScriptError(scriptError)}
              </p>
            )}
            <ScriptEditor
              text={rule.script}
              externalEditCount={externalEditCount}
              onChange={setScript}
              errors={currentCheck ? [...currentCheck.errors, ...(currentCheck.warnings ?? [])] : []}
              readOnly={values.isFromTemplate}
            />
          </section>
          {isReviewing ? (
            <ReviewPane
              id={id}
              name={name}
              extraProperties={dbrps}
              unhandledTopic={unhandledTopic}
              warnings={warnings}
              disabled={!!scriptError || hasInvalidField}
              base={base}
              rule={rule}
              setBase={setBase}
              setRule={replaceRule}
              onClose={() => setReviewing(false)}
            />
          ) : (
            <BacktestPane
              backtest={backtest}
              range={range}
              setRange={(to) => {
                if (typeof to === 'number') writeStorage('days', `${to}`)
                setRange(to)
              }}
              limits={values.limits}
              staleReason={scriptError && `the error in ${scriptError.line ? `line ${scriptError.line}` : 'the script'}`}
              lacksVars={lacksVars}
              hasLimit={!!form}
              variedValue={values.variedValue}
            />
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
