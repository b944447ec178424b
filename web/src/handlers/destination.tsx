/* The fields that say where a handler or a contact sends to: its kind, its options and its service. */
import { useRef, useState } from 'preact/hooks'
import type { HandlerKind } from '../api/types'
import { TextField } from '../components/form'
import { Folded, KindField, OptionFields } from './option_fields'
import { changesOf, type Options, type Typed } from './options'
import type { Named } from './receivers'
import { useService } from './service_settings'

function readJson(text: string): Options {
  try {
    const value = JSON.parse(text || '{}')
    if (value instanceof Object && !Array.isArray(value)) return value
  } catch {
    // The message below says what is expected.
  }
  throw new Error('more: must be a JSON object.')
}

/* `stored`: the options; nothing if they are in a script. `self`: nothing for a new handler. */
export function useDestination(kinds: HandlerKind[] | undefined, firstKind: string, stored: Options | undefined, self: Named | undefined) {
  const [draft, setDraft] = useState<{ kind?: string; typed?: Typed; more?: string }>({})
  const { typed = {} } = draft
  const kind = kinds?.find((k) => k.kind === (draft.kind ?? firstKind))
  const service = useService(kind, stored && { ...stored, ...typed }, self)
  const isLoaded = !!kind && service.isLoaded
  const wasLoaded = useRef(false) // The fields stay while the section of another kind is read.
  wasLoaded.current ||= isLoaded

  const entries = Object.entries(stored ?? {})
  const isListed = ([name]: [string, unknown]) => !!kind?.options.some((o) => o.name === name)
  const unlisted = entries.filter((e) => !isListed(e))
  const more = draft.more ?? (unlisted.length ? JSON.stringify(Object.fromEntries(unlisted)) : '')
  const hasMore = !!kind?.['more-options'] || unlisted.length > 0
  const readOptions = (): Options => ({
    ...Object.fromEntries(entries.filter(isListed)),
    ...readJson(more),
    ...changesOf(kind?.options ?? [], typed)
  })

  // Descriptors list the destination first. Handlers that send nothing themselves need all their options.
  const all = (stored && kind?.options.filter((o) => o.name !== service.chosenBy)) || []
  const main = all.find((o) => o.name !== kind?.service?.['named-by'])
  const usual = all.filter((o) => o === main || o.name === 'call' || !kind?.testable || stored?.[o.name] !== undefined)
  const values = { kind: kind?.kind, stored: stored ?? {}, typed, set: (next: Typed) => setDraft({ ...draft, typed: next }) }
  return {
    kind,
    isLoaded,
    wasLoaded: wasLoaded.current,
    readOptions,
    save: (owner: string, saveHandler: (options: Options) => Promise<unknown>) => service.save(owner, readOptions(), saveHandler),
    kindField: kinds && kind && <KindField kinds={kinds} kind={kind} set={(name) => setDraft({ kind: name })} />,
    fields: (
      <>
        {service.first}
        <OptionFields of={usual} {...values} />
        {stored && (usual.length < all.length || hasMore) && (
          <Folded title="More options">
            <OptionFields of={all.filter((o) => !usual.includes(o))} {...values} />
            {hasMore && (
              <TextField
                name="more"
                label="Further options"
                about="A JSON object, as in a handler file."
                value={more}
                set={(text) => setDraft({ ...draft, more: text })}
              />
            )}
          </Folded>
        )}
        {service.last}
      </>
    )
  }
}
