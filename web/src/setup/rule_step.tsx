/* The step "A rule": a rule runs, has evaluated data, and has somebody to notify. */

import type { TaskList, TaskRow } from '../api/types'
import { useResponse } from '../api/use_response'
import { useHints } from '../components/hints'
import { useWarnings, Warnings } from '../components/validation'
import { useReceivers } from '../handlers/receivers'
import { buildPath } from '../lib/router'
import type { Progress } from './step'

const POLL_MS = 3000
const PROMETHEUS_RULES_PATH = '/../../api/v1/rules' // This route is outside of the path of Kapacitor's own API.

interface PrometheusRules {
  data: { groups: { rules: { health: string }[] }[] }
}

const hasReceivedPoints = (task: TaskRow): boolean => task.executing && !!task.activity?.points && !task.trouble?.['cannot-alert']

/* A rule in PromQL receives no points while all is well. It counts as working once the store has answered its query, and has
 * series for its selectors. */
function useHasQueriedStore(task: TaskRow | undefined): boolean {
  const path = task?.type === 'batch' ? `${PROMETHEUS_RULES_PATH}?${new URLSearchParams({ task: task.id })}` : ''
  return useResponse<PrometheusRules>(path, '', POLL_MS).value?.data.groups[0]?.rules[0]?.health === 'ok'
}

/* The guide is about one enabled rule, by preference one that has evaluated data. */
export function useFirstRule() {
  const list = useResponse<TaskList>('/activity?limit=20&look=1', 'members', POLL_MS).value
  const enabled = list?.tasks.filter((task) => task.status === 'enabled') ?? []
  const task = enabled.find(hasReceivedPoints) ?? enabled[0]
  const hints = useHints(task?.type === 'batch' ? 'task' : undefined, task?.id)
  const unfedSelectors = hints?.filter(({ check }) => check === 'no-series') ?? []
  const hasEvaluatedData = (useHasQueriedStore(task) && !!hints && !unfedSelectors.length) || (!!task && hasReceivedPoints(task))
  const findings = useWarnings(task && { tasks: { [task.id]: null } }, useReceivers().length).filter(({ check }) =>
    ['no-handler', 'disabled', 'unknown-name'].includes(check)
  )
  const isBroken = findings.length > 0 || unfedSelectors.length > 0 || !!task?.trouble?.['cannot-alert']
  const progress: Progress = !task ? 'todo' : isBroken ? 'failed' : hasEvaluatedData ? 'done' : 'ready'
  return { progress, task, findings, unfedSelectors, hasEvaluatedData, hasNoRule: list?.all === 0 }
}

/* `diskForm` is the form that offers a rule for a full disk on the user's data, or ''. */
export function RuleStep({ rule, diskForm, isCurrent }: { rule: ReturnType<typeof useFirstRule>; diskForm: string; isCurrent: boolean }) {
  const { task } = rule
  const buttonClass = isCurrent ? 'button primary' : 'button'
  if (task)
    return (
      <>
        <p>
          <a href={buildPath('rules', task.id)}>{task.id}</a>{' '}
          {task.trouble?.['cannot-alert'] ? (
            <span class="error-text">cannot alert: {task.trouble.text}</span>
          ) : rule.hasEvaluatedData ? (
            'runs, and has checked your data.'
          ) : (
            'waits for its first data.'
          )}
        </p>
        <Warnings findings={[...rule.unfedSelectors, ...rule.findings]} />
        {rule.findings.length > 0 && <a href={`${buildPath('rules', task.id, 'edit')}?from=setup`}>Choose whom it notifies</a>}
      </>
    )
  return (
    <>
      <p>A rule watches your data, and raises an alert when a value passes its limit.</p>
      <div class="actions">
        {diskForm && (
          <a class={buttonClass} href={`/new?form=${diskForm}&example=disk&from=setup`}>
            Alert on a full disk
          </a>
        )}
        <a class={diskForm ? 'button' : buttonClass} href="/new?from=setup">
          New rule
        </a>
      </div>
    </>
  )
}
