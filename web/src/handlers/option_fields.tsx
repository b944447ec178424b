/* Fields that are generated from the descriptor of a handler. */
import type { ComponentChildren } from 'preact'
import { useAnswer } from '../api/client'
import type { HandlerKind, HandlerOption, OnCallAnswer, Responses } from '../api/types'
import { Button } from '../components/button'
import { ChoiceField, FlagField, Labelled } from '../components/form'
import { type Options, type Typed, textOf } from './options'
import { COMMON_KINDS, describeOption, nameProduct } from './products'

const HOUR = 3_600_000
export const WEBHOOK = 'post'

export const useKinds = (): HandlerKind[] | undefined => useAnswer<Responses['listHandlerKinds']>('/alerts/kinds', '', HOUR).value?.kinds

/* Buttons for the common kinds, above a list of all. */
export function KindField({ kinds, kind, set }: { kinds: HandlerKind[]; kind: HandlerKind; set: (kind: string) => void }) {
  const common = COMMON_KINDS.flatMap((name) => kinds.filter((k) => k.kind === name))
  const others = kinds.filter((k) => !common.includes(k)).sort((a, b) => nameProduct(a.kind).localeCompare(nameProduct(b.kind)))
  const groups = { Common: common, Other: others.filter((k) => !k.gone), Discontinued: others.filter((k) => k.gone) }
  return (
    <>
      <div class="tiles" role="group" aria-label="Common kinds">
        {common.map((k) => (
          <Button key={k.kind} label={nameProduct(k.kind)} on={k === kind} act={() => k !== kind && set(k.kind)} />
        ))}
      </div>
      <Labelled
        name="kind"
        label="Kind"
        about={common.includes(kind) ? 'Open the list for other services.' : `${kind.about}${kind.gone ? ` ${kind.gone}.` : ''}`}
      >
        {(props) => (
          <select {...props} name="kind" value={kind.kind} onChange={(e) => set(e.currentTarget.value)}>
            {Object.entries(groups).map(([label, members]) => (
              <optgroup key={label} label={label}>
                {members.map((k) => (
                  <option key={k.kind} value={k.kind}>
                    {nameProduct(k.kind)}
                  </option>
                ))}
              </optgroup>
            ))}
          </select>
        )}
      </Labelled>
    </>
  )
}

interface Values {
  kind: string | undefined
  stored: Options
  typed: Typed
  set: (typed: Typed) => void
}

function OptionField({ o, kind, stored, typed, set }: Values & { o: HandlerOption }) {
  const schedules = useAnswer<OnCallAnswer>(o.name === 'schedule' ? '/oncall' : '').value?.schedules.map((s) => s.id)
  const take = (value: string | boolean) => set({ ...typed, [o.name]: value })
  const [label, about] = describeOption(kind, o)
  const field = { name: o.name, label, about, set: take }
  if (o.type === 'bool') return <FlagField {...field} value={!!(typed[o.name] ?? stored[o.name])} />
  const text = `${typed[o.name] ?? (o.secret ? '' : textOf(o, stored[o.name]))}`
  if (schedules?.length)
    return <ChoiceField {...field} value={text} choices={[...new Set([...schedules, text])].map((id) => [id, id || 'Choose one'])} />
  const lines = { list: ' One per line.', map: ' One "name: value" per line.' }[o.type as string]
  const own = { name: o.name, value: text, autocomplete: 'off', autocapitalize: 'off', spellcheck: false } as const
  return (
    <Labelled name={o.name} label={label} about={about + (lines ?? '')}>
      {(props) =>
        lines ? (
          <textarea {...props} {...own} rows={2} onInput={(e) => take(e.currentTarget.value)} />
        ) : (
          <input
            {...props}
            {...own}
            // "new-password" keeps the browser from filling in the user's login.
            {...(o.secret ? ({ type: 'password', autocomplete: 'new-password' } as const) : {})}
            placeholder={o.secret && stored[o.name] ? 'Saved. Type to replace it.' : ''}
            onInput={(e) => take(e.currentTarget.value)}
          />
        )
      }
    </Labelled>
  )
}

export const OptionFields = ({ of, ...values }: Values & { of: HandlerOption[] }) => (
  <>
    {of.map((o) => (
      <OptionField key={o.name} o={o} {...values} />
    ))}
  </>
)

export const Folded = ({ title, open = false, children }: { title: string; open?: boolean; children: ComponentChildren }) => (
  <details open={open}>
    <summary>{title}</summary>
    <div class="settings">{children}</div>
  </details>
)
