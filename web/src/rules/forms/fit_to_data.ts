/* Fits the entries of a form to the data that arrive. */

import type { Item, Schemas } from '../../api/types'
import { getInitialEntries, listGroupTags, splitList, validateName } from './entries'
import type { FormEntries, RuleForm } from './forms'
import { formatFilters, parseFilters, type TagFilter, validateTagValue } from './tag_filters'

type Schema = Schemas['InputSchema']
type Policy = Item<Item<Schema['databases']>['policies']>
/* `subjectTag` is the first of its tags that says what an alert is about, such as `host` or `instance`. */
export type Measurement = Pick<Item<Policy['measurements']>, 'name' | 'series' | 'fields' | 'tags'> & {
  database: string
  subjectTag?: string | undefined
}

/* Returns whether a form can put this name into a script. */
const isUsableInScript = ({ name }: { name: string }): boolean => !validateName(name)

/* Leaves out the names that a form cannot put into a script, such as those with quotes. */
export const listMeasurements = (schema: Schema | undefined): Measurement[] =>
  (schema?.databases ?? []).filter(isUsableInScript).flatMap((db) =>
    db.policies.filter(isUsableInScript).flatMap((rp) =>
      rp.measurements.filter(isUsableInScript).map((measurement) => ({
        ...measurement,
        database: `${db.name}.${rp.name}`,
        subjectTag: schema?.['subject-tags']?.find((name) => measurement.tags.some((t) => t.name === name)),
        fields: measurement.fields.filter(isUsableInScript),
        tags: measurement.tags.filter(isUsableInScript).map((t) => ({ ...t, values: t.values.filter((v) => !validateTagValue(v)) }))
      }))
    )
  )

export const listNumericFields = (measurement: Measurement): string[] => [
  ...new Set(measurement.fields.filter((f) => f.type === 'float' || f.type === 'integer').map((f) => f.name))
]
export const listTagValues = (measurement: Measurement | undefined, tag = ''): string[] =>
  measurement?.tags.find((t) => t.name === tag)?.values ?? []

/* The data do not say what is a counter, so it is recognized by its name: by the conventions of Prometheus, and for Telegraf's usual
 * inputs. In those inputs, a field such as `inodes_total` is a size. */
const PROMETHEUS_COUNTER = /_(total|sum|bucket|(seconds|bytes)_count)$/
const TELEGRAF_COUNTERS = new Map([
  ['cpu', /^time_/],
  ['disk', /^$/],
  ['diskio', /^(?!iops_in_progress|io_(util|await|svctm))/],
  ['kernel', /^(context_switches|interrupts|processes_forked)$/],
  ['mem', /^$/],
  ['net', /^(bytes|packets|err|drop)_/],
  ['swap', /^(in|out)$/]
])

/* Returns whether a field only rises, so that it exceeds any limit sooner or later. */
export const isCounter = (measurement: string, field: string): boolean =>
  TELEGRAF_COUNTERS.get(measurement)?.test(field) ??
  (field === 'counter' || PROMETHEUS_COUNTER.test(field === 'value' ? measurement : field))

/* Rates how well a field suits the limits of a form. It is 0 for a field that must not be proposed. The limits of most forms are high
 * percentages, so the best field says in percent how much of something is in use. */
function rateField(form: RuleForm, measurement: Measurement, field: string): number {
  if (!form.needs) return 1
  if (isCounter(measurement.name, field)) return 0
  const name = field === 'value' ? measurement.name : field
  if (field === 'used_percent' || field === 'usage_user') return 4
  if (/percent|pct|^usage_/.test(name)) return /idle|free|avail/.test(name) ? 2 : 3
  return form.needs === 'percent' ? 0 : 1
}

/* Returns the numeric fields, with those first that suit the form best. */
const rankFields = (form: RuleForm, measurement: Measurement): string[] =>
  listNumericFields(measurement).sort((a, b) => rateField(form, measurement, b) - rateField(form, measurement, a))

/* Returns the tags whose values would be mixed in one alert, because the rule neither groups nor filters by them. A tag with several
 * values may be harmless: a disk's device follows from its host and path. So tags are returned only if the measurement has more series
 * than the rule can have groups. */
export function findMixedTags(form: RuleForm, entries: FormEntries, measurement: Measurement): string[] {
  const equalityFilters = parseFilters(entries.filter).filter((filter) => filter.op === '==')
  const isFixed = (tag: string) =>
    listGroupTags(entries).includes(tag) || equalityFilters.filter((filter) => filter.tag === tag).length === 1
  const possibleGroupCount = measurement.tags.reduce((n, t) => n * (isFixed(t.name) ? t.count : 1), 1)
  if (form.combinesSeries || measurement.series <= possibleGroupCount) return []
  return measurement.tags
    .filter((t) => t.count > 1 && !isFixed(t.name))
    .sort((a, b) => b.count - a.count || (a.name < b.name ? 1 : -1))
    .map((t) => t.name)
}

/* Telegraf reports a series for each core and one for their total. This filter selects the total. */
const ALL_CORES: TagFilter = { tag: 'cpu', op: '==', value: 'cpu-total' }

/* Adapts the entries to a measurement. Fields, tags and filters that exist in it are kept, and the others are replaced or dropped. */
export function fitToMeasurement(form: RuleForm, entries: FormEntries, measurement: Measurement): FormEntries {
  const fitted: FormEntries = { ...entries, database: measurement.database, measurement: measurement.name }
  const tags = measurement.tags.map((t) => t.name)
  let unusedFields = rankFields(form, measurement)
  for (const { name } of form.fields.filter((field) => field.kind === 'field')) {
    fitted[name] = unusedFields.find((f) => f === fitted[name]) ?? unusedFields[0] ?? fitted[name] ?? ''
    unusedFields = unusedFields.filter((f) => f !== fitted[name])
  }
  const groups = splitList(entries.tags).filter((t) => tags.includes(t))
  fitted.tags = (groups.length ? groups : tags.filter((t) => t === measurement.subjectTag)).join(', ')
  const matchesKnownValue = (filter: TagFilter) => listTagValues(measurement, filter.tag).includes(filter.value)
  const filters = parseFilters(entries.filter).filter(matchesKnownValue)
  fitted.filter = formatFilters(
    matchesKnownValue(ALL_CORES) && !filters.some((filter) => filter.tag === ALL_CORES.tag) ? [...filters, ALL_CORES] : filters
  )
  if (fitted.tag !== undefined && !tags.includes(fitted.tag)) {
    fitted.tag = tags.find((t) => !splitList(fitted.tags).includes(t)) ?? fitted.tag
    fitted.is = listTagValues(measurement, fitted.tag).find((name) => isUsableInScript({ name })) ?? fitted.is ?? ''
  }
  for (
    let mixed = findMixedTags(form, fitted, measurement);
    mixed[0] && !mixed[0].includes(',');
    mixed = findMixedTags(form, fitted, measurement)
  )
    fitted.tags = [...splitList(fitted.tags), mixed[0]].join(', ')
  return fitted
}

/* Returns the entries for a new rule. They use the measurement that is most like the form's example and suits its limits, and among equals
 * the largest. With `wanted`, they use the measurement and field that it names, even if those have not arrived. */
export function proposeEntries(form: RuleForm, all: Measurement[], wanted?: FormEntries): FormEntries {
  const initial = { ...getInitialEntries(form), ...wanted }
  const rate = (measurement: Measurement): number =>
    Math.max(0, ...listNumericFields(measurement).map((field) => rateField(form, measurement, field)))
  const hasField = (measurement: Measurement): boolean => listNumericFields(measurement).includes(initial.field ?? '')
  const scoreSimilarity = (measurement: Measurement): number =>
    (measurement.name === initial.measurement ? 32 : 0) +
    (hasField(measurement) ? 16 : 0) +
    2 * rate(measurement) +
    (measurement.database === initial.database ? 1 : 0)
  const [measurement] = all
    .filter((candidate) => (wanted ? candidate.name === wanted.measurement && hasField(candidate) : !form.needs || rate(candidate) > 0))
    .sort((a, b) => scoreSimilarity(b) - scoreSimilarity(a) || b.series - a.series)
  return measurement ? fitToMeasurement(form, initial, measurement) : initial
}
