/* The dialog in which a handler is made, changed, tested and deleted. */
import { useState } from 'preact/hooks'
import { confirm, Dialog } from '../ask'
import { useWarnings, validate, Warnings } from '../findings'
import { Button, Refusal, say, useAction } from '../parts'
import { path } from '../route'
import { call, drop, useAnswer } from '../server'
import type { Handler, Responses, Schemas } from '../types'
import { KindField, Labelled, OptionFields, useKinds, WEBHOOK } from './fields'
import { changesOf, type Options, type Typed, usualOptions } from './options'
import { useService } from './service'

export interface Named {
  topic: string
  handler: string
}

/* The task in whose script the handlers of this topic stand. */
export const taskOfTopic = (topic: string): string | undefined => /^main:(.+):/.exec(topic)?.[1]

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

function unusedName(wanted: string, all: Handler[]): string {
  let name = wanted
  for (let n = 2; all.some((h) => h.handler === name || h.topic === name); n++) name = `${wanted}-${n}`
  return name
}

function readJson(text: string): Options {
  try {
    const value = JSON.parse(text || '{}')
    if (value instanceof Object && !Array.isArray(value)) return value
  } catch {
    // The message below says what is expected.
  }
  throw new Error('Further options must be a JSON object.')
}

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
  const kinds = useKinds()
  const others = useTopicHandlers() ?? []
  const [made, setMade] = useState<Named>() // a new one whose test has failed is changed from then on
  const [kindName, setKind] = useState(of?.kind ?? WEBHOOK)
  const [texts, setTexts] = useState<{ id?: string; topic?: string; match?: string; more?: string }>({})
  const [typed, setTyped] = useState<Typed>({})
  const [flags, setFlags] = useState<{ fallback?: boolean; 'always-end'?: boolean }>({})
  const [act, error] = useAction()
  const task = of && taskOfTopic(of.topic)
  const answer = useAnswer<Schemas['Handler']>(of && !task ? addressOf(of) : '', 'handlers')
  const stored = answer.value?.options ?? {}
  const kind = kinds?.find((k) => k.kind === kindName)
  const service = useService(kind, { ...stored, ...typed }, !of)
  const exists = of ?? made
  const handler = exists?.handler ?? texts.id ?? unusedName(kindName === WEBHOOK ? 'webhook' : kindName, others)
  const topic = exists?.topic ?? texts.topic ?? wantedTopic ?? handler
  const match = texts.match ?? answer.value?.match ?? ''
  const isListed = ([name]: [string, unknown]) => !!kind?.options.some((o) => o.name === name)
  const unlisted = Object.entries(stored).filter((e) => !isListed(e))
  const more = texts.more ?? (unlisted.length ? JSON.stringify(Object.fromEntries(unlisted)) : '')
  const settings = { match, ...(!of && match ? { 'always-end': true } : {}), ...flags }
  const propose = (options: Options) => ({
    handlers: { [`${topic}/${handler}`]: { ...answer.value, topic, id: handler, kind: kindName, ...settings, options } },
    configures: [kind?.service?.section ?? ''] // The dialog saves the service too.
  })
  const readOptions = (): Options => ({
    ...Object.fromEntries(Object.entries(stored).filter(isListed)),
    ...readJson(more),
    ...changesOf(kind?.options ?? [], typed)
  })
  const proposeTyped = () => {
    try {
      return task ? undefined : propose(readOptions())
    } catch {
      return undefined // Saving says which field cannot be read.
    }
  }
  const warnings = useWarnings(proposeTyped())

  const saveOwn = async (options: Options) => {
    const refusal = (await validate(propose(options))).find((f) => f.severity === 'error')
    if (refusal) throw new Error(refusal.message)
    const changes = Object.entries({ options, ...settings }).map(([name, value]) => ({ op: 'add', path: `/${name}`, value }))
    if (exists) return call('PATCH', addressOf(exists), changes)
    await call('POST', path('alerts', 'topics', topic, 'handlers'), { id: handler, kind: kindName, ...settings, options })
    saved?.(topic)
    return setMade({ topic, handler })
  }
  const save = async (test: boolean) => {
    const options = readOptions()
    await service.save()
    if (!task) await saveOwn(options)
    if (test) await sendTest({ topic, handler })
    say(`${handler} is saved${test ? ', and accepted a test message' : ''}.`)
    close()
  }
  const remove = async () => {
    if (!(await confirm(`Delete ${handler}`, `It is no longer notified of the alerts of the topic ${topic}.`))) return
    await drop(addressOf({ topic, handler }))
    say(`${handler} is deleted.`)
    close()
  }
  const text = (name: keyof typeof texts, label: string, value: string, about: string) => (
    <Labelled label={label} about={about}>
      {(props) => (
        <input
          {...props}
          name={name}
          value={value}
          autocomplete="off"
          autocapitalize="off"
          onInput={(e) => setTexts({ ...texts, [name]: e.currentTarget.value })}
        />
      )}
    </Labelled>
  )
  const flag = (name: keyof typeof flags, label: string) => (
    <label>
      <input
        type="checkbox"
        name={name}
        checked={!!(settings[name] ?? answer.value?.[name])}
        onChange={(e) => setFlags({ ...flags, [name]: e.currentTarget.checked })}
      />{' '}
      {label}
    </label>
  )
  const title = exists ? `Settings of ${handler}` : 'New handler'
  const isReady = kinds && kind && (!of || task || (answer.value && !answer.old))
  return (
    <Dialog label={title} close={close} wide>
      <form
        class="pad settings"
        onSubmit={(e) => {
          e.preventDefault()
          act(() => save(!of && !!kind?.testable))
        }}
      >
        <h2 class="big">{title}</h2>
        {exists && (
          <p class="muted">
            {kindName}, {task ? <a href={path('tasks', task)}>in the script of {task}</a> : `of the topic ${topic}`}
          </p>
        )}
        <Refusal error={answer.error} />
        {isReady && !exists && (
          <KindField
            kinds={kinds}
            kind={kind}
            set={(name) => {
              setKind(name)
              setTyped({})
            }}
          />
        )}
        {isReady && !task && (
          <OptionFields
            all={kind.options}
            usual={usualOptions(kind.options, [kind.service?.['named-by']], stored)}
            stored={stored}
            typed={typed}
            set={setTyped}
          >
            {text('match', 'Only alerts that match', match, 'For example: level() == CRITICAL')}
            {match && flag('always-end', 'Also their recoveries')}
            {flag('fallback', 'Only alerts that no other handler of the topic matches')}
            {(kind['more-options'] || unlisted.length > 0) && text('more', 'Further options', more, 'A JSON object, as in a handler file.')}
          </OptionFields>
        )}
        {isReady && service.fields}
        {isReady && !exists && (
          <div class="pair">
            {text('id', 'Name', handler, '')}
            {text('topic', 'Topic', topic, 'It is notified of all rules with this topic.')}
          </div>
        )}
        <Warnings of={warnings} />
        <Refusal error={error} />
        <div class="acts">
          <button class="b main" type="submit" disabled={!isReady}>
            {!of && kind?.testable ? 'Save and send a test message' : 'Save'}
          </button>
          {kind?.testable && <Button label={of ? 'Save and send a test message' : 'Only save'} act={() => act(() => save(!!of))} />}
          {exists && !task && <Button label="Delete…" act={() => act(remove)} />}
          <Button label={made ? 'Close' : 'Cancel'} act={close} />
        </div>
      </form>
    </Dialog>
  )
}
