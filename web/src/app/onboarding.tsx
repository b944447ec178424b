/* What a new installation lacks on the way to its first notification: data, a rule, a handler. */

import { me, useAnswer, useMembers } from '../api/client'
import type { Responses } from '../api/types'
import { nameOf } from '../cluster/member_names'
import { at, ROOT } from '../lib/router'

const EVERY = 4000

/* A member offers and backtests only the data that it has received.  One that was just added lacks earlier data. */
export function NoData() {
  const other = useMembers(EVERY)?.find((m) => !m.asked && m.figures?.['last-point'] && m['api-address'])
  const token = me.value?.authentication ? '\n  token = "$KAPACITOR_TOKEN"' : ''
  if (other)
    return (
      <>
        No data have arrived at this member, but at {nameOf(other)}.{' '}
        {/* Without the draft of a rule, which was not fitted to those data. */}
        <a href={at(other['api-address'] ?? '').replace(/#.*/, '')}>Open this page on {nameOf(other)}</a>
      </>
    )
  return (
    <>
      No data have arrived. Add this output to Telegraf:
      <pre>{`[[outputs.influxdb_v2]]\n  urls = ["${location.origin}${ROOT}"]\n  organization = "any"\n  bucket = "telegraf/autogen"${token}`}</pre>
      {token && (
        <p>
          Create the token under <a href="/account">Account</a>, with the permission write_points.
        </p>
      )}
    </>
  )
}

export function NextStep() {
  const figures = useMembers(EVERY)?.find((m) => m.asked)?.figures
  const handlers = useAnswer<Responses['listAllHandlers']>('/alerts/handlers', 'handlers deliveries').value?.handlers
  if (!figures || !handlers || (figures.tasks && handlers.length)) return null
  return (
    <div class="part next">
      <h2>Next step</h2>
      {figures.tasks ? (
        <p>There is no handler, so an alert would notify nobody.</p>
      ) : figures['last-point'] ? (
        <p>Data arrive. A rule says when they raise an alert, and who is notified.</p>
      ) : (
        <div>
          <NoData />
        </div>
      )}
      <div class="acts">
        <a class="b main" href={figures.tasks ? '/deliveries?new=ops' : '/new'}>
          {figures.tasks ? 'New handler' : 'New rule'}
        </a>
      </div>
    </div>
  )
}
