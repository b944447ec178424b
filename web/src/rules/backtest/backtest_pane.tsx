/* What a rule would have sent, beside the saved one. */
import { timeTicks } from 'd3-time'
import { useState } from 'preact/hooks'
import { Button, Mark, Refusal } from '../../components/button'
import { clock, count, duration, number, span } from '../../lib/format'
import { plain } from '../values/rule_values'
import { OneAlert } from './alert_dialog'
import { Curve, type Limits } from './backtest_chart'
import { nameOf, type Range, RangeButtons } from './range_picker'
import type { Result, Running, TriedAlert } from './use_backtest'

/* Where no handler is notified, alerts are counted. */
const counted = ({ rules }: Result): 'notifications' | 'alerts' => (rules.some((r) => r?.notifications) ? 'notifications' : 'alerts')

/* "66 fewer notifications in 7 days" */
export function heading(r: Result, asked: Range): string {
  const [rule, other] = r.rules
  const what = counted(r)
  const fewer = other ? other[what] - rule[what] : 0
  const from = r['data-from'] ?? (r['shortened-from'] && r.from)
  const range = `in ${from ? span(Date.parse(r.to) - Date.parse(from)) : nameOf(asked)}`
  if (!fewer) return `${count(rule[what], what.slice(0, -1))} ${range}${other ? ', as before' : ''}`
  return `${count(Math.abs(fewer), `${fewer > 0 ? 'fewer' : 'more'} ${what.slice(0, -1)}`)} ${range}`
}

export function below(r: Result): string {
  const [rule, other] = r.rules
  if (!other) return `${count(rule.alerts, 'alert')}, ${number(rule.long)} of 5 min or longer.`
  const lost = r['long-lost'] ?? 0
  const long = lost
    ? ` ${count(lost, 'alert')} of 5 min or longer would not be raised, or at a lower level.`
    : other.long
      ? ' Every alert of 5 min or longer is still raised, at its level.'
      : ''
  const what = counted(r)
  return `${rule[what] === other[what] ? '' : `${number(rule[what])} instead of ${number(other[what])}.`}${long}`.trim()
}

/* The value whose neighbours are tried. */
export interface Choice {
  name: string // of the var in the question
  label: string
  saved: string
  take: (text: string) => void
}

/* Other values, as bars that can be pressed. */
function Values({ of, texts, saved, label, take }: Choice & { of: Result; texts: string[] }) {
  const values = of.values ?? []
  const what = counted(of)
  const most = Math.max(1, ...values.map((v) => v[what]))
  if (values.length < 2) return null
  return (
    <section class="part">
      <h2>
        <span>
          {label} <span class="muted">{what} at other values. “Lost” counts missed alerts of 5 min or longer.</span>
        </span>
      </h2>
      <ul class="tries scroll">
        {values.map((v, i) => {
          const text = texts[i] ?? ''
          return (
            <li key={text}>
              <button type="button" aria-pressed={!!v.present} onClick={() => take(text)}>
                <span class="sr">{plain(text)}: </span>
                <span>
                  {number(v[what])}
                  <span class="sr"> {what}</span>
                </span>
                <i class={text === saved ? 'saved' : ''} style={{ height: `${Math.max(1, (v[what] / most) * 96)}px` }} />
                <b aria-hidden="true">{plain(text)}</b>
                <small>{v['long-lost'] ? <b>{number(v['long-lost'])} lost</b> : text === saved ? 'saved' : ''}</small>
              </button>
            </li>
          )
        })}
      </ul>
    </section>
  )
}

const WIDE = 1000
const ROWS = 6
const TICKS = 3 // at most

interface Row {
  id: string
  lost: TriedAlert[]
  rest: TriedAlert[]
}

const longestOf = (alerts: TriedAlert[]): TriedAlert | undefined =>
  alerts.toSorted((a, b) => duration(b.duration) - duration(a.duration))[0]
const longest = (alerts: TriedAlert[]): string => span(duration(longestOf(alerts)?.duration))

/* A line for each alert ID: above it what is still raised, below it what is not. */
function Alerts({ of, open }: { of: Result; open: (a?: TriedAlert) => void }) {
  const [shown, setShown] = useState(ROWS)
  const rows = new Map<string, Row>()
  for (const a of of.alerts) {
    const row = rows.get(a.id) ?? { id: a.id, lost: [], rest: [] }
    rows.set(a.id, row)
    row[a.change === 'lost' ? 'lost' : 'rest'].push(a)
  }
  const all = [...rows.values()].sort((a, b) => b.lost.length - a.lost.length || b.rest.length - a.rest.length)
  const from = Math.max(Date.parse(of.from), Math.min(Date.parse(of['data-from'] ?? of.from), ...of.alerts.map((a) => Date.parse(a.begin))))
  const to = Date.parse(of.to)
  const x = (time: number) => ((time - from) / (to - from)) * WIDE
  const marks = (alerts: TriedAlert[], y: number, lost: boolean) =>
    alerts.map((a, i) => (
      <rect
        key={i}
        class={lost ? 'lost' : `f-${a.level}`}
        x={x(Date.parse(a.begin))}
        width={Math.max(3, x(from + duration(a.duration)))}
        y={y}
        height="8"
      />
    ))
  const inside = timeTicks(new Date(from), new Date(to), TICKS).filter((t) => x(+t) > 0.1 * WIDE && x(+t) < 0.9 * WIDE)
  const ticks = inside.filter((_, i) => i % Math.ceil(inside.length / TICKS) === 0)
  const lost = of.lost ?? 0
  if (!all.length) return null
  return (
    <section class="part">
      <h2>
        <span>
          {lost ? `${count(lost, 'alert')} would not be raised, or at a lower level` : count(of.rules[0].alerts, 'alert')}{' '}
          <span class="muted">
            {lost
              ? `below the lines; none is longer than ${span(duration(of['longest-lost']))}`
              : of.new
                ? `${number(of.new)} of them new`
                : ''}
          </span>
        </span>
      </h2>
      <table class="strips">
        <tbody>
          {all.slice(0, shown).map((r) => (
            <tr key={r.id}>
              <th scope="row">
                <button type="button" class="text" onClick={() => open(longestOf(r.lost.length ? r.lost : r.rest))}>
                  {r.id}
                </button>
              </th>
              <td aria-hidden="true">
                <svg viewBox={`0 0 ${WIDE} 20`} height="20" preserveAspectRatio="none">
                  <line class="grid" x2={WIDE} y1="10" y2="10" />
                  {marks(r.rest, 1, false)}
                  {marks(r.lost, 11, true)}
                </svg>
              </td>
              <td class="r">
                {r.lost.length
                  ? `${number(r.lost.length)} lost, ${longest(r.lost)} at most`
                  : `${count(r.rest.length, 'alert')}, ${longest(r.rest)} at most`}
              </td>
            </tr>
          ))}
          <tr>
            <td />
            <td class="times">
              {ticks.map((t) => (
                <time key={+t} style={{ left: `${x(+t) / (WIDE / 100)}%` }}>
                  {clock(+t).replace(' 00:00', '')}
                </time>
              ))}
            </td>
            <td />
          </tr>
        </tbody>
      </table>
      {all.length > shown && <Button label={`Show more of the ${number(all.length)} IDs`} act={() => setShown(shown * 5)} />}
    </section>
  )
}

function Handlers({ of }: { of: Result }) {
  const [rule, other] = of.rules
  const names = [...new Set([...Object.keys(other?.handlers ?? {}), ...Object.keys(rule.handlers)])]
  return (
    <section class="part">
      <h2>Who is notified</h2>
      {names.length ? (
        <dl>
          {names.map((name) => (
            <div key={name}>
              <dt>{name}</dt>
              <dd>
                {other && `${number(other.handlers[name] ?? 0)} → `}
                {number(rule.handlers[name] ?? 0)}
              </dd>
            </div>
          ))}
        </dl>
      ) : (
        <p class="muted">No handler: the rule has none, and its topic has none.</p>
      )}
    </section>
  )
}

function Remarks({ of, refresh }: { of: Result; refresh: () => void }) {
  const [found = 0, all = 0] = of['found-again'] ?? []
  const failed = of.rules[0]
  return (
    <section class="part">
      <h2>How exact is this?</h2>
      {all > 0 && (
        <p>
          {found < 0.95 * all && <Mark level="WARNING" plain />} The backtest finds {number(found)} of the {count(all, 'alert')} that the
          server raised.
        </p>
      )}
      <p class="muted">
        {count(of.points, 'point')} from {of.source}. Nothing is sent or written.
      </p>
      {failed.errors > 0 && (
        <p class="bad">
          {count(failed.errors, 'error')}, the first one: {failed.error}
        </p>
      )}
      {of['left-out'].map((l) => (
        <p key={`${l.line} ${l.why}`}>
          {l.line > 0 && `Line ${l.line}, `}
          <b>{l.node}</b>: {l.why}.
        </p>
      ))}
      <Button label="Read the data again" act={refresh} />
    </section>
  )
}

export function Effect({
  of,
  range,
  setRange,
  stale,
  lacksVars,
  hasLimit,
  value,
  limits
}: {
  of: Running
  range: Range
  setRange: (range: Range) => void
  stale?: string | undefined // why the result is not that of the present script
  lacksVars?: boolean
  hasLimit?: boolean // its result has a curve, unless no value reaches the alert
  value?: Choice | undefined
  limits?: Limits
}) {
  const [opened, open] = useState<TriedAlert>()
  const fails = of.error?.message.includes('fails for each point')
  const isEmpty = of.error?.message.includes('no points')
  const r = fails || isEmpty ? undefined : of.result // an earlier result would hide it
  const withoutResult = fails
    ? 'The rule fails for each point'
    : isEmpty
      ? 'No data in this range'
      : of.error
        ? 'The backtest failed'
        : stale
          ? 'No backtest yet'
          : 'Backtesting…'
  const [name, texts = ''] = of.question?.values.split('=') ?? []
  return (
    <section class="pane effect" aria-label="Backtest" aria-busy={of.busy}>
      {stale && r && (
        <p class="say">
          From {span(Date.now() - of.at)} ago, before {stale}
        </p>
      )}
      <div class="pad">
        <div role="status">
          <h2 class="big">{r ? heading(r, of.range) : withoutResult}</h2>
        </div>
        {r ? (
          <p class="muted">
            {below(r)} {r['data-from'] && `There are values only since ${clock(r['data-from'])}.`}
          </p>
        ) : (
          stale && <p class="muted">It waits for {lacksVars ? 'the missing values' : `the correction of ${stale}`}.</p>
        )}
        {r && hasLimit && !r.curve && <p>No value reached the alert in this range, so the limit is not tested.</p>}
        <RangeButtons range={range} set={setRange} />
        {of.busy && <progress aria-label="Progress" {...(of.done ? { value: of.done } : {})} />}
      </div>
      {!isEmpty && <Refusal error={of.error} />}
      {of.error && !fails && <p class="pad muted">The rule can be saved without a backtest.</p>}
      {r && (
        <>
          {r.curve && (
            <section class="part">
              <Curve of={r.curve} limits={limits} alerts={r.alerts.filter((a) => a.change !== 'lost')} open={open} setRange={setRange} />
            </section>
          )}
          {opened && of.question && (
            <OneAlert a={opened} all={r.alerts} question={of.question} limits={limits} open={open} setRange={setRange} />
          )}
          {value && value.name === name && <Values of={r} texts={texts.split(',')} {...value} />}
          <Alerts of={r} open={open} />
          <Handlers of={r} />
          <Remarks of={r} refresh={of.refresh} />
        </>
      )}
    </section>
  )
}
