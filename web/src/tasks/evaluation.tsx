/* Why did this fire, or not? One sentence from the condition that was nearest to holding, then the proof. */

import { nameId } from '../alerts/history_texts'
import { useAnswer } from '../api/client'
import type { AlertRow, Change, Delivery, History, Why } from '../api/types'
import { Plot } from '../charts/plot'
import { addressOf, Mark, Refusal } from '../components/button'
import { clock, now, number, title, took, word } from '../lib/format'
import { go, withQuery } from '../lib/router'

const DAY = 86_400_000

/* For a field of the browser: local, to the second. */
const local = (time: string): string => {
  const at = new Date(time)
  return new Date(+at - at.getTimezoneOffset() * 60_000).toISOString().slice(0, 19)
}

const text = (v: unknown): string => (typeof v === 'number' ? number(v) : String(v))

const NEEDS = { CRITICAL: 'Critical', WARNING: 'A warning', INFO: 'A notice' }

/* "used was 84. A warning needs more than 85." */
export const sentence = (why: Why): string =>
  why.sentence
    ? `${why.sentence.replace(/(?<=was |than |least |most )-?\d+\.\d+(?=$| for )|(?<=was )-?\d+\.\d+/g, (n) => number(Number(n))).replace(/: (CRITICAL|WARNING|INFO) needs/, (_, l: 'INFO') => `. ${NEEDS[l]} needs`)}.`
    : `${title(why.level ?? 'OK')}: its conditions compare no numbers.`

function Question({ why }: { why: Why }) {
  const set = (changes: Record<string, string>) => go(withQuery(changes), true)
  return (
    <form class="ask" onSubmit={(e) => e.preventDefault()}>
      <label>
        Why did{' '}
        <input
          class="field"
          aria-label="Alert"
          list="events"
          defaultValue={why.event}
          key={why.event}
          size={Math.max(8, Math.min(40, why.event.length))}
          onFocus={(e) => e.currentTarget.select()}
          onChange={(e) => set({ why: e.currentTarget.value })}
        />
      </label>
      <datalist id="events">
        {why.events?.map((e) => (
          <option key={e} value={e} />
        ))}
      </datalist>
      <label>
        {(why.level ?? 'OK') === 'OK' && 'not '}alert at{' '}
        <input
          class="field"
          type="datetime-local"
          step="1"
          value={why.at && local(why.at)}
          onChange={(e) => e.currentTarget.value && set({ why: why.event, at: new Date(e.currentTarget.value).toISOString() })}
        />
      </label>
    </form>
  )
}

function Conditions({ why }: { why: Why }) {
  return (
    <table class="wide-rows">
      <thead>
        <tr>
          <th>Level</th>
          <th>Condition</th>
          <th>At {clock(why.at, true)}</th>
          <th>Met</th>
        </tr>
      </thead>
      <tbody>
        {why.conditions?.map((c) => (
          <tr key={c.level + c.text}>
            <td>
              <Mark level={c.level} size={13} plain /> {title(c.level)}
            </td>
            <td class="mono">{c.text}</td>
            <td>{c.operands?.map((o) => `${(c.operands?.length ?? 0) > 1 ? `${o.text} is ` : ''}${text(o.value)}`).join(', ')}</td>
            <td>{c.holds === undefined ? 'not known' : c.holds ? 'yes' : c.nearest ? `no, ${number(c.nearest.short)} short` : 'no'}</td>
          </tr>
        ))}
      </tbody>
    </table>
  )
}

/* `error`: of the node, where no condition could be evaluated. */
export function Reason({ why, error }: { why: Why; error?: string | undefined }) {
  if (!why.at)
    return (
      <div class="pad">
        <Question why={why} />
        <h1>No values are stored for that time</h1>
        <p class="muted">
          The oldest stored value of {why.event} is from {clock(why.series?.from, true)}.
        </p>
      </div>
    )
  return (
    <>
      <div class="pad">
        <Question why={why} />
        <h1>{error ?? sentence(why)}</h1>
      </div>
      <div class="pad plotted">
        <Plot why={why} height={300} pick={(at) => go(withQuery({ why: why.event, at: new Date(at).toISOString() }), true)} />
      </div>
      <Conditions why={why} />
    </>
  )
}

const told = (c: Change, deliveries: Delivery[]): string =>
  c.silenced
    ? 'silenced'
    : deliveries
        .filter((d) => d.topic === c.topic && d.event === c.id && d.level === c.level && d.time === c.time)
        .map((d) => `${d.handler} ${d.state === 'sent' ? took(d.duration) : 'did not accept it'}`)
        .join(', ')

export function Changes({ task, field }: { task: string; field?: string | undefined }) {
  const from = new Date(Math.floor(now() / DAY) * DAY - 30 * DAY).toISOString()
  const { value, error } = useAnswer<History>(`/alerts/history?${new URLSearchParams({ task, from, limit: '20' })}`, 'alerts')
  const deliveries = useAnswer<{ deliveries: Delivery[] }>('/alerts/deliveries?done=true&limit=200', 'deliveries').value?.deliveries ?? []
  return (
    <div class="part">
      <h2>Level changes in the last 30 days</h2>
      <Refusal error={error} />
      {value && !value.changes.length && <p class="muted">None.</p>}
      <table class="chg">
        <tbody>
          {value?.changes.map((c) => {
            const judged = field === undefined ? undefined : c.fields?.[field]
            return (
              <tr key={c.time + c.id + c.level}>
                <td>
                  <time dateTime={c.time}>{clock(c.time, true)}</time>
                </td>
                <td>
                  <Mark level={c.level} size={13} />
                </td>
                <td>
                  <a class="id" href={addressOf(c as unknown as AlertRow)}>
                    {nameId(c.id)}
                  </a>
                </td>
                <td>
                  {title(c.previous)} to {word(c.level)}
                </td>
                <td class="r">{judged === undefined ? '' : text(judged)}</td>
                <td class="muted desk">{told(c, deliveries)}</td>
              </tr>
            )
          })}
        </tbody>
      </table>
    </div>
  )
}
