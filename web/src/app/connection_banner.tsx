/* The banner that appears when the server stops responding. It offers the same screen on the other members of the cluster. */

import { useEffect, useState } from 'preact/hooks'
import { API_PATH, disconnected, getLastContactTime } from '../api/client'
import { currentUser } from '../api/session'
import { readOtherMembers, switchToMember } from '../cluster/other_members'
import { isServingMember, useMembers } from '../cluster/use_members'
import { Button } from '../components/button'
import { LevelIcon } from '../components/level_icon'
import { formatDuration, formatTime, toServerTime } from '../lib/format'
import { writeStorage } from '../lib/storage'

export function ConnectionBanner() {
  const isDisconnected = disconnected.use()
  // The other members that respond are kept in localStorage, because they are needed when this server can no longer list them.
  const respondingMembers = useMembers()
    ?.filter((member) => !isServingMember(member) && member.answers && member['api-address'])
    .map((member) => ({ name: member.name, address: member['api-address'] }))
  if (respondingMembers?.length) writeStorage('members', JSON.stringify(respondingMembers))
  const otherMembers = readOtherMembers()
  const [, setTick] = useState(0)
  useEffect(() => {
    if (!isDisconnected) return
    const timer = setInterval(() => setTick((n) => n + 1), 1000)
    return () => clearInterval(timer)
  }, [isDisconnected])
  // This is the first member that responds to the browser, or '' if none does.
  const [reachableAddress = otherMembers[0]?.address, setReachableAddress] = useState<string>()
  const probeMembers = () => {
    const probes = otherMembers.map(async (member) => {
      await fetch(`//${member.address}${API_PATH}/ping`, { mode: 'no-cors', signal: AbortSignal.timeout(3000) })
      return member.address
    })
    Promise.any(probes).then(setReachableAddress, () => setReachableAddress(''))
  }
  useEffect(() => {
    if (!isDisconnected) return
    probeMembers()
    const timer = setInterval(probeMembers, 5000)
    return () => clearInterval(timer)
  }, [isDisconnected])
  if (!isDisconnected) return null
  return (
    <div class="banner banner-error" role="alert">
      <LevelIcon level="CRITICAL" decorative />
      <span class="grow">
        <b>
          {currentUser.value?.server?.name ?? location.host} has not answered for {formatDuration(Date.now() - getLastContactTime())}.
        </b>{' '}
        This page shows the state at {formatTime(toServerTime(getLastContactTime()), { withSeconds: true })}.
        {otherMembers[0] && !reachableAddress && ' No other member answers, either.'}
      </span>
      {otherMembers.map((member) => (
        <Button
          key={member.address}
          primary={member.address === reachableAddress}
          {...(member.address === reachableAddress ? { shortcut: 'm' } : {})}
          label={`Switch to ${member.name}`}
          onClick={() => switchToMember(member.address)}
        />
      ))}
    </div>
  )
}
