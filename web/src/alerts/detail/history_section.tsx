/* The section "What happened": an alert's changes of level in the last 30 days, each with its notifications, and what people did. */

import { mayChange } from '../../api/session'
import type { AlertChange, AlertHistory, AlertRow, Delivery } from '../../api/types'
import { useResponse } from '../../api/use_response'
import { Avatar } from '../../components/avatar'
import { ErrorBanner } from '../../components/banners'
import { LevelIcon } from '../../components/level_icon'
import { isReceipt } from '../../deliveries/receipt'
import { DAY, formatDuration, formatLatency, formatLevel, formatList, formatTime, now, parseDuration } from '../../lib/format'
import { getReceiverName } from '../alert_names'
import { quoteNote } from '../history_texts'

/* Returns phrases such as "pager and chat accepted it within 0.4 s". A delivery to a person's contact, named PERSON/CONTACT, gets a
 * phrase of its own, because an escalation notifies people at different times. */
function describeDeliveries(deliveries: Delivery[]): string[] {
  const isContact = (delivery: Delivery) => delivery.handler.includes('/')
  const sent = deliveries.filter((delivery) => delivery.state === 'sent' && !isContact(delivery))
  const slowestMs = Math.max(...sent.map((delivery) => parseDuration(delivery.duration)))
  return [
    ...(sent.length
      ? [`${formatList([...new Set(sent.map((delivery) => delivery.handler))])} accepted it within ${formatLatency(`${slowestMs}ms`)}`]
      : []),
    ...deliveries
      .filter((delivery) => delivery.state === 'sent' && isContact(delivery))
      .reverse()
      .map((delivery) =>
        isReceipt(delivery)
          ? `${getReceiverName(delivery)}: ${delivery.answer}`
          : `${getReceiverName(delivery)} accepted at ${formatTime(delivery.ended, { withSeconds: true })}`
      ),
    ...new Set(
      deliveries
        .filter((delivery) => delivery.state !== 'sent')
        .map((delivery) =>
          delivery.state === 'given-up'
            ? `${getReceiverName(delivery)}${isReceipt(delivery) ? '' : ' failed'}: ${delivery.status ?? ''} ${delivery.answer || delivery.error || ''}`
            : `sending ${isContact(delivery) ? 'the' : 'to'} ${getReceiverName(delivery)}`
        )
    )
  ]
}

function describeChange(change: AlertChange, deliveries: Delivery[], hasGeneratedMessage: boolean): string {
  const acknowledgementText = change.by
    ? ` ${change.by.name}${change.by.note ? `: ${quoteNote(change.by.note)}` : ' acknowledged it'}.`
    : ''
  // A generated message only repeats the ID and the level.
  const message = hasGeneratedMessage || change.message === change.id ? '' : change.message?.replace(/\.$/, '')
  const text =
    change.level === 'OK'
      ? `OK after ${formatDuration(parseDuration(change['open-for']))}.${acknowledgementText}`
      : `${formatLevel(change.level)}${message && `: ${message}`}.`
  const outcomes = describeDeliveries(deliveries.filter((delivery) => delivery.time === change.time && delivery.level === change.level))
  return text + (change.silenced ? ' Silenced.' : outcomes.length ? ` ${outcomes.join(', ')}.` : '')
}

type Response = NonNullable<AlertHistory['responses']>[number]

const describeResponse = ({ what, by, to, note }: Response): string =>
  `${by} ${to ? `handed it to ${to}` : `${what} it`}${note ? `: ${quoteNote(note)}` : ''}.`

export function HistorySection({ alert }: { alert: Pick<AlertRow, 'topic' | 'id' | 'summary'> & { topics?: string[] } }) {
  const from = new Date(Math.floor(now() / DAY) * DAY - 30 * DAY).toISOString()
  const query = { topic: alert.topic, event: alert.id, limit: '12' }
  const history = useResponse<AlertHistory>(`/alerts/history?${new URLSearchParams({ ...query, from })}`, 'alerts deliveries silences')
  const deliveries = useResponse<{ deliveries: Delivery[] }>(
    `/alerts/deliveries?${new URLSearchParams({ event: alert.id, done: 'true', limit: '50' })}`,
    'deliveries'
  )
  const deliveriesUrl = `/notifications?${new URLSearchParams({ event: alert.id })}`
  // An alert's ID may be empty, in which case the server returns the changes of all alerts.
  const changes = history.value?.changes.filter((change) => change.id === alert.id)
  // The handlers in a script have a topic of their own.
  const isOwnTopic = (topic: string) =>
    topic === alert.topic || alert.topics?.includes(topic) || topic.startsWith(`main:${changes?.[0]?.task}:`)
  const alertDeliveries = deliveries.value?.deliveries.filter((delivery) => delivery.event === alert.id && isOwnTopic(delivery.topic)) ?? []
  // Find a handler whose latest notification has not been delivered.
  const undelivered = alertDeliveries.find(
    (delivery, i) =>
      delivery.state !== 'sent' && !isReceipt(delivery) && alertDeliveries.findIndex((other) => other.handler === delivery.handler) === i
  )
  const lines = [
    ...(changes ?? []).map((change) => ({
      time: change.time,
      icon: <LevelIcon level={change.level} size={13} />,
      text: describeChange(change, alertDeliveries, alert.summary !== undefined)
    })),
    ...(history.value?.responses ?? [])
      .slice(0, Number(query.limit))
      .map((response) => ({ time: response.time, icon: <Avatar name={response.by} />, text: describeResponse(response) }))
  ].sort((a, b) => Date.parse(b.time) - Date.parse(a.time))
  return (
    <div class="section">
      <h2>
        What happened <a href={deliveriesUrl}>What was sent?</a>
      </h2>
      <ErrorBanner error={history.error} />
      <div class="log events">
        {lines.map(({ time, icon, text }) => (
          <div key={time + text}>
            <time dateTime={time}>{formatTime(time, { withSeconds: true })}</time>
            {icon}
            <span>{text}</span>
          </div>
        ))}
      </div>
      {changes?.length === 0 && <p class="muted">Nothing in the last 30 days.</p>}
      {undelivered && mayChange() && (
        <a class="block-link" href={deliveriesUrl}>
          Send it again, or change the settings of {undelivered.handler}
        </a>
      )}
    </div>
  )
}
