/* Who is notified next of an alert, and when; and the two ways to pass it on. */
import { useState } from 'preact/hooks'
import { call, mayRespond, useAnswer } from '../../api/client'
import type { AlertRow, Escalation as Of, OnCallAnswer } from '../../api/types'
import { list } from '../../cluster/member_names'
import { Button, Refusal, say, useAction } from '../../components/button'
import { clock, now, span } from '../../lib/format'
import { author, named } from '../actions/acknowledge'
import { alertName } from '../alert_names'

const names = (people: string[]): string => list(people) || 'nobody'

function Steps({ of }: { of: Of }) {
  if (of.paused) return <p>The escalation of {of.schedule} is paused.</p>
  if (!of.next.length) return <p>{`The escalation of ${of.schedule} has no further steps.`}</p>
  return (
    <div class="log two">
      {of.next.map(({ step, people, time }) => (
        <div key={`${step} ${time}`}>
          <time dateTime={time}>{clock(time)}</time>
          <span>
            <b>{names(people)}</b> {Date.parse(time) > now() ? `in ${span(Date.parse(time) - now())}` : 'now'}{' '}
            <span class="muted">{`step ${step} of ${of.schedule}`}</span>
          </span>
        </div>
      ))}
    </div>
  )
}

export function Escalation({ e }: { e: AlertRow }) {
  const all = e.escalation ?? []
  const people = useAnswer<OnCallAnswer>(all.length ? '/oncall' : '').value?.people.filter((p) => p.id !== e.by?.name) ?? []
  const [picked, pick] = useState<string>()
  const [act, error] = useAction()
  if (!all.length) return null
  const next = all.flatMap((of) => of.next[0]?.people ?? [])
  const to = [picked, ...next].find((name) => people.some((p) => p.id === name)) ?? people[0]?.id
  const send = (where: string, more: object, done: string) =>
    act(async () => {
      const by = await author()
      if (!by) return
      await call('POST', where, { ...named(e), ...by, ...more })
      say(`${alertName(e)} is ${done}.`)
    })
  return (
    <div class="part escalation">
      <h2>Who is next?</h2>
      {all.map((of) => (
        <Steps key={of.schedule} of={of} />
      ))}
      <Refusal error={error} what="The action failed." />
      {mayRespond() && (
        <div class="acts">
          <Button
            label="Escalate now"
            disabled={!all.some((of) => !of.paused && of.next.length)}
            act={() => send('/alerts/escalate', {}, 'escalated')}
          />
          {to && (
            <span class="g">
              <Button label="Hand over to" act={() => send('/alerts/take', { to }, `handed over to ${to}`)} />
              <select
                name="to"
                class="field"
                aria-label="Person to hand over to"
                value={to}
                onChange={(ev) => pick(ev.currentTarget.value)}
              >
                {people.map((p) => (
                  <option key={p.id}>{p.id}</option>
                ))}
              </select>
            </span>
          )}
        </div>
      )}
    </div>
  )
}
