/* The notes around the list of alerts, which the first view does not wait for. */

import { useAnswer, useMembers } from '../../api/client'
import { type Handler, SILENCES, type SilenceList } from '../../api/types'
import { Mark } from '../../components/button'
import { clock, count, now, number, since, span } from '../../lib/format'

/* On the phone the other screens are out of sight. */
export function Failing() {
  const bad = useAnswer<{ handlers: Handler[] }>('/alerts/handlers', 'handlers deliveries').value?.handlers.filter(
    (h) => h.state === 'failing'
  )
  return bad?.length ? (
    <a class="say bad-w" href="/deliveries">
      <Mark level="CRITICAL" plain />
      <b>Failing handlers: {bad.map((h) => h.handler).join(', ')}</b>
    </a>
  ) : null
}

/* "by 4 silences, the next ends at 04:00" */
export function SilencedBy() {
  const here = useAnswer<SilenceList>(SILENCES, 'silences').value?.silences.filter((s) => s.state === 'holds' && s.hits) ?? []
  const next = here
    .map((s) => s.expires ?? '')
    .filter(Boolean)
    .sort()[0]
  const soon = Date.parse(next ?? '') - now()
  return here.length ? (
    <>
      by {count(here.length, 'silence')}
      {next &&
        (soon < 900_000 ? (
          <b>
            , {here.length > 1 ? 'one' : 'it'} ends in {span(soon)}
          </b>
        ) : (
          `, the next ends at ${clock(next)}`
        ))}
    </>
  ) : null
}

/* What an empty list is based on: members, handlers and silences. */
export function Proof({ filter }: { filter: string }) {
  const members = useMembers(filter ? 0 : 10_000)
  const handlers = useAnswer<{ handlers: Handler[] }>(filter ? '' : '/alerts/handlers', 'handlers deliveries').value?.handlers
  const silences = useAnswer<SilenceList>(filter ? '' : SILENCES, 'silences').value?.total
  if (filter)
    return (
      <p class="pad">
        <a href="/">Show all alerts</a>
      </p>
    )
  const f = members?.find((m) => m.asked)?.figures
  if (!f) return null
  const bad = handlers?.filter((h) => h.state === 'failing') ?? []
  const last = handlers
    ?.map((h) => h.last?.time ?? '')
    .sort()
    .pop()
  return (
    <dl class="stats">
      <div>
        <dt>Last data</dt>
        <dd>{f['last-point'] ? `${since(f['last-point'])} ago, ${number(Math.round(f['points-per-second'] ?? 0))} points/s` : 'none'}</dd>
      </div>
      <div>
        <dt>Watched</dt>
        <dd>{f['tasks-executing'] ? `${number(f.series ?? 0)} series by ${count(f['tasks-executing'], 'task')}` : 'nothing'}</dd>
      </div>
      <div>
        <dt>Notifications</dt>
        <dd>
          {!handlers?.length ? (
            'no handlers'
          ) : bad.length ? (
            <b class="bad">{bad.map((h) => h.handler).join(', ')} fails</b>
          ) : (
            'all handlers work'
          )}
          {last && `; last sent at ${clock(last)}`}
        </dd>
      </div>
      <div>
        <dt>Silenced</dt>
        <dd>{silences ? count(silences, 'silence') : 'nothing'}</dd>
      </div>
    </dl>
  )
}
