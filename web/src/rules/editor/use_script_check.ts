/* Has the server check a script while the user types. The result has its errors, its adjustable values and its alert nodes. */

import { request } from '../../api/client'
import { useLoaded } from '../../api/use_loaded'
import type { CheckedScript, Rule } from '../values/rule_values'

const DEBOUNCE_MS = 150

export interface ScriptCheck extends CheckedScript {
  script: string // This is the text that was checked. The user may have typed more since.
}

export function useScriptCheck(rule: Rule | undefined): ScriptCheck | undefined {
  const { script = '', vars } = rule ?? {}
  const check = async () => ({ ...(await request<CheckedScript>('POST', '/scripts/check', { script, vars })), script })
  return useLoaded(script ? check : undefined, [script, vars], DEBOUNCE_MS).value
}
