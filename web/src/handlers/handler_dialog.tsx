/* The dialog in which a handler is made, changed, tested and deleted. */
import { useState } from 'preact/hooks'
import { call, drop, useAnswer } from '../api/client'
import type { Handler, Responses, Schemas } from '../api/types'
import { Button, say, useAction } from '../components/button'
import { FormDialog, TextField, useStored } from '../components/form'
import { confirm } from '../components/prompt'
import { useWarnings, validate, Warnings } from '../components/validation'
import { path } from '../lib/router'
import { useChatSettings } from './chat_settings'
import { useConditions } from './conditions'
import { useDestination } from './destination'
import { useKinds, WEBHOOK } from './option_fields'
import { findUnusedName, type Options } from './options'
import { nameProduct } from './products'
import { type Named, taskOfTopic } from './receivers'
import { changeReceivers } from './service_settings'

/* Those of named topics. Nothing: they are not known yet. */
export const useTopicHandlers = (): Handler[] | undefined =>
  useAnswer<Responses['listAllHandlers']>('/alerts/handlers', 'handlers deliveries').value?.handlers.filter(
    (h) => h.topic && !taskOfTopic(h.topic)
  )

/* Throws with the reason if the message is not accepted. */
export async function sendTest({ topic, handler }: Named): Promise<void> {
  const answer = await call<Responses['testHandler']>('POST', `/alerts/test${path(topic, handler)}`, {})
  if (!answer.success) throw new Error(`${handler} did not accept the test message: ${answer.message}`)
}

const addressOf = ({ topic, handler }: Named): string => path('alerts', 'topics', topic, 'handlers', handler)

export function HandlerDialog({
  of,
  topic: wantedTopic,
  saved,
  close
}: {
  of?: (Named & { kind: string }) | undefined // without it the handler is new
  topic?: string | undefined // of a new one; without it, it gets a topic of its own
  saved?: (topic: string) => void
  close: () => void
}) {
  const usedNames = useTopicHandlers()?.flatMap((h) => [h.handler, h.topic]) ?? []
  const [made, setMade] = useState<Named>() // a new one whose test has failed is changed from then on
  const [names, setNames] = useState<Partial<Named>>({})
  const [act, error] = useAction()
  const task = of && taskOfTopic(of.topic)
  const stored = useStored<Schemas['Handler']>(of && !task ? addressOf(of) : '')
  const destination = useDestination(useKinds(), of?.kind ?? WEBHOOK, task ? undefined : (stored.value?.options ?? {}), of)
  const conditions = useConditions({ ...stored.value }, 'handler')
  const { kind = WEBHOOK, testable, service } = destination.kind ?? {}
  const chat = useChatSettings(kind, of && { ...stored.value })
  const changes = { ...conditions.changes, ...chat.changes }
  const exists = of ?? made
  const shownName = exists?.handler ?? names.handler ?? findUnusedName(kind === WEBHOOK ? 'webhook' : kind, usedNames)
  const shownTopic = exists?.topic ?? names.topic ?? wantedTopic ?? shownName
  const [topic, handler] = [shownTopic.trim(), shownName.trim()]
  const isRead = !of || !!task || !!stored.value
  const canSave = isRead && destination.isLoaded

  const propose = () => ({
    handlers: { [`${topic}/${handler}`]: { ...stored.value, topic, id: handler, kind, ...changes, options: destination.readOptions() } },
    configures: [service?.section ?? ''] // The dialog saves the service too.
  })
  const proposeTyped = () => {
    try {
      return task || !canSave ? undefined : propose()
    } catch {
      return undefined // Saving says which field cannot be read.
    }
  }
  const warnings = useWarnings(proposeTyped())

  const saveOwn = async (options: Options) => {
    // A patch keeps the keys for which the form has no field.
    const patch = Object.entries({ options, ...changes }).map(([name, value]) => ({ op: 'add', path: `/${name}`, value: value ?? null }))
    if (exists) return task || call('PATCH', addressOf(exists), patch)
    await call('POST', path('alerts', 'topics', topic, 'handlers'), { id: handler, kind, ...changes, options })
    saved?.(topic)
    return setMade({ topic, handler })
  }
  const save = async (test: boolean) => {
    const refusal = !task && (await validate(propose())).find((f) => f.severity === 'error')
    if (refusal) throw new Error(refusal.message)
    await destination.save(handler, saveOwn)
    if (test) await sendTest({ topic, handler })
    say(`${handler} is saved${test ? ', and accepted a test message' : ''}.`)
    close()
  }
  const remove = async () => {
    if (!(await confirm(`Delete ${handler}`, `It is no longer notified of the alerts of the topic ${topic}.`))) return
    await changeReceivers(() => drop(addressOf({ topic, handler })))
    say(`${handler} is deleted.`)
    close()
  }
  return (
    <FormDialog
      title={exists ? `Settings of ${handler}` : 'New handler'}
      isReady={isRead && destination.wasLoaded}
      submit={() => act(() => save(!of && !!testable))}
      close={close}
      error={error ?? stored.error}
      end={
        <>
          <Warnings of={warnings} />
          <div class="acts">
            <button class="b main" type="submit" disabled={!canSave}>
              {!of && testable ? 'Save and send a test message' : 'Save'}
            </button>
            {testable && (
              <Button label={of ? 'Save and send a test message' : 'Only save'} disabled={!canSave} act={() => act(() => save(!!of))} />
            )}
            {exists && !task && <Button label="Delete…" disabled={!canSave} act={() => act(remove)} />}
            <Button label={made ? 'Close' : 'Cancel'} act={close} />
          </div>
        </>
      }
    >
      {exists ? (
        <p class="muted">
          {nameProduct(kind)}, {task ? <a href={path('tasks', task)}>in the script of {task}</a> : `of the topic ${topic}`}
        </p>
      ) : (
        destination.kindField
      )}
      {destination.fields}
      {!exists && (
        <div class="pair">
          <TextField name="id" label="Name" required value={shownName} set={(text) => setNames({ ...names, handler: text })} />
          <TextField
            name="topic"
            label="Topic"
            about="It gets the alerts of all rules with this topic."
            required
            value={shownTopic}
            set={(text) => setNames({ ...names, topic: text })}
          />
        </div>
      )}
      {!task && conditions.fields}
      {!task && chat.fields}
    </FormDialog>
  )
}
