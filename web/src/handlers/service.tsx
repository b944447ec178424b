/* The section of the configuration that all handlers of a kind use, such as the address of the mail server. */
import { useLayoutEffect, useState } from 'preact/hooks'
import { API, call, useAnswer } from '../server'
import type { HandlerKind, Schemas } from '../types'
import { OptionFields } from './fields'
import { changesOf, type Options, type Typed, usualOptions } from './options'

/* `own`: the options of the handler. A new handler switches its service on. */
export function useService(kind: HandlerKind | undefined, own: Options, isNew: boolean) {
  const described = kind?.service
  const hasSwitch = !!described?.options.some((o) => o.name === 'enabled')
  // The endpoints of [[httppost]] have no switch, and only handlers that name one use it.
  const [key, namedBy] = hasSwitch ? [described?.key, described?.['named-by']] : ['endpoint', 'endpoint']
  const name = `${(namedBy && own[namedBy]) || ''}`
  const service = hasSwitch || name ? described : undefined
  const { value, error } = useAnswer<Schemas['ConfigSection']>(service ? `/config/${service.section}` : '')
  const elements = value?.elements ?? []
  const element = name && key ? elements.find((e) => e.options[key] === name) : (elements.find((e) => e.options.default) ?? elements[0])
  const [changed, set] = useState<Typed>({})
  useLayoutEffect(() => set({}), [service?.section])
  const mayChange = !!value || error?.status === 404 // a section without elements is not found
  const isOff = hasSwitch && !element?.options.enabled
  const typed = isNew && isOff ? { enabled: true, ...changed } : changed

  const save = async () => {
    if (!service || !mayChange || !Object.keys(typed).length) return
    const changes = changesOf(service.options, typed, true)
    const emptied = Object.keys(changes).filter((n) => changes[n] === undefined)
    if (element) await call('POST', element.link.href.slice(API.length), { set: changes, delete: emptied })
    else await call('POST', `/config/${service.section}`, { add: { ...(key ? { [key]: name || 'default' } : {}), ...changes } })
  }
  const all = service?.options.filter((o) => o.name !== key) ?? []
  const fields = service && (value || error) && (
    <details key={service.section} class="service" open={!isNew || isOff}>
      <summary>
        <b>[{service.section}]</b>, for all handlers of that kind
      </summary>
      <div class="settings">
        {mayChange ? (
          <OptionFields all={all} usual={usualOptions(all, [])} stored={element?.options ?? {}} typed={typed} set={set} />
        ) : (
          <p class="muted">It is set in kapacitor.conf, and cannot be changed here: {error?.message}.</p>
        )}
      </div>
    </details>
  )
  return { fields, save }
}
