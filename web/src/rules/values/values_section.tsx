/* The values of a rule as fields. */
import { useRef, useState } from 'preact/hooks'
import type { Limits } from '../backtest/backtest_chart'
import type { Choice } from '../backtest/backtest_pane'
import type { Question } from '../backtest/use_backtest'
import { type Check, useCheck } from '../editor/use_script_check'
import { read } from '../forms/forms'
import { around, asVar, change, keyOf, labelOf, type Rule, type Value, type Version, valueInLine, valuesOf } from './rule_values'
import { ValueField } from './value_field'

interface Known {
  values: Value[]
  script: string // in which they have their places
}

/* While one value changes, the places of the others are known without asking. While the script has an error, those from before are shown. */
function usePlaces(rule: Rule | undefined, checked: Check | undefined) {
  const [known, setKnown] = useState<Known>()
  const found = checked?.values && { values: checked.values, script: checked.script }
  const fresh = [found, known].find((k) => k && k.script === rule?.script)
  const last = useRef(fresh)
  if (fresh) last.current = fresh
  return { places: last.current?.values ?? [], fresh: !!fresh, setKnown }
}

export function useValues(rule: Rule | undefined, base: Version | undefined, checked: Check | undefined, put: (rule: Rule) => void) {
  const [active, pick] = useState('')
  const { places, fresh, setKnown } = usePlaces(rule, checked)
  const saved = valuesOf(useCheck(base)?.values ?? [], base?.vars ?? {})
  const first = useRef<Record<string, string>>({}) // without a saved value it is the middle of those around it
  const fixed = !!base?.['template-id'] // the script is that of a template: only its vars can be changed
  const isForm = !fixed && !!rule && !!read(rule.script) // another number in a condition would end that
  const values = valuesOf(places, rule?.vars ?? {}).filter((v) => v.name || !isForm)
  const chosen = values.find((v) => keyOf(v) === active) ?? values.find((v) => v.type !== 'duration') ?? values[0]
  if (chosen) first.current[keyOf(chosen)] ??= chosen.text

  // Limits have no name: they are the same ones as long as there are as many.
  const savedText = (v: Value): string | undefined =>
    (v.name ? saved.find((o) => o.name === v.name) : saved.length === values.length ? saved[values.indexOf(v)] : undefined)?.text
  const set = (v: Value, text: string) => {
    if (!rule || !fresh || (fixed && !v.name)) return
    const next = change(rule, places, v, text, fixed)
    setKnown({ values: next.values, script: next.rule.script })
    put(next.rule)
  }

  const tried = rule && chosen && asVar(rule, chosen)
  const middle = chosen && (savedText(chosen) ?? first.current[keyOf(chosen)] ?? chosen.text)
  const question: Pick<Question, 'script' | 'vars' | 'values'> | undefined =
    rule && fresh
      ? {
          script: tried?.script ?? rule.script,
          vars: rule.vars,
          values: tried && middle ? `${tried.name}=${around(chosen, middle)}` : 'none'
        }
      : undefined
  const choice: Choice | undefined = tried && {
    name: tried.name,
    label: labelOf(chosen).label,
    saved: savedText(chosen) ?? '',
    take: (text) => set(chosen, text)
  }
  const limits: Limits = {
    find: (found) =>
      found.map((limit, i) => {
        const v = valueInLine(rule?.script ?? '', values, limit)
        const line = rule?.script.split('\n')[limit.line - 1] ?? ''
        const level = /\.warn/.test(line) ? 'WARNING' : /\.info/.test(line) ? 'INFO' : 'CRITICAL'
        const own = v && { label: labelOf(v).label, value: Number(v.text), ...(fixed && !v.name ? {} : { of: v }) }
        return { key: `${i}`, label: '', level, value: limit.value, ...own }
      }),
    set: (v, text) => {
      pick(keyOf(v))
      set(v, text)
    }
  }
  return { values, fresh, fixed, chosen, pick, savedText, set, question, choice, limits }
}

export function Values({ of, disabled }: { of: ReturnType<typeof useValues>; disabled: boolean }) {
  if (of.fixed && !of.values.length) return null
  return (
    <div class="pad values">
      <h2>Values</h2>
      {of.values.map((v) => (
        <ValueField
          key={keyOf(v)}
          v={v}
          saved={of.savedText(v)}
          on={v === of.chosen}
          pick={() => of.pick(keyOf(v))}
          set={(text) => of.set(v, text)}
          disabled={disabled || !of.fresh || (of.fixed && !v.name)}
        />
      ))}
      {!of.values.length && of.fresh && <p class="muted">The script has no var with a number, and no limit in a condition of an alert.</p>}
    </div>
  )
}
