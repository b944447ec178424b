/* Keeps the cached responses up to date. The server announces changes in a stream of server-sent events; without it, the page polls. */

import { API_URL, checkConnection, disconnected, renewLogin } from './client'
import { signedOut } from './session'
import { refetch, refetchExpired } from './use_response'

let stream: EventSource | undefined
let isStreaming = false
let hasStreamed = false

/* A browser opens at most six connections to a server, and each stream takes one. So hidden tabs share a stream, whose owner forwards
 * the changes on this channel. A message is the priority of a tab that has a stream, the kind of a change, or 'closed'. */
const tabChannel = new BroadcastChannel(API_URL)
const tabPriority = Math.random() // Of two hidden tabs with a stream, the one with the lower priority closes it.
/* Informs the other tabs that this tab has a stream. A visible tab sends 1, which outranks every random priority. */
const announceStream = (): void => tabChannel.postMessage(document.hidden ? tabPriority : 1)

tabChannel.onmessage = ({ data }) => {
  if (!document.hidden) return
  if (typeof data === 'string') data === 'closed' ? !stream && openStream() : refetch(data)
  else if (data > tabPriority) closeStream()
  else if (stream) announceStream()
}

function closeStream(): void {
  stream?.close()
  stream = undefined
  isStreaming = false
}

function openStream(): void {
  closeStream()
  stream = new EventSource(`${API_URL}/changes`)
  stream.onopen = () => {
    announceStream()
    // Changes before the stream opened were missed. At the start, only the alerts are worth fetching a second time.
    if (!isStreaming) refetch(hasStreamed ? '' : 'alerts')
    isStreaming = hasStreamed = true
  }
  stream.onerror = () => {
    isStreaming = false
    checkConnection()
    // EventSource reconnects by itself, unless the server has refused it because of too many readers or an ended session.
    if (stream?.readyState === EventSource.CLOSED) setTimeout(openStream, 10_000)
  }
  for (const kind of ['alerts', 'deliveries', 'silences', 'handlers', 'members'])
    stream.addEventListener(kind, () => {
      refetch(kind)
      tabChannel.postMessage(kind)
    })
  stream.addEventListener('missed', () => refetch())
}

export function startLiveUpdates(): void {
  openStream()
  disconnected.subscribe(() => disconnected.value || refetch())
  signedOut.subscribe(() => signedOut.value || refetch())
  let lastPoll = Date.now()
  setInterval(() => {
    if (!document.hidden || stream) checkConnection()
    if (signedOut.value) return
    const time = Date.now()
    if (time - lastPoll >= (isStreaming ? 60_000 : document.hidden ? 60_000 : 10_000)) {
      lastPoll = time
      if (!isStreaming) refetch()
    }
    if (document.hidden) return
    refetchExpired()
    renewLogin()
  }, 4000)
  addEventListener('pagehide', () => stream && tabChannel.postMessage('closed'))
  document.addEventListener('visibilitychange', () => {
    if (document.hidden) return
    if (!stream) openStream()
    refetch()
  })
}
