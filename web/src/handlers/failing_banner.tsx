/* Names the failing handlers above the list of alerts. Only a phone needs this, because its navigation does not show their count. */

import type { Handler } from '../api/types'
import { useResponse } from '../api/use_response'
import { LevelIcon } from '../components/level_icon'

export function FailingHandlersBanner() {
  const failing = useResponse<{ handlers: Handler[] }>('/alerts/handlers', 'handlers deliveries').value?.handlers.filter(
    (handler) => handler.state === 'failing'
  )
  return failing?.length ? (
    <a class="banner banner-error" href="/notifications">
      <LevelIcon level="CRITICAL" decorative />
      <b>Failing handlers: {failing.map((handler) => handler.handler).join(', ')}</b>
    </a>
  ) : null
}
