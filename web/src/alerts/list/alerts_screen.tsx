/* The screen "Alerts": the list of open and recently resolved alerts, with the selected alert or incident beside it. */

import { useRef, useState } from 'preact/hooks'
import { useOfflineReason } from '../../api/client'
import { mayChange, mayRespond } from '../../api/session'
import { type AlertList, type AlertState, isIncidentRow, type Responses } from '../../api/types'
import { useAction } from '../../api/use_action'
import { useResponse } from '../../api/use_response'
import { lazyScreens } from '../../app/load_screens'
import { overlay } from '../../app/navigation'
import { OnboardingStep } from '../../app/onboarding'
import { DisagreementBanner } from '../../cluster/disagreement_banner'
import { useDisagreement } from '../../cluster/use_disagreement'
import { isServingMember, useMembers } from '../../cluster/use_members'
import { ErrorBanner, ResponseStatus } from '../../components/banners'
import { Button } from '../../components/button'
import { FilterInput } from '../../components/filter_input'
import { LevelIcon } from '../../components/level_icon'
import { useTitle } from '../../components/page_title'
import { Section } from '../../components/section'
import { FailingHandlersBanner } from '../../handlers/failing_banner'
import { copyLink } from '../../lib/clipboard'
import { formatAge, formatLevel, formatNumber, LEVELS, now, pluralize } from '../../lib/format'
import { navigate, route, withQuery } from '../../lib/router'
import { useShortcuts } from '../../lib/shortcuts'
import { focusSelectedRow } from '../../lib/viewport'
import { SilencesSummary } from '../../silences/silences_summary'
import { getNewSilenceUrl } from '../../silences/terms'
import { acknowledge } from '../actions/acknowledge'
import { getAlertName } from '../alert_names'
import { getAlertUrl, getRowKey } from '../alert_urls'
import { AlertPane } from '../detail/alert_pane'
import { IncidentPane } from '../detail/incident_pane'
import { AlertRows } from './alert_rows'
import { EmptyListSummary } from './empty_list_summary'
import { countOpen, formatAlertsHeadline } from './headline'
import { NoDataBanner } from './no_data_banner'
import { useStableList } from './use_stable_list'

const NO_DATA_MS = 180_000 // After this long without a point, the headline warns that nothing can alert.
const NO_RULE = 'No rule is running, so nothing can alert'
const PAGE_SIZE = 100
const MAX_ROWS = 200 // Further rows are found with the filter.

/* Returns a sentence if no task runs or no data arrive, and otherwise ''. */
function useMonitoringOutage(hasOpenAlerts: boolean): string {
  const members = useMembers()
  const {
    tasks = 0,
    'stream-tasks': streamTaskCount = tasks,
    'last-point': lastPointTime = ''
  } = members?.find(isServingMember)?.figures ?? {}
  const hasNoTask = !!members && !members.some((member) => member.figures?.['tasks-executing'])
  const heartbeats = useResponse<Responses['listHeartbeats']>(hasNoTask ? '/alerts/heartbeats' : '', 'alerts').value?.heartbeats
  if (!members) return ''
  // A server without tasks may still have heartbeats, and the alerts that other programs post.
  if (hasNoTask) return hasOpenAlerts || heartbeats?.length ? '' : NO_RULE
  if (!lastPointTime || !streamTaskCount || now() - Date.parse(lastPointTime) < NO_DATA_MS) return ''
  return `No data for ${formatAge(lastPointTime)}: ${streamTaskCount === tasks ? 'nothing can alert' : `${pluralize(streamTaskCount, 'rule')} cannot alert`}`
}

/* Each section has the state of its alerts, its title, and the headings of its last two columns. */
const SECTIONS: [AlertState, string, [string, string]][] = [
  ['free', 'Not acknowledged', ['Open for', 'Notified']],
  ['taken', 'Acknowledged', ['Open for', 'By']],
  ['ended', 'Resolved', ['Ended', 'Was']],
  ['silenced', 'Silenced', ['Open for', 'Status']]
]

export function getAlertListPath(query: URLSearchParams, limit = PAGE_SIZE): string {
  const state = `free,taken,ended${query.get('state') === 'silenced' ? ',silenced' : ''}`
  const [filter, level] = [query.get('filter') ?? '', query.get('level') ?? '']
  return `/alerts/events?${new URLSearchParams({ fold: 'incident', limit: `${limit}`, state, filter, level })}`
}

export function AlertsScreen({ isWide }: { isWide: boolean }) {
  const { path, query } = route.use()
  const [limit, setLimit] = useState(PAGE_SIZE)
  const filter = query.get('filter') ?? ''
  const levelFilter = query.get('level') ?? ''
  const listPath = getAlertListPath(query, limit)
  const response = useResponse<AlertList>(listPath, 'alerts silences deliveries', 30_000)
  const [list, newRowCount, showLatest] = useStableList(response, listPath)
  const rows = list?.events ?? []
  const [marked, setMarked] = useState<ReadonlySet<string>>(new Set())
  const [runAction, error] = useAction()

  // The URL selects an alert by its path, or an incident by the parameter `fold`.
  const keyInUrl = path[0] === 'alerts' ? `${path[1]}/${path.slice(2).join('/')}` : query.get('fold')
  // The row that was selected by default stays selected when rows are inserted above it.
  const defaultKey = useRef<string | undefined>(undefined)
  const fold = query.get('fold')
  const selected =
    rows.find((alert) => getRowKey(alert) === keyInUrl) ??
    (isWide && !keyInUrl ? (rows.find((alert) => getRowKey(alert) === defaultKey.current) ?? rows[0]) : undefined)
  if (!keyInUrl) defaultKey.current = selected && getRowKey(selected)
  const search = withQuery({ fold: '' }, '')
  const moveSelection = (offset: number) => () => {
    const index = selected ? rows.indexOf(selected) + offset : 0
    const alert = rows[Math.max(0, Math.min(rows.length - 1, index))]
    if (alert) navigate(getAlertUrl(alert, search), { replace: true })
    focusSelectedRow()
  }
  const rowsToActOn = marked.size ? rows.filter((alert) => marked.has(getRowKey(alert))) : selected ? [selected] : []
  useShortcuts({
    j: moveSelection(1),
    k: moveSelection(-1),
    ArrowDown: moveSelection(1),
    ArrowUp: moveSelection(-1),
    y: copyLink,
    x: () => {
      if (!selected) return
      const next = new Set(marked)
      if (!next.delete(getRowKey(selected))) next.add(getRowKey(selected))
      setMarked(next)
    },
    Escape: () => (marked.size ? setMarked(new Set()) : keyInUrl && navigate(`/${search}`)),
    Enter: () => selected && navigate(getAlertUrl(selected, search))
  })
  useShortcuts(
    marked.size && mayRespond()
      ? {
          a: () => runAction(() => acknowledge(rowsToActOn).then(() => setMarked(new Set()))),
          s: () => navigate(getNewSilenceUrl(rowsToActOn))
        }
      : {},
    { hasPriority: true }
  )
  const counts = list?.counts
  const levels = LEVELS.filter((level) => !levelFilter || levelFilter.toUpperCase().includes(level))
  const countAlertsInState = (state: AlertState) => levels.reduce((sum, level) => sum + (counts?.[state][level] ?? 0), 0)
  const outage = useMonitoringOutage(LEVELS.some((level) => countOpen(counts, level)))
  const disagreement = useDisagreement()
  const headline = outage || (counts ? formatAlertsHeadline(counts, { isFiltered: !!(filter || levelFilter) }) : 'Alerts')
  // The API calls unacknowledged alerts 'free', and acknowledged ones 'taken'.
  const urgentCount = counts && counts.free.CRITICAL + counts.free.WARNING
  const openedAlertName = path[2] && (selected ? getAlertName(selected) : path.slice(2).join('/'))
  const offlineReason = useOfflineReason()
  useTitle((offlineReason ? `${offlineReason}: ` : urgentCount ? `(${urgentCount}) ` : '') + (openedAlertName || 'Alerts'))

  const SetupSteps = lazyScreens.use()?.SetupSteps
  const offersSetup = !!list && !filter && !levelFilter && mayChange()
  // The steps outlast an open dialog of theirs, because removing them would discard what the user has typed.
  const showsSteps = (offersSetup && !rows.length && outage === NO_RULE) || !!document.querySelector('.pane .setup dialog')

  const incidentId = selected ? isIncidentRow(selected) && getRowKey(selected) : fold
  const detail = incidentId ? (
    <IncidentPane key={incidentId} id={incidentId} listedRow={selected} />
  ) : keyInUrl ? (
    <AlertPane key={keyInUrl} topic={path[1] ?? ''} id={path.slice(2).join('/')} row={selected} />
  ) : selected ? (
    <AlertPane key={getRowKey(selected)} topic={selected.topic} id={selected.id} row={selected} />
  ) : null
  if (!isWide && keyInUrl && detail) return <main class="detail-only">{detail}</main>

  return (
    <main class={detail || rows.length ? 'split' : 'split single-pane'}>
      <section class={`pane${response.isStale || response.error ? ' stale' : ''}`} aria-label="Alerts">
        <ResponseStatus response={response} />
        {!isWide && <FailingHandlersBanner />}
        {disagreement && <DisagreementBanner disagreement={disagreement} />}
        <div class="screen-header">
          {disagreement ? (
            <h2 class="headline">{headline}</h2>
          ) : (
            <h1 class={outage && 'error-text'}>{isWide ? headline : headline.replace(/critical alerts?/, 'critical')}</h1>
          )}
          {newRowCount > 0 && <Button label={`${newRowCount} new`} onClick={showLatest} />}
          {mayRespond() && <Button label="Page…" onClick={() => overlay.set('raise')} />}
        </div>
        <div class={filter || levelFilter ? 'filters' : 'filters unfiltered'}>
          {LEVELS.map((level) => (
            <button
              key={level}
              type="button"
              class={`button is-${countOpen(counts, level) ? level : 'empty'}${levelFilter === level ? ' active' : ''}`}
              aria-pressed={levelFilter === level}
              onClick={() => navigate(withQuery({ level: levelFilter === level ? '' : level }), { replace: true })}
            >
              <LevelIcon level={level} size={12} decorative />
              <strong>{formatNumber(countOpen(counts, level))}</strong> {formatLevel(level)}
            </button>
          ))}
          <FilterInput value={filter} hint=": text, host=db-*, team=shop" />
        </div>
        {showsSteps && SetupSteps && <SetupSteps />}
        <ErrorBanner error={error} />
        {list?.warning && <div class="banner">{`Check the filter: ${list.warning}.`}</div>}
        {list && !rows.some((alert) => alert.state !== 'ended' && alert.state !== 'silenced') && (
          <EmptyListSummary filter={filter || levelFilter} />
        )}
        {offersSetup && !showsSteps && !rows.length && <OnboardingStep />}
        {SECTIONS.map(([state, name, columns]) => {
          const sectionRows = rows.filter((alert) => alert.state === state)
          const total = countAlertsInState(state)
          if (!total && !sectionRows.length) return null
          const isHidden = state === 'silenced' && query.get('state') !== state
          const note = isHidden ? (
            <>
              <SilencesSummary />{' '}
              <button type="button" class="link-button" onClick={() => navigate(withQuery({ state }, '/'), { replace: true })}>
                Show them
              </button>
            </>
          ) : (
            state === 'ended' && 'in the last hour'
          )
          const hasAlertsInOtherSections =
            state !== 'free' && !isHidden && list?.total === rows.length && sectionRows.reduce((sum, alert) => sum + alert.count, 0) < total
          return (
            <Section key={state} title={name} count={pluralize(total, 'alert')} note={note} {...(sectionRows.length ? { columns } : {})}>
              <AlertRows
                rows={sectionRows}
                allScreenRows={rows}
                search={search}
                selected={isWide ? selected : undefined}
                marked={marked}
                withSparkline={isWide}
              />
              {hasAlertsInOtherSections && (
                <p class="aside">{sectionRows.length ? 'The others' : 'These'} belong to the incidents above.</p>
              )}
            </Section>
          )
        })}
        <NoDataBanner filter={filter} level={levelFilter} />
        {list && list.total > rows.length && (
          <p class="padded muted">
            {formatNumber(list.total - rows.length)} more rows.{' '}
            {limit < MAX_ROWS ? <Button label="Show more" onClick={() => setLimit(limit + PAGE_SIZE)} /> : 'Use the filter to find them.'}
          </p>
        )}
        <footer class="footer">
          {marked.size ? (
            <span>
              <b>{pluralize(marked.size, 'row')} marked:</b> <kbd>a</kbd> acknowledge <kbd>s</kbd> silence <kbd>Esc</kbd> clear
            </span>
          ) : (
            list && <span>{pluralize(countAlertsInState('free') + countAlertsInState('taken'), 'open alert')}</span>
          )}
          <span class="key-hints">
            <kbd>j</kbd> <kbd>k</kbd> move <kbd>x</kbd> mark <kbd>?</kbd> shortcuts
          </span>
        </footer>
      </section>
      {isWide && detail && (
        <section class="pane" aria-label="One alert">
          {detail}
        </section>
      )}
    </main>
  )
}
