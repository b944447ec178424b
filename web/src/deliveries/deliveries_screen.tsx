/* The screen "Notifications": the state of each handler, and the pending, failed and delivered notifications. A dead letter is a failed
 * notification that the server has kept, so that it can be sent again. */

import { useRef, useState } from 'preact/hooks'
import { formatAlertId } from '../alerts/history_texts'
import { deleteResource, ignoreNotFound, request } from '../api/client'
import { mayChange } from '../api/session'
import type { Delivery, Handler, MissingMembers } from '../api/types'
import { useAction } from '../api/use_action'
import { useResponse } from '../api/use_response'
import { ErrorBanner, ResponseStatus } from '../components/banners'
import { Button } from '../components/button'
import { EmptyState } from '../components/empty_state'
import { Hints } from '../components/hints'
import { useTitle } from '../components/page_title'
import { confirmAction } from '../components/prompt'
import { Section } from '../components/section'
import { showMessage } from '../components/toast'
import { HandlerDialog } from '../handlers/handler_dialog'
import { describeHandlerHealth } from '../handlers/health'
import { getTaskOfTopic } from '../handlers/receivers'
import { RouteDialog } from '../handlers/route_dialog'
import { type FedTopic, useFedTopics } from '../handlers/topic_sources'
import { pluralize } from '../lib/format'
import { navigate, route, withQuery } from '../lib/router'
import { wideScreenQuery } from '../lib/viewport'
import { DeliveryDetails } from './delivery_details'
import { DeliveryTable, getDeliveryKey } from './delivery_table'
import { getHandlerSettingsUrl, HandlerTable } from './handler_table'
import { isReceipt } from './receipt'

const MAX_FAILED = 50
const ANY_TOPIC = '*' // As the value of the query parameter `new`, this lets the dialog propose the topic.

function formatHeadline(handlers: Handler[], fedTopics: FedTopic[] | undefined, deadLetters = 0): string {
  return describeHandlerHealth(handlers, fedTopics) + (deadLetters ? `. ${pluralize(deadLetters, 'dead letter')}.` : '')
}

const getDeadLetterId = (delivery: Delivery): number => delivery['dead-letter'] ?? 0

export function DeliveriesScreen() {
  const { query } = route.use()
  const event = query.get('event') ?? ''
  const getListPath = (result: string, limit: number) =>
    `/alerts/deliveries?${new URLSearchParams({ done: 'true', result, limit: `${limit}`, ...(event ? { event } : {}) })}`
  const handlers = useResponse<{ handlers: Handler[]; 'dead-letters'?: number }>('/alerts/handlers', 'handlers deliveries')
  const failed = useResponse<{ deliveries: Delivery[]; total: number } & MissingMembers>(getListPath('given-up', MAX_FAILED), 'deliveries')
  const sent = useResponse<{ deliveries: Delivery[]; total: number }>(getListPath('sent', 25), 'deliveries')
  // The server lists pending deliveries before finished ones.
  const waiting =
    useResponse<{ deliveries: Delivery[] }>(getListPath('', 50), 'deliveries').value?.deliveries.filter((delivery) => !delivery.ended) ?? []
  const deadLetters = (failed.value?.deliveries ?? []).filter((delivery) => delivery['dead-letter'] !== undefined)
  const failedReceipts = (failed.value?.deliveries ?? []).filter(isReceipt)
  // Other members have a copy of the delivery history of a member that is down, but not of its dead letters. Its failed deliveries can
  // therefore be listed, but not sent again.
  const failedOnDownMembers = failed.value?.missing?.length
    ? failed.value.deliveries.filter((delivery) => !deadLetters.includes(delivery) && !isReceipt(delivery))
    : []
  const detailsPane = useRef<HTMLElement>(null)
  // On a phone, the details are below the lists.
  const onSelect = (delivery: Delivery) => {
    navigate(withQuery({ one: getDeliveryKey(delivery) }), { replace: true })
    if (!wideScreenQuery.matches) detailsPane.current?.scrollIntoView()
  }
  // These are the IDs of the dead letters whose checkbox the user has changed from its default.
  const [toggledIds, setToggledIds] = useState<ReadonlySet<number>>(new Set())
  const [runAction, error] = useAction()
  // By default, the latest dead letter of each alert is marked, which is the first in the list. Sending it discards the older ones.
  const findLatestDeadLetter = (delivery: Delivery) =>
    deadLetters.find((other) => other.topic === delivery.topic && other.handler === delivery.handler && other.event === delivery.event) ??
    delivery
  const marked = new Set(
    deadLetters
      .filter((delivery) => (findLatestDeadLetter(delivery) === delivery) !== toggledIds.has(getDeadLetterId(delivery)))
      .map(getDeadLetterId)
  )
  const onToggleMark = (id: number) => {
    const next = new Set(toggledIds)
    if (!next.delete(id)) next.add(id)
    setToggledIds(next)
  }
  const fedTopics = useFedTopics()
  const allHandlers = handlers.value?.handlers ?? []

  const editedHandler = allHandlers.find((handler) => handler.topic === query.get('topic') && handler.handler === query.get('handler'))
  const newTopic = query.get('new') || ANY_TOPIC
  const closeDialog = () => navigate(withQuery({ new: '', topic: '', handler: '' }), { replace: true })
  const queuedCount = allHandlers.reduce((sum, handler) => sum + (handler.waiting ?? 0), 0)
  const rows = [...waiting, ...(failed.value?.deliveries ?? []), ...(sent.value?.deliveries ?? [])]
  // The query parameter `one` holds the key of the selected notification.
  const selected =
    rows.find((delivery) => getDeliveryKey(delivery) === query.get('one')) ??
    deadLetters[0] ??
    failedOnDownMembers[0] ??
    sent.value?.deliveries[0]
  useTitle('Notifications')
  const resendMarked = async () => {
    const outdated = deadLetters.filter(
      (delivery) =>
        !marked.has(getDeadLetterId(delivery)) &&
        !toggledIds.has(getDeadLetterId(delivery)) &&
        marked.has(getDeadLetterId(findLatestDeadLetter(delivery)))
    )
    let sent = 0
    for (const id of marked) sent += (await request('POST', `/alerts/dead-letters/${id}/replay`).catch(ignoreNotFound)) ? 0 : 1
    for (const delivery of outdated) await deleteResource(`/alerts/dead-letters/${getDeadLetterId(delivery)}`)
    showMessage(
      `${pluralize(sent, 'notification')} sent again.${sent < marked.size ? ' The others were already sent or removed.' : ''}` +
        (outdated.length ? ` ${pluralize(outdated.length, 'outdated one')} removed.` : '')
    )
  }
  const discardMarked = async () => {
    if (!(await confirmAction(`Discard ${pluralize(marked.size, 'notification')}`, 'They are deleted and will not be sent.'))) return
    for (const id of marked) await deleteResource(`/alerts/dead-letters/${id}`)
    showMessage(`${pluralize(marked.size, 'notification')} discarded.`)
  }
  return (
    <main>
      <ResponseStatus response={{ ...handlers, value: failed.value }} />
      <div class="screen-header">
        <h1>{handlers.value ? formatHeadline(allHandlers, fedTopics, handlers.value['dead-letters']) : 'Notifications'}</h1>
        {allHandlers.some((handler) => handler.topic && !getTaskOfTopic(handler.topic)) && (
          <Button label="Who would be notified?" onClick={() => navigate(withQuery({ route: 'yes' }), { replace: true })} />
        )}
        {mayChange() && handlers.value && (
          <Button
            primary={!allHandlers.length}
            label="New handler…"
            onClick={() => navigate(withQuery({ new: ANY_TOPIC }), { replace: true })}
          />
        )}
      </div>
      {handlers.value && !allHandlers.length && (
        <EmptyState icon="Notifications">
          A handler sends the alerts of a topic to a webhook, a chat, a mailbox or a pager. A <a href="/oncall">schedule</a> notifies the
          people who are on call, one after the other.
        </EmptyState>
      )}
      <Hints kind="handler" />
      {query.has('route') && <RouteDialog onClose={() => navigate(withQuery({ route: '' }), { replace: true })} />}
      {mayChange() && query.has('new') && <HandlerDialog topic={newTopic === ANY_TOPIC ? undefined : newTopic} onClose={closeDialog} />}
      {mayChange() && editedHandler && (
        <HandlerDialog key={getHandlerSettingsUrl(editedHandler)} existing={editedHandler} onClose={closeDialog} />
      )}
      {allHandlers.length > 0 && !event && <HandlerTable handlers={allHandlers} fedTopics={fedTopics} />}
      <div class={selected ? 'split' : ''}>
        <section class="pane" aria-label="Notifications">
          {event && (
            <p class="padded muted">
              Showing the notifications of <bdi>{formatAlertId(event)}</bdi>. <a href="/notifications">Show all</a>
            </p>
          )}
          {waiting.length > 0 && (
            <Section title="Pending" count={event ? waiting.length : Math.max(queuedCount, waiting.length)}>
              <DeliveryTable rows={waiting} selected={selected} onSelect={onSelect} />
            </Section>
          )}
          {deadLetters.length > 0 && (
            <>
              <div class="screen-header">
                <h2>Dead letters</h2>
                {mayChange() && (
                  <>
                    <Button
                      primary
                      shortcut="r"
                      label={`Send ${marked.size} again`}
                      disabled={!marked.size}
                      onClick={() => runAction(resendMarked)}
                    />
                    <Button label="Discard…" disabled={!marked.size} onClick={() => runAction(discardMarked)} />
                  </>
                )}
              </div>
              <ErrorBanner error={error} title="Not sent." />
              {(handlers.value?.['dead-letters'] ?? 0) > deadLetters.length && (
                <p class="padded muted">These are the latest {deadLetters.length}.</p>
              )}
              <DeliveryTable
                rows={deadLetters}
                selected={selected}
                onSelect={onSelect}
                {...(mayChange() ? { marked, onToggleMark } : {})}
              />
            </>
          )}
          {failedOnDownMembers.length > 0 && (
            <Section title="Failed" count={failedOnDownMembers.length}>
              <DeliveryTable rows={failedOnDownMembers} selected={selected} onSelect={onSelect} />
            </Section>
          )}
          {failedReceipts.length > 0 && (
            <Section title="Calls and SMS that reached nobody" count={failedReceipts.length}>
              <DeliveryTable rows={failedReceipts} selected={selected} onSelect={onSelect} />
            </Section>
          )}
          <ErrorBanner error={sent.error} />
          {sent.value && (allHandlers.length > 0 || sent.value.total > 0) && (
            <Section title="Delivered" count={sent.value.total}>
              <DeliveryTable rows={sent.value.deliveries} selected={selected} onSelect={onSelect} />
            </Section>
          )}
        </section>
        <section ref={detailsPane} class="pane" aria-label="One notification">
          {selected && <DeliveryDetails key={getDeliveryKey(selected)} delivery={selected} />}
        </section>
      </div>
    </main>
  )
}
