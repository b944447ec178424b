/* The screen "Deliveries": the state of each handler, and the pending, failed and delivered notifications. A dead letter is a failed
 * notification that the server has kept, so that it can be sent again. */
import { useRef, useState } from 'preact/hooks'
import { formatAlertId } from '../alerts/history_texts'
import { deleteResource, ignoreNotFound, mayChange, request, useMembers, useResponse } from '../api/client'
import type { Delivery, Handler, MissingMembers, Receiver } from '../api/types'
import { BarChart } from '../charts/bar_chart'
import { getMemberName, shortenProblem } from '../cluster/member_names'
import {
  Button,
  ErrorBanner,
  LevelIcon,
  ResponseStatus,
  Section,
  showMessage,
  useAction,
  useTitle,
  wideScreenQuery
} from '../components/button'
import { EmptyState } from '../components/empty_state'
import { confirmAction } from '../components/prompt'
import { HandlerDialog, sendTest } from '../handlers/handler_dialog'
import { useHandlerKinds } from '../handlers/option_fields'
import { describeConditions, describeDestination, getTaskOfTopic, useReceivers } from '../handlers/receivers'
import { RouteDialog } from '../handlers/route_dialog'
import { formatLatency, formatNumber, formatTime, pluralize } from '../lib/format'
import { buildPath, navigate, route, withQuery } from '../lib/router'
import { isReceipt } from './receipt'

function describeResult(delivery: Delivery) {
  if (isReceipt(delivery)) return delivery.state === 'sent' ? 'reached' : 'not reached'
  return delivery.state === 'sent'
    ? `${(delivery.attempts ?? 1) > 1 ? `${delivery.attempts} tries, ` : ''}${formatLatency(delivery.duration)}`
    : (delivery.status ?? delivery.state)
}

const summarizeMessage = ({ topic, message = '' }: Delivery): string =>
  topic === 'kapacitor' ? shortenProblem(message.replace(/^at \S+: /, '')) : message

const MAX_FAILED = 50
const DEFAULT_TOPIC = 'ops' // New rules use this topic too.

const STATE_LABELS = { failing: 'Failing', slow: 'Slow', works: 'Healthy', idle: 'Nothing sent yet' }
const STATE_CLASSES = { failing: 'is-CRITICAL bad', slow: 'is-WARNING', works: 'is-OK', idle: 'muted' }

function formatHeadline(handlers: Handler[], deadLetters = 0): string {
  const failing = handlers.filter((handler) => handler.state === 'failing')
  const first = failing[0]
  const suffix = deadLetters ? `. ${pluralize(deadLetters, 'dead letter')}.` : ''
  if (!first) return handlers.length ? `All handlers work${suffix}` : 'There are no handlers: nobody is notified'
  return (
    (failing.length > 1
      ? `${failing.length} handlers are failing`
      : `${first.handler} has been failing since ${formatTime(first['failing-since'])}`) + suffix
  )
}

function describeLastResponse(handler: Handler): string {
  if (!handler.last) return ''
  const { status, answer, error = '' } = handler.last
  return handler.state !== 'failing' ? formatLatency(handler.last.duration) : status ? `${status} ${answer ?? ''}` : error
}

type HandlerRow = Handler & { topics: string[]; conditions: string; destination: string }

/* Merges the handlers of several topics into one row if they have the same name, conditions and destination. A failing one stays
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
    const key = handler.state === 'failing' ? name : `${handler.handler} ${conditions} ${destination} ${handler.state === 'slow'}`
    const row = rows.get(key)
    if (!row) {
      rows.set(key, { ...handler, topics: [handler.topic], conditions, destination })
      continue
    }
    row.topics.push(handler.topic)
    row.waiting = (row.waiting ?? 0) + (handler.waiting ?? 0)
    if ((handler.last?.time ?? '') > (row.last?.time ?? '') && handler.last) row.last = handler.last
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

const listTopics = ({ topics }: HandlerRow): string => (topics.length > 4 ? `${topics.length} topics` : topics.join(', '))

const getHandlerSettingsUrl = ({ topic, handler }: { topic: string; handler: string }): string => withQuery({ topic, handler })

const getDeadLetterId = (delivery: Delivery): number => delivery['dead-letter'] ?? 0
const getDeliveryKey = (delivery: Delivery): string =>
  `${delivery.topic}/${delivery.handler}/${delivery.event}/${delivery.since}/${delivery.member}`

function DeliveryTable({
  rows,
  selected,
  onSelect,
  marked,
  onToggleMark
}: {
  rows: Delivery[]
  selected: Delivery | undefined
  onSelect: (delivery: Delivery) => void
  marked?: ReadonlySet<number>
  onToggleMark?: (id: number) => void
}) {
  return (
    <table class="dels">
      <tbody>
        {rows.map((delivery) => {
          const id = delivery['dead-letter']
          return (
            <tr key={getDeliveryKey(delivery)} class={selected && getDeliveryKey(delivery) === getDeliveryKey(selected) ? 'on' : ''}>
              <td>
                {id !== undefined && onToggleMark && (
                  <input
                    type="checkbox"
                    aria-label={`${delivery.event} to ${delivery.handler}`}
                    checked={!!marked?.has(id)}
                    onChange={() => onToggleMark(id)}
                  />
                )}
              </td>
              <td>
                <time dateTime={delivery.since}>{formatTime(delivery.since, true)}</time>
              </td>
              <td>
                <LevelIcon level={delivery.level} size={13} />
              </td>
              <td>
                <button type="button" class="text id" onClick={() => onSelect(delivery)}>
                  {formatAlertId(delivery.event)}
                </button>
                {!delivery.message?.startsWith(`${delivery.event} is `) && <small class="desk muted">{summarizeMessage(delivery)}</small>}
              </td>
              <td>{delivery.handler}</td>
              <td class="r muted">{describeResult(delivery)}</td>
            </tr>
          )
        })}
      </tbody>
    </table>
  )
}

/* Formats JSON compactly: a value that fits on one line stays there, and long strings are cut. */
function formatJson(value: unknown, indent = '\n '): string {
  if (typeof value === 'string' && value.length > 200) return `${JSON.stringify(value.slice(0, 100))} …`
  const flat = JSON.stringify(value)
  if (flat.length < 70 || !(value instanceof Object)) return flat
  const isList = Array.isArray(value)
  const parts = Object.entries(value).map(([k, x]) => (isList ? '' : `${JSON.stringify(k)}: `) + formatJson(x, `${indent} `))
  return (isList ? '[' : '{') + parts.join(`,${indent}`) + (isList ? ']' : '}')
}

const formatBody = (text: string): string => {
  try {
    return formatJson(JSON.parse(text))
  } catch {
    return text
  }
}

/* Shows the body of the notification. The server withholds it from read-only users. */
function SentBody({ delivery }: { delivery: Delivery }) {
  const query = { body: 'true', done: 'true', topic: delivery.topic, event: delivery.event, handler: delivery.handler }
  const all = useResponse<{ deliveries: Delivery[] }>(`/alerts/deliveries?${new URLSearchParams(query)}`, 'deliveries').value?.deliveries
  const withBody = all?.find((other) => other.since === delivery.since && other.ended === delivery.ended)
  const [isExpanded, setExpanded] = useState(false)
  if (withBody?.body === undefined) return null
  const short = formatBody(withBody.body)
  return (
    <div class="part">
      <h2>What was sent</h2>
      <p class="muted">{withBody.to}</p>
      <pre>{isExpanded ? withBody.body : short}</pre>
      {short.includes(' …') && <Button label="Show in full" pressed={isExpanded} onClick={() => setExpanded(!isExpanded)} />}
      {withBody['body-bytes'] && <p class="muted">This is the beginning of {formatNumber(withBody['body-bytes'])} bytes.</p>}
    </div>
  )
}

function DeliveryDetails({ delivery }: { delivery: Delivery }) {
  const members = useMembers()
  const sender = members?.find((member) => member.id === delivery.member)
  const testable = useHandlerKinds()?.find((kind) => kind.kind === delivery.kind)?.testable
  const [runAction, error] = useAction()
  const test = async () => {
    await sendTest(delivery)
    showMessage(`${delivery.handler} accepted a test message.`)
  }
  return (
    <>
      <div class="part">
        <h2>
          <span>
            <bdi>{formatAlertId(delivery.event)}</bdi>, {formatTime(delivery.since, true)}
          </span>{' '}
          <a href={buildPath('alerts', delivery.topic, delivery.event)}>Open the alert</a>
        </h2>
        <div class="log two">
          <div>
            <time>{formatTime(delivery.since, true)}</time>
            <span>
              {isReceipt(delivery) ? 'Receipt for a message' : sender ? `${getMemberName(sender)} sent it` : 'Sent'} to {delivery.handler}{' '}
              {delivery.kind && `(${delivery.kind})`}
              {(delivery.attempts ?? 1) > 1 && `, ${delivery.attempts} tries`}
            </span>
          </div>
          {delivery.ended && (
            <div>
              <time>{formatTime(delivery.ended, true)}</time>
              <span>
                {delivery.status && (
                  <>
                    Answer <b>{delivery.status}</b>{' '}
                  </>
                )}
                <code>{delivery.answer || (!delivery.status && delivery.error)}</code>
                {!isReceipt(delivery) && (delivery.state === 'given-up' ? ' Dead letter.' : ` after ${formatLatency(delivery.duration)}`)}
              </span>
            </div>
          )}
        </div>
        <ErrorBanner error={error} />
        {delivery.handler.includes('/') ? (
          <a class="go" href="/oncall">
            Test the contacts of {delivery.handler.split('/')[0]}
          </a>
        ) : (
          delivery.kind &&
          mayChange() && (
            <div class="acts">
              {testable && <Button label={`Try ${delivery.handler} with a test message`} onClick={() => runAction(test)} />}
              <Button label="Change its settings" onClick={() => navigate(getHandlerSettingsUrl(delivery), true)} />
            </div>
          )
        )}
      </div>
      {delivery.error && delivery.answer && (
        <div class="part">
          <h2>What went wrong</h2>
          <p>{delivery.error}</p>
        </div>
      )}
      <SentBody delivery={delivery} />
    </>
  )
}

/* Links to the settings of a handler. A merged row has a link for each topic. */
function HandlerName({ row }: { row: HandlerRow }) {
  const topics = mayChange() ? row.topics.filter((topic) => topic && !getTaskOfTopic(topic)) : []
  const link = (topic: string, text: string) => (
    <button key={topic} type="button" class="text go" onClick={() => navigate(getHandlerSettingsUrl({ ...row, topic }), true)}>
      {text}
    </button>
  )
  if (!topics[0]) return <b>{row.handler}</b>
  if (row.topics.length === 1) return <b>{link(topics[0], row.handler)}</b>
  return (
    <details>
      <summary>
        <b>{row.handler}</b>
      </summary>
      {topics.map((topic) => link(topic, `of ${topic}`))}
    </details>
  )
}

export function DeliveriesScreen() {
  const { query } = route.use()
  const event = query.get('event') ?? ''
  const getListPath = (result: string, limit: number) =>
    `/alerts/deliveries?${new URLSearchParams({ done: 'true', result, limit: `${limit}`, ...(event ? { event } : {}) })}`
  const handlers = useResponse<{ handlers: Handler[]; 'dead-letters'?: number }>('/alerts/handlers', 'handlers deliveries')
  const failed = useResponse<{ deliveries: Delivery[]; total: number } & MissingMembers>(getListPath('given-up', MAX_FAILED), 'deliveries')
  const sent = useResponse<{ deliveries: Delivery[]; total: number }>(getListPath('sent', 25), 'deliveries')
  // The server lists pending deliveries before finished ones.
  const waiting =
    useResponse<{ deliveries: Delivery[] }>(getListPath('', 50), 'deliveries').value?.deliveries.filter((delivery) => !delivery.ended) ?? []
  const deadLetters = (failed.value?.deliveries ?? []).filter((delivery) => delivery['dead-letter'] !== undefined)
  const unreached = (failed.value?.deliveries ?? []).filter(isReceipt)
  // The history of a member that is down has been copied, but its dead letters are out of reach.
  const stranded = failed.value?.missing?.length
    ? failed.value.deliveries.filter((delivery) => !deadLetters.includes(delivery) && !isReceipt(delivery))
    : []
  const detailsPane = useRef<HTMLElement>(null)
  // On a phone, the details are below the lists.
  const onSelect = (delivery: Delivery) => {
    navigate(withQuery({ one: getDeliveryKey(delivery) }), true)
    if (!wideScreenQuery.matches) detailsPane.current?.scrollIntoView()
  }
  // The user has inverted the default mark of these dead letters.
  const [toggled, setToggled] = useState<ReadonlySet<number>>(new Set())
  const [runAction, error] = useAction()
  // By default, the latest dead letter of each alert is marked, which is the first in the list. Sending it discards the older ones.
  const findLatest = (delivery: Delivery) =>
    deadLetters.find((other) => other.topic === delivery.topic && other.handler === delivery.handler && other.event === delivery.event) ??
    delivery
  const marked = new Set(
    deadLetters.filter((delivery) => (findLatest(delivery) === delivery) !== toggled.has(getDeadLetterId(delivery))).map(getDeadLetterId)
  )
  const onToggleMark = (id: number) => {
    const next = new Set(toggled)
    if (!next.delete(id)) next.add(id)
    setToggled(next)
  }
  const allHandlers = handlers.value?.handlers ?? []
  const receivers = useReceivers()
  const editedHandler = allHandlers.find((handler) => handler.topic === query.get('topic') && handler.handler === query.get('handler'))
  const closeDialog = () => navigate(withQuery({ new: '', topic: '', handler: '' }), true)
  const queuedCount = allHandlers.reduce((sum, handler) => sum + (handler.waiting ?? 0), 0)
  const rows = [...waiting, ...(failed.value?.deliveries ?? []), ...(sent.value?.deliveries ?? [])]
  const selected =
    rows.find((delivery) => getDeliveryKey(delivery) === query.get('one')) ?? deadLetters[0] ?? stranded[0] ?? sent.value?.deliveries[0]
  useTitle('Deliveries')
  const resendMarked = async () => {
    const outdated = deadLetters.filter(
      (delivery) =>
        !marked.has(getDeadLetterId(delivery)) &&
        !toggled.has(getDeadLetterId(delivery)) &&
        marked.has(getDeadLetterId(findLatest(delivery)))
    )
    let sent = 0
    for (const id of marked) sent += (await request('POST', `/alerts/dead-letters/${id}/replay`).catch(ignoreNotFound)) ? 0 : 1
    for (const delivery of outdated) await deleteResource(`/alerts/dead-letters/${getDeadLetterId(delivery)}`)
    showMessage(
      `${pluralize(sent, 'notification')} sent again.${sent < marked.size ? ' The others were already sent or removed.' : ''}` +
        (outdated.length ? ` ${pluralize(outdated.length, 'outdated one')} removed.` : '')
    )
  }
  const discardMarked = async () => {
    if (!(await confirmAction(`Discard ${pluralize(marked.size, 'notification')}`, 'They are deleted and will not be sent.'))) return
    for (const id of marked) await deleteResource(`/alerts/dead-letters/${id}`)
  }
  return (
    <main>
      <ResponseStatus response={{ ...handlers, value: failed.value }} />
      <div class="verdict">
        <h1>{handlers.value ? formatHeadline(allHandlers, handlers.value['dead-letters']) : 'Deliveries'}</h1>
        {allHandlers.some((handler) => handler.topic && !getTaskOfTopic(handler.topic)) && (
          <Button label="Who would be notified?" onClick={() => navigate(withQuery({ route: 'yes' }), true)} />
        )}
        {mayChange() && handlers.value && (
          <Button primary={!allHandlers.length} label="New handler…" onClick={() => navigate(withQuery({ new: DEFAULT_TOPIC }), true)} />
        )}
      </div>
      {handlers.value && !allHandlers.length && (
        <EmptyState icon="Deliveries">
          A handler sends the alerts of a topic to a webhook, a chat, a mailbox or a pager. A <a href="/oncall">schedule</a> notifies the
          people who are on call, one after the other.
        </EmptyState>
      )}
      {query.has('route') && <RouteDialog onClose={() => navigate(withQuery({ route: '' }), true)} />}
      {mayChange() && query.has('new') && <HandlerDialog topic={query.get('new') ?? DEFAULT_TOPIC} onClose={closeDialog} />}
      {mayChange() && editedHandler && (
        <HandlerDialog key={getHandlerSettingsUrl(editedHandler)} existing={editedHandler} onClose={closeDialog} />
      )}
      {allHandlers.length > 0 && !event && (
        <div>
          <table class="wide-rows handlers" aria-label="Who gets what">
            <thead>
              <tr>
                <th>Handler</th>
                <th class="desk">Topics</th>
                <th class="desk">Receives</th>
                <th class="desk">Sends to</th>
                <th>State</th>
                <th>Last response</th>
                <th class="desk">Waiting</th>
                <th class="desk">Last 24 h</th>
                <th class="r desk">Delivered</th>
                <th class="r desk">Failed</th>
              </tr>
            </thead>
            <tbody>
              {mergeHandlers(allHandlers, receivers).map((handler) => (
                <tr key={`${handler.topic}/${handler.handler}`}>
                  <td>
                    <HandlerName row={handler} />
                    <p class="phone muted">
                      {listTopics(handler)}: {handler.conditions} → {handler.destination}
                    </p>
                  </td>
                  <td class="desk wraps">{listTopics(handler)}</td>
                  <td class="desk wraps">{handler.conditions}</td>
                  <td class="desk wraps">{handler.destination}</td>
                  <td class={`status ${STATE_CLASSES[handler.state]}`}>
                    {handler.kind === 'oncall' && handler.state === 'idle' ? (
                      <a href="/oncall">notifies a schedule</a>
                    ) : (
                      STATE_LABELS[handler.state]
                    )}{' '}
                    {handler.state === 'failing' && `since ${formatTime(handler['failing-since'])}`}
                  </td>
                  <td class="msg">{describeLastResponse(handler)}</td>
                  <td class="desk">{handler.waiting ? formatNumber(handler.waiting) : ''}</td>
                  <td class="desk">
                    {handler.day?.hours?.length ? (
                      <BarChart
                        values={handler.day.hours.map(([a, b]) => a + b)}
                        failures={handler.day.hours.map(([, b]) => b)}
                        label="Notifications an hour"
                      />
                    ) : null}
                  </td>
                  <td class="r desk">{handler.kind !== 'oncall' && formatNumber(handler.day?.sent ?? 0)}</td>
                  <td class={handler.day?.['given-up'] ? 'r desk bad' : 'r desk'}>
                    {handler.kind !== 'oncall' && formatNumber(handler.day?.['given-up'] ?? 0)}
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
      <div class={selected ? 'split' : ''}>
        <section class="pane" aria-label="Notifications">
          {event && (
            <p class="pad muted">
              Showing the notifications of <bdi>{formatAlertId(event)}</bdi>. <a href="/deliveries">Show all</a>
            </p>
          )}
          {waiting.length > 0 && (
            <Section title="Pending" count={event ? waiting.length : Math.max(queuedCount, waiting.length)}>
              <DeliveryTable rows={waiting} selected={selected} onSelect={onSelect} />
            </Section>
          )}
          {deadLetters.length > 0 && (
            <>
              <div class="verdict">
                <h2>Dead letters</h2>
                {mayChange() && (
                  <>
                    <Button
                      primary
                      shortcut="r"
                      label={`Send ${marked.size} again`}
                      disabled={!marked.size}
                      onClick={() => runAction(resendMarked)}
                    />
                    <Button label="Discard…" disabled={!marked.size} onClick={() => runAction(discardMarked)} />
                  </>
                )}
              </div>
              <ErrorBanner error={error} title="Not sent." />
              {(handlers.value?.['dead-letters'] ?? 0) > deadLetters.length && (
                <p class="pad muted">These are the latest {deadLetters.length}.</p>
              )}
              <DeliveryTable
                rows={deadLetters}
                selected={selected}
                onSelect={onSelect}
                {...(mayChange() ? { marked, onToggleMark } : {})}
              />
            </>
          )}
          {stranded.length > 0 && (
            <Section title="Failed" count={stranded.length}>
              <DeliveryTable rows={stranded} selected={selected} onSelect={onSelect} />
            </Section>
          )}
          {unreached.length > 0 && (
            <Section title="Calls and SMS that reached nobody" count={unreached.length}>
              <DeliveryTable rows={unreached} selected={selected} onSelect={onSelect} />
            </Section>
          )}
          <ErrorBanner error={sent.error} />
          {sent.value && (allHandlers.length > 0 || sent.value.total > 0) && (
            <Section title="Delivered" count={sent.value.total}>
              <DeliveryTable rows={sent.value.deliveries} selected={selected} onSelect={onSelect} />
            </Section>
          )}
        </section>
        <section ref={detailsPane} class="pane" aria-label="One notification">
          {selected && <DeliveryDetails key={getDeliveryKey(selected)} delivery={selected} />}
        </section>
      </div>
    </main>
  )
}
