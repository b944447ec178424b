/* The screen "Timeline": the incidents and pages of a range of time, for the handover or the review of a shift. It can be copied as text. */

import { useState } from 'preact/hooks'
import { getScopeSearch } from '../alerts/alert_urls'
import { quoteNote } from '../alerts/history_texts'
import type { Incident, IncidentReport } from '../api/types'
import { useResponse } from '../api/use_response'
import { replaceMemberAddresses } from '../cluster/member_names'
import { Avatar } from '../components/avatar'
import { ResponseStatus } from '../components/banners'
import { Button } from '../components/button'
import { EmptyState } from '../components/empty_state'
import { LevelIcon } from '../components/level_icon'
import { useTitle } from '../components/page_title'
import { Section } from '../components/section'
import { Warning } from '../components/validation'
import { copyToClipboard } from '../lib/clipboard'
import { DAY, formatDuration, formatTime, now, pluralize } from '../lib/format'
import { useDebounced } from '../lib/use_debounced'
import { createTimeZone, formatWallTime, getBrowserZone } from '../oncall/time_zone'
import { FiguresView } from './figures_view'
import { describePages, PageCounts } from './page_counts'
import { ReportRange, useReportSelection } from './report_range'

const ROWS_AT_ONCE = 200
const browserZone = createTimeZone(getBrowserZone())

/* The server keeps the details of incidents for a week. */
const isRecent = (time: string | number): boolean => now() - +new Date(time) < 7 * DAY
/* Unlike formatTime(), it keeps the time of day of an old date. */
const formatMoment = (time: string | number): string =>
  now() - +new Date(time) < 6 * DAY ? formatTime(time) : formatWallTime(browserZone.toWallTime(+new Date(time)))

const IncidentLink = ({ incident, name }: { incident: Incident; name: string }) =>
  !incident.ended || isRecent(incident.ended) ? (
    <a class="item-name" href={`/${getScopeSearch({ fold: incident.id })}`}>
      <bdi>{name}</bdi>
    </a>
  ) : (
    <bdi class="item-name">{name}</bdi>
  )

const formatName = (incident: Incident): string =>
  (replaceMemberAddresses(incident.title) || incident.name) + (incident.times > 1 ? ` (${incident.times} times)` : '')

function formatPeriod({ begun, ended }: Incident): string {
  if (!ended) return `since ${formatMoment(begun)}`
  const endsOnSameDay = new Date(begun).toDateString() === new Date(ended).toDateString()
  return `${formatMoment(begun)}–${endsOnSameDay ? formatMoment(ended).split(' ').at(-1) : formatMoment(ended)}`
}

/* An open incident has its present level, as in the list of alerts. One that has ended has its highest level. */
const getLevel = (incident: Incident) => (incident.open && incident['open-level']) || incident.level

/* Returns a text such as "ben (1 of 11) after 2 min: “a new disk is ordered”". */
function describeResponder(incident: Incident, responder: Incident['by'][number]): string {
  const all = incident.open - incident.silenced
  const share = responder.count < all ? ` (${responder.count} of ${all})` : ''
  return `${responder.name}${share} after ${formatDuration(Date.parse(responder.since) - Date.parse(incident.begun))}${responder.note ? `: ${quoteNote(responder.note)}` : ''}`
}

const describeResponders = (incident: Incident): string => incident.by.map((b) => describeResponder(incident, b)).join(', ') || 'nobody'

const describeSent = (incident: Pick<Incident, 'pages' | 'messages' | 'failed'>): string =>
  [
    incident.pages && pluralize(incident.pages, 'page'),
    incident.messages && pluralize(incident.messages, 'message'),
    incident.failed && `${incident.failed} failed`
  ]
    .filter(Boolean)
    .join(', ') || 'no messages'

const formatReport = (report: IncidentReport): string =>
  [['Open', report.open] as const, ['Ended', report.ended] as const]
    .filter(([, all]) => all.length)
    .map(
      ([heading, all]) =>
        `${heading}\n${all.map((incident) => `  ${getLevel(incident)}  ${formatName(incident)}  ${formatPeriod(incident)}  ${describeResponders(incident)}; ${describeSent(incident)}`).join('\n')}`
    )
    .concat(
      report.receivers?.length ? ['Pages', ...report.receivers.map((receiver) => `  ${receiver.name}  ${describePages(receiver)}`)] : []
    )
    .join('\n') || 'No alerts'

/* Returns the start of the time axis of all bars: the start of the earliest incident, limited to the period of the report. */
const findAxisStart = (report: IncidentReport): number =>
  Math.max(
    Date.parse(report.from),
    [...report.open, ...report.ended].reduce(
      (first, incident) => Math.min(first, Date.parse(incident.begun)),
      Date.parse(report.to) - 60_000
    )
  )

/* Draws the time for which the incident was open, on an axis from `from` to the end of the report. */
function PeriodBar({ incident, report, from }: { incident: Incident; report: IncidentReport; from: number }) {
  const to = Date.parse(report.to)
  const x = (time: string) => (200 * Math.max(0, Math.min(to, Date.parse(time)) - from)) / (to - from)
  const width = Math.max(3, x(incident.ended ?? report.to) - x(incident.begun))
  return (
    <svg class="bars wide" viewBox="0 0 200 10" preserveAspectRatio="none" height="10" aria-hidden="true">
      <rect class="track" width="200" height="10" />
      <rect class={`fill-${getLevel(incident)}`} x={Math.min(x(incident.begun), 200 - width)} width={width} height="10" />
    </svg>
  )
}

const IncidentTable = ({ incidents, report, from }: { incidents: Incident[]; report: IncidentReport; from: number }) => (
  <table class="data-table timeline">
    <thead class="desktop-only">
      <tr>
        <th>Incident</th>
        <th>Time</th>
        <th>
          <span class="space-between">
            <span>{formatMoment(from)}</span> {!report.time || report.to === report.time ? 'now' : formatMoment(report.to)}
          </span>
        </th>
        <th>Acknowledged by</th>
        <th>Sent to people</th>
      </tr>
    </thead>
    <tbody>
      {incidents.map((incident) => (
        <tr key={incident.id}>
          <td>
            <LevelIcon level={getLevel(incident)} /> <IncidentLink incident={incident} name={formatName(incident)} />
          </td>
          <td class="muted">{formatPeriod(incident)}</td>
          <td class="desktop-only">
            <PeriodBar incident={incident} report={report} from={from} />
          </td>
          <td>
            {incident.by.map((responder) => (
              <p key={responder.name}>
                <Avatar name={responder.name} />
                {describeResponder(incident, responder)}
              </p>
            ))}
            {!incident.by.length && <span class="muted">{incident.state === 'silenced' ? 'silenced' : 'not acknowledged'}</span>}
          </td>
          <td class={incident.failed ? 'desktop-only error-text' : 'desktop-only muted'}>{describeSent(incident)}</td>
        </tr>
      ))}
    </tbody>
  </table>
)

function IncidentSection({ title, incidents, report }: { title: string; incidents: Incident[]; report: IncidentReport }) {
  const [rows, setRows] = useState(ROWS_AT_ONCE)
  if (!incidents.length) return null
  return (
    <Section title={title} count={incidents.length}>
      <IncidentTable incidents={incidents.slice(0, rows)} report={report} from={findAxisStart(report)} />
      {incidents.length > rows && (
        <p class="padded">
          <Button label="Show more" onClick={() => setRows(rows + ROWS_AT_ONCE)} />
        </p>
      )}
    </Section>
  )
}

function formatHeadline(report: IncidentReport): string {
  const ended = `${report.ended.length ? pluralize(report.ended.length, 'incident') : 'none'} ended`
  if (!report.open.length) return report.ended.length ? `Nothing is open, ${ended}` : 'No alerts'
  return `${pluralize(report.open.length, 'open incident')}, ${ended}`
}

/* Names the three incidents that caused the most messages. */
function NoisiestIncidents({ report }: { report: IncidentReport }) {
  const all = [...report.open, ...report.ended]
    .filter((incident) => (incident.messages ?? 0) > 1)
    .sort((a, b) => (b.messages ?? 0) - (a.messages ?? 0))
  return all.length ? (
    <>
      Most of them were about{' '}
      {all.slice(0, 3).map((incident, index) => (
        <span key={incident.id}>
          {index > 0 && ', '}
          <IncidentLink incident={incident} name={incident.name} /> ({incident.messages})
        </span>
      ))}
      .{' '}
    </>
  ) : null
}

export const TimelineScreen = () => (useReportSelection().showsFigures ? <FiguresView /> : <IncidentsView />)

function IncidentsView() {
  const { last, from, to, filter: typedFilter } = useReportSelection()
  const filter = useDebounced(typedFilter)
  const parameters = Object.entries({ last, from, to, filter, zone: browserZone.name }).filter(([, value]) => value)
  const endsNow = !from && !to
  // A long or past range costs the server more, and new alerts hardly change it.
  const isLive = endsNow && last !== '30d'
  const response = useResponse<IncidentReport>(
    `/alerts/report?${new URLSearchParams(parameters)}`,
    isLive ? 'alerts silences deliveries' : '',
    isLive ? 30_000 : 300_000
  )
  const report = response.value
  const period = endsNow ? `the last ${last}` : 'this range'
  const knownSince = report?.['known-since']
  const isReview = report?.days?.[2] !== undefined // In the short range of one shift, the incidents come first.
  useTitle('Timeline')
  return (
    <main>
      <ResponseStatus response={response} />
      <div class="screen-header">
        <h1>{report ? formatHeadline(report) : 'Timeline'}</h1>
        {report && <Button shortcut="y" label="Copy as text" onClick={() => copyToClipboard(formatReport(report), 'The report')} />}
      </div>
      <ReportRange />
      {report && (
        <>
          {report['is-incomplete'] && <Warning>This range has too many alerts, so the oldest are missing. Choose a shorter one.</Warning>}
          {!report.open.length && !report.ended.length && (
            <EmptyState icon="Timeline">
              No {filter && 'matching '}incident was open in {period}. Choose a longer period to see earlier ones.
            </EmptyState>
          )}
          {isReview && <PageCounts report={report} />}
          <IncidentSection title="Open" incidents={report.open} report={report} />
          <IncidentSection title="Ended" incidents={report.ended} report={report} />
          {!isReview && <PageCounts report={report} />}
          <p class="padded muted">
            In {period}: {pluralize(report.messages ?? 0, 'message')} to people, counted once for each alert in them.{' '}
            <NoisiestIncidents report={report} />
            {report.failed ? <a href="/notifications">{pluralize(report.failed, 'notification')} failed.</a> : 'No notification failed.'}{' '}
            {endsNow &&
              `${pluralize(report['silences-ending'], 'silence')} end${report['silences-ending'] === 1 ? 's' : ''} in the next ${last}. `}
            {knownSince && Date.parse(knownSince) > Date.parse(report.from) && `The history begins at ${formatMoment(knownSince)}.`}
          </p>
        </>
      )}
    </main>
  )
}
