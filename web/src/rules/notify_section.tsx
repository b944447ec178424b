/* Who is notified of the alerts of a rule. */
import { useEffect, useRef, useState } from 'preact/hooks'
import { mayChange, useAnswer } from '../api/client'
import type { Handler, OnCallAnswer } from '../api/types'
import { list, some } from '../cluster/member_names'
import { Button } from '../components/button'
import { type Finding, useWarnings, Warning } from '../components/validation'
import { HandlerDialog, useTopicHandlers } from '../handlers/handler_dialog'
import { useKinds } from '../handlers/option_fields'
import { TestDialog } from '../handlers/test_dialog'
import { type Choice, Pick } from './forms/combo_field'
import { type Entries, listOf, wrongWithName } from './forms/forms'
import type { Checked, Rule } from './values/rule_values'

const SCHEDULE = 'onCall:' // before its name, in the list that also has the topics

const namesOf = (all: Handler[], topic: string): string[] => all.filter((h) => h.topic === topic).map((h) => h.handler)

/* The topic of an alert node that notifies nobody, "" if it has none. Nothing: all have a handler, or it is not known yet. */
export function useUnheard(checked: Checked | undefined): string | undefined {
  const handlers = useTopicHandlers()
  return handlers && checked?.alerts?.find((a) => !a.handlers && !namesOf(handlers, a.topic).length)?.topic
}

/* Mistakes between the rule and the other definitions. The editor shows those of the script, and Unheard a topic without handlers.
 * The form of a new rule is grouped by the tags that handlers match; each is added once, so that the user can remove it. */
export function useRuleWarnings(
  id: string,
  rule: Rule | undefined,
  newForm?: { entries: Entries; set: (entries: Entries) => void }
): Finding[] {
  const handlers = useTopicHandlers()?.map((h) => [h.topic, h.handler])
  const found = useWarnings(rule && { tasks: { [id]: { script: rule.script, vars: rule.vars } } }, handlers)
  const added = useRef<string[]>([])
  useEffect(() => {
    const tags = found.flatMap((f) => f.tag ?? []).filter((tag) => !added.current.includes(tag) && !wrongWithName(tag))
    if (!newForm || !tags.length) return
    added.current.push(...tags)
    newForm.set({ ...newForm.entries, tags: [...new Set([...listOf(newForm.entries.tags), ...tags])].join(', ') })
  }, [found])
  return found.filter((f) => f.check !== 'script' && f.check !== 'no-handler')
}

export function Unheard({ topic }: { topic: string }) {
  return (
    <Warning>
      <span>
        <b>Nobody would be notified:</b>{' '}
        {topic ? `the topic ${topic} has no handler.` : 'an alert of the script has no topic and no handler.'}
      </span>
    </Warning>
  )
}

/* `form`: the receiver can be chosen. Else it stands in the script. */
export function Notify({ checked, form }: { checked: Checked | undefined; form?: { entries: Entries; set: (entries: Entries) => void } }) {
  const handlers = useTopicHandlers() ?? []
  const schedules = useAnswer<OnCallAnswer>('/oncall').value?.schedules ?? []
  const kinds = useKinds()
  const unheard = useUnheard(checked)
  const [adds, setAdds] = useState(false)
  const [tests, setTests] = useState(false)
  const { to, topic: name = '' } = form?.entries ?? {}
  const topics = form ? (to === 'topic' ? [name] : []) : (checked?.alerts ?? []).map((a) => a.topic).filter(Boolean)
  const own = handlers.filter((h) => topics.includes(h.topic))
  const testable = own.filter((h) => kinds?.find((k) => k.kind === h.kind)?.testable)
  const choices: Choice[] = [
    ...[...new Set([...handlers.map((h) => h.topic), ...topics])].map(
      (t): Choice => [t, `${some(namesOf(handlers, t)) || 'nobody'} (topic ${t})`]
    ),
    ...schedules.map((s): Choice => [SCHEDULE + s.id, `who is on call (schedule ${s.id})`])
  ]
  const choose = (value: string) =>
    form?.set({ ...form.entries, to: value.startsWith(SCHEDULE) ? 'onCall' : 'topic', topic: value.replace(SCHEDULE, '') })
  if (!form && !topics.length) return unheard === undefined ? null : <Unheard topic={unheard} />
  return (
    <>
      <div class="part notify">
        {form ? (
          <Pick
            name="notify"
            label="Notify"
            value={to === 'topic' ? name : SCHEDULE + name}
            choices={choices}
            wrongWith={wrongWithName}
            set={choose}
          />
        ) : (
          <p>
            <b>Notify</b> {some(own.map((h) => h.handler)) || 'no handler'} of the topic {list([...new Set(topics)])}
          </p>
        )}
        {mayChange() && (
          <div class="g">
            <Button label="New handler…" act={() => setAdds(true)} />
            {testable.length > 0 && <Button label="Send a test message…" act={() => setTests(true)} />}
            {form && !schedules.length && <a href="/oncall">New schedule</a>}
          </div>
        )}
      </div>
      {tests && <TestDialog handlers={testable} close={() => setTests(false)} />}
      {unheard !== undefined && <Unheard topic={unheard} />}
      {adds && <HandlerDialog topic={unheard || (form ? undefined : topics[0])} saved={choose} close={() => setAdds(false)} />}
    </>
  )
}
