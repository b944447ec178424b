/* Anything about a name, and what to do with it. */
import type { ComponentChildren } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { alertName, summarize, taskOf } from '../alerts/alert_names'
import { nameId } from '../alerts/history_texts'
import { mayRespond, useAnswer } from '../api/client'
import type { AlertList, AlertRow, History, Level, OnCallAnswer, Task, Watching } from '../api/types'
import { addressOf, Mark } from '../components/button'
import { Dialog } from '../components/prompt'
import { describeConditions, describeDestination, nameReceiver, taskOfTopic, useReceivers } from '../handlers/receivers'
import { clock, count, duration, LEVELS, now, number, since, span, word } from '../lib/format'
import { go, path } from '../lib/router'
import { literal, tagName } from '../silences/terms'

const SHOWN = 8 // hits of a group

interface Hit {
  to: string
  name: string
  text?: ComponentChildren
  more?: string | undefined
  level?: Level
}

const SCREENS: Hit[] = [
  { to: '/', name: 'Alerts' },
  { to: '/silences', name: 'Silences' },
  { to: '/timeline', name: 'Timeline' },
  { to: '/tasks', name: 'Tasks' },
  { to: '/deliveries', name: 'Deliveries' },
  { to: '/oncall', name: 'On call' },
  { to: '/cluster', name: 'Cluster' }
]

const ask = (base: string, query: Record<string, string>): string => `${base}?${new URLSearchParams(query)}`

export function Find({ close }: { close: () => void }) {
  const [text, setText] = useState('')
  const [typed, setTyped] = useState('')
  const [at, setAt] = useState(0)
  useEffect(() => {
    const timer = setTimeout(() => setTyped(text.trim()), 150)
    return () => clearTimeout(timer)
  }, [text])
  const some = typed !== ''
  const alerts = useAnswer<AlertList>(some ? ask('/alerts/events', { filter: typed, limit: '6', state: 'free,taken,silenced' }) : '').value
  const tasks = useAnswer<{ tasks: Task[] }>(
    some ? ask('/tasks', { pattern: `*${literal(typed)}*`, fields: 'status', limit: '6' }) : ''
  ).value
  const earlier = useAnswer<History>(
    some ? ask('/alerts/history', { filter: typed, limit: '20', from: new Date(Math.floor(now() / 864e5 - 30) * 864e5).toISOString() }) : ''
  ).value

  const handlers = useReceivers().filter((r) => r.topic && !taskOfTopic(r.topic))
  const { schedules = [], people = [] } = useAnswer<OnCallAnswer>('/oncall').value ?? {}
  const keepMatches = (all: Hit[]) =>
    all.filter((hit) => some && `${hit.name} ${hit.text}`.toLowerCase().includes(typed.toLowerCase())).slice(0, SHOWN)

  const first = alerts?.events[0]
  const tag = Object.entries(alerts?.events[0]?.tags ?? {}).find(([, v]) => v.toLowerCase().includes(typed.toLowerCase()))
  const named = tasks?.tasks.map((t) => t.id)
  const watched = useAnswer<Watching>(some ? ask('/watching', { filter: typed, limit: '20' }) : '').value
  const watching = (watched?.tasks ?? []).filter((t) => !named?.includes(t.id))
  const openAlerts = count(alerts?.total ?? 0, 'open alert')
  const groups: [string, Hit[]][] = [
    [
      'Open alerts',
      (alerts?.events ?? []).map((e) => ({
        to: addressOf(e),
        name: alertName(e),
        text: summarize(e),
        more: since(e['open-since']),
        level: e.level
      }))
    ],
    [
      'Actions',
      [
        ...(some && alerts?.total && mayRespond()
          ? [
              tag
                ? {
                    to: ask('/silences/new', { [tagName(tag[0])]: literal(tag[1]) }),
                    name: `Silence ${tag[0]}=${tag[1]}…`,
                    text: openAlerts
                  }
                : { to: ask('/silences/new', { event: `*${literal(typed)}*` }), name: `Silence ${typed}…`, text: openAlerts }
            ]
          : []),
        ...(first && taskOf(first)
          ? [
              {
                to: ask(path('tasks', taskOf(first)), { why: first.id }),
                name: `Why did ${alertName(first)} alert?`,
                text: 'Shows its values and conditions'
              }
            ]
          : []),
        ...(some && alerts && alerts.total > 1 ? [{ to: ask('/', { filter: typed }), name: 'Show them all', text: openAlerts }] : [])
      ]
    ],
    ['Tasks', (tasks?.tasks ?? []).map((t) => ({ to: path('tasks', t.id), name: t.id, text: t.status }))],
    [
      watching.length > SHOWN ? `Tasks that watch it, ${SHOWN} of ${number(watching.length)}` : 'Tasks that watch it',
      watching.slice(0, SHOWN).map((t) => {
        const worst = LEVELS.find((l) => t.open[l])
        return {
          to: ask(path('tasks', t.id), { about: typed }),
          name: t.id,
          text: `${number(t.series)} series, ${worst ? `${t.series > 1 ? 'the worst is ' : ''}${word(worst)}` : 'OK'}`
        }
      })
    ],
    [
      'Handlers',
      keepMatches(
        handlers.map((r) => ({
          to: ask('/deliveries', { topic: r.topic, handler: r.handler }),
          name: nameReceiver(r),
          text: `${describeDestination(r)} ${describeConditions(r)}`
        }))
      )
    ],
    [
      'On call',
      keepMatches([
        ...schedules.map((s) => ({ to: '/oncall', name: s.id, text: 'schedule' })),
        ...people.map((p) => ({ to: '/oncall', name: p.id, text: 'person' }))
      ])
    ],
    [
      'Resolved alerts',
      (earlier?.changes ?? [])
        .filter((c) => c.level === 'OK')
        .slice(0, 5)
        .map((c) => ({
          to: addressOf(c as unknown as AlertRow),
          name: nameId(c.id),
          text: `${word(c.was ?? 'OK')} for ${span(duration(c['open-for']))}`,
          more: clock(c.time),
          level: c.level
        }))
    ],
    [
      'Screens',
      [...SCREENS, ...(mayRespond() ? [{ to: '/silences/new', name: 'New silence' }] : [])].filter((s) =>
        s.name.toLowerCase().includes(text.trim().toLowerCase())
      )
    ]
  ]
  const hits = groups.flatMap(([, g]) => g)
  const known = groups.slice(0, -1).some(([, g]) => g.length)
  const unknown = some && alerts && tasks && earlier && watched && !known
  const chosen = Math.min(at, hits.length - 1)
  const open = (hit?: Hit) => {
    if (!hit) return
    close()
    go(hit.to)
  }
  let i = -1
  return (
    <Dialog label="Find" close={close} wide>
      <div class="q">
        <input
          autofocus
          role="combobox"
          aria-expanded="true"
          aria-controls="hits"
          aria-activedescendant={hits.length ? `hit${chosen}` : undefined}
          aria-label="Find anything"
          placeholder="A host, an alert, a task, a handler"
          value={text}
          onInput={(e) => {
            setText(e.currentTarget.value)
            setAt(0)
          }}
          onKeyDown={(e) => {
            const by = { ArrowDown: 1, ArrowUp: -1 }[e.key]
            if (by) setAt(Math.max(0, Math.min(hits.length - 1, chosen + by)))
            else if (e.key === 'Enter') open(hits[chosen])
            else return
            e.preventDefault()
          }}
        />
        <button type="button" class="b" onClick={close}>
          <span class="phone">Close</span>
          <kbd>Esc</kbd>
        </button>
      </div>
      {unknown && (
        <p class="pad" role="status">
          No results for <b>{typed}</b>: no alert of the last 30 days, no task, and no data with that name.
        </p>
      )}
      <div id="hits" role="listbox" aria-label="Found" class="hits">
        {groups.map(
          ([name, g]) =>
            g.length > 0 && (
              <div key={name} role="group" aria-label={name}>
                <p class="muted" aria-hidden="true">
                  {name}
                </p>
                {g.map((hit) => {
                  const n = ++i
                  return (
                    <div
                      key={hit.to + hit.name}
                      id={`hit${n}`}
                      role="option"
                      tabIndex={-1}
                      aria-selected={n === chosen}
                      class={n === chosen ? 'hit sel' : 'hit'}
                      onClick={() => open(hit)}
                    >
                      <span>{hit.level && <Mark level={hit.level} size={13} />}</span>
                      <b>{hit.name}</b>
                      <span class="muted">{hit.text}</span>
                      <span class="muted">{hit.more}</span>
                    </div>
                  )
                })}
              </div>
            )
        )}
      </div>
      <p class="foot">
        <span>
          <kbd>↑</kbd> <kbd>↓</kbd> choose <kbd>Enter</kbd> open
        </span>
        <span class="keys">Also: task=disk*, host=db-*</span>
      </p>
    </Dialog>
  )
}
