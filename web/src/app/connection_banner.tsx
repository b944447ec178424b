/* The banner that appears when the server stops responding. It offers the same screen on the other members of the cluster. */

import { useEffect, useState } from 'preact/hooks'
import { API_PATH, disconnected, getLastContact } from '../api/client'
import { currentUser } from '../api/session'
import { useMembers } from '../cluster/use_members'
import { Button } from '../components/button'
import { LevelIcon } from '../components/level_icon'
import { formatDuration, formatTime, toServerTime } from '../lib/format'
import { getUrlOnMember } from '../lib/router'
import { readStorage, writeStorage } from '../lib/storage'

export function ConnectionBanner() {
  const isDisconnected = disconnected.use()
  // The other members that respond are kept in localStorage, because they are needed when this server can no longer list them.
  const addresses = useMembers()
    ?.filter((member) => !member.asked && member.answers && member['api-address'])
    .map((member) => ({ name: member.name, address: member['api-address'] }))
  if (addresses?.length) writeStorage('members', JSON.stringify(addresses))
  const others: { name: string; address: string }[] = JSON.parse(readStorage('members') || '[]')
  const [, setTick] = useState(0)
  useEffect(() => {
    if (!isDisconnected) return
    const timer = setInterval(() => setTick((n) => n + 1), 1000)
    return () => clearInterval(timer)
  }, [isDisconnected])
  // This is the first member that responds to the browser, or '' if none does.
  const [reachableAddress = others[0]?.address, setReachableAddress] = useState<string>()
  const probeMembers = () => {
    const probes = others.map(async (member) => {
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
          {currentUser.value?.server?.name ?? location.host} has not answered for {formatDuration(Date.now() - getLastContact())}.
        </b>{' '}
        This page shows the state at {formatTime(toServerTime(getLastContact()), true)}.
        {others[0] && !reachableAddress && ' No other member answers, either.'}
      </span>
      {others.map((member) => (
        <Button
          key={member.address}
          primary={member.address === reachableAddress}
          {...(member.address === reachableAddress ? { shortcut: 'm' } : {})}
          label={`Switch to ${member.name}`}
          onClick={() => location.assign(getUrlOnMember(member.address))}
        />
      ))}
    </div>
  )
}
