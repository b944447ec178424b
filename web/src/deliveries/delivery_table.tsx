/* A table of notifications, in which one can be selected. Dead letters also get a checkbox. */

import { getReceiverName } from '../alerts/alert_names'
import { formatAlertName } from '../alerts/history_texts'
import type { Delivery } from '../api/types'
import { shortenProblem } from '../cluster/member_names'
import { LevelIcon } from '../components/level_icon'
import { formatLatency, formatTime } from '../lib/format'
import { isReceipt } from './receipt'

function describeResult(delivery: Delivery) {
  if (isReceipt(delivery)) return delivery.state === 'sent' ? 'reached' : 'not reached'
  return delivery.state === 'sent'
    ? `${(delivery.attempts ?? 1) > 1 ? `${delivery.attempts} tries, ` : ''}${formatLatency(delivery.duration)}`
    : (delivery.status ?? delivery.state.replace('given-up', 'failed'))
}

/* The topic "kapacitor" has the server's own problems, whose messages begin with the address of a member. */
const summarizeMessage = ({ topic, message = '' }: Delivery): string =>
  topic === 'kapacitor' ? shortenProblem(message.replace(/^at \S+: /, '')) : message
export const getDeliveryKey = (delivery: Delivery): string =>
  `${delivery.topic}/${delivery.handler}/${delivery.event}/${delivery.since}/${delivery.member}`

export function DeliveryTable({
  rows,
  selected,
  onSelect,
  marked,
  onToggleMark
}: {
  rows: Delivery[]
  selected: Delivery | undefined
  onSelect: (delivery: Delivery) => void
  marked?: ReadonlySet<number>
  onToggleMark?: (id: number) => void
}) {
  return (
    <table class="delivery-table">
      <tbody>
        {rows.map((delivery) => {
          const id = delivery['dead-letter']
          return (
            <tr key={getDeliveryKey(delivery)} class={selected && getDeliveryKey(delivery) === getDeliveryKey(selected) ? 'active' : ''}>
              <td>
                {id !== undefined && onToggleMark && (
                  <input
                    type="checkbox"
                    aria-label={`${delivery.event} to ${delivery.handler}`}
                    checked={!!marked?.has(id)}
                    onChange={() => onToggleMark(id)}
                  />
                )}
              </td>
              <td>
                <time dateTime={delivery.since}>{formatTime(delivery.since, { withSeconds: true })}</time>
              </td>
              <td>
                <LevelIcon level={delivery.level} size={13} />
              </td>
              <td>
                <button type="button" class="link-button item-name" onClick={() => onSelect(delivery)}>
                  {formatAlertName(delivery.event, delivery['event-name'])}
                </button>
                {!delivery.message?.startsWith(`${delivery.event} is `) && (
                  <small class="desktop-only muted">{summarizeMessage(delivery)}</small>
                )}
              </td>
              <td>{getReceiverName(delivery)}</td>
              <td class="align-right muted">{describeResult(delivery)}</td>
            </tr>
          )
        })}
      </tbody>
    </table>
  )
}
