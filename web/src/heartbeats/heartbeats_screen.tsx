/* The screen "Heartbeats": the jobs that have to report in regularly, with their last pings. */

import { mayChange } from '../api/session'
import type { Heartbeat, Responses } from '../api/types'
import { useResponse } from '../api/use_response'
import { ResponseStatus } from '../components/banners'
import { Button } from '../components/button'
import { EmptyState } from '../components/empty_state'
import { useTitle } from '../components/page_title'
import { formatAge, formatNumber, formatTime, pluralize } from '../lib/format'
import { buildPath, navigate, route, withQuery } from '../lib/router'
import { HeartbeatDialog } from './heartbeat_dialog'

const REFRESH_MS = 5000 // Pings cause no live update.

const isAlerting = (heartbeat: Heartbeat): boolean => heartbeat.state === 'overdue' || heartbeat.state === 'failed'

function describeState(heartbeat: Heartbeat): string {
  const lastPing = heartbeat.pinged ? `last ping ${formatAge(heartbeat.pinged)} ago` : 'no ping yet'
  if (isAlerting(heartbeat)) return `${heartbeat.state === 'failed' ? 'Failed' : 'Overdue'}: ${lastPing}`
  return `${heartbeat.state === 'ok' ? 'OK' : 'Waiting'}: ${lastPing}${heartbeat.due ? `, due ${formatTime(heartbeat.due)}` : ''}`
}

const describeWait = ({ interval, cron, zone = 'UTC', grace }: Heartbeat): string =>
  cron ? `${grace} after each run at ${cron} (${zone})` : `after ${interval}`

function HeartbeatRow({ heartbeat }: { heartbeat: Heartbeat }) {
  const state = describeState(heartbeat)
  return (
    <li class="section list-item">
      <b style={{ overflowWrap: 'anywhere' }}>{heartbeat.id}</b>
      <span class="grow">
        {isAlerting(heartbeat) ? (
          <a class="error-text" href={buildPath('alerts', heartbeat.topic, `heartbeat:${heartbeat.id}`)}>
            {state}
          </a>
        ) : (
          state
        )}
        <span class="muted">
          {' '}
          · alerts {heartbeat.topic} {describeWait(heartbeat)}
        </span>
      </span>
      {mayChange() && (
        <Button label={`Edit ${heartbeat.id}…`} onClick={() => navigate(withQuery({ edit: heartbeat.id }), { replace: true })} />
      )}
    </li>
  )
}

export function HeartbeatsScreen() {
  const { query } = route.use()
  const response = useResponse<Responses['listHeartbeats']>('/alerts/heartbeats', 'alerts', REFRESH_MS)
  const all = response.value?.heartbeats
  const alerting = all?.filter(isAlerting) ?? []
  const countState = (state: Heartbeat['state']) => {
    const count = alerting.filter((heartbeat) => heartbeat.state === state).length
    return count > 0 && `, ${formatNumber(count)} ${state}`
  }
  const others = all?.filter((heartbeat) => !isAlerting(heartbeat)) ?? []
  const editedName = query.get('edit') ?? undefined
  const closeDialog = () => navigate(withQuery({ new: '', edit: '' }), { replace: true })
  useTitle('Heartbeats')
  return (
    <main>
      <ResponseStatus response={{ ...response, value: undefined }} />
      <div class="screen-header">
        <h1>
          {all?.length ? pluralize(all.length, 'heartbeat') : 'Heartbeats'}
          {countState('overdue')}
          {countState('failed')}
        </h1>
        {mayChange() && <Button primary label="New heartbeat…" onClick={() => navigate(withQuery({ new: 'yes' }), { replace: true })} />}
      </div>
      {all?.length === 0 && (
        <EmptyState icon="Heartbeats">
          A heartbeat alerts when something has not reported in time, such as a nightly backup or Prometheus itself.
        </EmptyState>
      )}
      <ul>
        {[...alerting, ...others].map((heartbeat) => (
          <HeartbeatRow key={heartbeat.id} heartbeat={heartbeat} />
        ))}
      </ul>
      {mayChange() && all && (editedName || query.has('new')) && (
        <HeartbeatDialog key={editedName} editedName={editedName} usedNames={all.map(({ id }) => id)} onClose={closeDialog} />
      )}
    </main>
  )
}
