/* The alerting rules of a task that queries Prometheus: expression, curve, pending alerts and the latest error. */

import { useEffect, useState } from 'preact/hooks'
import { type ApiError, request } from '../api/client'
import type { Evaluation } from '../api/types'
import { useResponse } from '../api/use_response'
import { Plot } from '../charts/plot'
import { ErrorBanner } from '../components/banners'
import { formatDuration, formatNumber, formatTime, now } from '../lib/format'

/* These responses have the forms of Prometheus' API. */
type Labels = Record<string, string>
interface PrometheusRule {
  name: string
  query: string
  duration: number
  lastError?: string
  alerts: { labels: Labels; state: 'pending' | 'firing'; activeAt: string; value: string }[]
}
interface Series {
  metric: Labels
  values?: [number, string][]
}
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

async function fetchRange(task: string, hours: number): Promise<RangeResult> {
  const step = (hours * 3600) / STEPS
  const end = Math.floor(now() / 1000)
  const start = end - STEPS * step
  const query = new URLSearchParams({ task, start: `${start}`, end: `${end}`, step: `${step}` })
  const { data } = await request<{ data: { result: Series[] } }>('GET', `${PROMETHEUS_API}/query_range?${query}`)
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

function ExpressionPlot({ task }: { task: string }) {
  const [hours, setHours] = useState(1)
  const [chosenSeries, setChosenSeries] = useState('')
  const [{ range, error }, setResult] = useState<{ range?: RangeResult; error?: ApiError }>({})
  useEffect(() => {
    let isCurrent = true
    const update = () =>
      fetchRange(task, hours).then(
        (range) => isCurrent && setResult({ range }),
        (error: ApiError) => isCurrent && setResult({ error })
      )
    update()
    const timer = setInterval(() => document.hidden || update(), (hours * 3_600_000) / STEPS)
    return () => {
      isCurrent = false
      clearInterval(timer)
    }
  }, [task, hours])
  const names = range?.series.map((s) => formatLabels(s.metric)) ?? []
  const index = Math.max(0, names.indexOf(chosenSeries))
  const series = range?.series[index]
  const evaluation = range && series && toEvaluation(range.times, series)
  return (
    <>
      <p>
        <select class="field" aria-label="Range" value={hours} onChange={(event) => setHours(Number(event.currentTarget.value))}>
          {RANGE_HOURS.map((h) => (
            <option key={h} value={h}>
              {formatDuration(h * 3_600_000)}
            </option>
          ))}
        </select>{' '}
        {series && (
          <select class="field" aria-label="Series" value={names[index]} onChange={(event) => setChosenSeries(event.currentTarget.value)}>
            {names.map((name) => (
              <option key={name} value={name}>
                {name}
              </option>
            ))}
          </select>
        )}
      </p>
      <ErrorBanner error={error} />
      {evaluation?.series?.values?.some((v) => v !== null) ? (
        <Plot evaluation={evaluation} />
      ) : (
        range && <p class="muted">The expression returned nothing in this range, so the rule did not alert.</p>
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
          {i === 0 && editors && !rule.lastError && <editors.SavedRuleValues script={script} />}
          {i === 0 && <ExpressionPlot key={task + rule.query} task={task} />}
          <PendingAlerts rule={rule} />
        </section>
      ))}
    </>
  )
}
