/* The pane that shows one incident: why its alerts belong together, what has happened, and who was notified. */

import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { getUserName } from '../../account/author'
import { mayRespond } from '../../api/session'
import type { AlertList, AlertRow, IncidentDetails, IncidentEvent } from '../../api/types'
import { useAction } from '../../api/use_action'
import { useResponse } from '../../api/use_response'
import { Plot } from '../../charts/plot'
import { replaceMemberAddresses } from '../../cluster/member_names'
import { Avatar } from '../../components/avatar'
import { ErrorBanner, ResponseStatus } from '../../components/banners'
import { Button } from '../../components/button'
import { LevelIcon } from '../../components/level_icon'
import { Section } from '../../components/section'
import { copyLink } from '../../lib/clipboard'
import { formatAge, formatLevel, formatList, formatNumber, formatTime, pluralize } from '../../lib/format'
import { navigate, route } from '../../lib/router'
import { getNewSilenceUrl } from '../../silences/terms'
import { acknowledge, unacknowledge } from '../actions/acknowledge'
import { EndButtons } from '../actions/end_buttons'
import { getReceiverName } from '../alert_names'
import { getScopeSearch } from '../alert_urls'
import { formatAlertName, quoteNote } from '../history_texts'
import { AlertRows } from '../list/alert_rows'
import { countTargets, describeAcknowledgedShare } from '../list/headline'
import { AlertTitle, BackToAlerts } from './alert_pane'
import { RunbookLink } from './description'
import { EscalationSection } from './escalation_section'
import { NoteForm } from './note_form'

const INITIAL_ALERTS = 20
const MAX_ALERTS = 200
const MAX_SILENCED_BY_ID = 100 // A larger incident is silenced by its common tags and the list's filter.

/* The timeline has only IDs, so the names come from the listed `alerts`. */
const listAlertNames = (event: IncidentEvent, alerts: AlertRow[]): string => {
  const [totalCount, listedIds] = [event.count ?? 0, event.alerts ?? []]
  return (
    listedIds.map((id) => formatAlertName(id, alerts.find((alert) => alert.id === id)?.identity?.name)).join(', ') +
    (totalCount > listedIds.length ? ` and ${pluralize(totalCount - listedIds.length, 'other')}` : '')
  )
}

const describeEvent = (event: IncidentEvent, alerts: AlertRow[]): string =>
  event.what === 'taken'
    ? `${event.by} acknowledged${event.note ? `: ${quoteNote(event.note)}` : '.'}`
    : event.what === 'ended'
      ? `${pluralize(event.count ?? 0, 'alert')} ended: ${listAlertNames(event, alerts)}.`
      : `${formatLevel(event.level ?? 'OK')}: ${listAlertNames(event, alerts)}.`

/* Returns what a handler has sent, as in "chat: 2 messages about 22 alerts". */
const describeSent = (sent: IncidentDetails['sent'][number]): string =>
  [
    sent.messages &&
      `${getReceiverName(sent)}: ${pluralize(sent.messages, 'message')}${sent.alerts > sent.messages ? ` about ${pluralize(sent.alerts, 'alert')}` : ''}`,
    sent.failed && `${sent.messages ? '' : `${getReceiverName(sent)}: `}${pluralize(sent.failed, 'notification')} failed`
  ]
    .filter(Boolean)
    .join(', ')

function IncidentHistory({ incident, alerts }: { incident: IncidentDetails; alerts: AlertRow[] }) {
  const lines: [string, ComponentChildren, string][] = [
    ...incident.timeline.map((event): [string, ComponentChildren, string] => [
      event.time,
      event.level ? <LevelIcon level={event.level} size={13} /> : <Avatar name={event.by ?? ''} />,
      describeEvent(event, alerts)
    ]),
    ...incident.sent.map((sent): [string, ComponentChildren, string] => [
      sent.first,
      sent.failed ? <LevelIcon level="WARNING" size={13} decorative /> : null,
      describeSent(sent)
    ])
  ]
  return (
    <div class="section">
      <h2>
        What happened <a href={`/timeline${getScopeSearch()}`}>Timeline</a>
      </h2>
      <div class="log events">
        {lines
          .sort((a, b) => Date.parse(b[0]) - Date.parse(a[0]))
          .map(([time, icon, text]) => (
            <div key={time + text}>
              <time dateTime={time}>{formatTime(time, { withSeconds: true })}</time>
              <span>{icon}</span>
              <span>{text}</span>
            </div>
          ))}
      </div>
    </div>
  )
}

/* Plots the number of open alerts over time, which shows whether the incident is growing. */
function OpenAlertsPlot({ curve: { from, to, counts } }: { curve: IncidentDetails['curve'] }) {
  const start = Date.parse(from)
  const step = (Date.parse(to) - start) / (counts.length - 1)
  const times = counts.map((_, i) => start + i * step)
  return (
    <div class="section">
      <h2>Open alerts</h2>
      <Plot evaluation={{ node: '', event: '', series: { field: 'Open alerts', from, times, values: counts } }} height={130} />
    </div>
  )
}

/* `counts` are those of the alerts that pass the `filter`, and `total` counts all that the incident has had. */
function describeOpenShare({ open, silenced }: { open: number; silenced: number }, total: number, filter: string): string {
  const formatWithVerb = (count: number, noun: string) => `${formatNumber(count)} of ${noun} ${count === 1 ? 'is' : 'are'}`
  const scope = filter && ` and ${open === 1 ? 'matches' : 'match'} the filter ${filter}${open ? '. The buttons act only on those' : ''}`
  return `${formatWithVerb(open, pluralize(total, 'alert'))} open${scope}.${silenced ? ` ${formatWithVerb(silenced, 'them')} silenced.` : ''}`
}

function IncidentActions({ alert, alerts }: { alert: AlertRow; alerts: AlertRow[] }) {
  const [runAction, error] = useAction()
  const isMine = !!alert.by && alert.by.name === getUserName()
  const open = alert.count > 1 ? (alert.incident?.open ?? 1) : 1
  const canNameAll = alerts.length === open && open <= MAX_SILENCED_BY_ID
  const acknowledgeLabel = alert.state === 'free' ? `Acknowledge ${pluralize(countTargets(alert), 'alert')}` : 'Acknowledge'
  return (
    <>
      <div class="actions action-bar">
        {isMine ? (
          <Button primary label="Unacknowledge" onClick={() => runAction(() => unacknowledge(alert))} />
        ) : (
          <Button
            primary
            shortcut="a"
            label={alert.by ? 'Take over' : acknowledgeLabel}
            onClick={() => runAction(() => acknowledge([alert]))}
          />
        )}
        <Button shortcut="s" label="Silence…" onClick={() => navigate(getNewSilenceUrl(canNameAll ? alerts : [alert]))} />
        <EndButtons alert={alert} runAction={runAction} />
        <Button shortcut="y" label="Copy link" onClick={copyLink} />
      </div>
      {isMine && <NoteForm alert={alert} runAction={runAction} />}
      <ErrorBanner error={error} title="The action failed." />
    </>
  )
}

/* `listedRow` is the incident's row in the list of alerts, if that has loaded it. */
export function IncidentPane({ id, listedRow }: { id: string; listedRow: AlertRow | undefined }) {
  const response = useResponse<IncidentDetails>(`/alerts/incidents/${id}`, 'alerts silences deliveries')
  const { filter = '', level = '' } = Object.fromEntries(route.use().query)
  const query = { fold: id, filter, level, state: 'free,taken,ended,silenced', limit: `${MAX_ALERTS}` }
  const rows = useResponse<AlertList>(`/alerts/events?${new URLSearchParams(query)}`, 'alerts silences deliveries')
  const rowQuery = new URLSearchParams({ fold: 'incident', incident: id, filter, level, state: 'free,taken,silenced' })
  const ownRow = useResponse<AlertList>(listedRow ? '' : `/alerts/events?${rowQuery}`, 'alerts silences deliveries').value?.events[0]
  const row = listedRow ?? ownRow
  const [showsAll, setShowsAll] = useState(false)
  const incident = response.value
  const alerts = rows.value?.events ?? []
  const open = alerts.filter((other) => other.state !== 'ended')
  // Prefer the counts of the list's row. Like the buttons, they cover only the alerts that pass the list's filter.
  const counts = row?.incident ?? incident
  const state = row?.state ?? incident?.state
  const worstLevel = counts?.['open-level'] ?? incident?.level ?? 'OK'
  const responderNames = formatList(incident?.by.filter((responder) => responder.count).map((responder) => responder.name) ?? [])
  const acknowledgedText = (counts && describeAcknowledgedShare(counts)) || (state === 'taken' && 'acknowledged')
  const status =
    state === 'silenced' ? state : acknowledgedText ? `${acknowledgedText}${responderNames && ` by ${responderNames}`}` : 'not acknowledged'
  return (
    <article>
      <BackToAlerts />
      <ResponseStatus response={{ ...response, value: incident }} />
      {incident && (
        <>
          <div class={`padded alert-header is-${worstLevel}`}>
            <p class="alert-state">
              <LevelIcon level={worstLevel} size={16} />
              <span>
                {incident.ended
                  ? `Resolved ${formatAge(incident.ended)} ago`
                  : worstLevel === 'OK'
                    ? 'Its matching alerts are resolved, but others are open'
                    : `${formatLevel(worstLevel)} incident for ${formatAge(incident.begun)}, ${status}`}
              </span>
            </p>
            <AlertTitle text={replaceMemberAddresses(incident.title) || incident.name} />
            <p>
              {!incident.ended &&
                `${describeOpenShare(row?.incident ?? (filter || level ? { open: open.length, silenced: 0 } : incident), incident.alerts, [filter, level.toLowerCase()].join(' ').trim())} `}
              {incident.reason}
            </p>
            {open[0] && <RunbookLink alert={open[0]} />}
            {row && open.length > 0 && mayRespond() && <IncidentActions alert={row} alerts={open} />}
          </div>
          {row && <EscalationSection alert={row} incidentEscalations={incident.escalation} />}
          {incident.alerts > 1 && <OpenAlertsPlot curve={incident.curve} />}
          <IncidentHistory incident={incident} alerts={alerts} />
        </>
      )}
      {alerts.length > 0 && (
        <Section title="Alerts" count={rows.value?.total} columns={['Open for', 'Status']}>
          <AlertRows rows={alerts.slice(0, showsAll ? MAX_ALERTS : INITIAL_ALERTS)} allScreenRows={alerts} search={getScopeSearch()} />
          {!showsAll && alerts.length > INITIAL_ALERTS && (
            <p class="padded">
              <Button label={`Show ${pluralize(alerts.length, 'alert')}`} onClick={() => setShowsAll(true)} />
            </p>
          )}
        </Section>
      )}
    </article>
  )
}
