/* What the server says about a script while it is written. */
import { useEffect, useState } from 'preact/hooks'
import { call } from '../../api/client'
import type { Checked, Rule } from '../values/rule_values'

const PAUSE = 150

export interface Check extends Checked {
  script: string // that was checked
}

export function useCheck(rule: Rule | undefined): Check | undefined {
  const [checked, setChecked] = useState<Check>()
  const script = rule?.script ?? ''
  useEffect(() => {
    if (!script) return
    let latest = true
    const look = () =>
      call<Checked>('POST', '/scripts/check', { script, vars: rule?.vars }).then(
        (answer) => latest && setChecked({ ...answer, script }),
        () => {} // the bar says that the server does not answer
      )
    const timer = setTimeout(look, checked ? PAUSE : 0)
    return () => {
      latest = false
      clearTimeout(timer)
    }
  }, [script, JSON.stringify(rule?.vars)])
  return checked
}
