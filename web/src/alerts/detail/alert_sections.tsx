/* What is known of an alert: plot, what happened, who was notified, earlier times. */
import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { mayChange, useAnswer, useMembers } from '../../api/client'
import type { AlertList, AlertRow, Change, Delivery, Explanation, History, Receivers } from '../../api/types'
import { Plot } from '../../charts/plot'
import { list } from '../../cluster/member_names'
import { Avatar } from '../../components/avatar'
import { addressOf, Button, locateExplanation, Mark, Refusal } from '../../components/button'
import { isReceipt } from '../../deliveries/receipt'
import { nameProduct } from '../../handlers/products'
import { clock, duration, now, number, since, span, title, took } from '../../lib/format'
import { go, path } from '../../lib/router'
import { useKeys } from '../../lib/shortcuts'
import { asWord } from '../../silences/terms'
import { alertName, summarize, taskOf } from '../alert_names'
import { quoteNote, shortenIds } from '../history_texts'
import { Away, linked } from './alert_pane'
import { Escalation } from './escalation_section'

const DAYS = 86_400_000

/* Details are HTML for mail. Here they are lines of text, with links. */
function lines(node: Node): ComponentChildren {
  const text = node.nodeValue ?? ''
  if (node.nodeType === 3) return text.trim() ? linked(text) : ' '
  if (/^(SCRIPT|STYLE|HEAD|#comment)$/.test(node.nodeName)) return null
  const inside = [...node.childNodes].map(lines)
  const href = (node as Element).getAttribute?.('href') ?? ''
  if (/^https?:/.test(href)) return <Away href={href}>{node.textContent}</Away>
  return /^(P|DIV|H\d|[OU]L|LI|T[RABLE]+|BR|PRE)$/.test(node.nodeName) ? <span class="line">{inside}</span> : inside
}

const isRunbook = (name: string) => /^runbook(_url)?$/i.test(name)
const isAddress = (value: unknown) => /^\s*https?:\/\//i.test(`${value}`)

/* A link to the runbook in a tag, field or annotation of the alert, if it has one. */
export function Runbook({ e }: { e: AlertRow }) {
  const found = Object.entries({ ...e.tags, ...e.fields }).find(([name, value]) => isRunbook(name) && isAddress(value))
  return found ? (
    <p>
      <a class="runbook" data-icon="Runbook" href={`${found[1]}`} target="_blank" rel="noreferrer">
        Runbook
      </a>
    </p>
  ) : null
}

/* What helps the next responder: the note of the acknowledgement, and the runbook. */
export const Pointers = ({ e }: { e: AlertRow }) => (
  <>
    {e.by?.note && (
      <p class="remark">
        <Avatar name={e.by.name} />
        {e.by.name}: {quoteNote(e.by.note)}
      </p>
    )}
    <Runbook e={e} />
  </>
)

/* The description and the other annotations of a Prometheus alert, which are plain text. */
function Description({ e }: { e: AlertRow }) {
  const text = e.advice ?? (e.details === e.message ? '' : e.details)
  const isShownElsewhere = (name: string, value: string) =>
    ['generatorURL', 'endsAt', 'summary', 'description'].includes(name) ||
    [e.message, e.details].includes(value) ||
    (isRunbook(name) && isAddress(value))
  const others = Object.entries(e.fields ?? {}).filter(([name, value]) => typeof value === 'string' && !isShownElsewhere(name, value))
  if (!text && !others.length) return null
  return (
    <div class="part">
      <h2>{e.advice ? 'What to do' : 'Description'}</h2>
      <p class="details">{linked(text ?? '')}</p>
      {others.map(([name, value]) => (
        <p key={name} class="details">
          <span class="muted">{name}:</span> {linked(`${value}`)}
        </p>
      ))}
    </div>
  )
}

function Details({ text = '' }: { text?: string | undefined }) {
  // Nothing in it is executed. Without event handlers the browser does not report that it blocks them.
  const body = new DOMParser().parseFromString(
    text.replace(/<[a-z][^<>]*/gi, (tag) => tag.replace(/\son\w+=/gi, ' x=')),
    'text/html'
  ).body
  const plain = body.textContent?.trim()
  if (!plain || plain.startsWith('{')) return null
  return (
    <div class="part">
      <p class="details">{lines(body)}</p>
    </div>
  )
}

/* "pager and chat accepted it within 0.4 s". The contacts of people are notified step by step, so each has its time. */
function told(all: Delivery[]): string[] {
  const isContact = (d: Delivery) => d.handler.includes('/')
  const sent = all.filter((d) => d.state === 'sent' && !isContact(d))
  const slowest = Math.max(...sent.map((d) => duration(d.duration)))
  return [
    ...(sent.length ? [`${list([...new Set(sent.map((d) => d.handler))])} accepted it within ${took(`${slowest}ms`)}`] : []),
    ...all
      .filter((d) => d.state === 'sent' && isContact(d))
      .reverse()
      .map((d) => (isReceipt(d) ? `${d.handler}: ${d.answer}` : `${d.handler} accepted it at ${clock(d.ended, true)}`)),
    ...new Set(
      all
        .filter((d) => d.state !== 'sent')
        .map((d) =>
          d.state === 'given-up'
            ? `${d.handler}${isReceipt(d) ? '' : ' failed'}: ${d.status ?? ''} ${d.answer || d.error || ''}`
            : `sending to ${d.handler}`
        )
    )
  ]
}

function what(c: Change, deliveries: Delivery[], isGenerated: boolean): string {
  const by = c.by ? ` ${c.by.name}${c.by.note ? `: ${quoteNote(c.by.note)}` : ' acknowledged it'}.` : ''
  // A generated message only repeats the ID and the level.
  const message = isGenerated || c.message === c.id ? '' : c.message?.replace(/\.$/, '')
  const text = c.level === 'OK' ? `OK after ${span(duration(c['open-for']))}.${by}` : `${title(c.level)}${message && `: ${message}`}.`
  const who = told(deliveries.filter((d) => d.time === c.time && d.level === c.level))
  return text + (c.silenced ? ' Silenced.' : who.length ? ` ${who.join(', ')}.` : '')
}

function Happened({ e }: { e: Pick<AlertRow, 'topic' | 'id' | 'summary'> & { topics?: string[] } }) {
  const from = new Date(Math.floor(now() / DAYS) * DAYS - 30 * DAYS).toISOString()
  const which = { topic: e.topic, event: e.id, limit: '12' }
  const history = useAnswer<History>(`/alerts/history?${new URLSearchParams({ ...which, from })}`, 'alerts deliveries')
  const deliveries = useAnswer<{ deliveries: Delivery[] }>(
    `/alerts/deliveries?${new URLSearchParams({ event: e.id, done: 'true', limit: '50' })}`,
    'deliveries'
  )
  const notifications = `/deliveries?${new URLSearchParams({ event: e.id })}`
  // An ID may be empty, which asks for all.
  const changes = history.value?.changes.filter((c) => c.id === e.id)
  // The handlers in a script have a topic of their own.
  const isOwnTopic = (topic: string) => topic === e.topic || e.topics?.includes(topic) || topic.startsWith(`main:${changes?.[0]?.task}:`)
  const all = deliveries.value?.deliveries.filter((d) => d.event === e.id && isOwnTopic(d.topic)) ?? []
  // The latest notification of each handler.
  const lost = all.find((d, i) => d.state !== 'sent' && !isReceipt(d) && all.findIndex((o) => o.handler === d.handler) === i)
  return (
    <div class="part">
      <h2>
        What happened <a href={notifications}>What was sent?</a>
      </h2>
      <Refusal error={history.error} />
      <div class="log events">
        {changes?.map((c) => (
          <div key={c.time + c.level}>
            <time dateTime={c.time}>{clock(c.time, true)}</time>
            <Mark level={c.level} size={13} />
            <span>{what(c, all, e.summary !== undefined)}</span>
          </div>
        ))}
      </div>
      {changes?.length === 0 && <p class="muted">Nothing in the last 30 days.</p>}
      {lost && mayChange() && (
        <a class="go" href={notifications}>
          Send it again, or change the settings of {lost.handler}
        </a>
      )}
    </div>
  )
}

/* Each handler: when it was notified, or the reason why it was not. */
function Notified({ e }: { e: AlertRow }) {
  const { value } = useAnswer<Receivers>(`/alerts/why${path(e.topic, e.id)}`, 'alerts deliveries silences handlers')
  if (!value) return null
  const skipped = value.receivers.filter((r) => !r.time)
  return (
    <div class="part">
      <h2>Who was notified?</h2>
      {value['held-by'] && <p>Further notifications are held back by {shortenIds(value['held-by'])}.</p>}
      {!value.receivers.length && (
        <p class="muted">
          Nobody: its topics have no handlers.{' '}
          {mayChange() && !e.topic.startsWith('main:') && <a href={`/deliveries?${new URLSearchParams({ new: e.topic })}`}>New handler</a>}
        </p>
      )}
      <ul class="receivers">
        {value.receivers
          .filter((r) => r.time)
          .map((r) => (
            <li key={`${r.topic}/${r.handler}`} class="ends">
              <span>
                <b class="id">{r.handler}</b> <span class="muted">{nameProduct(r.kind)}</span>
              </span>
              <span class={`badge is-${r.result === 'sent' ? 'OK' : 'CRITICAL'}`}>
                {WORDS[r.result] ?? r.result} {clock(r.time, true)}
              </span>
            </li>
          ))}
        {[...new Set(skipped.map((r) => r.reason))].map((reason) => (
          <li key={reason}>
            {skipped
              .filter((r) => r.reason === reason)
              .map((r) => r.handler)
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

const WORDS: Record<string, string> = { sent: 'Sent', retrying: 'Retrying since', refused: 'Refused', 'not reached': 'Not reached' }

function useExplanation(e: AlertRow) {
  const ofNode = useAnswer<Explanation>(taskOf(e) && locateExplanation(e), 'alerts', 15_000)
  // An edit of the script renumbers its nodes, while the alert stays open.
  const isRenamed = ofNode.value?.nodes.every((n) => n.node !== e.node)
  const ofTask = useAnswer<Explanation>(isRenamed ? locateExplanation({ ...e, node: '' }) : '', 'alerts', 15_000)
  return isRenamed ? ofTask : ofNode
}

/* A deadman compares the number of points, which the node stats() calls "emitted". */
const isDeadman = (e: AlertRow): boolean => e.name === 'stats' && e.fields?.emitted !== undefined

/* The message is that of the moment when the level changed. Nothing, while it has the value of now. */
export function Now({ e }: { e: AlertRow }) {
  const { series, 'last-data': lastData } = useExplanation(e).value?.why ?? {}
  if (isDeadman(e))
    return lastData ? (
      <strong class="line">
        Last data at {clock(lastData, true)}, {since(lastData)} ago
      </strong>
    ) : null
  const value = series?.values.findLast((v) => v !== null)
  if (typeof value !== 'number') return null
  const said = summarize(e)
    .match(/-?\d+(\.\d+)?/g)
    ?.some((n) => number(Number(n)) === number(value))
  return said ? null : <span class="muted">now {number(value)}</span>
}

function Values({ e }: { e: AlertRow }) {
  const task = taskOf(e)
  const { value, error } = useExplanation(e)
  const why = value?.why
  const reason = `${path('tasks', task)}?${new URLSearchParams({ why: e.id, ...(e['level-since'] ? { at: e['level-since'] } : {}) })}`
  useKeys(task ? { w: () => go(reason) } : {})
  if (!why?.series && !error) return null
  return (
    <div class="part">
      <h2>
        {isDeadman(e) ? 'Points received' : (why?.series?.field ?? 'Values')} <a href={reason}>Why did it fire?</a>
      </h2>
      {isDeadman(e) && why?.series?.values.every((v) => !v) ? (
        <p class="muted">No points have arrived recently.</p>
      ) : why ? (
        <Plot why={why} />
      ) : (
        <p class="muted">{error?.message}</p>
      )}
    </div>
  )
}

function Also({ e }: { e: AlertRow }) {
  const tags = Object.entries(e.tags ?? {})
  const [tag, value] = tags.find(([t]) => t === 'host') ?? tags.find(([, v]) => v && e.id.includes(v)) ?? []
  const answer = useAnswer<AlertList>(
    tag ? `/alerts/events?${new URLSearchParams({ filter: asWord(tag, value ?? ''), limit: '6' })}` : '',
    'alerts'
  )
  const others = answer.value?.events.filter((o) => o.id !== e.id || o.topic !== e.topic)
  if (!others?.length) return null
  return (
    <div class="part">
      <h2>
        <span>
          Also open on <bdi>{value}</bdi>
        </span>
      </h2>
      {others.map((o) => (
        <a key={addressOf(o)} class="go also" href={addressOf(o)}>
          <Mark level={o.level} /> <b>{alertName(o)}</b> {summarize(o)} <span class="muted">{since(o['level-since'])}</span>
        </a>
      ))}
    </div>
  )
}

interface Deliverers {
  topics: { owners: { id: string; 'api-address'?: string }[] }[]
}

function Chips({ tags = {} }: { tags?: Record<string, string> | undefined }) {
  const [most, setMost] = useState(20)
  const all = Object.entries(tags)
  return (
    <p class="chips">
      {all.slice(0, most).map(([k, v]) => (
        <a key={k} class="chip" href={`/?${new URLSearchParams({ filter: asWord(k, v) })}`}>
          {k}={v}
        </a>
      ))}
      {all.length > most && <Button label={`All ${number(all.length)} tags`} act={() => setMost(all.length)} />}
    </p>
  )
}

function Origin({ e }: { e: AlertRow }) {
  const { topic } = e
  const deliverer = useAnswer<Deliverers>(`/cluster/topics?topic=${encodeURIComponent(topic)}`, 'members').value?.topics[0]?.owners[0]
  const members = useMembers()
  return (
    <div class="part">
      <h2>Comes from</h2>
      <Chips tags={e.tags} />
      <p>
        {taskOf(e) ? (
          <>
            Task <a href={path('tasks', taskOf(e))}>{e.task}</a>,{' '}
          </>
        ) : (
          /^http/.test(`${e.fields?.generatorURL}`) && (
            <>
              <Away href={`${e.fields?.generatorURL}`}>Why did it fire?</Away>,{' '}
            </>
          )
        )}
        topic <a href={`/?${new URLSearchParams({ filter: `topic=${topic}` })}`}>{topic}</a>
        {deliverer && `, delivered by ${members?.find((m) => m.id === deliverer.id)?.name ?? deliverer['api-address']}`}
      </p>
    </div>
  )
}

/* `e`: nothing where only its history is known. */
export function OfAlert({ topic, id, e }: { topic: string; id: string; e: AlertRow | undefined }) {
  if (!e) return <Happened e={{ topic, id }} />
  return (
    <>
      <Escalation e={e} />
      {e['details-format'] === 'html' ? <Details text={e.details} /> : e['details-format'] && <Description e={e} />}
      <Values e={e} />
      <Notified e={e} />
      <Happened e={e} />
      <Also e={e} />
      <Origin e={e} />
    </>
  )
}
