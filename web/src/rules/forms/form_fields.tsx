/* The entries of a form, with the names and values of the data that arrive. */

import { useAnswer } from '../../api/client'
import type { Responses, Schemas } from '../../api/types'
import { NoData } from '../../app/onboarding'
import { list } from '../../cluster/member_names'
import { Button } from '../../components/button'
import { Warning } from '../../components/validation'
import { choicesOf, Pick } from './combo_field'
import { fit, type Measurement, measurementsOf, mixedTags, numbersOf, valuesOfTag, withDigits } from './fit_to_data'
import { databaseOf, type Entries, type Entry, type Form, listOf, wrongWith, wrongWithName } from './forms'
import { type Filter, readFilters, writeFilters, wrongWithValue } from './tag_filters'

const HOUR = 3_600_000

/* `all`: nothing while it is not known. Of a measurement that has not arrived here, InfluxDB may know the fields and tags. */
function useData({ database = '', measurement = '' }: Entries) {
  const { db, rp } = databaseOf(database)
  const schema = useAnswer<Schemas['InputSchema']>('/input/schema').value
  const all = schema && measurementsOf(schema)
  const arrived = all?.find((m) => m.database === database && m.name === measurement)
  const isCut = arrived?.tags.some((t) => t.count > t.values.length)
  const whole = useAnswer<Schemas['InputSchema']>(isCut ? `/input/schema?${new URLSearchParams({ db, rp, measurement })}` : '').value
  const past = useAnswer<Responses['listData']>(all && !arrived ? `/data?${new URLSearchParams({ db, measurement })}` : '', '', HOUR).value
  const tags = (past?.tags ?? []).map((name) => ({ name, count: 1, values: [] }))
  const stored = past?.fields?.length ? ({ database, name: measurement, series: 0, fields: past.fields, tags } as Measurement) : undefined
  return { all, m: measurementsOf(whole)[0] ?? arrived ?? stored }
}

function Filters({ filters, m, set }: { filters: Filter[]; m: Measurement | undefined; set: (filters: Filter[]) => void }) {
  const tags = m?.tags.map((t) => t.name) ?? []
  const of = (tag: string): Filter => ({ tag, op: '==', value: valuesOfTag(m, tag)[0] ?? '' })
  const change = (i: number, to: Filter) => set(filters.with(i, to))
  return (
    <fieldset class="whole">
      <legend>Only where</legend>
      {filters.map((f, i) => (
        <div key={i} class="filter">
          <Pick
            name="filter-tag"
            label={`Tag of filter ${i + 1}`}
            hidesLabel
            value={f.tag}
            choices={choicesOf(tags)}
            wrongWith={wrongWithName}
            set={(tag) => change(i, { ...of(tag), op: f.op })}
          />
          <Pick
            name="filter-op"
            label={`Comparison of filter ${i + 1}`}
            hidesLabel
            value={f.op}
            choices={[
              ['==', 'is'],
              ['!=', 'is not']
            ]}
            set={(op) => change(i, { ...f, op: op as Filter['op'] })}
          />
          <Pick
            name="filter-value"
            label={`Value of filter ${i + 1}`}
            hidesLabel
            value={f.value}
            choices={choicesOf(valuesOfTag(m, f.tag))}
            wrongWith={wrongWithValue}
            set={(value) => change(i, { ...f, value })}
          />
          <button type="button" class="b" aria-label={`Remove filter ${i + 1}`} onClick={() => set(filters.toSpliced(i, 1))}>
            ×
          </button>
        </div>
      ))}
      <Button
        label="Add a filter"
        act={() => set([...filters, of(tags.find((t) => !filters.some((f) => f.tag === t)) ?? tags[0] ?? 'host')])}
      />
    </fieldset>
  )
}

function Groups({ label, chosen, m, set }: { label: string; chosen: string[]; m: Measurement; set: (tags: string[]) => void }) {
  return (
    <fieldset class="whole tags">
      <legend>{label}</legend>
      {[...new Set([...m.tags.map((t) => t.name), ...chosen])].map((tag) => (
        <label key={tag}>
          <input
            type="checkbox"
            name={`by-${tag}`}
            checked={chosen.includes(tag)}
            onChange={(e) => set(e.currentTarget.checked ? [...chosen, tag] : chosen.filter((t) => t !== tag))}
          />{' '}
          {tag}
        </label>
      ))}
    </fieldset>
  )
}

function Doubts({ form, entries, all, m, set }: Props & { all: Measurement[]; m: Measurement | undefined }) {
  if (!m)
    return (
      <Warning>
        <div>
          {all.length ? (
            `No point of ${entries.measurement} has arrived in ${entries.database}. The rule cannot alert until one does.`
          ) : (
            <NoData />
          )}
        </div>
      </Warning>
    )
  const fields = form.entries.filter((e) => e.kind === 'field').map((e) => entries[e.name] ?? '')
  const lacking = fields.filter((f) => !numbersOf(m).includes(f))
  const [mixed] = mixedTags(form, entries, m)
  return (
    <>
      {lacking.length > 0 && (
        <Warning>
          <span>{`${m.name} has no field ${list(lacking)} with numbers. The rule cannot alert.`}</span>
        </Warning>
      )}
      {mixed && (
        <Warning>
          <span>{`Several series share one alert: they differ in ${mixed}. Their values alternate, so the alert can flap or never begin.`}</span>
          <Button label={`An alert for each ${mixed}`} act={() => set({ ...entries, tags: [...listOf(entries.tags), mixed].join(', ') })} />
        </Warning>
      )}
    </>
  )
}

interface Props {
  form: Form
  entries: Entries
  set: (entries: Entries) => void
}

export function FormEntries({ form, entries, set }: Props) {
  const { all, m } = useData(entries)
  const here = all?.filter((o) => o.database === entries.database) ?? []
  const known: Partial<Record<Entry['kind'], string[]>> = {
    database: all?.map((o) => o.database) ?? [],
    measurement: here.map((o) => o.name),
    field: m ? numbersOf(m) : [],
    tag: m?.tags.map((t) => t.name) ?? [],
    value: valuesOfTag(m, entries.tag).filter((v) => !wrongWithName(v))
  }
  const take = (e: Entry, text: string) => {
    const next = { ...entries, [e.name]: text }
    const inDatabase = all?.filter((o) => o.database === next.database) ?? []
    const other = inDatabase.find((o) => o.name === next.measurement) ?? (e.kind === 'database' ? inDatabase[0] : undefined)
    if (e.kind === 'database' || e.kind === 'measurement') return set(other ? fit(form, next, other) : next)
    if (e.kind === 'tag') next.is = valuesOfTag(m, text).find((v) => !wrongWithName(v)) ?? next.is ?? ''
    set(withDigits(next, m))
  }
  const control = (e: Entry) => {
    const value = entries[e.name] ?? ''
    if (e.kind === 'receiver') return null
    if (e.kind === 'filter') return <Filters key={e.name} filters={readFilters(value)} m={m} set={(to) => take(e, writeFilters(to))} />
    if (e.kind === 'tags' && m)
      return <Groups key={e.name} label={e.label} chosen={listOf(value)} m={m} set={(to) => take(e, to.join(', '))} />
    const choices = e.choices
      ? { choices: e.choices }
      : { choices: choicesOf(known[e.kind] ?? []), wrongWith: (t: string) => wrongWith(e, t) }
    return <Pick key={e.name} name={e.name} label={e.label} value={value} {...choices} set={(text) => take(e, text)} />
  }
  return (
    <>
      <div class="pad entries">
        <h2>{form.title}</h2>
        {form.entries.map(control)}
      </div>
      {all && <Doubts form={form} entries={entries} all={all} m={m} set={set} />}
    </>
  )
}
