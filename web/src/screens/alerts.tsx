/* What is wrong now, since when, who has taken it, who was notified? */
import { useEffect, useRef, useState } from 'preact/hooks'
import { clock, count, LEVELS, now, number, since, span } from '../format'
import { useKeys } from '../keys'
import { more } from '../lazy'
import {
  addressOf,
  Button,
  copyLink,
  focusSelectedRow,
  justDone,
  keyOf,
  Mark,
  Narrow,
  Refusal,
  Row,
  Section,
  State,
  useAction,
  useTitle
} from '../parts'
import { go, place, withQuery } from '../route'
import { type Answer, away, mayChange, mayRespond, useAnswer, useMembers } from '../server'
import { take } from '../take'
import { silenceFrom } from '../terms'
import { type AlertList, type ByLevel, type Handler, isMany, type State as Kind, type Level, SILENCES, type SilenceList } from '../types'
import { verdict } from '../verdict'
import { useViews } from '../views'
import { Alert } from './alert'

const CALM_MS = 3000
const SILENT_MS = 180_000 // without a point for so long, alerts cannot come
const STEP = 100
const MOST = 200 // rows in the page: more are narrowed down, not scrolled through

/* Rows do not move while the user points or types: new ones wait. */
function useCalm(answer: Answer<AlertList>, question: string): [AlertList | undefined, number, () => void] {
  const [shown, setShown] = useState<{ list: AlertList | undefined; question: string }>({ list: undefined, question })
  const input = useRef(0)
  const next = answer.value
  const keys = (list?: AlertList) => (list?.events ?? []).map(keyOf)
  const moves = shown.question === question && shown.list && keys(shown.list).join('\n') !== keys(next).join('\n')
  const takeIn = () => setShown({ list: next, question })
  useEffect(() => {
    const note = () => {
      input.current = Date.now()
    }
    for (const kind of ['pointermove', 'pointerdown', 'wheel', 'keydown']) addEventListener(kind, note, { passive: true })
    return () => {
      for (const kind of ['pointermove', 'pointerdown', 'wheel', 'keydown']) removeEventListener(kind, note)
    }
  }, [])
  useEffect(() => {
    if (!next || shown.list === next) return
    const isCalm = () => justDone() || Date.now() - input.current >= CALM_MS
    if (!moves || isCalm()) return takeIn()
    const timer = setInterval(() => isCalm() && takeIn(), 250)
    return () => clearInterval(timer)
  }, [next, moves])
  const before = new Set(keys(shown.list))
  const fresh = moves ? keys(next).filter((k) => !before.has(k)).length : 0
  return [shown.list ?? next, fresh, takeIn]
}

/* Why no alert can come, in a sentence; "": they can. */
function useBlind(): string {
  const members = useMembers()
  const { tasks = 0, 'stream-tasks': streams = tasks, 'last-point': last = '' } = members?.find((m) => m.asked)?.figures ?? {}
  if (!members) return ''
  if (!members.some((m) => m.figures?.['tasks-executing'])) return 'No task runs: alerts cannot come'
  if (!last || !streams || now() - Date.parse(last) < SILENT_MS) return ''
  return `No data for ${since(last)}: ${streams === tasks ? 'alerts cannot come' : `${count(streams, 'task')} cannot alert`}`
}

const sum = (counts?: ByLevel): number => (counts ? counts.CRITICAL + counts.WARNING + counts.INFO : 0)

const SECTIONS: [Kind, string, [string, string]][] = [
  ['free', 'Not acknowledged', ['for', 'notified']],
  ['taken', 'Acknowledged', ['for', 'who']],
  ['ended', 'OK again', ['ended', 'was']],
  ['silenced', 'Silenced', ['for', 'who']]
]

export function listOf(query: URLSearchParams, limit = STEP): string {
  const state = `free,taken,ended${query.get('state') === 'silenced' ? ',silenced' : ''}`
  const [filter, level] = [query.get('filter') ?? '', query.get('level') ?? '']
  return `/alerts/events?${new URLSearchParams({ fold: 'incident', limit: `${limit}`, state, filter, level })}`
}

export function Alerts({ wide }: { wide: boolean }) {
  const { path, query } = place.use()
  const [limit, setLimit] = useState(STEP)
  const filter = query.get('filter') ?? ''
  const level = query.get('level') ?? ''
  const question = listOf(query, limit)
  const answer = useAnswer<AlertList>(question, 'alerts silences deliveries', 30_000)
  const [list, fresh, takeIn] = useCalm(answer, question)
  const rows = list?.events ?? []
  const [marked, setMarked] = useState<ReadonlySet<string>>(new Set())
  const [act, error] = useAction()

  const named = path[0] === 'alerts' ? `${path[1]}/${path.slice(2).join('/')}` : query.get('fold')
  const shown = useRef<string | undefined>(undefined) // keeps its position beside the list when rows are inserted above
  const fold = query.get('fold')
  const selected =
    rows.find((e) => keyOf(e) === named) ?? (wide && !named ? (rows.find((e) => keyOf(e) === shown.current) ?? rows[0]) : undefined)
  if (!named) shown.current = selected && keyOf(selected)
  const search = withQuery({ fold: '' }, '')
  const move = (by: number) => () => {
    const at = selected ? rows.indexOf(selected) + by : 0
    const e = rows[Math.max(0, Math.min(rows.length - 1, at))]
    if (e) go(addressOf(e, search), true)
    focusSelectedRow()
  }
  const chosen = marked.size ? rows.filter((e) => marked.has(keyOf(e))) : selected ? [selected] : []
  useKeys({
    j: move(1),
    k: move(-1),
    ArrowDown: move(1),
    ArrowUp: move(-1),
    y: copyLink,
    x: () => {
      if (!selected) return
      const next = new Set(marked)
      if (!next.delete(keyOf(selected))) next.add(keyOf(selected))
      setMarked(next)
    },
    Escape: () => (marked.size ? setMarked(new Set()) : named && go(`/${search}`)),
    Enter: () => selected && go(addressOf(selected, search))
  })
  useKeys(
    marked.size && mayRespond()
      ? {
          a: () => act(() => take(chosen).then(() => setMarked(new Set()))),
          s: () => go(silenceFrom(chosen))
        }
      : {},
    true
  )
  const cut = !!list && list.total > rows.length
  const whole = !level && !cut
  const howMany = (l: Level): number =>
    whole
      ? rows.filter((e) => e.level === l && e.state !== 'silenced').length
      : (list?.counts.free[l as 'INFO'] ?? 0) + (list?.counts.taken[l as 'INFO'] ?? 0)
  const blind = useBlind()
  const views = useViews()
  const head = blind || (list ? verdict(list, !!(filter || level)) : 'Alerts')
  const open = rows.filter((e) => e.state === 'free' || e.state === 'taken').length
  const urgent = rows.filter((e) => e.state === 'free' && e.level !== 'INFO').length
  useTitle((away.use() ? 'No answer: ' : urgent ? `(${urgent}) ` : '') + (path.slice(2).join('/') || 'Alerts'))

  const { Disagreement, Incident, NextStep } = more.use() ?? {}
  const incident = selected ? isMany(selected) && keyOf(selected) : fold
  const detail = incident ? (
    Incident && <Incident key={incident} id={incident} row={selected} />
  ) : named ? (
    <Alert key={named} topic={path[1] ?? ''} id={path.slice(2).join('/')} row={selected} />
  ) : selected ? (
    <Alert key={keyOf(selected)} topic={selected.topic} id={selected.id} row={selected} />
  ) : null
  if (!wide && named && detail) return <main class="one">{detail}</main>

  return (
    <main class="split">
      <section class={`pane${answer.old || answer.error ? ' old' : ''}`} aria-label="Alerts">
        <State of={answer} />
        {!wide && <Failing />}
        {views && Disagreement && <Disagreement views={views} />}
        <div class="verdict">
          {views ? (
            <h2 class="big">{head}</h2>
          ) : (
            <h1 class={blind && 'bad'}>{wide ? head : head.replace(/critical alerts?/, 'critical')}</h1>
          )}
          {fresh > 0 && <Button label={`${fresh} new`} act={takeIn} />}
        </div>
        <div class={filter || level ? 'filters' : 'filters idle'}>
          {LEVELS.map((l) => (
            <button
              key={l}
              type="button"
              class={`b${level === l ? ' on' : ''}`}
              aria-pressed={level === l}
              onClick={() => go(withQuery({ level: level === l ? '' : l }), true)}
            >
              <Mark level={l} size={12} />
              {number(howMany(l))}
            </button>
          ))}
          <Narrow value={filter} hint=": text, host=db-*, team=shop" />
        </div>
        <Refusal error={error} />
        {list && !rows.some((e) => e.state !== 'ended' && e.state !== 'silenced') && <Proof filter={filter || level} />}
        {list && !rows.length && !filter && !level && mayChange() && NextStep && <NextStep />}
        {SECTIONS.map(([kind, name, cols]) => {
          const here = rows.filter((e) => e.state === kind)
          const all = sum(list?.counts[kind])
          if (!all && !here.length) return null
          if (!here.length)
            return (
              <Section
                key={kind}
                name={name}
                n={all}
                more={
                  <>
                    {kind === 'silenced' && <Silences />}{' '}
                    <button type="button" class="text" onClick={() => go(withQuery({ state: kind }, '/'), true)}>
                      Show them
                    </button>
                  </>
                }
              />
            )
          return (
            <Section key={kind} name={name} n={cut ? all : here.length} cols={cols} more={kind === 'ended' && 'in the last hour'}>
              <ul class="rows">
                {here.map((e) => (
                  <Row
                    key={keyOf(e)}
                    e={e}
                    at={now()}
                    search={search}
                    selected={wide && e === selected}
                    marked={marked.has(keyOf(e))}
                    plot={wide}
                  />
                ))}
              </ul>
            </Section>
          )
        })}
        {list && list.total > rows.length && (
          <p class="pad muted">
            {number(list.total - rows.length)} more rows.{' '}
            {limit < MOST ? <Button label="Show more" act={() => setLimit(limit + STEP)} /> : 'Narrow the list down.'}
          </p>
        )}
        <footer class="foot">
          {marked.size ? (
            <span>
              <b>{count(marked.size, 'row')} marked:</b> <kbd>a</kbd> acknowledge <kbd>s</kbd> silence <kbd>Esc</kbd> none
            </span>
          ) : (
            list && (
              <span>
                {cut && 'The first '}
                {count(open, 'row')} {cut ? 'of' : open === 1 ? 'holds' : 'hold'}{' '}
                {count(sum(list.counts.free) + sum(list.counts.taken), 'open alert')}
              </span>
            )
          )}
          <span class="keys">
            <kbd>j</kbd> <kbd>k</kbd> move <kbd>x</kbd> mark <kbd>?</kbd> all keys
          </span>
        </footer>
      </section>
      {wide && (
        <section class="pane" aria-label="One alert">
          {detail}
        </section>
      )}
    </main>
  )
}

/* On the phone the other screens are out of sight. */
function Failing() {
  const bad = useAnswer<{ handlers: Handler[] }>('/alerts/handlers', 'handlers deliveries').value?.handlers.filter(
    (h) => h.state === 'failing'
  )
  return bad?.length ? (
    <a class="say bad-w" href="/deliveries">
      <Mark level="CRITICAL" plain />
      <b>Notifications fail: {bad.map((h) => h.handler).join(', ')}</b>
    </a>
  ) : null
}

/* "by 4 silences, the next ends at 04:00" */
function Silences() {
  const here = useAnswer<SilenceList>(SILENCES, 'silences').value?.silences.filter((s) => s.state === 'holds' && s.hits) ?? []
  const next = here
    .map((s) => s.expires ?? '')
    .filter(Boolean)
    .sort()[0]
  const soon = Date.parse(next ?? '') - now()
  return here.length ? (
    <>
      by {count(here.length, 'silence')}
      {next &&
        (soon < 900_000 ? (
          <b>
            , {here.length > 1 ? 'one' : 'it'} ends in {span(soon)}
          </b>
        ) : (
          `, the next ends at ${clock(next)}`
        ))}
    </>
  ) : null
}

/* What an empty list is based on: members, handlers and silences. */
function Proof({ filter }: { filter: string }) {
  const members = useMembers(filter ? 0 : 10_000)
  const handlers = useAnswer<{ handlers: Handler[] }>(filter ? '' : '/alerts/handlers', 'handlers deliveries').value?.handlers
  const silences = useAnswer<SilenceList>(filter ? '' : SILENCES, 'silences').value?.total
  if (filter)
    return (
      <p class="pad">
        <a href="/">Show all alerts</a>
      </p>
    )
  const f = members?.find((m) => m.asked)?.figures
  if (!f) return null
  const bad = handlers?.filter((h) => h.state === 'failing') ?? []
  const last = handlers
    ?.map((h) => h.last?.time ?? '')
    .sort()
    .pop()
  return (
    <dl class="pad">
      <dt>Last point</dt>
      <dd>{f['last-point'] ? `${since(f['last-point'])} ago, ${number(Math.round(f['points-per-second'] ?? 0))} a second` : 'none'}</dd>
      <dt>Watched</dt>
      <dd>{f['tasks-executing'] ? `${number(f.series ?? 0)} series by ${count(f['tasks-executing'], 'task')}` : 'nothing'}</dd>
      <dt>Notifications</dt>
      <dd>
        {!handlers?.length ? (
          'no handlers'
        ) : bad.length ? (
          <b class="bad">{bad.map((h) => h.handler).join(', ')} fails</b>
        ) : (
          'all handlers answer'
        )}
        {last && `; the last went out at ${clock(last)}`}
      </dd>
      <dt>Silenced</dt>
      <dd>{silences ? count(silences, 'silence') : 'nothing'}</dd>
    </dl>
  )
}
