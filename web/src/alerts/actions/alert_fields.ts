/* The choices and the parsing that the forms share with which a user describes an alert: one raised by hand, or that of a heartbeat. */

import type { OnCallOverview } from '../../api/types'
import { useResponse } from '../../api/use_response'
import { FieldError } from '../../components/field_errors'
import type { Choice } from '../../components/form'
import { useTopicHandlers } from '../../handlers/handler_dialog'
import { formatLevel, LEVELS } from '../../lib/format'

export const LEVEL_CHOICES: Choice[] = LEVELS.map((level) => [level, formatLevel(level)])

/* Returns the topics of all schedules, and then the topics that have handlers. Returns undefined while they are loading. */
export function usePagedTopics(): Choice[] | undefined {
  const schedules = useResponse<OnCallOverview>('/oncall').value?.schedules
  const handlers = useTopicHandlers()
  if (!schedules || !handlers) return undefined
  const topics = [...new Set(handlers.map((handler) => handler.topic))].filter((topic) => !topic.startsWith('schedule:'))
  return [...schedules.map(({ id }): Choice => [`schedule:${id}`, `Schedule ${id}`]), ...topics.map((id): Choice => [id, `Topic ${id}`])]
}

const LABEL = /([^\s=,]+)\s*=\s*("(?:[^"\\]|\\["\\nt])*"|[^\s",]+)/g

/* Parses a text such as `team=db site="New York"`. Throws an error for the field "labels" if the text has anything else. */
export function parseLabels(text: string): Record<string, string> {
  if (/[^\s,]/.test(text.replace(LABEL, ''))) throw new FieldError('labels', 'Write labels such as team=db site="New York".')
  const unquote = (value: string): string => (value.startsWith('"') ? JSON.parse(value) : value)
  return Object.fromEntries([...text.matchAll(LABEL)].map(([, name = '', value = '']) => [name, unquote(value)]))
}
