/* Fits the entries of a form to the data that arrive. */
import type { Item, Schemas } from '../../api/types'
import { type Entries, type Form, listOf, usualEntries, wrongWithName } from './forms'
import { type Filter, readFilters, writeFilters, wrongWithValue } from './tag_filters'

type Schema = Schemas['InputSchema']
type Policy = Item<Item<Schema['databases']>['policies']>
export type Measurement = Pick<Item<Policy['measurements']>, 'name' | 'series' | 'fields' | 'tags'> & { database: string }

const isWritable = ({ name }: { name: string }): boolean => !wrongWithName(name)

/* Without the names that only the editor can write. */
export const measurementsOf = (schema: Schema | undefined): Measurement[] =>
  (schema?.databases ?? []).filter(isWritable).flatMap((db) =>
    db.policies.filter(isWritable).flatMap((rp) =>
      rp.measurements.filter(isWritable).map((m) => ({
        ...m,
        database: `${db.name}.${rp.name}`,
        fields: m.fields.filter(isWritable),
        tags: m.tags.filter(isWritable).map((t) => ({ ...t, values: t.values.filter((v) => !wrongWithValue(v)) }))
      }))
    )
  )

export const numbersOf = (m: Measurement): string[] => [
  ...new Set(m.fields.filter((f) => f.type === 'float' || f.type === 'integer').map((f) => f.name))
]
export const valuesOfTag = (m: Measurement | undefined, tag = ''): string[] => m?.tags.find((t) => t.name === tag)?.values ?? []

/* The tags in which series of one group differ; none if each group can be a single series. A tag such as the device of a disk follows
 * from others, so its values alone prove nothing. More series than combinations of the other tags do. */
export function mixedTags(form: Form, entries: Entries, m: Measurement): string[] {
  const equal = readFilters(entries.filter).filter((f) => f.op === '==')
  const isFixed = (tag: string) => listOf(entries.tags).includes(tag) || equal.filter((f) => f.tag === tag).length === 1
  const combinations = m.tags.reduce((n, t) => n * (isFixed(t.name) ? t.count : 1), 1)
  if (form.combinesSeries || m.series <= combinations) return []
  return m.tags
    .filter((t) => t.count > 1 && !isFixed(t.name))
    .sort((a, b) => b.count - a.count || (a.name < b.name ? 1 : -1))
    .map((t) => t.name)
}

/* Floats have many digits. */
export function withDigits(entries: Entries, m: Measurement | undefined): Entries {
  const type = m?.fields.find((f) => f.name === entries.field)?.type
  return type ? { ...entries, digits: type === 'float' ? ' | printf "%.1f"' : '' } : entries
}

/* Telegraf reports each core, and their sum. */
const ALL_CORES: Filter = { tag: 'cpu', op: '==', value: 'cpu-total' }

/* Keeps the entries that the measurement has, and replaces the others. */
export function fit(form: Form, entries: Entries, m: Measurement): Entries {
  const next: Entries = { ...entries, database: m.database, measurement: m.name }
  const tags = m.tags.map((t) => t.name)
  let unused = numbersOf(m)
  for (const { name } of form.entries.filter((e) => e.kind === 'field')) {
    next[name] = unused.find((f) => f === next[name]) ?? unused[0] ?? next[name] ?? ''
    unused = unused.filter((f) => f !== next[name])
  }
  const groups = listOf(entries.tags).filter((t) => tags.includes(t))
  next.tags = (groups.length ? groups : tags.filter((t) => t === 'host')).join(', ')
  const exists = (f: Filter) => valuesOfTag(m, f.tag).includes(f.value)
  const filters = readFilters(entries.filter).filter(exists)
  next.filter = writeFilters(exists(ALL_CORES) && !filters.some((f) => f.tag === ALL_CORES.tag) ? [...filters, ALL_CORES] : filters)
  if (next.tag !== undefined && !tags.includes(next.tag)) {
    next.tag = tags.find((t) => !listOf(next.tags).includes(t)) ?? next.tag
    next.is = valuesOfTag(m, next.tag).find((name) => isWritable({ name })) ?? next.is ?? ''
  }
  for (let mixed = mixedTags(form, next, m); mixed[0] && !mixed[0].includes(','); mixed = mixedTags(form, next, m))
    next.tags = [...listOf(next.tags), mixed[0]].join(', ')
  return withDigits(next, m)
}

/* What a new rule begins with: the measurement that is most like the one that the form is made for, and of those the largest. */
export function propose(form: Form, all: Measurement[]): Entries {
  const usual = usualEntries(form)
  const likeness = (m: Measurement): number =>
    (m.name === usual.measurement ? 8 : 0) +
    (numbersOf(m).includes(usual.field ?? '') ? 4 : 0) +
    (numbersOf(m).length ? 2 : 0) +
    (m.database === usual.database ? 1 : 0)
  const [m] = all.toSorted((a, b) => likeness(b) - likeness(a) || b.series - a.series)
  return m ? fit(form, usual, m) : usual
}
