/* The screen "Rules": all tasks with their activity, headed by those that cannot alert or are noisy. */

import { useRef, useState } from 'preact/hooks'
import { mayChange } from '../api/session'
import type { Explanation, TaskList, TaskRow } from '../api/types'
import { useResponse } from '../api/use_response'
import { OnboardingStep } from '../app/onboarding'
import { BarChart } from '../charts/bar_chart'
import { isServingMember, useMembers } from '../cluster/use_members'
import { ErrorBanner } from '../components/banners'
import { Button } from '../components/button'
import { FilterInput } from '../components/filter_input'
import { Hints } from '../components/hints'
import { LevelIcon } from '../components/level_icon'
import { useTitle } from '../components/page_title'
import { Section } from '../components/section'
import { formatNumber, formatPercent, formatTime, LEVELS, now, parseDuration, pluralize } from '../lib/format'
import { buildPath, navigate, route, withQuery } from '../lib/router'
import { PromqlOffer, usePastedPromql } from './pasted_promql'

const PAGE_SIZE = 100
const INITIAL_TROUBLED = 10

const TROUBLE_LABELS = {
  'does-not-run': 'does not run',
  'all-fail': 'all points fail',
  'no-data': 'gets no data',
  noisy: 'is noisy',
  'never-alerted': 'never alerted'
}

/* Shows the error of the node at which the task's points fail. */
function NodeError({ task }: { task: TaskRow }) {
  const nodes = useResponse<Explanation>(buildPath('explain', task.id)).value?.nodes
  const error = nodes?.find((node) => node.node === task.activity?.failing)?.errors[0]
  return (
    <>
      {formatNumber(error?.count ?? task.activity?.errors ?? 0)} at {task.activity?.failing}
      {error && `: ${error.error}`}
    </>
  )
}

const NameCell = ({ task }: { task: TaskRow }) => (
  <td>
    <a class="item-name" href={buildPath('rules', task.id)}>
      {task.id}
    </a>
  </td>
)

function TaskTableRow({ task, uptime }: { task: TaskRow; uptime: number }) {
  // `week` has the totals of the last seven days. `week.brief` counts the alerts that ended within five minutes.
  const { week, activity } = task
  const levels = LEVELS.filter((level) => task.open[level])
  const runningMs = Math.max(1000, Math.min(now() - Date.parse(task['last-enabled'] ?? ''), uptime))
  return (
    <tr>
      <NameCell task={task} />
      <td>
        {levels.map((level) => (
          <span key={level} class="level-count">
            <LevelIcon level={level} size={13} /> {formatNumber(task.open[level])}{' '}
          </span>
        ))}
        {!levels.length && <span class="muted">none</span>}
      </td>
      <td class="align-right desktop-only">{week.alerts > 0 && <BarChart values={week.days} label="Alerts a day" />}</td>
      <td class="align-right shrink">{week.alerts > 0 && formatNumber(week.alerts)}</td>
      <td class="align-right">{week.messages > 0 && formatNumber(week.messages)}</td>
      <td class="align-right desktop-only">{week.ended > 0 && formatPercent(week.brief / week.ended)}</td>
      {activity ? (
        <>
          <td class="align-right desktop-only">{formatNumber(activity.series)}</td>
          <td class="align-right desktop-only">{formatNumber(Math.round(activity['points-per-second'] * 60))}</td>
          <td class="align-right desktop-only">{formatPercent(activity['cpu-ns'] / 1e6 / runningMs)}</td>
        </>
      ) : (
        <td class={task.error ? 'desktop-only error-text align-right' : 'desktop-only muted align-right'} colSpan={3}>
          {task.error ? 'does not run' : task.status === 'enabled' ? 'is about to start' : 'is disabled'}
        </td>
      )}
      <td class="align-right desktop-only muted">{formatTime(task.modified)}</td>
    </tr>
  )
}

export function TasksScreen() {
  const { query } = route.use()
  const filter = query.get('filter') ?? ''
  const page = Number(query.get('page'))
  const [troubledLimit, setTroubledLimit] = useState(INITIAL_TROUBLED)
  // `look` limits the list `look-at` of the response, which has the tasks that need attention.
  const parameters = { filter, offset: `${page * PAGE_SIZE}`, limit: `${PAGE_SIZE}`, look: `${troubledLimit}` }
  const response = useResponse<TaskList>(`/activity?${new URLSearchParams(parameters)}`, 'members', 15_000)
  const lastList = useRef<TaskList | undefined>(undefined) // The previous page stays visible while the next one loads.
  if (response.value) lastList.current = response.value
  const list = lastList.current
  const cannotAlertCount = list?.['cannot-alert']
  const troubled = list?.['look-at']
  const uptime = useMembers()?.find(isServingMember)?.figures?.uptime
  const pastedPromql = usePastedPromql()
  useTitle('Rules')
  return (
    <main>
      <div class="screen-header">
        <h1>
          {!list
            ? 'Rules'
            : pluralize(list.all, 'rule') + (cannotAlertCount ? `, ${formatNumber(cannotAlertCount)} of them cannot alert` : '')}
        </h1>
        <FilterInput value={filter} />
        {mayChange() && <Button primary shortcut="n" label="New rule" onClick={() => navigate('/new')} />}
      </div>
      <ErrorBanner error={response.error} />
      {pastedPromql && mayChange() && !(filter && list?.total) && <PromqlOffer text={pastedPromql} />}
      {!filter && <Hints kind="task" />}
      {list?.all === 0 && mayChange() && <OnboardingStep />}
      {troubled && troubled.total > 0 && !filter && (
        <Section title="Need attention" count={troubled.total}>
          <table class="data-table stacks-on-phone">
            <tbody>
              {troubled.tasks.map((task) => (
                <tr key={task.id}>
                  <NameCell task={task} />
                  <td class={task.trouble?.['cannot-alert'] ? 'error-text' : ''}>{task.trouble && TROUBLE_LABELS[task.trouble.kind]}</td>
                  <td class="message">{task.trouble?.text || <NodeError task={task} />}</td>
                </tr>
              ))}
            </tbody>
          </table>
          {troubled.total > troubled.tasks.length && (
            <p class="padded">
              <Button label={`All ${formatNumber(troubled.total)}`} onClick={() => setTroubledLimit(1000)} />
            </p>
          )}
        </Section>
      )}
      {!!list?.all && (
        <Section title={filter ? 'Found' : 'All'} count={`${formatNumber(list.total)}, the noisiest first`}>
          <div>
            <table class="data-table">
              <thead>
                <tr>
                  <th>Rule</th>
                  <th>Open</th>
                  <th class="align-right desktop-only" colSpan={2}>
                    Alerts, 7 d
                  </th>
                  <th class="align-right phone-only">Alerts, 7 d</th>
                  <th class="align-right">Notifications</th>
                  <th class="align-right desktop-only" title="The share of alerts that ended within 5 minutes">
                    Short alerts
                  </th>
                  <th class="align-right desktop-only">Series</th>
                  <th class="align-right desktop-only">Points/min</th>
                  <th class="align-right desktop-only">CPU</th>
                  <th class="align-right desktop-only">Changed</th>
                </tr>
              </thead>
              <tbody>
                {list.tasks.map((task) => (
                  <TaskTableRow key={task.id} task={task} uptime={uptime ? parseDuration(uptime) : Number.POSITIVE_INFINITY} />
                ))}
              </tbody>
            </table>
          </div>
        </Section>
      )}
      {list && list.total > PAGE_SIZE && (
        <p class="screen-header">
          <span class="muted">
            {formatNumber(page * PAGE_SIZE + 1)} to {formatNumber(page * PAGE_SIZE + list.tasks.length)} of {formatNumber(list.total)}
          </span>
          <Button label="Previous" disabled={!page} onClick={() => navigate(withQuery({ page: page > 1 ? `${page - 1}` : '' }))} />
          <Button
            label="Next"
            disabled={(page + 1) * PAGE_SIZE >= list.total}
            onClick={() => navigate(withQuery({ page: `${page + 1}` }))}
          />
        </p>
      )}
    </main>
  )
}
