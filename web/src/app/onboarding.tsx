/* Guides a new installation to its first notification, by naming what it still lacks: data, a rule or a handler. */

import { currentUser } from '../api/session'
import type { Responses } from '../api/types'
import { useResponse } from '../api/use_response'
import { getMemberName } from '../cluster/member_names'
import { isServingMember, useMembers } from '../cluster/use_members'
import { BASE_PATH, getUrlOnMember } from '../lib/router'

const POLL_MS = 4000

/* Explains how to send data. If another member has data, it links there, because a member that was just added lacks the earlier data. */
export function NoDataHelp() {
  const memberWithData = useMembers(POLL_MS)?.find(
    (member) => !isServingMember(member) && member.figures?.['last-point'] && member['api-address']
  )
  const token = currentUser.value?.authentication ? '\n  token = "$KAPACITOR_TOKEN"' : ''
  if (memberWithData)
    return (
      <>
        No data have arrived at this member, but at {getMemberName(memberWithData)}.{' '}
        {/* The link omits the URL fragment, which holds a draft rule that was prepared without that member's data. */}
        <a href={getUrlOnMember(memberWithData['api-address'] ?? '').replace(/#.*/, '')}>
          Open this page on {getMemberName(memberWithData)}
        </a>
      </>
    )
  return (
    <>
      No data have arrived. Add this output to Telegraf:
      <pre>{`[[outputs.influxdb_v2]]\n  urls = ["${location.origin}${BASE_PATH}"]\n  organization = "any"\n  bucket = "telegraf/autogen"${token}`}</pre>
      {location.protocol === 'https:' && (
        <p>
          If the certificate comes from your own authority, as after <code>kapacitord init</code>, give Telegraf a copy of its{' '}
          <code>ca.pem</code> as <code>tls_ca</code>.
        </p>
      )}
      {token && (
        <p>
          Create the token under <a href="/account">Account</a>, with the permission write_points.
        </p>
      )}
    </>
  )
}

export function OnboardingStep() {
  const stats = useMembers(POLL_MS)?.find(isServingMember)?.figures
  const handlers = useResponse<Responses['listAllHandlers']>('/alerts/handlers', 'handlers deliveries').value?.handlers
  if (!stats || !handlers || (stats.tasks && handlers.length)) return null
  return (
    <div class="section onboarding">
      <h2>Next step</h2>
      {stats.tasks ? (
        <p>There is no handler, so an alert would notify nobody.</p>
      ) : stats['last-point'] ? (
        <p>Data arrive. A rule says when they raise an alert, and who is notified.</p>
      ) : (
        <div>
          <NoDataHelp />
        </div>
      )}
      <div class="actions">
        <a class="button primary" href={stats.tasks ? '/deliveries?new=ops' : '/new'}>
          {stats.tasks ? 'New handler' : 'New rule'}
        </a>
      </div>
    </div>
  )
}
