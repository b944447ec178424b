/* The details of one notification: when it was sent, its body, and the receiver's response. */

import { useState } from 'preact/hooks'
import { formatAlertName } from '../alerts/history_texts'
import { mayChange } from '../api/session'
import type { Delivery } from '../api/types'
import { useAction } from '../api/use_action'
import { useResponse } from '../api/use_response'
import { getMemberName } from '../cluster/member_names'
import { useMembers } from '../cluster/use_members'
import { ErrorBanner } from '../components/banners'
import { Button } from '../components/button'
import { showMessage } from '../components/toast'
import { sendTest } from '../handlers/handler_dialog'
import { useHandlerKinds } from '../handlers/option_fields'
import { formatLatency, formatNumber, formatTime } from '../lib/format'
import { buildPath, navigate } from '../lib/router'
import { getHandlerSettingsUrl } from './handler_table'
import { isReceipt } from './receipt'
import { formatBody } from './sent_body'

/* Shows the body of the notification. The server withholds it from read-only users. */
function SentBody({ delivery }: { delivery: Delivery }) {
  const query = { body: 'true', done: 'true', topic: delivery.topic, event: delivery.event, handler: delivery.handler }
  const all = useResponse<{ deliveries: Delivery[] }>(`/alerts/deliveries?${new URLSearchParams(query)}`, 'deliveries').value?.deliveries
  const deliveryWithBody = all?.find((other) => other.since === delivery.since && other.ended === delivery.ended)
  const [isExpanded, setExpanded] = useState(false)
  if (deliveryWithBody?.body === undefined) return null
  const shortBody = formatBody(deliveryWithBody.body, delivery.kind)
  return (
    <div class="section">
      <h2>What was sent</h2>
      <p class="muted">{deliveryWithBody.to}</p>
      <pre>{isExpanded ? deliveryWithBody.body : shortBody}</pre>
      {(shortBody.includes(' …') || delivery.kind === 'twilio') && (
        <Button label="Show in full" pressed={isExpanded} onClick={() => setExpanded(!isExpanded)} />
      )}
      {deliveryWithBody['body-bytes'] && (
        <p class="muted">This is the beginning of {formatNumber(deliveryWithBody['body-bytes'])} bytes.</p>
      )}
    </div>
  )
}

export function DeliveryDetails({ delivery }: { delivery: Delivery }) {
  const members = useMembers()
  const sender = members?.find((member) => member.id === delivery.member)
  const testable = useHandlerKinds()?.find((kind) => kind.kind === delivery.kind)?.testable
  const [runAction, error] = useAction()
  const sendTestMessage = async () => {
    await sendTest(delivery)
    showMessage(`${delivery.handler} accepted a test message.`)
  }
  return (
    <>
      <div class="section">
        <h2>
          <span>
            <bdi>{formatAlertName(delivery.event, delivery['event-name'])}</bdi>, {formatTime(delivery.since, { withSeconds: true })}
          </span>{' '}
          <a href={buildPath('alerts', delivery.topic, delivery.event)}>Open the alert</a>
        </h2>
        <div class="log two-columns">
          <div>
            <time>{formatTime(delivery.since, { withSeconds: true })}</time>
            <span>
              {isReceipt(delivery) ? 'Receipt for a message' : sender ? `${getMemberName(sender)} sent it` : 'Sent'} to {delivery.handler}{' '}
              {delivery.kind && `(${delivery.kind})`}
              {(delivery.attempts ?? 1) > 1 && `, ${delivery.attempts} tries`}
            </span>
          </div>
          {delivery.ended && (
            <div>
              <time>{formatTime(delivery.ended, { withSeconds: true })}</time>
              <span>
                {delivery.status && (
                  <>
                    Answer <b>{delivery.status}</b>{' '}
                  </>
                )}
                <code>{delivery.answer || (!delivery.status && delivery.error)}</code>
                {!isReceipt(delivery) && (delivery.state === 'given-up' ? ' Dead letter.' : ` after ${formatLatency(delivery.duration)}`)}
              </span>
            </div>
          )}
        </div>
        <ErrorBanner error={error} />
        {delivery.handler.includes('/') ? (
          <a class="block-link" href="/oncall">
            Test the contacts of {delivery.handler.split('/')[0]}
          </a>
        ) : (
          delivery.kind &&
          mayChange() && (
            <div class="actions">
              {testable && <Button label={`Try ${delivery.handler} with a test message`} onClick={() => runAction(sendTestMessage)} />}
              <Button label="Change its settings" onClick={() => navigate(getHandlerSettingsUrl(delivery), { replace: true })} />
            </div>
          )
        )}
      </div>
      {delivery.error && (delivery.answer || !delivery.ended) && (
        <div class="section">
          <h2>What went wrong</h2>
          <p>{delivery.error}</p>
        </div>
      )}
      <SentBody delivery={delivery} />
    </>
  )
}
