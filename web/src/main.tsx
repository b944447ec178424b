/* The entry point of the console. It renders the navigation, the screen that the URL selects, and the dialogs above it. */
import { render } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import { LoginForm } from './account/login_form'
import { AlertsScreen, getAlertListPath } from './alerts/list/alerts_screen'
import {
  API_PATH,
  clearResponseCache,
  currentUser,
  disconnected,
  getLastContact,
  loadCurrentUser,
  loginError,
  loginRequired,
  mayRespond,
  prefetch,
  request,
  startLiveUpdates,
  useMembers,
  useResponse
} from './api/client'
import { type AlertList, type Handler, SILENCES_PATH, type SilenceList } from './api/types'
import { lazyScreens, loadLazyScreens } from './app/load_screens'
import { announcement, Button, LevelIcon, showMessage, toast, wideScreenQuery } from './components/button'
import { PromptDialog } from './components/prompt'
import { ignoreDoubleTaps } from './lib/double_press'
import { formatCurrentTime, formatDuration, formatNumber, formatTime, toServerTime } from './lib/format'
import { getUrlOnMember, navigate, route, startRouter, withQuery } from './lib/router'
import { listenForShortcuts, useShortcuts } from './lib/shortcuts'
import { createStore, readStorage, writeStorage } from './lib/store'

const overlay = createStore<'' | 'find' | 'keys' | 'more'>('')

function NavBadge({ screen }: { screen: string }) {
  const alerts = useResponse<AlertList>(screen === 'Alerts' ? '/alerts/events?level=CRITICAL&limit=1' : '', 'alerts silences').value
  const silenceCount = useResponse<SilenceList>(screen === 'Silences' ? SILENCES_PATH : '', 'silences').value?.total
  const members = useMembers(screen === 'Tasks' || screen === 'Cluster' ? 10_000 : 0)
  const handlers = useResponse<{ handlers: Handler[] }>(screen === 'Deliveries' ? '/alerts/handlers' : '', 'handlers deliveries').value
    ?.handlers
  const failing = handlers?.filter((handler) => handler.state === 'failing').length
  const membersDown = screen === 'Cluster' && members?.filter((member) => !member.answers).length
  const tasks = screen === 'Tasks' && members?.find((member) => member.asked)?.figures?.tasks
  return (
    <span>
      {alerts && alerts.total > 0 && (
        <>
          <LevelIcon level="CRITICAL" size={12} />
          {formatNumber(alerts.total)}
        </>
      )}
      {!!silenceCount && formatNumber(silenceCount)}
      {tasks !== false && tasks !== undefined && formatNumber(tasks)}
      {failing ? <b class="bad">{failing} failing</b> : null}
      {membersDown ? <b class="bad">{membersDown} down</b> : null}
    </span>
  )
}

const SCREENS: [string, string][] = [
  ['Alerts', ''],
  ['Silences', 'silences'],
  ['Timeline', 'timeline'],
  ['Tasks', 'tasks'],
  ['Deliveries', 'deliveries'],
  ['On call', 'oncall'],
  ['Cluster', 'cluster']
]

const isCurrentScreen = (segment: string): boolean => {
  const first = route.value.path[0] ?? ''
  return first === segment || (first === 'alerts' && !segment) || (first === 'new' && segment === 'tasks')
}

async function signOut(): Promise<void> {
  await request('POST', '/logout')
  clearResponseCache()
  location.reload() // Reloading removes the user's data from memory.
}

function NavBar({ isWide }: { isWide: boolean }) {
  route.use()
  const isDisconnected = disconnected.use()
  const user = currentUser.use()
  const [time, setTime] = useState(formatCurrentTime())
  useEffect(() => {
    const timer = setInterval(() => setTime(formatCurrentTime()), 1000)
    return () => clearInterval(timer)
  }, [])
  useShortcuts({ '/': () => overlay.set('find'), '?': () => overlay.set('keys') })
  const name = user?.server?.name ?? location.host
  return (
    <header class="top">
      <a class="home" href="/">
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
      <span class="find">
        <Button label="Find" shortcut="/" onClick={() => overlay.set('find')} />
      </span>
      <span class="conn">
        {user?.['may-read'] && !mayRespond() && <b>read only</b>}
        <span class={isDisconnected ? 'status is-CRITICAL' : 'status is-OK'}>
          {isDisconnected ? 'Disconnected from' : user ? 'Live from' : 'Connecting to'} <a href="/cluster">{name}</a>
        </span>
        {isWide && user?.['signed-in'] && <a href="/account">Account</a>}
        {user?.['signed-in'] && user.login !== 'proxy' && (
          <button type="button" class="text" onClick={signOut}>
            Sign out
          </button>
        )}
        <time>{time}</time>
      </span>
    </header>
  )
}

/* Renders the navigation at the bottom of a phone's screen. */
function MobileTabs() {
  route.use()
  const isMenuOpen = overlay.use() === 'more'
  const hasOwnTab = ([, segment]: [string, string]) => ['', 'silences', 'oncall'].includes(segment)
  const menuScreens = SCREENS.filter((s) => !hasOwnTab(s))
  return (
    <nav class="tabs" aria-label="Screens, below">
      {isMenuOpen && (
        <div class="rest">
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

function ConnectionBanner() {
  const isDisconnected = disconnected.use()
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
    <div class="say bad-w" role="alert">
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

function Toast() {
  const message = toast.use()
  return (
    <div class="done" role="status">
      {message && (
        <p>
          {message.text}{' '}
          {message.undo && (
            <button
              type="button"
              class="text"
              onClick={() => {
                toast.set(undefined)
                message.undo?.().catch((e) => showMessage(e.message))
              }}
            >
              Undo
            </button>
          )}
        </p>
      )}
    </div>
  )
}

const ScreenReaderStatus = () => (
  <p class="sr" role="status">
    {announcement.use()}
  </p>
)

function useIsWideScreen(): boolean {
  const [isWide, setIsWide] = useState(wideScreenQuery.matches)
  useEffect(() => {
    const change = () => setIsWide(wideScreenQuery.matches)
    wideScreenQuery.addEventListener('change', change)
    return () => wideScreenQuery.removeEventListener('change', change)
  }, [])
  return isWide
}

function CurrentScreen({ isWide }: { isWide: boolean }) {
  const { path } = route.use()
  const [first, second] = path
  const screens = lazyScreens.use()
  if (isCurrentScreen('')) return <AlertsScreen isWide={isWide} />
  if (!screens) return <main />
  const { ClusterScreen, DeliveriesScreen, NewSilenceScreen, OnCallScreen, SilencesScreen, TaskRoutes, TimelineScreen } = screens
  if (first === 'silences') return second === 'new' && mayRespond() ? <NewSilenceScreen /> : <SilencesScreen />
  if (first === 'deliveries') return <DeliveriesScreen />
  if (first === 'timeline') return <TimelineScreen />
  if (first === 'account') return <screens.AccountScreen />
  if (first === 'cluster') return <ClusterScreen />
  if (first === 'oncall') return <OnCallScreen />
  return <TaskRoutes /> // This also handles unknown URLs.
}

function App() {
  const user = currentUser.use()
  const showsLogin = loginRequired.use() || (!!user?.['signed-in'] && !user['may-read'])
  const openOverlay = overlay.use()
  const hasShownScreen = useRef(false) // The screen stays mounted during a login, so that typed text is kept.
  const isWide = useIsWideScreen()
  if (!showsLogin) hasShownScreen.current = true
  const close = () => overlay.set('')
  const isDisconnected = disconnected.use()
  const { SearchDialog, ShortcutsDialog } = lazyScreens.use() ?? {}
  return (
    <>
      <NavBar isWide={isWide} />
      <ConnectionBanner />
      <div class={isDisconnected ? 'screen old' : 'screen'}>
        {showsLogin && <LoginForm isFirstScreen={!hasShownScreen.current} />}
        {hasShownScreen.current && (
          <div class="screen" hidden={showsLogin}>
            <CurrentScreen isWide={isWide} />
          </div>
        )}
      </div>
      <Toast />
      <ScreenReaderStatus />
      {!isWide && <MobileTabs />}
      {openOverlay === 'find' && SearchDialog && <SearchDialog onClose={close} />}
      {openOverlay === 'keys' && ShortcutsDialog && <ShortcutsDialog onClose={close} />}
      <PromptDialog />
    </>
  )
}

function start(root: HTMLElement): void {
  if (root.dataset.on) return // Behind a proxy, the page may load this script from two URLs.
  root.dataset.on = 'on'
  startRouter()
  loginError.set(root.querySelector('[role=alert]')?.textContent ?? '')
  if (route.value.query.has('p')) navigate(withQuery({ u: '', p: '' }), true) // Remove credentials, because users share URLs.
  listenForShortcuts()
  ignoreDoubleTaps()
  setTimeout(formatCurrentTime) // This creates the date formatters while the first requests are under way.
  // The server-rendered list stays until the first responses have arrived.
  Promise.allSettled([loadCurrentUser(), isCurrentScreen('') ? prefetch(getAlertListPath(route.value.query)) : loadLazyScreens()]).then(
    () => {
      root.replaceChildren()
      render(<App />, root)
      startLiveUpdates()
      if (!lazyScreens.value) loadLazyScreens()
    }
  )
}

start(document.getElementById('app') as HTMLElement)
