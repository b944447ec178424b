/* The dialog in which a handler is created, changed, tested and deleted. */

import { useState } from 'preact/hooks'
import { ignoreNotFound, request } from '../api/client'
import type { Handler, Responses, Schemas } from '../api/types'
import { useResponse } from '../api/use_response'
import { FormDialog, TextField } from '../components/form'
import { confirmAction } from '../components/prompt'
import { showMessage } from '../components/toast'
import { assertValid, useWarnings, Warnings } from '../components/validation'
import { buildPath } from '../lib/router'
import { useChatSettings } from './chat_settings'
import { useConditions } from './conditions'
import { useDestination } from './destination'
import { useHandlerKinds, WEBHOOK } from './option_fields'
import { findUnusedName, type Options } from './options'
import { confirmPageEffects, describeLostPages } from './page_effects'
import { getProductName } from './products'
import { getTaskOfTopic, type ReceiverId } from './receivers'
import { changeReceiversAndCleanUp } from './service_settings'
import { SourceNotice, useStoredDefinition } from './stored_definition'
import { TopicAdvice, TopicField } from './topic_field'
import { useFedTopics } from './topic_sources'

const DEFAULT_TOPIC = 'ops' // The forms of rules begin with this topic too.
const SAVE_AND_TEST = 'Save and send a test message'

/* Returns the handlers of named topics, without those that scripts define. Returns undefined while they load. */
export const useTopicHandlers = (): Handler[] | undefined =>
  useResponse<Responses['listAllHandlers']>('/alerts/handlers', 'handlers deliveries').value?.handlers.filter(
    (handler) => handler.topic && !getTaskOfTopic(handler.topic)
  )

/* Sends a test message through a handler. Throws an error with the reason if the message is not accepted. */
export async function sendTest({ topic, handler }: ReceiverId): Promise<void> {
  const response = await request<Responses['testHandler']>('POST', `/alerts/test${buildPath(topic, handler)}`, {})
  if (!response.success) throw new Error(`${handler} did not accept the test message: ${response.message}`)
}

const getHandlerPath = ({ topic, handler }: ReceiverId): string => buildPath('alerts', 'topics', topic, 'handlers', handler)

export function HandlerDialog({
  existing,
  topic: initialTopic,
  isForRule,
  onCreated,
  onClose
}: {
  existing?: (ReceiverId & { kind: string }) | undefined // Without it, the dialog creates a handler.
  topic?: string | undefined // This is the topic of a new handler. By default, it is the one that most rules use.
  isForRule?: boolean // An unsaved rule will use the topic, which by default is named after the handler.
  onCreated?: (topic: string) => void
  onClose: () => void
}) {
  const usedNames = useTopicHandlers()?.flatMap((handler) => [handler.handler, handler.topic]) ?? []
  const fedTopics = useFedTopics()
  const [created, setCreated] = useState<ReceiverId>() // If the test of a new handler fails, saving again updates that handler.
  const [enteredNames, setEnteredNames] = useState<Partial<ReceiverId>>({})
  const task = existing && getTaskOfTopic(existing.topic)
  const storedId = existing && !task ? `${existing.topic}/${existing.handler}` : ''
  const storedHandler = useStoredDefinition<Schemas['Handler']>('handlers', storedId, existing ? getHandlerPath(existing) : '')
  const destination = useDestination(
    useHandlerKinds(),
    existing?.kind ?? WEBHOOK,
    task ? undefined : (storedHandler.value?.options ?? {}),
    existing
  )
  const conditions = useConditions({ ...storedHandler.value }, 'handler')
  const { kind = WEBHOOK, testable, service } = destination.kind ?? {}
  const chat = useChatSettings(kind, existing && { ...storedHandler.value })
  const changes = { ...conditions.changes, ...chat.changes }
  const savedHandler = existing ?? created
  const shownName = savedHandler?.handler ?? enteredNames.handler ?? findUnusedName(kind === WEBHOOK ? 'webhook' : kind, usedNames)
  const shownTopic =
    savedHandler?.topic ?? enteredNames.topic ?? initialTopic ?? (isForRule ? shownName : (fedTopics?.[0]?.topic ?? DEFAULT_TOPIC))
  const setTopic = (text: string) => setEnteredNames({ ...enteredNames, topic: text })
  const [topic, handler] = [shownTopic.trim(), shownName.trim()]
  const isDefinitionLoaded = !existing || !!task || !!storedHandler.value
  const canSave = isDefinitionLoaded && destination.isLoaded

  const buildProposal = () => ({
    handlers: {
      [`${topic}/${handler}`]: { ...storedHandler.value, topic, id: handler, kind, ...changes, options: destination.readOptions() }
    },
    configures: destination.mayChangeConfig ? [service?.section ?? ''] : [] // The dialog then saves the service too.
  })
  const tryBuildProposal = () => {
    try {
      return task || !canSave ? undefined : buildProposal()
    } catch {
      return undefined // Saving says which field cannot be read.
    }
  }
  const warnings = useWarnings(tryBuildProposal())

  const saveHandler = async (options: Options) => {
    // A patch keeps the keys for which the form has no field.
    const patch = Object.entries({ options, ...changes }).map(([name, value]) => ({ op: 'add', path: `/${name}`, value: value ?? null }))
    if (savedHandler) return task || storedHandler.change('PATCH', getHandlerPath(savedHandler), patch)
    await request('POST', buildPath('alerts', 'topics', topic, 'handlers'), { id: handler, kind, ...changes, options })
    onCreated?.(topic)
    return setCreated({ topic, handler })
  }
  const save = async ({ shouldSendTest }: { shouldSendTest: boolean }) => {
    destination.assertAddress()
    const findings = task ? [] : await assertValid(buildProposal())
    if (!savedHandler && !destination.mayChangeConfig && findings.some(({ check }) => check === 'disabled'))
      throw new Error(`${getProductName(kind)} is not set up on this server. Ask an admin for that, or for the permission config_api.`)
    await storedHandler.assertUnchanged()
    if (!task && !(await confirmPageEffects(buildProposal()))) return
    await destination.save(handler, saveHandler)
    if (shouldSendTest) await sendTest({ topic, handler })
    showMessage(`${handler} is saved${shouldSendTest ? ', and accepted a test message' : ''}.`)
    onClose()
  }
  const remove = async () => {
    const lost = await describeLostPages({ handlers: { [`${topic}/${handler}`]: null } })
    if (!(await confirmAction(`Delete ${handler}`, `It is no longer notified of the alerts of the topic ${topic}.${lost}`))) return
    await changeReceiversAndCleanUp(() => storedHandler.change('DELETE', getHandlerPath({ topic, handler })).catch(ignoreNotFound))
    showMessage(`${handler} is deleted.`)
    onClose()
  }
  return (
    <FormDialog
      title={savedHandler ? `Settings of ${handler}` : 'New handler'}
      isReady={isDefinitionLoaded && destination.wasLoaded}
      onSubmit={() => save({ shouldSendTest: !existing && !!testable })}
      onClose={onClose}
      loadError={storedHandler.error}
      canSubmit={canSave}
      submitLabel={!existing && testable ? SAVE_AND_TEST : 'Save'}
      otherActions={{
        [existing ? SAVE_AND_TEST : 'Only save']: canSave && testable && (() => save({ shouldSendTest: !!existing })),
        'Delete…': savedHandler && !task && remove
      }}
      closeLabel={created ? 'Close' : 'Cancel'}
    >
      <SourceNotice folder="handlers" id={storedId} />
      {savedHandler ? (
        <p class="muted">
          {getProductName(kind)}, {task ? <a href={buildPath('rules', task)}>in the script of {task}</a> : `of the topic ${topic}`}
        </p>
      ) : (
        destination.kindField
      )}
      {destination.fields}
      {!savedHandler && (
        <div class="field-row">
          <TextField
            name="id"
            label="Name"
            required
            value={shownName}
            onChange={(text) => setEnteredNames({ ...enteredNames, handler: text })}
          />
          <TopicField value={shownTopic} fedTopics={isForRule && !fedTopics?.length ? undefined : fedTopics} onChange={setTopic} />
        </div>
      )}
      {!task && !isForRule && fedTopics && (
        <TopicAdvice topic={topic} fedTopics={fedTopics} onChoose={savedHandler ? undefined : setTopic} />
      )}
      {!task && conditions.fields}
      {!task && chat.fields}
      <Warnings findings={warnings} />
    </FormDialog>
  )
}
