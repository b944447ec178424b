/* Fields that are generated from the descriptor of a handler. */
import type { ComponentChildren } from 'preact'
import { ChoiceField, FlagField, Labelled } from '../form'
import { useAnswer } from '../server'
import type { HandlerKind, HandlerOption, OnCallAnswer, Responses } from '../types'
import { type Options, type Typed, textOf } from './options'

const HOUR = 3_600_000
export const WEBHOOK = 'post'
const PLAIN_NAMES: Record<string, string> = {
  [WEBHOOK]: ' (webhook)',
  smtp: ' (mail)',
  oncall: ' (schedule)',
  twilio: ' (phone call or SMS)'
}

export const useKinds = (): HandlerKind[] | undefined => useAnswer<Responses['listHandlerKinds']>('/alerts/kinds', '', HOUR).value?.kinds

export const KindField = ({ kinds, kind, set }: { kinds: HandlerKind[]; kind: HandlerKind; set: (kind: string) => void }) => (
  <ChoiceField
    name="kind"
    label="Kind"
    about={`${kind.about}${kind.gone ? ` ${kind.gone}.` : ''}`}
    value={kind.kind}
    choices={kinds.map((k) => [k.kind, k.kind + (PLAIN_NAMES[k.kind] ?? '')])}
    set={set}
  />
)

interface Values {
  stored: Options
  typed: Typed
  set: (typed: Typed) => void
}

function OptionField({ o, stored, typed, set }: Values & { o: HandlerOption }) {
  const schedules = useAnswer<OnCallAnswer>(o.name === 'schedule' ? '/oncall' : '').value?.schedules.map((s) => s.id)
  const take = (value: string | boolean) => set({ ...typed, [o.name]: value })
  const field = { name: o.name, label: o.name, about: o.about, set: take }
  if (o.type === 'bool') return <FlagField {...field} value={!!(typed[o.name] ?? stored[o.name])} />
  const text = `${typed[o.name] ?? (o.secret ? '' : textOf(o, stored[o.name]))}`
  if (schedules?.length)
    return <ChoiceField {...field} value={text} choices={[...new Set([...schedules, text])].map((id) => [id, id || 'Choose one'])} />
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
            // "new-password" keeps the browser from filling in the user's login.
            {...(o.secret ? ({ type: 'password', autocomplete: 'new-password' } as const) : {})}
            placeholder={o.secret && stored[o.name] ? 'is set, and not shown' : ''}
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
