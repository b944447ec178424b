/* Says who will be on call when a changed schedule is saved. The server computes it, with overrides and the calendar. */
import { useEffect, useState } from 'preact/hooks'
import { call } from '../api/client'
import type { SchedulePreview } from '../api/types'
import { list } from '../cluster/member_names'
import { type Draft, writeSchedule } from './schedule_draft'

const TYPING_MS = 250

/* An invalid draft has an empty preview. Its mistake is reported when it is saved. */
export async function fetchPreview(draft: Draft): Promise<SchedulePreview> {
  try {
    return await call<SchedulePreview>('POST', '/oncall/preview', writeSchedule(draft))
  } catch {
    return {}
  }
}

const nameAll = (people: string[]): string => (people.length ? list(people) : 'nobody')
const addVerb = (people: string[], verb: string): string => `${nameAll(people)} ${verb}${people.length > 1 ? '' : 's'}`

/* Returns a sentence if the current shift may go to other people, and otherwise ''. */
export function describeHandover({ before, after }: SchedulePreview): string {
  if (!before) return ''
  const former = nameAll(before['on-call'])
  if (!after) return `The new calendar decides who is on call, which is ${former} so far.`
  if (former === nameAll(after['on-call'])) return ''
  if (!after['on-call'].length) return `Nobody is on call in place of ${former}.`
  return `${addVerb(after['on-call'], 'take')} over${before['on-call'].length ? ` from ${former}` : ''} at once.`
}

function describeNext({ before, after }: SchedulePreview): string {
  if (!before || !after || nameAll(before.next) === nameAll(after.next)) return ''
  return `The next shift goes to ${nameAll(after.next)} instead of ${nameAll(before.next)}.`
}

export function Preview({ draft }: { draft: Draft }) {
  const [preview, setPreview] = useState<SchedulePreview>({})
  const text = JSON.stringify(draft)
  useEffect(() => {
    let isLatest = true
    const timer = setTimeout(async () => {
      const fetched = await fetchPreview(JSON.parse(text))
      if (isLatest) setPreview(fetched)
    }, TYPING_MS)
    return () => {
      isLatest = false
      clearTimeout(timer)
    }
  }, [text])
  const handover = describeHandover(preview)
  const staying = preview.after?.['on-call'] ?? []
  return (
    <p class={handover ? 'bad' : 'muted'} aria-live="polite">
      {handover || (staying.length > 0 && `${addVerb(staying, 'stay')} on call.`)} {describeNext(preview)}
    </p>
  )
}
