/* The view "Figures" of the timeline: alerts, pages, times to answer and hours on call, by week, team, person and rule. */

import { API_URL } from '../api/client'
import type { Responses, Schemas } from '../api/types'
import { useResponse } from '../api/use_response'
import { ResponseStatus } from '../components/banners'
import { useTitle } from '../components/page_title'
import { Section } from '../components/section'
import { Warning } from '../components/validation'
import { formatDuration, formatNumber, formatTime, pluralize } from '../lib/format'
import { buildPath } from '../lib/router'
import { useDebounced } from '../lib/use_debounced'
import { getBrowserZone } from '../oncall/time_zone'
import { describePages, PageChart } from './page_counts'
import { ReportRange, useReportSelection } from './report_range'

type Figures = Schemas['ReportFigures']

const MAX_RULES = 20
const REFRESH_MS = 300_000

const formatPercentiles = (times: Figures['to-resolve']): string =>
  times ? `${formatDuration(1000 * times['median-seconds'])} / ${formatDuration(1000 * times['p90-seconds'])}` : '–'

const formatHours = (seconds: number): string => (seconds ? formatNumber(Math.round(seconds / 360) / 10) : '–')

function FigureTable({ title, by, rows, query }: { title: string; by: string; rows: Figures[]; query: string }) {
  const isOfRules = by === 'rule'
  if (!rows.length) return null
  return (
    <section aria-label={title}>
      <Section
        title={title}
        note={
          <a href={`${API_URL}/alerts/report/figures?${query}&csv=${by}`} download aria-label={`${title} as CSV`}>
            CSV
          </a>
        }
      />
      {/* On a phone the table scrolls, which has to work by keyboard too. */}
      <div class="scroll" tabIndex={0}>
        <table class="data-table">
          <thead>
            <tr>
              <th>{by === 'week' ? 'Week of' : 'Name'}</th>
              <th>Alerts</th>
              <th>Pages</th>
              <th>At night</th>
              <th>Escalations</th>
              <th>To acknowledge</th>
              <th>To resolve</th>
              <th>{isOfRules ? 'Backtest' : 'Hours on call'}</th>
            </tr>
          </thead>
          <tbody>
            {rows.map((row) => (
              <tr key={row.name}>
                <td>
                  <bdi>{row.name || '(none)'}</bdi>
                </td>
                <td>{formatNumber(row.alerts)}</td>
                <td>{formatNumber(row.pages)}</td>
                <td>{formatNumber(row['at-night'])}</td>
                <td>{formatNumber(row.escalations)}</td>
                <td>{formatPercentiles(row['to-acknowledge'])}</td>
                <td>{formatPercentiles(row['to-resolve'])}</td>
                <td>{row.task ? <a href={buildPath('rules', row.task, 'edit')}>Backtest</a> : formatHours(row['on-call-seconds'])}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </section>
  )
}

export function FiguresView() {
  const { last, from, to, filter: typedFilter } = useReportSelection()
  const filter = useDebounced(typedFilter)
  const query = `${new URLSearchParams(Object.entries({ last, from, to, filter, zone: getBrowserZone() }).filter(([, value]) => value))}`
  const response = useResponse<Responses['reportFigures']>(`/alerts/report/figures?${query}`, '', REFRESH_MS)
  const report = response.value
  const knownSince = report?.['known-since']
  useTitle('Figures')
  return (
    <main>
      <ResponseStatus response={{ ...response, value: undefined }} />
      <div class="screen-header">
        <h1>{report ? `${pluralize(report.total.alerts, 'alert')}, ${describePages(report.total)}` : 'Figures'}</h1>
      </div>
      <ReportRange />
      {report && (
        <>
          {report['is-incomplete'] && (
            <Warning>This range has too many alerts or shifts, so some are missing. Choose a shorter one.</Warning>
          )}
          <div class="padded">
            <PageChart period="week" days={report.weeks.map((week) => ({ ...week, day: week.name }))} />
            <p class="muted">
              Each time is the median / the 90th percentile. For all alerts, that is {formatPercentiles(report.total['to-acknowledge'])} to
              acknowledge, and {formatPercentiles(report.total['to-resolve'])} to resolve.{' '}
              {knownSince && Date.parse(knownSince) > Date.parse(report.from) && `The history begins at ${formatTime(knownSince)}.`}
            </p>
          </div>
          <FigureTable title="Teams" by="team" rows={report.teams} query={query} />
          <FigureTable title="People" by="person" rows={report.people} query={query} />
          <FigureTable title="Noisiest rules" by="rule" rows={report.rules.slice(0, MAX_RULES)} query={query} />
          <FigureTable title="Weeks" by="week" rows={report.weeks} query={query} />
        </>
      )}
    </main>
  )
}
