/* The rule that is being changed, and what it was. What was changed and not saved stands behind the "#" of the address: it survives a
 * reload, can be shared, and goes along to another member. The server does not see it. */
import { useEffect, useState } from 'preact/hooks'
import { call, type Refused } from '../api/client'
import type { OnCallAnswer, Responses, Schemas } from '../api/types'
import { taskOfTopic } from '../handlers/receivers'
import { path } from '../lib/router'
import { measurementsOf, propose } from './forms/fit_to_data'
import { databaseOf, type Entries, FORMS, SCRIPT, usualEntries, write } from './forms/forms'
import type { Rule, Version } from './values/rule_values'
import { isSame } from './versions/diff'

const PAUSE = 300 // browsers limit how often an address changes

interface Draft extends Rule {
  version: number // that it began with; 0: a new rule
}

/* --- the address --- */

async function through(bytes: BufferSource, stream: CompressionStream | DecompressionStream): Promise<Uint8Array> {
  return new Uint8Array(await new Response(new Blob([bytes]).stream().pipeThrough(stream)).arrayBuffer())
}

async function readDraft(): Promise<Draft | undefined> {
  try {
    const text = atob(location.hash.slice(1).replace(/-/g, '+').replace(/_/g, '/'))
    const bytes = Uint8Array.from(text, (c) => c.charCodeAt(0))
    const draft = JSON.parse(new TextDecoder().decode(await through(bytes, new DecompressionStream('deflate-raw'))))
    return typeof draft.script === 'string' && draft.vars instanceof Object ? draft : undefined
  } catch {
    return undefined // there is none
  }
}

async function hashOf(draft: Draft): Promise<string> {
  const packed = await through(new TextEncoder().encode(JSON.stringify(draft)), new CompressionStream('deflate-raw'))
  const text = btoa(Array.from(packed, (b) => String.fromCharCode(b)).join(''))
  return `#${text.replace(/\+/g, '-').replace(/\//g, '_').replace(/=+$/, '')}`
}

/* --- where a rule comes from --- */

const NOTHING: Version = {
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

/* The latest version, or the one that a draft began with. */
async function loadVersion(id: string, number = 0): Promise<Version> {
  const all = `${path('tasks', id)}/versions`
  const wanted = number || (await call<{ versions: Version[] }>('GET', all)).versions[0]?.version
  return call<Version>('GET', `${all}/${wanted}`).catch((e) => {
    if (!number || e.status !== 404) throw e
    return loadVersion(id) // it is not stored any more
  })
}

/* An optional part of the beginning of a rule. */
const ask = <T>(address: string): Promise<T | undefined> => call<T>('GET', address).catch(() => undefined)

/* The usual topic if it has a handler, else any receiver that exists. */
async function receiverOf(usual: Entries): Promise<Entries> {
  const [handlers, onCall] = await Promise.all([ask<Responses['listAllHandlers']>('/alerts/handlers'), ask<OnCallAnswer>('/oncall')])
  const topics = handlers?.handlers.map((h) => h.topic).filter((t) => t && !taskOfTopic(t)) ?? []
  const topic = topics.find((t) => t === usual.topic) ?? topics[0]
  const schedule = onCall?.schedules[0]?.id
  return topic ? { topic } : schedule ? { to: 'onCall', topic: schedule } : {}
}

/* What a new rule begins with: a form, a template or a script, fitted to the data that arrive. */
async function begin(form: string, template: string): Promise<{ base: Version; rule: Rule }> {
  const f = FORMS.find((f) => f.id === form) ?? SCRIPT
  const [schema, receiver] = await Promise.all([ask<Schemas['InputSchema']>('/input/schema'), receiverOf(usualEntries(f))])
  const entries = { ...propose(f, measurementsOf(schema)), ...receiver }
  const script = template ? (await call<Rule>('GET', `${path('templates', template)}?script-format=raw`)).script : write(f, entries)
  return { base: { ...NOTHING, 'template-id': template, dbrps: [databaseOf(entries.database)] }, rule: { script, vars: {} } }
}

export interface Source {
  id: string // of the task; empty: the rule is new, and comes from one of these
  form?: string
  template?: string
}

export function useDraft({ id, form = '', template = '' }: Source) {
  const [base, setBase] = useState<Version>()
  const [rule, setRule] = useState<Rule>()
  const [error, setError] = useState<Refused>()
  const [changes, setChanges] = useState(0) // beside the editor
  useEffect(() => {
    const load = async () => {
      const draft = await readDraft()
      const version = id ? await loadVersion(id, draft?.version) : undefined
      const start = version ? { base: version, rule: version } : await begin(form, template)
      setBase(start.base)
      setRule(draft ?? start.rule)
    }
    load().catch(setError)
  }, [id])
  const isChanged = !!base && !!rule && !isSame(rule, base)
  useEffect(() => {
    let latest = true
    const keep = async () => {
      const hash = isChanged ? await hashOf({ version: base.version, script: rule.script, vars: rule.vars }) : ''
      if (latest && location.hash !== hash) history.replaceState(history.state, '', location.pathname + location.search + hash)
    }
    const timer = base && setTimeout(keep, PAUSE)
    return () => {
      latest = false
      clearTimeout(timer)
    }
  }, [base, rule])
  return {
    base,
    rule,
    error,
    isChanged,
    changes,
    setBase,
    /* What is typed in the editor. */
    type: (script: string) => setRule((r) => r && { ...r, script }),
    /* A change beside the editor, which takes it over. */
    put: (next: Rule) => {
      setRule(next)
      setChanges((n) => n + 1)
    }
  }
}
