/* Arranges the sections below the header of an alert, and has the two small ones: related alerts, and the alert's origin. */
import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { mayChange, useMembers, useResponse } from '../../api/client'
import type { AlertChange, AlertHistory, AlertList, AlertRow, Delivery, Explanation, NotificationExplanation } from '../../api/types'
import { Plot } from '../../charts/plot'
import { formatList } from '../../cluster/member_names'
import { Avatar } from '../../components/avatar'
import { Button, ErrorBanner, getAlertUrl, getExplanationPath, LevelIcon } from '../../components/button'
import { isReceipt } from '../../deliveries/receipt'
import { getProductName } from '../../handlers/products'
import { formatAge, formatDuration, formatLatency, formatLevel, formatNumber, formatTime, now, parseDuration } from '../../lib/format'
import { buildPath, navigate } from '../../lib/router'
import { useShortcuts } from '../../lib/shortcuts'
import { formatFilterTerm } from '../../silences/terms'
import { getAlertName, getAlertSummary, getTaskId } from '../alert_names'
import { quoteNote, shortenIds } from '../history_texts'
import { ExternalLink, linkify } from './alert_pane'
import { EscalationSection } from './escalation_section'

const DAY = 86_400_000

/* The details of an alert are HTML that was written for mail. Only their text, line breaks and links are rendered. */
function renderAsText(node: Node): ComponentChildren {
  const text = node.nodeValue ?? ''
  if (node.nodeType === 3) return text.trim() ? linkify(text) : ' '
  if (/^(SCRIPT|STYLE|HEAD|#comment)$/.test(node.nodeName)) return null
  const children = [...node.childNodes].map(renderAsText)
  const href = (node as Element).getAttribute?.('href') ?? ''
  if (/^https?:/.test(href)) return <ExternalLink href={href}>{node.textContent}</ExternalLink>
  return /^(P|DIV|H\d|[OU]L|LI|T[RABLE]+|BR|PRE)$/.test(node.nodeName) ? <span class="line">{children}</span> : children
}

const isRunbook = (name: string) => /^runbook(_url)?$/i.test(name)
const isUrl = (value: unknown) => /^\s*https?:\/\//i.test(`${value}`)

/* Links to the runbook in a tag, field or annotation of the alert, if it has one. */
export function RunbookLink({ alert }: { alert: AlertRow }) {
  const found = Object.entries({ ...alert.tags, ...alert.fields }).find(([name, value]) => isRunbook(name) && isUrl(value))
  return found ? (
    <p>
      <a class="runbook" data-icon="Runbook" href={`${found[1]}`} target="_blank" rel="noreferrer">
        Runbook
      </a>
    </p>
  ) : null
}

/* Shows the note of the acknowledgement and the link to the runbook. */
export const ResponderNotes = ({ alert }: { alert: AlertRow }) => (
  <>
    {alert.by?.note && (
      <p class="remark">
        <Avatar name={alert.by.name} />
        {alert.by.name}: {quoteNote(alert.by.note)}
      </p>
    )}
    <RunbookLink alert={alert} />
  </>
)

/* Shows the description and the other annotations of a Prometheus alert, which are plain text. */
function PlainDescription({ alert }: { alert: AlertRow }) {
  const text = alert.advice ?? (alert.details === alert.message ? '' : alert.details)
  const isShownElsewhere = (name: string, value: string) =>
    ['generatorURL', 'endsAt', 'summary', 'description'].includes(name) ||
    [alert.message, alert.details].includes(value) ||
    (isRunbook(name) && isUrl(value))
  const others = Object.entries(alert.fields ?? {}).filter(([name, value]) => typeof value === 'string' && !isShownElsewhere(name, value))
  if (!text && !others.length) return null
  return (
    <div class="part">
      <h2>{alert.advice ? 'What to do' : 'Description'}</h2>
      <p class="details">{linkify(text ?? '')}</p>
      {others.map(([name, value]) => (
        <p key={name} class="details">
          <span class="muted">{name}:</span> {linkify(`${value}`)}
        </p>
      ))}
    </div>
  )
}

function HtmlDetails({ text = '' }: { text?: string | undefined }) {
  // DOMParser executes nothing. Event handlers are removed only so that the browser does not log that it has blocked them.
  const body = new DOMParser().parseFromString(
    text.replace(/<[a-z][^<>]*/gi, (tag) => tag.replace(/\son\w+=/gi, ' x=')),
    'text/html'
  ).body
  const plain = body.textContent?.trim()
  if (!plain || plain.startsWith('{')) return null
  return (
    <div class="part">
      <p class="details">{renderAsText(body)}</p>
    </div>
  )
}

/* Returns phrases such as "pager and chat accepted it within 0.4 s". People's contacts are notified step by step, so each has its own
 * time. */
function describeDeliveries(deliveries: Delivery[]): string[] {
  const isContact = (delivery: Delivery) => delivery.handler.includes('/')
  const sent = deliveries.filter((delivery) => delivery.state === 'sent' && !isContact(delivery))
  const slowest = Math.max(...sent.map((delivery) => parseDuration(delivery.duration)))
  return [
    ...(sent.length
      ? [`${formatList([...new Set(sent.map((delivery) => delivery.handler))])} accepted it within ${formatLatency(`${slowest}ms`)}`]
      : []),
    ...deliveries
      .filter((delivery) => delivery.state === 'sent' && isContact(delivery))
      .reverse()
      .map((delivery) =>
        isReceipt(delivery)
          ? `${delivery.handler}: ${delivery.answer}`
          : `${delivery.handler} accepted it at ${formatTime(delivery.ended, true)}`
      ),
    ...new Set(
      deliveries
        .filter((delivery) => delivery.state !== 'sent')
        .map((delivery) =>
          delivery.state === 'given-up'
            ? `${delivery.handler}${isReceipt(delivery) ? '' : ' failed'}: ${delivery.status ?? ''} ${delivery.answer || delivery.error || ''}`
            : `sending to ${delivery.handler}`
        )
    )
  ]
}

function describeChange(change: AlertChange, deliveries: Delivery[], isGenerated: boolean): string {
  const by = change.by ? ` ${change.by.name}${change.by.note ? `: ${quoteNote(change.by.note)}` : ' acknowledged it'}.` : ''
  // A generated message only repeats the ID and the level.
  const message = isGenerated || change.message === change.id ? '' : change.message?.replace(/\.$/, '')
  const text =
    change.level === 'OK'
      ? `OK after ${formatDuration(parseDuration(change['open-for']))}.${by}`
      : `${formatLevel(change.level)}${message && `: ${message}`}.`
  const outcomes = describeDeliveries(deliveries.filter((delivery) => delivery.time === change.time && delivery.level === change.level))
  return text + (change.silenced ? ' Silenced.' : outcomes.length ? ` ${outcomes.join(', ')}.` : '')
}

function HistorySection({ alert }: { alert: Pick<AlertRow, 'topic' | 'id' | 'summary'> & { topics?: string[] } }) {
  const from = new Date(Math.floor(now() / DAY) * DAY - 30 * DAY).toISOString()
  const query = { topic: alert.topic, event: alert.id, limit: '12' }
  const history = useResponse<AlertHistory>(`/alerts/history?${new URLSearchParams({ ...query, from })}`, 'alerts deliveries')
  const deliveries = useResponse<{ deliveries: Delivery[] }>(
    `/alerts/deliveries?${new URLSearchParams({ event: alert.id, done: 'true', limit: '50' })}`,
    'deliveries'
  )
  const deliveriesUrl = `/deliveries?${new URLSearchParams({ event: alert.id })}`
  // An alert's ID may be empty, in which case the server returns the changes of all alerts.
  const changes = history.value?.changes.filter((change) => change.id === alert.id)
  // The handlers in a script have a topic of their own.
  const isOwnTopic = (topic: string) =>
    topic === alert.topic || alert.topics?.includes(topic) || topic.startsWith(`main:${changes?.[0]?.task}:`)
  const all = deliveries.value?.deliveries.filter((delivery) => delivery.event === alert.id && isOwnTopic(delivery.topic)) ?? []
  // Find a handler whose latest notification has not been delivered.
  const undelivered = all.find(
    (delivery, i) => delivery.state !== 'sent' && !isReceipt(delivery) && all.findIndex((other) => other.handler === delivery.handler) === i
  )
  return (
    <div class="part">
      <h2>
        What happened <a href={deliveriesUrl}>What was sent?</a>
      </h2>
      <ErrorBanner error={history.error} />
      <div class="log events">
        {changes?.map((change) => (
          <div key={change.time + change.level}>
            <time dateTime={change.time}>{formatTime(change.time, true)}</time>
            <LevelIcon level={change.level} size={13} />
            <span>{describeChange(change, all, alert.summary !== undefined)}</span>
          </div>
        ))}
      </div>
      {changes?.length === 0 && <p class="muted">Nothing in the last 30 days.</p>}
      {undelivered && mayChange() && (
        <a class="go" href={deliveriesUrl}>
          Send it again, or change the settings of {undelivered.handler}
        </a>
      )}
    </div>
  )
}

function ReceiversSection({ alert }: { alert: AlertRow }) {
  const { value } = useResponse<NotificationExplanation>(
    `/alerts/why${buildPath(alert.topic, alert.id)}`,
    'alerts deliveries silences handlers'
  )
  if (!value) return null
  const skipped = value.receivers.filter((receiver) => !receiver.time)
  return (
    <div class="part">
      <h2>Who was notified?</h2>
      {value['held-by'] && <p>Further notifications are held back by {shortenIds(value['held-by'])}.</p>}
      {!value.receivers.length && (
        <p class="muted">
          Nobody: its topics have no handlers.{' '}
          {mayChange() && !alert.topic.startsWith('main:') && (
            <a href={`/deliveries?${new URLSearchParams({ new: alert.topic })}`}>New handler</a>
          )}
        </p>
      )}
      <ul class="receivers">
        {value.receivers
          .filter((receiver) => receiver.time)
          .map((receiver) => (
            <li key={`${receiver.topic}/${receiver.handler}`} class="ends">
              <span>
                <b class="id">{receiver.handler}</b> <span class="muted">{getProductName(receiver.kind)}</span>
              </span>
              <span class={`badge is-${receiver.result === 'sent' ? 'OK' : 'CRITICAL'}`}>
                {RESULT_LABELS[receiver.result] ?? receiver.result} {formatTime(receiver.time, true)}
              </span>
            </li>
          ))}
        {[...new Set(skipped.map((receiver) => receiver.reason))].map((reason) => (
          <li key={reason}>
            {skipped
              .filter((receiver) => receiver.reason === reason)
              .map((receiver) => receiver.handler)
              .join(', ')}
            <small class="line muted">
              Not sent: {shortenIds(reason?.replace(/^(?=(acknowledgement|silence) )/, 'held back by ') ?? '')}.
            </small>
          </li>
        ))}
      </ul>
    </div>
  )
}

const RESULT_LABELS: Record<string, string> = { sent: 'Sent', retrying: 'Retrying since', refused: 'Refused', 'not reached': 'Not reached' }

function useExplanation(alert: AlertRow) {
  const ofNode = useResponse<Explanation>(getTaskId(alert) && getExplanationPath(alert), 'alerts', 15_000)
  // An edit of the script renumbers its nodes, while the alert stays open.
  const isRenamed = ofNode.value?.nodes.every((node) => node.node !== alert.node)
  const ofTask = useResponse<Explanation>(isRenamed ? getExplanationPath({ ...alert, node: '' }) : '', 'alerts', 15_000)
  return isRenamed ? ofTask : ofNode
}

/* A deadman compares the number of points, which the node stats() calls "emitted". */
const isDeadman = (alert: AlertRow): boolean => alert.name === 'stats' && alert.fields?.emitted !== undefined

/* Shows the latest value, because the alert's message is from its last change of level. It shows nothing if the message has that value. */
export function CurrentValue({ alert }: { alert: AlertRow }) {
  const { series, 'last-data': lastData } = useExplanation(alert).value?.why ?? {}
  if (isDeadman(alert))
    return lastData ? (
      <strong class="line">
        Last data at {formatTime(lastData, true)}, {formatAge(lastData)} ago
      </strong>
    ) : null
  const value = series?.values.findLast((v) => v !== null)
  if (typeof value !== 'number') return null
  const isInSummary = getAlertSummary(alert)
    .match(/-?\d+(\.\d+)?/g)
    ?.some((n) => formatNumber(Number(n)) === formatNumber(value))
  return isInSummary ? null : <span class="muted">now {formatNumber(value)}</span>
}

function ValuesSection({ alert }: { alert: AlertRow }) {
  const task = getTaskId(alert)
  const { value, error } = useExplanation(alert)
  const evaluation = value?.why
  const explanationUrl = `${buildPath('tasks', task)}?${new URLSearchParams({ why: alert.id, ...(alert['level-since'] ? { at: alert['level-since'] } : {}) })}`
  useShortcuts(task ? { w: () => navigate(explanationUrl) } : {})
  if (!evaluation?.series && !error) return null
  return (
    <div class="part">
      <h2>
        {isDeadman(alert) ? 'Points received' : (evaluation?.series?.field ?? 'Values')} <a href={explanationUrl}>Why did it fire?</a>
      </h2>
      {isDeadman(alert) && evaluation?.series?.values.every((v) => !v) ? (
        <p class="muted">No points have arrived recently.</p>
      ) : evaluation ? (
        <Plot evaluation={evaluation} />
      ) : (
        <p class="muted">{error?.message}</p>
      )}
    </div>
  )
}

function RelatedAlerts({ alert }: { alert: AlertRow }) {
  const tags = Object.entries(alert.tags ?? {})
  const [tag, value] = tags.find(([t]) => t === 'host') ?? tags.find(([, v]) => v && alert.id.includes(v)) ?? []
  const response = useResponse<AlertList>(
    tag ? `/alerts/events?${new URLSearchParams({ filter: formatFilterTerm(tag, value ?? ''), limit: '6' })}` : '',
    'alerts'
  )
  const others = response.value?.events.filter((other) => other.id !== alert.id || other.topic !== alert.topic)
  if (!others?.length) return null
  return (
    <div class="part">
      <h2>
        <span>
          Also open on <bdi>{value}</bdi>
        </span>
      </h2>
      {others.map((other) => (
        <a key={getAlertUrl(other)} class="go also" href={getAlertUrl(other)}>
          <LevelIcon level={other.level} /> <b>{getAlertName(other)}</b> {getAlertSummary(other)}{' '}
          <span class="muted">{formatAge(other['level-since'])}</span>
        </a>
      ))}
    </div>
  )
}

interface TopicOwners {
  topics: { owners: { id: string; 'api-address'?: string }[] }[]
}

function TagChips({ tags = {} }: { tags?: Record<string, string> | undefined }) {
  const [limit, setLimit] = useState(20)
  const all = Object.entries(tags)
  return (
    <p class="chips">
      {all.slice(0, limit).map(([tag, value]) => (
        <a key={tag} class="chip" href={`/?${new URLSearchParams({ filter: formatFilterTerm(tag, value) })}`}>
          {tag}={value}
        </a>
      ))}
      {all.length > limit && <Button label={`All ${formatNumber(all.length)} tags`} onClick={() => setLimit(all.length)} />}
    </p>
  )
}

function OriginSection({ alert }: { alert: AlertRow }) {
  const { topic } = alert
  const deliverer = useResponse<TopicOwners>(`/cluster/topics?topic=${encodeURIComponent(topic)}`, 'members').value?.topics[0]?.owners[0]
  const members = useMembers()
  return (
    <div class="part">
      <h2>Comes from</h2>
      <TagChips tags={alert.tags} />
      <p>
        {getTaskId(alert) ? (
          <>
            Task <a href={buildPath('tasks', getTaskId(alert))}>{alert.task}</a>,{' '}
          </>
        ) : (
          /^http/.test(`${alert.fields?.generatorURL}`) && (
            <>
              <ExternalLink href={`${alert.fields?.generatorURL}`}>Why did it fire?</ExternalLink>,{' '}
            </>
          )
        )}
        topic <a href={`/?${new URLSearchParams({ filter: `topic=${topic}` })}`}>{topic}</a>
        {deliverer && `, delivered by ${members?.find((member) => member.id === deliverer.id)?.name ?? deliverer['api-address']}`}
      </p>
    </div>
  )
}

/* `alert` is undefined if only the history of the alert is known. */
export function AlertSections({ topic, id, alert }: { topic: string; id: string; alert: AlertRow | undefined }) {
  if (!alert) return <HistorySection alert={{ topic, id }} />
  return (
    <>
      <EscalationSection alert={alert} />
      {alert['details-format'] === 'html' ? (
        <HtmlDetails text={alert.details} />
      ) : (
        alert['details-format'] && <PlainDescription alert={alert} />
      )}
      <ValuesSection alert={alert} />
      <ReceiversSection alert={alert} />
      <HistorySection alert={alert} />
      <RelatedAlerts alert={alert} />
      <OriginSection alert={alert} />
    </>
  )
}
