/* The entry point of the console. It renders the navigation, the screen that the URL selects, and the dialogs above it. */

import { render } from 'preact'
import { useRef } from 'preact/hooks'
import { LoginDialog, LoginForm, SignedOutBanner } from './account/login_form'
import { AlertsScreen, getAlertListPath } from './alerts/list/alerts_screen'
import { loadCurrentUser, useOfflineReason } from './api/client'
import { startLiveUpdates } from './api/live_updates'
import { currentUser, loginError, loginRequired, mayRespond } from './api/session'
import { getUnanswered, takeUnansweredFromUrl } from './api/unanswered'
import { prefetch } from './api/use_response'
import { ConnectionBanner } from './app/connection_banner'
import { lazyScreens, loadLazyScreens } from './app/load_screens'
import { isCurrentScreen, MobileTabs, NavBar, overlay } from './app/navigation'
import { ScreenReaderStatus } from './components/page_title'
import { PromptDialog } from './components/prompt'
import { Toast } from './components/toast'
import { startIgnoringDoubleTaps } from './lib/double_press'
import { formatCurrentTime } from './lib/format'
import { navigate, route, startRouter, withQuery } from './lib/router'
import { listenForShortcuts } from './lib/shortcuts'
import { useIsWideScreen } from './lib/viewport'

function CurrentScreen({ isWide }: { isWide: boolean }) {
  const { path } = route.use()
  const [section, subsection] = path
  const screens = lazyScreens.use()
  if (isCurrentScreen('')) return <AlertsScreen isWide={isWide} />
  if (!screens) return <main />
  const { ClusterScreen, DeliveriesScreen, NewSilenceScreen, OnCallScreen, SilencesScreen, TaskRoutes, TimelineScreen } = screens
  if (section === 'silences') return subsection === 'new' && mayRespond() ? <NewSilenceScreen /> : <SilencesScreen />
  if (section === 'notifications') return <DeliveriesScreen />
  if (section === 'heartbeats') return <screens.HeartbeatsScreen />
  if (section === 'setup') return <screens.SetupScreen />
  if (section === 'timeline') return <TimelineScreen />
  if (section === 'account') return <screens.AccountScreen />
  if (section === 'cluster') return <ClusterScreen />
  if (section === 'oncall') return <OnCallScreen />
  return <TaskRoutes /> // This also handles unknown URLs.
}

function App() {
  const user = currentUser.use()
  const needsLogin = loginRequired.use()
  const lacksPermission = !!user?.['signed-in'] && !user['may-read']
  const openOverlay = overlay.use()
  const hasShownScreen = useRef(false) // The screen stays mounted during a login, so that typed text is kept.
  const isWide = useIsWideScreen()
  const showsLoginPage = lacksPermission || (needsLogin && !hasShownScreen.current)
  if (!showsLoginPage) hasShownScreen.current = true
  const close = () => overlay.set('')
  const offlineReason = useOfflineReason()
  const { RaiseDialog, SearchDialog, ShortcutsDialog } = lazyScreens.use() ?? {}
  return (
    <>
      <NavBar isWide={isWide} />
      <ConnectionBanner />
      {offlineReason === 'Signed out' && !showsLoginPage && <SignedOutBanner />}
      <div class={offlineReason && !showsLoginPage ? 'screen stale' : 'screen'}>
        {showsLoginPage && (
          <main class="login">
            <LoginForm isFirstScreen={!hasShownScreen.current} />
          </main>
        )}
        {hasShownScreen.current && (
          <div class={needsLogin ? 'screen invisible' : 'screen'} hidden={showsLoginPage}>
            <CurrentScreen isWide={isWide} />
          </div>
        )}
      </div>
      <Toast />
      <ScreenReaderStatus />
      {!isWide && <MobileTabs />}
      {openOverlay === 'find' && SearchDialog && <SearchDialog onClose={close} />}
      {openOverlay === 'keys' && ShortcutsDialog && <ShortcutsDialog onClose={close} />}
      {openOverlay === 'raise' && RaiseDialog && <RaiseDialog onClose={close} />}
      <PromptDialog />
      {needsLogin && !showsLoginPage && <LoginDialog />}
    </>
  )
}

function start(root: HTMLElement): void {
  if (root.dataset.on) return // Behind a proxy, the page may load this script from two URLs.
  root.dataset.on = 'on'
  takeUnansweredFromUrl()
  if (getUnanswered('raise')) overlay.set('raise')
  startRouter()
  loginError.set(root.querySelector('[role=alert]')?.textContent ?? '')
  // The parameters `u` and `p` hold a user name and a password.
  if (route.value.query.has('p')) navigate(withQuery({ u: '', p: '' }), { replace: true }) // Remove credentials, because users share URLs.
  listenForShortcuts()
  startIgnoringDoubleTaps()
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
