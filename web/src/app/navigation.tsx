/* The navigation: a bar with the screens and the state of the connection, and tabs on a phone. */

import { useEffect, useState } from 'preact/hooks'
import { request, useOfflineReason } from '../api/client'
import { currentUser, loginRequired, mayRespond } from '../api/session'
import { type AlertList, type Handler, SILENCES_PATH, type SilenceList } from '../api/types'
import { clearResponseCache, useResponse } from '../api/use_response'
import { isServingMember, useMembers } from '../cluster/use_members'
import { Button } from '../components/button'
import { LevelIcon } from '../components/level_icon'
import { formatCurrentTime, formatNumber } from '../lib/format'
import { route } from '../lib/router'
import { useShortcuts } from '../lib/shortcuts'
import { createStore } from '../lib/store'

/* The dialog or menu that is open: the search, the list of shortcuts, the form that pages somebody, or the menu "More" on a phone. */
export const overlay = createStore<'' | 'find' | 'keys' | 'raise' | 'more'>('')

/* Shows a count beside the link to a screen. Each badge fetches only the response that its screen needs. */
function NavBadge({ screen }: { screen: string }) {
  const alerts = useResponse<AlertList>(screen === 'Alerts' ? '/alerts/events?level=CRITICAL&limit=1' : '', 'alerts silences').value
  const silenceCount = useResponse<SilenceList>(screen === 'Silences' ? SILENCES_PATH : '', 'silences').value?.total
  const members = useMembers(screen === 'Rules' || screen === 'Cluster' ? 10_000 : 0)
  const handlers = useResponse<{ handlers: Handler[] }>(screen === 'Notifications' ? '/alerts/handlers' : '', 'handlers deliveries').value
    ?.handlers
  const failing = handlers?.filter((handler) => handler.state === 'failing').length
  const membersDown = screen === 'Cluster' && members?.filter((member) => !member.answers).length
  const taskCount = screen === 'Rules' && members?.find(isServingMember)?.figures?.tasks
  return (
    <span>
      {alerts && alerts.total > 0 && (
        <>
          <LevelIcon level="CRITICAL" size={12} />
          {formatNumber(alerts.total)}
        </>
      )}
      {!!silenceCount && formatNumber(silenceCount)}
      {taskCount !== false && taskCount !== undefined && formatNumber(taskCount)}
      {failing ? <b class="error-text">{failing} failing</b> : null}
      {membersDown ? <b class="error-text">{membersDown} down</b> : null}
    </span>
  )
}

const SCREENS: [string, string][] = [
  ['Alerts', ''],
  ['Silences', 'silences'],
  ['Timeline', 'timeline'],
  ['Rules', 'rules'],
  ['Heartbeats', 'heartbeats'],
  ['Notifications', 'notifications'],
  ['On call', 'oncall'],
  ['Cluster', 'cluster']
]

export const isCurrentScreen = (segment: string): boolean => {
  const first = route.value.path[0] ?? ''
  return first === segment || (first === 'alerts' && !segment) || (first === 'new' && segment === 'rules')
}

async function signOut(): Promise<void> {
  await request('POST', '/logout')
  clearResponseCache()
  location.reload() // Reloading removes the user's data from memory.
}

export function NavBar({ isWide }: { isWide: boolean }) {
  route.use()
  const offlineReason = useOfflineReason()
  const user = currentUser.use()
  const [time, setTime] = useState(formatCurrentTime())
  useEffect(() => {
    const timer = setInterval(() => setTime(formatCurrentTime()), 1000)
    return () => clearInterval(timer)
  }, [])
  useShortcuts({ '/': () => overlay.set('find'), '?': () => overlay.set('keys') })
  const serverName = user?.server?.name ?? location.host
  return (
    <header class="navbar">
      <a class="brand" href="/">
        Kapacitor
      </a>
      {isWide && (
        <nav aria-label="Screens">
          {SCREENS.map(([title, segment]) => (
            <a key={title} data-icon={title} href={`/${segment}`} aria-current={isCurrentScreen(segment) ? 'page' : undefined}>
              {title}
              <NavBadge screen={title} />
            </a>
          ))}
        </nav>
      )}
      <span class="search-button">
        <Button label="Find" shortcut="/" onClick={() => overlay.set('find')} />
      </span>
      <span class="connection">
        {user?.['may-read'] && !mayRespond() && <b>read only</b>}
        <span class={offlineReason ? 'status is-CRITICAL' : 'status is-OK'}>
          {offlineReason ? `${offlineReason} from` : user ? 'Live from' : 'Connecting to'} <a href="/cluster">{serverName}</a>
        </span>
        {isWide && user?.['signed-in'] && <a href="/account">Account</a>}
        {isWide && user?.['signed-in'] && user.login !== 'proxy' && (
          <button type="button" class="link-button" onClick={signOut}>
            Sign out
          </button>
        )}
        {isWide && canSignIn() && (
          <button type="button" class="link-button" onClick={() => loginRequired.set(true)}>
            Sign in
          </button>
        )}
        <time>{time}</time>
      </span>
    </header>
  )
}

/* Returns whether the user sees the console as the user `anonymous`, and could have more permissions with a login. */
function canSignIn(): boolean {
  const user = currentUser.value
  return !!user?.['has-admin'] && user['may-read'] && !user['signed-in']
}

/* Renders the navigation at the bottom of a phone's screen. */
export function MobileTabs() {
  route.use()
  const isMenuOpen = overlay.use() === 'more'
  const hasOwnTab = ([, segment]: [string, string]) => ['', 'silences', 'oncall'].includes(segment)
  const menuScreens = SCREENS.filter((s) => !hasOwnTab(s))
  return (
    <nav class="tabs" aria-label="Screens, below">
      {isMenuOpen && (
        <div class="more-menu">
          {menuScreens.map(([title, segment]) => (
            <a
              key={title}
              data-icon={title}
              href={`/${segment}`}
              aria-current={isCurrentScreen(segment) ? 'page' : undefined}
              onClick={() => overlay.set('')}
            >
              {title}
              <NavBadge screen={title} />
            </a>
          ))}
          {currentUser.value?.['signed-in'] && (
            <a href="/account" data-icon="On call" onClick={() => overlay.set('')}>
              Account
            </a>
          )}
          {currentUser.value?.['signed-in'] && currentUser.value.login !== 'proxy' && (
            <button type="button" onClick={signOut}>
              Sign out {currentUser.value.name}
            </button>
          )}
          {canSignIn() && (
            <button type="button" onClick={() => loginRequired.set(true)}>
              Sign in
            </button>
          )}
        </div>
      )}
      {SCREENS.filter(hasOwnTab).map(([title, segment]) => (
        <a key={title} data-icon={title} href={`/${segment}`} aria-current={isCurrentScreen(segment) ? 'page' : undefined}>
          {title}
        </a>
      ))}
      <button type="button" data-icon="Find" onClick={() => overlay.set('find')}>
        Find
      </button>
      <button
        type="button"
        data-icon="More"
        aria-expanded={isMenuOpen}
        aria-current={menuScreens.some(([, segment]) => isCurrentScreen(segment)) ? 'page' : undefined}
        onClick={() => overlay.set(isMenuOpen ? '' : 'more')}
      >
        More
      </button>
    </nav>
  )
}
