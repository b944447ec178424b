/* The screen "Versions": who has changed a rule, when and why. An earlier version can be compared and restored. */

import { useRef, useState } from 'preact/hooks'
import { askForAuthor } from '../../account/author'
import { request } from '../../api/client'
import { mayChange } from '../../api/session'
import type { AlertHistory } from '../../api/types'
import { useAction } from '../../api/use_action'
import { useResponse } from '../../api/use_response'
import { ErrorBanner } from '../../components/banners'
import { Button } from '../../components/button'
import { EmptyState } from '../../components/empty_state'
import { useTitle } from '../../components/page_title'
import { showMessage } from '../../components/toast'
import { confirmPageEffects } from '../../handlers/page_effects'
import { DAY, formatAge, formatTime, now, pluralize } from '../../lib/format'
import { buildPath, navigate, route, withQuery } from '../../lib/router'
import { useShortcuts } from '../../lib/shortcuts'
import { handleSubmit } from '../../lib/submit'
import { focusSelectedRow } from '../../lib/viewport'
import { BacktestPane } from '../backtest/backtest_pane'
import type { TimeRange } from '../backtest/range_picker'
import { useBacktest } from '../backtest/use_backtest'
import { getVersionAuthor, ReasonField } from '../review_pane'
import type { Version } from '../values/rule_values'
import { isSameRule, RuleDiff } from './diff'

/* Compares the version `target` with the latest one, backtests it, and offers to restore it. */
function RestorePane({ id, target, latest }: { id: string; target: Version; latest: Version }) {
  const [note, setNote] = useState(`version ${target.version} again`)
  const [range, setRange] = useState<TimeRange>(7)
  const [runAction, error] = useAction()
  const { script, vars } = target
  const isUnchanged = isSameRule(target, latest)
  const backtest = useBacktest(
    isUnchanged ? undefined : { task: id, name: `version ${target.version}`, script, vars, compare: id, values: 'none' },
    range
  )
  const restore = async () => {
    const author = await askForAuthor()
    if (!author || !(await confirmPageEffects({ tasks: { [id]: { script, vars } } }))) return
    const restoreVersion = (version: number, reason: string, expectedVersion: number) =>
      request('PATCH', buildPath('tasks', id), {
        'restore-version': version,
        'if-version': expectedVersion,
        note: reason,
        reload: true,
        ...author
      })
    await restoreVersion(target.version, note, latest.version)
    showMessage(`${id} is as it was in version ${target.version}.`, () => restoreVersion(latest.version, 'undone', latest.version + 1))
    navigate(`${buildPath('rules', id)}/versions`)
  }
  return (
    <section class="pane" aria-label={`Version ${target.version}`}>
      <div class="section">
        <h2>{isUnchanged ? 'The present rule is the same' : `What changes when version ${target.version} is used again`}</h2>
        <RuleDiff from={latest} to={target} />
      </div>
      {!isUnchanged && mayChange() && (
        <form class="section" onSubmit={handleSubmit(() => runAction(restore))}>
          <ReasonField note={note} onChange={setNote} />
          <ErrorBanner error={error} title="Nothing was changed." />
          <div class="actions">
            <Button primary shortcut="Ctrl Enter" label={`Use version ${target.version} again`} onClick={() => runAction(restore)} />
          </div>
        </form>
      )}
      {!isUnchanged && <BacktestPane backtest={backtest} range={range} setRange={setRange} />}
    </section>
  )
}

const VERSIONS_WITH_RATE = 10 // Each rate costs a request for the history.

/* Shows how often alerts changed their level while a version was in use. */
function AlertRate({ task, from, to }: { task: string; from: string; to: string | undefined }) {
  const query = new URLSearchParams({ task, from, ...(to ? { to } : {}), limit: '1' })
  const { value } = useResponse<AlertHistory>(`/alerts/history?${query}`)
  const begin = Math.max(Date.parse(from), Date.parse(value?.['known-since'] ?? from))
  const days = ((to ? Date.parse(to) : now()) - begin) / DAY
  return value && days > 1 / 24 ? <>, {pluralize(Math.round(value.total / days), 'change')} of alerts a day</> : null
}

export function VersionsScreen({ id }: { id: string }) {
  const { query } = route.use()
  const versionsPath = `${buildPath('tasks', id)}/versions`
  const response = useResponse<{ versions: Version[] }>(versionsPath, '', 15_000)
  const versions = response.value?.versions ?? []
  const selectedNumber = Number(query.get('version'))
  const shown = useRef<Version | undefined>(undefined) // It stays while a newer one loads, and with it the message of a conflict.
  shown.current = useResponse<Version>(versions[0] ? `${versionsPath}/${versions[0].version}` : '').value ?? shown.current
  const latest = shown.current
  const selected = useResponse<Version>(selectedNumber ? `${versionsPath}/${selectedNumber}` : '')
  useTitle(`Versions of ${id}`)
  const selectedIndex = versions.findIndex((version) => version.version === selectedNumber)
  const moveSelection = (offset: number) => {
    const next = versions[Math.min(Math.max(selectedIndex + offset, 0), versions.length - 1)]
    if (next) navigate(withQuery({ version: `${next.version}` }), { replace: true })
    focusSelectedRow()
  }
  const down = () => moveSelection(1)
  const up = () => moveSelection(-1)
  useShortcuts({ j: down, ArrowDown: down, k: up, ArrowUp: up, Escape: () => navigate(buildPath('rules', id)) })
  return (
    <main class="task rules">
      <a class="back-link" href={buildPath('rules', id)}>
        ‹ {id}
      </a>
      <div class="screen-header">
        <div class="rule-name grow">
          <h1>{id}</h1>
          <span class="muted">{versions.length > 0 && pluralize(versions.length, 'version')}</span>
        </div>
        {mayChange() && <Button shortcut="e" label="Edit" onClick={() => navigate(`${buildPath('rules', id)}/edit`)} />}
      </div>
      <ErrorBanner error={response.error ?? selected.error} />
      <div class={selected.value ? 'split scrolling-panes details-first' : 'split scrolling-panes'}>
        <section class="pane" aria-label="Versions">
          <ol class="versions">
            {versions.map((version, i) => (
              <li key={version.version} class={version.version === selectedNumber ? 'selected' : ''}>
                <a href={withQuery({ version: `${version.version}` })} aria-current={version.version === selectedNumber}>
                  {version.note ? <b>{version.note}</b> : <span>no reason given</span>}
                  <time dateTime={version.time}>{formatTime(version.time)}</time>
                  <span class="muted">
                    Version {version.version}
                    {(version.user || version.program) && `, ${getVersionAuthor(version)}`}
                    {i === 0 && `, in use for ${formatAge(version.time)}`}
                    {i < VERSIONS_WITH_RATE && <AlertRate task={id} from={version.time} to={versions[i - 1]?.time} />}
                  </span>
                </a>
              </li>
            ))}
          </ol>
          <p class="footer">The latest 50 versions are stored, on each member.</p>
        </section>
        {selected.value && latest ? (
          <RestorePane key={selected.value.version} id={id} target={selected.value} latest={latest} />
        ) : (
          <EmptyState icon="Timeline">Each change of the rule makes a version. Select an earlier one to compare or restore it.</EmptyState>
        )}
      </div>
    </main>
  )
}
