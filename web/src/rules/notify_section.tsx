/* The section of the rule editor that shows and chooses who is notified, and warns if nobody would be. */

import { useEffect, useRef, useState } from 'preact/hooks'
import { mayChange } from '../api/session'
import type { Handler, OnCallOverview } from '../api/types'
import { useResponse } from '../api/use_response'
import { Button } from '../components/button'
import type { Choice } from '../components/form'
import { type Finding, useWarnings, Warning } from '../components/validation'
import { HandlerDialog, useTopicHandlers } from '../handlers/handler_dialog'
import { useHandlerKinds } from '../handlers/option_fields'
import { TestDialog } from '../handlers/test_dialog'
import { formatList, formatShortList } from '../lib/format'
import { ComboField } from './forms/combo_field'
import { splitList, validateName } from './forms/entries'
import type { FormEntries } from './forms/forms'
import type { CheckedScript, Rule } from './values/rule_values'

const SCHEDULE_PREFIX = 'onCall:' // This distinguishes schedules from topics in the list of choices.

const listHandlerNames = (all: Handler[], topic: string): string[] =>
  all.filter((handler) => handler.topic === topic).map((handler) => handler.handler)

/* Returns the topic of an alert node that notifies nobody, or '' if that node has no topic. Returns undefined if all nodes have a
 * handler, and while the handlers load. */
export function useUnhandledTopic(checked: CheckedScript | undefined): string | undefined {
  const handlers = useTopicHandlers()
  return handlers && checked?.alerts?.find((a) => !a.handlers && !listHandlerNames(handlers, a.topic).length)?.topic
}

/* Has the server check the unsaved rule against the saved definitions, such as handlers, and returns the warnings that the editor and
 * NoHandlerWarning do not show. A handler may select events by a tag that the rule's alerts lack. For a new rule, this hook adds such a tag
 * to the form's `routingTags`, so that the rule groups its data by it. Each tag is added only once, so that the user can remove it. */
export function useWarningsAndAddRoutingTags(
  id: string,
  rule: Rule | undefined,
  newForm?: { entries: FormEntries; onChange: (entries: FormEntries) => void }
): Finding[] {
  const handlers = useTopicHandlers()?.map((handler) => [handler.topic, handler.handler])
  const findings = useWarnings(rule && { tasks: { [id]: { script: rule.script, vars: rule.vars } } }, handlers)
  const addedTags = useRef<string[]>([])
  useEffect(() => {
    const tags = findings.flatMap((finding) => finding.tag ?? []).filter((tag) => !addedTags.current.includes(tag) && !validateName(tag))
    if (!newForm || !tags.length) return
    addedTags.current.push(...tags)
    newForm.onChange({ ...newForm.entries, routingTags: [...new Set([...splitList(newForm.entries.routingTags), ...tags])].join(', ') })
  }, [findings])
  return findings.filter((finding) => finding.check !== 'script' && finding.check !== 'no-handler')
}

export function NoHandlerWarning({ topic }: { topic: string }) {
  return (
    <Warning>
      <span>
        <b>Nobody would be notified:</b>{' '}
        {topic ? `the topic ${topic} has no handler.` : 'an alert of the script has no topic and no handler.'}
      </span>
    </Warning>
  )
}

/* With `form`, the user can choose the receiver. Otherwise the section shows the one that the script names. */
export function NotifySection({
  checked,
  form
}: {
  checked: CheckedScript | undefined
  form?: { entries: FormEntries; onChange: (entries: FormEntries) => void }
}) {
  const handlers = useTopicHandlers() ?? []
  const schedules = useResponse<OnCallOverview>('/oncall').value?.schedules ?? []
  const kinds = useHandlerKinds()
  const unhandledTopic = useUnhandledTopic(checked)
  const [isAdding, setAdding] = useState(false)
  const [isTesting, setTesting] = useState(false)
  const { to, topic: name = '' } = form?.entries ?? {}
  const topics = form ? (to === 'topic' ? [name] : []) : (checked?.alerts ?? []).map((a) => a.topic).filter(Boolean)
  const ruleHandlers = handlers.filter((handler) => topics.includes(handler.topic))
  const testable = ruleHandlers.filter((handler) => kinds?.find((kind) => kind.kind === handler.kind)?.testable)
  const choices: Choice[] = [
    ...[...new Set([...handlers.map((handler) => handler.topic), ...topics])].map(
      (t): Choice => [t, `${formatShortList(listHandlerNames(handlers, t)) || 'nobody'} (topic ${t})`]
    ),
    ...schedules.map((schedule): Choice => [SCHEDULE_PREFIX + schedule.id, `who is on call (schedule ${schedule.id})`])
  ]
  const chooseReceiver = (value: string) =>
    form?.onChange({
      ...form.entries,
      to: value.startsWith(SCHEDULE_PREFIX) ? 'onCall' : 'topic',
      topic: value.replace(SCHEDULE_PREFIX, '')
    })
  if (!form && !topics.length) return unhandledTopic === undefined ? null : <NoHandlerWarning topic={unhandledTopic} />
  return (
    <>
      <div class="section notify">
        {form ? (
          <ComboField
            name="notify"
            label="Notify"
            value={to === 'topic' ? name : SCHEDULE_PREFIX + name}
            choices={choices}
            validate={validateName}
            onChange={chooseReceiver}
          />
        ) : (
          <p>
            <b>Notify</b> {formatShortList(ruleHandlers.map((handler) => handler.handler)) || 'no handler'} of the topic{' '}
            {formatList([...new Set(topics)])}
          </p>
        )}
        {mayChange() && (
          <div class="group">
            <Button label="New handler…" onClick={() => setAdding(true)} />
            {testable.length > 0 && <Button label="Send a test message…" onClick={() => setTesting(true)} />}
            {form && !schedules.length && <a href="/oncall">New schedule</a>}
          </div>
        )}
      </div>
      {isTesting && <TestDialog handlers={testable} onClose={() => setTesting(false)} />}
      {unhandledTopic !== undefined && <NoHandlerWarning topic={unhandledTopic} />}
      {isAdding && (
        <HandlerDialog
          topic={unhandledTopic || (form ? undefined : topics[0])}
          onCreated={chooseReceiver}
          onClose={() => setAdding(false)}
        />
      )}
    </>
  )
}
