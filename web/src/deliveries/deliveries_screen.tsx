/* Did the notification arrive? */
import { useRef, useState } from 'preact/hooks'
import { nameId } from '../alerts/history_texts'
import { call, drop, isGone, mayChange, useAnswer, useMembers } from '../api/client'
import type { Delivery, Handler, Missing, Receiver } from '../api/types'
import { Bars } from '../charts/bar_chart'
import { nameOf, shortenProblem } from '../cluster/member_names'
import { Button, Mark, Refusal, Section, State, say, useAction, useTitle, wide } from '../components/button'
import { Empty } from '../components/empty_state'
import { confirm } from '../components/prompt'
import { HandlerDialog, sendTest } from '../handlers/handler_dialog'
import { useKinds } from '../handlers/option_fields'
import { describeConditions, describeDestination, taskOfTopic, useReceivers } from '../handlers/receivers'
import { RouteDialog } from '../handlers/route_dialog'
import { clock, count, number, took } from '../lib/format'
import { go, path, place, withQuery } from '../lib/router'
import { isReceipt } from './receipt'

function describeResult(d: Delivery) {
  if (isReceipt(d)) return d.state === 'sent' ? 'reached' : 'not reached'
  return d.state === 'sent' ? `${(d.attempts ?? 1) > 1 ? `${d.attempts} tries, ` : ''}${took(d.duration)}` : (d.status ?? d.state)
}

const summarizeMessage = ({ topic, message = '' }: Delivery): string =>
  topic === 'kapacitor' ? shortenProblem(message.replace(/^at \S+: /, '')) : message

const SHOWN = 50
const TOPIC = 'ops' // that of new rules

const STATES = { failing: 'Failing', slow: 'Slow', works: 'Healthy', idle: 'Nothing sent yet' }
const STATE_CLASSES = { failing: 'is-CRITICAL bad', slow: 'is-WARNING', works: 'is-OK', idle: 'muted' }

function verdict(handlers: Handler[], lost = 0): string {
  const bad = handlers.filter((h) => h.state === 'failing')
  const first = bad[0]
  const gone = lost ? `. ${count(lost, 'dead letter')}.` : ''
  if (!first) return handlers.length ? `All handlers work${gone}` : 'There are no handlers: nobody is notified'
  return (
    (bad.length > 1 ? `${bad.length} handlers are failing` : `${first.handler} has been failing since ${clock(first['failing-since'])}`) +
    gone
  )
}

function lastAnswer(h: Handler): string {
  if (!h.last) return ''
  const { status, answer, error = '' } = h.last
  return h.state !== 'failing' ? took(h.last.duration) : status ? `${status} ${answer ?? ''}` : error
}

type Row = Handler & { topics: string[]; gets: string; to: string }

/* What serves several topics is one row, as long as it does the same for all. */
function together(handlers: Handler[], receivers: Receiver[]): Row[] {
  const byName = new Map(receivers.map((r) => [`${r.topic}/${r.handler}`, r]))
  const rows = new Map<string, Row>()
  for (const h of handlers) {
    const name = `${h.topic}/${h.handler}`
    const r = byName.get(name)
    const [gets, to] = r ? [describeConditions(r) || 'all alerts', describeDestination(r)] : ['', h.kind]
    const key = h.state === 'failing' ? name : `${h.handler} ${gets} ${to} ${h.state === 'slow'}`
    const row = rows.get(key)
    if (!row) {
      rows.set(key, { ...h, topics: [h.topic], gets, to })
      continue
    }
    row.topics.push(h.topic)
    row.waiting = (row.waiting ?? 0) + (h.waiting ?? 0)
    if ((h.last?.time ?? '') > (row.last?.time ?? '') && h.last) row.last = h.last
    const [a, b] = [row.day, h.day]
    if (a && b)
      row.day = {
        sent: a.sent + b.sent,
        'given-up': a['given-up'] + b['given-up'],
        hours: (a.hours?.length ? a.hours : (b.hours ?? [])).map(([s, g], i) =>
          a.hours?.length ? [s + (b.hours?.[i]?.[0] ?? 0), g + (b.hours?.[i]?.[1] ?? 0)] : [s, g]
        )
      }
  }
  return [...rows.values()]
}

const listTopics = ({ topics }: Row): string => (topics.length > 4 ? `${topics.length} topics` : topics.join(', '))

const settingsOf = ({ topic, handler }: { topic: string; handler: string }): string => withQuery({ topic, handler })

const idOf = (d: Delivery): number => d['dead-letter'] ?? 0
const keyOf = (d: Delivery): string => `${d.topic}/${d.handler}/${d.event}/${d.since}/${d.member}`

function Rows({
  rows,
  chosen,
  choose,
  marked,
  mark
}: {
  rows: Delivery[]
  chosen: Delivery | undefined
  choose: (d: Delivery) => void
  marked?: ReadonlySet<number>
  mark?: (id: number) => void
}) {
  return (
    <table class="dels">
      <tbody>
        {rows.map((d) => {
          const id = d['dead-letter']
          return (
            <tr key={keyOf(d)} class={chosen && keyOf(d) === keyOf(chosen) ? 'on' : ''}>
              <td>
                {id !== undefined && mark && (
                  <input type="checkbox" aria-label={`${d.event} to ${d.handler}`} checked={!!marked?.has(id)} onChange={() => mark(id)} />
                )}
              </td>
              <td>
                <time dateTime={d.since}>{clock(d.since, true)}</time>
              </td>
              <td>
                <Mark level={d.level} size={13} />
              </td>
              <td>
                <button type="button" class="text id" onClick={() => choose(d)}>
                  {nameId(d.event)}
                </button>
                {!d.message?.startsWith(`${d.event} is `) && <small class="desk muted">{summarizeMessage(d)}</small>}
              </td>
              <td>{d.handler}</td>
              <td class="r muted">{describeResult(d)}</td>
            </tr>
          )
        })}
      </tbody>
    </table>
  )
}

/* What fits into a line is one; long texts, such as details in HTML, are cut. */
function lines(v: unknown, pad = '\n '): string {
  if (typeof v === 'string' && v.length > 200) return `${JSON.stringify(v.slice(0, 100))} …`
  const flat = JSON.stringify(v)
  if (flat.length < 70 || !(v instanceof Object)) return flat
  const isList = Array.isArray(v)
  const parts = Object.entries(v).map(([k, x]) => (isList ? '' : `${JSON.stringify(k)}: `) + lines(x, `${pad} `))
  return (isList ? '[' : '{') + parts.join(`,${pad}`) + (isList ? ']' : '}')
}

const pretty = (text: string): string => {
  try {
    return lines(JSON.parse(text))
  } catch {
    return text
  }
}

/* Users who may only look do not get it. */
function Sent({ d }: { d: Delivery }) {
  const which = { body: 'true', done: 'true', topic: d.topic, event: d.event, handler: d.handler }
  const all = useAnswer<{ deliveries: Delivery[] }>(`/alerts/deliveries?${new URLSearchParams(which)}`, 'deliveries').value?.deliveries
  const own = all?.find((o) => o.since === d.since && o.ended === d.ended)
  const [whole, setWhole] = useState(false)
  if (own?.body === undefined) return null
  const short = pretty(own.body)
  return (
    <div class="part">
      <h2>What was sent</h2>
      <p class="muted">{own.to}</p>
      <pre>{whole ? own.body : short}</pre>
      {short.includes(' …') && <Button label="Show in full" on={whole} act={() => setWhole(!whole)} />}
      {own['body-bytes'] && <p class="muted">This is the beginning of {number(own['body-bytes'])} bytes.</p>}
    </div>
  )
}

function One({ d }: { d: Delivery }) {
  const members = useMembers()
  const by = members?.find((m) => m.id === d.member)
  const testable = useKinds()?.find((k) => k.kind === d.kind)?.testable
  const [act, error] = useAction()
  const test = async () => {
    await sendTest(d)
    say(`${d.handler} accepted a test message.`)
  }
  return (
    <>
      <div class="part">
        <h2>
          <span>
            <bdi>{nameId(d.event)}</bdi>, {clock(d.since, true)}
          </span>{' '}
          <a href={path('alerts', d.topic, d.event)}>Open the alert</a>
        </h2>
        <div class="log two">
          <div>
            <time>{clock(d.since, true)}</time>
            <span>
              {isReceipt(d) ? 'Receipt for a message' : by ? `${nameOf(by)} sent it` : 'Sent'} to {d.handler} {d.kind && `(${d.kind})`}
              {(d.attempts ?? 1) > 1 && `, ${d.attempts} tries`}
            </span>
          </div>
          {d.ended && (
            <div>
              <time>{clock(d.ended, true)}</time>
              <span>
                {d.status && (
                  <>
                    Answer <b>{d.status}</b>{' '}
                  </>
                )}
                <code>{d.answer || (!d.status && d.error)}</code>
                {!isReceipt(d) && (d.state === 'given-up' ? ' Dead letter.' : ` after ${took(d.duration)}`)}
              </span>
            </div>
          )}
        </div>
        <Refusal error={error} />
        {d.handler.includes('/') ? (
          <a class="go" href="/oncall">
            Test the contacts of {d.handler.split('/')[0]}
          </a>
        ) : (
          d.kind &&
          mayChange() && (
            <div class="acts">
              {testable && <Button label={`Try ${d.handler} with a test message`} act={() => act(test)} />}
              <Button label="Change its settings" act={() => go(settingsOf(d), true)} />
            </div>
          )
        )}
      </div>
      {d.error && d.answer && (
        <div class="part">
          <h2>What went wrong</h2>
          <p>{d.error}</p>
        </div>
      )}
      <Sent d={d} />
    </>
  )
}

/* A row for several topics has a handler of each. */
function Name({ h }: { h: Row }) {
  const topics = mayChange() ? h.topics.filter((topic) => topic && !taskOfTopic(topic)) : []
  const link = (topic: string, text: string) => (
    <button key={topic} type="button" class="text go" onClick={() => go(settingsOf({ ...h, topic }), true)}>
      {text}
    </button>
  )
  if (!topics[0]) return <b>{h.handler}</b>
  if (h.topics.length === 1) return <b>{link(topics[0], h.handler)}</b>
  return (
    <details>
      <summary>
        <b>{h.handler}</b>
      </summary>
      {topics.map((topic) => link(topic, `of ${topic}`))}
    </details>
  )
}

export function Deliveries() {
  const { query } = place.use()
  const event = query.get('event') ?? ''
  const ask = (result: string, limit: number) =>
    `/alerts/deliveries?${new URLSearchParams({ done: 'true', result, limit: `${limit}`, ...(event ? { event } : {}) })}`
  const handlers = useAnswer<{ handlers: Handler[]; 'dead-letters'?: number }>('/alerts/handlers', 'handlers deliveries')
  const lost = useAnswer<{ deliveries: Delivery[]; total: number } & Missing>(ask('given-up', SHOWN), 'deliveries')
  const sent = useAnswer<{ deliveries: Delivery[]; total: number }>(ask('sent', 25), 'deliveries')
  // What is under way stands before all that has ended.
  const waiting = useAnswer<{ deliveries: Delivery[] }>(ask('', 50), 'deliveries').value?.deliveries.filter((d) => !d.ended) ?? []
  const letters = (lost.value?.deliveries ?? []).filter((d) => d['dead-letter'] !== undefined)
  const unreached = (lost.value?.deliveries ?? []).filter(isReceipt)
  // The history of a member that is down has been copied, but its dead letters are out of reach.
  const stranded = lost.value?.missing?.length ? lost.value.deliveries.filter((d) => !letters.includes(d) && !isReceipt(d)) : []
  const one = useRef<HTMLElement>(null)
  // On a phone it is below the lists.
  const choose = (d: Delivery) => {
    go(withQuery({ one: keyOf(d) }), true)
    if (!wide.matches) one.current?.scrollIntoView()
  }
  const [changed, setChanged] = useState<ReadonlySet<number>>(new Set()) // marked or unmarked by hand
  const [act, error] = useAction()
  // Of each alert the latest state is marked. Older ones are outdated: they go when the latest is sent. The newest stand first.
  const latestOf = (d: Delivery) => letters.find((o) => o.topic === d.topic && o.handler === d.handler && o.event === d.event) ?? d
  const marked = new Set(letters.filter((d) => (latestOf(d) === d) !== changed.has(idOf(d))).map(idOf))
  const mark = (id: number) => {
    const next = new Set(changed)
    if (!next.delete(id)) next.add(id)
    setChanged(next)
  }
  const all = handlers.value?.handlers ?? []
  const receivers = useReceivers()
  const changing = all.find((h) => h.topic === query.get('topic') && h.handler === query.get('handler'))
  const closeDialog = () => go(withQuery({ new: '', topic: '', handler: '' }), true)
  const behind = all.reduce((sum, h) => sum + (h.waiting ?? 0), 0)
  const rows = [...waiting, ...(lost.value?.deliveries ?? []), ...(sent.value?.deliveries ?? [])]
  const shown = rows.find((d) => keyOf(d) === query.get('one')) ?? letters[0] ?? stranded[0] ?? sent.value?.deliveries[0]
  useTitle('Deliveries')
  const again = async () => {
    const outdated = letters.filter((d) => !marked.has(idOf(d)) && !changed.has(idOf(d)) && marked.has(idOf(latestOf(d))))
    let sent = 0
    for (const id of marked) sent += (await call('POST', `/alerts/dead-letters/${id}/replay`).catch(isGone)) ? 0 : 1
    for (const d of outdated) await drop(`/alerts/dead-letters/${idOf(d)}`)
    say(
      `${count(sent, 'notification')} sent again.${sent < marked.size ? ' The others were already sent or removed.' : ''}` +
        (outdated.length ? ` ${count(outdated.length, 'outdated one')} removed.` : '')
    )
  }
  const forget = async () => {
    if (!(await confirm(`Discard ${count(marked.size, 'notification')}`, 'They are deleted and will not be sent.'))) return
    for (const id of marked) await drop(`/alerts/dead-letters/${id}`)
  }
  return (
    <main>
      <State of={{ ...handlers, value: lost.value }} />
      <div class="verdict">
        <h1>{handlers.value ? verdict(all, handlers.value['dead-letters']) : 'Deliveries'}</h1>
        {all.some((h) => h.topic && !taskOfTopic(h.topic)) && (
          <Button label="Who would be notified?" act={() => go(withQuery({ route: 'yes' }), true)} />
        )}
        {mayChange() && handlers.value && (
          <Button main={!all.length} label="New handler…" act={() => go(withQuery({ new: TOPIC }), true)} />
        )}
      </div>
      {handlers.value && !all.length && (
        <Empty icon="Deliveries">
          A handler sends the alerts of a topic to a webhook, a chat, a mailbox or a pager. A <a href="/oncall">schedule</a> notifies the
          people who are on call, one after the other.
        </Empty>
      )}
      {query.has('route') && <RouteDialog close={() => go(withQuery({ route: '' }), true)} />}
      {mayChange() && query.has('new') && <HandlerDialog topic={query.get('new') ?? TOPIC} close={closeDialog} />}
      {mayChange() && changing && <HandlerDialog key={settingsOf(changing)} of={changing} close={closeDialog} />}
      {all.length > 0 && !event && (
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
              {together(all, receivers).map((h) => (
                <tr key={`${h.topic}/${h.handler}`}>
                  <td>
                    <Name h={h} />
                    <p class="phone muted">
                      {listTopics(h)}: {h.gets} → {h.to}
                    </p>
                  </td>
                  <td class="desk wraps">{listTopics(h)}</td>
                  <td class="desk wraps">{h.gets}</td>
                  <td class="desk wraps">{h.to}</td>
                  <td class={`status ${STATE_CLASSES[h.state]}`}>
                    {h.kind === 'oncall' && h.state === 'idle' ? <a href="/oncall">notifies a schedule</a> : STATES[h.state]}{' '}
                    {h.state === 'failing' && `since ${clock(h['failing-since'])}`}
                  </td>
                  <td class="msg">{lastAnswer(h)}</td>
                  <td class="desk">{h.waiting ? number(h.waiting) : ''}</td>
                  <td class="desk">
                    {h.day?.hours?.length ? (
                      <Bars values={h.day.hours.map(([a, b]) => a + b)} bad={h.day.hours.map(([, b]) => b)} label="Notifications an hour" />
                    ) : null}
                  </td>
                  <td class="r desk">{h.kind !== 'oncall' && number(h.day?.sent ?? 0)}</td>
                  <td class={h.day?.['given-up'] ? 'r desk bad' : 'r desk'}>{h.kind !== 'oncall' && number(h.day?.['given-up'] ?? 0)}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
      <div class={shown ? 'split' : ''}>
        <section class="pane" aria-label="Notifications">
          {event && (
            <p class="pad muted">
              Showing the notifications of <bdi>{nameId(event)}</bdi>. <a href="/deliveries">Show all</a>
            </p>
          )}
          {waiting.length > 0 && (
            <Section name="Pending" n={event ? waiting.length : Math.max(behind, waiting.length)}>
              <Rows rows={waiting} chosen={shown} choose={choose} />
            </Section>
          )}
          {letters.length > 0 && (
            <>
              <div class="verdict">
                <h2>Dead letters</h2>
                {mayChange() && (
                  <>
                    <Button main hint="r" label={`Send ${marked.size} again`} disabled={!marked.size} act={() => act(again)} />
                    <Button label="Discard…" disabled={!marked.size} act={() => act(forget)} />
                  </>
                )}
              </div>
              <Refusal error={error} what="Not sent." />
              {(handlers.value?.['dead-letters'] ?? 0) > letters.length && <p class="pad muted">These are the latest {letters.length}.</p>}
              <Rows rows={letters} chosen={shown} choose={choose} {...(mayChange() ? { marked, mark } : {})} />
            </>
          )}
          {stranded.length > 0 && (
            <Section name="Failed" n={stranded.length}>
              <Rows rows={stranded} chosen={shown} choose={choose} />
            </Section>
          )}
          {unreached.length > 0 && (
            <Section name="Calls and SMS that reached nobody" n={unreached.length}>
              <Rows rows={unreached} chosen={shown} choose={choose} />
            </Section>
          )}
          <Refusal error={sent.error} />
          {sent.value && (all.length > 0 || sent.value.total > 0) && (
            <Section name="Delivered" n={sent.value.total}>
              <Rows rows={sent.value.deliveries} chosen={shown} choose={choose} />
            </Section>
          )}
        </section>
        <section ref={one} class="pane" aria-label="One notification">
          {shown && <One key={keyOf(shown)} d={shown} />}
        </section>
      </div>
    </main>
  )
}
