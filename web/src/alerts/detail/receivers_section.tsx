/* The section "Who was notified?": for each handler of an alert, when it was notified or why it was not. */

import { mayChange } from '../../api/session'
import type { AlertRow, NotificationExplanation } from '../../api/types'
import { useResponse } from '../../api/use_response'
import { getProductName } from '../../handlers/products'
import { formatTime } from '../../lib/format'
import { buildPath } from '../../lib/router'
import { getReceiverName } from '../alert_names'
import { shortenIds } from '../history_texts'

export function ReceiversSection({ alert }: { alert: AlertRow }) {
  const { value } = useResponse<NotificationExplanation>(
    `/alerts/why${buildPath(alert.topic, alert.id)}`,
    'alerts deliveries silences handlers'
  )
  if (!value) return null
  // A receiver without a time was not notified. A contact may be in several steps, and is listed once.
  const notified = new Map(
    value.receivers.filter(({ time }) => time).map((receiver) => [`${receiver.topic}/${receiver.handler}`, receiver])
  )
  const skipped = value.receivers
    .filter((receiver) => !receiver.time)
    .map((receiver) => ({ ...receiver, reason: receiver['named-reason'] ?? receiver.reason }))
  return (
    <div class="section">
      <h2>Who was notified?</h2>
      {value['held-by'] && <p>Further notifications are held back by {shortenIds(value['held-by'])}.</p>}
      {!value.receivers.length && (
        <p class="muted">
          Nobody: its topics have no handlers.{' '}
          {mayChange() && !alert.topic.startsWith('main:') && (
            <a href={`/notifications?${new URLSearchParams({ new: alert.topic })}`}>New handler</a>
          )}
        </p>
      )}
      <ul class="receivers">
        {[...notified].map(([key, receiver]) => (
          <li key={key} class="space-between">
            <span>
              <b class="item-name">{getReceiverName(receiver)}</b> <span class="muted">{getProductName(receiver.kind)}</span>
            </span>
            <span class={`badge is-${receiver.result === 'sent' ? 'OK' : 'CRITICAL'}`}>
              {getResultLabel(receiver.result, value.level)} {formatTime(receiver.time, { withSeconds: true })}
            </span>
          </li>
        ))}
        {[...new Set(skipped.map((receiver) => receiver.reason))].map((reason) => (
          <li key={reason}>
            {skipped
              .filter((receiver) => receiver.reason === reason)
              .map(getReceiverName)
              .join(', ')}
            <small class="block muted">
              Not sent: {shortenIds(reason?.replace(/^(?=(acknowledgement|silence) )/, 'held back by ') ?? '')}.
            </small>
          </li>
        ))}
      </ul>
    </div>
  )
}

const RESULT_LABELS: Record<string, string> = { sent: 'Sent', retrying: 'Retrying since', refused: 'Refused', 'not reached': 'Not reached' }

/* The results are about the present level, so those of an ended alert are about its recovery. */
function getResultLabel(result: string, level?: string) {
  const label = RESULT_LABELS[result] ?? result
  return level === 'OK' ? `Recovery ${label.toLowerCase()}` : label
}
