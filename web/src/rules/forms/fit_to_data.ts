/* Fits the entries of a form to the data that arrive. */

import type { Item, Schemas } from '../../api/types'
import { getInitialEntries, listGroupTags, splitList, validateName } from './entries'
import type { FormEntries, RuleForm } from './forms'
import { formatFilters, parseFilters, type TagFilter, validateTagValue } from './tag_filters'

type Schema = Schemas['InputSchema']
type Policy = Item<Item<Schema['databases']>['policies']>
export type Measurement = Pick<Item<Policy['measurements']>, 'name' | 'series' | 'fields' | 'tags'> & { database: string }

/* Returns whether a form can put this name into a script. */
const isWritable = ({ name }: { name: string }): boolean => !validateName(name)

/* Leaves out the names that a form cannot put into a script, such as those with quotes. */
export const listMeasurements = (schema: Schema | undefined): Measurement[] =>
  (schema?.databases ?? []).filter(isWritable).flatMap((db) =>
    db.policies.filter(isWritable).flatMap((rp) =>
      rp.measurements.filter(isWritable).map((measurement) => ({
        ...measurement,
        database: `${db.name}.${rp.name}`,
        fields: measurement.fields.filter(isWritable),
        tags: measurement.tags.filter(isWritable).map((t) => ({ ...t, values: t.values.filter((v) => !validateTagValue(v)) }))
      }))
    )
  )

export const listNumericFields = (measurement: Measurement): string[] => [
  ...new Set(measurement.fields.filter((f) => f.type === 'float' || f.type === 'integer').map((f) => f.name))
]
export const listTagValues = (measurement: Measurement | undefined, tag = ''): string[] =>
  measurement?.tags.find((t) => t.name === tag)?.values ?? []

/* Returns the tags in which the series of one group differ, or none if each group can be a single series. A tag such as a disk's device
 * follows from other tags, so having several values proves nothing. The proof is that there are more series than possible groups. */
export function findMixedTags(form: RuleForm, entries: FormEntries, measurement: Measurement): string[] {
  const equal = parseFilters(entries.filter).filter((filter) => filter.op === '==')
  const isFixed = (tag: string) => listGroupTags(entries).includes(tag) || equal.filter((filter) => filter.tag === tag).length === 1
  const combinations = measurement.tags.reduce((n, t) => n * (isFixed(t.name) ? t.count : 1), 1)
  if (form.combinesSeries || measurement.series <= combinations) return []
  return measurement.tags
    .filter((t) => t.count > 1 && !isFixed(t.name))
    .sort((a, b) => b.count - a.count || (a.name < b.name ? 1 : -1))
    .map((t) => t.name)
}

/* Makes the message of a legacy form round the field if it is a float. */
export function withDigits(entries: FormEntries, measurement: Measurement | undefined): FormEntries {
  const type = measurement?.fields.find((f) => f.name === entries.field)?.type
  return type ? { ...entries, digits: type === 'float' ? ' | printf "%.1f"' : '' } : entries
}

/* Telegraf reports each core, and their sum. */
const ALL_CORES: TagFilter = { tag: 'cpu', op: '==', value: 'cpu-total' }

/* Keeps the entries that the measurement has, and replaces the others. */
export function fitToMeasurement(form: RuleForm, entries: FormEntries, measurement: Measurement): FormEntries {
  const next: FormEntries = { ...entries, database: measurement.database, measurement: measurement.name }
  const tags = measurement.tags.map((t) => t.name)
  let unused = listNumericFields(measurement)
  for (const { name } of form.fields.filter((field) => field.kind === 'field')) {
    next[name] = unused.find((f) => f === next[name]) ?? unused[0] ?? next[name] ?? ''
    unused = unused.filter((f) => f !== next[name])
  }
  const groups = splitList(entries.tags).filter((t) => tags.includes(t))
  next.tags = (groups.length ? groups : tags.filter((t) => t === 'host')).join(', ')
  const exists = (filter: TagFilter) => listTagValues(measurement, filter.tag).includes(filter.value)
  const filters = parseFilters(entries.filter).filter(exists)
  next.filter = formatFilters(
    exists(ALL_CORES) && !filters.some((filter) => filter.tag === ALL_CORES.tag) ? [...filters, ALL_CORES] : filters
  )
  if (next.tag !== undefined && !tags.includes(next.tag)) {
    next.tag = tags.find((t) => !splitList(next.tags).includes(t)) ?? next.tag
    next.is = listTagValues(measurement, next.tag).find((name) => isWritable({ name })) ?? next.is ?? ''
  }
  for (
    let mixed = findMixedTags(form, next, measurement);
    mixed[0] && !mixed[0].includes(',');
    mixed = findMixedTags(form, next, measurement)
  )
    next.tags = [...splitList(next.tags), mixed[0]].join(', ')
  return withDigits(next, measurement)
}

/* Returns the entries for a new rule. They use the measurement that is most like the form's example, and among equals the largest. */
export function proposeEntries(form: RuleForm, all: Measurement[]): FormEntries {
  const initial = getInitialEntries(form)
  const scoreSimilarity = (measurement: Measurement): number =>
    (measurement.name === initial.measurement ? 8 : 0) +
    (listNumericFields(measurement).includes(initial.field ?? '') ? 4 : 0) +
    (listNumericFields(measurement).length ? 2 : 0) +
    (measurement.database === initial.database ? 1 : 0)
  const [measurement] = all.toSorted((a, b) => scoreSimilarity(b) - scoreSimilarity(a) || b.series - a.series)
  return measurement ? fitToMeasurement(form, initial, measurement) : initial
}
