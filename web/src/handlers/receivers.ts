/* Handlers and contacts as the server lists them: which alerts each gets, and where it sends them. */
import { call, useAnswer } from '../api/client'
import type { Receiver, Responses } from '../api/types'
import { formatDuration } from './options'
import { nameProduct } from './products'

export const RECEIVERS = '/alerts/receivers'

/* A contact has no topic. */
export interface Named {
  topic: string
  handler: string
}

export const isSame = (a: Named, b: Named | undefined): boolean => a.topic === b?.topic && a.handler === b.handler

/* The task in whose script the handlers of this topic stand. */
export const taskOfTopic = (topic: string): string | undefined => /^main:(.+):/.exec(topic)?.[1]

export const loadReceivers = async (): Promise<Receiver[]> => (await call<Responses['listReceivers']>('GET', RECEIVERS)).receivers

export const useReceivers = (): Receiver[] => useAnswer<Responses['listReceivers']>(RECEIVERS, 'handlers').value?.receivers ?? []

export function nameReceiver({ topic, handler }: Named): string {
  const task = taskOfTopic(topic)
  return task ? `the task ${task}` : topic ? `${topic}/${handler}` : handler
}

/* "slack #db (console-chat)" */
export const describeDestination = (r: Receiver): string =>
  [nameProduct(r.kind), r.to?.join(', '), r.element && `(${r.element})`].filter(Boolean).join(' ')

/* "" for a receiver that gets each alert once, at any time. */
export const describeConditions = (r: Receiver): string =>
  [
    r.match || (!r.fallback && (r.hours || r.repeat) && 'all alerts'),
    r.fallback && 'what no other handler matches',
    r.hours && `${r.hours.join(', ')} ${r.zone ?? 'UTC'}`,
    r.repeat && `again every ${formatDuration(r.repeat)}`
  ]
    .filter(Boolean)
    .join('; ')
