/* The frame: the bar, the screen of the address, and what stands above all screens. */
import { render } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import { Login } from './account/login_form'
import { Alerts, listOf } from './alerts/list/alerts_screen'
import {
  API,
  away,
  call,
  connect,
  forget,
  lastSign,
  load,
  mayRespond,
  me,
  refused,
  signIn,
  useAnswer,
  useMembers,
  whoAmI
} from './api/client'
import { type AlertList, type Handler, SILENCES, type SilenceList } from './api/types'
import { loadMore, more } from './app/load_screens'
import { Button, done, heard, Mark, say, wide } from './components/button'
import { Ask } from './components/prompt'
import { ignoreRepeatedTaps } from './lib/double_press'
import { clock, number, serverTime, span, wallClock } from './lib/format'
import { at, follow, go, place, withQuery } from './lib/router'
import { listenToKeys, useKeys } from './lib/shortcuts'
import { cell, keep, kept } from './lib/store'

const open = cell<'' | 'find' | 'keys' | 'more'>('')

function Counts({ of }: { of: string }) {
  const alerts = useAnswer<AlertList>(of === 'Alerts' ? '/alerts/events?level=CRITICAL&limit=1' : '', 'alerts silences').value
  const quiet = useAnswer<SilenceList>(of === 'Silences' ? SILENCES : '', 'silences').value?.total
  const members = useMembers(of === 'Tasks' || of === 'Cluster' ? 10_000 : 0)
  const handlers = useAnswer<{ handlers: Handler[] }>(of === 'Deliveries' ? '/alerts/handlers' : '', 'handlers deliveries').value?.handlers
  const failing = handlers?.filter((h) => h.state === 'failing').length
  const away = of === 'Cluster' && members?.filter((m) => !m.answers).length
  const tasks = of === 'Tasks' && members?.find((m) => m.asked)?.figures?.tasks
  return (
    <span>
      {alerts && alerts.total > 0 && (
        <>
          <Mark level="CRITICAL" size={12} />
          {number(alerts.total)}
        </>
      )}
      {!!quiet && number(quiet)}
      {tasks !== false && tasks !== undefined && number(tasks)}
      {failing ? <b class="bad">{failing} failing</b> : null}
      {away ? <b class="bad">{away} down</b> : null}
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

const isAt = (where: string): boolean => {
  const first = place.value.path[0] ?? ''
  return first === where || (first === 'alerts' && !where) || (first === 'new' && where === 'tasks')
}

async function signOut(): Promise<void> {
  await call('POST', '/logout')
  forget()
  location.reload() // nothing of what was seen stays
}

function Bar({ wide }: { wide: boolean }) {
  place.use()
  const gone = away.use()
  const who = me.use()
  const [time, setTime] = useState(wallClock())
  useEffect(() => {
    const timer = setInterval(() => setTime(wallClock()), 1000)
    return () => clearInterval(timer)
  }, [])
  useKeys({ '/': () => open.set('find'), '?': () => open.set('keys') })
  const name = who?.server?.name ?? location.host
  return (
    <header class="top">
      <a class="home" href="/">
        Kapacitor
      </a>
      {wide && (
        <nav aria-label="Screens">
          {SCREENS.map(([title, where]) => (
            <a key={title} data-icon={title} href={`/${where}`} aria-current={isAt(where) ? 'page' : undefined}>
              {title}
              <Counts of={title} />
            </a>
          ))}
        </nav>
      )}
      <span class="find">
        <Button label="Find" hint="/" act={() => open.set('find')} />
      </span>
      <span class="conn">
        {who?.['may-read'] && !mayRespond() && <b>read only</b>}
        <span class={gone ? 'status is-CRITICAL' : 'status is-OK'}>
          {gone ? 'Disconnected from' : who ? 'Live from' : 'Connecting to'} <a href="/cluster">{name}</a>
        </span>
        {wide && who?.['signed-in'] && <a href="/account">Account</a>}
        {who?.['signed-in'] && who.login !== 'proxy' && (
          <button type="button" class="text" onClick={signOut}>
            Sign out
          </button>
        )}
        <time>{time}</time>
      </span>
    </header>
  )
}

/* On the phone, where the thumb is. */
function Tabs() {
  place.use()
  const more = open.use() === 'more'
  const isNear = ([, where]: [string, string]) => ['', 'silences', 'oncall'].includes(where)
  const rest = SCREENS.filter((s) => !isNear(s))
  return (
    <nav class="tabs" aria-label="Screens, below">
      {more && (
        <div class="rest">
          {rest.map(([title, where]) => (
            <a
              key={title}
              data-icon={title}
              href={`/${where}`}
              aria-current={isAt(where) ? 'page' : undefined}
              onClick={() => open.set('')}
            >
              {title}
              <Counts of={title} />
            </a>
          ))}
          {me.value?.['signed-in'] && (
            <a href="/account" data-icon="On call" onClick={() => open.set('')}>
              Account
            </a>
          )}
          {me.value?.['signed-in'] && me.value.login !== 'proxy' && (
            <button type="button" onClick={signOut}>
              Sign out {me.value.name}
            </button>
          )}
        </div>
      )}
      {SCREENS.filter(isNear).map(([title, where]) => (
        <a key={title} data-icon={title} href={`/${where}`} aria-current={isAt(where) ? 'page' : undefined}>
          {title}
        </a>
      ))}
      <button type="button" data-icon="Find" onClick={() => open.set('find')}>
        Find
      </button>
      <button
        type="button"
        data-icon="More"
        aria-expanded={more}
        aria-current={rest.some(([, where]) => isAt(where)) ? 'page' : undefined}
        onClick={() => open.set(more ? '' : 'more')}
      >
        More
      </button>
    </nav>
  )
}

/* The member has gone away: another one has the same page at the same address. */
function Away() {
  const gone = away.use()
  const addresses = useMembers()
    ?.filter((m) => !m.asked && m.answers && m['api-address'])
    .map((m) => ({ name: m.name, address: m['api-address'] }))
  if (addresses?.length) keep('members', JSON.stringify(addresses))
  const others: { name: string; address: string }[] = JSON.parse(kept('members') || '[]')
  const [, again] = useState(0)
  useEffect(() => {
    if (!gone) return
    const timer = setInterval(() => again((n) => n + 1), 1000)
    return () => clearInterval(timer)
  }, [gone])
  // The first member that answers this browser; "": none does.
  const [first = others[0]?.address, setFirst] = useState<string>()
  const look = () => {
    const asked = others.map(async (m) => {
      await fetch(`//${m.address}${API}/ping`, { mode: 'no-cors', signal: AbortSignal.timeout(3000) })
      return m.address
    })
    Promise.any(asked).then(setFirst, () => setFirst(''))
  }
  useEffect(() => {
    if (!gone) return
    look()
    const timer = setInterval(look, 5000)
    return () => clearInterval(timer)
  }, [gone])
  if (!gone) return null
  return (
    <div class="say bad-w" role="alert">
      <Mark level="CRITICAL" plain />
      <span class="grow">
        <b>
          {me.value?.server?.name ?? location.host} has not answered for {span(Date.now() - lastSign())}.
        </b>{' '}
        This page shows the state at {clock(serverTime(lastSign()), true)}.{others[0] && !first && ' No other member answers, either.'}
      </span>
      {others.map((m) => (
        <Button
          key={m.address}
          main={m.address === first}
          {...(m.address === first ? { hint: 'm' } : {})}
          label={`Switch to ${m.name}`}
          act={() => location.assign(at(m.address))}
        />
      ))}
    </div>
  )
}

function Done() {
  const d = done.use()
  return (
    <div class="done" role="status">
      {d && (
        <p>
          {d.text}{' '}
          {d.undo && (
            <button
              type="button"
              class="text"
              onClick={() => {
                done.set(undefined)
                d.undo?.().catch((e) => say(e.message))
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

const Heard = () => (
  <p class="sr" role="status">
    {heard.use()}
  </p>
)

function useWide(): boolean {
  const [is, setIs] = useState(wide.matches)
  useEffect(() => {
    const change = () => setIs(wide.matches)
    wide.addEventListener('change', change)
    return () => wide.removeEventListener('change', change)
  }, [])
  return is
}

function Screen({ wide }: { wide: boolean }) {
  const { path } = place.use()
  const [first, second] = path
  const screens = more.use()
  if (isAt('')) return <Alerts wide={wide} />
  if (!screens) return <main />
  const { Cluster, Deliveries, NewSilence, OnCall, Silences, Tasks, Timeline } = screens
  if (first === 'silences') return second === 'new' && mayRespond() ? <NewSilence /> : <Silences />
  if (first === 'deliveries') return <Deliveries />
  if (first === 'timeline') return <Timeline />
  if (first === 'account') return <screens.Account />
  if (first === 'cluster') return <Cluster />
  if (first === 'oncall') return <OnCall />
  return <Tasks /> // and all other addresses
}

function App() {
  const who = me.use()
  const login = signIn.use() || (!!who?.['signed-in'] && !who['may-read'])
  const above = open.use()
  const been = useRef(false) // behind a login that ended, what was typed stays
  const wide = useWide()
  if (!login) been.current = true
  const close = () => open.set('')
  const gone = away.use()
  const { Find, KeyList } = more.use() ?? {}
  return (
    <>
      <Bar wide={wide} />
      <Away />
      <div class={gone ? 'screen old' : 'screen'}>
        {login && <Login first={!been.current} />}
        {been.current && (
          <div class="screen" hidden={login}>
            <Screen wide={wide} />
          </div>
        )}
      </div>
      <Done />
      <Heard />
      {!wide && <Tabs />}
      {above === 'find' && Find && <Find close={close} />}
      {above === 'keys' && KeyList && <KeyList close={close} />}
      <Ask />
    </>
  )
}

function start(root: HTMLElement): void {
  if (root.dataset.on) return // the server was not sure where the script is, and it is at both places
  root.dataset.on = 'on'
  follow()
  refused.set(root.querySelector('[role=alert]')?.textContent ?? '')
  if (place.value.query.has('p')) go(withQuery({ u: '', p: '' }), true) // a password is nothing to be sent on
  listenToKeys()
  ignoreRepeatedTaps()
  setTimeout(wallClock) // prepares the formats while the first answers are on their way
  // What the server wrote into the page stays until the first answer is there.
  Promise.allSettled([whoAmI(), isAt('') ? load(listOf(place.value.query)) : loadMore()]).then(() => {
    root.replaceChildren()
    render(<App />, root)
    connect()
    if (!more.value) loadMore()
  })
}

start(document.getElementById('app') as HTMLElement)
