/* A rule is changed, and its effect on past data shown, before it is saved. */
import { useState } from 'preact/hooks'
import { mayChange } from '../api/client'
import { Button, Refusal, useTitle } from '../components/button'
import { Warnings } from '../components/validation'
import { count } from '../lib/format'
import { go, path } from '../lib/router'
import { useKeys } from '../lib/shortcuts'
import { keep, kept } from '../lib/store'
import { FileNotice } from '../tasks/file_notice'
import { Effect } from './backtest/backtest_pane'
import type { Range } from './backtest/range_picker'
import { useBacktest } from './backtest/use_backtest'
import { Script, textOf } from './editor/script_editor'
import { useCheck } from './editor/use_script_check'
import { FormEntries } from './forms/form_fields'
import { databaseOf, type Entries, read, valuesIn, write } from './forms/forms'
import { wrongFields } from './invalid_fields'
import { Notify, useRuleWarnings, useUnheard } from './notify_section'
import { Review } from './review_pane'
import { type Source, useDraft } from './use_draft'
import { useValues, Values } from './values/values_section'
import { VarFields } from './values/var_fields'
import { changedLines } from './versions/diff'

export function Edit(source: Source) {
  const { id } = source
  const { base, rule, error, isChanged, changes, setBase, type, put } = useDraft(source)
  const checked = useCheck(rule)
  const values = useValues(rule, base, checked, put)
  const [review, setReview] = useState(false)
  const [range, setRange] = useState<Range>(Number(kept('days')) || 7)
  const [typedName, setName] = useState<string>()
  const [typedDatabase, setDatabase] = useState<string>() // of a new rule whose script names none
  const unheard = useUnheard(checked)
  const hasWrongField = wrongFields.use() > 0
  useTitle(id ? `Edit ${id}` : 'New rule')

  const current = checked?.script === rule?.script ? checked : undefined
  const mistake = current?.errors[0]
  const lacksVars = values.fixed && !!mistake?.message.startsWith('missing value for var')
  const needsDatabase = !id && current?.dbrps?.length === 0
  const database = typedDatabase ?? base?.dbrps.map(({ db, rp }) => `${db}.${rp}`)[0] ?? ''
  const dbrps = needsDatabase ? { dbrps: [databaseOf(database)] } : {}
  const written = rule && !values.fixed ? read(rule.script) : undefined
  const form = written &&
    rule && { ...written, set: (entries: Entries) => put({ ...rule, script: write(written.form, entries, valuesIn(rule.script)) }) }
  const name = typedName ?? (written ? `${written.entries.measurement}_${written.form.id}`.replace(/[^\p{L}\d._-]/gu, '_') : '')
  const warnings = useRuleWarnings(id || name, rule, id ? undefined : form)
  const question =
    mistake || !values.question
      ? undefined
      : { ...values.question, name: (!id && name) || 'new', ...(id ? { task: id, compare: id } : dbrps) }
  const effect = useBacktest(question, range)

  const home = id ? path('tasks', id) : '/new'
  const cancel = () => go(home)
  useKeys({ Escape: () => (review ? setReview(false) : isChanged || cancel()) })
  const save = (
    <Button
      main
      hint="Ctrl s"
      label={id ? 'Review and save' : 'Save'}
      disabled={!isChanged || !!mistake || hasWrongField || review}
      act={() => setReview(true)}
    />
  )
  return (
    <main class="task rules edit">
      <a class="back" href={home}>
        ‹ {id || 'New rule'}
      </a>
      <div class="verdict">
        <div class="name grow">
          <h1>{id || 'New rule'}</h1>
          {id ? (
            <span class="muted">
              {isChanged && base && rule ? `${count(changedLines(base, rule), 'line')} changed, not saved` : 'not changed'}
            </span>
          ) : (
            <label>
              Name <input class="field" value={name} autocomplete="off" onInput={(e) => setName(e.currentTarget.value)} />
            </label>
          )}
          {needsDatabase && (
            <label>
              Database and retention policy{' '}
              <input class="field" value={database} autocomplete="off" onInput={(e) => setDatabase(e.currentTarget.value)} />
            </label>
          )}
        </div>
        {id && <Button label="Versions" act={() => go(`${path('tasks', id)}/versions`)} />}
        {mayChange() && <span class="wide-only">{save}</span>}
      </div>
      <Refusal error={error} />
      <FileNotice id={id} />
      {rule && base && (
        <div class="split flowing">
          <section class="pane" aria-label="Rule">
            <Values of={values} disabled={!!mistake && !values.fixed} />
            {form && <FormEntries {...form} />}
            <VarFields template={base['template-id']} rule={rule} values={values.values} put={put} />
            <Notify checked={checked} {...(form ? { form } : {})} />
            {!review && <Warnings of={warnings} />}
            {mistake && !lacksVars && (
              <p class="say bad-w" role="alert">
                {mistake.line ? `Line ${mistake.line}: ` : ''}
                {textOf(mistake)}
              </p>
            )}
            <Script
              text={rule.script}
              changes={changes}
              set={type}
              mistakes={current ? [...current.errors, ...(current.warnings ?? [])] : []}
              fixed={values.fixed}
            />
          </section>
          {review ? (
            <Review
              id={id}
              name={name}
              more={dbrps}
              unheard={unheard}
              warnings={warnings}
              disabled={!!mistake || hasWrongField}
              base={base}
              rule={rule}
              setBase={setBase}
              setRule={put}
              close={() => setReview(false)}
            />
          ) : (
            <Effect
              of={effect}
              range={range}
              setRange={(to) => {
                if (typeof to === 'number') keep('days', `${to}`)
                setRange(to)
              }}
              limits={values.limits}
              stale={mistake && `the error in ${mistake.line ? `line ${mistake.line}` : 'the script'}`}
              lacksVars={lacksVars}
              hasLimit={!!form}
              value={values.choice}
            />
          )}
        </div>
      )}
      {mayChange() && !review && (
        <div class="acts do">
          {save}
          <Button label="Cancel" act={cancel} />
        </div>
      )}
    </main>
  )
}
