/* Shows the data behind an alert: its latest value, and a plot of the recent ones. */

import type { AlertRow, Explanation } from '../../api/types'
import { useResponse } from '../../api/use_response'
import { Plot } from '../../charts/plot'
import { formatAge, formatNumber, formatTime } from '../../lib/format'
import { buildPath, navigate } from '../../lib/router'
import { useShortcuts } from '../../lib/shortcuts'
import { getAlertSummary, getTaskId } from '../alert_names'
import { getExplanationPath } from '../alert_urls'

/* Fetches the server's explanation of an alert. Its property `why` has the values and conditions that the alert node evaluated. */
function useExplanation(alert: AlertRow) {
  const nodeExplanation = useResponse<Explanation>(getTaskId(alert) && getExplanationPath(alert), 'alerts', 15_000)
  // Editing a script can renumber its nodes while the alert stays open. If the alert's node no longer exists, ask without naming a node.
  const wasNodeRenamed = nodeExplanation.value?.nodes.every((node) => node.node !== alert.node)
  const taskExplanation = useResponse<Explanation>(wasNodeRenamed ? getExplanationPath({ ...alert, node: '' }) : '', 'alerts', 15_000)
  return wasNodeRenamed ? taskExplanation : nodeExplanation
}

/* A deadman compares the number of points, which the node stats() calls "emitted". */
const isDeadman = (alert: AlertRow): boolean => alert.name === 'stats' && alert.fields?.emitted !== undefined

/* Shows the latest value, because the alert's message is from its last change of level. It shows nothing if the message has that value. */
export function CurrentValue({ alert }: { alert: AlertRow }) {
  const { series, 'last-data': lastData } = useExplanation(alert).value?.why ?? {}
  if (isDeadman(alert))
    return lastData ? (
      <strong class="block">
        Last data at {formatTime(lastData, { withSeconds: true })}, {formatAge(lastData)} ago
      </strong>
    ) : null
  const noDataSince = alert['no-data-since']
  if (noDataSince)
    return (
      <strong class="block">
        No data since {formatTime(noDataSince, { withSeconds: true })}, {formatAge(noDataSince)} ago
      </strong>
    )
  const value = series?.values.findLast((v) => v !== null)
  if (typeof value !== 'number') return null
  const isInSummary = getAlertSummary(alert)
    .match(/-?\d+(\.\d+)?/g)
    ?.some((n) => formatNumber(Number(n)) === formatNumber(value))
  return isInSummary ? null : <span class="muted">now {formatNumber(value)}</span>
}

export function ValuesSection({ alert }: { alert: AlertRow }) {
  const task = getTaskId(alert)
  const { value, error } = useExplanation(alert)
  const evaluation = value?.why
  const explanationUrl = `${buildPath('rules', task)}?${new URLSearchParams({ why: alert.id, ...(alert['level-since'] ? { at: alert['level-since'] } : {}) })}`
  useShortcuts(task ? { w: () => navigate(explanationUrl) } : {})
  if (!evaluation?.series && !error) return null
  return (
    <div class="section">
      <h2>
        {isDeadman(alert) ? 'Points received' : (evaluation?.series?.field ?? 'Values')} <a href={explanationUrl}>Why did it fire?</a>
      </h2>
      {isDeadman(alert) && evaluation?.series?.values.every((v) => !v) ? (
        <p class="muted">No points have arrived recently.</p>
      ) : evaluation ? (
        <Plot evaluation={evaluation} />
      ) : (
        <p class="muted">{error?.message}</p>
      )}
    </div>
  )
}
