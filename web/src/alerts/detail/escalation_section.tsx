/* The section "Who is next?": the coming steps of an alert's escalation, with buttons to escalate it now or hand it over. */

import { useState } from 'preact/hooks'
import { askForAuthor } from '../../account/author'
import { request } from '../../api/client'
import { mayRespond } from '../../api/session'
import type { AlertRow, Escalation, OnCallOverview, Schemas } from '../../api/types'
import { useAction } from '../../api/use_action'
import { useResponse } from '../../api/use_response'
import { ErrorBanner } from '../../components/banners'
import { Button } from '../../components/button'
import { showMessage } from '../../components/toast'
import { formatDuration, formatList, formatTime, now, pluralize } from '../../lib/format'
import { buildAlertSelector } from '../actions/acknowledge'
import { getAlertName } from '../alert_names'
import { describePartialTargets } from '../list/headline'

const formatPeople = (people: string[]): string => formatList(people) || 'nobody'

/* Lists the coming steps of all schedules in order of time. A step that several alerts will reach is listed once, at its earliest time. */
function NextSteps({ escalations, assignee }: { escalations: Escalation[]; assignee: string | undefined }) {
  const steps = escalations
    .flatMap(({ schedule, next }) => next.map((step) => ({ ...step, schedule })))
    .sort((a, b) => Date.parse(a.time) - Date.parse(b.time))
    .filter(({ schedule, step }, i, all) => all.findIndex((other) => other.schedule === schedule && other.step === step) === i)
  const schedulesWithoutSteps = [...new Set(escalations.map(({ schedule }) => schedule))].filter(
    (schedule) => !steps.some((step) => step.schedule === schedule)
  )
  const isPaused = (schedule: string) => escalations.every((escalation) => escalation.schedule !== schedule || escalation.paused)
  const pause = assignee ? `waits for ${assignee}, and goes on if there is no answer in time` : 'is paused'
  return (
    <>
      <div class="log two-columns">
        {steps.map(({ schedule, step, people, time }) => (
          <div key={`${schedule} ${step}`}>
            <time dateTime={time}>{formatTime(time)}</time>
            <span>
              <b>{formatPeople(people)}</b> {Date.parse(time) > now() ? `in ${formatDuration(Date.parse(time) - now())}` : 'now'}{' '}
              <span class="muted">{`step ${step} of ${schedule}`}</span>
            </span>
          </div>
        ))}
      </div>
      {schedulesWithoutSteps.map((schedule) => (
        <p key={schedule}>{`The escalation of ${schedule} ${isPaused(schedule) ? pause : 'has no further steps'}.`}</p>
      ))}
    </>
  )
}

/* For an incident, `incidentEscalations` has the escalations of all its alerts. The buttons act only on those of the row, which may be filtered. */
export function EscalationSection({ alert, incidentEscalations }: { alert: AlertRow; incidentEscalations?: Escalation[] | undefined }) {
  const escalations = alert.escalation ?? []
  const people =
    useResponse<OnCallOverview>(escalations.length ? '/oncall' : '').value?.people.filter((person) => person.id !== alert.by?.name) ?? []
  const [chosenPerson, setChosenPerson] = useState<string>()
  const [runAction, error] = useAction()
  if (!escalations.length && !incidentEscalations) return null
  const next = escalations.flatMap((escalation) => escalation.next.flatMap((step) => step.people))
  const recipient = [chosenPerson, ...next].find((name) => people.some((person) => person.id === name)) ?? ''
  const part = describePartialTargets(alert)
  const postAction = (path: string, body: object, outcome: string) =>
    runAction(async () => {
      const author = await askForAuthor()
      if (!author) return
      const { alerts } = await request<Schemas['AlertCount']>('POST', path, { ...buildAlertSelector(alert), ...author, ...body })
      showMessage(`${alerts > 1 ? `${pluralize(alerts, 'alert')} are` : `${getAlertName(alert)} is`} ${outcome}.`)
    })
  return (
    <div class="section escalation">
      <h2>Who is next?</h2>
      <NextSteps escalations={incidentEscalations ?? escalations} assignee={alert.state === 'free' ? alert.handover?.to : undefined} />
      <ErrorBanner error={error} title="The action failed." />
      {mayRespond() && escalations.length > 0 && part && <p class="muted">{`These buttons act only on ${part}.`}</p>}
      {mayRespond() && escalations.length > 0 && (
        <div class="actions">
          <Button
            label="Escalate now"
            disabled={!escalations.some((escalation) => escalation['can-escalate'])}
            onClick={() => postAction('/alerts/escalate', {}, 'escalated')}
          />
          {people.length > 0 && (
            <span class="group">
              <Button
                label="Hand over to"
                disabled={!recipient}
                onClick={() => postAction('/alerts/take', { to: recipient }, `handed over to ${recipient}`)}
              />
              <select
                name="to"
                class="field"
                aria-label="Person to hand over to"
                value={recipient}
                onChange={(event) => setChosenPerson(event.currentTarget.value)}
              >
                {!recipient && <option value="">Choose…</option>}
                {people.map((person) => (
                  <option key={person.id}>{person.id}</option>
                ))}
              </select>
            </span>
          )}
        </div>
      )}
    </div>
  )
}
