/* The dialog in which the user chooses the handler that gets a test message. */

import { useState } from 'preact/hooks'
import type { Receiver } from '../api/types'
import { useAction } from '../api/use_action'
import { ErrorBanner } from '../components/banners'
import { Button } from '../components/button'
import { Dialog } from '../components/dialog'
import { sendTest } from './handler_dialog'
import { describeConditions, describeDestination, getReceiverName, isSameReceiver, type ReceiverId, useReceivers } from './receivers'

function ReceiverRow({ receiver }: { receiver: Receiver }) {
  const [isAccepted, setAccepted] = useState(false)
  const [runAction, error] = useAction()
  const test = async () => {
    setAccepted(false)
    await sendTest(receiver)
    setAccepted(true)
  }
  return (
    <div class="list-item">
      <div class="grow" role="status">
        <b>{getReceiverName(receiver)}</b> {describeDestination(receiver)}
        <p class="muted">{describeConditions(receiver)}</p>
        {isAccepted && <p>{receiver.handler} accepted the test message.</p>}
        <ErrorBanner error={error} />
      </div>
      <Button label={`Send to ${receiver.handler}`} onClick={() => runAction(test)} />
    </div>
  )
}

export function TestDialog({ handlers, onClose }: { handlers: ReceiverId[]; onClose: () => void }) {
  const rows = useReceivers().filter((receiver) => handlers.some((h) => isSameReceiver(receiver, h)))
  return (
    <Dialog label="Send a test message" onClose={onClose} wide>
      <div class="padded form-fields">
        <h2 class="headline">Send a test message</h2>
        {rows.map((receiver) => (
          <ReceiverRow key={getReceiverName(receiver)} receiver={receiver} />
        ))}
        <div class="actions">
          <Button label="Close" onClick={onClose} />
        </div>
      </div>
    </Dialog>
  )
}
