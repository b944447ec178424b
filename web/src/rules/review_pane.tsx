/* What changes, and why: the last step before a rule is saved. */
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { author } from '../alerts/actions/acknowledge'
import { call, me, Refused } from '../api/client'
import { Button, Refusal, say, useAction } from '../components/button'
import { type Finding, Warnings } from '../components/validation'
import { since } from '../lib/format'
import { go, path } from '../lib/router'
import { Unheard } from './notify_section'
import type { Rule, Version } from './values/rule_values'
import { Difference, merge } from './versions/diff'

export const whoOf = (v: Version): string => v.user || v.program || 'Somebody'

export const latestOf = async (id: string): Promise<Version> => {
  const all = `${path('tasks', id)}/versions`
  const [first] = (await call<{ versions: Version[] }>('GET', all)).versions
  return call('GET', `${all}/${first?.version}`)
}

/* At two members two people can save at the same moment: one of the two versions is in use, the other one is in the list. */
async function checkLatest(id: string, who: string, note: string): Promise<void> {
  const latest = await latestOf(id)
  if (latest.user === who && latest.note === note.trim()) return
  say(`${whoOf(latest)} saved ${id} at the same moment, and that version is in use. Yours is in the list of versions.`)
}

export function Reason({ note, set }: { note: string; set: (note: string) => void }) {
  const ref = useRef<HTMLInputElement>(null)
  // The user may type as soon as the field is drawn.
  useLayoutEffect(() => ref.current?.focus(), [])
  return (
    <label class="reason">
      <b>Why?</b>
      <input ref={ref} class="field" value={note} maxLength={300} onInput={(e) => set(e.currentTarget.value)} />
      <span class="muted">Others see it in the list of versions.</span>
    </label>
  )
}

export function Review({
  id,
  name,
  more,
  unheard,
  warnings,
  disabled,
  base,
  rule,
  setBase,
  setRule,
  close
}: {
  id: string // empty: the rule is new
  name: string
  more: object // of a new task
  unheard: string | undefined // the topic, if nobody would be notified
  warnings: Finding[]
  disabled: boolean
  base: Version
  rule: Rule
  setBase: (base: Version) => void
  setRule: (rule: Rule) => void
  close: () => void
}) {
  const [note, setNote] = useState('')
  const [newer, setNewer] = useState<Version>()
  const [act, error] = useAction()
  const save = async () => {
    const by = !disabled && (await author())
    if (!by) return
    const { script, vars } = rule
    if (!id) {
      const template = base['template-id']
      const what = template ? { 'template-id': template } : { script }
      await call('POST', '/tasks', { id: name.trim(), ...what, ...more, vars, note, status: 'enabled', ...by })
      say(`${name} runs.`)
      return go(path('tasks', name.trim()))
    }
    const what = base['template-id'] ? { vars } : { script, vars }
    try {
      await call('PATCH', path('tasks', id), { ...what, ...by, note, 'if-version': base.version, reload: true })
    } catch (e) {
      if (!(e instanceof Refused) || e.status !== 409) throw e
      return setNewer(await latestOf(id))
    }
    const back = { 'restore-version': base.version, reload: true, note: 'undone', ...by }
    say(`${id} is saved.`, () => call('PATCH', path('tasks', id), back))
    setTimeout(() => checkLatest(id, by.by ?? me.value?.name ?? '', note).catch(() => {}), 1500)
    go(path('tasks', id))
  }
  const continueWith = (next: Rule) => {
    if (newer) setBase(newer)
    setRule({ script: next.script, vars: next.vars })
    setNewer(undefined)
  }
  const discard = () => {
    if (newer) continueWith(newer)
    close()
  }
  const both = newer && merge(rule, base, newer)
  return (
    <section class="pane" aria-label="Review">
      {newer && (
        <div class="say bad-w" role="alert">
          <span>
            <b>
              {whoOf(newer)} saved another version {since(newer.time)} ago
            </b>
            {newer.note && `: “${newer.note}”`}. Yours is not saved.{' '}
            {both ? 'The two changes are in different lines.' : 'Both change the same lines.'}
          </span>
          {both && <Button main label="Combine both changes" act={() => continueWith(both)} />}
          <Button label="Replace it with mine" act={() => continueWith(rule)} />
          <Button label="Discard mine" act={discard} />
        </div>
      )}
      {unheard !== undefined && <Unheard topic={unheard} />}
      <Warnings of={warnings} />
      <div class="part">
        <h2>{newer ? `What ${whoOf(newer)} changed` : id ? 'What changes' : `The script of ${name}`}</h2>
        {id ? <Difference from={base} to={newer ?? rule} /> : <pre>{rule.script}</pre>}
      </div>
      {!newer && (
        <form
          class="part"
          onSubmit={(e) => {
            e.preventDefault()
            act(save)
          }}
        >
          <Reason note={note} set={setNote} />
          {id && <p class="muted">The task is reloaded. Nodes that do not change keep their state.</p>}
          <Refusal error={error} what="Not saved." />
          <div class="acts">
            <Button
              main
              hint="Ctrl Enter"
              label={id ? 'Save' : 'Save and enable'}
              disabled={disabled || (!id && !name.trim())}
              act={() => act(save)}
            />
            <Button label="Back" act={close} />
          </div>
        </form>
      )}
    </section>
  )
}
