/* The table of handlers: which alerts each one receives, where it sends them, and whether that works. */

import { mayChange } from '../api/session'
import type { Handler, Receiver } from '../api/types'
import { BarChart } from '../charts/bar_chart'
import { describeConditions, describeDestination, getTaskOfTopic, useReceivers } from '../handlers/receivers'
import { type FedTopic, isUnfed } from '../handlers/topic_sources'
import { formatLatency, formatNumber, formatTime } from '../lib/format'
import { navigate, withQuery } from '../lib/router'

const STATE_LABELS = { failing: 'Failing', slow: 'Slow', works: 'Healthy', idle: 'Not tried yet' }
const STATE_CLASSES = { failing: 'is-CRITICAL error-text', slow: 'is-WARNING', works: 'is-OK', idle: 'muted' }

function describeLastResponse(handler: Handler): string {
  if (handler.fault) return handler.fault
  if (!handler.last) return ''
  const { status, answer, error = '' } = handler.last
  return handler.state !== 'failing' ? formatLatency(handler.last.duration) : status ? `${status} ${answer ?? ''}` : error
}

type HandlerRow = Handler & { topics: string[]; conditions: string; destination: string }

/* Merges the handlers of several topics into one row if they have the same name, conditions, destination and state. A failing one stays
 * separate. */
function mergeHandlers(handlers: Handler[], receivers: Receiver[]): HandlerRow[] {
  const byName = new Map(receivers.map((receiver) => [`${receiver.topic}/${receiver.handler}`, receiver]))
  const rows = new Map<string, HandlerRow>()
  for (const handler of handlers) {
    const name = `${handler.topic}/${handler.handler}`
    const receiver = byName.get(name)
    const [conditions, destination] = receiver
      ? [describeConditions(receiver) || 'all alerts', describeDestination(receiver)]
      : ['', handler.kind]
    const key = handler.state === 'failing' ? name : `${handler.handler} ${conditions} ${destination} ${handler.state}`
    const row = rows.get(key)
    if (!row) {
      rows.set(key, { ...handler, topics: [handler.topic], conditions, destination })
      continue
    }
    row.topics.push(handler.topic)
    row.waiting = (row.waiting ?? 0) + (handler.waiting ?? 0)
    if ((handler.last?.time ?? '') > (row.last?.time ?? '') && handler.last) row.last = handler.last
    // Add up the counts of the last 24 hours. Each hour is a pair of sent and failed notifications.
    const [a, b] = [row.day, handler.day]
    if (a && b)
      row.day = {
        sent: a.sent + b.sent,
        'given-up': a['given-up'] + b['given-up'],
        hours: (a.hours?.length ? a.hours : (b.hours ?? [])).map(([sent, failed], i) =>
          a.hours?.length ? [sent + (b.hours?.[i]?.[0] ?? 0), failed + (b.hours?.[i]?.[1] ?? 0)] : [sent, failed]
        )
      }
  }
  return [...rows.values()]
}

const formatTopics = ({ topics }: HandlerRow): string => (topics.length > 4 ? `${topics.length} topics` : topics.join(', '))

export const getHandlerSettingsUrl = ({ topic, handler }: { topic: string; handler: string }): string => withQuery({ topic, handler })

/* Links to the settings of a handler. A merged row has a link for each topic. */
function HandlerName({ row }: { row: HandlerRow }) {
  // A schedule that is paged by its name has a handler that nobody has defined.
  const isBuiltIn = (topic: string) => row.handler === 'oncall' && topic.startsWith('schedule:')
  const topics = mayChange() ? row.topics.filter((topic) => topic && !getTaskOfTopic(topic) && !isBuiltIn(topic)) : []
  const renderLink = (topic: string, text: string) => (
    <button
      key={topic}
      type="button"
      class="link-button block-link"
      onClick={() => navigate(getHandlerSettingsUrl({ ...row, topic }), { replace: true })}
    >
      {text}
    </button>
  )
  if (!topics[0]) return <b>{row.handler}</b>
  if (row.topics.length === 1) return <b>{renderLink(topics[0], row.handler)}</b>
  return (
    <details>
      <summary>
        <b>{row.handler}</b>
      </summary>
      {topics.map((topic) => renderLink(topic, `of ${topic}`))}
    </details>
  )
}

export function HandlerTable({ handlers, fedTopics }: { handlers: Handler[]; fedTopics: FedTopic[] | undefined }) {
  const receivers = useReceivers()
  return (
    <div>
      <table class="data-table handlers" aria-label="Who gets what">
        <thead>
          <tr>
            <th>Handler</th>
            <th class="desktop-only">Topics</th>
            <th class="desktop-only">Receives</th>
            <th class="desktop-only">Sends to</th>
            <th>State</th>
            <th>Last response</th>
            <th class="desktop-only">Waiting</th>
            <th class="desktop-only">Last 24 h</th>
            <th class="align-right desktop-only">Delivered</th>
            <th class="align-right desktop-only">Failed</th>
          </tr>
        </thead>
        <tbody>
          {mergeHandlers(handlers, receivers).map((handler) => (
            <tr key={`${handler.topic}/${handler.handler}`}>
              <td>
                <HandlerName row={handler} />
                <p class="phone-only muted">
                  {formatTopics(handler)}: {handler.conditions} → {handler.destination}
                </p>
                {handler.topics.every((topic) => isUnfed({ ...handler, topic }, fedTopics)) && (
                  <p class="error-text">No rule uses its topic</p>
                )}
              </td>
              <td class="desktop-only wraps">{formatTopics(handler)}</td>
              <td class="desktop-only wraps">{handler.conditions}</td>
              <td class="desktop-only wraps">{handler.destination}</td>
              <td class={`status ${STATE_CLASSES[handler.state]}`}>
                {handler.kind === 'oncall' && handler.state === 'idle' ? (
                  <a href="/oncall">notifies a schedule</a>
                ) : (
                  STATE_LABELS[handler.state]
                )}{' '}
                {handler.state === 'failing' && handler['failing-since'] && `since ${formatTime(handler['failing-since'])}`}
              </td>
              <td class="message">{describeLastResponse(handler)}</td>
              <td class="desktop-only">{handler.waiting ? formatNumber(handler.waiting) : ''}</td>
              <td class="desktop-only">
                {handler.day?.hours?.length ? (
                  <BarChart
                    values={handler.day.hours.map(([a, b]) => a + b)}
                    failures={handler.day.hours.map(([, b]) => b)}
                    label="Notifications an hour"
                  />
                ) : null}
              </td>
              <td class="align-right desktop-only">{handler.kind !== 'oncall' && formatNumber(handler.day?.sent ?? 0)}</td>
              <td class={handler.day?.['given-up'] ? 'align-right desktop-only error-text' : 'align-right desktop-only'}>
                {handler.kind !== 'oncall' && formatNumber(handler.day?.['given-up'] ?? 0)}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  )
}
