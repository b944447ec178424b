/* The part of a handler's form that edits its service in the server's configuration. A service is a section such as [smtp], or one
 * element of a list such as [[slack]]. A new destination becomes a new element. Settings that other handlers use are locked until the
 * user asks to change them for all. */

import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { API_PATH, type ApiError, request } from '../api/client'
import type { HandlerKind, HandlerOption, Responses, Schemas } from '../api/types'
import { FieldError } from '../components/field_errors'
import { CheckboxField, type Choice, SelectField, useFetchOnce } from '../components/form'
import { formatShortList } from '../lib/format'
import { buildPath } from '../lib/router'
import { Collapsible, OptionFields } from './option_fields'
import { type FieldInputs, findUnusedName, listProminentOptions, type Options, parseChangedOptions } from './options'
import { getOptionLabel, getProductName } from './products'
import { getReceiverName, isSameReceiver, loadReceivers, RECEIVERS_PATH, type ReceiverId } from './receivers'

const NEW_ELEMENT = '*' // This stands for "A new one" in the list of elements.
const ELEMENT_PREFIX = 'console-' // The names of the elements that the console creates begin with this.

const MAIL_SETTINGS = ['enabled', 'host', 'port', 'username', 'password'] // Most mail servers need these.

const removeElement = (section: string, name: string) =>
  request('POST', buildPath('config', section), { remove: [name] }).catch((error: ApiError) => {
    if (error.status !== 403) throw error // The element stays if the user may not change the configuration.
  })

/* Runs `change`, which edits or deletes receivers. Then removes the console's own configuration elements that no receiver uses any more. */
export async function changeReceiversAndCleanUp(change: () => Promise<unknown>): Promise<void> {
  const before = (await loadReceivers()).filter((receiver) => receiver.element?.startsWith(ELEMENT_PREFIX))
  await change()
  const after = before.length ? await loadReceivers() : []
  for (const { section, element } of before)
    if (section && element && !after.some((receiver) => receiver.section === section && receiver.element === element))
      await removeElement(section, element)
}

/* Returns the rendered fields and a function that saves them. `handlerOptions` is undefined for a handler that a script defines, and
 * `editedReceiver` is undefined for a new handler. */
export function useServiceSettings(
  kind: HandlerKind | undefined,
  handlerOptions: Options | undefined,
  editedReceiver: ReceiverId | undefined,
  { isExpanded = false } = {}
) {
  const descriptor = kind?.service
  const hasEnabledOption = !!descriptor?.options.some((option) => option.name === 'enabled')
  // `key` is the setting that names an element, and `referringOption` the handler's option that refers to it. Only [[httppost]] has no setting
  // "enabled", and a handler uses that section only if it names an endpoint.
  const [key, referringOption] = hasEnabledOption ? [descriptor?.key, descriptor?.['named-by']] : ['endpoint', 'endpoint']
  const receiverList = useFetchOnce<Responses['listReceivers']>(RECEIVERS_PATH)
  const receivers = receiverList.value?.receivers ?? []
  const savedElementName = `${(handlerOptions ? referringOption && handlerOptions[referringOption] : receivers.find((receiver) => isSameReceiver(receiver, editedReceiver))?.element) || ''}`
  const service = hasEnabledOption || savedElementName ? descriptor : undefined
  const section = service?.section ?? ''
  const config = useFetchOnce<Schemas['ConfigSection']>(section && buildPath('config', section))
  const [draft, setDraft] = useState<{ choice?: string; editedValues?: FieldInputs; isUnlocked?: boolean }>({})
  const createdElementName = useRef('') // Saving again after a failed test reuses the element that was created.
  useLayoutEffect(() => setDraft({}), [section, savedElementName])

  const isLoaded = !!(receiverList.value || receiverList.error) && (!service || !!(config.value || config.error))
  // A section without elements responds with 404.
  const mayChangeConfig = !!receiverList.value && (!!config.value || config.error?.status === 404)
  const elements = config.value?.elements ?? []
  const getElementName = (candidate: (typeof elements)[number]) => `${candidate.options[key ?? ''] ?? ''}`
  const findElement = (name = '') =>
    name
      ? elements.find((candidate) => getElementName(candidate) === name)
      : (elements.find((candidate) => candidate.options.default) ?? elements[0])
  const elementOption = hasEnabledOption && mayChangeConfig && handlerOptions ? referringOption : undefined
  const name = draft.choice ?? (elementOption && !editedReceiver ? NEW_ELEMENT : savedElementName)
  const element = findElement(name)
  const savedOptions = element?.options ?? {}
  const isDisabled = hasEnabledOption && !savedOptions.enabled
  // The server applies a change of an element without a name to the other elements, too.
  const sharingReceivers = receivers.filter(
    (receiver) =>
      element &&
      receiver.section === section &&
      !isSameReceiver(receiver, editedReceiver) &&
      (!getElementName(element) || findElement(receiver.element) === element)
  )
  const isShared = sharingReceivers.length > 0 && (!isDisabled || !!key)
  const isEditable = mayChangeConfig && (!isShared || !!draft.isUnlocked)
  const editedValues: FieldInputs = isEditable
    ? { ...(isDisabled && (!editedReceiver || !element) ? { enabled: true } : {}), ...draft.editedValues }
    : {}

  // Returns whether a setting of the service is only the default for a handler option of the same name.
  const isHandlerDefault = (option: HandlerOption) =>
    !!handlerOptions && !!kind?.options.some((candidate) => candidate.name === option.name)
  const settings =
    service?.options.filter(
      (option) => option.name !== key && !(elementOption && (isHandlerDefault(option) || option.name === 'default'))
    ) ?? []
  const required = settings.filter(
    (option) => option.needed && !isHandlerDefault(option) && (key || option.secret || !savedOptions[option.name])
  )
  const optional = settings.filter((option) => !required.includes(option))
  const prominent = key
    ? optional
    : section === 'smtp'
      ? optional.filter((option) => MAIL_SETTINGS.includes(option.name))
      : listProminentOptions(optional.filter((option) => !isHandlerDefault(option)))

  const readChanges = (options: Options): Options => {
    // A section such as [teams] cannot be enabled without a default, so it gets that of its first handler.
    const missingDefaults = editedValues.enabled
      ? settings.filter((option) => option.needed && isHandlerDefault(option) && !savedOptions[option.name])
      : []
    const changes = {
      ...Object.fromEntries(missingDefaults.map((option) => [option.name, options[option.name]])),
      ...parseChangedOptions(settings, editedValues, { isForService: true })
    }
    const missing = editedValues.enabled && settings.find((option) => option.needed && !changes[option.name] && !savedOptions[option.name])
    if (missing) throw new FieldError(missing.name, 'Fill in this field.')
    return changes
  }
  /* Saves the service, and then calls `saveHandler` with options that name its element. A new element is named after `receiverName`. */
  const save = async (receiverName: string, options: Options, saveHandler: (options: Options) => Promise<unknown>) => {
    const changes = readChanges(options)
    const preferredName = ELEMENT_PREFIX + receiverName.replace(/[^\w-]/g, '-')
    const targetElementName =
      name === NEW_ELEMENT ? createdElementName.current || findUnusedName(preferredName, elements.map(getElementName)) : name
    const isChanged = Object.keys(changes).length > 0
    const addsElement = isChanged && !element && targetElementName !== createdElementName.current
    const clearedSettings = Object.keys(changes).filter((n) => changes[n] === undefined)
    const address = element?.link.href.slice(API_PATH.length) ?? buildPath('config', section, targetElementName)
    if (addsElement) await request('POST', buildPath('config', section), { add: { ...changes, [key ?? '']: targetElementName } })
    else if (isChanged) await request('POST', address, { set: changes, delete: clearedSettings })
    await changeReceiversAndCleanUp(() =>
      saveHandler(elementOption ? { ...options, [elementOption]: targetElementName || undefined } : options).catch(
        async (error: ApiError) => {
          if (addsElement && error.status) await removeElement(section, targetElementName) // After a network error, the handler may have been saved.
          throw error
        }
      )
    )
    createdElementName.current = !element && isChanged ? targetElementName : ''
  }

  const optionFieldProps = {
    kind: kind?.kind,
    savedOptions,
    editedValues,
    onChange: (next: FieldInputs) => setDraft({ ...draft, editedValues: next })
  }
  const elementNames = new Set([
    ...(editedReceiver ? [savedElementName] : []),
    ...elements.filter((candidate) => candidate.options.enabled).map(getElementName)
  ])
  const choices: Choice[] = [[NEW_ELEMENT, 'A new one'], ...[...elementNames].map((n): Choice => [n, n || 'The default one'])]
  const sharingReceiverNames = formatShortList([...new Set(sharingReceivers.map(getReceiverName))])
  const isBeingEnabled = isDisabled && !!editedValues.enabled
  const mainFields = service && isLoaded && (
    <>
      {elementOption && elementNames.size > 0 && (
        <SelectField
          name={elementOption}
          label={getOptionLabel(elementOption)}
          help={isShared ? `Shared with ${sharingReceiverNames}. For another destination, choose a new one.` : ''}
          value={name}
          choices={choices}
          onChange={(choice) => setDraft({ choice })}
        />
      )}
      {config.error?.status === 403 && (
        <p class="muted">
          The address and credentials of this service are in its configuration. To change them, you need the permission config_api.
        </p>
      )}
      {isBeingEnabled && !key && (
        <p class="muted">
          {getProductName(kind?.kind ?? '')} is not set up yet. Saving enables [{section}] on all members, with the settings below.
        </p>
      )}
      {isEditable && !isShared && <OptionFields options={required} {...optionFieldProps} />}
    </>
  )
  const advancedFields = service && isLoaded && (
    <Collapsible
      key={section}
      title={`Settings of ${elementOption ? `this ${elementOption}` : `[${section}], for all its notifications`}`}
      open={isExpanded || !handlerOptions || (isDisabled && !!element)}
    >
      {!mayChangeConfig && (
        <p class="muted">They are in kapacitor.conf, and cannot be changed here: {(config.error ?? receiverList.error)?.message}.</p>
      )}
      {mayChangeConfig && isShared && (
        <CheckboxField
          name="for-all"
          label={`Change them, also for ${sharingReceiverNames}`}
          value={!!draft.isUnlocked}
          onChange={(isUnlocked) => setDraft({ ...draft, isUnlocked })}
        />
      )}
      {isEditable && <OptionFields options={isShared ? [...required, ...prominent] : prominent} {...optionFieldProps} />}
      {isEditable && prominent.length < optional.length && (
        <Collapsible title="More settings">
          <OptionFields options={optional.filter((option) => !prominent.includes(option))} {...optionFieldProps} />
        </Collapsible>
      )}
    </Collapsible>
  )
  const hasMailSender = !isDisabled && !!savedOptions.from
  // A user who may not read the configuration cannot know that a default is missing.
  const lacksDefault = (option: string) => mayChangeConfig && !`${savedOptions[option] ?? ''}`
  return { mainFields, advancedFields, save, isLoaded, mayChangeConfig, elementOption, isBeingEnabled, hasMailSender, lacksDefault }
}
