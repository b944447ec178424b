/* Says who will be on call when a changed schedule is saved. The server computes it, with overrides and the calendar. */

import { request } from '../api/client'
import type { SchedulePreview } from '../api/types'
import { useLoaded } from '../api/use_loaded'
import { formatList } from '../lib/format'
import { type ScheduleDraft, serializeSchedule } from './schedule_draft'

/* Asks the server who is on call before and after the change. Returns an empty preview on failure; saving reports an invalid draft. */
export async function fetchPreview(draft: ScheduleDraft): Promise<SchedulePreview> {
  try {
    return await request<SchedulePreview>('POST', '/oncall/preview?shifts=true', serializeSchedule(draft))
  } catch {
    return {}
  }
}

const formatPeople = (people: string[]): string => (people.length ? formatList(people) : 'nobody')
/* Returns a subject with its verb, as in "ann stays" or "ann and ben stay". */
const addVerb = (people: string[], verb: string): string => `${formatPeople(people)} ${verb}${people.length > 1 ? '' : 's'}`

/* Returns a sentence if the current shift may go to other people, and otherwise ''. */
export function describeDutyChange({ before, after }: SchedulePreview): string {
  if (!before) return ''
  const previousPeople = formatPeople(before['on-call'])
  if (!after) return `The new calendar decides who is on call, which is ${previousPeople} so far.`
  if (previousPeople === formatPeople(after['on-call'])) return ''
  if (!after['on-call'].length) return `Nobody is on call in place of ${previousPeople}.`
  return `${addVerb(after['on-call'], 'take')} over${before['on-call'].length ? ` from ${previousPeople}` : ''} at once.`
}

function describeNext({ before, after }: SchedulePreview): string {
  if (!before || !after || formatPeople(before.next) === formatPeople(after.next)) return ''
  return `The next shift goes to ${formatPeople(after.next)} instead of ${formatPeople(before.next)}.`
}

/* Returns the preview of a draft, and keeps it up to date. Without a draft it fetches nothing. */
export const usePreview = (draft: ScheduleDraft | undefined): SchedulePreview =>
  useLoaded(draft && (() => fetchPreview(draft)), [draft]).value ?? {}

export function DutyPreview({ preview }: { preview: SchedulePreview }) {
  const dutyChange = describeDutyChange(preview)
  const staying = preview.after?.['on-call'] ?? []
  return (
    <p class={dutyChange ? 'error-text' : 'muted'} aria-live="polite">
      {dutyChange || (staying.length > 0 && `${addVerb(staying, 'stay')} on call.`)} {describeNext(preview)}
    </p>
  )
}
