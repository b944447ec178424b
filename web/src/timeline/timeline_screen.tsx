/* The screen "Timeline": the incidents of the last hours or days, for the handover of a shift. It can be copied as text. */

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
import { copyToClipboard } from '../lib/clipboard'
import { formatDuration, formatTime, pluralize } from '../lib/format'
import { navigate, route, withQuery } from '../lib/router'

const PERIODS = ['12h', '24h', '3d', '7d']

const formatName = (incident: Incident): string =>
  (replaceMemberAddresses(incident.title) || incident.name) + (incident.times > 1 ? ` (${incident.times} times)` : '')
const formatPeriod = (incident: Incident): string =>
  incident.ended ? `${formatTime(incident.begun)}–${formatTime(incident.ended)}` : `since ${formatTime(incident.begun)}`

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
  const x = (time: string) => (200 * Math.max(0, Date.parse(time) - from)) / (to - from)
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
            <span>{formatTime(from)}</span> now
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
            <LevelIcon level={getLevel(incident)} />{' '}
            <a class="item-name" href={`/?fold=${incident.id}`}>
              <bdi>{formatName(incident)}</bdi>
            </a>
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
          <a href={`/?fold=${incident.id}`}>{incident.name}</a> ({incident.messages})
        </span>
      ))}
      .{' '}
    </>
  ) : null
}

export function TimelineScreen() {
  const last = route.use().query.get('last') ?? '12h'
  const response = useResponse<IncidentReport>(`/alerts/report?${new URLSearchParams({ last })}`, 'alerts silences deliveries', 30_000)
  const report = response.value
  useTitle('Timeline')
  return (
    <main>
      <ResponseStatus response={response} />
      <div class="screen-header">
        <h1>{report ? formatHeadline(report) : 'Timeline'}</h1>
        <span class="segments">
          {PERIODS.map((period) => (
            <Button
              key={period}
              label={period}
              pressed={period === last}
              onClick={() => navigate(withQuery({ last: period }), { replace: true })}
            />
          ))}
        </span>
        {report && <Button shortcut="y" label="Copy as text" onClick={() => copyToClipboard(formatReport(report), 'The report')} />}
      </div>
      {report && (
        <>
          {!report.open.length && !report.ended.length && (
            <EmptyState icon="Timeline">No incident was open in the last {last}. Choose a longer period to see earlier ones.</EmptyState>
          )}
          {report.open.length > 0 && (
            <Section title="Open" count={report.open.length}>
              <IncidentTable incidents={report.open} report={report} from={findAxisStart(report)} />
            </Section>
          )}
          {report.ended.length > 0 && (
            <Section title="Ended" count={report.ended.length}>
              <IncidentTable incidents={report.ended} report={report} from={findAxisStart(report)} />
            </Section>
          )}
          <p class="padded muted">
            In the last {last}: {pluralize(report.messages ?? 0, 'message')} to people. <NoisiestIncidents report={report} />
            {report.failed ? <a href="/deliveries">{pluralize(report.failed, 'notification')} failed.</a> : 'No notification failed.'}{' '}
            {pluralize(report['silences-ending'], 'silence')} end{report['silences-ending'] === 1 ? 's' : ''} in the next {last}.
          </p>
        </>
      )}
    </main>
  )
}
