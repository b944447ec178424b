/* The section of the configuration that a handler uses, such as [smtp], or its element of a list such as [[slack]].
 * A new destination becomes a new element. Settings that other handlers use are locked until the user asks to change them for all. */
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { API, call, type Refused } from '../api/client'
import type { HandlerKind, HandlerOption, Responses, Schemas } from '../api/types'
import { some } from '../cluster/member_names'
import { type Choice, ChoiceField, FlagField, useStored } from '../components/form'
import { path } from '../lib/router'
import { Folded, OptionFields } from './option_fields'
import { changesOf, findUnusedName, type Options, type Typed, usualOptions } from './options'
import { nameOption, nameProduct } from './products'
import { isSame, loadReceivers, type Named, nameReceiver, RECEIVERS } from './receivers'

const NEW = '*' // in place of the name of an element
const PREFIX = 'console-' // of the elements that these forms create

const removeElement = (section: string, name: string) =>
  call('POST', path('config', section), { remove: [name] }).catch((e: Refused) => {
    if (e.status !== 403) throw e // The element stays if the user may not change the configuration.
  })

/* Changes or deletes handlers or contacts. An element that a form has created is removed with its last user. */
export async function changeReceivers(change: () => Promise<unknown>): Promise<void> {
  const before = (await loadReceivers()).filter((r) => r.element?.startsWith(PREFIX))
  await change()
  const after = before.length ? await loadReceivers() : []
  for (const { section, element } of before)
    if (section && element && !after.some((r) => r.section === section && r.element === element)) await removeElement(section, element)
}

/* `own`: the options of the handler; nothing if they are in a script. `self`: nothing for a new handler. */
export function useService(kind: HandlerKind | undefined, own: Options | undefined, self: Named | undefined) {
  const described = kind?.service
  const hasSwitch = !!described?.options.some((o) => o.name === 'enabled')
  // The endpoints of [[httppost]] have no switch, and only handlers that name one use it.
  const [key, namedBy] = hasSwitch ? [described?.key, described?.['named-by']] : ['endpoint', 'endpoint']
  const listed = useStored<Responses['listReceivers']>(RECEIVERS)
  const receivers = listed.value?.receivers ?? []
  const given = `${(own ? namedBy && own[namedBy] : receivers.find((r) => isSame(r, self))?.element) || ''}`
  const service = hasSwitch || given ? described : undefined
  const section = service?.section ?? ''
  const config = useStored<Schemas['ConfigSection']>(section && path('config', section))
  const [draft, setDraft] = useState<{ choice?: string; typed?: Typed; isUnlocked?: boolean }>({})
  const created = useRef('') // the element of a handler that is saved again after a failed test
  useLayoutEffect(() => setDraft({}), [section, given])

  const isLoaded = !!(listed.value || listed.error) && (!service || !!(config.value || config.error))
  const mayChange = !!listed.value && (!!config.value || config.error?.status === 404) // a section without elements is not found
  const elements = config.value?.elements ?? []
  const nameElement = (e: (typeof elements)[number]) => `${e.options[key ?? ''] ?? ''}`
  const findElement = (name = '') =>
    name ? elements.find((e) => nameElement(e) === name) : (elements.find((e) => e.options.default) ?? elements[0])
  const chosenBy = hasSwitch && mayChange && own ? namedBy : undefined
  const name = draft.choice ?? (chosenBy && !self ? NEW : given)
  const element = findElement(name)
  const stored = element?.options ?? {}
  const isOff = hasSwitch && !stored.enabled
  // The server applies a change of an element without a name to the other elements, too.
  const others = receivers.filter(
    (r) => element && r.section === section && !isSame(r, self) && (!nameElement(element) || findElement(r.element) === element)
  )
  const isShared = others.length > 0 && (!isOff || !!key)
  const isOpen = mayChange && (!isShared || !!draft.isUnlocked)
  const typed: Typed = isOpen ? { ...(isOff && (!self || !element) ? { enabled: true } : {}), ...draft.typed } : {}

  const isDefault = (o: HandlerOption) => !!own && !!kind?.options.some((h) => h.name === o.name) // for an option of the handler
  const all = service?.options.filter((o) => o.name !== key && !(chosenBy && (isDefault(o) || o.name === 'default'))) ?? []
  const needed = all.filter((o) => o.needed && !isDefault(o) && (key || o.secret || !stored[o.name]))
  const rest = all.filter((o) => !needed.includes(o))
  const usual = key ? rest : usualOptions(rest.filter((o) => !isDefault(o)))

  const readChanges = (options: Options): Options => {
    // A section such as [teams] cannot be enabled without a default, so it gets that of its first handler.
    const lacking = typed.enabled ? all.filter((o) => o.needed && isDefault(o) && !stored[o.name]) : []
    const changes = { ...Object.fromEntries(lacking.map((o) => [o.name, options[o.name]])), ...changesOf(all, typed, true) }
    const missing = typed.enabled && all.find((o) => o.needed && !changes[o.name] && !stored[o.name])
    if (missing) throw new Error(`${missing.name} is missing.`)
    return changes
  }
  /* Saves the service, and then calls `saveHandler` with options that name its element. A new element is named after `owner`. */
  const save = async (owner: string, options: Options, saveHandler: (options: Options) => Promise<unknown>) => {
    const changes = readChanges(options)
    const wanted = PREFIX + owner.replace(/[^\w-]/g, '-')
    const target = name === NEW ? created.current || findUnusedName(wanted, elements.map(nameElement)) : name
    const isChanged = Object.keys(changes).length > 0
    const adds = isChanged && !element && target !== created.current
    const emptied = Object.keys(changes).filter((n) => changes[n] === undefined)
    const address = element?.link.href.slice(API.length) ?? path('config', section, target)
    if (adds) await call('POST', path('config', section), { add: { ...changes, [key ?? '']: target } })
    else if (isChanged) await call('POST', address, { set: changes, delete: emptied })
    await changeReceivers(() =>
      saveHandler(chosenBy ? { ...options, [chosenBy]: target || undefined } : options).catch(async (e: Refused) => {
        if (adds && e.status) await removeElement(section, target) // without a status, the handler may have been saved
        throw e
      })
    )
    created.current = !element && isChanged ? target : ''
  }

  const values = { kind: kind?.kind, stored, typed, set: (next: Typed) => setDraft({ ...draft, typed: next }) }
  const names = new Set([...(self ? [given] : []), ...elements.filter((e) => e.options.enabled).map(nameElement)])
  const choices: Choice[] = [[NEW, 'A new one'], ...[...names].map((n): Choice => [n, n || 'The default one'])]
  const sharers = some([...new Set(others.map(nameReceiver))])
  const first = service && isLoaded && (
    <>
      {chosenBy && names.size > 0 && (
        <ChoiceField
          name={chosenBy}
          label={nameOption(chosenBy)}
          about={isShared ? `Shared with ${sharers}. For another destination, choose a new one.` : ''}
          value={name}
          choices={choices}
          set={(choice) => setDraft({ choice })}
        />
      )}
      {isOpen && !isShared && <OptionFields of={needed} {...values} />}
    </>
  )
  const last = service && isLoaded && (
    <Folded
      key={section}
      title={`Settings of ${chosenBy ? `this ${chosenBy}` : `[${section}], for all ${nameProduct(kind?.kind ?? '')} handlers`}`}
      open={!own || (isOff && !!element)}
    >
      {!mayChange && (
        <p class="muted">They are in kapacitor.conf, and cannot be changed here: {(config.error ?? listed.error)?.message}.</p>
      )}
      {mayChange && isShared && (
        <FlagField
          name="for-all"
          label={`Change them, also for ${sharers}`}
          value={!!draft.isUnlocked}
          set={(isUnlocked) => setDraft({ ...draft, isUnlocked })}
        />
      )}
      {isOpen && <OptionFields of={isShared ? [...needed, ...usual] : usual} {...values} />}
      {isOpen && usual.length < rest.length && (
        <Folded title="More settings">
          <OptionFields of={rest.filter((o) => !usual.includes(o))} {...values} />
        </Folded>
      )}
    </Folded>
  )
  return { first, last, save, isLoaded, chosenBy }
}
