/* The fields for those vars of a template or task that have no stepper: strings, conditions, lists, and numbers without a default. */

import type { Schemas } from '../../api/types'
import { useResponse } from '../../api/use_response'
import { Warning } from '../../components/validation'
import { formatList } from '../../lib/format'
import { buildPath } from '../../lib/router'
import { ComboField, toChoices } from '../forms/combo_field'
import { formatVar, isSet, parseVar, type Rule, type RuleValue, type Var } from './rule_values'

const TYPE_DESCRIPTIONS: Partial<Record<Var['type'], string>> = {
  lambda: 'a condition such as "usage_idle" < 10',
  list: 'texts with commas, or *',
  regex: 'a regular expression',
  duration: 'a duration such as 5m',
  int: 'a whole number',
  float: 'a number'
}

export function VarFields({
  template,
  rule,
  values,
  replaceRule
}: {
  template: string
  rule: Rule
  values: RuleValue[]
  replaceRule: (rule: Rule) => void
}) {
  const templateVars = useResponse<Schemas['Template']>(template && `${buildPath('templates', template)}?script-format=raw`).value?.vars
  const vars = Object.entries((template ? templateVars : rule.vars) ?? {}).filter(([name]) => !values.some((value) => value.name === name))
  const missing = vars.filter(([name, variable]) => !isSet(variable) && !isSet(rule.vars[name])).map(([name]) => name)
  const setVar = (name: string, variable: Var, text: string) => {
    const { [name]: _, ...others } = rule.vars
    const isUnset = !text && !!template && !(variable.type === 'string' && isSet(variable))
    replaceRule({
      ...rule,
      vars: isUnset ? others : { ...rule.vars, [name]: { type: variable.type, value: parseVar(variable.type, text) } }
    })
  }
  if (!template && !vars.length) return null
  return (
    <>
      <div class="padded rule-fields">
        <h2>{template ? `Template ${template}` : 'Vars'}</h2>
        {vars.map(([name, variable]) => (
          <div key={name}>
            <ComboField
              name={`var-${name}`}
              label={name}
              value={formatVar(rule.vars[name] ?? variable)}
              {...(variable.type === 'bool'
                ? { choices: toChoices(['true', 'false']) }
                : {
                    validate: (text: string) =>
                      text && parseVar(variable.type, text) === undefined ? `This must be ${TYPE_DESCRIPTIONS[variable.type]}.` : undefined
                  })}
              onChange={(text) => setVar(name, variable, text)}
            />
            <span class="muted">{variable.description || TYPE_DESCRIPTIONS[variable.type]}</span>
          </div>
        ))}
      </div>
      {missing.length > 0 && (
        <Warning>
          <span>A value is missing for {formatList(missing)}.</span>
        </Warning>
      )}
    </>
  )
}
