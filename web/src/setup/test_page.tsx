/* The step "A test page". The page is an alert that is raised by hand for a schedule, so it takes the same way as a real one. A label marks
 * it, and the server has all of its state, so every browser shows the same progress. */

import type { ComponentChildren } from 'preact'
import { askForAuthor } from '../account/author'
import { acknowledgeWithoutAsking, TEST_PAGE_LABEL } from '../alerts/actions/acknowledge'
import { getReceiverName } from '../alerts/alert_names'
import { request } from '../api/client'
import type { AlertHistory, AlertList } from '../api/types'
import { useAction } from '../api/use_action'
import { useResponse } from '../api/use_response'
import { ErrorBanner } from '../components/banners'
import { Button } from '../components/button'
import { isReceipt } from '../deliveries/receipt'
import { getProductName } from '../handlers/products'
import { capitalize, formatList, formatTime } from '../lib/format'
import { BASE_PATH, buildPath, navigate } from '../lib/router'
import { ContactLink } from './contact_links'
import { isFinalSuccess, OLDEST, useRecentDeliveries } from './deliveries'
import type { PersonOnCall } from './person_step'
import { type Progress, ProgressMark } from './step'

const POLL_MS = 4000
const FILTER = { filter: `${TEST_PAGE_LABEL}=true`, limit: '20' }

/* Finds the open test page, or else the latest one that was acknowledged. */
export function useTestPage() {
  const openPath = `/alerts/events?${new URLSearchParams({ ...FILTER, state: 'free,taken,silenced' })}`
  const open = useResponse<AlertList>(openPath, 'alerts silences', POLL_MS).value?.events[0]
  const past = useResponse<AlertHistory>(
    `/alerts/history?${new URLSearchParams({ ...FILTER, from: OLDEST })}`,
    'alerts',
    15_000
  ).value?.changes.find((change) => change.by)
  const alert = open ?? past
  const deliveries = useRecentDeliveries(alert && { event: alert.id })
  const accepted = deliveries.findLast(isFinalSuccess)
  const failed = accepted ? undefined : deliveries.find((delivery) => delivery.error)
  const acknowledgedBy = alert?.by?.name
  const progress: Progress = accepted && acknowledgedBy ? 'done' : !open ? 'todo' : failed ? 'failed' : 'ready'
  const sent = deliveries.findLast((delivery) => !isReceipt(delivery))
  const confirmedContacts = acknowledgedBy ? deliveries.filter(isFinalSuccess).map(({ handler }) => handler) : []
  return { progress, open, sent, accepted, failed, acknowledgedBy, confirmedContacts }
}

type TestPage = ReturnType<typeof useTestPage>

const Stage = ({ name, progress, children }: { name: string; progress: Progress; children: ComponentChildren }) => (
  <li data-progress={progress} aria-label={name}>
    <ProgressMark progress={progress} />
    <b>{name}</b>
    <span class={progress === 'failed' ? 'error-text' : 'muted'}>{children}</span>
  </li>
)

function describeArrival({ sent, accepted, failed }: TestPage): string {
  if (failed) return failed.error ?? ''
  if (!accepted) return sent?.state === 'sent' ? 'Waiting for Twilio’s receipt, which comes to console-url…' : ''
  const service = accepted.kind === 'smtp' ? 'The mail server' : getProductName(accepted.kind ?? '')
  const outcome = isReceipt(accepted) ? capitalize(accepted.answer ?? '') : `${service} accepted it`
  return `${outcome} at ${formatTime(accepted.ended, { withSeconds: true })}`
}

const WITH_LINK = 'Choose “Acknowledge” in the message, or press 1 in a call.'
const WITHOUT_LINK = 'Without console-url, the message has no link for this. When you have got it, click “The message has arrived”.'

function Stages({ page, hasLinks }: { page: TestPage; hasLinks: boolean }) {
  const { open, sent, accepted, failed, acknowledgedBy } = page
  const hasArrived = !!accepted && (isReceipt(accepted) || !!acknowledgedBy)
  return (
    <div role="status">
      <ol class="stages">
        <Stage name="Sent" progress={sent ? 'done' : open?.state === 'silenced' ? 'failed' : 'ready'}>
          {sent
            ? `${capitalize(getReceiverName(sent))} at ${formatTime(sent.since, { withSeconds: true })}`
            : open && <a href={buildPath('alerts', open.topic, open.id)}>Not yet. The alert says why.</a>}
        </Stage>
        <Stage name="Delivered" progress={hasArrived ? 'done' : failed ? 'failed' : sent ? 'ready' : 'todo'}>
          {describeArrival(page)}
        </Stage>
        <Stage name="Acknowledged" progress={acknowledgedBy ? 'done' : accepted ? 'ready' : 'todo'}>
          {acknowledgedBy ? `By ${acknowledgedBy}` : accepted && (hasLinks ? WITH_LINK : WITHOUT_LINK)}
        </Stage>
      </ol>
    </div>
  )
}

export function TestPageStep(props: { page: TestPage; onCall: PersonOnCall; isCurrent: boolean }) {
  const { page, onCall } = props
  const { open, progress } = page
  const { schedule, overview } = onCall // `schedule` is undefined while nobody is on call.
  const contact = onCall.receivers.find(({ handler }) => handler === page.accepted?.handler)
  const awaitsUser = !!open && !!page.accepted && !page.acknowledgedBy
  const [runAction, error] = useAction()
  const send = async () => {
    const author = await askForAuthor()
    if (!author) return
    const labels = { [TEST_PAGE_LABEL]: 'true', runbook_url: `${location.origin}${BASE_PATH}/setup` }
    await request('POST', '/alerts/raise', {
      topic: `schedule:${schedule?.id}`,
      message: 'Test page: please acknowledge it',
      labels,
      ...author
    })
    navigate('/setup') // The screen "Alerts" shows the steps only while it has no alert to list.
  }
  const end = async () => {
    const author = await askForAuthor()
    if (!author || !open) return
    await request('POST', '/alerts/end-raised', { alerts: [{ topic: open.topic, id: open.id }], ...author })
  }
  return (
    <>
      {!open && progress !== 'done' ? (
        <p>
          It reaches {schedule ? <b>{formatList(schedule['on-call'])}</b> : 'the person on call'} in the same way as a critical alert, and
          keeps paging until somebody acknowledges it.
        </p>
      ) : (
        <Stages page={page} hasLinks={!onCall.findings.some(({ check }) => check === 'console-url')} />
      )}
      {awaitsUser && contact && (
        <div>
          If nothing arrives, check the address{contact.kind === 'smtp' && ' and your spam folder'}:{' '}
          <ContactLink contact={contact} overview={overview} />
        </div>
      )}
      <ErrorBanner error={error} />
      <div class="actions">
        {!open && <Button primary={props.isCurrent} disabled={!schedule} label="Send a test page" onClick={() => runAction(send)} />}
        {open && <Button primary={progress === 'done'} label="End the test" onClick={() => runAction(end)} />}
        {awaitsUser && <Button label="The message has arrived" onClick={() => runAction(() => acknowledgeWithoutAsking([open]))} />}
      </div>
    </>
  )
}
