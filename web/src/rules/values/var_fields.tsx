/* The vars of a template or a task that are not among its values: texts, conditions, lists, and numbers without a default. */

import { useAnswer } from '../../api/client'
import type { Schemas } from '../../api/types'
import { list } from '../../cluster/member_names'
import { Warning } from '../../components/validation'
import { path } from '../../lib/router'
import { choicesOf, Pick } from '../forms/combo_field'
import { isSet, type Rule, readVar, type Value, type Var, varText } from './rule_values'

const EXAMPLES: Partial<Record<Var['type'], string>> = {
  lambda: 'a condition such as "usage_idle" < 10',
  list: 'texts with commas, or *',
  regex: 'a regular expression',
  duration: 'a duration such as 5m',
  int: 'a whole number',
  float: 'a number'
}

export function VarFields({ template, rule, values, put }: { template: string; rule: Rule; values: Value[]; put: (rule: Rule) => void }) {
  const declared = useAnswer<Schemas['Template']>(template && `${path('templates', template)}?script-format=raw`).value?.vars
  const all = Object.entries((template ? declared : rule.vars) ?? {}).filter(([name]) => !values.some((v) => v.name === name))
  const missing = all.filter(([name, v]) => !isSet(v) && !isSet(rule.vars[name])).map(([name]) => name)
  const set = (name: string, v: Var, text: string) => {
    const { [name]: _, ...others } = rule.vars
    const isUnset = !text && !!template && !(v.type === 'string' && isSet(v))
    put({ ...rule, vars: isUnset ? others : { ...rule.vars, [name]: { type: v.type, value: readVar(v.type, text) } } })
  }
  if (!template && !all.length) return null
  return (
    <>
      <div class="pad entries">
        <h2>{template ? `Template ${template}` : 'Vars'}</h2>
        {all.map(([name, v]) => (
          <div key={name}>
            <Pick
              name={`var-${name}`}
              label={name}
              value={varText(rule.vars[name] ?? v)}
              {...(v.type === 'bool'
                ? { choices: choicesOf(['true', 'false']) }
                : {
                    wrongWith: (text: string) =>
                      text && readVar(v.type, text) === undefined ? `This must be ${EXAMPLES[v.type]}.` : undefined
                  })}
              set={(text) => set(name, v, text)}
            />
            <span class="muted">{v.description || EXAMPLES[v.type]}</span>
          </div>
        ))}
      </div>
      {missing.length > 0 && (
        <Warning>
          <span>A value is missing for {list(missing)}.</span>
        </Warning>
      )}
    </>
  )
}
