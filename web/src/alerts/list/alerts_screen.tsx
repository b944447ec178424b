/* What is wrong now, since when, who has taken it, who was notified? */

import { useEffect, useRef, useState } from 'preact/hooks'
import { type Answer, away, mayChange, mayRespond, useAnswer, useMembers } from '../../api/client'
import { type AlertList, isMany, type State as Kind } from '../../api/types'
import { NextStep } from '../../app/onboarding'
import { Disagreement } from '../../cluster/disagreement_banner'
import { useViews } from '../../cluster/use_disagreement'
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
  Section,
  State,
  useAction,
  useTitle
} from '../../components/button'
import { count, LEVELS, now, number, since, title } from '../../lib/format'
import { go, place, withQuery } from '../../lib/router'
import { useKeys } from '../../lib/shortcuts'
import { silenceFrom } from '../../silences/terms'
import { take } from '../actions/acknowledge'
import { alertName } from '../alert_names'
import { Alert } from '../detail/alert_pane'
import { Incident } from '../detail/incident_pane'
import { Rows } from './alert_rows'
import { Failing, Proof, SilencedBy } from './empty_list_summary'
import { countOpen, verdict } from './headline'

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
function useBlind(hasOpenAlerts: boolean): string {
  const members = useMembers()
  const { tasks = 0, 'stream-tasks': streams = tasks, 'last-point': last = '' } = members?.find((m) => m.asked)?.figures ?? {}
  if (!members) return ''
  // A server without tasks may still have the alerts that Prometheus posts.
  if (!members.some((m) => m.figures?.['tasks-executing'])) return hasOpenAlerts ? '' : 'No task is running, so nothing can alert'
  if (!last || !streams || now() - Date.parse(last) < SILENT_MS) return ''
  return `No data for ${since(last)}: ${streams === tasks ? 'nothing can alert' : `${count(streams, 'task')} cannot alert`}`
}

const SECTIONS: [Kind, string, [string, string]][] = [
  ['free', 'Not acknowledged', ['Open for', 'Notified']],
  ['taken', 'Acknowledged', ['Open for', 'By']],
  ['ended', 'Resolved', ['Ended', 'Was']],
  ['silenced', 'Silenced', ['Open for', 'Status']]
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
  const counts = list?.counts
  const levels = LEVELS.filter((l) => !level || level.toUpperCase().includes(l))
  const countState = (kind: Kind) => levels.reduce((sum, l) => sum + (counts?.[kind][l] ?? 0), 0)
  const blind = useBlind(LEVELS.some((l) => countOpen(counts, l)))
  const views = useViews()
  const head = blind || (counts ? verdict(counts, !!(filter || level)) : 'Alerts')
  const urgent = counts && counts.free.CRITICAL + counts.free.WARNING
  const opened = path[2] && (selected ? alertName(selected) : path.slice(2).join('/'))
  useTitle((away.use() ? 'Disconnected: ' : urgent ? `(${urgent}) ` : '') + (opened || 'Alerts'))

  const incident = selected ? isMany(selected) && keyOf(selected) : fold
  const detail = incident ? (
    <Incident key={incident} id={incident} row={selected} />
  ) : named ? (
    <Alert key={named} topic={path[1] ?? ''} id={path.slice(2).join('/')} row={selected} />
  ) : selected ? (
    <Alert key={keyOf(selected)} topic={selected.topic} id={selected.id} row={selected} />
  ) : null
  if (!wide && named && detail) return <main class="one">{detail}</main>

  return (
    <main class={detail || rows.length ? 'split' : 'split alone'}>
      <section class={`pane${answer.old || answer.error ? ' old' : ''}`} aria-label="Alerts">
        <State of={answer} />
        {!wide && <Failing />}
        {views && <Disagreement views={views} />}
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
              class={`b is-${countOpen(counts, l) ? l : 'empty'}${level === l ? ' on' : ''}`}
              aria-pressed={level === l}
              onClick={() => go(withQuery({ level: level === l ? '' : l }), true)}
            >
              <Mark level={l} size={12} plain />
              <strong>{number(countOpen(counts, l))}</strong> {title(l)}
            </button>
          ))}
          <Narrow value={filter} hint=": text, host=db-*, team=shop" />
        </div>
        <Refusal error={error} />
        {list && !rows.some((e) => e.state !== 'ended' && e.state !== 'silenced') && <Proof filter={filter || level} />}
        {list && !rows.length && !filter && !level && mayChange() && <NextStep />}
        {SECTIONS.map(([kind, name, cols]) => {
          const here = rows.filter((e) => e.state === kind)
          const all = countState(kind)
          if (!all && !here.length) return null
          const isHidden = kind === 'silenced' && query.get('state') !== kind
          const note = isHidden ? (
            <>
              <SilencedBy />{' '}
              <button type="button" class="text" onClick={() => go(withQuery({ state: kind }, '/'), true)}>
                Show them
              </button>
            </>
          ) : (
            kind === 'ended' && 'in the last hour'
          )
          const isInIncidents =
            kind !== 'free' && !isHidden && list?.total === rows.length && here.reduce((sum, e) => sum + e.count, 0) < all
          return (
            <Section key={kind} name={name} n={count(all, 'alert')} more={note} {...(here.length ? { cols } : {})}>
              <Rows rows={here} neighbours={rows} search={search} selected={wide ? selected : undefined} marked={marked} plot={wide} />
              {isInIncidents && <p class="aside">{here.length ? 'The others' : 'These'} belong to the incidents above.</p>}
            </Section>
          )
        })}
        {list && list.total > rows.length && (
          <p class="pad muted">
            {number(list.total - rows.length)} more rows.{' '}
            {limit < MOST ? <Button label="Show more" act={() => setLimit(limit + STEP)} /> : 'Use the filter to find them.'}
          </p>
        )}
        <footer class="foot">
          {marked.size ? (
            <span>
              <b>{count(marked.size, 'row')} marked:</b> <kbd>a</kbd> acknowledge <kbd>s</kbd> silence <kbd>Esc</kbd> clear
            </span>
          ) : (
            list && <span>{count(countState('free') + countState('taken'), 'open alert')}</span>
          )}
          <span class="keys">
            <kbd>j</kbd> <kbd>k</kbd> move <kbd>x</kbd> mark <kbd>?</kbd> shortcuts
          </span>
        </footer>
      </section>
      {wide && detail && (
        <section class="pane" aria-label="One alert">
          {detail}
        </section>
      )}
    </main>
  )
}
