/* Fields that are generated from the descriptor of a handler. */
import type { ComponentChildren } from 'preact'
import { useId } from 'preact/hooks'
import { useAnswer } from '../server'
import type { HandlerKind, HandlerOption, Responses } from '../types'
import { type Options, type Typed, textOf } from './options'

const HOUR = 3_600_000
export const WEBHOOK = 'post'

export const useKinds = (): HandlerKind[] | undefined => useAnswer<Responses['listHandlerKinds']>('/alerts/kinds', '', HOUR).value?.kinds

/* A control with its label, and a sentence that screen readers read with it. */
export function Labelled({
  label,
  about,
  children
}: {
  label: string
  about?: ComponentChildren
  children: (props: { id: string; class: string; 'aria-describedby': string }) => ComponentChildren
}) {
  const id = useId()
  return (
    <div class="labelled">
      <label for={id}>{label}</label>
      {children({ id, class: 'field', 'aria-describedby': `${id}-about` })}
      <span id={`${id}-about`} class="muted">
        {about}
      </span>
    </div>
  )
}

export function KindField({ kinds, kind, set }: { kinds: HandlerKind[]; kind: HandlerKind; set: (kind: string) => void }) {
  return (
    <Labelled label="Kind" about={`${kind.about}${kind.gone ? ` ${kind.gone}.` : ''}`}>
      {(props) => (
        <select {...props} name="kind" value={kind.kind} onChange={(e) => set(e.currentTarget.value)}>
          {kinds.map((k) => (
            <option key={k.kind} value={k.kind}>
              {k.kind + ({ [WEBHOOK]: ' (webhook)', smtp: ' (mail)' }[k.kind] ?? '')}
            </option>
          ))}
        </select>
      )}
    </Labelled>
  )
}

interface Values {
  stored: Options
  typed: Typed
  set: (typed: Typed) => void
}

function OptionField({ o, stored, typed, set }: Values & { o: HandlerOption }) {
  const take = (value: string | boolean) => set({ ...typed, [o.name]: value })
  if (o.type === 'bool')
    return (
      <label>
        <input
          type="checkbox"
          name={o.name}
          checked={!!(typed[o.name] ?? stored[o.name])}
          onChange={(e) => take(e.currentTarget.checked)}
        />{' '}
        {o.name} <span class="muted">{o.about}</span>
      </label>
    )
  const text = `${typed[o.name] ?? (o.secret ? '' : textOf(o, stored[o.name]))}`
  const lines = { list: ' One in each line.', map: ' One "name: value" in each line.' }[o.type as string]
  const own = { name: o.name, value: text, autocomplete: 'off', autocapitalize: 'off', spellcheck: false } as const
  return (
    <Labelled label={o.name} about={o.about + (lines ?? '')}>
      {(props) =>
        lines ? (
          <textarea {...props} {...own} rows={2} onInput={(e) => take(e.currentTarget.value)} />
        ) : (
          <input
            {...props}
            {...own}
            {...(o.secret ? { type: 'password' as const } : {})}
            placeholder={o.secret && stored[o.name] ? 'is set, and not shown' : ''}
            onInput={(e) => take(e.currentTarget.value)}
          />
        )
      }
    </Labelled>
  )
}

export function OptionFields({
  all,
  usual,
  children,
  ...values
}: Values & { all: HandlerOption[]; usual: HandlerOption[]; children?: ComponentChildren }) {
  const fields = (some: HandlerOption[]) => some.map((o) => <OptionField key={o.name} o={o} {...values} />)
  const rest = all.filter((o) => !usual.includes(o))
  return (
    <>
      {fields(usual)}
      {(rest.length > 0 || children) && (
        <details>
          <summary>More options</summary>
          <div class="settings">
            {fields(rest)}
            {children}
          </div>
        </details>
      )}
    </>
  )
}
