/* Shows what Twilio reports after it has accepted a test call or SMS: whether it arrived, and whether the person pressed the key. */

import { useEffect, useState } from 'preact/hooks'
import type { Delivery } from '../api/types'
import { useResponse } from '../api/use_response'
import { capitalize } from '../lib/format'

const WAIT_MS = 45_000

/* `event` is the ID under which the server lists the receipts of this test. */
export function TestReceipts({ event, expectsKeyPress }: { event: string; expectsKeyPress: boolean }) {
  const [isOverdue, setOverdue] = useState(false)
  const path = `/alerts/deliveries?${new URLSearchParams({ done: 'true', event })}`
  const receipts = useResponse<{ deliveries: Delivery[] }>(path, 'deliveries', 4000).value?.deliveries ?? []
  useEffect(() => {
    const timer = setTimeout(() => setOverdue(true), WAIT_MS)
    return () => clearTimeout(timer)
  }, [])
  if (!receipts.length && isOverdue)
    return <span class="block error-text">No receipt from Twilio: check that it can reach /a/twilio/ below console-url.</span>
  if (!receipts.length)
    return <span class="block muted">{expectsKeyPress ? 'Answer the call, and press 1.' : 'Waiting for the receipt…'}</span>
  return (
    <>
      {receipts.toReversed().map((receipt, i) => (
        <span key={i} class={receipt.state === 'given-up' ? 'block error-text' : 'block'}>
          {capitalize(receipt.answer || receipt.error || '')}.
        </span>
      ))}
    </>
  )
}
