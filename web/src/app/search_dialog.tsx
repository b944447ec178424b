/* The dialog "Find". It searches alerts, tasks, handlers, people and screens, and offers actions on the alerts that it finds. */

import type { ComponentChildren } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { getAlertName, getAlertSummary, getTaskId } from '../alerts/alert_names'
import { getAlertUrl } from '../alerts/alert_urls'
import { formatAlertName } from '../alerts/history_texts'
import { mayRespond } from '../api/session'
import type { AlertHistory, AlertList, AlertRow, Level, OnCallOverview, Task, WatchingTasks } from '../api/types'
import { useResponse } from '../api/use_response'
import { ErrorBanner } from '../components/banners'
import { Dialog } from '../components/dialog'
import { LevelIcon } from '../components/level_icon'
import { describeConditions, describeDestination, getReceiverName, getTaskOfTopic, useReceivers } from '../handlers/receivers'
import {
  formatAge,
  formatDuration,
  formatLevelLowercase,
  formatNumber,
  formatTime,
  LEVELS,
  now,
  parseDuration,
  pluralize
} from '../lib/format'
import { buildPath, navigate } from '../lib/router'
import { formatFilterTerm, formatTerm } from '../silences/terms'

const MAX_PER_GROUP = 8

interface SearchResult {
  url: string
  name: string
  text?: ComponentChildren
  time?: string | undefined
  level?: Level
}

const SCREENS: SearchResult[] = [
  { url: '/', name: 'Alerts' },
  { url: '/silences', name: 'Silences' },
  { url: '/timeline', name: 'Timeline' },
  { url: '/rules', name: 'Rules', text: 'tasks' },
  { url: '/heartbeats', name: 'Heartbeats' },
  { url: '/notifications', name: 'Notifications', text: 'handlers and deliveries' },
  { url: '/oncall', name: 'On call', text: 'people and schedules' },
  { url: '/cluster', name: 'Cluster' },
  { url: '/setup', name: 'Get started', text: 'test page' }
]

const buildUrl = (base: string, query: Record<string, string>): string => `${base}?${new URLSearchParams(query)}`

const useOpenAlerts = (filter: string) =>
  useResponse<AlertList>(filter && buildUrl('/alerts/events', { filter, limit: '6', state: 'free,taken,silenced' }))

export function SearchDialog({ onClose }: { onClose: () => void }) {
  const [text, setText] = useState('')
  const [term, setTerm] = useState('')
  const [cursor, setCursor] = useState(0)
  const [pressedEnter, setPressedEnter] = useState(false)
  useEffect(() => {
    const timer = setTimeout(() => setTerm(text.trim()), 150)
    return () => clearTimeout(timer)
  }, [text])
  const hasTerm = term !== ''
  const { value: alerts, error } = useOpenAlerts(term)
  const tasks = useResponse<{ tasks: Task[] }>(
    hasTerm ? buildUrl('/tasks', { pattern: `*${term.replace(/[*?[\\]/g, '\\$&')}*`, fields: 'status', limit: '6' }) : ''
  ).value
  const history = useResponse<AlertHistory>(
    hasTerm
      ? buildUrl('/alerts/history', { filter: term, limit: '20', from: new Date(Math.floor(now() / 864e5 - 30) * 864e5).toISOString() })
      : ''
  ).value

  const handlers = useReceivers().filter((receiver) => receiver.topic && !getTaskOfTopic(receiver.topic))
  const { schedules = [], people = [] } = useResponse<OnCallOverview>('/oncall').value ?? {}
  const keepMatches = (all: SearchResult[]) =>
    all.filter((result) => hasTerm && `${result.name} ${result.text}`.toLowerCase().includes(term.toLowerCase())).slice(0, MAX_PER_GROUP)

  const firstAlert = alerts?.events[0]
  const matchingTag = Object.entries(alerts?.events[0]?.tags ?? {}).find(([, v]) => v.toLowerCase().includes(term.toLowerCase()))
  // A silence cannot search for a word, so it gets the tag or else the ID that has the word, with a count of its own.
  const silenceFilter = /=|!~/.test(term) ? term : matchingTag ? formatFilterTerm(...matchingTag) : formatTerm('event', '=', `*${term}*`)
  const silenceCount = useOpenAlerts(alerts?.total && mayRespond() ? silenceFilter : '').value?.total
  const foundTaskIds = tasks?.tasks.map((task) => task.id)
  const watchingResponse = useResponse<WatchingTasks>(hasTerm ? buildUrl('/watching', { filter: term, limit: '20' }) : '').value
  const watchingTasks = (watchingResponse?.tasks ?? []).filter((task) => !foundTaskIds?.includes(task.id))
  const openAlertsText = pluralize(alerts?.total ?? 0, 'open alert')
  const groups: [string, SearchResult[]][] = [
    [
      'Open alerts',
      (alerts?.events ?? []).map((alert) => ({
        url: getAlertUrl(alert),
        name: getAlertName(alert),
        text: getAlertSummary(alert),
        time: formatAge(alert['open-since']),
        level: alert.level
      }))
    ],
    [
      'Actions',
      [
        ...(silenceCount
          ? [
              {
                url: buildUrl('/silences/new', { filter: silenceFilter }),
                name: `Silence ${silenceFilter}…`,
                text: pluralize(silenceCount, 'open alert')
              }
            ]
          : []),
        ...(firstAlert && getTaskId(firstAlert)
          ? [
              {
                url: buildUrl(buildPath('rules', getTaskId(firstAlert)), { why: firstAlert.id }),
                name: `Why did ${getAlertName(firstAlert)} alert?`,
                text: 'Shows its values and conditions'
              }
            ]
          : []),
        ...(hasTerm && alerts && alerts.total > 1
          ? [{ url: buildUrl('/', { filter: term }), name: 'Show them all', text: openAlertsText }]
          : [])
      ]
    ],
    ['Rules', (tasks?.tasks ?? []).map((task) => ({ url: buildPath('rules', task.id), name: task.id, text: task.status }))],
    [
      watchingTasks.length > MAX_PER_GROUP
        ? `Rules that watch it, ${MAX_PER_GROUP} of ${formatNumber(watchingTasks.length)}`
        : 'Rules that watch it',
      watchingTasks.slice(0, MAX_PER_GROUP).map((task) => {
        const worst = LEVELS.find((l) => task.open[l])
        return {
          url: buildUrl(buildPath('rules', task.id), { about: term }),
          name: task.id,
          text: `${formatNumber(task.series)} series, ${worst ? `${task.series > 1 ? 'the worst is ' : ''}${formatLevelLowercase(worst)}` : 'OK'}`
        }
      })
    ],
    [
      'Handlers',
      keepMatches(
        handlers.map((receiver) => ({
          url: buildUrl('/notifications', { topic: receiver.topic, handler: receiver.handler }),
          name: getReceiverName(receiver),
          text: `${describeDestination(receiver)} ${describeConditions(receiver)}`
        }))
      )
    ],
    [
      'On call',
      keepMatches([
        ...schedules.map((schedule) => ({ url: '/oncall', name: schedule.id, text: 'schedule' })),
        ...people.map((person) => ({ url: '/oncall', name: person.id, text: 'person' }))
      ])
    ],
    [
      'Resolved alerts',
      (history?.changes ?? [])
        .filter((change) => change.level === 'OK')
        .slice(0, 5)
        .map((change) => ({
          url: getAlertUrl(change as unknown as AlertRow),
          name: formatAlertName(change.id, change.identity?.name),
          text: `${formatLevelLowercase(change.was ?? 'OK')} for ${formatDuration(parseDuration(change['open-for']))}`,
          time: formatTime(change.time),
          level: change.level
        }))
    ],
    [
      'Screens',
      [...SCREENS, ...(mayRespond() ? [{ url: '/silences/new', name: 'New silence' }] : [])].filter((s) =>
        `${s.name} ${s.text ?? ''}`.toLowerCase().includes(text.trim().toLowerCase())
      )
    ]
  ]
  const results = groups.flatMap(([, group]) => group)
  const hasMatches = groups.slice(0, -1).some(([, group]) => group.length)
  const foundNothing = hasTerm && alerts && tasks && history && watchingResponse && !hasMatches
  const selectedIndex = Math.min(cursor, results.length - 1)
  const open = (result?: SearchResult) => {
    if (!result) return
    onClose()
    navigate(result.url)
  }
  // Enter waits for the results of what has been typed, as those on the screen may still belong to the text before.
  const isCurrent = term === text.trim() && (!hasTerm || !!error || (!!alerts && !!tasks))
  useEffect(() => {
    if (!pressedEnter || !isCurrent) return
    setPressedEnter(false)
    open(results[selectedIndex])
  })
  let lastIndex = -1
  return (
    <Dialog label="Find" onClose={onClose} wide>
      <div class="search-box">
        <input
          autofocus
          role="combobox"
          aria-expanded="true"
          aria-controls="hits"
          aria-activedescendant={results.length ? `hit${selectedIndex}` : undefined}
          aria-label="Find anything"
          placeholder="A host, an alert, a task, a handler"
          value={text}
          onInput={(event) => {
            setText(event.currentTarget.value)
            setCursor(0)
            setPressedEnter(false)
          }}
          onKeyDown={(event) => {
            const offset = { ArrowDown: 1, ArrowUp: -1 }[event.key]
            if (offset) setCursor(Math.max(0, Math.min(results.length - 1, selectedIndex + offset)))
            else if (event.key === 'Enter') setPressedEnter(true)
            else return
            event.preventDefault()
          }}
        />
        <button type="button" class="button" onClick={onClose}>
          <span class="phone-only">Close</span>
          <kbd>Esc</kbd>
        </button>
      </div>
      <ErrorBanner error={error} />
      {foundNothing && (
        <p class="padded" role="status">
          No results for <b>{term}</b>: no alert of the last 30 days, no task, and no data with that name.
        </p>
      )}
      <div id="hits" role="listbox" aria-label="Found" class="search-results">
        {groups.map(
          ([name, group]) =>
            group.length > 0 && (
              <div key={name} role="group" aria-label={name}>
                <p class="muted" aria-hidden="true">
                  {name}
                </p>
                {group.map((result) => {
                  const index = ++lastIndex
                  return (
                    <div
                      key={result.url + result.name}
                      id={`hit${index}`}
                      role="option"
                      tabIndex={-1}
                      aria-selected={index === selectedIndex}
                      class={index === selectedIndex ? 'search-result selected' : 'search-result'}
                      onClick={() => open(result)}
                    >
                      <span>{result.level && <LevelIcon level={result.level} size={13} />}</span>
                      <b>{result.name}</b>
                      <span class="muted">{result.text}</span>
                      <span class="muted">{result.time}</span>
                    </div>
                  )
                })}
              </div>
            )
        )}
      </div>
      <p class="footer">
        <span>
          <kbd>↑</kbd> <kbd>↓</kbd> choose <kbd>Enter</kbd> open
        </span>
        <span class="key-hints">Also: task=disk*, host=db-*</span>
      </p>
    </Dialog>
  )
}
