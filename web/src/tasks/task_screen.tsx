/* The screen of one task: its pipeline, and why it has or has not alerted. */

import { useEffect } from 'preact/hooks'
import { countOpen } from '../alerts/list/headline'
import { deleteResource, request } from '../api/client'
import { mayChange } from '../api/session'
import type { AlertList, Explanation, Task } from '../api/types'
import { useAction } from '../api/use_action'
import { useResponse } from '../api/use_response'
import { useMembers } from '../cluster/use_members'
import { ErrorBanner } from '../components/banners'
import { Button } from '../components/button'
import { Hints } from '../components/hints'
import { useTitle } from '../components/page_title'
import { promptForText } from '../components/prompt'
import { showMessage } from '../components/toast'
import { describeLostPages } from '../handlers/page_effects'
import { copyLink } from '../lib/clipboard'
import { formatNumber, formatTime, LEVELS, pluralize } from '../lib/format'
import { buildPath, navigate, route, withQuery } from '../lib/router'
import { useShortcuts } from '../lib/shortcuts'
import { AlertAndTimeForm, EvaluationDetails, findEvent } from './evaluation'
import { FileNotice } from './file_notice'
import { LevelChanges } from './level_changes'
import { Pipeline, ResourceUse, useRates } from './pipeline'
import { PrometheusRules } from './prometheus_rules'

const POLL_MS = 5000

/* Returns a summary such as "runs on 2 of 3 members, watches 260 series, 2 open alerts". */
function useSummary(id: string, series: number): string {
  const placement = useResponse<{ tasks: { members: unknown[] }[] }>(`/cluster/tasks?task=${encodeURIComponent(id)}`, 'members').value
    ?.tasks[0]
  const memberCount = useMembers()?.length ?? 0
  const counts = useResponse<AlertList>(`/alerts/events?${new URLSearchParams({ task: id, limit: '1' })}`, 'alerts silences').value?.counts
  const open = LEVELS.reduce((sum, level) => sum + countOpen(counts, level), 0)
  const runningCount = placement?.members.length ?? 0
  return [
    runningCount === memberCount
      ? `runs on ${memberCount === 1 ? 'this member' : `all ${memberCount} members`}`
      : `runs on ${runningCount} of ${memberCount} members`,
    series > 0 && `watches ${formatNumber(series)} series`,
    open > 0 ? pluralize(open, 'open alert') : 'no open alerts'
  ]
    .filter(Boolean)
    .join(', ')
}

export function TaskScreen({ id }: { id: string }) {
  const { query } = route.use()
  const taskResponse = useResponse<Task>(`${buildPath('tasks', id)}?script-format=raw`, '', 15_000)
  const searchTerm = query.get('about') // The search dialog passes a part of an event ID.
  // The parameters `why` and `at` select the event ID and the time that the screen explains.
  const event = query.get('why') ?? ''
  const at = query.get('at') ?? ''
  const explainQuery = new URLSearchParams({ event, ...(at ? { at } : {}) })
  const response = useResponse<Explanation>(`${buildPath('explain', id)}?${explainQuery}`, 'alerts', POLL_MS)
  const [runAction, error] = useAction()
  const task = taskResponse.value
  const explanation = response.value
  // A text that is no event ID may be a part of one, such as a host's name. Only the explanation of a known ID lists the others.
  const isPromql = !!task?.script?.includes('queryProm') // PrometheusRules then answers for the series that have not alerted.
  const wanted = event ? explanation && !explanation.why && event : searchTerm
  const events = useResponse<Explanation>(wanted ? `${buildPath('explain', id)}?event=` : '').value?.why?.events
  const foundEvent = wanted && findEvent(events ?? [], wanted, !event)
  useEffect(() => {
    if (foundEvent) navigate(withQuery({ why: foundEvent, about: '' }), { replace: true })
  }, [foundEvent])
  const evaluation = searchTerm && !event ? undefined : explanation?.why
  const isEventUnknown = !evaluation && !isPromql && !!explanation && !!(event || searchTerm)
  const failingNode = explanation?.nodes.find((node) => node.errors.length)
  const getRate = useRates(explanation?.nodes, response.receivedAt)
  const summary = useSummary(id, Math.max(0, ...(explanation?.nodes.map((node) => node.groups) ?? [])))
  const isEnabled = task?.status === 'enabled'
  useTitle(id)
  useShortcuts({ Escape: () => navigate('/rules') })
  const toggleEnabled = async () => {
    const lost = isEnabled ? await describeLostPages({ tasks: { [id]: { status: 'disabled' } } }) : ''
    if (isEnabled && !(await promptForText(`Disable ${id}`, `No member runs it then, and it does not alert. Type its name.${lost}`, id)))
      return
    await request('PATCH', buildPath('tasks', id), { status: isEnabled ? 'disabled' : 'enabled' })
    showMessage(`${id} is ${isEnabled ? 'disabled' : 'enabled'}.`)
  }
  const remove = async () => {
    const lost = await describeLostPages({ tasks: { [id]: null } })
    if (
      !(await promptForText(
        `Delete ${id}`,
        `Its script and versions are deleted, and its alerts end after five minutes. Type its name.${lost}`,
        id
      ))
    )
      return
    await deleteResource(buildPath('tasks', id))
    showMessage(`${id} is deleted.`)
    navigate('/rules')
  }
  return (
    <main class="task">
      <div class="screen-header">
        {evaluation || isEventUnknown ? <h2 class="headline">{id}</h2> : <h1>{id}</h1>}
        <span class="muted grow">
          {task && (task.error ? <b class="error-text">{task.error}</b> : isEnabled ? summary : 'is disabled')}
        </span>
        <Button shortcut="v" label="Versions" onClick={() => navigate(`${buildPath('rules', id)}/versions`)} />
        {task && mayChange() && <Button shortcut="e" label="Edit" onClick={() => navigate(`${buildPath('rules', id)}/edit`)} />}
        {task && mayChange() && <Button label={isEnabled ? 'Disable…' : 'Enable'} onClick={() => runAction(toggleEnabled)} />}
        {task && mayChange() && <Button label="Delete…" onClick={() => runAction(remove)} />}
        <Button shortcut="y" label="Copy link" onClick={copyLink} />
      </div>
      <ErrorBanner error={error ?? taskResponse.error} />
      {task && mayChange() && <FileNotice id={id} />}
      {task && <Hints kind="task" task={id} />}
      <div class={evaluation || isEventUnknown ? 'split scrolling-panes details-first' : 'split scrolling-panes'}>
        <section class="pane" aria-label="Pipeline">
          <div class="padded">
            <h2>Pipeline</h2>
            <p class="muted">
              Counts are live.
              {evaluation?.at &&
                ` The shaded values are those of ${evaluation.event} at ${formatTime(evaluation.at, { withSeconds: true })}.`}
            </p>
          </div>
          {explanation ? (
            <Pipeline nodes={explanation.nodes} evaluation={evaluation} script={task?.script ?? ''} getRate={getRate} />
          ) : (
            isEnabled && <ErrorBanner error={response.error} />
          )}
          {explanation && <ResourceUse nodes={explanation.nodes} getRate={getRate} />}
        </section>
        <section class="pane" aria-label="Why">
          {evaluation ? (
            <EvaluationDetails evaluation={evaluation} error={evaluation.sentence ? undefined : failingNode?.errors[0]?.error} />
          ) : (
            isEventUnknown && (
              <div class="padded">
                <AlertAndTimeForm evaluation={{ node: '', event: event || searchTerm || '', events: events ?? [] }} />
                <h1>No alert ID was found for {event || searchTerm}</h1>
                <p class="muted">
                  The rule has evaluated no data with this ID since it started. Choose one of its IDs above.
                  {failingNode &&
                    ` For some points, which may be of other series, ${failingNode.node} fails: ${failingNode.errors[0]?.error}`}
                </p>
              </div>
            )
          )}
          {isEnabled && isPromql && <PrometheusRules task={id} script={task.script ?? ''} />}
          <LevelChanges task={id} field={evaluation?.series?.field} />
          {task && (
            <details class="section" open={!evaluation}>
              <summary>Script</summary>
              <pre>{task.script}</pre>
            </details>
          )}
        </section>
      </div>
    </main>
  )
}
