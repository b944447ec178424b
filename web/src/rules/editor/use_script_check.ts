/* Has the server check a script while the user types. The result has its errors, its adjustable values and its alert nodes. */
import { useEffect, useState } from 'preact/hooks'
import { request } from '../../api/client'
import type { CheckedScript, Rule } from '../values/rule_values'

const DEBOUNCE_MS = 150

export interface ScriptCheck extends CheckedScript {
  script: string // This is the text that was checked. The user may have typed more since.
}

export function useScriptCheck(rule: Rule | undefined): ScriptCheck | undefined {
  const [checked, setChecked] = useState<ScriptCheck>()
  const script = rule?.script ?? ''
  useEffect(() => {
    if (!script) return
    let isCurrent = true
    const check = () =>
      request<CheckedScript>('POST', '/scripts/check', { script, vars: rule?.vars }).then(
        (response) => isCurrent && setChecked({ ...response, script }),
        () => {} // The connection banner reports a server that does not respond.
      )
    const timer = setTimeout(check, checked ? DEBOUNCE_MS : 0)
    return () => {
      isCurrent = false
      clearTimeout(timer)
    }
  }, [script, JSON.stringify(rule?.vars)])
  return checked
}
