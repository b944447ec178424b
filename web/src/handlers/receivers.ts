/* Loads and describes receivers. A receiver is a handler of a topic or a contact of a person. */

import { request } from '../api/client'
import type { Receiver, Responses } from '../api/types'
import { useResponse } from '../api/use_response'
import { formatNanoseconds } from './options'
import { getProductName } from './products'

export const RECEIVERS_PATH = '/alerts/receivers'

/* Identifies a handler or a contact. For a contact, `topic` is '' and `handler` is an ID such as "ann/ntfy". */
export interface ReceiverId {
  topic: string
  handler: string
}

export const isSameReceiver = (a: ReceiverId, b: ReceiverId | undefined): boolean => a.topic === b?.topic && a.handler === b.handler

/* The handlers in a script get a topic named main:TASK:NODE. Returns that task, or undefined for any other topic. */
export const getTaskOfTopic = (topic: string): string | undefined => /^main:(.+):/.exec(topic)?.[1]

export const loadReceivers = async (): Promise<Receiver[]> => (await request<Responses['listReceivers']>('GET', RECEIVERS_PATH)).receivers

export const useReceivers = (): Receiver[] => useResponse<Responses['listReceivers']>(RECEIVERS_PATH, 'handlers').value?.receivers ?? []

export function getReceiverName({ topic, handler }: ReceiverId): string {
  const task = getTaskOfTopic(topic)
  return task ? `the task ${task}` : topic ? `${topic}/${handler}` : handler
}

/* Returns a text such as "Slack #db (console-chat)". */
export const describeDestination = (receiver: Receiver): string =>
  [getProductName(receiver.kind), receiver.to?.join(', '), receiver.element && `(${receiver.element})`].filter(Boolean).join(' ')

/* Describes which alerts a receiver gets, and when. Returns '' if it gets every alert once, at any time. */
export const describeConditions = (receiver: Receiver): string =>
  [
    receiver.match || (!receiver.fallback && (receiver.hours || receiver.repeat) && 'all alerts'),
    receiver.fallback && 'what no other handler matches',
    receiver.hours && `${receiver.hours.join(', ')} ${receiver.zone ?? 'UTC'}`,
    receiver.repeat && `again every ${formatNanoseconds(receiver.repeat)}`
  ]
    .filter(Boolean)
    .join('; ')
