/* Summarizes the states of the handlers. Only one that has delivered a notification or a test message counts as working. */

import type { Handler } from '../api/types'
import { formatTime } from '../lib/format'
import { type FedTopic, isUnfed } from './topic_sources'

export function describeHandlerHealth(handlers: Handler[], fedTopics: FedTopic[] | undefined): string {
  const failing = handlers.filter((handler) => handler.state === 'failing')
  const [first] = failing
  if (!handlers.length) return 'There are no handlers: nobody is notified'
  if (failing.length > 1) return `${failing.length} handlers are failing`
  // `fault` is set if the server knows a reason why the handler cannot work at all.
  if (first) return `${first.handler} ${first.fault ? 'cannot work' : `has been failing since ${formatTime(first['failing-since'])}`}`
  const unfed = handlers.filter((handler) => isUnfed(handler, fedTopics))
  if (unfed.length) return `No rule sends alerts to ${unfed.length > 1 ? `${unfed.length} handlers` : `the handler ${unfed[0]?.handler}`}`
  // A handler of the kind oncall sends nothing itself. The contacts of its people do.
  const senders = handlers.filter((handler) => handler.kind !== 'oncall')
  const untriedCount = senders.filter((handler) => handler.state === 'idle').length
  if (!senders.length) return 'Alerts go to the people on call'
  if (untriedCount === handlers.length) return 'No handler has been tried yet'
  return untriedCount ? `${untriedCount} of ${handlers.length} handlers not tried yet` : 'All handlers work'
}
