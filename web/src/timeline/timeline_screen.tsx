/* What happened lately: for who comes on duty, and for the report in the chat. */

import { quoteNote } from '../alerts/history_texts'
import { useAnswer } from '../api/client'
import type { Incident, Report } from '../api/types'
import { nameMembers } from '../cluster/member_names'
import { Avatar } from '../components/avatar'
import { Button, copy, Mark, Section, State, useTitle } from '../components/button'
import { Empty } from '../components/empty_state'
import { clock, count, span } from '../lib/format'
import { go, place, withQuery } from '../lib/router'

const PERIODS = ['12h', '24h', '3d', '7d']

const name = (i: Incident): string => (nameMembers(i.title) || i.name) + (i.times > 1 ? ` (${i.times} times)` : '')
const when = (i: Incident): string => (i.ended ? `${clock(i.begun)}–${clock(i.ended)}` : `since ${clock(i.begun)}`)

/* An open incident has its present level, as in the list of alerts. One that has ended has its highest level. */
const levelOf = (i: Incident) => (i.open && i['open-level']) || i.level

/* "ben (1 of 11) after 2 min: “a new disk comes”" */
function describeResponder(i: Incident, b: Incident['by'][number]): string {
  const all = i.open - i.silenced
  const share = b.count < all ? ` (${b.count} of ${all})` : ''
  return `${b.name}${share} after ${span(Date.parse(b.since) - Date.parse(i.begun))}${b.note ? `: ${quoteNote(b.note)}` : ''}`
}

const who = (i: Incident): string => i.by.map((b) => describeResponder(i, b)).join(', ') || 'nobody'

const sent = (i: Pick<Incident, 'pages' | 'messages' | 'failed'>): string =>
  [i.pages && count(i.pages, 'page'), i.messages && count(i.messages, 'message'), i.failed && `${i.failed} failed`]
    .filter(Boolean)
    .join(', ') || 'no messages'

const asText = (r: Report): string =>
  [['Open', r.open] as const, ['Ended', r.ended] as const]
    .filter(([, all]) => all.length)
    .map(([head, all]) => `${head}\n${all.map((i) => `  ${levelOf(i)}  ${name(i)}  ${when(i)}  ${who(i)}; ${sent(i)}`).join('\n')}`)
    .join('\n') || 'No alerts'

/* The bars share an axis, which begins with the first incident, but not before the report. */
const findAxisStart = (r: Report): number =>
  Math.max(
    Date.parse(r.from),
    [...r.open, ...r.ended].reduce((first, i) => Math.min(first, Date.parse(i.begun)), Date.parse(r.to) - 60_000)
  )

/* When it was open, within the time of the report. */
function Span({ of, r, from }: { of: Incident; r: Report; from: number }) {
  const to = Date.parse(r.to)
  const x = (time: string) => (200 * Math.max(0, Date.parse(time) - from)) / (to - from)
  const width = Math.max(3, x(of.ended ?? r.to) - x(of.begun))
  return (
    <svg class="bars wide" viewBox="0 0 200 10" preserveAspectRatio="none" height="10" aria-hidden="true">
      <rect class="track" width="200" height="10" />
      <rect class={`f-${levelOf(of)}`} x={Math.min(x(of.begun), 200 - width)} width={width} height="10" />
    </svg>
  )
}

const Rows = ({ all, r, from }: { all: Incident[]; r: Report; from: number }) => (
  <table class="wide-rows timeline">
    <thead class="desk">
      <tr>
        <th>Incident</th>
        <th>Time</th>
        <th>
          <span class="ends">
            <span>{clock(from)}</span> now
          </span>
        </th>
        <th>Acknowledged by</th>
        <th>Sent to people</th>
      </tr>
    </thead>
    <tbody>
      {all.map((i) => (
        <tr key={i.id}>
          <td>
            <Mark level={levelOf(i)} />{' '}
            <a class="id" href={`/?fold=${i.id}`}>
              <bdi>{name(i)}</bdi>
            </a>
          </td>
          <td class="muted">{when(i)}</td>
          <td class="desk">
            <Span of={i} r={r} from={from} />
          </td>
          <td>
            {i.by.map((b) => (
              <p key={b.name}>
                <Avatar name={b.name} />
                {describeResponder(i, b)}
              </p>
            ))}
            {!i.by.length && <span class="muted">{i.state === 'silenced' ? 'silenced' : 'not acknowledged'}</span>}
          </td>
          <td class={i.failed ? 'desk bad' : 'desk muted'}>{sent(i)}</td>
        </tr>
      ))}
    </tbody>
  </table>
)

function verdict(r: Report): string {
  const ended = `${r.ended.length ? count(r.ended.length, 'incident') : 'none'} ended`
  if (!r.open.length) return r.ended.length ? `Nothing is open, ${ended}` : 'No alerts'
  return `${count(r.open.length, 'open incident')}, ${ended}`
}

/* What the messages were about, if few incidents caused many. */
function Noise({ r }: { r: Report }) {
  const all = [...r.open, ...r.ended].filter((i) => (i.messages ?? 0) > 1).sort((a, b) => (b.messages ?? 0) - (a.messages ?? 0))
  return all.length ? (
    <>
      Most of them were about{' '}
      {all.slice(0, 3).map((i, n) => (
        <span key={i.id}>
          {n > 0 && ', '}
          <a href={`/?fold=${i.id}`}>{i.name}</a> ({i.messages})
        </span>
      ))}
      .{' '}
    </>
  ) : null
}

export function Timeline() {
  const last = place.use().query.get('last') ?? '12h'
  const answer = useAnswer<Report>(`/alerts/report?${new URLSearchParams({ last })}`, 'alerts silences deliveries', 30_000)
  const r = answer.value
  useTitle('Timeline')
  return (
    <main>
      <State of={answer} />
      <div class="verdict">
        <h1>{r ? verdict(r) : 'Timeline'}</h1>
        <span class="segments">
          {PERIODS.map((p) => (
            <Button key={p} label={p} on={p === last} act={() => go(withQuery({ last: p }), true)} />
          ))}
        </span>
        {r && <Button hint="y" label="Copy as text" act={() => copy(asText(r), 'The report')} />}
      </div>
      {r && (
        <>
          {!r.open.length && !r.ended.length && (
            <Empty icon="Timeline">No incident was open in the last {last}. Choose a longer period to see earlier ones.</Empty>
          )}
          {r.open.length > 0 && (
            <Section name="Open" n={r.open.length}>
              <Rows all={r.open} r={r} from={findAxisStart(r)} />
            </Section>
          )}
          {r.ended.length > 0 && (
            <Section name="Ended" n={r.ended.length}>
              <Rows all={r.ended} r={r} from={findAxisStart(r)} />
            </Section>
          )}
          <p class="pad muted">
            In the last {last}: {count(r.messages ?? 0, 'message')} to people. <Noise r={r} />
            {r.failed ? <a href="/deliveries">{count(r.failed, 'notification')} failed.</a> : 'No notification failed.'}{' '}
            {count(r['silences-ending'], 'silence')} end{r['silences-ending'] === 1 ? 's' : ''} in the next {last}.
          </p>
        </>
      )}
    </main>
  )
}
