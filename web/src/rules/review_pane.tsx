/* The last step before a rule is saved. It shows the changes, asks for a reason, and resolves a conflict with another user's version. */

import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { askForAuthor } from '../account/author'
import { ApiError, deleteResource, request } from '../api/client'
import { currentUser } from '../api/session'
import { useAction } from '../api/use_action'
import { ErrorBanner } from '../components/banners'
import { Button } from '../components/button'
import { showMessage, toast } from '../components/toast'
import { type Finding, Warnings } from '../components/validation'
import { confirmPageEffects } from '../handlers/page_effects'
import { formatAge } from '../lib/format'
import { buildPath, navigate, route } from '../lib/router'
import { handleSubmit } from '../lib/submit'
import { NoHandlerWarning } from './notify_section'
import { createHandler, type PagingHandler, proposeHandler } from './paging'
import type { Rule, Version } from './values/rule_values'
import { isSameRule, mergeRules, RuleDiff } from './versions/diff'

export const getVersionAuthor = (version: Version): string => version.user || version.program || 'Somebody'

export const loadLatestVersion = async (id: string): Promise<Version> => {
  const versionsPath = `${buildPath('tasks', id)}/versions`
  const [first] = (await request<{ versions: Version[] }>('GET', versionsPath)).versions
  return request('GET', `${versionsPath}/${first?.version}`)
}

/* Two users can save at the same moment on different members. Only one version is then in use, so the other user gets a message. */
async function warnIfOverwritten(id: string, author: string, note: string): Promise<void> {
  const latest = await loadLatestVersion(id)
  if (latest.user === author && latest.note === note.trim()) return
  showMessage(`${getVersionAuthor(latest)} saved ${id} at the same moment, and that version is in use. Yours is in the list of versions.`)
}

/* Like InfluxData's Kapacitor, the server keeps a new task that cannot start. The user is told "Not saved", so it is deleted again. */
async function createRule(id: string, definition: object): Promise<void> {
  try {
    await request('POST', '/tasks', { id, ...definition, status: 'enabled' })
  } catch (error) {
    if (error instanceof ApiError && error.status === 500) await deleteResource(buildPath('tasks', id))
    throw error
  }
}

export function ReasonField({ note, onChange }: { note: string; onChange: (note: string) => void }) {
  const ref = useRef<HTMLInputElement>(null)
  // A layout effect focuses the field before the paint, so that no key press is lost.
  useLayoutEffect(() => ref.current?.focus(), [])
  return (
    <label class="reason">
      <b>Why?</b>
      <input ref={ref} name="reason" class="field" value={note} maxLength={300} onInput={(event) => onChange(event.currentTarget.value)} />
      <span class="muted">Optional. Others see it in the list of versions.</span>
    </label>
  )
}

/* What the review needs to know about a rule besides its script. */
export interface Review {
  name: string // This is the ID of a new task.
  extraProperties: object // These are added to the definition of a new task.
  unhandledTopic: string | undefined // It is set if nobody would be notified.
  newHandler: PagingHandler | undefined // It is saved together with the rule.
  warnings: Finding[]
  summary: string | undefined // A form says in words whom its rule notifies. The script of a new rule is then folded away.
}

function NewScript({ name, script, summary }: { name: string; script: string; summary: string | undefined }) {
  return summary === undefined ? (
    <div class="section">
      <h2>The script of {name}</h2>
      <pre>{script}</pre>
    </div>
  ) : (
    <div class="section">
      <h2>Ready to save {name}</h2>
      <p>{summary}</p>
      <details>
        <summary>The script of {name}</summary>
        <pre>{script}</pre>
      </details>
    </div>
  )
}

export function ReviewPane({
  id,
  name,
  extraProperties,
  unhandledTopic,
  newHandler,
  warnings,
  summary,
  disabled,
  base,
  rule,
  setBase,
  setRule,
  onClose
}: Review & {
  id: string // It is empty for a new rule.
  disabled: boolean
  base: Version
  rule: Rule
  setBase: (base: Version) => void
  setRule: (rule: Rule) => void
  onClose: () => void
}) {
  const [note, setNote] = useState('')
  const [conflictingVersion, setConflictingVersion] = useState<Version>()
  const [runAction, error] = useAction()
  // Below a long script, the message of an earlier action would cover the button that saves.
  useLayoutEffect(() => toast.set(undefined), [])
  const save = async () => {
    const author = !disabled && (await askForAuthor())
    if (!author) return
    const { script, vars } = rule
    if (!id) {
      const template = base['template-id']
      const definition = template ? { 'template-id': template } : { script }
      if (newHandler) await createHandler(newHandler) // It comes first, because the rule may alert at once.
      await createRule(name.trim(), { ...definition, ...extraProperties, vars, note, ...author })
      showMessage(`${name} runs.`)
      return navigate(route.value.query.get('from') === 'setup' ? '/setup' : buildPath('rules', name.trim()))
    }
    const definition = base['template-id'] ? { vars } : { script, vars }
    if (!(await confirmPageEffects({ tasks: { [id]: definition }, ...proposeHandler(newHandler) }))) return
    // The rules are compared, because the numbers of versions begin anew if somebody deletes the rule and makes it again.
    const present = await loadLatestVersion(id)
    // An unanswered attempt may have saved this very rule.
    if (!isSameRule(present, base) && !isSameRule(present, rule)) return setConflictingVersion(present)
    if (newHandler) await createHandler(newHandler)
    try {
      await request('PATCH', buildPath('tasks', id), { ...definition, ...author, note, 'if-version': present.version, reload: true })
    } catch (error) {
      if (!(error instanceof ApiError) || error.status !== 409) throw error
      return setConflictingVersion(await loadLatestVersion(id))
    }
    const undo = { 'restore-version': present.version, 'if-version': present.version + 1, reload: true, note: 'undone', ...author }
    showMessage(`${id} is saved.`, isSameRule(rule, present) ? undefined : () => request('PATCH', buildPath('tasks', id), undo))
    setTimeout(() => warnIfOverwritten(id, author.by ?? currentUser.value?.name ?? '', note).catch(() => {}), 1500)
    navigate(buildPath('rules', id))
  }
  const continueWith = (next: Rule) => {
    if (conflictingVersion) setBase(conflictingVersion)
    setRule({ script: next.script, vars: next.vars })
    setConflictingVersion(undefined)
  }
  const discard = () => {
    if (conflictingVersion) continueWith(conflictingVersion)
    onClose()
  }
  const merged = conflictingVersion && mergeRules(rule, base, conflictingVersion)
  return (
    <section class="pane" aria-label="Review">
      {conflictingVersion && (
        <div class="banner banner-error" role="alert">
          <span>
            <b>
              {getVersionAuthor(conflictingVersion)} saved another version {formatAge(conflictingVersion.time)} ago
            </b>
            {conflictingVersion.note && `: “${conflictingVersion.note}”`}. Yours is not saved.{' '}
            {merged ? 'The two changes are in different lines.' : 'Both change the same lines.'}
          </span>
          {merged && <Button primary label="Combine both changes" onClick={() => continueWith(merged)} />}
          <Button label="Replace it with mine" onClick={() => continueWith(rule)} />
          <Button label="Discard mine" onClick={discard} />
        </div>
      )}
      {unhandledTopic !== undefined && <NoHandlerWarning topic={unhandledTopic} />}
      <Warnings findings={warnings} />
      {id ? (
        <div class="section">
          <h2>{conflictingVersion ? `What ${getVersionAuthor(conflictingVersion)} changed` : 'What changes'}</h2>
          <RuleDiff from={base} to={conflictingVersion ?? rule} />
        </div>
      ) : (
        <NewScript name={name} script={rule.script} summary={summary} />
      )}
      {!conflictingVersion && (
        <form class="section" onSubmit={handleSubmit(() => runAction(save))}>
          <ReasonField note={note} onChange={setNote} />
          {id && <p class="muted">The task is reloaded. Nodes that do not change keep their state.</p>}
          <ErrorBanner error={error} title="Not saved." />
          <div class="actions">
            <Button
              primary
              shortcut="Ctrl Enter"
              label={id ? 'Save' : 'Save and enable'}
              disabled={disabled || (!id && !name.trim())}
              onClick={() => runAction(save)}
            />
            <Button label="Back" onClick={onClose} />
          </div>
        </form>
      )}
    </section>
  )
}
