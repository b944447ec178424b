/* Banners for failed requests, and for responses that are stale or incomplete. */

import { useEffect, useState } from 'preact/hooks'
import { type ApiError, useOfflineReason } from '../api/client'
import { currentUser, loginRequired } from '../api/session'
import type { MissingMembers } from '../api/types'
import type { ResponseState } from '../api/use_response'
import { getMemberName } from '../cluster/member_names'
import { readOtherMembers, switchToMember } from '../cluster/other_members'
import { useMembers } from '../cluster/use_members'
import { formatDuration, formatTime, toServerTime } from '../lib/format'
import { scrollIntoView } from '../lib/viewport'
import { Button } from './button'
import { LevelIcon } from './level_icon'

const isUnanswered = ({ isOutcomeUnknown, status }: ApiError): boolean => isOutcomeUnknown && [0, 502, 504].includes(status)

/* Shows the message of a failed request. A status of 500 or more is shown too, because it may come from a proxy. If the outcome
 * is unknown, it offers the other members, because a dialog may cover the connection banner. */
export const ErrorBanner = ({ error, title }: { error: ApiError | undefined; title?: string }) =>
  error ? (
    <p ref={scrollIntoView} class="banner banner-error" role="alert">
      <LevelIcon level="CRITICAL" decorative />
      <span>
        {error.isOutcomeUnknown ? <b>The outcome is unknown. </b> : title && <b>{title} </b>}
        {error.message}
        {error.status >= 500 && ` (${error.status})`}
        {error.isOutcomeUnknown && ` The action may have taken effect.${isUnanswered(error) ? ' You can repeat it.' : ''}`}
      </span>
      {isUnanswered(error) &&
        readOtherMembers().map(({ name, address }) => (
          <Button key={address} label={`Continue on ${name}`} onClick={() => switchToMember(address)} />
        ))}
      {error.status === 403 && currentUser.value?.authentication && (
        <Button label="Sign in as another user" onClick={() => loginRequired.set(true)} />
      )}
    </p>
  ) : null

/* Returns true once the flag has been set for 300 ms, so that a brief state does not flicker. */
function useDelayedFlag(isSet: boolean): boolean {
  const [hasLasted, setHasLasted] = useState(false)
  useEffect(() => {
    const timer = setTimeout(() => setHasLasted(isSet), isSet ? 300 : 0)
    return () => clearTimeout(timer)
  }, [isSet])
  return isSet && hasLasted
}

/* Shows a banner if a response is stale, has failed, or lacks the data of some members. */
export function ResponseStatus({ response }: { response: ResponseState<MissingMembers> }) {
  const missing = response.value?.missing
  const isOffline = !!useOfflineReason() // The banner above the screen then says that all data are old.
  const isStale = useDelayedFlag(response.isStale && !isOffline)
  const members = useMembers(missing ? 60_000 : 0)
  const getNameOfMember = (id: string): string => {
    const member = members?.find((other) => other.id === id)
    return member ? getMemberName(member) : 'A member'
  }
  return (
    <>
      {isStale && (
        <p class="banner" role="status">
          <span>
            <b>
              Showing data from {formatTime(toServerTime(response.receivedAt))}, {formatDuration(Date.now() - response.receivedAt)} ago.
            </b>{' '}
            Updating…
          </span>
        </p>
      )}
      <ErrorBanner error={response.error} />
      {missing?.map((failure) => (
        <p class="banner" role="status" key={failure.member} title={failure.error}>
          <LevelIcon level="WARNING" decorative />
          <span>
            <b>{getNameOfMember(failure.member)} does not answer.</b> This list may be incomplete.
          </span>
        </p>
      ))}
    </>
  )
}
