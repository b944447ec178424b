/* The table of the latest changes of level among a task's alerts, with their notifications. */

import { getAlertUrl } from '../alerts/alert_urls'
import { formatAlertName } from '../alerts/history_texts'
import type { AlertChange, AlertHistory, AlertRow, Delivery } from '../api/types'
import { useResponse } from '../api/use_response'
import { ErrorBanner } from '../components/banners'
import { LevelIcon } from '../components/level_icon'
import { DAY, formatLatency, formatLevel, formatLevelLowercase, formatTime, now } from '../lib/format'
import { formatValue } from './evaluation'

const describeDeliveries = (change: AlertChange, deliveries: Delivery[]): string =>
  change.silenced
    ? 'silenced'
    : deliveries
        .filter(
          (delivery) =>
            delivery.topic === change.topic &&
            delivery.event === change.id &&
            delivery.level === change.level &&
            delivery.time === change.time
        )
        .map((delivery) => `${delivery.handler} ${delivery.state === 'sent' ? formatLatency(delivery.duration) : 'did not accept it'}`)
        .join(', ')

export function LevelChanges({ task, field }: { task: string; field?: string | undefined }) {
  const from = new Date(Math.floor(now() / DAY) * DAY - 30 * DAY).toISOString()
  const { value, error } = useResponse<AlertHistory>(`/alerts/history?${new URLSearchParams({ task, from, limit: '20' })}`, 'alerts')
  const deliveries = useResponse<{ deliveries: Delivery[] }>('/alerts/deliveries?done=true&limit=200', 'deliveries').value?.deliveries ?? []
  return (
    <div class="section">
      <h2>Level changes in the last 30 days</h2>
      <ErrorBanner error={error} />
      {value && !value.changes.length && <p class="muted">None.</p>}
      <table class="change-table">
        <tbody>
          {value?.changes.map((change) => {
            const fieldValue = field === undefined ? undefined : change.fields?.[field]
            return (
              <tr key={change.time + change.id + change.level}>
                <td>
                  <time dateTime={change.time}>{formatTime(change.time, { withSeconds: true })}</time>
                </td>
                <td>
                  <LevelIcon level={change.level} size={13} />
                </td>
                <td>
                  <a class="item-name" href={getAlertUrl(change as unknown as AlertRow)}>
                    {formatAlertName(change.id, change.identity?.name)}
                  </a>
                </td>
                <td>
                  {formatLevel(change.previous)} to {formatLevelLowercase(change.level)}
                </td>
                <td class="align-right">{fieldValue === undefined ? '' : formatValue(fieldValue)}</td>
                <td class="muted desktop-only">{describeDeliveries(change, deliveries)}</td>
              </tr>
            )
          })}
        </tbody>
      </table>
    </div>
  )
}
