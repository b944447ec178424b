/* A rule is changed, and its effect on past data shown, before it is saved. */
import { useState } from 'preact/hooks'
import { keep, kept } from '../cell'
import { count } from '../format'
import { useKeys } from '../keys'
import { Button, Refusal, useTitle } from '../parts'
import { go, path } from '../route'
import { mayChange } from '../server'
import { useBacktest } from './backtest'
import { useCheck } from './check'
import { changedLines } from './diff'
import { type Source, useDraft } from './draft'
import { Effect } from './effect'
import { FormEntries } from './entries'
import { read } from './forms'
import { Review } from './review'
import { Script } from './script'
import { useValues, Values } from './values'

const DATABASE = 'telegraf.autogen'

export function Edit(source: Source) {
  const { id } = source
  const { base, rule, error, isChanged, changes, setBase, type, put } = useDraft(source)
  const checked = useCheck(rule)
  const values = useValues(rule, base, checked, put)
  const [review, setReview] = useState(false)
  const [days, setDays] = useState(Number(kept('days')) || 7)
  const [typedName, setName] = useState<string>()
  const [database, setDatabase] = useState(DATABASE) // of a new rule whose script names none
  useTitle(id ? `Edit ${id}` : 'New rule')

  const current = checked?.script === rule?.script ? checked : undefined
  const mistake = current?.errors[0]
  const needsDatabase = !id && current?.dbrps?.length === 0
  const [db = '', rp = ''] = database.split(/\.(.*)/s)
  const dbrps = needsDatabase ? { dbrps: [{ db, rp }] } : {}
  const written = rule && !values.fixed ? read(rule.script) : undefined
  const name = typedName ?? (written ? `${written.entries.measurement}_${written.form.id}` : '')
  const question =
    mistake || !values.question
      ? undefined
      : { ...values.question, name: (!id && name) || 'new', ...(id ? { task: id, compare: id } : dbrps) }
  const effect = useBacktest(question, days)

  const home = id ? path('tasks', id) : '/new'
  const cancel = () => go(home)
  useKeys({ Escape: () => (review ? setReview(false) : isChanged || cancel()) })
  const save = (
    <Button
      main
      hint="Ctrl s"
      label={id ? 'Review and save' : 'Save'}
      disabled={!isChanged || !!mistake || review}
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
      {base?.program.startsWith('file ') && (
        <p class="say">
          This task is defined by the {base.program}. The next reload of the server replaces what is saved here: change the file, too.
        </p>
      )}
      {rule && base && (
        <div class="split flowing">
          <section class="pane" aria-label="Rule">
            <Values of={values} disabled={!!mistake} />
            {written && <FormEntries {...written} isNew={!id} script={rule.script} set={(script) => put({ ...rule, script })} />}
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
              base={base}
              rule={rule}
              setBase={setBase}
              setRule={put}
              close={() => setReview(false)}
            />
          ) : (
            <Effect
              of={effect}
              days={days}
              setDays={(n) => {
                keep('days', `${n}`)
                setDays(n)
              }}
              stale={mistake && `the error in ${mistake.line ? `line ${mistake.line}` : 'the script'}`}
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
