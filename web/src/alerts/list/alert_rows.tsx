/* A list of alerts and incidents. src/api/console/page/console_list.c writes the same markup for the first response. */

import type { ComponentChildren } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import { type AlertRow, isIncidentRow } from '../../api/types'
import { Avatar } from '../../components/avatar'
import { LevelIcon } from '../../components/level_icon'
import { formatAge, formatDuration, formatLevelLowercase, formatTime, pluralize } from '../../lib/format'
import { focusElement, scrollIntoView } from '../../lib/viewport'
import { getAlertName, getAlertSummary, getReceiverName, getTaskId, listDistinguishingValues } from '../alert_names'
import { getAlertUrl, getRowKey } from '../alert_urls'
import { describeAcknowledgedShare } from './headline'
import { Sparkline } from './sparkline'

/* Returns the handler that was last notified, or why none was. `told` lists the notifications, and 'free' means unacknowledged. */
function describeNotification(alert: AlertRow): ComponentChildren {
  if (!alert.told?.length)
    return alert.level === 'CRITICAL' && alert.state === 'free' ? <b class="error-text">not notified</b> : 'not notified'
  const lastSent = alert.told.findLast((notification) => notification.result === 'sent')
  if (lastSent)
    return (
      <span class="row-detail">
        {getReceiverName(lastSent)} <time class="block">{formatTime(lastSent.time)}</time>
      </span>
    )
  return alert.told.some((notification) => notification.result === 'given-up') ? <b class="error-text">not delivered</b> : 'sending'
}

/* Returns the last column of a row. `alert.was` is the level of an alert before it ended, and `alert.by` is its acknowledgement. */
function describeStatus(alert: AlertRow): ComponentChildren {
  if (alert.state === 'ended')
    return `${formatLevelLowercase(alert.was ?? 'OK')} for ${formatDuration(Date.parse(alert.ended ?? '') - Date.parse(alert['open-since'] ?? ''))}`
  if (alert.by)
    return (
      <>
        <Avatar name={alert.by.name} />
        {alert.by.name} <time class="block row-detail">{formatAge(alert.by.since)} ago</time>
      </>
    )
  if (alert.handover && alert.state === 'free') return `handed to ${alert.handover.to}`
  return alert.state === 'silenced' ? (alert.inhibited ? 'inhibited' : 'silenced') : describeNotification(alert)
}

/* Returns a text such as "8 alerts, 4 more open, 2 ended". The further open ones are silenced or outside the filter. */
function describeIncident(incident: NonNullable<AlertRow['incident']>, rowCount: number): string {
  const endedCount = incident['ended-alerts'] ?? 0
  const hiddenCount = incident.alerts - endedCount - incident.open
  return [
    describeAcknowledgedShare(incident) || pluralize(incident.open || rowCount, 'alert'),
    hiddenCount > 0 && `${hiddenCount} more open`,
    incident.open > 0 && endedCount > 0 && `${endedCount} ended`
  ]
    .filter(Boolean)
    .join(', ')
}

interface ListOptions {
  search?: string
  selected?: AlertRow | undefined
  marked?: ReadonlySet<string>
  withSparkline?: boolean
}

/* In a name such as "DiskFull on web1" the subject stands out, because many rows can have the same rule. */
function AlertName({ alert }: { alert: AlertRow }) {
  const name = getAlertName(alert)
  const { rule, subject } = alert.identity ?? {}
  if (name !== `${rule} on ${subject?.value}`) return <bdi>{name}</bdi>
  return (
    <>
      <bdi>{rule}</bdi> on <bdi class="pill">{subject?.value}</bdi>
    </>
  )
}

/* `values` are the tag values that distinguish this row from others of the same name. */
function AlertListItem({ alert, values, search, selected, marked, withSparkline }: ListOptions & { alert: AlertRow; values: string[] }) {
  const ref = useRef<HTMLLIElement>(null)
  const { begun = alert['open-since'], times = 1, 'open-level': level = alert.level } = alert.incident ?? {}
  const [isSelected, isMarked] = [alert === selected, marked?.has(getRowKey(alert))]
  const incident = isIncidentRow(alert) && alert.incident
  const hasSparkline = withSparkline && !incident && !!getTaskId(alert)
  useEffect(() => {
    if (!isSelected) return
    scrollIntoView(ref.current)
    if (document.activeElement?.matches('body, main')) focusElement(ref.current?.querySelector('a'))
  }, [isSelected])
  return (
    <li ref={ref} class={`row is-${level}${isSelected ? ' selected' : ''}${isMarked ? ' marked' : ''}`}>
      <LevelIcon level={level} size={16} decorative />
      <a class={incident ? 'item-name incident-name' : 'item-name'} href={getAlertUrl(alert, search)} aria-current={isSelected}>
        <AlertName alert={alert} />
        {values.map((value, i) => [
          ' ',
          <bdi key={i} class="pill">
            {value}
          </bdi>
        ])}
        {times > 1 && <span class="repeat-count"> {pluralize(times, 'time')}</span>}
        <span class="visually-hidden">
          {' '}
          {formatLevelLowercase(level)}
          {isMarked && ', marked'}
        </span>
      </a>
      <span class="message">
        {incident ? (
          <>
            <span class="badge">Incident</span> {describeIncident(incident, alert.count)}
          </>
        ) : (
          <>
            {alert['no-data-since'] && (
              <>
                <span class="badge">no data since {formatTime(alert['no-data-since'])}</span>{' '}
              </>
            )}
            {alert['last-repeated'] && (
              <>
                <span class="badge">repeated {formatTime(alert['last-repeated'])}</span>{' '}
              </>
            )}
            {alert.expired && (
              <>
                <span class="badge">no longer reported</span>{' '}
              </>
            )}
            {getAlertSummary(alert)}
          </>
        )}
      </span>
      <span class="sparkline">{hasSparkline && <Sparkline alert={alert} />}</span>
      <span class="row-age">{alert.state === 'ended' ? formatTime(alert.ended) : formatAge(begun)}</span>
      <span class="row-status">{describeStatus(alert)}</span>
    </li>
  )
}

/* `allScreenRows` has all rows of the screen, if `rows` is only a section of them. */
export function AlertRows({ rows, allScreenRows = [], ...options }: ListOptions & { rows: AlertRow[]; allScreenRows?: AlertRow[] }) {
  const values = listDistinguishingValues([...rows, ...allScreenRows])
  return (
    <ul class="rows">
      {rows.map((alert, i) => (
        <AlertListItem key={getRowKey(alert)} alert={alert} values={values[i] ?? []} {...options} />
      ))}
    </ul>
  )
}
