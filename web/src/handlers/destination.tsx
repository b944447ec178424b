/* The fields that say where a handler or a contact sends to: its kind, its options and its service. */

import { useRef, useState } from 'preact/hooks'
import type { HandlerKind } from '../api/types'
import { FieldError } from '../components/field_errors'
import { TextField } from '../components/form'
import { Collapsible, ContactKindField, KindField, OptionFields } from './option_fields'
import { assertMailAddresses, type FieldInputs, type Options, parseChangedOptions } from './options'
import { CONTACT_KINDS } from './products'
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

/* Returns the rendered fields, and functions that read and save them. `savedOptions` has the saved options, and is undefined for a handler
 * that a script defines. `receiver` is undefined for a new handler. */
export function useDestination(
  kinds: HandlerKind[] | undefined,
  initialKind: string,
  savedOptions: Options | undefined,
  receiver: ReceiverId | undefined,
  { isContact = false, showsService = false } = {}
) {
  const [draft, setDraft] = useState<{ kind?: string; editedValues?: FieldInputs; extraJson?: string }>({})
  const { editedValues = {} } = draft
  const kind = kinds?.find((kind) => kind.kind === (draft.kind ?? initialKind))
  const service = useServiceSettings(kind, savedOptions && { ...savedOptions, ...editedValues }, receiver, { isExpanded: showsService })
  const isLoaded = !!kind && service.isLoaded
  const wasLoaded = useRef(false) // The fields stay visible while the configuration of another kind loads.
  wasLoaded.current ||= isLoaded

  const entries = Object.entries(savedOptions ?? {})
  const hasOwnField = ([name]: [string, unknown]) => !!kind?.options.some((option) => option.name === name)
  const extraOptions = entries.filter((entry) => !hasOwnField(entry))
  const extraJson = draft.extraJson ?? (extraOptions.length ? JSON.stringify(Object.fromEntries(extraOptions)) : '')
  const hasExtraOptions = !!kind?.['more-options'] || extraOptions.length > 0
  const readOptions = (): Options => ({
    ...Object.fromEntries(entries.filter(hasOwnField)),
    ...readJson(extraJson),
    ...parseChangedOptions(kind?.options ?? [], editedValues)
  })

  // The first option is the destination, and is always shown. Kinds that send nothing themselves, such as aggregate, show all options.
  const allOptions = (savedOptions && kind?.options.filter((option) => option.name !== service.elementOption)) || []
  const destinationOption = allOptions.find((option) => option.name !== kind?.service?.['named-by'])
  const isMailSender = (name: string) => kind?.kind === 'smtp' && name === 'from' && !(isContact && service.hasMailSender)
  const prominentOptions = allOptions.filter(
    (option) =>
      option === destinationOption ||
      isMailSender(option.name) ||
      option.name === 'call' ||
      !kind?.testable ||
      savedOptions?.[option.name] !== undefined
  )
  /* Throws if the entered address cannot reach anybody. The server would only warn of that, after it has saved it. */
  const assertAddress = () => {
    if (kind?.kind === 'smtp' && typeof editedValues.to === 'string') assertMailAddresses(editedValues.to)
    const name = destinationOption?.name ?? ''
    const isRequired = isContact && !!kind && kind.kind in CONTACT_KINDS && service.lacksDefault(name)
    if (isRequired && !readOptions()[name]) throw new FieldError(name, 'Fill in this field.')
  }
  const optionFieldProps = {
    kind: kind?.kind,
    savedOptions: savedOptions ?? {},
    editedValues,
    onChange: (next: FieldInputs) => setDraft({ ...draft, editedValues: next })
  }
  const KindChoice = isContact ? ContactKindField : KindField
  return {
    kind,
    configuredSections: service.isBeingEnabled ? [kind?.service?.section ?? ''] : [],
    isLoaded,
    mayChangeConfig: service.mayChangeConfig,
    wasLoaded: wasLoaded.current,
    readOptions,
    assertAddress,
    save: (receiverName: string, saveHandler: (options: Options) => Promise<unknown>) =>
      service.save(receiverName, readOptions(), saveHandler),
    kindField: kinds && kind && <KindChoice kinds={kinds} kind={kind} onChange={(name) => setDraft({ kind: name })} />,
    fields: (
      <>
        {service.mainFields}
        <OptionFields options={prominentOptions} {...optionFieldProps} />
        {savedOptions && (prominentOptions.length < allOptions.length || hasExtraOptions) && (
          <Collapsible title="More options">
            <OptionFields options={allOptions.filter((option) => !prominentOptions.includes(option))} {...optionFieldProps} />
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
