/* The fields that say where a handler or a contact sends to: its kind, its options and its service. */

import { useRef, useState } from 'preact/hooks'
import type { HandlerKind } from '../api/types'
import { FieldError } from '../components/field_errors'
import { TextField } from '../components/form'
import { Collapsible, KindField, OptionFields } from './option_fields'
import { type FieldInputs, type Options, parseChangedOptions } from './options'
import type { ReceiverId } from './receivers'
import { useServiceSettings } from './service_settings'

function readJson(text: string): Options {
  try {
    const value = JSON.parse(text || '{}')
    if (value instanceof Object && !Array.isArray(value)) return value
  } catch {
    // The message below says what is expected.
  }
  throw new FieldError('more', 'This must be a JSON object.')
}

/* Returns the rendered fields, and functions that read and save them. `stored` has the saved options, and is undefined for a handler
 * that a script defines. `receiver` is undefined for a new handler. */
export function useDestination(
  kinds: HandlerKind[] | undefined,
  initialKind: string,
  stored: Options | undefined,
  receiver: ReceiverId | undefined
) {
  const [draft, setDraft] = useState<{ kind?: string; typed?: FieldInputs; extraJson?: string }>({})
  const { typed = {} } = draft
  const kind = kinds?.find((kind) => kind.kind === (draft.kind ?? initialKind))
  const service = useServiceSettings(kind, stored && { ...stored, ...typed }, receiver)
  const isLoaded = !!kind && service.isLoaded
  const wasLoaded = useRef(false) // The fields stay visible while the configuration of another kind loads.
  wasLoaded.current ||= isLoaded

  const entries = Object.entries(stored ?? {})
  const isListed = ([name]: [string, unknown]) => !!kind?.options.some((option) => option.name === name)
  const unlisted = entries.filter((entry) => !isListed(entry))
  const extraJson = draft.extraJson ?? (unlisted.length ? JSON.stringify(Object.fromEntries(unlisted)) : '')
  const hasExtraOptions = !!kind?.['more-options'] || unlisted.length > 0
  const readOptions = (): Options => ({
    ...Object.fromEntries(entries.filter(isListed)),
    ...readJson(extraJson),
    ...parseChangedOptions(kind?.options ?? [], typed)
  })

  // The first option is the destination, and is always shown. Kinds that send nothing themselves, such as aggregate, show all options.
  const all = (stored && kind?.options.filter((option) => option.name !== service.elementOption)) || []
  const main = all.find((option) => option.name !== kind?.service?.['named-by'])
  const isRequired = (name: string) => kind?.service?.options.some((setting) => setting.needed && setting.name === name)
  const prominent = all.filter(
    (option) =>
      option === main || isRequired(option.name) || option.name === 'call' || !kind?.testable || stored?.[option.name] !== undefined
  )
  const values = { kind: kind?.kind, stored: stored ?? {}, typed, onChange: (next: FieldInputs) => setDraft({ ...draft, typed: next }) }
  return {
    kind,
    isLoaded,
    wasLoaded: wasLoaded.current,
    readOptions,
    save: (owner: string, saveHandler: (options: Options) => Promise<unknown>) => service.save(owner, readOptions(), saveHandler),
    kindField: kinds && kind && <KindField kinds={kinds} kind={kind} onChange={(name) => setDraft({ kind: name })} />,
    fields: (
      <>
        {service.mainFields}
        <OptionFields options={prominent} {...values} />
        {stored && (prominent.length < all.length || hasExtraOptions) && (
          <Collapsible title="More options">
            <OptionFields options={all.filter((option) => !prominent.includes(option))} {...values} />
            {hasExtraOptions && (
              <TextField
                name="more"
                label="Further options"
                help="A JSON object, as in a handler file."
                value={extraJson}
                onChange={(text) => setDraft({ ...draft, extraJson: text })}
              />
            )}
          </Collapsible>
        )}
        {service.advancedFields}
      </>
    )
  }
}
