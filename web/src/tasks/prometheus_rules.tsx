/* The alerting rules of a task that queries Prometheus: expression, curve, pending alerts and the latest error. */

import { useEffect, useState } from 'preact/hooks'
import { request } from '../api/client'
import { mayChange } from '../api/session'
import type { Evaluation } from '../api/types'
import { useLoaded } from '../api/use_loaded'
import { useResponse } from '../api/use_response'
import { Plot } from '../charts/plot'
import { ErrorBanner } from '../components/banners'
import { formatDuration, formatNumber, formatTime, HOUR, LEVELS, now } from '../lib/format'
import { route } from '../lib/router'
import type { RuleCondition } from '../rules/promql/present_values'
import { AlertField, findEvent, updateQuery } from './evaluation'

/* These responses have the forms of Prometheus' API. */
type Labels = Record<string, string>
interface PrometheusRule {
  name: string
  query: string
  duration: number
  labels?: Labels
  lastError?: string
  alerts: { labels: Labels; state: 'pending' | 'firing'; activeAt: string; value: string }[]
}
interface Series {
  metric: Labels
  values?: [number, string][]
}
type QueryResponse = { data: { result: Series[] } }
interface RangeResult {
  times: number[] // The times are in seconds.
  series: Series[]
}

const PROMETHEUS_API = '/../../api/v1' // This path is relative to Kapacitor's API.
const RANGE_HOURS = [1, 6, 24, 168]
const STEPS = 240
const MAX_LISTED = 100

const formatLabels = ({ __name__ = '', alertname: _, ...labels }: Labels): string =>
  `${__name__}{${Object.entries(labels)
    .map(([name, value]) => `${name}=${JSON.stringify(value)}`)
    .join(', ')}}`

/* Returns the values that the rule compares with its limit, or else only those that have alerted. */
async function fetchRange(task: string, hours: number, condition: RuleCondition | undefined): Promise<RangeResult> {
  const step = (hours * 3600) / STEPS
  const end = Math.floor(now() / 1000)
  const start = end - STEPS * step
  const query = new URLSearchParams({ task, start: `${start}`, end: `${end}`, step: `${step}` })
  const { data } = await (condition?.operator
    ? request<QueryResponse>('POST', '/promql/query', { store: condition.store, expr: condition.query, start, end, step })
    : request<QueryResponse>('GET', `${PROMETHEUS_API}/query_range?${query}`))
  return { times: Array.from({ length: STEPS + 1 }, (_, i) => start + i * step), series: data.result }
}

/* Converts a series to the input of Plot. Each sample goes to the nearest of `times`, because the queried database may shift samples to
 * multiples of the step. Missing samples, NaN and Inf become gaps. */
function toEvaluation(times: number[], series: Series): Evaluation {
  const [start = 0, secondTime = 1] = times
  const samples = new Map(series.values?.map(([time, value]) => [Math.round((time - start) / (secondTime - start)), Number(value)]))
  const values = times.map((_, i) => (Number.isFinite(samples.get(i)) ? samples.get(i) : null))
  return { series: { field: 'value', times: times.map((t) => t * 1000), values } } as Evaluation
}

/* Says what a series was at `time`, which is in milliseconds, and what the rule needs. */
function describeSample({ series }: Evaluation, time: number, rule: PrometheusRule, condition: RuleCondition | undefined): string {
  const index = series?.times.findLastIndex((t) => t <= time) ?? -1
  const [value, at] = [series?.values[index], formatTime(series?.times[index] ?? time, { withSeconds: true })]
  const fact = typeof value === 'number' ? `At ${at} the value was ${formatNumber(value)}.` : `At ${at} there was no value.`
  const wait = rule.duration ? ` for ${formatDuration(rule.duration * 1000)}` : ''
  return `${fact} An alert needs ${condition?.operator ? `a value ${condition.operator} ${condition.limit}` : 'any value'}${wait}.`
}

/* Answers "Why did…" for one series, which the parameter `why` names by its labels or by one of their values, such as a host. */
function ExpressionPlot({ task, rule, condition }: { task: string; rule: PrometheusRule; condition: RuleCondition | undefined }) {
  const [hours, setHours] = useState(1)
  const { query } = route.use()
  const currentStep = Math.floor((Date.now() * STEPS) / (hours * HOUR))
  const { value: range, error } = useLoaded(() => fetchRange(task, hours, condition), [task, hours, condition, currentStep], 0)
  const names = range?.series.map((s) => formatLabels(s.metric)) ?? []
  const wanted = query.get('why') ?? query.get('about') ?? ''
  const hasAllLabels = ({ metric: { __name__, ...labels } }: Series) =>
    Object.entries(labels).every(([name, value]) => wanted.includes(`${name}=${JSON.stringify(value)}`))
  const name = wanted ? findEvent(names, wanted, false) : names[0]
  const series = range?.series[names.indexOf(name ?? '')] ?? range?.series.find(hasAllLabels)
  const level = LEVELS.find((level) => level === rule.labels?.severity?.toUpperCase()) ?? 'CRITICAL'
  const limits = condition?.operator ? [{ level, op: condition.operator, value: Number(condition.limit) }] : []
  const evaluation = range && series && ({ ...toEvaluation(range.times, series), limits } as Evaluation)
  return (
    <>
      <p class="prompt">
        <AlertField label="Why did, or did not," event={wanted || name || ''} events={names} />
        <select class="field" aria-label="Range" value={hours} onChange={(event) => setHours(Number(event.currentTarget.value))}>
          {RANGE_HOURS.map((h) => (
            <option key={h} value={h}>
              alert in the last {formatDuration(h * HOUR)}
            </option>
          ))}
        </select>
      </p>
      <ErrorBanner error={error} />
      {evaluation ? (
        <>
          <b role="status">{describeSample(evaluation, Date.parse(query.get('at') ?? '') || Infinity, rule, condition)}</b>
          <Plot evaluation={evaluation} onPickTime={(at) => updateQuery({ at: new Date(at).toISOString() })} />
        </>
      ) : (
        range && <p class="muted">The expression returned nothing{wanted && ` for ${wanted}`} in this range, so the rule did not alert.</p>
      )}
    </>
  )
}

function PendingAlerts({ rule }: { rule: PrometheusRule }) {
  const pending = rule.alerts.filter((alert) => alert.state === 'pending')
  return (
    <>
      <p>
        {formatNumber(rule.alerts.length - pending.length)} firing, {formatNumber(pending.length)} pending
        {pending.length > MAX_LISTED && `, of which ${MAX_LISTED} are listed`}
      </p>
      {pending.length > 0 && (
        <table class="data-table">
          <thead>
            <tr>
              <th>Pending</th>
              <th>Value</th>
              <th>Since</th>
              <th>Fires at</th>
            </tr>
          </thead>
          <tbody>
            {pending.slice(0, MAX_LISTED).map((alert) => (
              <tr key={formatLabels(alert.labels)}>
                <td class="mono">{formatLabels(alert.labels)}</td>
                <td>{Number.isFinite(Number(alert.value)) ? formatNumber(Number(alert.value)) : alert.value}</td>
                <td>{formatTime(alert.activeAt, { withSeconds: true })}</td>
                <td>{formatTime(Date.parse(alert.activeAt) + rule.duration * 1000, { withSeconds: true })}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </>
  )
}

/* Shows the rules of a task. Only the first gets a plot, because the server runs range queries only for a task's first expression. */
export function PrometheusRules({ task, script }: { task: string; script: string }) {
  // The parser of PromQL is in the bundle of the editors.
  const [editors, setEditors] = useState<typeof import('../rules')>()
  useEffect(() => void import('../rules').then(setEditors, () => {}), [])
  const condition = useLoaded(mayChange() ? editors && (() => editors.readCondition(script)) : undefined, [script]).value
  const path = `${PROMETHEUS_API}/rules?${new URLSearchParams({ task })}`
  const { value, error } = useResponse<{ data: { groups: { rules: PrometheusRule[] }[] } }>(path, 'alerts', 5000)
  const rules = value?.data.groups.flatMap((g) => g.rules).filter((r) => r.query)
  return (
    <>
      <ErrorBanner error={error} />
      {rules?.map((rule, i) => (
        <section
          key={rule.name}
          class="section"
          style={{ display: 'grid', gap: '0.5rem', gridTemplateColumns: '100%' }}
          aria-label={`Rule ${rule.name}`}
        >
          <h2>
            {rule.name} {rule.duration > 0 && <span class="muted">for {formatDuration(rule.duration * 1000)}</span>}
          </h2>
          <pre>{rule.query}</pre>
          {rule.lastError && <p class="error-text">The latest evaluation has failed: {rule.lastError}</p>}
          {i === 0 && editors && condition && !rule.lastError && <editors.SavedRuleValues condition={condition} />}
          {i === 0 && <ExpressionPlot key={task + rule.query} task={task} rule={rule} condition={condition} />}
          <PendingAlerts rule={rule} />
        </section>
      ))}
    </>
  )
}
