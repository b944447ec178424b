/* The fields of a rule's form. They suggest the names and values of the data that arrive, and warn if the rule does not fit those data. */

import type { ComponentChildren } from 'preact'
import type { Responses, Schemas } from '../../api/types'
import { useResponse } from '../../api/use_response'
import { NoDataHelp } from '../../app/onboarding'
import { Button } from '../../components/button'
import { Warning } from '../../components/validation'
import { formatList, HOUR } from '../../lib/format'
import { ComboField, toChoices } from './combo_field'
import { listGroupTags, parseDatabase, splitList, validateEntry, validateName } from './entries'
import {
  findMixedTags,
  fitToMeasurement,
  isCounter,
  listMeasurements,
  listNumericFields,
  listTagValues,
  type Measurement
} from './fit_to_data'
import { type FormEntries, type FormField, notificationFields, type RuleForm } from './forms'
import { formatFilters, parseFilters, type TagFilter, validateTagValue } from './tag_filters'

/* Returns all measurements, which are undefined while they load, and the selected one. If that has not arrived at this server, its
 * fields and tags are looked up in InfluxDB. */
function useMeasurements({ database = '', measurement: measurementName = '' }: FormEntries) {
  const { db, rp } = parseDatabase(database)
  const schema = useResponse<Schemas['InputSchema']>('/input/schema').value
  const measurements = schema && listMeasurements(schema)
  const receivedMeasurement = measurements?.find((measurement) => measurement.database === database && measurement.name === measurementName)
  const isTruncated = receivedMeasurement?.tags.some((t) => t.count > t.values.length)
  const fullSchema = useResponse<Schemas['InputSchema']>(
    isTruncated ? `/input/schema?${new URLSearchParams({ db, rp, measurement: measurementName })}` : ''
  ).value
  const influxData = useResponse<Responses['listData']>(
    measurements && !receivedMeasurement ? `/data?${new URLSearchParams({ db, measurement: measurementName })}` : '',
    '',
    HOUR
  ).value
  const tags = (influxData?.tags ?? []).map((name) => ({ name, count: 1, values: [] }))
  const influxMeasurement = influxData?.fields?.length
    ? ({ database, name: measurementName, series: 0, fields: influxData.fields, tags } as Measurement)
    : undefined
  return { measurements, measurement: listMeasurements(fullSchema)[0] ?? receivedMeasurement ?? influxMeasurement }
}

function FilterFields({
  filters,
  measurement,
  onChange
}: {
  filters: TagFilter[]
  measurement: Measurement | undefined
  onChange: (filters: TagFilter[]) => void
}) {
  const tags = measurement?.tags.map((t) => t.name) ?? []
  const createFilter = (tag: string): TagFilter => ({ tag, op: '==', value: listTagValues(measurement, tag)[0] ?? '' })
  const change = (i: number, to: TagFilter) => onChange(filters.with(i, to))
  return (
    <fieldset class="full-width">
      <legend>Only where</legend>
      {filters.map((filter, i) => (
        <div key={i} class="filter">
          <ComboField
            name="filter-tag"
            label={`Tag of filter ${i + 1}`}
            hidesLabel
            value={filter.tag}
            choices={toChoices(tags)}
            validate={validateName}
            onChange={(tag) => change(i, { ...createFilter(tag), op: filter.op })}
          />
          <ComboField
            name="filter-op"
            label={`Comparison of filter ${i + 1}`}
            hidesLabel
            value={filter.op}
            choices={[
              ['==', 'is'],
              ['!=', 'is not']
            ]}
            onChange={(op) => change(i, { ...filter, op: op as TagFilter['op'] })}
          />
          <ComboField
            name="filter-value"
            label={`Value of filter ${i + 1}`}
            hidesLabel
            value={filter.value}
            choices={toChoices(listTagValues(measurement, filter.tag))}
            validate={validateTagValue}
            onChange={(value) => change(i, { ...filter, value })}
          />
          <button type="button" class="button" aria-label={`Remove filter ${i + 1}`} onClick={() => onChange(filters.toSpliced(i, 1))}>
            ×
          </button>
        </div>
      ))}
      <Button
        label="Add a filter"
        onClick={() =>
          onChange([...filters, createFilter(tags.find((t) => !filters.some((filter) => filter.tag === t)) ?? tags[0] ?? 'host')])
        }
      />
    </fieldset>
  )
}

/* Renders a checkbox for each tag that is offered or chosen. The field named `tags` has the tags to group by, and `routingTags` has
 * further tags to keep for routing and silences. */
function TagCheckboxes({
  field,
  offered,
  chosen,
  onChange
}: {
  field: FormField
  offered: string[]
  chosen: string[]
  onChange: (tags: string[]) => void
}) {
  const tags = [...new Set([...offered, ...chosen])]
  if (!tags.length) return null
  return (
    <fieldset class="full-width tags">
      <legend>{field.label}</legend>
      {tags.map((tag) => (
        <label key={tag}>
          <input
            type="checkbox"
            name={`${field.name === 'tags' ? 'by' : 'keep'}-${tag}`}
            checked={chosen.includes(tag)}
            onChange={(event) => onChange(event.currentTarget.checked ? [...chosen, tag] : chosen.filter((t) => t !== tag))}
          />{' '}
          {tag}
        </label>
      ))}
    </fieldset>
  )
}

function DataWarnings({
  form,
  entries,
  measurements,
  measurement,
  onChange
}: Props & { measurements: Measurement[]; measurement: Measurement | undefined }) {
  if (!measurement)
    return (
      <Warning>
        <div>
          {measurements.length ? (
            `No point of ${entries.measurement} has arrived in ${entries.database}. The rule cannot alert until one does.`
          ) : (
            <NoDataHelp />
          )}
        </div>
      </Warning>
    )
  const fields = form.fields.filter((field) => field.kind === 'field').map((field) => entries[field.name] ?? '')
  const missingFields = fields.filter((f) => !listNumericFields(measurement).includes(f))
  const counter = form.needs && fields.find((field) => isCounter(measurement.name, field))
  const [mixedTag] = findMixedTags(form, entries, measurement)
  return (
    <>
      {missingFields.length > 0 && (
        <Warning>
          <span>{`${measurement.name} has no field ${formatList(missingFields)} with numbers. The rule cannot alert.`}</span>
        </Warning>
      )}
      {counter && (
        <Warning>
          <span>
            {counter === 'value' ? measurement.name : counter} seems to be a counter, which only rises and so exceeds any limit. The form{' '}
            <a href="/new?form=rate">Rises fast</a> watches how fast it rises.
          </span>
        </Warning>
      )}
      {form.watchesSenders && measurement.tags.length > 0 && !listGroupTags(entries).length && (
        <Warning>
          <span>{`Which tag names the things to watch? Without one, the rule alerts only when all of ${measurement.name} has stopped.`}</span>
          <div class="actions">
            {measurement.tags.map(({ name }) => (
              <Button key={name} label={`Watch each ${name}`} onClick={() => onChange({ ...entries, tags: name })} />
            ))}
          </div>
        </Warning>
      )}
      {mixedTag && (
        <Warning>
          <span>{`Several series share one alert: they differ in ${mixedTag}. Their values alternate, so the alert can flap or never begin.`}</span>
          <Button
            label={`An alert for each ${mixedTag}`}
            onClick={() => onChange({ ...entries, tags: [...splitList(entries.tags), mixedTag].join(', ') })}
          />
        </Warning>
      )}
    </>
  )
}

interface Props {
  form: RuleForm
  entries: FormEntries
  onChange: (entries: FormEntries) => void
}

/* The form asks first what to measure. `children` has the limits and the receiver, which follow, and the optional fields come last. */
export function RuleFormFields({ form, entries, onChange, children }: Props & { children: ComponentChildren }) {
  const { measurements, measurement } = useMeasurements(entries)
  const inSameDatabase = measurements?.filter((candidate) => candidate.database === entries.database) ?? []
  const suggestions: Partial<Record<FormField['kind'], string[]>> = {
    database: measurements?.map((candidate) => candidate.database) ?? [],
    measurement: inSameDatabase.map((candidate) => candidate.name),
    field: measurement ? listNumericFields(measurement) : [],
    tag: measurement?.tags.map((t) => t.name) ?? [],
    value: listTagValues(measurement, entries.tag).filter((v) => !validateName(v))
  }
  const setEntry = (field: FormField, text: string) => {
    const next = { ...entries, [field.name]: text }
    const inDatabase = measurements?.filter((candidate) => candidate.database === next.database) ?? []
    const nextMeasurement =
      inDatabase.find((candidate) => candidate.name === next.measurement) ?? (field.kind === 'database' ? inDatabase[0] : undefined)
    if (field.kind === 'database' || field.kind === 'measurement')
      return onChange(nextMeasurement ? fitToMeasurement(form, next, nextMeasurement) : next)
    // The entry `is` holds the value that the chosen tag must have. Preselect the first value without a validation error.
    if (field.kind === 'tag') next.is = listTagValues(measurement, text).find((v) => !validateName(v)) ?? next.is ?? ''
    onChange(next)
  }
  const renderField = (field: FormField) => {
    const value = entries[field.name] ?? ''
    if (field.kind === 'receiver') return null
    if (field.kind === 'filter')
      return (
        <FilterFields
          key={field.name}
          filters={parseFilters(value)}
          measurement={measurement}
          onChange={(to) => setEntry(field, formatFilters(to))}
        />
      )
    if (field.kind === 'tags' && measurement) {
      const offered = measurement.tags
        .map((tag) => tag.name)
        .filter((tag) => field.name === 'tags' || !splitList(entries.tags).includes(tag))
      return (
        <TagCheckboxes
          key={field.name}
          field={field}
          offered={offered}
          chosen={splitList(value)}
          onChange={(tags) => setEntry(field, tags.join(', '))}
        />
      )
    }
    const choices = field.choices
      ? { choices: field.choices }
      : { choices: toChoices(suggestions[field.kind] ?? []), validate: (t: string) => validateEntry(field, t) }
    return (
      <ComboField
        key={field.name}
        name={field.name}
        label={field.label}
        value={value}
        {...choices}
        onChange={(text) => setEntry(field, text)}
      />
    )
  }
  const isAboutNotifications = (field: FormField) => notificationFields.some(({ name }) => name === field.name)
  return (
    <>
      <div class="padded rule-fields">
        <h2>{form.title}</h2>
        {form.fields.filter((field) => !isAboutNotifications(field)).map(renderField)}
      </div>
      {measurements && (
        <DataWarnings form={form} entries={entries} measurements={measurements} measurement={measurement} onChange={onChange} />
      )}
      {children}
      <div class="padded rule-fields">{form.fields.filter(isAboutNotifications).map(renderField)}</div>
    </>
  )
}
