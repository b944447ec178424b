/* Holds the rule that is being edited, and the saved version on which it is based. Unsaved changes are compressed into the fragment of
 * the URL, so they survive a reload, can be shared, and move along to another member. */

import { useEffect, useState } from 'preact/hooks'
import { type ApiError, request } from '../api/client'
import type { Schemas } from '../api/types'
import { buildPath } from '../lib/router'
import { getInitialEntries, parseDatabase } from './forms/entries'
import { listMeasurements, proposeEntries } from './forms/fit_to_data'
import { generateScript } from './forms/form_script'
import { EXAMPLES, FORMS, type FormEntries, raisesCriticals, STARTER_SCRIPT } from './forms/forms'
import { notifySchedule } from './paging'
import { proposeReceiver } from './propose_receiver'
import type { Rule, Version } from './values/rule_values'
import { isSameRule } from './versions/diff'

const DEBOUNCE_MS = 300 // Browsers limit how often the URL may change.

/* What the user has entered for a new rule besides its script. */
interface Naming {
  name?: string
  database?: string
}

interface Draft extends Rule {
  naming?: Naming
  version: number // The draft is based on this version, which is 0 for a new rule.
}

/* The drafts, by the IDs of their rules, that the user has left only to look at another screen. */
const parkedDrafts = new Map<string, Draft>()

async function transformBytes(bytes: BufferSource, stream: CompressionStream | DecompressionStream): Promise<Uint8Array> {
  return new Uint8Array(await new Response(new Blob([bytes]).stream().pipeThrough(stream)).arrayBuffer())
}

async function readDraft(): Promise<Draft | undefined> {
  try {
    const text = atob(location.hash.slice(1).replace(/-/g, '+').replace(/_/g, '/'))
    const bytes = Uint8Array.from(text, (c) => c.charCodeAt(0))
    const draft = JSON.parse(new TextDecoder().decode(await transformBytes(bytes, new DecompressionStream('deflate-raw'))))
    return typeof draft.script === 'string' && draft.vars instanceof Object ? draft : undefined
  } catch {
    return undefined // The URL has no valid draft.
  }
}

async function encodeDraft(draft: Draft): Promise<string> {
  const compressed = await transformBytes(new TextEncoder().encode(JSON.stringify(draft)), new CompressionStream('deflate-raw'))
  const text = btoa(Array.from(compressed, (b) => String.fromCharCode(b)).join(''))
  return `#${text.replace(/\+/g, '-').replace(/\//g, '_').replace(/=+$/, '')}`
}

const EMPTY_VERSION: Version = {
  version: 0,
  time: '',
  user: '',
  program: '',
  note: '',
  type: '',
  'template-id': '',
  dbrps: [],
  script: '',
  vars: {}
}

/* Loads a version of a task, by default the latest. */
async function loadVersion(id: string, number = 0): Promise<Version> {
  const versionsPath = `${buildPath('tasks', id)}/versions`
  const versionToLoad = number || (await request<{ versions: Version[] }>('GET', versionsPath)).versions[0]?.version
  return request<Version>('GET', `${versionsPath}/${versionToLoad}`).catch((error) => {
    if (!number || error.status !== 404) throw error
    return loadVersion(id) // That version is no longer stored.
  })
}

/* Creates a new rule from a form, a template or the starter script, fitted to the data that arrive. */
async function createInitialRule({ form: formId, template = '', example: exampleId }: RuleSource): Promise<{ base: Version; rule: Rule }> {
  if (formId === 'promql') return { base: EMPTY_VERSION, rule: EMPTY_VERSION } // The server writes the script from the form's entries.
  const form = FORMS.find((form) => form.id === formId) ?? STARTER_SCRIPT
  const example = EXAMPLES.find((example) => example.form === formId && example.id === exampleId)
  const [schema, { schedule, topic }] = await Promise.all([
    request<Schemas['InputSchema']>('GET', '/input/schema').catch(() => undefined),
    proposeReceiver(getInitialEntries(form).topic ?? '', { isCritical: raisesCriticals(form.script) })
  ])
  const entries: FormEntries = {
    ...proposeEntries(form, listMeasurements(schema), example?.entries),
    ...(schedule ? notifySchedule(form, schedule) : topic ? { topic } : {})
  }
  const script = template
    ? (await request<Rule>('GET', `${buildPath('templates', template)}?script-format=raw`)).script
    : generateScript(form, entries, example?.values)
  return { base: { ...EMPTY_VERSION, 'template-id': template, dbrps: [parseDatabase(entries.database)] }, rule: { script, vars: {} } }
}

export interface RuleSource {
  id: string // This is the ID of the task. If it is empty, a new rule is created from `form` or `template`.
  form?: string
  example?: string // This names a set of entries with which the form begins.
  template?: string
}

export type RuleDraft = ReturnType<typeof useDraft>

export function useDraft(source: RuleSource) {
  const { id } = source
  const [base, setBase] = useState<Version>()
  const [rule, setRule] = useState<Rule>()
  const [naming, setNaming] = useState<Naming>({})
  const [error, setError] = useState<ApiError>()
  const [externalEditCount, setExternalEditCount] = useState(0) // This counts the changes that were made outside the text editor.
  useEffect(() => {
    const load = async () => {
      const draft = parkedDrafts.get(id) ?? (await readDraft())
      parkedDrafts.delete(id)
      const version = id ? await loadVersion(id, draft?.version) : undefined
      const start = version ? { base: version, rule: version } : await createInitialRule(source)
      setBase(start.base)
      setRule(draft ? { script: draft.script, vars: draft.vars } : start.rule)
      setNaming(Object.fromEntries(Object.entries(draft?.naming ?? {}).filter(([, text]) => typeof text === 'string')))
    }
    load().catch(setError)
  }, [id])
  const isChanged = !!base && !!rule && !isSameRule(rule, base)
  useEffect(() => {
    let isCurrent = true
    const saveInUrl = async () => {
      const hash = isChanged ? await encodeDraft({ version: base.version, script: rule.script, vars: rule.vars, naming }) : ''
      if (isCurrent && location.hash !== hash) history.replaceState(history.state, '', location.pathname + location.search + hash)
    }
    const timer = base && setTimeout(saveInUrl, DEBOUNCE_MS)
    return () => {
      isCurrent = false
      clearTimeout(timer)
    }
  }, [base, rule, naming])
  return {
    base,
    rule,
    error,
    isChanged,
    externalEditCount,
    setBase,
    naming,
    changeNaming: (changes: Naming) => setNaming((old) => ({ ...old, ...changes })),
    /* Keeps the changes until the rule is edited again. */
    park: () => isChanged && parkedDrafts.set(id, { ...rule, version: base.version }),
    /* The text editor calls this when the user types. */
    setScript: (script: string) => setRule((rule) => rule && { ...rule, script }),
    /* Fields and forms call this. The text editor then takes over the new script. */
    replaceRule: (next: Rule) => {
      setRule(next)
      setExternalEditCount((n) => n + 1)
    }
  }
}
