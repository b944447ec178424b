/* The dialog in which the user chooses the handler that gets a test message. */
import { useState } from 'preact/hooks'
import type { Receiver } from '../api/types'
import { Button, Refusal, useAction } from '../components/button'
import { Dialog } from '../components/prompt'
import { sendTest } from './handler_dialog'
import { describeConditions, describeDestination, isSame, type Named, nameReceiver, useReceivers } from './receivers'

function Row({ r }: { r: Receiver }) {
  const [isAccepted, setAccepted] = useState(false)
  const [act, error] = useAction()
  const test = async () => {
    setAccepted(false)
    await sendTest(r)
    setAccepted(true)
  }
  return (
    <div class="person">
      <div class="grow" role="status">
        <b>{nameReceiver(r)}</b> {describeDestination(r)}
        <p class="muted">{describeConditions(r)}</p>
        {isAccepted && <p>{r.handler} accepted the test message.</p>}
        <Refusal error={error} />
      </div>
      <Button label={`Send to ${r.handler}`} act={() => act(test)} />
    </div>
  )
}

export function TestDialog({ handlers, close }: { handlers: Named[]; close: () => void }) {
  const rows = useReceivers().filter((r) => handlers.some((h) => isSame(r, h)))
  return (
    <Dialog label="Send a test message" close={close} wide>
      <div class="pad settings">
        <h2 class="big">Send a test message</h2>
        {rows.map((r) => (
          <Row key={nameReceiver(r)} r={r} />
        ))}
        <div class="acts">
          <Button label="Close" act={close} />
        </div>
      </div>
    </Dialog>
  )
}
