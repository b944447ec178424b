/* One incident: why its alerts belong together, what happened, who was notified. */
import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { mayRespond, useAnswer } from '../../api/client'
import type { AlertList, AlertRow, Moment, OneIncident } from '../../api/types'
import { Plot } from '../../charts/plot'
import { list, nameMembers } from '../../cluster/member_names'
import { Avatar } from '../../components/avatar'
import { Button, copyLink, Mark, Refusal, Section, State, useAction } from '../../components/button'
import { clock, count, since, title } from '../../lib/format'
import { go, place } from '../../lib/router'
import { silenceFrom } from '../../silences/terms'
import { ownName, release, take } from '../actions/acknowledge'
import { End } from '../actions/end_buttons'
import { nameId, quoteNote } from '../history_texts'
import { Rows } from '../list/alert_rows'
import { describeShare } from '../list/headline'
import { Back, Name } from './alert_pane'
import { Runbook } from './alert_sections'
import { Escalation } from './escalation_section'

const FEW = 20 // alerts that are shown at first
const SHOWN = 200 // all that the page has
const REGEX = 100 // alerts that a silence can name

const names = (m: Moment): string => {
  const [all, shown] = [m.count ?? 0, m.alerts ?? []]
  return shown.map(nameId).join(', ') + (all > shown.length ? ` and ${count(all - shown.length, 'other')}` : '')
}

const what = (m: Moment): string =>
  m.what === 'taken'
    ? `${m.by} acknowledged${m.note ? `: ${quoteNote(m.note)}` : '.'}`
    : m.what === 'ended'
      ? `${count(m.count ?? 0, 'alert')} ended: ${names(m)}.`
      : `${title(m.level ?? 'OK')}: ${names(m)}.`

/* "2 messages about 22 alerts" */
const told = (s: OneIncident['sent'][number]): string =>
  [
    s.messages && `${s.handler}: ${count(s.messages, 'message')}${s.alerts > s.messages ? ` about ${count(s.alerts, 'alert')}` : ''}`,
    s.failed && `${s.messages ? '' : `${s.handler}: `}${count(s.failed, 'notification')} failed`
  ]
    .filter(Boolean)
    .join(', ')

function Happened({ of }: { of: OneIncident }) {
  const lines: [string, ComponentChildren, string][] = [
    ...of.timeline.map((m): [string, ComponentChildren, string] => [
      m.time,
      m.level ? <Mark level={m.level} size={13} /> : <Avatar name={m.by ?? ''} />,
      what(m)
    ]),
    ...of.sent.map((s): [string, ComponentChildren, string] => [
      s.first,
      s.failed ? <Mark level="WARNING" size={13} plain /> : null,
      told(s)
    ])
  ]
  return (
    <div class="part">
      <h2>
        What happened <a href="/timeline">Timeline</a>
      </h2>
      <div class="log events">
        {lines
          .sort((a, b) => Date.parse(b[0]) - Date.parse(a[0]))
          .map(([time, mark, text]) => (
            <div key={time + text}>
              <time dateTime={time}>{clock(time, true)}</time>
              <span>{mark}</span>
              <span>{text}</span>
            </div>
          ))}
      </div>
    </div>
  )
}

/* Whether it gets worse. */
function Opened({ of: { from, to, counts } }: { of: OneIncident['curve'] }) {
  const start = Date.parse(from)
  const step = (Date.parse(to) - start) / (counts.length - 1)
  const times = counts.map((_, i) => start + i * step)
  return (
    <div class="part">
      <h2>Open alerts</h2>
      <Plot why={{ node: '', event: '', series: { field: 'Open alerts', from, times, values: counts } }} height={130} />
    </div>
  )
}

function Actions({ e, alerts }: { e: AlertRow; alerts: AlertRow[] }) {
  const [act, error] = useAction()
  const [note, setNote] = useState('')
  const mine = !!e.by && e.by.name === ownName()
  return (
    <>
      <div class="acts do">
        {mine ? (
          <Button main label="Unacknowledge" act={() => act(() => release(e))} />
        ) : (
          <Button main hint="a" label={e.by ? 'Take over' : 'Acknowledge'} act={() => act(() => take([e]))} />
        )}
        <Button hint="s" label="Silence…" act={() => go(silenceFrom(alerts.length > 1 && alerts.length <= REGEX ? alerts : [e]))} />
        <End e={e} act={act} />
        <Button hint="y" label="Copy link" act={copyLink} />
      </div>
      {mine && (
        <form
          class="note"
          onSubmit={(ev) => {
            ev.preventDefault()
            act(() => take([e], note).then(() => setNote('')))
          }}
        >
          <input
            class="field"
            aria-label="Note"
            placeholder="Add a note for your team"
            maxLength={1000}
            value={note}
            onInput={(ev) => setNote(ev.currentTarget.value)}
          />
          <button class="b" type="submit" disabled={!note.trim()}>
            Save
          </button>
        </form>
      )}
      <Refusal error={error} what="The action failed." />
    </>
  )
}

export function Incident({ id, row }: { id: string; row: AlertRow | undefined }) {
  const answer = useAnswer<OneIncident>(`/alerts/incidents/${id}`, 'alerts silences deliveries')
  const { filter = '', level = '' } = Object.fromEntries(place.use().query)
  const part = { fold: id, filter, level, state: 'free,taken,ended,silenced', limit: `${SHOWN}` }
  const rows = useAnswer<AlertList>(`/alerts/events?${new URLSearchParams(part)}`, 'alerts silences deliveries')
  const [all, setAll] = useState(false)
  const it = answer.value
  const alerts = rows.value?.events ?? []
  const open = alerts.filter((o) => o.state !== 'ended')
  // The row has the alerts that pass the filter, which are those that the buttons act on.
  const tally = row?.incident ?? it
  const state = row?.state ?? it?.state
  const worst = tally?.['open-level'] ?? it?.level ?? 'OK'
  const people = list(it?.by.filter((b) => b.count).map((b) => b.name) ?? [])
  const share = (tally && describeShare(tally)) || (state === 'taken' && 'acknowledged')
  const who = state === 'silenced' ? state : share ? `${share}${people && ` by ${people}`}` : 'not acknowledged'
  return (
    <article>
      <Back />
      <State of={{ ...answer, value: it }} />
      {it && (
        <>
          <div class={`pad head is-${worst}`}>
            <p class="state">
              <Mark level={worst} size={16} />
              <span>{it.ended ? `Resolved ${since(it.ended)} ago` : `${title(worst)} incident for ${since(it.begun)}, ${who}`}</span>
            </p>
            <Name text={nameMembers(it.title) || it.name} />
            <p>
              {!it.ended && `${it.open} of ${count(it.alerts, 'alert')} ${it.open === 1 ? 'is' : 'are'} open. `}
              {it.silenced > 0 && `${it.silenced} of them ${it.silenced === 1 ? 'is' : 'are'} silenced. `}
              {it.reason}
            </p>
            {open[0] && <Runbook e={open[0]} />}
            {row && open.length > 0 && mayRespond() && <Actions e={row} alerts={open} />}
          </div>
          {row && <Escalation e={row} />}
          {it.alerts > 1 && <Opened of={it.curve} />}
          <Happened of={it} />
        </>
      )}
      {alerts.length > 0 && (
        <Section name="Alerts" n={rows.value?.total} cols={['Open for', 'Status']}>
          <Rows rows={alerts.slice(0, all ? SHOWN : FEW)} neighbours={alerts} />
          {!all && alerts.length > FEW && (
            <p class="pad">
              <Button label={`Show ${count(alerts.length, 'alert')}`} act={() => setAll(true)} />
            </p>
          )}
        </Section>
      )}
    </article>
  )
}
